//! All types without a handler of their own, which Cloud Control makes outside the cluster.

mod schema;
mod support;

use serde_json::{Value, json};

use super::calls::{NOT_IMPLEMENTED, Operation, Service, Wait, has_code, json_call};
use super::properties::{merged, pick, refusal};
use super::skipped::{Skippable, is_skipped};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::template::{format_error, members, text};
use schema::Schema;
use turnpike_control::wire::Error;

pub(crate) use support::{examine, obstacle};

const CLOUD_CONTROL: Service = Service {
    name: "cloudcontrolapi",
    actions: "cloudformation",
    setting: "AWS_ENDPOINT_URL_CLOUDCONTROL",
};

/// The services in the names of the types of CloudFormation's registry.
const NAMESPACES: &str = include_str!("namespaces.txt");
/// Those that the cluster has itself: their resources would mean nothing to it if they were outside.
const OWN: &str = "ApiGateway ApiGatewayV2 CertificateManager CloudFormation CloudTrail CloudWatch \
    IAM Lambda Logs SSM XRay";
/// What the actions for a type begin with, where that is not its service in lower case.
const ACTIONS: &[(&str, &str)] = &[
    ("AWS::ApplicationAutoScaling::", "application-autoscaling"),
    ("AWS::Cognito::IdentityPool", "cognito-identity"),
    ("AWS::Cognito::", "cognito-idp"),
    ("AWS::EFS::", "elasticfilesystem"),
    ("AWS::ElasticLoadBalancingV2::", "elasticloadbalancing"),
    ("AWS::KinesisFirehose::", "firehose"),
    ("AWS::OpenSearchService::", "es"),
    ("AWS::StepFunctions::", "states"),
];
/// The note of Cloud Control's identifier. No property has such a name.
const IDENTIFIER: &str = "#Identifier";

fn namespace(kind: &str) -> &str {
    kind.split("::").nth(1).unwrap_or_default()
}

fn is_own(kind: &str) -> bool {
    OWN.split_whitespace().any(|own| own == namespace(kind))
}

/// Whether a type claims to be AWS's, but names none of its services.
pub(crate) fn is_of_no_service(kind: &str) -> bool {
    kind.starts_with("AWS::")
        && (kind.split("::").count() != 3
            || NAMESPACES.split_whitespace().all(|it| it != namespace(kind)))
}

/// Returns `true` if the node's settings name an endpoint for Cloud Control.
pub(super) fn is_configured(stacks: &Stacks) -> bool {
    CLOUD_CONTROL.endpoint(stacks).is_ok()
}

/// Returns `true` if Cloud Control has created the step's resource.
pub(super) fn manages(step: &Step<'_>) -> bool {
    !step.attribute(IDENTIFIER).is_null()
}

pub(crate) struct Any;

