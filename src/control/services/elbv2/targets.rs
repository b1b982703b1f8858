//! Targets: registration, deregistration and health.

use std::net::IpAddr;

use serde_json::{Value, json};

use super::input::{Parameters, is_label};
use super::{Output, State, Target, limits};
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_model::balancer::{
    self, TargetGroup, TargetReason, TargetState, TargetStatus, name_in_host,
};

/// Maximum length of a host name, and of each of its labels (RFC 1035).
const MAX_HOST: usize = 253;
const MAX_LABEL: usize = 63;

impl Target<'_> {
    /// A target that is registered stays as it is, and one that is draining returns to service.
    pub(super) async fn register_targets(&self) -> Output {
        self.change_group(|group| {
            for new in self.given_targets(group)? {
                match group.targets.iter_mut().find(|old| is_same(old, &new)) {
                    Some(old) if old.draining_since.is_some() => *old = new,
                    Some(old) => old.zone = new.zone,
                    None => group.targets.push(new),
                }
            }
            limits::TARGETS.check(group.targets.len())?;
            Ok(json!({}))
        })
        .await
    }

    /// As at AWS, a target that is not registered is not an error.
    pub(super) async fn deregister_targets(&self) -> Output {
        self.change_group(|group| {
            for given in self.given_targets(group)? {
                if let Some(target) = group.targets.iter_mut().find(|it| is_same(it, &given)) {
                    target.draining_since.get_or_insert(self.now());
                }
            }
            Ok(json!({}))
        })
        .await
    }

    /// Reports the view of the node that serves the call.
    pub(super) fn describe_target_health(&self) -> Output {
        let group = self.group(self.form.text("TargetGroupArn"))?.value;
        let existing: Vec<_> = group.targets_at(self.now()).cloned().collect();
        let given = self.given_targets(&group)?;
        let is_used = self.users(&group.arn)?.contains_key(&group.arn);
        let mut statuses = (self.context.state::<State>()?.statuses)();
        statuses.retain(|status| status.group_arn == group.arn);
        let with_anomalies = !self.form.list("Include").is_empty();
        let describe = |asked: &balancer::Target| {
            let found = existing.iter().find(|it| is_same(it, asked));
            // A host name has a status for each address, and is as healthy as the best of them.
            let own = statuses.iter().filter(|it| it.port == asked.port && it.id == asked.id);
            let status = own.min_by_key(|status| (status.state, status.ejected, status.failing));
            let is_anomalous = status.is_some_and(|it| it.ejected || it.failing);
            let result = if is_anomalous { "anomalous" } else { "normal" };
            let zone = found.and_then(|it| it.zone.as_ref());
            json!({
                "Target": {"Id": asked.id, "Port": asked.port, "AvailabilityZone": zone},
                "HealthCheckPort": group.health_check.port.unwrap_or(asked.port).to_string(),
                "TargetHealth": health(found, status, is_used),
                "AnomalyDetection": with_anomalies.then(|| json!({"Result": result})),
            })
        };
        let asked = if given.is_empty() { &existing } else { &given };
        Ok(json!({"TargetHealthDescriptions": asked.iter().map(describe).collect::<Value>()}))
    }

    /// The call's targets, as they would be registered now.
    fn given_targets(&self, group: &TargetGroup) -> Result<Vec<balancer::Target>, Error> {
        let mut targets = Vec::new();
        for given in self.form.items("Targets", limits::TARGETS_PER_CALL)? {
            given.allow_only("Id Port AvailabilityZone")?;
            let id = given.required("Id")?;
            let invalid = |why| told("InvalidTarget", format!("Invalid target {id:.253?}: {why}."));
            targets.push(balancer::Target {
                id: canonical_id(id).map_err(invalid)?,
                port: given.port("Port")?.unwrap_or(group.port),
                registered: self.now(),
                draining_since: None,
                zone: given.bounded("AvailabilityZone", MAX_LABEL)?,
            });
        }
        Ok(targets)
    }
}

fn is_same(a: &balancer::Target, b: &balancer::Target) -> bool {
    a.port == b.port && a.id == b.id
}

/// Describes a target's health. The document decides whether it is registered or draining.
fn health(
    target: Option<&balancer::Target>,
    status: Option<&TargetStatus>,
    is_used: bool,
) -> Value {
    use TargetReason::{DeregistrationInProgress, InitialHealthChecking, NotInUse, NotRegistered};
    use TargetState::{Draining, Initial, Unused};
    let (state, reason, description) = match (target, status) {
        (None, _) => (Unused, NotRegistered, "Target is not registered to the target group"),
        (Some(target), _) if target.draining_since.is_some() => {
            (Draining, DeregistrationInProgress, "Target deregistration is in progress")
        }
        (_, Some(it)) => {
            return json!({"State": it.state, "Reason": it.reason, "Description": it.description});
        }
        _ if is_used => (Initial, InitialHealthChecking, "Initial health checks in progress"),
        _ => (Unused, NotInUse, "No listener or rule forwards to the target group"),
    };
    json!({"State": state, "Reason": reason, "Description": description})
}

/// Returns the one spelling of an IP address or a host name, or the reason why `id` is neither.
fn canonical_id(id: &str) -> Result<String, &'static str> {
    if let Ok(address) = id.parse::<IpAddr>().map(|address| address.to_canonical()) {
        return match address.is_unspecified() || address.is_multicast() {
            true => Err("expected the address of a single host"),
            false => Ok(address.to_string()),
        };
    }
    let is_hex = |text: &str| text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if id.strip_prefix("i-").is_some_and(|rest| matches!(rest.len(), 8 | 17) && is_hex(rest)) {
        return Err(
            "Turnpike cannot look up EC2 instances; specify the instance's IP address or host name",
        );
    }
    if name_in_host(id).is_some() {
        return Err("a load balancer cannot be a target; register its targets instead");
    }
    let (host, name) = (id.to_ascii_lowercase(), id.strip_suffix('.').unwrap_or(id));
    // Some resolvers read a name such as 127.1 or 0x7f000001 as an address.
    let last = host[..name.len()].rsplit('.').next().unwrap_or_default();
    let is_number =
        last.bytes().all(|it| it.is_ascii_digit()) || last.strip_prefix("0x").is_some_and(is_hex);
    let is_valid = |label: &str| label.len() <= MAX_LABEL && is_label(label, b"-_");
    match name.len() <= MAX_HOST && name.split('.').all(is_valid) && !is_number {
        true => Ok(host),
        false => Err("expected an IP address or a host name, without a scheme, port or brackets"),
    }
}
