"""Lambda's management operations: what they answer, what they refuse, and that clients agree with
both."""

import base64
import gzip
import hashlib
import io
import json
import pathlib
import re
import stat
import time
import zipfile

import botocore
import pytest

from conftest import AS_AT_AWS, Node, fetch, plain, refused
from functions import ECHO, PYTHON, ROLE, call, make, package, permit, publish

NODE_ENVIRONMENT = AS_AT_AWS


@pytest.fixture(scope="module")
def client(node):
    return node.client("lambda")


def arn_of(name):
    return f"arn:aws:lambda:us-east-1:000000000000:function:{name}"


def test_a_function_is_made_shown_changed_and_deleted(client):
    code = package(ECHO)
    made = plain(
        make(
            client,
            "life",
            ECHO,
            Description="first",
            Timeout=5,
            MemorySize=256,
            Tags={"team": "a"},
            Environment={"Variables": {"COLOUR": "red"}},
        )
    )
    sha256 = base64.b64encode(hashlib.sha256(code).digest()).decode()
    revision, modified = made.pop("RevisionId"), made.pop("LastModified")
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}\+0000", modified)
    runtime = made.pop("RuntimeVersionConfig")["RuntimeVersionArn"]
    assert re.fullmatch("arn:aws:lambda:us-east-1::runtime:[0-9a-f]{64}", runtime)
    assert made == {
        "FunctionName": "life",
        "FunctionArn": "arn:aws:lambda:us-east-1:000000000000:function:life",
        "Runtime": PYTHON,
        "Role": ROLE,
        "Handler": "app.handler",
        "CodeSize": len(code),
        "Description": "first",
        "Timeout": 5,
        "MemorySize": 256,
        "CodeSha256": sha256,
        "Version": "$LATEST",
        "Environment": {"Variables": {"COLOUR": "red"}},
        "TracingConfig": {"Mode": "PassThrough"},
        "State": "Pending",
        "StateReason": "The function is being created.",
        "StateReasonCode": "Creating",
        "PackageType": "Zip",
        "Architectures": ["x86_64"],
        "EphemeralStorage": {"Size": 512},
        "SnapStart": {"ApplyOn": "None", "OptimizationStatus": "Off"},
        "LoggingConfig": {"LogFormat": "Text", "LogGroup": "/aws/lambda/life"},
    }
    found = client.get_function(FunctionName="arn:aws:lambda:us-east-1:000000000000:function:life")
    assert found["Tags"] == {"team": "a"} and found["Configuration"]["RevisionId"] != revision
    assert [found["Configuration"][it] for it in ("State", "LastUpdateStatus")] == [
        "Active",
        "Successful",
    ]
    assert fetch(found["Code"]["Location"]).body == code
    assert fetch(found["Code"]["Location"].replace("life", "other")).status == 403
    refused(
        lambda: make(client, "life", ECHO),
        "ResourceConflictException",
        409,
        "Function already exist: life",
    )

    changed = client.update_function_configuration(
        FunctionName="life",
        Timeout=7,
        Environment={"Variables": {"COLOUR": "blue", "SIZE": "1"}},
        RevisionId=revision,
    )
    assert (
        changed["Timeout"],
        changed["MemorySize"],
        changed["Environment"]["Variables"]["COLOUR"],
        changed["LastUpdateStatus"],
    ) == (7, 256, "blue", "InProgress")
    refused(
        lambda: client.update_function_configuration(
            FunctionName="life", Timeout=8, RevisionId=revision
        ),
        "PreconditionFailedException",
        412,
    )
    cleared = client.update_function_configuration(
        FunctionName="life", Environment={"Variables": {}}
    )
    assert "Environment" not in cleared
    other = {"app.py": "def handler(event, context):\n    return 'other'\n"}
    tried = client.update_function_code(FunctionName="life", ZipFile=package(other), DryRun=True)
    assert tried["CodeSha256"] != sha256
    assert client.get_function_configuration(FunctionName="life")["CodeSha256"] == sha256
    assert call(client, "life", 1).json() == 1
    client.update_function_code(FunctionName="life", ZipFile=package(other))
    assert call(client, "life", 1).json() == "other"

    client.delete_function(FunctionName="life")
    refused(
        lambda: client.get_function(FunctionName="life"),
        "ResourceNotFoundException",
        404,
        "Function not found: arn:aws:lambda:us-east-1:000000000000:function:life",
    )
    refused(lambda: call(client, "life"), "ResourceNotFoundException", 404)


