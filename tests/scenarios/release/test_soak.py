"""The soak test runs all its workloads, and its verdict finds growth."""

import json
import os
import pathlib
import runpy
import subprocess
import sys

import pytest

from conftest import BINARY

SOAK = pathlib.Path(__file__).parents[3] / "bench/soak"


def test_every_workload_of_the_soak_test_has_successes():
    options = "--minutes 0.1 --restart-every 3 --rate 30 --keys 20 --output json"
    programs = {"TURNPIKE_BINARY": BINARY, "TURNPIKE_PYTHON": sys.executable}
    done = subprocess.run(
        ["timeout", "--kill-after=30", "400", SOAK / "run", *options.split()],
        env=os.environ | programs,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.stdout, done.stderr
    workloads = json.loads(done.stdout)["workloads"]
    # On a busy machine, a request can be counted and then fail.
    if workloads["api_keys"]["failures"]:
        del workloads["usage_total"]
    if workloads["token_streams"]["failures"]:
        del workloads["tokens_total"]
    assert "restarts" in workloads
    assert [name for name, it in workloads.items() if not it["successes"]] == [], done.stderr


def lifetimes(figure, *curves, seconds=1800):
    return {
        pid: [{"age": age, figure: curve(age)} for age in range(0, seconds, 10)]
        for pid, curve in enumerate(curves)
    }


steady = lambda age: 100
rising = lambda age: 100 + age / 10
memory = lambda *curves, **more: {"node": lifetimes("RssAnon MiB", *curves, **more)}
latency = lambda **curves: {name: lifetimes("p99 ms", it) for name, it in curves.items()}
CASES = {
    "warm-up": (memory(steady, lambda age: min(age, 100)), "flat"),
    "spike": (memory(steady, lambda age: 900 if age > 1750 else 100), "flat"),
    "leak that restarts reset": (memory(rising, rising), "not flat"),
    "leak that survives restarts": (memory(steady, lambda _: 108, lambda _: 116), "not flat"),
    "memory that levels off": (
        memory(steady, lambda age: 100 + min(age, 1800) / 300, seconds=3600),
        "flat",
    ),
    "memory that never does": (
        memory(steady, lambda age: 100 + age / 400, seconds=3600),
        "not flat",
    ),
    "files": ({"node": lifetimes("open files", steady, rising)}, "not flat"),
    "slower nodes": (latency(keys=rising, direct=steady), "not flat"),
    "slower machine": (latency(keys=rising, direct=rising), "too noisy to judge"),
    "leak and noise": (memory(rising) | latency(keys=rising, direct=rising), "not flat"),
    "short lifetimes": (memory(steady, steady, seconds=300), "too short to judge"),
    "no restart": (memory(steady), "too short to judge"),
}


@pytest.mark.parametrize(("history", "verdict"), CASES.values(), ids=CASES)
def test_the_soak_verdict(history, verdict):
    assert runpy.run_path(SOAK / "flatness.py")["judge"](history)[0] == verdict
