"""The examples of the guides to identities, permissions, functions and stacks.

test_deploy_tools.py runs those of docs/stacks.md#deploy-tools.
"""

import shutil

import pytest

from conftest import KEY, SECRET, nodes
from identities import credentials, trust
from manual import ROOT, block, free_ports, quickstart, replaced, run
from preloaded_aws import preloaded_aws  # noqa: F401
from user_pools import Issuer

ENV = 'eval "$(turnpike env)"'


@pytest.fixture(scope="module")
def shell(tmp_path_factory):
    """Runs examples in the directory of a quickstart that the module shares."""
    directory, ports = tmp_path_factory.mktemp("access"), free_ports()
    with quickstart(directory, ports, arguments=["--functions", "on"]):
        yield lambda *scripts: run(replaced("\n".join(scripts), ports), directory), directory


def exports(**variables):
    return "export " + " ".join(f"AWS_{name}='{value}'" for name, value in variables.items())


def exported(line):
    """The variables that an `export` command sets."""
    return dict(word.split("=", 1) for word in line.removeprefix("export ").split())


def test_users_roles_and_policies(shell):
    sh, directory = shell
    output = sh(block("users"))
    assert "export AWS_SECRET_ACCESS_KEY=" in output and "ann   AKIA" in output
    assert "assumed-role/deployer/today" in sh(ENV, block("roles"))
    shutil.copy(ROOT / "docs/policies/read-only.json", directory)
    sh(ENV, block("read_only_policy"))


def test_a_signed_call_of_the_admin_api(shell):
    sh, _ = shell
    assert '"leader"' in sh(ENV, block("admin"))


def test_a_job_exchanges_its_token_for_a_session(shell):
    sh, directory = shell
    with Issuer() as issuer:
        provider, github = f"{issuer.url}/own", "token.actions.githubusercontent.com"
        setup = block("oidc_role").replace(f"https://{github}", provider)
        sh(ENV, setup.replace(github, provider.removeprefix("http://")))
        token = issuer.token("own", aud="turnpike", sub="repo:acme/shop:ref:refs/heads/main")
        (directory / "token").write_text(token)
        # The CLI caches the session in the home directory.
        job = exports(ENDPOINT_URL="http://127.0.0.1:9000", DEFAULT_REGION="us-east-1")
        assert "assumed-role/ci/" in sh(f"{job} HOME=$PWD", block("oidc_job"))
        issuer.shutdown()


def test_a_folder_goes_from_a_pull_request_to_production(tmp_path):
    ports = free_ports()

    def sh(*scripts):
        return run(replaced("\n".join(scripts), ports), tmp_path)

    with Issuer() as issuer, quickstart(tmp_path, ports):
        provider, github = f"{issuer.url}/own", "token.actions.githubusercontent.com"
        setup = block("oidc_role").replace(f"https://{github}", provider)
        trusted, role = setup.replace(github, provider.removeprefix("http://")).split("\n", 1)
        attach = "aws iam attach-role-policy --policy-arn arn:aws:iam::aws:policy/Turnpike"
        roles = [
            f"{role.replace('-name ci', f'-name {name}')}\n{attach}{access} --role-name {name}"
            for name, access in [("review", "DiffAccess"), ("release", "ApplyAccess")]
        ]
        sh(ENV, trusted, *roles)
        token = issuer.token("own", aud="turnpike", sub="repo:acme/shop:ref:refs/heads/main")
        (tmp_path / "token").write_text(token + "\n")
        review = sh(block("folder_files"), block("folder_review"))
        assert "2 tests passed" in review and "orders is a new API" in review
        released = sh(block("folder_release"))
        assert "--plan gold-production" in released and "ok" in released
        assert "the cluster matches 3 files" in sh(block("folder_review"))
        (tmp_path / "apis/site.yaml").unlink()
        assert "site is deleted" in sh(block("folder_review"))
        with pytest.raises(AssertionError, match="turnpike:DeleteService"):
            sh(block("folder_release"))
        issuer.shutdown()


def test_a_caller_at_aws_assumes_a_role(tmp_path):
    """A node of another cluster acts as AWS."""
    settings = exported(block("aws_caller_settings"))
    account = settings["TURNPIKE_AWS_CALLER_ACCOUNT"]
    (tmp_path / "aws").mkdir()
    at_aws = {"environment": {"TURNPIKE_ACCOUNT": account}}
    with nodes(tmp_path / "aws", 1, lambda _: at_aws) as (aws,):
        role = aws.client("iam").create_role(
            RoleName="billing", AssumeRolePolicyDocument=trust({"AWS": account}, "sts:AssumeRole")
        )
        keys = credentials(
            aws.client("sts").assume_role(RoleArn=role["Role"]["Arn"], RoleSessionName="job")
        )
        settings["AWS_ENDPOINT_URL_STS"] = aws.admin
        with nodes(tmp_path, 1, lambda _: {"environment": settings}) as (node,):
            script = [
                exports(ENDPOINT_URL=node.admin, DEFAULT_REGION="us-east-1"),
                exports(ACCESS_KEY_ID=KEY, SECRET_ACCESS_KEY=SECRET),
                block("aws_caller_role"),
                exports(ENDPOINT_URL=aws.admin, SESSION_TOKEN=keys["token"]),
                exports(ACCESS_KEY_ID=keys["key"], SECRET_ACCESS_KEY=keys["secret"]),
                block("aws_caller").replace("https://turnpike.example.com:9443", node.admin),
            ]
            assert "assumed-role/billing/nightly" in run("\n".join(script), tmp_path)


def test_a_function_and_its_update_from_a_bucket(shell):
    sh, _ = shell
    output = sh(block("functions"))
    assert '{"hello": "you", "remaining_ms": ' in output
    assert "called by you" in output and "REPORT RequestId: " in output
    output = sh(block("assets"))
    assert '"FunctionName": "hello"' in output and '"Version": 1' in output


def test_functions_behind_an_api(shell):
    sh, _ = shell
    output = sh(ENV, block("guarded"))
    assert '{"customer": "ali"}' in output and output.endswith('{"message":"Unauthorized"}')


def test_a_stack(shell):
    sh, _ = shell
    assert sh(block("stack")).endswith('["Middlemarch"]')


def test_aws_services_at_an_emulator(tmp_path, moto):
    ports = free_ports() | {"5000": moto.rpartition(":")[2]}
    command = replaced(block("emulated"), ports).split()
    assert command[:2] == ["turnpike", "quickstart"]
    with quickstart(tmp_path, ports, arguments=command[2:]):
        output = run(replaced(block("services"), ports), tmp_path)
    assert '{"accepted": true}' in output and '"S": "paint the fence"' in output
