"""From `turnpike import` or a stack of 0.5.0 to a file, and from a file to AWS's calls."""

import json
import subprocess

import pytest
import yaml

from api_files import ApiFile, Calling, as_user
from conftest import BINARY, eventually, nodes
from identities import statement, user
from releases import PREVIOUS, needs_previous


@pytest.fixture
def file(one, tmp_path):
    return ApiFile(one, tmp_path)


def imported(file, backend, *words, status=0):
    words = ["--name", file.name, "--backend", f"http://{backend}", "--stage=live", *words]
    done = file.node.command("import", *words, "--yes", "--output=json")
    assert done.returncode == status, done.stderr
    if status == 0:
        result = json.loads(done.stdout)
        file.applied = {"api": result["api"]["apiId"], "stage": "live"}
        return result
    return done.stderr


def exported(file):
    done = file.node.command("export", file.name, "--format=file", "--file", file.path)
    assert done.returncode == 0, done.stderr
    file.settings = yaml.safe_load(file.path.read_text())
    return done


def test_an_exported_import_is_taken_over_without_a_failed_request(file, one, backend):
    (token := file.path.parent / "token").write_text("secret")
    words = ["--quota=99999/day", "--cors=https://a.example", "--backend-credential-file", token]
    imported(file, backend, *words)
    [plan] = [
        it["id"] for it in one.client().get_usage_plans(limit=500)["items"] if file.api in str(it)
    ]
    file.applied["plans"], api = {"default": plan}, file.api
    key = file.key("default")
    assert exported(file).stderr == "" and "secret" not in file.path.read_text()
    file.variables = {file.settings["backend-credential"]["env"]: "secret"}
    assert "managed by" in file.differences() and "add --yes" in file.run("apply", status=1).stderr
    with Calling(file.call, lambda: file.call(headers=key)) as callers:
        eventually(lambda: callers.seen[1])
        file.apply()
    assert callers.statuses == [{401}, {200}] and b"Bearer secret" in file.call(headers=key).body
    assert (file.api, file.applied["plans"], file.differences()) == (api, {"default": plan}, {})
    used = lambda: one.command("usage", "report", "--plan", plan, "--output=csv").stdout
    eventually(lambda: f",{callers.seen[1][200] + 1}" in used())
    before = dict(file.settings)
    assert exported(file) and file.settings == before


def test_a_rollback_restores_the_api_as_it_was_before_its_takeover(file, backend):
    imported(file, backend)
    assert file.write(backend="http://127.0.0.1:1").apply().call().status == 503
    file.command("rollback")
    assert file.call().status == 200 and "backend" in file.differences()


def test_an_imported_document_keeps_its_trailing_slashes(file, backend):
    paths = {"/dir/": {"get": {}}, "/dir/{name}/": {"get": {}}, "/plain": {"get": {}}}
    document = {"openapi": "3.0.3", "info": {"title": file.name, "version": "1"}, "paths": paths}
    (path := file.path.parent / "openapi.json").write_text(json.dumps(document))
    imported(file, backend, path, "--transparent")
    statuses = lambda: [file.call(it).status for it in ("/dir/", "/dir/a/", "/plain", "/other")]
    before = statuses()
    assert exported(file) and file.apply() and statuses() == before == [200, 200, 200, 404]


def test_the_rollback_of_a_takeover_restores_the_document(file, backend):
    def document(path):
        info = {"title": file.name, "version": "1"}
        return json.dumps({"openapi": "3.0.3", "info": info, "paths": {path: {"get": {}}}})

    (path := file.path.parent / "openapi.json").write_text(document("/old"))
    imported(file, backend, path, "--transparent")
    file.write(backend=f"http://{backend}", openapi=document("/new")).apply().command("rollback")
    assert [file.call(it).status for it in ("/old", "/new")] == [200, 404]
    assert exported(file) and list(json.loads(file.settings["openapi"])["paths"]) == ["/old"]


def test_a_takeover_needs_the_right_to_change_the_api_and_drops_no_guard_unasked(
    file, one, backend
):
    imported(file, backend, "--require-api-key")
    file.write(backend=f"http://{backend}")
    assert "--allow-unprotected" in file.run("apply", "--yes", status=1).stderr
    with user(one.client("iam"), file.name, statement(["turnpike:*"])) as key:
        file.write(auth="key")
        assert "apigateway:GET" in file.run("diff", status=1, **as_user(key)).stderr
        assert "apigateway:PATCH" in file.run("apply", "--yes", status=1, **as_user(key)).stderr
    assert file.apply().call().status == 401


