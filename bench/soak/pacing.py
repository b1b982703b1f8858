"""Runs a workload's steps on a fixed schedule, and counts their outcomes."""

import collections
import math
import random
import sys
import threading
import time
from collections.abc import Callable

#: A step gets its sequence number, and raises an exception if it fails.
Step = Callable[[int], object]
KEPT_ERRORS = 5


class Workload:
    def __init__(self, name: str, step: Step, rate: float = 1, slack: float = 0) -> None:
        """A step can take `slack` seconds without delaying another. With 0, steps never overlap."""
        self.name, self.step, self.rate, self.slack = name, step, rate, slack
        self.successes = self.failures = 0
        self.errors: list[str] = []
        self.latencies: collections.deque[float] = collections.deque(maxlen=100_000)
        self.lock, self.over = threading.Lock(), threading.Event()
        self.threads: list[threading.Thread] = []

    def start(self, began: float, end: float = math.inf) -> None:
        """Runs the steps that are due from `began` until `end`, or until `stop`."""
        count = 1 + int(self.rate * self.slack)
        for first in range(count):
            arguments = (range(first, sys.maxsize, count), began, end)
            self.threads.append(threading.Thread(target=self.run, args=arguments, daemon=True))
            self.threads[-1].start()

    def run(self, numbers: range, began: float, end: float) -> None:
        for number in numbers:
            # Without jitter, all workloads would wake up together and wait for each other.
            due = began + number / self.rate + random.random() / max(self.rate, 1)
            if due >= end or self.over.wait(due - time.monotonic()):
                return
            self.attempt(number, due)

    def attempt(self, number: int, due: float) -> None:
        """Runs one step. Its latency counts from `due`, so it includes the wait behind a stall."""
        try:
            self.step(number)
        except Exception as error:
            with self.lock:
                self.failures += 1
                if len(self.errors) < KEPT_ERRORS:
                    self.errors.append(f"{time.strftime('%T', time.gmtime())} {error!r:.600}")
                    print(f"{self.name} failed: {self.errors[-1]}", file=sys.stderr)
        else:
            with self.lock:
                self.successes += 1
                self.latencies.append((time.monotonic() - due) * 1000)

    def take_percentiles(self) -> dict[str, float]:
        """Returns the latency of the successes since the last call."""
        with self.lock:
            taken = sorted(self.latencies)
            self.latencies.clear()
        return {f"p{p} ms": round(taken[len(taken) * p // 100], 2) for p in (50, 99) if taken}


def stop(workloads: list[Workload]) -> None:
    for workload in workloads:
        workload.over.set()
    for workload in workloads:
        for thread in workload.threads:
            thread.join()
