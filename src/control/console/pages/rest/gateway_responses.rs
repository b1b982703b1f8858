//! What a REST API answers by itself.

use crate::pages::api::Api;
use crate::pages::prelude::*;

/// All types of responses, or one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (api, kind) = (Api::of(visit).await?, visit.name("responseType"));
    if kind.is_empty() {
        let all = visit.all(&api.operation("GetGatewayResponses GET ~/gatewayresponses")).await?;
        let columns = [
            Link("Type", "responseType", "./{responseType}"),
            Text("Status", "statusCode"),
            Text("Default", "defaultResponse"),
        ];
        let mut page = api.page("Gateway responses");
        page.list(&columns, all, "");
        return Ok(page);
    }
    let operation =
        |start: &str| api.operation(&format!("{start} ~/gatewayresponses/{{responseType}}"));
    let response = visit.get(&operation("GetGatewayResponse GET")).await?;
    let mut page = api.page(kind).below("Gateway responses", "..");
    let edit =
        Form::new("edit", "Edit response", &operation("PutGatewayResponse PUT")).fields(vec![
            Line.of("statusCode", "Status code")
                .hint("Leave empty to keep the status of each error."),
            Pairs.of("responseParameters", "Headers").hint(
                "For example, set gatewayresponse.header.Access-Control-Allow-Origin to '*'.",
            ),
            Templates.of("responseTemplates", "Templates"),
        ]);
    page.settings("Response", edit.editing(&response));
    if response["defaultResponse"] != true {
        let reset = operation("DeleteGatewayResponse DELETE");
        page.action(Form::new("reset", "Reset to default", &reset).confirm(kind));
    }
    Ok(page)
}
