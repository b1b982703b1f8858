//! Usage plans, their stages, and what their keys have used.

use turnpike_model::http::RestFeature;
use turnpike_model::rest::Measure;
use turnpike_model::tags::TagHolder;

use super::prelude::*;
use super::{api, apis, keys, tags};
use crate::view::DAY;
use crate::view::chart::Chart;

/// Number of days of which usage is shown.
const DAYS: i64 = 30;
const UPDATE: &str = "apigateway UpdateUsagePlan PATCH /usageplans/{usagePlanId}";
const TABS: [(&str, &str); 2] = [("Settings", ""), ("Keys and usage", "/usage")];

const PLANS: Collection<'_> = Collection {
    noun: "usage plan",
    kind: "UsagePlan",
    path: "/usageplans/{usagePlanId}",
    id: "id",
    name: ("Name", "name"),
    columns: &[
        Id("ID", "id"),
        Figure("Rate", "throttle/rateLimit"),
        Figure("Burst", "throttle/burstLimit"),
        Figure("Quota", "quota/limit"),
        Text("Period", "quota/period"),
        keys::COUNTS,
    ],
    advice: "No usage plans yet. Create one to give API keys access to stages, with rate limits \
        and quotas.",
};

/// All of them, or one with its stages.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Usage plans");
    let fields = vec![
        Line.of("name", "Name").required(),
        Line.of("description", "Description"),
        Number.of("throttle/rateLimit", "Rate (requests per second)").removing("/throttle"),
        Number.of("throttle/burstLimit", "Burst (requests)"),
        Choice
            .of("quota/period", "Quota")
            .among("=None|DAY=Daily|WEEK=Weekly|MONTH=Monthly")
            .removing("/quota"),
        Number
            .of("quota/limit", "Requests per period")
            .hint(
                "The maximum number of requests per day, week or month for each key. If the plan \
                 counts units, this is a number of units.",
            )
            .required()
            .when("quota/period", "DAY|WEEK|MONTH"),
    ];
    let Some(plan) = PLANS.fill(&mut page, fields).await? else { return Ok(page) };
    page.tabs(".", &TABS);
    let id = plan.text("id");
    let patch = move |op: &str, stage: &str| {
        let patch = json!({"op": op, "path": "/apiStages", "value": stage});
        json!({"usagePlanId": id, "patchOperations": [patch]})
    };
    let name = |it: &Value| format!("{}:{}", it.str("apiId"), it.str("stage"));
    let remove = Form::new("remove", "Remove stage", UPDATE).with(patch("remove", visit.on()));
    page.offer(remove.confirm(visit.on()));
    let add = Form::new("add", "Add stage", UPDATE).fields(api::stage_fields(visit).await);
    let tagging = tagging(visit).await;
    let add = add.plan(move |call| {
        let tag =
            tagging.iter().filter(|(id, _)| call.input["apiId"] == *id).map(|it| it.1.clone());
        Ok(tag.chain([Call::new(UPDATE, patch("add", &name(&call.input)))]).collect())
    });
    let mut stages = plan.list("apiStages").to_vec();
    stages.iter_mut().for_each(|stage| stage["name"] = name(stage).into());
    apis::name_apis(visit, &mut stages).await;
    let columns = [
        Link("Stage", "stage", "/stages/{apiId}/{stage}"),
        Shown("API", "api", view::named),
        Shown("Method throttling", "throttle", view::pairs),
        Act("Remove", "name", "remove"),
    ];
    let advice = "No stages. Add the stages that this plan's keys can call.";
    page.table("Stages", vec![add], &columns, &stages, advice);
    tags::add(&mut page, "/usageplans/{id}", TagHolder::UsagePlan, &plan);
    Ok(page)
}

/// For each HTTP API that does not accept API keys yet, its ID and the call that enables them.
async fn tagging(visit: &Visit) -> Vec<(String, Call)> {
    let apis = if visit.query("do") == "add" { api::all(visit).await } else { Ok(Vec::new()) };
    let call =
        |api: &Value| api::features::enabling(visit, api.str("id"), api, RestFeature::ApiKeys);
    apis.iter().flatten().filter_map(|api| Some((api.text("id"), call(api)?))).collect()
}

