//! The search index of a site: the plain text of every page.

use std::cmp::Reverse;

use memchr::memmem::Finder;

use crate::paths;
use turnpike_model::json::{items, text};
use turnpike_model::portal_site::{Publication, PublishedProduct, PublishedStage};
use turnpike_model::rest::Verb;
use turnpike_reference::{Reference, plain_text};

/// Maximum size of the indexed text, in bytes. Further pages are found only by their titles.
const MAX_TEXT: usize = 16 << 20;
/// Maximum number of a query's words that are used.
const MAX_WORDS: usize = 8;
/// Length of an excerpt before its match, in bytes.
const LEAD: usize = 50;
/// Length of an excerpt, in bytes.
const EXCERPT: usize = 180;

/// All pages of a site, in display order.
#[derive(Default)]
pub(crate) struct Index {
    entries: Vec<Entry>,
    size: usize,
}

/// A page in the index.
#[derive(Default)]
pub(crate) struct Entry {
    pub(crate) href: String,
    pub(crate) product: String,
    pub(crate) title: String,
    /// The method and the path of an endpoint page.
    pub(crate) endpoint: Option<(Verb, String)>,
    text: String,
    /// The title and the endpoint, and the text, as [`fold`] returns them.
    folded: (String, String),
}

impl Index {
    pub(crate) fn new(publication: &Publication) -> Self {
        let mut index = Self::default();
        for product in &publication.products {
            index.add_product(product);
        }
        index
    }

    /// The approximate memory, in bytes. Each text is kept twice.
    pub(crate) fn memory(&self) -> usize {
        2 * (self.size + self.entries.len() * size_of::<Entry>())
    }

    fn add_product(&mut self, product: &PublishedProduct) {
        let entry = |href, title: &str| Entry {
            href,
            product: product.name.clone(),
            title: title.to_owned(),
            ..Entry::default()
        };
        let overview = product.description.iter().chain(product.overview.iter().map(|it| &it.body));
        let sections = product.sections.iter().map(|section| product.description_of(section));
        let overview: Vec<_> =
            overview.map(String::as_str).chain(sections).map(plain_text).collect();
        self.add(entry(paths::product(product), &product.name), &overview.join(" "));
        for page in &product.pages {
            self.add(entry(paths::page(product, page), &page.title), &plain_text(&page.body));
        }
        for published in product.endpoints() {
            let page = &published.page;
            let Some(stage) = product.stage_of(page) else { continue };
            let operation = Reference::new(&stage.document).deployed_at(&page.path, page.verb);
            let generated = operation.map_or_else(|| routes(stage), |it| it.search_text());
            let written = page.overrides.get("body").map(|body| plain_text(body));
            let text = [written.unwrap_or_default(), generated].join(" ");
            let entry = entry(paths::endpoint(product, published), &published.title);
            let endpoint = operation.map(|it| (page.verb, it.path().to_owned()));
            self.add(Entry { endpoint, ..entry }, &text);
        }
    }

    fn add(&mut self, entry: Entry, text: &str) {
        let words = text.split_whitespace().filter(|_| self.size + text.len() <= MAX_TEXT);
        let text = words.collect::<Vec<_>>().join(" ");
        let heading = match &entry.endpoint {
            Some((verb, path)) => format!("{} {verb} {path}", entry.title),
            None => entry.title.clone(),
        };
        self.size += text.len();
        self.entries.push(Entry { folded: (fold(&heading), fold(&text)), text, ..entry });
    }

    /// Returns the pages that contain all words of a query, each with the offset of the first word in
    /// its text. Pages with more of the words in their titles come first.
    pub(crate) fn search(&self, query: &str) -> Vec<(&Entry, Option<usize>)> {
        let query = fold(query);
        let words: Vec<_> = query.split_whitespace().take(MAX_WORDS).map(Finder::new).collect();
        let Some(first) = words.first() else { return Vec::new() };
        let has = |text: &str, word: &Finder<'_>| word.find(text.as_bytes()).is_some();
        let matches = |entry: &&Entry| {
            words.iter().all(|word| has(&entry.folded.0, word) || has(&entry.folded.1, word))
        };
        let mut found: Vec<_> = self.entries.iter().filter(matches).collect();
        found.sort_by_cached_key(|it| {
            Reverse(words.iter().filter(|word| has(&it.folded.0, word)).count())
        });
        found.into_iter().map(|entry| (entry, first.find(entry.folded.1.as_bytes()))).collect()
    }
}

impl Entry {
    /// The text around an offset that [`Index::search`] returned.
    pub(crate) fn excerpt(&self, at: Option<usize>) -> String {
        excerpt(&self.text, at.unwrap_or_default())
    }
}

/// The text about the routes of a WebSocket API.
fn routes(stage: &PublishedStage) -> String {
    let routes = items(&stage.document["x-turnpike-websocket"]["routes"]).iter();
    let texts =
        routes.flat_map(|it| ["routeKey", "summary", "description"].map(|key| text(&it[key])));
    texts.collect::<Vec<_>>().join(" ")
}

/// A short part of a text around an offset, cut between words where possible.
pub(crate) fn excerpt(text: &str, at: usize) -> String {
    let from = text.floor_char_boundary(at.saturating_sub(LEAD));
    let to = text.floor_char_boundary(from + EXCERPT);
    let mut part = &text[from..to];
    if from > 0 {
        part = part.split_once(' ').filter(|(cut, _)| cut.len() < LEAD).map_or(part, |it| it.1);
    }
    if to < text.len() {
        part = part.rsplit_once(' ').filter(|(_, cut)| cut.len() < LEAD).map_or(part, |it| it.0);
    }
    format!("{}{part}{}", if from > 0 { "… " } else { "" }, if to < text.len() { " …" } else { "" })
}

/// Converts to lowercase where that keeps a character's length, so that offsets fit the original.
fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let lower =
        |it: char| it.to_lowercase().next().filter(|lower| lower.len_utf8() == it.len_utf8());
    text.chars().map(|it| lower(it).unwrap_or(it)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_words_must_match_and_titles_come_first() {
        let mut index = Index::default();
        let long = format!("{} Größe of a PET {}", "İä ".repeat(99), "ü".repeat(300));
        for (title, text) in [("Sizes", long.as_str()), ("Pets", "Cats and dogs")] {
            index.add(Entry { title: title.to_owned(), ..Entry::default() }, text);
        }
        for (query, expected) in [
            ("pet", &["Pets", "Sizes"][..]),
            ("PETS dogs", &["Pets"]),
            ("GRÖße", &["Sizes"]),
            ("dogs größe", &[]),
            (" ", &[]),
        ] {
            let titles: Vec<_> = index.search(query).iter().map(|(it, _)| &it.title).collect();
            assert_eq!(titles, expected, "{query}");
        }
        let (entry, at) = index.search("größe")[0];
        let excerpt = entry.excerpt(at);
        assert!(excerpt.starts_with("… İä") && excerpt.contains("Größe of a PET"), "{excerpt}");
    }
}
