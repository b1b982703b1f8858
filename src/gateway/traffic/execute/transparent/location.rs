//! Corrects the URLs and paths in response headers that would lead a caller away from the public address.

use std::net::{IpAddr, SocketAddr};

use percent_encoding::{CONTROLS, percent_encode};

use crate::execute::state::{Context, PublicAddress};
use crate::stage::BasePaths;
use turnpike_http::client::Origin;
use turnpike_http::client::backend::{Call, Exchange};
use turnpike_http::{FieldValue, Headers, Name};

/// The backend that has sent a response.
struct Responder<'a> {
    origin: &'a Origin,
    /// The target's address, if the backend is a pool.
    target: Option<SocketAddr>,
    /// The start of the path that the backend has got, in which it differs from the caller's.
    base_path: &'a str,
    /// The start of the caller's path within the stage that a rewrite has replaced.
    replaced: &'a str,
    /// The prefixes of the request's host.
    neighbors: Option<&'a BasePaths>,
}

/// Corrects the headers that have URLs of the backend, or the paths of its cookies.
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
    let (replaced, base_path) = match forwarding.rewrite {
        Some(_) => {
            differing_starts(&public.path, call.target.split('?').next().unwrap_or_default())
        }
        None => ("", forwarding.base_path.as_str()),
    };
    let (origin, neighbors) = (&call.origin, context.domain.as_deref());
    correct(headers, &Responder { origin, target, base_path, replaced, neighbors }, public);
}

/// Two paths without the segments with which both end.
fn differing_starts<'a>(one: &'a str, other: &'a str) -> (&'a str, &'a str) {
    let pairs = one.rsplit('/').zip(other.rsplit('/')).take_while(|(one, other)| one == other);
    let shared: usize = pairs.map(|(segment, _)| segment.len() + 1).sum();
    let start = |path: &'a str| path[..path.len().saturating_sub(shared)].trim_end_matches('/');
    (start(one), start(other))
}

/// Corrects the URLs in one line of a header, with a function that returns a corrected URL.
type Correction = fn(&str, &dyn Fn(&str) -> Option<String>) -> Option<String>;

fn correct(headers: &mut Headers, backend: &Responder<'_>, public: &PublicAddress) {
    const HEADERS: [(&str, Correction); 5] = [
        ("Location", |line, correct| correct(line)),
        ("Content-Location", |line, correct| correct(line)),
        ("Link", in_links),
        ("Refresh", in_refresh),
        ("Set-Cookie", in_cookie),
    ];
    let mut present = [false; HEADERS.len()];
    for (name, _) in headers.iter() {
        let is_it = |known: &(&str, _)| known.0.as_bytes().eq_ignore_ascii_case(name.as_bytes());
        HEADERS.iter().position(is_it).into_iter().for_each(|at| present[at] = true);
    }
    for ((name, correction), _) in HEADERS.into_iter().zip(present).filter(|it| it.1) {
        let correct = |url: &str| match name {
            "Set-Cookie" => cookie_path(url, backend, public),
            _ => corrected(&escaped(url), backend, public),
        };
        // As Latin-1, all bytes come back unchanged.
        let lines = headers
            .all(name)
            .map(|line| String::from_iter(line.as_bytes().iter().map(|it| char::from(*it))));
        let lines = Vec::from_iter(lines.map(|line| (correction(&line, &correct), line)));
        if lines.iter().any(|(new, _)| new.is_some()) {
            headers.remove(name);
            for line in lines.into_iter().map(|(new, old)| new.unwrap_or(old)) {
                let bytes = Vec::from_iter(line.chars().map(|it| it as u8));
                FieldValue::new(&bytes)
                    .into_iter()
                    .for_each(|it| headers.append(Name::parsed(name.as_bytes()), it));
            }
        }
    }
}

/// Some servers do not escape other bytes than ASCII.
fn escaped(latin_1: &str) -> String {
    percent_encode(&Vec::from_iter(latin_1.chars().map(|it| it as u8)), CONTROLS).to_string()
}

