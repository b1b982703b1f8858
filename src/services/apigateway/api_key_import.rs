//! ImportApiKeys: API keys out of a CSV file, in one commit.

use std::collections::BTreeMap;

use super::api_key_file::{self, Row};
use super::{Target, api_keys, plan_stages, usage_plans};
use turnpike_catalog::{Documents, Edit, Key, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members, Violations};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::{ApiKey, SealedValue, UsagePlan};

/// Maximum number of warnings that one refusal lists.
const MAX_TOLD: usize = 20;

/// A key of the file with its value as it will be stored.
struct Sealing {
    row: Row,
    claim: Key<ApiKeyId>,
    sealed: SealedValue,
}

impl Target<'_> {
    /// Writes all keys of the file that can be read, and their plans, in one commit. Every node
    /// knows the keys when the call is answered.
    pub(super) async fn import_api_keys(&self) -> Result<Answer, Error> {
        let mut violations = Violations::new();
        violations.required_of(self.call.parameter("format").as_deref(), "format", &["csv"]);
        violations.check()?;
        let file = api_key_file::read(&self.call.body)?;
        let rows: Vec<Sealing> = file.rows.into_iter().map(|row| self.seal(row)).collect();
        let (edit, ids, refused) = self.read(|documents| self.import(documents, &rows))?;
        let mut warnings = file.warnings;
        warnings.extend(refused);
        let must_be_clean = self.call.parameter("failonwarnings").as_deref() == Some("true");
        if must_be_clean && !warnings.is_empty() {
            return Err(told(&warnings));
        }
        self.publish(edit).await?;
        Ok(Answer::json(201, Members::new().set("ids", ids).set("warnings", warnings)))
    }

    /// Seals a key's value: before the documents are looked at, which must be quick.
    fn seal(&self, row: Row) -> Sealing {
        let catalog = &self.control.catalog;
        let claim = keys::api_key_by_value(&catalog.fingerprint(row.value.as_bytes()));
        let sealed = catalog.seal_value(&row.value);
        Sealing { row, claim, sealed }
    }

    /// The edit that stores all keys, their ids, and what could not be done.
    fn import(
        &self,
        documents: &Documents<'_>,
        rows: &[Sealing],
    ) -> Result<(Edit, Vec<String>, Vec<String>), Error> {
        let (mut edit, mut ids, mut warnings) = (Edit::new(), Vec::new(), Vec::new());
        // Who comes into a plan last is written once for each.
        let mut last = BTreeMap::new();
        for sealing in rows {
            let (mut key, found) = self.draft(documents, sealing)?;
            let mut joined: Vec<UsagePlan> = Vec::new();
            for id in &sealing.row.plans {
                // What of the plan is refused leaves key and edit as they were.
                let step = usage_plans::find(documents, id).and_then(|plan| {
                    let edit = Edit::new().rely_on(&keys::usage_plan(id), &plan);
                    let edit = plan_stages::join(documents, &plan.value, &mut key, &joined, edit)?;
                    Ok((plan.value, edit))
                });
                match step {
                    Ok((plan, step)) => {
                        edit = edit.and(step);
                        last.insert(plan.id.clone(), key.id.clone());
                        joined.push(plan);
                    }
                    Err(Error::Told { status: 400..500, message, .. }) => warnings.push(format!(
                        "Skipped usage plan association for record: {}. {message}",
                        sealing.row.number
                    )),
                    Err(error) => return Err(error),
                }
            }
            let place = keys::api_key(&key.id);
            edit = match found {
                Some(found) => edit.update(&place, &found, &key),
                None => edit.create(&sealing.claim, &key.id).put(&place, &key),
            };
            ids.push(key.id.to_string());
        }
        let edit =
            last.into_iter().fold(edit, |edit, (plan, key)| plan_stages::joined(&plan, &key, edit));
        Ok((edit, ids, warnings))
    }

    /// A key as it will be, and as it was where there is one of that value.
    fn draft(
        &self,
        documents: &Documents<'_>,
        Sealing { row, claim, sealed }: &Sealing,
    ) -> Result<(ApiKey, Option<Stored<ApiKey>>), Error> {
        let now = self.control.clock.seconds();
        let Some(claimed) = documents.get(claim)? else {
            let key = api_keys::new(
                row.name.clone(),
                row.description.clone(),
                row.enabled,
                now,
                sealed.clone(),
            );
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
