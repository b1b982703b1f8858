//! The content of a stack's tabs.

use super::operation;
use crate::pages::links;
use crate::pages::prelude::*;

/// The statuses with which a stack starts an operation.
const STARTS: [&str; 3] = ["CREATE_IN_PROGRESS", "UPDATE_IN_PROGRESS", "DELETE_IN_PROGRESS"];

/// The start of a status reason that is a warning.
const WARNING: &str = "Warning: ";
/// Maximum number of warnings above the tabs. The tab of resources has all of them.
const MAX_WARNINGS: usize = 5;

/// The stack's status and warnings. After a failure, also the event that caused it.
pub(super) async fn status(visit: &Visit, stack: &Value) -> Markup {
    let status = stack.str("StackStatus");
    let events = match status.contains("FAILED") || status.contains("ROLLBACK") {
        true => visit.get(&operation("DescribeStackEvents")).await.unwrap_or_default(),
        false => Value::Null,
    };
    let resources = match stack.str("StackStatusReason").starts_with(WARNING) {
        true => visit.all(&operation("ListStackResources")).await.unwrap_or_default(),
        false => Vec::new(),
    };
    let warned = resources.iter().filter(|it| it.str("ResourceStatusReason").starts_with(WARNING));
    html! {
        p { (view::badge(status)) " " span.muted { (view::sentence(&stack["StackStatusReason"])) } }
        @for resource in warned.take(MAX_WARNINGS) {
            p.note.warn {
                strong { (short(resource.str("LogicalResourceId"))) ". " }
                (view::sentence(&resource["ResourceStatusReason"]))
            }
        }
        @if let Some(event) = first_failure(events.list("StackEvents")) {
            p.note.bad {
                strong { (short(event.str("LogicalResourceId"))) " failed. " }
                (view::sentence(&event["ResourceStatusReason"]))
            }
        }
    }
}

/// The earliest failure of the latest operation. The newest event comes first.
fn first_failure(events: &[Value]) -> Option<&Value> {
    let is_start = |it: &Value| {
        it["PhysicalResourceId"] == it["StackId"] && STARTS.contains(&it.str("ResourceStatus"))
    };
    let latest = events.iter().take_while(|it| !is_start(it));
    latest.filter(|it| it.str("ResourceStatus").ends_with("_FAILED")).last()
}

/// Adds the details, outputs and parameters. The control plane masks `NoEcho` parameters.
pub(super) fn overview(page: &mut Page<'_>, stack: &Value) {
    let mut facts = vec![
        ("Description", short(stack.str("Description"))),
        ("Created", view::time(&stack["CreationTime"])),
        ("Last updated", view::time(&stack["LastUpdatedTime"])),
        ("Role", short(stack.str("RoleARN"))),
    ];
    if let Some(parent) = stack["ParentId"].as_str() {
        let href = page.visit.href_of("/stacks/{ParentId}", stack);
        let parent = json!({"name": parent.split('/').nth(1), "href": href});
        facts.push(("Parent stack", view::named(&parent)));
    }
    facts.push(("Stack ID", view::copyable(stack.str("StackId"))));
    page.card("Details", Vec::new(), view::facts(&facts));
    let columns = [
        Text("Name", "OutputKey"),
        Shown("Value", "OutputValue", |value| view::copyable(value.str(""))),
        Text("Description", "Description"),
        Text("Export name", "ExportName"),
    ];
    page.table("Outputs", Vec::new(), &columns, stack.list("Outputs"), "No outputs.");
    parameters(page, stack);
    let protect = operation("UpdateTerminationProtection");
    let flag = Flag.of("EnableTerminationProtection", "Prevent deletion of this stack");
    let protect = Form::new("protection", "Edit termination protection", &protect);
    if stack["DeletionTime"].is_null() {
        page.settings("Termination protection", protect.fields(vec![flag]).editing(stack));
    }
}

/// Adds the parameters of a stack or a change set.
pub(super) fn parameters(page: &mut Page<'_>, shown: &Value) {
    let columns = [
        Text("Name", "ParameterKey"),
        Shown("Value", "ParameterValue", view::sentence),
        Text("Resolved value", "ResolvedValue"),
    ];
    page.table("Parameters", Vec::new(), &columns, shown.list("Parameters"), "No parameters.");
}

