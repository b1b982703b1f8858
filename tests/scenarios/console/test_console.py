"""The pages and forms of the console, on one node and in one browser."""

import html
import json
import pathlib
import re
import shlex
import subprocess
import urllib.parse
from collections.abc import Iterator

import botocore.session
import botocore.validate
import pytest
from websockets.exceptions import ConnectionClosed
from websockets.sync.client import connect

import browser as browsers
from certificates import self_signed
from conftest import KEY, SECRET, Node, build, eventually, fetch, free_port, nodes, replace
from console_forms import BUILT, DELETED, HOSTILE, SPECIFICATION
from consoles import AXE, FLAGS, PICTURES, ROOT, Tab, Visitor, attribute, faults, words
from functions import package
from identities import statement, user

PROJECT = pathlib.Path(__file__).parents[3]
ROUTES = re.findall(
    r'^    "(/.*)" => ', (PROJECT / "src/control/console/pages/mod.rs").read_text(), re.M
)
# What is the same on all pages, or in all rows: axe's time grows with the number of elements.
REPEATED = "#menu div, tbody tr:nth-child(n + 9)"
LOOKS = [(1360, "light"), (390, "dark")]


class World:
    """What the cases of `console_forms` have built, and the commands of their forms."""

    def __init__(self, node: Node, **names: str) -> None:
        self.visitor, self.names = Visitor(node).as_root(), names
        self.commands: list[str] = []

    def named(self, text: str) -> str:
        return re.sub(r"<([\w.]+)>", lambda found: self.names[found[1]], text)

    def play(self, path: str, values: dict | None, expected: str, name: str = "last") -> None:
        if "<row>" in path:
            page, query = path.removesuffix("<row>").split("?")
            markup = html.unescape(self.visitor.page(self.named(page)))
            self.names["row"] = re.search(query + r"(\w+)", markup)[1]
        answer = {} if values is None else self.send(self.named(path), values)
        shown = answer.get("result") or self.visitor.page(answer.get("location", self.named(path)))
        text = words(shown.split("<main")[-1])
        assert self.named(expected) in text, f"{path}: {text[:1500]}"
        self.names[name] = answer.get("location", self.visitor.path).removeprefix(ROOT)
        self.names[f"{name}.id"] = urllib.parse.unquote(self.names[name].split("/")[-1])

    def send(self, path: str, values: dict) -> dict:
        named = {key: self.named(it) if isinstance(it, str) else it for key, it in values.items()}
        sent, target = self.visitor.filled(path, named), ROOT + path
        preview = self.visitor.post(target, sent | {"preview": True}).json()["command"]
        self.commands += re.split(r"\n\n(?=aws |turnpike )", preview)
        answer = self.visitor.post(target, sent)
        assert answer.status == 200, f"{path}: {answer.text}"
        if file := answer.headers["x-file-name"]:
            return {"result": html.escape(file + answer.body.decode("latin-1"))}
        if "Pending changes to" in answer.text or "provider anyway" in answer.text:
            accepted = attribute(answer.json()["result"], "value")
            answer = self.visitor.post(target, sent | {"accepted": accepted})
        return answer.json()


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    environment = {"TURNPIKE_FUNCTIONS": "on", "TURNPIKE_WEB_ACL_UNSUPPORTED": "store"}
    place = lambda _: {"environment": environment}
    with nodes(tmp_path_factory.mktemp("console"), 1, place) as (started,):
        yield started


@pytest.fixture(scope="module")
def tab(node: Node, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tab]:
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    with browsers.Browser(tmp_path_factory.mktemp("browser"), *FLAGS) as started:
        yield Tab(started, node.admin).sign_in()


