//! The table of WAFv2's operations.

use super::Target;
use turnpike_control::bodies::{Expected, Format};
use turnpike_control::operations;

/// The body of a call that compiles patterns.
const PATTERNS: Option<Expected> =
    Some(Expected { format: Format::JsonWithPatterns, ..Expected::JSON });

operations! {
    CreateWebACL: Write, new_resource(), body: PATTERNS => create().await;
    CreateRuleGroup: Write, new_resource(), body: PATTERNS => create().await;
    CreateIPSet: Write, new_resource() => create().await;
    CreateRegexPatternSet: Write, new_resource(), body: PATTERNS => create().await;
    UpdateWebACL: Write, changed_resource(), body: PATTERNS => update().await;
    UpdateRuleGroup: Write, changed_resource(), body: PATTERNS => update().await;
    UpdateIPSet: Write, changed_resource() => update().await;
    UpdateRegexPatternSet: Write, changed_resource(), body: PATTERNS => update().await;
    DeleteWebACL: Write, named_resource() => delete_resource().await;
    DeleteRuleGroup: Write, named_resource() => delete_resource().await;
    DeleteIPSet: Write, named_resource() => delete_resource().await;
    DeleteRegexPatternSet: Write, named_resource() => delete_resource().await;
    GetWebACL: Read, named_resource() => get_resource();
    GetRuleGroup: Read, named_resource() => get_resource();
    GetIPSet: Read, named_resource() => get_resource();
    GetRegexPatternSet: Read, named_resource() => get_resource();
    ListWebACLs: Read, all_of_kind() => list_resources();
    ListRuleGroups: Read, all_of_kind() => list_resources();
    ListIPSets: Read, all_of_kind() => list_resources();
    ListRegexPatternSets: Read, all_of_kind() => list_resources();
    CheckCapacity: Read, all_of_kind(), body: PATTERNS => check_capacity().await;

    TagResource: Write, resource("ResourceARN") => change_tags().await;
    UntagResource: Write, resource("ResourceARN") => change_tags().await;
    ListTagsForResource: Read, resource("ResourceARN") => list_tags();

    AssociateWebACL: Write, new_association() => associate().await;
    DisassociateWebACL: Write, removed_association() => disassociate().await;
    GetWebACLForResource: Read, some_web_acl() => get_web_acl_for_resource();
    ListResourcesForWebACL: Read, resource("WebACLArn") => list_resources_for_web_acl();

    GetSampledRequests: Read, resource("WebAclArn") => get_sampled_requests().await;
    GetRateBasedStatementManagedKeys: Read, rate_web_acl() => get_managed_keys().await;

    GetLoggingConfiguration: Read, resource("ResourceArn") => get_nothing();
    GetPermissionPolicy: Read, resource("ResourceArn") => get_nothing();
    ListLoggingConfigurations: Read, all_of_kind() => list_nothing();

    ListAvailableManagedRuleGroups: Read, all_of_kind() => list_managed_groups().await;
    ListAvailableManagedRuleGroupVersions: Read, all_of_kind() => list_managed_versions();
    DescribeManagedRuleGroup: Read, all_of_kind() => describe_managed_group();
}
