//! An execution environment: one process of one version of a function, which handles one invocation
//! at a time.
//!
//! Each is a task that owns its process, its Runtime API server and its log. The holder of the
//! handle sends it invocations, and ends it by dropping the handle.

use std::future;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, Interval, MissedTickBehavior};

use super::extensions::{self, Activity, Extensions, Failure};
use super::extensions_api::State;
use super::fault::{self, Fault};
use super::invocation::Job;
use super::log::Writer;
use super::metrics;
use super::process::Process;
use super::report::{Report, SystemEvent};
use super::runtime_api::{NextInvocation, RuntimeApi, RuntimeMessage};
use super::slots::{ProcessGuard, ProcessSlot};
use super::spec::EnvironmentSpec;
use super::web_port::WebPort;
use turnpike_observe::tasks;

/// Timeout for a process to ask for its first event: AWS's limit.
const INIT_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval between checks of the memory and tasks of a busy process.
const BUSY_POLL: Duration = Duration::from_millis(100);
/// Interval between those checks while the process is idle.
const IDLE_POLL: Duration = Duration::from_secs(2);
/// Maximum number of processes and threads in an environment: AWS's limit.
const MAX_TASKS: usize = 1024;

/// The result of an invocation.
pub(super) struct JobResult {
    /// The function's response, or the error payload that the caller gets instead.
    pub(super) outcome: Result<Bytes, Bytes>,
    /// The end of the invocation's log.
    pub(super) tail: Bytes,
    /// Whether the environment can handle further invocations.
    pub(super) reusable: bool,
}

type Call = (Job, oneshot::Sender<JobResult>);

/// The handle of an environment. Dropping it frees the process slot and ends the process.
pub(super) struct Environment {
    calls: mpsc::Sender<Call>,
    spec: Arc<EnvironmentSpec>,
    _slot: ProcessSlot,
}

impl Environment {
    /// Creates an environment; its process starts with its first invocation.
    pub(super) fn begin(
        spec: Arc<EnvironmentSpec>,
        slot: ProcessSlot,
        guard: ProcessGuard,
    ) -> Self {
        let (send, calls) = mpsc::channel(1);
        tasks::spawn(run(Arc::clone(&spec), calls, guard));
        Self { calls: send, spec, _slot: slot }
    }

    /// Runs an invocation; returns nothing if the environment ended before its process took the
    /// event.
    pub(super) async fn invoke(&self, job: Job) -> Option<JobResult> {
        let (done, wait) = oneshot::channel();
        self.calls.send((job, done)).await.ok()?;
        wait.await.ok()
    }

    /// Whether the environment has ended by itself, has credentials that expire, or has a supplied
    /// layer or a hidden file that was replaced.
    pub(super) fn has_ended(&self) -> bool {
        let is_outdated = self.spec.tree.as_ref().is_some_and(|tree| tree.is_outdated());
        let is_outdated = is_outdated || self.spec.isolation.is_outdated();
        self.calls.is_closed() || self.spec.is_expiring() || is_outdated
    }
}

