//! Declared pools of backends, with the health of their targets on each node.

use std::collections::BTreeMap;

use super::prelude::*;

const GROUPS: &str = "elbv2 DescribeTargetGroups";
const HEALTH: &str = "turnpike DescribeTargetHealth GET /_turnpike/backends";

/// All pools, live. Either of the two permissions is enough to see their names.
pub(super) async fn list(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Backends").live();
    let (groups, health) = match (visit.all(GROUPS).await, visit.get(HEALTH).await) {
        (Err(failure), Err(_)) => return Err(failure),
        both => both,
    };
    let mut pools = BTreeMap::<&str, Vec<&Value>>::new();
    pools.extend(groups.iter().flatten().map(|group| (group.str("TargetGroupName"), Vec::new())));
    for target in health.iter().flat_map(|health| health.list("targets")) {
        pools.entry(target.str("targetGroup")).or_default().push(target);
    }
    let rows = pools.iter().map(|(name, targets)| match health {
        Ok(_) => summary(name, targets),
        Err(_) => json!({"name": name}),
    });
    page.parts.extend(groups.as_ref().err().map(view::problem));
    page.parts.push(health.as_ref().map_or_else(view::problem, |it| view::silent(&it["silent"])));
    let columns = [
        Link("Pool", "name", "./{name}"),
        Badge("State", "state"),
        Figure("Targets", "targets"),
        Figure("Healthy on all nodes", "healthy"),
        Figure("Requests in flight", "inFlight"),
    ];
    let advice = "No pools yet. Create one with “turnpike backends add NAME HOST:PORT”.";
    page.list(&columns, rows.collect(), advice);
    Ok(page)
}

/// A pool's row. Draining targets and nodes that did not respond do not affect its state.
fn summary(name: &str, targets: &[&Value]) -> Value {
    let states = targets.iter().map(|target| {
        let all = target.list("health").iter().map(|it| it.str("state"));
        all.filter(|state| !matches!(*state, "unknown" | "draining")).collect::<Vec<_>>()
    });
    let states: Vec<_> = states.filter(|states| !states.is_empty()).collect();
    let healthy = states.iter().filter(|states| states.iter().all(|it| *it == "healthy")).count();
    let all = states.concat();
    let state = match all.first() {
        None => "empty",
        Some(first) if all.iter().all(|state| state == first) => first,
        Some(_) if all.contains(&"healthy") => "degraded",
        Some(_) => "unhealthy",
    };
    let entries = targets.iter().flat_map(|target| target.list("health"));
    let in_flight: f64 = entries.map(|it| it.number("inFlight")).sum();
    json!({"name": name, "state": state, "targets": targets.len(), "healthy": healthy, "inFlight": in_flight})
}

/// One pool with its targets, health check and listeners, live.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let name = visit.name("name");
    let mut page = Page::new(visit, name).below("Backends", "..").live();
    let groups = visit.call(GROUPS, json!({"Names": [name]})).await;
    let (groups, health) = match (groups, visit.call(HEALTH, json!({"group": name})).await) {
        (Err(failure), _) if failure.status == 400 => {
            return Err(Failure::new(404, failure.message));
        }
        (Err(failure), Err(_)) => return Err(failure),
        both => both,
    };
    page.part("Targets", Vec::new(), health.map(|health| targets(visit, &health)));
    let group = groups.map(|found| found.at("TargetGroups/0").clone());
    if let Ok(group) = &group {
        page.part("Load balancers", Vec::new(), listeners(visit, group).await);
    }
    page.part("Settings", Vec::new(), group.map(|group| settings(&group)));
    Ok(page)
}

fn targets(visit: &Visit, health: &Value) -> Markup {
    let mut rows = Vec::new();
    for target in health.list("targets") {
        for mut row in target.list("health").to_vec() {
            row["target"] = target["target"].clone();
            rows.push(row);
        }
    }
    let columns = [
        Id("Target", "target"),
        Badge("State", "state"),
        Shown("On nodes", "nodes", view::sentence),
        Figure("Requests in flight", "inFlight"),
        Shown("Details", "description", view::sentence),
    ];
    view::list(visit, &columns, rows, "No targets. Add some with “turnpike backends add”.")
}

/// The listeners of the load balancers that use a group.
async fn listeners(visit: &Visit, group: &Value) -> Result<Markup> {
    let mut rows = Vec::new();
    for arn in group.list("LoadBalancerArns") {
        let input = json!({"LoadBalancerArns": [arn]});
        let found = visit.call("elbv2 DescribeLoadBalancers", input).await?;
        let host = found.str("LoadBalancers/0/DNSName");
        for it in visit.all_with("elbv2 DescribeListeners", json!({"LoadBalancerArn": arn})).await?
        {
            let scheme =
                if matches!(it.str("Protocol"), "HTTPS" | "TLS") { "https" } else { "http" };
            let url = format!("{scheme}://{host}:{}", it.text("Port"));
            rows.push(json!({"url": url, "arn": it["ListenerArn"]}));
        }
    }
    let copyable = |value: &Value| view::copyable(value.str(""));
    let columns =
        [Shown("Integration URI", "url", copyable), Shown("Listener ARN", "arn", copyable)];
    Ok(view::table(visit, &columns, &rows, "No listener forwards to this pool."))
}

fn settings(group: &Value) -> Markup {
    let fact = |path| short(&group.text(path));
    let is_grpc = group["ProtocolVersion"] == "GRPC";
    view::facts(&[
        ("Protocol", fact("Protocol")),
        ("Protocol version", fact("ProtocolVersion")),
        ("Health check protocol", fact("HealthCheckProtocol")),
        ("Health check path", fact("HealthCheckPath")),
        ("Success codes", fact(if is_grpc { "Matcher/GrpcCode" } else { "Matcher/HttpCode" })),
        ("Interval (s)", fact("HealthCheckIntervalSeconds")),
        ("Timeout (s)", fact("HealthCheckTimeoutSeconds")),
        ("Target group ARN", view::copyable(group.str("TargetGroupArn"))),
    ])
}
