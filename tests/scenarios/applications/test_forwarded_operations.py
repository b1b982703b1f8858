"""The tables of forwarded operations agree with botocore's models. No node is needed."""

import functools
import json
import os
import pathlib
import re
import textwrap
import tomllib

import botocore.session
import pytest

SOURCE = pathlib.Path(__file__).parents[3] / "src"
TABLES = tomllib.loads((SOURCE / "control/forwarding/operations.toml").read_text())
#: The services whose reads a node knows. Calls in a REST protocol are classified by their method.
MODELS = """acm-pca application-autoscaling athena autoscaling budgets cloudcontrol cloudwatch
    codebuild codecommit codedeploy codepipeline cognito-identity cognito-idp config dynamodb
    dynamodbstreams ec2 ecr ecs elasticache emr events firehose glue kinesis kms logs organizations
    rds redshift resourcegroupstaggingapi s3 secretsmanager servicediscovery ses sns sqs ssm
    stepfunctions swf textract timestream-query timestream-write transcribe"""
#: Operations that are named like reads, but issue credentials, tokens or tasks.
ISSUING = r"^Get\w*(Credentials|Token|SessionEndpoint|VerificationCode|ActivityTask)"
#: The services whose further actions the manual promises.
COMPLETE = """cognito-identity cognito-idp dynamodb ecr firehose kinesis kms s3 secretsmanager sns
    sqs ssm states"""
#: Inputs that ask for more than their operation, unless the operation exists to set them.
SENSITIVE = r"(\w+Pool)?[Tt]ags|ResourcePolicy|x-amz-(acl|tagging|(grant|bypass|object-lock)-.*)"
SETTERS = r"Tag\w+|AddTagsToStream|PutResourcePolicy|Put(Bucket|Object)(Acl|Retention)"


@functools.cache
def services():
    """The operations that can be forwarded, by the service's name in signatures."""
    session, found = botocore.session.get_session(), {}
    for model in map(session.get_service_model, MODELS.split()):
        table = TABLES.get(model.signing_name, {})
        names = set(table.get("forwarded", model.operation_names)) - set(table.get("kept", []))
        assert {*table.get("kept", []), *table.get("fall_back", [])} <= set(model.operation_names)
        found.setdefault(model.signing_name, {}).update(
            {it: model.operation_model(it) for it in names}
        )
    # The model lacks the upload form, whose fields stand for these headers.
    found["s3"]["PostObject"] = found["s3"]["PutObject"]
    return found


def inputs(shape, depth=0):
    """The names of a shape's members on the wire, down to a depth."""
    shape = getattr(shape, "member", shape)
    for name, member in getattr(shape, "members", {}).items():
        yield member.serialization.get("name", name)
        if depth:
            yield from inputs(member, depth - 1)


def test_the_reads_are_those_of_the_models():
    """TURNPIKE_WRITE_EXPECTED=1 proposes new reads by their names. Review each of them."""
    text = "# The forwarded operations that change nothing. test_forwarded_operations.py writes this file.\n"
    for service, operations in sorted(services().items()):
        names = [it for it in operations if re.match("(Admin|Batch)?(Describe|Get|List)", it)]
        listed = json.dumps(sorted(it for it in names if not re.search(ISSUING, it)))[1:-1]
        if service not in ("events", "s3"):
            text += f"\n{service} = [\n{textwrap.indent(textwrap.fill(listed, 95), '    ')},\n]\n"
    path = SOURCE / "control/forwarding/reads.toml"
    if os.environ.get("TURNPIKE_WRITE_EXPECTED"):
        path.write_text(text)
    assert path.read_text() == text


@pytest.mark.parametrize("service", TABLES)
def test_every_name_in_a_table_exists(service):
    table, operations = TABLES[service], services()[service]
    for field in ("actions", "concern_cluster", "data", "pass_roles", "versions"):
        assert set(table.get(field, [])) <= set(operations), field
    for rule in table.get("resources", []) + table.get("further", []):
        shapes = [set(inputs(operations[it].input_shape, 1)) for it in rule["operations"]]
        named = {*rule.get("inputs", []), *rule.get("unknown_with", [])}
        assert all(shape & named for shape in shapes) or not named, rule
        # SQS's query protocol has the first name. Only an emulator accepts the second for objects.
        assert named - {"Tag", "x-amz-grant-write"} <= set().union(*shapes), rule
    for rule in table.get("resources", []):
        for name in rule["operations"]:
            assert ("IndexName" in inputs(operations[name].input_shape)) == ("index" in rule), name


@pytest.mark.parametrize("service", COMPLETE.split())
def test_every_input_that_asks_for_more_has_a_rule(service):
    table = TABLES[service]
    for name, operation in services()[service].items():
        rules = [it for it in table["further"] if name in it["operations"]]
        sensitive = {it for it in inputs(operation.input_shape) if re.fullmatch(SENSITIVE, it)}
        if not re.fullmatch(SETTERS, name):
            assert sensitive <= {it for rule in rules for it in rule.get("inputs", [])}, name
        if any(re.search("(?i)(role|caller)arn$", it) for it in inputs(operation.input_shape, 5)):
            assert name in table["pass_roles"], name


def test_every_change_in_s3_has_its_route():
    table, own = TABLES["s3"], (SOURCE / "stacks/assets/s3/operations.rs").read_text()
    for name, operation in services()["s3"].items():
        method, shape = operation.http["method"], operation.input_shape
        path, _, query = re.sub(r"\{.*?\}", "{}", operation.http["requestUri"]).partition("?")
        required = [shape.members[it].serialization for it in shape.required_members]
        names = [it["name"] for it in required if it.get("location") == "querystring"]
        names += [it.split("=")[0] for it in query.split("&") if it]
        path += "?" + "&".join(sorted(names))
        if (
            names
            and f'{method} "{path}"' not in own
            and (method != "GET" or name in table["actions"])
        ):
            assert table["routes"][f"{method} {path}"] in (name, name.removesuffix("Configuration"))
        if "VersionId" in shape.members and name in table["actions"]:
            assert table["actions"][name] in table["versions"], name
