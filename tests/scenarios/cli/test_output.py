"""Text from callers and users can't control a terminal or a spreadsheet."""

import csv
import json
import os
import pty
import urllib.parse

from conftest import fetch, replace, serve
from integrations import mock
from plans import ask, keyed_api, make_key
from terminals import everything

CONTROLS = "\x1b\x07\x7f\x9b\u202e\u2066"
TEXT = f"a{CONTROLS}z"


def is_safe(output):
    return output and not set(output) & set(CONTROLS)


def test_traces_and_errors_have_no_control_characters(one):
    url = serve(one, {"/x": {"GET": (mock(response="{}"), {})}})
    stage = {"restApiId": url("").split("/")[-2], "stageName": "prod"}
    one.client().update_stage(**stage, patchOperations=replace("/*/*/logging/dataTrace", "true"))
    request = fetch(url("/x?q=" + urllib.parse.quote(TEXT))).headers["x-amzn-RequestId"]
    assert is_safe(one.command("explain", request).stdout)
    printed = one.command("explain", request, "--output", "json").stdout
    assert is_safe(printed) and any(TEXT in line for line in json.loads(printed)["story"]["log"])
    assert is_safe(one.command("explain", "--allow", TEXT).stderr)


def test_usage_reports_have_no_formulas(one):
    client = one.client()
    api, url = keyed_api(one)
    plan = client.create_usage_plan(name=TEXT, apiStages=[{"apiId": api, "stage": "prod"}])["id"]
    formulas = ["=1+1", "+1", "-1", "@A1", "\t1", " =1"]
    for customer in formulas:
        assert ask(url("/pets"), make_key(client, plan, customerId=customer)[1]).status == 200
    table, sheet, lines = (
        one.command("usage", "report", "--plan", plan, "--output", output).stdout
        for output in ("table", "csv", "json")
    )
    assert is_safe(table) and is_safe(sheet) and is_safe(lines)
    customers = {row["customer"] for row in csv.DictReader(sheet.splitlines())}
    assert customers == {f"'{formula}" for formula in formulas}
    rows = {(row["planName"], row["customerId"]) for row in map(json.loads, lines.splitlines())}
    assert rows == {(TEXT, formula) for formula in formulas}


def test_documents_are_exact_unless_a_terminal_shows_them(one, tmp_path):
    template = tmp_path / "template"
    template.write_text(TEXT)
    assert one.command("template", "eval", template).stdout == TEXT
    screen, terminal = pty.openpty()
    with os.fdopen(terminal) as stdout:
        one.command("template", "eval", template, stdout=stdout).check_returncode()
    assert is_safe(everything(screen))
