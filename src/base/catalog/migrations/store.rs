//! Stores the conversions, and prepares the restore of a backup that needs them.

use turnpike_cluster::Condition;
use turnpike_cluster::backup::RestoreError;

use super::evidence::scan;
use super::{Converted, Evidence, LEVEL, Origins, Progress, is_convertible, kinds, usage};
use crate::{Catalog, Document, Documents, Edit, Error, Stored, beyond_budget, keys};
use turnpike_model::throttling::Throttling;

/// Maximum number of documents that one commit examines, and the size from which it takes no more.
const BATCH_DOCUMENTS: usize = 200;
const BATCH_BYTES: usize = 1 << 20;

impl Catalog {
    /// Stores what is due. The leader calls this regularly, and it returns at once if nothing is.
    pub async fn store_migration(&self) -> Result<(), Error> {
        let progress = self.get(&keys::migration_progress::<Progress>())?;
        if progress.as_ref().is_some_and(|found| found.value.is_finished()) {
            return Ok(());
        }
        // Unfinished progress in an empty cluster announces a restore. The order of these checks
        // ensures that the restore has both begun and ended.
        let awaits_restore = progress.is_some()
            && !matches!(
                self.cluster.can_restore(keys::is_kept).await,
                Err(RestoreError::NotEmpty { .. })
            );
        if awaits_restore || self.cluster.restoring().is_some() {
            return Ok(());
        }
        let result = beyond_budget(async {
            self.store_origins().await?;
            if self.cluster.recorded_level() >= LEVEL {
                usage::store(self).await?;
                self.store_conversions(progress).await?;
            }
            Ok(())
        });
        match result.await {
            // A call has changed a document meanwhile. The next turn continues from there.
            Err(Error::Conflict { .. }) => Ok(()),
            result => result,
        }
    }

    /// Stores this node's conclusion, unless there is one. The evidence changes with every call, and
    /// expires, so a node does that before it accepts a call.
    pub async fn store_origins(&self) -> Result<(), Error> {
        let assumed = self.origins.assumed.lock().clone();
        // A restore and the last conversion both leave progress, and make the conclusion obsolete.
        let is_due = |all: &Documents<'_>| {
            !all.exists(&keys::origins::<Origins>())
                && !all.exists(&keys::migration_progress::<Progress>())
        };
        let Some(origins) = assumed.filter(|_| self.read(is_due)) else { return Ok(()) };
        match self.commit(Edit::new().create(&keys::origins(), &*origins)).await {
            // Another node's conclusion is as good.
            Ok(_) | Err(Error::Conflict { .. }) => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn store_conversions(&self, mut progress: Option<Stored<Progress>>) -> Result<(), Error> {
        let (cluster, known) =
            (self.cluster.clone(), progress.clone().map(|it| it.value).unwrap_or_default());
        let find = tokio::task::spawn_blocking(move || {
            let mut keys = Vec::new();
            for prefix in kinds::PREFIXES {
                scan(&cluster, prefix, |key, stored| {
                    keys.extend(
                        (is_convertible(key, stored) && !known.covers(key)).then(|| key.to_owned()),
                    );
                });
            }
            keys
        });
        let Ok(mut remaining) = find.await else { return Ok(()) };
        if !remaining.is_empty() {
            tracing::info!(
                documents = remaining.len(),
                "storing the documents in this release's format"
            );
        }
        loop {
            let catalog = self.clone();
            let convert = move || (catalog.convert_batch(&mut remaining), remaining);
            let Ok((batch, rest)) = tokio::task::spawn_blocking(convert).await else {
                return Ok(());
            };
            let (Batch { mut edit, first_key, logs }, is_last) = (batch, rest.is_empty());
            if is_last {
                edit = edit.discard(&keys::origins::<Origins>());
                if !self.read(|documents| documents.exists(&keys::throttling())) {
                    edit = edit.create(&keys::throttling(), &Throttling::default());
                }
            }
            let next =
                Progress { converted_from: Some(if is_last { String::new() } else { first_key }) };
            let edit =
                edit.upsert(&keys::migration_progress::<Progress>(), progress.as_ref(), &next);
            let revision = self.transact(edit.into_transaction()?).await?;
            for (key, change, part) in logs {
                tracing::info!(key, change, part, "converted a document");
            }
            if is_last {
                return Ok(());
            }
            (progress, remaining) = (Some(Stored { revision, value: next }), rest);
        }
    }

    /// Converts the documents with the last of the `remaining` keys, and removes those keys.
    fn convert_batch(&self, remaining: &mut Vec<String>) -> Batch {
        let (mut batch, mut size) = (Batch::default(), 0);
        for _ in 0..BATCH_DOCUMENTS {
            let Some(key) = remaining.pop_if(|_| size < BATCH_BYTES) else { break };
            let found = self.read(|all| {
                let stored = all.view.get(&key)?;
                Some((all.conversion(&key, &stored.value)?, stored))
            });
            if let Some((conversion, stored)) = found {
                match conversion.apply(&stored.value) {
                    Ok(Converted { bytes: None, .. }) => {}
                    Ok(Converted { bytes: Some(bytes), changes }) => {
                        size += bytes.len();
                        let edit =
                            batch.edit.when(Condition::Revision(key.clone(), stored.revision));
                        batch.edit = edit.set_encoded(&key, Some(bytes));
                        batch.logs.extend(
                            changes
                                .into_iter()
                                .map(|(change, part)| (key.clone(), change.name, part)),
                        );
                    }
                    // No release can read the document, so it must not hold up the others.
                    Err(error) => {
                        tracing::error!(key, %error, "failed to convert a damaged document")
                    }
                }
            }
            batch.first_key = key;
        }
        batch
    }

    /// Makes the cluster convert the documents of a backup that is about to be restored. Returns the
    /// number of the backup's documents that this has copied.
    pub async fn adopt_migration(&self, backup: &Evidence) -> Result<u64, Error> {
        let progress = backup.migration().progress;
        if progress.converted_from.is_some() && self.cluster.recorded_level() < LEVEL {
            return Err(Error::Invalid(
                "The backup needs release 0.6.0 on all members. Nothing was restored. Upgrade or \
                 remove the other members, and try again."
                    .to_owned(),
            ));
        }
        if self.cluster.restoring().is_none() {
            let origins = backup.origins().and_then(|origins| origins.encode().ok());
            let edit = Edit::new().set_encoded(keys::origins::<Origins>().as_str(), origins);
            self.commit(edit.put(&keys::migration_progress::<Progress>(), &progress)).await?;
        } else if self.read(|documents| *documents.migration() != backup.migration()) {
            // An interrupted restore blocks all other changes, so its conversions would apply.
            return Err(Error::Invalid(
                "The restore of a backup from another release was interrupted. Nothing was restored. \
                 Restore that backup again, or start a new cluster with empty data directories."
                    .to_owned(),
            ));
        }
        Ok(backup.own_documents())
    }
}

/// The conversions for one commit.
#[derive(Default)]
struct Batch {
    edit: Edit,
    /// The least key that was examined.
    first_key: String,
    /// The key, the name of the change, and the changed part.
    logs: Vec<(String, &'static str, String)>,
}
