//! The table of IAM's operations. Other ones are answered as unknown.

use super::Target;
use super::subject::Subject::*;
use turnpike_control::operations;
use turnpike_model::iam;

operations! {
    CreateUser: Write, on(NewUser) "UserName Path PermissionsBoundary Tags" => create_user().await;
    GetUser: Read, on(User) "UserName" => get_user();
    ListUsers: Read, on(Users) "PathPrefix Marker MaxItems" => list_users();
    UpdateUser: Write, on(User) "UserName NewPath NewUserName" => update_user().await;
    DeleteUser: Write, on(User) "UserName" => delete_user().await;
    TagUser: Write, on(User) "UserName Tags" => tag::<iam::User>().await;
    UntagUser: Write, on(User) "UserName TagKeys" => untag::<iam::User>().await;
    ListUserTags: Read, on(User) "UserName Marker MaxItems" => list_tags::<iam::User>();
    PutUserPermissionsBoundary: Write, on(User) "UserName PermissionsBoundary"
        => put_boundary::<iam::User>().await;
    DeleteUserPermissionsBoundary: Write, on(User) "UserName"
        => delete_boundary::<iam::User>().await;

    CreateAccessKey: Write, on(User) "UserName ExpiresInSeconds" => create_access_key().await;
    ListAccessKeys: Read, on(User) "UserName Marker MaxItems" => list_access_keys();
    UpdateAccessKey: Write, on(User) "UserName AccessKeyId Status" => update_access_key().await;
    DeleteAccessKey: Write, on(User) "UserName AccessKeyId" => delete_access_key().await;
    GetAccessKeyLastUsed: Read, on(KeyOwner) "AccessKeyId" => get_access_key_last_used();

    CreateLoginProfile: Write, on(User) "UserName Password PasswordResetRequired MaxSigninSessionDuration"
        => create_login_profile().await;
    GetLoginProfile: Read, on(User) "UserName" => get_login_profile();
    UpdateLoginProfile: Write, on(User)
        "UserName Password PasswordResetRequired MaxSigninSessionDuration ResetMaxSigninSessionDuration"
        => update_login_profile().await;
    DeleteLoginProfile: Write, on(User) "UserName" => delete_login_profile().await;
    ChangePassword: Write, on(User) "OldPassword NewPassword", acts_on_nodes: true
        => change_password().await;

    CreateGroup: Write, on(NewGroup) "Path GroupName" => create_group().await;
    GetGroup: Read, on(Group) "GroupName Marker MaxItems" => get_group();
    ListGroups: Read, on(Groups) "PathPrefix Marker MaxItems" => list_groups();
    UpdateGroup: Write, on(Group) "GroupName NewPath NewGroupName" => update_group().await;
    DeleteGroup: Write, on(Group) "GroupName" => delete_group().await;
    AddUserToGroup: Write, on(Group) "GroupName UserName" => add_user_to_group().await;
    RemoveUserFromGroup: Write, on(Group) "GroupName UserName" => remove_user_from_group().await;
    ListGroupsForUser: Read, on(User) "UserName Marker MaxItems" => list_groups_for_user();

    CreateRole: Write, on(NewRole)
        "Path RoleName AssumeRolePolicyDocument Description MaxSessionDuration MaxSigninSessionDuration PermissionsBoundary Tags"
        => create_role().await;
    GetRole: Read, on(Role) "RoleName" => get_role();
    ListRoles: Read, on(Roles) "PathPrefix Marker MaxItems" => list_roles();
    UpdateRole: Write, on(Role)
        "RoleName Description MaxSessionDuration MaxSigninSessionDuration ResetMaxSigninSessionDuration"
        => update_role().await;
    UpdateRoleDescription: Write, on(Role) "RoleName Description"
        => update_role_description().await;
    UpdateAssumeRolePolicy: Write, on(Role) "RoleName PolicyDocument"
        => update_assume_role_policy().await;
    DeleteRole: Write, on(Role) "RoleName" => delete_role().await;
    TagRole: Write, on(Role) "RoleName Tags" => tag::<iam::Role>().await;
    UntagRole: Write, on(Role) "RoleName TagKeys" => untag::<iam::Role>().await;
    ListRoleTags: Read, on(Role) "RoleName Marker MaxItems" => list_tags::<iam::Role>();
    PutRolePermissionsBoundary: Write, on(Role) "RoleName PermissionsBoundary"
        => put_boundary::<iam::Role>().await;
    DeleteRolePermissionsBoundary: Write, on(Role) "RoleName"
        => delete_boundary::<iam::Role>().await;
    CreateServiceLinkedRole: Write, on(LinkedRole) "AWSServiceName Description CustomSuffix"
        => create_service_linked_role().await;
    DeleteServiceLinkedRole: Write, on(Role) "RoleName" => delete_service_linked_role().await;
    GetServiceLinkedRoleDeletionStatus: Read, on(Account) "DeletionTaskId"
        => get_service_linked_role_deletion_status();

    PutUserPolicy: Write, on(User) "UserName PolicyName PolicyDocument"
        => put_policy::<iam::User>().await;
    GetUserPolicy: Read, on(User) "UserName PolicyName" => get_inline_policy::<iam::User>();
    ListUserPolicies: Read, on(User) "UserName Marker MaxItems"
        => list_inline_policies::<iam::User>();
    DeleteUserPolicy: Write, on(User) "UserName PolicyName"
        => delete_inline_policy::<iam::User>().await;
    PutGroupPolicy: Write, on(Group) "GroupName PolicyName PolicyDocument"
        => put_policy::<iam::Group>().await;
    GetGroupPolicy: Read, on(Group) "GroupName PolicyName" => get_inline_policy::<iam::Group>();
    ListGroupPolicies: Read, on(Group) "GroupName Marker MaxItems"
        => list_inline_policies::<iam::Group>();
    DeleteGroupPolicy: Write, on(Group) "GroupName PolicyName"
        => delete_inline_policy::<iam::Group>().await;
    PutRolePolicy: Write, on(Role) "RoleName PolicyName PolicyDocument"
        => put_policy::<iam::Role>().await;
    GetRolePolicy: Read, on(Role) "RoleName PolicyName" => get_inline_policy::<iam::Role>();
    ListRolePolicies: Read, on(Role) "RoleName Marker MaxItems"
        => list_inline_policies::<iam::Role>();
    DeleteRolePolicy: Write, on(Role) "RoleName PolicyName"
        => delete_inline_policy::<iam::Role>().await;

    CreatePolicy: Write, on(Policy) "PolicyName Path PolicyDocument Description Tags"
        => create_policy().await;
    GetPolicy: Read, on(Policy) "PolicyArn" => get_policy();
    ListPolicies: Read, on(Policies)
        "Scope OnlyAttached PathPrefix PolicyUsageFilter Marker MaxItems"
        => list_policies();
    DeletePolicy: Write, on(Policy) "PolicyArn" => delete_policy().await;
    CreatePolicyVersion: Write, on(Policy) "PolicyArn PolicyDocument SetAsDefault"
        => create_policy_version().await;
    GetPolicyVersion: Read, on(Policy) "PolicyArn VersionId" => get_policy_version();
    ListPolicyVersions: Read, on(Policy) "PolicyArn Marker MaxItems" => list_policy_versions();
    SetDefaultPolicyVersion: Write, on(Policy) "PolicyArn VersionId"
        => set_default_policy_version().await;
    DeletePolicyVersion: Write, on(Policy) "PolicyArn VersionId" => delete_policy_version().await;
    TagPolicy: Write, on(Policy) "PolicyArn Tags" => tag::<iam::ManagedPolicy>().await;
    UntagPolicy: Write, on(Policy) "PolicyArn TagKeys" => untag::<iam::ManagedPolicy>().await;
    ListPolicyTags: Read, on(Policy) "PolicyArn Marker MaxItems"
        => list_tags::<iam::ManagedPolicy>();
    ListEntitiesForPolicy: Read, on(Policy)
        "PolicyArn EntityFilter PathPrefix PolicyUsageFilter Marker MaxItems"
        => list_entities_for_policy();

    AttachUserPolicy: Write, on(User) "UserName PolicyArn" => attach::<iam::User>().await;
    DetachUserPolicy: Write, on(User) "UserName PolicyArn" => detach::<iam::User>().await;
    ListAttachedUserPolicies: Read, on(User) "UserName PathPrefix Marker MaxItems"
        => list_attached::<iam::User>();
    AttachGroupPolicy: Write, on(Group) "GroupName PolicyArn" => attach::<iam::Group>().await;
    DetachGroupPolicy: Write, on(Group) "GroupName PolicyArn" => detach::<iam::Group>().await;
    ListAttachedGroupPolicies: Read, on(Group) "GroupName PathPrefix Marker MaxItems"
        => list_attached::<iam::Group>();
    AttachRolePolicy: Write, on(Role) "RoleName PolicyArn" => attach::<iam::Role>().await;
    DetachRolePolicy: Write, on(Role) "RoleName PolicyArn" => detach::<iam::Role>().await;
    ListAttachedRolePolicies: Read, on(Role) "RoleName PathPrefix Marker MaxItems"
        => list_attached::<iam::Role>();

    CreateInstanceProfile: Write, on(Profile) "InstanceProfileName Path Tags"
        => create_instance_profile().await;
    GetInstanceProfile: Read, on(Profile) "InstanceProfileName" => get_instance_profile();
    ListInstanceProfiles: Read, on(Account) "PathPrefix Marker MaxItems"
        => list_instance_profiles();
    ListInstanceProfilesForRole: Read, on(Role) "RoleName Marker MaxItems"
        => list_instance_profiles();
    DeleteInstanceProfile: Write, on(Profile) "InstanceProfileName"
        => delete_instance_profile().await;
    AddRoleToInstanceProfile: Write, on(Profile) "InstanceProfileName RoleName"
        => add_role_to_instance_profile().await;
    RemoveRoleFromInstanceProfile: Write, on(Profile) "InstanceProfileName RoleName"
        => remove_role_from_instance_profile().await;
    TagInstanceProfile: Write, on(Profile) "InstanceProfileName Tags"
        => tag::<iam::InstanceProfile>().await;
    UntagInstanceProfile: Write, on(Profile) "InstanceProfileName TagKeys"
        => untag::<iam::InstanceProfile>().await;
    ListInstanceProfileTags: Read, on(Profile) "InstanceProfileName Marker MaxItems"
        => list_tags::<iam::InstanceProfile>();

    CreateOpenIDConnectProvider: Write, on(Provider)
        "Url ClientIDList ThumbprintList Tags ContextProvider IdentityCenterInstanceArn"
        => create_provider().await;
    GetOpenIDConnectProvider: Read, on(Provider) "OpenIDConnectProviderArn" => get_provider();
    ListOpenIDConnectProviders: Read, on(Provider) "" => list_providers();
    DeleteOpenIDConnectProvider: Write, on(Provider) "OpenIDConnectProviderArn"
        => delete_provider().await;
    AddClientIDToOpenIDConnectProvider: Write, on(Provider) "OpenIDConnectProviderArn ClientID"
        => add_client_id().await;
    RemoveClientIDFromOpenIDConnectProvider: Write, on(Provider)
        "OpenIDConnectProviderArn ClientID"
        => remove_client_id().await;
    UpdateOpenIDConnectProviderThumbprint: Write, on(Provider)
        "OpenIDConnectProviderArn ThumbprintList"
        => update_thumbprints().await;
    TagOpenIDConnectProvider: Write, on(Provider) "OpenIDConnectProviderArn Tags"
        => tag::<iam::OpenIdProvider>().await;
    UntagOpenIDConnectProvider: Write, on(Provider) "OpenIDConnectProviderArn TagKeys"
        => untag::<iam::OpenIdProvider>().await;
    ListOpenIDConnectProviderTags: Read, on(Provider) "OpenIDConnectProviderArn Marker MaxItems"
        => list_tags::<iam::OpenIdProvider>();

    SimulatePrincipalPolicy: Read, on(Source)
        "PolicySourceArn PolicyExclusionList PolicyInputList PermissionsBoundaryPolicyInputList ActionNames ResourceArns ResourcePolicy ResourceOwner CallerArn ContextEntries ResourceHandlingOption MaxItems Marker"
        => simulate_principal_policy();
    SimulateCustomPolicy: Read, on(Account)
        "PolicyInputList OrderedOrganizationPolicyInputList PermissionsBoundaryPolicyInputList ActionNames ResourceArns ResourcePolicy ResourceOwner CallerArn ContextEntries ResourceHandlingOption MaxItems Marker"
        => simulate_custom_policy();

    ListMFADevices: Read, on(User) "UserName Marker MaxItems" => list_mfa_devices();
    ListVirtualMFADevices: Read, on(Account) "AssignmentStatus Marker MaxItems"
        => list_virtual_mfa_devices();
    ListSSHPublicKeys: Read, on(User) "UserName Marker MaxItems" => list_ssh_public_keys();
    ListSigningCertificates: Read, on(User) "UserName Marker MaxItems"
        => list_signing_certificates();
    ListServerCertificates: Read, on(Account) "PathPrefix Marker MaxItems"
        => list_server_certificates();
    ListServiceSpecificCredentials: Read, on(User) "UserName ServiceName AllUsers Marker MaxItems"
        => list_service_specific_credentials();
    ListAccountAliases: Read, on(Account) "Marker MaxItems" => list_account_aliases();
    ListSAMLProviders: Read, on(Account) "" => list_saml_providers();
    GetAccountSummary: Read, on(Account) "" => get_account_summary();
    GetAccountPasswordPolicy: Read, on(Account) "" => no_password_policy();
}
