"""Caches, compression and mappings obey a response's status and headers (RFC 9110 and 9111)."""

import base64
import concurrent.futures
import gzip
import itertools
import json
import re

import pytest

import acl_rules
import http_apis
from conftest import eventually, lambda_environment, nodes, replace, serve
from integrations import cached, parameter
from lambda_api import proxy
from origins import BODY, ETAG, running_origin, send

GZIP = {"Accept-Encoding": "gzip"}
ANY = "x-amazon-apigateway-any-method"
FORWARDED = ["X-Reply", "If-None-Match", "Accept-Encoding"]
numbers = itertools.count()


@pytest.fixture(scope="module")
def origin():
    with running_origin() as server:
        yield server


@pytest.fixture(scope="module")
def node(tmp_path_factory, origin):
    place = lambda _: {"environment": lambda_environment(origin)}
    with nodes(tmp_path_factory.mktemp("semantics"), 1, place) as [started]:
        yield started


def paths(origin):
    def method(integration, *key, **mapped):
        declared = [parameter("header", it) for it in [*FORWARDED, "Authorization", "X-Team"]]
        more = {
            "cacheKeyParameters": [f"method.request.{it}" for it in ["querystring.v", *key]],
            "requestParameters": {
                f"integration.request.header.{n}": it for n, it in mapped.items()
            },
        }
        return integration | more, {"parameters": [parameter("query", "v"), *declared]}

    def templated(templates):
        coding = {
            "method.response.header.Content-Encoding": "integration.response.header.Content-Encoding"
        }
        default = {
            "statusCode": "200",
            "responseTemplates": templates,
            "responseParameters": coding,
        }
        integration = passed | {"type": "http", "responses": {"default": default}}
        return method(integration, **{it: f"method.request.header.{it}" for it in FORWARDED})

    passed = {"type": "http_proxy", "httpMethod": "ANY", "uri": origin.url}
    names = dict.fromkeys(["tenant-id", "tenant_id", "X_Forwarded_Port"], "'acme'")
    return {
        "/proxy": {"GET": method(passed, **{"X-Tenant": "method.request.header.X-Team"})},
        "/any": {ANY: method(passed, **names)},
        "/own": {"GET": method(passed, "header.Authorization")},
        "/function": {"GET": method(proxy("origin"))},
        "/plain": {"GET": templated({})},
        "/template": {
            "GET": templated({"application/json": "$input.path('$.name')", "text/xml": "<a/>"})
        },
    }


class Api:
    def __init__(self, node, origin, api):
        self.node, self.origin, self.id = node, origin, api

    def resource(self, reply=None, path="/proxy"):
        """Returns a function that requests a URL that is not cached yet."""
        target, wanted = f"/prod{path}?v={next(numbers)}", {"X-Reply": json.dumps(reply or {})}
        self.origin.seen.clear()
        return lambda headers=None, verb="GET": send(
            self.node, self.id, f"{verb} {target}", wanted | (headers or {})
        )

    @property
    def calls(self):
        return len(self.origin.seen)


@pytest.fixture(scope="module")
def cache(node, origin):
    settings = [
        replace("/*/*/caching/requireAuthorizationForCacheControl", "false"),
        replace("/~1any/ANY/caching/enabled", "true"),
    ]
    binary = {"x-amazon-apigateway-binary-media-types": ["image/png"]}
    return Api(node, origin, cached(node, paths(origin), *settings, **binary)[1])


@pytest.fixture(scope="module")
def packer(node, origin):
    url = serve(node, paths(origin), **{"x-amazon-apigateway-minimum-compression-size": 10})
    return Api(node, origin, url("").split("/")[-2])


