//! The parameters that several operations have.

use super::Target;
use crate::client::Client;
use crate::policy;
use crate::prepare::{Preparation, Prepared, Proposal};
use crate::stack::{OnFailure, Operation, Stack};
use crate::template::{Secrets, listed, members, text};
use turnpike_catalog::migrations::StackFormat;
use turnpike_control::tag_limits;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_control::wire::query::Form;
use turnpike_identity::policy::Wildcards;
use turnpike_model::rest::Strings;
use turnpike_model::work;

/// Maximum length of a token, a description or an item of a list, in bytes.
const MAX_TEXT: usize = 1024;

fn bounded(name: &str, value: String) -> Result<String, Error> {
    match value.len() {
        ..=MAX_TEXT => Ok(value),
        _ => Err(Error::validation(format!(
            "{name} must have length less than or equal to {MAX_TEXT}"
        ))),
    }
}

impl Target<'_> {
    pub(super) fn required(&self, name: &str) -> Result<&str, Error> {
        let value = self.form.get(name).filter(|value| !value.is_empty());
        value.ok_or_else(|| Error::validation(format!("{name} must be specified.")))
    }

    /// A text that is to be stored.
    pub(super) fn short(&self, name: &str) -> Result<Option<String>, Error> {
        self.form.get(name).map(|value| bounded(name, value.to_owned())).transpose()
    }

    /// `None` if the call doesn't have the list, not even empty.
    pub(super) fn list(&self, name: &str) -> Result<Option<Vec<String>>, Error> {
        let items: Vec<_> = self
            .form
            .list(name)
            .into_iter()
            .map(|item| bounded(name, item))
            .collect::<Result<_, _>>()?;
        Ok((!items.is_empty() || self.form.get(name).is_some()).then_some(items))
    }

    pub(super) fn tags(&self) -> Result<Option<Strings>, Error> {
        let pair = |tag: &Form| (tag.text("Key").to_owned(), tag.text("Value").to_owned());
        let tags = self.form.structures("Tags").iter().map(pair).collect();
        tag_limits::check(&tags).map_err(Error::validation)?;
        Ok(self.list("Tags")?.map(|_| tags))
    }

    /// The text that is given as `{name}Body` or at `{name}URL`.
    pub(super) async fn document(&self, name: &str) -> Result<Option<String>, Error> {
        match (self.form.get(&format!("{name}Body")), self.form.get(&format!("{name}URL"))) {
            (Some(_), Some(_)) => Err(Error::validation(match name {
                "Template" => "Specify exactly one of TemplateBody or TemplateURL.".to_owned(),
                _ => format!("You cannot specify both {name}URL and {name}Body"),
            })),
            (None, Some(url)) => self.client.document(url).await.map(Some),
            (body, None) => Ok(body.map(str::to_owned)),
        }
    }

    pub(super) async fn template(&self) -> Result<String, Error> {
        self.document("Template").await?.ok_or_else(|| {
            Error::validation("Either Template URL or Template Body must be specified.")
        })
    }

    /// A stack policy that the call has, which needs the permission to set one.
    pub(super) async fn policy(&self, name: &str) -> Result<Option<String>, Error> {
        let Some(body) = self.document(name).await? else { return Ok(None) };
        self.need("SetStackPolicy")?.check(&self.context.caller)?;
        policy::validate(&body)?;
        Ok(Some(body))
    }

    pub(super) fn on_failure(&self, name: &str) -> Result<Option<OnFailure>, Error> {
        let wrong = |_| {
            Error::validation(format!("{name} must be one of DO_NOTHING, ROLLBACK and DELETE."))
        };
        self.form
            .get(name)
            .map(|value| serde_json::from_value(value.into()).map_err(wrong))
            .transpose()
    }

    pub(super) fn operation(&self) -> Result<Operation, Error> {
        let unsaid = if self.form.is_set("DisableRollback") {
            OnFailure::DoNothing
        } else {
            OnFailure::Rollback
        };
        let minutes = self.form.number("TimeoutInMinutes").filter(|minutes| *minutes > 0);
        Ok(Operation {
            token: self.short("ClientRequestToken")?,
            action: self.form.text("Action").to_owned(),
            on_failure: self.on_failure("OnFailure")?.unwrap_or(unsaid),
            deadline: minutes.map(|minutes| {
                self.store.clock.millis().saturating_add(minutes.saturating_mul(60_000))
            }),
            retains_except_on_create: self.form.is_set("RetainExceptOnCreate"),
            ..Operation::default()
        })
    }

    /// The stack, if the call repeats the one that has begun its operation.
    pub(super) fn repeated(&self) -> Result<Option<&Stack>, Error> {
        let Some(token) = self.form.get("ClientRequestToken") else { return Ok(None) };
        match self.stack().ok().filter(|stack| stack.operation.token.as_deref() == Some(token)) {
            Some(stack) if stack.operation.action != self.form.text("Action") => Err(told(
                "TokenAlreadyExistsException",
                format!("The token {token} was already used for a different operation."),
            )),
            found => Ok(found),
        }
    }

    /// The definition that the call describes.
    pub(super) async fn prepared(
        &self,
        stack: &Stack,
        client: &Client<'_>,
    ) -> Result<Prepared, Error> {
        if !self.form.structures("RollbackConfiguration.RollbackTriggers").is_empty() {
            return Err(Error::validation(
                "Turnpike does not support rollback triggers. Use a canary rollout that watches an \
                 alarm instead.",
            ));
        }
        let parameter = |given: &Form| {
            let value = (!given.is_set("UsePreviousValue"))
                .then(|| given.text("ParameterValue").to_owned());
            (given.text("ParameterKey").to_owned(), value)
        };
        let keeps_template = self.form.is_set("UsePreviousTemplate") && stack.definition.is_some();
        let proposal = Proposal {
            template: if keeps_template { None } else { Some(self.template().await?) },
            format: StackFormat::CURRENT,
            parameters: self.form.structures("Parameters").iter().map(parameter).collect(),
            secrets: Secrets::NONE,
            tags: self.tags()?,
            notifications: self.list("NotificationARNs")?,
            capabilities: self.list("Capabilities")?.unwrap_or_default(),
            is_reviewed: self.form.text("Action") == "CreateChangeSet",
            began: *self.context.once(async { Ok(self.store.clock.millis()) }).await?,
        };
        let prepared = Preparation { stacks: self.stacks, stack, client }.prepare(proposal).await?;
        let patterns = self.list("ResourceTypes")?.unwrap_or_default();
        let allowed: Vec<_> = patterns.iter().map(|pattern| Wildcards::new(pattern)).collect();
        for kind in members(&prepared.definition.template["Resources"])
            .map(|(_, resource)| text(&resource["Type"]))
        {
            if !allowed.is_empty() && !allowed.iter().any(|pattern| pattern.matches(kind)) {
                return Err(Error::validation(format!(
                    "Resource type {kind} is not allowed by parameter ResourceTypes {}",
                    listed(&patterns)
                )));
            }
        }
        work::check()?;
        Ok(prepared)
    }
}
