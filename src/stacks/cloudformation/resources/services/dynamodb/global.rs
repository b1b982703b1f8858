//! `AWS::DynamoDB::GlobalTable`. Cloud Control creates it if it can. Otherwise, a global table with
//! a single replica becomes a plain table. That choice is made at creation and never changes.

use serde_json::{Value, json};

use super::Table;
use crate::Stacks;
use crate::handler::{Declared, Handler, Shape, Step};
use crate::resources::services::cloud_control::{self, Any};
use crate::resources::services::properties::{item_with, merged, pick, refusal};
use crate::template::{items, members, text};
use turnpike_control::wire::Error;
use turnpike_model::json::take;

const INDEXES: &str = "GlobalSecondaryIndexes";
const ENCRYPTION: &str = "SSESpecification";
const LIMITS: [&str; 2] = ["ReadOnDemandThroughputSettings", "WriteOnDemandThroughputSettings"];
/// The properties that drift detection compares. Both types write them in the same way.
const COMPARED: &str = "BillingMode KeySchema LocalSecondaryIndexes StreamSpecification";

pub(crate) struct GlobalTable;

impl Handler for GlobalTable {
    const NAME: &str = "AWS::DynamoDB::GlobalTable";
    const PROPERTIES: &str = "KeySchema^:json TableName^ *";
    const ATTRIBUTES: &str = "Arn StreamArn TableId";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        if cloud_control::is_configured(stacks) {
            return Ok(());
        }
        plain(stacks, declared).map(drop)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        if cloud_control::obstacle(step.context.stacks, step.region(), &step.kind).await.is_none() {
            return Box::pin(Any::create(step)).await;
        }
        let table = as_table(step)?;
        Box::pin(Table::create(&table)).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::update(step, old)).await;
        }
        let table = as_table(step)?;
        // Properties that cannot be converted were never applied.
        let old = plain(step.context.stacks, &Declared { properties: old, ..step.declared() });
        let old = old.unwrap_or_else(|_| table.properties.clone());
        Box::pin(Table::update(&table, &old)).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::delete(step)).await;
        }
        Box::pin(Table::delete(step)).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        if cloud_control::manages(step) {
            return Box::pin(Any::read(step)).await;
        }
        Ok(Box::pin(Table::read(step)).await?.map(|actual| pick(&actual, COMPARED)))
    }
}

/// The step as [`Table`] takes it, with that type's warnings.
fn as_table<'a>(step: &Step<'a>) -> Result<Step<'a>, Error> {
    let stacks = step.context.stacks;
    let table = step.with_properties(plain(stacks, &step.declared())?);
    if text(&step.properties["Replicas"][0]["Region"]) != step.region() {
        return Err(refusal(&step.declared(), "its replica must be in the stack's region"));
    }
    for warning in Table::warnings(stacks, &table.declared()) {
        step.warn(warning);
    }
    Ok(table)
}

/// The properties of the equivalent plain table.
fn plain(stacks: &Stacks, declared: &Declared<'_>) -> Result<Value, Error> {
    let reject = |why: &str| {
        let rule = "without Cloud Control, it must have one replica and on-demand capacity";
        refusal(declared, &format!("{rule} ({why})"))
    };
    let mut shared = declared.properties.clone();
    let replicas = take(&mut shared, "Replicas");
    let [replica] = items(&replicas) else {
        return Err(reject(&format!("it has {} replicas", items(&replicas).len())));
    };
    let mut replica = replica.clone();
    let [_, key, indexes] = ["Region", ENCRYPTION, INDEXES].map(|it| take(&mut replica, it));
    let mut table = joined(&shared, &replica);
    if !key.is_null() && table.is_object() {
        table[ENCRYPTION] = joined(shared.get(ENCRYPTION).unwrap_or(&key), &key);
    }
    if let Some(Value::Array(all)) = table.get_mut(INDEXES) {
        for index in all {
            let own = item_with(&indexes, "IndexName", text(&index["IndexName"]));
            *index = joined(index, &own.unwrap_or_default());
        }
    }
    let shape = Shape::parse(Table::PROPERTIES).ok_or_else(Error::internal)?;
    let table = shape.conform(&table, "#").map_err(|why| reject(&why))?;
    Table::check(stacks, &Declared { properties: &table, ..*declared })?;
    Ok(table)
}

/// Joins the settings that all replicas share with one replica's, for a table or an index.
fn joined(shared: &Value, own: &Value) -> Value {
    if !shared.is_object() {
        return shared.clone();
    }
    let mut all = merged(shared.clone(), own);
    let mut limits = json!({});
    for settings in LIMITS.map(|name| take(&mut all, name)) {
        limits = merged(limits, &settings);
    }
    if members(&limits).next().is_some() {
        all["OnDemandThroughput"] = limits;
    }
    all
}
