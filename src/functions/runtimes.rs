//! Runtimes: the identifiers that AWS knows, and the programs of this machine that can run them.

use std::collections::HashMap;
use std::io::ErrorKind;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rustix::process::Signal;
use tokio::process::Command;
use tokio::sync::Mutex;

use super::directory::restrict;

/// The runtime identifiers that AWS knows, including deprecated ones, which existing functions may
/// still have.
pub const ALL: &[&str] = &[
    "nodejs",
    "nodejs4.3",
    "nodejs6.10",
    "nodejs8.10",
    "nodejs10.x",
    "nodejs12.x",
    "nodejs14.x",
    "nodejs16.x",
    "nodejs18.x",
    "nodejs20.x",
    "nodejs22.x",
    "nodejs24.x",
    "java8",
    "java8.al2",
    "java11",
    "java17",
    "java21",
    "java25",
    "python2.7",
    "python3.6",
    "python3.7",
    "python3.8",
    "python3.9",
    "python3.10",
    "python3.11",
    "python3.12",
    "python3.13",
    "python3.14",
    "dotnetcore1.0",
    "dotnetcore2.0",
    "dotnetcore2.1",
    "dotnetcore3.1",
    "dotnet6",
    "dotnet8",
    "dotnet10",
    "nodejs4.3-edge",
    "go1.x",
    "ruby2.5",
    "ruby2.7",
    "ruby3.2",
    "ruby3.3",
    "ruby3.4",
    "ruby4.0",
    "provided",
    "provided.al2",
    "provided.al2023",
    "nodejs26.x",
    "python3.15",
    "java8.al2023",
    "java11.al2023",
    "java17.al2023",
    "custom",
];
/// Timeout for an interpreter to report its path and version.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum length of a failed interpreter's output in the log, in characters.
const MAX_LOGGED_OUTPUT: usize = 1000;
/// Our runtime interface client for Python.
const PYTHON: &str = include_str!("bootstrap/python.py");
/// Our runtime interface client for Node.js.
const NODE: &str = include_str!("bootstrap/node.mjs");

/// What runs a function.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Launch {
    /// The package's own `bootstrap`.
    Bootstrap,
    /// An interpreter with a script.
    Interpreter {
        /// The interpreter's file.
        program: PathBuf,
        /// The script.
        script: PathBuf,
        /// The version that it reports.
        version: String,
    },
}

/// The runtimes of this machine, each detected when it is first needed.
pub(super) struct Runtimes {
    directory: PathBuf,
    found: Mutex<HashMap<String, Launch>>,
}

/// A runtime's language, and the version that its identifier asks for.
#[derive(Debug, PartialEq)]
enum Family<'a> {
    Provided,
    Python(&'a str),
    Node(&'a str),
}

fn family(runtime: &str) -> Option<Family<'_>> {
    if runtime == "provided" || runtime.starts_with("provided.") {
        return Some(Family::Provided);
    }
    if let Some(version) =
        runtime.strip_prefix("python").filter(|version| version.starts_with("3."))
    {
        return Some(Family::Python(version));
    }
    let version = runtime.strip_prefix("nodejs").filter(|version| !version.ends_with("-edge"))?;
    Some(Family::Node(version.split('.').next().unwrap_or_default()))
}

impl Runtimes {
    /// Writes our runtime interface clients into a directory.
    pub(super) fn prepare(directory: &Path) -> std::io::Result<Self> {
        for (name, text) in [("python.py", PYTHON), ("node.mjs", NODE)] {
            std::fs::write(directory.join(name), text)?;
            restrict(&directory.join(name), 0o644);
        }
        Ok(Self { directory: directory.to_owned(), found: Mutex::default() })
    }

    /// The directory of the runtime interface clients.
    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Finds the program that runs a runtime's functions here, or explains why there is none.
    pub(super) async fn find(&self, runtime: &str) -> Result<Launch, String> {
        let family = family(runtime).ok_or_else(|| {
            format!(
                "This node can't run {runtime}. The supported runtimes are provided.al2023, \
                 provided.al2, python3.x and nodejs. For other languages, use provided.al2023 \
                 with a bootstrap executable."
            )
        })?;
        let mut found = self.found.lock().await;
        if let Some(known) = found.get(runtime) {
            return Ok(known.clone());
        }
        let launch = match family {
            Family::Provided => Launch::Bootstrap,
            Family::Python(version) => {
                let names = [format!("python{version}"), "python3".to_owned()];
                let arguments = [
                    "-c",
                    "import sys; print(sys.executable); print('%d.%d' % sys.version_info[:2])",
                ];
                self.interpreter(runtime, version, &names, &arguments, "python.py").await?
            }
            Family::Node(version) => {
                let names = [format!("node{version}"), "node".to_owned()];
                let arguments =
                    ["-p", "process.execPath + '\\n' + process.versions.node.split('.')[0]"];
                self.interpreter(runtime, version, &names, &arguments, "node.mjs").await?
            }
        };
        found.insert(runtime.to_owned(), launch.clone());
        Ok(launch)
    }

