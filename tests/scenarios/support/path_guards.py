"""Methods that forward paths, and the settings that decide how their guards read them."""

from conftest import Node, replace
from identities import policy
from integrations import parameter

ANY = "x-amazon-apigateway-any-method"
LITERAL = {"turnpike:paths": "literal"}


def proxied(backend: str, path: str, verb: str = ANY, **method: object) -> dict:
    """An operation that passes its requests to the same path of a backend."""
    names = [part.strip("{+}") for part in path.split("/") if part.startswith("{")]
    integration = {
        "type": "http_proxy",
        "httpMethod": "ANY",
        "uri": f"http://{backend}{path.replace('+', '')}",
        "requestParameters": {
            f"integration.request.path.{name}": f"method.request.path.{name}" for name in names
        },
    }
    return {verb: (integration, {"parameters": [parameter("path", it) for it in names], **method})}


def deploy_policy(node: Node, api: str, *statements: dict) -> None:
    """Deploys a REST API with a resource policy whose statements apply to everybody."""
    document = policy(*(it | {"Principal": "*"} for it in statements))
    node.client().update_rest_api(restApiId=api, patchOperations=replace("/policy", document))
    node.client().create_deployment(restApiId=api, stageName="prod")


def api_arn(api: str, collection: str = "restapis") -> str:
    return f"arn:aws:apigateway:us-east-1::/{collection}/{api}"
