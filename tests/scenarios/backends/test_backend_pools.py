"""Every backend is a pool: name resolution, balancing, ejection, retries and limits."""

import collections
import concurrent.futures
import itertools
import json
import random
import subprocess
import time

import pytest

from conftest import eventually, fetch, free_port, replace, serve
from dns_server import REFUSED, SERVFAIL, SILENT, DnsServer
from networks import mounts
from plans import COMPONENTS, KEYED, ask, day, make_key, make_plan
from pools import (
    KINDS,
    TIMED_OUT,
    Callers,
    forwarding,
    metric,
    named,
    node_with,
    proxy,
    served_by,
    started_targets,
)
from server_processes import FAULTS, running
from stories import explain, story
from targets import dropping, failing, hanging, holding, ok
from telemetry import api_of


@pytest.fixture(scope="module")
def dns():
    with DnsServer() as server:
        yield server


@pytest.fixture(scope="module")
def node(dns, tmp_path_factory):
    with node_with(tmp_path_factory.mktemp("pools"), dns_server=dns.address) as started:
        yield started


@pytest.fixture
def start():
    with started_targets() as function:
        yield function


def name_of(pool):
    return pool.partition(":")[0]


def hosts(*targets):
    return {target.host for target in targets}


def arrivals(targets):
    return sum(len(target.requests) for target in targets)


def wait_until_served_by(url, *targets):
    is_served = lambda: set(served_by(url, 2 * len(targets))) == hosts(*targets)
    eventually(is_served, what=f"responses of {hosts(*targets)}", pause=0.1)


@pytest.mark.parametrize("kind", KINDS)
def test_requests_are_balanced_over_all_addresses_of_a_name(node, dns, start, kind):
    targets = start(ok, ok, ok)
    pool = named(dns, targets)
    served = served_by(proxy(node, pool, kind)("/a"), 30)
    assert set(served) == hosts(*targets) and min(served.values()) >= 8
    assert {it.headers["Host"] for target in targets for it in target.requests} == {pool}


@pytest.mark.parametrize("kind", KINDS)
def test_a_changed_record_is_followed_and_the_old_address_is_drained(node, dns, start, kind):
    old, new = start(holding, ok)
    pool = named(dns, [old])
    url = proxy(node, pool, kind)
    with concurrent.futures.ThreadPoolExecutor() as threads, Callers(url("/a"), ["POST"]) as busy:
        held = threads.submit(fetch, url("/held"), "POST")
        eventually(lambda: "/held" in [it.path for it in old.requests])
        dns.records[name_of(pool)] = [new.host]
        wait_until_served_by(url("/a"), new)
        old.released.set()
        assert (held.result().status, held.result().text) == (200, old.host)
    assert not busy.failures()
    assert served_by(url("/a"), 6) == {new.host: 6}
    eventually(lambda: not old.connections, what="the old connections to close")


def test_a_record_is_cached_for_its_ttl(node, dns, start, monkeypatch):
    monkeypatch.setattr(dns, "ttl", 300)
    (target,) = start(lambda it: it.reply(200, it.server.host, "Connection: close"))
    pool = named(dns, [target])
    assert served_by(proxy(node, pool)("/a"), 20) == {target.host: 20}
    # A busy machine may make the resolver repeat its query.
    assert dns.queries[name_of(pool)] < 10


@pytest.mark.parametrize("failure", [SILENT, SERVFAIL, REFUSED])
def test_the_last_addresses_stay_while_dns_fails(node, dns, start, failure):
    # Every request needs a new connection.
    old, new = start(lambda it: it.reply(200, it.server.host, "Connection: close"), ok)
    pool = named(dns, [old])
    url, name = proxy(node, pool)("/a"), name_of(pool)
    with Callers(url, ["GET"], pause=0.1) as callers:
        callers.wait_for(1)
        dns.records[name] = failure
        before = dns.queries[name]
        eventually(lambda: dns.queries[name] > before + 1, what="two failed queries")
        callers.wait_for(5)
        dns.records[name] = [new.host]
        callers.wait_for(1, new.host)
    assert not callers.failures()


