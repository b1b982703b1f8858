"""The chart on real Kubernetes with cached DNS: installed, upgraded, scaled and hurt."""

import contextlib
import os
import pathlib
import re
import signal

import pytest
import yaml
from websockets.exceptions import ConnectionClosed

import sockets
from charts import CHART, PREVIOUS_CHART, needs_helm
from conftest import BINARY, eventually, fetch, serve
from kubernetes_cluster import SMALL, CommandFailed, Release, Traffic
from kubernetes_machine import IPV4, IPV6, IS_FETCHED, machine
from manual import block
from releases import PREVIOUS, PREVIOUS_VERSION, needs_previous
from resumable import Crowd, needs_clients
from shrinking import Callers, Seller, admitted, states

pytestmark = [
    needs_helm,
    needs_previous,
    pytest.mark.skipif(os.geteuid() != 0, reason="only root can run Kubernetes"),
    pytest.mark.skipif(not IS_FETCHED, reason="run `tests/fetch-tools kubernetes`"),
]

VERSION = yaml.safe_load((CHART / "Chart.yaml").read_text())["appVersion"]
BACKUPS = {"backup": {"schedule": "0 3 1 1 *", "claim": "backups", "keep": 2}}
DEPLOYMENT = {"enabled": True, "kind": "Deployment", "min": 1}
TRIAL = {
    "service": {"ipFamilies": ["IPv6"]},
    "settings": {"shutdown-delay-seconds": 1},
    "voters": {"replicas": 1, "resources": {"requests": {"cpu": "10m"}}},
}


@pytest.fixture(scope="class")
def kubernetes(request, tmp_path_factory):
    """The working directory of a cluster with the class's addresses."""
    work = tmp_path_factory.mktemp("kubernetes")
    binaries = {VERSION: BINARY, PREVIOUS_VERSION: PREVIOUS}
    with machine(work, binaries, request.cls.addresses):
        yield work


@contextlib.contextmanager
def new_release(kubernetes, namespace, values):
    release = Release(kubernetes, namespace, values)
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    claim = {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}}
    release.kubectl("create", "--filename", "-", manifest=claim | {"spec": spec})
    try:
        yield release
    finally:
        release.uninstall()


def back_up(release, name):
    """Runs the CronJob once. Returns the names of the files on its volume."""
    release.kubectl("create", "job", name, "--from", "cronjob/turnpike-backup")
    release.kubectl("wait", f"job/{name}", "--for", "condition=complete", "--timeout", "2m")
    return sorted(file.name for file in release.volume("backups").iterdir())


def process_of(release, pod):
    """The ID of the process of a pod's node, which has the pod's data directory locked."""
    lock = (release.volume(f"data-{pod}") / "lock").stat().st_ino
    line = re.compile(rf"FLOCK +ADVISORY +WRITE +(\d+) \w+:\w+:{lock} ")
    # The list can repeat or omit a line while other processes take and release locks.
    (process,) = eventually(lambda: {*line.findall(pathlib.Path("/proc/locks").read_text())})
    return int(process)


@contextlib.contextmanager
def frozen(release, pod):
    process = process_of(release, pod)
    os.kill(process, signal.SIGSTOP)
    try:
        yield
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(process, signal.SIGCONT)


