"""Methods that want tokens of a user pool: which are accepted, and what functions and templates
see of them."""

import json
import time

import pytest

from authorizers import FAILED, UNAUTHORIZED, asked
from conftest import fetch, nodes, replace
from invocations import told
from lambda_api import proxy
from user_pools import Key, arn, encoded

EXPIRED = (401, '{"message":"The incoming token has expired"}', "UnauthorizedException")
TEMPLATE = (
    "$context.authorizer.claims.sub $context.authorizer.claims['cognito:groups'] "
    "$context.authorizer.claims.get('email') $!context.authorizer.principalId"
)


@pytest.fixture(scope="module")
def node(pool_environment, functions, tmp_path_factory):
    """A node for which no pool is Cognito's own."""
    functions.functions["claims"] = lambda event: {
        "body": json.dumps(event["requestContext"]["authorizer"])
    }
    place = lambda _: {"environment": pool_environment}
    with nodes(tmp_path_factory.mktemp("pools"), 1, place) as all_:
        yield all_[0]


def pooled(node, pools=("cognito", "own", "broken"), policy=None, **authorizer):
    """An API for users of pools: /id wants identity tokens, /read a scope, /template shows what
    templates see. Gives its id, and a function from paths to URLs."""
    mock = {
        "type": "mock",
        "requestTemplates": {"application/json": '{"statusCode": 200}'},
        "responses": {
            "default": {"statusCode": "200", "responseTemplates": {"application/json": TEMPLATE}}
        },
    }
    method = lambda integration, scopes=(): {
        "get": {
            "security": [{"users": list(scopes)}],
            "responses": {"200": {"description": ""}},
            "x-amazon-apigateway-integration": integration,
        }
    }
    users = {
        "type": "apiKey",
        "name": "Authorization",
        "in": "header",
        "x-amazon-apigateway-authtype": "cognito_user_pools",
        "x-amazon-apigateway-authorizer": {
            "type": "cognito_user_pools",
            "providerARNs": [arn(pool) for pool in pools],
            **authorizer,
        },
    }
    document = {
        "openapi": "3.0.1",
        "info": {"title": "users", "version": "1"},
        "components": {"securitySchemes": {"users": users}},
        "paths": {
            "/id": method(proxy("claims")),
            "/read": method(proxy("claims"), ["pets/read", "pets/write"]),
            "/template": method(mock),
        },
        **({"x-amazon-apigateway-policy": policy} if policy else {}),
    }
    client = node.client()
    api = client.import_rest_api(body=json.dumps(document).encode(), failOnWarnings=True)["id"]
    client.create_deployment(restApiId=api, stageName="prod")
    return api, lambda path: node.url(api, "prod", path)


def test_tokens_of_the_pool_are_accepted_and_no_others(node, issuer):
    _, url = pooled(node, identityValidationExpression="client-.")
    access = {"token_use": "access", "scope": "openid pets/read"}
    now = int(time.time())
    stranger = Key("first")
    genuine = issuer.token()
    head, claims, signature = genuine.split(".")
    good = {"iss": f"{issuer.url}/cognito", "token_use": "id", "aud": "client-1", "exp": now + 99}
    forged = stranger.sign({"alg": "RS256", "kid": "first"}, good)
    own_key = {"jwk": stranger.published()}
    for path, token, expected in [
        ("/id", genuine, 200),
        ("/id", f"Bearer {genuine}", 200),
        ("/id", issuer.token("own", token_use=None), 200),
        ("/id", issuer.token("own", token_use=None, typ="ID"), 200),
        ("/id", None, UNAUTHORIZED),
        ("/id", "", UNAUTHORIZED),
        ("/id", "nonsense", UNAUTHORIZED),
        ("/id", f"Basic {genuine}", UNAUTHORIZED),
        ("/id", f"{head}.{claims}.", UNAUTHORIZED),
        ("/id", f"{head}.{encoded({'sub': 'eve'})}.{signature}", UNAUTHORIZED),
        ("/id", f"{encoded({'alg': 'none'})}.{claims}.{signature}", UNAUTHORIZED),
        ("/id", forged, UNAUTHORIZED),
        ("/id", issuer.token(header={"alg": "HS256"}), UNAUTHORIZED),
        ("/id", issuer.token(header={"kid": "made up"}), UNAUTHORIZED),
        ("/id", issuer.token(header={"kid": None}), UNAUTHORIZED),
        ("/id", stranger.sign({"alg": "RS256", "kid": "first", **own_key}, good), UNAUTHORIZED),
        ("/id", issuer.token(header={"crit": ["b64"], "b64": True}), UNAUTHORIZED),
        ("/id", issuer.token(header=own_key), 200),
        ("/id", issuer.token(header={"jku": f"{issuer.url}/theirs"}), 200),
        ("/id", issuer.token("other"), UNAUTHORIZED),
        ("/id", issuer.token(exp=now - 1), EXPIRED),
        ("/id", issuer.token(exp=None), EXPIRED),
        ("/id", issuer.token(iat=now + 3600), UNAUTHORIZED),
        ("/id", issuer.token(aud="someone"), UNAUTHORIZED),
        ("/id", issuer.token(**access), UNAUTHORIZED),
        ("/id", issuer.token("broken"), FAILED),
        ("/read", genuine, UNAUTHORIZED),
        ("/read", issuer.token(**access), 200),
        ("/read", issuer.token("own", token_use=None, typ="Bearer", scope="pets/read"), 200),
        ("/read", issuer.token(**{**access, "scope": "openid"}), UNAUTHORIZED),
        # Access tokens of Cognito have no audience, which the expression then does not match.
        ("/read", issuer.token(**access, aud=None), UNAUTHORIZED),
    ]:
        answer = asked(url(path), token) if expected != 200 else fetch_with(url(path), token)
        assert answer == expected, (path, token)
    assert "/theirs" not in issuer.asked


