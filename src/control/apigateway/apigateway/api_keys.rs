//! API keys: CreateApiKey, GetApiKeys, GetApiKey, UpdateApiKey, DeleteApiKey. ImportApiKeys is in
//! [`api_key_import`](super::api_key_import).

use super::api_key_values::{checked_value, unreadable};
use super::lists::KeyFilter;
use super::tagging::{Shown, show};
use super::{Target, kinds};
use crate::counts::check_quota;
use crate::own_tags;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{
    Answer, Error, Members, Op, Operation, any_of, as_boolean, operations, patched,
};
use turnpike_model::id::{ApiId, ApiKeyId, StageName};
use turnpike_model::migration::REPORTED_HEADER;
use turnpike_model::rest::{ApiKey, HolderValue, SealedValue};
use turnpike_model::tags::TagHolder;
use turnpike_sales::Sales;

/// AWS's message for a key that there isn't.
pub(super) const MISSING: &str = "Invalid API Key identifier specified";
/// AWS's message for a value that another key has.
pub(super) const TAKEN: &str = "API Key already exists";
const MAX_NAME: usize = 1024;
const MAX_DESCRIPTION: usize = 1024;
const MAX_CUSTOMER_ID: usize = 1024;
/// Minimum length of a value that a caller chooses, in characters.
const MIN_VALUE: usize = 20;
/// Maximum number of labels of a key.
const MAX_LABELS: usize = 50;
/// Maximum length of a label, in characters.
const MAX_LABEL: usize = 256;
const MAX_STAGE_KEYS: usize = 100;
/// The paths that AWS prints.
const PATHS: &[&str] = &["/description", "/enabled", "/name", "/customerId"];

