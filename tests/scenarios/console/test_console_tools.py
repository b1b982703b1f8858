"""The console's editors, WebSocket client, stacks, lists and form errors, on a default node."""

import html
import json
import re
from collections.abc import Iterator

import pytest
from test_console import FLAGS, LOOKS, PROJECT, REPEATED, World, faults

import browser as browsers
import sockets
from conftest import Node, build, eventually, fetch, nodes
from console_forms import HOSTILE
from consoles import PICTURES, ROOT, Tab, Visitor, words
from identities import statement, user
from stacks import failing, mock_api, ref, stored
from user_pools import Issuer

EDITOR = "document.querySelector('.editor')?.shadowRoot"
LOADED = "performance.getEntries().some((it) => it.name.endsWith('/codemirror.js'))"
# Records everything that the Content-Security-Policy blocks.
WATCH = "blocked = []; addEventListener('securitypolicyviolation', (it) => blocked.push(it.sample))"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with nodes(tmp_path_factory.mktemp("console-tools"), 1) as (started,):
        yield started


@pytest.fixture(scope="module")
def world(node: Node) -> World:
    return World(node)


@pytest.fixture(scope="module")
def tab(node: Node, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Tab]:
    if not browsers.program():
        pytest.skip("there is no browser here (Debian: chromium)")
    with browsers.Browser(tmp_path_factory.mktemp("browser"), *FLAGS) as started:
        opened = Tab(started, node.admin)
        opened.page.call("Page.enable")
        opened.page.call("Page.addScriptToEvaluateOnNewDocument", source=WATCH)
        yield opened.sign_in()


def check(tab: Tab, name: str) -> None:
    """Checks the page's layout, accessibility and compliance with the content policy."""
    for width, scheme in [(1360, "dark"), (390, "light"), LOOKS[0]] if PICTURES else []:
        tab.look(width, scheme)
        tab.page.evaluate("new Promise((go) => setTimeout(go, 300))")
        tab.picture(f"{name} {width} {scheme}")
    assert not faults(tab, name, REPEATED)
    assert tab.page.evaluate("blocked") == []


def type_into_editor(tab: Tab, text: str) -> None:
    tab.wait(f"{EDITOR} && ({EDITOR}.querySelector('.cm-content').focus(), true)")
    tab.page.call("Input.insertText", text=text)


def shown(world: World, path: str) -> str:
    return words(world.visitor.page(path).split("<main")[-1])


def test_an_editor_highlights_and_lets_the_keyboard_leave(tab: Tab) -> None:
    assert not tab.page.evaluate(LOADED)
    tab.go("/templates")
    type_into_editor(tab, "/")
    tab.sees('/{\n  "count": 2', ".trial")
    tab.key("/")
    assert tab.page.evaluate(LOADED) and not tab.page.evaluate("search.open")
    numbers = tab.page.evaluate(f"{EDITOR}.querySelector('.cm-lineNumbers').innerText").split()
    assert numbers == ["1", "2", "3", "4", "5"]
    spans = f"[...{EDITOR}.querySelectorAll('.cm-line span')]"
    colors = dict(
        tab.page.evaluate(f"{spans}.map((s) => [s.innerText, getComputedStyle(s).color])")
    )
    assert len({colors[token] for token in ("#set", "$pets", '"count"')}) == 3
    check(tab, "editor")
    tab.page.call("Input.dispatchKeyEvent", type="keyDown", key="Tab", windowsVirtualKeyCode=9)
    assert tab.page.evaluate("document.activeElement.type") == "file"


@pytest.mark.parametrize("text", ["a\r\nb\r\n", "\n\ta \r\nb\nc\r\0d\u2028\U0001f600</textarea>"])
def test_an_editor_saves_text_byte_for_byte(node: Node, tab: Tab, backend: str, text: str) -> None:
    client, kind = node.client(), "text/plain"
    api, _ = build(client, backend)
    place = {"restApiId": api, "responseType": "THROTTLED"}
    client.put_gateway_response(**place, responseTemplates={kind: text})
    saved = lambda: client.get_gateway_response(**place)["responseTemplates"][kind]
    tab.go(f"/restapis/{api}/responses/THROTTLED?do=edit")
    type_into_editor(tab, "new")
    tab.sees("new", ".command")
    tab.follow("Save")
    assert saved() == "new" + text
    tab.follow("Undo")
    assert saved() == text


