//! `turnpike usage`: what holders of API keys have used of their plans, for bills.

use anyhow::bail;
use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;
use time::{Date, OffsetDateTime};

use super::endpoint::Admin;
use super::keys::choose_plan;
use super::output;
use super::remote::encoded;
use turnpike_import::all;
use turnpike_model::json::{items, text};
use turnpike_model::rest::Measure;
use turnpike_observe::clock::Clock;

const DATE: &[BorrowedFormatItem<'static>] = format_description!("[year]-[month]-[day]");
/// The columns of a report. The last one appears only if a plan in the report counts units.
const COLUMNS: [&str; 11] = [
    "plan",
    "plan name",
    "product code",
    "key",
    "key name",
    "customer",
    "labels",
    "day",
    "used",
    "remaining",
    "counts",
];

/// Report API key usage.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Sub,
}

#[derive(Subcommand)]
enum Sub {
    /// Print one row of usage for each plan, key and day that had requests or units.
    Report(Report),
}

#[derive(Args)]
struct Report {
    /// Name or ID of the usage plan [default: all plans].
    #[arg(long, value_name = "ID")]
    plan: Option<String>,
    #[command(flatten)]
    days: Days,
    /// Output format. JSON has one object per line.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
    #[command(flatten)]
    admin: Admin,
}

/// The days of a report.
#[derive(Args)]
pub(super) struct Days {
    /// First day of the report [default: the first day of this month].
    #[arg(long, value_name = "YYYY-MM-DD", value_parser = day)]
    from: Option<Date>,
    /// Last day of the report [default: today]. A report covers at most 90 days.
    #[arg(long, value_name = "YYYY-MM-DD", value_parser = day)]
    to: Option<Date>,
}

impl Days {
    /// The first and the last day.
    pub(super) fn range(&self) -> anyhow::Result<(Date, Date)> {
        let today = OffsetDateTime::from_unix_timestamp(Clock::system().seconds())?.date();
        let to = self.to.unwrap_or(today);
        let from = self.from.unwrap_or(to.replace_day(1)?);
        if to < from {
            bail!("--from {from} is after --to {to}");
        }
        Ok((from, to))
    }
}

/// The output format of a command that supports CSV.
#[derive(Clone, Copy, Debug, PartialEq, ValueEnum)]
pub(super) enum Output {
    /// Human-readable table.
    Table,
    /// CSV, for spreadsheets.
    Csv,
    /// JSON, for scripts.
    Json,
}

fn day(text: &str) -> Result<Date, String> {
    Date::parse(text, DATE).map_err(|_| "expected a date such as 2026-11-25".to_owned())
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Sub::Report(report) = &arguments.command;
    let remote = report.admin.remote()?;
    let (from, to) = report.days.range()?;
    let plans = match &report.plan {
        // A caller may be allowed to read only that plan.
        Some(wanted) => match remote.get(&format!("/usageplans/{}", encoded(wanted))).await {
            Ok(plan) => vec![plan],
            Err(error) => {
                let mut plans = all(&remote, "/usageplans?", "item").await.map_err(|_| error)?;
                let id = choose_plan(&plans, Some(wanted))?;
                plans.retain(|it| it["id"] == id);
                plans
            }
        },
        None => all(&remote, "/usageplans?", "item").await?,
    };
    let days = format!("startDate={}&endDate={}", from.format(DATE)?, to.format(DATE)?);
    let (mut rows, mut withheld) = (Vec::new(), Withheld::new());
    for plan in plans {
        // The keys that used something of the plan, with their days.
        let target = format!("/_turnpike/usage/{}?{days}&", encoded(text(&plan["id"])));
        for key in all(&remote, &target, "keys").await? {
            let own = rows_of(&plan, &key, from);
            if let (Some(row), Some(amount @ 1..)) = (own.first(), key["withheld"].as_u64()) {
                withheld.insert([row[0].clone(), row[3].clone()], amount);
            }
            rows.extend(own);
        }
    }
    print(&rows, &withheld, report.output)
}

