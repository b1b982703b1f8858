//! The authorizers of an HTTP or WebSocket API.

use crate::pages::api::{Api, Protocol};
use crate::pages::backend::Functions;
use crate::pages::prelude::*;

const TYPE: &str = "authorizerType";
const AUTHORIZERS: Collection<'_> = Collection {
    noun: "authorizer",
    kind: "Authorizer",
    path: "/v2/apis/{apiId}/authorizers/{authorizerId}",
    id: "authorizerId",
    name: ("Name", "name"),
    columns: &[Badge("Type", TYPE), Id("Identity sources", "identitySource")],
    advice: "No authorizers yet. Create one, then select it on each route you want to protect.",
};

/// All of them, or one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let (mut page, functions) = (api.page("Authorizers"), Functions::of(visit).await);
    let is_http = api.protocol == Protocol::Http;
    let source = format!("{}request.header.Authorization", if is_http { "$" } else { "route." });
    let mut fields = vec![
        Line.of("name", "Name").required(),
        Choice.of(TYPE, "Type").among("REQUEST=Lambda|JWT"),
        Lines.of("identitySource", "Identity sources").preset([source]),
        functions.of_authorizer(visit).when(TYPE, "REQUEST"),
        Line.of("jwtConfiguration/issuer", "Issuer URL").required().when(TYPE, "JWT"),
        Lines.of("jwtConfiguration/audience", "Audiences").required().when(TYPE, "JWT"),
    ];
    if is_http {
        let own = [
            Choice.of("authorizerPayloadFormatVersion", "Payload format").among("2.0|1.0"),
            Flag.of("enableSimpleResponses", "Simple responses"),
            Number.of("authorizerResultTtlInSeconds", "Cache TTL (s)"),
        ];
        fields.extend(own.map(|field| field.when(TYPE, "REQUEST")));
    }
    if AUTHORIZERS.fill(&mut page, fields).await?.is_none() {
        page.replan(move |call| functions.authorizer(call));
    }
    Ok(page)
}
