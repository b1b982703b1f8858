"""Each failure in the table of `PAGE`, for each kind of API and type of integration."""

import json
import pathlib
import ssl
import threading

import pytest

import http_apis
import sockets
from access_logs import DESTINATION, accesses
from aws_environment import KEYS, WITHOUT
from certificates import self_signed
from conftest import fetch, free_port, nodes, serve
from dns_server import DnsServer
from identities import arn
from lambda_api import Reply, uri
from targets import Target, hanging
from telemetry import access_log, set_stage

PAGE = pathlib.Path(__file__).parents[3] / "docs/internals/aws" / "failures.md"
CELLS = [line.replace("`", "").strip("| ").split(" | ") for line in PAGE.read_text().splitlines()]
# The status, the message, the response type, the integration's status and its error.
EXPECTED = {(row[0], row[1]): row[2:7] for row in CELLS if row[1:2] in (["REST"], ["HTTP"])}
VARIABLES = "status error.message error.responseType integrationStatus integration.error requestId"
FORMAT = "|".join(f"$context.{name}" for name in VARIABLES.split())
ROLE, OTHER_ROLE = arn("role", "assumable"), arn("role", "forbidden")
CREDENTIALS = """<AssumeRoleResponse><AssumeRoleResult><Credentials>
<AccessKeyId>ASIAROLE</AccessKeyId><SecretAccessKey>secret</SecretAccessKey>
<SessionToken>token</SessionToken><Expiration>2100-01-01T00:00:00Z</Expiration>
</Credentials></AssumeRoleResult></AssumeRoleResponse>"""
DENIAL = "<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>"
BROKEN = "#if(true)"


def misbehave(exchange):
    """Fails as the path specifies. The root path is STS."""
    body = exchange.read()
    match exchange.path.rpartition("/")[2]:
        case "":
            exchange.reply(*((403, DENIAL) if b"forbidden" in body else (200, CREDENTIALS)))
        case "ok":
            exchange.reply(200, "{}")
        case "reset":
            exchange.reset()
        case "truncated":
            exchange.start(200, "Transfer-Encoding: chunked", body=b"1\r\n{\r\n")
            exchange.close_connection = True
        case "silent":
            exchange.headers.replace_header("Content-Length", "0")
            hanging(exchange)
        case "malformed":
            exchange.wfile.write(b"nonsense\r\n\r\n")
        case "oversized":
            exchange.start(200, f"Content-Length: {11 << 20}")
            exchange.rfile.read()


def cases(plain, secure, closed):
    """Yields each failure with an integration that causes it: its type, URI and settings."""
    service = "arn:aws:apigateway:us-east-1:{}:path/{}".format
    for failure, path, settings in [
        ("connection reset", "reset", {}),
        ("truncated response", "truncated", {}),
        ("timeout", "silent", {"timeout": 50}),
        ("malformed HTTP response", "malformed", {}),
        ("oversized response", "oversized", {}),
    ]:
        for kind in ("HTTP_PROXY", "HTTP"):
            yield failure, kind, f"http://{plain}/{path}", settings
        yield failure, "AWS", service("s3", path), {"role": ROLE, **settings}
    for failure, address in [
        ("connection refused", f"http://{closed}/"),
        ("unknown host", "http://unknown.test./"),
        ("untrusted certificate", f"https://{secure}/ok"),
        ("missing stage variable in the URI", "http://${stageVariables.missing}/"),
    ]:
        for kind in ("HTTP_PROXY", "HTTP"):
            yield failure, kind, address, {}
    for failure, name, settings in [
        ("timeout", "failures-waits", {"timeout": 50}),
        ("throttled function", "failures-429", {}),
        ("missing permission", "failures-403", {}),
        ("error of Lambda itself", "failures-500", {}),
        ("missing function", "failures-missing", {}),
        ("role cannot be assumed", "failures-throws", {"role": OTHER_ROLE}),
        ("missing stage variable in the URI", "${stageVariables.missing}", {}),
        ("missing stage variable in the URI", "failures-throws:${stageVariables.missing}", {}),
    ]:
        for kind in ("AWS_PROXY", "AWS"):
            yield failure, kind, uri(name), settings
    yield "function error", "AWS_PROXY", uri("failures-throws"), {}
    yield "malformed function response", "AWS_PROXY", uri("failures-garbles"), {}
    yield "connection refused", "AWS", service("sqs", "ok"), {"role": ROLE}
    yield "role cannot be assumed", "AWS", service("s3", "ok"), {"role": OTHER_ROLE}
    yield "connection refused", "SQS-SendMessage", None, {"role": ROLE}
    yield "role cannot be assumed", "SQS-SendMessage", None, {"role": OTHER_ROLE}
    for failure, settings in [
        ("request template fails", {"request": BROKEN}),
        ("response template fails", {"response": BROKEN}),
        ("no matching integration response", {"pattern": "418"}),
    ]:
        yield failure, "HTTP", f"http://{plain}/ok", settings
        yield failure, "AWS", uri("failures-garbles"), settings


