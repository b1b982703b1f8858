//! Authentication and authorization: signatures, tokens, certificates and IAM policies.

pub mod caller_proof;
pub mod certificate;
pub mod circumstances;
pub mod expiring_token;
pub mod json;
pub mod jwks;
pub mod jwt;
pub mod pem;
pub mod policy;
pub mod principal;
pub mod sigv4;
mod text;
