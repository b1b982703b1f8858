//! The fields of the try-it form, and the values that it posts.

use maud::{Markup, html};

use super::Callable;
use crate::visit::Visit;
use turnpike_mapping::query::Query;
use turnpike_model::rest::Verb;
use turnpike_reference::request::Values;
use turnpike_reference::{Location, Operation, Parameter, Shape};

/// The field for query parameters that the operation does not declare, as proxy methods have them.
pub(super) const OTHER_QUERY: &str = "query";
/// Maximum size of a rejected form whose values the page repeats, in bytes.
pub(super) const MAX_REPEATED: usize = 16 << 10;
const METHOD: &str = "method";
const MEDIA_TYPE: &str = "media-type";
const BODY: &str = "body";
/// The methods that a reader can choose for an `ANY` operation.
const METHODS: [Verb; 7] =
    [Verb::Get, Verb::Post, Verb::Put, Verb::Patch, Verb::Delete, Verb::Head, Verb::Options];

/// Reads the values of a posted form.
pub(super) fn posted(form: &Query<'_>, operation: &Operation<'_>) -> Values {
    let keys = operation.parameters().into_iter().map(|it| it.key());
    Values {
        method: METHODS.into_iter().find(|it| form.last(METHOD) == Some(it.as_str())),
        parameters: keys.filter_map(|key| form.last(&key).map(|it| (key, it.to_owned()))).collect(),
        media_type: form.last(MEDIA_TYPE).map(str::to_owned),
        // Browsers convert the line breaks of a text area.
        body: form.last(BODY).unwrap_or_default().replace("\r\n", "\n"),
    }
}

/// Renders the form. It posts to the endpoint's own page.
pub(super) fn render(visit: &Visit<'_>, callable: &Callable<'_>, values: &Values) -> Markup {
    let Callable { endpoint, operation, credentials } = callable;
    let mut parameters = operation.parameters();
    parameters.retain(|it| !credentials.supplies(it.location, it.name));
    let (page, form) = (endpoint.href(), visit.request.form());
    let others = form.last(OTHER_QUERY).filter(|it| it.len() <= MAX_REPEATED);
    html! {
        form .fields method="post" action={ (page) "#try-result" } {
            @if let Some(reader) = &visit.reader { (reader.csrf) }
            (credentials.fields(visit, &page))
            @if operation.verb() == Verb::Any {
                @let chosen = values.method.unwrap_or(Verb::Get);
                label { "Method" (select(METHOD, METHODS.map(|it| it.as_str()), chosen.as_str())) }
            }
            @for parameter in &parameters {
                (field(parameter, values.parameters.get(&parameter.key()).map_or("", String::as_str)))
            }
            @if !parameters.iter().any(|it| it.location == Location::Query) {
                label {
                    span { "Query " span .muted { "optional" } }
                    input name=(OTHER_QUERY) value=[others] placeholder="name=value&other=value"
                        autocomplete="off" autocapitalize="off" spellcheck="false";
                }
            }
            (body(operation, values))
            div { button { "Send" } }
        }
    }
}

fn field(parameter: &Parameter<'_>, value: &str) -> Markup {
    let (key, choices) = (parameter.key(), parameter.choices());
    let format = match parameter.shape() {
        Shape::Scalar => "",
        Shape::Array => ", comma-separated",
        Shape::Object => ", a JSON object",
    };
    html! {
        label {
            span {
                code { (parameter.name) } " "
                span .muted {
                    (parameter.location.as_str()) (format) @if parameter.required { ", required" }
                }
            }
            @if choices.is_empty() {
                input name=(key) value=(value) required[parameter.location == Location::Path]
                    autocomplete="off" autocapitalize="off" spellcheck="false";
            } @else {
                @let omitted = (!parameter.required).then_some("");
                (select(&key, omitted.into_iter().chain(choices.iter().map(String::as_str)), value))
            }
        }
    }
}

/// Proxy methods declare no body, so the verb decides whether they get the field.
fn body(operation: &Operation<'_>, values: &Values) -> Markup {
    let media_types = operation.body().map(|body| body.media_types()).unwrap_or_default();
    let has_body = match operation.verb() {
        Verb::Post | Verb::Put | Verb::Patch | Verb::Any => true,
        Verb::Get | Verb::Head => false,
        _ => !media_types.is_empty(),
    };
    html! {
        @if has_body {
            @if media_types.len() > 1 {
                @let chosen = values.media_type.as_deref().unwrap_or_default();
                label { "Media type" (select(MEDIA_TYPE, media_types.iter().copied(), chosen)) }
            }
            label {
                span {
                    "Body "
                    @if media_types.iter().any(|it| it.contains("form")) {
                        span .muted { "enter form fields as a JSON object" }
                    }
                }
                textarea name=(BODY) rows=(values.body.lines().count().clamp(4, 16))
                    autocapitalize="off" spellcheck="false" { (values.body) }
            }
        }
    }
}

fn select<'a>(name: &str, choices: impl IntoIterator<Item = &'a str>, chosen: &str) -> Markup {
    html! {
        select name=(name) {
            @for choice in choices {
                option value=(choice) selected[choice == chosen] {
                    @if choice.is_empty() { "(not sent)" } @else { (choice) }
                }
            }
        }
    }
}