@pytest.fixture(scope="module")
def failing(functions, tmp_path_factory):
    """A node, and the cases. The node's DNS server and AWS endpoints are those of this fixture."""
    directory, ended = tmp_path_factory.mktemp("failing"), threading.Event()
    functions.functions |= {
        "failures-throws": lambda _: Reply({"errorMessage": "MESSAGE"}, error="Unhandled"),
        "failures-garbles": lambda _: {"statusCode": "many"},
        "failures-waits": lambda _: ended.wait(),
    }
    for status in (403, 429, 500):
        reply = Reply({"Message": "MESSAGE"}, status=status)
        functions.functions[f"failures-{status}"] = lambda _, reply=reply: reply
    self_signed(directory / "own.pem", directory / "own.key", "localhost")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(directory / "own.pem", directory / "own.key")
    plain, secure = (Target("127.0.0.1", free_port(), misbehave, it) for it in (None, tls))
    closed, dns = f"127.0.0.1:{free_port()}", DnsServer()
    environment = WITHOUT | KEYS
    environment |= {
        "AWS_ENDPOINT_URL_LAMBDA": functions.url,
        "AWS_ENDPOINT_URL_S3": f"http://{plain.address}",
        "AWS_ENDPOINT_URL_SQS": f"http://{closed}",
        "AWS_ENDPOINT_URL_STS": f"http://{plain.address}",
        "TURNPIKE_DNS_SERVER": dns.address,
    }
    with dns, nodes(directory, 1, lambda _: {"environment": environment}) as (node,):
        yield node, list(cases(plain.address, secure.address, closed))
    ended.set()
    for server in (plain, secure):
        server.stop()


def of_rest_api(kind, address, settings):
    integration = {"type": kind.lower(), "httpMethod": "POST", "uri": address}
    integration["timeoutInMillis"] = settings.get("timeout", 29000)
    if "role" in settings:
        integration["credentials"] = settings["role"]
    if not kind.endswith("PROXY"):
        integration["requestTemplates"] = {"application/json": settings.get("request", "{}")}
        templates = {"application/json": settings.get("response", "{}")}
        response = {"statusCode": "200", "responseTemplates": templates}
        integration["responses"] = {settings.get("pattern", "default"): response}
    return integration


def of_version_2(kind, address, settings):
    integration = {"IntegrationType": kind, "IntegrationMethod": "POST", "IntegrationUri": address}
    if address is None:
        integration = {"IntegrationType": "AWS_PROXY", "IntegrationSubtype": kind}
        integration["RequestParameters"] = {"QueueUrl": "queue", "MessageBody": "body"}
    integration["TimeoutInMillis"] = settings.get("timeout", 29000)
    return integration | ({"CredentialsArn": settings["role"]} if "role" in settings else {})


