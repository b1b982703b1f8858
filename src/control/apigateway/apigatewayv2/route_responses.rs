//! Route responses: CreateRouteResponse, GetRouteResponses, GetRouteResponse, UpdateRouteResponse,
//! DeleteRouteResponse.

use super::changes::{Changes, missing, not_for, not_one_of};
use super::references::rely_on_models;
use super::{Target, constraints, expressions, find_in, find_named};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_model::http::{Protocol, Route, RouteResponse};
use turnpike_model::id::{ApiId, RouteId, RouteResponseId};

const WHAT: &str = "RouteResponse";
/// The one key that AWS knows.
const DEFAULT: &str = "$default";
const MAX_EXPRESSION: usize = 1024;

impl Target<'_> {
    /// A route has one response, with the key `$default`. Messages are answered only where there is
    /// one.
    pub(super) async fn create_route_response(
        &self,
        api: &ApiId,
        route: &RouteId,
    ) -> Result<Answer, Error> {
        let key = self.body.non_empty("routeResponseKey")?;
        let mut response = RouteResponse {
            id: self.new_id(RouteResponseId::random(), RouteResponseId::new, |id| {
                keys::route_response(api, route, id)
            })?,
            key: key.ok_or_else(|| missing("routeResponseKey"))?,
            model_selection_expression: None,
            response_models: None,
            response_parameters: None,
        };
        apply(&mut response, self.body)?;
        if self.owner(api)?.protocol == Protocol::Http {
            return Err(not_for(WHAT, Protocol::Http));
        }
        let edit = self.read(|documents| {
            find_route(documents, api, route)?;
            let prefix = keys::route_responses(api, route);
            if documents.count(&prefix) > 0 {
                return Err(Error::conflict(format!(
                    "RouteResponse with key {DEFAULT} already exists for this Route"
                )));
            }
            let edit = Edit::new().require(&keys::route(api, route)).unchanged(documents, &prefix);
            rely_on_models(documents, api, response.response_models.as_ref(), edit)
        })?;
        self.change(api, edit.create(&keys::route_response(api, route, &response.id), &response))
            .await?;
        Ok(Answer::json(201, members(&response)))
    }

    /// Lists one response at most.
    pub(super) fn get_route_responses(
        &self,
        api: &ApiId,
        route: &RouteId,
    ) -> Result<Answer, Error> {
        let found = self.list_below(&keys::route_responses(api, route), |documents| {
            find_route(documents, api, route)
        })?;
        self.page(found, |response| response.id.as_str(), members)
    }

    /// An unknown route is reported before an unknown response.
    pub(super) fn get_route_response(
        &self,
        api: &ApiId,
        route: &RouteId,
        id: &RouteResponseId,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, route, id))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Models that it names must exist, and can't be deleted before the commit.
    pub(super) async fn update_route_response(
        &self,
        api: &ApiId,
        route: &RouteId,
        id: &RouteResponseId,
    ) -> Result<Answer, Error> {
        let (found, changed, edit) = self.read(|documents| {
            let found = find(documents, api, route, id)?;
            let mut changed = found.value.clone();
            apply(&mut changed, self.body)?;
            let edit =
                rely_on_models(documents, api, changed.response_models.as_ref(), Edit::new())?;
            Ok((found, changed, edit))
        })?;
        if changed != found.value {
            self.change(api, edit.update(&keys::route_response(api, route, id), &found, &changed))
                .await?;
        }
        Ok(Answer::json(200, members(&changed)))
    }

    /// Makes the route one-way: its integration's answers are dropped from the next deployment on.
    pub(super) async fn delete_route_response(
        &self,
        api: &ApiId,
        route: &RouteId,
        id: &RouteResponseId,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, api, route, id))?;
        self.change(api, Edit::new().delete(&keys::route_response(api, route, id), &found)).await?;
        Ok(Answer::empty(204))
    }
}

fn find_route(
    documents: &Documents<'_>,
    api: &ApiId,
    route: &RouteId,
) -> Result<Stored<Route>, Error> {
    find_in(documents, api, &keys::route(api, route), "Route", route.as_str())
}

fn find(
    documents: &Documents<'_>,
    api: &ApiId,
    route: &RouteId,
    id: &RouteResponseId,
) -> Result<Stored<RouteResponse>, Error> {
    find_route(documents, api, route)?;
    find_named(documents, &keys::route_response(api, route, id), WHAT, id.as_str())
}

/// Does to a route response what a body says, and checks what has become of it.
fn apply(response: &mut RouteResponse, body: &Input) -> Result<(), Error> {
    let changes = Changes(body);
    changes.always("routeResponseKey", &mut response.key, MAX_EXPRESSION)?;
    changes.text(
        "modelSelectionExpression",
        &mut response.model_selection_expression,
        MAX_EXPRESSION,
    )?;
    changes.map("responseModels", &mut response.response_models)?;
    if let Some(parameters) = changes.constraints("responseParameters")? {
        response.response_parameters = Some(parameters);
    }
    if response.key != DEFAULT {
        return Err(not_one_of("routeResponseKey", &[DEFAULT]));
    }
    match &response.model_selection_expression {
        Some(expression) => expressions::check_selection("modelSelectionExpression", expression),
        None => Ok(()),
    }
}

fn members(response: &RouteResponse) -> Members {
    Members::new()
        .some("modelSelectionExpression", response.model_selection_expression.clone())
        .some_map("responseModels", response.response_models.as_ref())
        .some("responseParameters", response.response_parameters.as_ref().map(constraints))
        .set("routeResponseId", response.id.as_str())
        .set("routeResponseKey", response.key.as_str())
}
