"""GetSdk for an imported document: typed parameters, styles, comments and errors."""

import email.utils
import importlib
import io
import json
import os
import re
import shutil
import subprocess
import sys
import time
import zipfile

import pytest

from conftest import KEY, SECRET
from portals import Portal, Product
from sdks import RUN_MODULE, RUN_SCRIPTS, node_version, run, unpack

HOSTILE = '*/ """ \\N \u202e\n@deprecated\ntype: int\n```\npanic!()\n```\n>>> 1\n\n    panic!()\n\\'
PIXEL = {"type": "object", "properties": {"R": {"type": "integer"}, "G": {"type": "integer"}}}
LIST = ({"type": "array", "items": {"type": "string"}}, ["z", "a,b"])
OBJECT = (PIXEL, {"G": 2, "R": 1})
#: The location, style and explode of a parameter `v`, its schema and value, and the text sent.
STYLES = [
    ("query", None, None, ({"type": "boolean"}, False), "?v=false"),
    ("query", None, None, ({"type": "number"}, 0.5), "?v=0.5"),
    ("query", None, None, ({"type": "integer"}, "7"), "?v=7"),
    ("query", None, None, LIST, "?v=z&v=a%2Cb"),
    ("query", None, None, OBJECT, "?G=2&R=1"),
    ("query", "form", False, LIST, "?v=z,a%2Cb"),
    ("query", "form", False, (LIST[0], []), ""),
    ("query", "form", False, OBJECT, "?v=G,2,R,1"),
    ("query", "spaceDelimited", None, LIST, "?v=z%20a%2Cb"),
    ("query", "pipeDelimited", None, LIST, "?v=z%7Ca%2Cb"),
    ("query", "deepObject", True, OBJECT, "?v%5BG%5D=2&v%5BR%5D=1"),
    ("query", "json", None, OBJECT, "?v=%7B%22G%22%3A2%2C%22R%22%3A1%7D"),
    ("path", None, None, LIST, "/z,a%2Cb"),
    ("path", None, True, OBJECT, "/G=2,R=1"),
    ("path", "label", None, LIST, "/.z,a%2Cb"),
    ("path", "label", True, LIST, "/.z.a%2Cb"),
    ("path", "matrix", None, LIST, "/;v=z,a%2Cb"),
    ("path", "matrix", True, LIST, "/;v=z;v=a%2Cb"),
    ("path", "matrix", True, OBJECT, "/;G=2;R=1"),
    ("header", None, None, (LIST[0], ["z", "a b"]), "z,a b"),
    ("header", None, True, OBJECT, "G=2,R=1"),
]
SENT = [row[-1] for row in STYLES]
VALUES = [row[3][1] for row in STYLES]
ORDERS = {"type": "array", "items": {"properties": {"id": {"type": "integer"}}}}
SEARCH = {"limit": 5, "status": "open", "tags": ["z", "a,b"], "ids": [2, 1]}
FIELDS = {"a": [1, "x y"]}
#: An operation, its content type, a body, and a pattern for the text that a client sends.
BODIES = [
    ("form", "application/x-www-form-urlencoded", FIELDS, "a=1&a=x%20y"),
    ("parts", "multipart/form-data", FIELDS, r'(--\S+)\r\n.*name="a"\r\n\r\nx y\r\n\1--\s*'),
    ("xml", "application/xml", "<a/>", "<a/>"),
    ("patch", "application/merge-patch+json", FIELDS, r'{"a":\[1,"x y"]}'),
]
REFUSAL = (
    r"The API responded with status 403: Forbidden \(request ID [-0-9a-f]{36}\) \(retry after 7 s\)"
)


def query(name, schema, **more):
    return {"name": name, "in": "query", "schema": schema, **more}


def content(schema):
    return {"description": HOSTILE, "content": {"application/json": {"schema": schema}}}


