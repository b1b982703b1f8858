//! The version number of the release that a node runs.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The major, minor and patch version of a release. Later releases compare greater.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ReleaseNumber(pub u32, pub u32, pub u32);

impl ReleaseNumber {
    /// The oldest release that may share a cluster with this one.
    pub const OLDEST_PEER: Self = Self(0, 5, 0);

    /// The release of this crate.
    pub fn own() -> Self {
        Self::parse(env!("CARGO_PKG_VERSION")).expect("Cargo's versions have three numbers")
    }

    /// Reads a version such as `0.4.0`. A suffix such as `-rc.1` is ignored.
    pub fn parse(version: &str) -> Option<Self> {
        let mut numbers = version.split(['.', '-', '+']).map(|number| number.parse().ok());
        Some(Self(numbers.next()??, numbers.next()??, numbers.next()??))
    }
}

impl fmt::Display for ReleaseNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.0, self.1, self.2)
    }
}
