"""Large files of API keys are imported completely or not at all."""

import pytest

from conftest import fetch, nodes, refused, serve
from integrations import mock


@pytest.mark.parametrize(
    "count, plans", [(10_000, 3), (2_000, 1), pytest.param(20_000, 1, marks=pytest.mark.long)]
)
def test_a_large_file_is_one_commit(tmp_path, count, plans):
    with nodes(tmp_path, 1) as (node,):
        client = node.client(read_timeout=120)
        schemes = {
            "securitySchemes": {"key": {"type": "apiKey", "name": "x-api-key", "in": "header"}}
        }
        method = (mock(response="{}"), {"security": [{"key": []}]})
        url = serve(node, {"/": {"GET": method}}, components=schemes)
        stages = [{"apiId": url("").split("/")[-2], "stage": "prod"}]
        ids = [client.create_usage_plan(name="served", apiStages=stages)["id"]]
        ids += [client.create_usage_plan(name="other")["id"] for _ in range(plans - 1)]
        rows = [f'key-{n},{n:040},"{",".join(ids)}"' for n in range(count)]
        send = lambda rows: client.import_api_keys(
            body="\n".join(["Name,Key,UsagePlanIds", *rows]), format="csv", failOnWarnings=True
        )
        refused(lambda: send([*rows[:-1], f"late,{'x' * 40},none"]), "BadRequestException", 400)
        assert client.get_api_keys()["items"] == []
        assert len(set(send(rows)["ids"])) == count
        for number, status in [(0, 200), (count - 1, 200), (count, 403)]:
            assert fetch(url("/"), headers={"x-api-key": f"{number:040}"}).status == status
