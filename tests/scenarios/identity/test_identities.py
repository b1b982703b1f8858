"""Users, groups, roles and policies through boto3, the AWS CLI, Terraform and `turnpike users`."""

import json
import os
import pathlib
import re
import signal
import subprocess

import botocore.exceptions
import botocore.session
import pytest

from conftest import KEY, SECRET, Turns, fetch, nodes, plain, refused
from identities import ACCOUNT, adding, arn, credentials, policy, role, statement, trust, user
from preloaded_aws import preloaded_aws  # noqa: F401
from terraform import configurations
from workload import leader_of

OPERATIONS = pathlib.Path(__file__).parents[3] / "src/control/services/iam/operations.rs"
ALL = statement("*")
ADMINISTRATOR = "arn:aws:iam::aws:policy/AdministratorAccess"


@pytest.fixture
def iam(three):
    """A client whose calls go to the nodes in turn: what one was told, the next one knows."""
    return Turns(three, "iam")


def test_operations_have_the_parameters_of_the_service_model():
    model = botocore.session.get_session().get_service_model("iam")
    table = re.findall(
        r'^ {4}(\w+): \w+, on\(\w+\)\s+"([^"]*)"', OPERATIONS.read_text(), re.MULTILINE
    )
    assert len(table) > 80
    for name, parameters in table:
        shape = model.operation_model(name).input_shape
        known = list(shape.members) if shape else []
        assert set(parameters.split()) - {"ExpiresInSeconds"} == set(known), name


def test_users_live_in_groups_and_have_keys(iam):
    made = iam.create_user(UserName="Ann", Path="/dev/", Tags=[{"Key": "team", "Value": "ä + b"}])
    ann = made["User"]
    assert ann["Arn"] == arn("user", "dev/Ann") and re.fullmatch("AIDA[A-Z2-7]{17}", ann["UserId"])
    assert plain(iam.get_user(UserName="ann"))["User"] == ann
    refused(
        lambda: iam.create_user(UserName="ANN"),
        "EntityAlreadyExists",
        409,
        "User with name ANN already exists.",
    )
    iam.tag_user(UserName="Ann", Tags=[{"Key": "Team", "Value": "b"}, {"Key": "x", "Value": ""}])
    iam.untag_user(UserName="Ann", TagKeys=["x", "nothing"])
    assert iam.list_user_tags(UserName="Ann")["Tags"] == [{"Key": "Team", "Value": "b"}]

    group = iam.create_group(GroupName="writers")["Group"]
    for _ in range(2):
        iam.add_user_to_group(GroupName="Writers", UserName="Ann")
    iam.update_group(GroupName="writers", NewGroupName="authors")
    iam.update_user(UserName="Ann", NewUserName="Bea", NewPath="/ops/")
    found = iam.get_group(GroupName="authors")
    assert found["Group"]["GroupId"] == group["GroupId"]
    assert [one["Arn"] for one in found["Users"]] == [arn("user", "ops/Bea")]
    assert [one["GroupName"] for one in iam.list_groups_for_user(UserName="Bea")["Groups"]] == [
        "authors"
    ]
    for path, expected in [("/ops/", ["Bea"]), ("/dev/", []), ("/op", ["Bea"])]:
        users = iam.list_users(PathPrefix=path)["Users"]
        assert [one["UserName"] for one in users] == expected, path

    keys = [iam.create_access_key(UserName="Bea")["AccessKey"] for _ in range(2)]
    refused(
        lambda: iam.create_access_key(UserName="Bea"),
        "LimitExceeded",
        409,
        "Cannot exceed quota for AccessKeysPerUser: 2",
    )
    listed = iam.list_access_keys(UserName="Bea")["AccessKeyMetadata"]
    assert sorted(key["AccessKeyId"] for key in listed) == sorted(
        key["AccessKeyId"] for key in keys
    )
    assert all("SecretAccessKey" not in key for key in listed)
    used = iam.get_access_key_last_used(AccessKeyId=keys[0]["AccessKeyId"])
    assert used["UserName"] == "Bea"

    # What is in use stays.
    conflict = lambda call: refused(call, "DeleteConflict", 409)
    conflict(lambda: iam.delete_group(GroupName="authors"))
    conflict(lambda: iam.delete_user(UserName="Bea"))
    iam.remove_user_from_group(GroupName="authors", UserName="Bea")
    iam.delete_group(GroupName="authors")
    conflict(lambda: iam.delete_user(UserName="Bea"))
    for key in keys:
        iam.delete_access_key(UserName="Bea", AccessKeyId=key["AccessKeyId"])
    iam.delete_user(UserName="Bea")
    refused(
        lambda: iam.get_user(UserName="Bea"),
        "NoSuchEntity",
        404,
        "The user with name Bea cannot be found.",
    )


