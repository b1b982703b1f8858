//! X-Ray's segment documents, and the daemon that takes them by UDP.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use tokio::net::{UdpSocket, lookup_host};

use crate::delivery::{Exporter, Failure, Receipt};
use turnpike_observe::spans::{Call, ORIGIN, Phase, Sampled};
use turnpike_observe::trace_context::xray_id;

/// The first line of each datagram.
const HEADER: &str = r#"{"format": "json", "version": 1}"#;
/// Maximum length of a segment's name, in characters.
const MAX_NAME: usize = 200;
/// Number of datagrams between two pauses; a whole batch would overflow the daemon's buffer.
const BURST: usize = 16;
/// That pause.
const PAUSE: Duration = Duration::from_millis(1);

/// The X-Ray daemon at `HOST:PORT`.
pub(crate) struct Daemon(pub(crate) String);

impl Exporter<Arc<Sampled>> for Daemon {
    async fn send(&self, requests: &[Arc<Sampled>]) -> Result<Receipt, Failure> {
        // The daemon listens on IPv4 unless it is told otherwise.
        let address = lookup_host(&self.0).await?.min_by_key(SocketAddr::is_ipv6);
        let address = address.ok_or_else(|| {
            Failure::Transient("the host name did not resolve to an address".to_owned(), None)
        })?;
        let any: IpAddr = if address.is_ipv4() {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            Ipv6Addr::UNSPECIFIED.into()
        };
        let socket = UdpSocket::bind((any, 0)).await?;
        socket.connect(address).await?;
        let mut receipt = Receipt::default();
        for burst in requests.chunks(BURST) {
            for request in burst {
                let datagram = format!("{HEADER}\n{}", segment(request));
                if let Err(error) = socket.send(datagram.as_bytes()).await {
                    receipt.rejected += 1;
                    receipt.message = error.to_string();
                }
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(receipt)
    }
}

/// The segment of a request, with a subsegment for each phase.
pub(crate) fn segment(sampled: &Sampled) -> Value {
    let Sampled { place, request, .. } = sampled;
    let mut segment = json!({
        "name": name(&place.service),
        "id": id(sampled.id),
        "trace_id": xray_id(sampled.trace),
        "parent_id": sampled.parent.map(id),
        "start_time": sampled.time.start.as_secs_f64(),
        "end_time": sampled.time.end.as_secs_f64(),
        "origin": ORIGIN,
        "resource_arn": place.arn,
        "http": {
            "request": {
                "url": format!("{}://{}{}", request.scheme, request.host, request.path),
                "method": request.verb,
                "client_ip": request.client,
                "user_agent": request.agent,
            },
            "response": {"status": sampled.status, "content_length": sampled.length},
        },
        "aws": {
            "xray": {"sampling_rule_name": sampled.rule},
            "api_gateway": {
                "account_id": place.account,
                "rest_api_id": place.api,
                "stage": place.stage,
                "request_id": request.id,
            },
        },
        "annotations": {
            "aws:api_id": place.api,
            "aws:api_stage": place.stage,
            "connection_id": request.connection,
        },
        "metadata": {
            "default": {"extended_request_id": request.extended_id, "request_id": request.id},
        },
        "subsegments": sampled.phases.iter().map(|it| subsegment(sampled, it)).collect::<Value>(),
    });
    flag(&mut segment, sampled.status);
    remove_nulls(&mut segment);
    segment
}

fn subsegment(sampled: &Sampled, phase: &Phase) -> Value {
    let mut segment = json!({
        "id": id(phase.id),
        "name": phase.name,
        "start_time": phase.time.start.as_secs_f64(),
        "end_time": phase.time.end.as_secs_f64(),
    });
    if let Some(call) = sampled.call_of(phase) {
        describe(&mut segment, call);
    }
    if let Some(refusal) = sampled.refusal_of(phase) {
        flag(&mut segment, sampled.status);
        segment["cause"] = json!({"exceptions": [{"id": id(phase.id), "type": refusal}]});
    }
    remove_nulls(&mut segment);
    segment
}

/// X-Ray's map shows a backend by the name of the subsegment that calls it.
fn describe(segment: &mut Value, call: &Call) {
    let (namespace, callee) = match (&call.function, &call.service) {
        (Some(function), _) => {
            segment["aws"] = json!({"function_name": function, "operation": "Invoke", "resource_names": [function]});
            ("aws", "Lambda")
        }
        (None, Some(service)) => ("aws", service.as_str()),
        (None, None) => ("remote", call.url.split('/').nth(2).unwrap_or_default()),
    };
    segment["name"] = name(callee).into();
    segment["namespace"] = namespace.into();
    segment["http"] = json!({
        "request": {"url": call.url, "method": call.verb},
        "response": {"status": call.status},
    });
    flag(segment, call.status.unwrap_or_default());
}

fn flag(segment: &mut Value, status: u16) {
    for (flag, statuses) in [("error", 400..500), ("throttle", 429..430), ("fault", 500..1000)] {
        if statuses.contains(&status) {
            segment[flag] = true.into();
        }
    }
}

/// A span ID in X-Ray's format.
pub(crate) fn id(span: u64) -> String {
    format!("{span:016x}")
}

/// X-Ray drops segments whose names have other characters.
fn name(text: &str) -> String {
    let is_allowed = |c: &char| c.is_alphanumeric() || r" _.:/%&#=+\-@".contains(*c);
    text.chars().filter(is_allowed).take(MAX_NAME).collect()
}

fn remove_nulls(value: &mut Value) {
    if let Value::Object(members) = value {
        members.retain(|_, member| !member.is_null());
        members.values_mut().for_each(remove_nulls);
    }
}
