//! Delivery sources: the stages whose execution logs can be delivered.

use serde_json::{Value, json};

use super::{Target, passes, shown_tags};
use turnpike_catalog::{Edit, keys};
use turnpike_control::access::Need;
use turnpike_control::wire::{Error, Members};
use turnpike_model::arn;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::log_delivery::Source;
use turnpike_model::rest::{Stage, Strings};

/// The only supported log type.
const LOG_TYPE: &str = "EXECUTION_LOGS";
/// Maximum length of a stage's ARN, which records repeat.
const MAX_ARN: usize = 256;

impl Target<'_> {
    /// Creates a source, or confirms an existing one.
    pub(in crate::logs) async fn put_source(&self) -> Result<Members, Error> {
        let edit = self.begin();
        let resource = self.body.required("resourceArn", "resourceArn is required.")?;
        let account = self.control.settings.account.as_str();
        // AWS documents the ARN with the account, and Terraform's stages have one without. The
        // region does not matter, because an API's ID is unique in the cluster.
        let path = match resource.splitn(6, ':').collect::<Vec<_>>()[..] {
            ["arn", _, "apigateway", _, owner, path] if owner.is_empty() || owner == account => {
                path.strip_prefix("/restapis/").filter(|_| resource.len() <= MAX_ARN)
            }
            _ => None,
        };
        let Some((api, stage)) = path.and_then(|path| path.split_once("/stages/")) else {
            return Err(Error::bad_request(format!(
                "Turnpike delivers only the logs of REST API stages. Expected a resourceArn of the \
                 form {}API/stages/STAGE.",
                self.apis_arn(account)
            )));
        };
        if self.body.text("logType")?.as_deref() != Some(LOG_TYPE) {
            return Err(Error::bad_request(format!("The logType of a stage must be {LOG_TYPE}.")));
        }
        let (api, stage) = (ApiId::new(api), StageName::new(stage));
        let (name, tags) = (self.subject().to_owned(), Strings::new());
        let mut source = Source { name, resource, api, stage, tags };
        self.authorize_stage(&source)?;
        let stage = self.stage_of(&source)?;
        let stage = stage.ok_or_else(|| Error::not_found("The specified stage does not exist."))?;
        let mut levels = stage.method_settings.values().flat_map(|it| &it.logging_level);
        if levels.all(|level| level.eq_ignore_ascii_case("OFF")) {
            return Err(Error::bad_request(
                "Execution logging is not enabled for the stage. Set its loggingLevel to ERROR or \
                 INFO.",
            ));
        }
        for other in self.every::<Source>()? {
            let has_same_stage = other.api == source.api && other.stage == source.stage;
            if has_same_stage != (other.name == source.name) {
                return Err(Error::conflict(if has_same_stage {
                    format!("The stage already has the delivery source {}.", other.name)
                } else {
                    "The stage of a delivery source cannot change. Create another source.".into()
                }));
            }
        }
        let edit = self.save(edit, self.subject(), &mut source)?;
        Ok(self.commit(edit).await?.set("deliverySource", self.shown_source(&source)?))
    }

    /// Shows a source.
    pub(in crate::logs) fn get_source(&self) -> Result<Members, Error> {
        let found = self.find::<Source>(self.subject())?;
        Ok(Members::new().set("deliverySource", self.shown_source(&found.value)?))
    }

    /// Lists sources.
    pub(in crate::logs) fn describe_sources(&self) -> Result<Members, Error> {
        let (mut all, wanted) = (self.every::<Source>()?, self.body.texts("resourceArns")?);
        all.retain(|it| passes(wanted.as_deref(), &it.resource));
        self.listed("deliverySources", all, |it| &it.name, |it| self.shown_source(it))
    }

    /// Deletes a source without deliveries.
    pub(in crate::logs) async fn delete_source(&self) -> Result<Members, Error> {
        self.delete_unused::<Source>(Edit::new(), |it| &it.source).await
    }

    /// Rejects a caller who may not change the stage. Anyone who chooses where its log goes can read
    /// the log, so the permissions of CloudWatch Logs are not enough.
    pub(super) fn authorize_stage(&self, source: &Source) -> Result<(), Error> {
        let api = self.control.catalog.get(&keys::rest_api(&source.api))?;
        let mut tags = api.map(|api| api.value.tags).unwrap_or_default();
        tags.extend(self.stage_of(source)?.into_iter().flat_map(|stage| stage.tags));
        let arn = format!("{}{}/stages/{}", self.apis_arn(""), source.api, source.stage);
        let need = Need::new("apigateway:PATCH", arn).with_tags(&tags, &Strings::new(), &[]);
        need.check(&self.context.caller)
    }

    /// The start of the ARNs of all REST APIs.
    fn apis_arn(&self, account: &str) -> String {
        let region = &self.control.settings.region;
        format!("arn:{}:apigateway:{region}:{account}:/restapis/", arn::partition(region))
    }

    fn stage_of(&self, source: &Source) -> Result<Option<Stage>, Error> {
        let key = keys::stage(&source.api, &source.stage);
        Ok(self.control.catalog.get(&key)?.map(|found| found.value))
    }

    fn shown_source(&self, source: &Source) -> Result<Value, Error> {
        let exists = self.stage_of(source)?.is_some();
        Ok(Members::new()
            .set("name", &*source.name)
            .set("arn", self.arn_of::<Source>(&source.name))
            .set("resourceArns", json!([source.resource]))
            .set("service", "apigateway")
            .set("logType", LOG_TYPE)
            .set("status", if exists { "ACTIVE" } else { "INACTIVE" })
            .some("statusReason", (!exists).then_some("RESOURCE_DELETED"))
            .some("tags", shown_tags(&source.tags))
            .into())
    }
}
