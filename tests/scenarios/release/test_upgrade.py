"""APIs keep the behavior of the release that created them, and the check names what changes."""

import contextlib
import json
import pathlib
import ssl
from types import SimpleNamespace

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from certificates import Authority, Issued, self_signed
from conftest import BINARY, Echo, eventually, fetch, free_port, nodes, serve
from consoles import Visitor, words
from functions import ECHO, make, permit
from http_apis import HttpApi, function, url
from releases import SECOND, THIRD, needs_second, needs_third
from signatures import signed
from streams import LINE, SLOW_LINES, TIMEOUT, streaming_backend
from tls_clients import REGIONAL, ask, connected

pytestmark = needs_second

TAG = "turnpike:behavior-version"
PREFLIGHT = {"Origin": "https://shop.example", "Access-Control-Request-Method": "PUT"}
#: What callers see with each behavior version.
V0_3 = {
    "streams": False,
    "streams in REST": False,
    "other name": 500,
    "expired": 500,
    "preflight": 501,
    "header": "Content-Type",
    "unavailable": 503,
    "certificate": ("C=US", False),
    "slowdown": True,
    "unrouted has labels": True,
}
V0_2_PLUS = V0_3 | {"streams": True, "streams in REST": True, "other name": 200, "preflight": 204}
V0_2 = V0_2_PLUS | {
    "header": "content-type",
    "unavailable": 502,
    "certificate": ("CN=caller", True),
}
V0_2 |= {"slowdown": False, "unrouted has labels": False}


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    """The backends and certificates that all nodes share."""
    directory = tmp_path_factory.mktemp("world")
    pair = (directory / "inside.pem", directory / "inside.key")
    self_signed(*pair, "inside.example")
    authority = Authority(directory)
    pairs = {
        "server": authority.sign("server", "*.example.com"),
        "caller": authority.sign("caller"),
    }
    old, expired = Issued("expired", days=(-2, -1)), directory / "expired.pem"
    key = old.key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    expired.write_bytes(old.pem.encode() + key)
    with contextlib.ExitStack() as servers:
        kinds = {"plain": None, "secure": pair, "expired": [expired]}
        urls = {
            name: servers.enter_context(streaming_backend(it)).url for name, it in kinds.items()
        }
        yield SimpleNamespace(authority=authority, **urls, **pairs)


def start(directory, binary, **more):
    environment = {"TURNPIKE_FUNCTIONS": "on", "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}"}
    environment |= {"TURNPIKE_PRIVATE_NETWORK": "127.0.0.0/8"} | more
    return nodes(directory, 1, lambda _: {"binary": binary, "environment": environment})


def restart(node, binary, *flags):
    node.stop()
    node.binary = binary
    node.start(*flags).wait_ready()


def proxy(uri, **more):
    return {"GET": ({"type": "http_proxy", "httpMethod": "GET", "uri": uri, **more}, {})}


def rest_api(node, paths, **more):
    return serve(node, paths, **more)("").split("/")[-2]


