//! The tags of API Gateway's resources.

use super::prelude::*;

/// Adds the tags of what is `shown`. `path` is the template of the path in its ARN.
pub(super) fn add(page: &mut Page<'_>, path: &str, shown: &Value) {
    let path = text::fill(path, &mut |name| page.visit.name(name).to_owned());
    let arn = page.visit.host.site().gateway_arn(&path);
    let is_v2 = path.starts_with("/apis/");
    let (service, verb, root) =
        if is_v2 { ("apigatewayv2", "POST", "/v2") } else { ("apigateway", "PUT", "") };
    let tag = format!("{service} TagResource {verb} {root}/tags/{{resourceArn}}");
    let untag = format!("{service} UntagResource DELETE {root}/tags/{{resourceArn}}");
    let before = shown["tags"].clone();
    let form = Form::new("tags", "Edit tags", &tag).with(json!({"resourceArn": arn, "tags": {}}));
    let form = form.fields(vec![Pairs.of("tags", "Tags")]).editing(shown).plan(move |call| {
        let gone =
            before.entries("").into_iter().filter(|(key, _)| call.input["tags"][key].is_null());
        let gone =
            gone.map(|(key, _)| Call::new(&untag, json!({"resourceArn": arn, "tagKeys": key})));
        Ok([call.clone()].into_iter().chain(gone).collect())
    });
    page.card("Tags", vec![form], view::pairs_or(&shown["tags"], "No tags."));
}
