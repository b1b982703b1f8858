//! Custom domain names: whom their handshakes let in, and where their paths lead.

use std::borrow::Cow;

use http::StatusCode;

use super::address::{Address, of_host, of_other};
use super::target;
use crate::execute::state::{Context, Form};
use crate::message::{Refusal, Request, TlsClient};
use crate::stage::{BasePaths, CompiledStage, Destination, DomainNames, Side};
use turnpike_observe::per_thread::Local;

/// Finds the API, the stage and the path that host and path of a request name, in any form. If the
/// host is a custom domain name, `base_paths` gets its mappings. Without a `context`, only public
/// domain names are found.
pub(crate) fn find<'a>(
    names: &DomainNames,
    request: &'a Request,
    context: Option<&Context>,
    base_paths: &'a mut Option<Local<BasePaths>>,
) -> Result<Address<'a>, Refusal> {
    let (host, path) = (&request.host, request.uri.path());
    if let Some(address) = of_host(host, path) {
        return Ok(address);
    }
    *base_paths = names.find_locally(host, || endpoint(context?));
    let mut form = Form::DomainName;
    if base_paths.is_none() {
        if let Some(address) = of_other(names, host, path) {
            return Ok(address);
        }
        (*base_paths, form) =
            (names.of_any_host().filter(|_| !names.is_private(host)), Form::AnyHost);
    }
    let address = mapped(base_paths.as_ref().ok_or_else(|| unknown(names, host))?, request)?;
    Ok(Address { form, ..address })
}

/// The ID of the VPC endpoint through which a caller reaches private domain names.
fn endpoint(context: &Context) -> Option<&str> {
    context.private_network().filter(|_| !context.is_excluded())?.endpoint.as_deref()
}

/// Rejects a request that names no API. Only operators see the reason.
#[cold]
fn unknown(names: &DomainNames, host: &str) -> Refusal {
    Refusal::forbidden(match names.is_private(host) {
        true => {
            "the domain name is private, and has no access association for the caller; \
            associate the VPC endpoint ID that --private-network gives the caller's network"
        }
        false => "neither the host nor the path identifies an API",
    })
}

/// Rejects a stage that was deployed before its API became private. Only the requests of private
/// deployments are checked against the policy of a private domain name.
#[cold]
pub(super) fn check_private(stage: &CompiledStage) -> Result<(), Refusal> {
    match [Side::Base, Side::Canary].into_iter().all(|side| stage.deployed(side).is_private) {
        true => Ok(()),
        false => Err(Refusal::forbidden(
            "the domain name is private, but the stage serves a public deployment; deploy the API \
             with the endpoint type PRIVATE",
        )),
    }
}

