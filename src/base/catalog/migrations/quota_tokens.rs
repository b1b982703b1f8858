//! The file `quota-tokens`, in which a stopping node of 0.4.0 saved the tokens that it could not return,
//! usually because its majority had stopped first. They count as used until the node returns them.
//!
//! Releases before 0.5.0 left three marks for each node in a usage document: `posted` and `leased` are
//! the numbers of its last batch and lease, and `held` is the most that it had left. Saved tokens apply
//! only while the marks are as the node saw them, and their return removes the marks. They therefore
//! never count twice: not after a late commit, a restore, or a second reading of the file.
//!
//! No job removes the marks, because it cannot know whether a node still has its file. Without the file,
//! `held` does not say how many tokens were spent, so they stay counted as used.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::Deserialize;
use time::Date;
use turnpike_cluster::{NodeId, ReleaseNumber};

use super::usage::commit_each;
use crate::usage::{Leases, date_of};
use crate::{Catalog, Documents, Edit, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Window, month};
use turnpike_model::rest::{QuotaPeriod, Usage};

const FILE: &str = "quota-tokens";
/// The first release that returns the file's tokens and saves none.
const WITHOUT_FILE: ReleaseNumber = ReleaseNumber(0, 5, 0);

/// The contents of the file.
pub struct SavedTokens {
    file: PathBuf,
    months: Vec<(MonthOfKey, Vec<Leftover>)>,
}

/// The plan, the key and the first day of one usage document.
type MonthOfKey = (UsagePlanId, ApiKeyId, Date);

/// One line of the file.
#[derive(Deserialize)]
struct Leftover {
    plan: UsagePlanId,
    key: ApiKeyId,
    /// In days since 1970.
    day: u32,
    tokens: u64,
    node: NodeId,
    /// The node's mark `posted` when it stopped.
    posted: Option<u64>,
    /// The sum of the month's grants at that time.
    granted: i64,
}

impl SavedTokens {
    /// Reads the file in a node's data directory, if there is one.
    pub fn load(data: &Path) -> Option<Self> {
        let file = data.join(FILE);
        let lines = fs::read(&file)
            .inspect_err(|error| {
                if error.kind() != io::ErrorKind::NotFound {
                    tracing::warn!(%error, ?file, "failed to read unused quota tokens");
                }
            })
            .ok()?;
        let mut months = BTreeMap::<_, Vec<_>>::new();
        // A line is incomplete if the node was killed while it wrote the file.
        for line in lines.split(|byte| *byte == b'\n').flat_map(serde_json::from_slice::<Leftover>)
        {
            let name = (line.plan.clone(), line.key.clone(), month(date_of(line.day)));
            months.entry(name).or_default().push(line);
        }
        Some(Self { file, months: months.into_iter().collect() })
    }

    /// Returns the tokens, and then deletes the file. A call that has failed can be repeated.
    pub async fn give_back(&self, catalog: &Catalog) -> Result<(), Error> {
        let node = catalog.cluster().id();
        commit_each(catalog, &self.months, |all, (name, lines)| edit(all, name, lines, node))
            .await?;
        let _ = fs::remove_file(&self.file);
        Ok(())
    }
}

/// The edit for one usage document. An unreadable document must not hold up the others, so it has none.
fn edit(
    documents: &Documents<'_>,
    (plan, key, first): &MonthOfKey,
    leftovers: &[Leftover],
    node: NodeId,
) -> Option<Edit> {
    let name = keys::usage(plan, key, *first);
    let found = documents.get(&name).ok()??;
    let leases = documents.get::<Leases>(&keys::leases(plan, key)).ok()?;
    let days = QuotaPeriod::Month.window(*first);
    let leases = leases.iter().flat_map(|it| it.value.seats.values());
    let deducted = leases.map(|lease| lease.deducted_in(days)).fold(0, i64::saturating_add);
    let usage = returned(&found.value, deducted, leftovers, node)?;
    Some(Edit::new().update(&name, &found, &usage))
}

/// A month's usage after the return of a node's leftovers; `None` if none of them applies. `deducted`
/// is the amount that its grants lack because of [leases](super::usage).
fn returned(stored: &Usage, deducted: i64, leftovers: &[Leftover], node: NodeId) -> Option<Usage> {
    // A backup has subtracted the unspent tokens already, and has removed their holders.
    mark(stored, "held", node)?;
    let marks = (node, mark(stored, "posted", node));
    let valid = Vec::from_iter(leftovers.iter().filter(|it| (it.node, it.posted) == marks));
    if valid.is_empty() {
        return None;
    }
    let stored_grants = stored.days.values().fold(0_i64, |sum, day| sum.wrapping_add(day.granted));
    let grants = stored_grants.wrapping_add(deducted);
    let mut usage = stored.clone();
    for leftover in valid {
        let day = usage.days.entry(date_of(leftover.day).day()).or_default();
        day.used = day.used.saturating_sub(leftover.tokens);
        // If `UpdateUsage` has set the remaining requests while these tokens counted as used, its
        // result must stay. Deductions change the stored grants too, but are no such decision.
        if grants != 0 && ![grants, stored_grants].contains(&leftover.granted) {
            day.granted = day.granted.saturating_sub_unsigned(leftover.tokens);
        }
    }
    usage.others.retain(|_, marks| {
        let Some(marks) = marks.as_object_mut() else { return true };
        marks.remove(&node.to_string());
        !marks.is_empty()
    });
    Some(usage)
}

