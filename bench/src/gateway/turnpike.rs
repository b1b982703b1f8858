//! Starts Turnpike nodes, and parses the line in which a node reports its addresses.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use tokio::process::Command;

use super::Gateway;
use super::admin::{Admin, Integration};
use crate::cores;
use crate::process::{self, Process};

/// Timeout for a node to become ready.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// The addresses on which a node listens.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Addresses {
    /// For callers of APIs.
    pub(crate) gateway: SocketAddr,
    /// For operators.
    pub(crate) admin: SocketAddr,
    /// For Prometheus.
    pub(crate) metrics: SocketAddr,
    /// For the other nodes.
    pub(crate) cluster: SocketAddr,
}

impl Addresses {
    /// Any free ports.
    pub(crate) fn free() -> Addresses {
        let any = SocketAddr::from(([127, 0, 0, 1], 0));
        Addresses { gateway: any, admin: any, metrics: any, cluster: any }
    }
}

/// How to start a node.
#[derive(Clone, Debug)]
pub(crate) struct Launch<'a> {
    /// The program.
    pub(crate) program: &'a Path,
    /// The data directory; the log is written beside it.
    pub(crate) data: PathBuf,
    /// The addresses on which it listens.
    pub(crate) listen: Addresses,
    /// The cluster address of a node to join, or none to begin a cluster.
    pub(crate) join: Option<SocketAddr>,
    /// The cluster's shared secret.
    pub(crate) secret: &'a str,
    /// The cores that it may use.
    pub(crate) cores: &'a str,
    /// Number of threads that serve callers.
    pub(crate) workers: u32,
    /// The root credentials, if they matter: access key ID and secret.
    pub(crate) root: Option<(&'a str, &'a str)>,
}

/// A node that is ready.
pub(crate) struct Node {
    /// The addresses on which it listens.
    pub(crate) addresses: Addresses,
    /// Its address for callers with TLS, if it has one.
    pub(crate) tls_gateway: Option<SocketAddr>,
    /// Time from the start until the node was ready.
    pub(crate) started_in: Duration,
    /// The process.
    pub(crate) process: Process,
}

impl Launch<'_> {
    /// Starts the node and waits until it is ready.
    pub(crate) async fn start(&self) -> anyhow::Result<Node> {
        self.start_with(&[]).await
    }

    /// Like [`start`](Self::start), with additional arguments.
    pub(crate) async fn start_with(&self, arguments: &[&str]) -> anyhow::Result<Node> {
        self.start_by(cores::pinned(self.program, self.cores), arguments).await
    }

    /// Like [`start_with`](Self::start_with), by a command that ends with the program.
    pub(crate) async fn start_by(
        &self,
        mut command: Command,
        arguments: &[&str],
    ) -> anyhow::Result<Node> {
        let log = self.data.with_extension("log");
        command
            .arg("serve")
            .arg("--data")
            .arg(&self.data)
            .args(["--workers", &self.workers.to_string()]);
        let listen = self.listen;
        for (flag, address) in [
            ("--gateway", listen.gateway),
            ("--admin", listen.admin),
            ("--metrics", listen.metrics),
            ("--cluster", listen.cluster),
        ] {
            command.arg(flag).arg(address.to_string());
        }
        match self.join {
            Some(peer) => command.arg("--join").arg(peer.to_string()),
            None => command.arg("--bootstrap"),
        };
        command.args(arguments).env("AWS_EC2_METADATA_DISABLED", "true");
        command.env("TURNPIKE_ADMIN_AUTH", "off").env("TURNPIKE_CLUSTER_SECRET", self.secret);
        // These waits are for other nodes and for load balancers, and would hide the measured times.
        command.env("TURNPIKE_BOOTSTRAP_WAIT_MS", "0").env("TURNPIKE_SHUTDOWN_DELAY_SECONDS", "0");
        if let Some((key, secret)) = self.root {
            command
                .env("TURNPIKE_ROOT_ACCESS_KEY_ID", key)
                .env("TURNPIKE_ROOT_SECRET_ACCESS_KEY", secret);
        }
        let begin = Instant::now();
        let mut process = Process::spawn(command, &log)?;
        let line = process.announced("ready ", READY_TIMEOUT).await;
        let started_in = begin.elapsed();
        let line = line.with_context(|| {
            format!("turnpike serve is not ready; its log ends: {}", process::tail(&log))
        })?;
        let addresses =
            addresses(&line).with_context(|| format!("cannot read the line \"ready {line}\""))?;
        Ok(Node { addresses, tls_gateway: address(&line, "tls-gateway"), started_in, process })
    }
}

