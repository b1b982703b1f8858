"""After a stall, a node does not run the requests that their clients have given up."""

import os
import signal
import socket
import struct

from conftest import nodes
from plans import ask, keyed_api, make_key, make_plan, used


def test_a_connection_that_is_reset_before_it_is_accepted_is_not_served(tmp_path):
    with nodes(tmp_path, 1) as (node,):
        client, (api, url) = node.client(), keyed_api(node)
        plan = make_plan(client, api)
        key, value = make_key(client, plan)
        head = f"GET /_aws/execute-api/{api}/prod/pets HTTP/1.1\r\nHost: localhost\r\n"
        node.process.send_signal(signal.SIGSTOP)
        os.waitpid(node.process.pid, os.WUNTRACED)
        for _ in range(10):
            with socket.create_connection(node.address("gateway").split(":")) as caller:
                caller.sendall(f"{head}X-Api-Key: {value}\r\n\r\n".encode())
                caller.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        node.process.send_signal(signal.SIGCONT)
        assert ask(url("/pets"), value).status == 200
        assert used(client, plan, key) == [[1, -1]]
