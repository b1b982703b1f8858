"""The quickstart and the README's examples, and the rule that every example is run."""

import json
import pathlib
import re

import jsonschema
import pytest
import yaml

from conftest import BINARY, fetch, free_port
from manual import NOT_RUN, PAGES, ROOT, RUN, block, free_ports, quickstart, replaced, run

STOP_SERVICES = "trap 'kill $(jobs -p); wait' EXIT\n"
# Runs a command, and then the `curl` command that it prints.
CALL_IT = "({}) | tee printed\neval \"$(sed -n 's/^call it: *//p' printed)\"\n"


@pytest.fixture
def ports():
    return free_ports() | {shown: free_port() for shown in ("8000", "8001", "8443")}


def test_the_quickstart_and_what_it_says_to_try(tmp_path, ports):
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
        # The example of the import, in the same directory.
        script = STOP_SERVICES + block("start_service") + CALL_IT.format(block("openapi"))
        said = run(replaced(script, ports), tmp_path)
        assert said.count('["Middlemarch"]') == 1 and "deployed to stage dev: https://" in said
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
        assert f"Found the sample API from an earlier run ({api})" in printed
        assert (
            fetch(f"http://127.0.0.1:{ports['4566']}/_aws/execute-api/{api}/dev/pets").status == 200
        )


def test_the_readme_publishes_a_service_that_needs_nothing_installed(tmp_path, ports):
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs" / "served.md").touch()
    *service, publish = block("readme_import").splitlines(keepends=True)
    assert publish == block("service_import")
    # A person takes longer to enter the next command than the service takes to start.
    service.append("curl -sI --retry 30 --retry-connrefused -o /dev/null http://localhost:8000\n")
    script = "".join(
        [STOP_SERVICES, *service, CALL_IT.format(publish), block("service_credential")]
    )
    with quickstart(tmp_path, ports):
        assert 'href="served.md"' in run(replaced(script, ports), tmp_path)
    printed = (tmp_path / "printed").read_text().splitlines()
    assert len(printed) <= 8 and "1000 requests per day" in "".join(printed)
    assert re.fullmatch(
        rf"URL: +http://\w+-live.execute-api.localhost:{ports['4566']}", printed[-2]
    )


def test_the_readme_moves_the_imported_api_into_a_file(tmp_path, ports):
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs" / "served.md").touch()
    *service, publish = block("readme_import").splitlines(keepends=True)
    service.append("curl -sI --retry 30 --retry-connrefused -o /dev/null http://localhost:8000\n")
    # The import's `curl` command runs after the takeover.
    steps = [STOP_SERVICES, *service, CALL_IT.format(publish + block("readme_file"))]
    with quickstart(tmp_path, ports):
        said = run(replaced("".join([*steps, "turnpike diff shop.yaml\n"]), ports), tmp_path)
    assert 'href="served.md"' in said and "shop matches the file" in said


def test_getting_started_from_top_to_bottom(tmp_path, ports):
    assert block("start_node") == "turnpike quickstart --tls\n"
    steps = [
        # The packages are in tests/requirements.txt, so this installs nothing.
        "export PIP_NO_INDEX=1\n" + block("start_packages"),
        block("start_service"),
        block("start_apply") + block("start_calls"),
        block("start_issuer") + block("start_jwt"),
        block("start_domain") + block("start_production"),
    ]
    script = replaced(STOP_SERVICES + "".join(steps), ports)
    with quickstart(tmp_path, ports, arguments=["--tls", "--tls-port", str(ports["8443"])]):
        said = run(script, tmp_path, timeout=300)
    # Each response that a comment on the page announces, in that order.
    expected = re.findall(r"  # ([\[{].*)", script)
    assert len(expected) == 6 and re.search(".*".join(map(re.escape, expected)), said, re.S), said
    assert not re.search(r"amazonaws\.com(?!\.localhost)", said)
    assert "aws " not in script and "books-production matches the file" in said


def test_the_examples_of_api_files(tmp_path, ports):
    with quickstart(tmp_path, ports):
        said = run(replaced(block("file_example"), ports), tmp_path)
    assert said.count("is live") == 2 and "deleted the API shop" in said
    validator = jsonschema.Draft7Validator(json.loads(run("turnpike apply --print-schema", ROOT)))
    # Each excerpt replaces those keys of a complete file.
    everything = yaml.safe_load((ROOT / "src/control/api_file/tests/everything.yaml").read_text())
    (tmp_path / "openapi.json").write_text('{"openapi": "3.0.3", "paths": {"/a": {"get": {}}}}')
    excerpts = re.findall(r"```yaml\n(.*?)```", (ROOT / "docs/api-file.md").read_text(), re.S)
    for excerpt in ["{}", *excerpts]:
        settings = {key: it for key, it in everything.items() if key != "environments"}
        validator.validate(everything | yaml.safe_load(excerpt))
        (tmp_path / "excerpt.yaml").write_text(yaml.safe_dump(settings | yaml.safe_load(excerpt)))
        run("turnpike apply excerpt.yaml --check", tmp_path)
    for mistake in {"alow": "::1"}, {"allow": None}, {"plans": {"a": {"qouta": "1/day"}}}:
        assert not validator.is_valid(everything | mistake)


def test_the_index_lists_every_page():
    listed = set(re.findall(r"\]\(([\w-]+\.md)\)", (ROOT / "docs/README.md").read_text()))
    assert listed == {page.name for page in PAGES} - {"README.md"}


def test_no_page_sends_its_reader_to_amazon():
    for page in PAGES:
        unprepared = page.read_text().partition("turnpike env")[0]
        assert not re.search(r"(^ *|\$\()aws \w", unprepared, re.M), page.name


def test_the_readme_shows_how_to_set_up_and_test():
    text = PAGES[0].read_text()
    assert "cargo run --release -- quickstart" in text and "tests/run" in text


def test_every_shell_block_is_run_or_says_why_not():
    for page in PAGES:
        for above in re.findall(r"([^\n]*)\n```sh\n", page.read_text()):
            assert re.fullmatch(f"{RUN}|{NOT_RUN}", above), (
                f"{page.name}: no label above a shell block, but {above!r}"
            )
        for file, label in re.findall(RUN, page.read_text()):
            assert f'block("{label}")' in (ROOT / file).read_text(), f"{file} does not run {label}"
    labels = [label for page in PAGES for _, label in re.findall(RUN, page.read_text())]
    assert len(labels) == len(set(labels))
