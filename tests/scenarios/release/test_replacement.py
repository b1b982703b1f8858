"""A cluster of the previous release becomes one of today's, node by node, under load."""

import collections
import contextlib
import datetime
import itertools
import json
import pathlib
import shutil
import subprocess
import threading
import time

import pytest
from websockets.exceptions import ConnectionClosed

from conftest import BINARY, Node, eventually, fetch, nodes, serve
from functions import call, publish
from functions import make as make_function
from integrations import mock
from origins import running_origin
from plans import COMPONENTS, KEYED, ask, day, keyed_api, make_key, make_plan, used
from portal_accounts import Store
from releases import PREVIOUS, founded_by_previous, needs_previous
from sockets import ME, Socket, make, management
from stacks import WITH_FUNCTIONS
from workload import UNCERTAIN, Threads

pytestmark = needs_previous

CLIENTS = 3
LIMIT = 150
PLENTY = 1_000_000
ARN = "arn:aws:apigateway:us-east-1::"
# What the leader logs when it has recorded the release level, and what an older node then says.
RECORDED = "formats that earlier releases can't read"
TOO_OLD = "needs a release of level 4"
GREET = {"app.py": "def handler(event, context):\n    return 'hello ' + event['name']\n"}


class Balancer:
    """Sends calls to the nodes in turn, but to none that is being replaced. That one stops when it
    has answered all calls that were sent to it before."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.inside = list(cluster)
        self.turns = itertools.count()
        self.calls = collections.Counter()
        self.lock = threading.Lock()

    @contextlib.contextmanager
    def next(self):
        """Yields the next node, which is not stopped before the block ends."""
        with self.lock:
            node = self.inside[next(self.turns) % len(self.inside)]
            self.calls[node.number] += 1
        try:
            yield node
        finally:
            with self.lock:
                self.calls[node.number] -= 1

    def get(self, url, key):
        with self.next() as node:
            return ask(url.replace("NODE", node.address("gateway")), key)

    def replace(self, node, binary):
        """Replaces a node by another release's, on its data, as an operator would."""
        other = next(one for one in self.cluster if one is not node)
        drain = [BINARY, "cluster", "drain", str(node.number)]
        environment = {**other.environment, "TURNPIKE_ADMIN_URL": other.admin}
        subprocess.run(drain, env=environment, check=True, capture_output=True, timeout=120)
        assert fetch(f"{node.admin}/health/ready").status == 503
        with self.lock:
            self.inside = [one for one in self.cluster if one is not node]
        eventually(lambda: not self.calls[node.number], what="the end of its calls")
        assert node.stop() == 0, node.tail()
        node.binary = binary
        node.start().wait_ready()
        eventually(lambda: fetch(f"{node.admin}/health/ready").status == 200, what="readiness")
        self.inside = list(self.cluster)


class Load(Threads):
    """Clients that call an API with the same keys all the time, and count the answers."""

    def __init__(self, balancer, url, keys):
        self.answers = collections.Counter()
        self.failures = []
        self.over = threading.Event()
        self.lock = threading.Lock()
        work = (balancer, url, keys)
        self.threads = [threading.Thread(target=self.go_on, args=work) for _ in range(CLIENTS)]

    def go_on(self, balancer, url, keys):
        for name, key in itertools.cycle(keys.items()):
            if self.over.is_set():
                return
            try:
                status = balancer.get(url, key).status
            except OSError as error:
                self.failures.append((name, repr(error)))
                continue
            with self.lock:
                self.answers[name, status] += 1
            # Often enough to meet every moment of a replacement, and no more: nodes have to start.
            time.sleep(0.02)


