"""Renewal information (RFC 9773), profiles and rate limits, which Debian's Pebble lacks."""

import collections
import contextlib
import datetime
import email.utils
import pathlib
import re
from collections.abc import Iterator

import pytest

from acme_server import AcmeServer, Problem
from conftest import Node, eventually, nodes

HOUR, DAY = datetime.timedelta(hours=1), datetime.timedelta(days=1)
PROFILES = {"profiles": {"shortlived": "Six days", "classic": "Ninety days"}}


@pytest.fixture(scope="module")
def authority() -> Iterator[AcmeServer]:
    with contextlib.closing(AcmeServer()) as server:
        yield server


@pytest.fixture(scope="module")
def node(authority: AcmeServer, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    environment = {
        "TURNPIKE_ACME_DIRECTORY": f"{authority.url}/directory",
        "TURNPIKE_ACME_PROFILE": "shortlived",
    }
    with nodes(tmp_path_factory.mktemp("ari"), 1, lambda _: {"environment": environment}) as found:
        authority.places = [(found[0].ports["gateway"], None)]
        authority.kinds = ["http-01"]
        yield found[0]


@pytest.fixture(autouse=True)
def defaults(authority: AcmeServer) -> None:
    authority.directory = {"renewalInfo": f"{authority.url}/renewal", "meta": PROFILES}
    authority.before_order = authority.renewal_info = lambda _: None


def request(node: Node, name: str) -> str:
    acm = node.client("acm")
    return acm.request_certificate(DomainName=name, KeyAlgorithm="EC_prime256v1")["CertificateArn"]


def failure(node: Node, arn: str) -> str:
    acm = node.client("acm")
    described = lambda: acm.describe_certificate(CertificateArn=arn)["Certificate"]
    return eventually(lambda: described().get("FailureReason"), within=90, pause=0.2)


def orders(authority: AcmeServer, name: str) -> list[dict]:
    return [it for it in authority.requested if it["identifiers"][0]["value"] == name]


def certificates(authority: AcmeServer, name: str, count: int) -> list[str]:
    found = lambda: authority.identifiers.get(name, [])
    eventually(lambda: len(found()) >= count, within=90, what=f"certificate {count} of {name}")
    return found()


def window(start: datetime.timedelta, length: datetime.timedelta = HOUR) -> dict:
    now = datetime.datetime.now(datetime.UTC)
    start, end = (now + start).isoformat(), (now + start + length).isoformat()
    return {
        "suggestedWindow": {"start": start, "end": end},
        "explanationURL": "https://why.example",
    }


def test_a_revocation_leads_to_an_early_renewal(node: Node, authority: AcmeServer) -> None:
    checks = collections.Counter()
    names = [f"{it}.example" for it in ("revoked", "conflict", "patient", "invalid")]

    def renewal_info(identifier: str) -> tuple[dict, dict]:
        checks[identifier] += 1
        first = {found[0]: name for name, found in authority.identifiers.items()}
        match first.get(identifier), checks[identifier]:
            case "revoked.example", 1:
                return {"Retry-After": "1"}, window(30 * DAY)
            case "revoked.example" | "conflict.example", _:
                return {}, window(-DAY)
            case "invalid.example", _:
                return {"Retry-After": "1"}, window(-DAY, -HOUR)
        return {"Retry-After": "9" * 30}, window(30 * DAY)

    def reject_replaces(order: dict) -> None:
        if "replaces" in order and order in orders(authority, "conflict.example"):
            raise Problem("alreadyReplaced", "another order replaces it", 409)

    authority.renewal_info, authority.before_order = renewal_info, reject_replaces
    for name in reversed(names):
        request(node, name)
    for name, replaced in [("revoked.example", [0, 1]), ("conflict.example", [0, 1, 0])]:
        first = certificates(authority, name, 2)[0]
        expected = [("shortlived", first if it else None) for it in replaced]
        assert [(it["profile"], it.get("replaces")) for it in orders(authority, name)] == expected
    # These were requested before the one that has been checked twice.
    for name in names[2:]:
        [only] = certificates(authority, name, 1)
        assert eventually(lambda it=only: checks[it]) == 1
    assert "https://why.example" in pathlib.Path(f"{node.data}.log").read_text()


def test_an_unknown_profile_is_reported(node: Node, authority: AcmeServer) -> None:
    for meta, advice in [({}, "remove --acme-profile"), ({"profiles": {"a": ""}}, "one of: a")]:
        authority.directory["meta"] = meta
        arn = request(node, "profile.example")
        assert advice in failure(node, arn)
        node.client("acm").delete_certificate(CertificateArn=arn)
    assert not orders(authority, "profile.example")


def test_a_rate_limit_is_shown_and_outlasts_a_restart(node: Node, authority: AcmeServer) -> None:
    now = datetime.datetime.now(datetime.UTC)
    date = email.utils.format_datetime(now + 5 * HOUR, usegmt=True)
    limits = {
        "seconds.example": (429, "7200", 2 * HOUR),
        "date.example": (403, date, 5 * HOUR),
        "huge.example": (503, "9" * 30, 7 * DAY),
    }

    def limit(order: dict) -> None:
        name = order["identifiers"][0]["value"]
        if name in limits:
            status, value, _ = limits[name]
            raise Problem("rateLimited", "too many certificates", status, {"Retry-After": value})
        if len(orders(authority, name)) == 1:
            raise Problem("serverInternal", "try again", 500)

    authority.before_order = limit
    for name, arn in [(name, request(node, name)) for name in limits]:
        reason = failure(node, arn)
        at = re.search(r"too many certificates.* next attempt is at (\S+)$", reason).group(1)
        assert abs(datetime.datetime.fromisoformat(at) - now - limits[name][2]) < HOUR / 2
    node.kill()
    node.start().wait_ready()
    # This later request gets its second attempt after the usual pause. The others would have, too.
    request(node, "witness.example")
    certificates(authority, "witness.example", 1)
    assert [len(orders(authority, name)) for name in limits] == [1, 1, 1]
