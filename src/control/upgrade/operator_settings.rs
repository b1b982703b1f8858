//! Finds the imports, migrations, rollouts and tags that treat an operator's settings differently.

use std::io;

use crate::findings::{Findings, Rule, Subject};
use crate::inventory::Inventory;
use crate::release::Release;
use turnpike_catalog::keys;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{ROLLOUT_TAG, Served};
use turnpike_model::tags::{TAGS, Tagged};

const IMPORTS: Rule<'_> = Rule::notice(
    "repeated-imports",
    "`turnpike import` keeps the settings that no document has declared, and lets preflight requests \
     pass without an API key. It stops before it adds an open method among protected ones, leaves a \
     protected path to an open route, or creates a stage with a misspelled name. --fail-on-warnings also \
     covers misspelled fields and pools, an unused --backend, and throttles that no longer apply.",
    "Try your scripts with --dry-run. To remove all other settings, add --mode overwrite. To require \
     keys for preflights, set the API's tag turnpike:preflights=keyed.",
);
const MIGRATED_WEB_ACLS: Rule<'_> = Rule::notice(
    "migrated-web-acls",
    "`turnpike migrate` from this cluster copies the web ACLs of these stages, also to earlier \
     copies that have none. It fails if the target's user may not manage web ACLs.",
    "Try your scripts with --dry-run. A copy keeps a web ACL that you have associated yourself.",
);
const ROLLOUTS: Rule<'_> = Rule::notice(
    "ended-rollouts",
    "A deployment to the base of these stages ends a running rollout, and a variable that is changed \
     during a rollout applies to both sides.",
    "To roll the canary out over a later deployment, start its rollout again.",
);
const CANARY_ALERTS: Rule<'_> = Rule::notice(
    "canary-alerts",
    "With this release's alerting rules, TurnpikeErrorBudgetBurns counts a canary in its stage, and \
     no longer has the label stage=\"NAME/Canary\".",
    "If a route or a silence in Alertmanager matches that label, make it match the stage's name.",
);
const DORMANT_TAGS: Rule<'_> = Rule::notice(
    "dormant-tags",
    "These tags have the names of settings. They stay without effect until a call sets them again, \
     and a call that gives them a new, invalid value fails.",
    "Set them again to activate them, or remove them from the resources and your templates.",
);

pub(crate) fn check(
    inventory: &Inventory,
    release: Release,
    findings: &mut Findings,
) -> io::Result<()> {
    // Before 0.3.0, an import left no trace.
    if inventory.has_annotations || release < Release::V0_3 && inventory.deployment_bytes > 0 {
        findings.add(IMPORTS, Subject::new("command", "turnpike import"), []);
    }
    for api in inventory.list(&keys::rest_apis())? {
        let subject = check_api(&api.id, &api.name, &api, findings);
        for stage in inventory.list(&keys::stages(&api.id))? {
            check_stage(&subject, &stage.name, &stage, &stage.served(), findings);
        }
    }
    for api in inventory.list(&keys::apis())? {
        let subject = check_api(&api.id, &api.name, &api, findings);
        for stage in inventory.list(&keys::api_stages(&api.id))? {
            check_stage(&subject, &stage.name, &stage, &stage.served(), findings);
        }
        let associations = inventory.list(&keys::waf_associations_of_api(&api.id))?;
        let stages = associations.iter().map(|it| format!("stage {}", it.stage));
        findings.add_parts(MIGRATED_WEB_ACLS, subject, stages);
    }
    for plan in inventory.list(&keys::usage_plans())? {
        findings.add_parts(DORMANT_TAGS, Subject::new("usage plan", &plan.id), dormant(&plan));
    }
    Ok(())
}

fn check_api(id: &ApiId, name: &str, api: &impl Tagged, findings: &mut Findings) -> Subject {
    let subject = Subject { name: Some(name.to_owned()), ..Subject::new("api", id) };
    findings.add_parts(DORMANT_TAGS, subject.clone(), dormant(api));
    subject
}

fn check_stage(
    api: &Subject,
    name: &StageName,
    stage: &impl Tagged,
    served: &Served,
    findings: &mut Findings,
) {
    let is_running = served.canary.as_ref().is_some_and(|canary| canary.trial.is_some());
    if is_running || stage.tag(ROLLOUT_TAG).is_some() {
        findings.add(ROLLOUTS, api.clone(), [format!("stage {name}")]);
    }
    if served.canary.is_some() || stage.tag(ROLLOUT_TAG).is_some() {
        findings.add(CANARY_ALERTS, api.clone(), [format!("stage {name}")]);
    }
    let places = dormant(stage).map(|tag| format!("{tag} of stage {name}"));
    findings.add_parts(DORMANT_TAGS, api.clone(), places);
}

/// The names of a resource's tags that are settings, but do not act.
fn dormant(resource: &impl Tagged) -> impl Iterator<Item = String> {
    let (tags, active) = resource.stored_tags();
    TAGS.iter()
        .flat_map(move |tag| tags.keys().filter(move |key| tag.is_dormant(key, active)))
        .cloned()
}
