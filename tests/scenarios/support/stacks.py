"""A stack for the scenarios, whose calls wait for its operations."""

import functools
import json
import uuid
from typing import Any

import botocore.client

from conftest import Node, eventually

CAPABILITIES = ["CAPABILITY_NAMED_IAM", "CAPABILITY_AUTO_EXPAND"]
SYSTEM = "aws:cloudformation:"
INITIATED = "Resource creation Initiated"
WITH_FUNCTIONS = {"environment": {"TURNPIKE_FUNCTIONS": "on"}}

Template = dict | str


@functools.cache
def client_of(node: Node, service: str) -> botocore.client.BaseClient:
    """A client takes long to make."""
    return node.client(service)


def resource(kind: str, **properties: Any) -> dict:
    """`kind` is without `AWS::`."""
    return {"Type": f"AWS::{kind}", "Properties": properties}


def ref(name: str) -> dict:
    """`Ref`, or `Fn::GetAtt` for a name with a dot."""
    return {"Fn::GetAtt": name.split(".", 1)} if "." in name else {"Ref": name}


def failing(*after: str) -> dict:
    """A resource that passes all checks, and fails once these have been made."""
    condition = resource("CloudFormation::WaitCondition")
    return condition | {"DependsOn": after, "CreationPolicy": {"ResourceSignal": {"Timeout": 0}}}


def stored(value: dict | str, **more: Any) -> dict:
    """A value in the Parameter Store: the simplest resource."""
    return resource("SSM::Parameter", Type="String", Value=value, **more)


def inline_function(name: str, code: str) -> dict:
    """A Python function and its role, by logical ID."""
    service = {"Service": "lambda.amazonaws.com"}
    trust = {"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": service}]}
    settings = {"Runtime": "python3.12", "Handler": "index.handler", "Code": {"ZipFile": code}}
    return {
        f"{name}Role": resource("IAM::Role", AssumeRolePolicyDocument=trust),
        name: resource("Lambda::Function", Role=ref(f"{name}Role.Arn"), **settings),
    }


def without_system_tags(value: Any) -> Any:
    """A response without the tags that identify a stack, in maps and in lists."""
    if isinstance(value, list):
        is_tag = lambda it: isinstance(it, dict) and it.get("Key", "").startswith(SYSTEM)
        return [without_system_tags(it) for it in value if not is_tag(it)]
    if isinstance(value, dict):
        return {k: without_system_tags(v) for k, v in value.items() if not k.startswith(SYSTEM)}
    return value


def mock_api(paths: int, word: str = "one") -> dict:
    """A template whose API answers with a word at `/p0` and so on, in the stage `prod`."""
    part = lambda kind, **more: resource(f"ApiGateway::{kind}", RestApiId=ref("Api"), **more)
    integration = {
        "Type": "MOCK",
        "RequestTemplates": {"application/json": '{"statusCode": 200}'},
        "IntegrationResponses": [{"StatusCode": 200, "ResponseTemplates": {"text/plain": word}}],
    }
    method = {"HttpMethod": "GET", "AuthorizationType": "NONE", "Integration": integration}
    made = {"Api": resource("ApiGateway::RestApi", Name="mock")}
    for n in range(paths):
        made[f"Path{n}"] = part("Resource", ParentId=ref("Api.RootResourceId"), PathPart=f"p{n}")
        made[f"Method{n}"] = part(
            "Method", ResourceId=ref(f"Path{n}"), MethodResponses=[{"StatusCode": 200}], **method
        )
    made[f"Deployment{word}"] = part("Deployment") | {"DependsOn": list(made)}
    made["Stage"] = part("Stage", StageName="prod", DeploymentId=ref(f"Deployment{word}"))
    return {"Resources": made}


def pool(balancer: dict, group: dict) -> dict:
    """A load balancer and a target group with these properties, a listener and a rule."""
    part = lambda kind, **more: resource(f"ElasticLoadBalancingV2::{kind}", **more)
    forward = [{"Type": "forward", "TargetGroupArn": ref("Group")}]
    return {
        "Balancer": part("LoadBalancer", **balancer),
        "Group": part(
            "TargetGroup", **{"Protocol": "HTTP", "Port": 80, "TargetType": "ip"} | group
        ),
        "Listener": part(
            "Listener",
            LoadBalancerArn=ref("Balancer"),
            Protocol="HTTP",
            Port=80,
            DefaultActions=forward,
        ),
        "Rule": part(
            "ListenerRule",
            ListenerArn=ref("Listener"),
            Priority=1,
            Conditions=[{"Field": "path-pattern", "Values": ["/v2/*"]}],
            Actions=forward,
        ),
    }


def visibility(name: str) -> dict:
    """Booleans may be strings in a template."""
    return {"MetricName": name, "SampledRequestsEnabled": "true", "CloudWatchMetricsEnabled": False}


def rule(name: str, priority: int, **statement: dict) -> dict:
    """A rule of a web ACL or a rule group that blocks, or that runs a group."""
    is_group = "RuleGroupReferenceStatement" in statement
    action = {"OverrideAction": {"None": {}}} if is_group else {"Action": {"Block": {}}}
    made = {"Name": name, "Priority": str(priority), "VisibilityConfig": visibility(name)}
    return made | action | {"Statement": statement}


