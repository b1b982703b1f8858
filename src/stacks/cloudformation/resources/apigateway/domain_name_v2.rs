//! `AWS::ApiGateway::DomainNameV2`: a private domain name.

use serde_json::{Value, json};

use super::domain_name::DomainName;
use super::entity::{Entity, Kind};

pub(super) struct DomainNameV2;

impl Entity for DomainNameV2 {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::DomainNameV2",
        properties: "CertificateArn DomainName^ EndpointAccessMode
            EndpointConfiguration^:{IpAddressType Types:[text]} Policy:json RoutingMode
            SecurityPolicy^ Tags:tags",
        attributes: "DomainNameId DomainNameArn",
        id: "{DomainNameArn}",
        sent,
        ..*DomainName::KIND
    };
}

fn sent(domain: &mut Value) {
    if domain["endpointConfiguration"]["types"].is_null() {
        domain["endpointConfiguration"]["types"] = json!(["PRIVATE"]);
    }
}
