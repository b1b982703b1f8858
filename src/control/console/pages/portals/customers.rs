//! A portal's customers and their subscriptions. The admin API searches and pages these lists.

use super::{NAME, admin, open, plan_field, read};
use crate::pages::prelude::*;
use crate::selling::{add_label, has_units, usage_csv};

const CUSTOMER: &str = "/portals/{portalId}/customers/{customerId}";
const SUBSCRIPTION: &str = "~/customers/{customerId}/subscriptions/{plan}";

/// A page of customers, filtered by the start of their email addresses.
pub(crate) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let (_, mut page) = open(visit).await?;
    let mut query = visit.given(&[("email", "q"), ("position", "from")]);
    query["limit"] = view::ROWS.into();
    let Some(found) = read(&mut page, "GetCustomers GET ~/customers", query).await? else {
        return Ok(page);
    };
    let mut rows = found.list("customers").to_vec();
    rows.iter_mut().for_each(add_label);
    let columns = [
        Link("Email", "label", "./{id}"),
        Text("Name", "name"),
        Badge("Status", "status"),
        Shown("Plans", "subscriptions", plan_names),
        Time("Created", "created"),
    ];
    let advice = "No customers found. Invite a customer, or set a sign-in provider.";
    let filters: [view::Filter<'_>; 1] = [("q", "Email starts with", &[])];
    page.paged(&filters, &columns, &rows, advice, found.str("position"));
    page.action(export(visit));
    let key = Line
        .of("key", "ID of an existing API key")
        .hint("The customer keeps this key, with its plans and usage.");
    let fields = vec![Line.of("email", "Email").required(), Line.of("name", "Name"), key];
    let invite = admin("Invite POST ~/invitations | invite {portalId} {email}");
    let invite = Form::new("invite", "Invite customer", &invite)
        .about("For an existing customer, the link resets the password.");
    page.primary(invite.fields(fields).show(|_, invitation| {
        html! {
            p.note.good {
                "Send this link to the customer. It works once, until "
                (view::time(&invitation["expires"])) "."
            }
            (view::copyable(invitation.str("url")))
        }
    }));
    Ok(page)
}

fn plan_names(subscriptions: &Value) -> Markup {
    let name = |it: &Value| match it.str("status") {
        "pending" => format!("{} (pending)", it.str("planName")),
        _ => it.text("planName"),
    };
    short(&subscriptions.list("").iter().map(name).collect::<Vec<_>>().join(", "))
}

fn export(visit: &Visit) -> Form {
    let today = view::stamp(visit.host.now());
    let fields = vec![
        Line.of("from", "First day").required().preset(format!("{today:.8}01")),
        Line.of("to", "Last day").required().preset(format!("{today:.10}")),
    ];
    let operation = admin("GetPortalUsage GET ~/usage | usage {portalId} --output csv");
    Form::new("export", "Export usage", &operation)
        .about("The CSV file has a row for each customer and plan. Enter UTC dates as YYYY-MM-DD.")
        .reading()
        .fields(fields)
        .export("usage-{from}-{to}.csv", usage_csv)
}

/// A page of the subscriptions that await approval.
pub(crate) async fn pending(visit: &Visit) -> Result<Page<'_>> {
    let (_, mut page) = open(visit).await?;
    let query = json!({"limit": view::ROWS, "position": visit.query("from")});
    let Some(found) = read(&mut page, "GetSubscriptions GET ~/subscriptions", query).await? else {
        return Ok(page);
    };
    let mut rows = found.list("subscriptions").to_vec();
    for row in &mut rows {
        add_label(row);
        row["request"] = format!("{}/{}", row.str("customerId"), row.str("planId")).into();
    }
    let columns = [
        Link("Customer", "label", CUSTOMER),
        Link("Usage plan", "planName", "/plans/{planId}"),
        Time("Requested", "since"),
        Shown("Message", "message", |text| html! { bdi { (text.str("")) } }),
        Act("Approve", "request", "approve"),
        Act("Reject", "request", "reject"),
    ];
    let advice = "No pending requests. Requests for plans that require approval appear here.";
    page.plain(html! {
        (view::table(visit, &columns, &rows, advice))
        (view::more(visit, found.str("position")))
    });
    let (customer, plan) = visit.on().split_once('/').unwrap_or_default();
    let request = rows.iter().find(|row| row["request"] == visit.on()).unwrap_or(&Value::Null);
    decisions(&mut page, customer, plan, request);
    Ok(page)
}

