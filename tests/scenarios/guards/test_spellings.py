"""No spelling of a request reaches a protected handler without its guard, and others are served.

Real frameworks decide which handler a spelling reaches. `TURNPIKE_SPELLING_SEED` selects others.
"""

import contextlib
import functools
import http.client
import itertools
import json
import os
import random
import shutil
import socket

import pytest

import http2
import http_apis
import lambda_api
from acl_rules import ALLOW, BLOCK, has, matching, protect
from conftest import TOOLS, fetch, free_port, lambda_environment, nodes, serve
from identities import policy, statement
from path_guards import ANY, LITERAL, api_arn, deploy_policy, proxied
from plans import COMPONENTS, KEYED
from server_processes import Server

FRAMEWORKS = {"flask": "", "fastapi": "", "express": "node", "tomcat": "libtomcat10-embed-java"}
GUARDED = ("/admin/users", "/reports/export", "/vault/{item}", "/getSecret")
OPEN = ("/admin/user", "/reports/7", "/vaults/{item}", "/getSecrets")
# Another backend, which no request should reach.
ELSEWHERE = "127.0.0.1:1"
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
def requests(paths=GUARDED, count=SPELLINGS):
    dice = random.Random(SEED)
    verbs = ("GET", "GET", "GET", "HEAD")
    made = {(dice.choice(verbs), respelled(dice, dice.choice(paths))) for _ in range(count)}
    return sorted(made)


def ask(address, verb, path, host=None, fields=()):
    """Returns the status, and whether a protected handler has run."""
    connection = http.client.HTTPConnection(address, timeout=30)
    with contextlib.closing(connection):
        connection.request(verb, path, headers={"Host": host or address, **dict(fields)})
        response = connection.getresponse()
        return response.status, "X-Secret" in response.headers


@functools.cache
def reaching(framework):
    """The requests for which an application runs a protected handler."""
    return [it for it in requests() if ask(framework, *it)[1]]


class PlainSocket(socket.socket):
    """A connection that speaks HTTP/2 by prior knowledge."""

    def selected_alpn_protocol(self):
        return "h2"


@pytest.fixture
def ask2(one):
    """Like `ask`, but over HTTP/2."""
    with PlainSocket() as connection:
        address, port = one.address("gateway").split(":")
        connection.settimeout(30)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        connection.connect((address, int(port)))
        client = http2.Client(connection)

        def ask(verb, path, host, fields=()):
            answer = client.ask(path, *fields, method=verb, host=host)
            assert client.is_open
            return answer.status, "x-secret" in dict(answer.fields)

        yield ask


@pytest.fixture(scope="module", params=FRAMEWORKS)
def framework(request):
    """The address of an application."""
    if (tool := FRAMEWORKS[request.param]) and not (TOOLS / tool / "installed").exists():
        pytest.skip(f"run tests/fetch-tools {tool}")
    if request.param == "tomcat" and not shutil.which("java"):
        pytest.skip("run tests/fetch-tools java")
    server = Server(f"guarded-{request.param}", "127.0.0.1", free_port()).start()
    try:
        server.wait_ready()
        yield f"127.0.0.1:{server.port}"
    finally:
        server.kill()


def rest_api(node, backend, paths=None, **more):
    """Returns the ID of an API that has an open proxy beside these paths."""
    every = {"/{proxy+}": proxied(backend, "/{proxy+}"), **(paths or {})}
    return serve(node, every, components=COMPONENTS, **more)("").split("/")[-2]


def at_stage(api):
    return f"{api}.execute-api.us-east-1.amazonaws.com", "/prod"


def by_methods(node, backend, protected=None):
    paths = {path: proxied(protected or backend, path, "GET", **KEYED) for path in GUARDED}
    return at_stage(
        rest_api(node, backend, paths | {"/reports/{id}": proxied(backend, "/reports/{id}")})
    )


def with_policy(node, backend, *statements):
    api = rest_api(node, backend)
    deploy_policy(node, api, *statements)
    return at_stage(api)


def by_denial(node, backend):
    denied = [f"execute-api:/prod/*{path.replace('{item}', '*')}" for path in GUARDED]
    allowed = statement("execute-api:Invoke", "execute-api:/*")
    return with_policy(node, backend, allowed, statement("execute-api:Invoke", denied, "Deny"))


