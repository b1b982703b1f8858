//! Compiled stages. A [`StageSupervisor`] has each stage compiled when it changes, and requests
//! find the result in the [`Directory`].

mod actor;
mod api_tags;
mod bucket;
mod cache;
mod canary;
mod coalescing_cache;
mod compiled;
mod copy_budget;
mod counted;
mod directory;
mod domain_names;
mod firewall;
mod measurement;
mod outline;
mod path_start;
mod pool_users;
mod private_access;
mod router;
mod routing_rules;
mod stage_acl;
mod supervisor;
mod throttle;
mod throttles;
mod unstored;
mod web_acls;

#[cfg(test)]
mod fuzz;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::HashMap;

pub use actor::StageParts;
pub use bucket::Bucket;
pub(crate) use cache::CostStatement;
pub use cache::{CachePolicy, CachedResponse, KeyExtent, MAX_CACHED_BODY, Variant};
pub use canary::{Side, Split};
pub use coalescing_cache::{CoalescingCache, Lookup, Reservation, Weighed, cache_key};
pub(crate) use compiled::{BackendCredential, CompiledCost, OwnResponse, RouteRules};
pub use compiled::{
    BinaryTypes, BodyModel, CONNECT, Chosen, CompiledAuthorizer, CompiledAws, CompiledCall,
    CompiledCanary, CompiledCors, CompiledGatewayResponse, CompiledHttp, CompiledIntegration,
    CompiledLambda, CompiledMethod, CompiledMock, CompiledPolicy, CompiledResponse, CompiledRoute,
    CompiledStage, DISCONNECT, Deployed, Forwarding, GatewayResponses, Host, HttpApi, HttpRoute,
    HttpTarget, KEY_HEADER, Logging, Mapped, Mappings, MessageModels, Monitoring, Payload,
    PermissionCache, Required, Rights, Routes, Selector, SideMetrics, StageSettings, TargetKind,
    TemplateChoice, Unmappable, accepted, media_type, review_methods, review_routes,
};
pub(crate) use copy_budget::CopyBudget;
pub use directory::Directory;
pub(crate) use directory::Slot;
pub use domain_names::{BasePaths, Destination, DomainNames};
pub use measurement::{CompiledTrial, Measured, MirroredResponse, RouteRecorder};
pub(crate) use measurement::{OpenRequest, Sampled};
pub use outline::{StageBackend, StageOutline};
pub use path_start::first_segment;
pub use private_access::PrivateAccess;
pub use router::{Found, PathParameters, Router};
pub(crate) use stage_acl::{SharedAcl, StageAcl};
pub use supervisor::StageSupervisor;
pub use throttles::Throttles;
pub use web_acls::WebAcls;

/// A table whose keys come from operators. Callers only look things up in it, so it can use a fast
/// hash that does not resist collisions made on purpose.
type Table<K, V> = HashMap<K, V, foldhash::fast::RandomState>;
