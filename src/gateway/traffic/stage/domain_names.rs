//! Finds what a path of a custom domain name leads to, by host, rule and base path, without a lock.
//!
//! Source: docs/internals/aws/requests.md#base-paths.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use percent_encoding::percent_decode_str;

use super::Table;
use super::path_start::{first_segment, split_decoded};
use super::private_access::PrivateAccess;
use super::routing_rules::RoutingRules;
use crate::message::Head;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::readings;
use turnpike_model::rest::{
    BasePathMapping, DomainName, EndpointAccessMode, RoutingMode, RoutingRule, name_in_label,
};
use turnpike_model::service::ServiceAddress;
use turnpike_observe::per_thread::Local;

/// All custom domain names that this node serves. Clones share their contents.
#[derive(Clone, Default)]
pub struct DomainNames {
    hosts: Arc<ArcSwap<Hosts>>,
    /// Whether there has ever been a name. Reading this costs less than loading `hosts`.
    is_used: Arc<AtomicBool>,
    /// The domain below which each API has its ID as its name, if there is one.
    of_apis: Option<Arc<str>>,
}

#[derive(Clone, Default)]
struct Hosts {
    /// By the whole name.
    exact: Table<String, Arc<BasePaths>>,
    /// Wildcard names, by what follows `*.`.
    wild: Table<String, Arc<BasePaths>>,
    /// The name for all hosts that name no API.
    any: Option<Arc<BasePaths>>,
    /// Private domain names that have an access association, by name and then by label. Several
    /// may have the same name.
    private: Table<String, BTreeMap<String, Arc<BasePaths>>>,
    /// The base paths of all names by API, from the first time that a web ACL needs them.
    by_api: OnceLock<Table<String, BTreeSet<MappedPath>>>,
}

/// A base path that is not a part of its stage's own paths. It may be empty.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct MappedPath {
    /// With its leading slash.
    base_path: String,
    /// `None` if the next segment names the stage.
    stage: Option<String>,
}

/// The base path mappings and routing rules of a domain name.
#[derive(Debug, Default)]
pub struct BasePaths {
    /// The access rules, if the domain name is private.
    private: Option<PrivateAccess>,
    /// Whether callers have to present a client certificate.
    needs_certificate: bool,
    /// Whether handshakes of TLS have to be for the host that is then asked for.
    is_strict: bool,
    rules: RoutingRules,
    /// By base path, which may be empty.
    targets: Table<String, Target>,
    /// The highest number of segments of a base path.
    depth: usize,
    /// The lengths in bytes of the base paths that also match the start of a segment, longest first.
    lengths: Box<[usize]>,
    /// All base paths but the empty one, by their lengths and in lowercase.
    folded: BTreeMap<usize, Table<String, Vec<String>>>,
    /// Whether a base path has capital letters.
    has_capitals: bool,
}

#[derive(Debug)]
struct Target {
    api: ApiId,
    stage: Option<StageName>,
    /// Whether its base path matches only whole segments.
    is_whole: bool,
}

/// Where a path of a domain name leads.
#[derive(Debug, PartialEq)]
pub struct Destination<'a> {
    /// The API.
    pub api: &'a str,
    /// The stage.
    pub stage: &'a str,
    /// The path within the stage, not decoded. It may be empty, or have several slashes at its
    /// start, or none if the base path ends within a segment.
    pub path: &'a str,
}

impl DomainNames {
    /// No names yet, beside those of APIs below a domain.
    pub(super) fn with_apis_below(domain: Option<&str>) -> Self {
        Self { of_apis: domain.map(Arc::from), ..Self::default() }
    }

    /// The ID that a host names an API by, in lower case.
    #[inline(always)]
    pub fn api_of(&self, host: &str) -> Option<String> {
        let domain = self.of_apis.as_deref()?;
        let (api, rest) = host.strip_suffix('.').unwrap_or(host).split_once('.')?;
        rest.eq_ignore_ascii_case(domain).then(|| api.to_ascii_lowercase())
    }

