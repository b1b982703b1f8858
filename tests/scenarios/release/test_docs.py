"""The commands that README.md, docs/ and the quickstart show, run as they are shown.

Ports are replaced by free ones and the built program takes the place of the release's: nothing else
is.
"""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import threading
import zipfile

import pytest

from conftest import BINARY, eventually, fetch, free_port

ROOT = pathlib.Path(__file__).parents[3]
PAGES = [ROOT / "README.md", *sorted((ROOT / "docs").glob("*.md"))]
# Above a shell block stands the label by which a test here runs it, or why none does.
RUN, NOT_RUN = (
    r"<!-- run by tests/scenarios/release/test_docs.py: (\w+) -->",
    r"<!-- not run: [^\n]+ -->",
)
PORTS = ["4566", *(str(base + node) for base in (8080, 9000, 9090, 9400) for node in range(5))]


def clean_environment():
    """The environment without what other tests, or the machine, say of AWS and Turnpike."""
    keep = lambda name: not name.startswith(("AWS_", "TURNPIKE_"))
    own = {"AWS_PAGER": "", "AWS_EC2_METADATA_DISABLED": "true"}
    # An example that lacks an endpoint fails here, and does not call AWS.
    own["AWS_ENDPOINT_URL"] = f"http://127.0.0.1:{free_port()}"
    return {name: value for name, value in os.environ.items() if keep(name)} | own


def blocks():
    """The shell blocks of all pages by their labels."""
    return {
        label: script
        for page in PAGES
        for label, script in re.findall(rf"{RUN}\n```sh\n(.*?)```", page.read_text(), re.S)
    }


def block(label):
    """The shell block that stands under this label."""
    return blocks()[label]


def replaced(script, ports):
    for shown, free in ports.items():
        script = re.sub(rf"(?<=[: ]){shown}\b", str(free), script)
    return script.replace("target/release/turnpike", str(pathlib.Path(BINARY).resolve()))


@contextlib.contextmanager
def quickstart(directory, ports, environment=None, arguments=()):
    """A running quickstart; gives what it printed."""
    flags = {
        "gateway": "8080",
        "admin": "9000",
        "metrics": "9090",
        "cluster": "9400",
        "edge": "4566",
    }
    command = [str(pathlib.Path(BINARY).resolve()), "quickstart"]
    for name, shown in flags.items():
        command += [f"--{name}-port", str(ports[shown])]
    command += arguments
    process = subprocess.Popen(
        command,
        cwd=directory,
        env=clean_environment() | (environment or {}),
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
    )
    printed = []
    reader = threading.Thread(target=lambda: printed.extend(process.stdout), daemon=True)
    reader.start()
    try:
        eventually(
            lambda: process.poll() is not None or "get_stages" in "".join(printed),
            what="the quickstart",
        )
        assert process.poll() is None, process.stderr.read()
        yield "".join(printed)
    finally:
        process.send_signal(signal.SIGINT)
        process.wait(20)
    assert process.returncode == 0


def run(script, directory, timeout=120):
    done = subprocess.run(
        ["bash", "-euo", "pipefail", "-c", script],
        cwd=directory,
        env=clean_environment(),
        capture_output=True,
        text=True,
        timeout=timeout,
        check=False,
    )
    assert done.returncode == 0, f"{script}\n{done.stdout}\n{done.stderr}"
    return done.stdout


@pytest.fixture
def ports():
    return {shown: free_port() for shown in PORTS}


