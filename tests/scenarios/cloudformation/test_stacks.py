"""The life of stacks: updates, rollbacks, change sets, exports, nesting, signals, permissions."""

import json
import pathlib
from collections.abc import Iterator

import pytest

from conftest import Node, eventually, fetch, nodes, refused
from stacks import (
    WITH_FUNCTIONS,
    Stack,
    client_of,
    failing,
    mock_api,
    ref,
    resource,
    stored,
    upload,
)
from stored_files import contents

# Does what its properties say.
PROVIDER = """
import cfnresponse
def handler(event, context):
    given, kind = event["ResourceProperties"], event["RequestType"]
    if given.get("Crashes") == kind:
        raise ValueError("out of order")
    status = "FAILED" if given.get("Fails") == kind else "SUCCESS"
    old = event.get("OldResourceProperties", {}).get("Size")
    data = {"Said": f"{kind} {old!r} {given.get('Size')!r}"}
    cfnresponse.send(event, context, status, data, given["Id"], reason="no " + given["Id"])
"""
WAITING = resource("CloudFormation::WaitCondition")


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    settings = WITH_FUNCTIONS["environment"] | {"TURNPIKE_PUBLIC_URL": "https://apis.example"}
    with nodes(tmp_path_factory.mktemp("stacks"), 1, lambda _: {"environment": settings}) as all_:
        yield all_[0]


@pytest.fixture
def stack(node: Node) -> Stack:
    return Stack(node)


def of(**resources: dict) -> dict:
    return {"Resources": resources}


def showing(template: dict, **outputs: dict | str) -> dict:
    return template | {"Outputs": {name: {"Value": value} for name, value in outputs.items()}}


def allowing(*actions: str, **more: object) -> dict:
    statement = {"Effect": "Allow", "Action": actions} | (more or {"Resource": "*"})
    return {"Version": "2012-10-17", "Statement": [statement]}


def role(service: str, **more: object) -> dict:
    trust = allowing("sts:AssumeRole", Principal={"Service": f"{service}.amazonaws.com"})
    return resource("IAM::Role", AssumeRolePolicyDocument=trust, **more)


def named(stack: Stack, name: str, value: dict | str = "v") -> dict:
    return stored(value, Name=f"/{stack.name}/{name}")


def values(node: Node, stack: Stack) -> dict[str, str]:
    """What the Parameter Store has of `named` parameters."""
    found = client_of(node, "ssm").get_parameters_by_path(Path=f"/{stack.name}")["Parameters"]
    return {it["Name"].rpartition("/")[2]: it["Value"].rpartition("/")[2] for it in found}


@pytest.fixture(scope="module")
def provider(node: Node) -> str:
    code = {"Code": {"ZipFile": PROVIDER}, "Handler": "index.handler", "Runtime": "python3.11"}
    function = resource("Lambda::Function", Role=ref("Role.Arn"), Timeout=60, **code)
    template = showing(of(Role=role("lambda"), Function=function), Arn=ref("Function.Arn"))
    return Stack(node).create(template).outputs()["Arn"]


def custom(provider: str, name: str, **more: object) -> dict:
    return {"Type": "Custom::Thing", "Properties": {"ServiceToken": provider, "Id": name, **more}}


