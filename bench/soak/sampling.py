"""Samples the nodes' resources and the workloads' latencies."""

import contextlib
import os
import pathlib
import sys
import time

from flatness import History, Sample
from pacing import Workload
from rig import Rig

INTERVAL_SECONDS = 10


def resources(pid: int) -> Sample:
    status = pathlib.Path(f"/proc/{pid}/status").read_text()

    def field(name: str) -> int:
        return int(status.partition(f"{name}:")[2].split()[0])

    memory = {f"{name} MiB": round(field(name) / 1024, 1) for name in ("RssAnon", "VmRSS")}
    return memory | {"open files": len(os.listdir(f"/proc/{pid}/fd")), "threads": field("Threads")}


def sample(rig: Rig, timed: list[Workload], began: float) -> dict[tuple[str, int], Sample]:
    now, samples = time.monotonic(), {}
    for node, started in rig.started.copy().items():
        # Other checks report a process that has exited.
        with contextlib.suppress(OSError, IndexError):
            pid = node.process.pid
            samples[node.data.name, pid] = {"age": round(now - max(started, began))} | resources(
                pid
            )
    for workload in timed:
        if percentiles := workload.take_percentiles():
            samples[workload.name, 0] = {"age": round(now - began)} | percentiles
    return samples


def watch(rig: Rig, timed: list[Workload], began: float, end: float) -> History:
    """Takes samples until `end`. The progress shows the nodes and the first two workloads."""
    history: History = {}
    hidden = {workload.name for workload in timed[2:]}
    while (left := end - time.monotonic()) > 0:
        time.sleep(min(INTERVAL_SECONDS, left))
        for (subject, pid), figures in sample(rig, timed, began).items():
            history.setdefault(subject, {}).setdefault(pid, []).append(figures)
            if subject not in hidden:
                text = ", ".join(f"{name} {value}" for name, value in figures.items())
                print(f"{time.monotonic() - began:5.0f} s  {subject}: {text}", file=sys.stderr)
    return history
