"""Sends a custom resource's response. Callers name the arguments, so they have AWS's names."""

from __future__ import annotations

import json
import urllib.request
from typing import Any

SUCCESS = "SUCCESS"
FAILED = "FAILED"
TIMEOUT_SECONDS = 30


def send(
    event: dict,
    context: Any,
    responseStatus: str,
    responseData: dict | None,
    physicalResourceId: str | None = None,
    noEcho: bool = False,
    reason: str | None = None,
) -> None:
    """Logs neither the URL nor the data: both may be secret."""
    response = {name: event[name] for name in ("StackId", "RequestId", "LogicalResourceId")}
    response.update(
        Status=responseStatus,
        Reason=reason or f"See the log stream {context.log_stream_name}",
        PhysicalResourceId=physicalResourceId or context.log_stream_name,
        NoEcho=noEcho,
        Data=responseData,
    )
    body = json.dumps(response).encode()
    request = urllib.request.Request(event["ResponseURL"], body, method="PUT")
    without_proxy = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    without_proxy.open(request, timeout=TIMEOUT_SECONDS).close()