def test_the_account_is_summarized(iam):
    iam.create_group(GroupName="counted")
    summary = iam.get_account_summary()["SummaryMap"]
    assert summary["Groups"] > 0 and summary["AccessKeysPerUserQuota"] == 2
    iam.delete_group(GroupName="counted")


def test_lists_come_in_pages(iam):
    names = [f"page{number}" for number in range(5)]
    for name in names:
        iam.create_user(UserName=name, Path="/pages/")
    pages = iam.__getattr__("get_paginator")("list_users").paginate(
        PathPrefix="/pages/", PaginationConfig={"PageSize": 2}
    )
    found = [[one["UserName"] for one in page["Users"]] for page in pages]
    assert found == [names[:2], names[2:4], names[4:]]
    refused(lambda: iam.list_users(Marker="?"), "ValidationError", 400, "Invalid Marker.")
    for name in names:
        iam.delete_user(UserName=name)


def test_managed_policies_have_versions_and_are_attached(iam):
    made = iam.create_policy(
        PolicyName="pets", Path="/shop/", PolicyDocument=policy(ALL), Description="für alle"
    )
    own = made["Policy"]["Arn"]
    assert own == arn("policy", "shop/pets") and made["Policy"]["DefaultVersionId"] == "v1"
    second = policy(statement("apigateway:GET"))
    for number in range(2, 6):
        version = iam.create_policy_version(PolicyArn=own, PolicyDocument=second)["PolicyVersion"]
        assert (version["VersionId"], version["IsDefaultVersion"]) == (f"v{number}", False)
    refused(
        lambda: iam.create_policy_version(PolicyArn=own, PolicyDocument=second),
        "LimitExceeded",
        409,
    )
    iam.set_default_policy_version(PolicyArn=own, VersionId="v3")
    found = iam.get_policy_version(PolicyArn=own, VersionId="v3")["PolicyVersion"]
    assert found["Document"] == json.loads(second) and found["IsDefaultVersion"]
    refused(lambda: iam.delete_policy_version(PolicyArn=own, VersionId="v3"), "DeleteConflict", 409)
    refused(lambda: iam.delete_policy(PolicyArn=own), "DeleteConflict", 409)
    for number in (1, 2, 4, 5):
        iam.delete_policy_version(PolicyArn=own, VersionId=f"v{number}")
    versions = iam.list_policy_versions(PolicyArn=own)["Versions"]
    assert [one["VersionId"] for one in versions] == ["v3"]

    iam.create_user(UserName="holder", PermissionsBoundary=own)
    iam.create_group(GroupName="holders")
    iam.create_role(RoleName="held", AssumeRolePolicyDocument=trust({"AWS": ACCOUNT}))
    for _ in range(2):
        iam.attach_user_policy(UserName="holder", PolicyArn=own)
    iam.attach_group_policy(GroupName="holders", PolicyArn=own)
    iam.attach_role_policy(RoleName="held", PolicyArn=own)
    counts = iam.get_policy(PolicyArn=own)["Policy"]
    assert (counts["AttachmentCount"], counts["PermissionsBoundaryUsageCount"]) == (3, 1)
    holders = iam.list_entities_for_policy(PolicyArn=own)
    assert [
        holders[kind][0][name]
        for kind, name in [
            ("PolicyUsers", "UserName"),
            ("PolicyGroups", "GroupName"),
            ("PolicyRoles", "RoleName"),
        ]
    ] == ["holder", "holders", "held"]
    bounded = iam.list_entities_for_policy(PolicyArn=own, PolicyUsageFilter="PermissionsBoundary")
    assert (len(bounded["PolicyUsers"]), bounded["PolicyGroups"]) == (1, [])
    refused(
        lambda: iam.delete_policy(PolicyArn=own),
        "DeleteConflict",
        409,
        "Cannot delete a policy attached to entities.",
    )
    listed = iam.list_policies(Scope="Local", OnlyAttached=True)["Policies"]
    assert own in [one["Arn"] for one in listed]

    iam.detach_user_policy(UserName="holder", PolicyArn=own)
    refused(lambda: iam.detach_user_policy(UserName="holder", PolicyArn=own), "NoSuchEntity", 404)
    iam.delete_user_permissions_boundary(UserName="holder")
    iam.detach_group_policy(GroupName="holders", PolicyArn=own)
    refused(lambda: iam.delete_role(RoleName="held"), "DeleteConflict", 409)
    iam.detach_role_policy(RoleName="held", PolicyArn=own)
    iam.delete_role(RoleName="held")
    iam.delete_group(GroupName="holders")
    iam.delete_user(UserName="holder")
    iam.delete_policy(PolicyArn=own)


