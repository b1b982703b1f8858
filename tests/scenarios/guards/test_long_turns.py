"""No input at its limit occupies a listener's thread for long.

A second client sends plain requests meanwhile. The CPU time that the thread uses while one of them
waits is the longest turn of its event loop. It is compared with the CPU time of a plain request, so
the result depends little on the machine and its load.
"""

import base64
import concurrent.futures
import contextlib
import functools
import gzip
import http.client
import itertools
import json
import pathlib
import random

import pytest

import http_apis
import lambda_api
import sockets
from acl_rules import BLOCK, has, matching, protect, visible
from conftest import lambda_environment, nodes, refused, serve
from integrations import http as templated
from integrations import mock, parameter, post
from plans import COMPONENTS, KEYED
from portals import Portal

#: The longest acceptable turn, in plain requests. Copying a body of 10 MiB takes about half of it.
LIMIT = 150
#: Seconds between the plain requests that accompany an input.
PAUSE = 0.005
MIB = 1 << 20
ANY = "x-amazon-apigateway-any-method"
LIST = {"type": "array", "uniqueItems": True, "items": {"required": ["id"]}}
dice = random.Random(1)


def noise(letters, length):
    return "".join(dice.choices(letters, k=length))


@functools.cache
def items(length):
    return json.dumps([{"id": n, "name": "é"} for n in range(length // 34)]).encode()


class Gateway:
    """A node with one worker, and the CPU time of that thread."""

    def __init__(self, node, backend, function):
        self.node, self.backend, self.function = node, backend, function
        proxy = {"type": "http_proxy", "httpMethod": "GET", "uri": f"http://{backend}/say"}
        self.plain, self.connection = self.api(proxy, verb="GET"), self.connect()
        threads = list(pathlib.Path(f"/proc/{node.process.pid}/task").iterdir())
        before = {thread: self.cpu(thread) for thread in threads}
        self.probe(times=300)
        self.thread = max(threads, key=lambda thread: self.cpu(thread) - before[thread])
        self.calibrate()

    def calibrate(self):
        self.unit = self.probe(times=500) / 500

    def api(self, integration=None, rules=None, verb="POST", paths=None, **more):
        """Deploys an API, and returns the path of its method."""
        method = more.pop("method", {})
        paths = {"/a": {verb: (integration or mock(), method)}, **(paths or {})}
        url = serve(self.node, paths, **more)("/a")
        if rules:
            named = {f"r{number}": (rule, BLOCK) for number, rule in enumerate(rules)}
            protect(self.node, f"/restapis/{url.split('/')[-3]}/stages/prod", named)
        return url.partition(self.node.address("gateway"))[2]

    def connect(self):
        return http.client.HTTPConnection(self.node.address("gateway"), timeout=300)

    def cpu(self, thread=None):
        with contextlib.suppress(FileNotFoundError):
            return int(((thread or self.thread) / "schedstat").read_text().split()[0])
        return 0

    def probe(self, times=1):
        """Sends plain requests, and returns the thread's CPU time meanwhile."""
        before = self.cpu() if hasattr(self, "thread") else 0
        for _ in range(times):
            self.connection.request("GET", self.plain)
            response = self.connection.getresponse()
            assert (response.status, response.read()) == (200, b"")
        return self.cpu() - before if hasattr(self, "thread") else 0

    def post(self, path, body=None, headers=None):
        with contextlib.closing(self.connect()) as connection:
            connection.request(
                "POST", path, body, {"Content-Type": "application/json", **(headers or {})}
            )
            response = connection.getresponse()
            response.read()
            return response.status

    def longest_turn(self, action):
        """Returns the action's result, and the longest turn meanwhile in plain requests."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            readings, result = [self.cpu()], pool.submit(action)
            while True:
                self.probe()
                readings.append(self.cpu())
                if result.done():
                    break
                # The pause counts toward the next request, so that no work goes unmeasured.
                concurrent.futures.wait([result], PAUSE)
            longest = max(after - before for before, after in itertools.pairwise(readings))
            return result.result(), longest / self.unit


def pattern_on_body(it):
    path = it.api(rules=[matching("Body", r"(?i)<[^>]{0,500}\bon[a-z]+\s*=")] * 2)
    return lambda: it.post(path, noise("<a ", 16_000)), 200


def pattern_on_query(it):
    path = it.api(rules=[matching("QueryString", "a[ab]{2000}[cd]")])
    return lambda: it.post(f"{path}?{noise('ab', 10_000)}"), 200


def json_rules(it):
    field = {"MatchPattern": {"All": {}}, "MatchScope": "ALL"}
    path = it.api(rules=[has("JsonBody", f"evil{n}", **field) for n in range(200)])
    return lambda: it.post(path, items(16_000)), 200


def argument_rules(it):
    path = it.api(rules=[has("AllQueryArguments", f"e{n}", "EXACTLY") for n in range(400)])
    return lambda: it.post(f"{path}?{'a&' * 5000}"), 200


def ambiguous_path(it):
    open_ = {ANY: (templated(it.backend), {"parameters": [parameter("path", "rest")]})}
    rules = [has("UriPath", f"evil{n}") for n in range(100)]
    path = it.api(rules=rules, method=KEYED, paths={"/{rest+}": open_}, components=COMPONENTS)
    return lambda: it.post(path + "/%2561;A//%2F%5C%20/" * 8), 200


def compressed_request(it):
    path, body = it.api(), gzip.compress(b" " * (10 * MIB))
    return lambda: it.post(path, body, {"Content-Encoding": "gzip"}), 200


def compressed_response(it):
    proxy = {"type": "http_proxy", "httpMethod": "POST", "uri": f"http://{it.backend}/say"}
    path = it.api(proxy, **{"x-amazon-apigateway-minimum-compression-size": 0})
    return lambda: it.post(path, noise("ab", 2 * MIB), {"Accept-Encoding": "gzip"}), 200


def validated(it, schema, body, status=200):
    method = {
        "requestBody": {"content": {"application/json": {"schema": schema}}},
        "x-amazon-apigateway-request-validator": "body",
    }
    validators = {"x-amazon-apigateway-request-validators": {"body": {"validateRequestBody": True}}}
    path = it.api(method=method, **validators)
    return lambda: it.post(path, body), status


def short_validated_body(it):
    return validated(it, LIST, items(64_000))


def long_validated_body(it):
    return validated(it, LIST, items(10 * MIB))


def backtracking_model(it):
    return validated(it, {"pattern": r"^(?!\s)([a-z]+\s?)*$"}, f'"{"a" * 40}!"', 400)


def deep_search(it):
    path = it.api(mock("#set($a = $input.path('$..id'))" + '{"statusCode": 200}'))
    return lambda: it.post(path, '{"id":' * 120 + str([0] * 5000) + "}" * 120), 200


def rendered(it, length):
    template = "#set($all = $input.path('$'))#foreach($n in [1..999])#set($id = $all[$n].id)#end"
    path, body = it.api(mock(template + '{"statusCode": 200}')), items(length)
    return lambda: it.post(path, body), 200


def short_rendered_body(it):
    return rendered(it, 64_000)


def long_rendered_body(it):
    return rendered(it, 10 * MIB)


def searched_body(it):
    template = "#set($a = $input.json('$..id'))#set($b = $util.escapeJavaScript($input.body))"
    path, body = it.api(mock(template + '{"statusCode": 200}')), items(4 * MIB)
    return lambda: it.post(path, body), 200


def nested_loops(it):
    loops = "#set($all = $input.path('$'))#foreach($a in $all)#foreach($b in $all)#end#end"
    path = it.api(mock(loops + '{"statusCode": 200}'))
    return lambda: it.post(path, json.dumps([0] * 900)), 200


def body_without_template(it):
    path, body = it.api(mock(passthroughBehavior="when_no_match")), b"{" + b'"a":1,' * MIB + b"}"
    return lambda: it.post(path, body, {"Content-Type": "text/plain"}), 500


def function_event(it):
    path, body = it.api(lambda_api.proxy(it.function)), '"é' * (MIB // 2)
    return lambda: it.post(path, body.encode()), 200


def function_event_of_http_api(it):
    api, body = http_apis.HttpApi([it.node]), '"é' * (MIB // 2)
    api.route("$default", http_apis.function(it.function))
    return lambda: it.post("/", body.encode(), {"Host": api.host}), 200


def mapped_response(it):
    mapping = {"method.response.header.X-Id": "integration.response.body.id"}
    responses = {"default": {"statusCode": "200", "responseParameters": mapping}}
    path, body = it.api(templated(it.backend, "/say", responses=responses)), items(10 * MIB)
    return lambda: it.post(path, body), 200


def mapped_body(it):
    mapping = {"integration.request.header.X-Id": "method.request.body.id"}
    path, body = it.api(templated(it.backend, "/say", requestParameters=mapping)), items(10 * MIB)
    return lambda: it.post(path, body), 200


def mapped_body_of_http_api(it):
    api, mapping = http_apis.HttpApi([it.node]), {"overwrite:header.X-Id": "$request.body.id"}
    api.route("$default", http_apis.url(f"http://{it.backend}/say", RequestParameters=mapping))
    body = items(10 * MIB)
    return lambda: it.post("/", body, {"Host": api.host}), 200


def tiny_chunks(it):
    path, body = it.api(), b"1\r\n \r\n" * 200_000 + b"0\r\n\r\n"
    return lambda: it.post(path, body, {"Transfer-Encoding": "chunked"}), 200


def websocket_message(it):
    api = sockets.make(it.node, {"me": sockets.ME})
    message = json.dumps({"items": [0] * 40_000, "action": "me"})

    def ask():
        with sockets.Socket(it.node, api) as socket:
            socket.connection.send(
                message[at : at + 30_000] for at in range(0, len(message), 30_000)
            )
            return "me" in socket.hear()

    return ask, True


def portal_form(it):
    host = Portal(it.node).publish().host
    return lambda: it.post("/sign-in", "a=%22&" * 43_000, {"Host": host}), 403


KINDS = (
    pattern_on_body,
    pattern_on_query,
    json_rules,
    argument_rules,
    ambiguous_path,
    compressed_request,
    compressed_response,
    short_validated_body,
    long_validated_body,
    backtracking_model,
    deep_search,
    short_rendered_body,
    long_rendered_body,
    searched_body,
    nested_loops,
    body_without_template,
    function_event,
    function_event_of_http_api,
    mapped_response,
    mapped_body,
    mapped_body_of_http_api,
    tiny_chunks,
    websocket_message,
    portal_form,
)


@pytest.fixture(scope="module")
def gateway(tmp_path_factory, backend, functions):
    echo = http_apis.played(functions, lambda event: {"statusCode": 200, "body": event["body"]})
    # With several workers, the input and the plain requests could reach different threads.
    place = lambda number: {"environment": lambda_environment(functions), "workers": 1}
    with nodes(tmp_path_factory.mktemp("turns"), 1, place) as (node,):
        yield Gateway(node, backend, echo)


#: On a busy machine, the unoptimized build can exceed the time limit of a web ACL's inspection.
TIME_LIMITED = (pattern_on_body, pattern_on_query, argument_rules)


@pytest.mark.parametrize(
    "kind",
    [pytest.param(it, marks=pytest.mark.alone) if it in TIME_LIMITED else it for it in KINDS],
)
def test_the_longest_turn_is_short(gateway, kind):
    # A shared core's speed varies by a factor of two. Long work would show in every attempt.
    for _ in range(3):
        action, expected = kind(gateway)
        result, turn = gateway.longest_turn(action)
        print(f"{kind.__name__}: {turn:.0f} plain requests, {turn * gateway.unit / 1e6:.1f} ms")
        assert result == expected
        if turn < LIMIT:
            break
        gateway.calibrate()
    assert turn < LIMIT


@pytest.mark.parametrize(
    ("padding", "loops"), [(0, 1), (100_000, 1), (0, 200)], ids=["short", "body", "steps"]
)
def test_a_template_gives_the_same_result_on_either_thread(gateway, padding, loops):
    slow = f"#foreach($a in [1..{loops}])#foreach($b in [1..{loops}])#end#end"
    request = (
        "#set($context.requestOverride.header.Seen = [$input.params('q')])"
        "#set($context.responseOverride.status = 201)" + slow + "$input.body"
    )
    response = (
        "#set($seen = $context.requestOverride.header.Seen)#set($ignored = $seen.add('again'))"
        "#set($context.responseOverride.header.Id = $input.path('$.id'))" + slow + "$seen "
        "$stageVariables.v $context.stage $context.get('httpMethod') $context.identity.sourceIp "
        "$context.containsKey('path') $input.params().querystring"
    )
    responses = {"default": {"statusCode": "200", "responseTemplates": {"text/plain": response}}}
    integration = templated(gateway.backend, "/say", request, responses)
    url = serve(gateway.node, {"/a": {"POST": (integration, {})}}, variables={"v": "w"})
    answer = post(url("/a?q=first"), b'{"id": 7}' + b" " * padding)
    assert (answer.status, answer.headers["Id"]) == (201, "7")
    assert answer.text == "[first, again] w prod POST 127.0.0.1 true {q=first}"


def test_an_override_keeps_a_large_parsed_body_for_the_response(gateway):
    kept = "$context.requestOverride.path.body"
    request = f"#set({kept} = $input.path('$'))" + '{"statusCode": 200}'
    url = serve(gateway.node, {"/a": {"POST": (mock(request, f"{kept}.size() {kept}[1]"), {})}})
    assert post(url("/a"), b"[0,1.0" + b",0" * 1_100_000 + b"]").text == "1100002 1.0"


@pytest.mark.parametrize("body", ['"é\n' * 100_000, b"\xff" * 300_000], ids=["text", "binary"])
def test_a_long_body_reaches_a_function_unchanged(gateway, functions, body):
    is_binary = isinstance(body, bytes)
    types = {"x-amazon-apigateway-binary-media-types": ["application/json"] * is_binary}
    path = gateway.api(lambda_api.proxy(gateway.function), **types)
    assert gateway.post(path, body if is_binary else body.encode()) == 200
    event = json.loads(functions.of(gateway.function)[-1].payload)
    assert event["body"] == (base64.b64encode(body).decode() if is_binary else body)
    assert (event["isBase64Encoded"], event["path"]) == (is_binary, "/a")


def test_compiling_patterns_counts_against_the_work_limit(gateway):
    pattern, count = "[a-z]{1,1500}x", 1600
    rules = [
        {
            "Name": f"r{number}",
            "Priority": number,
            "Statement": matching("Body", f"{pattern}{number}"),
            "Action": BLOCK,
            "VisibilityConfig": visible("r"),
        }
        for number in range(count)
    ]
    client = gateway.node.client("wafv2", read_timeout=120)
    check = lambda rules: client.check_capacity(Scope="REGIONAL", Rules=rules)["Capacity"]
    refused(lambda: check(rules), "ValidationException", 400)
    ordinary = matching("Body", r"(?i)union\s+(all\s+)?select")
    assert check([rule | {"Statement": ordinary} for rule in rules]) == 3 * count
