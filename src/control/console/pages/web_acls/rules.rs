//! The rules of a web ACL or a rule group: forms for the common ones, and JSON for all.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;

use turnpike_model::waf::Kind;

use super::resource::{Resource, variant, visibility, with_variant};
use crate::pages::prelude::*;

/// The distance between the priorities of appended rules, which leaves room for others.
const PRIORITY_STEP: f64 = 10.0;
const OWN_PATTERNS: &str = "Managed rule groups have AWS's names and labels, but Turnpike's own \
    patterns. They may block other requests than at AWS, so start with Count.";
/// The choices for a rule that references a group.
const OVERRIDES: &str = "Count|None=From the group";

/// Adds the table of rules, in the order of their evaluation.
pub(super) async fn add(page: &mut Page<'_>, resource: &Resource) {
    let (visit, rules) = (page.visit, resource.shown.list("Rules"));
    let mut rows: Vec<_> = rules.iter().map(|rule| row(resource, rule)).collect();
    rows.sort_by_key(|row| row["priority"].as_u64());
    let columns = [
        Figure("Priority", "priority"),
        Text("Rule", "name"),
        Text("Matches", "statement"),
        Shown("Action", "action", |it| match it.as_str() {
            Some(action) => view::badge(action),
            None => html! { span.badge.bad { "Not enforced" } },
        }),
        Act("Change action", "name", "action"),
        Act("Remove", "name", "remove"),
    ];
    if let Some(rule) = rules.iter().find(|rule| rule["Name"] == visit.on()) {
        offer_for(page, resource, rule);
    }
    let mut forms = vec![rate_limit(resource), ip_set_rule(visit, resource).await];
    forms.extend((resource.kind.kind == Kind::WebAcl).then(|| managed_group(resource)));
    forms.push(as_json(resource));
    if !resource.versions.is_null() {
        page.parts.push(html! { div.note { (OWN_PATTERNS) } });
    }
    let advice = "No rules. Add a rate limit or an IP set rule, or write any rule as JSON.";
    page.table("Rules", forms, &columns, &rows, advice);
}

fn row(resource: &Resource, rule: &Value) -> Value {
    let (name, action) = (&rule["Name"], variant(&rule["Action"]));
    let is_enforced = resource.unenforced.iter().all(|it| it["Rule"] != *name);
    let shown = match (action, variant(&rule["OverrideAction"])) {
        ("", "None") => "From the group",
        ("", other) | (other, _) => other,
    };
    let version = resource.versions[rule.str("Name")].as_str().map(|it| format!(", {it}"));
    json!({
        "priority": rule["Priority"],
        "name": name,
        "statement": summary(&rule["Statement"]) + &version.unwrap_or_default(),
        "action": is_enforced.then_some(shown),
    })
}

/// A statement in a few words.
fn summary(statement: &Value) -> String {
    let kind = variant(statement);
    let it = &statement[kind];
    let referenced = it.str("ARN").split('/').nth(2).unwrap_or_default();
    match kind {
        "RateBasedStatement" => format!(
            "More than {} {}requests in {} s, by {}",
            it["Limit"],
            if it["ScopeDownStatement"].is_null() { "" } else { "selected " },
            it["EvaluationWindowSec"].as_u64().unwrap_or(300),
            it.str("AggregateKeyType"),
        ),
        "ByteMatchStatement" => format!(
            "{} {} “{}”",
            variant(&it["FieldToMatch"]),
            it.str("PositionalConstraint"),
            String::from_utf8_lossy(&STANDARD.decode(it.str("SearchString")).unwrap_or_default()),
        ),
        "IPSetReferenceStatement" => format!("IP set {referenced}"),
        "RegexPatternSetReferenceStatement" => format!("Regex pattern set {referenced}"),
        "RuleGroupReferenceStatement" => format!("Rule group {referenced}"),
        "ManagedRuleGroupStatement" => format!("Managed rule group {}", it.str("Name")),
        other => other.to_owned(),
    }
}

/// Adds the forms of the rule that the address names.
fn offer_for(page: &mut Page<'_>, resource: &Resource, rule: &Value) {
    let name = rule["Name"].clone();
    let remove = resource.form("remove", "Remove rule", move |all, _| {
        all["Rules"] = all.list("Rules").iter().filter(|it| it["Name"] != name).cloned().collect();
        Ok(())
    });
    page.offer(remove.confirm(rule.str("Name")));
    let name = rule["Name"].clone();
    let member = action_member(&rule["Statement"]);
    let change = resource.form("action", "Change action", move |all, input| {
        let rules = all["Rules"].as_array_mut().into_iter().flatten();
        for rule in rules.filter(|it| it["Name"] == name) {
            rule[member] = with_variant(&rule[member], input.str("Action"));
        }
        Ok(())
    });
    let about = "A new action starts without a custom response and without inserted headers.";
    let options = if member == "Action" { "Count|Block|Allow" } else { OVERRIDES };
    let action = action(options).preset(variant(&rule[member]));
    page.offer(change.about(about).fields(vec![action]));
}

