//! Chooses the address at which a portal's readers call a stage.

use turnpike_catalog::{Documents, Error, keys};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::portal_site::StageAddress;
use turnpike_model::rest::{RoutingMode, RoutingRule};
use turnpike_model::text::is_alphanumeric_or;

/// Maximum length of a chosen address, in bytes. It is stored in a tag.
const MAX_ADDRESS: usize = 256;

/// The addresses that lead to a stage.
pub(crate) struct Addresses {
    /// The mappings, the best one first.
    mappings: Vec<Mapping>,
    /// Whether the API's default endpoint rejects requests.
    pub(super) is_default_disabled: bool,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Mapping {
    /// Whether callers need a private network or a client certificate.
    is_restricted: bool,
    name: String,
    path: String,
}

impl Addresses {
    pub(crate) fn read(all: &Documents<'_>, api: &ApiId, stage: &StageName) -> Result<Self, Error> {
        // The domain's label, the path, and the priority if a routing rule leads to the stage.
        let mut candidates = Vec::new();
        for prefix in [keys::mappings_of(api), keys::mappings_of_api(api)] {
            for mapping in all.list(&prefix)?.into_iter().map(|found| found.value) {
                let path = match &mapping.stage {
                    None => format!("{}/{stage}", slashed(&mapping.base_path)),
                    Some(mapped) if mapped == stage => slashed(&mapping.base_path),
                    Some(_) => continue,
                };
                candidates.push((mapping.domain, path, None));
            }
        }
        for rule in all.list(&keys::routing_rules_of(api))?.into_iter().map(|found| found.value) {
            let path = path_of(&rule).filter(|path| path.is_empty() || rule.strips_base_path);
            if let Some(path) = path.filter(|_| rule.stage == *stage) {
                candidates.push((rule.domain, path, Some(rule.priority)));
            }
        }
        let mut mappings = Vec::new();
        for (label, path, priority) in candidates {
            mappings.extend(Mapping::in_effect(all, &label, path, priority)?);
        }
        mappings.sort();
        let is_default_disabled = match all.get(&keys::api(api))? {
            Some(found) => found.value.disable_execute_api_endpoint,
            None => all
                .get(&keys::rest_api(api))?
                .is_some_and(|it| it.value.disable_execute_api_endpoint),
        };
        Ok(Self { mappings, is_default_disabled })
    }

    /// The best address, without regard to the seller's choice.
    pub(super) fn best(&self) -> StageAddress {
        let usable =
            self.mappings.first().filter(|it| !it.is_restricted || self.is_default_disabled);
        usable.map(Mapping::address).unwrap_or_default()
    }

    /// The address that the seller has chosen. The error is a sentence for the seller.
    pub(crate) fn choose(&self, choice: &str) -> Result<StageAddress, String> {
        let choice = choice.trim_end_matches('/');
        let is_url =
            ["https://", "http://", "wss://", "ws://"].iter().any(|it| choice.starts_with(it));
        let is_chosen = |it: &&Mapping| choice == it.name || choice == it.label();
        match choice {
            "auto" => Ok(self.best()),
            "default" => Ok(StageAddress::Default),
            _ if is_url && choice.len() <= MAX_ADDRESS && is_alphanumeric_or(choice, "-._~:/[]%") => {
                Ok(StageAddress::Url(choice.to_owned()))
            }
            _ => self.mappings.iter().find(is_chosen).map(Mapping::address).ok_or_else(|| {
                let others = ["default", "auto", "or a URL without a query"].map(str::to_owned);
                let expected = [self.names(), others.to_vec()].concat().join(", ");
                format!("The address {choice:.MAX_ADDRESS$} does not lead to the stage. Expected {expected}.")
            }),
        }
    }

    /// The mappings, as the seller names them.
    pub(super) fn names(&self) -> Vec<String> {
        self.mappings.iter().map(Mapping::label).collect()
    }
}

impl Mapping {
    /// Returns `None` for a wildcard name, and if the domain routes the path in another way.
    fn in_effect(
        all: &Documents<'_>,
        label: &str,
        path: String,
        priority: Option<u32>,
    ) -> Result<Option<Self>, Error> {
        let Some(domain) = all.get(&keys::domain_name(label))?.map(|found| found.value) else {
            return Ok(None);
        };
        let takes_over = |rule: &RoutingRule| {
            priority.is_none_or(|own| rule.priority < own)
                && path_of(rule).is_some_and(|start| format!("{path}/").starts_with(&(start + "/")))
        };
        let is_routed = match domain.routing_mode {
            RoutingMode::BasePathMappingOnly => priority.is_none(),
            RoutingMode::RoutingRuleOnly if priority.is_none() => false,
            _ => !all.list(&keys::routing_rules(label))?.iter().any(|rule| takes_over(&rule.value)),
        };
        let is_restricted = domain.id.is_some() || domain.mutual_tls.is_some();
        let is_usable = is_routed && !domain.name.starts_with('*');
        Ok(is_usable.then_some(Self { is_restricted, name: domain.name, path }))
    }

    fn label(&self) -> String {
        format!("{}{}", self.name, self.path)
    }

    fn address(&self) -> StageAddress {
        StageAddress::Mapping(self.name.clone(), self.path.clone())
    }
}

/// The path that a rule matches, unless it also requires a header.
fn path_of(rule: &RoutingRule) -> Option<String> {
    let path = rule.conditions.iter().find_map(|it| it.base_path.as_deref()).unwrap_or_default();
    rule.conditions.iter().all(|it| it.header.is_none()).then(|| slashed(path))
}

fn slashed(base_path: &str) -> String {
    match base_path.trim_matches('/') {
        "" => String::new(),
        path => format!("/{path}"),
    }
}
