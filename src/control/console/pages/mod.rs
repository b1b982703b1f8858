//! The pages, a file each, and the table of their addresses.

mod access;
mod alarms;
mod api;
mod apis;
mod audit;
mod backend;
mod certificates;
mod client_certificates;
mod domains;
mod function_code;
mod functions;
mod keys;
mod links;
mod logs;
mod manual;
mod metrics;
mod nodes;
mod overview;
mod plans;
mod pools;
mod portals;
mod prelude;
mod problems;
mod requests;
mod rest;
mod search;
mod stacks;
mod stage;
mod tags;
mod templates;
mod v2;
mod vpc_links;
mod warnings;
mod web_acls;

use futures_util::future::LocalBoxFuture;

use prelude::*;

pub(crate) use stage::export::documentation;

/// Makes a page.
pub(crate) type Show = for<'v> fn(&'v Visit) -> LocalBoxFuture<'v, Result<Page<'v>>>;

/// The menu: groups of labels and paths.
pub(crate) const MENU: &[(&str, &[(&str, &str)])] = &[
    ("", &[("Overview", "/"), ("APIs", "/apis")]),
    (
        "Gateway",
        &[
            ("Custom domain names", "/domains"),
            ("Certificates", "/certificates"),
            ("Usage plans", "/plans"),
            ("API keys", "/keys"),
            ("Portals", "/portals"),
            ("Web ACLs", "/web-acls"),
            ("Functions", "/functions"),
            ("Backends", "/backends"),
            ("Stacks", "/stacks"),
            ("VPC links", "/vpc-links"),
            ("Client certificates", "/client-certificates"),
            ("Template debugger", "/templates"),
        ],
    ),
    (
        "Monitoring",
        &[
            ("Logs", "/logs"),
            ("Request traces", "/requests"),
            ("Metrics", "/metrics"),
            ("Alarms", "/alarms"),
            ("Audit trail", "/audit"),
        ],
    ),
    (
        "Cluster",
        &[("Nodes", "/nodes"), ("Warnings", "/warnings"), ("Users, roles, policies", "/access")],
    ),
    ("", &[("User manual", "/manual")]),
];

macro_rules! routes {
    ($($path:literal => $show:path,)+) => {
        const ROUTES: &[(&str, Show)] = &[$(($path, |visit| Box::pin($show(visit)))),+];
    };
}

