//! The settings that ELBv2 rejects because they are invalid or not supported.

use serde_json::{Value, json};

use crate::plane::{Plane, Rejected, Service, merged};

const ELB: Service = Service::Query { name: "elasticloadbalancing", version: "2015-12-01" };
const INVALID: &str = "ValidationError";
const UNSUPPORTED: &str = "InvalidConfigurationRequest";
const ABSENT: &str = "arn:aws:elasticloadbalancing:us-east-1:000000000000:targetgroup/absent";

/// A change to a valid input, the error's code, and a part of its message.
type Change = (Value, &'static str, &'static str);

/// A control plane with a load balancer, its listener on port 80, and a target group.
struct Pool {
    plane: Plane,
    balancer: String,
    listener: String,
    group: String,
}

impl Pool {
    async fn start() -> Self {
        let plane = Plane::start(ELB).await;
        let input = json!({"Name": "pool", "Protocol": "HTTP", "Port": 80});
        let group = plane.create("CreateTargetGroup", input, "TargetGroupArn").await;
        let input = json!({"Name": "pool"});
        let balancer = plane.create("CreateLoadBalancer", input, "LoadBalancerArn").await;
        let input = json!({
            "LoadBalancerArn": balancer,
            "Protocol": "HTTP",
            "Port": 80,
            "DefaultActions": [{"Type": "forward", "TargetGroupArn": group}],
        });
        let listener = plane.create("CreateListener", input, "ListenerArn").await;
        Self { plane, balancer, listener, group }
    }

    /// Checks that each change is rejected, and then that the unchanged input is accepted.
    async fn check(&self, action: &'static str, valid: Value, changes: Vec<Change>) {
        let cases = changes.into_iter().map(|(change, code, words)| {
            Rejected::new(action, merged(&valid, change), code, words)
        });
        self.plane.assert_rejects(cases).await;
        self.plane.call(action, &valid).await.expect(action);
    }
}

fn pair(key: &str, value: &str) -> Value {
    json!({"Key": key, "Value": value})
}

fn fixed(status: &str, body: &str) -> Value {
    json!({"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": status, "MessageBody": body}})
}

fn redirect(part: &str, value: &str) -> Value {
    json!({"Type": "redirect", "RedirectConfig": {"StatusCode": "HTTP_301", part: value}})
}

fn weighted(weights: &[u32], is_sticky: bool) -> Value {
    let group =
        |(at, weight)| json!({"TargetGroupArn": format!("{ABSENT}/{at}"), "Weight": weight});
    let groups: Vec<Value> = weights.iter().enumerate().map(group).collect();
    let stickiness = is_sticky.then(|| json!({"Enabled": true}));
    json!({"Type": "forward", "ForwardConfig": {"TargetGroups": groups, "TargetGroupStickinessConfig": stickiness}})
}

#[actix::test]
async fn load_balancers() {
    let pool = Pool::start().await;
    let many: Vec<Value> = (0..51).map(|number| pair(&number.to_string(), "")).collect();
    let changes = vec![
        (json!({"Name": "a.b"}), INVALID, "letters, digits and hyphens"),
        (json!({"Name": "a".repeat(33)}), INVALID, "at most 32"),
        (json!({"Type": "gateway"}), UNSUPPORTED, "gateway"),
        (json!({"CustomerOwnedIpv4Pool": "ipv4pool-coip-1"}), UNSUPPORTED, "CustomerOwnedIpv4Pool"),
        (json!({"Tags": [pair("a", "1"), pair("a", "1")]}), "DuplicateTagKeys", ""),
        (json!({"Tags": many}), "TooManyTags", ""),
        (json!({"Tags": [pair("aws:a", "")]}), INVALID, "aws:"),
    ];
    pool.check("CreateLoadBalancer", json!({"Name": "new"}), changes).await;

    let changes = vec![
        (json!({"Names": ["absent"]}), "LoadBalancerNotFound", ""),
        (json!({"Marker": "?"}), INVALID, "Marker"),
    ];
    pool.check("DescribeLoadBalancers", json!({}), changes).await;

    let logs = |value| json!({"Attributes": [pair("access_logs.s3.enabled", value)]});
    let valid = merged(&json!({"LoadBalancerArn": pool.balancer}), logs("false"));
    let changes = vec![(logs("true"), UNSUPPORTED, "access_logs")];
    pool.check("ModifyLoadBalancerAttributes", valid, changes).await;
}

