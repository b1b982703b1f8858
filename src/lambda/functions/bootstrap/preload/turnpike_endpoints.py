"""Redirects a Python function's requests for AWS's hosts and `@connections` to the service proxy.

Endpoint variables do not reach old SDKs or clients with an endpoint of their own. A redirected
request goes to the node over loopback without TLS. No other request changes, and neither do the
TLS settings.
"""

from __future__ import annotations

import http.client
import os
import re
import socket
import sys
from importlib.machinery import PathFinder

TYPE_CHECKING = False  # Importing `typing` would add to every cold start.
if TYPE_CHECKING:
    from typing import Any

ORIGIN, _, PASS = os.environ.get("TURNPIKE_SERVICE_PROXY", "").partition("/_functions/")
PROXY = ("127.0.0.1", int(ORIGIN.rpartition(":")[2] or 0))
HOSTS = os.environ.get("TURNPIKE_PROXIED_HOSTS")
KEY = os.environ.get("TURNPIKE_PROXIED_KEY")
# The public address of presigned URLs. The function's own calls need not go there.
S3 = os.environ.get("TURNPIKE_PROXIED_S3", "").partition("://")[2]
AWS = r"\.(amazonaws\.(com|com\.cn|eu)|api\.aws)$"
CONNECTIONS = r"[^?]*[^?/]/+(@|%40)(connections|groups|principals|all)(/|\?|$)"
GATEWAYS = r"\.execute-api\.|(^|\.)localhost$|^127\.0\.0\.1$"
# A quickstart's own names. They may not resolve, and the function does not trust their authority.
LOCAL_HOSTS = (".amazonaws.com.localhost", ".on.aws.localhost")
SCOPE = r"(/|%2F)execute-api(/|%2F)aws4_request"


def is_emulated(host: Any, port: Any) -> bool:
    """Returns whether a server is AWS's endpoint of a service that the node has elsewhere."""
    return bool(HOSTS and port in (80, 443) and re.search(HOSTS, str(host).lower().rstrip(".")))


def is_proxy(host: str, port: int) -> bool:
    """Returns whether a server is the proxy. Some operations put a prefix before its address."""
    return port == PROXY[1] and host.endswith(PROXY[0])


def signature_of(headers: Any) -> str:
    return next((str(headers[it]) for it in headers or () if it.lower() == "authorization"), "")


def is_redirected(host: str, port: int, path: str, signature: str, has_certificate: bool) -> bool:
    # A client certificate is for a domain name with mutual TLS, which the proxy cannot present.
    is_connection = port == 443 and not has_certificate and re.match(CONNECTIONS, path)
    # Any site can have such a path.
    if is_connection and (re.search(GATEWAYS, host.lower()) or re.search(SCOPE, signature + path)):
        return True
    return host.endswith(LOCAL_HOSTS) or is_emulated(host, port)


def has_cluster_signature(host: str, authority: str, signature: str) -> bool:
    """Returns whether a request for AWS is signed with a key that only the cluster knows."""
    is_s3 = S3 and authority.endswith(S3) and "/s3/aws4_request" in signature
    return bool(KEY and f"Credential={KEY}/" in signature and (is_s3 or re.search(AWS, host)))


def redirect_http_client() -> None:
    """Covers `http.client` and `urllib`, and adds the pass to every request for the proxy."""
    request, putrequest = http.client.HTTPConnection.request, http.client.HTTPConnection.putrequest

    def requesting(self: Any, *arguments: Any, **options: Any) -> None:
        # `putrequest` chooses the server, but does not get the headers.
        headers = arguments[3] if len(arguments) > 3 else options.get("headers")
        self._turnpike_signature = signature_of(headers)
        request(self, *arguments, **options)

    def redirecting(self: Any, method: str, url: str, *arguments: Any, **options: Any) -> None:
        host, port = self._tunnel_host or self.host, self._tunnel_port or self.port
        # Connections of urllib3 are redirected by their pool.
        is_plain = type(self).__module__ == "http.client"
        signature = vars(self).pop("_turnpike_signature", "")
        redirects = is_proxy(host, port) or (
            is_plain and is_redirected(host, port, url, signature, False)
        )
        if is_plain and self.sock and redirects != getattr(self, "_is_redirected", False):
            self.close()
        self._is_redirected = redirects
        if redirects and self.sock is None:
            timeout = self.timeout if isinstance(self.timeout, (int, float)) else None
            self.sock = socket.create_connection(PROXY, timeout)
            self.sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        putrequest(self, method, url, *arguments, **options)
        if redirects:
            self.putheader("X-Turnpike-Function", PASS)

    http.client.HTTPConnection.request = requesting  # type: ignore[method-assign]
    http.client.HTTPConnection.putrequest = redirecting  # type: ignore[method-assign]


def redirect_urllib3(module: Any) -> None:
    """Covers botocore and `requests`, whose pools connect before they send the request line."""
    pool = module.HTTPConnectionPool
    urlopen, proxy = pool.urlopen, pool(*PROXY, maxsize=50)

    def redirecting(
        self: Any,
        method: str,
        url: str,
        body: Any = None,
        headers: Any = None,
        *rest: Any,
        **options: Any,
    ) -> Any:
        port = self.port or (443 if self.scheme == "https" else 80)
        given = self.headers if headers is None else headers
        has_certificate = bool(getattr(self, "cert_file", None))
        signature = signature_of(given)
        authority = self.host if port in (80, 443) else f"{self.host}:{port}"
        if is_redirected(self.host, port, url, signature, has_certificate) or has_cluster_signature(
            self.host, authority, signature
        ):
            has_host = any(name.lower() == "host" for name in given)
            headers = given if has_host else {"Host": authority, **given}
            options = {"timeout": self.timeout, **options, "assert_same_host": False}
            self = proxy
        return urlopen(self, method, url, body, headers, *rest, **options)

    pool.urlopen = redirecting


class Urllib3Finder:
    """Changes each copy of urllib3 when the function imports it. Old SDKs contain their own."""

    @staticmethod
    def find_spec(name: str, path: Any = None, target: Any = None) -> Any:
        spec: Any = name.endswith("urllib3.connectionpool") and PathFinder.find_spec(name, path)
        if not spec:
            return None
        execute = spec.loader.exec_module

        def executing(module: Any) -> None:
            execute(module)
            if module.__name__ == name:
                redirect_urllib3(module)

        spec.loader.exec_module = executing
        return spec


def block_other_clients() -> None:
    """Makes other HTTP clients fail, instead of sending an emulated service's data to AWS."""
    getaddrinfo = socket.getaddrinfo

    def blocking(host: Any, port: Any, *arguments: Any, **options: Any) -> Any:
        name = host.decode() if isinstance(host, bytes) else host
        if is_emulated(name, 443 if port in (None, "80", "443", "http", "https") else port):
            message = f"The node emulates {name}. Use the endpoint in AWS_ENDPOINT_URL instead."
            raise socket.gaierror(socket.EAI_NONAME, message)
        return getaddrinfo(host, port, *arguments, **options)

    socket.getaddrinfo = blocking


if PASS:
    redirect_http_client()
    sys.meta_path.insert(0, Urllib3Finder)
    if HOSTS:
        block_other_clients()
