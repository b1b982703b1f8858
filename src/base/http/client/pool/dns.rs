//! Resolves host names: by the hosts file, then by DNS with the search domains.
//!
//! hickory sends the queries. The order of names and servers is decided here, because a pool must
//! tell "this name has no address" from "the lookup failed", which `lookup_ip` does not.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use futures_util::future::{MaybeDone, maybe_done};
use hickory_resolver::config::{NameServerConfig, ResolveHosts, ResolverConfig};
use hickory_resolver::lookup::Lookup;
use hickory_resolver::net::runtime::TokioRuntimeProvider;
use hickory_resolver::proto::op::Query;
use hickory_resolver::proto::rr::{Name, RecordType};
use hickory_resolver::{Hosts, TokioResolver, system_conf};
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// Timeouts of a query to one server. All servers are asked with the first, then with the second.
const TIMEOUTS: [Duration; 2] = [Duration::from_secs(1), Duration::from_secs(3)];
/// Time for which IPv6 addresses are awaited once there are IPv4 addresses (RFC 8305, 3).
const RESOLUTION_DELAY: Duration = Duration::from_millis(50);
/// Lifetime of a result that has no TTL: from the hosts file, from the system, or empty.
const DEFAULT_TTL: Duration = Duration::from_secs(3);
/// Time for which a name must be missing before it loses its addresses. A name server that has
/// just restarted may deny every name.
const MISSING_PATIENCE: Duration = Duration::from_secs(30);
/// Time for which an answer must lack some addresses before they are dropped: until the next lookup.
const SHRINKING_PATIENCE: Duration = Duration::from_millis(500);
/// Maximum number of addresses of one name.
const MAX_ADDRESSES: usize = 1024;
/// The files whose changes are followed.
const FILES: [&str; 2] = ["/etc/hosts", "/etc/resolv.conf"];

/// The addresses of a name, sorted. There are none if the name does not exist.
#[derive(Clone, Default)]
pub(super) struct Found {
    pub(super) addresses: Vec<IpAddr>,
    pub(super) ttl: Duration,
    /// The fully qualified name that has them, if they come from DNS.
    name: Option<Name>,
    /// The start of the answers that would take addresses away, while they are not believed.
    pub(super) doubted_since: Option<Instant>,
}

impl Found {
    fn new(addresses: impl IntoIterator<Item = IpAddr>, ttl: Duration) -> Self {
        let mut addresses: Vec<_> = addresses.into_iter().take(MAX_ADDRESSES).collect();
        addresses.sort_unstable();
        addresses.dedup();
        Self { addresses, ttl, name: None, doubted_since: None }
    }

    /// Takes a new answer. One that only takes addresses away must persist first.
    pub(super) fn update(&mut self, answer: Self) {
        // If a name is missing, a later search domain may supply the addresses of another service.
        let is_other = self.name.as_ref().zip(answer.name.as_ref()).is_some_and(|(a, b)| a != b);
        let patience = if answer.addresses == self.addresses {
            Duration::ZERO
        } else if answer.addresses.is_empty() || is_other {
            MISSING_PATIENCE
        } else if answer.addresses.iter().all(|it| self.addresses.binary_search(it).is_ok()) {
            SHRINKING_PATIENCE
        } else {
            Duration::ZERO
        };
        if self.doubted_since.get_or_insert_with(Instant::now).elapsed() >= patience {
            *self = answer;
        } else {
            self.ttl = Duration::ZERO;
        }
    }

    fn of(lookup: &Lookup) -> Self {
        let records = lookup.answers();
        let ttl = records.iter().map(|record| Duration::from_secs(record.ttl.into())).min();
        Self::new(records.iter().filter_map(|it| it.data.ip_addr()), ttl.unwrap_or(DEFAULT_TTL))
    }
}

/// Resolves names by the machine's current configuration.
pub(super) struct Resolver {
    /// The operator's name servers, instead of the machine's.
    servers: Vec<SocketAddr>,
    loaded: Mutex<Option<Arc<Configuration>>>,
}

struct Configuration {
    modified: [Option<SystemTime>; 2],
    hosts: Hosts,
    search: Vec<Name>,
    ndots: usize,
    servers: Vec<TokioResolver>,
}

impl Resolver {
    pub(super) fn new(servers: Vec<SocketAddr>) -> Self {
        Self { servers, loaded: Mutex::default() }
    }

