//! Reads and sets the cookies of the node's own sites.

/// Finds a cookie in the values of a request's `Cookie` fields. If two cookies have the name,
/// neither counts, because another port or a sibling domain has planted one.
pub fn find<'a>(fields: impl Iterator<Item = &'a [u8]>, name: &str) -> Option<&'a str> {
    let pairs = fields.flat_map(|field| field.split(|byte| *byte == b';'));
    // Trimming Unicode spaces would let a planted name pass for one with the prefix `__Host-`.
    let pairs = pairs.filter_map(|pair| str::from_utf8(pair.trim_ascii()).ok());
    let mut found = pairs.filter_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    found.next().filter(|_| found.next().is_none())
}

/// Returns the `Set-Cookie` value for a cookie that scripts cannot read.
pub fn set(name: &str, value: &str, path: &str, seconds: i64, is_secure: bool) -> String {
    let secure = if is_secure { "; Secure" } else { "" };
    format!("{name}={value}; Path={path}; Max-Age={seconds}; HttpOnly; SameSite=Lax{secure}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_unique_cookie_with_the_exact_name_counts() {
        for (fields, expected) in [
            (["ab=2; a=1", ""], Some("1")),
            (["b=2", "c=é; a=1"], Some("1")),
            (["a=1; a=2", ""], None),
            (["a=1", "a=1"], None),
            (["\u{2000}a=1", ""], None),
        ] {
            assert_eq!(find(fields.into_iter().map(str::as_bytes), "a"), expected, "{fields:?}");
        }
    }
}
