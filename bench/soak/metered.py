"""A REST stage with API keys, a usage plan, an access log and rollouts."""

import datetime
import itertools
import random
import time
from concurrent.futures import ThreadPoolExecutor

from botocore.client import BaseClient

from access_logs import DESTINATION
from conftest import Node, eventually, replace, serve
from connections import Http
from passthrough import command
from plans import COMPONENTS, KEYED, ask, day, make_plan
from pools import forwarding
from rig import Rig
from telemetry import api_of

KEYS_PER_IMPORT = 10_000
WARM_UP_CLIENTS = 32
LOG_FORMAT = "$context.requestId $context.identity.apiKeyId $context.status"
ROLLOUT = (
    "--mirror 2s --mirror-sample 50 --mirror-values --steps 50 --hold 2s --interval 1s"
    " --min-requests 10 --max-slowdown off"
)


def today() -> str:
    return datetime.datetime.now(datetime.UTC).date().isoformat()


def usage_total(client: BaseClient, plan: str, first_day: str) -> int:
    period = {"startDate": first_day, "endDate": today(), "limit": 500}
    pages = client.get_paginator("get_usage").paginate(usagePlanId=plan, **period)
    return sum(used for page in pages for days in page["items"].values() for used, _ in days)


class Metered:
    def __init__(self, rig: Rig, keys: int) -> None:
        self.rig, self.first_day = rig, today()
        self.clients = {node: node.client(read_timeout=120) for node in rig.nodes}
        self.logs = {node: node.client("logs") for node in rig.nodes}
        client = self.clients[rig.first]
        self.api = api_of(
            serve(rig.first, forwarding(rig.origin, KEYED), components=COMPONENTS)("/pets")
        )
        self.http = Http(rig, f"{self.api}.execute-api.localhost")
        self.logs[rig.first].create_log_group(logGroupName="accesses")
        patch = replace("/accessLogSettings/destinationArn", DESTINATION)
        patch += replace("/accessLogSettings/format", LOG_FORMAT)
        client.update_stage(restApiId=self.api, stageName="prod", patchOperations=patch)
        throttle = {"rateLimit": 2000, "burstLimit": 4000}
        self.plan = make_plan(client, self.api, quota=day(100_000_000), throttle=throttle)
        self.keys = [f"{number:040}" for number in range(keys)]
        self.zipf = list(itertools.accumulate(1 / rank for rank in range(1, keys + 1)))
        for first in range(0, keys, KEYS_PER_IMPORT):
            rows = [f"soak,{key},{self.plan}" for key in self.keys[first : first + KEYS_PER_IMPORT]]
            client.import_api_keys(body="\n".join(["Name,Key,UsagePlanIds", *rows]), format="csv")
        self.warm_up_requests = 0
        for node in rig.nodes:
            self.warm_up(node)

    def warm_up(self, node: Node) -> None:
        """Uses each key once. Otherwise, rare keys would fill the caches like a slow leak."""
        url = node.url(self.api, "prod", "/pets")
        with ThreadPoolExecutor(WARM_UP_CLIENTS) as pool:
            statuses = list(pool.map(lambda key: ask(url, key).status, self.keys))
        self.warm_up_requests += statuses.count(200)
        assert set(statuses) == {200}, f"expected status 200, got {set(statuses)}"

    def call(self, _: int) -> None:
        (key,) = random.choices(self.keys, cum_weights=self.zipf)
        self.http.get("/prod/pets", {"X-Api-Key": key})

    def read_log(self, _: int) -> None:
        recent = {
            "logGroupName": "accesses",
            "startTime": int(time.time() - 10) * 1000,
            "limit": 10,
        }
        events = lambda: self.logs[self.rig.pick()].filter_log_events(**recent)["events"]
        eventually(events, what="recent lines in the access log", pause=1)

    def roll_out(self, _: int) -> None:
        """Promotes a new deployment, and deletes the old one so that the catalog keeps its size."""
        old = self.clients[self.rig.pick()].get_stage(restApiId=self.api, stageName="prod")
        command(self.rig.pick(), "canary", "start", self.api, "prod", *ROLLOUT.split())
        status = ("canary", "status", self.api, "prod")
        eventually(
            lambda: command(self.rig.pick(), *status)["now"] is None, 180, "the rollout", pause=1
        )
        rollout = command(self.rig.pick(), *status)["rollout"]
        assert rollout["state"] == "promoted", rollout
        self.clients[self.rig.pick()].delete_deployment(
            restApiId=self.api, deploymentId=old["deploymentId"]
        )

    def check_usage(self, responses: int) -> None:
        responses += self.warm_up_requests
        total = usage_total(self.clients[self.rig.pick()], self.plan, self.first_day)
        assert total == responses, f"GetUsage reports {total} requests, but {responses} got 200"
