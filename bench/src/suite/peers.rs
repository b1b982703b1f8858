//! The programs that Turnpike is compared with. `bench/peers/fetch` brings them, and their
//! configurations are beside it.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use tempfile::TempDir;
use tokio::process::Command;

use super::job::Job;
use crate::gateway::{self, keys};
use crate::jobs::{Fixture, Kind, Listeners, Settings, Site, web_acl};
use crate::process::{self, Process};
use crate::{cores, options};

/// Number of API keys that gateways know, unless a job has more.
pub(super) const KEYS: u32 = 1000;
/// Timeout for a proxy to listen.
const READY_TIMEOUT: Duration = Duration::from_secs(60);

/// The jobs that are compared with nginx and HAProxy only.
const REAL_TRAFFIC: [Job; 11] = [
    Job::ManyKeyed,
    Job::ManyMix,
    Job::Post1k,
    Job::Post16k,
    Job::Post1m,
    Job::Reconnect,
    Job::Browser,
    Job::Slow,
    Job::Pool,
    Job::Lambda,
    Job::Mix,
];

/// The jobs that have a floor. The relay cannot translate HTTP/2, and does not splice long bodies.
const RELAYED: [Job; 13] = [
    Job::Plain,
    Job::Keyed,
    Job::Tls,
    Job::Crowd,
    Job::Post1k,
    Job::Post16k,
    Job::Reconnect,
    Job::Browser,
    Job::Slow,
    Job::Lambda,
    Job::Mix,
    Job::ManyKeyed,
    Job::ManyMix,
];

/// A peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Peer {
    Nginx,
    Haproxy,
    Envoy,
    Caddy,
    /// With http-proxy and ws
    Node,
    Etcd,
    Fastwebsockets,
    /// The floor: it only copies bytes
    Relay,
}

/// The configuration variants of a proxy. Only nginx and HAProxy distinguish these.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Setup {
    /// A kind of request.
    For(Kind),
    /// The same with this number of API keys.
    WithKeys(Kind, u32),
    /// The same with the workers of [`Settings::Usual`], in nginx.
    Usual(Kind, u32),
    /// Plain requests and reloads, for which nginx needs its master process.
    Reloads,
    /// Tunnels and gRPC calls to the upstream with this port, in nginx.
    Passthrough(u16),
}

