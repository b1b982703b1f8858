"""Each alert fires when it should, and names its subject."""

import functools
import itertools
import json
import math
import re

import pytest
import yaml

from charts import CHART
from monitoring import RULES, alerts, needs_prometheus, promtool

# Minutes for which the series below go on; the last one is looked at.
MINUTES = 480
GIGABYTE = 10**9
MISSING_COST = 'turnpike_costs_missing_total{api="a",stage="prod",route="GET /rows"}'


def cluster(voters, *live):
    """What nodes report that hear from so many of the voters each."""
    return {
        f'{metric}{{instance="{number}"{kind}}}': value
        for number, heard in enumerate(live)
        for metric, kind, value in [
            ("turnpike_cluster_members", ',kind="voter"', voters),
            ("turnpike_cluster_live_members", ',kind="voter"', heard),
            ("turnpike_cluster_has_leader", "", int(heard > voters / 2)),
        ]
    }


def each(metric, *values):
    return {f'{metric}{{instance="{number}"}}': value for number, value in enumerate(values)}


def answers(failed, of):
    """A stage that answers so many requests a minute, and some of them with 5xx."""
    series = 'turnpike_requests_total{api="a",stage="prod",status="%s"}'
    return {series % "5xx": f"0+{failed}", series % "2xx": f"0+{of - failed}"}


def decisions(**minutes):
    """Decisions about a canary, each in a minute of its own, by a node that counts none before."""
    series = 'turnpike_rollout_decisions_total{api="a",stage="prod",action="%s"}'
    return {
        series % action.replace("_", "-"): f"_x{minute} 1+0" for action, minute in minutes.items()
    }


def steps(*parts):
    """A counter that grows by each amount per minute, for each number of minutes in turn."""
    total, values = 0, []
    for growth, minutes in parts:
        values.append(f"{total}+{growth}x{minutes - 1}")
        total += growth * minutes
    return " ".join([*values, f"{total}+{parts[-1][0]}"])


def stage(metric, name="prod", /, **label):
    ((key, value),) = label.items()
    return f'turnpike_{metric}_total{{api="a",stage="{name}",{key}="{value}"}}'


def releases(*versions):
    """Nodes with these releases."""
    info = 'turnpike_build_info{instance="%d",version="%s"}'
    known = {info % (at, version): 1 for at, version in enumerate(versions)}
    return known | each("turnpike_raft_term", *[1] * len(versions))


def restarts(*minutes):
    """A process that started at minute 0, and again at each of these minutes."""
    starts = [0, *minutes]
    runs = [f"{start * 60}+0x{end - start - 1}" for start, end in itertools.pairwise(starts)]
    return each("process_start_time_seconds", " ".join([*runs, f"{starts[-1] * 60}+0"]))


def catalog(used):
    return {"turnpike_catalog_bytes": used, "turnpike_catalog_budget_bytes": 1000}


def files(count):
    return each("process_open_fds", count) | each("process_max_fds", 1000)


def down(seen_by, node, kind="voter", state="silent"):
    labels = f'node="{node}",address="host{node}:9400",kind="{kind}",state="{state}"'
    return {f'turnpike_cluster_member_down_info{{instance="{seen_by}",{labels}}}': 1}


def disk(free, reserve):
    return each("turnpike_store_free_bytes", free) | each("turnpike_store_reserve_bytes", reserve)


def memory(callers=0, bodies=0):
    return {
        'turnpike_peer_memory_bytes{instance="0",peers="callers"}': callers,
        'turnpike_peer_memory_budget_bytes{instance="0",peers="callers"}': 1000,
        'turnpike_bodies_bytes{instance="0"}': bodies,
        'turnpike_bodies_budget_bytes{instance="0"}': 100,
    }


def expiring(use, **days):
    series = 'turnpike_expiring_certificate_timestamp_seconds{instance="0",use="%s",name="%s"}'
    return {series % (use, name): MINUTES * 60 + left * DAY for name, left in days.items()}


def named(kind, identifier, *names):
    series = f'turnpike_{kind}_info{{instance="%d",{kind}="{identifier}",name="%s"}}'
    return {series % pair: 1 for pair in enumerate(names)}


