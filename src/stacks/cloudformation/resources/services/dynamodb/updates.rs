//! The inputs of `CreateTable` and `UpdateTable`.

use serde_json::{Value, json};

use crate::resources::services::properties::{item_with, merged, pick, shown};
use crate::template::{items, members, text};
use turnpike_control::wire::Error;

const INDEXES: &str = "GlobalSecondaryIndexes";
const LOCAL_INDEXES: &str = "LocalSecondaryIndexes";
const STREAM: &str = "StreamSpecification";
const ENCRYPTION: &str = "SSESpecification";
/// The members of a new index.
const INDEX: &str =
    "IndexName KeySchema OnDemandThroughput Projection ProvisionedThroughput WarmThroughput";

/// The input of `CreateTable`, without the name.
pub(super) fn creation(properties: &Value) -> Value {
    let same = "AttributeDefinitions BillingMode DeletionProtectionEnabled KeySchema \
        LocalSecondaryIndexes OnDemandThroughput ProvisionedThroughput TableClass Tags WarmThroughput";
    let mut input = pick(properties, same);
    input[INDEXES] = items(&properties[INDEXES]).iter().map(|index| pick(index, INDEX)).collect();
    input[STREAM] = properties.get(STREAM).map(stream).into();
    input[ENCRYPTION] = properties.get(ENCRYPTION).map(encryption).into();
    members(&input)
        .filter(|(_, value)| !items(value).is_empty())
        .map(|(name, value)| (name, value.clone()))
        .collect()
}

fn stream(wanted: &Value) -> Value {
    json!({"StreamEnabled": !wanted.is_null(), "StreamViewType": wanted["StreamViewType"]})
}

fn encryption(wanted: &Value) -> Value {
    let input = json!({"Enabled": wanted["SSEEnabled"] == true});
    merged(input, &pick(wanted, "KMSMasterKeyId SSEType"))
}

/// The properties that the description of a table tells.
pub(super) fn properties(table: &Value) -> Value {
    let summaries = json!({
        "BillingMode": table["BillingModeSummary"]["BillingMode"].as_str().unwrap_or("PROVISIONED"),
        "DeletionProtectionEnabled": table["DeletionProtectionEnabled"] == true,
        "TableClass": table["TableClassSummary"]["TableClass"].as_str().unwrap_or("STANDARD"),
        STREAM: table.get(STREAM).filter(|it| it["StreamEnabled"] == true),
    });
    let same = "GlobalSecondaryIndexes KeySchema LocalSecondaryIndexes OnDemandThroughput \
        ProvisionedThroughput WarmThroughput";
    merged(summaries, &shown(table, same))
}

/// The inputs of `UpdateTable` for what differs between the properties, and the `table` has not yet.
/// Fails for a change that only a new table or index could have.
pub(super) fn between(table: &Value, old: &Value, new: &Value) -> Result<Vec<Value>, Error> {
    let defaults = json!({"BillingMode": "PROVISIONED", "DeletionProtectionEnabled": false, "TableClass": "STANDARD"});
    let (now, old, new) =
        (&properties(table), &merged(defaults.clone(), old), &merged(defaults, new));
    refuse_other_keys(table, new)?;
    let is_due = |name: &&str| old[name] != new[name] && now[name] != new[name];
    let mut billing = throughput(now, old, new);
    if is_due(&"BillingMode") {
        billing["BillingMode"] = new["BillingMode"].clone();
    }
    let (resized, others) = index_updates(now, old, new);
    if !resized.is_empty() {
        billing["GlobalSecondaryIndexUpdates"] = resized.into();
    }
    let mut all = Vec::from_iter(Some(billing).filter(|input| *input != json!({})));
    let due = ["DeletionProtectionEnabled", "TableClass"].into_iter().filter(is_due);
    all.extend(due.map(|name| pick(new, name)));
    if old[STREAM] != new[STREAM] && stream(&now[STREAM]) != stream(&new[STREAM]) {
        all.extend(now[STREAM].is_object().then(|| json!({STREAM: stream(&Value::Null)})));
        all.extend(new.get(STREAM).map(|wanted| json!({STREAM: stream(wanted)})));
    }
    let (wanted, found) = (encryption(&new[ENCRYPTION]), &table["SSEDescription"]);
    let is_set = match wanted["Enabled"] == true {
        true => wanted["KMSMasterKeyId"]
            .as_str()
            .is_some_and(|key| text(&found["KMSMasterKeyArn"]).ends_with(key)),
        false => found["Status"] != "ENABLED",
    };
    if wanted != encryption(&old[ENCRYPTION]) && !is_set {
        all.push(json!({ENCRYPTION: wanted}));
    }
    Ok([all, others].concat())
}

