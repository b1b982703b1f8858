"""The control plane's memory for request bodies: no call ends a node or starves the others."""

import concurrent.futures
import contextlib
import gzip
import http.client
import io
import json
import os
import pathlib
import re
import zipfile

import botocore.credentials
import pytest

from conftest import KEY, Node, eventually
from consoles import Visitor
from functions import ECHO, PYTHON, ROLE
from signatures import ROOT, sign, signed

MIB = 1 << 20
CLOUDWATCH = "GraniteServiceVersion20100801"
GZIP = {"Content-Encoding": "gzip"}
FUNCTIONS = "/2015-03-31/functions"
#: Somebody who knows only the ID of a key.
STRANGER = botocore.credentials.Credentials(KEY, "not the secret")


@pytest.fixture
def node(tmp_path, request):
    """A node of its own, so that its peak memory is this test's."""
    environment = {"TURNPIKE_FUNCTIONS": "on", **getattr(request, "param", {})}
    node = Node(tmp_path, 1, environment=environment).start().wait_ready()
    yield node
    node.kill()


def peak(node):
    """The most memory that a node has had, in MiB."""
    status = pathlib.Path(f"/proc/{node.process.pid}/status").read_text()
    return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) >> 10


def reserved(node):
    return float(node.figures().get("turnpike_control_bodies_bytes", 0))


