"""The chart's pods, run from its manifests: a cluster is installed, scaled, updated and hurt."""

import re

import pytest
from websockets.exceptions import ConnectionClosed

import sockets
from charts import RELEASED_CHARTS, needs_helm, of_kind, render
from conftest import eventually, fetch, serve
from integrations import mock
from kubernetes_api import render_for
from kubernetes_cluster import Callers, JobFailed, cluster
from networks import mounts
from releases import needs_previous, needs_second

pytestmark = needs_helm

BASE = {"backup": {"schedule": "0 3 * * *", "claim": "backups", "keep": 2}}
DEPLOYMENT = {"enabled": True, "kind": "Deployment"}


@pytest.fixture(scope="module", autouse=True)
def locked():
    with mounts():
        yield


@pytest.fixture(scope="module")
def kubernetes(tmp_path_factory):
    """An installed release with the values `BASE`. Scenarios leave three voters behind."""
    with cluster(tmp_path_factory.mktemp("kubernetes")) as kubernetes:
        kubernetes.install(render(values=BASE))
        yield kubernetes


@pytest.fixture(scope="module")
def url(kubernetes):
    return deploy(kubernetes)


def deploy(kubernetes):
    """Deploys an API. Returns a function that gives its URL at a pod."""
    first = kubernetes.pods["turnpike-0"]
    address = serve(first, {"/hello": {"GET": (mock(response="hello"), {})}})("/hello")
    return lambda pod: address.replace(first.address("gateway"), pod.address("gateway"))


def settled(kubernetes, voters, learners=0):
    """Waits until all pods know exactly these pods as members; gives the cluster's id."""

    def agreed():
        views = [pod.status() for pod in kubernetes.pods.values()]
        if not all(views):
            return None
        seen = {
            (view["cluster"], *sorted(kind(member) for member in view["members"])) for view in views
        }
        expected = [f"turnpike-{number} votes" for number in range(voters)]
        expected += [f"{pod} learns" for pod in kubernetes.pods_of("turnpike-learner")]
        assert len(expected) == voters + learners
        cluster, *members = seen.pop()
        return not seen and members == sorted(expected) and cluster

    def kind(member):
        host = member["address"].rpartition(":")[0]
        names = {pod.ip: name for name, pod in kubernetes.pods.items()}
        role = "learns" if member["role"] == "learner" else "votes"
        return f"{names.get(host, host.split('.')[0])} {role}"

    return eventually(agreed, within=60, what=f"{voters} voters and {learners} learners")


def back_up(kubernetes, manifests):
    """Runs the CronJob once. Returns the names of the files on its volume."""
    (schedule,) = of_kind(manifests, "CronJob")
    kubernetes.run("backup", schedule["spec"]["jobTemplate"]["spec"]["template"])
    return sorted(file.name for file in kubernetes.volumes["backups"].iterdir())


def test_an_installation_is_one_cluster_and_passes_the_charts_test(kubernetes):
    settled(kubernetes, 3)
    (test,) = of_kind(render(), "Pod")
    kubernetes.run("test", test)


def test_a_scheduled_backup_is_dated_and_whole_and_replaces_the_oldest(kubernetes):
    volume = kubernetes.volume("backups")
    older = [f"turnpike-2020010{day}T030000Z.backup" for day in (1, 2)]
    for name in [*older, "other"]:
        (volume / name).touch()
    *kept, new = back_up(kubernetes, render(values=BASE))
    assert kept == ["other", older[1]] and re.fullmatch(r"turnpike-\d{8}T\d{6}Z.backup", new)
    done = kubernetes.pods["turnpike-0"].command("cluster", "verify", volume / new)
    assert done.returncode == 0, done.stderr


def test_an_upgrade_does_not_start_while_a_voter_is_down(kubernetes):
    settled(kubernetes, 3)
    kubernetes.lose("turnpike-0")
    before = dict(kubernetes.pods)
    with pytest.raises(JobFailed, match=r"voter \d+ at turnpike-0\.\S+ does not respond") as failed:
        kubernetes.upgrade(BASE | {"settings": {"max-request-mib": 9}})
    assert kubernetes.pods == before
    assert "--set upgradeCheck.enabled=false" in str(failed.value)
    kubernetes.upgrade(BASE | {"upgradeCheck": {"enabled": False}})
    settled(kubernetes, 3)


def test_voters_are_added_and_removed_while_apis_are_called(kubernetes, url):
    cluster, before = settled(kubernetes, 3), dict(kubernetes.pods)
    five = BASE | {"voters": {"replicas": 5}}
    with Callers(kubernetes, url) as callers:
        kubernetes.upgrade(five)
        assert settled(kubernetes, 5) == cluster
        kubernetes.upgrade(BASE)
        assert settled(kubernetes, 3) == cluster
        # On the volumes of those that have left.
        kubernetes.upgrade(five)
        assert settled(kubernetes, 5) == cluster
        # Without Helm's help nobody tells them to leave.
        kubernetes.update(render_for(kubernetes.running(), values=BASE))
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
        kubernetes.upgrade(BASE | {"settings": {"max-request-mib": 9}})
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
    kubernetes.heal()
    assert settled(kubernetes, 3) == cluster
    assert kubernetes.calls.call(url) == 200


