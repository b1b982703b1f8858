//! The keys that come from the cluster secret, before and after its rotation.
//!
//! A rotation stores the *inherited keys*, encrypted with the new secret: the key of fingerprints,
//! which never changes, and the keys that encrypted secrets before. The new secret alone then opens
//! all data, in backups too. The key of tokens is not inherited, because the old secret could forge
//! them.

use turnpike_cluster::View;

use super::sealed::{self, SealingKey};
use super::{Catalog, Document, Edit, Error, Sealed, keys};
use turnpike_model::rest::ApiKey;

const SEALING: &str = "catalog/sealed/1";
const FINGERPRINT: &str = "catalog/fingerprint/1";
const INHERITED: &str = "catalog/inherited/1";
/// Maximum number of inherited keys. Secrets are encrypted again after each rotation, so the oldest
/// keys are no longer needed.
const MAX_INHERITED: usize = 64;
/// Number of documents of each kind that show which secret the data belongs to.
const SAMPLES: usize = 100;

type Key = [u8; 32];

impl Catalog {
    /// Switches the cluster to this node's next secret, which all members must have. Returns `false`
    /// if this node has no secret to switch to.
    pub async fn rotate_cluster_secret(&self) -> Result<bool, Error> {
        let edit = self.cluster.read(|view| {
            let switch = self.cluster.secret_switch(view)?;
            let derive = |label| self.cluster.derive_key_at(view, label);
            let mut inherited = self.inherited(view).unwrap_or_else(|| vec![derive(FINGERPRINT)]);
            inherited.insert(1, derive(SEALING));
            inherited.truncate(MAX_INHERITED);
            let key = SealingKey { id: None, bytes: self.next_key(INHERITED)? };
            let sealed = Sealed::encrypt(&key, inherited.as_flattened());
            Some(Edit::from_transaction(switch).put(&keys::inherited_keys(), &sealed))
        });
        let Some(edit) = edit else { return Ok(false) };
        self.commit(edit).await.map(|_| true)
    }

    /// Whether secrets may still be encrypted with the key of a former cluster secret.
    pub fn has_inherited_keys(&self) -> bool {
        self.read(|documents| documents.exists(&keys::inherited_keys()))
    }

    /// Whether stored data was written with this node's next secret. Before a rotation, that shows
    /// that the node's two secrets are swapped.
    pub fn has_data_of_next_secret(&self) -> bool {
        let labels = [SEALING, FINGERPRINT, INHERITED];
        let [Some(sealing), Some(fingerprint), Some(wrapping)] = labels.map(|it| self.next_key(it))
        else {
            return false;
        };
        let samples: Vec<_> = self.cluster.read(|view| {
            let prefixes = keys::WITH_SECRETS.iter().copied().chain(["encryption/"]);
            prefixes.flat_map(|prefix| view.scan(prefix).take(SAMPLES)).collect()
        });
        samples.iter().any(|(key, document)| {
            if keys::parse_api_key(key).is_none() {
                let opens = |it: Sealed| it.decrypt(&sealing).or(it.decrypt(&wrapping)).is_some();
                return Sealed::decode(&document.value).is_ok_and(opens);
            }
            let Ok(ApiKey { value, .. }) = ApiKey::decode(&document.value) else { return false };
            // The value may be encrypted with a data key, but its fingerprint is always there.
            let is_claimed = |text: String| {
                let claim = sealed::fingerprint(&fingerprint, text.as_bytes());
                self.read(|documents| documents.exists(&keys::api_key_by_value(&claim)))
            };
            sealed::decrypt(&sealing, &value.bytes).is_some()
                || self.unseal_value(&value).is_some_and(is_claimed)
        })
    }

    /// The key for new secrets if there is no data key.
    pub(super) fn cluster_key(&self) -> Key {
        self.cluster.derive_key(SEALING)
    }

    /// Decrypts a secret that names no data key.
    pub(super) fn open_with_cluster_keys(
        &self,
        decrypt: impl Fn(&Key) -> Option<Vec<u8>>,
    ) -> Option<Vec<u8>> {
        decrypt(&self.cluster_key()).or_else(|| {
            self.cluster.read(|view| self.inherited(view))?.iter().skip(1).find_map(&decrypt)
        })
    }

    pub(super) fn fingerprint_key(&self) -> Key {
        self.cluster.read(|view| match self.inherited(view) {
            Some(inherited) => inherited[0],
            None => self.cluster.derive_key_at(view, FINGERPRINT),
        })
    }

    /// Whether this cluster's secret opens the inherited keys of a backup.
    pub(super) fn opens_inherited(&self, sealed: &Sealed) -> bool {
        sealed.decrypt(&self.cluster.derive_key(INHERITED)).is_some()
    }

    /// The key of fingerprints, followed by the former keys of secrets, newest first. There are none
    /// before the first rotation, or if they were restored from a cluster with another secret.
    fn inherited(&self, view: &View<'_>) -> Option<Vec<Key>> {
        let sealed = Sealed::decode(&view.get(keys::inherited_keys().as_str())?.value).ok()?;
        let bytes = sealed.decrypt(&self.cluster.derive_key_at(view, INHERITED))?;
        Some(bytes.as_chunks().0.to_vec()).filter(|keys| !keys.is_empty())
    }

    fn next_key(&self, label: &str) -> Option<Key> {
        self.cluster.derive_keys(label).get(1).copied()
    }
}
