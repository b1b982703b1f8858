//! ImportApiKeys: API keys out of a CSV file, in one commit.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::mem::take;

use super::api_key_file::{self, Row};
use super::{Target, api_keys, plan_stages, usage_plans};
use turnpike_catalog::{Documents, Edit, Key, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::{ApiKey, SealedValue, UsagePlan};
use turnpike_sales::Sales;

/// Maximum number of warnings that one refusal lists.
const MAX_TOLD: usize = 20;
/// Number of keys that are prepared under one lock of the catalog. The edit's conditions detect
/// changes between batches.
const BATCH: usize = 250;

/// The changes for the keys that were prepared so far.
#[derive(Default)]
struct Import {
    edit: Edit,
    ids: Vec<String>,
    warnings: Vec<String>,
    /// The usage plans that were read. The edit depends on each of them once.
    plans: BTreeMap<UsagePlanId, UsagePlan>,
    /// The last key that joins each plan.
    last: BTreeMap<UsagePlanId, ApiKeyId>,
}

impl Import {
    /// Adds a key to a plan. If that is rejected, the key stays as it was.
    fn join(
        &mut self,
        documents: &Documents<'_>,
        id: &UsagePlanId,
        key: &mut ApiKey,
        joined: &mut Vec<UsagePlan>,
    ) -> Result<(), Error> {
        let plan = match self.plans.entry(id.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let found = usage_plans::find(documents, id)?;
                self.edit = take(&mut self.edit).rely_on(&keys::usage_plan(id), &found);
                new.insert(found.value)
            }
        };
        let step = plan_stages::join(documents, plan, key, joined)?;
        self.edit = take(&mut self.edit).and(step);
        self.last.insert(id.clone(), key.id.clone());
        joined.push(plan.clone());
        Ok(())
    }
}

/// A key of the file with its value as it will be stored.
struct Sealing {
    row: Row,
    claim: Key<ApiKeyId>,
    former_claim: Key<ApiKeyId>,
    sealed: SealedValue,
}

impl Target<'_> {
    /// Writes all keys of the file that can be read, and their plans, in one commit. Every node
    /// knows the keys when the call is answered.
    pub(super) async fn import_api_keys(&self) -> Result<Answer, Error> {
        let file = api_key_file::read(&self.call.body)?;
        let mut import = Import { warnings: file.warnings, ..Import::default() };
        let mut rows = file.rows.into_iter().peekable();
        while rows.peek().is_some() {
            let batch: Vec<Sealing> = rows.by_ref().take(BATCH).map(|row| self.seal(row)).collect();
            self.read(|documents| {
                batch.iter().try_for_each(|sealing| self.import(documents, sealing, &mut import))
            })?;
            tokio::task::yield_now().await;
        }
        let Import { edit, ids, warnings, last, .. } = import;
        let must_be_clean = self.call.parameter("failonwarnings").as_deref() == Some("true");
        if must_be_clean && !warnings.is_empty() {
            return Err(told(&warnings));
        }
        let edit = last.iter().fold(edit, |edit, (plan, key)| edit.joined_last(plan, key));
        self.publish(edit).await?;
        Ok(Answer::json(201, Members::new().set("ids", ids).set("warnings", warnings)))
    }

    /// Seals a key's value: before the documents are looked at, which must be quick.
    fn seal(&self, row: Row) -> Sealing {
        let catalog = &self.control.catalog;
        let fingerprint = catalog.fingerprint(row.value.as_bytes());
        Sealing {
            claim: keys::api_key_by_value(&fingerprint),
            former_claim: keys::api_key_by_former_value(&fingerprint),
            sealed: catalog.seal_value(&row.value),
            row,
        }
    }

    /// Adds one key and its usage plans to an import.
    fn import(
        &self,
        documents: &Documents<'_>,
        sealing: &Sealing,
        import: &mut Import,
    ) -> Result<(), Error> {
        // A file from before a rotation must not bring the old value back as a second key.
        if let Some(owner) = documents.get(&sealing.former_claim)? {
            let (number, id) = (sealing.row.number, owner.value);
            let warning = format!(
                "Skipped record: {number}. API key {id} had this value before its rotation."
            );
            import.warnings.push(warning);
            return Ok(());
        }
        let (mut key, found) = self.draft(documents, sealing)?;
        let mut joined = Vec::new();
        for id in &sealing.row.plans {
            match import.join(documents, id, &mut key, &mut joined) {
                Err(Error::Told { status: 400..500, message, .. }) => {
                    import.warnings.push(format!(
                        "Skipped usage plan association for record: {}. {message}",
                        sealing.row.number
                    ))
                }
                other => other?,
            }
        }
        let (place, edit) = (keys::api_key(&key.id), take(&mut import.edit));
        import.edit = match found {
            Some(found) => edit.update(&place, &found, &key).and(Sales::follow_key(
                documents,
                &self.control.clock,
                &found.value,
                Some(&key),
            )?),
            None => edit.create(&sealing.claim, &key.id).put(&place, &key),
        };
        import.ids.push(key.id.to_string());
        Ok(())
    }

    /// A key as it will be, and as it was where there is one of that value.
    fn draft(
        &self,
        documents: &Documents<'_>,
        Sealing { row, claim, sealed, .. }: &Sealing,
    ) -> Result<(ApiKey, Option<Stored<ApiKey>>), Error> {
        let now = self.control.clock.seconds();
        let Some(claimed) = documents.get(claim)? else {
            let (description, value) = (row.description.clone(), sealed.clone());
            let key =
                ApiKey { description, enabled: row.enabled, value, ..ApiKey::new(&row.name, now) };
            return Ok((key, None));
        };
        let found = api_keys::find(documents, &claimed.value)?;
        let key = ApiKey {
            name: Some(row.name.clone()),
            description: row.description.clone(),
            enabled: row.enabled,
            updated: now,
            ..found.value.clone()
        };
        Ok((key, Some(found)))
    }
}

fn told(warnings: &[String]) -> Error {
    let mut text = warnings
        .iter()
        .take(MAX_TOLD)
        .fold("Warnings found during import:".to_owned(), |text, line| format!("{text}\n\t{line}"));
    if warnings.len() > MAX_TOLD {
        text += &format!("\n\tand {} more", warnings.len() - MAX_TOLD);
    }
    Error::bad_request(text)
}
