"""`turnpike status`, `turnpike apis NAME` and their console pages."""

import contextlib
import json
import signal

import pytest

import browser as browsers
from api_files import QUICK, ApiFile, as_user
from conftest import BINARY, KEY, SECRET, Node, build, eventually, fetch, free_port, nodes, replace
from consoles import FLAGS, Tab, Visitor, faults, words
from declared_pools import Balancer, Group
from identities import statement, user
from manual import block, run
from outages import Callers, World, certificate
from pools import proxy, started_targets
from releases import PREVIOUS_VERSION, founded_by_previous, needs_previous
from targets import failing, ok

HOSTILE = "<img src=x>\x1b[2J\nCRITICAL  forged"


def status(node, **variables):
    return json.loads(node.command("status", "--output", "json", **variables).stdout)


def kinds(node, **variables):
    return {problem["kind"] for problem in status(node, **variables)["problems"]}


@contextlib.contextmanager
def world_of(started, directory):
    with contextlib.ExitStack() as cleanup, Callers() as callers:
        yield World(started, directory, None, callers, cleanup)


@pytest.fixture(scope="module")
def outage(tmp_path_factory):
    """A node, a pool's target and an API's backend are killed together."""
    with (
        nodes(tmp_path_factory.mktemp("nodes"), 3) as started,
        world_of(started, tmp_path_factory.mktemp("files")) as world,
    ):
        targets = [world.target() for _ in range(3)]
        world.shop = ApiFile(
            world.node,
            world.directory,
            name="shop",
            backend=f"http://{targets[0].address}",
            plans={"free": {"quota": "100000/day", "rate": "100/second"}},
            routes={"GET /health": {"auth": "none"}},
            attacks="block",
        ).apply()
        v2, host = world.node.client("apigatewayv2"), "shop.example.com"
        arn = certificate(host, is_due=False).import_to(world.node.client("acm"))
        v2.create_domain_name(DomainName=host, DomainNameConfigurations=[{"CertificateArn": arn}])
        v2.create_api_mapping(ApiId=world.shop.api, DomainName=host, Stage="live")
        world.call(world.shop.api, "live", "/health")
        world.pooled = world.publish(backend=[f"http://{it.address}" for it in targets[1:]])
        client = world.node.client()
        world.other, _ = build(client, f"127.0.0.1:{free_port()}", name=HOSTILE)
        client.create_deployment(restApiId=world.other, stageName="live")
        world.call(world.other, "live")
        for stop in (targets[0].stop, targets[1].stop, started[2].kill):
            stop()
        world.targets = targets
        eventually(lambda: status(world.node)["count"] == 4, within=60, what="four problems")
        yield world


def test_the_first_screen_names_all_faults(outage, tmp_path):
    settings = f"export TURNPIKE_ADMIN_URL={outage.nodes[1].admin}"
    settings += f" AWS_ACCESS_KEY_ID={KEY} AWS_SECRET_ACCESS_KEY={SECRET}\n"
    printed = run(settings + block("status"), tmp_path)
    assert "null" not in printed
    listed, summary = printed.split("exit status 4\n")
    starts = [line.split()[:2] for line in listed.splitlines() if line[:1].isupper()]
    assert starts == [["CRITICAL", "Stage"]] * 2 + [["WARNING", "Target"], ["WARNING", "Node"]]
    assert (
        "\x1b" not in printed and "Connection refused" in listed and "went live, by root" in listed
    )
    page = words(Visitor(outage.nodes[1]).as_root().page(f"/apis/{outage.shop.api}"))
    for expected in [
        f"shop/live ({outage.shop.api}) is failing",
        "https://shop.example.com",
        outage.nodes[1].url(outage.shop.api, "live"),
        f"http://{outage.targets[0].address}",
        "API key on 2 of 3 routes",
        "no key or authorizer on 1 of 3 routes",
        "web ACL shop",
        "shop-free (100000 per day, 100 per second)",
    ]:
        assert expected in summary and expected in page, expected
    assert outage.other not in summary + page and "is down" not in summary + page


def test_an_apis_page_includes_its_pool(outage):
    done = outage.node.command("apis", outage.pooled.name, "--output", "json")
    shown = json.loads(done.stdout)
    ((stage,), (problem,)) = shown["stages"], shown["problems"]
    assert (stage["health"], problem["kind"]) == ("degraded", "unhealthy-target")
    assert [(it["type"], it["name"]) for it in stage["backends"]] == [("pool", problem["pool"])]
    page = Visitor(outage.node).as_root().page(f"/apis/{outage.pooled.api}/stages/live")
    assert problem["summary"] in words(page)


