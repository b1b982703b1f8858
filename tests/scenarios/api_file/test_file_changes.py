"""`turnpike diff` and `turnpike apply` on an API that exists."""

import pytest

from api_files import ELSEWHERE, QUICK, ApiFile, Calling, as_user
from conftest import eventually, fetch, free_port, replace
from consoles import Visitor
from identities import statement, user
from targets import Target, failing


@pytest.fixture
def file(one, backend, tmp_path):
    return ApiFile(one, tmp_path, backend=f"http://{backend}")


@pytest.fixture
def targets():
    started = [Target(f"127.0.0.{number}", free_port()) for number in (1, 2, 3)]
    yield started
    for target in started:
        target.stop()


def urls(*targets):
    return [f"http://{it.address}" for it in targets]


def deployments(file):
    return file.node.client("apigatewayv2").get_deployments(ApiId=file.api)["Items"]


def test_a_second_apply_changes_nothing_and_a_change_needs_confirmation(file, targets):
    file.write(
        backend=urls(*targets), plans={"a": {"rate": "100/minute"}}, allow=ELSEWHERE, logs=True
    )
    first, before = file.apply().applied, deployments(file)
    assert "nothing to change" in file.run("apply").stdout
    assert file.apply().applied == first | {"differences": []} and deployments(file) == before
    assert "add --yes" in file.write(allow="off").run("apply", status=1).stderr
    assert deployments(file) == before


def test_each_environment_is_its_own_api(file, targets):
    production = {"backend": urls(targets[0])[0], "plans": {"a": {"quota": "9/day"}, "b": "off"}}
    file.write(plans={"a": {"rate": "5/second"}, "b": {}}, environments={"production": production})
    staging, key = file.apply().api, file.key("a")
    assert file.apply("--env", "production").api != staging and list(file.applied["plans"]) == ["a"]
    assert file.call(headers=key).status == 403
    assert file.call(headers=file.key("a")).text == targets[0].host
    plan = file.node.client().get_usage_plan(usagePlanId=file.applied["plans"]["a"])
    assert (plan["quota"]["limit"], plan["throttle"]["rateLimit"]) == (9, 5)
    assert "did you mean production?" in file.run("diff", "--env", "prodution", status=1).stderr


def test_the_preview_starts_with_openings_and_counts_recent_requests(file):
    routes = {"GET /old": {"auth": "none"}, "GET /free": {"auth": "none"}, "GET /paid": {}}
    file.write(
        plans={"a": {"quota": "5/day"}}, routes=routes, allow="127.0.0.1", rollout=QUICK
    ).apply()
    assert {file.call(path).status for path in ["/old"] * 3 + ["/free"]} == {200}
    routes = {"GET /free": {}, "GET /paid": {"auth": "none"}}
    file.write(plans={"a": {"quota": "6/day"}}, routes=routes, allow=None)
    eventually(lambda: file.differences()["routes.GET /old"]["recentRequests"] == 3, pause=0.3)
    assert file.run("diff", status=3).stdout.splitlines()[1:] == [
        "  - allow: [127.0.0.1/32]  (may let someone in; after the rollout)",
        "  ~ routes.GET /paid.auth: key → none  (may let someone in; after the rollout)",
        "  ~ routes.GET /free.auth: none → key  (1 request in the last 24 hours; at once)",
        "  - routes.GET /old: {auth: none}  (3 requests in the last 24 hours; through the rollout)",
        "  ~ plans.a.quota: 5/day → 6/day  (at once)",
    ]


