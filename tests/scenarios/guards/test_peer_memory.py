"""One address cannot end a node or take its memory from others, whatever it holds open."""

import concurrent.futures
import contextlib
import gzip
import http.client
import pathlib
import resource
import socket
import struct

import pytest

import raw_sockets
import sockets
from conftest import Node, eventually, free_port, serve
from http2 import Client
from integrations import mock, post
from portals import Portal, Product
from tls_clients import Secured, replace_pair

HOSTILE, OTHER = "127.0.0.2", "127.0.0.3"
MIB = 1 << 20
BUDGET = 24 * MIB
LARGE = "#set($a = 'x')#foreach($i in [1..20])#set($a = \"$a$a\")#end$a"
PACKED = gzip.compress(b" " * MIB)
CHARGED = 'turnpike_peer_memory_bytes{peers="callers"}'


class Target:
    """A node with everything that a stranger can reach."""

    def __init__(self, directory, *arguments, **options):
        certificates = directory / "certificates"
        certificates.mkdir()
        replace_pair(certificates, "tls", "localhost")
        listeners = ("TURNPIKE_TLS_GATEWAY", "TURNPIKE_TLS_ADMIN", "TURNPIKE_TLS_METRICS")
        environment = {name: f"127.0.0.1:{free_port()}" for name in listeners}
        environment["TURNPIKE_TLS_CERTIFICATES"] = str(certificates)
        self.node = node = Node(directory, 1, environment=environment, **options)
        self.secured = Secured(node.start(*arguments).wait_ready(), certificates)
        bodies = {"/large": LARGE, "/medium": "x" * 60_000, "/small": "small"}
        paths = {path: {"POST": (mock(response=body), {})} for path, body in bodies.items()}
        self.api = serve(node, paths)("").partition(node.address("gateway"))[2]
        # It never accepts, so a call waits for its timeout.
        self.silent = socket.create_server(("127.0.0.1", 0), backlog=1000)
        waiting = {
            "IntegrationType": "HTTP_PROXY",
            "IntegrationMethod": "POST",
            "IntegrationUri": f"http://127.0.0.1:{self.silent.getsockname()[1]}",
            "TimeoutInMillis": 3000,
        }
        routes = {"me": sockets.ME, "wait": {"integration": waiting}}
        self.websocket = f"/_aws/execute-api/{sockets.make(node, routes)}/prod"
        product = Product(node.client("apigatewayv2"))
        self.page = product.page("Long", "`" + '"' * 32_000 + "`")
        self.portal = Portal(node, [product]).publish().host

    def connect(self, port=None):
        """A connection that accepts little before it is read."""
        connection = socket.socket()
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        connection.settimeout(30)
        connection.bind((HOSTILE, 0))
        connection.connect(("127.0.0.1", port or self.node.ports["gateway"]))
        return connection

    def send(self, stack, line, body=b"", host="localhost", length=None, waits=False, more=""):
        connection = stack.enter_context(self.connect())
        head = f"{line} HTTP/1.1\r\nHost: {host}\r\nContent-Length: {length or len(body)}\r\n"
        connection.sendall(f"{head}{more}\r\n".encode() + body)
        return connection.recv(12) if waits else None

    def ask(self, verb, path, body=None, host="localhost", source=OTHER):
        address = self.node.address("gateway")
        connection = http.client.HTTPConnection(address, timeout=30, source_address=(source, 0))
        with contextlib.closing(connection):
            connection.request(verb, path, body, {"Host": host})
            response = connection.getresponse()
            return response.status, len(response.read())

    def serves_others(self):
        assert self.ask("POST", f"{self.api}/large", b" " * 200_000) == (200, MIB)
        assert self.ask("GET", self.page, host=self.portal)[0] == 200
        assert self.ask("POST", "/sign-in", b"email=" + b"a" * 100_000, self.portal)[0] == 403
        with raw_sockets.Client(
            self.node.address("gateway"), self.websocket, source=(OTHER, 0)
        ) as it:
            it.send('{"action": "me"}')
            assert "me" in it.text()

    def figure(self, name):
        return float(self.node.figures().get(name, 0))

    def denied(self, reason):
        return self.figure(
            f'turnpike_peer_memory_denied_total{{peers="callers",reason="{reason}"}}'
        )

    def resident(self):
        pages = pathlib.Path(f"/proc/{self.node.process.pid}/statm").read_text().split()[1]
        return int(pages) * resource.getpagesize()


def unread_responses(target, stack):
    target.send(stack, f"POST {target.api}/large")


def unread_pages(target, stack):
    target.send(stack, f"GET {target.page}", host=target.portal, waits=True)


def unfinished_forms(target, stack):
    target.send(stack, "POST /sign-in", b"a" * 200_000, target.portal, length=200_001)


def announced_bodies(target, stack):
    target.send(stack, f"POST {target.api}/small", length=2 * MIB)


def unfinished_heads(target, stack):
    stack.enter_context(target.connect()).sendall(b"GET / HTTP/1.1\r\nA: " + b"a" * 120_000)


def unfinished_messages(target, stack):
    client = raw_sockets.Client(
        target.node.address("gateway"), target.websocket, source=(HOSTILE, 0)
    )
    stack.enter_context(client)
    for opcode in (raw_sockets.TEXT, *[raw_sockets.MORE] * 3):
        client.send("a" * 32_000, opcode, last=False)


def parsed_messages(target, stack):
    client = raw_sockets.Client(
        target.node.address("gateway"), target.websocket, source=(HOSTILE, 0)
    )
    stack.enter_context(client)
    for _ in range(8):
        client.send('{"action": "wait", "a": [' + "0," * 15_000 + "0]}")


