//! Lists the mistakes of a whole cluster.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::json;

use super::{
    Flaw, Mistake, UnsupportedDenial, costs, domain_names, open_roles, stages, unsupported_denials,
};
use turnpike_catalog::migrations::FileStack;
use turnpike_catalog::{Catalog, Document, Error, Key, Prefix, keys};
use turnpike_control::wire::{self, Answer};
use turnpike_identity::policy::{OpenProvider, UnsuppliedKey};
use turnpike_model::annotations::Annotations;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{Served, Strings};
use turnpike_model::tags::{self, TagHolder};

/// Maximum number of mistakes in a response.
const MAX_LISTED: usize = 200;
const STACK_TAG: &str = "aws:cloudformation:stack-id";

/// What was extracted from large documents, by their keys and revisions.
type Extracts = HashMap<(String, u64), BTreeSet<String>>;

/// Lists mistakes. Clones share their state.
#[derive(Clone)]
pub struct MistakeFinder {
    /// The mistakes in the settings of this node.
    of_node: Arc<[Mistake]>,
    /// The extracts of the last search. The console's overview repeats it every few seconds.
    extracts: Arc<Mutex<Extracts>>,
}

impl MistakeFinder {
    /// A finder for a node whose own settings have these mistakes.
    pub fn new(of_node: &[Mistake]) -> Self {
        Self { of_node: of_node.into(), extracts: Arc::default() }
    }

    /// The mistakes in the settings of this node.
    pub fn of_node(&self) -> &[Mistake] {
        &self.of_node
    }

    /// The mistakes in the catalog. It blocks.
    pub fn find(&self, catalog: &Catalog) -> Result<Vec<FoundMistake>, Error> {
        let mut extracts = self.extracts.lock().unwrap_or_else(PoisonError::into_inner);
        let mut search = Search::new(catalog, std::mem::take(&mut extracts))?;
        search.run()?;
        *extracts = std::mem::take(&mut search.extracts);
        Ok(search.finish())
    }

    /// Responds with `warnings`, and with the `count` of all mistakes.
    pub async fn list(&self, catalog: &Catalog) -> Result<Answer, wire::Error> {
        let (this, catalog) = (self.clone(), catalog.clone());
        let search = tokio::task::spawn_blocking(move || this.find(&catalog));
        let found = search.await.map_err(|_| wire::Error::internal())??;
        let all = self.of_node.iter().chain(found.iter().map(|it| &it.mistake));
        let listed: Vec<_> = all.take(MAX_LISTED).collect();
        let count = self.of_node.len() + found.len();
        Ok(Answer::json(200, json!({"warnings": listed, "count": count})))
    }
}

/// A mistake in the catalog, with its place.
pub struct FoundMistake {
    /// The mistake.
    pub mistake: Mistake,
    /// The API that has the setting, or whose stage has it.
    pub api: Option<ApiId>,
    /// The names by which the audit trail knows the resource, such as an API's ID and a stage's name.
    pub names: Vec<String>,
}

/// A resource that is searched.
struct Searched {
    description: String,
    api: Option<ApiId>,
    names: Vec<String>,
}

impl Searched {
    fn new(description: String, name: &str) -> Self {
        Self { description, api: None, names: vec![name.to_owned()] }
    }

    fn api(name: &str, id: &ApiId) -> Self {
        Self { api: Some(id.clone()), ..Self::new(format!("API {name} ({id})"), id.as_str()) }
    }

    fn stage(&self, stage: &StageName) -> Self {
        Self {
            description: format!("stage {stage} of the {}", self.description),
            api: self.api.clone(),
            names: [&self.names[..], &[stage.to_string()]].concat(),
        }
    }

    fn with(&self, (problem, remedy): Flaw) -> FoundMistake {
        let mistake = Mistake { resource: self.description.clone(), problem, remedy };
        FoundMistake { mistake, api: self.api.clone(), names: self.names.clone() }
    }
}

/// An API or a stack, and the name of a tag. Tools give the same tags to all parts of either.
type TagInGroup = (String, &'static str);

struct Search<'a> {
    catalog: &'a Catalog,
    pools: Vec<String>,
    earlier: Extracts,
    extracts: Extracts,
    found: Vec<FoundMistake>,
    /// The tags on the wrong kind of resource, which are no mistake if they act in one of the groups.
    misplaced: Vec<(FoundMistake, Vec<TagInGroup>)>,
    acting: HashSet<TagInGroup>,
}

