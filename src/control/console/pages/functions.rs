//! Functions: their code, test, logs, metrics and configuration.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;

use super::metrics::{self, Graph};
use super::prelude::*;
use super::{backend, function_code, logs, no_page};

const TABS: [(&str, &str); 6] = [
    ("Code", ""),
    ("Test", "/test"),
    ("Logs", "/logs"),
    ("Metrics", "/metrics"),
    ("Configuration", "/configuration"),
    ("Versions", "/versions"),
];
const GRAPHS: [Graph; 3] = [
    ("Invocations", &[("Invocations", "Invocations", "Sum")]),
    ("Failures", &[("Throttles", "Throttles", "Sum"), ("Errors", "Errors", "Sum")]),
    ("Duration (ms)", &[("Median", "Duration", "p50"), ("p99", "Duration", "p99")]),
];

const DISABLED: &str = "Functions are disabled on this node. To run Lambda functions in the \
    cluster, start the nodes with “--functions on”. HTTP backends do not need this setting.";

fn operation(line: &str) -> String {
    format!("lambda {}", line.replace('~', "/2015-03-31/functions/{FunctionName}"))
}

/// All of them.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Functions");
    let columns = [
        Link("Name", "FunctionName", "./{FunctionName}"),
        Text("Runtime", "Runtime"),
        Text("Description", "Description"),
        Time("Last modified", "LastModified"),
    ];
    let advice = "No functions yet. Create one, edit its code here, and use it as an integration.";
    match visit.all(backend::FUNCTIONS).await {
        Err(failure) if failure.is_disabled() => page.plain(view::empty(DISABLED)),
        all => {
            page.list(&columns, all?, advice);
            page.primary(function_code::creation(visit));
        }
    }
    Ok(page)
}

/// The tab of one that the path names.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let function = visit.get(&operation("GetFunctionConfiguration GET ~/configuration")).await?;
    let name = function.str("FunctionName");
    let mut page = Page::new(visit, name).below("Functions", "/functions");
    page.tabs("/functions/{FunctionName}", &TABS);
    page.action(
        Form::delete("function", name, &operation("DeleteFunction DELETE ~")).then("/functions"),
    );
    page.is_live = matches!(visit.name("part"), "logs" | "metrics");
    match visit.name("part") {
        "" => function_code::add(&mut page, &function).await,
        "test" => page.inline("Test event", test()),
        "logs" => page.plain(logs::events(visit, function.str("LoggingConfig/LogGroup")).await),
        "metrics" => page.plain(
            metrics::charts(visit, "AWS/Lambda", &[json!({"FunctionName": name})], &GRAPHS).await?,
        ),
        "configuration" => configuration(&mut page, &function).await,
        "versions" => versions(&mut page).await?,
        _ => return Err(no_page()),
    }
    Ok(page)
}

fn test() -> Form {
    let line =
        "Invoke POST ~/invocations x-amz-log-type:{LogType} @Payload | aws lambda invoke out.json";
    let form = Form::new("test", "Invoke", &operation(line)).with(json!({"LogType": "Tail"}));
    form.fields(vec![Code.of("Payload", "Event").required().preset("{}")]).show(|_, answer| {
        let log = BASE64.decode(answer.str("LogResult")).unwrap_or_default();
        let result = if answer["FunctionError"].is_null() { "OK" } else { "failed" };
        view::facts(&[
            ("Result", view::badge(result)),
            ("Response", view::block(&text::pretty(answer.str("Payload")))),
            ("Log", view::block(&String::from_utf8_lossy(&log))),
        ])
    })
}

async fn configuration(page: &mut Page<'_>, function: &Value) {
    let visit = page.visit;
    let update = operation("UpdateFunctionConfiguration PUT ~/configuration");
    let edit = Form::new("edit", "Edit configuration", &update).editing(function).fields(vec![
        Line.of("Description", "Description"),
        Line.of("Runtime", "Runtime").required(),
        Line.of("Handler", "Handler").required(),
        Number.of("MemorySize", "Memory (MB)").required(),
        Number.of("Timeout", "Timeout (s)").required(),
        Line.of("Role", "Execution role").required(),
        Pairs.of("Environment/Variables", "Environment variables"),
    ]);
    page.settings("Configuration", edit);
    let add = Form::new("permit", "Add permission", backend::PERMIT).fields(vec![
        Line.of("StatementId", "Statement ID").required(),
        Line.of("Principal", "Principal").required().preset("apigateway.amazonaws.com"),
        Line.of("SourceArn", "Source ARN").preset(visit.host.site().arn("execute-api", "*")),
    ]);
    let delete = operation("RemovePermission DELETE ~/policy/{StatementId}");
    let remove = Form::new("remove", "Remove permission", &delete);
    page.offer(remove.with(json!({"StatementId": visit.on()})).confirm(visit.name("FunctionName")));
    let columns = [
        Id("Statement", "Sid"),
        Id("Principal", "Principal"),
        Id("Source", "Condition/ArnLike/AWS:SourceArn"),
        Act("Remove", "Sid", "remove"),
    ];
    let table = visit.find(&operation("GetPolicy GET ~/policy")).await.map(|found| {
        let policy: Value = found.str("Policy").parse().unwrap_or_default();
        view::table(
            visit,
            &columns,
            policy.list("Statement"),
            "No API can invoke this function yet.",
        )
    });
    page.part("Permissions", vec![add.with(json!({"Action": "lambda:InvokeFunction"}))], table);
}

async fn versions(page: &mut Page<'_>) -> Result<()> {
    let visit = page.visit;
    let all = visit.all(&operation("ListVersionsByFunction GET ~/versions")).await?;
    let publish =
        Form::new("publish", "Publish version", &operation("PublishVersion POST ~/versions"));
    let columns = [
        Text("Version", "Version"),
        Text("Description", "Description"),
        Time("Last modified", "LastModified"),
    ];
    let publish = publish.fields(vec![Line.of("Description", "Description")]);
    page.table("Versions", vec![publish], &columns, &all, "");
    let numbers = all.iter().rev().map(|it| (it.text("Version"), it.text("Version")));
    let version = Choice.of("FunctionVersion", "Version").options(numbers.collect());
    let aliases = visit.all(&operation("ListAliases GET ~/aliases")).await?;
    if let Some(alias) = aliases.iter().find(|alias| alias["Name"] == visit.on()) {
        let form = |id, title, line| {
            Form::new(id, title, &operation(line)).with(json!({"Name": visit.on()}))
        };
        let edit = form("move", "Edit alias", "UpdateAlias PUT ~/aliases/{Name}");
        page.offer(edit.fields(vec![version.clone()]).editing(alias));
        let delete = form("remove", "Delete alias", "DeleteAlias DELETE ~/aliases/{Name}");
        page.offer(delete.confirm(visit.on()));
    }
    let create = Form::new("alias", "Create alias", &operation("CreateAlias POST ~/aliases"));
    let create = create.fields(vec![Line.of("Name", "Name").required(), version]);
    let columns = [
        Text("Alias", "Name"),
        Text("Version", "FunctionVersion"),
        Act("Edit", "Name", "move"),
        Act("Delete", "Name", "remove"),
    ];
    let advice = "No aliases. Create one to give a version a name.";
    page.table("Aliases", vec![create], &columns, &aliases, advice);
    Ok(())
}
