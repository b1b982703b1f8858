//! Handles one message: selects its route, validates it, calls the integration, and returns the
//! response to send back.

use std::borrow::Cow;
use std::rc::Rc;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use http::StatusCode;
use tokio::time::Instant;

use super::groups::{self, Groups};
use super::{error_frame, perform, record};
use crate::execute::Execute;
use crate::execute::access::{api_key, quota, signature, throttle};
use crate::execute::failures::broken;
use crate::execute::monitoring::trial;
use crate::execute::state::{Author, Connection, EventKind, Outcome, SocketEvent};
use crate::execute::transform::selecting::of_event;
use crate::execute::{offload, validation};
use crate::ids;
use crate::message::{Refusal, Request};
use crate::stage::{CompiledRoute, Routes};
use turnpike_http::memory;
use turnpike_mapping::brief;
use turnpike_mapping::document::{Document, Unread};

/// A whole message, from or to a client.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// A text message, in UTF-8.
    Text(Bytes),
    /// A binary message. AWS neither accepts nor sends these. Integrations get them in base64, by
    /// the `$default` route.
    Bytes(Bytes),
}

impl Message {
    /// The payload.
    fn bytes(&self) -> &Bytes {
        let (Self::Text(bytes) | Self::Bytes(bytes)) = self;
        bytes
    }
}

/// The result of a message.
#[derive(Debug, Default, PartialEq)]
pub struct Answered {
    /// The message to send back: a response or an error.
    pub message: Option<Message>,
    /// Groups that the connection joins.
    pub join: Vec<Box<str>>,
    /// Groups that it leaves.
    pub leave: Vec<Box<str>>,
    /// Whether the message failed before it reached its integration.
    pub is_rejected: bool,
}

/// The bytes of a parsed message that the charge for its processing includes.
const MAX_FREE: usize = 4 << 10;

impl Execute {
    /// Handles a message that arrived at this time. Failures become error messages.
    pub async fn message(
        &self,
        connection: &Rc<Connection>,
        message: Message,
        came: Instant,
    ) -> Answered {
        let (body, is_base64) = match message {
            Message::Text(text) => (text, false),
            Message::Bytes(bytes) => (Bytes::from(BASE64.encode(bytes)), true),
        };
        let document = match is_base64 {
            true => Err(Unread::NotJson),
            false => Document::read(&body).map(Rc::new),
        };
        let parsed = document.as_ref().map_or(0, |it| it.memory());
        let kind = EventKind::Message { id: ids::short(), body, is_base64, document };
        let (request, mut outcome) =
            self.begin(SocketEvent { connection: Rc::clone(connection), kind }, came);
        let charge = memory::take(request.holder(), if parsed > MAX_FREE { parsed } else { 0 });
        let mut is_rejected = true;
        let result = match charge {
            Some(_) => self.answer_message(request, &mut outcome, &mut is_rejected).await,
            None => Err(Refusal::busy("the memory limit for callers has been reached")),
        };
        let (answered, refusal) = match result {
            Ok(answered) => (answered, None),
            Err(refusal) => {
                outcome.refused(&refusal);
                let message = Some(Message::Text(error_frame::render(&refusal, outcome.context())));
                (Answered { message, is_rejected, ..Answered::default() }, Some(refusal))
            }
        };
        let ending = record::message(
            &outcome,
            refusal.as_ref(),
            answered.message.as_ref().map(Message::bytes),
        );
        self.monitor.end(&mut outcome, &ending, ending.status);
        answered
    }

    /// Checks a client's own request to join or to send to a group.
    pub(crate) async fn admit_to_group(&self, connection: &Rc<Connection>) -> Result<(), Refusal> {
        let document = Err(Unread::NotJson);
        let kind =
            EventKind::Message { id: ids::short(), body: Bytes::new(), is_base64: false, document };
        let (_, mut outcome) =
            self.begin(SocketEvent { connection: Rc::clone(connection), kind }, Instant::now());
        let (stage, side) = self.stage_of(&mut outcome)?;
        let routes = stage.deployed(side).routes.as_ref();
        // No policy names a route that does not exist.
        if let Some(route) = routes.and_then(|routes| routes.of_message(None)) {
            outcome.routed_event(route);
            signature::check_message(self.signers(), &mut outcome)?;
        } else {
            signature::refresh(self.signers(), &mut outcome)?;
        }
        let Some(route) = routes.and_then(Routes::of_groups) else { return Ok(()) };
        let key = api_key::of_message(&route.method, &stage, &self.keys, &outcome)?;
        throttle::pass_stage(&route.method, &mut outcome).await?;
        if let Some(key) = &key {
            throttle::pass_key(key, &route.method, &outcome).await?;
            quota::spend_of(key, &mut outcome).await?;
        }
        Ok(())
    }