NODE = releases("1")
IGNORED = {'turnpike_ignored_setting_info{resource="stage live of the API shop (a)"}': 1}
PUBLISHED = {'turnpike_published_secret_info{setting="cluster-secret"}': 1}
REFUSED = 'turnpike_functions_refused{instance="0"}'
UNENFORCED = {'turnpike_web_acl_unenforced_rule_info{web_acl="edge",rule="bots"}': 1}
SERVED = {stage("requests", status="2xx"): "0+100"}
TIMEOUTS = stage("integration_failures", reason="timeout")
# Unrouted requests have neither of the labels `method` and `resource`.
ROUTED = {'turnpike_requests_total{api="a",stage="prod",method="GET",status="2xx"}': "0+100"}
UNROUTED = stage("unrouted_requests", status="4xx")
OVERDUE = "turnpike_listener_certificate_overdue_timestamp_seconds"
HEALTHY = cluster(3, 3, 3, 3)
DAY = 24 * 3600
EXPIRY = "turnpike_client_certificate_expiry_timestamp_seconds"
LISTENER_EXPIRY = "turnpike_listener_certificate_expiry_timestamp_seconds"
UNDECIDED = 'turnpike_plan_requests_total{plan="p",outcome="undecided"}'
UNAVAILABLE = stage("gateway_responses", type="CLUSTER_UNAVAILABLE")
THROTTLED = stage("gateway_responses", type="THROTTLED")
(HELD,), (ROLLED_BACK,) = decisions(held=0), decisions(rolled_back=0)
# Alert and severity, whether it fires, and at which metrics: a value that stays, or a first value
# with its growth per minute. `until` is the last minute that there is anything of.
CASES = [
    ("TurnpikeNoLeader critical", False, HEALTHY),
    # One is cut off.
    ("TurnpikeNoLeader critical", False, cluster(3, 1, 2, 2)),
    ("TurnpikeNoLeader critical", True, cluster(3, 1, 1, 1)),
    ("TurnpikeNoLeader critical", True, {"turnpike_raft_term": 3, "until": MINUTES - 20}),
    ("TurnpikeCommitsStalled critical", False, each("turnpike_cluster_stalled_seconds", 0, 12)),
    ("TurnpikeCommitsStalled critical", True, each("turnpike_cluster_stalled_seconds", 0, "0+60")),
    ("TurnpikeMemberDown warning", False, HEALTHY),
    ("TurnpikeMemberDown warning", True, cluster(3, 2, 2) | down(0, 3) | down(1, 3)),
    ("TurnpikeMemberDown warning", True, cluster(3, 2, 2) | down(0, 3, state="stopped")),
    ("TurnpikeMemberDown warning", True, HEALTHY | down(0, 4, "learner")),
    ("TurnpikeMemberDown warning", False, HEALTHY | down(0, 4, "learner", "stopped")),
    # Node 3 is cut off, and its view of the others causes no further alerts.
    (
        "TurnpikeMemberDown warning",
        True,
        cluster(3, 2, 2, 1) | down(0, 3) | down(2, 1) | down(2, 2),
    ),
    ("TurnpikeQuorumAtRisk warning", False, HEALTHY),
    ("TurnpikeQuorumAtRisk warning", True, cluster(3, 2, 2)),
    ("TurnpikeQuorumAtRisk warning", False, cluster(5, 4, 4, 4, 4)),
    ("TurnpikeQuorumAtRisk warning", True, cluster(5, 3, 3, 3)),
    # There is nothing to be had for a single node.
    ("TurnpikeQuorumAtRisk warning", False, cluster(1, 1)),
    ("TurnpikeVoterLost warning", False, HEALTHY),
    ("TurnpikeVoterLost warning", True, cluster(5, 4, 4, 4, 4)),
    ("TurnpikeBackendDown warning", False, each("turnpike_backend_up", 1, 1)),
    ("TurnpikeBackendDown warning", True, each("turnpike_backend_up", 1, 0)),
    ("TurnpikeCertificateExpires warning", False, each(EXPIRY, math.inf)),
    ("TurnpikeCertificateExpires warning", False, each(EXPIRY, 20 * DAY)),
    ("TurnpikeCertificateExpires warning", True, each(EXPIRY, 9 * DAY)),
    ("TurnpikeListenerCertificateExpires warning", False, each(LISTENER_EXPIRY, math.inf)),
    ("TurnpikeListenerCertificateExpires warning", False, each(LISTENER_EXPIRY, 9 * DAY)),
    ("TurnpikeListenerCertificateExpires warning", True, each(LISTENER_EXPIRY, 3 * DAY)),
    (
        "TurnpikeApplyLag warning",
        False,
        each("turnpike_raft_committed_index", 9000, 9000)
        | each("turnpike_raft_applied_index", 9000, 8900),
    ),
    (
        "TurnpikeApplyLag warning",
        True,
        each("turnpike_raft_committed_index", 9000, 7000)
        | each("turnpike_raft_applied_index", 9000, 7000),
    ),
    ("TurnpikeDiskFillsUp warning", False, disk(GIGABYTE, reserve=0)),
    ("TurnpikeDiskFillsUp warning", False, disk("90000000000-9000000", reserve=0)),
    ("TurnpikeDiskFillsUp warning", True, disk("20000000000-9000000", reserve=0)),
    ("TurnpikeDiskFillsUp warning", True, disk("90000000000-9000000", reserve=70 * GIGABYTE)),
    ("TurnpikeDiskFillsUp warning", True, disk(3 * GIGABYTE, reserve=2 * GIGABYTE)),
    ("TurnpikeDiskFillsUp warning", False, disk(5 * GIGABYTE, reserve=2 * GIGABYTE)),
    ("TurnpikeDiskFull critical", False, disk(3 * GIGABYTE, reserve=2 * GIGABYTE)),
    ("TurnpikeDiskFull critical", True, disk(GIGABYTE, reserve=2 * GIGABYTE)),
    ("TurnpikeDiskFull critical", True, disk(10**8, reserve=0)),
    ("TurnpikeDiskFull critical", False, each("turnpike_store_free_bytes", GIGABYTE)),
    ("TurnpikeDiskFull critical", True, each("turnpike_store_free_bytes", GIGABYTE, 10**8)),
    ("TurnpikeQuotaLeasesStarve critical", False, {UNDECIDED: 7, "turnpike_plans_cut_off": 0}),
    ("TurnpikeQuotaLeasesStarve critical", True, {UNDECIDED: "0+3"}),
    ("TurnpikeQuotaLeasesStarve critical", True, each("turnpike_plans_cut_off", 0, 1)),
    ("TurnpikeClusterRejectsCallers critical", False, {UNAVAILABLE: 7, THROTTLED: "0+900"}),
    ("TurnpikeClusterRejectsCallers critical", True, {UNAVAILABLE: "0+3"}),
    ("TurnpikeCanaryRolledBack warning", False, decisions(started=430, promoted=450)),
    ("TurnpikeCanaryRolledBack warning", False, decisions(started=200, rolled_back=300)),
    ("TurnpikeCanaryRolledBack warning", True, decisions(started=430, rolled_back=450)),
    # Another one of the same node.
    (
        "TurnpikeCanaryRolledBack warning",
        True,
        {ROLLED_BACK: "1x450 2+0"},
    ),
    # Callers have given up for ten minutes: without successes, with them, and on an unused stage.
    *[
        (
            "TurnpikeBackendHangs critical",
            (before, now) == (100, 0),
            {
                stage("requests", status="2xx"): steps((before, 470), (now, 10)),
                stage("requests", status="4xx"): steps((0, 470), (500, 10)),
                stage("gateway_responses", type="CLIENT_CLOSED_REQUEST"): steps(
                    (0, 470), (500, 10)
                ),
            },
        )
        for before, now in [(100, 0), (100, 100), (0, 0)]
    ],
    ("TurnpikeRolloutWaits warning", False, decisions(started=200)),
    ("TurnpikeRolloutWaits warning", False, {'turnpike_rollout_info{api="a",state="running"}': 1}),
    ("TurnpikeRolloutWaits warning", True, {'turnpike_rollout_info{api="a",state="held"}': 1}),
    ("TurnpikeRolloutWaits warning", False, decisions(started=200, held=450)),
    ("TurnpikeRolloutWaits warning", False, decisions(started=200, held=300, raised=310)),
    ("TurnpikeRolloutWaits warning", True, decisions(started=200, held=300)),
    ("TurnpikeRolloutWaits warning", True, decisions(raised=290, paused=300)),
    # The stage was deleted, or the node started again while the canary is served.
    ("TurnpikeRolloutWaits warning", False, {HELD: "_x100 1x200 _"}),
    (
        "TurnpikeRolloutWaits warning",
        True,
        {HELD: "_x100 1x200 _", 'turnpike_requests_total{api="a",stage="prod/Canary"}': "0+1"},
    ),
    ("TurnpikeErrorBudgetBurns critical", False, answers(8, of=1000)),
    ("TurnpikeErrorBudgetBurns critical", True, answers(20, of=1000)),
    ("TurnpikeErrorBudgetBurns warning", False, answers(1, of=1000)),
    ("TurnpikeErrorBudgetBurns warning", True, answers(8, of=1000)),
    # A canary counts toward its stage's budget.
    *[
        (
            "TurnpikeErrorBudgetBurns warning",
            errors == 9,
            answers(0, of=1000) | {stage("requests", "prod/Canary", status="5xx"): f"0+{errors}"},
        )
        for errors in (3, 9)
    ],
    # The traffic ended seven minutes ago.
    (
        "TurnpikeErrorBudgetBurns warning",
        False,
        {
            stage("requests", "prod/Canary", status=status): steps((0, 420), (9, 53), (0, 7))
            for status in ("2xx", "5xx")
        },
    ),
    # A backend recovered twelve minutes ago.
    (
        "TurnpikeErrorBudgetBurns warning",
        False,
        SERVED | {stage("requests", status="5xx"): steps((50, 468), (0, 12))},
    ),
    ("TurnpikeIntegrationFails warning", True, SERVED | {TIMEOUTS: "0+10"}),
    ("TurnpikeIntegrationFails warning", False, SERVED | {TIMEOUTS: "0+1"}),
    ("TurnpikeIntegrationFails warning", False, SERVED | {TIMEOUTS: steps((50, 473), (0, 7))}),
    (
        "TurnpikeIntegrationFails warning",
        False,
        SERVED | {stage("integration_failures", reason="backend_5xx"): "0+50"},
    ),
    (
        "TurnpikeIntegrationFails warning",
        True,
        {stage("websocket_events", metric="MessageCount"): "0+100", TIMEOUTS: "0+10"},
    ),
    ("TurnpikeClientErrorsSurge warning", True, ROUTED | {UNROUTED: steps((0, 450), (90, 30))}),
    ("TurnpikeClientErrorsSurge warning", False, ROUTED | {UNROUTED: "0+90"}),
    (
        "TurnpikeClientErrorsSurge warning",
        False,
        ROUTED | {UNROUTED: steps((0, 440), (90, 33), (0, 7))},
    ),
    ("TurnpikeNodeRestarts warning", True, NODE | restarts(450, 460, 475)),
    ("TurnpikeNodeRestarts warning", False, NODE | restarts(475)),
    ("TurnpikeNodeRestarts warning", False, NODE | restarts(440, 450, 460)),
    # The process is not a node.
    ("TurnpikeNodeRestarts warning", False, restarts(450, 460, 475)),
    ("TurnpikeMixedReleases warning", False, releases("1", "1")),
    ("TurnpikeMixedReleases warning", True, releases("1", "2")),
    ("TurnpikeFileLimitNear warning", False, NODE | files(500)),
    ("TurnpikeFileLimitNear warning", True, NODE | files(740)),
    ("TurnpikeFileLimitNear warning", False, files(740)),
    ("TurnpikeCatalogFillsUp warning", False, catalog(600)),
    ("TurnpikeCatalogFillsUp warning", True, catalog(750)),
    ("TurnpikeMemoryFillsUp warning", False, memory(callers=700, bodies=70)),
    ("TurnpikeMemoryFillsUp warning", True, memory(callers=900)),
    ("TurnpikeMemoryFillsUp warning", True, memory(bodies=90)),
    ("TurnpikeSettingIgnored warning", False, IGNORED | {"until": MINUTES - 20}),
    ("TurnpikeSettingIgnored warning", True, IGNORED),
    ("TurnpikeSettingIgnored warning", True, UNENFORCED),
    ("TurnpikeSecretPublished critical", False, PUBLISHED | {"until": MINUTES - 20}),
    ("TurnpikeSecretPublished critical", True, PUBLISHED),
    ("TurnpikeFunctionsRefused critical", False, {REFUSED: 0}),
    ("TurnpikeFunctionsRefused critical", True, {REFUSED: 1}),
    ("TurnpikeCostMissing warning", False, {MISSING_COST: 5}),
    ("TurnpikeCostMissing warning", True, {MISSING_COST: "0+1"}),
    ("TurnpikeCostMissing warning", True, {MISSING_COST: f"_x{MINUTES - 6} 1+0"}),
    ("TurnpikeNodeOverloaded critical", False, each("turnpike_shed_requests_total", 0, 900)),
    ("TurnpikeNodeOverloaded critical", True, each("turnpike_shed_requests_total", 0, "0+900")),
    # A six-day certificate with three days left, and with one.
    *[
        (
            "TurnpikeListenerCertificateExpires warning",
            days == 1,
            each(LISTENER_EXPIRY, MINUTES * 60 + days * DAY)
            | each(OVERDUE, MINUTES * 60 + (days - 1.5) * DAY),
        )
        for days in (3, 1)
    ],
]


