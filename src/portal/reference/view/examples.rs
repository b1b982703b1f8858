//! The second column of an operation: code samples and example bodies.

use maud::{Markup, html};
use serde_json::Value;

use super::parts::{Section, label};
use crate::budget::EXAMPLE_BYTES;
use crate::document::{Encoding, Operation, example_text};
use crate::example;
use crate::highlight::{Syntax, code_block};
use crate::samples::{Call, Sample};
use crate::schema::{Direction, resolve};
use turnpike_model::json::members;

/// Maximum number of responses, and of media types in each, that are shown.
pub(super) const MAX_RESPONSES: usize = 40;

impl Section<'_> {
    /// The tabs with the code samples that `write` produces for an operation.
    pub(super) fn samples(
        &self,
        title: &str,
        operation: &Operation<'_>,
        base_url: &str,
        write: impl FnOnce(&Call) -> Vec<Sample>,
    ) -> Markup {
        let samples = match Call::new(operation, base_url) {
            Ok(call) => write(&call),
            Err(error) => {
                let reason = label(&error.to_string());
                return html! { p.ref-note { "The example values do not form a request. " (reason) } };
            }
        };
        let tabs = samples.iter().filter_map(|(language, syntax, code)| {
            Some((*language, self.charged(|| code_block(code, *syntax))?))
        });
        self.tabs(title, tabs.collect())
    }

    /// The named examples of a request body. The code samples already show a single example.
    pub(super) fn request_examples(&self, operation: &Operation<'_>) -> Markup {
        let Some(body) = operation.body() else { return html! {} };
        let media_type = body.media_types().first().copied().unwrap_or_default();
        let given = example::given(self.document, &body.content[media_type], EXAMPLE_BYTES);
        let tabs = given.iter().filter(|_| given.len() > 1);
        let tabs = tabs.filter_map(|(name, value)| Some((*name, self.example(media_type, value)?)));
        self.tabs("Body", tabs.collect())
    }

    /// One tab for each response that has an example.
    pub(super) fn response_examples(&self, responses: &Value) -> Markup {
        let tabs = members(responses).take(MAX_RESPONSES).filter_map(|(status, response)| {
            let mut content =
                members(&resolve(self.document, response)["content"]).take(MAX_RESPONSES);
            let panel = content.find_map(|(media_type, media)| self.response(media_type, media))?;
            Some((status.as_str(), panel))
        });
        self.tabs("Response", tabs.collect())
    }

    fn response(&self, media_type: &str, media: &Value) -> Option<Markup> {
        let bytes = EXAMPLE_BYTES.min(self.budget.left() / 8);
        let given = example::given(self.document, media, bytes);
        if given.len() < 2 {
            let value = example::first(self.document, media, Direction::Response, bytes)?;
            return self.example(media_type, &value);
        }
        Some(html! {
            @for (name, value) in given {
                @if let Some(block) = self.example(media_type, value) {
                    p.ref-caption { (label(name)) } (block)
                }
            }
        })
    }

    /// An example as a code block.
    pub(super) fn example(&self, media_type: &str, value: &Value) -> Option<Markup> {
        let text = example_text(media_type, value)?;
        let plain = Encoding::of(media_type) == Encoding::Text;
        self.charged(|| code_block(&text, if plain { Syntax::Plain } else { Syntax::Code }))
    }
}
