//! Corrects the URLs in response headers that would lead a caller away from the public address.

use std::net::{IpAddr, SocketAddr};

use percent_encoding::{CONTROLS, percent_encode};

use crate::execute::state::{Context, PublicAddress};
use turnpike_http::client::Origin;
use turnpike_http::client::backend::{Call, Exchange};
use turnpike_http::{Headers, Name};

/// The backend that has sent a response.
struct Responder<'a> {
    origin: &'a Origin,
    /// The target's address, if the backend is a pool.
    target: Option<SocketAddr>,
    /// The path that precedes the caller's in requests.
    base_path: &'a str,
}

/// Corrects `Location` and `Content-Location`.
#[inline(never)]
pub(in crate::execute) fn correct_locations(
    headers: &mut Headers,
    call: &Call,
    exchange: &Exchange,
    context: &Context,
) {
    let forwarding = context.method().and_then(|method| method.integration.forwarding());
    let Some((forwarding, public)) = forwarding.zip(context.kind.public()) else { return };
    let target = exchange.extension.as_ref().and_then(|extension| extension.responder.get());
    let backend = Responder { origin: &call.origin, target, base_path: &forwarding.base_path };
    for name in ["Location", "Content-Location"] {
        let Some(sent) = headers.last(name) else { continue };
        // Some servers do not escape other bytes than ASCII.
        let sent = percent_encode(sent.as_bytes(), CONTROLS).to_string();
        if let Some(url) = corrected(&sent, &backend, public) {
            headers.remove(name);
            headers.append_text(Name::parsed(name.as_bytes()), &url);
        }
    }
}

/// Returns `None` for a URL that is right, that is relative to the request's path, or that names
/// another server.
fn corrected(url: &str, backend: &Responder<'_>, public: &PublicAddress) -> Option<String> {
    let with_scheme = url.starts_with("//").then(|| format!("http:{url}"));
    let (start, path) = match Origin::parse(with_scheme.as_deref().unwrap_or(url)) {
        Some((named, path)) if backend.is(&named) || is_public(&named, backend, public) => {
            (format!("{}://{}", public.scheme(), public.authority()), path)
        }
        None if url.starts_with('/') && with_scheme.is_none() => (String::new(), url),
        _ => return None,
    };
    // A service that reads `X-Forwarded-Prefix` has added the prefix itself.
    let within = below(path, &public.prefix).filter(|_| !public.prefix.is_empty());
    let within = within.or_else(|| below(path, backend.base_path)).unwrap_or(path);
    let slash = if within.starts_with('/') || within == path { "" } else { "/" };
    let new = [&start, &public.prefix, slash, within].concat();
    // Without the backend's base path, a path could begin like the name of another server.
    (new != url && !new.starts_with("//") && !new.starts_with("/\\")).then_some(new)
}

/// The rest of a path that begins with the segments of `prefix`.
fn below<'p>(path: &'p str, prefix: &str) -> Option<&'p str> {
    path.strip_prefix(prefix).filter(|rest| rest.is_empty() || rest.starts_with(['/', '?', '#']))
}

/// Whether an origin has the public host. Servers often add their own scheme or port to it.
fn is_public(named: &Origin, backend: &Responder<'_>, public: &PublicAddress) -> bool {
    let has_port = named.authority.ends_with(&format!(":{}", named.port));
    named.host.eq_ignore_ascii_case(public.host.trim_matches(['[', ']']))
        && (!has_port || named.port == public.port || backend.has_port(named.port))
}

impl Responder<'_> {
    fn has_port(&self, port: u16) -> bool {
        self.origin.port == port || self.target.is_some_and(|target| target.port() == port)
    }

    /// Whether an origin names this backend, by any of the names that a server uses for itself.
    fn is(&self, named: &Origin) -> bool {
        let is_own = |address: IpAddr| {
            address.is_loopback()
                || address.is_unspecified()
                || self.target.is_some_and(|target| target.ip() == address)
        };
        // A service that gets its own `Host` may combine it with the public scheme.
        named.authority.eq_ignore_ascii_case(&self.origin.authority)
            || self.has_port(named.port)
                && (named.host == "localhost" || named.host.parse().is_ok_and(is_own))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_locations_of_the_backend_are_corrected() {
        let (origin, _) = Origin::parse("http://shop:8000").unwrap();
        let target = "10.0.0.5:9000".parse().ok();
        for (prefix, base_path, url, expected) in [
            ("", "", "http://shop:8000/a?b#c", Some("https://api.test/a?b#c")),
            ("", "", "https://SHOP:8000", Some("https://api.test")),
            ("", "", "//shop:8000/a", Some("https://api.test/a")),
            ("", "", "http://localhost:8000/a", Some("https://api.test/a")),
            ("", "", "http://10.0.0.5:9000/a", Some("https://api.test/a")),
            ("", "", "http://api.test/a", Some("https://api.test/a")),
            ("", "", "http://api.test:8000/a", Some("https://api.test/a")),
            ("", "", "https://api.test/a", None),
            ("", "", "https://api.test:8443/a", None),
            ("", "", "http://localhost:3000/callback", None),
            ("", "", "http://shop:8000.other.test/", None),
            ("", "", "http://shop:8000@other.test/", None),
            ("", "", "//other.test/a", None),
            ("", "", "/a", None),
            ("", "/v1", "/v1/a", Some("/a")),
            ("", "/v1", "/v1?a", Some("/?a")),
            ("", "/v1", "/v1//other.test", None),
            ("/live", "", "/", Some("/live/")),
            ("/live", "", "/lively", Some("/live/lively")),
            ("/live", "", "/live/a", None),
            ("/live", "", "a/b", None),
            ("/live", "", "mailto:a@shop", None),
            ("/live", "/v1", "http://shop:8000/v1/a", Some("https://api.test/live/a")),
        ] {
            let public = PublicAddress {
                secure: true,
                host: "api.test".to_owned(),
                is_known: true,
                port: 443,
                prefix: prefix.to_owned(),
                path: String::new(),
            };
            let found = corrected(url, &Responder { origin: &origin, target, base_path }, &public);
            assert_eq!(found.as_deref(), expected, "{prefix} {base_path} {url}");
        }
    }
}
