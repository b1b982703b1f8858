//! A node's documents, in memory: sorted by key, and compressed unless they are in use.
//!
//! Most documents of a large application resemble each other and are rarely read. So neighbours are
//! stored together in compressed pages. A page is unpacked into a cache when it is read. Once that
//! is half full, reading one document only decompresses its page, into a second cache. The
//! application can have the values of some documents kept on the [shelf](crate::shelf) instead.

mod builder;
mod cursor;
mod page;
mod run;
mod shelved;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use quick_cache::Weighter;
use quick_cache::sync::Cache;

pub(crate) use builder::Builder;
pub(crate) use cursor::{Cursor, Listing};
use page::{Page, divide, size};
use run::Run;
use shelved::Shelved;
pub(crate) use shelved::{Equals, MAX_EQUALS};

use crate::Index;
use crate::shelf::Shelf;

/// Approximate size of each of the two caches of pages, in bytes.
const CACHE_BYTES: u64 = 8 * 1024 * 1024;
/// Size in bytes below which a page is merged with the one before it.
const MERGE_SIZE: usize = page::SIZE / 4;
/// Memory that an unpacked document takes beside its key and value, in bytes.
const OVERHEAD: usize = 96;
/// Maximum number of pages that one step of a search reads: about a millisecond of work.
const SEARCHED_PAGES: usize = 64;

/// A document as of one commit. Cheap to clone. Holding it may keep some kilobytes of neighbouring
/// documents in memory.
#[derive(Clone, Debug, PartialEq)]
pub struct Document {
    /// The index of the commit that wrote it.
    pub revision: Index,
    /// Its content.
    pub value: Bytes,
}

/// A document with its key.
pub(crate) type KeyedDocument = (Arc<str>, Document);

/// All documents of a node.
pub(crate) struct Documents {
    /// The pages by their first key. Each reaches up to the next one.
    pages: BTreeMap<Arc<str>, Page>,
    /// The memory of all pages, in bytes.
    memory: usize,
    shelved: Shelved,
    len: usize,
    numbers: u64,
    unpacked: Cache<u64, Arc<[KeyedDocument]>, Weight>,
    /// Pages from which only single documents were read. Unpacking would cost several times as much.
    decompressed: Cache<u64, Run, Weight>,
}

#[derive(Clone)]
struct Weight;

impl Weighter<u64, Arc<[KeyedDocument]>> for Weight {
    fn weight(&self, _: &u64, documents: &Arc<[KeyedDocument]>) -> u64 {
        let bytes =
            documents.iter().map(|(key, document)| key.len() + document.value.len() + OVERHEAD);
        bytes.sum::<usize>().max(1) as u64
    }
}

impl Weighter<u64, Run> for Weight {
    fn weight(&self, _: &u64, run: &Run) -> u64 {
        run.memory().max(1) as u64
    }
}

impl Default for Documents {
    fn default() -> Self {
        Self::new(None)
    }
}

impl Documents {
    pub(crate) fn new(shelf: Option<Arc<Shelf>>) -> Self {
        let unpacked =
            Cache::with_weighter(CACHE_BYTES as usize / (2 * page::SIZE), CACHE_BYTES, Weight);
        let decompressed =
            Cache::with_weighter(CACHE_BYTES as usize / page::SIZE, CACHE_BYTES, Weight);
        let shelved = Shelved::new(shelf);
        Self {
            pages: BTreeMap::new(),
            memory: 0,
            shelved,
            len: 0,
            numbers: 0,
            unpacked,
            decompressed,
        }
    }

    /// A copy that shares the contents of pages. It has its own caches, because both give the same
    /// numbers to their new pages.
    pub(crate) fn fork(&self) -> Self {
        let Self { unpacked, decompressed, .. } = Self::default();
        Self {
            pages: self.pages.clone(),
            shelved: self.shelved.clone(),
            unpacked,
            decompressed,
            ..*self
        }
    }

    /// Approximate memory of the documents without the cache, in bytes.
    pub(crate) fn memory(&self) -> usize {
        self.memory + self.shelved.memory()
    }

    /// The number of documents.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The document with a key.
    pub(crate) fn get(&self, key: &str) -> Option<Document> {
        Some(self.shelved.restore(key, self.in_page(key)?))
    }

    /// The revision of the document with a key.
    pub(crate) fn revision(&self, key: &str) -> Option<Index> {
        Some(self.in_page(key)?.revision)
    }

