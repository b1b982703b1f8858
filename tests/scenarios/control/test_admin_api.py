"""The node's own routes: their permissions, and health checks beside long calls."""

import contextlib
import hashlib
import http.client
import json
import pathlib
import re
import select

import botocore.credentials

from conftest import Node, eventually, fetch
from identities import statement, user
from signatures import ROOT, sign, signed

PAGE = pathlib.Path(__file__).parents[3] / "docs/admin-api.md"
#: Method, path and permission. A unit test compares these with the node's table.
ROUTES = re.findall(r"^\| `([A-Z]+) (/\S+)` \| `(\w+)` \|", PAGE.read_text(), re.MULTILINE)
#: A template that uses up its whole budget of steps.
LONG = "#foreach($a in [1..999])#foreach($b in [1..999])#foreach($c in [1..999])#set($d=$c)#end#end#end"


def test_each_route_checks_its_permission_before_it_parses_the_body(one: Node) -> None:
    assert len(ROUTES) > 30
    with user(one.client("iam"), "no-routes") as keys:
        nobody = botocore.credentials.Credentials(keys["key"], keys["secret"])
        hashed = {"x-amz-content-sha256": hashlib.sha256(b"{").hexdigest()}
        for method, path, permission in ROUTES:
            url = one.admin + re.sub(r"\{\w+\}", "7", path)
            assert fetch(url, method).status == 403, (method, path)
            answer = signed(url, nobody, method, b"{", headers=hashed, service="apigateway")
            assert answer.status == 403, (method, path)
            assert f"perform: turnpike:{permission} on" in answer.text, (method, path)


def test_every_spelling_of_a_path_names_the_same_resource(one: Node) -> None:
    denial = statement("turnpike:*", "arn:aws:turnpike:*:*:/truststores/$a", "Deny")
    with user(one.client("iam"), "speller", statement("turnpike:*"), denial) as keys:
        speller = botocore.credentials.Credentials(keys["key"], keys["secret"])
        for method, path, status, text in [
            ("GET", "truststores/%24a", 403, "explicit deny"),
            ("GET", "truststores/%24%61/", 403, "explicit deny"),
            ("GET", "/%74ruststores//$a", 403, "explicit deny"),
            ("GET", "truststores/%2524a", 404, "no truststore %24a"),
            ("GET", "truststores/a%2Fb", 404, "no truststore a/b"),
            ("GET", "usage/", 200, "plans"),
            ("GET", "", 404, "Unknown operation: GET"),
            ("GET", "requests", 404, "Unknown operation: GET"),
            ("PUT", "cluster/status", 404, "Unknown operation: PUT"),
        ]:
            url = f"{one.admin}/_turnpike/{path}"
            target, headers = sign(url, speller, method, service="apigateway")
            answer = fetch(target, method, headers)
            assert answer.status == status and text in answer.text, (path, answer.text)


def test_health_and_short_calls_do_not_wait_for_a_long_call(one: Node) -> None:
    path, body = "/_turnpike/templates/eval", json.dumps({"template": LONG}).encode()
    _, headers = sign(one.admin + path, ROOT, "POST", body, service="apigateway")

    def are_served_first() -> bool:
        with contextlib.closing(http.client.HTTPConnection(one.address("admin"))) as link:
            link.request("POST", path, body, headers)
            for _ in range(3):
                assert fetch(f"{one.admin}/health/ready").status == 200
                assert signed(f"{one.admin}/_turnpike/usage", service="apigateway").status == 200
            is_pending = not select.select([link.sock], [], [], 0)[0]
            assert link.getresponse().status == 200
        return is_pending

    # On a busy machine the long call may finish first. With one thread it always does.
    eventually(are_served_first, what="responses during a long call")
