"""The rules of resumable connections on a healthy cluster."""

import json
import pathlib
import threading

import botocore.credentials
import pytest

import sockets
from acl_rules import BLOCK, has, protect, stage_arn
from conftest import eventually, lambda_environment, nodes, refused, replace, serve
from consoles import Visitor
from identities import policy, statement, user
from integrations import mock as rest_mock
from lambda_api import Reply, uri
from plans import make_key, make_plan
from resumable import PROTOCOL, Raw, make, tag, ticket
from signatures import sign
from sockets import GONE, JOIN, ME, Socket, broadcast, function, management, mock, signed


@pytest.fixture(scope="module")
def cluster(functions, tmp_path_factory):
    environment = lambda_environment(functions) | {"TURNPIKE_WEBSOCKET_RESUME_QUEUE_KIB": "64"}
    with nodes(tmp_path_factory.mktemp("resume"), 3, lambda _: {"environment": environment}) as up:
        yield up


class Backend:
    """A function that echoes, for all routes, and the events that it got."""

    def __init__(self, functions, name):
        self.events, self.gate = [], threading.Event()
        functions.functions[name] = self.handle
        silent = function(name, replies=False)
        self.routes = {"$connect": silent, "$disconnect": silent, "$default": function(name)}

    def handle(self, event):
        self.events.append(event["requestContext"] | {"body": event.get("body")})
        if event.get("body") == '"fail"':
            return Reply({}, error="Unhandled")
        assert event.get("body") != '"wait"' or self.gate.wait(60)
        return {"statusCode": 200, "body": event.get("body", "")}

    def of(self, kind, member):
        return [it[member] for it in self.events if it["eventType"] == kind]

    def ends(self):
        return eventually(lambda: self.of("DISCONNECT", "disconnectStatusCode"))


@pytest.fixture
def app(functions, tmp_path):
    return Backend(functions, tmp_path.name)


def post(node, api, client, text):
    management(node, api).post_to_connection(ConnectionId=client.id, Data=text.encode())


def listed(node, api, query=""):
    return signed("GET", node.url(api, "prod", f"/@connections{query}")).json()


def rejection(node, api, query, **options):
    return sockets.refused(node, api, query, subprotocols=[PROTOCOL], **options)[0]


def authorizer(functions, name, context, **more):
    document = json.loads(policy(statement("execute-api:Invoke", **more)))
    answer = {"principalId": "ann", "policyDocument": document, "context": context}
    functions.functions[name] = lambda event: answer
    return uri(name)


def test_a_backend_does_not_notice_that_a_client_was_away(cluster, functions, app):
    first, second, third = cluster
    asked = authorizer(functions, "resume-once", {"tenant": "acme"})
    api = make(first, app.routes | {"join": JOIN}, authorizer=asked)
    client = Raw(first, api, "?name=ann")
    assert client.request(1, data={"action": "join", "room": "blue"}) is None
    client.say({"type": "sequenceAck", "sequenceId": client.next()["sequenceId"]})
    assert client.request(1, data={}) == "Duplicate"
    client.drop()
    post(second, api, client, "direct")
    places = ["/@groups/blue", "/@principals/ann", "/@all"]
    for node, place in zip(cluster, places, strict=True):
        assert sum(it["delivered"] for it in broadcast(node, api, place, place).values()) == 1
        assert signed("GET", node.url(api, "prod", place)).json()["connections"] == 1
    described = management(third, api).get_connection(ConnectionId=client.id)
    assert described["Identity"]["SourceIp"] == "127.0.0.1"
    with Raw(third, api, client.ticket) as again:
        assert (again.id, again.greeting["userId"]) == (client.id, "ann")
        messages = [again.next() for _ in range(4)]
        expected = list(enumerate(["direct", *places], 2))
        assert [(it["sequenceId"], it["data"]) for it in messages] == expected
        assert [it.get("group") for it in messages] == [None, "blue", None, None]
        assert again.request(2, dataType="text", data='"grüß"\n') is None
        assert again.texts(1) == ['"grüß"\n']
    assert app.ends() == [1000] and len(functions.of("resume-once")) == 1
    seen = [(it["eventType"], it["connectionId"], it["authorizer"]["tenant"]) for it in app.events]
    assert seen == [(kind, client.id, "acme") for kind in ("CONNECT", "MESSAGE", "DISCONNECT")]
    refused(lambda: post(second, api, client, "late"), *GONE)


