//! The settings of an API.

use super::{Api, Protocol};
use crate::pages::prelude::*;
use crate::pages::tags;
use turnpike_model::rest::behavior::BehaviorVersion;

/// Shows and edits them, and deletes the API.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("API settings");
    let common = vec![
        Line.of("name", "Name").required(),
        Line.of("description", "Description"),
        Flag.of("disableExecuteApiEndpoint", "Disable the default endpoint")
            .hint("Callers must then use a custom domain name."),
    ];
    let own = match api.protocol {
        Protocol::Rest => vec![
            Choice
                .of("apiKeySource", "API key source")
                .among("HEADER=Header|AUTHORIZER=Authorizer"),
            Number.of("minimumCompressionSize", "Minimum compression size (bytes)"),
            Lines
                .of("binaryMediaTypes", "Binary media types")
                .patched_at("/binaryMediaTypes/")
                .hint("One per line, such as image/png."),
        ],
        Protocol::WebSocket => {
            vec![Line.of("routeSelectionExpression", "Route selection expression").required()]
        }
        Protocol::Http => Vec::new(),
    };
    let edit = Form::new("edit", "Edit settings", &api.operation("UpdateApi PATCH ~"));
    page.plain(view::facts(&[
        ("API ID", view::copyable(visit.name("api"))),
        ("Default endpoint", view::copyable(&api.url("$default"))),
    ]));
    page.settings("Details", edit.fields(common).fields(own).editing(&api.shown));
    add_behavior(visit, &mut page).await;
    tags::add(&mut page, "/{apis}/{api}", api.tag_holders().0, &api.shown);
    let delete = Form::delete("API", api.shown.str("name"), &api.operation("DeleteApi DELETE ~"));
    page.action(
        delete
            .about("All of its stages stop serving requests. This action cannot be undone.")
            .then("/apis"),
    );
    Ok(page)
}

/// Shows the behavior version with what the newest one would change, and offers to set another.
async fn add_behavior(visit: &Visit, page: &mut Page<'_>) {
    const PATH: &str = "/_turnpike/behavior/{api}";
    // Users who may not read deployments still get the other settings.
    let Ok(shown) = visit.get(&format!("turnpike GetBehavior GET {PATH}")).await else { return };
    let version = |it: &Value, name: &str| BehaviorVersion::parse(it.str(name));
    let changes = shown.list("differences").iter().filter(|it| {
        version(it, "since") > version(&shown, "version") && !it.list("affected").is_empty()
    });
    let changes: Vec<Value> = changes.cloned().collect();
    let columns = [
        Text("The newest version changes", "subject"),
        Text("Now", "before"),
        Text("Then", "after"),
        Text("Do this first", "remedy"),
    ];
    let behind = shown.list("stages").iter().filter(|it| it["version"] != shown["version"]);
    let content = html! {
        p { "This API has the behavior version " strong { (shown.str("version")) } "." }
        @for stage in behind {
            p { "The stage " (stage.str("stage")) " has " (stage.str("version")) " until its next deployment." }
        }
        @if !changes.is_empty() { (view::table(visit, &columns, &changes, "")) }
    };
    let operation =
        format!("turnpike SetBehavior PUT {PATH} | turnpike upgrade api {{api}} --to {{version}}");
    let choice = Choice.of("version", "Behavior version").among("0.3|0.2+|0.2");
    let form = Form::new("behavior", "Set behavior version", &operation)
        .about("Stages get the version with their next deployment.")
        .fields(vec![choice]);
    page.card("Behavior version", vec![form], content);
}
