"""The time between two files: protection never lapses, and a rollback restores the service."""

import pytest

from api_files import ELSEWHERE, QUICK, ApiFile, Calling
from conftest import eventually, fetch

# A rollout that waits for `turnpike canary promote`.
HELD = QUICK | {"min-requests": 9999}
CREDENTIAL = {"env": "TOKEN"}


@pytest.fixture
def file(one, backend, tmp_path):
    return ApiFile(one, tmp_path, backend=f"http://{backend}")


def received(file, path="/", **options):
    """The path and the credential that the backend gets."""
    echoed = file.call(path, **options).json()
    headers = {name.lower(): it[0] for name, it in echoed["headers"].items()}
    return headers["x-origin"], headers.get("authorization")


def test_added_protection_applies_to_both_sides_and_outlasts_a_failed_rollout(file):
    file.write(rollout=QUICK).apply()
    file.write(routes={"/admin": {"auth": "key"}}, backend="http://127.0.0.1:1").apply()
    with Calling(lambda: file.call("/admin/users"), file.call) as callers:
        eventually(
            lambda: "rolled-back" in file.command("canary", "status", "--output=json").stdout,
            pause=0.3,
        )
    assert callers.statuses[0] == {401} and file.call("/admin").status == 401
    assert file.call("/admin", headers=file.key("default")).status == 200


def test_a_canary_of_an_earlier_deployment_cannot_change_the_protection(file):
    opened = file.apply().applied["deploymentId"]
    stricter = file.write(auth="key", deny=ELSEWHERE).apply().applied["deploymentId"]
    keyed = file.write(deny="off").apply().applied["deploymentId"]
    file.write(cache="1s").apply()
    for other in (opened, stricter):
        refused = file.command("canary", "start", f"--deployment={other}", status=1)
        assert "admits other callers" in refused.stderr
    file.command("canary", "start", f"--deployment={keyed}")


def test_the_rejections_of_added_protection_do_not_fail_a_rollout(file):
    file.write(rollout=QUICK).apply()
    key = file.write(auth="key", headers={"response": {"x-version": "2"}}).apply().key("default")
    with Calling(file.call, lambda: file.call(headers=key)) as callers:
        assert file.apply("--wait").applied["isLive"]
    assert callers.statuses == [{401}, {200}]


def test_an_opening_waits_for_the_promotion(file, issuer):
    key = file.write(auth="key", rollout=HELD).apply().key("default")
    assert file.write(auth="none").apply().call(headers=key).status == 200
    eventually(lambda: "50.0 %" in file.command("canary", "status").stdout)
    assert {file.call().status for _ in range(20)} == {401}
    file.command("canary", "pause")
    eventually(lambda: "an operator has paused it" in file.node.command("status").stdout, pause=0.3)
    file.command("canary", "promote")
    assert file.call().status == 200

    file.write(auth="key").apply()
    file.write(auth={"jwt": {"issuer": f"{issuer.url}/own", "audience": "a"}})
    assert "by another kind" in file.run("apply", "--yes", status=1).stderr


@pytest.mark.parametrize(
    "before", [{"routes": {"/a/{rest+}": {"rate": "1/hour"}}}, {"limits": {"rate": "1/hour"}}]
)
def test_a_request_keeps_its_rate_while_its_route_changes(file, before):
    file.write(**before, rollout=HELD).apply()
    file.write(limits=None, routes={"GET /a/{name}": {"rate": "1/hour"}}).apply(
        "--allow-unprotected"
    )
    assert [file.call("/a/1").status for _ in range(30)].count(200) <= 2


def test_a_rollback_restores_the_service_and_keeps_plans_and_rotations(file, backend):
    def origin(host):
        url = f"http://{backend.replace('127.0.0.1', host)}"
        return {"backend": url, "headers": {"request": {"x-origin": host}}}

    file.write(
        **origin("127.0.0.1"), plans={"a": {}}, backend_credential=CREDENTIAL, deny=ELSEWHERE
    )
    for token in ("first", "rotated"):
        file.variables = {"TOKEN": token}
        file.apply()
    file.variables = {"TOKEN": "other"}
    key = (
        file.write(**origin("localhost"), plans={"a": {}, "b": {}}, limits={"rate": "1/hour"})
        .apply()
        .key("b")
    )
    assert received(file, headers=key) == ("localhost", "Bearer other")
    assert "--allow-unprotected" in file.command("rollback", status=1).stderr
    file.command("rollback", "--allow-unprotected")
    assert {received(file, headers=key) for _ in range(3)} == {("127.0.0.1", "Bearer rotated")}
    assert {"backend", "limits.rate"} <= set(file.differences())