def test_users_see_only_what_they_may_read(outage):
    node, shop = outage.node, outage.shop.api
    own = f"arn:aws:apigateway:*::/apis/{shop}*"
    traces = statement("turnpike:GetRequestTrace", f"arn:aws:turnpike:*:*:/failures/{shop}/*")
    # The statements, and of each problem the kind and whether it has its detail and its change.
    cases = [
        ([statement("turnpike:GetClusterStatus")], [("member-down", False, False)]),
        ([statement("elasticloadbalancing:Describe*")], [("unhealthy-target", True, False)]),
        ([statement("turnpike:GetActivity")], [("failing-stage", False, False)] * 2),
        ([statement("apigateway:GET", own)], [("failing-stage", False, False)]),
        ([traces], [("failing-stage", True, False)]),
        ([traces, statement("turnpike:GetDeployments")], [("failing-stage", True, True)]),
        ([traces, statement("cloudtrail:LookupEvents")], [("failing-stage", True, True)]),
    ]
    for statements, expected in cases:
        with user(node.client("iam"), "viewer", *statements) as key:
            shown = status(node, **as_user(key))
            found = [
                (it["kind"], bool(it["detail"]), bool(it["change"])) for it in shown["problems"]
            ]
            assert (found, shown["count"]) == (expected, len(expected)), statements
            assert "your permissions may hide" in shown["gaps"][0]
    domains = "arn:aws:apigateway:*::/domainnames"
    with user(node.client("iam"), "viewer", statement("apigateway:GET", [own, domains])) as key:
        done = node.command("apis", shop, "--output", "json", **as_user(key))
        (stage,) = json.loads(done.stdout)["stages"]
        assert (stage["plans"], stage["lastChange"], stage["health"]) == (None, None, "failing")
        assert stage["urls"] == [node.url(shop, "live")]
        assert stage["protection"][-1] == {"type": "web-acl", "name": None, "text": "a web ACL"}
        assert "not authorized" in node.command("apis", outage.other, **as_user(key)).stderr
    with user(node.client("iam"), "viewer") as key:
        done = node.command("status", **as_user(key))
        assert done.returncode == 1 and "not authorized" in done.stderr
    assert fetch(f"{node.admin}/_turnpike/problems").status == 403


def test_the_pages_of_an_outage_have_no_fault(outage, tmp_path):
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    found = []
    with browsers.Browser(tmp_path, *FLAGS) as browser:
        tab = Tab(browser, outage.node.admin).sign_in()
        for width, scheme in [(1280, "light"), (1280, "dark"), (390, "light"), (390, "dark")]:
            tab.look(width, scheme)
            for name, path in [("overview", "/"), ("api", f"/apis/{outage.shop.api}")]:
                tab.go(path)
                tab.sees("accepts no connections")
                found += faults(tab, f"outage {name} {width} {scheme}")
        tab.follow("See the failed requests")
        tab.sees("Connection refused")
    assert found == []


def test_a_node_without_a_majority_serves_users_too(tmp_path):
    with nodes(tmp_path, 3) as started, world_of(started[:1], tmp_path) as world:
        node, target = world.node, world.target()
        file, iam = world.publish(backend=f"http://{target.address}"), node.client("iam")
        iam.create_user(UserName="reader")
        policy = "arn:aws:iam::aws:policy/TurnpikeReadOnlyAccess"
        iam.attach_user_policy(UserName="reader", PolicyArn=policy)
        made = iam.create_access_key(UserName="reader")["AccessKey"]
        reader = as_user({"key": made["AccessKeyId"], "secret": made["SecretAccessKey"]})
        console = Visitor(node).as_root()
        assert status(node, **reader)["gaps"] == []
        # Frozen processes refuse nothing, so every question to them would wait.
        for other in started[1:]:
            other.process.send_signal(signal.SIGSTOP)
        target.behaviour = failing
        eventually(lambda: kinds(node, **reader) >= {"no-majority", "member-down", "failing-stage"})
        assert "responds with 5xx" in node.command("apis", file.name, **reader).stdout
        for path in ("/", f"/apis/{file.api}"):
            assert "responds with 5xx" in words(console.page(path))


