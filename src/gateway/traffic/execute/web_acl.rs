//! Inspects a request with its stage's web ACLs, before routing and access control.

use std::borrow::Cow;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, stream};
use http::Method;
use percent_encoding::percent_decode_str;
use tokio::time::{Instant, timeout_at};

use super::backends::Backends;
use super::method_override::{self, FieldScanner};
use super::monitoring::{sampled_request, trial};
use super::offload;
use super::state::{Form, Located, Outcome};
use super::transform::decompression;
use super::transform::inspected_body::{InspectedBody, codings};
use crate::message::{Peer, Refusal};
use crate::stage::{CompiledStage, Directory, SharedAcl, StageAcl};
use turnpike_http::{Body, BodyError, Headers, grpc};
use turnpike_mapping::path::{normalized, normalized_within_segments};
use turnpike_model::readings::{PathReading, REMEDY};
use turnpike_waf::{
    Action, CustomResponse, Inspection, MAX_OVERRIDES, Place, Rates, Request, Rule, Spellings,
    WebAcl, has_inserted_prefix,
};

/// Time after which an inspection on another thread starts no further test, and rejects the request.
const MAX_INSPECTION: Duration = Duration::from_secs(5);
/// Time in which a gRPC request has to end after its first message, or else counts as oversize.
const END_OF_CALL: Duration = Duration::from_millis(250);

/// An inspection that has to wait for the body or for another thread.
pub(super) struct Unfinished {
    /// The position of its web ACL among those of the stage.
    at: usize,
    inspection: Inspection,
}

/// Like [`inspect_head`], for a stage whose paths may have base paths at other addresses.
#[inline(always)]
pub(super) fn begin(
    directory: &Directory,
    located: &mut Located,
    outcome: &mut Outcome,
) -> Result<Option<Box<Unfinished>>, Refusal> {
    if located.stage.web_acls.is_empty() {
        return Ok(None);
    }
    let base_paths = directory.names().base_paths(&located.stage.api, &located.stage.name);
    if !base_paths.is_empty() {
        outcome.context_mut().base_paths = Some(Rc::new(base_paths));
    }
    inspect_head(located, 0, outcome)
}

/// Whether a rule of a stage's web ACL depends on the method.
pub(super) fn reads_method(stage: &CompiledStage) -> bool {
    stage.web_acls.iter().flat_map(|it| &it.shared.compiled).any(|acl| acl.reads_method)
}

/// The search for an override in the body, if all rules have to wait for it. A body without a length
/// may be a stream whose caller waits for an answer.
fn override_scanner(Located { request, stage, .. }: &Located) -> Option<FieldScanner> {
    let is_needed = request.method == Method::POST
        && stage.api_tags.paths == PathReading::Any
        && reads_method(stage)
        && request.body.length().is_some_and(|length| length > 0);
    is_needed.then(|| FieldScanner::new(&request.headers))?
}

/// Runs the rules that do not need the body, as far as they are quick, from the web ACL at `first` on.
/// Returns the inspection that must go on with [`inspect_rest`], if there is one.
#[inline(never)]
pub(super) fn inspect_head(
    located: &mut Located,
    first: usize,
    outcome: &mut Outcome,
) -> Result<Option<Box<Unfinished>>, Refusal> {
    for at in first..located.stage.web_acls.len() {
        let mut inspection = Inspection::brief();
        if override_scanner(located).is_some()
            || !inspect(located, outcome, (at, &mut inspection), None, None)?
        {
            return Ok(Some(Box::new(Unfinished { at, inspection })));
        }
    }
    Ok(None)
}

/// Runs the other rules of all web ACLs.
pub(super) async fn inspect_rest(
    located: &mut Located,
    mut rest: Box<Unfinished>,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    loop {
        finish(located, &mut rest, backends, outcome).await?;
        let Some(next) = inspect_head(located, rest.at + 1, outcome)? else { return Ok(()) };
        rest = next;
    }
}

