"""What the ways to create an API have in common, whatever its kind."""

import json
import re

import botocore.exceptions

from conftest import Answer, Node, fetch
from stacks import Stack

STAGE = "live"
HEADERS = {"Authorization": "xxx", "X-In": "in", "Content-Type": "application/json"}


class Rejected(Exception):
    """A door did not accept a definition."""


def without(members: dict, *names: str) -> dict:
    return {name: it for name, it in members.items() if name not in (*names, "ResponseMetadata")}


def logical(kind: str, name: str) -> str:
    """A logical ID that is the same in every template."""
    return kind + name.encode().hex()


def named(value: object, names: dict[str, str]) -> object:
    """A value with names in place of the IDs in it."""
    text = json.dumps(value, default=str)
    for identifier, name in names.items():
        text = re.sub(rf"(?<![\w]){identifier}(?![\w])", f"<{name.encode().hex()}>", text)
    return json.loads(text)


def seen(answer: Answer) -> dict:
    """The parts of a response that do not change from one request to the next."""
    body = answer.text
    if '"count": ' in body and body.startswith('{"method"'):
        echo = answer.json()
        own = lambda name: name.lower() in ("x-constant", "x-mapped", "x-stage", "content-type")
        sent = {name: values for name, values in echo["headers"].items() if own(name)}
        body = [echo["method"], echo["path"], sent, echo["body"]]
    shown = ("Content-Type", "X-Out", "Access-Control-Allow-Origin", "x-amzn-ErrorType")
    return {"status": answer.status, "body": body} | {it: answer.headers[it] for it in shown}


class Doors:
    """Each door is a method that takes a definition, and an earlier one to start from if it
    updates. It returns the API's ID."""

    service = ""

    def __init__(self, node: Node, backend: str) -> None:
        self.node, self.variables = node, {"host": backend, "word": "word"}
        # The node has to judge the values, not botocore.
        self.client = node.client(self.service, parameter_validation=False)

    def enter(self, door: str, definition: dict, earlier: dict) -> str:
        try:
            return getattr(self, door)(definition, earlier)
        except botocore.exceptions.ClientError as error:
            assert error.response["ResponseMetadata"]["HTTPStatusCode"] < 500, error.response
            raise Rejected(str(error)) from error

    def template(self, definition: dict) -> dict:
        """The resources of a stack. The API is `Api`."""
        raise NotImplementedError

    def stack(self, definition: dict, _: dict) -> str:
        return self.run(Stack(self.node), "create_stack", self.template(definition))

    def stack_update(self, definition: dict, earlier: dict) -> str:
        stack = Stack(self.node).create({"Resources": self.template(earlier)})
        return self.run(stack, "update_stack", self.template(definition))

    def run(self, stack: Stack, operation: str, resources: dict) -> str:
        stack.send(operation, {"Resources": resources}, DisableRollback=operation == "create_stack")
        stack.final_status()
        if failures := stack.failures():
            raise Rejected(failures)
        return stack.ids()["Api"]

    def requests(self, api: str, keys: list[str]) -> dict:
        """The responses to a complete request and to a bare one, for each method or route."""
        responses = {}
        for key in keys:
            verb, path = ("GET /other" if key == "$default" else key).split()
            url = self.node.url(api, STAGE, re.sub(r"\{.*\}", "seven", path))
            verb = verb.replace("ANY", "PATCH")
            headers = HEADERS | {"Origin": "https://shop.example"}
            responses[key] = seen(fetch(f"{url}?q=1&q=2", verb, headers, b'{"name": "Rex"}'))
            responses[f"{key} bare"] = seen(
                fetch(url, verb, {"Content-Type": "application/json"}, b"{}")
            )
        return responses


def warning_of(response: dict) -> str | None:
    return response["ResponseMetadata"]["HTTPHeaders"].get("x-turnpike-warning")