def test_a_rollback_to_a_pool_keeps_the_rotation_of_one_target(file, backend):
    urls = [f"http://{backend}", f"http://{backend.replace('127.0.0.1', 'localhost')}"]
    file.write(auth="none", backend_credential=CREDENTIAL, backend_host="own")
    for token, own in (("old", urls), ("new", urls[0])):
        file.variables = {"TOKEN": token}
        file.write(backend=own).apply()
    file.command("rollback")
    seen = set()

    def has_seen_both():
        headers = {name.lower(): it for name, it in file.call().json()["headers"].items()}
        seen.add((f"http://{headers['host'][0]}", *headers["authorization"]))
        return len(seen) > 1

    eventually(has_seen_both)
    assert seen == {(urls[0], "Bearer new"), (urls[1], "Bearer old")}


@pytest.mark.parametrize("rollout", [HELD, None])
def test_the_credential_of_a_route_never_replaces_that_of_the_api(file, backend, rollout):
    file.variables = {"TOKEN": "usual", "ADMIN": "admin"}
    file.write(auth="none", backend_credential=CREDENTIAL, headers={"request": {"x-origin": "a"}})
    file.write(rollout=rollout).apply()
    own = {"backend": f"http://{backend}", "backend-credential": {"env": "ADMIN"}}
    other = f"http://{backend.replace('127.0.0.1', 'localhost')}"
    file.write(backend=other, routes={"/admin": own}).apply()
    eventually(lambda: received(file, "/admin") == ("a", "Bearer admin"))
    file.command(*["canary"] * bool(rollout), "rollback")
    assert {received(file, path) for path in ("/", "/admin")} == {("a", "Bearer usual")}


def test_no_spelling_of_a_path_gets_the_credential_of_another_route(file, backend):
    file.variables = {"TOKEN": "full", "READER": "reader"}
    own = {"backend": f"http://{backend}", "backend-credential": {"env": "READER"}}
    file.write(auth="none", backend_credential=CREDENTIAL, headers={"request": {"x-origin": "a"}})
    file.write(routes={"/reports/{rest+}": own}).apply()
    sent = [received(file, path)[1] for path in ("/reports/A.json", "/Other")]
    assert sent == ["Bearer reader", "Bearer full"] and file.call("/Reports/a").status == 400
    assert file.call("/reports/a", method="HEAD").status == 200


def test_status_names_a_rollback_to_keys_without_a_plan(file):
    file.write(auth="key").apply().write(auth="none").apply().command("rollback")
    warning = f"({file.api}): the route ANY / requires a key, but no usage plan"
    eventually(lambda: warning in file.node.command("status").stdout, pause=0.3)
    file.write(auth="key").apply()
    eventually(lambda: warning not in file.node.command("status").stdout, pause=0.3)


def test_each_side_of_a_rollout_and_each_route_has_only_the_credential_of_its_backend(
    file, backend
):
    other = f"http://{backend.replace('127.0.0.1', 'localhost')}"
    file.variables = {"TOKEN": "old"}
    file.write(auth="none", backend_credential=CREDENTIAL, headers={"request": {"x-origin": "a"}})
    file.write(routes={"/other": {"backend": other}}, rollout=HELD).apply()
    assert received(file, "/other") == ("a", None)
    file.variables = {"TOKEN": "new"}
    file.write(backend=other, routes=None, headers={"request": {"x-origin": "b"}}).apply()
    seen = set()
    eventually(lambda: seen.add(received(file)) or len(seen) > 1)
    assert seen == {("a", "Bearer old"), ("b", "Bearer new")}


def test_a_domain_name_serves_its_keys_while_the_stage_is_renamed(file):
    name = f"{file.name}.example.com"
    file.write(plans={"a": {}}, domain={"name": name, "tls": False}, rollout=QUICK)
    headers = file.apply().key("a") | {"host": name}
    changed = file.write(stage="next", cache="1s").run("apply", "--yes", status=1)
    assert "a new stage has no rollout" in changed.stderr
    with Calling(
        lambda: fetch(f"http://{file.node.address('gateway')}/", headers=headers)
    ) as callers:
        file.write(cache=None).apply()
    assert callers.statuses == [{200}] and file.differences() == {}


def test_the_leader_updates_the_portal_after_the_rollout(file, one):
    portal = {"name": f"Portal {file.name}", "offers": {"a": {}}}
    file.write(plans={"a": {}}, portal=portal, rollout=HELD).apply()
    file.write(routes={"GET /added": {}}).apply().command("canary", "promote")
    eventually(lambda: file.differences() == {}, pause=0.3)
    v2 = one.client("apigatewayv2")
    [product] = [it for it in v2.list_portal_products()["Items"] if file.api in str(it)]
    pages = v2.list_product_rest_endpoint_pages(PortalProductId=product["PortalProductId"])
    assert "/added" in str(pages)
