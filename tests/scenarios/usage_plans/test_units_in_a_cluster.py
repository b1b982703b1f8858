"""Units are billed exactly on three nodes, also while nodes restart or are killed."""

import collections
import concurrent.futures
import http.server
import itertools
import json
import random
import threading

import pytest

from conftest import Echo, eventually
from customers import start_together
from plans import Load
from transparent_apis import Scripted
from unit_plans import END, EVENTS, RESERVE, Shop, event, response, usage


class Model(Echo):
    """Streams completions, and notes the usage that it reports."""

    def do_POST(self):
        asked = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        seeded = random.Random(asked["seed"])
        tokens = seeded.randint(1, RESERVE)
        word = {"choices": [{"index": 0, "delta": {"content": "word"}}], "usage": None}
        self.wfile.write(EVENTS)
        for _ in range(seeded.randint(1, 5)):
            self.wfile.write(event(json.dumps(word).encode()))
        self.server.reported.append(tokens)
        last = {"choices": [], "usage": {"total_tokens": tokens}}
        self.wfile.write(event(json.dumps(last).encode()) + event(b"[DONE]") + END)


@pytest.fixture
def model():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Model)
    server.reported, server.url = [], f"http://127.0.0.1:{server.server_port}"
    threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
    yield server
    server.shutdown()


def restart(node, cluster):
    start_together([node])
    for member in cluster:
        eventually(lambda: member.command("cluster", "status", "--check").returncode == 0)


@pytest.mark.parametrize("per_turn", [100, pytest.param(250, marks=pytest.mark.long)])
def test_completions_during_a_rolling_restart_are_billed_as_reported(
    three, model, tmp_path, per_turn
):
    import openai

    cost = {"json": "$.usage.total_tokens", "reserve": 4000}
    shop = Shop(three[0], tmp_path, model.url, routes={"POST /v1/chat/completions": {"cost": cost}})
    buyer = shop.buyer()
    clients = [
        openai.OpenAI(base_url=it.url(shop.api, "live", "/v1"), api_key=buyer.value, max_retries=0)
        for it in three
    ]

    def complete(seed):
        """As behind a load balancer, a node that takes no connection is skipped."""
        for client in itertools.islice(itertools.cycle(clients), seed % 3, None):
            try:
                stream = client.chat.completions.create(
                    model="any",
                    messages=[],
                    seed=seed,
                    stream=True,
                    stream_options={"include_usage": True},
                )
            except openai.APIConnectionError:
                continue
            with stream:
                # Every tenth caller hangs up after the first word.
                return next(stream) if seed % 10 == 0 else [*stream][-1].usage.total_tokens

    with concurrent.futures.ThreadPoolExecutor(8) as callers:
        for turn, node in enumerate([*three, None]):
            calls = [callers.submit(complete, per_turn * turn + it) for it in range(per_turn)]
            calls[per_turn // 8].result()
            if node:
                assert node.stop() == 0
                restart(node, three)
            assert all(call.result() for call in calls)
    assert len(model.reported) == 4 * per_turn
    eventually(lambda: buyer.billed() >= sum(model.reported), what="the last charges")
    assert buyer.billed() == sum(model.reported)


def test_a_fixed_cost_uses_up_a_quota_exactly(three, backend, tmp_path):
    routes = {"/reports": {"cost": 25}}
    shop = Shop(three[0], tmp_path, f"http://{backend}", quota=5010, routes=routes)
    buyer = shop.buyer()
    with Load([it.url(shop.api, "live", "/reports") for it in three], buyer.value) as load:
        eventually(lambda: load.refused > 100, within=120)
    assert (load.allowed, buyer.billed()) == (200, 5000)
    # The rest of the quota serves cheaper routes.
    statuses = [buyer.call("/other", three[it % 3]).status for it in range(12)]
    assert (collections.Counter(statuses), buyer.billed()) == ({200: 10, 429: 2}, 5010)


def test_a_killed_node_bills_its_finished_requests_and_returns_its_reserves(three, tmp_path):
    backend, victim = Scripted(), three[2]
    buyer = Shop(three[0], tmp_path, backend.url, quota=3 * RESERVE).buyer()
    finished = buyer.begin("POST /chat", node=victim)
    backend.request().wire.send(EVENTS + event(usage(RESERVE)) + END)
    unfinished = buyer.begin("POST /chat", node=victim)
    backend.request().wire.send(EVENTS + event(usage(7)))
    assert finished.message().body() and unfinished.message().status == 200
    victim.kill()
    restart(victim, three)
    assert buyer.billed() == RESERVE
    for node in three[:2]:
        caller = buyer.begin("POST /chat", node=node)
        backend.request().wire.send(response(usage(RESERVE)))
        assert caller.message().body()
    assert (buyer.call("/other").status, buyer.billed()) == (429, 3 * RESERVE)
    backend.close()