fn action_member(statement: &Value) -> &'static str {
    if variant(statement).contains("RuleGroup") { "OverrideAction" } else { "Action" }
}

fn action(options: &str) -> Field {
    let hint = "Count only records a match. Use it to test a rule before it blocks requests.";
    Choice.of("Action", "Action").hint(hint).among(options)
}

/// A form that adds a rule, whose `statement` follows from the `fields`.
fn addition(
    resource: &Resource,
    (id, title): (&str, &str),
    fields: Vec<Field>,
    statement: fn(&Value) -> Value,
) -> Form {
    let taken = resource.shown.list("Rules").iter().map(|rule| rule.number("Priority"));
    let next = (taken.fold(0.0, f64::max) + PRIORITY_STEP) as u64;
    let form = resource.form(id, title, move |all, input| {
        let statement = statement(&input);
        let rule = json!({
            "Name": input.str("Name"),
            "Priority": input["Priority"],
            "Statement": statement,
            action_member(&statement): {input.str("Action"): {}},
            "VisibilityConfig": visibility(input.str("Name")),
        });
        all["Rules"] = [all.list("Rules"), &[rule]].concat().into();
        Ok(())
    });
    let priority = Number.of("Priority", "Priority").hint("Rules with lower numbers run first.");
    let form = form.fields(vec![Line.of("Name", "Rule name").required()]).fields(fields);
    form.fields(vec![priority.required().preset(next)])
}

fn rate_limit(resource: &Resource) -> Form {
    let fields = vec![
        Number.of("Limit", "Requests per address").hint("At least 10.").required().preset(1000),
        Choice
            .of("Window", "Within")
            .among("300=5 minutes|60=1 minute|120=2 minutes|600=10 minutes"),
        action("Block|Count"),
    ];
    let form = addition(resource, ("rate", "Add rate limit"), fields, |input| {
        let window = input.str("Window").parse::<u64>().unwrap_or_default();
        json!({"RateBasedStatement": {
            "Limit": input["Limit"], "EvaluationWindowSec": window, "AggregateKeyType": "IP",
        }})
    });
    form.about(
        "Behind a load balancer, all callers share its address unless it is a trusted proxy.",
    )
}

async fn ip_set_rule(visit: &Visit, resource: &Resource) -> Form {
    let sets = match visit.query("do") {
        "addresses" => visit.options("wafv2 ListIPSets", "ARN", "Name").await,
        _ => Options::new(),
    };
    let set = if sets.is_empty() {
        Line.of("ARN", "IP set ARN").hint("No IP sets are listed. Create one under “IP sets”.")
    } else {
        Choice.of("ARN", "IP set").options(sets)
    };
    let fields = vec![set.required(), action("Block|Count|Allow")];
    let statement = |input: &Value| json!({"IPSetReferenceStatement": {"ARN": input["ARN"]}});
    addition(resource, ("addresses", "Add IP set rule"), fields, statement)
}

fn managed_group(resource: &Resource) -> Form {
    let groups = "Common=Core rule set|KnownBadInputs=Known bad inputs|SQLi=SQL databases|\
                  AdminProtection=Admin protection";
    let fields = vec![Choice.of("Group", "Group").among(groups), action(OVERRIDES)];
    let form = addition(resource, ("managed", "Add managed rule group"), fields, |input| {
        let name = format!("AWSManagedRules{}RuleSet", input.str("Group"));
        json!({"ManagedRuleGroupStatement": {"VendorName": "AWS", "Name": name}})
    });
    form.about(OWN_PATTERNS)
}

fn as_json(resource: &Resource) -> Form {
    let form = resource.form("json", "Edit as JSON", |all, mut input| {
        *all = take(&mut input, "Definition");
        let wrong = || Failure::invalid("“Definition” must be a JSON object.");
        all.is_object().then_some(()).ok_or_else(wrong)
    });
    let hint = "The members of the update call, as in WAFv2's API. Each SearchString is in base64.";
    let field = Object.of("Definition", "Definition").hint(hint).required();
    let form = form.fields(vec![field]).editing(&json!({"Definition": resource.definition()}));
    form.reporting("Definition updated.")
}
