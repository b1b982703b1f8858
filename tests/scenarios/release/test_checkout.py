"""What a checkout does on other people's machines: other systems, other toolchains, missing tools.

The scripts run in a copy of their folders, where stand-ins record the expensive commands.
"""

import os
import re
import shutil
import subprocess

import pytest

from manual import ROOT

SCRIPTS = ["Cargo.toml", "helm/Chart.yaml", "docs/changelog.md", "src/packages/make-release"]
SCRIPTS += [f"tests/{name}" for name in ("run", "toolchain", "allowed-skips", "quick-scenarios")]
VERSION = re.search(r'^version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.M)[1]
RUST = re.search(r'^rust-version = "(.*)"', (ROOT / "Cargo.toml").read_text(), re.M)[1]
RECORD = 'echo "${0##*/} $*" >>"$CALLS"'
# `rustup run NAME rustc --version` prints the version that TOOLCHAINS has for the name.
RUSTUP = """for entry in $TOOLCHAINS; do
    [ "$1" != toolchain ] || echo "${entry%=*} (note)"
    [ "$2" != "${entry%=*}" ] || echo "rustc ${entry#*=} (commit date)"
done"""


class Checkout:
    def __init__(self, root):
        self.root, self.calls = root / "checkout", root / "calls"
        for name in SCRIPTS:
            (self.root / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / name, self.root / name)
        self.write("tests/requirements.txt", "")
        self.write("target/python/requirements.txt", "")
        self.write("tests/scenarios/a/test_a.py", "mark.alone")
        self.write(".gitignore", "/target")
        (self.root / "target/tools/scripts").mkdir(parents=True)
        programs = ["tests/cargo", "tests/fetch-tools", "tests/check-scripts"]
        programs += ["target/bin/cargo", "target/bin/rustfmt"]
        programs += [f"target/bin/{name}" for name in ("clippy-driver", "actionlint", "shellcheck")]
        programs += [f"target/python/bin/{name}" for name in ("python", "ruff", "mypy")]
        for name in programs:
            self.stand_in(name)
        self.stand_in("target/bin/rustc", 'echo "rustc $ACTIVE (commit date)"')
        self.stand_in("target/bin/rustup", RUSTUP)
        self.stand_in("target/bin/node", "echo ${NODE:-v26.0.0}")

    def write(self, name, text):
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def stand_in(self, name, script=RECORD):
        self.write(name, f"#!/bin/sh\n{script}\n")
        (self.root / name).chmod(0o755)

    def run(self, command, **variables):
        self.calls.write_text("")
        path = f"{self.root}/target/bin:{os.environ['PATH']}"
        own = {"PATH": path, "CALLS": self.calls, "ACTIVE": f"{RUST}.0", "HOME": self.root}
        return subprocess.run(
            ["bash", "-c", command],
            cwd=self.root,
            env=own | variables,
            capture_output=True,
            text=True,
            timeout=120,
            check=False,
        )

    def calls_of(self, command):
        done = self.run(command)
        assert done.returncode == 0, done.stdout + done.stderr
        return self.calls.read_text().splitlines()


@pytest.fixture
def checkout(tmp_path):
    return Checkout(tmp_path)


@pytest.mark.parametrize("package", ["turnpike", "turnpike-model"])
def test_the_build_script_guards_the_node_and_what_all_crates_use(package):
    folder = ROOT if package == "turnpike" else ROOT / "src/base/model"
    script = re.search(r'^build = "(.*)"', (folder / "Cargo.toml").read_text(), re.M)[1]
    assert (folder / script).resolve() == ROOT.resolve() / "src/only_linux.rs"


def test_on_another_system_the_first_command_stops_before_it_compiles_a_crate(tmp_path):
    command = ["cargo", "run", "--release", "--locked", "--target", "aarch64-apple-darwin"]
    done = subprocess.run(
        [*command, "--target-dir", tmp_path], cwd=ROOT, capture_output=True, text=True, check=False
    )
    assert done.returncode != 0 and "Turnpike builds only for Linux" in done.stderr, done.stderr
    assert re.findall(r"Compiling (\S+)", done.stderr) == ["turnpike"]


@pytest.mark.parametrize(
    ("active", "installed", "selected"),
    [
        (f"{RUST}.1", f"other={RUST}.0", "1:"),
        ("2.0.0", f"nightly={RUST}.0-nightly old={RUST}0.0 stable={RUST}.0", "1:stable"),
        ("2.0.0", "stable=2.0.0", ":"),
    ],
)
def test_scripts_select_the_pinned_rust_under_any_name(checkout, active, installed, selected):
    script = 'set -eu; . tests/toolchain; echo "$has_rust_version:${RUSTUP_TOOLCHAIN:-}"'
    assert checkout.run(script, ACTIVE=active, TOOLCHAINS=installed).stdout == f"{selected}\n"


@pytest.mark.parametrize("parts", [2, 5])
def test_the_parts_together_run_each_step_once(checkout, parts):
    whole = checkout.calls_of("tests/run")
    each = [checkout.calls_of(f"tests/run --part {k}/{parts}") for k in range(1, parts + 1)]
    tests = [call for call in whole if re.match("python|cargo test|ruff|mypy|check|action", call)]
    assert len(tests) >= 10
    for call in tests:
        if "--part 1/1" in call:
            for k, calls in enumerate(each, 1):
                assert call.replace("--part 1/1", f"--part {k}/{parts}") in calls
        else:
            assert sum(calls.count(call) for calls in each) == 1, call
    assert {call for call in whole if "--part" not in call} <= {*sum(each, [])}


@pytest.mark.parametrize("part", ["0/2", "3/2", "1", "a/b", "01/2", "", "1/2 --quick", "1/2 name"])
def test_an_invalid_part_runs_nothing(checkout, part):
    done = checkout.run(f"tests/run --part {part}")
    assert done.returncode == 2 and "--part" in done.stderr and not checkout.calls.read_text()


def test_a_run_that_would_fail_for_a_missing_program_does_not_start(checkout):
    done = checkout.run("tests/run", NODE="v24.11.0")
    assert done.returncode == 1 and "Node.js 26 or later is missing" in done.stderr
    assert checkout.run("tests/run --smoke", NODE="none").returncode == 0


def test_a_run_ends_with_the_rust_tests_that_have_failed(checkout):
    failure = "failures:\n---- a::b stdout ----\nleft: 1\ntest result: FAILED\n"
    failure += "error: test failed\n  process didn't exit successfully: `c` (signal: 6, SIGABRT)\n"
    checkout.write("target/failure", f"running 1 test\n{failure}running 0 tests\n")
    checkout.stand_in("tests/cargo", 'case "$*" in *--skip*) cat target/failure; exit 101 ;; esac')
    done = checkout.run("tests/run")
    assert done.returncode == 1
    assert done.stderr == f"{failure}tests/run: failed: unit and cluster tests (in parallel)\n"


def test_a_run_starts_with_what_it_will_skip_and_why(checkout):
    shutil.copy(ROOT / "tests/fetch-tools", checkout.root / "tests")
    programs = ["awk", "bash", "cat", "cc", "cut", "dirname", "env", "grep", "make", "mkdir"]
    for name in [*programs, "curl", "git", "python3", "sed", "uname"]:
        (checkout.root / "target/bin" / name).symlink_to(shutil.which(name))
    # The first step that needs another program fails, so nothing is fetched.
    done = checkout.run("PATH=$PWD/target/bin tests/run", ACTIVE="2.0.0", TOOLCHAINS="")
    announced = done.stdout.partition("\n\n")[0]
    assert announced.startswith("== this run will skip\n")
    for line in [
        "terraform, .* because micromamba is not installed",
        "typescript, .* because npm is not installed",
        "chromium-headless-shell, .* because apt-get is not installed",
        "previous-release, because TURNPIKE_RELEASES has no .*/turnpike.xz",
        f"lints of Rust, because Rust {RUST} is not installed",
        "with openssl, because it is not installed",
    ]:
        assert re.search(line, announced), announced
    assert ("they need root" in announced) == (os.geteuid() != 0)


@pytest.fixture
def committed(checkout):
    """A commit whose build, scenarios and packaging are stand-ins."""
    checkout.stand_in("bench/pgo", f"{RECORD}; echo /optimized")
    checkout.stand_in("tests/run", 'echo "run $TURNPIKE_BINARY $*" >>"$CALLS"; exit ${STATUS:-0}')
    checkout.stand_in("src/packages/release.py", f'{RECORD}; mkdir -p "$3"')
    checkout.write("src/packages/licences.py", "")
    checkout.write("docs/changelog.md", f"## {VERSION}\n\nReleased on 2027-01-31.\n")
    for name in ("dpkg-deb", "readelf"):
        checkout.stand_in(f"target/bin/{name}")
    checkout.write("target/gitconfig", "[user]\nname = Test\nemail = test@example.com\n")
    checkout.calls_of("git init && git config include.path ../target/gitconfig && git add .")
    checkout.calls_of(f"git commit -m release && git tag v{VERSION}")
    return checkout


def test_a_release_packages_the_binary_that_it_has_tested(committed):
    assert committed.calls_of(f"src/packages/make-release v{VERSION}") == [
        "pgo ",
        "run /optimized --smoke --strict",
        f"release.py --binary /optimized target/packages/{VERSION}.partial",
    ]
    assert (committed.root / "target/packages" / VERSION).is_dir()


def test_a_binary_that_fails_its_scenarios_is_not_packaged(committed):
    assert committed.run("src/packages/make-release", STATUS="1").returncode == 1
    assert not (committed.root / "target/packages").exists()


RETAG = f"git commit -qam edit && git tag -f v{VERSION}"


@pytest.mark.parametrize(
    ("before", "tag", "error"),
    [
        ("touch helm/notes", "", "helm/notes"),
        ("true", "v99.0.0", f"expected the tag v{VERSION}"),
        ("git commit --allow-empty -m later", f"v{VERSION}", "this commit has no tag"),
        (f"sed -i /Released/d docs/changelog.md; {RETAG}", f"v{VERSION}", "Released on"),
        (f"sed -i '/^appVersion/s/$/0/' helm/Chart.yaml; {RETAG}", "", "set appVersion"),
        (f"mkdir -p target/packages/{VERSION}", "", "exists already"),
        ("export ACTIVE=2.0.0", "", f"releases need Rust {RUST}"),
    ],
)
def test_a_release_that_would_be_wrong_stops_before_its_build(committed, before, tag, error):
    done = committed.run(f"{before}; src/packages/make-release {tag}")
    assert done.returncode == 1 and error in done.stderr, done.stderr
    assert not committed.calls.read_text()
