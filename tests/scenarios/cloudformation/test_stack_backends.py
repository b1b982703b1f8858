"""Pools of backends in stacks. `tests/stacks/services/balancers.yaml` covers their properties."""

import pytest
from botocore.exceptions import ClientError

from conftest import Node, eventually, fetch, serve
from stacks import Stack, client_of, pool, ref, resource, without_system_tags

ATTRIBUTES = {
    "Balancer": "CanonicalHostedZoneID DNSName LoadBalancerArn LoadBalancerFullName LoadBalancerName",
    "Group": "TargetGroupArn TargetGroupFullName TargetGroupName",
    "Listener": "ListenerArn",
    "Rule": "IsDefault RuleArn",
}


def changes(stack: Stack, template: dict) -> dict[str, str]:
    """The resources that a change set would modify, with whether it would replace them."""
    name = stack.send("create_change_set", template, ChangeSetName="look")["Id"]
    describe = lambda: stack.client.describe_change_set(ChangeSetName=name)
    eventually(lambda: describe()["Status"] in ("CREATE_COMPLETE", "FAILED"), what="a change set")
    found = [it["ResourceChange"] for it in describe()["Changes"]]
    stack.client.delete_change_set(ChangeSetName=name)
    return {it["LogicalResourceId"]: it["Replacement"] for it in found}


def test_a_stack_creates_changes_and_destroys_a_pool(one: Node, backend: str) -> None:
    host, port = backend.split(":")
    values = {it: ref(f"{name}.{it}") for name, all_ in ATTRIBUTES.items() for it in all_.split()}
    values["Users"] = {"Fn::Select": [0, ref("Group.LoadBalancerArns")]}
    values["Groups"] = {"Fn::Join": [",", ref("Balancer.SecurityGroups")]}

    def template(**group: object) -> dict:
        targets = [{"Id": host, "Port": port}]
        made = pool({"SecurityGroups": ["sg-1", "sg-2"]}, {"Targets": targets} | group)
        return {"Resources": made, "Outputs": {name: {"Value": it} for name, it in values.items()}}

    stack, elb = Stack(one), client_of(one, "elbv2")
    # Generated names are valid, although AWS reserves this prefix.
    stack.name = stack.id = f"internal-{stack.name}"
    stack.create(template(), Tags=[{"Key": "team", "Value": "shop"}])
    ids = stack.ids()
    (balancer,) = elb.describe_load_balancers(LoadBalancerArns=[ids["Balancer"]])["LoadBalancers"]
    assert stack.outputs() == {
        "CanonicalHostedZoneID": balancer["CanonicalHostedZoneId"],
        "DNSName": balancer["DNSName"],
        "LoadBalancerArn": ids["Balancer"],
        "LoadBalancerFullName": ids["Balancer"].split(":loadbalancer/")[1],
        "LoadBalancerName": balancer["LoadBalancerName"],
        "Groups": "sg-1,sg-2",
        "TargetGroupArn": ids["Group"],
        "TargetGroupFullName": ids["Group"].split(":")[-1],
        "TargetGroupName": ids["Group"].split("/")[1],
        "Users": ids["Balancer"],
        "ListenerArn": ids["Listener"],
        "IsDefault": "false",
        "RuleArn": ids["Rule"],
    }
    for tagged in elb.describe_tags(ResourceArns=[ids["Balancer"], ids["Group"]])[
        "TagDescriptions"
    ]:
        assert without_system_tags(tagged["Tags"]) == [{"Key": "team", "Value": "shop"}]
    uri = f"http://{balancer['DNSName']}/orders"
    url = serve(one, {"/": {"GET": ({"type": "http_proxy", "httpMethod": "GET", "uri": uri}, {})}})
    eventually(lambda: fetch(url("/")).status == 200, what="a response of the target")

    assert changes(stack, template()) == {}
    assert changes(stack, template(HealthCheckPath="/health")) == {"Group": "False"}
    assert stack.update(template(HealthCheckPath="/health")).ids() == ids
    assert changes(stack, template(Port=81)) == {
        "Group": "True",
        "Listener": "False",
        "Rule": "False",
    }
    assert stack.update(template(Port=81)).failures() == {}
    assert changes(stack, template(Port=81)) == {} and stack.drifts() == {}
    eventually(lambda: fetch(url("/")).status == 200, what="a response of the new group's target")

    groups = [ids["Group"], stack.ids()["Group"]]
    stack.delete()
    for call, name, arn in [
        (elb.describe_load_balancers, "LoadBalancerArns", ids["Balancer"]),
        *((elb.describe_target_groups, "TargetGroupArns", arn) for arn in groups),
    ]:
        with pytest.raises(ClientError, match="NotFound"):
            call(**{name: [arn]})


