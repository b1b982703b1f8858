#!/usr/bin/env python3
"""Packages a binary: container image, Debian package, tarball, chart, bill of materials, checksums.

make-release calls this script. The packages are for the machine that runs it. The same binary
always gives the same bytes. Files get the time in SOURCE_DATE_EPOCH, or that of the latest commit.

Requires Python 3.11, Cargo, dpkg-deb and binutils.
"""

import argparse
import datetime
import os
import pathlib
import re
import subprocess
import tempfile
import tomllib

import bill_of_materials
import image
import licences
from archives import compression_level, gzipped, output, put, sha256, tar, time

HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parents[1]
# What an ELF file calls a machine, and what packages call it.
MACHINES = {62: ("x86_64", "amd64"), 183: ("aarch64", "arm64")}


def build():
    """Builds the program as releases have it."""
    target = TOP / os.environ.get("CARGO_TARGET_DIR", "target")
    command = ["cargo", "build", "--profile", "dist", "--locked", "--bin", "turnpike"]
    subprocess.run([*command, "--target-dir", target], cwd=TOP, check=True)
    return target / "dist/turnpike"


def machine(binary):
    """The names of the machine that a program is for."""
    with binary.open("rb") as file:
        head = file.read(20)
    number = int.from_bytes(head[18:20], "little")
    if head[:4] != b"\x7fELF" or number not in MACHINES:
        raise SystemExit(f"{binary} is not an x86_64 or aarch64 Linux executable")
    return MACHINES[number]


def glibc(binary):
    """The least 2.x of glibc that a program runs with, as x."""
    needs = output("readelf", "--version-info", "--wide", binary)
    least = max(int(minor) for minor in re.findall(r"GLIBC_2\.(\d+)", needs))
    if least < 34:
        # Name lookups were in files of their own, which the image doesn't have.
        raise SystemExit(f"{binary} must be built with glibc 2.34 or later")
    return least


def install(prefix, binary, zsh="site-functions"):
    """Writes what is installed below /usr or /usr/local."""
    put(prefix / "bin/turnpike", binary, 0o755)
    put(prefix / "lib/systemd/system/turnpike.service", HERE / "turnpike.service")
    put(prefix / "lib/sysusers.d/turnpike.conf", HERE / "sysusers.conf")
    put(prefix / "share/turnpike/alerts.yaml", TOP / "helm/alerts.yaml")
    for dashboard in (TOP / "helm/dashboards").glob("*.json"):
        put(prefix / "share/turnpike/dashboards" / dashboard.name, dashboard)
    completions = {
        "bash": "bash-completion/completions/turnpike",
        "fish": "fish/vendor_completions.d/turnpike.fish",
        "zsh": f"zsh/{zsh}/_turnpike",
    }
    for shell, place in completions.items():
        put(prefix / "share" / place, output(binary, "completions", shell))
    with tempfile.TemporaryDirectory() as pages:
        output(binary, "man", pages)
        for page in pathlib.Path(pages).iterdir():
            put(prefix / "share/man/man1" / page.name, page)


def legal_documents() -> dict[str, str | pathlib.Path]:
    """The licence and the notices that every package has in share/doc/turnpike, by file name."""
    return {
        "LICENSE": TOP / "LICENSE",
        "NOTICE": TOP / "NOTICE",
        "THIRD-PARTY-LICENSES": licences.render(licences.linked_crates()),
    }


def write_tarball(file, binary, top, documents):
    with tempfile.TemporaryDirectory() as directory, gzipped(file) as stream:
        prefix = pathlib.Path(directory)
        install(prefix, binary)
        for name, content in documents.items():
            put(prefix / "share/doc/turnpike" / name, content)
        put(prefix / "share/doc/turnpike/turnpike.toml", HERE / "turnpike.toml")
        tar(stream, prefix, top=top)