impl Target<'_> {
    /// Writes the value sealed, and a claim on its fingerprint, so that no two keys have the same
    /// value.
    pub(super) async fn create_api_key(&self) -> Result<Answer, Error> {
        let body = self.body;
        let now = self.control.clock.seconds();
        // Ids are never values any more: there is nothing to choose.
        body.boolean("generateDistinctId")?;
        let key = ApiKey {
            id: self.new_id(ApiKeyId::random(), ApiKeyId::new, keys::api_key)?,
            name: name(body.text("name")?)?,
            description: description(body.text("description")?)?,
            customer_id: customer_id(body.text("customerId")?)?,
            enabled: body.boolean("enabled")?.unwrap_or_default(),
            created: self.creation_time()?,
            updated: now,
            stage_keys: self.stage_keys()?,
            labels: Vec::new(),
            tags: super::tagging::read(body)?,
            rotated: None,
            former_values: Vec::new(),
            plans: Vec::new(),
            value: SealedValue::default(),
        };
        own_tags::admit_new(self.control, TagHolder::ApiKey, &key.tags)?;
        let value = match body.non_empty("value")? {
            Some(value) => checked_value(value, MIN_VALUE)?,
            None => ApiKey::random_value(),
        };
        let fingerprint = self.control.catalog.fingerprint(value.as_bytes());
        let edit = self.read(|documents| {
            if documents.exists(&keys::api_key_by_value(&fingerprint))
                || documents.exists(&keys::api_key_by_former_value(&fingerprint))
            {
                return Err(Error::conflict(TAKEN));
            }
            key.stage_keys
                .iter()
                .try_fold(Edit::new(), |edit, stage| self.require_stage(documents, stage, edit))
        })?;
        self.commit(edit.and(self.control.catalog.create_api_key(&key, &value))).await?;
        let value = HolderValue::shown(&value).to_owned();
        Ok(Answer::json(201, self.key_members(&key, Some(value), Shown::UnlessEmpty)))
    }

    /// `stageKeys`, as they are shown: `{api}/{stage}`.
    fn stage_keys(&self) -> Result<Vec<String>, Error> {
        let mut found = Vec::new();
        for stage in self.body.objects("stageKeys")? {
            let api = stage.required("restApiId", "Invalid REST API identifier specified")?;
            let name = stage.required("stageName", "Invalid stage identifier specified")?;
            add_stage(&mut found, format!("{api}/{name}"))?;
        }
        Ok(found)
    }

    /// A stage that a key names must exist.
    fn require_stage(
        &self,
        documents: &Documents<'_>,
        stage: &str,
        edit: Edit,
    ) -> Result<Edit, Error> {
        let (api, name) = stage.split_once('/').unwrap_or((stage, ""));
        let api = ApiId::new(api);
        if !documents.exists(&keys::api(&api)) {
            self.find_api(documents, &api)?;
        }
        kinds::require_stage(documents, &api, &StageName::new(name), edit)
            .ok_or_else(|| Error::not_found("Invalid stage identifier specified"))
    }

    /// Filters by the beginning of the name. A value that this cluster can't unseal is left out,
    /// and named in `warnings`.
    pub(super) async fn get_api_keys(&self) -> Result<Answer, Error> {
        let named = self.call.parameter("name").unwrap_or_default();
        let customer = self.call.non_empty("customerId");
        let with_values = self.call.parameter("includeValues").as_deref() == Some("true");
        let filter = KeyFilter { name: &named, customer: customer.as_deref(), plan: None };
        let (found, position) = self.search_api_keys(&filter).await?;
        let mut warnings = Vec::new();
        let mut items = Vec::with_capacity(found.len());
        for key in &found {
            let value = if with_values { self.value(key) } else { None };
            if with_values && value.is_none() {
                warnings.push(unreadable(&key.id));
            }
            items.push(self.key_members(key, value, Shown::UnlessEmpty).into());
        }
        let list =
            Members::new().set("item", serde_json::Value::Array(items)).some("position", position);
        Ok(Answer::json(200, list.unless_empty("warnings", warnings)))
    }

    /// Shows the value only with `includeValue`, and refuses if this cluster can't unseal it.
    pub(super) fn get_api_key(&self, key: &str) -> Result<Answer, Error> {
        let key = ApiKeyId::new(key);
        let found = self.read(|documents| find(documents, &key))?;
        let value = match self.call.parameter("includeValue").as_deref() {
            Some("true") => {
                Some(self.value(&found.value).ok_or_else(|| Error::conflict(unreadable(&key)))?)
            }
            _ => None,
        };
        Ok(Answer::json(200, self.key_members(&found.value, value, Shown::Always)))
    }

    /// Never changes the value. Every node knows the change when the call is answered: a key that
    /// is disabled lets nobody in any more.
    pub(super) async fn update_api_key(&self, key: &str) -> Result<Answer, Error> {
        let key = ApiKeyId::new(key);
        let operations = operations(self.body, "updateApiKeyInput")?;
        if self.call.parameter("turnpike-revoke").as_deref() == Some("true")
            && self.with_sales(async |sales| sales.revoke_account_key(&key).await).await?
        {
            let found = self.read(|documents| find(documents, &key))?;
            return Ok(Answer::json(200, self.key_members(&found.value, None, Shown::Always)));
        }
        let (found, mut changed, edit) = self.read(|documents| {
            let found = find(documents, &key)?;
            let changed = patched(&found.value, &operations, patch)?;
            let mut added =
                changed.stage_keys.iter().filter(|stage| !found.value.stage_keys.contains(stage));
            let edit = added
                .try_fold(Edit::new(), |edit, stage| self.require_stage(documents, stage, edit))?;
            Ok((found, changed, edit))
        })?;
        if changed != found.value {
            changed.updated = self.control.clock.seconds();
            let edit = edit.update(&keys::api_key(&key), &found, &changed);
            self.publish(edit.and(self.customer_change(&found.value, Some(&changed))?)).await?;
        }
        Ok(Answer::json(200, self.key_members(&changed, None, Shown::Always)))
    }

    /// Takes the key out of its plans and frees its value for another key. No node lets it in when
    /// the call is answered.
    pub(super) async fn delete_api_key(&self, key: &str) -> Result<Answer, Error> {
        let key = ApiKeyId::new(key);
        let found = self.read(|documents| find(documents, &key))?;
        let kept = self.customer_change(&found.value, None)?;
        self.publish(self.control.catalog.delete_api_key(&found)?.and(kept)).await?;
        Ok(Answer::empty(202))
    }

    /// Makes a change to the customers of portals.
    pub(super) async fn with_sales<T>(
        &self,
        change: impl AsyncFnOnce(&Sales) -> Result<T, turnpike_sales::Error>,
    ) -> Result<T, Error> {
        let sales = Sales::new(self.control.catalog.clone(), self.control.clock.clone());
        change(&sales).await.map_err(|error| match error {
            turnpike_sales::Error::Catalog(error) => error.into(),
            other => Error::conflict(other.to_string()),
        })
    }

    /// The edit that records a key's change for the portal customer who owns it, if there is one.
    pub(super) fn customer_change(
        &self,
        before: &ApiKey,
        after: Option<&ApiKey>,
    ) -> Result<Edit, Error> {
        if self.call.header(REPORTED_HEADER).is_some() {
            return Ok(Edit::new());
        }
        self.read(|documents| Ok(Sales::follow_key(documents, &self.control.clock, before, after)?))
    }
}