# What Azure's clients write, by their source code. ACK stands for the acknowledgment's ID.
FORMS = {
    ".NET": [
        '{"type":"joinGroup","group":"g","ackId":ACK}',
        '{"type":"event","event":"e","ackId":ACK,"dataType":"Text","data":"hi"}',
        '{"type":"event","event":"e","ackId":ACK,"dataType":"Json","data":{"a":1}}',
        '{"type":"sendToGroup","group":"g","ackId":ACK,"noEcho":false,"dataType":"Json","data":[1]}',
        '{"type":"sendToGroup","group":"g","noEcho":false,"dataType":"Text","data":"x"}',
        '{"type":"leaveGroup","group":"g","ackId":ACK}',
    ],
    "Java": [
        '{"type":"joinGroup","ackId":ACK,"group":"g"}',
        '{"type":"event","ackId":ACK,"event":"e","dataType":"text","data":"hi"}',
        '{"type":"event","ackId":ACK,"event":"e","dataType":"json","data":{"a":1}}',
        '{"type":"sendToGroup","ackId":ACK,"group":"g","noEcho":false,"dataType":"json","data":[1]}',
        '{"type":"sendToGroup","ackId":null,"group":"g","noEcho":null,"dataType":"text","data":"x"}',
        '{"type":"leaveGroup","ackId":ACK,"group":"g"}',
    ],
}


@pytest.mark.parametrize(("client", "first"), [(".NET", 1), ("Java", 0)])
def test_messages_in_the_forms_of_azures_other_clients(cluster, app, client, first):
    grants = {"turnpike-allow-join": "'g'", "turnpike-allow-send": "'g'"}
    api = make(cluster[0], app.routes | {"$connect": mock(headers=grants)})
    with Raw(cluster[0], api) as raw:
        for number, form in enumerate(FORMS[client], first):
            raw.say(form.replace("ACK", str(number)))
            if "ACK" in form:
                assert raw.next("ack") == {"type": "ack", "ackId": number, "success": True}
        received = [(it["dataType"], it["data"]) for it in (raw.next() for _ in range(4))]
    assert received == [("text", "hi"), ("text", '{"a":1}'), ("json", [1]), ("text", "x")]


def test_messages_run_in_order_and_once_across_a_double_resume(cluster, app):
    api = make(cluster[0], app.routes)
    old = Raw(cluster[0], api)
    old.say({"type": "event", "ackId": 0, "data": "wait"})
    eventually(lambda: app.of("MESSAGE", "body"))
    new = Raw(cluster[1], api, old.ticket)
    data = ["wait", *range(1, 30)]
    for ack, each in enumerate(data):
        new.say({"type": "event", "ackId": ack, "data": each})
    app.gate.set()
    assert old.closed() == 1001
    assert [new.next("ack")["success"] for _ in data] == [False] + [True] * 29
    assert new.texts(30) == app.of("MESSAGE", "body") == [*map(json.dumps, data)]


def test_only_a_message_that_had_no_effect_may_run_again(cluster, app):
    api = make(cluster[0], app.routes | {"keyed": ME | {"ApiKeyRequired": True}})
    client = Raw(cluster[1], api)
    assert client.request(1, data={"action": "keyed"}) == "Forbidden"
    assert [client.request(1, data="fail") for _ in range(2)] == [None, "Duplicate"]
    errors = [json.loads(text)["message"] for text in client.texts(2)]
    assert errors == ["Forbidden", "Internal server error"]
    assert client.request(2, "setGroupState") == "BadRequest"
    assert client.ask({"type": "ping"}) == {"type": "pong"}
    client.say("not JSON")
    assert client.closed() == 1008 and app.ends() == [1008]


