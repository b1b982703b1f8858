"""The chart's manifests: valid for Kubernetes, and true of the program that they run."""

import functools
import json
import re
import subprocess

import kubernetes_validate
import pytest
import yaml

from charts import CHART, containers, helm, hook, needs_helm, of_kind, pods, render
from conftest import BINARY
from kubernetes_api import render_for

pytestmark = needs_helm

# The chart's kubeVersion, and the newest that there are schemas of.
VERSIONS = ("1.30", kubernetes_validate.latest_version())
# The library would parse all of Kubernetes' definitions again for each manifest.
read_schema = functools.cache(kubernetes_validate.utils.schema_contents)
# Kinds of other projects, of which Kubernetes has no schemas.
FOREIGN = {"HTTPRoute", "ServiceMonitor", "PrometheusRule"}
PEER = {"namespaceSelector": {"matchLabels": {"team": "operations"}}}
VALUES = {
    "defaults": {},
    "five voters": {"voters": {"replicas": 5}},
    "a cluster that exists": {"bootstrap": False, "secret": "kept-elsewhere"},
    "an encryption key": {"encryptionSecret": "of-the-operator"},
    "certificates": {
        "tlsSecret": "certificates",
        "service": {"tlsPort": 8443},
        "networkPolicy": {"enabled": True},
    },
    "settings": {
        "settings": {
            "websocket-connections": 2_000_000,
            "websocket-pings-count": False,
            "aws-strict": True,
            "region": "eu-central-1",
            "drain-seconds": 300,
            "public-url": "https://apis.example.com",
            "logs-to": ["stdout", "http://collector:4318"],
            "traces-to": "http://collector:4318",
            "denied-destinations": [],
            "disk-reserve-mib": 0,
            "logs-days": 7,
        },
        "env": [
            {"name": "RUST_LOG", "value": "info"},
            {"name": "AWS_REGION", "valueFrom": {"configMapKeyRef": {"name": "aws", "key": "it"}}},
        ],
    },
    "learners that come and go, on both IP families": {
        "learners": {
            "enabled": True,
            "kind": "Deployment",
            "timeoutSeconds": 30,
            "behavior": {"scaleDown": {"stabilizationWindowSeconds": 600}},
            "volume": {"storageClass": "fast"},
        },
        "nextSecret": "kept-elsewhere",
        "service": {"ipFamilies": ["IPv4", "IPv6"], "ipFamilyPolicy": "RequireDualStack"},
    },
    "everything": {
        "image": {"repository": "registry.example/turnpike", "pullSecrets": ["registry"]},
        "voters": {"volume": {"size": "100Gi", "storageClass": "fast"}},
        "learners": {"enabled": True, "max": 30, "volume": {"storageClass": "fast"}},
        "commonLabels": {"team": "apis"},
        "apis": {"shop": {"backend": "http://shop"}, "text": "name: text\nenvironments: {a: {}}"},
        "apply": {"environment": "a", "wait": True, "removePlansWithKeys": True},
        "backup": {"schedule": "0 3 * * *", "claim": "backups"},
        "serviceAccount": {"annotations": {"eks.amazonaws.com/role-arn": "arn:aws:iam::1:role/a"}},
        "podAnnotations": {"example.com/team": "apis"},
        "nodeSelector": {"kubernetes.io/arch": "amd64"},
        "tolerations": [{"key": "gateways", "operator": "Exists"}],
        "priorityClassName": "high",
        "service": {
            "type": "LoadBalancer",
            "port": 8000,
            "externalTrafficPolicy": "Local",
            "annotations": {"example.com/a": "b"},
        },
        "trustedProxies": ["10.1.0.0/16", "fd00::1"],
        "proxyProtocol": True,
        "ingress": {
            "enabled": True,
            "className": "nginx",
            "hosts": ["api.example.com", "*.apis.example.com"],
            "tlsSecret": "certificate",
        },
        "httpRoute": {
            "enabled": True,
            "hostnames": ["api.example.com"],
            "parentRefs": [{"name": "public", "namespace": "gateways"}],
        },
        "networkPolicy": {"enabled": True, "admin": [PEER], "metrics": [PEER]},
        "serviceMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
        "prometheusRule": {"enabled": True},
        "dashboards": {"enabled": True},
    },
}
REFUSED = {
    "an even number of voters": ({"voters": {"replicas": 4}}, "/voters/replicas"),
    "a value that there isn't": ({"voter": {"replicas": 3}}, "voter"),
    "a flag that there isn't": ({"settings": {"max-request-mb": 3}}, "max-request-mb"),
    "a flag that the chart gives": (
        {"settings": {"join": "elsewhere:9400"}},
        "use voters.replicas",
    ),
    "a flag that has a value": ({"settings": {"proxy-protocol": True}}, "use proxyProtocol"),
    "a number out of range": ({"settings": {"max-request-mib": 1025}}, "max-request-mib"),
    "a list that would select its default": (
        {"settings": {"allowed-destinations": []}},
        "allowed-destinations",
    ),
    "two encryption keys": (
        {"encryptionSecret": "a", "settings": {"encryption-key-file": "/b"}},
        "remove one of them",
    ),
    "a variable that the chart sets": (
        {"extraEnv": [{"name": "TURNPIKE_CLUSTER_SECRET", "valueFrom": {}}]},
        "already sets",
    ),
    "a label of a selector": ({"podLabels": {"turnpike/role": "voter"}}, "turnpike/role"),
    "a node port of a ClusterIP": ({"service": {"nodePort": 30080}}, "/service/nodePort"),
    "a timeout without effect": ({"learners": {"timeoutSeconds": 9}}, "kind=Deployment"),
    "an image that is too old": ({"image": {"tag": "0.4.0"}}, "0.5.0 or later"),
    "a variable that has a setting": ({"env": [{"name": "TURNPIKE_ADMIN_AUTH"}]}, "/env/0/name"),
    "a header that Helm would change": (
        {"apis": {"a": {"environments": {"b": {"headers": {"request": {"x-version": 1.10}}}}}}},
        "x-version",
    ),
    "no private network": ({"privateNetworks": []}, "/privateNetworks"),
    "the PROXY protocol without proxies": ({"proxyProtocol": True}, "/trustedProxies"),
    "a traffic policy without external traffic": (
        {"service": {"externalTrafficPolicy": "Local"}},
        "/service/externalTrafficPolicy",
    ),
    "an Ingress without hosts": ({"ingress": {"enabled": True}}, "/ingress/hosts"),
    "a route without Gateway": ({"httpRoute": {"enabled": True}}, "/httpRoute/parentRefs"),
    "backups that go nowhere": ({"backup": {"schedule": "0 3 * * *"}}, "/backup/claim"),
    "nodes without limits": (
        {"voters": {"resources": {"limits": {"memory": None}}}},
        "/voters/resources/limits",
    ),
}