/// Runs the other rules of one web ACL. Reads and decompresses the start of the body, if they need it.
async fn finish(
    located: &mut Located,
    Unfinished { at, inspection }: &mut Unfinished,
    backends: &Backends,
    outcome: &mut Outcome,
) -> Result<(), Refusal> {
    if inspection.is_interrupted() && go_on(located, outcome, (*at, inspection), None).await? {
        return Ok(());
    }
    let scanner = override_scanner(located);
    decompression::inflate(located, &backends.memory, backends.limits.body).await?;
    let limit =
        located.stage.web_acls[*at].shared.compiled.as_ref().map_or(0, |acl| acl.body_limit);
    let call = outcome.context().grpc.clone();
    let wanted = InspectedBody::wanted(&located.request, limit);
    let start = peek(&mut located.request.body, wanted, call).await.map_err(Refusal::body)?;
    if let Some(mut scanner) = scanner {
        let is_whole = located.request.body.length() == Some(start.len() as u64);
        outcome.body_overrides = scanner.scan(&start, is_whole);
    }
    let start = InspectedBody::new(&located.request, &start, limit);
    if !inspect(located, outcome, (*at, inspection), Some(&start), None)? {
        go_on(located, outcome, (*at, inspection), Some(start)).await?;
    }
    Ok(())
}

/// Continues an interrupted inspection on another thread. Returns whether a rule has decided.
async fn go_on(
    located: &mut Located,
    outcome: &mut Outcome,
    (at, inspection): (usize, &mut Inspection),
    body: Option<InspectedBody>,
) -> Result<bool, Refusal> {
    let (shared, started) = (Arc::clone(&located.stage.web_acls[at].shared), Instant::now());
    let copy = OwnedRequest::of(&RequestTarget::of(located, outcome)?.view(located, body.as_ref()));
    let has_body = body.is_some();
    let mut moved = std::mem::take(inspection);
    let running =
        offload::run((located.stage.api.as_str(), located.request.holder()), 0, move || {
            moved.extend(Some(std::time::Instant::now() + MAX_INSPECTION));
            let decided = copy.inspect(|it| run(&shared, &mut moved, it, has_body));
            (moved, decided)
        });
    let decided;
    (*inspection, decided) = running.await?;
    outcome.note(|details| details.web_acl_latency += started.elapsed());
    if inspection.is_interrupted() {
        return Err(Refusal::busy(
            "the web ACL took too long for the request; simplify its patterns, unless the log \
             shows that a detector has panicked",
        ));
    }
    inspection.extend(None);
    let Some(decided) = decided else { return Ok(false) };
    inspect(located, outcome, (at, inspection), body.as_ref(), Some(decided))
}

