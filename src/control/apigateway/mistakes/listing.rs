//! Lists the mistakes of a whole cluster.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::{Arc, Mutex, PoisonError};

use serde_json::json;

use super::{Flaw, Mistake, domain_names, stages};
use turnpike_catalog::{Catalog, Document, Error, Key, Prefix, keys};
use turnpike_control::wire::{self, Answer};
use turnpike_model::annotations::Annotations;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::Served;
use turnpike_model::tags::{self, ActiveTags, TagHolder, Tagged};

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

    /// Responds with `warnings`, and with the `count` of all mistakes.
    pub async fn list(&self, catalog: &Catalog) -> Result<Answer, wire::Error> {
        let (this, catalog) = (self.clone(), catalog.clone());
        let search = tokio::task::spawn_blocking(move || {
            let mut extracts = this.extracts.lock().unwrap_or_else(PoisonError::into_inner);
            let mut search = Search::new(&catalog, std::mem::take(&mut extracts))?;
            search.run()?;
            *extracts = std::mem::take(&mut search.extracts);
            Ok::<_, Error>(search.finish())
        });
        let found = search.await.map_err(|_| wire::Error::internal())??;
        let listed: Vec<_> = self.of_node.iter().chain(&found).take(MAX_LISTED).collect();
        let count = self.of_node.len() + found.len();
        Ok(Answer::json(200, json!({"warnings": listed, "count": count})))
    }
}

/// An API or a stack, and the name of a tag. Tools give the same tags to all parts of either.
type TagInGroup = (String, &'static str);

struct Search<'a> {
    catalog: &'a Catalog,
    pools: Vec<String>,
    earlier: Extracts,
    extracts: Extracts,
    found: Vec<Mistake>,
    /// The tags on the wrong kind of resource, which are no mistake if they act in one of the groups.
    misplaced: Vec<(Mistake, Vec<TagInGroup>)>,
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
        let none = ActiveTags::default();
        for plan in self.list(&keys::usage_plans())? {
            let resource = format!("usage plan {} ({})", plan.name, plan.id);
            self.tags(&resource, TagHolder::UsagePlan, &plan, None);
        }
        for portal in self.list(&keys::portals())? {
            let resource = format!("portal {}", portal.id);
            self.tags(&resource, TagHolder::Portal, &(&portal.tags, &none), None);
        }
        for product in self.list(&keys::portal_products())? {
            let resource = format!("portal product {} ({})", product.name, product.id);
            self.tags(&resource, TagHolder::Product, &product, None);
        }
        for group in self.list(&keys::target_groups())? {
            let Some(tags) = self.catalog.get(&keys::balancer_tags(&group.arn))? else { continue };
            let resource = format!("target group {}", group.name);
            self.tags(&resource, TagHolder::Pool, &(&tags.value, &none), None);
        }
        for domain in self.list(&keys::domain_names())? {
            let resource = format!("domain name {}", domain.name);
            self.tags(&resource, TagHolder::Other, &(&domain.tags, &none), None);
            self.add(&resource, domain_names::flaws(self.catalog, &domain));
        }
        Ok(())
    }

    fn search_apis(&mut self) -> Result<(), Error> {
        for api in self.list(&keys::rest_apis())? {
            let resource = format!("API {} ({})", api.name, api.id);
            self.tags(&resource, TagHolder::RestApi, &api, Some(&api.id));
            self.document(&resource, &keys::annotations(&api.id))?;
            for stage in self.list(&keys::stages(&api.id))? {
                let resource = stage_of(&resource, &stage.name);
                self.tags(&resource, TagHolder::RestStage, &stage, Some(&api.id));
                self.add(&resource, stages::of_rest_throttles(&stage));
                self.backends(&resource, &api.id, &stage.served())?;
            }
        }
        for api in self.list(&keys::apis())? {
            let resource = format!("API {} ({})", api.name, api.id);
            self.tags(&resource, TagHolder::api(api.protocol), &api, Some(&api.id));
            self.document(&resource, &keys::api_annotations(&api.id))?;
            for stage in self.list(&keys::api_stages(&api.id))? {
                let resource = stage_of(&resource, &stage.name);
                self.tags(&resource, TagHolder::stage(api.protocol), &stage, Some(&api.id));
                self.add(&resource, stages::of_v2_throttles(&stage));
                self.backends(&resource, &api.id, &stage.served())?;
            }
        }
        Ok(())
    }

    fn list<T: Document>(&self, prefix: &Prefix<T>) -> Result<Vec<T>, Error> {
        let found = self.catalog.read(|documents| documents.list(prefix))?;
        Ok(found.into_iter().map(|stored| stored.value).collect())
    }

    fn add(&mut self, resource: &str, flaws: impl IntoIterator<Item = Flaw>) {
        for (problem, remedy) in flaws {
            self.found.push(Mistake { resource: resource.to_owned(), problem, remedy });
        }
    }

    fn tags(&mut self, resource: &str, holder: TagHolder, of: &impl Tagged, api: Option<&ApiId>) {
        let (stored, active) = of.stored_tags();
        let stack = stored.get(STACK_TAG).map(String::as_str);
        let in_groups = |name| {
            let groups = stack.into_iter().chain(api.map(ApiId::as_str));
            groups.map(move |group| (group.to_owned(), name))
        };
        for tag in stored.keys().filter_map(|key| tags::Tag::named(key)) {
            if tag.holders.contains(&holder) {
                self.acting.extend(in_groups(tag.name));
            }
        }
        for found in tags::mistakes(holder, stored, active) {
            let (problem, remedy) = (found.problem, found.remedy);
            let mistake = Mistake { resource: resource.to_owned(), problem, remedy };
            match found.misplaced {
                Some(tag) => self.misplaced.push((mistake, in_groups(tag.name).collect())),
                None => self.found.push(mistake),
            }
        }
    }

    /// Reports the misspelled names in the last document that was imported.
    fn document(&mut self, resource: &str, key: &Key<Annotations>) -> Result<(), Error> {
        let Some(document) = self.catalog.read(|it| it.pick(key)) else { return Ok(()) };
        let problems = self.extract(key.as_str().to_owned(), document.revision(), || {
            Ok(document.read()?.misspellings.into_iter().collect())
        })?;
        let remedy = "correct the OpenAPI document, and import it again";
        self.add(resource, problems.into_iter().map(|problem| (problem, remedy.to_owned())));
        Ok(())
    }

    fn backends(&mut self, resource: &str, api: &ApiId, served: &Served) -> Result<(), Error> {
        let (catalog, pools) = (self.catalog, std::mem::take(&mut self.pools));
        let flaws = stages::of_backends(served, &pools, |id| {
            // A deployment never changes.
            self.extract(format!("{api}/{id}"), 0, || stages::backends(catalog, api, id))
        });
        self.pools = pools;
        self.add(resource, flaws?);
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

    fn finish(mut self) -> Vec<Mistake> {
        for (mistake, groups) in self.misplaced {
            if !groups.iter().any(|group| self.acting.contains(group)) {
                self.found.push(mistake);
            }
        }
        self.found
    }
}

fn stage_of(api: &str, stage: &StageName) -> String {
    format!("stage {stage} of the {api}")
}
