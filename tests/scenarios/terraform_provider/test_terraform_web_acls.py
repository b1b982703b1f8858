"""Web ACLs in Terraform: they apply, plan empty, change in place, and destroy."""

from conftest import fetch
from terraform import configurations

# The provider reads each resource after a change anyway, and so does the plan between the applies.
NO_REFRESH = "-refresh=false"


# Each Terraform command takes tens of seconds with the provider's schemas of rules.
def test_a_web_acl_applies_plans_empty_changes_in_place_and_destroys(tmp_path, one, backend):
    shop = configurations(tmp_path, one, backend, "wafv2_")("web_acl.tf")
    shop.apply()
    url = one.url(shop.outputs()["api"], "live", "/items")
    assert (fetch(url).status, fetch(url, headers={"User-Agent": "Scanner/1"}).status) == (200, 403)
    assert fetch(f"{url}?file=../../a").status == 403
    shop.plans_nothing()
    changed = ("-var", "blocked=127.0.0.1/32")
    assert "0 added, 4 changed, 0 destroyed" in shop.apply(*changed, NO_REFRESH)
    assert fetch(url).status == 403
    shop.destroy(*changed, NO_REFRESH)
    assert "/shop/" not in str(one.client("wafv2").list_web_acls(Scope="REGIONAL"))
