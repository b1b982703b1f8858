"""Resources and properties that stacks skip with a warning, and those that they must not skip."""

import pathlib
import re
from collections.abc import Iterator

import pytest
from botocore.exceptions import ClientError

from conftest import Node, fetch, nodes
from consoles import Visitor, words
from stacks import Stack, failing, mock_api, pool, ref, resource, rule, stored, upload, web_acl

ROOT = pathlib.Path(__file__).parents[3]
TABLE = ROOT / "src/stacks/cloudformation/resources/services/skipped/types.txt"
ROWS = [line.split() for line in TABLE.read_text().splitlines() if line[:1].isalpha()]
BOARD = resource("CloudWatch::Dashboard", DashboardName="board", DashboardBody="{}")
CODE = {"Runtime": "python3.12", "Handler": "index.handler"}


@pytest.fixture(scope="module")
def node(moto: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A node with plain moto, which does not implement Cloud Control."""
    environment = {
        "TURNPIKE_FUNCTIONS": "on",
        "TURNPIKE_WEB_ACL_UNSUPPORTED": "store",
        "AWS_ENDPOINT_URL": moto,
        "AWS_ACCESS_KEY_ID": "A",
        "AWS_SECRET_ACCESS_KEY": "S",
    }
    directory = tmp_path_factory.mktemp("warnings")
    with nodes(directory, 1, lambda _: {"environment": environment}) as (started,):
        yield started


def function(**more: object) -> dict:
    role, code = "arn:aws:iam::000000000000:role/any", {"ZipFile": "handler = lambda *_: 1"}
    return resource("Lambda::Function", Role=role, Code=code, **CODE, **more)


def test_every_listed_type_is_skipped_with_values_and_documented(one: Node) -> None:
    required = {
        "Logs::Delivery": {"DeliverySourceName": "cdn", "DeliveryDestinationArn": "arn:aws:logs"},
        "Logs::DeliveryDestination": {"Name": "bucket", "DestinationResourceArn": "arn:aws:s3:::b"},
        "Logs::DeliverySource": {"Name": "cdn", "LogType": "ACCESS_LOGS"},
    }
    resources = {f"R{n}": resource(it[0], **required.get(it[0], {})) for n, it in enumerate(ROWS)}
    outputs = {name: {"Value": ref(name)} for name in resources}
    for name, row in zip(resources, ROWS, strict=True):
        for attribute, pattern in (word.split("=") for word in row[2:] if "=" in word):
            value = ref(f"{name}.{attribute}")
            joined = {"Fn::Join": ["", [{"Fn::Join": [",", value]}, "."]]}
            output = name + attribute.replace(".", "")
            outputs[output] = {"Value": joined if pattern[0] == "[" else value}
    stack = Stack(one).create({"Resources": resources, "Outputs": outputs})
    assert set(stack.warnings()) == set(resources) and stack.drifts() == {}
    values = stack.outputs()
    assert set(values) == set(outputs)
    assert all(re.fullmatch(r"[^{}\[\]]+", value) for value in values.values())
    stack.delete()
    page = (ROOT / "docs/stacks.md").read_text()
    lines = [re.findall(r"`([\w:]+)`", line) for line in page.splitlines()]
    for service, kind in (row[0].split("::") for row in ROWS):
        assert any(kind in line and service in line for line in lines), kind


def endpoint(service: str) -> dict:
    name = {"Fn::Sub": "com.amazonaws.${AWS::Region}." + service}
    return resource("EC2::VPCEndpoint", ServiceName=name, PolicyDocument={"Statement": []})


def test_the_parts_of_a_cdk_vpc_are_skipped_with_it(node: Node) -> None:
    missing = "arn:aws:lambda:us-east-1:000000000000:function:missing"
    restriction = lambda group: {
        "Type": "Custom::VpcRestrictDefaultSG",
        "Properties": {"ServiceToken": missing, "DefaultSecurityGroupId": group},
    }
    resources = {
        "Network": resource("EC2::VPC"),
        "Endpoint": endpoint("dynamodb"),
        "Restriction": restriction(ref("Network.DefaultSecurityGroup")),
    }
    stack = Stack(node).create({"Resources": resources})
    assert set(stack.warnings()) == set(resources)
    # Any other group is left to the function.
    stack.update(
        {"Resources": resources | {"Real": restriction("sg-1")}}, "UPDATE_ROLLBACK_COMPLETE"
    )
    assert "Function not found" in stack.failures()["Real"]
    stack.delete()


def test_warnings_are_visible_and_follow_the_template(node: Node) -> None:
    network = {"SubnetIds": [ref("Subnet")], "SecurityGroupIds": [ref("Group.GroupId")]}
    resources = {
        "Board": BOARD,
        "Network": resource("EC2::VPC", CidrBlock="10.0.0.0/16"),
        "Subnet": resource("EC2::Subnet", VpcId=ref("Network"), CidrBlock=ref("Network.CidrBlock")),
        "Group": resource("EC2::SecurityGroup", VpcId=ref("Subnet.VpcId")),
        "Function": function(VpcConfig=network),
    }
    template = {"Resources": resources | {"Plain": stored(ref("Board"))}}
    stack = Stack(node)
    stack.send("create_change_set", template, ChangeSetName="c", ChangeSetType="CREATE")
    reason = stack.call("describe_change_set", ChangeSetName="c")["StatusReason"]
    assert set(re.findall(r"\[(\w+)\]", reason)) == set(resources)
    stack.call("execute_change_set", ChangeSetName="c")

    warnings, ids = stack.wait("CREATE_COMPLETE").warnings(), stack.ids()
    assert set(warnings) == set(resources) and "ignores VpcConfig" in warnings["Function"]
    assert ids["Board"] == "board" and re.fullmatch("subnet-[0-9a-f]{17}", ids["Subnet"])
    assert "[Board, Function, Group, Network, Subnet]" in stack.describe()["StackStatusReason"]
    reasons = [event.get("ResourceStatusReason") for event in stack.events()]
    log = pathlib.Path(f"{node.data}.log").read_text()
    page = words(Visitor(node).as_root().page(f"/stacks/{stack.name}"))
    assert all(it in reasons and it in log and it in page for it in warnings.values())
    assert node.client("lambda").invoke(FunctionName=ids["Function"])["Payload"].read() == b"1"

    changed = {"Function": function(), "Network": resource("EC2::VPC", CidrBlock="10.1.0.0/16")}
    broken = resources | changed | {"Failing": failing(*resources)}
    stack.update({"Resources": broken}, "UPDATE_ROLLBACK_COMPLETE")
    assert (stack.warnings(), stack.ids()) == (warnings, ids)
    stack.update({"Resources": changed})
    assert list(stack.warnings()) == ["Network"] and stack.ids()["Network"] == ids["Network"]
    stack.update({"Resources": {"Function": function()}})
    assert "StackStatusReason" not in stack.describe()


def test_properties_that_change_no_response_are_ignored(node: Node) -> None:
    resources = {
        "LoggingConfiguration": resource("S3::Bucket", LoggingConfiguration={"LogFilePrefix": "a"}),
        "DeliveryStatusLogging": resource(
            "SNS::Topic", DeliveryStatusLogging=[{"Protocol": "sqs"}]
        ),
        "KmsKeyArn": function(KmsKeyArn="arn:aws:kms:us-east-1:123456789012:key/a"),
        "KinesisStreamSpecification": resource(
            "DynamoDB::Table",
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
            BillingMode="PAY_PER_REQUEST",
            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            KinesisStreamSpecification={"StreamArn": "arn:aws:kinesis:us-east-1:1:stream/a"},
        ),
        "SnapStart": function(SnapStart={"ApplyOn": "PublishedVersions"}),
    }
    off = function(SnapStart={"ApplyOn": "None"}, VpcConfig={"SubnetIds": []})
    warnings = Stack(node).create({"Resources": resources | {"Off": off}}).warnings()
    assert set(warnings) == set(resources)
    assert all(f"ignores {name}" in warning for name, warning in warnings.items())


def test_a_nested_stack_passes_its_warnings_on(one: Node) -> None:
    url = upload(one, {"Resources": {"Board": BOARD}})
    stack = Stack(one).create(
        {"Resources": {"In": resource("CloudFormation::Stack", TemplateURL=url)}}
    )
    assert "[Board] Turnpike skips" in stack.warnings()["In"]


def test_a_placeholder_does_not_repeat_a_secret(one: Node) -> None:
    board = resource("CloudWatch::Dashboard", DashboardName=ref("Name"))
    template = {
        "Parameters": {"Name": {"Type": "String", "NoEcho": True}},
        "Resources": {"B": board},
    }
    assert "hunter2" not in str(Stack(one).create(template, values={"Name": "hunter2"}).events())


@pytest.mark.parametrize("where", ["one", "node"])
@pytest.mark.parametrize(
    "declared",
    [
        resource("WAFv2::WebACL", **web_acl()["Properties"] | {"Scope": "CLOUDFRONT"}),
        resource("CloudFront::Distribution", DistributionConfig={"WebACLId": "a"}),
        resource("EC2::NetworkAclEntry"),
        resource("EC2::VPCEndpoint", PolicyDocument={"Statement": []}),
        endpoint("execute-api"),
    ],
    ids=lambda it: it["Type"],
)
def test_protections_are_rejected_beforehand_with_the_remedy(
    request: pytest.FixtureRequest, where: str, declared: dict
) -> None:
    stack = Stack(request.getfixturevalue(where))
    with pytest.raises(ClientError, match=f"{declared['Type']}.*AWS_ENDPOINT_URL_CLOUDCONTROL"):
        stack.send("create_stack", {"Resources": {"First": stored("a"), "It": declared}})
    with pytest.raises(ClientError, match="does not exist"):
        stack.describe()


def test_unenforced_rules_fail_or_are_a_warning(one: Node, node: Node) -> None:
    geo = lambda country: web_acl(rule("far", 1, GeoMatchStatement={"CountryCodes": [country]}))
    failed = Stack(one).create({"Resources": {"Acl": geo("AQ")}}, "ROLLBACK_COMPLETE")
    assert "far uses GeoMatchStatement" in failed.failures()["Acl"]
    logging = resource("WAFv2::LoggingConfiguration", ResourceArn=ref("Acl.Arn"))
    template = {
        "Parameters": {"Secret": {"Type": "String", "NoEcho": True, "Default": "AQ"}},
        "Resources": {"Acl": geo("AQ"), "Hidden": geo(ref("Secret")), "Logging": logging},
    }
    stack = Stack(node).create(template)
    warnings = stack.warnings()
    assert "not enforce these rules: [far (GeoMatchStatement)]" in warnings["Acl"]
    assert "not enforce some rules" in warnings["Hidden"] and "no logs" in warnings["Logging"]
    assert stack.update({"Resources": {"Acl": web_acl()}}).warnings() == {}


def test_without_cloud_control_a_pool_with_a_network_is_in_the_cluster(node: Node) -> None:
    resources = pool({"Subnets": ["subnet-1"]}, {"VpcId": ref("Network")})
    stack = Stack(node).create({"Resources": resources | {"Network": resource("EC2::VPC")}})
    assert node.client("elbv2").describe_target_groups(TargetGroupArns=[stack.ids()["Group"]])


@pytest.mark.parametrize("pattern", [{}, {"SelectionPattern": ""}, {"SelectionPattern": "2.*"}])
def test_the_first_of_two_equal_selection_patterns_stays(one: Node, pattern: dict) -> None:
    template = mock_api(1)
    method = template["Resources"]["Method0"]["Properties"]
    method["MethodResponses"].append({"StatusCode": 503})
    responses = method["Integration"]["IntegrationResponses"]
    responses[0] |= pattern
    responses.append({"StatusCode": 503} | (pattern if any(pattern.values()) else {}))
    stack = Stack(one).create(template)
    assert "[503]" in stack.warnings()["Method0"]
    assert fetch(one.url(stack.ids()["Api"], "prod", "/p0")).status == 200
    method["Integration"]["TimeoutInMillis"] = 1000
    assert list(stack.update(template).warnings()) == ["Method0"]


def test_an_event_of_a_plain_api_adds_only_the_permission(node: Node) -> None:
    event = {"Type": "Api", "Properties": {"RestApiId": ref("Api"), "Path": "/a", "Method": "get"}}
    resources = {
        "Api": resource("ApiGateway::RestApi", Name="plain"),
        "F": resource("Serverless::Function", InlineCode="pass", Events={"Get": event}, **CODE),
    }
    stack = Stack(node).create({"Transform": "AWS::Serverless-2016-10-31", "Resources": resources})
    assert set(stack.ids()) == {"Api", "F", "FRole", "FGetPermissionStage"}


def test_a_function_integration_needs_no_method(node: Node) -> None:
    arn = "arn:aws:lambda:us-east-1:000000000000:function:f"
    uri = f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{arn}/invocations"
    kind = {"ProtocolType": "WEBSOCKET", "RouteSelectionExpression": "$request.body.action"}
    call = {"ApiId": ref("Api"), "IntegrationType": "AWS", "IntegrationUri": uri}
    resources = {
        "Api": resource("ApiGatewayV2::Api", Name="sockets", **kind),
        "Call": resource("ApiGatewayV2::Integration", **call),
    }
    api = Stack(node).create({"Resources": resources}).ids()["Api"]
    (found,) = node.client("apigatewayv2").get_integrations(ApiId=api)["Items"]
    assert found["IntegrationMethod"] == "POST"


def test_a_deployment_preference_is_ignored(node: Node) -> None:
    def version(number: int) -> dict:
        declared = resource(
            "Serverless::Function",
            InlineCode=f"handler = lambda *_: {number}",
            AutoPublishAlias="live",
            DeploymentPreference={"Type": "Canary10Percent5Minutes"},
            Description=ref("ServerlessDeploymentApplication"),
            **CODE,
        )
        return {"Transform": "AWS::Serverless-2016-10-31", "Resources": {"F": declared}}

    stack = Stack(node).create(version(1))
    assert "switches immediately" in stack.warnings()["FAliaslive"]
    assert "switches immediately" in stack.update(version(2)).warnings()["FAliaslive"]
    alias = node.client("lambda").get_alias(FunctionName=stack.ids()["F"], Name="live")
    assert alias["FunctionVersion"] == "2"


def test_an_import_that_drops_a_protection_is_a_warning(one: Node) -> None:
    def api(**operation: object) -> dict:
        operation["x-amazon-apigateway-integration"] = {"type": "mock"}
        body = {"openapi": "3.0.1", "info": {"title": "a"}, "paths": {"/a": {"get": operation}}}
        return resource("ApiGateway::RestApi", Body=body)

    faulty = {
        "Validator": api(**{"x-amazon-apigateway-request-validator": "sesame"}),
        "Scheme": api(security=[{"sesame": []}]),
    }
    stack = Stack(one).create({"Resources": faulty | {"Open": api(security=[{"NONE": []}])}})
    warnings = stack.warnings()
    assert set(warnings) == set(faulty) and "sesame" not in str(warnings)
    stack.delete()
