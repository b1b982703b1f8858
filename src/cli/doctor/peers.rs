//! The other members, as the node that runs here sees them: whether they live, their releases, and
//! their clocks.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use serde_json::Value;
use turnpike_cluster::RELEASE_LEVEL;
use turnpike_identity::sigv4::Credentials;

use super::{Finding, web_acls};
use crate::cluster::{cluster_status, secret_rotation, throttles};
use crate::incomplete;
use crate::remote::{Remote, STATUS};
use turnpike_model::json::{items, text};
use turnpike_node::Config;

/// Difference of two clocks, in milliseconds, from which on quotas are counted for the wrong day
/// for a while.
const LATE: u64 = 1000;
/// Difference from which on signatures are refused: five minutes.
const TOO_LATE: u64 = 300_000;

pub(super) async fn check(config: &Config, is_running: bool) -> Vec<Finding> {
    if !is_running {
        let message = "skipped: checking the other members requires a running node";
        return vec![Finding::ok("clock", message)];
    }
    match ask(config).await {
        Ok([status, clocks, throttling, web_acls, warnings]) => {
            let mut findings = commits(&status);
            findings.extend(members(&status));
            findings.extend(secret(&status["secret"]));
            findings.extend(throttle_scope(&throttling));
            findings.extend(web_acls::check(&web_acls));
            findings.extend(items(&clocks["clocks"]).iter().filter_map(clock));
            findings.extend(mistakes(&warnings));
            let silent = items(&clocks["clocks"]).iter().filter(|it| clock(it).is_none());
            incomplete::report_silent(&silent.map(|it| it["node"].clone()).collect(), "checks");
            findings
        }
        Err(error) => {
            let advice =
                "set the root credentials (TURNPIKE_ROOT_…) and the node's --admin address";
            incomplete::report(format!("the running cluster was not checked; {advice}"));
            vec![Finding::warning("members", format!("{error:#}"), advice)]
        }
    }
}

async fn ask(config: &Config) -> anyhow::Result<[Value; 5]> {
    // Where signatures are off, any are taken.
    let credentials = config.root.clone().unwrap_or_else(|| Credentials {
        access_key_id: "none".to_owned(),
        secret_access_key: "none".to_owned(),
    });
    let endpoint = format!("http://{}", from_here(config.admin));
    let remote = Remote::new(&endpoint, credentials.into(), &config.region)?;
    let status = remote.get(STATUS).await?;
    // If one of these calls fails, the status must still be checked, because it may show the cause.
    let optional = async |path: &str| {
        remote.get(path).await.unwrap_or_else(|error| {
            incomplete::report(format!("a check was skipped; fix the cause first: {error:#}"));
            Value::Null
        })
    };
    let clocks = optional("/_turnpike/cluster/clocks").await;
    let throttling = optional(throttles::PATH).await;
    let web_acls = optional(web_acls::PATH).await;
    let warnings = optional("/_turnpike/warnings").await;
    Ok([status, clocks, throttling, web_acls, warnings])
}

/// The settings in the cluster that probably do not do what their operators meant.
fn mistakes(response: &Value) -> Vec<Finding> {
    let listed = items(&response["warnings"]);
    let finding = |it: &Value| {
        Finding::warning(text(&it["resource"]), text(&it["problem"]), text(&it["remedy"]))
    };
    let mut findings: Vec<_> = listed.iter().map(finding).collect();
    if let Some(count) = response["count"].as_u64().filter(|count| *count > listed.len() as u64) {
        let message = format!("only {} of {count} mistaken settings are listed", listed.len());
        let advice = "correct these, and run doctor again";
        incomplete::report(format!("{message}; {advice}"));
        findings.push(Finding::warning("cluster", message, advice));
    }
    findings
}

/// An address that a node listens on, as this machine reaches it.
fn from_here(address: SocketAddr) -> SocketAddr {
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, address.port())
}

