"""Alerts that fire when they should, and dashboards that show what nodes report."""

import functools
import itertools
import json
import math
import re
import subprocess

import pytest
import yaml

from charts import CHART, needs_helm, of_kind, render
from conftest import eventually, fetch, serve
from integrations import http, mock, post
from monitoring import (
    DASHBOARDS,
    RULES,
    Prometheus,
    alerts,
    chosen,
    needs_prometheus,
    panels,
)
from plans import COMPONENTS, KEYED, ask, day, make_key, make_plan
from sockets import ME, Socket, http_proxy, make, management

DOCS = CHART.parent / "docs"
# Minutes for which the series below go on; the last one is looked at.
MINUTES = 480
GIGABYTE = 10**9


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
    """Nodes with these releases; None is a release that does not export its version."""
    info = 'turnpike_build_info{instance="%d",version="%s"}'
    known = {info % (at, version): 1 for at, version in enumerate(versions) if version}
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


NODE = releases("1")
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
    ("TurnpikeDiskFillsUp warning", False, each("turnpike_store_free_bytes", GIGABYTE)),
    (
        "TurnpikeDiskFillsUp warning",
        False,
        each("turnpike_store_free_bytes", "90000000000-9000000"),
    ),
    ("TurnpikeDiskFillsUp warning", True, each("turnpike_store_free_bytes", "20000000000-9000000")),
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
    ("TurnpikeRolloutWaits warning", False, decisions(started=200)),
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
    # A canary was rolled back seven minutes ago.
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
    ("TurnpikeMixedReleases warning", True, releases("1", None)),
    ("TurnpikeFileLimitNear warning", False, NODE | files(500)),
    ("TurnpikeFileLimitNear warning", True, NODE | files(740)),
    ("TurnpikeFileLimitNear warning", False, files(740)),
    ("TurnpikeCatalogFillsUp warning", False, catalog(600)),
    ("TurnpikeCatalogFillsUp warning", True, catalog(750)),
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


def promtool_test(alert, fires, series):
    """A case in promtool's words."""
    until = series.get("until", MINUTES)
    values = lambda value: f"{value}{'' if isinstance(value, str) else '+0'}x{until}"
    name, severity = alert.split()
    firing = f'ALERTS{{alertname="{name}",severity="{severity}",alertstate="firing"}}'
    return {
        "interval": "1m",
        "input_series": [
            {"series": name, "values": values(value)}
            for name, value in series.items()
            if name != "until"
        ],
        "promql_expr_test": [
            {
                "expr": f"count({firing})",
                "eval_time": f"{MINUTES}m",
                "exp_samples": [{"labels": "{}", "value": 1}] if fires else [],
            }
        ],
    }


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


def promtool(alert, test, directory):
    case = {"rule_files": ["rules.yaml"], "evaluation_interval": "5m", "tests": [test]}
    (directory / "rules.yaml").write_text(rules_for(alert.split()[0]))
    (directory / "case.yaml").write_text(yaml.safe_dump(case))
    command = ["promtool", "test", "rules", str(directory / "case.yaml")]
    return subprocess.run(command, capture_output=True, text=True, check=False)


@needs_prometheus
@pytest.mark.parametrize(("alert", "fires", "series"), CASES)
def test_alerts_fire_when_they_should(alert, fires, series, tmp_path):
    done = promtool(alert, promtool_test(alert, fires, series), tmp_path)
    assert done.returncode == 0, done.stdout + done.stderr


@needs_prometheus
@pytest.mark.parametrize(
    ("names", "shown"), [([], ""), (["shop", "shop"], "shop "), (["old", "new"], "(old|new) ")]
)
def test_alerts_show_one_name_and_an_absolute_link(names, shown, tmp_path):
    info = 'turnpike_api_info{instance="%d",api="a",name="%s"}'
    series = {info % pair: 1 for pair in enumerate(names)} | decisions(rolled_back=470)
    series['turnpike_build_info{instance="node:9090"}'] = 1
    test = promtool_test("TurnpikeCanaryRolledBack warning", True, series)
    # promtool cannot match patterns, but prints the alerts that it did not expect.
    test["alert_rule_test"] = [
        {"eval_time": f"{MINUTES}m", "alertname": "TurnpikeCanaryRolledBack"}
    ]
    printed = promtool("TurnpikeCanaryRolledBack", test, tmp_path).stderr
    (summary,) = re.findall(r'summary="(.*?)"', printed)
    assert re.fullmatch(rf"The new deployment of API {shown}\(a/prod\) was rolled back", summary)
    assert 'runbook_url="http://node:9090/runbooks#turnpikecanaryrolledback"' in printed


