//! `turnpike backends add`: creates the missing parts of a pool, and registers targets.

use anyhow::{bail, ensure};
use clap::{Args, ValueEnum, value_parser};
use serde_json::{Value, json};

use super::api::{Api, items, text};
use super::target::{Target, addresses};
use crate::durations;
use crate::output::{self, Outcome};
use turnpike_model::balancer::{HealthCheck, PoolSettings, attribute};
use turnpike_model::json::{members, without_nulls};
use turnpike_model::tags::VERIFY_TAG;

/// The interval of a new pool's health checks, in seconds.
const INTERVAL: u32 = 5;
/// The timeout of a health check, in seconds, unless the interval is shorter.
const TIMEOUT: u32 = 5;
/// The consecutive checks that change a target's state.
const THRESHOLD: u32 = 2;
/// The statuses of a successful HTTP check.
const SUCCESS: &str = "200-399";
/// The codes of a successful check by gRPC's health service, which a server need not have.
const GRPC_SUCCESS: &str = "0,12";

/// The settings of a pool.
#[derive(Args)]
pub(super) struct Options {
    /// Protocol of requests to the targets. It cannot be changed later [default: http1].
    #[arg(long, value_enum, ignore_case = true, value_name = "VERSION")]
    protocol_version: Option<Version>,
    /// Whether each HTTPS target needs a trusted certificate for its own name [default: true].
    #[arg(long, value_name = "BOOL")]
    verify: Option<bool>,
    /// Keep each caller on one target [default: off].
    #[arg(long, value_enum, value_name = "BY")]
    sticky: Option<Sticky>,
    /// Path for health checks, which must return a status from 200 to 399, or OK in gRPC [default:
    /// only open a connection, or call gRPC's health service].
    #[arg(long, value_name = "PATH")]
    health_path: Option<String>,
    /// Time between health checks [default: 5].
    #[arg(long, value_name = "SECONDS",
        value_parser = durations::seconds(value_parser!(u32).range(1..=300)))]
    health_interval: Option<u32>,
    /// How a node selects a target [default: round-robin].
    #[arg(long, value_enum)]
    algorithm: Option<Algorithm>,
    /// Time over which a new target ramps up to its full share of requests: 30 to 900, or 0 to
    /// disable [default: 0].
    #[arg(long, value_name = "SECONDS",
        value_parser = durations::seconds(value_parser!(u32)))]
    slow_start: Option<u32>,
    /// Time that a drained or removed target has to finish its requests [default: 300].
    #[arg(long, value_name = "SECONDS",
        value_parser = durations::seconds(value_parser!(u32)))]
    drain_seconds: Option<u32>,
    /// How often an idempotent request is sent again after its connection broke: 0 to 3 [default: 1].
    #[arg(long, value_name = "COUNT")]
    retries: Option<u32>,
    /// Also send a GET to another target if its own has responded to nobody for this long, or 0 to
    /// disable. The request may then run twice [default: when the target is frozen].
    #[arg(long, value_name = "SECONDS",
        value_parser = durations::seconds(value_parser!(u32)))]
    hedge_seconds: Option<u32>,
    /// Consecutive failures that eject a target whose peers succeed: 3 to 20 [default: 5].
    #[arg(long, value_name = "COUNT")]
    eject_failures: Option<u32>,
    /// Duration of a target's first ejection [default: 30].
    #[arg(long, value_name = "SECONDS",
        value_parser = durations::seconds(value_parser!(u32)))]
    eject_seconds: Option<u32>,
    /// Share of the targets that can be ejected at a time, or 0 to disable ejection [default: 50].
    #[arg(long, value_name = "PERCENT")]
    max_ejected_percent: Option<u32>,
}

