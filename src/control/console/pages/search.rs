//! The search over everything that the person may list.

use std::time::Duration;

use super::prelude::*;
use super::{MENU, api, backend, certificates, domains, keys, portals, requests, stacks};

/// Maximum number of results of each kind.
const MAX_OF_KIND: usize = 8;
/// Time after which the search through very many API keys is left to their own page.
const KEYS_WITHIN: Duration = Duration::from_millis(100);

/// What is listed whole: its kind, its operation, the member with its name, and its address.
const LISTS: [[&str; 4]; 12] = [
    ["Stack", stacks::LIST, "StackName", "/stacks/{StackName}"],
    ["Function", backend::FUNCTIONS, "FunctionName", "/functions/{FunctionName}"],
    ["Usage plan", keys::PLANS, "name", "/plans/{id}"],
    ["Portal", portals::LIST, portals::NAME, "/portals/{portalId}"],
    ["Web ACL", "wafv2 ListWebACLs", "Name", "/web-acls/webacl/{Name}/{Id}"],
    ["IP set", "wafv2 ListIPSets", "Name", "/web-acls/ipset/{Name}/{Id}"],
    ["Domain name", domains::LIST, "domainName", "/domains/{domainName}"],
    ["Alarm", "cloudwatch DescribeAlarms", "AlarmName", "/alarms/{AlarmName}"],
    ["User", "iam ListUsers", "UserName", "/access/users/{UserName}"],
    ["Group", "iam ListGroups", "GroupName", "/access/groups/{GroupName}"],
    ["Role", "iam ListRoles", "RoleName", "/access/roles/{RoleName}"],
    ["Policy", "iam ListPolicies", "PolicyName", "/access/policies/{Arn}"],
];
/// What an API has: the version's path, the kind, and the members with its name and its ID.
const PARTS: [[&str; 4]; 8] = [
    ["restapis", "Resource", "path", "id"],
    ["restapis", "Stage", "stageName", "stageName"],
    ["restapis", "Model", "name", "name"],
    ["restapis", "Authorizer", "name", "id"],
    ["apis", "Route", "routeKey", "routeId"],
    ["apis", "Stage", "stageName", "stageName"],
    ["apis", "Model", "name", "modelId"],
    ["apis", "Authorizer", "name", "authorizerId"],
];

struct Search<'v> {
    visit: &'v Visit,
    /// In small letters.
    wanted: String,
    /// Name, kind and address of each result.
    found: Vec<(String, &'static str, String)>,
}

/// What has the parameter `q` in its name or as its ID, also within the API `api`.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, given) = (Page::new(visit, "Search"), visit.query("q").trim());
    let mut search = Search { visit, wanted: given.to_lowercase(), found: Vec::new() };
    for (label, path) in MENU.iter().flat_map(|(_, pages)| *pages) {
        search.add("Page", &[json!({"name": label})], "name", path);
    }
    if !given.is_empty() {
        search.lists().await;
        search.ask_services(given).await;
    }
    search.found.sort_by_key(|(name, ..)| name.to_lowercase() != search.wanted);
    page.plain(html! {
        (view::filters(visit, &[("q", "Name or ID", &[])]))
        ul.found {
            @for (name, kind, href) in &search.found {
                li { a href=(href) { (short(name)) " " small { (kind) } } }
            }
            @if search.found.is_empty() { li { (view::empty("No results found.")) } }
        }
    });
    Ok(page)
}

impl Search<'_> {
    /// Adds the items that match, the shortest names first.
    fn add(&mut self, kind: &'static str, items: &[Value], name: &str, template: &str) {
        let matches = |it: &&Value| {
            it.str(name).to_lowercase().contains(&self.wanted) || it["id"] == self.wanted
        };
        let mut all: Vec<_> = items.iter().filter(matches).collect();
        all.sort_by_cached_key(|it| (it.str(name).len(), it.text(name)));
        let first = all.into_iter().take(MAX_OF_KIND);
        self.found.extend(first.map(|it| (it.text(name), kind, self.visit.href_of(template, it))));
    }

    async fn lists(&mut self) {
        let visit = self.visit;
        let apis = api::all(visit).await.unwrap_or_default();
        let open = apis.iter().find(|api| api["id"] == visit.query("api")).unwrap_or(&Value::Null);
        for [version, kind, name, id] in PARTS.into_iter().filter(|part| open["apis"] == part[0]) {
            let path = format!("/{version}/{}/{}s", open.str("id"), kind.to_lowercase());
            let is_v2 = version == "apis";
            let start = if is_v2 { "apigatewayv2 List GET /v2" } else { "apigateway List GET " };
            let items = visit.all(&format!("{start}{path}")).await.unwrap_or_default();
            self.add(kind, &items, name, &format!("{path}/{{{id}}}"));
        }
        self.add("API", &apis, "name", "/{apis}/{id}");
        for [kind, operation, name, template] in LISTS {
            self.add(kind, &visit.all(operation).await.unwrap_or_default(), name, template);
        }
        let all = certificates::all(visit).await.unwrap_or_default();
        self.add("Certificate", &all, "DomainName", "/certificates/{CertificateArn}");
    }

    /// Finds what is too much to be listed.
    async fn ask_services(&mut self, given: &str) {
        let visit = self.visit;
        let groups =
            visit.call("logs DescribeLogGroups", json!({"logGroupNamePattern": given})).await;
        let groups = groups.unwrap_or_default();
        self.add("Log group", groups.list("logGroups"), "logGroupName", "/logs/{logGroupName}");
        if let Ok(key) = visit.call(keys::GET, json!({"apiKey": given})).await {
            self.add("API key", &[key], "name", "/keys/{id}");
        }
        let named = [json!({"id": given})];
        if (given.len() == 36 || given.ends_with('='))
            && visit.call(requests::FIND, named[0].clone()).await.is_ok()
        {
            self.add("Request trace", &named, "id", "/requests?id={id}");
        }
        let asked = visit.call(keys::LIST, json!({"name": given, "limit": MAX_OF_KIND}));
        match tokio::time::timeout(KEYS_WITHIN, asked).await {
            Ok(keys) => {
                self.add("API key", keys.unwrap_or_default().list("item"), "name", "/keys/{id}")
            }
            Err(_) => self.found.push((
                format!("{given}…"),
                "Search API keys",
                visit.href_of("/keys?q={id}", &named[0]),
            )),
        }
    }
}
