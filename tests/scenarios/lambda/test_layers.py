"""Layers: their operations, their files in functions, public layers, stacks and Terraform."""

import hashlib
import json

import botocore.exceptions
import pytest

from conftest import eventually, fetch, nodes, refused
from functions import ECHO, NODE, PYTHON, ROLE, call, make, package, publish
from identities import statement, user
from manual import block, run
from stacks import Stack, ref, resource
from terraform import configurations

ON = {"environment": {"TURNPIKE_FUNCTIONS": "on"}}
OWN = "arn:aws:lambda:us-east-1:000000000000:layer"
PUBLIC = "arn:aws:lambda:{}:017000801446:layer:Public:{}"
INVALID = ("InvalidParameterValueException", 400)
READS_WORD = {"app.py": "import tools\ndef handler(event, context):\n    return tools.WORD\n"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    with nodes(tmp_path_factory.mktemp("layers"), 2, lambda number: ON) as started:
        yield started


@pytest.fixture(scope="module")
def node(cluster):
    return cluster[0]


@pytest.fixture(scope="module")
def client(node):
    return node.client("lambda")


def word(text):
    return {"python/tools.py": f"WORD = {text!r}\n"}


def result(client, name, **more):
    response = call(client, name, **more)
    assert response.error is None, response.payload.decode() + response.log
    return response.json()


def test_versions_are_published_listed_and_deleted(client):
    first = publish(client, "listed", word("1"), CompatibleRuntimes=[PYTHON], LicenseInfo="MIT")
    second = publish(client, "listed", word("2"), CompatibleArchitectures=["arm64"])
    assert (first, second) == (f"{OWN}:listed:1", f"{OWN}:listed:2")
    found = client.get_layer_version_by_arn(Arn=first)
    assert (found["LayerArn"], found["LicenseInfo"]) == (f"{OWN}:listed", "MIT")
    assert fetch(found["Content"]["Location"]).body == package(word("1"))
    pages = client.get_paginator("list_layer_versions").paginate(
        LayerName=f"{OWN}:listed", PaginationConfig={"PageSize": 1}
    )
    assert [[it["Version"] for it in page["LayerVersions"]] for page in pages] == [[2], [1]]
    for filters, expected in [
        ({}, [2]),
        ({"States": ["Active", "None"]}, [2]),
        ({"States": ["Active"]}, []),
        ({"CompatibleRuntime": PYTHON}, [1]),
        ({"CompatibleRuntime": PYTHON, "CompatibleArchitecture": "arm64"}, []),
    ]:
        layers = [
            it for it in client.list_layers(**filters)["Layers"] if it["LayerName"] == "listed"
        ]
        assert [it["LatestMatchingVersion"]["Version"] for it in layers] == expected
    for _ in range(2):
        client.delete_layer_version(LayerName="listed", VersionNumber=2)
    refused(lambda: client.get_layer_version_by_arn(Arn=second), "ResourceNotFoundException", 404)
    assert publish(client, "listed", word("3")) == f"{OWN}:listed:3"


def test_a_version_has_a_policy(client):
    publish(client, "shared", word("shared"))
    version = {"LayerName": "shared", "VersionNumber": 1}
    grant = {**version, "StatementId": "all", "Action": "lambda:GetLayerVersion", "Principal": "*"}
    client.add_layer_version_permission(**grant, OrganizationId="o-0123456789")
    (shown,) = json.loads(client.get_layer_version_policy(**version)["Policy"])["Statement"]
    assert shown["Condition"] == {"StringEquals": {"aws:PrincipalOrgID": "o-0123456789"}}
    for change, code, status in [
        ({}, "ResourceConflictException", 409),
        ({"StatementId": "late", "RevisionId": "old"}, "PreconditionFailedException", 412),
        ({"Action": "lambda:*"}, "ValidationException", 400),
        ({"Principal": "s3.amazonaws.com"}, "ValidationException", 400),
    ]:
        refused(lambda: client.add_layer_version_permission(**grant | change), code, status)
    client.remove_layer_version_permission(**version, StatementId="all")
    refused(lambda: client.get_layer_version_policy(**version), "ResourceNotFoundException", 404)


def test_invalid_layers_are_rejected(client):
    versions = [publish(client, "twice", word(str(number))) for number in range(2)]
    for layers, code, message in [
        ([f"{OWN}:none:1"], INVALID[0], "does not exist"),
        (versions, INVALID[0], "versions of the same layer"),
        ([f"{OWN}:l{number}:1" for number in range(6)], INVALID[0], "more than 5 layers"),
        ([f"{OWN}:twice"], "ValidationException", "layers"),
        ([PUBLIC.format("*", 1)], "ValidationException", "layers"),
    ]:
        with pytest.raises(botocore.exceptions.ClientError, match=f"{code}.*{message}"):
            make(client, "invalid", ECHO, Layers=layers)
    refused(lambda: publish(client, "outside", {"../a": ""}), *INVALID)
    refused(lambda: publish(client, PUBLIC.format("us-east-1", "")[:-1], word("")), *INVALID)


def test_code_and_layers_have_one_size_limit(client):
    # The limit is 250 MiB. The layer has most of it, because the code is uploaded three times.
    mebibyte = b"0123456789abcdef" * (1 << 16)
    layer = publish(client, "large", {"large": mebibyte * 249})
    large = {"large": mebibyte * 2}
    make(client, "large-code", large)
    make(client, "large-layer", ECHO, Layers=[layer])
    for attempt in [
        lambda: make(client, "large", large, Layers=[layer]),
        lambda: client.update_function_configuration(FunctionName="large-code", Layers=[layer]),
        lambda: client.update_function_code(FunctionName="large-layer", ZipFile=package(large)),
    ]:
        with pytest.raises(botocore.exceptions.ClientError, match="combined with layers"):
            attempt()


def test_a_deleted_layer_stays_available_to_its_functions(client):
    layer = publish(client, "deleted", word("deleted"))
    make(client, "deleted", READS_WORD, Layers=[layer])
    client.delete_layer_version(LayerName="deleted", VersionNumber=1)
    assert result(client, "deleted") == "deleted"


def test_attaching_a_layer_needs_a_permission(node, client):
    allowed, other = (publish(client, name, word(name)) for name in ("allowed", "other"))
    make(client, "guarded", ECHO)
    rules = statement("lambda:UpdateFunction*"), statement("lambda:GetLayerVersion", allowed)
    with user(node.client("iam"), "author", *rules) as keys:
        update = node.client("lambda", **keys).update_function_configuration
        refused(
            lambda: update(FunctionName="guarded", Layers=[other]), "AccessDeniedException", 403
        )
        public = lambda: update(FunctionName="guarded", Layers=[PUBLIC.format("us-east-1", 1)])
        refused(public, "AccessDeniedException", 403)
        assert update(FunctionName="guarded", Layers=[allowed])["Layers"][0]["Arn"] == allowed
        done = node.command(
            *("functions", "supply-layer", PUBLIC.format("*", "*"), __file__),
            TURNPIKE_ROOT_ACCESS_KEY_ID=keys["key"],
            TURNPIKE_ROOT_SECRET_ACCESS_KEY=keys["secret"],
        )
        assert done.returncode == 1 and "turnpike:ManageLayers" in done.stderr


PYTHON_APP = """
import os, pathlib, subprocess, sys
sys.path.append("/opt/elsewhere")
import extra, packaged, tools

def handler(event, context):
    run = lambda *command: subprocess.check_output(command, text=True).strip()
    return [
        tools.WORD, packaged.WORD, extra.WORD, run("tool"), run("/opt/bin/tool"),
        pathlib.Path("/opt/data/first").read_text(), sorted(os.listdir("/opt/data")),
        open("/var/task/own").read(), run("cat", os.environ["FILE"]), os.environ["OTHER"],
        os.listdir(os.environ["LD_LIBRARY_PATH"].split(":")[-1]),
    ]
"""


def test_python_finds_layers_merged_in_order_on_another_node(cluster, client):
    first = word("first") | {
        "data/first": "one",
        "data/replaced/file": "",
        "bin/tool": ("#!/bin/sh\ncat /opt/data/first /var/task/own\n", 0o755),
        "lib/libtool.so": "",
    }
    second = word("second") | {
        "data/replaced": "a file",
        "elsewhere/extra.py": "WORD = 'extra'",
        f"python/lib/{PYTHON}/site-packages/packaged.py": "WORD = 'packaged'",
    }
    layers = [publish(client, "first", first), publish(client, "second", second)]
    variables = {"Variables": {"FILE": "/opt/data/replaced", "OTHER": "/opt/of-the-host"}}
    files = {"app.py": PYTHON_APP, "own": "own"}
    make(client, "merged", files, Layers=layers, Environment=variables)
    assert result(cluster[1].client("lambda"), "merged") == [
        *("second", "packaged", "extra", "oneown", "oneown", "one", ["first", "replaced"]),
        *("own", "a file", "/opt/of-the-host", ["libtool.so"]),
    ]


EVALUATES = """
import inspect, os, pickle, shutil, subprocess

def handler(event, context):
    return [expression for expression in event if not eval(expression)]
"""


def test_translated_python_functions_behave_like_the_originals(client):
    files = {"data/file": "", "bin/tool": ("#!/bin/sh\n", 0o755)}
    layers = [publish(client, "originals", files)]
    make(client, "originals", {"app.py": EVALUATES}, Layers=layers, Timeout=30)
    expressions = [
        "all(pickle.loads(pickle.dumps(it)) is it for it in (open, os.stat, os.system))",
        "open.__qualname__ == 'open'",
        "'stdin' in inspect.signature(subprocess.Popen).parameters",
        "shutil.copytree('/opt/data', os.environ['TMPDIR'] + '/copy')",
        "os.system('/opt/bin/tool') == 0",
        "subprocess.check_output(['ls'], cwd='/opt/data') == b'file\\n'",
        "subprocess.call(['name'], executable='/opt/bin/tool') == 0",
    ]
    assert result(client, "originals", event=expressions) == []


NODE_LAYER = {
    "nodejs/node_modules/shared/index.js": "exports.word = 'shared'",
    "nodejs/node20/node_modules/versioned/index.js": "exports.word = 'versioned'",
    "nodejs/direct.js": "exports.word = 'direct'; exports.handler = async () => 'of the layer'",
    "bin/tool": ("#!/bin/sh\nprintf tool\n", 0o755),
    "file": "file",
}
USES = """async () => [shared.word, versioned.word, direct.word,
    readFileSync(realpathSync('/opt/file'), 'utf8'),
    String(execFileSync('/opt/bin/tool', [], {cwd: '/opt/bin'}))]"""
IMPORTS = {
    "shared": "shared",
    "versioned": "versioned",
    "direct": "/opt/nodejs/direct.js",
    "{ readFileSync, realpathSync }": "fs",
    "{ execFileSync }": "child_process",
}
COMMON = "".join(f"const {name} = require('{it}')\n" for name, it in IMPORTS.items())
MODULE = "".join(f"import {name} from '{it}'\n" for name, it in IMPORTS.items())
MODULE += f"export const handler = {USES}"
WORDS = ["shared", "versioned", "direct", "file", "tool"]
NODE_CASES = {
    "commonjs": ({"app.js": f"{COMMON}exports.handler = {USES}"}, "app.handler", WORDS),
    "mjs": ({"app.mjs": MODULE}, "app.handler", WORDS),
    "typed": ({"app.js": MODULE, "package.json": '{"type": "module"}'}, "app.handler", WORDS),
    "handler": ({"unused": ""}, "/opt/nodejs/direct.handler", "of the layer"),
}


@pytest.mark.parametrize("name", NODE_CASES)
def test_node_finds_layers(client, name):
    files, handler, expected = NODE_CASES[name]
    layers = [publish(client, "node", NODE_LAYER)]
    make(client, name, files, NODE, handler, Layers=layers, MemorySize=256, Timeout=30)
    assert result(client, name) == expected


def test_a_layer_provides_a_custom_runtime(client):
    bootstrap = """#!/bin/sh
api=http://$AWS_LAMBDA_RUNTIME_API/2018-06-01/runtime/invocation
while curl -sSD "$TMPDIR/head" -o /dev/null "$api/next"; do
    id=$(grep -i request-id "$TMPDIR/head" | tr -d '\\r' | cut -d' ' -f2)
    curl -sS -d "@/var/task/$_HANDLER" "$api/$id/response"
done
"""
    layers = [publish(client, "runtime", {"bootstrap": bootstrap})]
    make(client, "custom", {"reply": "[1]"}, "provided.al2023", "reply", Layers=layers, Timeout=30)
    assert result(client, "custom") == [1]


def test_a_deleted_layer_is_kept_and_backed_up_until_its_last_function_is_gone(tmp_path):
    digest = hashlib.sha256(package(word("kept"))).hexdigest()
    backup = tmp_path / "backup"
    with nodes(tmp_path, 1, lambda number: ON) as (node,):
        client = node.client("lambda")
        layer = publish(client, "kept", word("kept"))
        make(client, "kept", READS_WORD, Layers=[layer], Publish=True)
        client.delete_layer_version(LayerName="kept", VersionNumber=1)
        refused(lambda: make(client, "new", READS_WORD, Layers=[layer]), *INVALID)
        client.update_function_configuration(FunctionName="kept", Layers=[layer], Timeout=30)
        assert "Layers" not in client.update_function_configuration(FunctionName="kept", Layers=[])
        assert node.command("cluster", "backup", backup).returncode == 0
    (tmp_path / "restored").mkdir()
    with nodes(tmp_path / "restored", 1, lambda number: ON) as (node,):
        assert node.command("cluster", "restore", backup).returncode == 0
        client = node.client("lambda")
        assert result(client, "kept", Qualifier="1") == "kept"
        assert call(client, "kept").json()["errorType"] == "Runtime.ImportModuleError"
        client.delete_function(FunctionName="kept", Qualifier="1")
        assert node.command("cluster", "backup", tmp_path / "after").returncode == 0
    assert digest.encode() in backup.read_bytes()
    assert digest.encode() not in (tmp_path / "after").read_bytes()


def test_an_operator_supplies_a_public_layer(node, client, tmp_path):
    pattern, layer = PUBLIC.format("*", "*"), PUBLIC.format("eu-west-1", 7)
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        make(client, "public", READS_WORD, Layers=[layer])
    assert f"turnpike functions supply-layer '{pattern}'" in str(caught.value)

    def supply(arn, content):
        (tmp_path / "layer.zip").write_bytes(content)
        return node.command("functions", "supply-layer", arn, tmp_path / "layer.zip")

    for arn, content, message in [
        (pattern, b"not an archive", "Could not unzip"),
        (f"{OWN}:own:1", package(word("")), "own account"),
        (pattern.replace("Public", "*"), package(word("")), "Only the region and the version"),
    ]:
        assert message in supply(arn, content).stderr
    assert supply(pattern, package(word("any"))).returncode == 0
    make(client, "public", READS_WORD, Layers=[layer])
    assert result(client, "public") == "any"
    assert supply(PUBLIC.format("*", 7), package(word("seven"))).returncode == 0
    eventually(lambda: result(client, "public") == "seven")
    location = client.get_layer_version_by_arn(Arn=layer)["Content"]["Location"]
    assert fetch(location).body == package(word("seven"))
    listed = json.loads(node.command("functions", "supplied-layers", "--output", "json").stdout)
    for arn in (pattern, PUBLIC.format("*", 7)):
        assert arn in [it["arn"] for it in listed["layers"]]
        assert node.command("functions", "remove-layer", arn).returncode == 0
    eventually(lambda: result(client, "public") == "any")
    assert supply(pattern, package(word("again"))).returncode == 0
    eventually(lambda: result(client, "public") == "again")


def test_the_manual_supplies_a_directory(node, client, tmp_path):
    variables = f"TURNPIKE_ADMIN_URL={node.admin} " + " ".join(
        f"{name}={value}" for name, value in node.environment.items() if "TURNPIKE_ROOT" in name
    )
    # A stand-in for pip keeps the registry out of this scenario.
    pip = "pip() { mkdir -p $3; echo 'WORD = 1' >$3/tools.py; }"
    run(f"export {variables}\n{pip}\n" + block("powertools"), tmp_path)
    name = "AWSLambdaPowertoolsPythonV3-python312-x86_64"
    layer = PUBLIC.format("us-east-1", 19).replace("Public", name)
    make(client, "powertools", READS_WORD, Layers=[layer])
    assert result(client, "powertools") == 1


def test_a_stack_replaces_its_layer_and_warns_of_a_runtime(node, client):
    s3 = node.client("s3")
    s3.create_bucket(Bucket="layers")
    for key, files in [("one", word("one")), ("two", word("two")), ("app", READS_WORD)]:
        s3.put_object(Bucket="layers", Key=key, Body=package(files))
    code = lambda key: {"S3Bucket": "layers", "S3Key": key, "S3ObjectStorageMode": "REFERENCE"}
    function = lambda **more: resource(
        "Lambda::Function", Code=code("app"), Handler="app.handler", Role=ROLE, **more
    )
    template = lambda key: {
        "Resources": {
            "Tools": resource("Lambda::LayerVersion", Content=code(key)),
            "Shared": resource(
                "Lambda::LayerVersionPermission",
                Action="lambda:GetLayerVersion",
                LayerVersionArn=ref("Tools.LayerVersionArn"),
                Principal="111122223333",
            ),
            "Function": function(Runtime=PYTHON, Layers=[ref("Tools")]),
            "Dotnet": function(Runtime="dotnet8"),
        }
    }
    stack = Stack(node).create(template("one"))
    reasons = {it["LogicalResourceId"]: it.get("ResourceStatusReason") for it in stack.events()}
    assert "can't run dotnet8" in reasons["Dotnet"] and "can't run" not in reasons["Function"]
    assert all("S3ObjectStorageMode" in reasons[name] for name in ("Tools", "Function"))
    assert result(client, stack.ids()["Function"]) == "one" and stack.drifts() == {}
    stack.update(template("two"))
    assert result(client, stack.ids()["Function"]) == "two"
    versions = lambda: client.list_layer_versions(LayerName="Tools")["LayerVersions"]
    assert [it["LayerVersionArn"] for it in versions()] == [stack.ids()["Tools"]]
    assert (
        "111122223333"
        in client.get_layer_version_policy(LayerName="Tools", VersionNumber=2)["Policy"]
    )
    stack.delete()
    assert versions() == []


def test_terraform_plans_nothing_for_layers(node, client, tmp_path, backend):
    configured = configurations(tmp_path, node, backend)
    (tmp_path / "app.zip").write_bytes(package(READS_WORD))
    terraform = configured("layer.tf")
    for text in ("one", "two"):
        (tmp_path / "layer.zip").write_bytes(package(word(text)))
        terraform.apply()
        assert result(client, "terraform-python") == text
        terraform.plans_nothing()
    terraform.destroy()
    assert client.list_layer_versions(LayerName="terraform-tools")["LayerVersions"] == []
