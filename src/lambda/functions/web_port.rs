//! Assigns a port to each environment of a function that uses the Lambda Web Adapter.
//!
//! At AWS, each environment has its own network, and its web server listens on a fixed port. Here,
//! environments share the host's ports, so an adapter could reach another environment's server.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;
use std::ops::Range;
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::{SocketAddr, UnixDatagram};

use tokio::net::TcpSocket;

use super::layers::WRAPPER;

/// The adapter's default port.
const DEFAULT: u16 = 8080;
/// The ports to assign. They are above Linux's default ephemeral range, so the kernel does not give
/// one to another socket before the server listens.
const PORTS: Range<u16> = 61_000..65_000;
/// Maximum number of ports to try.
const ATTEMPTS: usize = 100;
/// The adapter's variables for the server's port, in the order of their precedence.
const PORT: [&str; 2] = ["AWS_LWA_PORT", "PORT"];
/// The adapter's variables for the port of the readiness check.
const READINESS_PORT: [&str; 2] = ["AWS_LWA_READINESS_CHECK_PORT", "READINESS_CHECK_PORT"];

/// The reservation of a port. Dropping it releases the port.
pub(super) struct WebPort {
    /// An abstract socket that is named after the port. It also excludes the host's other nodes.
    _lock: UnixDatagram,
}

impl WebPort {
    /// Reserves a port and sets it in the variables, if the function uses the adapter. An
    /// interpreter can move a hard-coded port (`can_move`); any other program gets the configured
    /// port whenever that port is free.
    pub(super) fn assign(
        extensions: &[String],
        variables: &mut BTreeMap<String, String>,
        can_move: bool,
    ) -> io::Result<Option<Self>> {
        let is_configured = variables.get(WRAPPER).is_some_and(|it| it.ends_with("/opt/bootstrap"))
            || variables.keys().any(|name| name.starts_with("AWS_LWA_"));
        if !extensions.iter().any(|name| is_configured || name == "lambda-adapter") {
            return Ok(None);
        }
        let configured = PORT.iter().find_map(|name| variables.get(*name)?.parse().ok());
        let configured = configured.unwrap_or(DEFAULT);
        let random = std::iter::repeat_with(|| rand::random_range(PORTS)).take(ATTEMPTS);
        let mut candidates = (!can_move).then_some(configured).into_iter().chain(random);
        let found = candidates.find_map(|port| Some((port, Self::reserve(port).ok()?)));
        let (port, reservation) = found.ok_or_else(|| {
            io::Error::other(format!("no port in {PORTS:?} is free for the function's web server"))
        })?;
        for name in PORT {
            variables.entry(name.to_owned()).or_insert_with(|| configured.to_string());
        }
        for name in PORT.into_iter().chain(READINESS_PORT) {
            if let Some(value) = variables.get_mut(name).filter(|it| it.parse() == Ok(configured)) {
                *value = port.to_string();
            }
        }
        variables.insert("TURNPIKE_PORT_MAP".to_owned(), format!("{configured}:{port}"));
        Ok(Some(reservation))
    }

    fn reserve(port: u16) -> io::Result<Self> {
        let name = SocketAddr::from_abstract_name(format!("turnpike-web-port-{port}"))?;
        let lock = UnixDatagram::bind_addr(&name)?;
        let probe = TcpSocket::new_v4()?;
        probe.set_reuseaddr(true)?;
        probe.bind((Ipv4Addr::UNSPECIFIED, port).into())?;
        Ok(Self { _lock: lock })
    }
}
