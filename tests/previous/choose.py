"""Writes `scenarios.txt` from the costs that the last `tests/run` measured.

Run it on a release's commit, because it takes the names of today's scenarios.
"""

import ast
import collections
import json
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
SCENARIOS = HERE.parent / "scenarios"
COSTS = HERE.parents[1] / "target/tests/costs.jsonl"
# Maximum duration of each case of a chosen function, without its fixtures, in seconds.
QUICK = 2.0
# These are chosen however long they take, because they call every operation.
ALWAYS = ("rest/test_operations.py",)
# These examine the repository, its manual, its packages or another server.
NOT_THE_NODE = re.compile(
    r"release/|control/test_input_members|observability/test_monitoring|rest/test_service_table"
    r"|.*::test_(the_table_is_up|another_server|every_service_has_a_table|the_manual_lists)"
    r"|migration/test_migration_models"
)
# In a release's scenarios, these names mean releases that are even earlier.
OTHER_RELEASES = re.compile(
    r"\b(FIRST|SECOND|THIRD|PREVIOUS|RECENT)\b|\bneeds_(first|second|third|previous)\b"
)
HEADING = (
    "# The previous release's quick scenarios, by file or by function. choose.py writes this list."
)


def longest_calls() -> dict[str, float]:
    """The duration of each function's slowest case."""
    longest: dict[str, float] = collections.defaultdict(float)
    for cost in map(json.loads, COSTS.read_text().splitlines()):
        function = cost["scenario"].partition("[")[0]
        longest[function] = max(longest[function], cost["call"])
    return longest


def chosen_in(path: pathlib.Path, longest: dict[str, float]) -> list[str]:
    """The chosen functions of a file, or the file's name if that means the same."""
    file = str(path.relative_to(SCENARIOS))
    functions = {
        f"{file}::{node.name}": ast.unparse(node)
        for node in ast.parse(path.read_text()).body
        if isinstance(node, ast.FunctionDef) and node.name.startswith("test_")
    }
    if not functions.keys() & longest.keys():
        # Methods share a costly fixture, and the scenarios that run alone record no costs.
        if not functions or "pytestmark = pytest.mark.alone" in path.read_text():
            return []
        sys.exit(f"{COSTS} has no costs of {file}; complete a full tests/run first")
    chosen = [
        name
        for name, source in functions.items()
        if (file in ALWAYS or longest.get(name, QUICK) < QUICK)
        and not NOT_THE_NODE.match(name)
        and not OTHER_RELEASES.search(source)
    ]
    return [file] if len(chosen) == len(functions) else chosen


def main() -> None:
    longest = longest_calls()
    files = sorted(SCENARIOS.glob("*/test_*.py"))
    lines = [line for path in files for line in chosen_in(path, longest)]
    (HERE / "scenarios.txt").write_text("\n".join([HEADING, *lines, ""]))


if __name__ == "__main__":
    main()