class Apis:
    """A REST API and an HTTP API that show every difference between behavior versions."""

    def __init__(self, node, world, name):
        self.node, self.world, self.host = node, world, f"{name}.example.com"
        lax = {"tlsConfig": {"insecureSkipVerification": True}}
        paths = {"/short": proxy(world.plain), "/secure": proxy(world.secure, **lax)}
        paths["/expired"] = proxy(world.expired, **lax)
        paths["/download"] = proxy(f"{world.plain}/download", timeoutInMillis=TIMEOUT)
        self.rest = rest_api(node, paths)
        cors = {"AllowOrigins": ["*"], "AllowMethods": ["*"]}
        self.http = HttpApi([node], CorsConfiguration=cors)
        self.http.route("$default", url(world.plain, TimeoutInMillis=TIMEOUT))
        self.add_function(name)
        self.add_domain_name()

    def add_function(self, name):
        code = "import json\nhandler = lambda it, _: {'statusCode': 200, 'body': json.dumps(it)}"
        make(self.node.client("lambda"), name, {"app.py": code})
        permit(self.node, name, f"{self.http.id}/*")
        self.http.route("GET /event", function(name, "1.0"))

    def add_domain_name(self):
        node, (certificate, key) = self.node, self.world.server
        store, body = (
            f"{node.admin}/_turnpike/truststores/callers",
            self.world.authority.pem.encode(),
        )
        uri = signed(store, method="PUT", body=body, service="apigateway").json()["truststoreUri"]
        arn = node.client("acm").import_certificate(
            Certificate=certificate.read_bytes(), PrivateKey=key.read_bytes(), CertificateChain=body
        )["CertificateArn"]
        more = {"mutualTlsAuthentication": {"truststoreUri": uri}} | REGIONAL
        node.client().create_domain_name(domainName=self.host, regionalCertificateArn=arn, **more)
        self.http.call("create_api_mapping", DomainName=self.host, Stage="$default")

    def deploy(self, **more):
        return self.node.client().create_deployment(restApiId=self.rest, **more)["id"]

    def get(self, path):
        return fetch(self.node.url(self.rest, "prod", path))

    def event(self):
        context = ssl.create_default_context(cadata=self.world.authority.pem)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.load_cert_chain(*self.world.caller)
        request = f"GET /event HTTP/1.1\r\nHost: {self.host}\r\ncontent-type: a/b\r\n\r\n"
        with connected(self.node, context, self.host) as connection:
            status, body = ask(connection, request=request.encode())
        assert status == 200, body
        return json.loads(body)

    def compares_latency(self):
        """Starts and ends a rollout that names only one criterion."""
        target = f"{self.node.admin}/_turnpike/rollouts/{self.rest}/prod"
        post = lambda path, body: signed(
            target + path, method="POST", body=json.dumps(body).encode(), service="apigateway"
        )
        started = post("", {"deploymentId": self.deploy(), "maxErrorRate": "1"})
        assert started.status == 200, started.text
        plan = signed(target, service="apigateway").json()["rollout"]["plan"]
        assert post("/rollback", {}).status == 200
        return plan.get("maxSlowdown") not in (None, "off")

    def has_labels(self):
        series = 'turnpike_unrouted_requests_total{status="4xx"}'
        before = self.node.figures().get(series, "0")
        assert self.get("/none").status == 403
        return self.node.figures().get(series, "0") == before

    def observe(self):
        event = self.event()
        certificate = event["requestContext"]["identity"]["clientCert"]
        return {
            "streams": "Content-Length" not in self.http.ask("GET /short").headers,
            "streams in REST": "Content-Length" not in self.get("/short").headers,
            "other name": self.get("/secure").status,
            "expired": self.get("/expired").status,
            "preflight": self.http.ask("OPTIONS /a", PREFLIGHT).status,
            "header": next(it for it in event["headers"] if it.lower() == "content-type"),
            "unavailable": self.http.ask("GET /drop").status,
            "certificate": (
                certificate["subjectDN"].split(",")[0],
                ":" in certificate["serialNumber"],
            ),
            "slowdown": self.compares_latency(),
            "unrouted has labels": self.has_labels(),
        }


def check(node, *flags, status, **environment):
    """The IDs that each check names, in the order of the findings."""
    done = node.command("upgrade", "check", *flags, "--output", "json", **environment)
    assert done.returncode == status, done.stdout + done.stderr
    found = {}
    for finding in json.loads(done.stdout)["findings"]:
        found.setdefault(finding["check"], set()).update(it["id"] for it in finding["subjects"])
    return found


def allows_loops(node, name):
    client = node.client("lambda")
    make(client, name, ECHO)
    return client.get_function_recursion_config(FunctionName=name)["RecursiveLoop"] == "Allow"


