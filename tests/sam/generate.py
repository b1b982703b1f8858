"""Makes what the SAM transform takes from the published translator, aws-sam-translator.

`python tests/sam/generate.py` writes anew:

- src/stacks/sam/tables/*.txt: policy templates, connector profiles, the paths of managed policies
  and what Globals may have. src/stacks/sam/tables.rs says what they mean.
- tests/sam/*.expected: for each template of tests/sam/*.yaml three lines: its name, the template
  as JSON, and the translator's output or error message.
"""

import json
import logging
import pathlib
import types
from collections.abc import Iterator
from typing import Any
from unittest import mock

import samtranslator
from samtranslator.model.exceptions import InvalidDocumentException
from samtranslator.plugins.globals.globals import Globals
from samtranslator.translator.transform import transform
from samtranslator.yaml_helper import yaml_parse

HERE = pathlib.Path(__file__).parent
TABLES = HERE.parents[1] / "src/stacks/sam/tables"
CREDIT = (
    f"# Made by tests/sam/generate.py from the data of aws-sam-translator"
    f" {samtranslator.__version__}.\n"
    "# That is copyright Amazon.com, Inc. or its affiliates, under the Apache License 2.0."
)

logging.getLogger("samtranslator").setLevel(logging.ERROR)


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def data(path: str) -> Any:
    return json.loads((pathlib.Path(samtranslator.__file__).parent / path).read_text())


def translate(template: Any, region: str = "us-east-1") -> Any:
    """The translator's output, or its error message. With a region and a map it calls nobody."""
    session = types.SimpleNamespace(region_name=region)
    policies = types.SimpleNamespace(load=dict)
    try:
        with mock.patch("boto3.session.Session", lambda: session):
            output = transform(json.loads(json.dumps(template)), {}, policies)
    except InvalidDocumentException as error:
        return " ".join([error.message, *sorted(cause.message for cause in error.causes)])
    # The order of these operands changes from run to run.
    shared = output.get("Conditions", {}).get("SharedUsagePlanCondition")
    if isinstance(shared, dict):
        shared["Fn::Or"].sort(key=compact)
    # The same holds for the dependencies that S3 events add to a bucket.
    for resource in output["Resources"].values():
        if resource["Type"] == "AWS::S3::Bucket" and isinstance(resource.get("DependsOn"), list):
            resource["DependsOn"].sort()
    return output


def policy_templates() -> Iterator[str]:
    for name, template in data("policy_templates_data/policy_templates.json")["Templates"].items():
        row = [list(template["Parameters"]), template["Definition"]["Statement"]]
        yield f"{name} {compact(row)}"


def connectors() -> Iterator[str]:
    profiles = data("model/connector_profiles/profiles.json")
    for source, destinations in profiles["Permissions"].items():
        for destination, profile in destinations.items():
            facts = profile["Properties"]
            grants = facts["AccessCategories"].items()
            row = {
                "kind": profile["Type"].removeprefix("AWS_"),
                "holder": "Source" if facts["SourcePolicy"] else "Destination",
                "waits": facts.get("DependedBy"),
                "together": facts.get("ValidAccessCategories"),
                "grants": {name: grant.get("Statement", grant) for name, grant in grants},
            }
            yield f"{source}>{destination} {compact({k: v for k, v in row.items() if v})}"
    for kind, facts in profiles["CfnResourceProperties"].items():
        yield f"{kind} {compact(facts.get('Inputs', {}) | facts['Outputs'])}"


def managed_policies() -> Iterator[str]:
    paths: dict[str, str] = {}
    for policies in data("internal/data/aws_managed_policies.json").values():
        for name, arn in policies.items():
            paths.setdefault(name, arn.split(":policy")[1].removesuffix(name))
    for path in sorted(set(paths.values())):
        yield " ".join([path, *sorted(name for name in paths if paths[name] == path)])


def global_properties() -> Iterator[str]:
    for kind, names in sorted(Globals.supported_properties.items()):
        yield " ".join([kind.removeprefix("AWS::Serverless::"), *names])


def expected(cases: pathlib.Path) -> Iterator[str]:
    for name, template in yaml_parse(cases.read_text()).items():
        yield from (name, compact(template), compact(translate(template)))


def files() -> Iterator[tuple[pathlib.Path, str]]:
    """Each generated file with the text that it should have."""
    for table in (policy_templates, connectors, managed_policies, global_properties):
        yield TABLES / f"{table.__name__}.txt", "\n".join([CREDIT, *table(), ""])
    for cases in sorted(HERE.glob("*.yaml")):
        yield cases.with_suffix(".expected"), "\n".join([*expected(cases), ""])


if __name__ == "__main__":
    for file, text in files():
        file.write_text(text)
