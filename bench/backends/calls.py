"""One request to a gateway."""

import contextlib
import dataclasses
import http.client
import time

from pools import connect


@dataclasses.dataclass
class Result:
    method: str
    #: The target that responded with 200, if any.
    host: str | None
    started: float
    seconds: float


def send(url: str, method: str, patience: float = 60) -> Result:
    started, host = time.monotonic(), None
    connection, path = connect(url)
    connection.timeout = patience
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        connection.request(method, path, b"x" * 100 if method == "POST" else None)
        response = connection.getresponse()
        body = response.read().decode()
        host = body if response.status == 200 else None
    return Result(method, host, started, time.monotonic() - started)