def test_policies_of_aws_can_be_read_and_attached(iam):
    listed = {one["Arn"] for one in iam.list_policies(Scope="AWS", MaxItems=1000)["Policies"]}
    assert ADMINISTRATOR in listed
    unknown = "arn:aws:iam::aws:policy/job-function/Billing"
    iam.create_group(GroupName="reads")
    for attached in (ADMINISTRATOR, unknown):
        iam.attach_group_policy(GroupName="reads", PolicyArn=attached)
        found = iam.get_policy(PolicyArn=attached)["Policy"]
        version = iam.get_policy_version(PolicyArn=attached, VersionId=found["DefaultVersionId"])
        allows = bool(version["PolicyVersion"]["Document"]["Statement"])
        assert allows == (attached == ADMINISTRATOR)
    names = iam.list_attached_group_policies(GroupName="reads", PathPrefix="/job-function/")
    assert [one["PolicyName"] for one in names["AttachedPolicies"]] == ["Billing"]
    for attached in (ADMINISTRATOR, unknown):
        iam.detach_group_policy(GroupName="reads", PolicyArn=attached)
    iam.delete_group(GroupName="reads")


# `tests/control_plane/identities.rs` has the table of rejected calls.
@pytest.mark.parametrize(
    ("operation", "members", "code", "status", "message"),
    [
        ("create_user", {"UserName": "x", "Path": "x"}, "ValidationError", 400, None),
        (
            "get_role",
            {"RoleName": "nothing"},
            "NoSuchEntity",
            404,
            "The role with name nothing cannot be found.",
        ),
    ],
)
def test_refusals(iam, operation, members, code, status, message):
    refused(lambda: getattr(iam, operation)(**members), code, status, message)


