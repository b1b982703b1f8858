//! Mapping templates, and which of them applies to a message.

use std::sync::Arc;

use turnpike_mapping::selection::Selection;
use turnpike_mapping::template::Template;
use turnpike_model::http;
use turnpike_model::rest::{Integration, Passthrough, Strings, Templates};

/// The key of the route, model, template or response that applies where no other key matches.
pub(super) const DEFAULT: &str = "$default";

/// The templates for requests, and what happens if none applies.
pub struct TemplateChoice {
    templates: Vec<(String, Arc<Template>)>,
    passthrough: Passthrough,
    /// Selects the template. None in REST APIs, where the content type does.
    selection: Option<Selection>,
}

/// What happens to a request's body.
#[derive(Debug)]
pub enum Chosen<'a> {
    /// It goes through this template.
    Template(&'a Arc<Template>),
    /// It is passed on unchanged.
    Passes,
    /// The request is refused with 415.
    Refused,
}

impl TemplateChoice {
    /// Compiles the templates for a method's requests.
    pub(super) fn new(integration: &Integration) -> Self {
        Self {
            templates: compile_templates(integration.request_templates.as_ref()),
            passthrough: integration.passthrough,
            selection: None,
        }
    }

    /// Compiles the templates for a route's messages. Without a selection expression the default
    /// one applies.
    pub(super) fn of_route(integration: &http::Integration, variables: &Strings) -> Self {
        let selection = integration.template_selection_expression.as_deref();
        Self {
            templates: compile_selected(integration.request_templates.as_ref()),
            passthrough: integration.passthrough,
            selection: Some(selection.map_or_else(
                || Selection::constant(DEFAULT),
                |selection| Selection::compile(selection, variables),
            )),
        }
    }

    /// Whether there are no templates.
    pub fn is_empty(&self) -> bool {
        self.templates.is_empty()
    }

    /// The expression that selects the template. None where the content type does.
    pub fn selection(&self) -> Option<&Selection> {
        self.selection.as_ref()
    }

    /// Chooses by a request's content type; a missing one counts as JSON. Source: "Integration
    /// passthrough behaviors".
    pub fn choose(&self, content_type: Option<&str>) -> Chosen<'_> {
        self.choose_by(&media_type(content_type))
    }

    /// Chooses by a template's key.
    pub fn choose_by(&self, key: &str) -> Chosen<'_> {
        let find = |key: &str| {
            self.templates.iter().find(|(known, _)| known == key).map(|(_, template)| template)
        };
        match (find(key).or_else(|| find(DEFAULT)), self.passthrough) {
            (Some(template), _) => Chosen::Template(template),
            (None, Passthrough::Never) => Chosen::Refused,
            (None, Passthrough::WhenNoTemplates) if !self.templates.is_empty() => Chosen::Refused,
            (None, Passthrough::WhenNoTemplates | Passthrough::WhenNoMatch) => Chosen::Passes,
        }
    }
}

/// The template for what a caller accepts, else that for JSON, else the first.
pub fn accepted<'t, T>(
    templates: &'t [(String, T)],
    accept: Option<&str>,
) -> Option<(&'t str, &'t T)> {
    let wanted = media_type(accept);
    let find = |wanted: &str| templates.iter().find(|(content_type, _)| content_type == wanted);
    let found = find(&wanted).or_else(|| find("application/json")).or_else(|| templates.first());
    found.map(|(content_type, template)| (content_type.as_str(), template))
}

/// The media type of a `Content-Type` or of the first entry of an `Accept`, without parameters and
/// in lower case.
pub fn media_type(header: Option<&str>) -> String {
    let first = header.unwrap_or_default().split([';', ',']).next().unwrap_or_default().trim();
    if first.is_empty() { "application/json".to_owned() } else { first.to_ascii_lowercase() }
}

/// Compiles templates by content type in lower case. One with a syntax error fails when it is
/// rendered.
pub(super) fn compile_templates(templates: Option<&Templates>) -> Vec<(String, Arc<Template>)> {
    let templates = templates.into_iter().flatten();
    templates
        .map(|(content_type, text)| {
            let template = Template::compile(text.as_deref().unwrap_or_default());
            (content_type.to_ascii_lowercase(), Arc::new(template))
        })
        .collect()
}

/// Compiles templates by keys, whose case matters, unlike that of content types.
pub(super) fn compile_selected(templates: Option<&Strings>) -> Vec<(String, Arc<Template>)> {
    templates
        .into_iter()
        .flatten()
        .map(|(key, text)| (key.clone(), Arc::new(Template::compile(text))))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passthrough_follows_the_table() {
        let templates = |some: bool| {
            let xml = ("application/xml".to_owned(), Arc::new(Template::compile("x")));
            if some { vec![xml] } else { Vec::new() }
        };
        for (some, passthrough, content_type, expected) in [
            (true, Passthrough::WhenNoMatch, Some("application/json"), "passes"),
            (true, Passthrough::WhenNoTemplates, None, "refused"),
            (true, Passthrough::Never, None, "refused"),
            (true, Passthrough::Never, Some("Application/XML; a=b"), "template"),
            (false, Passthrough::WhenNoMatch, None, "passes"),
            (false, Passthrough::WhenNoTemplates, None, "passes"),
            (false, Passthrough::Never, None, "refused"),
        ] {
            let choice =
                TemplateChoice { templates: templates(some), passthrough, selection: None };
            let chosen = match choice.choose(content_type) {
                Chosen::Template(_) => "template",
                Chosen::Passes => "passes",
                Chosen::Refused => "refused",
            };
            assert_eq!(chosen, expected, "{passthrough:?} {content_type:?}");
        }
    }
}
