//! The table of CloudWatch's operations. Metrics need no majority of the cluster.

use super::Target;
use turnpike_control::Consistency::Local;
use turnpike_control::operations;

operations! {
    ListMetrics: Read, account(), consistency: Local => list_metrics().await;
    GetMetricStatistics: Read, account(), consistency: Local => get_statistics().await;
    GetMetricData: Read, account(), consistency: Local => get_data().await;
    PutMetricData: Data, namespace(), consistency: Local => put_data().await;
    DescribeAlarms: Read, alarms() => describe_alarms();
    DescribeAlarmsForMetric: Read, account() => describe_for_metric();
    DescribeAlarmHistory: Read, alarm() => describe_history();
    PutMetricAlarm: Write, new_alarm() => put_alarm().await;
    PutCompositeAlarm: Write, new_alarm() => put_alarm().await;
    DeleteAlarms: Write, alarms() => delete_alarms().await;
    SetAlarmState: Write, alarm() => set_state().await;
    EnableAlarmActions: Write, alarms() => switch_actions().await;
    DisableAlarmActions: Write, alarms() => switch_actions().await;
    ListTagsForResource: Read, tagged_alarm() => list_tags();
    TagResource: Write, tagged_alarm() => change_tags().await;
    UntagResource: Write, tagged_alarm() => change_tags().await;
}