    /// Whether any host may be a custom domain name.
    #[inline]
    pub(crate) fn is_used(&self) -> bool {
        self.is_used.load(Ordering::Acquire)
    }

    /// Whether a host is a custom domain name for any caller.
    pub fn has(&self, host: &str) -> bool {
        self.find(host, || None).is_some() || self.is_private(host)
    }

    /// Whether a host is a private domain name for the callers of some VPC endpoint.
    pub fn is_private(&self, host: &str) -> bool {
        let hosts = self.hosts.load();
        !hosts.private.is_empty() && hosts.private(&normalized(host)).next().is_some()
    }

    /// The mappings of a host, if it is a custom domain name for a caller. `endpoint` returns the
    /// caller's VPC endpoint. A private name that is associated with it wins over a public name, and
    /// then the host's own name wins over a wildcard.
    pub fn find<'e>(
        &self,
        host: &str,
        endpoint: impl FnOnce() -> Option<&'e str>,
    ) -> Option<Arc<BasePaths>> {
        self.find_locally(host, endpoint).map(|found| Arc::clone(Local::shared(&found)))
    }

    /// Like [`find`](Self::find), for a request on this thread.
    pub(crate) fn find_locally<'e>(
        &self,
        host: &str,
        endpoint: impl FnOnce() -> Option<&'e str>,
    ) -> Option<Local<BasePaths>> {
        if !self.is_used() {
            return None;
        }
        let (hosts, host) = (self.hosts.load(), normalized(host));
        if !hosts.private.is_empty()
            && let Some(found) = endpoint().and_then(|endpoint| hosts.associated(&host, endpoint))
        {
            return Some(found);
        }
        let covered = || hosts.wild.get(host.split_once('.')?.1);
        hosts.exact.get(&*host).or_else(covered).map(Local::of)
    }

    /// The mappings of the hosts that name no API.
    pub(crate) fn of_any_host(&self) -> Option<Local<BasePaths>> {
        self.hosts.load().any.as_ref().map(Local::of)
    }

    /// The hosts and path prefixes that lead to a stage for every caller. Wildcard names, private
    /// names and names with mutual TLS are left out.
    pub(crate) fn entrances(&self, api: &ApiId, stage: &StageName) -> Vec<(String, String)> {
        let (hosts, mut found) = (self.hosts.load(), Vec::new());
        for (host, paths) in hosts.exact.iter().filter(|(_, paths)| !paths.needs_certificate) {
            let mapped = paths.targets.iter().filter_map(|(base_path, target)| {
                let segment = match target.stage.as_ref() {
                    _ if target.api != *api => return None,
                    Some(mapped) => (mapped == stage).then_some("")?,
                    None => stage.as_str(),
                };
                Some([base_path.as_str(), segment])
            });
            let ruled = paths.rules.base_paths(api, stage).map(|base_path| [base_path, ""]);
            for parts in mapped.chain(ruled) {
                let parts = parts.into_iter().filter(|part| !part.is_empty());
                found.push((host.clone(), parts.flat_map(|part| ["/", part]).collect()));
            }
        }
        found
    }

    /// What precedes a stage's own paths at each domain name: a base path such as `/v1`, or nothing.
    pub(crate) fn base_paths(&self, api: &ApiId, stage: &StageName) -> Vec<String> {
        let hosts = self.hosts.load();
        let all = hosts.by_api.get_or_init(|| hosts.mapped_paths()).get(api.as_str());
        let prefix = |MappedPath { base_path, stage: mapped }: &MappedPath| match mapped {
            Some(mapped) => (mapped == stage.as_str()).then(|| base_path.clone()),
            None => Some(format!("{base_path}/{stage}")),
        };
        all.into_iter().flatten().filter_map(prefix).collect()
    }

    /// Returns the step that replaces the mappings of the names with these labels; none removes a name.
    /// Only called by the supervisor.
    pub(super) fn prepare(
        &self,
        changed: impl IntoIterator<Item = (String, Option<BasePaths>)>,
    ) -> impl FnOnce() {
        let mut hosts = None;
        for (name, base_paths) in changed {
            hosts.get_or_insert_with(|| Hosts::clone(&self.hosts.load())).set(&name, base_paths);
        }
        move || hosts.into_iter().for_each(|it| self.store(it))
    }

    /// Replaces all names.
    pub(super) fn publish_all(&self, all: impl IntoIterator<Item = (String, BasePaths)>) {
        let mut hosts = Hosts::default();
        for (name, base_paths) in all {
            hosts.set(&name, Some(base_paths));
        }
        self.store(hosts);
    }

    fn store(&self, hosts: Hosts) {
        if !(hosts.exact.is_empty() && hosts.wild.is_empty() && hosts.private.is_empty()) {
            self.is_used.store(true, Ordering::Release);
        }
        self.hosts.store(Arc::new(hosts));
    }
}

