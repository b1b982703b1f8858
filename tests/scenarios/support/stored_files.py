"""The files of a running node, and archives of files."""

import contextlib
import subprocess


def contents(directory):
    """The bytes of each file below a directory. A node may rename temporary files meanwhile."""
    found = {}
    for file in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            if file.is_file():
                found[file] = file.read_bytes()
    assert found, f"{directory} has no files"
    return found


def unpack(archive, directory, *options):
    """Unpacks a tar archive. Debian 12's Python lacks the filters that later versions require."""
    directory.mkdir(parents=True, exist_ok=True)
    command = ["tar", "--extract", "--no-same-owner", *options, "-f", archive, "-C", directory]
    subprocess.run(command, check=True)
