//! Versions of functions: PublishVersion, ListVersionsByFunction, and DeleteFunction of one.

use super::code;
use super::layers::attachment;
use super::show::{Shown, qualifier_of};
use super::{Target, errors, lists, revisions, unsupported};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::function::{Function, FunctionName, LATEST, Version};

impl Target<'_> {
    /// Returns the last version if `$LATEST` has not changed since that version was published.
    pub(super) async fn publish_version(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read_latest(text)?;
        unsupported::reject(self.body)?;
        let found = self.stored(&name)?;
        let latest = &found.value.latest;
        revisions::check_own(self.body.text("RevisionId")?, latest.revision())?;
        if let Some(sha256) = self.body.non_empty("CodeSha256")? {
            let known = code::shown(&latest.code);
            if sha256 != known {
                return Err(errors::invalid(format!(
                    "CodeSHA256 ({sha256}) is different from current CodeSHA256 in $LATEST ({known}). Please try again \
                     with the CodeSHA256 in $LATEST."
                )));
            }
        }
        let mut function = found.value.clone();
        let (edit, version) =
            self.publish(Edit::new(), &mut function, self.body.text("Description")?)?;
        if function.published != found.value.published {
            self.commit(edit.update(&keys::function(&name), &found, &function)).await?;
        }
        let label = version.label();
        Ok(Answer::json(
            201,
            self.configuration(&name, &version, qualifier_of(&label), Shown::Whole)?,
        ))
    }

    /// Makes a version of what `$LATEST` is now; the last one, if nothing has changed since.
    pub(super) fn publish(
        &self,
        edit: Edit,
        function: &mut Function,
        description: Option<String>,
    ) -> Result<(Edit, Version), Error> {
        let name = &function.name;
        let last = keys::function_version(name, function.published);
        let last = self.control.catalog.get(&last)?;
        let latest = &function.latest;
        // A version has the time of the update that it was published from.
        let is_alike = |last: &Version| last.modified == latest.modified || last.same_as(latest);
        let is_current = |last: &Version| function.is_published.unwrap_or_else(|| is_alike(last));
        if let Some(last) = last.filter(|last| is_current(&last.value)) {
            return Ok((edit, last.value));
        }
        let number = function.published + 1;
        let mut version = Version {
            number: Some(number),
            revision_id: revisions::new(),
            renewed_id: None,
            ..latest.clone()
        };
        if let Some(description) = description {
            version.description = description;
        }
        let mut edit = attachment::claim(edit, name, &version)
            .create(&keys::function_version(name, number), &version)
            .put(&keys::function_code_user(&version.code.sha256, name, &version.label()), name);
        if let Some(variables) = self.variables_to_publish(function)? {
            edit = edit.put(&keys::function_environment(name, &version.label()), &variables);
        }
        (function.published, function.is_published) = (number, Some(true));
        function.latest.renewed_id = Some(revisions::new());
        Ok((edit, version))
    }

    /// Begins with `$LATEST`; the others follow in the order of their numbers.
    pub(super) fn list_versions_by_function(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        let page = lists::Page::read(self.call)?;
        let found = self.control.catalog.read(|documents| {
            let function = self.find(documents, &name)?;
            let published = documents.list(&keys::function_versions(&name))?;
            let published = published.into_iter().map(|version| version.value);
            Ok::<_, Error>([function.value.latest].into_iter().chain(published).collect::<Vec<_>>())
        })?;
        let (found, marker) =
            page.take(found, |version| format!("{:010}", version.number.unwrap_or(0)));
        let versions = found
            .iter()
            .map(|version| self.listed(&name, version))
            .collect::<Result<Vec<_>, _>>()?;
        Ok(Answer::json(200, Members::new().some("NextMarker", marker).set("Versions", versions)))
    }

    /// Deletes a version that no alias stands for. One that is not there is as good as deleted.
    pub(super) async fn delete_version(
        &self,
        name: &FunctionName,
        qualifier: &str,
    ) -> Result<Answer, Error> {
        let Ok(number) = qualifier.parse::<u64>() else {
            return Err(errors::invalid("Deletion of aliases is not currently supported."));
        };
        let key = keys::function_version(name, number);
        let label = number.to_string();
        let (found, edit) = self.control.catalog.read(|documents| {
            self.find(documents, name)?;
            let aliases = documents.list(&keys::function_aliases(name))?;
            let uses = |alias: &&turnpike_model::function::Alias| {
                alias.version == label || alias.weights.contains_key(&label)
            };
            if let Some(alias) = aliases.iter().map(|alias| &alias.value).find(uses) {
                let arn = self.arn(name, Some(&alias.name));
                return Err(errors::conflict(format!(
                    "Version {label} cannot be deleted because the alias {arn} points to it."
                )));
            }
            // No alias is pointed at it meanwhile.
            let edit = Edit::new().unchanged(documents, &keys::function_aliases(name));
            Ok((documents.get(&key)?, edit))
        })?;
        let Some(found) = found else { return Ok(Answer::empty(204)) };
        let sha256 = &found.value.code.sha256;
        let edit = attachment::release(edit, name, &found.value)
            .delete(&key, &found)
            .discard(&keys::function_environment(name, &label))
            .discard(&keys::function_policy(name, Some(&label)))
            .discard(&keys::event_invoke_configs(name).key(&label))
            .discard(&keys::function_code_user(sha256, name, &label));
        self.commit(edit).await?;
        code::settle(&self.control.catalog, sha256).await?;
        attachment::settle(&self.control.catalog, &found.value.layers).await?;
        Ok(Answer::empty(204))
    }

    /// The sealed variables of `$LATEST` as a version gets them. Those of a function that is made
    /// in the same edit are in no document yet: they come from the call.
    fn variables_to_publish(
        &self,
        function: &Function,
    ) -> Result<Option<turnpike_catalog::Sealed>, Error> {
        if function.latest.environment.is_none() {
            return Ok(None);
        }
        if let Some(given) = super::environment::read(self.body)? {
            let text = serde_json::json!(given).to_string();
            return Ok(Some(self.control.catalog.seal(text.as_bytes())));
        }
        let key = keys::function_environment(&function.name, LATEST);
        Ok(self.control.catalog.get(&key)?.map(|found| found.value))
    }
}
