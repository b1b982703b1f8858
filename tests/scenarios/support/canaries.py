"""Stages of every kind in front of a backend whose faults a scenario switches on."""

import collections
import contextlib
import http.client
import json
import random
import threading
import time

import sockets
from conftest import eventually, replace, serve
from declared_pools import Balancer, Group
from plans import COMPONENTS, KEYED, make_key, make_plan
from pools import connect
from signatures import signed
from telemetry import api_of
from workload import Threads

ROUTES = ["list", "list", "item", "item", "rare"]
# The criteria keep their defaults, but latencies on a busy test machine reflect its load.
PLAN = {"steps": [50], "hold": "2s", "interval": "1s", "minRequests": 30, "maxSlowdown": "off"}


class Backend:
    """A behaviour for targets. Serves /SIDE/ROUTE with the fault of that side."""

    def __init__(self):
        self.faults = {"base": "none", "canary": "none"}
        self.calls = []

    def __call__(self, exchange):
        exchange.read()
        _, side, route = exchange.path.split("/")
        self.calls.append("copy" if exchange.headers["X-Turnpike-Mirror"] else side)
        fault = self.faults[side].removeprefix("hidden-")
        if route == "rare":
            fault = fault.removeprefix("rare-")
        if random.random() < 0.3:
            fault = fault.removeprefix("some-")
        if fault == "hang":
            exchange.server.released.wait(60)
        if fault == "slow":
            # The backend's latency is the input of the scenario, not a wait for a result.
            time.sleep(0.5)
        status = int(fault) if fault.isdigit() else 302 if fault == "redirect" else 200
        if fault in ("none", "404-to-401") and route == "item" and random.random() < 0.5:
            status = 404 if fault == "none" else 401
        media = "text/html" if fault == "html" else "application/json"
        document = {"price": 0 if fault == "price" else 12.5, "time": time.time(), "side": side}
        exchange.start(status, f"Content-Type: {media}", "Transfer-Encoding: chunked")
        if fault != "empty":
            exchange.chunk(json.dumps(document).encode())
        if fault == "stall":
            exchange.server.released.wait(60)
        if fault == "cut":
            exchange.close_connection = True
        else:
            exchange.chunk(b"")


class Stage:
    """The stage `prod` of a new API. `kind` is a column of the matrix, or `mapped`."""

    def __init__(self, cluster, start, kind="plain", **members):
        self.nodes, self.kind, self.backend = cluster, kind, Backend()
        self.targets = start(*[self.backend] * (4 if kind == "pooled" else 1))
        self.headers, self.client = {}, cluster[0].client()
        host = self.targets[0].address
        if kind == "pooled":
            self.group = Group(cluster[0].client("elbv2"), self.targets)
            host = Balancer(self.group.elb, self.group.forward).host
            self.group.wait_until("healthy")
        uri = f"http://{host}/${{stageVariables.side}}/"
        self.api = self.socket_api(uri) if kind == "websocket" else self.rest_api(uri, members)
        self.path = f"/_turnpike/rollouts/{self.api}/prod"

    def socket_api(self, uri):
        routes = {name: sockets.http_proxy(uri + name) | {"replies": True} for name in ROUTES}
        api = sockets.make(self.nodes[0], routes)
        self.client = self.nodes[0].client("apigatewayv2")
        self.client.update_stage(ApiId=api, StageName="prod", StageVariables={"side": "base"})
        return api

    def rest_api(self, uri, members):
        integration = {"type": "http_proxy", "httpMethod": "GET", **members}
        if self.kind == "streaming":
            integration["responseTransferMode"] = "STREAM"
        if self.kind == "mapped":
            responses = {"default": {"statusCode": "200"}, "410": {"statusCode": "204"}}
            integration |= {"type": "http", "responses": responses}
        method = KEYED if self.kind == "keyed" else {}
        paths = {f"/{it}": {"GET": (integration | {"uri": uri + it}, method)} for it in ROUTES}
        url = serve(self.nodes[0], paths, variables={"side": "base"}, components=COMPONENTS)
        api = api_of(url("/list"))
        if self.kind == "keyed":
            self.headers = {"X-Api-Key": make_key(self.client, make_plan(self.client, api))[1]}
        if self.kind == "cached":
            patch = replace("/cacheClusterEnabled", "true") + replace(
                "/*/*/caching/enabled", "true"
            )
            self.client.update_stage(restApiId=api, stageName="prod", patchOperations=patch)
        return api

    def change_draft(self, fault):
        """Applies a fault that is in the deployment, and not in its backend."""
        if fault not in ("lost", "needs-key"):
            return
        for resource in self.client.get_resources(restApiId=self.api)["items"]:
            method = {"restApiId": self.api, "resourceId": resource["id"], "httpMethod": "GET"}
            if fault == "lost" and resource["path"] == "/rare":
                self.client.delete_method(**method)
            if fault == "needs-key" and resource["path"] != "/":
                self.client.update_method(
                    **method, patchOperations=replace("/apiKeyRequired", "true")
                )

    def admin(self, action=None, **document):
        method, body = ("GET", None) if action is None else ("POST", json.dumps(document).encode())
        url = self.nodes[-1].admin + self.path + (action or "")
        response = signed(url, method=method, body=body, service="apigateway")
        assert response.status == 200, response.text
        return response.json()

    def start(self, **plan):
        if self.kind == "websocket":
            deployment = self.client.create_deployment(ApiId=self.api)["DeploymentId"]
        else:
            deployment = self.client.create_deployment(restApiId=self.api)["id"]
        variables = {"side": "canary"}
        return self.admin(
            "", deploymentId=deployment, stageVariableOverrides=variables, **PLAN | plan
        )

    def wait(self, condition=lambda standing: False):
        """Waits until the rollout has ended or its status meets a condition. Returns the status."""
        seen = []

        def look():
            seen[:] = [self.admin()]
            return seen[0]["now"] is None or condition(seen[0])

        try:
            eventually(look, within=120, what="the rollout", pause=0.3)
        except AssertionError as error:
            raise AssertionError(f"{error}: {seen and seen[0]['now']}") from None
        return seen[0]


class Callers(Threads):
    """Requests or messages for random routes, to all nodes. `seen` counts the statuses."""

    def __init__(self, stage, routes=ROUTES, headers=None, per_node=1):
        self.stage, self.routes = stage, routes
        self.headers = stage.headers if headers is None else headers
        self.pause = 0.3 if stage.kind == "idle" else 0.02
        self.over, self.statuses = threading.Event(), []
        work = self.send if stage.kind == "websocket" else self.call
        self.threads = [threading.Thread(target=work, args=(it,)) for it in stage.nodes * per_node]

    @property
    def seen(self):
        return collections.Counter(self.statuses[:])

    def call(self, node):
        connection, path = connect(node.url(self.stage.api, "prod", "/"))
        if self.stage.kind == "streaming":
            connection.timeout = 3
        with contextlib.closing(connection):
            while not self.over.wait(self.pause):
                try:
                    connection.request("GET", path + random.choice(self.routes), None, self.headers)
                    response = connection.getresponse()
                    response.read()
                    self.statuses.append(response.status)
                except (OSError, http.client.HTTPException):
                    connection.close()

    def send(self, node):
        with sockets.sockets(*[(node, self.stage.api)] * 10) as connections:
            while not self.over.wait(self.pause):
                connection = random.choice(connections)
                connection.say({"action": random.choice(self.routes)})
                connection.hear()
