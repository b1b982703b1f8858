//! The list of all APIs, and the making of new ones.

use futures_util::future::join_all;

use super::api::{self, import};
use super::prelude::*;
use super::problems::API_SUMMARY;
use turnpike_reference::summary;

/// Maximum number of stages that the list shows for one API.
const MAX_STAGES: usize = 3;
const CREATE_V2: &str = "apigatewayv2 CreateApi POST /v2/apis";

/// APIs of all protocols. Stages are read only for the visible rows.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "APIs");
    let columns = [
        Link("Name", "name", "/{apis}/{id}"),
        Badge("Protocol", "protocol"),
        Id("ID", "id"),
        Shown("Description", "description", |text| short(&summary(text.str("")))),
        Shown("Stages", "stages", stage_links),
        Figure("Requests/s", "rate"),
    ];
    let mut all = api::all(visit).await?;
    all.sort_by_cached_key(|api| api.str("name").to_lowercase());
    let mut listing = view::Listing::new(visit, &columns, all);
    let activity = visit.get("turnpike GetActivity GET /_turnpike/activity");
    let stages = join_all(listing.rows.iter().map(|api| api::stage_names::of(visit, api)));
    let (activity, stages) = tokio::join!(activity, stages);
    for (api, stages) in listing.rows.iter_mut().zip(stages) {
        if let Ok(activity) = &activity {
            let own = activity.list("stages").iter().filter(|it| it["api"] == api["id"]);
            api["rate"] = own.map(|it| it.number("requestsPerSecond")).sum::<f64>().into();
        }
        let links = stages.map(|all| all.iter().map(|it| stage_link(visit, api, it)).collect());
        api["stages"] = links.unwrap_or_default();
    }
    let advice = "No APIs yet. Choose “Create API” to build one or to import an OpenAPI document.";
    page.plain(listing.render(&columns, advice));
    page.buttons.push(button(visit));
    Ok(page)
}

fn stage_link(visit: &Visit, api: &Value, stage: &str) -> Value {
    let url = visit.host.endpoint(api.str("id"));
    let url = if api["protocol"] == "WebSocket" { url.replacen("http", "ws", 1) } else { url };
    let url = if stage == "$default" { url } else { format!("{url}/{stage}") };
    let href = visit.href_of("/{apis}/{id}/stages/", api) + &text::encoded(stage);
    let url = (api["disableExecuteApiEndpoint"] != true).then_some(url);
    json!({"name": stage, "href": href, "url": url})
}

fn stage_links(stages: &Value) -> Markup {
    let Some(all) = stages.as_array() else { return short("") };
    html! {
        @if all.is_empty() { span.muted { "Not deployed" } } @else {
            ul.entries {
                @for it in all.iter().take(MAX_STAGES) {
                    li { (view::named(it)) " " code { (it.str("url")) } }
                }
                @if all.len() > MAX_STAGES { li.muted { (all.len() - MAX_STAGES) " more" } }
            }
        }
    }
}

/// Gives each row that has an `apiId` the member `api`, for [`view::named`]. If the user may not
/// list APIs, the name is the ID.
pub(super) async fn name_apis(visit: &Visit, rows: &mut [Value]) {
    let apis = if rows.is_empty() { Vec::new() } else { api::all(visit).await.unwrap_or_default() };
    for row in rows {
        row["api"] = match apis.iter().find(|api| api["id"] == row["apiId"]) {
            Some(api) => json!({"name": api["name"], "href": visit.href_of("/{apis}/{id}", api)}),
            None => json!({"name": row["apiId"]}),
        };
    }
}

/// The button that leads to a new API.
pub(super) fn button(visit: &Visit) -> Markup {
    html! { a.button.primary.changes href=(visit.href("/apis/new")) { "Create API" } }
}

/// The choice of a protocol.
pub(super) async fn create(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Create API").below("APIs", "/apis");
    let build = |id: &str, title: &str, operation: &str| {
        let fields =
            vec![Line.of("name", "Name").required(), Line.of("description", "Description")];
        Form::new(id, title, operation).fields(fields).then("/apis/{apiId}")
    };
    let types = "REGIONAL=Regional|EDGE=Edge-optimized|PRIVATE=Private networks only";
    let rest = build("rest", "Build REST API", "apigateway CreateRestApi POST /restapis")
        .fields(vec![Choice.of("type", "Endpoint type").among(types)])
        .plan(|mut call| {
            call.input["endpointConfiguration"] = json!({"types": [take(&mut call.input, "type")]});
            Ok(vec![call])
        });
    let target = Line
        .of("target", "Backend URL")
        .hint("If set, the API is deployed immediately and forwards all requests to this URL.");
    let http = build("http", "Build HTTP API", CREATE_V2).with(json!({"protocolType": "HTTP"}));
    let selection = Line.of("routeSelectionExpression", "Route selection expression").required();
    let socket = build("websocket", "Build WebSocket API", CREATE_V2)
        .with(json!({"protocolType": "WEBSOCKET"}))
        .fields(vec![selection.preset("$request.body.action")]);
    let kinds = [
        (
            "Existing service",
            "Puts any HTTP service behind a key and a quota. Requests and responses pass unchanged.",
            vec![import::publish_service()],
        ),
        (
            "REST API",
            "Validates, transforms, caches and meters requests. You can test it here before you \
             deploy it.",
            vec![rest.then("/restapis/{id}"), import::create(true)],
        ),
        (
            "HTTP API",
            "Routes requests to backends and functions, with JWT authorizers and CORS.",
            vec![http.fields(vec![target]), import::create(false)],
        ),
        ("WebSocket API", "Keeps connections open, for chat and real-time updates.", vec![socket]),
    ];
    let choices = html! {
        div.choices { @for (title, about, forms) in kinds { section.card {
            h2 { (title) } p { (about) } div.buttons { @for form in forms { (page.offer(form)) } }
        } } }
    };
    page.parts.push(choices);
    Ok(page)
}

/// Leads to the first page of an API. That is its routes while it has no stage, or if the user may
/// read only parts of it.
pub(super) async fn open(visit: &Visit) -> Result<Page<'_>> {
    let has_stages = visit.get(API_SUMMARY).await.is_ok_and(|it| !it.list("stages").is_empty());
    let page = if has_stages { "summary" } else { api::routes_page(visit) };
    Ok(leading_to(visit, &format!("./{page}")))
}

/// Leads to a stage of an API whose protocol is not known.
pub(super) async fn find_stage(visit: &Visit) -> Result<Page<'_>> {
    let is_rest = visit.get("apigateway GetRestApi GET /restapis/{restApiId}").await.is_ok();
    let apis = if is_rest { "restapis" } else { "apis" };
    // Metrics call the canary of a stage `STAGE/Canary`.
    let stage = text::encoded(visit.name("stageName")).replace("%2FCanary", "/canary");
    Ok(leading_to(visit, &format!("/{apis}/{{api}}/stages/{stage}")))
}

fn leading_to<'v>(visit: &'v Visit, template: &str) -> Page<'v> {
    let mut page = Page::new(visit, "");
    page.redirect = Some(visit.href(template));
    page
}
