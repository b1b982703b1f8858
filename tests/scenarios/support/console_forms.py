"""The forms of the console as cases, which build on each other.

A case has the form's address, what is entered, and a text of the page or the result that follows.
A fourth member names that page: later cases have its path as `<name>`, and its end as `<name.id>`.
"""

import json

HOSTILE = "</textarea><img src=x onerror=window.broken=1>\"'&amp;\u202egnp.exe"
LONG = HOSTILE + "x" * 10_000
SPECIFICATION = json.dumps(
    {
        "openapi": "3.0.1",
        "info": {"title": "Imported", "version": "1"},
        "paths": {"/orders": {"get": {"responses": {}}}},
    }
)
GUARD = """def handler(event, context):
    print(event.get("say", "asked"))
    allow = {"Effect": "Allow", "Action": "execute-api:Invoke", "Resource": "*"}
    return {"principalId": "ann", "policyDocument": {"Version": "2012-10-17", "Statement": [allow]}}
"""
PAGE = "method.request.querystring.page"
ETAG = "method.response.header.ETag"
VISIBLE = {"MetricName": "front", "SampledRequestsEnabled": True, "CloudWatchMetricsEnabled": True}

FUNCTIONS = [
    ("/functions?do=create", {"FunctionName": "hello"}, "def handler"),
    ("/functions?do=create", {"FunctionName": "guard"}, "index.py", "guard"),
    ("<guard>?do=code", {"ZipFile": GUARD}, "principalId"),
    (
        "<guard>/configuration?do=edit",
        {"Timeout": "25", "Environment/Variables": {"AB": "c"}},
        "AB c",
    ),
    ("/functions/hello/configuration?do=edit", {"Timeout": "25"}, "(s) 25"),
    ("<guard>/test?do=test", {"Payload": json.dumps({"say": LONG})}, "principalId"),
    ("<guard>/configuration?do=permit", {"StatementId": "all"}, "Remove all"),
    ("<guard>/configuration?do=remove&on=all", {}, "No API can"),
    ("<guard>/versions?do=publish", {"Description": "first"}, "1 first"),
    ("<guard>/versions?do=alias", {"Name": "live"}, "live 1"),
    ("<guard>/versions?do=move&on=live", {"FunctionVersion": "$LATEST"}, "live $LATEST"),
]

