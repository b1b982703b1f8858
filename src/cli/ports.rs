//! The quickstart's ports: the usual ones, or free ones where somebody else has those.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use anyhow::Context;
use clap::Args;

use super::output;

/// Ports that a user may choose.
#[derive(Args)]
pub(super) struct Ports {
    /// Port for API requests [default: 8080, or a free port]
    #[arg(long)]
    gateway_port: Option<u16>,
    /// Port for the control plane [default: 9000, or a free port]
    #[arg(long)]
    admin_port: Option<u16>,
    /// Port for metrics [default: 9090, or a free port]
    #[arg(long)]
    metrics_port: Option<u16>,
    /// Port for traffic between nodes [default: 9400, or a free port]
    #[arg(long)]
    cluster_port: Option<u16>,
    /// Port for both API requests and the control plane [default: 4566, or a free port]
    #[arg(long)]
    edge_port: Option<u16>,
    /// Also serve APIs over HTTPS, with a certificate for localhost. Clients must trust the local
    /// certificate authority, which is ca.pem in the data directory.
    #[arg(long)]
    tls: bool,
    /// Port for API requests over HTTPS [default: 8443, or a free port]
    #[arg(long, requires = "tls")]
    tls_port: Option<u16>,
}

/// Where the quickstart's node listens, on this machine alone.
pub(super) struct Listen {
    pub(super) gateway: SocketAddr,
    pub(super) admin: SocketAddr,
    pub(super) metrics: SocketAddr,
    pub(super) cluster: SocketAddr,
    pub(super) edge: SocketAddr,
    pub(super) tls: Option<SocketAddr>,
}

impl Ports {
    /// Finds a free port for each; says where it is not the usual one.
    pub(super) fn find(&self) -> anyhow::Result<Listen> {
        // Held until all are found, so that no port is found twice.
        let mut held = Vec::new();
        let mut port = |flag: &str, chosen: Option<u16>, usual: u16| {
            let socket = match chosen {
                Some(port) => bind(port).with_context(|| {
                    format!("can't listen on port {port}; choose another with --{flag}")
                })?,
                None => {
                    bind(usual).or_else(|_| bind(0)).context("this machine has no free port")?
                }
            };
            let address = socket.local_addr()?;
            if chosen.is_none() && address.port() != usual {
                let found = address.port();
                output::mention(format!("port {usual} is taken: using {found} for --{flag}"));
            }
            held.push(socket);
            anyhow::Ok(address)
        };
        Ok(Listen {
            gateway: port("gateway-port", self.gateway_port, 8080)?,
            admin: port("admin-port", self.admin_port, 9000)?,
            metrics: port("metrics-port", self.metrics_port, 9090)?,
            cluster: port("cluster-port", self.cluster_port, 9400)?,
            edge: port("edge-port", self.edge_port, 4566)?,
            tls: self.tls.then(|| port("tls-port", self.tls_port, 8443)).transpose()?,
        })
    }
}

fn bind(port: u16) -> std::io::Result<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(gateway_port: Option<u16>) -> Ports {
        let any = Some(0);
        Ports {
            gateway_port,
            admin_port: any,
            metrics_port: any,
            cluster_port: any,
            edge_port: any,
            tls: false,
            tls_port: None,
        }
    }

    #[test]
    fn a_chosen_port_that_is_taken_is_an_error_that_names_its_flag() {
        let taken = bind(0).expect("a port");
        let port = taken.local_addr().expect("bound").port();
        let error = chosen(Some(port)).find().err().expect("refused");
        assert_eq!(
            error.to_string(),
            format!("can't listen on port {port}; choose another with --gateway-port")
        );
    }

    #[test]
    fn a_usual_port_that_is_taken_is_replaced_and_none_is_found_twice() {
        // Somebody on this machine may have 8080 already: then this is tried just the same.
        let _taken = bind(8080);
        let Listen { gateway, admin, metrics, cluster, edge, .. } =
            chosen(None).find().expect("free ports");
        assert_ne!(gateway.port(), 8080);
        let mut ports = [gateway, admin, metrics, cluster, edge].map(|address| address.port());
        ports.sort_unstable();
        assert!(ports.windows(2).all(|pair| pair[0] != pair[1]), "{ports:?}");
    }
}