def test_an_api_comes_up_changes_in_one_method_and_goes(node: Node, stack: Stack) -> None:
    url = {"Fn::Sub": "https://${Api}.execute-api.${AWS::Region}.${AWS::URLSuffix}/prod"}
    template, often = showing(mock_api(3), Url=url), {"Delay": 0.05, "MaxAttempts": 1200}
    for _ in range(2):
        stack.call(
            "create_stack",
            TemplateBody=json.dumps(template),
            ClientRequestToken="once",
            Tags=[{"Key": "team", "Value": "a"}],
        )
    stack.client.get_waiter("stack_create_complete").wait(StackName=stack.name, WaiterConfig=often)
    api, gateway = stack.ids()["Api"], client_of(node, "apigateway")
    assert fetch(node.url(api, "prod", "/p1")).text == "one"
    assert stack.outputs() == {"Url": f"https://apis.example/_aws/execute-api/{api}/prod"}
    assert gateway.get_rest_api(restApiId=api)["tags"]["team"] == "a"
    refused(lambda: stack.create(template), "AlreadyExistsException", 400)
    refused(
        lambda: stack.update(template), "ValidationError", 400, "No updates are to be performed."
    )

    template["Resources"]["Method1"]["Properties"]["OperationName"] = "other"
    refused(
        lambda: stack.update(template, ClientRequestToken="once"),
        "TokenAlreadyExistsException",
        400,
    )
    assert stack.update(template).steps() == [
        "Method1 UPDATE_IN_PROGRESS",
        "Method1 UPDATE_COMPLETE",
    ]
    latest = client_of(node, "cloudtrail").lookup_events(MaxResults=2)["Events"]
    assert [event["EventName"] for event in latest] == ["UpdateMethod", "UpdateStack"]
    found = stack.client.describe_stack_resources(PhysicalResourceId=api)["StackResources"]
    assert len(found) == len(stack.call("list_stack_resources")["StackResourceSummaries"]) == 9

    gateway.delete_stage(restApiId=api, stageName="prod")
    detection = stack.call("detect_stack_drift")["StackDriftDetectionId"]
    status = stack.client.describe_stack_drift_detection_status(StackDriftDetectionId=detection)
    assert (status["StackDriftStatus"], stack.drifts()) == ("DRIFTED", {"Stage": "DELETED"})

    stack.call("update_termination_protection", EnableTerminationProtection=True)
    refused(stack.delete, "ValidationError", 400)
    stack.call("update_termination_protection", EnableTerminationProtection=False)
    stack.delete().client.get_waiter("stack_delete_complete").wait(StackName=stack.name)
    refused(lambda: gateway.get_rest_api(restApiId=api), "NotFoundException", 404)
    deleted = stack.client.list_stacks(StackStatusFilter=["DELETE_COMPLETE"])["StackSummaries"]
    assert deleted[0]["StackId"] == stack.id


def test_a_replacement_is_made_first_and_a_rollback_returns_to_the_original(
    node: Node, stack: Stack
) -> None:
    user = named(stack, "user", ref("Used"))
    ids = stack.create(of(Used=named(stack, "old"), User=user, Gone=named(stack, "gone"))).ids()
    changed = {"Used": named(stack, "new"), "User": user, "Added": named(stack, "added")}
    stack.update(of(**changed, Bad=failing(*changed)), "UPDATE_ROLLBACK_COMPLETE")
    assert stack.failures() == {
        "Bad": "WaitCondition timed out. Received 0 conditions when expecting 1"
    }
    failed = stack.call("describe_events", Filters={"FailedEvents": True})["OperationEvents"]
    assert [event["LogicalResourceId"] for event in failed] == ["Bad"]
    assert (stack.ids(), values(node, stack)) == (ids, {"old": "v", "user": "old", "gone": "v"})
    assert "Gone" in stack.call("get_template")["TemplateBody"]["Resources"]

    steps = stack.update(of(**changed)).steps()
    assert steps.index("User UPDATE_COMPLETE") < steps.index("Used DELETE_IN_PROGRESS")
    assert values(node, stack) == {"new": "v", "user": "new", "added": "v"}


@pytest.mark.parametrize(
    ("on_failure", "ends", "left"),
    [
        ("ROLLBACK", "ROLLBACK_COMPLETE", {"kept"}),
        ("DELETE", "DELETE_COMPLETE", {"kept"}),
        ("DO_NOTHING", "CREATE_FAILED", {"kept", "young", "plain"}),
    ],
)
def test_a_creation_fails(node: Node, stack: Stack, on_failure: str, ends: str, left: set) -> None:
    policies = {"kept": "Retain", "young": "RetainExceptOnCreate", "plain": "Delete"}
    made = {name: named(stack, name) | {"DeletionPolicy": it} for name, it in policies.items()}
    late = named(stack, "late") | {"DependsOn": "Bad"}
    stack.create(of(**made, Bad=failing(*made), Late=late), ends, OnFailure=on_failure)
    assert values(node, stack).keys() == left


