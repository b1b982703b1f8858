"""Temporary credentials: of roles, of users and of federated users."""

import datetime

import pytest

from conftest import KEY, Turns, refused
from identities import ACCOUNT, adding, arn, credentials, policy, role, statement, trust, user

ANY = statement("*")
ASSUME = statement("sts:AssumeRole")


@pytest.fixture
def iam(three):
    return Turns(three, "iam")


def caller(node, made):
    return node.client("sts", **made).get_caller_identity()


def test_a_session_of_a_role_has_its_permissions_on_every_node(three, iam):
    with (
        user(iam, "walker", ASSUME) as walker,
        role(iam, "walk", trust({"AWS": ACCOUNT}), statement("iam:ListUsers")) as walk,
    ):
        answer = (
            three[0]
            .client("sts", **walker)
            .assume_role(RoleArn=walk, RoleSessionName="today", DurationSeconds=900)
        )
        lifetime = answer["Credentials"]["Expiration"].timestamp()
        assert "PackedPolicySize" not in answer and lifetime > 0
        session = credentials(answer)
        expected = f"arn:aws:sts::{ACCOUNT}:assumed-role/walk/today"
        assert answer["AssumedRoleUser"]["Arn"] == expected
        for node in three:
            found = caller(node, session)
            assert (found["Arn"], found["UserId"]) == (
                expected,
                answer["AssumedRoleUser"]["AssumedRoleId"],
            )
            assert node.client("iam", **session).list_users()["Users"]
            refused(node.client("iam", **session).list_roles, "AccessDenied", 403)
        # A token is worth nothing with another key, and a key nothing without its token.
        for wrong in ({**session, "key": KEY}, {**session, "token": None}):
            refused(lambda: caller(three[0], wrong), "InvalidClientTokenId", 403)
    # It ends with its role.
    refused(lambda: caller(three[1], session), "InvalidClientTokenId", 403)


TRUSTS = {
    "account": {"AWS": ACCOUNT},
    "root": {"AWS": arn("x", "")[: -len("x/")] + "root"},
    "everybody": "*",
    "caller": {"AWS": arn("user", "trusted")},
    "service": {"Service": "apigateway.amazonaws.com"},
    "other account": {"AWS": "111111111111"},
}
WITH_ID = {"Condition": {"StringEquals": {"sts:ExternalId": "secret"}}}


@pytest.mark.parametrize(
    ("principal", "permissions", "members", "more", "is_allowed"),
    [
        ("account", [ASSUME], {}, {}, True),
        ("account", [], {}, {}, False),
        ("root", [ASSUME], {}, {}, True),
        ("everybody", [], {}, {}, False),
        ("everybody", [ASSUME], {}, {}, True),
        ("caller", [], {}, {}, True),
        ("caller", [statement("sts:*", effect="Deny")], {}, {}, False),
        ("service", [ASSUME], {}, {}, False),
        ("other account", [ASSUME], {}, {}, False),
        ("account", [ASSUME], {"ExternalId": "secret"}, WITH_ID, True),
        ("account", [ASSUME], {"ExternalId": "other"}, WITH_ID, False),
        ("account", [ASSUME], {}, WITH_ID, False),
        ("account", [ANY], {"Tags": [{"Key": "a", "Value": "b"}]}, {}, False),
        ("account", [ANY], {"SourceIdentity": "ann"}, {}, False),
        ("account", [ANY], {"SerialNumber": "GAHT12345678", "TokenCode": "123456"}, {}, False),
    ],
)
def test_who_may_assume_a_role(three, iam, principal, permissions, members, more, is_allowed):
    with (
        user(iam, "trusted", *permissions) as trusted,
        role(iam, "trusting", trust(TRUSTS[principal], **more)) as trusting,
    ):
        client = three[2].client("sts", **trusted)
        assume = lambda: client.assume_role(RoleArn=trusting, RoleSessionName="s1", **members)
        if is_allowed:
            assert assume()["Credentials"]
        else:
            refused(assume, "AccessDenied", 403)


