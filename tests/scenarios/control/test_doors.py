"""Every way to create an API gives the same result: single calls, patches, imports and stacks.

DOOR_SEEDS sets the factor by which `tests/run --long` multiplies the seeds.
"""

import copy
import functools
import json
import os
import random
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError

import api_definitions
import user_pools
from api_definitions import FUNCTIONS, ROLE
from conftest import AS_AT_AWS, nodes
from doors import Doors, Rejected
from faulty_definitions import BASES, CASES, GUARD, POOL, PROXY, REJECTED, WORKS, faulty
from rest_doors import RestDoors, document
from route_doors import HttpDoors, WebSocketDoors
from stacks import Stack, mock_api, resource

LONG_SEEDS = int(os.environ.get("DOOR_SEEDS", "20"))
KINDS = ("rest", "http", "websocket")


def seeds(weight: int) -> list:
    """One seed for every run, and `weight` times `LONG_SEEDS` for `--long`."""
    more = range(1, weight * LONG_SEEDS)
    return [0, *(pytest.param(it, marks=pytest.mark.long) for it in more)]


@pytest.fixture(scope="module")
def node(functions, backend, tmp_path_factory):
    """Its calls of AWS services reach the backend that echoes."""
    functions.functions.update(FUNCTIONS)
    environment = {
        "AWS_ENDPOINT_URL": f"http://{backend}",
        "AWS_ENDPOINT_URL_LAMBDA": functions.url,
        "AWS_ACCESS_KEY_ID": "AKIDEXAMPLE",
        "AWS_SECRET_ACCESS_KEY": "example",
        **AS_AT_AWS,
    }
    with nodes(tmp_path_factory.mktemp("doors"), 1, lambda _: {"environment": environment}) as made:
        yield made[0]


@pytest.fixture(scope="module")
def issuer():
    server = user_pools.Issuer()
    yield server
    server.shutdown()


@pytest.fixture(scope="module")
def kinds(node, backend, issuer):
    """The doors and the generator of each kind of API."""
    generator = lambda name, **more: functools.partial(
        getattr(api_definitions, name), backend=backend, **more
    )
    return {
        "rest": (RestDoors(node, backend), generator("rest_api")),
        "http": (HttpDoors(node, backend), generator("http_api", issuer=f"{issuer.url}/own")),
        "websocket": (WebSocketDoors(node, backend), generator("websocket_api")),
    }


def leaves(value: object, path: tuple = ()) -> Iterator[tuple[tuple, object]]:
    """The scalars with their paths. Empty maps and lists mean the same as absent ones."""
    if isinstance(value, dict | list):
        for key, inner in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(inner, (*path, key))
    else:
        yield path, value


def differences(one: object, other: object) -> dict:
    one, other = dict(leaves(one)), dict(leaves(other))
    both = {path: (one.get(path), other.get(path)) for path in one | other}
    return {path: it for path, it in both.items() if it[0] != it[1]}


def outcome(doors: Doors, api: str, definition: dict) -> dict:
    found = {"warning": doors.deploy(api), "stored": doors.stored(api)}
    return found | {"exported": doors.export(api), "served": doors.served(api, definition)}


def through(doors: Doors, names: tuple, definition: dict, earlier: dict) -> dict | None:
    """Asserts that the doors agree. Returns the outcome, or None if all reject the definition."""
    accepted, rejected = {}, {}
    for door in names:
        try:
            accepted[door] = doors.enter(door, definition, earlier)
        except Rejected as error:
            rejected[door] = str(error)
    assert not (accepted and rejected), f"{list(accepted)} accept, but {rejected}"
    if rejected:
        return None
    outcomes = {door: outcome(doors, api, definition) for door, api in accepted.items()}
    first = outcomes["calls"]
    for door, found in outcomes.items():
        differing = differences(first, found)
        if door in ("stack", "stack_update"):
            # `AWS::ApiGateway::Method` has no property for `tlsConfig`.
            differing = {path: it for path, it in differing.items() if "tlsConfig" not in path}
        assert not differing, f"calls and {door} differ: {differing}"
    return first


def failures(definition: dict, found: dict) -> list[str]:
    """The methods and routes that fail in traffic. No AWS is there to assume a role."""
    routes = definition.get("methods") or definition["routes"]
    with_role = [key for key, route in routes.items() if ROLE in json.dumps(route)]
    failed = [key for key, response in found["served"].items() if response["status"] >= 500]
    return [key for key in failed if key.removesuffix(" bare") not in with_role]


