//! Compares the needs and the audit events of calls with `tests/control_plane/forwarded.txt`.

use super::*;
use crate::admission::plain;

/// Reads a call from a line with its method and target, its headers, an empty line and its body.
pub(crate) fn call(text: &str) -> Call {
    let (head, body) = text.split_once("\n\n").unwrap_or((text, ""));
    let mut lines = head.lines();
    let (method, target) = lines.next().and_then(|it| it.split_once(' ')).unwrap_or_default();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let headers = lines.filter_map(|line| line.split_once(": "));
    Call {
        method: method.to_owned(),
        path: path.to_owned(),
        query: query.to_owned(),
        headers: headers.map(|(name, it)| (name.to_ascii_lowercase(), it.to_owned())).collect(),
        body: body.to_owned().into(),
        ..Call::default()
    }
}

/// The cases of the file: a service's name and a call, and the expected result.
pub(crate) fn cases() -> impl Iterator<Item = (String, &'static str)> {
    let cases = include_str!("../../../../tests/control_plane/forwarded.txt").split("\n\n").skip(1);
    cases.map(|case| {
        let (request, expected) = case.split_once("\n=> ").expect("a result");
        (request.replace("\n| ", "\n\n"), expected.trim())
    })
}

/// The service with this name in the region `r`.
pub(crate) fn service(signing: &str) -> Service {
    Service { name: signing.to_owned(), signing: signing.to_owned(), region: "r".to_owned() }
}

fn outcome(request: &str) -> String {
    let (signing, request) = request.split_once(' ').expect("a service");
    let call = plain(&call(request), signing);
    let operation = Forwarded::of(signing, &call);
    let needs = operation.needs(&service(signing), &call).expect("a valid call");
    let shown = |need: Need| {
        format!("{} {}", need.action, need.resource.map_or("?".to_owned(), |it| it.name))
    };
    let event = operation.event(signing, &call).unwrap_or("-");
    format!("{event}; {}", Vec::from_iter(needs.into_iter().map(shown)).join(", "))
}

#[test]
fn calls_need_their_actions_and_changes_are_recorded() {
    let outcomes = cases().map(|(request, expected)| (outcome(&request), expected, request));
    let wrong = Vec::from_iter(outcomes.filter(|(found, expected, _)| found != expected));
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn too_many_or_too_long_names_count_as_unknown() {
    let objects = "<Object><Key>k</Key></Object>".repeat(MAX_RESOURCES + 1);
    assert_eq!(
        outcome(&format!("s3 POST /b?delete\n\n<Delete>{objects}</Delete>")),
        "-; s3:DeleteObject ?, s3:DeleteObjectVersion ?"
    );
    for urls in
        ["&QueueUrl=q".repeat(MAX_RESOURCES + 1), format!("&QueueUrl={}/other", "/q".repeat(9000))]
    {
        assert_eq!(
            outcome(&format!("sqs POST /\n\nAction=SendMessage{urls}")),
            "-; sqs:SendMessage ?"
        );
    }
}