def test_a_sticky_grpc_group_keeps_its_defaults_in_an_update(one: Node) -> None:
    group = {"ProtocolVersion": "GRPC"}
    stack = Stack(one).create({"Resources": pool({}, group | {"Matcher": {"GrpcCode": "0-5"}})})
    sticky = {"TargetGroupAttributes": [{"Key": "stickiness.enabled", "Value": "true"}]}
    stack.update({"Resources": pool({}, group | sticky)})
    assert stack.drifts() == {}
    groups = one.client("elbv2").describe_target_groups(TargetGroupArns=[stack.ids()["Group"]])
    (found,) = [it for it in groups["TargetGroups"] if it.get("ProtocolVersion") == "GRPC"]
    assert (found["HealthCheckPath"], found["Matcher"]) == (
        "/AWS.ALB/healthcheck",
        {"GrpcCode": "12"},
    )
    stack.delete()


def test_rejected_updates_are_rolled_back(one: Node) -> None:
    targets = [{"Id": "127.0.0.1", "Port": 1}]
    stack = Stack(one).create({"Resources": pool({}, {"Targets": targets})})
    for group in [
        {"Targets": [{"Id": "127.0.0.1", "Port": 2}, {"Id": "not a host"}]},
        {"Targets": [{"Id": "127.0.0.1", "Port": 70000}]},
        {"TargetGroupAttributes": [{"Key": "no.such.key", "Value": "1"}]},
        {"TargetGroupAttributes": [{"Key": "stickiness.enabled", "Value": "maybe"}]},
        {"HealthCheckPath": "no slash"},
    ]:
        stack.update({"Resources": pool({}, group)}, "UPDATE_ROLLBACK_COMPLETE")
        assert set(stack.failures()) == {"Group"} and stack.drifts() == {}, group
    stack.delete()


@pytest.mark.parametrize("taken", ["Listener", "Rule"])
def test_an_equal_listener_or_rule_is_not_adopted(one: Node, taken: str) -> None:
    made = pool({}, {})
    stack = Stack(one).create({"Resources": made})
    stack.update({"Resources": made | {"Twin": made[taken]}}, "UPDATE_ROLLBACK_COMPLETE")
    assert "already exists" in stack.failures()["Twin"] and stack.drifts() == {}
    stack.delete()


@pytest.mark.parametrize(
    ("kind", "properties", "words"),
    [
        ("LoadBalancer", {"Nmae": "a"}, r"extraneous key \[Nmae\]"),
        ("LoadBalancer", {"Ipv4IpamPoolId": "a"}, "does not support Ipv4IpamPoolId"),
        ("TargetGroup", {"Targets": [{"Port": 80}]}, r"required key \[Id\]"),
        ("TargetGroup", {"Port": "eighty"}, "expected type: Integer"),
        ("Listener", {"LoadBalancerArn": "a"}, "required key"),
        ("TrustStore", {}, "AWS_ENDPOINT_URL_CLOUDCONTROL"),
    ],
)
def test_invalid_properties_are_rejected_before_anything_is_created(
    one: Node, kind: str, properties: dict, words: str
) -> None:
    declared = resource(f"ElasticLoadBalancingV2::{kind}", **properties)
    with pytest.raises(ClientError, match=words):
        Stack(one).send("create_stack", {"Resources": {"It": declared}})
