"""APIs that want keys, usage plans with quotas, and clients that use them up."""

import collections
import datetime
import itertools
import threading
import urllib.error

from conftest import fetch, serve
from integrations import mock
from workload import Threads

WORDS = "id=$context.identity.apiKeyId key=$context.identity.apiKey"
KEYED = {"security": [{"key": []}]}
COMPONENTS = {"securitySchemes": {"key": {"type": "apiKey", "name": "x-api-key", "in": "header"}}}
numbers = itertools.count(1)


def keyed_api(node, stage="prod", paths=("/pets",)):
    """An API whose methods want keys, but for /open; gives its id and a function from paths to
    URLs."""
    described = {path: {"GET": (mock(response=WORDS), KEYED)} for path in paths}
    url = serve(
        node,
        {**described, "/open": {"GET": (mock(response=WORDS), {})}},
        stage=stage,
        components=COMPONENTS,
    )
    return url("").split("/")[-2], url


def make_key(client, plan=None, **members):
    key = client.create_api_key(name=f"key {next(numbers)}", **{"enabled": True, **members})
    if plan:
        client.create_usage_plan_key(usagePlanId=plan, keyId=key["id"], keyType="API_KEY")
    return key["id"], key["value"]


def make_plan(client, api, stage="prod", stage_throttle=None, **members):
    stages = [
        {"apiId": api, "stage": stage, **({"throttle": stage_throttle} if stage_throttle else {})}
    ]
    return client.create_usage_plan(name=f"plan {next(numbers)}", apiStages=stages, **members)["id"]


def ask(url, value=None, timeout=30):
    return fetch(url, headers={"X-API-Key": value} if value else {}, timeout=timeout)


def day(quota):
    return {"limit": quota, "period": "DAY"}


def used(client, plan, key):
    today = datetime.datetime.now(datetime.UTC).date().isoformat()
    return client.get_usage(usagePlanId=plan, keyId=key, startDate=today, endDate=today)[
        "items"
    ].get(key)


class Load(Threads):
    """Clients that ask as fast as they can, each of one node, until they are stopped; counts the
    answers."""

    def __init__(self, urls, value, clients=4):
        self.counts = collections.Counter()
        self.over = threading.Event()
        self.lock = threading.Lock()
        places = [url for url in urls for _ in range(clients)]
        self.threads = [
            threading.Thread(target=self.run, args=(url, value), daemon=True) for url in places
        ]

    def run(self, url, value):
        while not self.over.is_set():
            try:
                answer = ask(url, value, timeout=10)
                outcome = (answer.status, answer.json()["message"] if answer.status == 429 else "")
            except (OSError, urllib.error.URLError):
                # Nobody knows whether it was let through.
                outcome = (0, "broken")
                self.over.wait(0.02)
            with self.lock:
                self.counts[outcome] += 1

    @property
    def allowed(self):
        return self.counts[200, ""]

    @property
    def refused(self):
        return self.counts[429, "Limit Exceeded"]