def input_series(series):
    until = series.get("until", MINUTES)
    return [
        {"series": name, "values": f"{value}{'' if isinstance(value, str) else '+0'}x{until}"}
        for name, value in series.items()
        if name != "until"
    ]


@functools.cache
def rules_for(name):
    """The rule file with only one alert and the rules that it needs, which saves CPU time."""
    groups = yaml.safe_load(RULES.read_text())["groups"]
    needed = name
    for group in reversed(groups):
        kept = []
        for rule in reversed(group["rules"]):
            if rule.get("alert") == name or ("record" in rule and rule["record"] in needed):
                kept.insert(0, rule)
                needed += json.dumps(rule)
        group["rules"] = kept
    return json.dumps({"groups": groups})


@pytest.fixture(scope="module")
def firing(tmp_path_factory):
    """Returns the case number and the severity of each firing alert with a name.

    Each case is a job of its own. The rules keep jobs apart, so one evaluation serves them all.
    """

    @functools.cache
    def evaluate(name):
        inputs = []
        for number, (alert, _, series) in enumerate(CASES):
            for it in input_series(series) if alert.split()[0] == name else []:
                metric, _, labels = it["series"].partition("{")
                inputs.append(it | {"series": f'{metric}{{job="{number}",{labels or "}"}'})
        query = f'ALERTS{{alertname="{name}",alertstate="firing"}}'
        test = {
            "interval": "1m",
            "input_series": inputs,
            "promql_expr_test": [{"expr": query, "eval_time": f"{MINUTES}m"}],
        }
        # promtool prints the samples that it did not expect. Each alert has a case that fires.
        printed = promtool(rules_for(name), test, "5m", tmp_path_factory.mktemp(name))
        found = re.findall(r'\bjob="(\d+)".*?\bseverity="(\w+)"', printed.partition("got:")[2])
        assert found, printed
        return [(int(number), severity) for number, severity in found]

    return evaluate


