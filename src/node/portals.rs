//! Takes the requests for portals' host names off a listener, before any other route sees them.

use std::io::ErrorKind;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::sync::Arc;

use actix_http::HttpMessage;
use actix_http::error::PayloadError;
use actix_web::body::BoxBody;
use actix_web::http::header::{COOKIE, HOST, HeaderMap, HeaderName, HeaderValue};
use actix_web::http::uri::Authority;
use actix_web::http::{Method, StatusCode};
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;
use futures_util::future::ready;

use super::portal_threads::{PortalThreads, busy};
use super::shared::Shared;
use turnpike_control::Settings;
use turnpike_http::memory::{self, Holder};
use turnpike_http::server::{Admission, Application, Caller, Shedder, Via};
use turnpike_model::portal_site::parse_default_host;
use turnpike_observe::metrics::count_portal_request;
use turnpike_portal::{Address, Directory, Request, Response};

/// Tells browsers to use only TLS for a year.
const STRICT_TRANSPORT: &str = "max-age=31536000";
const USE_HTTPS: &str = "Use HTTPS. If a proxy terminates TLS, it must send X-Forwarded-Proto, or the \
                         portal needs the tag turnpike:tls=proxy.";

/// The portals of a node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Sites {
    directory: Directory,
    threads: Arc<PortalThreads>,
    settings: Arc<Settings>,
    /// Whether the node serves APIs and portals over TLS itself.
    has_tls: bool,
}

impl Sites {
    pub(super) fn new(shared: &Shared, has_tls: bool) -> Self {
        Self {
            directory: shared.portals.clone(),
            threads: Arc::new(PortalThreads::new(shared.clone())),
            settings: Arc::new(shared.control.settings.clone()),
            has_tls,
        }
    }

    /// An application that serves portals, and passes all other hosts to `other`.
    pub(super) fn served_before(self, other: Application, is_secure: bool) -> Application {
        Rc::new(move |request| {
            let Some((address, authority)) = self.find(&request) else { return other(request) };
            let sites = self.clone();
            Box::pin(async move {
                let response = match Shedder::admit() {
                    Admission::Admit => sites.serve(address, request, &authority, is_secure).await,
                    rejected => {
                        // A rejection that is delayed must not hold the request's memory.
                        drop(request);
                        rejected.rejection().await;
                        busy()
                    }
                };
                count_portal_request(response.status.as_u16());
                convert(response)
            })
        })
    }

    /// An application for operators that rejects portals' default names. It accepts custom names,
    /// because a publisher could otherwise lock operators out by claiming the name that they use.
    pub(super) fn rejected_before(self, other: Application) -> Application {
        Rc::new(move |request| match self.find(&request) {
            Some((_, it)) if parse_default_host(&it.host().to_ascii_lowercase()).is_some() => {
                let message = "This port does not serve portals. Use the gateway's port.";
                Box::pin(ready(convert(Response::plain(StatusCode::NOT_FOUND, message))))
            }
            _ => other(request),
        })
    }

    /// Serves a request. A site with an `https` address is served only over TLS.
    async fn serve(
        &self,
        address: Address,
        request: actix_http::Request,
        authority: &Authority,
        is_secure: bool,
    ) -> Response {
        let reported = request.extensions().get::<Caller>().and_then(|it| it.is_secure);
        let own = self.secure_origin(&address);
        let is_secure = reported.unwrap_or_else(|| {
            let claimed = own.as_ref().and_then(|_| claims_tls(request.headers(), authority));
            is_secure || claimed.unwrap_or_else(|| self.directory.has_tls_proxy(&address))
        });
        if let Some(own) = own.as_ref().filter(|_| !is_secure) {
            let target = request.uri().path_and_query().map_or("/", |it| it.as_str());
            return Response::plain(StatusCode::PERMANENT_REDIRECT, USE_HTTPS)
                .with_header("location", &format!("{own}{target}"));
        }
        let response = match read(request, authority, is_secure).await {
            Ok(request) => self.page(address, request).await,
            Err(rejection) => rejection,
        };
        match own {
            Some(_) => response.with_header("strict-transport-security", STRICT_TRANSPORT),
            None => response,
        }
    }

    /// The origin of a site's address, if that has TLS.
    fn secure_origin(&self, address: &Address) -> Option<String> {
        let (portal, slot, domain) = address.site()?;
        let own = self.settings.portal_address(portal, slot, domain);
        // Otherwise, the scheme of a custom domain name is only a guess.
        let is_known = self.settings.public_url.is_some() || self.has_tls;
        (is_known && own.scheme == "https").then(|| own.to_string())
    }