def test_a_name_that_does_not_exist_yet_is_found_later(node, dns, start):
    (target,) = start(ok)
    pool = named(dns, [target])
    del dns.records[name_of(pool)]
    urls = [proxy(node, pool, kind)("/a") for kind in KINDS]
    assert all(fetch(url).status >= 500 for url in urls)
    dns.records[name_of(pool)] = [target.host]
    for url in urls:
        wait_until_served_by(url, target)


def test_the_hosts_file_search_domains_and_name_servers_of_the_system_are_used(tmp_path, start):
    if subprocess.run(["unshare", "--mount", "true"], capture_output=True).returncode:
        pytest.skip("no mount namespaces here")
    first, second, third = start(ok, ok, ok)
    # The file cannot specify a port, so each run has its own addresses.
    down, up = (f"127.53.{random.randrange(256)}.{last}" for last in (1, 2))
    (tmp_path / "resolv.conf").write_text(
        f"nameserver {down}\nnameserver {up}\nsearch shop.svc.test svc.test\noptions ndots:5\n"
    )
    (tmp_path / "hosts").write_text(f"{first.host} listed\n{second.host} other listed\n")
    bind = 'for f in hosts resolv.conf; do mount --bind "$0/$f" /etc/$f; done; exec "$@"'
    with (
        DnsServer(down, 53, default=SILENT),
        DnsServer(up, 53) as dns,
        mounts(),
        node_with(tmp_path, ["unshare", "--mount", "sh", "-ec", bind, tmp_path]) as node,
    ):
        dns.records |= {"orders.shop.svc.test": [third.host], "listed.svc.test": [third.host]}
        url = lambda name: proxy(node, f"{name}:{first.port}")("/a")
        for name in "orders", "orders.shop", "orders.shop.svc.test.":
            wait_until_served_by(url(name), third)
        # Neither the silent server nor a failing search domain keeps a name at its old address.
        dns.records |= {"moving.shop.svc.test": SERVFAIL, "moving.svc.test": [first.host]}
        moving = url("moving")
        wait_until_served_by(moving, first)
        dns.records["moving.svc.test"] = [second.host]
        wait_until_served_by(moving, second)
        listed = url("listed")
        assert set(served_by(listed, 6)) == hosts(first, second)
        (tmp_path / "hosts").write_text(f"{third.host} listed\n")
        wait_until_served_by(listed, third)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("fault", ["black_hole", "stop"])
def test_addresses_that_accept_no_connection_fail_no_post(node, dns, start, kind, fault):
    *dead, alive = start(ok, ok, ok)
    for target in dead:
        getattr(target, fault)()
    url = proxy(node, named(dns, [*dead, alive]), kind)
    assert served_by(url("/a"), 4, "POST", b"x" * 200_000) == {alive.host: 4}
    assert len(alive.requests) == 4


@pytest.mark.parametrize(("fault", "kind"), [("killed", "REST"), ("black-holed", "HTTP")])
def test_no_get_fails_when_one_of_three_targets_does(node, dns, fault, kind):
    with running(["target"] * 3, free_port()) as targets:
        pool = named(dns, targets)
        with Callers(proxy(node, pool, kind)("/a")) as callers:
            callers.wait_for(20, targets[0].host)
            targets[0].process.send_signal(FAULTS[fault])
            callers.wait_for(120)
    assert not callers.failures()
    requests = callers.counted().total()
    assert requests <= metric(node, "backend_attempts_total", pool=pool) <= 1.2 * requests


def test_a_get_is_rescued_from_a_target_that_fails_after_responding_to_another(node, dns, start):
    targets = start(holding, holding)
    url = proxy(node, named(dns, targets))
    with concurrent.futures.ThreadPoolExecutor() as threads:
        held = threads.submit(fetch, url("/held"), timeout=60)
        eventually(lambda: arrivals(targets))
        other, failed = sorted(targets, key=lambda target: len(target.requests))
        # Only the target that holds the request can respond to this one.
        other.behaviour = dropping
        assert served_by(url("/a"), 1) == {failed.host: 1}
        other.behaviour = ok
        failed.black_hole()
        assert (held.result().status, held.result().text) == (200, other.host)


def fail_five_times(url):
    """A target that was slow once is avoided for a moment, so the number of requests varies."""
    served = collections.Counter()
    eventually(lambda: served.update(served_by(url, 1)) or served[500] == 5, what="five failures")
    return served


