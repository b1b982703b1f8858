//! The releases that an upgrade can start from.

/// A release, as far as upgrades differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Release {
    /// 0.1.0 or 0.2.0. Both report the version 0.1.0.
    V0_2,
    /// 0.3.0.
    V0_3,
    /// 0.4.0.
    V0_4,
    /// This release, or a later one.
    Current,
}

impl Release {
    /// The release with a version number such as `0.3.0`.
    pub fn of(version: &str) -> Self {
        match version.split('.').collect::<Vec<_>>()[..] {
            ["0", "1" | "2", ..] => Self::V0_2,
            ["0", "3", ..] => Self::V0_3,
            ["0", "4", ..] => Self::V0_4,
            _ => Self::Current,
        }
    }
}
