//! `AWS::ApiGateway::DomainName`.

use super::entity::{Entity, Key, Kind, Patch, Update};

pub(super) struct DomainName;

impl Entity for DomainName {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::DomainName",
        properties: "CertificateArn DomainName^ EndpointAccessMode
            EndpointConfiguration:{IpAddressType Types:[text]}
            MutualTlsAuthentication:{TruststoreUri TruststoreVersion}
            OwnershipVerificationCertificateArn RegionalCertificateArn RoutingMode
            SecurityPolicy Tags:tags",
        attributes: "DomainNameArn RegionalHostedZoneId DistributionDomainName RegionalDomainName
            DistributionHostedZoneId",
        path: "/domainnames",
        key: Key::Chosen("domainnames"),
        unread: &["DomainName"],
        update: Update::Patch(patch),
        ..Kind::USUAL
    };
}

fn patch(patch: &mut Patch<'_>) {
    patch.replace("certificateArn regionalCertificateArn ownershipVerificationCertificateArn");
    patch.replace("endpointConfiguration/types/0=EDGE endpointConfiguration/ipAddressType=ipv4");
    patch
        .replace("mutualTlsAuthentication/truststoreUri mutualTlsAuthentication/truststoreVersion");
    patch.replace("endpointAccessMode=BASIC routingMode=BASE_PATH_MAPPING_ONLY");
    patch.replace("policy securityPolicy=TLS_1_2");
}
