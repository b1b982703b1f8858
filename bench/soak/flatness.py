"""Decides whether samples are flat. It compares medians, so a restart's spike does not count."""

import itertools
import statistics
from collections.abc import Iterator
from typing import NamedTuple

#: The age from which samples count.
WARM_UP_SECONDS = 180
#: A series needs this many samples after the warm-up.
MIN_SAMPLES = 18
#: The age from which a process's memory must have leveled off.
LEVEL_SECONDS = 1800
#: The workload that bypasses the nodes, and shows the machine's noise.
REFERENCE = "direct"


class Tolerance(NamedTuple):
    """A figure may grow by a share of its earlier value, or by an amount if that is more."""

    share: float
    amount: float


# VmRSS is not judged, because it includes pages of files, which the kernel loads and evicts.
TOLERANCES = {
    "RssAnon MiB": Tolerance(0.10, 4),
    "open files": Tolerance(0.10, 10),
    "threads": Tolerance(0, 4),
    "p50 ms": Tolerance(0.25, 0.25),
    "p99 ms": Tolerance(0.50, 5),
}

#: The tolerance for memory that has leveled off.
LEVEL = {"RssAnon MiB": Tolerance(0.01, 1)}

Sample = dict[str, float]
#: The samples of each node by process ID, oldest process first. A workload has one series.
History = dict[str, dict[int, list[Sample]]]


class Check(NamedTuple):
    subject: str
    span: str
    figure: str
    before: float
    after: float
    limit: float


def compare(
    subject: str,
    span: str,
    early: list[Sample],
    late: list[Sample],
    tolerances: dict[str, Tolerance] = TOLERANCES,
) -> Iterator[Check]:
    for figure, (share, amount) in tolerances.items():
        if figure in early[0]:
            before = statistics.median(sample[figure] for sample in early)
            after = statistics.median(sample[figure] for sample in late)
            yield Check(subject, span, figure, before, after, before + max(before * share, amount))


def checks_of(subject: str, lifetimes: dict[int, list[Sample]]) -> Iterator[Check]:
    """Compares each lifetime's first and last third, and each pair of lifetimes at equal age."""
    warm = [[it for it in life if it["age"] >= WARM_UP_SECONDS] for life in lifetimes.values()]
    judged = {number: life for number, life in enumerate(warm, 1) if len(life) >= MIN_SAMPLES}
    for number, life in judged.items():
        third = len(life) // 3
        yield from compare(subject, f"within {number}", life[:third], life[-third:])
        old_age = [it for it in life if it["age"] >= LEVEL_SECONDS]
        if (third := len(old_age) // 3) >= MIN_SAMPLES:
            yield from compare(
                subject, f"late in {number}", old_age[:third], old_age[-third:], LEVEL
            )
    for old, new in itertools.combinations(judged, 2):
        shared = min(len(judged[old]), len(judged[new]))
        ages = slice(shared // 2, shared)
        yield from compare(subject, f"between {old}, {new}", judged[old][ages], judged[new][ages])


def levels(history: History) -> dict[str, list[float]]:
    """The memory of each node that was never restarted, as medians of five minutes."""
    return {
        subject: [
            round(statistics.median(sample["RssAnon MiB"] for sample in samples), 1)
            for _, samples in itertools.groupby(life, lambda sample: (sample["age"] - 1) // 300)
        ]
        for subject, (life, *later) in ((name, it.values()) for name, it in history.items())
        if not later and "RssAnon MiB" in life[0]
    }


def judge(history: History) -> tuple[str, list[Check]]:
    checks = [check for subject, lives in history.items() for check in checks_of(subject, lives)]
    grown = [check for check in checks if check.after > check.limit]
    noisy = {check.figure for check in grown if check.subject == REFERENCE}
    if any(check.figure not in noisy for check in grown):
        return "not flat", checks
    if any(check.subject != REFERENCE for check in grown):
        return "too noisy to judge", checks
    spans_restart = any(check.span.startswith("between") for check in checks)
    if not spans_restart or {check.subject for check in checks} != set(history):
        return "too short to judge", checks
    return "flat", checks
