"""Compressed bodies in both directions."""

import gzip
import json
import zlib

from conftest import fetch, serve
from integrations import http, parameter
from lambda_api import proxy

LONG = b"compress me " * 20_000


def test_bodies_are_compressed_and_inflated_as_api_and_caller_want(one, backend):
    paths = {
        "/say": {"POST": (http(backend, "/say"), {})},
        "/proxy": {
            "POST": (
                {"type": "http_proxy", "httpMethod": "POST", "uri": f"http://{backend}/say"},
                {},
            )
        },
        "/echo": {
            "POST": (
                {"type": "http_proxy", "httpMethod": "POST", "uri": f"http://{backend}/echo"},
                {},
            )
        },
        "/labelled": {
            "POST": (
                {
                    "type": "http_proxy",
                    "httpMethod": "POST",
                    "uri": f"http://{backend}/echo",
                    "requestParameters": {
                        "integration.request.header.Content-Encoding": "method.request.header.Content-Encoding"
                    },
                },
                {"parameters": [parameter("header", "Content-Encoding")]},
            )
        },
    }
    url = serve(one, paths, **{"x-amazon-apigateway-minimum-compression-size": 1000})
    never = serve(one, paths)
    post = lambda url, body, **headers: fetch(url, method="POST", body=body, headers=headers)
    for path in ("/say", "/proxy"):
        for accepted, size, coding in [
            ("gzip", 1000, "gzip"),
            ("deflate;q=0.9, gzip;q=0.5", len(LONG), "deflate"),
            ("gzip", 999, None),
            ("br, gzip;q=0.5", 1000, None),
            ("*", 1000, None),
            (None, 1000, None),
            ("gzip", 0, None),
        ]:
            headers = {"Accept-Encoding": accepted} if accepted else {}
            answer = post(url(path), LONG[:size], **headers)
            assert (answer.status, answer.headers["Content-Encoding"]) == (200, coding), (
                path,
                accepted,
                size,
            )
            plain = {"gzip": gzip.decompress, "deflate": zlib.decompress, None: bytes}[coding](
                answer.body
            )
            assert plain == LONG[:size], (path, accepted, size)
        assert (
            post(never(path), LONG, **{"Accept-Encoding": "gzip"}).headers["Content-Encoding"]
            is None
        )
    # Refusals are as they are.
    assert (
        fetch(url("/none"), headers={"Accept-Encoding": "gzip"}).headers["Content-Encoding"] is None
    )
    # Requests are decompressed whatever the API does with answers.
    for served in (url, never):
        for coding, body in [
            ("gzip", gzip.compress(LONG)),
            ("gzip", gzip.compress(LONG[:1000]) + gzip.compress(LONG[1000:])),
            ("deflate", zlib.compress(LONG)),
            ("identity", LONG),
        ]:
            for path in ("/echo", "/labelled"):
                seen = post(served(path), body, **{"Content-Encoding": coding}).json()
                assert seen["body"].encode() == LONG, coding
                # What is not compressed is not called so, not even by a mapping.
                names = {name.lower() for name in seen["headers"]}
                is_labelled = coding == "identity" and path == "/labelled"
                assert ("content-encoding" in names) == is_labelled, (coding, path)
        for coding, body in [("br", b"x"), ("gzip", b"none"), ("gzip", gzip.compress(LONG)[:-5])]:
            refused = post(served("/echo"), body, **{"Content-Encoding": coding})
            assert (refused.status, refused.body) == (
                415,
                b'{"message": "Unsupported Media Type"}',
            ), coding
        # Without a body there is nothing to decompress.
        assert fetch(served("/echo"), "POST", {"Content-Encoding": "br"}).status == 200
        bomb = gzip.compress(bytes(11_000_000))
        bomb = post(served("/echo"), bomb, **{"Content-Encoding": "gzip"})
        assert (bomb.status, bomb.body) == (413, b"HTTP content length exceeded 10485760 bytes.")


def test_functions_get_compressed_bodies_as_text(calling, functions):
    functions.functions["reads"] = lambda event: {"body": json.dumps(event)}
    url = serve(
        calling[0],
        {"/": {"POST": (proxy("reads"), {})}},
        **{"x-amazon-apigateway-binary-media-types": ["image/*"]},
    )
    for kind, expected in [("text/plain", "grüße"), ("image/png", "Z3LDvMOfZQ==")]:
        headers = {"Content-Encoding": "gzip", "Content-Type": kind}
        event = fetch(url("/"), "POST", headers, gzip.compress("grüße".encode())).json()
        assert event["body"] == expected
        assert event["headers"]["Content-Encoding"] == "gzip"
