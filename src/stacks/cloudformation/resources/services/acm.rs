//! `AWS::CertificateManager::Certificate`, which the cluster gets from its authority.

use serde_json::{Value, json};

use super::calls::{Part, Wait, tag_parts, update};
use super::properties::{merged, pick, refusal, refuse, tag};
use crate::Stacks;
use crate::client::{Request, json_call};
use crate::handler::{Declared, Handler, Step};
use crate::template::text;
use turnpike_control::wire::Error;

/// The longest wait for a certificate, in seconds.
const MAX_WAIT: i64 = 3600;

pub(crate) struct Certificate;

impl Handler for Certificate {
    const NAME: &str = "AWS::CertificateManager::Certificate";
    const PROPERTIES: &str = "CertificateAuthorityArn^ CertificateExport^ \
        CertificateTransparencyLoggingPreference DomainName!^ \
        DomainValidationOptions^:[{DomainName HostedZoneId ValidationDomain}] KeyAlgorithm^ \
        SubjectAlternativeNames^:[text] Tags:tags ValidationMethod";
    const ATTRIBUTES: &str = "CertificateArn Id";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        if !stacks.control.settings.has_authority && !stacks.control.signs_certificates() {
            return Err(refusal(
                declared,
                "no certificate authority is configured. Set TURNPIKE_ACME_DIRECTORY",
            ));
        }
        let unsupported = "CertificateAuthorityArn CertificateExport=DISABLED \
            CertificateTransparencyLoggingPreference=ENABLED";
        refuse(declared, unsupported)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let mut input = pick(&step.properties, "DomainName KeyAlgorithm Tags ValidationMethod");
        // A template can have an empty list, but the operation rejects one.
        let names = &step.properties["SubjectAlternativeNames"];
        if names.as_array().is_some_and(|names| !names.is_empty()) {
            input["SubjectAlternativeNames"] = names.clone();
        }
        let id = step.create(call("RequestCertificate", &input), "certificates").await?;
        step.made(step.context.stacks.arn("acm", &format!("certificate/{id}")));
        Self::ATTRIBUTES.split(' ').for_each(|name| step.set(name, step.id()));
        let mut wait = Wait::new();
        loop {
            let found =
                step.read(about(step, "DescribeCertificate", json!({}))).await?["Certificate"]
                    .take();
            match text(&found["Status"]) {
                "ISSUED" => return Ok(()),
                "PENDING_VALIDATION" if !step.has_waited(MAX_WAIT)? => wait.pause(step).await?,
                status => {
                    let reason = text(&found["FailureReason"]);
                    return Err(Error::conflict(format!(
                        "The certificate has the status {status}. {reason}"
                    )));
                }
            }
        }
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(about(step, "DeleteCertificate", json!({}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        step.read(about(step, "ListTagsForCertificate", json!({}))).await.map(Some)
    }
}

fn call(action: &str, input: &Value) -> Request {
    json_call("acm", &format!("CertificateManager.{action}"), input)
}

fn about(step: &Step<'_>, action: &str, input: Value) -> Request {
    call(action, &merged(input, &json!({"CertificateArn": step.id()})))
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    tag_parts(properties, &|key, value| {
        Part::new(
            about(step, "AddTagsToCertificate", tag(key, value)),
            about(step, "RemoveTagsFromCertificate", json!({"Tags": [{"Key": key}]})),
        )
    })
}
