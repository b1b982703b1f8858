"""The examples of the guides to units and to replacing a key."""

import re

from manual import block, free_ports, quickstart, replaced, run


def test_the_examples_bill_units_and_rotate_a_key(tmp_path, backend):
    ports = free_ports()
    call = 'curl -H "x-api-key: $value" http://localhost:4566/_aws/execute-api/$api/live/tomorrow\n'
    with quickstart(tmp_path, ports):
        script = block("sell") + block("units_tags") + call + block("rotate_key") + call
        script += block("units_file").replace("ann", "bob")
        said = run(replaced(script, ports | {"8000": backend.split(":")[1]}), tmp_path)
    assert re.search(r"gold .* ann .* 26 +9974 +units", said), said
    assert '{"message":"Forbidden"}' in said
    assert re.search(r"models-pro .* bob .* 25 +999975 +units", said), said
