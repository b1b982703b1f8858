"""`turnpike migrate` copies the functions that APIs invoke, with their layers and roles."""

import http.client
import http.server
import json
import threading
import urllib.parse

import boto3
import pytest

from conftest import KEY, SECRET, fetch
from functions import PYTHON, call, package, publish
from migrations import SOURCE_ACCOUNT, migrate, pair

ON = {"TURNPIKE_FUNCTIONS": "on"}
TARGET_ACCOUNT = "000000000000"
URI = "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{}/invocations"
HANDLER = """
import json, os

def handler(event, context):
    try:
        from shared import WORD
    except ImportError:
        WORD = None
    return {"statusCode": 200, "body": json.dumps([%r, os.environ.get("COLOR"), WORD])}
"""


def code(word):
    return package({"app.py": HANDLER % word})


def policy(**statement):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow"} | statement]})


def role(iam, name, service):
    trust = policy(Action="sts:AssumeRole", Principal={"Service": f"{service}.amazonaws.com"})
    made = iam.create_role(RoleName=name, Path="/app/", AssumeRolePolicyDocument=trust)
    return made["Role"]["Arn"]


def function(client, name, role_arn, **more):
    given = {"Runtime": PYTHON, "Handler": "app.handler", "Code": {"ZipFile": code("one")}} | more
    return client.create_function(FunctionName=name, Role=role_arn, **given)["FunctionArn"]


def deploy(client, integrations, **variables):
    """Deploys an API with a path for each integration, which is a function's ARN or its members."""
    api = client.create_rest_api(name="shop")["id"]
    root = client.get_resources(restApiId=api)["items"][0]["id"]
    for path, given in integrations.items():
        resource = client.create_resource(restApiId=api, parentId=root, pathPart=path)["id"]
        method = {"restApiId": api, "resourceId": resource, "httpMethod": "GET"}
        client.put_method(**method, authorizationType="NONE")
        given = {"uri": URI.format(given)} if isinstance(given, str) else given
        client.put_integration(
            **method, integrationHttpMethod="POST", **{"type": "AWS_PROXY"} | given
        )
    client.create_deployment(restApiId=api, stageName="prod", variables=variables)
    return api


def permit(client, api, account=SOURCE_ACCOUNT, **more):
    client.add_permission(
        FunctionName="shop",
        StatementId="api",
        Action="lambda:InvokeFunction",
        Principal="apigateway.amazonaws.com",
        SourceArn=f"arn:aws:execute-api:us-east-1:{account}:{api}/*",
        SourceAccount=account,
        **more,
    )


def release(client, word, color):
    client.update_function_code(FunctionName="shop", ZipFile=code(word))
    variables = {"Variables": {"COLOR": color}}
    client.update_function_configuration(FunctionName="shop", Environment=variables)
    return client.publish_version(FunctionName="shop")["Version"]


