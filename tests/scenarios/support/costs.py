"""A pytest plugin that records what each scenario costs, and reports the most expensive files.

A process is charged to the scenario during which it ends, so the node of a fixture is charged to
the last scenario of its file.
"""

import collections
import json
import pathlib
import resource
import time

import pytest

REPORTED_FILES = 20


def cpu_seconds():
    """The CPU time of this worker and of the processes that it has waited for."""
    used = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    return sum(it.ru_utime + it.ru_stime for it in used)


def pytest_addoption(parser):
    parser.addoption("--costs-file", type=pathlib.Path, help="write each scenario's cost here")


def pytest_sessionstart(session):
    path = session.config.getoption("--costs-file")
    if path and not hasattr(session.config, "workerinput"):
        path.write_text("")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    began, used = time.monotonic(), cpu_seconds()
    result = yield
    if path := item.config.getoption("--costs-file"):
        cost = {"seconds": time.monotonic() - began, "cpu": cpu_seconds() - used}
        with path.open("a") as file:
            file.write(json.dumps({"scenario": item.nodeid, **cost}) + "\n")
    return result


def pytest_terminal_summary(terminalreporter, config):
    path = config.getoption("--costs-file")
    if not path or hasattr(config, "workerinput"):
        return
    seconds, cpu = collections.Counter(), collections.Counter()
    for cost in map(json.loads, path.read_text().splitlines()):
        file = cost["scenario"].partition("::")[0]
        seconds[file] += cost["seconds"]
        cpu[file] += cost["cpu"]
    terminalreporter.section(f"the most expensive files, of {cpu.total():.0f} s of CPU time")
    for file, used in cpu.most_common(REPORTED_FILES):
        terminalreporter.line(f"{used:5.0f} s of CPU time in {seconds[file]:4.0f} s  {file}")
