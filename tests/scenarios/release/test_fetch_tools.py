"""tests/fetch-tools does not hang on a registry that stalls, and builds no release."""

import lzma
import os
import re
import shutil
import subprocess
from pathlib import Path

SCRIPT = Path(__file__).parents[2] / "fetch-tools"
# Like the real npm, it ignores SIGTERM while it waits for a download.
NPM = """#!/bin/sh
trap '' TERM
echo >>calls
[ "$(wc -l <calls)" -gt {stalls} ] || sleep 90
mkdir axe
"""


def fetch_tools(root, *tools, stalls=0, seconds=60):
    (root / "tests").mkdir(exist_ok=True)
    script = shutil.copy(SCRIPT, root / "tests")
    (root / "npm").write_text(NPM.format(stalls=stalls))
    (root / "npm").chmod(0o755)
    settings = {"PATH": f"{root}:{os.environ['PATH']}", "TURNPIKE_FETCH_SECONDS": str(seconds)}
    settings |= {"TURNPIKE_RELEASES": str(root / "releases"), "TURNPIKE_PREVIOUS_BINARY": ""}
    return subprocess.run(
        [script, *tools],
        env=os.environ | settings,
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )


def test_a_stalled_download_is_killed_and_repeated(tmp_path):
    result = fetch_tools(tmp_path, "axe", stalls=1, seconds=4)
    assert result.stdout == ""
    assert "fetching axe (attempt 2)" in result.stderr
    assert (tmp_path / "target/tools/axe/installed").exists()


def test_the_remaining_tools_are_skipped_if_downloads_keep_stalling(tmp_path):
    result = fetch_tools(tmp_path, "axe", "node", "openid", stalls=100, seconds=1)
    first, _, last = result.stdout.splitlines()
    assert first.startswith("skipped axe: npm was killed")
    assert last.startswith("skipped openid: failed attempts have taken")
    assert "fetching openid" not in result.stderr


def test_the_previous_release_is_unpacked_or_skipped(tmp_path):
    binary = tmp_path / "target/tools/previous-release/turnpike"
    binary.parent.mkdir(parents=True)
    binary.write_text("an older release")
    skipped = fetch_tools(tmp_path, "previous-release").stdout
    assert skipped.startswith("skipped previous-release: TURNPIKE_RELEASES has no")
    assert not binary.exists()

    commit = re.search(r"^previous=(\w+)", SCRIPT.read_text(), re.MULTILINE)[1]
    archive = tmp_path / "releases" / commit / "turnpike.xz"
    archive.parent.mkdir(parents=True)
    archive.write_bytes(lzma.compress(b"the previous release"))
    assert fetch_tools(tmp_path, "previous-release").stdout == ""
    assert binary.read_text() == "the previous release" and os.access(binary, os.X_OK)