@needs_prometheus
@pytest.mark.parametrize(("namespace", "shown"), [("", "gateway"), ("apis", "apis/gateway")])
def test_alerts_name_the_cluster_also_outside_kubernetes(namespace, shown, tmp_path):
    series = {f'turnpike_cluster_has_leader{{job="gateway",namespace="{namespace}"}}': 0}
    test = promtool_test("TurnpikeNoLeader critical", True, series)
    test["alert_rule_test"] = [{"eval_time": f"{MINUTES}m", "alertname": "TurnpikeNoLeader"}]
    assert f'summary="{shown} has no leader' in promtool("TurnpikeNoLeader", test, tmp_path).stderr


def test_each_alert_has_cases_and_a_runbook():
    known = {f"{alert['alert']} {alert['labels']['severity']}" for alert in alerts()}
    for fires in (True, False):
        assert {name for name, expected, _ in CASES if expected is fires} == known
    headings = re.findall(r"^## (.+)$", (DOCS / "alerts.md").read_text(), re.M)
    assert {alert["alert"] for alert in alerts()} <= set(headings)
    for alert in alerts():
        assert alert["annotations"]["runbook"] == f"docs/alerts.md#{alert['alert'].lower()}"
        assert alert["annotations"]["runbook_url"].endswith(f"}}}}#{alert['alert'].lower()}")


def test_nodes_serve_every_runbook(one):
    page = fetch(f"http://{one.address('metrics')}/runbooks").text
    assert set(re.findall(r"<h2 id=(\w+)>", page)) == {it["alert"].lower() for it in alerts()}
    assert "<li>" in page and "(docs/" in page and not re.search(r'href="[^#]', page)


@needs_helm
def test_the_chart_installs_alerts_and_dashboards():
    values = {"prometheusRule": {"enabled": True}, "dashboards": {"enabled": True}}
    manifests = render(values=values)
    (rule,), (dashboards,) = of_kind(manifests, "PrometheusRule"), of_kind(manifests, "ConfigMap")
    assert rule["spec"] == yaml.safe_load(RULES.read_text())
    files = {f"turnpike-{file.name}": json.loads(file.read_text()) for file in DASHBOARDS}
    assert {name: json.loads(text) for name, text in dashboards["data"].items()} == files


def queries():
    """Everything that alerts and dashboards ask."""
    for group in yaml.safe_load(RULES.read_text())["groups"]:
        yield from (rule["expr"] for rule in group["rules"])
    for dashboard in DASHBOARDS:
        yield from panels(dashboard).values()
        yield from variables(dashboard)


def variables(dashboard):
    """The queries of a dashboard's variables."""
    for variable in json.loads(dashboard.read_text())["templating"]["list"][1:]:
        found = re.fullmatch(r"label_values\((.*), \w+\)|query_result\((.*)\)", variable["query"])
        yield found[1] or found[2]


def test_metrics_that_are_asked_for_exist():
    rows = re.findall(
        r"^\| `(\w+)` \| (\w+) \| ([^|]*) \|", (DOCS / "metrics.md").read_text(), re.M
    )
    labels = {name: set(re.findall(r"`(\w+)`", row)) for name, _, row in rows}
    labels |= {
        f"{name}_bucket": labels[name] | {"le"} for name, kind, _ in rows if kind == "histogram"
    }
    of_targets = {"namespace", "job"}
    for query in queries():
        for metric, matchers in re.findall(r"\b((?:turnpike|process)_\w+)(?:\{([^}]*)\})?", query):
            assert metric in labels, query
            asked = set(re.findall(r"(\w+)(?:=|!=)", matchers))
            assert asked <= labels[metric] | of_targets, query


# What these nodes have nothing of: they run no functions, and all have a vote.
ABSENT = re.compile(r'turnpike_function_|role="learner"')
# The selectors of rules that match nothing here: there is no rollback, partition or overload.
UNSEEN = {
    'turnpike:rollout_decisions:increase5m{action="rolled-back"}',
    "turnpike_plans_cut_off",
    "turnpike_shed_requests_total",
}


