//! The steps before the handler of every signed route, in one order: admit, receive, catch up,
//! authenticate, authorize. All handlers except the status handlers see every acknowledged change,
//! unless the node has no majority. The audit trail records the outcome. Only handlers parse bodies.

use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use actix_web::web::{Data, Payload};
use actix_web::{HttpMessage, HttpRequest, HttpResponse};
use futures_util::future::LocalBoxFuture;
use futures_util::{StreamExt, stream};

use crate::feeds::Messages;
use crate::shared::Shared;
use turnpike_catalog::Catalog;
use turnpike_control::access::Need;
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::wire::{Answer, Call, Error};
use turnpike_control::{Audited, Control, Warnings, listener, request_id};
use turnpike_iam::Caller;
use turnpike_model::id::{ApiId, StageName};

/// Interval at which the feed of a live route checks for a new response.
const LIVE_INTERVAL: Duration = Duration::from_secs(1);

/// The `turnpike:` action that a caller needs on the path of the request.
#[derive(Clone, Copy)]
pub(super) enum Permission {
    /// Decided by this node's copy of the policies, so it works while the cluster has no majority.
    Status(&'static str),
    /// Not recorded in the audit trail.
    Read(&'static str),
    /// Recorded in the audit trail.
    Audited(&'static str),
    /// An action of an AWS service on the resource `*` instead. Not recorded in the audit trail.
    Service(&'static str),
    /// On each service or plan of the files in the body instead, which the handler checks.
    ForEach { action: &'static str, is_audited: bool },
    /// None: the handler, or each operation that it calls, authorizes the caller.
    Delegated,
    /// Like `Delegated`, by this node's copy of the policies.
    DelegatedStatus,
}

impl Permission {
    /// Whether the route responds from this node's copy of the catalog, without catching up.
    fn is_local(self) -> bool {
        matches!(self, Self::Status(_) | Self::DelegatedStatus)
    }

    pub(super) fn action(self) -> Option<&'static str> {
        match self {
            Self::Status(action)
            | Self::Read(action)
            | Self::Audited(action)
            | Self::ForEach { action, .. } => Some(action),
            Self::Service(_) | Self::Delegated | Self::DelegatedStatus => None,
        }
    }

    fn check(self, control: &Control, caller: &Caller, call: &Call) -> Result<(), Error> {
        match self {
            Self::Service(action) => Need::new(action, "*").check(caller),
            Self::ForEach { .. } => Ok(()),
            _ => self
                .action()
                .map_or(Ok(()), |it| control.authorize_own(caller, it, &resource(call))),
        }
    }

    fn body(self) -> Expected {
        match self {
            Self::ForEach { .. } => Expected::new(Format::Json, turnpike_apply::MAX_REQUEST),
            _ => Expected::JSON,
        }
    }

    fn audited_action(self) -> Option<&'static str> {
        self.action()
            .filter(|_| matches!(self, Self::Audited(_) | Self::ForEach { is_audited: true, .. }))
    }
}

type Responding<'a, T = Answer> = LocalBoxFuture<'a, Result<T, Error>>;
type Respond = fn(&Context) -> Responding<'_>;

/// Serves an authorized call.
#[derive(Clone, Copy)]
pub(super) enum Handler {
    /// Gets the whole request body.
    Buffered(Respond),
    /// Like `Buffered`, and a WebSocket handshake opens a feed of the responses that differ.
    Live(Respond),
    /// Serves only a WebSocket feed.
    Feed(fn(Context) -> Result<Messages, Error>),
    /// Sends a body that may fail after its start.
    Download(fn(&Context) -> Responding<'_, HttpResponse>),
    /// Reads the body itself, and must compare it with the signed SHA-256 if there is one.
    Upload(fn(&Context, Payload, Option<String>) -> Responding<'_>),
}

/// An authorized call.
pub(super) struct Context {
    pub(super) shared: Data<Shared>,
    pub(super) call: Rc<Call>,
    pub(super) caller: Caller,
    pattern: &'static str,
    permission: Permission,
    /// The decoded segments of the path. The resource and the handler's names both come from them.
    segments: Vec<String>,
}

impl Context {
    /// The value of a placeholder in the route's path.
    pub(super) fn name(&self, name: &str) -> &str {
        let placeholder = format!("{{{name}}}");
        let mut pairs = self.pattern.split('/').skip(1).zip(&self.segments);
        pairs.find(|(part, _)| *part == placeholder).map_or("", |(_, value)| value)
    }

    /// The values of `{api}` and `{stage}`.
    pub(super) fn stage(&self) -> (ApiId, StageName) {
        (ApiId::new(self.name("api")), StageName::new(self.name("stage")))
    }

    /// The error for a call that no route serves.
    pub(super) fn unknown(&self) -> Error {
        Error::unknown_operation(format!(
            "Unknown operation: {} {}",
            self.call.method, self.call.path
        ))
    }

    /// Checks the signature and the permission again. A feed does so before each update.
    pub(super) async fn check_again(&self) -> Result<(), Error> {
        check(&self.shared, &self.call, self.permission, false).await.map(drop)
    }
}

/// Serves a request for a signed route.
pub(super) async fn serve(
    (pattern, permission, handler): (&'static str, Permission, Handler),
    request: HttpRequest,
    mut payload: Payload,
    shared: Data<Shared>,
) -> HttpResponse {
    let (control, id) = (&shared.control, request_id());
    let is_upload = matches!(handler, Handler::Upload(_));
    // The console has received its calls already.
    let given = request.extensions_mut().remove::<Call>();
    let fork = request.extensions_mut().remove::<Catalog>();
    let has_body = given.is_some();
    let mut call = given.unwrap_or_else(|| listener::head(&request));
    let mut received = control.admit(&call);
    if received.is_ok() && !has_body && !is_upload {
        let authorize = |caller| permission.check(control, &caller, &call);
        let body = control.read_body(&call, &mut payload, permission.body(), &authorize).await;
        received = body.map(|body| call.body = body);
    }
    let call = Rc::new(call);
    let work = async {
        received?;
        let (caller, hash) = check(&shared, &call, permission, is_upload).await?;
        let user = caller.principal.clone();
        let (call, segments) = (Rc::clone(&call), call.segments());
        let warnings = Warnings::default();
        let (own, _caught_up) =
            for_call(&shared, fork.as_ref(), &call, permission, &warnings).await;
        let context = Context { shared: own, call, caller, pattern, permission, segments };
        let finish = |it| listener::respond(warnings.attach(it, pattern, &context.caller));
        match handler {
            Handler::Live(respond) if is_handshake(&request) => {
                shared.feeds.open(&request, Some(&user), changes(context, respond)).await
            }
            Handler::Buffered(respond) | Handler::Live(respond) => {
                respond(&context).await.map(finish)
            }
            Handler::Feed(messages) => {
                shared.feeds.open(&request, Some(&user), messages(context)?).await
            }
            Handler::Download(send) => send(&context).await,
            Handler::Upload(receive) => receive(&context, payload, hash).await.map(finish),
        }
    };
    let audited = permission.audited_action().filter(|_| fork.is_none() || call.method == "GET");
    let audited = audited.map(|action| Audited::own(action, &call.method, resource(&call)));
    let response = control.audited((&call, id), audited, work).await;
    response.unwrap_or_else(|error| listener::respond(error.answer().of_request(id)))
}

/// The node's state for one authorized call. While the returned flag exists, a handler that must fail
/// without a majority can ask to catch up at no cost.
async fn for_call(
    shared: &Shared,
    fork: Option<&Catalog>,
    call: &Call,
    permission: Permission,
    warnings: &Warnings,
) -> (Data<Shared>, Option<Arc<AtomicBool>>) {
    let (mut control, mut caught_up) = (shared.control.with_warnings(warnings), None);
    if let Some(fork) = fork {
        control = control.on_fork(fork);
    }
    // `check` has caught up for every caller but the root user.
    if !permission.is_local() && (control.needs_identities(call) || control.try_to_catch_up().await)
    {
        let (catalog, flag) = control.catalog.caught_up();
        (control.catalog, caught_up) = (catalog, Some(flag));
    }
    (Data::new(Shared { control, ..shared.clone() }), caught_up)
}

/// Authenticates and authorizes a call. For an upload, also returns the signed hash of the body.
async fn check(
    Shared { control, .. }: &Shared,
    call: &Call,
    permission: Permission,
    is_upload: bool,
) -> Result<(Caller, Option<String>), Error> {
    if !permission.is_local() {
        control.catch_up(call).await?;
    }
    let (caller, hash) = match is_upload {
        true => control.authenticate_ahead(call)?,
        false => (control.authenticate(call)?, None),
    };
    permission.check(control, &caller, call)?;
    Ok((caller, hash))
}

/// The path as policies name it: decoded, and without `/_turnpike`.
fn resource(call: &Call) -> String {
    let segments = call.segments();
    format!("/{}", segments.strip_prefix(&["_turnpike".to_owned()]).unwrap_or(&segments).join("/"))
}

fn is_handshake(request: &HttpRequest) -> bool {
    request
        .headers()
        .get("upgrade")
        .is_some_and(|it| it.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// The response of a live route, and then each one that differs from the previous one.
fn changes(context: Context, respond: Respond) -> Messages {
    let messages = stream::try_unfold((context, None), move |(context, last)| async move {
        loop {
            if last.is_some() {
                tokio::time::sleep(LIVE_INTERVAL).await;
                context.check_again().await?;
            }
            let body = respond(&context).await?.body;
            if last.as_ref() != Some(&body) {
                let message = String::from_utf8_lossy(&body).into_owned();
                return Ok(Some((message, (context, Some(body)))));
            }
        }
    });
    messages.boxed_local()
}
