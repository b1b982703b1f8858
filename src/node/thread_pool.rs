//! A pool of threads that run local tasks. A thread starts when it is first needed, and ends when
//! the pool is dropped.

use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::future::LocalBoxFuture;
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::task::LocalSet;

/// Stack size of a thread and of its helpers, in bytes. Reading and rendering documents recurses
/// once for each level of nesting, and takes more than the default in unoptimized code.
const STACK: usize = 8 << 20;
/// Time without a pause after which a thread is avoided, however few jobs it has.
const BUSY_AFTER: Duration = Duration::from_millis(5);

/// A job counts toward its thread's load until this value is dropped.
pub(super) type Load = Arc<()>;
/// The jobs that a thread has not started yet.
pub(super) type Queue<J> = mpsc::Receiver<(J, Load)>;
type Main<J> = dyn Fn(Queue<J>) -> LocalBoxFuture<'static, ()> + Send + Sync;

/// The maximum number of threads, and of each thread's queued jobs and helper threads.
pub(super) struct Limits {
    pub(super) threads: usize,
    pub(super) queued: usize,
    pub(super) helpers: usize,
}

/// Threads that take jobs of the type `J`.
pub(super) struct ThreadPool<J> {
    name: &'static str,
    limits: Limits,
    main: Arc<Main<J>>,
    threads: Mutex<Vec<Thread<J>>>,
}

struct Thread<J> {
    jobs: mpsc::Sender<(J, Load)>,
    /// Since when the thread has been running; `None` while it waits for events.
    running: Arc<Mutex<Option<Instant>>>,
    load: Load,
}

impl<J: Send + 'static> ThreadPool<J> {
    /// A pool whose threads have this name, and each run `main` on their own queue.
    pub(super) fn new(name: &'static str, limits: Limits, main: Arc<Main<J>>) -> Self {
        Self { name, limits, main, threads: Mutex::default() }
    }

    /// Queues a job on the least busy thread. Returns `None` if no thread can run it.
    pub(super) async fn send(&self, job: J) -> Option<()> {
        let (jobs, load) = self.choose()?;
        jobs.send((job, load)).await.ok()
    }

    /// The queue of the least busy thread, which is a new one if all have work.
    fn choose(&self) -> Option<(mpsc::Sender<(J, Load)>, Load)> {
        let mut threads = self.threads.lock();
        threads.retain(|thread| !thread.jobs.is_closed());
        let all_have_work = threads.iter().all(|thread| thread.occupancy() != (false, 0));
        if all_have_work && threads.len() < self.limits.threads {
            match self.start() {
                Ok(thread) => threads.push(thread),
                Err(error) => tracing::error!(%error, "failed to start a {} thread", self.name),
            }
        }
        let thread = threads.iter().min_by_key(|thread| thread.occupancy())?;
        Some((thread.jobs.clone(), Arc::clone(&thread.load)))
    }

    fn start(&self) -> io::Result<Thread<J>> {
        let (jobs, queue) = mpsc::channel(self.limits.queued);
        let running = Arc::new(Mutex::new(Some(Instant::now())));
        let (parked, woken) = (Arc::clone(&running), Arc::clone(&running));
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        runtime.thread_stack_size(STACK).max_blocking_threads(self.limits.helpers);
        runtime.on_thread_park(move || *parked.lock() = None);
        runtime.on_thread_unpark(move || *woken.lock() = Some(Instant::now()));
        let name = self.name;
        let main = Arc::clone(&self.main);
        let run = move || match runtime.enable_all().build() {
            // `main` is called inside the task set, because it may spawn tasks immediately.
            Ok(runtime) => LocalSet::new().block_on(&runtime, async { main(queue).await }),
            Err(error) => tracing::error!(%error, "failed to start a {name} thread"),
        };
        std::thread::Builder::new().name(name.to_owned()).stack_size(STACK).spawn(run)?;
        Ok(Thread { jobs, running, load: Load::default() })
    }
}

impl<J> Thread<J> {
    /// Whether the thread is in the middle of long work, and its number of jobs.
    fn occupancy(&self) -> (bool, usize) {
        let is_busy = self.running.lock().is_some_and(|since| since.elapsed() > BUSY_AFTER);
        (is_busy, Arc::strong_count(&self.load) - 1)
    }
}