class Use:
    """One thing of each kind that dashboards show."""

    def __init__(self, nodes, backend):
        self.nodes = nodes
        paths = {
            "/keyed": {"GET": (mock(response="here"), KEYED)},
            "/cached": {"GET": (http(backend, "/cached"), {})},
            "/long": {"POST": (mock(response="here"), {})},
            "/broken": {"GET": (http("127.0.0.1:1"), {})},
        }
        self.url = serve(nodes[0], paths, components=COMPONENTS)
        self.api, client = self.url("").split("/")[-2], nodes[0].client()
        caching = {"/cacheClusterEnabled": "true", "/cacheClusterSize": "0.5"}
        caching["/~1cached/GET/caching/enabled"] = "true"
        changes = [{"op": "replace", "path": path, "value": to} for path, to in caching.items()]
        client.update_stage(restApiId=self.api, stageName="prod", patchOperations=changes)
        _, self.key = make_key(client, make_plan(client, self.api, quota=day(1_000_000)))
        later = client.create_deployment(restApiId=self.api)["id"]
        self.roll_out(self.api, later, percent=50)
        self.chat = make(nodes[0], {"me": ME, "tell": http_proxy(f"http://{backend}/")})
        later = nodes[0].client("apigatewayv2").create_deployment(ApiId=self.chat)["DeploymentId"]
        self.roll_out(self.chat, later, percent=100)
        self.socket = Socket(nodes[0], self.chat)

    def roll_out(self, api, deployment, percent):
        """Gives a stage a canary, about which the cluster decides nothing."""
        place = ("canary", "start", api, "prod", "--deployment", deployment)
        done = self.nodes[0].command(*place, "--steps", percent, "--interval", "1h")
        assert done.returncode == 0, done.stderr

    def once(self):
        assert ask(self.url("/keyed"), self.key).status == 200
        assert fetch(self.url("/cached")).status == 200
        assert post(self.url("/long"), b'"%s"' % (b"a" * 100_000)).status == 200
        assert fetch(self.url("/broken")).status >= 500
        assert fetch(self.url("/nowhere")).status == 403
        self.socket.say({"action": "tell"})
        assert self.socket.ask({"action": "me"})["me"] == self.socket.id
        management(self.nodes[1], self.chat).post_to_connection(
            ConnectionId=self.socket.id, Data=b"hello"
        )
        assert self.socket.hear() == "hello"
        assert self.nodes[0].command("canary", "set", self.api, "prod", 50).returncode == 0


@needs_prometheus
def test_dashboards_and_rules_find_what_nodes_report(three, backend, tmp_path):
    use = Use(three, backend)
    # An API has either methods or routes.
    asked = {
        f"{dashboard.stem}, {panel}": [
            chosen(query, __rate_interval="30s", api=api) for api in (use.api, use.chat)
        ]
        for dashboard in DASHBOARDS
        for panel, query in panels(dashboard).items()
    }
    with Prometheus(tmp_path, three).running() as prometheus:
        # A quantile of nothing is no number.
        shown = lambda query: [
            found for found in prometheus.ask(query) if found["value"][1] != "NaN"
        ]
        for name, both in asked.items():
            answered = lambda both=both: any(map(shown, both))
            if ABSENT.search(both[0]):
                assert not answered(), name
            else:
                eventually(lambda: use.once() or answered(), what=name)
        found = [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]
        assert found and {rule["health"] for rule in found} == {"ok"}, found
        for dashboard in DASHBOARDS:
            for query in variables(dashboard):
                eventually(
                    lambda query=query: prometheus.ask(chosen(query, api=use.api)), what=query
                )
        # A healthy cluster fires no alert, so a misspelled label would go unnoticed in the result.
        selector = r"\b(?:turnpike|process)[_:][\w:]+(?:\{[^}]*\})?"
        for name in {it for rule in found for it in re.findall(selector, rule["query"])} - UNSEEN:
            eventually(lambda name=name: prometheus.ask(name) or use.once(), what=name)
        eventually(lambda: prometheus.ask(f'turnpike_api_info{{api="{use.api}",name="served"}}'))
