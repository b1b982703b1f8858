//! The targets of integrations: HTTP endpoints, Lambda functions, AWS services, and MOCK.

pub mod lambda;
mod mock;
mod subtypes;

pub use mock::status_code;
pub use subtypes::subtype_input;
