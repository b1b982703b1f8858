"""A registry that stalls does not make tests/fetch-tools hang."""

import os
import shutil
import subprocess
from pathlib import Path

# Like the real npm, it ignores SIGTERM while it waits for a download.
NPM = """#!/bin/sh
trap '' TERM
echo >>calls
[ "$(wc -l <calls)" -gt {stalls} ] || sleep 90
mkdir axe
"""


def fetch_tools(root, *tools, stalls, seconds):
    (root / "tests").mkdir()
    script = shutil.copy(Path(__file__).parents[2] / "fetch-tools", root / "tests")
    (root / "npm").write_text(NPM.format(stalls=stalls))
    (root / "npm").chmod(0o755)
    settings = {"PATH": f"{root}:{os.environ['PATH']}", "TURNPIKE_FETCH_SECONDS": str(seconds)}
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
