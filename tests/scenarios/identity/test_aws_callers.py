"""Callers whose accounts live at AWS. A node of another cluster stands in for AWS's STS."""

import functools
import os
import re
import subprocess
from collections.abc import Iterator

import pytest
from botocore.credentials import Credentials

from conftest import Node, nodes, refused
from identities import ACCOUNT, arn, credentials, role, statement, trust, user
from integrations import mock
from signatures import ROOT, serve_signed, sign, signed
from user_pools import Issuer, encoded

AT_AWS = "111122223333"
AUDIENCE = "turnpike.example.com"
ASSUME = "sts:AssumeRoleWithWebIdentity"
INVALID = ("InvalidIdentityToken", 400)


def asking(sts: str, accounts: str) -> dict:
    """The settings of a node that takes callers of these accounts."""
    environment = {
        "AWS_ENDPOINT_URL_STS": sts,
        "TURNPIKE_AWS_CALLER_ACCOUNT": accounts,
        "TURNPIKE_AWS_CALLER_AUDIENCE": AUDIENCE,
    }
    return {"environment": environment}


@pytest.fixture(scope="module")
def aws(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    place = {"environment": {"TURNPIKE_ACCOUNT": AT_AWS}}
    with nodes(tmp_path_factory.mktemp("aws"), 1, lambda _: place) as (node,):
        yield node


@pytest.fixture(scope="module")
def node(aws: Node, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    """A node whose role `guest` trusts the user `ann` at AWS, and may call APIs."""
    place = asking(aws.admin, f"444455556666,{AT_AWS}")
    with nodes(tmp_path_factory.mktemp("asking"), 1, lambda _: place) as (node,):
        ann = {
            "sts.amazonaws.com:sub": f"arn:aws:iam::{AT_AWS}:user/ann",
            "sts.amazonaws.com:account": AT_AWS,
        }
        trusted = trust({"Federated": "sts.amazonaws.com"}, ASSUME, Condition={"StringEquals": ann})
        with role(node.client("iam"), "guest", trusted, statement("execute-api:Invoke")):
            yield node


def presigned(
    sts: str, by: Credentials = ROOT, audience: str = AUDIENCE, action: str = "GetCallerIdentity"
) -> str:
    headers = {"x-k8s-aws-id": audience} if audience else {}
    url = f"{sts}/?Action={action}&Version=2011-06-15"
    return sign(url, by, headers=headers, service="sts", expires=60)[0]


def exchange(node: Node, token: str, name: str = "guest") -> dict:
    return node.client("sts").assume_role_with_web_identity(
        RoleArn=arn("role", name), RoleSessionName="visit", WebIdentityToken=token
    )


def assume(node: Node, url: str, name: str = "guest") -> dict:
    return exchange(node, f"k8s-aws-v1.{encoded(url.encode())}", name)


def test_a_user_at_aws_calls_an_api_by_a_role(aws: Node, node: Node) -> None:
    url = serve_signed(node, {"/pets": {"GET": (mock(), {})}})("/pets")
    with user(aws.client("iam"), "ann") as keys:
        temporary = credentials(aws.client("sts", **keys).get_session_token())
        environment = {
            "AWS_ACCESS_KEY_ID": temporary["key"],
            "AWS_SECRET_ACCESS_KEY": temporary["secret"],
            "AWS_SESSION_TOKEN": temporary["token"],
            "AWS_ENDPOINT_URL": aws.admin,
            "AWS_DEFAULT_REGION": "us-east-1",
        }
        command = f"aws eks get-token --cluster-name {AUDIENCE} --query status.token --output text"
        token = subprocess.check_output(command.split(), env=os.environ | environment, text=True)
        session = exchange(node, token)
    # The answer is kept: AWS would refuse the token by now.
    exchange(node, token)
    assert session["SubjectFromWebIdentityToken"] == f"arn:aws:iam::{AT_AWS}:user/ann"
    assert signed(url, Credentials(*credentials(session).values())).status == 200


def test_a_role_trusts_only_whom_it_names_as_federated(aws: Node, node: Node) -> None:
    refused(lambda: assume(node, presigned(aws.admin)), "AccessDenied", 403)
    with role(node.client("iam"), "local", trust({"AWS": [AT_AWS, ACCOUNT]}, ASSUME)):
        refused(lambda: assume(node, presigned(aws.admin), "local"), "AccessDenied", 403)


def test_what_proves_nothing(aws: Node, node: Node) -> None:
    good = presigned(aws.admin)
    with Issuer() as elsewhere:
        for bad in [
            "",
            presigned(aws.admin, audience="other.example.com"),
            presigned(aws.admin, audience=""),
            presigned(aws.admin, Credentials(ROOT.access_key, "wrong")),
            presigned(aws.admin, action="GetSessionToken"),
            presigned(aws.admin, action="GetCallerIdentity&More=1"),
            good + "&Action=GetCallerIdentity",
            presigned(elsewhere.url),
        ]:
            refused(functools.partial(assume, node, bad), *INVALID)
        assert elsewhere.asked == []
        elsewhere.shutdown()
    old = re.sub(r"X-Amz-Date=\d{4}", "X-Amz-Date=2020", good)
    refused(lambda: assume(node, old), "ExpiredTokenException", 400)


def test_only_accounts_in_the_settings_count(aws: Node, one: Node, tmp_path: os.PathLike) -> None:
    url = presigned(aws.admin)
    off = "This node does not accept AWS identities. To accept them, start it with --aws-caller-account."
    refused(lambda: assume(one, url), *INVALID, off)
    with nodes(tmp_path, 1, lambda _: asking(aws.admin, "444455556666")) as (other,):
        message = f"This node does not accept identities from the AWS account {AT_AWS}. See --aws-caller-account."
        refused(lambda: assume(other, url), *INVALID, message)


def test_nobody_is_let_in_while_sts_fails(tmp_path: os.PathLike) -> None:
    with Issuer() as server:
        sts = f"{server.url}/broken"
        with nodes(tmp_path, 1, lambda _: asking(sts, AT_AWS)) as (node,):
            url = presigned(sts)
            for _ in range(2):
                refused(lambda: assume(node, url), "IDPCommunicationError", 400)
            assert len(server.asked) == 2
            assert "X-Amz-Signature" not in node.tail()
        server.shutdown()
