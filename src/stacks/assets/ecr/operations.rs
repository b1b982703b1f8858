//! The table of ECR's operations.

use super::Target;
use turnpike_control::Consistency::Local;
use turnpike_control::operations;

operations! {
    DescribeRepositories: Read, repositories(), consistency: Local => describe_repositories();
}
