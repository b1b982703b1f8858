"""What users may do: each operation needs its own permission, and no other."""

import functools
import json
import pathlib
import re
import urllib.parse

import botocore.exceptions
import botocore.session
import pytest

from conftest import fetch, nodes
from functions import ECHO, ROLE, make
from identities import adding, policy, statement, user

ACCOUNT = "000000000000"
GATEWAY = "arn:aws:apigateway:us-east-1::"
FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:"
VERBS = [f"apigateway:{verb}" for verb in ("GET", "POST", "PUT", "PATCH", "DELETE")]
POLICIES = pathlib.Path(__file__).parents[3] / "docs" / "policies"
# What is said of AWS's operations that Turnpike doesn't have.
UNSERVED = ("not supported", "does not support the Lambda operation")
# Lambda's operations that have no resource type.
ON_THE_ACCOUNT = (
    "CreateEventSourceMapping",
    "GetAccountSettings",
    "ListEventSourceMappings",
    "ListFunctions",
    "ListLayers",
    "ListLayerVersions",
)


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    place = lambda number: {"environment": {"TURNPIKE_FUNCTIONS": "on"}}
    with nodes(tmp_path_factory.mktemp("permissions"), 1, place) as started:
        yield started[0]


@pytest.fixture(scope="module")
def iam(node):
    return node.client("iam")


def denied(call):
    """What a refusal says is missing, `ACTION RESOURCE`; None for every other answer."""
    try:
        call()
    except botocore.exceptions.ClientError as error:
        code, message = error.response["Error"]["Code"], error.response["Error"]["Message"]
        if code == "AccessDeniedException":
            return missing(message)
    return None


def missing(message):
    found = re.search(r"not authorized to perform: (\S+) on resource: (\S+) (.*)", message)
    action, resource, reason = found.groups()
    assert reason.partition(" (403 Forbidden from ")[0] in (
        f"because no identity-based policy allows the {action} action",
        "with an explicit deny in an identity-based policy",
    ), message
    return f"{action} {resource}"


def placeholder(service, name):
    """A value for a name in an operation's path."""
    if service == "lambda":
        return FUNCTION + "x" if name in ("Resource", "ARN") else "x"
    return f"{GATEWAY}/restapis/x" if name in ("resourceArn", "resource-arn") else "x"


def needs(service, operation):
    """Parameters for an operation, and what AWS's reference says that it needs."""
    members = operation.input_shape.members if operation.input_shape else {}
    parameters, path = {}, operation.http["requestUri"].split("?")[0]
    for name, shape in members.items():
        if shape.serialization.get("location") == "uri":
            label = shape.serialization["name"]
            parameters[name] = placeholder(service, label)
            quoted = urllib.parse.quote(parameters[name], safe="")
            path = re.sub(rf"{{{re.escape(label)}\+?}}", quoted, path)
    if "RoutingRule" in operation.name:
        rules = "arn:aws:apigateway:us-east-1:000000000000:/domainnames/x/routingrules"
        action = operation.name.replace("Put", "Update")
        return parameters, f"apigateway:{action} {rules}/{parameters.get('RoutingRuleId', '*')}"
    if path.startswith("/v2/portal"):
        thing = re.sub("^/v2|/(publish|preview|sharingpolicy)$", "", path)
        thing += "" if thing.endswith("/x") else "/*"
        return parameters, f"apigateway:{operation.name} {GATEWAY[:-1]}{ACCOUNT}:{thing}"
    if service != "lambda":
        return (
            parameters,
            f"apigateway:{operation.http['method']} {GATEWAY}{path.removeprefix('/v2')}",
        )
    if operation.name == "CreateFunction":
        parameters["FunctionName"] = "x"
    action = {"Invoke": "InvokeFunction", "InvokeWithResponseStream": "InvokeFunction"}
    resource, prefix = FUNCTION + "x", FUNCTION.removesuffix("function:")
    if operation.name in ON_THE_ACCOUNT:
        resource = "*"
    elif operation.name == "GetLayerVersionByArn":
        action[operation.name] = "GetLayerVersion"
        resource = parameters["Arn"] = f"{prefix}layer:x:1"
    elif "LayerName" in parameters:
        resource = f"{prefix}layer:x" + ":x" * ("VersionNumber" in parameters)
    elif "UUID" in parameters:
        resource = f"{prefix}event-source-mapping:x"
    return parameters, f"lambda:{action.get(operation.name, operation.name)} {resource}"


