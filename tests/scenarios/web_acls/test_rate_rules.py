"""Rate-based rules count the requests of all nodes."""

import uuid

from conftest import eventually, fetch

LIMIT = 100


def visible(name):
    unseen = {"SampledRequestsEnabled": False, "CloudWatchMetricsEnabled": False}
    return {"Name": name, "VisibilityConfig": unseen | {"MetricName": name}}


def protect(nodes, limit):
    """Serves a stage with a rate-based rule. Returns its URLs, and a function that lists the
    limited addresses through a node."""
    client, waf = nodes[0].client(), nodes[0].client("wafv2")
    api = client.create_rest_api(name="limited")
    method = {"restApiId": api["id"], "resourceId": api["rootResourceId"], "httpMethod": "GET"}
    client.put_method(**method, authorizationType="NONE")
    templates = {"application/json": '{"statusCode": 200}'}
    client.put_integration(**method, type="MOCK", requestTemplates=templates)
    client.put_method_response(**method, statusCode="200")
    client.put_integration_response(**method, statusCode="200")
    client.create_deployment(restApiId=api["id"], stageName="live")

    # A request with a query is blocked before it is counted, which shows that the ACL is active.
    probe = {
        "FieldToMatch": {"QueryString": {}},
        "ComparisonOperator": "GT",
        "Size": 0,
        "TextTransformations": [{"Priority": 0, "Type": "NONE"}],
    }
    rate = {"RateBasedStatement": {"Limit": limit, "AggregateKeyType": "IP"}}
    marked = {"Action": {"Block": {"CustomResponse": {"ResponseCode": 418}}}}
    rules = [
        visible("probe")
        | {"Priority": 0, "Statement": {"SizeConstraintStatement": probe}}
        | marked,
        visible("rate") | {"Priority": 1, "Statement": rate, "Action": {"Block": {}}},
    ]
    acl = waf.create_web_acl(
        **visible(uuid.uuid4().hex), Scope="REGIONAL", DefaultAction={"Allow": {}}, Rules=rules
    )["Summary"]
    stage = f"arn:aws:apigateway:{client.meta.region_name}::/restapis/{api['id']}/stages/live"
    waf.associate_web_acl(WebACLArn=acl["ARN"], ResourceArn=stage)
    urls = [node.url(api["id"], "live", "/") for node in nodes]
    for url in urls:
        eventually(lambda: fetch(url + "?probe").status == 418, what="the web ACL")
    named = {"Scope": "REGIONAL", "WebACLName": acl["Name"], "WebACLId": acl["Id"]}

    def limited(client):
        keys = client.get_rate_based_statement_managed_keys(**named, RuleName="rate")
        return keys["ManagedKeysIPV4"]["Addresses"]

    return urls, limited


def test_a_rate_based_rule_holds_across_nodes(three):
    clients = [node.client("wafv2") for node in three]
    # A node reports to a new member after up to a second, and an optimized build gets here sooner.
    for sender in range(3):
        urls, limited = protect(three, 10)
        is_heard = lambda: fetch(urls[sender]) and all(map(limited, clients))
        eventually(is_heard, what="the reports of a node")

    urls, limited = protect(three, LIMIT)
    assert [fetch(urls[number % 3]).status for number in range(LIMIT)] == [200] * LIMIT
    assert limited(clients[0]) == []

    fetch(urls[1])
    for url, client in zip(urls, clients, strict=True):
        assert eventually(lambda: limited(client)) == ["127.0.0.1/32"]
        # These attempts are too few to exceed the limit on one node.
        eventually(lambda: fetch(url).status == 403, within=25, pause=0.5)
