//! Describes the environments of one version of a function: process, variables, directory.

use std::collections::BTreeMap;
use std::fmt;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::{DirBuilderExt, chown};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use time::OffsetDateTime;
use time::macros::format_description;
use uuid::Uuid;

use super::credentials::Credentials;
use super::isolation::Snapshot;
use super::layers::{Tree, WRAPPER};
use super::log::Logs;
use super::paths::Paths;
use super::runtimes::{Language, Launch, language};
use super::sdks;
use super::settings::User;
use super::supervisor::{Confinement, Program};
use turnpike_model::function::{FunctionName, Version};
use turnpike_model::local_hosts::replace_urls;
use turnpike_model::rest::Strings;
use turnpike_observe::clock::Clock;
use turnpike_observe::log_event::LogEvent;
use turnpike_observe::queue::Queue;

/// Environment variables that Lambda sets itself: a function's configuration may not contain them.
pub const RESERVED: &[&str] = &[
    "_HANDLER",
    "_X_AMZN_TRACE_ID",
    "AWS_DEFAULT_REGION",
    "AWS_REGION",
    "AWS_EXECUTION_ENV",
    "AWS_LAMBDA_FUNCTION_NAME",
    "AWS_LAMBDA_FUNCTION_MEMORY_SIZE",
    "AWS_LAMBDA_FUNCTION_VERSION",
    "AWS_LAMBDA_INITIALIZATION_TYPE",
    "AWS_LAMBDA_LOG_GROUP_NAME",
    "AWS_LAMBDA_LOG_STREAM_NAME",
    "AWS_ACCESS_KEY",
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_LAMBDA_RUNTIME_API",
    "LAMBDA_TASK_ROOT",
    "LAMBDA_RUNTIME_DIR",
];

/// Time before the expiry of its credentials from which an environment is not used again, in
/// seconds.
const CREDENTIALS_MARGIN: i64 = 60;

/// Everything that is needed to start an environment of one version of a function.
pub(super) struct EnvironmentSpec {
    pub(super) name: FunctionName,
    pub(super) label: String,
    pub(super) version: Version,
    /// The only tenant that the environment serves, in tenant isolation mode.
    pub(super) tenant: Option<String>,
    pub(super) launch: Launch,
    /// The directory of the function's code.
    pub(super) package: PathBuf,
    /// The tree that contains the code and the layers, if the function needs one.
    pub(super) tree: Option<Arc<Tree>>,
    pub(super) account: String,
    pub(super) runtimes: PathBuf,
    /// The parent of the environments' own directories.
    pub(super) run: PathBuf,
    pub(super) user: Option<User>,
    pub(super) isolation: Snapshot,
    pub(super) region: String,
    /// The function's own environment variables, which may be secrets.
    pub(super) function_variables: Strings,
    pub(super) credentials: Option<Credentials>,
    pub(super) logs: Logs,
    pub(super) log_queue: Option<Queue<LogEvent>>,
    pub(super) xray_daemon: Option<String>,
    pub(super) clock: Clock,
}

/// Leaves out the variables, which may be secrets.
impl fmt::Debug for EnvironmentSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("EnvironmentSpec")
            .field("name", &self.name)
            .field("label", &self.label)
            .finish_non_exhaustive()
    }
}

impl EnvironmentSpec {
    pub(super) fn timeout(&self) -> Duration {
        Duration::from_secs(u64::from(self.version.timeout))
    }

    pub(super) fn memory_mb(&self) -> u32 {
        self.version.memory
    }

    /// Memory limit of an environment, in bytes.
    pub(super) fn memory(&self) -> u64 {
        u64::from(self.version.memory) << 20
    }

    /// The deadline of an invocation that starts now, in milliseconds since 1970.
    pub(super) fn deadline_ms(&self) -> u64 {
        u64::try_from((self.clock.since_epoch() + self.timeout()).as_millis()).unwrap_or(u64::MAX)
    }

    /// Whether the credentials expire soon, so that the environment can't be used again.
    pub(super) fn is_expiring(&self) -> bool {
        let expires = self.credentials.as_ref().and_then(|credentials| credentials.expires);
        expires.is_some_and(|expires| expires < self.clock.seconds() + CREDENTIALS_MARGIN)
    }

    /// The current time in the format of AWS's logs.
    pub(super) fn stamp(&self) -> String {
        let format = format_description!(
            "[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z"
        );
        self.now().format(format).unwrap_or_default()
    }

    fn now(&self) -> OffsetDateTime {
        let nanos = i128::try_from(self.clock.since_epoch().as_nanos()).unwrap_or_default();
        OffsetDateTime::from_unix_timestamp_nanos(nanos).unwrap_or(OffsetDateTime::UNIX_EPOCH)
    }

