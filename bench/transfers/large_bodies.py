"""Compares the CPU time and memory of large transfers through a transparent API and through nginx."""

import argparse
import concurrent.futures
import contextlib
import dataclasses
import json
import pathlib
import re
import statistics
import subprocess
import tempfile
from collections.abc import Iterator

from conftest import eventually, free_port, nodes
from transparent_apis import (
    CHUNKED,
    OK,
    Message,
    Published,
    Scripted,
    Wire,
    chunk,
    head,
)

PIECE = bytes(1 << 16)
#: `buffer` is empty for nginx's default sizes.
NGINX = """
daemon off; master_process off; pid {directory}/{port}.pid; error_log stderr; events {{}}
http {{
    access_log off; client_body_temp_path {directory}; proxy_temp_path {directory};
    fastcgi_temp_path {directory}; uwsgi_temp_path {directory}; scgi_temp_path {directory};
    client_max_body_size 0; proxy_http_version 1.1; proxy_buffering off; proxy_request_buffering off;
    {buffer}
    server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass {backend}; }} }}
}}
"""
LARGE_BUFFERS = (
    "client_body_buffer_size 256k; proxy_buffer_size 256k; proxy_buffers 4 256k;"
)


@dataclasses.dataclass
class Gateway:
    pid: int
    address: str

    def seconds(self) -> float:
        """The CPU time of all threads."""
        files = pathlib.Path(f"/proc/{self.pid}/task").glob("*/schedstat")
        return sum(int(it.read_text().split()[0]) for it in files) / 1e9

    def mib(self, field: str) -> float:
        status = pathlib.Path(f"/proc/{self.pid}/status").read_text()
        return int(re.findall(rf"{field}:\s+(\d+)", status)[0]) / 1024


@contextlib.contextmanager
def nginx(program: str, directory: str, backend: str, buffer: str) -> Iterator[Gateway]:
    def is_listening() -> bool:
        with contextlib.suppress(OSError):
            Wire.to(f"127.0.0.1:{port}").close()
            return True
        return False

    port = free_port()
    file = pathlib.Path(directory, f"{port}.conf")
    file.write_text(
        NGINX.format(directory=directory, port=port, backend=backend, buffer=buffer)
    )
    with subprocess.Popen([program, "-e", "stderr", "-c", str(file)]) as process:
        try:
            eventually(is_listening, what="nginx")
            yield Gateway(process.pid, f"127.0.0.1:{port}")
        finally:
            process.kill()


def send(wire: Wire, length: int, is_chunked: bool) -> None:
    piece = chunk(PIECE) if is_chunked else PIECE
    for _ in range(length // len(PIECE)):
        wire.send(piece)
    wire.send(chunk(b"") if is_chunked else b"")


def received(message: Message) -> int:
    if message["transfer-encoding"]:
        return sum(map(len, iter(message.wire.chunk, b"")))
    pieces = int(message["content-length"]) // len(PIECE)
    return sum(len(message.wire.exactly(len(PIECE))) for _ in range(pieces))


def transfer(
    gateway: Gateway, api: Published, backend: Scripted, job: str, length: int
) -> float:
    """Returns the gateway's CPU time, in seconds."""
    is_upload, is_chunked = "upload" in job, "chunked" in job
    framing = CHUNKED if is_chunked else ("Content-Length", str(length))
    fields = [("Host", api.host), ("x-api-key", api.key)]
    caller, before = Wire.to(gateway.address), gateway.seconds()
    with concurrent.futures.ThreadPoolExecutor(1) as threads:
        if is_upload:
            caller.send(head("PUT /file HTTP/1.1", [*fields, framing]))
            threads.submit(send, caller, length, is_chunked)
            request = backend.request()
            count = received(request)
            request.wire.send(OK)
            assert caller.message().body() == b"ok"
        else:
            caller.send(head("GET /file HTTP/1.1", fields))
            wire = backend.request().wire
            wire.send(head("HTTP/1.1 200 OK", [framing]))
            threads.submit(send, wire, length, is_chunked)
            count = received(caller.message())
    assert count == length, f"{count} of {length} bytes have arrived"
    caller.close()
    return gateway.seconds() - before


def main() -> None:
    parser = argparse.ArgumentParser(prog="bench/transfers/run", description=__doc__)
    parser.add_argument("--mib", type=int, default=2048, help="size of each body")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--nginx", required=True, help=argparse.SUPPRESS)
    options = parser.parse_args()
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory())
        backend = stack.enter_context(contextlib.closing(Scripted()))
        (node,) = stack.enter_context(nodes(directory, 1))
        api, own = (
            Published([node], backend.url),
            Gateway(node.process.pid, node.address("gateway")),
        )
        peers = [
            stack.enter_context(nginx(options.nginx, directory, backend.url, it))
            for it in ("", LARGE_BUFFERS)
        ]
        # Resets the peak of the resident memory.
        pathlib.Path(f"/proc/{own.pid}/clear_refs").write_text("5")
        idle = own.mib("VmRSS")
        for job in ("upload", "chunked upload", "download", "chunked download"):
            rounds = [
                [
                    transfer(it, api, backend, job, options.mib << 20)
                    for it in (own, *peers)
                ]
                for _ in range(options.rounds)
            ]
            ratio = [
                statistics.median(it[0] / it[peer] for it in rounds) for peer in (1, 2)
            ]
            result = {
                "job": job,
                "cpuSeconds": round(statistics.median(it[0] for it in rounds), 2),
                "byNginx": round(ratio[0], 2),
                "byNginxWithLargeBuffers": round(ratio[1], 2),
                "addedMib": round(own.mib("VmHWM") - idle, 1),
            }
            print(json.dumps(result), flush=True)


if __name__ == "__main__":
    main()
