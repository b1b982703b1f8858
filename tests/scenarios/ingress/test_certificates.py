"""AWS Certificate Manager: certificates are imported, renewed, tagged, listed and deleted, by boto3
and by Terraform, each call on another node than the last."""

import botocore.exceptions
import pytest

from certificates import Authority, self_signed
from conftest import KEY, SECRET, Turns, plain, refused
from identities import adding, statement, user
from terraform import configurations

MISSING = "arn:aws:acm:us-east-1:000000000000:certificate/11111111-2222-3333-4444-555555555555"
NO_BLOCK = "no PEM block was found; expected a line that starts with -----BEGIN"


@pytest.fixture
def acm(three):
    """Gives what an operation answers, on the next node."""
    turns = Turns(three, "acm")
    return lambda operation, **members: plain(getattr(turns, operation)(**members))


@pytest.fixture
def pair(tmp_path):
    """Makes a certificate for hosts, and gives the members of ImportCertificate."""

    def make(*hosts, **options):
        self_signed(tmp_path / "leaf.pem", tmp_path / "leaf.key", *hosts, **options)
        files = {"Certificate": "leaf.pem", "PrivateKey": "leaf.key"}
        return {member: (tmp_path / name).read_bytes() for member, name in files.items()}

    return make


def test_a_certificate_is_imported_renewed_and_deleted(acm, pair, three):
    first = pair("a.example", "*.b.example")
    tags = [{"Key": "a", "Value": "1"}]
    arn = acm("import_certificate", **first, Tags=tags)["CertificateArn"]
    shown = acm("get_certificate", CertificateArn=arn)
    assert shown == {"Certificate": first["Certificate"].decode()}
    described = acm("describe_certificate", CertificateArn=arn)["Certificate"]
    assert described["SubjectAlternativeNames"] == ["a.example", "*.b.example"]
    assert (described["Status"], described["Type"]) == ("ISSUED", "IMPORTED")
    assert (described["Subject"], described["KeyAlgorithm"]) == ("CN=elsewhere", "EC-prime256v1")
    assert described["InUseBy"] == [] and described["NotAfter"] > described["ImportedAt"]

    second = pair("a.example")
    assert acm("import_certificate", CertificateArn=arn, **second) == {"CertificateArn": arn}
    assert acm("get_certificate", CertificateArn=arn)["Certificate"] != shown["Certificate"]
    assert acm("list_tags_for_certificate", CertificateArn=arn)["Tags"] == tags

    more = [{"Key": "a", "Value": "2"}, {"Key": "b"}]
    acm("add_tags_to_certificate", CertificateArn=arn, Tags=more)
    gone = [{"Key": "a", "Value": "another"}, {"Key": "b"}]
    acm("remove_tags_from_certificate", CertificateArn=arn, Tags=gone)
    assert acm("list_tags_for_certificate", CertificateArn=arn)["Tags"] == more[:1]

    domain = {"domainName": "certificates.example.com"}
    gateway = three[1].client()
    regional = {"types": ["REGIONAL"]}
    gateway.create_domain_name(**domain, regionalCertificateArn=arn, endpointConfiguration=regional)
    used = acm("describe_certificate", CertificateArn=arn)["Certificate"]["InUseBy"]
    assert used == ["arn:aws:apigateway:us-east-1::/domainnames/certificates.example.com"]
    in_use = f"Certificate {arn} in account 000000000000 is in use."
    delete = lambda: acm("delete_certificate", CertificateArn=arn)
    refused(delete, "ResourceInUseException", 400, in_use)
    gateway.delete_domain_name(**domain)
    delete()
    refused(delete, "ResourceNotFoundException", 400, f"Could not find certificate {arn}.")


def test_what_can_not_be_used_changes_nothing(acm, pair, tmp_path):
    one, other = pair("a.example"), pair("a.example")
    arn = acm("import_certificate", **one)["CertificateArn"]
    leaf, key = Authority(tmp_path).sign("signed.example")
    signed = {"Certificate": leaf.read_bytes(), "PrivateKey": key.read_bytes()}
    for members, message in [
        (
            {**one, "PrivateKey": other["PrivateKey"]},
            "The private key does not match the certificate.",
        ),
        ({**one, "PrivateKey": b"no key"}, f"The private key is not supported. ({NO_BLOCK})"),
        (
            {**one, "Certificate": b"none"},
            "Unable to parse certificate. Please ensure the certificate is in PEM format. "
            f"(Certificate: {NO_BLOCK})",
        ),
        (
            {**signed, "CertificateChain": one["Certificate"]},
            "Could not validate the certificate with the certificate chain.",
        ),
    ]:
        call = lambda: acm("import_certificate", CertificateArn=arn, **members)
        refused(call, "ValidationException", 400, message)
    assert acm("get_certificate", CertificateArn=arn)["Certificate"] == one["Certificate"].decode()
    missing = ("ResourceNotFoundException", 400, f"Could not find certificate {MISSING}.")
    refused(lambda: acm("import_certificate", CertificateArn=MISSING, **one), *missing)
    with pytest.raises(
        botocore.exceptions.ClientError, match="Import a certificate with ImportCertificate"
    ):
        acm("request_certificate", DomainName="a.example")
    chain = (tmp_path / "authority.pem").read_bytes()
    whole = acm("import_certificate", **signed, CertificateChain=chain)["CertificateArn"]
    assert acm("get_certificate", CertificateArn=whole)["CertificateChain"] == chain.decode()
    for each in (arn, whole):
        acm("delete_certificate", CertificateArn=each)