def test_a_test_response_is_indented_without_other_changes(world: World) -> None:
    body = r'{"a":[1.10,{},[]], "a":"\\","b":"\",:{ "}'
    world.play("/apis/new?do=rest", {"name": "indented"}, "", "plain")
    world.play("<plain>/resources", None, "", "top")
    world.play("<top>?do=method", {"type": "MOCK", "answer": body}, "Mock")
    result = html.unescape(world.send(world.named("<top>/GET/test?do=test"), {})["result"])
    lines = ['"a": [', "  1.10,", "  {},", "  []", "],", r'"a": "\\",', r'"b": "\",:{ "']
    assert "{\n  " + "\n  ".join(lines) + "\n}" in result


@pytest.mark.parametrize(
    ("path", "values", "field"),
    [
        ("/plans?do=create", {"name": " "}, "name"),
        ("/plans?do=create", {"name": "a", "throttle/rateLimit": "x"}, "throttle/rateLimit"),
        ("/stacks?do=create", {"StackName": "no spaces"}, "StackName"),
        ("/access?do=create", {"UserName": "no spaces"}, "UserName"),
        ("<api>/resources/<id>?do=resource", {"pathPart": "?"}, "pathPart"),
        ("<api>/resources/<id>/GET/integration?do=edit", {"uri": "?"}, "uri"),
        ("<api>/stages?do=deploy", {"stageName": "!"}, "stageName"),
        ("<api>/authorizers?do=create", {"name": "a", "authorizerUri": "gone"}, "authorizerUri"),
    ],
)
def test_an_error_names_its_field(
    world: World, sample: dict[str, str], path: str, values: dict, field: str
) -> None:
    path = path.replace("<api>", f"/restapis/{sample['api']}").replace("<id>", sample["resource"])
    response = world.visitor.submit(path, **values)
    assert (response.status, response.json()["field"]) == (400, field), response.text


@pytest.fixture(scope="module")
def sample(node: Node, backend: str) -> dict[str, str]:
    client = node.client()
    api, resource = build(client, backend, name="Sample shop")
    for stage in ("beta", "prod"):
        client.create_deployment(restApiId=api, stageName=stage)
    return {"api": api, "resource": resource}


def test_a_plan_form_shows_errors_and_stages_in_place(tab: Tab, sample: dict[str, str]) -> None:
    tab.go("/plans?do=create")
    tab.fill("Name", "Silver")
    tab.fill("Burst", "many")
    tab.press("Create usage plan")
    tab.sees("must be a number", "[data-name='throttle/burstLimit']")
    assert tab.page.evaluate("document.activeElement.ariaInvalid") == "true"
    check(tab, "field error")
    tab.fill("Burst", "")
    assert "must be a number" not in tab.page.text(".fields")
    tab.follow("Create usage plan")
    tab.follow("Add stage")
    tab.fill("API", sample["api"])
    tab.sees("beta\nprod", "[data-name=stage] select")
    tab.fill("Stage", "prod")
    tab.follow("Add stage")
    tab.sees("prod\tSample shop", "tbody")


