"""A node's own calls wait as long as a throttling server asks them to."""

import email.utils
import http.server
import json
import pathlib
import time
import uuid

import pytest

from aws_environment import WITHOUT
from conftest import eventually, fetch, nodes, serve
from integrations import mock
from stacks import resource
from telemetry import receiving

#: Longer than the first pause of any backoff.
DELAY = 2
CREDENTIALS = {"AccessKeyId": "AKIDMACHINE", "SecretAccessKey": "secret"}


class Throttling(http.server.BaseHTTPRequestHandler):
    """Rejects the calls of each service for `DELAY` seconds after the first one."""

    def respond(self) -> None:
        receiver = self.server.receiver
        self.rfile.read(int(self.headers.get("Content-Length", 0)))
        service, now = self.path.split("/")[1], time.monotonic()
        is_early = now < receiver.first.setdefault(service, now) + DELAY
        status = receiver.status if is_early else 200
        receiver.calls.setdefault(service, []).append((status, self.headers["User-Agent"]))
        body = json.dumps(CREDENTIALS if service == "credentials" else {}).encode()
        self.send_response_only(status)
        self.send_header("Date", email.utils.formatdate(0, usegmt=True))
        self.send_header("Retry-After", receiver.retry_after)
        self.send_header("Content-Length", str(len(body)))
        self.send_header("Connection", "close")
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = respond


@pytest.mark.parametrize(
    ("status", "retry_after"),
    [(429, str(DELAY)), (503, email.utils.formatdate(DELAY, usegmt=True))],
    ids=["seconds", "date"],
)
def test_retries_follow_retry_after(tmp_path: pathlib.Path, status: int, retry_after: str) -> None:
    with receiving(Throttling) as server:
        server.first, server.calls, server.status, server.retry_after = {}, {}, status, retry_after
        url = f"http://{server.address}"
        environment = {
            **WITHOUT,
            "TURNPIKE_TRACES_TO": f"{url}/otlp,xray",
            "AWS_ACCESS_KEY_ID": "",
            "AWS_SECRET_ACCESS_KEY": "",
            "AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{url}/credentials",
            "AWS_ENDPOINT_URL_XRAY": f"{url}/xray",
            "AWS_ENDPOINT_URL_SQS": f"{url}/sqs",
            # A request through this proxy would have a whole URL as its path.
            "HTTP_PROXY": url,
            "NO_PROXY": "",
            "no_proxy": "",
        }
        with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
            api = serve(node, {"/": {"GET": (mock('{"statusCode": 200}'), {})}})
            fetch(api("/"), headers={"traceparent": f"00-{uuid.uuid4().hex}-00f067aa0ba902b7-01"})
            template = json.dumps({"Resources": {"Queue": resource("SQS::Queue")}})
            node.client("cloudformation").create_stack(StackName="queue", TemplateBody=template)
            for service in ("credentials", "otlp", "xray", "sqs"):
                eventually(lambda it=service: server.calls.get(it, [])[1:], what=service)
                assert [it for it, _ in server.calls[service][:2]] == [status, 200], service
    assert "" not in server.calls
    assert server.calls["credentials"][0][1].startswith("turnpike/")
