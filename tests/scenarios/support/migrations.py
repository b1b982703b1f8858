"""Runs `turnpike migrate` between two endpoints on loopback."""

import contextlib
import dataclasses
import json
import pathlib
import subprocess
import tempfile

from conftest import BINARY, KEY, SECRET, Node

SOURCE_ACCOUNT = "111122223333"
PROFILE = "source"
# Maximum duration of one run, in seconds.
TIMEOUT = 240


@dataclasses.dataclass
class Result:
    """The outcome of one run."""

    returncode: int
    stdout: str
    stderr: str

    @property
    def report(self):
        assert self.stdout, self.stderr
        return json.loads(self.stdout)

    def counts(self, kind):
        """The counts of one kind of resource that are not zero, such as `{"created": 2}`."""
        counts = self.report["resources"].get(kind, {})
        return {name: count for name, count in counts.items() if count}

    def findings(self, text=""):
        """The findings that contain `text` in any member."""
        contains = lambda finding: any(
            text in part
            for value in finding.values()
            for part in (value if isinstance(value, list) else [value])
        )
        return list(filter(contains, self.report["findings"]))

    @property
    def writes(self):
        """The number of resources that were created, updated or deleted."""
        kinds = self.report["resources"].values()
        return sum(counts[name] for counts in kinds for name in ("created", "updated", "deleted"))


@contextlib.contextmanager
def invocation(
    source_url,
    target,
    *arguments,
    key=KEY,
    secret=SECRET,
    region="us-east-1",
    environment=None,
    rate=1000,
):
    """Yields the command and its options for `subprocess`. The source's profile has the keys.

    With `rate=None`, the command uses its default rate.
    """
    with tempfile.TemporaryDirectory() as home:
        config = pathlib.Path(home) / "config"
        config.write_text(
            f"[profile {PROFILE}]\nregion = {region}\nendpoint_url = {source_url}\n"
            f"aws_access_key_id = {key}\naws_secret_access_key = {secret}\n"
        )
        variables = target.environment | {
            "TURNPIKE_ADMIN_URL": target.admin,
            "AWS_CONFIG_FILE": str(config),
            "AWS_SHARED_CREDENTIALS_FILE": f"{home}/credentials",
            "AWS_EC2_METADATA_DISABLED": "true",
        }
        words = list(map(str, arguments))
        for name, value in {"--rate": rate, "--output": "json"}.items():
            words += [] if name in words or value is None else [name, str(value)]
        options = {
            "env": variables | (environment or {}),
            "stdin": subprocess.DEVNULL,
            "stdout": subprocess.PIPE,
            "stderr": subprocess.PIPE,
            "text": True,
        }
        yield [BINARY, "migrate", "--source-profile", PROFILE, "--yes", *words], options


def migrate(source_url, target_node, *arguments, key=KEY, secret=SECRET, check=True, **more):
    """Copies the account at `source_url` to a node. With `check`, the exit status must be 0.

    `more` can set the profile's `region`, and add to the command's `environment`.
    """
    call = invocation(source_url, target_node, *arguments, key=key, secret=secret, **more)
    with call as (command, options):
        done = subprocess.run(command, **options, timeout=TIMEOUT, check=False)
    assert not check or done.returncode == 0, f"{done.stderr}\n{done.stdout}"
    return Result(done.returncode, done.stdout, done.stderr)


@contextlib.contextmanager
def pair(directory, source_environment=None, target_environment=None):
    """Yields two clusters of one node each: a source with another account, and a target."""
    environments = {
        "source": {"TURNPIKE_ACCOUNT": SOURCE_ACCOUNT} | (source_environment or {}),
        "target": target_environment,
    }
    with contextlib.ExitStack() as stack:
        started = []
        for name, environment in environments.items():
            (place := pathlib.Path(directory) / name).mkdir(parents=True, exist_ok=True)
            started.append(Node(place, 1, environment=environment).start())
            stack.callback(started[-1].kill)
        yield tuple(node.wait_ready() for node in started)