/// `Link` has its URLs in angle brackets, outside quoted strings (RFC 8288).
fn in_links(line: &str, correct: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let (mut new, mut rest, mut is_quoted) = (String::new(), line.chars(), false);
    while let Some(next) = rest.next() {
        new.push(next);
        match next {
            '\\' if is_quoted => new.extend(rest.next()),
            '"' => is_quoted = !is_quoted,
            '<' if !is_quoted => {
                let (url, after) = rest.as_str().split_at(rest.as_str().find('>')?);
                new += correct(url).as_deref().unwrap_or(url);
                rest = after.chars();
            }
            _ => {}
        }
    }
    (new != line).then_some(new)
}

/// `Refresh` has a time, and then a URL that `url=` and a quote may precede.
fn in_refresh(line: &str, correct: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let rest = line.split_once([';', ','])?.1.trim_start();
    let named =
        rest.split_once('=').filter(|(name, _)| name.trim_end().eq_ignore_ascii_case("url"));
    let rest = named.map_or(rest, |it| it.1).trim_start_matches([' ', '\'', '"']);
    let url = rest.trim_end_matches([' ', '\'', '"']);
    Some([&line[..line.len() - rest.len()], &correct(url)?, &rest[url.len()..]].concat())
}

/// Browsers reject a cookie named `__Host-…` unless its path is the root.
fn in_cookie(line: &str, correct: &dyn Fn(&str) -> Option<String>) -> Option<String> {
    let (cookie, attributes) = line.split_once(';')?;
    if cookie.get(.."__Host-".len()).is_some_and(|it| it.eq_ignore_ascii_case("__Host-")) {
        return None;
    }
    let new = attributes.split(';').fold(cookie.to_owned(), |new, attribute| {
        let path =
            attribute.split_once('=').filter(|(name, _)| name.trim().eq_ignore_ascii_case("path"));
        match path.and_then(|(name, path)| Some((name, correct(path.trim())?))) {
            Some((name, path)) => format!("{new};{name}={path}"),
            None => format!("{new};{attribute}"),
        }
    });
    (new != line).then_some(new)
}

/// A cookie for the backend's root has to reach the prefix itself, and no other API on the host.
fn cookie_path(path: &str, backend: &Responder<'_>, public: &PublicAddress) -> Option<String> {
    let new = match path.trim_end_matches('/') {
        _ if !path.starts_with('/') || backend.has_paths_of(public) => return None,
        "" => public.prefix.clone(),
        start if start == backend.base_path => [&public.prefix, backend.replaced].concat(),
        _ => public_path(path, backend, public),
    };
    // A semicolon in the prefix would start an attribute.
    Some(if new.is_empty() { "/".to_owned() } else { new })
        .filter(|it| it != path && !it.contains(';'))
}

/// The path at which callers reach one of the backend's.
fn public_path(path: &str, backend: &Responder<'_>, public: &PublicAddress) -> String {
    // A service that reads `X-Forwarded-Prefix` has added the prefix itself.
    let has_prefix = !public.prefix.is_empty() && below(path, &public.prefix).is_some();
    let (replaced, within) = match below(path, backend.base_path) {
        _ if backend.has_paths_of(public) => return path.to_owned(),
        Some(within) if !has_prefix || backend.base_path.len() > public.prefix.len() => {
            (backend.replaced, within)
        }
        _ if has_prefix => return path.to_owned(),
        Some(_) | None => ("", path),
    };
    let slash =
        if within.starts_with('/') || within == path || !replaced.is_empty() { "" } else { "/" };
    [&public.prefix, replaced, slash, within].concat()
}