impl<'a> Search<'a> {
    fn new(catalog: &'a Catalog, earlier: Extracts) -> Result<Self, Error> {
        Ok(Self {
            catalog,
            pools: stages::pools(catalog)?,
            earlier,
            extracts: Extracts::new(),
            found: Vec::new(),
            misplaced: Vec::new(),
            acting: HashSet::new(),
        })
    }

    /// API keys are left out, because there may be a million of them.
    fn run(&mut self) -> Result<(), Error> {
        self.search_apis()?;
        for plan in self.list(&keys::usage_plans())? {
            let resource =
                Searched::new(format!("usage plan {} ({})", plan.name, plan.id), plan.id.as_str());
            self.tags(&resource, TagHolder::UsagePlan, &plan.tags);
        }
        for portal in self.list(&keys::portals())? {
            let resource = Searched::new(format!("portal {}", portal.id), portal.id.as_str());
            self.tags(&resource, TagHolder::Portal, &portal.tags);
        }
        for product in self.list(&keys::portal_products())? {
            let resource = Searched::new(
                format!("portal product {} ({})", product.name, product.id),
                product.id.as_str(),
            );
            self.tags(&resource, TagHolder::Product, &product.tags);
        }
        for group in self.list(&keys::target_groups())? {
            let Some(tags) = self.catalog.get(&keys::balancer_tags(&group.arn))? else { continue };
            let resource = Searched::new(format!("target group {}", group.name), &group.name);
            self.tags(&resource, TagHolder::Pool, &tags.value);
        }
        for domain in self.list(&keys::domain_names())? {
            let resource = Searched::new(format!("domain name {}", domain.name), &domain.name);
            self.tags(&resource, TagHolder::Other, &domain.tags);
            self.add(&resource, domain_names::flaws(self.catalog, &domain));
        }
        for UnsupportedDenial { kind, name, problem } in unsupported_denials(self.catalog)? {
            let resource = Searched::new(format!("{kind} {name}"), &name);
            self.add(&resource, [(problem, UnsuppliedKey::REMEDY.to_owned())]);
        }
        for (name, open) in open_roles(self.catalog)? {
            let problem = format!("{}, so none may assume the role", open.problem());
            let resource = Searched::new(format!("role {name}"), &name);
            self.add(&resource, [(problem, OpenProvider::REMEDY.to_owned())]);
        }
        Ok(())
    }

    fn search_apis(&mut self) -> Result<(), Error> {
        for api in self.list(&keys::rest_apis())? {
            let resource = Searched::api(&api.name, &api.id);
            self.tags(&resource, TagHolder::RestApi, &api.tags);
            self.document(&resource, &keys::annotations(&api.id))?;
            for stage in self.list(&keys::stages(&api.id))? {
                let resource = resource.stage(&stage.name);
                self.tags(&resource, TagHolder::RestStage, &stage.tags);
                self.add(&resource, stages::of_rest_throttles(&stage));
                self.backends(&resource, &api.id, &stage.served())?;
                if costs::has_costs(&api.tags) {
                    self.costs(&resource, (&api.id, &stage.name), &stage.served())?;
                }
            }
        }
        for api in self.list(&keys::apis())? {
            let resource = Searched::api(&api.name, &api.id);
            // An apply has checked a service's settings.
            if api.file.is_some() {
                self.plans_of_service(&resource, &api.id)?;
                continue;
            }
            if api.tags.get("aws:cloudformation:stack-name") == Some(&api.name)
                && let Ok(Some(_)) = FileStack::read(self.catalog, &api.name)
            {
                self.add(
                    &resource,
                    [(
                        FileStack::LACKS.to_owned(),
                        "run `turnpike apply` with its file".to_owned(),
                    )],
                );
            }
            self.tags(&resource, TagHolder::api(api.protocol), &api.tags);
            self.document(&resource, &keys::api_annotations(&api.id))?;
            for stage in self.list(&keys::api_stages(&api.id))? {
                let resource = resource.stage(&stage.name);
                self.tags(&resource, TagHolder::stage(api.protocol), &stage.tags);
                self.add(&resource, stages::of_v2_throttles(&stage));
                self.backends(&resource, &api.id, &stage.served())?;
                if costs::has_costs(&api.tags) {
                    self.costs(&resource, (&api.id, &stage.name), &stage.served())?;
                }
            }
        }
        Ok(())
    }