def test_a_service_leaves_its_file_as_an_export(file, one, backend):
    routes = {"GET /health": {"auth": "none"}}
    file.write(backend=f"http://{backend}", auth="key", routes=routes).apply()
    v2 = one.client("apigatewayv2")
    choice = {"Specification": "OAS30", "OutputType": "JSON", "IncludeExtensions": True}
    document = v2.export_api(ApiId=file.api, StageName="live", **choice)["body"].read()
    file.run("delete", "--yes")
    file.applied["api"] = v2.import_api(Body=document.decode())["ApiId"]
    v2.create_stage(ApiId=file.api, StageName="live", AutoDeploy=True)
    assert [file.call(path).status for path in ("/health", "/a")] == [200, 401]


def test_an_imported_credential_belongs_to_a_stage_and_an_origin(file, one, backend):
    other = backend.replace("127.0.0.1", "localhost")

    def credential(value):
        (path := file.path.parent / "token").write_text(value)
        return ["--backend-credential-file", path, "--allow-unprotected"]

    def sent(stage):
        file.applied["stage"] = stage
        return {name.lower(): it for name, it in file.call().json()["headers"].items()}.get(
            "authorization"
        )

    imported(file, backend, *credential("first"))
    assert "add --backend-credential-file" in imported(file, other, status=1)
    imported(file, other, *credential("second"))
    assert sent("live") == ["Bearer second"]
    file.command("rollback")
    words = ["--name", file.name, "--backend", f"http://{backend}", "--stage=test", "--yes"]
    assert one.command("import", *words, *credential("third")).returncode == 0
    assert [sent("live"), sent("test")] == [["Bearer first"], ["Bearer third"]]


@needs_previous
def test_a_stack_is_taken_over_once_all_members_are_upgraded(tmp_path, backend):
    def upgrade(node):
        node.stop()
        node.binary = BINARY
        node.start().wait_ready()

    with nodes(tmp_path, 2, lambda _: {"binary": PREVIOUS}) as (old, new):
        file = ApiFile(new, tmp_path, backend=[f"http://{backend}"], plans={"a": {}})
        file.write(allow="127.0.0.0/8", attacks="block", backend_credential={"env": "TOKEN"})
        variables = new.environment | {"TURNPIKE_ADMIN_URL": new.admin, "TOKEN": "secret"}
        words = ["apply", file.path, "--yes", "--output=json"]
        file.applied = json.loads(subprocess.check_output([PREVIOUS, *words], env=variables))
        key, api, file.variables = file.key("a"), file.api, {"TOKEN": "secret"}

        waf, scope = old.client("wafv2"), {"Scope": "REGIONAL"}
        [name] = [
            {"Name": it["Name"], "Id": it["Id"]} for it in waf.list_web_acls(**scope)["WebACLs"]
        ]
        acl = waf.get_web_acl(**name, **scope)
        kept = {it: acl["WebACL"][it] for it in ("Rules", "VisibilityConfig")}
        waf.update_web_acl(
            **name, **scope, **kept, LockToken=acl["LockToken"], DefaultAction={"Block": {}}
        )

        upgrade(new)
        assert "Nothing was changed" in file.run("apply", "--yes", status=1).stderr
        waiting = [BINARY, *words, "--upgrade-timeout=1m"]
        with subprocess.Popen(waiting, env=variables, stderr=subprocess.PIPE, text=True) as command:
            upgrade(old)
            assert "remove the default action of the web ACL" in command.communicate()[1]
        assert file.call(headers=key).status == 403

        assert file.apply("--allow-unprotected").api == api and file.differences() == {}
        assert b"Bearer secret" in file.call(node=old, headers=key).body
        assert file.call("/?id=1'+or+1=1--", headers=key).status == 403
        left = [
            waf.list_web_acls(**scope)["WebACLs"],
            new.client("cloudformation").describe_stacks()["Stacks"],
        ]
        assert [*left, new.client("elbv2").describe_load_balancers()["LoadBalancers"]] == [[]] * 3
