//! Calls of services in the cluster and outside it, and which of them a change needs.

mod operation;
mod outside;
mod parts;
mod wait;

pub(super) use operation::Operation;
pub(super) use outside::{Service, json_call};
pub(super) use parts::{Part, converge, dismantle, tag_parts, update};
pub(super) use wait::Wait;
