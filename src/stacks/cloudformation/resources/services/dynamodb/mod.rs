//! `AWS::DynamoDB::Table`, outside the cluster.

mod global;
mod kinesis;
mod updates;

use serde_json::{Value, json};

use super::calls::{Operation, Part, Service, Wait, json_call, retag, update};
use super::properties::{ignored, merged, name, pick, refuse, shown, written};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::template::{items, text};
use turnpike_control::wire::{Error, if_found, tag_list};

pub(super) use global::GlobalTable;

const DYNAMODB: Service =
    Service { name: "dynamodb", actions: "dynamodb", setting: "AWS_ENDPOINT_URL_DYNAMODB" };
const UNSUPPORTED: &str = "ImportSourceSpecification StreamSpecification/ResourcePolicy \
    StreamSpecification/Tags VectorIndexes";
/// A change of tags locks a table for a moment, and backups are ready some time after the table.
const LOCKS: &str =
    "ContinuousBackupsUnavailableException LimitExceededException ResourceInUseException";
const EXPIRY: &str = "TimeToLiveSpecification";
const RECOVERY: &str = "PointInTimeRecoverySpecification";

pub(crate) struct Table;

impl Handler for Table {
    const NAME: &str = "AWS::DynamoDB::Table";
    const PROPERTIES: &str = "AttributeDefinitions:[{AttributeName! AttributeType!}] BillingMode \
        ContributorInsightsSpecification:json DeletionProtectionEnabled:bool \
        GlobalSecondaryIndexes:[{ContributorInsightsSpecification:json IndexName! \
        KeySchema!:[{AttributeName! KeyType!}] OnDemandThroughput:<int> \
        Projection!:{NonKeyAttributes:[text] ProjectionType} ProvisionedThroughput:<int> \
        WarmThroughput:<int>}] ImportSourceSpecification^:json KeySchema!^:[{AttributeName! \
        KeyType!}] KinesisStreamSpecification:{ApproximateCreationDateTimePrecision StreamArn!} \
        LocalSecondaryIndexes:[{IndexName! \
        KeySchema!:json Projection!:json}] OnDemandThroughput:<int> \
        PointInTimeRecoverySpecification:{PointInTimeRecoveryEnabled:bool \
        RecoveryPeriodInDays:int} ProvisionedThroughput:{ReadCapacityUnits!:int \
        WriteCapacityUnits!:int} ResourcePolicy:{PolicyDocument!:json} \
        SSESpecification:{KMSMasterKeyId SSEEnabled!:bool SSEType} \
        StreamSpecification:{ResourcePolicy:json StreamViewType! Tags:tags} TableClass TableName^ \
        Tags:tags TimeToLiveSpecification:{AttributeName Enabled!:bool} VectorIndexes:json \
        WarmThroughput:<int>";
    const ATTRIBUTES: &str = "Arn StreamArn";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        DYNAMODB.check(stacks, declared).and_then(|()| refuse(declared, UNSUPPORTED))
    }

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        ignored(declared, "ContributorInsightsSpecification", "it only adds metrics")
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = name(step, "TableName", 255);
        let probe = call(step, &name, "DescribeTable", json!({}));
        call(step, &name, "CreateTable", updates::creation(&step.properties))
            .create(step, &name, probe.clone())
            .await?;
        step.made(name);
        probe.once_found(step).await?;
        active(step).await?;
        configure(step, &pick(&step.properties, "Tags")).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        // DynamoDB takes one change at a time, and refuses one that changes nothing. So they follow
        // from what the table is now, also when the step is run again.
        for input in updates::between(&active(step).await?, old, &step.properties)? {
            let find = async || {
                let due = updates::between(&active(step).await?, old, &step.properties)?;
                Ok((!due.contains(&input)).then_some(Value::Null))
            };
            about(step, "UpdateTable", input.clone()).change_unless(step, find).await?;
            active(step).await?;
        }
        configure(step, old).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        active(step).await?;
        about(step, "DeleteTable", json!({})).change(step).await?;
        let mut wait = Wait::new();
        while if_found(describe(step).await)?.is_some() {
            wait.pause(step).await?;
        }
        Ok(())
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let actual = updates::properties(&describe(step).await?);
        let tags = about(step, "ListTagsOfResource", json!({})).read(step).await?;
        Ok(Some(merged(actual, &shown(&tags, "Tags"))))
    }
}

