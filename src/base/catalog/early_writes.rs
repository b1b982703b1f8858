//! Writes the contents of many new deployments ahead of the commit that uses them.
//!
//! Nothing finds such a content before a deployment names it, so the edit still takes effect as a
//! whole. Its commit stays small, and other changes pass between the parts.

use std::collections::HashSet;

use turnpike_cluster::{Change, Condition, Transaction};

use super::document::EarlyWrites;
use super::{Catalog, Edit, Error, keys};
use turnpike_model::id::lowercase_alphanumeric;

/// The size from which the contents go ahead, and at which a part ends, in bytes.
const PART: usize = 1 << 20;
/// The time after which the parts of an edit that was never committed are removed, in seconds.
const ABANDONED: i64 = 600;

impl Catalog {
    /// Like [`commit`](Self::commit), for an edit that may exceed the size of a transaction. `now` is in
    /// seconds since 1970.
    pub async fn commit_in_parts(&self, edit: Edit, now: i64) -> Result<u64, Error> {
        let mut main = edit.into_transaction()?;
        let mut early = take_early(&mut main).into_iter().peekable();
        let (mut written, mut lists) = (Ok(0), Vec::new());
        while early.peek().is_some() && written.is_ok() {
            let (mut part, mut size) = (Transaction::default(), 0);
            while let Some(change) = early.next_if(|_| size < PART) {
                size += size_of(&change);
                part.conditions.push(Condition::Absent(change.key().to_owned()));
                part.changes.push(change);
            }
            let keys = part.changes.iter().map(|it| it.key().to_owned()).collect();
            let id = lowercase_alphanumeric(16);
            let part = Edit::from_transaction(part)
                .create(&keys::early_write(&id), &EarlyWrites { written: now, keys });
            written = self.transact(part.into_transaction()?).await;
            lists.push(id);
        }
        let ended = lists.iter().map(|id| keys::early_write(id));
        let main =
            ended.fold(Edit::from_transaction(main), |edit, key| edit.require(&key).discard(&key));
        let result = if written.is_ok() { self.commit(main).await } else { written };
        if result.is_err() && !lists.is_empty() {
            // Otherwise, the leader removes them later.
            let _ = self.discard_early(|id, _| lists.iter().any(|it| it == id)).await;
        }
        result
    }

    /// Removes the parts whose node has failed before its commit.
    pub async fn discard_abandoned_parts(&self, now: i64) -> Result<(), Error> {
        self.discard_early(|_, list| now - list.written > ABANDONED).await
    }

    async fn discard_early(
        &self,
        is_chosen: impl Fn(&str, &EarlyWrites) -> bool,
    ) -> Result<(), Error> {
        for found in self.pick_all(&keys::early_writes()) {
            let (id, list) = (found.name(), found.stored()?);
            if is_chosen(id, &list.value) {
                // The commit that uses the documents removes their list, so only one of the two succeeds.
                let edit = Edit::new().delete(&keys::early_write(id), &list);
                let edit =
                    list.value.keys.iter().fold(edit, |edit, key| edit.set_encoded(key, None));
                self.transact(edit.into_transaction()?).await?;
            }
        }
        Ok(())
    }
}

fn size_of(change: &Change) -> usize {
    if let Change::Put { value, .. } = change { value.len() } else { 0 }
}

/// Takes the new contents out of a transaction, if they are large and nothing else in it covers them.
fn take_early(main: &mut Transaction) -> Vec<Change> {
    let read = main
        .conditions
        .iter()
        .filter(|it| matches!(it, Condition::Unchanged { .. }))
        .map(Condition::key);
    let removed =
        main.changes.iter().filter(|it| matches!(it, Change::DeletePrefix { .. })).map(Change::key);
    let prefixes: HashSet<_> = read.chain(removed).collect();
    let new: HashSet<_> = main
        .conditions
        .iter()
        .filter(|it| matches!(it, Condition::Absent(_)))
        .map(Condition::key)
        .collect();
    let is_early = |change: &&Change| {
        let key = change.key();
        size_of(change) > 0
            && keys::is_kept_on_disk(key)
            && new.contains(key)
            && !key.match_indices('/').any(|(at, _)| prefixes.contains(&key[..=at]))
    };
    let early = || main.changes.iter().filter(is_early);
    if early().map(size_of).sum::<usize>() < PART {
        return Vec::new();
    }
    let early: HashSet<_> = early().map(|it| it.key().to_owned()).collect();
    main.conditions.retain(|it| !early.contains(it.key()));
    main.changes.extract_if(.., |it| early.contains(it.key())).collect()
}
