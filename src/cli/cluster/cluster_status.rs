//! `turnpike cluster status`: the table, and the verdicts of `--check` and `--check-voters`.

use serde_json::Value;

use super::{encryption, secret_rotation};
use crate::output;
use crate::output::Output;
use crate::remote::{Remote, STATUS};
use turnpike_model::duration;
use turnpike_model::json::{items, text};

const HEAD: [&str; 12] = [
    "NODE",
    "ROLE",
    "LIVE",
    "APPLIED",
    "BEHIND",
    "LEVEL",
    "ADDRESS",
    "RTT",
    "RELEASE",
    "UPTIME",
    "MEMORY",
    "DISK FREE",
];

pub(crate) fn table(answer: &Value) -> String {
    let text = |value: &Value| match value {
        Value::Bool(true) => "yes".to_owned(),
        Value::Bool(false) => "NO".to_owned(),
        other => output::cell(other),
    };
    let members = items(&answer["members"]).iter();
    let furthest =
        members.clone().filter_map(|member| member["applied"].as_u64()).max().unwrap_or_default();
    let rows: Vec<Vec<String>> = members
        .map(|member| {
            let behind = member["applied"].as_u64().map(|applied| (furthest - applied).to_string());
            let mut row: Vec<String> =
                ["id", "role", "live", "applied"].iter().map(|name| text(&member[name])).collect();
            if is_stopped(member) {
                "stopped".clone_into(&mut row[2]);
            }
            row.push(behind.unwrap_or_else(|| "-".to_owned()));
            row.push(text(&member["level"]));
            row.push(text(&member["address"]));
            row.push(round_trip(member).unwrap_or_else(|| "-".to_owned()));
            row.push(text(&member["release"]));
            row.extend(resources(member));
            row
        })
        .collect();
    let restoring = match answer["restoring"]["documents"].as_u64() {
        Some(documents) => format!(
            "\na backup of {documents} documents is being restored; if the restore was \
             interrupted, run it again"
        ),
        None => String::new(),
    };
    let drained = items(&answer["drained"]).iter();
    let drained: String =
        drained.map(|node| format!("\nnode {node} is drained until it restarts")).collect();
    let encryption = encryption::state(&answer["encryption"]);
    let encryption = encryption.map(|state| format!("\n{state}")).unwrap_or_default();
    let secret = secret_rotation::lines(&answer["secret"]);
    let problems = voter_problems(answer, 0).into_iter().map(|it| format!("\nWARNING: {it}"));
    format!(
        "{}\n\nterm {}, as reported by node {}{drained}{restoring}{encryption}{secret}{}",
        output::table(&HEAD, &rows),
        answer["node"]["term"],
        answer["node"]["id"],
        String::from_iter(problems)
    )
}

/// Whether a member has stopped cleanly.
pub(crate) fn is_stopped(member: &Value) -> bool {
    member["state"] == "stopped"
}

/// A member's uptime, resident memory and free disk space.
fn resources(member: &Value) -> [String; 3] {
    let size = |name: &str| member[name].as_u64().map(output::size);
    let uptime = member["uptimeSeconds"].as_u64().map(duration::approximate);
    [uptime, size("memoryBytes"), size("diskFreeBytes")]
        .map(|it| it.unwrap_or_else(|| "-".to_owned()))
}

/// The round-trip time to a member, if the node has measured it.
pub(crate) fn round_trip(member: &Value) -> Option<String> {
    Some(format!("{:.1} ms", member["roundTripMilliseconds"].as_f64()?))
}

/// Number of log entries that a member of a healthy cluster may be behind.
const MAX_BEHIND: u64 = 1000;

/// The reasons why the node cannot commit changes.
pub(crate) fn problems(status: &Value) -> Vec<String> {
    items(&status["health"]["problems"]).iter().map(|it| text(it).to_owned()).collect()
}

/// Fails if the cluster is unhealthy.
pub(crate) fn check(status: &Value) -> anyhow::Result<()> {
    let members = items(&status["members"]).iter();
    let furthest = members.clone().filter_map(|member| member["applied"].as_u64()).max();
    let mut problems = problems(status);
    // An autoscaler stops learners all the time.
    let members = members.filter(|member| !(is_stopped(member) && member["role"] == "learner"));
    problems.extend(
        members.filter_map(|it| Some(format!("node {} {}", it["id"], fault(it, furthest)?))),
    );
    anyhow::ensure!(problems.is_empty(), "the cluster is unhealthy: {}", problems.join("; "));
    Ok(())
}

