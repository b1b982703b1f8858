//! Answers the requests of browsers: who may ask, and what is asked for.

use std::rc::Rc;
use std::sync::{Arc, OnceLock};

use actix_web::http::header::{CONTENT_SECURITY_POLICY, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use maud::html;
use serde_json::{Value, json};

use crate::failure::{Failure, Result};
use crate::form::Outcome;
use crate::host::{Host, Proof};
use crate::open_id::{OpenId, Provider};
use crate::page::Page;
use crate::pages::{self, Show};
use crate::session::{self, header};
use crate::text::{Json, encoded, parameters};
use crate::visit::Visit;
use crate::{ROOT, assets, layout, live, sign_in, view};

/// Maximum size of a form, in bytes.
const MAX_FORM: usize = 16 << 20;
/// The same for the sign-in form, which strangers can send.
const MAX_SIGN_IN: usize = 16 << 10;
/// What the IDs of forms that import a document start with.
const IMPORT: &str = "import";

/// The Content-Security-Policy.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

/// Header fields of all responses that have no other value for them.
const HEADERS: [(&str, &str); 6] = [
    ("cache-control", "no-store"),
    ("content-security-policy", POLICY),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("referrer-policy", "same-origin"),
    ("x-content-type-options", "nosniff"),
];

/// The console of a node. Cheap to clone.
#[derive(Clone)]
pub struct Console {
    provider: Option<Arc<Provider>>,
    ticket: Arc<OnceLock<String>>,
}

/// Leaves out the ticket.
impl std::fmt::Debug for Console {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Console").finish_non_exhaustive()
    }
}

impl Console {
    /// A console at which people sign in with passwords, access keys, and this provider.
    pub fn new(open_id: Option<OpenId>) -> Self {
        Self { provider: open_id.map(Provider::new).map(Arc::new), ticket: Arc::default() }
    }

    /// A path that signs in as the root user, on this node and until it ends. There is none
    /// unless this is called.
    pub fn root_link(&self) -> String {
        format!("{ROOT}/enter?ticket={}", self.ticket.get_or_init(session::random))
    }

    /// Answers a request whose path is below [`ROOT`].
    pub fn answer<'a>(
        &'a self,
        host: Rc<dyn Host>,
        request: &'a HttpRequest,
        payload: Payload,
    ) -> LocalBoxFuture<'a, HttpResponse> {
        Box::pin(async move {
            let mut response =
                self.route(host, request, payload).await.unwrap_or_else(|it| rejection(&it, None));
            for (name, value) in HEADERS {
                if !response.headers().contains_key(name) {
                    response
                        .headers_mut()
                        .insert(HeaderName::from_static(name), HeaderValue::from_static(value));
                }
            }
            response
        })
    }

    async fn route(
        &self,
        host: Rc<dyn Host>,
        request: &HttpRequest,
        payload: Payload,
    ) -> Result<HttpResponse> {
        let path = request.uri().path().strip_prefix(ROOT).unwrap_or_default();
        let is_post = request.method() == Method::POST;
        if !is_post && !request.method().is_safe() {
            return Err(Failure::new(405, "The console accepts only GET and POST requests."));
        }
        if (is_post || wants_feed(request)) && !is_from_console(&*host, request) {
            return Err(Failure::new(403, "Cross-site requests are not allowed."));
        }
        if let Some(asset) = assets::answer(request, path) {
            return Ok(asset);
        }
        let mut given = parameters(request.query_string());
        if matches!(path, "/sign-in" | "/enter" | "/openid" | "/openid/callback") {
            if is_post {
                let body = host.read_body(payload, MAX_SIGN_IN, false).await?;
                given = parameters(&String::from_utf8_lossy(&body));
            }
            let page =
                |failure| sign_in::page(&*host, request, &given, self.provider.is_some(), failure);
            return Ok(match self.enter(&*host, request, path, &given).await {
                Ok(response) => response.unwrap_or_else(|| page(None)),
                Err(failure) => page(Some(&failure)),
            });
        }
        let Some((person, login)) = session::find(&*host, request) else {
            return stranger(request);
        };
        if is_post && !session::is_same(header(request, "x-console-token"), &login.id) {
            return Err(Failure::new(403, "This page belongs to another session. Reload it."));
        }
        let (show, names) = pages::find(path);
        let renewed = (path != "/pulse").then_some(show);
        let visit =
            Visit { host, login, person, path: format!("{ROOT}{path}"), names, parameters: given };
        match path {
            "/sign-out" if is_post => sign_out(&visit).await,
            _ if is_post => {
                let is_import = visit.query("do").starts_with(IMPORT);
                let body = visit.host.read_body(payload, MAX_FORM, is_import).await?;
                submit(&visit, show, &body).await
            }
            _ if wants_feed(request) => live::feed(visit, renewed).await,
            _ if wants_events(request) => Ok(live::server_sent(visit, renewed)),
            _ => Ok(page(&visit, show, request).await),
        }
    }

    /// Takes a step of signing in, if the request is one.
    async fn enter(
        &self,
        host: &dyn Host,
        request: &HttpRequest,
        path: &str,
        given: &Value,
    ) -> Result<Option<HttpResponse>> {
        let next = given.str("next");
        let has_ticket =
            self.ticket.get().is_some_and(|it| session::is_same(it, given.str("ticket")));
        let response = match (path, &self.provider) {
            ("/openid", Some(provider)) => provider.begin(host, next).await,
            ("/openid/callback", Some(provider)) => provider.finish(host, request, given).await,
            ("/enter", _) if has_ticket => {
                sign_in::admit(host, &host.sign_in(Proof::Root).await?, next)
            }
            ("/enter", _) => Err(Failure::new(403, "This sign-in link is invalid or has expired.")),
            _ if request.method() == Method::POST => {
                sign_in::admit(host, &sign_in::check(host, given).await?, next)
            }
            _ => return Ok(None),
        };
        response.map(Some)
    }
}

