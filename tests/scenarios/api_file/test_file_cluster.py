"""API files on three nodes: large ones, and generated sequences."""

import json
import random
import subprocess
import threading

from api_files import ELSEWHERE, ApiFile, Calling
from conftest import BINARY, eventually, nodes

ORIGIN = "https://app.example.com"
PATHS = ["/", "/a", "/a/b", "/c/d/e"]
ROUTES = ["GET /a", "ANY /a", "POST /a/{id}", "ANY /a/{rest+}", "GET /c/{x}/e", "GET /"]
DOCUMENT = {
    "openapi": "3.0.3",
    "info": {"title": "generated", "version": "1"},
    "paths": {
        "/a": {"get": {"parameters": [{"name": "q", "in": "query", "required": True}]}},
        "/a/{name}": {"get": {}, "post": {}},
    },
}


def test_an_apply_of_200_routes_fails_no_request(three, tmp_path, backend):
    routes = {f"GET /r{number}/{{id}}": {"auth": "none"} for number in range(200)}
    file = ApiFile(three[1], tmp_path, backend=[f"http://{backend}/a"], routes=routes, auth="key")
    key = file.apply().key("default")
    calls = [lambda node=node: file.call("/r7/x", node) for node in three]
    with Calling(*calls, lambda: file.call("/other", headers=key)) as callers:
        for number in range(3):
            pool = [f"http://{backend.replace('127.0.0.1', 'localhost')}", f"http://{backend}"]
            changes = {
                "headers": {"request": {"x-round": number}},
                "deny": ["off", ELSEWHERE][number % 2],
            }
            file.write(backend=pool[number % 2 :], **changes).apply()
            for node in three:
                assert file.call("/r199/x", node).json()["headers"]["x-round"] == [str(number)]
    assert callers.statuses == [{200}] * 4


def test_a_file_still_manages_its_api_after_a_restore(tmp_path, backend):
    (tmp_path / "new").mkdir()
    with nodes(tmp_path, 1) as (old,), nodes(tmp_path / "new", 1) as (new,):
        file = ApiFile(old, tmp_path, backend=[f"http://{backend}"], deny=ELSEWHERE)
        file.write(plans={"a": {}}, portal="Acme", domain={"name": "a.example.com", "tls": False})
        file.variables = {"TOKEN": "secret"}
        key = file.write(backend_credential={"env": "TOKEN"}).apply().key("a")
        for node, verb in [(old, "backup"), (new, "restore")]:
            done = node.command("cluster", verb, tmp_path / "backup")
            assert done.returncode == 0, done.stderr
        file.node = new
        assert file.differences() == {}
        file.write(headers={"request": {"x-a": "restored"}}).apply()
        received = file.call(headers=key).body
        assert b"restored" in received and b"Bearer secret" in received


