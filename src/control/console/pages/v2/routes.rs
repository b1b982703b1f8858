//! The routes of an API, and one of them with its integration.

use std::collections::BTreeMap;

use turnpike_model::http::RestFeature;

use super::{integrations, new_route};
use crate::pages::api::{Api, Protocol, features, undeployed};
use crate::pages::backend::Functions;
use crate::pages::prelude::*;

/// All of them, or one beside their tree.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("Routes");
    let mut all = visit.all(&api.operation("GetRoutes GET ~/routes")).await?;
    all.iter_mut().for_each(|it| it["undeployed"] = api.undeployed.status(&item(it)).into());
    page.action(new_route::form(api.protocol, Functions::of(visit).await));
    page.primary(api.deploy().await);
    if visit.name("routeId").is_empty() {
        let columns = [
            Link("Route", "routeKey", "./{routeId}"),
            Text("Authorization", "authorizationType"),
            Text("API key", "apiKeyRequired"),
            Shown("Integration", "integration", view::named),
            Shown("Changes", "undeployed", undeployed::pending),
        ];
        let all = with_integrations(&api, all).await;
        page.list(&columns, all, "No routes yet. Create one, then deploy the API.");
        return Ok(page);
    }
    let route = visit.get(&api.operation("GetRoute GET ~/routes/{routeId}")).await?;
    page = page.below("Routes", "..");
    (page.title, page.tree) = (route.text("routeKey"), Some(tree(&api, &all)));
    page.buttons.insert(0, api.undeployed.badge(&item(&route)));
    let edit =
        Form::new("edit", "Edit route", &api.operation("UpdateRoute PATCH ~/routes/{routeId}"));
    let tag = features::enabling(visit, visit.name("api"), &api.shown, RestFeature::ApiKeys);
    let edit = edit.fields(fields(&api).await).editing(&route).plan(move |call| {
        let tag = tag.clone().filter(|_| call.input["apiKeyRequired"] == true);
        Ok(tag.into_iter().chain([call]).collect())
    });
    let delete = api.operation("DeleteRoute DELETE ~/routes/{routeId}");
    let (facts, delete) = (edit.facts(), Form::delete("route", &page.title, &delete));
    page.card("Route request", vec![edit, delete], facts);
    if let Some(id) = route.str("target").strip_prefix("integrations/") {
        integrations::add(&mut page, &api, id).await?;
    }
    if api.protocol == Protocol::WebSocket {
        response(&mut page, &api).await?;
    }
    Ok(page)
}

/// Gives each route the member `integration`, which names its backend.
async fn with_integrations(api: &Api<'_>, mut routes: Vec<Value>) -> Vec<Value> {
    let all = api.visit.all(&api.operation("GetIntegrations GET ~/integrations")).await;
    let all = all.unwrap_or_default();
    let by_id: BTreeMap<_, _> = all.iter().map(|it| (it.str("integrationId"), it)).collect();
    for route in &mut routes {
        let target = route.text("target");
        route["integration"] = match by_id.get(target.trim_start_matches("integrations/")) {
            Some(it) => json!({
                "name": it["integrationUri"].as_str().unwrap_or(it.str("integrationType")),
                "href": api.visit.href_of("/apis/{api}/integrations/{integrationId}", it),
            }),
            None => json!({"name": target}),
        };
    }
    routes
}

/// The name of a route in a comparison of deployments.
fn item(route: &Value) -> String {
    format!("route {}", route.str("routeKey"))
}

fn tree(api: &Api<'_>, routes: &[Value]) -> Markup {
    let visit = api.visit;
    let mut paths: BTreeMap<&str, BTreeMap<&str, &Value>> = BTreeMap::new();
    for route in routes {
        let key = route.str("routeKey");
        let (verb, path) = key.find(" /").map_or(("", key), |at| (&key[..at], &key[at + 1..]));
        paths.entry(path).or_default().insert(verb, route);
    }
    let link = |route: &Value, label: Markup| {
        let current = (route["routeId"] == visit.name("routeId")).then_some("true");
        let label = html! { (label) (api.undeployed.mark(&item(route))) };
        html! { a href=(visit.href_of("../{routeId}", route)) aria-current=[current] { (label) } }
    };
    html! {
        ul { @for (path, verbs) in &paths { li {
            @let name = html! { code { (short(path)) } };
            @if let Some(route) = verbs.get("") { (link(route, name)) } @else {
                (name) ul {
                    @for (verb, route) in verbs { li { (link(route, view::badge(verb))) } }
                }
            }
        } } }
    }
}

async fn fields(api: &Api<'_>) -> Vec<Field> {
    let authorizers = api.options("GetAuthorizers GET ~/authorizers", "authorizerId", "name").await;
    let targets =
        api.options("GetIntegrations GET ~/integrations", "integrationId", "integrationUri").await;
    let targets =
        targets.iter().map(|(id, uri)| (format!("integrations/{id}"), format!("{id} {uri}")));
    let mut fields = vec![
        Line.of("routeKey", "Route key").required(),
        Choice.of("target", "Integration").among("=None").options(targets.collect()),
        Choice
            .of("authorizationType", "Authorization")
            .among("NONE=None|AWS_IAM=IAM|CUSTOM=Lambda authorizer|JWT"),
        Choice
            .of("authorizerId", "Authorizer")
            .among("=None")
            .options(authorizers)
            .when("authorizationType", "CUSTOM|JWT"),
        Lines.of("authorizationScopes", "Scopes").when("authorizationType", "JWT"),
        Flag.of("apiKeyRequired", "API key required").hint(match api.protocol {
            Protocol::Http => {
                "Also adds api-keys to the API's turnpike:rest-features tag, if necessary."
            }
            _ => "",
        }),
    ];
    if api.protocol == Protocol::WebSocket {
        fields.push(Line.of("modelSelectionExpression", "Model selection expression"));
        fields.push(Pairs.of("requestModels", "Request models"));
    }
    fields
}

/// Adds whether the route of a WebSocket API answers the client.
async fn response(page: &mut Page<'_>, api: &Api<'_>) -> Result<()> {
    let operation =
        |start: &str, end: &str| api.operation(&format!("{start} ~/routes/{{routeId}}{end}"));
    let all = page.visit.all(&operation("GetRouteResponses GET", "/routeresponses")).await?;
    let (form, words) = match all.first() {
        Some(response) => {
            let delete =
                operation("DeleteRouteResponse DELETE", "/routeresponses/{routeResponseId}");
            let form = Form::new("one-way", "Disable two-way communication", &delete);
            (form.with(json!({"routeResponseId": response["routeResponseId"]})), "is")
        }
        None => {
            let update = operation("UpdateRoute PATCH", "");
            let form = Form::new("two-way", "Enable two-way communication", &update);
            let form = form.with(json!({"routeResponseSelectionExpression": "$default"}));
            (form.plan(|call| Ok(vec![call, new_route::response()])), "is not")
        }
    };
    let words = html! { p { "The integration response " (words) " sent to the client." } };
    page.card("Route response", vec![form], words);
    Ok(())
}
