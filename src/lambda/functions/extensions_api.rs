//! The server side of the Lambda Extensions API, by which extensions register and receive events.
//!
//! Source: the Lambda developer guide, "Using the Lambda Extensions API to create extensions".

use std::collections::VecDeque;

use hyper::{HeaderMap, StatusCode};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::sync::watch;
use uuid::Uuid;

/// Maximum number of extensions of a function: AWS's limit.
pub(super) const MAX_EXTENSIONS: usize = 10;
/// The header that identifies a registered extension.
pub(super) const IDENTIFIER: &str = "lambda-extension-identifier";

/// An event that extensions can register for.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub(super) enum EventType {
    Invoke,
    Shutdown,
}

/// A rejected call: the status, AWS's error type, and a message.
pub(super) type Rejection = (StatusCode, &'static str, &'static str);

/// The extensions of one environment. Clones share the state.
#[derive(Clone, Default)]
pub(super) struct Registry(watch::Sender<State>);

/// The registrations and their progress.
#[derive(Default)]
pub(super) struct State {
    /// The file names of the external extensions. Any other name is an internal extension.
    external: Vec<String>,
    /// The response to a registration.
    function: Value,
    account: String,
    registered: Vec<Registration>,
    /// Registration ends with the first event.
    is_closed: bool,
    /// The error type and message of the first extension that reported an error.
    pub(super) failure: Option<(String, String)>,
}

struct Registration {
    id: String,
    name: String,
    events: Vec<EventType>,
    /// At most one event of each type: an invocation starts only when all extensions are idle.
    pending: VecDeque<Value>,
    is_waiting: bool,
}

#[derive(Deserialize)]
struct Subscription {
    #[serde(default)]
    events: Option<Vec<EventType>>,
}

impl State {
    /// Returns `true` if every external extension has registered.
    pub(super) fn is_registered(&self) -> bool {
        self.external.iter().all(|name| self.registered.iter().any(|it| it.name == *name))
    }

    /// Returns `true` if every extension waits for its next event.
    pub(super) fn is_idle(&self) -> bool {
        self.registered.iter().all(|it| it.is_waiting && it.pending.is_empty())
    }

    /// Returns `true` if any extension has registered.
    pub(super) fn has_extensions(&self) -> bool {
        !self.registered.is_empty()
    }

    /// Returns `true` if an extension has registered for an event.
    pub(super) fn is_subscribed(&self, name: &str, event: EventType) -> bool {
        self.registered.iter().any(|it| it.name == name && it.events.contains(&event))
    }

    fn position(&self, headers: &HeaderMap) -> Result<usize, Rejection> {
        let id = header(headers, IDENTIFIER).ok_or(forbidden(
            "Extension.MissingExtensionIdentifier",
            "The header Lambda-Extension-Identifier is required",
        ))?;
        self.registered.iter().position(|it| it.id == id).ok_or(forbidden(
            "Extension.UnknownExtensionIdentifier",
            "No extension is registered with this identifier",
        ))
    }

    fn register(&mut self, name: &str, events: Vec<EventType>) -> Result<String, Rejection> {
        let is_external = self.external.iter().any(|external| external == name);
        if self.is_closed {
            let message = "Extensions must register during initialization";
            return Err(forbidden("Extension.RegistrationClosed", message));
        } else if self.registered.iter().any(|it| it.name == name) {
            let message = "An extension with this name is already registered";
            return Err(forbidden("Extension.InvalidExtensionState", message));
        } else if self.registered.len() >= MAX_EXTENSIONS {
            let message = "The function has reached its limit of extensions";
            return Err(forbidden("Extension.TooManyExtensions", message));
        } else if !is_external && events.contains(&EventType::Shutdown) {
            let message = "SHUTDOWN requires the name of a file in /opt/extensions";
            return Err(forbidden("Extension.InvalidEventType", message));
        }
        let (id, name, pending) = (Uuid::new_v4().to_string(), name.to_owned(), VecDeque::new());
        self.registered.push(Registration {
            id: id.clone(),
            name,
            events,
            pending,
            is_waiting: false,
        });
        Ok(id)
    }
}

impl Registry {
    /// Sets the external extensions, and the description of the function that they receive.
    pub(super) fn expect(&self, external: Vec<String>, function: Value, account: String) {
        self.0.send_replace(State { external, function, account, ..State::default() });
    }

    /// Reads the state.
    pub(super) fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        read(&self.0.borrow())
    }

    /// Waits until a condition holds. Cancel-safe.
    pub(super) async fn until(&self, condition: impl FnMut(&State) -> bool) {
        let _ = self.0.subscribe().wait_for(condition).await;
    }

    /// Queues an event for the extensions that have registered for its type.
    pub(super) fn send(&self, kind: EventType, event: impl Fn() -> Value) {
        self.0.send_if_modified(|state| {
            state.is_closed = true;
            for extension in state.registered.iter_mut().filter(|it| it.events.contains(&kind)) {
                extension.pending.push_back(event());
            }
            state.has_extensions()
        });
    }

    /// Handles `register`. Returns the extension's identifier and the response body.
    pub(super) fn register(
        &self,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<(String, Value), Rejection> {
        let name = header(headers, "lambda-extension-name").ok_or(forbidden(
            "Extension.InvalidExtensionName",
            "The header Lambda-Extension-Name is required",
        ))?;
        let Subscription { events } = serde_json::from_slice(body).map_err(|_| {
            let message = "Expected a JSON object whose events are INVOKE or SHUTDOWN";
            forbidden("Extension.InvalidEventType", message)
        })?;
        let features = header(headers, "lambda-extension-accept-feature").unwrap_or_default();
        self.modify(|state| {
            let mut response = state.function.clone();
            if features.contains("accountId") {
                response["accountId"] = state.account.as_str().into();
            }
            Ok((state.register(name, events.unwrap_or_default())?, response))
        })
    }

    /// Handles `event/next`: waits for the extension's next event.
    pub(super) async fn next(&self, headers: &HeaderMap) -> Result<Value, Rejection> {
        let at = self.read(|state| state.position(headers))?;
        loop {
            let event = self.modify(|state| {
                let extension = &mut state.registered[at];
                extension.is_waiting = extension.pending.is_empty();
                extension.pending.pop_front()
            });
            match event {
                Some(event) => return Ok(event),
                None => self.until(|state| !state.registered[at].pending.is_empty()).await,
            }
        }
    }

    /// Handles `init/error` and `exit/error`.
    pub(super) fn fail(&self, headers: &HeaderMap, body: &[u8]) -> Result<Value, Rejection> {
        let kind = header(headers, "lambda-extension-function-error-type").ok_or(forbidden(
            "Extension.MissingHeader",
            "The header Lambda-Extension-Function-Error-Type is required",
        ))?;
        let body: Value = serde_json::from_slice(body).unwrap_or_default();
        let message = body["errorMessage"].as_str().unwrap_or(kind);
        self.modify(|state| {
            let name = &state.registered[state.position(headers)?].name;
            let failure = (kind.to_owned(), format!("Extension {name} failed: {message}"));
            state.failure.get_or_insert(failure);
            Ok(json!({"status": "OK"}))
        })
    }

    fn modify<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut result = None;
        self.0.send_modify(|state| result = Some(change(state)));
        result.expect("send_modify calls its closure")
    }
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok().filter(|value| !value.is_empty())
}

fn forbidden(kind: &'static str, message: &'static str) -> Rejection {
    (StatusCode::FORBIDDEN, kind, message)
}