/// A key's rows: one for each day on which it used something.
fn rows_of(plan: &Value, key: &Value, from: Date) -> Vec<[String; 11]> {
    let text = |value: &Value| text(value).to_owned();
    let labels: Vec<String> = items(&key["labels"]).iter().map(text).collect();
    let dates = std::iter::successors(Some(from), |day| day.next_day());
    let days = items(&key["days"]).iter().zip(dates);
    let used = days.filter(|(pair, _)| pair[0].as_u64().is_some_and(|used| used > 0));
    used.map(|(pair, day)| {
        let remaining = pair[1].as_i64().filter(|left| *left >= 0);
        [
            text(&plan["id"]),
            text(&plan["name"]),
            text(&plan["productCode"]),
            text(&key["id"]),
            text(&key["name"]),
            text(&key["customerId"]),
            labels.join(" "),
            day.to_string(),
            pair[0].to_string(),
            remaining.map(|left| left.to_string()).unwrap_or_default(),
            key["counts"].as_str().unwrap_or(Measure::Requests.as_str()).to_owned(),
        ]
    })
    .collect()
}

/// The quota that is withheld in the current period, by plan and key.
type Withheld = std::collections::BTreeMap<[String; 2], u64>;

fn print(rows: &[[String; 11]], withheld: &Withheld, how: Output) -> anyhow::Result<()> {
    let is_in_units = |row: &[String; 11]| row[10] == Measure::Units.as_str();
    let width = COLUMNS.len() - usize::from(!rows.iter().any(is_in_units));
    let cells = || rows.iter().map(|row| row[..width].to_vec()).collect::<Vec<_>>();
    match how {
        Output::Table => {
            let titles = COLUMNS.map(str::to_uppercase);
            output::say(output::table(&titles.each_ref().map(String::as_str)[..width], &cells()));
            if !withheld.is_empty() {
                let rows = withheld.iter().map(|(ids, it)| [&ids[..], &[it.to_string()]].concat());
                let table = output::table(&["PLAN", "KEY", "WITHHELD"], &Vec::from_iter(rows));
                output::say(format!("\n{table}"));
            }
        }
        Output::Csv => {
            let titles = COLUMNS.map(|name| name.replace(' ', "_"));
            output::csv(&titles.each_ref().map(String::as_str)[..width], &cells())?;
        }
        Output::Json => {
            for row @ [
                plan,
                plan_name,
                product_code,
                key,
                key_name,
                customer,
                labels,
                day,
                used,
                remaining,
                counts,
            ] in rows
            {
                let number = |text: &String| text.parse::<u64>().ok();
                let mut line = json!({
                    "plan": plan, "planName": plan_name, "productCode": product_code, "key": key, "keyName": key_name,
                    "customerId": customer, "labels": labels, "day": day, "used": number(used),
                    "remaining": number(remaining),
                });
                if is_in_units(row) {
                    line["counts"] = json!(counts);
                }
                if let Some(amount) = withheld.get(&[plan.clone(), key.clone()]) {
                    line["withheld"] = json!(amount);
                }
                output::json_line(&line)?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use time::macros::date as on;

    #[test]
    fn a_key_has_a_row_for_each_day_with_requests() {
        let plan = json!({"id": "p", "name": "Gold", "productCode": "code"});
        let key = json!({"id": "k", "name": "n", "customerId": "c", "labels": ["a", "b"],
                         "days": [[0, 10], [3, 7], [2, 5]]});
        let rows = rows_of(&plan, &key, on!(2026 - 02 - 27));
        let expected =
            [["2026-02-28", "3", "7"], ["2026-03-01", "2", "5"]].map(|[day, used, remaining]| {
                ["p", "Gold", "code", "k", "n", "c", "a b", day, used, remaining, "requests"]
                    .map(str::to_owned)
            });
        assert_eq!(rows, expected);
        // Without a quota nothing remains, and nothing runs out.
        let key = json!({"id": "k", "days": [[1, -1]]});
        assert_eq!(rows_of(&plan, &key, on!(2026 - 02 - 27))[0][9], "");
    }
}
