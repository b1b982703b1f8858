//! Secrets Manager: secrets, their policies, and the values of dynamic references.

use futures_util::future::LocalBoxFuture;
use serde_json::{Value, json};

use super::kind::{Api, Kind, Subject, Tagging, document, resource_of};
use crate::Stacks;
use crate::client::Client;
use crate::resources::services::calls::{Service, json_1_1_call};
use crate::resources::services::properties::{merged, pick, require_new, written};
use crate::stack::{Stack, Status};
use crate::template::{items, members, text};
use turnpike_control::wire::{Error, tag_list};
use turnpike_model::json::take;

const API: Api = Api {
    service: Service {
        name: "secretsmanager",
        actions: "secretsmanager",
        setting: "AWS_ENDPOINT_URL_SECRETS_MANAGER",
    },
    encode: |action, input| json_1_1_call(&format!("secretsmanager.{action}"), input),
    passing: "",
};
/// The note of the version that an update has replaced, with the ID of that update's operation.
const REPLACED: &str = "#Replaced";

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::SecretsManager::Secret",
        properties: "Description GenerateSecretString:{ExcludeCharacters ExcludeLowercase:bool \
            ExcludeNumbers:bool ExcludePunctuation:bool ExcludeUppercase:bool GenerateStringKey \
            IncludeSpace:bool PasswordLength:int RequireEachIncludedType:bool \
            SecretStringTemplate} KmsKeyId Name^ SecretString Tags:tags",
        naming: ("Name", 256),
        resource: |it| secret_resource(&secret_id(it)),
        key: |it| json!({"SecretId": secret_id(it)}),
        actions: ["CreateSecret", "DescribeSecret", "", "DeleteSecret"],
        settings: |all| pick(all, "Description KmsKeyId"),
        returns: "Ref=ARN Id=ARN",
        lingers: true,
        drift: "Description KmsKeyId",
        tagging: Some(&Tagging {
            set: |it, tags| it.about("TagResource", json!({"Tags": tag_list(tags)})),
            unset: |it, keys| it.about("UntagResource", json!({"TagKeys": keys})),
        }),
        create: |it| {
            Box::pin(async move {
                let own = merged(json!({"Name": it.own_name()}), &it.input());
                it.create_named(merged(own, &version(it).await?)).await
            })
        },
        update: |it, old| Box::pin(update_settings(it, old)),
        configure: |it, old| Box::pin(update_value(it, old)),
        // CloudFormation leaves no recovery window, so the name can be used again.
        delete: |it| {
            Box::pin(it.perform("DeleteSecret", json!({"ForceDeleteWithoutRecovery": true})))
        },
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::SecretsManager::ResourcePolicy",
        properties: "BlockPublicPolicy:bool ResourcePolicy!:json SecretId!^",
        naming: ("SecretId", 256),
        resource: |it| secret_resource(it.text("SecretId")),
        key: |it| pick(&it.properties, "SecretId"),
        actions: ["", "", "PutResourcePolicy", "DeleteResourcePolicy"],
        settings: |all| {
            let policy = json!({"ResourcePolicy": document(&all["ResourcePolicy"])});
            merged(policy, &pick(all, "BlockPublicPolicy"))
        },
        returns: "Id",
        create: |it| Box::pin(create_policy(it)),
        ..Kind::of(&API)
    },
];

fn secret_id(it: &Subject<'_>) -> String {
    it.attribute("Id").as_str().map_or_else(|| it.own_name(), str::to_owned)
}

/// The end of a secret's ARN. For a name, placeholders stand for the six random characters.
fn secret_resource(id: &str) -> String {
    if id.starts_with("arn:") { resource_of(id).to_owned() } else { format!("secret:{id}-??????") }
}

/// The members of a call that stores the secret's value. None are set if it has no value.
async fn version(it: &Subject<'_>) -> Result<Value, Error> {
    let value = match (it.properties.get("SecretString"), it.properties.get("GenerateSecretString"))
    {
        (None, None) => return Ok(json!({})),
        (Some(value), None) => value.clone(),
        (None, Some(rules)) => generate(it, rules.clone()).await?,
        (Some(_), Some(_)) => {
            return Err(Error::validation(
                "Specify either SecretString or GenerateSecretString, but not both.",
            ));
        }
    };
    Ok(json!({"SecretString": value, "ClientRequestToken": it.token("version")}))
}

async fn generate(it: &Subject<'_>, mut rules: Value) -> Result<Value, Error> {
    let [key, template] =
        ["GenerateStringKey", "SecretStringTemplate"].map(|it| take(&mut rules, it));
    let object = serde_json::from_str::<Value>(text(&template)).ok().filter(Value::is_object);
    let is_plain = key.is_null() && template.is_null();
    if !is_plain && (key.is_null() || object.is_none()) {
        return Err(Error::validation(
            "GenerateStringKey and SecretStringTemplate must be specified together, and the \
             template must be a JSON object.",
        ));
    }
    // As a change, the call is journaled: a node that takes over gets the same password.
    let mut response = it.call_on("*", "GetRandomPassword", rules).change(it).await?;
    let password = take(&mut response, "RandomPassword");
    Ok(match object {
        Some(object) => merged(object, &json!({text(&key): password})).to_string().into(),
        None => password,
    })
}

