//! API Gateway's management plane for HTTP and WebSocket APIs (V2): a file a resource, a function
//! an operation, AWS's names.
//!
//! The table of operations is in [`operations`]. Domain names,
//! mappings and tags are the same documents as V1's, shown in this plane's words.

mod api_mappings;
pub(crate) mod apis;
mod authorizers;
mod auto_deploy;
mod changes;
pub(crate) mod cors;
pub(crate) mod deployments;
mod domain_names;
mod exports;
mod expressions;
mod http_authorizers;
pub(crate) mod http_integrations;
mod http_routes;
mod imports;
mod integration_responses;
pub(crate) mod integrations;
mod models;
mod operations;
mod portal_parts;
mod portal_products;
mod portal_stages;
mod portal_status;
mod portals;
mod product_endpoints;
mod product_pages;
mod quick_create;
mod references;
mod route_responses;
mod route_settings;
pub(crate) mod routes;
mod routing_conditions;
mod routing_rules;
mod stages;
mod vpc_links;

use serde_json::Value;

use crate::apigateway;
use crate::counts::check_room;
use crate::gateway_call::GatewayCall;
use turnpike_catalog::{Document, Documents, Edit, Key, Prefix, Stored, keys};
use turnpike_control::access::Needs;
use turnpike_control::protocols::Rest;
use turnpike_control::wire::{Answer, Error, Members, Page};
use turnpike_control::{Context, Service};
use turnpike_model::arn::Taggable;
use turnpike_model::http::{Api, Snapshot, Stage};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::Flags;
use turnpike_observe::clock::rfc3339 as date;
use turnpike_rollouts::difference::deployed_tags;

pub use apis::new as new_api;
pub use auto_deploy::resume as resume_auto_deploy;
pub use portal_stages::add_portal_stage;

/// This service. V1's paths don't start with `/v2`, but both sign as the same service.
pub static SERVICE: Service = Service {
    matches: |call| call.path.trim_start_matches('/').split('/').next() == Some("v2"),
    protocol: &Rest { translate: Error::in_v2, nests_input: false, ..apigateway::PROTOCOL },
    operations: operations::OPERATIONS,
    ..apigateway::SERVICE
};

const MISSING_STAGE: &str = "Invalid stage identifier specified";

/// The permissions of all operations of this plane.
fn path(context: &Context) -> Needs {
    apigateway::access::needs(context, "POST", imports::describe)
}

/// A call that has found its operation.
type Target<'a> = GatewayCall<'a, 2>;

impl Target<'_> {
    /// The same call as one of V1, where the two differ in nothing but the status.
    fn as_v1(&self) -> apigateway::Target<'_> {
        apigateway::Target { control: self.control, call: self.call, body: self.body }
    }

    fn get_tags(&self, arn: &str) -> Result<Answer, Error> {
        self.as_v1().get_tags(arn)
    }

    async fn tag_resource(&self, context: &Context, arn: &str) -> Result<Answer, Error> {
        self.deploying_tags(arn, self.as_v1().tag_resource(context, arn)).await?;
        Ok(Answer::json(201, Members::new()))
    }

    async fn untag_resource(&self, context: &Context, arn: &str) -> Result<Answer, Error> {
        self.deploying_tags(arn, self.as_v1().untag_resource(context, arn)).await
    }

    /// Changes tags. If that changes what an API does, stages with automatic deployment follow.
    async fn deploying_tags(
        &self,
        arn: &str,
        retag: impl Future<Output = Result<Answer, Error>>,
    ) -> Result<Answer, Error> {
        let Some(Taggable::Api(api)) = Taggable::parse(arn) else { return retag.await };
        let settings = || {
            let found = self.read(|documents| find_api(documents, &api)).ok()?.value;
            Some(deployed_tags(&found.tags))
        };
        let (before, response) = (settings(), retag.await?);
        if settings() != before {
            self.deploy_by_itself(&api).await?;
        }
        Ok(response)
    }

    /// The API that a call is about: its protocol and its tags say what its parts may be.
    fn owner(&self, api: &ApiId) -> Result<Api, Error> {
        Ok(self.read(|documents| find_api(documents, api))?.value)
    }

    /// The documents of an API under a prefix. Fails if the API does not exist.
    fn list_in<T: Document>(&self, api: &ApiId, prefix: &Prefix<T>) -> Result<Vec<T>, Error> {
        self.list_below(prefix, |documents| find_api(documents, api))
    }

    /// The parts of an API of one kind. A service has them in its deployment.
    fn parts_in<T: Document>(
        &self,
        api: &ApiId,
        prefix: &Prefix<T>,
        of_service: impl FnOnce(Snapshot) -> Vec<T>,
    ) -> Result<Vec<T>, Error> {
        match self.owner(api)? {
            owner if owner.file.is_some() => {
                Ok(of_service(self.read(|it| deployments::current(it, owner))?))
            }
            _ => self.list_in(api, prefix),
        }
    }

    /// One of those parts.
    fn part_in<T: Document>(
        &self,
        api: &ApiId,
        key: &Key<T>,
        (what, id): (&str, &str),
        of_service: impl FnOnce(Snapshot) -> Option<T>,
    ) -> Result<T, Error> {
        let service = Some(self.owner(api)?).filter(|it| it.file.is_some());
        let view =
            service.map(|owner| self.read(|it| deployments::current(it, owner))).transpose()?;
        view.and_then(of_service)
            .map_or_else(|| Ok(self.read(|it| find_named(it, key, what, id))?.value), Ok)
    }

    /// Commits a change of an API, and has the stages serve it that deploy by themselves.
    async fn change(&self, api: &ApiId, edit: Edit) -> Result<(), Error> {
        self.commit(edit.require(&keys::api(api))).await?;
        self.deploy_by_itself(api).await
    }

    /// The page that is asked for of a list, in this plane's words; `key` gives what the documents
    /// are sorted by.
    fn page<T>(
        &self,
        found: Vec<T>,
        key: impl Fn(&T) -> &str,
        members: impl Fn(&T) -> Members,
    ) -> Result<Answer, Error> {
        let (found, token) = Page::read_tokens(self.call)?.take(found, key);
        let items: Vec<_> = found.iter().map(|found| members(found).into()).collect();
        Ok(list(items, token))
    }
}

