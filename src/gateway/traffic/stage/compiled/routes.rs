//! The routes of a WebSocket API, compiled. Each has a method, so that it goes through the same
//! phases as a request, and what only routes have.

use std::collections::HashMap;
use std::sync::Arc;

use super::authorizer::CompiledAuthorizer;
use super::integration::CompiledIntegration;
use super::method::{BodyModel, CompiledMethod, Models, Required, StageSettings};
use super::templates::DEFAULT;
use crate::stage::Table;
use turnpike_http::client::Kinds;
use turnpike_mapping::parameters::Source;
use turnpike_mapping::selection::Selection;
use turnpike_model::http::{
    LoggingLevel, Route, RouteSettings, Snapshot, SnapshotIntegration, SnapshotRoute,
};
use turnpike_model::id::{AuthorizerId, ResourceId};
use turnpike_model::rest::{Strings, Verb};

/// The route that decides whether a connection may be opened.
pub const CONNECT: &str = "$connect";
/// The route that is called when a connection has ended.
pub const DISCONNECT: &str = "$disconnect";
/// The routes of a deployment.
pub struct Routes {
    /// Selects the route of a message.
    pub selection: Selection,
    /// Whether a route for messages requires an API key, which is sent when the connection is
    /// opened.
    pub wants_keys: bool,
    by_key: Table<String, Arc<CompiledRoute>>,
    groups: Option<Arc<CompiledRoute>>,
}

/// A route, ready to run.
pub struct CompiledRoute {
    /// The route in the form that the phases of requests take.
    pub method: Arc<CompiledMethod>,
    /// Whether it has an integration. Connections are opened and closed without one, too.
    pub has_target: bool,
    /// Whether messages get a response.
    pub replies: bool,
    /// Models that messages are checked against, if the route has any.
    pub models: Option<MessageModels>,
    /// Whether traces leave out what callers and endpoints send.
    pub hides_data: bool,
    /// Whether only failures are traced.
    pub tells_failures_only: bool,
}

/// The models of a route's messages.
pub struct MessageModels {
    /// Selects the model of a message.
    pub selection: Selection,
    by_key: Table<String, BodyModel>,
}

impl Routes {
    /// The methods of all routes.
    pub(super) fn methods(&self) -> impl Iterator<Item = &Arc<CompiledMethod>> {
        self.by_key.values().map(|route| &route.method)
    }

    /// The route for the start or the end of a connection.
    pub fn of_connection(&self, key: &str) -> Option<&Arc<CompiledRoute>> {
        self.by_key.get(key)
    }

    /// The route for messages with this key, else the default route. The routes for connections get
    /// no messages.
    pub fn of_message(&self, key: Option<&str>) -> Option<&Arc<CompiledRoute>> {
        let own = key
            .filter(|key| ![CONNECT, DISCONNECT].contains(key))
            .and_then(|key| self.by_key.get(key));
        own.or_else(|| self.by_key.get(DEFAULT))
    }

    /// The route whose checks apply to a client's own requests to groups. That is `$default`, or else
    /// a substitute with the stage's default settings, which requires a key if `$connect` does.
    pub(crate) fn of_groups(&self) -> Option<&Arc<CompiledRoute>> {
        self.groups.as_ref()
    }

