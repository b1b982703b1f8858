"""What a web ACL does to the requests of each kind of API."""

import contextlib
import datetime
import gzip
import time

import pytest
from websockets.exceptions import InvalidStatus

import http_apis
import sockets
from access_logs import DESTINATION, accesses
from acl_rules import ALLOW, BLOCK, COUNT, has, protect, stage_arn
from conftest import eventually, fetch, nodes, serve
from stories import story
from telemetry import access_log, set_stage

INSERT = {"Count": {"CustomRequestHandling": {"InsertHeaders": [{"Name": "tag", "Value": "seen"}]}}}
TEAPOT = {
    "Block": {
        "CustomResponse": {
            "ResponseCode": 418,
            "CustomResponseBodyKey": "tea",
            "ResponseHeaders": [{"Name": "Retry-After", "Value": "60"}],
        }
    }
}
FORBIDDEN = (403, '{"message":"Forbidden"}')
VARIABLES = (
    "requestId wafResponseCode waf.status waf.latency waf.error webaclArn error.responseType"
)
FORMAT = " ".join(f"$context.{name}" for name in VARIABLES.split())


def rest_api(node, backend, method=None, **more):
    """Returns the ID of an API that passes on all requests, and its stage's path in ARNs."""
    integration = {"type": "http_proxy", "httpMethod": "ANY", "uri": f"http://{backend}/echo"}
    verbs = {"x-amazon-apigateway-any-method": (integration, method or {})}
    api = serve(node, {"/{rest+}": verbs}, **more)("").split("/")[-2]
    return api, f"/restapis/{api}/stages/prod"


def result(answer):
    return answer.status, answer.text


def test_changes_are_live_on_every_node_when_the_call_returns(three, backend):
    client = three[1].client("wafv2")
    api, stage = rest_api(three[0], backend)
    statuses = lambda: [fetch(node.url(api, "prod", "/a")).status for node in three]
    named = {"Name": "callers", "Scope": "REGIONAL"}
    blocks = [f"10.{number // 256}.{number % 256}.0/24" for number in range(9_999)]
    made = client.create_ip_set(**named, IPAddressVersion="IPV4", Addresses=blocks)["Summary"]
    listed = {"IPSetReferenceStatement": {"ARN": made["ARN"]}}
    protect(three[2], stage, {"known": (listed, ALLOW)}, default=BLOCK)
    assert statuses() == [403] * 3
    changed = {"Id": made["Id"], "LockToken": made["LockToken"], **named}
    token = client.update_ip_set(**changed, Addresses=[*blocks, "127.0.0.0/8"])["NextLockToken"]
    assert statuses() == [200] * 3
    client.update_ip_set(**changed | {"LockToken": token}, Addresses=[])
    three[0].client().create_deployment(restApiId=api, stageName="prod")
    assert statuses() == [403] * 3
    client.disassociate_web_acl(ResourceArn=stage_arn(stage))
    assert statuses() == [200] * 3


