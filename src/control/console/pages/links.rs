//! The page of a resource, by its CloudFormation type. Stacks and the audit trail use these types.

use super::prelude::*;

/// The two types of APIs.
pub(super) const APIS: [&str; 2] = ["AWS::ApiGateway::RestApi", "AWS::ApiGatewayV2::Api"];

/// Each type without `AWS::`, and the template of its page's address.
const PAGES: &[(&str, &str)] = &[
    ("ApiGateway::ApiKey", "/keys/{id}"),
    ("ApiGateway::Authorizer", "/restapis/{api}/authorizers/{id}"),
    ("ApiGateway::ClientCertificate", "/client-certificates/{id}"),
    ("ApiGateway::Deployment", "/restapis/{api}/stages"),
    ("ApiGateway::DomainName", "/domains/{id}"),
    ("ApiGateway::GatewayResponse", "/restapis/{api}/responses"),
    ("ApiGateway::Model", "/restapis/{api}/models/{id}"),
    ("ApiGateway::RequestValidator", "/restapis/{api}/validators/{id}"),
    ("ApiGateway::Resource", "/restapis/{api}/resources/{id}"),
    ("ApiGateway::RestApi", "/restapis/{id}"),
    ("ApiGateway::Stage", "/restapis/{api}/stages/{id}"),
    ("ApiGateway::UsagePlan", "/plans/{id}"),
    ("ApiGateway::VpcLink", "/vpc-links/rest/{id}"),
    ("ApiGatewayV2::Api", "/apis/{id}"),
    ("ApiGatewayV2::Authorizer", "/apis/{api}/authorizers/{id}"),
    ("ApiGatewayV2::Deployment", "/apis/{api}/stages"),
    ("ApiGatewayV2::DomainName", "/domains/{id}"),
    ("ApiGatewayV2::Integration", "/apis/{api}/integrations/{id}"),
    ("ApiGatewayV2::Model", "/apis/{api}/models/{id}"),
    ("ApiGatewayV2::Route", "/apis/{api}/routes/{id}"),
    ("ApiGatewayV2::Stage", "/apis/{api}/stages/{id}"),
    ("ApiGatewayV2::VpcLink", "/vpc-links/{id}"),
    ("CertificateManager::Certificate", "/certificates/{id}"),
    ("CloudFormation::Stack", "/stacks/{id}"),
    ("CloudWatch::Alarm", "/alarms/{id}"),
    ("CloudWatch::CompositeAlarm", "/alarms/{id}"),
    ("ElasticLoadBalancingV2::LoadBalancer", "/backends"),
    ("ElasticLoadBalancingV2::TargetGroup", "/backends"),
    ("IAM::Group", "/access/groups/{id}"),
    ("IAM::ManagedPolicy", "/access/policies/{id}"),
    ("IAM::OIDCProvider", "/access/providers"),
    ("IAM::Role", "/access/roles/{id}"),
    ("IAM::User", "/access/users/{id}"),
    ("Lambda::Function", "/functions/{id}"),
    ("Logs::LogGroup", "/logs/{id}"),
];

/// The address of a resource's page. `related` has the types and IDs of the resources that it was
/// changed with. A part of an API has an address only if exactly one API can be its parent.
pub(super) fn href(visit: &Visit, kind: &str, id: &str, related: &[[&str; 2]]) -> Option<String> {
    if let ("AWS::ApiGateway::Method", [api, resource, verb]) =
        (kind, &id.split('|').collect::<Vec<_>>()[..])
    {
        let parts = json!({"api": api, "resource": resource, "verb": verb});
        return Some(visit.href_of("/restapis/{api}/resources/{resource}/{verb}", &parts));
    }
    let (_, template) =
        PAGES.iter().find(|(known, _)| kind.strip_prefix("AWS::") == Some(known))?;
    let parent = APIS[usize::from(template.starts_with("/apis/"))];
    let mut parents = related.iter().filter(|[kind, _]| *kind == parent).map(|[_, id]| *id);
    let api = parents.next().filter(|_| parents.next().is_none());
    let id = match template.starts_with("/certificates/") && !id.starts_with("arn:") {
        true => visit.host.site().arn("acm", &format!("certificate/{id}")),
        false if id.is_empty() => return None,
        false => id.to_owned(),
    };
    (api.is_some() || !template.contains("{api}"))
        .then(|| visit.href_of(template, &json!({"id": id, "api": api})))
}
