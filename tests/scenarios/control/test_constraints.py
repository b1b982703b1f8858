"""The constraints of AWS's service models, which the frame enforces for every operation."""

import io
import itertools
import re
import zipfile
from concurrent.futures import ThreadPoolExecutor

import botocore.exceptions
import pytest

import constraint_table
from conftest import AS_AT_AWS, nodes
from identities import statement, user
from stacks import Stack, resource

#: Not a region of AWS's form, which the patterns of ARNs expect.
REGION = "office-lab-1"
#: No pattern matches this string, except for those that match all strings.
UNMATCHED = ":* \n\x00\u0100"
#: Longer values exceed the limit of a request's body.
LONGEST = 140_000
#: Clients do not know the first member, and use the second to select an endpoint.
NOT_SENT = {"ExpiresInSeconds", "EndpointId"}
#: The position of the first structure in a list that is a member of the input.
FIRST_ITEM = re.compile(r"^(\w+)\.1(?=\.member)")
#: An error lists 25 violations, and an item may have others besides that of its case.
ITEMS_PER_CALL = 12
ROLE = "arn:aws:iam::000000000000:role/any"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    environment = {"TURNPIKE_FUNCTIONS": "on", "TURNPIKE_REGION": REGION, **AS_AT_AWS}
    place = lambda _: {"environment": environment}
    with nodes(tmp_path_factory.mktemp("constraints"), 1, place) as started:
        yield started[0]


@pytest.fixture(scope="module")
def inputs():
    return constraint_table.inputs()


def error_of(client, operation, members):
    """The code and message of a call's error; both are empty if the call succeeds."""
    try:
        client._make_api_call(operation, members)
    except botocore.exceptions.ClientError as error:
        return error.response["Error"]["Code"], error.response["Error"].get("Message", "")
    return "", ""


def sample(node, size=1):
    """A value of a node's type, with the given length or numeric value."""
    if node.get("kind") in ("integer", "double"):
        return size
    if node.get("kind") == "list":
        return [filler(node["member"])] * size
    if "members" in node:
        members = enumerate(node["members"].items())
        return {name: filler(it) for at, (name, it) in members if at < 2 or it.get("required")}
    if "key" in node:
        return {f"k{number}": sample(node["value"]) for number in range(size)}
    return "1" * size


def filler(node):
    """A value that violates few constraints, so that an error has room for those of the cases."""
    return node["enum"][0] if "enum" in node else sample(node, max(1, int(node.get("min", 1))))


def own_violations(node):
    """Values that violate the node's own constraints, each with the words of the constraint."""
    is_number, place = node.get("kind") in ("integer", "double"), node.get("from")
    if "max" in node and (is_number or node["max"] < LONGEST):
        yield sample(node, int(node["max"]) + 1), f"less than or equal to {node['max']}"
    # An empty name in a path selects another operation, and a query cannot have an empty list.
    is_never_empty = isinstance(place, dict) or (place == "querystring" and "member" in node)
    if "min" in node and (is_number or node["min"] > is_never_empty):
        yield sample(node, int(node["min"]) - 1), f"greater than or equal to {node['min']}"
    if node.get("pattern", r"[\s\S]*") != r"[\s\S]*":
        yield "* :" if place == "header" else UNMATCHED, f"pattern: {node['pattern']}"
    if "enum" in node:
        yield "unlisted", "enum value set"


def violations(node, at):
    """Values that violate a constraint in a tree, each with the position and words of the error."""
    for value, words in own_violations(node):
        yield value, at, words
    if "members" in node.get("member", {}):
        for value, *error in violations(node["member"], f"{at}.1.member"):
            yield [value], *error
    elif "member" in node:
        yield from (([value], at, words) for value, words in own_violations(node["member"]))
    if "key" in node:
        for key, words in own_violations(node["key"]):
            yield {key: sample(node["value"])}, at, words
        yield from (({"1": value}, at, words) for value, words in own_violations(node["value"]))
    for name, member in node.get("members", {}).items():
        position = f"{at}.{member.get('at', constraint_table.lower_first(name))}".lstrip(".")
        # A form cannot express an empty structure.
        others = {key: it for key, it in sample(node).items() if key != name} if at else {}
        if (
            member.get("required")
            and not isinstance(member.get("from"), dict)
            and (others or not at)
        ):
            yield others, position, "must not be null"
        for value, *error in violations(member, position):
            yield others | {name: value}, *error


def test_the_table_is_up_to_date(inputs):
    is_current = constraint_table.TABLE.read_text() == constraint_table.text(inputs)
    is_current &= constraint_table.WAF_SHAPES.read_text() == constraint_table.waf_shapes()
    assert is_current, "run `python tests/scenarios/support/constraint_table.py`"


def is_reported(message, case):
    _, at, words = case
    found = message.split(f" at '{at}' failed to satisfy constraint: ")[1:]
    return any(words in part.split("; Value")[0] for part in found)


