"""A receiver for a portal's webhook, which verifies the signatures."""

import base64
import hmac
import http.server
import json
import threading

from conftest import eventually
from portal_accounts import Store


class Receiver(http.server.ThreadingHTTPServer):
    """Responds with the scripted statuses and then with 204. `None` waits for `released`."""

    daemon_threads = True

    def __init__(self, store: Store, *script: int | None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.store, self.script, self.released = store, list(script), threading.Event()
        self.attempts, self.events = [], []
        webhook = {"url": f"http://127.0.0.1:{self.server_port}/events"}
        self.secret = store.admin("PUT", "settings", webhook=webhook)["webhook"]["secret"]
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_: object) -> None:
        self.released.set()
        self.store.admin("PUT", "settings", webhook=None)
        self.shutdown()
        self.server_close()

    def status(self) -> dict:
        return self.store.admin("GET", "settings")["webhook"]

    def summary(self, count: int) -> list[tuple]:
        """The type and the usage of the events, once there are `count` of them."""
        eventually(lambda: len(self.events) >= count, what=f"{count} events")
        return [
            (it["type"], it["data"].get("percent"), it["data"].get("used")) for it in self.events
        ]


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        server, body = self.server, self.rfile.read(int(self.headers["Content-Length"]))
        signed = (
            f"{self.headers['webhook-id']}.{self.headers['webhook-timestamp']}.".encode() + body
        )
        key = base64.b64decode(server.secret.removeprefix("whsec_"))
        signature = "v1," + base64.b64encode(hmac.digest(key, signed, "sha256")).decode()
        assert (self.path, self.headers["webhook-signature"]) == ("/events", signature)
        server.attempts.append(self.headers["webhook-id"])
        status = server.script.pop(0) if server.script else 204
        if status is None:
            server.released.wait(60)
            return
        if status == 204:
            server.events.append(json.loads(body))
        self.send_response(status)
        self.send_header("Location", "/events")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass
