//! Exports of HTTP APIs: ExportApi.

use super::changes::not_one_of;
use super::{Target, deployments, find_api};
use crate::apigateway::exports::importable;
use crate::openapi::export::{http, json, yaml};
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Error};
use turnpike_model::http::Protocol;
use turnpike_model::id::{ApiId, StageName};

impl Target<'_> {
    /// Exports what a stage serves, or without one the API as it is now. Tags are those of now.
    pub(super) fn export_api(&self, api: &ApiId, specification: &str) -> Result<Answer, Error> {
        let owner = self.owner(api)?;
        if owner.protocol == Protocol::WebSocket {
            return Err(Error::bad_request("Export is not supported for WEBSOCKET protocol Apis."));
        }
        if specification != "OAS30" {
            return Err(not_one_of("specification", &["OAS30"]));
        }
        self.choice("exportVersion", &["1.0"])?;
        let is_yaml = self.choice("outputType", &["JSON", "YAML"])? == "YAML";
        let with_extensions = self.choice("includeExtensions", &["true", "false"])? == "true";
        let stage = self.call.non_empty("stageName");
        let mut snapshot = match &stage {
            Some(stage) => {
                crate::apigateway::exports::deployed_v2(self.control, api, &StageName::new(stage))?
            }
            None => self.read(|documents| {
                deployments::current(documents, find_api(documents, api)?.value)
            })?,
        };
        // A service's settings are in the tags of its view.
        let settings = std::mem::replace(&mut snapshot.api.tags, system_tags::split(&owner.tags).1);
        if owner.file.is_some() {
            snapshot.api.tags.extend(settings);
            self.control.warn("An export of a service lacks its pools, credentials, rates, cache, and rules for addresses and attacks.".to_owned());
        }
        let endpoint = self.control.settings.endpoint(api.as_str(), self.call);
        let document = http::document(&snapshot, stage.as_deref(), &endpoint, with_extensions)?;
        let text = if is_yaml { yaml::print(&document) } else { json::print(&document) };
        let body = importable(text, &document).into();
        Ok(Answer { content_type: "application/octet-stream", body, ..Answer::empty(200) })
    }

    /// Which of these values a parameter has, in any case; the first if it is absent.
    fn choice(&self, name: &str, values: &[&'static str]) -> Result<&'static str, Error> {
        let given = self.call.parameter(name);
        let is_meant =
            |value: &&str| given.as_ref().is_none_or(|it| it.eq_ignore_ascii_case(value));
        values.iter().copied().find(is_meant).ok_or_else(|| not_one_of(name, values))
    }
}
