//! Keeps a node's compiled web ACLs up to date, and knows the web ACL of each stage.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use parking_lot::Mutex;

use super::stage_acl::{SharedAcl, StageAcl};
use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::waf::{Kind, Referenced, Resource, parse_arn};
use turnpike_waf::{Activity, WebAcl};

type Stage = (ApiId, StageName);
/// The documents that a web ACL was compiled from, with their revisions if they existed.
type Sources = Vec<(Kind, String, Option<u64>)>;

/// The web ACLs of a node. Clones share their state. Requests do not use this type: they find
/// their web ACL in the compiled stage.
#[derive(Clone, Default)]
pub struct WebAcls {
    activity: Activity,
    state: Arc<Mutex<Arc<State>>>,
}

#[derive(Default)]
struct State {
    by_id: HashMap<String, (Arc<SharedAcl>, Sources)>,
    by_stage: HashMap<Stage, Arc<SharedAcl>>,
}

impl WebAcls {
    /// Creates an empty set whose rules count and sample requests in `activity`.
    pub fn new(activity: Activity) -> Self {
        Self { activity, state: Arc::default() }
    }

    /// The name of the web ACL, the rule and the unsupported feature of each unenforced rule.
    pub fn unenforced(&self) -> Vec<Vec<String>> {
        let mut all = Vec::new();
        for (shared, _) in self.state().by_id.values() {
            let rules = shared.compiled.iter().flat_map(|acl| &acl.unenforced);
            all.extend(
                rules.map(|it| [&shared.name, &it.rule, &it.feature].map(Into::into).into()),
            );
        }
        all
    }

    /// The name, the error and the stages of each web ACL that does not compile, and that a stage has.
    pub fn invalid(&self) -> Vec<(String, String, BTreeSet<String>)> {
        let mut all = BTreeMap::<_, BTreeSet<_>>::new();
        for ((api, stage), shared) in &self.state().by_stage {
            if let Err(error) = &shared.compiled {
                all.entry((shared.name.clone(), error.clone()))
                    .or_default()
                    .insert(format!("{api}/{stage}"));
            }
        }
        all.into_iter().map(|((name, error), stages)| (name, error, stages)).collect()
    }

    /// The web ACL of a stage.
    pub(super) fn of_stage(&self, api: &ApiId, stage: &StageName) -> Option<StageAcl> {
        let shared = Arc::clone(self.state().by_stage.get(&(api.clone(), stage.clone()))?);
        Some(StageAcl::new(shared))
    }

    /// Compiles a web ACL that the catalog does not have.
    pub(super) fn unstored(&self, (acl, referenced): (Resource, Referenced)) -> StageAcl {
        let compiled =
            WebAcl::compile(&acl, &referenced, &self.activity.geo).map_err(|it| it.to_string());
        StageAcl::new(Arc::new(SharedAcl::new(acl.arn, acl.name, compiled, self.activity.clone())))
    }

    /// Compiles the web ACLs that have changed. Returns the stages that must be compiled again.
    pub(super) fn reload(&self, catalog: &Catalog) -> BTreeSet<Stage> {
        let (acls, associations) = catalog.read(|documents| {
            let acls = keys::waf_resources(Kind::WebAcl.as_str());
            let associations = documents.piece(&keys::waf_associations(), None, usize::MAX);
            (documents.piece(&acls, None, usize::MAX), associations)
        });
        let (old, mut new) = (self.state(), State::default());
        let mut load = |id: &str| {
            let (shared, _) = new.by_id.entry(id.to_owned()).or_insert_with(|| {
                let kept = old.by_id.get(id).filter(|(_, sources)| are_current(sources, catalog));
                kept.cloned().unwrap_or_else(|| self.compile(id, catalog))
            });
            Arc::clone(shared)
        };
        acls.iter().for_each(|acl| drop(load(acl.name())));
        for document in &associations {
            let Some((api, stage)) = document.name().split_once(':') else { continue };
            // An unreadable association leads to no web ACL, so its stage rejects all requests.
            let arn = document.read().map(|association| association.web_acl).unwrap_or_default();
            let shared = load(parse_arn(&arn).map_or("", |(_, id)| id));
            new.by_stage.insert((ApiId::new(api), StageName::new(stage)), shared);
        }
        let acl = |state: &State, stage| state.by_stage.get(stage).map(Arc::as_ptr);
        let stages = old.by_stage.keys().chain(new.by_stage.keys());
        let changed =
            stages.filter(|stage| acl(&old, stage) != acl(&new, stage)).cloned().collect();
        *self.state.lock() = Arc::new(new);
        changed
    }

    fn state(&self) -> Arc<State> {
        Arc::clone(&self.state.lock())
    }

    fn compile(&self, id: &str, catalog: &Catalog) -> (Arc<SharedAcl>, Sources) {
        let mut sources = Sources::new();
        let mut read = |kind: Kind, id: &str| -> Result<Option<Resource>, Error> {
            let document = catalog.read(|it| it.pick(&keys::waf_resource(kind.as_str(), id)));
            sources.push((kind, id.to_owned(), document.as_ref().map(|it| it.revision())));
            document.map(|document| document.read()).transpose()
        };
        let resource = read(Kind::WebAcl, id).map_err(|error| error.to_string());
        let resource = resource.and_then(|it| it.ok_or_else(|| "it does not exist".to_owned()));
        let compiled = resource.as_ref().map_err(String::clone).and_then(|resource| {
            let referenced = resource.gather(read).map_err(|error| error.to_string())?;
            WebAcl::compile(resource, &referenced, &self.activity.geo)
                .map_err(|error| error.to_string())
        });
        if !self.activity.geo.is_loaded() && compiled.as_ref().is_ok_and(WebAcl::has_geo_match) {
            tracing::error!(
                web_acl = id,
                "a web ACL has a geo match, but this node knows no caller's country; \
                 restart it with --geo-database"
            );
        }
        if let Err(error) = &compiled {
            tracing::error!(
                web_acl = id, %error,
                "failed to compile a web ACL; its stages reject all requests until it is updated \
                 or disassociated"
            );
        }
        let (arn, name) =
            resource.map_or_else(|_| (String::new(), id.into()), |it| (it.arn, it.name));
        (Arc::new(SharedAcl::new(arn, name, compiled, self.activity.clone())), sources)
    }
}

fn are_current(sources: &Sources, catalog: &Catalog) -> bool {
    catalog.read(|documents| {
        sources.iter().all(|(kind, id, revision)| {
            let document = documents.pick(&keys::waf_resource(kind.as_str(), id));
            document.map(|document| document.revision()) == *revision
        })
    })
}
