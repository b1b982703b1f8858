//! The credential that another cluster's transparent API sends to its backend.
//!
//! The value stays in memory. Only its hash is part of an [`Item`].

use anyhow::Result;
use serde_json::{Value, json};

use super::version::Place;
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::{Rejected, Side};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::json::{items, items_mut, text};
use turnpike_model::transparent::{credential_parameter, parse_credential_scope};

const KIND: &str = "backend-credential";
/// Maximum number of names in one call of `GetParameters`.
const BATCH: usize = 10;

/// The descriptions, which name a stage and a backend, each with its last value. The oldest is first.
type Versions = Vec<(String, String)>;

/// Copies the credential of an API that sends one. A credential that the cluster's operator has stored stays.
pub(super) async fn copy(run: &Run<'_>, place: &Place, api: &str) -> Result<()> {
    let (name, about) = (credential_parameter(&place.id), Item::about(KIND, &place.id, api));
    let Some(present) = run.read(&about, read(run.target, &name).await)? else { return Ok(()) };
    let is_own = present.is_some() && run.records.get(&about.record_name()).is_none();
    let source = match read(run.source, &name).await {
        Ok(value) => value.ok_or_else(|| "the source does not have it".to_owned()),
        Err(error) => Err(error.downcast::<Rejected>()?.message),
    };
    match source {
        Ok(value) if !is_own || run.options.overwrite || present.as_ref() == Some(&value) => {
            return sync(run, &about, api, &value, present.as_ref()).await;
        }
        Err(reason) if !is_own => {
            let message = format!("The backend's credential did not move: {reason}");
            let advice = format!(
                "Allow ssm:GetParameters at the source, or store the credential in the cluster with \
                 `aws ssm put-parameter --type SecureString --name {name}`. Requests fail without it."
            );
            about.report(Level::Error, message, &advice);
            run.count(KIND, |counts| &mut counts.failed);
        }
        Ok(_) | Err(_) => {
            let message =
                "The cluster has its own credential for the backend, which the API sends.";
            about.report(Level::Note, message, "Run the command with --overwrite to replace it.");
            run.count(KIND, |counts| &mut counts.unchanged);
        }
    }
    run.add_findings(&about);
    Ok(())
}

async fn sync(
    run: &Run<'_>,
    about: &Item,
    api: &str,
    versions: &Versions,
    present: Option<&Versions>,
) -> Result<()> {
    let hashed = |all: &Versions| json!({"value": hex_sha256(json!(all).to_string().as_bytes())});
    let item = Item::new(KIND, &about.id, api, hashed(versions), present.map(hashed));
    let write = async || {
        // A rehearsal cannot store parameters.
        let is_rehearsal = run.target.rehearsal.borrow().is_some();
        for (scope, value) in versions.iter().filter(|_| !is_rehearsal) {
            let name = credential_parameter(&item.id);
            let input = json!({
                "Name": name, "Value": value, "Description": scope, "Type": "SecureString", "Overwrite": true,
            });
            call(run.target, "PutParameter", &input).await?;
        }
        Ok(item.source.clone())
    };
    run.sync(&item, write).await.map(drop)
}

async fn read(side: &Side, name: &str) -> Result<Option<Versions>> {
    let get = async |names: Vec<String>| {
        call(side, "GetParameters", &json!({"Names": names, "WithDecryption": true})).await
    };
    let mut found = get(vec![name.to_owned()]).await?;
    let Some(last) = found["Parameters"][0]["Version"].as_u64() else { return Ok(None) };
    let (mut all, mut earlier) =
        (Versions::new(), (1..last).rev().map(|it| format!("{name}:{it}")).peekable());
    loop {
        for version in items(&found["Parameters"]) {
            let scope = text(&version["Description"]);
            if all.iter().all(|it| it.0 != scope) {
                all.insert(0, (scope.to_owned(), text(&version["Value"]).to_owned()));
            }
            // A value for all stages and backends replaces the earlier ones.
            if parse_credential_scope(scope) == (None, None) {
                return Ok(Some(all));
            }
        }
        if earlier.peek().is_none() {
            return Ok(Some(all));
        }
        found = get(earlier.by_ref().take(BATCH).collect()).await?;
        items_mut(&mut found["Parameters"])
            .sort_by_key(|it| std::cmp::Reverse(it["Version"].as_u64()));
    }
}

async fn call(side: &Side, operation: &str, input: &Value) -> Result<Value> {
    side.operation("ssm", &format!("AmazonSSM.{operation}"), input).await
}