async fn run(spec: Arc<EnvironmentSpec>, mut calls: mpsc::Receiver<Call>, guard: ProcessGuard) {
    let Some((job, done)) = calls.recv().await else { return };
    let mut running = match Running::start(&spec).await {
        Ok(running) => running,
        Err(Unstarted::Extension(failure, tail)) => {
            let outcome = Err(Fault::extension(&job.request, failure).payload);
            let _ = done.send(JobResult { outcome, tail, reusable: false });
            return;
        }
        Err(Unstarted::Io(error)) => {
            tracing::error!(function = %spec.name, %error, "failed to start a function's process");
            let outcome = Err(fault::invalid_entrypoint(&job.request, &error.to_string()));
            let _ = done.send(JobResult { outcome, tail: Bytes::new(), reusable: false });
            return;
        }
    };
    let mut next = Some((job, done));
    let mut init = None;
    let mut is_first = true;
    let mut reason = "failure";
    while let Some((job, done)) = next.take() {
        let began = Instant::now();
        let ready = if is_first { running.init(&spec, &job.request).await } else { Ok(()) };
        if is_first {
            is_first = false;
            init = Some(began.elapsed());
            metrics::record_cold_start(&spec.name, began.elapsed());
        }
        let ended = match ready {
            Ok(()) => running.call(&spec, &job).await,
            Err(fault) => {
                running.note(&spec, SystemEvent::Start(&job.request, &spec.label));
                Some((Err(fault), init.unwrap_or_default()))
            }
        };
        // The process ended before it took the event: the caller tries another environment.
        let Some((outcome, took)) = ended else { break };
        let reusable = running.conclude(&spec, &job.request, &outcome, took, init.take());
        let is_timeout = outcome.as_ref().is_err_and(|fault| fault.status == "timeout");
        let outcome = outcome.map_err(|fault| fault.payload);
        let _ = done.send(JobResult { outcome, tail: running.log.tail(), reusable });
        let waited = match (reusable, is_timeout) {
            (true, _) => running.idle(&spec, &mut calls, spec.timeout().saturating_sub(took)).await,
            (false, true) => Err("timeout"),
            (false, false) => Err("failure"),
        };
        reason = waited.as_ref().err().copied().unwrap_or("failure");
        next = waited.ok();
    }
    // Closes the channel first, so that no invocation is sent to a process that is ending.
    drop(calls);
    running.end(&spec, reason).await;
    drop(guard);
}

/// What the environment's task waits for.
enum Event {
    Runtime(RuntimeMessage),
    Ended(Option<ExitStatus>),
    TimedOut,
    LimitExceeded,
    ExtensionFailed(Failure),
}

/// The reason why the runtime was not started.
enum Unstarted {
    Io(std::io::Error),
    /// An extension failed; the second field is the end of the log.
    Extension(Failure, Bytes),
}

impl From<std::io::Error> for Unstarted {
    fn from(error: std::io::Error) -> Self {
        Self::Io(error)
    }
}

/// An environment whose process is running.
struct Running {
    process: Process,
    extensions: Extensions,
    runtime_api: RuntimeApi,
    log: Writer,
    directory: std::path::PathBuf,
    usage_poll: Interval,
    _port: Option<WebPort>,
}

impl Running {
    async fn start(spec: &EnvironmentSpec) -> Result<Self, Unstarted> {
        spec.check()?;
        let runtime_api = RuntimeApi::listen(spec.isolation.callers.clone()).await?;
        let (stream, directory) = spec.make_directory()?;
        let mut log = Writer::new(spec.logs.clone(), spec.name.clone(), stream.clone());
        log.copy_to(spec.log_queue.clone(), spec.version.log_group(&spec.name));
        log.begin_tail();
        let mut program = spec.program(&runtime_api.address, &stream, &directory);
        let (names, is_interpreted) = (extensions::names(spec), spec.runtime_version().is_some());
        let _port = WebPort::assign(&names, &mut program.variables, is_interpreted)?;
        let mut extensions = Extensions::new(runtime_api.extensions(), spec, names.clone());
        if let Err(failure) = extensions.start(spec, &names, &program, &mut log, INIT_TIMEOUT).await
        {
            extensions.shut_down(spec, None, "failure", &mut log).await;
            spec.remove_directory(&directory);
            log.write_line(format!("{}: {}", failure.0, failure.1));
            return Err(Unstarted::Extension(failure, log.tail()));
        }
        let process = Process::start(&spec.confinement(), &program).await?;
        let usage_poll = interval(BUSY_POLL);
        let mut running =
            Self { process, extensions, runtime_api, log, directory, usage_poll, _port };
        if let Some(version) = spec.runtime_version() {
            running.note(spec, SystemEvent::InitStart(&version));
        }
        Ok(running)
    }

    /// Ends the runtime and the extensions. `reason` is the shutdown reason that extensions get.
    async fn end(mut self, spec: &EnvironmentSpec, reason: &str) {
        self.extensions.shut_down(spec, Some(self.process), reason, &mut self.log).await;
        spec.remove_directory(&self.directory);
    }

