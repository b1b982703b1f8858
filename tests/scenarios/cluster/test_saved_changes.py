"""With 80 ms between nodes, a saved change is no error, and is visible on every node at once."""

import concurrent.futures
import contextlib
import json
import signal

import pytest

from conftest import Node, eventually, fetch, nodes, replace, serve
from http_apis import HttpApi, url
from integrations import mock
from links import distant_nodes, relay_to
from paced import PacedLoad
from plans import Load, day, keyed_api, make_key, make_plan
from portals import Portal
from sockets import signed
from terraform import configurations
from transparent_apis import Published, Scripted
from workload import leader_of


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """The leader comes first."""
    with distant_nodes(tmp_path_factory.mktemp("distant"), 80, 1000) as started:
        leader = leader_of(started)
        yield sorted(started, key=lambda node: node is not leader)


def test_terraform_creates_a_hundred_routes_on_a_stage_that_deploys_itself(
    cluster, backend, tmp_path
):
    routes = configurations(tmp_path, cluster[1], backend)("routes.tf")
    assert "103 added" in routes.apply()
    api = routes.outputs()["api"]
    urls = [cluster[number % 3].url(api, "live", f"/r{number}") for number in range(100)]
    assert {fetch(it).status for it in urls} == {200}


def test_concurrent_changes_on_all_nodes_share_deployments_and_are_live_when_they_return(
    cluster, backend
):
    api = HttpApi(cluster, "live")
    target = api.call("create_integration", **url(f"http://{backend}/"))["IntegrationId"]
    clients = [node.client("apigatewayv2") for node in cluster]

    def add(number):
        made = clients[number % 3].create_route(
            ApiId=api.id, RouteKey=f"GET /r{number}", Target=f"integrations/{target}"
        )
        assert "x-turnpike-warning" not in made["ResponseMetadata"]["HTTPHeaders"]
        return fetch(cluster[(number + 1) % 3].url(api.id, "live", f"/r{number}")).status

    with concurrent.futures.ThreadPoolExecutor(24) as pool:
        assert set(pool.map(add, range(24))) == {200}
    assert len(api.call("get_deployments")["Items"]) < 24


def test_admin_routes_of_a_follower_see_what_the_leader_has_acknowledged(cluster):
    leader, follower, _ = cluster
    api = serve(leader, {"/": {"GET": (mock(response="here"), {})}})("").split("/")[-2]
    client = leader.client()
    deploy = lambda: client.create_deployment(restApiId=api)["id"]

    def call(method, path, **members):
        body = json.dumps(members).encode() if members else b""
        response = signed(method, f"{follower.admin}/_turnpike/{path}", body, "apigateway")
        assert response.status == 200, response.text

    for _ in range(3):
        call("GET", f"deployments/{api}?deploymentId={deploy()}&stageName=prod")
        call("POST", f"deployments/{api}/prod/rollback", deploymentId=deploy())
        call("PUT", f"portals/{Portal(leader).id}/stages/{api}/prod")


def test_every_node_uses_a_backends_credential_when_its_change_returns(cluster, tmp_path):
    (tmp_path / "token").write_text("first")
    ssm = leader_of(cluster).client("ssm")
    with contextlib.closing(Scripted()) as service:
        api = Published(cluster, service.url, "--backend-credential-file", tmp_path / "token")
        name = f"/turnpike/apis/{api.id}/backend-credential"
        for value, delete in [
            ("second", lambda: ssm.delete_parameter(Name=name)),
            ("third", lambda: ssm.delete_parameters(Names=[name])),
        ]:
            ssm.put_parameter(Name=name, Value=value, Type="SecureString", Overwrite=True)
            sent = [api.through(service, "GET /a")[0]["authorization"] for _ in cluster]
            assert sent == [value] * 3
            delete()
            assert [api.begin("GET /a").message().status for _ in cluster] == [500] * 3


def test_updates_of_the_usage_reject_no_caller(cluster):
    client = cluster[1].client()
    api, _ = keyed_api(cluster[0])
    plan = make_plan(client, api, quota=day(1_000_000))
    key, value = make_key(client, plan)
    # The pause is shorter than a round trip, so each step of an update meets requests.
    urls = [node.url(api, "prod", "/pets") for node in cluster]
    with PacedLoad(urls, value, clients=1, pause=0.06) as load:
        eventually(lambda: load.allowed > 100)
        for _ in range(20):
            patch = replace("/remaining", "500000")
            client.update_usage(usagePlanId=plan, keyId=key, patchOperations=patch)
    assert set(load.counts) == {(200, "")}


IMPATIENT = {"environment": {"TURNPIKE_SETTLE_SECONDS": "1"}}


def test_a_live_member_that_gets_no_changes_causes_a_warning(tmp_path):
    with nodes(tmp_path, 1, lambda _: IMPATIENT) as (leader,), contextlib.ExitStack() as stack:
        late = Node(tmp_path, 2, leader.address("cluster"))
        late.start("--learner", "--advertise", relay_to(late, stack, 1, 1000))
        stack.callback(late.kill)
        late.wait_ready()
        api, _ = keyed_api(leader)
        leader.client().create_deployment(restApiId=api, stageName="prod")

        # The member's own probes do not pass through the relay, so it stays live.
        late.relay.send_signal(signal.SIGSTOP)
        done = leader.command("rollback", api, "prod")
        assert done.returncode == 0
        assert f"saved, but nodes [{late.number}] did not confirm" in done.stderr


def test_a_new_plan_waits_for_all_members_only_if_it_enrolls_token_holders(tmp_path):
    with nodes(tmp_path, 1, lambda _: IMPATIENT) as (leader,), contextlib.ExitStack() as stack:
        late = Node(tmp_path, 2, leader.address("cluster"))
        late.start("--learner", "--advertise", relay_to(late, stack, 1, 1000))
        stack.callback(late.kill)
        late.wait_ready()

        late.relay.send_signal(signal.SIGSTOP)
        for tags, waits in [({"turnpike:token-holders": "9"}, True), ({}, False)]:
            made = leader.client().create_usage_plan(name="plan", tags=tags)
            warning = made["ResponseMetadata"]["HTTPHeaders"].get("x-turnpike-warning", "")
            assert ("did not confirm" in warning) == waits


def test_a_member_that_hangs_fails_no_update_of_the_usage(tmp_path):
    with nodes(tmp_path, 3, lambda _: IMPATIENT) as cluster:
        leader = leader_of(cluster)
        follower, frozen = (node for node in cluster if node is not leader)
        client, (api, _) = leader.client(), keyed_api(leader)
        plan = make_plan(client, api, quota=day(1_000_000))
        key, value = make_key(client, plan)

        frozen.process.send_signal(signal.SIGSTOP)
        eventually(lambda: not all(member["live"] for member in leader.status()["members"]))
        with Load([it.url(api, "prod", "/pets") for it in (leader, follower)], value, 1) as load:
            eventually(lambda: load.allowed > 20)
            patch = replace("/remaining", "500000")
            client.update_usage(usagePlanId=plan, keyId=key, patchOperations=patch)
        assert set(load.counts) == {(200, "")}
