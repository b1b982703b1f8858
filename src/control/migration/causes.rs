//! Finds the cause of each error, so that the report can show one problem once.

use crate::report::{Finding, Level};

/// The messages for a reference to something that is missing, in lowercase.
const OF_CONSEQUENCES: [&str; 8] = [
    "invalid api stage",
    "draft is incomplete",
    "identifier specified",
    "invalid authorizer",
    "invalid model name",
    "invalid stage",
    "needs its web acl",
    "no integration defined",
];

/// Sets the causes. `findings` must be in the order in which they arose. An error about something
/// missing gets the cause of the first error in the same API.
pub(crate) fn assign(findings: &mut [Finding]) {
    // The IDs of the APIs that have an error, each with the cause of that error.
    let mut roots: Vec<(String, String)> = Vec::new();
    for finding in findings.iter_mut().filter(|finding| finding.level == Level::Error) {
        let Finding { resource, message, .. } = &*finding;
        let own = reason(message);
        let lowercase = own.to_lowercase();
        let related =
            || roots.iter().filter(|(api, _)| resource.contains(api) || message.contains(api));
        let repeated = related().find(|(_, cause)| own.contains(cause.trim_end_matches('.')));
        let is_consequence = OF_CONSEQUENCES.iter().any(|words| lowercase.contains(words));
        let root = repeated.or_else(|| related().next().filter(|_| is_consequence));
        let cause = root.map_or(own, |(_, cause)| cause).to_owned();
        if root.is_none() {
            roots.extend(api_of(resource).map(|api| (api.to_owned(), cause.clone())));
        }
        finding.cause = cause;
    }
}

/// The part of a message that a side has written, or else the whole message.
fn reason(message: &str) -> &str {
    let response = message.split_once(" with status ").and_then(|(_, rest)| rest.split_once(": "));
    response.map(|(_, reason)| reason).filter(|reason| !reason.is_empty()).unwrap_or(message)
}

/// The API's ID in the label of an API or a stage.
fn api_of(resource: &str) -> Option<&str> {
    let kinds = ["REST API ", "HTTP API ", "WebSocket API ", "stage "];
    kinds.iter().find_map(|kind| resource.strip_prefix(kind))?.split([' ', '/']).next()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn consequences_get_the_cause_of_their_own_api() {
        let cases = [
            ("HTTP API a1 (shop)", "Issuer is down.", "Issuer is down."),
            ("HTTP API a1 (shop)", "Invalid authorizer ID", "Issuer is down."),
            ("HTTP API a1 (shop)", "Timeout is too long", "Timeout is too long"),
            ("stage a1/live", "Import failed: Timeout is too long", "Timeout is too long"),
            ("usage plan p", "Invalid API Stage {api: a1, stage: live}", "Issuer is down."),
            ("HTTP API b2", "Invalid authorizer ID", "Invalid authorizer ID"),
        ];
        let mut findings = cases.map(|(resource, reason, _)| Finding {
            level: Level::Error,
            resource: resource.to_owned(),
            message: format!("It did not move: the cluster rejected it with status 400: {reason}"),
            details: Vec::new(),
            advice: String::new(),
            cause: String::new(),
        });
        assign(&mut findings);
        assert_eq!(findings.map(|finding| finding.cause), cases.map(|(.., cause)| cause));
    }
}
