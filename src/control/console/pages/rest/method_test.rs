//! The test of a method: its response, why it is that one, and its log.

use super::of_method;
use crate::pages::backend::VERBS;
use crate::pages::prelude::*;

/// The lines of an execution log that decide about the response, and the box that each belongs to.
const DECISIVE: [(&str, &str); 10] = [
    ("HTTP Method:", "Method request"),
    ("Request validation", "Method request"),
    ("Request body does not match", "Method request"),
    ("Endpoint request body after", "Integration request"),
    ("Sending request to", "Integration request"),
    ("Received response.", "Integration"),
    ("Lambda ", "Integration"),
    ("Method response body after", "Integration response"),
    ("Execution failed", "Gateway response"),
    ("Method completed", "Method response"),
];

/// The form for a method of a resource.
pub(super) fn form(resource: &Value, method: &Value) -> Form {
    let mut fields = vec![
        Line.of("pathWithQueryString", "Path and query")
            .required()
            .preset(resource.str("path"))
            .hint("Replace each {parameter} with a value."),
        Pairs.of("headers", "Headers"),
        Pairs.of("stageVariables", "Stage variables"),
    ];
    if method["httpMethod"] == "ANY" {
        // Any other verb would test the method that has it.
        let free: Vec<_> =
            VERBS.split('|').filter(|verb| resource["resourceMethods"][verb].is_null()).collect();
        fields.insert(0, Choice.of("httpMethod", "Method").among(&free.join("|")));
    }
    if method["httpMethod"] != "GET" {
        fields.push(Code.of("body", "Request body"));
    }
    Form::new("test", "Send test request", &of_method("TestInvokeMethod POST ~"))
        .about("Tests the current configuration, even if not deployed. Skips authorization.")
        .fields(fields)
        .show(result)
}

fn result(_: &Call, answer: &Value) -> Markup {
    html! {
        h3 {
            "Response " (view::badge(&answer.text("status"))) " in " (answer.text("latency")) " ms"
        }
        @if answer["body"] != "" { (view::block(&text::pretty(answer.str("body")))) }
        div { (view::pairs(&answer["headers"])) }
        h3 { "Why this response" }
        (why(answer.str("log")))
        h3 { "Log" }
        (view::block(answer.str("log")))
    }
}

fn why(log: &str) -> Markup {
    let lines: Vec<_> =
        log.lines().filter_map(|line| Some(line.split_once(" : ")?.1.trim())).collect();
    let has = |start: &str| lines.iter().any(|line| line.starts_with(start));
    let verdict =
        match (has("Successfully completed"), has("Received response."), has("Sending request")) {
            (true, true, _) => "The integration responded, and the gateway used its response.",
            (true, false, _) => {
                "No backend was called. The integration response supplied the result."
            }
            (false, true, _) => {
                "The integration responded, but the gateway could not process the response."
            }
            (false, false, true) => {
                "The integration did not respond, so the gateway returned an error."
            }
            (false, false, false) => "The request failed before the gateway called a backend.",
        };
    // The line before the last gives the reason of a failure, in whichever words.
    let reason = lines.len().checked_sub(2).filter(|_| !has("Successfully completed"));
    html! {
        p { (verdict) }
        ol.steps { @for (at, line) in lines.iter().enumerate().filter(|it| !it.1.ends_with(':')) {
            @let known = DECISIVE.iter().find(|(start, _)| line.starts_with(start)).map(|it| it.1);
            @if let Some(part) = (reason == Some(at)).then_some("Failure").or(known) {
                li { strong { (part) } " – " (text::clipped(line, 400)) }
            }
        } }
    }
}
