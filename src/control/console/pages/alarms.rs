//! CloudWatch's alarms.

use super::metrics;
use super::prelude::*;

const DESCRIBE: &str = "cloudwatch DescribeAlarms";
const TYPES: [&str; 2] = ["MetricAlarm", "CompositeAlarm"];
/// Members that have no field, and that an edit keeps.
const KEPT: [&str; 4] =
    ["AlarmName", "InsufficientDataActions", "Unit", "EvaluateLowSampleCountPercentile"];

/// All of them, live. A new one is for the metric that the parameters name.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Alarms").live();
    let all = visit.all_with(DESCRIBE, json!({"AlarmTypes": TYPES, "MaxRecords": 100})).await?;
    let columns = [
        Link("Name", "AlarmName", "./{AlarmName}"),
        Badge("State", "StateValue"),
        Text("Metric", "MetricName"),
        Figure("Threshold", "Threshold"),
        Time("Last state change", "StateUpdatedTimestamp"),
    ];
    let advice = "No alarms yet. Open a metric under “Metrics” and choose “Create alarm”.";
    page.list(&columns, all, advice);
    let name = vec![Line.of("AlarmName", "Name").required()];
    page.primary(form(visit, "create", "Create alarm", name).then("./{AlarmName}"));
    Ok(page)
}

/// A note with the first alarms that ring, if any does and the person may know.
pub(super) async fn ringing(visit: &Visit) -> Markup {
    let asked = json!({"AlarmTypes": TYPES, "StateValue": "ALARM", "MaxRecords": 5});
    let found = visit.call(DESCRIBE, asked).await.unwrap_or_default();
    html! {
        @for alarm in found.list("MetricAlarms").iter().chain(found.list("CompositeAlarms")) {
            @let href = visit.href_of("/alarms/{AlarmName}", alarm);
            p.note.bad { strong { "In alarm: " } a href=(href) { (short(alarm.str("AlarmName"))) } }
        }
    }
}

/// One with its metric and its history, live.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let name = visit.name("AlarmName");
    let mut page = Page::new(visit, name).below("Alarms", "..").live();
    let mut found =
        visit.all_with(DESCRIBE, json!({"AlarmTypes": TYPES, "AlarmNames": [name]})).await?;
    let mut alarm = found.pop().ok_or_else(|| Failure::new(404, "The alarm does not exist."))?;
    page.action(
        Form::delete("alarm", name, "cloudwatch DeleteAlarms").with(json!({"AlarmNames": [name]})),
    );
    page.plain(html! {
        p { (view::badge(alarm.str("StateValue"))) " " (view::sentence(&alarm["StateReason"])) }
    });
    if alarm["MetricName"].is_string() {
        alarm["Dimensions"] = metrics::dimensions_of(&alarm);
        alarm["Statistic"] = (alarm.text("Statistic") + alarm.str("ExtendedStatistic")).into();
        let [metric, statistic] = ["MetricName", "Statistic"].map(|name| alarm.str(name));
        let (of, series) = ([alarm["Dimensions"].clone()], [(statistic, metric, statistic)]);
        let charts =
            metrics::charts(visit, alarm.str("Namespace"), &of, &[(metric, &series)]).await;
        page.part("Metric", Vec::new(), charts);
        let kept = KEPT.iter().filter_map(|name| Some((*name, alarm.get(name)?.clone())));
        let edit = form(visit, "edit", "Edit alarm", Vec::new());
        page.settings("Condition", edit.with(kept.collect()).editing(&alarm));
    } else {
        page.card("Definition", Vec::new(), view::block(&format!("{alarm:#}")));
    }
    let asked = json!({"AlarmTypes": TYPES, "MaxRecords": view::ROWS});
    let history = visit.call("cloudwatch DescribeAlarmHistory {AlarmName}", asked).await;
    let columns =
        [Time("Time", "Timestamp"), Shown("Description", "HistorySummary", view::sentence)];
    let table =
        |it: Value| view::table(visit, &columns, it.list("AlarmHistoryItems"), "No history.");
    page.part("History", Vec::new(), history.map(table));
    Ok(page)
}

fn form(visit: &Visit, id: &str, title: &str, first: Vec<Field>) -> Form {
    let comparisons = "GreaterThanThreshold=Above|GreaterThanOrEqualToThreshold=At or \
                       above|LessThanThreshold=Below|LessThanOrEqualToThreshold=At or below";
    let missing = "missing=Missing|notBreaching=Not breaching|breaching=Breaching|ignore=Ignored";
    let fields = vec![
        Line.of("AlarmDescription", "Description"),
        Line.of("Namespace", "Namespace")
            .required()
            .among("AWS/ApiGateway|AWS/Lambda")
            .preset(visit.query("namespace")),
        Line.of("MetricName", "Metric").required().preset(visit.query("metric")),
        Pairs.of("Dimensions", "Dimensions").preset(visit.query("of").parse::<Value>().ok()),
        Choice
            .of("Statistic", "Statistic")
            .among("Average|Sum|SampleCount|Minimum|Maximum|p50|p90|p99"),
        Choice.of("ComparisonOperator", "Alarm when the value is").among(comparisons),
        Number.of("Threshold", "Threshold").required(),
        Number.of("Period", "Period (s)").required().preset(60),
        Number.of("EvaluationPeriods", "Evaluation periods").required().preset(1),
        Number.of("DatapointsToAlarm", "Datapoints to alarm"),
        Choice.of("TreatMissingData", "Treat missing data as").among(missing),
        Lines
            .of("AlarmActions", "Alarm actions")
            .hint("One per line: a URL, an SNS topic ARN, or the ARN of a stage to roll back."),
        Lines.of("OKActions", "OK actions"),
        Flag.of("ActionsEnabled", "Actions enabled").preset(true),
    ];
    let form = Form::new(id, title, "cloudwatch PutMetricAlarm");
    form.fields(first).fields(fields).plan(|mut call| {
        call.input["Dimensions"] = metrics::dimensions(&call.input["Dimensions"]);
        if call.input.str("Statistic").starts_with('p') {
            call.input["ExtendedStatistic"] = take(&mut call.input, "Statistic");
        }
        Ok(vec![call])
    })
}
