"""Measures how fast one mapping consumes the backlog of a distant queue."""

import argparse
import json
import tempfile
import time

from conftest import BINARY, eventually
from distant_queue import distant_queue


def rate(binary: str, messages: int) -> int:
    """Deleted messages per second, from the mapping's creation, so with cold starts."""
    with (
        tempfile.TemporaryDirectory() as directory,
        distant_queue(directory, messages, 0.1, 10, binary=binary) as queue,
    ):
        started = time.monotonic()
        eventually(lambda: len(queue.deleted) == messages, within=600)
        return round(messages / (max(queue.deleted.values()) - started))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--messages", type=int, default=20_000)
    parser.add_argument("--peer", help="another release of Turnpike, for comparison")
    given = parser.parse_args()
    for binary in filter(None, [BINARY, given.peer]):
        result = {"binary": binary, "messagesPerSecond": rate(binary, given.messages)}
        print(json.dumps(result), flush=True)


if __name__ == "__main__":
    main()
