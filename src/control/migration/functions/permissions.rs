//! The resource-based policies of functions, versions and aliases.

use anyhow::Result;
use serde_json::{Value, json};

use super::iam;
use super::lambda::{LAMBDA, path, qualified};
use crate::item::Item;
use crate::report::Level;
use crate::run::Run;
use crate::side::{Side, found};
use turnpike_mapping::query::encoded;
use turnpike_model::json::{items, members, text};

const KIND: &str = "function policy";
/// The conditions that `AddPermission` can express, with its members.
const CONDITIONS: [(&str, &str); 6] = [
    ("ArnLike aws:SourceArn", "SourceArn"),
    ("StringEquals aws:SourceAccount", "SourceAccount"),
    ("StringEquals aws:PrincipalOrgID", "PrincipalOrgID"),
    ("StringEquals lambda:EventSourceToken", "EventSourceToken"),
    ("StringEquals lambda:FunctionUrlAuthType", "FunctionUrlAuthType"),
    ("Bool lambda:InvokedViaFunctionUrl", "InvokedViaFunctionUrl"),
];

/// Copies a policy. The qualifiers are the source's and the cluster's, or empty for the function.
pub(super) async fn copy(run: &Run<'_>, name: &str, [from, to]: [&str; 2]) -> Result<()> {
    let id = [name, from].join(":").trim_end_matches(':').to_owned();
    let about = Item::about(KIND, &id, "");
    let both =
        async { Ok((read(run.source, name, from).await?, read(run.target, name, to).await?)) };
    let Some(((mut source, others), (target, _))) = run.read(&about, both.await)? else {
        return Ok(());
    };
    if !others.is_empty() {
        let message =
            "The policy did not move, because AddPermission can't express some statements.";
        about.report_all(Level::Warning, message, others, "Add the permissions in the cluster.");
        run.add_findings(&about);
        return Ok(());
    }
    source.as_object_mut().into_iter().flatten().for_each(|(_, statement)| rename(run, statement));
    let target = Some(target).filter(|it| *it != json!({}));
    let is_copy = target.is_some() && run.records.get(&about.record_name()).is_some();
    if source != json!({}) || is_copy {
        let item = Item::new(KIND, &id, "", source, target);
        run.sync(&item, async || write(run, &item, name, to).await).await?;
    }
    Ok(())
}

/// Reads the statements as inputs of `AddPermission` by their IDs, and the IDs of all others.
async fn read(side: &Side, name: &str, qualifier: &str) -> Result<(Value, Vec<String>)> {
    let target = path(name, &format!("/policy{}", qualified(qualifier)));
    let found = found(side.get(LAMBDA, &target).await)?.unwrap_or_default();
    let policy: Value = serde_json::from_str(text(&found["Policy"])).unwrap_or_default();
    let (mut all, mut others) = (json!({}), Vec::new());
    for statement in items(&policy["Statement"]) {
        let id = text(&statement["Sid"]);
        match input(statement) {
            Some(input) => all[id] = input,
            None => others.push(id.to_owned()),
        }
    }
    Ok((all, others))
}

/// The input that creates a statement. `None` if any part would be lost, which could allow more.
fn input(statement: &Value) -> Option<Value> {
    let principal = match members(&statement["Principal"]).collect::<Vec<_>>()[..] {
        [(_, only)] => only.as_str()?,
        _ => statement["Principal"].as_str()?,
    };
    let mut input = json!({"Action": statement["Action"].as_str()?, "Principal": principal});
    for (operator, keys) in members(&statement["Condition"]) {
        for (key, value) in members(keys) {
            let (condition, value) = (format!("{operator} {key}"), value.as_str()?);
            let (_, member) =
                CONDITIONS.iter().find(|(it, _)| it.eq_ignore_ascii_case(&condition))?;
            input[member] = if operator == "Bool" {
                (value == "true").then_some(true)?.into()
            } else {
                value.into()
            };
        }
    }
    (statement["Effect"] == "Allow" && !text(&statement["Sid"]).is_empty()).then_some(input)
}

fn rename(run: &Run<'_>, input: &mut Value) {
    input["Principal"] = iam::renamed(run, text(&input["Principal"])).into();
    run.renames.apply(input);
    if input["SourceAccount"] == run.from.id {
        input["SourceAccount"] = run.to.id.as_str().into();
    }
}

async fn write(run: &Run<'_>, item: &Item, name: &str, qualifier: &str) -> Result<Value> {
    let (query, present) = (qualified(qualifier), item.target.clone().unwrap_or_default());
    for (id, _) in members(&present).filter(|(id, it)| item.source[id] != **it) {
        let target = path(name, &format!("/policy/{}{query}", encoded(id)));
        run.target.call(LAMBDA, "DELETE", &target, &Value::Null).await?;
    }
    for (id, input) in members(&item.source).filter(|(id, it)| present[id] != **it) {
        let (target, mut input) = (path(name, &format!("/policy{query}")), input.clone());
        input["StatementId"] = id.as_str().into();
        item.check(
            &format!("The statement {id}"),
            run.target.call(LAMBDA, "POST", &target, &input).await,
        )?;
    }
    Ok(read(run.target, name, qualifier).await?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_never_loses_a_restriction() {
        for (member, value, moves) in [
            ("Condition", json!({"ArnLike": {"AWS:SourceArn": "a"}}), true),
            ("Condition", json!({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}), false),
            ("Condition", json!({"ArnNotLike": {"AWS:SourceArn": "a"}}), false),
            ("Condition", json!({"Bool": {"lambda:InvokedViaFunctionUrl": "false"}}), false),
            ("Principal", json!({"AWS": ["a", "b"]}), false),
            ("Effect", json!("Deny"), false),
        ] {
            let mut statement =
                json!({"Sid": "s", "Effect": "Allow", "Principal": "*", "Action": "a"});
            statement[member] = value;
            assert_eq!(input(&statement).is_some(), moves, "{statement}");
        }
    }
}
