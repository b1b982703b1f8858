//! The kinds of API that the phases distinguish.

use std::rc::Rc;

use super::public_address::PublicAddress;
use super::socket_event::SocketEvent;

/// The kind of API that a request is for.
#[derive(Clone)]
pub(crate) enum ApiKind {
    /// A REST API, or an API that is not known yet.
    Rest,
    /// An HTTP API.
    Http,
    /// A service or an HTTP API that passes messages on unchanged, with the address that the caller has used.
    Transparent(Rc<PublicAddress>),
    /// A function URL.
    FunctionUrl,
    /// A WebSocket API, with the event that the request stands for.
    WebSocket(SocketEvent),
}

impl ApiKind {
    /// Whether the API is an HTTP API, or of a kind that is like one unless `execute::transparent` or
    /// `execute::function_url` says otherwise.
    pub(crate) fn is_http(&self) -> bool {
        matches!(self, Self::Http | Self::Transparent(_) | Self::FunctionUrl)
    }

    /// The address that the caller has used, if the API is transparent.
    pub(crate) fn public(&self) -> Option<&PublicAddress> {
        if let Self::Transparent(address) = self { Some(address) } else { None }
    }

    /// Whether the request is for a function URL.
    pub(crate) fn is_function_url(&self) -> bool {
        matches!(self, Self::FunctionUrl)
    }

    /// Whether the request's only ID is the short one.
    pub(crate) fn has_short_ids(&self) -> bool {
        matches!(self, Self::Http | Self::Transparent(_))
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