    fn in_page(&self, key: &str) -> Option<Document> {
        let (_, page) = self.page(key)?;
        page.get(key, |packed| {
            let search = |all: Arc<[KeyedDocument]>| {
                let at = all.binary_search_by(|(known, _)| (**known).cmp(key)).ok()?;
                Some(all[at].1.clone())
            };
            if !packed.is_compressed() {
                return packed.find(key)?;
            } else if let Some(all) = self.unpacked.get(&page.number) {
                return search(all);
            } else if let Some(run) = self.decompressed.get(&page.number) {
                return run.find(key)?;
            } else if self.unpacked.weight() < self.unpacked.capacity() / 2 {
                // Unpacking pays off if the page stays in the cache, because lookups are faster.
                return search(self.unpack(page));
            }
            let run = packed.decompressed();
            self.decompressed.insert(page.number, run.clone());
            run.find(key)?
        })
    }

    /// Writes a document.
    pub(crate) fn insert(&mut self, key: &Arc<str>, document: Document) {
        self.set(key, Some(document));
    }

    /// Removes a document, and returns whether it existed.
    pub(crate) fn remove(&mut self, key: &Arc<str>) -> bool {
        self.set(key, None)
    }

    /// All documents whose keys start with a prefix, in the order of their keys.
    pub(crate) fn under(&self, prefix: &str) -> impl Iterator<Item = KeyedDocument> + use<'_> {
        let prefix = prefix.to_owned();
        let cursor = Cursor::at(self, Bound::Included(&prefix));
        cursor.take_while(move |(key, _)| key.starts_with(&prefix))
    }

    /// All keys in order. No value is read from the shelf.
    pub(crate) fn keys(&self) -> impl Iterator<Item = Arc<str>> + use<'_> {
        let keys = |page| Vec::from_iter(self.all(page).iter().map(|(key, _)| Arc::clone(key)));
        self.pages.values().flat_map(keys)
    }

    /// The keys that start with a prefix, each with the size of its value in memory.
    pub(crate) fn sizes(&self, prefix: &str) -> Vec<(Arc<str>, usize)> {
        let mut sizes = Vec::new();
        for (page, _) in self.pages_under(prefix) {
            let documents = self.all(page);
            let under = documents.iter().filter(|(key, _)| key.starts_with(prefix));
            sizes.extend(under.map(|(key, document)| (Arc::clone(key), document.value.len())));
        }
        sizes
    }

    /// One step of a search among the documents with a prefix, from a key on. Returns those whose
    /// values match, and the key at which the search continues.
    pub(crate) fn search(
        &self,
        prefix: &str,
        from: &str,
        matches: &dyn Fn(&[u8]) -> bool,
    ) -> (Vec<KeyedDocument>, Option<Arc<str>>) {
        let (from, mut found, mut buffer) = (from.max(prefix), Vec::new(), Vec::new());
        let first = self.page(from).map_or("", |(begin, _)| begin);
        let pages = self.pages.range::<str, _>((Bound::Included(first), Bound::Unbounded));
        let pages = pages.take_while(|(begin, _)| &***begin <= from || begin.starts_with(prefix));
        for (number, (begin, page)) in pages.enumerate() {
            if number == SEARCHED_PAGES || !found.is_empty() {
                return (found, Some(Arc::clone(begin)));
            }
            if page.may_match(&mut buffer, matches) {
                let is_wanted = |(key, document): &&KeyedDocument| {
                    &**key >= from && key.starts_with(prefix) && matches(&document.value)
                };
                found.extend(self.all(page).iter().filter(is_wanted).cloned());
            }
        }
        (found, None)
    }

    /// The number of documents whose keys start with a prefix.
    pub(crate) fn count(&self, prefix: &str) -> u64 {
        let counts = self.pages_under(prefix).map(|(page, is_whole)| match is_whole {
            true => page.len() as u64,
            false => {
                self.all(page).iter().filter(|(key, _)| key.starts_with(prefix)).count() as u64
            }
        });
        counts.sum()
    }

    /// The number of documents whose keys start with a prefix, if none of them was written after
    /// `since`.
    pub(crate) fn unchanged(&self, prefix: &str, since: Index) -> Option<u64> {
        let mut count = 0;
        for (page, is_whole) in self.pages_under(prefix) {
            if is_whole && page.is_older(since) {
                count += page.len() as u64;
                continue;
            }
            for (_, document) in self.all(page).iter().filter(|(key, _)| key.starts_with(prefix)) {
                if document.revision > since {
                    return None;
                }
                count += 1;
            }
        }
        Some(count)
    }

    /// A copy that shares the packed pages.
    pub(crate) fn freeze(&self) -> Listing {
        Listing::new(self.pages.values().cloned().collect(), self.shelved.clone(), self.len)
    }

    fn set(&mut self, key: &Arc<str>, mut document: Option<Document>) -> bool {
        let existed = self.in_page(key).is_some();
        if document.is_none() && !existed {
            return false;
        }
        self.shelved.set(key, document.as_mut());
        self.len = self.len + usize::from(document.is_some()) - usize::from(existed);
        let begin = match self.page(key) {
            Some((begin, _)) => Arc::clone(begin),
            // It comes before all others.
            None => Arc::from(""),
        };
        let page = self.pages.entry(Arc::clone(&begin)).or_default();
        self.memory -= page.memory();
        page.set(key, document, existed);
        self.memory += page.memory();
        if page.len() == 0 || page.is_due() {
            self.pack(&begin);
        }
        existed
    }

    /// Repacks a page: splits it if it has grown, merges it with the one before if it is small,
    /// removes it if it is empty.
    fn pack(&mut self, begin: &Arc<str>) {
        let Some(mut documents) = self.take(begin) else { return };
        let mut begin = Arc::clone(begin);
        if size(&documents) < MERGE_SIZE
            && let Some((before, small)) = self.page_before(&begin)
            && small.size() < page::SIZE / 2
        {
            let before = Arc::clone(before);
            if let Some(small) = self.take(&before) {
                documents = small.iter().chain(&*documents).cloned().collect();
                begin = before;
            }
        }
        for (at, part) in divide(&documents).into_iter().enumerate() {
            let begin = if at == 0 { Arc::clone(&begin) } else { Arc::clone(&part[0].0) };
            self.add(begin, part);
        }
    }

    /// Removes a page, and returns its documents.
    fn take(&mut self, begin: &str) -> Option<Arc<[KeyedDocument]>> {
        let page = self.pages.remove(begin)?;
        self.memory -= page.memory();
        let documents = self.all(&page);
        self.unpacked.remove(&page.number);
        self.decompressed.remove(&page.number);
        Some(documents)
    }

    /// Adds a page with these documents.
    fn add(&mut self, begin: Arc<str>, documents: &[KeyedDocument]) {
        self.numbers += 1;
        let page = Page::pack(self.numbers, documents);
        self.memory += page.memory();
        self.pages.insert(begin, page);
    }

    /// The page to which a key belongs, if there is one, with its first key.
    fn page(&self, key: &str) -> Option<(&Arc<str>, &Page)> {
        self.pages.range::<str, _>((Bound::Unbounded, Bound::Included(key))).next_back()
    }

    fn page_before(&self, begin: &str) -> Option<(&Arc<str>, &Page)> {
        self.pages.range::<str, _>((Bound::Unbounded, Bound::Excluded(begin))).next_back()
    }

    /// The pages that may contain documents whose keys start with a prefix, and whether all keys of
    /// the page do.
    fn pages_under<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a Page, bool)> {
        let first = self.page(prefix).map_or("", |(begin, _)| begin);
        let mut pages =
            self.pages.range::<str, _>((Bound::Included(first), Bound::Unbounded)).peekable();
        std::iter::from_fn(move || {
            let (begin, page) = pages
                .next()
                .filter(|(begin, _)| &***begin <= prefix || begin.starts_with(prefix))?;
            // All keys between two that start with a prefix start with it as well.
            let is_whole = begin.starts_with(prefix)
                && pages.peek().is_some_and(|(next, _)| next.starts_with(prefix));
            Some((page, is_whole))
        })
    }

    /// All documents of a page.
    fn all(&self, page: &Page) -> Arc<[KeyedDocument]> {
        page.all(|page| self.unpack(page))
    }

    /// The packed documents of a page.
    fn unpack(&self, page: &Page) -> Arc<[KeyedDocument]> {
        if let Some(documents) = self.unpacked.get(&page.number) {
            return documents;
        }
        let documents = page.packed();
        self.unpacked.insert(page.number, Arc::clone(&documents));
        documents
    }
}

impl fmt::Debug for Documents {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Documents")
            .field("len", &self.len)
            .field("pages", &self.pages.len())
            .finish()
    }
}
