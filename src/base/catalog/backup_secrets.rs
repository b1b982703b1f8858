//! Checks whether this cluster could use the secrets of a backup, before the backup is restored.
//!
//! A backup does not identify the cluster secret, so the check tries to decrypt its documents. That
//! works for the backups of every release.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{Read, Seek};

use turnpike_cluster::backup::{self, FrameError};

use super::{Catalog, Document, Sealed, keys, sealed};
use turnpike_model::rest::{ApiKey, SealedValue};

/// The reasons why this cluster cannot use some secrets of a backup.
#[derive(Debug, Default, PartialEq)]
pub struct SecretMismatch {
    /// Whether the backup depends on a different cluster secret.
    pub has_different_secret: bool,
    /// The IDs of the encryption keys that the backup needs and this node does not have.
    pub missing_keys: BTreeSet<String>,
}

/// The results of one pass over a backup.
#[derive(Default)]
struct Survey {
    has_different_secret: bool,
    /// The backup's data keys, by ID.
    data_keys: BTreeMap<String, Sealed>,
    /// The IDs of the data keys that restored secrets need.
    needed: BTreeSet<String>,
    /// The value of one API key that is encrypted with a data key.
    api_key: Option<SealedValue>,
    /// The inherited keys, if the secret of the backup's cluster was rotated.
    inherited: Option<Sealed>,
}

impl Catalog {
    /// Verifies a backup and tests its secrets. Blocks while it reads the whole file.
    pub fn check_backup(
        &self,
        file: &mut (impl Read + Seek),
    ) -> Result<SecretMismatch, backup::Error> {
        let mut survey = Survey::default();
        file.rewind().map_err(FrameError::Read)?;
        backup::inspect(&mut *file, |key, value| self.survey(&mut survey, key, value))?;
        let Survey { mut has_different_secret, data_keys, needed, api_key, inherited } = survey;
        let wrapped = needed.iter().filter_map(|id| data_keys.get(id));
        let locked = wrapped.filter(|wrapped| self.unwrapped(wrapped).is_none());
        let missing_keys = locked.filter_map(|wrapped| Some(wrapped.key()?.to_owned())).collect();
        // API keys are looked up by a hash that depends on the cluster secret, even if an
        // encryption key protects their values.
        let value = api_key.and_then(|value| {
            let key = self.unwrapped(data_keys.get(value.data_key.as_ref()?)?)?;
            sealed::decrypt(&key, &value.bytes)
        });
        if let Some(inherited) = inherited {
            // These keys open everything that the backup's own cluster secret does not.
            let depends_on_them = has_different_secret || value.is_some();
            has_different_secret = depends_on_them && !self.opens_inherited(&inherited);
        } else if let Some(value) = value {
            let (claim, mut is_found) = (keys::api_key_by_value(&self.fingerprint(&value)), false);
            file.rewind().map_err(FrameError::Read)?;
            backup::inspect(file, |key, _| is_found |= key == claim.as_str())?;
            has_different_secret |= !is_found;
        }
        Ok(SecretMismatch { has_different_secret, missing_keys })
    }

    fn survey(&self, survey: &mut Survey, key: &str, value: &[u8]) {
        if let Some(id) = key.strip_prefix(keys::data_keys().as_str()) {
            survey.data_keys.extend(Sealed::decode(value).map(|wrapped| (id.to_owned(), wrapped)));
        } else if key == keys::inherited_keys().as_str() {
            survey.inherited = Sealed::decode(value).ok();
        } else if keys::sealed(key).is_some()
            && let Ok(secret) = Sealed::decode(value)
        {
            match secret.key() {
                // The cluster keeps its own, so nothing becomes unreadable.
                _ if keys::is_own(key) => {}
                None => survey.has_different_secret |= self.unseal(&secret).is_none(),
                Some(id) => survey.needed.extend([id.to_owned()]),
            }
        } else if keys::parse_api_key(key).is_some()
            && let Ok(ApiKey { value, .. }) = ApiKey::decode(value)
        {
            match &value.data_key {
                None => survey.has_different_secret |= self.unseal_value(&value).is_none(),
                Some(id) => {
                    survey.needed.insert(id.clone());
                    survey.api_key = Some(value);
                }
            }
        }
    }
}
