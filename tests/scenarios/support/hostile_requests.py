"""Malformed and ambiguous HTTP requests, and the expected result of each."""


def passing(backend, verb="ANY", **words):
    """A resource that passes everything below a stage on to the same path of a backend."""
    return {
        "type": "http_proxy",
        "httpMethod": verb,
        "uri": f"http://{backend}/{{proxy}}",
        "requestParameters": {"integration.request.path.proxy": "method.request.path.proxy"},
        **words,
    }


ANY = {
    "parameters": [{"name": "proxy", "in": "path", "required": True, "schema": {"type": "string"}}]
}


def request(line="GET {at}/x HTTP/1.1", *fields, body="", host="Host: h"):
    """A request with a host, as text; `{at}` is where a stage is."""
    fields = ([host] if host else []) + list(fields)
    return "".join(part + "\r\n" for part in [line, *fields]) + "\r\n" + body


def post(*fields, body="", **words):
    return request("POST {at}/x HTTP/1.1", *fields, body=body, **words)


def chunked(body, **words):
    return post("Transfer-Encoding: chunked", body=body, **words)


def get(target, **words):
    return request(f"GET {target} HTTP/1.1", **words)


# A second request that nobody sent: it must never be one.
SMUGGLED = "GET /smuggled HTTP/1.1\r\nHost: h\r\n\r\n"
GET, POST, ALSO = (
    ("GET /x HTTP/1.1", b""),
    ("POST /x HTTP/1.1", b"abcd"),
    ("GET /also HTTP/1.1", b""),
)
also = get("{at}/also")


