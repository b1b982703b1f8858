//! The node's own endpoints on the admin address: health, the members of the cluster, its backups,
//! logs and packages of functions, documentation.

use std::num::NonZeroU64;
use std::ops::ControlFlow;
use std::time::Duration;

use actix_web::web::Payload;
use actix_web::{HttpRequest, HttpResponse};
use serde::Deserialize;
use serde_json::json;
use turnpike_cluster::NodeId;

use super::service::Order;
use super::shared::Shared;
use super::{
    activity, audit, backups, clocks, drains, functions, health, permissions, request_traces,
    rollouts, stacks,
};
use turnpike_catalog::Edit;
use turnpike_cloudformation::SIGNAL_PATH;
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_control::{listener, request_id};
use turnpike_iam::Caller;
use turnpike_mapping::template_test::{self, TestInput};
use turnpike_model::id::{ApiId, StageName};

/// Maximum number of steps listed for a template that is tried out.
const MAX_STEPS: usize = 1000;
/// Maximum time that a change of the members waits for its event in the audit trail.
const RECORD_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers what is the node's own; `None` for everything else.
pub(super) async fn handle(
    request: &HttpRequest,
    payload: Payload,
    shared: &Shared,
) -> Result<HttpResponse, Payload> {
    match request.uri().path() {
        "/health/live" => Ok(health::live()),
        "/health/ready" => Ok(health::ready(shared.service.is_ready(), &shared.cluster)),
        path if path.starts_with(listener::OWN_PATHS) => Ok(own(request, payload, shared).await),
        path if path.starts_with(SIGNAL_PATH) => {
            Ok(stacks::signal(request, payload, &shared.control, &shared.stacks).await)
        }
        path if path.starts_with("/docs/") => Ok(serve(&listener::head(request), shared).await),
        _ => Err(payload),
    }
}

/// Answers and records a call below `/_turnpike/`.
async fn own(request: &HttpRequest, payload: Payload, shared: &Shared) -> HttpResponse {
    let (control, head, id) = (&shared.control, listener::head(request), request_id());
    let audited = permissions::audited(&head);
    let answered = match (head.method.as_str(), head.path.as_str()) {
        // Its body is not read into memory as others are.
        ("POST", backups::RESTORE) => {
            control.audited((&head, id), audited, backups::receive(request, payload, shared)).await
        }
        _ => match listener::call(request, payload, control, permissions::audited).await {
            Ok(call) => return serve(&call, shared).await,
            Err(answer) => return listener::respond(answer),
        },
    };
    answered.unwrap_or_else(|error| listener::respond(error.answer().of_request(id)))
}

/// Answers and records a call below `/_turnpike/` or `/docs/` that has arrived whole.
pub(super) async fn serve(call: &Call, shared: &Shared) -> HttpResponse {
    let (id, audited) = (request_id(), permissions::audited(call));
    let answered = match call.path.starts_with("/docs/") {
        true => page(call, shared).await.map(listener::respond),
        false => shared.control.audited((call, id), audited, answer(call, shared)).await,
    };
    answered.unwrap_or_else(|error| listener::respond(error.answer().of_request(id)))
}

/// What a join token shall be like.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct TokenRequest {
    valid_seconds: NonZeroU64,
}

async fn answer(call: &Call, shared: &Shared) -> Result<HttpResponse, Error> {
    // What state the cluster is in can be asked while it agrees on nothing.
    if !permissions::shows_state(&call.method, &call.path) {
        shared.control.catch_up(call).await?;
    }
    let caller = shared.control.authenticate(call)?;
    permissions::check(&shared.control, &caller, &call.method, &call.path)?;
    if (call.method.as_str(), call.path.as_str()) == ("GET", backups::BACKUP) {
        return backups::send(shared).await;
    }
    // A node that is no member any more can record nothing, so an empty edit does it beforehand.
    if call.path.ends_with("/leave") || call.path.ends_with("/remove") {
        let within = RECORD_TIMEOUT + shared.cluster.allowance();
        let _ = tokio::time::timeout(within, shared.control.catalog.commit(Edit::new())).await;
    }
    members(call, shared, &caller).await.map(listener::respond)
}

/// The documentation of a stage, `/docs/{api}/{stage}`. A browser can't sign: it follows a
/// presigned URL.
async fn page(call: &Call, shared: &Shared) -> Result<Answer, Error> {
    shared.control.admit(call)?;
    shared.control.catch_up(call).await?;
    let caller = shared.control.authenticate(call)?;
    permissions::check(&shared.control, &caller, &call.method, &call.path)?;
    let segments = call.segments();
    match (call.method.as_str(), segments.as_slice()) {
        ("GET", [_, api, stage]) => {
            let (api, stage) = (ApiId::new(api.as_str()), StageName::new(stage.as_str()));
            turnpike_services::apigateway::documentation_page(&shared.control, call, &api, &stage)
                .await
        }
        _ => Err(Error::unknown_operation(format!("There is no {} {}", call.method, call.path))),
    }
}

/// A template to be tried out, and what it sees.
#[derive(Deserialize)]
struct TemplateRequest {
    template: String,
    /// Whether each step is told.
    #[serde(default)]
    trace: bool,
    #[serde(flatten)]
    sees: serde_json::Map<String, serde_json::Value>,
}