def test_without_rollback_a_stack_is_mended_or_rolled_back_later(node: Node, stack: Stack) -> None:
    kept = lambda name: named(stack, name) | {"UpdateReplacePolicy": "Retain"}
    stack.create(of(A=kept("a"), Bad=failing("A")), "CREATE_FAILED", DisableRollback=True)
    stack.update(of(A=kept("b")))
    for name in "cd":
        stack.update(of(A=kept(name), Bad=failing("A")), "UPDATE_FAILED", DisableRollback=True)
    stack.call("rollback_stack")
    assert values(node, stack.wait("UPDATE_ROLLBACK_COMPLETE")).keys() == {"a", "b"}


def test_a_change_set_shows_what_it_will_do(node: Node, stack: Stack) -> None:
    def propose(name: str, template: dict, **more: str) -> dict:
        made = stack.send("create_change_set", template, ChangeSetName=name, **more)
        return stack.client.describe_change_set(ChangeSetName=made["Id"])

    same = {"User": named(stack, "user", ref("Used")), "Same": named(stack, "same")}
    first = of(**same, Used=named(stack, "old"), Gone=named(stack, "gone"))
    propose("first", first, ChangeSetType="CREATE")
    assert (stack.status(), values(node, stack)) == ("REVIEW_IN_PROGRESS", {})
    stack.call("execute_change_set", ChangeSetName="first")
    stack.wait("CREATE_COMPLETE")
    assert "didn't contain changes" in propose("empty", first)["StatusReason"]
    for name in ("first", "empty"):
        refused(
            lambda name=name: stack.call("execute_change_set", ChangeSetName=name),
            "InvalidChangeSetStatus",
            400,
        )

    shown = propose("second", of(**same, Used=named(stack, "new"), Added=named(stack, "added")))
    changes = [change["ResourceChange"] for change in shown["Changes"]]
    assert [(it["LogicalResourceId"], it["Action"], it.get("Replacement")) for it in changes] == [
        ("Added", "Add", None),
        ("Gone", "Remove", None),
        ("Used", "Modify", "True"),
        ("User", "Modify", "False"),
    ]
    stack.call("delete_change_set", ChangeSetName="first")
    assert len(stack.call("list_change_sets")["Summaries"]) == 2
    stack.call("execute_change_set", ChangeSetName="second")
    assert values(node, stack.wait("UPDATE_COMPLETE"))["user"] == "new"
    refused(
        lambda: stack.call("describe_change_set", ChangeSetName="empty"), "ChangeSetNotFound", 404
    )


def test_what_is_imported_stays(node: Node, stack: Stack) -> None:
    user, name = Stack(node), f"{stack.name}:value"
    exported = {"Outputs": {"O": {"Value": ref("A.Value"), "Export": {"Name": name}}}}
    exporting = lambda value: of(A=stored(value)) | exported
    stack.create(exporting("one"))
    taken = f"Export with name {name} is already exported by stack {stack.name}"
    refused(lambda: user.create(exporting("two")), "ValidationError", 400, taken)
    user.create(of(A=named(user, "a", {"Fn::ImportValue": name})))
    assert values(node, user) == {"a": "one"}
    assert stack.client.list_imports(ExportName=name)["Imports"] == [user.name]
    in_use = f"Export {name} cannot be deleted as it is in use by {user.name}"
    refused(stack.delete, "ValidationError", 400, in_use)
    refused(lambda: stack.update(of(A=stored("one"))), "ValidationError", 400, in_use)
    assert stack.update(exporting("two"), "UPDATE_ROLLBACK_COMPLETE").outputs() == {"O": "one"}
    user.update(of(A=named(user, "a")))
    exports = lambda: {it["Name"]: it["Value"] for it in stack.client.list_exports()["Exports"]}
    stack.update(exporting("two"))
    assert exports()[name] == "two"
    stack.delete()
    assert name not in exports()


