//! Turnpike's own types, for the secrets that AWS's types cannot store.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};

use crate::client::{Request, json_call};
use crate::handler::{Handler, ResourceType, Step, row};
use crate::template::items;
use turnpike_control::wire::Error;
use turnpike_model::transparent::credential_parameter;

pub(super) const TYPES: &[ResourceType] =
    &[row::<BackendCredential>(), row::<ImportedCertificate>()];

/// The value that a transparent API sends to its backend.
struct BackendCredential;

impl Handler for BackendCredential {
    const NAME: &str = "Turnpike::ApiGateway::BackendCredential";
    const PROPERTIES: &str = "ApiId!^ Value!";
    const IS_SETTING: bool = true;

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (name, value) = (credential_parameter(step.text("ApiId")), step.text("Value"));
        let input =
            json!({"Name": name, "Value": value, "Type": "SecureString", "Overwrite": true});
        step.change(parameter_store("PutParameter", &input)).await?;
        step.made(name);
        Ok(())
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        Self::create(step).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(parameter_store("DeleteParameter", &json!({"Name": step.id()}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let input = json!({"Names": [step.id()], "WithDecryption": true});
        let found = step.read(parameter_store("GetParameters", &input)).await?;
        let first = items(&found["Parameters"]).first();
        let parameter = first.ok_or_else(|| Error::not_found("The API has no credential."))?;
        Ok(Some(json!({"Value": parameter["Value"]})))
    }
}

/// A certificate from PEM text.
struct ImportedCertificate;

impl Handler for ImportedCertificate {
    const NAME: &str = "Turnpike::CertificateManager::ImportedCertificate";
    const PROPERTIES: &str = "Certificate!^ CertificateChain^ PrivateKey!^";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let parts = ["Certificate", "CertificateChain", "PrivateKey"].into_iter();
        let parts = parts.filter(|name| !step.text(name).is_empty());
        let input = parts.map(|name| (name, BASE64.encode(step.text(name)))).collect();
        let id = step.create(certificates("ImportCertificate", &input), "certificates").await?;
        step.made(step.context.stacks.arn("acm", &format!("certificate/{id}")));
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(certificates("DeleteCertificate", &json!({"CertificateArn": step.id()}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let input = json!({"CertificateArn": step.id()});
        step.read(certificates("DescribeCertificate", &input)).await.map(|_| Some(json!({})))
    }
}

fn parameter_store(action: &str, input: &Value) -> Request {
    json_call("ssm", &format!("AmazonSSM.{action}"), input)
}

fn certificates(action: &str, input: &Value) -> Request {
    json_call("acm", &format!("CertificateManager.{action}"), input)
}