def test_the_quickstart_and_what_it_says_to_try(tmp_path, ports, backend):
    with quickstart(tmp_path, ports) as printed:
        assert "Deployed a sample API" in printed and (tmp_path / ".turnpike").is_dir()
        api = re.search(r"sample API \((\w+)\)", printed).group(1)
        curl, cli, boto = (
            next(line.strip() for line in printed.splitlines() if word in line)
            for word in ("curl ", "aws apigateway", "boto3")
        )
        assert [pet["type"] for pet in json.loads(run(curl, tmp_path))] == ["dog", "cat", "fish"]
        assert {item["path"] for item in json.loads(run(cli, tmp_path))["items"]} == {
            "/",
            "/pets",
            "/pets/{petId}",
        }
        assert "'stageName': 'dev'" in run(boto, tmp_path)
        one = run(curl + "/2", tmp_path)
        assert json.loads(one)["type"] == "cat"
        # The block of the README, in the same directory, as a user would go on.
        assert run(replaced(block("talk"), ports), tmp_path).endswith('["Middlemarch"]')
        # The blocks of a page go on from one to the next.
        scripts = [
            block("talk").splitlines()[0],
            block("openapi"),
            block("sticky"),
            block("clients"),
            block("explain"),
            block("canary"),
            block("template"),
        ]
        said = run(replaced("\n".join(scripts), ports), tmp_path)
        assert '{"sky": "blue"}' in said and "x-amazon-apigateway-integration:" in said
        link = re.search(r"http://\S+/docs/\S+", said).group(0)
        assert "How it is today" in fetch(link).text
        assert (
            re.search(r"GET /live/today on \w+/live \(base\), node 1: 200 in \d+ µs", said)
            and "MOCK, status 200" in said
        )
        assert zipfile.is_zipfile(tmp_path / "weather.zip")
        assert said.endswith('{"place": "Oslo", "from": "192.0.2.1"}\n')
        said = run(replaced(block("sell"), ports), tmp_path)
        assert '{"sky": "grey"}' in said and re.search(r"gold +\S+ +ann +7 +\S+ +1 +9999", said), (
            said
        )
        with_backend = ports | {"7002": backend.split(":")[1]}
        said = run(replaced(block("moving") + block("convert"), with_backend), tmp_path)
        assert '"path": "/"' in said and "the CORS configuration" in said
        assert "made status-rest as" in said and zipfile.is_zipfile(tmp_path / "status.zip")
        # For other shells, and for Terraform.
        program = pathlib.Path(BINARY).resolve()
        assert "set -gx AWS_ACCESS_KEY_ID" in run(f"{program} env --shell fish", tmp_path)
        assert "$env:AWS_ACCESS_KEY_ID" in run(f"{program} env --shell powershell", tmp_path)
        assert 'provider "aws" {' in run(f"{program} env --shell terraform", tmp_path)
        assert "leader" in run(
            f"{program} cluster status --admin-url http://127.0.0.1:{ports['9000']}", tmp_path
        )
        secrets = (tmp_path / ".turnpike" / "quickstart.json").stat().st_mode
        assert secrets & 0o077 == 0
    # Again: what was there is found, under the same id.
    with quickstart(tmp_path, ports) as printed:
        assert f"Found the sample API of an earlier run ({api})" in printed
        assert (
            fetch(f"http://127.0.0.1:{ports['4566']}/_aws/execute-api/{api}/dev/pets").status == 200
        )


def test_aws_services_at_an_emulator(tmp_path, ports, moto):
    ports["5000"] = moto.rpartition(":")[2]
    start = replaced(block("emulated"), ports).splitlines()
    assert start[1] == f"{pathlib.Path(BINARY).resolve()} quickstart"
    environment = dict(
        setting.split("=", 1) for setting in start[0].removeprefix("export ").split()
    )
    with quickstart(tmp_path, ports, environment):
        said = run(replaced(block("services"), ports), tmp_path)
    assert '{"taken": true}' in said and '"S": "paint the fence"' in said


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


def test_users_and_roles_as_the_docs_make_them(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("users"), ports), tmp_path)
        assert "export AWS_SECRET_ACCESS_KEY=" in said and "ann   AKIA" in said
        start = replaced(block("users"), ports).splitlines()[0]
        said = run("\n".join([start, replaced(block("roles"), ports)]), tmp_path)
        assert "assumed-role/deployer/today" in said
        said = run("\n".join([start, replaced(block("admin"), ports)]), tmp_path)
        assert '"leader"' in said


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
        said = run(replaced(block("backends"), ports | targets), tmp_path)
        assert '"path": "/items"' in said and "draining" in said


def test_metrics_alarms_and_the_audit_trail_as_the_docs_show_them(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("statistics") + block("alarm") + block("audit"), ports), tmp_path)
        assert (
            '"Sum": 3.0' in said and "REQUESTS/S" in said and "INSUFFICIENT_DATA to ALARM" in said
        )
        assert re.search(r"root +127.0.0.1 +PutMetricAlarm +done +errors", said)


def test_a_stack_as_the_docs_deploy_it(tmp_path, ports):
    with quickstart(tmp_path, ports):
        assert run(replaced(block("stack"), ports), tmp_path).endswith('["Middlemarch"]')


def test_rooms_of_a_websocket_api_as_the_docs_make_them(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("sockets"), ports), tmp_path)
        listed, sent = said.index("CONNECTION "), said.index("node 1: delivered 1")
        assert listed < sent < said.index("closed ") and " blue\n" in said[listed:sent]
        heard = (tmp_path / "heard").read_text()
        assert heard.index("you") < heard.index("hello, you") < heard.index("hello, room")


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


def test_the_readme_shows_how_to_set_up_and_test():
    text = PAGES[0].read_text()
    assert "cargo run --release -- quickstart" in text and "tests/run" in text


def test_every_shell_block_is_run_or_says_why_not():
    for page in PAGES:
        for above in re.findall(r"([^\n]*)\n```sh\n", page.read_text()):
            assert re.fullmatch(f"{RUN}|{NOT_RUN}", above), (
                f"{page.name}: no label above a shell block, but {above!r}"
            )
    run_here = re.findall(r'block\("(\w+)"\)', pathlib.Path(__file__).read_text())
    assert set(blocks()) == set(run_here)