def by_permission(node, backend):
    paths = ("health", "*=b", "admin/users/*", "getSecret/*")
    allowed = [f"execute-api:/prod/*/{path}" for path in paths]
    return with_policy(node, backend, statement("execute-api:Invoke", allowed))


def by_routes(node, backend, fallback="ANY /{proxy+}", protected=None):
    api = http_apis.HttpApi([node])
    api.route(
        fallback, http_apis.url(f"http://{backend}" + ("/{proxy}" if "{" in fallback else ""))
    )
    for path in GUARDED:
        target = http_apis.url(f"http://{protected or backend}{path}")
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


def by_allowed_patterns(node, backend):
    api = rest_api(node, backend)
    patterns = ("^/prod/(health|open/|static/)", "^/prod/(admin/users|getSecret)/.+", "^/$|=b$")
    rules = {f"r{at}": (matching("UriPath", it), ALLOW) for at, it in enumerate(patterns)}
    protect(node, f"/restapis/{api}/stages/prod", rules, BLOCK)
    return at_stage(api)


def behind_another_backend(node, backend):
    """The most specific method for each protected handler leads elsewhere."""
    paths = {
        it: proxied(ELSEWHERE, it, "GET", **KEYED) | proxied(backend, it, **KEYED) for it in GUARDED
    }
    return at_stage(rest_api(node, backend, paths))


def domain(node, mappings):
    client, name = node.client(), f"spellings-{next(numbers)}.example.com"
    certificate = "arn:aws:acm:us-east-1:000000000000:certificate/none"
    client.create_domain_name(domainName=name, certificateArn=certificate)
    for base, api in mappings.items():
        client.create_base_path_mapping(domainName=name, basePath=base, restApiId=api, stage="prod")
    return name


def by_base_paths(node, backend, protected=None):
    paths = {path: proxied(protected or backend, path, **KEYED) for path in ("/", "/{proxy+}")}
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
def test_no_spelling_reaches_a_protected_handler(one, ask2, framework, guard):
    (host, stage), gateway = guard(one, framework), one.address("gateway")
    assert ask(gateway, "GET", f"{stage}/health", host) == (200, False)
    leaks = [it for it in requests() if ask(gateway, it[0], stage + it[1], host)[1]]
    assert leaks == []
    assert ask2("GET", f"{stage}/health", host) == (200, False)
    assert [it for it in reaching(framework) if ask2(it[0], stage + it[1], host)[1]] == []


@pytest.mark.parametrize("guard", [by_allowed_patterns, behind_another_backend])
def test_no_exception_lets_a_spelling_through(one, ask2, framework, guard):
    host, stage = guard(one, framework)
    assert ask2("GET", f"{stage}/health", host) == (200, False)
    assert [it for it in reaching(framework) if ask2(it[0], stage + it[1], host)[1]] == []


