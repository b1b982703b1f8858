"""The Helm chart, rendered."""

import os
import pathlib
import shutil
import subprocess

import pytest
import yaml

CHART = pathlib.Path(__file__).parents[3] / "helm"
PREVIOUS_CHART = CHART.parent / "tests/released/ec30d97/chart.tgz"
LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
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


def render(*words, values=None, name="turnpike", chart=CHART):
    """The manifests that a release of these values has, hooks included."""
    given = ["--values", "-"] if values else []
    place = ["--namespace", "gateways", *given]
    done = helm("template", name, chart, *place, *words, input=yaml.safe_dump(values or {}))
    assert done.returncode == 0, done.stderr
    return [manifest for manifest in yaml.load_all(done.stdout, LOADER) if manifest]


def hook(manifest):
    """When Helm applies it, if it is not a part of the release."""
    return manifest["metadata"].get("annotations", {}).get("helm.sh/hook")


def of_kind(manifests, *kinds):
    return [manifest for manifest in manifests if manifest["kind"] in kinds]


def pods(manifests):
    """The templates of all pods, by their names."""
    found = {}
    for manifest in of_kind(manifests, "StatefulSet", "Deployment", "Job", "CronJob", "Pod"):
        template = manifest
        while "containers" not in template["spec"]:
            template = template["spec"].get("jobTemplate") or template["spec"]["template"]
        found[manifest["metadata"]["name"]] = template
    return found


def containers(manifests):
    for pod in pods(manifests).values():
        yield from pod["spec"].get("initContainers", [])
        yield from pod["spec"]["containers"]
