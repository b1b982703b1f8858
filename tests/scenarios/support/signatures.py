"""APIs that want signatures, and requests that are signed by botocore."""

import botocore.auth
import botocore.awsrequest
import botocore.credentials

from conftest import KEY, SECRET, fetch, serve

ROOT = botocore.credentials.Credentials(KEY, SECRET)
#: What an OpenAPI document says of methods that want a signature.
IAM = {"security": [{"sigv4": []}]}
SCHEMES = {
    "sigv4": {
        "type": "apiKey",
        "name": "Authorization",
        "in": "header",
        "x-amazon-apigateway-authtype": "awsSigv4",
    }
}


def serve_signed(node, paths, **more):
    """Like `serve`, but every method wants a signature."""
    wanted = {
        path: {verb: (integration, IAM | method) for verb, (integration, method) in verbs.items()}
        for path, verbs in paths.items()
    }
    return serve(node, wanted, components={"securitySchemes": SCHEMES}, **more)


def sign(
    url,
    by=ROOT,
    method="GET",
    body=None,
    headers=None,
    region="us-east-1",
    service="execute-api",
    expires=None,
):
    """The URL and the header fields of a signed request; with `expires` it is presigned."""
    request = botocore.awsrequest.AWSRequest(method, url, data=body, headers=headers or {})
    if expires is None:
        botocore.auth.SigV4Auth(by, service, region).add_auth(request)
    else:
        botocore.auth.SigV4QueryAuth(by, service, region, expires=expires).add_auth(request)
    return request.url, dict(request.headers.items())


def signed(url, by=ROOT, method="GET", body=None, **options):
    """The answer to a signed request."""
    target, headers = sign(url, by, method, body, **options)
    return fetch(target, method=method, headers=headers, body=body)


def told(answer):
    """What a refusal says: its status, its type and its message."""
    message = answer.json()
    return (
        answer.status,
        answer.headers["x-amzn-ErrorType"],
        message.get("Message", message.get("message")),
    )
