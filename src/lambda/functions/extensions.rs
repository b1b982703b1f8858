//! The extensions of an environment: the processes from `/opt/extensions`, and their events.
//!
//! Each external extension has its own supervisor, with the same limits as the runtime's.

use std::future;
use std::io;
use std::time::Duration;

use futures_util::future::{join_all, select_all};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use tokio::time::{Instant, timeout_at};

use super::extensions_api::{EventType, MAX_EXTENSIONS, Registry, State};
use super::fault;
use super::invocation::Job;
use super::log::Writer;
use super::process::Process;
use super::procfs::{self, ResourceUsage};
use super::spec::EnvironmentSpec;
use super::supervisor::Program;

/// Time for the runtime to exit after SIGTERM, if the function has extensions: AWS's limit.
const RUNTIME_SHUTDOWN: Duration = Duration::from_millis(500);
/// Duration of the whole shutdown phase: AWS's limit.
const SHUTDOWN: Duration = Duration::from_secs(2);
/// Variables that AWS passes only to the runtime.
const RUNTIME_ONLY: [&str; 6] = [
    "_HANDLER",
    "AWS_EXECUTION_ENV",
    "AWS_LAMBDA_LOG_GROUP_NAME",
    "AWS_LAMBDA_LOG_STREAM_NAME",
    "LAMBDA_RUNTIME_DIR",
    "LAMBDA_TASK_ROOT",
];

/// An extension's failure: AWS's error type, and a message.
pub(super) type Failure = (String, String);

/// Something that an extension has done.
pub(super) enum Activity {
    Output(Vec<u8>),
    Failed(Failure),
}

/// The extensions of one environment.
pub(super) struct Extensions {
    pub(super) registry: Registry,
    /// The external extensions that are running, with their names.
    processes: Vec<(String, Process)>,
}