def test_an_http_route_gets_a_key_without_a_manual_tag(
    node: Node, world: World, backend: str
) -> None:
    client, apis = node.client("apigatewayv2"), []
    for tags in ({"turnpike:rest-features": "templates"}, {}):
        settings = {"Name": "Paid", "ProtocolType": "HTTP", "Target": f"http://{backend}"}
        apis.append(client.create_api(**settings, Tags=tags)["ApiId"])
    route = client.get_routes(ApiId=apis[0])["Items"][0]["RouteId"]
    world.play(f"/apis/{apis[0]}/routes/{route}?do=edit", {"apiKeyRequired": True}, "required Yes")
    world.play(f"/apis/{apis[0]}/models?do=create", {"name": "Order"}, "properties")
    features = client.get_api(ApiId=apis[0])["Tags"]["turnpike:rest-features"]
    assert features == "templates api-keys validation"
    world.play("/plans?do=create", {"name": "Bronze"}, "No stages", "plan")
    for api in apis:
        world.play("<plan>?do=add", {"apiId": api, "stage": "$default"}, "$default Paid")
    world.play("/keys?do=create", {"name": "Ann", "usagePlanId": "<plan.id>"}, "Bronze", "key")
    key = node.client().get_api_key(apiKey=world.names["key.id"], includeValue=True)["value"]
    status = lambda **headers: fetch(node.url(apis[0], "$default", "/"), headers=headers).status
    eventually(lambda: (status(), status(**{"x-api-key": key})) == (403, 200), what="the key")


def test_a_rest_api_gets_a_jwt_authorizer(node: Node, world: World, backend: str) -> None:
    (api, resource), issuer = build(node.client(), backend), Issuer()
    values = {"name": "login", "type": "JWT", "issuer/audiences": "one"}
    values["issuer/issuer"] = f"{issuer.url}/own"
    world.play(f"/restapis/{api}/authorizers?do=create", values, "RS256", "login")
    edit = world.named("<login>?do=edit")
    changed = world.visitor.filled(edit, {})["values"]["jwtConfiguration"].replace('"one"', '"two"')
    world.play(edit, {"jwtConfiguration": changed}, '"two"')
    values = {"authorizationType": "JWT", "authorizerId": "<login.id>"}
    world.play(f"/restapis/{api}/resources/{resource}/GET?do=edit", values, "login")
    node.client().create_deployment(restApiId=api, stageName="prod")
    for audience, status in [("one", 401), ("two", 200)]:
        headers = {"Authorization": f"Bearer {issuer.token('own', aud=audience)}"}
        assert fetch(node.url(api, "prod", "/pets"), headers=headers).status == status
    issuer.shutdown()


def test_the_websocket_client_talks_to_a_stage(node: Node, tab: Tab, world: World) -> None:
    connect = sockets.mock(headers={"Sec-WebSocket-Protocol": "route.request.querystring.use"})
    api = sockets.make(node, {"$connect": connect, "me": sockets.ME})
    path = f"/apis/{api}/stages/prod/client"
    policy = lambda path: world.visitor.ask(ROOT + path).headers["content-security-policy"]
    assert policy(path).replace(" ws: wss:", "") == policy("/apis") != policy(path)
    tab.go(path)
    tab.wait("!document.querySelector('#socket-connect button').disabled")
    tab.fill("Subprotocols", "chat, news")
    tab.press("Connect")
    tab.sees("Connection failed", "#socket-log")
    tab.fill("Query string", "use=news")
    # Another client of the stage must not be mistaken for this one.
    agent = tab.page.evaluate("navigator.userAgent")
    with sockets.Socket(node, api, user_agent_header=agent):
        tab.press("Connect")
        tab.sees("news", "#socket-protocol")
        own = tab.wait("document.querySelector('[data-name=id] input').value")
    tab.page.evaluate("document.querySelector('#socket-message').value = '{\"action\": \"me\"}'")
    tab.press("Send")
    tab.sees(f'{{"me": "{own}"}}', "#socket-log")
    tab.fill("Message to push", HOSTILE)
    tab.press("Push message")
    tab.sees(HOSTILE.replace("\u202e", r"\u{202e}"), "#socket-log")
    check(tab, "websocket client")
    tab.page.evaluate(
        "for (let n = 0; n < 110; n++) document.querySelector('#socket-submit').click()"
    )
    tab.wait("!document.querySelector('#socket-log').innerText.includes('<img')")
    assert tab.page.evaluate("document.querySelector('#socket-log').children.length") == 200
    tab.fill("Close code", "4001")
    tab.press("Disconnect")
    tab.sees("Closed with code 4001", "#socket-log")


