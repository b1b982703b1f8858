"""The quickstart where its usual ports are taken, and the commands that find it."""

import contextlib
import io
import json
import os
import pathlib
import re
import socket
import ssl
import subprocess
import zipfile

import boto3

from certificates import self_signed
from conftest import BINARY, eventually, fetch, free_port
from manual import free_ports, quickstart, run

TURNPIKE = str(pathlib.Path(BINARY).resolve())
# Without credentials and addresses: the quickstart's own are found.
ENVIRONMENT = {
    name: value for name, value in os.environ.items() if not name.startswith(("AWS_", "TURNPIKE_"))
} | {"AWS_EC2_METADATA_DISABLED": "true"}


def turnpike(directory, *arguments):
    return subprocess.run(
        [TURNPIKE, *arguments],
        cwd=directory,
        env=ENVIRONMENT,
        capture_output=True,
        text=True,
        timeout=60,
    )


@contextlib.contextmanager
def taken(port):
    """The port is in use: by this, or by somebody else already."""
    with socket.socket() as ours:
        with contextlib.suppress(OSError):
            ours.bind(("127.0.0.1", port))
            ours.listen()
        yield


def test_taken_ports_are_replaced_and_commands_find_the_quickstart(tmp_path):
    output = tmp_path / "output"
    with taken(8080), taken(4566), output.open("w") as file:
        process = subprocess.Popen(
            [TURNPIKE, "quickstart"], cwd=tmp_path, env=ENVIRONMENT, stdout=file, stderr=file
        )
        try:
            eventually(lambda: "Try it" in output.read_text(), what="the quickstart")
            told = output.read_text()
            assert "port 8080 is taken: using " in told and "for --gateway-port" in told
            assert "port 4566 is taken: using " in told and "for --edge-port" in told

            status = turnpike(tmp_path, "cluster", "status", "--output", "json")
            assert status.returncode == 0, status.stderr
            assert len(json.loads(status.stdout)["members"]) == 1
            exported = turnpike(tmp_path, "export", "Pet store", "dev")
            assert json.loads(exported.stdout)["info"]["title"] == "Pet store"

            again = turnpike(tmp_path, "quickstart")
            assert again.returncode == 1
            assert (
                "a quickstart is already running in .turnpike, at http://127.0.0.1:" in again.stderr
            )
        finally:
            process.terminate()
            process.wait(30)


def test_a_chosen_port_that_is_taken_is_an_error(tmp_path):
    with socket.socket() as ours:
        ours.bind(("127.0.0.1", 0))
        ours.listen()
        port = ours.getsockname()[1]
        refused = turnpike(tmp_path, "quickstart", "--gateway-port", str(port))
    assert refused.returncode == 1
    assert f"can't listen on port {port}; choose another with --gateway-port" in refused.stderr


def client(directory, service):
    left = json.loads((directory / ".turnpike" / "quickstart.json").read_text())
    return boto3.client(
        service,
        endpoint_url=left["endpoint"],
        region_name=left["region"],
        aws_access_key_id=left["access_key_id"],
        aws_secret_access_key=left["secret_access_key"],
    )


def import_domain(directory, api):
    """Maps pets.example.com to the sample API; its certificate is in pets.pem."""
    certificate, key = directory / "pets.pem", directory / "pets.key"
    self_signed(certificate, key, "pets.example.com")
    arn = client(directory, "acm").import_certificate(
        Certificate=certificate.read_bytes(), PrivateKey=key.read_bytes()
    )["CertificateArn"]
    rest = client(directory, "apigateway")
    rest.create_domain_name(
        domainName="pets.example.com",
        regionalCertificateArn=arn,
        endpointConfiguration={"types": ["REGIONAL"]},
    )
    rest.create_base_path_mapping(domainName="pets.example.com", restApiId=api, stage="dev")