/// Starts one node on this core with one worker and one API whose only method forwards requests to
/// the upstream.
pub(crate) async fn proxy(
    program: &Path,
    upstream: SocketAddr,
    cores: &str,
) -> anyhow::Result<Gateway> {
    let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
    let launch = Launch {
        program,
        data: directory.path().join("node"),
        listen: Addresses::free(),
        join: None,
        secret: SECRET,
        cores,
        workers: 1,
        root: None,
    };
    let node = launch.start().await?;
    let admin = Admin::new(node.addresses.admin)?;
    let integration = Integration::HttpProxy(format!("http://{upstream}/"));
    let api = admin.create("bench", &integration).await.context("cannot set up an API")?;
    admin.deploy(&api).await.context("cannot deploy")?;
    let url = api.url(node.addresses.gateway);
    Ok(Gateway { name: "turnpike".to_owned(), url, process: node.process, _directory: directory })
}

/// Starts three nodes of one cluster, each with one worker.
pub(crate) async fn three_nodes(
    program: &Path,
    directory: &Path,
    cores: &str,
) -> anyhow::Result<Vec<Node>> {
    three_nodes_of(program, directory, cores, None).await
}

/// Like [`three_nodes`], with these root credentials.
pub(crate) async fn three_nodes_of(
    program: &Path,
    directory: &Path,
    cores: &str,
    root: Option<(&str, &str)>,
) -> anyhow::Result<Vec<Node>> {
    several(3, program, directory, cores, root).await
}

/// Starts a cluster of this number of nodes.
pub(crate) async fn several(
    count: u32,
    program: &Path,
    directory: &Path,
    cores: &str,
    root: Option<(&str, &str)>,
) -> anyhow::Result<Vec<Node>> {
    let mut nodes: Vec<Node> = Vec::new();
    for number in 1..=count {
        let launch = Launch {
            program,
            data: directory.join(format!("node-{number}")),
            listen: Addresses::free(),
            join: nodes.first().map(|first| first.addresses.cluster),
            secret: SECRET,
            cores,
            workers: 1,
            root,
        };
        nodes.push(launch.start().await.with_context(|| format!("node {number}"))?);
    }
    Ok(nodes)
}

/// The program to measure: the one named by the option, or the one that was built beside this one.
pub(crate) fn program(named: Option<&Path>) -> anyhow::Result<PathBuf> {
    let path = match named {
        Some(path) => path.to_owned(),
        None => {
            std::env::current_exe().context("cannot find this program")?.with_file_name("turnpike")
        }
    };
    let hint = "build it with `cargo build --release`, or name it with `--turnpike PATH`";
    anyhow::ensure!(path.is_file(), "there is no {}: {hint}", path.display());
    Ok(path)
}

/// The cluster secret. The nodes listen on loopback addresses and live for minutes.
pub(crate) const SECRET: &str = "shared-by-the-nodes-of-one-measurement";

/// Parses what follows `ready `: `gateway=HOST:PORT admin=… metrics=… cluster=…`, in any order.
fn addresses(line: &str) -> Option<Addresses> {
    let find = |name| address(line, name);
    Some(Addresses {
        gateway: find("gateway")?,
        admin: find("admin")?,
        metrics: find("metrics")?,
        cluster: find("cluster")?,
    })
}

fn address(line: &str, name: &str) -> Option<SocketAddr> {
    let mut words = line.split_ascii_whitespace().filter_map(|word| word.split_once('='));
    words.find(|(key, _)| *key == name)?.1.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ready_line_names_four_addresses() {
        let line =
            "gateway=127.0.0.1:1 admin=127.0.0.1:2 metrics=127.0.0.1:3 cluster=127.0.0.1:4 more=x";
        let found = addresses(line).expect("complete");
        let ports = [found.gateway, found.admin, found.metrics, found.cluster]
            .map(|address| address.port());
        assert_eq!(ports, [1, 2, 3, 4]);
        assert_eq!(addresses("gateway=127.0.0.1:1"), None);
        assert_eq!(addresses(&line.replace("=127.0.0.1:4", "=here")), None);
    }

    #[test]
    fn absent_program_is_explained() {
        let error = program(Some(Path::new("/nowhere/turnpike"))).expect_err("absent").to_string();
        assert!(error.contains("--turnpike PATH"), "{error}");
    }
}
