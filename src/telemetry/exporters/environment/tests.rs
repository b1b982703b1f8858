//! Variables and flags, with the destinations and warnings that result from them.

use std::time::Duration;

use super::*;
use crate::delivery::Pacing;
use crate::otlp::{Collector, Transport};

/// Applies `NAME=value` words, in which `~` abbreviates `OTEL_EXPORTER_OTLP_`. Returns the
/// collectors for logs, followed by those for traces.
fn apply(words: &str, traces_to: Option<&str>) -> (OtelEnvironment, Vec<Collector>) {
    let words = words.replace('~', "OTEL_EXPORTER_OTLP_");
    let pairs = words.split_whitespace().filter_map(|word| word.split_once('='));
    let flagged = traces_to.map(|url| TraceDestination::Otlp(url.parse().expect("a URL")));
    let (mut logs, mut traces) = (Vec::new(), Vec::from_iter(flagged));
    let pairs = pairs.map(|(name, value)| (name.into(), value.into()));
    let applied = OtelEnvironment::apply(pairs, &mut logs, &mut traces);
    (applied, collectors(&mut logs, &mut traces).map(|it| it.clone()).collect())
}

fn url(collector: &Collector) -> String {
    let (scheme, path) = match &collector.transport {
        Transport::Grpc => ("grpc", ""),
        Transport::HttpBase(path) | Transport::HttpTarget(path) => ("http", path.as_str()),
    };
    let secure = if collector.origin.secure { "s" } else { "" };
    format!("{scheme}{secure}://{}{path}", collector.origin.authority)
}

/// The sorted names in the warnings, abbreviated like the input.
fn ignored(applied: &OtelEnvironment) -> String {
    let names = applied.warnings.iter().filter_map(|it| it["ignoring ".len()..].split(':').next());
    let mut names: Vec<_> = names.flat_map(|names| names.split(", ")).collect();
    names.sort_unstable();
    names.join(" ").replace("OTEL_EXPORTER_OTLP_", "~")
}

#[test]
fn variables_select_collectors_as_the_specification_defines() {
    for (words, urls, warned) in [
        ("PATH=/bin ~ENDPOINT=", "", ""),
        ("~ENDPOINT=http://c:1", "http://c:1/v1/logs http://c:1/v1/traces", ""),
        ("~ENDPOINT=https://c/a/?k OTEL_LOGS_EXPORTER=NONE", "https://c/a/v1/traces?k", ""),
        ("~TRACES_ENDPOINT=http://c:1", "http://c:1/", ""),
        ("~ENDPOINT=http://c ~LOGS_ENDPOINT=http://d/x/", "http://d/x/ http://c/v1/traces", ""),
        ("OTEL_TRACES_EXPORTER=otlp", "http://localhost:4318/v1/traces", ""),
        ("OTEL_LOGS_EXPORTER=otlp ~PROTOCOL=GRPC", "grpc://localhost:4317", ""),
        ("~ENDPOINT=c:1 ~PROTOCOL=grpc ~LOGS_INSECURE=true", "grpc://c:1 grpcs://c:1", ""),
        ("~LOGS_ENDPOINT=https://c ~PROTOCOL=grpc ~INSECURE=true", "grpcs://c", "~INSECURE"),
        ("~LOGS_ENDPOINT=dns:///c:1 ~PROTOCOL=grpc ~INSECURE=1", "grpcs://c:1", "~INSECURE"),
        ("~LOGS_ENDPOINT=http://c ~PROTOCOL=http/json", "http://c/", "~PROTOCOL"),
        ("~LOGS_ENDPOINT=http://c ~CERTIFICATE=/missing", "http://c/", "~CERTIFICATE"),
        ("~ENDPOINT=https://c ~CERTIFICATE=/missing/secret", "", "~CERTIFICATE ~ENDPOINT"),
        ("~ENDPOINT=https://c ~CLIENT_KEY=/dev/null", "", "~CLIENT_KEY ~ENDPOINT"),
        ("~ENDPOINT=http://user:secret@c", "", "~ENDPOINT"),
        ("~LOGS_ENDPOINT=http://c ~HEADERS=secret ~TIMEOUT=5s", "http://c/", "~HEADERS ~TIMEOUT"),
        ("~LOGS_ENDPOINT=http://c ~HEADERS=a=secret%0Ab", "http://c/", "~HEADERS"),
        ("~LOGS_ENDPOINT=http://c ~HEADERS=Content-Length=1", "http://c/", "~HEADERS"),
        (
            "~TRACES_ENDPOINT=http://c OTEL_TRACES_EXPORTER=x",
            "",
            "~TRACES_ENDPOINT OTEL_TRACES_EXPORTER",
        ),
        ("~ENDPOINT=http://c OTEL_SDK_DISABLED=True", "", "~ENDPOINT"),
        ("OTEL_SERVICE_NAME=a OTEL_PROPAGATORS=b3", "", "OTEL_PROPAGATORS OTEL_SERVICE_NAME"),
        ("OTEL_METRICS_EXPORTER=none OTEL_SDK_DISABLED=false", "", ""),
    ] {
        let (applied, collectors) = apply(words, None);
        assert_eq!(collectors.iter().map(url).collect::<Vec<_>>().join(" "), urls, "{words}");
        assert_eq!(ignored(&applied), warned, "{words}");
        assert!(!format!("{applied:?}").contains("secret"), "{applied:?}");
    }
}

