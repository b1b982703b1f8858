//! The two boxes of a method on the way to its integration.

use super::{new_method, of_method};
use crate::pages::api::Api;
use crate::pages::backend::{self, Functions, VERBS};
use crate::pages::prelude::*;

/// Adds the method request.
pub(super) async fn of_client(page: &mut Page<'_>, api: &Api<'_>, method: &Value) {
    let authorizers = api.options("GetAuthorizers GET ~/authorizers", "id", "name").await;
    let validators =
        api.options("GetRequestValidators GET ~/requestvalidators", "id", "name").await;
    let kinds = "NONE=None|AWS_IAM=IAM|CUSTOM=Lambda authorizer|COGNITO_USER_POOLS=User pool|JWT";
    let fields = vec![
        Choice.of("authorizationType", "Authorization").among(kinds),
        Choice
            .of("authorizerId", "Authorizer")
            .among("=None")
            .options(authorizers)
            .when("authorizationType", "CUSTOM|COGNITO_USER_POOLS|JWT"),
        Lines
            .of("authorizationScopes", "Scopes")
            .when("authorizationType", "COGNITO_USER_POOLS|JWT"),
        Choice.of("requestValidatorId", "Request validator").among("=None").options(validators),
        Flag.of("apiKeyRequired", "API key required"),
        Line.of("operationName", "Operation name"),
        Parameters
            .of("requestParameters", "Parameters")
            .hint("Such as method.request.querystring.page or method.request.header.Accept"),
        Pairs.of("requestModels", "Request body").hint("Map each content type to a model name."),
    ];
    let form = Form::new("edit", "Edit method request", &of_method("UpdateMethod PATCH ~"));
    page.settings("Method request", form.fields(fields).editing(method));
}

/// Adds the integration request.
pub(super) async fn of_integration(page: &mut Page<'_>, method: &Value) {
    let replace = new_method::replacement(method, Functions::of(page.visit).await);
    let integration = &method["methodIntegration"];
    if integration.is_null() {
        let advice = "This method has no integration. Create one to handle its requests.";
        return page.card("Integration request", vec![replace], view::empty(advice));
    }
    let operation = of_method("UpdateIntegration PATCH ~/integration");
    let mut form = Form::new("edit", "Edit integration request", &operation).editing(integration);
    if integration["type"] != "MOCK" {
        form = form.fields(vec![
            Line.of("uri", "Endpoint").required(),
            Choice.of("httpMethod", "Integration method").among(VERBS),
            Line.of("credentials", "Execution role"),
            Choice.of("connectionType", "Connection").among("INTERNET=Direct|VPC_LINK=VPC link"),
            Line.of("connectionId", "VPC link ID").required().when("connectionType", "VPC_LINK"),
            Choice
                .of("responseTransferMode", "Response transfer")
                .among("BUFFERED=Buffered|STREAM=Streamed"),
        ]);
    }
    form = form.fields(vec![
        Number.of("timeoutInMillis", "Timeout (ms)").required(),
        Lines
            .of("cacheKeyParameters", "Cache keys")
            .patched_at("/cacheKeyParameters/")
            .hint("Method request parameters, one per line."),
        Pairs
            .of("requestParameters", "Parameter mappings")
            .hint("Such as integration.request.header.X-Page from method.request.querystring.page"),
    ]);
    if !integration.str("type").ends_with("_PROXY") {
        let ways = "WHEN_NO_MATCH=When no template matches|WHEN_NO_TEMPLATES=When no templates \
            are defined|NEVER=Never";
        form = form.fields(vec![
            backend::content_handling("contentHandling"),
            Choice.of("passthroughBehavior", "Body passthrough").among(ways),
            Templates.of("requestTemplates", "Mapping templates"),
        ]);
    }
    let facts = form.facts();
    page.card("Integration request", vec![form, replace], facts);
}
