"""APIs, policies, web ACLs and the requests of honest callers, generated from a seed."""

import dataclasses
import gzip
import json
import random
import re
import urllib.parse
from collections.abc import Iterator

import acl_rules
import http_apis
import lambda_api
from conftest import Node, replace
from integrations import mock, parameter
from signatures import SCHEMES

STAGE = "s"
WORDS = ["orders", "users", "dropoffs", "links"]
SHAPES = ["/W", "/W/{id}", "/W/{id}", "/W/me", "/W/{id}/{part}", "/W/{proxy+}", "/{proxy+}"]
#: Values of path parameters that real applications use.
VALUES = [
    *("7", "42", "aB3x", "Ab3X", "ME", "v1.2", "a+b", "7;v=2", "urn:a:1", "50%25"),
    *("ann%40example.com", "caf%C3%A9", "a%20b.pdf", "@scope%2Fname", "q83v%2FEjRWeA%3D"),
]
QUERIES = ["", "", "&q=red+shoes", "&q=a&q=b", "&q=caf%C3%A9", "&q=", "&a+b=1", "&ids=1,2"]
HEADERS = [
    *[{}] * 4,
    *[{"Accept-Encoding": "gzip"}] * 3,
    {"If-None-Match": '"1"'},
    {"Range": "bytes=0-199", "Accept-Encoding": "gzip"},
    {"Accept": "application/xml"},
    {"Origin": "https://shop.example"},
    {"Cookie": "theme=dark", "Cache-Control": "max-age=0"},
    {"tenant-id": "own", "X_Request_Source": "app"},
]
#: What the backend adds to its response; see `origins`.
REPLIES = [
    *[{}] * 5,
    *({":status": status} for status in (201, 204, 404, 429, 503)),
    {":status": 302, "Location": "/next"},
    {":gzip": True, "Vary": "Accept-Encoding"},
    {"Set-Cookie": "id=1"},
    {"x_served_by": "a"},
    *({"Cache-Control": it} for it in ("private", "no-store", "max-age=900", "no-transform")),
]
TEMPLATES = [
    {},
    {"application/json": ""},
    {"application/json": '{"n": $input.json(\'$.name\'), "q": "$input.params(\'q\')"}'},
    {"application/json": "$input.body", "application/xml": "<p>$context.path</p>"},
]
#: `W` stands for the API's word. An `allow` rule belongs to a web ACL that blocks by default.
RULES = [
    *("allow REGEX ^/s/(W|help)/", "allow REGEX ^/s/W/.*", "allow STARTS_WITH /s/W/"),
    *("block CONTAINS DROP", "block REGEX [^A-Za-z0-9/._%-]", "block ENDS_WITH /me"),
    *("block EXACTLY /s/W/aB3x", "block BODY password", "block QUERY shoes"),
]
GRANTS = ["*", "*/W/*", "GET/W/*", "*/W*"]
DENIALS = ["GET/W/aB3x", "*/W/me", "POST/*"]
METHODS = {"ANY": ["GET", "GET", "GET", "POST", "HEAD", "OPTIONS"]}


@dataclasses.dataclass
class Route:
    verb: str
    path: str
    #: `open`, `key`, `iam` or `token`.
    protection: str
    #: `proxy` (forwards the path), `query` (does not), `function`, `template` or `mock`.
    integration: str
    backend: int
    mapped: list[str]
    templates: dict[str, str]

    def __str__(self) -> str:
        return f"{self.verb} {self.path} {self.protection} {self.integration} {self.backend}"

    @property
    def parameters(self) -> list[str]:
        return re.findall(r"{(\w+)", self.path)

    def url(self, backends: list[str]) -> str:
        path = self.path.replace("+", "") if self.integration == "proxy" else "/search"
        return backends[self.backend] + path.replace("$default", "")

    @property
    def function(self) -> str:
        return re.sub(r"\W", "-", self.verb + self.path)


@dataclasses.dataclass
class Request:
    verb: str
    target: str
    headers: dict[str, str]
    body: bytes | None
    #: The kind of protection that the caller can pass.
    credential: str
    #: The headers of the earlier requests for the same cache entry.
    earlier: list[dict[str, str]]


