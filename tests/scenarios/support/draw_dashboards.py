"""Draws the dashboards of helm/dashboards/ with figures of three nodes at work, as
docs/dashboards/*.png. docs/internals/contributing.md says how to run it.

It takes six minutes. With `--again` it asks the Prometheus of the last run once more, and starts no
nodes: for changes of the dashboards, or of the drawing.
"""

import json
import math
import pathlib
import re
import shutil
import sys
from typing import Any, NamedTuple

import matplotlib.pyplot as plt
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.ticker import FuncFormatter, MaxNLocator, MultipleLocator
from PIL import Image

from charts import CHART
from conftest import nodes
from dashboard_traffic import Service, backend, happen
from monitoring import DASHBOARDS, Prometheus, chosen

ROOT = CHART.parent
KEPT, PICTURES = ROOT / "target/dashboards", ROOT / "docs/dashboards"
# Seconds between the points of a line, and the time over which rates are taken.
STEP, RATE_INTERVAL = 2, "15s"
# Inches of a picture's width, and of a unit of the grid's height.
WIDTH, UNIT_HEIGHT, DOTS_PER_INCH = 14.0, 0.29, 100
COLUMNS, HEAD = 24, 0.45
# Lines of a legend at most, and inches of one.
LEGEND_LINES, LEGEND_LINE = 4, 0.15
COLORS = 256
# Grafana's names of units: the steps between prefixes, the prefixes, and what stands behind them.
UNITS = {
    "short": (1000, ["", " K", " Mil"], ""),
    "reqps": (1000, ["", "K"], " req/s"),
    "ops": (1000, ["", "K"], " ops/s"),
    "Bps": (1000, [" ", " k", " M", " G"], "B/s"),
    "bytes": (1024, [" ", " Ki", " Mi", " Gi"], "B"),
}


class Span(NamedTuple):
    """What is looked at: from when to when, and which APIs."""

    start: float
    end: float
    apis: list[str]


def written(value: float, unit: str) -> str:
    """A value as Grafana writes it on an axis."""
    if unit == "percentunit":
        return f"{value * 100:.3g} %"
    if unit == "s":
        return f"{value:.3g} s" if abs(value) >= 1 or value == 0 else f"{value * 1000:.3g} ms"
    base, prefixes, name = UNITS[unit]
    power = min(int(math.log(abs(value), base)), len(prefixes) - 1) if abs(value) >= 1 else 0
    return f"{value / base**power:.4g}{prefixes[power]}{name}"


def work(directory: pathlib.Path) -> Span:
    """Has three nodes work, and a Prometheus watch them."""
    place = lambda _: {"environment": {"TURNPIKE_FUNCTIONS": "on"}}
    with (
        backend() as address,
        nodes(directory, 3, place) as started,
        Prometheus(directory, started).running() as prometheus,
        Service(started, address) as service,
    ):
        now = lambda: float(prometheus.get("query", query="time()")["result"][0])
        start = now()
        happen(service)
        end = now()
    return Span(start, end, [service.api, service.chat])


def lines(prometheus: Prometheus, panel: dict[str, Any], span: Span) -> dict[str, list[float]]:
    """A panel's lines by their legends. An API has either methods or routes, so what the first has
    nothing of is asked of the second."""
    count = int((span.end - span.start) / STEP) + 1
    times = {"start": span.start, "end": span.end, "step": STEP}
    for api in span.apis:
        found = {}
        for target in panel["targets"]:
            query = chosen(target["expr"], __rate_interval=RATE_INTERVAL, api=api)
            for series in prometheus.get("query_range", query=query, **times)["result"]:
                label = lambda name, of=series["metric"]: of.get(name[1], "")
                legend = re.sub(r"\{\{(\w+)\}\}", label, target["legendFormat"])
                points = found.setdefault(legend, [math.nan] * count)
                for time, value in series["values"]:
                    points[round((time - span.start) / STEP)] = float(value)
        # A quantile of nothing is no number.
        found = {
            legend: points for legend, points in found.items() if not all(map(math.isnan, points))
        }
        if found:
            return found
    return {}


def axes_of(figure: Figure, panel: dict[str, Any], height: float, legend_lines: int) -> Axes:
    """The room for a panel's lines, at its place of the grid."""
    grid, column = panel["gridPos"], WIDTH / COLUMNS
    left, width = grid["x"] * column + 0.72, grid["w"] * column - 0.9
    below = 0.35 + legend_lines * LEGEND_LINE
    bottom = height - HEAD - (grid["y"] + grid["h"]) * UNIT_HEIGHT + below
    tall = grid["h"] * UNIT_HEIGHT - below - 0.35
    return figure.add_axes((left / WIDTH, bottom / height, width / WIDTH, tall / height))


