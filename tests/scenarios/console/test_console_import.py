"""The console's import, which runs the code of `turnpike import`."""

import json
import re

import pytest

import browser as browsers
from conftest import fetch, free_port
from consoles import FLAGS, Tab, Visitor, faults
from identities import statement, user
from server_processes import running

FORM = "/apis/new?do=import-rest"


@pytest.fixture(scope="module")
def service():
    with running(["fastapi"], free_port()) as (server,):
        yield f"http://{server.host}:{server.port}"


def test_the_example_of_the_readme_needs_only_the_console(node, service, tmp_path):
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    document = f"{service}/openapi.json"
    fields = {"Document URL": document, "Backend URL": service, "Stage": "live", "Quota": "2/day"}
    with browsers.Browser(tmp_path, *FLAGS) as browser:
        tab = Tab(browser, node.admin).sign_in()
        tab.go("/apis/new")
        tab.follow("Import REST API")
        for field in fields.items():
            tab.fill(*field)
        tab.sees("--quota 2/day", ".command")
        tab.press("Show changes")
        tab.sees("Pending changes to orders")
        assert not faults(tab, "import review") and not node.client().get_rest_apis()["items"]
        tab.page.evaluate("document.querySelector('.result button.primary').click()")
        tab.sees("imported and deployed")
        tab.look(390, "dark")
        assert not faults(tab, "import result")
        call = tab.page.evaluate(
            "[...document.querySelectorAll('.result code')].at(-1).textContent"
        )
        tab.follow("Open the stage")
        tab.sees("Invoke URL")
    key, url = re.fullmatch(r"curl -H 'x-api-key: (\w+)' (\S+)", call).groups()
    statuses = [fetch(url, headers={"x-api-key": it}).status for it in ["wrong", key, key, key]]
    assert statuses == [403, 200, 200, 429]
    flags = ["--backend", service, "--stage", "live", "--quota", "2/day", "--output", "json"]
    assert json.loads(node.command("import", document, *flags).stdout)["changes"] == []


def test_mistakes_are_explained_with_the_labels_of_the_form(node, service):
    console, document = Visitor(node).as_root(), {"file": f"{service}/openapi.json"}
    for values, expected in [
        ({}, "Enter either"),
        ({"file": __file__}, "must start with http://"),
        ({"file": f"{service}/docs"}, "returned a web page"),
        ({"file": f"{node.admin}/health/live"}, "download the document"),
        (document | {"stage": "live"}, "“Backend URL”"),
        (document | {"stage": "live", "quota": "many"}, "“Quota”"),
        (document | {"backend": f"http://127.0.0.1:{free_port()}"}, "cannot connect"),
    ]:
        assert expected in console.submit(FORM, **values).text, values


def test_a_download_by_the_node_needs_its_own_permission(node, service):
    console, url = Visitor(node), f"{service}/openapi.json"
    with user(node.client("iam"), "author", statement("apigateway:*")) as author:
        console.sign_in(key=author["key"], secret=author["secret"])
        assert "turnpike:FetchDocument" in console.submit(FORM, file=url).text
        assert "Pending changes" in console.submit(FORM, body=fetch(url).text).text
