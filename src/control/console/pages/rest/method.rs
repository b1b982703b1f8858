//! A method: its four boxes from the client to the integration and back, and one of them opened.

use super::{method_request, method_responses, method_test, new_method, of_method, resources};
use crate::pages::api::Api;
use crate::pages::prelude::*;
use crate::pages::{no_page, templates};

const BASE: &str = "/restapis/{api}/resources/{resourceId}/{httpMethod}";

/// The part of the method that the path names.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let (mut page, resource) = resources::with_tree(&api).await?;
    let method = visit.get(&of_method("GetMethod GET ~")).await?;
    page = page.below("Resources", "/restapis/{api}/resources/{resourceId}");
    page.title = format!("{} {}", method.str("httpMethod"), resource.str("path"));
    let delete = Form::delete("method", &page.title, &of_method("DeleteMethod DELETE ~"));
    let delete = page.offer(delete.then("/restapis/{api}/resources/{resourceId}"));
    page.buttons.splice(..0, [api.undeployed.badge(&page.title), delete]);
    let tabs = [("Method execution", ""), ("Mapping templates", "/templates"), ("Test", "/test")];
    page.tabs(BASE, &tabs);
    if visit.name("part") != "templates" {
        page.parts.push(flow(visit, &method));
    }
    match visit.name("part") {
        "" => method_request::of_client(&mut page, &api, &method).await,
        "integration" => method_request::of_integration(&mut page, &method).await,
        "integration-response" => method_responses::of_integration(&mut page, &method),
        "response" => method_responses::of_client(&mut page, &method),
        "templates" => debugger(&mut page, &method["methodIntegration"]),
        "test" => page.inline("Test the method", method_test::form(&resource, &method)),
        _ => return Err(no_page()),
    }
    Ok(page)
}

fn flow(visit: &Visit, method: &Value) -> Markup {
    let integration = &method["methodIntegration"];
    let mut types = new_method::TYPES.split('|').filter_map(|it| it.split_once('='));
    let kind =
        types.find(|(kind, _)| integration["type"] == *kind).map_or("No integration", |it| it.1);
    let keys = |map: &Value, none: &str| {
        let all: Vec<_> = map.entries("").iter().map(|it| it.0.as_str()).collect();
        if all.is_empty() { none.to_owned() } else { all.join(", ") }
    };
    let none =
        if integration.str("type").ends_with("_PROXY") { "Passed through" } else { "None yet" };
    let part = |title: &str, part: &str, summary: String| {
        html! {
            a href=(format!("{}/{part}", visit.href(BASE)).trim_end_matches('/'))
                aria-current=[(visit.name("part") == part).then_some("page")] {
                strong { (title) } " " small { (text::clipped(&summary, 60)) }
            }
        }
    };
    let key = if method["apiKeyRequired"] == true { ", API key" } else { "" };
    let access = format!("Authorization: {}{key}", method.str("authorizationType"));
    let sent = keys(&integration["requestTemplates"], integration.str("uri"));
    let mapped = keys(&integration["integrationResponses"], none);
    html! {
        nav.flow aria-label="Method execution" {
            div { "Client" }
            (part("Method request", "", access))
            (part("Integration request", "integration", sent))
            div { (kind) }
            (part("Integration response", "integration-response", mapped))
            (part("Method response", "response", keys(&method["methodResponses"], none)))
        }
    }
}

/// The debugger with the template that the parameter `template` names: `request` or a status, and
/// a content type.
fn debugger(page: &mut Page<'_>, integration: &Value) {
    if integration.is_null() || integration.str("type").ends_with("_PROXY") {
        return page.plain(view::empty(
            "Mapping templates require a non-proxy integration. Create or replace the integration \
             under “Integration request”.",
        ));
    }
    let responses = integration.entries("integrationResponses").into_iter();
    let responses = responses.map(|(status, it)| (status.as_str(), &it["responseTemplates"]));
    let mut all = Vec::new();
    for (place, map) in [("request", &integration["requestTemplates"])].into_iter().chain(responses)
    {
        let mut types: Vec<_> = map.entries("").into_iter().map(|it| it.0.as_str()).collect();
        types.extend(types.is_empty().then_some("application/json"));
        all.extend(
            types.into_iter().map(|kind| (format!("{place} {kind}"), place, kind, &map[kind])),
        );
    }
    let chosen = all.iter().find(|it| it.0 == page.visit.query("template"));
    let (_, place, kind, template) = chosen.unwrap_or(&all[0]);
    let choices: Vec<_> = all.iter().map(|it| (it.0.as_str(), it.0.as_str())).collect();
    let filters = [("template", "Request or response template", &choices[..])];
    page.parts.push(view::filters(page.visit, &filters));
    let (line, map, status) = match *place {
        "request" => ("UpdateIntegration PATCH ~/integration", "request", None),
        status => (
            "UpdateIntegrationResponse PATCH ~/integration/responses/{statusCode}",
            "response",
            Some(status.to_owned()),
        ),
    };
    let path = format!("/{map}Templates/{}", text::pointer_segment(kind));
    let op = if template.is_null() { "add" } else { "replace" };
    let form = templates::debugger(&of_method(line)).plan(move |call| {
        let patch = match call.input.str("template") {
            "" => json!({"op": "remove", "path": path}),
            value => json!({"op": op, "path": path, "value": value}),
        };
        Ok(vec![Call { input: json!({"statusCode": status, "patchOperations": [patch]}), ..call }])
    });
    page.inline("Template debugger", form.editing(&json!({"template": template.str("")})));
}
