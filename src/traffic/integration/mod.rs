//! The targets of integrations: HTTP endpoints, Lambda functions, AWS services, and MOCK. Issuers
//! of tokens, too, whose keys authorizers need.

pub mod aws;
mod fetching;
pub mod issuers;
pub mod lambda;
mod mock;
mod turns;

pub use mock::status_code;
