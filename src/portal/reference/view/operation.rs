//! An operation: its description, authentication, parameters, body and responses.

use maud::{Markup, html};
use serde_json::Value;

use super::examples::MAX_RESPONSES;
use super::facts::{type_name, value};
use super::parts::{Options, ROW_BYTES, Section, address, badge, external_docs, label};
use super::tree::Field;
use crate::budget::{OPERATION_BYTES, PARAMETER_EXAMPLE_BYTES};
use crate::document::{Location, Operation, Parameter, Reference, Shape};
use crate::example;
use crate::markdown::{markdown, plain_text};
use crate::samples::Call;
use crate::schema::{Direction, Schema, resolve};
use turnpike_model::json::{members, text};
use turnpike_model::text::{clip, counted};
use turnpike_model::work::Meter;

/// Maximum number of headers that are shown for one response.
const MAX_HEADERS: usize = 100;
/// A response description up to this number of bytes can be the response's summary line.
const MAX_SUMMARY: usize = 160;

impl Operation<'_> {
    /// Renders the operation as an `<article>` whose element ID is [`Self::id`].
    pub fn render(&self, options: &Options<'_>) -> Markup {
        Meter::default().run(|| self.render_within(options, OPERATION_BYTES))
    }

    pub(super) fn render_within(&self, options: &Options<'_>, bytes: usize) -> Markup {
        let section = Section::new(self.document, self.id(), options.heading, bytes);
        let base_url = base_url(self.document, options);
        let responses = &self.definition["responses"];
        // The samples are charged first, because a large schema must not displace them.
        let samples = section.samples("Request", self, &base_url, Call::http);
        let main = html! {
            (address(badge(self.verb), &base_url, self.path))
            (markdown(options.body.unwrap_or(self.description()), section.level + 1))
            (external_docs(self.definition))
            (section.security(&self.security()))
            (section.cost(&self.definition["x-turnpike-cost"]))
            (section.parameters(self))
            (section.body(self))
            (section.responses(responses))
        };
        let examples = html! {
            (samples) (section.request_examples(self)) (section.response_examples(responses))
        };
        let title = html! {
            (options.title.unwrap_or(self.title()))
            @if self.deprecated() { " " span.ref-flag { "deprecated" } }
        };
        section.article(title, main, examples)
    }
}

/// The base URL that a section shows.
pub(super) fn base_url(document: &Value, options: &Options<'_>) -> String {
    /// Every operation repeats the URL, so its length is limited.
    const MAX_URL: usize = 2048;
    let url = options.base_url.map_or_else(|| Reference::new(document).base_url(), str::to_owned);
    clip(&url, MAX_URL).trim_end_matches('/').to_owned()
}

impl<'a> Section<'a> {
    /// The units that a request costs, if the route has a cost of its own.
    fn cost(&self, cost: &Value) -> Markup {
        let units = |member: &str| Some(counted(cost[member].as_u64()?.try_into().ok()?, "unit"));
        let sentence = match (units("units"), units("reserve")) {
            (Some(units), _) => format!("a request costs {units}."),
            (None, Some(units)) => format!(
                "the cost depends on the response. A request needs {units} of remaining quota."
            ),
            (None, None) => return html! {},
        };
        self.part("Cost", html! { p { "In plans that count units, " (sentence) } })
    }

    /// The parameters, under one heading for each location.
    pub(super) fn parameters(&self, operation: &Operation<'a>) -> Markup {
        html! {
            @for group in operation.parameters().chunk_by(|a, b| a.location == b.location) {
                @let title = match group[0].location {
                    Location::Path => "Path parameters",
                    Location::Query => "Query parameters",
                    Location::Header => "Headers",
                    Location::Cookie => "Cookies",
                };
                @let fields = group.iter().map(|it| self.parameter(it)).collect::<Vec<_>>();
                (self.part(title, self.fields(&fields, Direction::Request)))
            }
        }
    }

