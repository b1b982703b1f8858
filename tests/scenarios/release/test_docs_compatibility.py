"""The example of docs/aws-compatibility.md."""

from manual import block, free_ports, quickstart, run


def test_a_setting_without_effect_is_accepted_and_returned(tmp_path):
    with quickstart(tmp_path, free_ports()):
        assert run(block("compatibility_edge"), tmp_path).strip() == "EDGE"