def test_no_output_names_an_amazon_host(tmp_path, backend):
    ports = free_ports()
    with quickstart(tmp_path, ports, arguments=["--urls", "path"]) as printed:
        api = re.search(r"sample API \((\w+)\)", printed).group(1)
        rest, v2 = client(tmp_path, "apigateway"), client(tmp_path, "apigatewayv2")
        place = {"restApiId": api, "stageName": "dev"}
        http = v2.create_api(Name="h", ProtocolType="HTTP", Target=f"http://{backend}/echo")
        chat = v2.create_api(
            Name="w", ProtocolType="WEBSOCKET", RouteSelectionExpression="$request.body.a"
        )
        import_domain(tmp_path, api)

        def export(kind, **parameters):
            return rest.get_export(**place, exportType=kind, parameters=parameters)["body"].read()

        sdk = rest.get_sdk(**place, sdkType="javascript")["body"].read()
        with zipfile.ZipFile(io.BytesIO(sdk)) as archive:
            sdk = [archive.read(name) for name in archive.namelist()]
        outputs = {
            "HTTP API": http["ApiEndpoint"],
            "WebSocket API": chat["ApiEndpoint"],
            "OpenAPI 2": export("swagger"),
            "OpenAPI 3": export("oas30", extensions="apigateway"),
            "Postman": export("swagger", extensions="postman"),
            "HTTP export": turnpike(tmp_path, "export", "h").stdout,
            "SDK": sdk,
            "page": fetch(turnpike(tmp_path, "docs", api, "dev").stdout.strip()).text,
            "domain name": rest.get_domain_names()["items"],
            "V2 domain name": v2.get_domain_names()["Items"],
            "hint": turnpike(tmp_path, "convert", api).stdout,
        }
        for name, output in outputs.items():
            assert "127.0.0.1" in str(output), name
            assert not re.search(r"amazonaws\.com|cloudfront\.net", str(output)), name
        assert fetch(http["ApiEndpoint"]).status == 200
        assert chat["ApiEndpoint"].startswith(f"ws://127.0.0.1:{ports['4566']}/")
        (server,) = json.loads(outputs["OpenAPI 3"])["servers"]
        url = server["url"].format(basePath=server["variables"]["basePath"]["default"])
        assert fetch(f"{url}/pets").status == 200


def test_https_with_a_local_authority(tmp_path):
    ports, port, data = free_ports(), free_port(), tmp_path / ".turnpike"
    flags = ["--tls", "--tls-port", str(port)]
    with quickstart(tmp_path, ports, arguments=flags) as printed:
        api = re.search(r"sample API \((\w+)\)", printed).group(1)
        assert "dog" in run(re.search(r"curl --cacert .*", printed).group(), tmp_path)
        import_domain(tmp_path, api)
        name = f"pets.example.com:{port}"
        curl = f"curl --noproxy '*' --cacert pets.pem --resolve {name}:127.0.0.1"
        assert "dog" in run(f"{curl} https://{name}/pets", tmp_path)
    for key in ("ca.key", "tls/default.key"):
        assert (data / key).stat().st_mode & 0o777 == 0o600
    # A client that trusts the authority of the first run also accepts the second.
    context = ssl.create_default_context(cafile=data / "ca.pem")
    context.verify_flags |= ssl.VERIFY_X509_STRICT
    with quickstart(tmp_path, ports, arguments=flags):
        for host in ("localhost", "127.0.0.1", "::1", f"{api}.execute-api.localhost"):
            with socket.create_connection(("127.0.0.1", port)) as connection:
                context.wrap_socket(connection, server_hostname=host).close()


def test_ignored_variables_of_serve_are_reported(tmp_path):
    ignored = {"TURNPIKE_TLS_GATEWAY": "127.0.0.1:1", "TURNPIKE_CLUSTER_SECRET": "a secret"}
    # The data directory is a file, so the quickstart exits after the warnings.
    (tmp_path / "file").touch()
    environment = ENVIRONMENT | ignored | {"TURNPIKE_DATA": str(tmp_path / "file")}
    done = subprocess.run(
        [TURNPIKE, "quickstart"], env=environment, capture_output=True, text=True, timeout=60
    )
    assert re.findall(r"ignores (\w+)", done.stderr) == list(ignored)
