//! The targets of integrations: HTTP endpoints, Lambda functions, AWS services, and MOCK.

mod cluster_services;
pub mod lambda;
mod mock;
mod subtypes;

pub use cluster_services::ClusterServices;
pub use mock::status_code;
pub use subtypes::subtype_input;
