//! API keys. There may be millions, so the control plane filters them and divides them into pages.

use super::prelude::*;
use super::tags;
use crate::view::Column;
use turnpike_model::rest::Measure;
use turnpike_model::tags::TagHolder;

/// The operation that lists them.
pub(super) const LIST: &str = "apigateway GetApiKeys GET /apikeys";
/// The operation that reads one.
pub(super) const GET: &str = "apigateway GetApiKey GET /apikeys/{apiKey}";
/// The operation that lists usage plans.
pub(super) const PLANS: &str = "apigateway GetUsagePlans GET /usageplans";
/// The operation that adds a key to a plan.
pub(super) const JOIN: &str = "apigateway CreateUsagePlanKey POST /usageplans/{usagePlanId}/keys";

/// The column with the quantity that a plan counts.
pub(super) const COUNTS: Column<'_> =
    Shown("Counts", "tags", |tags| html! { (Measure::of_tags(tags)) });

const KEYS: Collection<'_> = Collection {
    noun: "API key",
    kind: "ApiKey",
    path: "/apikeys/{apiKey}",
    id: "id",
    name: ("Name", "name"),
    columns: &[
        Id("ID", "id"),
        Text("Enabled", "enabled"),
        Text("Description", "description"),
        Time("Created", "createdDate"),
        Time("Expires", "expirationDate"),
    ],
    advice: "No API keys found. Create one for each caller, and add it to a usage plan.",
};

fn fields() -> Vec<Field> {
    vec![
        Line.of("name", "Name"),
        Line.of("description", "Description"),
        Line.of("customerId", "Customer ID"),
        Flag.of("enabled", "Enabled").preset(true),
    ]
}

/// A page of them, or one with its plans. Its value is read only when it is asked for.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, id) = (Page::new(visit, "API keys"), visit.name("id"));
    if id.is_empty() {
        return list(page).await;
    }
    let key = KEYS.fill(&mut page, fields()).await?.unwrap_or_default();
    let value =
        Form::new("value", "Show value", GET).with(json!({"apiKey": id, "includeValue": true}));
    let value = value.about("Callers send this value in the x-api-key header.");
    page.inline("Value", value.show(|_, key| view::copyable(key.str("value"))));
    rotation(&mut page, id, &key);
    let is_open = visit.query("do") == "join";
    let all = if is_open { visit.options(PLANS, "id", "name").await } else { Vec::new() };
    let join = Form::new("join", "Add to usage plan", JOIN)
        .with(json!({"keyId": id, "keyType": "API_KEY"}))
        .fields(vec![Choice.of("usagePlanId", "Usage plan").required().options(all)]);
    let usage = format!("/plans/{{id}}/usage?key={}", text::encoded(id));
    let columns = [
        Link("Usage plan", "name", &usage),
        Figure("Quota", "quota/limit"),
        Text("Period", "quota/period"),
        COUNTS,
    ];
    let plans = visit.all_with(PLANS, json!({"keyId": id})).await;
    let advice = "This key is not in a usage plan. Add it to one to grant access to a stage.";
    let table = plans.map(|all| view::table(visit, &columns, &all, advice));
    page.part("Usage plans", vec![join], table);
    tags::add(&mut page, "/apikeys/{id}", TagHolder::ApiKey, &key);
    Ok(page)
}

/// Adds the forms that give a key a new value, and that end the grace period of its old values.
fn rotation(page: &mut Page<'_>, id: &str, key: &Value) {
    let rotate = "turnpike RotateApiKey POST /_turnpike/keys/{id}/rotation \
                  | turnpike keys rotate {id} --grace {graceSeconds}s";
    let grace = Choice.of("graceSeconds", "The old value stops working").required().preset("86400");
    let grace =
        grace.among("0=At once|3600=In an hour|86400=In a day|604800=In a week|2592000=In 30 days");
    let rotate = Form::new("rotate", "Rotate key", rotate).with(json!({"id": id}));
    let rotate = rotate
        .about("The key gets a new value. Both values share its quota, rate limit and usage.")
        .fields(vec![grace])
        .plan(|mut call| {
            call.input["graceSeconds"] = json!(call.input.text("graceSeconds").parse::<u32>().ok());
            Ok(vec![call])
        })
        .show(|_, key| html! { p { "The new value is:" } (view::copyable(key.str("value"))) });
    let mut forms = vec![rotate];
    if !key["graceEndDate"].is_null() {
        let end = "turnpike EndGracePeriod DELETE /_turnpike/keys/{id}/rotation \
                   | turnpike keys revoke {id} --former-values";
        let end = Form::new("grace", "End grace period", end).with(json!({"id": id}));
        forms.push(end.about("Requests with an old value fail from now on."));
    }
    let stamp = |member: &str| key[member].as_i64().map(view::stamp);
    let state = html! {
        p {
            @match stamp("rotationDate") {
                Some(time) => { "The key was last rotated at " (time) "." }
                None => "The key has its first value.",
            }
            @if let Some(end) = stamp("graceEndDate") { " An old value works until " (end) "." }
        }
    };
    page.card("Rotation", forms, state);
}

async fn list(mut page: Page<'_>) -> Result<Page<'_>> {
    let visit = page.visit;
    let asked =
        json!({"limit": view::ROWS, "name": visit.query("q"), "position": visit.query("from")});
    let found = visit.call(LIST, asked).await?;
    let columns = [&[Link("Name", "name", "./{id}")], KEYS.columns].concat();
    let filters: [view::Filter<'_>; 1] = [("q", "Name starts with", &[])];
    page.paged(&filters, &columns, found.list("item"), KEYS.advice, found.str("position"));
    let import = "apigateway ImportApiKeys POST /apikeys?mode=import&format={format} @body";
    let file = Document
        .of("body", "CSV")
        .written_in("text")
        .required()
        .preset("Name,Key,Description,Enabled,UsagePlanIds\n");
    let import = Form::new("import", "Import API keys", import).with(json!({"format": "csv"}));
    page.action(import.fields(vec![file]).show(|_, answer| {
        html! {
            p.note.good { "Keys imported: " (answer.list("ids").len()) }
            @for warning in answer.list("warnings") { p.note.warn { (view::sentence(warning)) } }
        }
    }));
    page.primary(creation(visit).await);
    Ok(page)
}

/// The form that creates a key, and optionally adds it to a usage plan.
async fn creation(visit: &Visit) -> Form {
    let is_open = visit.query("do") == "create";
    let plans = if is_open { visit.options(PLANS, "id", "name").await } else { Vec::new() };
    let plan = Choice.of("usagePlanId", "Usage plan").among("=None").options(plans);
    let plan = plan.hint("A key can call only the stages of its usage plans.");
    KEYS.creation(fields()).fields(vec![plan]).plan(|mut call| {
        let plan = take(&mut call.input, "usagePlanId");
        let join = Call::new(JOIN, json!({"usagePlanId": plan, "keyType": "API_KEY"}));
        let join = plan.is_string().then(|| join.after("keyId", "{id}"));
        Ok([call].into_iter().chain(join).collect())
    })
}
