//! CloudFormation stacks: the list, and the tabs of one stack.

pub(super) mod change_sets;
mod forms;
mod tabs;

use super::no_page;
use super::prelude::*;

/// The operation that lists the stacks that are not deleted.
pub(super) const LIST: &str = "cloudformation DescribeStacks";
const TABS: [(&str, &str); 6] = [
    ("Overview", ""),
    ("Resources", "/resources"),
    ("Events", "/events"),
    ("Template", "/template"),
    ("Change sets", "/change-sets"),
    ("Drift", "/drift"),
];

/// An operation on the stack that the path names.
fn operation(name: &str) -> String {
    format!("cloudformation {name} {{StackName}}")
}

fn is_in_progress(stack: &Value) -> bool {
    stack.str("StackStatus").ends_with("_IN_PROGRESS")
}

/// The current stacks, or the deleted stacks if the parameter `deleted` is set.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, wants_deleted) =
        (Page::new(visit, "Stacks"), !visit.query("deleted").is_empty());
    let mut all = visit.all("cloudformation ListStacks").await?;
    all.retain(|stack| (stack["StackStatus"] == "DELETE_COMPLETE") == wants_deleted);
    page.is_live = all.iter().any(is_in_progress);
    for stack in &mut all {
        let times = ["DeletionTime", "LastUpdatedTime", "CreationTime"].map(|name| &stack[name]);
        let changed = times.into_iter().find(|it| !it.is_null()).cloned();
        stack["changed"] = changed.into();
    }
    // The name of a deleted stack can be reused, so only its ID identifies it.
    let (link, advice, other, label) = match wants_deleted {
        true => ("./{StackId}", "No deleted stacks.", "", "Show current stacks"),
        false => (
            "./{StackName}",
            "No stacks yet. Create one from a CloudFormation or SAM template, or deploy with the \
             CDK, the SAM CLI or the Serverless Framework.",
            "true",
            "Show deleted stacks",
        ),
    };
    let columns = [
        Link("Name", "StackName", link),
        Badge("Status", "StackStatus"),
        Text("Description", "TemplateDescription"),
        Time("Last change", "changed"),
    ];
    page.list(&columns, all, advice);
    let other = visit.with(&[("deleted", other), ("from", "")]);
    page.buttons.push(html! { a.button href=(other) { (label) } });
    page.primary(forms::creation());
    Ok(page)
}

/// The stack that the path names, and a page with its tabs.
async fn open(visit: &Visit) -> Result<(Value, Page<'_>)> {
    // CloudFormation reports a missing stack as a validation error.
    let missing = |it: Failure| if it.status == 400 { Failure { status: 404, ..it } } else { it };
    let stack = visit.get(&operation("DescribeStacks")).await.map_err(missing)?;
    let stack = stack.at("Stacks/0").clone();
    let mut page = Page::new(visit, stack.str("StackName")).below("Stacks", "/stacks");
    page.tabs("/stacks/{StackName}", &TABS);
    Ok((stack, page))
}

/// The tab that the path names. The page is live during an operation.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (stack, mut page) = open(visit).await?;
    page.is_live = is_in_progress(&stack) && visit.name("part") != "template";
    page.parts.push(tabs::status(visit, &stack).await);
    forms::add_actions(&mut page, &stack).await;
    match visit.name("part") {
        "" => tabs::overview(&mut page, &stack),
        "resources" => tabs::resources(&mut page).await?,
        "events" => tabs::events(&mut page).await?,
        "template" => tabs::template(&mut page).await,
        "change-sets" => change_sets::add_list(&mut page, &stack).await?,
        "drift" => tabs::drift(&mut page, &stack).await?,
        _ => return Err(no_page()),
    }
    Ok(page)
}
