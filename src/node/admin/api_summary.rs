//! An API's first page: the URLs, health, backends, protection, plans and last change of each stage.
//!
//! The response has the wording too, so that `turnpike apis NAME` and the console say the same.

use serde_json::{Value, json};

use super::guard::Context;
use crate::problems::{self, Problem, ProblemKind, RecentChange, Severity, Viewer};
use turnpike_apigateway::readers;
use turnpike_catalog::{Catalog, keys};
use turnpike_cluster::MemberState;
use turnpike_control::stage_path;
use turnpike_control::wire::{Answer, Error};
use turnpike_http::client::Origin;
use turnpike_model::http::DEFAULT;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::local_hosts;
use turnpike_model::rest::{BasePathMapping, RoutingMode, Strings, UsagePlan, name_in_label};
use turnpike_model::text::counted;
use turnpike_model::transparent::stage_label;
use turnpike_traffic::stage::{StageBackend, StageOutline};

/// Maximum number of stages in a summary, and of the items in each list of a stage.
const MAX_ITEMS: usize = 50;

/// An API of either version.
struct SummarizedApi {
    name: String,
    /// `REST`, `HTTP` or `WEBSOCKET`.
    protocol: &'static str,
    has_default_endpoint: bool,
    /// Whether each stage is the root of a host name.
    is_transparent: bool,
    stages: Vec<StageName>,
}

/// One caller's summary of an API.
struct Summary<'a> {
    context: &'a Context,
    viewer: Viewer<'a>,
    id: ApiId,
    api: SummarizedApi,
    /// The mappings that the caller may read.
    mappings: Vec<BasePathMapping>,
    /// `None` if the caller may not list the plans.
    plans: Option<Vec<UsagePlan>>,
}

/// Summarizes an API for a caller who may read all of it.
pub(super) async fn show(context: &Context) -> Result<Answer, Error> {
    let Context { shared, caller, .. } = context;
    let (control, catalog) = (&shared.control, &shared.control.catalog);
    let (viewer, id) = (Viewer::new(control, caller)?, find(context)?);
    let reads_plans = problems::listing(control, "usageplans").check(caller).is_ok();
    let summary = Summary {
        context,
        viewer,
        api: read(catalog, &id)?,
        mappings: mappings(context, &id)?,
        plans: reads_plans.then(|| catalog.values(&keys::usage_plans())).transpose()?,
        id,
    };
    let names = &summary.api.stages[..summary.api.stages.len().min(MAX_ITEMS)];
    let (list, serving) =
        tokio::join!(shared.problems.list(), shared.problems.serving(&summary.id, names));
    let list = list?;
    let (mut stages, mut backends) = (Vec::new(), Vec::new());
    for name in names {
        let served = shared.directory.find(summary.id.as_str(), name.as_str());
        let outline = served.as_ref().map(|it| it.outline(&shared.reach.balancers));
        let own =
            outline.as_ref().map(|it| Vec::from_iter(it.backends.clone())).unwrap_or_default();
        let problems = list.visible(&summary.viewer, |it| summary.affects(it, Some(name), &own));
        let health = match problems.as_slice() {
            _ if served.is_none() => "undeployed",
            all if all.iter().any(is_outage) => "failing",
            [_, ..] => "degraded",
            [] if list.is_truncated => "unknown",
            [] if serving.contains(name.as_str()) => "healthy",
            [] => "idle",
        };
        let canary = served.as_ref().and_then(|it| it.canary.as_ref());
        let deployed = served.as_deref().and_then(problems::deployment);
        stages.push(json!({
            "name": name,
            "health": health,
            "urls": summary.urls(name.as_str()),
            "deploymentId": served.as_ref().map(|it| &it.base.deployment),
            "canaryDeploymentId": canary.map(|it| &it.deployed.deployment),
            "backends": own.iter().take(MAX_ITEMS).map(backend).collect::<Value>(),
            "protection": outline.as_ref().map(|it| protection(it, &summary.viewer)),
            "plans": summary.plans(name),
            "lastChange": summary.last_change(name, deployed).await,
        }));
        backends.extend(own);
    }
    let problems = list.visible(&summary.viewer, |it| summary.affects(it, None, &backends));
    let mut response = list.response(&summary.viewer, &problems, shared.clock.seconds());
    add_silent_members(context, &mut response["gaps"]);
    response["id"] = summary.id.as_str().into();
    response["name"] = summary.api.name.into();
    response["type"] = summary.api.protocol.into();
    response["stageCount"] = summary.api.stages.len().into();
    response["stages"] = stages.into();
    Ok(Answer::json(200, response))
}

/// Whether a problem shows that callers of a stage get errors. A pool's rules may spare them.
fn is_outage(problem: &Problem) -> bool {
    problem.kind == ProblemKind::FailingStage && problem.severity == Severity::Critical
}

