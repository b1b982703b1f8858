"""The console's charts and log tables, in a browser."""

import json
import re
import time
from collections.abc import Iterator

import pytest

import browser as browsers
from conftest import Node, build, eventually, fetch, nodes
from consoles import Tab, Visitor, words

UUID = "0b1e7c52-4a4f-4a7e-9a55-3f6f2c1d9e01"
SHORT = "Jx9-Kg_0IAMEVbw="


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with nodes(tmp_path_factory.mktemp("charts"), 1) as (started,):
        yield started


@pytest.fixture(scope="module")
def api(node: Node, backend: str) -> str:
    """An API named `shop`, whose stage `prod` has served three requests."""
    made, _ = build(node.client(), backend, "shop")
    node.client().create_deployment(restApiId=made, stageName="prod")
    for _ in range(3):
        fetch(node.url(made, "prod", "/pets"))
    visitor = Visitor(node).as_root()
    eventually(lambda: "shop / prod : 3 total" in words(visitor.page("/metrics")), what="metrics")
    return made


def test_a_chart_is_read_updated_and_zoomed(
    node: Node, api: str, tmp_path_factory: pytest.TempPathFactory
) -> None:
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    with browsers.Browser(tmp_path_factory.mktemp("browser")) as browser:
        tab = Tab(browser, node.admin).sign_in()
        tab.go(f"/restapis/{api}/stages/prod/monitor?minutes=15")
        tab.sees("Requests per minute")
        tab.wait("window.first = document.querySelector('.chart canvas'), !!first")

        tab.page.click(".chart summary")
        tab.sees("prod: deployment", ".chart table")
        fetch(node.url(api, "prod", "/pets"))
        cells = "[...document.querySelector('.chart').querySelectorAll('td:nth-child(2)')]"
        tab.wait(f"{cells}.reduce((sum, it) => sum + Number(it.textContent), 0) === 4")
        assert tab.page.evaluate("first.isConnected")

        tab.page.evaluate("document.querySelector('.chart [role=img]').focus()")
        tab.key("ArrowLeft")
        tab.sees("Requests: ", ".tooltip")

        box = tab.page.evaluate(
            "document.querySelector('.u-over').getBoundingClientRect().toJSON()"
        )
        for kind, part in [
            ("mouseMoved", 0.28),
            ("mousePressed", 0.28),
            ("mouseMoved", 0.4),
            ("mouseMoved", 0.47),
            ("mouseReleased", 0.47),
        ]:
            place = {"x": box["x"] + part * box["width"], "y": box["y"] + 20}
            tab.page.call("Input.dispatchMouseEvent", type=kind, button="left", **place)
        tab.wait("location.search.includes('start=')")
        chart = json.loads(tab.wait("document.querySelector('.plot').dataset.chart"))
        assert chart["edges"][-1] - chart["edges"][0] == 240
        tab.sees("Custom", ".ranges [aria-current]")


@pytest.mark.parametrize(
    ("query", "expected"),
    [
        ("api=ApiName%3Dshop&hours=6", "Requests per 5 minutes shop / prod"),
        ("api=ApiName%3Dother", "No requests in this time range"),
        ("start=2020-01-01T00:00&end=2020-01-02T00:00", "No requests in this time range"),
        ("start=2020-01-02T00:00&end=2020-01-01T00:00", "The time range is invalid"),
        ("all=true", "4XXError"),
    ],
)
def test_the_metrics_page_follows_its_address(
    node: Node, api: str, query: str, expected: str
) -> None:
    assert expected in words(Visitor(node).as_root().page(f"/metrics?{query}"))


def test_log_events_have_columns_statuses_and_links(node: Node) -> None:
    logs, visitor = node.client("logs"), Visitor(node).as_root()
    wide = {f"field{number}": "<img src=x>" for number in range(9)}
    cases = [
        (json.dumps(wide | {"requestId": SHORT, "status": "503"}), [SHORT] * 2, ["bad:503"]),
        (f"({UUID}) Method completed with status: 404", [UUID], ["warn:404"]),
        (f'é 10.0.0.1 "GET /pets HTTP/1.1" 200 512 id={UUID}', [UUID], ["good:200"]),
        (f"took 200 ms, x{UUID} authorizerError=", [], []),
        ("{" + "é" * 400 + f" {UUID}", [UUID], []),
    ]
    now = int(time.time()) * 1000 - 1000
    logs.create_log_group(logGroupName="mixed")
    logs.create_log_stream(logGroupName="mixed", logStreamName="all")
    events = [{"timestamp": now + at, "message": case[0]} for at, case in enumerate(cases)]
    logs.put_log_events(logGroupName="mixed", logStreamName="all", logEvents=events)

    def table() -> list[str] | None:
        rows = re.findall("<tr>(.*?)</tr>", visitor.page("/logs/mixed"), re.S)
        return rows if len(rows) > len(cases) else None

    head, *rows = eventually(table, what="the events")
    assert words(head).endswith("field5 requestId status Event") and "<img" not in str(rows)
    for at, (row, (message, ids, statuses)) in enumerate(zip(rows[::-1], cases, strict=True)):
        assert f".00{at}</time>" in row
        assert re.findall(r'requests\?id=[^"]*" title="([^"]*)"', row) == ids, message
        assert list(map(":".join, re.findall(r'"badge (\w+)">(\d+)', row))) == statuses, message
    assert "No events found" in visitor.page(
        "/logs/mixed?start=2020-01-01T00:00&end=2020-01-02T00:00"
    )
