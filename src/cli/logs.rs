//! `turnpike logs`: the access log and the execution log of a stage, from all nodes.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use anyhow::bail;
use clap::Args;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use time::OffsetDateTime;
use time::macros::format_description;

use super::apis::{ApiType, find_any};
use super::block_on;
use super::endpoint::Admin;
use super::output::{self, Output};
use super::remote::{Refused, Remote, encoded};
use turnpike_model::duration;
use turnpike_model::logs::{rest_execution_group, socket_execution_group};
use turnpike_observe::clock::Clock;
use turnpike_observe::log_event::Destination;

/// Pause between two looks for new events.
const POLL: Duration = Duration::from_millis(500);
/// Milliseconds before the latest event that are read again, since the clocks of nodes differ.
const OVERLAP: i64 = 2000;

/// Show the access log and the execution log of a stage, from all nodes.
#[derive(Args)]
pub(super) struct Arguments {
    /// The API, by id or name.
    api: String,
    /// The stage's name.
    stage: String,
    /// Go on showing events as they come.
    #[arg(long, short)]
    follow: bool,
    /// Show only events that match a filter pattern of CloudWatch Logs: `timeout`, or
    /// `{ $.status >= 500 }`.
    #[arg(long, value_name = "PATTERN", allow_hyphen_values = true)]
    filter: Option<String>,
    /// How far back to begin, as in 90s, 2h or 7d.
    #[arg(long, default_value = "10m", value_name = "DURATION", value_parser = millis)]
    since: i64,
    #[command(flatten)]
    admin: Admin,
    /// How to print events; each is one line.
    #[arg(long, value_enum, default_value_t = Output::Table)]
    output: Output,
}

fn millis(text: &str) -> Result<i64, &'static str> {
    let millis = duration::seconds(text).and_then(|it| i64::try_from(it).ok()?.checked_mul(1000));
    millis.ok_or("a duration is wanted, such as 90s, 2h or 7d")
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Event {
    timestamp: i64,
    #[serde(default)]
    log_group_name: String,
    log_stream_name: String,
    event_id: String,
    message: String,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Page {
    events: VecDeque<Event>,
    next_token: Option<String>,
    missing_nodes: Vec<u64>,
}

/// Reads one group, page by page.
#[derive(Default)]
struct Reader {
    group: String,
    filter: Option<String>,
    /// The time from which it reads, in milliseconds since 1970.
    start: i64,
    page: Page,
    /// Times and IDs of the events since `start` that were shown.
    shown: BTreeSet<(i64, String)>,
}

pub(super) fn run(arguments: &Arguments) -> anyhow::Result<()> {
    block_on(async {
        let remote = arguments.admin.remote()?;
        let start = (Clock::system().millis() - arguments.since).max(0);
        let reader =
            |group| Reader { group, filter: arguments.filter.clone(), start, ..Reader::default() };
        let mut readers: Vec<_> =
            groups(&remote, arguments).await?.into_iter().map(reader).collect();
        let remote = remote.of_service("logs");
        while show(&remote, &mut readers, arguments.output).await? && arguments.follow {
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    })
}

/// The groups that the stage writes to.
async fn groups(remote: &Remote, arguments: &Arguments) -> anyhow::Result<BTreeSet<String>> {
    let (api, name) = (find_any(remote, &arguments.api).await?, &arguments.stage);
    let (kind, execution) = match ApiType::Rest.named(remote, &api).await?.contains(&api) {
        true => (ApiType::Rest, rest_execution_group(&api, name)),
        false => (ApiType::Http, socket_execution_group(&api, name)),
    };
    let stage =
        remote.call("GET", &format!("{}/stages/{}", kind.path(&api), encoded(name)), None).await?;
    let access =
        stage["accessLogSettings"]["destinationArn"].as_str().and_then(Destination::of_arn);
    if access.is_none() && !has_level(&stage) {
        output::mention(
            "turnpike: the stage has neither accessLogSettings nor a loggingLevel, so it logs nothing",
        );
    }
    Ok(access.map(|it| it.group.clone()).into_iter().chain([execution]).collect())
}

fn has_level(settings: &Value) -> bool {
    matches!(settings["loggingLevel"].as_str(), Some("ERROR" | "INFO"))
        || settings.as_object().is_some_and(|members| members.values().any(has_level))
}

/// Shows the new events of all groups in the order of their times. Returns whether anybody reads on.
async fn show(remote: &Remote, readers: &mut [Reader], output: Output) -> anyhow::Result<bool> {
    for reader in &mut *readers {
        reader.fetch(remote).await?;
    }
    loop {
        let heads =
            readers.iter_mut().filter_map(|it| Some((it.page.events.front()?.timestamp, it)));
        let Some((_, reader)) = heads.min_by_key(|(time, _)| *time) else { return Ok(true) };
        if let Some(event) = reader.take() {
            print(&event, output)?;
        }
        if output::is_closed() {
            return Ok(false);
        }
        if reader.page.events.is_empty() && reader.page.next_token.is_some() {
            reader.fetch(remote).await?;
        }
    }
}

impl Reader {
    /// Gets the next page that has events, or the last one.
    async fn fetch(&mut self, remote: &Remote) -> anyhow::Result<()> {
        loop {
            let input = json!({
                "logGroupName": self.group,
                "filterPattern": self.filter,
                "startTime": self.start,
                "nextToken": self.page.next_token,
            });
            let page: Page = match remote.operation("Logs_20140328.FilterLogEvents", &input).await {
                Ok(page) => serde_json::from_value(page)?,
                // A group comes with its first event.
                Err(error)
                    if error.downcast_ref::<Refused>().is_some_and(Refused::is_not_found) =>
                {
                    Page::default()
                }
                Err(error) => bail!(error),
            };
            if !page.missing_nodes.is_empty() && page.missing_nodes != self.page.missing_nodes {
                output::mention(format!(
                    "turnpike: nodes {:?} don't answer: their events are missing",
                    page.missing_nodes
                ));
            }
            self.page = page;
            if !self.page.events.is_empty() || self.page.next_token.is_none() {
                return Ok(());
            }
        }
    }

    /// Takes the page's next event, and returns it unless it was shown before.
    fn take(&mut self) -> Option<Event> {
        let event = self.page.events.pop_front()?;
        self.start = self.start.max(event.timestamp.min(Clock::system().millis()) - OVERLAP);
        while self.shown.first().is_some_and(|(time, _)| *time < self.start) {
            self.shown.pop_first();
        }
        let is_new = self.shown.insert((event.timestamp, event.event_id.clone()));
        is_new.then(|| Event { log_group_name: self.group.clone(), ..event })
    }
}

fn print(event: &Event, output: Output) -> anyhow::Result<()> {
    if output == Output::Json {
        return Ok(output::json_line(event)?);
    }
    let format =
        format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z");
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(event.timestamp) * 1_000_000)?;
    output::say(output::lines([format!("{} {}", time.format(format)?, event.message)]));
    Ok(())
}
