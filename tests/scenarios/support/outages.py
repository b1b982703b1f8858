"""Faults that a scenario causes on a cluster, and how the product must name them.

Each function is a generator. It prepares a healthy subject and yields, causes the fault and yields
what is `Expected`, and then repairs the fault.
"""

import contextlib
import dataclasses
import http.client
import itertools
import json
import os
import resource
import shutil
import socket
import threading

from cryptography import x509
from cryptography.hazmat.primitives import serialization

from api_files import ApiFile
from certificates import Issued
from conftest import build, eventually, fetch, free_port, replace, serve
from integrations import mock
from pools import forwarding
from sockets import Socket, http_proxy, make
from targets import Target, failing, hanging, ok
from workload import Threads

MIB = 1 << 20
WORK = """#set($n = $util.parseJson($input.params('n')))
#foreach($i in [1..$n])#foreach($j in [1..20])#set($x = "$i$j")#end#end"""


@dataclasses.dataclass
class Expected:
    kind: str
    #: Words of the problem's summary. The first identifies it.
    words: list
    alert: str
    #: The dashboard and the panel, and the value of a label of a series that it must show.
    panel: tuple
    severity: str = "warning"
    #: Words of the change that came just before.
    change: str | None = None


class Callers(Threads):
    """Repeats each of `calls` about five times a second."""

    def __init__(self):
        self.over, self.threads = threading.Event(), []

    def add(self, call):
        def repeat():
            while not self.over.wait(0.2):
                with contextlib.suppress(OSError, http.client.HTTPException):
                    call()

        self.threads.append(threading.Thread(target=repeat))
        self.threads[-1].start()


@dataclasses.dataclass
class World:
    """The first node is asked, so faults spare it."""

    nodes: list
    directory: object
    certificates: object
    callers: Callers
    cleanup: contextlib.ExitStack

    @property
    def node(self):
        return self.nodes[0]

    def target(self, port=None):
        target = Target("127.0.0.1", port or free_port())
        self.cleanup.callback(target.stop)
        return target

    def call(self, api, stage, path="/pets"):
        for node in self.nodes[:2]:
            self.callers.add(lambda node=node: fetch(node.url(api, stage, path), timeout=5))

    def publish(self, **settings):
        file = ApiFile(self.node, self.directory, **settings).apply()
        self.call(file.api, "live")
        return file

    def run(self, *words):
        done = self.node.command(*words)
        assert done.returncode == 0, done.stderr


def stage(api, fault, alert="TurnpikeErrorBudgetBurns", **more):
    panel = ("traffic", "Worst APIs", api)
    return Expected("failing-stage", [api, fault], alert, panel, "critical", **more)


def dead_backend(world):
    target = world.target()
    file = world.publish(backend=f"http://{target.address}")
    yield
    target.stop()
    expected = stage(file.api, "accepts no connections", "TurnpikeIntegrationFails")
    expected.words.append(f"{file.name}/live")
    yield expected
    world.target(target.port)


def backend_with_errors(world):
    target = world.target()
    file = world.publish(backend=f"http://{target.address}")
    yield
    target.behaviour = failing
    yield stage(file.api, "responds with 5xx")
    target.behaviour = ok


def hanging_backend(world):
    target = world.target()
    url = serve(world.node, forwarding(target.address, timeoutInMillis=1000))
    api = url("").split("/")[-2]
    world.call(api, "prod")
    yield
    target.behaviour = hanging
    yield stage(api, "does not respond in time")
    target.behaviour = ok


def callers_who_give_up(world):
    """The default timeout is far longer than these callers wait."""
    target = world.target()
    file = ApiFile(world.node, world.directory, backend=f"http://{target.address}").apply()
    for _ in range(3):
        world.callers.add(lambda: file.call(timeout=3))
    eventually(lambda: len(target.requests) > 5, what="the first successes")
    yield
    target.behaviour = hanging
    expected = stage(file.api, "callers give up", "TurnpikeBackendHangs")
    panel = ("traffic", "Gateway responses by type", "CLIENT_CLOSED_REQUEST")
    yield dataclasses.replace(expected, panel=panel)
    target.behaviour = ok


def bad_deployment(world):
    client = world.node.client()
    api, pets = build(client, world.target().address)
    client.create_deployment(restApiId=api, stageName="live")
    world.call(api, "live")
    yield
    uri = replace("/uri", f"https://{world.target().address}/pets")
    client.update_integration(restApiId=api, resourceId=pets, httpMethod="GET", patchOperations=uri)
    bad = client.create_deployment(restApiId=api, stageName="live")["id"]
    yield stage(api, "TLS handshake", change=f"deployment {bad} went live")
    world.run("rollback", api, "live")


