//! Aliases of functions: CreateAlias, GetAlias, ListAliases, UpdateAlias, DeleteAlias.

use std::collections::BTreeMap;

use super::{Target, errors, lists, revisions};
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::function::{Alias, FunctionName, LATEST};

/// Maximum number of aliases of a function.
const MAX_ALIASES: u64 = 1000;

impl Target<'_> {
    /// Needs `$LATEST` or a version that was published. A name of digits alone is refused: it would
    /// be a version.
    pub(super) async fn create_alias(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        let alias = self.body.text("Name")?.unwrap_or_default();
        let version = self.body.text("FunctionVersion")?.unwrap_or_default();
        let mut made = Alias {
            name: alias,
            version: String::new(),
            description: String::new(),
            weights: BTreeMap::new(),
            revision_id: revisions::new(),
        };
        let edit = self.change(&name, &mut made, Some(version))?;
        let key = keys::function_alias(&name, &made.name);
        self.control.catalog.read(|documents| {
            if documents.exists(&key) {
                let arn = self.arn(&name, Some(&made.name));
                return Err(errors::conflict(format!("Alias already exists: {arn}")));
            }
            match documents.count(&keys::function_aliases(&name)) {
                count if count >= MAX_ALIASES => Err(errors::invalid(format!(
                    "A function may have at most {MAX_ALIASES} aliases."
                ))),
                _ => Ok(()),
            }
        })?;
        self.commit(edit.create(&key, &made)).await?;
        Ok(Answer::json(201, self.alias(&name, &made)))
    }

    /// An unknown function is reported before an unknown alias.
    pub(super) fn get_alias(&self, text: &str, alias: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        Ok(Answer::json(200, self.alias(&name, &self.find_alias(&name, alias)?.value)))
    }

    /// Pages are in the order of names. `FunctionVersion` filters by the main version, not by
    /// weights.
    pub(super) fn list_aliases(&self, text: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        let page = lists::Page::read(self.call)?;
        let of = self.call.parameter("FunctionVersion");
        let found = self.control.catalog.read(|documents| {
            self.find(documents, &name)?;
            Ok::<_, Error>(documents.list(&keys::function_aliases(&name))?)
        })?;
        let found = found.into_iter().map(|alias| alias.value);
        let found = found.filter(|alias| of.as_ref().is_none_or(|of| alias.version == *of));
        let (found, marker) = page.take(found.collect(), |alias| alias.name.clone());
        let aliases: Vec<_> = found.iter().map(|alias| self.alias(&name, alias).into()).collect();
        let aliases: Vec<serde_json::Value> = aliases;
        Ok(Answer::json(200, Members::new().some("NextMarker", marker).set("Aliases", aliases)))
    }

    /// Refuses if `RevisionId` is not the alias's current one: somebody else has changed it.
    pub(super) async fn update_alias(&self, text: &str, alias: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        let unknown = format!("Alias not found: {}", self.arn(&name, Some(alias)));
        let found = self.find_alias(&name, alias).map_err(errors::missing_as(&unknown))?;
        revisions::check_own(self.body.text("RevisionId")?, &found.value.revision_id)?;
        let mut changed = found.value.clone();
        changed.revision_id = revisions::new();
        let edit = self.change(&name, &mut changed, self.body.text("FunctionVersion")?)?;
        self.commit(edit.update(&keys::function_alias(&name, alias), &found, &changed)).await?;
        Ok(Answer::json(200, self.alias(&name, &changed)))
    }

    /// An alias that there isn't is no error, as at AWS. Its policy goes with it.
    pub(super) async fn delete_alias(&self, text: &str, alias: &str) -> Result<Answer, Error> {
        let name = self.read(text)?.name;
        self.stored(&name)?;
        let key = keys::function_alias(&name, alias);
        let edit = Edit::new().discard(&key).discard(&keys::function_policy(&name, Some(alias)));
        let edit = edit.and(self.without_urls(&name, Some(alias))?);
        self.commit(edit.discard(&keys::event_invoke_configs(&name).key(alias))).await?;
        Ok(Answer::empty(204))
    }

    /// Changes an alias as the call says; the edit relies on the versions that it then stands for.
    fn change(
        &self,
        name: &FunctionName,
        alias: &mut Alias,
        version: Option<String>,
    ) -> Result<Edit, Error> {
        if let Some(description) = self.body.text("Description")? {
            alias.description = description;
        }
        if let Some(version) = version {
            alias.version = version;
        }
        if let Some(routing) = self.body.object("RoutingConfig")? {
            alias.weights = routing.doubles("AdditionalVersionWeights")?.unwrap_or_default();
        }
        check_weights(alias)?;
        self.control.catalog.read(|documents| {
            self.find_as(documents, name, Some(&alias.version))?;
            let mut edit = Edit::new().require(&keys::function(name));
            for version in
                alias.weights.keys().chain([&alias.version]).filter(|version| *version != LATEST)
            {
                let unknown = || errors::no_function(&self.arn(name, Some(version)));
                let key = keys::function_version(name, version.parse().map_err(|_| unknown())?);
                if !documents.exists(&key) {
                    return Err(unknown());
                }
                edit = edit.require(&key);
            }
            Ok(edit)
        })
    }

    fn find_alias(&self, name: &FunctionName, alias: &str) -> Result<Stored<Alias>, Error> {
        self.control.catalog.read(|documents| {
            self.find(documents, name)?;
            let found = documents.get(&keys::function_alias(name, alias))?;
            found.ok_or_else(|| errors::no_alias(&self.arn(name, Some(alias))))
        })
    }
}

fn check_weights(alias: &Alias) -> Result<(), Error> {
    if alias.weights.is_empty() {
        return Ok(());
    }
    if alias.weights.len() > 1 {
        return Err(errors::invalid(
            "Number of items in AdditionalVersionWeights cannot be greater than 1",
        ));
    }
    if alias.version == LATEST {
        return Err(errors::invalid(errors::WEIGHTED_LATEST));
    }
    if alias.weights.contains_key(&alias.version) {
        return Err(errors::invalid(format!(
            "Invalid function version {}. Function version {} is already included in \
             routing configuration.",
            alias.version, alias.version
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alias_shares_with_one_version_at_most() {
        for (version, weights, fine) in [
            ("1", vec![], true),
            ("$LATEST", vec![], true),
            ("1", vec![("2", 0.5)], true),
            ("1", vec![("1", 0.5)], false),
            ("$LATEST", vec![("1", 0.5)], false),
            ("1", vec![("2", 0.1), ("3", 0.1)], false),
        ] {
            let alias = Alias {
                name: "a".to_owned(),
                version: version.to_owned(),
                description: String::new(),
                weights: weights
                    .into_iter()
                    .map(|(version, weight)| (version.to_owned(), weight))
                    .collect(),
                revision_id: String::new(),
            };
            assert_eq!(check_weights(&alias).is_ok(), fine, "{alias:?}");
        }
    }
}
