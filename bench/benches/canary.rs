//! Choosing the side of a canary for a request.

use divan::Bencher;
use turnpike_model::id::{ApiId, StageName};
use turnpike_traffic::stage::Split;

/// The same allocator as a node's.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() {
    divan::main();
}

fn split() -> Split {
    Split::new(12.34, &ApiId::new("a1b2c3d4e5"), &StageName::new("prod"))
}

/// By itself, as at AWS.
#[divan::bench]
fn drawn(bencher: Bencher<'_, '_>) {
    let split = split();
    bencher.bench_local(|| divan::black_box(&split).draw());
}

/// By a value of the caller's, as long as an API key.
#[divan::bench]
fn sticky(bencher: Bencher<'_, '_>) {
    let split = split();
    let key = b"Zq3tX8vB1nM5kL7pR2sD4fG6hJ9wE0yUcA1iO3xT";
    bencher.bench_local(|| divan::black_box(&split).side_of(divan::black_box(key)));
}
