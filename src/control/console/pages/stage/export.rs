//! What a stage gives to its callers: OpenAPI, SDKs and documentation.

use actix_web::HttpResponse;

use crate::pages::prelude::*;

const OF_REST: &str = "GetExport GET ~/stages/{stageName}/exports/{exportType} accept:{accepts} | \
                       aws apigateway get-export api.out --parameters extensions={extensions}";
const OF_HTTP: &str =
    "ExportApi GET ~/exports/{specification} {stageName} | aws apigatewayv2 export-api api.out";
const SDK: &str = "apigateway GetSdk GET /restapis/{restApiId}/stages/{stageName}/sdks/{sdkType} \
                   | aws apigateway get-sdk sdk.zip --parameters invokeUrl={invokeUrl}";

/// The forms that download them.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (api, _, mut page) = super::open(visit).await?;
    let form = |line| Form::new("export", "Download OpenAPI", &api.operation(line)).reading();
    let export = match api.is_rest() {
        true => form(OF_REST).download("{restApiId}-{stageName}.{accepts}").fields(vec![
            Choice.of("exportType", "Specification").among("oas30=OpenAPI 3|swagger=Swagger 2"),
            Choice.of("accepts", "Format").among("application/json=JSON|application/yaml=YAML"),
            Choice
                .of("extensions", "Extensions")
                .among("apigateway=API Gateway|postman=Postman|=None"),
        ]),
        false => form(OF_HTTP)
            .download("{apiId}.{outputType}")
            .with(json!({"specification": "OAS30"}))
            .fields(vec![
                Choice.of("outputType", "Format").among("JSON|YAML"),
                Flag.of("includeExtensions", "Include API Gateway extensions").preset(true),
            ]),
    };
    page.inline("OpenAPI", export);
    let languages = "typescript=TypeScript|python=Python|rust=Rust|javascript=JavaScript";
    let sdk = Form::new("sdk", "Download SDK", SDK).reading().fields(vec![
        Choice.of("sdkType", "Language").among(languages),
        Line.of("invokeUrl", "Invoke URL").required().preset(api.url(visit.name("stageName"))),
    ]);
    page.inline("SDK", sdk.download("{restApiId}-{sdkType}.zip"));
    let link = html! {
        p { a href=(visit.href("./documentation")) { "View this stage's documentation" } }
    };
    page.card("Documentation", Vec::new(), link);
    Ok(page)
}

/// The stage's documentation, if the path names it. The control plane renders that page, with a
/// content policy of its own that allows no script.
pub(crate) async fn documentation(visit: &Visit) -> Result<Option<HttpResponse>> {
    if visit.name("document").is_empty() {
        return Ok(None);
    }
    let call = Call::new("turnpike GetDocumentation GET /docs/{api}/{stageName}", Value::Null);
    visit.fetch(call).await.map(Some)
}
