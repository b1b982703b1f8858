//! A REST API as an HTTP API, and back (docs/http-apis.md#convert-between-rest-and-http).
//!
//! A conversion changes nothing. It gives the OpenAPI document of the new API, and findings: all
//! that the new API would not have, or would do differently.

mod findings;
mod http_integrations;
mod rest_integrations;
mod to_http;
mod to_rest;

use serde_json::json;

use crate::openapi::export::{self, Dialect, Documentation, Extensions, Options, Subject};
use crate::{apigateway, apigatewayv2};
use findings::{API, Findings};
use turnpike_catalog::{Documents, keys};
use turnpike_control::Control;
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Call, Error, Members};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::{http, rest};

/// The API that is converted.
enum Source {
    Rest(rest::Snapshot),
    Http(http::Snapshot),
}

/// Answers with `document` and `findings` for an API as it is now; for a new REST API also with
/// `tags` and `region`. The parameter `restFeatures=true` lets an HTTP API have REST's features.
/// Who calls was asked before. 404 unless it is a REST or HTTP API.
pub async fn conversion(control: &Control, call: &Call, api: &str) -> Result<Answer, Error> {
    control.catalog.fresh().await?;
    convert(control, call, &ApiId::new(api))
}

fn convert(control: &Control, call: &Call, api: &ApiId) -> Result<Answer, Error> {
    let mut findings = Findings::default();
    let source = control.catalog.read(|documents| read(documents, api, &mut findings))?;
    let endpoint = &control.settings.endpoint(api.as_str(), call);
    let members = match source {
        Source::Rest(source) => {
            let has_features = call.parameter("restFeatures").as_deref() == Some("true");
            let mut snapshot = to_http::convert(&source, has_features, &mut findings);
            snapshot.api.tags = system_tags::split(&snapshot.api.tags).1;
            check_common(&snapshot.rest_view(), &mut findings);
            Members::new().set("document", export::http::document(&snapshot, None, endpoint, true)?)
        }
        Source::Http(source) => {
            let snapshot = &to_rest::convert(&source, &mut findings);
            check_common(snapshot, &mut findings);
            let (stage, documentation) = (&StageName::new(""), &Documentation::default());
            let region = control.settings.region.as_str();
            let subject = Subject { snapshot, stage, documentation, endpoint };
            let extensions = Extensions { apigateway: true, ..Extensions::default() };
            let options = Options { dialect: Dialect::OpenApi, extensions };
            Members::new()
                .set("document", export::document(&subject, options)?)
                .unless_empty("tags", json!(system_tags::split(&snapshot.api.tags).1))
                .set("region", region)
        }
    };
    Ok(Answer::json(200, members.set("findings", findings.into_value())))
}

/// Reads the API, and names what is around it.
fn read(documents: &Documents<'_>, id: &ApiId, findings: &mut Findings) -> Result<Source, Error> {
    for (_, stage) in documents.all_stage_keys().iter().filter(|(api, _)| api == id) {
        findings.lost(
            &format!("stage {stage}"),
            "the stage, including its variables, settings, usage plans and domain names",
        );
    }
    if let Some(found) = documents.get(&keys::rest_api(id))? {
        if documents.count(&keys::documentation_parts(id)) > 0 {
            findings.lost(API, "documentation parts");
        }
        let resources = apigateway::deployments::resources(documents, id)?;
        return apigateway::deployments::snapshot(documents, found.value, resources)
            .map(Source::Rest);
    }
    let found = documents.get(&keys::api(id))?;
    let found = found.filter(|found| found.value.protocol == http::Protocol::Http);
    let found =
        found.ok_or_else(|| Error::not_found(format!("Invalid API identifier specified {id}")))?;
    if found.value.file.is_some() {
        findings.lost(API, "the file's allow, deny, attacks, rates, cache, pools and credentials");
    }
    apigatewayv2::deployments::current(documents, found.value).map(Source::Http)
}

/// What differs in both directions, given the new API.
fn check_common(new: &rest::Snapshot, findings: &mut Findings) {
    findings.changed(API, "the API ID, which caller policies and function policies may refer to");
    findings.changed(API, "the status codes and bodies of errors that the gateway generates");
    if new.api.endpoint.ip_address_type != rest::IpAddressType::Ipv4 {
        findings.lost(API, "the IP address type dualstack");
    }
    // Of the keywords that imports drop, it is the only one that validates.
    for model in &new.models {
        if model.schema.as_ref().is_some_and(|schema| schema.contains("\"exclusiveMinimum\"")) {
            findings.lost(&format!("model {}", model.name), "exclusiveMinimum");
        }
    }
}
