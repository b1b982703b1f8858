"""Migrates a large account from a node behind AWS's rate limits, at the command's default rate."""

import argparse
import contextlib
import pathlib
import re
import secrets
import subprocess
import tempfile
import time

from conftest import Node, serve
from integrations import mock
from migrations import Result, invocation, pair
from source_relay import Relay

PLANS = 5
KEYS_PER_IMPORT = 500
# Maximum duration of one run, and the time between two readings of its memory, in seconds.
TIMEOUT, INTERVAL = 1800, 0.05
MAX_MIB = 300
RUNS = {"first": [], "second": [], "second, --skip-drafts": ["--skip-drafts"]}


def fill(source: Node, apis: int, methods: int, keys: int) -> None:
    """Creates APIs with one stage each, and keys that are each in one plan."""
    verbs: dict[str, object] = {verb: (mock(), {}) for verb in ("GET", "POST")}
    paths = {f"/path{number}": verbs for number in range(methods // apis // len(verbs))}
    ids = [serve(source, paths)("").split("/")[-2] for _ in range(apis)]
    client = source.client()
    plans = [
        client.create_usage_plan(
            name=f"plan {number}",
            apiStages=[{"apiId": api, "stage": "prod"} for api in ids[number::PLANS]],
            quota={"limit": 1000, "period": "MONTH"},
        )["id"]
        for number in range(PLANS)
    ]
    rows = [
        f"key {it},{secrets.token_hex(20)},true,{plans[it % PLANS]}"
        for it in range(keys)
    ]
    for start in range(0, keys, KEYS_PER_IMPORT):
        lines = [
            "Name,Key,Enabled,UsagePlanIds",
            *rows[start : start + KEYS_PER_IMPORT],
        ]
        client.import_api_keys(
            body="\n".join(lines).encode(), format="csv", failOnWarnings=True
        )


def measure(
    url: str, target: Node, arguments: list[str]
) -> tuple[Result, float, float]:
    """Returns a run's result, its duration in seconds, and its peak resident memory in MiB."""
    with invocation(url, target, *arguments, rate=None) as (command, options):
        started, peak = time.monotonic(), 0
        process = subprocess.Popen(command, **options)
        try:
            while time.monotonic() - started < TIMEOUT:
                # The figure of wait4 would include this process's memory.
                status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
                peak = max([peak, *map(int, re.findall(r"VmHWM:\s*(\d+)", status))])
                with contextlib.suppress(subprocess.TimeoutExpired):
                    stdout, stderr = process.communicate(timeout=INTERVAL)
                    result = Result(process.returncode, stdout, stderr)
                    return result, time.monotonic() - started, peak / 1024
        finally:
            process.kill()
    raise TimeoutError(f"the command ran for more than {TIMEOUT} s")


def size(node: Node) -> list[int]:
    """Counts a node's APIs, methods, keys, and memberships in plans."""
    client = node.client()

    def listed(operation: str, **members: str) -> list[dict[str, str]]:
        pages = client.get_paginator(operation).paginate(**members, limit=500)
        return [item for page in pages for item in page["items"]]

    apis, plans = listed("get_rest_apis"), listed("get_usage_plans")
    resources = [
        it for api in apis for it in listed("get_resources", restApiId=api["id"])
    ]
    return [
        len(apis),
        sum(len(resource.get("resourceMethods", ())) for resource in resources),
        len(listed("get_api_keys")),
        sum(
            len(listed("get_usage_plan_keys", usagePlanId=plan["id"])) for plan in plans
        ),
    ]


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/migration/run", description=__doc__)
    for option, default in {"--apis": 50, "--methods": 2000, "--keys": 10_000}.items():
        parser.add_argument(
            option, type=int, default=default, help=f"default: {default}"
        )
    options = parser.parse_args()
    with (
        tempfile.TemporaryDirectory() as directory,
        pair(directory) as (source, target),
    ):
        fill(source, options.apis, options.methods, options.keys)
        print("APIs, methods, keys and memberships:", expected := size(source))
        print(
            "| run | duration | calls to the source | rejected | resources written | peak RSS |"
        )
        for name, arguments in RUNS.items():
            with Relay(source.admin) as relay:
                result, seconds, mib = measure(relay.url, target, arguments)
            assert result.returncode == 0, result.stderr + result.stdout
            counts = f"{relay.calls.total()} | {relay.rejections} | {result.writes}"
            mark = " (missed)" if relay.rejections or mib >= MAX_MIB else ""
            print(
                f"| {name} | {seconds:.1f} s | {counts} | {mib:.0f} MiB{mark} |",
                flush=True,
            )
            assert size(target) == expected, "the target lacks resources"


if __name__ == "__main__":
    main()
