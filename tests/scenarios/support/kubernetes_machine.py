"""Kubernetes on one machine: etcd, the control plane, containerd, kubelet, kube-proxy and CoreDNS.

The programs run in namespaces of their own, whose network has no link to the outside. They see the
machine's files, kernel settings and control groups read-only, so CPU and memory limits are not
enforced. Everything ends with the first process of the PID namespace.
"""

import contextlib
import ctypes
import dataclasses
import json
import os
import pathlib
import platform
import shutil
import subprocess
import sys

import pytest
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec

from conftest import TOOLS, eventually
from networks import mounts

sys.path.append(str(pathlib.Path(__file__).parents[3] / "src/packages"))
import image

PACKAGES = [
    TOOLS / it for it in ("etcd-server", "containerd", "containernetworking-plugins", "nftables")
]
IS_FETCHED = all(it.exists() for it in [TOOLS / "kubernetes", *PACKAGES])
CLONE_NEWNET = 0x40000000
# The number of volumes that claims can bind to. None is used twice.
VOLUMES = 30


@dataclasses.dataclass(frozen=True)
class Addresses:
    machine: str
    pods: str
    services: str
    everywhere: str


IPV4 = Addresses("10.200.0.1", "10.244.0.0/24", "10.96.0.0/24", "0.0.0.0/0")
IPV6 = Addresses("fd00:200::1", "fd00:244::/64", "fd00:96::/112", "::/0")

# The first process. $1 is the working directory, and $2 the machine's address.
START = r"""set -eu
work=$1 machine=$2
mount --bind "$work" "$work"
mount -t tmpfs tmpfs /run
mkdir /run/var /run/var-work /run/sysctl
mount -t overlay overlay -o lowerdir=/var,upperdir=/run/var,workdir=/run/var-work /var
# Only the settings below net/ belong to the namespace. The kubelet insists on writing some others.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
for name in vm/overcommit_memory vm/panic_on_oom kernel/panic kernel/panic_on_oops \
    kernel/keys/root_maxkeys kernel/keys/root_maxbytes; do
    [ -e /proc/sys/$name ] || continue
    cat /proc/sys/$name >/run/sysctl/${name##*/}
    mount --bind /run/sysctl/${name##*/} /proc/sys/$name
done
for path in / /proc/sys $(awk '$2 ~ "^/sys" { print $2 }' /proc/self/mounts); do
    mount -o remount,bind,ro "$path"
done
mount --make-rshared /
hostname machine

# The default route leads nowhere, so packets for a pod's former address are lost.
ip link set lo up
ip link add outside type veth peer name nowhere
ip link set nowhere up
ip link set outside up arp off
case $machine in
*:*) ip addr add "$machine" dev outside nodad && ip -6 route add default dev outside ;;
*) ip addr add "$machine" dev outside && ip route add default dev outside ;;
esac

cd "$work"
export TMPDIR=/run
run() { "$@" >"$1.log" 2>&1 & }
run etcd --data-dir /run/etcd --unsafe-no-fsync --heartbeat-interval 1000 --election-timeout 5000
run containerd --config containerd.toml
run kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir certificates \
    --advertise-address "$machine" --service-cluster-ip-range "$3" --token-auth-file tokens.csv \
    --service-account-issuer machine --service-account-key-file accounts.key \
    --service-account-signing-key-file accounts.key --kubelet-preferred-address-types InternalIP \
    --enable-priority-and-fairness=false
until ctr version >/dev/null 2>&1; do sleep 0.2; done
for archive in *.oci.tar; do ctr --namespace k8s.io images import "$archive" && rm "$archive"; done
until kubectl get --raw /readyz >/dev/null 2>&1; do sleep 1; done
for component in kube-controller-manager kube-scheduler; do
    run $component --kubeconfig kubeconfig --leader-elect=false --secure-port 0
done
run kubelet --kubeconfig kubeconfig --config kubelet.json --root-dir "$work/kubelet" \
    --cert-dir certificates --node-ip "$machine"
run kube-proxy --kubeconfig kubeconfig --proxy-mode nftables --cluster-cidr "$4" \
    --bind-address "$machine" --conntrack-max-per-core 0 --oom-score-adj 0
run coredns -conf Corefile
kubectl apply --filename storage.json
touch started
wait
"""

CONTAINERD = """version = 2
root = "{work}/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/turnpike:pause"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = {{ bin_dir = "{plugins}", conf_dir = "{work}/cni" }}
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = {{ BinaryName = "{work}/runc" }}
"""

# The times are those of the Corefile in Kubernetes' documentation.
COREFILE = """.:53 {{
    bind {machine}
    kubernetes cluster.local in-addr.arpa ip6.arpa {{
        kubeconfig {work}/kubeconfig machine
        pods insecure
        ttl 30
    }}
    cache 30
}}
"""


def kubeconfig():
    cluster = {"server": "https://127.0.0.1:6443", "insecure-skip-tls-verify": True}
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "clusters": [{"name": "machine", "cluster": cluster}],
        "users": [{"name": "admin", "user": {"token": "admin"}}],
        "contexts": [{"name": "machine", "context": {"cluster": "machine", "user": "admin"}}],
        "current-context": "machine",
    }


def kubelet(work, addresses):
    return {
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "address": addresses.machine,
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [addresses.machine],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        "cgroupsPerQOS": False,
        "enforceNodeAllocatable": [],
        "featureGates": {"KubeletInUserNamespace": True},
        "failSwapOn": False,
        "oomScoreAdj": 0,
        "makeIPTablesUtilChains": False,
        "localStorageCapacityIsolation": False,
        # A nearly full disk would evict the pods, and delete images that can't be pulled again.
        "evictionHard": {"memory.available": "1Mi"},
        "imageGCHighThresholdPercent": 100,
        "volumePluginDir": f"{work}/plugins",
    }


