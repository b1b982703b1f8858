//! The list of all APIs, and the making of new ones.

use super::api::{self, import};
use super::prelude::*;

const CREATE_V2: &str = "apigatewayv2 CreateApi POST /v2/apis";

/// APIs of all protocols.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "APIs");
    let columns = [
        Link("Name", "name", "/{apis}/{id}"),
        Badge("Protocol", "protocol"),
        Id("ID", "id"),
        Text("Description", "description"),
        Time("Created", "createdDate"),
    ];
    let advice = "No APIs yet. Choose “Create API” to build one or to import an OpenAPI document.";
    page.list(&columns, api::all(visit).await?, advice);
    page.buttons.push(button(visit));
    Ok(page)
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
    let of_rest = "apigateway ImportRestApi POST /restapis?mode=import @body";
    let of_rest = import::form("import-rest", "Import REST API", of_rest).then("/restapis/{id}");
    let of_http =
        import::form("import-http", "Import HTTP API", "apigatewayv2 ImportApi PUT /v2/apis");
    let kinds = [
        (
            "REST API",
            "Validates, transforms, caches and meters requests. You can test it here before you \
             deploy it. If you are not sure, start with this type.",
            vec![rest.then("/restapis/{id}"), of_rest],
        ),
        (
            "HTTP API",
            "Routes requests to backends and functions, with JWT authorizers and CORS.",
            vec![http.fields(vec![target]), of_http.then("/apis/{apiId}")],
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

/// Leads to the first page of an API.
pub(super) async fn open(visit: &Visit) -> Result<Page<'_>> {
    Ok(leading_to(visit, if visit.name("apis") == "apis" { "./routes" } else { "./resources" }))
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