def test_a_call_that_would_edit_a_service_is_refused_and_names_the_file(file, one, targets):
    domain = {"DomainName": f"{file.name}.example.com"}
    file.write(backend=urls(targets[0]), plans={"a": {"quota": "999/day"}}, allow="127.0.0.1")
    file.write(domain={"name": domain["DomainName"], "tls": False}).apply()
    v1, v2, elb = map(one.client, ("apigateway", "apigatewayv2", "elbv2"))
    api, plan = {"ApiId": file.api}, {"usagePlanId": file.applied["plans"]["a"]}
    [route] = [it for it in v2.get_routes(**api)["Items"] if it["RouteKey"] == "ANY /"]
    assert v2.get_route(**api, RouteId=route["RouteId"])["ApiKeyRequired"]
    [mapping] = v2.get_api_mappings(**domain)["Items"]
    groups = elb.describe_target_groups()["TargetGroups"]
    [group] = [it["TargetGroupArn"] for it in groups if f"{file.name}-" in it["TargetGroupName"]]
    setting = {"turnpike:paths": "literal"}
    for call, members in [
        (v2.update_route, api | {"RouteId": route["RouteId"], "ApiKeyRequired": False}),
        (v2.create_route, api | {"RouteKey": "GET /new"}),
        (v2.update_api, api | {"Name": "renamed"}),
        (v2.reimport_api, api | {"Body": '{"openapi": "3.0.3", "paths": {}}'}),
        (v2.create_deployment, api | {"StageName": "live"}),
        (v2.create_stage, api | {"StageName": "extra"}),
        (v2.update_stage, api | {"StageName": "live", "AutoDeploy": True}),
        (v2.delete_stage, api | {"StageName": "live"}),
        (v2.delete_api, api),
        (v2.tag_resource, {"ResourceArn": file.stage_arn.split("/stages")[0], "Tags": setting}),
        (v1.update_usage_plan, plan | {"patchOperations": replace("/quota/limit", "1")}),
        (v2.delete_api_mapping, domain | {"ApiMappingId": mapping["ApiMappingId"]}),
        (v2.delete_domain_name, domain),
        (elb.register_targets, {"TargetGroupArn": group, "Targets": [{"Id": targets[1].host}]}),
        (elb.delete_target_group, {"TargetGroupArn": group}),
    ]:
        with pytest.raises(v2.exceptions.ClientError, match=r"api\.yaml"):
            call(**members)
    words = ["--name", file.name, "--backend", urls(targets[1])[0], "--stage=test", "--yes"]
    assert "api.yaml" in one.command("import", *words).stderr
    assert file.differences() == {}


def test_the_console_names_the_file_and_finds_nothing_undeployed(file, one):
    file.write(allow="127.0.0.1", limits={"rate": "9/second"}).apply()
    page = Visitor(one).as_root().page(f"/apis/{file.api}/routes")
    assert "api.yaml" in page and "/{proxy+}" in page and "Undeployed" not in page


def test_operations_survive_an_apply(file, one, targets):
    key = file.write(backend=urls(*targets[:2]), auth="key").apply().key("default")
    v1, v2, host = one.client(), one.client("apigatewayv2"), f"more-{file.name}.example.com"
    v2.tag_resource(ResourceArn=file.stage_arn, Tags={"team": "shop"})
    v2.create_domain_name(DomainName=host, DomainNameConfigurations=[{"CertificateName": "any"}])
    v2.create_api_mapping(ApiId=file.api, Stage="live", DomainName=host)
    stages = [{"apiId": file.api, "stage": "live"}]
    file.applied["plans"]["extra"] = v1.create_usage_plan(name="extra", apiStages=stages)["id"]
    further = file.key("extra") | {"host": host}
    [line] = [
        it for it in one.command("backends", "list").stdout.splitlines() if f"{file.name}-" in it
    ][:1]
    drained = one.command("backends", "drain", line.split()[0], targets[0].address)
    assert drained.returncode == 0, drained.stderr
    assert "the usage plan extra may also" in file.run("diff").stdout

    file.write(headers={"request": {"x-a": "1"}}, backend=urls(*targets[:2])).apply()
    at_domain = lambda: fetch(f"http://{one.address('gateway')}/", headers=further)
    assert {at_domain().text for _ in range(10)} == {targets[1].host}
    assert "ARN" not in one.command("backends", "add", line.split()[0], targets[0].address).stdout
    eventually(lambda: at_domain().text == targets[0].host)
    assert v2.get_tags(ResourceArn=file.stage_arn)["Tags"] == {"team": "shop"}
    file.another_web_acl()
    assert file.write(deny=ELSEWHERE).apply().call(headers=key).status == 403
    one.client("wafv2").disassociate_web_acl(ResourceArn=file.stage_arn)
    assert file.call(headers=key).status == 200 and file.differences() == {}


