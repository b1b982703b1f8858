"""The previous release, whose nodes must work in one cluster with today's.

A mixed cluster must be founded by the previous release. A cluster that has only today's nodes
records their release level, and then rejects the previous release.
"""

import os

import pytest

from conftest import BINARY, TOOLS

NAMED, FETCHED = os.environ.get("TURNPIKE_PREVIOUS_BINARY"), TOOLS / "previous-release/turnpike"
PREVIOUS = NAMED or str(FETCHED)
PREVIOUS_VERSION = "0.5.0"
needs_previous = pytest.mark.skipif(
    not NAMED and not FETCHED.exists(),
    reason=f"set TURNPIKE_PREVIOUS_BINARY to the binary of {PREVIOUS_VERSION}",
)


def founded_by_previous(number: int) -> dict[str, str]:
    """The `place` of `conftest.nodes` for a cluster whose first node has the previous release."""
    return {"binary": PREVIOUS if number == 1 else BINARY}
