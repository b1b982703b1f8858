"""The guests and users of an identity pool call AWS_IAM methods."""

import json

import botocore.credentials
import pytest

from conftest import refused
from identities import statement, trust, user
from local_cloud import Cloud, unique
from signatures import signed
from stacks import Stack, ref, resource

COGNITO, PASSWORD = "cognito-identity.amazonaws.com", "Pa55word!"
CODE = "import json\nhandler = lambda event, _: {'statusCode': 200, 'body': json.dumps(event['requestContext'])}"


@pytest.fixture(scope="module")
def cloud(tmp_path_factory, moto):
    with Cloud(tmp_path_factory.mktemp("cloud"), moto) as started:
        yield started


def role(kind, *statements):
    condition = {
        "StringEquals": {f"{COGNITO}:aud": ref("Pool")},
        "ForAnyValue:StringLike": {f"{COGNITO}:amr": kind},
    }
    trusted = json.loads(
        trust({"Federated": COGNITO}, "sts:AssumeRoleWithWebIdentity", Condition=condition)
    )
    document = {"Version": "2012-10-17", "Statement": statements}
    return resource(
        "IAM::Role",
        AssumeRolePolicyDocument=trusted,
        Policies=[{"PolicyName": "own", "PolicyDocument": document}],
    )


@pytest.fixture(scope="module")
def ids(cloud):
    event = lambda kind, **auth: {
        "Type": kind,
        "Properties": {
            "Path": "/{word}",
            "Method": "get",
            "Auth": {"Authorizer": "AWS_IAM", **auth},
        },
    }
    own_files = statement("s3:PutObject", "arn:aws:s3:::*/${" + COGNITO + ":sub}/*")
    resources = {
        "Users": resource("Cognito::UserPool"),
        "Client": resource("Cognito::UserPoolClient", UserPoolId=ref("Users")),
        "Unlisted": resource("Cognito::UserPoolClient", UserPoolId=ref("Users")),
        "Pool": resource(
            "Cognito::IdentityPool",
            AllowUnauthenticatedIdentities=True,
            CognitoIdentityProviders=[
                {"ClientId": ref("Client"), "ProviderName": ref("Users.ProviderName")}
            ],
        ),
        "Guest": role(
            "unauthenticated",
            statement("execute-api:Invoke", "arn:aws:execute-api:*:*:*/open"),
            statement("iam:*"),
        ),
        "User": role("authenticated", statement("execute-api:Invoke"), own_files),
        "Roles": resource(
            "Cognito::IdentityPoolRoleAttachment",
            IdentityPoolId=ref("Pool"),
            Roles={"authenticated": ref("User.Arn"), "unauthenticated": ref("Guest.Arn")},
        ),
        "Function": resource(
            "Serverless::Function",
            Runtime="python3.12",
            Handler="index.handler",
            Timeout=25,
            InlineCode=CODE,
            Events={"Rest": event("Api", InvokeRole="NONE"), "Http": event("HttpApi")},
        ),
    }
    template = {
        "Transform": "AWS::Serverless-2016-10-31",
        "Globals": {"HttpApi": {"Auth": {"EnableIamAuthorizer": True}}},
        "Resources": resources,
    }
    stack = Stack(cloud).create(template)
    yield stack.ids()
    stack.delete()


def logins(cloud, ids, client="Client"):
    """Signs a new user up and in, without credentials."""
    users, name = cloud.client("cognito-idp"), unique()
    users.sign_up(ClientId=ids[client], Username=name, Password=PASSWORD)
    users.confirm_sign_up(ClientId=ids[client], Username=name, ConfirmationCode="123456")
    result = users.initiate_auth(
        ClientId=ids[client],
        AuthFlow="USER_PASSWORD_AUTH",
        AuthParameters={"USERNAME": name, "PASSWORD": PASSWORD},
    )
    return {
        f"cognito-idp.us-east-1.amazonaws.com/{ids['Users']}": result["AuthenticationResult"][
            "IdToken"
        ]
    }