/// Renders a template as a request would. One that fails is no fault of the call: the answer says
/// what is wrong, and where.
fn try_template(body: &[u8]) -> Result<Answer, Error> {
    let malformed = |error: serde_json::Error| Error::bad_request(error.to_string());
    let asked: TemplateRequest = serde_json::from_slice(body).map_err(malformed)?;
    let input: TestInput = serde_json::from_value(asked.sees.into()).map_err(malformed)?;
    let variables = input.variables().map_err(|error| Error::bad_request(error.to_string()))?;
    let mut steps = Vec::new();
    let rendered = match asked.trace {
        true => template_test::render(
            &asked.template,
            &variables,
            Some(&mut |step| {
                steps.push(step);
                match steps.len() {
                    ..MAX_STEPS => ControlFlow::Continue(()),
                    _ => ControlFlow::Break(()),
                }
            }),
        ),
        false => template_test::render(&asked.template, &variables, None),
    };
    let mut answer = match rendered {
        Ok(output) => json!({ "output": output }),
        Err(error) => json!({
            "error": { "message": error.message, "line": error.line, "column": error.column },
        }),
    };
    if asked.trace {
        answer["steps"] = json!(steps);
    }
    Ok(Answer::json(200, answer))
}

async fn members(call: &Call, shared: &Shared, caller: &Caller) -> Result<Answer, Error> {
    let segments = call.segments();
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    match (call.method.as_str(), &segments[1..]) {
        ("GET", ["cluster", "status"]) => status(shared).await,
        ("GET", ["cluster", "clocks"]) => Ok(clocks::compare(&shared.cluster, &shared.clock).await),
        ("POST", ["cluster", "token"]) => {
            let asked: TokenRequest = serde_json::from_slice(&call.body)
                .map_err(|error| Error::bad_request(error.to_string()))?;
            let made = shared.cluster.join_token(Duration::from_secs(asked.valid_seconds.get()));
            let token = made.map_err(|error| Error::bad_request(error.to_string()))?;
            Ok(Answer::json(200, json!({"token": token.text(), "expires": token.expires()})))
        }
        ("POST", ["cluster", "rekey"]) => shared.encryption.rekey().await,
        ("POST", ["cluster", "leave"]) => shared.departure.ask(&shared.cluster, &call.body).await,
        ("GET", ["activity"]) => Ok(activity::answer(&shared.control.metrics).await),
        ("GET", ["digests", bucket]) => audit::expected(shared, bucket).await,
        ("GET", ["requests", id]) => {
            request_traces::find(&shared.cluster, &shared.monitor.explain, id).await
        }
        ("GET", ["functions", name, "log"]) => functions::log(shared, name).await,
        ("GET", ["functions", name, "code", version]) => {
            turnpike_services::lambda::package(&shared.control, name, version).await
        }
        ("POST", ["explain"]) => request_traces::allow(&shared.monitor.explain, &call.body),
        // What this node holds of the quotas of plans that are in use here.
        ("GET", ["usage"]) => Ok(Answer::json(200, json!({"plans": shared.plans.observe().await}))),
        ("GET", ["usage", plan]) => {
            turnpike_services::apigateway::usage_report(&shared.control, call, plan).await
        }
        (_, ["truststores", name]) => {
            turnpike_services::apigateway::trust_store(&shared.control, call, name).await
        }
        ("GET", ["conversions", api]) => {
            turnpike_services::conversion::conversion(&shared.control, call, api).await
        }
        ("POST", ["templates", "eval"]) => try_template(&call.body),
        (_, ["rollouts", place @ ..]) => {
            rollouts::answer(call, place, &shared.rollouts, &shared.control, caller).await
        }
        (_, ["deployments", place @ ..]) => {
            rollouts::deployments(call, place, &shared.rollouts, &shared.control).await
        }
        // Whether a backup would be taken: asked before all of it is sent.
        ("GET", ["cluster", "restore"]) => backups::may_receive(shared).await,
        ("POST", ["cluster", "members", id, action @ ("promote" | "remove")]) => {
            let id = node(id)?;
            let done = match *action {
                "promote" => shared.cluster.promote(id).await,
                _ => shared.cluster.remove(id).await,
            };
            done.map_err(|error| Error::bad_request(error.to_string()))?;
            Ok(Answer::json(200, json!({})))
        }
        (method @ ("GET" | "POST" | "DELETE"), ["cluster", "members", id, "drain"]) => {
            let (cluster, service, node) = (&shared.cluster, &shared.service, node(id)?);
            match method {
                "POST" => drains::drain(cluster, service, node, &call.body).await,
                "DELETE" => drains::order(cluster, service, node, Order::Undo).await,
                _ => drains::order(cluster, service, node, Order::Look).await,
            }
        }
        _ => Err(Error::unknown_operation(format!("There is no {} {}", call.method, call.path))),
    }
}

/// This node, and all members as it sees them.
async fn status(shared: &Shared) -> Result<Answer, Error> {
    let members = shared.cluster.members().await;
    let drained = drains::drained(&shared.cluster, &shared.service, &members).await;
    let state = shared.cluster.health();
    Ok(Answer::json(
        200,
        json!({
            "cluster": backups::number(shared.cluster.cluster()),
            "node": shared.cluster.metrics(),
            "members": health::members(&members, &state),
            "health": health::summary(&state),
            "restoring": backups::restoring(&shared.cluster),
            "drained": drained,
            "publicUrl": shared.control.settings.public_url.as_ref().map(ToString::to_string),
            "encryption": shared.encryption.status().await?,
        }),
    ))
}

fn node(text: &str) -> Result<NodeId, Error> {
    text.parse().map_err(|_| Error::bad_request("a node id is a number"))
}