    /// Looks a name up, whose last result is `known`.
    pub(super) async fn look_up(&self, host: &str, known: &Found) -> Result<Found, String> {
        let Ok(name) = Name::from_ascii(host) else { return Ok(Found::new([], DEFAULT_TTL)) };
        let result = self.configuration().look_up(&name, known).await;
        let is_final = result.as_ref().map_or(known.name.is_some(), |it| !it.addresses.is_empty());
        if is_final || !self.servers.is_empty() {
            return result;
        }
        // The system may know names by other means, such as mDNS or an NSS module.
        match timeout(TIMEOUTS[1], tokio::net::lookup_host((host, 0))).await {
            Ok(Ok(all)) => Ok(Found::new(all.map(|address| address.ip()), DEFAULT_TTL)),
            Ok(Err(_)) | Err(_) => result,
        }
    }

    fn configuration(&self) -> Arc<Configuration> {
        let modified = FILES.map(|path| std::fs::metadata(path).and_then(|it| it.modified()).ok());
        let mut loaded = self.loaded.lock();
        loaded.take_if(|it| it.modified != modified);
        let read = || Arc::new(Configuration::read(&self.servers, modified));
        Arc::clone(loaded.get_or_insert_with(read))
    }
}

impl Configuration {
    fn read(own: &[SocketAddr], modified: [Option<SystemTime>; 2]) -> Self {
        let system = system_conf::read_system_conf().ok();
        let ndots = system.as_ref().map_or(1, |(_, options)| options.ndots);
        let (_, search, listed) = system.map(|(it, _)| it.into_parts()).unwrap_or_default();
        let with_port = |address: &SocketAddr| {
            let mut server = NameServerConfig::udp_and_tcp(address.ip());
            server.connections.iter_mut().for_each(|it| it.port = address.port());
            server
        };
        let client = |server| {
            let config = ResolverConfig::from_name_servers(vec![server]);
            let provider = TokioRuntimeProvider::default();
            let mut builder = TokioResolver::builder_with_config(config, provider);
            let options = builder.options_mut();
            // The pools are the cache.
            (options.cache_size, options.attempts) = (0, 0);
            (options.use_hosts_file, options.timeout) = (ResolveHosts::Never, TIMEOUTS[1]);
            builder.build().ok()
        };
        let servers = if own.is_empty() { listed } else { own.iter().map(with_port).collect() };
        let servers = servers.into_iter().filter_map(client).collect();
        Self { modified, hosts: Hosts::from_system().unwrap_or_default(), search, ndots, servers }
    }

    async fn look_up(&self, name: &Name, known: &Found) -> Result<Found, String> {
        let in_hosts = |kind| self.hosts.lookup_static_host(&Query::query(name.clone(), kind));
        let listed = [RecordType::A, RecordType::AAAA].into_iter().filter_map(in_hosts);
        let listed = Found::new(listed.flat_map(|it| Found::of(&it).addresses), DEFAULT_TTL);
        if !listed.addresses.is_empty() {
            return Ok(listed);
        }
        let mut result = Ok(listed);
        for name in candidates(name, &self.search, self.ndots) {
            let is_known = known.name.as_ref() == Some(&name);
            match self.both_families(&name, if is_known { &known.addresses } else { &[] }).await {
                Ok(found) if found.addresses.is_empty() => {}
                Ok(found) => return Ok(Found { name: Some(name), ..found }),
                // A later search domain must not take over a name whose own lookup has failed.
                Err(error) if is_known => return Err(error),
                Err(_) if known.name.is_some() => {}
                Err(error) => result = Err(error),
            }
        }
        result
    }