def test_what_may_not_be_is_refused_in_awss_words(node):
    good = dict(
        FunctionName="refused",
        Runtime=PYTHON,
        Handler="a.b",
        Role=ROLE,
        Code={"ZipFile": package(ECHO)},
    )
    # What botocore would refuse by itself reaches the node only without its checks.
    client = node.client("lambda", parameter_validation=False)
    for change, code, message in [
        (
            {"Role": "admin"},
            "ValidationException",
            "1 validation error detected: Value 'admin' at 'role' failed to satisfy constraint: Member must satisfy regular expression pattern: arn:(aws[a-zA-Z-]*)?:iam::\\d{12}:role/?[a-zA-Z_0-9+=,.@\\-_/]+",
        ),
        (
            {"Timeout": 1801},
            "ValidationException",
            "1 validation error detected: Value '1801' at 'timeout' failed to satisfy constraint: Member must have value less than or equal to 1800",
        ),
        ({"Timeout": 0, "MemorySize": 64}, "ValidationException", None),
        ({"Runtime": "cobol85"}, "InvalidParameterValueException", None),
        (
            {"Runtime": "python3.7"},
            "InvalidParameterValueException",
            "The runtime parameter of python3.7 is no longer supported for creating or updating AWS Lambda functions. We recommend you use a supported runtime while creating or updating functions.",
        ),
        ({"Runtime": None}, "InvalidParameterValueException", None),
        ({"Handler": "a b"}, "ValidationException", None),
        ({"FunctionName": "a/b"}, "ValidationException", None),
        ({"FunctionName": "x" * 65}, "InvalidParameterValueException", None),
        (
            {"Code": {}},
            "InvalidParameterValueException",
            "Please provide a source for function code.",
        ),
        (
            {"Code": {"ZipFile": b"no archive"}},
            "InvalidParameterValueException",
            "Could not unzip uploaded file. Please check your file, then try to upload again.",
        ),
        ({"Code": {"S3Bucket": "absent", "S3Key": "k"}}, "InvalidParameterValueException", None),
        (
            {"Environment": {"Variables": {"AWS_REGION": "x"}}},
            "InvalidParameterValueException",
            None,
        ),
        ({"Environment": {"Variables": {"A-B": "secret-text"}}}, "ValidationException", None),
        (
            {"Environment": {"Variables": {"LONG": "x" * 5000}}},
            "InvalidParameterValueException",
            None,
        ),
        (
            {"Layers": ["arn:aws:lambda:us-east-1:123456789012:layer:l:1"]},
            "InvalidParameterValueException",
            None,
        ),
        (
            {"VpcConfig": {"SubnetIds": ["subnet-1"] * 17, "SecurityGroupIds": ["sg-1"]}},
            "ValidationException",
            None,
        ),
        ({"Architectures": ["sparc"]}, "ValidationException", None),
        ({"Tags": {"aws:x": "1"}}, "InvalidParameterValueException", None),
    ]:
        call_it = lambda: client.create_function(
            **{k: v for k, v in {**good, **change}.items() if v is not None}
        )
        refused(call_it, code, 400, message)
    refused(lambda: client.get_function(FunctionName="refused"), "ResourceNotFoundException", 404)
    refused(lambda: client.list_functions(MaxItems=0), "ValidationException", 400)
    refused(lambda: client.list_code_signing_configs(), "UnknownOperationException", 404)


def bomb(size, names=("a",)):
    buffer = io.BytesIO()
    with zipfile.ZipFile(buffer, "w", zipfile.ZIP_DEFLATED) as archive:
        for name in names:
            with archive.open(name, "w", force_zip64=True) as entry:
                for _ in range(size >> 20):
                    entry.write(bytes(1 << 20))
    return buffer.getvalue()