def test_roles_change_and_services_have_their_own(iam):
    with role(iam, "changing", trust({"AWS": ACCOUNT}), ALL, Description="one") as found:
        assert found == arn("role", "changing")
        iam.update_role(RoleName="changing", MaxSessionDuration=7200)
        iam.update_assume_role_policy(RoleName="changing", PolicyDocument=trust("*"))
        described = iam.get_role(RoleName="changing")["Role"]
        assert (described["Description"], described["MaxSessionDuration"]) == ("one", 7200)
        assert described["AssumeRolePolicyDocument"] == json.loads(trust("*"))
        assert iam.list_role_policies(RoleName="changing")["PolicyNames"] == ["own"]
        document = iam.get_role_policy(RoleName="changing", PolicyName="own")["PolicyDocument"]
        assert document == json.loads(policy(ALL))
        assert iam.list_instance_profiles_for_role(RoleName="changing")["InstanceProfiles"] == []
    linked = iam.create_service_linked_role(AWSServiceName="ops.apigateway.amazonaws.com")["Role"]
    assert linked["Arn"] == arn(
        "role", "aws-service-role/ops.apigateway.amazonaws.com/AWSServiceRoleForAPIGateway"
    )
    name = linked["RoleName"]
    refused(lambda: iam.delete_role(RoleName=name), "UnmodifiableEntity", 400)
    task = iam.delete_service_linked_role(RoleName=name)["DeletionTaskId"]
    status = iam.get_service_linked_role_deletion_status(DeletionTaskId=task)["Status"]
    assert status == "SUCCEEDED"


def test_users_may_do_what_their_policies_allow(three, iam):
    own = arn("user", "${aws:username}")
    allowed = [
        statement(["iam:GetUser", "iam:*AccessKey*"], own),
        statement(
            "iam:CreateUser",
            arn("user", "team/*"),
            Condition={"StringEquals": {"iam:PermissionsBoundary": ADMINISTRATOR}},
        ),
        statement("iam:DeleteUser", arn("user", "team/*")),
    ]
    with user(iam, "limited", *allowed) as limited:
        client = three[1].client("iam", **limited)
        assert client.get_user()["User"]["UserName"] == "limited"
        assert len(client.list_access_keys()["AccessKeyMetadata"]) == 1
        refused(
            lambda: client.get_user(UserName="other"),
            "AccessDenied",
            403,
            f"User: {arn('user', 'limited')} is not authorized to perform: iam:GetUser on resource: "
            f"{arn('user', 'other')} because no identity-based policy allows the iam:GetUser action",
        )
        denied = lambda call: refused(call, "AccessDenied", 403)
        denied(lambda: client.list_users())
        denied(lambda: client.create_user(UserName="new", PermissionsBoundary=ADMINISTRATOR))
        denied(lambda: client.create_user(UserName="new", Path="/team/"))
        client.create_user(UserName="new", Path="/team/", PermissionsBoundary=ADMINISTRATOR)
        client.delete_user(UserName="new")
        denied(
            lambda: (
                three[2].client("iam", **limited).update_user(UserName="limited", NewUserName="x")
            )
        )


def test_parameters_that_an_operation_ignores_allow_nothing(three, iam):
    bounded = {"StringEquals": {"iam:PermissionsBoundary": ADMINISTRATOR}}
    tagged = {"StringEquals": {"aws:RequestTag/team": "a"}}
    allowed = [
        statement("iam:PutUserPolicy", Condition=bounded),
        statement("iam:CreateGroup", Condition=tagged),
        statement("iam:CreatePolicy", arn("policy", "mine")),
    ]
    tags = {"Tags.member.1.Key": "team", "Tags.member.1.Value": "a"}
    with user(iam, "inventive", *allowed) as made:
        for operation, name, members, more in [
            (
                "PutUserPolicy",
                "put_user_policy",
                {"UserName": "inventive", "PolicyName": "own", "PolicyDocument": policy(ALL)},
                {"PermissionsBoundary": ADMINISTRATOR},
            ),
            ("CreateGroup", "create_group", {"GroupName": "inventive"}, tags),
            (
                "CreatePolicy",
                "create_policy",
                {"PolicyName": "other", "PolicyDocument": policy(ALL)},
                {"PolicyArn": arn("policy", "mine")},
            ),
        ]:
            client = adding(three[1].client("iam", **made), operation, **more)
            refused(lambda: getattr(client, name)(**members), "AccessDenied", 403)


