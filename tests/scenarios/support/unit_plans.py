"""An API whose routes have costs, in front of a backend that the scenario plays."""

import json

from api_files import ApiFile
from conftest import eventually
from plans import used
from transparent_apis import CHUNKED, Wire, chunk, head

RESERVE = 100
ROUTES = {
    "POST /reports": {"cost": 25},
    "GET /free": {"cost": 0},
    "GET /rows": {"cost": {"header": "x-rows", "reserve": RESERVE}},
    "/chat": {"cost": {"json": "$.usage.total_tokens", "reserve": RESERVE}},
    "/messages": {"cost": {"json": ["$..input_tokens", "$..output_tokens"], "reserve": RESERVE}},
}
EVENTS = head("HTTP/1.1 200 OK", [("Content-Type", "text/event-stream"), CHUNKED])
END = chunk(b"")


def response(body=b"", *fields, status=200):
    return head(f"HTTP/1.1 {status} X", [("Content-Length", str(len(body))), *fields]) + body


def usage(tokens):
    return json.dumps({"usage": {"total_tokens": tokens}}).encode()


def event(data):
    return chunk(b"data: %s\n\n" % data)


class Shop(ApiFile):
    """Has the plan `units` and, for comparison, the plan `calls`."""

    def __init__(self, node, directory, backend, quota=1_000_000, **settings):
        plans = {
            "units": {"quota": f"{quota} units/day", "rate-limit-headers": True},
            "calls": {"quota": "1000/day", "rate-limit-headers": True},
        }
        settings = {"backend": backend, "plans": plans, "routes": ROUTES} | settings
        super().__init__(node, directory, **settings)
        self.client = node.client()
        self.apply()

    def buyer(self, plan="units"):
        return Buyer(self, self.applied["plans"][plan])


class Buyer:
    """A new key in a plan."""

    def __init__(self, shop, plan):
        self.shop, self.plan = shop, plan
        key = shop.client.create_api_key(name="buyer", enabled=True)
        self.id, self.value = key["id"], key["value"]
        shop.client.create_usage_plan_key(usagePlanId=plan, keyId=self.id, keyType="API_KEY")

    def begin(self, request, *fields, node=None):
        """Sends the head of `METHOD /path` on a new connection."""
        method, path = request.split()
        wire = Wire.to((node or self.shop.node).address("gateway"))
        fields = [("Host", "localhost"), ("x-api-key", self.value), *fields]
        target = f"/_aws/execute-api/{self.shop.api}/live{path}"
        wire.send(head(f"{method} {target} HTTP/1.1", fields))
        return wire

    def call(self, path, node=None, **options):
        return self.shop.call(path, node, headers={"x-api-key": self.value}, **options)

    def billed(self):
        return (used(self.shop.node.client(), self.plan, self.id) or [[0]])[0][0]

    def settled(self):
        """The bill, once a charge has appeared that no response announces."""
        return eventually(self.billed, what="a charge")