def test_a_stack_is_created_changed_and_deleted(node: Node, tab: Tab, world: World) -> None:
    template, client = mock_api(1), node.client("cloudformation")
    template["Parameters"] = {"Word": {"Type": "String"}, "Pin": {"Type": "String", "NoEcho": True}}
    template["Resources"] |= {
        "Kept": stored(ref("Pin"), Name="pin"),
        "Said": stored(ref("Word"), Name="word"),
    }
    template["Outputs"] = {"Said": {"Value": ref("Word"), "Description": HOSTILE}}

    def reaches(status: str, stack: str = "shop") -> None:
        now = lambda: client.describe_stacks(StackName=stack)["Stacks"][0]["StackStatus"]
        eventually(lambda: now() == status, within=60, what=status)

    values = {"StackName": "shop", "TemplateBody": json.dumps(template, indent=2)}
    values["Parameters"] = {"Word": "first", "Pin": "s3cret"}
    world.play("/stacks?do=create", values, "CREATE_IN_PROGRESS")
    reaches("CREATE_COMPLETE")
    assert all(it in shown(world, "/stacks/shop") for it in ("Pin ****", "Said first"))
    links = re.findall(
        f'href="{ROOT}(/restapis/[^"]*)', world.visitor.page("/stacks/shop/resources")
    )
    assert len(links) >= 4 and all(map(world.visitor.page, links))

    tab.go("/stacks/shop?do=update")
    tab.sees("Word is required", ".trial")
    assert "s3cret" not in tab.page.evaluate("document.body.innerHTML")
    check(tab, "stack update")
    values = {"ChangeSetName": "next", "Parameters": {"Word": "second", "Pin": "****"}}
    world.play("/stacks/shop/change-sets?do=change", values, "Said Modify AWS::SSM::Parameter No")
    world.play("<last>", None, "Said /Properties/Value first second")
    world.play("<last>?do=execute", {}, "UPDATE_IN_PROGRESS")
    reaches("UPDATE_COMPLETE")
    ssm = node.client("ssm")
    stored_values = [ssm.get_parameter(Name=it)["Parameter"]["Value"] for it in ("word", "pin")]
    assert stored_values == ["second", "s3cret"]
    rename = [{"op": "replace", "path": "/name", "value": "renamed"}]
    node.client().update_rest_api(restApiId=links[0].split("/")[2], patchOperations=rename)
    world.play("/stacks/shop/drift?do=detect", {}, "expected mock , found renamed")

    template["Resources"]["Broken"] = failing()
    world.play("/stacks/shop?do=update", {"TemplateBody": json.dumps(template)}, "Events")
    reaches("UPDATE_ROLLBACK_COMPLETE")
    assert "Broken failed." in shown(world, "/stacks/shop")
    for part in ["", "/resources", "/events", "/template", "/drift"] if PICTURES else ["/template"]:
        tab.go(f"/stacks/shop{part}")
        if part == "/template":
            tab.wait(f"{EDITOR}?.querySelector('.cm-content').innerText.includes('Resources')")
            assert tab.page.evaluate(f"{EDITOR}.host.checkVisibility()")
        check(tab, f"stack {part}")

    world.play("/stacks/shop?do=delete", {}, "DELETE_IN_PROGRESS", "gone")
    eventually(lambda: "shop DELETE_COMPLETE" in shown(world, "/stacks?deleted=1"), 60, "deletion")
    assert "No stacks yet" in shown(world, "/stacks")
    assert world.visitor.ask(f"{ROOT}/stacks/shop").status == 404