def test_routine_work_is_never_critical(tmp_path):
    with nodes(tmp_path, 3) as started, world_of(started[:1], tmp_path) as world:
        node, good, bad = world.node, world.target(), world.target()
        file = world.publish(backend=f"http://{good.address}", rollout=QUICK)
        seen = []
        world.callers.add(lambda: seen.extend(status(node)["problems"]))
        for other in started[1:]:
            other.stop()
            eventually(lambda: "member-down" in kinds(node), what="the stopped voter")
            other.start().wait_ready()
            eventually(lambda: not kinds(node), what="the restarted voter")
        learner = Node(tmp_path, 4, join=node.address("cluster")).start("--learner").wait_ready()
        learner.stop()
        bad.behaviour = failing
        done = file.write(backend=f"http://{bad.address}").run("apply", "--yes", "--wait", status=1)
        assert "rolled back: The canary did worse than the base" in done.stderr, done.stderr
        eventually(lambda: not kinds(node), what="the end of the rollback")
        table = node.command("canary", "status", file.api, "live", "--once").stdout
        *_, sentence = (line for line in table.splitlines() if "rolled-back  " in line)
        assert sentence.endswith("5xx responses.") and "evidence" not in table
        assert "canary 100.00 %, base 0.00 %" in table.split(sentence)[1]
    assert seen and {problem["severity"] for problem in seen} == {"warning"}
    assert not any("learner" in problem["summary"] for problem in seen)


def test_a_stage_with_three_callers_shows_its_last_change(one):
    client = one.client()
    api, _ = build(client, f"127.0.0.1:{free_port()}", name="rare")
    assert "has no stage" in one.command("apis", api).stdout
    client.create_deployment(restApiId=api, stageName="live")
    shown = lambda: json.loads(one.command("apis", api, "--output", "json").stdout)
    assert shown()["stages"][0]["health"] == "idle"
    deployed = shown()["stages"][0]["lastChange"]["at"]

    def update():
        changes = replace("/variables/host", f"h{free_port()}")
        client.update_stage(restApiId=api, stageName="live", patchOperations=changes)
        return shown()["stages"][0]["lastChange"]["at"] > deployed

    eventually(update, pause=0.3)
    for _ in range(3):
        assert fetch(one.url(api, "live", "/pets")).status == 504
    (problem,) = eventually(lambda: shown()["problems"])
    assert (problem["cause"], problem["change"]["what"].split()[0]) == ("connect", "UpdateStage")
    client.delete_rest_api(restApiId=api)


def test_an_api_has_only_the_pool_of_its_listener(one):
    with started_targets() as start:
        elb = one.client("elbv2")
        own, other = (Group(elb, start(ok)) for _ in range(2))
        balancer = Balancer(elb, own.forward)
        balancer.listen(81, other.forward)
        url = proxy(one, balancer.host)
        assert fetch(url("/pets")).status == 200
        api = url("").split("/")[-2]
        show = lambda: json.loads(one.command("apis", api, "--output", "json").stdout)["stages"][0]
        eventually(lambda: show()["health"] == "healthy")
        assert [it["name"] for it in show()["backends"]] == [own.name]


@needs_previous
def test_nodes_of_two_releases_report_to_each_other(tmp_path):
    with nodes(tmp_path, 2, founded_by_previous) as both:
        for node in both:
            assert json.loads(node.command("status", "--output", "json").stdout)["gaps"] == []


def test_durations_take_units_from_all_sources(one, tmp_path):
    file = tmp_path / "turnpike.toml"
    file.write_text('settle-seconds = "1m"\ngrpc-idle-seconds = 7\n')
    flags = ("--config", file, "--drain-seconds", "2m", "--output", "json")
    done = one.command("config", "print", *flags, TURNPIKE_SHED_DELAY_MS="1s")
    values = {it["name"]: it["value"] for it in json.loads(done.stdout)["settings"]}
    names = ("settle-seconds", "grpc-idle-seconds", "drain-seconds", "shed-delay-ms")
    assert [values[name] for name in names] == [60, 7, 120, 1000]
    done = one.command("config", "print", "--drain-seconds", "500ms")
    assert done.returncode == 2 and "a whole number of seconds" in done.stderr


@needs_previous
def test_the_members_show_the_progress_of_an_upgrade(tmp_path):
    with nodes(tmp_path, 2, founded_by_previous) as (old, new):
        version = new.command("--version").stdout.split()[1]
        releases = lambda: [it["release"] for it in new.status()["members"]]
        eventually(lambda: releases() == [PREVIOUS_VERSION, version])
        for member in new.status()["members"]:
            assert 0 < member["memoryBytes"] < member["memoryLimitBytes"]
            assert 0 < member["diskFreeBytes"] <= member["diskBytes"]
            assert member["uptimeSeconds"] < 600
        assert PREVIOUS_VERSION in new.command("cluster", "status").stdout
        assert f"{PREVIOUS_VERSION} 3" in words(Visitor(new).as_root().page("/nodes"))
        old.stop()
        old.binary = BINARY
        old.start().wait_ready()
        eventually(lambda: releases() == [version] * 2)