def dead_websocket_backend(world):
    target = world.target()
    api = make(world.node, {"tell": http_proxy(f"http://{target.address}/")})
    client = world.cleanup.enter_context(Socket(world.node, api))

    def tell():
        client.say({"action": "tell"})
        with contextlib.suppress(TimeoutError):
            client.hear(0.1)

    world.callers.add(tell)
    yield
    target.stop()
    expected = stage(api, "accepts no connections", "TurnpikeIntegrationFails")
    yield dataclasses.replace(expected, panel=("traffic", "Integration failures", api))
    world.target(target.port)


def dead_target(world):
    targets = [world.target(), world.target()]
    world.publish(backend=[f"http://{target.address}" for target in targets])
    yield
    targets[1].stop()
    address = targets[1].address
    panel = ("traffic", "Targets that are down", address)
    yield Expected("unhealthy-target", [address, "1 of 2"], "TurnpikeBackendDown", panel)
    world.target(targets[1].port)


def held_rollout(world):
    api = serve(world.node, {"/": {"GET": (mock(response="here"), {})}})("").split("/")[-2]
    later = world.node.client().create_deployment(restApiId=api)["id"]
    yield
    plan = ("--steps", "10,50", "--hold", "1s", "--interval", "1s")
    world.run("canary", "start", api, "prod", "--deployment", later, *plan)
    panel = ("traffic", "Open rollouts", api)
    change = f"rollout of deployment {later} started"
    yield Expected(
        "held-rollout", [api, "held at 10%"], "TurnpikeRolloutWaits", panel, change=change
    )
    world.run("canary", "rollback", api, "prod")


def certificate(host, is_due):
    names = x509.SubjectAlternativeName([x509.DNSName(host)])
    return Issued(host, Issued("authority"), [names], days=(-88, 2) if is_due else (-1, 89))


def due(kind, name, alert="TurnpikeListenerCertificateExpires", **more):
    panel = ("cluster", "Certificates due for renewal", name)
    return Expected(kind, [name, "expires"], alert, panel, **more)


