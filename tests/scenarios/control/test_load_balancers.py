"""The operations of ELBv2, and the settings of API Gateway that refer to its resources."""

import concurrent.futures
import itertools
import json
import types

import botocore.exceptions
import pytest

from conftest import build, eventually, fetch, nodes, plain, refused
from identities import statement, user

PREFIX = "arn:aws:elasticloadbalancing:us-east-1:000000000000:"
NAMES = (f"pool-{number}" for number in itertools.count())
INVALID, UNSUPPORTED = "ValidationError", "InvalidConfigurationRequest"
DELAY = "deregistration_delay.timeout_seconds"


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with nodes(tmp_path_factory.mktemp("balancers"), 1) as started:
        yield started[0]


@pytest.fixture(scope="module")
def elb(node):
    return node.client("elbv2", parameter_validation=False)


@pytest.fixture(scope="module")
def port(backend):
    return int(backend.rpartition(":")[2])


@pytest.fixture(scope="module")
def shared(elb, port):
    """A pool for calls that are rejected."""
    return create_pool(elb, port)


@pytest.fixture
def pool(elb, port):
    return create_pool(elb, port)


def create_pool(elb, port, kind="application", protocol="HTTP", **more):
    name = next(NAMES)
    group = elb.create_target_group(Name=name, Protocol=protocol, Port=port, **more)
    group = group["TargetGroups"][0]["TargetGroupArn"]
    [balancer] = elb.create_load_balancer(Name=name, Type=kind, **more)["LoadBalancers"]
    host, balancer = balancer["DNSName"], balancer["LoadBalancerArn"]
    listener = elb.create_listener(
        LoadBalancerArn=balancer, Protocol=protocol, Port=80, DefaultActions=forward(group), **more
    )["Listeners"][0]["ListenerArn"]
    return types.SimpleNamespace(
        name=name, group=group, balancer=balancer, listener=listener, host=host
    )


def forward(group):
    return [{"Type": "forward", "TargetGroupArn": group}]