/// The file names of a function's external extensions.
pub(super) fn names(spec: &EnvironmentSpec) -> Vec<String> {
    let entries = spec.tree.as_ref().and_then(|tree| tree.opt().join("extensions").read_dir().ok());
    let files = entries.into_iter().flatten().flatten().filter(|entry| entry.path().is_file());
    files.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

impl Extensions {
    /// Creates the state of an environment in which no extension runs yet.
    pub(super) fn new(registry: Registry, spec: &EnvironmentSpec, names: Vec<String>) -> Self {
        let function = json!({
            "functionName": spec.name,
            "functionVersion": spec.label,
            "handler": spec.version.handler,
        });
        registry.expect(names, function, spec.account.clone());
        Self { registry, processes: Vec::new() }
    }

    /// Starts the external extensions, and waits until they have registered. Each runs like the
    /// runtime's `program`, with its own command.
    pub(super) async fn start(
        &mut self,
        spec: &EnvironmentSpec,
        names: &[String],
        program: &Program,
        log: &mut Writer,
        limit: Duration,
    ) -> Result<(), Failure> {
        let Some(tree) = spec.tree.as_ref().filter(|_| !names.is_empty()) else { return Ok(()) };
        if names.len() > MAX_EXTENSIONS {
            let message = format!("A function can have at most {MAX_EXTENSIONS} extensions");
            return Err(("Extension.TooManyExtensions".to_owned(), message));
        }
        for name in names {
            let mut program = program.clone();
            let file = tree.opt().join("extensions").join(name);
            program.command = vec![file.to_string_lossy().into_owned()];
            program.variables.retain(|name, _| !RUNTIME_ONLY.contains(&name.as_str()));
            let failed = |error: io::Error| ("Extension.LaunchError".to_owned(), error.to_string());
            let process = Process::start(&spec.confinement(), &program).await.map_err(failed)?;
            self.processes.push((name.clone(), process));
        }
        let (registry, deadline) = (self.registry.clone(), Instant::now() + limit);
        loop {
            tokio::select! {
                () = registry.until(State::is_registered) => return Ok(()),
                activity = timeout_at(deadline, self.next()) => match activity {
                    Ok(Activity::Output(text)) => log.write_output(&text),
                    Ok(Activity::Failed(failure)) => return Err(failure),
                    Err(_) => {
                        let message = format!(
                            "Each file in /opt/extensions must register under its own name within \
                             {limit:?}"
                        );
                        return Err(("Extension.Timeout".to_owned(), message));
                    }
                },
            }
        }
    }

    /// Waits until an extension prints, exits or reports an error. Cancel-safe.
    pub(super) async fn next(&mut self) -> Activity {
        let Self { registry, processes } = self;
        let crash = tokio::select! {
            biased;
            () = registry.until(|state| state.failure.is_some()) => Failure::default(),
            activity = next_of(processes) => match activity {
                Activity::Failed(crash) => crash,
                output @ Activity::Output(_) => return output,
            },
        };
        Activity::Failed(registry.read(|state| state.failure.clone()).unwrap_or(crash))
    }

    /// Sends the `INVOKE` event.
    pub(super) fn invoke(&self, job: &Job, deadline_ms: u64) {
        self.registry.send(EventType::Invoke, || {
            json!({
                "eventType": "INVOKE",
                "deadlineMs": deadline_ms,
                "requestId": job.request,
                "invokedFunctionArn": job.arn,
                "tracing": {"type": "X-Amzn-Trace-Id", "value": job.trace},
            })
        });
    }

    /// Adds the resources that the external extensions use to the runtime's.
    pub(super) fn add_usage(&mut self, mut total: ResourceUsage) -> ResourceUsage {
        for used in self.processes.iter_mut().map(|(_, process)| process.usage()) {
            total.memory += used.memory;
            total.tasks += used.tasks;
        }
        total
    }

    /// Logs the output that the external extensions have already written.
    pub(super) fn drain_output(&mut self, log: &mut Writer) {
        for (_, process) in &mut self.processes {
            process.drain_output(|text| log.write_output(text));
        }
    }

    /// Runs the shutdown phase: ends the runtime, sends `SHUTDOWN`, and ends the extensions.
    pub(super) async fn shut_down(
        mut self,
        spec: &EnvironmentSpec,
        runtime: Option<Process>,
        reason: &str,
        log: &mut Writer,
    ) {
        let deadline = Instant::now() + SHUTDOWN;
        let deadline_ms = (spec.clock.since_epoch() + SHUTDOWN).as_millis();
        if let Some(mut runtime) = runtime {
            if self.registry.read(State::has_extensions) {
                terminate(&mut runtime).await;
                runtime.drain_output(|text| log.write_output(text));
            }
            runtime.end().await;
        }
        self.registry.send(EventType::Shutdown, || {
            json!({"eventType": "SHUTDOWN", "shutdownReason": reason, "deadlineMs": deadline_ms})
        });
        for (name, process) in &mut self.processes {
            if self.registry.read(|state| state.is_subscribed(name, EventType::Shutdown)) {
                let _ = timeout_at(deadline, Process::ended(process.parts().0)).await;
            }
        }
        self.drain_output(log);
        join_all(self.processes.into_iter().map(|(_, process)| process.end())).await;
    }
}

/// Waits for the output or the exit of any process. Cancel-safe.
async fn next_of(processes: &mut [(String, Process)]) -> Activity {
    let mut waits = Vec::new();
    for (name, process) in processes {
        waits.push(Box::pin(async move {
            let (child, mut output) = process.parts();
            tokio::select! {
                biased;
                text = output.next() => Activity::Output(text.to_vec()),
                status = Process::ended(child) => {
                    let reason = fault::exit_reason(status.ok(), false);
                    let message = reason.replacen("Runtime", &format!("Extension {name}"), 1);
                    Activity::Failed(("Extension.Crash".to_owned(), message))
                }
            }
        }));
    }
    if waits.is_empty() { future::pending().await } else { select_all(waits).await.0 }
}

/// Sends SIGTERM to the runtime, and gives it time to exit.
async fn terminate(runtime: &mut Process) {
    let (supervisor, _) = runtime.parts();
    let first = supervisor.id().and_then(|id| procfs::descendants(id).first().copied());
    if let Some(pid) = first.and_then(|pid| Pid::from_raw(i32::try_from(pid).ok()?))
        && kill_process(pid, Signal::TERM).is_ok()
    {
        let _ = tokio::time::timeout(RUNTIME_SHUTDOWN, Process::ended(supervisor)).await;
    }
}
