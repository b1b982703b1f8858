//! The table of EventBridge's operations.

use super::Target;
use turnpike_control::Consistency::Local;
use turnpike_control::operations;

operations! {
    PutRule: Write, tagged(Target::rule) => put_rule().await;
    EnableRule: Write, rule() => switch_rule().await;
    DisableRule: Write, rule() => switch_rule().await;
    DeleteRule: Write, rule() => delete_rule().await;
    DescribeRule: Read, rule() => describe_rule().await;
    ListRules: Read, everything() => list_rules().await;
    PutTargets: Write, rule_and_targets() => put_targets().await;
    RemoveTargets: Write, rule() => remove_targets().await;
    ListTargetsByRule: Read, rule() => list_targets().await;
    ListRuleNamesByTarget: Read, everything() => list_rule_names().await;
    DeleteEventBus: Write, buses() => delete_bus().await;
    PutEvents: Data, buses(), consistency: Local => relay().await;
    CreateEventBus: Write, tagged(Target::buses) => relay().await;
    UpdateEventBus: Write, buses() => relay().await;
    DescribeEventBus: Read, buses() => relay().await;
    ListEventBuses: Read, everything() => relay().await;
    PutPermission: Write, buses() => relay().await;
    RemovePermission: Write, buses() => relay().await;
    TestEventPattern: Read, everything() => relay().await;
    TagResource: Write, named_bus() => relay().await;
    UntagResource: Write, named_bus() => relay().await;
    ListTagsForResource: Read, named_bus() => relay().await;
    CreateArchive: Write, named_bus() => relay().await;
    UpdateArchive: Write, everything() => relay().await;
    DeleteArchive: Write, everything() => relay().await;
    DescribeArchive: Read, everything() => relay().await;
    ListArchives: Read, everything() => relay().await;
    StartReplay: Write, named_bus() => relay().await;
    CancelReplay: Write, everything() => relay().await;
    DescribeReplay: Read, everything() => relay().await;
    ListReplays: Read, everything() => relay().await;
    CreateConnection: Write, everything() => relay().await;
    UpdateConnection: Write, everything() => relay().await;
    DeleteConnection: Write, everything() => relay().await;
    DescribeConnection: Read, everything() => relay().await;
    ListConnections: Read, everything() => relay().await;
    CreateApiDestination: Write, everything() => relay().await;
    UpdateApiDestination: Write, everything() => relay().await;
    DeleteApiDestination: Write, everything() => relay().await;
    DescribeApiDestination: Read, everything() => relay().await;
    ListApiDestinations: Read, everything() => relay().await;
}
