"""Two ways to use the console: by plain HTTP as its scripts do, and in a browser as people do."""

import base64
import contextlib
import html
import http.client
import json
import os
import pathlib
import re
import urllib.parse

from browser import Browser, Refused
from conftest import KEY, SECRET, Answer, Node, eventually

ROOT = "/_console"
# A directory that gets a picture of each page, if it is named.
PICTURES = os.environ.get("TURNPIKE_PICTURES")
AXE = pathlib.Path(__file__).parents[3] / "target/tools/axe/node_modules/axe-core/axe.min.js"
FLAGS = ["--hide-scrollbars"]
FAULTS = """axe.run({resultTypes: ["violations"], preload: false}).then(({violations}) =>
    violations.map(({id, nodes}) => `${id}: ${nodes[0].html.slice(0, 150)}`))"""


def words(markup: str) -> str:
    """The text of some HTML."""
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", markup)).split())


def attribute(markup: str, name: str) -> str:
    """The first attribute with this name."""
    return html.unescape(re.search(f' {name}="([^"]*)"', markup)[1])


class Visitor:
    """Keeps cookies, and follows no redirect by itself."""

    def __init__(self, node: Node, source: str = "127.0.0.1") -> None:
        self.node, self.source = node, source
        self.cookies: dict[str, str] = {}

    @property
    def cookie(self) -> str:
        return "; ".join(map("=".join, self.cookies.items()))

    def ask(self, target: str, body: str | None = None, **headers: str) -> Answer:
        link = http.client.HTTPConnection(
            self.node.address("admin"), timeout=60, source_address=(self.source, 0)
        )
        fields = {"cookie": self.cookie, "origin": self.node.admin}
        fields |= {name.replace("_", "-"): value for name, value in headers.items()}
        link.request("GET" if body is None else "POST", target, body, fields)
        response = link.getresponse()
        answer = Answer(response.status, response.headers, response.read())
        link.close()
        if cookie := answer.headers["set-cookie"]:
            self.cookies.update([cookie.split(";")[0].split("=")])
        return answer

    def sign_in(self, **fields: str) -> Answer:
        way = {"with": "key" if "key" in fields else "password"}
        return self.ask(f"{ROOT}/sign-in", urllib.parse.urlencode(way | fields))

    def as_root(self) -> "Visitor":
        assert self.sign_in(key=KEY, secret=SECRET).status == 303
        return self

    def is_in(self) -> bool:
        return self.ask(f"{ROOT}/account").status == 200

    def page(self, path: str) -> str:
        """The page that a path leads to; `path` says afterwards where that is."""
        self.path = path.removeprefix(ROOT)
        answer = self.ask(ROOT + self.path)
        if answer.status == 303:
            return self.page(answer.headers["location"])
        assert answer.status == 200, (path, words(answer.text)[-500:])
        return answer.text

    def post(self, target: str, sent: dict, **headers: str) -> Answer:
        token = attribute(self.ask(f"{ROOT}/account").text, "data-token")
        return self.ask(target, json.dumps(sent), **{"x_console_token": token} | headers)

    def filled(self, path: str, values: dict) -> dict:
        """What is sent for the form at a path, with these values, and confirmed."""
        page = self.page(path)
        seen = json.loads(attribute(page, "data-seen"))
        assert set(values) <= set(seen), path
        name = re.search("Type <code>(.*?)</code> to confirm", page)
        return {"seen": seen, "values": seen | values, "confirmation": name and words(name[1])}

    def submit(self, path: str, **values: object) -> Answer:
        return self.post(ROOT + path, self.filled(path, values))


