//! What policies would say about calls that nobody makes.

use crate::pages::prelude::*;

/// The form, for the identity that the parameter `who` names.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = super::page(visit, "Policy simulator");
    let mut who = Choice
        .of("PolicySourceArn", "User, group or role")
        .among("=None (test only the policy below)");
    for operation in ["iam ListUsers", "iam ListGroups", "iam ListRoles"] {
        who = who.options(visit.options(operation, "Arn", "Arn").await);
    }
    let apis = visit.host.site().gateway_arn("/restapis");
    let form = Form::new("simulate", "Simulate", "iam SimulatePrincipalPolicy").fields(vec![
        who.preset(visit.query("who")),
        Lines.of("ActionNames", "Actions").required().preset(["apigateway:GET", "apigateway:POST"]),
        Lines.of("ResourceArns", "Resources").preset([apis]),
        Pairs.of("ContextEntries", "Condition keys").hint("Such as aws:SourceIp."),
        Code.of("PolicyInputList", "Additional policy to test"),
    ]);
    page.inline("Test permissions", form.reading().plan(plan).show(decisions));
    Ok(page)
}

fn plan(mut call: Call) -> Result<Vec<Call>> {
    if let Some(policy) = call.input.get_mut("PolicyInputList") {
        *policy = json!([policy]);
    }
    if let Some(keys) = call.input.get_mut("ContextEntries") {
        let entry = |(name, value)| {
            json!({
                "ContextKeyName": name,
                "ContextKeyValues": [value],
                "ContextKeyType": "string",
            })
        };
        *keys = keys.entries("").into_iter().map(entry).collect();
    }
    if call.input["PolicySourceArn"].is_null() {
        if call.input.get("PolicyInputList").is_none() {
            return Err(Failure::invalid("Select a user, group or role, or enter a policy."));
        }
        call.operation = "iam SimulateCustomPolicy".to_owned();
    }
    Ok(vec![call])
}

fn decisions(_: &Call, answer: &Value) -> Markup {
    html! {
        ul.steps { @for it in answer.list("EvaluationResults") { li {
            (view::badge(it.str("EvalDecision"))) " " code { (short(it.str("EvalActionName"))) }
            " on " code { (short(it.str("EvalResourceName"))) }
            @match it.at("MatchedStatements/0/SourcePolicyId").as_str() {
                Some(policy) => { ", matched by " (short(policy)) }
                None => ": no policy allows it",
            }
        } } }
        @if answer["IsTruncated"] == true {
            p.note.warn { "Only the first 100 results are shown." }
        }
    }
}
