//! A web ACL whose ten rules are all evaluated, and never match.

use std::net::{Ipv4Addr, SocketAddr};
use std::time::Duration;

use anyhow::Context as _;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::{browser, signature};
use crate::gateway::admin::{self, Api, STAGE};
use crate::load::{Call, Clients};

/// Number of blocks in the IP set.
const BLOCKS: u32 = 10_000;
/// Timeout for a new association to take effect.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(60);

/// A plain request with the fields that the rules inspect.
pub(crate) fn call(api: &Api, gateway: SocketAddr) -> Call {
    let url = api.url_of(gateway, "plain?q=red%20shoes&page=2");
    Call { header: vec![browser::AGENT.to_owned()], ..Call::get(url) }
}

/// The blocks of the IP set. They are not adjacent, so they cannot be merged. They lie on both sides
/// of the loopback network, so a lookup has to search them.
pub(crate) fn blocks() -> Vec<String> {
    let block = |at: u32| Ipv4Addr::from_bits((100 << 24) + at * 0x2300);
    let blocks = (0..).map(block).filter(|first| !first.is_loopback()).take(BLOCKS as usize);
    blocks.map(|first| format!("{first}/24")).collect()
}

/// Puts an API behind the web ACL, and returns when that blocks a request that a rule matches.
pub(crate) async fn protect(
    api: &Api,
    node: SocketAddr,
    gateway: SocketAddr,
) -> anyhow::Result<()> {
    let set = json!({
        "Name": "bench", "Scope": "REGIONAL", "IPAddressVersion": "IPV4", "Addresses": blocks(),
    });
    let set = create(node, "CreateIPSet", &set).await?;
    let acl = json!({
        "Name": "bench", "Scope": "REGIONAL", "DefaultAction": { "Allow": {} },
        "VisibilityConfig": visibility("bench"), "Rules": rules(&set),
    });
    let acl = create(node, "CreateWebACL", &acl).await?;
    let stage = format!("arn:aws:apigateway:us-east-1::/restapis/{}/stages/{STAGE}", api.id);
    wafv2(node, "AssociateWebACL", &json!({ "WebACLArn": acl, "ResourceArn": stage })).await?;

    // Only the last rule blocks this request.
    let labelled = Call::get(api.url_of(gateway, "plain?debug=1"));
    let mut client = Clients::of(&labelled)?.make(1)?.remove(0);
    let blocking = async {
        while client.fetch().await?.0 != 403 {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        Ok(())
    };
    tokio::time::timeout(EFFECT_TIMEOUT, blocking).await.context("the web ACL has no effect")?
}

fn rules(ip_set: &str) -> Vec<Value> {
    let (path, query) = (json!({ "UriPath": {} }), json!({ "QueryString": {} }));
    let agent = json!({ "SingleHeader": { "Name": "user-agent" } });
    let bytes = |field: &Value, position: &str, text: &str, transformations: &[&str]| {
        json!({ "ByteMatchStatement": {
            "FieldToMatch": field, "PositionalConstraint": position,
            "SearchString": STANDARD.encode(text), "TextTransformations": steps(transformations),
        } })
    };
    let get = bytes(&json!({ "Method": {} }), "EXACTLY", "GET", &["NONE"]);
    let not_get = json!({ "NotStatement": { "Statement": get } });
    let statements = [
        json!({ "IPSetReferenceStatement": { "ARN": ip_set } }),
        json!({ "RateBasedStatement": { "Limit": 2_000_000_000, "AggregateKeyType": "IP" } }),
        bytes(&path, "CONTAINS", "/admin", &["URL_DECODE", "LOWERCASE"]),
        bytes(&agent, "CONTAINS", "badbot", &["LOWERCASE"]),
        bytes(&query, "CONTAINS", "../", &["URL_DECODE"]),
        json!({ "RegexMatchStatement": {
            "FieldToMatch": path, "RegexString": r"\.(php|env|git)$",
            "TextTransformations": steps(&["LOWERCASE"]),
        } }),
        json!({ "SizeConstraintStatement": {
            "FieldToMatch": query, "ComparisonOperator": "GT", "Size": 2048,
            "TextTransformations": steps(&["NONE"]),
        } }),
        json!({ "AndStatement": {
            "Statements": [bytes(&path, "ENDS_WITH", "/plain", &["NONE"]), not_get],
        } }),
        bytes(&query, "STARTS_WITH", "debug=", &["NONE"]),
        json!({ "LabelMatchStatement": { "Scope": "LABEL", "Key": "bench:debug" } }),
    ];
    let rule = |(priority, statement)| {
        let name = format!("rule{priority}");
        json!({
            "Name": name, "Priority": priority, "Statement": statement,
            "Action": { "Block": {} }, "VisibilityConfig": visibility(&name),
        })
    };
    let mut rules: Vec<Value> = (0_u32..).zip(statements).map(rule).collect();
    rules[8]["Action"] = json!({ "Count": {} });
    rules[8]["RuleLabels"] = json!([{ "Name": "bench:debug" }]);
    rules
}

fn steps(transformations: &[&str]) -> Value {
    let step = |(priority, kind)| json!({ "Priority": priority, "Type": kind });
    (0_u32..).zip(transformations).map(step).collect()
}

fn visibility(name: &str) -> Value {
    json!({ "MetricName": name, "CloudWatchMetricsEnabled": true, "SampledRequestsEnabled": true })
}

/// Creates a resource, and returns its ARN.
async fn create(node: SocketAddr, operation: &str, input: &Value) -> anyhow::Result<String> {
    let output: Value = serde_json::from_str(&wafv2(node, operation, input).await?)?;
    admin::text(&output["Summary"], "ARN")
}

async fn wafv2(node: SocketAddr, operation: &str, input: &Value) -> anyhow::Result<String> {
    let header = vec![format!("x-amz-target: AWSWAF_20190729.{operation}")];
    let call =
        Call { header, body: Some(input.to_string()), ..Call::get(format!("http://{node}/")) };
    signature::post(call, "wafv2", "application/x-amz-json-1.1").await.context(operation.to_owned())
}
