"""A stand-in for Cloud Control, which moto lacks. A resource of any type is known by its `Name`,
which can't be updated, and gets an `Arn`."""

import http.server
import json
import threading

from conftest import Echo


class CloudControl(http.server.ThreadingHTTPServer):
    """With `loses_answer` the next call is carried out, and answered with an error."""

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.resources: dict[str, dict] = {}
        self.requests: dict[str, dict] = {}
        self.loses_answer = False
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def perform(self, action: str, call: dict) -> dict:
        if action == "GetResourceRequestStatus":
            return {"ProgressEvent": self.requests[call["RequestToken"]]}
        if action == "GetResource":
            if not (found := self.resources.get(call["Identifier"])):
                return {"__type": "ResourceNotFoundException"}
            return {"ResourceDescription": {"Properties": json.dumps(found, sort_keys=True)}}
        if '"/Name"' in call.get("PatchDocument", ""):
            return {"__type": "NotUpdatableException"}
        if (token := call["ClientToken"]) not in self.requests:
            name = call.get("Identifier") or json.loads(call["DesiredState"])["Name"]
            error = self.change(action, name, call)
            status = "FAILED" if error else "SUCCESS"
            self.requests[token] = {
                "Identifier": name,
                "OperationStatus": status,
                "ErrorCode": error,
            }
        return {"ProgressEvent": {"OperationStatus": "IN_PROGRESS", "RequestToken": token}}

    def change(self, action: str, name: str, call: dict) -> str | None:
        """Returns the code of an error."""
        if action == "CreateResource":
            if name in self.resources:
                return "AlreadyExists"
            self.resources[name] = json.loads(call["DesiredState"]) | {"Arn": f"arn:{name}"}
        elif name not in self.resources:
            return "NotFound"
        elif action == "DeleteResource":
            del self.resources[name]
        for operation in json.loads(call.get("PatchDocument", "[]")):
            if operation["op"] == "remove":
                del self.resources[name][operation["path"][1:]]
            else:
                self.resources[name][operation["path"][1:]] = operation["value"]
        return None


class Handler(Echo):
    server: CloudControl

    def do_POST(self) -> None:
        assert "/cloudcontrolapi/aws4_request" in self.headers["Authorization"]
        call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        answer = self.server.perform(self.headers["X-Amz-Target"].split(".")[1], call)
        is_lost, self.server.loses_answer = self.server.loses_answer, False
        body = b"" if is_lost else json.dumps(answer).encode()
        self.send_response(500 if is_lost else 400 if "__type" in answer else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