def test_packages_that_mean_harm_are_refused_and_leave_nothing(client, node):
    create = lambda code: client.create_function(
        FunctionName="harm", Runtime=PYTHON, Handler="a.b", Role=ROLE, Code={"ZipFile": code}
    )
    for code in [
        package({"../../escaped.py": "x"}),
        package({"/tmp/escaped.py": "x"}),
        package({"a/../../escaped.py": "x"}),
        package({"a": ("/tmp", stat.S_IFLNK), "a/escaped.py": "x"}),
        package({"a": "x", "a/b": "x"}),
        package({"a/b/c": "x", "./a/b": "x"}),
        package({"x" * 256: "x"}),
        package({"d/" * 500 + "f": "x"}),
        package({f"{number}/" + "d/" * 98 + "f": "x" for number in range(1001)}),
        package({}),
        bomb(260 << 20),
        package(ECHO)[:-30],
    ]:
        refused(lambda: create(code), "InvalidParameterValueException", 400)
    refused(lambda: client.get_function(FunctionName="harm"), "ResourceNotFoundException", 404)
    assert not list(node.data.rglob("*escaped*")) and not list(
        (node.data / "functions" / "code").glob("*.part")
    )


def test_versions_and_aliases_share_calls(client):
    first = {
        "app.py": "def handler(event, context):\n    return [context.function_version, context.invoked_function_arn]\n"
    }
    made = make(client, "versions", first, Publish=True)
    assert made["Version"] == "1"
    # Nothing has changed since: no new version.
    assert client.publish_version(FunctionName="versions")["Version"] == "1"
    second = client.update_function_code(
        FunctionName="versions",
        ZipFile=package({"app.py": first["app.py"] + "# second\n"}),
        Publish=True,
    )
    arn = "arn:aws:lambda:us-east-1:000000000000:function:versions"
    assert (second["Version"], second["FunctionArn"]) == ("2", arn + ":2")
    refused(
        lambda: client.publish_version(FunctionName="versions", CodeSha256="x"),
        "InvalidParameterValueException",
        400,
    )
    listed = client.list_versions_by_function(FunctionName="versions")["Versions"]
    assert [version["Version"] for version in listed] == ["$LATEST", "1", "2"]
    pages = client.get_paginator("list_versions_by_function").paginate(
        FunctionName="versions", PaginationConfig={"PageSize": 1}
    )
    assert [version["Version"] for page in pages for version in page["Versions"]] == [
        "$LATEST",
        "1",
        "2",
    ]
    assert len(client.list_functions(FunctionVersion="ALL")["Functions"]) >= 3

    alias = plain(
        client.create_alias(
            FunctionName="versions", Name="live", FunctionVersion="1", Description="d"
        )
    )
    revision = alias.pop("RevisionId")
    assert alias == {
        "AliasArn": arn + ":live",
        "Name": "live",
        "FunctionVersion": "1",
        "Description": "d",
    }
    assert call(client, "versions:live").json() == ["1", arn + ":live"]
    assert call(client, "versions", Qualifier="2").json() == ["2", arn + ":2"]
    assert call(client, "versions").json() == ["$LATEST", arn]
    assert (
        client.get_function_configuration(FunctionName="versions", Qualifier="live")["Version"]
        == "1"
    )
    client.update_alias(
        FunctionName="versions",
        Name="live",
        RoutingConfig={"AdditionalVersionWeights": {"2": 0.5}},
        RevisionId=revision,
    )
    ran = [call(client, "versions:live") for _ in range(60)]
    assert {answer.version for answer in ran} == {"1", "2"}
    assert all(answer.json()[0] == answer.version for answer in ran)
    refused(
        lambda: client.update_alias(FunctionName="versions", Name="live", RevisionId=revision),
        "PreconditionFailedException",
        412,
    )
    for change in [
        {"FunctionVersion": "9"},
        {"FunctionVersion": "$LATEST", "RoutingConfig": {"AdditionalVersionWeights": {"1": 0.1}}},
    ]:
        with pytest.raises(botocore.exceptions.ClientError):
            client.update_alias(FunctionName="versions", Name="live", **change)
    refused(
        lambda: client.create_alias(FunctionName="versions", Name="live", FunctionVersion="1"),
        "ResourceConflictException",
        409,
    )
    refused(
        lambda: client.create_alias(FunctionName="versions", Name="12", FunctionVersion="1"),
        "ValidationException",
        400,
    )
    refused(
        lambda: client.delete_function(FunctionName="versions", Qualifier="2"),
        "ResourceConflictException",
        409,
    )
    client.update_alias(
        FunctionName="versions", Name="live", RoutingConfig={"AdditionalVersionWeights": {}}
    )
    client.delete_function(FunctionName="versions", Qualifier="2")
    refused(lambda: call(client, "versions:2"), "ResourceNotFoundException", 404)
    assert [
        item["Name"]
        for item in client.list_aliases(FunctionName="versions", FunctionVersion="1")["Aliases"]
    ] == ["live"]
    client.delete_alias(FunctionName="versions", Name="live")
    refused(
        lambda: client.get_alias(FunctionName="versions", Name="live"),
        "ResourceNotFoundException",
        404,
        f"Cannot find alias arn: {arn}:live",
    )
    client.delete_function(FunctionName="versions")


