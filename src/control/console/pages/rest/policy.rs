//! The resource policy of a REST API.

use crate::pages::api::Api;
use crate::pages::prelude::*;

/// Shows and edits it.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("Resource policy");
    // The control plane escapes it once more than JSON does.
    let escaped = api.shown.str("policy");
    let policy = serde_json::from_str(&format!("\"{escaped}\"")).unwrap_or(escaped.to_owned());
    let policy = text::pretty(&policy);
    let edit = Form::new("edit", "Edit policy", &api.operation("UpdateApi PATCH ~"))
        .about("Changes take effect after you deploy the API.")
        .fields(vec![Document.of("policy", "Policy")])
        .editing(&json!({"policy": policy}));
    let content = match policy.as_str() {
        "" => view::empty(
            "No resource policy. Add one to restrict access by IP address, network or caller.",
        ),
        policy => view::block(policy),
    };
    page.card("Policy details", vec![edit], content);
    Ok(page)
}