REST = [
    ("/apis/new?do=rest", {"name": "Pet store"}, "No methods", "rest"),
    ("<rest>/resources", None, "", "root"),
    ("<root>?do=resource", {"pathPart": "pet"}, "Path /pet", "pets"),
    ("<pets>?do=rename", {"pathPart": "pets"}, "Path /pets"),
    ("<pets>?do=resource", {"pathPart": "{id}"}, "/pets/{id}", "pet"),
    ("<pet>?do=method", {"uri": "<backend>/pets/{id}"}, "GET /pets/{id}"),
    ("<pet>/GET/test?do=test", {"pathWithQueryString": "/pets/7"}, '"path": "/pets/7"'),
    (
        "<pet>?do=method",
        {"httpMethod": "ANY", "type": "AWS_PROXY", "function": "hello"},
        "ANY /pets",
    ),
    ("<pet>/ANY/test?do=test", {}, "Response 200"),
    ("<pets>?do=method", {"type": "MOCK"}, "Mock"),
    ("<pets>/GET/integration?do=replace", {"type": "HTTP", "uri": "<backend>/all"}, "/all"),
    ("<pet>/GET?do=edit", {"apiKeyRequired": True}, "NONE, API key"),
    ("<pets>?do=cors", {}, "OPTIONS MOCK"),
    ("<pets>/OPTIONS/test?do=test", {}, "Access-Control-Allow-Methods GET,OPTIONS"),
    ("<rest>/models?do=create", {"name": "Pet"}, "properties", "model"),
    ("<model>?do=edit", {"description": "An animal"}, "An animal"),
    ("<rest>/validators?do=create", {"name": "strict"}, "the body Yes", "validator"),
    ("<validator>?do=edit", {"validateRequestBody": False}, "the body No"),
    (
        "<pets>/GET?do=edit",
        {"requestParameters": {PAGE: "required"}, "requestValidatorId": "<validator.id>"},
        "strict",
    ),
    ("<pets>/GET/test?do=test", {}, "failed before the gateway called a backend"),
    ("<pets>/GET/integration?do=edit", {"cacheKeyParameters": PAGE}, f"Cache keys {PAGE}"),
    ("<pets>/GET/templates?do=template", {"template": '{"page": $input.params("page")}'}, "params"),
    ("<pets>/GET/response?do=edit-200", {"responseParameters": {ETAG: "optional"}}, ETAG),
    ("<pets>/GET/integration-response?do=edit-200", {"responseParameters": {ETAG: "'1'"}}, "'1'"),
    ("<pets>/GET/response?do=create", {"statusCode": "404"}, "200, 404"),
    (
        "<pets>/GET/integration-response?do=create",
        {"statusCode": "404", "selectionPattern": "4.."},
        "4..",
    ),
    ("<rest>/authorizers?do=create", {"name": "door", "authorizerUri": "guard"}, ":guard/", "door"),
    ("<door>?do=test", {"headers": {"Authorization": "a"}}, "Principal ann"),
    ("<pet>/ANY?do=edit", {"authorizationType": "CUSTOM", "authorizerId": "<door.id>"}, "door"),
    ("<rest>/responses/THROTTLED?do=edit", {"statusCode": "503"}, "code 503"),
    ("<rest>/responses/THROTTLED?do=reset", {}, "code 429"),
    ("<rest>/settings?do=edit", {"binaryMediaTypes": "image/png\nimage/gif"}, "image/gif"),
    ("<rest>/settings?do=tags", {"tags": {"a": "1", "b": "2"}}, "a 1 b 2"),
    ("<rest>/settings?do=tags", {"tags": {"b": "3"}}, "Edit tags b 3"),
    (
        "<rest>/policy?do=edit",
        {
            "policy": json.dumps(
                {
                    "Version": "2012-10-17",
                    "Statement": [
                        {
                            "Effect": "Allow",
                            "Principal": "*",
                            "Action": "execute-api:Invoke",
                            "Resource": "*",
                        }
                    ],
                }
            )
        },
        '"Effect": "Allow"',
    ),
    ("<rest>/documentation?do=create", {"properties": '{"description": "Sells"}'}, "Sells"),
    ("<rest>/documentation/versions?do=create", {"documentationVersion": "v1"}, "Delete version"),
    ("/apis/new?do=import-rest", {"body": SPECIFICATION}, "/orders", "imported"),
    ("<imported>/import?do=import", {"body": SPECIFICATION.replace("orders", "bills")}, "/bills"),
]

STAGES = [
    ("<rest>/stages?do=deploy", {"description": "First"}, "Invoke URL", "prod"),
    ("<rest>/stages?do=create", {"stageName": "beta"}, "/beta"),
    ("<prod>?do=variables", {"variables": {"colour": "red"}}, "colour red"),
    ("<prod>?do=details", {"description": "For all"}, "For all"),
    ("<prod>?do=settings", {"loggingLevel": "INFO", "dataTraceEnabled": True}, "Data tracing Yes"),
    ("<prod>?do=cache", {"cacheClusterEnabled": True}, "a cache Yes"),
    ("<prod>?do=flush", {}, "Flush cache"),
    ("<prod>?do=log", {"on": True}, "access log Yes"),
    ("<prod>?do=tags", {"tags": {"team": "a"}}, "team a"),
    ("<prod>/methods?do=settings&on=GET+/pets", {"throttlingRateLimit": "77"}, "GET /pets 77"),
    ("<prod>/methods?do=reset&on=GET+/pets", {}, "GET /pets \u2013"),
    ("<pet>/GET/integration?do=edit", {"timeoutInMillis": "20000"}, "20000"),
    ("<prod>?do=deploy", {"description": "Less patient"}, "Invoke URL"),
    ("<prod>/history", None, "Before: 29000 After: 20000"),
    ("<prod>/history?do=rollback&on=<row>", {}, "Before: 20000 After: 29000"),
    ("<prod>/canary?do=start", {"hold": "1h"}, "running"),
    ("<prod>/canary?do=promote", {}, "State promoted"),
    ("<prod>/canary?do=start", {"hold": "1h"}, "Rollout 2"),
    ("<prod>/canary?do=set", {"percentTraffic": "30"}, "30 %"),
    ("<prod>/monitor?do=trace", {}, "x-turnpike-explain"),
    (
        "<prod>/export?do=export",
        {"accepts": "application/yaml"},
        "x-amazon-apigateway-integration:",
    ),
    ("<prod>/export?do=sdk", {}, "README.md"),
]

