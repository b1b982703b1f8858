"""No spelling of a request reaches a protected handler without its guard.

Real frameworks decide which handler a spelling reaches. `TURNPIKE_SPELLING_SEED` selects others.
"""

import contextlib
import functools
import gzip
import http.client
import itertools
import json
import os
import random

import pytest

import http_apis
import lambda_api
from acl_rules import ALLOW, BLOCK, has, protect
from conftest import TOOLS, fetch, free_port, lambda_environment, nodes, serve
from identities import policy, statement
from integrations import parameter
from plans import COMPONENTS, KEYED
from server_processes import Server

FRAMEWORKS = {"flask": "", "fastapi": "", "express": "node", "tomcat": "libtomcat10-embed-java"}
GUARDED = ("/admin/users", "/reports/export", "/vault/{item}", "/getSecret")
ANY = "x-amazon-apigateway-any-method"
SEED, SPELLINGS = int(os.environ.get("TURNPIKE_SPELLING_SEED", "1")), 250
# What may stand for a slash, and what may follow a segment.
SLASHES = ("//", "%2F", "%2f", "%5C", "\\", "/./", "/%2e/", "/x/../", "/x/..;/", "/;a/", "%252F")
ENDINGS = (";", ";a=b", "%3Ba", ";a%2Fb", "%20", "%0A", "%09", "%00", ".", "%3F", "%23", "%C2%A0")
numbers = itertools.count()


def respelled(dice, path):
    """A path with one to three changes."""
    pieces = list(path.replace("{item}", "item"))
    for _ in range(dice.choice((1, 1, 1, 2, 2, 3))):
        at = dice.randrange(len(pieces))
        piece, choice = pieces[at], dice.random()
        if choice < 0.2:
            pieces.append(dice.choice(("/", *SLASHES, *ENDINGS, *ENDINGS[:3])))
        elif choice < 0.45:
            at = dice.choice([0, *(n for n, it in enumerate(pieces) if it == "/")])
            other = dice.choice((*SLASHES, *(f"{ending}/" for ending in ENDINGS)))
            pieces[at] = f"/{other}" if at == 0 else other
        elif len(piece) == 1 and at > 0:
            code = ord(dice.choice((piece, piece, piece.swapcase())))
            forms = (f"%{code:02x}", f"%{code:02X}", f"%25{code:02x}", piece.swapcase())
            pieces[at] = dice.choice(forms)
    return "".join(pieces)


@functools.cache
def requests():
    dice = random.Random(SEED)
    verbs = ("GET", "GET", "GET", "HEAD")
    made = {(dice.choice(verbs), respelled(dice, dice.choice(GUARDED))) for _ in range(SPELLINGS)}
    return sorted(made)


def ask(address, verb, path, host=None):
    """Returns the status, and whether a protected handler has run."""
    connection = http.client.HTTPConnection(address, timeout=30)
    with contextlib.closing(connection):
        connection.request(verb, path, headers={"Host": host or address})
        response = connection.getresponse()
        return response.status, "X-Secret" in response.headers


@pytest.fixture(scope="module", params=FRAMEWORKS)
def framework(request):
    """The address of an application."""
    if (tool := FRAMEWORKS[request.param]) and not (TOOLS / tool / "installed").exists():
        pytest.skip(f"run tests/fetch-tools {tool}")
    server = Server(f"guarded-{request.param}", "127.0.0.1", free_port()).start()
    try:
        server.wait_ready()
        yield f"127.0.0.1:{server.port}"
    finally:
        server.kill()


def proxied(backend, path, verb=ANY, **method):
    """An operation that passes its requests to the same path of a backend."""
    names = [part.strip("{+}") for part in path.split("/") if part.startswith("{")]
    integration = {
        "type": "http_proxy",
        "httpMethod": "ANY",
        "uri": f"http://{backend}{path.replace('+', '')}",
        "requestParameters": {
            f"integration.request.path.{name}": f"method.request.path.{name}" for name in names
        },
    }
    return {verb: (integration, {"parameters": [parameter("path", it) for it in names], **method})}


def rest_api(node, backend, paths=None, **more):
    """Returns the ID of an API that has an open proxy beside these paths."""
    every = {"/{proxy+}": proxied(backend, "/{proxy+}"), **(paths or {})}
    return serve(node, every, components=COMPONENTS, **more)("").split("/")[-2]


def at_stage(api):
    return f"{api}.execute-api.us-east-1.amazonaws.com", "/prod"


def by_methods(node, backend):
    paths = {path: proxied(backend, path, "GET", **KEYED) for path in GUARDED}
    return at_stage(
        rest_api(node, backend, paths | {"/reports/{id}": proxied(backend, "/reports/{id}")})
    )


