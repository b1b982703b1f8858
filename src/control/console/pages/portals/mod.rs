//! Developer portals: their sites, the plans that they offer, and their customers.

pub(super) mod customers;
pub(super) mod offers;
pub(super) mod settings;
pub(super) mod site;

use super::prelude::*;
use turnpike_model::portal::new_portal;

/// The operation that lists portals.
pub(super) const LIST: &str = "apigatewayv2 ListPortals GET /v2/portals";
/// The member with a portal's name.
pub(super) const NAME: &str = "portalContent/displayName";

const TABS: [(&str, &str); 5] = [
    ("Site", ""),
    ("Offers", "/offers"),
    ("Customers", "/customers"),
    ("Pending requests", "/pending"),
    ("Sign-in and webhook", "/settings"),
];

/// The list of portals.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Portals");
    let columns = [
        Link("Name", NAME, "./{portalId}"),
        Id("ID", "portalId"),
        Badge("Status", "publishStatus"),
        Shown("Site", "", site_link),
        Time("Last published", "lastPublished"),
    ];
    let advice = "No portals yet. Create one to publish the documentation of an API, and to let \
        customers subscribe to its usage plans.";
    page.list(&columns, visit.all(LIST).await?, advice);
    let create = Form::new("create", "Create portal", "apigatewayv2 CreatePortal POST /v2/portals");
    page.primary(create.with(new_portal("")).fields(content_fields()).then("./{portalId}"));
    Ok(page)
}

fn content_fields() -> Vec<Field> {
    vec![Line.of(NAME, "Name").required(), Line.of("portalContent/description", "Description")]
}

/// The link to a portal's site, if nodes serve the site.
fn site_link(portal: &Value) -> Markup {
    let is_served = portal["publishStatus"] != "DISABLED" && !portal["lastPublished"].is_null();
    link(if is_served { portal.str("portalUrl") } else { "" })
}

fn link(url: &str) -> Markup {
    html! { @if url.is_empty() { (short("")) } @else { a href=(url) { (short(url)) } } }
}

/// Reads the portal that the path names, and returns it with an empty page that has its tabs.
async fn open(visit: &Visit) -> Result<(Value, Page<'_>)> {
    let portal = visit.get("apigatewayv2 GetPortal GET /v2/portals/{portalId}").await?;
    let mut page = Page::new(visit, portal.str(NAME)).below("Portals", "/portals");
    page.tabs("/portals/{portalId}", &TABS);
    Ok((portal, page))
}

/// Reads from the admin API. A user without the permission gets a note, and keeps the tabs.
async fn read(page: &mut Page<'_>, line: &str, input: Value) -> Result<Option<Value>> {
    match page.visit.call(&admin(line), input).await {
        Err(failure) if failure.status == 403 => {
            page.plain(view::problem(&failure));
            Ok(None)
        }
        found => found.map(Some),
    }
}

/// An operation of the admin API. `~` stands for the portal's path.
fn admin(line: &str) -> String {
    let line = line.replace('~', "/_turnpike/portals/{portalId}");
    format!("turnpike {}", line.replace(" | ", " | turnpike portal "))
}

/// The choice of a usage plan. The plans are listed only while a form is open.
async fn plan_field(visit: &Visit, member: &'static str) -> Field {
    let plans = match visit.query("do") {
        "" => Vec::new(),
        _ => visit.options(super::keys::PLANS, "id", "name").await,
    };
    Choice.of(member, "Usage plan").required().options(plans)
}