/// Whether a request is blocked whatever its body is. Nothing is counted, and rate-based rules see a
/// first request. Fails if the node is busy.
pub(super) async fn is_blocked(
    directory: &Directory,
    located: &Located,
    outcome: &mut Outcome,
) -> Result<bool, Refusal> {
    for of_stage in &located.stage.web_acls {
        if is_blocked_by(of_stage, directory, located, outcome).await? {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn is_blocked_by(
    of_stage: &StageAcl,
    directory: &Directory,
    located: &Located,
    outcome: &mut Outcome,
) -> Result<bool, Refusal> {
    let Located { request, stage, .. } = located;
    let Ok(acl) = &of_stage.shared.compiled else { return Ok(false) };
    let base_paths = directory.names().base_paths(&stage.api, &stage.name);
    outcome.context_mut().base_paths = Some(Rc::new(base_paths));
    let Ok(target) = RequestTarget::of(located, outcome) else { return Ok(true) };
    let (shared, copy) =
        (Arc::clone(&of_stage.shared), OwnedRequest::of(&target.view(located, None)));
    let decide = move |deadline| {
        let acl = shared.compiled.as_ref().ok()?;
        let mut inspection = acl.inspection_without_body();
        inspection.extend(deadline);
        copy.inspect(|it| acl.inspect_rest(&mut inspection, it, &Rates::default()))
    };
    let decided = match decide(None) {
        Some(decided) => Some(decided),
        None => {
            let slowly = move || decide(Some(std::time::Instant::now() + MAX_INSPECTION));
            offload::run((stage.api.as_str(), request.holder()), 0, slowly).await?
        }
    };
    let decided = decided.ok_or_else(|| Refusal::busy("the web ACL took too long"))?;
    Ok(matches!(acl.rules[decided].action, Action::Block(_)))
}

/// A request that can go to another thread.
struct OwnedRequest {
    method: Vec<u8>,
    overrides: Vec<&'static str>,
    path: String,
    prefix: usize,
    sent_path: String,
    stage_prefix: String,
    base_paths: Vec<String>,
    query: String,
    headers: Headers,
    address: IpAddr,
    now: Duration,
    body: Vec<u8>,
    is_body_oversize: bool,
    paths: PathReading,
}

impl OwnedRequest {
    fn of(request: &Request<'_>) -> Self {
        Self {
            method: request.method.to_vec(),
            overrides: request.overrides.to_vec(),
            path: request.path.to_owned(),
            prefix: request.prefix,
            sent_path: request.sent_path.to_owned(),
            stage_prefix: request.stage_prefix.to_owned(),
            base_paths: request.base_paths.to_vec(),
            query: request.query.to_owned(),
            headers: request.headers.clone(),
            address: request.address,
            now: request.now,
            body: request.body.to_vec(),
            is_body_oversize: request.is_body_oversize,
            paths: request.paths,
        }
    }

    fn inspect<T>(&self, run: impl FnOnce(&Request<'_>) -> T) -> T {
        let spellings = Spellings::of(&self.path[self.prefix..], self.paths, &self.headers);
        run(&Request {
            method: &self.method,
            overrides: &self.overrides,
            path: &self.path,
            prefix: self.prefix,
            sent_path: &self.sent_path,
            stage_prefix: &self.stage_prefix,
            base_paths: &self.base_paths,
            query: &self.query,
            headers: &self.headers,
            address: self.address,
            now: self.now,
            body: &self.body,
            is_body_oversize: self.is_body_oversize,
            paths: self.paths,
            spellings: spellings.as_deref(),
        })
    }
}

/// Returns at least the first `wanted` bytes of a body, or all of a shorter one. The body is kept.
/// It stops soon after the first message of a gRPC call, whose caller may wait for an answer.
async fn peek(
    body: &mut Body,
    wanted: usize,
    call: Option<Rc<grpc::Call>>,
) -> Result<Bytes, BodyError> {
    let bytes = match body {
        Body::Empty => return Ok(Bytes::new()),
        Body::Whole(bytes) => return Ok(bytes.clone()),
        Body::Stream { bytes, .. } => bytes,
    };
    let mut start = BytesMut::new();
    let mut until = None;
    while start.len() < wanted {
        let next = if call.is_some() && grpc::has_message(&start) {
            let until = *until.get_or_insert_with(|| Instant::now() + END_OF_CALL);
            let Ok(next) = timeout_at(until, bytes.next()).await else { break };
            next
        } else {
            bytes.next().await
        };
        let Some(piece) = next else {
            let whole = start.freeze();
            *body = Body::Whole(whole.clone());
            return Ok(whole);
        };
        start.extend_from_slice(&piece?);
    }
    let (start, rest) = (start.freeze(), std::mem::replace(bytes, Box::pin(stream::empty())));
    // Any other backend would read the uninspected rest as a part of the same body.
    let call = call.filter(|_| start.len() < wanted);
    let rest = rest.map(move |piece| match &call {
        Some(call) if !call.is_exempt() => {
            call.fail(grpc::Code::PERMISSION_DENIED, "Forbidden");
            Err(BodyError::Broken("more than one message".to_owned()))
        }
        _ => piece,
    });
    *bytes = Box::pin(stream::iter([Ok(start.clone())]).chain(rest));
    Ok(start)
}

fn compiled(shared: &SharedAcl) -> Result<&WebAcl, Refusal> {
    shared.compiled.as_ref().map_err(|error| {
        Refusal::configuration(format_args!("the web ACL {} is unusable: {error}", shared.name))
    })
}

#[inline]
fn run(
    shared: &SharedAcl,
    inspection: &mut Inspection,
    request: &Request<'_>,
    has_body: bool,
) -> Option<usize> {
    let (acl, rates) = (shared.compiled.as_ref().ok()?, &shared.activity.rates);
    match has_body {
        false => acl.inspect_head(inspection, request, rates),
        true => acl.inspect_rest(inspection, request, rates),
    }
}

/// Runs rules, unless one has `decided` already, and applies the decision. Returns whether there is one.
fn inspect(
    located: &mut Located,
    outcome: &mut Outcome,
    (at, inspection): (usize, &mut Inspection),
    body: Option<&InspectedBody>,
    decided: Option<usize>,
) -> Result<bool, Refusal> {
    let stage = &located.stage;
    let of_stage = &stage.web_acls[at];
    let shared = &of_stage.shared;
    let acl = compiled(shared)?;
    let started = outcome.details().map(|_| Instant::now());
    let target = RequestTarget::of(located, outcome)?;
    let request = target.view(located, body);
    let spellings = Spellings::of(&request.path[request.prefix..], request.paths, request.headers);
    let request = Request { spellings: spellings.as_deref(), ..request };
    let decided = decided.or_else(|| run(shared, inspection, &request, body.is_some()));
    if let Some(started) = started {
        outcome.note(|details| details.web_acl_latency += started.elapsed());
    }
    let Some(decided) = decided else { return Ok(false) };
    let matched = || inspection.counted().iter().copied().chain([decided]);
    for index in matched() {
        let names = [stage.api.as_str(), stage.name.as_str()];
        if let Some(weight) = of_stage.count(acl, index, names, request.now) {
            let rules = matched().map(|index| &acl.rules[index]);
            let mut sample =
                sampled_request::new(stage, &request, &acl.rules[index], rules, weight);
            let geo = &shared.activity.geo;
            sample.country = geo.is_loaded().then(|| geo.country(request.address));
            sample.labels.extend(acl.geo_labels(&request, decided));
            shared.keep(&acl.rules[index], &sample);
        }
    }
    if !inspection.counted().is_empty() {
        tally(located, shared, acl, inspection.counted());
    }
    drop(target);
    outcome.decided("web ACL", |_| describe(of_stage, acl, inspection.counted(), decided));
    let rule @ Rule { action, .. } = &acl.rules[decided];
    outcome.context_mut().is_allowed_by_acl = Some(matches!(action, Action::Allow(_)));
    if let Action::Block(response) = action {
        return Err(blocked(shared, rule, response.clone(), inspection, &located.request));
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
    Ok(true)
}

/// The refusal for a rule that blocks.
fn blocked(
    acl: &SharedAcl,
    rule: &Rule,
    response: Option<Arc<CustomResponse>>,
    inspection: &Inspection,
    request: &crate::message::Request,
) -> Refusal {
    let mut reason = format!("rule {} of the web ACL {} blocked the request", rule.name, acl.name);
    if inspection.is_limited_to_share(rule) {
        let reason = format!("{reason} below its limit, because this node has no majority");
        return Refusal::filtered(reason, response).caused_by_cluster();
    }
    if let Some(cause) = inspection.other_view() {
        reason.extend([", because ", cause]);
    }
    if inspection.has_reread_path() {
        reason.extend(["; another reading of the path changed a match: ", REMEDY]);
    }
    if inspection.has_skipped_body() && !codings(request).is_empty() {
        reason += "; a body is oversize unless gzip or deflate yields all of it within the limit: \
                   to accept it, set OversizeHandling to CONTINUE";
    }
    Refusal::filtered(reason, response)
}

/// Counts matches by route. The request has not been routed yet, and a later rule may have blocked it.
#[inline(never)]
fn tally(located: &Located, shared: &SharedAcl, acl: &WebAcl, counted: &[usize]) {
    let Located { request, stage, side, path, .. } = located;
    let (verb, route) = match stage.deployed(*side).matching(path, trial::verb(stage, request)) {
        _ if stage.base.routes.is_some() => ("", "$connect"),
        Some(method) => match &method.route {
            Some(route) => ("", &*route.key),
            None => (method.verb.as_str(), &*method.resource_path),
        },
        None => ("", ""),
    };
    let (api, stage) = (stage.api.as_str(), stage.name.as_str());
    for Rule { name, would_block, .. } in counted.iter().map(|index| &acl.rules[*index]) {
        let place = Place { rule: name.as_str(), would_block: *would_block, api, stage, route };
        shared.activity.tally.add(&acl.lock_token, verb, &place, request.arrived.as_secs());
    }
}

/// The methods and the paths by which rules know a request.
struct RequestTarget<'r> {
    method: &'r str,
    overrides: Vec<&'static str>,
    path: Cow<'r, str>,
    prefix: usize,
    stage_prefix: String,
    base_paths: Option<Rc<Vec<String>>>,
}

impl<'r> RequestTarget<'r> {
    fn of(located: &'r Located, outcome: &Outcome) -> Result<Self, Refusal> {
        let Located { request, stage, .. } = located;
        let (method, mut overrides) = match stage.base.routes {
            None => {
                let method = trial::verb(stage, request);
                (method, method_override::limited(request, method, stage.api_tags.paths)?)
            }
            Some(_) => (request.method.as_str(), Vec::new()),
        };
        for verb in outcome.body_overrides.names() {
            // Any further ones are checked with the rest of the body.
            if overrides.len() < MAX_OVERRIDES && !overrides.contains(&verb) {
                overrides.push(verb);
            }
        }
        let (path, prefix) = path(located);
        let base_paths = outcome.context().base_paths.clone();
        Ok(Self { method, overrides, path, prefix, stage_prefix: stage.path_of(""), base_paths })
    }

    /// The request as rules see it, without its other spellings.
    fn view<'v>(&'v self, located: &'v Located, body: Option<&'v InspectedBody>) -> Request<'v> {
        let Located { request, stage, .. } = located;
        Request {
            method: self.method.as_bytes(),
            overrides: &self.overrides,
            path: &self.path,
            prefix: self.prefix,
            sent_path: request.uri.path(),
            stage_prefix: &self.stage_prefix,
            base_paths: self.base_paths.as_deref().map_or(&[][..], Vec::as_slice),
            query: request.uri.query().unwrap_or_default(),
            headers: &request.headers,
            address: match request.peer {
                Peer::Address(address) => address,
                Peer::Test => Ipv4Addr::UNSPECIFIED.into(),
            },
            now: request.arrived,
            body: body.map_or(&[][..], |it| &it.bytes),
            is_body_oversize: body.is_some_and(|it| it.is_oversize),
            paths: stage.api_tags.paths,
            spellings: None,
        }
    }
}

/// The path that rules see: the stage or the base path, one slash, and the path that is routed.
/// Routing ignores further slashes there, and a base path may end within a segment. Also returns the
/// length of the stage or the base path.
fn path(located: &Located) -> (Cow<'_, str>, usize) {
    let Located { request, stage, path, form, .. } = located;
    let (sent, is_http) = (request.uri.path(), stage.base.http.is_some());
    let rest = path.trim_start_matches('/');
    let slash = if path.is_empty() || stage.base.routes.is_some() { "" } else { "/" };
    let within = match path.len() == slash.len() + rest.len() {
        true => Cow::Borrowed(&**path),
        false => Cow::Owned([slash, rest].concat()),
    };
    let whole = match form {
        Form::DomainName | Form::AnyHost => {
            let keeps_slashes = stage.is_transparent && path.contains("%2F");
            let normalize = if keeps_slashes { normalized_within_segments } else { normalized };
            let decoded = is_http.then(|| normalize(sent)).flatten();
            let sent = decoded.as_deref().unwrap_or(sent);
            Cow::Owned(match sent.strip_suffix(rest).unwrap_or_default().trim_matches('/') {
                "" => ["/", rest].concat(),
                // Routing decodes a base path.
                base => ["/", &percent_decode_str(base).decode_utf8_lossy(), &within].concat(),
            })
        }
        Form::ExecuteApi
            if !is_http && sent.len() == 1 + stage.name.as_str().len() + within.len() =>
        {
            Cow::Borrowed(sent)
        }
        Form::ExecuteApi | Form::Other | Form::StageHost => Cow::Owned(stage.path_of(&within)),
    };
    let prefix = whole.strip_suffix(&*within).map_or(0, |it| it.trim_end_matches('/').len());
    (whole, prefix)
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