def draw_panel(
    figure: Figure,
    panel: dict[str, Any],
    found: dict[str, list[float]],
    height: float,
    minutes: float,
) -> None:
    width = panel["gridPos"]["w"] * WIDTH / COLUMNS
    longest = max(map(len, found), default=1)
    columns = max(1, min(len(found), int(width / (0.065 * longest + 0.35))))
    rows = min(LEGEND_LINES, math.ceil(len(found) / columns))
    axes = axes_of(figure, panel, height, rows)
    defaults = panel["fieldConfig"]["defaults"]
    for legend, points in found.items():
        at = [number * STEP / 60 for number in range(len(points))]
        if defaults.get("custom", {}).get("drawStyle") == "bars":
            axes.bar(at, points, label=legend, width=STEP / 60)
        else:
            axes.plot(at, points, label=legend, linewidth=1.1)
    axes.set_title(panel["title"], loc="left", fontsize=9, fontweight="bold", x=-0.4 / width)
    axes.set_ylim(bottom=defaults.get("min"), top=defaults.get("max"))
    axes.set_xlim(0, minutes)
    if defaults["unit"] == "bytes":
        axes.yaxis.set_major_locator(MultipleLocator(2 ** round(math.log2(axes.get_ylim()[1] / 4))))
    else:
        axes.yaxis.set_major_locator(MaxNLocator(4, integer=defaults["unit"] == "short"))
    axes.yaxis.set_major_formatter(FuncFormatter(lambda value, _: written(value, defaults["unit"])))
    axes.xaxis.set_major_formatter(FuncFormatter(lambda value, _: f"{value:g} min"))
    axes.tick_params(labelsize=7, length=0)
    axes.grid(color="#e4e4e4", linewidth=0.6)
    axes.spines[:].set_visible(False)
    if not found:
        axes.text(0.5, 0.5, "No data", transform=axes.transAxes, ha="center", color="#888888")
        return
    handles, labels = axes.get_legend_handles_labels()
    shown = rows * columns
    axes.legend(
        handles[:shown],
        labels[:shown],
        loc="upper left",
        bbox_to_anchor=(-0.03, -0.2 / (axes.get_position().height * height)),
        ncols=columns,
        fontsize=7,
        frameon=False,
        handlelength=1,
        borderpad=0,
        labelspacing=0.25,
        columnspacing=1.2,
    )


def draw(prometheus: Prometheus, dashboard: pathlib.Path, span: Span) -> None:
    """Draws one dashboard, and says which of its panels are empty."""
    described = json.loads(dashboard.read_text())
    panels = described["panels"]
    rows = max(panel["gridPos"]["y"] + panel["gridPos"]["h"] for panel in panels)
    height = rows * UNIT_HEIGHT + HEAD
    figure = plt.figure(figsize=(WIDTH, height), dpi=DOTS_PER_INCH)
    figure.text(0.01, 1 - 0.3 / height, described["title"], fontsize=13, fontweight="bold")
    for panel in panels:
        found = lines(prometheus, panel, span)
        draw_panel(figure, panel, found, height, (span.end - span.start) / 60)
        if not found:
            print(f"{dashboard.stem}: nothing in {panel['title']!r}")
    picture = PICTURES / f"{dashboard.stem}.png"
    figure.savefig(picture)
    plt.close(figure)
    # Half the size, and no difference to see.
    Image.open(picture).convert("RGB").quantize(COLORS).save(picture, optimize=True)
    print(f"{picture.relative_to(ROOT)}: {picture.stat().st_size // 1000} KB")


def main() -> None:
    kept = KEPT / "span.json"
    if "--again" not in sys.argv:
        shutil.rmtree(KEPT, ignore_errors=True)
        KEPT.mkdir(parents=True)
        kept.write_text(json.dumps(work(KEPT)))
    span = Span(*json.loads(kept.read_text()))
    PICTURES.mkdir(exist_ok=True)
    with Prometheus(KEPT, []).running() as prometheus:
        for dashboard in DASHBOARDS:
            draw(prometheus, dashboard, span)


if __name__ == "__main__":
    main()
