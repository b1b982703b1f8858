"""A seller's journey on three nodes. A customer's code sample must work after every step."""

import contextlib
import csv
import html
import itertools
import json
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest

from acl_rules import BLOCK, has, protect, stage_arn
from conftest import fetch, free_port, nodes
from consoles import words
from migrations import migrate
from sellers import PASSWORD, accept, visitor
from server_processes import running
from source_accounts import CERTIFICATE, DOMAIN

EMAIL = "ada@example.com"
# The latencies on a busy test machine reflect its load.
ROLLOUT = "steps=50 hold=2s interval=1s min-requests=10 max-slowdown=off"


def turnpike(node, *words):
    done = node.command(*words, "--output", "json", timeout=180)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


class Customer:
    """Runs a shell command. Only curl's configuration changes: it stands in for DNS."""

    def __init__(self, directory, sample):
        self.directory, self.sample, self.requests = directory, sample, 0

    def run(self, node, more=""):
        route = f"{DOMAIN}:443:{node.environment['TURNPIKE_TLS_GATEWAY']}"
        settings = f'silent\nnoproxy = "*"\ncacert = authority.pem\nconnect-to = "{route}"\n'
        (self.directory / ".curlrc").write_text(settings)
        environment = {"PATH": os.environ["PATH"], "CURL_HOME": self.directory}
        command = ["bash", "-c", self.sample + more]
        return subprocess.check_output(command, env=environment, cwd=self.directory, text=True)

    def call(self, node):
        assert self.run(node) == '"ok"'
        self.requests += 1

    def check(self, cluster):
        """Calls each node, and compares the usage with the number of all calls so far."""
        for node in cluster:
            self.call(node)
        report = cluster[-1].command("usage", "report", "--output", "csv").stdout
        assert sum(int(row["used"]) for row in csv.DictReader(report.splitlines())) == self.requests

    def check_account(self, cluster):
        """Also checks the web ACL, the seller's export and the customer's own page."""
        assert "Forbidden" in self.run(cluster[1], " --user-agent scraper")
        self.check(cluster)
        (row,) = turnpike(cluster[1], "portal", "usage", "Acme")["usage"]
        assert (row["email"], row["requests"]) == (EMAIL, self.requests)
        site = visitor(turnpike(cluster[2], "portal", "list")["portals"][0]["portalUrl"])
        site.submit(site.get("/sign-in"), "/sign-in", {"email": EMAIL, "password": PASSWORD})
        assert f" {self.requests:,} requests in the last" in words(site.get("/account").text)
        assert published_sample(site) == self.sample


def published_sample(site):
    """The portal's curl sample for GET /health, with the customer's key."""
    linked = lambda page, part: [site.get(it) for it in set(page.links) if part in it]
    (product,) = linked(site.get(), "/products/")
    (key,) = linked(site.get("/account/keys"), "/account/keys/")
    samples = [
        re.search(r">curl</label>.*?<code>(.*?)</code>", page.text, re.S)[1]
        for page in linked(product, "/endpoints/")
    ]
    (sample,) = [html.unescape(re.sub("<[^>]*>", "", it)) for it in samples if "/health" in it]
    return sample.strip().replace("YOUR_API_KEY", re.search('key-value">([^<]+)', key.text)[1])


@contextlib.contextmanager
def three_nodes(directory):
    directory.mkdir()
    place = lambda _: {"environment": {"TURNPIKE_TLS_GATEWAY": f"127.0.0.1:{free_port()}"}}
    with nodes(directory, 3, place) as cluster:
        yield cluster


@pytest.fixture
def servers():
    with running(["fastapi"] * 2, free_port()) as started:
        yield [f"{server.host}:{server.port}" for server in started]


def test_from_an_import_to_a_restored_copy(tmp_path, servers):
    (tmp_path / "authority.pem").write_text(CERTIFICATE.issuer.pem)
    backup = tmp_path / "today.backup"
    importing = ["import", f"http://{servers[0]}/openapi.json", "--stage", "live", "--yes"]
    importing += ["--backend", "http://orders.elb.turnpike.internal", "--quota", "100000/month"]
    with three_nodes(tmp_path / "first") as first:
        # A service behind a pool, with a key and a quota.
        turnpike(first[0], "backends", "add", "orders", *servers, "--health-path", "/health")
        imported = turnpike(first[1], *importing)
        api, key, client = imported["api"]["id"], imported["apiKey"], first[2].client()
        earliest = f"curl -H 'x-api-key: {key['value']}' {imported['url']}/health"
        customer = Customer(tmp_path, earliest)
        customer.check(first)

        # A domain name with TLS, and a web ACL.
        client.create_domain_name(
            domainName=DOMAIN,
            endpointConfiguration={"types": ["REGIONAL"]},
            regionalCertificateArn=CERTIFICATE.import_to(first[0].client("acm")),
        )
        client.create_base_path_mapping(
            domainName=DOMAIN, basePath="shop", restApiId=api, stage="live"
        )
        stage, scrapers = (
            f"/restapis/{api}/stages/live",
            has("SingleHeader", "scraper", Name="user-agent"),
        )
        protect(first[0], stage, {"scrapers": (scrapers, BLOCK)})
        customer.check(first)

        # A portal, in which the customer keeps the key. Its sample is used from here on.
        turnpike(first[0], "portal", "publish", "Acme", "--api", "orders", "--stage", "live")
        turnpike(first[1], "portal", "offer", "Acme", "orders live", "--price", "$49 per month")
        site = accept(
            turnpike(first[2], "portal", "invite", "Acme", EMAIL, "--key", key["id"])["url"]
        )
        customer.check(first)
        customer.sample = published_sample(site)
        assert f"https://{DOMAIN}/shop/health" in customer.sample
        customer.check_account(first)

        # A rollout, which only the customer's requests can prove.
        client.tag_resource(resourceArn=stage_arn(stage), tags={"turnpike:canary-rollout": ROLLOUT})
        with ThreadPoolExecutor() as pool:
            rollout = pool.submit(turnpike, first[0], *importing, "--validate", "--wait")
            for node in itertools.takewhile(lambda _: not rollout.done(), itertools.cycle(first)):
                customer.call(node)
        assert rollout.result()["rollout"]["state"] == "promoted"
        customer.check_account(first)

        # A second cluster takes over.
        with three_nodes(tmp_path / "second") as second:
            CERTIFICATE.import_to(second[0].client("acm"))
            dry, real = [migrate(first[1].admin, second[1], *it) for it in (["--dry-run"], [])]
            assert dry.findings() == real.findings()
            assert [it for it in real.findings() if it["level"] != "note"] == []
            for node in first:
                node.kill()
            customer.check_account(second)
            second[2].command("cluster", "backup", backup).check_returncode()

    # A third cluster starts from the backup.
    with three_nodes(tmp_path / "third") as third:
        third[0].command("cluster", "restore", backup).check_returncode()
        customer.check_account(third)
        # The change that was rolled out has come all the way.
        invalid = fetch(third[1].url(api, "live", "/orders"), headers={"x-api-key": key["value"]})
        assert "Missing required request parameters" in invalid.text
