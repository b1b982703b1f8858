"""A transparent API from a file, whose plan counts the tokens that streams of events report."""

import random
import threading

from api_files import ApiFile
from connections import Http
from metered import today, usage_total
from origin import TOKENS
from passthrough import command
from rig import Rig

BUYERS, PAGES = 50, 200


class Shop:
    def __init__(self, rig: Rig) -> None:
        self.rig, self.first_day, self.lock, self.streams = rig, today(), threading.Lock(), 0
        routes = {
            "GET /chat": {"cost": {"json": "$.usage.tokens", "reserve": 100}},
            "GET /pages/{page}": {"auth": "none"},
        }
        self.file = ApiFile(
            rig.first,
            rig.directory,
            backend=[f"http://{it}" for it in rig.origins],
            plans={"tokens": {"quota": "100000000 units/day", "rate-limit-headers": True}},
            limits={"per-address": "1000000/minute"},
            logs="on",
            cache="30s",
            routes=routes,
        ).apply()
        self.plan, self.client = self.file.applied["plans"]["tokens"], rig.first.client()
        self.http = Http(rig, f"{self.file.api}-live.execute-api.localhost")
        self.keys = [self.client.create_api_key(name="buyer", enabled=True) for _ in range(BUYERS)]
        for key in self.keys:
            joining = {"usagePlanId": self.plan, "keyId": key["id"], "keyType": "API_KEY"}
            self.client.create_usage_plan_key(**joining)

    def chat(self, _: int) -> None:
        self.http.get("/chat", {"Authorization": f"Bearer {random.choice(self.keys)['value']}"})
        with self.lock:
            self.streams += 1

    def browse(self, number: int) -> None:
        """Reads a cached page. Every tenth request has an unknown key, and is kept as a failure."""
        if number % 10 == 0:
            self.http.get("/chat", {"X-Api-Key": f"{number:040}x"}, status=403)
        else:
            self.http.get(f"/pages/{random.randrange(PAGES)}")

    def apply(self, number: int) -> None:
        self.file.write(headers={"response": {"x-version": str(number)}}).apply()

    def rotate(self, number: int) -> None:
        """Gives a key a new value. The old one outlasts the requests in flight."""
        key = self.keys[number % BUYERS]
        command(self.rig.first, "keys", "rotate", key["id"], "--grace", "1m")
        key["value"] = self.client.get_api_key(apiKey=key["id"], includeValue=True)["value"]

    def check_usage(self, _: int) -> None:
        total, expected = usage_total(self.client, self.plan, self.first_day), self.streams * TOKENS
        assert total == expected, f"GetUsage reports {total} tokens, but {expected} were sent"
