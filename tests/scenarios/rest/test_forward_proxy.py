"""Calls to AWS, issuers and collectors through the proxy that HTTPS_PROXY names."""

import base64
import contextlib
import http.server
import pathlib
import socketserver
import ssl
import threading
import types
from collections.abc import Iterator

import botocore.exceptions
import pytest

from aws_environment import KEYS, WITHOUT
from certificates import Authority
from conftest import Echo, eventually, fetch, nodes, serve
from http_apis import HttpApi
from integrations import ANSWER, mock
from telemetry import Grpc, Http, Receiver, api_of, set_stage

PASSWORD = "p@ss-of-the-proxy"
CREDENTIALS = b"Basic " + base64.b64encode(f"user:{PASSWORD}".encode())


class Metadata(Echo):
    def do_GET(self) -> None:
        self.say(b'{"issuer": "https://issuer.test", "jwks_uri": "https://issuer.test/keys"}')


class Sts(Echo):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.say(
            b"<AssumeRoleResponse><AssumeRoleResult><Credentials>"
            b"<AccessKeyId>ASIAROLE</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
            b"<SessionToken>t</SessionToken><Expiration>2099-01-01T00:00:00Z</Expiration>"
            b"</Credentials></AssumeRoleResult></AssumeRoleResponse>"
        )


# These names exist only behind the proxy.
HOSTS = {"aws.test": Echo, "sts.test": Sts, "issuer.test": Metadata}
HOSTS |= {"otlp.test": Http, "grpc.test": Grpc}


class Connect(http.server.BaseHTTPRequestHandler):
    """A strict proxy that serves the other end of each tunnel itself."""

    def do_CONNECT(self) -> None:
        host, _, port = self.path.rpartition(":")
        is_valid = port == "443" and self.headers["Host"] == self.path and host in HOSTS
        is_known = self.headers.get("Proxy-Authorization", "").encode() == CREDENTIALS
        self.send_response(200 if is_valid and is_known else 403)
        self.end_headers()
        if is_valid and is_known:
            with contextlib.suppress(OSError):
                tunnel = self.server.tls.wrap_socket(self.connection, server_side=True)
                HOSTS[host](tunnel, self.client_address, self.server)
        self.close_connection = True

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture(scope="module")
def proxied(tmp_path_factory: pytest.TempPathFactory) -> Iterator[types.SimpleNamespace]:
    directory = tmp_path_factory.mktemp("proxied")
    authority = Authority(directory)
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Connect) as server:
        server.daemon_threads, server.receiver = True, Receiver(0)
        server.tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        server.tls.load_cert_chain(*authority.sign("hosts", *HOSTS))
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        user = f"user:{PASSWORD.replace('@', '%40')}"
        environment = {
            **WITHOUT,
            **KEYS,
            "HTTPS_PROXY": "",
            "https_proxy": f"http://{user}@127.0.0.1:{server.server_address[1]}",
            "SSL_CERT_FILE": str(directory / "authority.pem"),
            "AWS_ENDPOINT_URL_SQS": "https://aws.test",
            "AWS_ENDPOINT_URL_SNS": "https://blocked.test",
            "AWS_ENDPOINT_URL_STS": "https://sts.test",
            "TURNPIKE_LOGS_TO": "https://otlp.test,grpcs://grpc.test:443",
            "TURNPIKE_DENIED_DESTINATIONS": "127.0.0.0/8",
        }
        with nodes(directory, 1, lambda _: {"environment": environment}) as (node,):
            yield types.SimpleNamespace(node=node, receiver=server.receiver)
        server.shutdown()
    assert "ss-of-the-proxy" not in pathlib.Path(f"{node.data}.log").read_text()


def service(name: str) -> dict:
    uri = f"arn:aws:apigateway:us-east-1:{name}:path/a"
    role = "arn:aws:iam::123456789012:role/r"
    return {
        "type": "aws",
        "httpMethod": "POST",
        "uri": uri,
        "responses": ANSWER,
        "credentials": role,
    }


def test_aws_services_and_sts_are_called_through_the_proxy(proxied):
    url = serve(proxied.node, {"/a": {"GET": (service("sqs"), {})}})("/a")
    headers = fetch(url).json()["headers"]
    headers = {name.lower(): values for name, values in headers.items()}
    assert "Credential=ASIAROLE/" in headers["authorization"][0]
    assert "proxy-authorization" not in headers


def test_a_rejected_tunnel_is_reported(proxied):
    client = proxied.node.client()
    api = api_of(serve(proxied.node, {"/": {"GET": (service("sns"), {})}})("/"))
    (root,) = client.get_resources(restApiId=api)["items"]
    log = client.test_invoke_method(restApiId=api, resourceId=root["id"], httpMethod="GET")["log"]
    assert "did not open a tunnel to blocked.test:443: it responded with status 403" in log


def test_issuers_are_called_through_a_proxy_in_a_denied_network(proxied):
    api = HttpApi([proxied.node])
    create = lambda issuer: api.call(
        "create_authorizer",
        Name="jwt",
        AuthorizerType="JWT",
        IdentitySource=["$request.header.Authorization"],
        JwtConfiguration={"Issuer": issuer, "Audience": ["a"]},
    )
    with pytest.raises(botocore.exceptions.ClientError, match="--denied-destinations"):
        create("https://127.0.9.1")
    create("https://issuer.test")


def test_collectors_are_called_through_the_proxy(proxied):
    url = serve(proxied.node, {"/a": {"GET": (mock(), {})}})("/a")
    set_stage(proxied.node, api_of(url), {"/*/*/logging/loglevel": "INFO"})
    assert fetch(url).status == 200
    paths = lambda: {path for path, _, _ in proxied.receiver.received}
    eventually(lambda: len(paths()) == 2, within=60, what="logs over HTTP and gRPC")


def test_an_unusable_proxy_is_reported_without_its_password(tmp_path):
    environment = {"HTTPS_PROXY": "socks5://user:hidden@127.0.0.1:1"}
    with nodes(tmp_path, 1, lambda _: {"environment": environment}) as (node,):
        assert "HTTPS_PROXY cannot be used" in node.tail() and "hidden" not in node.tail()
