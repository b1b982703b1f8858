"""Runs scenarios of the previous release, as its commit has them, against today's binary.

Today's scenarios change together with the behavior, so they do not notice that a program written
for the previous release breaks. These scenarios do. Arguments are passed to pytest.

`scenarios.txt` selects the scenarios, and `differences.toml` lists the accepted differences.
"""

import dataclasses
import os
import pathlib
import shutil
import sys
import tomllib

HERE = pathlib.Path(__file__).resolve().parent
TARGET = HERE.parents[1] / "target"
# The release's files, from tests/fetch-tools.
RELEASE = TARGET / "tools/previous-sources"
COPY = TARGET / "tests/previous"
KINDS = (
    "corrected result",
    "reworded text",
    "expects a rejection",
    "reads the sources",
    "faulty tool",
)


@dataclasses.dataclass
class Difference:
    """A change to an expectation of the release. The rest of the scenario still runs."""

    file: str
    old: str
    new: str
    kind: str
    reason: str

    def apply(self, scenarios: pathlib.Path) -> None:
        if self.kind not in KINDS or not self.reason.strip():
            raise ValueError(f"{self.file}: expected a reason, and one of the kinds {KINDS}")
        path = scenarios / self.file
        text = path.read_text()
        if (count := text.count(self.old)) != 1:
            raise ValueError(f"{self.file} has {self.old!r} {count} times; expected it once")
        path.write_text(text.replace(self.old, self.new))


def accept(differences: str, scenarios: pathlib.Path) -> None:
    """Applies the contents of `differences.toml` to a folder of scenarios."""
    for entry in tomllib.loads(differences).get("difference", []):
        Difference(**entry).apply(scenarios)


def main() -> None:
    if not RELEASE.is_dir():
        sys.exit(f"{RELEASE} is missing; run `tests/fetch-tools previous-sources`")
    shutil.rmtree(COPY, ignore_errors=True)
    shutil.copytree(RELEASE, COPY)
    (COPY / "target").mkdir()
    (COPY / "target/tools").symlink_to(TARGET / "tools")
    try:
        accept((HERE / "differences.toml").read_text(), COPY / "tests/scenarios")
    except (OSError, TypeError, ValueError) as error:
        sys.exit(f"cannot apply tests/previous/differences.toml: {error}")
    lines = (HERE / "scenarios.txt").read_text().splitlines()
    selected = [f"tests/scenarios/{line}" for line in lines if line and not line.startswith("#")]
    if not selected:
        sys.exit("tests/previous/scenarios.txt is empty; choose.py writes it")
    binary = os.environ.get("TURNPIKE_BINARY", TARGET / "debug/turnpike")
    os.environ["TURNPIKE_BINARY"] = str(pathlib.Path(binary).resolve())
    # As in today's conftest.py: the machine's authorities take most of a debug build's start.
    os.environ["SSL_CERT_FILE"] = str(HERE.parent / "scenarios/support/unused-authority.pem")
    os.environ["SSL_CERT_DIR"] = ""
    os.chdir(COPY)
    options = ["-m", "not long and not alone", *sys.argv[1:]]
    os.execv(sys.executable, [sys.executable, "-m", "pytest", *selected, *options])


if __name__ == "__main__":
    main()