class Changes(Threads):
    """An operator who creates, deploys and deletes continuously, and never retries a call."""

    def __init__(self, balancer, api):
        self.balancer, self.api = balancer, api
        self.clients = {node.number: node.client() for node in balancer.cluster}
        self.rounds = 0
        self.failures = []
        self.over = threading.Event()
        self.threads = [threading.Thread(target=self.run)]

    def call(self, operation, **members):
        with self.balancer.next() as node:
            return getattr(self.clients[node.number], operation)(**members)

    def change(self, number):
        made = self.call("create_rest_api", name=number)["id"]
        assert self.call("get_rest_api", restApiId=made)["name"] == number
        stage = {"restApiId": self.api, "stageName": "prod"}
        self.call("create_deployment", **stage, variables={"round": number})
        with self.balancer.next() as node:
            assert fetch(node.url(self.api, "prod", "/round")).text == f"round {number}"
        self.call("delete_rest_api", restApiId=made)

    def run(self):
        while not self.over.wait(0.02):
            try:
                self.change(str(self.rounds))
            except (*UNCERTAIN, OSError, AssertionError) as error:
                self.failures.append((self.rounds, repr(error)))
            self.rounds += 1


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Three nodes of the previous release, with functions."""
    place = lambda _: {"binary": PREVIOUS, "environment": {"TURNPIKE_FUNCTIONS": "on"}}
    with nodes(tmp_path_factory.mktemp("replacement"), 3, place) as started:
        yield started


class Checks:
    """What has to work in every state between the releases, on and from every node."""

    def __init__(self, cluster, api, chat):
        self.cluster, self.api, self.chat = cluster, api, chat
        self.rounds = itertools.count(1)
        self.clients = {}

    def all(self):
        for node in self.cluster:
            self.deploy(node)
            assert call(node.client("lambda"), "greet", {"name": "ann"}).json() == "hello ann"
        self.tell_connections()

    def deploy(self, node):
        """What is written and deployed by one node, all serve when the call returns."""
        number, client = str(next(self.rounds)), node.client()
        made = client.create_rest_api(name=f"round {number}")["id"]
        client.create_deployment(restApiId=self.api, stageName="prod", variables={"round": number})
        for one in self.cluster:
            assert fetch(one.url(self.api, "prod", "/round")).text == f"round {number}"
            assert one.client().get_rest_api(restApiId=made)["name"] == f"round {number}"
        client.delete_rest_api(restApiId=made)

    def was_sent_away(self, client):
        """Whether a connection was ended, as those of a drained node are; otherwise it works."""
        try:
            assert client.ask({"action": "me"})["me"] == client.id
        except ConnectionClosed as closed:
            assert (closed.rcvd.code, closed.rcvd.reason) == (1001, "Going away")
            return True
        return False

    def tell_connections(self):
        """Every node tells every connection something, wherever that is."""
        for node in self.cluster:
            if node.number not in self.clients or self.was_sent_away(self.clients[node.number]):
                self.clients[node.number] = Socket(node, self.chat)
        for number, client in self.clients.items():
            for node in self.cluster:
                text = f"from {node.number} to {number}".encode()
                management(node, self.chat).post_to_connection(ConnectionId=client.id, Data=text)
                assert client.hear() == text.decode()


def check_resources_of_a_new_node(cluster):
    """The previous release ignores a tag, and assumes an older behavior for an API, unless the
    document has members that today's nodes do not use."""
    new = next(node for node in cluster if node.binary == BINARY)
    client, (api, _) = new.client(), keyed_api(new)
    plan, now = make_plan(client, api), datetime.datetime.now(datetime.UTC)
    expiry = lambda time: {"turnpike:expires": f"{time:%Y-%m-%dT%H:%M:%SZ}"}
    statuses = lambda value: {ask(it.url(api, "prod", "/pets"), value).status for it in cluster}
    _, lasting = make_key(client, plan, tags=expiry(now + datetime.timedelta(days=1)))
    tagged_id, tagged = make_key(client, plan)
    assert statuses(lasting) == statuses(tagged) == {200}
    soon = expiry(datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=3))
    _, created = make_key(client, plan, tags=soon)
    client.tag_resource(resourceArn=f"{ARN}/apikeys/{tagged_id}", tags=soon)
    eventually(lambda: statuses(created) == statuses(tagged) == {403}, what="the keys' expiry")

    with running_origin() as origin:
        # Older behavior hides the body behind an empty template, and compresses without a weak tag.
        call = {"httpMethod": "GET", "uri": origin.url}
        empty = {"default": {"statusCode": "200", "responseTemplates": {"application/json": ""}}}
        paths = {
            "/empty": {"GET": (call | {"type": "http", "responses": empty}, {})},
            "/proxy": {"GET": (call | {"type": "http_proxy"}, {})},
        }
        url = serve(new, paths, **{"x-amazon-apigateway-minimum-compression-size": 10})
        api = url("").split("/")[-2]
        # A deployment through the previous release reads the API's own document.
        for deployer in (None, next(node for node in cluster if node.binary == PREVIOUS)):
            if deployer:
                deployer.client().create_deployment(restApiId=api, stageName="prod")
            for node in cluster:
                assert fetch(node.url(api, "prod", "/empty")).body
                packed = fetch(node.url(api, "prod", "/proxy"), headers={"Accept-Encoding": "gzip"})
                assert packed.headers["ETag"].startswith("W/")


def check_that_the_previous_release_stays_out(cluster):
    logs = [pathlib.Path(f"{node.data}.log") for node in cluster]
    eventually(lambda: any(RECORDED in log.read_text() for log in logs), what="the release level")
    late = Node(cluster[0].data.parent, 4, join=cluster[0].address("cluster"), binary=PREVIOUS)
    assert late.start().process.wait(60) == 1 and TOO_OLD in late.tail(), late.tail()
    assert len(cluster[0].status()["members"]) == len(cluster)

    member = cluster[1]
    assert member.stop() == 0
    member.binary = PREVIOUS
    assert member.start().process.wait(60) == 1 and TOO_OLD in member.tail(), member.tail()
    # The attempt has not damaged its data.
    member.binary = BINARY
    assert member.start().wait_ready().client().create_rest_api(name="afterward")["id"]


