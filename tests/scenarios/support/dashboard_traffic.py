"""What the pictures of the dashboards show: a small service with callers, quotas, chats, rollouts,
and two short failures."""

import contextlib
import http.server
import random
import threading
import time
from collections.abc import Callable, Iterator

from botocore.exceptions import BotoCoreError, ClientError
from websockets.exceptions import ConnectionClosed, WebSocketException

from conftest import Node, fetch, replace, serve
from functions import make as make_function
from functions import permit
from integrations import http as http_integration
from integrations import mock, post
from plans import COMPONENTS, KEYED, day, make_key, make_plan
from sockets import JOIN, ME, Socket, broadcast, http_proxy, make, management
from workload import Threads, leader_of

# Seconds that all takes, and when what happens of it.
LENGTH = 300
FIRST_ROLLOUT, LEADER_DIES, LEADER_RETURNS, SECOND_ROLLOUT = 10, 135, 165, 195
BACKEND_FAILS, BACKEND_RECOVERS = 245, 270
STEPS = ["--hold", "20s", "--interval", "2s", "--min-requests", "100"]
CONNECTIONS = 24
REPORT = b'"%s"' % (b"rain " * 60_000)
FUNCTION = """
import random, time

def handler(event, context):
    time.sleep(random.lognormvariate(-4, 0.5))
    if random.random() < 0.03:
        raise ValueError("no such day")
    return {"statusCode": 200, "body": "sunny"}
"""