def document(backend):
    def operation(verb, name, parameters, **more):
        integration = {
            "type": "http_proxy",
            "httpMethod": verb.upper(),
            "uri": f"http://{backend}/",
        }
        integration["payloadFormatVersion"] = "1.0"
        own = {"operationId": name, "parameters": parameters, **more}
        return {verb: {**own, "x-amazon-apigateway-integration": integration}}

    search = [
        query("limit", {"type": "integer"}, description=f"The page size. {HOSTILE}"),
        query("status", {"type": "string", "enum": ["open", "paid"]}, required=True),
        query("tags", LIST[0], explode=False),
        query("ids", {"type": "array", "items": {"type": "integer"}}),
    ]
    about = {"summary": "List the orders — newest first", "description": HOSTILE}
    responses = {"200": content(ORDERS)}
    body = {**content({"$ref": "#/components/schemas/Order"}), "required": True}
    paths = {
        "/orders": {
            **operation("get", "list", search, responses=responses, **about),
            **operation("post", "create", [query("dry", {"type": "boolean"})], requestBody=body),
        },
        "/signed": operation("get", "signed", search, security=[{"sigv4": []}]),
        "/twice/{id}": operation("get", "twice", [query("id", {"type": "string"})]),
        "/keyed": operation("get", "keyed", [], security=[{"api_key": []}]),
    }
    for number, (place, style, explode, (schema, _), _) in enumerate(STYLES):
        given = {"schema": schema, "style": style, "explode": explode}
        given = content(schema) if style == "json" else given
        parameter = {name: value for name, value in given.items() if value is not None}
        parameter.update({"name": "v", "in": place, "required": True})
        path = f"/s{number}" + ("/{v}" if place == "path" else "")
        paths[path] = operation("get", f"style{number}", [parameter])
    for name, media_type, _, _ in BODIES:
        described = {"content": {media_type: {"schema": {"type": "object"}}}}
        paths[f"/{name}"] = operation("post", name, [], requestBody=described)
    key = {"type": "apiKey", "in": "header", "name": "x-api-key"}
    signature = {**key, "name": "Authorization", "x-amazon-apigateway-authtype": "awsSigv4"}
    order = {"description": HOSTILE, "properties": {"id": {"type": "integer"}}}
    wait = {"gatewayresponse.header.Retry-After": "method.request.header.X-Wait"}
    return {
        "openapi": "3.0.1",
        "info": {"title": "Shop", "version": "1", "description": HOSTILE},
        "paths": paths,
        "components": {
            "schemas": {"Order": order},
            "securitySchemes": {"api_key": key, "sigv4": signature},
        },
        "x-amazon-apigateway-gateway-responses": {"INVALID_API_KEY": {"responseParameters": wait}},
    }


@pytest.fixture(scope="module")
def sdk(one, backend, tmp_path_factory):
    """Unpacks a client of the document's REST API, or of its HTTP API, or of a portal."""
    described = document(backend)
    body = json.dumps(described)
    # A REST API rejects a name that is used in two places.
    del described["paths"]["/twice/{id}"]
    rest = one.client().import_rest_api(body=json.dumps(described))["id"]
    one.client().create_deployment(restApiId=rest, stageName="prod")
    http = one.client("apigatewayv2").import_api(Body=body)["ApiId"]
    one.client("apigatewayv2").create_stage(ApiId=http, StageName="prod", AutoDeploy=True)
    product = Product(one.client("apigatewayv2"))
    for path, item in document(backend)["paths"].items():
        product.endpoint(http, "prod", next(iter(item)).upper(), path)
    portal = Portal(one, [product]).publish()

    def unpacked(kind, api="rest"):
        if api == "portal":
            visitor, folder = portal.visitor(), tmp_path_factory.mktemp(kind)
            link = next(it for it in visitor.get(product.path).links if f"/prod/{kind}" in it)
            zipfile.ZipFile(io.BytesIO(visitor.get(link).body)).extractall(folder)
            return next(folder.iterdir())
        name = {} if kind == "javascript" else {"packageName": f"shop_{api}"}
        identifier = {"rest": rest, "http": http}[api]
        return unpack(one, identifier, kind, tmp_path_factory.mktemp(kind), **name)

    yield unpacked
    portal.delete()


def sent(echo):
    """The text of the parameter `v` in a request to the backend."""
    headers = {name.lower(): values for name, values in echo["headers"].items()}
    return headers["v"][0] if "v" in headers else re.sub(r"^/s\d+", "", echo["path"])


def content_type(echo):
    return next(it[0] for name, it in echo["headers"].items() if name.lower() == "content-type")


def check_requests(echoes):
    """Checks the requests of a client for `STYLES` and `BODIES`."""
    assert [sent(echo) for echo in echoes[: len(STYLES)]] == SENT
    for echo, (_, media_type, _, pattern) in zip(echoes[len(STYLES) :], BODIES, strict=True):
        found, _, boundary = content_type(echo).partition("; boundary=")
        assert found == media_type and re.fullmatch(pattern, echo["body"], re.DOTALL), echo
        assert found != "multipart/form-data" or echo["body"].startswith(f"--{boundary}\r\n")


def in_an_hour():
    return email.utils.formatdate(time.time() + 3600, usegmt=True)


def rejected_lines(command, program, **options):
    """Checks that a type checker rejects exactly the lines of `program` that are marked `wrong`."""
    done = subprocess.run(command, capture_output=True, text=True, check=False, **options)
    found = set(re.findall(r"([\w.]+)[:(](\d+)\S* error", done.stdout))
    lines = enumerate(program.read_text().splitlines(), 1)
    wrong = {(program.name, str(number)) for number, line in lines if line.endswith(" wrong")}
    assert found == wrong, done.stdout + done.stderr


