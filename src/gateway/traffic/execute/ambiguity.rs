//! Applies the guards of the other methods for which a backend could take a request
//! (docs/security.md#ambiguous-requests). Policies and web ACLs consult the same readings themselves.
//!
//! A request that may be for a stricter method by its suffix or a method override passes that
//! method's access control, and then goes where it would have gone. Giving it the stricter method's
//! integration instead would hand that method's verb and headers to a backend that ignores overrides.

use std::borrow::Cow;
use std::rc::Rc;
use std::sync::Arc;

use http::{Method, StatusCode};

use super::method_override;
use super::state::{Context, Entrance, Outcome, Routed};
use crate::message::{Head, Refusal, Request};
use crate::stage::{
    BasePaths, CompiledMethod, CompiledStage, Deployed, Directory, OwnResponse, PathParameters,
    Side, StageAcl,
};
use turnpike_http::Reply;
use turnpike_mapping::parameters::{Source, Target};
use turnpike_mapping::path;
use turnpike_mapping::query::Query;
use turnpike_model::readings::{self, PathReading, REMEDY};
use turnpike_observe::per_thread::Local;

/// A method whose handler a request can reach by another reading.
struct OtherMethod<'d> {
    method: &'d Arc<CompiledMethod>,
    /// The path parameters, if the gateway would route the reading to this method.
    parameters: Option<PathParameters>,
    cause: ReadingCause,
}

/// What makes a reading differ from the request.
#[derive(Clone, Copy, PartialEq)]
enum ReadingCause {
    /// The backend serves `HEAD` for the same path with its handler for `GET`.
    Head,
    /// The path has another spelling.
    Spelling,
    /// The request has a suffix or a method override, which ordinary clients send.
    Convention,
}

/// Whether all backends read a request as the gateway does. Most requests need no further check.
#[inline]
pub(super) fn has_one_reading(deployed: &Deployed, request: &Head, path: &str) -> bool {
    deployed.guards.folded.as_ref().is_none_or(|folded| {
        !folded.has_capitals
            && request.method != Method::HEAD
            && readings::is_unique(path)
            && !method_override::is_present(request)
    })
}

/// The other methods of a request for `chosen`. `None` if its readings are too many.
fn other_methods<'d>(
    deployed: &'d Deployed,
    chosen: &CompiledMethod,
    request: &Head,
    path: &str,
) -> Result<Option<Vec<OtherMethod<'d>>>, Refusal> {
    if deployed.guards.folded.is_none() {
        return Ok(Some(Vec::new()));
    }
    let overrides = method_override::limited(request, request.method.as_str(), PathReading::Any)?;
    Ok(methods_with_overrides(deployed, chosen, request, path, &overrides))
}

/// Like [`other_methods`], for a request whose overrides name the given HTTP methods.
fn methods_with_overrides<'d>(
    deployed: &'d Deployed,
    chosen: &CompiledMethod,
    request: &Head,
    path: &str,
    overrides: &[&str],
) -> Option<Vec<OtherMethod<'d>>> {
    let mut found = Vec::new();
    let Some(folded) = &deployed.guards.folded else { return Some(found) };
    let verb = request.method.as_str();
    let has_one_verb = overrides.is_empty() && request.method != Method::HEAD;
    if has_one_verb && !folded.has_capitals && readings::is_unique(path) {
        return Some(found);
    }
    let spellings = readings::all(path)?;
    let own = folded.guard(chosen);
    let sent = deployed.http.as_ref().map_or(verb, |api| api.routed_verb(verb));
    let mut add = |reading: &str, named: &str, cause: ReadingCause| {
        let routed = match deployed.http {
            Some(_) if !path.starts_with(reading) => path::encoded(reading),
            _ => Cow::Borrowed(reading),
        };
        // Frameworks serve HEAD with the handler for GET.
        for verb in (named == "HEAD").then_some("GET").into_iter().chain([named]) {
            let exact = deployed.find(&routed, verb);
            let reached = folded.reached(chosen, exact.as_ref().map(|it| it.method), reading, verb);
            for method in reached.into_iter().flatten() {
                if verb == named || own.leaves_head_to(folded.guard(method)) {
                    let exact = exact.as_ref().filter(|it| it.method.number == method.number);
                    let is_head = verb != named && reading == path && named == sent;
                    let cause = if is_head { ReadingCause::Head } else { cause };
                    let parameters = exact.map(|it| it.parameters.clone());
                    found.push(OtherMethod { method, parameters, cause });
                }
            }
        }
    };
    for spelling in [path].into_iter().chain(spellings.iter().map(String::as_str)) {
        add(spelling, sent, ReadingCause::Spelling);
        let short = readings::without_format(spelling).filter(|_| !own.names_last_segment());
        if let Some(short) = short {
            add(short, sent, ReadingCause::Convention);
        }
        for verb in overrides {
            for reading in [spelling].into_iter().chain(short) {
                add(reading, folded.routed_verb(verb), ReadingCause::Convention);
            }
        }
    }
    Some(found)
}

