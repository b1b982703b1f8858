//! What of a domain name can be patched, and how: the table of UpdateDomainName
//! (docs/internals/aws/control-plane.md#domain-name-updates).

use super::domain_certificates::{check_arn, check_name};
use super::domain_name_checks::POLICIES;
use super::rest_apis::{policy, resource_policy};
use crate::choices::option;
use turnpike_control::wire::{Error, Op, Operation, any_of};
use turnpike_model::rest::{
    Certificate, DomainName, EndpointAccessMode, EndpointType, IpAddressType, MutualTls,
    RoutingMode,
};

const PATHS: &[&str] = &[
    "/certificateName",
    "/certificateArn",
    "/regionalCertificateName",
    "/regionalCertificateArn",
    "/endpointConfiguration/types",
    "/endpointConfiguration/ipAddressType",
    "/endpointAccessMode",
    "/managementPolicy",
    "/policy",
    "/mutualTlsAuthentication/truststoreUri",
    "/mutualTlsAuthentication/truststoreVersion",
    "/ownershipVerificationCertificateArn",
    "/routingMode",
    "/securityPolicy",
];

/// Makes one change; what must be so of the whole is checked when all are made.
pub(super) fn patch(domain: &mut DomainName, operation: &Operation) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    let is_private = domain.has(EndpointType::Private);
    // What a member is set to; what is removed, or set to nothing, is not there any longer.
    let value = if operation.op == Remove { None } else { operation.some_text() };
    match (operation.op, operation.parts().as_slice()) {
        (Add | Replace | Remove, ["certificateName"]) => {
            domain.certificate.name = check_name(value)?
        }
        (Add | Replace | Remove, ["certificateArn"]) => set_arn(&mut domain.certificate, value)?,
        (Add | Replace | Remove, ["regionalCertificateName"]) => {
            domain.regional_certificate.name = check_name(value)?;
        }
        (Add | Replace | Remove, ["regionalCertificateArn"]) => {
            set_arn(&mut domain.regional_certificate, value)?
        }
        (_, ["endpointConfiguration", member @ ..]) => patch_endpoint(domain, operation, member)?,
        (Replace, ["endpointAccessMode"]) => {
            domain.endpoint_access_mode =
                Some(option("endpointAccessMode", operation.text(), EndpointAccessMode::NAMES)?);
        }
        (Replace, ["managementPolicy"]) if is_private => domain.management_policy = policy(value)?,
        (Replace, ["policy"]) if is_private => domain.policy = resource_policy(value)?,
        (Add | Replace | Remove, ["mutualTlsAuthentication", member]) => {
            patch_mutual_tls(domain, operation, member, value)?;
        }
        (Add | Replace | Remove, ["ownershipVerificationCertificateArn"]) => {
            domain.ownership_verification_certificate_arn = check_arn(value)?;
        }
        (Replace, ["routingMode"]) => {
            domain.routing_mode = option("routingMode", operation.text(), RoutingMode::NAMES)?;
        }
        (Replace, ["securityPolicy"]) => {
            domain.security_policy = option("securityPolicy", operation.text(), POLICIES)?;
        }
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

/// Patches a member of the endpoint's configuration.
fn patch_endpoint(
    domain: &mut DomainName,
    operation: &Operation,
    member: &[&str],
) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, member) {
        (Add, ["types"]) => {
            let kind = endpoint_type(operation)?;
            if !domain.has(kind) {
                domain.endpoints.push(kind);
            }
        }
        (Remove, ["types"]) => {
            let kind = endpoint_type(operation)?;
            domain.endpoints.retain(|known| *known != kind);
        }
        (Replace, ["types", old]) => replace_endpoint(domain, old, endpoint_type(operation)?)?,
        (Replace, ["ipAddressType"]) => {
            domain.ip_address_type = IpAddressType::parse(operation.text()).ok_or_else(|| {
                Error::bad_request("ipAddressType must be either ipv4 or dualstack.")
            })?;
        }
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

/// Sets the truststore or its version, or takes them away.
fn patch_mutual_tls(
    domain: &mut DomainName,
    operation: &Operation,
    member: &str,
    value: Option<String>,
) -> Result<(), Error> {
    match member {
        "truststoreUri" => match value {
            Some(uri) => {
                domain.mutual_tls.get_or_insert_with(MutualTls::default).truststore_uri = uri
            }
            None => domain.mutual_tls = None,
        },
        // Without a truststore there is nothing that could have a version, nor one to take away.
        "truststoreVersion" if value.is_none() && domain.mutual_tls.is_none() => {}
        "truststoreVersion" => {
            domain.mutual_tls.get_or_insert_with(MutualTls::default).truststore_version = value;
        }
        _ => return Err(any_of(operation, PATHS)),
    }
    Ok(())
}

/// A certificate that is named by another ARN is no longer the one that was uploaded.
fn set_arn(certificate: &mut Certificate, arn: Option<String>) -> Result<(), Error> {
    certificate.arn = check_arn(arn)?;
    certificate.uploaded = None;
    Ok(())
}

/// An endpoint is named by its type or, as Terraform does it, by its place in the list.
fn replace_endpoint(domain: &mut DomainName, old: &str, new: EndpointType) -> Result<(), Error> {
    let place = domain
        .endpoints
        .iter()
        .position(|known| known.as_str() == old)
        .or_else(|| old.parse().ok());
    let endpoint = place.and_then(|place| domain.endpoints.get_mut(place));
    *endpoint.ok_or_else(invalid_type)? = new;
    Ok(())
}

fn endpoint_type(operation: &Operation) -> Result<EndpointType, Error> {
    EndpointType::parse(operation.text()).ok_or_else(invalid_type)
}

fn invalid_type() -> Error {
    Error::bad_request("Invalid EndpointTypes specified. Valid options are REGIONAL,EDGE,PRIVATE")
}