async fn update_settings(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let differs = |name: &&str| old[name] != it.properties[name];
    let names = ["Description", "KmsKeyId"].into_iter().filter(differs);
    let mut input: Value = names.map(|name| (name, it.text(name))).collect();
    if input == json!({}) {
        return Ok(());
    }
    // The SDKs always send a token, and moto requires one.
    input["ClientRequestToken"] = it.token("settings").into();
    it.perform("UpdateSecret", input).await
}

async fn current_version(it: &Subject<'_>) -> Result<Value, Error> {
    let found = it.describe().await?;
    let is_current = |stages: &Value| items(stages).contains(&json!("AWSCURRENT"));
    let current = members(&found["VersionIdsToStages"]).find(|(_, stages)| is_current(stages));
    Ok(current.map(|(id, _)| id.as_str()).into())
}

/// A rollback restores the replaced value, because generating another password would lose it.
async fn update_value(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let source = |all| pick(all, "GenerateSecretString SecretString");
    let stack = &it.context.stack;
    if old.is_null() || source(old) == source(&it.properties) {
        return Ok(());
    }
    if stack.status == Status::UpdateRollbackInProgress && it.properties["SecretString"].is_null() {
        let replaced = it.attribute(REPLACED)[&stack.operation.id].clone();
        if replaced.is_null() {
            return Ok(());
        }
        let found = it.about("GetSecretValue", json!({"VersionId": replaced})).read(it).await?;
        let token = json!({"ClientRequestToken": it.token("version")});
        let input = merged(token, &pick(&found, "SecretBinary SecretString"));
        return it.perform("PutSecretValue", input).await;
    }
    let current = it.remember("current", async || current_version(it).await).await?;
    it.set(REPLACED, json!({stack.operation.id.as_str(): current}));
    let input = version(it).await?;
    if input == json!({}) { Ok(()) } else { it.perform("PutSecretValue", input).await }
}

async fn create_policy(it: &Subject<'_>) -> Result<(), Error> {
    let exists = async || {
        let found = it.about("GetResourcePolicy", json!({})).read(it).await?;
        Ok(!text(&found["ResourcePolicy"]).is_empty())
    };
    require_new(it, &it.own_name(), exists).await?;
    it.perform("PutResourcePolicy", it.input()).await?;
    it.made(it.own_name());
    it.set("Id", it.id());
    Ok(())
}

/// Resolves `secret-id:SecretString:json-key:version-stage:version-id`, of which only the first
/// part is required. The client must be allowed to read the secret.
pub(crate) fn secret_value<'a>(
    stacks: &'a Stacks,
    (stack, client): (&'a Stack, &'a Client<'a>),
    reference: &'a str,
) -> LocalBoxFuture<'a, Result<String, Error>> {
    Box::pin(async move {
        let failure = |why: &str| {
            format!("{{{{resolve:secretsmanager:{reference}}}}} cannot be resolved: {why}")
        };
        let invalid = |why: &str| Error::validation(failure(why));
        let (id, [key, stage, version]) = split(reference).ok_or_else(|| {
            invalid("expected secret-id:SecretString:json-key:version-stage:version-id.")
        })?;
        let region = id.split(':').nth(3).unwrap_or(stack.region());
        let authorize = |id: &str| {
            let arn = stacks.arn_in(region, "secretsmanager", &secret_resource(id));
            client.authorize("secretsmanager:GetSecretValue", &arn)
        };
        authorize(&id)?;
        let input = json!({"SecretId": id, "VersionStage": stage, "VersionId": version});
        let found = fetch(stacks, region, input).await.map_err(|error| {
            let (status, code, why) = error.parts();
            let told = Error::Told { status, code, message: failure(why) };
            Error::Classified(error.kind(), told.into())
        })?;
        // A policy may deny the complete ARN, which is known only now.
        authorize(text(&found["ARN"]))?;
        let value = found["SecretString"].as_str();
        let value = value.ok_or_else(|| invalid("the secret has no SecretString."))?;
        let Some(key) = key else { return Ok(value.to_owned()) };
        let object: Value = serde_json::from_str(value).unwrap_or_default();
        let missing = || invalid("the secret is not a JSON object with this key.");
        object.get(key).map(written).ok_or_else(missing)
    })
}

/// Splits a reference into the secret's name or ARN, and the key, stage and version.
fn split(reference: &str) -> Option<(String, [Option<&str>; 3])> {
    let parts: Vec<_> = reference.split(':').collect();
    let (id, rest) = parts.split_at_checked(if reference.starts_with("arn:") { 7 } else { 1 })?;
    let part = |at: usize| rest.get(at).copied().filter(|it| !it.is_empty());
    let is_valid =
        !id[0].is_empty() && rest.len() <= 4 && part(0).is_none_or(|it| it == "SecretString");
    is_valid.then(|| (id.join(":"), [1, 2, 3].map(part)))
}

async fn fetch(stacks: &Stacks, region: &str, input: Value) -> Result<Value, Error> {
    let service = &API.service;
    let endpoint = service.endpoint_in(stacks, region).map_err(Error::validation)?;
    service.call(stacks, &endpoint, &(API.encode)("GetSecretValue", input)).await
}