def fetch_with(url, token):
    return fetch(url, headers={"Authorization": token}).status


def test_claims_are_texts(node, issuer):
    _, url = pooled(node)
    token = issuer.token(
        iat=1591115727,
        email="ann@example.com",
        email_verified=True,
        auth_time=1591115727,
        **{"cognito:groups": ["a", "b"]},
    )
    claims = fetch(url("/id"), headers={"Authorization": token}).json()
    assert list(claims) == ["claims"]
    claims = claims["claims"]
    assert claims.pop("exp").endswith(time.strftime(" UTC %Y", time.gmtime(time.time() + 3600)))
    assert claims == {
        "sub": "ann",
        "iss": f"{issuer.url}/cognito",
        "aud": "client-1",
        "token_use": "id",
        "iat": "Tue Jun 02 16:35:27 UTC 2020",
        "email": "ann@example.com",
        "email_verified": "true",
        "auth_time": "1591115727",
        "cognito:groups": "a,b",
    }
    seen = fetch(url("/template"), headers={"Authorization": token}).text
    assert seen == "ann a,b ann@example.com "


def test_a_changed_authorizer_knows_no_old_tokens(node, issuer):
    api, url = pooled(node)
    token = issuer.token()
    fetches = len(issuer.asked)
    assert [fetch_with(url("/id"), token) for _ in range(5)] == [200] * 5
    # The keys are known already, or were fetched once.
    assert len(issuer.asked) <= fetches + 2
    client = node.client()
    identifier = client.get_authorizers(restApiId=api)["items"][0]["id"]
    client.update_authorizer(
        restApiId=api,
        authorizerId=identifier,
        patchOperations=replace("/identityValidationExpression", "someone"),
    )
    client.create_deployment(restApiId=api, stageName="prod")
    assert asked(url("/id"), token) == UNAUTHORIZED


def test_the_resource_policy_must_allow_users(node, issuer):
    statement = {"Effect": "Allow", "Principal": "*", "Action": "execute-api:Invoke"}
    for source, status in {"127.0.0.0/8": 200, "10.0.0.0/8": 403}.items():
        condition = {"IpAddress": {"aws:SourceIp": source}}
        allowed = {**statement, "Resource": "execute-api:/*", "Condition": condition}
        _, url = pooled(node, policy={"Version": "2012-10-17", "Statement": [allowed]})
        assert fetch_with(url("/id"), issuer.token()) == status
        assert asked(url("/id")) == UNAUTHORIZED


def test_authorizers_are_tried(node, issuer):
    api, _ = pooled(node)
    client = node.client()
    identifier = client.get_authorizers(restApiId=api)["items"][0]["id"]
    ask = lambda token: client.test_invoke_authorizer(
        restApiId=api, authorizerId=identifier, headers={"Authorization": token}
    )
    answer = ask(issuer.token())
    assert (answer["clientStatus"], answer["claims"]["sub"]) == (200, "ann")
    assert "principalId" not in answer and "policy" not in answer
    broken = f"Execution failed due to configuration error: failed to fetch the keys of {issuer.url}/broken"
    for token, status, line in [
        ("nonsense", 401, "The incoming token is not a signed token."),
        (issuer.token(exp=1), 401, "The incoming token has expired."),
        (issuer.token(token_use="access"), 401, "The incoming token is not an identity token."),
        (issuer.token("broken"), 500, f"{broken}: the server responded with status 500 Internal"),
    ]:
        answer = ask(token)
        assert (answer["clientStatus"], "claims" in answer) == (status, False)
        assert any(seen.startswith(line) for seen in told(answer)), told(answer)
