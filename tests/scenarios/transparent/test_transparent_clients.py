"""git, the `openai` client and a browser, through three nodes and a pool."""

import contextlib
import http.server
import json
import os
import queue
import random
import shutil
import subprocess
import threading
import urllib.parse

import pytest

import browser as browsers
from conftest import Echo, eventually
from consoles import FLAGS, Tab
from passthrough import Pool, command
from raw_sockets import accepted
from transparent_apis import Published, chunk

PAGE = b"""<link rel=stylesheet href=/style.css><p>Hello</p><script>
window.greeting = new Promise((done) => {
  new WebSocket(`ws://${location.host}/socket`).onmessage = (event) => done(event.data);
});</script>"""


class Site(Echo):
    def do_GET(self):
        self.reply(200, {})

    def reply(self, status, headers, body=b""):
        self.send_response(status)
        for field in ({"Content-Length": len(body)} | headers).items():
            self.send_header(*field)
        self.end_headers()
        self.wfile.write(body)

    def body(self):
        if self.headers["Transfer-Encoding"]:
            return self.read_chunks()
        return self.rfile.read(int(self.headers["Content-Length"] or 0))


@contextlib.contextmanager
def pool_of(node, handler):
    servers = [http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) for _ in range(2)]
    for server in servers:
        threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield Pool(node, [f"127.0.0.1:{it.server_port}" for it in servers])
    finally:
        for server in servers:
            server.shutdown()


@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_git_pushes_and_clones_15_mb_with_the_key_as_its_password(three, tmp_path):
    class Git(Site):
        def do_GET(self):
            if self.path == "/":
                return self.reply(200, {})
            path, _, query = self.path.partition("?")
            fields = {
                "GIT_PROJECT_ROOT": str(tmp_path),
                "GIT_HTTP_EXPORT_ALL": "1",
                "REMOTE_USER": self.headers["X-Turnpike-Key-Id"],
                "REQUEST_METHOD": self.command,
                "PATH_INFO": path,
                "QUERY_STRING": query,
                "CONTENT_TYPE": self.headers["Content-Type"] or "",
                "HTTP_GIT_PROTOCOL": self.headers["Git-Protocol"] or "",
            }
            head, body = git("http-backend", input=self.body(), **fields).split(b"\r\n\r\n", 1)
            self.reply(200, dict(it.split(": ", 1) for it in head.decode().split("\r\n")), body)

        do_POST = do_GET

    def git(*words, input=None, **more):
        own = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "GIT_CONFIG_NOSYSTEM": "1"}
        settings = ["-c", "user.name=Test", "-c", "user.email=test@example.com"]
        # Random bytes do not shrink, and the attempt is slow.
        settings += ["-c", "core.compression=0"]
        return subprocess.check_output(
            ["git", *settings, *words], cwd=tmp_path, env=own | more, input=input, timeout=120
        )

    data = random.Random(1).randbytes(15_000_000)
    git("init", "--bare", "-b", "main", "shop.git"), git("init", "-b", "main", "work")
    (tmp_path / "work/data").write_bytes(data)
    git("-C", "work", "add", "data"), git("-C", "work", "commit", "-m", "Add data")
    with pool_of(three[0], Git) as pool:
        api = Published(three, pool.url)
        remote = lambda: api.url(True).replace("://", f"://git:{api.key}@") + "/shop.git"
        git("-C", "work", "push", "--quiet", remote(), "main")
        for copy in ("first", "second"):
            git("clone", "--quiet", remote(), copy)
            assert (tmp_path / copy / "data").read_bytes() == data