def test_a_role_trusts_a_user_and_not_the_name(three, iam):
    with user(iam, "first") as first:
        iam.create_role(
            RoleName="loyal", AssumeRolePolicyDocument=trust({"AWS": arn("user", "first")})
        )
        assume = lambda made: (
            three[0]
            .client("sts", **made)
            .assume_role(RoleArn=arn("role", "loyal"), RoleSessionName="s1")
        )
        assert assume(first)
        iam.update_user(UserName="first", NewUserName="renamed")
        assert assume(first)
        trusted = lambda: iam.get_role(RoleName="loyal")["Role"]["AssumeRolePolicyDocument"]
        principal = lambda: trusted()["Statement"][0]["Principal"]["AWS"]
        assert principal() == arn("user", "renamed")
        iam.update_user(UserName="renamed", NewUserName="first")
    with user(iam, "first") as second:
        refused(lambda: assume(second), "AccessDenied", 403)
        assert principal().startswith("AIDA")
    iam.delete_role(RoleName="loyal")


def test_sessions_pass_on_tags_and_the_source_identity(three, iam):
    allowed = ["sts:AssumeRole", "sts:TagSession", "sts:SetSourceIdentity"]
    by_tag = {"StringEquals": {"aws:PrincipalTag/team": "a", "aws:SourceIdentity": "ann"}}
    with (
        role(iam, "one", trust({"AWS": ACCOUNT}, *allowed), statement(allowed)) as one,
        role(
            iam,
            "two",
            trust({"AWS": ACCOUNT}, *allowed),
            statement("iam:ListUsers", Condition=by_tag),
            MaxSessionDuration=7200,
        ) as two,
    ):
        first = (
            three[0]
            .client("sts")
            .assume_role(
                RoleArn=one,
                RoleSessionName="s1",
                SourceIdentity="ann",
                Tags=[{"Key": "team", "Value": "a"}, {"Key": "other", "Value": "b"}],
                TransitiveTagKeys=["team"],
            )
        )
        assert first["PackedPolicySize"] >= 0 and first["SourceIdentity"] == "ann"
        client = three[1].client("sts", **credentials(first))
        second = client.assume_role(RoleArn=two, RoleSessionName="s2")
        iam_client = three[2].client("iam", **credentials(second))
        assert "Users" in iam_client.list_users()
        for members, code in [
            ({"Tags": [{"Key": "team", "Value": "b"}]}, "InvalidParameterValue"),
            ({"DurationSeconds": 3601}, "ValidationError"),
        ]:
            refused(
                lambda: client.assume_role(RoleArn=two, RoleSessionName="s2", **members), code, 400
            )
        changed = {"SourceIdentity": "bea"}
        refused(
            lambda: client.assume_role(RoleArn=two, RoleSessionName="s2", **changed),
            "AccessDenied",
            403,
        )


def test_session_policies_limit(three, iam):
    only = policy(statement("iam:ListUsers"))
    with role(iam, "wide", trust({"AWS": ACCOUNT}), ANY) as wide, user(iam, "wide", ANY) as made:
        sts = three[0].client("sts", **made)
        by_policy = sts.assume_role(RoleArn=wide, RoleSessionName="s1", Policy=only)
        by_arn = sts.assume_role(
            RoleArn=wide,
            RoleSessionName="s1",
            PolicyArns=[{"arn": "arn:aws:iam::aws:policy/IAMReadOnlyAccess"}],
        )
        for answer in (by_policy, by_arn):
            client = three[1].client("iam", **credentials(answer))
            assert client.list_users()["Users"]
            refused(lambda: client.create_user(UserName="x"), "AccessDenied", 403)
        refused(
            lambda: sts.assume_role(RoleArn=wide, RoleSessionName="s1", Policy="{"),
            "MalformedPolicyDocument",
            400,
        )