    /// Compiles the routes. `staged` gives the stage's settings for each.
    pub(super) fn new(
        snapshot: &Snapshot,
        variables: &Strings,
        tls: &mut Kinds<'_>,
        mut staged: impl FnMut(&Route) -> (StageSettings, RouteSettings),
    ) -> Self {
        let authorizers = super::authorizer::of_routes(snapshot, variables);
        let mut models = Models::default();
        let mut compile =
            |(number, SnapshotRoute { route, responses }): (usize, &SnapshotRoute)| {
                let (staged, settings) = staged(route);
                let data_is_shown = settings.data_trace_enabled == Some(true);
                let compiled = CompiledRoute {
                    has_target: route.target.is_some(),
                    replies: !responses.is_empty(),
                    models: MessageModels::new(route, snapshot, variables, &mut models),
                    hides_data: !data_is_shown,
                    tells_failures_only: !data_is_shown
                        && settings.logging_level == Some(LoggingLevel::Error),
                    method: Arc::new(method(
                        (number, route),
                        snapshot,
                        variables,
                        tls,
                        &authorizers,
                        staged,
                    )),
                };
                (route.key.clone(), Arc::new(compiled))
            };
        let by_key: Table<_, _> = snapshot.routes.iter().enumerate().map(&mut compile).collect();
        let groups = by_key.get(DEFAULT).cloned().or_else(|| {
            let (number, connect) =
                snapshot.routes.iter().enumerate().find(|(_, it)| it.route.key == CONNECT)?;
            let route = Route { key: DEFAULT.to_owned(), target: None, ..connect.route.clone() };
            Some(compile((number, &SnapshotRoute { route, responses: Vec::new() })).1)
        });
        let wants_keys =
            by_key.values().any(|route: &Arc<CompiledRoute>| route.method.api_key_required);
        let selection = Selection::compile(&snapshot.api.route_selection_expression, variables);
        Self { selection, wants_keys, by_key, groups }
    }
}

impl MessageModels {
    /// The model with this key, else the default model.
    pub fn find(&self, key: &str) -> Option<&BodyModel> {
        self.by_key.get(key).or_else(|| self.by_key.get(DEFAULT))
    }

    fn new(
        route: &Route,
        snapshot: &Snapshot,
        variables: &Strings,
        models: &mut Models,
    ) -> Option<Self> {
        if snapshot.api.disable_schema_validation == Some(true) {
            return None;
        }
        let selection = Selection::compile(route.model_selection_expression.as_deref()?, variables);
        let text = |name: &str| model_text(snapshot, name);
        let model = |(key, name): (&String, &String)| (key.clone(), models.get(name, &text));
        Some(Self { selection, by_key: route.request_models.iter().flatten().map(model).collect() })
    }
}

/// Compiles a route in the form of a method. Its key takes the place of the resource's path.
fn method(
    (number, route): (usize, &Route),
    snapshot: &Snapshot,
    variables: &Strings,
    tls: &mut Kinds<'_>,
    authorizers: &HashMap<AuthorizerId, Arc<CompiledAuthorizer>>,
    staged: StageSettings,
) -> CompiledMethod {
    CompiledMethod {
        number,
        resource: ResourceId::new(route.id.as_str()),
        resource_path: route.key.clone(),
        operation_name: None,
        verb: Verb::Any,
        authorization: route.authorization.as_rest(),
        authorizer: route.authorizer.as_ref().and_then(|id| authorizers.get(id)).map(Arc::clone),
        scopes: route.authorization_scopes.clone(),
        api_key_required: route.api_key_required,
        cost: None,
        required: required(route),
        models: Vec::new(),
        integration: CompiledIntegration::of_route(target_of(route, snapshot), variables, tls),
        responses: Default::default(),
        response_variables: super::response_variables::of_socket_route(target_of(route, snapshot)),
        staged,
        route: None,
        last_use: Default::default(),
    }
}

/// The integration of a route.
pub(super) fn target_of<'s>(
    route: &Route,
    snapshot: &'s Snapshot,
) -> Option<&'s SnapshotIntegration> {
    snapshot.integrations.iter().find(|known| Some(&known.integration.id) == route.target.as_ref())
}

/// The schema of a model.
pub(super) fn model_text(snapshot: &Snapshot, name: &str) -> Option<String> {
    Some(snapshot.models.iter().find(|model| model.name == name)?.schema.clone())
}

/// The parameters that a route requires. Path parameters are not checked.
pub(super) fn required(route: &Route) -> Vec<Required> {
    let mut required = super::method::required(route.request_parameters.iter().flatten());
    required.retain(|it| !matches!(it.source, Source::Path(_)));
    required
}
