"""Web ACLs in stacks. Warnings and Cloud Control are with the other types' cases."""

import base64

import pytest
from botocore.exceptions import ClientError

from conftest import Node, eventually, fetch
from stacks import (
    Stack,
    client_of,
    failing,
    mock_api,
    ref,
    resource,
    rule,
    visibility,
    web_acl,
    without_system_tags,
)

STAGE = {"Fn::Sub": "arn:aws:apigateway:${AWS::Region}::/restapis/${Api}/stages/${Stage}"}
PLAIN = {"TextTransformations": [{"Priority": "0", "Type": "NONE"}]}


def part(kind: str, **more: object) -> dict:
    return resource(f"WAFv2::{kind}", Scope="REGIONAL", **more)


def association(acl: str) -> dict:
    return resource("WAFv2::WebACLAssociation", ResourceArn=STAGE, WebACLArn=ref(f"{acl}.Arn"))


def header(name: dict, **search: object) -> dict:
    field = {"FieldToMatch": {"SingleHeader": name}, "PositionalConstraint": "EXACTLY"}
    return field | PLAIN | search


def named(physical_id: str) -> dict:
    return dict(zip(("Name", "Id", "Scope"), physical_id.split("|"), strict=True))


def protected(word: object, *addresses: str, **more: dict) -> dict:
    """An API whose web ACL has every spelling in which templates differ from calls."""
    coded = header({"name": "coded"}, SearchStringBase64=base64.b64encode(b"yes").decode())
    agent = {"Arn": ref("Patterns.Arn"), "FieldToMatch": {"SingleHeader": {"Name": "agent"}}}
    teapot = {"CustomResponse": {"ResponseCode": "418", "CustomResponseBodyKey": "Limit"}}
    acl = web_acl(
        rule("word", 1, ByteMatchStatement=header({"Name": "word"}, SearchString=word)),
        rule("group", 2, RuleGroupReferenceStatement={"Arn": ref("Group.Arn")}),
        rule("agent", 3, RegexPatternSetReferenceStatement=agent | PLAIN),
        rule("listed", 4, IPSetReferenceStatement={"Arn": ref("Addresses.Arn")})
        | {"Action": {"Block": teapot}},
        rule("rate", 5, RateBasedStatement={"Limit": "9000", "AggregateKeyType": "IP"}),
        CustomResponseBodies={"Limit": {"ContentType": "TEXT_PLAIN", "Content": 7}},
        Tags=[{"Key": str(word), "Value": "1"}],
    )
    resources = {
        "Addresses": part("IPSet", IPAddressVersion="IPV4", Addresses=addresses),
        "Patterns": part("RegexPatternSet", RegularExpressionList=["^bot"]),
        "Group": part(
            "RuleGroup",
            Capacity="50",
            VisibilityConfig=visibility("group"),
            Rules=[rule("coded", 1, ByteMatchStatement=coded)],
        ),
        "Acl": acl,
        "Link": association("Acl"),
    }
    attributes = ("Arn", "Capacity", "Id", "LabelNamespace")
    return {
        "Resources": mock_api(1)["Resources"] | resources | more,
        "Outputs": {it: {"Value": ref(f"Acl.{it}")} for it in attributes},
    }


def test_a_stack_protects_its_stage_through_updates_and_rollbacks(one: Node) -> None:
    waf, team = client_of(one, "wafv2"), {"Key": "team", "Value": "shop"}
    stack = Stack(one).create(protected(123), Tags=[team])
    ids, outputs = stack.ids(), stack.outputs()
    url = one.url(ids["Api"], "prod", "/p0")
    shown = waf.get_web_acl(**named(ids["Acl"]))["WebACL"]
    assert outputs == {it: str(shown["ARN" if it == "Arn" else it]) for it in outputs}
    stage = f"arn:aws:apigateway:us-east-1::/restapis/{ids['Api']}/stages/prod"
    assert ids["Link"] == f"{stage}|{shown['ARN']}" and stack.drifts() == {}
    eventually(lambda: fetch(url, headers={"word": "123"}).status == 403, what="the web ACL")
    cases = [{}, {"coded": "yes"}, {"agent": "bot 1"}]
    assert [fetch(url, headers=it).status for it in cases] == [200, 403, 403]

    second = lambda **more: protected("né", "127.0.0.0/8", **more)
    assert stack.update(second(), Tags=[team]).ids() == ids
    eventually(lambda: fetch(url).status == 418 and fetch(url).text == "7", what="the IP set")
    tags = waf.list_tags_for_resource(ResourceARN=shown["ARN"])["TagInfoForResource"]["TagList"]
    assert without_system_tags(tags) == [{"Key": "né", "Value": "1"}, team]

    # A replaced association neither leaves the stage unprotected nor survives a rollback.
    current = lambda: waf.get_web_acl_for_resource(ResourceArn=stage).get("WebACL", {}).get("Id")
    moved = {"Other": web_acl(), "Link": association("Other")}
    stack.update(second(**moved, Failing=failing("Link")), "UPDATE_ROLLBACK_COMPLETE")
    assert current() == shown["Id"]
    other = named(stack.update(second(**moved)).ids()["Other"])["Id"]
    assert current() == other
    renamed = second(Other=web_acl(), Renamed=association("Other"))
    del renamed["Resources"]["Link"]
    stack.update(renamed)
    assert current() == other

    addresses = named(ids["Addresses"])
    token = waf.get_ip_set(**addresses)["LockToken"]
    waf.update_ip_set(**addresses, Addresses=[], LockToken=token)
    waf.disassociate_web_acl(ResourceArn=stage)
    assert stack.drifts() == {"Addresses": ["/Addresses"], "Renamed": "DELETED"}
    stack.delete()
    with pytest.raises(waf.exceptions.WAFNonexistentItemException):
        waf.get_ip_set(**addresses)


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ({"RateBasedStatement": {"ScopedownStatement": {}}}, r"key \[ScopedownStatement\]"),
        ({"ByteMatchStatement": {"SearchString": "a", "SearchStringBase64": "YQ=="}}, "two forms"),
    ],
)
def test_a_faulty_statement_is_rejected_beforehand(
    one: Node, statement: dict, message: str
) -> None:
    with pytest.raises(ClientError, match=message):
        Stack(one).send("create_stack", {"Resources": {"It": web_acl(rule("a", 1, **statement))}})


def test_only_a_new_name_replaces_an_ip_set(one: Node) -> None:
    def template(name: str, version: str) -> dict:
        made = part("IPSet", Name=name, IPAddressVersion=version, Addresses=[])
        return {"Resources": {"It": made}}

    stack = Stack(one).create(template("stack-four", "IPV4"))
    stack.update(template("stack-four", "IPV6"), "UPDATE_ROLLBACK_COMPLETE")
    assert "IPAddressVersion cannot be changed" in stack.failures()["It"]
    assert stack.update(template("stack-six", "IPV6")).ids()["It"].startswith("stack-six|")
    stack.delete()
