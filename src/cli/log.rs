//! The log: on standard error, as text for a person and as JSON for a machine.

use std::io::IsTerminal;

use tracing_subscriber::EnvFilter;
use tracing_subscriber::field::MakeExt;
use tracing_subscriber::fmt::format::debug_fn;

use super::output;

/// Starts logging. `RUST_LOG` says what is logged, for example `turnpike=debug`; without it
/// `default` does.
pub(super) fn start(default: &str) {
    let asked = std::env::var(EnvFilter::DEFAULT_ENV).ok();
    let filter =
        asked.and_then(|asked| EnvFilter::try_new(without_raft(&with_crates(&asked))).ok());
    let filter = filter.unwrap_or_else(|| EnvFilter::new(without_raft(default)));
    let builder = tracing_subscriber::fmt().with_env_filter(filter).with_writer(std::io::stderr);
    let started = if std::io::stderr().is_terminal() {
        let fields = debug_fn(|out, field, value| {
            let text = match field.name() {
                "message" => format!("{value:?}"),
                name => format!("{name}={value:?}"),
            };
            out.write_str(&output::lines([text]))
        });
        builder.fmt_fields(fields.delimited(" ")).try_init()
    } else {
        builder.json().flatten_event(true).try_init()
    };
    // A second start, in a test, keeps the first.
    drop(started);
    // A panic is an event like others: one line, and JSON for a machine.
    let unlogged = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        if !tracing::enabled!(tracing::Level::ERROR) {
            return unlogged(panic);
        }
        let place = panic.location().map(ToString::to_string).unwrap_or_default();
        let what = panic.payload_as_str().unwrap_or("of an unknown kind");
        let what = what.lines().collect::<Vec<_>>().join(" ");
        let thread = std::thread::current().name().unwrap_or_default().to_owned();
        match std::backtrace::Backtrace::capture() {
            trace if trace.status() == std::backtrace::BacktraceStatus::Captured => {
                tracing::error!(place, thread, %trace, "panic: {what}");
            }
            _ => tracing::error!(place, thread, "panic: {what}"),
        }
    }));
}

/// Modules that became crates of their own, by the names that filters may still have for them:
/// `turnpike::traffic` is `turnpike_traffic`.
fn with_crates(filter: &str) -> String {
    const CRATES: [&str; 10] = [
        "catalog",
        "cli",
        "control",
        "functions",
        "identity",
        "mapping",
        "model",
        "node",
        "observe",
        "traffic",
    ];
    let filter = CRATES.iter().fold(filter.to_owned(), |filter, name| {
        filter.replace(&format!("turnpike::{name}"), &format!("turnpike_{name}"))
    });
    // These crates were part of `turnpike_services`.
    let services = filter.split(',').filter_map(|it| it.strip_prefix("turnpike_services"));
    let added = services.flat_map(|rest| {
        ["apigateway", "assets", "lambda"].map(|name| format!("turnpike_{name}{rest},"))
    });
    added.chain([filter.clone()]).collect()
}

/// Turns openraft's log off unless the filter names it. openraft logs every failed request, several
/// times a second for a dead member; the node logs such a member once, and also when Raft stops.
fn without_raft(filter: &str) -> String {
    if filter.contains("openraft") { filter.to_owned() } else { format!("{filter},openraft=off") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_of_the_first_release_find_their_modules() {
        for (asked, expected) in [
            ("turnpike=debug", "turnpike=debug"),
            ("info,turnpike::traffic::stage=trace", "info,turnpike_traffic::stage=trace"),
            ("turnpike::node=debug,access=off", "turnpike_node=debug,access=off"),
            (
                "turnpike_services::s3",
                "turnpike_apigateway::s3,turnpike_assets::s3,turnpike_lambda::s3,turnpike_services::s3",
            ),
        ] {
            assert_eq!(with_crates(asked), expected);
        }
    }
}
