//! The parts of S3, Parameter Store and ECR that deployment tools use for their uploads.

pub mod blobs;
pub mod ecr;
pub mod s3;
pub mod ssm;