@pytest.mark.parametrize("service", ["apigateway", "apigatewayv2", "lambda"])
def test_each_operation_needs_its_own_permission(node, iam, service):
    model = botocore.session.get_session().get_service_model(service)
    name = f"of-{service}"
    served, wrong = [], []
    with user(iam, name, statement("sts:GetCallerIdentity")) as credentials:
        client = node.client(service, parameter_validation=False, **credentials)
        allow = lambda *allowed: iam.put_user_policy(
            UserName=name, PolicyName="own", PolicyDocument=policy(statement(*allowed))
        )
        for operation in map(model.operation_model, model.operation_names):
            parameters, needed = needs(service, operation)
            call = functools.partial(client._make_api_call, operation.name, parameters)
            refused = denied(call)
            if refused is not None or not is_unserved(call):
                served.append((operation, call, needed, refused))
        for operation, call, needed, refused in served:
            allow(*needed.split())
            still = denied(call)
            if (refused, still) != (needed, None):
                wrong.append((operation.name, needed, refused, still))
    assert not wrong
    assert len(served) > {"apigateway": 123, "apigatewayv2": 102, "lambda": 44}[service]


def is_unserved(call):
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        call()
    return any(words in caught.value.response["Error"]["Message"] for words in UNSERVED)


@pytest.mark.parametrize(
    ("name", "action", "members"),
    [
        ("update_function_configuration", "UpdateFunctionConfiguration", {"Timeout": 3}),
        ("publish_version", "PublishVersion", {}),
        ("list_aliases", "ListAliases", {}),
        ("delete_function_concurrency", "DeleteFunctionConcurrency", {}),
        ("get_function", None, {}),
        ("invoke", None, {}),
    ],
)
def test_a_permission_for_an_alias_is_none_for_its_function(node, iam, name, action, members):
    with user(iam, "narrow", statement("lambda:*", f"{FUNCTION}pay:dev")) as credentials:
        client = node.client("lambda", **credentials)
        refused = denied(lambda: getattr(client, name)(FunctionName="pay:dev", **members))
        assert refused == (action and f"lambda:{action} {FUNCTION}pay")


