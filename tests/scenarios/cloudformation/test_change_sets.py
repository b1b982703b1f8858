"""What a change set describes, with and without property values, and how long it is kept."""

import json

import pytest

from conftest import Node, refused
from stacks import Stack, client_of, failing, ref, resource, stored, upload

UNKNOWN = "{{changeSet:KNOWN_AFTER_APPLY}}"
INCOMPLETE = "[WARN] --include-property-values option can return incomplete ChangeSet data because:"
DIRECT, DYNAMIC = "Static DirectModification", "Dynamic DirectModification"


def of(parameter: str | None = None, **resources: dict) -> dict:
    """A template; `parameter` is the default value of its parameter `P`."""
    declared = {"P": {"Type": "String", "Default": parameter}} if parameter else {}
    return {"Parameters": declared, "Resources": resources}


def named(name: str, value: dict | str = "v") -> dict:
    return stored(value, Name={"Fn::Sub": "/${AWS::StackName}/" + name})


def api(**properties: object) -> dict:
    return resource("ApiGateway::RestApi", Name="api", **properties)


def propose(stack: Stack, template: dict, name: str = "next", **more: object) -> str:
    return stack.send("create_change_set", template, ChangeSetName=name, **more)["Id"]


def describe(stack: Stack, arn: str, values: bool = False) -> dict:
    return stack.client.describe_change_set(ChangeSetName=arn, IncludePropertyValues=values)


def changes(stack: Stack, arn: str, values: bool = False) -> dict[str, dict]:
    found = [it["ResourceChange"] for it in describe(stack, arn, values)["Changes"]]
    return {it["LogicalResourceId"]: it for it in found}


def lines(stack: Stack, arn: str, values: bool) -> list[str]:
    """One line for each change, and one for each of its details."""

    def line(source: dict, members: str) -> str:
        words = " ".join(source[name] for name in members.split() if name in source)
        return words.replace(f"/{stack.name}/", "").replace(UNKNOWN, "?")

    target = "Path AttributeChangeType BeforeValue AfterValue" if values else "Attribute Name"
    found = []
    for change in changes(stack, arn, values).values():
        found.append(line(change, "LogicalResourceId Action Replacement PolicyAction"))
        for it in change["Details"]:
            found.append(line(it | it["Target"], f"Evaluation ChangeSource CausingEntity {target}"))
        assert change["Scope"] == sorted({it["Target"]["Attribute"] for it in change["Details"]})
    return found