@pytest.mark.parametrize("kind", KINDS)
def test_a_target_is_ejected_after_five_consecutive_failures(node, dns, start, kind):
    bad, *good = start(failing, ok, ok)
    pool = named(dns, [bad, *good])
    url = proxy(node, pool, kind)("/a")
    served = fail_five_times(url) + served_by(url, 12)
    # A response is passed on, whatever its status.
    assert served[500] == len(bad.requests) == 5
    names = "attempts_total", "failures_total", "ejections_total", "up", "in_flight"
    of = lambda it: [metric(node, f"backend_{n}", pool=pool, target=it.address) for n in names]
    assert of(bad) == [5, 5, 1, 0, 0]
    eventually(lambda: of(good[0]) == [served[good[0].host], 0, 0, 1, 0])
    assert metric(node, "backend_retries_total", pool=pool) == 0


def test_occasional_failures_and_client_errors_eject_no_target(node, dns, start):
    statuses = itertools.cycle([500, 500, 500, 500, 200])
    targets = start(lambda it: it.reply(next(statuses), ""), lambda it: it.reply(404, ""), ok, ok)
    pool = named(dns, targets)
    served_by(proxy(node, pool)("/a"), 48)
    assert metric(node, "backend_ejections_total", pool=pool) == 0


@pytest.mark.parametrize("size", [1, 2, 3, 4])
def test_no_target_is_ejected_if_all_fail(node, dns, start, size):
    targets = start(*[failing] * size)
    pool = named(dns, targets)
    url = proxy(node, pool)("/a")

    def all_have_failed_five_times():
        assert served_by(url, size) == {500: size}
        return all(len(target.requests) >= 5 for target in targets)

    eventually(all_have_failed_five_times)
    assert metric(node, "backend_ejections_total", pool=pool) == 0
    # The gateway has not made this status up.
    before = arrivals(targets)
    assert served_by(url, 4) == {500: 4} and arrivals(targets) == before + 4


@pytest.mark.parametrize("fault", ["refusing", "dropping"])
def test_an_ejected_target_is_used_when_the_others_fail(node, dns, start, fault):
    recovered, other = start(failing, ok)
    url = proxy(node, named(dns, [recovered, other]))("/a")
    fail_five_times(url)
    recovered.behaviour = ok
    other.behaviour = dropping
    if fault == "refusing":
        other.stop()
    assert served_by(url, 20) == {recovered.host: 20}


def test_a_request_that_has_tried_all_targets_reports_a_network_error(node, dns, start):
    refusing, other = start(ok, dropping)
    refusing.stop()
    assert served_by(proxy(node, named(dns, [refusing, other]))("/a"), 4) == {504: 4}


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    ("method", "size", "sent"),
    [
        ("GET", 0, 2),
        ("DELETE", 0, 2),
        ("PUT", 200_000, 2),
        ("PUT", 2_000_000, 1),
        ("POST", 0, 1),
        ("POST", 100, 1),
        ("PATCH", 100, 1),
    ],
)
def test_only_an_idempotent_request_is_sent_again(node, dns, start, kind, method, size, sent):
    targets = start(dropping, dropping, dropping)
    url = proxy(node, named(dns, targets), kind)
    assert fetch(url("/a"), method, body=b"x" * size or None).status >= 500
    assert sorted(len(it.requests) for it in targets if it.requests) == [1] * sent


def test_a_post_whose_target_hangs_is_not_sent_again(node, dns, start):
    targets = start(hanging, hanging)
    assert fetch(proxy(node, named(dns, targets), timeout=1)("/a"), "POST").status == 504
    assert arrivals(targets) <= 1


def test_retries_have_a_budget(node, dns, start):
    targets = start(dropping, dropping, dropping)
    pool = named(dns, targets)
    url = proxy(node, pool)("/a")
    started = time.monotonic()
    assert served_by(url, 150) == {504: 150}
    retries = arrivals(targets) - 150
    # In addition to the share, a reserve of 32 retries is refilled by 3 per second.
    assert 0.2 * 150 <= retries <= 0.2 * 150 + 32 + 3 * (time.monotonic() - started)
    assert metric(node, "backend_retries_total", pool=pool) == retries