def test_apis_of_0_2_0_keep_their_behavior_until_it_is_raised(world, tmp_path):
    (tmp_path / "other").mkdir()
    with start(tmp_path, SECOND) as (node,), start(tmp_path / "other", BINARY) as (other,):
        old, backup = Apis(node, world, "old"), tmp_path / "backup"
        assert old.observe() == V0_2
        found = check(node, status=3)
        assert next(iter(found.items())) == ("client-certificates", {old.http.id})
        assert found["behavior-kept"] == {old.rest, old.http.id}
        assert found["function-confinement"] == {"old"} and "behavior-changes" not in found
        assert node.command("cluster", "backup", backup).returncode == 0
        assert check(other, "--backup", backup, "--accept-findings", status=0) == found

        restart(node, BINARY)
        assert old.observe() == V0_2
        assert old.http.ask("GET /slow").body == LINE * SLOW_LINES
        assert old.get("/download").body == LINE * 1000 * SLOW_LINES
        old.deploy(stageName="prod")
        old.http.call("update_api", Description="deployed again")
        assert Apis(node, world, "new").observe() == V0_3
        restart(node, BINARY)
        assert old.observe() == V0_2 and allows_loops(node, "pages")

        preview = node.command("upgrade", "api", old.rest)
        assert preview.returncode == 1 and "--yes" in preview.stderr
        assert "stage prod: GET /secure" in preview.stdout and old.get("/secure").status == 200
        raised = node.command("upgrade", "api", old.rest, "--yes")
        assert "stage prod has 0.2 until its next deployment" in raised.stdout, raised.stderr
        assert old.get("/secure").status == 200
        old.deploy(stageName="prod")
        arn = {"ResourceArn": f"arn:aws:apigateway:us-east-1::/apis/{old.http.id}"}
        old.http.client.tag_resource(**arn, Tags={TAG: "0.3"})
        old.http.client.untag_resource(**arn, TagKeys=[TAG])
        assert old.observe() == V0_3
        assert node.command("rollback", old.rest, "prod").returncode == 0
        assert old.get("/secure").status == 200

        # A backup of 0.2.0 does not say which release created its APIs either.
        assert other.command("cluster", "restore", backup).returncode == 0
        assert fetch(other.url(old.rest, "prod", "/secure")).status == 200
        console, page = Visitor(other).as_root(), f"/apis/{old.http.id}/settings"
        assert "mixed case, such as Content-Type" in words(console.page(page))
        console.submit(f"{page}?do=behavior", version="0.3")
        assert "has the behavior version 0.3" in words(console.page(page))


@needs_third
def test_apis_that_0_3_0_has_served_keep_what_programs_may_have_adapted_to(world, tmp_path):
    with start(tmp_path, SECOND) as (node,):
        old = Apis(node, world, "old")
        restart(node, THIRD)
        # Until 0.3.0 changes something, the data is that of 0.2.0.
        found = check(node, status=3)
        assert found["client-certificates"] == {old.http.id} < found["behavior-changes"]
        new = Apis(node, world, "new")
        assert old.observe() == new.observe() == V0_3
        found = check(node, status=0)
        assert found["behavior-carried"] == found["behavior-changes"] == {old.rest, old.http.id}

        restart(node, BINARY)
        assert (old.observe(), new.observe()) == (V0_2_PLUS, V0_3)
        assert not allows_loops(node, "pages")
        assert check(node, "--if-older", status=0) == {}


@needs_third
def test_a_member_of_0_3_0_or_a_tag_decides_where_the_data_does_not(tmp_path):
    with nodes(tmp_path, 2, lambda _: {"binary": SECOND}) as both:
        plain, tagged = HttpApi(both), HttpApi(both)
        for api in (plain, tagged):
            api.route("$default", url("http://127.0.0.1:1"))
        arn = f"arn:aws:apigateway:us-east-1::/apis/{tagged.id}"
        tagged.client.tag_resource(ResourceArn=arn, Tags={TAG: "0.3"})
        for node, binary in [(both[1], THIRD), (both[0], THIRD), (both[1], BINARY)]:
            restart(node, binary)
        stages = lambda api: signed(
            f"{both[1].admin}/_turnpike/behavior/{api.id}", service="apigateway"
        ).json()["stages"]
        assert [it["version"] for it in stages(plain) + stages(tagged)] == ["0.2+", "0.3"]


