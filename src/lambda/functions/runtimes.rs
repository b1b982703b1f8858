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

use super::directory::{create_all, restrict};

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
/// The runtimes that AWS no longer accepts for new functions.
const RETIRED: &str = "dotnetcore1.0 dotnetcore2.0 dotnetcore2.1 dotnetcore3.1 go1.x java8 nodejs \
    nodejs4.3 nodejs4.3-edge nodejs6.10 nodejs8.10 nodejs10.x nodejs12.x nodejs14.x provided \
    python2.7 python3.6 python3.7 ruby2.5 ruby2.7";
/// Timeout for an interpreter to report its path and version.
const DETECTION_TIMEOUT: Duration = Duration::from_secs(20);
/// Maximum length of a failed interpreter's output in the log, in characters.
const MAX_LOGGED_OUTPUT: usize = 1000;
/// Our runtime interface client for Python.
const PYTHON: &str = include_str!("bootstrap/python.py");
/// Our runtime interface client for Node.js.
const NODE: &str = include_str!("bootstrap/node.mjs");
/// The modules that adapt an interpreter to Lambda's file layout, by their paths.
const PRELOADS: [(&str, &str); 4] = [
    ("preload/endpoints.cjs", include_str!("bootstrap/preload/endpoints.cjs")),
    ("preload/turnpike_endpoints.py", include_str!("bootstrap/preload/turnpike_endpoints.py")),
    ("preload/sitecustomize.py", include_str!("bootstrap/preload/sitecustomize.py")),
    ("preload/layout.cjs", include_str!("bootstrap/preload/layout.cjs")),
];

/// Returns `true` if only existing functions may use a runtime.
pub fn is_retired(runtime: &str) -> bool {
    RETIRED.split(' ').any(|retired| retired == runtime)
}

/// Describes how to find and start the interpreters of a language.
struct Kind {
    /// The commands without a version, in the order of preference.
    names: &'static [&'static str],
    /// The start of the commands with a version, such as `python3.12` or `node22`.
    prefix: &'static str,
    /// The arguments that make an interpreter print its path and its version.
    probe: &'static [&'static str],
    /// The runtime interface client.
    script: &'static str,
    /// The shell command that starts `$program` with the preload in `$preload`.
    start: &'static str,
}

const PYTHONS: Kind = Kind {
    names: &["python3", "python"],
    prefix: "python",
    probe: &["-c", "import sys; print(sys.executable); print('%d.%d' % sys.version_info[:2])"],
    script: "python.py",
    start: r#"PYTHONPATH="${PYTHONPATH:+$PYTHONPATH:}$preload" exec "$program" "$@""#,
};

const NODES: Kind = Kind {
    names: &["node", "nodejs"],
    prefix: "node",
    probe: &["-p", "process.execPath + '\\n' + process.versions.node.split('.')[0]"],
    script: "node.mjs",
    start: r#"exec "$program" --require "$preload/layout.cjs" "$@""#,
};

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
        /// A directory for the `PATH`, whose commands start this interpreter.
        commands: PathBuf,
    },
}

/// The runtimes of this machine, each detected when it is first needed.
pub(super) struct Runtimes {
    directory: PathBuf,
    found: Mutex<HashMap<String, Launch>>,
}

/// A runtime's language, and the version that its identifier asks for.
#[derive(Debug, PartialEq)]
pub(super) enum Language<'a> {
    Provided,
    Python(&'a str),
    Node(&'a str),
}

/// The language of a runtime; `None` if no node can run it.
pub(super) fn language(runtime: &str) -> Option<Language<'_>> {
    if runtime == "provided" || runtime.starts_with("provided.") {
        return Some(Language::Provided);
    }
    if let Some(version) =
        runtime.strip_prefix("python").filter(|version| version.starts_with("3."))
    {
        return Some(Language::Python(version));
    }
    let version = runtime.strip_prefix("nodejs").filter(|version| !version.ends_with("-edge"))?;
    Some(Language::Node(version.split('.').next().unwrap_or_default()))
}