def test_permissions_are_statements_of_a_policy(client):
    make(client, "allowed", ECHO, Publish=True)
    arn = "arn:aws:lambda:us-east-1:000000000000:function:allowed"
    refused(
        lambda: client.get_policy(FunctionName="allowed"),
        "ResourceNotFoundException",
        404,
        "The resource you requested does not exist.",
    )
    api = "arn:aws:execute-api:us-east-1:000000000000:abc/*/GET/pets"
    added = client.add_permission(
        FunctionName="allowed",
        StatementId="api",
        Action="lambda:InvokeFunction",
        Principal="apigateway.amazonaws.com",
        SourceArn=api,
        SourceAccount="000000000000",
    )
    statement = {
        "Sid": "api",
        "Effect": "Allow",
        "Principal": {"Service": "apigateway.amazonaws.com"},
        "Action": "lambda:InvokeFunction",
        "Resource": arn,
        "Condition": {
            "StringEquals": {"AWS:SourceAccount": "000000000000"},
            "ArnLike": {"AWS:SourceArn": api},
        },
    }
    assert json.loads(added["Statement"]) == statement
    client.add_permission(
        FunctionName="allowed", StatementId="all", Action="lambda:*", Principal="123456789012"
    )
    policy = client.get_policy(FunctionName="allowed")
    document = json.loads(policy["Policy"])
    assert (document["Version"], document["Id"], document["Statement"][0]) == (
        "2012-10-17",
        "default",
        statement,
    )
    assert document["Statement"][1]["Principal"] == {"AWS": "arn:aws:iam::123456789012:root"}
    client.add_permission(
        FunctionName="allowed",
        Qualifier="1",
        StatementId="api",
        Action="lambda:InvokeFunction",
        Principal="*",
    )
    assert (
        json.loads(client.get_policy(FunctionName="allowed", Qualifier="1")["Policy"])["Statement"][
            0
        ]["Resource"]
        == arn + ":1"
    )
    add = lambda **change: client.add_permission(
        **{
            **dict(
                FunctionName="allowed",
                StatementId="new",
                Action="lambda:InvokeFunction",
                Principal="s3.amazonaws.com",
            ),
            **change,
        }
    )
    refused(lambda: add(StatementId="api"), "ResourceConflictException", 409)
    for principal in ("nobody", "shop.example.com", "s3.amazonaws.com.example.com"):
        refused(lambda: add(Principal=principal), "InvalidParameterValueException", 400)
    refused(lambda: add(Action="s3:GetObject"), "ValidationException", 400)
    refused(lambda: add(Qualifier="$LATEST"), "InvalidParameterValueException", 400)
    refused(lambda: add(Qualifier="7"), "ResourceNotFoundException", 404)
    refused(lambda: add(RevisionId="old"), "PreconditionFailedException", 412)
    client.remove_permission(
        FunctionName="allowed", StatementId="api", RevisionId=policy["RevisionId"]
    )
    refused(
        lambda: client.remove_permission(FunctionName="allowed", StatementId="api"),
        "ResourceNotFoundException",
        404,
    )
    client.remove_permission(FunctionName="allowed", StatementId="all")
    refused(lambda: client.get_policy(FunctionName="allowed"), "ResourceNotFoundException", 404)
    invoke_url = {"Action": "lambda:InvokeFunctionUrl"}
    for words, condition in [
        ({"InvokedViaFunctionUrl": True}, {"Bool": {"lambda:InvokedViaFunctionUrl": "true"}}),
        ({"InvokedViaFunctionUrl": False}, None),
        ({"EventSourceToken": "t"}, {"StringEquals": {"lambda:EventSourceToken": "t"}}),
        (
            {"FunctionUrlAuthType": "NONE", **invoke_url},
            {"StringEquals": {"lambda:FunctionUrlAuthType": "NONE"}},
        ),
    ]:
        shown = json.loads(add(**words)["Statement"])
        assert shown.get("Condition") == condition, words
        client.remove_permission(FunctionName="allowed", StatementId="new")
    refused(
        lambda: add(FunctionUrlAuthType="NONE"),
        "InvalidParameterValueException",
        400,
        "FunctionUrlAuthType is only supported for lambda:InvokeFunctionUrl action",
    )
    refused(lambda: add(FunctionUrlAuthType="ANY", **invoke_url), "ValidationException", 400)
    for number in range(200):
        try:
            add(StatementId=f"s{number}", SourceArn=api)
        except client.exceptions.PolicyLengthExceededException:
            break
    else:
        pytest.fail("a policy may be as long as it likes")