def test_a_stack_policy_protects_a_resource(stack: Stack) -> None:
    everything = allowing("Update:*", Principal="*", Resource="*")
    deny = {"Effect": "Deny", "NotAction": "Update:Modify", "Resource": "LogicalResourceId/A"}
    policy = json.dumps({"Statement": [*everything["Statement"], deny]})
    stack.create(of(A=named(stack, "a"))).call("set_stack_policy", StackPolicyBody=policy)
    stack.update(of(A=named(stack, "a", "other")))
    why = "Statement [#2] does not allow [Update:Replace] for resource [LogicalResourceId/A]"
    replaced = of(A=named(stack, "b"))
    refused(
        lambda: stack.update(replaced),
        "ValidationError",
        400,
        f"Action denied by stack policy: {why}",
    )
    stack.update(replaced, StackPolicyDuringUpdateBody=json.dumps(everything))
    assert stack.call("get_stack_policy")["StackPolicyBody"] == policy
    set_policy = lambda body: stack.call("set_stack_policy", StackPolicyBody=json.dumps(body))
    for wrong in (allowing("Update:*", Principal="me", Resource="*"), allowing("Delete:*")):
        refused(lambda wrong=wrong: set_policy(wrong), "ValidationError", 400)
    set_policy({})
    stack.update(of(A=named(stack, "c")))


def test_nested_stacks_change_and_roll_back_with_their_parent(node: Node, stack: Stack) -> None:
    def around(inner: dict, **more: dict) -> dict:
        nested = resource("CloudFormation::Stack", TemplateURL=upload(node, inner))
        return showing(of(Nested=nested, **more), Name=ref("Nested.Outputs.Name"))

    leaf = lambda name, **more: around(showing(of(A=named(stack, name), **more), Name=ref("A")))
    stack.create(around(leaf("a")))
    middle = stack.client.describe_stacks(StackName=stack.ids()["Nested"])["Stacks"][0]
    assert middle["ParentId"] == stack.id
    # It stays only if the parameter is never deleted and made again.
    client_of(node, "ssm").put_parameter(Name=f"/{stack.name}/a", Value="mark", Overwrite=True)
    for bad in (around(leaf("b"), Bad=failing("Nested")), around(leaf("b", Bad=failing("A")))):
        stack.update(bad, "UPDATE_ROLLBACK_COMPLETE")
        assert "WaitCondition timed out" in str(stack.failures())
        assert values(node, stack) == {"a": "mark"} and stack.outputs()["Name"].endswith("/a")
    stack.update(around(leaf("b")))
    assert values(node, stack) == {"b": "v"} and stack.outputs()["Name"].endswith("/b")
    assert values(node, stack.delete()) == {}


def test_a_transform_of_a_nested_stack_sees_a_value_from_the_store(
    node: Node, stack: Stack
) -> None:
    client_of(node, "ssm").put_parameter(Name=f"/names/{stack.name}", Value="a,b", Type="String")
    inner = {
        "Transform": "AWS::LanguageExtensions",
        "Parameters": {"Names": {"Type": "CommaDelimitedList"}},
        "Resources": {"Fn::ForEach::Each": ["Name", ref("Names"), {"P${Name}": stored("v")}]},
    }
    names = {"Names": f"{{{{resolve:ssm:/names/{stack.name}}}}}"}
    stack.create(
        of(
            Nested=resource(
                "CloudFormation::Stack", TemplateURL=upload(node, inner), Parameters=names
            )
        )
    )
    made = stack.client.describe_stack_resources(StackName=stack.ids()["Nested"])["StackResources"]
    assert {it["LogicalResourceId"] for it in made} == {"Pa", "Pb"}


def test_a_stack_that_nests_itself_ends(node: Node, stack: Stack) -> None:
    again = resource(
        "CloudFormation::Stack", TemplateURL=ref("Url"), Parameters={"Url": ref("Url")}
    )
    template = of(Again=again) | {"Parameters": {"Url": {"Type": "String"}}}
    stack.create(template, "ROLLBACK_COMPLETE", values={"Url": upload(node, template)})
    assert "nested at most 8 levels deep" in stack.failures()["Again"]


def test_a_function_makes_changes_and_replaces_a_custom_resource(
    stack: Stack, provider: str
) -> None:
    thing = lambda name, **more: showing(of(A=custom(provider, name, **more)), O=ref("A.Said"))
    assert stack.create(thing("a", Size=1)).outputs() == {"O": "Create None '1'"}
    assert stack.update(thing("a", Size=2)).outputs() == {"O": "Update '1' '2'"}
    stack.update(thing("a", Size=3, Crashes="Update"), "UPDATE_ROLLBACK_COMPLETE")
    assert "out of order" in stack.failures()["A"] and stack.outputs() == {"O": "Update '3' '2'"}
    deleted = [it for it in stack.update(thing("b")).events() if "DELETE" in it["ResourceStatus"]]
    assert ({it["PhysicalResourceId"] for it in deleted}, stack.ids()) == ({"a"}, {"A": "b"})


