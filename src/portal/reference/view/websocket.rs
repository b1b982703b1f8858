//! A WebSocket API: its connection, and the messages of its routes.

use maud::{Markup, html};
use serde_json::{Value, json};

use super::facts::type_name;
use super::operation::base_url;
use super::parts::{Options, Section, address, label};
use crate::budget::{EXAMPLE_BYTES, OPERATION_BYTES, PAGE_BYTES};
use crate::document::{Operation, Reference, anchor};
use crate::example::generate;
use crate::markdown::markdown;
use crate::schema::{Direction, Schema};
use turnpike_model::json::{items, text, written};
use turnpike_model::rest::Verb;
use turnpike_model::work::Meter;

const EXTENSION: &str = "x-turnpike-websocket";
/// Maximum number of nested fields in a route selection expression that examples follow.
const MAX_SELECTOR_FIELDS: usize = 8;
/// The element ID of the section about connecting.
pub(super) const CONNECTION_ID: &str = "connection";

/// The element ID and the title of a route.
pub(super) fn route_name(route: &Value) -> (String, &str) {
    let key = text(&route["routeKey"]);
    (anchor("route", key), route["summary"].as_str().filter(|it| !it.is_empty()).unwrap_or(key))
}

impl<'a> Reference<'a> {
    /// The routes that clients send messages to, if the document describes a WebSocket API.
    pub(super) fn routes(&self) -> Option<Vec<&'a Value>> {
        let routes = items(&self.document.get(EXTENSION)?["routes"]).iter();
        let lifecycle =
            |route: &Value| matches!(text(&route["routeKey"]), "$connect" | "$disconnect");
        Some(routes.filter(|route| !lifecycle(route)).collect())
    }

    /// Renders the connection and the routes of a WebSocket API. Other APIs give `None`.
    ///
    /// The title and the body of `options` apply to the connection, and routes are one level lower.
    pub fn render_websocket(&self, options: &Options<'_>) -> Option<Markup> {
        let routes = self.routes()?;
        Some(Meter::default().run(|| self.websocket(routes, options)))
    }

    fn websocket(&self, routes: Vec<&'a Value>, options: &Options<'_>) -> Markup {
        let api = &self.document[EXTENSION];
        let connect = Operation {
            document: self.document,
            path: "",
            verb: Verb::Get,
            item: &Value::Null,
            definition: &api["connect"],
        };
        let url = base_url(self.document, options);
        let selector = text(&api["routeSelectionExpression"]);
        let section = |id, level, bytes| Section::new(self.document, id, level, bytes);
        let connection = section(CONNECTION_ID.to_owned(), options.heading, OPERATION_BYTES);
        let first = routes.first().and_then(|route| connection.message(route, selector));
        let first = first.map_or_else(|| "{}".to_owned(), |message| written(&message));
        let samples = connection.samples("Connect", &connect, &url, |call| call.websocket(&first));
        let main = html! {
            (address(html! { span.ref-verb.ref-get { "WebSocket" } }, &url, ""))
            (markdown(options.body.unwrap_or(connect.description()), connection.level + 1))
            p { "The expression " code { (label(selector)) } " selects the route of each message." }
            (connection.security(&connect.security()))
            (connection.parameters(&connect))
        };
        let bytes = OPERATION_BYTES.min(PAGE_BYTES / routes.len().max(1));
        html! {
            (connection.article(html! { (options.title.unwrap_or("Connection")) }, main, samples))
            @for route in routes {
                (section(route_name(route).0, connection.level + 1, bytes).route(route, selector))
            }
        }
    }
}

impl<'a> Section<'a> {
    fn route(&self, route: &'a Value, selector: &str) -> Markup {
        let schema = |key| {
            route.get(key).filter(|it| it.is_object()).map(|it| Schema::new(self.document, it))
        };
        let (request, response) = (schema("request"), schema("response"));
        let reply =
            response.as_ref().and_then(|it| generate(it, Direction::Response, EXAMPLE_BYTES));
        let tabs = [("Message", self.message(route, selector)), ("Reply", reply)].into_iter();
        let tabs =
            tabs.filter_map(|(name, it)| Some((name, self.example("application/json", &it?)?)));
        let examples = self.tabs("Example", tabs.collect());
        let models =
            [("Message", request, Direction::Request), ("Reply", response, Direction::Response)];
        let main = html! {
            p.ref-address { span.ref-verb.ref-post { "Route" } " " code { (text(&route["routeKey"])) } }
            (markdown(text(&route["description"]), self.level + 1))
            @if route["routeKey"] == "$default" {
                p { "This route receives the messages that match no other route." }
            }
            @for (title, schema, direction) in models {
                @if let Some(schema) = schema {
                    (self.part(title, html! {
                        p.ref-media { (type_name(&schema)) } (self.schema(&schema, direction))
                    }))
                }
            }
        };
        self.article(html! { (route_name(route).1) }, main, examples)
    }

    /// An example message. If the selector names a field of the body, that field selects the route.
    fn message(&self, route: &Value, selector: &str) -> Option<Value> {
        let schema = route.get("request").map(|it| Schema::new(self.document, it));
        let message = schema.and_then(|it| generate(&it, Direction::Request, EXAMPLE_BYTES));
        let expression = selector.trim_start_matches(['$', '{']).trim_end_matches('}');
        let plain = |letter: char| letter.is_alphanumeric() || "._-".contains(letter);
        let path = expression.strip_prefix("request.body.").filter(|it| it.chars().all(plain));
        let Some(path) = path.filter(|_| route["routeKey"] != "$default") else { return message };
        let mut message = message.unwrap_or_default();
        let mut field = &mut message;
        for name in path.split('.').take(MAX_SELECTOR_FIELDS) {
            if !field.is_object() {
                *field = json!({});
            }
            field = &mut field[name];
        }
        *field = route["routeKey"].clone();
        Some(message)
    }
}