class Backend(http.server.BaseHTTPRequestHandler):
    """Takes about as long as a database, /new somewhat longer; /new also fails now and then."""

    protocol_version = "HTTP/1.1"
    is_down = threading.Event()

    def answer(self) -> None:
        self.rfile.read(int(self.headers.get("Content-Length") or 0))
        is_new = self.path.startswith("/new")
        time.sleep(random.lognormvariate(-4.3 + 0.5 * is_new, 0.4))
        fails = self.is_down.is_set() or (is_new and random.random() < 0.25)
        body = b'{"weather": "sunny"}'
        self.send_response(503 if fails else 200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = answer

    def log_message(self, *_: object) -> None:
        pass


class Server(http.server.ThreadingHTTPServer):
    daemon_threads = True

    def handle_error(self, *_: object) -> None:
        """A node that is killed leaves its connections broken."""


@contextlib.contextmanager
def backend() -> Iterator[str]:
    with Server(("127.0.0.1", 0), Backend) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"127.0.0.1:{server.server_address[1]}"
        server.shutdown()


class Service(Threads):
    """An API of the weather, a chat, and those who use them until the `with` block ends."""

    def __init__(self, nodes: list[Node], address: str) -> None:
        self.nodes = nodes
        self.api = self.make_weather(address)
        report = http_proxy(f"http://{address}/reports")
        self.chat = make(nodes[0], {"me": ME, "join": JOIN, "report": report})
        client = nodes[0].client()
        limited = make_plan(client, self.api, quota=day(600))
        throttled = make_plan(client, self.api, throttle={"rateLimit": 6, "burstLimit": 6})
        self.keys = [make_key(client, plan)[1] for plan in (limited, throttled)]
        self.up: list[Node] = []
        for node in nodes:
            self.warm_up(node)
        self.over = threading.Event()
        work: list[tuple[Callable[[], object], float]] = [
            (lambda: self.get("/weather"), 20),
            (lambda: self.get("/weather"), 20),
            (lambda: post(random.choice(self.up).url(self.api, "prod", "/reports"), REPORT), 4),
            (lambda: self.get("/stations"), 15),
            (lambda: self.get("/forecast"), 6),
            (lambda: self.get("/history", self.keys[0]), 4),
            (lambda: self.get("/history", self.keys[1]), 9),
            (lambda: self.get(random.choice(["/history", "/nowhere"])), 2),
        ]
        self.threads = [threading.Thread(target=self.repeat, args=one) for one in work]
        self.threads.append(threading.Thread(target=self.talk))

    def make_weather(self, address: str) -> str:
        client = self.nodes[0].client("lambda")
        function = make_function(client, "forecast", {"app.py": FUNCTION})["FunctionArn"]
        uri = (
            f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{function}/invocations"
        )
        weather = {
            "type": "http_proxy",
            "httpMethod": "GET",
            "uri": f"http://{address}/${{stageVariables.path}}",
        }
        stations = http_integration(address, "/stations") | {"httpMethod": "GET"}
        forecast = {"type": "aws_proxy", "httpMethod": "POST", "uri": uri}
        paths = {
            "/weather": {"GET": (weather, {})},
            "/stations": {"GET": (stations, {})},
            "/reports": {"POST": (http_integration(address, "/reports", "$input.body"), {})},
            "/forecast": {"GET": (forecast, {})},
            "/history": {"GET": (mock(response="rain"), KEYED)},
        }
        url = serve(self.nodes[0], paths, components=COMPONENTS, variables={"path": "old"})
        api = url("").split("/")[-2]
        permit(self.nodes[0], "forecast", f"{api}/*/GET/forecast")
        changes = [
            ("/cacheClusterEnabled", "true"),
            ("/cacheClusterSize", "0.5"),
            ("/~1stations/GET/caching/enabled", "true"),
            ("/~1stations/GET/caching/ttlInSeconds", "1"),
        ]
        self.nodes[0].client().update_stage(
            restApiId=api,
            stageName="prod",
            patchOperations=[change for path, to in changes for change in replace(path, to)],
        )
        return api

    def warm_up(self, node: Node) -> None:
        """Gives callers a node when it has the function's process, whose start takes longest."""
        fetch(node.url(self.api, "prod", "/forecast"))
        self.up.append(node)

    def get(self, path: str, key: str | None = None) -> None:
        headers = {"X-API-Key": key} if key else {}
        fetch(random.choice(self.up).url(self.api, "prod", path), headers=headers)

    def repeat(self, work: Callable[[], object], rate: float) -> None:
        """Does something about so many times a second, as independent callers would."""
        while not self.over.wait(random.expovariate(rate)):
            # A node that is being killed may have the request.
            with contextlib.suppress(OSError):
                work()

    def talk(self) -> None:
        """Connections that come one by one, say something, and hear broadcasts."""
        connections: list[Socket] = []
        while not self.over.wait(0.2):
            # Those to a node that is killed are lost, and others come.
            connections = [one for one in connections if self.hear(one)]
            with contextlib.suppress(OSError, WebSocketException, BotoCoreError, ClientError):
                if len(connections) < CONNECTIONS:
                    newest = Socket(random.choice(self.up), self.chat)
                    assert newest.id and newest.ask({"action": "join", "room": "storms"})
                    connections.append(newest)
                one, node = random.choice(connections), random.choice(self.up)
                one.say({"action": random.choice(["me", "report"])})
                management(node, self.chat).post_to_connection(ConnectionId=one.id, Data=b"hail")
                broadcast(node, self.chat, "/@groups/storms", "a storm comes")
        for connection in connections:
            connection.close()

    @staticmethod
    def hear(one: Socket) -> bool:
        """Reads what a connection was sent; false if it is closed."""
        try:
            while True:
                one.hear(0)
        except TimeoutError:
            return True
        except ConnectionClosed:
            return False

    def roll_out(self, *words: str) -> None:
        node = self.up[0]
        later = node.client().create_deployment(restApiId=self.api)["id"]
        place = ("canary", "start", self.api, "prod", "--deployment", later)
        done = node.command(*place, *STEPS, *words)
        assert done.returncode == 0, done.stderr


def happen(service: Service) -> None:
    """What happens to the service, one after the other."""
    began = time.monotonic()
    until = lambda second: time.sleep(max(0.0, began + second - time.monotonic()))
    until(FIRST_ROLLOUT)
    service.roll_out("--steps", "10,30,60", "--max-error-rate", "+1%")
    until(LEADER_DIES)
    leader = leader_of(service.nodes)
    service.up.remove(leader)
    leader.kill()
    until(LEADER_RETURNS)
    service.warm_up(leader.start().wait_ready())
    until(SECOND_ROLLOUT)
    service.roll_out("--steps", "20,50", "--max-error-rate", "+1%", "--variable", "path=new")
    until(BACKEND_FAILS)
    Backend.is_down.set()
    until(BACKEND_RECOVERS)
    Backend.is_down.clear()
    until(LENGTH)
