"""HTTP APIs for the scenarios of their data plane."""

import http.client
import itertools
from collections.abc import Callable, Iterable

from conftest import Answer, Node
from lambda_api import Lambda, arn

numbers = itertools.count()


class HttpApi:
    """An API whose stage deploys every change. It is made through the first node, and its requests
    go to all in turn."""

    def __init__(self, nodes: list[Node], stage: str = "$default", **members: object) -> None:
        self.client = nodes[0].client("apigatewayv2")
        self.nodes = itertools.cycle(nodes)
        self.id = self.client.create_api(Name="served", ProtocolType="HTTP", **members)["ApiId"]
        self.host = f"{self.id}.execute-api.us-east-1.amazonaws.com"
        self.call("create_stage", StageName=stage, AutoDeploy=True)

    def call(self, operation: str, **members: object) -> dict:
        return getattr(self.client, operation)(ApiId=self.id, **members)

    def route(self, key: str, integration: dict, **members: object) -> str:
        """Adds a route with an integration of its own, whose id it returns."""
        target = self.call("create_integration", **integration)["IntegrationId"]
        self.call("create_route", RouteKey=key, Target=f"integrations/{target}", **members)
        return target

    def tag_stage(self, tags: dict[str, str]) -> None:
        stage = f"arn:aws:apigateway:us-east-1::/apis/{self.id}/stages/$default"
        self.client.tag_resource(ResourceArn=stage, Tags=tags)

    def ask(
        self,
        request: str,
        headers: dict[str, str] | Iterable[tuple[str, str]] = (),
        body: bytes | None = None,
    ) -> Answer:
        """Sends `VERB /path` with exactly these headers, which may be repeated."""
        connection = http.client.HTTPConnection(next(self.nodes).address("gateway"), timeout=30)
        connection.putrequest(*request.split(), skip_host=True, skip_accept_encoding=True)
        connection.putheader("Host", self.host)
        for name, value in headers.items() if isinstance(headers, dict) else headers:
            connection.putheader(name, value)
        if body is not None:
            connection.putheader("Content-Length", str(len(body)))
        connection.endheaders(body)
        response = connection.getresponse()
        answer = Answer(response.status, response.headers, response.read())
        connection.close()
        return answer


def url(uri: str, **members: object) -> dict:
    """An integration with a backend."""
    usual = {"IntegrationType": "HTTP_PROXY", "IntegrationMethod": "ANY"}
    return {**usual, "IntegrationUri": uri, "PayloadFormatVersion": "1.0", **members}


def function(name: str, version: str = "2.0", **members: object) -> dict:
    """An integration with a function."""
    named = {"IntegrationType": "AWS_PROXY", "IntegrationUri": arn(name)}
    return {**named, "PayloadFormatVersion": version, **members}


def played(functions: Lambda, handler: Callable[[dict], object]) -> str:
    """The name of a new function."""
    name = f"http-{next(numbers)}"
    functions.functions[name] = handler
    return name


def is_error(answer: Answer, status: int, message: str) -> bool:
    """Whether an answer is the gateway's own, to the byte."""
    assert (answer.status, answer.text) == (status, f'{{"message":"{message}"}}')
    return "apigw-requestid" in answer.headers and "x-amzn-ErrorType" not in answer.headers
