//! Imports of HTTP APIs: ImportApi, ReimportApi.
//!
//! The document is read beside the worker that answers calls. Its [`parts`] are checked as single
//! calls are, take the [`ids`] of those that they replace, and their [`difference`] is one edit.

mod difference;
mod ids;
mod keeping;
mod parts;

use serde_json::{Value, json};

use super::changes::missing;
use super::vpc_links::rely_on_link;
use super::{Target, apis, deployments, find_api};
use crate::apigateway::access::check_imported_tags;
use crate::apigateway::imports::with_preview;
use crate::definition::cors;
use crate::openapi::annotations::{self, Previous, bound};
use crate::openapi::import::http::{self, HttpDescription};
use crate::openapi::import::{Options, Report};
use crate::own_tags;
use difference::Difference;
use turnpike_catalog::{Edit, keys};
use turnpike_control::Context;
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::annotations::Annotations;
use turnpike_model::http::{Protocol, Snapshot};
use turnpike_model::id::ApiId;
use turnpike_model::tags::TagHolder;
use turnpike_model::work;

/// What policies can ask about an imported document: the members that single calls would have.
pub(super) fn describe(context: &Context) -> Value {
    let (control, api) = (&context.control, context.api());
    let found = control.catalog.read(|documents| find_api(documents, &api));
    let tags = found.map(|found| found.value.tags).unwrap_or_default();
    let options = Options::new(api, &control.region_for(&context.call), &control.settings.account);
    let text = context.input.members.typed().0["body"].as_str().unwrap_or_default();
    let Ok((read, _)) = http::read(text, &options, tags) else { return Value::Null };
    let authorizer =
        |it: &Value| json!({"type": it["authorizerType"], "authorizerUri": it["authorizerUri"]});
    let mut members = read.api;
    // The import drops system tags, so they must not satisfy a condition.
    members["tags"] = json!(system_tags::split(&read.tags).1);
    members["authorizers"] = read.authorizers.values().map(authorizer).collect();
    members["methods"] = read.routes.into_values().map(|route| route.body).collect();
    members
}

impl Target<'_> {
    /// Makes an API without stages in one commit, and nothing if the document has a problem.
    pub(super) async fn import_api(&self, context: &Context) -> Result<Answer, Error> {
        check_imported_tags(context)?;
        let mut api =
            apis::new(Protocol::Http, self.as_v1().untitled(), self.control.clock.seconds());
        api.region = self.control.home_of(self.call);
        Box::pin(self.import(context, &parts::none(api), None)).await
    }

    /// Replaces routes, integrations, authorizers, models and CORS in one commit. Stages that deploy
    /// by themselves serve the result when the call is answered.
    pub(super) async fn reimport_api(
        &self,
        context: &Context,
        api: &ApiId,
    ) -> Result<Answer, Error> {
        check_imported_tags(context)?;
        let (before, unchanged) = self.read(|documents| {
            let found = find_api(documents, api)?;
            if found.value.protocol == Protocol::WebSocket {
                return Err(Error::bad_request(
                    "Reimport is not supported for WEBSOCKET protocol Apis.",
                ));
            }
            let unchanged = Edit::new()
                .rely_on(&keys::api(api), &found)
                .unchanged(documents, &keys::routes(api))
                .unchanged(documents, &keys::integrations(api))
                .unchanged(documents, &keys::api_authorizers(api))
                .unchanged(documents, &keys::api_models(api));
            Ok((deployments::current(documents, found.value)?, unchanged))
        })?;
        Box::pin(self.import(context, &before, Some(unchanged))).await
    }

    /// `unchanged` relies on the API being as `before` has it; a new API has none.
    async fn import(
        &self,
        context: &Context,
        before: &Snapshot,
        unchanged: Option<Edit>,
    ) -> Result<Answer, Error> {
        let (v1, api) = (self.as_v1(), &before.api.id);
        let command = v1.command_parameters(TagHolder::HttpApi)?;
        let (mut described, mut report) = self.read_document(before).await?;
        let mut after = self.make_parts(&before.api, &described, &mut report).await;
        ids::keep(before, &mut after);
        let annotations = described.annotations.take().map(|read| bound(read, &after));
        let previous = Previous::read(&self.control.catalog, keys::api_annotations(api))?;
        let known = (previous.value(), &described.stated);
        let written = system_tags::split(&described.tags).1;
        let admitted = own_tags::admit(
            self.control,
            TagHolder::HttpApi,
            &before.api.tags,
            &after.api.tags,
            &written,
        );
        if let Err(error) = admitted {
            report.refuse("Unable to configure the API", error);
        }
        let (record, preview) = keeping::keep(before, &mut after, known, command.as_ref())?;
        let links = self.check_merged(&after, &mut report);
        let mut warnings =
            report.accept(v1.is_set("failOnWarnings")).map_err(Error::bad_request)?;
        let annotations = annotations.filter(annotations::fits).unwrap_or_else(|| {
            warnings.push(format!("the document: {}", annotations::TOO_LARGE));
            Annotations::default()
        });
        let annotated = previous.replace(annotations, record.into_stored());
        let difference = Difference::between(before, &after, unchanged);
        let (changes_api, is_recorded) = (!difference.changes.is_empty(), annotated.edit.is_some());
        let Difference { edit, changes } = difference.with_annotations(annotated, &after.api.name);
        let (status, members) = if v1.is_dry_run() {
            let members = Members::new().set("name", after.api.name.as_str());
            let members = members.set("changes", changes);
            (200, with_preview(context, api, members, preview, &report, deployments::draft)?)
        } else {
            if changes_api || is_recorded {
                self.commit(edit.and(links)).await?;
            }
            if changes_api {
                self.deploy_by_itself(api).await?;
            } else if !changes.is_empty() {
                self.refresh_annotations(api).await;
            }
            (201, self.api_members(&after.api))
        };
        let members = members.unless_empty("importInfo", report.information());
        Ok(Answer::json(status, members.unless_empty("warnings", warnings)))
    }

    async fn read_document(&self, before: &Snapshot) -> Result<(HttpDescription, Report), Error> {
        let text = self.body.text("body")?.ok_or_else(|| missing("body"))?;
        let options = self.as_v1().import_options(&before.api.id)?;
        let tags = before.api.tags.clone();
        // The body holds the memory that is reserved for this work, even if the call is cancelled.
        let body = self.call.body.clone();
        let reading = tokio::task::spawn_blocking(work::carried(move || {
            let _reserved = body;
            http::read(&text, &options, tags)
        }));
        let reading = reading.await;
        reading.map_err(|_| Error::internal())?.map_err(Error::bad_request)
    }

    /// Checks what the document's parts and the kept ones must fulfill together. Returns the condition
    /// that their VPC links exist.
    fn check_merged(&self, after: &Snapshot, report: &mut Report) -> Edit {
        if let Err(error) = after.api.cors.as_ref().map_or(Ok(()), cors::check) {
            report.refuse("Unable to configure the API", error);
        }
        if let Err(error) = parts::check_counts(after) {
            report.refuse("the document", error);
        }
        let links = after.integrations.iter().filter_map(|found| {
            let link =
                self.read(|documents| rely_on_link(documents, &after.api, &found.integration));
            link.map_err(|error| report.refuse("Unable to create integration", error)).ok()
        });
        links.collect()
    }
}
