//! The address at which a caller has reached a transparent API (docs/services.md#the-public-address).

use super::known_host::{is_known, is_local_call};
use super::owner::{Owner, PublicSite};
use super::steps::Form;
use crate::message::{Head, Via};
use turnpike_http::Known;

/// The root of a stage, as the caller sees it.
#[derive(Debug)]
pub(crate) struct PublicAddress {
    pub(crate) secure: bool,
    /// The host without its port. An IPv6 address has brackets.
    pub(crate) host: String,
    /// Whether the backend may see the host. Otherwise, the caller may have chosen it.
    pub(crate) is_known: bool,
    pub(crate) port: u16,
    /// The path of the root, without a trailing slash.
    pub(crate) prefix: String,
    /// The path within the stage as the caller has sent it, with a leading slash.
    pub(crate) path: String,
}

/// How a request has named its stage.
pub(crate) struct NamedStage<'a> {
    pub(crate) api: &'a str,
    pub(crate) stage: &'a str,
    pub(crate) form: Form,
    /// The length of the end of the request's path that is within the stage, in bytes.
    pub(crate) path_length: usize,
}

impl PublicAddress {
    /// The address in a request. If the node has a public URL, that URL replaces a host or a port
    /// which the node does not know: a backend may put the address into a link for someone else.
    pub(crate) fn of(request: &Head, named: &NamedStage<'_>, owner: &Owner) -> Self {
        let sent = request.uri.path();
        let (before, path) = sent.split_at(sent.len().saturating_sub(named.path_length));
        let segments = before.split('/').filter(|segment| !segment.is_empty());
        let mut address = Self {
            secure: request.secure,
            host: request.host.to_string(),
            is_known: owner.public_site.is_some() || is_known(request, named.form, owner),
            port: port_of(request),
            prefix: segments.flat_map(|segment| ["/", segment]).collect(),
            path: [if path.starts_with('/') { "" } else { "/" }, path].concat(),
        };
        if let Some(site) = &owner.public_site {
            address.verify(request, named, site, owner);
        }
        address
    }

    fn verify(&mut self, request: &Head, named: &NamedStage<'_>, site: &PublicSite, owner: &Owner) {
        let PublicSite { origin, is_by_api, path } = site;
        let host = self.host.trim_end_matches('.').to_ascii_lowercase();
        let is_direct = request.via == Via::Direct;
        if named.form == Form::DomainName {
            if self.port != origin.port && !(is_direct && self.port == request.port) {
                self.port = default_port(self.secure);
            }
            return;
        }
        if is_local_call(request, owner) {
            return;
        }
        let public = site.host();
        let NamedStage { api, stage, .. } = *named;
        let own = if *is_by_api { format!("{api}.{public}") } else { public.clone() };
        if host == own || *is_by_api && host == format!("{api}-{stage}.{public}") {
            self.host = host;
        } else if named.form == Form::AnyHost {
            self.host = public;
        } else {
            let stage = if stage.starts_with('$') { String::new() } else { format!("/{stage}") };
            self.host = own;
            self.prefix =
                if *is_by_api { stage } else { format!("/_aws/execute-api/{api}{stage}") };
        }
        (self.secure, self.port) = (origin.secure, origin.port);
        self.prefix.insert_str(0, path);
    }

    /// `http` or `https`.
    pub(crate) fn scheme(&self) -> &'static str {
        if self.secure { "https" } else { "http" }
    }

    /// The host, with its port unless that is the scheme's default.
    pub(crate) fn authority(&self) -> String {
        match self.port == default_port(self.secure) {
            true => self.host.clone(),
            false => format!("{}:{}", self.host, self.port),
        }
    }

    /// The URL of the root, without a trailing slash.
    pub(crate) fn url(&self) -> String {
        format!("{}://{}{}", self.scheme(), self.authority(), self.prefix)
    }
}

fn default_port(secure: bool) -> u16 {
    if secure { 443 } else { 80 }
}

fn named_port(request: &Head) -> Option<u16> {
    request.headers.last_text(Known::Host)?.rsplit_once(':')?.1.parse().ok()
}

/// The port that the caller has used. Only `Host` has it if the port was translated on the way.
fn port_of(request: &Head) -> u16 {
    named_port(request).unwrap_or(match request.via {
        Via::Proxy { .. } => request.port,
        Via::Direct | Via::Unnamed => default_port(request.secure),
    })
}
