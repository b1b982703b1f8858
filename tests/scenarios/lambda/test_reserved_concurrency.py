"""Reserved concurrency in a cluster."""

from botocore.exceptions import ClientError

from conftest import eventually, nodes
from recorders import Recorder, settings


def test_three_nodes_share_a_reservation_and_a_dead_nodes_slot_comes_back(tmp_path):
    with nodes(tmp_path, 3, lambda _: {"environment": settings()}) as started:
        clients = [node.client("lambda") for node in started]
        function = Recorder(tmp_path).create(clients[0])
        name = {"FunctionName": function.name}
        for client in clients:
            client.put_function_concurrency(**name, ReservedConcurrentExecutions=1)

        def runs(client):
            try:
                return client.invoke(**name)["StatusCode"] == 200
            except ClientError as error:
                reason = error.response["Reason"]
                assert reason == "ReservedFunctionConcurrentInvocationLimitExceeded"
                return False

        def scope(value):
            assert started[0].command("cluster", "throttles", "--scope", value).returncode == 0

        function.send(clients[2], {"waits": True})
        function.events(1)
        # A node that is starved of CPU falls back to its share.
        eventually(lambda: not any(map(runs, clients)), what="one slot for the cluster")
        scope("node")
        eventually(lambda: list(map(runs, clients)) == [True, True, False], what="a slot per node")
        scope("cluster")
        eventually(lambda: not any(map(runs, clients)), what="one slot for the cluster")
        started[2].kill()
        function.release()
        eventually(lambda: all(map(runs, clients[:2])), what="the dead node's slot")
