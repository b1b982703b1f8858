//! Users.

use super::entities::{Entity, find};
use super::{Target, errors, limits, tags};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members};
use turnpike_iam::{LoginProfile, new_id};
use turnpike_identity::principal::Kind;
use turnpike_model::iam::User;
use turnpike_observe::clock::rfc3339;

impl Target<'_> {
    pub(super) async fn create_user(&self) -> Output {
        let user = User {
            name: self.text("UserName").to_owned(),
            path: self.path(),
            id: new_id("AIDA"),
            created: self.now(),
            boundary: self.unless_empty("PermissionsBoundary"),
            tags: tags::read(self.form)?,
            ..User::default()
        };
        self.change(|documents| {
            let edit = self.create(documents, &user, limits::USERS, "UsersPerAccount")?;
            Ok((edit.and(self.check_boundary(documents, user.boundary.as_deref())?), ()))
        })
        .await?;
        Ok(Some(Members::new().set("User", self.show_user(&user))))
    }

    /// Writes an entity, if there is none with this name.
    pub(super) fn create<E: Entity>(
        &self,
        documents: &Documents<'_>,
        entity: &E,
        quota: u64,
        name: &str,
    ) -> Result<Edit, Error> {
        let key = E::key(entity.name());
        if documents.exists(&key) {
            return Err(already::<E>(entity.name()));
        }
        limits::check(documents.count(&E::all()), quota, name)?;
        Ok(Edit::new().create(&key, entity))
    }

    /// The root user has no document, and is shown to itself alone.
    pub(super) fn get_user(&self) -> Output {
        let principal = &self.caller.principal;
        if self.form.get("UserName").is_none() && principal.kind == Kind::Root {
            let root = Members::new()
                .set("UserId", principal.id.as_str())
                .set("Arn", principal.arn.as_str())
                .set("Path", "/")
                .set("CreateDate", rfc3339(0));
            return Ok(Some(Members::new().set("User", root)));
        }
        let user = self.read(|documents| User::named(self, documents))?;
        Ok(Some(Members::new().set("User", self.show_user(&user.value))))
    }

    pub(super) fn list_users(&self) -> Output {
        let users = self.below_path::<User>()?;
        let shown = users.iter().map(|user| (key_of(user), self.listed_user(user)));
        self.paged("Users", shown.collect())
    }

    /// All entities whose path begins as the call says.
    pub(super) fn below_path<E: Entity>(&self) -> Result<Vec<E>, Error> {
        let prefix = self.text("PathPrefix");
        let mut all = self.all::<E>()?;
        all.retain(|entity| entity.path().starts_with(prefix));
        Ok(all)
    }

    /// Another name takes the access keys along.
    pub(super) async fn update_user(&self) -> Output {
        self.change_alone(|documents| {
            let found: Stored<User> = find(documents, self.text("UserName"))?;
            let mut user = found.value.clone();
            self.rename(&mut user.name, &mut user.path, "NewUserName");
            let mut edit = moved(documents, &found, &user)?;
            if user.name != found.value.name {
                for id in &user.access_keys {
                    let key = keys::access_key(id);
                    let Some(stored) = documents.get(&key)? else { continue };
                    let mut renamed = stored.value.clone();
                    renamed.user.clone_from(&user.name);
                    edit = edit.update(&key, &stored, &renamed);
                }
            }
            Ok(edit)
        })
        .await
    }

    /// Takes over a new name and a new path, if the call has them.
    pub(super) fn rename(&self, name: &mut String, path: &mut String, parameter: &str) {
        if let Some(new) = self.unless_empty(parameter) {
            *name = new;
        }
        if let Some(new) = self.unless_empty("NewPath") {
            *path = new;
        }
    }

    pub(super) async fn delete_user(&self) -> Output {
        self.change_alone(|documents| {
            let found: Stored<User> = find(documents, self.text("UserName"))?;
            let user = &found.value;
            let left = match () {
                () if !user.groups.is_empty() => "must remove user from groups first",
                () if !user.policies.attached.is_empty() => "must detach all policies first",
                () if !user.policies.inline.is_empty() => "must delete policies first",
                () if !user.access_keys.is_empty() => "must delete access keys first",
                () if documents.exists(&LoginProfile::key(user)) => {
                    "must delete login profile first"
                }
                () => return Ok(Edit::new().delete(&keys::user(&user.name), &found)),
            };
            Err(errors::in_use(&format!("Cannot delete entity, {left}.")))
        })
        .await
    }
}

/// Writes an entity that may have another name now.
pub(super) fn moved<E: Entity>(
    documents: &Documents<'_>,
    found: &Stored<E>,
    entity: &E,
) -> Result<Edit, Error> {
    let (old, new) = (E::key(found.value.name()), E::key(entity.name()));
    if old.as_str() == new.as_str() {
        return Ok(Edit::new().update(&old, found, entity));
    }
    if documents.exists(&new) {
        return Err(already::<E>(entity.name()));
    }
    Ok(Edit::new().delete(&old, found).create(&new, entity))
}

fn already<E: Entity>(name: &str) -> Error {
    if E::KIND == "policy" {
        return errors::exists(format!(
            "A policy called {name} already exists. Duplicate names are not allowed."
        ));
    }
    errors::exists(format!("{} with name {name} already exists.", E::title()))
}

/// What entities are sorted by in lists.
pub(super) fn key_of<E: Entity>(entity: &E) -> String {
    entity.name().to_ascii_lowercase()
}