def write_certificate(directory, is_due=False):
    made, encoding = certificate("localhost", is_due), serialization.Encoding.PEM
    key = made.key.private_bytes(
        encoding, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (directory / "site.key").write_bytes(key)
    (directory / "site.pem").write_text(made.pem)


def expiring_file(world):
    yield
    write_certificate(world.certificates, is_due=True)
    yield due("certificate-file", "site")
    write_certificate(world.certificates)


def expiring_domain_name(world):
    acm, host = world.node.client("acm"), "api.example.com"
    yield
    arn = certificate(host, is_due=True).import_to(acm)
    world.node.client("apigatewayv2").create_domain_name(
        DomainName=host, DomainNameConfigurations=[{"CertificateArn": arn}]
    )
    yield due("domain-certificate", host, change="CreateDomainName")
    certificate(host, is_due=False).import_to(acm, CertificateArn=arn)


def expiring_client_certificate(world):
    acm = world.node.client("acm")
    api = serve(world.node, {"/": {"GET": (mock(response="here"), {})}})("").split("/")[-2]
    yield
    arn = certificate("client.test", is_due=True).import_to(acm)
    use = replace("/clientCertificateId", arn)
    world.node.client().update_stage(restApiId=api, stageName="prod", patchOperations=use)
    yield due("client-certificate", arn.split("/")[-1], "TurnpikeCertificateExpires")
    certificate("client.test", is_due=False).import_to(acm, CertificateArn=arn)


def misspelled_tag(world):
    client = world.node.client()
    api = serve(world.node, {"/": {"GET": (mock(response="here"), {})}})("").split("/")[-2]
    arn = f"arn:aws:apigateway:us-east-1::/restapis/{api}/stages/prod"
    yield
    client.tag_resource(resourceArn=arn, tags={"canary-rolout": "steps=10"})
    panel = ("cluster", "Ignored settings", f"stage prod of the API served ({api})")
    words = [api, "canary-rolout"]
    yield Expected("ignored-setting", words, "TurnpikeSettingIgnored", panel, change="TagResource")
    client.untag_resource(resourceArn=arn, tagKeys=["canary-rolout"])


def of_node(kind, node, words, alert, panel, severity="warning"):
    shown = ("cluster", panel, node.address("metrics"))
    return Expected(kind, [f"Node {node.number}", words], alert, shown, severity)


def few_files(world):
    node = world.nodes[2]
    pid = node.process.pid
    limits = resource.prlimit(pid, resource.RLIMIT_NOFILE)
    yield
    low = len(os.listdir(f"/proc/{pid}/fd")) * 10 // 8
    resource.prlimit(pid, resource.RLIMIT_NOFILE, (low, limits[1]))
    panel = "Share of the file limit in use"
    yield of_node("files", node, "file descriptors", "TurnpikeFileLimitNear", panel)
    resource.prlimit(pid, resource.RLIMIT_NOFILE, limits)


def restart(node, *flags):
    node.stop()
    node.start(*flags).wait_ready()


def full_catalog(world):
    node, client = world.nodes[2], world.node.client()
    restart(node, "--catalog-mib", "2")
    api = client.create_rest_api(name="large")["id"]
    yield
    while float(node.figures()["turnpike_catalog_bytes"]) < 1.5 * MIB:
        name, schema = os.urandom(8).hex(), json.dumps({"description": os.urandom(50_000).hex()})
        client.create_model(restApiId=api, name=name, contentType="application/json", schema=schema)
    panel = "Share of the catalog budget in use"
    yield of_node("catalog", node, "for the catalog", "TurnpikeCatalogFillsUp", panel)
    client.delete_rest_api(restApiId=api)


def full_disk(world):
    node = world.nodes[2]
    yield
    restart(node, "--disk-reserve-mib", str(shutil.disk_usage(node.data).free * 2 // MIB))
    yield of_node(
        "disk", node, "free disk space", "TurnpikeDiskFull", "Free disk space", "critical"
    )
    restart(node)


def full_memory(world):
    node = world.nodes[1]
    restart(node, "--bodies-mib", "8")
    path = serve(node, {"/": {"POST": (mock(response="here"), {})}})("/").split("/", 3)[3]
    head = f"POST /{path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {MIB}\r\n\r\n"
    yield
    with contextlib.ExitStack() as uploads:
        # One address may hold only a share of the budget.
        for number in range(7):
            place, source = (node.host, node.ports["gateway"]), (f"127.0.0.{2 + number}", 0)
            upload = uploads.enter_context(socket.create_connection(place, 30, source))
            upload.sendall(head.encode() + b" " * (MIB - 1000))
            world.callers.add(lambda upload=upload: upload.sendall(b" "))
        panel = "Share of the memory budgets in use"
        yield of_node("memory", node, "large bodies", "TurnpikeMemoryFillsUp", panel)


def overload(world):
    node = world.nodes[2]
    restart(node, "--shed-delay-ms", "20ms")
    url = serve(node, {"/": {"GET": (mock(response=WORK), {})}})("/?n=")
    # The work grows until it is too much for any build on any machine.
    amounts = itertools.cycle([8, 16, 32, 64, 128, 256])

    def flood():
        head = f"GET /{url.split('/', 3)[3]}{next(amounts)} HTTP/1.1\r\nHost: localhost\r\n"
        with socket.create_connection((node.host, node.ports["gateway"]), 60) as connection:
            connection.sendall((f"{head}\r\n" * 1200 + f"{head}Connection: close\r\n\r\n").encode())
            while connection.recv(MIB):
                pass

    yield
    with Callers() as callers:
        callers.add(flood)
        expected = of_node("overload", node, "overloaded", "TurnpikeNodeOverloaded", "", "critical")
        yield dataclasses.replace(expected, panel=("traffic", "Shed requests", expected.panel[2]))


def dead_node(world):
    node = world.nodes[2]
    yield
    node.kill()
    address = node.address("cluster")
    panel = ("cluster", "Members that are down", address)
    yield Expected("member-down", [address, "refuses connections"], "TurnpikeMemberDown", panel)
    node.start().wait_ready()


def lost_majority(world):
    yield
    for node in world.nodes[1:]:
        node.kill()
    panel = ("cluster", "Members that are down", world.nodes[1].address("cluster"))
    yield Expected("no-majority", ["no majority"], "TurnpikeNoLeader", panel, "critical")
    for node in world.nodes[1:]:
        node.start()
    for node in world.nodes[1:]:
        node.wait_ready()
    eventually(lambda: world.node.status()["health"]["majority"], what="a majority")
