"""Terraform with the AWS provider: configurations apply, plan empty, change in place, and
destroy."""

import os
import re

import pytest

from conftest import fetch
from manual import block, free_ports, quickstart, replaced, run
from terraform import CONFIGURATIONS, configurations, settings

# How many APIs of 30 methods are applied at once; the promise is of 50.
APIS = int(os.environ.get("TURNPIKE_TERRAFORM_APIS", "3"))


@pytest.fixture
def terraform(tmp_path, three, backend):
    """Makes a folder with one of the configurations of tests/terraform/."""
    return configurations(tmp_path, three[0], backend)


def test_a_configuration_applies_plans_empty_changes_and_destroys(terraform, three):
    pets = terraform("pets.tf")
    pets.apply()
    api = pets.outputs()["api"]
    answer = fetch(three[2].url(api, "prod", "/pets/7"))
    assert (answer.status, answer.json()["path"]) == (200, "/7?title=first")
    options = fetch(three[1].url(api, "prod", "/pets"), method="OPTIONS")
    assert (options.status, options.headers["Access-Control-Allow-Origin"]) == (200, "*")
    pets.plans_nothing()
    second = ("-var", "title=second")
    pets.apply(*second)
    # The stage's tag has it rolled out: Terraform has replaced the old deployment, and callers get
    # both.
    path = lambda: fetch(three[1].url(api, "prod", "/pets/7")).json()["path"]
    assert {path() for _ in range(60)} == {"/7?title=first", "/7?title=second"}
    pets.plans_nothing(*second)
    assert three[2].command("canary", "promote", api, "prod").returncode == 0
    assert {path() for _ in range(20)} == {"/7?title=second"}
    pets.destroy(*second)
    assert fetch(three[0].url(api, "prod", "/pets/7")).status == 403
    assert api not in [item["id"] for item in three[1].client().get_rest_apis(limit=500)["items"]]


def test_the_example_of_the_manual(tmp_path, backend, monkeypatch):
    for name, value in settings().items():
        monkeypatch.setenv(name, value)
    ports = free_ports() | {"7002": backend.split(":")[1]}
    (tmp_path / "main.tf").write_text(replaced(block("terraform_configuration"), ports))
    with quickstart(tmp_path, ports):
        output = run(block("terraform_provider") + block("terraform_apply"), tmp_path, timeout=600)
    assert '"path": "/index.html"' in output
    # The page warns of this attribute.
    state = (tmp_path / "terraform.tfstate").read_text()
    assert re.search(r'"invoke_url": "https://\S+\.amazonaws\.com/live"', state)


def test_everything_that_the_provider_has_applies_plans_empty_changes_in_place_and_destroys(
    terraform, three
):
    everything = terraform("everything.tf")
    everything.apply()
    outputs = everything.outputs()
    assert fetch(three[1].url(outputs["documented"], "live", "/pets/7")).json()["path"] == "/7"
    read = outputs["read"]
    assert (read["key"], read["authorizers"], read["link"]) == ("partner", 3, "AVAILABLE")
    assert read["domain"].endswith(".execute-api.us-east-1.amazonaws.com")
    everything.plans_nothing()
    changes = ("-var", "title=second", "-var", "rate=200")
    said = everything.apply(*changes)
    # What is made anew is what the provider never changes in place.
    anew = set(re.findall(r"# (\S+) must be replaced", said))
    assert {name.split(".")[0] for name in anew} <= {
        "aws_api_gateway_deployment",
        "aws_api_gateway_rest_api_put",
    }, anew
    everything.plans_nothing(*changes)
    everything.destroy(*changes)
    client = three[2].client()
    assert outputs["api"] not in [item["id"] for item in client.get_rest_apis(limit=500)["items"]]
    assert client.get_domain_names()["items"] == [] and client.get_vpc_links()["items"] == []


def test_many_apis_apply_without_a_failed_call(terraform, three):
    many = terraform()
    one = (CONFIGURATIONS / "many-api.tf").read_text()
    for number in range(APIS):
        (many.folder / f"api-{number}.tf").write_text(one.replace("NUMBER", str(number)))
    many.apply()
    outputs = many.outputs()
    assert len(outputs) == APIS
    for number in range(APIS):
        answer = fetch(three[number % 3].url(outputs[f"api_{number}"], "live", "/item-29"))
        assert answer.json()["path"] == f"/{number}/29"
    many.plans_nothing()
    # The plan has just read all resources.
    many.destroy("-refresh=false")
