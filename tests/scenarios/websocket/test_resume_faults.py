"""Resumable connections while nodes restart, crash and are cut off, mostly with real clients."""

import json
import pathlib
import queue
import shutil
import subprocess

import pytest
from azure.messaging.webpubsubclient import WebPubSubClient

import browser as browsers
import websocket
from conftest import eventually, nodes
from networks import healed
from resumable import MODULES, PROTOCOL, Crowd, Raw, balancer, make, needs_clients
from sockets import DISCONNECTED, JOIN, ME, Told, broadcast, http_proxy, management, mock, recorded


@pytest.fixture
def trio(tmp_path):
    # The load balancer needs a moment to notice that a node is stopping.
    settings = {"TURNPIKE_SHUTDOWN_DELAY_SECONDS": "2", "TURNPIKE_WEBSOCKET_DRAIN_SECONDS": "1"}
    with nodes(tmp_path, 3, lambda _: {"environment": settings}) as started:
        yield started


@needs_clients
def test_javascript_clients_lose_nothing_when_every_node_restarts(trio):
    crowd = Crowd(trio[0])
    with balancer(trio) as url, crowd.talking(url(crowd.api), 12):
        for node in trio:
            assert node.stop() == 0
            node.start().wait_ready()
            crowd.wait_for_progress()
    assert crowd.report["faults"] == {}, crowd.report


@needs_clients
def test_javascript_clients_lose_nothing_when_the_leader_is_killed(trio):
    crowd = Crowd(trio[0])
    with balancer(trio) as url, crowd.talking(url(crowd.api), 12):
        trio[0].kill()
    # Each client of the node may have had one route running.
    assert crowd.report["faults"].pop("route repeated", 0) <= 12
    assert crowd.report["faults"] == {}, crowd.report


@needs_clients
def test_the_python_client_resumes_after_a_crash(trio):
    grants = {"turnpike-allow-join": "'blue'", "turnpike-allow-send": "'blue'"}
    api = make(trio[0], {"$connect": mock(headers=grants), "me": ME})
    heard, ids = queue.Queue(), []
    # The client can give up after one failed handshake.
    with balancer(trio, "first", "mode http", "retry-on all-retryable-errors") as url:
        # The client can miss the signal of a quick response, and then waits for its timeout.
        options = {"message_retry_total": 0, "ack_timeout": 15, "start_timeout": 20}
        client = WebPubSubClient(url(api).replace("http", "ws", 1), **options)
        client.subscribe("connected", lambda event: ids.append(event.connection_id))
        for kind in ("server-message", "group-message"):
            client.subscribe(kind, lambda event: heard.put(event.data))
        with client:
            client.join_group("blue")
            trio[0].kill()
            broadcast(trio[2], api, "/@groups/blue", "meanwhile")
            assert heard.get(timeout=60) == "meanwhile"
            for _ in range(2):
                client.send_event("message", {"action": "me"}, "json", ack_id=100)
            (identifier,) = ids
            assert json.loads(heard.get(timeout=60)) == {"me": identifier}
            client.send_to_group("blue", {"last": True}, "json")
            assert heard.get(timeout=60) == {"last": True}


