"""An `aws` command that forks from a process that has already imported the AWS CLI.

The imports take two thirds of a command's CPU time. Each command still runs the real CLI in its own
process, with the caller's arguments, environment, directory and standard streams.
"""

import os
import pathlib
import subprocess
import sys
import tempfile

import pytest

COMMAND = """
import marshal, os, socket, sys
with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server:
    server.connect(__file__ + ".socket")
    socket.send_fds(server, [marshal.dumps((sys.argv, dict(os.environ), os.getcwd()))], [0, 1, 2])
    status = server.recv(1)
sys.exit(status[0] if status else "the preloaded AWS CLI has crashed")
"""
SERVER = """
import gc, marshal, os, socket, socketserver, sys
gc.disable()
import awscli.clidriver, awscli.handlers

class Command(socketserver.BaseRequestHandler):
    def handle(self):
        message, streams, _, _ = socket.recv_fds(self.request, 1 << 20, 3)
        sys.argv, environment, directory = marshal.loads(message)
        # The import has set this variable.
        environment["AWS_DATA_PATH"] = os.environ["AWS_DATA_PATH"]
        os.environ.clear()
        os.environ.update(environment)
        os.chdir(directory)
        for number, stream in enumerate(streams):
            os.dup2(stream, number)
        try:
            status = awscli.clidriver.main()
        except SystemExit as exit:
            status = exit.code
        sys.stdout.flush()
        self.request.send(bytes([status or 0]))

class Server(socketserver.ForkingMixIn, socketserver.UnixStreamServer):
    socket_type = socket.SOCK_SEQPACKET

server = Server(sys.argv[1], Command)
print("ready", flush=True)
server.serve_forever()
"""


@pytest.fixture(scope="module", autouse=True)
def preloaded_aws():
    """Puts the command first on the PATH of a file that imports this fixture."""
    # The path of a socket is limited to 108 bytes, which pytest's directories can exceed.
    with tempfile.TemporaryDirectory() as directory, pytest.MonkeyPatch.context() as patch:
        command = pathlib.Path(directory, "aws")
        command.write_text(f"#!{sys.executable} -IS{COMMAND}")
        command.chmod(0o755)
        patch.setenv("PATH", directory, prepend=os.pathsep)
        words = [sys.executable, "-c", SERVER, f"{command}.socket"]
        with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE) as server:
            try:
                assert server.stdout.readline() == b"ready\n"
                yield
            finally:
                server.kill()
