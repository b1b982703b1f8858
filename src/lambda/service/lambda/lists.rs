//! Pages of Lambda's lists: `Marker` and `MaxItems`.

use super::errors;
use turnpike_control::wire::{self, Call, Error};

/// Maximum number of items of a page, whatever the caller asks for.
const MAX: usize = 50;

/// Which part of a list is asked for.
pub(super) struct Page(wire::Page);

impl Page {
    /// Reads `MaxItems` and `Marker`. A page has at most `MAX` entries, however many are asked for.
    pub(super) fn read(call: &Call) -> Result<Self, Error> {
        let limit = match call.parameter("MaxItems").map(|text| text.parse::<i64>()) {
            None => MAX,
            Some(Ok(number)) => usize::try_from(number).unwrap_or(MAX).clamp(1, MAX),
            Some(Err(_)) => {
                return Err(Error::serialization("MaxItems can not be converted to an Integer"));
            }
        };
        let page = wire::Page::behind(call.non_empty("Marker").as_deref(), limit);
        page.map(Self).ok_or_else(|| errors::invalid("Invalid Marker"))
    }

    /// Takes the page out of all items, which are in the order of their positions; and the marker
    /// of the next one.
    pub(super) fn take<T>(
        &self,
        items: Vec<T>,
        position: impl Fn(&T) -> String,
    ) -> (Vec<T>, Option<String>) {
        self.0.take_keyed(items.into_iter().map(|item| (position(&item), item)).collect())
    }
}
