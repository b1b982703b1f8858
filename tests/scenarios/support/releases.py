"""Binaries of earlier releases, from tests/fetch-tools or from an environment variable."""

import os

import pytest

from conftest import TOOLS


def release(tool: str, variable: str) -> tuple[str, pytest.MarkDecorator]:
    """Returns the path of a release's binary, and a mark that skips a scenario without it."""
    fetched = TOOLS / tool / "turnpike"
    named = os.environ.get(variable)
    reason = f"run `tests/fetch-tools --build {tool}`, or set {variable} to that release's binary"
    is_missing = not named and not fetched.exists()
    return named or str(fetched), pytest.mark.skipif(is_missing, reason=reason)


# 0.1.0, which has no release levels, no identities, and no packages in its backups.
FIRST, needs_first = release("first-release", "TURNPIKE_FIRST_BINARY")
# 0.2.0, which lacks web ACLs, portals, layers and more. Today's nodes must notice such a member.
SECOND, needs_second = release("second-release", "TURNPIKE_SECOND_BINARY")
# 0.3.0, which lacks behavior versions, gRPC, managed rules and more.
THIRD, needs_third = release("third-release", "TURNPIKE_THIRD_BINARY")
# The latest release. Its nodes must work in one cluster with today's.
PREVIOUS, needs_previous = release("previous-release", "TURNPIKE_PREVIOUS_BINARY")
PREVIOUS_VERSION = "0.4.0"
# The parameters of a scenario that runs with each of the last three releases.
RECENT = [
    pytest.param(SECOND, id="0.2.0", marks=needs_second),
    pytest.param(THIRD, id="0.3.0", marks=needs_third),
    pytest.param(PREVIOUS, id="previous release", marks=needs_previous),
]