@pytest.fixture(scope="module", params=VALUES)
def manifests(request):
    return render(values=VALUES[request.param], name="apis")


def chosen(manifests, selector):
    """The pods that a selector chooses."""
    return {
        name: pod["spec"]
        for name, pod in pods(manifests).items()
        if selector.items() <= pod["metadata"]["labels"].items()
    }


@functools.cache
def help_of(*command):
    done = subprocess.run([BINARY, *command, "--help"], capture_output=True, text=True, check=True)
    return done.stdout


def flags_of(*command):
    return set(re.findall(r"^ +(?:-\w, )?--([a-z0-9-]+)", help_of(*command), re.M))


def test_the_chart_has_no_faults_that_helm_knows():
    done = helm("lint", "--strict", CHART)
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_chart_runs_the_release_that_it_comes_with():
    release = re.search(r'^version = "(.+)"', (CHART.parent / "Cargo.toml").read_text(), re.M)[1]
    about = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert (about["version"], about["appVersion"]) == (release, release)


@pytest.mark.parametrize("version", VERSIONS)
def test_manifests_have_kubernetes_schemas(manifests, version, monkeypatch):
    monkeypatch.setattr(kubernetes_validate.utils, "schema_contents", read_schema)
    for manifest in manifests:
        if manifest["kind"] not in FOREIGN:
            kubernetes_validate.validate(manifest, version, strict=True)


def test_secrets_stand_in_secrets_alone(manifests):
    others = [manifest for manifest in manifests if manifest["kind"] != "Secret"]
    for secret in of_kind(manifests, "Secret"):
        for value in (secret.get("stringData") or secret["data"]).values():
            assert len(value) >= 20 and value not in json.dumps(others)
    made = {secret["metadata"]["name"] for secret in of_kind(manifests, "Secret")}
    for container in containers(manifests):
        for entry in container["env"]:
            if "SECRET" in entry["name"]:
                assert entry["valueFrom"]["secretKeyRef"]["name"] in made | {"kept-elsewhere"}


