//! Calls without the cluster's credentials, which a quickstart passes on for programs on its machine.
//!
//! Such a program could connect to the emulator itself, so it gains nothing. Its calls never use the
//! cluster's functions or buckets.

use std::net::IpAddr;
use std::sync::Arc;

use actix_web::http::Uri;
use actix_web::web::Payload;

use crate::admission::{self, MAX_BODY};
use crate::routes;
use crate::wire::{self, Response};
use turnpike_assets::s3::Address;
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::wire::{Call, Error};
use turnpike_control::{Audited, Control, request_id};
use turnpike_http::client::http1::Client;
use turnpike_identity::sigv4::Refusal;
use turnpike_mapping::path::decoded;

/// The starts of the paths that emulators serve for themselves.
const CONTROLS: [&str; 5] = ["/moto-api", "/_localstack/", "/_aws/ses", "/_aws/sns/", "/_aws/sqs/"];
/// The paths below the ID of a user pool at which an emulator publishes the pool's keys.
const OF_POOLS: [&str; 2] = [".well-known/jwks.json", ".well-known/openid-configuration"];
/// The headers by which proxies, and the integrations of APIs, show that they call for somebody else.
const OF_PROXIES: [&str; 7] = [
    "forwarded",
    "via",
    "x-amzn-apigateway-api-id",
    "x-forwarded-for",
    "x-forwarded-host",
    "x-forwarded-proto",
    "x-real-ip",
];

/// Whether a request may reach the emulator without credentials.
pub(crate) fn admits(control: &Control, head: &Call) -> bool {
    control.settings.shares_emulator
        && control.settings.edge_port.is_some_and(|port| is_from_this_machine(head, port))
}

/// A browser connects from this machine for any website, and a website can point its name here.
fn is_from_this_machine(head: &Call, port: u16) -> bool {
    let is_loopback = |address: IpAddr| address.to_canonical().is_loopback();
    let local = |url: &str| {
        url.parse::<Uri>().ok().filter(|url| {
            let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
            host.rsplit('.').next() == Some("localhost") || host.parse().is_ok_and(is_loopback)
        })
    };
    let is_for_website = match head.header("origin").or(head.header("referer")) {
        Some(page) => local(page).is_none(),
        None => head.header("sec-fetch-site") == Some("cross-site"),
    };
    head.source_ip.is_some_and(is_loopback)
        && local(&wire::host(head)).is_some_and(|host| host.port_u16().unwrap_or(80) == port)
        && !is_for_website
        && OF_PROXIES.iter().all(|name| head.header(name).is_none())
}

/// Whether the cluster cannot have issued an access key. A deleted or expired key must keep failing.
pub(crate) fn is_dummy(control: &Control, key: &str) -> bool {
    let looks_issued = key.len() == 20 && matches!(key.get(..4), Some("AKIA" | "ASIA"));
    !key.is_empty()
        && (!looks_issued || key.ends_with("EXAMPLE"))
        && control.iam.credentials(key, None).is_err()
}

/// Adds the remedy to the rejection of a call that the emulator itself would accept.
pub(crate) fn with_remedy(error: &Error) -> Error {
    let (status, code, message) = error.parts();
    let message = format!(
        "{}. To call the emulator without the cluster's credentials, use the variables from \
         `turnpike env --aws-endpoint URL`.",
        message.trim_end_matches('.')
    );
    Error::told(status, code, message)
}

/// A request without a signature that an emulator serves.
pub(crate) enum Anonymous {
    /// One of the emulator's own routes.
    Route,
    /// The read of an object in this bucket. The emulator decides whether the object is public.
    Read(String),
}

impl Anonymous {
    /// Classifies a request by its head.
    pub(crate) fn of(head: &Call) -> Option<Self> {
        let path = routes::s3_path(head);
        // moto takes any URL with this text for a presigned one.
        let has_signature =
            [&path, &head.query].iter().any(|it| decoded(it).contains("Signature="));
        if has_signature || head.header("authorization").is_some() || head.scope().is_some() {
            return None;
        }
        let Address { bucket, key, .. } = Address::parse(&path, None).ok()?;
        let reads = matches!(&*head.method, "GET" | "HEAD") && !key.is_empty();
        let is_of_pool = reads && bucket.contains('_') && OF_POOLS.contains(&&*key);
        if is_of_pool || CONTROLS.iter().any(|start| path.starts_with(start)) {
            return Some(Self::Route);
        }
        let is_name = bucket.bytes().all(|it| it.is_ascii_alphanumeric() || b".-".contains(&it));
        (reads && is_name).then_some(Self::Read(bucket))
    }

    /// Passes the request on unsigned. `None` leaves the request to the cluster, with its body unread.
    pub(crate) async fn relay(
        self,
        control: &Control,
        client: &Client,
        head: &Call,
        payload: &mut Payload,
    ) -> Option<Result<Response, Error>> {
        if !admits(control, head) {
            return matches!(self, Self::Route).then(|| Err(with_remedy(&Refusal::Missing.into())));
        }
        let endpoint = control.aws.endpoint("s3", &control.settings.region).ok();
        let endpoint = endpoint.filter(|it| it.is_emulator())?;
        let send = async |call: &Call| {
            let mut call = wire::outgoing(call, Arc::clone(&endpoint.origin))?;
            call.target.insert_str(0, &endpoint.base);
            wire::send(client, "the emulator", call).await
        };
        if let Self::Read(bucket) = self {
            // Paths such as /restapis/ID look like objects too.
            let probe =
                Call { method: "HEAD".to_owned(), path: format!("/{bucket}"), ..Call::default() };
            if routes::has_bucket(&control.catalog, head) || send(&probe).await.ok()?.status == 404
            {
                return None;
            }
            return Some(send(&admission::plain(head, "s3")).await);
        }
        let relayed = async {
            let body =
                control.bodies.read(payload, head, Expected::new(Format::Opaque, MAX_BODY)).await?;
            send(&Call { body, ..admission::plain(head, "") }).await
        };
        let changes = !matches!(&*head.method, "GET" | "HEAD" | "OPTIONS");
        let audited =
            changes.then(|| Audited::own("CallEmulator", &head.method, head.path.clone()));
        Some(control.audited((head, request_id()), audited, relayed).await)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::needs::tests::call;

    #[test]
    fn only_programs_and_pages_of_this_machine_are_local() {
        for (peer, headers, expected) in [
            ("127.0.0.1", "host: 127.0.0.1:4566", true),
            ("::1", "host: [::1]:4566", true),
            ("127.0.0.1", "host: b.localhost:4566\norigin: http://localhost:3000", true),
            ("192.0.2.1", "host: localhost:4566", false),
            ("127.0.0.1", "host: localhost:9000", false),
            ("127.0.0.1", "host: localhost.example:4566", false),
            ("127.0.0.1", "host: localhost:4566\norigin: null", false),
            ("127.0.0.1", "host: localhost:4566\nreferer: http://a.example/.localhost", false),
            ("127.0.0.1", "host: localhost:4566\nsec-fetch-site: cross-site", false),
            ("127.0.0.1", "host: localhost:4566\nx-forwarded-for: 127.0.0.1", false),
        ] {
            let head = Call { source_ip: peer.parse().ok(), ..call(&format!("GET /\n{headers}")) };
            assert_eq!(is_from_this_machine(&head, 4566), expected, "{peer} {headers}");
        }
    }
}
