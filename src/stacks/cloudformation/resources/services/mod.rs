//! The types of the cluster's services other than API Gateway, and of services outside it.
//!
//! Most describe a resource as a list of `calls::Part`s, from which the calls of an update follow.

mod acm;
mod bridges;
mod calls;
mod cloud_control;
mod cloudwatch;
mod direct;
mod dynamodb;
mod ecr;
mod elbv2;
mod iam;
mod lambda;
mod logs;
mod placement;
mod properties;
mod queries;
mod s3;
mod schedules;
mod skipped;
mod sns;
mod sqs;
mod ssm;
mod wafv2;

use crate::handler::{ResourceType, row};
use skipped::OrSkipped;

pub(super) use cloud_control::{examine, is_of_no_service};
pub(crate) use direct::secret_value;
pub(super) use direct::types as direct_types;
pub(crate) use queries::{ask_outside, check_outside};
pub(super) use wafv2::needs_cloud_control;

pub(super) const TYPES: &[ResourceType] = &[
    row::<acm::Certificate>(),
    row::<cloudwatch::Alarm>(),
    cloudwatch::COMPOSITE_ALARM,
    row::<dynamodb::GlobalTable>(),
    row::<dynamodb::Table>(),
    row::<ecr::Repository>(),
    elbv2::LISTENER,
    elbv2::LISTENER_RULE,
    elbv2::LOAD_BALANCER,
    elbv2::TARGET_GROUP,
    row::<iam::access_key::AccessKey>(),
    row::<iam::group::Group>(),
    row::<iam::holder_policy::HolderPolicy>(),
    iam::holder_policy::GROUP_POLICY,
    iam::holder_policy::USER_POLICY,
    row::<iam::managed_policy::ManagedPolicy>(),
    row::<iam::oidc_provider::OidcProvider>(),
    row::<iam::policy::Policy>(),
    row::<iam::role::Role>(),
    row::<iam::service_linked_role::ServiceLinkedRole>(),
    row::<iam::user::User>(),
    row::<iam::user_to_group_addition::UserToGroupAddition>(),
    row::<lambda::alias::Alias>(),
    row::<lambda::event_source_mapping::EventSourceMapping>(),
    row::<lambda::event_invoke_config::EventInvokeConfig>(),
    row::<lambda::function::Function>(),
    row::<lambda::layer::LayerVersion>(),
    row::<lambda::layer::LayerVersionPermission>(),
    row::<lambda::permission::Permission>(),
    row::<lambda::url::Url>(),
    row::<lambda::version::Version>(),
    row::<OrSkipped<logs::deliveries::Delivery>>(),
    row::<OrSkipped<logs::deliveries::Destination>>(),
    row::<OrSkipped<logs::deliveries::Source>>(),
    row::<logs::log_group::LogGroup>(),
    row::<logs::log_stream::LogStream>(),
    row::<s3::bucket::Bucket>(),
    row::<s3::bucket_policy::BucketPolicy>(),
    row::<s3::notifications::CdkNotifications>(),
    row::<schedules::Schedule>(),
    row::<schedules::ScheduleGroup>(),
    row::<skipped::default_group::DefaultGroup>(),
    row::<sns::Topic>(),
    row::<sqs::Queue>(),
    row::<ssm::Parameter>(),
    wafv2::ASSOCIATION,
    wafv2::IP_SET,
    wafv2::LOGGING_CONFIGURATION,
    wafv2::REGEX_PATTERN_SET,
    wafv2::RULE_GROUP,
    wafv2::WEB_ACL,
    row::<cloud_control::Any>(),
];
