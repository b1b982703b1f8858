//! The files of one apply, with the checks that need more than one of them.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::file::{ApiFile, Environment};
use crate::options::{self, PlanLimits};
use crate::values::suggestion;
use crate::wanted::WantedApi;
use crate::yaml::FileError;
use turnpike_model::rest::Strings;
use turnpike_model::service::ServiceAddress;

/// Maximum number of files of one apply.
pub const MAX_FILES: usize = 1000;

/// A file, with everything that it names.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct FileText {
    /// The file's name, for messages.
    pub name: String,
    /// The file's text.
    pub text: String,
    /// The text of the OpenAPI document.
    pub document: Option<String>,
    /// The value of each [input](crate::FileInput). The audit trail hides a member with this name.
    pub secrets: Strings,
}

/// A file without a name.
pub struct SharedFile {
    /// The file's name.
    pub file_name: String,
    /// The file's settings.
    pub file: Environment,
    /// The plans, by name.
    pub plans: BTreeMap<String, PlanLimits>,
}

/// The files of one apply.
#[derive(Default)]
pub struct Folder {
    /// The services, in the order of their files.
    pub services: Vec<WantedApi>,
    /// The files with what services share.
    pub shared: Vec<SharedFile>,
}

fn in_file(name: &str, problem: impl fmt::Display) -> FileError {
    FileError(format!("{name}: {problem}"))
}

impl Folder {
    /// Reads the settings that the files have in an environment. An error starts with a file's name.
    pub fn new(files: Vec<FileText>, environment: Option<&str>) -> Result<Self, FileError> {
        let chosen = |text: &str| {
            let parsed = ApiFile::parse(text.as_bytes())?;
            parsed.choose(environment)?.map_or_else(|| parsed.select(environment), Ok)
        };
        Self::of(files.into_iter().map(|it| (chosen(&it.text), it)))
    }

    /// Like [`new`](Self::new), for files whose settings are chosen already.
    pub fn of(
        files: impl ExactSizeIterator<Item = (Result<Environment, FileError>, FileText)>,
    ) -> Result<Self, FileError> {
        if files.len() > MAX_FILES {
            return Err(FileError(format!(
                "one apply can have {MAX_FILES} files; split the folder"
            )));
        }
        let mut folder = Self::default();
        for (file, text) in files {
            let name = text.name.clone();
            file.and_then(|it| folder.add(it, text)).map_err(|error| in_file(&name, error))?;
        }
        folder.check_names()?;
        folder.check_addresses()?;
        Ok(folder)
    }

    fn add(&mut self, file: Environment, text: FileText) -> Result<(), FileError> {
        let FileText { name, document, secrets, .. } = text;
        if !file.base_name.is_empty() {
            let wanted = WantedApi::new(file, document.as_deref())?;
            self.services.push(WantedApi { file_name: name, inputs: secrets, ..wanted });
            return Ok(());
        }
        let plans = options::plans(&file)?;
        options::check_offers(&file, &plans)?;
        if !file.shared_plans.is_empty() {
            return Err(file.error(&["plans"], "add a name for a service, or give each plan its limits, as in {gold: {quota: 1000/day}}"));
        } else if file.portal().is_some_and(|it| it.offers().next().is_none()) {
            return Err(file.error(
                &["portal"],
                "add offers, because the portal shows the services of the offered plans",
            ));
        }
        self.shared.push(SharedFile { file_name: name, file, plans });
        Ok(())
    }

    /// The limits of a shared plan, if one of the files defines it.
    pub fn shared_plan(&self, name: &str) -> Option<&PlanLimits> {
        self.shared.iter().find_map(|it| it.plans.get(name))
    }