/// Whether an override could select a method with further checks, mappings or rates.
pub(super) fn has_overridable_guard(routed: &Routed, context: &Context) -> bool {
    // `PROPFIND` represents the HTTP methods that only `ANY` matches.
    const OVERRIDES: [&str; 7] = ["GET", "HEAD", "PUT", "PATCH", "DELETE", "OPTIONS", "PROPFIND"];
    let Routed { request, method, path, .. } = routed;
    let Some(deployed) = context.deployed() else { return true };
    let Some(folded) = &deployed.guards.folded else { return false };
    let has_key_rates = context.key.as_ref().is_some_and(|it| it.rated_methods().next().is_some());
    let differs = |other: &OtherMethod<'_>| {
        has_key_rates
            || folded.guard(method).bypasses(folded.guard(other.method))
            || other.method.own_throttle().is_some()
            || other.method.hidden_headers(None).next().is_some()
    };
    context.serving.is_some()
        || methods_with_overrides(deployed, method, request, path, &OVERRIDES)
            .is_none_or(|others| others.iter().any(differs))
}

/// Checks the other readings of a request. If one method is to admit it and another to serve it,
/// the former becomes the request's method, and the context keeps the latter.
#[inline(never)]
pub(super) fn check_method(
    routed: &mut Routed,
    side: Side,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    let Routed { request, stage, method: chosen, path } = &*routed;
    let deployed = stage.deployed(side);
    let folded = deployed.guards.folded.as_ref();
    let Some(folded) = folded.filter(|_| stage.api_tags.paths == PathReading::Any) else {
        return Ok(());
    };
    let Some(others) = other_methods(deployed, chosen, request, path)? else {
        let matters = deployed.guards.hide_headers || folded.bypasses_any(chosen);
        return if matters { Err(too_many()) } else { Ok(()) };
    };
    if others.is_empty() {
        return Ok(());
    }
    let admitting = admitting_method(routed, deployed, &others)?;
    let serving = serving_method(routed, deployed, &others)?;
    let Some(own) = deployed.find(path, request.method.as_str()) else { return Ok(()) };
    if admitting.is_none() && serving.is_none() {
        return Ok(());
    }
    let or_own = |other: Option<&OtherMethod<'_>>| match other {
        Some(it) => (Local::of(it.method), it.parameters.clone().unwrap_or_default()),
        None => (Local::of(own.method), own.parameters.clone()),
    };
    let ((method, parameters), serving) = (or_own(admitting), or_own(serving));
    outcome.decided("other reading", |_| {
        let (admits, serves) = (folded.guard(&method).name(), folded.guard(&serving.0).name());
        format!("{admits} checks the request, and {serves} serves it")
    });
    let context = outcome.context_mut();
    context.routed(request, &method, parameters);
    context.serving = Some(Rc::new(serving));
    routed.method = method;
    Ok(())
}

