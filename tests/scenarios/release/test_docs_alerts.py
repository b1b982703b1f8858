"""The example of the guide to alerts."""

import re

from manual import ROOT, block, run
from monitoring import needs_prometheus


@needs_prometheus
def test_prometheus_accepts_the_configuration_and_finds_the_rules(tmp_path):
    (tmp_path / "helm").symlink_to(ROOT / "helm")
    (tmp_path / "prometheus.yml").write_text(block("prometheus_config"))
    output = run("promtool check config prometheus.yml", tmp_path)
    assert re.search(r"helm/alerts\.yaml\s+SUCCESS: [1-9]\d* rules found", output), output