class Tab:
    """A page of a browser, in which things are found by their labels. Every step waits for what it
    needs, also through a change of the document."""

    def __init__(self, browser: Browser, address: str) -> None:
        self.origin, self.page = address, browser.open(f"{address}{ROOT}/sign-in?with=key")
        self.look(1360, "light")

    def look(self, width: int, scheme: str) -> None:
        self.page.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=850,
            deviceScaleFactor=1,
            mobile=False,
        )
        features = [{"name": "prefers-color-scheme", "value": scheme}]
        self.page.call("Emulation.setEmulatedMedia", features=features)

    def wait(self, expression: str) -> object:
        """The value of an expression, once it is true in a loaded document that stays."""
        ready = f"document.readyState === 'complete' && !window.isLeft && ({expression})"
        soon = f"({ready}) || new Promise((go) => setTimeout(go, 100))"

        def value() -> object:
            try:
                return self.page.evaluate(soon)
            except Refused:
                return None

        try:
            return eventually(value, within=60, what=expression)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.page.text('main')[:1500]}") from None

    def sees(self, text: str, within: str = "main") -> None:
        self.wait(
            f"document.querySelector({json.dumps(within)})?.innerText.includes({json.dumps(text)})"
        )

    def go(self, path: str) -> None:
        self.wait("window.isLeft = true")
        self.page.call("Page.navigate", url=self.origin + ROOT + path)
        self.wait("true")

    def _with(self, selector: str, label: str, act: str) -> None:
        """Acts on the last visible element, `it`, whose text begins with a label."""
        found = f"""[...document.querySelectorAll({json.dumps(selector)})].findLast((it) =>
            it.checkVisibility() && it.textContent.startsWith({json.dumps(label)}))"""
        self.wait(f"((it) => it && ({act}, true))({found})")

    def press(self, label: str) -> None:
        """Presses a button that stays on the page."""
        self._with("button", label, "it.click()")

    def follow(self, label: str) -> None:
        """Follows a link or a button to another page."""
        self._with("a, button", label, "window.target = it")
        with contextlib.suppress(Refused):
            self.page.evaluate("window.isLeft = true, target.click()")
        self.wait("true")

    def fill(self, label: str, value: str) -> None:
        event = "new Event('input', {bubbles: true})"
        self._with(
            "label",
            label,
            f"it.control.value = {json.dumps(value)}, it.control.dispatchEvent({event})",
        )

    def key(self, key: str) -> None:
        enter = {"text": "\r", "windowsVirtualKeyCode": 13} if key == "Enter" else {}
        self.page.call("Input.dispatchKeyEvent", type="keyDown", key=key, **enter)

    def sign_in(self, key: str = KEY, secret: str = SECRET) -> "Tab":
        self.go("/sign-in?with=key")
        self.fill("Access key ID", key)
        self.fill("Secret access key", secret)
        self.follow("Sign in")
        self.sees("Overview", "h1")
        return self

    def picture(self, name: str) -> None:
        if PICTURES:
            self.page.evaluate("scrollTo(0, 0)")
            shot = self.page.call("Page.captureScreenshot", captureBeyondViewport=True)
            file = pathlib.Path(PICTURES) / (re.sub(r"\W+", "-", name).strip("-")[:100] + ".png")
            file.write_bytes(base64.b64decode(shot["data"]))


def faults(tab: Tab, name: str, without: str = ":not(*)") -> list[str]:
    """What is wrong with the page as it is now. axe sees it `without` some elements."""
    tab.wait("!document.querySelector('.trial:empty, [data-module=editor]:not([hidden])')")
    tab.picture(name)
    checks = {
        "wider than the screen": "document.documentElement.scrollWidth > innerWidth",
        "somebody's text has become markup": "!!document.querySelector('img[src=x]')",
    }
    found = [fault for fault, check in checks.items() if tab.page.evaluate(check)]
    if AXE.exists():
        # axe must not see one half of the page before an update and the other after it.
        tab.page.evaluate("document.querySelector('#live[aria-pressed=true]')?.click()")
        tab.page.evaluate(f"document.querySelectorAll('{without}').forEach((it) => it.remove())")
        tab.page.evaluate(AXE.read_text() + ";0")
        found += tab.page.evaluate(FAULTS)
    return [f"{name}: {fault}" for fault in found]