    /// Logs an event, if the function wants it.
    fn note(&mut self, spec: &EnvironmentSpec, event: SystemEvent<'_>) {
        if let Some(line) = event.line(&spec.version.logging, &spec.stamp(), spec.tenant.as_deref())
        {
            self.log.write_line(line);
        }
    }

    /// Waits until the process asks for its first event. As at AWS, a process that exceeds the init
    /// timeout is restarted once, within the timeout of the invocation.
    async fn init(&mut self, spec: &EnvironmentSpec, request: &str) -> Result<(), Fault> {
        let mut limit = INIT_TIMEOUT;
        loop {
            let deadline = Instant::now() + limit;
            let mut event = self.next(Some(deadline), spec.memory()).await;
            if matches!(event, Event::Runtime(RuntimeMessage::Ready)) {
                let Err(other) = self.await_extensions(spec, deadline).await else { return Ok(()) };
                event = other;
            }
            let fault = match event {
                Event::ExtensionFailed(failure) => Fault::extension(request, failure),
                Event::Runtime(RuntimeMessage::InitFailed(payload)) => {
                    Fault::reported(payload, None, false)
                }
                Event::Runtime(_) => continue,
                Event::Ended(status) => Fault::exit(request, status, false),
                Event::LimitExceeded => Fault::exit(request, None, true),
                Event::TimedOut if limit == INIT_TIMEOUT => {
                    self.note(spec, SystemEvent::InitTimeout(INIT_TIMEOUT));
                    limit = spec.timeout();
                    match Self::start(spec).await {
                        Ok(again) => {
                            let before = std::mem::replace(self, again);
                            before.end(spec, "timeout").await;
                            continue;
                        }
                        Err(_) => Fault::timeout(request, spec),
                    }
                }
                Event::TimedOut => Fault::timeout(request, spec),
            };
            return Err(fault);
        }
    }

    /// Waits until every extension asks for its next event. The error is the event that came first.
    async fn await_extensions(
        &mut self,
        spec: &EnvironmentSpec,
        deadline: Instant,
    ) -> Result<(), Event> {
        let registry = self.extensions.registry.clone();
        loop {
            tokio::select! {
                biased;
                () = registry.until(State::is_idle) => return Ok(()),
                event = self.next(Some(deadline), spec.memory()) => match event {
                    Event::Runtime(RuntimeMessage::Ready) => {}
                    other => return Err(other),
                },
            }
        }
    }

    /// Runs an invocation; returns nothing if the process ended before it took the event.
    async fn call(
        &mut self,
        spec: &EnvironmentSpec,
        job: &Job,
    ) -> Option<(Result<Bytes, Fault>, Duration)> {
        self.usage_poll = interval(BUSY_POLL);
        self.note(spec, SystemEvent::Start(&job.request, &spec.label));
        let began = Instant::now();
        let invocation = NextInvocation { job: job.clone(), deadline_ms: spec.deadline_ms() };
        self.extensions.invoke(job, invocation.deadline_ms);
        self.runtime_api.deliver(invocation).await;
        let deadline = began + spec.timeout();
        let outcome = loop {
            break match self.next(Some(deadline), spec.memory()).await {
                Event::Runtime(RuntimeMessage::Ready) => continue,
                Event::Runtime(RuntimeMessage::Response(response)) => Ok(response),
                Event::Runtime(RuntimeMessage::Failed(payload, kind)) => {
                    Err(Fault::reported(payload, kind, true))
                }
                Event::Runtime(RuntimeMessage::InitFailed(payload)) => {
                    Err(Fault::reported(payload, None, false))
                }
                Event::Runtime(RuntimeMessage::TooLarge(limit)) => Err(Fault::too_large(limit)),
                Event::Runtime(RuntimeMessage::Truncated) => Err(Fault::truncated(&job.request)),
                Event::Ended(_) if !self.runtime_api.was_taken() => return None,
                Event::Ended(_) if self.runtime_api.streams() => {
                    Err(Fault::truncated(&job.request))
                }
                Event::Ended(status) => Err(Fault::exit(&job.request, status, false)),
                Event::LimitExceeded => Err(Fault::exit(&job.request, None, true)),
                Event::ExtensionFailed(failure) => Err(Fault::extension(&job.request, failure)),
                Event::TimedOut => Err(Fault::timeout(&job.request, spec)),
            };
        };
        Some((outcome, began.elapsed().min(spec.timeout())))
    }

