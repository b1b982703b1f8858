//! The load balancers of the catalog, as this node serves them. They open no port: a call that
//! names one is routed by its listener's rules, and sent to the pool of a target group.

mod checks;
mod group;
mod owned;
mod route;
mod sticky;

use std::collections::{HashMap as Map, HashSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use foldhash::HashMap;
use parking_lot::Mutex;
use tokio::sync::Notify;

use route::Balancer;
use turnpike_catalog::{Catalog, ChangeListener, keys};
use turnpike_http::client::Origin;
use turnpike_http::client::pool::Pools;
use turnpike_model::balancer::{
    PoolSettings, ResourceName, TargetGroup, TargetStatus, TargetTrust, dns_name,
};
use turnpike_model::tags::APPLY_TAG;
use turnpike_observe::clock::Clock;

pub(crate) use group::Group;
pub(crate) use owned::PoolClaim;
pub(crate) use route::LocalRoute;
pub use route::Via;

/// This node's load balancers and target groups. Cheap to clone.
#[derive(Clone)]
pub struct Balancers(Arc<Shared>);

struct Shared {
    catalog: Catalog,
    pools: Pools,
    clock: Clock,
    table: ArcSwap<Table>,
    /// The pools of services, by their host names.
    owned: ArcSwap<HashMap<String, Arc<Group>>>,
    /// The target groups by ARN. Locked while the table is replaced.
    groups: Mutex<Map<String, Arc<Group>>>,
    /// Wakes the health checks.
    changed: Notify,
}

/// What requests look up.
#[derive(Default)]
struct Table {
    /// By host name, by ARN, and by the IDs of the VPC links that lead to them.
    balancers: HashMap<String, Arc<Balancer>>,
    /// The origin of each listener, by its ARN.
    listeners: HashMap<String, Arc<Origin>>,
}

impl Balancers {
    /// Reads the catalog. [`Self::check_health`] has to be run as well.
    pub fn new(catalog: Catalog, pools: Pools, clock: Clock) -> Self {
        let (table, owned, groups, changed) = Default::default();
        let this = Self(Arc::new(Shared { catalog, pools, clock, table, owned, groups, changed }));
        this.reload();
        this
    }

    /// The pools of all backends, declared or not.
    pub fn pools(&self) -> &Pools {
        &self.0.pools
    }

    /// The origin by which calls reach the listener with this ARN, if the cluster has it.
    pub fn listener(&self, arn: &str) -> Option<Arc<Origin>> {
        self.0.table.load().listeners.get(arn).map(|origin| origin.for_this_thread())
    }

    /// This node's view of all targets of all groups.
    pub fn statuses(&self) -> Vec<TargetStatus> {
        let now = self.0.clock.millis();
        self.groups().iter().flat_map(|group| group.statuses(now)).collect()
    }

    /// The host names, ARNs and VPC links of the load balancers that forward to a target group.
    pub(crate) fn names_for(&self, group: &str) -> Vec<String> {
        let is_it = |arn: &str| {
            ResourceName::parse(arn).is_some_and(|it| it.name.eq_ignore_ascii_case(group))
        };
        let mut names =
            Vec::from_iter(Some(dns_name(group)).filter(|it| self.0.owned.load().contains_key(it)));
        for (name, balancer) in &self.0.table.load().balancers {
            if balancer.document.group_arns().any(is_it) {
                names.push(name.clone());
                names.extend(balancer.document.listeners.iter().map(|it| it.arn.clone()));
            }
        }
        names
    }

    /// The names of the target groups behind a load balancer's host name, ARN, listener or VPC link.
    /// `port` selects a listener, unless the name does.
    pub(crate) fn groups_behind(&self, name: &str, port: Option<u16>) -> Vec<String> {
        let table = self.0.table.load();
        let listener = table.listeners.get(name);
        let (name, port) = listener.map_or((name, port), |it| (&it.host, Some(it.port)));
        let host = name.trim_end_matches('.').to_ascii_lowercase();
        if let Some(group) = self.0.owned.load().get(&host) {
            return vec![group.document.load().name.clone()];
        }
        let balancer = table.balancers.get(name).or_else(|| table.balancers.get(&host));
        let listeners = balancer.into_iter().flat_map(|it| &it.document.listeners);
        let listeners = listeners.filter(|it| port.is_none_or(|port| it.port == port));
        let groups = listeners.flat_map(|it| it.actions()).flat_map(|it| it.groups());
        groups.filter_map(|it| ResourceName::parse(&it.arn)).map(|it| it.name.to_owned()).collect()
    }

    /// Whether the stack of an API file has declared the target group with this name.
    pub(crate) fn is_from_file(&self, group: &str) -> bool {
        let catalog = &self.0.catalog;
        let Ok(Some(group)) = catalog.get(&keys::target_group(group)) else { return false };
        let tags = catalog.get(&keys::balancer_tags(&group.value.arn)).ok().flatten();
        tags.is_some_and(|tags| tags.value.contains_key(APPLY_TAG))
    }

    fn groups(&self) -> Vec<Arc<Group>> {
        self.0.groups.lock().values().cloned().collect()
    }

    fn rebuild(&self) -> Result<(), turnpike_catalog::Error> {
        let mut groups = self.0.groups.lock();
        let (declared, balancers, links) = self.0.catalog.read(|it| {
            (
                it.list(&keys::target_groups()),
                it.list(&keys::load_balancers()),
                it.list(&keys::vpc_links()),
            )
        });
        let (declared, balancers, links) = (declared?, balancers?, links?);
        let (mut former, mut owned) = (std::mem::take(&mut *groups), HashMap::default());
        let used: HashSet<_> =
            balancers.iter().flat_map(|stored| stored.value.group_arns()).collect();
        for document in declared.into_iter().map(|stored| stored.value) {
            let known = former.remove(&document.arn);
            let group = known.unwrap_or_else(|| Group::new(&self.0.pools, &document));
            group.set_in_use(used.contains(document.arn.as_str()));
            owned.extend(
                document.owner.as_ref().map(|_| (dns_name(&document.name), Arc::clone(&group))),
            );
            groups.insert(document.arn.clone(), Arc::clone(&group));
            self.update(&group, document);
        }
        former
            .values()
            .filter(|it| !groups.values().any(|kept| Arc::ptr_eq(&kept.pool, &it.pool)))
            .for_each(|it| it.end_all_streams());
        let mut table = Table::default();
        for stored in balancers {
            let balancer = Arc::new(Balancer::new(stored.value, &groups));
            table.listeners.extend(balancer.origins());
            for name in [&balancer.document.dns_name, &balancer.document.arn] {
                table.balancers.insert(name.clone(), Arc::clone(&balancer));
            }
        }
        for link in links.into_iter().map(|stored| stored.value) {
            let target = link.target_arns.iter().find_map(|arn| table.balancers.get(arn)).cloned();
            table.balancers.extend(target.map(|balancer| (link.id.to_string(), balancer)));
        }
        self.0.owned.store(Arc::new(owned));
        self.0.table.store(Arc::new(table));
        Ok(())
    }

    /// Gives a group its document, and the settings in its tags.
    fn update(&self, group: &Group, document: TargetGroup) {
        let key = keys::balancer_tags(&document.arn);
        let tags = self.0.catalog.read(|it| it.get(&key)).map_err(|error| error.to_string());
        let tags = tags.map(|found| found.map(|it| it.value).unwrap_or_default());
        // Tags that cannot be read may ask for verification.
        let trust = match &tags {
            Err(_) if document.protocol.is_secure() => TargetTrust::Verified,
            Err(_) => TargetTrust::AsAtAws,
            Ok(tags) => document.trust(tags),
        };
        let settings = tags.and_then(|tags| PoolSettings::of_tags(&tags)).unwrap_or_else(|error| {
            tracing::warn!(pool = document.name, error, "a pool keeps its default settings");
            PoolSettings::default()
        });
        group.update(document, settings, trust);
    }

    /// Updates a service's pool, or a group that is known already, which is what registering a target does. Returns
    /// whether the key is of such a group.
    fn update_group(&self, key: &str) -> bool {
        let Some(name) = key.strip_prefix(keys::target_groups().as_str()) else { return false };
        if self.refresh_owned(name) {
            return true;
        }
        let groups = self.0.groups.lock();
        let stored = self.0.catalog.read(|documents| documents.get(&keys::target_group(name)));
        let Ok(Some(stored)) = stored else { return false };
        groups.get(&stored.value.arn).map(|group| self.update(group, stored.value)).is_some()
    }
}

impl ChangeListener for Balancers {
    fn changed(&self, key: &str) {
        if self.update_group(key) {
            self.0.changed.notify_one();
        } else if keys::is_of_balancers(key) || key.starts_with(keys::vpc_links().as_str()) {
            self.reload();
        }
    }

    fn reload(&self) {
        if let Err(error) = self.rebuild() {
            tracing::error!(%error, "failed to read the load balancers; the previous ones stay in use");
        }
        self.0.changed.notify_one();
    }
}
