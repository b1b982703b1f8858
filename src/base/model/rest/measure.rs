//! The choice between requests and units for a usage plan (docs/units.md).

use super::{Strings, spelled};

/// The tag of a usage plan that names its [`Measure`].
pub const COUNTS_TAG: &str = "turnpike:counts";

spelled!(
    /// The quantity that a usage plan counts and limits.
    #[derive(Default)]
    Measure {
        /// Each admitted request counts once.
        #[default]
        Requests = "requests",
        /// Each request counts with its route's cost.
        Units = "units",
    }
);

impl Measure {
    /// The measure in the tags of a usage plan.
    pub fn of(tags: &Strings) -> Self {
        tags.get(COUNTS_TAG).and_then(|it| Self::parse(it)).unwrap_or_default()
    }

    /// The measure among the tags of a usage plan in a response.
    pub fn of_tags(tags: &serde_json::Value) -> Self {
        tags[COUNTS_TAG].as_str().and_then(Self::parse).unwrap_or_default()
    }

    /// The name of one counted item.
    pub fn noun(self) -> &'static str {
        match self {
            Self::Requests => "request",
            Self::Units => "unit",
        }
    }

    /// The name of the quantity, unless it is the default. Outputs mention only this one, so that those
    /// of plans which count requests keep their form.
    pub fn unless_default(self) -> Option<&'static str> {
        (self != Self::default()).then(|| self.as_str())
    }
}