def with_policy(node, backend, *statements):
    api = rest_api(node, backend)
    every = [it | {"Principal": "*"} for it in statements]
    change = {"op": "replace", "path": "/policy", "value": policy(*every)}
    node.client().update_rest_api(restApiId=api, patchOperations=[change])
    node.client().create_deployment(restApiId=api, stageName="prod")
    return at_stage(api)


def by_denial(node, backend):
    denied = [f"execute-api:/prod/*{path.replace('{item}', '*')}" for path in GUARDED]
    allowed = statement("execute-api:Invoke", "execute-api:/*")
    return with_policy(node, backend, allowed, statement("execute-api:Invoke", denied, "Deny"))


def by_permission(node, backend):
    paths = ("health", "*=b", "admin/users/*", "getSecret/*")
    allowed = [f"execute-api:/prod/*/{path}" for path in paths]
    return with_policy(node, backend, statement("execute-api:Invoke", allowed))


def by_routes(node, backend, fallback="ANY /{proxy+}"):
    api = http_apis.HttpApi([node])
    api.route(
        fallback, http_apis.url(f"http://{backend}" + ("/{proxy}" if "{" in fallback else ""))
    )
    for path in GUARDED:
        target = http_apis.url(f"http://{backend}{path}")
        api.route(f"GET {path}", target, AuthorizationType="AWS_IAM")
    return api.host, ""


def by_default_route(node, backend):
    return by_routes(node, backend, "$default")


def beside_head(node, backend):
    paths = {path: proxied(backend, path, "GET", **KEYED) for path in GUARDED}
    both = proxied(backend, "/{proxy+}", "GET") | proxied(backend, "/{proxy+}", "HEAD")
    return at_stage(rest_api(node, backend, paths | {"/{proxy+}": both}))


def by_web_acl(node, backend):
    api = rest_api(node, backend)
    rules = {
        f"r{number}": (has("UriPath", f"/prod{path}", "EXACTLY"), BLOCK)
        for number, path in enumerate(it for it in GUARDED if "{" not in it)
    }
    rules["vault"] = (has("UriPath", "/prod/vault/", "STARTS_WITH"), BLOCK)
    protect(node, f"/restapis/{api}/stages/prod", rules)
    return at_stage(api)


def domain(node, mappings):
    client, name = node.client(), f"spellings-{next(numbers)}.example.com"
    certificate = "arn:aws:acm:us-east-1:000000000000:certificate/none"
    client.create_domain_name(domainName=name, certificateArn=certificate)
    for base, api in mappings.items():
        client.create_base_path_mapping(domainName=name, basePath=base, restApiId=api, stage="prod")
    return name


def by_base_paths(node, backend):
    paths = {path: proxied(backend, path, **KEYED) for path in ("/", "/{proxy+}")}
    closed = rest_api(node, backend, paths)
    bases = {path.split("/")[1]: closed for path in GUARDED}
    return domain(node, {"(none)": rest_api(node, backend), **bases}), ""


GUARDS = (
    by_methods,
    beside_head,
    by_denial,
    by_permission,
    by_routes,
    by_default_route,
    by_web_acl,
    by_base_paths,
)


@pytest.mark.parametrize("guard", GUARDS)
def test_no_spelling_reaches_a_protected_handler(one, framework, guard):
    (host, stage), gateway = guard(one, framework), one.address("gateway")
    assert ask(gateway, "GET", f"{stage}/health", host) == (200, False)
    leaks = [it for it in requests() if ask(gateway, it[0], stage + it[1], host)[1]]
    assert leaks == []


def test_an_api_without_ambiguity_forwards_every_spelling(one, framework):
    (host, stage), gateway = at_stage(rest_api(one, framework)), one.address("gateway")
    reached = [it for it in requests() if ask(framework, *it)[1]]
    assert len(reached) > SPELLINGS / 20
    # These are rejected for every API, because they could lead out of a folder.
    always = ("\\", "/./", "/%2e/", "/..", "%00", "/.%", "%2f.", "%2F.", "%5C.")
    for verb, path in reached:
        if not any(it in path for it in always) and not path.endswith("/."):
            assert ask(gateway, verb, stage + path, host) == (200, True), path


@pytest.mark.parametrize("guard", [by_methods, by_denial, by_web_acl, by_base_paths])
def test_other_paths_of_a_protected_api_arrive_unchanged(one, backend, guard):
    host, stage = guard(one, backend)
    for path in ("/files/a%2Fb", "/Files/a;v=1/b", "/files//a%20b", "/admins/%75sers", "/%2561"):
        seen = fetch(f"http://{one.address('gateway')}{stage}{path}", headers={"Host": host})
        assert seen.json()["path"] == path


