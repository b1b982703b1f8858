"""The customers of a usage plan, with a record of what they were served to compare bills with."""

import collections
import concurrent.futures
import datetime
import threading

from conftest import replace
from plans import ask, make_key, make_plan

KEYS_PER_IMPORT = 1000
PREFER_SERVING = {"turnpike:availability": "prefer-serving"}
THROTTLE = {"rateLimit": 10, "burstLimit": 20}
WAITS = ("turnpike_quota_waits_total", "turnpike_rate_waits_total")


def month(quota):
    return {"limit": quota, "period": "MONTH"}


def today():
    return datetime.datetime.now(datetime.UTC).date().isoformat()


def waits(cluster, plan=""):
    """The number of times that a request of a plan, or of any plan, has waited for another node."""
    figures = [it for node in cluster for it in node.figures().items() if plan in it[0]]
    return sum(int(float(value)) for series, value in figures if series.startswith(WAITS))


def commits(cluster):
    return max(int(float(node.figures()["turnpike_raft_committed_index"])) for node in cluster)


def start_together(cluster):
    for node in [node.start() for node in cluster]:
        node.wait_ready()


class Customers:
    """A new plan with `count` keys. `served` counts the successful requests of each key."""

    def __init__(self, node, api, count, **settings):
        self.client, self.api, self.first_day = node.client(attempts=3), api, today()
        self.plan = make_plan(self.client, api, **settings)
        self.keys = [f"{self.plan}{number:030}" for number in range(count)]
        rows = [f"caller,{key},{self.plan}" for key in self.keys]
        for first in range(0, count, KEYS_PER_IMPORT):
            lines = ["Name,Key,UsagePlanIds", *rows[first : first + KEYS_PER_IMPORT]]
            self.client.import_api_keys(body="\n".join(lines), format="csv")
        self.ids = {
            it["value"]: it["id"] for page in self.pages("get_usage_plan_keys") for it in page
        }
        self.served, self.lock = collections.Counter(), threading.Lock()

    def pages(self, operation, **members):
        paginator = self.client.get_paginator(operation)
        return [
            it["items"] for it in paginator.paginate(usagePlanId=self.plan, limit=500, **members)
        ]

    def wait_for_allowances(self, cluster):
        """A new plan gets its allowances with a commit, for which another key's requests wait."""
        _, value = make_key(self.client, self.plan)
        for node in cluster:
            assert ask(node.url(self.api, "prod", "/pets"), value).status == 200
        self.billed()
        return self

    def ask(self, node, key):
        answer = ask(node.url(self.api, "prod", "/pets"), key)
        if answer.status == 200:
            with self.lock:
                self.served[key] += 1
        return answer

    def call(self, node, keys=None):
        """Sends a request for each of these keys, or of all keys, and counts the statuses."""
        with concurrent.futures.ThreadPoolExecutor(32) as pool:
            answers = pool.map(lambda key: self.ask(node, key), keys or self.keys)
            return collections.Counter(answer.status for answer in answers)

    def use_up(self, node, key):
        """Calls until the quota is exceeded. Returns the key's total of successful requests."""
        while (answer := self.ask(node, key)).status == 200:
            pass
        assert (answer.status, answer.json()) == (429, {"message": "Limit Exceeded"})
        return self.served[key]

    def billed(self):
        """The requests of each key according to `GetUsage`."""
        pages = self.pages("get_usage", startDate=self.first_day, endDate=today())
        used = {key: sum(day[0] for day in days) for page in pages for key, days in page.items()}
        return +collections.Counter({value: used.get(key, 0) for value, key in self.ids.items()})

    def set_quota(self, limit):
        patch = replace("/quota/limit", str(limit))
        self.client.update_usage_plan(usagePlanId=self.plan, patchOperations=patch)

    def set_remaining(self, key, remaining):
        patch = replace("/remaining", str(remaining))
        self.client.update_usage(usagePlanId=self.plan, keyId=self.ids[key], patchOperations=patch)
