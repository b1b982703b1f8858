"""Canary releases: which requests a canary gets, and that no change of it harms a request."""

import collections
import http.client
import itertools
import json
import math
import threading
import urllib.parse

import pytest

from access_logs import DESTINATION, accesses
from authorizers import guarded
from conftest import fetch, refused, replace, serve
from integrations import mock
from workload import Threads

TOLD = "$context.isCanaryRequest $stageVariables.v"
BASE, CANARY = "false base", "true canary"
TAG = "turnpike:canary-sticky"
FORMAT = "$context.apiId $context.isCanaryRequest $context.requestId"


class Caller:
    """A client that keeps its connection."""

    def __init__(self, url):
        parts = urllib.parse.urlsplit(url)
        self.path = parts.path
        self.connection = http.client.HTTPConnection(parts.netloc, timeout=60)

    def ask(self, **headers):
        self.connection.request("GET", self.path, headers=headers)
        response = self.connection.getresponse()
        return response.status, response.read().decode()


class Stage:
    """A stage with a canary of the same deployment, which tells the sides apart by a variable."""

    def __init__(self, nodes, api):
        self.nodes, self.api = nodes, api
        self.client = nodes[0].client()
        self.place = {"restApiId": api, "stageName": "prod"}
        self.arn = f"arn:aws:apigateway:us-east-1::/restapis/{api}/stages/prod"
        self.share(0)

    def share(self, percent):
        self.change(
            replace("/canarySettings/percentTraffic", str(percent)),
            replace("/canarySettings/stageVariableOverrides/v", "canary"),
        )

    def change(self, *operations):
        self.client.update_stage(**self.place, patchOperations=sum(operations, []))

    def stick_to(self, value):
        self.client.tag_resource(resourceArn=self.arn, tags={TAG: value})

    def callers(self, path="/c"):
        return [Caller(node.url(self.api, "prod", path)) for node in self.nodes]


@pytest.fixture
def stage(three):
    url = serve(three[0], {"/c": {"GET": (mock(response=TOLD), {})}}, variables={"v": "base"})
    return Stage(three, url("").split("/")[-2])


def test_a_canary_gets_its_share_on_all_nodes_together(stage, request):
    requests, share = 3000 if request.config.getoption("--long") else 1200, 0.2
    stage.share(100 * share)
    callers = itertools.cycle(stage.callers())
    answers = collections.Counter(next(callers).ask() for _ in range(requests))
    assert set(answers) == {(200, BASE), (200, CANARY)}
    # Five standard deviations: chance goes further once in two million runs.
    off = 5 * math.sqrt(requests * share * (1 - share))
    assert abs(answers[200, CANARY] - requests * share) < off, answers


def test_callers_stay_with_the_canary_while_its_share_is_raised(stage):
    stage.stick_to("header:X-User")
    callers = stage.callers()
    before = set()
    for percent in (0, 1.5, 20, 60, 100):
        stage.share(percent)
        served = [
            {user for user in range(100) if caller.ask(**{"X-User": f"u{user}"})[1] == CANARY}
            for caller in callers
        ]
        assert served[0] == served[1] == served[2] >= before, percent
        before = served[0]
    assert len(before) == 100


def test_a_tag_that_a_canary_can_not_follow_is_refused(stage):
    message = (
        f"Invalid value 'cookie' of tag '{TAG}': "
        "expected source-ip, api-key, principal or header:NAME"
    )
    refused(lambda: stage.stick_to("cookie"), "BadRequestException", 400, message)


def test_callers_are_known_by_their_authorizer(calling, functions):
    """It is asked once about each request."""

    def allow(event):
        statement = {"Action": "execute-api:Invoke", "Effect": "Allow", "Resource": "*"}
        policy = {"Version": "2012-10-17", "Statement": [statement]}
        return {"principalId": event["authorizationToken"], "policyDocument": policy}

    functions.functions["knows-callers"] = allow
    api, _, _ = guarded(
        calling[0],
        "knows-callers",
        integration=mock(response=TOLD),
        variables={"v": "base"},
        authorizerResultTtlInSeconds=0,
    )
    stage = Stage(calling, api)
    stage.stick_to("principal")
    stage.share(50)
    callers = stage.callers("/pets")
    sides = {
        user: {caller.ask(Authorization=f"u{user}") for caller in callers} for user in range(20)
    }
    assert all(len(answers) == 1 for answers in sides.values()), sides
    assert set.union(*sides.values()) == {(200, BASE), (200, CANARY)}
    # The canary has variables of its own, and so an authorizer of its own, which is asked as well.
    asked = [json.loads(invocation.payload) for invocation in functions.of("knows-callers")]
    times = collections.Counter(event["authorizationToken"] for event in asked)
    expected = {BASE: len(callers), CANARY: 2 * len(callers)}
    assert times == {f"u{user}": expected[next(iter(side))[1]] for user, side in sides.items()}


