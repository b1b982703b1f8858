//! The manual. It is part of the binary, so it matches the node's release and needs no internet.

use maud::PreEscaped;
use pulldown_cmark::{Event, Parser, Tag, TagEnd};

use super::no_page;
use super::prelude::*;

/// The name and the Markdown of each page in `docs/`. A dot in a name stands for a slash.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/manual.rs"));
const INDEX: &str = "README";

/// The page that the path names, or the index.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let name = Some(visit.name("page")).filter(|name| !name.is_empty()).unwrap_or(INDEX);
    let (_, markdown) = PAGES.iter().find(|(known, _)| *known == name).ok_or_else(no_page)?;
    let (title, rest) = markdown.split_once('\n').unwrap_or_default();
    let mut page = Page::new(visit, &title.trim_start_matches("# ").replace('`', ""));
    if name != INDEX {
        page = page.below("User manual", "/manual");
    }
    page.plain(html! { article.manual { (render(visit, name, rest)) } });
    Ok(page)
}

/// Renders Markdown without its raw HTML and its images. Links to source files become text.
fn render(visit: &Visit, page: &str, markdown: &str) -> Markup {
    let events: Vec<_> =
        Parser::new_ext(markdown, pulldown_cmark::Options::ENABLE_TABLES).collect();
    let mut is_linked = false;
    let kept = events.iter().enumerate().filter_map(|(at, event)| {
        let mut event = event.clone();
        match &mut event {
            Event::Start(Tag::Heading { id, .. }) => *id = Some(anchor(&events[at..]).into()),
            Event::Start(Tag::Link { dest_url, .. }) => {
                let href = href(visit, page, dest_url);
                is_linked = href.is_some();
                *dest_url = href?.into();
            }
            Event::End(TagEnd::Link) if !is_linked => return None,
            Event::Start(Tag::Image { .. }) | Event::End(TagEnd::Image) => return None,
            Event::Html(_) | Event::InlineHtml(_) => return None,
            _ => {}
        }
        Some(event)
    });
    let mut html = String::new();
    pulldown_cmark::html::push_html(&mut html, kept);
    // Elements that scroll must be reachable by keyboard.
    PreEscaped(
        html.replace("<pre>", r#"<pre tabindex="0">"#)
            .replace("<table>", r#"<div class="scrolls" tabindex="0"><table>"#)
            .replace("</table>", "</table></div>"),
    )
}

/// The anchor of the heading that these events start with, as GitHub generates it.
fn anchor(events: &[Event<'_>]) -> String {
    let heading = events.iter().take_while(|it| !matches!(it, Event::End(TagEnd::Heading(_))));
    let words = heading.filter_map(|event| match event {
        Event::Text(text) | Event::Code(text) => Some(text.to_lowercase().replace(' ', "-")),
        _ => None,
    });
    let mut anchor: String = words.collect();
    anchor.retain(|char| char.is_alphanumeric() || matches!(char, '-' | '_'));
    anchor
}

/// The address of a link's target, or `None` if the console cannot show the target.
fn href(visit: &Visit, page: &str, target: &str) -> Option<String> {
    if target.starts_with('#') || target.starts_with("https://") {
        return Some(target.to_owned());
    }
    let (path, anchor) = target.split_once(".md")?;
    let name = match (page.split_once('.'), path.strip_prefix("../")) {
        (Some(_), Some(above)) => above.to_owned(),
        (Some((folder, _)), None) => format!("{folder}.{path}"),
        (None, _) => path.replace('/', "."),
    };
    let exists = PAGES.iter().any(|(known, _)| *known == name);
    exists.then(|| format!("{}/{name}{anchor}", visit.href("/manual")))
}
