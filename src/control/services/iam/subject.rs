//! What operations are about, for the permissions of their callers.

/// What an operation is about.
#[derive(Clone, Copy, Debug)]
pub(super) enum Subject {
    /// The user that it names, or else the caller.
    User,
    Group,
    Role,
    /// A user, group or role that is created, at the path that it is to have.
    NewUser,
    NewGroup,
    NewRole,
    /// The managed policy with the ARN that it names, or that is created.
    Policy,
    /// All users, groups, roles or managed policies below a path.
    Users,
    Groups,
    Roles,
    Policies,
    /// The user who has an access key.
    KeyOwner,
    /// The OpenID Connect provider that it names or creates, or else all of them.
    Provider,
    /// The instance profile that it names or creates.
    Profile,
    /// The role of a service.
    LinkedRole,
    /// The identity whose policies are evaluated.
    Source,
    /// The whole account.
    Account,
}
