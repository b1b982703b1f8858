//! The settings of every `reqwest` client: those for calls that are not on a request's path.

use reqwest::{Client, ClientBuilder, redirect};

use super::tls;

/// The `User-Agent` of all these clients.
const USER_AGENT: &str = concat!("turnpike/", env!("CARGO_PKG_VERSION"));

/// Whether a client uses the proxy that the environment names.
#[derive(Clone, Copy, Debug)]
pub enum Proxy {
    /// Connect directly, whatever the environment says.
    Direct,
    /// Follow `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`.
    FromEnvironment,
}

/// Starts to build a client that trusts the same certificate authorities as calls to backends do.
/// It follows no redirects, which could send credentials or a body to another host.
pub fn builder(proxy: Proxy) -> ClientBuilder {
    let builder = Client::builder()
        .user_agent(USER_AGENT)
        .tls_backend_preconfigured(tls::config(tls::machine_roots()))
        .redirect(redirect::Policy::none());
    match proxy {
        Proxy::Direct => builder.no_proxy(),
        Proxy::FromEnvironment => builder,
    }
}