# The template before and after, and the descriptions without and with values.
CASES = {
    "properties are added, modified and removed": (
        of(A=stored("one", Description="old")),
        of(A=stored("two", AllowedPattern="t.*")),
        [
            "A Modify False",
            f"{DIRECT} Properties AllowedPattern",
            f"{DIRECT} Properties Description",
            f"{DIRECT} Properties Value",
        ],
        [
            "A Modify False",
            f"{DIRECT} /Properties/AllowedPattern Add t.*",
            f"{DIRECT} /Properties/Description Remove old",
            f"{DIRECT} /Properties/Value Modify one two",
        ],
    ),
    "another expression for the same value": (
        of(A=stored("a-b")),
        of(A=stored({"Fn::Join": ["-", ["a", "b"]]}), B=stored("new")),
        ["B Add"],
        ["B Add"],
    ),
    "a parameter replaces a resource": (
        of("one", A=named("${P}")),
        of("two", A=named("${P}")),
        [
            "A Modify True ReplaceAndDelete",
            "Static ParameterReference P Properties Name",
            f"{DYNAMIC} Properties Name",
        ],
        [
            "A Modify True ReplaceAndDelete",
            f"{DYNAMIC} /Properties/Name Modify one two",
            "Static ParameterReference P /Properties/Name Modify one two",
        ],
    ),
    "a replacement reaches references and attributes": (
        of(A=named("one"), B=stored(ref("A")), C=named("${A.Value}")),
        of(
            A=named("two") | {"UpdateReplacePolicy": "Retain"},
            B=stored(ref("A")),
            C=named("${A.Value}"),
        ),
        [
            "A Modify True ReplaceAndRetain",
            f"{DIRECT} Properties Name",
            f"{DIRECT} UpdateReplacePolicy",
            "B Modify False",
            "Static ResourceReference A Properties Value",
            "C Modify True ReplaceAndDelete",
            "Static ResourceAttribute A.Value Properties Name",
        ],
        [
            "A Modify True ReplaceAndRetain",
            f"{DIRECT} /Properties/Name Modify one two",
            f"{DIRECT} /UpdateReplacePolicy Add Retain",
            "B Modify False",
            f"{DYNAMIC} /Properties/Value Modify one ?",
            "Static ResourceReference A /Properties/Value Modify one ?",
            "C Modify True ReplaceAndDelete",
            f"{DYNAMIC} /Properties/Name Modify v ?",
            "Static ResourceAttribute A.Value /Properties/Name Modify v ?",
        ],
    ),
    "an attribute that stays is listed only without values": (
        of(A=stored("one"), B=named("${A.Type}"), C=stored(ref("B")), D=stored(ref("A"))),
        of(A=stored("two"), B=named("${A.Type}"), C=stored(ref("B")), D=stored(ref("A"))),
        [
            "A Modify False",
            f"{DIRECT} Properties Value",
            "B Modify Conditional",
            "Dynamic ResourceAttribute A.Type Properties Name",
            "C Modify False",
            "Dynamic ResourceReference B Properties Value",
        ],
        ["A Modify False", f"{DIRECT} /Properties/Value Modify one two"],
    ),
    "an attribute that changes is listed in both": (
        of(A=stored("one"), B=stored(ref("A.Value"))),
        of(A=stored("two"), B=stored(ref("A.Value"))),
        [
            "A Modify False",
            f"{DIRECT} Properties Value",
            "B Modify False",
            "Dynamic ResourceAttribute A.Value Properties Value",
        ],
        [
            "A Modify False",
            f"{DIRECT} /Properties/Value Modify one two",
            "B Modify False",
            f"{DYNAMIC} /Properties/Value Modify one ?",
            "Dynamic ResourceAttribute A.Value /Properties/Value Modify one ?",
        ],
    ),
    "a reference to a new resource": (
        of(A=stored("one")),
        of(A=stored(ref("B")), B=stored("two")),
        [
            "A Modify False",
            "Static ResourceReference B Properties Value",
            f"{DYNAMIC} Properties Value",
            "B Add",
        ],
        [
            "A Modify False",
            f"{DYNAMIC} /Properties/Value Modify one ?",
            "Static ResourceReference B /Properties/Value Modify one ?",
            "B Add",
        ],
    ),
    "paths lead to the innermost differences": (
        of("x", A=api(MinimumCompressionSize=1, Tags=[{"Key": "a", "Value": ref("P")}])),
        of(
            "y",
            A=api(MinimumCompressionSize=2, Tags=[{"Key": "a", "Value": ref("P")}, {"Key": "b"}]),
        ),
        [
            "A Modify False",
            f"{DIRECT} Properties MinimumCompressionSize",
            "Static ParameterReference P Properties Tags",
            f"{DYNAMIC} Properties Tags",
        ],
        [
            "A Modify False",
            f"{DIRECT} /Properties/MinimumCompressionSize Modify 1 2",
            f"{DYNAMIC} /Properties/Tags/0/Value Modify x y",
            "Static ParameterReference P /Properties/Tags/0/Value Modify x y",
            f'{DIRECT} /Properties/Tags/1 Add {{"Key":"b"}}',
        ],
    ),
    "metadata": (
        of(A=stored("v") | {"Metadata": {"a/b": 1}}),
        of(A=stored("v") | {"Metadata": {"a/b": 2}}),
        ["A Modify False", f"{DIRECT} Metadata"],
        ["A Modify False", f"{DIRECT} /Metadata/a~1b Modify 1 2"],
    ),
    "removals": (
        of(
            A=stored("v"), B=stored("v"), C=stored("v") | {"DeletionPolicy": "RetainExceptOnCreate"}
        ),
        of(A=stored("v")),
        ["B Remove Delete", "C Remove Retain"],
        ["B Remove Delete", "C Remove Retain"],
    ),
}


@pytest.mark.parametrize("case", CASES)
def test_details(one: Node, case: str) -> None:
    before, after, plain, with_values = CASES[case]
    stack = Stack(one).create(before)
    arn = propose(stack, after)
    assert lines(stack, arn, False) == plain
    assert lines(stack, arn, True) == with_values
    assert not any(it in str(describe(stack, arn)) for it in ("Context", "Path", "AfterValue"))


