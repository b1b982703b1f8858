//! The warning about the settings of a deployment that cannot work.

use turnpike_control::wire::Answer;
use turnpike_control::{Control, FAULTY_DEPLOYMENT};
use turnpike_model::id::ApiId;
use turnpike_model::work::Meter;

/// Maximum number of findings that a warning lists.
const MAX_LISTED: usize = 10;
/// Maximum length of a finding, in characters.
const MAX_FINDING: usize = 300;

/// Functions that list the settings of a deployment that cannot work. Only the data plane knows
/// them, so the node supplies these functions.
#[derive(Clone, Copy)]
pub struct Review {
    /// Reviews a REST API.
    pub methods: fn(&turnpike_model::rest::Snapshot) -> Vec<String>,
    /// Reviews an HTTP or WebSocket API.
    pub routes: fn(&turnpike_model::http::Snapshot) -> Vec<String>,
}

/// Runs a review on another thread and with a work budget of its own, so that it cannot fail the
/// deployment. Returns `None` if it finds nothing.
pub(crate) async fn of(
    control: &Control,
    review: impl FnOnce(Review) -> Vec<String> + Send + 'static,
) -> Option<String> {
    let functions = *control.state::<Review>()?;
    let review = move || review(functions);
    let findings = tokio::task::spawn_blocking(|| Meter::default().run(review)).await.ok()?;
    // The warning becomes a header value.
    let printable = |sign: char| if sign == ' ' || sign.is_ascii_graphic() { sign } else { '?' };
    let shown = |finding: &String| finding.chars().take(MAX_FINDING).map(printable).collect();
    let mut listed: Vec<String> = findings.iter().take(MAX_LISTED).map(shown).collect();
    if findings.len() > MAX_LISTED {
        listed.push(format!("and {} more", findings.len() - MAX_LISTED));
    }
    (!listed.is_empty()).then(|| format!("{FAULTY_DEPLOYMENT}{}", listed.join("; ")))
}

/// Logs the warning, if there is one, and adds it to the response as a header.
pub(crate) fn attach(warning: Option<String>, api: &ApiId, mut response: Answer) -> Answer {
    if let Some(warning) = warning {
        tracing::warn!(api = api.as_str(), "{warning}");
        response.headers.push(("x-turnpike-warning", warning));
    }
    response
}