def test_volumes_that_containers_mount_exist(manifests):
    for manifest in of_kind(manifests, "StatefulSet", "Deployment", "Job", "CronJob"):
        claims = manifest["spec"].get("volumeClaimTemplates", [])
        pod = pods([manifest])[manifest["metadata"]["name"]]["spec"]
        there = {one["name"]: one for one in pod.get("volumes", [])}
        there |= {one["metadata"]["name"]: one for one in claims}
        for container in containers([manifest]):
            mounts = {one["name"]: one["mountPath"] for one in container.get("volumeMounts", [])}
            assert mounts.keys() <= there.keys()
            variables = {one["name"]: one.get("value") for one in container["env"]}
            file = variables.get("TURNPIKE_ENCRYPTION_KEY_FILE")
            assert ("encryption" in mounts) == bool(file)
            if file:
                assert file == mounts["encryption"] + "/encryption-key"
                assert there["encryption"]["secret"]["secretName"] == "of-the-operator"
            directory = [word for word in container["args"] if "--tls-certificates=" in word]
            assert ("tls" in mounts) == bool(directory)
            if directory:
                assert directory == [f"--tls-certificates={mounts['tls']}"]
                assert there["tls"]["secret"]["secretName"] == "certificates"


def test_ports_with_tls_are_reached_as_those_without():
    manifests = render(values=VALUES["certificates"])
    for (node,) in (pod["spec"]["containers"] for pod in pods(manifests).values()):
        if node["args"][0] != "serve":
            continue
        given = dict(re.findall(r"--(tls-\w+)=0.0.0.0:(\d+)", " ".join(node["args"])))
        ports = {port["name"]: str(port["containerPort"]) for port in node["ports"]}
        assert given == {name: port for name, port in ports.items() if name.startswith("tls-")}
        assert given.keys() == {"tls-gateway", "tls-admin", "tls-metrics"}
    served = [
        {port["targetPort"] for port in service["spec"]["ports"]}
        for service in of_kind(manifests, "Service")
    ]
    (policy,) = of_kind(manifests, "NetworkPolicy")
    served += [{port["port"] for port in rule["ports"]} for rule in policy["spec"]["ingress"]]
    for ports in served:
        plain = {port for port in ports if not port.startswith("tls-")}
        assert ports - plain == {f"tls-{port}" for port in plain - {"cluster"}}


def test_containers_have_limits_and_few_rights(manifests):
    for container in containers(manifests):
        assert container["resources"]["limits"].keys() >= {"cpu", "memory"}
        assert container["securityContext"] == {
            "allowPrivilegeEscalation": False,
            "readOnlyRootFilesystem": True,
            "capabilities": {"drop": ["ALL"]},
        }
    for pod in pods(manifests).values():
        rights = pod["spec"]["securityContext"]
        assert rights["runAsNonRoot"] and rights["runAsUser"] > 0
        assert rights["seccompProfile"] == {"type": "RuntimeDefault"}
        assert pod["spec"]["automountServiceAccountToken"] is False


def test_nodes_are_probed_and_have_time_to_drain(manifests):
    for manifest in of_kind(manifests, "StatefulSet", "Deployment"):
        spec = manifest["spec"]["template"]["spec"]
        (node,) = spec["containers"]
        ports = {port["name"] for port in node["ports"]}
        for probe in ("startupProbe", "livenessProbe", "readinessProbe"):
            assert node[probe]["httpGet"]["port"] in ports
        given = {entry["name"]: entry.get("value") for entry in node["env"]}
        drains = [
            int(
                given.get(f"TURNPIKE_{name}")
                or re.search(rf"{name}=\]\s+\[default: (\d+)", text)[1]
            )
            for text in [help_of("serve")]
            for name in ("DRAIN_SECONDS", "WEBSOCKET_DRAIN_SECONDS")
        ]
        notice = node["lifecycle"]["preStop"]["sleep"]["seconds"]
        assert spec["terminationGracePeriodSeconds"] > notice + sum(drains)


