//! The admin routes of `turnpike migrate`: the records of what it has copied, and imported usage.

mod documents;
mod usage;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use turnpike_catalog::{Document, Edit, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Call, Error};

pub use documents::{export_documents, import_documents, inventory};
pub use usage::import_usage;

/// Maximum number of records or API keys in one call.
const MAX_BATCH: usize = 500;
/// Maximum length of the name of a source or a record, in bytes.
const MAX_NAME: usize = 400;
/// Maximum size of a record as JSON, in bytes.
const MAX_RECORD: usize = 32 * 1024;

/// The command's record of one resource. Only the command interprets its content.
#[derive(Serialize, Deserialize)]
struct Record {
    name: String,
    content: Value,
}

impl Document for Record {}

/// Reports the region of the resources that the caller would create.
pub fn describe_target(control: &Control, call: &Call) -> Answer {
    Answer::json(200, json!({"region": control.region_for(call)}))
}

/// Lists one page of a source's records.
pub async fn list_records(control: &Control, call: &Call, source: &str) -> Result<Answer, Error> {
    control.catalog.fresh().await?;
    let (prefix, after) =
        (keys::migration_records::<Record>(checked(source)?), call.non_empty("position"));
    let page = control.catalog.read(|all| all.piece(&prefix, after.as_deref(), MAX_BATCH));
    let position = page.last().filter(|_| page.len() == MAX_BATCH).map(|last| last.name());
    let records = page.iter().map(|record| record.read()).collect::<Result<Vec<_>, _>>()?;
    Ok(Answer::json(200, json!({"item": records, "position": position})))
}

/// Writes records by name. Null deletes a record.
pub async fn put_records(control: &Control, call: &Call, source: &str) -> Result<Answer, Error> {
    let mut edit = Edit::new();
    for (name, content) in batch::<Value>(call)? {
        // The name has slashes, which would nest the documents.
        let key = keys::migration_record(checked(source)?, &hex::encode(checked(&name)?));
        if content.to_string().len() > MAX_RECORD {
            return Err(Error::bad_request(format!(
                "A record can have at most {MAX_RECORD} bytes."
            )));
        }
        edit = match content {
            Value::Null => edit.discard(&key),
            content => edit.put(&key, &Record { name, content }),
        };
    }
    control.catalog.commit(edit).await?;
    Ok(Answer::json(200, json!({})))
}

/// Reads a body that is an object with a bounded number of members.
fn batch<T: serde::de::DeserializeOwned>(call: &Call) -> Result<BTreeMap<String, T>, Error> {
    let members: BTreeMap<String, T> = serde_json::from_slice(&call.body)
        .map_err(|error| Error::bad_request(format!("The body is invalid: {error}.")))?;
    match members.len() {
        1..=MAX_BATCH => Ok(members),
        _ => Err(Error::bad_request(format!("The body must have 1 to {MAX_BATCH} members."))),
    }
}

fn checked(name: &str) -> Result<&str, Error> {
    match name.len() {
        1..=MAX_NAME => Ok(name),
        _ => Err(Error::bad_request(format!("A name must have 1 to {MAX_NAME} bytes."))),
    }
}