def test_moved_apis_invoke_the_copies(tmp_path):
    with pair(tmp_path, ON, ON) as (source, target):
        old, new, iam = source.client("lambda"), target.client("lambda"), source.client("iam")
        worker, invoker = role(iam, "worker", "lambda"), role(iam, "invoker", "apigateway")
        reads = policy(Action="s3:GetObject", Resource="arn:aws:s3:::a+b/100%25/*")
        managed = iam.create_policy(PolicyName="reads", PolicyDocument=reads)["Policy"]["Arn"]
        for attached in managed, "arn:aws:iam::aws:policy/AmazonRekognitionFullAccess":
            iam.attach_role_policy(RoleName="worker", PolicyArn=attached)
        publish(old, "shared", {"python/shared.py": "WORD = 'unused'"})
        layer = publish(old, "shared", {"python/shared.py": "WORD = 'layer'"})
        arn = function(old, "shop", worker, Layers=[layer], Tags={"team": "a"})
        invokes = policy(Action="lambda:InvokeFunction", Resource=f"{arn}:2")
        iam.put_role_policy(RoleName="invoker", PolicyName="invokes", PolicyDocument=invokes)
        old.put_function_concurrency(FunctionName="shop", ReservedConcurrentExecutions=9)
        for word, color in ("one", "red"), ("two", "green"), ("three", "secret-blue"):
            release(old, word, color)
        old.delete_function(FunctionName="shop", Qualifier="1")
        old.create_alias(FunctionName="shop", Name="live", FunctionVersion="3")
        old.update_function_code(FunctionName="shop", ZipFile=code("draft"))
        old.update_function_configuration(FunctionName="shop", Layers=[])
        paths = {
            "latest": arn,
            "alias": arn + ":${stageVariables.alias}",
            "name": arn.replace("shop", "sh${stageVariables.end}"),
            "role": {"uri": URI.format(f"{arn}:2"), "credentials": invoker},
        }
        api = deploy(source.client(), paths, alias="live", end="op")
        permit(old, api)
        permit(old, api, Qualifier="live")
        served = lambda node: {
            path: fetch(node.url(api, "prod", f"/{path}")).json() for path in paths
        }

        dry = migrate(source.admin, target, "--dry-run")
        assert new.list_functions()["Functions"] == []
        first = migrate(source.admin, target)
        assert first.report["resources"] == dry.report["resources"]
        assert served(target) == served(source)
        assert served(target)["alias"] == ["three", "secret-blue", "layer"]
        assert served(target)["role"] == ["two", "green", "layer"]
        versions = new.list_versions_by_function(FunctionName="shop")["Versions"]
        assert [it["Version"] for it in versions] == ["$LATEST", "2", "3"]
        copy = new.get_function(FunctionName="shop")
        assert copy["Configuration"]["Role"] == worker.replace(SOURCE_ACCOUNT, TARGET_ACCOUNT)
        assert (copy["Tags"], *copy["Concurrency"].values()) == ({"team": "a"}, 9)
        document = target.client("iam").get_policy_version(
            PolicyArn=managed.replace(SOURCE_ACCOUNT, TARGET_ACCOUNT), VersionId="v1"
        )
        assert document["PolicyVersion"]["Document"] == json.loads(reads)
        assert first.findings("AmazonRekognitionFullAccess allows nothing")
        assert first.report["nodePolicy"] is None and not first.findings("differs from")
        for secret in "secret-blue", "X-Amz-Signature":
            assert secret not in first.stdout + first.stderr
        assert migrate(source.admin, target).writes == 0

        # The cluster's own release takes the number 4, and its $LATEST survives the next run.
        release(new, "local", "white")
        old.update_alias(
            FunctionName="shop",
            Name="live",
            FunctionVersion=old.publish_version(FunctionName="shop")["Version"],
        )
        iam.detach_role_policy(RoleName="worker", PolicyArn=managed)
        assert migrate(source.admin, target).findings("has the number 5")
        assert served(target)["alias"] == ["draft", "secret-blue", None]
        assert served(target)["latest"] == ["local", "white", None]
        attached = target.client("iam").list_attached_role_policies(RoleName="worker")
        assert len(attached["AttachedPolicies"]) == 1
        migrate(source.admin, target, "--overwrite")
        assert served(target) == served(source)
        assert migrate(source.admin, target, "--skip-drafts").writes == 0

        # The copied role's policy is what allows the invocation.
        target.client("iam").delete_role_policy(RoleName="invoker", PolicyName="invokes")
        assert fetch(target.url(api, "prod", "/role")).status == 500


def uris(node, api):
    resources = node.client().get_resources(restApiId=api, embed=["methods"])["items"]
    found = {it["path"]: it["resourceMethods"]["GET"] for it in resources if it["path"] != "/"}
    return {path: method["methodIntegration"]["uri"] for path, method in found.items()}


@pytest.mark.parametrize("runs_functions", [True, False])
def test_functions_that_stay_get_a_policy(tmp_path, runs_functions):
    with pair(tmp_path, ON, ON if runs_functions else None) as (source, target):
        old, iam = source.client("lambda"), source.client("iam")
        worker, writer = role(iam, "worker", "lambda"), role(iam, "writer", "apigateway")
        shop, java = function(old, "shop", worker), function(old, "java", worker, Runtime="java21")
        old.put_function_recursion_config(FunctionName="shop", RecursiveLoop="Allow")
        old.put_function_event_invoke_config(FunctionName="shop", MaximumRetryAttempts=0)
        foreign = "arn:aws:lambda:eu-west-1:999999999999:function:other"
        table = "arn:aws:apigateway:us-east-1:dynamodb:action/PutItem"
        paths = {
            "shop": shop,
            "java": java,
            "foreign": {"uri": URI.format(foreign), "credentials": writer},
            "table": {"type": "AWS", "uri": table, "credentials": writer},
        }
        api = deploy(source.client(), paths)

        def expect(result, functions):
            statements = result.report["nodePolicy"]["Statement"]
            found = {it["Action"]: it["Resource"] for it in statements}
            assert found == {"lambda:InvokeFunction": functions, "sts:AssumeRole": [writer]}
            assert result.findings("in its trust policy")

        expect(migrate(source.admin, target, *["--leave-functions"] * runs_functions), [java, shop])
        assert uris(target, api) == uris(source, api)
        if runs_functions:
            source.client().create_deployment(restApiId=api, stageName="prod")
            result = migrate(source.admin, target)
            expect(result, [java])
            for text in "runtime java21", "another account", "invoke no function at AWS":
                assert result.findings(text)
            assert result.findings("recursive loops") and result.findings("asynchronous")
            assert fetch(target.url(api, "prod", "/java")).status == 500
            moved = URI.format(shop.replace(SOURCE_ACCOUNT, TARGET_ACCOUNT))
            assert uris(target, api) == uris(source, api) | {"/shop": moved}


