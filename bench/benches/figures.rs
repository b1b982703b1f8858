//! Recording a request in the figures of a stage's side, by one thread and by several at once.

use std::time::Duration;

use divan::{Bencher, black_box};
use turnpike_observe::served::Served;
use turnpike_observe::side_figures::SideRecorder;

fn main() {
    divan::main();
}

/// All threads have the same latency, and so the same counter.
#[divan::bench(threads = [1, 2, 8])]
fn record(bencher: Bencher<'_, '_>) {
    let recorder = SideRecorder::default();
    let latency = Duration::from_micros(20_500);
    let served = Served { status: 200, latency: Some(latency), ..Served::default() };
    bencher.bench(|| recorder.record(black_box(served)));
}

/// A request that has failed in every way.
#[divan::bench]
fn record_failure(bencher: Bencher<'_, '_>) {
    let recorder = SideRecorder::default();
    let served =
        Served { status: 502, integration_failed: true, counted: 0xff, ..Served::default() };
    bencher.bench(|| recorder.record(black_box(served)));
}

/// What is read for each exchange between nodes.
#[divan::bench]
fn read(bencher: Bencher<'_, '_>) {
    let recorder = SideRecorder::default();
    bencher.bench(|| recorder.read());
}