/// The method whose checks satisfy all readings, unless the chosen one's do.
fn admitting_method<'o, 'd>(
    routed: &Routed,
    deployed: &Deployed,
    others: &'o [OtherMethod<'d>],
) -> Result<Option<&'o OtherMethod<'d>>, Refusal> {
    let Some(folded) = &deployed.guards.folded else { return Ok(None) };
    let (chosen, own) = (&routed.method, folded.guard(&routed.method));
    let stricter = || others.iter().filter(|it| !own.covers(folded.guard(it.method)));
    let Some(first) = stricter().next() else { return Ok(None) };
    // The chosen method's cache does not tell the callers of another method apart.
    let is_cached = chosen.staged.cache.is_some()
        && (chosen.route.is_none() || routed.request.method.is_safe());
    let can_lend = !is_cached
        && deployed.closures.is_empty()
        && stricter().all(|it| it.cause == ReadingCause::Convention);
    let strictest = stricter().find(|candidate| {
        let guard = folded.guard(candidate.method);
        // Only a method with a cost asks its backend for a response that states the units.
        candidate.method.cost.is_none()
            // Such a route rejects nobody before it responds.
            && !matches!(candidate.method.own_response(), Some(OwnResponse::Fixed(status, _)) if status.as_u16() >= 400)
            && candidate.parameters.is_some()
            && guard.covers_caller(own)
            && stricter().all(|it| guard.covers(folded.guard(it.method)))
    });
    if can_lend && strictest.is_some() {
        return Ok(strictest);
    }
    let other = folded.guard(first.method);
    Err(ambiguous(format!("{}, which has {}", other.name(), own.difference_from(other))))
}

/// The method whose mappings satisfy all readings, unless the chosen one's do. Only `HEAD` can be
/// served by another method.
fn serving_method<'o, 'd>(
    routed: &Routed,
    deployed: &Deployed,
    others: &'o [OtherMethod<'d>],
) -> Result<Option<&'o OtherMethod<'d>>, Refusal> {
    let Some(folded) = &deployed.guards.folded else { return Ok(None) };
    let request = &routed.request;
    let is_sent = |target: &Target| match target {
        Target::Header(name) => request.headers.iter().any(|(sent, _)| sent.resembles(name)),
        Target::Query(name) => {
            Query::parse(request.uri.query().unwrap_or_default()).last(name).is_some()
        }
        Target::Path(_) => false,
    };
    let unmet = |method: &CompiledMethod| {
        let guard = folded.guard(method);
        others.iter().find(|it| !guard.maps_like(folded.guard(it.method), is_sent))
    };
    let Some(first) = unmet(&routed.method) else { return Ok(None) };
    let as_get = others.iter().find(|it| it.cause == ReadingCause::Head && it.parameters.is_some());
    if deployed.closures.is_empty() && as_get.is_some_and(|it| unmet(it.method).is_none()) {
        return Ok(as_get);
    }
    Err(ambiguous(format!("{}, which has other mappings", folded.guard(first.method).name())))
}

/// The methods besides its own against whose rates a request counts.
#[inline(never)]
pub(super) fn rated_methods(
    routed: &Routed,
    outcome: &Outcome,
) -> Result<Vec<Arc<CompiledMethod>>, Refusal> {
    let Routed { request, stage, method, path } = routed;
    let context = outcome.context();
    let Some(deployed) = context.deployed().filter(|_| stage.api_tags.paths == PathReading::Any)
    else {
        return Ok(Vec::new());
    };
    let serving = context.serving.as_ref().map(|it| &it.0);
    let others = other_methods(deployed, serving.unwrap_or(method), request, path)?;
    let others = others.ok_or_else(too_many)?.into_iter().map(|it| it.method);
    let all = others.chain(serving.map(Local::shared)).filter(|it| it.number != method.number);
    let mut all = Vec::from_iter(all.cloned());
    all.sort_unstable_by_key(|it| it.number);
    all.dedup_by_key(|it| it.number);
    Ok(all)
}

/// Removes the response headers that the methods of a request's other readings would remove.
#[inline(never)]
pub(super) fn hide_headers(reply: &mut Reply, outcome: &Outcome) -> Result<(), Refusal> {
    let context = outcome.context();
    let (Some(deployed), Some(own), Some(Entrance { stage, path, .. })) =
        (context.deployed(), context.method(), &outcome.entrance)
    else {
        return Ok(());
    };
    if deployed.guards.hide_headers && stage.api_tags.paths == PathReading::Any {
        let others = other_methods(deployed, own, context.head(), path)?.ok_or_else(too_many)?;
        let status = Some(outcome.integration_status.unwrap_or(reply.status));
        let by_body = outcome.reached_by_body.as_ref().map(|it| it.take()).unwrap_or_default();
        let methods = others.iter().map(|it| it.method).chain(&by_body);
        for name in methods.flat_map(|it| it.hidden_headers(status)) {
            reply.headers.remove(name);
        }
    }
    Ok(())
}

