"""A DNS server on loopback whose address records a scenario changes, and which fails on demand."""

import collections
import contextlib
import socket
import struct
import threading

A = 1
NOERROR, SERVFAIL, NXDOMAIN, REFUSED = 0, 2, 3, 5
#: In place of a response code: the query is dropped.
SILENT = "silent"


class DnsServer:
    """Serves `records`, which maps a name to its IPv4 addresses, a response code or `SILENT`."""

    def __init__(self, host="127.0.0.1", port=0, ttl=1, default=NXDOMAIN):
        self.records = {}
        self.ttl, self.default = ttl, default
        #: The number of queries for IPv4 addresses, by name.
        self.queries = collections.Counter()
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((host, port))
        self.address = "%s:%d" % self.socket.getsockname()
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self):
        with self.socket:
            while (received := self.socket.recvfrom(4096))[0]:
                query, peer = received
                if response := self.respond(query):
                    self.socket.sendto(response, peer)

    def respond(self, query):
        """RFC 1035, 4.1."""
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1 : at + 1 + length].decode().lower())
            at += 1 + length
        name, (kind,) = ".".join(labels), struct.unpack_from("!H", query, at + 1)
        found = self.records.get(name, self.default)
        self.queries[name] += kind == A
        if found == SILENT:
            return None
        code, addresses = (found, []) if isinstance(found, int) else (NOERROR, found)
        records = [
            struct.pack("!HHHIH", 0xC00C, A, 1, self.ttl, 4) + socket.inet_aton(address)
            for address in addresses
            if kind == A
        ]
        head = query[:2] + struct.pack("!HHHHH", 0x8580 | code, 1, len(records), 0, 0)
        return head + query[12 : at + 5] + b"".join(records)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        # On an unconnected socket this reports an error, but it wakes the reader.
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