def test_all_attempts_share_the_timeout(node, dns, start):
    """Each attempt is shorter than the timeout, but their sum is longer."""

    def slow_attempts():
        attempts = iter([(0.5, dropping), (2.9, ok)])

        def behaviour(exchange):
            seconds, then = next(attempts)
            time.sleep(seconds)
            then(exchange)

        return start(behaviour, behaviour)

    urls = [proxy(node, named(dns, slow_attempts()), kind, timeout=3)("/a") for kind in KINDS]
    with concurrent.futures.ThreadPoolExecutor() as threads:
        assert [it.status for it in threads.map(fetch, urls)] == [TIMED_OUT[it] for it in KINDS]


def dropping_every(period):
    """A behaviour for all targets of a pool: the first of every `period` attempts is dropped."""
    behaviours = itertools.cycle([dropping] + [ok] * (period - 1))
    return lambda exchange: next(behaviours)(exchange)


def test_a_retried_request_counts_once_against_its_quota(node, dns, start):
    targets = start(*[dropping_every(6)] * 2)
    url = serve(node, forwarding(named(dns, targets), KEYED), components=COMPONENTS)("/a")
    _, key = make_key(node.client(), make_plan(node.client(), api_of(url), quota=day(10)))
    assert [ask(url, key).status for _ in range(11)] == [200] * 10 + [429]
    assert arrivals(targets) == 12


def test_retries_do_not_hide_a_bad_canary(node, dns, start):
    good, bad = named(dns, start(ok, ok)), named(dns, start(*[dropping_every(7)] * 2))
    url = serve(node, forwarding("${stageVariables.pool}"), variables={"pool": good})("/a")
    deployment = node.client().create_deployment(restApiId=api_of(url))["id"]

    def canary(action, *words):
        done = node.command("canary", action, api_of(url), "prod", *words, "--output", "json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)["rollout"]

    with Callers(url, ["GET"]) as callers:
        steps = ["--steps", "50", "--hold", "60s", "--interval", "1s", "--min-requests", "30"]
        canary("start", "--deployment", deployment, "--variable", f"pool={bad}", *steps)
        eventually(lambda: canary("status")["state"] != "running", within=90, pause=1)
    rollout = canary("status")
    assert rollout["state"] == "rolled-back" and "5xx" in rollout["decisions"][-1]["reason"]
    assert not callers.failures()


def test_explain_shows_each_attempt(node, dns, start):
    targets = start(*[dropping_every(2)] * 2)
    url = proxy(node, named(dns, targets))("/a")
    trace = replace("/*/*/logging/dataTrace", "true")
    node.client().update_stage(restApiId=api_of(url), stageName="prod", patchOperations=trace)
    response = fetch(url)
    first, second = sorted(targets, key=lambda target: target.host == response.text)
    phases = json.dumps(story(node, response)["story"]["phases"])
    for shown in phases, explain(node, response.headers["x-amzn-RequestId"]).stdout:
        assert 0 <= shown.find(first.address) < shown.rfind(second.address), shown


@pytest.fixture(scope="module")
def limited(tmp_path_factory):
    settings = {"backend_max_requests": 4, "backend_idle_timeout": 1}
    with node_with(tmp_path_factory.mktemp("limited"), **settings) as started:
        yield started


@pytest.mark.parametrize("kind", KINDS)
def test_a_slow_backend_does_not_starve_other_apis(limited, start, kind):
    slow, fast = start(holding, ok)
    url, other = (proxy(limited, target.address, kind) for target in (slow, fast))
    in_flight = lambda: metric(limited, "backend_in_flight", pool=slow.address)
    with concurrent.futures.ThreadPoolExecutor(4) as threads:
        held = [threads.submit(fetch, url("/held"), "POST") for _ in range(4)]
        eventually(lambda: len(slow.requests) == 4)
        during = served_by(url("/a"), 3), served_by(other("/a"), 3), in_flight()
        slow.released.set()
        assert [it.result().status for it in held] == [200] * 4
    assert during == ({503: 3}, {fast.host: 3}, 4)
    assert metric(limited, "backend_rejected_total", pool=slow.address) == 3
    eventually(lambda: in_flight() == 0)
    assert served_by(url("/a"), 6) == {slow.host: 6}


def test_the_idle_time_of_connections_is_a_setting(limited, start):
    (target,) = start(ok)
    assert fetch(proxy(limited, target.address)("/a")).status == 200
    eventually(lambda: not target.connections, what="the idle connection to close")