def web_acl(*rules: dict, **more: Any) -> dict:
    usual = {"Scope": "REGIONAL", "DefaultAction": {"Allow": {}}, "Rules": rules}
    return resource("WAFv2::WebACL", VisibilityConfig=visibility("all"), **usual | more)


def upload(node: Node, content: dict | bytes) -> str:
    """Puts a template into a new bucket; gives the URL that it would have at AWS."""
    s3, bucket = client_of(node, "s3"), uuid.uuid4().hex
    s3.create_bucket(Bucket=bucket)
    body = content if isinstance(content, bytes) else json.dumps(content)
    s3.put_object(Bucket=bucket, Key="a b/template", Body=body)
    return f"https://{bucket}.s3.us-east-1.amazonaws.com/a%20b/template"


class Stack:
    """`create`, `update` and `delete` assert the status in which the stack `ends`."""

    def __init__(self, node: Node, client: botocore.client.BaseClient | None = None) -> None:
        self.client = client or client_of(node, "cloudformation")
        self.name = self.id = "s" + uuid.uuid4().hex[:10]

    def call(self, operation: str, **more: Any) -> dict:
        return getattr(self.client, operation)(StackName=self.id, **more)

    def send(
        self, operation: str, template: Template, values: dict | None = None, **more: Any
    ) -> dict:
        """A call with a template and the `values` of its parameters; it doesn't wait."""
        body = template if isinstance(template, str) else json.dumps(template)
        given = [{"ParameterKey": k, "ParameterValue": v} for k, v in (values or {}).items()]
        usual = {"TemplateBody": body, "Parameters": given, "Capabilities": CAPABILITIES}
        answer = self.call(operation, **(usual | more))
        self.id = answer["StackId"]
        return answer

    def create(self, template: Template, ends: str = "CREATE_COMPLETE", **more: Any) -> "Stack":
        self.send("create_stack", template, **more)
        return self.wait(ends)

    def update(self, template: Template, ends: str = "UPDATE_COMPLETE", **more: Any) -> "Stack":
        self.send("update_stack", template, **more)
        return self.wait(ends)

    def delete(self, ends: str = "DELETE_COMPLETE", **more: Any) -> "Stack":
        self.call("delete_stack", **more)
        return self.wait(ends)

    def describe(self) -> dict:
        return self.call("describe_stacks")["Stacks"][0]

    def status(self) -> str:
        return self.describe()["StackStatus"]

    def final_status(self) -> str:
        """Waits for the operation. Frequent looks would cost as much as the operation."""
        ended = lambda: not (status := self.status()).endswith("IN_PROGRESS") and status
        return eventually(ended, within=120, what="the stack's operation", pause=0.15)

    def wait(self, ends: str) -> "Stack":
        assert self.final_status() == ends, (
            self.describe().get("StackStatusReason"),
            self.failures(),
        )
        return self

    def events(self) -> list[dict]:
        """Those of the latest operation, oldest first."""
        events = self.call("describe_stack_events")["StackEvents"]
        latest = events[0].get("OperationId")
        return [event for event in reversed(events) if event.get("OperationId") == latest]

    def steps(self) -> list[str]:
        """The events of resources, as `Name STATUS`, without those that only add the ID."""
        events = [event for event in self.events() if event["LogicalResourceId"] != self.name]
        events = [it for it in events if it.get("ResourceStatusReason") != INITIATED]
        return [f"{event['LogicalResourceId']} {event['ResourceStatus']}" for event in events]

    def failures(self) -> dict[str, str]:
        failed = [event for event in self.events() if event["ResourceStatus"].endswith("FAILED")]
        return {event["LogicalResourceId"]: event["ResourceStatusReason"] for event in failed}

    def warnings(self) -> dict[str, str]:
        """The status reasons that are warnings, by logical ID."""
        found = self.call("describe_stack_resources")["StackResources"]
        reasons = {it["LogicalResourceId"]: it.get("ResourceStatusReason", "") for it in found}
        return {name: it for name, it in reasons.items() if it.startswith("Warning: ")}

    def outputs(self) -> dict[str, str]:
        return {it["OutputKey"]: it["OutputValue"] for it in self.describe().get("Outputs", [])}

    def ids(self) -> dict[str, str]:
        """Physical IDs by logical ID."""
        found = self.call("describe_stack_resources")["StackResources"]
        return {it["LogicalResourceId"]: it.get("PhysicalResourceId") for it in found}

    def drifts(self) -> dict[str, list[str] | str]:
        """For each resource that has drifted the paths that differ, or `DELETED`."""
        self.call("detect_stack_drift")
        return {
            it["LogicalResourceId"]: [one["PropertyPath"] for one in it["PropertyDifferences"]]
            or it["StackResourceDriftStatus"]
            for it in self.call("describe_stack_resource_drifts")["StackResourceDrifts"]
            if it["StackResourceDriftStatus"] != "IN_SYNC"
        }
