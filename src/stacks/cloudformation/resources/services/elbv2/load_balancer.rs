//! `AWS::ElasticLoadBalancingV2::LoadBalancer`.

use serde_json::{Value, json};

use super::super::calls::{Part, converge, update};
use super::super::placement::Local;
use super::super::properties::{merged, name, or_defaults, pick, set_attributes, shown};
use super::attributes;
use super::calls::{self, call, describe, find, read_tags, tags};
use crate::handler::{Handler, Step};
use crate::template::{items, text};
use turnpike_control::wire::Error;

const NOUN: &str = "LoadBalancer";
/// Maximum length of a name.
const MAX_NAME: usize = 32;
/// The property that `CreateLoadBalancer` has no member for.
const ENFORCES_RULES: &str = "EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic";

pub(crate) struct LoadBalancer;

impl Local for LoadBalancer {
    const ANY_PROPERTIES: &str = "Name^:json Scheme^:json Tags:tags Type^:json *";
    const UNSUPPORTED: &str =
        "EnableCapacityReservationProvisionStabilize Ipv4IpamPoolId MinimumLoadBalancerCapacity";

    fn fits_outside(step: &Step<'_>) -> Result<bool, Error> {
        Ok(["Subnets", "SubnetMappings"]
            .iter()
            .any(|name| !items(&step.properties[name]).is_empty()))
    }
}

impl Handler for LoadBalancer {
    const NAME: &str = "AWS::ElasticLoadBalancingV2::LoadBalancer";
    const PROPERTIES: &str = "EnableCapacityReservationProvisionStabilize:bool \
        EnablePrefixForIpv6SourceNat EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic \
        IpAddressType Ipv4IpamPoolId LoadBalancerAttributes:[{Key! Value}] \
        MinimumLoadBalancerCapacity:json Name Scheme SecurityGroups:[text] \
        SubnetMappings:[{AllocationId IPv6Address PrivateIPv4Address SourceNatIpv6Prefix \
        SubnetId!}] Subnets:[text] Tags:tags Type";
    const ATTRIBUTES: &str = "CanonicalHostedZoneID DNSName LoadBalancerArn LoadBalancerFullName \
        LoadBalancerName SecurityGroups *";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let mut name = name(step, "Name", MAX_NAME);
        if step.properties["Name"].is_null() && name.to_ascii_lowercase().starts_with("internal-") {
            // AWS reserves this prefix.
            name.remove("internal".len());
        }
        let members = "EnablePrefixForIpv6SourceNat IpAddressType Scheme SecurityGroups \
            SubnetMappings Subnets Type";
        let input = merged(pick(&step.properties, members), &json!({"Name": name}));
        let lookup = async || find(step, "LoadBalancers", json!({"Names": [name]}), |_| true).await;
        take_attributes(step, &calls::create(step, NOUN, &name, &input, lookup).await?);
        if !step.properties[ENFORCES_RULES].is_null() {
            converge(step, Vec::new(), vec![security_groups(step, &step.properties)]).await?;
        }
        attributes::create(step, NOUN).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await?;
        attributes::update(step, NOUN, old).await?;
        take_attributes(step, &describe(step, NOUN).await?);
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        calls::delete(step, NOUN).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = describe(step, NOUN).await?;
        let subnets =
            items(&found["AvailabilityZones"]).iter().map(|zone| zone["SubnetId"].clone());
        let more = json!({
            "LoadBalancerAttributes": attributes::read(step, NOUN).await?,
            "Name": found["LoadBalancerName"],
            "Subnets": subnets.collect::<Value>(),
            "Tags": read_tags(step).await?,
        });
        Ok(Some(merged(shown(&found, "IpAddressType Scheme SecurityGroups Type"), &more)))
    }
}

fn take_attributes(step: &Step<'_>, found: &Value) {
    set_attributes(step, found, "DNSName LoadBalancerArn LoadBalancerName");
    step.set("CanonicalHostedZoneID", text(&found["CanonicalHostedZoneId"]));
    step.set("LoadBalancerFullName", step.id().split_once('/').unwrap_or_default().1);
    step.set("SecurityGroups", items(&found["SecurityGroups"]));
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let is_network = properties["Type"] == "network";
    let subnets = json!({
        "EnablePrefixForIpv6SourceNat": is_network.then_some("off"),
        "SubnetMappings": null,
        "Subnets": [],
    });
    let mut parts = vec![
        setting(
            step,
            "SetIpAddressType",
            or_defaults(properties, &json!({"IpAddressType": "ipv4"})),
        ),
        security_groups(step, properties),
        setting(step, "SetSubnets", or_defaults(properties, &subnets)),
    ];
    parts.extend(tags(step, properties));
    parts
}

fn security_groups(step: &Step<'_>, properties: &Value) -> Part {
    let enforces = (properties["Type"] == "network").then_some("on");
    let defaults = json!({ENFORCES_RULES: enforces, "SecurityGroups": []});
    setting(step, "SetSecurityGroups", or_defaults(properties, &defaults))
}

fn setting(step: &Step<'_>, action: &str, input: Value) -> Part {
    Part::always(call(action, &merged(input, &json!({"LoadBalancerArn": step.id()}))))
}
