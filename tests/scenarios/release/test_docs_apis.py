"""The examples of the guides to APIs."""

import re
import zipfile

import pytest

from conftest import KEY, SECRET, Node, build, fetch, free_port
from manual import block, free_ports, quickstart, replaced, run
from preloaded_aws import preloaded_aws  # noqa: F401
from user_pools import Issuer


@pytest.fixture
def ports():
    return free_ports()


@pytest.fixture(scope="module")
def issuer():
    issuer = Issuer()
    yield issuer
    issuer.shutdown()


@pytest.fixture(scope="module")
def configured(tmp_path_factory, issuer):
    """A node with the guides' settings, in which this machine is the issuer and the network."""
    directory = tmp_path_factory.mktemp("configured")
    settings = block("user_pool_setting") + block("private_network_setting")
    settings = settings.replace("https://login.example.com/realms/shop", f"{issuer.url}/own")
    (directory / "turnpike.toml").write_text(settings.replace("10.1.0.0/16", "127.0.0.0/8"))
    node = Node(directory, 1).start("--config", str(directory / "turnpike.toml"))
    try:
        yield node.wait_ready()
    finally:
        node.stop()


def test_authorizers_admit_only_callers_with_credentials(tmp_path, configured, issuer, backend):
    variables = f"""
        export AWS_ENDPOINT_URL={configured.admin} TURNPIKE_ADMIN_URL={configured.admin}
        export AWS_ACCESS_KEY_ID='{KEY}' AWS_SECRET_ACCESS_KEY='{SECRET}'
        export AWS_DEFAULT_REGION=us-east-1
        issuer={issuer.url}/own audience=client-1 token={issuer.token("own")}
    """
    script = block("jwt_http_api") + block("jwt_rest_api")
    script += block("cognito_authorizer") + block("token_holders") + block("iam_authorization")
    ports = {"4566": configured.ports["gateway"], "7002": backend.split(":")[1]}
    output = run(variables + replaced(script, ports), tmp_path, timeout=300)
    assert_promised_statuses(script, output)


def test_the_policy_of_a_private_api_admits_its_network(configured, backend):
    client = configured.client()
    api, _ = build(client, backend)
    changes = {
        "/endpointConfiguration/types/EDGE": "PRIVATE",
        "/policy": block("private_api_policy"),
    }
    patch = [{"op": "replace", "path": path, "value": value} for path, value in changes.items()]
    client.update_rest_api(restApiId=api, patchOperations=patch)
    client.create_deployment(restApiId=api, stageName="live")
    assert fetch(configured.url(api, "live", "/pets")).status == 200


def assert_promised_statuses(script, output):
    """Each call of an example has its status in a comment."""
    promised = re.findall(r"# (\d{3})$", script, re.M)
    assert promised and re.findall(r"HTTP/1.1 (\d{3})", output) == promised, output


def test_an_api_is_protected_as_the_guide_shows(tmp_path, ports, backend):
    port = backend.split(":")[1]
    script = block("protect_file") + block("protect_api") + block("protect_throttle")
    with quickstart(tmp_path, ports):
        output = run(replaced(script, ports | {"7002": port, "8000": port}), tmp_path)
    assert_promised_statuses(script, output)
    assert '"ThrottlingBurstLimit": 200' in output


def test_managed_rules_count_before_they_block_as_the_guide_shows(tmp_path, ports, backend):
    script = block("attacks_count") + block("attacks_block")
    with quickstart(tmp_path, ports):
        output = run(replaced(script, ports | {"8000": backend.split(":")[1]}), tmp_path)
    for rule in "SQLi_QUERYARGUMENTS", "RestrictedExtensions_URIPATH":
        assert re.search(rf"/{rule}\s+would block\s+ANY \S+\s+1 ", output), output
    assert_promised_statuses(script, output)


