"""Regular expressions with large counts work, and unusable ones are rejected when they are set."""

import json

import botocore.exceptions
import pytest

from conftest import fetch, replace, serve
from integrations import mock, post

JSON = "application/json"
#: A pattern, a string that matches it, and one that does not.
COUNTED = [
    ("^.{0,4096}$", "é" * 4096, "é" * 4097),
    ("^[^<>]{1,2000}$", "a" * 2000, "a<"),
    (r"^[\p{L} ]{1,50}$", "Zoë Ångström", "R2D2"),
    ("^.{1,100000}$", "a" * 100_000, "a" * 100_001),
    (r"^(?:\p{L}{1,50},){2,30000}$", "äb," * 30_000, "äb,"),
    (r"^(?=.{8,4096}$)(?!.*\s).*\d$", "a" * 4095 + "1", "a" * 4096 + "1"),
]


def components(schema):
    return {"schemas": {"Checked": schema}}


def test_models_count_repetitions(one):
    schema = {
        "type": "object",
        "properties": {str(at): {"pattern": case[0]} for at, case in enumerate(COUNTED)},
        "patternProperties": {r"^x\p{L}{1,500}$": {"type": "integer"}},
    }
    method = {
        "requestBody": {"content": {JSON: {"schema": {"$ref": "#/components/schemas/Checked"}}}},
        "x-amazon-apigateway-request-validator": "body",
    }
    validators = {"x-amazon-apigateway-request-validators": {"body": {"validateRequestBody": True}}}
    url = serve(
        one, {"/c": {"POST": (mock(), method)}}, components=components(schema), **validators
    )
    status = lambda body: post(url("/c"), json.dumps(body).encode()).status
    for at, (pattern, good, bad) in enumerate(COUNTED):
        assert (status({at: good}), status({at: bad})) == (200, 400), pattern
    assert (status({"x" + "é" * 500: ""}), status({"x" + "é" * 501: ""})) == (400, 200)


def test_templates_count_repetitions(one):
    template = lambda pattern: f"#set($text = $input.path('$.text'))$text.matches('{pattern}')"
    for pattern, good, bad in COUNTED:
        request = f'#set($found = "{template(pattern)}"){{"statusCode": '
        integration = mock(request=request + '#if($found == "true") 200 #else 404 #end}')
        integration["responses"]["404"] = {"statusCode": "404"}
        url = serve(one, {"/c": {"POST": (integration, {})}})("/c")
        statuses = [post(url, json.dumps({"text": text}).encode()).status for text in (good, bad)]
        assert statuses == [200, 404], pattern


def test_selection_patterns_count_repetitions(one):
    integration = mock()
    integration["responses"][r"(?:2|\p{L}){1,30000}00"] = {"statusCode": "202"}
    assert fetch(serve(one, {"/c": {"GET": (integration, {})}})("/c")).status == 202


@pytest.mark.parametrize(
    ("part", "reason"),
    [
        ({"pattern": r"\p{Nothing}"}, "unsupported character property (character 12)"),
        ({"pattern": "(a"}, "`)` is missing"),
        ({"pattern": "a++"}, "not a valid ECMA 262 regular expression"),
        ({"patternProperties": {"[b-a]": {}}}, "the character range is out of order"),
    ],
)
def test_every_operation_rejects_an_unusable_pattern_with_the_reason(one, part, reason):
    v1, v2, good = one.client(), one.client("apigatewayv2"), '{"type": "object"}'
    schema = {"type": "object", "properties": {"a": part}}
    text = json.dumps(schema)
    document = {"openapi": "3.0.1", "info": {"title": "t", "version": "1"}, "paths": {}}
    document = json.dumps(document | {"components": components(schema)})
    rest = {"restApiId": v1.create_rest_api(name="patterns")["id"]}
    made = v2.create_api(Name="patterns", ProtocolType="WEBSOCKET", RouteSelectionExpression="x")
    socket = {"ApiId": made["ApiId"], "ContentType": JSON}
    v1.create_model(**rest, name="Good", contentType=JSON, schema=good)
    model = v2.create_model(**socket, Name="Good", Schema=good)["ModelId"]
    for call, arguments in [
        (v1.create_model, rest | {"name": "Bad", "contentType": JSON, "schema": text}),
        (
            v1.update_model,
            rest | {"modelName": "Good", "patchOperations": replace("/schema", text)},
        ),
        (v1.import_rest_api, {"body": document}),
        (v1.put_rest_api, rest | {"body": document}),
        (v2.create_model, socket | {"Name": "Bad", "Schema": text}),
        (v2.update_model, socket | {"ModelId": model, "Schema": text}),
    ]:
        with pytest.raises(botocore.exceptions.ClientError) as caught:
            call(**arguments)
        error = caught.value.response["Error"]
        assert error["Code"] == "BadRequestException" and reason in error["Message"], call