def test_open_methods_beside_a_protected_proxy_stay_open(one, backend):
    paths = {path: proxied(backend, path) for path in ("/login", "/pets/{id}")}
    paths["/health"] = proxied(backend, "/health", "HEAD")
    paths["/{proxy+}"] = proxied(backend, "/{proxy+}", **KEYED)
    host, stage = at_stage(rest_api(one, backend, paths))
    for request in ("GET /login/", "OPTIONS /login/", "GET /pets/A%20b/", "HEAD /health"):
        verb, path = request.split()
        assert ask(one.address("gateway"), verb, stage + path, host)[0] == 200, request


def test_only_the_checked_spelling_of_a_credential_reaches_the_backend(
    backend, functions, tmp_path
):
    allowed = json.loads(policy(statement("execute-api:Invoke", "*")))
    name = http_apis.played(
        functions, lambda event: {"principalId": "a", "policyDocument": allowed}
    )
    authorizer = {
        "type": "request",
        "authorizerUri": lambda_api.uri(name),
        "identitySource": "method.request.header.X-Tenant,method.request.header.x_api_key",
    }
    scheme = {
        "type": "apiKey",
        "name": "Unused",
        "in": "header",
        "x-amazon-apigateway-authtype": "custom",
        "x-amazon-apigateway-authorizer": authorizer,
    }
    paths = {"/echo": proxied(backend, "/echo", "GET", security=[{"own": []}])}
    with nodes(tmp_path, 1, lambda _: {"environment": lambda_environment(functions)}) as (node,):
        url = serve(node, paths, components={"securitySchemes": {"own": scheme}})("/echo")
        sent = {"X-Tenant": "mine", "X_Tenant": "other", "x_api_key": "mine", "X-Api-Key": "other"}
        seen = fetch(url, headers=sent).json()["headers"].values()
        assert [it for it in seen if it in (["mine"], ["other"])] == [["mine"], ["mine"]]


def test_a_web_acl_reads_a_request_as_its_backend_does(one, backend):
    api = rest_api(one, backend)
    name = domain(one, {"v1": api})
    rules = {
        "assets": (has("UriPath", ".css", "ENDS_WITH"), ALLOW),
        "path": (has("UriPath", "/v1/admin", "STARTS_WITH"), BLOCK),
        "argument": (has("SingleQueryArgument", "root", Name="user name"), BLOCK),
        "header": (has("SingleHeader", "root", Name="x-role"), BLOCK),
    }
    protect(one, f"/restapis/{api}/stages/prod", rules)
    for path, headers, status in [
        ("/v1/admin/a.css", {}, 200),
        ("/v1/admin;.css", {}, 403),
        ("/%761/admin", {}, 403),
        ("/v1/a?user+name=root", {}, 403),
        ("/v1/a", {"X_Role": "root"}, 403),
        ("/v1/a", {"X_Role": "guest"}, 200),
    ]:
        url = f"http://{one.address('gateway')}{path}"
        assert fetch(url, headers={"Host": name, **headers}).status == status, (path, headers)


def test_a_compressed_body_that_is_not_inspected_is_oversize(one, backend):
    api = http_apis.HttpApi([one])
    api.route("$default", http_apis.url(f"http://{backend}"))
    rule = (has("Body", "evil", OversizeHandling="MATCH"), BLOCK)
    protect(one, f"/apis/{api.id}/stages/$default", {"body": rule})
    for codings, body, status in [
        (["identity"], b"good", 200),
        (["gzip"], gzip.compress(b"evil" * 100), 403),
        (["br", "identity"], b"packed", 403),
    ]:
        headers = [("Content-Encoding", coding) for coding in codings]
        assert api.ask("POST /", headers, body).status == status


def test_trusted_headers_cannot_be_forged_in_another_spelling(one, backend):
    integration, method = proxied(backend, "/echo")[ANY]
    integration["requestParameters"] = {"integration.request.header.X-User": "'guest'"}
    rest = serve(one, {"/echo": {"GET": (integration, method)}})("/echo")
    api = http_apis.HttpApi([one])
    mapped = {"overwrite:header.X-User": "guest"}
    api.route("$default", http_apis.url(f"http://{backend}", RequestParameters=mapped))
    forged = ("X_Turnpike_Mirror", "x.turnpike-mirror", "X_Forwarded_For", "X_User")
    headers = dict.fromkeys((*forged, "X_Other"), "forged")
    for seen in (fetch(rest, headers=headers), api.ask("GET /", headers)):
        arrived = [name for name, values in seen.json()["headers"].items() if "forged" in values]
        assert [name.lower() for name in arrived] == ["x_other"]
