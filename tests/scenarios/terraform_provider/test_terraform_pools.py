"""Load balancers in Terraform: they apply, plan empty, change in place, and destroy."""

import re

from conftest import eventually, fetch, free_port
from manual import block, replaced
from terraform import configurations


def test_a_pool_applies_plans_empty_changes_in_place_and_destroys(tmp_path, three, backend):
    pool = configurations(tmp_path, three[0], backend)("pool.tf")
    # The manual's example shares this apply: the provider sleeps for a minute in each one.
    targets = {"7001": free_port(), "7002": backend.split(":")[1]}
    (tmp_path / "manual.tf").write_text(replaced(block("balancer_configuration"), targets))
    pool.apply()
    outputs = pool.outputs()
    assert outputs["read"] == ["shop.elb.turnpike.internal", "10", "HTTPS", "5"]
    status = lambda path: fetch(three[1].url(outputs["api"], "live", path)).status
    eventually(lambda: (status("/open"), status("/closed")) == (200, 403))
    eventually(lambda: fetch(three[1].url(outputs["inventory_api"], "items")).status == 200)
    pool.plans_nothing()
    changed = ("-var", "changed=true")
    recreated = re.findall(r"# (\S+) must be replaced", pool.apply(*changed))
    assert recreated == ["aws_lb_target_group_attachment.shop"]
    eventually(lambda: (status("/open"), status("/closed")) == (200, 410))
    pool.plans_nothing(*changed)
    pool.destroy(*changed)
    elb = three[2].client("elbv2")
    left = str([elb.describe_load_balancers(), elb.describe_target_groups()])
    assert not re.search("/(shop|spare|plain|inventory)/", left)
