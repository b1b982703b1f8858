//! The pools of services. Their files decide everything except which targets are drained.

use super::Target;
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::balancer::{self, TargetGroup};

impl Target<'_> {
    /// Fails if a target group is a service's pool.
    pub(super) fn refuse_owned(&self, group: &TargetGroup) -> Result<(), Error> {
        let api =
            group.owner.as_ref().map(|it| self.catalog.get(&keys::api(&it.api))).transpose()?;
        let owner = api.flatten().and_then(|it| it.value.owner());
        owner.map_or(Ok(()), |it| Err(Error::told(400, "OperationNotPermitted", it.refusal())))
    }

    /// Rejects any change of a service's pool but draining a target or bringing it back. Returns the same
    /// change for the service's other pools, so that a rollout or a rollback does not undo it.
    pub(super) fn drain_in_service(
        &self,
        before: &TargetGroup,
        after: &TargetGroup,
    ) -> Result<Edit, Error> {
        let Some(owner) = &after.owner else { return Ok(Edit::new()) };
        let place = |it: &balancer::Target| (it.id.clone(), it.port);
        let settings = TargetGroup { targets: before.targets.clone(), ..after.clone() };
        if settings != *before || after.targets.iter().any(|it| !owner.listed.contains(&place(it)))
        {
            self.refuse_owned(after)?;
        }
        let changed: Vec<_> =
            after.targets.iter().filter(|it| !before.targets.contains(it)).collect();
        let mut edit = Edit::new();
        for other in self
            .catalog
            .pick_all(&keys::target_groups())
            .iter()
            .filter(|it| it.mentions(owner.api.as_str()))
        {
            let key = keys::target_group(other.name());
            let Some(found) = self.catalog.get(&key)?.filter(|it| it.value.arn != after.arn) else {
                continue;
            };
            let Some(own) = found.value.owner.as_ref().filter(|it| it.api == owner.api) else {
                continue;
            };
            let mut group = found.value.clone();
            for target in changed.iter().filter(|it| own.listed.contains(&place(it))) {
                group.targets.retain(|it| place(it) != place(target));
                group.targets.push((*target).clone());
            }
            edit = edit.update(&key, &found, &group);
        }
        Ok(edit)
    }
}
