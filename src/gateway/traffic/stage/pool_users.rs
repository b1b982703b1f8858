//! Finds the stages that call a declared pool.

use super::canary::Side;
use super::compiled::{CompiledIntegration, CompiledMethod, Host, TargetKind};
use super::directory::Directory;
use crate::balancers::{Balancers, Via};

impl Directory {
    /// Whether a target group remains only so that an API file's stage can be rolled back. Its targets
    /// may have been shut down on purpose.
    pub fn is_spare_pool(&self, balancers: &Balancers, group: &str) -> bool {
        balancers.is_from_file(group) && self.users_of_pool(balancers, group).is_empty()
    }

    /// The stages whose base or canary calls a load balancer that forwards to a target group, as
    /// `API/STAGE`. An integration whose host depends on the request is not found.
    pub fn users_of_pool(&self, balancers: &Balancers, group: &str) -> Vec<String> {
        let names = balancers.names_for(group);
        let is_known =
            |name: &str| names.iter().any(|it| it.eq_ignore_ascii_case(name.trim_end_matches('.')));
        let mut stages = self.stages();
        stages.retain(|stage| {
            let sides = [Side::Base, Side::Canary].into_iter();
            let mut methods = sides.flat_map(|side| stage.deployed(side).methods());
            methods.any(|method| names_in(method).into_iter().any(is_known))
        });
        let mut users: Vec<_> = stages.iter().map(|it| format!("{}/{}", it.api, it.name)).collect();
        users.sort();
        users
    }
}

/// The host names, ARNs and VPC links by which a method may reach a load balancer.
pub(super) fn names_in(method: &CompiledMethod) -> Vec<&str> {
    let mut names = Vec::new();
    let CompiledIntegration::Http(http) = &method.integration else { return names };
    if let Some(Via::Name(name)) = &http.via {
        names.push(name);
    }
    if let Host::Constant { origin, .. } = &http.host {
        names.push(&origin.host);
    }
    if let Some(TargetKind::Private(private)) = method.target().map(|target| &target.kind) {
        names.push(private.arn());
    }
    names
}