def generate(chance, backend, issuer):
    """The settings of a file. Rates are too high to reject a request."""
    some = lambda *values: chance.choice(values)
    subset = lambda names: [name for name in names if chance.random() < 0.4]
    present = lambda **all: {
        name.replace("_", "-"): it for name, it in all.items() if it is not None
    }
    jwt = lambda: {"issuer": f"{issuer.url}/own", "audience": some("client-1", "other")}
    auth = lambda: some("none", "key", {"jwt": jwt()}, {"key": True, "jwt": jwt()})
    url = lambda: f"http://{backend}{some('', '/x', '/y')}"
    backends = lambda: some(url(), [url()], {"url": url(), "sticky": "source-ip"})
    headers = lambda: {
        side: {name: some("1", "2", None) for name in subset(["x-a", "x-backend"])}
        for side in subset(["request", "response"])
    }
    rate = lambda: some(None, "5000/second", "900000/minute")
    route = lambda: present(
        auth=some(None, auth()),
        backend=some(None, None, backends()),
        headers=headers(),
        rate=rate(),
    )
    plan = lambda: present(
        quota=some(None, "100000/day", "200000/month"),
        rate=rate(),
        availability=some(None, "prefer-serving"),
        rate_limit_headers=some(None, True),
    )
    return present(
        backend=backends(),
        auth=auth(),
        openapi=some(None, None, "openapi.json"),
        stage=some(None, None, None, "next"),
        plans={name: plan() for name in ["first", *subset(["second", "third"])]},
        cors=some(None, ORIGIN, {"origins": ORIGIN, "credentials": True}, "https://other.example"),
        allow=some(None, None, None, "127.0.0.0/8", ["127.0.0.1", "::1"], ELSEWHERE),
        deny=some(None, None, ELSEWHERE),
        attacks=some(None, None, "block", "count"),
        limits=present(
            per_address=some(None, "100000/minute"), rate=rate(), body=some(None, "1MiB")
        ),
        headers=headers(),
        logs=some(None, True),
        cache=some(None, None, "1s"),
        key_sources=some(None, "x-api-key"),
        backend_credential=some(None, None, {"env": "TOKEN", "header": "x-token"}),
        routes={key: route() for key in subset(ROUTES)},
    )


def behavior(file, node, key, token, salt):
    """What callers and the backend see, and the settings that no single request shows."""
    seen = {}
    for method, path in [(method, path) for method in ("GET", "POST", "OPTIONS") for path in PATHS]:
        for number, headers in enumerate([{}, key, token, key | token]):
            own = {"Origin": ORIGIN, "x-a": "own", "Access-Control-Request-Method": "GET"} | headers
            query = f"?salt={salt}" + ["", "&q=1'+or+1=1--", "&q=1", "&q=1"][number]
            response = file.call(path + query, node, method=method, headers=own)
            echoed = (
                response.json() if response.status == 200 and response.body else {"headers": {}}
            )
            received = {name.lower(): it for name, it in echoed["headers"].items()}
            shown = ["x-a", "x-backend", "access-control-allow-origin", "ratelimit-policy"]
            seen[method, path, number] = [
                response.status,
                echoed.get("path"),
                [received.get(name) for name in ("x-a", "x-backend", "x-token")],
                [response.headers[name] for name in shown],
            ]
    stage = node.client("apigatewayv2").get_stage(ApiId=file.api, StageName=file.applied["stage"])
    seen["log"] = "AccessLogSettings" in stage
    for name, id in file.applied["plans"].items():
        plan = node.client().get_usage_plan(usagePlanId=id)
        seen[name] = [plan.get("quota"), plan.get("throttle"), plan.get("tags")]
    return seen


def test_after_any_sequence_the_api_behaves_like_a_fresh_apply(
    three, tmp_path, backend, issuer, request
):
    token = {"Authorization": f"Bearer {issuer.token('own')}"}

    def new_file():
        file = ApiFile(three[0], tmp_path)
        (file.path.parent / "openapi.json").write_text(json.dumps(DOCUMENT))
        return file

    for seed in range(12 if request.config.getoption("--long") else 1):
        chance, changed, key = random.Random(seed), new_file(), None
        for step in range(6):
            settings, fresh, node = generate(chance, backend, issuer), new_file(), three[step % 3]
            for file in changed, fresh:
                file.node, file.settings, file.variables = node, settings, {"TOKEN": f"t{step % 2}"}
                file.write().apply("--allow-unprotected")
            key, place = key or changed.key("first"), f"seed {seed}, step {step}: {settings}"
            expected = behavior(fresh, node, fresh.key("first"), token, step)
            assert behavior(changed, node, key, token, step) == expected, place
            assert changed.differences() == {}, place
            exported = node.command("export", fresh.name, "--format=file", "--file", fresh.path)
            assert exported.returncode == 0 and fresh.differences() == {}, place
            fresh.run("delete", "--yes")
        changed.run("delete", "--yes")


