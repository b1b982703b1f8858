//! The data model of APIs: plain data with serde, no clock, no I/O, no runtime.
//!
//! These types are what the catalog stores. Clients see others: the control planes translate, so
//! that their format follows AWS's API while the stored documents can evolve independently.

pub mod access;
pub mod annotations;
pub mod arn;
pub mod balancer;
pub mod certificate;
pub mod closure;
pub mod connection;
pub mod cost;
pub mod duration;
pub mod function;
pub mod function_url;
pub mod http;
pub mod iam;
pub mod id;
pub mod invoke_config;
pub mod java;
pub mod json;
pub mod key_sources;
pub mod layer;
pub mod local_hosts;
pub mod log_delivery;
pub mod logs;
pub mod migration;
mod package;
pub mod portal;
pub mod portal_site;
pub mod readings;
pub mod rest;
pub mod sampling;
pub mod service;
pub mod spelling;
pub mod tags;
pub mod text;
pub mod throttling;
pub mod transparent;
pub mod waf;
pub mod waf_shapes;
pub mod work;