impl Peer {
    /// The name in reports.
    pub(super) fn name(self) -> &'static str {
        match self {
            Peer::Nginx => "nginx",
            Peer::Haproxy => "HAProxy",
            Peer::Envoy => "Envoy",
            Peer::Caddy => "Caddy",
            Peer::Node => "Node",
            Peer::Etcd => "etcd",
            Peer::Fastwebsockets => "fastwebsockets",
            Peer::Relay => "relay",
        }
    }

    /// Whether it is a proxy that can do this job. Caddy and http-proxy have no rate limits. The
    /// latter has no HTTP/2, and Node renews no TLS tickets, which our client uses only once.
    /// The routes of Envoy and Caddy here are lists, unfair for many APIs. Only nginx and Envoy
    /// are configured to compress, and only nginx and HAProxy for the jobs in [`REAL_TRAFFIC`].
    pub(super) fn does(self, job: Job) -> bool {
        match self {
            Peer::Nginx => true,
            _ if job.is_light() => false,
            Peer::Relay => RELAYED.contains(&job),
            _ if REAL_TRAFFIC.contains(&job) => self == Peer::Haproxy,
            Peer::Envoy => job != Job::Apis,
            _ if job == Job::Overload => false,
            Peer::Haproxy => true,
            Peer::Caddy => ![Job::Keyed, Job::Apis].contains(&job),
            Peer::Node => ![Job::Keyed, Job::Http2, Job::Resumed].contains(&job),
            Peer::Etcd | Peer::Fastwebsockets => false,
        }
    }

    /// Its program, below the directory that `fetch` was given.
    pub(super) fn program(self, directory: &Path) -> PathBuf {
        if self == Peer::Relay {
            return std::env::current_exe().unwrap_or_default();
        }
        directory.join("bin").join(options::name(&self))
    }

    /// Its version; fails if it is not there or does not run.
    pub(super) async fn version(self, directory: &Path) -> anyhow::Result<String> {
        let program = self.program(directory);
        anyhow::ensure!(program.is_file(), "bench/peers/fetch has not brought it");
        let flag = match self {
            Peer::Nginx | Peer::Haproxy | Peer::Node => "-v",
            Peer::Envoy | Peer::Etcd | Peer::Relay => "--version",
            Peer::Caddy => "version",
            Peer::Fastwebsockets => {
                let manifest = include_str!("../../peers/fastwebsockets/Cargo.toml");
                return version_in(manifest.rsplit("[dependencies]").next().unwrap_or_default());
            }
        };
        let done = Command::new(program).arg(flag).output().await?;
        let text = String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned();
        anyhow::ensure!(done.status.success(), "it does not run: {}", text.trim());
        version_in(&text)
    }

    /// A proxy's configuration, and its arguments, of which the last names the configuration.
    fn files(self) -> Option<(&'static str, &'static str)> {
        Some(match self {
            Peer::Nginx => (include_str!("../../peers/nginx.conf"), "-e stderr -p . -c nginx.conf"),
            Peer::Haproxy => (include_str!("../../peers/haproxy.cfg"), "-db -f haproxy.cfg"),
            Peer::Envoy => (
                include_str!("../../peers/envoy.yaml"),
                "--concurrency 1 --disable-hot-restart -l error -c envoy.yaml",
            ),
            Peer::Caddy => (include_str!("../../peers/Caddyfile"), "run --config Caddyfile"),
            Peer::Node => (include_str!("../../peers/http-proxy.js"), "http-proxy.js"),
            Peer::Relay => (include_str!("../../peers/relay.json"), "floor relay.json"),
            Peer::Etcd | Peer::Fastwebsockets => return None,
        })
    }

    /// Starts a proxy that imitates `site`, and forwards `paths` as they are for plain requests.
    pub(super) async fn start(
        self,
        programs: &Path,
        fixture: &Fixture,
        site: &Site,
        setup: Setup,
        paths: &[String],
    ) -> anyhow::Result<Proxy> {
        let (template, arguments) = self.files().context("this peer is no proxy")?;
        let [plain, tls] = gateway::free_addresses()?;
        let workers = if matches!(setup, Setup::Usual(..)) { Settings::WORKERS } else { 1 };
        let (setup, count) = match setup {
            Setup::WithKeys(kind, count) | Setup::Usual(kind, count) => (Setup::For(kind), count),
            other => (other, KEYS),
        };
        let keys: Vec<_> = (0..count).map(keys::value).chain([site.key.value.clone()]).collect();
        let usual = fixture.upstream.address.port();
        let upstream = if let Setup::Passthrough(port) = setup { port } else { usual };
        let is_mix = setup == Setup::For(Kind::Mix);
        // A line that starts with one of these placeholders is dropped unless its condition holds.
        let only_if = |condition| Vec::from_iter(bool::then(condition, String::new));
        let values: [(&str, &[String]); _] = [
            ("@IF_MIX@", &only_if(is_mix)),
            ("@IF_POOL@", &only_if(is_mix || setup == Setup::For(Kind::Pool))),
            ("@IF_ALONE@", &only_if(setup != Setup::Reloads && workers == 1)),
            ("@WORKERS@", &[workers.to_string()]),
            ("@BLOCK@", &if is_mix { web_acl::blocks() } else { Vec::new() }),
            ("@API@", &[site.api.path_of("")]),
            ("@PORT@", &[plain.port().to_string()]),
            ("@TLS_PORT@", &[tls.port().to_string()]),
            ("@UPSTREAM@", &[upstream.to_string()]),
            ("@CERTIFICATE@", &[fixture.certificate.display().to_string()]),
            ("@PRIVATE_KEY@", &[fixture.certificate.with_extension("key").display().to_string()]),
            ("@KEYED@", &[site.api.path_of("keyed")]),
            ("@LARGE@", &[site.api.path_of("large")]),
            ("@KEY@", &keys),
            ("@BUCKET@", &[if count > KEYS { "512" } else { "256" }.to_owned()]),
            ("@PATH@", paths),
        ];
        let directory = tempfile::tempdir().context("cannot make a temporary directory")?;
        let (home, file) = (directory.path(), arguments.rsplit(' ').next().unwrap_or_default());
        let lists = [("keys", "@KEY@\n"), ("paths", "@PATH@\n"), ("blocks", "@BLOCK@\n")];
        for (name, template) in lists.into_iter().chain([(file, template)]) {
            std::fs::write(home.join(name), fill(template, &values))?;
        }
        let mut command = cores::pinned(&self.program(programs), &fixture.cores.gateway);
        command.args(arguments.split(' ')).current_dir(home);
        command.env("XDG_CONFIG_HOME", home).env("XDG_DATA_HOME", home);
        let log = home.join("log");
        let mut process = Process::spawn_group(command, &log)?;
        for address in [plain, tls] {
            process.listening(address, READY_TIMEOUT).await.with_context(|| process::tail(&log))?;
        }
        let pids = match workers {
            1 => vec![process.pid()],
            _ => process.with_children(workers as usize, READY_TIMEOUT).await?,
        };
        Ok(Proxy { listeners: Listeners { plain, tls }, pids, process, _directory: directory })
    }
}

/// A running proxy.
pub(super) struct Proxy {
    pub(super) listeners: Listeners,
    /// The process and its workers.
    pub(super) pids: Vec<u32>,
    pub(super) process: Process,
    _directory: TempDir,
}

/// Replaces placeholders. A line is written once for each value of its placeholder.
fn fill(template: &str, values: &[(&str, &[String])]) -> String {
    values.iter().fold(template.to_owned(), |text, (placeholder, values)| {
        let line = |line: &str| match line.contains(placeholder) {
            true => values.iter().map(|value| line.replace(placeholder, value)).collect(),
            false => line.to_owned(),
        };
        text.split_inclusive('\n').map(line).collect()
    })
}

/// The first number of the form 1.2.3.
fn version_in(text: &str) -> anyhow::Result<String> {
    let mut numbers = text.split(|one: char| !one.is_ascii_digit() && one != '.');
    let found =
        numbers.find(|number| number.split('.').filter(|part| !part.is_empty()).count() == 3);
    Ok(found.with_context(|| format!("no version in {text:?}"))?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_repeated_for_each_value() {
        let values: [(&str, &[String]); 2] =
            [("A", &["1".into()]), ("B", &["x".into(), "y".into()])];
        assert_eq!(fill("{\nB: A\n}\n", &values), "{\nx: 1\ny: 1\n}\n");
    }

    #[test]
    fn versions_are_found() {
        for text in
            ["nginx version: nginx/1.22.1", "../envoy version: 9e55/1.22.1/Clean", "v1.22.1"]
        {
            assert_eq!(version_in(text).unwrap(), "1.22.1");
        }
        assert!(version_in("not found").is_err());
    }
}
