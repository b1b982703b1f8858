//! Keys and prefixes with the type of their documents, and the escaping of their components.

use std::fmt;
use std::marker::PhantomData;

/// Declares functions that build a key or a prefix from a pattern. Each argument is escaped, so it
/// stays one component.
macro_rules! keys {
    ($(
        $(#[$doc:meta])+
        $name:ident $(<$generic:ident>)? ($($argument:ident: $kind:ty),*) -> $key:ty = $pattern:literal;
    )+) => {$(
        $(#[$doc])+
        pub fn $name $(<$generic>)? ($($argument: $kind),*) -> $key {
            <$key>::new(format!($pattern $(, $argument = $crate::keys::part($argument))*))
        }
    )+};
}
pub(super) use keys;

/// The key of one document of type `T`.
pub struct Key<T> {
    text: String,
    kind: PhantomData<fn() -> T>,
}

/// The common prefix of the keys of some documents of type `T`.
pub struct Prefix<T> {
    text: String,
    kind: PhantomData<fn() -> T>,
}

/// A component of a key, with slashes escaped so that it stays one component. Different names have
/// different escaped forms.
pub(super) struct Part<'a>(&'a str);

impl fmt::Display for Part<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut rest = self.0;
        while let Some(at) = rest.bytes().position(|byte| matches!(byte, b'/' | b'%')) {
            let (before, from) = rest.split_at(at);
            f.write_str(before)?;
            // A percent sign is escaped only where it would otherwise be read as an escape.
            f.write_str(match from {
                _ if from.starts_with('/') => "%2F",
                _ if from.starts_with("%2F") || from.starts_with("%25") => "%25",
                _ => "%",
            })?;
            rest = &from[1..];
        }
        f.write_str(rest)
    }
}

pub(super) fn part(text: &(impl AsRef<str> + ?Sized)) -> Part<'_> {
    Part(text.as_ref())
}

impl<T> Key<T> {
    pub(super) fn new(text: String) -> Self {
        Self { text, kind: PhantomData }
    }

    /// The key's text in the store.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl<T> Prefix<T> {
    pub(super) fn new(text: String) -> Self {
        Self { text, kind: PhantomData }
    }

    /// The prefix's text in the store.
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl<T> fmt::Debug for Key<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The component for a base path: a base path may be empty, a component may not.
pub(super) fn named(base_path: &str) -> &str {
    if base_path.is_empty() { "(none)" } else { base_path }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_names_have_the_same_key() {
        for (name, expected) in [
            ("a", "a"),
            ("a/b", "a%2Fb"),
            ("a%2Fb", "a%252Fb"),
            ("a%252Fb", "a%25252Fb"),
            ("a%2fb 5%", "a%2fb 5%"),
            ("%/%%2F%", "%%2F%%252F%"),
            ("é/é", "é%2Fé"),
        ] {
            assert_eq!(part(name).to_string(), expected);
        }
    }
}