/// A page of a plan's keys, or the one that the parameter `key` names, with their usage, live.
pub(super) async fn usage(visit: &Visit) -> Result<Page<'_>> {
    let plan = visit.get("apigateway GetUsagePlan GET /usageplans/{usagePlanId}").await?;
    let mut page = Page::new(visit, plan.str("name")).below("Usage plans", "/plans").live();
    page.tabs("..", &TABS);
    let start = (visit.host.now() / DAY - DAYS + 1) * DAY;
    let asked = json!({
        "startDate": view::stamp(start)[..10],
        "endDate": view::stamp(start + (DAYS - 1) * DAY)[..10],
        "keyId": visit.query("key"),
        "position": visit.query("from"),
        "limit": view::ROWS,
    });
    let found = visit.call("turnpike GetUsage GET /_turnpike/usage/{usagePlanId}", asked).await?;
    let measure = Measure::of_tags(&plan["tags"]);
    let quantity = text::capitalized(measure.as_str());
    let title = format!("{quantity} per day (keys listed below)");
    let series = vec![(quantity, vec![None; DAYS as usize])];
    let mut chart = Chart { title, start, period: DAY, counts: true, series };
    let mut rows = Vec::new();
    for key in found.list("keys") {
        let used = key.list("days").iter().map(|day| day[0].number(""));
        (0..).zip(used.clone()).for_each(|(day, used)| chart.add(0, start + day * DAY, used));
        let today = &key["days"][DAYS as usize - 1];
        let member = Some(&key["id"]).filter(|_| key["hasLeft"] != true);
        let (id, left) = (&key["id"], member.and(today[1].as_u64()));
        rows.push(json!({
            "id": id, "name": key["name"], "today": today[0], "all": used.sum::<f64>(),
            "left": left, "limited": left.map(|_| id), "withheld": key["withheld"],
            "member": member, "state": if member.is_some() { "" } else { "Left the plan" },
        }));
    }
    let mut columns = vec![
        Link("Key", "name", "/keys/{id}"),
        Link("Key ID", "id", ".?key={id}"),
        Figure("Today", "today"),
        Figure("Last 30 days", "all"),
        Figure("Remaining quota", "left"),
        Act("Set quota", "limited", "quota"),
        Act("Remove", "member", "remove"),
    ];
    if rows.iter().any(|row| row.number("withheld") > 0.0) {
        columns.insert(5, Figure("Of which withheld", "withheld"));
    }
    if rows.iter().any(|row| row["member"].is_null()) {
        columns.insert(2, Text("State", "state"));
    }
    page.parts.extend(view::incomplete(&found));
    page.plain(chart.render());
    let filters: [view::Filter<'_>; 1] = [("key", "Key ID", &[])];
    let advice = "No keys found. Add one to this plan.";
    page.paged(&filters, &columns, &rows, advice, found.str("position"));
    key_forms(&mut page, measure).await;
    Ok(page)
}

async fn key_forms(page: &mut Page<'_>, measure: Measure) {
    let visit = page.visit;
    let of_key = |id, title, line: &str| {
        let operation = line.replace('~', "/usageplans/{usagePlanId}/keys/{keyId}");
        Form::new(id, title, &operation).with(json!({"keyId": visit.on()}))
    };
    let label = match measure {
        Measure::Requests => "Remaining requests in this period",
        Measure::Units => "Remaining units in this period",
    };
    let left = Number.of("remaining", label).required();
    let quota = of_key("quota", "Set quota", "apigateway UpdateUsage PATCH ~/usage");
    page.offer(quota.fields(vec![left]));
    let remove = of_key("remove", "Remove from plan", "apigateway DeleteUsagePlanKey DELETE ~");
    page.offer(remove.confirm(visit.on()));
    let some = visit.call(keys::LIST, json!({"limit": view::ROWS})).await.unwrap_or_default();
    let some = some.list("item").iter().map(|key| (key.text("id"), key.text("name")));
    let key = Line.of("keyId", "Key ID").required().options(some.collect());
    let add = Form::new("add", "Add API key", keys::JOIN).with(json!({"keyType": "API_KEY"}));
    page.primary(add.fields(vec![key]));
}
