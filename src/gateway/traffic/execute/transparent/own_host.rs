//! Serves backends that need their own `Host` (docs/services.md#the-public-address).

use std::sync::Arc;

use crate::execute::state::{Context, Outcome, PublicAddress};
use crate::stage::{CompiledIntegration, Forwarding};
use turnpike_http::client::backend::Call;
use turnpike_http::{Body, Known, Name};
use turnpike_model::transparent::BackendHost;

/// Addresses a call to the backend's own host, if that is the setting or the backend has rejected this
/// public host before.
pub(super) fn choose(call: &mut Call, forwarding: &Forwarding, context: &Context) {
    let Some(public) = context.kind.public() else { return };
    // Any site can make its own name lead to the node, and its pages must not pass for the backend's.
    if !public.is_known && forwarding.host == BackendHost::Public {
        return;
    }
    let rejected = forwarding.rejected_host.load();
    if call
        .headers
        .last_text(Known::Host)
        .is_none_or(|it| rejected.as_deref().is_some_and(|host| host == it))
    {
        readdress(call, &origin_of(public));
    }
}

fn origin_of(public: &PublicAddress) -> String {
    format!("{}://{}", public.scheme(), public.authority())
}

/// Addresses a call that was made for the `former` origin to its own.
///
/// Services compare `Origin` and `Referer` with `Host`, so a request from one of their own pages must
/// have the same host in all three. Any other origin stays as it is.
pub(in crate::execute) fn readdress(call: &mut Call, former: &str) {
    call.headers.remove(Known::Host);
    for name in ["Origin", "Referer"] {
        let Some(url) = call.headers.last_text(name) else { continue };
        let rest = url.strip_prefix(former);
        if let Some(rest) = rest.filter(|rest| rest.is_empty() || rest.starts_with('/')) {
            let scheme = if call.origin.secure { "https" } else { "http" };
            let own = format!("{scheme}://{}{rest}", call.origin.authority);
            call.headers.remove(name);
            call.headers.append_text(Name::parsed(name.as_bytes()), &own);
        }
    }
}

/// Changes a call that has got 421 so that the backend gets its own `Host`. Returns `false` if the
/// call is not to be sent again. The status permits a retry of any method (RFC 9110, 15.5.20).
#[cold]
pub(in crate::execute) fn fall_back_to_own_host(call: &mut Call, outcome: &mut Outcome) -> bool {
    let context = outcome.context();
    let (Some(CompiledIntegration::Http(http)), Some(public)) =
        (context.method().map(|method| &method.integration), context.kind.public())
    else {
        return false;
    };
    let Some(forwarding) = http.forwarding.as_ref().filter(|_| http.via.is_none()) else {
        return false;
    };
    let (settings, host) =
        (context.deployed().and_then(|it| it.transparency()), public.authority());
    if settings.is_none_or(|settings| settings.host.is_some())
        || call.headers.last_text(Known::Host) != Some(&host)
    {
        return false;
    }
    forwarding.rejected_host.store(Some(Arc::new(host)));
    if matches!(call.body, Body::Stream { .. }) || call.headers.has(Known::Upgrade) {
        outcome.relay.get_or_insert_default().advice =
            Some("the backend rejected the public Host with 421; import with --backend-host own");
        return false;
    }
    readdress(call, &origin_of(public));
    outcome.decided("attempt", |_| "status 421; the backend now gets its own Host".to_owned());
    true
}