def packed_bodies(target, stack):
    target.send(stack, f"POST {target.api}/small", PACKED, more="Content-Encoding: gzip\r\n")


def over_http2(target, stack):
    context = target.secured.trusting()
    context.set_alpn_protocols(["h2"])
    connection = context.wrap_socket(
        target.connect(target.secured.port), server_hostname="localhost"
    )
    return Client(stack.enter_context(connection), window=1)


def withheld_streams(target, stack):
    client = over_http2(target, stack)
    for _ in range(4):
        client.begin(f"{target.api}/medium", method="POST")


#: Each with a number of connections that hold at least three times the budget.
ATTACKS = {
    unread_responses: 80,
    unread_pages: 400,
    unfinished_forms: 400,
    announced_bodies: 80,
    unfinished_heads: 650,
    unfinished_messages: 650,
    parsed_messages: 25,
    packed_bodies: 300,
    withheld_streams: 300,
}


def attack(target, stack, hold, count):
    for _ in range(count):
        # The node closes the connections for which the address has no share left.
        with contextlib.suppress(OSError, EOFError):
            hold(target, stack)


@pytest.fixture(scope="module", autouse=True)
def _many_files():
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))


@pytest.fixture(scope="module")
def target(tmp_path_factory):
    target = Target(tmp_path_factory.mktemp("memory"), "--callers-mib", str(BUDGET // MIB))
    target.serves_others()
    yield target
    target.node.kill()


@pytest.mark.parametrize("hold", ATTACKS)
def test_one_address_gets_only_its_share(target, hold):
    resident, denied = target.resident(), target.denied("full") + target.denied("slow")
    with contextlib.ExitStack() as stack:
        attack(target, stack, hold, ATTACKS[hold])
        eventually(lambda: target.denied("full") + target.denied("slow") > denied, what="a limit")
        assert target.figure(CHARGED) <= BUDGET * 3 / 4
        assert target.resident() < resident + 2 * BUDGET
        target.serves_others()
    eventually(lambda: target.figure(CHARGED) == 0, what="all memory to be free")


@pytest.mark.parametrize("hold", [unread_responses, announced_bodies])
def test_slow_connections_give_way_to_others_of_their_address(target, hold):
    denied = target.denied("slow")
    with contextlib.ExitStack() as stack:
        attack(target, stack, hold, 20)
        served = lambda: target.ask("POST", f"{target.api}/large", source=HOSTILE) == (200, MIB)
        eventually(lambda: target.denied("slow") > denied and served(), within=10)


def test_a_request_without_a_body_takes_little_of_a_share(target):
    url = f"http://127.0.0.1:{target.silent.getsockname()[1]}"
    proxy = {"type": "http_proxy", "httpMethod": "GET", "uri": url}
    path = serve(target.node, {"/a": {"GET": (proxy, {})}})("/a").split("/", 3)[3]
    denied = target.denied("full")
    with contextlib.ExitStack() as stack:
        for _ in range(300):
            stack.enter_context(target.connect()).sendall(
                f"GET /{path} HTTP/1.1\r\nHost: a\r\n\r\n".encode()
            )
        eventually(lambda: target.figure(CHARGED) >= 300 * 12 << 10, what="the connections")
        assert target.ask("POST", f"{target.api}/large", source=HOSTILE) == (200, MIB)
        assert target.denied("full") == denied


def test_a_trusted_proxy_passes_on_its_callers_shares(tmp_path):
    target = Target(tmp_path, "--callers-mib", str(BUDGET // MIB), "--trusted-proxies", HOSTILE)
    with contextlib.ExitStack() as stack:
        stack.callback(target.node.kill)
        for _ in range(32):
            client = over_http2(target, stack)
            for _ in range(40):
                named = ("x-forwarded-for", "203.0.113.5")
                client.begin(f"{target.api}/small", named, method="POST", ends=False)
        eventually(lambda: target.denied("full") > 0, what="a limit")
        assert target.figure(CHARGED) <= BUDGET * 3 / 4 + MIB
        target.serves_others()


def test_a_portals_visitor_does_not_end_a_node_with_one_gibibyte(tmp_path):
    target = Target(tmp_path, inside=["prlimit", f"--data={1 << 30}"])
    with contextlib.ExitStack() as stack:
        stack.callback(target.node.kill)
        assert target.ask("POST", "/sign-in", b"email=" + b'"' * 262_000, target.portal)[1] < 10_000
        attack(target, stack, unread_pages, 1200)
        attack(target, stack, unfinished_heads, 4000)
        assert target.denied("full") > 0
        target.serves_others()


def test_parsed_bodies_do_not_end_a_node_with_one_gibibyte(tmp_path):
    target = Target(tmp_path, inside=["prlimit", f"--data={1 << 30}"])
    paths = {"/a": {"POST": (mock("#set($a = $input.path('$')[0])" + '{"statusCode": 200}'), {})}}
    urls, body = [serve(target.node, paths)("/a") for _ in range(6)], b"[" + b"0," * 5_000_000
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(6) as pool:
        stack.callback(target.node.kill)
        statuses = set(pool.map(lambda url: post(url, body + b"0]").status, urls))
        assert 200 in statuses and statuses <= {200, 503}
        target.serves_others()


def test_an_address_with_most_connections_leaves_files_to_others(tmp_path):
    target = Target(tmp_path, inside=["prlimit", "--nofile=400"])
    with contextlib.ExitStack() as stack:
        stack.callback(target.node.kill)
        idle = lambda target, stack: target.send(stack, "GET /", waits=True)
        attack(target, stack, idle, 400)
        assert "too many files open" in target.node.tail()
        target.serves_others()