/// The key of an id; 404 if there is none.
pub(super) fn find(documents: &Documents<'_>, key: &ApiKeyId) -> Result<Stored<ApiKey>, Error> {
    documents.get(&keys::api_key(key))?.ok_or_else(|| Error::not_found(MISSING))
}

/// Checks a key's name; an empty one is none.
pub(super) fn name(text: Option<String>) -> Result<Option<String>, Error> {
    match text.filter(|text| !text.is_empty()) {
        Some(text) if text.chars().count() > MAX_NAME => Err(Error::bad_request(format!(
            "Invalid API Key name, can be at most {MAX_NAME} characters."
        ))),
        text => Ok(text),
    }
}

/// Checks a key's description; an empty one is none.
pub(super) fn description(text: Option<String>) -> Result<Option<String>, Error> {
    match text.filter(|text| !text.is_empty()) {
        Some(text) if text.chars().count() > MAX_DESCRIPTION => {
            Err(Error::bad_request("Invalid API Key description specified."))
        }
        text => Ok(text),
    }
}

fn customer_id(text: Option<String>) -> Result<Option<String>, Error> {
    super::bounded(text.filter(|text| !text.is_empty()), "customerId", MAX_CUSTOMER_ID)
}

fn add_stage(stages: &mut Vec<String>, stage: String) -> Result<(), Error> {
    if stage.split('/').filter(|part| !part.is_empty()).count() != 2
        || stage.split('/').count() != 2
    {
        return Err(Error::bad_request(
            "Invalid stage key specified, must be {restApiId}/{stageName}",
        ));
    }
    if !stages.contains(&stage) {
        stages.push(stage);
    }
    if stages.len() > MAX_STAGE_KEYS {
        return Err(Error::limit_exceeded(format!(
            "An API Key may be associated with at most {MAX_STAGE_KEYS} stages"
        )));
    }
    Ok(())
}