// The first that fits counts. `{name?}` may be missing, and `{apis}` is `restapis` or `apis`.
routes! {
    "/" => overview::show,
    "/search" => search::show,
    "/apis" => apis::list,
    "/apis/new" => apis::create,
    "/stages/{api}/{stageName}" => apis::find_stage,
    "/{apis}/{api}" => apis::open,
    "/{apis}/{api}/summary" => api::summary::show,
    "/{apis}/{api}/settings" => api::settings::show,
    "/{apis}/{api}/import" => api::import::show,
    "/{apis}/{api}/dashboard" => metrics::dashboard::show,
    "/{apis}/{api}/models/{id?}" => api::models::show,
    "/{apis}/{api}/stages" => stage::list::show,
    "/{apis}/{api}/stages/{stageName}" => stage::settings::show,
    "/{apis}/{api}/stages/{stageName}/methods" => stage::methods::show,
    "/{apis}/{api}/stages/{stageName}/history" => stage::history::show,
    "/{apis}/{api}/stages/{stageName}/canary" => stage::canary::show,
    "/{apis}/{api}/stages/{stageName}/monitor" => stage::monitor::show,
    "/{apis}/{api}/stages/{stageName}/export/{document?}" => stage::export::show,
    "/apis/{api}/stages/{stageName}/connections" => stage::connections::show,
    "/apis/{api}/stages/{stageName}/client" => stage::client::show,
    "/restapis/{api}/resources/{resourceId?}" => rest::resources::show,
    "/restapis/{api}/resources/{resourceId}/{httpMethod}/{part?}" => rest::method::show,
    "/restapis/{api}/authorizers/{id?}" => rest::authorizers::show,
    "/restapis/{api}/validators/{id?}" => rest::validators::show,
    "/restapis/{api}/responses/{responseType?}" => rest::gateway_responses::show,
    "/restapis/{api}/policy" => rest::policy::show,
    "/restapis/{api}/documentation/versions/{id?}" => rest::documentation::versions,
    "/restapis/{api}/documentation/{id?}" => rest::documentation::parts,
    "/apis/{api}/routes/{routeId?}" => v2::routes::show,
    "/apis/{api}/integrations/{id?}" => v2::integrations::show,
    "/apis/{api}/integrations/{integrationId}/responses/{id?}" => v2::integrations::responses,
    "/apis/{api}/authorizers/{id?}" => v2::authorizers::show,
    "/apis/{api}/cors" => v2::cors::show,
    "/domains" => domains::list,
    "/domains/{domainName}" => domains::show,
    "/certificates" => certificates::list,
    "/certificates/{CertificateArn}" => certificates::show,
    "/client-certificates/{id?}" => client_certificates::show,
    "/backends" => pools::list,
    "/backends/{name}" => pools::show,
    "/vpc-links/rest/{id?}" => vpc_links::of_rest,
    "/vpc-links/{id?}" => vpc_links::of_http,
    "/keys/{id?}" => keys::show,
    "/plans/{id?}" => plans::show,
    "/plans/{usagePlanId}/usage" => plans::usage,
    "/portals" => portals::list,
    "/portals/{portalId}" => portals::site::show,
    "/portals/{portalId}/offers" => portals::offers::show,
    "/portals/{portalId}/customers" => portals::customers::list,
    "/portals/{portalId}/customers/{customerId}" => portals::customers::show,
    "/portals/{portalId}/pending" => portals::customers::pending,
    "/portals/{portalId}/settings" => portals::settings::show,
    "/web-acls/{kind?}" => web_acls::list,
    "/web-acls/{kind}/{Name}/{Id}" => web_acls::show,
    "/web-acls/{kind}/{Name}/{Id}/samples" => web_acls::samples,
    "/functions" => functions::list,
    "/functions/{FunctionName}/{part?}" => functions::show,
    "/stacks" => stacks::list,
    "/stacks/{StackName}/{part?}" => stacks::show,
    "/stacks/{StackName}/change-sets/{ChangeSetName}" => stacks::change_sets::show,
    "/manual/{page?}" => manual::show,
    "/templates" => templates::show,
    "/logs" => logs::list,
    "/logs/{logGroupName}" => logs::show,
    "/requests" => requests::show,
    "/metrics" => metrics::show,
    "/alarms" => alarms::list,
    "/alarms/{AlarmName}" => alarms::show,
    "/audit" => audit::show,
    "/nodes" => nodes::show,
    "/warnings" => warnings::show,
    "/account" => access::account::show,
    "/access" => access::users::list,
    "/access/users/{UserName}" => access::users::show,
    "/access/groups" => access::groups::list,
    "/access/groups/{GroupName}" => access::groups::show,
    "/access/roles" => access::roles::list,
    "/access/roles/{RoleName}" => access::roles::show,
    "/access/policies" => access::policies::list,
    "/access/policies/{PolicyArn}" => access::policies::show,
    "/access/providers" => access::providers::show,
    "/access/simulator" => access::simulator::show,
}

/// The page at a path below the root, and what the path names.
pub(crate) fn find(path: &str) -> (Show, Value) {
    let found = ROUTES.iter().find_map(|(route, show)| Some((*show, names(route, path)?)));
    found.unwrap_or((|_| Box::pin(async { Err(no_page()) }), Value::Null))
}

fn names(route: &str, path: &str) -> Option<Value> {
    let mut segments = path.split('/').skip(1).peekable();
    let mut names = json!({"apis": segments.peek()});
    for part in route.split('/').skip(1) {
        match (part, segments.next()) {
            ("{apis}", Some("restapis" | "apis")) => {}
            ("{apis}", _) => return None,
            (_, Some(segment)) if part.starts_with('{') && !segment.is_empty() => {
                names[part.trim_matches(['{', '?', '}'])] = text::decoded(segment).into();
            }
            (_, Some(segment)) if part == segment => {}
            (_, None) if part.ends_with("?}") => {}
            _ => return None,
        }
    }
    segments.next().is_none().then_some(names)
}

fn no_page() -> Failure {
    Failure::new(404, "This page does not exist.")
}

/// What is shown in the place of a page that has failed.
pub(crate) fn failed<'v>(visit: &'v Visit, failure: &Failure) -> Page<'v> {
    let advice = match failure.status {
        _ if failure.is_disabled() => "Ask an administrator to enable this feature.",
        403 => "Ask an administrator for a policy that allows this action.",
        404 => "The resource may have been deleted. Try searching for its name or ID.",
        500.. => "Check the cluster's status on the “Nodes” page.",
        _ => "Go back, check your input, and try again.",
    };
    let mut page = Page::new(visit, failure.title()).below("Overview", "/");
    page.plain(html! { p.note.bad { (text::clipped(&failure.message, 1000)) } p { (advice) } });
    page
}
