//! What a commit has changed, by the keys of its documents.

use turnpike_audit::Resource;
use turnpike_catalog::Edit;
use turnpike_mapping::path;

/// Maximum number of resources of an event.
const MAX_RESOURCES: usize = 10;

/// Types by the prefixes that their documents have; `*` stands for any name.
const TYPES: &[(&str, &str)] = &[
    ("alarms", "CloudWatch::Alarm"),
    ("apikeys", "ApiGateway::ApiKey"),
    ("apis", "ApiGatewayV2::Api"),
    ("apis/*/authorizers", "ApiGatewayV2::Authorizer"),
    ("apis/*/deployments", "ApiGatewayV2::Deployment"),
    ("apis/*/integrations", "ApiGatewayV2::Integration"),
    ("apis/*/routes", "ApiGatewayV2::Route"),
    ("apis/*/stages", "ApiGatewayV2::Stage"),
    ("balancers/groups", "ElasticLoadBalancingV2::TargetGroup"),
    ("balancers/loadbalancers", "ElasticLoadBalancingV2::LoadBalancer"),
    ("buckets", "S3::Bucket"),
    ("certificates", "CertificateManager::Certificate"),
    ("clientcertificates", "ApiGateway::ClientCertificate"),
    ("domainnames", "ApiGateway::DomainName"),
    ("eventsources", "Lambda::EventSourceMapping"),
    ("functions", "Lambda::Function"),
    ("identity/accesskeys", "IAM::AccessKey"),
    ("identity/groups", "IAM::Group"),
    ("identity/oidcproviders", "IAM::OIDCProvider"),
    ("identity/policies", "IAM::Policy"),
    ("identity/roles", "IAM::Role"),
    ("identity/users", "IAM::User"),
    ("restapis", "ApiGateway::RestApi"),
    ("restapis/*/authorizers", "ApiGateway::Authorizer"),
    ("restapis/*/deployments", "ApiGateway::Deployment"),
    ("restapis/*/resources", "ApiGateway::Resource"),
    ("restapis/*/stages", "ApiGateway::Stage"),
    ("trails", "CloudTrail::Trail"),
    ("usageplans", "ApiGateway::UsagePlan"),
    ("vpclinks", "ApiGateway::VpcLink"),
    ("vpclinksv2", "ApiGatewayV2::VpcLink"),
    ("waf/resources/ipset", "WAFv2::IPSet"),
    ("waf/resources/regexpatternset", "WAFv2::RegexPatternSet"),
    ("waf/resources/rulegroup", "WAFv2::RuleGroup"),
    ("waf/resources/webacl", "WAFv2::WebACL"),
];

/// The first resources that an edit changes, or changes something in.
pub(super) fn of(edit: &Edit) -> Vec<Resource> {
    let mut found = Vec::new();
    let all = edit.keys().flat_map(|key| {
        TYPES.iter().filter_map(move |(prefix, kind)| Some((kind, name_behind(prefix, key)?)))
    });
    for (kind, name) in all {
        let resource = Resource {
            resource_type: format!("AWS::{kind}"),
            resource_name: path::decoded(name).into_owned(),
        };
        if found.len() == MAX_RESOURCES {
            break;
        } else if !found.contains(&resource) {
            found.push(resource);
        }
    }
    found
}

fn name_behind<'k>(prefix: &str, key: &'k str) -> Option<&'k str> {
    let mut parts = key.split('/');
    let fits = prefix
        .split('/')
        .all(|wanted| parts.next().is_some_and(|part| wanted == "*" || wanted == part));
    parts.next().filter(|name| fits && !name.is_empty())
}