@needs_clients
@pytest.mark.skipif(not browsers.program(), reason="there is no browser here (Debian: chromium)")
def test_the_chat_page_resumes_in_a_browser(trio, tmp_path):
    shutil.copy(pathlib.Path(__file__).parent / "chat/page.html", tmp_path)
    (tmp_path / "node_modules").symlink_to(MODULES)
    bundle = "@azure/web-pubsub-client --bundle --global-name=webpubsub --outfile=webpubsub.js"
    subprocess.run([MODULES / ".bin/esbuild", *bundle.split()], cwd=tmp_path, check=True)
    api = make(trio[0], {"join": JOIN, "sendmessage": mock("sent")})
    with balancer(trio, "first") as url, browsers.Browser(tmp_path) as browser:
        address = url(api).replace("http", "ws", 1)
        page = browser.open(f"{(tmp_path / 'page.html').as_uri()}?address={address}&name=ann")
        hears = lambda *texts: eventually(lambda: page.texts("#messages li") == list(texts))
        page.click("#resume")
        page.click("#switch")
        eventually(lambda: page.text("#status") == "Connected as ann, resumable.")
        page.type("#text", '{"action": "join", "room": "blue"}')
        hears('{"joined": true}')
        trio[0].kill()
        broadcast(trio[2], api, "/@groups/blue", "meanwhile")
        hears('{"joined": true}', "meanwhile")
        page.type("#text", "hello")
        hears('{"joined": true}', "meanwhile", "sent")


def test_a_drain_runs_the_messages_that_cross_its_close_frame(trio):
    told = Told()
    api = make(trio[0], {"$default": http_proxy(told.url, {"x-n": "route.request.body.n"})})
    url = trio[0].url(api, "prod").replace("http", "ws", 1)
    client = websocket.create_connection(url, timeout=60, subprotocols=[PROTOCOL])
    assert json.loads(client.recv())["event"] == "connected"
    trio[0].process.terminate()
    assert client.recv_frame().data == b"\x03\xe9Going away"
    # A client sends the first again, because it gets no acknowledgment.
    for number, more in enumerate([{"ackId": 1}, {}, {}]):
        client.send(json.dumps({"type": "event", "data": {"n": number}, **more}))
    client.send_close(1001)
    assert trio[0].process.wait(60) == 0
    assert [it["x-n"] for it in told.told] == ["1", "2"]


@pytest.mark.parametrize("count", [1, 3])
def test_disconnect_runs_when_the_whole_cluster_stops(tmp_path, count):
    told = Told()
    with nodes(tmp_path, count) as started:
        api = make(started[0], {"$disconnect": http_proxy(told.url, DISCONNECTED)})
        clients = [Raw(node, api) for node in started]
        for node in started:
            node.process.terminate()
        assert {node.process.wait(60) for node in started} == {0}
        assert recorded(told.told) == sorted((it.id, "1001") for it in clients)
        for node in [node.start() for node in started]:
            node.wait_ready()
        assert Raw(started[0], api, clients[-1].ticket).closed() == 1008
        assert Raw(started[0], api).greeting["event"] == "connected"


def test_a_node_that_is_cut_off_loses_the_connection_and_runs_nothing(network, cluster):
    cut_off, second, third = cluster
    api = make(second, {"stale": mock("stale"), "fresh": mock("fresh")})
    old = Raw(cut_off, api)
    post = lambda node, text: management(node, api).post_to_connection(
        ConnectionId=old.id, Data=text
    )
    post(cut_off, b"before")
    assert old.texts(1) == ["before"]
    with healed(network):
        network.isolate(cut_off, cluster)
        old.say({"type": "event", "ackId": 1, "data": {"action": "stale"}})
        post(third, b"during")
        new = Raw(second, api, old.ticket)
        assert new.request(1, data={"action": "fresh"}) is None
    assert old.closed() == 1001 and old.early == []
    post(cut_off, b"after")
    assert new.texts(4) == ["before", "during", "fresh", "after"]


def test_a_restored_cluster_does_not_wait_for_the_nodes_of_its_backup(trio, tmp_path):
    api, file = make(trio[0], {"me": ME}), tmp_path / "backup"
    clients = [Raw(node, api) for node in trio]
    assert trio[0].command("cluster", "backup", file).returncode == 0
    (tmp_path / "new").mkdir()
    with nodes(tmp_path / "new", 1) as (node,):
        assert node.command("cluster", "restore", file).returncode == 0
        assert {Raw(node, api, it.ticket).closed() for it in clients} == {1008}
        assert Raw(node, api).request(1, data={"action": "me"}) is None
