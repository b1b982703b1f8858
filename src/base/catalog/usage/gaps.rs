//! The reasons why counts may be missing from a report.

use std::collections::BTreeSet;

use turnpike_cluster::NodeId;

/// The start of a warning about usage that may lack requests.
pub const INCOMPLETE: &str = "The usage may be incomplete";
/// Maximum number of nodes that a warning names for one reason.
const MAX_NAMED: usize = 10;

/// The nodes whose counts may be missing after all members were asked to report.
#[derive(Clone, Debug, Default)]
pub struct Gaps {
    /// The members that did not respond, and may have counts.
    pub silent: BTreeSet<NodeId>,
    /// The members that did not commit their counts in time.
    pub late: BTreeSet<NodeId>,
    /// The nodes that lost a seat, and may have had counts for the report's days.
    pub lost: BTreeSet<NodeId>,
    /// Whether this node may lack commits, because it cannot reach a majority.
    pub is_stale: bool,
}

impl Gaps {
    /// The warning for operators, unless the counts are complete.
    pub fn warning(&self) -> Option<String> {
        let groups = [
            (&self.silent, "did not respond; their latest requests are added when they return"),
            (&self.late, "did not record their latest requests in time; try again"),
            (
                &self.lost,
                "were removed or lost data; requests that they had not reported are not counted",
            ),
        ];
        let mut reasons = String::new();
        for (nodes, reason) in groups.iter().filter(|(nodes, _)| !nodes.is_empty()) {
            let named = Vec::from_iter(nodes.iter().take(MAX_NAMED));
            let more = if nodes.len() > MAX_NAMED { " and others" } else { "" };
            reasons += &format!(" Nodes {named:?}{more} {reason}.");
        }
        if self.is_stale {
            reasons += " This node cannot reach a majority; check `turnpike cluster status`.";
        }
        (!reasons.is_empty()).then(|| format!("{INCOMPLETE}.{reasons}"))
    }
}
