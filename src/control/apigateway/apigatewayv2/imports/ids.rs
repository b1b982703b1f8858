//! The parts of a reimported API keep the ids of those that they replace.

use std::collections::BTreeMap;

use turnpike_model::http::{Integration, Snapshot, SnapshotIntegration};
use turnpike_model::id::IntegrationId;

/// Routes are recognized by their keys, authorizers and models by their names, integrations by their
/// routes or else by their settings.
pub(super) fn keep(before: &Snapshot, after: &mut Snapshot) {
    for model in &mut after.models {
        if let Some(old) = before.models.iter().find(|old| old.name == model.name) {
            model.id = old.id.clone();
        }
    }
    let mut authorizers = BTreeMap::new();
    for new in &mut after.authorizers {
        if let Some(old) = before.authorizers.iter().find(|old| old.name == new.name) {
            authorizers.insert(std::mem::replace(&mut new.id, old.id.clone()), &old.id);
        }
    }
    let integrations = replaced(before, after);
    for new in &mut after.integrations {
        let Some(old) = integrations.get(&new.integration.id) else { continue };
        new.integration = in_place_of(&old.integration, &new.integration);
        for response in &mut new.responses {
            if let Some(old) = old.responses.iter().find(|old| old.key == response.key) {
                response.id = old.id.clone();
            }
        }
    }
    for route in after.routes.iter_mut().map(|found| &mut found.route) {
        if let Some(old) = before.routes.iter().find(|old| old.route.key == route.key) {
            (route.id, route.is_managed) = (old.route.id.clone(), old.route.is_managed);
        }
        if let Some(&old) = route.authorizer.as_ref().and_then(|id| authorizers.get(id)) {
            route.authorizer = Some(old.clone());
        }
        if let Some(old) = route.target.as_ref().and_then(|id| integrations.get(id)) {
            route.target = Some(old.integration.id.clone());
        }
    }
}

/// New integrations' ids, each with the integration that it replaces; none is replaced twice.
fn replaced<'a>(
    before: &'a Snapshot,
    after: &Snapshot,
) -> BTreeMap<IntegrationId, &'a SnapshotIntegration> {
    let mut free: Vec<_> = before.integrations.iter().collect();
    let mut pairs = BTreeMap::new();
    let mut pair = |new: &IntegrationId, fits: &dyn Fn(&Integration) -> bool| {
        if !pairs.contains_key(new)
            && let Some(at) = free.iter().position(|old| fits(&old.integration))
        {
            pairs.insert(new.clone(), free.remove(at));
        }
    };
    for new in &after.routes {
        let old = before.routes.iter().find(|old| old.route.key == new.route.key);
        if let (Some(old), Some(target)) = (old, &new.route.target) {
            pair(target, &|integration| old.route.target.as_ref() == Some(&integration.id));
        }
    }
    for new in after.integrations.iter().map(|found| &found.integration) {
        pair(&new.id, &|old| old.uri == new.uri && *old == in_place_of(old, new));
    }
    pairs
}

fn in_place_of(old: &Integration, new: &Integration) -> Integration {
    Integration { id: old.id.clone(), is_managed: old.is_managed, ..new.clone() }
}
