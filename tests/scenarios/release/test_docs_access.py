"""The examples of the guides to identities, functions and stacks."""

import pytest

from manual import block, free_ports, quickstart, replaced, run


@pytest.fixture
def ports():
    return free_ports()


def test_users_and_roles_as_the_docs_make_them(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("users"), ports), tmp_path)
        assert "export AWS_SECRET_ACCESS_KEY=" in said and "ann   AKIA" in said
        start = replaced(block("users"), ports).splitlines()[0]
        said = run("\n".join([start, replaced(block("roles"), ports)]), tmp_path)
        assert "assumed-role/deployer/today" in said
        said = run("\n".join([start, replaced(block("admin"), ports)]), tmp_path)
        assert '"leader"' in said


def test_functions_as_the_docs_make_them(tmp_path, ports):
    with quickstart(tmp_path, ports, arguments=["--functions", "on"]):
        said = run(replaced(block("functions"), ports), tmp_path)
        assert (
            '{"hello": "you", "left": ' in said
            and "asked by you" in said
            and "REPORT RequestId: " in said
        )
        said = run(
            "\n".join(
                [
                    replaced(block("functions"), ports).splitlines()[0],
                    replaced(block("guarded"), ports),
                ]
            ),
            tmp_path,
        )
        assert '{"orders of": "ali"}' in said and said.endswith('{"message":"Unauthorized"}')


def test_a_stack_as_the_docs_deploy_it(tmp_path, ports):
    with quickstart(tmp_path, ports):
        assert run(replaced(block("stack"), ports), tmp_path).endswith('["Middlemarch"]')


def test_aws_services_at_an_emulator(tmp_path, ports, moto):
    ports["5000"] = moto.rpartition(":")[2]
    start = replaced(block("emulated"), ports).splitlines()
    assert start[1] == "turnpike quickstart"
    environment = dict(
        setting.split("=", 1) for setting in start[0].removeprefix("export ").split()
    )
    with quickstart(tmp_path, ports, environment):
        said = run(replaced(block("services"), ports), tmp_path)
    assert '{"taken": true}' in said and '"S": "paint the fence"' in said
