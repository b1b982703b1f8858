"""Compares the CPU time of streamed completions with and without reading their costs."""

import argparse
import concurrent.futures
import contextlib
import json
import pathlib
import statistics
import tempfile

from conftest import nodes
from large_bodies import Gateway
from transparent_apis import Scripted, Wire, head
from unit_plans import END, EVENTS, Buyer, Shop, event

TOKENS = {"prompt_tokens": 812, "completion_tokens": 188, "total_tokens": 1000}
#: The events of a stream, whether each has the usage, and whether each is sent on its own.
JOBS = {
    "500 events, one at a time": (500, False, True),
    "20 events, one at a time": (20, False, True),
    "500 events with usage, one at a time": (500, True, True),
    "500 events at once": (500, False, False),
    "500 events with usage at once": (500, True, False),
}


def completion(length: int, has_usage: bool) -> list[bytes]:
    """The events of a chat completion, in the format of OpenAI's API."""
    common = {
        "id": "chatcmpl-9f3b1c7e5a2d4e6f8a0b1c2d3e4f5",
        "object": "chat.completion.chunk",
        "created": 1798761600,
        "model": "example-model-2027-01-01",
        "system_fingerprint": "fp_0123456789",
    }
    choice = {"index": 0, "delta": {"content": " word"}, "finish_reason": None}
    word = common | {"choices": [choice], "usage": TOKENS if has_usage else None}
    last = common | {"choices": [], "usage": TOKENS}
    texts = [json.dumps(it, separators=(",", ":")) for it in [*[word] * length, last]]
    return [event(it.encode()) for it in [*texts, "[DONE]"]]


def stream(
    caller: Wire, buyer: Buyer, backend: Scripted, events: list[bytes], is_paced: bool
) -> None:
    target = f"/_aws/execute-api/{buyer.shop.api}/live/chat"
    fields = [("Host", "localhost"), ("x-api-key", buyer.value)]
    caller.send(head(f"POST {target} HTTP/1.1", fields))
    wire = backend.request().wire
    wire.send(EVENTS)
    response = caller.message()
    assert response.status == 200, response.line
    if is_paced:
        for each in events:
            wire.send(each)
            caller.chunk()
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        threads.submit(wire.send, END if is_paced else b"".join(events) + END)
        response.body()


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/transfers/costs", description=__doc__)
    parser.add_argument("--events", type=int, default=10_000, help="events per round")
    parser.add_argument("--rounds", type=int, default=21)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        directory = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        backend = stack.enter_context(contextlib.closing(Scripted()))
        (node,) = stack.enter_context(nodes(directory, 1))
        gateway = Gateway(node.process.pid, node.address("gateway"))
        caller, streams = Wire.to(gateway.address), 0
        plans = {"calls": {"quota": "2000000000/day"}}
        plain = Shop(node, directory, backend.url, plans=plans, routes={"/chat": {}})
        plans = {"units": {"quota": "2000000000 units/day"}}
        metered = Shop(node, directory, backend.url, plans=plans).buyer()
        buyers = [plain.buyer("calls"), metered]
        for job, (length, has_usage, is_paced) in JOBS.items():
            events = completion(length, has_usage)
            count = max(1, options.events // length) * (1 if is_paced else 10)
            seconds: list[list[float]] = [[], []]
            for number in range(options.rounds):
                for side in (number % 2, 1 - number % 2):
                    before = gateway.seconds()
                    for _ in range(count):
                        stream(caller, buyers[side], backend, events, is_paced)
                    seconds[side].append((gateway.seconds() - before) / count)
                streams += count
            ratios = [with_cost / without for without, with_cost in zip(*seconds)]
            result = {
                "job": job,
                "microseconds": round(statistics.median(seconds[0]) * 1e6),
                "withCost": round(statistics.median(seconds[1]) * 1e6),
                "ratio": round(statistics.median(ratios), 3),
                "quartiles": [round(it, 3) for it in statistics.quantiles(ratios)[::2]],
            }
            print(json.dumps(result), flush=True)
        assert metered.billed() == streams * TOKENS["total_tokens"], "the bill is wrong"


if __name__ == "__main__":
    main()
