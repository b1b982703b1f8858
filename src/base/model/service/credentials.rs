//! The credentials of an API's backends. They are no part of a deployment, so that a rollback keeps a
//! rotation. Each belongs to the servers and the route for which it was given, because a route's own
//! credential may have more rights than the API's.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The value of a secret header. The type has no `Debug`, so that no log can show it.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct BackendSecret {
    /// The origins of the servers that may get it; `None` for all backends of an imported API.
    pub origins: Option<BTreeSet<String>>,
    /// The header's name in lowercase; `None` for the header that an imported API's tag names.
    pub header: Option<String>,
    /// The [`credential_owner`](super::ServiceRoute::credential_owner) of the routes that send it.
    pub owner: String,
    /// The header's value.
    pub value: String,
}

/// The credentials of an API. The first one that fits a server is used.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct BackendSecrets(pub Vec<BackendSecret>);

impl BackendSecrets {
    /// The value that a server gets in a header.
    pub fn find(&self, owner: &str, origin: &str, header: &str) -> Option<&str> {
        let found = self.0.iter().find(|it| {
            it.owner == owner
                && it.origins.as_ref().is_none_or(|known| known.contains(origin))
                && it.header.as_ref().is_none_or(|known| known == header)
        });
        Some(&found?.value)
    }

    /// Adds the `earlier` values that these do not replace, if `is_used` accepts their owner and origin.
    pub fn keep(&mut self, earlier: &Self, is_used: impl Fn(&str, &str) -> bool) {
        for mut old in earlier.0.iter().cloned() {
            let (Some(origins), Some(header)) = (&mut old.origins, &old.header) else { continue };
            origins.retain(|it| {
                is_used(&old.owner, it) && self.find(&old.owner, it, header).is_none()
            });
            self.0.extend((!origins.is_empty()).then_some(old));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// In `AB=1/x`, A and B are servers, 1 is the value, and x is the route, if there is one.
    fn read(file: &str) -> BackendSecrets {
        let all = file.split(' ').filter_map(|it| it.split_once('=')).map(|(servers, rest)| {
            let (value, owner) = rest.split_once('/').unwrap_or((rest, ""));
            let origins = Some(servers.chars().map(String::from).collect());
            BackendSecret {
                origins,
                header: Some("h".into()),
                owner: owner.into(),
                value: value.into(),
            }
        });
        BackendSecrets(all.collect())
    }

    #[test]
    fn a_rotation_reaches_only_its_own_servers_and_routes() {
        for (files, expected) in [
            (&["AB=1", "A=2"][..], "A=2 B=1"),
            (&["AB=1", "AC=2", "AD=3"], "A=3 B=1 C=2 D=3"),
            (&["AB=1", "A=2", "B=3"], "A=2 B=3"),
            (&["AB=1", "B=1 A=9/x"], "A=1 A=9/x B=1"),
            (&["A=1", "C=2 A=9/x"], "A=1 A=9/x C=2"),
            (&["AB=1 A=9/x", "A=2"], "A=2 A=9/x B=1"),
            (&["AB=1 AC=9/x", "AD=2 A=8/x"], "A=2 A=8/x B=1 C=9/x D=2"),
            (&["A=9/x", "A=8/y"], "A=8/y A=9/x"),
        ] {
            let stored = files.iter().fold(BackendSecrets::default(), |earlier, file| {
                let mut all = read(file);
                all.keep(&earlier, |_, _| true);
                all
            });
            let mut sent = BTreeSet::new();
            for (owner, suffix) in [("", ""), ("x", "/x"), ("y", "/y")] {
                let found = |it| Some(format!("{it}={}{suffix}", stored.find(owner, it, "h")?));
                sent.extend(["A", "B", "C", "D"].into_iter().filter_map(found));
            }
            assert_eq!(Vec::from_iter(sent).join(" "), expected, "{files:?}");
        }
    }
}