class GeneratedApi:
    def __init__(self, seed: int) -> None:
        self.seed, self.dice = seed, random.Random(seed)
        self.kind = self.dice.choice(["rest", "rest", "http"])
        self.word = self.dice.choice(WORDS)
        is_rest = self.kind == "rest"
        self.cache = self.dice.random() < 0.35
        self.compression = is_rest and self.dice.random() < 0.35
        self.cors = self.maybe(0 if is_rest else 0.6, ["*", "https://shop.example"])
        self.rule = self.maybe(0.4, RULES)
        self.grant = self.maybe(0.3 if is_rest else 0, GRANTS)
        self.denial = self.maybe(0.7 if self.grant else 0, DENIALS)
        shapes = self.dice.sample(SHAPES + ([] if is_rest else ["$default"] * 3), 4)
        # A resource can have only one variable child.
        if any("{id}" in it for it in shapes):
            shapes = [it for it in shapes if it != "/W/{proxy+}"]
        self.routes = [self.route(it.replace("W", self.word)) for it in sorted(set(shapes))]
        self.requests = [it for number in range(24) for it in self.visit(number)]

    def maybe(self, probability: float, choices: list[str]) -> str:
        text = re.sub(r"\bW\b", self.word, self.dice.choice(choices))
        return text if self.dice.random() < probability else ""

    def route(self, path: str) -> Route:
        pick, is_rest = self.dice.choice, self.kind == "rest"
        return Route(
            "ANY" if path.endswith(("+}", "$default")) else pick(["GET", "GET", "ANY", "POST"]),
            path,
            pick(["open"] * 4 + (["iam", "key", "token"] if is_rest else ["iam", "iam"])),
            pick(["proxy", "proxy", "query", "function"] + ["template", "mock"] * is_rest),
            pick([0, 0, 1]),
            pick([[], [], ["tenant-id"], ["tenant-id", "tenant_id"]]),
            pick(TEMPLATES),
        )

    def exposes(self, request: Request, backend: int, path: str) -> bool:
        """Whether a lenient backend gives a path to a protected route that it does not match."""
        read = re.sub(";[^/]*", "", urllib.parse.unquote(path)).lower().rstrip("/")
        verbs = ("ANY", request.verb.replace("HEAD", "GET"))
        pattern = lambda it: re.sub(
            r"{\w+}", "[^/]+", re.sub(r"{proxy\+}|\$default", ".+", it.path)
        )
        routes = [it for it in self.routes if it.verb in verbs and re.fullmatch(pattern(it), read)]
        # Words sort before variables, so the first route is the most specific one.
        routes.sort(key=lambda it: it.path.replace("$", "~"))
        return not path.startswith("/search") and any(
            (it.integration, it.backend) == ("proxy", backend)
            and it.protection != "open"
            and not (it.verb in ("ANY", request.verb) and re.fullmatch(pattern(it), path))
            for it in routes[:1]
        )

    def visit(self, number: int) -> Iterator[Request]:
        """Requests for one URL. `v` is in the cache key, so visits do not affect each other."""
        pick, route = self.dice.choice, self.dice.choice(self.routes)
        rest = pick([self.word, f"{self.word}/{{id}}", "help/{id}"])
        path = route.path.replace("$default", "/{proxy+}").replace("{proxy+}", rest)
        path = re.sub(r"{\w+}", lambda _: pick(VALUES), path) + pick(["", "", "", "/"])
        verb, body = pick(METHODS.get(route.verb, [route.verb])), None
        common = {"User-Agent": "shop/1.0", "X-Reply": json.dumps(pick(REPLIES))}
        credential = route.protection if self.dice.random() < 0.85 else "open"
        if credential == "key":
            common["X-Api-Key"] = "$key"
        if credential == "token":
            common["Authorization"] = self.maybe(1, GRANTS)
        if verb == "OPTIONS":
            common |= {"Origin": "https://shop.example", "Access-Control-Request-Method": "GET"}
        if verb == "POST":
            common["Content-Type"], body = "application/json", b'{"name": "O\'Brien"}'
            if self.dice.random() < 0.3:
                common["Content-Encoding"], body = "gzip", gzip.compress(body, mtime=0)
        # botocore signs a URL's query as it is written, so that must be the canonical form.
        query = "&q=a%20b" if credential == "iam" else pick(QUERIES)
        target = f"/{STAGE}{path}?v={number}{query}"
        own = [pick(HEADERS) for _ in range(2 if self.cache and verb == "GET" else 1)]
        for at, headers in enumerate(own):
            yield Request(verb, target, common | headers, body, credential, own[:at])


def key_of(api: str) -> str:
    return f"the-key-of-the-api-{api}"