def batches(inputs):
    """Calls with one violation in each member, or in each of several items of a member."""
    for (service, operation, _), tree in inputs.items():
        members = {name: it for name, it in tree.get("members", {}).items() if name not in NOT_SENT}
        path = {name: "name" for name, it in members.items() if isinstance(it.get("from"), dict)}
        cases = {name: [] for name in members}
        for case in violations({"members": members}, ""):
            groups = cases[next(iter(case[0]), next(iter(members)))]
            group = [*groups[-1], case] if groups else []
            if 0 < len(group) <= ITEMS_PER_CALL and all(FIRST_ITEM.match(it[1]) for it in group):
                groups[-1] = group
            else:
                groups.append([case])
        for batch in itertools.zip_longest(*cases.values(), fillvalue=[]):
            yield service, operation, path, sum(batch, [])


def combined(batch):
    """The input with all violations of a batch, and the cases with their positions in it."""
    members, placed = {}, []
    for values, at, words in batch:
        if FIRST_ITEM.match(at):
            [(name, items)] = values.items()
            members[name] = members.get(name, []) + items
            at = FIRST_ITEM.sub(rf"\1.{len(members[name])}", at)
        else:
            members |= values
        placed.append((values, at, words))
    return members, placed


def test_a_violation_of_each_constraint_is_rejected(node, inputs):
    services = constraint_table.PREFIXES
    clients = {name: node.client(name, parameter_validation=False) for name in services}

    def missed(call):
        service, operation, path, batch = call
        send = lambda values: error_of(clients[service], operation, path | values)[1]
        members, placed = combined(batch)
        message = send(members)
        # An error lists only the first violations.
        return [
            f"{service} {operation} {case[1]} {case[2]:.40}: {alone:.200}"
            for case, in_batch in zip(batch, placed, strict=True)
            if not (is_reported(message, in_batch) or is_reported(alone := send(case[0]), case))
        ]

    calls = list(batches(inputs))
    assert sum(len(call[-1]) for call in calls) > 500
    with ThreadPoolExecutor(4) as pool:
        failures = [line for lines in pool.map(missed, calls) for line in lines]
    assert not failures, "\n".join(failures)


def violation(subject, at, constraint):
    return f"{subject} at '{at}' failed to satisfy constraint: {constraint}"


FUNCTION = {"FunctionName": "f", "Role": ROLE, "Code": {"ZipFile": b"zip"}}
WORDING = [
    (
        "lambda CreateFunction ValidationException",
        FUNCTION | {"Architectures": ["X86_64"], "Environment": {"Variables": {"1": "secret"}}},
        violation(
            "Value",
            "environment.variables",
            "Map keys must satisfy constraint: "
            "[Member must satisfy regular expression pattern: [a-zA-Z]([a-zA-Z0-9_])+]",
        ),
        violation(
            "Value '[X86_64]'",
            "architectures",
            "Member must satisfy constraint: "
            "[Member must satisfy enum value set: [x86_64, arm64], Member must not be null]",
        ),
    ),
    (
        "lambda UpdateAlias ValidationException",
        {"FunctionName": "f", "Name": "a", "RoutingConfig": {"AdditionalVersionWeights": {"2": 2}}},
        violation(
            "Value '{2=2.0}'",
            "routingConfig.additionalVersionWeights",
            "Map value must satisfy constraint: [Member must have value less than or equal to 1.0, "
            "Member must have value greater than or equal to 0.0, Member must not be null]",
        ),
    ),
    (
        "lambda UntagResource ValidationException",
        {"Resource": f"arn:aws:lambda:{REGION}:000000000000:function:f", "TagKeys": []},
        violation("Value null", "tagKeys", "Member must not be null"),
    ),
    (
        "events PutTargets ValidationException",
        {"Rule": "r", "Targets": [{"Id": "!" * 65, "Arn": "arn"}]},
        violation(
            f"Value '{'!' * 65}'",
            "targets.1.member.id",
            r"Member must satisfy regular expression pattern: [\.\-_A-Za-z0-9]+",
        ),
        violation(
            f"Value '{'!' * 65}'",
            "targets.1.member.id",
            "Member must have length less than or equal to 64",
        ),
    ),
    (
        "cloudwatch SetAlarmState ValidationError",
        {"AlarmName": "a", "StateValue": "INVALID", "StateReason": "test"},
        violation(
            "Value 'INVALID'",
            "stateValue",
            "Member must satisfy enum value set: [INSUFFICIENT_DATA, ALARM, OK]",
        ),
    ),
    (
        "logs GetLogEvents InvalidParameterException",
        {"logGroupName": "g", "logStreamName": "s", "limit": 10001},
        violation("Value '10001'", "limit", "Member must have value less than or equal to 10000"),
    ),
    (
        "iam UpdateAccessKey ValidationError",
        {"AccessKeyId": "A" * 20, "Status": "On"},
        violation("Value", "status", "Member must satisfy enum value set"),
    ),
    (
        "sts AssumeRole ValidationError",
        {"RoleArn": ROLE, "RoleSessionName": "Session1:2"},
        violation(
            "Value 'Session1:2'",
            "roleSessionName",
            r"Member must satisfy regular expression pattern: [\w+=,.@-]*",
        ),
    ),
]