def test_tags_concurrency_and_settings(client):
    made = make(client, "settings", ECHO)
    arn = made["FunctionArn"]
    client.tag_resource(Resource=arn, Tags={"a": "1", "b": "2"})
    client.untag_resource(Resource=arn, TagKeys=["a"])
    assert client.list_tags(Resource=arn)["Tags"] == {"b": "2"}
    assert plain(client.get_function_concurrency(FunctionName="settings")) == {}
    client.put_function_concurrency(FunctionName="settings", ReservedConcurrentExecutions=3)
    assert client.get_function(FunctionName="settings")["Concurrency"] == {
        "ReservedConcurrentExecutions": 3
    }
    assert (
        client.get_function_concurrency(FunctionName="settings")["ReservedConcurrentExecutions"]
        == 3
    )
    client.delete_function_concurrency(FunctionName="settings")
    assert "Concurrency" not in client.get_function(FunctionName="settings")
    assert (
        plain(client.get_function_code_signing_config(FunctionName="settings")).get(
            "CodeSigningConfigArn", ""
        )
        == ""
    )
    assert (
        client.get_runtime_management_config(FunctionName="settings")["UpdateRuntimeOn"] == "Auto"
    )
    client.put_runtime_management_config(FunctionName="settings", UpdateRuntimeOn="FunctionUpdate")
    assert (
        client.get_runtime_management_config(FunctionName="settings")["UpdateRuntimeOn"]
        == "FunctionUpdate"
    )
    pinned = "arn:aws:lambda:us-east-1::runtime:" + "a" * 64
    client.put_runtime_management_config(
        FunctionName="settings", UpdateRuntimeOn="Manual", RuntimeVersionArn=pinned
    )
    assert (
        client.get_runtime_management_config(FunctionName="settings")["RuntimeVersionArn"] == pinned
    )
    before = client.get_account_settings()["AccountUsage"]["TotalCodeSize"]
    client.publish_version(FunctionName="settings")
    publish(client, "settings", ECHO)
    account = client.get_account_settings()
    assert account["AccountUsage"]["TotalCodeSize"] == before + 2 * made["CodeSize"]
    assert (
        account["AccountLimit"]["CodeSizeUnzipped"] == 262144000
        and account["AccountUsage"]["FunctionCount"] >= 1
    )


def test_a_version_is_published_after_every_change(client):
    make(client, "published", ECHO)
    for updates, description, expected in [
        ([], "own", "1"),
        ([], "another", "1"),
        ([{"Timeout": 3}], "", "1"),
        ([{"Description": "new"}], "", "2"),
        ([{"Timeout": 4}, {"Timeout": 3}], "", "3"),
    ]:
        for update in updates:
            client.update_function_configuration(FunctionName="published", **update)
        client.tag_resource(Resource=arn_of("published"), Tags={"next": expected})
        version = client.publish_version(FunctionName="published", Description=description)
        assert version["Version"] == expected, updates


def test_revisions_cover_tags_versions_and_permissions_and_keep_processes(client):
    make(client, "revised", {"app.py": "import os\nhandler = lambda *_: os.getpid()\n"})
    process, name = call(client, "revised").json(), {"FunctionName": "revised"}
    own = lambda **more: client.get_function_configuration(**name, **more)["RevisionId"]
    seen = [own()]
    client.tag_resource(Resource=arn_of("revised"), Tags={"a": "b"})
    seen.append(own())
    client.publish_version(**name, RevisionId=seen[-1])
    assert len({*seen, own()}) == 3
    client.create_alias(**name, Name="live", FunctionVersion="1")
    statement = {**name, "Action": "lambda:InvokeFunction", "Principal": "000000000000"}
    for more, current in [
        ({}, own),
        ({"Qualifier": "1"}, lambda: own(Qualifier="1")),
        ({"Qualifier": "live"}, lambda: client.get_alias(**name, Name="live")["RevisionId"]),
    ]:
        first = current()
        add = lambda sid: client.add_permission(
            **statement, **more, StatementId=sid, RevisionId=first
        )
        add("first")
        refused(lambda: add("second"), "PreconditionFailedException", 412)
        second = client.get_policy(**name, **more)["RevisionId"]
        assert current() == second
        client.remove_permission(**name, **more, StatementId="first", RevisionId=second)
        assert current() not in (first, second)
    assert call(client, "revised").json() == process