    /// The runtime with its version, as logs have it. There is none for a custom runtime.
    pub(super) fn runtime_version(&self) -> Option<String> {
        match &self.launch {
            Launch::Bootstrap => None,
            Launch::Interpreter { version, .. } => {
                let family = self
                    .version
                    .runtime
                    .trim_end_matches(|c: char| c.is_ascii_digit() || c == '.' || c == 'x');
                Some(format!("{family}:{version}"))
            }
        }
    }

    /// Checks that there is a program to start, as far as that is visible in advance.
    pub(super) fn check(&self) -> std::io::Result<()> {
        if self.launch == Launch::Bootstrap && !self.bootstrap().is_file() {
            let path = self.bootstrap().display().to_string();
            return Err(std::io::Error::other(format!(
                "Couldn't find valid bootstrap(s): [{path}]"
            )));
        }
        Ok(())
    }

    /// The custom runtime: the package's `bootstrap`, or else a layer's.
    fn bootstrap(&self) -> PathBuf {
        let own = self.package.join("bootstrap");
        let of_layer = self.tree.as_ref().map(|tree| tree.opt().join("bootstrap"));
        of_layer.filter(|file| !own.is_file() && file.is_file()).unwrap_or(own)
    }

    /// Replaces `/opt`, `/var/task` and the URLs of APIs in a setting of the function.
    fn translate(&self, text: &str) -> String {
        let opt = self.tree.as_ref().map(|tree| tree.opt());
        let host = |api: &str| (self.credentials.as_ref()?.api_hosts)(api);
        let text = replace_urls(text, |scheme, api, _| Some(format!("{scheme}://{}", host(api)?)));
        Paths { task: &self.package, opt: opt.as_deref() }.translate(&text)
    }

    /// Creates the directory of an environment; returns the name of its log stream as well.
    pub(super) fn make_directory(&self) -> std::io::Result<(String, PathBuf)> {
        let id = Uuid::new_v4().simple().to_string();
        let directory = self.run.join(&id);
        fs::DirBuilder::new().mode(0o700).create(&directory)?;
        if let Some(user) = self.user {
            chown(&directory, Some(user.uid), Some(user.gid))?;
        }
        let day =
            self.now().format(format_description!("[year]/[month]/[day]")).unwrap_or_default();
        Ok((format!("{day}/[{}]{id}", self.label), directory))
    }

    pub(super) fn remove_directory(&self, directory: &Path) {
        if let Err(error) = fs::remove_dir_all(directory) {
            tracing::warn!(
                function = %self.name, %error,
                "failed to remove the directory of a function's execution environment"
            );
        }
    }

    pub(super) fn confinement(&self) -> Confinement {
        Confinement {
            memory: self.version.memory,
            file: self.version.ephemeral_storage,
            user: self.user.map(|user| (user.uid, user.gid)),
        }
    }

    /// The process of the environment with this Runtime API, log stream and directory.
    pub(super) fn program(
        &self,
        runtime_api: &SocketAddr,
        stream: &str,
        directory: &Path,
    ) -> Program {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let command = match &self.launch {
            Launch::Bootstrap => vec![text(&self.bootstrap())],
            Launch::Interpreter { program, script, .. } => {
                let wrapper = self.function_variables.get(WRAPPER).filter(|it| !it.is_empty());
                let runtime = [text(program), text(script), self.translate(&self.version.handler)];
                wrapper.map(|it| self.translate(it)).into_iter().chain(runtime).collect()
            }
        };
        // The working directory must be one that the function's user may enter, which may not be
        // true of the node's own.
        let working_directory =
            if self.package.is_dir() { self.package.clone() } else { directory.to_owned() };
        let variables = self.variables(runtime_api, stream, directory);
        let code = [&self.package].into_iter().chain(self.tree.as_ref().map(|tree| &tree.root));
        let cell = self.isolation.cell(code.map(PathBuf::as_path), directory);
        Program { command, directory: working_directory, variables, cell }
    }

    /// The default search paths for programs, libraries and modules.
    fn search_paths(&self) -> Vec<(&'static str, String)> {
        let (task, system) = (self.package.display(), "/usr/local/bin:/usr/bin:/bin");
        let functions = self.runtimes.parent().unwrap_or(&self.runtimes).display();
        let (mut programs, mut libraries) =
            (format!("{system}:/opt/bin"), format!("{task}:{task}/lib"));
        let (mut paths, mut modules) = (Vec::new(), Vec::new());
        if let Some(tree) = &self.tree {
            let root = tree.root.display();
            programs = format!("{system}:{root}/opt/bin");
            if let Launch::Interpreter { commands, .. } = &self.launch {
                programs = format!("{}:{programs}", commands.display());
            }
            libraries = format!("{libraries}:{root}/opt/lib");
            modules = vec![format!("{root}/var/node_modules"), format!("{root}/node_modules")];
            paths.push(("TURNPIKE_LAMBDA_ROOT", root.to_string()));
        }
        match language(&self.version.runtime) {
            Some(Language::Python(_)) => {
                paths.push(("PYTHONPATH", self.python_sdk().display().to_string()));
            }
            Some(Language::Node(major)) => {
                if major.parse::<u32>().unwrap_or(0) <= sdks::LAST_WITH_V2 {
                    modules.push(format!("{functions}/{}/node_modules", sdks::JAVASCRIPT_V2));
                }
                paths.extend((!modules.is_empty()).then(|| ("NODE_PATH", modules.join(":"))));
            }
            Some(Language::Provided) | None => {}
        }
        paths.extend([("PATH", programs), ("LD_LIBRARY_PATH", libraries)]);
        paths
    }

