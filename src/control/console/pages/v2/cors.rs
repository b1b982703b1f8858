//! Which other sites may call an HTTP API from a browser.

use crate::pages::api::Api;
use crate::pages::prelude::*;

/// Shows and edits the configuration.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("CORS");
    let clear = api.operation("DeleteCorsConfiguration DELETE ~/cors");
    let edit = Form::new("edit", "Configure CORS", &api.operation("UpdateApi PATCH ~"))
        .about("Enter one value per line. If no origins are set, backends must handle CORS.")
        .fields(vec![
            Lines.of("corsConfiguration/allowOrigins", "Allowed origins"),
            Lines.of("corsConfiguration/allowMethods", "Allowed methods"),
            Lines.of("corsConfiguration/allowHeaders", "Allowed headers"),
            Lines.of("corsConfiguration/exposeHeaders", "Exposed headers"),
            Number.of("corsConfiguration/maxAge", "Maximum age (s)"),
            Flag.of("corsConfiguration/allowCredentials", "Allow credentials"),
        ])
        .plan(move |call| match call.input.list("corsConfiguration/allowOrigins") {
            [] => Ok(vec![Call::new(&clear, Value::Null)]),
            _ => Ok(vec![call]),
        });
    page.settings("Cross-origin resource sharing", edit.editing(&api.shown));
    Ok(page)
}
