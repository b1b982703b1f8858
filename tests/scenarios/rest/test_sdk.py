"""GetSdk: what it hands out is unpacked and run against the API that it was generated from."""

import importlib
import io
import json
import os
import re
import shutil
import subprocess
import sys
import zipfile

import botocore.auth
import botocore.awsrequest
import botocore.credentials
import pytest

from conftest import KEY, SECRET, fetch, refused
from sdks import RUN_MODULE, RUN_SCRIPTS, SCRIPTS, node_version, run, unpack

#: The keys that generated clients sign with; a token goes with them.
SIGNER = botocore.credentials.Credentials(
    "AKIDGENERATEDCLIENT", "a+secret/of the=client", "a token"
)
HOSTILE = 'end\'"`; */ ${x} #{y} \\ \u2028 </script> """ café 日本'
PET = {
    "$schema": "http://json-schema.org/draft-04/schema#",
    "type": "object",
    "required": ["id", "kind"],
    "properties": {
        "id": {"type": "integer", "description": HOSTILE},
        "kind": {"type": "string", "enum": ["dog", "cat", "", HOSTILE, "Self"]},
        "class": {"type": ["string", "null"]},
        "owner": {
            "type": "object",
            "properties": {HOSTILE: {"type": "boolean"}, "__proto__": {"type": "string"}},
        },
        "parent": {"$ref": "#"},
    },
}


def build_store(three, backend):
    """An API with parameters in every place, made over all three nodes; and the stage `prod` of
    it."""
    clients = [node.client() for node in three]
    api = clients[0].create_rest_api(name="Pet Store", description=HOSTILE)
    api, root = api["id"], api["rootResourceId"]
    turn = 0

    def method(parent, part, verb, uri, parameters, **words):
        nonlocal turn
        turn += 1
        client = clients[turn % 3]
        place = {"restApiId": api, "httpMethod": verb}
        found = [
            item
            for item in client.get_resources(restApiId=api)["items"]
            if item.get("parentId") == parent
        ]
        found = {item["pathPart"]: item["id"] for item in found}
        if part is None:
            resource = parent
        elif part in found:
            resource = found[part]
        else:
            resource = client.create_resource(restApiId=api, parentId=parent, pathPart=part)["id"]
        request = {f"method.request.{name}": required for name, required in parameters.items()}
        client.put_method(
            **place,
            resourceId=resource,
            authorizationType="NONE",
            requestParameters=request,
            **words,
        )
        mapped = {
            f"integration.request.{name}": f"method.request.{name}"
            for name in parameters
            if "path." in name
        }
        clients[(turn + 1) % 3].put_integration(
            **place,
            resourceId=resource,
            type="HTTP_PROXY",
            integrationHttpMethod=verb,
            uri=f"http://{backend}{uri}",
            requestParameters=mapped,
        )
        return resource

    method(root, None, "GET", "/", {})
    pets = method(
        root, "pets", "GET", "/pets", {"querystring.type": False, "querystring.page": False}
    )
    method(root, "pets", "POST", "/pets", {"header.X-Trace": False})
    one = {"path.petId": True, "header.X-Trace": False, "querystring.class": False}
    method(pets, "{petId}", "GET", "/pets/{petId}", one, operationName="describePet")
    method(pets, "{petId}", "ANY", "/pets/{petId}", {"path.petId": True})
    method(root, "teapot", "DELETE", "/teapot", {})
    files = clients[0].create_resource(restApiId=api, parentId=root, pathPart="files")["id"]
    method(files, "{proxy+}", "GET", "/files/{proxy}", {"path.proxy": True})
    clients[2].create_deployment(restApiId=api, stageName="prod")
    return api


@pytest.fixture(scope="module")
def store(three, backend):
    """The API's id."""
    return build_store(three, backend)


def header(echo, name):
    return next(
        (value[0] for known, value in echo["headers"].items() if known.lower() == name.lower()),
        None,
    )


