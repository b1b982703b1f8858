"""OpenAPI documents of HTTP APIs, and what the APIs that are made of them must answer."""

import functools
import json
import pathlib

from conftest import Node, fetch
from user_pools import Issuer

DOCUMENTS = pathlib.Path(__file__).parents[2] / "openapi" / "http"
X = "x-amazon-apigateway-"
KEY_SCHEME = {"type": "apiKey", "in": "header", "name": "x-api-key"}


@functools.cache
def issuer() -> Issuer:
    return Issuer()


def sample(name: str, backend: str) -> str:
    text = (DOCUMENTS / f"{name}.yaml").read_text(encoding="utf-8")
    return text.replace("BACKEND", backend).replace("ISSUER", f"{issuer().url}/own")


def document(paths: dict, more: dict | None = None) -> str:
    root = {"openapi": "3.0.1", "info": {"title": "described", "version": "1"}, "paths": paths}
    return json.dumps(root | (more or {}))


def forward(uri: str = "127.0.0.1/never-called", **more: object) -> dict:
    """An operation with an HTTP_PROXY integration."""
    integration = {"type": "http_proxy", "httpMethod": "ANY", "uri": f"http://{uri}"}
    return {X + "integration": integration | more}


def schemes(**named: dict) -> dict:
    return {"components": {"securitySchemes": named}}


def authorizer(**extension: object) -> dict:
    return {"type": "apiKey", "in": "header", "name": "Authorization", X + "authorizer": extension}


def deploy(node: Node, api: str) -> str:
    """Gives an HTTP API the stage $default, and returns its address."""
    node.client("apigatewayv2").create_stage(ApiId=api, StageName="$default", AutoDeploy=True)
    return node.url(api, "").rstrip("/")


def check_everything(url: str) -> None:
    """Calls everything.yaml in ways that an HTTP API and a REST API answer alike."""
    assert fetch(f"{url}/any/thing").json()["path"] == "/any/thing"
    assert fetch(f"{url}/orders/7", headers={"who": "ann"}).json()["path"] == "/order/7?who=ann"
    assert (fetch(f"{url}/keyed").status, fetch(f"{url}/private").status) == (403, 401)
    for scope, status in [("read", 200), ("other", 403)]:
        token = {"Authorization": "Bearer " + issuer().token("own", scope=scope)}
        assert fetch(f"{url}/private", headers=token).status == status
    for query, count, status in [("", 1, 400), ("?shop=a", "one", 400), ("?shop=a", 1, 201)]:
        body = json.dumps({"count": count}).encode()
        answer = fetch(f"{url}/orders{query}", "POST", {"Content-Type": "application/json"}, body)
        assert answer.status == status, answer.text
    assert (answer.json(), answer.headers["X-Made"]) == ({"made": True}, "yes")