class TestThreeVoters:
    """The scenarios share one release, and leave three voters behind."""

    addresses = IPV4

    @pytest.fixture(scope="class")
    def release(self, kubernetes):
        """Installed by the previous release, and upgraded under load."""
        with new_release(kubernetes, "gateways", BACKUPS) as release:
            release.upgrade(chart=PREVIOUS_CHART)
            release.cluster, release.traffic = release.settled(3), Traffic(release)
            with release.traffic:
                release.upgrade()
                assert release.settled(3) == release.cluster
            yield release

    def test_the_previous_release_is_upgraded_without_a_failed_call(self, release):
        members = release.service().status()["members"]
        assert [member["release"] for member in members] == [VERSION] * 3
        release.run("helm", "test", "turnpike")

    @pytest.mark.parametrize(
        "number", [1, *(pytest.param(it, marks=pytest.mark.long) for it in (2, 3))]
    )
    @needs_clients
    def test_an_update_goes_from_pod_to_pod_and_no_call_fails(self, release, number):
        before, pods = release.uids(), [release.pod(name) for name in release.pods()]
        api = sockets.make(pods[0], {"$default": sockets.mock("{}")})
        connections = [sockets.Socket(pod, api) for pod in pods for _ in range(5)]
        release.values["podAnnotations"] = {"update": str(number)}
        service, crowd = release.service(), Crowd(pods[0], has_backend=False)
        resuming = crowd.talking(service.url(crowd.api, "prod"), 9, pause=1000, **service.root)
        with release.traffic, resuming:
            release.upgrade()
            assert release.settled(3) == release.cluster
        assert crowd.report["faults"] == {}, crowd.report
        assert not before.items() & release.uids().items()
        for client in connections:
            with pytest.raises(ConnectionClosed) as closed:
                client.hear()
            assert closed.value.rcvd.code == 1001

    def test_one_voter_at_a_time_is_evicted_and_no_call_fails(self, release):
        def evict(pod):
            path = f"/api/v1/namespaces/{release.namespace}/pods/{pod}/eviction"
            eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
            release.kubectl("create", "--raw", path, "--filename", "-", manifest=eviction)

        before = release.uids()
        release.kubectl("wait", "pdb/turnpike", "--for", "jsonpath={.status.disruptionsAllowed}=1")
        with release.traffic:
            evict("turnpike-1")
            with pytest.raises(CommandFailed, match="disruption budget"):
                evict("turnpike-2")
            assert release.settled(3) == release.cluster
        assert {name for name, _ in before.items() - release.uids().items()} == {"turnpike-1"}

    @pytest.mark.parametrize(
        "pod", ["turnpike-0", pytest.param("turnpike-2", marks=pytest.mark.long)]
    )
    def test_a_voter_that_lost_its_volume_joins_the_others_again(self, release, pod):
        before = release.pod(pod).status()["node"]["id"]
        only_id = ("--ignore-not-found", "--output=jsonpath={.metadata.uid}")
        claim = lambda: release.kubectl("get", "pvc", f"data-{pod}", *only_id)
        lost = claim()
        with release.traffic:
            release.kubectl("delete", "pvc", f"data-{pod}", "--wait=false")
            release.delete_pods(pod)
            eventually(lambda: claim() != lost, within=120, pause=1)
            # A pod that was created before the old claim disappeared gets no new claim.
            if not claim():
                release.delete_pods(pod)
            assert release.settled(3) == release.cluster
        assert before not in [member["id"] for member in release.pod(pod).status()["members"]]

    def test_all_pods_are_lost_at_once_and_come_back_at_other_addresses(self, release):
        release.delete_pods(*release.pods(), grace=1)
        assert release.settled(3) == release.cluster
        eventually(lambda: release.traffic.request() == 200)

    def test_an_upgrade_does_not_start_while_a_voter_is_down(self, release):
        before = release.uids()
        with frozen(release, "turnpike-0"):
            release.kubectl("wait", "pod/turnpike-0", "--for", "condition=ready=false")
            with pytest.raises(
                CommandFailed, match=r"at turnpike-0\.\S+ does not respond"
            ) as failed:
                release.upgrade({"settings": {"max-request-mib": 9}})
            assert "--set upgradeCheck.enabled=false" in str(failed.value)
            assert release.uids() == before
            release.upgrade({"upgradeCheck": {"enabled": False}}, "--wait=hookOnly")
        assert release.settled(3) == release.cluster
        # If the freeze has outlasted the liveness probe, the kubelet is about to restart the node,
        # which would refuse the calls of a later scenario.
        release.delete_pods("turnpike-0")
        assert release.settled(3) == release.cluster

    def test_a_scheduled_backup_is_dated_and_whole_and_replaces_the_oldest(self, release):
        volume = release.volume("backups")
        older = [f"turnpike-2020010{day}T030000Z.backup" for day in (1, 2)]
        for name in [*older, "other"]:
            (volume / name).touch()
        *kept, new = back_up(release, "manual")
        assert kept == ["other", older[1]] and re.fullmatch(r"turnpike-\d{8}T\d{6}Z.backup", new)
        done = release.service().command("cluster", "verify", volume / new)
        assert done.returncode == 0, done.stderr

    def test_voters_and_learners_come_and_go_and_no_call_fails(self, release):
        before = release.uids()
        with release.traffic:
            release.upgrade({"voters": {"replicas": 5}, "learners": {"enabled": True, "min": 1}})
            assert release.settled(5, learners=1) == release.cluster
            # Without Helm's help, nobody tells a voter to leave.
            release.kubectl("scale", "statefulset/turnpike", "--replicas", "4")
            release.delete_pods("turnpike-learner-0")
            release.kubectl(
                "exec", "turnpike-0", "--", "turnpike", "cluster", "remove", "turnpike-4"
            )
            assert release.settled(4, learners=1) == release.cluster
            release.upgrade({"learners": DEPLOYMENT}, "--force-conflicts")
            assert release.settled(3, learners=1) == release.cluster
            release.upgrade()
            assert release.settled(3) == release.cluster
        assert release.uids() == before, "the voters that stay are not restarted"

    def test_an_upgrade_stops_at_a_finding_until_it_is_accepted(self, kubernetes):
        """The scenario has a release of its own."""
        with new_release(kubernetes, "earlier", {}) as release:
            release.upgrade(chart=PREVIOUS_CHART)
            cluster = release.settled(3)
            # First only the chart, as with a values file that pins the image.
            release.values["backup"] = {"schedule": "0 3 1 1 *", "claim": "backups"}
            release.upgrade({"image": {"tag": PREVIOUS_VERSION}})
            assert release.settled(3) == cluster
            assert len(back_up(release, "before")) == 1
            # Behavior version 0.2 has no safe conversion of this setting. The API is never called.
            backend = {"type": "http_proxy", "httpMethod": "GET", "uri": "https://127.0.0.1:1"}
            backend["tlsConfig"] = {"insecureSkipVerification": True}
            serve(release.service(), {"/a": {"GET": (backend, {})}})
            client = release.service().client()
            (api,) = (it["id"] for it in client.get_rest_apis()["items"])
            arn = f"arn:aws:apigateway:us-east-1::/restapis/{api}"
            client.tag_resource(resourceArn=arn, tags={"turnpike:behavior-version": "0.2"})
            client.create_deployment(restApiId=api, stageName="prod")
            with pytest.raises(CommandFailed, match="acceptFindings=true"):
                release.upgrade()
            release.upgrade({"upgradeCheck": {"acceptFindings": True}})
            assert release.settled(3) == cluster
            assert len(back_up(release, "after")) == 2