fn call(step: &Step<'_>, table: &str, action: &str, mut input: Value) -> Operation {
    match action.contains("Resource") {
        true => input["ResourceArn"] = step.attribute("Arn"),
        false => input["TableName"] = table.into(),
    }
    let arn = step.arn("dynamodb", &format!("table/{table}"));
    Operation::outside(
        &DYNAMODB,
        json_call(&format!("DynamoDB_20120810.{action}"), input),
        action,
        arn,
    )
}

fn about(step: &Step<'_>, action: &str, input: Value) -> Operation {
    call(step, &step.id(), action, input).waiting_out(LOCKS)
}

async fn describe(step: &Step<'_>) -> Result<Value, Error> {
    Ok(about(step, "DescribeTable", json!({})).read(step).await?["Table"].clone())
}

/// The table once nothing of it is changing. Sets the attributes.
async fn active(step: &Step<'_>) -> Result<Value, Error> {
    let is_ready = |found: &Value| {
        let table = &found["Table"];
        let of_indexes =
            items(&table["GlobalSecondaryIndexes"]).iter().map(|it| &it["IndexStatus"]);
        let own = [&table["TableStatus"], &table["SSEDescription"]["Status"]];
        !of_indexes.chain(own).any(|status| text(status).ends_with("ING"))
    };
    let table =
        about(step, "DescribeTable", json!({})).until(step, is_ready).await?["Table"].take();
    step.clear();
    step.set("Arn", table["TableArn"].clone());
    step.set("TableId", text(&table["TableId"]));
    if table["StreamSpecification"]["StreamEnabled"] == true {
        step.set("StreamArn", table["LatestStreamArn"].clone());
    }
    Ok(table)
}

/// Sets what has operations of its own.
async fn configure(step: &Step<'_>, old: &Value) -> Result<(), Error> {
    let wanted = &step.properties[EXPIRY];
    let next = (wanted["Enabled"] == true).then(|| wanted["AttributeName"].clone());
    if *wanted != old[EXPIRY]
        && let now = expiry(step).await?
        && now != next
    {
        let name = next.as_ref().or(now.as_ref());
        let input = json!({EXPIRY: {"Enabled": next.is_some(), "AttributeName": name}});
        let find = async || Ok((expiry(step).await? == next).then_some(Value::Null));
        about(step, "UpdateTimeToLive", input).change_unless(step, find).await?;
    }
    Box::pin(kinesis::configure(step, old)).await?;
    update(step, old, parts).await?;
    retag(
        step,
        old,
        |tags| about(step, "TagResource", json!({"Tags": tag_list(tags)})),
        |keys| about(step, "UntagResource", json!({"TagKeys": keys})),
    )
    .await
}

/// The attribute with the items' time to live, if the table has one.
async fn expiry(step: &Step<'_>) -> Result<Option<Value>, Error> {
    let found = about(step, "DescribeTimeToLive", json!({})).read(step).await?;
    let found = &found["TimeToLiveDescription"];
    let is_enabled = text(&found["TimeToLiveStatus"]).starts_with("ENABL");
    Ok(is_enabled.then(|| found["AttributeName"].clone()))
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let recovery = merged(json!({"PointInTimeRecoveryEnabled": false}), &properties[RECOVERY]);
    let backups = about(step, "UpdateContinuousBackups", json!({RECOVERY: recovery}));
    let policy = properties["ResourcePolicy"].get("PolicyDocument").map(|document| {
        let put = about(step, "PutResourcePolicy", json!({"Policy": written(document)}));
        Part::new(put, about(step, "DeleteResourcePolicy", json!({})))
    });
    [Part::always(backups)].into_iter().chain(policy).collect()
}