/// Returns `None` for a URL that is right, that is relative to the request's path, or that names
/// another server.
fn corrected(url: &str, backend: &Responder<'_>, public: &PublicAddress) -> Option<String> {
    let with_scheme = url.starts_with("//").then(|| format!("http:{url}"));
    let mut is_whole = false;
    let (start, path) = match Origin::parse(with_scheme.as_deref().unwrap_or(url)) {
        Some((named, path)) if backend.is(&named) || is_public(&named, backend, public) => {
            is_whole = !backend.is(&named);
            (format!("{}://{}", public.scheme(), public.authority()), path)
        }
        None if url.starts_with('/') && with_scheme.is_none() => (String::new(), url),
        _ => return None,
    };
    // A whole URL with the public host may be meant for another service there.
    let is_neighbor =
        |it: &BasePaths| it.has_prefix_of(path.split(['?', '#']).next().unwrap_or(path));
    let is_meant = is_whole && backend.neighbors.is_some_and(is_neighbor);
    let new = start + &if is_meant { path.to_owned() } else { public_path(path, backend, public) };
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
    /// Whether the backend gets the paths that callers send.
    fn has_paths_of(&self, public: &PublicAddress) -> bool {
        self.base_path.strip_prefix(&public.prefix) == Some(self.replaced)
    }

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
            let found = corrected(
                url,
                &Responder { origin: &origin, target, base_path, replaced: "", neighbors: None },
                &public,
            );
            assert_eq!(found.as_deref(), expected, "{prefix} {base_path} {url}");
        }
    }

    #[test]
    fn cookies_and_links_follow_the_prefix_and_the_rewrite() {
        let (origin, _) = Origin::parse("http://shop:8000").unwrap();
        for (prefix, paths, name, sent, expected) in [
            ("/p", "/a /a", "Set-Cookie", "s=1; Path=/; HttpOnly", "s=1; Path=/p; HttpOnly"),
            ("/p", "/a /a", "Set-Cookie", "path=/; path = /admin/ ", "path=/; path =/p/admin/"),
            ("/p", "/a /a", "Set-Cookie", "s=1; Path=/p/a", ""),
            ("/p", "/a /a", "Set-Cookie", "s=1; Path=a; Paths=/", ""),
            ("/p", "/a /a", "Set-Cookie", "__host-s=1; Path=/; Secure", ""),
            ("/p", "/a /app/a", "Set-Cookie", "s=é; Path=/app", "s=é; Path=/p"),
            ("", "/a /app/a", "Set-Cookie", "s=1; Path=/app/", "s=1; Path=/"),
            ("/p", "/a /p/a", "Set-Cookie", "s=1; Path=/", ""),
            ("/p", "/v1/a /a", "Set-Cookie", "s=1; Path=/", "s=1; Path=/p"),
            ("/p", "/a /p/a", "Location", "/other", ""),
            ("/p", "/v1/a /api/a", "Set-Cookie", "s=1; Path=/api", "s=1; Path=/p/v1"),
            ("/p", "/v1/a /api/a", "Location", "/api/b", "/p/v1/b"),
            ("/p", "/v1/a /a", "Location", "/b", "/p/v1/b"),
            ("/p", "/v1/a /a", "Location", "/p/v1/b", ""),
            ("/p", "/a /a", "Location", "/é", "/p/%C3%A9"),
            ("/p", "/a /a", "Refresh", "5; URL='/b?c=/d'", "5; URL='/p/b?c=/d'"),
            ("/p", "/a /a", "Refresh", "0,/b", "0,/p/b"),
            ("/p", "/a /a", "Refresh", "5", ""),
            (
                "/p",
                "/a /a",
                "Link",
                r#"</a,b>; title="\"</c>", <http://shop:8000/d>, <https://other.test/>"#,
                r#"</p/a,b>; title="\"</c>", <https://api.test/p/d>, <https://other.test/>"#,
            ),
        ] {
            let (path, target) = paths.split_once(' ').unwrap();
            let (host, prefix, path) = ("api.test".into(), prefix.into(), path.to_owned());
            let public =
                PublicAddress { secure: true, host, is_known: true, port: 443, prefix, path };
            let (replaced, base_path) = differing_starts(&public.path, target);
            let mut headers = Headers::default();
            headers.append_text(Name::parsed(name.as_bytes()), sent);
            correct(
                &mut headers,
                &Responder { origin: &origin, target: None, base_path, replaced, neighbors: None },
                &public,
            );
            let expected = if expected.is_empty() { sent } else { expected };
            assert_eq!(headers.last(name).unwrap().as_bytes(), expected.as_bytes(), "{sent}");
        }
    }
}