class TestLearners:
    addresses = IPV4

    @pytest.fixture
    def release(self, kubernetes):
        with new_release(kubernetes, "scaled", {}) as release:
            release.upgrade({"learners": {"enabled": True}})
            yield release

    # A node that is starved of CPU or disk time rejects requests that wait for a lease or a token.
    @pytest.mark.alone
    def test_learners_scale_from_two_to_six_and_back_and_no_call_fails(self, release):
        def scale(count):
            release.kubectl("scale", "statefulset/turnpike-learner", "--replicas", count)

        cluster = release.settled(3, learners=2)
        service = release.service()
        seller = Seller(service)
        with Callers(seller.calls, [service]) as callers:
            scale(6)
            assert release.settled(3, learners=6) == cluster
            scale(2)
            eventually(lambda: len(release.pods()) == 5, within=180, pause=1)
            callers.wait_for(60)
        apis = (seller.store.api, seller.throttled)
        failures = [service.command("failures", api, "prod").stdout for api in apis]
        assert set(callers.statuses) == {200}, f"{callers.results}\n{release.logs()}\n{failures}"
        stopped = [node for node, state in states(service).items() if state == "stopped"]
        assert len(stopped) == 4
        shares = [admitted(call, [service], 8) for call in seller.calls]
        print(f"requests: {dict(callers.statuses)}; admitted of each limit: {shares}")
        # If the stopped learners kept their shares, five ninths would remain.
        assert all(0.8 < share < 1.1 for share in shares), shares
        assert seller.billed() == seller.served
        for node in stopped:
            service.command("cluster", "remove", node).check_returncode()


class TestTrials:
    """Each scenario has a release of its own, in a cluster without IPv4."""

    addresses = IPV6

    def test_a_trial_grows_to_three_voters_with_any_user(self, kubernetes):
        # What OpenShift assigns to a pod that names no user.
        user = {"runAsUser": 1000660000, "runAsGroup": 0, "fsGroup": 1000660000}
        with new_release(kubernetes, "trial", TRIAL | {"podSecurityContext": user}) as release:
            # Without --wait, the hook that applies the files starts before the node is ready.
            release.upgrade(yaml.safe_load(block("chart_apis")), "--wait=hookOnly")
            orders = f"http://{release.service().address('gateway')}/orders"
            with pytest.raises(CommandFailed, match="did you mean backend"):
                release.upgrade({"apis": {"shop": "name: shop\nbakend: http://a"}})
            assert fetch(orders, headers={"Host": "api.example.com"}).status == 401
            cluster, traffic = release.settled(1), Traffic(release)
            before = release.uids()
            with traffic:
                learners = DEPLOYMENT | {"timeoutSeconds": 10}
                release.upgrade({"voters": {"replicas": 3}, "learners": learners})
                assert release.settled(3, learners=1) == cluster
            assert before.items() <= release.uids().items()
            for name in release.pods():
                assert fetch(f"http://{release.pod(name).address('metrics')}/metrics").status == 200

    def test_a_new_installation_rotates_its_secret_and_no_call_fails(self, kubernetes):
        values = {"service": TRIAL["service"], "learners": SMALL | DEPLOYMENT}
        with new_release(kubernetes, "rotated", values) as release:
            release.upgrade()
            cluster = release.settled(3, learners=1)
            key = release.service().client().create_api_key(name="before")
            new = release.secret("turnpike") | {"cluster-secret": "n" * 43}
            literals = [f"--from-literal={name}={text}" for name, text in new.items()]
            release.kubectl("create", "secret", "generic", "new", *literals)
            with Traffic(release):
                for step in ("nextSecret", "secret"):
                    release.upgrade({step: "new"})
                    assert release.settled(3, learners=1) == cluster
            for name in release.pods():
                read = release.pod(name).client().get_api_key(apiKey=key["id"], includeValue=True)
                assert read["value"] == key["value"]