def check_signature(echo, url, region):
    """What the backend was sent is signed as botocore would have signed what the client sent."""
    authorization = header(echo, "authorization")
    found = re.fullmatch(
        r"AWS4-HMAC-SHA256 Credential=(\S+?)/(\d{8})/(\S+)/execute-api/aws4_request, "
        r"SignedHeaders=(\S+), Signature=([0-9a-f]{64})",
        authorization,
    )
    assert found, authorization
    key, day, scope, names, signature = found.groups()
    time = header(echo, "x-amz-date")
    assert (key, day, scope) == (SIGNER.access_key, time[:8], region)
    assert {"host", "x-amz-date", "x-amz-security-token", "x-api-key"} <= set(names.split(";"))
    # The gateway speaks to the backend under another host.
    sent = {name: header(echo, name) for name in names.split(";") if name != "host"}
    request = botocore.awsrequest.AWSRequest(
        echo["method"], url, headers=sent, data=echo["body"].encode("latin-1")
    )
    request.context["timestamp"] = time
    signer = botocore.auth.SigV4Auth(SIGNER, "execute-api", region)
    # botocore keeps the query of a URL apart from parameters, and takes either.
    canonical = signer.canonical_request(request)
    assert signer.signature(signer.string_to_sign(request, canonical), request) == signature, (
        canonical
    )


def test_types_are_awss_and_ours(three):
    types = three[0].client().get_sdk_types()["items"]
    assert [kind["id"] for kind in types] == [
        "javascript",
        "android",
        "objectivec",
        "swift",
        "java",
        "ruby",
        "typescript",
        "python",
        "rust",
    ]
    properties = {
        kind["id"]: {
            item["name"]: (item["required"], item.get("defaultValue"))
            for item in kind["configurationProperties"]
        }
        for kind in types
    }
    must, may = (True, None), (False, None)
    own = {"packageName": may, "invokeUrl": may}
    assert properties == {
        "javascript": {},
        "android": {
            "groupId": must,
            "invokerPackage": must,
            "artifactId": must,
            "artifactVersion": must,
        },
        "objectivec": {"classPrefix": must},
        "swift": {"classPrefix": must},
        "java": {
            "service.name": must,
            "java.package-name": must,
            "java.build-system": may,
            "java.group-id": may,
            "java.artifact-id": may,
            "java.artifact-version": (False, "1.0-SNAPSHOT"),
            "java.license-text": may,
        },
        "ruby": {"service.name": must, "ruby.gem-name": may, "ruby.gem-version": (False, "1.0.0")},
        "typescript": own,
        "python": own,
        "rust": own,
    }
    java = three[1].client().get_sdk_type(id="java")
    java.pop("ResponseMetadata")
    assert java == types[4]
    assert (java["friendlyName"], java["description"]) == (
        "Java",
        "Java SDK generator for API Gateway APIs",
    )
    refused(lambda: three[2].client().get_sdk_type(id="cobol"), "NotFoundException", 404)


def test_what_can_not_be_generated_is_refused(three, store):
    client = three[1].client()
    get = lambda kind, api=store, stage="prod", **parameters: (
        lambda: client.get_sdk(restApiId=api, stageName=stage, sdkType=kind, parameters=parameters)
    )
    rows = [
        (get("cobol"), "BadRequestException", 400, "SDK type 'cobol' is not supported"),
        (get("swift"), "BadRequestException", 400, "Missing required parameter: classPrefix"),
        (
            get("swift", classPrefix="X"),
            "BadRequestException",
            400,
            "SDK type 'swift' is not supported",
        ),
        (
            get("java", **{"service.name": "x"}),
            "BadRequestException",
            400,
            "Missing required parameter: java.package-name",
        ),
        (
            get("java", serviceName="x", javaPackageName="y"),
            "BadRequestException",
            400,
            "SDK type 'java' is not supported",
        ),
        (
            get("javascript", api="none"),
            "NotFoundException",
            404,
            "Invalid API identifier specified 000000000000:none",
        ),
        (
            get("javascript", stage="none"),
            "NotFoundException",
            404,
            "Invalid stage identifier specified",
        ),
        (
            get("python", packageName="../x"),
            "BadRequestException",
            400,
            "Invalid packageName specified: '../x'",
        ),
        (
            get("python", packageName="class"),
            "BadRequestException",
            400,
            "Invalid packageName specified: 'class'",
        ),
        (get("rust", packageName="x" * 65), "BadRequestException", 400, None),
        (
            get("typescript", invokeUrl="javascript:x"),
            "BadRequestException",
            400,
            "Invalid invokeUrl specified: 'javascript:x'",
        ),
        (get("typescript", invokeUrl='https://x/"'), "BadRequestException", 400, None),
    ]
    for call, code, status, message in rows:
        refused(call, code, status, message)