def test_users_get_sessions_for_themselves_and_for_others(three, iam):
    allowed = [
        statement("apigateway:*"),
        statement("sts:GetFederationToken"),
        statement("turnpike:*"),
    ]
    with user(iam, "giver", *allowed) as giver:
        sts = three[0].client("sts", **giver)
        own = credentials(sts.get_session_token(DurationSeconds=900))
        assert caller(three[1], own)["Arn"] == arn("user", "giver")
        assert "items" in three[1].client(**own).get_rest_apis()
        # As at AWS: long-term credentials are not made with temporary ones.
        refused(three[1].client("iam", **own).get_user, "InvalidClientTokenId", 403)
        refused(three[1].client("sts", **own).get_session_token, "AccessDenied", 403)

        answer = sts.get_federation_token(
            Name="guest", Policy=policy(statement(["apigateway:*", "turnpike:*"]))
        )
        expected = f"arn:aws:sts::{ACCOUNT}:federated-user/guest"
        assert answer["FederatedUser"] == {
            "Arn": expected,
            "FederatedUserId": f"{ACCOUNT}:guest",
        }
        guest = credentials(answer)
        assert caller(three[2], guest)["Arn"] == expected
        assert "items" in three[2].client(**guest).get_rest_apis()
        assume = {"RoleArn": arn("role", "nothing"), "RoleSessionName": "s1"}
        refused(lambda: three[2].client("sts", **guest).assume_role(**assume), "AccessDenied", 403)
        silent = credentials(sts.get_federation_token(Name="silent"))
        refused(three[2].client(**silent).get_rest_apis, "AccessDeniedException", 403)
    root = three[0].client("sts")
    own = credentials(root.get_session_token())
    assert caller(three[1], own)["Arn"] == f"arn:aws:iam::{ACCOUNT}:root"
    guest = credentials(root.get_federation_token(Name="guest", Policy=policy(ANY)))
    assert "items" in three[1].client(**guest).get_rest_apis()


def test_sessions_end_with_the_credentials_that_begin_them(three, iam):
    with user(iam, "brief", ANY) as brief, role(iam, "long", trust({"AWS": ACCOUNT})) as long:
        client = adding(three[0].client("iam"), "CreateAccessKey", ExpiresInSeconds="600")
        key = client.create_access_key(UserName="brief")["AccessKey"]
        end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=601)
        sts = three[1].client("sts", **credentials({"AccessKey": key}))
        for answer in (
            sts.get_session_token(),
            sts.get_federation_token(Name="guest"),
            sts.assume_role(RoleArn=long, RoleSessionName="s1"),
        ):
            assert answer["Credentials"]["Expiration"] <= end
        lasting = three[1].client("sts", **brief).get_session_token()["Credentials"]
        assert lasting["Expiration"] > end
        iam.delete_access_key(UserName="brief", AccessKeyId=key["AccessKeyId"])


def test_tags_of_sessions_need_a_permission(three, iam):
    tags = [{"Key": "team", "Value": "a"}]
    by_tag = {"StringEquals": {"aws:RequestTag/team": "a"}}
    for more, is_allowed in [
        ([], False),
        ([statement("sts:TagSession", Condition=by_tag)], True),
    ]:
        with user(iam, "tagger", statement("sts:GetFederationToken"), *more) as tagger:
            sts = three[0].client("sts", **tagger)
            federate = lambda: sts.get_federation_token(Name="guest", Tags=tags)
            if is_allowed:
                assert federate()["Credentials"]
            else:
                refused(federate, "AccessDenied", 403)
    # The operation has no tags, and needs no permission: they are ignored.
    own_tag = {"StringEquals": {"aws:PrincipalTag/team": "a"}}
    with user(iam, "tagged", statement("apigateway:GET", Condition=own_tag)) as made:
        sent = {"Tags.member.1.Key": "team", "Tags.member.1.Value": "a"}
        sts = adding(three[0].client("sts", **made), "GetSessionToken", **sent)
        own = credentials(sts.get_session_token())
        refused(three[0].client(**own).get_rest_apis, "AccessDeniedException", 403)


def test_keys_and_messages_are_looked_up(three):
    sts = three[0].client("sts")
    assert sts.get_access_key_info(AccessKeyId=KEY)["Account"] == ACCOUNT
    refused(lambda: sts.get_access_key_info(AccessKeyId="AKIA" + "A" * 16), "AccessDenied", 403)
    refused(
        lambda: sts.decode_authorization_message(EncodedMessage="x"),
        "InvalidAuthorizationMessageException",
        400,
    )
    refused(
        lambda: sts.get_session_token(DurationSeconds=129601),
        "ValidationError",
        400,
        "1 validation error detected: Value '129601' at 'durationSeconds' failed to satisfy constraint: "
        "Member must have value less than or equal to 129600",
    )
