"""An account to migrate, and a reader that calls every read operation of API Gateway."""

import datetime
import io
import json
import zipfile

import botocore
import botocore.exceptions
from cryptography import x509

import sockets
from certificates import Issued
from conftest import build, plain, replace
from identities import policy, statement, trust
from plans import ask, keyed_api, make_key, make_plan

TAGS = {"team": "pets"}
SCHEMA = json.dumps({"type": "object", "required": ["name"]})
DOMAIN = "api.example.com"
CERTIFICATE = Issued(
    DOMAIN, Issued("authority"), [x509.SubjectAlternativeName([x509.DNSName(DOMAIN)])]
)
# For each list: the parameter that names one of its items, and the item's member for it.
CHILDREN = {
    "GetRestApis": ("restApiId", "id"),
    "GetResources": ("resourceId", "id"),
    "GetAuthorizers": ("authorizerId", "id"),
    "GetDeployments": ("deploymentId", "id"),
    "GetDocumentationParts": ("documentationPartId", "id"),
    "GetDocumentationVersions": ("documentationVersion", "version"),
    "GetGatewayResponses": ("responseType", "responseType"),
    "GetModels": ("modelName", "name"),
    "GetRequestValidators": ("requestValidatorId", "id"),
    "GetStages": ("stageName", "stageName"),
    "GetApiKeys": ("apiKey", "id"),
    "GetUsagePlans": ("usagePlanId", "id"),
    "GetUsagePlanKeys": ("keyId", "id"),
    "GetDomainNames": ("domainName", "domainName"),
    "GetBasePathMappings": ("basePath", "basePath"),
}
# The same for responses that have their children in a map.
MAPS = {
    "GetResource": ("httpMethod", "resourceMethods"),
    "GetMethod": ("statusCode", "methodResponses"),
}


def fill_rest(node, backend):
    """Creates a REST API with every kind of part, and with a method that is not deployed."""
    client = node.client()
    api, resource = build(client, backend, name="pets")
    call = lambda operation, **members: getattr(client, operation)(restApiId=api, **members)
    method = {"resourceId": resource, "httpMethod": "GET"}
    call("put_method_response", **method, statusCode="200")
    call("put_integration_response", **method, statusCode="200")
    call("create_model", name="Pet", contentType="application/json", schema=SCHEMA)
    validator = call("create_request_validator", name="all", validateRequestParameters=True)
    call("update_method", **method, patchOperations=replace("/requestValidatorId", validator["id"]))
    call(
        "create_authorizer",
        name="pool",
        type="COGNITO_USER_POOLS",
        providerARNs=["arn:aws:cognito-idp:us-east-1:444455556666:userpool/us-east-1_pool"],
        identitySource="method.request.header.Authorization",
    )
    call("put_gateway_response", responseType="THROTTLED", statusCode="503")
    call("create_documentation_part", location={"type": "API"}, properties='{"summary": "Pets"}')
    call("create_deployment", stageName="prod", description="first", variables={"color": "red"})
    call("create_documentation_version", documentationVersion="v1", stageName="prod")
    call("put_method", resourceId=resource, httpMethod="DELETE", authorizationType="NONE")
    call("put_integration", resourceId=resource, httpMethod="DELETE", type="MOCK")
    throttle = replace("/*/*/throttling/rateLimit", "50")
    call("update_stage", stageName="prod", patchOperations=throttle)
    client.tag_resource(resourceArn=f"arn:aws:apigateway:us-east-1::/restapis/{api}", tags=TAGS)
    client.create_domain_name(
        domainName=DOMAIN,
        endpointConfiguration={"types": ["REGIONAL"]},
        regionalCertificateArn=CERTIFICATE.import_to(node.client("acm")),
    )
    call("create_base_path_mapping", domainName=DOMAIN, basePath="pets", stage="prod")


def protect(node, api):
    """Puts a web ACL in front of a stage."""
    client = node.client("wafv2")
    visibility = {
        "SampledRequestsEnabled": False,
        "CloudWatchMetricsEnabled": False,
        "MetricName": "all",
    }
    acl = client.create_web_acl(
        Name="open", Scope="REGIONAL", DefaultAction={"Allow": {}}, VisibilityConfig=visibility
    )
    stage = f"arn:aws:apigateway:us-east-1::/restapis/{api}/stages/prod"
    client.associate_web_acl(WebACLArn=acl["Summary"]["ARN"], ResourceArn=stage)


def function_uri(node):
    """Creates a function with its role, and returns the URI that invokes it."""
    iam, package = node.client("iam"), io.BytesIO()
    trusted = trust({"Service": "lambda.amazonaws.com"})
    role = iam.create_role(RoleName="authorizer", AssumeRolePolicyDocument=trusted)["Role"]["Arn"]
    document = policy(statement("logs:PutLogEvents"))
    iam.put_role_policy(RoleName="authorizer", PolicyName="own", PolicyDocument=document)
    managed = iam.create_policy(PolicyName="logs", PolicyDocument=document)["Policy"]["Arn"]
    iam.attach_role_policy(RoleName="authorizer", PolicyArn=managed)
    with zipfile.ZipFile(package, "w") as archive:
        archive.writestr("bootstrap", "")
    arn = node.client("lambda").create_function(
        FunctionName="authorizer",
        Runtime="provided.al2023",
        Handler="unused",
        Role=role,
        Code={"ZipFile": package.getvalue()},
    )["FunctionArn"]
    return f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{arn}/invocations"


