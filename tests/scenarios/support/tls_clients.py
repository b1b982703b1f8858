"""Nodes that serve TLS, and connections to them."""

import contextlib
import http.client
import os
import socket
import ssl

import boto3

from certificates import self_signed
from conftest import KEY, SECRET

REGIONAL = {"endpointConfiguration": {"types": ["REGIONAL"]}}


def port(node):
    return int(node.environment["TURNPIKE_TLS_GATEWAY"].rpartition(":")[2])


@contextlib.contextmanager
def connected(node, context, host, session=None):
    """A connection for `host` whose handshake is done; it may go on with an earlier session."""
    plain = socket.create_connection(("127.0.0.1", port(node)), timeout=20)
    options = {"server_hostname": host, "session": session}
    with plain, context.wrap_socket(plain, **options) as connection:
        yield connection


class Secured:
    """A node that serves with TLS too, with the certificates of a directory."""

    def __init__(self, node, directory):
        self.node, self.directory = node, directory
        self.port = int(node.environment["TURNPIKE_TLS_GATEWAY"].rpartition(":")[2])
        self.admin_port = int(node.environment["TURNPIKE_TLS_ADMIN"].rpartition(":")[2])
        self.metrics_port = int(node.environment["TURNPIKE_TLS_METRICS"].rpartition(":")[2])

    def trusting(self, name="tls", version=None):
        """What a client trusts: one of the certificates as it is now."""
        context = ssl.create_default_context(cafile=self.directory / f"{name}.pem")
        context.set_alpn_protocols(["http/1.1"])
        if version:
            context.minimum_version = context.maximum_version = version
        return context

    def connect(self, host="localhost", context=None, port=None):
        """A connection whose handshake is done."""
        plain = socket.create_connection(("127.0.0.1", port or self.port), timeout=20)
        return (context or self.trusting()).wrap_socket(plain, server_hostname=host)

    def client(self, service, port, path=""):
        """An SDK's client."""
        return boto3.client(
            service,
            endpoint_url=f"https://localhost:{port}{path}",
            region_name="us-east-1",
            aws_access_key_id=KEY,
            aws_secret_access_key=SECRET,
            verify=str(self.directory / "tls.pem"),
        )

    def path(self, api, path=""):
        return f"/_aws/execute-api/{api}/prod{path}"


def ask(connection, path="/", request=None):
    """A request on a connection that stays open; gives the answer's status and body."""
    request = request or f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()
    connection.sendall(request)
    answer = http.client.HTTPResponse(connection)
    answer.begin()
    return answer.status, answer.read()


def replace_pair(directory, name, *hosts):
    """Puts a new certificate in the place of an old one, as Kubernetes does: by a link."""
    version = directory / f"..{os.urandom(4).hex()}"
    version.mkdir()
    self_signed(version / "pem", version / "key", *hosts)
    for kind in ("pem", "key"):
        link = version / "link"
        link.symlink_to(version / kind)
        link.rename(directory / f"{name}.{kind}")
