//! Secrets that are not encrypted with the current key: finding them, and encrypting them
//! again.

use std::sync::Arc;

use turnpike_cluster as cluster;

use super::{Catalog, DataKeyId, Document, Edit, Error, Key, Sealed, Stored, keys, sealed};
use turnpike_model::rest::ApiKey;

/// Number of documents that are looked at under the catalog's lock at a time, and the maximum
/// number of secrets that are encrypted again in one transaction.
const PIECE: usize = 100;
/// A piece ends with the document that brings it to this size, in bytes: templates of stacks are long.
const PIECE_BYTES: usize = 4 << 20;

/// A secret that is not encrypted with the current data key.
#[expect(clippy::large_enum_variant, reason = "at most one piece of secrets is held at a time")]
pub enum OutdatedSecret {
    /// A document that is a secret.
    Document(Key<Sealed>, Stored<Sealed>),
    /// The value of an API key.
    Value(Key<ApiKey>, Stored<ApiKey>),
}

/// A walk through all secrets, which goes on while they change.
#[derive(Default)]
pub struct SecretWalk {
    /// The part of the catalog that is looked at.
    part: usize,
    /// The last key that was looked at there.
    after: String,
}

impl Catalog {
    /// Goes on with a walk: returns the outdated ones among the next secrets, and nothing at the
    /// end. Without a data key, only a rotation of the cluster secret makes secrets outdated.
    pub fn next_outdated(
        &self,
        walk: &mut SecretWalk,
    ) -> Result<Option<Vec<OutdatedSecret>>, Error> {
        let Some(prefix) = keys::WITH_SECRETS.get(walk.part) else { return Ok(None) };
        let (current, found) = self.cluster.read(|view| {
            let next = view.scan_after(prefix, &walk.after).take(PIECE);
            let within = next.scan(0, |bytes, (key, document)| {
                let before = std::mem::replace(bytes, *bytes + document.value.len());
                (before < PIECE_BYTES).then_some((key, document))
            });
            let found: Vec<_> = within.collect();
            (view.get(keys::current_data_key().as_str()), found)
        });
        match found.last() {
            Some((key, _)) => walk.after = key.to_string(),
            None => *walk = SecretWalk { part: walk.part + 1, after: String::new() },
        }
        if current.is_none() && !self.has_inherited_keys() {
            return Ok(Some(Vec::new()));
        }
        let (place, cluster_key) = (keys::current_data_key(), self.cluster_key());
        let current =
            current.map(|it| self.decode_stored::<DataKeyId>(place.as_str(), it)).transpose()?;
        let read = |(key, document): (Arc<str>, _)| OutdatedSecret::read(self, &key, document);
        let secrets = found.into_iter().map(read).filter_map(Result::transpose);
        let is_current = |secret: &OutdatedSecret| match &current {
            Some(current) => secret.data_key() == Some(&current.value.0),
            None => secret.data_key().is_some() || secret.is_encrypted_with(&cluster_key),
        };
        let is_outdated = |secret: &Result<_, _>| !secret.as_ref().is_ok_and(is_current);
        secrets.filter(is_outdated).collect::<Result<_, _>>().map(Some)
    }

    fn decode_stored<T: Document>(
        &self,
        key: &str,
        document: cluster::Document,
    ) -> Result<Stored<T>, Error> {
        self.read(|documents| documents.encoded(key, document)).stored()
    }

    /// Whether this node can decrypt a secret.
    pub fn opens(&self, secret: &OutdatedSecret) -> bool {
        match secret {
            OutdatedSecret::Document(_, found) => self.unseal(&found.value).is_some(),
            OutdatedSecret::Value(_, found) => self.unseal_value(&found.value.value).is_some(),
        }
    }

    /// Edits that encrypt secrets with the current data key. There is none for a secret that can't
    /// be decrypted here.
    pub fn renewals(&self, secrets: &[OutdatedSecret]) -> Vec<Edit> {
        secrets.iter().filter_map(|secret| self.renewed(secret)).collect()
    }

    fn renewed(&self, secret: &OutdatedSecret) -> Option<Edit> {
        Some(match secret {
            OutdatedSecret::Document(key, found) => {
                Edit::new().update(key, found, &self.seal(&self.unseal(&found.value)?))
            }
            OutdatedSecret::Value(key, found) => {
                let value = self.seal_value(&self.unseal_value(&found.value.value)?);
                Edit::new().update(key, found, &ApiKey { value, ..found.value.clone() })
            }
        })
    }
}

impl OutdatedSecret {
    /// Reads a document, if it has a secret.
    fn read(
        catalog: &Catalog,
        key: &str,
        document: cluster::Document,
    ) -> Result<Option<Self>, Error> {
        if let Some(key) = keys::sealed(key) {
            let found = catalog.decode_stored(key.as_str(), document)?;
            return Ok(Some(Self::Document(key, found)));
        }
        let Some(id) = keys::parse_api_key(key) else { return Ok(None) };
        Ok(Some(Self::Value(keys::api_key(&id), catalog.decode_stored(key, document)?)))
    }

    fn is_encrypted_with(&self, key: &[u8; 32]) -> bool {
        match self {
            Self::Document(_, found) => found.value.decrypt(key).is_some(),
            Self::Value(_, found) => sealed::decrypt(key, &found.value.value.bytes).is_some(),
        }
    }

