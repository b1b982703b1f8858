//! The kinds of API that the phases distinguish.

use super::socket_event::SocketEvent;

/// The kind of API that a request is for.
#[derive(Clone)]
pub(crate) enum ApiKind {
    /// A REST API, or an API that is not known yet.
    Rest,
    /// An HTTP API.
    Http,
    /// A function URL.
    FunctionUrl,
    /// A WebSocket API, with the event that the request stands for.
    WebSocket(SocketEvent),
}

impl ApiKind {
    /// Whether the API is an HTTP API, or a function URL, which is like one unless
    /// `execute::function_url` says otherwise.
    pub(crate) fn is_http(&self) -> bool {
        matches!(self, Self::Http | Self::FunctionUrl)
    }

    /// Whether the request is for a function URL.
    pub(crate) fn is_function_url(&self) -> bool {
        matches!(self, Self::FunctionUrl)
    }

    /// Whether the request's only ID is the short one.
    pub(crate) fn has_short_ids(&self) -> bool {
        matches!(self, Self::Http)
    }

    /// Whether the API is a WebSocket API.
    pub(crate) fn is_websocket(&self) -> bool {
        matches!(self, Self::WebSocket(_))
    }

    /// The event, if the API is a WebSocket API.
    pub(crate) fn event(&self) -> Option<&SocketEvent> {
        if let Self::WebSocket(event) = self { Some(event) } else { None }
    }
}