@needs_prometheus
@pytest.mark.parametrize("number", range(len(CASES)), ids=lambda it: f"{CASES[it][0]}-{it}")
def test_alerts_fire_when_they_should(number, firing):
    alert, fires, series = CASES[number]
    name, severity = alert.split()
    assert firing(name).count((number, severity)) == int(fires), series


SHOP = named("api", "a", "shop", "shop")
ROLLBACK = decisions(rolled_back=470)
# An alert, its metrics, and a pattern of its summary.
SUMMARIES = [
    (
        "TurnpikeNoLeader",
        cluster(3, 1) | down(0, 3) | down(0, 2) | down(0, 4, "learner"),
        "gateway has no leader and is rejecting changes; "
        "node 2 at host2:9400 is down; node 3 at host3:9400 is down",
    ),
    (
        "TurnpikeNoLeader",
        {'turnpike_cluster_has_leader{namespace="apis"}': 0},
        "apis/gateway has no leader and is rejecting changes",
    ),
    (
        "TurnpikeCommitsStalled",
        each("turnpike_cluster_stalled_seconds", 0, 90),
        "gateway: no commit for 90 seconds while changes are pending on 1",
    ),
    (
        "TurnpikeMemberDown",
        cluster(3, 2, 2) | down(0, 3) | down(1, 3),
        "Node 3 at host3:9400, a voter of gateway, is down",
    ),
    (
        "TurnpikeQuorumAtRisk",
        cluster(3, 2, 2, 1) | down(0, 3) | down(1, 3) | down(2, 1),
        "gateway will lose its quorum if one more voter fails; node 3 at host3:9400 is down",
    ),
    ("TurnpikeVoterLost", cluster(3, 2) | down(0, 3), ".* quorum; node 3 at host3:9400 is down"),
    (
        "TurnpikeBackendDown",
        {'turnpike_backend_up{pool="orders",target="10.0.0.1:80"}': 0},
        "Target 10.0.0.1:80 in pool orders is failing .*",
    ),
    (
        "TurnpikeCertificateExpires",
        each(EXPIRY, MINUTES * 60 + 2 * DAY)
        | expiring("client", later=9, first=2)
        | expiring("listener", other=1),
        "A client certificate in gateway expires in 2d 0h 0m 0s: first",
    ),
    (
        "TurnpikeListenerCertificateExpires",
        each(LISTENER_EXPIRY, MINUTES * 60 + 2 * DAY) | expiring("listener", shop=2),
        "A TLS certificate served by 0 expires in 2d 0h 0m 0s: shop",
    ),
    (
        "TurnpikeQuotaLeasesStarve",
        {UNDECIDED: "0+3"} | named("plan", "p", "gold", "gold"),
        r"Nodes in gateway cannot report usage of the plan gold \(p\), and reject .* allowance",
    ),
    (
        "TurnpikeQuotaLeasesStarve",
        each("turnpike_plans_cut_off", 0, 1),
        "Nodes in gateway cannot report usage, and reject .* allowance; 1 is cut off",
    ),
    (
        "TurnpikeClusterRejectsCallers",
        {UNAVAILABLE: "0+3"} | SHOP,
        r"Requests to API shop \(a/prod\) are rejected .*",
    ),
    ("TurnpikeMemoryFillsUp", memory(bodies=90), "0 uses 90% of its memory for bodies .*"),
    ("TurnpikeSettingIgnored", IGNORED, r".* no effect: stage live of the API shop \(a\)"),
    ("TurnpikeSettingIgnored", UNENFORCED, ".* no effect: web ACL edge"),
    ("TurnpikeCostMissing", {MISSING_COST: "0+1"} | SHOP, r"API shop \(a/prod\) .* GET /rows, .*"),
    ("TurnpikeErrorBudgetBurns", answers(20, of=1000) | SHOP, r"API shop \(a/prod\) .* 2% of .*"),
    ("TurnpikeRolloutWaits", decisions(held=300) | SHOP, r"The rollout on API shop \(a/prod\) .*"),
    ("TurnpikeCanaryRolledBack", ROLLBACK | SHOP, r".* of API shop \(a/prod\) was rolled back"),
    # The API was deleted, or the nodes differ after a rename.
    ("TurnpikeCanaryRolledBack", ROLLBACK, r".* of API \(a/prod\) was rolled back"),
    (
        "TurnpikeCanaryRolledBack",
        ROLLBACK | named("api", "a", "old", "new"),
        r".* of API (old|new) \(a/prod\) was rolled back",
    ),
]


