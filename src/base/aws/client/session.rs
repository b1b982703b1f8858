//! Credentials, temporary or not, with the signing keys derived from them.

use std::fmt;
use std::sync::Arc;

use arc_swap::ArcSwap;

use turnpike_identity::sigv4::SigningKey;

/// Maximum number of cached signing keys. There is one for each day, region and service; the oldest
/// are dropped first.
const MAX_SIGNING_KEYS: usize = 64;

/// An access key with its secret.
pub struct Session {
    /// The access key ID.
    pub access_key_id: String,
    /// The secret access key.
    pub secret_access_key: String,
    /// The session token of temporary credentials.
    pub token: Option<String>,
    /// Time of expiry in seconds since 1970, if they expire.
    pub expires: Option<i64>,
    /// Whether it goes on being used after its expiry while its source can't renew it.
    pub(super) outlasts: bool,
    keys: ArcSwap<Vec<Arc<SigningKey>>>,
}

impl fmt::Debug for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = f.debug_struct("Session");
        shown
            .field("access_key_id", &self.access_key_id)
            .field("expires", &self.expires)
            .finish_non_exhaustive()
    }
}

impl Session {
    /// Credentials with these parts. `expires` is in seconds since 1970.
    pub fn new(
        access_key_id: impl Into<String>,
        secret_access_key: impl Into<String>,
        token: Option<String>,
        expires: Option<i64>,
    ) -> Self {
        Self {
            access_key_id: access_key_id.into(),
            secret_access_key: secret_access_key.into(),
            token: token.filter(|token| !token.is_empty()),
            expires,
            outlasts: false,
            keys: ArcSwap::default(),
        }
    }

    /// The same, to be used after its expiry while its source can't renew it.
    pub(super) fn outlasting(self) -> Self {
        Self { outlasts: true, ..self }
    }

    /// Today's signing key for a service in a region; derived once a day.
    pub(super) fn key(&self, now: i64, region: &str, service: &str) -> Arc<SigningKey> {
        if let Some(known) =
            self.keys.load().iter().rev().find(|key| key.is_for(now, region, service))
        {
            return Arc::clone(known);
        }
        let key = Arc::new(SigningKey::new(&self.secret_access_key, now, region, service));
        self.keys.rcu(|keys| {
            let forgotten = (keys.len() + 1).saturating_sub(MAX_SIGNING_KEYS);
            keys.iter().skip(forgotten).chain([&key]).cloned().collect::<Vec<_>>()
        });
        key
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signing_keys_are_made_once_and_are_few() {
        let session = Session::new("AKID", "secret", None, None);
        let first = session.key(0, "us-east-1", "s3");
        assert!(Arc::ptr_eq(&first, &session.key(86_399, "us-east-1", "s3")), "the same day");
        assert!(!Arc::ptr_eq(&first, &session.key(86_400, "us-east-1", "s3")), "the next day");
        assert!(!Arc::ptr_eq(&first, &session.key(0, "us-east-2", "s3")));
        for day in 0..200 {
            session.key(day * 86_400, "us-east-1", "sqs");
        }
        assert_eq!(session.keys.load().len(), MAX_SIGNING_KEYS);
        assert!(!format!("{session:?}").contains("secret"));
    }
}
