//! The table of ECR's operations.

use super::Target;
use crate::Consistency::Local;
use crate::operations;

operations! {
    DescribeRepositories: Read, repositories(), consistency: Local => describe_repositories();
}
