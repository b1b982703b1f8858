"""The chat of docs/websocket-apis.md runs on a quickstart with plain moto."""

import sysconfig

import pytest
from websockets.sync.client import connect

from manual import block, free_ports, quickstart, replaced, run
from relay import Relay
from resumable import MODULES, child, needs_clients


@pytest.fixture(scope="module")
def url(tmp_path_factory, moto):
    tmp_path = tmp_path_factory.mktemp("chat")
    ports, functions = free_ports(), tmp_path / "functions"
    # `turnpike functions install-sdks` would download what the scenarios have already.
    (functions / "sdks").mkdir(parents=True)
    (functions / "sdks/python").symlink_to(sysconfig.get_path("purelib"))
    arguments = ["--functions", str(functions), "--aws-endpoint", moto, "--urls", "path"]
    with quickstart(tmp_path, ports, arguments=arguments):
        url = run(replaced(block("chat_deploy"), ports), tmp_path, timeout=300).split()[-1]
        assert url.startswith("ws://127.0.0.1:")
        yield url


def test_two_clients_talk(url):
    with connect(url, open_timeout=60) as ann:
        with connect(url, open_timeout=60) as bob:
            bob.send("hello")
            assert [it.recv(timeout=60) for it in (ann, bob)] == ["hello"] * 2
        ann.send("alone")
        assert ann.recv(timeout=60) == "alone"


def test_the_stage_offers_resumable_connections(url):
    protocol = "json.reliable.webpubsub.azure.v1"
    with connect(url, subprotocols=[protocol], open_timeout=60) as client:
        assert "reconnectionToken" in client.recv(timeout=60)


@needs_clients
def test_the_resumable_client_misses_nothing(url, tmp_path):
    (tmp_path / "chat.mjs").write_text(block("chat_client"))
    (tmp_path / "node_modules").symlink_to(MODULES)
    relay, gateway = Relay(), url.split("/")[2]
    relay.open(gateway)
    command = ["node", "chat.mjs", url.replace(gateway, relay.address)]
    with connect(url, open_timeout=60) as ann, child(command, cwd=tmp_path) as bob:
        bob.stdin.write("hello\n")
        assert (ann.recv(timeout=60), bob.stdout.readline()) == ("hello", "hello\n")
        # The relay swallows the next message, and breaks the socket.
        relay.cut()
        ann.send("meanwhile")
        assert bob.stdout.readline() == "meanwhile\n"
    relay.close()