/// A host in lowercase, without a trailing dot.
#[inline]
fn normalized(host: &str) -> Cow<'_, str> {
    let host = host.strip_suffix('.').unwrap_or(host);
    match host.bytes().any(|byte| byte.is_ascii_uppercase()) {
        true => Cow::Owned(host.to_ascii_lowercase()),
        false => Cow::Borrowed(host),
    }
}

impl Hosts {
    fn mapped_paths(&self) -> Table<String, BTreeSet<MappedPath>> {
        let mut found = Table::<String, BTreeSet<_>>::default();
        let private = self.private.values().flat_map(BTreeMap::values);
        for paths in self.exact.values().chain(self.wild.values()).chain(&self.any).chain(private) {
            let mut add = |base_path: &str, api: &ApiId, stage: Option<&StageName>| {
                let slash = if base_path.is_empty() { "" } else { "/" };
                let base_path = [slash, base_path].concat();
                let mapped = MappedPath { base_path, stage: stage.map(|it| it.to_string()) };
                found.entry(api.to_string()).or_default().insert(mapped);
            };
            for (base_path, target) in &paths.targets {
                add(base_path, &target.api, target.stage.as_ref());
            }
            for (base_path, rule) in paths.rules.stripped() {
                add(base_path, &rule.api, Some(&rule.stage));
            }
        }
        found
    }

    /// The private domain names that cover a host, with wildcards last.
    fn private(&self, host: &str) -> impl Iterator<Item = &Arc<BasePaths>> {
        let wildcard =
            host.split_once('.').and_then(|(_, rest)| self.private.get(&format!("*.{rest}")));
        self.private.get(host).into_iter().chain(wildcard).flat_map(BTreeMap::values)
    }

    /// The private domain name that serves a host for the callers of a VPC endpoint.
    #[inline(never)]
    fn associated(&self, host: &str, endpoint: &str) -> Option<Local<BasePaths>> {
        let is_associated =
            |access: &PrivateAccess| access.endpoints.iter().any(|id| id == endpoint);
        self.private(host).find(|found| found.private().is_some_and(is_associated)).map(Local::of)
    }

    fn set_private(&mut self, label: &str, base_paths: Option<BasePaths>) {
        let name = name_in_label(label);
        let named = self.private.entry(name.to_owned()).or_default();
        match base_paths.filter(|it| it.private().is_some_and(|it| !it.endpoints.is_empty())) {
            Some(base_paths) => named.insert(label.to_owned(), Arc::new(base_paths)),
            None => named.remove(label),
        };
        if named.is_empty() {
            self.private.remove(name);
        }
    }

    fn set(&mut self, name: &str, base_paths: Option<BasePaths>) {
        self.by_api.take();
        if name_in_label(name) != name {
            return self.set_private(name, base_paths);
        } else if name == ServiceAddress::ANY_HOST {
            return self.any = base_paths.map(Arc::new);
        }
        let (hosts, name) = match name.strip_prefix("*.") {
            Some(rest) => (&mut self.wild, rest),
            None => (&mut self.exact, name),
        };
        match base_paths {
            Some(base_paths) => hosts.insert(name.to_owned(), Arc::new(base_paths)),
            None => hosts.remove(name),
        };
    }
}

