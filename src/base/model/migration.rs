//! The names that commands, mainly `turnpike migrate`, and nodes share.

/// The header in which a node's response to GetCallerIdentity names its release.
pub const RELEASE_HEADER: &str = "x-turnpike-release";
/// The status for a call whose rehearsal is on another node.
pub const REHEARSAL_ELSEWHERE: u16 = 421;
/// The status for a call whose rehearsal has ended.
pub const REHEARSAL_ENDED: u16 = 410;
/// The header of a call whose changes to keys the source has already reported to a portal's webhook.
pub const REPORTED_HEADER: &str = "x-amz-turnpike-reported";

/// Whether the value of a [`RELEASE_HEADER`] is the release `oldest` or a later one. Patch numbers
/// are ignored. A missing or invalid value counts as too old.
pub fn is_at_least(header: Option<&str>, oldest: &str) -> bool {
    let numbers = |release: &str| {
        let mut parts = release.split('.').map(|part| part.parse::<u32>().ok());
        Some((parts.next()??, parts.next()??))
    };
    header.and_then(numbers) >= numbers(oldest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn releases_are_compared_as_numbers() {
        for (header, expected) in [
            (Some("0.6.0"), true),
            (Some("0.10.0"), true),
            (Some("1.0.0-rc.1"), true),
            (Some("0.5.9"), false),
            (Some("new"), false),
            (None, false),
        ] {
            assert_eq!(is_at_least(header, "0.6.1"), expected, "{header:?}");
        }
    }
}