    /// A family whose query fails keeps its known addresses.
    async fn both_families(&self, name: &Name, known: &[IpAddr]) -> Result<Found, String> {
        let has = |is_v4| known.iter().any(|address| address.is_ipv4() == is_v4);
        let mut v6 = std::pin::pin!(maybe_done(self.query(name, RecordType::AAAA, has(false))));
        let mut v4 = std::pin::pin!(self.query(name, RecordType::A, has(true)));
        let v4 = tokio::select! {
            v4 = &mut v4 => v4,
            () = &mut v6 => v4.await,
        };
        match &v4 {
            Ok(found) if !found.addresses.is_empty() => {
                let _ = timeout(RESOLUTION_DELAY, &mut v6).await;
            }
            Ok(_) | Err(_) => (&mut v6).await,
        }
        let v6 = MaybeDone::take_output(v6).unwrap_or_else(|| Err(String::new()));
        let (mut addresses, mut ttl, mut failure) = (Vec::new(), None, None);
        for (result, is_v4) in [(v4, true), (v6, false)] {
            match result {
                Ok(found) if found.addresses.is_empty() => {}
                Ok(found) => {
                    ttl = Some(found.ttl.min(ttl.unwrap_or(Duration::MAX)));
                    addresses.extend(found.addresses);
                }
                // Some servers fail every query for IPv6 addresses.
                Err(_) if !is_v4 && !has(false) => {}
                Err(error) => {
                    addresses.extend(known.iter().filter(|it| it.is_ipv4() == is_v4));
                    failure = failure.or(Some(error));
                }
            }
        }
        match (ttl, failure) {
            (None, Some(error)) => Err(error),
            (ttl, _) => Ok(Found::new(addresses, ttl.unwrap_or(DEFAULT_TTL))),
        }
    }

    /// Asks the servers in their order, as the system does.
    async fn query(&self, name: &Name, kind: RecordType, is_known: bool) -> Result<Found, String> {
        let mut failure = None;
        for limit in TIMEOUTS {
            for (position, server) in self.servers.iter().enumerate() {
                match timeout(limit, server.lookup(name.clone(), kind)).await {
                    Ok(Ok(lookup)) => return Ok(Found::of(&lookup)),
                    // A fallback server is often a public one, which knows no private name.
                    Ok(Err(error)) if error.is_no_records_found() && is_known && position > 0 => {}
                    Ok(Err(error)) if error.is_no_records_found() => {
                        return Ok(Found::new([], DEFAULT_TTL));
                    }
                    Ok(Err(error)) => failure = Some(error.to_string()),
                    Err(_) => failure = Some("the name server did not respond".to_owned()),
                }
            }
        }
        failure.map_or_else(|| Ok(Found::new([], DEFAULT_TTL)), Err)
    }
}

/// The fully qualified names that a name may stand for, in the order of resolv.conf(5).
fn candidates(name: &Name, search: &[Name], ndots: usize) -> Vec<Name> {
    let domains = if name.is_fqdn() { &[] } else { search };
    let qualified = |domain| name.clone().append_domain(domain).ok();
    let mut names: Vec<_> = domains.iter().filter_map(qualified).collect();
    let mut absolute = name.clone();
    absolute.set_fqdn(true);
    let is_first = usize::from(name.num_labels()) > ndots || name.is_localhost();
    names.insert(if is_first { 0 } else { names.len() }, absolute);
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn an_answer_that_takes_addresses_away_must_persist() {
        let answer = |name: &str, hosts: &[u8]| Found {
            name: Name::from_ascii(name).ok().filter(|_| !hosts.is_empty()),
            ..Found::new(hosts.iter().map(|host| IpAddr::from([127, 0, 0, *host])), DEFAULT_TTL)
        };
        for (case, new, expected_seconds) in [
            ("a new address", answer("a.shop", &[1, 2, 3]), 0),
            ("a move", answer("a.shop", &[3]), 0),
            ("fewer addresses", answer("a.shop", &[1]), 1),
            ("a missing name", answer("a.shop", &[]), 30),
            ("another search domain", answer("a.other", &[3]), 30),
        ] {
            let mut known = answer("a.shop", &[1, 2]);
            let started = Instant::now();
            known.update(new.clone());
            while known.addresses != new.addresses {
                tokio::time::advance(Duration::from_secs(1)).await;
                known.update(new.clone());
            }
            assert_eq!(started.elapsed().as_secs(), expected_seconds, "{case}");
        }
    }

    #[test]
    fn search_domains_are_tried_in_the_order_of_the_system() {
        let name = |text| Name::from_ascii(text).expect("a name");
        let search = [name("shop.svc"), name("svc")];
        for (host, ndots, expected) in [
            ("orders", 1, "orders.shop.svc. orders.svc. orders."),
            ("a.test", 1, "a.test. a.test.shop.svc. a.test.svc."),
            ("a.test", 5, "a.test.shop.svc. a.test.svc. a.test."),
            ("my_app.", 5, "my_app."),
        ] {
            let names = candidates(&name(host), &search, ndots);
            assert_eq!(names.iter().map(Name::to_ascii).collect::<Vec<_>>().join(" "), expected);
        }
    }
}
