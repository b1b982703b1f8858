"""The chart's alerts and dashboards, what they ask, and a Prometheus that answers."""

import contextlib
import json
import pathlib
import re
import shutil
import subprocess
import urllib.parse

import pytest
import yaml

from charts import CHART
from conftest import eventually, fetch, free_port

needs_prometheus = pytest.mark.skipif(
    not shutil.which("promtool") or not shutil.which("prometheus"),
    reason="prometheus is not installed (Debian: apt-get install prometheus)",
)
DASHBOARDS = sorted((CHART / "dashboards").glob("*.json"))
RULES = CHART / "alerts.yaml"


def alerts():
    groups = yaml.safe_load(RULES.read_text())["groups"]
    return [rule for group in groups for rule in group["rules"] if "alert" in rule]


def promtool(rules, test, evaluation_interval, directory):
    """Runs one of promtool's unit tests on the text of a rule file, and returns its failures."""
    case = {"rule_files": ["rules.yaml"], "evaluation_interval": evaluation_interval}
    (directory / "rules.yaml").write_text(rules)
    (directory / "case.yaml").write_text(json.dumps(case | {"tests": [test]}))
    command = ["promtool", "test", "rules", str(directory / "case.yaml")]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    return done.stdout + done.stderr if done.returncode else ""


def panels(dashboard):
    """The queries of a dashboard's panels, by `title: refId`."""
    return {
        f"{panel['title']}: {target['refId']}": target["expr"]
        for panel in json.loads(dashboard.read_text())["panels"]
        for target in panel.get("targets", [])
    }


def chosen(query, **variables):
    """A query of a dashboard as Grafana sends it; `$1` is for Prometheus."""
    return re.sub(r"\$([a-z_]\w*)", lambda name: variables.get(name[1], ".*"), query)


class Prometheus:
    """A Prometheus that collects the metrics of some nodes every second."""

    def __init__(self, directory, nodes):
        self.directory = pathlib.Path(directory)
        (self.directory / "rules.yaml").write_text(RULES.read_text())
        targets = [node.address("metrics") for node in nodes]
        settings = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "3s"},
            "rule_files": ["rules.yaml"],
            "scrape_configs": [
                {"job_name": "turnpike", "static_configs": [{"targets": targets}]},
            ],
        }
        (self.directory / "prometheus.yaml").write_text(yaml.safe_dump(settings))
        self.address = f"127.0.0.1:{free_port()}"

    @contextlib.contextmanager
    def running(self):
        command = ["prometheus", f"--config.file={self.directory}/prometheus.yaml"]
        command += [f"--web.listen-address={self.address}"]
        command += [f"--storage.tsdb.path={self.directory}/data"]
        with open(self.directory / "log", "wb") as log:
            process = subprocess.Popen(command, stdout=log, stderr=log)

        def ready():
            assert process.poll() is None, (self.directory / "log").read_text()
            with contextlib.suppress(OSError):
                return fetch(f"http://{self.address}/-/ready").status == 200

        try:
            eventually(ready, what="Prometheus")
            yield self
        finally:
            process.terminate()
            process.wait(20)

    def get(self, path, **parameters):
        query = urllib.parse.urlencode(parameters)
        answer = fetch(f"http://{self.address}/api/v1/{path}?{query}").json()
        assert answer["status"] == "success", (parameters, answer)
        return answer["data"]

    def ask(self, query):
        return self.get("query", query=query)["result"]
