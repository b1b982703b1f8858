"""A service whose OpenAPI document is imported repeatedly."""

import json
import uuid

from conftest import fetch, replace

ORIGIN = "https://app.example.com"
PREFLIGHT = {"Origin": ORIGIN, "Access-Control-Request-Method": "POST"}


def operation(**more):
    return {"responses": {"200": {"description": "ok"}}, **more}


class Service:
    """`document` can be changed between imports. The stage is `live`."""

    def __init__(self, node, backend, directory, kind):
        self.node, self.kind, self.name = node, kind, f"shop-{uuid.uuid4().hex[:8]}"
        self.backend, self.file = f"http://{backend}", directory / f"{self.name}.json"
        self.client = node.client("apigateway" if kind == "rest" else "apigatewayv2")
        self.paths = {"/orders": {"get": operation(), "post": operation()}}
        info = {"title": self.name, "version": "1"}
        self.document = {"openapi": "3.0.1", "info": info, "paths": self.paths}

    def run(self, *words, stage="live", backend=None):
        self.file.write_text(json.dumps(self.document))
        words += ("--type", self.kind, "--stage", stage, "--backend", backend or self.backend)
        return self.node.command("import", self.file, *words)

    def imports(self, *words, **more):
        done = self.run(*words, "--yes", "--output", "json", **more)
        assert done.returncode == 0, done.stderr
        result, self.printed = json.loads(done.stdout), done.stderr
        if "url" in result:
            self.id = result["api"]["id" if self.kind == "rest" else "apiId"]
            self.url = result["url"]
        return result

    def get(self, path="/orders", method="GET", headers=None, body=None):
        return fetch(self.url + path, method, headers, body)

    def call(self, name, /, **members):
        place = {"restApiId" if self.kind == "rest" else "ApiId": self.id}
        return getattr(self.client, name)(**place, **members)

    def place(self, verb="GET", path="/orders"):
        """The members that identify a method, or the route."""
        if self.kind == "rest":
            (found,) = (it for it in self.call("get_resources")["items"] if it["path"] == path)
            return {"resourceId": found["id"], "httpMethod": verb}
        routes = self.call("get_routes")["Items"]
        return next(it for it in routes if it["RouteKey"] == f"{verb} {path}")

    def require_signatures(self, verb):
        if self.kind == "rest":
            patch = replace("/authorizationType", "AWS_IAM")
            self.call("update_method", **self.place(verb), patchOperations=patch)
        else:
            route = self.place(verb)["RouteId"]
            self.call("update_route", RouteId=route, AuthorizationType="AWS_IAM")

    def set_header(self, verb, name, value):
        if self.kind == "rest":
            path = f"/requestParameters/integration.request.header.{name}"
            patch = [{"op": "add", "path": path, "value": f"'{value}'"}]
            self.call("update_integration", **self.place(verb), patchOperations=patch)
        else:
            target = self.place(verb)["Target"].split("/")[1]
            mapping = {f"overwrite:header.{name}": value}
            self.call("update_integration", IntegrationId=target, RequestParameters=mapping)

    def arn(self, below=""):
        root = "restapis" if self.kind == "rest" else "apis"
        return f"arn:aws:apigateway:us-east-1::/{root}/{self.id}{below}"

    def tag(self, below, tags):
        """Returns the warnings of the response."""
        response = self.node.client("apigatewayv2").tag_resource(
            ResourceArn=self.arn(below), Tags=tags
        )
        return response["ResponseMetadata"]["HTTPHeaders"].get("x-turnpike-warning", "")

    def standing(self):
        done = self.node.command("canary", "status", self.id, "live", "--output", "json")
        return json.loads(done.stdout)
