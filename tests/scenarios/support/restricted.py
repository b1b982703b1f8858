"""Runs a program as another user, on a host that seems to lack some kernel features.

Usage: restricted.py UID FEATURE,… PROGRAM ARGUMENT…
"""

import ctypes
import errno
import os
import platform
import struct
import sys

# For each feature: the system call that a seccomp filter denies, and its error.
FEATURES = {
    "namespaces": ({"x86_64": 272, "aarch64": 97}[platform.machine()], errno.EPERM),
    "landlock": (444, errno.ENOSYS),
    "splice": ({"x86_64": 275, "aarch64": 76}[platform.machine()], errno.EPERM),
}
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
ALLOW, FAIL = 0x7FFF0000, 0x00050000
PR_SET_SECCOMP, PR_SET_NO_NEW_PRIVS, FILTER_MODE = 22, 38, 2


def command(uid: int, *without: str) -> list[str]:
    """The words that precede the program."""
    return [sys.executable, "-IS", __file__, str(uid), ",".join(without)]


def deny(features: list[str]) -> None:
    program = [(LOAD, 0, 0, 0)]
    for number, error in map(FEATURES.__getitem__, features):
        program += [(JUMP_IF_EQUAL, 0, 1, number), (RETURN, 0, 0, FAIL | error)]
    program.append((RETURN, 0, 0, ALLOW))
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *it) for it in program))
    prctl = ctypes.CDLL(None).prctl
    assert prctl(PR_SET_NO_NEW_PRIVS, *map(ctypes.c_ulong, (1, 0, 0, 0))) == 0
    header = struct.pack("HP", len(program), ctypes.addressof(code))
    assert prctl(PR_SET_SECCOMP, ctypes.c_ulong(FILTER_MODE), header) == 0


if __name__ == "__main__":
    uid, without, words = int(sys.argv[1]), sys.argv[2], sys.argv[3:]
    # The other user may have no access to the program's directory.
    executable = os.open(words[0], os.O_RDONLY)
    deny([feature for feature in without.split(",") if feature])
    if uid != os.geteuid():
        os.chdir("/")
        os.setgroups([])
        os.setgid(uid)
        os.setuid(uid)
    os.execve(executable, words, os.environ)