VERSION_2 = [
    ("/apis/new?do=http", {"name": "Orders"}, "No routes", "http"),
    (
        "<http>/routes?do=create",
        {"routeKey": "GET /orders", "integrationUri": "<backend>/o"},
        "/o ",
        "route",
    ),
    (
        "<http>/routes?do=create",
        {"routeKey": "$default", "integrationType": "AWS_PROXY", "function": "hello"},
        ":hello",
    ),
    ("<route>?do=integration", {"requestParameters": {"append:header.a": "b"}}, "header.a b"),
    ("<route>?do=integration", {"requestParameters": {}}, "mappings \u2013"),
    ("<http>/authorizers?do=create", {"name": "gate", "authorizerUri": "guard"}, ":guard/", "gate"),
    ("<gate>?do=edit", {"enableSimpleResponses": True}, "responses Yes"),
    (
        "<route>?do=edit",
        {"authorizationType": "CUSTOM", "authorizerId": "<gate.id>"},
        "Authorizer gate",
    ),
    ("<route>?do=edit", {"authorizationType": "NONE"}, "Authorization None"),
    ("<http>/cors?do=edit", {"corsConfiguration/allowOrigins": "https://a.test"}, "a.test"),
    ("<http>/cors?do=edit", {"corsConfiguration/allowOrigins": ""}, "origins \u2013"),
    ("<http>/routes?do=deploy", {"stageName": "$default"}, "Invoke URL", "default"),
    ("<default>?do=settings", {"throttlingRateLimit": "12.5"}, "12.5"),
    ("<default>?do=log", {"on": True}, "access log Yes"),
    ("<default>?do=log", {"on": False}, "access log No"),
    ("<default>?do=tags", {"tags": {"team": "b"}}, "team b"),
    ("<default>/methods?do=settings&on=GET+/orders", {"throttlingBurstLimit": "9"}, "12.5 9"),
    ("<default>/export?do=export", {}, '"/orders"'),
    ("<default>/export?do=sdk", {"sdkType": "python"}, "README.md"),
    ("/apis/new?do=import-http", {"body": SPECIFICATION}, "GET /orders", "second"),
    ("<second>/import?do=import", {"body": SPECIFICATION.replace("orders", "bills")}, "GET /bills"),
    ("/apis/new?do=websocket", {"name": "Chat"}, "No routes", "chat"),
    (
        "<chat>/routes?do=create",
        {"routeKey": "$default", "integrationType": "MOCK"},
        "is sent",
        "say",
    ),
    ("<say>?do=one-way", {}, "is not sent"),
    ("<say>?do=two-way", {}, "is sent"),
    ("<say>?do=integration", {"timeoutInMillis": "9000"}, "9000"),
    ("<chat>/models?do=create", {"name": "Message"}, "properties"),
    ("<chat>/routes?do=deploy", {}, "ws://", "room"),
    ("<room>/connections?do=all", {"data": "hello"}, "delivered to 0"),
]

