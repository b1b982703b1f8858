//! The integrations of an API, and their responses.

use crate::pages::api::{Api, Protocol};
use crate::pages::backend::{self, VERBS};
use crate::pages::prelude::*;

const INTEGRATIONS: Collection<'_> = Collection {
    noun: "integration",
    kind: "Integration",
    path: "/v2/apis/{apiId}/integrations/{integrationId}",
    id: "integrationId",
    name: ("ID", "integrationId"),
    columns: &[Badge("Type", "integrationType"), Id("Endpoint", "integrationUri")],
    advice: "No integrations yet. To create one with its route, choose “Create route” under \
        “Routes”.",
};
const RESPONSES: Collection<'_> = Collection {
    noun: "response",
    kind: "IntegrationResponse",
    path: "/v2/apis/{apiId}/integrations/{integrationId}/integrationresponses/\
           {integrationResponseId}",
    id: "integrationResponseId",
    name: ("Key", "integrationResponseKey"),
    columns: &[Shown("Templates", "responseTemplates", view::pairs)],
    advice: "No responses yet. Create $default to transform the integration's response.",
};

/// All of them, or one.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("Integrations");
    if let Some(integration) = INTEGRATIONS.fill(&mut page, fields(api.protocol)).await? {
        link_responses(&mut page, &api, &integration);
    }
    Ok(page)
}

/// Adds an integration to the page of its route.
pub(super) async fn add(page: &mut Page<'_>, api: &Api<'_>, id: &str) -> Result<()> {
    let operation = |start: &str| format!("apigatewayv2 {start} {}", INTEGRATIONS.path);
    let named = json!({"integrationId": id});
    let integration = page.visit.call(&operation("GetIntegration GET"), named.clone()).await?;
    let edit = Form::new("integration", "Edit integration", &operation("UpdateIntegration PATCH"));
    let edit = edit.with(named).fields(fields(api.protocol)).editing(&integration);
    page.settings("Integration request", edit);
    link_responses(page, api, &integration);
    Ok(())
}

fn link_responses(page: &mut Page<'_>, api: &Api<'_>, integration: &Value) {
    if api.protocol == Protocol::WebSocket {
        let href =
            page.visit.href_of("/apis/{api}/integrations/{integrationId}/responses", integration);
        let link = html! { p { a href=(href) { "View responses and templates" } } };
        page.card("Integration response", Vec::new(), link);
    }
}

fn fields(protocol: Protocol) -> Vec<Field> {
    let kind = Choice
        .of("integrationType", "Type")
        .among("HTTP_PROXY=HTTP proxy|AWS_PROXY=Lambda or AWS proxy");
    let (kind, own) = match protocol {
        Protocol::WebSocket => (
            kind.among("MOCK=Mock|HTTP=HTTP with mappings|AWS=AWS service"),
            vec![
                Line.of("templateSelectionExpression", "Template selection expression"),
                Templates.of("requestTemplates", "Request templates"),
            ],
        ),
        _ => (
            kind,
            vec![
                Choice.of("payloadFormatVersion", "Payload format").among("1.0|2.0"),
                Choice
                    .of("responseTransferMode", "Response transfer")
                    .among("=Default|BUFFERED=Buffered|STREAM=Streamed")
                    .when("integrationType", "HTTP_PROXY"),
                Line.of("integrationSubtype", "Service action")
                    .hint("Such as SQS-SendMessage.")
                    .when("integrationType", "AWS_PROXY"),
            ],
        ),
    };
    let common = vec![
        kind,
        Line.of("integrationUri", "Endpoint").hint("A URL, or the ARN of a function or service."),
        Choice.of("integrationMethod", "Integration method").among("=None").among(VERBS),
        Number.of("timeoutInMillis", "Timeout (ms)"),
        Line.of("credentialsArn", "Execution role"),
        Choice.of("connectionType", "Connection").among("INTERNET=Direct|VPC_LINK=VPC link"),
        Line.of("connectionId", "VPC link ID").required().when("connectionType", "VPC_LINK"),
        Pairs.of("requestParameters", "Parameter mappings").merged(),
    ];
    [common, own].concat()
}

/// All responses of an integration, or one.
pub(crate) async fn responses(visit: &Visit) -> Result<Page<'_>> {
    let page = Api::of(visit).await?.page("Integration responses");
    let mut page =
        page.below(visit.name("integrationId"), "/apis/{api}/integrations/{integrationId}");
    let fields = vec![
        Line.of("integrationResponseKey", "Key").required().preset("$default"),
        Line.of("templateSelectionExpression", "Template selection expression"),
        backend::content_handling("contentHandlingStrategy"),
        Pairs.of("responseParameters", "Parameter mappings").merged(),
        Templates.of("responseTemplates", "Response templates"),
    ];
    RESPONSES.fill(&mut page, fields).await?;
    Ok(page)
}
