"""The examples of docs/sockets-and-grpc.md."""

import re
import subprocess
import sys

from manual import block, free_ports, quickstart, replaced, run
from passthrough import ENVIRONMENT, Orders, needs_modules, node_server

ASK = """socket.io.engine.on("upgrade", async () => {
  console.log(await socket.emitWithAck("who"));
  socket.close();
});"""
IMPORTED = r"imported as (?P<API>\w+).*API key: +(?P<KEY>\S+)"
APPLIED = r"applied; chat \((?P<API>\w+).*\n(?P<KEY>\S+)\n$"


@needs_modules
def test_each_service_is_behind_a_key_after_three_commands(tmp_path):
    with node_server("socket.io") as first, node_server("socket.io") as second, Orders() as orders:
        servers = {"3001": first, "3002": second, "50051": orders}
        ports = free_ports() | {shown: it.address.split(":")[1] for shown, it in servers.items()}

        def follow(service, client, *interpreter):
            said = run(replaced(service, ports), tmp_path)
            made = re.search(IMPORTED, said, re.S) or re.search(APPLIED, said, re.S)
            command = [*interpreter, replaced(client, ports)]
            return subprocess.check_output(
                command, env=ENVIRONMENT | made.groupdict(), text=True, timeout=60
            ).strip()

        with quickstart(tmp_path, ports):
            for service in block("socketio_file"), block("socketio_service"):
                who = follow(service, block("socketio_client") + ASK, "node", "-e")
                assert who in (ports["3001"], ports["3002"])
            echo = follow(block("grpc_service"), block("grpc_client"), sys.executable, "-c")
            assert echo == "b'hello'"
