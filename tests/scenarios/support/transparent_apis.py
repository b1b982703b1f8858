"""Transparent APIs, and a caller and a backend that a scenario drives byte by byte."""

import itertools
import json
import select
import socket
import threading

numbers = itertools.count()
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"
CHUNKED = ("Transfer-Encoding", "chunked")


def head(line, fields=()):
    return "\r\n".join([line, *map(": ".join, fields), "", ""]).encode("latin-1")


def chunk(data):
    return b"%x\r\n%s\r\n" % (len(data), data)


class Message:
    """The head of a request or a response. Its body is read from `wire` on demand."""

    def __init__(self, wire):
        self.wire, self.line = wire, wire.line()
        self.fields = [tuple(it.split(": ", 1)) for it in iter(wire.line, "")]

    def __getitem__(self, name):
        """The field's lines, joined; `None` if there are none."""
        lines = [value for known, value in self.fields if known.lower() == name.lower()]
        return ", ".join(lines) if lines else None

    @property
    def status(self):
        return int(self.line.split()[1])

    def body(self):
        if self["transfer-encoding"]:
            return b"".join(iter(self.wire.chunk, b""))
        return self.wire.exactly(int(self["content-length"] or 0))

    def error(self):
        return self.status, json.loads(self.body())["message"]


class Wire:
    """One end of an HTTP/1.1 connection."""

    def __init__(self, connection):
        connection.settimeout(60)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.socket, self.file, self.send = (
            connection,
            connection.makefile("rb"),
            connection.sendall,
        )

    @classmethod
    def to(cls, address):
        host, port = address.split(":")
        return cls(socket.create_connection((host, int(port))))

    def send_later(self, data):
        """Sends more than the buffers hold, while the scenario reads at the other end."""
        threading.Thread(target=self.send, args=(data,), daemon=True).start()

    def line(self):
        line = self.file.readline()
        if not line.endswith(b"\r\n"):
            raise EOFError
        return line[:-2].decode("latin-1")

    def exactly(self, length):
        data = self.file.read(length)
        if len(data) < length:
            raise EOFError
        return data

    def chunk(self):
        return self.exactly(int(self.line(), 16) + 2)[:-2]

    def message(self):
        return Message(self)

    def close(self):
        self.file.close()
        self.socket.close()


class Scripted:
    """A backend that does nothing by itself."""

    def __init__(self):
        self.listener, self.wires = socket.create_server(("127.0.0.1", 0)), {}
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.url = f"http://{self.address}"

    def request(self):
        """The next request, on a new or an idle connection."""
        while True:
            idle = [it for it in self.wires if it.fileno() >= 0]
            ready, _, _ = select.select([self.listener, *idle], [], [], 60)
            assert ready, "no request has reached the backend"
            if ready[0] is self.listener:
                connection, _ = self.listener.accept()
                self.wires[connection] = Wire(connection)
                continue
            try:
                return self.wires[ready[0]].message()
            except (EOFError, ConnectionError):
                self.wires.pop(ready[0]).close()

    def close(self):
        for each in [self.listener, *self.wires.values()]:
            each.close()


class Published:
    """The result of `turnpike import --backend URL`. Requests go to the nodes in turn."""

    def __init__(self, nodes, backend, *options, keyed=True):
        self.node, self.nodes, self.name = nodes[0], itertools.cycle(nodes), f"s{next(numbers)}"
        self.words = [
            "import",
            "--name",
            self.name,
            "--backend",
            backend,
            "--stage",
            "live",
            "--yes",
        ]
        self.words += ["--quota", "100000/day"] if keyed else []
        self.result = self.imports(*options)
        self.id, self.key = self.result["api"]["apiId"], self.result.get("apiKey", {}).get("value")
        self.host = f"{self.id}-live.execute-api.localhost"
        self.prefix = f"/_aws/execute-api/{self.id}/live"

    def imports(self, *options):
        done = self.node.command(*self.words, *options, "--output", "json")
        assert done.returncode == 0, done.stderr
        return json.loads(done.stdout)

    def url(self, is_by_path=False):
        node = next(self.nodes)
        port = node.ports["gateway"]
        return node.url(self.id, "live") if is_by_path else f"http://{self.host}:{port}"

    def begin(self, request, *fields, host=None, keyed=True):
        """Sends the head of `METHOD /target` on a new connection."""
        key = [("x-api-key", self.key)] if keyed and self.key else []
        wire = Wire.to(next(self.nodes).address("gateway"))
        wire.send(head(f"{request} HTTP/1.1", [("Host", host or self.host), *key, *fields]))
        return wire

    def through(self, backend, request, *fields, response=OK, **options):
        """Returns what the backend and the caller get for a request without a body."""
        caller = self.begin(request, *fields, **options)
        received = backend.request()
        received.wire.send(response)
        return received, caller.message()
