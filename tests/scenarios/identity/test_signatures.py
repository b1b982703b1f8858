"""Methods and connections that want a signature, called by the account's root user."""

import gzip
import http.client
import json
import subprocess
import urllib.parse

import botocore.auth
import botocore.credentials
import pytest

from conftest import KEY, SECRET, fetch, nodes, replace
from functions import make as make_function
from integrations import cached, mock, parameter
from lambda_api import uri
from sdks import RUN_SCRIPTS, node_version, run, unpack
from signatures import IAM, SCHEMES, serve_signed, sign, signed, told
from sockets import Socket, make, refused
from sockets import mock as route
from stories import explain, story

ACCOUNT = "000000000000"
ROOT_ARN = f"arn:aws:iam::{ACCOUNT}:root"
IDENTITY = """{"account": "$context.identity.accountId", "caller": "$context.identity.caller",
"user": "$context.identity.user", "arn": "$context.identity.userArn",
"key": "$context.identity.accessKey"}"""
WHO = {"account": ACCOUNT, "caller": ACCOUNT, "user": ACCOUNT, "arn": ROOT_ARN, "key": KEY}
ANY = "x-amazon-apigateway-any-method"
PART = parameter("path", "part")
NOT_KNOWN = "The security token included in the request is invalid."


def test_everybodys_signers_are_understood(one):
    url = serve_signed(
        one, {"/who/{part}": {ANY: (mock(response=IDENTITY), {"parameters": [PART]})}}
    )
    for path, method, body, headers in [
        ("/who/a", "GET", None, {}),
        ("/who/a%20b%2Fc", "GET", None, {"X-Odd": "  a   b "}),
        ("/who/@x~(1)?b=2&a=1&a=%20x&c=&d=%C3%A9%2B", "GET", None, {}),
        ("/who/a", "POST", b'{"name": "\xc3\xa9"}', {"Content-Type": "application/json"}),
        ("/who/a", "DELETE", b"", {"Content-Type": "application/json"}),
    ]:
        answer = signed(url(path), method=method, body=body, headers=headers)
        assert (answer.status, answer.text and answer.json()) == (200, WHO), (path, answer.text)
        if body is None:
            assert signed(url(path), expires=60).json() == WHO, path
    for options in ([], ["--json", '{"a": 1}']):
        command = ["curl", "--silent", "--aws-sigv4", "aws:amz:us-east-1:execute-api"]
        command += ["--user", f"{KEY}:{SECRET}", *options, url("/who/a")]
        done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=True)
        assert json.loads(done.stdout) == WHO, done.stdout


def test_refusals_are_awss(one):
    url = serve_signed(one, {"/x": {"GET": (mock(response="{}"), {})}})
    unknown = botocore.credentials.Credentials("AKIANOBODY", "x")
    session = botocore.credentials.Credentials(KEY, SECRET, "a token")
    for options, code, message in [
        ({"by": unknown}, "UnrecognizedClientException", NOT_KNOWN),
        ({"by": session}, "UnrecognizedClientException", NOT_KNOWN),
        (
            {"region": "eu-west-1"},
            "InvalidSignatureException",
            "Credential should be scoped to a valid region. ",
        ),
        (
            {"service": "apigateway"},
            "InvalidSignatureException",
            "Credential should be scoped to correct service: 'execute-api'. ",
        ),
    ]:
        assert told(signed(url("/x"), **options)) == (403, code, message)
    missing = fetch(url("/x"))
    assert missing.text == '{"message":"Missing Authentication Token"}'
    assert missing.headers["x-amzn-ErrorType"] == "MissingAuthenticationTokenException"
    bearer = told(fetch(url("/x"), headers={"Authorization": "Bearer x"}))
    assert bearer[:2] == (403, "IncompleteSignatureException")
    # The caller is told what the signature should have covered.
    target, headers = sign(url("/x"))
    answer = told(fetch(target + "?a=1", headers=headers))
    host = one.address("gateway")
    path = target.split(host)[1]
    canonical = (
        f"GET\n{path}\na=1\nhost:{host}\nx-amz-date:{headers['X-Amz-Date']}\n\nhost;x-amz-date\n"
    )
    assert answer[:2] == (403, "InvalidSignatureException")
    assert answer[2].startswith("The request signature we calculated does not match the signature ")
    assert f"\n\nThe Canonical String for this request should have been\n'{canonical}" in answer[2]
    assert "\n\nThe String-to-Sign should have been\n'AWS4-HMAC-SHA256\n" in answer[2]


