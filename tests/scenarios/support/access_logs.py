"""What the scenarios know of access logs: they are events of a node's log, under a target of their
own."""

import json

from conftest import eventually

DESTINATION = "arn:aws:logs:us-east-1:000000000000:log-group:accesses"


def accesses(node, wanted, destination=DESTINATION, at_least=1):
    """The lines of a node's access logs that hold a text; waits for `at_least` of them."""

    def found():
        with open(f"{node.data}.log", encoding="utf-8") as log:
            whole = [line for line in log.read().split("\n")[:-1] if '"target":"access"' in line]
        lines = [
            event["message"]
            for event in map(json.loads, whole)
            if wanted in event["message"] and event["destination"] == destination
        ]
        return len(lines) >= at_least and lines

    return eventually(found, what=f"a line with {wanted} in the access log")
