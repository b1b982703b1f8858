"""A relay that makes the source of a migration as strict and as unreliable as AWS.

Requests pass unchanged, so their signatures stay valid. The relay cuts pages out of the source's
responses, and serves the later ones itself.
"""

import collections
import functools
import http.client
import http.server
import json
import re
import threading
import time
import urllib.parse
import uuid

import botocore.session
from botocore.validate import ParamValidator

from strict_aws import check_strings

READS = ("Get", "List", "Describe", "Export")
# AWS's documented quotas, as calls per second and burst: the account's, and that of GetResources.
QUOTAS = {"account": (10, 40), "GetResources": (2.5, 5)}
# The documentation has this maximum for `limit` in version 1, but the model does not.
MAX_LIMIT = 500
# The query parameter for a page, and the member that has the next page's token.
TOKENS = {"position": "position", "nextToken": "nextToken", "Marker": "NextMarker"}
UNKNOWN_MEMBER = "futureMember"
# The kinds of faults: a status, or a connection that closes before or inside the response.
FAULTS = (429, 500, "drop", 503, "truncate")


@functools.cache
def model(name):
    return botocore.session.get_session().get_service_model(name)


@functools.cache
def routes(name):
    """The operations of a REST service, with the most specific paths first."""
    found = []
    for operation in map(model(name).operation_model, model(name).operation_names):
        path, _, query = operation.http["requestUri"].partition("?")
        pattern = re.sub(r"\{[\w-]+\+\}", ".+", path.rstrip("/"))
        pattern = re.compile(re.sub(r"\{[\w-]+\}", "[^/]+", pattern) + "/?")
        found.append((operation, pattern, urllib.parse.parse_qs(query, keep_blank_values=True)))
    return sorted(found, key=lambda it: (-len(it[2]), it[0].http["requestUri"].count("{")))


def located(operation, location):
    """The shapes of the input members at a location, by their names in the request."""
    members = operation.input_shape.members.values() if operation.input_shape else []
    here = (it for it in members if it.serialization.get("location") == location)
    return {shape.serialization.get("name"): shape for shape in here}


def check_rest(service, method, path, query):
    for operation, pattern, fixed in routes(service):
        is_same = operation.http["method"] == method and pattern.fullmatch(path)
        if is_same and fixed.items() <= query.items():
            break
    else:
        raise AssertionError("no operation has this method and path")
    known = located(operation, "querystring")
    # A map has no name, and its entries are parameters. Only the documentation names them.
    entries = {"extensions"} if None in known else set()
    assert query.keys() <= known.keys() | fixed.keys() | entries, "a query parameter is unknown"
    for name in operation.input_shape.required_members if operation.input_shape else []:
        place = operation.input_shape.members[name].serialization
        assert place.get("location") != "querystring" or place["name"] in query, f"no {name}"
    for name in query.keys() & known.keys():
        shape, value = known[name], query[name][0]
        if shape.type_name == "integer":
            limits = {"min": 1, "max": MAX_LIMIT} | shape.metadata
            assert limits["min"] <= int(value) <= limits["max"], f"{name} is out of range"
        assert shape.type_name != "boolean" or value in ("true", "false"), f"{name} is invalid"
        check_strings(value if shape.type_name == "string" else query[name], shape)
    return operation


def validate(method, target, headers, body):
    """Returns the model of a request's operation. The request must be valid, and only read."""
    url = urllib.parse.urlsplit(target)
    service = re.search(r"/([\w-]+)/aws4_request", headers["Authorization"])[1]
    if service == "apigateway" and url.path.startswith("/v2/"):
        service = "apigatewayv2"
    if model(service).protocol.startswith("rest-"):
        query = urllib.parse.parse_qs(url.query, keep_blank_values=True)
        operation = check_rest(service, method, url.path, query)
    else:
        assert (method, target) == ("POST", "/"), "no operation has this method and path"
        if "X-Amz-Target" in headers:
            prefix, _, name = headers["X-Amz-Target"].rpartition(".")
            assert prefix == model(service).metadata["targetPrefix"], "the target is unknown"
            members = json.loads(body)
        else:
            members = dict(urllib.parse.parse_qsl(body.decode()))
            assert members.pop("Version") == model(service).api_version, "the version is unknown"
            name = members.pop("Action")
            members |= {key: int(members[key]) for key in members.keys() & {"MaxItems"}}
        operation = model(service).operation_model(name)
        if operation.input_shape:
            report = ParamValidator().validate(members, operation.input_shape)
            assert not report.has_errors(), report.generate_report()
            check_strings(members, operation.input_shape)
    assert operation.name.startswith(READS), f"{operation.name} is not a read operation"
    return operation


