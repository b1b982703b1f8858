//! EventBridge: buses, their policies and archives, rules with their targets, and API destinations.

use serde_json::{Value, json};

use super::kind::{Api, Kind, NAME, Subject, Tagging, document, resource_of};
use crate::resources::services::bridges;
use crate::resources::services::calls::{Operation, json_1_1_call};
use crate::resources::services::properties::{merged, or_defaults, pick, require_new};
use crate::resources::services::schedules::EVENTS;
use crate::template::{items, text};
use turnpike_control::wire::{Error, if_found, tag_list};

const API: Api = Api {
    service: EVENTS,
    encode: |action, input| json_1_1_call(&format!("AWSEvents.{action}"), input),
    passing: "ConcurrentModificationException",
};
const TAGGING: Tagging = Tagging {
    set: |it, tags| {
        it.call("TagResource", json!({"ResourceARN": it.attribute("Arn"), "Tags": tag_list(tags)}))
    },
    unset: |it, keys| {
        it.call("UntagResource", json!({"ResourceARN": it.attribute("Arn"), "TagKeys": keys}))
    },
};
/// Maximum number of targets in one call.
const TARGETS_PER_CALL: usize = 10;

pub(super) const KINDS: &[Kind] = &[
    Kind {
        name: "AWS::Events::EventBus",
        properties: "DeadLetterConfig:{Arn} Description EventSourceName KmsKeyIdentifier \
            LogConfig:{IncludeDetail Level} Name!^ Policy:json Tags:tags",
        resource: |it| format!("event-bus/{}", it.own_name()),
        key: |it| json!({"Name": it.own_name()}),
        actions: ["CreateEventBus", "DescribeEventBus", "UpdateEventBus", "DeleteEventBus"],
        initial: "EventSourceName",
        immutable: "EventSourceName",
        settings: |all| pick(all, "DeadLetterConfig Description KmsKeyIdentifier LogConfig"),
        sticky: "Description",
        returns: "Arn Name",
        drift: "DeadLetterConfig Description KmsKeyIdentifier",
        tagging: Some(&TAGGING),
        create: |it| Box::pin(create_bus(it)),
        configure: |it, old| Box::pin(set_bus_policy(it, old)),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Events::EventBusPolicy",
        properties: "Action Condition:{Key Type Value} EventBusName^ Principal Statement:json \
            StatementId!^",
        naming: ("StatementId", 64),
        resource: |it| format!("event-bus/{}", bus(&it.properties)),
        key: |it| pick(&it.properties, "EventBusName"),
        create: |it| Box::pin(create_statement(it)),
        update: |it, _| Box::pin(put_statement(it)),
        delete: |it| Box::pin(it.perform("RemovePermission", pick(&it.properties, "StatementId"))),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Events::Archive",
        properties: "ArchiveName^ Description EventPattern:json KmsKeyIdentifier \
            RetentionDays:int SourceArn!^",
        naming: ("ArchiveName", 48),
        resource: |it| format!("archive/{}", it.own_name()),
        key: |it| json!({"ArchiveName": it.own_name()}),
        actions: ["CreateArchive", "DescribeArchive", "UpdateArchive", "DeleteArchive"],
        settings: |all| {
            let base = json!({"EventPattern": document(&all["EventPattern"]), "RetentionDays": 0});
            merged(base, &pick(all, "Description KmsKeyIdentifier RetentionDays"))
        },
        sticky: "Description EventPattern KmsKeyIdentifier",
        returns: "Arn=ArchiveArn",
        status: "State",
        drift: "Description RetentionDays",
        create: |it| {
            let own = json!({"ArchiveName": it.own_name(), "EventSourceArn": it.text("SourceArn")});
            Box::pin(it.create_named(merged(own, &it.input())))
        },
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Events::Rule",
        properties: "Description EventBusName EventPattern:json Name^ RoleArn ScheduleExpression \
            State Tags:tags Targets:[{AppSyncParameters:{GraphQLOperation} Arn! \
            BatchParameters:{ArrayProperties:{Size:int} JobDefinition JobName \
            RetryStrategy:{Attempts:int}} DeadLetterConfig:{Arn} \
            HttpParameters:{HeaderParameters:<text> PathParameterValues:[text] \
            QueryStringParameters:<text>} Id! Input InputPath \
            InputTransformer:{InputPathsMap:<text> InputTemplate} \
            KinesisParameters:{PartitionKeyPath} RedshiftDataParameters:{Database DbUser \
            SecretManagerArn Sql Sqls:[text] StatementName WithEvent:bool} \
            RetryPolicy:{MaximumEventAgeInSeconds:int MaximumRetryAttempts:int} RoleArn \
            RunCommandParameters:json SageMakerPipelineParameters:json \
            SqsParameters:{MessageGroupId}}]",
        resource: |it| format!("rule/{}", on_bus(it, '/')),
        key: |it| json!({"Name": it.own_name(), "EventBusName": it.properties["EventBusName"]}),
        actions: ["PutRule", "DescribeRule", "PutRule", "DeleteRule"],
        settings: |all| {
            let given = pick(all, "Description RoleArn ScheduleExpression State");
            merged(
                json!({"EventPattern": document(&all["EventPattern"]), "State": "ENABLED"}),
                &given,
            )
        },
        returns: "Arn RuleName=Name",
        drift: "Description EventPattern RoleArn ScheduleExpression State",
        tagging: Some(&TAGGING),
        create: |it| Box::pin(create_rule(it)),
        update: |it, old| Box::pin(update_rule(it, old)),
        configure: |it, old| Box::pin(configure_rule(it, old)),
        delete: |it| Box::pin(delete_rule(it)),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Events::Connection",
        properties: "AuthParameters:{ApiKeyAuthParameters:<text> BasicAuthParameters:<text> \
            InvocationHttpParameters:<[{IsValueSecret:bool Key Value}]> \
            OAuthParameters:{AuthorizationEndpoint ClientParameters:<text> HttpMethod \
            OAuthHttpParameters:<[{IsValueSecret:bool Key Value}]>}} AuthorizationType \
            Description KmsKeyIdentifier Name^",
        resource: |it| suffixed(it, "connection"),
        key: |it| json!({"Name": it.own_name()}),
        actions: ["CreateConnection", "DescribeConnection", "UpdateConnection", "DeleteConnection"],
        settings: |all| pick(all, "AuthParameters AuthorizationType Description KmsKeyIdentifier"),
        sticky: "Description KmsKeyIdentifier",
        returns: "Arn=ConnectionArn ArnForPolicy SecretArn",
        status: "ConnectionState",
        lingers: true,
        drift: "AuthorizationType Description",
        configure: |it, _| Box::pin(set_arn_for_policy(it)),
        ..Kind::of(&API)
    },
    Kind {
        name: "AWS::Events::ApiDestination",
        properties: "ConnectionArn! Description HttpMethod! InvocationEndpoint! \
            InvocationRateLimitPerSecond:int Name^",
        resource: |it| suffixed(it, "api-destination"),
        key: |it| json!({"Name": it.own_name()}),
        actions: [
            "CreateApiDestination",
            "DescribeApiDestination",
            "UpdateApiDestination",
            "DeleteApiDestination",
        ],
        settings: |all| {
            let rate = or_defaults(all, &json!({"InvocationRateLimitPerSecond": 300}));
            merged(rate, &pick(all, "ConnectionArn Description HttpMethod InvocationEndpoint"))
        },
        sticky: "Description",
        returns: "Arn=ApiDestinationArn ArnForPolicy",
        drift: "Description HttpMethod InvocationEndpoint InvocationRateLimitPerSecond",
        configure: |it, _| Box::pin(set_arn_for_policy(it)),
        ..Kind::of(&API)
    },
];

