//! Pairs of an open and a protected method.

use serde_json::json;

use super::*;

/// Parses `VERB PATH TARGET [MAPPED]`. A target is a URL, `mock`, `s3` or a function.
fn guard(text: &str, needs_key: bool) -> MethodGuard {
    let words: Vec<_> = text.split(' ').collect();
    let arn = |rest: &str| format!("arn:aws:apigateway:us-east-1:{rest}");
    let (kind, uri) = match words[2] {
        "mock" => ("MOCK", String::new()),
        "s3" => ("AWS", arn("s3:path/bucket/{x}")),
        url if url.contains("://") => ("HTTP_PROXY", url.to_owned()),
        name => ("AWS_PROXY", arn(&format!("lambda:path/2015-03-31/functions/{name}/invocations"))),
    };
    let integration = json!({
        "kind": kind, "uri": uri, "passthrough": "NEVER", "timeout_millis": 50, "responses": {},
        "request_parameters": {"integration.request.header.x": words.get(3).unwrap_or(&"'a'")},
        "cache_namespace": "", "cache_key_parameters": [],
    });
    let integration = serde_json::from_value(integration).expect("an integration");
    let variables = Strings::from([("name".to_owned(), "f".to_owned())]);
    MethodGuard {
        cost: Cost::DEFAULT.clone(),
        verb: Verb::parse(words[0]).expect("a verb"),
        path: words[1].to_owned(),
        authorization: AuthorizationType::None,
        authorizer: None,
        scopes: Vec::new(),
        needs_key,
        models: Strings::new(),
        controlled: Vec::new(),
        checks: Vec::new(),
        handler: CalledHandler::of_method(&integration, &variables, is_greedy(words[1])),
    }
}

const PAIRS: &[(&str, &str, bool)] = &[
    ("GET /{x} f", "GET /a g", false),
    ("GET /{x} f", "GET /a f", true),
    ("GET /{x} f:1", "GET /a arn:aws:lambda:r:1:function:f:live", true),
    ("GET /{x} f%3A1", "GET /a ${stageVariables.name}", true),
    ("GET /{x} function:f", "GET /a arn:aws:lambda:r:1:f", true),
    ("GET /{x} {x}", "GET /a g", true),
    ("GET /{x} f", "GET /a http://h/a", false),
    ("GET /{x} s3", "GET /a f", false),
    ("GET /{x} s3", "GET /a s3", true),
    ("GET /{x} mock", "GET /a f", false),
    ("GET /{x} http://h/b", "GET /a mock", false),
    ("GET /{x} f", "GET /a mock", true),
    ("GET /{x} http://h:81/{x}", "GET /a http://H:82/a", false),
    ("GET /{x} http://h:81/{x}", "GET /a http://alias:81/a", true),
    ("GET /{x} http://h:80/{x}", "GET /a http://h:8080/a", true),
    ("GET /{x} http://h:8080/{x}", "GET /a https://h:8443/a", true),
    ("GET /{x} http://{x}/b", "GET /a http://h/a", true),
    ("GET /{x} http://h/find?q={x}", "GET /a http://h/a", false),
    ("GET /{x} http://h/find?q={x}", "GET /a http://h/Find/?q=a", true),
    ("GET /{x} http://h/b method.request.path.x", "GET /a http://h/a", false),
    ("GET /{x} http://h/b context.path", "GET /a http://h/a", true),
    ("GET /{x} http://h/index.php?route={x}", "GET /a http://h/a", true),
    ("GET /{x} http://h/?q={x}", "GET /a http://h/a", true),
    ("GET /{x} http://h/v1.0/find.json?q={x}", "GET /a http://h/a", false),
    ("GET /{x+} http://h/index.html", "GET /a http://h/a", false),
    ("GET /{x+} http://h/index.php?route={x}", "GET /a http://h/a", true),
    ("GET /{x+} http://h/b method.request.path.x", "GET /a http://h/a", true),
    ("ANY /a http://h/a", "GET /a http://h/a", true),
    ("ANY $default f", "POST /orders f", true),
    ("GET /a/{x} f", "ANY /{x+} f", true),
];

#[test]
fn a_guard_is_bypassed_only_if_the_protected_handler_is_in_reach() {
    for (open, protected, expected) in PAIRS {
        let other = guard(protected, true);
        assert_eq!(guard(open, false).bypasses(&other), *expected, "{open} beside {protected}");
        assert!(!guard(open, true).bypasses(&other));
    }
}

#[test]
fn only_mappings_that_overrule_the_caller_protect() {
    let plain = guard("GET /{x} f", false);
    for (key, value, if_absent, if_sent) in [
        ("integration.request.header.X-A", "'a'", false, false),
        ("integration.request.header.X-A", "method.request.header.x-a", true, true),
        ("integration.request.querystring.a", "method.request.multivaluequerystring.a", true, true),
        ("integration.request.path.a", "'a'", true, true),
        ("overwrite:querystring.a", "$request.querystring.b", true, false),
        ("overwrite:header.a", "${request.path.b}-${context.stage}", false, false),
        ("overwrite:header.a", "${request.header.a}", true, true),
        ("remove:header.a", "''", true, false),
    ] {
        let mappings = Strings::from([(key.to_owned(), value.to_owned())]);
        let controlled = ControlledParameter::all(Some(&mappings));
        let other = MethodGuard { controlled, ..guard("GET /a f", false) };
        let found = [false, true].map(|is_sent| plain.maps_like(&other, |_| is_sent));
        assert_eq!(found, [if_absent, if_sent], "{key} {value}");
        assert!(other.maps_like(&other, |_| true));
    }
}
