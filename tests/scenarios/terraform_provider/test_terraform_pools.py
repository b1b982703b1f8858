"""Load balancers in Terraform: they apply, plan empty, change in place, and destroy."""

import re

from conftest import eventually, fetch
from terraform import configurations


def test_a_pool_applies_plans_empty_changes_in_place_and_destroys(tmp_path, three, backend):
    pool = configurations(tmp_path, three[0], backend)("pool.tf")
    pool.apply()
    outputs = pool.outputs()
    assert outputs["read"] == ["shop.elb.turnpike.internal", "10", "HTTPS", "5"]
    status = lambda path: fetch(three[1].url(outputs["api"], "live", path)).status
    eventually(lambda: (status("/open"), status("/closed")) == (200, 403))
    pool.plans_nothing()
    changed = ("-var", "changed=true")
    replaced = re.findall(r"# (\S+) must be replaced", pool.apply(*changed))
    assert replaced == ["aws_lb_target_group_attachment.shop"]
    eventually(lambda: (status("/open"), status("/closed")) == (200, 410))
    pool.plans_nothing(*changed)
    pool.destroy(*changed)
    elb = three[2].client("elbv2")
    left = str([elb.describe_load_balancers(), elb.describe_target_groups()])
    assert not re.search("/(shop|spare|plain)/", left)