def test_selectors_choose_nodes_and_nothing_else(manifests):
    sets = {
        manifest["metadata"]["name"]: manifest
        for manifest in of_kind(manifests, "StatefulSet", "Deployment")
    }
    for name, manifest in sets.items():
        assert set(chosen(manifests, manifest["spec"]["selector"]["matchLabels"])) == {name}
        for constraint in manifest["spec"]["template"]["spec"]["topologySpreadConstraints"]:
            assert set(chosen(manifests, constraint["labelSelector"]["matchLabels"])) == {name}
    for service in of_kind(manifests, "Service"):
        found = chosen(manifests, service["spec"]["selector"])
        assert found.keys() == sets.keys()
        for port in service["spec"]["ports"]:
            for spec in found.values():
                ports = {port["name"] for port in spec["containers"][0]["ports"]}
                assert port["targetPort"] in ports
    for policy in of_kind(manifests, "NetworkPolicy"):
        assert chosen(manifests, policy["spec"]["podSelector"]["matchLabels"]).keys() == sets.keys()
    for scaler in of_kind(manifests, "HorizontalPodAutoscaler"):
        target = scaler["spec"]["scaleTargetRef"]
        assert sets[target["name"]]["kind"] == target["kind"]
        assert "replicas" not in sets[target["name"]]["spec"]


def test_names_of_one_manifest_exist_in_another(manifests):
    services = {
        service["metadata"]["name"]: service["spec"] for service in of_kind(manifests, "Service")
    }
    for manifest in of_kind(manifests, "StatefulSet"):
        peers = services[manifest["spec"]["serviceName"]]
        assert peers["clusterIP"] == "None" and peers["publishNotReadyAddresses"] is True
        joined = f".{manifest['spec']['serviceName']}.gateways.svc:9400"
        flags = dict(
            word.partition("=")[::2]
            for word in manifest["spec"]["template"]["spec"]["containers"][0]["args"]
        )
        assert flags["--advertise"] == f"$(POD_NAME){joined}"
        assert flags["--join"] == ",".join(f"apis-turnpike-{n}{joined}" for n in range(5))
    named = lambda service, **port: [
        one for one in services[service]["ports"] if port.items() <= one.items()
    ]
    for ingress in of_kind(manifests, "Ingress"):
        for rule in ingress["spec"]["rules"]:
            backend = rule["http"]["paths"][0]["backend"]["service"]
            assert named(backend["name"], name=backend["port"]["name"])
    for route in of_kind(manifests, "HTTPRoute"):
        (backend,) = route["spec"]["rules"][0]["backendRefs"]
        assert named(backend["name"], port=backend["port"])
    for monitor in of_kind(manifests, "ServiceMonitor"):
        wanted = monitor["spec"]["selector"]["matchLabels"].items()
        (service,) = [
            one
            for one in of_kind(manifests, "Service")
            if wanted <= one["metadata"]["labels"].items()
        ]
        assert named(service["metadata"]["name"], name=monitor["spec"]["endpoints"][0]["port"])


def test_evictions_leave_a_majority(manifests):
    (voters,) = [
        manifest["spec"]
        for manifest in of_kind(manifests, "StatefulSet")
        if "--learner" not in manifest["spec"]["template"]["spec"]["containers"][0]["args"]
    ]
    (budget,) = [
        budget["spec"]
        for budget in of_kind(manifests, "PodDisruptionBudget")
        if budget["spec"]["selector"] == voters["selector"]
    ]
    assert voters["replicas"] - budget["maxUnavailable"] > voters["replicas"] / 2


def test_only_the_first_installation_begins_a_cluster(manifests):
    for manifest in manifests:
        begins = "--bootstrap" in json.dumps(manifest)
        assert not begins or (manifest["kind"], hook(manifest)) == ("Job", "pre-install")
    # Helm deletes a hook before it makes it again, unless it is told when else.
    for manifest in filter(hook, of_kind(manifests, "PersistentVolumeClaim", "Secret")):
        policy = manifest["metadata"]["annotations"]["helm.sh/hook-delete-policy"]
        assert policy == "hook-failed"


def test_the_program_has_the_flags_and_variables_that_pods_give(manifests):
    settings = (CHART.parent / "docs/settings.md").read_text()
    for container in containers(manifests):
        words = [word for word in container["args"] if word[0].isalpha()]
        flags = {word[2:].partition("=")[0] for word in container["args"] if word.startswith("--")}
        assert flags <= flags_of(*words)
        for entry in container["env"]:
            if entry["name"].startswith("TURNPIKE_"):
                assert f"`{entry['name']}`" in settings


