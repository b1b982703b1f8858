//! Change sets: previews of a stack's update.

use super::{forms, operation, tabs};
use crate::pages::prelude::*;

const LIST: &str = "/stacks/{StackName}/change-sets";

/// Adds the change sets that have not been executed.
pub(super) async fn add_list(page: &mut Page<'_>, stack: &Value) -> Result<()> {
    let visit = page.visit;
    let all = visit.all(&operation("ListChangeSets")).await?;
    let columns = [
        Link("Name", "ChangeSetName", "./{ChangeSetName}"),
        Badge("Status", "ExecutionStatus"),
        Text("Description", "Description"),
        Time("Created", "CreationTime"),
    ];
    let kind = if stack["StackStatus"] == "REVIEW_IN_PROGRESS" { "CREATE" } else { "UPDATE" };
    let create = Form::new("change", "Create change set", &operation("CreateChangeSet"))
        .with(json!({"ChangeSetType": kind}))
        .fields(vec![
            Line.of("ChangeSetName", "Change set name").required(),
            Line.of("Description", "Description"),
        ]);
    let create = forms::revision(visit, create, stack).await.then("./{ChangeSetName}");
    let advice = "No change sets. Create one to preview an update before you apply it.";
    page.card("Change sets", vec![create], view::list(visit, &columns, all, advice));
    Ok(())
}

/// One change set with its changes.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let of_set = |name: &str| format!("{} {{ChangeSetName}}", operation(name));
    let set =
        visit.call(&of_set("DescribeChangeSet"), json!({"IncludePropertyValues": true})).await?;
    let (name, stack) = (set.str("ChangeSetName"), set.str("StackName"));
    let mut page = Page::new(visit, name)
        .below("Stacks", "/stacks")
        .below(stack, "/stacks/{StackName}")
        .below("Change sets", LIST);
    page.action(Form::delete("change set", name, &of_set("DeleteChangeSet")));
    if set["ExecutionStatus"] == "AVAILABLE" {
        let execute = Form::new("execute", "Execute change set", &of_set("ExecuteChangeSet"))
            .about("Applies the changes to the stack's resources.");
        page.primary(execute.reporting("Change set started.").then("/stacks/{StackName}/events"));
    }
    page.plain(view::facts(&[
        ("Status", view::badge(set.str("ExecutionStatus"))),
        ("Reason", tabs::reason(&set["StatusReason"])),
        ("Description", short(set.str("Description"))),
        ("Created", view::time(&set["CreationTime"])),
    ]));
    let columns = [
        Text("Logical ID", "ResourceChange/LogicalResourceId"),
        Badge("Action", "ResourceChange/Action"),
        Text("Type", "ResourceChange/ResourceType"),
        Shown("Replacement", "ResourceChange/Replacement", replacement),
        Shown("Changed properties", "ResourceChange/Details", properties),
    ];
    let changes = view::list(visit, &columns, set.list("Changes").to_vec(), "No resource changes.");
    page.card("Changes", Vec::new(), changes);
    let columns = [
        Text("Logical ID", "resource"),
        Text("Path", "Path"),
        Shown("Before", "BeforeValue", view::sentence),
        Shown("After", "AfterValue", view::sentence),
    ];
    page.table("Changed values", Vec::new(), &columns, &values(&set), "No values change.");
    tabs::parameters(&mut page, &set);
    Ok(page)
}

/// One row for each value that changes in a modified resource.
fn values(set: &Value) -> Vec<Value> {
    let mut rows = Vec::new();
    for change in set.list("Changes").iter().map(|it| &it["ResourceChange"]) {
        let targets = change.list("Details").iter().map(|it| &it["Target"]);
        for mut row in targets.filter(|it| it["Path"].is_string()).cloned() {
            row["resource"] = change["LogicalResourceId"].clone();
            rows.push(row);
        }
    }
    // Each cause of a change repeats its target.
    rows.dedup();
    rows
}

fn replacement(replacement: &Value) -> Markup {
    match replacement.str("") {
        "True" => html! { span.badge.bad { "Yes" } },
        "Conditional" => html! { span.badge.warn { "Possibly" } },
        "False" => short("No"),
        _ => short(""),
    }
}

fn properties(details: &Value) -> Markup {
    let targets = details.list("").iter().map(|it| &it["Target"]);
    let names = targets.map(|it| it["Name"].as_str().unwrap_or(it.str("Attribute")));
    let mut names: Vec<_> = names.collect();
    names.dedup();
    short(&names.join(", "))
}