#[actix::test]
async fn target_groups() {
    let pool = Pool::start().await;
    let changes = vec![
        (json!({"TargetType": "lambda"}), UNSUPPORTED, "lambda"),
        (json!({"Protocol": "UDP"}), "UnsupportedProtocol", "UDP"),
        (json!({"ProtocolVersion": "HTTP3"}), INVALID, "HTTP1"),
        (json!({"ProtocolVersion": "GRPC", "Protocol": "TCP"}), INVALID, "HTTPS group"),
        (json!({"ProtocolVersion": "GRPC", "Matcher": {"GrpcCode": "200"}}), INVALID, "0 to 99"),
        (
            json!({"ProtocolVersion": "GRPC", "Matcher": {"HttpCode": "200"}}),
            UNSUPPORTED,
            "GrpcCode",
        ),
        (json!({"Port": 65536}), INVALID, "at 'port'"),
        (json!({"HealthCheckEnabled": false}), UNSUPPORTED, "TCP"),
        (json!({"HealthCheckPath": "/a b"}), INVALID, "HealthCheckPath"),
        (json!({"HealthCheckPath": "/", "Protocol": "TCP"}), INVALID, "TCP health check"),
        (json!({"HealthCheckIntervalSeconds": 0}), INVALID, "greater than or equal to 1"),
        (json!({"HealthCheckTimeoutSeconds": 31}), INVALID, "interval"),
        (json!({"Matcher": {"HttpCode": "2xx"}}), INVALID, "200-299"),
    ];
    let valid = json!({"Name": "new", "Protocol": "HTTP", "Port": 80});
    pool.check("CreateTargetGroup", valid, changes).await;

    let group = json!({"TargetGroupArn": pool.group});
    let target = |id| json!({"Targets": [{"Id": id}]});
    let changes = vec![
        (target("i-0123456789abcdef0"), "InvalidTarget", "IP address or host name"),
        (target("localhost:80"), "InvalidTarget", "port"),
        (target("127.1"), "InvalidTarget", ""),
        (target("a.elb.turnpike.internal"), "InvalidTarget", "load balancer"),
        (json!({"TargetGroupArn": "name"}), INVALID, "ARN of a target group"),
    ];
    pool.check("RegisterTargets", merged(&group, target("127.0.0.1")), changes).await;

    let attribute = |key, value| json!({"Attributes": [pair(key, value)]});
    let delay = "deregistration_delay.timeout_seconds";
    let changes = vec![
        (attribute("load_balancing.algorithm.anomaly_mitigation", "on"), UNSUPPORTED, "anomaly"),
        (attribute(delay, "3601"), INVALID, "0 to 3600"),
        (attribute("proxy_protocol_v2.enabled", "true"), INVALID, "not supported"),
    ];
    let valid = merged(&group, attribute(delay, "3600"));
    pool.check("ModifyTargetGroupAttributes", valid, changes).await;
}

#[actix::test]
async fn listeners() {
    let pool = Pool::start().await;
    let (ok, oidc) = (fixed("200", "ok"), json!({"Type": "authenticate-oidc"}));
    let action = |action: Value| json!({"DefaultActions": [action]});
    let changes = vec![
        (json!({"Port": 80}), "DuplicateListener", "80"),
        (json!({"Protocol": "TCP"}), "UnsupportedProtocol", "HTTP or HTTPS"),
        (json!({"SslPolicy": "any"}), INVALID, "HTTPS or TLS"),
        (json!({"MutualAuthentication": {"Mode": "verify"}}), UNSUPPORTED, "mutual"),
        (json!({"DefaultActions": []}), INVALID, "DefaultActions"),
        (json!({"DefaultActions": [oidc, ok]}), UNSUPPORTED, "authorizer"),
        (json!({"DefaultActions": [ok, ok]}), "TooManyActions", ""),
        (action(fixed("302", "ok")), INVALID, "statusCode"),
        (action(fixed("200", &"x".repeat(1025))), INVALID, "1024"),
        (action(merged(&ok, json!({"TargetGroupArn": "a"}))), UNSUPPORTED, "TargetGroup"),
        (action(weighted(&[1], false)), "TargetGroupNotFound", "absent"),
        (action(weighted(&[0, 0], false)), INVALID, "weight"),
        (action(weighted(&[1; 6], false)), "TooManyTargetGroups", ""),
        (action(weighted(&[1], true)), UNSUPPORTED, "stickiness"),
        (action(redirect("Port", "81")), "InvalidLoadBalancerAction", "loop"),
        (action(redirect("Host", "#{path}")), INVALID, "Host"),
        (action(redirect("Path", "/a\r\nb")), INVALID, "Path"),
    ];
    let valid = json!({"LoadBalancerArn": pool.balancer, "Protocol": "HTTP", "Port": 81});
    pool.check("CreateListener", merged(&valid, action(ok)), changes).await;
}

#[actix::test]
async fn rules() {
    let pool = Pool::start().await;
    let path =
        |values: &[&str]| json!({"Conditions": [{"Field": "path-pattern", "Values": values}]});
    let condition = |field, member: &str, config: Value| json!({"Conditions": [{"Field": field, member: config}]});
    let values = |value| json!({"Values": [value]});
    let regex = json!({"Values": [], "RegexValues": ["a"]});
    let host = json!({"Values": ["a"], "HttpHeaderName": "Host"});
    let changes = vec![
        (json!({"Priority": 0}), INVALID, "at 'priority'"),
        (json!({"Conditions": []}), INVALID, "Conditions"),
        (path(&["a", "b", "c", "d", "e", "f"]), INVALID, "condition-values"),
        (path(&[&"a".repeat(129)]), INVALID, "128"),
        (json!({"Transforms": [{"Type": "url-rewrite"}]}), UNSUPPORTED, "Transforms"),
        (condition("path-pattern", "PathPatternConfig", regex), UNSUPPORTED, "regular"),
        (
            condition("path-pattern", "HostHeaderConfig", values("a")),
            UNSUPPORTED,
            "HostHeaderConfig",
        ),
        (condition("source-ip", "SourceIpConfig", values("10.0.0.1")), INVALID, "CIDR"),
        (
            condition("http-request-method", "HttpRequestMethodConfig", values("get")),
            INVALID,
            "uppercase",
        ),
        (condition("http-header", "HttpHeaderConfig", host), INVALID, "host"),
    ];
    let valid =
        json!({"ListenerArn": pool.listener, "Priority": 1, "Actions": [fixed("200", "ok")]});
    pool.check("CreateRule", merged(&valid, path(&["/"])), changes).await;
}