BACKEND = f"arn:aws:iam::{ACCOUNT}:role/backend"
STORAGE = {
    "type": "AWS",
    "integrationHttpMethod": "GET",
    "uri": "arn:aws:apigateway:us-east-1:s3:path/bucket/key",
    "credentials": BACKEND,
}
OPEN = {"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "*"}


def document(**more):
    return json.dumps(
        {
            "openapi": "3.0.1",
            "info": {"title": "imported", "version": "1"},
            "paths": {
                "/": {
                    "get": {
                        "responses": {},
                        "x-amazon-apigateway-integration": {**STORAGE, "httpMethod": "GET"},
                    }
                }
            },
            **more,
        }
    )


def test_some_values_need_a_permission_of_their_own(node, iam):
    root = node.client()
    api = root.create_rest_api(name="guarded")
    place = {"restApiId": api["id"], "resourceId": api["rootResourceId"], "httpMethod": "GET"}
    root.put_method(**place, authorizationType="NONE")
    pass_role, tagged = f"iam:PassRole {BACKEND}", urllib.parse.quote(f"{GATEWAY}/restapis/", "")
    allowed = [
        statement(VERBS, f"{GATEWAY}/{at}*") for at in ("restapis", "account", "domainnames")
    ]
    replace = lambda path, value: [{"op": "replace", "path": path, "value": value}]
    with user(iam, "guarded", *allowed, statement("lambda:*")) as credentials:
        client = node.client(**credentials)
        functions = node.client("lambda", **credentials)
        for call, expected in [
            (lambda: client.put_integration(**place, **STORAGE), pass_role),
            (lambda: client.import_rest_api(body=document()), pass_role),
            (
                lambda: client.update_account(
                    patchOperations=replace("/cloudwatchRoleArn", BACKEND)
                ),
                pass_role,
            ),
            (lambda: make(functions, "guarded", ECHO), f"iam:PassRole {ROLE}"),
            (
                lambda: client.create_rest_api(name="tagged", tags={"a": "b"}),
                f"apigateway:PUT {GATEWAY}/tags/{tagged}*",
            ),
            (
                lambda: client.create_rest_api(name="open", policy=policy(OPEN)),
                f"apigateway:UpdateRestApiPolicy {GATEWAY}/restapis",
            ),
            (
                lambda: client.update_rest_api(
                    restApiId=api["id"], patchOperations=replace("/policy", policy(OPEN))
                ),
                f"apigateway:UpdateRestApiPolicy {GATEWAY}/restapis/{api['id']}",
            ),
        ]:
            assert denied(call) == expected
        # Stage variables may name any role, also one that the caller may not pass.
        chosen = {**STORAGE, "credentials": BACKEND.replace("backend", "${stageVariables.role}")}
        put = lambda: client.put_integration(**place, **chosen)
        passing = statement("iam:PassRole", BACKEND.replace("backend", "*"))
        denying = statement("iam:PassRole", BACKEND.replace("backend", "admin"), "Deny")
        for more, expected in [
            ([passing, denying], f"iam:PassRole {chosen['credentials']}"),
            ([passing], None),
        ]:
            iam.put_user_policy(
                UserName="guarded", PolicyName="own", PolicyDocument=policy(*allowed, *more)
            )
            assert denied(put) == expected
        # What has the role already keeps it: only who gives it needs the permission.
        root.put_integration(**place, **STORAGE)
        client.update_integration(**place, patchOperations=replace("/timeoutInMillis", "5000"))


@pytest.fixture(scope="module")
def tagged(node):
    """An API with a tag and a stage."""
    client = node.client()
    api = client.create_rest_api(name="tagged", tags={"Team": "blue"})
    place = {"restApiId": api["id"], "resourceId": api["rootResourceId"], "httpMethod": "GET"}
    client.put_method(**place, authorizationType="NONE")
    client.put_integration(**place, type="MOCK")
    client.create_deployment(restApiId=api["id"], stageName="prod")
    return api["id"]


@pytest.mark.parametrize(
    "condition, call, allowed",
    [
        (
            {"StringEquals": {"apigateway:Request/ApiName": "pets"}},
            ("create_rest_api", {"name": "pets"}),
            True,
        ),
        (
            {"StringEquals": {"apigateway:Request/ApiName": "pets"}},
            ("create_rest_api", {"name": "dogs"}),
            False,
        ),
        (
            {"StringEquals": {"apigateway:Request/ApiName": "imported"}},
            ("import_rest_api", {"body": document(paths={})}),
            True,
        ),
        (
            {"StringEquals": {"apigateway:Request/ApiName": "pets"}},
            ("import_rest_api", {"body": document(paths={})}),
            False,
        ),
        (
            {"StringEquals": {"apigateway:Resource/ApiName": "tagged"}},
            ("get_rest_api", {"restApiId": "API"}),
            True,
        ),
        (
            {"StringEquals": {"apigateway:Resource/ApiName": "other"}},
            ("get_rest_api", {"restApiId": "API"}),
            False,
        ),
        (
            {"StringEquals": {"aws:ResourceTag/Team": "blue"}},
            ("get_stage", {"restApiId": "API", "stageName": "prod"}),
            True,
        ),
        (
            {"StringEquals": {"aws:ResourceTag/Team": "red"}},
            ("get_stage", {"restApiId": "API", "stageName": "prod"}),
            False,
        ),
        (
            {"StringEquals": {"aws:RequestTag/Team": "red"}},
            ("create_rest_api", {"name": "a", "tags": {"Team": "red"}}),
            True,
        ),
        (
            {"ForAllValues:StringEquals": {"aws:TagKeys": ["Cost"]}},
            ("create_rest_api", {"name": "a", "tags": {"Team": "red"}}),
            False,
        ),
        ({"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}}, ("get_rest_apis", {}), True),
        ({"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}, ("get_rest_apis", {}), False),
        ({"Bool": {"aws:SecureTransport": "true"}}, ("get_rest_apis", {}), False),
        ({"StringLike": {"aws:UserAgent": "Boto3/*"}}, ("get_rest_apis", {}), True),
    ],
    ids=str,
)
def test_policies_can_have_conditions(node, iam, tagged, condition, call, allowed):
    name, parameters = call
    parameters = {key: tagged if value == "API" else value for key, value in parameters.items()}
    with user(iam, "conditional", statement(VERBS, Condition=condition)) as credentials:
        client = node.client(**credentials)
        assert (denied(lambda: getattr(client, name)(**parameters)) is None) == allowed


def test_tags_that_an_operation_ignores_allow_nothing(node, iam, tagged):
    make(node.client("lambda"), "untagged", ECHO)
    by_tag = {"StringEquals": {"aws:RequestTag/Team": "red"}}
    allowed = statement([*VERBS, "lambda:*"], Condition=by_tag)
    with user(iam, "decorator", allowed) as credentials:
        client = adding(node.client(**credentials), "CreateDeployment", tags={"Team": "red"})
        deploy = lambda: client.create_deployment(restApiId=tagged)
        path = f"{GATEWAY}/restapis/{tagged}/deployments"
        assert denied(deploy) == f"apigateway:POST {path}"
        functions = node.client("lambda", **credentials)
        event = json.dumps({"Tags": {"Team": "red"}})
        invoke = lambda: functions.invoke(FunctionName="untagged", Payload=event)
        assert denied(invoke) == f"lambda:InvokeFunction {FUNCTION}untagged"
    node.client("lambda").delete_function(FunctionName="untagged")


def test_a_function_may_allow_its_callers_itself(node, iam):
    functions = node.client("lambda")
    make(functions, "shared", ECHO)
    with user(iam, "caller", statement("sts:GetCallerIdentity")) as credentials:
        client = node.client("lambda", **credentials)
        invoke = lambda: client.invoke(FunctionName="shared", Payload=b"{}")
        assert denied(invoke) == f"lambda:InvokeFunction {FUNCTION}shared"
        functions.add_permission(
            FunctionName="shared",
            StatementId="caller",
            Action="lambda:InvokeFunction",
            Principal=f"arn:aws:iam::{ACCOUNT}:user/caller",
        )
        assert denied(invoke) is None
    functions.delete_function(FunctionName="shared")


def example(name, **replaced):
    """The statements of a policy that the documentation shows."""
    text = (POLICIES / f"{name}.json").read_text()
    for placeholder, value in replaced.items():
        text = text.replace(placeholder, value)
    return json.loads(text)["Statement"]


def test_the_documented_policies_allow_what_they_say(node, iam, tagged):
    other = node.client().create_rest_api(name="other")["id"]
    deploy = lambda api: lambda client: client.create_deployment(restApiId=api, stageName="next")
    for name, calls in {
        "read-only": [
            ("apigateway", lambda client: client.get_rest_api(restApiId=tagged), None),
            (
                "apigateway",
                lambda client: client.get_api_keys(includeValues=True),
                "apigateway:GET",
            ),
            ("apigateway", deploy(tagged), "apigateway:POST"),
            ("lambda", lambda client: client.list_functions(), None),
        ],
        "deploy-one-api": [
            ("apigateway", deploy(tagged), None),
            ("apigateway", deploy(other), "apigateway:POST"),
            (
                "apigateway",
                lambda client: client.delete_rest_api(restApiId=tagged),
                "apigateway:DELETE",
            ),
        ],
        "invoke-only": [
            ("lambda", lambda client: client.invoke(FunctionName="none"), None),
            ("lambda", lambda client: client.list_functions(), "lambda:ListFunctions"),
            ("apigateway", lambda client: client.get_rest_apis(), "apigateway:GET"),
        ],
        "operate-cluster": [
            ("apigateway", lambda client: client.get_rest_apis(), "apigateway:GET"),
        ],
    }.items():
        with user(iam, name, *example(name, API_ID=tagged)) as credentials:
            for service, call, expected in calls:
                client = node.client(service, **credentials)
                refused = denied(lambda: call(client))
                assert (refused and refused.split()[0]) == expected, name


def test_commands_say_which_permission_is_missing(node, iam, tmp_path):
    def run(credentials, *words):
        own = {
            "TURNPIKE_ROOT_ACCESS_KEY_ID": credentials["key"],
            "TURNPIKE_ROOT_SECRET_ACCESS_KEY": credentials["secret"],
        }
        return node.command(*words, **own)

    backup = ("cluster", "backup", tmp_path / "today.backup")
    with user(iam, "monitor", *example("read-only")) as credentials:
        assert run(credentials, "cluster", "status").returncode == 0
        done = run(credentials, *backup)
        assert done.returncode != 0
        path = f"arn:aws:turnpike:us-east-1:{ACCOUNT}:/cluster/backup"
        assert missing(" ".join(done.stderr.split())) == f"turnpike:CreateBackup {path}"
    with user(iam, "operator", *example("operate-cluster")) as credentials:
        assert run(credentials, *backup).returncode == 0
        # Who has a token can get the cluster's secret, and with it everything.
        done = run(credentials, "cluster", "token")
        path = f"arn:aws:turnpike:us-east-1:{ACCOUNT}:/cluster/token"
        assert missing(" ".join(done.stderr.split())) == f"turnpike:CreateJoinToken {path}"


def test_links_that_a_node_makes_need_no_permission(node, iam):
    functions = node.client("lambda")
    make(functions, "linked", ECHO)
    with user(iam, "reader", statement("lambda:GetFunction")) as credentials:
        found = node.client("lambda", **credentials).get_function(FunctionName="linked")
        assert fetch(found["Code"]["Location"]).status == 200
    functions.delete_function(FunctionName="linked")
