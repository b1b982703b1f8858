//! ARNs as AWS writes them: those of the control plane have no account, those for invocation do.
//!
//! Source: the API Gateway developer guide, "Amazon Resource Name (ARN) reference".

use std::borrow::Cow;

use super::id::{ApiId, ApiKeyId, ClientCertificateId, StageName, UsagePlanId, VpcLinkId};

/// Maximum length of a region's name, in bytes.
const MAX_REGION: usize = 32;

/// The ARN of a domain name, by its label. That of a private one includes the account and, behind a
/// `+`, the domain name's ID.
pub fn domain_name(region: &str, account: &str, label: &str) -> String {
    let account = if label.contains('+') { account } else { "" };
    format!("arn:aws:apigateway:{region}:{account}:/domainnames/{label}")
}

/// The ARN of a routing rule of the domain name with this label.
pub fn routing_rule(region: &str, account: &str, label: &str, id: &str) -> String {
    let partition = partition(region);
    format!("arn:{partition}:apigateway:{region}:{account}:/domainnames/{label}/routingrules/{id}")
}

/// The ARN of the association of a VPC endpoint with a private domain name.
pub fn access_association(region: &str, account: &str, label: &str, source: &str) -> String {
    format!(
        "arn:aws:apigateway:{region}:{account}:/domainnameaccessassociations/domainname/{label}/vpcesource/{source}"
    )
}

/// The ARN of an imported certificate.
pub fn certificate(region: &str, account: &str, id: &str) -> String {
    format!("arn:{}:acm:{region}:{account}:certificate/{id}", partition(region))
}

/// The ID of the certificate that an ARN of the certificate manager names.
pub fn certificate_id(text: &str) -> Option<&str> {
    if service(text) != Some("acm") {
        return None;
    }
    text.splitn(6, ':').nth(5)?.strip_prefix("certificate/")
}

/// The ARN for invoking a part of an API: `arn:aws:execute-api:{region}:{account}:{resource}`,
/// where the resource is `{api}/{stage}/{VERB}/{path}` or `{api}/authorizers/{id}`.
pub fn invoked(region: &str, account: &str, resource: &str) -> String {
    ["arn", partition(region), "execute-api", region, account, resource].join(":")
}

/// An ARN with all digits of its account masked but the last four, as callers see it.
pub fn masked(arn: &str) -> String {
    let mut parts: Vec<Cow<'_, str>> = arn.splitn(6, ':').map(Cow::Borrowed).collect();
    if let Some(account) = parts.get_mut(4) {
        let shown = account.len().saturating_sub(4);
        *account = Cow::Owned(format!("********{}", account.get(shown..).unwrap_or_default()));
    }
    parts.join(":")
}

/// The partition of a region, with which its ARNs begin.
pub fn partition(region: &str) -> &'static str {
    match region {
        _ if region.starts_with("cn-") => "aws-cn",
        _ if region.starts_with("us-gov-") => "aws-us-gov",
        _ => "aws",
    }
}

/// Returns `true` if a text has the form of a region's name, such as `eu-west-1`.
pub fn is_region(text: &str) -> bool {
    let is_word = |word: &str| !word.is_empty() && word.bytes().all(|it| it.is_ascii_lowercase());
    let is_number = |word: &str| !word.is_empty() && word.bytes().all(|it| it.is_ascii_digit());
    let parts = text.rsplit_once('-').filter(|_| text.len() <= MAX_REGION);
    parts.is_some_and(|(area, number)| area.split('-').all(is_word) && is_number(number))
}

/// An ARN with its region replaced. Returns `None` if it has that region already, or is no ARN.
pub fn in_region(text: &str, region: &str) -> Option<String> {
    let mut parts: Vec<&str> = text.splitn(5, ':').collect();
    *parts.get_mut(3).filter(|known| **known != region)? = region;
    Some(parts.join(":"))
}

/// Returns `true` if an ARN of a region may have this partition. Some ARNs that Turnpike returns have
/// `aws` in every region.
pub fn is_partition_of(text: &str, region: &str) -> bool {
    text == "aws" || text == partition(region)
}

/// Whether `text` has the form of an ARN: `arn:partition:service:region:account:resource`.
pub fn well_formed(text: &str) -> bool {
    let mut parts = text.splitn(6, ':');
    parts.next() == Some("arn")
        && parts.next().is_some_and(|partition| partition.starts_with("aws"))
        && parts.next().is_some_and(|service| !service.is_empty())
        && parts.nth(1).is_some()
        && parts.next().is_some_and(|resource| !resource.is_empty())
}