def fixed(status="200", **more):
    return [{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": status, **more}}]


def redirect(**parts):
    return [{"Type": "redirect", "RedirectConfig": {"StatusCode": "HTTP_301", **parts}}]


def path(*values):
    return [{"Field": "path-pattern", "Values": list(values)}]


def pairs(values):
    return [{"Key": key, "Value": value} for key, value in values.items()]


def create_rule(elb, pool, priority, **more):
    settings = {"Conditions": path("/a"), "Actions": fixed(), **more}
    [rule] = elb.create_rule(ListenerArn=pool.listener, Priority=priority, **settings)["Rules"]
    return rule["RuleArn"]


def health(elb, group, **more):
    found = elb.describe_target_health(TargetGroupArn=group, **more)["TargetHealthDescriptions"]
    return {it["Target"]["Id"]: it["TargetHealth"]["State"] for it in found}


def rejected(call, code, words=""):
    with pytest.raises(botocore.exceptions.ClientError) as caught:
        call()
    error = caught.value.response["Error"]
    assert error["Code"] == code and words in error["Message"], error


def test_resources_have_the_defaults_of_aws(elb, pool, port):
    [group] = elb.describe_target_groups(LoadBalancerArn=pool.balancer)["TargetGroups"]
    assert group == {
        "TargetGroupArn": pool.group,
        "TargetGroupName": pool.name,
        "Protocol": "HTTP",
        "ProtocolVersion": "HTTP1",
        "Port": port,
        "TargetType": "instance",
        "IpAddressType": "ipv4",
        "LoadBalancerArns": [pool.balancer],
        "HealthCheckEnabled": True,
        "HealthCheckProtocol": "HTTP",
        "HealthCheckPort": "traffic-port",
        "HealthCheckPath": "/",
        "Matcher": {"HttpCode": "200"},
        "HealthCheckIntervalSeconds": 30,
        "HealthCheckTimeoutSeconds": 5,
        "HealthyThresholdCount": 5,
        "UnhealthyThresholdCount": 2,
    }
    attributes = elb.describe_target_group_attributes(TargetGroupArn=pool.group)["Attributes"]
    assert {"Key": DELAY, "Value": "300"} in attributes
    assert pool.host == f"{pool.name}.elb.turnpike.internal"
    assert pool.listener.startswith(f"{PREFIX}listener/app/{pool.name}/")
    elb.get_waiter("load_balancer_available").wait(Names=[pool.name])
    [default] = elb.describe_rules(ListenerArn=pool.listener)["Rules"]
    assert (default["Priority"], default["IsDefault"]) == ("default", True)
    assert elb.describe_rules(RuleArns=[default["RuleArn"]])["Rules"] == [default]
    for call in (elb.delete_rule, elb.modify_rule):
        rejected(lambda: call(RuleArn=default["RuleArn"]), "OperationNotPermitted")


def test_a_repeated_creation_returns_the_resource_unless_settings_differ(elb, pool, port):
    group = {"Name": pool.name, "Protocol": "HTTP", "Port": port}
    listener = {"LoadBalancerArn": pool.balancer, "Protocol": "HTTP", "Port": 80}
    listener["DefaultActions"] = forward(pool.group)
    tagged, upper = {"Tags": pairs({"new": "tag"})}, {"Name": pool.name.upper()}
    for call, same, arn, code, changes in [
        (elb.create_target_group, group, pool.group, "TargetGroupName", [{"Port": 1}, upper]),
        (elb.create_listener, listener, pool.listener, "Listener", [{"DefaultActions": fixed()}]),
        (
            elb.create_load_balancer,
            {"Name": pool.name},
            pool.balancer,
            "LoadBalancerName",
            [{"Type": "network"}, upper],
        ),
    ]:
        assert arn in str(call(**same))
        for change in [*changes, tagged]:
            rejected(lambda: call(**same | change), f"Duplicate{code}")


def test_a_client_reads_the_errors_of_invalid_and_unsupported_settings(elb):
    """`tests/control_plane/load_balancers.rs` has the table of rejected settings."""
    rejected(lambda: elb.create_load_balancer(Name="a.b"), INVALID, "letters, digits and hyphens")
    rejected(lambda: elb.create_load_balancer(Name="a", Type="gateway"), UNSUPPORTED, "gateway")
    rejected(lambda: elb.describe_load_balancers(Names=["absent"]), "LoadBalancerNotFound")


def test_a_network_load_balancer_only_forwards_to_tcp_and_tls(elb, shared, port):
    net = create_pool(elb, port, "network", "TCP")
    modify = lambda actions: elb.modify_listener(ListenerArn=net.listener, DefaultActions=actions)
    rejected(lambda: modify(fixed()), "InvalidLoadBalancerAction")
    rejected(lambda: modify(forward(shared.group)), "IncompatibleProtocols")
    rejected(lambda: create_rule(elb, net, 1, Actions=forward(net.group)), UNSUPPORTED)


def test_rules_are_listed_by_priority_and_can_swap_priorities(elb, pool):
    first, second = create_rule(elb, pool, 9), create_rule(elb, pool, 10)
    rejected(lambda: create_rule(elb, pool, 9), "PriorityInUse")
    prioritize = lambda *given: elb.set_rule_priorities(
        RulePriorities=[{"RuleArn": arn, "Priority": priority} for arn, priority in given]
    )
    rejected(lambda: prioritize((first, 10)), "PriorityInUse")
    prioritize((first, 10), (second, 9))
    pages = elb.get_paginator("describe_rules").paginate(ListenerArn=pool.listener, PageSize=2)
    listed = [[rule["Priority"] for rule in page["Rules"]] for page in pages]
    assert listed == [["9", "10"], ["default"]]
    [changed] = elb.modify_rule(RuleArn=first, Actions=redirect(Host="a.test", Query=""))["Rules"]
    assert (changed["Priority"], changed["Conditions"][0]["Values"]) == ("10", ["/a"])
    assert changed["Actions"][0]["RedirectConfig"]["Query"] == ""


def test_deletion_respects_use_and_protection_and_a_reused_name_gets_a_new_arn(elb, pool, port):
    rule, balancer = create_rule(elb, pool, 1), {"LoadBalancerArn": pool.balancer}
    rejected(lambda: elb.delete_target_group(TargetGroupArn=pool.group), "ResourceInUse")
    protect = lambda value: elb.modify_load_balancer_attributes(
        **balancer, Attributes=pairs({"deletion_protection.enabled": value})
    )
    protect("true")
    rejected(lambda: elb.delete_load_balancer(**balancer), "OperationNotPermitted")
    protect("false")
    for _ in range(2):
        elb.delete_load_balancer(**balancer)
        elb.delete_target_group(TargetGroupArn=pool.group)
        elb.create_load_balancer(Name=pool.name)
        elb.create_target_group(Name=pool.name, Protocol="HTTP", Port=port)
    elb.get_waiter("load_balancers_deleted").wait(LoadBalancerArns=[pool.balancer])
    for arn, kind in [
        (pool.balancer, "LoadBalancer"),
        (pool.listener, "Listener"),
        (rule, "Rule"),
        (pool.group, "TargetGroup"),
    ]:
        rejected(lambda: elb.add_tags(ResourceArns=[arn], Tags=pairs({"a": ""})), f"{kind}NotFound")


def test_a_target_drains_until_its_delay_has_passed(elb, pool):
    group, target = {"TargetGroupArn": pool.group}, {"Targets": [{"Id": "LocalHost"}]}
    delay = lambda value: elb.modify_target_group_attributes(
        **group, Attributes=pairs({DELAY: value})
    )
    elb.register_targets(**group, **target)
    elb.deregister_targets(**group, **target)
    assert health(elb, pool.group) == {"localhost": "draining"}
    elb.register_targets(**group, **target)
    assert health(elb, pool.group)["localhost"] in ("initial", "healthy")
    delay("0")
    elb.deregister_targets(**group, **target)
    delay("300")
    assert health(elb, pool.group) == {}
    assert health(elb, pool.group, **target) == {"localhost": "unused"}
    elb.get_waiter("target_deregistered").wait(**group, **target)


def test_health_comes_from_the_checks_of_the_node(elb, pool):
    group, targets = {"TargetGroupArn": pool.group}, {"Targets": [{"Id": "127.0.0.1"}]}
    elb.modify_target_group(**group, HealthCheckIntervalSeconds=2, HealthCheckTimeoutSeconds=2)
    elb.register_targets(**group, **targets)
    elb.get_waiter("target_in_service").wait(**group, WaiterConfig={"Delay": 1, "MaxAttempts": 60})
    elb.modify_target_group(**group, HealthCheckPath="/teapot")
    described = lambda: elb.describe_target_health(**group)["TargetHealthDescriptions"][0]
    eventually(lambda: described()["TargetHealth"].get("Reason") == "Target.ResponseCodeMismatch")
    elb.delete_listener(ListenerArn=pool.listener)
    assert health(elb, pool.group) == {"127.0.0.1": "unused"}


def test_a_change_is_live_on_all_nodes_when_the_call_returns(three, port):
    elb = three[0].client("elbv2")
    pool = create_pool(elb, port)
    http = {"type": "HTTP_PROXY", "integrationHttpMethod": "GET", "uri": f"http://{pool.host}/"}
    api, _ = build(three[0].client(), None, integration=http)
    three[0].client().create_deployment(restApiId=api, stageName="prod")
    for status in (201, 202, 203):
        elb.modify_listener(ListenerArn=pool.listener, DefaultActions=fixed(str(status)))
        assert [fetch(node.url(api, "prod", "/pets")).status for node in three] == [status] * 3
    three[0].client().delete_rest_api(restApiId=api)
    elb.delete_load_balancer(LoadBalancerArn=pool.balancer)
    elb.delete_target_group(TargetGroupArn=pool.group)


def test_network_settings_are_reported_back(elb, pool):
    balancer = {"LoadBalancerArn": pool.balancer}
    elb.set_subnets(**balancer, Subnets=["subnet-1"])
    elb.set_security_groups(**balancer, SecurityGroups=["sg-1"])
    elb.set_ip_address_type(**balancer, IpAddressType="dualstack")
    [shown] = elb.describe_load_balancers(Names=[pool.name])["LoadBalancers"]
    assert [zone["SubnetId"] for zone in shown["AvailabilityZones"]] == ["subnet-1"]
    assert (shown["SecurityGroups"], shown["IpAddressType"]) == (["sg-1"], "dualstack")


def test_a_listener_keeps_certificates_while_it_has_tls(elb, pool):
    listener = {"ListenerArn": pool.listener}
    default, other = ({"Certificates": [{"CertificateArn": name}]} for name in ("first", "other"))
    listed = lambda: elb.describe_listener_certificates(**listener)["Certificates"]
    rejected(lambda: elb.add_listener_certificates(**listener, **other), INVALID)
    elb.modify_listener(**listener, Protocol="HTTPS", **default)
    elb.add_listener_certificates(**listener, **other)
    assert {it["CertificateArn"]: it["IsDefault"] for it in listed()} == {
        "first": True,
        "other": False,
    }
    rejected(
        lambda: elb.remove_listener_certificates(**listener, **default), "OperationNotPermitted"
    )
    elb.remove_listener_certificates(**listener, **other)
    assert len(listed()) == 1
    elb.modify_listener(**listener, Protocol="HTTP")
    assert listed() == []


def test_parallel_changes_through_all_nodes_are_all_kept(three, port):
    clients = [node.client("elbv2") for node in three]
    pool = create_pool(clients[0], port)
    with concurrent.futures.ThreadPoolExecutor(10) as threads:
        list(threads.map(lambda at: create_rule(clients[at % 3], pool, at), range(1, 31)))
    assert len(clients[1].describe_rules(ListenerArn=pool.listener)["Rules"]) == 31
    clients[2].delete_load_balancer(LoadBalancerArn=pool.balancer)
    clients[0].delete_target_group(TargetGroupArn=pool.group)


def test_a_quota_rejects_one_more(elb, pool):
    limits = {it["Name"]: int(it["Max"]) for it in elb.describe_account_limits()["Limits"]}
    listen = lambda port: elb.create_listener(
        LoadBalancerArn=pool.balancer, Protocol="HTTP", Port=port, DefaultActions=fixed()
    )
    for port in range(1, limits["listeners-per-load-balancer"]):
        listen(port)
    rejected(lambda: listen(81), "TooManyListeners")


def test_policies_limit_a_user_by_name_and_by_tag(node, elb, shared, port):
    blue = {"Tags": pairs({"team": "blue"})}
    own = create_pool(elb, port, **blue)
    allow = lambda action, key, value: statement(
        f"elasticloadbalancing:{action}", Condition={"StringEquals": {key: value}}
    )
    statements = [
        statement("elasticloadbalancing:CreateTargetGroup", f"{PREFIX}targetgroup/blue-*"),
        allow("AddTags", "elasticloadbalancing:CreateAction", "CreateTargetGroup"),
        allow("Modify*", "aws:ResourceTag/team", "blue"),
        allow("CreateRule", "elasticloadbalancing:ResourceTag/team", "blue"),
        allow("RemoveTags", "aws:ResourceTag/team", "blue"),
    ]
    with user(node.client("iam"), "blue", *statements) as keys:
        limited = node.client("elbv2", **keys)
        limited.create_target_group(Name="blue-1", Protocol="HTTP", Port=port, **blue)
        limited.modify_target_group(TargetGroupArn=own.group, HealthCheckPath="/up")
        create_rule(limited, own, 1)
        for call in [
            lambda: limited.create_target_group(Name="red-1", Protocol="HTTP", Port=port),
            lambda: limited.modify_target_group(TargetGroupArn=shared.group, HealthCheckPath="/"),
            lambda: limited.add_tags(ResourceArns=[shared.group], **blue),
            lambda: limited.remove_tags(ResourceArns=[own.group, shared.group], TagKeys=["a"]),
            lambda: create_rule(limited, shared, 1),
            lambda: create_rule(limited, own, 2, **blue),
            limited.describe_load_balancers,
        ]:
            refused(call, "AccessDenied", 403)
        limited.remove_tags(ResourceArns=[own.group], TagKeys=["team"])
    described = elb.describe_tags(ResourceArns=[own.group, own.listener])["TagDescriptions"]
    assert [it["Tags"] for it in described] == [[], blue["Tags"]]


def test_changes_are_audited_with_their_resources(node, pool):
    by_name = [{"AttributeKey": "ResourceName", "AttributeValue": pool.name}]
    events = node.client("cloudtrail").lookup_events(LookupAttributes=by_name)["Events"]
    assert {(it["EventSource"], it["EventName"]) for it in events} == {
        ("elasticloadbalancing.amazonaws.com", f"Create{kind}")
        for kind in ("TargetGroup", "LoadBalancer", "Listener")
    }


def test_a_backup_restores_pools(node, elb, pool, tmp_path):
    create_rule(elb, pool, 1, Tags=pairs({"kept": "yes"}))
    elb.register_targets(TargetGroupArn=pool.group, Targets=[{"Id": "127.0.0.1"}])

    def described(client):
        rules = client.describe_rules(ListenerArn=pool.listener)["Rules"]
        tags = plain(client.describe_tags(ResourceArns=[rules[0]["RuleArn"]]))
        return rules, tags, list(health(client, pool.group))

    assert node.command("cluster", "backup", tmp_path / "backup").returncode == 0
    with nodes(tmp_path, 1) as [other]:
        done = other.command("cluster", "restore", tmp_path / "backup")
        assert done.returncode == 0, done.stderr
        assert described(other.client("elbv2")) == described(elb)


def test_integrations_accept_only_what_can_reach_a_pool(node, shared, backend):
    v1, v2 = node.client(), node.client("apigatewayv2")
    api = v2.create_api(Name="pooled", ProtocolType="HTTP")["ApiId"]
    proxy = {"IntegrationType": "HTTP_PROXY", "IntegrationMethod": "ANY"}
    integrate = lambda uri: v2.create_integration(ApiId=api, IntegrationUri=uri, **proxy)
    integrate(shared.listener)
    rejected(lambda: integrate(shared.listener + "0"), "BadRequestException", "VPC_LINK")
    rejected(lambda: integrate(shared.balancer), "BadRequestException")
    http = {"type": "HTTP_PROXY", "integrationHttpMethod": "GET", "uri": f"http://{backend}/"}
    for integration, words in [
        (http | {"integrationTarget": shared.group}, "load balancer or a listener"),
        ({"type": "MOCK", "integrationTarget": shared.balancer}, "HTTP_PROXY"),
    ]:
        rejected(lambda: build(v1, backend, integration=integration), "BadRequestException", words)


def test_a_deployment_keeps_the_target_and_the_link(node, shared):
    v1 = node.client()
    link = node.client("apigatewayv2").create_vpc_link(Name="link", SubnetIds=["a"])["VpcLinkId"]
    private = {"connectionType": "VPC_LINK", "connectionId": link}
    private["integrationTarget"] = shared.balancer
    http = {"type": "HTTP_PROXY", "integrationHttpMethod": "GET", "uri": "http://shop.invalid/"}
    api, _ = build(v1, None, integration=http | private)
    v1.create_deployment(restApiId=api, stageName="prod")
    export = v1.get_export(
        restApiId=api, stageName="prod", exportType="oas30", parameters={"extensions": "apigateway"}
    )
    method = json.load(export["body"])["paths"]["/pets"]["get"]
    assert private.items() <= method["x-amazon-apigateway-integration"].items()