@pytest.mark.parametrize(
    ("path", "first", "reply", "status"),
    [
        ("/proxy", {"If-None-Match": ETAG}, {}, 304),
        ("/proxy", {"Range": "bytes=0-9"}, {}, 206),
        ("/proxy", {"Range": "bytes=9000-9001"}, {}, 416),
        ("/proxy", {"If-Match": '"0"'}, {}, 412),
        ("/proxy", GZIP, {":gzip": True, "Vary": "Accept-Encoding"}, 200),
        ("/proxy", GZIP, {":gzip": True}, 200),
        ("/plain", {"If-None-Match": ETAG}, {}, 200),
    ],
)
def test_a_plain_request_gets_the_whole_body_and_both_kinds_are_cached(
    cache, path, first, reply, status
):
    get = cache.resource(reply, path)
    assert [get(first).status, get(first).status] == [status] * 2
    assert [(it.status, it.body) for it in (get(), get(), get({"If-None-Match": '"0"'}))] == [
        (200, BODY)
    ] * 3
    assert cache.calls == 2


@pytest.mark.parametrize("path", ["/proxy", "/function"])
@pytest.mark.parametrize(
    ("reply", "second", "calls"),
    [
        ({"Set-Cookie": "id=$user", "Cache-Control": "private"}, "id=bob", 2),
        ({"Set-Cookie": "id=$user"}, "id=bob", 2),
        ({"Set-Cookie": "id=$user", "Cache-Control": "public"}, None, 1),
        ({"Set-Cookie": "AWSALB=$user"}, None, 1),
    ],
)
def test_no_caller_gets_the_cookie_of_another(cache, path, reply, second, calls):
    get = cache.resource(reply, path)
    assert get({"X-User": "ann"}).headers["Set-Cookie"].endswith("=ann")
    assert (get({"X-User": "bob"}).headers["Set-Cookie"], cache.calls) == (second, calls)


@pytest.mark.parametrize(
    ("path", "reply", "header", "calls"),
    [
        ("/proxy", {}, "Authorization", 1),
        ("/proxy", {"Vary": "Accept-Encoding"}, "Cookie", 1),
        ("/proxy", {"Vary": "Origin, accept-language"}, "Accept-Language", 2),
        ("/proxy", {"Vary": "X-Tenant"}, "X-Team", 2),
        ("/proxy", {"Access-Control-Allow-Origin": "https://a"}, "Origin", 2),
        ("/proxy", {"Vary": "*"}, "X-Other", 4),
        ("/proxy", {"Cache-Control": "private"}, "Authorization", 4),
        ("/own", {"Cache-Control": "private"}, "Authorization", 2),
        ("/own", {"Cache-Control": "private"}, "Cookie", 4),
        ("/proxy", {":status": 401}, "Authorization", 4),
        ("/plain", {":status": 401}, "Authorization", 4),
        ("/proxy", {":status": 422}, "X-Other", 4),
        ("/proxy", {":status": 302}, "Cookie", 4),
        ("/plain", {":status": 503}, "X-Other", 4),
        ("/proxy", {":status": 503}, "X-Other", 4),
        ("/proxy", {"Cache-Control": "no-store"}, "X-Other", 4),
        ("/proxy", {"Cache-Control": "max-age=60", "Age": "60"}, "X-Other", 4),
    ],
)
def test_the_calls_that_two_callers_cause(cache, path, reply, header, calls):
    get = cache.resource(reply, path)
    for value in "äöäö":
        get({header: value})
    assert cache.calls == calls


def test_a_similar_header_name_selects_its_own_variant(cache):
    get = cache.resource({"Vary": "X-User"})
    for headers in [{"X_User": "eve"}, {}, {"X-User": "eve"}, {"x-user": "eve"}]:
        get(headers)
    assert cache.calls == 3


def test_combined_misses_get_their_own_variants(cache, origin):
    get, users = cache.resource({"Vary": "X-User", "X-For": "$user"}), list("abc" * 4)
    origin.is_open.clear()
    with concurrent.futures.ThreadPoolExecutor(len(users)) as pool:
        responses = pool.map(lambda user: get({"X-User": user}), users)
        try:
            eventually(lambda: cache.calls)
        finally:
            origin.is_open.set()
        assert [it.headers["X-For"] for it in responses] == users
    assert cache.calls == 3


