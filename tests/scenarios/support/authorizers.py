"""APIs that an authorizer guards, and what it answers callers."""

import json

from conftest import fetch
from lambda_api import proxy, uri

UNAUTHORIZED = (401, '{"message":"Unauthorized"}', "UnauthorizedException")
FAILED = (500, '{"message":null}', "AuthorizerConfigurationException")
SILENT = (
    403,
    '{"Message":"User is not authorized to access this resource"}',
    "AccessDeniedException",
)
DENIED = (
    403,
    '{"Message":"User is not authorized to access this resource with an explicit deny"}',
    "AccessDeniedException",
)
HEADER = "method.request.header.Authorization"


def guarded(
    node,
    name,
    paths=("/pets",),
    verbs=("GET",),
    integration=None,
    gateway_responses=None,
    variables=None,
    **authorizer,
):
    """An API whose methods an authorizer guards; gives its id, the authorizer's, and a function
    from paths to URLs."""
    client = node.client()
    authorizer = {"type": "token", "identitySource": HEADER, **authorizer}
    described = {
        "type": "apiKey",
        "name": "Unused",
        "in": "header",
        "x-amazon-apigateway-authtype": "custom",
        "x-amazon-apigateway-authorizer": {"authorizerUri": uri(name), **authorizer},
    }
    method = {
        "security": [{name: []}],
        "responses": {"200": {"description": ""}},
        "x-amazon-apigateway-integration": integration or proxy("backend"),
    }
    document = {
        "openapi": "3.0.1",
        "info": {"title": name, "version": "1"},
        "components": {"securitySchemes": {name: described}},
        "paths": {path: {verb.lower(): method for verb in verbs} for path in paths},
        "x-amazon-apigateway-gateway-responses": gateway_responses or {},
    }
    api = client.import_rest_api(body=json.dumps(document).encode(), failOnWarnings=True)["id"]
    client.create_deployment(restApiId=api, stageName="prod", variables=variables or {})
    identifier = client.get_authorizers(restApiId=api)["items"][0]["id"]
    return api, identifier, lambda path: node.url(api, "prod", path)


def asked(url, token=None, **headers):
    headers = {**({"Authorization": token} if token is not None else {}), **headers}
    got = fetch(url, headers=headers)
    return got.status, got.text, got.headers["x-amzn-ErrorType"]