/// Adds the forms that approve and reject a request, which has `label` and `planName`.
fn decisions(page: &mut Page<'_>, customer: &str, plan: &str, request: &Value) {
    let about = format!("{} requests the plan {}.", request.str("label"), request.str("planName"));
    let replaces = " It replaces the customer's subscriptions that share a stage with it.";
    for (verb, more) in [("approve", replaces), ("reject", "")] {
        let line = format!(
            "Decide POST {SUBSCRIPTION}/{verb} | {verb} {{portalId}} {{customerId}} {{plan}}"
        );
        let form = Form::new(verb, &format!("{} request", text::capitalized(verb)), &admin(&line));
        let form = form.about(&format!("{about}{more}"));
        page.offer(form.with(json!({"customerId": customer, "plan": plan})));
    }
}

/// One customer, with subscriptions, usage and keys.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (portal, _) = open(visit).await?;
    let mut customer = visit.get(&admin("GetCustomer GET ~/customers/{customerId}")).await?;
    add_label(&mut customer);
    let mut page = Page::new(visit, customer.str("label"))
        .below("Portals", "/portals")
        .below(portal.str(NAME), "/portals/{portalId}")
        .below("Customers", "..");
    let delete = "DeleteCustomer DELETE ~/customers/{customerId} \
        | delete-customer {portalId} {customerId}";
    let about = "Exports keep only the customer's ID and usage. You cannot undo this.";
    page.action(Form::delete("customer", customer.str("id"), &admin(delete)).about(about));
    let (verb, about) = match customer.str("status") {
        "suspended" => ("resume", "The customer's keys and sign-in work again."),
        _ => ("suspend", "The customer's keys and sessions stop working until you resume."),
    };
    let line = format!(
        "SetStatus POST ~/customers/{{customerId}}/{verb} | {verb} {{portalId}} {{customerId}}"
    );
    let title = format!("{} customer", text::capitalized(verb));
    page.action(Form::new(verb, &title, &admin(&line)).about(about));
    let facts = view::facts(&[
        ("Name", short(customer.str("name"))),
        ("Status", view::badge(customer.str("status"))),
        ("Customer ID", view::copyable(customer.str("id"))),
        ("Created", view::time(&customer["created"])),
    ]);
    page.card("Details", Vec::new(), facts);
    subscriptions(&mut page, &customer).await;
    let columns = [
        Text("Name", "name"),
        Id("ID", "id"),
        Text("Enabled", "enabled"),
        Time("Created", "created"),
        Time("Expires", "expires"),
        Time("Last used", "lastUsed"),
    ];
    let advice = "No keys. Customers create their keys on the portal's site.";
    page.table("API keys", Vec::new(), &columns, customer.list("keys"), advice);
    Ok(page)
}

async fn subscriptions(page: &mut Page<'_>, customer: &Value) {
    let visit = page.visit;
    let all = customer.list("subscriptions").iter().cloned();
    let (pending, active): (Vec<_>, Vec<_>) = all.partition(|it| it["status"] == "pending");
    let plan = Link("Usage plan", "planName", "/plans/{planId}");
    if !pending.is_empty() {
        let columns = [
            plan,
            Time("Requested", "since"),
            Act("Approve", "planId", "approve"),
            Act("Reject", "planId", "reject"),
        ];
        page.table("Pending requests", Vec::new(), &columns, &pending, "");
    }
    let name = pending.iter().find(|it| it["planId"] == visit.on()).map(|it| &it["planName"]);
    let request = json!({"label": customer["label"], "planName": name});
    decisions(page, customer.str("id"), visit.on(), &request);
    let mut columns = vec![
        plan,
        Figure("Used", "usage/used"),
        Figure("Remaining", "usage/remaining"),
        Time("Quota resets", "usage/resets"),
        Act("Change plan", "planId", "move"),
        Act("End", "planId", "cancel"),
    ];
    if active.iter().any(|it| it.number("usage/withheld") > 0.0) {
        columns.insert(3, Figure("Of which withheld", "usage/withheld"));
    }
    if has_units(&active) {
        columns.insert(1, Text("Counts", "counts"));
    }
    page.parts.extend(active.iter().find_map(|it| view::incomplete(&it["usage"])));
    page.table("Subscriptions", Vec::new(), &columns, &active, "No active subscriptions.");
    let chosen = json!({"plan": visit.on()});
    let line = format!(
        "Move POST {SUBSCRIPTION}/move \
         | change-plan {{portalId}} {{customerId}} {{planId}} --from {{plan}}"
    );
    let change = Form::new("move", "Change plan", &admin(&line))
        .about("The customer's keys stay the same. The new plan does not have to be on offer.");
    page.offer(change.with(chosen.clone()).fields(vec![plan_field(visit, "planId").await]));
    let line =
        format!("Cancel DELETE {SUBSCRIPTION} | cancel {{portalId}} {{customerId}} {{plan}}");
    let cancel = Form::new("cancel", "End subscription", &admin(&line))
        .about("The customer's keys lose access to the plan's stages.");
    page.offer(cancel.with(chosen).confirm(customer.str("id")));
}