    /// Logs the end of an invocation; returns whether the process can be reused.
    fn conclude(
        &mut self,
        spec: &EnvironmentSpec,
        request: &str,
        outcome: &Result<Bytes, Fault>,
        took: Duration,
        init: Option<Duration>,
    ) -> bool {
        // Whatever the function printed before it responded is in the pipe by now.
        let log = &mut self.log;
        self.process.drain_output(|text| log.write_output(text));
        self.extensions.drain_output(log);
        let fault = outcome.as_ref().err();
        if let Some(line) = fault.and_then(|fault| fault.line.as_deref()) {
            for line in line.lines() {
                log.write_line(line.to_owned());
            }
        }
        let ended = fault.map_or("success", |fault| fault.status);
        self.note(spec, SystemEvent::End(request, ended));
        let status = fault.map(|fault| {
            (fault.status, Some(fault.kind.as_str()).filter(|_| fault.status == "error"))
        });
        let report = Report {
            request,
            took,
            memory: spec.memory_mb(),
            used: self.process.peak(),
            init,
            status,
        };
        self.note(spec, SystemEvent::Report(report));
        fault.is_none_or(|fault| fault.reusable)
    }

    /// Gives the extensions the time that is `left` to finish, and waits for the next invocation.
    /// If there will be none, the error is the shutdown reason.
    async fn idle(
        &mut self,
        spec: &EnvironmentSpec,
        calls: &mut mpsc::Receiver<Call>,
        left: Duration,
    ) -> Result<Call, &'static str> {
        match self.await_extensions(spec, Instant::now() + left).await {
            Ok(()) => {}
            Err(Event::TimedOut) => return Err("timeout"),
            Err(_) => return Err("failure"),
        }
        self.usage_poll = interval(IDLE_POLL);
        loop {
            tokio::select! {
                call = calls.recv() => {
                    self.log.begin_tail();
                    return call.ok_or("spindown");
                }
                event = self.next(None, u64::MAX) => match event {
                    Event::Runtime(RuntimeMessage::Ready) => {}
                    _ => return Err("failure"),
                },
            }
        }
    }

    /// Waits for the next event, copying the process's output to the log meanwhile. Cancel-safe.
    async fn next(&mut self, deadline: Option<Instant>, memory: u64) -> Event {
        let Self { process, extensions, runtime_api, log, usage_poll, .. } = self;
        loop {
            let (child, mut output) = process.parts();
            let timed_out = async {
                match deadline {
                    Some(deadline) => tokio::time::sleep_until(deadline).await,
                    None => future::pending().await,
                }
            };
            tokio::select! {
                biased;
                message = runtime_api.next_message() => return Event::Runtime(message),
                () = timed_out => return Event::TimedOut,
                _ = usage_poll.tick() => {
                    let used = extensions.add_usage(process.usage());
                    if used.memory > memory || used.tasks > MAX_TASKS {
                        return Event::LimitExceeded;
                    }
                }
                text = output.next() => log.write_output(text),
                activity = extensions.next() => match activity {
                    Activity::Output(text) => log.write_output(&text),
                    Activity::Failed(failure) => return Event::ExtensionFailed(failure),
                },
                status = Process::ended(child) => return Event::Ended(status.ok()),
            }
        }
    }
}

fn interval(period: Duration) -> Interval {
    let mut interval = tokio::time::interval_at(Instant::now() + period, period);
    interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
    interval
}
