//! Measures and reports the time and size of web pages.

use std::time::Instant;

use anyhow::{Context as _, ensure};
use reqwest::RequestBuilder;
use serde_json::{Value, json};

use crate::output::{self, Format};
use crate::table;
use crate::values::{quantile, round};

/// Sends a request `rounds` times, one at a time, and returns the page's row.
pub(crate) async fn measure(
    page: &str,
    request: &RequestBuilder,
    rounds: u32,
) -> anyhow::Result<Value> {
    let (mut times, mut bytes) = (Vec::new(), 0);
    for _ in 0..rounds {
        let began = Instant::now();
        let response = request.try_clone().context("can't repeat the request")?.send().await?;
        ensure!(response.status() == 200, "{page} responded with {}", response.status());
        bytes = response.bytes().await?.len();
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    times.sort_by(f64::total_cmp);
    let [median, most] = [0.5, 1.0].map(|share| round(quantile(&times, share)));
    Ok(json!({"page": page, "median_ms": median, "max_ms": most, "bytes": bytes}))
}

/// Prints the rows that [`measure`] returned.
pub(crate) fn print(all: &[Value], format: Format) {
    let head = ["page", "median_ms", "max_ms", "bytes"];
    let row = |it: &Value| head.map(|name| it[name].to_string().replace('"', "`")).to_vec();
    output::print(&match format {
        Format::Json => json!(all).to_string(),
        Format::Table => table::render(&head, &all.iter().map(row).collect::<Vec<_>>()),
    });
}
