"""Clients notice neither a drain nor a restart."""

import concurrent.futures
import signal
import socket
import ssl
import threading

import pytest
from websockets.exceptions import ConnectionClosed

import http2
from certificates import self_signed
from conftest import Node, build, eventually, fetch, free_port, nodes, serve
from declared_pools import Balancer, Group
from integrations import mock
from manual import block
from plans import COMPONENTS, KEYED, day, make_key, make_plan
from pools import Callers, connect, forwarding, proxy, served_by, started_targets
from proxies import running_nginx
from sockets import ME, Socket, http_proxy, make, management
from targets import Target, holding, ok
from workload import Threads

PLAIN = {"/": {"POST": (mock(response="here"), {})}}


@pytest.fixture
def node(tmp_path):
    """A node whose delay at SIGTERM ends only by a second signal."""
    (tls := tmp_path / "tls").mkdir()
    self_signed(tls / "tls.pem", tls / "tls.key", "localhost")
    environment = {
        "TURNPIKE_SHUTDOWN_DELAY_SECONDS": "300",
        "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}",
        "TURNPIKE_TLS_CERTIFICATES": str(tls),
    }
    with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
        node.context = ssl.create_default_context(cafile=tls / "tls.pem")
        node.context.set_alpn_protocols(["h2"])
        yield node


def http2_client(node):
    host, port = node.environment["TURNPIKE_TLS_GATEWAY"].split(":")
    plain = socket.create_connection((host, int(port)), timeout=20)
    return http2.Client(node.context.wrap_socket(plain, server_hostname="localhost"))


def drain(node):
    assert node.command("cluster", "drain", node.number, "--over-seconds", "0").returncode == 0


def terminate(node):
    node.process.terminate()
    eventually(lambda: fetch(f"{node.admin}/health/ready").status == 503, what="the notice")


@pytest.mark.parametrize("withdraw", [drain, terminate])
def test_kept_connections_are_told_to_reconnect_and_new_ones_are_served(node, withdraw):
    url = serve(node, PLAIN)("/")
    kept, path = connect(url)

    def closes():
        kept.request("POST", path)
        response = kept.getresponse()
        assert (response.status, response.read()) == (200, b"here")
        return response.will_close

    with http2_client(node) as multiplexed:
        assert not closes() and multiplexed.ask(path, method="POST").status == 200
        withdraw(node)
        eventually(closes, what="Connection: close")
        while multiplexed.farewell is None and multiplexed.is_open:
            multiplexed.hear()
        assert multiplexed.farewell == 0
    assert all(closes() for _ in range(20))
    with http2_client(node) as late:
        assert late.ask(path, method="POST").status == 200

    if withdraw is drain:
        assert node.command("cluster", "drain", node.number, "--undo").returncode == 0
        eventually(lambda: not closes(), what="a kept connection")
    else:
        assert node.stop() == 0


def interrupt(node):
    node.process.send_signal(signal.SIGINT)


def test_ctrl_c_skips_the_delay(node):
    interrupt(node)
    assert node.process.wait(60) == 0


@pytest.mark.parametrize("withdraw", [drain, interrupt])
def test_websocket_messages_in_progress_get_their_responses(node, withdraw):
    with started_targets() as start:
        (target,) = start(holding)
        slow = http_proxy(f"http://{target.address}/held") | {"replies": True}
        api = make(node, {"me": ME, "slow": slow})
        busy, idle = [Socket(node, api) for _ in range(5)], Socket(node, api)
        identifier = busy[0].id
        for client in busy:
            client.say({"action": "slow"})
        eventually(lambda: len(target.requests) == len(busy))
        withdrawal = threading.Thread(target=withdraw, args=(node,))
        withdrawal.start()
        with pytest.raises(ConnectionClosed):
            idle.hear(30)

        management(node, api).post_to_connection(ConnectionId=identifier, Data=b"posted")
        assert busy[0].hear() == "posted"
        target.released.set()
        for client in busy:
            assert client.hear() == target.host
            with pytest.raises(ConnectionClosed):
                client.hear()
            assert client.connection.close_code == 1001
        withdrawal.join()