    fn parameter(&self, parameter: &Parameter<'a>) -> Field<'a> {
        let definition = parameter.definition;
        let mut field = self.header(parameter.name, parameter.schema(), definition);
        field.required = parameter.required;
        if parameter.shape() != Shape::Scalar {
            for (name, keyword) in [("Style", "style"), ("Explode", "explode")] {
                field.facts.extend(definition.get(keyword).map(|found| (name, value(found))));
            }
        }
        field
    }

    /// The field for a header object. A parameter object has the same members, and more.
    fn header(&self, name: &'a str, schema: Schema<'a>, definition: &'a Value) -> Field<'a> {
        let given = example::given(self.document, definition, PARAMETER_EXAMPLE_BYTES);
        let facts = given.first().map(|(_, it)| ("Example", value(it))).into_iter().collect();
        Field { name, schema, required: definition["required"] == true, definition, facts }
    }

    fn body(&self, operation: &Operation<'a>) -> Markup {
        let Some(body) = operation.body() else { return html! {} };
        let content = self.content(body.content, Direction::Request, body.required);
        self.part("Request body", html! { (self.prose(body.description)) (content) })
    }

    /// The schemas of a body. Media types with the same model share one tree.
    fn content(&self, content: &'a Value, direction: Direction, required: bool) -> Markup {
        let media: Vec<_> = members(content).take(MAX_RESPONSES).collect();
        let name = |media: &'a Value| media["schema"]["$ref"].as_str();
        let groups = media.chunk_by(|(_, a), (_, b)| name(a).is_some() && name(a) == name(b));
        html! {
            @for group in groups.take_while(|_| self.budget.spend(ROW_BYTES)) {
                @let schema = group[0].1.get("schema").map(|it| Schema::new(self.document, it));
                p.ref-media {
                    @for (media_type, _) in group { code { (label(media_type)) } " " }
                    @if let Some(schema) = &schema { (type_name(schema)) }
                    @if required { " " span.ref-required { "required" } }
                }
                @if let Some(schema) = &schema { (self.schema(schema, direction)) }
            }
        }
    }

    fn responses(&self, responses: &'a Value) -> Markup {
        let listed = members(responses).filter(|(status, _)| !status.starts_with("x-"));
        let listed = listed.take(MAX_RESPONSES).take_while(|_| self.budget.spend(ROW_BYTES));
        let content = html! {
            @for (index, (status, response)) in listed.enumerate() {
                (self.response_row(status, resolve(self.document, response), index == 0))
            }
        };
        if content.0.is_empty() { content } else { self.part("Responses", content) }
    }

    fn response_row(&self, status: &str, response: &'a Value, open: bool) -> Markup {
        let description = text(&response["description"]);
        // A link or a second line does not work inside `<summary>`.
        let short =
            description.len() <= MAX_SUMMARY && !description.trim().contains(['\n', '[', '<']);
        let headers = members(&response["headers"]).take(MAX_HEADERS).map(|(name, header)| {
            let header = resolve(self.document, header);
            self.header(name, Schema::new(self.document, &header["schema"]), header)
        });
        let headers: Vec<_> = headers.collect();
        let details = html! {
            @if !short { (self.prose(description)) }
            @if !headers.is_empty() {
                p.ref-media { "Headers" } (self.fields(&headers, Direction::Response))
            }
            (self.content(&response["content"], Direction::Response, false))
        };
        let class = match status.as_bytes().first() {
            Some(b'2') => "ref-status ref-success",
            Some(b'4' | b'5') => "ref-status ref-failure",
            _ => "ref-status",
        };
        let summary = html! {
            span class=(class) { (label(status)) } @if short { " " (plain_text(description)) }
        };
        html! {
            @if details.0.is_empty() { p.ref-response { (summary) } }
            @else { details.ref-response open[open] { summary { (summary) } (details) } }
        }
    }
}
