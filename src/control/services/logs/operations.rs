//! The table of the operations on logs. Events are needed most when the cluster has no majority.

use super::Target;
use turnpike_control::Consistency::BestEffort;
use turnpike_control::operations;

operations! {
    CreateLogGroup: Write, group_or_stream() => create_group().await;
    DeleteLogGroup: Write, group_or_stream() => delete_group().await;
    DescribeLogGroups: Read, group_or_stream() => describe_groups().await;
    ListLogGroups: Read, everything() => list_groups();
    PutRetentionPolicy: Write, group_or_stream() => set_retention().await;
    DeleteRetentionPolicy: Write, group_or_stream() => set_retention().await;
    AssociateKmsKey: Write, group_or_stream() => set_key().await;
    DisassociateKmsKey: Write, group_or_stream() => set_key().await;
    PutResourcePolicy: Write, policy_owner() => put_policy().await;
    DeleteResourcePolicy: Write, policy_owner() => delete_policy().await;
    DescribeResourcePolicies: Read, policy_owner() => describe_policies();
    TagResource: Write, resource() => change_tags().await;
    UntagResource: Write, resource() => change_tags().await;
    ListTagsForResource: Read, resource() => list_tags();
    TagLogGroup: Write, group_or_stream() => change_tags().await;
    UntagLogGroup: Write, group_or_stream() => change_tags().await;
    ListTagsLogGroup: Read, group_or_stream() => list_tags();
    CreateLogStream: Write, group_or_stream() => create_stream().await;
    DeleteLogStream: Write, group_or_stream() => delete_stream().await;
    DescribeLogStreams: Read, group_or_stream() => describe_streams().await;
    PutLogEvents: Data, group_or_stream(), consistency: BestEffort => put_events().await;
    GetLogEvents: Read, group_or_stream(), consistency: BestEffort => get_events().await;
    FilterLogEvents: Read, group_or_stream(), consistency: BestEffort => filter_events().await;
    PutDeliverySource: Write, delivery_subject() => put_source().await;
    GetDeliverySource: Read, delivery_subject() => get_source();
    DescribeDeliverySources: Read, everything() => describe_sources();
    DeleteDeliverySource: Write, delivery_subject() => delete_source().await;
    PutDeliveryDestination: Write, delivery_subject() => put_destination().await;
    GetDeliveryDestination: Read, delivery_subject() => get_destination();
    DescribeDeliveryDestinations: Read, everything() => describe_destinations();
    DeleteDeliveryDestination: Write, delivery_subject() => delete_destination().await;
    PutDeliveryDestinationPolicy: Write, delivery_subject() => put_destination_policy().await;
    GetDeliveryDestinationPolicy: Read, delivery_subject() => get_destination_policy();
    DeleteDeliveryDestinationPolicy: Write, delivery_subject() => delete_destination_policy().await;
    CreateDelivery: Write, delivery_and_ends() => create_delivery().await;
    GetDelivery: Read, delivery_subject() => get_delivery();
    DescribeDeliveries: Read, everything() => describe_deliveries();
    UpdateDeliveryConfiguration: Write, delivery_subject() => update_delivery().await;
    DeleteDelivery: Write, delivery_subject() => delete_delivery().await;
}
