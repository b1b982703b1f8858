//! `turnpike canary`: a new deployment gets a growing share of a stage's requests, as long as it is
//! not worse than the old one.

use std::io::{self, IsTerminal};
use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use serde_json::{Value, json};

use super::apis::find_any;
use super::endpoint::Admin;
use super::feed::Feed;
use super::output::{self, Output};
use super::remote::{Remote, encoded};
use super::{block_on, canary_view};
use turnpike_model::json::without_nulls;

/// Pause between two polls of a node that offers no feed.
const POLL: Duration = Duration::from_secs(2);

/// Roll a deployment out step by step, and back if it is worse.
#[derive(Args)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Command,
    #[command(flatten)]
    admin: Admin,
    /// How to print the answer.
    #[arg(long, global = true, value_enum, default_value_t = Output::Table)]
    output: Output,
}

#[derive(Subcommand)]
enum Command {
    /// Begin a rollout: the cluster raises the canary's share, compares it with what the stage
    /// served before, and promotes it or rolls it back by itself.
    Start(Box<Start>),
    /// Show how a rollout stands, what was decided and why; on a terminal until it is over.
    Status {
        #[command(flatten)]
        stage: Stage,
        /// Show it once.
        #[arg(long)]
        once: bool,
    },
    /// Keep the canary's share until the rollout is resumed.
    Pause(Stage),
    /// Go on with the plan.
    Resume(Stage),
    /// Give the canary another share, and go on from there.
    Set {
        #[command(flatten)]
        stage: Stage,
        /// The share in percent, from 0 to 100.
        percent: f64,
    },
    /// Serve the canary's deployment to everybody now.
    Promote(Stage),
    /// Serve what was served before to everybody now.
    Rollback(Stage),
}

#[derive(Args)]
struct Stage {
    /// The API: its id, or its name if no other has it.
    api: String,
    /// The stage.
    stage: String,
}

#[derive(Args)]
struct Start {
    #[command(flatten)]
    stage: Stage,
    /// The deployment to roll out: one of the API's.
    #[arg(long)]
    deployment: String,
    /// The canary's shares in percent [default: 1,5,25,50]; after the last one it is promoted.
    #[arg(long)]
    steps: Option<String>,
    /// How long each share is held at least, such as 90s or 1h [default: 2m].
    #[arg(long)]
    hold: Option<String>,
    /// Interval between comparisons [default: 10s].
    #[arg(long)]
    interval: Option<String>,
    /// How far the canary's rate of 5xx responses may be above the base's, in percentage points,
    /// such as +0.5%. Without any --max-… or --watch it is +0%.
    #[arg(long)]
    max_error_rate: Option<String>,
    /// The same for 4xx responses, or `off`. They are compared even if other criteria are named
    /// [default: +10%].
    #[arg(long)]
    max_client_error_rate: Option<String>,
    /// The same for requests whose integration failed.
    #[arg(long)]
    max_integration_error_rate: Option<String>,
    /// How far the canary's median latency may be above the base's, in percent of that.
    #[arg(long)]
    max_p50: Option<String>,
    /// The same for the latency that 90 percent of the requests stay under.
    #[arg(long)]
    max_p90: Option<String>,
    /// The same for 95 percent.
    #[arg(long)]
    max_p95: Option<String>,
    /// The same for 99 percent.
    #[arg(long)]
    max_p99: Option<String>,
    /// A variable of access logs whose value says that a request failed, and how far the canary's
    /// rate may be above the base's: '$context.authorizer.failed:+0.1%'. Empty, -, 0 and false mean
    /// that it did not.
    #[arg(long)]
    watch: Vec<String>,
    /// Requests that the canary must have had before its share is raised [default: 200].
    #[arg(long)]
    min_requests: Option<u64>,
    /// What happens to a canary that is worse [default: rollback].
    #[arg(long, value_enum)]
    on_failure: Option<OnFailure>,
    /// An address that gets a JSON document by POST when the canary was promoted or rolled back.
    #[arg(long)]
    webhook: Option<String>,
    /// A stage variable that the canary has another value of, as NAME=VALUE.
    #[arg(long, value_parser = variable)]
    variable: Vec<(String, String)>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum OnFailure {
    /// The stage serves what it served before.
    Rollback,
    /// The canary keeps its share until somebody decides.
    Pause,
}

fn variable(text: &str) -> Result<(String, String), String> {
    let (name, value) = text.split_once('=').ok_or("NAME=VALUE is wanted")?;
    Ok((name.to_owned(), value.to_owned()))
}

pub(super) fn run(arguments: Arguments) -> anyhow::Result<()> {
    block_on(carry_out(arguments))
}

async fn carry_out(Arguments { command, admin, output }: Arguments) -> anyhow::Result<()> {
    let remote = admin.remote()?;
    let (stage, action, document) = match &command {
        Command::Start(start) => (&start.stage, "", start.document()),
        Command::Status { stage, once } => return watch(&remote, stage, *once, output).await,
        Command::Pause(stage) => (stage, "/pause", json!({})),
        Command::Resume(stage) => (stage, "/resume", json!({})),
        Command::Set { stage, percent } => (stage, "/set", json!({ "percentTraffic": percent })),
        Command::Promote(stage) => (stage, "/promote", json!({})),
        Command::Rollback(stage) => (stage, "/rollback", json!({})),
    };
    let place = place(&remote, stage).await?;
    remote.call("POST", &format!("{place}{action}"), Some(document)).await?;
    show(&remote.call("GET", &place, None).await?, output)
}

/// Shows a rollout; on a terminal until it is over.
async fn watch(remote: &Remote, stage: &Stage, once: bool, output: Output) -> anyhow::Result<()> {
    let place = place(remote, stage).await?;
    if once || output != Output::Table || !io::stdout().is_terminal() {
        return show(&remote.call("GET", &place, None).await?, output);
    }
    let mut feed = Feed::new(POLL);
    loop {
        let standing = feed.response(remote, &place).await?;
        output::clear_screen();
        show(&standing, output)?;
        if standing["now"].is_null() {
            return Ok(());
        }
    }
}

fn show(standing: &Value, output: Output) -> anyhow::Result<()> {
    output.print(standing, canary_view::text(standing))
}

async fn place(remote: &Remote, Stage { api, stage }: &Stage) -> anyhow::Result<String> {
    let api = find_any(remote, api).await?;
    Ok(format!("/_turnpike/rollouts/{}/{}", encoded(&api), encoded(stage)))
}

impl Start {
    /// The document that begins the rollout. Nodes have the defaults, and check the values.
    fn document(&self) -> Value {
        let variables: Value = self.variable.iter().cloned().collect();
        let on_failure = self.on_failure.map(|it| match it {
            OnFailure::Rollback => "rollback",
            OnFailure::Pause => "pause",
        });
        without_nulls(json!({
            "deploymentId": self.deployment,
            "steps": self.steps,
            "hold": self.hold,
            "interval": self.interval,
            "maxErrorRate": self.max_error_rate,
            "maxClientErrorRate": self.max_client_error_rate,
            "maxIntegrationErrorRate": self.max_integration_error_rate,
            "maxP50": self.max_p50,
            "maxP90": self.max_p90,
            "maxP95": self.max_p95,
            "maxP99": self.max_p99,
            "webhook": self.webhook,
            "minRequests": self.min_requests,
            "onFailure": on_failure,
            "watch": (!self.watch.is_empty()).then_some(&self.watch),
            "stageVariableOverrides": (!self.variable.is_empty()).then_some(variables),
        }))
    }
}