def test_clients_use_only_the_groups_that_were_granted(cluster, functions):
    asked = authorizer(functions, "resume-grants", {"turnpike-allow-send": "room-1"})
    connect = mock(headers={"turnpike-allow-join": "'lobby, room-*'"})
    api = make(cluster[0], {"$connect": connect, "join": JOIN}, authorizer=asked)
    ann, bob = (Raw(node, api, "?name=a") for node in cluster[:2])
    ann = Raw(cluster[2], api, ann.ticket)
    plain = Socket(cluster[2], api, query="?name=a")
    assert plain.ask({"action": "join", "room": "room-1"})
    assert "turnpike-allow-join" not in plain.connection.response.headers
    assert [it.request(1, "joinGroup", group="room-1") for it in (ann, bob)] == [None, None]
    for kind, group in [("joinGroup", "lobby2"), ("leaveGroup", "x"), ("sendToGroup", "room-2")]:
        assert ann.request(2, kind, group=group, data=1) == "Forbidden"
    assert ann.request(2, "sendToGroup", group="room-1", data={"n": 1}, noEcho=True) is None
    expected = {"group": "room-1", "fromUserId": "ann", "dataType": "json", "data": {"n": 1}}
    assert bob.next().items() >= expected.items() and plain.hear() == '{"n": 1}'
    assert bob.request(2, "leaveGroup", group="room-1") is None
    assert ann.request(3, "sendToGroup", group="room-1", data=2) is None
    post(cluster[0], api, bob, "end")
    assert (ann.texts(1), bob.texts(1)) == ([2], ["end"])
    ungranted = Raw(cluster[0], make(cluster[0], {"me": ME}))
    assert ungranted.request(1, "joinGroup", group="lobby") == "Forbidden"


def test_sending_to_a_group_spends_the_quota_of_the_default_route(cluster):
    routes = {"$connect": mock(headers={"turnpike-allow-send": "'*'"})}
    api = make(cluster[0], routes | {"$default": ME | {"ApiKeyRequired": True}})
    control = cluster[0].client()
    _, value = make_key(control, make_plan(control, api, quota={"limit": 2, "period": "MONTH"}))
    client = Raw(cluster[0], api, additional_headers={"x-api-key": value})
    results = [client.request(ack, "sendToGroup", group="a", data=1) for ack in range(3)]
    assert results == [None, None, "Forbidden"]


def test_a_token_resumes_only_its_own_open_connection(cluster, app):
    node = cluster[0]
    api, other_api = make(node, app.routes), make(node, {"me": ME})
    client, other = Raw(node, api), Raw(node, api)
    wrong = [(other.id, client.token), (client.id, "x"), ("x", client.token), (client.id, "tprt_0")]
    assert {Raw(cluster[1], api, ticket(*it)).closed() for it in wrong} == {1008}
    assert Raw(node, other_api, client.ticket).closed() == 1008
    refused(lambda: post(node, other_api, client, "x"), *GONE)
    post(cluster[1], api, client, "last words")
    management(cluster[2], api).delete_connection(ConnectionId=client.id)
    assert Raw(cluster[1], api, client.ticket).closed() == 1008
    assert (client.closed(), client.texts(1), app.ends()) == (1008, ["last words"], [1000])
    assert len(app.of("CONNECT", "connectionId")) == 2


def test_resuming_applies_the_web_acl_and_records_no_token(cluster):
    node = cluster[0]
    api = make(node, {"$connect": mock(), "me": ME})
    settings = {"LoggingLevel": "INFO", "DataTraceEnabled": True}
    v2 = node.client("apigatewayv2")
    v2.update_stage(ApiId=api, StageName="prod", DefaultRouteSettings=settings)
    client = Raw(node, api).drop()
    # Rules see the query that samples and logs show.
    rules = {name: (has("QueryString", name), BLOCK) for name in ("blocked", client.token)}
    protect(node, f"/apis/{api}/stages/prod", rules)
    assert rejection(node, api, client.ticket + "&blocked") == 403
    assert rejection(node, api, client.ticket, stage="missing") == 403
    assert Raw(node, api, client.ticket).id == client.id
    failures = node.command("failures", api, "prod", "--output", "json").stdout
    assert "rule blocked" in failures
    assert client.token not in failures + pathlib.Path(f"{node.data}.log").read_text()


