"""The container image, as an archive that registries, Docker, Podman and containerd take.

An image is a tar archive of its files and a few JSON documents, which Python's own library writes.
So a release needs no daemon, no privileges and no tool for images, and has no times and names that
such a tool would add.

The program is linked dynamically, and the image has its libraries. A static one would need another
C library than the one that it is tested with: glibc can't look up names without its shared files.
"""

import gzip
import json
import pathlib
import re
import tempfile

from archives import gzipped, output, put, sha256, tar

PROGRAM = "usr/local/bin/turnpike"
DATA = "var/lib/turnpike"
# Nobody's number on any machine; the chart in helm/ runs pods as this user too.
USER = 65532
CERTIFICATES = pathlib.Path("/etc/ssl/certs/ca-certificates.crt")
# The packages whose files are in the image, on Debian and its relatives.
PACKAGES = ("libc6", "libgcc-s1", "ca-certificates")
LICENCES = [pathlib.Path("/usr/share/doc", name, "copyright") for name in PACKAGES]
# With the defaults, and with TLS as the chart sets it up.
PORTS = [8080, 9000, 9090, 9400, 8443, 9443, 9543]


def libraries(binary):
    """The shared libraries of a program and their loader, where the loader looks for them."""
    listed = output("ldd", binary)
    if "not found" in listed:
        raise SystemExit(f"{binary} needs libraries that are not installed:\n{listed}")
    return [pathlib.Path(path) for path in re.findall(r"(/\S+) \(0x", listed)]


def make_root(root, binary, documents):
    """Writes the files of the image. They can be mounted read-only: a node writes to its data
    directory alone."""
    put(root / PROGRAM, binary, 0o755)
    for library in libraries(binary):
        put(root / str(library)[1:], library, 0o755)
    put(root / str(CERTIFICATES)[1:], CERTIFICATES)
    for licence in filter(pathlib.Path.exists, LICENCES):
        put(root / str(licence)[1:], licence)
    for name, content in documents.items():
        put(root / "usr/share/doc/turnpike" / name, content)
    put(root / "etc/passwd", f"root:x:0:0::/:\nturnpike:x:{USER}:{USER}::/{DATA}:\n")
    put(root / "etc/group", f"root:x:0:\nturnpike:x:{USER}:\n")
    put(root / "etc/nsswitch.conf", "hosts: files dns\n")
    (root / DATA).mkdir(parents=True)
    (root / DATA).chmod(0o750)


def settings(architecture, about, layer):
    """The image's configuration; `layer` is the digest of the uncompressed layer."""
    created = about["org.opencontainers.image.created"]
    return {
        "created": created,
        "architecture": architecture,
        "os": "linux",
        "config": {
            "User": f"{USER}:{USER}",
            "ExposedPorts": {f"{port}/tcp": {} for port in PORTS},
            "Env": ["PATH=/usr/local/bin", f"TURNPIKE_DATA=/{DATA}"],
            "Entrypoint": [f"/{PROGRAM}"],
            "Cmd": ["serve"],
            "Volumes": {f"/{DATA}": {}},
            "WorkingDir": f"/{DATA}",
            "Labels": about,
        },
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer}"]},
        "history": [{"created": created, "created_by": "src/packages/release.py"}],
    }


class Layout:
    """A directory as the OCI image layout specification has it."""

    def __init__(self, directory):
        self.directory = directory
        self.blobs = directory / "blobs/sha256"
        self.blobs.mkdir(parents=True)

    def keep(self, part, kind):
        """Stores a file under its digest; gives its descriptor."""
        with part.open("rb") as file:
            digest = sha256(file)
        part.rename(self.blobs / digest)
        size = (self.blobs / digest).stat().st_size
        kind = f"application/vnd.oci.image.{kind}"
        return {"mediaType": kind, "digest": f"sha256:{digest}", "size": size}

    def document(self, kind, content):
        """Stores a JSON document; gives its descriptor."""
        part = self.directory / "part"
        put(part, json.dumps(content, sort_keys=True))
        return self.keep(part, f"{kind}+json")

    def layer(self, root):
        """Stores the files of an image; gives the descriptor, and the digest before compression."""
        part = self.directory / "part"
        with part.open("wb") as file, gzipped(file) as stream:
            tar(stream, root, owners={DATA: USER})
        with gzip.open(part) as file:
            bare = sha256(file)
        return self.keep(part, "layer.v1.tar+gzip"), bare


def write(file, binary, architecture, version, about, documents):
    """Writes the image; `about` are its labels, and `documents` its licence and notices."""
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory, "root")
        make_root(root, binary, documents)
        layout = Layout(pathlib.Path(directory, "layout"))
        layer, bare = layout.layer(root)
        config = layout.document("config.v1", settings(architecture, about, bare))
        manifest = {"schemaVersion": 2, "config": config, "layers": [layer]}
        manifest["mediaType"] = "application/vnd.oci.image.manifest.v1+json"
        names = {
            "org.opencontainers.image.ref.name": version,
            "io.containerd.image.name": f"docker.io/library/turnpike:{version}",
        }
        described = layout.document("manifest.v1", manifest) | {"annotations": names}
        put(layout.directory / "oci-layout", json.dumps({"imageLayoutVersion": "1.0.0"}))
        index = {"schemaVersion": 2, "manifests": [described]}
        put(layout.directory / "index.json", json.dumps(index))
        # What `docker load` reads, unless Docker keeps its images in containerd.
        path = lambda blob: "blobs/sha256/" + blob["digest"].removeprefix("sha256:")
        loaded = {"Config": path(config), "Layers": [path(layer)]}
        loaded["RepoTags"] = [f"turnpike:{version}"]
        put(layout.directory / "manifest.json", json.dumps([loaded]))
        tar(file, layout.directory)
