"""As much of Kubernetes' API as Helm asks when it renders manifests for a certain cluster."""

import collections
import contextlib
import functools
import http.server
import json
import threading

from charts import render

# What has Helm ask the API whose address follows.
ASKING = ("--dry-run=server", "--disable-openapi-validation", "--kube-apiserver")

# How Helm recognizes what belongs to the release.
OWNED = {
    "labels": {"app.kubernetes.io/managed-by": "Helm"},
    "annotations": {
        "meta.helm.sh/release-name": "turnpike",
        "meta.helm.sh/release-namespace": "gateways",
    },
}


def discovery(manifests):
    """What the API says of the kinds that there are, by paths."""
    groups = collections.defaultdict(dict)
    for manifest in manifests:
        kind = manifest["kind"]
        groups[manifest["apiVersion"]][kind] = {
            "name": f"{kind.lower()}s",
            "kind": kind,
            "namespaced": True,
            "verbs": ["get"],
        }
    said = {"/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"}}
    said["/api"] = {"kind": "APIVersions", "versions": ["v1"]}
    said["/apis"] = {"kind": "APIGroupList", "apiVersion": "v1", "groups": []}
    for version, kinds in groups.items():
        path = f"/apis/{version}" if "/" in version else f"/api/{version}"
        resources = list(kinds.values())
        said[path] = {"kind": "APIResourceList", "groupVersion": version, "resources": resources}
        if "/" in version:
            one = {"groupVersion": version, "version": version.partition("/")[2]}
            group = {"name": version.partition("/")[0], "versions": [one], "preferredVersion": one}
            said["/apis"]["groups"].append(group)
    return said


def render_for(existing, **options):
    """The manifests that Helm makes for a cluster that has these objects."""
    with kubernetes_api(every_kind(), existing) as address:
        return render(*ASKING, address, **options)


@functools.cache
def every_kind():
    learners = {"enabled": True, "kind": "Deployment"}
    return render(values={"learners": learners, "backup": {"schedule": "@daily", "claim": "a"}})


@contextlib.contextmanager
def kubernetes_api(manifests, existing):
    """The address of an API that knows these manifests' kinds. `existing` are the objects that
    it has: kind and name of each, and what else it has."""
    said = discovery(manifests)

    class Api(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            path = self.path.partition("?")[0]
            found = said.get(path)
            for kind, name, *more in existing:
                if path.endswith(f"/{kind.lower()}s/{name}"):
                    found = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, **OWNED}}
                    found |= dict(*more)
            missing = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 404}
            text = json.dumps(found or missing | {"reason": "NotFound"}).encode()
            self.send_response(200 if found else 404)
            self.send_header("Content-Type", "application/json")
            self.send_header("Content-Length", str(len(text)))
            self.end_headers()
            self.wfile.write(text)

        def log_message(self, *_):
            pass

    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Api)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    try:
        yield f"http://127.0.0.1:{server.server_address[1]}"
    finally:
        server.shutdown()
