//! Try-it: the form below an endpoint's reference, and the call that it sends.
//!
//! The reader supplies only values. The API, the stage and the path template come from the
//! publication, and the node checks that the request is routed to the published method.

mod credentials;
mod form;
mod result;

use http::{Method, StatusCode};
use maud::{Markup, html};
use tokio::sync::Semaphore;

use crate::call::{Call, CallResponse, Unavailable};
use crate::content::endpoint;
use crate::failure::{BUSY, Failure, Result};
use crate::response::Response;
use crate::session::csrf;
use crate::site::Endpoint;
use crate::visit::Visit;
use credentials::Credentials;
use turnpike_http::server::Caller;
use turnpike_http::{Headers, Name};
use turnpike_iam::limited_address;
use turnpike_mapping::query::Query;
use turnpike_model::portal::TryIt;
use turnpike_reference::request::{self, Values};
use turnpike_reference::{Location, Operation, Reference};

/// Maximum number of calls in progress on a node. Slow APIs must leave room for other pages.
const MAX_CALLS: usize = 128;

static CALLS: Semaphore = Semaphore::const_new(MAX_CALLS);

/// An endpoint that the reader can call.
struct Callable<'a> {
    endpoint: Endpoint<'a>,
    operation: Operation<'a>,
    credentials: Credentials,
}

/// The endpoint's page, with a form that has example values.
pub(crate) fn page(visit: &Visit<'_>, endpoint: Endpoint<'_>) -> Response {
    let section = match Callable::find(visit, endpoint) {
        None => Markup::default(),
        Some(Err(reason)) => section(html! { p .muted { (reason) } }),
        Some(Ok(callable)) => {
            let form = form::render(visit, &callable, &callable.operation.example_request());
            section(html! { (form) (result::placeholder()) })
        }
    };
    endpoint::page(visit, endpoint, section)
}

/// Sends the posted call, and renders the endpoint's page with its result.
pub(crate) async fn send(visit: &Visit<'_>, endpoint: Endpoint<'_>) -> Option<Response> {
    let Ok(callable) = Callable::find(visit, endpoint)? else {
        return Some(page(visit, endpoint).with_status(StatusCode::CONFLICT));
    };
    let values = form::posted(&visit.request.form(), &callable.operation);
    let outcome = callable.call(visit, &values).await;
    // Anybody can post a form that is rejected, and escaping makes it six times as long.
    let is_repeated = outcome.is_ok() || visit.request.body.len() <= form::MAX_REPEATED;
    let values = if is_repeated { values } else { callable.operation.example_request() };
    let content = html! { (form::render(visit, &callable, &values)) (result::render(&outcome)) };
    let page = endpoint::page(visit, endpoint, section(content));
    Some(match outcome {
        Ok(_) => page,
        Err(failure) => failure.mark(page),
    })
}

fn section(content: Markup) -> Markup {
    html! { section #try-it .try-it { h2 { "Try it" } .try-columns { (content) } } }
}

impl<'a> Callable<'a> {
    /// Returns `None` if the page has no try-it section.
    fn find(visit: &Visit<'_>, endpoint: Endpoint<'a>) -> Option<Availability<'a>> {
        let page = &endpoint.published.page;
        if visit.is_preview || page.try_it != TryIt::Enabled {
            return None;
        }
        let operation = Reference::new(&endpoint.stage.document).deployed_at(&page.path, page.verb);
        Some(match visit.host.requirements(page) {
            Ok(required) => {
                let operation = operation?;
                let credentials = Credentials::new(visit, page, &operation, required);
                Ok(Self { endpoint, operation, credentials })
            }
            Err(reason) => Err(reason),
        })
    }

    async fn call(&self, visit: &Visit<'_>, values: &Values) -> Result<CallResponse> {
        admit(visit)?;
        let _slot = CALLS.try_acquire().map_err(|_| BUSY)?;
        let form = visit.request.form();
        let mut request = request::build(&self.operation, values)?;
        let others = form.last(form::OTHER_QUERY).unwrap_or_default().trim();
        for (name, value) in Query::of_http_api(others.trim_start_matches('?')).iter() {
            request.add(Location::Query, name, value)?;
        }
        self.credentials.apply(visit, &mut request).await?;
        let response = visit.host.call(&self.endpoint.published.page, call_of(visit, request));
        response.await.map_err(|reason| Failure::new(StatusCode::BAD_REQUEST, reason))
    }
}

/// A callable endpoint, or the reason why the portal cannot call it.
type Availability<'a> = std::result::Result<Callable<'a>, Unavailable>;

/// Checks the form's origin and the rate limit. The origin matters without a session too, because
/// an API may trust the reader's address.
fn admit(visit: &Visit<'_>) -> Result<()> {
    let (portal, calls) = (&visit.site.portal, &visit.limits.calls);
    match &visit.reader {
        Some(reader) if reader.csrf.accepts(visit.request) => {
            Ok(calls.take((portal, &reader.customer.id), visit.clock)?)
        }
        None if csrf::is_same_origin(visit.request) => {
            Ok(calls.take((portal, limited_address(visit.request.client)), visit.clock)?)
        }
        _ => Err(Failure::forged()),
    }
}

/// The call for a request. It has none of the reader's cookies.
fn call_of(visit: &Visit<'_>, built: request::Request) -> Call {
    let mut headers = Headers::default();
    let agent = visit.request.header("user-agent").map(|agent| ("User-Agent", agent));
    let given = built.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()));
    for (name, value) in given.chain([("Accept", "*/*")]).chain(agent) {
        if let Ok(name) = Name::given(name.as_bytes())
            && !headers.has(&name)
        {
            headers.append_text(name, value);
        }
    }
    let caller = Caller {
        address: visit.request.client,
        via: visit.request.via,
        is_secure: Some(visit.request.is_secure()),
        port: visit.request.origin.rsplit(':').next().and_then(|port| port.parse().ok()),
    };
    let method = Method::from_bytes(built.method.as_str().as_bytes()).unwrap_or_default();
    Call { caller, method, path: built.target, headers, body: built.body.into() }
}

impl From<request::Error> for Failure {
    fn from(error: request::Error) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error.to_string())
    }
}
