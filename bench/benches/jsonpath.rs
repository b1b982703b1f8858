//! JSONPath on a parsed body of 1 KB.

use std::borrow::Cow;

use divan::Bencher;
use serde_json::Value;
use turnpike_mapping::jsonpath::Path;

/// The same allocator as a node's.
#[cfg(feature = "jemalloc")]
#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

fn main() {
    divan::main();
}

/// Members by name, down to one value.
#[divan::bench]
fn definite(bencher: Bencher<'_, '_>) {
    find(bencher, "$.customer.address.city");
}

/// All members with a name, at any depth.
#[divan::bench]
fn deep(bencher: Bencher<'_, '_>) {
    find(bencher, "$..price");
}

/// Items that satisfy a filter.
#[divan::bench]
fn filtered(bencher: Bencher<'_, '_>) {
    find(bencher, "$.items[?(@.price < 10 && @.quantity > 1)].sku");
}

/// Parsing a path.
#[divan::bench]
fn parsed() -> Path {
    Path::parse(divan::black_box("$.customer.address.city")).expect("a path")
}

fn find(bencher: Bencher<'_, '_>, path: &str) {
    let body: Value = serde_json::from_str(include_str!("data/order.json")).expect("JSON");
    let path = Path::parse(path).expect("a path");
    bencher
        .bench_local(|| path.find(divan::black_box(&body)).map(|found| found.map(Cow::into_owned)));
}
