//! Retries and destinations of asynchronous invocations: PutFunctionEventInvokeConfig and its
//! siblings, and the checks of a function's `DeadLetterConfig`.

use std::sync::Arc;

use serde_json::{Value, json};

use super::{Target, errors, lists};
use turnpike_catalog::{Edit, Key, Stored, keys};
use turnpike_control::access::Need;
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_events::permissions::delegation_to;
use turnpike_events::source::{Kind, Resource};
use turnpike_functions::{Reference, policy};
use turnpike_model::arn;
use turnpike_model::function::{FunctionName, LATEST, Statement, Version};
use turnpike_model::invoke_config::EventInvokeConfig;
use turnpike_model::text::is_alphanumeric_or;

/// Duration of the session in which a role's policies are evaluated, in seconds.
const SESSION_SECONDS: i64 = 900;
/// The services that invoke a function only through a stack's bridge, or not at all.
const OUTSIDE_SOURCES: &str = "cognito-idp events iot logs s3 scheduler secretsmanager ses sns";
/// The members of which a change needs at least one.
const SETTINGS: [&str; 3] =
    ["DestinationConfig", "MaximumEventAgeInSeconds", "MaximumRetryAttempts"];
const NO_FUNCTION: &str = "The function doesn't exist.";

fn key_of(named: &Reference) -> Key<EventInvokeConfig> {
    keys::event_invoke_configs(&named.name).key(named.qualifier.as_deref().unwrap_or(LATEST))
}

