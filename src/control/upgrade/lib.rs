//! Behavior versions of older APIs, and the upgrade check.
//!
//! [`Evidence`] determines the behavior versions of the APIs that earlier releases created. [`check`]
//! lists what will behave differently. Both read plain documents, so a backup gives the same results
//! as a running node.

mod actions;
mod backends;
mod budget;
mod document_memory;
mod evidence;
mod findings;
mod guards;
mod holders;
mod inventory;
mod members;
mod nodes;
mod operator_settings;
mod permissions;
mod plans;
mod portals;
mod release;
mod roles;
mod served;
mod settings;
mod skipping;
mod stages;
mod statements;
mod stopped;
mod versions;

pub use evidence::Evidence;
pub use findings::{Finding, Severity, Subject};
pub use inventory::Inventory;
pub use members::MemberProblems;
pub use nodes::{CatalogBudget, NodeSettings};
pub use release::Release;
pub use stopped::Outbound;
pub use versions::affected_routes;

use findings::Findings;
use turnpike_model::rest::behavior::Origins;

/// Lists what behaves differently after an upgrade from `release`, in the order of harm. `origins`
/// are the behavior versions that the upgraded cluster will have.
pub async fn check(
    inventory: &Inventory,
    origins: &Origins,
    release: Release,
    nodes: &NodeSettings,
    members: &MemberProblems,
) -> std::io::Result<Vec<Finding>> {
    let mut findings = Findings::default();
    versions::check(inventory, origins, release, &mut findings)?;
    settings::check(inventory, release, &mut findings)?;
    members::check(members, release, &mut findings);
    if release < Release::V0_3 {
        stopped::check(inventory, &nodes.outbound, &mut findings).await?;
        permissions::check(inventory, &mut findings)?;
    }
    if release == Release::V0_3 {
        backends::check(inventory, nodes, &mut findings)?;
    }
    if release < Release::V0_4 {
        skipping::check(inventory, nodes, &mut findings)?;
        budget::check(inventory, nodes.catalog_budget, &mut findings)?;
    }
    if release <= Release::V0_4 {
        guards::check(inventory, release, &mut findings)?;
        plans::check(inventory, &mut findings)?;
        operator_settings::check(inventory, release, &mut findings)?;
        portals::check(inventory, release, nodes, &mut findings)?;
        stages::check(inventory, origins, release, &mut findings)?;
        actions::check(inventory, release, nodes, &mut findings)?;
    }
    nodes::check(inventory, release, nodes, &mut findings);
    Ok(findings.sorted())
}

/// Lists the deployed APIs that worked with 0.2.0 and that a stricter default stops.
pub async fn stopped_apis(
    inventory: &Inventory,
    outbound: &Outbound,
) -> std::io::Result<Vec<Finding>> {
    let mut findings = Findings::default();
    stopped::check(inventory, outbound, &mut findings).await?;
    Ok(findings.sorted())
}