def write_deb(path, binary, architecture, version, description, documents):
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory)
        root.chmod(0o755)
        install(root / "usr", binary, zsh="vendor-completions")
        for name, content in documents.items():
            debian_name = "copyright" if name == "LICENSE" else name
            put(root / "usr/share/doc/turnpike" / debian_name, content)
        put(root / "etc/turnpike.toml", HERE / "turnpike.toml", 0o640)
        size = sum(file.stat().st_size for file in root.rglob("*") if file.is_file())
        control = {
            "Package": "turnpike",
            "Version": version.replace("-", "~"),  # 1.0.0~rc.1 comes before 1.0.0
            "Architecture": architecture,
            "Maintainer": "The developers of Turnpike",
            "Installed-Size": size // 1024,
            "Depends": f"libc6 (>= 2.{glibc(binary)}), libgcc-s1, systemd",
            "Recommends": "ca-certificates",
            "Section": "net",
            "Priority": "optional",
            "Description": description,
        }
        lines = [f"{name}: {value}\n" for name, value in control.items()]
        put(root / "DEBIAN/control", "".join(lines))
        put(root / "DEBIAN/conffiles", "/etc/turnpike.toml\n")
        put(root / "DEBIAN/postinst", HERE / "postinst", 0o755)
        put(root / "DEBIAN/prerm", HERE / "prerm", 0o755)
        for place in [root, *root.rglob("*")]:
            os.utime(place, (time(), time()))
        # With gzip, because xz writes other bytes with another number of processors.
        compression = ["-Zgzip", f"-z{compression_level()}"]
        output("dpkg-deb", "--root-owner-group", *compression, "--build", root, path)


def write_chart(path: pathlib.Path) -> None:
    """Writes the archive that `helm package` would, but with the release's time and owner."""
    with tempfile.TemporaryDirectory() as directory, path.open("wb") as file:
        for source in filter(pathlib.Path.is_file, (TOP / "helm").rglob("*")):
            put(directory / source.relative_to(TOP / "helm"), source)
        with gzipped(file) as stream:
            tar(stream, pathlib.Path(directory), top="turnpike")


def write_bill(
    path: pathlib.Path, binary: pathlib.Path, architecture: str, version: str, created: str
) -> None:
    """Writes the bill of materials."""
    with binary.open("rb") as file:
        digest = sha256(file)
    of_image = bill_of_materials.image_packages(image.PACKAGES, architecture)
    put(path, bill_of_materials.render(version, created, digest, of_image))


def main():
    arguments = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    arguments.add_argument("directory", type=pathlib.Path, help="output directory")
    arguments.add_argument(
        "--binary", type=pathlib.Path, help="package this binary; skip the build"
    )
    given = arguments.parse_args()
    if "SOURCE_DATE_EPOCH" not in os.environ:
        committed = output("git", "-C", TOP, "show", "--no-patch", "--format=%ct")
        os.environ["SOURCE_DATE_EPOCH"] = committed.strip()
    os.umask(0o022)
    documents = legal_documents()
    binary = (given.binary or build()).resolve()
    name, architecture = machine(binary)
    glibc(binary)
    version = output(binary, "--version").split()[1]
    description = tomllib.loads((TOP / "Cargo.toml").read_text())["package"]["description"]
    created = datetime.datetime.fromtimestamp(time(), datetime.UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    about = {
        "org.opencontainers.image.title": "turnpike",
        "org.opencontainers.image.description": description,
        "org.opencontainers.image.version": version,
        "org.opencontainers.image.licenses": "Apache-2.0",
        "org.opencontainers.image.created": created,
    }
    given.directory.mkdir(parents=True, exist_ok=True)
    place = lambda name: given.directory / name
    packages = [
        place(f"turnpike-{version}-{name}.oci.tar"),
        place(f"turnpike-{version}-{name}.tar.gz"),
        place(f"turnpike_{version.replace('-', '~')}_{architecture}.deb"),
        place(f"turnpike-{version}.tgz"),
        place(f"turnpike-{version}-{name}.cdx.json"),
    ]
    with packages[0].open("wb") as file:
        image.write(file, binary, architecture, version, about, documents)
    with packages[1].open("wb") as file:
        write_tarball(file, binary, f"turnpike-{version}", documents)
    write_deb(packages[2], binary, architecture, version, description, documents)
    write_chart(packages[3])
    write_bill(packages[4], binary, architecture, version, created)
    sums = ""
    for package in packages:
        with package.open("rb") as file:
            sums += f"{sha256(file)}  {package.name}\n"
    put(place("SHA256SUMS"), sums)
    print(sums, end="")


if __name__ == "__main__":
    try:
        main()
    except (OSError, subprocess.CalledProcessError) as error:
        raise SystemExit(f"release.py: {error}") from None
