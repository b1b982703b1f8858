"""The rules that select tests: nothing is hidden behind `--long`, and the lists are complete."""

import os
import pathlib
import subprocess
import sys

import pytest

TESTS = pathlib.Path(__file__).parents[2]
SCENARIOS = TESTS / "scenarios"
FOLDERS = {path.parent.name for path in SCENARIOS.glob("*/test_*.py")}
SEEDS = "[1, pytest.param(2, marks=pytest.mark.long)]"


def test_the_quick_run_has_a_scenario_of_each_folder():
    lines = (TESTS / "quick-scenarios").read_text().splitlines()
    assert {line.partition("/")[0] for line in lines if not line.startswith("#")} == FOLDERS


@pytest.mark.parametrize(
    ("mark", "options", "status", "words"),
    [
        (f"parametrize('seed', {SEEDS})", [], 0, "1 passed, 1 deselected"),
        (f"parametrize('seed', {SEEDS})", ["--long"], 0, "2 passed"),
        ("long", ["--long"], 0, "1 passed"),
        ("long", [], pytest.ExitCode.USAGE_ERROR, "test_it are marked `long`"),
    ],
    ids=["usual", "long", "one long case", "hidden"],
)
def test_long_only_adds_cases(tmp_path, mark, options, status, words):
    file = tmp_path / "test_example.py"
    parameter = "seed" if "seed" in mark else ""
    file.write_text(f"import pytest\n@pytest.mark.{mark}\ndef test_it({parameter}): pass\n")
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "-p", "conftest", *options, file],
        cwd=tmp_path,
        env=os.environ | {"PYTHONPATH": f"{SCENARIOS}:{SCENARIOS / 'support'}"},
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
    )
    assert done.returncode == status and words in done.stdout + done.stderr, done


def test_each_file_is_in_exactly_one_part(tmp_path):
    names = ["test_a", "test_b", "test_terraform", "test_helm_cluster", "test_c"]
    for name in names:
        (tmp_path / f"{name}.py").write_text("def test_one(): pass\ndef test_two(): pass\n")
    parts = []
    for part in ("1/2", "2/2"):
        listed = subprocess.check_output(
            [sys.executable, "-m", "pytest", "-p", "conftest", "-q", "--co", "--part", part],
            cwd=tmp_path,
            env=os.environ | {"PYTHONPATH": f"{SCENARIOS}:{SCENARIOS / 'support'}"},
            text=True,
        )
        parts.append([line.partition(".")[0] for line in listed.splitlines() if "::" in line])
    assert sorted(parts[0] + parts[1]) == sorted(names * 2)
    # The two longest files are in different parts.
    assert [part[0] for part in parts] == ["test_helm_cluster", "test_terraform"]
