//! One endpoint for all AWS services: forwards the calls that the cluster does not serve to an emulator.
//!
//! A forwarded call takes the frame's steps: `routes` finds its place, `admission` authenticates it,
//! `needs` looks up its permissions in `table`, and `access` checks them. An emulator cannot reach the
//! cluster's functions, so `buckets`, `topics` and `user_pools` step in where a call names one. `local`
//! has a quickstart's exceptions for programs without credentials.

mod access;
mod admission;
mod anonymous;
mod buckets;
mod exchange;
#[cfg(test)]
mod fuzz;
mod local;
mod needs;
mod partition_keys;
mod presigned;
pub mod routes;
mod table;
mod topics;
mod upload_form;
mod user_pools;
pub mod wire;

use std::sync::Arc;

use actix_web::http::header::{self, HeaderValue};
use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use tokio::sync::Semaphore;

use admission::Proof;
use anonymous::Anonymous;
use exchange::Exchange;
use needs::Forwarded;
use routes::Service;
use turnpike_aws::client::Endpoint;
use turnpike_control::wire::{Call, Error};
use turnpike_control::{
    Audited, Authentication, Control, Warnings, listener, request_id, signed_by,
};
use turnpike_http::client::backend::Client;
use turnpike_model::{arn, work};
use wire::Response;

/// The node's places for forwarded calls without a signature.
static UNSIGNED: Semaphore = Semaphore::const_new(64);

/// Serves a request to any AWS service.
pub fn handle<'r>(
    request: &'r HttpRequest,
    payload: Payload,
    control: &'r Control,
    client: &'r Client,
) -> LocalBoxFuture<'r, HttpResponse> {
    if !control.settings.forwards {
        return listener::handle(request, payload, control);
    }
    Box::pin(async move {
        let head = listener::head(request);
        // Without authentication, any website could otherwise use the control plane.
        let admits_browsers = matches!(control.settings.authentication, Authentication::Root(_))
            && head.header("origin").is_some()
            && routes::s3_path(&head) == "/";
        let mut response = match request.headers().get(header::ACCESS_CONTROL_REQUEST_HEADERS) {
            Some(names) if admits_browsers && head.method == "OPTIONS" => HttpResponse::Ok()
                .insert_header((header::ACCESS_CONTROL_ALLOW_HEADERS, names))
                .finish(),
            _ => dispatch(head, payload, &control.for_arrival(), client).await,
        };
        if admits_browsers {
            response
                .headers_mut()
                .insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
        }
        response
    })
}

/// Whether a request is for a bucket of the emulator, and will be authenticated. Listeners for APIs
/// accept such requests, because callers get presigned URLs.
pub fn is_for_s3(head: &Call, control: &Control) -> bool {
    matches!(control.settings.authentication, Authentication::Root(_))
        && destination(control, head).is_some_and(|(_, service, _)| service.signing == "s3")
}

/// Whether a request is for an object, although its path starts like one of the node's own routes.
pub fn is_for_object(request: &HttpRequest, control: &Control) -> bool {
    let first = request.path().split('/').nth(1);
    if !control.settings.forwards || !matches!(first, Some("docs" | "health")) {
        return false;
    }
    let head = listener::head(request);
    // Probes are not signed, and some use OPTIONS.
    let may_be_unsigned = first == Some("docs");
    match destination(control, &head) {
        Some((proof, service, _)) => {
            service.signing == "s3" && (may_be_unsigned || proof != Proof::None)
        }
        None => may_be_unsigned && local::admits(control, &head) && Anonymous::of(&head).is_some(),
    }
}

