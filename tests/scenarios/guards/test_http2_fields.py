"""A guard reads the fields of an HTTP/2 request as an HTTP/1.1 backend does."""

import json
import socket

import pytest

from acl_rules import BLOCK, has, protected_api
from http2 import Client


@pytest.fixture(scope="module")
def ask(one, backend):
    values = {"x-role": "admin", "cookie": "a=1; b=2"}
    rules = {it: (has("SingleHeader", values[it], "EXACTLY", Name=it), BLOCK) for it in values}
    api, _ = protected_api([one], backend, rules)
    with Client(socket.create_connection(("127.0.0.1", one.ports["gateway"]), 30)) as client:
        yield lambda *fields: client.ask("/", *fields, host=api.host)


@pytest.mark.parametrize(
    ("name", "values"),
    [
        ("x-role", [" admin"]),
        ("x-role", ["admin "]),
        ("x-role", ["\t admin \t"]),
        ("cookie", [" a=1 ", "\tb=2 "]),
        ("cookie", ["", "a=1", "b=2", " "]),
    ],
)
def test_spaces_around_a_value_do_not_hide_it(ask, name, values):
    assert ask(*((name, value) for value in values)).status == 403


def test_another_value_with_spaces_is_served(ask):
    assert json.loads(ask(("x-role", " a  guest\t")).body)["headers"]["x-role"] == ["a  guest"]
