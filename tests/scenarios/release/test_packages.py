"""The packages of a release: what they hold, and that a node works in them as it is installed."""

import contextlib
import hashlib
import io
import json
import os
import pathlib
import re
import runpy
import shutil
import subprocess
import sys
import tarfile

import pytest
import yaml
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator
from packageurl import PackageURL

from charts import needs_helm, render
from conftest import BINARY, CLUSTER_SECRET, KEY, SECRET, Node, eventually, fetch
from functions import ECHO, NODE, call, make
from machines import machine
from manual import block
from networks import mounts
from sites import site
from stored_files import unpack

ROOT = pathlib.Path(__file__).parents[3]
SOURCES = ROOT / "src/packages"
# The block of docs/install.md that installs the tarball.
TARBALL = r"<!-- not run: test_packages.py runs it[^\n]* -->\n```sh\n(.*?)```"
# Runs a program with only an image's files, in a mount namespace of its own. The user is UID:GID.
ENTER = """set -e
root=$1 user=$2; shift 2
mount --bind "$root" "$root"
while [ "$1" != -- ]; do mount --rbind "$1" "$root$2"; shift 2; done
mount -o remount,bind,ro "$root"
shift
exec chroot --userspec="$(echo "$user" | cut -d: -f1,2)" --groups="${user##*:}" "$root" "$@"
"""
# Answers what the packages ask of the program, and no more: packing the real one takes a while.
STAND_IN = r"""
#include <stdio.h>
#include <string.h>
#include <unistd.h>
int main(int count, char **words) {
    if (strcmp(words[1], "man") == 0) {
        if (chdir(words[2]) != 0) return 1;
        fclose(fopen("turnpike-serve.1", "w"));
        fclose(fopen("turnpike.1", "w"));
    } else {
        puts("turnpike 1.2.0-rc.1");
    }
    return 0;
}
"""

needs_debian = pytest.mark.skipif(
    not shutil.which("dpkg-deb") or not shutil.which("readelf"),
    reason="dpkg-deb or readelf is not installed (Debian: dpkg, binutils)",
)
pytestmark = needs_debian


def release(binary, directory, umask=0o022, **environment):
    """Runs the command that makes the packages; gives the directory."""
    subprocess.run(
        [sys.executable, SOURCES / "release.py", "--binary", binary, directory],
        env=os.environ | {"SOURCE_DATE_EPOCH": "1700000000"} | environment,
        umask=umask,
        check=True,
        capture_output=True,
        # It packs a debug build three times, beside all other scenarios.
        timeout=600,
    )
    return directory


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    """The packages of the program that is tested, without its symbols and without compression.
    The packages of `STAND_IN` are compressed."""
    directory = tmp_path_factory.mktemp("packages")
    subprocess.run(["strip", "-o", directory / "stripped", BINARY], check=True)
    return release(directory / "stripped", directory / "release", TURNPIKE_GZIP_LEVEL="0")


def only(directory, pattern):
    [found] = directory.glob(pattern)
    return found


def digest(path):
    return hashlib.sha256(path.read_bytes()).hexdigest()


def test_the_program_has_read_only_relocations():
    headers = subprocess.check_output(["readelf", "--dynamic", "--segments", BINARY], text=True)
    assert "GNU_RELRO" in headers and "BIND_NOW" in headers


def test_the_same_program_gives_the_same_bytes_with_licence_notices(tmp_path):
    if not shutil.which("cc"):
        pytest.skip("there is no C compiler")
    source = tmp_path / "stand_in.c"
    source.write_text(STAND_IN)
    subprocess.run(["cc", "-o", tmp_path / "program", source], check=True)
    first = release(tmp_path / "program", tmp_path / "first")
    second = release(tmp_path / "program", tmp_path / "second" / "place", umask=0o077)
    sums = (first / "SHA256SUMS").read_text()
    assert sums == (second / "SHA256SUMS").read_text()
    named = dict(reversed(line.split("  ")) for line in sums.splitlines())
    assert named == {path.name: digest(path) for path in first.iterdir() if path.suffix}
    assert len(named) == 5
    check_notices(first)
    check_bill(only(first, "*.cdx.json").read_text(), digest(tmp_path / "program"))
    # A release candidate comes before its release.
    deb = only(first, "turnpike_1.2.0~rc.1_*.deb")
    order = ["dpkg", "--compare-versions", deb.name.split("_")[1], "lt", "1.2.0"]
    assert subprocess.run(order, check=False).returncode == 0


