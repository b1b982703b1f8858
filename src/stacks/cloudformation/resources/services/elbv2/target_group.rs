//! `AWS::ElasticLoadBalancingV2::TargetGroup`, with its targets.

use std::net::IpAddr;

use serde_json::{Value, json};

use super::super::calls::{Part, converge, update};
use super::super::placement::Local;
use super::super::properties::{merged, name, or_defaults, pick, set_attributes, shown};
use super::attributes;
use super::calls::{self, call, describe, find, get, number, read_tags, tags};
use crate::handler::{Handler, Step};
use crate::template::{items, text};
use turnpike_control::wire::Error;
use turnpike_model::balancer::HealthCheck;

const NOUN: &str = "TargetGroup";
/// Maximum length of a name.
const MAX_NAME: usize = 32;
/// The properties that are members of the calls which create and describe a group.
const MEMBERS: &str = "HealthCheckEnabled HealthCheckIntervalSeconds HealthCheckPath \
    HealthCheckPort HealthCheckProtocol HealthCheckTimeoutSeconds HealthyThresholdCount \
    IpAddressType Matcher Port Protocol ProtocolVersion TargetType UnhealthyThresholdCount VpcId";

pub(crate) struct TargetGroup;

impl Local for TargetGroup {
    const ANY_PROPERTIES: &str = "IpAddressType^:json Name^:json Port^:json Protocol^:json \
        ProtocolVersion^:json Tags:tags TargetType^:json VpcId^:json *";
    const UNSUPPORTED: &str = "TargetControlPort";

    fn fits_outside(step: &Step<'_>) -> Result<bool, Error> {
        Ok(!step.text("VpcId").is_empty() || step.text("TargetType") == "lambda")
    }
}

impl Handler for TargetGroup {
    const NAME: &str = "AWS::ElasticLoadBalancingV2::TargetGroup";
    const PROPERTIES: &str = "HealthCheckEnabled:bool HealthCheckIntervalSeconds:int \
        HealthCheckPath HealthCheckPort HealthCheckProtocol HealthCheckTimeoutSeconds:int \
        HealthyThresholdCount:int IpAddressType Matcher:{GrpcCode HttpCode} Name Port:int Protocol \
        ProtocolVersion Tags:tags TargetControlPort:int TargetGroupAttributes:[{Key! Value}] \
        TargetType Targets:[{AvailabilityZone Id! Port:int}] UnhealthyThresholdCount:int VpcId";
    const ATTRIBUTES: &str =
        "LoadBalancerArns TargetGroupArn TargetGroupFullName TargetGroupName *";
    const REFRESHES: bool = true;

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = name(step, "Name", MAX_NAME);
        let input = merged(pick(&step.properties, MEMBERS), &json!({"Name": name}));
        let lookup = async || find(step, "TargetGroups", json!({"Names": [name]}), |_| true).await;
        let found = calls::create(step, NOUN, &name, &input, lookup).await?;
        set_attributes(step, &found, "TargetGroupArn TargetGroupName");
        step.set("TargetGroupFullName", step.id().rsplit(':').next());
        step.set("LoadBalancerArns", json!([]));
        attributes::create(step, NOUN).await?;
        converge(step, Vec::new(), targets(step, &step.properties)).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        // First, so that removed targets drain for the new delay.
        attributes::update(step, NOUN, old).await?;
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        calls::delete(step, NOUN).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = describe(step, NOUN).await?;
        let health =
            get(step, "DescribeTargetHealth", &json!({"TargetGroupArn": step.id()})).await?;
        let all = items(&health["TargetHealthDescriptions"]).iter();
        let registered = all.filter(|it| it["TargetHealth"]["State"] != "draining");
        let more = json!({
            "Name": found["TargetGroupName"],
            "Tags": read_tags(step).await?,
            "TargetGroupAttributes": attributes::read(step, NOUN).await?,
            "Targets": registered.map(|it| it["Target"].clone()).collect::<Value>(),
        });
        Ok(Some(merged(shown(&found, MEMBERS), &more)))
    }

    async fn refresh(step: &Step<'_>) -> Result<(), Error> {
        step.set("LoadBalancerArns", items(&describe(step, NOUN).await?["LoadBalancerArns"]));
        Ok(())
    }
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let check = merged(health_check(properties), &json!({"TargetGroupArn": step.id()}));
    let mut parts = vec![Part::always(call("ModifyTargetGroup", &check))];
    parts.extend(targets(step, properties).into_iter().chain(tags(step, properties)));
    parts
}

/// The whole health check, with the service's defaults for the properties that are not set.
fn health_check(properties: &Value) -> Value {
    let is_http = properties["Protocol"] == "HTTP" || properties["Protocol"] == "HTTPS";
    let interval = number(&properties["HealthCheckIntervalSeconds"]).unwrap_or(30);
    let mut defaults = json!({
        "HealthCheckEnabled": true,
        "HealthCheckIntervalSeconds": interval,
        "HealthCheckPort": "traffic-port",
        "HealthCheckProtocol": if is_http { "HTTP" } else { "TCP" },
        "HealthCheckTimeoutSeconds": interval.min(if is_http { 5 } else { 10 }),
        "HealthyThresholdCount": 5,
        "UnhealthyThresholdCount": 2,
        "HealthCheckPath": null,
        "Matcher": null,
    });
    if *properties.get("HealthCheckProtocol").unwrap_or(&defaults["HealthCheckProtocol"]) != "TCP" {
        defaults["HealthCheckPath"] = "/".into();
        defaults["Matcher"] = json!({"HttpCode": if is_http { "200" } else { "200-399" }});
        if text(&properties["ProtocolVersion"]).eq_ignore_ascii_case("GRPC") {
            defaults["HealthCheckPath"] = HealthCheck::GRPC_PATH.into();
            defaults["Matcher"] = json!({"GrpcCode": "12"});
        }
    }
    or_defaults(properties, &defaults)
}

/// A part for each target. Two spellings of one target are removed by the same call.
fn targets(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let of_group = |action, target: &Value| {
        call(action, &json!({"TargetGroupArn": step.id(), "Targets": [target]}))
    };
    let part = |target: &Value| {
        let port = target.get("Port").unwrap_or(&properties["Port"]);
        let id = text(&target["Id"]).to_ascii_lowercase();
        let id = id.parse::<IpAddr>().map_or(id, |address| address.to_canonical().to_string());
        let identity = json!({"Id": id, "Port": port});
        Part::new(of_group("RegisterTargets", target), of_group("DeregisterTargets", &identity))
    };
    items(&properties["Targets"]).iter().map(part).collect()
}
