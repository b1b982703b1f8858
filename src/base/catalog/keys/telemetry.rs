//! Keys of log groups, their streams, log deliveries, and sampling rules.

use super::{Key, Prefix, keys};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::log_delivery::{Delivery, DeliveryId, Destination, DestinationPolicy, Source};
use turnpike_model::logs::{GroupKey, LogGroup, ResourcePolicy, StreamRecord};
use turnpike_model::sampling::SamplingRule;

keys! {
    /// All log groups.
    log_groups() -> Prefix<LogGroup> = "loggroups/";
    /// A log group.
    log_group(name: &str) -> Key<LogGroup> = "loggroups/{name}";
    /// The streams that clients have created in a group.
    log_streams(group: &str) -> Prefix<StreamRecord> = "loggroups/{group}/streams/";
    /// One of them.
    log_stream(group: &str, name: &str) -> Key<StreamRecord> = "loggroups/{group}/streams/{name}";
    /// The deleted streams of a group, whose events may still be in files.
    deleted_log_streams(group: &str) -> Prefix<StreamRecord> = "loggroups/{group}/deleted/";
    /// One of them.
    deleted_log_stream(group: &str, name: &str) -> Key<StreamRecord>
        = "loggroups/{group}/deleted/{name}";
    /// The KMS key of a group.
    log_group_key(group: &str) -> Key<GroupKey> = "loggroups/{group}/kmskey";
    /// The resource policies of the account.
    log_policies() -> Prefix<ResourcePolicy> = "logpolicies/account/";
    /// A resource policy of the account.
    log_policy(name: &str) -> Key<ResourcePolicy> = "logpolicies/account/{name}";
    /// The resource policies of all groups.
    log_group_policies() -> Prefix<ResourcePolicy> = "logpolicies/groups/";
    /// The resource policy of a group.
    log_group_policy(group: &str) -> Key<ResourcePolicy> = "logpolicies/groups/{group}";
    /// All delivery sources, by name.
    delivery_sources() -> Prefix<Source> = "logdeliveries/sources/";
    /// All delivery destinations, by name.
    delivery_destinations() -> Prefix<Destination> = "logdeliveries/destinations/";
    /// The policy of a delivery destination.
    delivery_policy(name: &str) -> Key<DestinationPolicy> = "logdeliveries/policies/{name}";
    /// All deliveries, by ID.
    log_deliveries() -> Prefix<Delivery> = "logdeliveries/deliveries/";
    /// The index of a stage's deliveries, by ID.
    stage_deliveries(api: &ApiId, stage: &StageName) -> Prefix<DeliveryId>
        = "logdeliveries/stages/{api}/{stage}/";
    /// All sampling rules.
    sampling_rules() -> Prefix<SamplingRule> = "samplingrules/";
    /// A sampling rule.
    sampling_rule(name: &str) -> Key<SamplingRule> = "samplingrules/{name}";
}