def enter(cloud, pool, given):
    """Returns an identity's ID and its credentials."""
    identities = cloud.client("cognito-identity")
    own = identities.get_id(IdentityPoolId=pool, Logins=given)["IdentityId"]
    keys = identities.get_credentials_for_identity(IdentityId=own, Logins=given)["Credentials"]
    return own, {
        "key": keys["AccessKeyId"],
        "secret": keys["SecretKey"],
        "token": keys["SessionToken"],
    }


def get(cloud, path, keys):
    return signed(
        f"{cloud.endpoint}/_aws/execute-api/{path}",
        botocore.credentials.Credentials(*keys.values()),
    )


def test_a_guest_has_the_guests_role_within_the_limits_of_guests(cloud, ids):
    own, keys = enter(cloud, ids["Pool"], {})
    identity = get(cloud, f"{ids['ServerlessRestApi']}/Prod/open", keys).json()["identity"]
    assert {name: it for name, it in identity.items() if name.startswith("cognito")} == {
        "cognitoIdentityId": own,
        "cognitoIdentityPoolId": ids["Pool"],
        "cognitoAuthenticationType": "unauthenticated",
        "cognitoAuthenticationProvider": None,
    }
    assert get(cloud, f"{ids['ServerlessRestApi']}/Prod/closed", keys).status == 403
    refused(cloud.client("iam", **keys).list_users, "AccessDenied", 403)


def test_a_user_has_one_identity_in_apis_and_policies(cloud, ids):
    given = logins(cloud, ids)
    (own, keys), (provider,) = enter(cloud, ids["Pool"], given), given
    assert enter(cloud, ids["Pool"], given)[0] == own
    identity = get(cloud, f"{ids['ServerlessRestApi']}/Prod/closed", keys).json()["identity"]
    login = identity["cognitoAuthenticationProvider"]
    assert login.startswith(f"{provider},{provider}:CognitoSignIn:")
    assert get(cloud, f"{ids['ServerlessHttpApi']}/closed", keys).json()["authorizer"]["iam"][
        "cognitoIdentity"
    ] == {
        "amr": ["authenticated", *login.split(",")],
        "identityId": own,
        "identityPoolId": ids["Pool"],
    }
    s3, bucket = cloud.client("s3", **keys), cloud.bucket()
    s3.put_object(Bucket=bucket, Key=f"{own}/a")
    refused(lambda: s3.put_object(Bucket=bucket, Key="other/a"), "AccessDenied", 403)


def test_a_users_identity_needs_that_users_token(cloud, ids):
    given, identities = logins(cloud, ids), cloud.client("cognito-identity")
    own, _ = enter(cloud, ids["Pool"], given)
    forged = {name: f"{token.rpartition('.')[0]}.{'A' * 342}" for name, token in given.items()}
    for other in ({}, forged, logins(cloud, ids)):
        refused(
            lambda: identities.get_credentials_for_identity(IdentityId=own, Logins=other),
            "NotAuthorizedException",
            400,
        )
    refused(
        lambda: enter(cloud, ids["Pool"], logins(cloud, ids, "Unlisted")),
        "NotAuthorizedException",
        400,
    )


def test_another_pool_cannot_hand_out_the_roles(cloud, ids):
    identities = cloud.client("cognito-identity")
    roles = identities.get_identity_pool_roles(IdentityPoolId=ids["Pool"])["Roles"]
    for has_guests, code in [
        (False, "NotAuthorizedException"),
        (True, "InvalidIdentityPoolConfigurationException"),
    ]:
        pool = identities.create_identity_pool(
            IdentityPoolName="b", AllowUnauthenticatedIdentities=has_guests
        )["IdentityPoolId"]
        identities.set_identity_pool_roles(IdentityPoolId=pool, Roles=roles)
        refused(lambda: enter(cloud, pool, {}), code, 400)
    with (
        user(cloud.client("iam"), "eve", statement("cognito-identity:*")) as keys,
        pytest.raises(identities.exceptions.ClientError, match="iam:PassRole"),
    ):
        cloud.client("cognito-identity", **keys).set_identity_pool_roles(
            IdentityPoolId=pool, Roles=roles
        )
