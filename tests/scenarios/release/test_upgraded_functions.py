"""Functions and stacks that 0.2.0 stored keep working, and keep their secrets."""

import pathlib

from conftest import AS_AT_AWS, BINARY, nodes, refused
from functions import ECHO, make
from releases import SECOND, needs_second
from stacks import WITH_FUNCTIONS, Stack, failing, inline_function, ref, resource, stored

pytestmark = needs_second

RESPONDER = """import json, urllib.request
def handler(event, context):
    body = {name: event[name] for name in ("StackId", "RequestId", "LogicalResourceId")}
    body |= {"Status": "SUCCESS", "PhysicalResourceId": "id", "NoEcho": True}
    body["Data"] = {"Word": "emases"[::-1]}
    url, data = event["ResponseURL"], json.dumps(body).encode()
    urllib.request.urlopen(urllib.request.Request(url, data, method="PUT"))
"""


def template(runtime: str = "python3.7", **more: dict) -> dict:
    resources = inline_function("Responder", RESPONDER)
    resources["Responder"]["Properties"]["Runtime"] = runtime
    resources["Custom"] = resource(
        "CloudFormation::CustomResource", ServiceToken=ref("Responder.Arn")
    )
    resources["Reader"] = stored(ref("Custom.Word"))
    return {"Resources": resources | more}


def lenient(word: str, tags: dict | None = None, **more: dict) -> dict:
    """A template with values that 0.2.0 accepted, and AWS's models do not."""
    role = inline_function("F", "")["FRole"]
    role["Properties"] |= {"Description": f"{word} →", "MaxSessionDuration": 3600 + len(tags or {})}
    role["Properties"]["Tags"] = [{"Key": k, "Value": v} for k, v in (tags or {}).items()]
    return {"Resources": {"Role": role} | more}


def check_lenient_stack(stack: Stack) -> None:
    old, new = {"teams": "a,b"}, {"teams": "a", "cost": "1"}
    stack.update(lenient("old", new))
    stack.update(lenient("old", old))
    corrected = lenient("old", new, Fault=failing("Role"))
    corrected["Resources"]["Role"]["Properties"]["Description"] = "valid"
    assert set(stack.update(corrected, "UPDATE_ROLLBACK_COMPLETE").failures()) == {"Fault"}
    assert stack.drifts() == {}
    # New values are validated, and so are old ones in another property.
    for invalid in (lenient("new", old), lenient("old", {"teams": "old →"})):
        stack.update(invalid, "UPDATE_ROLLBACK_COMPLETE")
        assert "failed to satisfy constraint" in stack.failures()["Role"]
    stack.delete()


def test_retired_runtimes_versions_and_secret_attributes(tmp_path: pathlib.Path) -> None:
    with nodes(tmp_path, 1, lambda _: WITH_FUNCTIONS | {"binary": SECOND}) as (node,):
        client, old = node.client("lambda"), {"FunctionName": "old"}
        make(client, "old", ECHO, "python3.7")
        client.publish_version(**old, Description="its own")
        stack = Stack(node).create(template())
        other_stack = Stack(node).create(lenient("old", {"teams": "a,b"}))
        node.stop()
        node.binary = BINARY
        node.environment |= AS_AT_AWS
        node.start().wait_ready()

        check_lenient_stack(other_stack)
        assert client.publish_version(**old)["Version"] == "1"
        client.update_function_configuration(**old, Runtime="python3.7", Timeout=9)
        assert client.publish_version(**old)["Version"] == "2"
        other = lambda: client.update_function_configuration(**old, Runtime="python3.6")
        refused(other, "InvalidParameterValueException", 400)

        def reveals(name: str, **more: dict) -> bool:
            stack.send("create_change_set", template(**more), ChangeSetName=name)
            shown = stack.call(
                "describe_change_set", ChangeSetName=name, IncludePropertyValues=True
            )
            assert shown["Changes"]
            return "sesame" in str(shown)

        assert not reveals("before", Reader=stored("open"))
        assert not reveals("after", New=stored(ref("Custom.Word")))
        stack.update(template("python3.12", Fault=failing("Responder")), "UPDATE_ROLLBACK_COMPLETE")
        found = client.get_function_configuration(FunctionName=stack.ids()["Responder"])
        assert found["Runtime"] == "python3.7"
        assert not reveals("updated", New=stored(ref("Custom.Word")))
