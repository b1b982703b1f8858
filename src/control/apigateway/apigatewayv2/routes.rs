//! Routes: CreateRoute, GetRoutes, GetRoute, UpdateRoute, DeleteRoute, DeleteRouteRequestParameter.

use super::changes::{Changes, check_length, missing, not_one_of};
use super::references::{rely_on_models, routes_using};
use super::{Target, check_number, constraints, expressions, find_api, find_in, http_routes};
use crate::gateway_call::require;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_model::http::{Api, AuthorizationType, Protocol, Route, Snapshot};
use turnpike_model::id::{ApiId, AuthorizerId, IntegrationId, RouteId};

const WHAT: &str = "Route";
/// The routes that messages don't choose.
const RESERVED: &[&str] = &["$connect", "$disconnect", "$default"];
/// Maximum number of routes of an API: AWS's limit.
pub(super) const MAX_ROUTES: usize = 300;
const MAX_KEY: usize = 512;
const MAX_OPERATION_NAME: usize = 64;
const MAX_EXPRESSION: usize = 1024;
const TARGET: &str = "integrations/";
/// How the caller of a WebSocket API is authorized.
const AUTHORIZATION_TYPES: &[&str] = &["NONE", "AWS_IAM", "CUSTOM"];

impl Target<'_> {
    /// Claims the route key, so that two nodes can't create the same route. Integration, authorizer
    /// and models must exist.
    pub(super) async fn create_route(&self, api: &ApiId) -> Result<Answer, Error> {
        let mut route = new(self.body.text("routeKey")?.ok_or_else(|| missing("routeKey"))?);
        route.id = self.new_id(route.id, RouteId::new, |id| keys::route(api, id))?;
        let edit = self.read(|documents| {
            let owner = find_api(documents, api)?.value;
            apply(&owner, &mut route, self.body)?;
            check_number(documents, &keys::routes(api), "routes", MAX_ROUTES)?;
            let edit = refuse_taken(documents, &owner, &route)?;
            Ok(edit.and(rely_on_ends(documents, api, &route)?))
        })?;
        self.change(api, edit.and(create(api, &route))).await?;
        Ok(Answer::json(201, members(&route)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_routes(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.parts_in(api, &keys::routes(api), of_service)?;
        self.page(found, |route| route.id.as_str(), members)
    }

    /// Finds the route by its id; nothing finds one by its key.
    pub(super) fn get_route(&self, api: &ApiId, id: &RouteId) -> Result<Answer, Error> {
        let own = |it| of_service(it).into_iter().find(|it| it.id == *id);
        let found = self.part_in(api, &keys::route(api, id), (WHAT, id.as_str()), own)?;
        Ok(Answer::json(200, members(&found)))
    }

    /// Members that the request leaves out stay as they are. A new key must not be taken.
    pub(super) async fn update_route(&self, api: &ApiId, id: &RouteId) -> Result<Answer, Error> {
        let key = keys::route(api, id);
        let (found, changed, edit) = self.read(|documents| {
            let found = find_in(documents, api, &key, WHAT, id.as_str())?;
            let mut changed = found.value.clone();
            let owner = find_api(documents, api)?.value;
            apply(&owner, &mut changed, self.body)?;
            if changed.is_managed && changed.key != found.value.key {
                return Err(Error::bad_request(
                    "Cannot change the key of a Route that is managed by API Gateway. Use \
                     UpdateApi instead",
                ));
            }
            let edit = update(documents, &owner, &found, &changed)?;
            Ok((found, changed, edit))
        })?;
        if changed != found.value {
            self.change(api, edit).await?;
        }
        Ok(Answer::json(200, members(&changed)))
    }

    /// Its route responses go with it.
    pub(super) async fn delete_route(&self, api: &ApiId, id: &RouteId) -> Result<Answer, Error> {
        let key = keys::route(api, id);
        let found = self.read(|documents| find_in(documents, api, &key, WHAT, id.as_str()))?;
        let claim = keys::route_by_key(api, &found.value.key);
        self.change(api, Edit::new().delete(&key, &found).discard_below(&key).discard(&claim))
            .await?;
        Ok(Answer::empty(204))
    }

    /// The only way to remove a parameter: updates add to those that are there.
    pub(super) async fn delete_route_request_parameter(
        &self,
        api: &ApiId,
        id: &RouteId,
        parameter: &str,
    ) -> Result<Answer, Error> {
        let key = keys::route(api, id);
        let found = self.read(|documents| find_in(documents, api, &key, WHAT, id.as_str()))?;
        let mut changed = found.value.clone();
        if changed.request_parameters.as_mut().and_then(|known| known.remove(parameter)).is_none() {
            return Err(Error::not_found(format!(
                "Invalid Request Parameter identifier specified {parameter}"
            )));
        }
        changed.request_parameters = changed.request_parameters.filter(|known| !known.is_empty());
        self.change(api, Edit::new().update(&key, &found, &changed)).await?;
        Ok(Answer::empty(204))
    }
}

/// The routes of a service, in the order of their IDs.
fn of_service(view: Snapshot) -> Vec<Route> {
    let mut all: Vec<_> = view.routes.into_iter().map(|it| it.route).collect();
    all.sort_by(|a, b| a.id.cmp(&b.id));
    all
}

/// A route with a new ID and all defaults.
pub(crate) fn new(key: String) -> Route {
    Route {
        id: RouteId::random(),
        key,
        target: None,
        authorization: AuthorizationType::None,
        authorizer: None,
        authorization_scopes: Vec::new(),
        api_key_required: false,
        operation_name: None,
        model_selection_expression: None,
        request_models: None,
        request_parameters: None,
        route_response_selection_expression: None,
        is_managed: false,
    }
}

/// Writes a new route, and claims its key.
pub(super) fn create(api: &ApiId, route: &Route) -> Edit {
    Edit::new()
        .create(&keys::route_by_key(api, &route.key), &route.id)
        .create(&keys::route(api, &route.id), route)
}

/// Writes a route that was changed, if its key is free and all that it names exists.
pub(super) fn update(
    documents: &Documents<'_>,
    api: &Api,
    found: &Stored<Route>,
    changed: &Route,
) -> Result<Edit, Error> {
    let mut edit = rely_on_ends(documents, &api.id, changed)?;
    if changed.key != found.value.key {
        edit = edit
            .and(refuse_taken(documents, api, changed)?)
            .discard(&keys::route_by_key(&api.id, &found.value.key))
            .create(&keys::route_by_key(&api.id, &changed.key), &changed.id);
    }
    Ok(edit.update(&keys::route(&api.id, &changed.id), found, changed))
}

/// Does to a route what a body says, and checks what has become of it.
pub(super) fn apply(api: &Api, route: &mut Route, body: &Input) -> Result<(), Error> {
    let changes = Changes(body);
    changes.always("routeKey", &mut route.key, MAX_KEY)?;
    changes.flag("apiKeyRequired", &mut route.api_key_required)?;
    let is_http = api.protocol == Protocol::Http;
    let types = if is_http { AuthorizationType::NAMES } else { AUTHORIZATION_TYPES };
    changes.choice("authorizationType", &mut route.authorization, types)?;
    if is_http && route.authorization != AuthorizationType::Jwt {
        route.authorization_scopes.clear();
    }
    changes.texts("authorizationScopes", &mut route.authorization_scopes)?;
    if let Some(id) = body.text("authorizerId")? {
        route.authorizer = Some(id).filter(|id| !id.is_empty()).map(AuthorizerId::new);
    }
    changes.text("operationName", &mut route.operation_name, MAX_OPERATION_NAME)?;
    let models = &mut route.model_selection_expression;
    changes.text("modelSelectionExpression", models, MAX_EXPRESSION)?;
    changes.map("requestModels", &mut route.request_models)?;
    if let Some(added) = changes.constraints("requestParameters")? {
        route.request_parameters.get_or_insert_default().extend(added);
    }
    let answers = &mut route.route_response_selection_expression;
    changes.text("routeResponseSelectionExpression", answers, MAX_EXPRESSION)?;
    if let Some(text) = body.text("target")? {
        route.target = target(&text)?;
    }
    check(api, route)
}

/// What must be true of a route by itself, however it came to be so.
pub(super) fn check(api: &Api, route: &mut Route) -> Result<(), Error> {
    check_length("routeKey", Some(&route.key), MAX_KEY)?;
    check_length("operationName", route.operation_name.as_ref(), MAX_OPERATION_NAME)?;
    for (name, _) in route.request_parameters.iter().flatten() {
        expressions::check_declared(name)?;
    }
    match api.protocol {
        Protocol::Http => http_routes::check(api, route)?,
        Protocol::WebSocket => check_of_websocket(route)?,
    }
    if !matches!(route.authorization, AuthorizationType::Custom | AuthorizationType::Jwt) {
        // AWS takes an authorizer that nobody would ask, and doesn't keep it.
        route.authorizer = None;
    } else if route.authorizer.is_none() {
        return Err(Error::bad_request(
            "Unable to update route. Authorizer type is invalid or null.",
        ));
    }
    Ok(())
}

fn check_of_websocket(route: &Route) -> Result<(), Error> {
    if route.key.starts_with('$') && !RESERVED.contains(&route.key.as_str()) {
        return Err(Error::bad_request(format!(
            "The provided route key is not formatted properly for WEBSOCKET protocol. Keys that \
             start with $ are reserved: {}",
            RESERVED.join(", ")
        )));
    }
    if route.authorization != AuthorizationType::None && route.key != "$connect" {
        return Err(Error::bad_request(
            "Currently, authorization can be set only on the $connect route",
        ));
    }
    if let Some(expression) = &route.model_selection_expression {
        expressions::check_selection("modelSelectionExpression", expression)?;
    }
    match route.route_response_selection_expression.as_deref() {
        None | Some("$default") => Ok(()),
        Some(_) => Err(not_one_of("routeResponseSelectionExpression", &["$default"])),
    }
}

/// Reads `integrations/{id}`; an empty text is none.
fn target(text: &str) -> Result<Option<IntegrationId>, Error> {
    match text.strip_prefix(TARGET) {
        None if text.is_empty() => Ok(None),
        Some(id) if !id.is_empty() && !id.contains('/') => Ok(Some(IntegrationId::new(id))),
        _ => Err(Error::bad_request(format!(
            "Invalid target specified. Must be of the form {TARGET}{{integrationId}}"
        ))),
    }
}

/// A key names one route of an API, whatever its variables are called; the edit relies on that.
fn refuse_taken(documents: &Documents<'_>, api: &Api, route: &Route) -> Result<Edit, Error> {
    let taken =
        |key: &str| Error::conflict(format!("Route with key {key} already exists for this API"));
    if documents.exists(&keys::route_by_key(&api.id, &route.key)) {
        return Err(taken(&route.key));
    }
    if api.protocol == Protocol::WebSocket || !route.key.contains('{') {
        // The claim of the key is enough.
        return Ok(Edit::new());
    }
    let (others, edit) = routes_using(documents, &api.id, |other| {
        Ok(other.id != route.id && http_routes::collide(&other.key, &route.key))
    })?;
    others.first().map_or(Ok(edit), |other| Err(taken(&other.key)))
}

/// The integration, the authorizer and the models of a route must exist, and go on existing until
/// the commit.
fn rely_on_ends(documents: &Documents<'_>, api: &ApiId, route: &Route) -> Result<Edit, Error> {
    let mut edit = Edit::new();
    if let Some(id) = &route.target {
        let missing = format!("Invalid Integration identifier specified {id}");
        edit = require(documents, edit, &keys::integration(api, id), &missing)?;
    }
    if let Some(id) = &route.authorizer {
        let key = keys::api_authorizer(api, id);
        let found = documents.get(&key)?.ok_or_else(|| {
            Error::bad_request(format!("Invalid Authorizer identifier specified {id}"))
        })?;
        http_routes::check_authorizer(route, &found.value)?;
        edit = edit.rely_on(&key, &found);
    }
    rely_on_models(documents, api, route.request_models.as_ref(), edit)
}

fn members(route: &Route) -> Members {
    Members::new()
        .some("apiGatewayManaged", route.is_managed.then_some(true))
        .set("apiKeyRequired", route.api_key_required)
        .unless_empty("authorizationScopes", route.authorization_scopes.clone())
        .set("authorizationType", route.authorization.as_str())
        .some("authorizerId", route.authorizer.as_ref().map(AuthorizerId::as_str))
        .some("modelSelectionExpression", route.model_selection_expression.clone())
        .some("operationName", route.operation_name.clone())
        .some_map("requestModels", route.request_models.as_ref())
        .some("requestParameters", route.request_parameters.as_ref().map(constraints))
        .set("routeId", route.id.as_str())
        .set("routeKey", route.key.as_str())
        .some("routeResponseSelectionExpression", route.route_response_selection_expression.clone())
        .some("target", route.target.as_ref().map(|id| format!("{TARGET}{id}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn targets_name_an_integration() {
        let id = |text: &str| Some(Some(IntegrationId::new(text)));
        for (text, expected) in [
            ("integrations/abc1234", id("abc1234")),
            ("", Some(None)),
            ("abc1234", None),
            ("integrations/", None),
            ("integrations/a/b", None),
        ] {
            assert_eq!(target(text).ok(), expected, "{text}");
        }
    }
}