def test_rules_precede_authorization_and_are_visible(one, backend):
    authorizer = {
        "type": "request",
        "identitySource": "method.request.header.X-Secret,method.request.querystring.pass",
        "authorizerUri": "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/"
        "arn:aws:lambda:us-east-1:000000000000:function:missing/invocations",
    }
    scheme = {
        "type": "apiKey",
        "name": "Unused",
        "in": "header",
        "x-amazon-apigateway-authtype": "custom",
        "x-amazon-apigateway-authorizer": authorizer,
    }
    components = {"securitySchemes": {"own": scheme}}
    api, stage = rest_api(one, backend, {"security": [{"own": []}]}, components=components)
    set_stage(one, api, access_log(DESTINATION, FORMAT) | {"/*/*/logging/dataTrace": "true"})
    rules = {"watch": (has("UriPath", "/"), COUNT), "admin": (has("UriPath", "admin"), BLOCK)}
    acl = protect(one, stage, rules)
    secrets = dict.fromkeys(("X-Secret", "Cookie", "X-Api-Key"), "very-secret-value")
    blocked = fetch(one.url(api, "prod", "/admin?pass=very-secret-value&a=b"), headers=secrets)
    allowed = fetch(one.url(api, "prod", "/pets"))
    assert (result(blocked), blocked.headers["x-amzn-ErrorType"]) == (
        FORBIDDEN,
        "ForbiddenException",
    )
    assert allowed.status == 401
    for answer, expected in [
        (blocked, ["WAF_BLOCK", "403", "-", acl["ARN"], "WAF_FILTERED"]),
        (allowed, ["WAF_ALLOW", "200", "-", acl["ARN"], "UNAUTHORIZED"]),
    ]:
        _, *values = accesses(one, answer.headers["x-amzn-RequestId"])[0].split()
        assert (values.pop(2).isdigit(), values) == (True, expected)
    assert f"{acl['Name']}: COUNT by rule watch; BLOCK by rule admin" in str(story(one, blocked))

    labels = f'api="{api}",stage="prod",web_acl="{acl["Name"]}"'
    counts = [("watch", "COUNT", 2), ("admin", "BLOCK", 1), ("Default_Action", "ALLOW", 1)]
    page = fetch(f"http://{one.address('metrics')}/metrics").text
    for rule, action, count in counts:
        assert (
            f'_web_acl_requests_total{{{labels},rule="{rule}",action="{action}"}} {count}\n' in page
        )

    now, margin = datetime.datetime.now(datetime.UTC), datetime.timedelta(minutes=10)
    window = {"StartTime": now - margin, "EndTime": now + margin}
    (sample,) = one.client("wafv2").get_sampled_requests(
        WebAclArn=acl["ARN"],
        RuleMetricName="admin",
        Scope="REGIONAL",
        TimeWindow=window,
        MaxItems=9,
    )["SampledRequests"]
    request = sample["Request"]
    assert (sample["Action"], request["ClientIP"], request["Method"]) == (
        "BLOCK",
        "127.0.0.1",
        "GET",
    )
    assert request["URI"].startswith("/prod/admin?pass=") and request["URI"].endswith("&a=b")
    assert {header["Name"] for header in request["Headers"]} >= set(secrets)
    assert "very-secret" not in str(sample)

    def total(metric, rule):
        dimensions = {"WebACL": acl["Name"], "Rule": rule, "Region": "us-east-1"}
        points = one.client("cloudwatch").get_metric_statistics(
            Namespace="AWS/WAFV2",
            MetricName=metric,
            Dimensions=[{"Name": name, "Value": value} for name, value in dimensions.items()],
            Period=60,
            Statistics=["Sum"],
            **window,
        )
        return sum(point["Sum"] for point in points["Datapoints"])

    series = [("CountedRequests", "watch"), ("BlockedRequests", "ALL"), ("AllowedRequests", "ALL")]
    eventually(lambda: [total(*it) for it in series] == [2, 1, 1], what="CloudWatch's sums")


def test_responses_headers_and_bodies_of_a_rest_api(one, backend):
    customized = {"WAF_FILTERED": {"statusCode": 451}}
    api, stage = rest_api(one, backend, **{"x-amazon-apigateway-gateway-responses": customized})
    rules = {
        "tag": (has("QueryString", "tag"), INSERT),
        "tea": (has("UriPath", "/prod/tea", "EXACTLY"), TEAPOT),
        "delete": (has("Method", "DELETE"), BLOCK),
        "body": (has("Body", "attack", OversizeHandling="CONTINUE"), BLOCK),
    }
    protect(one, stage, rules)
    ask = lambda path, *more, **named: fetch(one.url(api, "prod", path), *more, **named)
    host = {"Host": f"{api}.execute-api.us-east-1.amazonaws.com"}
    client, domain = one.client(), {"Host": f"{api}.example.com"}
    certificate = "arn:aws:acm:us-east-1:000000000000:certificate/elsewhere"
    client.create_domain_name(
        domainName=domain["Host"],
        endpointConfiguration={"types": ["REGIONAL"]},
        regionalCertificateArn=certificate,
    )
    for base in ("prod", "a/b"):
        one.client("apigatewayv2").create_api_mapping(
            DomainName=domain["Host"], ApiId=api, Stage="prod", ApiMappingKey=base
        )
    spellings = [(host, path) for path in ("/prod/tea", "/prod//tea", "//prod/tea")]
    spellings += [(domain, path) for path in ("/prod/tea", "/prod//tea", "/prodtea")]
    others = [fetch(f"http://{one.address('gateway')}{path}", headers=it) for it, path in spellings]
    for tea in (ask("/tea"), ask("//tea"), *others):
        assert result(tea) == (418, "No coffee")
        assert (tea.headers["Retry-After"], tea.headers["Content-Type"]) == ("60", "text/plain")
    forged = dict.fromkeys(["X-Amzn-Waf-Tag", "x-amzn-waf-other", "x_amzn_waf_tag"], "forged")
    for path, expected in [("/a?tag", [["seen"]]), ("/a", [])]:
        received = ask(path, headers=forged).json()["headers"].items()
        assert [values for name, values in received if "waf" in name.lower()] == expected

    packed, long = {"Content-Encoding": "gzip"}, b"a" * 200_000 + b"attack"
    for headers, body in [
        ({"X-HTTP-Method-Override": "DELETE"}, b""),
        ({}, b"an attack" + long),
        ({}, iter([b"an at", b"tack"])),
        (packed, gzip.compress(b"an attack" * 9)),
    ]:
        assert ask("/a", "POST", headers, body).status == 451
    # Inspection leaves the body intact, and ends after 16 KiB.
    for headers, body in [
        ({}, long),
        ({}, iter([long[:9], long[9:]])),
        (packed, gzip.compress(long)),
    ]:
        assert ask("/a", "POST", headers, body).json()["body"].encode() == long


