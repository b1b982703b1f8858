//! Finds the stages whose rollouts, caches and long-lived exchanges behave differently.

use std::io;

use crate::findings::{Findings, Rule};
use crate::inventory::Inventory;
use crate::release::Release;
use crate::served::{Route, Served};
use turnpike_catalog::keys;
use turnpike_model::balancer::{LoadBalancer, ProtocolVersion};
use turnpike_model::connection::{PASSTHROUGH_TAG, is_resumable};
use turnpike_model::rest::behavior::{Difference, Origins};
use turnpike_model::rest::{ROLLOUT_TAG, TransferMode};

const ROLLOUTS: Rule<'_> = Rule::notice(
    "rollout-outcomes",
    "The rollouts of these stages also roll back a deployment that changes its kind of response, such \
     as from JSON to 204. min-requests counts only successes.",
    "For such a deployment, add max-outcome-shift=off to the tag canary-rollout after all nodes are \
     upgraded.",
);
const ROLLOUT_STATUS: Rule<'_> = Rule::notice(
    "rollout-status",
    "A rollout's status has numbers for p50, p90 and p99 even if nothing was measured.",
    "If a script tests them for null, make it read `unmeasured`.",
);
const CACHES: Rule<'_> = Rule::notice(
    "shared-caches",
    "These caches no longer share a response that fits only one caller. Backends get more requests if \
     they send Set-Cookie, Cache-Control: private, Vary, or errors such as 401 and 429.",
    "To cache responses with cookies, send Cache-Control: public. For private responses, add the \
     caller's credential to the cache key.",
);
const STREAMS: Rule<'_> = Rule::notice(
    "revoked-streams",
    "The gRPC streams, tunnels, streamed responses and resumable connections of these routes end \
     within five seconds after their API key is disabled, deleted or removed from the stage's plan.",
    "Disable an old key only after its clients have moved to the new one.",
);
const GROUP_MESSAGES: Rule<'_> = Rule::notice(
    "group-messages",
    "These resumable APIs have no $default route. A client's group messages now obey the stage's \
     throttle, and count toward the usage plan of the key for $connect.",
    "If clients send group messages, raise those limits, or add a $default route with its own \
     settings.",
);

pub(crate) fn check(
    inventory: &Inventory,
    origins: &Origins,
    release: Release,
    findings: &mut Findings,
) -> io::Result<()> {
    let grpc = grpc_balancers(inventory)?;
    inventory.each_served(|served| {
        let tags = &served.stage_tags;
        let resumes = served.is_websocket_api && is_resumable(tags);
        for (rule, applies) in [
            (ROLLOUTS, release < Release::V0_4 && tags.contains_key(ROLLOUT_TAG)),
            (ROLLOUT_STATUS, release == Release::V0_4 && tags.contains_key(ROLLOUT_TAG)),
            (CACHES, served.has_cache && !served.is_http_api),
            (GROUP_MESSAGES, resumes && !served.has_default_route),
        ] {
            if applies {
                findings.add(rule, served.subject(), [format!("stage {}", served.stage)]);
            }
        }
        if resumes && served.keyed_routes.contains("$connect") {
            findings.add(STREAMS, served.subject(), [served.place("$connect")]);
        }
        let has_tunnels = tags.get(PASSTHROUGH_TAG).is_some_and(|value| value == "on");
        let version = served.behavior.unwrap_or_else(|| origins.of(&served.api));
        let streams_by_default = !version.has(Difference::Buffering) && !served.is_websocket_api;
        for route in served.routes.iter().filter(|it| served.keyed_routes.contains(&it.key)) {
            if route.integration.transfer_mode == Some(TransferMode::Stream)
                || route.is_http() && (has_tunnels || streams_by_default)
                || grpc.iter().any(|balancer| calls(served, route, balancer))
            {
                findings.add(STREAMS, served.subject(), [served.place(&route.key)]);
            }
        }
    })
}

/// The load balancers that forward to a gRPC pool.
fn grpc_balancers(inventory: &Inventory) -> io::Result<Vec<LoadBalancer>> {
    let mut groups = inventory.list(&keys::target_groups())?;
    groups.retain(|group| group.protocol_version == ProtocolVersion::Grpc);
    let mut balancers = inventory.list(&keys::load_balancers())?;
    balancers.retain(|balancer| {
        groups.iter().any(|group| balancer.group_arns().any(|arn| arn == group.arn))
    });
    Ok(balancers)
}

fn calls(served: &Served, route: &Route, balancer: &LoadBalancer) -> bool {
    served.uris(route).iter().chain(&route.integration.target).any(|address| {
        address.contains(&balancer.dns_name)
            || *address == balancer.arn
            || balancer.listeners.iter().any(|listener| *address == listener.arn)
    })
}
