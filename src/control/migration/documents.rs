//! Copies the resources that only clusters have, as groups of stored documents.

use std::collections::BTreeMap;

use anyhow::Result;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Map, Value, json};

use crate::compare::fingerprint;
use crate::item::Item;
use crate::run::Run;
use crate::side::{GATEWAY, Side};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_mapping::query::encoded;
use turnpike_model::json::text;

pub(crate) const ROUTE: &str = "/_turnpike/documents";
/// Maximum number of documents in one call, and the number of their bytes at which a call is full.
const BATCH: usize = 500;
const BATCH_BYTES: usize = 2 << 20;

/// The contents of documents, by key. They can have secrets, so items get only their hashes.
pub(crate) type Documents = BTreeMap<String, Vec<u8>>;

/// Reads the documents whose keys have one of these prefixes.
pub(crate) async fn read(side: &Side, prefixes: &[&str]) -> Result<Documents> {
    let mut all = Documents::new();
    for prefix in prefixes {
        for item in side.list(&format!("{ROUTE}?prefix={}", encoded(prefix))).await? {
            all.insert(text(&item["key"]).to_owned(), BASE64.decode(text(&item["value"]))?);
        }
    }
    Ok(all)
}

/// A document as JSON, or null.
pub(crate) fn json(all: &Documents, key: &str) -> Value {
    all.get(key).and_then(|bytes| serde_json::from_slice(bytes).ok()).unwrap_or_default()
}

/// Groups documents by the resource that `owner` names for each key.
pub(crate) fn grouped(
    all: &Documents,
    owner: impl Fn(&str) -> Option<String>,
) -> BTreeMap<String, Documents> {
    let mut groups = BTreeMap::<_, Documents>::new();
    for (key, bytes) in all {
        if let Some(owner) = owner(key) {
            groups.entry(owner).or_default().insert(key.clone(), bytes.clone());
        }
    }
    groups
}

/// Replaces the ARNs of moved resources in a JSON document.
pub(crate) fn rename(run: &Run<'_>, bytes: &mut Vec<u8>) {
    if let Ok(text) = str::from_utf8(bytes) {
        *bytes = run.renames.applied(text).into();
    }
}

/// A hash of a document, without the parts that a cluster changes by itself when a key expires or a
/// quota is used. Those would look like a user's changes.
fn hash(all: &Documents, key: &str) -> Option<String> {
    match key.split('/').collect::<Vec<_>>()[..] {
        ["apikeylinks", _] | ["sales", "expiries", _] => None,
        ["sales", "portals", _, "customers", _] => {
            let mut record = json(all, key);
            if let Some(Value::Object(plans)) = record.get_mut("plans") {
                plans.retain(|_, it| it["since"].is_i64() || it["ended"][0].is_object());
                plans
                    .values_mut()
                    .for_each(|it| *it = json!({"since": it["since"], "ended": it["ended"]}));
            }
            Some(fingerprint(&record))
        }
        _ => Some(hex_sha256(&all[key])),
    }
}

/// Copies one resource, like [`Run::sync`].
pub(crate) async fn sync(
    run: &Run<'_>,
    (kind, id, name): (&'static str, &str, &str),
    wanted: &Documents,
    present: Option<&Documents>,
) -> Result<bool> {
    let hashes = |all: &Documents| {
        all.keys().filter_map(|key| Some((key, hash(all, key)?))).collect::<Value>()
    };
    let item = Item::new(kind, id, name, hashes(wanted), present.map(hashes));
    let copy = async || {
        write(run, wanted, present.unwrap_or(&Documents::new())).await?;
        Ok(item.source.clone())
    };
    run.sync(&item, copy).await
}

/// Replaces the `present` documents of the cluster with the `wanted` ones.
pub(crate) async fn write(run: &Run<'_>, wanted: &Documents, present: &Documents) -> Result<()> {
    let changed = wanted.iter().filter(|(key, bytes)| present.get(*key) != Some(bytes));
    let changed = changed.map(|(key, bytes)| (key, Value::from(BASE64.encode(bytes))));
    let removed = present.keys().filter(|key| !wanted.contains_key(*key));
    let mut changes = changed.chain(removed.map(|key| (key, Value::Null))).peekable();
    while changes.peek().is_some() {
        let mut batch = Map::new();
        let mut size = 0;
        while batch.len() < BATCH
            && size < BATCH_BYTES
            && let Some((key, value)) = changes.next()
        {
            size += text(&value).len();
            batch.insert(key.clone(), value);
        }
        run.target.call(GATEWAY, "PUT", ROUTE, &batch.into()).await?;
    }
    Ok(())
}