impl Handler for Any {
    const NAME: &str = "AWS::*";
    const PROPERTIES: &str = "*";
    const ATTRIBUTES: &str = "*";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        let (kind, service) = (declared.kind, namespace(declared.kind));
        if Skippable::of(declared).is_some() {
            return Ok(());
        }
        if is_own(kind) {
            return Err(format_error(format!(
                "Unrecognized resource types: [{kind}]. Turnpike's built-in {service} does not \
                 support the type of resource {}.",
                declared.name
            )));
        }
        CLOUD_CONTROL.check(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (stacks, kind) = (step.context.stacks, &step.kind);
        if let Some(row) = Skippable::of(&step.declared())
            && (is_own(kind) || obstacle(stacks, step.region(), kind).await.is_some())
        {
            row.skip(step);
            return Ok(());
        }
        authorize(step, "Create")?;
        let properties = typed(step, Schema::of(step).await.as_ref()).await?;
        let input = json!({"DesiredState": properties.to_string()});
        let event = perform(step, "Create", input, "Create").await?;
        // After other failures the identifier may be that of somebody else's resource.
        if event["OperationStatus"] == "SUCCESS" || event["ErrorCode"] == "NotStabilized" {
            step.set(IDENTIFIER, event["Identifier"].clone());
            step.made(reference(step, text(&event["Identifier"])));
        }
        succeeded(&event)?;
        take_attributes(step).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if is_skipped(step) {
            return match Skippable::of(&step.declared()) {
                Some(row) => {
                    row.skip(step);
                    Ok(())
                }
                None => {
                    step.clear();
                    Self::create(step).await
                }
            };
        }
        let now = step.remember("before", async || describe(step).await).await?;
        let schema = Schema::of(step).await;
        let new = typed(step, schema.as_ref()).await?;
        let old = schema.as_ref().map_or_else(|| old.clone(), |schema| schema.typed(old));
        // Without a schema, a property that cannot be read is presumably write-only.
        let unread = members(&new).filter(|(name, _)| now.get(name).is_none());
        let guessed = unread.map(|(name, _)| schema::pointer(name)).collect();
        let write_only = schema.as_ref().map_or(guessed, |schema| schema.write_only(&new));
        let full = schema::patch(&old, &new, &now, &write_only);
        let plain = schema::patch(&old, &new, &now, &[]);
        if is_patched(step, &full, "Update").await? {
            return take_attributes(step).await;
        }
        // One of the guessed properties may be create-only.
        if schema.is_none() && plain != full && is_patched(step, &plain, "Update again").await? {
            step.warn(
                "The update may have removed write-only properties, because the type's schema is \
                 not available. Allow the node cloudformation:DescribeType.",
            );
            return take_attributes(step).await;
        }
        Self::create(step).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if is_skipped(step) {
            return Ok(());
        }
        let input = json!({"Identifier": step.attribute(IDENTIFIER)});
        let event = perform(step, "Delete", input, "Delete").await?;
        if event["ErrorCode"] == "NotFound" { Ok(()) } else { succeeded(&event) }
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        if is_skipped(step) {
            return Ok(None);
        }
        authorize(step, "Describe")?;
        let found = describe(step).await?;
        let schema = Schema::of(step).await;
        Ok(Some(schema.map(|it| it.comparable(&found, &step.properties)).unwrap_or(found)))
    }
}

/// The step's properties with the schema's types. A step that runs again must send the same input
/// with its token, even if the schema was available only once.
async fn typed(step: &Step<'_>, schema: Option<&Schema>) -> Result<Value, Error> {
    let convert =
        || schema.map_or_else(|| step.properties.clone(), |it| it.typed(&step.properties));
    step.remember("typed", async || Ok(convert())).await
}

/// Applies a patch. Returns `false` if only a new resource can have these changes.
async fn is_patched(step: &Step<'_>, patch: &[Value], purpose: &str) -> Result<bool, Error> {
    if patch.is_empty() {
        return Ok(true);
    }
    let document = json!(patch).to_string();
    let input = json!({"Identifier": step.attribute(IDENTIFIER), "PatchDocument": document});
    match perform(step, "Update", input, purpose).await {
        Err(error) if has_code(&error, "NotUpdatableException") => Ok(false),
        Ok(event) if event["ErrorCode"] == "NotUpdatable" => Ok(false),
        event => succeeded(&event?).map(|()| true),
    }
}

fn call(action: &str, input: Value) -> Operation {
    Operation::outside(
        &CLOUD_CONTROL,
        json_call(&format!("CloudApiService.{action}"), input),
        action,
        "*".to_owned(),
    )
}

/// Which calls Cloud Control will make with the node's credentials is not known, so the caller must be
/// allowed the whole service. The likely name of the action is there for policies that deny it.
fn authorize(step: &Step<'_>, verb: &str) -> Result<(), Error> {
    let known = ACTIONS.iter().find(|(start, _)| step.kind.starts_with(start));
    let service = known.map_or(namespace(&step.kind), |(_, service)| service).to_lowercase();
    let (client, noun) = (&step.context.client, step.kind.rsplit(':').next().unwrap_or_default());
    client.authorize(&format!("{service}:*"), "*")?;
    client.authorize(&format!("{service}:{verb}{noun}"), "*")
}