# What is sent, by name, and what becomes of it: the statuses of a refusal (None: the connection may
# end without one), or what a backend is asked, in order.
CASES = {
    # Two ends of one body, or none (RFC 9112, 6.3).
    "length, then chunked": (
        post("Content-Length: 4", "Transfer-Encoding: chunked", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "chunked, then length": (
        post("Transfer-Encoding: chunked", "Content-Length: 4", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "equal lengths": (post("Content-Length: 4", "Content-Length: 4", body="abcd"), {400}),
    "different lengths": (
        post("Content-Length: 4", "Content-Length: 5", body="abcd" + SMUGGLED),
        {400},
    ),
    "length with a sign": (post("Content-Length: +4", body="abcd"), {400}),
    "negative length": (post("Content-Length: -4", body="abcd"), {400}),
    "length with spaces around": (post("Content-Length:   4  ", body="abcd"), [POST]),
    "length with a space inside": (post("Content-Length: 4 4", body="abcd"), {400}),
    "list of lengths": (post("Content-Length: 4,4", body="abcd"), {400}),
    "hexadecimal length": (post("Content-Length: 0x4", body="abcd"), {400}),
    "length with a fraction": (post("Content-Length: 4.0", body="abcd"), {400}),
    "empty length": (post("Content-Length:", body="abcd"), {400}),
    "length in other digits": (post("Content-Length: ٤", body="abcd"), {400}),
    "huge length": (post("Content-Length: 9999999999999"), {413}),
    "length beyond 64 bits": (post("Content-Length: 18446744073709551620", body="abcd"), {400}),
    "length with zeros before it": (post("Content-Length: 0004", body="abcd"), [POST]),
    "longer body than its length": (post("Content-Length: 4", body="abcd" + also), [POST, ALSO]),
    "chunked, identity": (
        post("Transfer-Encoding: chunked, identity", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "identity": (post("Transfer-Encoding: identity", body=SMUGGLED), {400}),
    "identity, chunked": (
        post("Transfer-Encoding: identity, chunked", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "gzip, chunked": (post("Transfer-Encoding: gzip, chunked", body="0\r\n\r\n"), {400}),
    "xchunked": (post("Transfer-Encoding: xchunked", body="0\r\n\r\n" + SMUGGLED), {400}),
    "quoted chunked": (post('Transfer-Encoding: "chunked"', body="0\r\n\r\n" + SMUGGLED), {400}),
    "chunked behind a vertical tab": (
        post("Transfer-Encoding: \x0bchunked", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "chunked twice": (
        post(
            "Transfer-Encoding: chunked", "Transfer-Encoding: chunked", body="0\r\n\r\n" + SMUGGLED
        ),
        {400},
    ),
    "chunked twice in one field": (
        post("Transfer-Encoding: chunked, chunked", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "chunked, then identity": (
        post("Transfer-Encoding: chunked", "Transfer-Encoding: identity", body="0\r\n\r\n"),
        {400},
    ),
    "empty encoding": (post("Transfer-Encoding:", body="0\r\n\r\n" + SMUGGLED), {400}),
    "Chunked": (post("Transfer-Encoding: Chunked", body="4\r\nabcd\r\n0\r\n\r\n"), [POST]),
    "chunked behind a tab": (
        post("Transfer-Encoding:\tchunked", body="4\r\nabcd\r\n0\r\n\r\n"),
        {400},
    ),
    "length behind a tab": (post("Content-Length:\t4", body="abcd"), {400}),
    "chunked in HTTP/1.0": (
        request("POST {at}/x HTTP/1.0", "Transfer-Encoding: chunked", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "length and an upgrade": (
        post(
            "Connection: upgrade", "Upgrade: websocket", "Content-Length: 4", body="abcd" + SMUGGLED
        ),
        {400},
    ),
    "an upgrade and more": (
        request("GET {at}/x HTTP/1.1", "Connection: upgrade", "Upgrade: websocket", body=SMUGGLED),
        [GET],
    ),
    "an upgrade of a post": (
        post("Connection: upgrade", "Upgrade: x", "Content-Length: 4", body="abcd" + SMUGGLED),
        [POST],
    ),
    "a body of a GET": (
        request("GET {at}/x HTTP/1.1", "Content-Length: 4", body="abcd" + also),
        [("GET /x HTTP/1.1", b"abcd"), ALSO],
    ),
    # Chunks (RFC 9112, 7.1).
    "negative chunk": (chunked("-1\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk with 0x": (chunked("0x4\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk with a sign": (chunked("+4\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk with an underscore": (chunked("0_4\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk without a size": (chunked("\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk with a space before its size": (chunked(" 4\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk beyond 64 bits": (chunked("10000000000000004\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk with endless zeros": (chunked("0" * 5000 + "4\r\nabcd\r\n0\r\n\r\n"), {400}),
    "huge chunk": (chunked("fffffffffffffff\r\n" + "x" * 200_000), {400}),
    "chunk without CRLF": (chunked("4\r\nabcd0\r\n\r\n"), {400}),
    "chunk longer than it says": (chunked("4\r\nabcdef\r\n0\r\n\r\n"), {400}),
    "chunk with bare LF": (chunked("4\nabcd\n0\n\n"), {400}),
    "chunk's data with bare LF": (chunked("4\r\nabcd\n0\r\n\r\n"), {400}),
    "chunk's size with bare CR": (chunked("4\rabcd\r\n0\r\n\r\n"), {400}),
    "good chunk, then a bad one": (chunked("4\r\nabcd\r\nzz\r\n" + SMUGGLED), {400}),
    "chunk with an extension": (chunked('4;a="b"\r\nabcd\r\n0\r\n\r\n'), [POST]),
    "chunk with a space behind its size": (chunked("4 \r\nabcd\r\n0\r\n\r\n"), [POST]),
    "chunk with LF in its extension": (chunked("4;a\nb\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk with NUL in its extension": (chunked("4;a\0b\r\nabcd\r\n0\r\n\r\n"), {400}),
    "chunk with a long extension": (chunked("4;" + "a" * 20_000 + "\r\nabcd\r\n0\r\n\r\n"), {400}),
    "many long extensions": (
        chunked("".join("1;" + "a" * 1000 + "\r\na\r\n" for _ in range(50)) + "0\r\n\r\n"),
        {400},
    ),
    "trailer": (chunked("4\r\nabcd\r\n0\r\nX-Trailer: x\r\n\r\n" + also), [POST, ALSO]),
    "trailer that sets a length": (
        chunked("4\r\nabcd\r\n0\r\nContent-Length: 50\r\n\r\n" + also),
        [POST, ALSO],
    ),
    "long trailer": (chunked("4\r\nabcd\r\n0\r\nX: " + "x" * 20_000 + "\r\n\r\n"), {400}),
    "many trailers": (chunked("4\r\nabcd\r\n0\r\n" + "X: y\r\n" * 5000 + "\r\n"), {400}),
    "trailer with bare LF": (chunked("4\r\nabcd\r\n0\r\nX: y\n\r\n"), {400}),
    "trailer that is none": (chunked("4\r\nabcd\r\n0\r\nGET / HTTP/1.1\r\n\r\n"), {400}),
    "end with bare LF": (chunked("4\r\nabcd\r\n0\r\n\n" + SMUGGLED), {400}),
    # Lines and fields (RFC 9112, 2.2 and 5).
    "folded field": (request("GET {at}/x HTTP/1.1", "X: a", " b"), {400}),
    "folded encoding": (post("Transfer-Encoding:", " chunked", body="0\r\n\r\n" + SMUGGLED), {400}),
    "first field folded": ("GET {at}/x HTTP/1.1\r\n X: a\r\nHost: h\r\n\r\n", {400}),
    "space before a colon": (post("Content-Length : 4", body="abcd"), {400}),
    "tab before a colon": (
        post("Transfer-Encoding\t: chunked", body="0\r\n\r\n" + SMUGGLED),
        {400},
    ),
    "space inside a name": (request("GET {at}/x HTTP/1.1", "X Y: a"), {400}),
    "field without a colon": (request("GET {at}/x HTTP/1.1", "nonsense"), {400}),
    "field without a name": (request("GET {at}/x HTTP/1.1", ": a"), {400}),
    "NUL in a name": (request("GET {at}/x HTTP/1.1", "X\0Y: a"), {400}),
    "NUL in a value": (request("GET {at}/x HTTP/1.1", "X: a\0b"), {400}),
    "control character in a name": (request("GET {at}/x HTTP/1.1", "X\x01Y: a"), {400}),
    "control character in a value": (request("GET {at}/x HTTP/1.1", "X: a\x01b"), {400}),
    "DEL in a value": (request("GET {at}/x HTTP/1.1", "X: a\x7fb"), {400}),
    "bracket in a name": (request("GET {at}/x HTTP/1.1", "X(Y): a"), {400}),
    "letter beyond ASCII in a name": (request("GET {at}/x HTTP/1.1", "Xé: a"), {400}),
    "bare LF behind the request line": ("GET {at}/x HTTP/1.1\nHost: h\r\n\r\n", {400}),
    "bare LF behind a field": ("GET {at}/x HTTP/1.1\r\nHost: h\nX: y\r\n\r\n", {400}),
    "bare LF as the end": ("GET {at}/x HTTP/1.1\r\nHost: h\r\n\n", {400}),
    "bare LF everywhere": ("GET {at}/x HTTP/1.1\nHost: h\n\n", {400}),
    "bare LF and a smuggled length": (post("X: y\nContent-Length: 4", body="abcd"), {400}),
    "bare CR in a value": (request("GET {at}/x HTTP/1.1", "X: a\rb"), {400}),
    "bare CR behind the request line": ("GET {at}/x HTTP/1.1\rHost: h\r\n\r\n", {400}),
    "bare CR as the end": ("GET {at}/x HTTP/1.1\r\nHost: h\r\n\rX\r\n\r\n", {400}),
    "two CRs": ("GET {at}/x HTTP/1.1\r\r\nHost: h\r\n\r\n", {400}),
    "an empty line before": ("\r\n" + get("{at}/x"), [GET]),
    "empty lines without end": ("\r\n" * 1000 + get("{at}/x"), {400}),
    "a bare LF before": ("\n" + get("{at}/x"), {400}),
    "a space before": (" " + get("{at}/x"), {400}),
    # Hosts (RFC 9112, 3.2).
    "no host": (get("{at}/x", host=None), {400}),
    "no host in HTTP/1.0": (request("GET {at}/x HTTP/1.0", host=None), [GET]),
    "two hosts": (request("GET {at}/x HTTP/1.1", "Host: other"), {400}),
    "two equal hosts": (request("GET {at}/x HTTP/1.1", "Host: h"), {400}),
    "host with a port": (get("{at}/x", host="Host: h:8080"), [GET]),
    "host with an empty port": (get("{at}/x", host="Host: h:"), [GET]),
    "IPv6 host": (get("{at}/x", host="Host: [::1]:80"), [GET]),
    **{
        f"host {host!r}": (get("{at}/x", host=f"Host: {host}"), {400})
        for host in [
            "",
            ":80",
            "h:port",
            "h:99999",
            "h:80:80",
            "user@h",
            "user:pass@h",
            "h/path",
            "h\\path",
            "h?x",
            "h#x",
            "a b",
            "a,b",
            "h\th",
            "http://h",
            "[::1",
            "[x]",
            "::1",
            "a..b",
            "h\0",
            "h%00",
            "hé",
            "<h>",
            "{h}",
        ]
    },
    # Targets (RFC 9112, 3.2).
    "absolute form": (get("http://h{at}/x"), [GET]),
    "absolute form that names another host": (get("http://other{at}/x"), [GET]),
    "absolute form without a host": (get("http://{at}/x"), {400}),
    "absolute form with a user": (get("http://user@h{at}/x"), {400}),
    "absolute form of another scheme": (get("ftp://h{at}/x"), {400}),
    "absolute form without a Host": (get("http://h{at}/x", host=None), {400}),
    "authority form": (get("h:80"), {400}),
    "CONNECT": (request("CONNECT h:80 HTTP/1.1", body=SMUGGLED), {400, 403, 405}),
    "asterisk form": (request("OPTIONS * HTTP/1.1"), {400}),
    "asterisk of a GET": (get("*"), {400}),
    "relative path": (get("x"), {400}),
    "no target": ("GET HTTP/1.1\r\nHost: h\r\n\r\n", {400}),
    "two targets": (get("{at}/x {at}/y"), {400}),
    "two spaces": (get(" {at}/x"), {400}),
    "tab before a target": ("GET\t{at}/x HTTP/1.1\r\nHost: h\r\n\r\n", {400}),
    "fragment": (get("{at}/x#y"), {400}),
    "fragment in a query": (get("{at}/x?a#y"), {400}),
    # Too much of it.
    "long request line": (get("{at}/" + "x" * 20_000), {414}),
    "long query": (get("{at}/x?" + "x" * 20_000), {414}),
    "endless request line": (get("{at}/" + "x" * 200_000), {414, 431, 400}),
    "request line without end": ("GET {at}/" + "x" * 4_000_000, {414}),
    "long field": (request("GET {at}/x HTTP/1.1", "X: " + "x" * 20_000), {431}),
    "long name": (request("GET {at}/x HTTP/1.1", "x" * 20_000 + ": x"), {431, 400}),
    "endless field": (request("GET {at}/x HTTP/1.1", "X: " + "x" * 200_000), {431, 400}),
    "too many fields": (request("GET {at}/x HTTP/1.1", *["X: y"] * 500), {431}),
    "fields without end": (request("GET {at}/x HTTP/1.1", *["X: y"] * 50_000), {431, 400}),
    # Versions and methods.
    "HTTP/0.9": ("GET {at}/x\r\n\r\n", {400}),
    "HTTP/0.9 in words": (request("GET {at}/x HTTP/0.9"), {400}),
    "HTTP/2 preface": ("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", {400}),
    "HTTP/2.0": (request("GET {at}/x HTTP/2.0"), {400}),
    "HTTP/3.0": (request("GET {at}/x HTTP/3.0"), {400}),
    "HTTP/1.": (request("GET {at}/x HTTP/1."), {400}),
    "HTTP/1.10": (request("GET {at}/x HTTP/1.10"), {400}),
    "http/1.1": (request("GET {at}/x http/1.1"), {400}),
    "another protocol": (request("GET {at}/x SIP/2.0"), {400}),
    "TLS": ("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03" + "\r\n\r\n", {400}),
    "method in small letters": (request("get {at}/x HTTP/1.1"), {400, 403}),
    "method with a NUL": (request("GE\0T {at}/x HTTP/1.1"), {400}),
    "method with a colon": (request("GE:T {at}/x HTTP/1.1"), {400}),
    "method with odd characters": (request("G!T {at}/x HTTP/1.1"), {400, 403}),
    "method nobody knows": (request("BREW {at}/x HTTP/1.1"), {400, 403}),
    "long method": (request("G" * 5000 + " {at}/x HTTP/1.1"), {400, 403}),
    "TRACE": (request("TRACE {at}/x HTTP/1.1"), {400, 403, 405}),
    "no method": (request(" {at}/x HTTP/1.1"), {400}),
    # One behind the other.
    "two requests": (get("{at}/x") + also, [GET, ALSO]),
    "a second one after a close": (
        request("GET {at}/x HTTP/1.1", "Connection: close", body=SMUGGLED),
        [GET],
    ),
    "a second one after a close among others": (
        request("GET {at}/x HTTP/1.1", "Connection: x, Close", body=SMUGGLED),
        [GET],
    ),
    "a second one after a body and a close": (
        post("Connection: close", "Content-Length: 4", body="abcd" + SMUGGLED),
        [POST],
    ),
    "a second one after HTTP/1.0": (request("GET {at}/x HTTP/1.0", body=SMUGGLED), [GET]),
    "a second one after HTTP/1.0 that is kept": (
        request("GET {at}/x HTTP/1.0", "Connection: keep-alive", body=also),
        [GET, ALSO],
    ),
    "a HEAD behind a slow GET": (
        get("{at}/wait") + request("HEAD {at}/x HTTP/1.1"),
        [("GET /wait HTTP/1.1", b""), ("HEAD /x HTTP/1.1", b"")],
    ),
    "a close behind a slow GET": (
        get("{at}/wait") + request("GET {at}/x HTTP/1.1", "Connection: close", body=SMUGGLED),
        [("GET /wait HTTP/1.1", b""), GET],
    ),
    "a bad one behind a good one": (get("{at}/x") + "nonsense\r\n\r\n" + SMUGGLED, [GET, {400}]),
    "a bad one behind a slow one": (
        get("{at}/wait") + "nonsense\r\n\r\n" + SMUGGLED,
        [("GET /wait HTTP/1.1", b""), {400}],
    ),
    "many at once": (get("{at}/x") * 40, [GET] * 40),
    "a body behind a body": (post("Content-Length: 4", body="abcd") * 3, [POST] * 3),
    # Paths: another place for whoever decodes them, or none at all.
    **{
        f"path {path!r}": (get("{at}" + path), {400})
        for path in [
            "/..",
            "/../x",
            "/a/../b",
            "/a/..",
            "/%2e%2e",
            "/%2E./x",
            "/.%2e/x",
            "/a/%2e%2e/b",
            "/a/%2e/b",
            "/./x",
            "/x/.",
            "/a%2f..%2fb",
            "/a%2f%2e%2e",
            "/a%5c..%5cb",
            "/a\\b",
            "/..\\x",
            "/a/..;/b",
            "/..;x=y/b",
            "/%2e%2e;/b",
            "/a%00",
            "/%00",
            "/a%c0%afb",
            "/%c0%ae%c0%ae/x",
            "/%e0%80%af",
            "/%f0%80%80%af",
            "/%",
            "/a%2",
            "/a%zz",
            "/a%u002e",
            "/é",
            "/\xff",
            "/\x80",
            "/a|b",
            "/a{b}",
            "/a^b",
            "/a`b",
            '/a"b',
            "/a<b>",
            "/a\x01b",
            "/a\x7fb",
            "/a\0b",
        ]
    },
    **{
        f"path {path!r}": (get("{at}" + path), [(f"GET {seen} HTTP/1.1", b"")])
        for path, seen in [
            ("//x", "/x"),
            ("/a//b", "/a//b"),
            ("/a%2fb", "/a%2fb"),
            ("/a;v=1/b", "/a;v=1/b"),
            ("/a%252e%252e/b", "/a%252e%252e/b"),
            ("/a%20b", "/a%20b"),
            ("/%C3%A9", "/%C3%A9"),
            ("/...", "/..."),
            ("/a..b/.c", "/a..b/.c"),
            ("/a%0d%0ab", "/a%0d%0ab"),
            ("/~!$&'()*+,=:@", "/~!$&'()*+,=:@"),
            ("/x/", "/x"),
            # No UTF-8, and nobody's slash.
            ("/%ff", "/%ff"),
            ("/a%c3", "/a%c3"),
            ("/%E9", "/%E9"),
        ]
    },
    **{
        f"query {query!r}": (get("{at}/x?" + query), {400})
        for query in [
            "a|b",
            "a={b}",
            "{",
            "}",
            "a=é",
            "a=\xff",
            "a\0",
            "a\x01",
            "a\x7f",
            "a b",
        ]
    },
    **{
        f"query {query!r}": (get("{at}/x?" + query), [(f"GET /x?{seen} HTTP/1.1", b"")])
        for query, seen in [
            ("a=%7C", "a=%7C"),
            ("a=../..", "a=..%2F.."),
            ("a=%00", "a=%00"),
            ("a=%0d%0aX:y", "a=%0D%0AX%3Ay"),
            ("a=%zz", "a=%25zz"),
            ("a?b", "a%3Fb="),
            ("a;b", "a=&b="),
        ]
    },
}
