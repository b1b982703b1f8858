//! The body of a call: converted as content handling says, then transformed by a template.

use std::borrow::Cow;
use std::rc::Rc;

use bytes::Bytes;

use crate::execute::rendering::render;
use crate::execute::state::{Context, Overrides};
use crate::execute::transform::content::{self, Content};
use crate::execute::transform::selecting;
use crate::message::Refusal;
use crate::stage::{Chosen, TemplateChoice};
use turnpike_http::Known;
use turnpike_mapping::document::Document;
use turnpike_model::rest::ContentHandling;

/// Converts the body as content handling says.
pub(super) fn convert(
    body: Bytes,
    handling: Option<ContentHandling>,
    context: &Context,
) -> Result<Content, Refusal> {
    let content_type = context.head().headers.last_text(Known::ContentType);
    let is_binary = context.deployed().is_some_and(|deployed| deployed.binary.has(content_type));
    content::of_request(body, is_binary, handling).map_err(Refusal::configuration)
}

/// Transforms the body by the template for its content type; `None` if the body is passed through.
pub(super) async fn transform<'t>(
    templates: &'t TemplateChoice,
    content: &Content,
    document: Option<Rc<Document>>,
    context: &Rc<Context>,
    overrides: &mut Option<Overrides>,
) -> Result<Option<Cow<'t, str>>, Refusal> {
    let chosen = match templates.selection() {
        Some(selection) => templates.choose_by(&selecting::of_event(selection, context)?),
        None => templates.choose(context.head().headers.last_text(Known::ContentType)),
    };
    match chosen {
        Chosen::Template(template) => {
            let rendered = render(template, content, document, context, overrides).await;
            rendered.map(Some).map_err(|failure| failure.refusal("request"))
        }
        Chosen::Passes => Ok(None),
        Chosen::Refused => Err(Refusal::unsupported_media()),
    }
}
