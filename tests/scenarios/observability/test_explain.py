"""Why an answer is what it is: traces of requests, from whichever node they ran on."""

import base64
import json

import pytest

from conftest import fetch, replace, serve
from integrations import http, mock, parameter, post
from plans import COMPONENTS, KEYED, make_key, make_plan
from stories import explain, story


def test_a_requests_story_is_told_by_any_node(three, backend):
    said = http(backend, "/say", template='{"id": "$input.params(\'id\')", "whole": $input.body}')
    url = serve(
        three[0],
        {
            "/pets/{id}": {
                "POST": (said, {"parameters": [parameter("path", "id")]}),
                "GET": (mock(), {}),
            },
            "/broken": {"GET": (mock(response="#if(true)"), {})},
        },
    )
    api = url("").split("/")[-2]
    three[0].client().update_stage(
        restApiId=api,
        stageName="prod",
        patchOperations=replace("/~1pets~1{id}/POST/logging/dataTrace", "true"),
    )
    ran = three[1].url(api, "prod", "/pets/7?q=1")
    answer = post(ran, b'{"a": 1}', Authorization="Bearer secret-token-123456")
    for node in three:
        told = story(node, answer)
        assert told["node"] == three[1].number
        whole = told["story"]
        assert (whole["api"], whole["stage"], whole["verb"], whole["status"]) == (
            api,
            "prod",
            "POST",
            200,
        )
        assert whole["resource"] == "/pets/{id}" and whole["refusal"] is None
        phases = {step["phase"]: step["decision"] for step in whole["phases"]}
        assert list(phases) == [
            "endpoint",
            "route",
            "access",
            "throttle",
            "method request",
            "integration request",
            "integration",
            "integration response",
        ]
        assert phases["route"] == "POST /pets/{id}, id=7"
        assert phases["integration request"] == f"POST http://{backend}/say, 30 bytes"
        assert phases["integration"].startswith("status 200 after ")
        lines = whole["log"]
        assert f"Usage Plan check succeeded for API Key  and API Stage {api}/prod" in lines
        assert 'Method request body before transformations: {"a": 1}' in lines
        assert (
            'Endpoint request body after transformations: {"id": "7", "whole": {"a": 1}}' in lines
        )
        assert "secret-token" not in json.dumps(told)
        assert sum(step["tookMicros"] for step in whole["phases"]) <= whole["tookMicros"]
    readable = explain(three[2], answer.headers["x-amzn-RequestId"])
    assert readable.stdout.startswith(
        f"POST /prod/pets/7 on {api}/prod (base), node {three[1].number}: 200 in "
    )
    # A method without data trace is not traced, unless its caller shows a pass of its stage.
    quiet = fetch(three[0].url(api, "prod", "/pets/7"))
    none = explain(three[0], quiet.headers["x-amzn-RequestId"])
    assert none.returncode == 1 and "No node has a trace of request" in none.stderr
    allowed = explain(three[0], "--allow", "served-with-a-name-that-nobody-has/prod")
    assert allowed.returncode == 1
    name, value = explain(three[0], "--allow", f"{api}/prod").stdout.strip().split(": ")
    shown = fetch(three[2].url(api, "prod", "/broken"), headers={name: value})
    told = story(three[0], shown)["story"]
    assert told["refusal"]["responseType"] == "API_CONFIGURATION_ERROR" and told["status"] == 500
    assert told["refusal"]["message"] == "Internal server error"
    assert (
        "Unable to transform response: " in told["refusal"]["reason"]
        and "(line 1, column" in told["refusal"]["reason"]
    )
    assert told["phases"][-1]["phase"] == "refusal"
    text = explain(three[0], shown.headers["x-amz-apigw-id"]).stdout
    summary, phases, _ = text.split("\n\n", 2)
    assert "\nfailed, API_CONFIGURATION_ERROR: " in summary and phases.startswith("endpoint ")
    assert "refusal" not in text and "Unable to transform" not in phases
    unrouted = fetch(three[2].url(api, "prod", "/none"), headers={name: value})
    assert (
        story(three[0], unrouted)["story"]["refusal"]["responseType"]
        == "MISSING_AUTHENTICATION_TOKEN"
    )
    forged = value[:-1] + ("0" if value[-1] != "0" else "1")
    for wrong in (forged, "", "1.00"):
        unknown = fetch(three[2].url(api, "prod", "/broken"), headers={name: wrong})
        assert story(three[0], unknown)["story"]["phases"] == []


TOKEN = "tok/en+of=the-caller-0123456789"
SECRET_SOURCES = {
    "context.identity.apiKey": "$context.identity.apiKey",
    "method.request.header.Authorization": "$input.params('Authorization')",
}


@pytest.mark.parametrize("source, variable", SECRET_SOURCES.items())
def test_secrets_are_masked_under_any_name(one, backend, source, variable):
    places = ["header", "querystring"] + (["path"] if "apiKey" in source else [])
    mappings = {f"integration.request.{place}.k": source for place in places}
    encoded = f"$util.base64Encode({variable})"
    answer = {"statusCode": "200", "responseTemplates": {"application/json": f"<{encoded}>"}}
    override = f"#set($context.requestOverride.querystring.k = {encoded})"
    integrations = {
        # The backend echoes the request, so the response has the secret as well.
        "/mapped": http(backend, "/{k}" if "path" in places else "/", requestParameters=mappings),
        "/copied": http(backend, template=f"<{variable}>"),
        "/encoded": http(backend, "/say", f"<{encoded}>"),
        "/echoed": http(backend, "/echo", f'<"{encoded}">'),
        "/overridden": http(backend, "/say", override + "<>"),
        "/returned": http(backend, "/say", responses={"default": answer}),
    }
    method = KEYED | {"parameters": [parameter("header", "Authorization")]}
    paths = {path: {"POST": (integration, method)} for path, integration in integrations.items()}
    url, client = serve(one, paths, components=COMPONENTS), one.client()
    api = url("").split("/")[-2]
    trace = replace("/*/*/logging/dataTrace", "true")
    client.update_stage(restApiId=api, stageName="prod", patchOperations=trace)
    _, key = make_key(client, make_plan(client, api))
    secret = key if "apiKey" in source else f"Bearer {TOKEN}"
    for path in paths:
        response = post(url(path), **{"x-api-key": key, "Authorization": f"Bearer {TOKEN}"})
        assert response.status == 200 and "*****" not in response.text, path
        logged = json.dumps(story(one, response))
        for part in [key[:12], "the-caller", base64.b64encode(secret.encode()).decode()[:16]]:
            assert part not in logged, (path, logged)
        assert path == "/mapped" or "transformations: <" in logged


def test_ordinary_text_beside_a_secret_stays_in_the_log(one, backend):
    template = """#set($context.responseOverride.header.X-T = "ordinary-value")
        ordinary-text $input.params('Authorization').split(" ")[1]"""
    answer = {"statusCode": "200", "responseTemplates": {"application/json": "$input.body"}}
    url = serve(
        one, {"/": {"POST": (http(backend, "/say", template, responses={"default": answer}), {})}}
    )
    trace = replace("/*/*/logging/dataTrace", "true")
    one.client().update_stage(
        restApiId=url("").split("/")[-2], stageName="prod", patchOperations=trace
    )
    logged = json.dumps(story(one, post(url("/"), Authorization=f"Bearer {TOKEN}")))
    assert "ordinary-text" in logged and "ordinary-value" in logged and "the-caller" not in logged