fn mark(usage: &Usage, name: &str, node: NodeId) -> Option<u64> {
    usage.others.get(name)?.get(node.to_string())?.as_u64()
}

/// Whether a member that is down may still have the file, because no later release has run on it.
pub(crate) fn may_have_file(catalog: &Catalog, node: NodeId) -> bool {
    let roster = catalog.cluster().roster();
    roster.get(node).is_some_and(|it| it.is_release_assumed || it.release < WITHOUT_FILE)
}

/// Whether the usage of these keys may include unspent tokens of a member that is down.
pub(crate) fn may_hold(
    catalog: &Catalog,
    node: NodeId,
    plan: &UsagePlanId,
    keys: &[ApiKeyId],
    days: Window,
) -> bool {
    let names =
        keys.iter().flat_map(|key| days.months().map(|first| keys::usage(plan, key, first)));
    let mut months = names.filter_map(|name| catalog.get(&name).ok().flatten());
    may_have_file(catalog, node) && months.any(|it| mark(&it.value, "held", node).is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};
    use turnpike_cluster::Cluster;

    use super::*;

    /// 1 January 2027.
    const DAY: u32 = 20_819;

    fn line(node: NodeId, key: &str, posted: Option<u64>, granted: i64) -> Value {
        json!({
            "plan": "p", "key": key, "day": DAY, "tokens": 15, "node": node, "posted": posted,
            "leased": 17_456_672_733_802_227_806_u64, "granted": granted,
        })
    }

    fn usage((used, granted): (u64, i64), mut marks: Value) -> Usage {
        marks["days"] = json!({"1": {"used": used, "granted": granted}});
        from_value(marks).expect("usage")
    }

    #[test]
    fn tokens_apply_only_while_the_marks_are_as_their_node_saw_them() {
        let (held, none) = (json!({"3": 15}), json!({}));
        // The stored marks; the line's node and mark; the marks that remain.
        for (case, marks, (node, posted), rest) in [
            (
                "never posted",
                json!({"held": held, "leased": {"3": u64::MAX}}),
                (3, None),
                Some(&none),
            ),
            (
                "posted",
                json!({"held": held, "posted": {"3": u64::MAX}}),
                (3, Some(u64::MAX)),
                Some(&none),
            ),
            (
                "two holders",
                json!({"held": {"2": 4, "3": 15}}),
                (3, None),
                Some(&json!({"held": {"2": 4}})),
            ),
            ("a late commit", json!({"held": held, "posted": {"3": 8}}), (3, Some(7)), None),
            ("returned by 0.5.0", json!({"held": held, "posted": {"3": 8}}), (3, None), None),
            ("restored", json!({"leased": {"3": 1}}), (3, None), None),
            ("another node's file", json!({"held": {"2": 15, "3": 15}}), (2, None), None),
        ] {
            let lines = [from_value(line(node, "k", posted, 0)).expect("a line")];
            let result = returned(&usage((16, 0), marks), 0, &lines, 3);
            assert_eq!(result, rest.map(|marks| usage((1, 0), marks.clone())), "{case}");
            assert_eq!(result.and_then(|it| returned(&it, 0, &lines, 3)), None, "{case}");
        }
    }

    #[test]
    fn only_a_later_decision_about_the_remaining_requests_reduces_the_grant() {
        // The grants when the node stopped and now, and the part of them that is deducted now.
        for (case, (before, now, deducted), expected) in [
            ("an earlier grant", (50, 50, 0), 50),
            ("a later grant", (0, 50, 0), 35),
            ("a later grant and a deduction", (0, 40, 10), 25),
            ("a later deduction", (50, 40, 10), 40),
            ("an earlier deduction", (40, 40, 10), 40),
            ("a returned deduction", (-10, 0, 0), 0),
        ] {
            let lines = [from_value(line(3, "k", None, before)).expect("a line")];
            let result =
                returned(&usage((16, now), json!({"held": {"3": 15}})), deducted, &lines, 3);
            assert_eq!(result, Some(usage((1, expected), json!({}))), "{case}");
        }
    }

    #[tokio::test]
    async fn a_file_that_is_read_twice_is_returned_once() {
        let data = tempfile::tempdir().expect("a directory");
        let catalog = Catalog::new(Cluster::start_alone().await);
        let node = catalog.cluster().id();
        let name = keys::usage(&UsagePlanId::new("p"), &ApiKeyId::new("k"), date_of(DAY));
        let stored = usage((40, 0), json!({"held": {node.to_string(): 15}}));
        catalog.commit(Edit::new().put(&name, &stored)).await.expect("committed");
        // Two processes have saved tokens, one key is gone, and the last line is cut off.
        let (own, gone) = (line(node, "k", None, 0), line(node, "gone", None, 0));
        for _ in 0..2 {
            fs::write(data.path().join(FILE), format!("\n{own}\n{gone}\n{own}\n{{\"plan\":"))
                .expect("a file");
            let saved = SavedTokens::load(data.path()).expect("tokens");
            saved.give_back(&catalog).await.expect("returned");
            assert!(SavedTokens::load(data.path()).is_none());
            let found = catalog.get(&name).expect("usage").expect("a month");
            assert_eq!(found.value, usage((10, 0), json!({})));
        }
    }
}
