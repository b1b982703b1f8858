//! The resource that a series is about.

use metrics::{Key, Label};

/// What a series is about, if it is something that can be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Subject<'a> {
    /// A method of a REST API.
    Method {
        /// The API's id.
        api: &'a str,
        /// The stage's name in metrics.
        stage: &'a str,
        /// The verb.
        method: &'a str,
        /// The resource's path.
        resource: &'a str,
    },
    /// A route of a WebSocket API.
    Route {
        /// The API's id.
        api: &'a str,
        /// The stage's name.
        stage: &'a str,
        /// The route's key; empty for events without a route.
        route: &'a str,
    },
    /// A stage.
    Stage {
        /// The API's id.
        api: &'a str,
        /// The stage's name.
        stage: &'a str,
    },
    /// A usage plan, by its id.
    Plan(&'a str),
    /// A function, by its name.
    Function(&'a str),
    /// An event source mapping, by its UUID.
    Mapping(&'a str),
    /// A node, by its id.
    Node(&'a str),
    /// Another member that this node has a link to, by its id.
    Peer(&'a str),
    /// A pool of backends by its name, or one of its targets by its address.
    Backend(&'a str, Option<&'a str>),
}

impl<'a> Subject<'a> {
    pub(super) fn of(key: &'a Key) -> Option<Self> {
        let label = |name| key.labels().find(|label| label.key() == name).map(Label::value);
        let Some(api) = label("api") else {
            let of = |name, subject: fn(&'a str) -> Self| label(name).map(subject);
            return of("plan", Self::Plan)
                .or_else(|| of("mapping", Self::Mapping))
                .or_else(|| of("function", Self::Function))
                .or_else(|| of("node", Self::Node))
                .or_else(|| of("peer", Self::Peer))
                .or_else(|| Some(Self::Backend(label("pool")?, label("target"))));
        };
        let stage = label("stage")?;
        Some(match (label("method"), label("resource"), label("route")) {
            (Some(method), Some(resource), _) => Self::Method { api, stage, method, resource },
            (_, _, Some(route)) => Self::Route { api, stage, route },
            _ => Self::Stage { api, stage },
        })
    }

    /// Whether the same labels can mean something new later. The ids of plans never come again, so
    /// a counter of a deleted plan that somebody still holds counts for nobody.
    pub(super) fn can_return(self) -> bool {
        !matches!(self, Self::Plan(_))
    }
}