impl Runtimes {
    /// Writes our runtime interface clients into a directory.
    pub(super) fn prepare(directory: &Path) -> std::io::Result<Self> {
        for (name, text) in [("python.py", PYTHON), ("node.mjs", NODE)] {
            std::fs::write(directory.join(name), text)?;
            restrict(&directory.join(name), 0o644);
        }
        for (name, text) in PRELOADS {
            write(&directory.join(name), text, 0o644)?;
        }
        Ok(Self { directory: directory.to_owned(), found: Mutex::default() })
    }

    /// The directory of the runtime interface clients.
    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns `true` if [`Self::find`] has succeeded for a runtime.
    pub(super) fn has_found(&self, runtime: &str) -> bool {
        self.found.try_lock().is_ok_and(|found| found.contains_key(runtime))
    }

    /// Finds the program that runs a runtime's functions here, or explains why there is none.
    pub(super) async fn find(&self, runtime: &str) -> Result<Launch, String> {
        let language = language(runtime).ok_or_else(|| {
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
        let launch = match language {
            Language::Provided => Launch::Bootstrap,
            Language::Python(version) => self.interpreter(runtime, version, &PYTHONS).await?,
            Language::Node(version) => self.interpreter(runtime, version, &NODES).await?,
        };
        found.insert(runtime.to_owned(), launch.clone());
        Ok(launch)
    }

    /// Finds the installed interpreter whose version is closest to the `wanted` one.
    async fn interpreter(
        &self,
        runtime: &str,
        wanted: &str,
        kind: &Kind,
    ) -> Result<Launch, String> {
        let mut failures = Vec::new();
        let mut probe = async |name: &str| {
            detect(name, kind.probe).await.unwrap_or_else(|failure| {
                failures.push(format!("{name} is installed, but {failure}"));
                None
            })
        };
        let mut best = None;
        for (name, version) in versioned_commands(kind.prefix, wanted) {
            best = probe(&name).await.map(|(program, _)| (program, version));
            if best.is_some() {
                break;
            }
        }
        for name in kind.names {
            if best.as_ref().is_some_and(|(_, version)| version == wanted) {
                break;
            }
            // If the versions are equal, the plain command wins: it is the operator's choice.
            let Some(plain) = probe(name).await.filter(|(_, it)| it != "2.7") else { continue };
            let is_closer =
                |(_, it): &(_, String)| distance(it, wanted) < distance(&plain.1, wanted);
            best = best.filter(is_closer).or(Some(plain));
            break;
        }
        let Some((program, version)) = best else {
            if failures.is_empty() {
                failures.push(format!("there is no {} on its PATH", kind.names[0]));
            }
            return Err(format!("This node can't run {runtime}: {}.", failures.join("; ")));
        };
        if !wanted.is_empty() && version != wanted {
            tracing::warn!(runtime, program = %program.display(), version,
                "the installed interpreter's version differs from the runtime's version; \
                 using it anyway");
        }
        let commands = self.write_commands(runtime, kind, &program).map_err(|error| {
            format!("This node can't run {runtime}: writing its start scripts failed: {error}.")
        })?;
        Ok(Launch::Interpreter {
            program,
            script: self.directory.join(kind.script),
            version,
            commands,
        })
    }

    /// Writes the commands, such as `python`, by which a function's scripts start the interpreter.
    /// They are scripts, because Python does not find its virtual environment through a link.
    fn write_commands(
        &self,
        runtime: &str,
        kind: &Kind,
        program: &Path,
    ) -> std::io::Result<PathBuf> {
        let quoted = |path: &Path| format!("'{}'", path.to_string_lossy().replace('\'', r"'\''"));
        let (program, preload) = (quoted(program), quoted(&self.directory.join("preload")));
        let script = format!("#!/bin/sh\nprogram={program} preload={preload}\n{}\n", kind.start);
        let directory = self.directory.join(format!("bin-{runtime}"));
        for name in kind.names.iter().chain([&runtime]) {
            write(&directory.join(name), &script, 0o755)?;
        }
        Ok(directory)
    }
}

/// Writes a file into a directory that the functions' user can list.
fn write(path: &Path, text: &str, mode: u32) -> std::io::Result<()> {
    if let Some(directory) = path.parent() {
        create_all(directory)?;
        restrict(directory, 0o755);
    }
    std::fs::write(path, text)?;
    restrict(path, mode);
    Ok(())
}

/// Orders versions by preference: the wanted one, then newer ones, then older ones, each starting
/// with the nearest. Only the last number counts, because all supported Pythons are 3.x.
fn distance(version: &str, wanted: &str) -> (bool, u32) {
    let number = |text: &str| text.rsplit('.').next().and_then(|it| it.parse().ok()).unwrap_or(0);
    let (version, wanted): (u32, u32) = (number(version), number(wanted));
    (version < wanted, version.abs_diff(wanted))
}

/// The version in a command's name, such as `python3.12`, `node22` or `node-22`.
fn version_in<'a>(name: &'a str, prefix: &str) -> Option<&'a str> {
    let version = name.strip_prefix(prefix)?.trim_start_matches('-');
    let number = if prefix == PYTHONS.prefix { version.strip_prefix("3.")? } else { version };
    number.parse::<u32>().is_ok().then_some(version)
}

