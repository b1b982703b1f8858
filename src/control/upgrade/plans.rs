//! Finds the usage plans whose limits a cluster applies differently.

use std::io;

use crate::findings::{Findings, Rule, Subject};
use crate::inventory::Inventory;
use turnpike_catalog::keys;

const RATES: Rule<'_> = Rule::notice(
    "plan-rates",
    "On several nodes, a key of these plans can exceed its rate by 5%, and its burst by 5% plus three \
     requests per node. Nodes without a majority keep their share of the rate, so a long partition \
     can exceed the rate by that share.",
    "If a backend cannot take that, lower the limits.",
);
const JOURNAL: Rule<'_> = Rule::notice(
    "usage-journal",
    "Requests with a key are written to a journal in the data directory before they continue. While \
     that file system is frozen or hangs, they wait, and so do the other requests of one worker.",
    "Drain a node before you freeze its disk for a snapshot.",
);
const QUOTAS: Rule<'_> = Rule::notice(
    "withheld-quota",
    "While a node is down after a crash, 1% of each key's quota in these plans is withheld. After a \
     lost disk or a power cut, that lasts until the period ends. The remaining quota in the RateLimit \
     header omits the latest requests of other nodes.",
    "Start the node again, or set the remaining requests with UpdateUsage.",
);

pub(crate) fn check(inventory: &Inventory, findings: &mut Findings) -> io::Result<()> {
    for plan in inventory.list(&keys::usage_plans())? {
        findings.add(JOURNAL, Subject::new("usage plan", &plan.id), []);
        // One percent of a smaller quota is less than a request.
        if plan.quota.is_some_and(|quota| quota.limit >= 100) {
            findings.add(QUOTAS, Subject::new("usage plan", &plan.id), []);
        }
        let of_methods = plan.api_stages.iter().flat_map(|stage| stage.throttle.values());
        if of_methods.chain(&plan.throttle).any(|throttle| throttle.rate_limit > Some(0.0)) {
            findings.add(RATES, Subject::new("usage plan", &plan.id), []);
        }
    }
    Ok(())
}
