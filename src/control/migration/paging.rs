//! Follows the pages of list operations.

use std::collections::HashSet;

use anyhow::{Result, ensure};
use serde_json::Value;

use crate::side::{GATEWAY, Side};
use turnpike_mapping::query::encoded;
use turnpike_model::json::{take, text};

/// Maximum number of pages of one list.
const MAX_PAGES: usize = 100_000;

/// Reads all pages of a list. `page` gets the previous page's token, and `next` names the member
/// that has the token. A page can be empty although more pages follow.
pub(crate) async fn pages(
    next: &str,
    page: impl AsyncFn(Option<&str>) -> Result<Value>,
) -> Result<Vec<Value>> {
    let (mut all, mut seen, mut token) = (Vec::new(), HashSet::new(), None::<String>);
    loop {
        let found = page(token.as_deref()).await?;
        token = Some(text(&found[next]).to_owned()).filter(|token| !token.is_empty());
        all.push(found);
        let Some(token) = &token else { return Ok(all) };
        ensure!(
            seen.insert(token.clone()) && all.len() < MAX_PAGES,
            "the pages of a list do not end"
        );
    }
}

/// The items that pages have in `member`.
pub(crate) fn joined(pages: Vec<Value>, member: &str) -> Vec<Value> {
    let items = |mut page: Value| match take(&mut page, member) {
        Value::Array(items) => items,
        _ => Vec::new(),
    };
    pages.into_iter().flat_map(items).collect()
}

impl Side {
    /// Reads all pages of a list of API Gateway, in either version.
    pub(crate) async fn pages(&self, target: &str) -> Result<Vec<Value>> {
        let (limit, next) = match target.starts_with("/v2/") {
            true => ("maxResults=100", "nextToken"),
            false => ("limit=500", "position"),
        };
        let separator = if target.contains('?') { '&' } else { '?' };
        pages(next, async |token| {
            let token =
                token.map(|token| format!("&{next}={}", encoded(token))).unwrap_or_default();
            self.get(GATEWAY, &format!("{target}{separator}{limit}{token}")).await
        })
        .await
    }

    /// Reads all items of a list of API Gateway, in either version.
    pub(crate) async fn list(&self, target: &str) -> Result<Vec<Value>> {
        let member = if target.starts_with("/v2/") { "items" } else { "item" };
        Ok(joined(self.pages(target).await?, member))
    }
}
