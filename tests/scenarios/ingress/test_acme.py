"""Certificates that are requested: an authority that speaks ACME validates the host names at every
node and issues them, and they are renewed while the leader dies."""

import contextlib
import datetime
import ssl

import pytest

from acme_server import AcmeServer
from conftest import eventually, free_port, nodes, refused
from tls_clients import REGIONAL, connected, port

CONTACT = "mailto:certificates@example.com"


@pytest.fixture(scope="module")
def authority():
    server = AcmeServer()
    yield server
    server.close()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory, authority):
    """Three nodes that get certificates from `authority`."""
    place = lambda number: {
        "environment": {
            "TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}",
            "TURNPIKE_ACME_DIRECTORY": f"{authority.url}/directory",
            "TURNPIKE_ACME_CONTACT": CONTACT,
        }
    }
    with nodes(tmp_path_factory.mktemp("acme"), 3, place) as started:
        authority.places = [places(node) for node in started]
        yield started


@pytest.fixture(autouse=True)
def usual(authority):
    """What a scenario has told the authority is not for the next one."""
    yield
    authority.before_validation = lambda name: None
    authority.kinds = ["http-01", "tls-alpn-01"]


def places(node):
    return node.ports["gateway"], port(node)


def request(node, name, **members):
    answer = node.client("acm").request_certificate(DomainName=name, **members)
    return answer["CertificateArn"]


def described(node, arn):
    return node.client("acm").describe_certificate(CertificateArn=arn)["Certificate"]


def issued(node, arn):
    """Waits for a certificate."""
    return eventually(
        lambda: (found := described(node, arn))["Status"] == "ISSUED" and found,
        what="a certificate",
    )


def serials(cluster, authority, name):
    """The certificates that clients are shown who trust the authority, by all nodes."""
    context, found = ssl.create_default_context(cadata=authority.pem), set()
    for node in cluster:
        with (
            contextlib.suppress(
                ssl.SSLError, ConnectionError
            ),  # the node may just have been killed
            connected(node, context, name) as connection,
        ):
            found.add(connection.getpeercert()["serialNumber"])
            continue
        found.add(None)
    return found


@pytest.mark.parametrize("kind", ["http-01", "tls-alpn-01"])
def test_every_node_proves_to_the_authority_whose_a_host_name_is(cluster, authority, kind):
    authority.kinds = ["dns-01", kind]
    first, second = f"{kind}.example", f"second.{kind}.example"
    states = []
    authority.before_validation = lambda name: states.append(described(cluster[1], arn)["Status"])
    arn = request(cluster[0], first, SubjectAlternativeNames=[second, first.upper()])
    shown = issued(cluster[2], arn)
    assert set(states) == {"PENDING_VALIDATION"}
    assert (shown["Type"], shown["DomainName"]) == ("AMAZON_ISSUED", first)
    assert shown["SubjectAlternativeNames"] == [first, second]
    assert (shown["KeyAlgorithm"], shown["RenewalEligibility"]) == ("RSA-2048", "ELIGIBLE")
    assert {one["ValidationStatus"] for one in shown["DomainValidationOptions"]} == {"SUCCESS"}
    asked = {entry for entry in authority.validated if entry[0] in (first, second)}
    gateways = [node.ports["gateway"] for node in cluster]
    assert asked == {(name, kind, gateway) for name in (first, second) for gateway in gateways}
    assert authority.contacts == [CONTACT] and len(authority.accounts) == 1
    listed = cluster[1].client("acm").list_certificates()["CertificateSummaryList"]
    assert arn in [one["CertificateArn"] for one in listed]
    cluster[1].client("acm").delete_certificate(CertificateArn=arn)


def test_the_caller_is_told_what_the_authority_refuses(cluster, authority):
    acm = cluster[0].client("acm")
    authority.refused.add("refused.example")
    arn = request(cluster[0], "refused.example")
    told = eventually(lambda: described(cluster[1], arn).get("FailureReason"), what="a reason")
    assert "refused.example is on our list" in told
    assert described(cluster[2], arn)["Status"] == "FAILED"
    pending = ("RequestInProgressException", 400, f"Certificate {arn} has not been issued yet.")
    refused(lambda: acm.get_certificate(CertificateArn=arn), *pending)
    acm.delete_certificate(CertificateArn=arn)

    # What may pass is tried again.
    authority.kinds = ["dns-01"]
    arn = request(cluster[0], "later.example")
    told = eventually(lambda: described(cluster[1], arn).get("FailureReason"), what="a reason")
    assert told == "later.example: the authority offers neither HTTP-01 nor TLS-ALPN-01"
    assert described(cluster[1], arn)["Status"] == "PENDING_VALIDATION"
    authority.kinds = ["http-01"]
    assert "FailureReason" not in issued(cluster[1], arn)

    wildcard = lambda: request(cluster[0], "a.example", SubjectAlternativeNames=["*.a.example"])
    refused(wildcard, "InvalidParameterException", 400)


def test_a_repeated_call_is_one_request(cluster):
    members = {"IdempotencyToken": "once", "Tags": [{"Key": "a", "Value": "1"}]}
    first, second = (request(node, "once.example", **members) for node in cluster[:2])
    assert first == second != request(cluster[2], "once.example", IdempotencyToken="twice")
    tags = cluster[2].client("acm").list_tags_for_certificate(CertificateArn=first)["Tags"]
    assert tags == members["Tags"]


def test_a_certificate_is_renewed_while_the_leader_dies(cluster, authority):
    name = "renewed.example"
    # Two thirds of its lifetime are over; it is renewed after a third of the rest.
    authority.lifetimes[name] = (datetime.timedelta(hours=1), datetime.timedelta(minutes=1))
    arn = request(cluster[0], name, KeyAlgorithm="EC_prime256v1")
    # The domain name is served with the certificate as soon as there is one.
    client = cluster[1].client()
    client.create_domain_name(domainName=name, regionalCertificateArn=arn, **REGIONAL)
    shown = lambda: serials(living, authority, name)
    living = list(cluster)
    [before] = eventually(
        lambda: len(found := shown()) == 1 and None not in found and found, what="a certificate"
    )

    def kill_the_leader(validated):
        if validated == name and len(living) == len(cluster):
            members = cluster[0].status()["members"]
            leader = next(member["id"] for member in members if member["role"] == "leader")
            dying = next(node for node in cluster if node.number == leader)
            living.remove(dying)
            authority.places = [places(node) for node in living]
            dying.kill()

    authority.before_validation = kill_the_leader
    renewed = lambda: len(found := shown()) == 1 and not found & {None, before}
    eventually(renewed, within=120, what="a renewed certificate")
    assert len(living) == 2
    assert issued(living[0], arn)["NotAfter"] > datetime.datetime.now(
        datetime.UTC
    ) + datetime.timedelta(days=80)