async fn dispatch(
    head: Call,
    mut payload: Payload,
    control: &Control,
    client: &Client,
) -> HttpResponse {
    if let Some(anonymous) = Anonymous::of(&head)
        && let Some(result) = anonymous.relay(control, client, &head, &mut payload).await
    {
        return match result {
            Ok(response) => wire::respond(response, head.method == "HEAD"),
            Err(error) => listener::respond(error.answer()),
        };
    }
    let (call, payload) = if destination(control, &head).is_some() {
        (head, Some(payload))
    } else {
        match listener::read(head, payload, control).await {
            Ok(call) => (call, None),
            Err(rejection) => return listener::respond(rejection),
        }
    };
    let Some((proof, service, endpoint)) = destination(control, &call) else {
        return listener::respond(control.serve(call).await);
    };
    let (warnings, head) = (Warnings::default(), call.clone());
    let control = &control.with_warnings(&warnings);
    let served = work::metered(async {
        let (call, caller) =
            admission::admit(control, (proof, &service.signing), call, payload).await?;
        let exchange = Exchange { control, client, service: &service, endpoint, call, caller };
        let response = serve(&exchange, proof).await?;
        Ok(exchange.with_warnings(response, &warnings))
    });
    match served.await {
        Ok(response) => wire::respond(response, head.method == "HEAD"),
        Err(error) => wire::reject(&head, &service.signing, &error),
    }
}

/// The emulator of a call that the cluster does not serve. No call is ever forwarded to AWS.
fn destination(control: &Control, call: &Call) -> Option<(Proof, Service, Arc<Endpoint>)> {
    let (proof, signing) =
        Proof::of(call).filter(|(_, signing)| routes::is_outside(control, signing, call))?;
    let is_dummy = matches!(proof, Proof::Signature | Proof::OldUrl)
        && local::admits(control, call)
        && admission::access_key(call).is_some_and(|key| local::is_dummy(control, &key));
    let proof = if is_dummy { Proof::Dummy } else { proof };
    let region = Some(control.region_of(call)).filter(|region| arn::is_region(region));
    let region = region.unwrap_or_else(|| control.settings.region.clone());
    let service = Service::new(&control.aws, Some(signing), call.header("x-amz-target"), region);
    let endpoint = control.aws.endpoint(&service.name, &service.region).ok()?;
    (endpoint.is_emulator() && endpoint.signing == service.signing)
        .then_some((proof, service, endpoint))
}

/// Authorizes, forwards and records a call.
async fn serve(exchange: &Exchange<'_>, proof: Proof) -> Result<Response, Error> {
    let Exchange { control, service, call, caller, .. } = exchange;
    if proof == Proof::None {
        let busy = |_| {
            Error::unavailable("Too many unsigned calls are in progress. Try again.".to_owned())
        };
        let _place = UNSIGNED.try_acquire().map_err(busy)?;
        return forward(exchange, &routes::operation(call).unwrap_or_default()).await;
    }
    let operation = Forwarded::of(&service.signing, call);
    let needs = operation.needs(service, call)?;
    // Nobody knows which of an unknown operation's parameters are secrets.
    let recorded = Call { query: String::new(), body: Default::default(), ..call.clone() };
    let resource = needs[0].resource.clone().map(|it| it.name);
    let event = operation.event(&service.signing, call);
    let audited = event.map(|name| Audited::forwarded(&service.signing, name, resource));
    let work = async {
        if proof == Proof::Dummy {
            return exchange.forward().await;
        }
        signed_by(caller);
        for need in &needs {
            need.check(exchange).await?;
        }
        forward(exchange, &operation.action).await
    };
    control.audited((&recorded, request_id()), audited, work).await
}

async fn forward(exchange: &Exchange<'_>, action: &str) -> Result<Response, Error> {
    match exchange.service.signing.as_str() {
        "s3" => buckets::forward(exchange, action).await,
        "sns" => topics::forward(exchange, action).await,
        "cognito-idp" => user_pools::forward(exchange, action).await,
        "logs" if action == "PutMetricFilter" => {
            // The log group is the cluster's, but the emulator stores a filter only with its group.
            let group = serde_json::json!({"logGroupName": exchange.input()["logGroupName"]});
            let _ = exchange
                .control
                .call_emulator(("logs", &exchange.service.region), "CreateLogGroup", group)
                .await;
            exchange
                .control
                .warn("The metric filter is stored, but its metric gets no values.".to_owned());
            exchange.forward().await
        }
        _ => exchange.forward().await,
    }
}