ACCOUNT = [
    ("/keys?do=create", {"name": "Mobile app"}, "not in a usage plan", "key"),
    ("/keys?do=import", {"body": "Name,Key\nPartner,01234567890123456789x"}, "imported: 1"),
    (
        "/plans?do=create",
        {"name": "Gold", "quota/period": "DAY", "quota/limit": "5"},
        "Daily",
        "plan",
    ),
    ("<plan>?do=edit", {"quota/period": "", "throttle/rateLimit": "50"}, "Quota None"),
    ("<plan>?do=edit", {"quota/period": "MONTH", "quota/limit": "900"}, "900"),
    ("<plan>?do=add", {"apiId": "<rest.id>", "stage": "prod"}, "prod Pet store"),
    ("<key>?do=join", {}, "Gold 900"),
    ("<plan>/usage?do=quota&on=<key.id>", {"remaining": "777"}, "777"),
    (
        "/certificates?do=import",
        {"Certificate": "<pem>", "PrivateKey": "<private>"},
        "ISSUED",
        "tls",
    ),
    (
        "/domains?do=create",
        {"domainName": "api.example.com", "regionalCertificateArn": "<tls.id>"},
        "within two days",
        "domain",
    ),
    (
        "<domain>?do=map",
        {"apiId": "<rest.id>", "stage": "prod", "apiMappingKey": "v1"},
        "v1 Pet store",
    ),
    ("/client-certificates?do=create", {}, "BEGIN CERTIFICATE"),
    ("/vpc-links?do=create", {"name": "inside", "subnetIds": "subnet-1"}, "subnet-1", "link"),
    (
        "/alarms?do=create&namespace=AWS/ApiGateway&metric=Latency",
        {
            "AlarmName": "slow",
            "Statistic": "p99",
            "Threshold": "5",
            "Dimensions": {"ApiName": "Pet store"},
        },
        "Statistic p99",
    ),
    ("/alarms/slow?do=edit", {"Threshold": "2500"}, "Threshold 2500"),
    ("/stacks?do=create", {"StackName": "sample"}, "CREATE_IN_PROGRESS"),
    ("/nodes?do=drain&on=1", {}, "needs attention"),
    ("/nodes?do=resume&on=1", {}, "is healthy"),
    ("/nodes?do=token", {}, "TURNPIKE_JOIN_TOKEN="),
    ("/nodes?do=backup", {}, ".backup"),
    ("/access/policies?do=create", {"PolicyName": "look"}, "apigateway:GET", "policy"),
    ("<policy>?do=edit", {}, "Use v1"),
    ("<policy>?do=restore&on=v1", {}, "Use v2"),
    ("/access/groups?do=create", {"GroupName": "team"}, "group/team"),
    ("/access/roles?do=create", {"RoleName": "worker"}, "sts:AssumeRole"),
    ("/access/roles/worker?do=inline", {"PolicyName": "own"}, "Inline policy own"),
    ("/access?do=create", {"UserName": "ann", "PolicyArn": "<policy.id>"}, "look Detach", "ann"),
    ("<ann>?do=password", {"Password": "Not shown 1"}, "can sign in"),
    ("<ann>?do=key", {}, "AKIA"),
    ("<ann>?do=status&on=<row>", {"Status": "Inactive"}, "Inactive"),
    ("<ann>?do=join", {}, "team Remove"),
    (
        "/access/simulator?do=simulate&who=arn:aws:iam::000000000000:user/ann",
        {"ContextEntries": {"aws:SourceIp": "10.0.0.1"}},
        "by look implicitDeny apigateway:POST",
    ),
    ("/access/providers?do=create", {"Url": "https://id.test", "ClientIDList": "a"}, "id.test"),
]

DEFINITION = {
    "DefaultAction": {
        "Allow": {"CustomRequestHandling": {"InsertHeaders": [{"Name": "a", "Value": "b"}]}}
    },
    "VisibilityConfig": VISIBLE,
    "Rules": [
        {
            "Name": "far",
            "Priority": 1,
            "Statement": {"GeoMatchStatement": {"CountryCodes": ["AQ"]}},
            "Action": {"Block": {}},
            "VisibilityConfig": VISIBLE | {"MetricName": "far"},
        }
    ],
}
WEB_ACLS = [
    ("/web-acls/ipset?do=create", {"Name": "abusers", "Description": "Bad"}, "IPv4", "addresses"),
    ("<addresses>?do=edit", {"Addresses": "127.0.0.0/8\n10.0.0.0/8", "Description": ""}, "/8, 10."),
    (
        "/web-acls/regexpatternset?do=create",
        {"Name": "bots", "RegularExpressionList": "<img src=x>\n^curl"},
        "<img src=x>, ^curl",
        "patterns",
    ),
    ("/web-acls/rulegroup?do=create", {"Name": "shared"}, "(WCUs) 100", "group"),
    ("<group>?do=addresses", {"Name": "listed"}, "10 listed IP set abusers Block"),
    ("/web-acls?do=create", {"Name": "front"}, "No rules", "acl"),
    ("<acl>?do=json", {"Definition": json.dumps(DEFINITION)}, "GeoMatchStatement Not enforced"),
    ("<acl>?do=rate", {"Name": "flood", "Window": "60"}, "1000 requests in 60 s, by IP Block"),
    ("<acl>?do=addresses", {"Name": "listed", "Priority": "0"}, "IP set abusers Block"),
    ("<acl>?do=action&on=listed", {"Action": "Count"}, "IP set abusers Count"),
    ("<acl>?do=managed", {"Name": "sql", "Group": "SQLi"}, "SQLiRuleSet, Turnpike_1 Count"),
    ("<acl>?do=action&on=sql", {"Action": "None"}, "Turnpike_1 From the group"),
    ("<acl>", None, "but Turnpike's own patterns"),
    ("<acl>/samples", None, "No counting rule has matched"),
    ("<acl>?do=edit", {"Description": "For all"}, "For all"),
    ("<acl>?do=json", None, "InsertHeaders"),
    ("<group>?do=remove&on=listed", {}, "No rules"),
    *((f"<{it}>?do=associate", {}, "far uses GeoMatch") for it in ("prod", "default", "room")),
    ("<acl>", None, "$default Orders"),
    ("<room>?do=disassociate", {}, "No web ACL"),
    ("/web-acls", None, "far uses GeoMatchStatement"),
]