def test_resuming_needs_a_key_that_is_still_valid(cluster):
    keyed = {"ApiKeyRequired": True}
    api, control = make(cluster[0], {"$connect": keyed, "me": ME | keyed}), cluster[0].client()
    key, value = make_key(control, make_plan(control, api))
    client = Raw(cluster[0], api, additional_headers={"x-api-key": value})
    assert Raw(cluster[1], api, client.ticket).request(1, data={"action": "me"}) is None
    control.update_api_key(apiKey=key, patchOperations=replace("/enabled", "false"))
    assert rejection(cluster[2], api, client.ticket) == 403


def test_resuming_applies_the_current_policies_of_the_signer(cluster):
    api = make(cluster[0], {"$connect": {"AuthorizationType": "AWS_IAM"}, "me": ME, "no": ME})
    iam, invoke = cluster[0].client("iam"), "execute-api:Invoke"
    denied = lambda route: statement(invoke, f"arn:aws:execute-api:*:*:*/{route}", "Deny")
    with user(iam, "resumer", statement(invoke), denied("no")) as keys:
        signer = botocore.credentials.Credentials(keys["key"], keys["secret"])
        url, _ = sign(cluster[0].url(api, "prod"), signer, expires=60)
        client = Raw(cluster[0], api, "?" + url.partition("?")[2])
        again = Raw(cluster[1], api, client.ticket)
        assert again.request(1, data={"action": "no"}) == "Forbidden"
        assert again.request(1, data={"action": "me"}) is None
        named = {"UserName": "resumer", "PolicyName": "stop"}
        iam.put_user_policy(**named, PolicyDocument=policy(denied("$connect")))
        assert rejection(cluster[2], api, client.ticket) == 403
        iam.delete_user_policy(**named)
    assert rejection(cluster[2], api, client.ticket) == 403


def test_resuming_applies_the_authorizers_policy_to_the_new_address(cluster, functions):
    condition = {"IpAddress": {"aws:SourceIp": "127.0.0.0/30"}}
    asked = authorizer(functions, "resume-address", {}, Condition=condition)
    api = make(cluster[0], {"me": ME}, authorizer=asked)
    client = Raw(cluster[0], api, "?name=a")
    assert rejection(cluster[1], api, client.ticket, source_address=("127.0.0.9", 0)) == 403
    assert Raw(cluster[1], api, client.ticket, source_address=("127.0.0.2", 0)).id == client.id
    assert len(listed(cluster[2], api, "?sourceIp=127.0.0.2")["connections"]) == 1


def test_a_full_queue_rejects_posts_and_never_skips_a_broadcast(cluster, app):
    node, text = cluster[0], "x" * 40_000
    api = make(node, app.routes)
    client = Raw(cluster[1], api)
    post(node, api, client, text)
    refused(lambda: post(node, api, client, text), "LimitExceededException", 429)
    assert sum(it["full"] for it in broadcast(node, api, "/@all", text).values()) == 1
    assert (client.closed(), client.texts(1), app.ends()) == (1008, [text], [1008])
    assert client.next("system")["message"] == "Too many unacknowledged messages"


