"""Lists the third-party components of a release in CycloneDX's JSON format, for scanners.

The crates are those that are linked into the binary. The C libraries AWS-LC, jemalloc and LZ4
appear as the crates that bundle them. The image also has files of the build machine's packages.
"""

import json
import platform
import subprocess
import tomllib
import urllib.parse

import licences

Component = dict[str, object]


def component(kind: str, name: str, version: str, licence: str) -> Component:
    """A library from a registry. `kind` is the type of its package URL, such as `cargo`."""
    purl = f"pkg:{kind}/{urllib.parse.quote(name)}@{urllib.parse.quote(version, safe=':')}"
    entry: Component = {"type": "library", "name": name, "version": version}
    if licence:
        entry["licenses"] = [{"expression": licence.replace("/", " OR ")}]
    return entry | {"bom-ref": purl, "purl": purl}


def crates() -> list[Component]:
    """The linked crates, with the checksums of their archives."""
    locked = tomllib.loads(licences.read(licences.TOP / "Cargo.lock"))["package"]
    checksums = {(entry["name"], entry["version"]): entry.get("checksum") for entry in locked}
    components = []
    for crate in licences.linked_crates():
        name, version = crate.name.split()
        hashes = [{"alg": "SHA-256", "content": checksums[name, version]}]
        components.append(component("cargo", name, version, crate.licence) | {"hashes": hashes})
    return components


def scripts() -> list[Component]:
    """The npm packages that the console includes."""
    components = []
    for title, licence, _, _ in licences.console_libraries():
        name, version = title.split()
        components.append(component("npm", name, version, licence))
    return components


def standard_library() -> Component:
    """Rust's standard library, which is linked statically."""
    version = licences.run("rustc", "--version").split()[1]
    return component("generic", "rust-std", version, "MIT OR Apache-2.0")


def image_packages(names: tuple[str, ...], architecture: str) -> list[Component]:
    """The Debian packages whose files the image contains. Other distributions have none to name."""
    system = platform.freedesktop_os_release()
    qualifiers = f"?distro={system['ID']}-{system.get('VERSION_ID', 'unstable')}"
    components = []
    for name in names:
        query = ["dpkg-query", "--show", "--showformat=${Architecture} ${Version}\n", name]
        found = subprocess.run(query, capture_output=True, text=True, check=False).stdout
        for its_architecture, _, version in (line.partition(" ") for line in found.splitlines()):
            if version and its_architecture in (architecture, "all"):
                entry = component(f"deb/{system['ID']}", name, version, "")
                entry["purl"] = f"{entry['purl']}{qualifiers}"
                components.append(entry | {"description": "Only in the container image."})
    return components


def render(version: str, created: str, digest: str, of_image: list[Component]) -> str:
    """The document for the binary whose SHA-256 digest is `digest`."""
    product = {
        "type": "application",
        "name": "turnpike",
        "version": version,
        "licenses": [{"expression": "Apache-2.0"}],
        "hashes": [{"alg": "SHA-256", "content": digest}],
    }
    document = {
        "bomFormat": "CycloneDX",
        "specVersion": "1.6",
        "version": 1,
        "metadata": {"timestamp": created, "component": product},
        "components": [*crates(), *scripts(), standard_library(), *of_image],
    }
    return json.dumps(document, indent=1) + "\n"
