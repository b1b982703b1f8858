//! The property `Domain` of an API: a domain name, its mappings, and records in Route 53.

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, reference};
use crate::python::suffix;
use crate::resource::{Resource, check};

/// The hosted zone of every CloudFront distribution.
const EDGE_ZONE: &str = "Z2FDTNDATAQYW2";
const SHAPE: &str = "DomainName:! CertificateArn:! MutualTlsAuthentication:m Route53:m";

/// Adds the domain of a REST API. Returns it with its defaults, as a deployment's hash has it.
pub(crate) fn rest(api: &Resource, stage: &str, out: &mut Expansion) -> Result<Value> {
    let mut domain = out.resolve(&api.properties["Domain"])?;
    if domain.is_null() {
        return Ok(domain);
    }
    check(&domain, "Domain", SHAPE)?;
    let endpoint = domain["EndpointConfiguration"].or(&json!("REGIONAL")).clone();
    let (version, key, passed) = match endpoint.text() {
        "REGIONAL" => ("", "DomainName", "CertificateArn>RegionalCertificateArn"),
        "EDGE" => ("", "DomainName", "CertificateArn"),
        "PRIVATE" => ("V2", "DomainNameArn", "CertificateArn Policy"),
        _ => refuse!(
            "EndpointConfiguration for Custom Domains must be one of ['EDGE', 'REGIONAL', \
             'PRIVATE']."
        ),
    };
    let id = format!("ApiGatewayDomainName{version}{}", suffix(&domain["DomainName"]));
    let mut name = json!({"EndpointConfiguration": {"Types": [endpoint]}});
    name.at("EndpointConfiguration").copy(&domain, "IpAddressType");
    name.copy(&domain, "DomainName SecurityPolicy EndpointAccessMode");
    name.copy(&domain, passed);
    name.put("Tags", api.propagated_tags());
    if endpoint == "PRIVATE" {
        associate(api, &domain["AccessAssociation"]["VpcEndpointId"], &id, out)?;
    } else {
        name.copy(&domain, "MutualTlsAuthentication OwnershipVerificationCertificateArn");
        domain.put("ApiDomainName", id.as_str());
    }
    out.add(api, &id, api.part(&format!("ApiGateway::DomainName{version}"), name))?;
    out.name(api, &format!("DomainName{version}"), &id);
    for (path, plain) in base_paths(&domain)? {
        let mut mapping = json!({key: reference(&id), "RestApiId": reference(&api.id)});
        mapping.put("Stage", reference(stage));
        let kept = domain["NormalizeBasePath"] == false;
        mapping.put("BasePath", path.map(|path| if kept { path } else { &plain }));
        let mapping = api.part(&format!("ApiGateway::BasePathMapping{version}"), mapping);
        out.add(api, &format!("{}{plain}BasePathMapping", api.id), mapping)?;
    }
    let distribution = "DistributionDomainName";
    if endpoint == "EDGE" && domain["Route53"].is_set() && domain["Route53"][distribution].is_null()
    {
        domain.at("Route53").put(distribution, attribute(&id, distribution));
    }
    domain.put("EndpointConfiguration", endpoint);
    records(api, &domain, &id, out).map(|()| domain)
}

fn associate(api: &Resource, endpoint: &Value, domain: &str, out: &mut Expansion) -> Result {
    if endpoint.is_null() {
        return Ok(());
    }
    let mut association = json!({
        "AccessAssociationSource": endpoint,
        "AccessAssociationSourceType": "VPCE",
        "DomainNameArn": reference(domain),
    });
    association.put("Tags", api.propagated_tags());
    let id = format!("DomainNameAccessAssociation{}", suffix(&json!([endpoint, domain])));
    out.add(api, &id, api.part("ApiGateway::DomainNameAccessAssociation", association))
}