def check_notices(packages):
    """Every package has NOTICE and the same list of third-party licences."""
    deb = subprocess.run(
        ["dpkg-deb", "--fsys-tarfile", only(packages, "*.deb")], capture_output=True, check=True
    )
    with tarfile.open(only(packages, "*.oci.tar")) as file:
        layer = file.extractfile(max(file, key=lambda member: member.size)).read()
    lists = set()
    for archive in (deb.stdout, layer, only(packages, "*.tar.gz").read_bytes()):
        with tarfile.open(fileobj=io.BytesIO(archive), mode="r|*") as file:
            documents = {
                member.name.rpartition("/")[2]: file.extractfile(member).read().decode()
                for member in file
                if "share/doc/turnpike/" in member.name
            }
        assert documents["NOTICE"] == (ROOT / "NOTICE").read_text()
        lists.add(documents["THIRD-PARTY-LICENSES"])
    [listed] = lists
    for part in ("\ntokio 1.", "--- aws-lc/LICENSE", "--- jemalloc/COPYING", "\nRust standard"):
        assert part in listed
    for part in ("\nuplot 1.", "Leon Sorokin", "\n@codemirror/view 6.", "Marijn Haverbeke"):
        assert part in listed
    # Neither the crates of tests nor the paths of the build machine are listed.
    for part in ("\nproptest ", str(ROOT) + "/", ".cargo/", ".rustup/"):
        assert part not in listed


def check_bill(text, binary_digest):
    """The bill of materials is valid, and lists what is linked, embedded and in the image."""
    error = JsonStrictValidator(SchemaVersion.V1_6).validate_str(text)
    assert not error, error.data.message
    bill = json.loads(text)
    assert bill["metadata"]["component"]["hashes"][0]["content"] == binary_digest
    urls = [PackageURL.from_string(one["purl"]) for one in bill["components"]]
    assert [url.version for url in urls] == [one["version"] for one in bill["components"]]
    names = {(url.type, url.name) for url in urls}
    assert names > {("cargo", "tokio"), ("cargo", "tikv-jemalloc-sys"), ("npm", "uplot")}
    assert names > {("generic", "rust-std"), ("deb", "libc6")}
    assert ("cargo", "proptest") not in names
    [tokio] = [one for one in bill["components"] if one["name"] == "tokio"]
    assert f'checksum = "{tokio["hashes"][0]["content"]}"' in (ROOT / "Cargo.lock").read_text()


@needs_helm
def test_the_packaged_chart_renders_like_its_folder(packages):
    values = {
        "secret": "keys",
        "prometheusRule": {"enabled": True},
        "dashboards": {"enabled": True},
    }
    assert render(values=values, chart=only(packages, "*.tgz")) == render(values=values)


@pytest.mark.parametrize(
    ("licence", "error"),
    [
        ("(GPL-3.0-only OR MIT) AND Apache-2.0", None),
        ("MIT/GPL-3.0-only", None),
        ("", r"crate odd 1.0.0 has no known licence \(it declares none\)"),
        ("MIT AND (GPL-3.0-only OR SSPL-1.0)", "crate odd 1.0.0 has no known licence"),
    ],
)
def test_a_crate_needs_a_known_licence(tmp_path, licence, error):
    licences = runpy.run_path(str(SOURCES / "licences.py"))
    (tmp_path / "LICENSE").write_text("Copyright Odd")
    crate = licences["Crate"]("odd 1.0.0", licence, [], tmp_path)
    with pytest.raises(SystemExit, match=error) if error else contextlib.nullcontext():
        assert licences["notices"](crate, tmp_path) == {"LICENSE": "Copyright Odd"}