    fn data_key(&self) -> Option<&str> {
        match self {
            Self::Document(_, found) => found.value.key(),
            Self::Value(_, found) => found.value.value.data_key.as_deref(),
        }
    }
}

#[cfg(test)]
mod tests {
    use turnpike_cluster::Cluster;
    use turnpike_model::id::{ApiKeyId, ClientCertificateId};

    use super::*;
    use crate::{OperatorKeys, Protection};

    const ONE: &str = "one key of 32 characters or more";
    const TWO: &str = "two keys of 32 characters or more";
    const KEYS: usize = 2 * PIECE + 1;

    fn api_key(number: usize, value: turnpike_model::rest::SealedValue) -> ApiKey {
        let key = serde_json::json!({"id": format!("k{number}"), "enabled": true, "created": 1, "updated": 1});
        ApiKey { value, ..serde_json::from_value(key).expect("an API key") }
    }

    /// Numbers of secrets that are not encrypted with the data key, before they are renewed.
    async fn renew(catalog: &Catalog) -> usize {
        let (mut walk, mut count) = (SecretWalk::default(), 0);
        while let Some(outdated) = catalog.next_outdated(&mut walk).expect("readable") {
            count += outdated.len();
            let renewals = catalog.renewals(&outdated);
            catalog.commit(renewals.into_iter().collect()).await.expect("committed");
        }
        count
    }

    /// The secrets that a key derived from the cluster's secret opens.
    fn opened_by_the_clusters_secret(cluster: &Cluster) -> usize {
        let catalog = Catalog::new(cluster.clone());
        let key = cluster.derive_key("catalog/sealed/1");
        let opens = |(name, document): &(Arc<str>, cluster::Document)| {
            let secret = OutdatedSecret::read(&catalog, name, document.clone()).expect("readable");
            secret.is_some_and(|secret| secret.is_encrypted_with(&key))
        };
        cluster.read(|view| Vec::from_iter(view.scan(""))).into_iter().filter(opens).count()
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn all_secrets_move_to_the_operators_key_which_can_be_changed() {
        let cluster = Cluster::start_alone().await;
        let catalog = Catalog::new(cluster.clone());
        let keys_of = |text: &str| OperatorKeys::parse(text).expect("keys");
        let certificate = keys::client_certificate_key(&ClientCertificateId::new("c"));
        let mut edit = Edit::new()
            .create(&keys::root_credentials(), &catalog.seal(b"root"))
            .create(&certificate, &catalog.seal(b"certificate"));
        for number in 0..KEYS {
            let key = api_key(number, catalog.seal_value(&format!("value {number}")));
            edit = edit.create(&keys::api_key(&key.id), &key);
        }
        catalog.commit(edit).await.expect("committed");
        assert_eq!((renew(&catalog).await, opened_by_the_clusters_secret(&cluster)), (0, KEYS + 2));

        catalog.use_operator_keys(keys_of(ONE));
        catalog.make_data_key().await.expect("committed");
        let index = catalog.read(|documents| documents.index());
        catalog.make_data_key().await.expect("nothing to do");
        assert_eq!(catalog.read(|documents| documents.index()), index);
        assert_eq!(renew(&catalog).await, KEYS + 2);
        assert_eq!((renew(&catalog).await, opened_by_the_clusters_secret(&cluster)), (0, 0));

        // Another key opens them only after it was made the one in use.
        let id = |text: &str| keys_of(text).id().to_owned();
        for (before, now) in [(ONE, TWO), (TWO, ONE)] {
            let restarted = |text: &str| {
                let catalog = Catalog::new(cluster.clone());
                catalog.use_operator_keys(keys_of(text));
                let last = ApiKeyId::new(format!("k{}", KEYS - 1));
                let key = catalog.get(&keys::api_key(&last));
                let key = key.expect("readable").expect("an API key");
                let value = catalog.unseal_value(&key.value.value);
                (catalog.protection().expect("readable"), value)
            };
            let value = Some(format!("value {}", KEYS - 1));
            assert_eq!(restarted(now), (Protection::Locked(id(before)), None));
            let opened = (Protection::OperatorKey(id(before)), value);
            assert_eq!(restarted(&format!("{now}\n{before}")), opened);
            let other = Catalog::new(cluster.clone());
            other.use_operator_keys(keys_of(now));
            let put = Edit::new().put(&keys::root_credentials(), &other.seal(b"other"));
            assert!(matches!(other.commit(put).await, Err(Error::Unavailable(_))));
            // A node that has not needed the data key yet changes the key as well as any.
            let catalog = Catalog::new(cluster.clone());
            catalog.use_operator_keys(keys_of(before));
            catalog.use_operator_keys(keys_of(now));
            assert_eq!(catalog.wrap_data_keys().await.expect("committed"), 1);
            assert_eq!(catalog.wrap_data_keys().await.expect("nothing to do"), 0);
            assert_eq!(restarted(now), (Protection::OperatorKey(id(now)), opened.1));
            assert_eq!(restarted(before), (Protection::Locked(id(now)), None));
        }
        assert_eq!(renew(&catalog).await, 0, "a change of the operator's key touches no secret");
        cluster.stop().await;
    }
}
