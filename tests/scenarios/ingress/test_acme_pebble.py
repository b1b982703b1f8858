"""Certificates from Pebble, a real ACME server that requires external account binding."""

import base64
import contextlib
import pathlib
from collections.abc import Iterator

import pytest

from conftest import Node, eventually, free_port
from pebble import pebble

KEY = bytes(range(224, 256))
ENCODED = base64.urlsafe_b64encode(KEY).rstrip(b"=").decode()
BINDING = {"externalAccountBindingRequired": True, "externalAccountMACKeys": {"kid": ENCODED}}


@contextlib.contextmanager
def beside_pebble(directory: pathlib.Path, **settings: object) -> Iterator[Node]:
    """A node that has not started yet."""
    node, tls = Node(directory, 1), free_port()
    ports = {"httpPort": node.ports["gateway"], "tlsPort": tls}
    with pebble(directory, **(ports | settings)) as variables:
        node.environment |= variables | {"TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{tls}"}
        try:
            yield node
        finally:
            if node.process:
                node.stop()


def request(node: Node, name: str) -> str:
    acm = node.client("acm")
    return acm.request_certificate(DomainName=name, KeyAlgorithm="EC_prime256v1")["CertificateArn"]


def member(node: Node, arn: str, name: str, other_than: str | None = None) -> str:
    """Waits until a certificate's description has a member."""
    acm = node.client("acm")

    def found() -> str | None:
        value = acm.describe_certificate(CertificateArn=arn)["Certificate"].get(name)
        return value if value != other_than else None

    return eventually(found, within=90, what=name, pause=0.2)


def test_an_external_account_is_bound_once_and_renews_without_renewal_information(
    tmp_path: pathlib.Path,
) -> None:
    file = tmp_path / "hmac"
    with beside_pebble(tmp_path, **BINDING, certificateValidityPeriod=10) as node:
        node.start().wait_ready()
        arn = request(node, "unbound.example")
        assert "set --acme-eab-key-id" in member(node, arn, "FailureReason")
        node.client("acm").delete_certificate(CertificateArn=arn)
        node.stop()

        # As PowerShell saves it, and in the other base64 alphabet.
        file.write_text(base64.b64encode(KEY).decode() + "\r\n", encoding="utf-16")
        node.start("--acme-eab-key-id=kid", f"--acme-eab-key-file={file}").wait_ready()
        for arn in [request(node, f"{name}.example") for name in "abc"]:
            serial = member(node, arn, "Serial")
        member(node, arn, "Serial", other_than=serial)
        node.stop()
        log = pathlib.Path(f"{node.data}.log").read_text()
        assert log.count("registered an account") == 1 and ENCODED[:16] not in log

        # The stored account belongs to another key ID, so it must not be used.
        node.start("--acme-eab-key-id=unknown", f"--acme-eab-key-file={file}").wait_ready()
        assert "acme:error:" in member(node, request(node, "d.example"), "FailureReason")


def test_tls_alpn_follows_when_http_is_unreachable(tmp_path: pathlib.Path) -> None:
    with beside_pebble(tmp_path, httpPort=free_port()) as node:
        arn = request(node.start().wait_ready(), "alpn.example")
        assert "alpn.example" in member(node, arn, "FailureReason")
        member(node, arn, "Serial")


@pytest.mark.parametrize(
    ("text", "flags", "expected"),
    [
        ("kid\nprivate0", ["--acme-eab-key-id=kid"], "several lines"),
        ("HMAC=private0", ["--acme-eab-key-id=kid"], "in base64url or base64"),
        ("private0", [], "--acme-eab-key-id"),
    ],
)
def test_an_unusable_binding_prevents_the_start(
    tmp_path: pathlib.Path, text: str, flags: list[str], expected: str
) -> None:
    (tmp_path / "hmac").write_text(text)
    flags = [
        *flags,
        "--acme-directory=https://localhost:1/",
        f"--acme-eab-key-file={tmp_path}/hmac",
    ]
    node = Node(tmp_path, 1).start(*flags)
    try:
        assert node.process.wait(60) != 0
    finally:
        node.stop()
    assert expected in node.tail() and "private0" not in node.tail()
