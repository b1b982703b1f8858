//! Renders untrusted CommonMark, with GitHub's tables, strikethrough and task lists.
//!
//! The parser's own HTML writer is not used. It passes raw HTML and any URL through, and aligns
//! table cells with `style` attributes, which a strict content security policy blocks.

mod source;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use maud::{Markup, PreEscaped, Render, html};
use pulldown_cmark::{Alignment, CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd};

use crate::highlight::{Syntax, code_block};
use source::without_comments;
pub use source::without_front_matter;
use turnpike_model::text::{clip, is_alphanumeric_or};

/// Input beyond this number of bytes is omitted. A portal page of 32,000 characters always fits.
const MAX_INPUT: usize = 128 << 10;
/// Rendering stops after this number of bytes. Tables and link references can multiply the input.
const MAX_OUTPUT: usize = 1 << 20;
/// Elements that are nested more deeply contribute only their text.
const MAX_NESTING: usize = 24;
/// Maximum number of targets that [`unresolved_targets`] returns.
const MAX_TARGETS: usize = 10;

fn parser(text: &str) -> Parser<'_> {
    let options =
        Options::ENABLE_TABLES | Options::ENABLE_STRIKETHROUGH | Options::ENABLE_TASKLISTS;
    Parser::new_ext(clip(without_front_matter(text), MAX_INPUT), options)
}

/// Renders Markdown as a `div.ref-prose`, or as nothing if the text is blank.
///
/// Front matter and comments are omitted.
/// Other HTML appears as text, and only `http`, `https`, `mailto` and relative URLs become links.
/// An image becomes a link, unless it is a raster image in a `data:` URL. Headings start at the
/// level `top_heading` and skip no level.
pub fn markdown(text: &str, top_heading: u8) -> Markup {
    render(text, top_heading, None)
}

/// Renders like [`markdown`], and gives headings the IDs that GitHub gives them. A heading whose
/// ID is in `reserved` gets a number, as a repeated heading does.
pub fn markdown_page(text: &str, top_heading: u8, reserved: &[&str]) -> Markup {
    render(text, top_heading, Some(reserved.iter().map(|id| ((*id).to_owned(), 0)).collect()))
}

fn render(text: &str, top_heading: u8, ids: Option<HashMap<String, usize>>) -> Markup {
    if text.trim().is_empty() {
        return html! {};
    }
    let mut writer = Writer { top_heading: top_heading.max(1).into(), ids, ..Writer::default() };
    let mut events = parser(text);
    while writer.out.len() < MAX_OUTPUT
        && let Some(event) = events.next()
    {
        writer.event(event, &mut events);
    }
    writer.out.extend(writer.open.into_iter().rev());
    let shortened = text.len() > MAX_INPUT || events.next().is_some();
    html! {
        div.ref-prose {
            (PreEscaped(writer.out))
            @if shortened { p.ref-note { "The rest of this text is too long to show." } }
        }
    }
}

/// The text of Markdown on one line, without markup. The result is not escaped.
pub fn plain_text(markdown: &str) -> String {
    text_until(&mut parser(markdown), None)
}

/// The first paragraph of Markdown, as [`plain_text`] returns it. Without one, the whole text.
pub fn summary(markdown: &str) -> String {
    let mut events = parser(markdown);
    while events.any(|event| event == Event::Start(Tag::Paragraph)) {
        let text = text_until(&mut events, Some(TagEnd::Paragraph));
        if !text.is_empty() {
            return text;
        }
    }
    plain_text(markdown)
}

/// The targets that a page cannot show: images that are not embedded, and links to other files.
pub fn unresolved_targets(markdown: &str) -> Vec<String> {
    let is_file = |url: &str| !url.is_empty() && !url.starts_with(['/', '#']) && !url.contains(':');
    let targets = parser(markdown).filter_map(|event| match event {
        Event::Start(Tag::Image { dest_url, .. }) if !is_embedded_image(&dest_url) => {
            Some(dest_url)
        }
        Event::Html(html) | Event::InlineHtml(html) if html.contains("<img ") => {
            Some("<img>".into())
        }
        Event::Start(Tag::Link { link_type: LinkType::Email, .. }) => None,
        Event::Start(Tag::Link { dest_url, .. }) if is_file(&dest_url) => Some(dest_url),
        _ => None,
    });
    targets.take(MAX_TARGETS).map(|url| url.to_string()).collect()
}

