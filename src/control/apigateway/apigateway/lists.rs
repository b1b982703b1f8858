//! Pages of lists that may be very long: read piece by piece, so that neither a long list nor a
//! filter that leaves little of it keeps others waiting.

use super::Target;
use turnpike_catalog::{Document, Prefix, keys};
use turnpike_control::wire::{Error, Page};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::Window;
use turnpike_model::rest::{ApiKey, UsagePlan};

/// Documents that are read at a time.
const PIECE: usize = 500;

impl Target<'_> {
    /// The page that is asked for of what is directly under a prefix, and the position of the next
    /// one.
    ///
    /// `name` gives what a document's key ends with; `pick` makes an item of it, or leaves it out.
    pub(super) async fn page<T: Document, U>(
        &self,
        prefix: &Prefix<T>,
        name: impl Fn(&T) -> &str,
        mut pick: impl FnMut(T) -> Result<Option<U>, Error>,
    ) -> Result<(Vec<U>, Option<String>), Error> {
        let mut items = Items::new(Page::read(self.call)?);
        let mut after = items.page.after().map(str::to_owned);
        loop {
            let piece = self.control.catalog.read(|it| it.piece(prefix, after.as_deref(), PIECE));
            for packed in &piece {
                let document = packed.read()?;
                let name = after.insert(name(&document).to_owned());
                if !items.add(name, pick(document)?) {
                    return Ok(items.with_position());
                }
            }
            if piece.len() < PIECE {
                return Ok((items.found, None));
            }
            tokio::task::yield_now().await;
        }
    }

    /// The requested page of the keys that are in a plan, or have used it on these days.
    pub(super) async fn page_of_users(
        &self,
        plan: &UsagePlan,
        days: Window,
    ) -> Result<(Vec<ApiKeyId>, Option<String>), Error> {
        let (mut items, catalog) = (Items::new(Page::read(self.call)?), &self.control.catalog);
        let mut after = items.page.after().unwrap_or_default().to_owned();
        loop {
            let piece = catalog.read(|it| it.users_of(&plan.id, &after, PIECE));
            for key in &piece {
                let is_user = self.is_member(plan, key) || {
                    let record = catalog.read(|it| it.usage(plan, key, days))?;
                    days.days().any(|day| record.day(day).used > 0)
                };
                key.as_str().clone_into(&mut after);
                if !items.add(&after, is_user.then(|| key.clone())) {
                    return Ok(items.with_position());
                }
            }
            if piece.len() < PIECE {
                return Ok((items.found, None));
            }
            tokio::task::yield_now().await;
        }
    }

    /// The requested page of the API keys that a filter selects. Only keys whose JSON has the filter's
    /// texts are decoded.
    pub(super) async fn search_api_keys(
        &self,
        filter: &KeyFilter<'_>,
    ) -> Result<(Vec<ApiKey>, Option<String>), Error> {
        let (mut items, texts) = (Items::new(Page::read(self.call)?), filter.texts());
        let mut from = items.page.after().map_or_else(String::new, |after| format!("{after}\0"));
        loop {
            let (found, next) =
                self.control.catalog.read(|it| it.search(&keys::api_keys(), &from, &texts));
            for packed in &found {
                if !items.add(packed.name(), Some(packed.read()?).filter(|key| filter.selects(key)))
                {
                    return Ok(items.with_position());
                }
            }
            let Some(next) = next else { return Ok((items.found, None)) };
            from = next;
            tokio::task::yield_now().await;
        }
    }
}

/// The items of a page, while they are collected.
struct Items<U> {
    page: Page,
    found: Vec<U>,
    /// The name of the last item.
    last: String,
}

impl<U> Items<U> {
    fn new(page: Page) -> Self {
        Self { page, found: Vec::new(), last: String::new() }
    }

    /// Adds an item, if there is one. Returns `false` if it belongs to the next page.
    fn add(&mut self, name: &str, item: Option<U>) -> bool {
        let Some(item) = item else { return true };
        if self.found.len() == self.page.limit() {
            return false;
        }
        self.found.push(item);
        name.clone_into(&mut self.last);
        true
    }

    fn with_position(self) -> (Vec<U>, Option<String>) {
        (self.found, Some(Page::position(&self.last)))
    }
}

/// The conditions of a search for API keys.
pub(super) struct KeyFilter<'a> {
    /// The start of the name.
    pub(super) name: &'a str,
    pub(super) customer: Option<&'a str>,
    pub(super) plan: Option<&'a UsagePlanId>,
}

impl KeyFilter<'_> {
    pub(super) fn selects(&self, key: &ApiKey) -> bool {
        key.name.as_deref().unwrap_or_default().starts_with(self.name)
            && self.customer.is_none_or(|customer| key.customer_id.as_deref() == Some(customer))
            && self.plan.is_none_or(|plan| key.plans.contains(plan))
    }

    /// Texts that the JSON of every selected key contains.
    fn texts(&self) -> Vec<String> {
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        let name = (!self.name.is_empty()).then(|| {
            let mut start = format!("\"name\":{}", quoted(self.name));
            start.pop();
            start
        });
        let exact = self.customer.into_iter().chain(self.plan.map(UsagePlanId::as_str));
        name.into_iter().chain(exact.map(quoted)).collect()
    }
}
