"""No stage of a copy serves before it has all of the source's guards."""

import contextlib
import json
import pathlib

import pytest

import sockets
from acl_rules import BLOCK, has, listed, protect, stage_arn
from api_files import ApiFile, as_user
from conftest import build, fetch, replace
from identities import statement, user
from lossy_source import like_aws
from migrations import migrate, pair
from source_relay import Handler, Relay

POLICY = pathlib.Path(__file__).parents[3] / "docs/policies/migration-source.json"
DENY_ALL = {"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": "*"}
NO_REQUESTS = {"ThrottlingBurstLimit": 0, "ThrottlingRateLimit": 0}


@pytest.fixture(scope="module")
def both(tmp_path_factory):
    with pair(tmp_path_factory.mktemp("guards")) as started:
        yield started


class Api:
    """An open API at the source, whose stage `prod` has the route GET /pets."""

    def __init__(self, both, backend, kind):
        (self.source, self.target), self.is_rest = both, kind == "rest"
        self.client = self.source.client("apigateway" if self.is_rest else "apigatewayv2")
        if self.is_rest:
            self.id, self.resource = build(self.client, backend)
        else:
            made = {"Target": f"http://{backend}/", "RouteKey": "GET /pets"}
            self.id = self.client.create_api(Name=kind, ProtocolType="HTTP", **made)["ApiId"]
            self.client.create_stage(ApiId=self.id, StageName="prod", AutoDeploy=kind == "auto")
        self.kind, self.path = kind, f"/{'restapis' if self.is_rest else 'apis'}/{self.id}"
        self.deploy()

    def deploy(self):
        if self.is_rest:
            self.client.create_deployment(restApiId=self.id, stageName="prod")
        elif self.kind != "auto":
            self.client.create_deployment(ApiId=self.id, StageName="prod")

    def status(self, node=None):
        return fetch((node or self.target).url(self.id, "prod", "/pets")).status

    def move(self, *words, **more):
        return migrate(self.source.admin, self.target, "--api", self.id, *words, **more)

    def web_acl(self, rules=None):
        default = {"Allow": {}} if rules else {"Block": {}}
        return protect(self.source, f"{self.path}/stages/prod", rules or {}, default)

    def throttle(self):
        if self.is_rest:
            patch = [replace(f"/*/*/throttling/{it}Limit", "0")[0] for it in ("rate", "burst")]
            self.client.update_stage(restApiId=self.id, stageName="prod", patchOperations=patch)
        else:
            settings = {"GET /pets": NO_REQUESTS}
            self.client.update_stage(ApiId=self.id, StageName="prod", RouteSettings=settings)

    def signature(self, is_on=True):
        kind = "AWS_IAM" if is_on else "NONE"
        if self.is_rest:
            self.change_method(replace("/authorizationType", kind))
        else:
            route = self.client.get_routes(ApiId=self.id)["Items"][0]["RouteId"]
            self.client.update_route(ApiId=self.id, RouteId=route, AuthorizationType=kind)

    def key(self, is_on=True):
        self.change_method(replace("/apiKeyRequired", str(is_on).lower()))

    def policy(self, is_on=True):
        policy = json.dumps({"Version": "2012-10-17", "Statement": [DENY_ALL]}) if is_on else ""
        self.client.update_rest_api(restApiId=self.id, patchOperations=replace("/policy", policy))

    def endpoint(self, is_on=True):
        if self.is_rest:
            patch = replace("/disableExecuteApiEndpoint", str(is_on).lower())
            self.client.update_rest_api(restApiId=self.id, patchOperations=patch)
        else:
            self.client.update_api(ApiId=self.id, DisableExecuteApiEndpoint=is_on)

    def change_method(self, patch):
        method = {"restApiId": self.id, "resourceId": self.resource, "httpMethod": "GET"}
        self.client.update_method(**method, patchOperations=patch)


class Prober(Handler):
    """Calls the copy after each change of the target, where an interruption could leave it."""

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        response = self.exchange(body, ("x-amz", "x-turnpike", "content-type"))
        if self.command != "GET" and self.server.api.status() == 200:
            self.server.open_after.append(self.requestline)
        self.respond(*response)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET


def steps_that_serve(api):
    """Moves an API that rejects everyone. Returns the calls after which the copy did not."""
    assert api.status(api.source) != 200
    with Relay(api.target.admin) as relay:
        relay.RequestHandlerClass, relay.api, relay.open_after = Prober, api, []
        api.move(environment={"TURNPIKE_ADMIN_URL": relay.url})
    assert api.status() == api.status(api.source)
    return relay.open_after