def test_the_secret_of_a_key_is_shown_though_a_node_does_not_confirm_it(tmp_path):
    place = lambda number: {"environment": {"TURNPIKE_SETTLE_SECONDS": "1"}}
    with nodes(tmp_path, 3, place) as cluster:
        client = cluster[0].client("iam")
        client.create_user(UserName="slow")
        leader = leader_of(cluster)
        silent = next(node for node in cluster[1:] if node is not leader)
        silent.process.send_signal(signal.SIGSTOP)
        try:
            made = credentials(client.create_access_key(UserName="slow"))
        finally:
            silent.process.send_signal(signal.SIGCONT)
        assert cluster[0].client("sts", **made).get_caller_identity()["Arn"] == arn("user", "slow")


def test_a_change_is_in_force_on_all_nodes_when_its_call_returns(three, iam):
    with user(iam, "quick") as quick:
        clients = [node.client("iam", **quick) for node in three]
        for turn in range(4):
            changing = three[turn % 3].client("iam")
            changing.put_user_policy(
                UserName="quick",
                PolicyName="own",
                PolicyDocument=policy(statement("iam:ListUsers")),
            )
            assert all(client.list_users()["Users"] for client in clients)
            changing.delete_user_policy(UserName="quick", PolicyName="own")
            for client in clients:
                refused(client.list_users, "AccessDenied", 403)
            changing.update_access_key(
                UserName="quick", AccessKeyId=quick["key"], Status="Inactive"
            )
            for client in clients:
                refused(client.list_users, "InvalidClientTokenId", 403)
            changing.update_access_key(UserName="quick", AccessKeyId=quick["key"], Status="Active")


def test_simulations_evaluate_policies(iam):
    statements = [statement("a:Get*"), statement("a:GetSecret", effect="Deny")]
    expected = {"a:GetPet": "allowed", "a:GetSecret": "explicitDeny", "a:Put": "implicitDeny"}
    with user(iam, "simulated", *statements):
        by_user = iam.simulate_principal_policy(
            PolicySourceArn=arn("user", "simulated"), ActionNames=list(expected)
        )
    alone = iam.simulate_custom_policy(
        PolicyInputList=[policy(*statements)], ActionNames=list(expected)
    )
    for answer in (by_user, alone):
        results = answer["EvaluationResults"]
        assert {one["EvalActionName"]: one["EvalDecision"] for one in results} == expected