    fn check_names(&self) -> Result<(), FileError> {
        let (mut services, mut plans) = (HashMap::new(), BTreeMap::new());
        for SharedFile { file_name, file, plans: own } in &self.shared {
            if let Some((name, other)) =
                own.keys().find_map(|it| Some((it, plans.insert(it.as_str(), file_name)?)))
            {
                return Err(in_file(
                    file_name,
                    file.error(&["plans", name], format!("{other} has this plan too; keep one")),
                ));
            }
        }
        for api @ WantedApi { file, file_name, .. } in &self.services {
            if let Some(other) = services.insert(file.name(), file_name) {
                return Err(api.error(
                    &["name"],
                    format!("{other} also describes the service {}; rename one", file.name()),
                ));
            }
            if let Some(name) = api
                .plans
                .keys()
                .find(|it| plans.contains_key(format!("{}-{it}", file.base_name).as_str()))
            {
                return Err(api.error(
                    &["plans", name],
                    "a shared plan has this plan's full name; rename one",
                ));
            }
            // Without a shared file, the plans are those that the cluster has.
            if let Some(name) = file
                .shared_plans
                .iter()
                .find(|it| !self.shared.is_empty() && !plans.contains_key(it.as_str()))
            {
                return Err(api.error(
                    &["plans"],
                    format!(
                        "there is no shared plan {name}; {}",
                        suggestion(name, plans.keys().copied())
                    ),
                ));
            }
        }
        Ok(())
    }

    fn check_addresses(&mut self) -> Result<(), FileError> {
        let (mut addresses, mut hosts) = (BTreeMap::new(), HashMap::new());
        for api in &self.services {
            for (address, host) in api.file.addresses().zip(api.hosts()) {
                // A backend may ignore the case of a path.
                if let Some((_, other)) =
                    addresses.insert(address.to_string().to_ascii_lowercase(), (address, api))
                {
                    return Err(api.error(
                        &["domain"],
                        format!(
                            "{} has {address} too; give each service its own prefix",
                            other.file_name
                        ),
                    ));
                }
                let (first, other) = hosts.entry(host.name).or_insert((host, &api.file_name));
                if let Some(setting) = host.difference_from(first) {
                    let problem = format!(
                        "{other} gives {} another setting of {setting}, which belongs to the host; use the same",
                        host.name
                    );
                    return Err(api.error(&["domain"], problem));
                }
            }
        }
        let mut warnings = Vec::new();
        for (index, api) in self.services.iter().enumerate() {
            for own in api.file.addresses() {
                let start = format!("{own}/").to_ascii_lowercase();
                let below =
                    addresses.range(start.clone()..).take_while(|it| it.0.starts_with(&start));
                for (address, other) in
                    below.map(|it| it.1).filter(|it| it.1.file_name != api.file_name)
                {
                    warnings
                        .extend(check_shadow(api, own, (address, other))?.map(|it| (index, it)));
                }
            }
        }
        warnings.into_iter().for_each(|(index, it)| self.services[index].warnings.push(it));
        Ok(())
    }
}

/// Rejects an entry of `routes` whose requests all go to another service. Returns a warning if only the
/// document has such a route, because the service may still implement it.
fn check_shadow(
    api: &WantedApi,
    own: &ServiceAddress,
    (address, other): (&ServiceAddress, &WantedApi),
) -> Result<Option<String>, FileError> {
    let Some(prefix) = own.rest_of(address) else { return Ok(None) };
    let is_below = |key: &str| {
        let rest = key.split_once('/').and_then(|(_, path)| path.strip_prefix(prefix));
        rest.is_some_and(|it| it.is_empty() || it.starts_with('/'))
    };
    let problem = || format!("{} takes these requests at {address}", other.file_name);
    if let Some(key) = api.file.route_keys.iter().find(|it| is_below(it)) {
        return Err(api.error(
            &["routes", key],
            format!("{}; remove the route, or change the prefix", problem()),
        ));
    }
    if let Some(index) = api
        .file
        .test_calls()
        .position(|it| is_below(it.target.split('?').next().unwrap_or_default()))
    {
        return Err(
            api.error(&["tests", &index.to_string()], format!("{}; test them there", problem()))
        );
    }
    let documented = api.service.routes.keys().find(|it| is_below(&it.path));
    Ok(documented
        .map(|route| api.file.error(&["openapi"], format!("{route}: {}", problem())).to_string()))
}

impl WantedApi {
    /// An error about a setting, with the name of the file.
    pub fn error(&self, keys: &[&str], problem: impl fmt::Display) -> FileError {
        in_file(&self.file_name, self.file.error(keys, problem))
    }
}
