"""The examples of the pages on operating a cluster."""

import pathlib
import re

import pytest

from conftest import BINARY
from manual import block, free_ports, quickstart, replaced, run


@pytest.fixture
def ports():
    return free_ports()


def test_three_nodes_as_the_docs_start_them(tmp_path, ports):
    program = pathlib.Path(BINARY).resolve()
    status = f"{program} cluster status --output json --admin-url http://127.0.0.1:{ports['9002']}"

    def live(count):
        """Waits until so many nodes serve."""
        ready = f'until [ "$(grep -c "^ready node=" printed)" = {count} ]; do sleep 0.2; done'
        return f"{ready}\nuntil [ $({status} | grep -c '\"live\": true') = {count} ]; do sleep 0.2; done"

    steps = [
        # The nodes end with the shell that started them.
        "exec >printed\ntrap 'kill $(jobs -p); wait' EXIT",
        replaced(block("three"), ports),
        live(3),
        status,
        replaced(block("drain"), ports),
        replaced(block("token"), ports),
        live(4),
        replaced(block("backup"), ports),
    ]
    run("\n".join(steps), tmp_path)
    printed = (tmp_path / "printed").read_text()
    # The fifth is the new cluster's.
    assert printed.count("ready node=") == 5 and "NODE  ROLE" in printed
    assert printed.count("INDEX  DOCUMENTS") == 2
    assert re.search(r"restored \d+ documents of cluster", printed)
    assert printed.count('"live": true') == 3
    assert "node 2 is drained: " in printed and "node 2 serves\n" in printed


def test_metrics_alarms_and_the_audit_trail_as_the_docs_show_them(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("statistics") + block("alarm") + block("audit"), ports), tmp_path)
        assert (
            '"Sum": 3.0' in said and "REQUESTS/S" in said and "INSUFFICIENT_DATA to ALARM" in said
        )
        assert re.search(r"root +127.0.0.1 +PutMetricAlarm +done +errors", said)
