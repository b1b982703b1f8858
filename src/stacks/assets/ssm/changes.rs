//! Writing and deleting parameters.

use serde_json::{Value, json};

use super::records::{Parameter, Version};
use super::{Target, not_found};
use turnpike_catalog::{Edit, keys};
use turnpike_control::system_tags;
use turnpike_control::tags::TagRules;
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_mapping::pattern::Pattern;
use turnpike_model::text::is_alphanumeric_or;
use turnpike_model::transparent::CREDENTIAL_FOLDER;

/// Maximum number of parameters. This and the following limits are AWS's.
const MAX_PARAMETERS: usize = 10_000;
/// Number of versions that are kept.
const MAX_VERSIONS: u64 = 100;
/// Maximum length of a parameter's ARN.
const MAX_ARN: usize = 1011;
/// Maximum number of levels of a name.
const MAX_LEVELS: usize = 15;
/// Maximum length of a value in the standard tier, in bytes; the advanced one has twice that.
const MAX_VALUE: usize = 4096;

impl Target<'_> {
    pub(super) async fn put_parameter(&self) -> Result<Value, Error> {
        let (name, value): (String, String) =
            (self.input.required("Name")?, self.input.required("Value")?);
        self.check_name(&name)?;
        let stored = self.stored_name(&name);
        let (catalog, key, found) =
            (&self.control.catalog, keys::parameter(&stored), self.find(&name)?);
        if self.is_set("Overwrite")? && !self.input.tags("Tags")?.is_empty() {
            return Err(Error::validation(
                "Invalid request: tags and overwrite can't be used together.",
            ));
        }
        let mut before = match &found {
            Some(found) if self.is_set("Overwrite")? => found.value.clone(),
            Some(_) => {
                let message = "The parameter already exists. To overwrite this value, set the overwrite option in \
                               the request to true.";
                return Err(told("ParameterAlreadyExists", message));
            }
            None if catalog
                .read(|it| it.has_at_least(&keys::parameters::<Parameter>(), MAX_PARAMETERS)) =>
            {
                let message = format!("There may be at most {MAX_PARAMETERS} parameters.");
                return Err(told("ParameterLimitExceeded", message));
            }
            None => Parameter {
                name: name.clone(),
                region: self.control.home_of(&self.context.call),
                tags: system_tags::added_to(Default::default()),
                ..Parameter::default()
            },
        };
        self.tag_changes()?.apply(&mut before.tags, &TagRules::VALIDATION)?;
        let parameter = self.next_version(before, &value)?;
        check(&parameter, &value)?;
        let version = Version {
            value,
            kind: parameter.kind.clone(),
            modified: parameter.modified,
            description: parameter.description.clone(),
            data_type: parameter.data_type.clone(),
        };
        let sealed = catalog.seal(json!(version).to_string().as_bytes());
        let edit = Edit::new().upsert(&key, found.as_ref(), &parameter);
        let edit = edit.put(&keys::parameter_version(&stored, parameter.version), &sealed);
        self.commit(edit.and(self.discard_expired(&stored, &parameter)?), &[name]).await?;
        Ok(json!({"Version": parameter.version, "Tier": parameter.tier()}))
    }

    /// Discards the versions that a parameter no longer keeps. A stage uses the last credential that was
    /// given for it, however old that is.
    fn discard_expired(&self, stored: &str, parameter: &Parameter) -> Result<Edit, Error> {
        let (catalog, mut edit) = (&self.control.catalog, Edit::new());
        let last = parameter.version.saturating_sub(MAX_VERSIONS);
        for old in catalog.pick_all(&keys::parameter_versions(stored)) {
            let Some(number) = old.name().parse().ok().filter(|it| *it <= last) else { continue };
            let opened = catalog
                .unseal(&old.read()?)
                .and_then(|it| serde_json::from_slice::<Version>(&it).ok());
            let is_replaced = opened.is_none_or(|it| it.description == parameter.description);
            if is_replaced || !parameter.name.starts_with(CREDENTIAL_FOLDER) {
                edit = edit.discard(&keys::parameter_version(stored, number));
            }
        }
        Ok(edit)
    }

    /// Commits a change of the named parameters. Stages send backends' credentials, so a change of
    /// a credential returns only when every live node uses it.
    async fn commit(&self, edit: Edit, names: &[String]) -> Result<(), Error> {
        let index = self.control.catalog.commit(edit).await?;
        if names.iter().any(|name| name.starts_with(CREDENTIAL_FOLDER)) {
            self.control.settle(index).await;
        }
        Ok(())
    }

    fn check_name(&self, name: &str) -> Result<(), Error> {
        let levels: Vec<&str> =
            name.strip_prefix('/').map_or_else(|| vec![name], |path| path.split('/').collect());
        let is_level = |level: &&str| !level.is_empty() && is_alphanumeric_or(level, "._-");
        let is_reserved =
            ["aws", "ssm"].iter().any(|it| levels[0].to_ascii_lowercase().starts_with(it));
        if is_reserved || !levels.iter().all(is_level) || self.arn(name).len() > MAX_ARN {
            return Err(Error::validation(format!(
                "Parameter name: can't be prefixed with \"aws\" or \"ssm\". A path must start with \
                 a slash, and its levels may contain only letters, numbers and the symbols .-_. \
                 The parameter's ARN must not exceed {MAX_ARN} characters."
            )));
        } else if levels.len() > MAX_LEVELS {
            let message = format!("A hierarchy can have a maximum of {MAX_LEVELS} levels.");
            return Err(told("HierarchyLevelLimitExceededException", message));
        }
        Ok(())
    }

    /// What a call does not say stays as it was.
    fn next_version(&self, before: Parameter, value: &str) -> Result<Parameter, Error> {
        let text = |name| self.input.get::<String>(name);
        if text("Policies")?.is_some_and(|it| it != "[]")
            || text("DataType")?.is_some_and(|it| it != "text" && it != "aws:ec2:image")
        {
            return Err(Error::validation(
                "Turnpike does not support parameter Policies, and DataType must be 'text' or \
                 'aws:ec2:image'.",
            ));
        }
        let asks_advanced = match text("Tier")?.as_deref() {
            None | Some("Standard") => false,
            Some("Advanced") => true,
            Some("Intelligent-Tiering") => value.len() > MAX_VALUE,
            Some(_) => {
                return Err(Error::validation(
                    "Tier must be Standard, Advanced or Intelligent-Tiering.",
                ));
            }
        };
        Ok(Parameter {
            kind: text("Type")?.unwrap_or(before.kind),
            data_type: text("DataType")?.or(before.data_type).filter(|it| it != "text"),
            version: before.version + 1,
            modified: self.control.clock.seconds(),
            user: self.context.caller.principal.arn.clone(),
            description: text("Description")?.or(before.description),
            allowed_pattern: text("AllowedPattern")?
                .or(before.allowed_pattern)
                .filter(|it| !it.is_empty()),
            is_advanced: before.is_advanced || asks_advanced,
            ..before
        })
    }

    pub(super) async fn delete_parameter(&self) -> Result<Value, Error> {
        let name: String = self.input.required("Name")?;
        self.commit(self.removal(&name)?.ok_or_else(not_found)?, &[name]).await?;
        Ok(json!({}))
    }

    pub(super) async fn delete_parameters(&self) -> Result<Value, Error> {
        let (mut edits, mut deleted, mut invalid) = (Vec::new(), Vec::new(), Vec::new());
        for name in self.names()? {
            let removal = self.removal(&name)?;
            if removal.is_some() {
                deleted.push(name)
            } else {
                invalid.push(name)
            }
            edits.extend(removal);
        }
        if !edits.is_empty() {
            self.commit(edits.into_iter().collect(), &deleted).await?;
        }
        Ok(json!({"DeletedParameters": deleted, "InvalidParameters": invalid}))
    }

    fn removal(&self, name: &str) -> Result<Option<Edit>, Error> {
        let key = keys::parameter(&self.stored_name(name));
        Ok(self.find(name)?.map(|found| Edit::new().delete(&key, &found).discard_below(&key)))
    }
}

fn check(parameter: &Parameter, value: &str) -> Result<(), Error> {
    let (tier, limit) =
        (parameter.tier(), if parameter.is_advanced { 2 * MAX_VALUE } else { MAX_VALUE });
    if !["String", "StringList", "SecureString"].contains(&parameter.kind.as_str()) {
        return Err(Error::validation(
            "A parameter's Type must be String, StringList or SecureString.",
        ));
    } else if !(1..=limit).contains(&value.len()) {
        return Err(Error::validation(format!(
            "The value of a parameter in the {tier} tier must be 1 to {limit} bytes long."
        )));
    }
    let Some(pattern) = &parameter.allowed_pattern else { return Ok(()) };
    let whole = Pattern::whole(pattern).map_err(|_| {
        told("InvalidAllowedPatternException", "AllowedPattern is not a valid regular expression.")
    })?;
    if whole.is_match(value) == Ok(true) {
        return Ok(());
    }
    let message = format!("Parameter value, cannot be validated against allowedPattern: {pattern}");
    Err(told("ParameterPatternMismatchException", message))
}