class Image:
    """A container image, unpacked as a runtime does it."""

    def __init__(self, archive, directory):
        unpack(archive, directory / "layout")
        self.layout = directory / "layout"
        self.index = json.loads((self.layout / "index.json").read_text())
        [described] = self.index["manifests"]
        manifest = json.loads(self.blob(described).read_text())
        self.settings = json.loads(self.blob(manifest["config"]).read_text())
        self.root = directory / "root"
        [layer] = manifest["layers"]
        unpack(self.blob(layer), self.root, "--same-owner", "--numeric-owner")

    def blob(self, described):
        """The file that a descriptor names, which has that digest and size."""
        name = described["digest"].removeprefix("sha256:")
        path = self.layout / "blobs/sha256" / name
        assert (digest(path), path.stat().st_size) == (name, described["size"])
        return path

    def command(self, *words):
        """A container of the image, with its files read-only and an empty volume."""
        config = self.settings["config"]
        [volume] = config["Volumes"]
        for name in ("dev", "proc"):
            (self.root / name).mkdir(exist_ok=True)
        data = self.root.parent / "volume"
        if not data.exists():
            # A new volume gets the owner and the mode that the directory has in the image.
            data.mkdir()
            here = (self.root / volume[1:]).stat()
            os.chown(data, here.st_uid, here.st_gid)
            data.chmod(here.st_mode & 0o777)
        places = ["/dev", "/dev", "/proc", "/proc", data, volume]
        inside = ["unshare", "--mount", "sh", "-c", ENTER, "sh", self.root, config["User"], *places]
        return [*map(str, inside), "--", *config["Entrypoint"], *words]

    def environment(self):
        own = dict(variable.split("=", 1) for variable in self.settings["config"]["Env"])
        # What prepares the container is found in this machine's path.
        return own | {"AWS_EC2_METADATA_DISABLED": "true", "PATH": os.environ["PATH"]}


@pytest.fixture(scope="module")
def image(packages, tmp_path_factory):
    if os.geteuid() != 0:
        pytest.skip("only root can start a container's files")
    return Image(only(packages, "*.oci.tar"), tmp_path_factory.mktemp("image"))


def test_a_node_serves_from_the_image(image, tmp_path):
    node = Node(tmp_path, 1)
    ports = [f"--{name}={node.address(name)}" for name in node.ports]
    secrets = {"TURNPIKE_ROOT_ACCESS_KEY_ID": KEY, "TURNPIKE_ROOT_SECRET_ACCESS_KEY": SECRET}
    environment = image.environment() | secrets
    words = image.settings["config"]["Cmd"]
    # Whoever makes a mount namespace has copies of the mounts of others.
    with mounts(), open(f"{node.data}.log", "w") as log:
        node.process = subprocess.Popen(
            image.command(*words, "--bootstrap", "--workers=2", *ports),
            env=environment,
            stdout=subprocess.PIPE,
            stderr=log,
            text=True,
        )
        try:
            node.wait_ready()
            assert node.client().get_rest_apis()["items"] == []
            checked = subprocess.run(
                image.command("doctor", "--output=json", *ports),
                env=environment,
                capture_output=True,
                text=True,
                check=False,
            )
            assert checked.returncode == 0, checked.stdout + checked.stderr
            assert "loaded " in checked.stdout  # the certificates of authorities
        finally:
            assert node.stop() == 0


def test_the_image_fits_the_chart(image):
    config, chart = image.settings["config"], (ROOT / "helm/templates/_node.tpl").read_text()
    user = yaml.safe_load((ROOT / "helm/values.yaml").read_text())["podSecurityContext"]
    assert config["User"] == "{runAsUser}:{runAsGroup}".format(**user)
    ports = re.findall(r"containerPort: (\d+)", chart)
    assert set(config["ExposedPorts"]) == {f"{port}/tcp" for port in ports}
    [volume] = config["Volumes"]
    version = config["Labels"]["org.opencontainers.image.version"]
    assert f"appVersion: {version}\n" in (ROOT / "helm/Chart.yaml").read_text()
    assert f'"mountPath" "{volume}"' in chart


def test_tools_for_images_read_the_archive(packages, tmp_path):
    if not shutil.which("skopeo"):
        pytest.skip("skopeo is not installed (Debian: skopeo)")
    archive = only(packages, "*.oci.tar")
    version = subprocess.run([BINARY, "--version"], capture_output=True, text=True, check=True)
    for transport in ("oci-archive", "docker-archive"):
        # Copying checks all digests.
        copy = ["skopeo", "copy", "--insecure-policy", "--tmpdir", tmp_path]
        subprocess.run([*copy, f"{transport}:{archive}", f"dir:{tmp_path}/{transport}"], check=True)
        inspect = ["skopeo", "--tmpdir", tmp_path, "inspect", f"{transport}:{archive}"]
        seen = json.loads(subprocess.run(inspect, check=True, capture_output=True).stdout)
        labels = seen["Labels"]
        assert labels["org.opencontainers.image.version"] == version.stdout.split()[1]