def invoker(node, trusted, action):
    """An API that invokes the function `f` with a role that trusts a service and has one action."""
    iam, name = node.client("iam"), f"{trusted}-{action.strip('*').replace(':', '-')}"
    policy = lambda **it: json.dumps(
        {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **it}]}
    )
    trust = policy(Principal={"Service": f"{trusted}.amazonaws.com"}, Action="sts:AssumeRole")
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    iam.put_role_policy(
        RoleName=name, PolicyName="p", PolicyDocument=policy(Action=action, Resource="*")
    )
    api = HttpApi([node])
    api.route("GET /a", function("f", CredentialsArn=role))
    return api


def test_the_check_and_the_log_name_the_apis_that_a_closed_hole_stops(world, tmp_path):
    everyone = {"Effect": "Allow", "Principal": "*", "Action": "execute-api:*", "Resource": "*"}
    policy = {"Version": "2012-10-17", "Statement": [everyone]}
    with start(tmp_path, SECOND) as (node,):
        client = node.client()
        private = rest_api(
            node, {"/a": proxy(world.plain)}, **{"x-amazon-apigateway-policy": policy}
        )
        patch = {"op": "replace", "path": "/endpointConfiguration/types/EDGE", "value": "PRIVATE"}
        client.update_rest_api(restApiId=private, patchOperations=[patch])
        client.create_deployment(restApiId=private, stageName="prod")
        make(node.client("lambda"), "f", ECHO)
        invokers = [
            invoker(node, "lambda", "lambda:InvokeFunction"),
            invoker(node, "apigateway", "logs:PutLogEvents"),
            invoker(node, "apigateway", "lambda:Invoke*"),
        ]
        invoked = lambda: [api.ask("GET /a").status for api in invokers]
        targets = {
            "caller": node.url(private, "prod", "/a"),
            "health": f"{node.admin}/health/ready",
            "metrics": f"http://{node.address('metrics')}/metrics",
        }
        apis = {name: rest_api(node, {"/a": proxy(uri)}) for name, uri in targets.items()}
        statuses = lambda: [fetch(node.url(api, "prod", "/a")).status for api in apis.values()]
        # This API is never called.
        link_local = rest_api(node, {"/a": proxy("http://169.254.10.10:81/")})
        assert statuses() == invoked() == [200, 200, 200]

        found = check(node, status=3)
        assert found["private-apis"] == {apis["caller"]}
        assert found["destinations"] == {apis["health"], apis["metrics"], link_local}
        assert found["invocation-roles"] == {api.id for api in invokers[:2]}
        restart(node, BINARY)
        log = pathlib.Path(f"{node.data}.log")
        for api, remedy in [
            (apis["caller"], "--integrations-reach-private-apis"),
            (apis["health"], "--allowed-destinations"),
            (apis["metrics"], "--allowed-destinations"),
            (link_local, "--allowed-destinations"),
            (invokers[1].id, "lambda:InvokeFunction"),
        ]:
            names = lambda line, parts=(api, remedy): all(part in line for part in parts)
            eventually(lambda names=names: any(map(names, log.read_text().splitlines())), what=api)
        assert statuses() == [403, 500, 500] and invoked() == [500, 500, 200]

        allowed = f"0.0.0.0/0,{node.address('admin')},{node.address('metrics')}"
        remedies = ["--integrations-reach-private-apis", "--allowed-destinations", allowed]
        restart(node, BINARY, *remedies)
        assert statuses() == [200, 200, 200]
        restart(node, SECOND)
        found = check(node, *remedies, status=3)
        assert found["destinations"] == {link_local} and "private-apis" not in found


class Issuer(Echo):
    def do_GET(self):
        # Loopback addresses bypass the proxy. This address does not, and is also this machine's.
        keys = f"https://0.0.0.0:{self.server.server_port}/keys"
        self.say(json.dumps({"issuer": self.server.url, "jwks_uri": keys}).encode())


