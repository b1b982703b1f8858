//! Imports of OpenAPI documents. What one would change is shown before it does.

use super::Api;
use crate::pages::prelude::*;

/// Imports into an API that is there.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("Import");
    let modes = "merge=Merge into the existing API|overwrite=Overwrite the existing API";
    let form = match api.is_rest() {
        true => form("import", "Import", &api.operation("PutApi PUT ~?mode={mode} @body"))
            .fields(vec![Choice.of("mode", "Mode").among(modes)]),
        false => form("import", "Import", &api.operation("ReimportApi PUT ~")),
    };
    page.inline("Update the API from OpenAPI", form.then(".."));
    Ok(page)
}

/// The form of an operation that imports.
pub(crate) fn form(id: &str, title: &str, operation: &str) -> Form {
    let document =
        Document.of("body", "OpenAPI document").required().hint("JSON or YAML.").written_in("yaml");
    Form::new(id, title, operation).fields(vec![document]).review(changes)
}

fn changes(_: &Call, answer: &Value) -> Markup {
    let all = answer.list("changes");
    html! {
        h2 { "Pending changes to " (short(answer.str("name"))) }
        @for warning in answer.list("warnings") { p.note.warn { (warning.str("")) } }
        @if all.is_empty() { p { "No changes. The API already matches the document." } }
        ul.steps { @for change in all { li {
            (view::badge(change.str("change"))) " " (change.str("kind")) " "
            code { (short(change.str("name"))) }
        } } }
    }
}
