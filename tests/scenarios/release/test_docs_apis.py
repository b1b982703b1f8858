"""The examples of the guides to APIs."""

import re
import zipfile

import pytest

from conftest import fetch, free_port
from manual import block, free_ports, quickstart, replaced, run


@pytest.fixture
def ports():
    return free_ports()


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
            'eval "$(turnpike env)"',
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
