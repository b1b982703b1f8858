//! The responses of a healthy backend, and what each fault of the matrix does to them.

use std::time::Duration;

use rand::RngExt;
use rand::rngs::SmallRng;
use turnpike_observe::served::{Content, Served};

/// The names of the routes, and their shares of the requests.
pub(super) const ROUTES: [(&str, f64); 3] =
    [("GET /list", 0.6), ("GET /item", 0.35), ("GET /rare", 0.05)];
/// The route on which callers often ask for missing items.
const ITEM: usize = 1;
const RARE: usize = 2;
/// The timeout of the integrations. It is longer than a step.
const TIMEOUT: Duration = Duration::from_secs(180);

/// An integration's error.
pub(super) fn error(status: u16) -> Served {
    Served { status, has_error: true, integration_failed: status >= 500, ..Served::default() }
}

/// A rejection by the gateway.
pub(super) fn rejection() -> Served {
    Served { status: 403, is_from_gateway: true, ..Served::default() }
}

/// Draws a response. Latencies are log-logistic: p99 is six times the median.
pub(super) fn healthy(random: &mut SmallRng, route: usize) -> Served {
    let rank = random.random::<f64>();
    let latency = Some(Duration::from_secs_f64(0.02 * (rank / (1.0 - rank)).powf(0.39)));
    match random.random::<f64>() {
        ..0.01 => error(500),
        ..0.3 if route == ITEM => error(404),
        _ => Served { status: 200, content: Content::Json, latency, ..Served::default() },
    }
}

/// The canary's response in the place of `served`.
pub(super) fn faulty(fault: &str, random: &mut SmallRng, route: usize, served: Served) -> Served {
    let is_some = random.random::<f64>() < 0.3;
    let is_success = served.status == 200;
    let delayed = |factor: u32| Served { latency: served.latency.map(|it| it * factor), ..served };
    let (applies, changed) = match fault {
        "none" => (false, served),
        "201" => (is_success, Served { status: 201, ..served }),
        "500" => (true, error(500)),
        "some-500" => (is_some, error(500)),
        "rare-500" => (route == RARE, error(500)),
        "hidden-500" => (true, Served { status: 200, ..error(500) }),
        "401" => (true, error(401)),
        "404" => (true, error(404)),
        "429" => (true, error(429)),
        "404-to-401" => (served.status == 404, error(401)),
        "redirect" => (is_success, Served { status: 302, ..served }),
        "empty" => (is_success, Served { content: Content::Empty, ..served }),
        "html" => (is_success, Served { content: Content::Html, ..served }),
        "stall" => (is_success, Served { content: Content::Unfinished, ..served }),
        "cut" => (is_success, error(504)),
        "slow" => (true, delayed(3)),
        "some-slow" => (is_some, delayed(100)),
        "rare-hang" => (route == RARE, Served { latency: Some(TIMEOUT), ..error(504) }),
        "lost" => (route == RARE, Served { is_lost: true, ..rejection() }),
        "needs-key" => (true, rejection()),
        other => panic!("unknown fault {other}"),
    };
    if applies { changed } else { served }
}