def test_python_sends_typed_values_and_explains_errors(sdk, backend, monkeypatch):
    monkeypatch.syspath_prepend(sdk("python"))
    monkeypatch.syspath_prepend(sdk("python", "http"))
    shop = importlib.import_module("shop_rest")
    # The backend is called directly, because the gateway encodes a query again.
    direct = shop.Client(invoke_url=f"http://{backend}")
    calls = [getattr(direct, f"style{number}")(v=value) for number, value in enumerate(VALUES)]
    assert [sent(answer.data) for answer in calls] == SENT
    assert shop.Client(credentials=shop.Credentials(KEY, SECRET)).signed(**SEARCH).status == 200

    with pytest.raises(shop.ApiError, match=f"^{REFUSAL}$") as caught:
        shop.Client().keyed(extra_headers={"X-Wait": 7})
    error = caught.value
    assert (error.status, error.message, error.retry_after) == (403, "Forbidden", 7)
    assert error.request_id == error.headers["x-amzn-RequestId"]
    with pytest.raises(shop.ApiError) as caught:
        shop.Client().keyed(extra_headers={"X-Wait": in_an_hour()})
    assert 1800 < caught.value.retry_after <= 3601

    text = shop.Client.list.__doc__
    assert text.startswith("List the orders — newest first\n") and "limit: The page size." in text
    assert '*/ """ \\N\n' in text and ">>>" not in text
    assert hasattr(shop.models, "ListResponse") and "MODEL" not in " ".join(dir(shop.models))

    # An HTTP API declares no parameters or models, so only the document describes them.
    monkeypatch.syspath_prepend(sdk("python", "portal"))
    for package in ("shop_http", "shop_client"):
        direct = importlib.import_module(package).Client(invoke_url=f"http://{backend}")
        calls = [getattr(direct, f"style{number}")(v=value) for number, value in enumerate(VALUES)]
        calls += [getattr(direct, name)(body=body) for name, _, body, _ in BODIES]
        check_requests([answer.data for answer in calls])
        assert direct.twice(id=1).data["path"] == "/twice/1"
        with pytest.raises(TypeError, match="must be a string or bytes"):
            direct.xml(body=FIELDS)
        with pytest.raises(TypeError, match="status"):
            direct.list()


def test_mypy_checks_calls(sdk, tmp_path):
    program = tmp_path / "program.py"
    program.write_text("""
import shop_client, shop_http, shop_rest
client = shop_rest.Client()
first: int = client.list(limit=5, status="open", tags=["a"], ids=(1, 2)).data[0]["id"]
client.list(status="lost")  # wrong
client.list(status="open", limit=[5])  # wrong
client.list(status="open", ids=["a"])  # wrong
client.create(dry=True, body={"id": 1})
shop_http.Client().create(dry=True, body={"id": 1})
shop_http.Client().create(dry=5, body={"id": 1})  # wrong
""")
    path = os.pathsep.join(str(sdk("python", api)) for api in ("rest", "http", "portal"))
    command = [sys.executable, "-m", "mypy", "--strict", "--cache-dir", os.devnull, program]
    rejected_lines(command, program, cwd=tmp_path, env={**os.environ, "MYPYPATH": path})


def check_results(results, message):
    """Checks the results of the calls of a JavaScript or TypeScript client."""
    *styles, signed, refused, dated = results
    assert [sent(answer["data"]) for answer in styles] == SENT
    assert signed["status"] == 200, signed
    assert re.fullmatch(message, refused["error"]), refused
    assert (refused["status"], refused["apiMessage"], refused["retryAfter"]) == (
        403,
        "Forbidden",
        7,
    )
    assert re.fullmatch("[-0-9a-f]{36}", refused["requestId"])
    assert 1800 < dated["retryAfter"] <= 3600