/// The end of an ARN that ends with a random ID, which is unknown before the creation.
fn suffixed(it: &Subject<'_>, noun: &str) -> String {
    match text(&it.attribute("Arn")) {
        "" => format!("{noun}/{}/*", it.own_name()),
        arn => resource_of(arn).to_owned(),
    }
}

async fn set_arn_for_policy(it: &Subject<'_>) -> Result<(), Error> {
    let arn = it.attribute("Arn");
    it.set("ArnForPolicy", text(&arn).rsplit_once('/').map(|(start, _)| start));
    Ok(())
}

/// The name of the bus, which the property may give as an ARN.
fn bus(properties: &Value) -> &str {
    let name = resource_of(properties["EventBusName"].as_str().unwrap_or("default"));
    name.strip_prefix("event-bus/").unwrap_or(name)
}

/// Rejects a bus name for which an emulator finds another bus than the one that is authorized: moto
/// reads `a/b` as `b`. At AWS, the names of partners' buses have slashes.
fn check_bus(it: &Subject<'_>, name: &str) -> Result<(), Error> {
    match name.is_empty() || name.contains('/') && it.is_emulated() {
        true => Err(Error::validation("The name of a bus must not be empty or contain a slash.")),
        false => Ok(()),
    }
}

async fn create_bus(it: &Subject<'_>) -> Result<(), Error> {
    check_bus(it, &it.own_name())?;
    it.create_named(merged((it.kind.key)(it), &it.input())).await
}

async fn set_bus_policy(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    let call = |action, input| it.call(action, merged(json!({"EventBusName": it.id()}), &input));
    let policy = document(&it.properties["Policy"]);
    if policy == document(&old["Policy"]) {
        return Ok(());
    }
    if !old["Policy"].is_null() {
        if_found(call("RemovePermission", json!({"RemoveAllPermissions": true})).change(it).await)?;
    }
    if !policy.is_null() {
        call("PutPermission", json!({"Policy": policy})).change(it).await?;
    }
    Ok(())
}

/// The statements in the policy of the step's bus.
async fn statements(it: &Subject<'_>) -> Result<Vec<Value>, Error> {
    let input = json!({"Name": it.properties["EventBusName"]});
    let found = it.call("DescribeEventBus", input).read(it).await?;
    let policy: Value = serde_json::from_str(text(&found["Policy"])).unwrap_or_default();
    Ok(items(&policy["Statement"]).to_vec())
}

