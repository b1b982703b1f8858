//! When a node is told to end: SIGTERM from whoever runs it, SIGINT from a keyboard.

use std::future::pending;

use tokio::signal::unix::{Signal, SignalKind, signal};

/// Whether load balancers get time to notice that a node stops.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Urgency {
    WithNotice,
    Now,
}

/// The signals that end a node, from the moment at which it listens to them.
pub(super) struct Signals(Option<[Signal; 2]>);

impl Signals {
    /// Listens from now on: a signal that comes earlier kills the process.
    pub(super) fn listen() -> Self {
        match (signal(SignalKind::terminate()), signal(SignalKind::interrupt())) {
            (Ok(terminate), Ok(interrupt)) => Self(Some([terminate, interrupt])),
            _ => {
                tracing::error!(
                    "failed to install signal handlers; the node will run until it is killed"
                );
                Self(None)
            }
        }
    }

    /// Waits until the process is told to end.
    pub(super) async fn received(&mut self) -> Urgency {
        let Some([terminate, interrupt]) = &mut self.0 else { return pending().await };
        tokio::select! {
            _ = terminate.recv() => Urgency::WithNotice,
            _ = interrupt.recv() => Urgency::Now,
        }
    }
}