@pytest.mark.parametrize("condition", [{}, {"If-None-Match": ETAG}, {"X-Reply": '{"Vary": "*"}'}])
def test_an_invalidation_ends_all_variants(cache, condition):
    get = cache.resource({"Vary": "Cookie", "X-Edition": "$user"})
    editions = lambda now: [get({"Cookie": it, "X-User": now}).headers["X-Edition"] for it in "ab"]
    assert editions("1") == editions("2") == ["1", "1"]
    get({"Cache-Control": "max-age=0", **condition})
    assert editions("3") == ["3", "3"]


def test_the_cache_separates_what_the_gateway_itself_varies(cache):
    get = cache.resource(path="/any")
    assert {get(verb="HEAD").headers["Content-Length"] for _ in "ab"} == {str(len(BODY))}
    assert (get().body, cache.calls) == (BODY, 2)
    assert "Age" in get().headers
    get = cache.resource(path="/template")
    assert [get({"Accept": "text/xml"}).text, get().text] == ["<a/>", "café"]
    get = cache.resource(path="/function")
    assert [get({"Accept": "image/png"}).body, get().body] == [BODY, base64.b64encode(BODY)]


@pytest.mark.parametrize(
    ("headers", "reply", "body"),
    [
        ({"Range": "bytes=0-99"}, {}, BODY[:100]),
        ({}, {"Cache-Control": "public, no-transform"}, BODY),
        ({"Cache-Control": "no-transform"}, {}, BODY),
        ({}, {"Content-Digest": "sha-256=:AA==:"}, BODY),
        ({}, {":status": 205}, b""),
    ],
    ids=["range", "no-transform", "caller's no-transform", "digest", "205"],
)
def test_responses_that_are_not_compressed(packer, headers, reply, body):
    response = packer.resource(reply)(GZIP | headers)
    assert (response.headers["Content-Encoding"], response.body) == (None, body)


def test_a_compressed_response_is_a_variant(packer):
    get = packer.resource({"Vary": "Origin"}, "/any")
    plain, packed, head = get(), get(GZIP), get(GZIP, "HEAD")
    unchanged = get(GZIP | {"If-None-Match": packed.headers["ETag"]})
    assert (gzip.decompress(packed.body), unchanged.status) == (BODY, 304)
    responses = [plain, packed, head, unchanged]
    assert {it.headers["Vary"] for it in responses} == {"Origin, Accept-Encoding"}
    tag = f"W/{ETAG}"
    assert [it.headers["ETag"] for it in responses] == [ETAG, tag, tag, tag]
    assert (head.headers["Content-Encoding"], head.headers["Content-Length"]) == ("gzip", None)


def test_mappings_read_a_compressed_response(packer):
    response = packer.resource({":gzip": True}, "/template")(GZIP)
    assert (response.text, response.headers["Content-Encoding"]) == ("café", None)
    assert response.headers["Vary"] == "Accept"
    assert gzip.decompress(packer.resource({":gzip": True}, "/plain")(GZIP).body) == BODY


def test_a_304_gets_no_default_content_type(packer):
    response = packer.resource(path="/function")({"If-None-Match": ETAG})
    assert (response.status, response.headers["Content-Type"]) == (304, None)


def test_the_options_of_a_backends_connection_are_not_forwarded(packer):
    headers = packer.resource(
        {"Connection": "keep-alive, x-hop", "X-Hop": "1", "X-End": "2"}
    )().headers
    assert (headers["X-Hop"], headers["X-End"]) == (None, "2")


def test_extended_request_ids_are_safe_in_urls(packer):
    get = packer.resource(path="/missing")
    assert all(re.fullmatch(r"[\w-]{15}=", get().headers["x-amz-apigw-id"]) for _ in range(30))