/// Gives an admitted request to the method that serves it.
pub(super) fn hand_over(routed: &mut Routed, outcome: &mut Outcome) {
    // Only the method that has waived its key for a preflight withholds the response's body.
    if routed.method.api_key_required && outcome.context().key.is_none() {
        outcome.context_mut().serving = None;
    }
    finish_hand_over(routed, outcome);
}

/// Like [`hand_over`], for a request that is known to have what the admitting method needs.
pub(super) fn finish_hand_over(routed: &mut Routed, outcome: &mut Outcome) {
    let context = outcome.context_mut();
    let Some(serving) = context.serving.take() else { return };
    let (method, parameters) = Rc::unwrap_or_clone(serving);
    context.routed(&routed.request, &method, parameters);
    routed.method = method;
}

/// Removes the headers that a backend could take for one that the method's guards have checked.
#[cold]
pub(super) fn remove_lookalikes(
    method: &CompiledMethod,
    request: &mut Request,
    outcome: &mut Outcome,
) {
    let sources = method.authorizer.iter().flat_map(|it| it.sources.iter());
    let headers = sources.filter_map(|source| match source {
        Source::Header(name) | Source::HeaderAll(name) => Some(name.as_str()),
        _ => None,
    });
    let checked = Vec::from_iter(headers.chain(method.api_key_required.then_some("x-api-key")));
    request.head_mut().headers.retain(|name| {
        checked.iter().any(|it| name.is(*it)) || !checked.iter().any(|it| name.resembles(it))
    });
    outcome.context_mut().changed_head(request);
}

/// Checks the other readings of the path for which a domain name has chosen a stage.
#[inline(never)]
pub(super) fn check_base_path(
    directory: &Directory,
    base_paths: &BasePaths,
    chosen: &CompiledStage,
    request: &Head,
    path: &str,
) -> Result<(), Refusal> {
    if chosen.api_tags.paths == PathReading::Literal {
        return Ok(());
    }
    let has_acl = |acl: &StageAcl| chosen.web_acls.iter().any(|it| it.shared.arn == acl.shared.arn);
    // The dot in a base path such as `v1.1`, or in a route's own name, starts no suffix.
    let may_have_suffix = || {
        let route = chosen.base.find(path, request.method.as_str());
        let is_named = route.is_some_and(|it| {
            !it.method.is_default_route() && !it.method.resource_path.ends_with('}')
        });
        !is_named && !path.trim_matches('/').is_empty()
    };
    let mut others = base_paths.other_stages(request, may_have_suffix).ok_or_else(too_many)?;
    others.sort_unstable();
    others.dedup();
    for (api, name) in others {
        if (chosen.api.as_str(), chosen.name.as_str()) == (&api, &name) {
            continue;
        }
        let Some(other) = directory.find(&api, &name) else { continue };
        let is_protected = deployments(&other).any(|deployed| {
            deployed.guards.restrict || deployed.resource_policy.is_some() || deployed.is_private
        });
        let has_other_acl = !other.web_acls.iter().all(has_acl);
        let may_reach =
            |own: &Deployed| deployments(&other).any(|it| own.guards.may_reach(&it.guards));
        if (is_protected || has_other_acl) && deployments(chosen).any(may_reach) {
            return Err(ambiguous(format!(
                "the stage {name} of the API {api}, which is protected"
            )));
        }
    }
    Ok(())
}

fn deployments(stage: &CompiledStage) -> impl Iterator<Item = &Deployed> {
    [&*stage.base].into_iter().chain(stage.canary.as_ref().map(|_| stage.deployed(Side::Canary)))
}

fn too_many() -> Refusal {
    ambiguous("many other paths".to_owned())
}

fn ambiguous(other: String) -> Refusal {
    let reason = format!("the request is ambiguous: a backend could take it for {other}; {REMEDY}");
    Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request").because(reason)
}
