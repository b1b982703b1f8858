//! Groups of users. Which groups a user is in stands in the user's document.

use super::entities::{Entity, find};
use super::users::{key_of, moved};
use super::{Target, errors, limits};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::query::Output;
use turnpike_control::wire::{Error, Members};
use turnpike_iam::new_id;
use turnpike_model::iam::{Group, User};

impl Target<'_> {
    pub(super) async fn create_group(&self) -> Output {
        let group = Group {
            name: self.text("GroupName").to_owned(),
            path: self.path(),
            id: new_id("AGPA"),
            created: self.now(),
            ..Group::default()
        };
        self.change_alone(|documents| {
            self.create(documents, &group, limits::GROUPS, "GroupsPerAccount")
        })
        .await?;
        Ok(Some(Members::new().set("Group", self.show_group(&group))))
    }

    /// A group with its users.
    pub(super) fn get_group(&self) -> Output {
        let (group, users) = self.read(|documents| {
            let group = Group::named(self, documents)?.value;
            let users = members(documents, &group)?;
            Ok((group, users))
        })?;
        let shown = users.iter().map(|user| (key_of(&user.value), self.listed_user(&user.value)));
        let list = self.paged("Users", shown.collect())?;
        Ok(list.map(|list| list.set("Group", self.show_group(&group))))
    }

    pub(super) fn list_groups(&self) -> Output {
        let groups = self.below_path::<Group>()?;
        let shown = groups.iter().map(|group| (key_of(group), self.show_group(group)));
        self.paged("Groups", shown.collect())
    }

    pub(super) fn list_groups_for_user(&self) -> Output {
        let groups = self.read(|documents| {
            let user = User::named(self, documents)?.value;
            user.groups
                .iter()
                .map(|name| find::<Group>(documents, name))
                .collect::<Result<Vec<_>, _>>()
        })?;
        let shown =
            groups.iter().map(|group| (key_of(&group.value), self.show_group(&group.value)));
        self.paged("Groups", shown.collect())
    }

    /// Another name has to be told to the group's users.
    pub(super) async fn update_group(&self) -> Output {
        self.change_alone(|documents| {
            let found = Group::named(self, documents)?;
            let mut group = found.value.clone();
            self.rename(&mut group.name, &mut group.path, "NewGroupName");
            let mut edit = moved(documents, &found, &group)?;
            if group.name != found.value.name {
                edit = edit.unchanged(documents, &keys::users());
                for member in members(documents, &found.value)? {
                    let mut user = member.value.clone();
                    for name in user.groups.iter_mut().filter(|name| is(name, &found.value)) {
                        name.clone_from(&group.name);
                    }
                    edit = edit.update(&keys::user(&user.name), &member, &user);
                }
            }
            Ok(edit)
        })
        .await
    }

    pub(super) async fn delete_group(&self) -> Output {
        self.change_alone(|documents| {
            let found = Group::named(self, documents)?;
            let policies = &found.value.policies;
            let left = match () {
                () if !members(documents, &found.value)?.is_empty() => {
                    "must remove users from group first"
                }
                () if !policies.attached.is_empty() => "must detach all policies first",
                () if !policies.inline.is_empty() => "must delete policies first",
                () => {
                    let edit = Edit::new().delete(&keys::group(&found.value.name), &found);
                    return Ok(edit.unchanged(documents, &keys::users()));
                }
            };
            Err(errors::in_use(&format!("Cannot delete entity, {left}.")))
        })
        .await
    }

    /// A user that is in the group already stays in it.
    pub(super) async fn add_user_to_group(&self) -> Output {
        self.change_alone(|documents| {
            let group = Group::named(self, documents)?.value;
            let found = User::named(self, documents)?;
            let mut user = found.value.clone();
            if !user.groups.iter().any(|name| is(name, &group)) {
                let count = user.groups.len() as u64;
                limits::check(count, limits::GROUPS_OF_USER as u64, "GroupsPerUser")?;
                user.groups.push(group.name.clone());
            }
            let edit = Edit::new().update(&keys::user(&user.name), &found, &user);
            Ok(edit.require(&keys::group(&group.name)))
        })
        .await
    }

    pub(super) async fn remove_user_from_group(&self) -> Output {
        self.change_alone(|documents| {
            let group = Group::named(self, documents)?.value;
            let found = User::named(self, documents)?;
            let mut user = found.value.clone();
            user.groups.retain(|name| !is(name, &group));
            Ok(Edit::new().update(&keys::user(&user.name), &found, &user))
        })
        .await
    }
}

fn is(name: &str, group: &Group) -> bool {
    name.eq_ignore_ascii_case(&group.name)
}

/// The users of a group.
fn members(documents: &Documents<'_>, group: &Group) -> Result<Vec<Stored<User>>, Error> {
    let mut users = documents.list(&keys::users())?;
    users.retain(|user| user.value.groups.iter().any(|name| is(name, group)));
    Ok(users)
}