def test_nodes_are_replaced_one_by_one_under_keyed_load_and_the_bill_is_exact(cluster):
    first = cluster[0]
    keyed = {"GET": (mock(response="$context.identity.apiKeyId"), KEYED)}
    said = {"GET": (mock(response="round $stageVariables.round"), {})}
    url = serve(first, {"/pets": keyed, "/round": said}, components=COMPONENTS)("/pets")
    api = url.split("/")[-3]
    client = first.client()
    throttle = {"rateLimit": 10000.0, "burstLimit": 5000}
    plans = {
        "counted": make_plan(client, api, quota=day(PLENTY), throttle=throttle),
        "limited": make_plan(client, api, quota=day(LIMIT), throttle=throttle),
    }
    keys = {name: make_key(client, plan) for name, plan in plans.items()}
    make_function(first.client("lambda"), "greet", GREET)
    checks = Checks(cluster, api, make(first, {"me": ME}))
    balancer = Balancer(cluster)
    anywhere = url.replace(first.address("gateway"), "NODE")
    changed = serve(first, {"/round": said})("/round").split("/")[-3]
    # The second step is the way back, which stays open until the last node is replaced.
    steps = [(cluster[1], BINARY), (cluster[1], PREVIOUS), *((node, BINARY) for node in cluster)]
    values = {name: value for name, (_, value) in keys.items()}
    with Load(balancer, anywhere, values) as load, Changes(balancer, changed) as changes:
        checks.all()
        for node, binary in steps:
            balancer.replace(node, binary)
            before = changes.rounds
            checks.all()
            if node is cluster[0]:
                check_resources_of_a_new_node(cluster)
            eventually(lambda: changes.rounds > before, what="another change")
        eventually(lambda: load.answers["limited", 429], what="the end of a quota")

    assert not load.failures
    assert not changes.failures
    counted = load.answers.pop(("counted", 200))
    assert load.answers.pop(("limited", 200)) == LIMIT
    assert set(load.answers) == {("limited", 429)}

    def is_counted():
        of = lambda name: used(client, plans[name], keys[name][0])
        return of("counted") == [[counted, PLENTY - counted]] and of("limited") == [[LIMIT, 0]]

    eventually(is_counted, what="the use of both keys, to the call")
    check_that_the_previous_release_stays_out(cluster)


def test_a_member_that_was_down_during_the_upgrade_returns_with_the_previous_release(tmp_path):
    with nodes(tmp_path, 1, founded_by_previous) as cluster:
        voter = cluster[0]
        learner = Node(tmp_path, 2, join=voter.address("cluster"), binary=PREVIOUS)
        cluster.append(learner.start("--learner").wait_ready())
        learner.stop()
        voter.stop()
        voter.binary = BINARY
        api, _ = keyed_api(voter.start().wait_ready())
        learner.start("--learner").wait_ready()
        eventually(lambda: fetch(learner.url(api, "prod", "/open")).status == 200)


def test_the_previous_release_serves_functions_portals_and_web_acls_of_a_new_node(tmp_path):
    place = lambda number: WITH_FUNCTIONS | founded_by_previous(number)
    with nodes(tmp_path, 2, place) as (old, new):
        client = new.client("lambda")
        layer = publish(client, "words", {"python/words.py": "WORD = 'layer'"})
        source = {"app.py": "import words\nhandler = lambda _, it: [words.WORD, it.tenant_id]"}
        isolated = {"TenantIsolationMode": "PER_TENANT"}
        make_function(client, "both", source, Layers=[layer], TenancyConfig=isolated)
        assert call(old.client("lambda"), "both", TenantId="blue").json() == ["layer", "blue"]

        store = Store(new)
        assert store.client(old).sign_in(store.customer().email).status == 200

        api, waf = store.url("").split("/")[-2], new.client("wafv2")
        visible = {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False}
        acl = waf.create_web_acl(
            Name="closed",
            Scope="REGIONAL",
            DefaultAction={"Block": {"CustomResponse": {"ResponseCode": 451}}},
            VisibilityConfig=visible | {"MetricName": "closed"},
        )
        stage = f"arn:aws:apigateway:us-east-1::/restapis/{api}/stages/prod"
        waf.associate_web_acl(WebACLArn=acl["Summary"]["ARN"], ResourceArn=stage)
        assert fetch(old.url(api, "prod", "/pets")).status == 451

        found = json.loads(new.command("failures", api, "prod", "--output", "json").stdout)
        assert {failure["node"] for failure in found["failures"]} == {old.number}


@pytest.mark.parametrize("joins", [BINARY, PREVIOUS], ids=["newer", "older"])
def test_a_node_that_has_lost_its_data_joins_a_mixed_cluster(tmp_path, joins):
    with nodes(tmp_path, 3, founded_by_previous) as (first, _, lost):
        before = lost.number
        lost.kill()
        shutil.rmtree(lost.data)
        lost.binary = joins
        lost.start().wait_ready()

        def roles():
            return {member["id"]: member["role"] for member in first.status()["members"]}

        eventually(lambda: roles().get(lost.number) in ("leader", "follower"), what="its vote")
        assert before not in roles()
        assert lost.client().create_rest_api(name="with-the-new-one")["id"]
