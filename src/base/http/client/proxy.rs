//! Tunnels through the forward proxy that `HTTPS_PROXY` names, for hosts that `NO_PROXY` does not
//! exempt.

use std::io;
use std::net::IpAddr;
use std::sync::LazyLock;

use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::Origin;

/// Maximum length of the proxy's response to `CONNECT`, in bytes.
const MAX_RESPONSE: usize = 8 * 1024;
/// Maximum number of header fields in that response.
const MAX_FIELDS: usize = 64;

/// The proxy settings of this process, read once.
static SETTINGS: LazyLock<Result<Option<Settings>, InvalidProxy>> = LazyLock::new(|| {
    let first = |names: [&str; 2]| {
        names.into_iter().find_map(|name| std::env::var(name).ok().filter(|it| !it.is_empty()))
    };
    let exempt = first(["NO_PROXY", "no_proxy"]).unwrap_or_default();
    first(["HTTPS_PROXY", "https_proxy"]).map(|url| Settings::new(&url, &exempt)).transpose()
});

/// `HTTPS_PROXY` cannot be used. The message omits its value, which may contain a password.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
#[error(
    "HTTPS_PROXY cannot be used: expected http://[USER:PASSWORD@]HOST[:PORT], with special characters percent-encoded; https:// and SOCKS proxies are not supported"
)]
pub struct InvalidProxy;

/// The proxy that the environment names, if any.
pub fn configured_proxy() -> Result<Option<&'static Origin>, InvalidProxy> {
    let settings = SETTINGS.as_ref().map_err(|error| *error)?;
    Ok(settings.as_ref().map(|settings| &settings.tunnel.proxy))
}

/// The same proxy for a `reqwest` client, if the environment names one.
pub(super) fn for_reqwest() -> Option<reqwest::Proxy> {
    let settings = SETTINGS.as_ref().ok()?.as_ref()?;
    let proxy = reqwest::Proxy::custom(|url| {
        let tunnel = settings.tunnel(&Origin::parse(&url.origin().ascii_serialization())?.0)?;
        Some(format!("http://{}", tunnel.proxy.authority))
    });
    Some(match settings.tunnel.intercept.basic_auth() {
        Some(credentials) => proxy.custom_http_auth(credentials.clone()),
        None => proxy,
    })
}

struct Settings {
    /// `None` if `NO_PROXY` is `*`, which the matcher applies to names but not to IP addresses.
    matcher: Option<Matcher>,
    tunnel: Tunnel,
}

impl Settings {
    fn new(url: &str, exempt: &str) -> Result<Self, InvalidProxy> {
        let any = http_for_h2::Uri::from_static("https://any/");
        let intercept =
            Matcher::builder().https(url).build_lossy().intercept(&any).ok_or(InvalidProxy)?;
        let proxy = Origin::parse(&intercept.uri().to_string())
            .map(|(proxy, _)| proxy)
            .filter(|proxy| !proxy.secure)
            .ok_or(InvalidProxy)?;
        let matcher = Matcher::builder().https(url).no(exempt).build_lossy();
        let exempts_all = exempt.split(',').any(|entry| entry.trim() == "*");
        Ok(Self { matcher: (!exempts_all).then_some(matcher), tunnel: Tunnel { proxy, intercept } })
    }

    fn tunnel(&self, origin: &Origin) -> Option<Tunnel> {
        // A proxy's loopback interface is not this machine's.
        let is_loopback = origin.host.eq_ignore_ascii_case("localhost")
            || origin.host.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback());
        if !origin.secure || is_loopback {
            return None;
        }
        let uri = format!("https://{}/", origin.authority).parse().ok()?;
        self.matcher.as_ref()?.intercept(&uri).map(|_| self.tunnel.clone())
    }
}

/// The way to an origin through the proxy.
#[derive(Clone)]
pub struct Tunnel {
    proxy: Origin,
    intercept: Intercept,
}

impl Tunnel {
    /// The tunnel for `origin`, or `None` if it is reached directly.
    pub fn for_origin(origin: &Origin) -> Option<Self> {
        SETTINGS.as_ref().ok()?.as_ref()?.tunnel(origin)
    }

    /// The proxy to connect to.
    pub fn proxy(&self) -> &Origin {
        &self.proxy
    }

    /// Asks the proxy at the other end of `stream` for a tunnel to `to`. The caller sets the
    /// timeout.
    pub async fn open(&self, stream: &mut TcpStream, to: &Origin) -> io::Result<()> {
        let target = match to.host.contains(':') {
            true => format!("[{}]:{}", to.host, to.port),
            false => format!("{}:{}", to.host, to.port),
        };
        let mut request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n");
        if let Some(credentials) = self.intercept.basic_auth().and_then(|it| it.to_str().ok()) {
            request.extend(["Proxy-Authorization: ", credentials, "\r\n"]);
        }
        request.push_str("\r\n");
        stream.write_all(request.as_bytes()).await?;
        let failed = |why: &str| {
            let proxy = &self.proxy.authority;
            io::Error::other(format!("the proxy {proxy} did not open a tunnel to {target}: {why}"))
        };
        // The client speaks first in TLS, so no byte of the tunnel can follow the response yet.
        let mut response = Vec::new();
        while response.len() < MAX_RESPONSE {
            if stream.read_buf(&mut response).await? == 0 {
                return Err(failed("it closed the connection"));
            }
            match status(&response).map_err(|_| failed("its response is not valid HTTP"))? {
                Some(200..300) => return Ok(()),
                Some(status) => return Err(failed(&format!("it responded with status {status}"))),
                None => {}
            }
        }
        Err(failed("its response is too long"))
    }
}

/// The status of a response, or `None` while its head is incomplete.
fn status(response: &[u8]) -> Result<Option<u16>, httparse::Error> {
    let mut fields = [httparse::EMPTY_HEADER; MAX_FIELDS];
    let mut head = httparse::Response::new(&mut fields);
    Ok(if head.parse(response)?.is_complete() { head.code } else { None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_https_origins_that_are_not_exempt_use_the_proxy() {
        for (exempt, uri, expected) in [
            ("", "https://a.example.com", true),
            ("", "https://[fd00::1]:8443", true),
            ("", "http://a.example.com", false),
            ("", "https://localhost", false),
            ("", "https://127.0.0.2", false),
            ("other.test, example.com", "https://a.example.com", false),
            ("example.com", "https://notexample.com", true),
            ("10.0.0.0/8", "https://10.1.2.3", false),
            ("*", "https://10.1.2.3", false),
        ] {
            let settings = Settings::new("user:p%40ss@proxy:3128", exempt).expect("valid");
            let tunnel = settings.tunnel(&Origin::parse(uri).expect(uri).0);
            let proxy = tunnel.as_ref().map(|tunnel| &*tunnel.proxy().authority);
            assert_eq!(proxy, expected.then_some("proxy:3128"), "{exempt} {uri}");
        }
    }

    #[test]
    fn unusable_proxies_are_rejected() {
        for url in ["https://proxy", "socks5://proxy", "ftp://proxy", "http://a b", "http://p:x"] {
            assert!(Settings::new(url, "").is_err(), "{url}");
        }
    }
}
