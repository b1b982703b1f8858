"""Metrics of what was deleted: they are shown for some more minutes, and then they are gone."""

import re

from conftest import fetch, nodes, serve
from functions import ECHO, call
from functions import make as make_function
from integrations import mock
from plans import ask, keyed_api, make_key, make_plan
from sockets import ME, Socket, make

KEPT = 5 * 60


def shown(node):
    """The values of the labels that say what a series is about, with the requests counted."""
    subjects, requests = set(), {}
    for series, value in node.figures().items():
        if series.startswith("turnpike_api_info"):
            continue
        labels = dict(re.findall(r'([a-z_]+)="([^"]*)"', series))
        about = [labels.get(name) for name in ("api", "plan", "function")]
        subjects.update(subject for subject in about if subject)
        if series.startswith("turnpike_requests_total") and labels["status"] == "2xx":
            requests[labels["api"], labels["resource"]] = int(value)
    return subjects, requests


def test_what_is_deleted_goes_from_the_metrics_and_what_is_there_goes_on(tmp_path, clocks):
    place = clocks.place(1)
    place["environment"]["TURNPIKE_FUNCTIONS"] = "on"
    with nodes(tmp_path, 1, lambda _: place) as (node,):
        client, functions = node.client(), node.client("lambda")
        kept = serve(node, {path: {"GET": (mock(), {})} for path in ("/stays", "/goes")})
        keyed, keyed_url = keyed_api(node)
        plan = make_plan(client, keyed)
        _, value = make_key(client, plan)
        socket = make(node, {"me": ME})
        with Socket(node, socket) as connected:
            assert connected.id
        make_function(functions, "echo", ECHO)
        assert call(functions, "echo", {"a": 1}).json() == {"a": 1}
        urls = [kept("/stays"), kept("/goes")]
        assert [fetch(url).status for url in urls] == [200, 200]
        assert ask(keyed_url("/pets"), value).status == 200
        api = urls[0].split("/")[-3]
        counted = {(api, "/stays"): 1, (api, "/goes"): 1, (keyed, "/pets"): 1}
        everything = ({api, keyed, plan, socket, "echo"}, counted)
        assert shown(node) == everything

        goes = next(
            resource["id"]
            for resource in client.get_resources(restApiId=api)["items"]
            if resource["path"] == "/goes"
        )
        client.delete_resource(restApiId=api, resourceId=goes)
        client.create_deployment(restApiId=api, stageName="prod")
        change = {"op": "remove", "path": "/apiStages", "value": f"{keyed}:prod"}
        client.update_usage_plan(usagePlanId=plan, patchOperations=[change])
        client.delete_usage_plan(usagePlanId=plan)
        client.delete_rest_api(restApiId=keyed)
        node.client("apigatewayv2").delete_api(ApiId=socket)
        functions.delete_function(FunctionName="echo")
        assert shown(node) == everything, "the last counts are still there"
        clocks.set(1, KEPT - 60)
        assert shown(node) == everything
        clocks.set(1, KEPT + 60)
        assert shown(node) == everything, "they are collected once more"
        assert shown(node) == ({api}, {(api, "/stays"): 1})
        assert fetch(urls[0]).status == 200
        assert shown(node) == ({api}, {(api, "/stays"): 2})