def test_the_aws_cli_manages_users(three):
    environment = {
        **os.environ,
        "AWS_ENDPOINT_URL": three[0].admin,
        "AWS_ACCESS_KEY_ID": KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET,
        "AWS_DEFAULT_REGION": "eu-central-1",
        "AWS_PAGER": "",
    }

    def aws(*words, **more):
        command = ["aws", *words, "--output", "text"]
        done = subprocess.run(
            command,
            env={**environment, **more},
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    assert aws("iam", "get-user", "--query", "User.Arn") == f"arn:aws:iam::{ACCOUNT}:root"
    aws("iam", "create-user", "--user-name", "cli")
    aws("iam", "attach-user-policy", "--user-name", "cli", "--policy-arn", ADMINISTRATOR)
    key, secret = aws(
        "iam",
        "create-access-key",
        "--user-name",
        "cli",
        "--query",
        "AccessKey.[AccessKeyId,SecretAccessKey]",
    ).split()
    own = {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret}
    assert aws("sts", "get-caller-identity", "--query", "Arn", **own) == arn("user", "cli")
    assert aws("apigateway", "get-rest-apis", "--query", "length(items)", **own).isdigit()
    aws("iam", "delete-access-key", "--user-name", "cli", "--access-key-id", key)
    aws("iam", "detach-user-policy", "--user-name", "cli", "--policy-arn", ADMINISTRATOR)
    aws("iam", "delete-user", "--user-name", "cli")


def test_turnpike_users_makes_keys_that_expire(one):
    def users(*words):
        done = one.command("users", *words, "--output", "json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout or "null")

    made = users("create", "ann", "--policy", "AdministratorAccess", "--expires", "30d")
    client = one.client("sts", key=made["accessKeyId"], secret=made["secretAccessKey"])
    assert client.get_caller_identity()["Arn"] == arn("user", "ann")
    assert made["expires"] > made["created"]
    other = users("create-key", "ann")
    assert "expires" not in other
    listed = {key["accessKeyId"]: key for key in users("list") if key["user"] == "ann"}
    assert listed.keys() == {made["accessKeyId"], other["accessKeyId"]}
    assert all("secretAccessKey" not in key for key in listed.values())
    users("delete", "ann", "--key", made["accessKeyId"])
    assert [key["accessKeyId"] for key in users("keys", "ann")] == [other["accessKeyId"]]
    users("delete", "ann")
    # Whoever may manage users can do it with the credentials of a session.
    with role(
        one.client("iam"), "manager", trust({"AWS": ACCOUNT}), statement("iam:List*")
    ) as arn_:
        session = one.client("sts").assume_role(RoleArn=arn_, RoleSessionName="s1")["Credentials"]
        temporary = {
            "TURNPIKE_ROOT_ACCESS_KEY_ID": "",
            "TURNPIKE_ROOT_SECRET_ACCESS_KEY": "",
            "AWS_ACCESS_KEY_ID": session["AccessKeyId"],
            "AWS_SECRET_ACCESS_KEY": session["SecretAccessKey"],
            "AWS_SESSION_TOKEN": session["SessionToken"],
        }
        assert one.command("users", "list", **temporary).returncode == 0
        assert "not authorized" in one.command("users", "create", "bea", **temporary).stderr
    done = one.command("users", "keys", "ann")
    expected = "turnpike: The user with name ann cannot be found.\n"
    assert (done.returncode, done.stderr) == (1, expected)


def test_answers_are_xml_unless_json_is_wanted(one):
    unsigned = fetch(one.admin, method="POST", body=b"Action=ListUsers&Version=2010-05-08")
    assert (unsigned.status, unsigned.headers["Content-Type"]) == (403, "text/xml")
    assert "<Code>MissingAuthenticationToken</Code>" in unsigned.text
    unsigned = fetch(one.admin, headers={"Accept": "application/json"})
    assert unsigned.json()["Error"]["Code"] == "MissingAuthenticationToken"


def test_terraform_manages_identities(tmp_path, backend):
    with nodes(tmp_path, 1) as (node,):
        folder = tmp_path / "terraform"
        folder.mkdir()
        configured = configurations(folder, node, backend)("identities.tf")
        configured.apply()
        configured.plans_nothing()
        outputs = configured.outputs()
        assert outputs["role"] == arn("role", "service/deployer")
        made = {"key": outputs["key"], "secret": outputs["secret"]}
        caller = node.client("sts", **made).get_caller_identity()
        assert caller["Arn"] == arn("user", "people/ann")
        session = node.client("sts", **made).assume_role(
            RoleArn=outputs["role"], RoleSessionName="terraform"
        )
        assert credentials(session)["token"]

        changes = ("-var", "path=/staff/", "-var", "action=apigateway:*")
        configured.apply(*changes)
        configured.plans_nothing(*changes)
        client = node.client("iam")
        assert client.get_user(UserName="ann")["User"]["Path"] == "/staff/"

        configured.run("state", "rm", "aws_iam_user.ann", "aws_iam_role.deployer")
        for place, name in [("aws_iam_user.ann", "ann"), ("aws_iam_role.deployer", "deployer")]:
            configured.run("import", "-input=false", *changes, place, name)
        configured.apply(*changes)
        configured.plans_nothing(*changes)
        configured.destroy(*changes)
        assert client.list_users()["Users"] == [] and client.list_roles()["Roles"] == []