impl Target<'_> {
    /// Replaces all settings.
    pub(super) async fn put_event_invoke_config(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        self.store_config(&named, self.find_subject(&named)?, None).await
    }

    /// Changes only the settings that the call has.
    pub(super) async fn update_event_invoke_config(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        self.store_config(&named, self.find_subject(&named)?, Some(self.find_config(&named)?)).await
    }

    pub(super) fn get_event_invoke_config(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        Ok(Answer::json(200, self.shown_config(&named.name, &self.find_config(&named)?.value)))
    }

    pub(super) async fn delete_event_invoke_config(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        self.commit(Edit::new().delete(&key_of(&named), &self.find_config(&named)?)).await?;
        Ok(Answer::empty(204))
    }

    pub(super) fn list_event_invoke_configs(&self, text: &str) -> Result<Answer, Error> {
        let (page, name) = (lists::Page::read(self.call)?, self.read(text)?.name);
        let all = self.control.catalog.read(|documents| {
            self.find(documents, &name).map_err(errors::missing_as(NO_FUNCTION))?;
            Ok::<_, Error>(documents.list(&keys::event_invoke_configs(&name))?)
        })?;
        let (found, marker) = page.take(all, |config| config.value.qualifier.clone());
        let shown: Vec<_> = found.iter().map(|it| self.shown_config(&name, &it.value)).collect();
        let members = Members::new().set("FunctionEventInvokeConfigs", shown);
        Ok(Answer::json(200, members.some("NextMarker", marker)))
    }

    fn find_config(&self, named: &Reference) -> Result<Stored<EventInvokeConfig>, Error> {
        let found = self.control.catalog.get(&key_of(named))?;
        found.ok_or_else(|| {
            let arn = self.arn(&named.name, named.qualifier.as_deref().or(Some(LATEST)));
            errors::not_found(format!("The function {arn} doesn't have an EventInvokeConfig"))
        })
    }

    /// The version that a change applies to, and an edit that relies on its existence.
    fn find_subject(&self, named: &Reference) -> Result<(Edit, Version), Error> {
        if !SETTINGS.iter().any(|name| self.body.has(name)) {
            let message = "You must specify at least one of error handling or destination setting.";
            self.context.tolerate("a call without any setting", || errors::invalid(message))?;
        }
        let found = self.control.catalog.read(|documents| {
            let version = self.find_version(documents, named)?.1;
            Ok::<_, Error>((self.relying_on(documents, named)?, version))
        });
        found.map_err(errors::missing_as(NO_FUNCTION))
    }

    async fn store_config(
        &self,
        named: &Reference,
        (edit, version): (Edit, Version),
        found: Option<Stored<EventInvokeConfig>>,
    ) -> Result<Answer, Error> {
        let old = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
        let qualifier = named.qualifier.as_deref().unwrap_or(LATEST).to_owned();
        let mut config = EventInvokeConfig { qualifier, modified: self.now(), ..old.clone() };
        apply(self.body, &mut config)?;
        let own = self.arn(&named.name, Some(&config.qualifier));
        for (new, old) in
            [(&config.on_success, old.on_success), (&config.on_failure, old.on_failure)]
        {
            if let Some(destination) = new.as_ref().filter(|_| *new != old) {
                if *destination == own || format!("{destination}:{LATEST}") == own {
                    return Err(errors::invalid(
                        "You can't specify the function as a destination for itself.",
                    ));
                }
                if !matches!(
                    arn::service(destination),
                    Some("events" | "lambda" | "s3" | "sns" | "sqs")
                ) {
                    return Err(invalid_destinations(&config));
                }
                self.check_destination(&version.role, destination)?;
            }
        }
        let edit = match &found {
            Some(found) => edit.update(&key_of(named), found, &config),
            None => edit.put(&key_of(named), &config),
        };
        self.commit(edit).await?;
        Ok(Answer::json(200, self.shown_config(&named.name, &config)))
    }

    fn shown_config(&self, name: &FunctionName, config: &EventInvokeConfig) -> Value {
        let destination =
            |arn: &Option<String>| Value::from(Members::new().some("Destination", arn.clone()));
        let destinations = json!({
            "OnSuccess": destination(&config.on_success),
            "OnFailure": destination(&config.on_failure),
        });
        Members::new()
            .set("LastModified", config.modified as f64 / 1000.0)
            .set("FunctionArn", self.arn(name, Some(&config.qualifier)))
            .some("MaximumRetryAttempts", config.retries)
            .some("MaximumEventAgeInSeconds", config.max_age)
            .set("DestinationConfig", destinations)
            .into()
    }

    /// Changes a version's dead-letter queue as the call says.
    pub(super) fn apply_dead_letters(&self, version: &mut Version) -> Result<(), Error> {
        let Some(given) = self.body.object("DeadLetterConfig")? else { return Ok(()) };
        let target = given.text("TargetArn")?.filter(|target| !target.is_empty());
        if let Some(arn) = target.as_ref().filter(|_| target != version.dead_letter) {
            if !matches!(arn::service(arn), Some("sqs" | "sns")) {
                return Err(errors::invalid(
                    "DeadLetterConfig.TargetArn must be the ARN of an SQS queue or an SNS topic.",
                ));
            }
            self.check_destination(&version.role, arn)?;
        }
        version.dead_letter = target;
        Ok(())
    }

    /// Requires that the function's role, or else the caller, may send to a destination.
    fn check_destination(&self, role: &str, destination: &str) -> Result<(), Error> {
        let is_region = |it: &str| is_alphanumeric_or(it, "-");
        let parts: Vec<_> = destination.splitn(6, ':').collect();
        let outside = |action: &str| {
            let mut need = Need::new(action, destination);
            need.policy = delegation_to(&self.control.settings.account).map(Arc::new);
            need
        };
        let need = match (Resource::parse(destination).map(|it| it.kind), &parts[..]) {
            (Some(Kind::Queue), _) => outside("sqs:SendMessage"),
            (Some(Kind::Topic), _) => outside("sns:Publish"),
            (_, ["arn", _, "events", region, _, bus])
                if is_region(region) && bus.starts_with("event-bus/") =>
            {
                outside("events:PutEvents")
            }
            (_, ["arn", _, "lambda", ..]) => {
                let named = self.functions.arn_scope().parse(destination, None);
                let exists = |it: &Reference| {
                    self.control.catalog.read(|all| self.find_version(all, it).is_ok())
                };
                let Some(named) = named.ok().filter(exists) else {
                    return Err(errors::invalid(format!(
                        "The destination ARN {destination} is invalid."
                    )));
                };
                // The given ARN may have any region, so the function's own ARN is checked.
                self.need(&named)?.for_action(policy::ACTION)
            }
            _ => {
                return Err(errors::invalid(format!(
                    "The destination ARN {destination} is invalid. Expected an SQS queue, an SNS \
                     topic, an EventBridge event bus or a function."
                )));
            }
        };
        let iam = &self.control.iam;
        let issued = iam.assume_for("lambda.amazonaws.com", role, "Lambda", SESSION_SECONDS);
        let session = issued.ok().flatten().and_then(|issued| {
            iam.caller(&issued.credentials.access_key_id, Some(&issued.token)).ok()
        });
        if session.is_some_and(|session| need.check(&session).is_ok()) {
            return Ok(());
        }
        need.check(&self.context.caller).map_err(|_| {
            let operation = need.action.split(':').nth(1).unwrap_or_default();
            errors::invalid(format!(
                "The function execution role does not have permissions to call {operation} on \
                 {destination}"
            ))
        })
    }

    /// Logs a warning about a permission for a service that can't reach the cluster. Stacks bridge
    /// their sources, or warn in their events.
    pub(super) fn warn_of_unreachable_source(&self, function: &str, statement: &Statement) {
        let service = statement.principal.split('.').next().unwrap_or_default();
        let is_relayed = service == "events" && self.control.emulates(service);
        if OUTSIDE_SOURCES.split(' ').any(|known| known == service)
            && !is_relayed
            && self.call.header("user-agent") != Some("cloudformation.amazonaws.com")
        {
            if self.control.settings.forwards && matches!(service, "cognito-idp" | "s3" | "sns") {
                tracing::info!(
                    function,
                    service,
                    "a function allows an emulated service; no events will arrive from a source \
                     that is not set up through the cluster's endpoint"
                );
                return;
            }
            self.control.warn(format!(
                "{function} allows {service}, a service that cannot reach the cluster, so no events \
                 will arrive; declare the source in a stack, or send the events to an SQS queue \
                 with an event source mapping (see docs/events.md#sources-without-a-bridge)"
            ));
        }
    }
}

/// The error for a destination in a service that can't be one.
fn invalid_destinations(config: &EventInvokeConfig) -> Error {
    let shown = |kind: &str, arn: &Option<String>| {
        arn.as_ref().map_or_else(|| "null".to_owned(), |arn| format!("{kind}(destination={arn})"))
    };
    errors::invalid(format!(
        "The provided destination config DestinationConfig(onSuccess={}, onFailure={}) is invalid.",
        shown("OnSuccess", &config.on_success),
        shown("OnFailure", &config.on_failure)
    ))
}

/// Changes the settings that a call has. An empty destination removes it.
fn apply(body: &Input, config: &mut EventInvokeConfig) -> Result<(), Error> {
    if let Some(retries) = body.integer("MaximumRetryAttempts")? {
        config.retries = retries.try_into().ok();
    }
    if let Some(age) = body.integer("MaximumEventAgeInSeconds")? {
        config.max_age = age.try_into().ok();
    }
    let destinations = body.object("DestinationConfig")?.unwrap_or_default();
    for (name, place) in
        [("OnSuccess", &mut config.on_success), ("OnFailure", &mut config.on_failure)]
    {
        if let Some(given) = destinations.object(name)? {
            *place = given.non_empty("Destination")?;
        }
    }
    Ok(())
}
