"""Terraform with the AWS provider, from this machine or from tests/fetch-tools."""

import atexit
import functools
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from conftest import KEY, SECRET, TOOLS

# Where providers lie on a disk: Terraform's own places, and those that images are prepared with.
MIRRORS = [
    TOOLS / "terraform-aws/plugins",
    *filter(None, [os.environ.get("TF_PLUGIN_CACHE_DIR")]),
    pathlib.Path.home() / ".terraform.d" / "plugins",
    "/usr/local/share/terraform/plugins",
    "/usr/share/terraform/plugins",
    *sorted(pathlib.Path("/opt").glob("*")),
]
PROVIDER = "registry.terraform.io/hashicorp/aws"
ENVIRONMENT = {
    # Both programs build large schemas: collect garbage rarely.
    "GOGC": "400",
    "AWS_ACCESS_KEY_ID": KEY,
    "AWS_SECRET_ACCESS_KEY": SECRET,
}
CONFIGURATIONS = pathlib.Path(__file__).parents[2] / "terraform"


def provider():
    """The program of the AWS provider, if it is on a disk in the layout of a filesystem mirror."""
    found = (
        program
        for place in MIRRORS
        for program in pathlib.Path(place, PROVIDER).glob("*/*/terraform-provider-aws*")
    )
    return next(found, None)


@functools.cache
def attachment(program):
    """Starts the provider once for all commands, and gives what they find it by.

    Each step of a command would start it again otherwise, and it builds the schemas of all of AWS
    first, which took two thirds of the time of these scenarios.
    """
    # The provider takes authorities of one's own for one client only, and it makes one a command.
    inherited = {name: value for name, value in os.environ.items() if name != "AWS_CA_BUNDLE"}
    process = subprocess.Popen(
        [program, "-debug"],
        env={**inherited, **ENVIRONMENT},
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    )
    atexit.register(process.kill)
    for line in process.stdout:
        if said := re.search(r"TF_REATTACH_PROVIDERS='(.*)'", line):
            return said[1]
    raise AssertionError("the provider ended before it could be used")


@functools.cache
def relayed(attached: str, *types: str) -> str:
    """Puts `terraform_relay` before the provider, in a process of its own: gRPC dislikes forks."""
    providers = json.loads(attached)
    address = providers[PROVIDER]["Addr"]
    words = [
        sys.executable,
        pathlib.Path(__file__).with_name("terraform_relay.py"),
        address["String"],
        *types,
    ]
    relay = subprocess.Popen(words, stdout=subprocess.PIPE, text=True)
    atexit.register(relay.kill)
    address["String"] = relay.stdout.readline().strip()
    return json.dumps(providers)


class Terraform:
    """A folder with one configuration, and the commands on it."""

    def __init__(self, program, folder, environment):
        self.program, self.folder, self.environment = program, folder, environment

    def run(self, command, *words, codes=(0,)):
        # `terraform state` has commands of its own, which print nothing in colours.
        plain = [] if command == "state" else ["-no-color"]
        done = subprocess.run(
            [self.program, command, *plain, *words],
            cwd=self.folder,
            env=self.environment,
            capture_output=True,
            text=True,
            timeout=1800,
            check=False,
        )
        assert done.returncode in codes, f"terraform {command}:\n{done.stdout}\n{done.stderr}"
        return done

    def apply(self, *variables):
        return self.run("apply", "-input=false", "-auto-approve", *variables).stdout

    def destroy(self, *variables):
        return self.run("destroy", "-input=false", "-auto-approve", *variables).stdout

    def outputs(self):
        return {
            name: output["value"]
            for name, output in json.loads(self.run("output", "-json").stdout).items()
        }

    def imports_unchanged(self, known: dict[str, str], *variables: str) -> None:
        """Forgets resources, `{address: ID}`, and imports them; nothing may need a change."""
        self.run("state", "rm", *known)
        blocks = [
            f'import {{\n  to = {address}\n  id = "{identifier}"\n}}\n'
            for address, identifier in known.items()
        ]
        (self.folder / "imports.tf").write_text("".join(blocks))
        said = self.apply(*variables)
        assert f"{len(known)} imported, 0 added, 0 changed, 0 destroyed" in said, said

    def plans_nothing(self, *variables):
        plan = self.run("plan", "-input=false", "-detailed-exitcode", *variables, codes=(0, 2))
        assert plan.returncode == 0, plan.stdout


def settings(*types: str) -> dict[str, str]:
    """The variables that make Terraform use the shared provider, and no network.

    `types` are prefixes of resource types in addition to `terraform_relay.KEPT`. Their schemas are
    too large for every scenario to load.
    """
    plugin = provider()
    if not shutil.which("terraform") or not plugin:
        pytest.skip("Terraform or its AWS provider is missing; run tests/fetch-tools")
    return {
        "TF_REATTACH_PROVIDERS": relayed(attachment(plugin), *types),
        "TF_IN_AUTOMATION": "1",
        "CHECKPOINT_DISABLE": "1",
        "GOGC": ENVIRONMENT["GOGC"],
        "TF_CLI_CONFIG_FILE": os.devnull,
    }


def configurations(tmp_path, node, backend, *types):
    """Makes folders with configurations, for the provider to apply at a node."""
    environment = {
        **os.environ,
        **settings(*types),
        **ENVIRONMENT,
        "TF_VAR_endpoint": node.admin,
        "TF_VAR_backend": backend,
    }

    def configured(*names):
        for name in ("provider.tf", *names):
            shutil.copy(CONFIGURATIONS / name, tmp_path)
        made = Terraform(shutil.which("terraform"), tmp_path, environment)
        made.run("init", "-input=false")
        return made

    return configured
