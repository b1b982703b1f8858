//! `turnpike docs`: a link to the documentation of a stage.

use clap::Args;

use super::apis::find_typed;
use super::endpoint::Admin;
use super::output;
use super::remote::encoded;

/// A link is good for a week at most, as all presigned URLs.
const MAX_MINUTES: i64 = 7 * 24 * 60;

/// Print a link to the documentation of a stage, for a browser.
///
/// Whoever has the link can read this page, and nothing else, while the link is valid. It begins
/// with the admin address: give one that the browser can reach.
#[derive(Args)]
pub(super) struct Arguments {
    /// The API: its id, or its name if no other has it.
    api: String,
    /// The stage.
    stage: String,
    /// How long the link is valid; at most a week.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(i64).range(1..=MAX_MINUTES))]
    valid_minutes: i64,
    #[command(flatten)]
    admin: Admin,
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?;
    let (kind, api) = find_typed(&remote, &arguments.api).await?;
    // So that a wrong name is told here, and not in the browser.
    let stage = encoded(&arguments.stage);
    remote.call("GET", &format!("{}/stages/{stage}", kind.path(&api)), None).await?;
    let link = remote.presigned(&format!("/docs/{api}/{stage}"), arguments.valid_minutes * 60);
    output::say(link);
    Ok(())
}
