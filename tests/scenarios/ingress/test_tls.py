"""TLS on a node's listeners: certificates by host name, versions, new certificates while the node
serves, and clients that speak something else."""

import asyncio
import json
import os
import socket
import ssl
import subprocess
import threading
import urllib.request

import pytest
from websockets.asyncio.client import connect

import functions
from certificates import self_signed
from conftest import BINARY, Node, build, eventually, free_port, nodes
from sockets import ME, make
from tls_clients import Secured, ask, replace_pair


@pytest.fixture(scope="module")
def secured(tmp_path_factory):
    directory = tmp_path_factory.mktemp("certificates")
    replace_pair(directory, "tls", "localhost")
    replace_pair(directory, "apis", "*.apis.example")
    environment = {
        "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}",
        "TURNPIKE_TLS_ADMIN": f"127.0.0.1:{free_port()}",
        "TURNPIKE_TLS_METRICS": f"127.0.0.1:{free_port()}",
        "TURNPIKE_TLS_CERTIFICATES": str(directory),
        "TURNPIKE_FUNCTIONS": "on",
    }
    place = lambda _: {"environment": environment}
    with nodes(tmp_path_factory.mktemp("secured"), 1, place) as started:
        yield Secured(started[0], directory)


@pytest.fixture(scope="module")
def echo(secured, backend):
    """The path of an API that tells what its backend was asked."""
    client = secured.node.client()
    api, _ = build(client, backend)
    client.create_deployment(restApiId=api, stageName="prod")
    return secured.path(api, "/pets")


def test_clients_choose_version_and_host_name(secured, echo):
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        for host, name in [("localhost", "tls"), ("a.apis.example", "apis")]:
            with secured.connect(host, secured.trusting(name, version)) as connection:
                assert connection.selected_alpn_protocol() == "http/1.1"
                assert connection.version() == version.name.replace("_", ".")
                status, body = ask(connection, echo)
                assert status == 200
                assert b'"X-Forwarded-Proto": ["https"]' in body
                assert f'"X-Forwarded-Port": ["{secured.port}"]'.encode() in body


def test_the_control_plane_answers_sdks_by_https(secured):
    client = secured.client("apigateway", secured.admin_port)
    made = client.create_rest_api(name="by https")
    assert client.get_rest_api(restApiId=made["id"])["name"] == "by https"
    client = secured.client("lambda", secured.admin_port)
    functions.make(client, "f", {"app.py": ""})
    package = client.get_function(FunctionName="f")["Code"]["Location"]
    with urllib.request.urlopen(package, context=secured.trusting()) as answer:
        assert package.startswith("https://") and answer.read(2) == b"PK"


def test_websocket_connections_work_over_tls(secured):
    api = make(secured.node, {"me": ME})
    management = secured.client("apigatewaymanagementapi", secured.port, secured.path(api))
    url = f"wss://localhost:{secured.port}{secured.path(api)}"

    # The client with threads reads and writes one session of OpenSSL at once, and loses about one
    # handshake of a hundred.
    async def converse():
        async with asyncio.timeout(60), connect(url, ssl=secured.trusting()) as connection:
            ids = set()
            for length in (1, 1000, 30_000):
                await connection.send(json.dumps({"action": "me", "more": "x" * length}))
                ids.add(json.loads(await connection.recv())["me"])
                [own] = ids
                told = f"{length:0{length}}"
                management.post_to_connection(ConnectionId=own, Data=told)
                assert await connection.recv() == told

    asyncio.run(converse())


def test_a_new_certificate_is_used_while_clients_go_on(secured, echo):
    old = secured.trusting()
    kept = secured.connect(context=old)
    faults, done = [], threading.Event()

    def load():
        """Requests on a connection that stays, and on new ones with either certificate."""
        while not done.is_set():
            if ask(kept, echo)[0] != 200:
                faults.append("refused")
            with socket.create_connection(("127.0.0.1", secured.port), timeout=20) as plain:
                context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
                context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
                with context.wrap_socket(plain, server_hostname="localhost") as connection:
                    if ask(connection, echo)[0] != 200:
                        faults.append("refused")

    def guarded():
        try:
            load()
        except OSError as error:
            faults.append(error)

    def is_presented(context):
        try:
            secured.connect(context=context).close()
        except ssl.SSLCertVerificationError:
            return False
        return True

    thread = threading.Thread(target=guarded)
    thread.start()
    try:
        key = secured.directory / "tls.key"
        right = key.readlink()
        key.unlink()
        key.write_text("no key")
        eventually(lambda: "is not a usable PEM private key" in secured.node.tail(), what="a log")
        assert is_presented(old)
        key.unlink()
        key.symlink_to(right)
        replace_pair(secured.directory, "tls", "localhost")
        new = secured.trusting()
        eventually(lambda: is_presented(new), what="the new certificate")
        assert not is_presented(old)
    finally:
        done.set()
        thread.join()
    assert not faults
    kept.close()


def test_what_is_no_tls_is_closed_and_holds_up_nobody(secured, echo):
    address = ("127.0.0.1", secured.port)
    silent = [socket.create_connection(address, timeout=20) for _ in range(300)]
    for sent in (b"GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", b"\0" * 100, os.urandom(5000)):
        with socket.create_connection(address, timeout=20) as connection:
            connection.sendall(sent)
            answer = b""
            try:
                while piece := connection.recv(4096):
                    answer += piece
            except ConnectionResetError:
                pass
            # At most an alert of TLS.
            assert len(answer) <= 7 and b"HTTP" not in answer
    with secured.connect() as connection:
        assert ask(connection, echo)[0] == 200
    for connection in silent:
        connection.close()


def test_a_node_does_not_start_without_a_key(tmp_path):
    certificates = tmp_path / "certificates"
    certificates.mkdir()
    self_signed(certificates / "a.pem", tmp_path / "elsewhere", "localhost")
    node = Node(tmp_path, 1)
    words = ["serve", "--bootstrap", "--data", tmp_path / "data"]
    words += [word for name in node.ports for word in (f"--{name}", node.address(name))]
    words += ["--tls-gateway", f"127.0.0.1:{free_port()}", "--tls-certificates", certificates]
    done = subprocess.run([BINARY, *words], capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode != 0
    assert "a.pem has no private key: add a.key to the same directory" in done.stderr, done.stderr
