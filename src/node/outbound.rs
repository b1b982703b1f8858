//! Keeps the list of all nodes' internal listeners current, so that integrations, issuers and
//! webhooks cannot reach them.
//!
//! Each node reports its listeners to the monitors, and gets the reports that they have in return.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, timeout};
use turnpike_cluster::{Cluster, Message, NodeId};

use turnpike_http::client::{Destinations, configured_proxy, is_local};
use turnpike_observe::tasks;

/// Interval between checks for new members. A check sends nothing.
const POLL: Duration = Duration::from_secs(1);
/// Interval between reports while the members stay the same.
const REFRESH: Duration = Duration::from_secs(30);
/// Timeout for a monitor's reply, and for resolving a member's name.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The internal listeners of one node.
#[derive(Clone, Serialize, Deserialize)]
struct Report {
    /// The addresses at which other nodes reach it.
    advertised: Vec<SocketAddr>,
    /// The addresses that its admin, metrics and cluster listeners are bound to.
    bound: Vec<SocketAddr>,
}

impl Message for Report {
    const NAME: &'static str = "listeners";
    type Reply = BTreeMap<NodeId, Report>;
}

impl Report {
    /// The addresses at which this machine reaches the listeners.
    fn reachable(&self, is_same_machine: bool) -> Vec<SocketAddr> {
        let mut all = self.advertised.clone();
        for listener in &self.bound {
            let ip = listener.ip().to_canonical();
            if is_same_machine || !(ip.is_unspecified() || ip.is_loopback()) {
                all.push(*listener);
            } else if ip.is_unspecified() {
                all.extend(self.hosts().map(|host| SocketAddr::new(host, listener.port())));
            }
        }
        all
    }

    fn hosts(&self) -> impl Iterator<Item = IpAddr> {
        self.advertised.iter().map(SocketAddr::ip)
    }
}

struct Listeners {
    own: NodeId,
    destinations: Destinations,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    reports: BTreeMap<NodeId, Report>,
    /// Members without a report are assumed to listen as this node does.
    assumed: BTreeMap<NodeId, Report>,
}

/// Denies this node's listeners at once, and those of the other members as they become known.
pub(super) fn start(cluster: &Cluster, destinations: &Destinations, bound: Vec<SocketAddr>) {
    match configured_proxy() {
        Ok(Some(proxy)) => tracing::info!(proxy = proxy.authority, "using HTTPS_PROXY"),
        Ok(None) => {}
        Err(error) => tracing::warn!(%error, "ignoring HTTPS_PROXY; connecting without a proxy"),
    }
    let (own, destinations) = (cluster.id(), destinations.clone());
    let listeners = Arc::new(Listeners { own, destinations, known: Mutex::default() });
    let report = Report { advertised: Vec::new(), bound: bound.clone() };
    listeners.update(|known| known.reports.insert(own, report));
    let receiver = Arc::clone(&listeners);
    cluster.receive(move |from, report: Report| {
        std::future::ready(receiver.update(|known| {
            known.reports.insert(from, report);
            known.reports.clone()
        }))
    });
    let cluster = cluster.clone();
    tasks::spawn_local(async move {
        loop {
            let (members, due) = (cluster.member_ids(), Instant::now() + REFRESH);
            listeners.refresh(&cluster, &members, &bound).await;
            while Instant::now() < due && cluster.member_ids() == members {
                tasks::next_turn(POLL).await;
            }
        }
    });
}

impl Listeners {
    /// Changes what is known, and publishes the resulting addresses.
    fn update<T>(&self, change: impl FnOnce(&mut Known) -> T) -> T {
        let mut known = self.known.lock();
        let result = change(&mut known);
        let assumed = known.assumed.iter().filter(|(node, _)| !known.reports.contains_key(node));
        let all = known.reports.iter().chain(assumed).flat_map(|(node, report)| {
            report.reachable(*node == self.own || report.hosts().any(is_local))
        });
        self.destinations.set_own(all.collect());
        result
    }

    async fn refresh(&self, cluster: &Cluster, members: &[NodeId], bound: &[SocketAddr]) {
        let describe = async |node| {
            (node, Report { advertised: resolve(cluster, node).await, bound: bound.to_vec() })
        };
        let (_, report) = describe(self.own).await;
        self.update(|known| known.reports.insert(self.own, report.clone()));
        let monitors = cluster.monitor_ids();
        let is_monitor = monitors.contains(&self.own);
        let exchange = async |monitor: &NodeId| {
            let Ok(mut reports) = cluster.send(*monitor, report.clone(), TIMEOUT).await else {
                return;
            };
            // A monitor hears from every node itself, so second-hand reports could only be older.
            reports.retain(|node, _| node == monitor || !(is_monitor || monitors.contains(node)));
            reports.remove(&self.own);
            self.update(|known| known.reports.extend(reports));
        };
        join_all(monitors.iter().filter(|node| **node != self.own).map(exchange)).await;
        let mut silent = members.to_vec();
        silent.retain(|node| !self.known.lock().reports.contains_key(node));
        let assumed = join_all(silent.into_iter().map(describe)).await;
        self.update(|known| {
            known.assumed = assumed.into_iter().collect();
            known
                .reports
                .retain(|node, _| *node == self.own || cluster.address_of(*node).is_some());
        });
    }
}

/// The addresses of a member's cluster listener, or none if its name cannot be resolved now.
async fn resolve(cluster: &Cluster, node: NodeId) -> Vec<SocketAddr> {
    let Some(address) = cluster.address_of(node) else { return Vec::new() };
    let resolved = timeout(TIMEOUT, tokio::net::lookup_host(address)).await;
    resolved.into_iter().flatten().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn listeners_of_another_machine_are_reached_at_its_advertised_addresses() {
        let list = |text: &str| text.split(' ').map(|it| it.parse().expect(it)).collect::<Vec<_>>();
        let report =
            Report { advertised: list("10.0.0.7:1"), bound: list("[::]:2 127.0.0.1:3 10.1.0.7:4") };
        assert_eq!(report.reachable(false), list("10.0.0.7:1 10.0.0.7:2 10.1.0.7:4"));
        assert_eq!(report.reachable(true), list("10.0.0.7:1 [::]:2 127.0.0.1:3 10.1.0.7:4"));
    }
}