@pytest.mark.parametrize("case", WORDING, ids=lambda case: case[0])
def test_violations_are_reported_in_the_words_of_aws_but_only_to_permitted_callers(node, case):
    (service, operation, code), members, expected = case[0].split(), case[1], case[2:]
    count = "1 validation error" if len(expected) == 1 else f"{len(expected)} validation errors"
    client = node.client(service, parameter_validation=False)
    assert error_of(client, operation, members) == (
        code,
        f"{count} detected: {'; '.join(expected)}",
    )
    if service != "sts":
        elsewhere = statement(f"{service}:*", f"arn:aws:{service}:*:*:other")
        with user(node.client("iam"), f"for-{operation}", elsewhere) as keys:
            client = node.client(service, parameter_validation=False, **keys)
            assert error_of(client, operation, members)[0].startswith("AccessDenied")


def test_a_caller_without_permissions_is_denied_a_malformed_name(node):
    with user(node.client("iam"), "without-permissions") as keys:
        code, _ = error_of(node.client("lambda", **keys), "GetFunction", {"FunctionName": "a:b:c"})
    assert code == "AccessDeniedException"


ALARM = {"AlarmName": "a", "EvaluationPeriods": 1, "ComparisonOperator": "LessThanThreshold"}
SIMULATION = {"PolicyInputList": ["{}"], "ActionNames": ["s3:GetObject"]}


@pytest.mark.parametrize(
    ("call", "members"),
    [
        ("acm ListCertificates RootHierarchyTypes", {"RootHierarchyTypes": ["N2_AMAZON_MANAGED"]}),
        (
            "cloudformation DeleteStack DisableRollback",
            {"StackName": "s", "DeploymentConfig": {"DisableRollback": True}},
        ),
        ("cloudtrail UpdateTrail RecursiveLogging", {"Name": "trail", "RecursiveLogging": False}),
        (
            "cloudwatch PutMetricAlarm WallClockWindow",
            ALARM | {"EvaluationWindow": {"WallClockWindow": {}}},
        ),
        (
            "iam UpdateRole MaxSigninSessionDuration",
            {"RoleName": "r", "MaxSigninSessionDuration": 3600},
        ),
        (
            "iam SimulateCustomPolicy OrderedOrganizationPolicyInputList",
            SIMULATION
            | {"OrderedOrganizationPolicyInputList": [{"ServiceControlPolicyInputList": ["{}"]}]},
        ),
        ("sts GetSessionToken MinimumSessionTokenSize", {"MinimumSessionTokenSize": 100}),
        ("acm ListCertificates SortBy", {"SortBy": "CREATED_AT"}),
        ("cloudformation GetTemplateSummary StackSetName", {"StackSetName": "set"}),
        ("cloudwatch ListMetrics OwningAccount", {"OwningAccount": "1" * 12}),
        ("logs DescribeLogGroups accountIdentifiers", {"accountIdentifiers": ["1" * 12]}),
        ("ssm DescribeParameters Shared", {"Shared": True}),
    ],
)
def test_a_member_whose_feature_is_missing_is_rejected(node, call, members):
    service, operation, member = call.split()
    message = f"Turnpike does not support {member} in {operation}. Remove it from the request."
    assert error_of(node.client(service), operation, members)[1] == message


def test_a_value_that_does_not_need_a_missing_feature_is_accepted(node):
    members = {"StackName": "s", "DeploymentConfig": {"Mode": "EXPRESS", "DisableRollback": False}}
    assert error_of(node.client("cloudformation"), "DeleteStack", members) == ("", "")
    own = "0" * 12
    node.client("cloudwatch").list_metrics(OwningAccount=own)
    node.client("logs").describe_log_groups(accountIdentifiers=[own])


def test_the_change_set_of_cdk_bootstrap_is_accepted(node):
    stack = Stack(node)
    stack.send(
        "create_change_set",
        {"Resources": {"Group": resource("Logs::LogGroup")}},
        ChangeSetName="cdk-bootstrap-change-set",
        ChangeSetType="CREATE",
        ImportExistingResources=True,
        IncludeNestedStacks=True,
        DeploymentConfig={"Mode": "STANDARD"},
    )
    assert stack.status() == "REVIEW_IN_PROGRESS"


def test_valid_values_that_the_models_exclude_are_accepted(node):
    logs, arn = node.client("logs"), f"arn:aws:logs:{REGION}:{'0' * 12}:log-group:a#1"
    logs.create_log_group(logGroupName="a#1")
    logs.tag_resource(resourceArn=arn, tags={"a": "1", "b": "2"})
    logs.untag_resource(resourceArn=arn, tagKeys=["a"])
    assert logs.list_tags_for_resource(resourceArn=arn)["tags"] == {"b": "2"}
    with zipfile.ZipFile(content := io.BytesIO(), "w") as archive:
        archive.writestr("python/empty.py", "")
    layer = node.client("lambda").publish_layer_version(
        LayerName="licensed", Content={"ZipFile": content.getvalue()}, LicenseInfo="One\nTwo"
    )
    assert layer["LicenseInfo"] == "One\nTwo"
    assert "securityPolicy" not in node.client().create_rest_api(name="a", securityPolicy="")
