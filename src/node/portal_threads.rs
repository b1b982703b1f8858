//! The threads that render portals' pages. Strangers send these requests, so the threads are separate
//! from those of listeners and operators. They start with the first request.

use std::net::IpAddr;
use std::num::NonZero;
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::{io, thread};

use actix_web::http::StatusCode;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{LocalSet, spawn_local};

use super::portal_host::PortalHost;
use super::shared::Shared;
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
/// Stack size of the threads and their helpers, in bytes. Rendering recurses into nested schemas.
const STACK: usize = 8 << 20;

/// The pool that all listeners share.
pub(super) struct PortalThreads {
    shared: Shared,
    portals: Arc<Portals>,
    queues: OnceLock<Vec<mpsc::Sender<Job>>>,
    turn: AtomicUsize,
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
        let room = Places::new(MAX_REQUESTS);
        Self { shared, portals, queues: OnceLock::new(), turn: AtomicUsize::new(0), room }
    }

    /// Serves a request on the next thread. A request that has started runs to its end, even if the
    /// client leaves.
    pub(super) async fn serve(
        &self,
        address: Address,
        request: Request,
        holder: Holder,
    ) -> Response {
        let Some(room) = self.room.take(holder.address()) else { return busy() };
        let (reply, replied) = oneshot::channel();
        let job = Job { address, request, reply, _room: room };
        if self.next_queue().is_none_or(|queue| queue.try_send(job).is_err()) {
            return busy();
        }
        replied.await.unwrap_or_else(|_| {
            Response::plain(
                StatusCode::INTERNAL_SERVER_ERROR,
                "The portal failed to serve this page.",
            )
        })
    }

    fn next_queue(&self) -> Option<&mpsc::Sender<Job>> {
        let queues = self.queues.get_or_init(|| {
            let cores = thread::available_parallelism().map_or(1, NonZero::get);
            let report =
                |error: &io::Error| tracing::error!(%error, "failed to start a portal thread");
            let threads = 0..(cores / 2).clamp(1, MAX_THREADS);
            threads.filter_map(|_| self.start().inspect_err(report).ok()).collect()
        });
        queues.get(self.turn.fetch_add(1, Ordering::Relaxed).checked_rem(queues.len())?)
    }

    fn start(&self) -> io::Result<mpsc::Sender<Job>> {
        let (jobs, mut queue) = mpsc::channel::<Job>(MAX_REQUESTS);
        let (shared, portals) = (self.shared.clone(), Arc::clone(&self.portals));
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.thread_stack_size(STACK).max_blocking_threads(MAX_HELPERS).enable_all();
        let run = move || match runtime.build() {
            Ok(runtime) => LocalSet::new().block_on(&runtime, async {
                let host = Rc::new(PortalHost::new(&shared));
                while let Some(job) = queue.recv().await {
                    spawn_local(job.run(Arc::clone(&portals), Rc::clone(&host)));
                }
            }),
            Err(error) => tracing::error!(%error, "failed to start a portal thread"),
        };
        thread::Builder::new().name("portal".to_owned()).stack_size(STACK).spawn(run)?;
        Ok(jobs)
    }
}

impl Job {
    async fn run(self, portals: Arc<Portals>, host: Rc<PortalHost>) {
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
