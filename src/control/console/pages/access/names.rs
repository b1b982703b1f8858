//! The names of the users behind access keys, for the histories of stages and rollouts.

use std::collections::BTreeMap;

use crate::pages::prelude::*;

/// Maximum number of access keys that are looked up for one page.
const MAX_KEYS: usize = 20;

/// Rewrites a member of each row from `ACCESS-KEY, program` to `user (program)`. The member stays
/// unchanged if the key is temporary or deleted, or if the signed-in user may not look it up.
pub(crate) async fn resolve(visit: &Visit, rows: &mut [Value], member: &str) {
    let own = (visit.login.access_key_id.clone(), Some(visit.login.name.clone()));
    let mut names = BTreeMap::from([own]);
    for row in rows {
        let by = row.text(member);
        let Some((key, program)) = by.split_once(", ") else { continue };
        if !names.contains_key(key) && names.len() < MAX_KEYS {
            let found = visit.call("iam GetAccessKeyLastUsed", json!({"AccessKeyId": key})).await;
            names.insert(key.to_owned(), found.ok().map(|it| it.text("UserName")));
        }
        if let Some(Some(name)) = names.get(key) {
            let program = program.split('/').next().unwrap_or_default();
            row[member] = format!("{name} ({})", program.trim_start_matches("turnpike-")).into();
        }
    }
}