def test_defaults_and_empty_values_are_shown_as_at_aws(client):
    make(client, "shown", ECHO, Environment={"Variables": {}}, LoggingConfig={"LogFormat": "JSON"})
    found = client.get_function_configuration(FunctionName="shown")
    assert found["Environment"] == {"Variables": {}}
    assert found["LoggingConfig"] == {
        "LogFormat": "JSON",
        "ApplicationLogLevel": "INFO",
        "SystemLogLevel": "INFO",
        "LogGroup": "/aws/lambda/shown",
    }
    assert client.list_function_url_configs(FunctionName="shown")["FunctionUrlConfigs"] == []
    assert client.list_functions(MasterRegion="us-east-1", FunctionVersion="ALL")["Functions"] == []


def test_errors_name_what_is_missing_or_not_allowed(client):
    make(client, "errors", ECHO, Publish=True)
    layer = publish(client, "errors", ECHO).rpartition(":")[0]
    elsewhere = layer.replace("us-east-1", "eu-west-3")
    own, gone, mapping = (
        arn_of("errors"),
        arn_of("gone"),
        "arn:aws:lambda:us-east-1:000000000000:event-source-mapping:11111111-1111-4111-8111-111111111111",
    )
    on = lambda name, **more: {"FunctionName": name, **more}
    code = {"ZipFile": package(ECHO)}
    new = on("new", Role=ROLE, Runtime=PYTHON, Handler="a.b", Code=code)
    unsupported = "Turnpike does not support "
    referenced = {"S3Bucket": "code", "S3Key": "key", "S3ObjectStorageMode": "REFERENCE"}
    for operation, words, status, start in [
        ("get_function", on("gone:$LATEST"), 404, f"Function not found: {gone}:$LATEST"),
        ("invoke", on("gone"), 404, f"Function not found: {gone}:$LATEST"),
        ("get_function", on("x" * 65), 404, f"Function not found: {arn_of('x' * 65)}"),
        ("get_policy", on("gone"), 404, "The resource you requested does not exist."),
        (
            "get_function_url_config",
            on("errors"),
            404,
            "The resource you requested does not exist.",
        ),
        ("remove_permission", on("errors", StatementId="a"), 404, "No policy is associated"),
        (
            "remove_permission",
            on("errors:a", StatementId="a"),
            404,
            f"Cannot find alias arn: {own}:a",
        ),
        ("update_alias", on("errors", Name="a"), 404, f"Alias not found: {own}:a"),
        ("list_tags", {"Resource": mapping}, 404, f"Event source mapping not found: {mapping}"),
        ("get_layer_version", {"LayerName": elsewhere, "VersionNumber": 1}, 404, "The resource"),
        (
            "get_layer_version_policy",
            {"LayerName": layer, "VersionNumber": 2},
            404,
            f"Layer version {layer}:2 does not exist.",
        ),
        (
            "put_function_event_invoke_config",
            on("gone", MaximumRetryAttempts=0),
            404,
            "The function doesn't exist.",
        ),
        ("put_function_event_invoke_config", on("errors"), 400, "You must specify at least one"),
        (
            "put_function_concurrency",
            on(f"{own}:$LATEST", ReservedConcurrentExecutions=0),
            400,
            "This operation is permitted on Lambda functions only.",
        ),
        ("delete_function_concurrency", on("errors:1"), 400, "This operation is permitted"),
        (
            "update_function_configuration",
            on("errors:1", Timeout=9),
            400,
            "Current operation does not",
        ),
        ("update_function_code", on("errors:1", **code), 400, "Current operation does not"),
        (
            "update_function_configuration",
            on("errors", Layers=[f"{elsewhere}:1"]),
            400,
            "Layers are not in the same region",
        ),
        (
            "update_function_configuration",
            on("errors", Runtime="nodejs14.x"),
            400,
            "The runtime parameter",
        ),
        ("list_tags", {"Resource": f"{own}:1"}, 400, "Tags on function aliases and versions"),
        ("tag_resource", {"Resource": own, "Tags": {}}, 400, "An error occurred"),
        (
            "untag_resource",
            {"Resource": own, "TagKeys": []},
            400,
            "1 validation error detected: Value null at 'tagKeys'",
        ),
        (
            "create_function",
            new | {"FunctionName": "123456789012:function:new"},
            403,
            "Functions can be created only",
        ),
        (
            "create_function",
            new | {"DurableConfig": {"ExecutionTimeout": 60}},
            400,
            unsupported + "DurableConfig",
        ),
        (
            "create_function",
            new | {"Code": code | {"SourceKMSKeyArn": "arn:aws:kms:us-east-1:000000000000:key/k"}},
            400,
            unsupported + "Code.SourceKMSKeyArn",
        ),
        (
            "update_function_configuration",
            on("errors", DurableConfig={"ExecutionTimeout": 60}),
            400,
            unsupported + "DurableConfig",
        ),
        (
            "publish_version",
            on("errors", PublishTo="LATEST_PUBLISHED"),
            400,
            unsupported + "PublishTo",
        ),
        *(
            ("create_function", new | {name: value}, 400, unsupported + name)
            for name, value in [
                (
                    "CapacityProviderConfig",
                    {
                        "LambdaManagedInstancesCapacityProviderConfig": {
                            "CapacityProviderArn": own.replace("function", "capacity-provider")
                        }
                    },
                ),
                ("AcceleratorConfig", {"AcceleratorMemorySize": 3}),
                (
                    "RuntimeConfig",
                    {"RuntimeArn": own.replace("function:", "runtime/"), "RuntimeAlias": "a"},
                ),
            ]
        ),
        ("create_function", new | {"Code": referenced}, 400, unsupported + "this value of Code.S3"),
        ("update_function_code", on("errors", **referenced), 400, unsupported + "this value of S3"),
        (
            "publish_layer_version",
            {"LayerName": "errors", "Content": referenced},
            400,
            unsupported + "this value of Content.S3",
        ),
        ("invoke", on("errors", DurableExecutionName="a"), 400, unsupported + "durable executions"),
    ]:
        with pytest.raises(botocore.exceptions.ClientError) as caught:
            getattr(client, operation)(**words)
        response = caught.value.response
        assert response["Error"]["Message"].startswith(start), (operation, response)
        assert response["ResponseMetadata"]["HTTPStatusCode"] == status, (operation, response)
    client.delete_layer_version(LayerName=elsewhere, VersionNumber=1)
    assert client.get_layer_version(LayerName=layer, VersionNumber=1)["Version"] == 1