PORTALS = [
    ("/portals?do=create", {"portalContent/displayName": "Shop"}, "No products", "portal"),
    ("<portal>?do=edit", {"portalContent/description": HOSTILE}, "<img src=x"),
    ("<portal>?do=add", {"apiId": "<http.id>", "stage": "$default"}, "Orders"),
    ("<portal>?do=remove&on=<row>", {}, "No products"),
    ("<portal>?do=add", {"apiId": "<rest.id>", "stage": "prod"}, "Pet store"),
    ("<portal>?do=publish", {"description": "First"}, "PUBLISHED"),
    ("<portal>?do=disable", {}, "DISABLED"),
    ("<portal>?do=preview", {}, "?preview="),
    ("<portal>/offers?do=offer", {"planId": "<plan.id>"}, " No Withdraw"),
    ("<portal>/offers?do=withdraw&on=<plan.id>", {}, "No offers"),
    ("<portal>/offers?do=offer", {"planId": "<plan.id>", "requiresApproval": True}, "Yes Withdraw"),
    ("<portal>/customers?do=invite", {"email": "ada@example.com", "name": "Ada"}, "Send this link"),
    ("<portal>/settings?do=accounts", {"gracePeriodSeconds": "60"}, "(seconds) 60"),
    (
        "<portal>/settings?do=provider",
        {
            "provider/issuer": "https://id.test",
            "provider/clientId": "shop",
            "provider/clientSecret": "Not shown",
        },
        "Client secret Set",
    ),
    ("<portal>/settings?do=remove-provider", {}, "No provider"),
    ("<portal>/settings?do=webhook", {"webhook/url": "<backend>/events"}, "whsec_"),
    ("<portal>/settings?do=webhook", {}, "secret is unchanged"),
    ("<portal>/settings?do=webhook", {"webhook/rotateSecret": True}, "whsec_"),
    ("<portal>/settings?do=remove-webhook", {}, "No webhook"),
]

BAD_INPUT = [
    ("/apis/new?do=rest", {"name": LONG[:1000], "description": LONG[:1000]}, "<img src=x", "odd"),
    ("<odd>/resources", None, "", "top"),
    ("<top>?do=method", {"type": "MOCK", "answer": LONG}, "Mock"),
    ("<top>/GET/test?do=test", {}, "<img src=x"),
    (
        "/keys?do=create",
        {"name": LONG[:1000], "description": LONG[:1000]},
        "\\u{202e}gnp",
        "strange",
    ),
]

BUILT = FUNCTIONS + REST + STAGES + VERSION_2 + ACCOUNT + WEB_ACLS + PORTALS + BAD_INPUT

# The pages whose form `delete` takes them away, in a possible order.
DELETED = [
    "<ann>",
    "<policy>",
    "/access/groups/team",
    "/access/roles/worker",
    "/alarms/slow",
    "<link>",
    "<portal>",
    "<group>",
    "<patterns>",
    "<domain>",
    "<tls>",
    "<key>",
    "<route>",
    "<gate>",
    "<default>",
    "<pet>/GET",
    "<pet>",
    "<model>",
    "<guard>",
    "<chat>/settings",
    "<odd>/settings",
]