def socket_route(kind, address, settings):
    route = {"integration": of_version_2(kind, address, settings), "replies": True}
    if not kind.endswith("PROXY"):
        selection = {"TemplateSelectionExpression": "\\$default"}
        templates = {"RequestTemplates": {"$default": settings.get("request", "{}")}}
        route["integration"] |= templates | selection
        key = f"/{settings['pattern']}/" if "pattern" in settings else "$default"
        templates = {"ResponseTemplates": {"$default": settings.get("response", "{}")}}
        route["responses"] = [{"IntegrationResponseKey": key, **templates, **selection}]
    return route


def log_accesses(node, api, stage):
    settings = {"DestinationArn": DESTINATION, "Format": FORMAT}
    node.client("apigatewayv2").update_stage(ApiId=api, StageName=stage, AccessLogSettings=settings)


def check(node, api, results):
    """Compares each case's response and access log line with the page."""
    wrong = []
    for case, request, response, expected_response in results:
        *expected, error = EXPECTED[case[0], api]
        *found, logged, _ = accesses(node, request)[0].split("|")
        if expected[3] == "any":
            found[3] = "any"
        has_error = logged == error if error == "-" else error in logged
        if found != expected or not has_error or response != expected_response(*expected[:2]):
            wrong.append(f"{case}: {response}, logged as {found}, {logged}")
    assert not wrong, "\n".join(wrong)


def rest_response(status, message):
    return int(status), "InternalServerErrorException", f'{{"message": "{message}"}}'


def test_rest_apis(failing):
    node, chosen = failing[0], [case for case in failing[1] if case[2]]
    assert {case[0] for case in chosen} == {name for name, api in EXPECTED if api == "REST"}
    url = serve(
        node, {f"/{at}": {"POST": (of_rest_api(*it[1:]), {})} for at, it in enumerate(chosen)}
    )
    set_stage(node, url("").split("/")[-2], access_log(DESTINATION, FORMAT))
    results = []
    for at, case in enumerate(chosen):
        got = fetch(url(f"/{at}"), "POST", {"Content-Type": "application/json"}, b"{}")
        response = (got.status, got.headers["x-amzn-ErrorType"], got.text)
        results.append((case, got.headers["x-amzn-RequestId"], response, rest_response))
    check(node, "REST", results)


def test_http_apis(failing):
    node, chosen = failing[0], [case for case in failing[1] if case[1] not in ("HTTP", "AWS")]
    assert {case[0] for case in chosen} == {name for name, api in EXPECTED if api == "HTTP"}
    api, results = http_apis.HttpApi([node]), []
    log_accesses(node, api.id, "$default")
    expected = lambda status, message: (int(status), None, f'{{"message":"{message}"}}')
    for at, case in enumerate(chosen):
        api.route(f"POST /{at}", of_version_2(*case[1:]) | {"PayloadFormatVersion": "1.0"})
        got = api.ask(f"POST /{at}", body=b"{}")
        response = (got.status, got.headers["x-amzn-ErrorType"], got.text)
        results.append((case, got.headers["apigw-requestid"], response, expected))
    check(node, "HTTP", results)


def test_websocket_messages(failing):
    node, chosen = failing[0], [case for case in failing[1] if case[2]]
    api = sockets.make(node, {f"r{at}": socket_route(*it[1:]) for at, it in enumerate(chosen)})
    log_accesses(node, api, "prod")
    expected = lambda _, message: message if "timed out" in message else "Internal server error"
    results = []
    with sockets.Socket(node, api) as socket:
        for at, case in enumerate(chosen):
            socket.say(json.dumps({"action": f"r{at}"}))
            frame = json.loads(socket.hear())
            results.append((case, frame["requestId"], frame["message"], expected))
    check(node, "REST", results)


def test_websocket_handshakes(failing):
    node, chosen, results = failing[0], [case for case in failing[1] if case[2]], []
    for case in chosen:
        api = sockets.make(node, {"$connect": socket_route(*case[1:]) | {"replies": False}})
        log_accesses(node, api, "prod")
        status, headers, body = sockets.refused(node, api)
        response = (status, headers["x-amzn-ErrorType"], body)
        results.append((case, headers["x-amzn-RequestId"], response, rest_response))
    check(node, "REST", results)
