//! Certificates from an authority by ACME (RFC 8555): those that were requested are ordered, and
//! renewed before they expire.
//!
//! The node that leads does it (`issuer`). An authority validates a host name by asking for it
//! wherever it leads to, so any node may be asked, and answers from the catalog (`validation`).

mod account;
mod authority;
mod client;
mod failure;
mod issuer;
mod order;
mod renewal_info;
mod schedule;
mod validation;

use std::cell::Cell;

use turnpike_catalog::Catalog;
use turnpike_cluster::Cluster;
use turnpike_observe::clock::Clock;

use account::Registrar;
use issuer::Issuer;
use turnpike_observe::tasks;

pub use authority::{Authority, ExternalAccount};
pub(super) use validation::{PROTOCOL, answer, is_validation, settings};

/// Has this node get the cluster's certificates while it leads.
pub(super) fn start(authority: Authority, cluster: &Cluster, catalog: &Catalog, clock: &Clock) {
    let registrar = Registrar::new(authority, catalog.clone());
    let (cluster, catalog, clock) = (cluster.clone(), catalog.clone(), clock.clone());
    let issuer = Issuer { registrar, cluster, catalog, clock, checks_resume: Cell::new(0) };
    tasks::spawn_local(issuer.run());
}
