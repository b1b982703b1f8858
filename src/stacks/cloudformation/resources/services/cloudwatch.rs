//! `AWS::CloudWatch::Alarm` and `CompositeAlarm`.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::calls::{Part, listed_tags, update};
use super::properties::{item_with, merged, name, pick, refuse, require_new, shown};
use crate::Stacks;
use crate::client::{Request, json_call};
use crate::handler::{Declared, Handler, ResourceType, Step, row};
use crate::template::{items, text};
use turnpike_control::wire::{Error, if_found};
use turnpike_model::arn;

pub(crate) const COMPOSITE_ALARM: ResourceType = ResourceType {
    name: "AWS::CloudWatch::CompositeAlarm",
    properties: "ActionConfiguration:json ActionsEnabled:bool ActionsSuppressor \
        ActionsSuppressorExtensionPeriod:int ActionsSuppressorWaitPeriod:int AlarmActions:[text] \
        AlarmDescription AlarmName^ AlarmRule! InsufficientDataActions:[text] OKActions:[text] \
        Tags:tags",
    ..row::<Alarm>()
};

/// The properties that are members of the calls which put and describe alarms.
const MEMBERS: &str = "ActionsEnabled AlarmActions AlarmDescription AlarmRule ComparisonOperator \
    DatapointsToAlarm Dimensions EvaluateLowSampleCountPercentile EvaluationPeriods \
    ExtendedStatistic InsufficientDataActions MetricName Metrics Namespace OKActions Period \
    Statistic Threshold TreatMissingData Unit";
const UNSUPPORTED: &str = "ActionConfiguration ActionsSuppressor EvaluationCriteria \
    EvaluationInterval EvaluationWindow ThresholdMetricId WarmUpConfiguration";

pub(crate) struct Alarm;

impl Handler for Alarm {
    const NAME: &str = "AWS::CloudWatch::Alarm";
    const PROPERTIES: &str = "ActionConfiguration:json ActionsEnabled:bool AlarmActions:[text] \
        AlarmDescription AlarmName^ ComparisonOperator DatapointsToAlarm:int Dimensions:[{Name! \
        Value!}] EvaluateLowSampleCountPercentile EvaluationCriteria:json EvaluationInterval:int \
        EvaluationPeriods:int EvaluationWindow:json ExtendedStatistic \
        InsufficientDataActions:[text] MetricName Metrics:[{AccountId Expression Id! Label \
        MetricStat:{Metric!:{Dimensions:[{Name! Value!}] MetricName Namespace} Period!:int Stat! \
        Unit} Period:int ReturnData:bool}] Namespace OKActions:[text] Period:int Statistic \
        Tags:tags Threshold:number ThresholdMetricId TreatMissingData Unit \
        WarmUpConfiguration:json";
    const ATTRIBUTES: &str = "Arn";

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        refuse(declared, UNSUPPORTED)
    }

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        let lists = ["AlarmActions", "InsufficientDataActions", "OKActions"];
        let actions = lists.iter().flat_map(|name| items(&declared.properties[name]));
        let services = actions.filter_map(|action| arn::service(text(action)));
        let others: BTreeSet<_> =
            services.filter(|it| !["apigateway", "sns", "turnpike"].contains(it)).collect();
        let warning = |it| format!("Turnpike does not run alarm actions of the service {it}.");
        others.into_iter().map(warning).collect()
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = name(step, "AlarmName", 255);
        let exists = async || Ok(if_found(describe(step, &name).await)?.is_some());
        require_new(step, &name, exists).await?;
        step.change(put(&name, &step.properties, pick(&step.properties, "Tags"))).await?;
        step.set("Arn", step.context.stacks.arn("cloudwatch", &format!("alarm:{name}")));
        step.made(name);
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteAlarms", &json!({"AlarmNames": [step.id()]}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = shown(&describe(step, &step.id()).await?, MEMBERS);
        Ok(Some(merged(found, &step.read(by_arn(step, "ListTagsForResource", json!({}))).await?)))
    }
}

fn call(action: &str, input: &Value) -> Request {
    json_call("monitoring", &format!("GraniteServiceVersion20100801.{action}"), input)
}

fn by_arn(step: &Step<'_>, action: &str, input: Value) -> Request {
    call(action, &merged(input, &json!({"ResourceARN": step.attribute("Arn")})))
}

fn put(name: &str, properties: &Value, mut input: Value) -> Request {
    let action =
        if properties["AlarmRule"].is_null() { "PutMetricAlarm" } else { "PutCompositeAlarm" };
    input["AlarmName"] = name.into();
    call(action, &merged(input, &pick(properties, MEMBERS)))
}

async fn describe(step: &Step<'_>, name: &str) -> Result<Value, Error> {
    let input = json!({"AlarmNames": [name], "AlarmTypes": ["MetricAlarm", "CompositeAlarm"]});
    let found = step.read(call("DescribeAlarms", &input)).await?;
    item_with(&found["MetricAlarms"], "AlarmName", name)
        .or_else(|_| item_with(&found["CompositeAlarms"], "AlarmName", name))
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let mut parts = vec![Part::always(put(&step.id(), properties, json!({})))];
    let of_resource = |action: &str, input| by_arn(step, action, input).into();
    parts.extend(listed_tags(properties, ["TagResource", "UntagResource"], &of_resource));
    parts
}
