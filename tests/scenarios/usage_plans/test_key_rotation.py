"""A key gets a new value, or expires, and its bill stays one."""

import json
import time

import pytest

from conftest import eventually, refused
from consoles import Visitor, words
from identities import statement, user
from migrations import migrate, pair
from plans import ask, day, keyed_api, make_key, make_plan, used
from portal_accounts import Store
from transparent_apis import Scripted
from unit_plans import EVENTS, Shop, event


@pytest.fixture(scope="module")
def api(three):
    return keyed_api(three[0])[0]


def keys(node, *words, status=0, **variables):
    done = node.command("keys", *words, **variables)
    assert done.returncode == status, done.stderr
    return done.stderr if status else done.stdout.strip()


def statuses(cluster, api, *values):
    """The statuses that the nodes give to each value."""
    return [{ask(it.url(api, "prod", "/pets"), value).status for it in cluster} for value in values]


def test_both_values_share_one_quota_and_one_bill(three, api):
    client = three[0].client()
    plan = make_plan(client, api, quota=day(9))
    key, old = make_key(client, plan)
    assert statuses(three, api, old) == [{200}]
    new = keys(three[1], "rotate", key)
    assert statuses(three, api, new, old, new, old) == [{200}, {200}, {429}, {429}]
    assert used(client, plan, key) == [[9, 0]]
    assert client.get_api_key(apiKey=key, includeValue=True)["value"] == new
    assert "OLD VALUE UNTIL" in keys(three[2], "list", "--plan", plan)
    refused(lambda: client.create_api_key(value=old), "ConflictException", 409)
    imported = client.import_api_keys(body=f"Name,key\nagain,{old}\n", format="csv")
    assert not imported["ids"] and "before its rotation" in imported["warnings"][0]


def test_both_values_share_one_rate(three, api):
    client = three[0].client()
    plan = make_plan(client, api, throttle={"rateLimit": 0.001, "burstLimit": 2})
    key, old = make_key(client, plan)
    new = keys(three[0], "rotate", key)
    assert statuses(three[:1], api, old, new, old, new) == [{200}, {200}, {429}, {429}]


@pytest.mark.parametrize(
    ("command", "expected"),
    [
        ("revoke {} --former-values", [{403}, {200}]),
        ("rotate {} --grace 0", [{403}, {403}]),
        ("revoke {}", [{403}, {403}]),
    ],
)
def test_a_leaked_value_stops_on_all_nodes_when_the_command_returns(three, api, command, expected):
    key, old = make_key(client := three[0].client(), make_plan(client, api))
    new = keys(three[0], "rotate", key)
    assert statuses(three, api, old, new) == [{200}, {200}]
    keys(three[1], *command.format(key).split())
    assert statuses(three, api, old, new) == expected


def test_a_deleted_key_frees_its_values(three, api):
    key, old = make_key(client := three[0].client(), plan := make_plan(client, api))
    new = keys(three[0], "rotate", key)
    client.delete_api_key(apiKey=key)
    assert statuses(three, api, old, new) == [{403}, {403}]
    make_key(client, plan, value=old)
    assert statuses(three, api, old) == [{200}]


def test_the_grace_period_and_the_expiry_end_on_time(three, api):
    node, client = three[0], three[0].client()
    key, old = make_key(client, plan := make_plan(client, api))
    rotated = json.loads(keys(node, "rotate", key, "--grace", "3s", "--output", "json"))
    command = ["create", "trial", "--plan", plan, "--expires", "3s", "--output", "json"]
    trial = json.loads(keys(node, *command))
    ends = {old: rotated["graceEndDate"], trial["value"]: trial["expirationDate"]}

    def have_ended():
        results = []
        for value, end in ends.items():
            before, [seen], after = time.time(), statuses(three, api, value), time.time()
            # The nodes' common time may differ slightly from the machine's.
            assert (200 not in seen or before < end + 1) and (403 not in seen or after > end - 1)
            results.append(seen)
        return results == [{403}, {403}]

    eventually(have_ended)
    assert statuses(three, api, rotated["value"]) == [{200}]
    assert "EXPIRES" in keys(node, "list", "--plan", plan)
    assert "has expired" in keys(node, "rotate", trial["id"], status=1)
    arn = f"arn:aws:apigateway:us-east-1::/apikeys/{trial['id']}"
    client.tag_resource(resourceArn=arn, tags={"turnpike:expires": "2999-01-01T00:00:00Z"})
    assert statuses(three, api, trial["value"]) == [{200}]


