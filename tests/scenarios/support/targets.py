"""A backend instance that records its requests and fails on demand.

`python targets.py HOST PORT` runs one as a process, which SIGUSR1 turns into a black hole.
"""

import collections
import contextlib
import http.server
import signal
import socket
import struct
import sys
import threading

#: Longest wait for a step of the scenario, in seconds.
PATIENCE = 60
#: Linux drops packets with a lower TTL. Unlike a socket filter, this option needs no privileges.
IP_MINTTL = 21

Request = collections.namedtuple("Request", "method path headers")


def ok(exchange):
    """Responds with the target's host."""
    exchange.read()
    exchange.reply(200, exchange.server.host)


def failing(exchange):
    exchange.read()
    exchange.reply(500, exchange.server.host)


def dropping(exchange):
    """Reads the request, and closes the connection without a response."""
    exchange.read()
    exchange.close_connection = True


def hanging(exchange):
    """Reads the request, and waits until the gateway closes the connection."""
    dropping(exchange)
    exchange.rfile.read()


def holding(exchange):
    """Like `ok`, but a request for `/held` waits until the target is released."""
    if exchange.path == "/held":
        exchange.server.released.wait(PATIENCE)
    ok(exchange)


class Exchange(http.server.BaseHTTPRequestHandler):
    """One connection of a target, and its current request."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def respond(self):
        if self.server.is_black_hole:
            # This connection was still waiting to be accepted.
            self.server.black_hole()
            return hanging(self)
        if self.path == "/health":
            self.server.checks += 1
            return self.reply(self.server.health, "")
        self.server.requests.append(Request(self.command, self.path, self.headers))
        self.server.behaviour(self)

    do_GET = do_POST = do_PUT = do_PATCH = do_DELETE = respond

    def read(self):
        """Reads as many bytes as `Content-Length` specifies, as Django does."""
        return self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def reply(self, status, body, *fields):
        self.start(status, f"Content-Length: {len(body)}", *fields, body=body.encode())

    def start(self, status, *fields, body=b""):
        head = "\r\n".join([f"HTTP/1.1 {status} Status", *fields, "", ""])
        self.wfile.write(head.encode() + body)

    def chunk(self, data):
        self.wfile.write(b"%x\r\n%s\r\n" % (len(data), data))

    def reset(self):
        """Ends the connection with RST instead of FIN."""
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close_connection = True

    def log_message(self, *_):
        pass


class Target:
    """Calls `behaviour` with each request, except those for `/health`."""

    def __init__(self, host, port, behaviour=ok, tls=None):
        self.host, self.port, self.address = host, port, f"{host}:{port}"
        self.behaviour, self.tls = behaviour, tls
        self.requests, self.connections = [], set()
        self.health, self.checks = 200, 0
        self.released = threading.Event()
        self.is_black_hole = False
        self.listener = socket.create_server((host, port), backlog=1024)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                threading.Thread(
                    target=self.serve, args=self.listener.accept(), daemon=True
                ).start()

    def serve(self, connection, peer):
        with contextlib.suppress(OSError):
            if self.tls:
                connection = self.tls.wrap_socket(connection, server_side=True)
            self.connections.add(connection)
            Exchange(connection, peer, self)
        self.connections.discard(connection)
        connection.close()

    def each_socket(self, action, listener=True):
        for each in [self.listener] * listener + list(self.connections):
            with contextlib.suppress(OSError):
                action(each)

    def black_hole(self):
        """Drops all packets, also those of established connections, like a machine that is off."""
        self.is_black_hole = True
        self.each_socket(lambda it: it.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 255))

    def stop(self):
        """Closes all connections, and refuses new ones."""
        self.each_socket(lambda it: it.shutdown(socket.SHUT_RDWR))
        self.released.set()


if __name__ == "__main__":
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
    target = Target(sys.argv[1], int(sys.argv[2]))
    while signal.sigwait([signal.SIGUSR1]):
        target.black_hole()