@pytest.mark.parametrize("service", ["execute-api", "apigateway"])
def test_ambiguous_signatures_are_rejected(one, service, monkeypatch):
    url = serve_signed(one, {"/x": {"GET": (mock(response="{}"), {})}})("/x")
    url = url if service == "execute-api" else f"{one.admin}/account"
    parts = urllib.parse.urlsplit(url)

    def send(headers, *more):
        connection = http.client.HTTPConnection(parts.netloc, timeout=30)
        connection.putrequest("GET", parts.path)
        for name, value in [*headers.items(), *more]:
            connection.putheader(name, value)
        connection.endheaders()
        with connection.getresponse() as response:
            return response.headers["x-amzn-ErrorType"]

    _, headers = sign(url, service=service, headers={"X-Empty": ""})
    value = headers["Authorization"]
    assert send(headers) is None
    assert send(headers, ("Authorization", "Bearer x")) == "IncompleteSignatureException"
    twice = value.replace("Credential=", "Credential=other, Credential=")
    assert send(headers | {"Authorization": twice}) == "IncompleteSignatureException"
    del headers["X-Empty"]
    assert send(headers) == "InvalidSignatureException"
    # A signer that lists the headers in reverse order.
    backwards = lambda names: sorted(names, reverse=True)
    monkeypatch.setattr(botocore.auth, "sorted", backwards, raising=False)
    assert send(sign(url, service=service)[1]) == "InvalidSignatureException"


def test_gateway_responses_tell_the_refusals_apart(one):
    url = serve_signed(one, {"/x": {"GET": (mock(response="{}"), {})}})
    api = url("").split("/")[-2]
    client = one.client()
    for kind in ("INVALID_SIGNATURE", "MISSING_AUTHENTICATION_TOKEN"):
        template = {"application/json": '{"type": "$context.error.responseType"}'}
        client.put_gateway_response(
            restApiId=api, responseType=kind, statusCode="401", responseTemplates=template
        )
    client.create_deployment(restApiId=api, stageName="prod")
    wrong = botocore.credentials.Credentials(KEY, "wrong")
    for answer, kind in [
        (signed(url("/x"), by=wrong), "INVALID_SIGNATURE"),
        (fetch(url("/x")), "MISSING_AUTHENTICATION_TOKEN"),
    ]:
        assert (answer.status, answer.json()) == (401, {"type": kind})


def test_a_signature_covers_what_arrived_and_goes_no_further(one, backend):
    proxy = {
        "type": "http_proxy",
        "httpMethod": "ANY",
        "uri": f"http://{backend}/echo",
        "responses": {},
    }
    url = serve_signed(one, {"/x": {ANY: (proxy, {})}})
    seen = signed(url("/x?a=1"), method="POST", body=b"text").json()
    assert (seen["method"], seen["path"], seen["body"]) == ("POST", "/echo?a=1", "text")
    names = {name.lower() for name in seen["headers"]}
    assert "authorization" not in names and "x-amz-date" in names
    presigned = signed(url("/x?a=1"), expires=60).json()["path"]
    assert "a=1" in presigned and "X-Amz-Date" in presigned and "X-Amz-Signature" not in presigned
    # A compressed body is signed as it is sent, and decompressed for the backend.
    packed = signed(
        url("/x"),
        method="POST",
        body=gzip.compress(b"packed"),
        headers={"Content-Encoding": "gzip"},
    )
    assert packed.json()["body"] == "packed"
    # Another verb must be the signer's wish.
    override = {"X-HTTP-Method-Override": "DELETE"}
    assert signed(url("/x"), method="POST", body=b"", headers=override).json()["method"] == "DELETE"
    target, headers = sign(url("/x"), method="POST", body=b"")
    smuggled = fetch(target, method="POST", headers=headers | override, body=b"")
    assert told(smuggled)[:2] == (403, "InvalidSignatureException")


