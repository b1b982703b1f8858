//! Carries what requests have measured to whoever makes CloudWatch's statistics of it. Each thread
//! appends to a list of its own, whose lock only the collector shares, for the moment of a swap.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use foldhash::HashMap;
use parking_lot::Mutex;

use super::metrics::{SAMPLES_DROPPED, counter_of};

/// Maximum number of samples of one thread that wait for the collector.
const MAX_WAITING: usize = 1 << 20;
/// The value of what was not measured.
pub const ABSENT: u32 = u32::MAX;

type Waiting = Arc<Mutex<Lists>>;

/// The samples of one thread.
#[derive(Default)]
struct Lists {
    /// By the address of their source. So a sample does not write its source's reference count,
    /// which all threads share.
    by_source: HashMap<usize, List>,
    samples: usize,
}

/// A source, and the values of its samples.
pub type List = (Arc<Source>, Vec<[u32; 7]>);

static IS_ON: AtomicBool = AtomicBool::new(false);
static THREADS: Mutex<Vec<Waiting>> = Mutex::new(Vec::new());

thread_local! {
    static WAITING: Waiting = {
        let waiting = Waiting::default();
        THREADS.lock().push(Arc::clone(&waiting));
        waiting
    };
}

/// What a value of a sample is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Measure {
    /// A number of requests or messages.
    Requests,
    /// 1 if the caller was at fault, else 0.
    ClientErrors,
    /// 1 if anybody else was, else 0.
    ServerErrors,
    /// Any other number.
    Count,
    /// The time that the caller has waited, in microseconds.
    Latency,
    /// Any other time, in microseconds.
    Time,
    /// A size in bytes.
    Bytes,
}

/// A method, a route or a function, as CloudWatch names it.
pub struct Source {
    /// Such as `AWS/ApiGateway`.
    pub namespace: &'static str,
    /// The names of a sample's values, in their order.
    pub metrics: &'static [(&'static str, Measure)],
    /// Each set of dimensions that its samples count for.
    pub dimensions: Vec<Vec<(&'static str, String)>>,
    /// The API's ID and name, and the stage, unless it is a function.
    pub stage: Option<[String; 3]>,
}

/// What one request has measured.
pub struct Sample {
    /// Where.
    pub source: Arc<Source>,
    /// The values of the source's metrics, or [`ABSENT`].
    pub values: [u32; 7],
}

/// Says that somebody collects samples.
pub fn switch_on() {
    IS_ON.store(true, Relaxed);
}

/// Whether samples are wanted.
#[inline]
pub fn is_on() -> bool {
    IS_ON.load(Relaxed)
}

/// A duration as a value.
#[inline]
pub fn micros(duration: Option<Duration>) -> u32 {
    duration.map_or(ABSENT, |duration| duration.as_micros().min((ABSENT - 1).into()) as u32)
}

/// Hands a sample to the collector, or drops and counts it if that has fallen behind.
pub fn record(sample: Sample) {
    record_for(&sample.source, sample.values);
}

/// Like [`record`], without a clone of the source.
pub fn record_for(source: &Arc<Source>, values: [u32; 7]) {
    WAITING.with(|waiting| match &mut *waiting.lock() {
        Lists { by_source, samples: samples @ ..MAX_WAITING } => {
            let list = by_source.entry(Arc::as_ptr(source).addr());
            list.or_insert_with(|| (Arc::clone(source), Vec::new())).1.push(values);
            *samples += 1;
        }
        _ => counter_of(SAMPLES_DROPPED).increment(1),
    });
}

/// Takes the samples of all threads, in one list for each source.
pub fn take_lists() -> Vec<List> {
    let mut taken = Vec::new();
    THREADS.lock().retain(|waiting| {
        let is_alive = Arc::strong_count(waiting) > 1;
        taken.push(std::mem::take(&mut *waiting.lock()).by_source);
        is_alive
    });
    let mut all = taken.pop().unwrap_or_default();
    for (address, (source, mut values)) in taken.into_iter().flatten() {
        all.entry(address).or_insert((source, Vec::new())).1.append(&mut values);
    }
    all.into_values().collect()
}