@contextlib.contextmanager
def denied(node, *actions):
    with user(
        node.client("iam"), "limited", statement("*"), statement(list(actions), effect="Deny")
    ) as key:
        yield key


@pytest.mark.parametrize("kind", ["rest", "http", "auto"])
@pytest.mark.parametrize("guard", ["web_acl", "throttle"])
def test_a_new_stage_is_closed_until_it_has_its_guards(both, backend, kind, guard):
    getattr(api := Api(both, backend, kind), guard)()
    assert steps_that_serve(api) == [] and api.move().writes == 0


@pytest.mark.parametrize(
    ("kind", "guard"),
    [
        *[("rest", it) for it in ("signature", "key", "policy", "endpoint")],
        *[("http", it) for it in ("signature", "endpoint")],
    ],
)
def test_a_guard_that_only_the_deployment_has_is_copied(both, backend, kind, guard):
    switch = getattr(api := Api(both, backend, kind), guard)
    switch(True)
    api.deploy()
    switch(False)
    assert steps_that_serve(api) == []


@pytest.mark.parametrize("kind", ["rest", "http", "auto"])
def test_a_second_run_replaces_one_guard_with_another_without_a_gap(both, backend, kind):
    api = Api(both, backend, kind)
    api.signature()
    api.deploy()
    api.move()
    api.signature(False)
    api.throttle()
    api.deploy()
    assert steps_that_serve(api) == []


@pytest.mark.parametrize("kind", ["rest", "http", "auto"])
def test_a_rollout_does_not_keep_the_open_deployment(both, backend, kind):
    api, tags = Api(both, backend, kind), {"turnpike:canary-rollout": "steps=1 hold=1h"}
    arn = stage_arn(f"{api.path}/stages/prod")
    api.source.client().tag_resource(resourceArn=arn, tags=tags)
    api.move()
    api.signature()
    api.deploy()
    api.source.command("canary", "promote", api.id, "prod").check_returncode()
    api.move()
    assert {api.status() for _ in range(5)} == {403} and api.move().writes == 0
    assert api.target.client().get_tags(resourceArn=arn)["tags"] == tags


@pytest.mark.parametrize(
    ("kind", "side", "action"),
    [
        ("auto", "source", "wafv2:ListWebACLs"),
        ("http", "source", "wafv2:ListResourcesForWebACL"),
        ("rest", "source", "wafv2:GetWebACL"),
        ("rest", "source", "turnpike:GetDeployments"),
        ("rest", "target", "wafv2:AssociateWebACL"),
        ("auto", "target", "wafv2:AssociateWebACL"),
    ],
)
@pytest.mark.parametrize("has_copy", [False, True], ids=["first", "second"])
def test_a_missing_permission_opens_nothing(both, backend, kind, side, action, has_copy):
    api = Api(both, backend, kind)
    if has_copy:
        api.signature()
        api.deploy()
        api.move()
        api.signature(False)
        api.deploy()
    api.web_acl()
    with denied(getattr(api, side), action) as key:
        as_source = {"key": key["key"], "secret": key["secret"]}
        options = as_source if side == "source" else {"environment": as_user(key)}
        result = api.move(check=False, **options)
    assert api.status() != 200 and result.returncode == 1 and result.findings(action)
    with user(
        api.source.client("iam"), "reader", *json.loads(POLICY.read_text())["Statement"]
    ) as key:
        api.move(key=key["key"], secret=key["secret"])
    assert api.status() == 403 and api.move().writes == 0


def test_a_web_acl_that_lacks_a_blocking_rule_is_not_served(both, backend):
    api = Api(both, backend, "rest")
    acl = api.web_acl({"pets": (has("UriPath", "pets"), BLOCK)})
    web_acl = api.source.client("wafv2").get_web_acl(
        Name=acl["Name"], Id=acl["Id"], Scope="REGIONAL"
    )
    geo = listed({"home": ({"GeoMatchStatement": {"CountryCodes": ["AQ"]}}, BLOCK)})
    with like_aws(api.source) as relay:
        move = lambda *words: migrate(relay.url, api.target, "--api", api.id, *words, check=False)
        unsupported = {"wafv2:GetWebACL": (200, {"WebACL": web_acl["WebACL"] | {"Rules": geo}})}
        relay.substitutes = unsupported
        result = move()
        assert api.status() != 200 and result.findings("--allow-unprotected")
        relay.substitutes = {}
        assert move().returncode == 0
        # The earlier copy keeps the rule that the source has replaced.
        relay.substitutes = unsupported
        assert (move().returncode, api.status()) == (1, 403)
        assert (move("--allow-unprotected").returncode, api.status()) == (0, 200)