def test_contexts_and_empty_members(one: Node) -> None:
    stack = Stack(one).create(of(A=api(), Gone=stored(ref("A"), Description="old")))
    kept = {"DeletionPolicy": "Retain", "Metadata": {"Size": 1}}
    after = of(A=api(DisableExecuteApiEndpoint=True) | kept, B=stored(ref("A")), C=stored(ref("B")))
    arn = propose(stack, after, Capabilities=[])
    found = {
        name: [json.loads(it.get(side, "null")) for side in ("BeforeContext", "AfterContext")]
        for name, it in changes(stack, arn, True).items()
    }
    holding = lambda value, **more: {"Properties": {"Type": "String", "Value": value} | more}
    assert found == {
        "A": [
            {"Properties": {"Name": "api"}},
            {
                "Properties": {"Name": "api", "DisableExecuteApiEndpoint": "true"},
                "DeletionPolicy": "Retain",
                "Metadata": {"Size": "1"},
            },
        ],
        "B": [None, holding(stack.ids()["A"])],
        "C": [None, holding(UNKNOWN)],
        "Gone": [holding(UNKNOWN, Description="old"), None],
    }
    shown = describe(stack, arn, True)
    empty = {"Capabilities": [], "NotificationARNs": [], "RollbackConfiguration": {}}
    assert shown.items() >= empty.items()
    assert not shown.keys() & {"Tags", "Parameters", "StatusReason", "Description"}


def test_stack_tags_and_nested_stacks(one: Node) -> None:
    nested = resource("CloudFormation::Stack", TemplateURL=upload(one, of(A=stored("v"))))
    template, tags = of(A=stored("v"), N=nested), [{"Key": "team", "Value": "shop"}]
    stack = Stack(one).create(template)
    arn = propose(stack, template, Tags=tags)
    assert describe(stack, arn)["Tags"] == tags
    assert lines(stack, arn, False) == [
        "A Modify False",
        f"{DIRECT} Tags",
        "N Modify False",
        f"{DIRECT} Tags",
        "Dynamic Automatic Properties",
    ]


def test_the_stack_policy_ignores_resources_that_will_not_change(one: Node) -> None:
    template = lambda value: of(A=stored(value), B=named("${A.Type}"))
    only_a = {"Effect": "Allow", "Action": "Update:*", "Principal": "*"}
    policy = {"Statement": [only_a | {"Resource": "LogicalResourceId/A"}]}
    stack = Stack(one).create(template("one"), StackPolicyBody=json.dumps(policy))
    assert "B" in changes(stack, propose(stack, template("two")))
    stack.call("execute_change_set", ChangeSetName="next")
    stack.wait("UPDATE_COMPLETE")


def test_values_that_are_too_large_are_omitted(one: Node) -> None:
    large = stored("v", Description={"Fn::FindInMap": ["M", "a", "b"]})
    template = of(**{f"A{n}": large for n in range(9)}) | {
        "Mappings": {"M": {"a": {"b": "x" * 500_000}}}
    }
    stack = Stack(one)
    shown = describe(stack, propose(stack, template, ChangeSetType="CREATE"), True)
    assert shown["StatusReason"].startswith(INCOMPLETE)
    assert len(shown["Changes"]) == 9 and "Context" not in str(shown)


@pytest.mark.parametrize("is_update", [False, True])
def test_a_missing_export_is_read_at_execution(one: Node, is_update: bool) -> None:
    stack = Stack(one).create(of(A=stored("old"))) if is_update else Stack(one)
    kind, export = "UPDATE" if is_update else "CREATE", f"{stack.name}-late"
    template = of(A=named("a", {"Fn::ImportValue": export}))
    arn = propose(stack, template, ChangeSetType=kind)
    assert "StatusReason" not in describe(stack, arn)
    assert describe(stack, arn, True)["StatusReason"] == (
        f"{INCOMPLETE} ChangeSet creation failed for resource [A] because: No export named {export}"
    )
    assert UNKNOWN in changes(stack, arn, True)["A"]["AfterContext"]
    execute = lambda **more: stack.call("execute_change_set", ChangeSetName="next", **more)
    missing = f"No export named {export} found."
    refused(lambda: execute(DisableRollback=True), "ValidationError", 400, missing)
    execute()
    stack.wait("UPDATE_ROLLBACK_COMPLETE" if is_update else "ROLLBACK_COMPLETE")
    assert missing in str(stack.events()) and stack.steps() == []

    stack = stack if is_update else Stack(one)
    propose(stack, template, ChangeSetType=kind)
    outputs = {"O": {"Value": "late", "Export": {"Name": export}}}
    Stack(one).create(of(A=stored("v")) | {"Outputs": outputs})
    execute()
    name = stack.wait(f"{kind}_COMPLETE").ids()["A"]
    assert client_of(one, "ssm").get_parameter(Name=name)["Parameter"]["Value"] == "late"
    assert stack.client.list_imports(ExportName=export)["Imports"] == [stack.name]