/// The limits of a table or an index that are to be set.
fn throughput(now: &Value, old: &Value, new: &Value) -> Value {
    let mut wanted = pick(new, "OnDemandThroughput ProvisionedThroughput WarmThroughput");
    for (name, _) in
        members(&now["OnDemandThroughput"]).filter(|_| new["ProvisionedThroughput"].is_null())
    {
        if new["OnDemandThroughput"][name].is_null() {
            // This removes a limit.
            wanted["OnDemandThroughput"][name] = json!(-1);
        }
    }
    let is_due = |(name, limits): &(&String, &Value)| {
        old[name] != new[name] && members(limits).any(|(unit, limit)| now[name][unit] != *limit)
    };
    members(&wanted).filter(is_due).map(|(name, limits)| (name, limits.clone())).collect()
}

/// The index in a list that has the name of another.
fn namesake(list: &Value, index: &Value) -> Option<Value> {
    item_with(list, "IndexName", text(&index["IndexName"])).ok()
}

/// The updates of the indexes that stay, and a whole input for each that comes or goes.
fn index_updates(now: &Value, old: &Value, new: &Value) -> (Vec<Value>, Vec<Value>) {
    let (mut resized, mut inputs) = (Vec::new(), Vec::new());
    for index in items(&new[INDEXES]) {
        let Some(found) = namesake(&now[INDEXES], index) else {
            let input = json!({"GlobalSecondaryIndexUpdates": [{"Create": pick(index, INDEX)}]});
            inputs.push(merged(input, &pick(new, "AttributeDefinitions")));
            continue;
        };
        let limits = throughput(&found, &namesake(&old[INDEXES], index).unwrap_or_default(), index);
        if limits != json!({}) {
            resized.push(json!({"Update": merged(limits, &pick(index, "IndexName"))}));
        }
    }
    for index in items(&old[INDEXES]) {
        if namesake(&new[INDEXES], index).is_none() && namesake(&now[INDEXES], index).is_some() {
            inputs.push(
                json!({"GlobalSecondaryIndexUpdates": [{"Delete": pick(index, "IndexName")}]}),
            );
        }
    }
    (resized, inputs)
}

fn refuse_other_keys(table: &Value, new: &Value) -> Result<(), Error> {
    let layout = |index: &Value| {
        let mut projected: Vec<_> =
            items(&index["Projection"]["NonKeyAttributes"]).iter().map(text).collect();
        projected.sort_unstable();
        json!([index["KeySchema"], index["Projection"]["ProjectionType"], projected])
    };
    let is_same = |list: &str, index: &Value| {
        namesake(&table[list], index).map(|it| layout(&it) == layout(index))
    };
    let is_retyped = |attribute: &Value| {
        let name = text(&attribute["AttributeName"]);
        item_with(&table["AttributeDefinitions"], "AttributeName", name)
            .is_ok_and(|it| it != *attribute)
    };
    let local = items(&new[LOCAL_INDEXES]);
    let what = if items(&new[INDEXES]).iter().any(|index| is_same(INDEXES, index) == Some(false)) {
        "The key schema and projection of an index"
    } else if local.len() != items(&table[LOCAL_INDEXES]).len()
        || local.iter().any(|index| is_same(LOCAL_INDEXES, index) != Some(true))
    {
        "The local indexes of a table"
    } else if items(&new["AttributeDefinitions"]).iter().any(is_retyped) {
        "The key attribute types of a table"
    } else {
        return Ok(());
    };
    Err(Error::validation(format!(
        "{what} cannot be changed. Create a replacement with a different name."
    )))
}
