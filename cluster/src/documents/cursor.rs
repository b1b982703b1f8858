//! Iteration over documents in the order of their keys, either the current ones or a frozen copy.

use std::collections::HashSet;
use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use super::page::Page;
use super::shelved::{Equals, Shelved};
use super::{Documents, KeyedDocument};

/// A position among the documents.
pub(crate) struct Cursor<'a> {
    documents: &'a Documents,
    /// The current page, and the position of the next document in it.
    page: Arc<[KeyedDocument]>,
    at: usize,
    /// The first key of that page and of the next one. Both are `None` at first; the second also
    /// for the last page.
    begin: Option<&'a str>,
    end: Option<&'a str>,
}

impl<'a> Cursor<'a> {
    /// A cursor before the first document within `start`.
    pub(crate) fn at(documents: &'a Documents, start: Bound<&str>) -> Self {
        let mut cursor = Self { documents, page: Arc::default(), at: 0, begin: None, end: None };
        cursor.seek(start);
        cursor
    }

    /// Moves to the first document within `start`.
    pub(crate) fn seek(&mut self, start: Bound<&str>) {
        let (key, is_behind) = match start {
            Bound::Included(key) => (key, false),
            Bound::Excluded(key) => (key, true),
            Bound::Unbounded => ("", false),
        };
        let is_here =
            self.begin.is_some_and(|begin| begin <= key) && self.end.is_none_or(|end| key < end);
        if !is_here {
            let begin = self.documents.page(key).map(|(begin, _)| &**begin);
            let first = || self.documents.pages.first_key_value().map(|(begin, _)| &**begin);
            self.turn(begin.or_else(first));
        }
        self.at = self
            .page
            .partition_point(|(known, _)| if is_behind { **known <= *key } else { **known < *key });
    }

    /// Opens the page that begins with a key.
    fn turn(&mut self, begin: Option<&'a str>) {
        let from = |begin| {
            self.documents.pages.range::<str, _>((Bound::Included(begin), Bound::Unbounded))
        };
        let mut pages = begin.map(from).into_iter().flatten();
        let page = pages.next();
        self.page = page.map_or_else(Arc::default, |(_, page)| self.documents.all(page));
        self.begin = page.map(|(begin, _)| &**begin);
        self.end = pages.next().map(|(begin, _)| &**begin);
        self.at = 0;
    }
}

impl Iterator for Cursor<'_> {
    type Item = KeyedDocument;

    fn next(&mut self) -> Option<KeyedDocument> {
        while self.at == self.page.len() {
            let end = self.end?;
            self.turn(Some(end));
        }
        self.at += 1;
        let (key, document) = &self.page[self.at - 1];
        Some((Arc::clone(key), self.documents.shelved.restore(key, document.clone())))
    }
}

/// All documents as of one moment, in the order of their keys.
#[derive(Clone)]
pub(crate) struct Listing {
    pages: std::vec::IntoIter<Page>,
    shelved: Shelved,
    /// The keys that `take_equals` has removed.
    taken: HashSet<Arc<str>>,
    page: Arc<[KeyedDocument]>,
    at: usize,
    left: usize,
}

impl Listing {
    pub(super) fn new(pages: Vec<Page>, shelved: Shelved, len: usize) -> Self {
        let taken = HashSet::new();
        Self { pages: pages.into_iter(), shelved, taken, page: Arc::default(), at: 0, left: len }
    }

    /// Removes and returns the shelved documents that share their value with another one. Call it
    /// once, before the iteration starts.
    pub(crate) fn take_equals(&mut self) -> Vec<Equals> {
        let equals = self.shelved.equals();
        let documents = equals.iter().flat_map(|group| &group.documents);
        self.taken = documents.map(|(key, _)| Arc::clone(key)).collect();
        self.left -= self.taken.len();
        equals
    }
}

impl Iterator for Listing {
    type Item = KeyedDocument;

    fn next(&mut self) -> Option<KeyedDocument> {
        loop {
            let Some((key, document)) = self.page.get(self.at) else {
                self.page = self.pages.next()?.all(Page::packed);
                self.at = 0;
                continue;
            };
            self.at += 1;
            if !self.taken.contains(key) {
                self.left -= 1;
                return Some((Arc::clone(key), self.shelved.restore(key, document.clone())));
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.left, Some(self.left))
    }
}

impl ExactSizeIterator for Listing {}

impl PartialEq for Listing {
    fn eq(&self, other: &Self) -> bool {
        self.clone().eq(other.clone())
    }
}

impl fmt::Debug for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.clone()).finish()
    }
}