#[derive(Clone, Copy, ValueEnum)]
enum Algorithm {
    /// Each target in turn
    #[value(alias = "round_robin")]
    RoundRobin,
    /// A target with few requests in flight
    #[value(alias = "least_outstanding_requests")]
    LeastOutstandingRequests,
    /// A random target
    #[value(alias = "weighted_random")]
    WeightedRandom,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Version {
    /// HTTP/1.1
    Http1,
    /// HTTP/2
    Http2,
    /// gRPC
    Grpc,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Sticky {
    /// By a cookie that the gateway sets
    #[value(alias = "lb_cookie")]
    Cookie,
    /// By the caller's address
    #[value(alias = "source_ip")]
    SourceIp,
    /// Not at all
    Off,
}

impl Options {
    /// The value of `ProtocolVersion`, if it is given.
    fn version(&self) -> Option<String> {
        Some(self.protocol_version?.to_possible_value()?.get_name().to_ascii_uppercase())
    }

    /// The members of `ModifyTargetGroup` that change the group's health check.
    fn health_check(&self, group: &Value) -> Value {
        let is_new = self.health_path.is_some() && group["HealthCheckProtocol"] == "TCP";
        let protocol = if is_secure(group) { "HTTPS" } else { "HTTP" };
        let matcher = if group["ProtocolVersion"] == "GRPC" {
            let codes =
                |path| if path == HealthCheck::GRPC_HEALTH_PATH { GRPC_SUCCESS } else { "0" };
            self.health_path.as_deref().map(|path| json!({"GrpcCode": codes(path)}))
        } else {
            is_new.then(|| json!({"HttpCode": SUCCESS}))
        };
        without_nulls(json!({
            "HealthCheckPath": self.health_path,
            "HealthCheckProtocol": is_new.then_some(protocol),
            "Matcher": matcher,
            "HealthCheckIntervalSeconds": self.health_interval,
            "HealthCheckTimeoutSeconds": self.health_interval.map(|it| it.min(TIMEOUT)),
        }))
    }

    fn tags(&self) -> Vec<Value> {
        let Self {
            retries, hedge_seconds, eject_failures, eject_seconds, max_ejected_percent, ..
        } = *self;
        let settings = PoolSettings {
            retries,
            hedge_seconds,
            eject_failures,
            eject_seconds,
            max_ejected_percent,
        };
        let tags =
            settings.tags().into_iter().map(|(key, value)| json!({"Key": key, "Value": value}));
        tags.chain(self.verify.map(verification_tag)).collect()
    }

    fn attributes(&self) -> Vec<Value> {
        let algorithm = self.algorithm.and_then(|it| it.to_possible_value());
        let stickiness = self.sticky.and_then(|sticky| match sticky {
            Sticky::Cookie => Some("lb_cookie"),
            Sticky::SourceIp => Some("source_ip"),
            Sticky::Off => None,
        });
        let all = [
            (attribute::STICKINESS, self.sticky.map(|it| (it != Sticky::Off).to_string())),
            (attribute::STICKINESS_TYPE, stickiness.map(str::to_owned)),
            (attribute::ALGORITHM, algorithm.map(|it| it.get_name().replace('-', "_"))),
            (attribute::SLOW_START, self.slow_start.map(|it| it.to_string())),
            (attribute::DEREGISTRATION_DELAY, self.drain_seconds.map(|it| it.to_string())),
        ];
        all.into_iter()
            .filter_map(|(key, value)| Some(json!({"Key": key, "Value": value?})))
            .collect()
    }
}

fn verification_tag(verifies: bool) -> Value {
    json!({"Key": VERIFY_TAG, "Value": if verifies { "on" } else { "off" }})
}

/// Each step checks what exists, so running the command again completes an interrupted run.
pub(super) async fn run(api: &Api, name: &str, targets: &[Target], options: &Options) -> Outcome {
    let existing = api.named("TargetGroups", name).await?;
    let protocol = protocol(name, existing.as_ref(), targets)?;
    ensure!(
        options.verify.is_none() || protocol == "HTTPS",
        "--verify has no effect, because pool {name} uses HTTP; give the targets as https://HOST:PORT"
    );
    if let Some((group, wanted)) = existing.as_ref().zip(options.version()) {
        let current = group["ProtocolVersion"].as_str().unwrap_or("HTTP1");
        ensure!(
            current == wanted,
            "pool {name} uses {current}, and cannot change to {wanted}; create another pool"
        );
    }
    // A service's pool needs no load balancer.
    let is_attached = existing.as_ref().is_some_and(|it| {
        it["ServiceApiId"].is_string() || !items(&it["LoadBalancerArns"]).is_empty()
    });
    let balancer = if is_attached { None } else { unused_balancer(api, name).await? };
    let is_new = existing.is_none();
    let group = match existing {
        Some(group) => group,
        None => create_group(api, name, protocol, options).await?,
    };
    let completed = async {
        configure(api, &group, targets, options).await?;
        if is_attached { Ok(()) } else { attach(api, name, &group, balancer).await }
    };
    if let Err(error) = completed.await {
        if is_new {
            // A rejected option or target must not leave an empty pool. If the deletion fails too,
            // the next run reuses the group.
            let input = json!({"TargetGroupArn": group["TargetGroupArn"]});
            let _ = api.call("DeleteTargetGroup", input).await;
        }
        return Err(error);
    }
    let mut summary = api.summary(&api.pool(name).await?).await?;
    summary["added"] = addresses(targets).into();
    let mut lines = vec![format!("added {} to pool {name}", addresses(targets).join(", "))];
    if let (Some(url), Some(arn)) = (summary["url"].as_str(), summary["listenerArn"].as_str()) {
        lines.extend([format!("Integration URI: {url}"), format!("Listener ARN:    {arn}")]);
    }
    Ok((summary, output::lines(lines)))
}

fn is_secure(group: &Value) -> bool {
    matches!(text(&group["Protocol"]), "HTTPS" | "TLS")
}

/// The protocol that the pool and all targets with a scheme agree on.
fn protocol(name: &str, group: Option<&Value>, targets: &[Target]) -> anyhow::Result<&'static str> {
    let current = group.map(|group| if is_secure(group) { "HTTPS" } else { "HTTP" });
    let protocol = current.or_else(|| targets.iter().find_map(|it| it.protocol)).unwrap_or("HTTP");
    match targets.iter().find(|target| target.protocol.is_some_and(|it| it != protocol)) {
        Some(other) => bail!(
            "pool {name} uses {protocol}, but {other} does not; all targets of a pool must use \
             the same protocol"
        ),
        None => Ok(protocol),
    }
}

/// The load balancer that an interrupted run has left, if there is one.
async fn unused_balancer(api: &Api, name: &str) -> anyhow::Result<Option<Value>> {
    let Some(balancer) = api.named("LoadBalancers", name).await? else { return Ok(None) };
    ensure!(
        api.listeners(&balancer).await?.is_empty(),
        "load balancer {name} already exists and does not forward to a pool with the same name; \
         choose \
         another name"
    );
    Ok(Some(balancer))
}

async fn create_group(
    api: &Api,
    name: &str,
    protocol: &str,
    options: &Options,
) -> anyhow::Result<Value> {
    let mut input = json!({
        "Name": name,
        "Protocol": protocol,
        "ProtocolVersion": options.version(),
        "Port": if protocol == "HTTPS" { 443 } else { 80 },
        "TargetType": "ip",
        "HealthCheckProtocol": "TCP",
        "HealthCheckIntervalSeconds": INTERVAL,
        "HealthCheckTimeoutSeconds": TIMEOUT,
        "HealthyThresholdCount": THRESHOLD,
        "UnhealthyThresholdCount": THRESHOLD,
    });
    if protocol == "HTTPS" {
        input["Tags"] = json!([verification_tag(options.verify.unwrap_or(true))]);
    }
    if options.protocol_version == Some(Version::Grpc) {
        input["HealthCheckProtocol"] = protocol.into();
        input["HealthCheckPath"] = HealthCheck::GRPC_HEALTH_PATH.into();
        input["Matcher"] = json!({"GrpcCode": GRPC_SUCCESS});
    }
    Ok(api.call("CreateTargetGroup", without_nulls(input)).await?["TargetGroups"][0].clone())
}

/// Applies the options and registers the targets. If a step is rejected, the options get their
/// former values again.
async fn configure(
    api: &Api,
    group: &Value,
    targets: &[Target],
    options: &Options,
) -> anyhow::Result<()> {
    let (arn, attributes) = (&group["TargetGroupArn"], options.attributes());
    let check = options.health_check(group);
    let mut former = Vec::new();
    if !attributes.is_empty() {
        let all = api.call("DescribeTargetGroupAttributes", json!({"TargetGroupArn": arn})).await?;
        let is_set = |known: &&Value| attributes.iter().any(|it| it["Key"] == known["Key"]);
        former.extend(items(&all["Attributes"]).iter().filter(is_set).cloned());
    }
    let applied = async {
        set_options(api, arn, check.clone(), attributes).await?;
        register(api, arn, targets, &options.tags()).await
    };
    let Err(error) = applied.await else { return Ok(()) };
    let check = members(&check).map(|(name, _)| (name.to_owned(), group[name].clone())).collect();
    match set_options(api, arn, without_nulls(check), former).await {
        Ok(()) => Err(error),
        Err(_) => Err(error.context("some options may have been applied")),
    }
}

/// Sets the tags and registers the targets. If a target is rejected, the tags are restored.
async fn register(
    api: &Api,
    arn: &Value,
    targets: &[Target],
    tags: &[Value],
) -> anyhow::Result<()> {
    let add = async |tags: &[Value]| {
        api.call("AddTags", json!({"ResourceArns": [arn], "Tags": tags})).await
    };
    let keys: Vec<_> = tags.iter().map(|tag| &tag["Key"]).collect();
    let mut former = Vec::new();
    if !tags.is_empty() {
        let all = api.call("DescribeTags", json!({"ResourceArns": [arn]})).await?;
        let all = items(&all["TagDescriptions"][0]["Tags"]).iter();
        former.extend(all.filter(|tag| keys.contains(&&tag["Key"])).cloned());
        add(tags).await?;
    }
    let targets: Value = targets.iter().map(Target::description).collect();
    let result =
        api.call("RegisterTargets", json!({"TargetGroupArn": arn, "Targets": targets})).await;
    if result.is_err() && !tags.is_empty() {
        api.call("RemoveTags", json!({"ResourceArns": [arn], "TagKeys": keys})).await?;
        if !former.is_empty() {
            add(&former).await?;
        }
    }
    result.map(drop)
}

async fn set_options(
    api: &Api,
    arn: &Value,
    mut check: Value,
    attributes: Vec<Value>,
) -> anyhow::Result<()> {
    if !attributes.is_empty() {
        let input = json!({"TargetGroupArn": arn, "Attributes": attributes});
        api.call("ModifyTargetGroupAttributes", input).await?;
    }
    if members(&check).next().is_some() {
        check["TargetGroupArn"] = arn.clone();
        api.call("ModifyTargetGroup", check).await?;
    }
    Ok(())
}

/// Creates the listener, and the load balancer unless it is given.
async fn attach(
    api: &Api,
    name: &str,
    group: &Value,
    balancer: Option<Value>,
) -> anyhow::Result<()> {
    let balancer = match balancer {
        Some(balancer) => balancer,
        None => {
            let input = json!({"Name": name, "Scheme": "internal"});
            api.call("CreateLoadBalancer", input).await?["LoadBalancers"][0].clone()
        }
    };
    let input = json!({
        "LoadBalancerArn": balancer["LoadBalancerArn"],
        "Protocol": "HTTP",
        "Port": 80,
        "DefaultActions": [{"Type": "forward", "TargetGroupArn": group["TargetGroupArn"]}],
    });
    api.call("CreateListener", input).await.map(drop)
}