async fn create_statement(it: &Subject<'_>) -> Result<(), Error> {
    check_bus(it, bus(&it.properties))?;
    let id = it.own_name();
    let exists = async || Ok(statements(it).await?.iter().any(|one| one["Sid"] == *id));
    require_new(it, &id, exists).await?;
    put_statement(it).await?;
    it.made(on_bus(it, '|'));
    Ok(())
}

async fn put_statement(it: &Subject<'_>) -> Result<(), Error> {
    // Only the leader runs stacks, so this keeps their statements from overwriting each other.
    static TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
    let _turn = TURN.lock().await;
    if it.properties["Statement"].is_null() {
        let input = pick(&it.properties, "Action Condition Principal StatementId");
        return it.perform("PutPermission", input).await;
    }
    let parsed = serde_json::from_str::<Value>(text(&document(&it.properties["Statement"])));
    let statement = parsed.ok().filter(Value::is_object);
    let mut statement =
        statement.ok_or_else(|| Error::validation("Statement must be a JSON object."))?;
    statement["Sid"] = it.own_name().into();
    // The document can replace the bus's policy, so it must repeat the other statements.
    let mut all = statements(it).await?;
    all.retain(|other| other["Sid"] != statement["Sid"]);
    all.push(statement);
    let policy = json!({"Version": "2012-10-17", "Statement": all});
    it.perform("PutPermission", json!({"Policy": policy.to_string()})).await
}

/// The name, after the name of its bus unless that is the default bus.
fn on_bus(it: &Subject<'_>, separator: char) -> String {
    match bus(&it.properties) {
        "default" => it.own_name(),
        bus => format!("{bus}{separator}{}", it.own_name()),
    }
}

async fn create_rule(it: &Subject<'_>) -> Result<(), Error> {
    check_bus(it, bus(&it.properties))?;
    // The rule `a/b` of the default bus would be authorized as the rule `b` of the bus `a`.
    if it.own_name().contains('/') {
        return Err(Error::validation("The name of a rule must not contain a slash."));
    }
    it.create_named(merged((it.kind.key)(it), &it.input())).await?;
    it.made(on_bus(it, '|'));
    Ok(())
}

/// Another bus replaces the rule, but another spelling of the same bus does not.
async fn update_rule(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    if it.id() == on_bus(it, '|') {
        return it.update_settings(old).await;
    }
    // The other notes belong to the rule that is being replaced.
    let name = it.own_name();
    it.clear();
    it.set(NAME, name);
    create_rule(it).await
}

fn about_targets(it: &Subject<'_>, action: &str, input: &Value) -> Operation {
    let key = json!({"Rule": it.own_name(), "EventBusName": it.properties["EventBusName"]});
    it.call(action, merged(key, input))
}

/// Makes a call that reports failures in a successful response.
async fn change_targets(it: &Subject<'_>, action: &str, input: Value) -> Result<(), Error> {
    let response = about_targets(it, action, &input).change(it).await?;
    let Some(failure) = items(&response["FailedEntries"]).first() else { return Ok(()) };
    let [id, code, message] =
        ["TargetId", "ErrorCode", "ErrorMessage"].map(|it| text(&failure[it]));
    Err(Error::conflict(format!("{action} failed for target {id} with {code}: {message}")))
}

async fn remove_targets(it: &Subject<'_>, is_gone: &dyn Fn(&Value) -> bool) -> Result<(), Error> {
    let found = about_targets(it, "ListTargetsByRule", &json!({"Limit": 100})).read(it).await?;
    let ids = items(&found["Targets"]).iter().map(|target| &target["Id"]);
    let ids: Vec<_> = ids.filter(|id| is_gone(id)).collect();
    for ids in ids.chunks(TARGETS_PER_CALL) {
        change_targets(it, "RemoveTargets", json!({"Ids": ids})).await?;
    }
    Ok(())
}

async fn configure_rule(it: &Subject<'_>, old: &Value) -> Result<(), Error> {
    bridges::open(it, text(&it.attribute("Arn"))).await?;
    let (old, new) = (bridges::outside(it, old), bridges::outside(it, &it.properties));
    let (old, new) = (items(&old["Targets"]), items(&new["Targets"]));
    let has = |targets: &[Value], id: &Value| targets.iter().any(|target| target["Id"] == *id);
    // Removal comes first, because a rule has at most five targets.
    if old.iter().any(|target| !has(new, &target["Id"])) {
        remove_targets(it, &|id| has(old, id) && !has(new, id)).await?;
    }
    for targets in new.chunks(TARGETS_PER_CALL) {
        change_targets(it, "PutTargets", json!({"Targets": targets})).await?;
    }
    bridges::prune(it).await
}

async fn delete_rule(it: &Subject<'_>) -> Result<(), Error> {
    remove_targets(it, &|_| true).await?;
    it.perform("DeleteRule", json!({})).await
}
