"""Terraform with HTTP APIs."""

from pathlib import Path

from conftest import Node, fetch, refused
from terraform import configurations
from user_pools import Issuer


def test_an_http_api_applies_plans_empty_changes_in_place_and_is_destroyed(
    tmp_path: Path, three: list[Node], backend: str
) -> None:
    shop = configurations(tmp_path, three[0], backend)("shop.tf")
    issuer = Issuer()
    shop.environment["TF_VAR_issuer"] = f"{issuer.url}/own"
    shop.apply()
    shop.plans_nothing()
    shop.environment["TF_VAR_title"] = "second"
    said = shop.apply()
    assert "Resources: 0 added, 10 changed, 0 destroyed" in said, said
    known = shop.outputs()["imports"]
    api = known["aws_apigatewayv2_api.shop"]
    assert fetch(three[2].url(api, "pets/1")).headers["mapped"] == "yes"
    # This also shows that nothing is left to change.
    shop.imports_unchanged(known)
    shop.destroy()
    issuer.shutdown()
    refused(lambda: three[1].client("apigatewayv2").get_api(ApiId=api), "NotFoundException", 404)
