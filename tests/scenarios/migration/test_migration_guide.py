"""The guide "Moving from AWS". A node with another account stands in for AWS."""

import json

from conftest import KEY, SECRET, eventually, fetch, replace, serve
from integrations import mock
from manual import block, run
from migrations import pair

FORMAT = '{"id":"$context.requestId","httpMethod":"$context.httpMethod","path":"$context.path"}'


def pets(node):
    """Deploys an API that needs a key and has an access log. Returns its ID and a key."""
    method = {"security": [{"key": []}]}
    schemes = {"key": {"type": "apiKey", "name": "x-api-key", "in": "header"}}
    paths = {"/pets/{petId}": {"GET": (mock(response='{"name": "Rex"}'), method)}}
    api = serve(node, paths, components={"securitySchemes": schemes})("").split("/")[-2]
    client = node.client()
    client.update_rest_api(restApiId=api, patchOperations=replace("/name", "pets"))
    group = "arn:aws:logs:us-east-1:111122223333:log-group:pets"
    settings = {"format": FORMAT, "destinationArn": group}
    patch = [replace(f"/accessLogSettings/{name}", value)[0] for name, value in settings.items()]
    client.update_stage(restApiId=api, stageName="prod", patchOperations=patch)
    plan = client.create_usage_plan(name="basic", apiStages=[{"apiId": api, "stage": "prod"}])
    key = client.create_api_key(name="ada", enabled=True)
    client.create_usage_plan_key(usagePlanId=plan["id"], keyId=key["id"], keyType="API_KEY")
    return api, key


def test_an_account_moves_as_the_guide_shows(tmp_path):
    with pair(tmp_path) as (source, target):
        api, key = pets(source)
        old, new = source.url(api, "prod"), target.url(api, "prod")
        status = lambda url: fetch(f"{url}/pets/7", headers={"x-api-key": key["value"]}).status
        profile = (
            f"region = us-east-1\nendpoint_url = {source.admin}\n"
            f"aws_access_key_id = {KEY}\naws_secret_access_key = {SECRET}\n"
        )
        (tmp_path / "config").write_text(f"[profile aws]\n{profile}[profile staging]\n{profile}")
        setup = (
            f"export AWS_CONFIG_FILE=config AWS_SHARED_CREDENTIALS_FILE=none OLD={old} NEW={new}\n"
            f"export AWS_ACCESS_KEY_ID={KEY} AWS_SECRET_ACCESS_KEY={SECRET}\n"
            f"export TURNPIKE_ADMIN_URL={target.admin} API_KEY={key['value']}\n"
        )
        # The default rate would make each run take several seconds.
        fast = lambda script: script.replace("profile aws", "profile aws --rate 1000")
        shell = lambda script: run(setup + fast(script), tmp_path)

        shell(block("migration_policy"))
        assert json.loads((tmp_path / "migration-source.json").read_text())["Statement"]
        assert "dry run" in shell(block("migration_dry_run"))
        assert target.client().get_rest_apis()["items"] == []
        shell(block("migration_move"))
        assert "1 same, 0 different, 0 inconclusive" in shell(block("migration_verify"))

        assert status(old) == 200
        logs = lambda: source.command("logs", "pets", "prod").stdout
        eventually(lambda: "/pets/7" in logs(), what="the access log")
        (tmp_path / "access.log").write_text(logs())
        assert "2 same, 0 different, 0 inconclusive" in shell(block("migration_verify_log"))

        assert status(new) == 200
        source.client().delete_api_key(apiKey=key["id"])
        shell(block("migration_sync"))
        eventually(lambda: status(new) == 403, what="the deletion of the key")

        source.client().update_rest_api(restApiId=api, patchOperations=replace("/description", "2"))
        shell(block("migration_clusters"))
        assert target.client().get_rest_api(restApiId=api)["description"] == "2"
