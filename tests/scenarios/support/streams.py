"""A backend whose responses arrive in pieces, and that has no handler for OPTIONS."""

import contextlib
import http.server
import ssl
import threading
import time

LINE = b'{"line": true}\n'
#: The lines of a slow response, and the pause before each in seconds.
SLOW_LINES, PAUSE = 25, 0.1
#: An integration's timeout that is shorter than a slow response, in milliseconds.
TIMEOUT = 2000


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_GET(self):
        """`/held` waits after its first line. `/slow` and `/download` outlast TIMEOUT."""
        name = self.path.rpartition("/")[2]
        if name == "drop":
            self.close_connection = True
            return
        count = SLOW_LINES if name in ("slow", "download") else 2
        piece = LINE * 1000 if name == "download" else b"%x\r\n%s\r\n" % (len(LINE), LINE)
        self.send_response(200)
        self.send_header("Content-Type", "application/x-ndjson")
        if name == "download":
            self.send_header("Content-Length", str(count * len(piece)))
        else:
            self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        with contextlib.suppress(ConnectionError):
            for _ in range(count):
                self.wfile.write(piece)
                if name == "held":
                    self.server.released.wait(30)
                elif count == SLOW_LINES:
                    time.sleep(PAUSE)
            if name != "download":
                self.wfile.write(b"0\r\n\r\n")

    def log_message(self, *_):
        pass


@contextlib.contextmanager
def streaming_backend(certificate=None):
    """Yields a server with its `url`. Setting `released` lets `/held` continue."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads, server.released = True, threading.Event()
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            server.socket = context.wrap_socket(server.socket, server_side=True)
        server.url = f"{'https' if certificate else 'http'}://127.0.0.1:{server.server_address[1]}"
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()