def test_a_change_of_a_file_is_rolled_out_as_the_guide_shows(tmp_path, ports, backend):
    with quickstart(tmp_path, ports):
        said = run(
            replaced(block("canary_file"), ports | {"8000": backend.split(":")[1]}), tmp_path
        )
    base = re.search(r"gets 10.0 % of the requests, deployment (\w+) gets the rest", said)[1]
    assert "sticky: header:X-User" in said and "rollout 1: promoted" in said
    assert said.endswith(f"live serves deployment {base}\n"), said


def test_a_plan_counts_and_reports_its_limits_as_the_guide_shows(tmp_path, ports, backend):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("sell"), ports | {"8000": backend.split(":")[1]}), tmp_path)
    assert 'RateLimit: "quota";r=9999;t=' in said and '"path": "/tomorrow"' in said, said
    assert re.search(r"forecast-gold +\S+ +ann +\S+ +1 +9999", said), said


def test_an_http_api_as_the_docs_make_it(tmp_path, ports, backend):
    with quickstart(tmp_path, ports):
        script = replaced(
            block("http") + block("features"), ports | {"7002": backend.split(":")[1]}
        )
        said = run(script, tmp_path)
        assert "access-control-allow-origin: https://shop.example" in said
        assert '"path": "/"' in said
        assert '{"message":"Forbidden"}' in said


def test_a_pool_as_the_docs_declare_it(tmp_path, ports, backend):
    targets = {"7001": free_port(), "7002": backend.split(":")[1]}
    with quickstart(tmp_path, ports):
        said = run(replaced(block("backends_file"), ports | targets), tmp_path)
        assert re.search(rf"orders-\w+ +127.0.0.1:{targets['7002']} ", said), said
        for printed in said, run(replaced(block("backends"), ports | targets), tmp_path):
            url = re.search(r"^URL: +(\S+)", printed, re.M)[1]
            assert '"path": "/items"' in run(f"curl -s {url}/items", tmp_path)
        assert "draining" in run("turnpike backends list", tmp_path)


def test_rooms_of_a_websocket_api_as_the_docs_make_them(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("sockets"), ports), tmp_path)
        listed, sent = said.index("CONNECTION "), said.index("node 1: delivered 1")
        assert listed < sent < said.index("closed ") and " blue\n" in said[listed:sent]
        heard = (tmp_path / "heard").read_text()
        assert heard.index("you") < heard.index("hello, you") < heard.index("hello, room")


def test_rest_api_guides(tmp_path, ports, backend):
    with quickstart(tmp_path, ports):
        # The blocks of a page go on from one to the next.
        scripts = [
            block("weather_api"),
            block("routing_rules"),
            block("export_stage"),
            block("clients"),
            block("explain"),
            block("canary"),
            block("template"),
        ]
        said = run(replaced("\n".join(scripts), ports), tmp_path, timeout=300)
        assert len(re.findall(r'^{"sky": "blue"}', said, re.M)) == 2, "the stage and the rule"
        assert "x-amazon-apigateway-integration:" in said
        link = re.search(r"http://\S+/docs/\S+", said).group(0)
        assert "The weather today" in fetch(link).text
        assert (
            re.search(r"GET /live/today on \w+/live \(base\), node 1: 200 in \d+ µs", said)
            and "MOCK, status 200" in said
        )
        assert zipfile.is_zipfile(tmp_path / "weather.zip")
        assert said.endswith('{"place": "Oslo", "from": "192.0.2.1"}\n')
        with_backend = ports | {"7002": backend.split(":")[1]}
        said = run(replaced(block("moving") + block("convert"), with_backend), tmp_path)
        assert '"path": "/"' in said and "the CORS configuration" in said
        assert "created status-rest as" in said and zipfile.is_zipfile(tmp_path / "status.zip")
        with (tmp_path / "status.yaml").open("a") as document:
            document.write(block("feature_tags"))
        script = "turnpike import status.yaml --type http --yes; turnpike export status --yaml"
        assert "api-keys validation templates" in run(f"{script} --extensions apigateway", tmp_path)
