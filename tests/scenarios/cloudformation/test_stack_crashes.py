"""The node that carries out stacks is killed at a random moment: nothing is half made, or twice."""

import json
import os
import pathlib
import random
from concurrent.futures import ThreadPoolExecutor

from conftest import Node, eventually, fetch, nodes
from stacks import Stack, client_of, failing, mock_api, ref, resource, stored, upload
from workload import leader_of

# Each round kills the leader once, under a creation, an update, a rollback and a deletion.
ROUNDS = int(os.environ.get("TURNPIKE_STACK_ROUNDS", "2"))
FIRST_SEED = int(os.environ.get("TURNPIKE_STACK_SEED", "0"))
PATHS = 3


def template(node: Node, word: str, fails: bool = False) -> str:
    """Most of it has IDs of the service's choice, so a repeated call would leave a second one."""
    inner = upload(node, {"Resources": {"Key": resource("ApiGateway::ApiKey", Name=word)}})
    made = mock_api(PATHS, word)["Resources"] | {
        "Nested": resource("CloudFormation::Stack", TemplateURL=inner),
        "Http": resource("ApiGatewayV2::Api", Name=word, ProtocolType="HTTP"),
        "Route": resource("ApiGatewayV2::Route", ApiId=ref("Http"), RouteKey=f"GET /{word}"),
        "User": resource("IAM::User"),
        "Access": resource("IAM::AccessKey", UserName=ref("User")),
        word: stored(word),
    }
    return json.dumps({"Resources": made | ({"Bad": failing(*made)} if fails else {})})


def check(node: Node, words: dict[Stack, str]) -> None:
    """The cluster has these stacks, each as its word says, and nothing else."""
    rest, http, iam, ssm, stacks = (
        client_of(node, it) for it in ("apigateway", "apigatewayv2", "iam", "ssm", "cloudformation")
    )
    for stack, word in words.items():
        ids = stack.ids()
        assert stack.drifts() == {}
        eventually(
            lambda ids=ids, word=word: fetch(node.url(ids["Api"], "prod", "/p0")).text == word
        )
        assert len(rest.get_deployments(restApiId=ids["Api"])["items"]) == 1
        assert len(rest.get_resources(restApiId=ids["Api"])["items"]) == PATHS + 1
        assert [it["RouteKey"] for it in http.get_routes(ApiId=ids["Http"])["Items"]] == [
            f"GET /{word}"
        ]
        assert len(iam.list_access_keys(UserName=ids["User"])["AccessKeyMetadata"]) == 1
    assert sorted(key["name"] for key in rest.get_api_keys()["items"]) == sorted(words.values())
    lists = [
        rest.get_rest_apis()["items"],
        http.get_apis()["Items"],
        iam.list_users()["Users"],
        ssm.describe_parameters()["Parameters"],
    ]
    assert [len(found) for found in lists] == [len(words)] * 4
    assert [
        it["StackStatus"].endswith("_COMPLETE") for it in stacks.describe_stacks()["Stacks"]
    ] == [True] * 2 * len(words)


def play(cluster: list[Node], stacks: list[Stack], templates: list[str], commits: int) -> None:
    """Kills the leader after so many commits of four operations, and sees them end."""
    leader = leader_of(cluster)
    other = next(node for node in cluster if node is not leader)
    # This client repeats a call that the death has cut off, as those of users do.
    client = other.client("cloudformation", attempts=10)
    applied = lambda: float(other.figures()["turnpike_raft_applied_index"])
    new, changed, restored, deleted = stacks
    for stack in stacks:
        stack.client = client
    start = applied()
    with ThreadPoolExecutor(4) as pool:
        operations = [
            pool.submit(new.create, templates[0], ClientRequestToken="a"),
            pool.submit(changed.update, templates[1], ClientRequestToken="b"),
            pool.submit(
                restored.update, templates[2], "UPDATE_ROLLBACK_COMPLETE", ClientRequestToken="c"
            ),
            pool.submit(deleted.delete),
        ]
        eventually(
            lambda: applied() >= start + commits or all(it.done() for it in operations), within=120
        )
        leader.kill()
        print(
            f"killed after {commits} commits;", sum(it.running() for it in operations), "under way"
        )
        leader.start()
    for operation in operations:
        operation.result()
    leader.wait_ready()
    check(other, {new: "one", changed: "two", restored: "two"})


def test_another_node_goes_on_where_the_leader_has_died(tmp_path: pathlib.Path) -> None:
    with nodes(tmp_path, 3) as cluster:
        first = cluster[0]
        templates = [template(first, "one"), template(first, "two"), template(first, "three", True)]
        stacks = [Stack(first).create(templates[number]) for number in (0, 1, 1)]
        for seed in range(FIRST_SEED, FIRST_SEED + ROUNDS):
            stacks = [Stack(first), *stacks[:3]]
            play(cluster, stacks, templates, random.Random(seed).randrange(5, 60))