def test_a_failed_transform_gives_a_failed_change_set(one: Node) -> None:
    stack = Stack(one)
    template = of(F=resource("Serverless::Function")) | {"Transform": "AWS::Serverless-2016-10-31"}
    shown = describe(stack, propose(stack, template, ChangeSetType="CREATE"), True)
    assert (shown["Status"], shown["ExecutionStatus"], shown["Changes"]) == (
        "FAILED",
        "UNAVAILABLE",
        [],
    )
    assert shown["StatusReason"].startswith("Transform AWS::Serverless-2016-10-31 failed with: ")
    execute = lambda: stack.call("execute_change_set", ChangeSetName="next")
    refused(execute, "InvalidChangeSetStatus", 400)
    stack.call("delete_change_set", ChangeSetName="next")
    propose(stack, of(A=stored("v")), ChangeSetType="CREATE")
    execute()
    stack.wait("CREATE_COMPLETE")


def test_change_sets_after_later_operations(one: Node) -> None:
    stack = Stack(one)
    status = lambda arn: describe(stack, arn)["ExecutionStatus"]
    first = propose(stack, of(A=stored("one")), "first", ChangeSetType="CREATE")
    stack.call("execute_change_set", ChangeSetName=first)
    failed = propose(stack.wait("CREATE_COMPLETE"), of(A=stored("two"), Bad=failing("A")), "failed")
    stack.call("execute_change_set", ChangeSetName=failed)
    stack.wait("UPDATE_ROLLBACK_COMPLETE")
    assert '"one"' in changes(stack, first, True)["A"]["AfterContext"]
    # The stack has returned to the template of this change set, and must not lose it.
    stack.call("delete_change_set", ChangeSetName=first)
    assert "one" in str(stack.call("get_template")["TemplateBody"])

    waiting = propose(stack, of(A=stored("three")))
    stack.update(of(A=stored("four")))
    assert (status(failed), status(waiting)) == ("EXECUTE_FAILED", "OBSOLETE")
    assert [it["ChangeSetId"] for it in stack.call("list_change_sets")["Summaries"]] == [waiting]
    execute = lambda: stack.call("execute_change_set", ChangeSetName="next")
    refused(execute, "InvalidChangeSetStatus", 400)
    last = propose(stack, of(A=stored("five")))
    execute()
    waiting = propose(stack.wait("UPDATE_COMPLETE"), of(A=stored("six")), "other")
    stack.delete()
    times = [it["Timestamp"] for it in stack.call("describe_stack_events")["StackEvents"]]
    assert times == sorted(set(times), reverse=True)
    assert (status(last), list(changes(stack, last))) == ("EXECUTE_COMPLETE", ["A"])
    assert describe(stack, last, True)["StatusReason"].startswith(INCOMPLETE)
    refused(lambda: status(waiting), "ChangeSetNotFound", 404)


def test_the_causes_of_a_change_set_are_limited(one: Node) -> None:
    names = [f"P{number}" for number in range(200)]
    value = {"Fn::Sub": "".join(f"${{{name}}}" for name in names)}
    url = lambda word: upload(
        one,
        {
            "Parameters": {name: {"Type": "String", "Default": word} for name in names},
            "Resources": {f"R{number}": stored(value) for number in range(100)},
        },
    )
    stack = Stack(one)
    stack.call("create_stack", TemplateURL=url("a"))
    stack.wait("CREATE_COMPLETE")
    arn = stack.call("create_change_set", TemplateURL=url("b"), ChangeSetName="next")["Id"]
    counts = [len(it["Details"]) for it in changes(stack, arn).values()]
    assert (len(counts), set(counts)) == (100, {1, 201})
