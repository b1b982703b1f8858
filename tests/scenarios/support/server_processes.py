"""Backends that are processes: real application servers, and the target of `targets.py`."""

import contextlib
import http.client
import os
import pathlib
import signal
import subprocess
import sys

from conftest import TOOLS, eventually
from pools import HOSTS

HERE = pathlib.Path(__file__).parent
#: Each has its default keep-alive time. Gunicorn keeps connections open only if it has threads.
COMMANDS = {
    "node": "node host_app.js {host} {port}",
    "gunicorn": "python -m gunicorn --threads 4 --no-control-socket -b {host}:{port} host_app:wsgi",
    "uvicorn": "python -m uvicorn --lifespan off --host {host} --port {port} host_app:asgi",
    "fastapi": "python -m uvicorn --host {host} --port {port} orders_app:app",
    "guarded-flask": "python -m gunicorn --no-control-socket -b {host}:{port} guarded_app:wsgi",
    "guarded-fastapi": "python -m uvicorn --host {host} --port {port} guarded_app:asgi",
    "guarded-express": "node guarded_app.js {host} {port} {tools}",
    "guarded-tomcat": "java -XX:TieredStopAtLevel=1 -cp {tools}/libtomcat10-embed-java/usr/share/java/*"
    " GuardedApp.java {host} {port} {tools}/libtomcat10-embed-java/work",
    "target": "python -S ../targets.py {host} {port}",
}
#: The idle times after which they close a connection, in seconds. Newer releases of Node announce 5
#: and close after 6.
KEEP_ALIVE = {"node": (5, 6), "gunicorn": (2,), "uvicorn": (5,)}
#: The signals that make a `target` fail.
FAULTS = {"killed": signal.SIGKILL, "black-holed": signal.SIGUSR1, "stopped": signal.SIGSTOP}


class Server:
    """One process, which keeps its address over restarts."""

    def __init__(self, kind, host, port):
        self.kind, self.host, self.port = kind, host, port
        self.process = None

    def start(self):
        words = COMMANDS[self.kind].split()
        words = [word.format(host=self.host, port=self.port, tools=TOOLS) for word in words]
        self.process = subprocess.Popen(
            [sys.executable if word == "python" else word for word in words],
            cwd=HERE / "apps",
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        return self

    def wait_ready(self):
        eventually(self.is_ready, within=60, what=self.kind)

    def is_ready(self):
        assert self.process.poll() is None, f"{self.process.args} has exited"
        connection = http.client.HTTPConnection(self.host, self.port, timeout=30)
        with contextlib.closing(connection), contextlib.suppress(OSError):
            connection.request("GET", "/health")
            return connection.getresponse().status == 200

    def stop(self):
        """Shuts the server down gracefully."""
        self.process.terminate()
        self.process.wait(60)

    def kill(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


@contextlib.contextmanager
def running(kinds, port):
    """One server of each kind, on the same port of different addresses."""
    with contextlib.ExitStack() as stack:
        servers = [Server(kind, host, port) for kind, host in zip(kinds, HOSTS, strict=False)]
        for server in servers:
            stack.callback(server.start().kill)
        for server in servers:
            server.wait_ready()
        yield servers
