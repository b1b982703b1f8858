//! Gives each target of a pool the `Host` that it would get as the only backend (docs/backends.md#tls).

use std::net::IpAddr;

use crate::execute::state::Context;
use crate::execute::transparent;
use crate::stage::{HttpTarget, TargetKind};
use turnpike_http::Known;
use turnpike_http::client::backend::{Call, TargetNaming};
use turnpike_mapping::http_parameters::Change;
use turnpike_model::transparent::BackendHost;

/// How the attempts of a call to a pool are addressed.
pub(super) fn naming(call: &Call, context: &Context) -> Box<TargetNaming> {
    let method = context.method();
    if method.and_then(|method| method.target()).is_none_or(chooses_host) {
        return TargetNaming::new(|_| {});
    }
    let forwarding = method.and_then(|method| method.integration.forwarding());
    let Some(public) = forwarding.and(context.kind.public()) else {
        // A private integration has given the caller's host to the listener's rules.
        return TargetNaming::new(|call| call.headers.remove(Known::Host));
    };
    let chosen = context.deployed().and_then(|deployed| deployed.transparency()?.host);
    // With the setting `own`, the call is already addressed to the pool.
    let pool = &call.origin.authority;
    let former = [
        format!("{}://{}", public.scheme(), public.authority()),
        format!("http://{pool}"),
        format!("https://{pool}"),
    ];
    TargetNaming::new(move |call| {
        let is_named = call.origin.host.parse::<IpAddr>().is_err();
        if chosen.map_or(is_named, |host| host == BackendHost::Own) {
            former.iter().for_each(|origin| transparent::readdress(call, origin));
        }
    })
}

/// Whether the `Host` of an integration's calls, if they have one, comes from a mapping.
fn chooses_host(target: &HttpTarget) -> bool {
    let mut changes = target.request.0.iter().map(|(change, _)| change);
    matches!(target.kind, TargetKind::Templates)
        || changes
            .any(|it| matches!(it, Change::Header(_, name) if name.eq_ignore_ascii_case("host")))
}