@pytest.mark.parametrize("seed", seeds(1))
@pytest.mark.parametrize("kind", KINDS)
def test_every_door_stores_exports_and_serves_the_same(kinds, kind, seed):
    doors, generate = kinds[kind]
    definition = generate(seed)
    found = through(doors, doors.names, definition, generate(seed + 1))
    assert found, "a valid definition is rejected"
    assert (found["warning"], failures(definition, found)) == (None, [])
    if found["exported"]:
        again = outcome(doors, doors.import_export(found["exported"]), definition)
        assert not differences(found | {"stored": {}}, again | {"stored": {}})


@pytest.mark.parametrize("kind,name", [(kind, name) for kind in KINDS for name in CASES[kind]])
def test_every_door_judges_a_fault_in_the_same_way(kinds, kind, name):
    (doors, _), (definition, expected) = kinds[kind], faulty(kind, name)
    found = through(doors, doors.names, definition, BASES[kind])
    if expected == REJECTED:
        assert found is None, "all doors accept it"
    elif expected == WORKS:
        assert (found["warning"], failures(definition, found)) == (None, [])
    else:
        assert expected in found["warning"]


def test_stacks_and_automatic_deployments_warn_in_their_status(node, kinds):
    template = mock_api(1, "broken")
    template["Resources"]["Method0"]["Properties"]["MethodResponses"] = []
    assert list(Stack(node).create(template).warnings()) == ["Deploymentbroken"]
    assert "GET /p0: the integration response 200 has no method response" in node.tail()
    doors = kinds["http"][0]
    api = doors.calls(faulty("http", "placeholder")[0], {})
    doors.client.create_stage(ApiId=api, StageName="live", AutoDeploy=True)
    status = doors.client.get_stage(ApiId=api, StageName="live")["LastDeploymentStatusMessage"]
    assert status.endswith("cannot work: POST /pets: nothing is mapped to {id} in the URI")


def test_an_export_declares_a_parameter_with_several_values(kinds):
    doors, definition = kinds["rest"][0], copy.deepcopy(BASES["rest"])
    method, source = definition["methods"]["POST /pets"], "method.request.multivaluequerystring.q"
    method["requestParameters"] = {source: False}
    method["to"]["requestParameters"] = {"integration.request.querystring.all": source}
    found = outcome(doors, doors.calls(definition, {}), definition)
    again = outcome(doors, doors.import_export(found["exported"]), definition)
    assert again["served"]["POST /pets"]["body"][1] == "/echo?all=1&all=2"


def test_a_merge_cannot_change_the_kind_of_an_authorizer_that_other_methods_use(kinds):
    doors, pool = kinds["rest"][0], POOL | {"providerARNs": [user_pools.arn("a")]}
    api = doors.imported(BASES["rest"], {})
    body = json.dumps(document(BASES["rest"] | {"methods": {}, "authorizers": {"a": pool}}))
    with pytest.raises(ClientError, match="to type COGNITO_USER_POOLS while methods refer to it"):
        doors.client.put_rest_api(restApiId=api, mode="merge", body=body)


def test_a_function_that_becomes_a_mock_loses_its_default_method(kinds):
    doors, function = kinds["websocket"][0], {"IntegrationType": "AWS", "IntegrationUri": PROXY}
    earlier = copy.deepcopy(BASES["websocket"])
    earlier["routes"]["say"]["to"] |= function
    assert through(doors, ("calls", "stack_update"), BASES["websocket"], earlier)


@pytest.mark.parametrize("version", [{"swagger": "2.0"}, {"openapi": "3.0.1"}])
def test_a_document_without_paths_describes_only_the_root(node, kinds, version):
    doors, body = kinds["rest"][0], version | {"info": {"title": "no paths"}}
    imported = doors.client.import_rest_api(body=json.dumps(body))
    assert ("warnings" in imported) == ("openapi" in version)
    stack = Stack(node).create({"Resources": {"Api": resource("ApiGateway::RestApi", Body=body)}})
    for api in (imported["id"], stack.ids()["Api"]):
        assert list(doors.stored(api)["resources"]) == ["/"]


def scheme(**extension: object) -> dict:
    members = {"type": "apiKey", "in": "header", "name": "Authorization"}
    members["x-amazon-apigateway-authorizer"] = extension
    return {"components": {"securitySchemes": {"a": members}}}


def throttled(kind: str, name: str, value: str) -> dict:
    response = {f"response{kind}": {name: value}}
    return {"x-amazon-apigateway-gateway-responses": {"THROTTLED": response}}


