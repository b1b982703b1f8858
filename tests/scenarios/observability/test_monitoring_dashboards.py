"""The dashboards' files are valid for Grafana, and show names instead of IDs."""

import itertools
import json
import shutil
import subprocess

import pytest

from conftest import TOOLS
from monitoring import DASHBOARDS, chosen, needs_prometheus, panels, promtool

SDK = TOOLS / "grafana-types/node_modules/@grafana/grafana-foundation-sdk/dist"
# Grafana's types leave the parts of a panel that depend on its plugin open. These declarations fill
# them in with the types of the plugins that the dashboards use.
TYPES = """
// Grafana supplies defaults for missing members, and JSON has the values of enums.
type Json<T> = T extends string ? `${T}` : T extends object ? { [K in keyof T]?: Json<T[K]> } : T;
type Replace<T, Members> = Omit<T, keyof Members> & Members;
type Field<Custom> = Replace<
    dashboard.FieldConfig, { unit: (typeof units)[keyof typeof units]; custom: Custom }
>;
type Property<T, Prefix extends string = ""> =
    { [K in keyof T & string]: { id: `${Prefix}${K}`; value: T[K] } }[keyof T & string];
type Panel<Type, Options, Custom> = Replace<dashboard.Panel, {
    type: Type;
    options: Options;
    targets: prometheus.Dataquery[];
    fieldConfig: {
        defaults: Field<Custom>;
        overrides: {
            matcher: dashboard.MatcherConfig;
            properties: (Property<Field<Custom>> | Property<Custom, "custom.">)[];
        }[];
    };
}>;
type File = Json<Replace<dashboard.Dashboard, {
    panels: (
        | dashboard.RowPanel
        | Panel<"stat", stat.Options, {}>
        | Panel<"table", table.Options, table.FieldConfig>
        | Panel<"timeseries", timeseries.Options, timeseries.FieldConfig>
    )[];
}>>;
"""
# Each replacement makes the traffic dashboard invalid.
MISTAKES = [
    ('"type": "stat"', '"type": "stats"'),
    ('"gridPos"', '"gridPosition"'),
    ('"unit": "reqps"', '"unit": "requests"'),
    ('"mode": "absolute"', '"mode": "fixed"'),
    ('"format": "table"', '"format": "tabular"'),
    ('"instant": true', '"instant": "yes"'),
    ('"useValueForTime"', '"useValueAsTime"'),
    ('"sortBy"', '"orderBy"'),
    ('"custom.cellOptions"', '"custom.cellOption"'),
    ('"color-text"', '"colored-text"'),
    ('"refresh": 2', '"refresh": 7'),
]


@pytest.mark.skipif(
    not SDK.exists() or not shutil.which("tsc"),
    reason="run `tests/fetch-tools typescript grafana-types`",
)
def test_grafanas_types_accept_the_dashboards_and_reject_mistakes(tmp_path):
    texts = {file.stem: file.read_text() for file in DASHBOARDS}
    invalid = {f"mistake{at}": texts["traffic"].replace(*it, 1) for at, it in enumerate(MISTAKES)}
    modules = ["dashboard", "prometheus", "stat", "table", "timeseries", "units"]
    imports = "".join(f'import * as {name} from "{SDK}/{name}/types.gen";\n' for name in modules)
    (tmp_path / "types.ts").write_text(imports + TYPES + "export type { File };")
    for name, text in (texts | invalid).items():
        source = f'import {{ File }} from "./types"; const file: File = {text};'
        (tmp_path / f"{name}.ts").write_text(source)
    command = ["tsc", "--noEmit", "--strict", "--skipLibCheck", "--lib", "es2020"]
    command += [file.name for file in tmp_path.iterdir()]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    rejected = {line.partition(".ts(")[0] for line in done.stdout.splitlines() if line[0] != " "}
    assert rejected == set(invalid), done.stdout + done.stderr


@pytest.mark.parametrize("dashboard", DASHBOARDS, ids=lambda file: file.stem)
def test_summaries_come_first_then_tables_then_rows_of_graphs(dashboard):
    found = json.loads(dashboard.read_text())["panels"]
    found.sort(key=lambda panel: (panel["gridPos"]["y"], panel["gridPos"]["x"]))
    kinds = [kind for kind, _ in itertools.groupby(panel["type"] for panel in found)]
    assert kinds == ["stat", "table", *["row", "timeseries"] * (len(kinds) // 2 - 1)]
    assert len({it["id"] for it in found}) == len(found)
    cells = [
        (place["x"] + x, place["y"] + y)
        for place in (panel["gridPos"] for panel in found)
        for x, y in itertools.product(range(place["w"]), range(place["h"]))
    ]
    assert len(set(cells)) == len(cells), "panels overlap"


@needs_prometheus
@pytest.mark.parametrize(
    ("panel", "kind", "series"),
    [
        ("Worst APIs: A", "api", 'turnpike_requests_total{status="5xx",api="%s"}'),
        ("Busiest APIs: A", "api", 'turnpike_requests_total{api="%s"}'),
        (
            "Requests by usage plan and outcome: A",
            "plan",
            'turnpike_plan_requests_total{plan="%s"}',
        ),
    ],
)
def test_renamed_and_deleted_resources_appear_once(panel, kind, series, tmp_path):
    names = [("a", "shop"), ("a", "shop"), ("renamed", "old"), ("renamed", "new")]
    info = f'turnpike_{kind}_info{{instance="%d",{kind}="%s",name="%s"}}'
    values = {info % (at, *pair): "1+0x5" for at, pair in enumerate(names)}
    values |= {series % identifier: "0+60x5" for identifier in ("a", "renamed", "deleted")}
    (traffic,) = [file for file in DASHBOARDS if file.stem == "traffic"]
    query = chosen(panels(traffic)[panel], __rate_interval="5m")
    query = f'count by (name) (label_replace({query}, "name", "either", "name", "old|new"))'
    shown = [{"labels": f'{{name="{it}"}}', "value": 1} for it in ("shop", "either", "deleted")]
    test = {
        "interval": "1m",
        "input_series": [{"series": name, "values": it} for name, it in values.items()],
        "promql_expr_test": [{"expr": query, "eval_time": "5m", "exp_samples": shown}],
    }
    assert not promtool("groups: []", test, "1m", tmp_path)