def test_the_aws_cli_writes_a_file(three, store, tmp_path):
    environment = {
        **os.environ,
        "AWS_ENDPOINT_URL": three[2].admin,
        "AWS_ACCESS_KEY_ID": KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_PAGER": "",
    }
    file = tmp_path / "sdk.zip"
    done = subprocess.run(
        [
            "aws",
            "apigateway",
            "get-sdk",
            "--rest-api-id",
            store,
            "--stage-name",
            "prod",
            "--sdk-type",
            "javascript",
            str(file),
            "--output",
            "json",
        ],
        env=environment,
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    told = json.loads(done.stdout)
    assert told["contentType"] == "application/octet-stream"
    name = r'attachment; filename="javascript_\d{4}-\d\d-\d\d_\d\d-\d\dZ\.zip"'
    assert re.fullmatch(name, told["contentDisposition"]), told
    with zipfile.ZipFile(file) as archive:
        names = set(archive.namelist())
    assert names == {f"apiGateway-js-sdk/{path}" for path in [*SCRIPTS, "README.md"]}


def test_javascript_calls_the_api(three, store, tmp_path):
    node_version()
    folder = unpack(three[1], store, "javascript", tmp_path / "js")
    main = tmp_path / "run.js"
    main.write_text(RUN_SCRIPTS)
    keys = {
        "accessKey": SIGNER.access_key,
        "secretKey": SIGNER.secret_key,
        "sessionToken": SIGNER.token,
    }
    signed = {**keys, "region": "eu-west-1", "apiKey": "a-key"}
    elsewhere = {"invokeUrl": three[2].url(store, "prod") + "/", "apiKey": "other"}
    odd = "a/b c'(1)*é"
    results = run(
        ["node", str(main), str(folder)],
        [
            {"name": "rootGet"},
            {"name": "petsGet", "params": {"type": "dog & cat", "page": 2}},
            {"name": "petsGet", "params": {"type": "dog"}},
            {
                "name": "petsPost",
                "params": {"X-Trace": "t1"},
                "body": {"id": 1},
                "config": {"apiKey": "a-key"},
            },
            {
                "name": "petsPetIdGet",
                "params": {"petId": odd, "X-Trace": "", "class": "x"},
                "extra": {"headers": {"X-More": "yes"}, "queryParams": {"more": "1"}},
                "config": elsewhere,
            },
            {"name": "teapotDelete"},
            {"name": "filesProxyGet", "params": {"proxy": "a/b c/d"}},
            {
                "name": "petsPetIdGet",
                "params": {"petId": odd, "X-Trace": " a  b ", "class": "(x)"},
                "config": signed,
            },
            {
                "name": "petsPost",
                "params": {"X-Trace": "t2"},
                "body": {"kind": "é"},
                "config": signed,
            },
            {"name": "filesProxyGet", "params": {"proxy": "a//b"}, "config": signed},
        ],
    )
    root, list_, partial, post, get, teapot, files, signed_get, signed_post, signed_files = results
    assert (root["status"], root["data"]["method"], root["data"]["path"]) == (200, "GET", "/")
    assert (
        header(root["data"], "accept") == "application/json"
        and header(root["data"], "x-api-key") is None
    )
    assert list_["data"]["path"] == "/pets?page=2&type=dog%20%26%20cat"
    # AWS's clients also require the optional parameters.
    assert partial["data"]["path"] == "/pets?type=dog"
    assert json.loads(post["data"]["body"]) == {"id": 1}
    sent = [header(post["data"], name) for name in ("x-api-key", "content-type", "x-trace")]
    assert sent == ["a-key", "application/json", "t1"]
    assert get["data"]["path"].startswith("/pets/a%2Fb%20c") and "more=1" in get["data"]["path"]
    assert (header(get["data"], "x-more"), header(get["data"], "x-api-key")) == ("yes", "other")
    assert (teapot["status"], teapot["data"]["method"]) == (418, "DELETE")
    assert teapot["error"] == "Request failed with status code 418"
    assert files["data"]["path"] == "/files/a/b%20c/d"
    quoted = "a%2Fb%20c%27%281%29%2A%C3%A9"
    check_signature(
        signed_get["data"],
        three[1].url(store, "prod", f"/pets/{quoted}?class=%28x%29"),
        "eu-west-1",
    )
    check_signature(signed_post["data"], three[1].url(store, "prod", "/pets"), "eu-west-1")
    check_signature(signed_files["data"], three[1].url(store, "prod", "/files/a//b"), "eu-west-1")


def test_typescript_calls_the_api(three, store, tmp_path):
    version = node_version()
    folder = unpack(three[2], store, "typescript", tmp_path / "ts")
    assert folder.name == "pet-store-client"
    if shutil.which("tsc"):
        done = subprocess.run(
            ["tsc", "-p", str(folder), "--noEmit", "false", "--outDir", str(tmp_path / "out")],
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )
        assert done.returncode == 0, done.stdout
        module, options = tmp_path / "out" / "client.js", []
        (tmp_path / "out" / "package.json").write_text('{"type": "module"}')
    elif version >= (22, 6):
        module, options = folder / "client.ts", ["--experimental-strip-types", "--no-warnings"]
    else:
        pytest.skip("neither a TypeScript compiler nor a Node that runs TypeScript is installed")
    main = tmp_path / "run.mjs"
    main.write_text(RUN_MODULE % json.dumps(module.as_uri()))
    keys = {
        "accessKeyId": SIGNER.access_key,
        "secretAccessKey": SIGNER.secret_key,
        "sessionToken": SIGNER.token,
    }
    signed = {"credentials": keys, "region": "eu-west-1", "apiKey": "a-key"}
    elsewhere = {"invokeUrl": three[0].url(store, "prod"), "apiKey": "other"}
    extra = {"headers": {"X-More": "yes"}, "query": {"more": ["2", "1"]}}
    list_, post, get, teapot, up, signed_get, signed_post, signed_files = run(
        ["node", *options, str(main)],
        [
            {"name": "petsGet", "arguments": [{"type": "dog & cat"}]},
            {
                "name": "petsPost",
                "arguments": [{"X-Trace": "t1"}, {"id": 1}],
                "config": {"apiKey": "a-key"},
            },
            {"name": "describePet", "arguments": [{"petId": "a/b"}, extra], "config": elsewhere},
            {"name": "teapotDelete", "arguments": []},
            {"name": "filesProxyGet", "arguments": [{"proxy": "a/../b"}]},
            {
                "name": "describePet",
                "arguments": [{"petId": "é'(", "class": "x y"}],
                "config": signed,
            },
            {
                "name": "petsPost",
                "arguments": [{"X-Trace": " a  b "}, {"kind": "é"}],
                "config": signed,
            },
            {"name": "filesProxyGet", "arguments": [{"proxy": "a//b"}], "config": signed},
        ],
    )
    assert list_["data"]["path"] == "/pets?type=dog%20%26%20cat"
    assert (
        json.loads(post["data"]["body"]) == {"id": 1}
        and header(post["data"], "x-api-key") == "a-key"
    )
    assert header(post["data"], "x-trace") == "t1"
    assert get["data"]["path"].startswith("/pets/a%2Fb?") and header(get["data"], "x-more") == "yes"
    assert (
        teapot["error"] == f"The API responded with status 418 (request ID {teapot['requestId']})"
    )
    assert teapot["status"] == 418
    assert up["error"] == 'The path parameter proxy must not be "a/../b"'
    check_signature(
        signed_get["data"],
        three[2].url(store, "prod", "/pets/%C3%A9%27%28?class=x%20y"),
        "eu-west-1",
    )
    check_signature(signed_post["data"], three[2].url(store, "prod", "/pets"), "eu-west-1")
    check_signature(signed_files["data"], three[2].url(store, "prod", "/files/a//b"), "eu-west-1")


def imported(folder, name, monkeypatch):
    monkeypatch.syspath_prepend(str(folder))
    monkeypatch.setattr(sys, "dont_write_bytecode", True)
    return importlib.import_module(name)


def test_python_calls_the_api(three, store, tmp_path, monkeypatch):
    folder = unpack(three[0], store, "python", tmp_path, packageName="generated_store")
    package = imported(folder, "generated_store", monkeypatch)
    client = package.Client()
    echo = client.pets_get(type="dog & cat").data
    assert echo["path"] == "/pets?type=dog%20%26%20cat"
    assert client.pets_get(type=["b", "a"]).data["path"] == "/pets?type=b&type=a"
    echo = package.Client(api_key="a-key").pets_post(x_trace="t1", body={"id": 1}).data
    assert json.loads(echo["body"]) == {"id": 1}
    assert [header(echo, name) for name in ("x-api-key", "x-trace")] == ["a-key", "t1"]
    other = package.Client(invoke_url=three[1].url(store, "prod") + "/")
    answer = other.describe_pet(pet_id="a/b", class_="x", extra_headers={"X-More": "yes"})
    assert answer.status == 200 and answer.headers["X-Backend"] == "echo"
    assert answer.data["path"] == "/pets/a%2Fb?class=x" and header(answer.data, "x-more") == "yes"
    assert client.files_proxy_get(proxy="a/b c/d").data["path"] == "/files/a/b%20c/d"
    with pytest.raises(package.ApiError) as caught:
        client.teapot_delete()
    assert (caught.value.status, caught.value.data["method"]) == (418, "DELETE")
    for value in ("", ".", ".."):
        with pytest.raises(ValueError):
            client.describe_pet(pet_id=value)
    with pytest.raises(TypeError):
        client.describe_pet()
    keys = package.Credentials(SIGNER.access_key, SIGNER.secret_key, SIGNER.token)
    assert SIGNER.secret_key not in repr(keys)
    signing = package.Client(credentials=lambda: keys, region="eu-west-1", api_key="a-key")
    echo = signing.describe_pet(pet_id="é'(", class_="x y", x_trace=" a  b ").data
    check_signature(
        echo, three[0].url(store, "prod", "/pets/%C3%A9%27%28?class=x%20y"), "eu-west-1"
    )
    echo = signing.files_proxy_get(proxy="a//b").data
    check_signature(echo, three[0].url(store, "prod", "/files/a//b"), "eu-west-1")
    echo = signing.pets_post(body={"kind": "é"}).data
    check_signature(echo, three[0].url(store, "prod", "/pets"), "eu-west-1")


def test_rust_is_a_crate(three, store, tmp_path):
    folder = unpack(
        three[1],
        store,
        "rust",
        tmp_path,
        packageName="store-client",
        invokeUrl="https://api.example/v1/",
    )
    assert folder.name == "store-client"
    client = (folder / "src" / "client.rs").read_text()
    assert 'const INVOKE_URL: &str = "https://api.example/v1";' in client
    assert (
        "pub fn describe_pet(&self, params: &DescribePetParams) -> Result<Answer<Value>, Error>"
        in client
    )
    if shutil.which("rustfmt") is None:
        pytest.skip("rustfmt is not installed")
    parse(folder)


def parse(folder):
    """rustfmt reads a crate whole, and says so if it can't."""
    done = subprocess.run(
        ["rustfmt", "--edition", "2021", str(folder / "src" / "lib.rs")],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert done.returncode == 0, done.stderr


def test_a_stage_keeps_the_client_of_its_deployment(three, backend, tmp_path):
    client = three[0].client()
    api = client.create_rest_api(name="kept")
    place = {"restApiId": api["id"], "resourceId": api["rootResourceId"]}
    for verb in ("ANY", "GET"):
        client.put_method(**place, httpMethod=verb, authorizationType="NONE")
        client.put_integration(**place, httpMethod=verb, type="MOCK")
        client.create_deployment(restApiId=api["id"], stageName=verb.lower())
    client.delete_method(**place, httpMethod="GET")
    # Of a stage that has nothing but ANY there is no client, as at AWS.
    only_any = unpack(three[1], api["id"], "javascript", tmp_path / "any", stage="any")
    assert not (only_any / "apigClient.js").exists() and (only_any / "README.md").exists()
    with_get = unpack(three[2], api["id"], "javascript", tmp_path / "get", stage="get")
    text = (with_get / "apigClient.js").read_text()
    assert "apigClient.rootGet = function" in text
    assert json.dumps(three[2].url(api["id"], "get")) in text


def test_models_become_types(three, backend, tmp_path, monkeypatch):
    client = three[0].client()
    api = client.create_rest_api(name=HOSTILE, description=HOSTILE)
    identifier, root = api["id"], api["rootResourceId"]
    place = {"restApiId": identifier, "resourceId": root, "httpMethod": "POST"}
    address = f"https://apigateway.amazonaws.com/restapis/{identifier}/models/Pet"
    models = {"Pet": PET, "Pets": {"type": "array", "items": {"$ref": address}}}
    for number, (name, schema) in enumerate(models.items()):
        three[number].client().create_model(
            restApiId=identifier,
            name=name,
            contentType="application/json",
            schema=json.dumps(schema),
            description=HOSTILE,
        )
    three[2].client().put_method(
        **place,
        authorizationType="NONE",
        requestModels={"application/json": "Pet"},
        requestParameters={"method.request.header.import": False},
        operationName="class",
    )
    client.put_method_response(
        **place, statusCode="200", responseModels={"application/json": "Pets"}
    )
    client.put_integration(
        **place, type="HTTP_PROXY", integrationHttpMethod="POST", uri=f"http://{backend}/"
    )
    client.create_deployment(restApiId=identifier, stageName="prod")
    for number, kind in enumerate(("javascript", "typescript", "python", "rust")):
        words = {} if kind == "javascript" else {"packageName": "hostile"}
        unpack(three[number % 3], identifier, kind, tmp_path / kind, **words)
    monkeypatch.delitem(sys.modules, "hostile", raising=False)
    package = imported(tmp_path / "python" / "hostile", "hostile", monkeypatch)
    assert package.models.Pet.__total__ and set(package.models.Pet.__annotations__) == set(
        PET["properties"]
    )
    assert set(package.models.PetOwner.__annotations__) == {HOSTILE, "__proto__"}
    echo = package.Client().class_(body={"id": 1, "kind": HOSTILE}, import_="x").data
    assert json.loads(echo["body"].encode("latin-1")) == {"id": 1, "kind": HOSTILE}
    assert header(echo, "import") == "x"
    client_ts = (tmp_path / "typescript" / "hostile" / "client.ts").read_text()
    assert (
        "parent?: Pet;" in client_ts
        and "kind: PetKind;" in client_ts
        and "class?: string | null;" in client_ts
    )
    assert (
        "async class(params: { import?: Value } = {}, body?: Pet, extra: Extra = {}): Promise<Answer<Pets>>"
        in client_ts
    )
    if shutil.which("tsc"):
        done = subprocess.run(
            ["tsc", "-p", str(tmp_path / "typescript" / "hostile")],
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout
    models_rs = (tmp_path / "rust" / "hostile" / "src" / "models.rs").read_text()
    assert "pub parent: Option<Box<Pet>>," in models_rs and "pub type Pets = Vec<Pet>;" in models_rs
    if shutil.which("rustfmt"):
        parse(tmp_path / "rust" / "hostile")
    if shutil.which("node"):
        for script in (tmp_path / "javascript").rglob("*.js"):
            subprocess.run(["node", "--check", str(script)], check=True)


def test_an_archive_is_the_same_for_the_same_deployment(three, store):
    """Only its time differs between two calls."""

    def contents(node):
        body = (
            node.client()
            .get_sdk(
                restApiId=store,
                stageName="prod",
                sdkType="rust",
                parameters={"invokeUrl": "https://api.example"},
            )["body"]
            .read()
        )
        with zipfile.ZipFile(io.BytesIO(body)) as archive:
            return {
                entry.filename: (archive.read(entry), entry.external_attr)
                for entry in archive.infolist()
            }

    assert contents(three[0]) == contents(three[1]) == contents(three[2])
    assert fetch(three[0].url(store, "prod", "/pets")).status == 200
