//! The AWS services around API Gateway: identities, certificates, pools, web ACLs and telemetry.
//!
//! Each has a folder, with its table in `operations.rs`. `turnpike_control` has the frame that
//! serves the tables.

pub mod acm;
pub mod cloudtrail;
pub mod cloudwatch;
pub mod cognito_identity;
pub mod elbv2;
pub mod iam;
pub mod logs;
pub mod migration;
pub mod sts;
pub mod wafv2;
pub mod xray;
