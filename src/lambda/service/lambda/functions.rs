//! Functions: CreateFunction, GetFunction, GetFunctionConfiguration, ListFunctions, DeleteFunction.

use serde_json::json;

use super::code::{self, Package};
use super::layers::attachment;
use super::show::Shown;
use super::{Target, configuration, environment, errors, lists, revisions, tags, unsupported};
use turnpike_catalog::{Documents, Stored, keys};
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Error, Members, Violations};
use turnpike_functions::{MAX_NAME, Reference};
use turnpike_model::arn::is_account;
use turnpike_model::function::{Code, Function, FunctionName, LATEST, Logging, Version};

/// Maximum number of functions, versions, aliases and policies together.
const MAX_DOCUMENTS: u64 = 100_000;

impl Target<'_> {
    /// The package was checked and stored before this is called. Function, code's use and variables
    /// are written in one commit; with `Publish` the first version too.
    pub(super) async fn create_function(&self) -> Result<Answer, Error> {
        let named = self.body.text("FunctionName")?.unwrap_or_default();
        unsupported::reject(self.body)?;
        let name = self.read_new_name(&named)?.name;
        let (layers, edit) = self.find_layers(&[])?;
        let Some(Package { code, unpacked }) = self.context.once(self.take_package()).await? else {
            return Err(errors::invalid("Please provide a source for function code."));
        };
        attachment::check_size(&layers, *unpacked)?;
        let mut latest = Version { layers, ..self.blank(code.clone()) };
        configuration::apply(self.context, self.body, &mut latest, None)?;
        self.apply_dead_letters(&mut latest)?;
        latest.isolates_tenants = self.body.object("TenancyConfig")?.is_some();
        if latest.runtime.is_empty() || latest.handler.is_empty() {
            return Err(errors::invalid(
                "Runtime and Handler are mandatory parameters for functions created with deployment packages.",
            ));
        }
        let variables = environment::read(self.body)?.unwrap_or_default();
        let has_variables = self.body.object("Environment")?.is_some_and(|it| it.has("Variables"));
        let tags = self.body.strings("Tags")?.unwrap_or_default();
        tags::RULES.check(&tags)?;
        tags::check_names(&tags)?;
        let tags = system_tags::added_to(tags);
        self.check_room(&name)?;
        latest.runtime_problem = self.functions.runtime_problem(&latest.runtime).await;
        let edit = attachment::claim(edit, &name, &latest);
        let edit = self.set_variables(edit, &name, &mut latest, &variables);
        latest.has_empty_environment = has_variables && variables.is_empty();
        let claim = keys::function_code_user(&code.sha256, &name, LATEST);
        let mut edit = edit.put(&claim, &name);
        let mut function = Function {
            name: name.clone(),
            region: self.control.home_of(self.call),
            latest,
            published: 0,
            is_published: Some(false),
            stops_loops: true,
            retired_runtime: None,
            reserved: None,
            runtime_updates: None,
            runtime_version: None,
            tags,
        };
        let mut shown = function.latest.clone();
        if self.body.boolean("Publish")? == Some(true) {
            (edit, shown) = self.publish(edit, &mut function, None)?;
        }
        self.commit(edit.create(&keys::function(&name), &function)).await?;
        code::settle(&self.control.catalog, &code.sha256).await?;
        attachment::settle(&self.control.catalog, &shown.layers).await?;
        Ok(Answer::json(201, self.configuration(&name, &shown, None, Shown::Created)?))
    }

    /// Parses the name of a new function. Names that other operations don't find are errors here.
    pub(super) fn read_new_name(&self, text: &str) -> Result<Reference, Error> {
        let scope = self.functions.arn_scope();
        let (account, name) = match text.split(':').collect::<Vec<_>>()[..] {
            ["arn", _, _, _, account, "function", name, ..] | [account, "function", name, ..] => {
                (account, name)
            }
            ["function", name, ..] | [name, ..] => (scope.account.as_str(), name),
            [] => return Err(Error::internal()),
        };
        if is_account(account) && account != scope.account {
            return Err(Error::access_denied(format!(
                "Functions can be created only in the cluster's account, {}.",
                scope.account
            )));
        }
        let mut violations = Violations::new();
        violations.max_length(name, "functionName", MAX_NAME);
        violations.check().map_err(|error| errors::invalid(error.parts().2))?;
        Ok(scope.parse(text, None)?)
    }

    /// Rejects a name that is taken, and any function once the cluster has reached its limit.
    fn check_room(&self, name: &FunctionName) -> Result<(), Error> {
        self.control.catalog.read(|documents| {
            if documents.exists(&keys::function(name)) {
                return Err(errors::conflict(format!("Function already exist: {name}")));
            }
            if documents.count(&keys::functions()) >= MAX_DOCUMENTS {
                return Err(errors::invalid(
                    "The cluster has reached its limit of functions and versions. Delete unused \
                     ones first.",
                ));
            }
            Ok(())
        })
    }

    /// What a function is before it is configured.
    fn blank(&self, code: Code) -> Version {
        Version {
            number: None,
            revision_id: revisions::new(),
            renewed_id: None,
            modified: self.now(),
            code,
            layers: Vec::new(),
            runtime_problem: None,
            runtime: String::new(),
            handler: String::new(),
            role: String::new(),
            description: String::new(),
            timeout: 3,
            memory: 128,
            ephemeral_storage: 512,
            architecture: "x86_64".to_owned(),
            tracing: "PassThrough".to_owned(),
            vpc: None,
            snap_start: false,
            kms_key: None,
            logging: Logging {
                format: "Text".to_owned(),
                application_level: None,
                system_level: None,
                group: None,
            },
            environment: None,
            has_empty_environment: false,
            dead_letter: None,
            isolates_tenants: false,
        }
    }

    /// Beside the configuration it has a link to the package, which can be read for ten minutes.
    pub(super) fn get_function(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        let (function, version) =
            self.control.catalog.read(|documents| self.find_version(documents, &named))?;
        let qualifier = named.qualifier.as_deref();
        let configuration = self.configuration(&named.name, &version, qualifier, Shown::Whole)?;
        let location = self.location(&named.name, &version.label());
        let code = Members::new().set("RepositoryType", "S3").some("Location", location);
        let reserved = function
            .value
            .reserved
            .map(|reserved| json!({"ReservedConcurrentExecutions": reserved}));
        // As at AWS, a published version has no tags.
        let tags =
            Some(&function.value.tags).filter(|it| !it.is_empty() && version.label() == LATEST);
        let answer = Members::new()
            .set("Configuration", configuration)
            .set("Code", code)
            .some("Tags", tags.map(|tags| json!(tags)))
            .some("Concurrency", reserved);
        Ok(Answer::json(200, answer))
    }

    /// Shows the variables unsealed, as the function gets them.
    pub(super) fn get_function_configuration(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        let (_, version) =
            self.control.catalog.read(|documents| self.find_version(documents, &named))?;
        let qualifier = named.qualifier.as_deref();
        Ok(Answer::json(200, self.configuration(&named.name, &version, qualifier, Shown::Whole)?))
    }

    /// Shows only `$LATEST` of each function, unless `FunctionVersion=ALL` asks for the published
    /// versions too.
    pub(super) fn list_functions(&self) -> Result<Answer, Error> {
        let page = lists::Page::read(self.call)?;
        let all_versions = self.call.parameter("FunctionVersion").is_some();
        if self.call.non_empty("MasterRegion").is_some() {
            // The filter selects replicas for Lambda@Edge, and a cluster has none.
            return Ok(Answer::json(200, json!({"Functions": []})));
        }
        let mut found = Vec::new();
        self.control.catalog.read(|documents| {
            for function in documents.list(&keys::functions())? {
                let name = function.value.name;
                found.push((name.clone(), function.value.latest));
                if all_versions {
                    let versions = documents.list(&keys::function_versions(&name))?;
                    found.extend(versions.into_iter().map(|version| (name.clone(), version.value)));
                }
            }
            Ok::<_, Error>(())
        })?;
        let position = |(name, version): &(FunctionName, Version)| {
            // A space sorts before all characters of names, so positions have the order of the list.
            format!("{name} {:010}", version.number.unwrap_or(0))
        };
        let (found, marker) = page.take(found, position);
        let show = |(name, version): &(FunctionName, Version)| match all_versions {
            true => self.listed(name, version),
            false => Ok(self.configuration(name, version, None, Shown::Listed)?.into()),
        };
        let shown = found.iter().map(show).collect::<Result<Vec<_>, Error>>()?;
        Ok(Answer::json(200, Members::new().some("NextMarker", marker).set("Functions", shown)))
    }

    /// With a qualifier removes one version. Otherwise everything goes in one commit, and packages
    /// that no other version uses are removed after it.
    pub(super) async fn delete_function(&self, text: &str) -> Result<Answer, Error> {
        let named = self.read(text)?;
        let name = &named.name;
        match named.qualifier.as_deref() {
            None => {}
            Some(LATEST) => {
                return Err(errors::invalid(
                    "$LATEST version cannot be deleted without deleting the function.",
                ));
            }
            Some(qualifier) => return self.delete_version(name, qualifier).await,
        }
        let (found, versions) = self.control.catalog.read(|documents| {
            let found = self.find(documents, name)?;
            Ok::<_, Error>((found, documents.list(&keys::function_versions(name))?))
        })?;
        let key = keys::function(name);
        let mut edit = self.without_urls(name, None)?.delete(&key, &found).discard_below(&key);
        let mut codes = Vec::new();
        for version in versions.iter().map(|version| &version.value).chain([&found.value.latest]) {
            edit = edit.discard(&keys::function_code_user(
                &version.code.sha256,
                name,
                &version.label(),
            ));
            edit = attachment::release(edit, name, version);
            codes.push(version.code.sha256.clone());
            codes.extend(version.layers.iter().map(|layer| layer.code.sha256.clone()));
        }
        self.commit(edit).await?;
        codes.sort();
        codes.dedup();
        for code in codes {
            code::settle(&self.control.catalog, &code).await?;
        }
        Ok(Answer::empty(204))
    }

    /// The version that a caller has named, by number, by alias, or not at all.
    pub(super) fn find_version(
        &self,
        documents: &Documents<'_>,
        named: &Reference,
    ) -> Result<(Stored<Function>, Version), Error> {
        let function = self.find_as(documents, &named.name, named.qualifier.as_deref())?;
        let scope = self.functions.arn_scope().of(&function.value);
        let unknown = || errors::no_function(&scope.arn(&named.name, named.qualifier.as_deref()));
        let label = match named.qualifier.as_deref() {
            None => LATEST.to_owned(),
            Some(qualifier) if qualifier == LATEST || qualifier.parse::<u64>().is_ok() => {
                qualifier.to_owned()
            }
            Some(alias) => {
                documents
                    .get(&keys::function_alias(&named.name, alias))?
                    .ok_or_else(unknown)?
                    .value
                    .version
            }
        };
        let version = match label.parse() {
            Ok(number) => {
                documents
                    .get(&keys::function_version(&named.name, number))?
                    .ok_or_else(unknown)?
                    .value
            }
            Err(_) => function.value.latest.clone(),
        };
        Ok((function, version))
    }
}
