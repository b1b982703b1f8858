//! Inspects a request with its stage's web ACL, before routing and access control.

use std::borrow::Cow;
use std::net::Ipv4Addr;

use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, stream};
use tokio::time::Instant;

use super::backends::Backends;
use super::monitoring::{sampled_request, trial};
use super::state::{Form, Located, Outcome};
use super::transform::compression;
use crate::message::{Peer, Refusal};
use crate::stage::StageAcl;
use turnpike_http::{Body, BodyError};
use turnpike_mapping::path::normalized;
use turnpike_waf::{Action, Inspection, Request, Rule, WebAcl, has_inserted_prefix};

/// Runs the rules that do not need the body. Returns the inspection if it must go on with
/// [`inspect_body`].
#[inline(never)]
pub(super) fn inspect_head(
    located: &mut Located,
    outcome: &mut Outcome,
) -> Result<Option<Inspection>, Refusal> {
    inspect(located, outcome, Inspection::default(), None)
}

/// Reads the start of the body, decompressed as the integration gets it, and runs the other rules.
pub(super) async fn inspect_body(
    located: &mut Located,
    inspection: Inspection,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    compression::inflate(located, &backends.memory, backends.limits.body).await?;
    let acl = located.stage.web_acl.as_ref().and_then(|it| it.shared.compiled.as_ref().ok());
    let limit = acl.map_or(0, |acl| acl.body_limit);
    let start = peek(&mut located.request.body, limit + 1).await.map_err(Refusal::body)?;
    inspect(located, outcome, inspection, Some(&start)).map(drop)
}

/// Returns at least the first `wanted` bytes of a body, or all of a shorter one. The body is kept.
async fn peek(body: &mut Body, wanted: usize) -> Result<Bytes, BodyError> {
    let bytes = match body {
        Body::Empty => return Ok(Bytes::new()),
        Body::Whole(bytes) => return Ok(bytes.clone()),
        Body::Stream { bytes, .. } => bytes,
    };
    let mut start = BytesMut::new();
    while start.len() < wanted {
        let Some(piece) = bytes.next().await else {
            let whole = start.freeze();
            *body = Body::Whole(whole.clone());
            return Ok(whole);
        };
        start.extend_from_slice(&piece?);
    }
    let (start, rest) = (start.freeze(), std::mem::replace(bytes, Box::pin(stream::empty())));
    *bytes = Box::pin(stream::iter([Ok(start.clone())]).chain(rest));
    Ok(start)
}

fn inspect(
    located: &mut Located,
    outcome: &mut Outcome,
    mut inspection: Inspection,
    body: Option<&[u8]>,
) -> Result<Option<Inspection>, Refusal> {
    let stage = &located.stage;
    let Some(of_stage) = &stage.web_acl else { return Ok(None) };
    let shared = &of_stage.shared;
    let acl = shared.compiled.as_ref().map_err(|error| {
        Refusal::configuration(format_args!("the web ACL {} is unusable: {error}", shared.name))
    })?;
    let started = outcome.details().map(|_| Instant::now());
    let path = path(located);
    let request = view(located, &path, body.unwrap_or_default(), acl.body_limit);
    let decided = match body {
        None => acl.inspect_head(&mut inspection, &request, &shared.activity.rates),
        Some(_) => Some(acl.inspect_rest(&mut inspection, &request, &shared.activity.rates)),
    };
    if let Some(started) = started {
        outcome.note(|details| details.web_acl_latency += started.elapsed());
    }
    let Some(decided) = decided else { return Ok(Some(inspection)) };
    let matched = || inspection.counted.iter().copied().chain([decided]);
    for index in matched() {
        let names = [stage.api.as_str(), stage.name.as_str()];
        if let Some(weight) = of_stage.count(acl, index, names, request.now) {
            let rules = matched().map(|index| &acl.rules[index]);
            let sample = sampled_request::new(stage, &request, &acl.rules[index], rules, weight);
            shared.keep(&acl.rules[index], &sample);
        }
    }
    drop(path);
    outcome.decided("web ACL", |_| describe(of_stage, acl, &inspection.counted, decided));
    let Rule { name, action, .. } = &acl.rules[decided];
    outcome.context_mut().is_allowed_by_acl = Some(matches!(action, Action::Allow(_)));
    if let Action::Block(response) = action {
        let reason = format!("rule {name} of the web ACL {} blocked the request", shared.name);
        return Err(Refusal::filtered(reason, response.clone()));
    }
    // Backends trust these headers, so callers must not be able to send them.
    let is_forged = located.request.headers.iter().any(|(name, _)| has_inserted_prefix(&name));
    if is_forged || matched().any(|index| !acl.rules[index].action.inserted().is_empty()) {
        let headers = &mut located.request.head_mut().headers;
        if is_forged {
            headers.retain(|name| !has_inserted_prefix(name));
        }
        for (name, value) in matched().flat_map(|index| acl.rules[index].action.inserted()) {
            headers.remove(name);
            headers.append_text(name, value);
        }
        outcome.context_mut().changed_head(&located.request);
    }
    Ok(None)
}

