//! Finds what a service does with a request, for the tests in its file. The request passes the phases
//! that need neither a cluster nor a backend, and its caller is taken to have the credentials that the
//! test names.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use http::Method;
use tokio::time::Instant;
use uuid::Uuid;

use super::access::addresses;
use super::integration_request::http_api::proxy;
use super::state::{NodeCaps, Outcome, Owner};
use super::{Limits, ambiguity, endpoint, gateway_response, route, transparent, web_acl};
use crate::message::{Head, Peer, Refusal, Request, Via};
use crate::stage::{CompiledIntegration, Directory};
use turnpike_http::client::{Destinations, Upstream};
use turnpike_http::{Body, Headers, Known, RequestUri};
use turnpike_model::http::Api;
use turnpike_model::rest::AuthorizationType;
use turnpike_model::service::{Service, TestCall, Verdict};
use turnpike_observe::per_thread::Local;

/// A service that is compiled for tests.
pub struct DryRun {
    directory: Directory,
    owner: Local<Owner>,
    host: String,
}

impl DryRun {
    /// Compiles a service as a deployment of an API.
    pub fn new(service: &Service, api: Api, upstream: &Upstream) -> Self {
        let owner = Owner {
            account: String::new(),
            region: String::new(),
            private_networks: Vec::new(),
            nodes: Destinations::any(),
            admits_integrations: false,
            public_site: None,
            names: None,
            caps: NodeCaps::default(),
        };
        let host = format!("{}.execute-api.localhost", api.id);
        Self {
            directory: Directory::of_service(service, api, upstream),
            owner: Local::of(&Arc::new(owner)),
            host,
        }
    }

    /// What happens to a call.
    pub async fn run(&self, call: &TestCall) -> Verdict {
        let Some(request) = self.request(&call.method, &call.target, call.from) else {
            return Verdict::Rejected(400, "the request is malformed".to_owned());
        };
        let mut outcome = Outcome::new(&self.owner, &request, Instant::now());
        // A copy uses up no limits.
        outcome.is_copy = true;
        Box::pin(self.phases(request, call, &mut outcome)).await.unwrap_or_else(|refusal| {
            let refusal = gateway_response::reword(refusal, outcome.context());
            Verdict::Rejected(refusal.status.as_u16(), refusal.reason.to_string())
        })
    }

    fn request(&self, method: &str, target: &str, from: IpAddr) -> Option<Request> {
        let mut headers = Headers::default();
        headers.append_text(Known::UserAgent, "turnpike");
        let head = Head {
            id: Uuid::nil(),
            extended: [0; 11],
            arrived: Duration::ZERO,
            method: Method::from_bytes(method.as_bytes()).ok()?,
            uri: RequestUri::parse(target)?,
            host: self.host.as_str().into(),
            headers,
            peer: Peer::Address(from),
            via: Via::Direct,
            port: 443,
            secure: true,
            client: None,
        };
        Some(Request::new(head, Body::Empty))
    }

    async fn phases(
        &self,
        request: Request,
        call: &TestCall,
        outcome: &mut Outcome,
    ) -> Result<Verdict, Refusal> {
        let located =
            endpoint::locate(&self.directory, &Limits::default(), request, None, outcome)?;
        if web_acl::is_blocked(&self.directory, &located, outcome).await? {
            return Err(Refusal::filtered(
                "allow, deny or attacks blocks the request".to_owned(),
                None,
            ));
        }
        let mut routed = route::find(located, outcome)?;
        addresses::check_route(&mut routed, outcome).await?;
        let (method, name) = (&routed.method, &routed.method.resource);
        let lacking = match &call.scopes {
            _ if method.authorization == AuthorizationType::None => None,
            None => Some((401, "a token")),
            Some(own) => (!method.scopes.is_empty()
                && !method.scopes.iter().any(|it| own.contains(it)))
            .then_some((403, "another scope")),
        };
        if let Some((status, what)) =
            lacking.or((method.api_key_required && !call.has_key).then_some((401, "a key")))
        {
            return Ok(Verdict::Rejected(status, format!("{name} needs {what}")));
        }
        ambiguity::finish_hand_over(&mut routed, outcome);
        if let Some(reply) = transparent::own_response(outcome.context()) {
            let location = reply.headers.last_text("location").map(str::to_owned);
            return Ok(Verdict::Responded(reply.status.as_u16(), location));
        }
        let CompiledIntegration::Http(http) = &routed.method.integration else {
            return Err(Refusal::configuration("the route has no backend"));
        };
        let (origin, path, query) = proxy::address(&routed, http, outcome.context())?;
        let (scheme, mark) =
            (if origin.secure { "https" } else { "http" }, if query.is_empty() { "" } else { "?" });
        Ok(Verdict::Forwarded(format!("{scheme}://{}{path}{mark}{query}", origin.authority)))
    }
}
