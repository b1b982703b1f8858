"""Users, roles and policies for the scenarios."""

import contextlib
import json

ACCOUNT = "000000000000"
TRUST = {"AWS": f"arn:aws:iam::{ACCOUNT}:root"}


def arn(kind, name):
    """The ARN of a user, group, role or managed policy."""
    return f"arn:aws:iam::{ACCOUNT}:{kind}/{name}"


def statement(actions, resource="*", effect="Allow", **more):
    return {"Effect": effect, "Action": actions, "Resource": resource, **more}


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": list(statements)})


def trust(principal, *actions, **more):
    """The trust policy of a role that this principal may assume."""
    allowed = {
        "Effect": "Allow",
        "Principal": principal,
        "Action": list(actions) or "sts:AssumeRole",
        **more,
    }
    return json.dumps({"Version": "2012-10-17", "Statement": [allowed]})


def credentials(answer):
    """What `Node.client` takes: of a new access key, or of temporary credentials."""
    key = answer.get("AccessKey") or answer["Credentials"]
    return {
        "key": key["AccessKeyId"],
        "secret": key["SecretAccessKey"],
        "token": key.get("SessionToken"),
    }


def adding(client, operation, **parameters):
    """A client whose calls of an operation have parameters that botocore's model doesn't know."""

    def add(params, **_):
        if isinstance(params["body"], bytes):
            params["body"] = json.dumps({**json.loads(params["body"]), **parameters}).encode()
        else:
            params["body"].update(parameters)

    service = client.meta.service_model.service_id.hyphenize()
    client.meta.events.register(f"before-call.{service}.{operation}", add)
    return client


@contextlib.contextmanager
def user(iam, name, *statements, **options):
    """A user with these permissions; gives its credentials, and leaves nothing behind."""
    iam.create_user(UserName=name, **options)
    if statements:
        iam.put_user_policy(UserName=name, PolicyName="own", PolicyDocument=policy(*statements))
    key = iam.create_access_key(UserName=name)
    try:
        yield credentials(key)
    finally:
        iam.delete_access_key(UserName=name, AccessKeyId=key["AccessKey"]["AccessKeyId"])
        if statements:
            iam.delete_user_policy(UserName=name, PolicyName="own")
        iam.delete_user(UserName=name)


@contextlib.contextmanager
def role(iam, name, trusted, *statements, **options):
    """A role with these permissions; gives its ARN, and leaves nothing behind."""
    made = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusted, **options)
    if statements:
        iam.put_role_policy(RoleName=name, PolicyName="own", PolicyDocument=policy(*statements))
    try:
        yield made["Role"]["Arn"]
    finally:
        if statements:
            iam.delete_role_policy(RoleName=name, PolicyName="own")
        iam.delete_role(RoleName=name)
