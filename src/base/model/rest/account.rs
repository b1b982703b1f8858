//! The account: settings that all APIs of a cluster share.

use serde::{Deserialize, Serialize};

/// The account's settings.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Account {
    /// The ARN of the role for writing logs.
    pub cloudwatch_role_arn: Option<String>,
}