def test_no_apply_deletes_keys_or_usage(file, one):
    plans = (
        file.write(plans={"sold": {}, "left": {}, "empty": {}, "stays": {}})
        .apply()
        .applied["plans"]
    )
    sold, left, v1 = file.key("sold"), file.key("left"), one.client()
    assert [file.call(headers=key).status for key in (sold, left)] == [200, 200]

    def report(plan):
        done = one.command("usage", "report", "--plan", plans[plan], "--output", "csv")
        return done.stdout.splitlines()[1:]

    before = eventually(lambda: all(map(report, ("sold", "left"))) and report("sold"))
    [member] = v1.get_usage_plan_keys(usagePlanId=plans["left"])["items"]
    v1.delete_usage_plan_key(usagePlanId=plans["left"], keyId=member["id"])
    refusal = file.write(plans={"stays": {}}).run("apply", "--yes", status=1).stderr
    assert "stop working: sold;" in refusal and "plans.sold" in file.differences()

    assert list(file.apply("--remove-plans-with-keys").applied["plans"]) == ["stays"]
    assert file.call(headers=sold).status == 403 and file.differences() == {}
    ids = lambda: {it["id"] for it in v1.get_usage_plans(limit=500)["items"]} & set(plans.values())
    assert ids() == {plans[name] for name in ("sold", "left", "stays")} and report("sold") == before
    assert file.write(plans={"sold": {}}).differences()["plans.sold"]["opensAccess"]
    assert file.apply().call(headers=sold).status == 200

    assert "add --yes" in file.run("delete", status=1).stderr
    assert "kept the plan sold" in file.run("delete", "--yes").stdout
    assert ids() == {plans["sold"], plans["left"]} and report("left")
    assert file.call().status in (403, 404) and "no API" in file.run("delete", "--yes").stdout
    file.apply()
    assert one.command("keys", "create", "bob", "--plan", f"{file.name}-sold").returncode == 0


def test_deletion_leaves_nothing_and_never_opens_the_api(file, one, targets):
    domain = {"name": f"{file.name}.example.com", "tls": False}
    file.write(backend=urls(targets[0]), allow=ELSEWHERE, domain=domain).apply()
    file.write(backend=urls(targets[1]), auth={"key": True}).apply().write(auth="none").apply()
    with Calling(file.call) as callers:
        assert one.command("delete", file.name, "--yes").returncode == 0
    assert 200 not in callers.statuses[0]
    left = [one.client().get_domain_names(), one.client().get_usage_plans(limit=500)]
    left += [one.client("elbv2").describe_target_groups(), one.client("apigatewayv2").get_apis()]
    assert not any(f"{file.name}{end}" in str(left) for end in "-.'")


def test_new_backends_go_through_the_rollout(file, one, targets):
    old, good, bad = targets
    bad.behaviour = failing
    file.write(backend=urls(old), rollout=QUICK).apply("--wait")
    with Calling(file.call):
        failed = file.write(backend=urls(bad)).run("apply", "--yes", "--wait", status=1)
    assert "(through the rollout)" in failed.stdout and "was rolled back" in failed.stderr
    assert {file.call().text for _ in range(20)} == {old.host}
    assert list(file.differences()) == ["backend"]
    assert file.write(backend=urls(old)).differences() == {}

    # Without traffic, the rollout waits.
    file.write(backend=urls(good), rollout=QUICK | {"min-requests": 300}).apply()
    assert not file.applied["isLive"] and file.differences() == {}
    eventually(lambda: {file.call().text for _ in range(10)} == {old.host, good.host})
    assert list(file.write(backend=urls(old)).differences()) == ["rollout in progress"]
    assert file.apply().applied["isLive"] and {file.call().text for _ in range(20)} == {old.host}

    deployment = file.write(backend=urls(good), rollout=QUICK).apply().applied["deploymentId"]
    with Calling(file.call) as callers:
        assert file.apply("--wait").applied["deploymentId"] == deployment
    assert callers.statuses == [{200}] and {file.call().text for _ in range(20)} == {good.host}

    assert one.command("rollback", file.name, "live").returncode == 0
    assert file.call().text == old.host and list(file.differences()) == ["backend"]


def test_the_pool_that_remains_for_a_rollback_raises_no_alert(file, one, targets):
    file.write(backend={"url": urls(targets[0]), "health": "/health"}).apply()
    file.write(backend={"url": urls(targets[1]), "health": "/health"}).apply()
    targets[0].health = targets[1].health = 500
    listed = lambda: one.command("backends", "list").stdout.splitlines()
    is_down = lambda target: any(target.address in it and "unhealthy" in it for it in listed())
    eventually(lambda: is_down(targets[1]), pause=0.5)
    down = [name for name, up in one.figures().items() if "backend_up" in name and up == "0"]
    assert [it.address in str(down) for it in targets[:2]] == [False, True]


