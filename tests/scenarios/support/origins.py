"""A backend that implements preconditions, ranges and encodings, and records its requests.

A request's `X-Reply` header has further response headers as JSON, in which `:status` sets the
status and `:gzip` enables compression. The server also plays functions behind Lambda's Invoke API.
"""

import base64
import contextlib
import gzip
import http.client
import http.server
import json
import threading
from collections.abc import Iterator

from conftest import Answer, Node

BODY = json.dumps({"name": "café", "items": list(range(100))}, ensure_ascii=False).encode()
ETAG = '"1"'


def respond(request: dict[str, str]) -> tuple[int, dict[str, str], bytes]:
    """The response to a request with these headers, whose names are in lowercase."""
    wanted = json.loads(request.get("x-reply", "{}").replace("$user", request.get("x-user", "")))
    status, compresses = wanted.pop(":status", 200), wanted.pop(":gzip", False)
    headers = {"ETag": ETAG, **wanted}
    if ETAG in request.get("if-none-match", ""):
        return 304, headers, b""
    headers = {"Content-Type": "application/json", "Accept-Ranges": "bytes", **headers}
    if request.get("if-match", ETAG) != ETAG:
        return 412, headers, b""
    if "range" in request:
        first, last = map(int, request["range"].removeprefix("bytes=").split("-"))
        if first >= len(BODY):
            return 416, headers | {"Content-Range": f"bytes */{len(BODY)}"}, b""
        headers["Content-Range"] = f"bytes {first}-{last}/{len(BODY)}"
        return 206, headers, BODY[first : last + 1]
    if compresses and "gzip" in request.get("accept-encoding", ""):
        return status, headers | {"Content-Encoding": "gzip"}, gzip.compress(BODY, mtime=0)
    return status, headers, b"" if status == 204 else BODY


def run_function(event: dict) -> dict:
    """An authorizer's token is the resource that it allows, such as `GET/pets/*`."""
    if "methodArn" in event:
        stage = "/".join(event["methodArn"].split("/")[:2])
        resource = f"{stage}/{event['authorizationToken']}"
        statement = {"Effect": "Allow", "Action": "execute-api:Invoke", "Resource": resource}
        policy = {"Version": "2012-10-17", "Statement": [statement]}
        return {"principalId": "ann", "policyDocument": policy}
    status, headers, body = respond({name.lower(): it for name, it in event["headers"].items()})
    encoded = base64.b64encode(body).decode()
    return {"statusCode": status, "headers": headers, "body": encoded, "isBase64Encoded": True}


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def answer(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length") or 0))
        seen = {"target": f"{self.command} {self.server.server_port}{self.path}"}
        if self.path.endswith("/invocations"):
            seen |= json.loads(body)
            status, headers, body = 200, {}, json.dumps(run_function(seen)).encode()
        else:
            seen |= {"headers": joined(self.headers), "body": body.decode("latin-1")}
            status, headers, body = respond(seen["headers"])
        if "methodArn" not in seen:
            self.server.seen.append(seen)
        self.server.is_open.wait()
        self.send_response_only(status)
        for name, value in headers.items():
            self.send_header(name, value)
        if status not in (204, 304):
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    do_GET = do_HEAD = do_POST = do_OPTIONS = answer


class Origin(http.server.ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.seen: list[dict] = []
        #: Responses wait while this event is cleared.
        self.is_open = threading.Event()
        self.is_open.set()


@contextlib.contextmanager
def running_origin() -> Iterator[Origin]:
    with Origin() as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def joined(headers: http.client.HTTPMessage) -> dict[str, str]:
    return {name.lower(): ", ".join(headers.get_all(name)) for name in headers}


def host(api: str) -> str:
    return f"{api}.execute-api.us-east-1.amazonaws.com"


def send(node: Node, api: str, line: str, headers: dict, body: bytes | None = None) -> Answer:
    """Sends `VERB /stage/path` as it is, and follows no redirect."""
    connection = http.client.HTTPConnection(node.address("gateway"), timeout=60)
    with contextlib.closing(connection):
        connection.request(*line.split(), body, {"Host": host(api), **headers})
        response = connection.getresponse()
        return Answer(response.status, response.headers, response.read())
