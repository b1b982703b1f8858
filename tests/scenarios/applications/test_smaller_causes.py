"""Packages, permissions and names as real products have them."""

import platform
import stat

import boto3

from conftest import KEY, SECRET, fetch, refused
from functions import ECHO, NODE, call, make, package, publish
from identities import statement, user
from stacks import Stack, inline_function


def link(target):
    return target, stat.S_IFLNK | 0o777


def test_absolute_links_lead_to_layers_and_to_the_package(node):
    client = node.client("lambda")
    files = {"shared/word/index.js": "module.exports = 'layer'", "libexec/tool-1": "tool"}
    layer = publish(client, "links", files | {"bin/tool": link("/opt/libexec/tool-1")})
    code = """import word from 'word'
        import fs from 'fs'
        const read = name => fs.existsSync(name) && fs.readFileSync(name, 'utf8')
        export const handler = async names => [word, ...names.map(read)]"""
    links = {
        "node_modules": link("/opt/shared"),
        "own": link("/var/task/data"),
        ".venv/bin/python": link("/usr/bin/python3"),
        "passwd": link("/etc/passwd"),
        "workspace": link("../../../../../../../../../etc/passwd"),
    }
    make(
        client,
        "links",
        {"app.mjs": code, "data": "data", **links},
        NODE,
        Layers=[layer],
        Timeout=30,
    )
    found = call(client, "links", ["/opt/bin/tool", "own", "passwd", "workspace"]).json()
    assert found == ["layer", "tool", "data", False, False]
    make(
        client,
        "alone",
        {"app.py": link("/var/task/real.py"), "real.py": ECHO["app.py"]},
        Timeout=30,
    )
    assert call(client, "alone", 1).json() == 1


def test_native_code_for_another_processor_is_reported(node):
    own, other = (62, 183) if platform.machine() == "x86_64" else (183, 62)
    program = lambda machine: b"\x7fELF".ljust(18, b"\0") + bytes([machine, 0])
    for number, (files, is_reported) in enumerate(
        [
            ({"bootstrap": program(other)}, True),
            ({"a/x.node": program(other), "b/x.node": program(own)}, False),
            (ECHO, False),
        ]
    ):
        created = make(node.client("lambda"), f"native{number}", files, Architectures=["arm64"])
        assert ("x-turnpike-warning" in created["ResponseMetadata"]["HTTPHeaders"]) == is_reported
    s3, resources = node.client("s3"), inline_function("Function", "")
    # In us-east-1, the second call succeeds too.
    for _ in range(2):
        s3.create_bucket(Bucket="code")
    s3.put_object(Bucket="code", Key="k", Body=package({"bootstrap": program(other)}))
    resources["Function"]["Properties"]["Code"] = {"S3Bucket": "code", "S3Key": "k"}
    assert "Build the package for" in str(Stack(node).create({"Resources": resources}).events())


def test_a_new_user_has_its_tags_as_resource_tags(node):
    guests = statement(
        ["iam:CreateUser", "iam:TagUser"],
        Condition={"StringEquals": {"iam:ResourceTag/kind": "guest"}},
    )
    with user(node.client("iam"), "host", guests) as keys:
        create = lambda kind: node.client("iam", **keys).create_user(
            UserName=kind, Tags=[{"Key": "kind", "Value": kind}]
        )
        assert create("guest")
        refused(lambda: create("admin"), "AccessDenied", 403)


def test_a_permission_for_a_region_that_is_not_followed_applies_and_names_the_flag(node):
    session = boto3.Session(KEY, SECRET, region_name="ap-southeast-2")
    functions, v2 = (
        session.client(it, endpoint_url=node.admin) for it in ("lambda", "apigatewayv2")
    )
    api = v2.create_api(
        Name="a",
        ProtocolType="HTTP",
        Target=make(functions, "far", ECHO, Timeout=25)["FunctionArn"],
    )
    added = functions.add_permission(
        FunctionName="far",
        StatementId="a",
        Action="lambda:InvokeFunction",
        Principal="apigateway.amazonaws.com",
        SourceArn=f"arn:aws:execute-api:ap-southeast-2:000000000000:{api['ApiId']}/*",
    )
    assert "--follow-regions" in added["ResponseMetadata"]["HTTPHeaders"]["x-turnpike-warning"]
    assert fetch(node.url(api["ApiId"], "")).status == 200