/// Prints the status, and fails unless a voter can be restarted safely.
pub(crate) async fn require_voters(
    remote: &Remote,
    expected: usize,
    output: Output,
) -> anyhow::Result<()> {
    let problems = match remote.get(STATUS).await {
        Ok(status) => {
            output.print(&status, table(&status))?;
            voter_problems(&status, expected)
        }
        Err(error) => vec![format!("{error:#}")],
    };
    anyhow::ensure!(
        problems.is_empty(),
        "restarting a voter is not safe: {}. Restore the voters first. If a Helm upgrade is the \
         fix, run it with --set upgradeCheck.enabled=false",
        problems.join("; ")
    );
    Ok(())
}

fn voter_problems(status: &Value, expected: usize) -> Vec<String> {
    let members = items(&status["members"]);
    let voters: Vec<_> = members.iter().filter(|member| member["role"] != "learner").collect();
    let furthest = members.iter().filter_map(|member| member["applied"].as_u64()).max();
    let mut problems = problems(status);
    if voters.len() < expected {
        problems.push(format!("expected {expected} voters, but found {}", voters.len()));
    }
    problems.extend(voters.into_iter().filter_map(|voter| {
        let fault = fault(voter, furthest)?;
        Some(format!("voter {} at {} {fault}", voter["id"], text(&voter["address"])))
    }));
    problems
}

/// Why a member is unhealthy, given the highest log index that any member has applied.
fn fault(member: &Value, furthest: Option<u64>) -> Option<&'static str> {
    let Some(applied) = member["applied"].as_u64() else { return Some("does not respond") };
    (applied == 0 || Some(applied + MAX_BEHIND) < furthest).then_some("has not caught up")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_check_fails_for_a_problem_and_for_a_member_that_is_silent_or_far_behind() {
        for (applied, problems, is_healthy) in [
            (json!(4000), json!([]), true),
            (json!(4000), json!(["stalled"]), false),
            (json!(3999), json!([]), false),
            (json!(null), json!([]), false),
        ] {
            let members = json!([{"id": 1, "applied": 5000}, {"id": 2, "applied": applied}]);
            let status = json!({"members": members, "health": {"problems": problems}});
            assert_eq!(check(&status).is_ok(), is_healthy, "{status}");
        }
    }

    #[test]
    fn the_check_of_voters_ignores_learners() {
        for (role, applied, expected, problem) in [
            ("follower", json!(5000), 2, ""),
            ("learner", json!(null), 1, ""),
            ("learner", json!(5000), 2, "expected 2 voters, but found 1"),
            ("follower", json!(null), 1, "voter 2 at b:1 does not respond"),
            ("candidate", json!(1), 1, "voter 2 at b:1 has not caught up"),
        ] {
            let status = json!({"members": [
                {"id": 1, "role": "leader", "address": "a:1", "applied": 5000},
                {"id": 2, "role": role, "address": "b:1", "applied": applied},
            ]});
            assert_eq!(voter_problems(&status, expected).concat(), problem, "{status}");
        }
    }

    #[test]
    fn the_table_has_a_line_for_each_member() {
        let member = |id: u64, role: &str| json!({"id": id, "role": role, "address": "here:1"});
        let with = |mut member: Value, more: Value| {
            let more = more.as_object().cloned().unwrap_or_default();
            member.as_object_mut().expect("an object").extend(more);
            member
        };
        let answer = json!({"node": {"id": 1, "term": 3}, "members": [
            with(member(1, "leader"), json!({"live": true, "applied": 9, "level": 2, "roundTripMilliseconds": 80.0,
                "release": "0.4.0", "uptimeSeconds": 3700, "memoryBytes": 3 << 20, "diskFreeBytes": 2048})),
            with(member(2, "follower"), json!({"live": false, "applied": null, "level": null})),
            with(member(3, "follower"), json!({"live": true, "applied": 7, "level": 2})),
        ]});
        let table = table(&answer);
        let words: Vec<Vec<&str>> =
            table.lines().map(|line| line.split_whitespace().collect()).collect();
        for (line, expected) in [
            (0, "NODE ROLE LIVE APPLIED BEHIND LEVEL ADDRESS RTT RELEASE UPTIME MEMORY DISK FREE"),
            (1, "1 leader yes 9 0 2 here:1 80.0 ms 0.4.0 1h1m 3.0 MiB 2.0 KiB"),
            (2, "2 follower NO - - - here:1 - - - - -"),
            (3, "3 follower yes 7 2 2 here:1 - - - - -"),
            (6, "WARNING: voter 2 at here:1 does not respond"),
        ] {
            assert_eq!(words[line].join(" "), expected);
        }
    }
}