def test_the_openai_client_streams_during_a_rollout(three):
    import openai

    def model(name):
        class Model(Site):
            def do_POST(self):
                asked = json.loads(self.body())
                self.send_response(200)
                self.send_header("Content-Type", "text/event-stream")
                self.send_header("Transfer-Encoding", "chunked")
                self.end_headers()
                for word in (name, "end"):
                    event = {"choices": [{"index": 0, "delta": {"content": word}}]}
                    self.wfile.write(chunk(f"data: {json.dumps(event)}\n\n".encode()))
                    if asked["model"] == "slow" and word == name:
                        gate.get(timeout=300)
                self.wfile.write(chunk(b"data: [DONE]\n\n") + chunk(b""))

        return Model

    def complete(name):
        stream = next(turns).chat.completions.create(model=name, messages=[], stream=True)
        return (event.choices[0].delta.content for event in stream)

    gate, node = queue.Queue(), three[0]
    with pool_of(node, model("old")) as old, pool_of(node, model("new")) as new:
        api = Published(three, old.url)
        clients = [
            openai.OpenAI(base_url=api.url(True), api_key=api.key, max_retries=0) for _ in three
        ]
        turns = iter(lambda: clients.append(clients.pop(0)) or clients[0], None)
        slow = complete("slow")
        assert next(slow) == "old"
        plan = "steps=50 hold=2s interval=1s min-requests=30 max-slowdown=off"
        stage = f"arn:aws:apigateway:us-east-1::/apis/{api.id}/stages/live"
        node.client("apigatewayv2").tag_resource(
            ResourceArn=stage, Tags={"turnpike:canary-rollout": plan}
        )
        api.words[api.words.index(old.url)] = new.url
        assert not api.imports()["isLive"]
        seen = []

        def is_finished():
            seen.extend(tuple(complete("fast")) for _ in range(20))
            standing = command(node, "canary", "status", api.id, "live")
            return standing["now"] is None and standing["rollout"]["state"]

        assert eventually(is_finished, within=120, what="the rollout") == "promoted"
        assert {*seen} == {("old", "end"), ("new", "end")}
        gate.put(None)
        assert [*slow] == ["end"] and [*complete("fast")] == ["new", "end"]
        with pytest.raises(openai.AuthenticationError):
            clients[0].with_options(api_key="wrong").models.list()


class Pages(Site):
    def do_GET(self):
        if self.path == "/start":
            private = f"http://127.0.0.1:{self.server.server_port}/page/"
            self.reply(302, {"Location": private, "Set-Cookie": "visit=1"})
        elif self.path == "/page/":
            self.reply(200, {"Content-Type": "text/html"}, PAGE)
        elif self.path == "/style.css":
            self.reply(200, {"Content-Type": "text/css"}, b"p { color: rgb(1, 2, 3) }")
        elif self.path == "/socket" and self.headers["Origin"] == f"http://{self.headers['Host']}":
            key, text = accepted(self.headers["Sec-WebSocket-Key"]), self.headers["Cookie"].encode()
            lines = (
                f"Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: {key}\r\n\r\n"
            )
            self.wfile.write(
                f"HTTP/1.1 101 OK\r\n{lines}".encode() + b"\x81%c%s" % (len(text), text)
            )
            self.close_connection = True
        else:
            self.reply(200, {})


@pytest.mark.skipif(not browsers.program(), reason="there is no browser here (Debian: chromium)")
def test_a_browser_publishes_a_site_in_the_console_and_signs_in_to_it(three, tmp_path):
    with pool_of(three[0], Pages) as pool, browsers.Browser(tmp_path, *FLAGS) as browser:
        tab = Tab(browser, three[0].admin).sign_in()
        tab.go("/apis/new")
        tab.follow("Publish service")
        for field in {"Name": "site", "Backend URL": pool.url, "Quota": "100/day"}.items():
            tab.fill(*field)
        tab.sees("--quota 100/day", ".command")
        tab.press("Show changes")
        tab.wait(
            "document.querySelector('.result button.primary')?.click() ?? "
            "document.body.innerText.includes('imported and deployed')"
        )
        call = tab.page.texts(".result code")[-1].split()
        key, api = call[3].rstrip("'"), urllib.parse.urlsplit(call[-1]).path.split("/")[3]
        for node in three:
            host = f"{api}-live.execute-api.localhost:{node.ports['gateway']}"
            page = browser.open(f"http://key:{key}@{host}/start")
            assert page.evaluate("location.host + location.pathname") == f"{host}/page/"
            color = page.evaluate("getComputedStyle(document.querySelector('p')).color")
            assert (color, page.evaluate("greeting")) == ("rgb(1, 2, 3)", "visit=1")
