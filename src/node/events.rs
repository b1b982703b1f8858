//! Runs this node's share of the event sources.

use std::time::Duration;

use actix::Arbiter;
use tokio::sync::oneshot;

use super::shared::Shared;
use turnpike_events::assignment::Assigner;
use turnpike_events::pollers::Pollers;
use turnpike_events::triggers::Triggers;
use turnpike_events::{Services, Work, letters};
use turnpike_observe::tasks;

/// All kinds of jobs.
fn work(services: &Services) -> Vec<Box<dyn Work>> {
    vec![Box::new(Pollers::new(services.clone())), Box::new(Triggers(services.clone()))]
}

/// The handle that stops the jobs.
pub(super) struct Events {
    stop: oneshot::Sender<Duration>,
    stopped: oneshot::Receiver<()>,
}

impl Events {
    /// Starts to claim and run jobs.
    pub(super) fn start(Shared { control, reach, monitor, .. }: &Shared) -> Self {
        let (catalog, functions) = (control.catalog.clone(), reach.lambda.functions().cloned());
        let services = functions.clone().map(|functions| Services {
            catalog: catalog.clone(),
            clock: control.clock.clone(),
            aws: control.aws.clone(),
            iam: control.iam.clone(),
            logs: monitor.logs.clone(),
            functions,
        });
        // Parsing and filtering large batches must not delay a listener.
        let thread = if services.is_some() { Arbiter::new().handle() } else { Arbiter::current() };
        let ((stop, stopping), (report, stopped)) = (oneshot::channel(), oneshot::channel());
        thread.spawn_fn(move || {
            let work = services.as_ref().map(work).unwrap_or_default();
            if let Some(services) = services {
                tasks::spawn_local(letters::run(services));
            }
            let stopping = Box::pin(async { stopping.await.unwrap_or_default() });
            let running = Assigner::new(catalog, functions, work).run(stopping);
            tasks::spawn_local(async move {
                running.await;
                let _ = report.send(());
            });
        });
        Self { stop, stopped }
    }

    /// Ends the jobs now, and gives the work in progress `grace` to finish. The future resolves
    /// when other nodes can take the jobs over.
    pub(super) fn stop(self, grace: Duration) -> impl Future<Output = ()> {
        let Self { stop, stopped } = self;
        let _ = stop.send(grace);
        async { stopped.await.unwrap_or_default() }
    }
}
