"""The chart's pods, run from its manifests: a cluster is installed, scaled, updated and hurt."""

import subprocess

import pytest
from websockets.exceptions import ConnectionClosed

import sockets
from charts import needs_helm, of_kind, render
from conftest import eventually, serve
from integrations import mock
from kubelet import PodNetwork
from kubernetes_api import render_for
from kubernetes_cluster import Callers, Kubernetes
from networks import mounts

pytestmark = needs_helm


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory):
    """An installed release with the chart's own values. Scenarios leave three voters behind."""
    network = PodNetwork()
    with mounts():
        try:
            network.build()
        except (OSError, subprocess.CalledProcessError) as error:
            network.remove()
            pytest.skip(f"no network namespaces here: {getattr(error, 'stderr', error)}".strip())
        kubernetes = Kubernetes(tmp_path_factory.mktemp("kubernetes"), network)
        try:
            kubernetes.install(render())
            yield kubernetes
        finally:
            for pod in kubernetes.pods.values():
                pod.kill()
            network.remove()


@pytest.fixture(scope="module")
def url(kubernetes):
    """Where each pod serves an API."""
    first = kubernetes.pods["turnpike-0"]
    address = serve(first, {"/hello": {"GET": (mock(response="hello"), {})}})("/hello")
    return lambda pod: address.replace(first.address("gateway"), pod.address("gateway"))


def settled(kubernetes, voters, learners=0):
    """Waits until all pods know the same members, by their pods' names; gives the cluster's id."""

    def agreed():
        views = [pod.status() for pod in kubernetes.pods.values()]
        if not all(views):
            return None
        seen = {
            (view["cluster"], *sorted(kind(member) for member in view["members"])) for view in views
        }
        expected = [f"turnpike-{number} votes" for number in range(voters)]
        expected += [f"turnpike-learner-{number} learns" for number in range(learners)]
        cluster, *members = seen.pop()
        return not seen and members == sorted(expected) and cluster

    kind = lambda member: (
        f"{member['address'].split('.')[0]} {'learns' if member['role'] == 'learner' else 'votes'}"
    )
    return eventually(agreed, within=60, what=f"{voters} voters and {learners} learners")


def test_an_installation_is_one_cluster_and_passes_the_charts_test(kubernetes):
    settled(kubernetes, 3)
    (test,) = of_kind(render(), "Pod")
    kubernetes.run("test", test)


def test_a_backup_of_the_schedule_is_whole(kubernetes):
    values = {"backup": {"schedule": "0 3 * * *", "claim": "backups"}}
    (schedule,) = of_kind(render(values=values), "CronJob")
    kubernetes.run("backup-1", schedule["spec"]["jobTemplate"]["spec"]["template"])
    done = kubernetes.pods["turnpike-0"].command(
        "cluster", "verify", kubernetes.volumes["backups"] / "backup-1"
    )
    assert done.returncode == 0, done.stderr


def test_voters_are_added_and_removed_while_apis_are_called(kubernetes, url):
    cluster, before = settled(kubernetes, 3), dict(kubernetes.pods)
    five = render(values={"voters": {"replicas": 5}})
    with Callers(kubernetes, url) as callers:
        kubernetes.upgrade(five)
        assert settled(kubernetes, 5) == cluster
        kubernetes.upgrade(render_for(kubernetes.running()))
        assert settled(kubernetes, 3) == cluster
        # On the volumes of those that have left.
        kubernetes.upgrade(five)
        assert settled(kubernetes, 5) == cluster
        # Without Helm's help nobody tells them to leave.
        kubernetes.upgrade(render())
        for pod in ("turnpike-3", "turnpike-4"):
            kubernetes.pods["turnpike-0"].execute("cluster", "remove", pod)
            del kubernetes.volumes[f"data-{pod}"]
        assert settled(kubernetes, 3) == cluster
    assert set(callers.answers) == {200}, callers.answers
    assert kubernetes.pods == before, "the voters that stay are not restarted"


def test_an_update_goes_from_pod_to_pod_and_no_call_fails(kubernetes, url):
    cluster, before = settled(kubernetes, 3), dict(kubernetes.pods)
    api = sockets.make(kubernetes.pods["turnpike-0"], {"$default": sockets.mock("{}")})
    connections = [sockets.Socket(pod, api) for pod in before.values() for _ in range(5)]
    with Callers(kubernetes, url) as callers:
        kubernetes.upgrade(render(values={"settings": {"max-request-mib": 9}}))
        assert settled(kubernetes, 3) == cluster
    assert set(callers.answers) == {200}, callers.answers
    assert all(kubernetes.pods[name] is not pod for name, pod in before.items())
    for client in connections:
        with pytest.raises(ConnectionClosed) as closed:
            client.hear()
        assert closed.value.rcvd.code == 1001


@pytest.mark.parametrize("pod", ["turnpike-0", "turnpike-2"])
def test_a_voter_that_lost_its_volume_joins_the_others_again(kubernetes, url, pod):
    cluster = settled(kubernetes, 3)
    kubernetes.lose(pod, volumes=True)
    kubernetes.upgrade(render())
    assert settled(kubernetes, 3) == cluster
    assert kubernetes.calls.call(url) == 200


def test_all_pods_are_lost_at_once_and_come_back_at_other_addresses(kubernetes, url):
    cluster = settled(kubernetes, 3)
    kubernetes.lose(*kubernetes.pods)
    kubernetes.upgrade(render())
    assert settled(kubernetes, 3) == cluster
    assert kubernetes.calls.call(url) == 200


def test_learners_serve_and_come_back_as_the_members_that_they_were(kubernetes, url):
    settled(kubernetes, 3)
    values = {"learners": {"enabled": True}}
    kubernetes.upgrade(render(values=values))
    settled(kubernetes, 3, learners=1)
    kubernetes.lose("turnpike-learner-0")
    kubernetes.upgrade(render(values=values))
    settled(kubernetes, 3, learners=1)