/// Adds the resources, with links to their pages.
pub(super) async fn resources(page: &mut Page<'_>) -> Result<()> {
    let all = page.visit.all(&operation("ListStackResources")).await?;
    let ids: Vec<_> =
        all.iter().map(|it| [it.str("ResourceType"), it.str("PhysicalResourceId")]).collect();
    let linked = all.iter().zip(&ids).map(|(resource, [kind, id])| {
        let exists = resource["ResourceStatus"] != "DELETE_COMPLETE";
        let href = links::href(page.visit, kind, id, &ids).filter(|_| exists);
        let mut row = resource.clone();
        row["physical"] = json!({"name": id, "href": href});
        row
    });
    let columns = [
        Text("Logical ID", "LogicalResourceId"),
        Shown("Physical ID", "physical", view::named),
        Text("Type", "ResourceType"),
        Badge("Status", "ResourceStatus"),
        Shown("Reason", "ResourceStatusReason", reason),
    ];
    let rows = linked.collect();
    page.list(&columns, rows, "No resources. They appear here when the stack creates them.");
    Ok(())
}

/// A status reason, which may be absent.
pub(super) fn reason(reason: &Value) -> Markup {
    if reason.is_null() { short("") } else { view::sentence(reason) }
}

/// Adds the events. The control plane returns them in batches, which the parameter `batch` selects.
pub(super) async fn events(page: &mut Page<'_>) -> Result<()> {
    let (visit, operation) = (page.visit, operation("DescribeStackEvents"));
    let found = visit.call(&operation, visit.given(&[("NextToken", "batch")])).await?;
    let columns = [
        Time("Time", "Timestamp"),
        Text("Logical ID", "LogicalResourceId"),
        Badge("Status", "ResourceStatus"),
        Shown("Reason", "ResourceStatusReason", reason),
    ];
    let listing = view::Listing::new(visit, &columns, found.list("StackEvents").to_vec());
    let batch = |token: &str| visit.with(&[("batch", token), ("from", "")]);
    page.plain(html! {
        (listing.render(&columns, "No events."))
        p.pages {
            @if !visit.query("batch").is_empty() { a.button href=(batch("")) { "Latest events" } }
            @if let Some(next) = found["NextToken"].as_str() {
                a.button href=(batch(next)) { "Older events" }
            }
        }
    });
    Ok(())
}

/// The template as it was submitted, before any transform.
pub(super) async fn original_template(visit: &Visit) -> Result<String> {
    let found = visit.call(&operation("GetTemplate"), json!({"TemplateStage": "Original"})).await?;
    Ok(found.text("TemplateBody"))
}

/// Adds the template, in a read-only editor.
pub(super) async fn template(page: &mut Page<'_>) {
    let shown = original_template(page.visit).await.map(|template| {
        html! {
            textarea.tall readonly aria-label="Template" data-module="editor" data-language="yaml" {
                "\n" (template)
            }
        }
    });
    page.part("Template", Vec::new(), shown);
}

/// Adds the result of the latest drift detection, with the drifted resources first.
pub(super) async fn drift(page: &mut Page<'_>, stack: &Value) -> Result<()> {
    let mut all = page.visit.all(&operation("DescribeStackResourceDrifts")).await?;
    all.sort_by_key(|it| it["StackResourceDriftStatus"] == "IN_SYNC");
    let columns = [
        Text("Logical ID", "LogicalResourceId"),
        Text("Type", "ResourceType"),
        Badge("Status", "StackResourceDriftStatus"),
        Shown("Differences", "PropertyDifferences", differences),
    ];
    let advice = "No results. Choose “Detect drift” to find changes made outside the stack.";
    let content = html! {
        (view::facts(&[
            ("Status", view::badge(stack.str("DriftInformation/StackDriftStatus"))),
            ("Last checked", view::time(stack.at("DriftInformation/LastCheckTimestamp"))),
        ]))
        (view::Listing::new(page.visit, &columns, all).render(&columns, advice))
    };
    let detect = Form::new("detect", "Detect drift", &operation("DetectStackDrift"))
        .about("Compares each resource with the properties in the template. Changes no resource.")
        .reporting("Drift detection finished.");
    page.card("Drift", vec![detect], content);
    Ok(())
}

fn differences(all: &Value) -> Markup {
    html! {
        @if all.list("").is_empty() { (short("")) }
        @for it in all.list("") {
            div {
                code { (short(it.str("PropertyPath"))) } ": expected "
                code { (short(it.str("ExpectedValue"))) } ", found "
                code { (short(it.str("ActualValue"))) }
            }
        }
    }
}