def test_settings_are_exactly_the_flags_of_serve():
    schema = json.loads((CHART / "values.schema.json").read_text())
    assert schema["properties"]["settings"]["properties"].keys() == flags_of("serve") - {
        "help",
        "version",
    }


def test_metrics_listen_where_the_admin_api_does(manifests):
    for node in filter(lambda it: it["args"][0] == "serve", containers(manifests)):
        flags = dict(word.partition("=")[::2] for word in node["args"])
        assert flags["--metrics"] == flags["--admin"].replace(":9000", ":9090")


def test_flags_that_the_chart_sets_are_reserved(manifests):
    reserved = json.loads((CHART / "reserved-settings.json").read_text()).keys()
    given = VALUES["settings"]["settings"].keys() | {"encryption-key-file"}
    for node in filter(lambda it: it["args"][0] == "serve", containers(manifests)):
        flags = {word[2:].partition("=")[0] for word in node["args"][1:]}
        names = {entry["name"].removeprefix("TURNPIKE_") for entry in node["env"]}
        flags |= {name.lower().replace("_", "-") for name in names} & flags_of("serve")
        assert flags - given <= reserved


def test_notes_name_what_there_is():
    done = helm("install", "apis", CHART, "--dry-run=client", "--namespace", "gateways")
    notes = done.stdout.partition("NOTES:")[2]
    named = re.findall(r"(service/|secret |exec )([\w-]+)", notes)
    kinds = {"service/": "Service", "secret ": "Secret", "exec ": "StatefulSet"}
    names = {(one["kind"], one["metadata"]["name"]) for one in render(name="apis")}
    assert named
    for word, name in named:
        assert (kinds[word], name.removesuffix("-0")) in names, notes