def test_a_rotation_ends_only_the_streams_of_a_value_that_stops(three, tmp_path):
    backend = Scripted()
    buyer = Shop(three[0], tmp_path, backend.url).buyer("calls")
    caller, received = buyer.begin("GET /events"), backend.request()
    received.wire.send(EVENTS)
    assert caller.message().status == 200
    keys(three[1], "rotate", buyer.id)
    received.wire.send(event(b"1"))
    assert caller.chunk() == b"data: 1\n\n"
    keys(three[1], "revoke", buyer.id, "--former-values")
    with pytest.raises((EOFError, ConnectionError)):
        caller.chunk()
    backend.close()


@pytest.mark.parametrize(
    ("command", "status", "message"),
    [
        ("rotate {} --grace 24", 2, "a duration such as 30m"),
        ("rotate {} --grace 91d", 1, "90 days"),
        ("rotate nobody", 1, "no API key has this ID or name"),
        ("create a --expires 2020-01-01", 2, "in the future"),
        ("create a --expires soon", 2, "such as 90d"),
    ],
)
def test_bad_input_changes_nothing(three, api, command, status, message):
    key, old = make_key(client := three[0].client(), make_plan(client, api))
    assert message in keys(three[0], *command.format(key).split(), status=status)
    assert client.get_api_key(apiKey=key, includeValue=True)["value"] == old


def test_a_rotation_needs_its_own_permission(three):
    key, _ = make_key(three[0].client())
    for actions, status in [
        (["apigateway:*"], 1),
        (["apigateway:GET", "turnpike:RotateApiKey"], 0),
    ]:
        with user(three[0].client("iam"), "rotator", statement(actions)) as known:
            variables = {
                "TURNPIKE_ROOT_ACCESS_KEY_ID": known["key"],
                "TURNPIKE_ROOT_SECRET_ACCESS_KEY": known["secret"],
            }
            keys(three[0], "rotate", key, status=status, **variables)


def test_the_console_rotates_a_key(three, api):
    key, old = make_key(client := three[0].client(), make_plan(client, api))
    visitor = Visitor(three[0]).as_root()
    shown = visitor.submit(f"/keys/{key}?do=rotate", graceSeconds="3600").text
    new = client.get_api_key(apiKey=key, includeValue=True)["value"]
    assert new in shown and statuses(three, api, old, new) == [{200}, {200}]
    assert "An old value works until" in words(visitor.page(f"/keys/{key}"))
    visitor.submit(f"/keys/{key}?do=grace")
    assert statuses(three, api, old, new) == [{403}, {200}]


def test_the_key_of_a_portals_customer_keeps_its_subscription(one):
    store = Store(one)
    customer = store.customer()
    customer.act(f"/account/plans/{store.free}/subscribe")
    [page] = customer.keys()
    old, key = customer.value(page), page.rpartition("/")[2]
    new = keys(one, "rotate", key)
    assert customer.value(page) == new
    assert [store.call(it) for it in [old, new] * 3] == [200] * 5 + [429]


def test_a_migration_follows_a_rotation(tmp_path):
    with pair(tmp_path) as (source, target):
        api, client = keyed_api(source)[0], source.client()
        key, old = make_key(client, make_plan(client, api))
        migrate(source.admin, target)
        new = keys(source, "rotate", key)
        assert migrate(source.admin, target).findings("old value works only at the source")
        assert statuses([target], api, old, new) == [{403}, {200}]
        assert migrate(source.admin, target).writes == 0


def test_a_backup_keeps_a_grace_period(tmp_path):
    with pair(tmp_path, {"TURNPIKE_ACCOUNT": "000000000000"}) as (source, target):
        api, client = keyed_api(source)[0], source.client()
        key, old = make_key(client, make_plan(client, api))
        new = keys(source, "rotate", key)
        for node, action in [(source, "backup"), (target, "restore")]:
            done = node.command("cluster", action, tmp_path / "backup")
            assert done.returncode == 0, done.stderr
        assert statuses([target], api, old, new) == [{200}, {200}]


def test_a_reader_can_neither_rotate_a_key_nor_end_its_grace_period(three, api):
    key, old = make_key(client := three[0].client(), make_plan(client, api))
    new = keys(three[0], "rotate", key)
    reading = statement(["apigateway:GET", "turnpike:Get*"])
    with user(three[0].client("iam"), "reader", reading) as known:
        visitor = Visitor(three[0])
        assert visitor.sign_in(key=known["key"], secret=known["secret"]).status == 303
        for form in ("rotate", "grace"):
            assert "RotateApiKey" in visitor.submit(f"/keys/{key}?do={form}").text
    assert statuses(three, api, old, new) == [{200}, {200}]