fn commits(status: &Value) -> Vec<Finding> {
    let problems = cluster_status::problems(status);
    if problems.is_empty() {
        return vec![Finding::ok("commits", "the cluster has a majority and accepts changes")];
    }
    let advice = "start the unreachable voters, and check the network and their disks";
    problems.into_iter().map(|problem| Finding::error("commits", problem, advice)).collect()
}

/// Warns about a rotation of the cluster secret that is not finished.
fn secret(status: &Value) -> Option<Finding> {
    let (check, state) = ("cluster secret", secret_rotation::state(status)?);
    Some(match secret_rotation::next_step(status) {
        Some(step) => Finding::warning(check, state, step),
        None => Finding::ok(check, state),
    })
}

/// Shows how throttles are counted, if the node has reported it.
fn throttle_scope(settings: &Value) -> Option<Finding> {
    (!settings.is_null()).then(|| Finding::ok("throttles", throttles::describe(settings)))
}

fn members(status: &Value) -> Vec<Finding> {
    let members = items(&status["members"]).iter();
    members
        .map(|member| {
            let (check, address) = (format!("node {}", member["id"]), &member["address"]);
            let address = address.as_str().unwrap_or_default();
            match member["level"].as_u64().unwrap_or_default() {
                _ if cluster_status::is_stopped(member) && member["role"] == "learner" => {
                    Finding::ok(check, "the learner has stopped cleanly")
                }
                _ if member["live"] != true => Finding::warning(
                    check,
                    format!("the node does not respond at {address}"),
                    "start the node, or remove it with `turnpike cluster remove`",
                ),
                level if level == u64::from(RELEASE_LEVEL) => {
                    let time = cluster_status::round_trip(member);
                    let time = time.map(|time| format!("; round trip {time}")).unwrap_or_default();
                    Finding::ok(check, format!("responds at {address}, with level {level}{time}"))
                }
                level => Finding::warning(
                    check,
                    format!(
                        "the node has release level {level}; this binary has level {RELEASE_LEVEL}"
                    ),
                    "finish the upgrade",
                ),
            }
        })
        .collect()
}

/// What a member's clock is like; nothing of one that does not answer.
fn clock(told: &Value) -> Option<Finding> {
    let ahead = told["aheadMilliseconds"].as_i64()?;
    let (check, apart) = ("clock", ahead.unsigned_abs());
    let way = if ahead < 0 { "behind" } else { "ahead of" };
    let message =
        format!("the clock of node {} is {apart} ms {way} this node's clock", told["node"]);
    let advice = "synchronize the hosts' clocks with chrony or systemd-timesyncd";
    Some(match apart {
        TOO_LATE.. => Finding::error(check, message, advice),
        LATE.. => Finding::warning(check, message, advice),
        _ => Finding::ok(check, message),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::doctor::State;

    #[test]
    fn clocks_may_differ_a_little() {
        for (ahead, expected) in [
            (json!(-20), Some(State::Ok)),
            (json!(1000), Some(State::Warning)),
            (json!(-299_999), Some(State::Warning)),
            (json!(-300_000), Some(State::Error)),
            (Value::Null, None),
        ] {
            let finding = clock(&json!({"node": 2, "aheadMilliseconds": ahead}));
            assert_eq!(finding.map(|finding| finding.state), expected, "{ahead}");
        }
    }

    #[test]
    fn members_that_are_silent_or_of_another_release_are_told() {
        let status = json!({"members": [
            {"id": 1, "address": "a:1", "live": true, "level": RELEASE_LEVEL},
            {"id": 2, "address": "b:1", "live": false, "level": null},
            {"id": 3, "address": "c:1", "live": true, "level": RELEASE_LEVEL + 1},
            {"id": 4, "address": "d:1", "live": true, "level": RELEASE_LEVEL - 1},
        ]});
        let states: Vec<State> =
            members(&status).into_iter().map(|finding| finding.state).collect();
        assert_eq!(states, [State::Ok, State::Warning, State::Warning, State::Warning]);
    }
}