@needs_prometheus
@pytest.mark.parametrize(("alert", "series", "pattern"), SUMMARIES)
def test_alerts_name_their_subject_and_link_to_a_runbook(alert, series, pattern, tmp_path):
    series = series | {'turnpike_build_info{instance="node:9090"}': 1}
    series = {name.replace("{", '{job="gateway",'): value for name, value in series.items()}
    # promtool cannot match patterns, but prints the alerts that it did not expect.
    test = {
        "interval": "1m",
        "input_series": input_series(series),
        "alert_rule_test": [{"eval_time": f"{MINUTES}m", "alertname": alert}],
    }
    printed = promtool(rules_for(alert), test, "5m", tmp_path)
    (summary,) = set(re.findall(r'summary="(.*?)"', printed))
    assert re.fullmatch(pattern, summary)
    assert f'runbook_url="http://node:9090/runbooks#{alert.lower()}"' in printed


def test_each_alert_has_cases_and_a_runbook():
    known = {f"{alert['alert']} {alert['labels']['severity']}" for alert in alerts()}
    for fires in (True, False):
        assert {name for name, expected, _ in CASES if expected is fires} == known
    headings = re.findall(r"^## (.+)$", (CHART.parent / "docs/alerts.md").read_text(), re.M)
    assert {alert["alert"] for alert in alerts()} <= set(headings)
    for alert in alerts():
        assert alert["annotations"]["runbook"] == f"docs/alerts.md#{alert['alert'].lower()}"
        assert alert["annotations"]["runbook_url"].endswith(f"}}}}#{alert['alert'].lower()}")