@pytest.fixture(scope="module")
def servable(one, backend):
    """Returns the spellings of some paths that an API without guards serves."""
    (host, stage), gateway = at_stage(rest_api(one, backend)), one.address("gateway")

    @functools.cache
    def spellings(paths):
        every = requests(paths, SPELLINGS // 4)
        served = [it for it in every if ask(gateway, "HEAD", stage + it[1], host)[0] == 200]
        assert len(served) > len(every) / 2
        return served

    return spellings


def rejected(one, ask2, place, spellings):
    """The status of each request that is not served. Both protocols must agree."""
    (host, stage), statuses = place, {}
    for verb, path in spellings:
        statuses[verb, path] = ask(one.address("gateway"), verb, stage + path, host)[0]
        assert ask2(verb, stage + path, host)[0] == statuses[verb, path], (verb, path)
    return {request: status for request, status in statuses.items() if status != 200}


def is_guarded_as_sent(path):
    """Whether a guard may apply by AWS's matching, in which a policy's `*` spans segments."""
    return path.removesuffix("/").endswith(GUARDED) or "/vault/" in path


@pytest.mark.parametrize("guard", [by_methods, by_denial, by_default_route, by_web_acl])
def test_every_spelling_of_an_open_path_is_served(one, ask2, backend, servable, guard):
    assert rejected(one, ask2, guard(one, backend), servable(OPEN)) == {}


@pytest.mark.parametrize("guard", [by_methods, by_routes, by_base_paths])
def test_no_spelling_is_ambiguous_if_it_goes_to_another_backend(
    one, ask2, backend, servable, guard
):
    spellings = servable(GUARDED)
    found = rejected(one, ask2, guard(one, backend, protected=ELSEWHERE), spellings)
    # Only the requests that are routed to a protected method are rejected, for lack of credentials.
    assert set(found.values()) == {403} and len(found) < len(spellings)


@pytest.mark.parametrize("guard", [by_methods, by_denial, by_web_acl])
def test_every_other_spelling_is_served_if_paths_are_literal(one, ask2, backend, servable, guard):
    place = guard(one, backend)
    one.client().tag_resource(resourceArn=api_arn(place[0].split(".")[0]), tags=LITERAL)
    others = [it for it in servable(GUARDED) if not is_guarded_as_sent(it[1])]
    exact = [("GET", it.replace("{item}", "item")) for it in GUARDED]
    assert rejected(one, ask2, place, others + exact) == dict.fromkeys(exact, 403)


def test_base_paths_follow_the_tag_of_the_api_that_gets_the_request(one, ask2, backend):
    (name, _), client = by_base_paths(one, backend), one.client()
    for base, status in [("admin", 400), ("(none)", 200)]:
        api = client.get_base_path_mapping(domainName=name, basePath=base)["restApiId"]
        client.tag_resource(resourceArn=api_arn(api), tags=LITERAL)
        assert ask2("GET", "/Admin/users", name)[0] == status


def test_no_spelling_of_a_header_gets_past_a_guard(one, ask2, backend):
    api = rest_api(one, backend, {"/a": proxied(backend, "/a", "DELETE", **KEYED)})
    (host, stage), name = at_stage(api), domain(one, {"prod": api})
    denials = [
        statement("*", "*", "Deny", Condition={"StringEquals": {key: "admin"}})
        for key in ("aws:UserAgent", "aws:Referer")
    ]
    deploy_policy(one, api, statement("*"), *denials)
    values = {"MatchScope": "VALUE", "OversizeHandling": "MATCH"}
    rules = {
        "x-exact": has("SingleHeader", "admin", "EXACTLY", Name="x-exact"),
        "x-start": has("SingleHeader", "admin", "STARTS_WITH", Name="x-start"),
        "x-end": has("SingleHeader", "admin", "ENDS_WITH", Name="x-end"),
        "x-pattern": matching("SingleHeader", "^admin$", Name="x-pattern"),
        "x-any": has(
            "Headers", "admin", "EXACTLY", MatchPattern={"IncludedHeaders": ["x-any"]}, **values
        ),
    }
    guarded = {it.replace("-", mark): "admin" for it in rules for mark in "-_"}
    guarded |= {"user-agent": "admin", "referer": "admin", "cookie": "role=admin"}
    guarded["x-http-method-override"] = "DELETE"
    rules["cookie"] = has("Cookies", "admin", "EXACTLY", MatchPattern={"All": {}}, **values)
    rules["host"] = has("SingleHeader", name, "EXACTLY", Name="host")
    protect(one, f"/restapis/{api}/stages/prod", {it: (rules[it], BLOCK) for it in rules})
    # The statement about literal paths says nothing about headers.
    one.client().tag_resource(resourceArn=api_arn(api), tags=LITERAL)
    for send in (functools.partial(ask, one.address("gateway")), ask2):
        status = lambda *fields, host=host, send=send: send("HEAD", f"{stage}/a", host, fields)[0]
        spelled = [
            (it, form % guarded[it]) for it in guarded for form in ("%s", " %s", "%s\t", "\t %s  ")
        ]
        assert [it for it in spelled if status(it) != 403] == []
        assert [it for it in guarded if status((it, " HEAD ")) != 200] == []
        assert status(host=name) == 403
    for first, second in [("cookie", "cookie"), ("x-exact", "x-exact"), ("x-exact", "x_exact")]:
        fields = [(first, "a=b "), (second, f" {guarded[second]} ")]
        assert ask2("GET", f"{stage}/a", host, fields)[0] == 403, fields
    assert ask2("GET", f"{stage}/a", name, [("host", host)])[0] != 200


def test_an_api_without_ambiguity_forwards_every_spelling(one, framework):
    (host, stage), gateway = at_stage(rest_api(one, framework)), one.address("gateway")
    reached = reaching(framework)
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