def test_certificates_are_listed_by_kind_in_pages(acm, pair):
    rsa = pair("rsa.example", newkey=["-newkey", "rsa:2048", "-nodes"])
    made = [acm("import_certificate", **rsa) for _ in range(3)]
    made.append(acm("import_certificate", **pair("curve.example")))
    *arns, curve = [each["CertificateArn"] for each in made]
    found, more = [], {}
    while True:
        page = acm("list_certificates", MaxItems=2, **more)
        found += [item["CertificateArn"] for item in page["CertificateSummaryList"]]
        if "NextToken" not in page:
            break
        more = {"NextToken": page["NextToken"]}
    assert sorted(found) == sorted(arns)
    kinds = {"keyTypes": ["EC_prime256v1"]}
    listed = acm("list_certificates", Includes=kinds)["CertificateSummaryList"]
    assert [item["CertificateArn"] for item in listed] == [curve]
    assert listed[0]["InUse"] is False
    assert acm("list_certificates", CertificateStatuses=["EXPIRED"])["CertificateSummaryList"] == []
    for arn in (*arns, curve):
        acm("delete_certificate", CertificateArn=arn)


def test_strangers_may_not_import(three, pair):
    for options in ({"secret": SECRET + "x"}, {"key": KEY[::-1]}, {"signature": "apigateway"}):
        client = three[0].client("acm", **options)
        with pytest.raises(botocore.exceptions.ClientError) as caught:
            client.import_certificate(**pair("a.example"))
        assert caught.value.response["Error"]["Code"] in (
            "InvalidSignatureException",
            "UnrecognizedClientException",
        )


def test_permissions_for_certificates(three, acm, pair):
    arn = acm("import_certificate", **pair("a.example"), Tags=[{"Key": "team", "Value": "a"}])
    arn = arn["CertificateArn"]
    describe = ("DescribeCertificate", "describe_certificate", {"CertificateArn": arn})
    tag = {"CertificateArn": arn, "Tags": [{"Key": "cost", "Value": "b"}]}
    tagging = ("AddTagsToCertificate", "add_tags_to_certificate", tag)
    for allowed, (operation, name, members), more, is_allowed in [
        (statement("acm:*", arn), describe, {}, True),
        # A list is about all of them, whatever else a call says.
        (
            statement("acm:*", arn),
            ("ListCertificates", "list_certificates", {}),
            {"CertificateArn": arn},
            False,
        ),
        (on("aws:ResourceTag/team", "a"), describe, {}, True),
        (on("aws:ResourceTag/team", "b"), describe, {}, False),
        (on("aws:RequestTag/cost", "b"), tagging, {}, True),
        (on("aws:RequestTag/cost", "a"), tagging, {}, False),
        (on("aws:TagKeys", "cost"), tagging, {}, True),
        (on("aws:RequestTag/cost", "b"), describe, {"Tags": tag["Tags"]}, False),
    ]:
        with user(three[0].client("iam"), "keeper", allowed) as made:
            client = adding(three[0].client("acm", **made), operation, **more)
            call = lambda: getattr(client, name)(**members)
            if is_allowed:
                call()
            else:
                refused(call, "AccessDeniedException", 400)
    acm("delete_certificate", CertificateArn=arn)


def on(key, value):
    """Allows everything of ACM's if a condition key has this value."""
    return statement("acm:*", Condition={"StringEquals": {key: value}})


def test_terraform_imports_replaces_in_place_and_destroys(tmp_path, three, backend):
    certificate = configurations(tmp_path, three[0], backend)("certificate.tf")
    renew = lambda: self_signed(tmp_path / "leaf.pem", tmp_path / "leaf.key", "tf.example.com")
    renew()
    certificate.apply()
    arn = certificate.outputs()["arn"]
    certificate.plans_nothing()
    renew()
    assert "must be replaced" not in certificate.apply()
    assert certificate.outputs()["arn"] == arn
    certificate.plans_nothing()
    shown = three[1].client("acm").get_certificate(CertificateArn=arn)["Certificate"]
    assert shown == (tmp_path / "leaf.pem").read_text()
    certificate.destroy()
    with pytest.raises(botocore.exceptions.ClientError, match="Could not find certificate"):
        three[2].client("acm").get_certificate(CertificateArn=arn)