fn text_until(events: &mut Parser<'_>, end: Option<TagEnd>) -> String {
    let mut text = String::new();
    while let Some(event) = events.next() {
        match event {
            Event::End(tag) if Some(tag) == end => break,
            // Descriptions often start with a row of badges.
            Event::Start(Tag::Image { .. }) if end.is_some() => drop(inner_text(events)),
            Event::Text(part) | Event::Code(part) => text.push_str(&part),
            Event::InlineHtml(part) => text.push_str(&without_comments(&part)),
            Event::Start(Tag::HtmlBlock) => text.push_str(&without_comments(&inner_text(events))),
            Event::Start(Tag::Emphasis | Tag::Strong | Tag::Strikethrough | Tag::Link { .. })
            | Event::End(
                TagEnd::Emphasis | TagEnd::Strong | TagEnd::Strikethrough | TagEnd::Link,
            ) => {}
            _ => text.push(' '),
        }
    }
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns `true` if a URL is relative or has a harmless scheme.
pub(crate) fn is_safe_link(url: &str) -> bool {
    // Browsers remove control characters before they read the scheme.
    let scheme = url.split(['/', '?', '#']).next().and_then(|start| start.split_once(':'));
    !url.contains(char::is_control)
        && scheme.is_none_or(|(scheme, _)| {
            ["http", "https", "mailto"].iter().any(|safe| scheme.eq_ignore_ascii_case(safe))
        })
}

/// Returns `true` for a raster image in a `data:` URL. SVG is excluded because it is a document.
fn is_embedded_image(url: &str) -> bool {
    let parts = url.strip_prefix("data:image/").and_then(|rest| rest.split_once(";base64,"));
    parts.is_some_and(|(format, data)| {
        ["png", "jpeg", "gif", "webp"].contains(&format) && is_alphanumeric_or(data, "+/=")
    })
}

/// Consumes the events up to the end of the current element, and returns their text.
fn inner_text(events: &mut Parser<'_>) -> String {
    let (mut text, mut depth) = (String::new(), 0_usize);
    for event in events {
        match event {
            Event::Start(_) => depth += 1,
            Event::End(_) if depth == 0 => break,
            Event::End(_) => depth -= 1,
            Event::Text(part) | Event::Code(part) | Event::Html(part) => text.push_str(&part),
            Event::InlineHtml(part) => text.push_str(&without_comments(&part)),
            _ => text.push(' '),
        }
    }
    text
}

#[derive(Default)]
struct Writer {
    out: String,
    /// The closing tags of the open elements.
    open: Vec<&'static str>,
    top_heading: usize,
    /// The source levels of the headings that contain the current position.
    headings: Vec<usize>,
    /// The IDs in use, each with the number of its repetitions. `None` if headings get no IDs.
    ids: Option<HashMap<String, usize>>,
    /// The position for the open heading's ID in `out`, and the heading's text so far.
    anchor: Option<(usize, String)>,
    alignments: Vec<Alignment>,
    column: usize,
}

impl Writer {
    const LINK_END: &str = "</a>";
    const HEAD_END: &str = "</tr></thead>";

    fn event(&mut self, event: Event<'_>, events: &mut Parser<'_>) {
        match (&event, &mut self.anchor) {
            (Event::Text(part) | Event::Code(part), Some((_, text))) => text.push_str(part),
            (Event::End(TagEnd::Heading(_)), _) => self.identify_heading(),
            _ => {}
        }
        match event {
            Event::Start(Tag::CodeBlock(kind)) => {
                let json = matches!(kind, CodeBlockKind::Fenced(name) if &*name == "json");
                let syntax = if json { Syntax::Code } else { Syntax::Plain };
                code_block(inner_text(events).trim_end(), syntax).render_to(&mut self.out);
            }
            Event::Start(Tag::Image { dest_url, .. }) => self.image(&dest_url, &inner_text(events)),
            Event::Start(Tag::HtmlBlock) => {
                let text = without_comments(&inner_text(events));
                html! { @if !text.trim().is_empty() { p { (text) } } }.render_to(&mut self.out);
            }
            Event::Start(tag) => {
                let end = if self.open.len() < MAX_NESTING { self.start(tag) } else { " " };
                self.open.push(end);
            }
            Event::End(_) => self.out.extend(self.open.pop()),
            Event::Text(text) => (*text).render_to(&mut self.out),
            Event::InlineHtml(text) => without_comments(&text).render_to(&mut self.out),
            Event::Code(text) => html! { code { (&*text) } }.render_to(&mut self.out),
            Event::HardBreak => self.out.push_str("<br>"),
            Event::Rule => self.out.push_str("<hr>"),
            Event::TaskListMarker(done) => {
                let label = if done { "Done" } else { "Not done" };
                html! { input type="checkbox" disabled checked[done] aria-label=(label); " " }
                    .render_to(&mut self.out);
            }
            _ => self.out.push('\n'),
        }
    }

    /// Writes the opening tag, and returns the closing tag.
    fn start(&mut self, tag: Tag<'_>) -> &'static str {
        let (start, end) = match tag {
            Tag::Heading { level, .. } => return self.heading(level as usize),
            Tag::TableCell => return self.cell(),
            Tag::Link { link_type: LinkType::Email, dest_url, .. } => {
                return self.link(&format!("mailto:{dest_url}"));
            }
            Tag::Link { dest_url, .. } => return self.link(&dest_url),
            Tag::List(Some(first)) => {
                self.out += &format!("<ol start=\"{first}\">");
                return "</ol>";
            }
            Tag::Table(alignments) => {
                self.alignments = alignments;
                ("<div class=\"ref-table\" tabindex=\"0\"><table>", "</table></div>")
            }
            Tag::TableHead => ("<thead><tr>", Self::HEAD_END),
            Tag::TableRow => ("<tr>", "</tr>"),
            Tag::Paragraph => ("<p>", "</p>"),
            Tag::BlockQuote(_) => ("<blockquote>", "</blockquote>"),
            Tag::List(None) => ("<ul>", "</ul>"),
            Tag::Item => ("<li>", "</li>"),
            Tag::Emphasis => ("<em>", "</em>"),
            Tag::Strong => ("<strong>", "</strong>"),
            Tag::Strikethrough => ("<del>", "</del>"),
            _ => ("", ""),
        };
        if start.ends_with("<tr>") {
            self.column = 0;
        }
        self.out.push_str(start);
        end
    }

    fn heading(&mut self, level: usize) -> &'static str {
        self.headings.retain(|outer| *outer < level);
        let shown = (self.top_heading + self.headings.len()).min(6);
        self.headings.push(level);
        self.out += &format!("<h{shown}>");
        self.anchor = Some((self.out.len() - 1, String::new()));
        ["</h1>", "</h2>", "</h3>", "</h4>", "</h5>", "</h6>"][shown - 1]
    }

    fn identify_heading(&mut self) {
        let (Some((position, text)), Some(ids)) = (self.anchor.take(), &mut self.ids) else {
            return;
        };
        let mut slug = text.to_lowercase().replace(' ', "-");
        slug.retain(|letter| letter.is_alphanumeric() || "-_".contains(letter));
        let mut id = slug.clone();
        while id.is_empty() || ids.contains_key(&id) {
            let count = ids.entry(slug.clone()).or_default();
            *count += 1;
            id = format!("{slug}-{count}");
        }
        self.out.insert_str(position, &format!(" id=\"{id}\""));
        ids.insert(id, 0);
    }

    fn cell(&mut self) -> &'static str {
        let in_head = self.open.last() == Some(&Self::HEAD_END);
        self.out.push_str(if in_head { "<th" } else { "<td" });
        self.out.push_str(match self.alignments.get(self.column) {
            Some(Alignment::Center) => " class=\"ref-center\">",
            Some(Alignment::Right) => " class=\"ref-right\">",
            _ => ">",
        });
        self.column += 1;
        if in_head { "</th>" } else { "</td>" }
    }

    fn link(&mut self, url: &str) -> &'static str {
        if !is_safe_link(url) || self.open.contains(&Self::LINK_END) {
            return "";
        }
        self.out.push_str("<a href=\"");
        url.render_to(&mut self.out);
        self.out.push_str("\" rel=\"noreferrer\">");
        Self::LINK_END
    }

    fn image(&mut self, url: &str, description: &str) {
        if is_embedded_image(url) {
            return html! { img src=(url) alt=(description); }.render_to(&mut self.out);
        }
        let end = self.link(url);
        (if description.is_empty() { "Image" } else { description }).render_to(&mut self.out);
        self.out.push_str(end);
    }
}
