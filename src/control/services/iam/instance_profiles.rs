//! Instance profiles. They have no effect, and are stored for the projects that declare them.

use super::entities::Entity;
use super::users::key_of;
use super::{Target, errors, limits, tags};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members, tag_list};
use turnpike_iam::new_id;
use turnpike_model::iam::{InstanceProfile, Role};

impl Target<'_> {
    pub(super) async fn create_instance_profile(&self) -> Output {
        let profile = InstanceProfile {
            name: self.text("InstanceProfileName").to_owned(),
            path: self.path(),
            id: new_id("AIPA"),
            created: self.now(),
            role: None,
            tags: tags::read(self.form)?,
        };
        self.change_alone(|it| {
            self.create(it, &profile, limits::ROLES, "InstanceProfilesPerAccount")
        })
        .await?;
        self.control.warn(
            "The instance profile is stored, but no instance gets credentials from the cluster."
                .to_owned(),
        );
        self.get_instance_profile()
    }

    pub(super) fn get_instance_profile(&self) -> Output {
        let profile = self.read(|documents| InstanceProfile::named(self, documents))?.value;
        Ok(Some(Members::new().set("InstanceProfile", self.show_instance_profile(&profile)?)))
    }

    pub(super) fn list_instance_profiles(&self) -> Output {
        let mut all = self.below_path::<InstanceProfile>()?;
        all.retain(|profile| self.form.get("RoleName").is_none() || self.has_named_role(profile));
        let shown = all.iter().map(|it| Ok((key_of(it), self.show_instance_profile(it)?)));
        self.paged("InstanceProfiles", shown.collect::<Result<_, Error>>()?)
    }

    pub(super) async fn delete_instance_profile(&self) -> Output {
        self.change_alone(|documents| {
            let found = InstanceProfile::named(self, documents)?;
            Ok(Edit::new().delete(&InstanceProfile::key(&found.value.name), &found))
        })
        .await
    }

    pub(super) async fn add_role_to_instance_profile(&self) -> Output {
        let role = self.read(|documents| Role::named(self, documents))?.value;
        self.change_entity(|profile: &mut InstanceProfile| match profile.role.replace(role.name) {
            Some(_) => Err(errors::quota("InstanceSessionsPerInstanceProfile", 1)),
            None => Ok(()),
        })
        .await
    }

    pub(super) async fn remove_role_from_instance_profile(&self) -> Output {
        self.change_entity(|profile: &mut InstanceProfile| {
            if !self.has_named_role(profile) {
                return Err(errors::no_such("role", self.text("RoleName")));
            }
            profile.role = None;
            Ok(())
        })
        .await
    }

    fn has_named_role(&self, profile: &InstanceProfile) -> bool {
        profile.role.as_ref().is_some_and(|role| role.eq_ignore_ascii_case(self.text("RoleName")))
    }

    fn show_instance_profile(&self, profile: &InstanceProfile) -> Result<Members, Error> {
        let role = profile
            .role
            .as_ref()
            .map_or(Ok(None), |it| self.control.catalog.get(&keys::role(it)))?;
        let roles = Vec::from_iter(role.map(|it| self.listed_role(&it.value, &it.value.trust)));
        Ok(self
            .shown(profile, "InstanceProfileName", "InstanceProfileId", profile.created)
            .set("Roles", roles)
            .unless_empty("Tags", tag_list(&profile.tags)))
    }
}
