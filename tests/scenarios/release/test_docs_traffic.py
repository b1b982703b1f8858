"""The examples of docs/limits.md and docs/web-acls.md."""

from manual import block, free_ports, quickstart, replaced, run


def test_the_account_is_limited_and_a_stage_is_closed(tmp_path, backend):
    ports = free_ports()
    script = block("account_limit") + block("protect_api") + block("closed_stage")
    with quickstart(tmp_path, ports):
        output = run(replaced(script, ports | {"7002": backend.split(":")[1]}), tmp_path)
    assert '"rateLimit": 500' in output and '"burstLimit": 1000' in output, output
    assert output.endswith('{"message":"Forbidden"}'), output
