//! Roles.

use super::entities::Entity;
use super::trust::trust;
use super::users::key_of;
use super::{Target, errors, limits, list_of, tags};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Members;
use turnpike_control::wire::query::Output;
use turnpike_iam::new_id;
use turnpike_model::iam::Role;

impl Target<'_> {
    pub(super) async fn create_role(&self) -> Output {
        let mut role = Role {
            name: self.text("RoleName").to_owned(),
            path: self.path(),
            id: new_id("AROA"),
            created: self.now(),
            description: self.unless_empty("Description"),
            trust: self.text("AssumeRolePolicyDocument").to_owned(),
            max_session: self.session_duration(),
            boundary: self.unless_empty("PermissionsBoundary"),
            tags: tags::read(self.form)?,
            ..Role::default()
        };
        self.change_alone(|documents| {
            role.trusted = self.bind_trust(documents, &role.trust)?;
            let edit = self.create(documents, &role, limits::ROLES, "RolesPerAccount")?;
            Ok(edit.and(self.check_boundary(documents, role.boundary.as_deref())?))
        })
        .await?;
        Ok(Some(Members::new().set("Role", self.show_role(&role, &role.trust))))
    }

    fn session_duration(&self) -> u32 {
        let given = self.form.number("MaxSessionDuration");
        given.and_then(|seconds| u32::try_from(seconds).ok()).unwrap_or(limits::SESSION)
    }

    pub(super) fn get_role(&self) -> Output {
        let role = self.read(|documents| Role::named(self, documents))?.value;
        let trust = trust(&role, &self.trusted_by(&[&role])?);
        Ok(Some(Members::new().set("Role", self.show_role(&role, &trust))))
    }

    pub(super) fn list_roles(&self) -> Output {
        let roles = self.below_path::<Role>()?.into_iter();
        let mut roles: Vec<_> = roles.map(|role| (key_of(&role), role)).collect();
        roles.sort_by(|one, other| one.0.cmp(&other.0));
        let (page, marker) = self.form.page()?.take(roles, |(key, _)| key);
        let page: Vec<&Role> = page.iter().map(|(_, role)| role).collect();
        let trusted = self.trusted_by(&page)?;
        let shown = page.iter().map(|role| self.listed_role(role, &trust(role, &trusted)).into());
        Ok(Some(list_of("Roles", shown.collect(), marker)))
    }

    async fn change_role(&self, change: impl Fn(&mut Role)) -> Output {
        self.change_entity(|role| {
            change(role);
            Ok(())
        })
        .await
    }

    /// A description that is not given stays; a duration becomes the default.
    pub(super) async fn update_role(&self) -> Output {
        self.change_role(|role| {
            role.max_session = self.session_duration();
            if self.form.get("Description").is_some() {
                role.description = self.unless_empty("Description");
            }
        })
        .await?;
        Ok(Some(Members::new()))
    }

    pub(super) async fn update_role_description(&self) -> Output {
        self.change_role(|role| role.description = self.unless_empty("Description")).await?;
        self.get_role()
    }

    pub(super) async fn update_assume_role_policy(&self) -> Output {
        self.change_alone(|documents| {
            let found = Role::named(self, documents)?;
            let trust = self.text("PolicyDocument").to_owned();
            let trusted = self.bind_trust(documents, &trust)?;
            let role = Role { trust, trusted, ..found.value.clone() };
            Ok(Edit::new().update(&keys::role(&role.name), &found, &role))
        })
        .await
    }

    pub(super) async fn delete_role(&self) -> Output {
        self.change_alone(|documents| {
            let found = Role::named(self, documents)?;
            let role = &found.value;
            if role.path.starts_with(super::linked_roles::PATH) {
                return Err(errors::unmodifiable(format!(
                    "Cannot perform the operation on the protected role '{}' - this role is only modifiable by AWS",
                    role.name
                )));
            }
            let profiles = documents.list(&keys::instance_profiles())?;
            let left = match () {
                () if profiles.iter().any(|it| it.value.role.as_ref() == Some(&role.name)) => {
                    "must remove roles from instance profile first"
                }
                () if !role.policies.attached.is_empty() => "must detach all policies first",
                () if !role.policies.inline.is_empty() => "must delete policies first",
                () => {
 let record = self.control.iam.record_deletion(role);
 return Ok(record.delete(&keys::role(&role.name), &found));
}
            };
            Err(errors::in_use(&format!("Cannot delete entity, {left}.")))
        })
        .await
    }
}
