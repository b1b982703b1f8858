//! What users, groups, roles and managed policies have in common.

use super::{Target, errors};
use turnpike_catalog::{Document, Documents, Edit, Key, Prefix, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_control::wire::query::Output;
use turnpike_identity::principal::Kind;
use turnpike_model::iam::{
    Group, InstanceProfile, ManagedPolicy, OpenIdProvider, Policies, Role, User,
};
use turnpike_model::rest::Strings;

/// Something with a name, a path and an ARN.
pub(super) trait Entity: Document + Clone {
    /// What ARNs and errors call it.
    const KIND: &'static str;

    fn key(name: &str) -> Key<Self>;
    fn all() -> Prefix<Self>;
    fn name(&self) -> &str;
    fn path(&self) -> &str;
    fn id(&self) -> &str;

    /// [`Entity::KIND`] with a capital first letter.
    fn title() -> String {
        Self::KIND[..1].to_ascii_uppercase() + &Self::KIND[1..]
    }

    /// The one that a call names.
    fn named(target: &Target<'_>, documents: &Documents<'_>) -> Result<Stored<Self>, Error>;
}

/// An identity with policies.
pub(super) trait Holder: Entity {
    /// Maximum size of its inline policies together.
    const INLINE_SIZE: usize;

    fn policies(&self) -> &Policies;
    fn policies_mut(&mut self) -> &mut Policies;

    /// The ARN of its permissions boundary. Groups have none.
    fn boundary(&self) -> Option<&str>;
}

/// An identity that may have a permissions boundary.
pub(super) trait Bounded: Holder {
    fn boundary_mut(&mut self) -> &mut Option<String>;
}

/// Something with tags.
pub(super) trait Tagged: Entity {
    fn tags(&self) -> &Strings;
    fn tags_mut(&mut self) -> &mut Strings;
}

macro_rules! entity {
    ($type:ident, $kind:literal, $key:ident, $all:ident, $named:expr) => {
        impl Entity for $type {
            const KIND: &'static str = $kind;

            fn key(name: &str) -> Key<Self> {
                keys::$key(name)
            }

            fn all() -> Prefix<Self> {
                keys::$all()
            }

            fn name(&self) -> &str {
                &self.name
            }

            fn path(&self) -> &str {
                &self.path
            }

            fn id(&self) -> &str {
                &self.id
            }

            fn named(
                target: &Target<'_>,
                documents: &Documents<'_>,
            ) -> Result<Stored<Self>, Error> {
                $named(target, documents)
            }
        }
    };
}

entity!(User, "user", user, users, |target: &Target<'_>, documents| {
    find(documents, &target.user_name()?)
});
entity!(Group, "group", group, groups, |target: &Target<'_>, documents| {
    find(documents, target.text("GroupName"))
});
entity!(Role, "role", role, roles, |target: &Target<'_>, documents| {
    find(documents, target.text("RoleName"))
});
entity!(
    ManagedPolicy,
    "policy",
    managed_policy,
    managed_policies,
    |target: &Target<'_>, documents| { target.own_policy(documents, target.text("PolicyArn")) }
);

entity!(
    InstanceProfile,
    "instance-profile",
    instance_profile,
    instance_profiles,
    |target: &Target<'_>, documents| find(documents, target.text("InstanceProfileName"))
);

macro_rules! holder {
    ($type:ident, $size:literal, |$entity:ident| $boundary:expr) => {
        impl Holder for $type {
            const INLINE_SIZE: usize = $size;

            fn policies(&self) -> &Policies {
                &self.policies
            }

            fn policies_mut(&mut self) -> &mut Policies {
                &mut self.policies
            }

            fn boundary(&self) -> Option<&str> {
                let $entity = self;
                $boundary
            }
        }
    };
}

holder!(User, 2048, |user| user.boundary.as_deref());
holder!(Role, 10_240, |role| role.boundary.as_deref());
holder!(Group, 5120, |_group| None);

macro_rules! bounded {
    ($($type:ident)+) => {$(
        impl Bounded for $type {
            fn boundary_mut(&mut self) -> &mut Option<String> {
                &mut self.boundary
            }
        }
    )+};
}

bounded!(User Role);

macro_rules! tagged {
    ($($type:ident)+) => {$(
        impl Tagged for $type {
            fn tags(&self) -> &Strings {
                &self.tags
            }

            fn tags_mut(&mut self) -> &mut Strings {
                &mut self.tags
            }
        }
    )+};
}

tagged!(User Role InstanceProfile ManagedPolicy OpenIdProvider);

/// The entity with this name.
pub(super) fn find<E: Entity>(documents: &Documents<'_>, name: &str) -> Result<Stored<E>, Error> {
    documents.get(&E::key(name))?.ok_or_else(|| errors::no_such(E::KIND, name))
}

impl Target<'_> {
    /// The name of the user that is meant: the caller, if the call names none.
    pub(super) fn user_name(&self) -> Result<String, Error> {
        match (self.form.get("UserName"), &self.caller.principal.kind) {
            (Some(name), _) => Ok(name.to_owned()),
            (None, Kind::User(name)) => Ok(name.clone()),
            (None, Kind::Root | Kind::AssumedRole | Kind::FederatedUser) => Err(Error::validation(
                "Must specify userName when calling with non-User credentials",
            )),
        }
    }

    /// Changes the entity that the call names.
    pub(super) async fn change_entity<E: Entity>(
        &self,
        change: impl FnOnce(&mut E) -> Result<(), Error>,
    ) -> Output {
        self.change_alone(|documents| {
            let found = E::named(self, documents)?;
            let mut entity = found.value.clone();
            change(&mut entity)?;
            Ok(Edit::new().update(&E::key(entity.name()), &found, &entity))
        })
        .await
    }

    pub(super) fn arn<E: Entity>(&self, entity: &E) -> String {
        self.control.iam.arn(E::KIND, entity.path(), entity.name())
    }
}
