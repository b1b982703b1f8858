//! Calls from nodes of another cluster. They show that this node may have lost its data: the
//! callers expect a member at its address.

use std::net::IpAddr;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// Time for which a call counts. A member that is expected here is called twice a second.
const RECENT: Duration = Duration::from_secs(5);

/// The latest caller of each kind.
#[derive(Default)]
pub(crate) struct Outsiders {
    /// It has proved that it has this node's secret.
    pub(crate) with_secret: LastCall,
    /// It has asked for another secret. Anybody can do that.
    pub(crate) without_secret: LastCall,
}

#[derive(Default)]
pub(crate) struct LastCall(Mutex<Option<(Instant, IpAddr)>>);

impl LastCall {
    pub(super) fn record(&self, from: IpAddr) {
        *self.0.lock() = Some((Instant::now(), from.to_canonical()));
    }

    /// The caller, if the call is recent.
    pub(crate) fn recent(&self) -> Option<IpAddr> {
        self.0.lock().filter(|(at, _)| at.elapsed() < RECENT).map(|(_, from)| from)
    }
}
