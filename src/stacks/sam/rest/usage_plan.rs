//! `Auth.UsagePlan`: a plan with one API key, for one API or shared by several.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::{Expansion, shared_policies};
use crate::json::{Json, reference};
use crate::resource::{Resource, unknown};

const PASSED: &str = "Description Quota Tags Throttle UsagePlanName";

/// The APIs that share a plan, which has the settings of the last one.
#[derive(Default)]
pub(crate) struct SharedPlan<'a> {
    apis: Vec<&'a Resource>,
    settings: Value,
}

/// Adds the plan of an API, or notes that it shares one.
pub(super) fn expand<'a>(
    api: &'a Resource,
    given: &Value,
    shared: &mut SharedPlan<'a>,
    out: &mut Expansion,
) -> Result {
    if unknown(given, &format!("CreateUsagePlan {PASSED}")).is_some() {
        refuse!("Invalid property for 'UsagePlan'");
    }
    match given["CreateUsagePlan"].text() {
        _ if given.is_null() => {}
        "NONE" => {}
        "PER_API" => add(api, &[api], given, out)?,
        "SHARED" => {
            shared.apis.push(api);
            shared.settings = given.clone();
        }
        _ => refuse!("'CreateUsagePlan' accepts one of ['SHARED', 'PER_API', 'NONE']."),
    }
    Ok(())
}

impl SharedPlan<'_> {
    /// Adds the plan, if an API asked for it.
    pub(crate) fn expand(self, out: &mut Expansion) -> Result {
        let Some(last) = self.apis.last() else { return Ok(()) };
        let mut owner = Resource::new("Serverless", "Api", shared_policies(&self.apis))?;
        owner.properties.copy(&last.properties, "Tags PropagateTags");

        let conditions = self.apis.iter().map(|api| api.attributes["Condition"].text());
        let conditions = BTreeSet::from_iter(conditions);
        owner.attributes.put("Condition", out.any_of("SharedUsagePlanCondition", conditions));
        add(&owner, &self.apis, &self.settings, out)
    }
}

fn add(owner: &Resource, apis: &[&Resource], given: &Value, out: &mut Expansion) -> Result {
    let id = |kind| format!("{}{kind}", owner.id);
    let (mut plan, mut key) = (json!({}), json!({"Enabled": true}));
    for api in apis {
        let (api, stage) =
            (reference(&api.id), reference(&api.stage_id(&api.properties["StageName"])));
        plan.at("ApiStages").push(json!({"ApiId": api, "Stage": stage}));
        key.at("StageKeys").push(json!({"RestApiId": api, "StageName": stage}));
    }
    plan.copy(given, PASSED);
    plan.put("Tags", owner.propagated_tags());
    key.put("Tags", owner.propagated_tags());
    let link = json!({
        "KeyId": reference(&id("ApiKey")),
        "KeyType": "API_KEY",
        "UsagePlanId": reference(&id("UsagePlan")),
    });
    let mut before: Value = apis.iter().map(|api| api.id.as_str()).collect();
    for (kind, properties) in [("UsagePlan", plan), ("ApiKey", key), ("UsagePlanKey", link)] {
        let mut resource = owner.part(&format!("ApiGateway::{kind}"), properties);
        resource.put("DependsOn", std::mem::replace(&mut before, json!([id(kind)])));
        out.add(owner, &id(kind), resource)?;
        apis.iter().for_each(|api| out.name(api, kind, &id(kind)));
    }
    Ok(())
}