/// The commands on the `PATH` that have a version in their name, with that version, best first.
pub(super) fn versioned_commands(prefix: &str, wanted: &str) -> Vec<(String, String)> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let entries = std::env::split_paths(&path).filter_map(|it| it.read_dir().ok()).flatten();
    let mut found: Vec<_> = entries
        .filter_map(|entry| {
            let entry = entry.ok()?;
            let name = entry.file_name().into_string().ok()?;
            let version = version_in(&name, prefix)?.to_owned();
            entry.path().is_file().then_some((name, version))
        })
        .collect();
    found.sort_by_key(|(name, version)| (distance(version, wanted), name.clone()));
    found.dedup();
    found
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
            let (names, probe) = (vec![name].leak(), vec!["-c", script].leak());
            let kind = Kind { names, probe, prefix: "no-such-prefix", ..NODES };
            let found = runtimes.interpreter("nodejs", "", &kind).await;
            let message = found.err().unwrap_or_default().replace(" (core dumped)", "");
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn newer_versions_are_preferred_to_older_ones() {
        let mut versions = ["3.9", "3.14", "3.11", "3.13", "3.12"];
        versions.sort_by_key(|version| distance(version, "3.12"));
        assert_eq!(versions, ["3.12", "3.13", "3.14", "3.11", "3.9"]);
        for (name, prefix, expected) in [
            ("python3.12", "python", Some("3.12")),
            ("python3.12-config", "python", None),
            ("python2.7", "python", None),
            ("python3", "python", None),
            ("node-22", "node", Some("22")),
            ("node-gyp", "node", None),
        ] {
            assert_eq!(version_in(name, prefix), expected, "{name}");
        }
    }

    #[test]
    fn names_belong_to_languages() {
        for (runtime, expected) in [
            ("provided", Some(Language::Provided)),
            ("provided.al2023", Some(Language::Provided)),
            ("python3.12", Some(Language::Python("3.12"))),
            ("python2.7", None),
            ("nodejs22.x", Some(Language::Node("22"))),
            ("nodejs", Some(Language::Node(""))),
            ("nodejs4.3-edge", None),
            ("java21", None),
        ] {
            assert_eq!(language(runtime), expected, "{runtime}");
        }
        assert!(ALL.iter().all(|name| language(name).is_some() || !name.starts_with("provided")));
    }
}
