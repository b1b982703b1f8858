//! `AWS::ElasticLoadBalancingV2::ListenerRule`.

use serde_json::{Value, json};

use super::super::calls::{Part, update};
use super::super::placement::Local;
use super::super::properties::{merged, pick, shown, written};
use super::calls::{self, call, describe, find, is_in_cluster, is_same_number, read_tags, tags};
use crate::handler::{Handler, Step};
use turnpike_control::wire::Error;

const NOUN: &str = "Rule";

pub(crate) struct ListenerRule;

impl Local for ListenerRule {
    const ANY_PROPERTIES: &str = "ListenerArn!^ *";
    const UNSUPPORTED: &str = "Transforms";

    fn fits_outside(step: &Step<'_>) -> Result<bool, Error> {
        is_in_cluster(step, step.text("ListenerArn")).map(|is_in| !is_in)
    }
}

impl Handler for ListenerRule {
    const NAME: &str = "AWS::ElasticLoadBalancingV2::ListenerRule";
    const PROPERTIES: &str = concat!(
        "Conditions!:[{Field HostHeaderConfig:{RegexValues:[text] Values:[text]} \
         HttpHeaderConfig:{HttpHeaderName RegexValues:[text] Values:[text]} \
         HttpRequestMethodConfig:{Values:[text]} PathPatternConfig:{RegexValues:[text] \
         Values:[text]} QueryStringConfig:{Values:[{Key Value}]} RegexValues:[text] \
         SourceIpConfig:{Values:[text]} Values:[text]}] ListenerArn! Priority!:int Tags:tags \
         Transforms:json Actions!:",
        actions!()
    );
    const ATTRIBUTES: &str = "IsDefault RuleArn *";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (parent, priority) =
            (pick(&step.properties, "ListenerArn"), &step.properties["Priority"]);
        let name = format!("{} with priority {}", step.text("ListenerArn"), written(priority));
        let has_priority = |rule: &Value| is_same_number(&rule["Priority"], priority);
        let lookup = async || find(step, "Rules", parent.clone(), has_priority).await;
        let input = pick(&step.properties, "Actions Conditions ListenerArn Priority");
        calls::create(step, NOUN, &name, &input, lookup).await?;
        step.set("RuleArn", step.id());
        step.set("IsDefault", "false");
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        calls::delete(step, NOUN).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = shown(&describe(step, NOUN).await?, "Actions Conditions Priority");
        Ok(Some(merged(found, &json!({"Tags": read_tags(step).await?}))))
    }
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let of_rule = |names| merged(pick(properties, names), &json!({"RuleArn": step.id()}));
    let mut parts = vec![
        Part::always(call("SetRulePriorities", &json!({"RulePriorities": [of_rule("Priority")]}))),
        Part::always(call("ModifyRule", &of_rule("Actions Conditions"))),
    ];
    parts.extend(tags(step, properties));
    parts
}
