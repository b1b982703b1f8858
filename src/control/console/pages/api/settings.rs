//! The settings of an API.

use super::{Api, Protocol};
use crate::pages::prelude::*;
use crate::pages::tags;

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
    tags::add(&mut page, "/{apis}/{api}", api.tag_holders().0, &api.shown);
    let delete = Form::delete("API", api.shown.str("name"), &api.operation("DeleteApi DELETE ~"));
    page.action(
        delete
            .about("All of its stages stop serving requests. This action cannot be undone.")
            .then("/apis"),
    );
    Ok(page)
}