/// Resolves a request to a custom domain name by its routing rules and base path mappings.
fn mapped<'a>(base_paths: &'a BasePaths, request: &'a Request) -> Result<Address<'a>, Refusal> {
    check_connection(base_paths, request)?;
    match base_paths.route(request) {
        Some(Destination { path, .. }) if !has_one_reading(path) => {
            Err(Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request"))
        }
        Some(Destination { api, stage, path }) => {
            Ok(Address { api: Cow::Borrowed(api), stage, path, form: Form::DomainName })
        }
        None => Err(Refusal::forbidden(
            "no routing rule or API mapping of the domain name matches the request",
        )),
    }
}

/// Whether what follows a base path is a valid path itself. A base path that ends within a segment
/// can leave a dot segment that the whole path did not have: `/orders../x`.
fn has_one_reading(rest: &str) -> bool {
    rest.is_empty() || rest.starts_with('/') || target::is_path(&format!("/{rest}"))
}

/// Refuses requests on connections that the domain name does not accept.
///
/// The handshake was for the domain name whose trust store has verified the caller's certificate.
/// On a connection for another one, the certificate says nothing.
fn check_connection(base_paths: &BasePaths, request: &Request) -> Result<(), Refusal> {
    let client = request.client.as_deref();
    let is_for_another = client.is_some_and(|client| !client.asked_for(&request.host));
    if is_for_another && (base_paths.needs_certificate() || base_paths.is_strict()) {
        return Err(misdirected(client));
    }
    if base_paths.needs_certificate() {
        let Some(certificate) = request.certificate() else {
            return Err(Refusal::forbidden(
                "the domain name requires mutual TLS, but the caller sent no certificate",
            ));
        };
        // Connections may last longer than the certificates that they began with.
        if certificate.has_expired(request.arrived) {
            return Err(Refusal::forbidden("the caller's certificate has expired"));
        }
    }
    Ok(())
}

/// The refusal of a request on a connection that was opened for another host
/// (docs/internals/aws/certificates.md#connections-for-another-host).
fn misdirected(client: Option<&TlsClient>) -> Refusal {
    let refusal = Refusal::forbidden(
        "the connection was opened for another host, which is not allowed for a domain name with \
         mutual TLS or strict access mode",
    );
    match client.is_some_and(TlsClient::shares_connections) {
        true => refusal.reworded(StatusCode::MISDIRECTED_REQUEST, "Misdirected Request"),
        false => refusal,
    }
}

#[cfg(test)]
mod tests {
    use std::rc::Rc;
    use std::time::Duration;

    use http::Method;
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};
    use uuid::Uuid;

    use super::*;
    use crate::message::{Head, Peer, Via};
    use turnpike_http::{Body, Headers, RequestUri};

    /// A request to `a.example` that arrives in 2026.
    fn request(client: Option<TlsClient>) -> Request {
        let head = Head {
            id: Uuid::nil(),
            extended: [0; 11],
            arrived: Duration::from_secs(1_767_225_600),
            method: Method::GET,
            uri: RequestUri::parse("/pets").expect("a URI"),
            host: "a.example".into(),
            headers: Headers::default(),
            peer: Peer::Test,
            via: Via::Direct,
            port: 443,
            secure: client.is_some(),
            client: client.map(Rc::new),
        };
        Request::new(head, Body::Empty)
    }

    /// A certificate that expires at the end of a year.
    fn certificate(year: i32) -> Vec<u8> {
        let mut parameters = CertificateParams::new(Vec::new()).expect("parameters");
        parameters.not_after = date_time_ymd(year, 12, 31);
        let key = KeyPair::generate().expect("a key");
        parameters.self_signed(&key).expect("a certificate").der().to_vec()
    }

    #[test]
    fn a_domain_name_accepts_connections_that_were_opened_for_it() {
        let (old, good) = (certificate(2024), certificate(2030));
        let client = |host, certificate: Option<&Vec<u8>>| {
            Some(TlsClient::new(Some(host), certificate.map(Vec::as_slice)))
        };
        let with_http2 = |client: Option<TlsClient>| client.map(TlsClient::with_http2);
        let (own, other) = ("A.example", "b.example");
        // The answers of a domain name that asks for nothing, for strict access, for certificates.
        for (case, client, expected) in [
            ("without TLS", None, [0, 0, 403]),
            ("no certificate", client(own, None), [0, 0, 403]),
            ("a certificate", client(own, Some(&good)), [0, 0, 0]),
            ("one that has expired since", client(own, Some(&old)), [0, 0, 403]),
            ("another host", client(other, Some(&good)), [0, 403, 403]),
            ("HTTP/2", with_http2(client(own, Some(&good))), [0, 0, 0]),
            ("HTTP/2, another host", with_http2(client(other, Some(&good))), [0, 421, 421]),
        ] {
            let request = request(client);
            let asking = [(false, false), (false, true), (true, false)];
            let found = asking.map(|(needs_certificate, is_strict)| {
                let base_paths = BasePaths::asking(needs_certificate, is_strict);
                let refusal = check_connection(&base_paths, &request).err();
                refusal.map_or(0, |refusal| refusal.status.as_u16())
            });
            assert_eq!(found, expected, "{case}");
        }
    }
}