    /// The directory of the SDK for the function's interpreter.
    fn python_sdk(&self) -> PathBuf {
        let functions = self.runtimes.parent().unwrap_or(&self.runtimes);
        let own = match &self.launch {
            Launch::Interpreter { version, .. } => Some(sdks::of_python(functions, version)),
            Launch::Bootstrap => None,
        };
        own.filter(|it| it.join("boto3").is_dir()).unwrap_or_else(|| functions.join(sdks::PYTHON))
    }

    /// The value of `LAMBDA_RUNTIME_DIR`. Start scripts put it on `PYTHONPATH` to find boto3.
    fn runtime_directory(&self) -> PathBuf {
        match (language(&self.version.runtime), &self.tree) {
            (Some(Language::Python(_)), Some(_)) => self.python_sdk(),
            _ => self.runtimes.clone(),
        }
    }

    /// The complete set of environment variables for a process: none is inherited from the node.
    fn variables(
        &self,
        runtime_api: &SocketAddr,
        stream: &str,
        directory: &Path,
    ) -> BTreeMap<String, String> {
        let text = |path: &Path| path.to_string_lossy().into_owned();
        let execution = match self.launch {
            Launch::Bootstrap => None,
            Launch::Interpreter { .. } => {
                Some(("AWS_EXECUTION_ENV", format!("AWS_Lambda_{}", self.version.runtime)))
            }
        };
        let logging = &self.version.logging;
        let level = logging.application_level.as_deref().unwrap_or("INFO");
        let logging = [("AWS_LAMBDA_LOG_FORMAT", "JSON"), ("AWS_LAMBDA_LOG_LEVEL", level)]
            .into_iter()
            .filter(|_| logging.format == "JSON")
            .map(|(name, value)| (name, value.to_owned()));
        let defaults = [
            ("LANG", "en_US.UTF-8".to_owned()),
            ("TZ", ":UTC".to_owned()),
            ("HOME", text(directory)),
            ("TMPDIR", text(directory)),
            // Packages are shared by all environments, and read-only.
            ("PYTHONDONTWRITEBYTECODE", "1".to_owned()),
        ];
        let set = [
            ("_HANDLER", self.translate(&self.version.handler)),
            ("AWS_REGION", self.region.clone()),
            ("AWS_DEFAULT_REGION", self.region.clone()),
            ("AWS_LAMBDA_FUNCTION_NAME", self.name.to_string()),
            ("AWS_LAMBDA_FUNCTION_MEMORY_SIZE", self.version.memory.to_string()),
            ("AWS_LAMBDA_FUNCTION_VERSION", self.label.clone()),
            ("AWS_LAMBDA_INITIALIZATION_TYPE", "on-demand".to_owned()),
            ("AWS_LAMBDA_LOG_GROUP_NAME", self.version.log_group(&self.name)),
            ("AWS_LAMBDA_LOG_STREAM_NAME", stream.to_owned()),
            ("AWS_LAMBDA_RUNTIME_API", runtime_api.to_string()),
            ("LAMBDA_TASK_ROOT", text(&self.package)),
            ("LAMBDA_RUNTIME_DIR", text(&self.runtime_directory())),
        ];
        let credentials = self.credentials.iter().flat_map(Credentials::variables);
        let owned = |(name, value): (&str, String)| (name.to_owned(), value);
        let mut variables: BTreeMap<String, String> = defaults.into_iter().map(owned).collect();
        variables
            .extend(self.credentials.iter().flat_map(|it| it.endpoints(&self.function_variables)));
        variables.extend(self.xray_daemon.clone().map(|to| owned(("AWS_XRAY_DAEMON_ADDRESS", to))));
        let authorities = self.runtimes.with_file_name(sdks::AUTHORITIES);
        variables
            .extend(authorities.is_file().then(|| owned(("SSL_CERT_FILE", text(&authorities)))));
        variables.extend(self.search_paths().into_iter().map(owned));
        let configured = self.function_variables.iter();
        variables.extend(configured.map(|(name, value)| (name.clone(), self.translate(value))));
        variables
            .extend(set.into_iter().chain(execution).chain(logging).chain(credentials).map(owned));
        variables
    }
}
