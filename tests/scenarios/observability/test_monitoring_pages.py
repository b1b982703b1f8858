"""All rules together page only when a person must act."""

import itertools
import re

import pytest

from monitoring import RULES, needs_prometheus, promtool

# Seconds between scrapes, and between evaluations of the rules.
STEP = 20
MINUTES = 32
FOREVER = MINUTES + 1
# The minute of each scrape. A series is a function of the minute, and returns None while absent.
SCRAPES = [second / 60 for second in range(0, MINUTES * 60 + 1, STEP)]
STAGE = 'api="a",stage="live"'


def during(start, end=FOREVER):
    return lambda minute: 1 if start <= minute < end else None


def counter(*periods):
    """A counter that grows evenly by `count` in each period `(start, end, count)`."""
    return lambda minute: sum(
        int(count * min(max((minute - start) / (end - start), 0), 1))
        for start, end, count in periods
    )


def steady(per_minute):
    return 0, MINUTES, per_minute * MINUTES


def requests(stage, successes=(), errors=()):
    series = f'turnpike_requests_total{{api="a",stage="{stage}",status="%s"}}'
    return {series % "2xx": counter(*successes), series % "5xx": counter(*errors)}


def rejections(*periods):
    """Requests that are rejected because members are unreachable."""
    unavailable = f'turnpike_gateway_responses_total{{{STAGE},type="CLUSTER_UNAVAILABLE"}}'
    undecided = 'turnpike_plan_requests_total{plan="p",outcome="undecided"}'
    return dict.fromkeys([unavailable, undecided], counter(*periods))


def bursts(*minutes):
    return rejections(*[(minute, minute + 0.2, 30) for minute in minutes])


def rollout(start, end=FOREVER, state="running"):
    return {f'turnpike_rollout_info{{{STAGE},state="{state}"}}': during(start, end)}


def rollback(minute):
    return {f'turnpike_rollout_decisions_total{{{STAGE},action="rolled-back"}}': during(minute)}


class Cluster:
    """The voters 1 to 3 and the learners 4 and 5, which all report the same `traffic`.

    `outages` has the periods `(start, end)` in which a node is down, and `leaves` has the minute
    at which a node is removed. The other nodes see a node that is down as `state`.
    """

    def __init__(self, traffic, outages=(), leaves=(), state="stopped"):
        self.traffic, self.state = traffic, state
        self.outages, self.leaves = dict(outages), dict(leaves)

    def members(self, minute):
        return [node for node in range(1, 6) if minute < self.leaves.get(node, FOREVER)]

    def is_down(self, node, minute):
        return any(start <= minute < end for start, end in self.outages.get(node, []))

    def scrape(self, node, minute):
        kinds = {it: "voter" if it <= 3 else "learner" for it in self.members(minute)}
        if node not in kinds or self.is_down(node, minute):
            return {}
        down = [it for it in kinds if self.is_down(it, minute)]
        started = max([-60, *(end for _, end in self.outages.get(node, []) if end <= minute)])
        # Each voter is the leader when it goes down, and the election lasts until the next scrape.
        elections = [start for it in (1, 2, 3) for start, _ in self.outages.get(it, [])]
        is_electing = any(0 <= minute - start < STEP / 60 for start in elections)
        has_majority = sum(it <= 3 for it in down) < 2
        found = {
            'turnpike_build_info{version="1"}': 1,
            "process_start_time_seconds{}": started * 60,
            "turnpike_raft_term{}": 1 + sum(start <= minute for start in elections),
            "turnpike_cluster_has_leader{}": int(has_majority and not is_electing),
            "turnpike_cluster_stalled_seconds{}": 8 * is_electing,
            "turnpike_plans_cut_off{}": int(is_electing),
            "turnpike_store_free_bytes{}": 10**10,
            "turnpike_store_reserve_bytes{}": 64 << 20,
        }
        for kind in ("voter", "learner"):
            count, missing = (
                list(kinds.values()).count(kind),
                [kinds[it] for it in down].count(kind),
            )
            stopped = missing if self.state == "stopped" else 0
            found[f'turnpike_cluster_members{{kind="{kind}"}}'] = count
            found[f'turnpike_cluster_live_members{{kind="{kind}"}}'] = count - missing
            found[f'turnpike_cluster_stopped_members{{kind="{kind}"}}'] = stopped
        for it in down:
            labels = f'node="{it}",kind="{kinds[it]}",state="{self.state}"'
            found[f"turnpike_cluster_member_down_info{{{labels}}}"] = 1
        # A restart resets the counters.
        return found | {name: it(minute) - it(started) for name, it in self.traffic.items()}

    def series(self):
        found = {}
        for node, minute in itertools.product(range(1, 6), SCRAPES):
            for name, value in self.scrape(node, minute).items():
                found.setdefault(name.replace("{", f'{{instance="{node}",'), {})[minute] = value
        return {name: values.get for name, values in found.items()}


