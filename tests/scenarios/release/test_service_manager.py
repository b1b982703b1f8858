"""What a node tells systemd: by datagrams to the socket that `NOTIFY_SOCKET` names."""

import socket

import pytest
from websockets.sync.client import connect

from conftest import Node
from sockets import make


@pytest.fixture
def manager(tmp_path):
    """The socket of a service manager."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as manager:
        manager.bind(str(tmp_path / "notify"))
        manager.settimeout(60)
        yield manager


def until(manager, expected):
    """What the node tells until it has said this, as lines."""
    told = []
    while expected not in told:
        told += manager.recv(4096).decode().splitlines()
    return told


def test_systemd_hears_of_start_drain_and_stop(tmp_path, manager):
    node = Node(tmp_path, 1, environment={"NOTIFY_SOCKET": str(tmp_path / "notify")})
    node.start("--websocket-drain-seconds", "1").wait_ready()
    assert until(manager, "READY=1") == [
        "STATUS=starting: connecting to the other cluster members",
        "EXTEND_TIMEOUT_USEC=15000000",
        "READY=1",
    ]
    until(manager, "STATUS=node 1 is in service")
    assert node.command("cluster", "drain", "1").returncode == 0
    until(manager, "STATUS=node 1 is drained")
    assert node.command("cluster", "drain", "1", "--undo").returncode == 0
    until(manager, "STATUS=node 1 is in service")

    api = make(node, {"$default": {}})
    with connect(node.url(api, "prod").replace("http", "ws", 1)):
        node.process.terminate()
        told = until(manager, "STATUS=stopping: 1 WebSocket connections remaining")
        assert "STOPPING=1" in told
        assert "EXTEND_TIMEOUT_USEC=15000000" in told
    assert node.process.wait(60) == 0


def test_a_node_without_a_service_manager_starts(tmp_path):
    gone = {"NOTIFY_SOCKET": str(tmp_path / "nobody")}
    node = Node(tmp_path, 1, environment=gone).start().wait_ready()
    assert "failed to send the node's status" in node.tail()
    assert node.stop() == 0