#[test]
fn a_flag_takes_precedence_and_gets_no_credentials_of_another_collector() {
    for (words, has_header, warned) in [
        ("", true, ""),
        ("~TRACES_ENDPOINT=https://flag:1/other", true, "~TRACES_ENDPOINT"),
        ("~TRACES_ENDPOINT=https://other:1", false, "~HEADERS ~TRACES_ENDPOINT"),
        ("~TRACES_ENDPOINT=unix:///socket", false, "~HEADERS ~TRACES_ENDPOINT"),
        ("~CERTIFICATE=/missing ~PROTOCOL=grpc", true, "~CERTIFICATE ~PROTOCOL"),
        ("OTEL_TRACES_EXPORTER=none", true, "OTEL_TRACES_EXPORTER"),
        ("OTEL_SDK_DISABLED=true", false, "~HEADERS OTEL_SDK_DISABLED"),
    ] {
        let (applied, found) =
            apply(&format!("~HEADERS=key=secret {words}"), Some("https://flag:1"));
        assert_eq!(found.iter().map(url).collect::<Vec<_>>(), ["https://flag:1"], "{words}");
        assert_eq!((found[0].has_header("key"), &*ignored(&applied)), (has_header, warned));
        assert!(!format!("{found:?}").contains("secret"), "{found:?}");
    }
}

#[test]
fn timeouts_and_batches_are_set_for_each_signal() {
    let words = "~ENDPOINT=http://c ~TIMEOUT=0 ~LOGS_TIMEOUT=9000 OTEL_BLRP_EXPORT_TIMEOUT=7000 \
        OTEL_BSP_SCHEDULE_DELAY=5000 OTEL_BSP_MAX_EXPORT_BATCH_SIZE=64 OTEL_BSP_MAX_QUEUE_SIZE=9";
    let (applied, found) = apply(words, None);
    let seconds = Duration::from_secs;
    assert_eq!(found[0].pacing, Pacing { timeout: seconds(7), ..Pacing::default() });
    assert_eq!(
        found[1].pacing,
        Pacing { gather: seconds(5), timeout: seconds(300), max_weight: 64 }
    );
    assert_eq!(ignored(&applied), "OTEL_BSP_MAX_QUEUE_SIZE");
}

#[test]
fn samplers_are_ratios() {
    for (sampler, argument, expected, warned) in [
        ("always_on", "", Some((1.0, false)), ""),
        ("ParentBased_always_off", "0.5", Some((0.0, true)), "OTEL_TRACES_SAMPLER_ARG"),
        ("parentbased_traceidratio", "0.25", Some((0.25, true)), ""),
        ("traceidratio", "NaN", Some((1.0, false)), "OTEL_TRACES_SAMPLER_ARG"),
        ("jaeger_remote", "", None, "OTEL_TRACES_SAMPLER"),
    ] {
        let words = format!("OTEL_TRACES_SAMPLER={sampler} OTEL_TRACES_SAMPLER_ARG={argument}");
        let (applied, _) = apply(&words, Some("http://flag"));
        assert_eq!(applied.sampling.map(|it| (it.ratio, it.is_parent_based)), expected, "{words}");
        assert_eq!(ignored(&applied), warned, "{words}");
    }
}