def test_a_control_plane_call_in_progress_is_completed(node):
    with started_targets() as start, concurrent.futures.ThreadPoolExecutor(1) as pool:
        (target,) = start(holding)
        client = node.client()
        api, resource = build(client, target.address, path="held")
        place = {"restApiId": api, "resourceId": resource, "httpMethod": "GET"}
        call = pool.submit(client.test_invoke_method, **place)
        eventually(lambda: target.requests)
        interrupt(node)

        def has_closed():
            with socket.socket() as probe:
                return probe.connect_ex((node.host, node.ports["admin"])) != 0

        eventually(has_closed, what="the end of the listener")
        target.released.set()
        assert call.result()["status"] == 200


def test_a_starting_node_avoids_a_target_whose_first_check_has_failed(tmp_path):
    with nodes(tmp_path, 1) as (node,), started_targets() as start:
        # Both serve requests. Otherwise, passive ejection would hide the check's effect.
        good, bad = start(ok, ok)
        # The good target does not respond to its check.
        port = free_port()
        silent, checked = socket.create_server((good.host, port)), Target(bad.host, port)
        checked.health = 503
        elb = node.client("elbv2")
        group = Group(
            elb,
            [good, bad],
            HealthCheckPort=str(port),
            HealthCheckTimeoutSeconds=120,
            HealthCheckIntervalSeconds=300,
        )
        url = proxy(node, Balancer(elb, group.forward).host)("/x")
        node.kill()
        checks = checked.checks
        node.start().wait_ready()
        eventually(lambda: checked.checks > checks, what="the first check")
        eventually(lambda: served_by(url, 20, "POST", b"x") == {good.host: 20}, within=10)
        assert group.health(good)["State"] == "initial"
        checked.stop()
        silent.close()


class Changes(Threads):
    """Deploys an API again and again, through a load balancer."""

    def __init__(self, client, api):
        self.count, self.errors, self.over = 0, [], threading.Event()
        self.threads = [threading.Thread(target=self.run, args=(client, api))]

    def run(self, client, api):
        while not self.over.wait(0.25):
            try:
                client.create_deployment(restApiId=api, stageName="prod")
                self.count += 1
            except Exception as error:
                self.errors.append(error)


def upstream(name, cluster, port):
    text = block("nginx_upstream").replace("turnpike", name)
    for number, node in enumerate(cluster, 1):
        text = text.replace(f"10.0.2.{number}:8080", node.address(name))
    forward = 'proxy_set_header Connection ""; proxy_set_header Host $http_host;'
    return f"""{text} server {{ listen 127.0.0.1:{port}; location / {{
        proxy_http_version 1.1; {forward} proxy_pass http://{name}; }} }}"""


@pytest.mark.parametrize("rounds, pause", [(1, 0.1), pytest.param(3, 0.02, marks=pytest.mark.long)])
def test_a_rolling_restart_behind_nginx_fails_no_request_and_no_change(tmp_path, rounds, pause):
    with nodes(tmp_path, 3) as cluster, started_targets() as start:
        (target,) = start(ok)
        paths = forwarding(target.address, KEYED)
        api = serve(cluster[0], paths, components=COMPONENTS)("").split("/")[-2]
        client = cluster[0].client()
        _, key = make_key(client, make_plan(client, api, quota=day(10**7)))
        for node in cluster:
            del node.environment["TURNPIKE_SHUTDOWN_DELAY_SECONDS"]
            node.stop()
            node.start().wait_ready()

        front = Node(tmp_path, 0)
        settings = "".join(upstream(it, cluster, front.ports[it]) for it in ("gateway", "admin"))
        with (
            running_nginx(tmp_path, settings, front.ports["admin"]),
            Callers(
                front.url(api, "prod", "/x"), ["POST"] * 8, pause, headers={"X-API-Key": key}
            ) as callers,
            Changes(front.client(), api) as changes,
        ):
            for node in cluster * rounds:
                callers.wait_for(100)
                assert node.stop() == 0
                node.start().wait_ready()
            callers.wait_for(100)
        assert (callers.failures(), changes.errors) == ({}, [])
        assert changes.count > 10 and callers.counted().total() == len(target.requests)


def test_a_leader_stops_although_its_last_change_cannot_be_committed(tmp_path):
    with nodes(tmp_path, 2) as (leader, follower):
        client = leader.client()
        client.create_api_key(name="first")
        follower.process.send_signal(signal.SIGSTOP)
        with pytest.raises(client.exceptions.ClientError):
            client.create_api_key(name="second")
        follower.kill()
        leader.process.terminate()
        assert leader.process.wait(60) == 0
