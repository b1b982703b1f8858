//! `AWS::Lambda::LayerVersion` and `AWS::Lambda::LayerVersionPermission`.

use serde_json::{Value, json};

use super::function::OWN_COPY;
use super::require_functions;
use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::properties::{ignored, merged, pick};
use turnpike_control::wire::Error;

/// A call about the versions of a layer, which has a name or an ARN.
fn versions(method: &str, layer: &str, rest: &str) -> Request {
    Request::new(method, format!("/2018-10-31/layers/{}/versions{rest}", segment(layer)))
}

/// A call about the layer version with this ARN.
fn version(method: &str, arn: &str, rest: &str) -> Request {
    let (layer, number) = arn.rsplit_once(':').unwrap_or((arn, "0"));
    versions(method, layer, &format!("/{}{rest}", segment(number)))
}

/// A layer version. Every change publishes a new one.
pub(crate) struct LayerVersion;

impl Handler for LayerVersion {
    const NAME: &str = "AWS::Lambda::LayerVersion";
    const PROPERTIES: &str = "CompatibleArchitectures^:[text] CompatibleRuntimes^:[text] \
        Content!^:{S3Bucket! S3Key! S3ObjectStorageMode S3ObjectVersion} Description^ LayerName^ \
        LicenseInfo^";
    const ATTRIBUTES: &str = "LayerVersionArn";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)
    }

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        ignored(declared, "Content/S3ObjectStorageMode=COPY", OWN_COPY)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        // CloudFormation's default is the logical ID, without the stack's name.
        let name = step.properties["LayerName"].as_str().unwrap_or(&step.name);
        let members = "CompatibleArchitectures CompatibleRuntimes Description LicenseInfo";
        let content = pick(&step.properties["Content"], "S3Bucket S3Key S3ObjectVersion");
        let input = merged(pick(&step.properties, members), &json!({"Content": content}));
        let publish = versions("POST", name, "").json(&input);
        let number = step.create(publish, "versions").await?;
        let number = number.trim_start_matches('0');
        step.made(match name.starts_with("arn:") {
            true => format!("{name}:{number}"),
            false => step.arn("lambda", &format!("layer:{name}:{number}")),
        });
        step.set("LayerVersionArn", step.id());
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(version("DELETE", &step.id(), "")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        // A version cannot change, so only its deletion is a drift.
        step.read(version("GET", &step.id(), "")).await.map(|_| Some(json!({})))
    }
}

/// A statement of a layer version's policy.
pub(crate) struct LayerVersionPermission;

impl Handler for LayerVersionPermission {
    const NAME: &str = "AWS::Lambda::LayerVersionPermission";
    const PROPERTIES: &str = "Action!^ LayerVersionArn!^ OrganizationId^ Principal!^";
    const ATTRIBUTES: &str = "Id";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (arn, id) = (step.text("LayerVersionArn"), step.generated_name(100));
        let statement = pick(&step.properties, "Action OrganizationId Principal");
        let input = merged(json!({"StatementId": id}), &statement);
        let _turn = step.context.stacks.turns.take(arn).await;
        step.change(version("POST", arn, "/policy").json(&input)).await?;
        step.made(format!("{arn}#{id}"));
        step.set("Id", step.id());
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        let (arn, id) = (step.text("LayerVersionArn"), step.id());
        let statement = id.rsplit('#').next().unwrap_or_default();
        let _turn = step.context.stacks.turns.take(arn).await;
        step.change(version("DELETE", arn, &format!("/policy/{statement}"))).await
    }
}
