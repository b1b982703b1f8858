//! Imports a service's OpenAPI document: repairs it, creates or updates the API, deploys it, and
//! provides a usage plan and a key. `turnpike import` and the console both run this code.
//!
//! The crate is a client of the control plane, so each call is authorized and audited as usual.
//! [`Plan::new`] changes nothing, and [`Plan::apply`] makes the changes.

mod plan;

mod advice;
mod publish;
mod stage_review;
mod transparency;

mod options;
mod service;
mod usage_plan;

pub mod apis;
pub mod backend;
pub mod fate;
pub mod source;

mod client;

pub use client::{Client, all};
pub use options::{Options, origin};
pub use plan::{Imported, Plan, dry};
pub use publish::{Published, local_url_by_path, url_of};
pub use service::{BackendCredential, MAX_CREDENTIAL, SERVICE_HEADING};
pub use stage_review::StageReview;
pub use transparency::root_url;
pub use usage_plan::TAG as PLAN_TAG;