impl BasePaths {
    /// The mappings and rules of a domain name, as far as its routing mode uses them. Each mapping comes
    /// with whether its API is transparent.
    pub(super) fn new(
        domain: &DomainName,
        mut mappings: Vec<(BasePathMapping, bool)>,
        mut rules: Vec<RoutingRule>,
        private: Option<PrivateAccess>,
    ) -> Self {
        match domain.routing_mode {
            RoutingMode::BasePathMappingOnly => rules.clear(),
            RoutingMode::RoutingRuleOnly => mappings.clear(),
            RoutingMode::RoutingRuleThenBasePathMapping => {}
        }
        let target = |(it, is_whole): (BasePathMapping, bool)| {
            (it.base_path, Target { api: it.api, stage: it.stage, is_whole })
        };
        let paths = Self {
            private,
            needs_certificate: domain.mutual_tls.is_some(),
            is_strict: domain.endpoint_access_mode == Some(EndpointAccessMode::Strict),
            rules: RoutingRules::new(rules),
            targets: mappings.into_iter().map(target).collect(),
            ..Self::default()
        };
        paths.indexed()
    }

    /// Adds the indexes by which a request does not depend on the number of base paths.
    fn indexed(mut self) -> Self {
        let mapped = || self.targets.iter().filter(|it| !it.0.is_empty());
        self.depth = mapped().map(|it| it.0.split('/').count()).max().unwrap_or(0);
        let lengths = mapped().filter(|it| self.depth > 1 && !it.1.is_whole).map(|it| it.0.len());
        self.lengths = BTreeSet::from_iter(lengths).into_iter().rev().collect();
        for base in mapped().map(|it| it.0.as_str()).chain(self.rules.all_base_paths()) {
            let folded = base.to_ascii_lowercase();
            self.has_capitals |= folded != base;
            self.folded
                .entry(base.len())
                .or_default()
                .entry(folded)
                .or_default()
                .push(base.to_owned());
        }
        self
    }

    /// A domain name without mappings.
    #[cfg(test)]
    pub(crate) fn asking(needs_certificate: bool, is_strict: bool) -> Self {
        Self { needs_certificate, is_strict, ..Self::default() }
    }

    /// The access rules, if the domain name is private.
    pub fn private(&self) -> Option<&PrivateAccess> {
        self.private.as_ref()
    }

    /// Whether callers have to present a client certificate.
    pub fn needs_certificate(&self) -> bool {
        self.needs_certificate
    }

    /// Whether handshakes of TLS have to be for the host that is then asked for.
    pub fn is_strict(&self) -> bool {
        self.is_strict
    }

    /// Whether a base path has several segments.
    pub fn has_levels(&self) -> bool {
        self.depth > 1
    }

    /// Where a request leads: by the first rule that matches it, or else by a mapping.
    pub fn route<'a>(&'a self, head: &'a Head) -> Option<Destination<'a>> {
        self.route_path(head, head.uri.path())
    }

    /// Whether a path starts with one of the base paths.
    pub(crate) fn has_prefix_of(&self, path: &str) -> bool {
        self.longest(path).is_some_and(|((base_path, _), _)| !base_path.is_empty())
    }

