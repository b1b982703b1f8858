"""`turnpike import --backend`: from a service's own OpenAPI document to a URL that works."""

import hashlib
import json
import pathlib
import re

import pytest

from conftest import fetch, free_port, refused, replace
from server_processes import Server

DOCUMENTS = pathlib.Path(__file__).parents[2] / "openapi" / "services"
INVALID = {"message": "Invalid request body"}


@pytest.fixture(scope="module")
def service():
    server = Server("fastapi", "127.0.0.1", free_port()).start()
    try:
        server.wait_ready()
        yield f"http://127.0.0.1:{server.port}"
    finally:
        server.kill()


def imported(node, *words):
    done = node.command("import", *words, "--output", "json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def post(url, body):
    return fetch(url, "POST", {"Content-Type": "application/json"}, json.dumps(body).encode())


@pytest.mark.parametrize("kind", ["rest", "http"])
def test_a_fastapi_service_is_proxied_and_validated(one, service, kind):
    options = ["--backend", service, "--stage", "live", "--validate", "--type", kind]
    options += ["--name", f"fastapi {kind}"]
    result = imported(one, f"{service}/openapi.json", *options)
    url, repairs = result["url"], {it["place"]: it["change"] for it in result["repairs"]}
    assert "OpenAPI 3.1" in repairs["openapi"] and "PageOrder" in repairs["schema Page_Order_"]
    assert "forwards the credentials" in repairs["security scheme HTTPBearer"]

    assert fetch(f"{url}/orders?state=new").json()["items"][0]["item"] == "new"
    assert fetch(f"{url}/orders").status == 400
    assert fetch(f"{url}/orders/a%20b").json() == "a b"
    assert fetch(f"{url}/me", headers={"Authorization": "Bearer t"}).json() == "t"
    assert fetch(f"{url}/key", headers={"X-API-Key": "its own"}).json() == "its own"
    assert fetch(f"{url}/docs").status in (403, 404)
    # The gateway rejects exactly what the service rejects.
    for body in [
        {},
        {"item": "a", "note": None, "count": 99, "position": [1, 2.5]},
        {"item": "a", "count": 0},
        {"item": "a", "count": 1},
        {"item": "a", "count": 100},
        {"item": "a", "kind": "other"},
        {"item": "a", "position": [1, "b"]},
    ]:
        direct, proxied = post(f"{service}/orders", body), post(f"{url}/orders", body)
        assert proxied.json() == (direct.json() if direct.status == 200 else INVALID), body
    data = bytes(range(256))
    form = (
        b'--b\r\nContent-Disposition: form-data; name="file"; filename="f"\r\n\r\n%s\r\n--b--\r\n'
    )
    headers = {"Content-Type": "multipart/form-data; boundary=b"}
    uploaded = fetch(f"{url}/orders/7/receipt", "POST", headers, form % data)
    assert uploaded.json() == [7, hashlib.sha256(data).hexdigest()]

    again = imported(one, f"{service}/openapi.json", *options)
    assert again["changes"] == [] and again["url"] == url


@pytest.mark.parametrize("kind", ["rest", "http"])
@pytest.mark.parametrize(
    ("file", "received"),
    [
        ("django.yaml", "/orders/7/"),
        ("nestjs.json", "/orders/7"),
        ("spring.yaml", "/shop/orders/7"),
        ("aspnet.yaml", "/orders/7"),
    ],
)
def test_documents_of_other_frameworks(one, backend, file, received, kind):
    options = ["--backend", f"http://{backend}", "--stage", "v1", "--validate", "--type", kind]
    url = imported(one, DOCUMENTS / file, *options, "--name", f"{file} {kind}")["url"]
    assert fetch(f"{url}/orders/7?a=b").json()["path"] == f"{received}?a=b"
    assert fetch(f"{url}/orders?state=new&page=2").status == 200
    assert post(f"{url}/orders", {"item": "tea", "note": None}).status == 200
    assert post(f"{url}/orders", {"note": "no item"}).json() == INVALID


def test_the_backend_receives_the_paths_of_its_document(one, backend):
    options = [DOCUMENTS / "paths.yaml", "--stage", "v1", "--yes", "--backend"]
    url = imported(one, *options, f"http://{backend}")["url"]
    for method, path, received in [
        ("GET", "/", "/v1/"),
        ("GET", "/users/@me", "/v1/users/@me"),
        ("GET", "/users/42", "/v1/users/42"),
        ("GET", "/teams/1/members/2/", "/v1/teams/1/members/2/"),
        ("POST", "/jobs/1:cancel", "/v1/jobs/1:cancel"),
        ("POST", "/jobs/1:retry", "/v1/jobs/1:retry"),
        ("GET", "/reports/may.csv", "/v1/reports/may.csv"),
        ("GET", "/typed/3", "/v1/typed/3"),
        ("GET", "/static/css/a.css", "/v1/static/css/a.css"),
        ("GET", "/search?q=a", "/v1/search?q=a"),
        ("GET", "/mocked", "us-east-1"),
    ]:
        assert fetch(url + path, method).json().get("path") == received, path
    for suffix, received in [("/", "/typed/3"), ("/v2", "/v2/typed/3")]:
        imported(one, *options, f"http://{backend}{suffix}")
        assert fetch(f"{url}/typed/3").json()["path"] == received
    printed = one.command("import", *options, f"http://{backend}", "--base-path", "prepend").stdout
    assert fetch(re.search(r"curl (\S+)", printed).group(1)).json()["path"] == "/v1/"


@pytest.mark.parametrize("kind", ["rest", "http"])
def test_one_command_adds_a_key_and_a_quota(one, backend, kind):
    words = ["import", DOCUMENTS / "nestjs.json", "--backend", f"http://{backend}", "--yes"]
    words += ["--name", f"sold {kind}", "--type", kind, "--stage", "live"]
    printed = one.command(*words, "--quota", "2/month").stdout
    key, url = re.search(r"curl -H 'x-api-key: (\w+)' (\S+)", printed).groups()
    assert fetch(url).status == 403
    assert [fetch(url, headers={"x-api-key": key}).status for _ in range(3)] == [200, 200, 429]

    again = one.command(*words, "--quota", "50/month").stdout
    assert "50 requests per month" in again and key not in again
    plans = one.client().get_usage_plans(limit=500)["items"]
    [plan] = [plan for plan in plans if plan["name"] == f"sold {kind} live"]
    keys = one.client().get_usage_plan_keys(usagePlanId=plan["id"])["items"]
    assert [it["value"] for it in keys] == [key]
    assert "remove the protection of GET /orders (API key)" in one.command(*words).stderr
    assert fetch(url).status == 403
    assert one.command(*words, "--allow-unprotected").returncode == 0 and fetch(url).status == 200


def test_an_update_does_not_drop_an_authorization(one, backend):
    words = [DOCUMENTS / "nestjs.json", "--backend", f"http://{backend}", "--name", "signed"]
    api, client = imported(one, *words)["api"]["id"], one.client()
    paths = {it["path"]: it["id"] for it in client.get_resources(restApiId=api)["items"]}
    client.update_method(
        restApiId=api,
        resourceId=paths["/orders/{id}"],
        httpMethod="GET",
        patchOperations=replace("/authorizationType", "AWS_IAM"),
    )
    done = one.command("import", *words, "--mode", "overwrite", "--yes")
    assert done.returncode == 1 and "GET /orders/{id} (AWS_IAM authorization)" in done.stderr


def test_a_user_who_may_only_manage_apis(one, backend):
    iam, user = one.client("iam"), {"UserName": "importer"}
    iam.create_user(**user)
    apis = "arn:aws:apigateway:*::/restapis*"
    statement = {"Effect": "Allow", "Action": "apigateway:*", "Resource": apis}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    iam.put_user_policy(**user, PolicyName="apis", PolicyDocument=policy)
    key = iam.create_access_key(**user)["AccessKey"]
    credentials = {
        "TURNPIKE_ROOT_ACCESS_KEY_ID": "",
        "TURNPIKE_ROOT_SECRET_ACCESS_KEY": "",
        "AWS_ACCESS_KEY_ID": key["AccessKeyId"],
        "AWS_SECRET_ACCESS_KEY": key["SecretAccessKey"],
    }
    words = ["import", DOCUMENTS / "nestjs.json", "--backend", f"http://{backend}"]
    words += ["--name", "limited", "--stage", "live"]
    done = one.command(*words, "--quota", "5/day", **credentials)
    assert done.returncode == 1 and "can't provide an API key" in done.stderr
    assert "limited" not in {api["name"] for api in one.client().get_rest_apis(limit=500)["items"]}
    # The user may not read the cluster status, so the URL comes from TURNPIKE_GATEWAY_URL.
    printed = one.command(*words, **credentials).stdout
    assert fetch(re.search(r"curl (\S+)", printed).group(1)).status == 200
    assert "--region" in one.command("env", "--admin-url", one.admin, **credentials).stderr


def test_an_operation_keeps_its_own_validator(one, tmp_path):
    document = {
        "openapi": "3.0.1",
        "info": {"title": "own validator"},
        "x-amazon-apigateway-request-validators": {"none": {}},
        "paths": {"/a": {"get": {"x-amazon-apigateway-request-validator": "none"}}},
    }
    (tmp_path / "api.json").write_text(json.dumps(document))
    [repair] = imported(one, tmp_path / "api.json", "--validate")["repairs"]
    assert repair["place"] == "GET /a" and "own request validator, none" in repair["change"]


def test_methods_without_an_integration_are_listed(one, service):
    source = f"{service}/openapi.json"
    done = one.command("import", source, "--stage", "live")
    assert done.returncode == 1 and "POST /orders, " in done.stderr and "--backend" in done.stderr
    assert "orders" not in {api["name"] for api in one.client().get_rest_apis(limit=500)["items"]}
    printed = one.command("import", source, "--yes").stdout
    assert "have no integration:\n  GET /health\n" in printed and "deploy it" not in printed
    # An update needs confirmation.
    done = one.command("import", source, "--backend", service, "--require-api-key")
    assert "add --yes" in done.stderr
    # AWS's operation still rejects the document.
    body = fetch(source).body
    refused(lambda: one.client().import_rest_api(body=body), "BadRequestException", 400)


def test_bad_input_is_explained(one, service, tmp_path):
    (tmp_path / "broken.json").write_text('{"openapi": "3.1.0",\n}')
    good, backend = DOCUMENTS / "nestjs.json", ["--backend", service]
    for words, expected in [
        ([f"{service}/docs?token=hidden"], "returned a web page"),
        ([f"{service}/missing"], "returned 404 Not Found"),
        ([f"http://user:hidden@127.0.0.1:{free_port()}/x"], "can't read http://127.0.0.1"),
        ([tmp_path / "broken.json", *backend], "line 2"),
        ([good, "--backend", "localhost:8000"], "expected an http or https URL"),
        ([good, *backend, "--stage", "a/b"], "expected up to 128 letters"),
        ([good, *backend, "--stage", "$default"], "only HTTP APIs"),
        ([good, *backend, "--quota", "5/day"], "--stage"),
    ]:
        done = one.command("import", *words)
        assert done.returncode != 0 and expected in done.stderr, (words, done.stderr)
        assert "hidden" not in done.stderr


def test_a_new_quota_and_a_wrong_port_are_reported(one, service):
    words = ["import", f"{service}/openapi.json", "--name", "typo", "--stage", "live", "--yes"]
    words += ["--backend", f"http://127.0.0.1:{free_port()}", "--quota"]
    assert "cannot connect to the backend" in one.command(*words, "5/day").stderr
    printed = one.command(*words, "7/day").stdout
    assert "gets 7 requests per day instead of 5" in printed and "nothing to change" not in printed


def test_apis_and_keys_need_no_other_tool(one, service):
    words = ["--backend", service, "--name", "listed", "--stage", "live", "--quota", "5/day"]
    imported(one, f"{service}/openapi.json", *words)
    url = re.search(r"listed +REST +live +(\S+)", one.command("apis").stdout)[1]
    keys, plan = lambda *words: one.command("keys", *words), ["--plan", "listed live"]
    value = keys("create", "second buyer", *plan).stdout.strip()
    status = lambda: fetch(f"{url}/health", headers={"x-api-key": value}).status
    assert status() == 200 and value in keys("list", "--show-values").stdout
    assert value not in keys("list", "--output", "json").stdout + keys("revoke", value).stderr
    assert keys("revoke", "second buyer").returncode == 0 and status() == 403
    assert re.search("second buyer +false +listed live", keys("list", *plan).stdout)
    assert "--plan must be the name or ID" in keys("create", "third", "--plan", "typo").stderr