@pytest.fixture(scope="module")
def world(node: Node, backend: str, tmp_path_factory: pytest.TempPathFactory) -> World:
    pem, private = (tmp_path_factory.mktemp("pem") / name for name in ("pem", "key"))
    self_signed(pem, private, "api.example.com")
    made = World(
        node, backend=f"http://{backend}", pem=pem.read_text(), private=private.read_text()
    )
    for case in BUILT:
        made.play(*case)
    eventually(lambda: "CREATE_COMPLETE" in made.visitor.page("/stacks"), 60, "the stack")
    change = {"ChangeSetName": "next", "Parameters": {"Backend": f"http://{backend}"}}
    made.play("/stacks/sample/change-sets?do=change", change, "Api Modify")
    made.names["dead"] = f"127.0.0.1:{free_port()}"
    added = node.command("backends", "add", "orders", backend, made.names["dead"])
    assert added.returncode == 0, added.stderr
    key = node.client().get_api_key(apiKey=made.names["key.id"], includeValue=True)["value"]
    for path in ["/pets/1"] * 12 + ["/pets"] * 3:
        headers = {"x-api-key": key, "user-agent": "<img src=x>"}
        answer = fetch(node.url(made.names["rest.id"], "prod", path), headers=headers)
    made.names["request"] = answer.headers["x-amzn-RequestId"]
    for path, text in [("/metrics?all=true", "4XXError"), ("/functions/guard/logs", "gnp.exe")]:
        eventually(lambda path=path, text=text: text in made.visitor.page(path), what=path)
    return made


def test_the_first_api_is_made_by_clicks_alone(tab: Tab) -> None:
    tab.sees("Your first API")
    assert not faults(tab, "empty")
    tab.follow("Build a REST API")
    tab.fill("Name", "My first")
    tab.sees("--name 'My first'", ".command")
    tab.follow("Build REST API")
    tab.picture("empty API")
    tab.follow("Create method")
    tab.fill("Integration type", "MOCK")
    tab.fill("Response body", "It works")
    tab.sees("It works", ".command")
    assert not faults(tab, "new method")
    tab.follow("Create method")
    tab.press("Send test request")
    tab.sees("No backend was called", ".result")
    assert not faults(tab, "tested")
    tab.follow("Deploy API")
    tab.follow("Deploy API")
    url = tab.page.text(".copyable code")
    tab.follow("Overview")
    curl = lambda: subprocess.check_output(["curl", "-s", "--noproxy", "*", url], text=True)
    assert curl() == "It works"
    eventually(lambda: fetch(url) and "My first" in tab.page.text("main"), 60, "figures that move")


def test_what_forms_have_built_answers(node: Node, world: World) -> None:
    assert fetch(node.url(world.names["http.id"], "orders")).json()["path"] == "/o"
    assert fetch(node.url(world.names["http.id"], "other")).text == "Hello"
    key = node.client().get_api_key(apiKey=world.names["key.id"], includeValue=True)["value"]
    assert key not in world.visitor.page(world.names["key"])
    world.play("<key>?do=value", {}, key)
    world.play("/requests?id=<request>", None, "BAD_REQUEST_PARAMETERS")
    world.play("/audit?q=CreateUsagePlan", None, "turnpike-console")
    world.play("/search?q=pets&api=<rest.id>", None, "/pets/{id} Resource")
    world.play("<acl>/samples", None, "User-Agent: <img src=x>")
    assert key not in world.visitor.page(world.named("<acl>/samples"))
    world.play("/search?q=Mobile", None, "API key")
    world.play("<prod>/export/documentation", None, "Sells")
    world.play("/audit?q=PutRestApi", None, "dry run")
    for path, text in [("<rest>/dashboard", "4xx : 3 total"), ("<plan>/usage", ": 12 total")]:
        shown = lambda path=path: words(world.visitor.page(world.named(path)))
        eventually(lambda text=text, shown=shown: text in shown(), what=text)


def test_a_form_that_failed_halfway_can_be_sent_again(world: World) -> None:
    failed = world.visitor.submit(world.named("<root>?do=method"), uri="no address")
    assert "PutIntegration failed. Completed steps: PutMethod." in failed.text
    world.play("<root>?do=method", {"uri": "<backend>/"}, "HTTP proxy")


def test_a_canary_without_a_rollout(node: Node, world: World) -> None:
    stage = {"restApiId": world.names["rest.id"], "stageName": "beta"}
    made = node.client().create_deployment(**stage, canarySettings={"percentTraffic": 5})
    world.play("<rest>/stages/beta/canary?do=edit", {"canarySettings/percentTraffic": "9"}, "(%) 9")
    world.play("<rest>/stages/beta/canary?do=promote", {}, "No canary")
    assert node.client().get_stage(**stage)["deploymentId"] == made["id"]