    /// Where a request leads by the other readings of its path, and by their other cases. `None` if
    /// the readings are too many.
    pub(crate) fn other_stages(
        &self,
        head: &Head,
        may_have_suffix: impl Fn() -> bool,
    ) -> Option<Vec<(String, String)>> {
        let (sent, mut found) = (head.uri.path(), Vec::new());
        let has_capitals = self.has_capitals || sent.bytes().any(|it| it.is_ascii_uppercase());
        let has_one_reading =
            || readings::is_regular(sent) && readings::without_suffix(sent).is_none();
        if self.folded.is_empty() || (!has_capitals && has_one_reading()) {
            return Some(found);
        }
        let spellings = readings::all(sent)?;
        let spellings = || spellings.iter().map(String::as_str).chain([sent]);
        let shortened = spellings().filter_map(readings::without_suffix);
        for reading in spellings().chain(shortened.filter(|_| may_have_suffix())) {
            let path = reading.trim_start_matches('/');
            let folded = path.to_ascii_lowercase();
            let respelled =
                self.folded.iter().filter(|_| self.has_capitals || folded != path).filter_map(
                    |(length, bases)| {
                        // A name that has both spellings of a base path tells them apart.
                        bases
                            .get(folded.get(..*length)?)
                            .filter(|all| all.iter().all(|it| !path.starts_with(it)))
                    },
                );
            let respelled = respelled.flatten().map(|base| base.clone() + &path[base.len()..]);
            for path in respelled.chain([reading.to_owned()]) {
                let destination = self.route_path(head, &path);
                found.extend(destination.map(|it| (it.api.to_owned(), it.stage.to_owned())));
            }
        }
        Some(found)
    }

    fn route_path<'a>(&'a self, head: &Head, path: &'a str) -> Option<Destination<'a>> {
        match self.rules.find(head, path) {
            Some((rule, path)) => {
                Some(Destination { api: rule.api.as_str(), stage: rule.stage.as_str(), path })
            }
            None => self.find(path),
        }
    }

    /// A member of `$context.customDomain` for a request as it arrived. Few requests are asked for
    /// one, so what has matched is looked up again and not carried along.
    pub fn matched<'a>(&'a self, head: &'a Head, member: &str) -> Option<&'a str> {
        match (member, self.rules.find(head, head.uri.path())) {
            ("routingRuleIdMatched", Some((rule, _))) => Some(&rule.id),
            ("basePathMatched", None) => Some(
                self.longest(head.uri.path()).map_or("(none)", |((base_path, _), _)| base_path),
            ),
            _ => None,
        }
    }

    /// Where a path leads by the mappings, given as it was sent. If its mapping has no stage, the
    /// segment after the base path is the stage.
    pub fn find<'a>(&'a self, path: &'a str) -> Option<Destination<'a>> {
        let (target, rest) = match self.longest(path) {
            Some(((_, target), rest)) => (target, rest),
            None => (self.targets.get("")?, path),
        };
        let (stage, path) = match &target.stage {
            Some(stage) => (stage.as_str(), rest),
            None => first_segment(rest),
        };
        Some(Destination { api: target.api.as_str(), stage, path })
    }