def test_the_check_and_the_log_name_an_issuer_behind_the_proxy(world, tmp_path):
    trust = {"SSL_CERT_FILE": str(world.authority.directory / "authority.pem")}
    with (
        streaming_backend(world.authority.sign("localhost")) as issuer,
        start(tmp_path, SECOND, **trust) as (node,),
    ):
        issuer.RequestHandlerClass, issuer.url = Issuer, f"https://localhost:{issuer.server_port}"
        api = HttpApi([node])
        authorizer = api.call(
            "create_authorizer",
            Name="lan",
            AuthorizerType="JWT",
            IdentitySource=["$request.header.Authorization"],
            JwtConfiguration={"Issuer": issuer.url, "Audience": ["a"]},
        )["AuthorizerId"]
        api.route("GET /a", url(world.plain), AuthorizationType="JWT", AuthorizerId=authorizer)
        proxied = {"HTTPS_PROXY": f"http://127.0.0.1:{free_port()}", "NO_PROXY": "other.example"}
        assert check(node, status=3, **proxied)["https-proxy"] == {api.id}
        assert "https-proxy" not in check(node, status=0, **proxied | {"NO_PROXY": "0.0.0.0"})

        node.environment.update(proxied)
        restart(node, BINARY)
        log = pathlib.Path(f"{node.data}.log")
        names = lambda line: api.id in line and "NO_PROXY" in line
        eventually(lambda: any(map(names, log.read_text().splitlines())))


def test_a_backup_without_secrets_is_restored_with_another_cluster_secret(world, tmp_path):
    # Only generated root credentials are stored, and the new cluster keeps its own.
    (tmp_path / "other").mkdir()
    secret = {"TURNPIKE_CLUSTER_SECRET": "the secret of another cluster"}
    with (
        start(tmp_path, SECOND) as (node,),
        start(tmp_path / "other", BINARY, **secret) as (other,),
    ):
        api, backup = rest_api(node, {"/a": proxy(world.plain)}), tmp_path / "backup"
        node.stop()
        root = {name: node.environment.pop(name) for name in [*node.environment] if "ROOT" in name}
        node.start().wait_ready()
        node.environment.update(root)
        restart(node, SECOND)
        assert node.command("cluster", "backup", backup).returncode == 0
        assert b"identity/root" in backup.read_bytes()
        done = other.command("cluster", "restore", backup)
        assert done.returncode == 0, done.stderr
        assert fetch(other.url(api, "prod", "/a")).status == 200


@pytest.mark.parametrize(
    ("binary", "release"),
    [(SECOND, "0.2.0"), pytest.param(THIRD, "0.3.0", marks=needs_third)],
)
def test_the_status_shows_the_progress_of_an_upgrade(tmp_path, binary, release):
    with nodes(tmp_path, 2, lambda number: {"binary": binary if number == 2 else BINARY}) as both:
        node, api = both[0], HttpApi(both)
        members = lambda: node.status()["members"]
        new, old = eventually(lambda: (found := members())[1]["release"] and found)
        assert (old["release"], old["uptimeSeconds"]) == (release, None)
        assert node.command("--version").stdout.split()[1] == new["release"]
        assert 0 < new["memoryBytes"] < new["memoryLimitBytes"]
        assert 0 < new["diskFreeBytes"] <= new["diskBytes"] and new["uptimeSeconds"] < 600
        assert release in node.command("cluster", "status").stdout
        assert f"{new['release']} 3" in words(Visitor(node).as_root().page("/nodes"))
        lower = lambda: node.command("upgrade", "api", api.id, "--to", "0.2", "--yes")
        assert "Node 2 runs a release before 0.4.0" in lower().stderr

        restart(both[1], BINARY)
        eventually(lambda: members()[1]["release"] == new["release"])
        assert members()[1]["memoryBytes"] > 0
        eventually(lambda: lower().returncode == 0)