/// A list, and where its next page begins, if there is one.
fn list(items: Vec<Value>, token: Option<String>) -> Answer {
    Answer::json(200, Members::new().set("items", items).some("nextToken", token))
}

fn missing_model(name: &str) -> Error {
    Error::bad_request(format!("Invalid model name specified: {name}")).missing_reference()
}

fn find_api(documents: &Documents<'_>, api: &ApiId) -> Result<Stored<Api>, Error> {
    find_named(documents, &keys::api(api), "API", api.as_str())
}

/// The stage of a name; an unknown API is reported first.
fn find_stage(
    documents: &Documents<'_>,
    api: &ApiId,
    name: &StageName,
) -> Result<Stored<Stage>, Error> {
    find_api(documents, api)?;
    documents.get(&keys::api_stage(api, name))?.ok_or_else(|| Error::not_found(MISSING_STAGE))
}

/// Something of an API, which must exist as well; `what` is AWS's name for it.
fn find_in<T: Document>(
    documents: &Documents<'_>,
    api: &ApiId,
    key: &Key<T>,
    what: &str,
    id: &str,
) -> Result<Stored<T>, Error> {
    find_api(documents, api)?;
    find_named(documents, key, what, id)
}

fn find_named<T: Document>(
    documents: &Documents<'_>,
    key: &Key<T>,
    what: &str,
    id: &str,
) -> Result<Stored<T>, Error> {
    let found = documents.get(key)?;
    found.ok_or_else(|| Error::not_found(format!("Invalid {what} identifier specified {id}")))
}

/// There is room for one more under a prefix of an API.
fn check_number<T: Document>(
    documents: &Documents<'_>,
    prefix: &Prefix<T>,
    what: &str,
    most: usize,
) -> Result<(), Error> {
    room_in("An API", documents, prefix, what, most)
}

/// There is room for one more under a prefix; `whole` begins the message.
fn room_in<T: Document>(
    whole: &str,
    documents: &Documents<'_>,
    prefix: &Prefix<T>,
    what: &str,
    most: usize,
) -> Result<(), Error> {
    check_room(whole, documents.piece(prefix, None, most).len(), most, what)
}

/// Parameters with whether each is required, as this plane writes them.
fn constraints(flags: &Flags) -> Value {
    let entries = flags
        .iter()
        .map(|(name, required)| (name.clone(), serde_json::json!({ "required": required })));
    Value::Object(entries.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_are_written_as_aws_does() {
        assert_eq!(date(1_586_372_745), "2020-04-08T19:05:45Z");
    }
}