    async fn answer_message(
        &self,
        request: Request,
        outcome: &mut Outcome,
        is_rejected: &mut bool,
    ) -> Result<Answered, Refusal> {
        let (stage, side) = self.stage_of(outcome)?;
        let routes = stage.deployed(side).routes.as_ref();
        let route = select(routes, outcome)?;
        signature::check_message(self.signers(), outcome)?;
        let key = api_key::of_message(&route.method, &stage, &self.keys, outcome)?;
        if let Some(key) = &key {
            throttle::pass_key(key, &route.method, outcome).await?;
        }
        throttle::pass_stage(&route.method, outcome).await?;
        validate(&route, outcome).await?;
        if !route.has_target {
            return Err(Refusal::configuration("the route has no integration"));
        }
        if let Some(key) = &key {
            quota::spend_of(key, outcome).await?;
        }
        *is_rejected = false;
        let mut mapped =
            perform(request, stage, (&route, route.replies), &self.backends, outcome).await?;
        let Groups { join, leave } = groups::take(&mut mapped.headers);
        // An empty response of an HTTP backend is sent as an empty message, unless its status is
        // 204.
        let is_said = mapped.author == Author::Backend && mapped.status != StatusCode::NO_CONTENT;
        // Read to the end even without a route response, so that the connection to the backend can
        // be reused.
        let body = mapped.body.whole(self.backends.limits.message).await;
        let message = match route.replies {
            true => Some(said(
                body.map_err(broken)?,
                mapped.is_bytes && self.backends.limits.sends_binary,
            )?),
            false => None,
        };
        let message = message.filter(|message| is_said || !message.bytes().is_empty());
        outcome.decided("route response", |_| match &message {
            Some(message) => format!("{} bytes are sent back", message.bytes().len()),
            None => "nothing is sent back".to_owned(),
        });
        Ok(Answered { message, join, leave, is_rejected: false })
    }
}

/// The route that the API's expression selects for a message
/// (docs/internals/aws/websocket.md#message-routing).
fn select(routes: Option<&Routes>, outcome: &mut Outcome) -> Result<Arc<CompiledRoute>, Refusal> {
    let routes = routes.ok_or_else(|| Refusal::forbidden("the stage has no routes"))?;
    let (route, key, compared) = {
        let context = outcome.context();
        // The expression can't select by a body that is not JSON.
        let is_json = context
            .kind
            .event()
            .is_some_and(|event| event.document().err() != Some(Unread::NotJson));
        let is_selectable = is_json || !routes.selection.reads_body();
        let key = is_selectable.then(|| of_event(&routes.selection, context)).transpose()?;
        let route = routes.of_message(key.as_deref()).map(Arc::clone);
        let compared = trial::of_message(context, key.as_deref());
        let told = outcome.is_traced().then(|| key.map(Cow::into_owned).unwrap_or_default());
        (route, told, compared)
    };
    if compared.is_some() {
        outcome.context_mut().compared = compared;
    }
    let Some(route) = route else {
        return Err(Refusal::forbidden(
            "no route matches the message, and there is no $default route",
        ));
    };
    outcome.routed_event(&route);
    outcome.decided("route", |_| match (&route.method.resource_path, key) {
        // The key is a part of the message, and must not be logged if the route hides data.
        (route_key, Some(key)) if !route.hides_data => format!("{key:?} selects route {route_key}"),
        (route_key, _) => format!("route {route_key}"),
    });
    Ok(route)
}

/// Validates a message against its route's model. Senders don't learn what is wrong.
async fn validate(route: &CompiledRoute, outcome: &mut Outcome) -> Result<(), Refusal> {
    let Some(models) = &route.models else { return Ok(()) };
    let context = outcome.context();
    let key = of_event(&models.selection, context)?;
    let problems = match models.find(&key) {
        Some(model) => {
            let model = model.as_ref().map_err(Refusal::configuration)?;
            let event = context.kind.event();
            let body = event.and_then(|event| event.message()).cloned().unwrap_or_default();
            let document = event.map_or(Err(Unread::NotJson), |event| event.document());
            let check = || model.problems_of(document.map(|document| &**document));
            let is_short = !offload::is_long(&body) || document.is_err();
            match is_short.then(|| brief::attempt(check)).flatten() {
                Some(problems) => problems,
                // Documents can't go to other threads, and parsing again is little of the work.
                None => validation::validate(model, &body, context).await?.0,
            }
        }
        None => vec![format!("the route has no model for {key:?} and no $default model")],
    };
    if problems.is_empty() {
        outcome.decided("model", |_| "the message matches its model".to_owned());
        return Ok(());
    }
    let problems = format!("[{}]", problems.join(", "));
    let reason = format!("Request body does not match model schema: {problems}");
    Err(Refusal::invalid_body("Bad request body", reason, problems))
}

/// The message to send back: text, or binary if the integration declared it so and the node sends
/// binary messages.
fn said(body: Bytes, is_bytes: bool) -> Result<Message, Refusal> {
    match simdutf8::basic::from_utf8(&body) {
        _ if is_bytes => Ok(Message::Bytes(body)),
        Ok(_) => Ok(Message::Text(body)),
        Err(_) => Err(Refusal::configuration(
            "the response is not valid UTF-8, and only text messages can be sent to the client",
        )),
    }
}