def pod_network(addresses):
    """Each pod gets the next address, so a restarted pod has a new one."""
    ipam = {
        "type": "host-local",
        "subnet": addresses.pods,
        "routes": [{"dst": addresses.everywhere}],
    }
    return {"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": ipam}]}


def storage(work):
    default = {"storageclass.kubernetes.io/is-default-class": "true"}
    items = [
        {
            "apiVersion": "storage.k8s.io/v1",
            "kind": "StorageClass",
            "metadata": {"name": "local", "annotations": default},
            "provisioner": "kubernetes.io/no-provisioner",
        }
    ]
    here = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    for number in range(VOLUMES):
        path = work / f"volumes/volume-{number}"
        path.mkdir(parents=True)
        spec = {
            "storageClassName": "local",
            "capacity": {"storage": "10Gi"},
            "accessModes": ["ReadWriteOnce"],
            "local": {"path": str(path)},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [here]}},
        }
        metadata = {"name": path.name}
        items.append(
            {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec}
        )
    return {"apiVersion": "v1", "kind": "List", "items": items}


def write_images(work, binaries):
    """Packs each binary as a release does, and a program that holds a pod's namespaces."""
    source = "#include <unistd.h>\nint main(void) { for (;;) pause(); }"
    subprocess.run(["cc", "-xc", "-o", work / "pause", "-"], input=source, text=True, check=True)
    architecture = {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()]
    about = {"org.opencontainers.image.created": "2026-01-01T00:00:00Z"}
    stripped = work / "stripped"
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SOURCE_DATE_EPOCH", "0")
        patch.setenv("TURNPIKE_GZIP_LEVEL", "0")
        for tag, binary in (binaries | {"pause": work / "pause"}).items():
            subprocess.run(["strip", "-o", stripped, binary], check=True)
            with open(work / f"{tag}.oci.tar", "wb") as file:
                image.write(file, stripped, architecture, tag, about, documents={})
    stripped.unlink()


def configure(work, addresses):
    key = ec.generate_private_key(ec.SECP256R1()).private_bytes(
        serialization.Encoding.PEM,
        serialization.PrivateFormat.TraditionalOpenSSL,
        serialization.NoEncryption(),
    )
    plugins = TOOLS / "containernetworking-plugins/usr/lib/cni"
    (work / "cni").mkdir()
    for name, text in {
        "accounts.key": key.decode(),
        "tokens.csv": "admin,admin,admin,system:masters\n",
        "kubeconfig": json.dumps(kubeconfig()),
        "kubelet.json": json.dumps(kubelet(work, addresses)),
        "cni/pods.conflist": json.dumps(pod_network(addresses)),
        "storage.json": json.dumps(storage(work)),
        "containerd.toml": CONTAINERD.format(work=work, plugins=plugins),
        "Corefile": COREFILE.format(work=work, machine=addresses.machine),
        # In this mode, runc accepts that it can't create control groups.
        "runc": '#!/bin/sh\nexec runc --rootless=true "$@"\n',
    }.items():
        (work / name).write_text(text)
        (work / name).chmod(0o700 if name == "runc" else 0o600)


def environment(work):
    """The environment of the cluster's programs and of its clients."""
    programs = [TOOLS / "kubernetes/bin"]
    programs += [package / folder for package in PACKAGES for folder in ("usr/bin", "usr/sbin")]
    libraries = [package / f"usr/lib/{platform.machine()}-linux-gnu" for package in PACKAGES]
    return {
        "PATH": os.pathsep.join([*map(str, programs), os.environ["PATH"], "/usr/sbin", "/sbin"]),
        "LD_LIBRARY_PATH": os.pathsep.join(map(str, libraries)),
        "KUBECONFIG": str(work / "kubeconfig"),
        "HOME": str(work),
        # Fewer collections, and fewer threads that wake each other.
        "GOGC": "400",
        "GOMAXPROCS": "1",
        "AWS_EC2_METADATA_DISABLED": "true",
    }


@contextlib.contextmanager
def network_of(process):
    """Moves this thread, and the threads and processes that it starts, into a process's network."""
    libc = ctypes.CDLL(None, use_errno=True)

    def enter(namespace):
        assert libc.setns(namespace.fileno(), CLONE_NEWNET) == 0, os.strerror(ctypes.get_errno())

    with open("/proc/thread-self/ns/net") as own, open(f"/proc/{process}/ns/net") as other:
        enter(other)
        try:
            yield
        finally:
            enter(own)


@contextlib.contextmanager
def machine(work, binaries, addresses=IPV4):
    """Runs a cluster that has an image of each binary, by its tag, and enters its network."""
    configure(work, addresses)
    write_images(work, binaries)
    namespaces = ["--mount", "--net", "--pid", "--cgroup", "--uts", "--ipc"]
    command = [
        "unshare",
        *namespaces,
        "--mount-proc",
        "--kill-child",
        "sh",
        "-c",
        START,
        "sh",
        work,
    ]
    command += [addresses.machine, addresses.services, addresses.pods]
    # It also ends if the test's process is killed.
    command = ["setpriv", "--pdeathsig", "KILL", *command]

    def has_written(name):
        assert process.poll() is None, (work / "start.log").read_text()
        return (work / name).exists()

    with mounts(), open(work / "start.log", "w") as log:
        process = subprocess.Popen(command, env=environment(work), stdout=log, stderr=log)
        eventually(lambda: has_written("etcd.log"), what="the namespaces")
    try:
        eventually(lambda: has_written("started"), within=300, what=f"Kubernetes; see {work}")
        with network_of(process.pid):
            yield
    finally:
        process.kill()
        process.wait()
        shutil.rmtree(work / "containerd", ignore_errors=True)
