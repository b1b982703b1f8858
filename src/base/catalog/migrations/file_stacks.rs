//! Reads the stacks into which 0.5.0 has translated API files, so that an apply can take them over.
//!
//! A stack's API is an ordinary transparent API. This module finds what the stack has beside it.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use flate2::read::DeflateDecoder;
use serde::Deserialize;
use serde_json::Value;
use turnpike_cluster::Condition;
use turnpike_model::balancer::Action;
use turnpike_model::id::{ApiId, StageName, UsagePlanId};
use turnpike_model::json::{items, members, text};
use turnpike_model::service::{
    AttackRules, Firewall, Service, ServiceAddress, ServicePool, ServiceRecord,
};
use turnpike_model::waf::{self, Kind, Resource};

use crate::{Catalog, Document, Edit, Error, Sealed, keys};

/// The key of a template's `Metadata` that marks the stack of a file.
const METADATA: &str = "Turnpike::ApiFile";

#[derive(serde::Serialize, Deserialize)]
struct Json(Value);

impl Document for Json {}

/// The stack of an API file.
pub struct FileStack {
    /// The resources that become the service's.
    pub record: ServiceRecord,
    /// The changes by hand for which a file has no words. Each can follow "remove".
    pub losses: BTreeSet<String>,
    pools: Vec<ServicePool>,
    firewall: Firewall,
    /// The keys of the documents that the service does not need.
    obsolete: Vec<String>,
    /// The key and the revision of the stack's own document.
    stack: (String, u64),
}

impl FileStack {
    /// What such a stack lacks in comparison with a service.
    pub const LACKS: &str = "it is still a stack of 0.5.0, so a route's auth does not cover the paths \
        below it, preflight requests need no key, each route has its own rate, and all backends get \
        the credential";

    /// Reads the stack with a name, if it is that of a file.
    pub fn read(catalog: &Catalog, name: &str) -> Result<Option<Self>, Error> {
        let link = keys::stack_names::<Json>().key(name);
        let Some(id) = catalog.get(&link)?.map(|it| text(&it.value.0).to_owned()) else {
            return Ok(None);
        };
        let key = keys::stacks::<Json>().key(&id);
        let Some(stack) = catalog.get(&key)? else { return Ok(None) };
        let definition =
            keys::stack_secrets(&id, "definitions").key(text(&stack.value.0["definition"]));
        let definition =
            catalog.get(&definition)?.map(|it| open(catalog, &it.value)).unwrap_or_default();
        let metadata = &definition["template"]["Metadata"][METADATA];
        if metadata.is_null() {
            return Ok(None);
        } else if text(&stack.value.0["status"]).ends_with("_IN_PROGRESS") {
            return Err(Error::Invalid(format!(
                "The stack {name} has an operation in progress. Try again after it."
            )));
        }
        let resources = catalog.values(&keys::stack_secrets(&id, "resources"))?;
        let resources = resources.iter().map(|it| open(catalog, it));
        let resources: BTreeMap<_, _> =
            resources.map(|it| (text(&it["name"]).to_owned(), it["current"].clone())).collect();
        let record = record(catalog, name, metadata, &resources)?;
        let (obsolete, stack) =
            (vec![link.as_str().to_owned()], (key.as_str().to_owned(), stack.revision));
        let pools = Vec::deserialize(&metadata["pools"]).unwrap_or_default();
        let mut read = Self {
            record,
            losses: BTreeSet::new(),
            pools,
            firewall: Firewall::default(),
            obsolete,
            stack,
        };
        read.add_pools(catalog)?;
        read.add_web_acl(catalog, resources.get("WebAcl").map_or("", |it| text(&it["id"])))?;
        Ok(Some(read))
    }

    fn add_pools(&mut self, catalog: &Catalog) -> Result<(), Error> {
        for pool in &self.pools {
            let (mut arns, name) = (Vec::new(), &pool.name);
            if let Some(found) = catalog.get(&keys::load_balancer(name))?.map(|it| it.value) {
                let mut actions = found.listeners.iter().flat_map(|it| it.actions());
                if !matches!((actions.next(), actions.next()), (Some(Action::Forward(it)), None) if it.groups.len() == 1)
                {
                    self.losses
                        .insert(format!("the listeners and rules of the load balancer {name}"));
                }
                arns.extend(
                    found
                        .listeners
                        .iter()
                        .flat_map(|it| it.rules.iter().map(|rule| &rule.arn).chain([&it.arn]))
                        .cloned(),
                );
                arns.push(found.arn);
            }
            arns.extend(catalog.get(&keys::target_group(name))?.map(|it| it.value.arn));
            self.obsolete
                .extend(arns.iter().map(|arn| keys::balancer_tags(arn).as_str().to_owned()));
            self.obsolete.extend(
                [keys::load_balancer(name).as_str(), keys::target_group(name).as_str()]
                    .map(Into::into),
            );
        }
        Ok(())
    }

