"""The files of a running node."""

import contextlib


def contents(directory):
    """The bytes of each file below a directory. A node may rename temporary files meanwhile."""
    found = {}
    for file in directory.rglob("*"):
        with contextlib.suppress(FileNotFoundError):
            if file.is_file():
                found[file] = file.read_bytes()
    assert found, f"{directory} has no files"
    return found
