//! The table of CloudFormation's operations.

use super::Target;
use turnpike_control::operations;

operations! {
    CancelUpdateStack: Write, named() => cancel_update_stack().await;
    ContinueUpdateRollback: Write, named() => continue_update_rollback().await;
    CreateChangeSet: Write, named() => create_change_set().await;
    CreateStack: Write, named() => create_stack().await;
    DeleteChangeSet: Write, named() => delete_change_set().await;
    DeleteStack: Write, named() => delete_stack().await;
    DescribeAccountLimits: Read, named() => describe_account_limits();
    DescribeChangeSet: Read, named() => describe_change_set();
    DescribeEvents: Read, named() => describe_events();
    DescribeStackDriftDetectionStatus: Read, named() => describe_stack_drift_detection_status();
    DescribeStackEvents: Read, named() => describe_stack_events();
    DescribeStackResource: Read, named() => describe_stack_resource();
    DescribeStackResourceDrifts: Read, named() => describe_stack_resource_drifts();
    DescribeStackResources: Read, named() => describe_stack_resources();
    DescribeStacks: Read, named() => describe_stacks();
    DetectStackDrift: Write, named() => detect_stack_drift().await;
    DetectStackResourceDrift: Write, named() => detect_stack_resource_drift().await;
    ExecuteChangeSet: Write, named() => execute_change_set().await;
    GetStackPolicy: Read, named() => get_stack_policy();
    GetTemplate: Read, named() => get_template();
    GetTemplateSummary: Read, named() => get_template_summary().await;
    ListChangeSets: Read, named() => list_change_sets();
    ListExports: Read, named() => list_exports();
    ListImports: Read, named() => list_imports();
    ListStackResources: Read, named() => list_stack_resources();
    ListStacks: Read, named() => list_stacks();
    RollbackStack: Write, named() => rollback_stack().await;
    SetStackPolicy: Write, named() => set_stack_policy().await;
    SignalResource: Write, named() => signal_resource().await;
    UpdateStack: Write, named() => update_stack().await;
    UpdateTerminationProtection: Write, named() => update_termination_protection().await;
    ValidateTemplate: Read, named() => validate_template().await;
}