    /// The mapping with a base path that covers a path, and the rest of the path. As at AWS, a base path
    /// also matches the start of a segment if any has several segments, unless its API is transparent.
    fn longest<'a>(&'a self, path: &'a str) -> Option<((&'a String, &'a Target), &'a str)> {
        let (path, mut longest, mut end) = (path.trim_start_matches('/'), None, 0);
        for (slashes, segment) in path.split('/').take(self.depth).enumerate() {
            end += usize::from(slashes > 0) + segment.len();
            let base = percent_decode_str(&path[..end]).decode_utf8_lossy();
            let found = self.targets.get_key_value(&*base).filter(|_| !segment.is_empty());
            // An escaped slash separates no segments.
            if let Some(found) =
                found.filter(|it| it.0.len() == end || it.0.matches('/').count() == slashes)
            {
                longest = Some((found, &path[end..]));
            }
        }
        let longer = self
            .lengths
            .iter()
            .take_while(|length| longest.is_none_or(|((base, _), _)| base.len() < **length));
        let mut within = longer.filter_map(|length| {
            let (base, rest) = split_decoded(path, *length)?;
            Some((self.targets.get_key_value(&*base).filter(|it| !it.1.is_whole)?, rest))
        });
        within.next().or(longest)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base_paths(mappings: &[(&str, Option<&str>)]) -> BasePaths {
        let target = |(base_path, stage): &(&str, Option<&str>)| {
            let api = ApiId::new(format!("api-{base_path}"));
            (
                (*base_path).to_owned(),
                Target { api, stage: stage.map(StageName::new), is_whole: *stage == Some("live") },
            )
        };
        BasePaths { targets: mappings.iter().map(target).collect(), ..BasePaths::default() }
            .indexed()
    }

    #[test]
    fn the_longest_base_path_is_taken_off() {
        let domain = base_paths(&[
            ("", Some("root")),
            ("v1", Some("prod")),
            ("free", None),
            ("orders/shop", Some("shop")),
            ("a'b", Some("odd")),
            ("users", Some("live")),
            ("users/v2", Some("live")),
        ]);
        for (path, expected) in [
            ("/v1/pets", ("api-v1", "prod", "/pets")),
            ("/v1", ("api-v1", "prod", "")),
            ("/v1/", ("api-v1", "prod", "/")),
            ("//v1//pets", ("api-v1", "prod", "//pets")),
            ("/v1more/pets", ("api-v1", "prod", "more/pets")),
            ("/orders/sh%6Fpping", ("api-orders/shop", "shop", "ping")),
            ("/V1/pets", ("api-", "root", "/V1/pets")),
            ("/", ("api-", "root", "/")),
            ("", ("api-", "root", "")),
            ("/free/test/pets", ("api-free", "test", "/pets")),
            ("/free", ("api-free", "", "")),
            ("/orders/shop/5", ("api-orders/shop", "shop", "/5")),
            ("/orders/5", ("api-", "root", "/orders/5")),
            ("/a%27b/c", ("api-a'b", "odd", "/c")),
            ("/users/v2/1", ("api-users/v2", "live", "/1")),
            ("/users/v%32", ("api-users/v2", "live", "")),
            ("/users/v21", ("api-users", "live", "/v21")),
            ("/users%2Fv2", ("api-", "root", "/users%2Fv2")),
            ("/usersx", ("api-", "root", "/usersx")),
        ] {
            let (api, stage, path_within) = expected;
            assert_eq!(
                domain.find(path),
                Some(Destination { api, stage, path: path_within }),
                "{path}"
            );
        }
        let without_root = base_paths(&[("v1", Some("prod"))]);
        assert_eq!(without_root.find("/v2/pets"), None);
        assert_eq!(without_root.find("/v1more/pets"), None);
        assert_eq!(without_root.find("/"), None);
        assert_eq!(BasePaths::default().find("/v1"), None);
    }

    #[test]
    fn apis_have_names_below_their_domain_alone() {
        let names = DomainNames::with_apis_below(Some("apis.example.com"));
        for (host, expected) in [
            ("abc.apis.example.com", Some("abc")),
            ("ABC.Apis.Example.com.", Some("abc")),
            ("a.abc.apis.example.com", None),
            ("apis.example.com", None),
            ("abc.example.com", None),
        ] {
            assert_eq!(names.api_of(host).as_deref(), expected, "{host}");
            assert_eq!(DomainNames::default().api_of(host), None);
        }
    }

    #[test]
    fn a_name_wins_over_the_wildcard_that_covers_it() {
        let names = DomainNames::default();
        assert!(names.find("a.example.com", || None).is_none());
        names.publish_all([
            ("*.example.com".to_owned(), base_paths(&[("wild", None)])),
            ("a.example.com".to_owned(), base_paths(&[("exact", None)])),
        ]);
        let found = |host: &str| {
            let base_paths = names.find(host, || None)?;
            base_paths.targets.keys().next().cloned()
        };
        for (host, expected) in [
            ("a.example.com", Some("exact")),
            ("A.Example.COM.", Some("exact")),
            ("b.example.com", Some("wild")),
            ("a.b.example.com", None),
            ("example.com", None),
            ("", None),
        ] {
            assert_eq!(found(host).as_deref(), expected, "{host}");
        }
        names.prepare([("a.example.com".to_owned(), None)])();
        assert_eq!(found("a.example.com").as_deref(), Some("wild"));
        names.prepare([("*.example.com".to_owned(), None)])();
        assert_eq!(found("a.example.com"), None);
    }
}