    async fn interpreter(
        &self,
        runtime: &str,
        wanted: &str,
        names: &[String],
        arguments: &[&str],
        script: &str,
    ) -> Result<Launch, String> {
        let mut failures = Vec::new();
        for name in names {
            let (program, version) = match detect(name, arguments).await {
                Ok(Some(found)) => found,
                Ok(None) => continue,
                Err(failure) => {
                    failures.push(format!("{name} is installed, but {failure}"));
                    continue;
                }
            };
            if !wanted.is_empty() && version != wanted {
                tracing::warn!(runtime, program = %program.display(), version,
                    "the installed interpreter's version differs from the runtime's version; \
                     using it anyway");
            }
            return Ok(Launch::Interpreter {
                program,
                script: self.directory.join(script),
                version,
            });
        }
        if failures.is_empty() {
            failures.push(format!("there is no {} on its PATH", names.join(" and no ")));
        }
        Err(format!("This node can't run {runtime}: {}.", failures.join("; ")))
    }
}

/// Asks an interpreter for its real path and its version: the entry on the PATH may be a shim that
/// is slow to start. Returns `None` if the interpreter is not installed, and an error if it fails.
async fn detect(name: &str, arguments: &[&str]) -> Result<Option<(PathBuf, String)>, String> {
    let mut command = Command::new(name);
    command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    let output = match tokio::time::timeout(DETECTION_TIMEOUT, command.output()).await {
        Ok(Ok(output)) => output,
        Ok(Err(error)) if error.kind() == ErrorKind::NotFound => return Ok(None),
        Ok(Err(error)) => return Err(format!("can't be started: {error}")),
        Err(_) => return Err(format!("did not respond within {DETECTION_TIMEOUT:?}")),
    };
    if !output.status.success() {
        // The output describes the host, so it goes to the operator and not to the caller.
        let stderr = String::from_utf8_lossy(&output.stderr);
        let stderr: String = stderr.trim().chars().take(MAX_LOGGED_OUTPUT).collect();
        tracing::warn!(name, status = %output.status, ?stderr, "an interpreter failed at startup");
        let advice = match output.status.signal() == Some(Signal::SYS.as_raw()) {
            true => "a seccomp filter, such as systemd's SystemCallFilter, denied a system call",
            false => "see the node's log",
        };
        return Err(format!("failed at startup with {}; {advice}", output.status));
    }
    let text = String::from_utf8_lossy(&output.stdout);
    let mut lines = text.lines();
    let (program, version) = lines.next().zip(lines.next()).ok_or("did not report its version")?;
    Ok(Some((PathBuf::from(program), version.to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_interpreter_that_fails_is_not_reported_as_missing() {
        let runtimes = Runtimes { directory: PathBuf::new(), found: Mutex::default() };
        for (name, script, expected) in [
            ("no-such-interpreter", "", "there is no no-such-interpreter on its PATH"),
            ("sh", "ulimit -c 0; kill -s SYS $$", "(SIGSYS); a seccomp filter"),
            ("sh", "exit 3", "sh is installed, but failed at startup with exit status: 3; see"),
            ("sh", "echo one line", "sh is installed, but did not report its version"),
            ("/dev/null", "", "/dev/null is installed, but can't be started"),
        ] {
            let (names, arguments) = ([name.to_owned()], ["-c", script]);
            let found = runtimes.interpreter("nodejs", "", &names, &arguments, "").await;
            let message = found.err().unwrap_or_default().replace(" (core dumped)", "");
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn names_belong_to_families() {
        for (runtime, expected) in [
            ("provided", Some(Family::Provided)),
            ("provided.al2023", Some(Family::Provided)),
            ("python3.12", Some(Family::Python("3.12"))),
            ("python2.7", None),
            ("nodejs22.x", Some(Family::Node("22"))),
            ("nodejs", Some(Family::Node(""))),
            ("nodejs4.3-edge", None),
            ("java21", None),
        ] {
            assert_eq!(family(runtime), expected, "{runtime}");
        }
        assert!(ALL.iter().all(|name| family(name).is_some() || !name.starts_with("provided")));
    }
}
