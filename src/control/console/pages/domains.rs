//! Custom domain names, with the expiry of their certificates and the stages that they lead to.

use super::prelude::*;
use super::{api, certificates, tags};
use turnpike_model::tags::TagHolder;

/// The operation that lists them.
pub(super) const LIST: &str = "apigateway GetDomainNames GET /domainnames";
const REGIONAL: &str = "regionalCertificateArn";

/// All of them.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Custom domain names");
    let (mut all, known) =
        (visit.all(LIST).await?, certificates::all(visit).await.unwrap_or_default());
    all.iter_mut().for_each(|domain| domain["expires"] = expiry(domain, &known));
    let columns = [
        Link("Domain name", "domainName", "./{domainName}"),
        Text("Endpoint", "endpointConfiguration/types"),
        Text("Security policy", "securityPolicy"),
        Expiry("Certificate expires", "expires"),
    ];
    let advice = "No domain names yet. Import or request a certificate under “Certificates”, then \
        add the domain name here and map it to a stage.";
    page.list(&columns, all, advice);
    page.primary(
        Form::new("create", "Add domain name", "apigateway CreateDomainName POST /domainnames")
            .with(json!({"endpointConfiguration": {"types": ["REGIONAL"]}}))
            .fields(vec![Line.of("domainName", "Domain name").required()])
            .fields(fields(REGIONAL, &known))
            .then("./{domainName}"),
    );
    Ok(page)
}

/// The member that names a domain's certificate.
fn member(domain: &Value) -> &'static str {
    if domain["certificateArn"].is_null() { REGIONAL } else { "certificateArn" }
}

fn expiry(domain: &Value, certificates: &[Value]) -> Value {
    let found = certificates.iter().find(|it| it["CertificateArn"] == domain[member(domain)]);
    found.map(|it| it["NotAfter"].clone()).unwrap_or_default()
}

fn fields(member: &'static str, certificates: &[Value]) -> Vec<Field> {
    let option = |it: &Value| {
        let id = it.str("CertificateArn").rsplit('/').next().unwrap_or_default();
        (it.text("CertificateArn"), format!("{} ({id:.8})", it.str("DomainName")))
    };
    let options = certificates.iter().map(option).collect();
    vec![
        Choice.of(member, "Certificate").among("=None").options(options),
        Line.of("securityPolicy", "Security policy").preset("TLS_1_2"),
        Line.of("mutualTlsAuthentication/truststoreUri", "Trust store for mutual TLS"),
    ]
}

/// One with its mappings and routing rules.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let v1 = |start: &str| format!("apigateway {start} /domainnames/{{domainName}}");
    let v2 =
        |line: &str| format!("apigatewayv2 {}", line.replace('~', "/v2/domainnames/{domainName}"));
    let (domain, name) = (visit.get(&v1("GetDomainName GET")).await?, visit.name("domainName"));
    let known = certificates::all(visit).await.unwrap_or_default();
    let mut page = Page::new(visit, name).below("Custom domain names", "..");
    page.action(Form::delete("domain name", name, &v1("DeleteDomainName DELETE")));
    page.plain(view::facts(&[
        ("Status", view::badge(domain.str("domainNameStatus"))),
        ("Certificate expires", view::expiry(visit, &expiry(&domain, &known))),
    ]));
    let edit = Form::new("edit", "Edit domain name", &v1("UpdateDomainName PATCH"));
    page.settings("TLS", edit.fields(fields(member(&domain), &known)).editing(&domain));
    let add = Form::new("map", "Add mapping", &v2("CreateApiMapping POST ~/apimappings"))
        .fields(api::stage_fields(visit).await)
        .fields(vec![
            Line.of("apiMappingKey", "Path").hint("Such as v1. Leave empty to map all paths."),
        ]);
    let delete = v2("DeleteApiMapping DELETE ~/apimappings/{apiMappingId}");
    let remove = Form::new("unmap", "Remove mapping", &delete);
    page.offer(remove.with(json!({"apiMappingId": visit.on()})).confirm(name));
    let columns = [
        Id("Path", "apiMappingKey"),
        Shown("API", "api", view::named),
        Link("Stage", "stage", "/stages/{apiId}/{stage}"),
        Act("Remove", "apiMappingId", "unmap"),
    ];
    let mut mappings = visit.all(&v2("GetApiMappings GET ~/apimappings")).await;
    super::apis::name_apis(visit, mappings.as_deref_mut().unwrap_or_default()).await;
    let advice = "No API mappings. Add one to route requests for this domain name to a stage.";
    let table = mappings.map(|all| view::table(visit, &columns, &all, advice));
    page.part("API mappings", vec![add], table);
    if domain.str("routingMode").contains("RULE") {
        let list = v2("ListRoutingRules GET ~/routingrules");
        let rules = visit.all_with(&list, json!({"maxResults": 100})).await;
        let columns = [
            Text("Priority", "priority"),
            Shown("Conditions", "conditions", view::sentence),
            Shown("Target", "actions/0/invokeApi", view::pairs),
        ];
        let table = rules.map(|all| view::table(visit, &columns, &all, "No routing rules."));
        page.part("Routing rules", Vec::new(), table);
    }
    tags::add(&mut page, "/domainnames/{domainName}", TagHolder::Other, &domain);
    Ok(page)
}