def test_recursive_loops_are_stopped_unless_they_are_allowed(node, client):
    source = {"app.py": "import os\nhandler = lambda *_: os.environ['_X_AMZN_TRACE_ID']\n"}
    for name in ("ping", "pong"):
        make(client, name, source)
    # Passes each function's trace header on to the next call, as an SDK inside the function does.
    chained, trace = node.client("lambda"), ["Root=1-5f0c0ffe-0123456789abcdef01234567"]
    add = lambda params, **_: params["headers"].update({"X-Amzn-Trace-Id": trace[-1]})
    chained.meta.events.register("before-call.lambda.Invoke", add)
    for name in ["ping", "pong"] * 16:
        trace.append(call(chained, name).json())
    assert client.get_function_recursion_config(FunctionName="ping")["RecursiveLoop"] == "Terminate"
    for kind in ("RequestResponse", "Event"):
        refused(
            lambda: call(chained, "ping", InvocationType=kind), "RecursiveInvocationException", 400
        )
    assert call(client, "ping").error is None
    dropped = node.client("cloudwatch").get_metric_statistics(
        Namespace="AWS/Lambda",
        MetricName="RecursiveInvocationsDropped",
        Dimensions=[{"Name": "FunctionName", "Value": "ping"}],
        StartTime=time.time() - 3600,
        EndTime=time.time() + 3600,
        Period=60,
        Statistics=["Sum"],
    )
    assert sum(it["Sum"] for it in dropped["Datapoints"]) == 2
    # The caller of an API can't forge the counts of the function, or of those that it invokes.
    apis = node.client("apigatewayv2")
    api = apis.create_api(Name="ping", ProtocolType="HTTP", Target=arn_of("ping"))["ApiId"]
    permit(node, "ping", f"{api}/*")
    for forged in (trace[-1], trace[-1].lower().replace("root", "Root")):
        answer = fetch(node.url(api, "$default", "/"), headers={"X-Amzn-Trace-Id": forged})
        assert answer.status == 200 and trace[0] in answer.text and ":16" not in answer.text
    client.put_function_recursion_config(FunctionName="ping", RecursiveLoop="Allow")
    assert client.get_function_recursion_config(FunctionName="ping")["RecursiveLoop"] == "Allow"
    assert call(chained, "ping").error is None


