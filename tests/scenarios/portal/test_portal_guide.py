"""The guide "Sell an API" and the quickstart's sample portal."""

import csv
import json
import os
import pathlib
import re
import signal

import botocore.credentials

from certificates import self_signed
from conftest import eventually, fetch, free_port
from manual import block, free_ports, quickstart, replaced, run
from portals import Visitor
from sellers import PASSWORD, accept, subscribe, visitor
from signatures import signed


def portal(directory: pathlib.Path, words: str) -> dict:
    return json.loads(run(f"turnpike portal {words} --output json", directory))


def plans(directory: pathlib.Path, name: str) -> dict[str, dict]:
    return {it["planName"]: it for it in portal(directory, f"offers '{name}'")["offers"]}


def call(directory: pathlib.Path, method: str, path: str) -> dict:
    """Calls the control plane of the quickstart."""
    left = json.loads((directory / ".turnpike/quickstart.json").read_text())
    root = botocore.credentials.Credentials(left["access_key_id"], left["secret_access_key"])
    answer = signed(left["endpoint"] + path, root, method, service="apigateway")
    assert answer.status < 300, answer.text
    return answer.json() if answer.body else {}


def api_url(directory: pathlib.Path, ports: dict, name: str) -> str:
    (api,) = [it for it in call(directory, "GET", "/restapis")["item"] if it["name"] == name]
    return f"http://127.0.0.1:{ports['4566']}/_aws/execute-api/{api['id']}/live"


def test_an_api_is_sold_as_the_guide_shows(tmp_path: pathlib.Path, backend: str) -> None:
    ports = free_ports() | {"7003": free_port(), "8000": backend.split(":")[1]}
    script = block("seller_api") + block("seller_invite") + block("seller_webhook")
    script += "echo $! > receiver.pid"
    with quickstart(tmp_path, ports):
        printed = run(replaced(script, ports), tmp_path)
        try:
            site = visitor(re.search(r"^portal: +(\S+)", printed, re.M)[1])
            assert "Forecasts for your applications." in site.get().text
            customer = accept(printed.split()[-1])
            offers, url = plans(tmp_path, "Acme"), re.search(r"^by path: +(\S+)", printed, re.M)[1]
            key = subscribe(customer, offers["weather-trial"]["planId"])
            assert (
                fetch(f"{url}/tomorrow", headers={"x-api-key": key}).json()["path"] == "/tomorrow"
            )
            subscribe(customer, offers["weather-business"]["planId"])
            printed = run(block("seller_approve") + block("seller_usage"), tmp_path)
            assert re.search(r"weather-business +active", printed)
            log = tmp_path / "events.log"
            event = "subscription.activated ada@example.com weather-business"
            eventually(lambda: event in log.read_text(), what="the event")
            unsigned = fetch(f"http://127.0.0.1:{ports['7003']}/events", "POST", body=b"{}")
            assert unsigned.status == 401
        finally:
            os.kill(int((tmp_path / "receiver.pid").read_text()), signal.SIGTERM)
        rows = csv.DictReader((tmp_path / "usage.csv").read_text().splitlines())
        assert {row["plan_name"]: row["requests"] for row in rows}["weather-trial"] == "1"

        name = "developers.example.com"
        self_signed(tmp_path / "developers.pem", tmp_path / "developers.key", name)
        (tmp_path / "secret.txt").write_text("the client's secret\n")
        script = block("seller_domain") + block("seller_provider")
        # The guide's provider does not exist.
        issuer = f"http://127.0.0.1:{free_port()} --force"
        script = script.replace("https://login.example.com", issuer)
        assert f"published: http://{name}:{ports['4566']}\n" in run(script, tmp_path)
        page = Visitor(site.address, name).get("/sign-in")
        assert any(link.startswith("/sign-in/provider") for link in page.links)
        assert portal(tmp_path, "settings Acme")["provider"]["hasClientSecret"]


def line(printed: str, label: str) -> str:
    return re.search(f"^  {label} +(.*)", printed, re.M)[1]


def test_the_sample_portal_sells_and_keeps_the_changes_of_its_user(tmp_path: pathlib.Path) -> None:
    ports = free_ports()
    with quickstart(tmp_path, ports) as printed:
        url = line(printed, "Sample portal")
        site = visitor(url)
        product = site.get(next(it for it in site.get().links if it.startswith("/products/")))
        for title in ["Getting started", "List pets", "Add a pet", "Get a pet"]:
            assert title in product.text
        offers = plans(tmp_path, "Pet store")
        assert {name: it["requiresApproval"] for name, it in offers.items()} == {
            "Free": False,
            "Pro": True,
        }
        portal(tmp_path, "withdraw 'Pet store' Pro")
        before = portal(tmp_path, "list")
        assert "statusException" not in before["portals"][0]

    with quickstart(tmp_path, ports) as printed:
        assert portal(tmp_path, "list") == before
        assert list(plans(tmp_path, "Pet store")) == ["Free"]
        assert len(call(tmp_path, "GET", "/usageplans")["item"]) == 2
        key = subscribe(accept(line(printed, "Portal sign-in")), offers["Free"]["planId"])
        pets = api_url(tmp_path, ports, "Pet store for partners") + "/pets"
        assert fetch(pets).status == 403
        assert fetch(f"{pets}/1", headers={"x-api-key": key}).json()["type"] == "dog"

    with quickstart(tmp_path, ports) as printed:
        email = line(printed, "Portal sign-in").split()[0]
        page = site.submit(site.get("/sign-in"), "/sign-in", {"email": email, "password": PASSWORD})
        assert page.path.startswith("/account")
        deleted = portal(tmp_path, "disable 'Pet store'")["portalId"]
        call(tmp_path, "DELETE", f"/v2/portals/{deleted}")

    with quickstart(tmp_path, ports) as printed:
        assert "Sample portal" not in printed and portal(tmp_path, "list") == {"portals": []}