    /// A rollback can restore routes that need keys after their last plan is gone.
    fn plans_of_service(&mut self, resource: &Searched, api: &ApiId) -> Result<(), Error> {
        let catalog = self.catalog;
        if catalog.read(|documents| documents.count(&keys::plans_of_api(api)) > 0) {
            return Ok(());
        }
        for id in self.list(&keys::api_stages(api))?.into_iter().filter_map(|it| it.deployment) {
            let keyed = self.extract(format!("{api}/{id}/keys"), 0, || {
                let found = catalog.get(&keys::service_deployment(api, &id))?;
                let mut routes = found.into_iter().flat_map(|it| it.value.service.routes);
                Ok(routes
                    .find(|it| it.1.auth.needs_key)
                    .map(|it| it.0.to_string())
                    .into_iter()
                    .collect())
            })?;
            self.add(
                resource,
                keyed.iter().map(|route| {
                    let problem =
                        format!("the route {route} requires a key, but no usage plan admits one");
                    (
                        problem,
                        "apply the file with `auth: key`, or with its earlier plans".to_owned(),
                    )
                }),
            );
        }
        Ok(())
    }

    fn list<T: Document>(&self, prefix: &Prefix<T>) -> Result<Vec<T>, Error> {
        let found = self.catalog.read(|documents| documents.list(prefix))?;
        Ok(found.into_iter().map(|stored| stored.value).collect())
    }

    fn add(&mut self, resource: &Searched, flaws: impl IntoIterator<Item = Flaw>) {
        self.found.extend(flaws.into_iter().map(|flaw| resource.with(flaw)));
    }

    fn tags(&mut self, resource: &Searched, holder: TagHolder, stored: &Strings) {
        let stack = stored.get(STACK_TAG).map(String::as_str);
        let in_groups = |name| {
            let groups = stack.into_iter().chain(resource.api.as_ref().map(ApiId::as_str));
            groups.map(move |group| (group.to_owned(), name))
        };
        for tag in stored.keys().filter_map(|key| tags::Tag::named(key)) {
            if tag.holders.contains(&holder) {
                self.acting.extend(in_groups(tag.name));
            }
        }
        for found in tags::mistakes(holder, stored) {
            let mistake = resource.with((found.problem, found.remedy));
            match found.misplaced {
                Some(tag) => self.misplaced.push((mistake, in_groups(tag.name).collect())),
                None => self.found.push(mistake),
            }
        }
    }

    /// Reports the misspelled names in the last document that was imported.
    fn document(&mut self, resource: &Searched, key: &Key<Annotations>) -> Result<(), Error> {
        let Some(document) = self.catalog.read(|it| it.pick(key)) else { return Ok(()) };
        let problems = self.extract(key.as_str().to_owned(), document.revision(), || {
            Ok(document.read()?.misspellings.into_iter().collect())
        })?;
        let remedy = "correct the OpenAPI document, and import it again";
        self.add(resource, problems.into_iter().map(|problem| (problem, remedy.to_owned())));
        Ok(())
    }

    fn backends(&mut self, resource: &Searched, api: &ApiId, served: &Served) -> Result<(), Error> {
        let (catalog, pools) = (self.catalog, std::mem::take(&mut self.pools));
        let flaws = stages::of_backends(served, &pools, |id| {
            // A deployment never changes.
            self.extract(format!("{api}/{id}"), 0, || stages::backends(catalog, api, id))
        });
        self.pools = pools;
        self.add(resource, flaws?);
        Ok(())
    }

    fn costs(
        &mut self,
        resource: &Searched,
        (api, stage): (&ApiId, &StageName),
        served: &Served,
    ) -> Result<(), Error> {
        let (catalog, Some(id)) = (self.catalog, served.deployments().last()) else {
            return Ok(());
        };
        let unmatched =
            self.extract(format!("{api}/{id}/costs"), 0, || costs::unmatched(catalog, api, id))?;
        self.add(resource, costs::flaws(catalog, (api, stage), unmatched)?);
        Ok(())
    }

    fn extract(
        &mut self,
        key: String,
        revision: u64,
        read: impl FnOnce() -> Result<BTreeSet<String>, Error>,
    ) -> Result<BTreeSet<String>, Error> {
        let key = (key, revision);
        let known = self.earlier.remove(&key).or_else(|| self.extracts.remove(&key));
        let extract = known.map_or_else(read, Ok)?;
        self.extracts.insert(key, extract.clone());
        Ok(extract)
    }

    fn finish(mut self) -> Vec<FoundMistake> {
        for (mistake, groups) in self.misplaced {
            if !groups.iter().any(|group| self.acting.contains(group)) {
                self.found.push(mistake);
            }
        }
        self.found
    }
}