/// The response for a failure, with the name of the field that caused it.
fn rejection(failure: &Failure, field: Option<&str>) -> HttpResponse {
    let result = match field {
        Some(_) => html! { p.field-error { (view::sentence(&failure.message.as_str().into())) } },
        None => view::problem(failure),
    };
    let status = StatusCode::from_u16(failure.status).unwrap_or_default();
    HttpResponse::build(status).json(json!({"result": result.0, "field": field}))
}

/// `SameSite` is not enough: the pages of APIs on another port of the host are the same site.
fn is_from_console(host: &dyn Host, request: &HttpRequest) -> bool {
    match header(request, "sec-fetch-site") {
        // Browsers send that field only to secure origins.
        "" => header(request, "origin") == host.site().origin(),
        site => site == "same-origin",
    }
}

fn wants_feed(request: &HttpRequest) -> bool {
    header(request, "upgrade").eq_ignore_ascii_case("websocket")
}

fn wants_events(request: &HttpRequest) -> bool {
    header(request, "accept") == "text/event-stream"
}

/// Answers somebody without a session.
fn stranger(request: &HttpRequest) -> Result<HttpResponse> {
    if request.method() == Method::POST || wants_feed(request) {
        return Err(Failure::new(401, "Your session has ended. Nothing was changed."));
    }
    if wants_events(request) {
        return Ok(live::single("ended", ""));
    }
    let next = request.uri().path_and_query().map_or("", |target| target.as_str());
    Ok(layout::redirect(&format!("{ROOT}/sign-in?next={}", encoded(next)), None))
}

/// The browser forgets its session even if the cluster can't note that it has ended.
async fn sign_out(visit: &Visit) -> Result<HttpResponse> {
    if let Err(error) = visit.host.sign_out(&visit.login).await {
        tracing::warn!(%error, "failed to revoke a console session; copies of its cookie may stay \
            valid until it expires");
    }
    let cookie = session::keep(&*visit.host, session::SESSION, &Value::Null, 0);
    Ok(HttpResponse::NoContent().insert_header(("set-cookie", cookie)).finish())
}

async fn page(visit: &Visit, show: Show, request: &HttpRequest) -> HttpResponse {
    let shown = match pages::documentation(visit).await {
        Ok(Some(document)) => return document,
        Ok(None) => show(visit).await.and_then(Page::opened),
        Err(failure) => Err(failure),
    };
    let status = shown.as_ref().map_or_else(|failure| failure.status, |_| 200);
    let page = shown.unwrap_or_else(|failure| pages::failed(visit, &failure));
    let mut response = match &page.redirect {
        Some(address) => layout::redirect(address, None),
        None => layout::document(request, status, &layout::title(&page), layout::body(&page)),
    };
    if page.opens_sockets
        && let Ok(policy) = POLICY.replace("connect-src", "connect-src ws: wss:").parse()
    {
        response.headers_mut().insert(CONTENT_SECURITY_POLICY, policy);
    }
    response
}

/// Answers a form with a file, or with JSON: a `result` to show, or a `location` and its `notice`.
async fn submit(visit: &Visit, show: Show, body: &[u8]) -> Result<HttpResponse> {
    let sent: Value = serde_json::from_slice(body).map_err(Failure::invalid)?;
    let page = show(visit).await?;
    let (form, mut response) = (page.form()?, HttpResponse::Ok());
    if sent["preview"] == true {
        return Ok(response.json(form.preview(visit, &sent).await));
    }
    let outcome = match form.submit(visit, &sent).await {
        Ok(outcome) => outcome,
        Err(failure) => return Ok(rejection(&failure, form.blame(&failure, &sent["values"]))),
    };
    Ok(match outcome {
        Outcome::Shown(result) => response.json(json!({"result": result.0})),
        Outcome::File(name, file) => {
            response.content_type("application/octet-stream");
            response.insert_header(("x-file-name", encoded(&name))).body(file.into_body())
        }
        Outcome::Reported(location, notice) => {
            response.json(json!({"location": location, "notice": notice}))
        }
        Outcome::Done(location, before) => {
            let mut notice = html! { span { (form.success_message()) } };
            if let Some(before) = before
                && let Ok(page) = show(visit).await
                && let Ok(form) = page.form()
            {
                notice =
                    html! { span { "Saved. " (page.after_saving) } (form.undo(visit, &before)) };
            }
            response.json(json!({"location": location, "notice": notice.0}))
        }
    })
}