def test_what_cannot_be_restored_or_deleted_is_skipped(
    node: Node, stack: Stack, provider: str
) -> None:
    stuck = custom(provider, "s", Fails="Delete") | {"DependsOn": "Needed"}
    rest = {"Stuck": stuck, "Needed": named(stack, "needed"), "Free": named(stack, "free")}
    stack.create(of(A=custom(provider, "a", Fails="Update"), Left=stuck, **rest))
    stack.update(of(A=custom(provider, "a"), Bad=failing("A"), **rest), "UPDATE_ROLLBACK_FAILED")
    stack.call("continue_update_rollback", ResourcesToSkip=["A"])
    stack.wait("UPDATE_ROLLBACK_COMPLETE").update(of(**rest))
    assert "could not be deleted" in stack.describe()["StackStatusReason"]
    reason = stack.delete("DELETE_FAILED").describe()["StackStatusReason"]
    assert reason == "The following resource(s) failed to delete: [Stuck]. "
    assert values(node, stack).keys() == {"needed"}
    assert values(node, stack.delete(RetainResources=["Stuck"])) == {}


def test_a_stack_waits_for_signals_until_it_is_cancelled(node: Node, stack: Stack) -> None:
    first = resource("CloudFormation::WaitCondition", Handle=ref("Handle"), Count=2, Timeout="600")
    made = {
        "Handle": resource("CloudFormation::WaitConditionHandle"),
        "First": first,
        "Second": WAITING,
    }
    stack.send("create_stack", showing(of(**made), Data=ref("First.Data")))
    eventually(lambda: stack.ids().keys() == made.keys())
    url = stack.ids()["Handle"]
    signal = lambda name: json.dumps({"Status": "SUCCESS", "UniqueId": name, "Data": "d"}).encode()
    wrong = [(url + "0", signal("x"), 403), (url, b"[", 400), (url, signal("x" * 5000), 413)]
    for to, body, status in [*wrong, *((url, signal(name), 200) for name in "aab")]:
        assert fetch(to, "PUT", body=body).status == status
    stack.call("signal_resource", LogicalResourceId="Second", UniqueId="c", Status="SUCCESS")
    assert stack.wait("CREATE_COMPLETE").outputs() == {"Data": '{"a":"d","b":"d"}'}

    stack.send("update_stack", of(**made, A=named(stack, "a"), Third=WAITING))
    eventually(lambda: values(node, stack))
    refused(stack.delete, "ValidationError", 400)
    stack.call("cancel_update_stack")
    assert values(node, stack.wait("UPDATE_ROLLBACK_COMPLETE")) == {}


def test_a_stack_is_deleted_while_it_is_made(node: Node, stack: Stack) -> None:
    inner = upload(node, of(A=named(stack, "a"), Wait=WAITING))
    stack.send("create_stack", of(Nested=resource("CloudFormation::Stack", TemplateURL=inner)))
    eventually(lambda: values(node, stack))
    assert values(node, stack.delete()) == {}


def test_a_secret_parameter_is_shown_and_written_nowhere(node: Node, stack: Stack) -> None:
    secret, declared = "opensesame0451", {"Parameters": {"P": {"Type": "String", "NoEcho": True}}}
    function = {
        "InlineCode": "pass",
        "Handler": "index.h",
        "Runtime": "python3.11",
        "AutoPublishAlias": "live",
    }
    function = resource(
        "Serverless::Function", Environment={"Variables": {"WORD": ref("P")}}, **function
    )
    declared["Transform"] = ["AWS::LanguageExtensions", "AWS::Serverless-2016-10-31"]
    stack.create(of(A=named(stack, "a", ref("P")), F=function) | declared, values={"P": secret})
    quoting = resource("Lambda::Alias", FunctionName=ref("P"), FunctionVersion="1", Name="a")
    again = [{"ParameterKey": "P", "UsePreviousValue": True}]
    shown = [
        stack.describe(),
        stack.call("get_template"),
        client_of(node, "cloudtrail").lookup_events(),
    ]
    files = contents(node.data.parent)
    assert not [file for file in files if secret.encode() in files[file]]
    stack.update(of(B=quoting) | declared, "UPDATE_ROLLBACK_COMPLETE", Parameters=again)
    assert "****" in stack.failures()["B"] and secret not in str([shown, stack.events()])
    assert values(node, stack) == {"a": secret}