def test_lists_of_functions_are_paged(client):
    for number in range(3):
        make(client, f"paged-{number}", ECHO)
    pages = client.get_paginator("list_functions").paginate(PaginationConfig={"PageSize": 2})
    names = [function["FunctionName"] for page in pages for function in page["Functions"]]
    assert names == sorted(names) and {f"paged-{number}" for number in range(3)} <= set(names)
    assert all("State" not in function for function in client.list_functions()["Functions"])


def test_a_page_that_ends_at_a_prefix_of_the_next_name_skips_nothing(client):
    expected = ["prefix1", "prefix1-a", "prefix10", "prefix1_a"]
    for name in expected:
        make(client, name, ECHO)
    pages = client.get_paginator("list_functions").paginate(PaginationConfig={"PageSize": 1})
    names = [function["FunctionName"] for page in pages for function in page["Functions"]]
    assert [name for name in names if name in expected] == expected


def test_packages_are_kept_as_long_as_a_version_uses_them(client, node):
    blobs = lambda: {path.name for path in node.data.rglob("blob-*")}
    code = package({"app.py": "# only here\n" + ECHO["app.py"]})
    for name in ("one", "two"):
        client.create_function(
            FunctionName=name,
            Runtime=PYTHON,
            Handler="app.handler",
            Role=ROLE,
            Code={"ZipFile": code},
        )
    client.delete_function(FunctionName="one")
    assert call(client, "two", 1).json() == 1
    assert "blob-" + hashlib.sha256(code).hexdigest() in blobs()
    client.update_function_code(FunctionName="two", ZipFile=package(ECHO))
    # Gone and used again, before its bytes are.
    client.create_function(
        FunctionName="one", Runtime=PYTHON, Handler="app.handler", Role=ROLE, Code={"ZipFile": code}
    )
    assert call(client, "one", 2).json() == 2


def test_without_the_flag_lambda_says_how_to_turn_it_on(one):
    with pytest.raises(botocore.exceptions.ClientError, match="--functions") as caught:
        one.client("lambda").list_functions()
    assert caught.value.response["Error"]["Code"] == "UnknownOperationException"


def test_two_nodes_do_not_share_a_directory(node, tmp_path):
    other = Node(
        tmp_path, 2, environment={"TURNPIKE_FUNCTIONS": str(node.data / "functions")}
    ).start()
    assert other.process.wait(60) == 1
    assert (
        "can't set up functions in" in other.tail()
        and "another node is using this directory" in other.tail()
    )
    assert "panicked" not in other.tail()


def test_only_who_signs_for_lambda_may_call(node):
    refused(
        lambda: node.client("lambda", secret="wrong").list_functions(),
        "InvalidSignatureException",
        403,
    )
    refused(
        lambda: node.client("lambda", key="AKIAUNKNOWNUNKNOWN00").list_functions(),
        "UnrecognizedClientException",
        403,
    )
    refused(
        lambda: node.client("lambda", signature="apigateway").list_functions(),
        "InvalidSignatureException",
        403,
    )
    assert fetch(f"{node.admin}/2015-03-31/functions/").status == 403


def test_every_operation_that_is_served_is_botocores():
    source = pathlib.Path(__file__).parents[3] / "src/lambda/service/lambda/operations.rs"
    ours = set(re.findall(r'^    (\w+): \w+ (\w+) "([^"]+)"', source.read_text(), re.MULTILINE))
    folder = pathlib.Path(botocore.__file__).parent / "data" / "lambda" / "2015-03-31"
    model = json.loads(gzip.decompress((folder / "service-2.json.gz").read_bytes()))
    theirs = {
        (
            name,
            operation["http"]["method"],
            re.sub(r"\{\w+\}", "{}", operation["http"]["requestUri"]).rstrip("/"),
        )
        for name, operation in model["operations"].items()
    }
    assert ours and ours <= theirs, ours - theirs
