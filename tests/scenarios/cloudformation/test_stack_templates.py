"""The template language, and what is refused before anything is made."""

import pathlib

import botocore.exceptions
import pytest

from conftest import Node, refused
from stacks import INITIATED, Stack, client_of, failing, ref, resource, stored, upload

LANGUAGE = (pathlib.Path(__file__).parents[2] / "stacks" / "language.yaml").read_text()
HANDLE = "Type: AWS::CloudFormation::WaitConditionHandle"
ONE = f"Resources: {{A: {{{HANDLE}}}}}\n"


# `tests/control_plane/stack_templates.rs` has the table of rejected templates.
@pytest.mark.parametrize(
    ("message", "template"),
    [
        ("line 2 has a no-break space", "a: b\nc:\xa0d\ne: f"),
        ("Template may not exceed 1000000 bytes in size.", ONE + "#" + "x" * 1_000_000),
        (
            "functions and conditions are nested more than",
            ONE + "Conditions:\n" + "".join(f"  C{n}: !Condition C{n + 1}\n" for n in range(500)),
        ),
    ],
    ids=["encoding", "size", "depth"],
)
def test_a_wrong_template_is_refused_and_makes_no_stack(
    one: Node, message: str, template: str
) -> None:
    stack = Stack(one)
    with pytest.raises(botocore.exceptions.ClientError, match="ValidationError") as caught:
        stack.create(template)
    assert message in str(caught.value)
    refused(stack.describe, "ValidationError", 400, f"Stack with id {stack.name} does not exist")


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_every_function_has_its_value_however_the_file_was_saved(one: Node, encoding: str) -> None:
    stack, saved = Stack(one), LANGUAGE if encoding == "utf-8" else LANGUAGE.replace("\n", "\r\n")
    url = upload(one, saved.encode(encoding))
    stack.call("create_stack", TemplateURL=url, Capabilities=["CAPABILITY_AUTO_EXPAND"])
    expected = {
        it["OutputKey"]: it["Description"]
        for it in stack.wait("CREATE_COMPLETE").describe()["Outputs"]
    }
    assert stack.outputs() == expected and len(expected) == 16
    assert stack.ids().keys() == {"Valuea1", "Valueb"}
    assert stack.call("get_template", TemplateStage="Original")["TemplateBody"] == saved
    assert "Valueb" in stack.call("get_template")["TemplateBody"]["Resources"]


def test_a_template_is_summed_up_and_asks_for_capabilities(one: Node) -> None:
    stack = Stack(one)
    for template, capability in [
        (LANGUAGE, "CAPABILITY_AUTO_EXPAND"),
        ("Resources: {U: {Type: AWS::IAM::User}}", "CAPABILITY_IAM"),
        (
            "Resources: {U: {Type: AWS::IAM::User, Properties: {UserName: u}}}",
            "CAPABILITY_NAMED_IAM",
        ),
    ]:
        assert stack.client.validate_template(TemplateBody=template)["Capabilities"] == [capability]
        create = lambda template=template: stack.create(template, Capabilities=[])
        refused(
            create,
            "InsufficientCapabilitiesException",
            400,
            f"Requires capabilities : [{capability}]",
        )
    summary = stack.client.get_template_summary(TemplateBody=ONE)
    assert summary["ResourceIdentifierSummaries"] == [
        {"ResourceType": "AWS::CloudFormation::WaitConditionHandle", "LogicalResourceIds": ["A"]}
    ]
    parameters = stack.client.get_template_summary(TemplateBody=LANGUAGE)["Parameters"]
    assert next(it for it in parameters if it["ParameterKey"] == "Stage") == {
        "ParameterKey": "Stage",
        "DefaultValue": "prod",
        "ParameterType": "String",
        "NoEcho": False,
        "ParameterConstraints": {"AllowedValues": ["test", "prod"]},
    }


def test_files_are_included_and_stored_parameters_are_read_with_each_update(one: Node) -> None:
    stack, ssm = Stack(one), client_of(one, "ssm")
    put = lambda value: ssm.put_parameter(
        Name=stack.name, Type="String", Value=value, Overwrite=True
    )
    first = f"{{{{resolve:ssm:{stack.name}:1}}}}"
    included = upload(one, {"Both": stored({"Fn::Sub": first + " ${Latest}"})})
    template = {
        "Parameters": {
            "Latest": {"Type": "AWS::SSM::Parameter::Value<String>", "Default": stack.name}
        },
        "Resources": {
            "Fn::Transform": {"Name": "AWS::Include", "Parameters": {"Location": included}}
        },
        "Outputs": {"O": {"Value": ref("Both.Value")}},
    }
    put("one")
    assert stack.create(template).outputs() == {"O": "one one"}
    put("two")
    stack.call("update_stack", UsePreviousTemplate=True)
    assert stack.wait("UPDATE_COMPLETE").outputs() == {"O": "one two"}


def test_what_aws_accepts_is_accepted(one: Node) -> None:
    alarm = resource(
        "CloudWatch::CompositeAlarm",
        AlarmRule="FALSE",
        AlarmActions=["arn:aws:ssm:us-east-1:000000000000:opsitem:3"],
    )
    template = {
        "Transform": "AWS::Serverless-2016-10-31",
        "Parameters": {"Name": {"Type": "String", "Default": "AWS::NoValue"}},
        "Resources": {
            "Alarm": alarm,
            "Group": resource("Logs::LogGroup", LogGroupName=ref("Name")),
        },
    }
    stack = Stack(one)
    stack.send("create_change_set", template, ChangeSetName="unused", ChangeSetType="CREATE")
    refused(lambda: stack.call("get_template_summary"), "ValidationError", 400)
    reviewed, stack.id = stack.id, stack.name
    assert stack.create(template).id == reviewed
    assert stack.ids()["Group"].startswith(f"{stack.name}-Group-")
    assert "does not run alarm actions of the service ssm" in stack.warnings()["Alarm"]
    # With a transform, an update without changes is accepted.
    stack.update(template).delete()


def test_events_and_descriptions_have_the_members_that_aws_returns(one: Node) -> None:
    declared = {f"Topic{number}Name": {"Type": "String", "Default": "a"} for number in (1, 2, 3)}
    template = {"Parameters": declared, "Resources": {"A": stored("v")}}
    stack = Stack(one).create(template | {"Outputs": {"O": {"Value": "kept"}}})
    name = stack.ids()["A"]
    assert name.startswith("CFN-A-")
    own = [it for it in stack.events() if it["LogicalResourceId"] == "A"]
    assert [(it["PhysicalResourceId"], it.get("ResourceStatusReason")) for it in own] == [
        ("", None),
        (name, INITIATED),
        (name, None),
    ]
    deleted = stack.delete().describe()
    assert [it["ParameterKey"][5] for it in deleted["Parameters"]] == ["2", "1", "3"]
    assert "EnableTerminationProtection" not in deleted and stack.outputs() == {"O": "kept"}
    undone = Stack(one).create({"Resources": {"A": failing()}}, "ROLLBACK_COMPLETE")
    assert "DeletionTime" in undone.describe()
    undone.delete()
