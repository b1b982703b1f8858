//! SES: the senders, templates and configuration sets that functions name when they send email.

use serde_json::{Value, json};

use super::kind::{Api, Kind, NAME, Subject};
use crate::resources::services::calls::Service;
use crate::resources::services::properties::{merged, pick};
use crate::template::{items, text};
use turnpike_aws::protocol::query;
use turnpike_control::wire::Error;

const API: Api = Api {
    service: Service { name: "email", actions: "ses", setting: "AWS_ENDPOINT_URL_SES" },
    encode: |action, input| query::request(action, "2010-12-01", &input),
    passing: "",
};

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::SES::ConfigurationSet",
        properties: "Name^",
        resource: |it| format!("configuration-set/{}", it.own_name()),
        key: |it| json!({"ConfigurationSetName": it.own_name()}),
        actions: [
            "CreateConfigurationSet",
            "DescribeConfigurationSet",
            "",
            "DeleteConfigurationSet",
        ],
        create: |it| {
            Box::pin(it.create_named(json!({"ConfigurationSet": {"Name": it.own_name()}})))
        },
        delete: |it| Box::pin(it.delete_described(json!({}))),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::SES::EmailIdentity",
        properties: "EmailIdentity!^",
        naming: ("EmailIdentity", 64),
        resource: |it| format!("identity/{}", it.own_name()),
        key: |it| json!({"Identities": [it.own_name()]}),
        actions: ["", "GetIdentityVerificationAttributes", "", ""],
        description: "/GetIdentityVerificationAttributesResult/VerificationAttributes",
        create: |it| Box::pin(verify(it)),
        delete: |it| {
            let call = it.call("DeleteIdentity", json!({"Identity": it.own_name()}));
            Box::pin(async move { call.change(it).await.map(drop) })
        },
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::SES::Template",
        properties: "Template!:{HtmlPart SubjectPart! TemplateName TextPart}",
        resource: |it| format!("template/{}", it.own_name()),
        key: |it| json!({"TemplateName": it.own_name()}),
        actions: ["CreateTemplate", "GetTemplate", "UpdateTemplate", "DeleteTemplate"],
        description: "/GetTemplateResult/Template",
        returns: "Id=TemplateName",
        create: |it| Box::pin(create_template(it)),
        update: |it, old| Box::pin(update_template(it, old)),
        delete: |it| Box::pin(it.delete_described(json!({}))),
        ..Kind::of(&API)
    },
];

/// Starts the verification of an address or a domain. As at AWS, the stack does not wait for it.
async fn verify(it: &Subject<'_>) -> Result<(), Error> {
    let name = it.own_name();
    it.require_unused_name().await?;
    let (action, member) = match name.contains('@') {
        true => ("VerifyEmailIdentity", "EmailAddress"),
        false => ("VerifyDomainDkim", "Domain"),
    };
    let response = it.call(action, json!({member: name})).change(it).await?;
    it.made(name.as_str());
    let tokens = items(&response["VerifyDomainDkimResult"]["DkimTokens"]);
    for (token, at) in tokens.iter().map(text).zip(1..) {
        it.set(&format!("DkimDNSTokenName{at}"), format!("{token}._domainkey.{name}"));
        it.set(&format!("DkimDNSTokenValue{at}"), format!("{token}.dkim.amazonses.com"));
    }
    Ok(())
}

fn template(it: &Subject<'_>) -> Value {
    let name = json!({"TemplateName": it.own_name()});
    json!({"Template": merged(it.properties["Template"].clone(), &name)})
}

async fn create_template(it: &Subject<'_>) -> Result<(), Error> {
    let declared = it.properties["Template"]["TemplateName"].as_str();
    it.set(NAME, declared.map_or_else(|| it.generated_name(it.kind.naming.1), str::to_owned));
    it.create_named(template(it)).await
}

/// Another name replaces the template.
async fn update_template(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let name = |all: &Value| pick(&all["Template"], "TemplateName");
    if name(old) != name(&it.properties) && name(&it.properties)["TemplateName"] != *it.id() {
        return create_template(it).await;
    }
    it.call("UpdateTemplate", template(it)).change(it).await.map(drop)
}
