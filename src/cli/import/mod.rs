//! `turnpike import`: creates or updates an API from an OpenAPI document, after showing the changes.

mod next_steps;

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use serde_json::Value;

use super::endpoint::Admin;
use super::output::{self, Output};
use super::remote::Remote;
use super::rollout_wait::Wait;
pub(super) use next_steps::first_steps;
use turnpike_apigateway::adapter::Repair;
use turnpike_http::client::Destinations;
use turnpike_import::source::Source;
use turnpike_import::{Imported, Options, Plan, backend};
use turnpike_model::json::{items, text};

/// Create or update an API from an OpenAPI document.
///
/// The document can be Swagger 2.0, OpenAPI 3.0 or OpenAPI 3.1, in JSON or YAML. The command repairs
/// what AWS would reject and reports each change. If an API is named after the document's title,
/// the command shows the differences and updates that API. Without --stage, existing stages keep
/// their deployments unless they use auto-deploy.
#[derive(Args)]
pub(super) struct Arguments {
    /// Path or URL of the document. With --route, it is optional.
    #[arg(required_unless_present = "route")]
    file: Option<PathBuf>,
    #[command(flatten)]
    options: Options,
    #[command(flatten)]
    wait: Wait,
    /// Apply the changes without confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    admin: Admin,
    /// Output format.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

pub(super) async fn run(arguments: Arguments) -> anyhow::Result<()> {
    let Arguments { file, options, wait, yes, admin, output } = arguments;
    let source = match &file {
        Some(file) => Source::read(file).await?,
        None => Source::empty(),
    };
    let remote = admin.remote()?;
    let plan = Plan::new(&remote, &options, source).await?;
    plan.notes.iter().for_each(output::mention);
    if output == Output::Table {
        output::say(difference(&plan.planned, plan.known(), &plan.repairs));
        plan.quota_change.iter().for_each(output::say);
    }
    ensure!(
        file.is_some()
            || items(&plan.planned["changes"]).iter().all(|it| it["change"] != "removed"),
        "without a document, this import would remove parts of the API; name its document or all \
         of its routes, or add --mode merge for a REST API"
    );
    // A new API replaces nothing, so the one-command form needs no confirmation for it.
    let is_confirmed = yes || !plan.changes_api() || (plan.known().is_none() && options.adapts());
    ensure!(
        is_confirmed || output::confirm("Apply these changes?")?,
        "the import was canceled; nothing was changed"
    );
    let mut imported = plan.apply(&remote, &options).await?;
    if let Some(url) = options.backend.as_ref().filter(|_| options.stage.is_some())
        && let Some(warning) = backend::check(url, &Destinations::any(), "this machine").await
    {
        output::mention(format!("warning: {warning}"));
    }
    // The output comes first even after a rollback, because a new API key is printed only once.
    let mut waited = Ok(());
    if let Some(published) = imported.published.as_mut().filter(|_| wait.wait) {
        let follow = async |path: &str, deployment: &str, standing: &mut Value| {
            wait.follow(&remote, (path, deployment), standing).await
        };
        waited = published.wait(follow).await;
    }
    match output {
        Output::Json => output::json(&plan.to_json(&imported))?,
        Output::Table => output::say(output::lines(result(&remote, &plan, &imported).await)),
    }
    waited
}

async fn result(remote: &Remote, plan: &Plan, imported: &Imported) -> Vec<String> {
    let id = plan.kind.id(&imported.api);
    let mut lines = vec![match plan.quota_change {
        _ if plan.changes_api() => format!("imported as {id}"),
        Some(_) => "changed the quota".to_owned(),
        None => "nothing to change".to_owned(),
    }];
    if let Some(published) = &imported.published {
        for line in published.lines() {
            lines.push(next_steps::trusting(remote, line).await);
        }
    } else if !plan.unproxied.is_empty() {
        lines.push("these methods have no integration:".to_owned());
        lines.extend(plan.unproxied.iter().map(|method| format!("  {method}")));
        lines.push("to proxy and deploy them, import again with --backend URL --stage NAME".into());
    } else if plan.changes_api() {
        lines.extend(next_steps::of(remote, plan.kind, id, plan.known().is_some()).await);
    }
    lines
}

/// What would change, for people: a line each, with a sign before it.
fn difference(planned: &Value, known: Option<&str>, repairs: &[Repair]) -> String {
    let name = planned["name"].as_str().unwrap_or_default();
    let changes = items(&planned["changes"]);
    let head = match known {
        Some(id) if changes.is_empty() => format!("{name} ({id}) already matches the document"),
        Some(id) => format!("{name} ({id}) changes:"),
        None => format!("{name} is new:"),
    };
    let mut lines = vec![head];
    for change in changes {
        let sign = match change["change"].as_str() {
            Some("added") => '+',
            Some("removed") => '-',
            _ => '~',
        };
        lines.push(format!("  {sign} {} {}", text(&change["kind"]), text(&change["name"])));
    }
    for (sign, list) in [('!', "warnings"), ('i', "importInfo")] {
        lines.extend(items(&planned[list]).iter().map(|it| format!("  {sign} {}", text(it))));
    }
    if !repairs.is_empty() {
        lines.push("adapted the document:".to_owned());
        lines.extend(repairs.iter().map(|it| format!("  * {}: {}", it.place, it.change)));
    }
    output::lines(lines)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn differences_are_readable() {
        let change = |how: &str, name: &str| json!({"change": how, "kind": "method", "name": name});
        let planned = json!({"name": "Pets", "warnings": ["paths./a: odd"], "changes": [
            change("added", "GET /a"), change("changed", "PUT /a"), change("removed", "ANY /b"),
        ]});
        assert_eq!(
            difference(&planned, Some("x1"), &[]),
            "Pets (x1) changes:\n  + method GET /a\n  ~ method PUT /a\n  - method ANY /b\n  ! paths./a: odd"
        );
        let same = json!({"name": "Pets", "changes": []});
        assert_eq!(difference(&same, Some("x1"), &[]), "Pets (x1) already matches the document");
        assert_eq!(difference(&same, None, &[]), "Pets is new:");
    }
}