    /// Reads the web ACL itself, because somebody may have added addresses or rules by hand.
    fn add_web_acl(&mut self, catalog: &Catalog, id: &str) -> Result<(), Error> {
        let associations = catalog.values(&keys::waf_associations())?;
        let mut all = catalog.values(&keys::waf_resources(Kind::WebAcl.as_str()))?;
        let Some(at) = all.iter().position(|it| id.contains(&it.id)) else { return Ok(()) };
        let acl = all.swap_remove(at);
        let (own, others): (Vec<_>, Vec<_>) = associations
            .iter()
            .filter(|it| it.web_acl == acl.arn)
            .partition(|it| it.api == self.record.api);
        let sets = acl.gather(|kind, id| {
            Ok::<_, Error>(catalog.get(&keys::waf_resource(kind.as_str(), id))?.map(|it| it.value))
        })?;
        let key = |it: &Resource| keys::waf_resource(it.kind.as_str(), &it.id).as_str().to_owned();
        if others.is_empty() {
            let is_own = |set: &&Resource| {
                set.name.starts_with(&format!("{}-", acl.name))
                    && all.iter().all(|it| !it.references().contains(set.arn.as_str()))
            };
            self.obsolete.extend(sets.values().filter(is_own).chain([&acl]).map(key));
        }
        self.obsolete.extend(
            own.iter().map(|it| keys::waf_association(&it.api, &it.stage).as_str().to_owned()),
        );
        if !own.is_empty()
            && acl.definition.get("DefaultAction").is_none_or(|it| it.get("Allow").is_none())
        {
            self.losses.insert("the default action of the web ACL".to_owned());
        }
        for rule in
            acl.definition.get("Rules").into_iter().flat_map(items).filter(|_| !own.is_empty())
        {
            if self.add_rule(rule, &sets).is_none() {
                self.losses.insert(format!("the rule {} of the web ACL", text(&rule["Name"])));
            }
        }
        Ok(())
    }

    fn add_rule(&mut self, rule: &Value, sets: &waf::Referenced) -> Option<()> {
        let (name, statement, firewall) =
            (text(&rule["Name"]), &rule["Statement"], &mut self.firewall);
        let addresses = |listed: &Value| {
            let both = items(&listed["OrStatement"]["Statements"]);
            let statements = if both.is_empty() { std::slice::from_ref(listed) } else { both };
            let lists = statements.iter().map(|it| {
                BTreeSet::deserialize(
                    sets.get(text(&it["IPSetReferenceStatement"]["ARN"]))?
                        .definition
                        .get("Addresses")?,
                )
                .ok()
            });
            lists
                .collect::<Option<Vec<BTreeSet<_>>>>()
                .map(|lists| lists.into_iter().flatten().collect())
        };
        match name {
            "allow" => firewall.allow = Some(addresses(&statement["NotStatement"]["Statement"])?),
            "deny" => firewall.deny = addresses(statement)?,
            _ if name.starts_with("per-address-") => {
                let rate = &statement["RateBasedStatement"];
                firewall.per_address.insert((
                    u32::deserialize(&rate["Limit"]).ok()?,
                    rate["EvaluationWindowSec"].as_u64()?,
                ));
            }
            _ if name.starts_with("attacks-") => {
                let attacks = firewall
                    .attacks
                    .get_or_insert(AttackRules { blocks: false, except: BTreeSet::new() });
                attacks.blocks |= rule["OverrideAction"].get("None").is_some();
                let counted = items(&statement["ManagedRuleGroupStatement"]["RuleActionOverrides"])
                    .iter()
                    .map(|it| text(&it["Name"]));
                attacks.except.extend(
                    counted.filter(|it| !AttackRules::TOO_STRICT.contains(it)).map(str::to_owned),
                );
            }
            _ => return None,
        }
        Some(())
    }

    /// Adds the firewall and the pools to the service that the stack's API stands for.
    pub fn complete(&self, service: &mut Service) {
        service.firewall = self.firewall.clone();
        let is_called = |pool: &&ServicePool| {
            service.routes.values().any(|it| it.backend.starts_with(&pool.origin()))
        };
        service.pools =
            self.pools.iter().filter(is_called).map(|it| (it.name.clone(), it.clone())).collect();
    }

    /// The edit that removes the stack, and the resources that a service does not need.
    pub fn removal(&self) -> Edit {
        let (key, revision) = self.stack.clone();
        let stack = keys::stacks::<Json>().key(key.rsplit('/').next().unwrap_or_default());
        let edit = Edit::new()
            .when(Condition::Revision(key, revision))
            .discard(&stack)
            .discard_below(&stack);
        self.obsolete.iter().fold(edit, |edit, key| edit.set_encoded(key, None))
    }
}

/// The record that names the resources of the stack `name`.
fn record(
    catalog: &Catalog,
    name: &str,
    metadata: &Value,
    resources: &BTreeMap<String, Value>,
) -> Result<ServiceRecord, Error> {
    let id_of = |name: &str| resources.get(name).and_then(|it| it["id"].as_str());
    let mut record = ServiceRecord::new(
        ApiId::new(id_of("Api").unwrap_or_default()),
        StageName::new(text(&metadata["stage"])),
    );
    record.base_name = text(&metadata["name"]).to_owned();
    for (plan, _) in members(&metadata["plans"]) {
        let is_it = |it: &&Value| it["properties"]["UsagePlanName"] == format!("{name}-{plan}");
        record.plans.extend(
            resources
                .values()
                .find(is_it)
                .map(|it| (plan.clone(), UsagePlanId::new(text(&it["id"])))),
        );
    }
    let domain =
        id_of("Domain").filter(|it| catalog.read(|all| all.exists(&keys::domain_name(it))));
    record
        .addresses
        .extend(domain.map(|it| ServiceAddress { host: it.to_owned(), prefix: String::new() }));
    record.portal = catalog
        .values(&keys::portals())?
        .into_iter()
        .find(|it| metadata["portal"] == it.name)
        .map(|it| it.id);
    Ok(record)
}

/// A sealed document of a stack, or null. A long one is compressed, and starts with a zero byte.
fn open(catalog: &Catalog, sealed: &Sealed) -> Value {
    let mut bytes = catalog.unseal(sealed).unwrap_or_default();
    if let Some((0, compressed)) = bytes.clone().split_first() {
        bytes.clear();
        let _ = DeflateDecoder::new(compressed).read_to_end(&mut bytes);
    }
    serde_json::from_slice(&bytes).unwrap_or_default()
}
