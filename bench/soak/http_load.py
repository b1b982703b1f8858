"""Workloads of plain requests. Each function creates its resources, and returns its step."""

import functools
import time

from botocore.credentials import Credentials

import functions
from acl_rules import AS_IS, BLOCK, COUNT, has, managed, protected_api
from connections import Http
from http_apis import HttpApi, url
from identities import policy, statement, trust
from origin import CHUNK, CHUNKS
from pacing import Step
from passthrough import Pool, front
from portals import Portal, Product
from rig import Rig
from signatures import signed
from user_pools import Issuer

USERS = 100
#: A token with this many scopes takes over 100 KB in a node's cache.
SCOPES = " ".join("s" * 2500)
MANAGED_GROUPS = ("Common", "KnownBadInputs", "SQLi", "AdminProtection")


def direct(rig: Rig) -> Step:
    client = Http(rig, "localhost", rig.origins[0])
    return lambda _: client.get("/")


def jwt(rig: Rig) -> Step:
    """Regular users get a new token every minute. Visitors fill the cache during the warm-up."""
    issuer, api = Issuer(), HttpApi(rig.nodes)
    authorizer = api.call(
        "create_authorizer",
        Name="jwt",
        AuthorizerType="JWT",
        IdentitySource=["$request.header.Authorization"],
        JwtConfiguration={"Issuer": f"{issuer.url}/own", "Audience": ["client-1"]},
    )["AuthorizerId"]
    api.route("$default", url(rig.origin), AuthorizationType="JWT", AuthorizerId=authorizer)
    client = Http(rig, api.host)

    def token(user: int, minute: int, scope: str) -> dict[str, str]:
        claims = {"sub": str(user), "exp": (minute + 5) * 60, "scope": scope}
        return {"Authorization": issuer.token("own", None, **claims)}

    regular = functools.lru_cache(USERS)(token)

    def step(number: int) -> None:
        minute = int(time.time() / 60)
        is_regular = number % 3 == 0
        sent = regular(number % USERS, minute, "s") if is_regular else token(number, minute, SCOPES)
        client.get("/", sent)

    return step


def web_acl(rig: Rig) -> Step:
    """A request passes only if its country is found. Every tenth request must be blocked."""
    abroad = {"NotStatement": {"Statement": {"GeoMatchStatement": {"CountryCodes": ["US"]}}}}
    rules = {"count": (has("QueryString", "7"), COUNT), "abroad": (abroad, BLOCK)}
    rules |= {group: (managed(group), AS_IS) for group in MANAGED_GROUPS}
    client = Http(rig, protected_api(rig.nodes, rig.origins[0], rules)[0].host)

    def step(number: int) -> None:
        query, status = ("1'+or+1=1--", 403) if number % 10 == 0 else (str(number), 200)
        client.get(f"/pets/{number}?id={query}", status=status)

    return step


def sticky_pool(rig: Rig) -> Step:
    pool = Pool(rig.first, rig.origins, "--sticky", "cookie")
    client = Http(rig, front(rig.nodes, pool.url).host)
    sessions = [client.get("/") for _ in range(USERS)]

    def step(number: int) -> None:
        last = sessions[number % USERS]
        answer = client.get("/", {"Cookie": last.headers["Set-Cookie"].partition(";")[0]})
        sessions[number % USERS] = answer
        assert answer.text == last.text, "a session moved to another target"

    return step


def streaming(rig: Rig) -> Step:
    api = HttpApi(rig.nodes, Tags={"turnpike:response-transfer-mode": "STREAM"})
    api.route("$default", url(rig.origin))
    client = Http(rig, api.host)

    def step(_: int) -> None:
        answer = client.get("/stream")
        assert "Content-Length" not in answer.headers, "the response was buffered"
        assert answer.body.startswith(CHUNK * CHUNKS), "the response is incomplete"

    return step


def function_url(rig: Rig) -> Step:
    control = rig.first.client("lambda")
    functions.make(control, "public", functions.ECHO, Timeout=25)
    made = control.create_function_url_config(FunctionName="public", AuthType="NONE")
    grant = {"Action": "lambda:InvokeFunctionUrl", "Principal": "*", "FunctionUrlAuthType": "NONE"}
    control.add_permission(FunctionName="public", StatementId="public", **grant)
    _, _, host, path = made["FunctionUrl"].split("/", 3)
    client = Http(rig, host)
    return lambda _: client.get(f"/{path}")


def portal(rig: Rig) -> Step:
    product = Product(rig.first.client("apigatewayv2"))
    path = product.page("Guide", "## Pets\n\nCall `GET /pets` with **your key**.\n\n" * 20)
    client = Http(rig, Portal(rig.first, [product]).publish().host)
    return lambda _: client.get(path)


def guest_pool(rig: Rig) -> str:
    """Creates an identity pool whose guests may call APIs, and returns its ID."""
    iam, pools = rig.first.client("iam"), rig.first.client("cognito-identity")
    made = pools.create_identity_pool(IdentityPoolName="soak", AllowUnauthenticatedIdentities=True)
    pool, cognito = made["IdentityPoolId"], "cognito-identity.amazonaws.com"
    condition = {"StringEquals": {f"{cognito}:aud": pool}}
    trusted = trust({"Federated": cognito}, "sts:AssumeRoleWithWebIdentity", Condition=condition)
    name = "guest-" + pool.partition(":")[2]
    role = iam.create_role(RoleName=name, AssumeRolePolicyDocument=trusted)["Role"]["Arn"]
    invoke = policy(statement("execute-api:Invoke"))
    iam.put_role_policy(RoleName=name, PolicyName="invoke", PolicyDocument=invoke)
    pools.set_identity_pool_roles(IdentityPoolId=pool, Roles={"unauthenticated": role})
    return pool


def identity_pool(rig: Rig) -> Step:
    """A new guest gets credentials, and signs a request to the node that never restarts."""
    pool, api = guest_pool(rig), HttpApi(rig.nodes)
    api.route("$default", url(rig.origin), AuthorizationType="AWS_IAM")
    clients = {node: node.client("cognito-identity") for node in rig.nodes}

    def step(_: int) -> None:
        guest = clients[rig.pick()].get_id(IdentityPoolId=pool)["IdentityId"]
        keys = clients[rig.pick()].get_credentials_for_identity(IdentityId=guest)["Credentials"]
        credentials = Credentials(keys["AccessKeyId"], keys["SecretKey"], keys["SessionToken"])
        answer = signed(rig.first.url(api.id, "pets"), credentials)
        assert answer.status == 200, answer.text

    return step
