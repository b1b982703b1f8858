"""The Helm chart, rendered."""

import os
import pathlib
import shutil
import subprocess

import pytest
import yaml

CHART = pathlib.Path(__file__).parents[3] / "helm"
needs_helm = pytest.mark.skipif(
    not shutil.which("helm"),
    reason="helm is not installed; tests/run brings it where micromamba is",
)


def helm(*words, **options):
    """Runs Helm, which knows of no cluster."""
    return subprocess.run(
        ["helm", *map(str, words)],
        env={**os.environ, "KUBECONFIG": os.devnull},
        capture_output=True,
        text=True,
        check=False,
        **options,
    )


def render(*words, values=None, name="turnpike"):
    """The manifests that a release of these values has, hooks included."""
    given = ["--values", "-"] if values else []
    place = ["--namespace", "gateways", *given]
    done = helm("template", name, CHART, *place, *words, input=yaml.safe_dump(values or {}))
    assert done.returncode == 0, done.stderr
    return [manifest for manifest in yaml.safe_load_all(done.stdout) if manifest]


def hook(manifest):
    """When Helm applies it, if it is not a part of the release."""
    return manifest["metadata"].get("annotations", {}).get("helm.sh/hook")


def of_kind(manifests, *kinds):
    return [manifest for manifest in manifests if manifest["kind"] in kinds]