def test_a_side_is_closed_to_callers_whom_an_authorizer_has_led_there(calling, functions):
    statement = {"Action": "execute-api:Invoke", "Effect": "Allow", "Resource": "*"}
    policy = {"Version": "2012-10-17", "Statement": [statement]}
    functions.functions["leads-callers"] = lambda event: {
        "principalId": event["authorizationToken"],
        "policyDocument": policy,
    }
    integration = mock(response=TOLD)
    api, _, _ = guarded(
        calling[0], "leads-callers", integration=integration, variables={"v": "base"}
    )
    stage = Stage(calling[:1], api)
    stage.stick_to("principal")
    stage.client.update_rest_api(
        restApiId=api, patchOperations=replace("/disableExecuteApiEndpoint", "true")
    )
    closed = stage.client.create_deployment(restApiId=api)["id"]
    stage.change(replace("/canarySettings/deploymentId", closed))
    stage.share(50)
    (caller,) = stage.callers("/pets")
    answers = {caller.ask(Authorization=f"u{user}") for user in range(20)}
    assert answers == {(200, BASE), (403, '{"message":"Forbidden"}')}


def test_requests_to_a_canary_are_logged_twice(one):
    url = serve(one, {"/c": {"GET": (mock(response=TOLD), {})}}, variables={"v": "base"})
    stage = Stage([one], url("").split("/")[-2])
    stage.change(
        replace("/accessLogSettings/destinationArn", DESTINATION),
        replace("/accessLogSettings/format", FORMAT),
    )
    fetch(url("/c"))
    stage.share(100)
    fetch(url("/c"))
    sides = lambda group: [line.split()[1] for line in accesses(one, stage.api, group)]
    assert sides(DESTINATION + "/Canary") == ["true"]
    assert sides(DESTINATION) == ["false", "true"]


class Load(Threads):
    """Callers who ask without a pause until all of them together have made enough requests."""

    def __init__(self, callers, requests):
        self.answers = collections.Counter()
        self.over = threading.Event()
        self.left = requests
        self.lock = threading.Lock()
        self.threads = [
            threading.Thread(target=self.run, args=(caller,), daemon=True) for caller in callers
        ]

    def run(self, caller):
        while not self.over.is_set():
            try:
                answer = caller.ask()
            except (OSError, http.client.HTTPException) as error:
                answer = (0, repr(error))
            with self.lock:
                self.answers[answer] += 1
                self.left -= 1


def test_no_request_fails_while_a_canary_is_changed_promoted_and_removed(stage, request):
    deployments = [
        stage.client.create_deployment(restApiId=stage.api)["id"],
        stage.client.get_stage(**stage.place)["deploymentId"],
    ]
    copy = lambda place, to: [{"op": "copy", "from": f"/canarySettings/{place}", "path": to}]
    rounds, requests = 0, 10_000 if request.config.getoption("--long") else 2000
    with Load(stage.callers() + stage.callers(), requests) as load:
        for deployment in itertools.cycle(deployments):
            stage.change(
                replace("/canarySettings/deploymentId", deployment),
                replace("/canarySettings/stageVariableOverrides/v", "canary"),
                replace("/canarySettings/percentTraffic", "10"),
            )
            for percent in (20, 50, 90):
                stage.share(percent)
            stage.change(
                replace("/canarySettings/percentTraffic", "0"),
                copy("deploymentId", "/deploymentId"),
                copy("stageVariableOverrides", "/variables"),
            )
            stage.change(
                [{"op": "remove", "path": "/canarySettings"}], replace("/variables/v", "base")
            )
            rounds += 1
            if load.left <= 0 and rounds > 1:
                break
    # After a promotion the base has the canary's variables, until they are set back.
    possible = {BASE, CANARY, "false canary", " canary", " base"}
    assert {status for status, _ in load.answers} == {200}, load.answers
    assert {text for _, text in load.answers} <= possible and rounds > 1, load.answers