def numbered(chance, backend, number):
    """A file that puts its number into the backend's path, the request and the response."""
    marks = {"request": {"x-number": number}, "response": {"x-number": number}}
    guard = chance.choice([{"auth": "key"}, {"allow": ELSEWHERE}, {"deny": "127.0.0.0/8"}])
    url = f"http://{backend}/{number}"
    settings = {"auth": "none", "backend": chance.choice([url, [url]]), "headers": marks}
    settings["rollout"] = chance.choice(["off", "off", {"steps": [50], "hold": "1h"}])
    # Each file rejects a stranger at /admin, but for another reason, and admits a key at /open.
    if "auth" in guard or chance.random() < 0.5:
        return settings | {
            "routes": {chance.choice(["/admin", "GET /admin/{rest+}"]): {"auth": "key"}}
        }
    return settings | guard


class Observed:
    """A response whose `status` is "whole" if the path, the request and the response agree."""

    def __init__(self, response):
        self.status = response.status
        if self.status == 200:
            echoed = response.json()
            numbers = {echoed["path"].split("/")[1], *echoed["headers"].get("x-number", [])}
            is_whole = numbers == {response.headers["x-number"]}
            self.status = "whole" if is_whole else f"mixed: {echoed}"


class Bursts(Calling):
    """Calls at full speed while `hurry` is set, and slowly otherwise."""

    def __init__(self, *calls):
        self.hurry = threading.Event()
        super().__init__(*calls)

    def repeat(self, call, seen):
        def paced():
            self.hurry.wait(0.05)
            return call()

        super().repeat(paced, seen)


def test_no_crash_mixes_two_files_or_lets_a_stranger_in(tmp_path, backend, request):
    chance = random.Random(1)
    with nodes(tmp_path, 3) as cluster:
        file = ApiFile(
            cluster[0], tmp_path, **numbered(chance, backend, 0), plans={"a": {}}
        ).apply()
        calls = [lambda node=node: file.call("/admin/a", node) for node in cluster]
        calls += [lambda node=node: Observed(file.call("/open", node)) for node in cluster]
        with Bursts(*calls) as callers:
            for number in range(1, 120 if request.config.getoption("--long") else 16):
                file.node, file.settings = chance.choice(cluster), {}
                file.write(
                    **numbered(chance, backend, number), plans={"a": {"quota": f"{number}/day"}}
                )
                words = ["apply", file.path, "--yes", "--allow-unprotected"]
                if chance.random() < 0.25:
                    words = ["rollback", file.name, "live", "--allow-unprotected"]
                interrupt(cluster, file.node, words, callers, chance, kills_leader=number % 5 == 0)
                # The plan and the deployment are those of the same file.
                found = set(file.differences())
                assert words[0] == "rollback" or not found or {"plans.a.quota", "backend"} <= found
    # A killed node causes exceptions.
    statuses = [{it for it in seen if not str(it).endswith(")")} for seen in callers.seen]
    assert set().union(*statuses[:3]) == {401, 403} and set().union(*statuses[3:]) == {"whole", 403}


def interrupt(cluster, node, words, callers, chance, kills_leader):
    """Runs a command, and kills it or the leader after some of the callers' requests."""
    members = node.status()["members"]
    [leader] = [
        it
        for it in cluster
        if any(m["role"] == "leader" and m["address"] == it.address("cluster") for m in members)
    ]
    count = lambda: sum(seen.total() for seen in callers.seen)
    until, variables = (
        count() + chance.randrange(120),
        node.environment | {"TURNPIKE_ADMIN_URL": node.admin},
    )
    quiet = {"stdout": subprocess.DEVNULL, "stderr": subprocess.DEVNULL}
    with subprocess.Popen([BINARY, *words], env=variables, **quiet) as command:
        callers.hurry.set()
        eventually(lambda: count() >= until, pause=0.001)
        (leader if kills_leader else command).kill()
        callers.hurry.clear()
    if kills_leader:
        leader.start().wait_ready()
