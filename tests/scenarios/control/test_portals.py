"""Portals and their products: refusals, quotas, tags and permissions. test_v2_operations.py goes
through their lives."""

from collections.abc import Iterator

import pytest
from botocore.client import BaseClient

from conftest import Node, build
from identities import statement, user
from operations import PORTAL, refusal

PAGE = {"DisplayContent": {"Title": "Start", "Body": "Get a key."}}


@pytest.fixture(scope="module")
def client(one: Node) -> BaseClient:
    return one.client("apigatewayv2", parameter_validation=False)


@pytest.fixture
def product(client: BaseClient) -> Iterator[dict]:
    made = {"PortalProductId": client.create_portal_product(DisplayName="Pets")["PortalProductId"]}
    yield made
    client.delete_portal_product(**made)


def test_bad_portals_are_refused(client: BaseClient, product: dict) -> None:
    arn, before = client.get_portal_product(**product)["PortalProductArn"], client.list_portals()
    domain = {"CertificateArn": "no certificate", "DomainName": "docs.example.com"}
    for members, expected in [
        ({"Authorization": {}}, "400 Exactly one of 'cognitoConfig' and 'none'"),
        ({"Authorization": {"CognitoConfig": {}}}, "400 AppClientId must be specified"),
        ({"EndpointConfiguration": {"AcmManaged": domain}}, "400 Invalid certificateArn"),
        ({"PortalContent": {"DisplayName": "ab"}}, "must have 3 to 255 characters"),
        ({"PortalContent": {"DisplayName": "abc"}}, "400 Theme must be specified"),
        ({"IncludedPortalProductArns": [arn + "x"]}, "400 Invalid ARN"),
        ({"IncludedPortalProductArns": [arn, arn]}, "is specified more than once"),
    ]:
        assert expected in refusal(client, "CreatePortal", **PORTAL | members), members
    assert client.list_portals()["Items"] == before["Items"]


def test_bad_parts_of_products_are_refused(
    one: Node, client: BaseClient, product: dict, backend: str
) -> None:
    api, _ = build(one.client(), backend)
    one.client().create_deployment(restApiId=api, stageName="live")
    method = {"RestApiId": api, "Stage": "live", "Path": "/pets", "Method": "GET"}
    for other in ({"Stage": "none"}, {"Path": "/none"}, {"Method": "PUT"}):
        page = {**product, "RestEndpointIdentifier": {"IdentifierParts": method | other}}
        assert "is not deployed" in refusal(client, "CreateProductRestEndpointPage", **page)
    for operation, members, expected in [
        ("UpdatePortalProduct", {"DisplayOrder": {"OverviewPageArn": "a"}}, "400 Invalid ARN"),
        ("PutPortalProductSharingPolicy", {"PolicyDocument": "{"}, "400 Invalid policyDocument"),
        ("GetPortalProductSharingPolicy", {}, "404 The portal product"),
        ("GetPortalProduct", {"ResourceOwnerAccountId": "111122223333"}, "404 The account"),
        ("CreateProductPage", {"DisplayContent": {"Title": "a"}}, "400 Body must be specified"),
        ("GetProductPage", {"ProductPageId": "none"}, "404 Invalid page identifier"),
    ]:
        assert expected in refusal(client, operation, **product, **members), operation


def test_pages_are_limited_and_listed_in_parts(client: BaseClient, product: dict) -> None:
    made = [client.create_product_page(**product, **PAGE)["ProductPageId"] for _ in range(40)]
    assert "429 A portal product may have at most 40" in refusal(
        client, "CreateProductPage", **product, **PAGE
    )
    first = client.list_product_pages(**product)
    second = client.list_product_pages(**product, NextToken=first["NextToken"])
    assert [page["ProductPageId"] for page in first["Items"] + second["Items"]] == sorted(made)


def test_policies_see_tags_names_and_products(one: Node, client: BaseClient, product: dict) -> None:
    made, arn = (
        client.create_portal(**PORTAL),
        client.get_portal_product(**product)["PortalProductArn"],
    )
    portal = {"PortalId": made["PortalId"]}
    wanted = {"aws:ResourceTag/team": "a", "apigateway:Resource/PortalDisplayName": "Shop"}
    allowed = statement("apigateway:*Portal", made["PortalArn"], Condition={"StringEquals": wanted})
    with user(one.client("iam"), "publisher", allowed) as credentials:
        limited = one.client("apigatewayv2", **credentials)
        assert "apigateway:PublishPortal" in refusal(limited, "PublishPortal", **portal)
        client.tag_resource(ResourceArn=made["PortalArn"], Tags={"team": "a"})
        limited.publish_portal(**portal)
        said = refusal(limited, "UpdatePortal", **portal, IncludedPortalProductArns=[arn])
        assert f"apigateway:GetPortalProduct on resource: {arn}" in said
    assert "must be disabled" in refusal(client, "DeletePortal", **portal)
    client.disable_portal(**portal)
    assert "409 The portal" in refusal(client, "DisablePortal", **portal)
    client.delete_portal(**portal)
