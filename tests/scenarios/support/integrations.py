"""Integrations of REST APIs, as OpenAPI describes them, and requests to them."""

from conftest import fetch, replace, serve

ANSWER = {"default": {"statusCode": "200"}}


def mock(request='{"statusCode": 200}', response=None, **words):
    """A MOCK integration that answers 200 with what a template renders."""
    templates = {} if response is None else {"application/json": response}
    return {
        "type": "mock",
        "requestTemplates": {"application/json": request},
        "responses": {"default": {"statusCode": "200", "responseTemplates": templates}},
        **words,
    }


def http(backend, path="/echo", template=None, responses=ANSWER, **words):
    """An HTTP integration that posts what a template renders."""
    templates = {} if template is None else {"requestTemplates": {"application/json": template}}
    return {
        "type": "http",
        "httpMethod": "POST",
        "uri": f"http://{backend}{path}",
        "responses": responses,
        **templates,
        **words,
    }


def post(url, body=b"{}", **headers):
    """Posts JSON."""
    return fetch(
        url, method="POST", body=body, headers={"Content-Type": "application/json", **headers}
    )


def parameter(place, name):
    return {"name": name, "in": place, "schema": {"type": "string"}, "required": place == "path"}


def cached(node, paths, *operations, **words):
    """An API whose stage has a cache and keeps the answers of its GET methods, and what changes its
    stage."""
    url = serve(node, paths, **words)
    api = url("").split("/")[-2]
    client = node.client()

    def change(*operations):
        client.update_stage(restApiId=api, stageName="prod", patchOperations=sum(operations, []))

    change(
        replace("/cacheClusterEnabled", "true"),
        replace("/cacheClusterSize", "0.5"),
        replace("/*/*/caching/enabled", "true"),
        *operations,
    )
    return url, api, change
