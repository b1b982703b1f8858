"""Responds with the server's host, and reports the length of the request's body."""


def wsgi(environment, start_response):
    # Django also reads only as many bytes as CONTENT_LENGTH specifies.
    body = environment["wsgi.input"].read(int(environment.get("CONTENT_LENGTH") or 0))
    host = environment["SERVER_NAME"].encode()
    start_response("200 OK", [("Content-Length", str(len(host))), ("X-Received", str(len(body)))])
    return [host]


async def asgi(scope, receive, send):
    length, message = 0, {"more_body": True}
    while message.get("more_body"):
        message = await receive()
        length += len(message.get("body", b""))
    headers = [(b"x-received", b"%d" % length)]
    await send({"type": "http.response.start", "status": 200, "headers": headers})
    await send({"type": "http.response.body", "body": scope["server"][0].encode()})
