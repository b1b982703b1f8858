"""The opening examples of docs/security.md and docs/portals.md."""

import re
import zipfile

from conftest import fetch, free_port
from manual import block, free_ports, quickstart, run


def test_the_doctor_reports_confinement(tmp_path):
    listeners = [
        f"export TURNPIKE_{name}=127.0.0.1:{free_port()}"
        for name in ("GATEWAY", "ADMIN", "METRICS", "CLUSTER")
    ]
    printed = run("\n".join([*listeners, block("security_doctor")]), tmp_path)
    # Which protections are enforced depends on the kernel.
    assert re.search(r"function confinement .*\bfiles\b", printed), printed


def test_an_api_gets_a_portal_a_reference_page_and_a_client(tmp_path):
    with quickstart(tmp_path, free_ports()):
        printed = run(block("seller_api") + block("portal_reference"), tmp_path)
        assert re.search(r"published: http://\w+\.portal\.localhost", printed), printed
        link = re.search(r"http://\S+/docs/\S+", printed)[0]
        assert "Forecasts for your applications." in fetch(link).text
    with zipfile.ZipFile(tmp_path / "weather.zip") as client:
        assert any(name.endswith(".py") for name in client.namelist())
