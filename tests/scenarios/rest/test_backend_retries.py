"""A request whose connection closes without a response is resent once, on a new connection."""

import concurrent.futures
import http.server
import threading

import pytest

from conftest import fetch, serve

IDLE = 4


class Backend(http.server.BaseHTTPRequestHandler):
    """Closes the connection on `/always`, and on `/reused` if it has served a request before."""

    protocol_version = "HTTP/1.1"
    is_reused = False

    def answer(self):
        if self.path == "/fill":
            self.server.together.wait(30)
        else:
            self.server.attempts.append("reused" if self.is_reused else "new")
        if self.path == "/always" or (self.path == "/reused" and self.is_reused):
            self.close_connection = True
            return
        self.is_reused = True
        self.send_response(204)
        self.end_headers()

    do_GET = do_DELETE = do_POST = answer

    def log_message(self, *_):
        pass


@pytest.mark.parametrize(
    ("method", "path", "status", "attempts"),
    [
        ("DELETE", "/always", 504, ["reused", "new"]),
        ("GET", "/reused", 204, ["reused", "new"]),
        ("POST", "/reused", 504, ["reused"]),
    ],
)
def test_a_request_is_resent_at_most_once(one, method, path, status, attempts):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Backend) as backend:
        backend.together, backend.attempts = threading.Barrier(IDLE), []
        threading.Thread(target=backend.serve_forever, daemon=True).start()
        origin = f"http://127.0.0.1:{backend.server_port}"
        to = lambda verb, path: {
            verb: ({"type": "http_proxy", "httpMethod": verb, "uri": origin + path}, {})
        }
        url = serve(one, {"/fill": to("GET", "/fill"), path: to(method, path)})
        with concurrent.futures.ThreadPoolExecutor(IDLE) as callers:
            assert {it.status for it in callers.map(fetch, [url("/fill")] * IDLE)} == {204}
        answer = fetch(url(path), method=method)
        backend.shutdown()
    assert (answer.status, backend.attempts) == (status, attempts)