/// Adds the domain of an HTTP or WebSocket API, with a map of `tags`.
pub(crate) fn v2(api: &Resource, stage: &str, tags: &Value, out: &mut Expansion) -> Result {
    let domain = out.resolve(&api.properties["Domain"])?;
    if domain.is_null() {
        return Ok(());
    }
    if domain["DomainName"].is_null() || domain["CertificateArn"].is_null() {
        refuse!("Custom Domains only works if both DomainName and CertificateArn are provided.");
    }
    check(&domain, "Domain", SHAPE)?;
    if domain["EndpointConfiguration"].is_set() && domain["EndpointConfiguration"] != "REGIONAL" {
        refuse!("EndpointConfiguration for Custom Domains must be one of ['REGIONAL'].");
    }
    let id = format!("ApiGatewayDomainNameV2{}", suffix(&domain["DomainName"]));
    let mut configuration = json!({"EndpointType": "REGIONAL"});
    configuration
        .copy(&domain, "CertificateArn OwnershipVerificationCertificateArn SecurityPolicy");
    let mut name = json!({"DomainNameConfigurations": [configuration], "Tags": tags});
    name.copy(&domain, "DomainName MutualTlsAuthentication");
    out.add(api, &id, api.part("ApiGatewayV2::DomainName", name))?;
    out.name(api, "DomainName", &id);
    for (path, plain) in base_paths(&domain)? {
        let allowed = |c: char| c.is_ascii_alphanumeric() || "/-_".contains(c);
        if !path.unwrap_or_default().chars().all(allowed) {
            refuse!("Invalid Basepath name provided.");
        }
        let mut mapping = json!({"ApiId": reference(&api.id), "DomainName": reference(&id)});
        mapping.put("Stage", reference(stage));
        mapping.put("ApiMappingKey", path.map(|path| path.trim_matches('/')));
        let mapping = api.part("ApiGatewayV2::ApiMapping", mapping);
        out.add(api, &format!("{}{plain}ApiMapping", api.id), mapping)?;
    }
    records(api, &domain, &id, out)
}

/// Each base path with its letters and digits. A domain without any has one mapping without one.
fn base_paths(domain: &Value) -> Result<Vec<(Option<&str>, String)>> {
    if !domain["BasePath"].is_set() || domain["BasePath"].is_object() {
        return Ok(vec![(None, String::new())]);
    }
    let mut paths = Vec::new();
    for path in domain["BasePath"].items() {
        let Some(path) = path.as_str() else {
            refuse!("Property 'Domain.BasePath' should be a string.")
        };
        paths.push((Some(path), path.chars().filter(char::is_ascii_alphanumeric).collect()));
    }
    Ok(paths)
}

/// Adds alias records for the domain name `target`. The APIs of one zone share a group.
fn records(api: &Resource, domain: &Value, target: &str, out: &mut Expansion) -> Result {
    let given = &domain["Route53"];
    let zone = given["HostedZoneId"].or(&given["HostedZoneName"]);
    if given.is_null() {
        return Ok(());
    }
    if zone.is_null() {
        refuse!(
            "HostedZoneId or HostedZoneName is required to enable Route53 support on Custom Domains."
        );
    }
    let own = json!([zone, domain["DomainName"]]);
    let key = if given["SeparateRecordSetGroup"].is_set() { &own } else { zone };
    let id = format!("RecordSetGroup{}", suffix(key));
    if out.resources[&id].is_null() {
        let mut group = json!({});
        group.copy(given, "HostedZoneId HostedZoneName");
        out.add(api, &id, api.part("Route53::RecordSetGroup", group))?;
    }
    let (zone, name) = match domain["EndpointConfiguration"].text() {
        "EDGE" => (&json!(EDGE_ZONE), &given["DistributionDomainName"]),
        "PRIVATE" => (&given["VpcEndpointHostedZoneId"], &given["VpcEndpointDomainName"]),
        _ => (&attribute(target, "RegionalHostedZoneId"), &attribute(target, "RegionalDomainName")),
    };
    let mut alias = json!({"HostedZoneId": zone, "DNSName": name});
    alias.copy(given, "EvaluateTargetHealth");
    for kind in std::iter::once("A").chain(given["IpV6"].is_set().then_some("AAAA")) {
        let mut record = json!({"Name": domain["DomainName"], "Type": kind, "AliasTarget": alias});
        record.copy(given, "Region SetIdentifier");
        out.resources.at(&id).at("Properties").at("RecordSets").push(record);
    }
    Ok(())
}
