"""The tables and the expected outputs of the SAM transform, compared with AWS's translator."""

import pathlib
import runpy

GENERATE = pathlib.Path(__file__).parents[2] / "sam/generate.py"


def test_tables_and_expected_outputs_are_the_translators() -> None:
    files = runpy.run_path(str(GENERATE))["files"]()
    stale = [file.name for file, text in files if file.read_text() != text]
    assert not stale, "`python tests/sam/generate.py` writes them anew"
