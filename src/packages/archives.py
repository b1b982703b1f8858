"""Files and archives that come out the same, whoever writes them, when and where."""

import gzip
import hashlib
import os
import pathlib
import shutil
import subprocess
import tarfile


def output(*command):
    """What a command prints; the script ends if the command fails."""
    return subprocess.run(command, stdout=subprocess.PIPE, check=True, text=True).stdout


def put(path, content, mode=0o644):
    """Writes a file, with a text or with what another file has, and the directories above it."""
    path.parent.mkdir(parents=True, exist_ok=True)
    if isinstance(content, pathlib.Path):
        shutil.copyfile(content, path)
    else:
        path.write_text(content, encoding="utf-8")
    path.chmod(mode)


def time():
    """The time that all files have, in seconds since 1970; see reproducible-builds.org."""
    return int(os.environ["SOURCE_DATE_EPOCH"])


def sha256(file):
    """The digest of what a file has from here on."""
    return hashlib.file_digest(file, "sha256").hexdigest()


def tar(file, directory, owners=None, top=""):
    """Writes what a directory has into a tar archive, in the order of the names. Everything is
    root's, but for the paths in `owners`."""

    def entry(member):
        member.uid = member.gid = (owners or {}).get(member.name, 0)
        member.uname = member.gname = ""
        member.mtime = time()
        return member

    with tarfile.open(fileobj=file, mode="w|") as archive:
        for name in sorted(os.listdir(directory)):
            archive.add(directory / name, os.path.join(top, name), filter=entry)


def compression_level() -> int:
    """The level of gzip, from 1 to 9. Tests lower it, because they pack a large debug build."""
    return int(os.environ.get("TURNPIKE_GZIP_LEVEL", "6"))


def gzipped(file):
    """A stream that compresses what is written to it into `file`."""
    return gzip.GzipFile(
        filename="", mode="wb", compresslevel=compression_level(), fileobj=file, mtime=0
    )
