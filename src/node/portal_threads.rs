//! The threads that render portals' pages. Strangers send these requests, so the threads are separate
//! from those of listeners and operators. They start on demand.

use std::net::IpAddr;
use std::num::NonZero;
use std::rc::Rc;
use std::sync::Arc;
use std::thread;

use actix_web::http::StatusCode;
use futures_util::FutureExt;
use tokio::sync::oneshot;
use tokio::task::spawn_local;

use super::portal_host::PortalHost;
use super::shared::Shared;
use super::thread_pool::{Limits, Load, Queue, ThreadPool};
use turnpike_http::memory::{Holder, Place, Places};
use turnpike_portal::{Address, Portals, Request, Response};
use turnpike_sales::{AuditTrail, Sales};

/// Maximum number of portal threads. They use at most half of the machine's cores.
const MAX_THREADS: usize = 4;
/// Maximum number of requests that are queued or running. Further requests get 503, and so do those
/// of an address that has its share.
const MAX_REQUESTS: usize = 256;
/// Maximum number of a thread's helpers, which decode publications and generate downloads.
const MAX_HELPERS: usize = 2;

/// The pool that all listeners share.
pub(super) struct PortalThreads {
    pool: ThreadPool<Job>,
    room: Places<IpAddr>,
}

struct Job {
    address: Address,
    request: Request,
    reply: oneshot::Sender<Response>,
    _room: Place<IpAddr>,
}

impl PortalThreads {
    pub(super) fn new(shared: Shared) -> Self {
        let (control, clock) = (&shared.control, shared.clock.clone());
        let (account, region) = (control.settings.account.clone(), control.settings.region.clone());
        let sales = Sales::new(control.catalog.clone(), clock.clone())
            .settling_within(control.settings.settle_within)
            .audited(AuditTrail { audit: control.audit.clone(), account, region });
        let portals =
            Arc::new(Portals::new(control.catalog.clone(), clock, sales, control.issuers.clone()));
        let cores = thread::available_parallelism().map_or(1, NonZero::get);
        let threads = (cores / 2).clamp(1, MAX_THREADS);
        let limits = Limits { threads, queued: MAX_REQUESTS, helpers: MAX_HELPERS };
        let main =
            Arc::new(move |queue| work(shared.clone(), Arc::clone(&portals), queue).boxed_local());
        Self { pool: ThreadPool::new("portal", limits, main), room: Places::new(MAX_REQUESTS) }
    }

    /// Serves a request on the least busy thread. A request that has started runs to its end, even
    /// if the client leaves.
    pub(super) async fn serve(
        &self,
        address: Address,
        request: Request,
        holder: Holder,
    ) -> Response {
        let Some(room) = self.room.take(holder.address()) else { return busy() };
        let (reply, replied) = oneshot::channel();
        let job = Job { address, request, reply, _room: room };
        if self.pool.send(job).await.is_none() {
            return busy();
        }
        replied.await.unwrap_or_else(|_| {
            Response::plain(
                StatusCode::INTERNAL_SERVER_ERROR,
                "The portal failed to serve this page.",
            )
        })
    }
}

/// Serves the requests of one thread.
async fn work(shared: Shared, portals: Arc<Portals>, mut queue: Queue<Job>) {
    let host = Rc::new(PortalHost::new(&shared));
    while let Some((job, load)) = queue.recv().await {
        spawn_local(job.run(Arc::clone(&portals), Rc::clone(&host), load));
    }
}

impl Job {
    async fn run(self, portals: Arc<Portals>, host: Rc<PortalHost>, _load: Load) {
        if !self.reply.is_closed() {
            let response = portals.serve(&self.address, &self.request, &*host).await;
            drop(self.reply.send(response));
        }
    }
}

/// The response to a request that exceeds one of the node's limits for portals.
pub(super) fn busy() -> Response {
    Response::plain(StatusCode::SERVICE_UNAVAILABLE, "The portal is busy. Try again in a moment.")
        .with_header("retry-after", "1")
}
