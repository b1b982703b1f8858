"""The examples of the pages on operating a cluster."""

import contextlib
import json
import re
import shlex
import subprocess

import pytest

from acme_server import AcmeServer
from certificates import Authority
from conftest import KEY, SECRET, eventually, free_port
from manual import block, clean_environment, free_ports, quickstart, replaced, run
from preloaded_aws import preloaded_aws  # noqa: F401
from telemetry import Http, receiving

ROOT_CREDENTIALS = f"TURNPIKE_ROOT_ACCESS_KEY_ID={KEY} TURNPIKE_ROOT_SECRET_ACCESS_KEY={SECRET}"
# Examples that leave out an address get a free port instead of the default one.
DEFAULTS = """export TURNPIKE_GATEWAY=127.0.0.1:8080 TURNPIKE_ADMIN=127.0.0.1:9000
export TURNPIKE_METRICS=127.0.0.1:9090 TURNPIKE_CLUSTER=127.0.0.1:9400
export TURNPIKE_ADMIN_URL=http://127.0.0.1:9000 TURNPIKE_WORKERS=2
"""
MOCK = {
    "openapi": "3.0.1",
    "info": {"title": "mock", "version": "1"},
    "paths": {"/": {"get": {"x-amazon-apigateway-integration": {"type": "mock"}}}},
}


@pytest.fixture
def ports():
    return free_ports() | {"8443": free_port()}


@contextlib.contextmanager
def serving(example, directory, ports):
    """Runs an example that ends with `turnpike serve`. Yields a function that runs other examples
    with the AWS CLI connected to that node."""
    prelude = f"{DEFAULTS}export {ROOT_CREDENTIALS}\n"
    example = example.replace("turnpike serve", "exec turnpike serve")
    command = ["bash", "-ec", replaced(prelude + example.replace("0.0.0.0", "127.0.0.1"), ports)]
    log = directory / "node.log"
    with log.open("w") as output:
        node = subprocess.Popen(
            command, cwd=directory, env=clean_environment(), stdout=output, stderr=output
        )
    try:
        is_settled = lambda: node.poll() is not None or "ready node=" in log.read_text()
        eventually(is_settled, within=90, what="the node")
        assert node.poll() is None, log.read_text()
        connect = block("cluster_clients").splitlines(keepends=True)[0]
        yield lambda script: run(replaced(prelude + connect + script, ports), directory)
    finally:
        node.kill()
        node.wait()


def test_three_nodes_as_the_docs_start_them(tmp_path, ports):
    steps = [
        # The nodes end with the shell that started them.
        "exec >printed\ntrap 'kill $(jobs -p); wait' EXIT",
        DEFAULTS,
        block("three"),
        "turnpike cluster status --output json >status.json",
        "(" + block("cluster_clients") + ")",
        block("drain"),
        block("token"),
        "until curl --silent --fail http://127.0.0.1:9004/health/ready; do sleep 0.2; done",
        block("backup"),
        block("restore"),
    ]
    run(replaced("\n".join(steps), ports), tmp_path, timeout=240)
    printed = (tmp_path / "printed").read_text()
    assert "NODE  ROLE" in printed and '"items": []' in printed
    assert printed.count("INDEX  DOCUMENTS") == 2
    assert re.search(r"restored \d+ documents of cluster", printed, re.I)
    members = json.loads((tmp_path / "status.json").read_text())["members"]
    numbers = {member["address"]: member["id"] for member in members}
    assert len(numbers) == 3
    # Numbers depend on the order of arrival, so the example must drain by address.
    second = numbers[f"127.0.0.1:{ports['9401']}"]
    assert f"node {second} is drained" in printed.lower()


def test_metrics_alarms_logs_and_the_audit_trail_as_the_docs_show_them(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("statistics") + block("alarm") + block("audit"), ports), tmp_path)
        assert (
            '"Sum": 3.0' in said and "REQUESTS/S" in said and "INSUFFICIENT_DATA to ALARM" in said
        )
        assert re.search(r"root +127.0.0.1 +PutMetricAlarm +done +errors", said)
        logged = (
            'until [[ $(turnpike logs $api dev) == *"completed with status: 200"* ]]; '
            "do sleep 0.2; done"
        )
        run(replaced(block("stage_logs") + logged, ports), tmp_path)


def test_certificates_from_files_imported_and_of_callers(tmp_path, ports):
    Authority(tmp_path, "chain").sign("api", "api.example.com")
    Authority(tmp_path, "clients").sign("caller")
    curl = "curl --silent --show-error --noproxy '*' --write-out ' %{http_code}'"
    domain = (
        f"{curl} --cacert chain.pem --resolve api.example.com:8443:127.0.0.1 "
        "https://api.example.com:8443/"
    )
    with serving(block("tls_files"), tmp_path, ports) as shell:
        # No API is mapped, so any response shows that the handshake succeeded.
        shell(f"{curl} --cacert tls/default.pem https://localhost:8443/")
        shell(block("tls_import") + domain)
        shell(block("tls_mutual"))
        shell(f"{domain} --cert caller.pem --key caller.key")
        assert shell(f"{domain} || true").endswith(" 000")


def test_a_certificate_from_an_authority(tmp_path, ports):
    with contextlib.closing(AcmeServer()) as authority:
        authority.places = [(ports["8080"], ports["8443"])]
        example, count = re.subn(r"https://\S+", f"{authority.url}/directory", block("acme_serve"))
        assert count == 1
        with serving(example, tmp_path, ports) as shell:
            assert "CertificateArn" in shell(block("acme_request"))
            eventually(lambda: authority.certificates, within=90, what="a certificate")


def test_traces_and_a_trail_on_a_node_with_an_encryption_key(tmp_path, ports):
    trails = "export TURNPIKE_AUDIT_DIRECTORY=audit TURNPIKE_AUDIT_SECONDS=1\n"
    deploy = f"""echo {shlex.quote(json.dumps(MOCK))} >mock.json
api=$(aws apigateway import-rest-api --body fileb://mock.json --query id --output text)
aws apigateway create-deployment --rest-api-id $api --stage-name prod
"""
    request = "curl --silent http://127.0.0.1:8080/_aws/execute-api/$api/prod/"
    with receiving(Http) as collector:
        serve = block("traces_serve").replace("127.0.0.1:4318", collector.address)
        with serving(trails + block("encryption_key") + serve, tmp_path, ports) as shell:
            said = shell(block("trail") + deploy + block("traces_stage") + request)
            assert '"IsLogging": true' in said
            assert "GET /" in [span.name for span in eventually(collector.spans, within=90)]
            eventually(lambda: any(tmp_path.glob("audit/my-trails/**/*.gz")), within=90)
            # Verification can overlap a delivery.
            shell("until " + block("trail_verify") + "do sleep 0.2; done")
            assert "encryption key" in shell("turnpike cluster status").lower()