def fill_version_2(node, backend):
    """Creates an HTTP API and a WebSocket API."""
    client = node.client("apigatewayv2")
    api = client.create_api(Name="http", ProtocolType="HTTP", Tags=TAGS)["ApiId"]
    call = lambda operation, **members: getattr(client, operation)(ApiId=api, **members)
    integration = call(
        "create_integration",
        IntegrationType="HTTP_PROXY",
        IntegrationMethod="ANY",
        IntegrationUri=f"http://{backend}/echo",
        PayloadFormatVersion="1.0",
    )["IntegrationId"]
    for key in ("GET /a", "POST /a", "GET /b"):
        call("create_route", RouteKey=key, Target=f"integrations/{integration}")
    call(
        "create_authorizer",
        Name="tokens",
        AuthorizerType="REQUEST",
        AuthorizerPayloadFormatVersion="2.0",
        IdentitySource=["$request.header.Authorization"],
        AuthorizerUri=function_uri(node),
    )
    call("create_stage", StageName="prod", DeploymentId=call("create_deployment")["DeploymentId"])
    api = sockets.make(node, {"$default": sockets.mock("hello")})
    call("create_model", Name="Message", ContentType="application/json", Schema=SCHEMA)


def fill(node, backend):
    """Creates all kinds of APIs, a domain name, and used keys. Returns the keys' values."""
    fill_rest(node, backend)
    fill_version_2(node, backend)
    client, (api, url) = node.client(), keyed_api(node, paths=("/a", "/b", "/c"))
    protect(node, api)
    plan = make_plan(client, api, quota={"limit": 100, "period": "MONTH"}, tags=TAGS)
    values = [make_key(client, plan, tags=TAGS)[1] for _ in range(3)]
    assert [ask(url("/a"), value).status for value in values] == [200] * 3
    return [*values, make_key(client, enabled=False, description="in no plan")[1]]


def children(operation, response):
    """The parameters that name the resources in a response."""
    if "Items" in response:
        singular = operation.removeprefix("Get")[:-1]
        name = {"Stage": "StageName", "DomainName": "DomainName"}.get(singular, f"{singular}Id")
        return [{name: item[name]} for item in response["Items"] if name in item]
    if operation in MAPS:
        return [{MAPS[operation][0]: key} for key in response.get(MAPS[operation][1], {})]
    name, member = CHILDREN.get(operation, (None, None))
    items = response.get("items", response.get("item", [])) if name else []
    return [{name: item[member]} for item in items]


def read_operations(client):
    """The models of a client's read operations, by name."""
    model = client.meta.service_model
    names = (name for name in model.operation_names if name.startswith(("Get", "List", "Export")))
    return {name: model.operation_model(name) for name in names}


def read(client, operation, members):
    """Returns a response without its metadata, or the code of its error."""
    try:
        response = plain(getattr(client, botocore.xform_name(operation))(**members))
    except botocore.exceptions.ClientError as error:
        return {"error": error.response["Error"]["Code"]}
    assert not response.keys() & {"position", "NextToken"}, "the account needs several pages"
    if body := response.get("body"):
        response["body"] = json.loads(body.read())
    return response


def read_everything(client):
    """Returns the responses for all resources, by operation and parameters."""
    today = datetime.datetime.now(datetime.UTC).date().isoformat()
    fixed = {"includeValue": True, "includeValues": True, "limit": 500, "exportType": "oas30"}
    fixed |= {"startDate": today, "endDate": today, "Specification": "OAS30", "OutputType": "JSON"}
    fixed |= {"parameters": {"extensions": "apigateway"}}
    operations, responses, places = read_operations(client), {}, [{}]
    for place in places:
        for name, operation in operations.items():
            shape = operation.input_shape
            if set(shape.required_members) - fixed.keys() == place.keys():
                members = place | {it: fixed[it] for it in fixed.keys() & shape.members.keys()}
                response = responses[name, *place.values()] = read(client, name, members)
                places += [place | child for child in children(name, response)]
        for name in place.keys() & {"restApiId", "ApiId"} if len(place) == 1 else ():
            parameter, kind = (
                ("ResourceArn", "apis") if name == "ApiId" else ("resourceArn", "restapis")
            )
            arn = f"arn:aws:apigateway:us-east-1::/{kind}/{place[name]}"
            responses["GetTags", place[name]] = read(client, "GetTags", {parameter: arn})
    return responses


def differences(one, other, path=()):
    """Yields the path and both values of each difference."""
    if isinstance(one, dict) and isinstance(other, dict):
        for name in one.keys() | other.keys():
            yield from differences(one.get(name), other.get(name), (*path, name))
    elif isinstance(one, list) and isinstance(other, list) and len(one) == len(other):
        for index, items in enumerate(zip(one, other, strict=True)):
            yield from differences(*items, (*path, index))
    elif one != other:
        yield path, one, other