class Bucket:
    """A token bucket."""

    def __init__(self, rate, burst):
        self.rate, self.burst, self.tokens, self.time = rate, burst, burst, time.monotonic()

    def take(self):
        now = time.monotonic()
        self.tokens = min(self.burst, self.tokens + (now - self.time) * self.rate)
        self.time, has_token = now, self.tokens >= 1
        self.tokens -= has_token
        return has_token


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def do_GET(self):
        relay = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        if "X-Amz-Signature=" in self.path or "Authorization" not in self.headers:
            # The URL of a function's code is no operation.
            return self.respond(*self.forward(body))
        try:
            operation = validate(self.command, self.path, self.headers, body)
        except Exception as error:
            relay.violations.append(f"{self.command} {self.path}: {error!r}")
            return self.reject(400, "BadRequestException")
        fault = relay.admit(operation)
        if isinstance(fault, int):
            code = "TooManyRequestsException" if fault == 429 else "ServiceUnavailableException"
            return self.reject(fault, code)
        self.close_connection = bool(fault)
        if fault != "drop":
            self.respond(*self.response(operation, body), is_cut=fault == "truncate")

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET

    def response(self, operation, body):
        relay, service = self.server, operation.service_model
        query = urllib.parse.parse_qsl(urllib.parse.urlsplit(self.path).query)
        page = next((relay.pages[value] for _, value in query if value in relay.pages), None)
        if substitute := relay.substitutes.get(f"{service.service_name}:{operation.name}"):
            return substitute[0], {}, json.dumps(substitute[1]).encode()
        if page is None:
            status, headers, content = self.forward(body)
            if status != 200 and b"not authorized" in content:
                relay.denied.append(operation.name)
            shape = operation.output_shape
            if status != 200 or service.protocol != "rest-json" or "payload" in shape.serialization:
                return status, headers, content
            page = relay.first_page(operation, json.loads(content))
        if service.service_name == "apigateway" and self.headers["Accept"] != "application/json":
            links = {"_links": {"self": {"href": self.path}}}
            page = links | ({"_embedded": {"item": page["item"]}} if "item" in page else page)
        return 200, {"Content-Type": "application/json"}, json.dumps(page).encode()

    def forward(self, body):
        """The node's response, without the signs by which a command would recognize a cluster."""
        status, headers, content = self.exchange(body, ("x-amz", "content-type"))
        return status, headers, re.sub(rb"<TurnpikeCluster>.*</TurnpikeCluster>", b"", content)

    def exchange(self, body, kept_headers):
        connection = http.client.HTTPConnection(self.server.source, timeout=60)
        try:
            connection.request(self.command, self.path, body or None, dict(self.headers))
            response = connection.getresponse()
            is_kept = lambda name: name.lower().startswith(kept_headers)
            headers = {name: value for name, value in response.getheaders() if is_kept(name)}
            return response.status, headers, response.read()
        finally:
            connection.close()

    def reject(self, status, code):
        self.respond(status, {"x-amzn-ErrorType": code}, json.dumps({"message": code}).encode())

    def respond(self, status, headers, body, is_cut=False):
        self.send_response(status)
        for name, value in (headers | {"Content-Length": len(body)}).items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if is_cut else body)

    def log_message(self, *_):
        pass


class Relay(http.server.ThreadingHTTPServer):
    """A context manager that serves at `url`. Its exit fails if any request was invalid.

    `speed` multiplies AWS's quotas. With `page_size`, each list begins with an empty page and has
    pages of that size. `faults` maps the numbers of calls, from 1, to one of `FAULTS`. The
    responses of the operations in `unknown` get an unknown member. `substitutes` has the
    status and the body for each operation that the source lacks.
    """

    daemon_threads = True

    def __init__(self, source_url, speed=1, page_size=None, faults=None, unknown=()):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        self.source = urllib.parse.urlsplit(source_url).netloc
        self.page_size, self.faults, self.unknown = page_size, dict(faults or {}), unknown
        self.substitutes, self.denied = {}, []
        self.buckets = {
            name: Bucket(rate * speed, burst * speed) for name, (rate, burst) in QUOTAS.items()
        }
        self.lock, self.pages, self.violations = threading.Lock(), {}, []
        # The calls by service and operation, and the number of those that exceeded a quota.
        self.calls, self.rejections = collections.Counter(), 0

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
        assert not self.violations, self.violations

    def admit(self, operation):
        """Counts a call, and returns its fault, if any."""
        service = operation.service_model.signing_name
        with self.lock:
            self.calls[f"{service}:{operation.name}"] += 1
            names = ("account", operation.name) if service == "apigateway" else ()
            is_admitted = all(self.buckets[name].take() for name in names if name in QUOTAS)
            self.rejections += not is_admitted
            return self.faults.pop(self.calls.total(), None if is_admitted else 429)

    def first_page(self, operation, whole):
        """Changes a response as configured, and stores all its pages but the first."""
        lists = (name for name in ("item", "items", "values") if name in whole)
        member = next(lists, next((it for it in whole if isinstance(whole[it], list)), None))
        parameter = next(iter(located(operation, "querystring").keys() & TOKENS.keys()), None)
        if operation.name in self.unknown:
            for resource in whole.get("item", whole.get("items", [whole])):
                resource[UNKNOWN_MEMBER] = True
        if not (self.page_size and member and parameter):
            return whole
        kind, size = type(whole[member]), self.page_size
        items = list(whole[member].items() if kind is dict else whole[member])
        pieces = [[], *(items[at : at + size] for at in range(0, len(items), size))]
        page = whole | {member: kind(pieces.pop())}
        for piece in reversed(pieces):
            # AWS's tokens have characters that a query must encode.
            token = f"{uuid.uuid4().hex}+/%3D=="
            self.pages[token] = page
            page = whole | {member: kind(piece), TOKENS[parameter]: token}
        return page


class Interrupter(Handler):
    """A handler for a relay in front of the target. After the target has handled a request whose
    first line matches the relay's `pattern`, it kills the relay's `process`."""

    def do_GET(self):
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        response = self.exchange(body, ("x-amz", "x-turnpike", "content-type"))
        if re.match(self.server.pattern, self.requestline):
            self.server.process.kill()
            self.close_connection = True
        else:
            self.respond(*response)

    do_POST = do_PUT = do_PATCH = do_DELETE = do_GET