def test_one_file_of_a_package_is_edited(tab: Tab, world: World, tmp_path: pathlib.Path) -> None:
    files = {"index.py": "from word import WORD\nhandler = lambda *_: WORD", "word.py": "WORD = 1"}
    (tmp_path / "code.zip").write_bytes(package(files))
    tab.go("/functions/hello?do=upload")
    tab.page.choose("[type=file]", tmp_path / "code.zip")
    tab.follow("Upload package")
    world.play("/functions/hello?file=word.py&do=code", {"ZipFile": "WORD = 42"}, "WORD = 42")
    world.play("/functions/hello/test?do=test", {}, "Response 42")


def test_commands_fit_the_models_of_aws(world: World) -> None:
    assert "Not shown" not in str(world.commands)
    session, spelled = botocore.session.get_session(), lambda it: botocore.xform_name(it, "-")
    for command in world.commands:
        program, service, name, *rest = shlex.split(command.replace("\\\n", ""))
        if program == "turnpike":
            done = world.visitor.node.command(service, name, *rest, "--help")
            assert done.returncode == 0, done.stderr
            continue
        model = session.get_service_model(service)
        shape = model.operation_model(
            {spelled(it): it for it in model.operation_names}[name]
        ).input_shape
        members, given = {spelled(member): member for member in shape.members}, {}
        for flag, text in zip(rest, [*rest[1:], ""], strict=False):
            if (name, flag) == ("create-function", "--zip-file"):
                given["Code"] = {}
            elif flag.startswith("--"):
                member = members[flag.removeprefix("--").removeprefix("no-")]
                given[member] = argument(shape.members[member].type_name, text)
        botocore.validate.validate_parameters(given, shape)


def argument(kind: str, text: str) -> object:
    """What the AWS CLI makes of an argument."""
    match kind:
        case "string" | "blob":
            return text
        case "boolean":
            return True
        case "list" if text[0] != "[":
            return [text]
        case "map" if text[0] != "{":
            return dict([text.split("=")])
    return json.loads(text)


def test_a_command_does_what_its_form_would(node: Node) -> None:
    visitor, name = Visitor(node).as_root(), f"-$HOME {HOSTILE}"
    sent = visitor.filled("/keys?do=create", {"name": name}) | {"preview": True}
    command = visitor.post(f"{ROOT}/keys?do=create", sent).json()["command"]
    environment = node.environment | {
        "AWS_ENDPOINT_URL": node.admin,
        "AWS_DEFAULT_REGION": "us-east-1",
        "AWS_ACCESS_KEY_ID": KEY,
        "AWS_SECRET_ACCESS_KEY": SECRET,
    }
    subprocess.run(["sh", "-c", command], env=environment, check=True, capture_output=True)
    assert [key["name"] for key in node.client().get_api_keys(nameQuery=name)["items"]] == [name]


def route_of(path: str) -> str:
    for route in ROUTES:
        pattern = re.sub(r"/\{\w+\?\}", "(/[^/]+)?", route).replace("{apis}", "(rest)?apis")
        if re.fullmatch(re.sub(r"\{\w+\}", "[^/]+", pattern), path.split("?")[0]):
            return route
    raise AssertionError(f"{path} has no route")


@pytest.fixture(scope="module")
def pages(world: World) -> dict[str, str]:
    """Follows links to all kinds of pages and forms, none of which may fail; gives the fullest page
    of each route."""
    waiting = ["/", "/search?q=pet", *map(world.named, ["<rest>", "<http>", "<chat>"])]
    waiting.append(world.named("/stages/<rest.id>/prod%2FCanary"))
    ours, seen, fullest = [world.names[f"{it}.id"] for it in ("rest", "http", "chat")], set(), {}
    for path in waiting:
        alike = r"(?<=responses/).*|(?<=/manual/).*|(?<=%3Aaws%3Apolicy).*|(?<=[?&])(?!do=).*"
        kind = re.sub(alike, "", path)
        api = re.match(r"/(?:rest)?apis/(\w{4,})", path)
        if kind in seen or (api and api[1] not in ours):
            continue
        seen.add(kind)
        page, route = world.visitor.page(path), route_of(path)
        assert not re.search(
            "<strong>(Not |Access denied|Service unavailable|Request failed)", page
        ), (path, words(page)[-900:])
        if ("?" not in path or route == "/search") and "data-token" in page:
            fullest[route] = max(fullest.get(route, (0, "")), (len(page), world.visitor.path))
        waiting += map(html.unescape, re.findall(f'<a [^>]*href="{ROOT}([^"]*)"', page))
    return {route: path for route, (_, path) in fullest.items()}


