//! The resources of V2's APIs, one file each: HTTP APIs and WebSocket APIs.

mod api;
mod as_rest;
mod authorizer;
mod cors;
mod deployment;
mod integration;
mod model;
mod protocol;
mod rest_features;
mod rest_view;
mod route;
mod route_key;
mod stage;
mod subtype;
mod vpc_link;

pub use api::{Api, FileOwner, TRANSFER_MODE_TAG};
pub use authorizer::{Authorizer, JwtConfiguration};
pub use cors::Cors;
pub use deployment::{Deployment, Snapshot, SnapshotIntegration, SnapshotRoute};
pub use integration::{Integration, IntegrationResponse};
pub use model::Model;
pub use protocol::Protocol;
pub use rest_features::{CACHE_TAG, FEATURES_TAG, ResponseCache, RestFeature};
pub use rest_view::{KEY_FROM_AUTHORIZER, KEY_FROM_HEADER};
pub use route::{AuthorizationType, Route, RouteResponse};
pub use route_key::{DEFAULT, RouteKey};
pub use stage::{LoggingLevel, RouteSettings, ServiceStage, Stage};
pub use subtype::Subtype;
pub use vpc_link::VpcLink;
