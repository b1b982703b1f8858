//! Serves a service that no cluster has, for the tests in its file.

use std::sync::Arc;

use super::compiled::CompiledStage;
use super::directory::Directory;
use super::firewall;
use super::web_acls::WebAcls;
use turnpike_http::client::Upstream;
use turnpike_model::http::{Api, DEFAULT, Stage};
use turnpike_model::id::{DeploymentId, StageName};
use turnpike_model::service::{DeployedApi, Service, ServiceDeployment};

impl Directory {
    /// A directory that has only a service, as the default stage of an API.
    pub(crate) fn of_service(service: &Service, api: Api, upstream: &Upstream) -> Self {
        let stage = Stage {
            name: StageName::new(DEFAULT),
            deployment: None,
            canary: None,
            description: None,
            created: 0,
            updated: 0,
            auto_deploy: false,
            last_deployment_status: None,
            variables: Default::default(),
            default_route_settings: Default::default(),
            route_settings: Default::default(),
            access_log: None,
            client_certificate_id: None,
            tags: Default::default(),
            history: Default::default(),
            is_managed: false,
            service: Some(Default::default()),
        };
        let acl = firewall::web_acl(service, &api, &DeploymentId::new(""), "");
        let deployed = DeployedApi::from(ServiceDeployment { service: service.clone(), api });
        let mut compiled = CompiledStage::unstored(&deployed, &stage, upstream);
        compiled.web_acls.extend(acl.map(|it| WebAcls::default().unstored(it)));
        let directory = Self::default();
        directory.set_http_api(compiled.api.clone(), true);
        directory.open([(compiled.api.clone(), stage.name)])[0].store(Some(Arc::new(compiled)));
        directory
    }
}