def test_typescript_is_typed(sdk, backend, tmp_path):
    node_version()
    if shutil.which("tsc") is None:
        pytest.skip("the TypeScript compiler is not installed")
    folder = sdk("typescript")
    shutil.copy(sdk("typescript", "http") / "client.ts", folder / "http.ts")
    shutil.copy(sdk("typescript", "portal") / "client.ts", folder / "portal.ts")
    text = (folder / "client.ts").read_text()
    assert "   * List the orders — newest first\n" in text and " @deprecated" not in text
    program = folder / "program.ts"
    program.write_text("""
import { Client, type ListResponse } from "./client";
import { Client as Http } from "./http";
import "./portal";
const response = await new Client().list({ limit: 5, status: "open", tags: ["a"] });
const orders: ListResponse = response.data;
new Client().list({ status: "lost" }); // wrong
new Client().list({ status: "open", ids: ["a"] }); // wrong
new Http().create({}, { id: 1 }, { query: { dry: true } });
new Http().create({ dry: true }, { id: 1 });
new Http().create({ dry: 5 }, { id: 1 }); // wrong
""")
    project = folder / "program.json"
    project.write_text(json.dumps({"extends": "./tsconfig.json", "files": ["program.ts"]}))
    rejected_lines(["tsc", "-p", project, "--noEmit", "false"], program)

    def results(module, calls):
        main = tmp_path / "run.mjs"
        main.write_text(RUN_MODULE % json.dumps((folder / module).as_uri()))
        return run(["node", main], calls)

    direct = {"invokeUrl": f"http://{backend}"}
    calls = [
        {"name": f"style{number}", "arguments": [{"v": value}], "config": direct}
        for number, value in enumerate(VALUES)
    ]
    bodies = [{"name": row[0], "arguments": [row[2]], "config": direct} for row in BODIES]
    for module in ("http.js", "portal.js"):
        check_requests([answer["data"] for answer in results(module, calls + bodies)])
    keys = {"credentials": {"accessKeyId": KEY, "secretAccessKey": SECRET}}
    calls.append({"name": "signed", "arguments": [SEARCH], "config": keys})
    for wait in ("7", in_an_hour()):
        calls.append({"name": "keyed", "arguments": [{"headers": {"X-Wait": wait}}]})
    check_results(results("client.js", calls), REFUSAL)
    arguments = [[{}, {"id": 1}, {"query": {"dry": True}}], [{"dry": True}, {"id": 1}]]
    for answer in results("http.js", [{"name": "create", "arguments": it} for it in arguments]):
        assert (answer["data"]["path"], answer["data"]["body"]) == ("/?dry=true", '{"id":1}')


def test_javascript_keeps_the_interface_of_aws(sdk, backend, tmp_path):
    node_version()
    main = tmp_path / "run.js"
    main.write_text(RUN_SCRIPTS)
    direct = {"invokeUrl": f"http://{backend}"}
    calls = [
        {
            "name": f"s{number}{'V' if row[0] == 'path' else ''}Get",
            "params": {"v": VALUES[number]},
            "config": direct,
        }
        for number, row in enumerate(STYLES)
    ]
    bodies = [{"name": f"{row[0]}Post", "body": row[2], "config": direct} for row in BODIES]
    for api in ("http", "portal"):
        results = run(["node", main, sdk("javascript", api)], calls + bodies)
        check_requests([answer["data"] for answer in results])
    keys = {"accessKey": KEY, "secretKey": SECRET}
    calls.append({"name": "signedGet", "params": SEARCH, "config": keys})
    calls += [
        {"name": "keyedGet", "extra": {"headers": {"X-Wait": it}}} for it in (7, in_an_hour())
    ]
    results = run(["node", main, sdk("javascript")], calls)
    check_results(results, "Request failed with status code 403")
    calls = [{"name": "ordersGet"}, {"name": "ordersGet", "params": {"status": "open"}}]
    missing, sufficient = run(["node", main, sdk("javascript", "http")], calls)
    assert missing == {"error": "status must be defined"}
    assert sufficient["data"]["path"] == "/?status=open"


def test_rust_is_typed(sdk):
    source = sdk("rust") / "src"
    client = (source / "client.rs").read_text()
    for part in (
        "pub fn list(&self, params: &ListParams) -> Result<Answer<models::ListResponse>, Error>",
        "pub limit: Option<i64>,",
        "pub status: models::ListStatus,",
        'Parameter::new("tags", &params.tags, "form", false)?',
        "/// List the orders — newest first\n",
    ):
        assert part in client
    assert "_typed" not in client
    for api in ("http", "portal"):
        other = (sdk("rust", api) / "src" / "client.rs").read_text()
        assert 'encoded("multipart/form-data", body)?' in other
    models = (source / "models.rs").read_text()
    assert "pub type ListResponse = " in models and "MODEL" not in models
    if shutil.which("rustdoc") is None:
        pytest.skip("rustdoc is not installed")
    # The comments are checked without the code, which needs dependencies.
    comments = re.findall(r"(?:^ *///.*\n)+", client + models, re.MULTILINE)
    items = [f"{comment}pub struct Item{number};\n" for number, comment in enumerate(comments)]
    (source / "comments.rs").write_text("".join(items))
    command = ["rustdoc", "--test", source / "comments.rs"]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert "running 0 tests" in done.stdout, done.stdout + done.stderr