/// The request as rules see it. `start` is the part of the body that has been read.
fn view<'r>(located: &'r Located, path: &'r str, start: &'r [u8], limit: usize) -> Request<'r> {
    let Located { request, stage, .. } = located;
    Request {
        // A rule for a method must also hold for `X-HTTP-Method-Override`.
        method: match stage.base.routes {
            None => trial::verb(stage, request).as_bytes(),
            Some(_) => request.method.as_str().as_bytes(),
        },
        path,
        query: request.uri.query().unwrap_or_default(),
        headers: &request.headers,
        address: match request.peer {
            Peer::Address(address) => address,
            Peer::Test => Ipv4Addr::UNSPECIFIED.into(),
        },
        now: request.arrived,
        body: &start[..start.len().min(limit)],
        is_body_oversize: start.len() > limit,
    }
}

/// The path that rules see: the stage or the base path, one slash, and the path that is routed.
/// Routing ignores further slashes there, and a base path may end within a segment.
fn path(located: &Located) -> Cow<'_, str> {
    let Located { request, stage, path, form, .. } = located;
    let (sent, is_http) = (request.uri.path(), stage.base.http.is_some());
    let rest = path.trim_start_matches('/');
    let slash = if path.is_empty() || stage.base.routes.is_some() { "" } else { "/" };
    let within = match path.len() == slash.len() + rest.len() {
        true => Cow::Borrowed(&**path),
        false => Cow::Owned([slash, rest].concat()),
    };
    match form {
        Form::DomainName => {
            let decoded = is_http.then(|| normalized(sent)).flatten();
            let sent = decoded.as_deref().unwrap_or(sent);
            Cow::Owned(match sent.strip_suffix(rest).unwrap_or_default().trim_matches('/') {
                "" => ["/", rest].concat(),
                base => ["/", base, &within].concat(),
            })
        }
        Form::ExecuteApi
            if !is_http && sent.len() == 1 + stage.name.as_str().len() + within.len() =>
        {
            Cow::Borrowed(sent)
        }
        Form::ExecuteApi | Form::Other => Cow::Owned(stage.path_of(&within)),
    }
}

/// The decision, for a request trace.
fn describe(of_stage: &StageAcl, acl: &WebAcl, counted: &[usize], decided: usize) -> String {
    let matches = counted.iter().chain([&decided]).map(|index| {
        let rule = &acl.rules[*index];
        let labels = rule.labels.iter().map(|label| format!(", label {label}"));
        format!("{} by rule {}{}", rule.action.name(), rule.name, labels.collect::<String>())
    });
    let skipped = acl.unenforced.iter().map(|it| format!("rule {} is not enforced", it.rule));
    format!("{}: {}", of_stage.shared.name, matches.chain(skipped).collect::<Vec<_>>().join("; "))
}