/// Whether a text is the ID of an account: twelve digits.
pub fn is_account(text: &str) -> bool {
    text.len() == 12 && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The service that a well-formed ARN names.
pub fn service(text: &str) -> Option<&str> {
    if well_formed(text) { text.split(':').nth(2) } else { None }
}

/// A resource that can have tags.
#[derive(Clone, Debug, PartialEq)]
pub enum Taggable {
    /// `/restapis/{id}`.
    RestApi(ApiId),
    /// `/restapis/{id}/stages/{name}`.
    Stage(ApiId, StageName),
    /// `/apis/{id}`.
    Api(ApiId),
    /// `/apis/{id}/stages/{name}`.
    ApiStage(ApiId, StageName),
    /// `/apikeys/{id}`.
    ApiKey(ApiKeyId),
    /// `/usageplans/{id}`.
    UsagePlan(UsagePlanId),
    /// `/clientcertificates/{id}`.
    ClientCertificate(ClientCertificateId),
    /// `/vpclinks/{id}`.
    VpcLink(VpcLinkId),
    /// `/portals/{id}`.
    Portal(String),
    /// `/portalproducts/{id}`.
    PortalProduct(String),
    /// `/domainnames/{name}`; the name of a private one ends with `+` and its ID.
    DomainName(String),
    /// `/domainnameaccessassociations/…`, by the whole ARN.
    AccessAssociation(String),
}

impl Taggable {
    /// Parses a control-plane ARN of any region, with or without an account; returns nothing if it
    /// names a resource that can't have tags, or is no ARN of API Gateway.
    pub fn parse(arn: &str) -> Option<Self> {
        let mut parts = arn.splitn(6, ':');
        let (Some("arn"), Some(partition), Some("apigateway")) =
            (parts.next(), parts.next(), parts.next())
        else {
            return None;
        };
        let path = parts.nth(2)?.strip_prefix('/')?;
        if !partition.starts_with("aws") {
            return None;
        }
        Some(match path.split('/').collect::<Vec<_>>().as_slice() {
            [.., ""] => return None,
            ["restapis", api] => Self::RestApi(ApiId::new(*api)),
            ["restapis", api, "stages", stage] => {
                Self::Stage(ApiId::new(*api), StageName::new(*stage))
            }
            ["apis", api] => Self::Api(ApiId::new(*api)),
            ["apis", api, "stages", stage] => {
                Self::ApiStage(ApiId::new(*api), StageName::new(*stage))
            }
            ["apikeys", key] => Self::ApiKey(ApiKeyId::new(*key)),
            ["usageplans", plan] => Self::UsagePlan(UsagePlanId::new(*plan)),
            ["clientcertificates", id] => Self::ClientCertificate(ClientCertificateId::new(*id)),
            ["vpclinks", link] => Self::VpcLink(VpcLinkId::new(*link)),
            ["portals", id] => Self::Portal((*id).to_owned()),
            ["portalproducts", id] => Self::PortalProduct((*id).to_owned()),
            ["domainnames", name] => Self::DomainName((*name).to_owned()),
            ["domainnameaccessassociations", _, ..] => Self::AccessAssociation(arn.to_owned()),
            _ => return None,
        })
    }
}

/// The name under which a stack, parameter or export is stored for a call in `region`.
///
/// Names are unique across regions, but the CDK's bootstrap needs its names in each region. The first
/// region keeps the plain name. `home` returns the region of whatever is stored under a name.
pub fn stored_name(name: &str, region: &str, home: impl Fn(&str) -> Option<String>) -> String {
    const OF_BOOTSTRAP: [&str; 3] = ["CDKToolkit", "cdk-bootstrap/", "CdkBootstrap-"];
    let regional = format!("{name} in {region}");
    let is_regional = OF_BOOTSTRAP.iter().any(|it| name.trim_start_matches('/').starts_with(it))
        && (home(&regional).is_some() || home(name).is_some_and(|home| home != region));
    if is_regional { regional } else { name.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arns_name_what_can_be_tagged() {
        let (api, stage) = (ApiId::new("a1"), StageName::new("prod"));
        for (text, expected) in [
            ("arn:aws:apigateway:us-east-1::/restapis/a1", Some(Taggable::RestApi(api.clone()))),
            (
                "arn:aws-cn:apigateway:cn-north-1::/restapis/a1/stages/prod",
                Some(Taggable::Stage(api.clone(), stage.clone())),
            ),
            ("arn:aws:apigateway:us-east-1::/apis/a1", Some(Taggable::Api(api.clone()))),
            (
                "arn:aws:apigateway:us-east-1::/apis/a1/stages/prod",
                Some(Taggable::ApiStage(api, stage)),
            ),
            (
                "arn:aws:apigateway:us-east-1::/apikeys/k",
                Some(Taggable::ApiKey(ApiKeyId::new("k"))),
            ),
            (
                "arn:aws:apigateway:us-east-1::/usageplans/p",
                Some(Taggable::UsagePlan(UsagePlanId::new("p"))),
            ),
            (
                "arn:aws:apigateway:us-east-1:000000000000:/domainnames/a.example.com+x1",
                Some(Taggable::DomainName("a.example.com+x1".to_owned())),
            ),
            ("arn:aws:apigateway:us-east-1::/restapis/a1/resources/r", None),
            ("arn:aws:apigateway:us-east-1::/restapis/", None),
            ("arn:aws:apigateway:us-east-1::/usageplans/p/keys/k", None),
            ("arn:aws:lambda:us-east-1::/restapis/a1", None),
            ("arn:other:apigateway:us-east-1::/restapis/a1", None),
            ("/restapis/a1", None),
            ("", None),
        ] {
            assert_eq!(Taggable::parse(text), expected, "{text}");
        }
    }

    #[test]
    fn arns_are_told_from_other_text() {
        for (text, expected) in [
            ("arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/f/invocations", true),
            ("arn:aws-cn:apigateway:cn-north-1:s3:path/b", true),
            ("arn:aws:apigateway:us-east-1:lambda:", false),
            ("http://example.com", false),
            ("arn:aws", false),
            ("", false),
        ] {
            assert_eq!(well_formed(text), expected, "{text}");
            assert_eq!(service(text), expected.then_some("apigateway"), "{text}");
        }
    }
}