def tenants(origin):
    return {name: it for name, it in origin.seen[-1]["headers"].items() if "tenant" in name}


def test_a_rest_mapping_removes_only_the_callers_similar_headers(packer, origin):
    packer.resource(path="/any")({"tenant.id": "other", "tenant_id": "other"})
    assert tenants(origin) == {"tenant-id": "acme", "tenant_id": "acme"}
    assert "x-forwarded-port" in origin.seen[-1]["headers"]


@pytest.mark.parametrize("action", ["overwrite", "append"])
def test_an_http_mapping_removes_only_the_callers_similar_headers(node, origin, action):
    mappings = {
        "RequestParameters": {f"{action}:header.tenant-id": "a", "overwrite:header.tenant_id": "b"},
        "ResponseParameters": {"200": {"overwrite:header.x-by": "gateway"}},
    }
    api = http_apis.HttpApi([node])
    api.route("GET /url", http_apis.url(origin.url, **mappings))
    api.route("GET /function", http_apis.function("origin", **mappings))
    sent = {"tenant.id": "other", "tenant-id": "other", "X-Reply": '{"x_by": "backend"}'}
    for request in ("GET /url", "GET /function"):
        headers = api.ask(request, sent).headers
        assert tenants(origin) == {"tenant-id": "a", "tenant_id": "b"}
        assert (headers["x-by"], headers["x_by"]) == ("gateway", "backend")


@pytest.mark.parametrize("control", ['private="x-user"', "max-age=0"])
def test_an_http_api_obeys_directives_with_arguments(node, origin, control):
    api = http_apis.HttpApi([node], CorsConfiguration={"AllowOrigins": ["*"]})
    api.route("$default", http_apis.url(origin.url))
    api.tag_stage({"turnpike:response-cache": "ttl=600"})
    reply = json.dumps({"Cache-Control": control, "X-User": "$user"})
    responses = [api.ask("GET /", {"X-Reply": reply, "X-User": it}).headers for it in "ab"]
    assert [(it["X-User"], it["Vary"]) for it in responses] == [("a", "origin"), ("b", "origin")]


def test_managed_rules_pass_a_list_of_ids(node, backend):
    api, _ = acl_rules.protected_api(
        [node], backend, {"sql": (acl_rules.managed("SQLi"), acl_rules.AS_IS)}
    )
    for value, status in [("4711||4712||4713", 200), ("4711||4712||1=1", 403)]:
        query = "ids=" + value.replace("|", "%7C").replace("=", "%3D")
        form = {"Content-Type": "application/x-www-form-urlencoded"}
        assert api.ask(f"GET /?{query}").status == status
        assert api.ask("POST /", form, query.encode()).status == status
        assert api.ask("POST /", {}, json.dumps({"ids": value}).encode()).status == status


def test_the_longest_run_of_slashes_does_not_overflow_the_stack(node, backend):
    """The HTML tokenizer calls itself for each slash, and a stack overflow cannot be caught."""
    api, acl = acl_rules.protected_api([node], backend, {})
    named, client = (
        {"Name": acl["Name"], "Id": acl["Id"], "Scope": "REGIONAL"},
        node.client("wafv2"),
    )
    xss = {"FieldToMatch": {"Body": {}}, "TextTransformations": [{"Priority": 0, "Type": "NONE"}]}
    client.update_web_acl(
        **named,
        LockToken=client.get_web_acl(**named)["LockToken"],
        DefaultAction=acl_rules.ALLOW,
        VisibilityConfig=acl_rules.visible("all"),
        AssociationConfig={"RequestBody": {"API_GATEWAY": {"DefaultSizeInspectionLimit": "KB_64"}}},
        Rules=acl_rules.listed({"xss": ({"XssMatchStatement": xss}, acl_rules.BLOCK)}),
    )
    assert api.ask("POST /", {}, b"a<x " + b"/" * 65_000 + b"oncopy=a()>").status == 403