class Deployer:
    """Creates generated APIs with calls that every compared release has."""

    def __init__(self, node: Node, backends: list[str]) -> None:
        self.node, self.backends = node, backends
        self.v1, self.v2 = node.client(), node.client("apigatewayv2")

    def deploy(self, api: GeneratedApi) -> str:
        made = self.rest_api(api) if api.kind == "rest" else self.http_api(api)
        if api.rule:
            action, test, text = api.rule.split()
            statement = {
                "REGEX": acl_rules.matching("UriPath", text),
                "BODY": acl_rules.has("Body", text, OversizeHandling="MATCH"),
                "QUERY": acl_rules.has("QueryString", text),
            }.get(test, acl_rules.has("UriPath", text, test))
            actions = [acl_rules.ALLOW, acl_rules.BLOCK]
            own, default = actions if action == "allow" else reversed(actions)
            stage = f"/{'restapis' if api.kind == 'rest' else 'apis'}/{made}/stages/{STAGE}"
            acl_rules.protect(self.node, stage, {"rule": (statement, own)}, default)
        return made

    def rest_api(self, api: GeneratedApi) -> str:
        authorizer = {"type": "token", "authorizerUri": lambda_api.uri("authorizer")}
        token = {
            "x-amazon-apigateway-authtype": "custom",
            "x-amazon-apigateway-authorizer": authorizer,
        }
        key = {"type": "apiKey", "name": "x-api-key", "in": "header"}
        schemes = {"iam": SCHEMES["sigv4"], "token": SCHEMES["sigv4"] | token, "key": key}
        document = {
            "openapi": "3.0.1",
            "info": {"title": "generated", "version": "1"},
            "components": {"securitySchemes": schemes},
            "paths": {route.path: self.rest_method(route) for route in api.routes},
        }
        if api.compression:
            document["x-amazon-apigateway-minimum-compression-size"] = 100
        if api.grant:
            everyone = {"Principal": "*", "Action": "execute-api:Invoke"}
            statements = [
                everyone | {"Effect": effect, "Resource": f"execute-api:/{STAGE}/{resource}"}
                for effect, resource in [("Allow", api.grant), ("Deny", api.denial)]
                if resource
            ]
            document["x-amazon-apigateway-policy"] = {
                "Version": "2012-10-17",
                "Statement": statements,
            }
        made = self.v1.import_rest_api(body=json.dumps(document), failOnWarnings=True)["id"]
        stage = {"restApiId": made, "stageName": STAGE}
        self.v1.create_deployment(**stage, cacheClusterEnabled=api.cache)
        if api.cache:
            self.v1.update_stage(**stage, patchOperations=replace("/*/*/caching/enabled", "true"))
        if any(route.protection == "key" for route in api.routes):
            plan = self.v1.create_usage_plan(name=made, apiStages=[{"apiId": made, "stage": STAGE}])
            key = self.v1.create_api_key(enabled=True, value=key_of(made))
            self.v1.create_usage_plan_key(
                usagePlanId=plan["id"], keyId=key["id"], keyType="API_KEY"
            )
        return made

    def rest_method(self, route: Route) -> dict:
        place = "path" if route.integration == "proxy" else "querystring"
        mappings = {f"{place}.{it}": f"method.request.path.{it}" for it in route.parameters}
        mappings |= {f"header.{it}": "'acme'" for it in route.mapped}
        forwarded = ["X-Reply", "Accept-Encoding"] if route.integration == "template" else []
        mappings |= {f"header.{it}": f"method.request.header.{it}" for it in forwarded}
        call = {
            "httpMethod": route.verb,
            "uri": route.url(self.backends),
            "requestParameters": {
                f"integration.request.{name}": it for name, it in mappings.items()
            },
        }
        responses = {"default": {"statusCode": "200", "responseTemplates": route.templates}}
        templates = {"application/json": TEMPLATES[2]["application/json"]}
        integration = {
            "function": lambda_api.proxy(route.function),
            "mock": mock(responses=responses),
            "template": call
            | {"type": "http", "requestTemplates": templates, "responses": responses},
        }.get(route.integration, call | {"type": "http_proxy"})
        integration["cacheKeyParameters"] = ["method.request.querystring.v"]
        method = {
            "parameters": [
                parameter("query", "v"),
                *(parameter("header", it) for it in forwarded),
                *(parameter("path", it) for it in route.parameters),
            ],
            "responses": {"200": {"description": ""}},
            "security": [] if route.protection == "open" else [{route.protection: []}],
            "x-amazon-apigateway-integration": integration,
        }
        return {route.verb.lower().replace("any", "x-amazon-apigateway-any-method"): method}

    def http_api(self, api: GeneratedApi) -> str:
        cors = {"CorsConfiguration": {"AllowOrigins": [api.cors]}} if api.cors else {}
        made = self.v2.create_api(Name="generated", ProtocolType="HTTP", **cors)["ApiId"]
        for route in api.routes:
            integration = http_apis.url(route.url(self.backends))
            if route.integration == "function":
                integration = http_apis.function(route.function, f"{route.backend + 1}.0")
            if route.mapped:
                integration["RequestParameters"] = {
                    f"overwrite:header.{it}": "acme" for it in route.mapped
                }
                integration["ResponseParameters"] = {"200": {"overwrite:header.x-served-by": "b"}}
            target = self.v2.create_integration(ApiId=made, **integration)["IntegrationId"]
            self.v2.create_route(
                ApiId=made,
                RouteKey=f"{route.verb} {route.path}".replace("ANY $", "$"),
                Target=f"integrations/{target}",
                AuthorizationType="AWS_IAM" if route.protection == "iam" else "NONE",
            )
        tags = {"turnpike:response-cache": "ttl=600"} if api.cache else {}
        self.v2.create_stage(ApiId=made, StageName=STAGE, AutoDeploy=True, Tags=tags)
        return made
