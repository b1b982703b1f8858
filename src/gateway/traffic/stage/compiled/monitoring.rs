//! A stage's settings for execution logs and traces.

use std::sync::Arc;

use turnpike_model::http::{self, LoggingLevel, RouteSettings};
use turnpike_model::id::ApiId;
use turnpike_model::logs::socket_execution_group;
use turnpike_model::rest::{self, MethodSetting};
use turnpike_model::sampling::TRACING_TAG;
use turnpike_observe::log_event::Destination;

/// How much of a request is written to the execution log's group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Logging {
    /// Nothing.
    #[default]
    Off,
    /// Why it failed, if it did.
    Error,
    /// Each step.
    Info,
    /// Each step, with parameters, headers and bodies.
    Data,
}

impl Logging {
    /// What a method's settings ask for.
    pub(crate) fn of_method(setting: &MethodSetting) -> Self {
        Self::of(
            setting.logging_level.as_deref().and_then(LoggingLevel::parse),
            setting.data_trace_enabled,
        )
    }

    /// What a route's settings ask for.
    pub(crate) fn of_route(settings: &RouteSettings) -> Self {
        Self::of(settings.logging_level, settings.data_trace_enabled == Some(true))
    }

    fn of(level: Option<LoggingLevel>, has_data: bool) -> Self {
        match level {
            None | Some(LoggingLevel::Off) => Self::Off,
            Some(LoggingLevel::Error) => Self::Error,
            Some(LoggingLevel::Info) if has_data => Self::Data,
            Some(LoggingLevel::Info) => Self::Info,
        }
    }
}

/// What is recorded of a stage's requests.
#[derive(Clone, Default)]
pub struct Monitoring {
    /// The group of the execution log, if any method has one.
    pub group: Option<Arc<Destination>>,
    /// The most that any method logs.
    pub most: Logging,
    /// What is logged of requests that find no method.
    pub unrouted: Logging,
    /// Whether sampling rules choose requests to trace, which AWS calls active tracing.
    pub samples: bool,
}

impl Monitoring {
    /// The settings of a REST API's stage.
    pub(super) fn of_methods(api: &ApiId, stage: &rest::Stage) -> Self {
        let most = stage.method_settings.values().map(Logging::of_method).max().unwrap_or_default();
        let group = || Destination::of_execution(api, &stage.name);
        Self {
            group: (most > Logging::Off).then(group),
            most,
            unrouted: stage.method_settings.get("*/*").map(Logging::of_method).unwrap_or_default(),
            samples: stage.tracing_enabled,
        }
    }

    /// The settings of a stage of V2.
    pub(super) fn of_routes(api: &ApiId, stage: &http::Stage) -> Self {
        let unrouted = Logging::of_route(&stage.default_route_settings);
        let most =
            stage.route_settings.values().map(Logging::of_route).fold(unrouted, Logging::max);
        let group =
            || Destination::new(socket_execution_group(api.as_str(), stage.name.as_str()), None);
        let samples = stage.tags.get(TRACING_TAG.0).is_some_and(|it| it == TRACING_TAG.1);
        Self { group: (most > Logging::Off).then(group), most, unrouted, samples }
    }
}