def test_a_web_acl_that_inserts_no_headers_still_removes_forged_ones(one, backend):
    api = http_apis.HttpApi([one])
    api.route("$default", http_apis.url(f"http://{backend}/echo"))
    sent = {"x-amzn-waf-tag": "forged", "x-amzn-wafer": "kept"}
    received = lambda: sent.keys() & api.ask("GET /a", sent).json()["headers"]
    assert received() == set(sent)
    protect(one, f"/apis/{api.id}/stages/$default", {})
    assert received() == {"x-amzn-wafer"}


def test_a_custom_response_has_no_body_if_its_status_forbids_one(one, backend):
    api, stage = rest_api(one, backend)
    bodies = {200: "No coffee", 204: "", 205: "", 304: ""}
    respond = lambda it: {"CustomResponse": {"ResponseCode": it, "CustomResponseBodyKey": "tea"}}
    rules = {f"r{it}": (has("QueryString", str(it)), {"Block": respond(it)}) for it in bodies}
    protect(one, stage, rules)
    for status, body in bodies.items():
        assert result(fetch(one.url(api, "prod", f"/a?{status}"))) == (status, body)


def test_an_http_api_inspects_the_path_that_it_routes(one, backend):
    api = http_apis.HttpApi([one])
    api.route("$default", http_apis.url(f"http://{backend}/echo"))
    rules = {
        "admin": (has("UriPath", "/admin", "STARTS_WITH"), BLOCK),
        "tea": (has("Body", "tea", OversizeHandling="MATCH"), TEAPOT),
    }
    protect(one, f"/apis/{api.id}/stages/$default", rules)
    for path in ("/admin", "/%61dmin", "/$default/admin", "/%2Fadmin", "/$default//admin"):
        assert result(api.ask(f"GET {path}")) == FORBIDDEN, path
    assert result(fetch(one.url(api.id, "$default", "/admin"))) == FORBIDDEN
    for body in (b"tea", b"a" * 20_000):
        assert result(api.ask("POST /pets", body=body)) == (418, "No coffee")
    assert api.ask("POST /pets", body=b"coffee").json()["body"] == "coffee"


def test_a_websocket_api_inspects_handshakes(one):
    api = sockets.make(one, {"me": sockets.ME})
    rules = {"bad": (has("QueryString", "bad"), BLOCK), "tea": (has("QueryString", "tea"), TEAPOT)}
    protect(one, f"/apis/{api}/stages/prod", rules | {"body": (has("Body", "x"), BLOCK)})
    for query, expected in [("?bad", FORBIDDEN), ("?tea", (418, "No coffee"))]:
        status, _, body = sockets.refused(one, api, query)
        assert (status, body) == expected
    with sockets.Socket(one, api, query="?good") as socket:
        assert "me" in socket.ask({"action": "me", "bad": "x"})


def test_blocked_handshakes_do_not_use_the_shared_connection_rate(tmp_path):
    place = lambda _: {"environment": {"TURNPIKE_WEBSOCKET_CONNECTS_PER_SECOND": "1"}}
    with nodes(tmp_path, 3, place) as up:
        api = sockets.make(up[0], {"me": sockets.ME})
        protect(up[0], f"/apis/{api}/stages/prod", {"bad": (has("QueryString", "bad"), BLOCK)})
        assert {sockets.refused(node, api, "?bad")[0] for node in up * 3} == {403}
        start, opened = time.monotonic(), 0
        for node in up * 2:
            with contextlib.suppress(InvalidStatus), sockets.Socket(node, api):
                opened += 1
        # Separate buckets would allow one connection on each node.
        assert 1 <= opened <= 2 + time.monotonic() - start


@pytest.fixture
def storing(tmp_path):
    place = lambda _: {"environment": {"TURNPIKE_WEB_ACL_UNSUPPORTED": "store"}}
    with nodes(tmp_path, 1, place) as (node,):
        yield node


def test_unenforced_rules_are_skipped_and_reported_after_a_restart(storing, backend):
    api, stage = rest_api(storing, backend)
    abroad = {"NotStatement": {"Statement": {"GeoMatchStatement": {"CountryCodes": ["US"]}}}}
    acl = protect(storing, stage, {"geo": (abroad, BLOCK), "bad": (has("UriPath", "bad"), BLOCK)})
    storing.stop()
    storing.start()
    storing.wait_ready()
    assert [fetch(storing.url(api, "prod", path)).status for path in ("/a", "/bad")] == [200, 403]
    labels = f'web_acl="{acl["Name"]}",rule="geo",feature="GeoMatchStatement"'
    page = fetch(f"http://{storing.address('metrics')}/metrics").text
    assert f"turnpike_web_acl_unenforced_rule_info{{{labels}}} 1\n" in page