TOKEN = {"type": "token", "authorizerUri": GUARD}
ISSUER = {"issuer": "ISSUER_URL", "audiences": ["a"]}
TRUST = {"issuers": [ISSUER], "defaultAlgorithms": ["RS256"]}
JWT = {"type": "jwt", "jwtConfiguration": TRUST}
# The part of a document, and whether `failOnWarnings` rejects it.
UNUSED = {
    "token source": (scheme(**TOKEN, identitySource="$request.header.Authorization"), False),
    "token with issuers": (scheme(**TOKEN, jwtConfiguration=TRUST), False),
    "JWT with a TTL": (scheme(**JWT, authorizerResultTtlInSeconds=300), False),
    "JWT with a function": (scheme(**JWT, authorizerUri=GUARD), False),
    "JWT source": (scheme(**JWT, identitySource="method.request.querystring.a"), True),
    "input": (throttled("Parameters", "gatewayresponse.header.A", "method.input.params.a"), False),
    "path": (throttled("Parameters", "gatewayresponse.path.a", "'a'"), False),
    "unquoted": (throttled("Parameters", "gatewayresponse.header.A", "*"), True),
    "content type": (throttled("Templates", "json", "a"), True),
    "long description": ({"paths": {"/a": {"get": {"description": "a" * 70_000}}}}, False),
}


@pytest.mark.parametrize("name", UNUSED)
def test_an_import_omits_a_setting_that_has_no_effect_and_warns(kinds, issuer, name):
    client, (part, fails) = kinds["rest"][0].client, UNUSED[name]
    body = json.dumps({"openapi": "3.0.1", "info": {"title": "unused"}, "paths": {}} | part)
    body = body.replace("ISSUER_URL", f"{issuer.url}/own")
    [warning] = client.import_rest_api(body=body, failOnWarnings=not fails)["warnings"]
    assert "ignored" in warning
    if fails:
        with pytest.raises(ClientError, match="Warnings found during import"):
            client.import_rest_api(body=body, failOnWarnings=True)


@pytest.mark.parametrize("place", ["responses", "requestBody", "shared"])
def test_the_import_of_an_http_api_warns_of_a_reference_to_nothing(kinds, place):
    client = kinds["http"][0].client
    body = {"content": {"application/json": {"schema": {"$ref": "#/components/schemas/Missing"}}}}
    operation = {
        "responses": {"responses": {"200": body}},
        "requestBody": {"requestBody": body},
        "shared": {"responses": {"200": {"$ref": "#/components/responses/Shared"}}},
    }[place]
    described = {"openapi": "3.0.1", "paths": {"/a": {"post": operation}}}
    text = json.dumps(described | {"components": {"responses": {"Shared": body}}})
    assert "#/components/schemas/Missing" in client.import_api(Body=text)["Warnings"][0]
    with pytest.raises(ClientError, match="Warnings found during import"):
        client.import_api(Body=text, FailOnWarnings=True)


# Without the empty string: the doors differ in whether it means an absent value, as on AWS.
JUNK = ["0", " ", "a b", "é", "(", "'", "'a\nb'", "#if(", "$", "{x}", "-", "x" * 1100, "arn:aws:x"]
ENDINGS = [" ", "/{x}", "|", "[", "%zz", "#x", ".x", "\n", "${stageVariables.word}", "{0,9999}"]
# Members whose value decides how the doors spell a definition.
STRUCTURAL = {"type", "authorizationType", "authorizerId", "requestValidatorId", "policy", "$ref"}
STRUCTURAL |= {"ProtocolType", "AuthorizationType", "AuthorizerId", "Issuer"}


def damaged(definition: dict, dice: random.Random) -> tuple:
    """Changes one string or number, and returns its path and its new value. A URI keeps its host,
    so that no request leaves the scenario's backends."""
    values = [
        (path, value)
        for path, value in leaves(definition)
        if not isinstance(value, bool) and path[-1] not in STRUCTURAL
    ]
    path, value = dice.choice(values)
    # Another name is that of a missing function, and functions accept only JSON.
    while "function:doors" in str(value) or "requesttemplates" in str(path).lower():
        path, value = dice.choice(values)
    if isinstance(value, int):
        value = dice.choice([-2, 49, 3601, 30_001, 2**31 - 1])
    else:
        value = dice.choice([dice.choice(JUNK), value + dice.choice(ENDINGS)])
    functools.reduce(lambda inner, key: inner[key], path[:-1], definition)[path[-1]] = value
    return path, value


@pytest.mark.parametrize("seed", seeds(3))
@pytest.mark.parametrize("kind", KINDS)
def test_a_damaged_definition_is_rejected_by_all_doors_or_works_or_warns(kinds, kind, seed):
    doors, generate = kinds[kind]
    definition = copy.deepcopy(generate(seed))
    print("damage:", str(damaged(definition, random.Random(seed)))[:300])
    names = tuple(it for it in doors.names if it in ("calls", "patches", "imported", "stack"))
    found = through(doors, names, definition, {})
    assert not found or found["warning"] or not failures(definition, found), found["served"]