def test_explain_says_who_has_called(one):
    url = serve_signed(one, {"/x": {"GET": (mock(response="{}"), {})}})
    api = url("").split("/")[-2]
    name, value = explain(one, "--allow", f"{api}/prod").stdout.strip().split(": ")
    answer = signed(url("/x"), headers={name: value})
    access = [
        step["decision"]
        for step in story(one, answer)["story"]["phases"]
        if step["phase"] == "access"
    ]
    assert access == [f"signed by {ROOT_ARN} ({KEY}), who has full access"]
    wrong = botocore.credentials.Credentials(KEY, "wrong")
    refusal = story(one, signed(url("/x"), by=wrong, headers={name: value}))["story"]["refusal"]
    assert refusal["responseType"] == "INVALID_SIGNATURE"
    # What a signature covers has secrets in it.
    assert "Canonical" not in json.dumps(refusal) and value not in json.dumps(refusal)


def test_who_may_invalidate_a_cache_gets_a_fresh_answer(one):
    url, _, change = cached(
        one,
        {"/signed": {"GET": (mock(response="$context.requestId"), IAM)}},
        components={"securitySchemes": SCHEMES},
    )
    change(replace("/*/*/caching/unauthorizedCacheControlHeaderStrategy", "FAIL_WITH_403"))
    first = signed(url("/signed")).text
    assert signed(url("/signed")).text == first
    fresh = signed(url("/signed"), headers={"Cache-Control": "max-age=0"}).text
    assert fresh != first and signed(url("/signed")).text == fresh


def test_a_generated_client_signs(one, tmp_path):
    node_version()
    url = serve_signed(one, {"/who": {"GET": (mock(response=IDENTITY), {})}})
    api = url("").split("/")[-2]
    folder = unpack(one, api, "javascript", tmp_path / "js")
    main = tmp_path / "run.js"
    main.write_text(RUN_SCRIPTS)
    config = {"accessKey": KEY, "secretKey": SECRET, "region": "us-east-1"}
    known, unknown = run(
        ["node", str(main), str(folder)],
        [{"name": "whoGet", "config": config}, {"name": "whoGet"}],
    )
    assert (known["status"], known["data"]) == (200, WHO)
    assert unknown["status"] == 403


def test_a_connection_is_signed_by_its_handshake(one):
    api = make(
        one,
        {
            "$connect": route() | {"AuthorizationType": "AWS_IAM"},
            "$default": route('{"arn": "$context.identity.userArn"}'),
        },
    )
    url = one.url(api, "prod")
    query = "?" + sign(url, expires=60)[0].split("?")[1]
    headers = sign(url)[1]
    for signature in ({"query": query}, {"additional_headers": headers}):
        with Socket(one, api, **signature) as socket:
            assert socket.ask({}) == {"arn": ROOT_ARN}
    assert refused(one, api)[::2] == (403, '{"message":"Missing Authentication Token"}')
    status, headers, _ = refused(one, api, query=query + "0")
    assert (status, headers["x-amzn-ErrorType"]) == (403, "InvalidSignatureException")


@pytest.fixture(scope="module")
def running(tmp_path_factory):
    """A node that runs functions."""
    place = lambda number: {"environment": {"TURNPIKE_FUNCTIONS": "on"}}
    with nodes(tmp_path_factory.mktemp("signed"), 1, place) as started:
        yield started[0]


def test_a_function_is_called_by_its_callers_rights(running):
    text = 'import json\ndef handler(event, context):\n    identity = event["requestContext"]["identity"]\n'
    text += '    return {"statusCode": 200, "body": json.dumps(identity)}\n'
    make_function(running.client("lambda"), "whose", {"app.py": text})
    rights = {"credentials": "arn:aws:iam::*:user/*", "httpMethod": "POST", "responses": {}}
    whose = {"type": "aws_proxy", "uri": uri("whose"), **rights}
    queue = "arn:aws:apigateway:us-east-1:sqs:path/queue"
    url = serve_signed(
        running,
        {
            "/whose": {"GET": (whose, {})},
            "/queue": {"POST": ({"type": "aws", "uri": queue, **rights}, {})},
        },
    )
    identity = signed(url("/whose")).json()
    assert (identity["userArn"], identity["accessKey"]) == (ROOT_ARN, KEY)
    # AWS knows nothing of this caller.
    assert signed(url("/queue"), method="POST", body=b"{}").status == 500