def rolling(every, down_for, state):
    """A restart of each voter in turn, which rejects requests when a node stops and starts."""
    outages = {node: [(5 + node * every, 5 + node * every + down_for)] for node in (1, 2, 3)}
    changes = [minute for (period,) in outages.values() for minute in period]
    return Cluster(BUSY | bursts(*changes), outages, state=state)


def failing_canary(start, end, errors):
    return requests("live/Canary", errors=[(start, end, errors)])


BUSY = requests("live", [steady(6000)], [steady(1)])
QUIET = requests("live", [steady(4)])
ROLLED_BACK = "TurnpikeCanaryRolledBack live"
BURNS = "TurnpikeErrorBudgetBurns live"
REJECTS = {"TurnpikeClusterRejectsCallers live", "TurnpikeQuotaLeasesStarve"}
# A story's cluster or series, the critical alerts that fire at any time, and the warnings. An alert
# is its name and its label `stage`.
STORIES = {
    "healthy cluster": (Cluster(BUSY), [], []),
    "rolling restart": (rolling(every=1.5, down_for=0.7, state="stopped"), [], []),
    "slow rolling restart": (rolling(every=4, down_for=2, state="stopped"), [], []),
    "rolling restart without clean stops": (rolling(every=2, down_for=1, state="silent"), [], []),
    "learners stop and a voter leaves": (
        Cluster(
            BUSY | bursts(5, 6.5, 8, 9.5), {5: [(5, FOREVER)], 4: [(6.5, FOREVER)]}, leaves={3: 8}
        ),
        [],
        # The remaining two voters cannot lose one.
        ["TurnpikeQuorumAtRisk"],
    ),
    "a voter dies": (
        Cluster(BUSY | bursts(28), {3: [(28, FOREVER)]}, state="silent"),
        [],
        ["TurnpikeMemberDown"],
    ),
    "two voters die": (
        Cluster(BUSY, {2: [(28, FOREVER)], 3: [(28, FOREVER)]}, state="silent"),
        ["TurnpikeNoLeader"],
        ["TurnpikeMemberDown"],
    ),
    "rejections outlast a restart": (
        Cluster(BUSY | rejections((20, MINUTES, 600)), {3: [(20, 21)]}),
        REJECTS,
        [],
    ),
    "rejections during a crash loop": (
        Cluster(
            BUSY | rejections((20, MINUTES, 600)),
            {4: [(minute, minute + 0.5) for minute in range(20, MINUTES)]},
            state="silent",
        ),
        REJECTS,
        ["TurnpikeNodeRestarts"],
    ),
    "rejections while a node keeps stopping cleanly": (
        Cluster(
            BUSY | rejections((5, MINUTES, 1500)),
            {4: [(minute, minute + 0.5) for minute in range(5, MINUTES, 4)]},
        ),
        REJECTS,
        ["TurnpikeNodeRestarts"],
    ),
    "rollback on a busy stage": (
        BUSY | rollout(10, 11) | failing_canary(10, 11, 3000) | rollback(11),
        [],
        # The canary has used a large part of the budget, which is worth a warning.
        [ROLLED_BACK, BURNS],
    ),
    "rollback between two scrapes": (
        QUIET | failing_canary(10.1, 10.2, 10) | rollback(10.2),
        [],
        [ROLLED_BACK],
    ),
    "rollback on a quiet stage": (
        QUIET | rollout(10, 18, "held") | failing_canary(10, 18.5, 10) | rollback(18),
        [],
        [ROLLED_BACK, BURNS],
    ),
    "rollback of a paused rollout": (
        QUIET | rollout(5, 18, "paused") | failing_canary(10, 18, 10) | rollback(18),
        [],
        [ROLLED_BACK, BURNS],
    ),
    "one error after a rollback": (
        requests("live", [steady(4)], [(25, 25.1, 1)])
        | (rollout(2, 3) | failing_canary(2, 3, 10) | rollback(3)),
        [],
        [ROLLED_BACK],
    ),
    "a failing canary is paused instead of rolled back": (
        BUSY | rollout(20, state="paused") | failing_canary(20, MINUTES, 12_000),
        [BURNS],
        [],
    ),
    "the base fails during a rollout": (
        requests("live", [steady(100)], [(20, MINUTES, 240)])
        | (rollout(10) | requests("live/Canary", [steady(10)])),
        [BURNS],
        [],
    ),
    "a manual canary fails in part": (
        QUIET | requests("live/Canary", [steady(4)], [(20, MINUTES, 24)]),
        [BURNS],
        [],
    ),
    "a small manual canary fails": (BUSY | failing_canary(20, MINUTES, 120), [BURNS], []),
    "a manual canary fails after a rollback": (
        QUIET | rollout(18, 19) | failing_canary(18, MINUTES, 60) | rollback(19),
        [BURNS],
        [ROLLED_BACK],
    ),
    "one error on a quiet stage": (requests("live", [steady(1)], [(20, 20.1, 1)]), [], []),
    "a stage fails its only request": (requests("live", errors=[(20, 20.1, 1)]), [BURNS], []),
}