def test_a_websocket_api_serves_its_draft_only_if_that_is_deployed(both):
    (source, target), client = both, both[0].client("apigatewayv2")
    api = sockets.make(source, {"$connect": sockets.mock("{}") | {"ApiKeyRequired": True}})
    route = client.get_routes(ApiId=api)["Items"][0]["RouteId"]
    client.update_route(ApiId=api, RouteId=route, ApiKeyRequired=False)
    stages = lambda: target.client("apigatewayv2").get_stages(ApiId=api)["Items"]
    with like_aws(source) as relay:
        for url, remedy in [(source.admin, "Deploy the draft"), (relay.url, "--serve-drafts")]:
            result = migrate(url, target, "--api", api, check=False)
            assert (stages(), result.returncode) == ([], 1) and result.findings(remedy)
    client.create_deployment(ApiId=api, StageName="prod")
    migrate(source.admin, target, "--api", api)
    with sockets.Socket(target, api):
        pass


def test_a_backends_credential_is_copied_or_named(both, backend, tmp_path):
    source, target = both

    def publish(stage, token):
        (file := tmp_path / "token").write_text(token)
        words = ["--name=secured", "--backend", f"http://{backend}", "--stage", stage, "--yes"]
        words += ["--backend-credential-file", file, "--allow-unprotected", "--output=json"]
        return json.loads(source.command("import", *words).stdout)["api"]["apiId"]

    api = publish("test", "other-secret")
    sent = lambda stage="live": fetch(target.url(api, stage, "/a")).text
    with denied(source, "ssm:GetParameters") as key:
        result = migrate(
            source.admin, target, "--api", api, key=key["key"], secret=key["secret"], check=False
        )
    assert result.returncode == 1 and result.findings(f"backend-credential {api}")
    for token in ("first-secret", "second-secret"):
        publish("live", token)
        dry = migrate(source.admin, target, "--api", api, "--dry-run")
        assert token not in sent()
        real = migrate(source.admin, target, "--api", api)
        assert token in sent() and token not in dry.stdout + real.stdout + real.stderr
        assert "other-secret" in sent("test")


def test_a_service_moves_and_its_file_manages_the_copy(both, backend, tmp_path):
    source, target = both
    file = ApiFile(
        source, tmp_path, backend=[f"http://{backend}"], plans={"a": {"quota": "99/day"}}
    )
    file.write(
        backend_credential={"env": "TOKEN"}, domain={"name": "moved.example.com", "tls": False}
    )
    key = None
    for token in ("first-secret", "second-secret"):
        file.variables["TOKEN"] = token
        file.write(headers={"request": {"x-a": token[:3]}}).apply()
        key = key or file.key("a")
        result = migrate(source.admin, target, "--api", file.api)
        assert token in file.call(node=target, headers=key).text and token not in result.stdout
    file.another_web_acl()
    migrate(source.admin, target, "--api", file.api)
    file.node, api = target, file.api
    assert file.call(headers=key).status == 403 and file.differences() == {}
    plan = file.apply().applied["plans"]["a"]
    edit = [{"op": "replace", "path": "/quota/limit", "value": "1"}]
    with pytest.raises(target.client().exceptions.ClientError, match=r"api\.yaml"):
        target.client().update_usage_plan(usagePlanId=plan, patchOperations=edit)
    assert file.write(cache="1s").apply().api == api


def test_the_address_list_of_a_file_moves(both, backend, tmp_path):
    source, target = both
    file = ApiFile(source, tmp_path, backend=f"http://{backend}", allow="192.0.2.0/24").apply()
    migrate(source.admin, target, "--api", file.api)
    assert fetch(target.url(file.api, "live", "/a")).json() == file.call("/a").json()
    assert target.client("apigatewayv2").get_stage(ApiId=file.api, StageName="live")["DeploymentId"]


def test_a_guard_that_only_a_canary_has_holds_the_stage(both, backend):
    api = Api(both, backend, "rest")
    api.signature()
    canary = {"percentTraffic": 100}
    api.client.create_deployment(restApiId=api.id, stageName="prod", canarySettings=canary)
    assert api.move(check=False).returncode == 1 and api.status() != 200