/// The API whose ID or name is in the path, if the caller may read all of it. Names are resolved
/// here, because listing APIs needs a majority.
fn find(context: &Context) -> Result<ApiId, Error> {
    let (control, wanted) = (&context.shared.control, context.name("api"));
    let authorize = |id: &ApiId| readers::authorize(control, &context.caller, id);
    match authorize(&ApiId::new(wanted)) {
        Err(error) if error.parts().0 == 404 => {}
        result => return result.map(|_| ApiId::new(wanted)),
    }
    let rest = control.catalog.values(&keys::rest_apis())?.into_iter().map(|it| (it.id, it.name));
    let others = control.catalog.values(&keys::apis())?.into_iter().map(|it| (it.id, it.name));
    let named = rest.chain(others).filter(|(id, name)| name == wanted && authorize(id).is_ok());
    let mut ids: Vec<_> = named.map(|(id, _)| id).take(MAX_ITEMS).collect();
    if ids.len() > 1 {
        let ids = ids.iter().map(ApiId::as_str).collect::<Vec<_>>().join(", ");
        return Err(Error::bad_request(format!(
            "several APIs have this name; use one of the IDs {ids}"
        )));
    }
    ids.pop().ok_or_else(|| {
        Error::not_found(format!("no API that you may read has the ID or name {wanted}"))
    })
}

fn read(catalog: &Catalog, id: &ApiId) -> Result<SummarizedApi, Error> {
    if let Some(found) = catalog.get(&keys::rest_api(id))? {
        return Ok(SummarizedApi {
            name: found.value.name,
            protocol: "REST",
            has_default_endpoint: !found.value.disable_execute_api_endpoint,
            is_transparent: false,
            stages: catalog.values(&keys::stages(id))?.into_iter().map(|it| it.name).collect(),
        });
    }
    let api = catalog.get(&keys::api(id))?.ok_or_else(|| readers::not_found(id))?.value;
    Ok(SummarizedApi {
        protocol: api.protocol.as_str(),
        has_default_endpoint: !api.disable_execute_api_endpoint,
        is_transparent: api.is_transparent(),
        name: api.name,
        stages: catalog.values(&keys::api_stages(id))?.into_iter().map(|it| it.name).collect(),
    })
}

/// The mappings that lead callers to an API, as far as the caller may read them.
fn mappings(
    Context { shared, caller, .. }: &Context,
    id: &ApiId,
) -> Result<Vec<BasePathMapping>, Error> {
    let catalog = &shared.control.catalog;
    let mut all = catalog.values(&keys::mappings_of(id))?;
    all.extend(catalog.values(&keys::mappings_of_api(id))?);
    all.retain(|mapping| {
        let Ok(Some(domain)) = catalog.get(&keys::domain_name(&mapping.domain)) else {
            return false;
        };
        let may_list = |list: &str| {
            let need = problems::listing(
                &shared.control,
                &format!("domainnames/{}/{list}", mapping.domain),
            );
            need.with_tags(&domain.value.tags, &Strings::new(), &[]).check(caller).is_ok()
        };
        domain.value.routing_mode != RoutingMode::RoutingRuleOnly
            && ["apimappings", "basepathmappings"].into_iter().any(may_list)
    });
    Ok(all)
}

impl Summary<'_> {
    /// Whether a problem belongs to the API and its backends: to one stage, or to any.
    fn affects(
        &self,
        problem: &Problem,
        stage: Option<&StageName>,
        backends: &[StageBackend],
    ) -> bool {
        let is_other_stage =
            stage.zip(problem.stage.as_deref()).is_some_and(|(a, b)| a.as_str() != b);
        let is_called = |pool: &str| {
            backends.iter().any(|backend| match backend {
                StageBackend::Pool(name) => name == pool,
                // The pool of a plain URL is named after its host and port.
                StageBackend::Url(url) => Origin::parse(url).is_some_and(|(it, _)| {
                    pool.eq_ignore_ascii_case(&format!("{}:{}", it.host, it.port))
                }),
                _ => false,
            })
        };
        problem.api.as_deref() == Some(self.id.as_str()) && !is_other_stage
            || problem.pool.as_deref().is_some_and(is_called)
    }

    /// Where the caller reaches an API or a stage, by the first label of its host name.
    fn endpoint(&self, label: &str) -> String {
        let settings = &self.context.shared.control.settings;
        let local = settings.local_endpoint(label);
        local.unwrap_or_else(|| settings.endpoint(label, &self.context.call)).to_string()
    }

    fn urls(&self, stage: &str) -> Vec<String> {
        let public = self.context.shared.control.settings.public_url.as_ref();
        let mut urls = Vec::new();
        let label = match stage {
            DEFAULT => Some(self.id.to_string()),
            _ => stage_label(self.id.as_str(), stage),
        };
        if let Some(label) =
            label.filter(|_| self.api.is_transparent && self.api.has_default_endpoint)
        {
            let root =
                Some(self.endpoint(&label)).filter(|it| it.contains(&format!("://{label}.")));
            urls.extend(root.map(|url| local_hosts::without_tls(&url).unwrap_or(url)));
        }
        for mapping in self.mappings.iter().take(MAX_ITEMS) {
            let host = name_in_label(&mapping.domain);
            let origin = public.map(|url| url.with_host(host.to_owned()).to_string());
            let url =
                format!("{}/{}", origin.unwrap_or(format!("https://{host}")), mapping.base_path);
            match &mapping.stage {
                None => urls.push(url.trim_end_matches('/').to_owned() + &stage_path(stage)),
                Some(name) if name.as_str() == stage => {
                    urls.push(url.trim_end_matches('/').to_owned())
                }
                Some(_) => {}
            }
        }
        let default = self.endpoint(self.id.as_str()) + &stage_path(stage);
        if self.api.has_default_endpoint && !urls.contains(&default) {
            urls.push(default);
        }
        let is_socket = self.api.protocol == "WEBSOCKET";
        urls.into_iter()
            .map(|url| if is_socket { url.replacen("http", "ws", 1) } else { url })
            .collect()
    }

    fn plans(&self, stage: &StageName) -> Option<Vec<Value>> {
        let plans = self.plans.as_ref()?.iter();
        let plans = plans
            .filter(|it| it.api_stages.iter().any(|it| (&it.api, &it.stage) == (&self.id, stage)));
        Some(plans.take(MAX_ITEMS).map(plan).collect())
    }

    async fn last_change(
        &self,
        stage: &StageName,
        deployed: Option<RecentChange>,
    ) -> Option<RecentChange> {
        let place = [self.id.as_str(), stage.as_str()];
        let deployed =
            deployed.filter(|_| self.viewer.may("GetDeployments", "/deployments", place));
        if !self.viewer.reads_audit_trail {
            return deployed;
        }
        let (shared, names) = (&self.context.shared, [place.map(str::to_owned).to_vec()]);
        let audit = shared.control.audit.clone();
        let range = (deployed.as_ref().map_or(0, |it| it.at), shared.clock.seconds() + 1);
        let found = tokio::task::spawn_blocking(move || audit.last_change(range, &names)).await;
        problems::later(deployed, found.ok().flatten().as_ref().map(problems::described))
    }
}

