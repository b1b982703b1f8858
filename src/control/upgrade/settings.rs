//! Finds the functions, settings and patterns that behave differently, and that rarely need action.

use std::io;

use crate::findings::{Findings, Rule, Subject};
use crate::inventory::Inventory;
use crate::release::Release;
use crate::served::Route;
use turnpike_catalog::keys;

const CONFINEMENT: Rule<'_> = Rule::notice(
    "function-confinement",
    "Functions can no longer read the data directory, secret files or other processes, or write to \
     their package.",
    "If a function needs that, start the nodes with --functions-confinement off.",
);
const ENDPOINTS: Rule<'_> = Rule::notice(
    "function-endpoints",
    "Functions' calls to WAFv2 go to the cluster, and their calls to emulated services go to the \
     node's emulator.",
    "To reach another endpoint, pass it to the function's SDK client.",
);
const PYTHON_LOGS: Rule<'_> = Rule::notice(
    "python-logging",
    "Python's root logger has a handler with AWS's format.",
    "To keep your own format, call logging.basicConfig with force=True.",
);
const PATTERNS: Rule<'_> = Rule::notice(
    "patterns",
    "A pattern such as a(?:\\d+)? no longer requires its optional part, so it accepts more strings.",
    "If the part is required, remove the question mark, and deploy the API.",
);
const WEB_ACLS: Rule<'_> = Rule::notice(
    "web-acl-rules",
    "The next update of this resource enforces its managed groups, and its SQL injection, XSS and geo \
     rules. Until then, they only count. That update also gives its patterns PCRE's meaning, and \
     fails if one is unsupported, or if a rule group lacks the capacity for these rules.",
    "Before you update it, review `turnpike counted` and `turnpike doctor`.",
);
/// The members to which [`WEB_ACLS`] applies.
const WEB_ACL_MEMBERS: &str =
    "ManagedRuleGroupStatement SqliMatchStatement XssMatchStatement GeoMatchStatement RegexString";
const PARSE_JSON: Rule<'_> = Rule::notice(
    "template-steps",
    "The values that $util.parseJson creates count toward a template's limit of one million steps.",
    "If a body can have that many values, pass it on without parsing it.",
);
const THROTTLES: Rule<'_> = Rule::notice(
    "throttle-scope",
    "This cluster keeps counting throttles on each node, while new clusters count them together.",
    "After the upgrade, choose with `turnpike cluster throttles --scope`.",
);
const AWS_REJECTIONS: Rule<'_> = Rule::notice(
    "aws-rejections",
    "Harmless inputs that AWS rejects get a warning instead of an error, and Lambda reports \
     changes as complete.",
    "To test templates and scripts for AWS, start the nodes with --aws-rejections.",
);
const DOWNGRADE: Rule<'_> = Rule::notice(
    "downgrade",
    "If 8 MiB of this cluster's deployments are equal, the next equal one after the upgrade changes \
     the storage format. Nodes then cannot be downgraded.",
    "Keep a backup from before the upgrade, or delete old deployments.",
);
/// Size of all deployments from which [`DOWNGRADE`] can apply, in bytes.
const MANY_DEPLOYMENTS: usize = 8 << 20;
/// The defaults that 0.3.0 changed, each with its setting.
const DEFAULTS: [(&str, Rule<'_>); 2] = [
    (
        "--shed-delay-ms",
        Rule::notice(
            "load-shedding",
            "An overloaded node rejects excess requests with 503.",
            "To queue them instead, start the nodes with --shed-delay-ms 0.",
        ),
    ),
    (
        "--backend-max-requests",
        Rule::notice(
            "backend-requests",
            "A node has at most 8,192 open requests to one backend, including event streams.",
            "If you need more, raise --backend-max-requests.",
        ),
    ),
];
const OPENTELEMETRY: Rule<'_> = Rule::notice(
    "opentelemetry",
    "Nodes send traces and log events to the collector in this variable.",
    "To prevent that, set OTEL_SDK_DISABLED=true.",
);
const COLLECTOR: &str = "OTEL_EXPORTER_OTLP_ENDPOINT";

fn check_web_acls(inventory: &Inventory, findings: &mut Findings) -> io::Result<()> {
    for (kind, noun) in [
        ("webacl", "web ACL"),
        ("rulegroup", "rule group"),
        ("regexpatternset", "regex pattern set"),
    ] {
        for resource in inventory.list(&keys::waf_resources(kind))? {
            if WEB_ACL_MEMBERS.split(' ').any(|name| !resource.find_all(name).is_empty()) {
                findings.add(WEB_ACLS, Subject::new(noun, &resource.name), []);
            }
        }
    }
    Ok(())
}

pub(crate) fn check(
    inventory: &Inventory,
    release: Release,
    findings: &mut Findings,
) -> io::Result<()> {
    if release >= Release::V0_4 {
        return Ok(());
    }
    let setting = |name: &str| Subject::new("setting", name);
    inventory.each_served(|served| {
        // An optional group that ends with a repetition. It may contain more, and then is unaffected.
        let is_affected = |pattern: &str| pattern.contains("+)?") || pattern.contains("})?");
        for (name, _) in served.models.iter().filter(|(_, schema)| is_affected(schema)) {
            findings.add(PATTERNS, served.subject(), [served.place(format!("model {name}"))]);
        }
        for Route { key, integration, .. } in &served.routes {
            let responses = integration.responses.values();
            if responses.clone().filter_map(|it| it.selection_pattern.as_deref()).any(is_affected) {
                findings.add(PATTERNS, served.subject(), [served.place(key)]);
            }
            let templates =
                responses.map(|it| &it.templates).chain([&integration.request_templates]);
            let mut texts = templates.flatten().flat_map(|all| all.values().flatten());
            if release == Release::V0_2 && texts.any(|text| text.contains("parseJson")) {
                findings.add(PARSE_JSON, served.subject(), [served.place(key)]);
            }
        }
        for (authorizer, _) in &served.authorizers {
            if authorizer.identity_validation_expression.as_deref().is_some_and(is_affected) {
                let place = served.place(format!("authorizer {}", authorizer.name));
                findings.add(PATTERNS, served.subject(), [place]);
            }
        }
    })?;
    if inventory.get(&keys::throttling())?.is_none_or(|it| it.scope.is_none()) {
        findings.add(THROTTLES, setting("throttle scope"), []);
    }
    if inventory.deployment_bytes >= MANY_DEPLOYMENTS {
        findings.add(DOWNGRADE, setting("release level"), []);
    }
    if release == Release::V0_3 {
        check_web_acls(inventory, findings)?;
        findings.add(AWS_REJECTIONS, setting("--aws-rejections"), []);
        return Ok(());
    }
    for (name, rule) in DEFAULTS {
        findings.add(rule, setting(name), []);
    }
    if std::env::var_os(COLLECTOR).is_some() {
        findings.add(OPENTELEMETRY, setting(COLLECTOR), []);
    }
    for function in inventory.list(&keys::functions())? {
        let is_python = function.latest.runtime.starts_with("python");
        for rule in [CONFINEMENT, ENDPOINTS].into_iter().chain(is_python.then_some(PYTHON_LOGS)) {
            findings.add(rule, Subject::new("function", function.name.as_str()), []);
        }
    }
    Ok(())
}
