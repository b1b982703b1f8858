"""--backend-max-requests also holds for requests that a worker reads in one turn."""

import http.client
import signal
from collections import Counter
from urllib.parse import urlsplit

import pytest

from conftest import WORKERS, nodes, serve


# The limit is exact with one worker. Several workers can take the last place at the same time.
@pytest.mark.parametrize("workers", [1, WORKERS])
@pytest.mark.parametrize("method", ["GET", "POST"])
def test_a_burst_stays_within_the_limit(tmp_path, backend, method, workers):
    place = {"environment": {"TURNPIKE_BACKEND_MAX_REQUESTS": "5"}, "workers": workers}
    with nodes(tmp_path, 1, lambda _: place) as (node,):
        integration = {"type": "http_proxy", "httpMethod": method, "uri": f"http://{backend}/wait"}
        url = urlsplit(serve(node, {"/wait": {method: (integration, {})}})("/wait"))
        connections = [http.client.HTTPConnection(url.netloc, timeout=30) for _ in range(20)]
        node.process.send_signal(signal.SIGSTOP)
        for connection in connections:
            connection.request(method, url.path)
        node.process.send_signal(signal.SIGCONT)
        statuses = Counter(connection.getresponse().status for connection in connections)
        assert statuses in [{200: 5 + extra, 503: 15 - extra} for extra in range(workers)]
