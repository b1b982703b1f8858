//! Which users, groups and roles have which managed policies.

use std::collections::BTreeMap;

use super::entities::Holder;
use super::{Target, errors, limits};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members};
use turnpike_model::iam::{Group, Role, User};

/// For each managed policy that is used: the numbers of identities that it is attached to, and that
/// have it as their permissions boundary.
pub(super) type Usage = BTreeMap<String, (u32, u32)>;

impl Target<'_> {
    /// How managed policies are used.
    pub(super) fn usage(&self) -> Result<Usage, Error> {
        let mut usage = Usage::new();
        self.count::<User>(&mut usage)?;
        self.count::<Group>(&mut usage)?;
        self.count::<Role>(&mut usage)?;
        Ok(usage)
    }

    fn count<E: Holder>(&self, usage: &mut Usage) -> Result<(), Error> {
        for entity in self.all::<E>()? {
            for arn in &entity.policies().attached {
                usage.entry(arn.clone()).or_default().0 += 1;
            }
            if let Some(arn) = entity.boundary() {
                usage.entry(arn.to_owned()).or_default().1 += 1;
            }
        }
        Ok(())
    }

    /// A policy that is attached already stays so.
    pub(super) async fn attach<E: Holder>(&self) -> Output {
        let arn = self.text("PolicyArn");
        self.change_alone(|documents| {
            let found = E::named(self, documents)?;
            let required = self.require_policy(documents, arn)?;
            let required = required.ok_or_else(|| errors::not_attachable(arn))?;
            let mut entity = found.value.clone();
            let attached = &mut entity.policies_mut().attached;
            if !attached.iter().any(|known| known == arn) {
                let count = attached.len() as u64;
                limits::check(
                    count,
                    limits::ATTACHED as u64,
                    &format!("PoliciesPer{}", E::title()),
                )?;
                attached.push(arn.to_owned());
            }
            Ok(required.update(&E::key(entity.name()), &found, &entity))
        })
        .await
    }

    pub(super) async fn detach<E: Holder>(&self) -> Output {
        let arn = self.text("PolicyArn");
        self.change_entity(|entity: &mut E| {
            let attached = &mut entity.policies_mut().attached;
            let at = attached.iter().position(|known| known == arn);
            attached.remove(at.ok_or_else(|| errors::no_policy(arn))?);
            Ok(())
        })
        .await
    }

    pub(super) fn list_attached<E: Holder>(&self) -> Output {
        let entity = self.read(|documents| E::named(self, documents))?.value;
        let prefix = self.text("PathPrefix");
        let attached =
            entity.policies().attached.iter().filter(|arn| path_of(arn).starts_with(prefix));
        let shown = attached.map(|arn| {
            let name = arn.rsplit('/').next().unwrap_or_default();
            (arn.clone(), Members::new().set("PolicyName", name).set("PolicyArn", arn.as_str()))
        });
        self.paged("AttachedPolicies", shown.collect())
    }

    /// One page runs through groups, roles and users.
    pub(super) fn list_entities_for_policy(&self) -> Output {
        let arn = self.text("PolicyArn");
        let mut all = Vec::new();
        self.read(|documents| {
            let found = self.require_policy(documents, arn)?;
            found.ok_or_else(|| errors::no_policy(arn)).map(drop)
        })?;
        self.add_holders::<Group>("Group", &mut all)?;
        self.add_holders::<Role>("Role", &mut all)?;
        self.add_holders::<User>("User", &mut all)?;
        let (page, marker) = self.form.page()?.take(all, |(key, ..)| key);
        let of = |kind: &str| -> Vec<serde_json::Value> {
            let chosen = page.iter().filter(|(_, known, _)| *known == kind);
            chosen.map(|(_, _, shown)| shown.clone().into()).collect()
        };
        Ok(Some(
            Members::new()
                .set("PolicyGroups", of("Group"))
                .set("PolicyRoles", of("Role"))
                .set("PolicyUsers", of("User"))
                .set("IsTruncated", marker.is_some())
                .some("Marker", marker),
        ))
    }

    fn add_holders<E: Holder>(
        &self,
        kind: &'static str,
        all: &mut Vec<(String, &'static str, Members)>,
    ) -> Result<(), Error> {
        let arn = self.text("PolicyArn");
        if self.form.get("EntityFilter").is_some_and(|wanted| wanted != kind) {
            return Ok(());
        }
        for entity in self.below_path::<E>()? {
            let has = |wanted: &str| match wanted {
                "PermissionsBoundary" => entity.boundary() == Some(arn),
                _ => entity.policies().attached.iter().any(|known| known == arn),
            };
            let wanted = self.form.get("PolicyUsageFilter");
            let is_holder =
                wanted.map_or_else(|| has("PermissionsPolicy") || has("PermissionsBoundary"), has);
            if is_holder {
                let shown = Members::new()
                    .set(&format!("{kind}Name"), entity.name())
                    .set(&format!("{kind}Id"), entity.id());
                all.push((format!("{kind}/{}", super::users::key_of(&entity)), kind, shown));
            }
        }
        Ok(())
    }
}

/// The path in a policy's ARN.
fn path_of(arn: &str) -> &str {
    let from = arn.find(":policy/").map_or(0, |at| at + ":policy".len());
    let to = arn.rfind('/').map_or(arn.len(), |at| at + 1);
    arn.get(from..to).unwrap_or_default()
}