/// The caller must be allowed to pass each role that is named.
pub(super) fn pass_roles(step: &Step<'_>, value: &Value) -> Result<(), Error> {
    match value {
        Value::Array(all) => all.iter().try_for_each(|item| pass_roles(step, item)),
        Value::Object(all) => all.values().try_for_each(|member| pass_roles(step, member)),
        Value::String(arn) if arn.starts_with("arn:") && arn.contains(":role/") => {
            step.context.client.pass_role(arn, &step.kind)
        }
        _ => Ok(()),
    }
}

/// Asks for a change, and returns its last `ProgressEvent`. Each `purpose` has its own token.
async fn perform(step: &Step<'_>, verb: &str, input: Value, purpose: &str) -> Result<Value, Error> {
    authorize(step, verb)?;
    // Who could not follow the request would leave behind what it makes.
    step.context.client.authorize("cloudformation:GetResourceRequestStatus", "*")?;
    if verb != "Delete" {
        pass_roles(step, &step.properties)?;
    }
    let input = merged(input, &json!({"TypeName": step.kind, "ClientToken": step.token(purpose)}));
    let request =
        call(&format!("{verb}Resource"), input).waiting_out("ConcurrentOperationException");
    let mut event = match request.change(step).await {
        Err(error) if verb == "Create" && has_code(&error, NOT_IMPLEMENTED) => {
            return Err(refusal(&step.declared(), &support::not_implemented()));
        }
        response => response?["ProgressEvent"].clone(),
    };
    let mut wait = Wait::new();
    while matches!(
        text(&event["OperationStatus"]),
        "PENDING" | "IN_PROGRESS" | "CANCEL_IN_PROGRESS"
    ) {
        wait.pause(step).await?;
        event = call("GetResourceRequestStatus", pick(&event, "RequestToken")).read(step).await?["ProgressEvent"].clone();
    }
    Ok(event)
}

fn succeeded(event: &Value) -> Result<(), Error> {
    let (message, code) = (text(&event["StatusMessage"]), text(&event["ErrorCode"]));
    match event["OperationStatus"] == "SUCCESS" {
        true => Ok(()),
        false => Err(Error::conflict(format!(
            "Resource handler returned message: \"{message}\" (HandlerErrorCode: {code})"
        ))),
    }
}

/// What `Ref` gives. Of an identifier like `pool|client` that is the part which the service has chosen.
fn reference<'a>(step: &Step<'_>, identifier: &'a str) -> &'a str {
    let is_chosen = |part: &&str| members(&step.properties).all(|(_, value)| value != part);
    match identifier.split('|').filter(is_chosen).collect::<Vec<_>>()[..] {
        [chosen] => chosen,
        _ => identifier,
    }
}

async fn describe(step: &Step<'_>) -> Result<Value, Error> {
    let input = json!({"TypeName": step.kind, "Identifier": step.attribute(IDENTIFIER)});
    let found = call("GetResource", input).read(step).await?;
    serde_json::from_str(text(&found["ResourceDescription"]["Properties"])).map_err(|_| {
        Error::conflict("Unable to parse the resource description that Cloud Control returned.")
    })
}

async fn take_attributes(step: &Step<'_>) -> Result<(), Error> {
    members(&describe(step).await?).for_each(|(name, value)| set_nested(step, name, value));
    Ok(())
}

fn set_nested(step: &Step<'_>, name: &str, value: &Value) {
    match value {
        Value::Object(all) => {
            all.iter().for_each(|(own, member)| set_nested(step, &format!("{name}.{own}"), member))
        }
        other => step.set(name, other.clone()),
    }
}
