"""The ways to create a REST API from a definition of `api_definitions`."""

import json
import posixpath

from api_definitions import MODEL
from doors import STAGE, Doors, logical, named, warning_of, without
from stacks import Stack, ref, resource

EXTENSION = "x-amazon-apigateway-"
MODELS = "https://apigateway.amazonaws.com/restapis/{}/models/"


def schema_text(schema: dict, prefix: str) -> str:
    return json.dumps(schema).replace(MODEL, prefix)


def paths(definition: dict) -> list[str]:
    """The paths of all resources except the root, parents first."""
    found = set()
    for key in definition["methods"]:
        path = key.split(" ", 1)[1]
        while path != "/":
            found.add(path)
            path = posixpath.dirname(path)
    return sorted(found)


def operations(members: dict) -> list[dict]:
    """The patch that sets these members."""
    text = lambda value: value if isinstance(value, str) else json.dumps(value)
    escaped = lambda name: name.replace("~", "~0").replace("/", "~1")
    patch = []
    for name, value in members.items():
        if name in ("binaryMediaTypes", "cacheKeyParameters"):
            patch += [{"op": "add", "path": f"/{name}/{escaped(it)}"} for it in value]
        elif isinstance(value, list):
            patch += [{"op": "add", "path": f"/{name}", "value": it} for it in value]
        elif isinstance(value, dict):
            op = "replace" if name == "tlsConfig" else "add"
            patch += [
                {"op": op, "path": f"/{name}/{escaped(key)}", "value": text(it)}
                for key, it in value.items()
            ]
        else:
            patch.append({"op": "replace", "path": f"/{name}", "value": text(value)})
    return patch


def document(definition: dict) -> dict:
    """The definition in OpenAPI 3."""
    schema = lambda name: {"schema": {"$ref": f"#/components/schemas/{name}"}}
    content = lambda models: {kind: schema(name) for kind, name in models.items()}
    header = lambda name: {"type": "apiKey", "in": "header", "name": name}
    schemes = {
        "key": header("x-api-key"),
        "signed": header("Authorization") | {f"{EXTENSION}authtype": "awsSigv4"},
    }
    for name, authorizer in definition["authorizers"].items():
        scheme, extension = header("Unused"), without(authorizer, "authType")
        if authorizer["type"] != "REQUEST":
            scheme = header(extension.pop("identitySource").removeprefix("method.request.header."))
        if "authType" in authorizer:
            scheme[f"{EXTENSION}authtype"] = authorizer["authType"]
        schemes[name] = scheme | {f"{EXTENSION}authorizer": extension}
    items = {}
    for key, method in definition["methods"].items():
        security = [{"key": []}] if method.get("apiKeyRequired") else []
        if method["authorizationType"] != "NONE":
            scopes = method.get("authorizationScopes", [])
            security.append({method.get("authorizerId", "signed"): scopes})
        parameters = []
        for name, required in method.get("requestParameters", {}).items():
            place, name = name.split(".", 3)[2:]
            place = place.replace("querystring", "query")
            parameters.append({"in": place, "name": name, "required": required})
        responses = {
            status: {
                "headers": {
                    name.split(".", 3)[3]: {} for name in response.get("responseParameters", {})
                },
                "content": content(response.get("responseModels", {})),
            }
            for status, response in method["responses"].items()
        }
        selected = {
            response.get("selectionPattern") or "default": without(response, "selectionPattern")
            | {"statusCode": status}
            for status, response in method["to"]["responses"].items()
        }
        verb, path = key.split(" ", 1)
        verb = f"{EXTENSION}any-method" if verb == "ANY" else verb.lower()
        items.setdefault(path, {})[verb] = present(
            {
                "operationId": method.get("operationName"),
                "security": security,
                "parameters": parameters,
                "requestBody": {"content": content(method.get("requestModels", {}))},
                "responses": responses,
                f"{EXTENSION}request-validator": method.get("requestValidatorId"),
                f"{EXTENSION}integration": method["to"] | {"responses": selected},
            }
        )
    api = definition["api"]
    info = {"title": api["name"], "version": api["version"], "description": api.get("description")}
    schemas = json.loads(schema_text(definition["models"], "#/components/schemas/"))
    settings = {
        "api-key-source": api.get("apiKeySource"),
        "binary-media-types": api.get("binaryMediaTypes"),
        "minimum-compression-size": api.get("minimumCompressionSize"),
        "policy": json.loads(api.get("policy", "null")),
        "request-validators": definition["validators"],
        "gateway-responses": definition["gateway"],
        "documentation": {"documentationParts": definition["parts"]},
    }
    return {
        "openapi": "3.0.1",
        "info": present(info),
        "paths": items,
        "components": {"schemas": schemas, "securitySchemes": schemes},
    } | {EXTENSION + name: value for name, value in present(settings).items()}


