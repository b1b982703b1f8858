//! `turnpike docs`: a link to the documentation of a stage.

use clap::Args;

use super::durations;
use super::endpoint::Admin;
use super::items::api_with_stage;
use super::output;
use super::remote::encoded;
use turnpike_model::duration::DurationUnit::Minutes;

/// A link is good for a week at most, as all presigned URLs.
const MAX_MINUTES: u32 = 7 * 24 * 60;

/// Print a link to a stage's documentation page.
///
/// Anyone who has the link can read that page, and nothing else, until the link expires. The link
/// starts with the admin address, so use an address that the browser can reach.
#[derive(Args)]
pub(super) struct Arguments {
    /// API ID, or API name if it is unique.
    api: String,
    /// Stage name.
    stage: String,
    /// Minutes until the link expires, up to one week (10080).
    #[arg(long = "valid-minutes", value_name = "MINUTES", default_value = "60",
        value_parser = durations::lifetime(Minutes, MAX_MINUTES))]
    valid_seconds: u32,
    #[command(flatten)]
    admin: Admin,
}

pub(super) async fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let remote = arguments.admin.remote()?;
    // Report a wrong name here, and not in the browser.
    let api = api_with_stage(&remote, &arguments.api, &arguments.stage).await?;
    let stage = encoded(&arguments.stage);
    let link =
        remote.presigned(&format!("/docs/{api}/{stage}"), arguments.valid_seconds.into()).await?;
    output::say(link);
    Ok(())
}
