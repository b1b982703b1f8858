//! Reads the health check settings of a target group.

use std::ops::RangeInclusive;

use super::input::{Parameters, invalid, parsed, unsupported};
use turnpike_control::wire::Error;
use turnpike_control::wire::query::Form;
use turnpike_model::balancer::{HealthCheck, Protocol, ProtocolVersion};

/// The value of `HealthCheckPort` that means each target's own port.
pub(super) const TRAFFIC_PORT: &str = "traffic-port";
/// AWS's minimums are 5 and 2 seconds.
const INTERVALS: RangeInclusive<u32> = 1..=300;
const TIMEOUTS: RangeInclusive<u32> = 1..=120;
const THRESHOLDS: RangeInclusive<u32> = 2..=10;
const HTTP_CODE: &str = "Matcher.HttpCode";
const GRPC_CODE: &str = "Matcher.GrpcCode";
/// Maximum length of the path, in bytes.
const MAX_PATH: usize = 1024;

/// Reads the health check of a new group with this protocol.
pub(super) fn read(
    form: &Form,
    protocol: Protocol,
    version: ProtocolVersion,
) -> Result<HealthCheck, Error> {
    let (protocol, statuses, timeout) = match protocol.is_http() {
        true => (Protocol::Http, "200", 5),
        false => (Protocol::Tcp, "200-399", 10),
    };
    let interval_seconds = form.integer("HealthCheckIntervalSeconds", INTERVALS)?.unwrap_or(30);
    let is_grpc = version == ProtocolVersion::Grpc;
    let mut check = HealthCheck {
        protocol,
        port: None,
        path: if is_grpc { HealthCheck::GRPC_PATH } else { "/" }.to_owned(),
        grpc_codes: is_grpc.then(|| parsed(GRPC_CODE, "12")).transpose()?,
        matcher: parsed("Matcher", statuses)?,
        interval_seconds,
        timeout_seconds: interval_seconds.min(timeout),
        healthy_threshold: 5,
        unhealthy_threshold: 2,
    };
    apply(form, &mut check)?;
    Ok(check)
}

/// Applies the settings that a call has.
pub(super) fn apply(form: &Form, check: &mut HealthCheck) -> Result<(), Error> {
    if form.flag("HealthCheckEnabled")? == Some(false) {
        let advice = "For a backend without a health endpoint, set HealthCheckProtocol to TCP.";
        return Err(unsupported("disabled health checks", advice));
    }
    let [matcher, other] =
        if check.grpc_codes.is_some() { [GRPC_CODE, HTTP_CODE] } else { [HTTP_CODE, GRPC_CODE] };
    if form.given(other).is_some() {
        let advice =
            format!("Use {matcher}. gRPC health checks belong to the ProtocolVersion GRPC.");
        return Err(unsupported(format!("{other} in this target group"), &advice));
    }
    let protocol = form.choice("HealthCheckProtocol", &["HTTP", "HTTPS", "TCP"])?;
    check.protocol = protocol.and_then(Protocol::parse).unwrap_or(check.protocol);
    check.port = match form.text("HealthCheckPort") {
        TRAFFIC_PORT => None,
        _ => form.port("HealthCheckPort")?.or(check.port),
    };
    let (path, statuses) = (form.bounded("HealthCheckPath", MAX_PATH)?, form.given(matcher));
    if !check.protocol.is_http() && (path.is_some() || statuses.is_some()) {
        return Err(Error::validation("A TCP health check cannot have a path or a matcher."));
    }
    if let Some(path) = path {
        if !path.starts_with('/') || !path.bytes().all(|it| it.is_ascii_graphic() && it != b'#') {
            let expected = "expected a percent-encoded path that starts with /";
            return Err(invalid("HealthCheckPath", &path, expected));
        }
        check.path = path;
    }
    if let Some(statuses) = statuses {
        match &mut check.grpc_codes {
            Some(codes) => *codes = parsed(matcher, statuses)?,
            None => check.matcher = parsed(matcher, statuses)?,
        }
    }
    for (name, range, value) in [
        ("HealthCheckIntervalSeconds", INTERVALS, &mut check.interval_seconds),
        ("HealthCheckTimeoutSeconds", TIMEOUTS, &mut check.timeout_seconds),
        ("HealthyThresholdCount", THRESHOLDS, &mut check.healthy_threshold),
        ("UnhealthyThresholdCount", THRESHOLDS, &mut check.unhealthy_threshold),
    ] {
        *value = form.integer(name, range)?.unwrap_or(*value);
    }
    if check.timeout_seconds > check.interval_seconds {
        return Err(Error::validation(format!(
            "The health check timeout of {} s must not exceed the interval of {} s.",
            check.timeout_seconds, check.interval_seconds
        )));
    }
    Ok(())
}