def test_all_pods_are_lost_at_once_and_come_back_at_other_addresses(kubernetes, url):
    cluster = settled(kubernetes, 3)
    kubernetes.lose(*kubernetes.pods)
    kubernetes.heal()
    assert settled(kubernetes, 3) == cluster
    assert kubernetes.calls.call(url) == 200


def test_learners_come_back_as_the_same_members_or_leave_with_their_pods(kubernetes, url):
    settled(kubernetes, 3)
    # The voters keep their values, so that they are not restarted.
    values = kubernetes.values or BASE
    kubernetes.upgrade(values | {"learners": {"enabled": True}})
    settled(kubernetes, 3, learners=1)
    kubernetes.lose("turnpike-learner-0")
    kubernetes.heal()
    settled(kubernetes, 3, learners=1)
    with Callers(kubernetes, url) as callers:
        kubernetes.upgrade(values | {"learners": DEPLOYMENT})
        settled(kubernetes, 3, learners=1)
        kubernetes.scale("turnpike-learner", 0)
        settled(kubernetes, 3)
    assert set(callers.answers) == {200}, callers.answers
    kubernetes.upgrade(values)


def test_a_trial_grows_to_three_voters_with_only_ipv6_and_any_user(tmp_path):
    values = {
        "service": {"ipFamilies": ["IPv6"]},
        "podSecurityContext": dict.fromkeys(["runAsUser", "runAsGroup", "fsGroup"]),
    }
    with cluster(tmp_path, ipv6=True) as kubernetes:
        kubernetes.install(render(values=values | {"voters": {"replicas": 1}}))
        identity, first, url = (
            settled(kubernetes, 1),
            kubernetes.pods["turnpike-0"],
            deploy(kubernetes),
        )
        kubernetes.upgrade(values | {"learners": DEPLOYMENT | {"timeoutSeconds": 10}})
        assert settled(kubernetes, 3, learners=1) == identity
        assert kubernetes.pods["turnpike-0"] is first
        for pod in kubernetes.pods.values():
            assert fetch(url(pod)).status == 200
            assert fetch(f"http://{pod.address('metrics')}/metrics").status == 200
        # A killed pod cannot leave, so the leader removes it.
        kubernetes.lose(*kubernetes.pods_of("turnpike-learner"))
        settled(kubernetes, 3)


def test_two_upgrades_rotate_the_cluster_secret_and_no_call_fails(tmp_path):
    values = {"learners": DEPLOYMENT}
    with cluster(tmp_path) as kubernetes:
        kubernetes.install(render(values=values))
        identity, url = settled(kubernetes, 3, learners=1), deploy(kubernetes)
        key = kubernetes.pods["turnpike-0"].client().create_api_key(name="before")
        kubernetes.secrets["new"] = kubernetes.secrets["turnpike"] | {"cluster-secret": "n" * 43}
        with Callers(kubernetes, url) as callers:
            kubernetes.upgrade(values | {"nextSecret": "new"})
            kubernetes.upgrade(values | {"secret": "new"})
            assert settled(kubernetes, 3, learners=1) == identity
        assert set(callers.answers) == {200}, callers.answers
        for pod in kubernetes.pods.values():
            assert kubernetes.secrets["turnpike"]["cluster-secret"] not in pod.environment.values()
            read = pod.client().get_api_key(apiKey=key["id"], includeValue=True)
            assert read["value"] == key["value"]


@needs_previous
@needs_second
@pytest.mark.parametrize("version", RELEASED_CHARTS)
def test_a_release_of_an_earlier_chart_is_checked_and_upgraded(tmp_path, version):
    values = {"backup": {"schedule": "0 3 * * *", "claim": "backups"}}
    with cluster(tmp_path) as kubernetes:
        kubernetes.install(render(values=values, chart=RELEASED_CHARTS[version]))
        identity, url = settled(kubernetes, 3), deploy(kubernetes)
        kubernetes.lose("turnpike-0")
        with pytest.raises(JobFailed, match="does not respond"):
            kubernetes.upgrade(values)
        kubernetes.heal()
        settled(kubernetes, 3)
        with Callers(kubernetes, url) as callers:
            # First only the chart, as with a values file that pins the image.
            manifests = kubernetes.upgrade(values | {"image": {"tag": version}})
            assert len(back_up(kubernetes, manifests)) == 1
            if version == "0.2.0":
                # The API is never called. Later releases do not connect to its backend.
                backend = {"type": "http_proxy", "httpMethod": "GET", "uri": "http://169.254.10.10"}
                serve(kubernetes.pods["turnpike-0"], {"/a": {"GET": (backend, {})}})
                with pytest.raises(JobFailed, match="acceptFindings=true"):
                    kubernetes.upgrade(values)
                values["upgradeCheck"] = {"acceptFindings": True}
            assert len(back_up(kubernetes, kubernetes.upgrade(values))) == 2
            assert settled(kubernetes, 3) == identity
        assert set(callers.answers) == {200}, callers.answers