def test_operators_see_waiting_and_resumed_connections(cluster):
    first, second, third = cluster
    api = make(first, {"me": ME})
    plain, waiting = Socket(third, api), Raw(first, api).drop()
    counter = 'turnpike_websocket_resumes_total{outcome="resumed"}'
    before = float(third.figures()[counter])
    resumed = Raw(third, api, Raw(second, api).ticket)
    assert float(third.figures()[counter]) == before + 1
    post(first, api, waiting, "queued")
    gauge = f'turnpike_websocket_waiting_connections{{api="{api}",stage="prod"}}'
    eventually(lambda: sum(float(node.figures().get(gauge, 0)) for node in cluster) == 1)
    found, page = {}, listed(second, api, "?limit=1")
    while page["connections"]:
        found |= {it["connectionId"]: (it["node"], it.get("resume")) for it in page["connections"]}
        page = listed(second, api, f"?limit=1&nextToken={page['nextToken'].replace('=', '%3D')}")
    assert found == {
        plain.id: (third.number, None),
        waiting.id: (None, {"state": "waiting", "count": 0, "queued": 1}),
        resumed.id: (third.number, {"state": "resumed", "count": 1, "queued": 0}),
    }
    for words in ([], ["show", waiting.id]):
        shown = first.command("connections", api, "prod", *words).stdout
        assert "waiting (resumes: 0, queued: 1)" in shown
    console = Visitor(first).as_root().page(f"/apis/{api}/stages/prod/connections")
    assert ">waiting<" in console and ">resumed<" in console


def test_the_tag_is_validated_and_turns_the_subprotocol_on_and_off(cluster, app):
    node = cluster[0]
    api = make(node, app.routes)
    invalid = "Invalid value 'yes' of tag 'turnpike:websocket-resume': expected on or off"
    refused(lambda: tag(node, api, "yes"), "BadRequestException", 400, invalid)
    rest = serve(node, {"/a": {"GET": (rest_mock(), {})}})("").split("/")[-2]
    arn, tags = stage_arn(f"/restapis/{rest}/stages/prod"), {"turnpike:websocket-resume": "on"}
    tag_rest = lambda: node.client().tag_resource(resourceArn=arn, tags=tags)
    refused(tag_rest, "BadRequestException", 400)
    client = Raw(node, api)
    tag(node, api, "off")
    assert (client.closed(), app.ends()) == (1008, [1001])
    assert Raw(node, api, client.ticket).closed() == 1008
    with Socket(node, api, subprotocols=[PROTOCOL]) as plain:
        assert plain.connection.subprotocol is None and plain.ask({"a": 1}) == {"a": 1}


@pytest.mark.parametrize(
    ("settings", "is_away", "code"),
    [
        ({"RESUME_SECONDS": "1"}, True, 1006),
        ({"LIFETIME_SECONDS": "3"}, True, 1001),
        ({"IDLE_SECONDS": "1"}, False, 1001),
        ({"IDLE_SECONDS": "3", "PINGS_COUNT": "false"}, True, 1001),
    ],
)
def test_timeouts_end_a_connection(functions, app, tmp_path, settings, is_away, code):
    settings = {f"TURNPIKE_WEBSOCKET_{name}": value for name, value in settings.items()}
    with nodes(
        tmp_path, 1, lambda _: {"environment": lambda_environment(functions) | settings}
    ) as (node,):
        api = make(node, app.routes)
        client = Raw(node, api).drop() if is_away else Raw(node, api)
        assert app.ends() == [code] and Raw(node, api, client.ticket).closed() == 1008


def test_the_address_that_holds_the_most_memory_loses_its_connections(tmp_path):
    with nodes(tmp_path, 1, lambda _: {"environment": {"TURNPIKE_CALLERS_MIB": "16"}}) as (node,):
        api = make(node, {"$default": mock("x" * 100_000)})
        modest = Raw(node, api, source_address=("127.0.0.2", 0)).drop()
        post(node, api, modest, "kept")
        greedy = Raw(node, api)
        for _ in range(120):
            greedy.say({"type": "event", "data": 1})
        greedy.closed()
        assert Raw(node, api, greedy.ticket).closed() == 1008
        assert Raw(node, api, modest.ticket).texts(1) == ["kept"]
        eventually(lambda: float(node.figures()["turnpike_websocket_resume_memory_bytes"]) < 10_000)
