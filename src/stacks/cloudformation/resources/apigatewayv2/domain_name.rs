//! `AWS::ApiGatewayV2::DomainName`.

use serde_json::{Value, json};

use crate::client::Request;
use crate::handler::Step;
use crate::resources::apigateway::entity::{Entity, Key, Kind, Merge, Update, path_of};
use turnpike_control::wire::Error;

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

    /// Only version 1 can take the ARN away from a certificate that is to have only a name.
    async fn change(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        Self::KIND.update(step, old).await?;
        let [old, new] = [old, &step.properties].map(|it| &it["DomainNameConfigurations"][0]);
        let is_only_named = new["CertificateArn"].is_null() && new["CertificateName"].is_string();
        if is_only_named && old["CertificateArn"].is_string() {
            let removal = json!({"op": "remove", "path": "/regionalCertificateArn"});
            let request = Request::new("PATCH", path_of(step, "/domainnames/{DomainName}"));
            step.change(request.json(&json!({"patchOperations": [removal]}))).await?;
        }
        Ok(())
    }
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