    /// Renders a page, and charges it to its visitor until it is sent.
    async fn page(&self, address: Address, request: Request) -> Response {
        let holder =
            if request.via == Via::Unnamed { Holder::TRUSTED } else { request.client.into() };
        let mut response = self.threads.serve(address, request, holder).await;
        let Some(body) = memory::hold(holder, response.body) else { return busy() };
        response.body = body;
        response
    }

    /// The authority in the target takes precedence over the header, as it does for APIs.
    fn find(&self, request: &actix_http::Request) -> Option<(Address, Authority)> {
        let named = || Authority::try_from(request.headers().get_all(HOST).last()?.as_bytes()).ok();
        let authority = request.uri().authority().cloned().or_else(named)?;
        Some((self.directory.find(authority.host())?, authority))
    }
}

/// Whether the client used TLS according to its headers, if they tell. Without this, a redirect behind
/// a proxy that is not trusted would never end. A client that lies exposes only its own request, and
/// no page can make a browser send these headers.
fn claims_tls(headers: &HeaderMap, authority: &Authority) -> Option<bool> {
    if let Some(scheme) = headers.get("x-forwarded-proto") {
        return Some(scheme.as_bytes().eq_ignore_ascii_case(b"https"));
    }
    // Browsers send fetch metadata only to `https` addresses and to their own machine.
    let is_local = authority.host().trim_end_matches('.').ends_with(".localhost");
    (headers.contains_key("sec-fetch-site") && !is_local).then_some(true)
}

#[expect(clippy::result_large_err, reason = "the error is the response")]
async fn read(
    mut request: actix_http::Request,
    authority: &Authority,
    is_secure: bool,
) -> Result<Request, Response> {
    let body = body(request.take_payload()).await?;
    let caller = request.extensions().get::<Caller>().copied();
    let (scheme, usual) = if is_secure { ("https", 443) } else { ("http", 80) };
    let port = authority.port_u16().filter(|port| *port != usual);
    let port = port.map(|port| format!(":{port}")).unwrap_or_default();
    let method = request.method().clone();
    Ok(Request {
        method: if method == Method::HEAD { Method::GET } else { method },
        path: request.path().to_owned(),
        query: request.uri().query().unwrap_or_default().to_owned(),
        headers: without_console_cookies(request.headers()).collect(),
        body,
        client: request
            .peer_addr()
            .map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |it| it.ip().to_canonical()),
        via: caller.map_or(Via::Direct, |it| it.via),
        origin: format!("{scheme}://{}{port}", authority.host().to_ascii_lowercase()),
    })
}

/// Reads a form. The server has charged it to the visitor.
#[expect(clippy::result_large_err, reason = "the error is the response")]
async fn body(mut payload: actix_http::Payload) -> Result<Bytes, Response> {
    let mut body = BytesMut::new();
    while let Some(piece) = payload.next().await {
        let piece = piece.map_err(unread)?;
        if body.len() + piece.len() > Request::MAX_BODY {
            let message = format!("The request's body exceeds {} bytes.", Request::MAX_BODY);
            return Err(Response::plain(StatusCode::PAYLOAD_TOO_LARGE, &message));
        }
        body.extend_from_slice(&piece);
    }
    Ok(body.freeze())
}

/// The response to a body that could not be read.
fn unread(error: PayloadError) -> Response {
    match error {
        PayloadError::Io(cause) if cause.kind() == ErrorKind::TimedOut => {
            Response::plain(StatusCode::REQUEST_TIMEOUT, "The request's body timed out.")
        }
        PayloadError::Io(cause) if cause.kind() == ErrorKind::OutOfMemory => busy(),
        _ => Response::plain(StatusCode::BAD_REQUEST, "The request's body is incomplete."),
    }
}

/// Browsers send a host's cookies to all of its ports. Each remaining cookie gets its own field.
fn without_console_cookies(headers: &HeaderMap) -> impl Iterator<Item = (HeaderName, HeaderValue)> {
    let others = headers.iter().filter(|(name, _)| *name != COOKIE);
    let cookies = headers.get_all(COOKIE).flat_map(|it| it.as_bytes().split(|byte| *byte == b';'));
    let cookies = cookies
        .map(<[u8]>::trim_ascii)
        .filter(|cookie| !cookie.starts_with(turnpike_console::COOKIES.as_bytes()))
        .filter_map(|cookie| Some((COOKIE, HeaderValue::from_bytes(cookie).ok()?)));
    others.map(|(name, value)| (name.clone(), value.clone())).chain(cookies)
}

fn convert(response: Response) -> actix_http::Response<BoxBody> {
    let mut converted =
        actix_http::Response::with_body(response.status, BoxBody::new(response.body));
    *converted.headers_mut() = response.headers.into();
    converted
}
