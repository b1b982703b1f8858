//! The two boxes of a method on the way back to the client.

use super::of_method;
use crate::pages::backend;
use crate::pages::prelude::*;

/// Adds the integration responses.
pub(super) fn of_integration(page: &mut Page<'_>, method: &Value) {
    let fields = [
        Line.of("selectionPattern", "Selection pattern").hint(
            "A regular expression that matches the backend's status code or a function's error \
             message. Leave empty for the default response.",
        ),
        backend::content_handling("contentHandling"),
        Pairs
            .of("responseParameters", "Header mappings")
            .hint("Such as method.response.header.ETag from integration.response.header.ETag"),
        Templates.of("responseTemplates", "Mapping templates"),
    ];
    let all = method.at("methodIntegration/integrationResponses");
    add(page, ("Integration", "~/integration"), all, &fields);
}

/// Adds the method responses.
pub(super) fn of_client(page: &mut Page<'_>, method: &Value) {
    let fields = [
        Parameters.of("responseParameters", "Headers").hint("Such as method.response.header.ETag"),
        Pairs.of("responseModels", "Response body").hint("Map each content type to a model name."),
    ];
    add(page, ("Method", "~"), &method["methodResponses"], &fields);
}

fn add(page: &mut Page<'_>, (kind, path): (&str, &str), all: &Value, fields: &[Field]) {
    let operation = |name: &str, verb: &str| {
        of_method(&format!("{name}{kind}Response {verb} {path}/responses/{{statusCode}}"))
    };
    for (status, response) in all.entries("") {
        let form = |act: &str, operation: String| {
            let (id, title) =
                (format!("{}-{status}", act.to_lowercase()), format!("{act} response {status}"));
            Form::new(&id, &title, &operation).with(json!({"statusCode": status}))
        };
        let edit =
            form("Edit", operation("Update", "PATCH")).fields(fields.to_vec()).editing(response);
        let (facts, delete) = (edit.facts(), form("Delete", operation("Delete", "DELETE")));
        page.card(&format!("{kind} response {status}"), vec![edit, delete.confirm(status)], facts);
    }
    let create = Form::new("create", "Create response", &operation("Put", "PUT"))
        .fields(vec![Line.of("statusCode", "Status code").required()])
        .fields(fields.to_vec());
    let advice = "Each status code needs a method response that declares it and an integration \
        response that maps to it. Proxy integrations need neither.";
    page.card("New status code", vec![create], html! { p.muted { (advice) } });
}
