"""A billing system that verifies a portal's events with the library of Standard Webhooks."""

import http.server
import queue
import threading

from standardwebhooks import Webhook


class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        status, headers = self.server.script.pop(0) if self.server.script else (204, {})
        self.server.received.put((body, dict(self.headers)))
        self.send_response(status)
        for header in headers.items():
            self.send_header(*header)
        self.end_headers()

    def log_message(self, *_):
        pass


class Billing(http.server.HTTPServer):
    """Becomes a store's webhook. `script` has the statuses and headers of the next responses."""

    def __init__(self, store, **settings):
        super().__init__(("127.0.0.1", 0), Handler)
        self.store, self.script, self.received = store, [], queue.Queue()
        self.secrets = [self.register(**settings)["secret"]]
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def register(self, **settings):
        webhook = {"url": f"http://127.0.0.1:{self.server_port}/", **settings}
        return self.store.admin("PUT", "settings", webhook=webhook)["webhook"]

    def expect(self, *types):
        """The next events must have these types, and be valid for each of `secrets`. Returns the
        last event's data, and keeps its `headers`."""
        for expected in types:
            body, self.headers = self.received.get(timeout=60)
            event, *_ = [Webhook(secret).verify(body, self.headers) for secret in self.secrets]
            assert event["type"] == expected, event
        return event["data"]
