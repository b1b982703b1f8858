//! Calls of services in the cluster and outside it, and which of them a change needs.

mod errors;
mod operation;
mod outside;
mod parts;
mod wait;

pub(super) use errors::{NOT_IMPLEMENTED, has_code, is_throttled, is_unclear};
pub(super) use operation::Operation;
pub(super) use outside::{Service, json_1_1_call, json_call};
pub(super) use parts::{Part, converge, dismantle, listed_tags, retag, tag_parts, update};
pub(super) use wait::Wait;