def test_a_function_with_the_same_arn_is_not_replaced(tmp_path):
    with pair(tmp_path, ON, ON | {"TURNPIKE_ACCOUNT": SOURCE_ACCOUNT}) as (source, target):
        old, new = source.client("lambda"), target.client("lambda")
        worker = role(source.client("iam"), "worker", "lambda")
        api = deploy(source.client(), {"shop": function(old, "shop", worker)})
        permit(old, api)
        function(new, "shop", worker, Code={"ZipFile": code("local")})
        result = migrate(source.admin, target, check=False)
        assert result.returncode == 1 and result.findings("that has the same ARN")
        assert "local" in call(new, "shop").json()["body"]
        migrate(source.admin, target, "--overwrite")
        assert fetch(target.url(api, "prod", "/shop")).json()[0] == "one"


@pytest.fixture
def relay(moto):
    """moto behind a server that has the packages, because moto's download URLs name AWS."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def forward(self):
            status, headers, body = 200, [], server.package
            if not self.path.startswith("/package"):
                given = self.rfile.read(int(self.headers.get("content-length", 0)))
                connection = http.client.HTTPConnection(urllib.parse.urlsplit(moto).netloc)
                connection.request(self.command, self.path, given, dict(self.headers))
                response = connection.getresponse()
                status, headers, body = response.status, response.getheaders(), response.read()
                connection.close()
            if b'"Location"' in body:
                location = {"Location": f"{server.url}/package?secret-signature"}
                local = lambda it: it | location if "Location" in it else it
                body = json.dumps(json.loads(body, object_hook=local)).encode()
            self.send_response(status)
            for name, value in headers:
                if name.lower() in ("content-type", "x-amzn-errortype"):
                    self.send_header(name, value)
            self.send_header("content-length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_POST = forward

        def log_message(self, *_):
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.url, server.package = f"http://127.0.0.1:{server.server_port}", b"damaged"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


def test_functions_move_from_moto(moto, relay, node):
    session = boto3.Session(KEY, SECRET, region_name="us-east-1")
    old, iam, gateway = (
        session.client(it, endpoint_url=moto) for it in ("lambda", "iam", "apigateway")
    )
    worker = role(iam, "migrated-worker", "lambda")
    reads = policy(Action="s3:GetObject", Resource="*")
    iam.put_role_policy(RoleName="migrated-worker", PolicyName="reads", PolicyDocument=reads)
    arn = function(old, "shop", worker, Environment={"Variables": {"COLOR": "red"}})
    version = old.publish_version(FunctionName="shop")["Version"]
    old.create_alias(FunctionName="shop", Name="live", FunctionVersion=version)
    image = old.create_function(
        FunctionName="image", Role=worker, PackageType="Image", Code={"ImageUri": "image:1"}
    )
    api = deploy(gateway, {"shop": arn, "image": image["FunctionArn"]})
    permit(old, api, account="123456789012")

    damaged = migrate(relay.url, node, "--api", api, check=False)
    assert damaged.returncode == 1 and damaged.findings("checksum")
    assert "secret-signature" not in damaged.stdout + damaged.stderr
    relay.package = code("one")
    result = migrate(relay.url, node, "--api", api, check=False)
    for kind in "function", "function version", "function alias", "function policy":
        assert result.counts(kind).get("created"), result.stdout
    assert result.findings("no container images")
    assert json.loads(call(node.client("lambda"), "shop:live").json()["body"])[:2] == ["one", "red"]
    found = node.client("iam").get_role_policy(RoleName="migrated-worker", PolicyName="reads")
    assert found["PolicyDocument"] == json.loads(reads)
    assert migrate(relay.url, node, "--api", api, check=False).counts("function") == {
        "unchanged": 1
    }


def test_later_runs_follow_the_functions_of_a_deployment(tmp_path):
    with pair(tmp_path, ON, ON) as (source, target):
        functions, client = source.client("lambda"), source.client()
        api = deploy(
            client,
            {"shop": function(functions, "shop", role(source.client("iam"), "worker", "lambda"))},
        )
        permit(functions, api)
        migrate(source.admin, target, "--leave-functions")
        assert migrate(source.admin, target, check=False).findings("Deploy the API again")
        client.create_deployment(restApiId=api, stageName="prod")
        (resource,) = [
            it for it in client.get_resources(restApiId=api)["items"] if "pathPart" in it
        ]
        client.delete_resource(restApiId=api, resourceId=resource["id"])
        migrate(source.admin, target)
        functions.update_function_code(FunctionName="shop", ZipFile=code("fixed"))
        migrate(source.admin, target)
        assert fetch(target.url(api, "prod", "/shop")).json()[0] == "fixed"