/// What of a key can be patched, and how.
fn patch(key: &mut ApiKey, operation: &Operation) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, operation.parts().as_slice()) {
        (Replace, ["name"]) => key.name = name(operation.some_text())?,
        (Replace, ["description"]) => key.description = description(operation.some_text())?,
        (Replace, ["customerId"]) => key.customer_id = customer_id(operation.some_text())?,
        (Replace, ["enabled"]) => key.enabled = as_boolean(operation),
        (Add, ["stages"]) => add_stage(&mut key.stage_keys, operation.text().to_owned())?,
        (Remove, ["stages"]) => key.stage_keys.retain(|stage| stage != operation.text()),
        (Add, ["labels"]) => {
            let label = operation.text().to_owned();
            if label.is_empty() || label.chars().count() > MAX_LABEL {
                return Err(Error::bad_request(format!(
                    "Invalid label, can be 1 to {MAX_LABEL} characters."
                )));
            }
            if !key.labels.contains(&label) {
                key.labels.push(label);
            }
            check_quota("An API Key", key.labels.len(), MAX_LABELS, "labels")?;
        }
        (Remove, ["labels"]) => key.labels.retain(|label| label != operation.text()),
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

impl Target<'_> {
    /// A key in a response. AWS's clients ignore the last three members.
    pub(super) fn key_members(&self, key: &ApiKey, value: Option<String>, tags: Shown) -> Members {
        members(key, value, tags)
            .some("expirationDate", key.expires())
            .some("rotationDate", key.rotated)
            .some("graceEndDate", key.grace_ends(self.control.clock.seconds()))
    }
}

fn members(key: &ApiKey, value: Option<String>, tags: Shown) -> Members {
    let members = Members::new()
        .set("id", key.id.as_str())
        .some("value", value)
        .some("name", key.name.clone())
        .some("customerId", key.customer_id.clone())
        .some("description", key.description.clone())
        .set("enabled", key.enabled)
        .set("createdDate", key.created)
        .set("lastUpdatedDate", key.updated)
        .set("stageKeys", key.stage_keys.clone());
    show(members, &key.tags, tags)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(result: Result<(), Error>) -> String {
        match result {
            Err(Error::Told { message, .. }) => message,
            other => panic!("expected a refusal, got {other:?}"),
        }
    }

    fn apply(key: &mut ApiKey, op: &str, path: &str, value: &str) -> Result<(), Error> {
        let body =
            serde_json::json!({"patchOperations": [{"op": op, "path": path, "value": value}]});
        let body = turnpike_control::wire::Input::read(body.to_string().as_bytes())?;
        operations(&body, "updateApiKeyInput")?
            .iter()
            .try_for_each(|operation| patch(key, operation))
    }

    #[test]
    fn patches_change_what_aws_lets_them() {
        let mut key = ApiKey::new("first", 0);
        for (op, path, value) in [
            ("replace", "/name", "second"),
            ("replace", "/description", "d"),
            ("replace", "/customerId", "c"),
            ("replace", "/enabled", "TRUE"),
            ("add", "/labels", "l"),
            ("add", "/labels", "l"),
            ("add", "/stages", "api/stage"),
            ("remove", "/stages", "other/stage"),
        ] {
            apply(&mut key, op, path, value)
                .unwrap_or_else(|error| panic!("{op} {path}: {error:?}"));
        }
        assert_eq!((key.name.as_deref(), key.enabled), (Some("second"), false));
        assert_eq!(
            (key.labels.as_slice(), key.stage_keys.as_slice()),
            (&["l".to_owned()][..], &["api/stage".to_owned()][..])
        );
        apply(&mut key, "replace", "/name", "").expect("emptied");
        assert_eq!(key.name, None);
    }

    #[test]
    fn refusals_have_aws_words() {
        let mut key = ApiKey::new("first", 0);
        let long = "x".repeat(1025);
        for (op, path, value, expected) in [
            (
                "replace",
                "/value",
                "x",
                "Invalid patch path  '/value' specified for op 'replace'. Must be one of: [/description, /enabled, /name, /customerId]",
            ),
            (
                "add",
                "/name",
                "x",
                "Invalid patch path  '/name' specified for op 'add'. Please choose supported operations",
            ),
            ("replace", "/name", &long, "Invalid API Key name, can be at most 1024 characters."),
            ("replace", "/description", &long, "Invalid API Key description specified."),
        ] {
            assert_eq!(message(apply(&mut key, op, path, value)), expected, "{op} {path}");
        }
        for bad in ["", "api", "api/", "/stage", "a/b/c"] {
            assert!(apply(&mut key, "add", "/stages", bad).is_err(), "{bad}");
        }
    }
}