def test_a_stack_update_keeps_the_line_endings_of_a_parameter(node: Node, world: World) -> None:
    client, text = node.client("cloudformation"), "a\r\nb"
    template = {"Parameters": {"Text": {"Type": "String"}}}
    template["Resources"] = {"First": stored(ref("Text"), Name="first")}
    given = [{"ParameterKey": "Text", "ParameterValue": text}]
    client.create_stack(StackName="lines", TemplateBody=json.dumps(template), Parameters=given)
    status = lambda: client.describe_stacks(StackName="lines")["Stacks"][0]["StackStatus"]
    eventually(lambda: status() == "CREATE_COMPLETE", within=60, what="the creation")
    template["Resources"]["Second"] = stored(ref("Text"), Name="second")
    world.play("/stacks/lines?do=update", {"TemplateBody": json.dumps(template)}, "Events")
    eventually(lambda: status() == "UPDATE_COMPLETE", within=60, what="the update")
    assert node.client("ssm").get_parameter(Name="second")["Parameter"]["Value"] == text
    client.delete_stack(StackName="lines")
    eventually(lambda: not client.describe_stacks()["Stacks"], within=60, what="the deletion")


def test_lists_have_names_and_links(node: Node, world: World, sample: dict[str, str]) -> None:
    api, stage = sample["api"], f"/restapis/{sample['api']}/stages/prod"
    listed = world.visitor.page("/apis?q=sample")
    assert node.url(api, "prod").rstrip("/") in listed and f'href="{ROOT}{stage}"' in listed
    with user(node.client("iam"), "deployer", statement("apigateway:*")) as keys:
        node.client(**keys).create_deployment(restApiId=api, stageName="prod")
        assert "deployer (Boto3)" in shown(world, f"{stage}/history")
        # This user may not read the traffic, and still gets the list.
        limited = Visitor(node)
        limited.sign_in(key=keys["key"], secret=keys["secret"])
        assert "Sample shop" in limited.page("/apis")
    assert node.command("rollback", api, "prod").returncode == 0
    audit = lambda: shown(world, "/audit?q=ManageDeployments")
    eventually(lambda: "Roll back stage" in audit(), what="the event")
    assert "API Sample shop Stage prod" in audit()


def test_a_title_names_the_tab_and_the_api(world: World, sample: dict[str, str]) -> None:
    page = world.visitor.ask(f"{ROOT}/restapis/{sample['api']}/stages/prod/history").text
    assert "<title>Deployment history · prod · Sample shop · Turnpike</title>" in page


def test_disabled_functions_are_an_empty_state(world: World) -> None:
    page = shown(world, "/functions")
    assert "--functions on" in page and "Create function" not in page
    assert "deleted" not in world.visitor.ask(f"{ROOT}/functions/any").text


def test_the_menu_fits_a_screen_inside_an_api(tab: Tab, sample: dict[str, str]) -> None:
    tab.go(f"/restapis/{sample['api']}/stages")
    assert tab.page.evaluate("menu.scrollHeight <= menu.clientHeight && menu.clientHeight < 850")
    tab.follow("User manual")
    tab.follow("The console")
    tab.sees("Common tasks", "h2")


def test_links_within_the_manual_lead_to_their_headings(world: World) -> None:
    names = [file.stem for file in (PROJECT / "docs").glob("*.md")]
    pages = {name: world.visitor.page(f"/manual/{name}") for name in names}
    links = set(re.findall(rf'href="{ROOT}/manual/([\w-]+)#([^"]*)"', "".join(pages.values())))
    assert len(links) > 50
    for name, anchor in links:
        # A link to a page's title opens the top of the page.
        title = (PROJECT / f"docs/{name}.md").read_text().split("\n")[0]
        assert f'id="{anchor}"' in pages[name] or title.lower() == "# " + anchor.replace("-", " ")
    assert not [name for name, page in pages.items() if "<!--" in page]


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("internals.architecture", 'id="terms"'),
        ("README", '/manual/internals.README"'),
        ("internals.README", '/manual/internals.pools"'),
        ("internals.README", '/manual/README"'),
    ],
)
def test_the_manual_serves_its_internals(world, name, expected):
    assert expected in world.visitor.page(f"/manual/{name}")