fn backend(backend: &StageBackend) -> Value {
    let mut shown = json!(backend);
    shown["text"] = match backend {
        StageBackend::Pool(name) => format!("pool {name}"),
        StageBackend::Url(url) => url.clone(),
        StageBackend::Function(name) => format!("function {name}"),
        StageBackend::AwsService => "an AWS service".to_owned(),
        StageBackend::Dynamic => "a backend that the request selects".to_owned(),
        StageBackend::Mock => "mock responses".to_owned(),
        StageBackend::Invalid => "an invalid integration".to_owned(),
    }
    .into();
    shown
}

fn protection(outline: &StageOutline, viewer: &Viewer<'_>) -> Vec<Value> {
    let on = |count: usize| match count == outline.routes {
        true => "every route".to_owned(),
        false => format!("{count} of {}", counted(outline.routes, "route")),
    };
    let guards = outline.authorized_routes.iter().map(|(kind, count)| match *kind {
        "AWS_IAM" => ("iam", "IAM signature", *count),
        "CUSTOM" => ("authorizer", "authorizer function", *count),
        _ => ("token", "token", *count),
    });
    let guards = [("key", "API key", outline.keyed_routes)].into_iter().chain(guards);
    let guards = guards.chain([("open", "no key or authorizer", outline.open_routes)]);
    let mut all = Vec::new();
    for (kind, words, routes) in guards.filter(|(.., routes)| *routes > 0) {
        all.push(
            json!({"type": kind, "routes": routes, "text": format!("{words} on {}", on(routes))}),
        );
    }
    if let Some(name) = &outline.web_acl {
        let name = viewer.reads_web_acls().then_some(name);
        let text = name.map_or("a web ACL".to_owned(), |name| format!("web ACL {name}"));
        all.push(json!({"type": "web-acl", "name": name, "text": text}));
    }
    if outline.has_resource_policy {
        all.push(json!({"type": "resource-policy", "text": "resource policy"}));
    }
    if outline.is_private {
        all.push(json!({"type": "private", "text": "private networks only"}));
    }
    all
}

fn plan(plan: &UsagePlan) -> Value {
    let unit = plan.measure().unless_default().map(|it| format!(" {it}")).unwrap_or_default();
    let quota = plan
        .quota
        .map(|it| format!("{}{unit} per {}", it.limit, it.period.as_str().to_lowercase()));
    let rate =
        plan.throttle.as_ref().and_then(|it| it.rate_limit).map(|it| format!("{it} per second"));
    let limits = Vec::from_iter(quota.into_iter().chain(rate)).join(", ");
    let limits = if limits.is_empty() { "unlimited" } else { &limits };
    json!({"id": plan.id, "name": plan.name, "text": format!("{} ({limits})", plan.name)})
}

/// The list of all problems names a member that is down, but an API's list does not.
fn add_silent_members(context: &Context, gaps: &mut Value) {
    let Some(gaps) = gaps.as_array_mut() else { return };
    for member in context.shared.cluster.roster().members() {
        if matches!(member.state, MemberState::Silent { .. }) {
            gaps.push(format!("node {} did not respond; start or remove it", member.id).into());
        }
    }
}