@pytest.fixture(scope="module")
def booted(packages, tmp_path_factory):
    """A machine that systemd has booted; the packages are in /mnt."""
    with machine(tmp_path_factory.mktemp("machine") / "copy", packages) as copy:
        yield copy


def settings(node):
    """What an operator writes into the settings file, for a first node."""
    lines = {
        "bootstrap": True,
        "workers": 1,
        "functions": "on",
        "cluster-secret": CLUSTER_SECRET,
        "root-access-key-id": KEY,
        "root-secret-access-key": SECRET,
    } | {name: node.address(name) for name in node.ports}
    return "".join(f"{name} = {json.dumps(value)}\n" for name, value in lines.items())


def configure(booted, node):
    booted.must("sh", "-c", "cat >>/etc/turnpike.toml", input=settings(node))
    # Nobody answers at the address of the instance's metadata service here.
    booted.must("mkdir", "-p", "/run/systemd/system/turnpike.service.d")
    override = "[Service]\nEnvironment=AWS_EC2_METADATA_DISABLED=true\n"
    booted.must("tee", "/run/systemd/system/turnpike.service.d/test.conf", input=override)


def shown(booted, name):
    """What systemd knows of the service."""
    return booted.must("systemctl", "show", "turnpike", "--value", "-p", name).strip()


def test_a_debian_package_runs_a_node_as_a_service(booted, tmp_path):
    # Triggers would read all manual pages of the machine.
    install = ["sh", "-c", "dpkg --no-triggers --install /mnt/*.deb"]
    booted.must(*install)
    assert shown(booted, "ActiveState") == "inactive"
    assert booted.must("stat", "-c", "%a %U %G", "/etc/turnpike.toml") == "640 root turnpike\n"
    node = Node(tmp_path, 1)
    configure(booted, node)
    booted.must("systemctl", "enable", "--now", "turnpike")
    assert "node 1 is in service" in booted.must("systemctl", "status", "turnpike")
    assert node.client().get_rest_apis()["items"] == []
    assert booted.must("stat", "-c", "%a %U", "/var/lib/turnpike") == "750 turnpike\n"

    # An upgrade changes neither the node that runs nor its settings.
    process = shown(booted, "MainPID")
    booted.must(*install)
    assert shown(booted, "MainPID") == process
    assert booted.must("cat", "/etc/turnpike.toml").endswith(settings(node))
    booted.must("systemctl", "restart", "turnpike")
    assert shown(booted, "MainPID") != process
    assert fetch(f"{node.admin}/health/ready").status == 200

    # The unit's seccomp filter allows what confinement and the interpreters of functions need.
    confinement = {value for name, value in node.figures().items() if "_confinement{" in name}
    assert confinement == {"1"}
    for name, code, options in [
        ("python3", ECHO, {}),
        ("node", {"app.js": "exports.handler = async (event) => event;"}, {"runtime": NODE}),
    ]:
        if booted.run("env", "-i", "/bin/sh", "-c", f"command -v {name}").returncode == 0:
            make(node.client("lambda"), name, code, **options)
            assert call(node.client("lambda"), name, {"a": 1}).json() == {"a": 1}

    booted.must("dpkg", "--no-triggers", "--remove", "turnpike")
    assert shown(booted, "ActiveState") == "inactive"
    booted.must("dpkg", "--no-triggers", "--purge", "turnpike")
    assert booted.run("ls", "/etc/turnpike.toml").returncode != 0
    # Whoever removes a program has not said that its data is to go.
    assert "store" in booted.must("ls", "/var/lib/turnpike").split()


def test_a_tarball_runs_a_node_as_a_service(booted, packages, tmp_path):
    booted.must("rm", "-rf", "/var/lib/turnpike")
    [commands] = re.findall(TARBALL, (ROOT / "docs/install.md").read_text(), re.S)
    name = only(packages, "*.tar.gz").name
    booted.must("sh", "-euc", re.sub(r"turnpike-\S+\.tar\.gz", f"/mnt/{name}", commands))
    node = Node(tmp_path, 1)
    configure(booted, node)
    booted.must("systemctl", "start", "turnpike")
    assert fetch(f"{node.admin}/health/ready").status == 200
    booted.must("systemctl", "stop", "turnpike")
    # Wrong settings are reported once, and not tried again and again.
    booted.must("sh", "-c", "echo 'no-such-setting = 1' >>/etc/turnpike.toml")
    assert booted.run("systemctl", "start", "turnpike").returncode != 0
    assert shown(booted, "ActiveState") == "failed"


