//! `AWS::ApiGatewayV2::DomainName`.

use serde_json::{Value, json};

use crate::resources::apigateway::entity::{Entity, Key, Kind, Merge, Update};

pub(super) struct DomainName;

impl Entity for DomainName {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGatewayV2::DomainName",
        properties: "DomainName!^ DomainNameConfigurations:[{CertificateArn CertificateName
            EndpointType IpAddressType OwnershipVerificationCertificateArn
            SecurityPolicy}] MutualTlsAuthentication:{TruststoreUri TruststoreVersion}
            RoutingMode Tags:<text>",
        attributes: "RegionalDomainName RegionalHostedZoneId DomainNameArn",
        path: "/v2/domainnames",
        key: Key::Chosen("domainnames"),
        unread: &["DomainName"],
        sent,
        shown,
        update: Update::Merge(Merge { defaults, ..Merge::PLAIN }),
        ..Kind::USUAL
    };
}

fn defaults() -> Value {
    json!({"domainNameConfigurations": null, "routingMode": "API_MAPPING_ONLY"})
}

/// An update keeps what a configuration leaves out.
fn sent(domain: &mut Value) {
    let Some(given) = domain.pointer_mut("/domainNameConfigurations/0") else { return };
    for (name, default) in [
        ("ipAddressType", "ipv4"),
        ("ownershipVerificationCertificateArn", ""),
        ("securityPolicy", "TLS_1_2"),
    ] {
        given[name] = given[name].as_str().unwrap_or(default).into();
    }
}

fn shown(domain: &mut Value, _: &Value) {
    for (attribute, member) in
        [("regionalDomainName", "apiGatewayDomainName"), ("regionalHostedZoneId", "hostedZoneId")]
    {
        domain[attribute] = domain["domainNameConfigurations"][0][member].clone();
    }
}