def samples(series):
    """A series in promtool's notation. Prometheus marks a series as stale when it disappears."""
    values = [None, *map(series, SCRAPES)]
    return " ".join(
        f"{value:f}" if value is not None else "_" if before is None else "stale"
        for before, value in itertools.pairwise(values)
    )


@pytest.fixture(scope="module")
def fired(tmp_path_factory):
    """The labels of all alerts that fire at some time.

    Each story is a job of its own. The rules keep jobs apart, so one evaluation serves them all.
    """
    inputs = [
        {"series": name.replace("{", f'{{job="{story}",'), "values": samples(it)}
        for story, (series, _, _) in STORIES.items()
        for name, it in (series.series() if isinstance(series, Cluster) else series).items()
    ]
    history = 'last_over_time(ALERTS{alertstate="firing"}[1h])'
    query = f"group by (job, severity, alertname, stage) ({history})"
    test = {
        "interval": f"{STEP}s",
        "input_series": inputs,
        "promql_expr_test": [{"expr": query, "eval_time": f"{MINUTES}m"}],
    }
    # promtool prints the samples that it did not expect.
    printed = promtool(RULES.read_text(), test, f"{STEP}s", tmp_path_factory.mktemp("stories"))
    found = re.findall(r"\{(.*?)\}", printed.partition("got:")[2])
    assert found, printed
    return [dict(re.findall(r'(\w+)="(.*?)"', labels)) for labels in found]


@needs_prometheus
@pytest.mark.parametrize("story", STORIES)
def test_alerts_page_only_when_a_person_must_act(story, fired):
    _, pages, warnings = STORIES[story]
    alerts = {"critical": set(), "warning": set()}
    for it in fired:
        if it["job"] == story:
            alerts[it["severity"]].add(f"{it['alertname']} {it.get('stage', '')}".strip())
    assert alerts == {"critical": set(pages), "warning": set(warnings)}