def test_a_node_reads_the_settings_as_they_were_given():
    (voters,) = of_kind(render(values=VALUES["settings"]), "StatefulSet")
    entries = voters["spec"]["template"]["spec"]["containers"][0]["env"]
    environment = {entry["name"]: entry["value"] for entry in entries if "value" in entry}
    command = [BINARY, "config", "print", "--output=json"]
    done = subprocess.run(command, env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    read = {one["name"]: one["value"] for one in json.loads(done.stdout)["settings"]}
    for name, value in VALUES["settings"]["settings"].items():
        assert str(read[name]) in (str(value), str([value])), name


@pytest.mark.parametrize(
    "values, expected",
    [
        ({}, "127.0.0.0/8,::1/128"),
        ({"privateNetworks": ["10.1.0.0/16=vpce-1@vpc-2", "::1"]}, "10.1.0.0/16=vpce-1@vpc-2,::1"),
    ],
)
def test_private_apis_are_closed_to_what_stands_before_the_nodes(values, expected):
    for manifest in of_kind(render(values=values), "StatefulSet"):
        (node,) = manifest["spec"]["template"]["spec"]["containers"]
        given = {entry["name"]: entry.get("value") for entry in node["env"]}
        assert given["TURNPIKE_PRIVATE_NETWORK"] == expected


def test_all_nodes_trust_the_load_balancer():
    manifests = render(values=VALUES["everything"])
    for manifest in of_kind(manifests, "StatefulSet"):
        (node,) = manifest["spec"]["template"]["spec"]["containers"]
        given = {entry["name"]: entry.get("value") for entry in node["env"]}
        assert given["TURNPIKE_TRUSTED_PROXIES"] == "10.1.0.0/16,fd00::1"
        assert given["TURNPIKE_PROXY_PROTOCOL"] == "true"
    policies = [it["spec"].get("externalTrafficPolicy") for it in of_kind(manifests, "Service")]
    assert list(filter(None, policies)) == ["Local"]


@pytest.mark.parametrize("why", REFUSED)
def test_mistakes_in_values_are_refused(why, tmp_path):
    values, place = REFUSED[why]
    (tmp_path / "values.yaml").write_text(yaml.safe_dump(values))
    done = helm("template", "turnpike", CHART, "--values", tmp_path / "values.yaml")
    assert done.returncode != 0 and place in done.stderr, done.stderr


# What an installation makes before its pods, by the volumes and secrets that it finds.
FOUND = {
    "nothing": ([], {"Secret", "PersistentVolumeClaim", "Job"}),
    "an installation that was broken off": (
        [("Secret", "turnpike"), ("PersistentVolumeClaim", "data-turnpike-0")],
        {"Job"},
    ),
    "the volumes of an earlier release": (
        [("Secret", "turnpike")]
        + [("PersistentVolumeClaim", f"data-turnpike-{number}") for number in range(3)],
        set(),
    ),
    "the same without the first": (
        [("Secret", "turnpike"), ("PersistentVolumeClaim", "data-turnpike-2")],
        set(),
    ),
}


@pytest.mark.parametrize("what", FOUND)
def test_an_installation_goes_on_with_what_it_finds(what):
    existing, made = FOUND[what]
    manifests = render_for(existing)
    assert {one["kind"] for one in manifests if hook(one) == "pre-install"} == made


@pytest.mark.parametrize(("before", "after", "leave"), [(1, 3, []), (3, 5, []), (5, 3, [3, 4])])
def test_an_upgrade_checks_the_voters_and_tells_surplus_ones_to_leave(before, after, leave):
    running = [("StatefulSet", "turnpike", {"spec": {"replicas": before}})]
    manifests = render_for(running, values={"voters": {"replicas": after}})
    told = [one for one in manifests if hook(one) == "pre-upgrade"]
    for manifest in told:
        kubernetes_validate.validate(manifest, VERSIONS[0], strict=True)
    told.sort(key=lambda one: int(one["metadata"]["annotations"]["helm.sh/hook-weight"]))
    check, report, *args = [container["args"] for container in containers(told)]
    assert report[:3] == ["upgrade", "check", "--if-older"]
    assert check[:3] == ["cluster", "status", f"--check-voters={min(before, after)}"]
    address = "--admin-url=http://turnpike-%d.turnpike-peers.gateways.svc:9000"
    assert args == [["cluster", "leave", "--when-stopped", address % pod] for pod in leave]
    assert {"when-stopped", "admin-url"} <= flags_of("cluster", "leave")


@pytest.mark.parametrize(("accepts", "flags"), [(False, []), (True, ["--accept-findings"])])
def test_the_upgrade_check_gets_no_settings_of_the_nodes(accepts, flags):
    values = VALUES["settings"] | VALUES["everything"] | VALUES["certificates"]
    manifests = render(values=values | {"upgradeCheck": {"acceptFindings": accepts}})
    (report,) = (it for it in containers(manifests) if it["name"] == "report")
    admin = "--admin-url=http://turnpike-admin.gateways.svc:9000"
    assert report["args"] == ["upgrade", "check", "--if-older", admin, *flags]
    assert all(entry["name"].startswith("TURNPIKE_ROOT_") for entry in report["env"])


@pytest.mark.parametrize(
    ("existing", "voters", "message"),
    [
        (("PersistentVolumeClaim", "data-turnpike-1"), 3, "the Secret turnpike"),
        (("PersistentVolumeClaim", "data-turnpike-0"), 1, "the Secret turnpike"),
        (("StatefulSet", "turnpike", {"spec": {"replicas": 3}}), 1, "can't shrink to one"),
    ],
)
def test_changes_that_would_lose_the_cluster_are_rejected(existing, voters, message):
    with pytest.raises(AssertionError, match=message):
        render_for([existing], values={"voters": {"replicas": voters}})


def test_the_apis_are_applied_together_and_no_text_is_parsed():
    text = "%YAML 1.2\n---\n{name: text, portal: {name: a, offers: {b: {checkout: https://a/b?c}}}}"
    apis = {f"api{number}": {"backend": "http://a"} for number in range(25)}
    apis |= {"text": text, "plans": {"plans": {"gold": {}}, "environments": {"live": {}}}}
    for options in {}, {"environment": "live", "prune": True}:
        found = {
            it["metadata"]["name"]: it for it in render(values={"apis": apis, "apply": options})
        }
        job, files = found["turnpike-apply"]["spec"], found["turnpike-apis"]["data"]
        (container,) = job["template"]["spec"]["containers"]
        assert {f"/apis/{name}" for name in files} < set(container["args"]) and len(files) == 27
        assert [it in container["args"] for it in ("--env=live", "--prune")] == [bool(options)] * 2
        assert len(job["podFailurePolicy"]["rules"]) == 1 and files["text.api.yaml"] == text
        assert "api0" in files["api0.api.yaml"] and "name" not in files["plans.api.yaml"]