def test_ten_commands_lead_from_the_package_to_a_canary_on_three_machines(packages, tmp_path):
    blocks = [block("ten_secrets"), block("ten_nodes"), block("ten_monitor")]
    blocks += [block("ten_publish"), block("ten_canary")]
    generate, install, monitor, publish, canary = blocks
    assert len(re.sub(r"<<'?EOF'?\n.*?\nEOF", "", "".join(blocks), flags=re.S).splitlines()) <= 10

    with site(tmp_path, only(packages, "*.deb")) as machines:
        first = machines[0]

        def enter(copy, commands):
            return copy.must("bash", "-euc", f"cd /root\n{commands}", timeout=240)

        def get(url, *options):
            return first.run("curl", "--silent", "--fail", *options, url).stdout

        secrets = enter(first, f"{generate}cat secrets.env")
        for copy in machines:
            copy.must("sh", "-c", "cp /mnt/*.deb /root && cat >/root/secrets.env", input=secrets)
            enter(copy, install if copy is first else install.replace(" prometheus\n", "\n"))
        for copy in machines:
            is_active = lambda copy=copy: shown(copy, "ActiveState") == "active"
            eventually(is_active, within=120, what="the node")
        enter(first, monitor)
        printed = enter(first, secrets + publish)
        key, url = (re.search(rf"^{name}: +(\S+)", printed, re.M)[1] for name in ("API key", "URL"))

        def responses(*options):
            hosts = ("192.0.2.1", "192.0.2.2", "192.0.2.3")
            return [get(url.replace("127.0.0.1", host), *options) for host in hosts]

        assert responses() == [""] * 3
        assert responses("--header", f"x-api-key: {key}") == ["192.0.2.10"] * 3
        canary = canary.replace("KEY", key).replace("URL", url)
        assert "promoted" in enter(first, f"{secrets}trap 'kill %1' EXIT\n{canary}")
        assert responses() == [""] * 3
        assert responses("--header", f"x-api-key: {key}") == ["192.0.2.11"] * 3

        def scraped():
            query = "query=count(turnpike_cluster_has_leader == 1)"
            return '"3"]' in get("http://127.0.0.1:9090/api/v1/query", "--data-urlencode", query)

        eventually(scraped, within=90, what="the metrics of three nodes", pause=1)
        assert "TurnpikeNoLeader" in get("http://127.0.0.1:9090/api/v1/rules")


def test_the_unit_is_confined(packages, tmp_path):
    if not shutil.which("systemd-analyze"):
        pytest.skip("systemd-analyze is not installed (Debian: systemd)")
    # It looks for the program and the manual pages.
    unit = tmp_path / "turnpike.service"
    text = (SOURCES / "turnpike.service").read_text()
    unit.write_text(
        re.sub("^Documentation=.*\n", "", text, flags=re.M).replace("=turnpike serve", "=/bin/true")
    )
    done = subprocess.run(
        ["systemd-analyze", "verify", unit], capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")
    # From 0 (confined) to 100; above 20 something is missing that the unit has today.
    measure = ["systemd-analyze", "security", "--offline=yes", "--threshold=20", unit]
    done = subprocess.run(measure, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout


def printed(settings):
    """The settings that a file gives a node, by name."""
    command = [BINARY, "config", "print", "--output=json", "--config", settings]
    done = subprocess.run(command, env={}, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    return {one["name"]: one for one in json.loads(done.stdout)["settings"]}


def test_the_settings_file_shows_settings_and_defaults_as_they_are(tmp_path):
    packaged = SOURCES / "turnpike.toml"
    shown = re.findall(r"^#([a-z-]+) = ", packaged.read_text(), re.M)
    every = tmp_path / "turnpike.toml"
    # A node is the first of its cluster or joins one.
    text = packaged.read_text().replace("#bootstrap", "# bootstrap")
    every.write_text(re.sub(r"^#(?=[a-z])", "", text, flags=re.M))
    every.chmod(0o600)
    defaults, given = printed(packaged), printed(every)
    for name in set(shown) - {"bootstrap"}:
        assert given[name]["source"] == "file", name
        if defaults[name]["value"]:
            assert given[name]["value"] == defaults[name]["value"], name