def test_a_stack_may_do_what_its_caller_or_its_role_may(node: Node, stack: Stack) -> None:
    may = lambda *actions: [{"PolicyName": "p", "PolicyDocument": allowing(*actions)}]
    identities = lambda *actions: showing(
        of(
            Role=role("cloudformation", Policies=may("ssm:*")),
            User=resource("IAM::User", Policies=may(*actions)),
            Key=resource("IAM::AccessKey", UserName=ref("User")),
        ),
        key=ref("Key"),
        secret=ref("Key.SecretAccessKey"),
        role=ref("Role.Arn"),
    )
    made = stack.create(identities("cloudformation:Describe*")).outputs()
    arn, template = made.pop("role"), of(A=stored("v"))
    client = node.client("cloudformation", **made)
    refused(lambda: Stack(node, client).create(template), "AccessDenied", 403)
    stack.update(identities("cloudformation:*"))
    denied = Stack(node, client).create(template, "ROLLBACK_COMPLETE").failures()["A"]
    assert "is not authorized to perform: ssm:" in denied
    refused(lambda: Stack(node, client).create(template, RoleARN=arn), "AccessDenied", 403)
    stack.update(identities("cloudformation:*", "iam:PassRole"))
    refused(lambda: Stack(node, client).create(template, RoleARN=arn + "x"), "ValidationError", 400)
    Stack(node, client).create(template, RoleARN=arn).update(of(A=stored("w"))).delete()


@pytest.mark.parametrize(
    "settings", [{}, {"TURNPIKE_CLUSTER_SECRET": "the secret of another cluster"}]
)
def test_a_stack_comes_back_from_a_backup(
    node: Node, stack: Stack, tmp_path: pathlib.Path, settings: dict
) -> None:
    stack.create(mock_api(1))
    assert node.command("cluster", "backup", tmp_path / "backup").returncode == 0
    with nodes(tmp_path, 1, lambda _: {"environment": settings}) as (other,):
        flags = ["--allow-different-secret"] if settings else []
        restored = other.command("cluster", "restore", tmp_path / "backup", *flags)
        assert restored.returncode == 0, restored.stderr
        stack.client = other.client("cloudformation")
        if settings:
            refused(stack.delete, "ValidationError", 400)
            stack.delete(DeletionMode="FORCE_DELETE_STACK")
        else:
            api = stack.update(mock_api(1, "two")).ids()["Api"]
            assert fetch(other.url(api, "prod", "/p0")).text == "two"


@pytest.mark.parametrize("version", [{"swagger": "2.0"}, {"openapi": "3.0.1"}])
def test_events_that_sam_merges_into_a_definition_stay_closed(
    node: Node, stack: Stack, version: dict
) -> None:
    asked = {"key": {"ApiKeyRequired": True}, "iam": {"Authorizer": "AWS_IAM"}}
    usual = {"RestApiId": ref("Api"), "Method": "get"}
    events = {
        name: {"Type": "Api", "Properties": usual | {"Path": f"/{name}", "Auth": auth}}
        for name, auth in asked.items()
    }
    body = version | {"info": {"title": "merged"}, "paths": {}}
    template = of(
        Api=resource("Serverless::Api", StageName="s", MergeDefinitions=True, DefinitionBody=body),
        F=resource(
            "Serverless::Function",
            InlineCode="pass",
            Handler="index.h",
            Runtime="python3.11",
            Events=events,
        ),
    )
    api = stack.create(template | {"Transform": "AWS::Serverless-2016-10-31"}).ids()["Api"]
    answers = [fetch(node.url(api, "s", f"/{name}")).json()["message"] for name in asked]
    assert answers == ["Forbidden", "Missing Authentication Token"]