def present(members: dict) -> dict:
    return {name: value for name, value in members.items() if value is not None}


def properties(members: dict) -> dict:
    """Members of a call as properties of a template."""
    return {name[0].upper() + name[1:]: value for name, value in members.items()}


class RestDoors(Doors):
    service = "apigateway"
    names = ("calls", "patches", "imported", "reimported", "stack", "stack_update", "stack_body")

    def calls(self, definition: dict, _: dict) -> str:
        def put(operation: str, __: str, place: dict, members: dict, ___: dict) -> dict:
            if "httpMethod" in members:
                verb = {"integrationHttpMethod": members["httpMethod"]}
                members = without(members, "httpMethod") | verb
            return getattr(self.client, operation)(**place, **members)

        return self.assemble(definition, put)

    def patches(self, definition: dict, _: dict) -> str:
        """Creates each resource with what it requires, and patches in everything else."""

        def put(operation: str, key: str, place: dict, members: dict, least: dict) -> dict:
            made = getattr(self.client, operation)(**place, **least)
            if key:
                place = place | {key: made["name" if key == "modelName" else "id"]}
            fixed = ("version", "type", "contentType", "location")
            fixed += ("name",) if key == "modelName" else ()
            update = getattr(self.client, "update_" + operation.partition("_")[2])
            update(**place, patchOperations=operations(without(members, *fixed)))
            return made

        return self.assemble(definition, put)

    def assemble(self, definition: dict, put) -> str:
        """`put` gets the operation, the name of the new ID, the place, all members, and the fewest
        valid ones."""
        api = definition["api"]
        made = put(
            "create_rest_api", "restApiId", {}, api, {"name": "a", "version": api["version"]}
        )
        place, ids = {"restApiId": made["id"]}, {"/": made["rootResourceId"]}
        for name, schema in definition["models"].items():
            model = {"name": name, "contentType": "application/json", "schema": '{"title": "a"}'}
            text = schema_text(schema, MODELS.format(made["id"]))
            put("create_model", "modelName", place, model | {"schema": text}, model)
        for name, members in definition["validators"].items():
            members = members | {"name": name}
            ids[name] = put("create_request_validator", "requestValidatorId", place, members, {})[
                "id"
            ]
        for name, members in definition["authorizers"].items():
            least = {
                "name": "unnamed",
                "type": members["type"],
                "identitySource": "method.request.header.A",
            }
            if "providerARNs" in members:
                least["providerARNs"] = members["providerARNs"][:1]
            else:
                least["authorizerUri"] = "arn:aws:apigateway:us-east-1:lambda:path/a/invocations"
            members = members | {"name": name}
            ids[name] = put("create_authorizer", "authorizerId", place, members, least)["id"]
        for kind, members in definition["gateway"].items():
            # A patch adds to the default template, and the other doors replace it.
            least = {"responseTemplates": dict.fromkeys(members.get("responseTemplates", {}), "a")}
            put("put_gateway_response", "", place | {"responseType": kind}, members, least)
        for part in definition["parts"]:
            members = part | {"properties": json.dumps(part["properties"])}
            least = part | {"properties": "{}"}
            put("create_documentation_part", "documentationPartId", place, members, least)
        for path in paths(definition):
            parent, part = posixpath.split(path)
            within = {"parentId": ids[parent], "pathPart": part}
            ids[path] = self.client.create_resource(**place, **within)["id"]
        for key, method in definition["methods"].items():
            verb, path = key.split(" ", 1)
            at = place | {"resourceId": ids[path], "httpMethod": verb}
            members = without(method, "responses", "to")
            for name in members.keys() & {"authorizerId", "requestValidatorId"}:
                members[name] = ids.get(members[name], members[name])
            put("put_method", "", at, members, {"authorizationType": "NONE"})
            for status, members in method["responses"].items():
                put("put_method_response", "", at | {"statusCode": status}, members, {})
            least = {"type": method["to"]["type"]}
            if least["type"] != "MOCK":
                function = "arn:aws:apigateway:us-east-1:lambda:path/a/functions/a/invocations"
                uri = (
                    function
                    if least["type"].startswith("AWS")
                    else "http://${stageVariables.host}/"
                )
                least |= {"integrationHttpMethod": "PUT", "uri": uri}
            put("put_integration", "", at, without(method["to"], "responses"), least)
            for status, members in method["to"]["responses"].items():
                least = {"selectionPattern": "a"} if "selectionPattern" in members else {}
                put("put_integration_response", "", at | {"statusCode": status}, members, least)
        return made["id"]

    def imported(self, definition: dict, _: dict) -> str:
        body = json.dumps(document(definition))
        return self.client.import_rest_api(body=body, failOnWarnings=True)["id"]

    def reimported(self, definition: dict, earlier: dict) -> str:
        api, body = self.imported(earlier, {}), json.dumps(document(definition))
        self.client.put_rest_api(restApiId=api, mode="overwrite", body=body, failOnWarnings=True)
        return api

    def stack_body(self, definition: dict, _: dict) -> str:
        api = resource("ApiGateway::RestApi", Body=document(definition), FailOnWarnings=True)
        return self.run(Stack(self.node), "create_stack", {"Api": api})

    def template(self, definition: dict) -> dict:
        part = lambda kind, members, **more: resource(
            f"ApiGateway::{kind}", RestApiId=ref("Api"), **properties(members), **more
        )
        api = properties(definition["api"])
        if "ApiKeySource" in api:
            api["ApiKeySourceType"] = api.pop("ApiKeySource")
        made = {"Api": resource("ApiGateway::RestApi", **api)}
        models = []
        for name, schema in definition["models"].items():
            text = {"Fn::Sub": schema_text(schema, "@@").replace("${", "${!")}
            text["Fn::Sub"] = text["Fn::Sub"].replace("@@", MODELS.format("${Api}"))
            model = part("Model", {"name": name, "schema": text}) | {"DependsOn": list(models)}
            models.append(logical("Model", name))
            made[models[-1]] = model
        for kind, section in (("RequestValidator", "validators"), ("Authorizer", "authorizers")):
            for name, members in definition[section].items():
                made[logical("Named", name)] = part(kind, members, Name=name)
        for kind, members in definition["gateway"].items():
            made[logical("Gateway", kind)] = part("GatewayResponse", members, ResponseType=kind)
        for it in definition["parts"]:
            members = {
                "location": properties(it["location"]),
                "properties": json.dumps(it["properties"]),
            }
            made[logical("Part", it["location"]["type"])] = part("DocumentationPart", members)
        at = lambda path: ref("Api.RootResourceId" if path == "/" else logical("Path", path))
        for path in paths(definition):
            parent, last = posixpath.split(path)
            made[logical("Path", path)] = part("Resource", {"pathPart": last}, ParentId=at(parent))
        listed = lambda responses: [
            properties(members) | {"StatusCode": status} for status, members in responses.items()
        ]
        for key, method in definition["methods"].items():
            verb, path = key.split(" ", 1)
            members = without(method, "responses", "to")
            for name in members.keys() & {"authorizerId", "requestValidatorId"}:
                members[name] = ref(logical("Named", members[name]))
            integration = properties(without(method["to"], "responses", "httpMethod", "tlsConfig"))
            integration["IntegrationResponses"] = listed(method["to"]["responses"])
            integration["IntegrationHttpMethod"] = method["to"].get("httpMethod")
            made[logical("Method", key)] = part(
                "Method",
                members,
                HttpMethod=verb,
                ResourceId=at(path),
                MethodResponses=listed(method["responses"]),
                Integration=present(integration),
            ) | {"DependsOn": models}
        return made

    def deploy(self, api: str) -> str | None:
        """Returns the deployment's warning."""
        stage = {"stageName": STAGE, "variables": self.variables}
        return warning_of(self.client.create_deployment(restApiId=api, **stage))

    def stored(self, api: str) -> dict:
        items = lambda kind, **more: getattr(self.client, f"get_{kind}")(
            restApiId=api, limit=500, **more
        )["items"]
        resources = items("resources", embed=["methods"])
        of_methods = items("authorizers") + items("request_validators")
        names = {api: "api"} | {it["id"]: it["name"] for it in of_methods}
        names |= {it["id"]: it["path"] for it in resources}
        settings = without(self.client.get_rest_api(restApiId=api), "createdDate", "tags")
        found = {
            "api": settings,
            "resources": {it["path"]: it for it in resources},
            "named": {it["name"]: it for it in of_methods},
            # Only CreateRestApi adds the models Empty and Error.
            "models": {
                it["name"]: without(it, "id") | {"schema": json.loads(it["schema"])}
                for it in items("models")
                if it["name"] not in ("Empty", "Error")
            },
            "gateway": {it["responseType"]: it for it in items("gateway_responses")},
            # An import also documents the API with its description.
            "parts": {
                json.dumps(it["location"], sort_keys=True): json.loads(it["properties"])
                for it in items("documentation_parts")
                if it["location"]["type"] != "API"
            },
        }
        return named(found, names)

    def export(self, api: str) -> dict:
        asked = {"exportType": "oas30", "parameters": {"extensions": "apigateway"}}
        found = json.load(self.client.get_export(restApiId=api, stageName=STAGE, **asked)["body"])
        for name in ("Empty", "Error"):
            found.get("components", {}).get("schemas", {}).pop(name, None)
        return without(found, "servers")

    def import_export(self, exported: dict) -> str:
        return self.client.import_rest_api(body=json.dumps(exported), failOnWarnings=True)["id"]

    def served(self, api: str, definition: dict) -> dict:
        return self.requests(api, list(definition["methods"]))