def test_links_lead_to_every_page(pages: dict[str, str]) -> None:
    assert set(pages) == set(ROUTES)


def test_no_page_has_a_fault(tab: Tab, world: World, pages: dict[str, str]) -> None:
    """Pages take turns at being wide and light, and on a phone and dark."""
    more = [
        "/sign-in",
        "/metrics?namespace=AWS/Lambda&metric=Duration",
        "<prod>?do=deploy",
        "/restapis/gone/stages",
        "/requests?id=<request>",
        "<pets>/GET/integration?do=edit",
        "<pets>/GET/templates",
        "<top>/GET/integration-response",
        "<top>/GET/integration-response?do=edit-200",
        "<odd>/settings",
        "<patterns>",
        "/keys",
        "<guard>",
        "<guard>/logs",
    ]
    found = []
    for number, path in enumerate(dict.fromkeys([*pages.values(), *map(world.named, more)])):
        for width, scheme in LOOKS if PICTURES else [LOOKS[number // 5 % 2]]:
            tab.look(width, scheme)
            tab.go(path)
            found += faults(tab, f"{scheme} {number:02} {path}", REPEATED)
    tab.look(*LOOKS[0])
    assert not found, "\n".join(found)
    if not AXE.exists():
        pytest.skip("all but accessibility is checked: tests/run installs axe-core")
    tab.go("/apis")
    tab.page.evaluate("document.querySelector('h1').style.color = '#ddd'")
    assert "color-contrast" in str(faults(tab, "axe finds faults"))


def test_a_phone_has_the_menu_behind_a_button(tab: Tab) -> None:
    tab.look(*LOOKS[1])
    tab.go("/nodes")
    assert not tab.page.evaluate("document.querySelector('#menu').checkVisibility()")
    tab.press("Menu")
    assert not faults(tab, "menu")
    tab.follow("Alarms")
    tab.look(*LOOKS[0])


def test_the_facts_of_a_stage_fit_a_phone(tab: Tab, world: World) -> None:
    tab.look(*LOOKS[1])
    tab.go(world.named("<prod>"))
    facts = "[...document.querySelectorAll('.facts')].map((it) => it.scrollWidth - it.clientWidth)"
    beyond = tab.page.evaluate(facts)
    tab.look(*LOOKS[0])
    assert set(beyond) == {0}


def test_the_first_page_is_small(tab: Tab, world: World) -> None:
    tab.go("/")
    loaded = tab.page.evaluate(
        "performance.getEntries().map((it) => [it.name, it.encodedBodySize])"
    )
    sizes = {name: size for name, size in reversed(loaded) if size}
    assert all(name.startswith(tab.origin) for name in sizes)
    assert 20_000 < sum(sizes.values()) < 100_000


def test_the_search_needs_no_mouse_and_the_theme_stays(tab: Tab, world: World) -> None:
    tab.go("/nodes")
    tab.page.click("#theme")
    tab.key("/")
    tab.page.call("Input.insertText", text="gold")
    tab.sees("Usage plan", "dialog")
    assert not faults(tab, "search")
    tab.key("ArrowDown")
    tab.key("Enter")
    tab.sees("Gold", "[data-theme=dark] h1")
    tab.page.click("#theme")


def test_a_template_is_debugged_while_it_is_typed(tab: Tab) -> None:
    tab.go("/templates")
    tab.sees('"names": ["Rex", "Tom"]', ".trial")
    tab.fill("Template", "fine\n#set($a = )")
    tab.sees("#set($a = )\n          ^", ".caret")
    tab.wait("document.querySelector('textarea').hidden")
    tab.press("Line 2")
    tab.page.call("Input.insertText", text="7)")
    tab.wait("document.querySelector('textarea').value === 'fine\\n#set($a = 7)'")
    tab.fill("Template", "fine\n#set($a = )")
    assert not faults(tab, "wrong template")


def test_the_second_of_two_editors_sees_the_change(node: Node, tab: Tab, backend: str) -> None:
    client = node.client()
    api, resource = build(client, backend)
    place = {"restApiId": api, "resourceId": resource, "httpMethod": "GET"}
    now = lambda: [client.get_method(**place)[it] for it in ("operationName", "authorizationType")]
    tab.go(f"/restapis/{api}/resources/{resource}/GET?do=edit")
    client.update_method(**place, patchOperations=replace("/operationName", "Theirs"))
    tab.fill("Authorization", "AWS_IAM")
    tab.press("Add to Parameters")
    tab.page.call("Input.insertText", text="method.request.header.Mine")
    tab.press("Save")
    tab.sees("Theirs", ".result")
    assert now() == ["Theirs", "NONE"] and not faults(tab, "conflict")
    tab.follow("Merge and save")
    tab.sees("method.request.header.Mine")
    assert now() == ["Theirs", "AWS_IAM"] and not faults(tab, "saved")
    tab.follow("Undo")
    assert now() == ["Theirs", "NONE"]

    tab.go(f"/restapis/{api}/settings?do=delete")
    tab.fill("Type", "another")
    tab.press("Delete API")
    tab.sees("Type “api” to confirm", ".result")
    assert now() and not faults(tab, "wrong name")


def test_files_go_in_and_out(node: Node, tab: Tab, backend: str, tmp_path: pathlib.Path) -> None:
    client = node.client()
    api, _ = build(client, backend)
    client.create_deployment(restApiId=api, stageName="prod")
    (tmp_path / "api.json").write_text(SPECIFICATION)
    tab.go(f"/restapis/{api}/import")
    tab.page.choose("[data-load]", tmp_path / "api.json")
    tab.wait("document.querySelector('textarea').value")
    tab.press("Show changes")
    tab.sees("/orders", ".result")
    assert len(client.get_resources(restApiId=api)["items"]) == 2 and not faults(tab, "import")
    tab.follow("Import")
    tab.sees("/orders", ".tree")
    tab.page.browser.call(
        "Browser.setDownloadBehavior", behavior="allow", downloadPath=str(tmp_path)
    )
    tab.go(f"/restapis/{api}/stages/prod/export")
    tab.press("Download OpenAPI")
    file = tmp_path / f"{api}-prod.json"
    eventually(lambda: file.exists() and "/pets" in file.read_text(), what="the download")


def test_a_connection_is_sent_to_and_closed(node: Node, tab: Tab, world: World) -> None:
    tab.go(world.named("<room>/connections"))
    with connect(node.url(world.names["chat.id"], "prod").replace("http", "ws", 1)) as client:
        client.send("hi")
        assert "Hello" in client.recv(timeout=60)
        tab.sees("127.0.0.1", "tbody")
        assert not faults(tab, "connections")
        tab.follow("Send")
        tab.fill("Message", HOSTILE)
        tab.follow("Send message")
        assert client.recv(timeout=60) == HOSTILE
        tab.follow("Close")
        tab.follow("Close connection")
        with pytest.raises(ConnectionClosed):
            client.recv(timeout=60)
    tab.sees("No connections")


def test_a_reader_sees_pages_and_changes_nothing(node: Node, tab: Tab, pages: dict) -> None:
    iam, policy = node.client("iam"), "arn:aws:iam::aws:policy/TurnpikeReadOnlyAccess"
    iam.create_user(UserName="reader")
    iam.attach_user_policy(UserName="reader", PolicyArn=policy)
    made = iam.create_access_key(UserName="reader")["AccessKey"]
    reader, key = Visitor(node), {"key": made["AccessKeyId"], "secret": made["SecretAccessKey"]}
    reader.sign_in(**key)
    closed = {
        route for route, path in pages.items() if "Access denied" in reader.ask(ROOT + path).text
    }
    of_sales = {route for route in ROUTES if route.startswith("/portals/{portalId}/")}
    assert closed - {"/requests"} == {
        "/keys/{id?}",
        "/web-acls/{kind}/{Name}/{Id}/samples",
        *of_sales,
    }
    for path, values in [("/apis/new?do=rest", {"name": "no"}), ("/nodes?do=backup", {})]:
        assert "user/reader is not authorized" in reader.submit(path, **values).text
    tab.follow("Sign out")
    tab.sign_in(**key).sees("Read-only", "header")
    assert "Create API" not in tab.page.text("main")
    iam.delete_access_key(UserName="reader", AccessKeyId=key["key"])
    tab.sees("Sign in", "h1")
    tab.sign_in()


def test_backends_show_what_a_user_may_see(node: Node, world: World, backend: str) -> None:
    shown = lambda visitor, path: words(visitor.page(path).split("<main")[-1])
    eventually(lambda: "orders degraded 2 1" in shown(world.visitor, "/backends"), what="health")
    world.play("/backends/orders", None, "<dead>")
    assert world.visitor.ask(f"{ROOT}/backends/gone").status == 404
    health, settings, uri = f"{backend} healthy 1", "Health check protocol TCP", "http://orders."
    for actions, expected in [
        ("Describe*", {health, settings, uri}),
        ("DescribeTargetHealth", {health, "Access denied"}),
        ("DescribeTargetGroups", {settings, "Access denied"}),
    ]:
        with user(
            node.client("iam"), actions.strip("*"), statement(f"elasticloadbalancing:{actions}")
        ) as keys:
            visitor = Visitor(node)
            visitor.sign_in(key=keys["key"], secret=keys["secret"])
            assert "orders" in shown(visitor, "/backends")
            page = shown(visitor, "/backends/orders")
            assert {it for it in (health, settings, uri, "Access denied") if it in page} == expected


def test_a_stage_page_needs_no_permission_for_web_acls(node: Node, world: World) -> None:
    with user(node.client("iam"), "stages", statement("apigateway:GET")) as keys:
        visitor = Visitor(node)
        visitor.sign_in(key=keys["key"], secret=keys["secret"])
        page = words(visitor.page(world.names["prod"]))
    assert "Invoke URL" in page and "permission wafv2:GetWebACLForResource" in page


def test_long_lists_have_pages_and_filters(node: Node) -> None:
    visitor, client = Visitor(node).as_root(), node.client()
    rows = "".join(f"many-{number:03},{number:030}\n" for number in range(600))
    client.import_api_keys(body="Name,Key\n" + rows, format="csv")
    paths = {f"/many-{number:03}": {"get": {"responses": {}}} for number in range(180, 300)}
    document = json.dumps(json.loads(SPECIFICATION) | {"paths": paths})
    api = node.client("apigatewayv2").import_api(Body=document)["ApiId"]
    for path in ["/keys", f"/apis/{api}/routes"]:
        first = visitor.page(f"{path}?q=many-2")
        second = visitor.page(html.unescape(re.search('href="([^"]*)">Next', first)[1]))
        assert sorted(map(int, re.findall(r"many-(\d{3})", first + second))) == [*range(200, 300)]


def test_things_are_deleted(world: World) -> None:
    for path in DELETED:
        world.play(f"{path}?do=delete", {}, "")
        assert world.visitor.ask(ROOT + world.named(path)).status in (400, 404), path


def test_a_live_page_is_renewed_by_its_feed(node: Node, tab: Tab) -> None:
    tab.go("/alarms")
    # The page reconnects, and cannot fall back to server-sent events.
    tab.page.evaluate("delete EventSource; document.dispatchEvent(new Event('visibilitychange'))")
    node.client("cloudwatch").put_metric_alarm(
        AlarmName="pushed",
        Namespace="AWS/ApiGateway",
        MetricName="Count",
        Statistic="Sum",
        Period=60,
        EvaluationPeriods=1,
        Threshold=1,
        ComparisonOperator="GreaterThanThreshold",
    )
    tab.sees("pushed")
    node.client("cloudwatch").delete_alarms(AlarmNames=["pushed"])


def test_an_open_page_outlives_its_node(node: Node, tab: Tab) -> None:
    tab.go("/plans?do=create")
    tab.fill("Name", "Patient")
    node.kill()
    tab.sees("is not responding", "#trouble")
    tab.press("Create usage plan")
    tab.sees("still here", ".result")
    tab.picture("wrong node")
    node.start().wait_ready()
    tab.wait("!document.querySelector('#trouble').textContent")
    tab.follow("Create usage plan")
    tab.sees("Patient", "h1")