def maps(megabytes):
    return b'{"a":[' + b'{"":0},' * (megabytes * 1_000_000 // 7) + b"0]}"


def aliases(first):
    """YAML in which each line has the one before nine times."""
    lines = [f"a0: &a0 {first}"]
    lines += [f"a{at}: &a{at} [{','.join([f'*a{at - 1}'] * 9)}]" for at in range(1, 9)]
    return "\n".join([*lines, "swagger: '2.0'", "info: {title: t, version: '1'}", "paths: {}"])


def deep_form():
    names = (f"{at}.a.b.c.d.e.f.g.h.i.j.k.l.m.n.o=1" for at in range(150_000))
    return ("Action=PutMetricAlarm&" + "&".join(names)).encode()


def target(name):
    return {"X-Amz-Target": name}


#: Service, path, header fields and body of calls that decode to hundreds of MiB.
SWELLING = {
    "function": ("lambda", FUNCTIONS, {}, lambda: maps(12)),
    "REST API": ("apigateway", "/restapis", {}, lambda: maps(6)),
    "HTTP API": ("apigateway", "/v2/apis", {}, lambda: maps(6)),
    "own endpoint": ("apigateway", "/_turnpike/templates/eval", {}, lambda: maps(6)),
    "logs": ("logs", "/", target("Logs_20140328.CreateLogGroup"), lambda: maps(6)),
    "parameter": ("ssm", "/", target("AmazonSSM.PutParameter"), lambda: maps(6)),
    "stack": ("cloudformation", "/", {}, lambda: b"a&" * 3_000_000),
    "CloudWatch's form": ("monitoring", "/", {}, deep_form),
    "CloudWatch's compressed form": ("monitoring", "/", GZIP, lambda: gzip.compress(deep_form())),
    "CloudWatch's JSON": (
        "monitoring",
        "/",
        GZIP | target(f"{CLOUDWATCH}.PutMetricAlarm"),
        lambda: gzip.compress(maps(6)),
    ),
    "CloudWatch's CBOR": (
        "monitoring",
        f"/service/{CLOUDWATCH}/operation/PutMetricAlarm",
        GZIP,
        lambda: gzip.compress(b"\xa1\x61a\x9f" + b"\xa1\x60\x00" * 2_000_000 + b"\xff"),
    ),
}


def test_bodies_with_too_many_values_are_rejected_before_they_are_parsed(node):
    before = peak(node)
    for name, (service, path, headers, body) in SWELLING.items():
        answer = signed(node.admin + path, ROOT, "POST", body(), headers=headers, service=service)
        assert answer.status in (400, 413) and b"too many values" in answer.body, name
    form = Visitor(node).as_root().post("/_console/keys?do=create", json.loads(maps(3)))
    assert form.status == 413 and "too many values" in form.text
    assert peak(node) - before < 100


def test_imports_are_limited_in_proportion_to_their_length(node):
    before = peak(node)
    api = node.client().create_rest_api(name="documented")["id"]
    small, long = aliases("[x,x,x,x,x,x,x,x,x]"), aliases("x" * 2000)
    for method, path, body, reason in [
        ("POST", "/restapis?mode=import", small, "aliases"),
        ("POST", "/restapis?mode=import", long, "aliases"),
        ("PUT", "/v2/apis", json.dumps({"body": small}), "aliases"),
        ("PUT", f"/restapis/{api}/documentation/parts", small, ""),
        ("PUT", f"/restapis/{api}/documentation/parts", long, ""),
        ("PUT", f"/restapis/{api}/documentation/parts", "a: " + "[" * 127 + "]" * 127, ""),
        ("POST", "/restapis?mode=import", maps(6).decode(), "too many values"),
        ("PUT", f"/restapis/{api}/documentation/parts", maps(6).decode(), "too many values"),
    ]:
        answer = signed(node.admin + path, ROOT, method, body.encode(), service="apigateway")
        assert answer.status == 400 and reason in answer.text, (path, answer.text)
    assert peak(node) - before < 100


def test_an_element_has_a_limited_number_of_attributes(node):
    node.client("s3").create_bucket(Bucket="objects")
    for count, status in [(2, 200), (2000, 400)]:
        attributes = " ".join(f"a{at}='>'" for at in range(count))
        body = f"<Delete {attributes}><Object><Key>a='b'</Key></Object></Delete>".encode()
        unsigned = {"X-Amz-Content-SHA256": "UNSIGNED-PAYLOAD"}
        url = f"{node.admin}/objects?delete="
        assert signed(url, ROOT, "POST", body, headers=unsigned, service="s3").status == status


def test_the_values_in_a_trace_are_cut_off(node):
    before = peak(node)
    doubling = '#set($a="é")#foreach($i in [1..17])#set($a="$a$a")#end'
    template = doubling + "$a#foreach($i in [1..900])#set($b=$a)#end."
    body = json.dumps({"template": template, "trace": True}).encode()
    url = f"{node.admin}/_turnpike/templates/eval"
    answer = signed(url, ROOT, "POST", body, service="apigateway").json()
    assert answer["output"] == "é" * 2**17 + "."
    assert len(answer["steps"]) == 1000
    assert max((step["value"] for step in answer["steps"]), key=len) == "é" * 512 + "…"
    assert peak(node) - before < 100


def test_templates_cannot_fill_memory_with_parsed_json_or_compiled_patterns(node):
    before = peak(node)
    unit = '{"":' * 60 + "0" + "}" * 60 + ","
    doubled = f"#set($a='{unit}')" + '#foreach($i in [1..14])#set($a="$a$a")#end'
    url = f"{node.admin}/_turnpike/templates/eval"

    def evaluate(template):
        body = json.dumps({"template": template}).encode()
        return signed(url, ROOT, "POST", body, service="apigateway").json()

    assert "steps" in evaluate(doubled + '$util.parseJson("[${a}0]").size()')["error"]["message"]
    letters = "#set($a='x')#set($p='" + r"\p{L}" * 340 + "')"
    evaluate(letters + '#foreach($i in [1..40])$a.matches("$p$i")#end')
    assert peak(node) - before < 100


def test_downloads_that_are_not_read_hold_little_memory(node):
    s3, content = node.client("s3"), os.urandom(30 * MIB)
    s3.create_bucket(Bucket="large")
    s3.put_object(Bucket="large", Key="object", Body=content)
    before = peak(node)
    downloads = [s3.get_object(Bucket="large", Key="object") for _ in range(9)]
    assert downloads[0]["Body"].read() == content
    assert peak(node) - before < 100


def start_upload(node, path, length, by=STRANGER, service="lambda"):
    """A connection on which the head of a POST has been sent."""
    _, headers = sign(node.admin + path, by, "POST", service=service)
    link = http.client.HTTPConnection(node.address("admin"), timeout=90)
    link.request("POST", path, headers=headers | {"Content-Length": str(length)})
    return link


def test_a_length_above_the_limit_is_rejected_before_the_body(one):
    for service, path in [
        ("lambda", FUNCTIONS),
        ("apigateway", "/restapis"),
        ("apigateway", "/_turnpike/templates/eval"),
        ("apigateway", "/_console/sign-in"),
    ]:
        _, headers = sign(one.admin + path, ROOT, "POST", service=service)
        headers |= {"Content-Length": str(10**9), "Origin": one.admin}
        with contextlib.closing(http.client.HTTPConnection(one.address("admin"))) as link:
            link.request("POST", path, headers=headers)
            assert link.getresponse().status == 413, path


def create_function(node, name, megabytes):
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w") as files:
        files.writestr("app.py", ECHO["app.py"])
        files.writestr("data", os.urandom(megabytes * 1_000_000))
    client = node.client("lambda")
    code = {"ZipFile": archive.getvalue()}
    return client.create_function(
        FunctionName=name, Runtime=PYTHON, Handler="app.handler", Role=ROLE, Code=code
    )


@pytest.mark.parametrize("node", [{"TURNPIKE_CONTROL_BODIES_MIB": "64"}], indirect=True)
def test_unfinished_uploads_neither_fill_the_memory_nor_starve_other_calls(node):
    before, start = peak(node), bytes(12 * MIB)
    links = [start_upload(node, FUNCTIONS, 13 * MIB) for _ in range(16)]

    def send(link):
        with contextlib.suppress(OSError):
            link.send(start)

    with concurrent.futures.ThreadPoolExecutor(len(links)) as senders:
        sent = [senders.submit(send, link) for link in links]
        eventually(lambda: reserved(node) > 16 * MIB, what="uploads that hold memory")
        assert node.client().create_rest_api(name="small")["name"] == "small"
        concurrent.futures.wait(sent)
        assert peak(node) - before < 120
        assert create_function(node, "large", 8)["CodeSize"] > 8_000_000
    assert float(node.figures()["turnpike_control_bodies_rejected_total"]) >= 14
    for link in links:
        link.close()
    eventually(lambda: reserved(node) == 0, what="the release of all memory")


@pytest.mark.parametrize("node", [{"TURNPIKE_CONTROL_BODIES_MIB": "16"}], indirect=True)
def test_calls_that_are_larger_than_the_budget_take_turns(node):
    client, content = node.client("s3"), os.urandom(10 * MIB)
    client.create_bucket(Bucket="objects")
    put = lambda key: client.put_object(Bucket="objects", Key=key, Body=content)
    with concurrent.futures.ThreadPoolExecutor() as callers:
        function = callers.submit(create_function, node, "large", 8)
        assert len({stored["ETag"] for stored in callers.map(put, "abc")}) == 1
        assert function.result()["CodeSize"] > 8_000_000
    client.copy_object(Bucket="objects", Key="d", CopySource="objects/c")
    assert client.get_object(Bucket="objects", Key="d")["Body"].read() == content
    eventually(lambda: reserved(node) == 0, what="the release of all memory")


def test_unread_responses_take_a_bounded_amount_of_memory(node):
    # Each control character takes six bytes in JSON, so the response has 12 MiB.
    template = '#set($a="\x01")#foreach($i in [1..21])#set($a="$a$a")#end$a'
    path, body = "/_turnpike/templates/eval", json.dumps({"template": template}).encode()
    _, headers = sign(node.admin + path, ROOT, "POST", body, service="apigateway")
    statuses = []
    with contextlib.ExitStack() as stack:
        while len(statuses) < 30 and 503 not in statuses:
            connection = http.client.HTTPConnection(node.address("admin"), timeout=60)
            stack.callback(connection.close)
            connection.request("POST", path, body, headers)
            statuses.append(stack.enter_context(connection.getresponse()).status)
        assert statuses[0] == 200 and statuses[-1] == 503
        node.client().get_rest_apis()
    eventually(lambda: reserved(node) == 0)
