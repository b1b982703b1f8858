//! The environment variables with AWS's settings, and the shared configuration files that they
//! name.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use super::profiles::Profiles;

/// The variables of a process at its start. Values may be secrets, so there is no `Debug`.
#[derive(Default)]
pub struct Environment {
    variables: HashMap<String, String>,
    /// Whether a person has named the profile in a command. That person can answer prompts, and no
    /// other identity may replace the profile's.
    pub(super) is_personal: bool,
}

impl Environment {
    /// The variables of this process.
    pub fn of_this_process() -> Self {
        let variables = std::env::vars_os().filter_map(|(name, value)| {
            let (name, value) = (name.into_string().ok()?, value.into_string().ok()?);
            (name.starts_with("AWS_") || name == "HOME").then_some((name, value))
        });
        Self { variables: variables.collect(), is_personal: false }
    }

    /// The variables that select a named profile, and nothing else. The process's keys, region and
    /// endpoints are meant for another account, and would take precedence over the profile.
    pub fn of_profile(name: &str) -> Self {
        let mut variables = Self::of_this_process().variables;
        let kept = ["HOME", "AWS_CONFIG_FILE", "AWS_SHARED_CRED", "AWS_EC2_", "AWS_CONTAINER_"];
        variables.retain(|name, _| kept.iter().any(|start| name.starts_with(start)));
        variables.insert("AWS_PROFILE".to_owned(), name.to_owned());
        Self { variables, is_personal: true }
    }

    /// Sets the endpoint of all services to an emulator's URL, if there is one. An emulator accepts
    /// any keys, so placeholders replace the search for credentials unless keys are set.
    #[must_use]
    pub fn with_emulator(mut self, url: Option<&str>) -> Self {
        let Some(url) = url else { return self };
        // A shell that has run `turnpike env` names the cluster as the endpoint of its services.
        let cluster = std::env::var("TURNPIKE_ADMIN_URL").ok();
        self.variables.retain(|_, value| Some(&*value) != cluster.as_ref());
        let mut set = vec![("AWS_ENDPOINT_URL", url)];
        if self.get("AWS_ACCESS_KEY_ID").is_none() {
            set.extend([("AWS_ACCESS_KEY_ID", "test"), ("AWS_SECRET_ACCESS_KEY", "test")]);
        }
        // A profile that ignores endpoints must not send the emulator's calls to AWS.
        set.push(("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "false"));
        self.variables
            .extend(set.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())));
        self
    }

    /// The value of a variable, if it is set and not empty.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Whether a variable is `true`.
    pub(super) fn is_on(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    /// The name of the selected profile.
    pub(super) fn profile(&self) -> &str {
        self.get("AWS_PROFILE").unwrap_or("default")
    }

    /// A variable, or the setting of the selected profile.
    pub(super) fn or_profile<'s>(
        &'s self,
        variable: &str,
        profiles: &'s Profiles,
        setting: &str,
    ) -> Option<&'s str> {
        let of_profile = || profiles.profile(self.profile())?.get(setting).map(String::as_str);
        self.get(variable).or_else(of_profile)
    }

    /// Reads the shared files. A missing file counts as empty.
    pub(super) fn profiles(&self) -> Profiles {
        let read = |variable: &str, name: &str| -> String {
            self.file(variable, name)
                .and_then(|path| std::fs::read_to_string(path).ok())
                .unwrap_or_default()
        };
        let config = read("AWS_CONFIG_FILE", "config");
        let credentials = read("AWS_SHARED_CREDENTIALS_FILE", "credentials");
        Profiles::read(&config, &credentials)
    }

    fn file(&self, variable: &str, name: &str) -> Option<PathBuf> {
        let home = || self.get("HOME").map(Path::new);
        match self.get(variable) {
            Some(given) => match given.strip_prefix("~/") {
                Some(below) => home().map(|home| home.join(below)),
                None => Some(PathBuf::from(given)),
            },
            None => home().map(|home| home.join(".aws").join(name)),
        }
    }
}

impl<const N: usize> From<[(&str, &str); N]> for Environment {
    fn from(variables: [(&str, &str); N]) -> Self {
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
        Self { variables: variables.into(), is_personal: false }
    }
}