@pytest.mark.parametrize("rollout", [None, QUICK], ids=["at once", "rollout"])
def test_a_route_is_never_less_protected_than_before_and_after(file, rollout):
    """One file admits no local caller, and the other none without a key."""
    by_address = {"auth": "none", "allow": [ELSEWHERE], "stage": None}
    by_key = {"auth": "key", "allow": "off"}
    key = file.write(plans={"a": {}}, **by_address).apply().key("a")
    file.write(rollout=rollout)
    with Calling(file.call, file.call) as callers:
        file.write(**by_key).apply()
        if rollout:
            assert {file.call(headers=key).status for _ in range(9)} == {403}
            file.command("canary", "promote")
        assert file.call(headers=key).status == 200
        file.write(**by_address).apply()
        assert file.call(headers=key).status == 403
        file.write(**by_key, stage="next", rollout=None).run("apply", "--yes")
    assert all(seen and seen <= {401, 403, 404} for seen in callers.statuses)
    assert file.apply().call(headers=key).status == 200


def test_a_failed_apply_leaves_the_old_api_serving(file, one, targets, issuer):
    key = file.write(plans={"a": {"quota": "99999/day"}}, deny=ELSEWHERE).apply().key("a")
    before, taken = dict(file.settings), f"taken-{file.name}.example.com"
    one.client().create_domain_name(domainName=taken, certificateName="any")
    other = {"backend": urls(targets[0]), "plans": {"a": {"quota": "1/day"}}, "auth": "none"}
    for fault, reason in [
        ({"domain": {"name": taken, "tls": False}}, "exists already"),
        ({"auth": {"jwt": {"issuer": f"{issuer.url}/none", "audience": "a"}}}, "404 Not Found"),
        ({"domain": "api.example.com"}, "--acme-directory"),
    ]:
        file.settings = before | other | fault
        with Calling(file.call, lambda: file.call(headers=key)) as callers:
            assert reason in file.write().run("apply", "--yes", status=1).stderr
        assert callers.statuses == [{401}, {200}] and targets[0].requests == []
    file.settings = before
    assert file.write().differences() == {}


def test_a_file_takes_over_neither_a_plain_api_nor_that_of_another_file(
    file, one, tmp_path, backend
):
    one.client("apigatewayv2").create_api(
        Name=file.name, ProtocolType="HTTP", Target=f"http://{backend}"
    )
    assert "is not transparent" in file.run("apply", status=1).stderr
    file = ApiFile(one, tmp_path, backend=f"http://{backend}", auth="key", environments={"b": {}})
    file.apply("--env", "b").name += "-b"
    assert "belongs to a file with the name" in file.write().run("apply", status=1).stderr


def test_each_command_needs_only_its_policy(file, one, tmp_path, targets):
    iam, name = one.client("iam"), f"job-{file.name}"
    file.write(backend=urls(targets[0]), plans={"a": {}}, allow="127.0.0.1", rollout=QUICK)
    file.write(portal=f"Portal {file.name}", domain={"name": f"{name}.example.com", "tls": False})

    def policy(kind):
        arn = f"arn:aws:iam::aws:policy/Turnpike{kind}Access"
        found = iam.get_policy_version(PolicyArn=arn, VersionId="v1")["PolicyVersion"]
        return found["Document"]["Statement"]

    with user(iam, name, *policy("Diff")) as key:
        assert "is a new API" in file.run("diff", status=3, **as_user(key)).stdout
        assert "turnpike:ApplyService" in file.run("apply", status=1, **as_user(key)).stderr
    with user(iam, name, *policy("Apply")) as key:
        assert file.run("apply", **as_user(key)).stderr == ""
        headers = file.apply().key("a")
        with Calling(lambda: file.call(headers=headers)):
            file.write(cache="1s").run("apply", "--yes", "--wait", **as_user(key))
    own = statement(["turnpike:ApplyService"], f"arn:aws:turnpike:*:*:/services/{file.name}")
    with user(iam, name, own) as key:
        wildcard = {
            "DomainName": f"*.{name}.example.com",
            "DomainNameConfigurations": [{"CertificateName": "a"}],
        }
        one.client("apigatewayv2").create_domain_name(**wildcard)
        file.write(domain={"name": f"pay.{name}.example.com", "tls": False})
        assert "apigateway:PATCH" in file.run("apply", "--yes", status=1, **as_user(key)).stderr
        file.write(domain=None)
        other = ApiFile(one, tmp_path, backend=urls(targets[0]))
        assert "is not authorized" in other.run("apply", status=1, **as_user(key)).stderr
        assert (
            "applied;"
            in one.command("apply", file.write(logs=True).path, "--yes", **as_user(key)).stdout
        )
