"""The backend, for uvicorn. It responds with its port or events, and echoes WebSocket messages."""

from collections.abc import Awaitable, Callable
from typing import Any

Event = dict[str, Any]
CHUNK, CHUNKS = b"x" * 8192, 8
TOKENS = 7
EVENTS = [b'data: {"text": "word"}\n\n'] * 4 + [b'data: {"usage": {"tokens": %d}}\n\n' % TOKENS]


async def app(
    scope: Event, receive: Callable[[], Awaitable[Event]], send: Callable[[Event], Awaitable[None]]
) -> None:
    await receive()
    if scope["type"] == "websocket":
        await send({"type": "websocket.accept"})
        while text := (await receive()).get("text"):
            await send({"type": "websocket.send", "text": text})
        return
    if scope["path"] == "/chat":
        kind = (b"content-type", b"text/event-stream")
        await send({"type": "http.response.start", "status": 200, "headers": [kind]})
        for event in EVENTS:
            await send({"type": "http.response.body", "body": event, "more_body": True})
        return await send({"type": "http.response.body"})
    await send({"type": "http.response.start", "status": 200})
    for _ in range(CHUNKS if scope["path"] == "/stream" else 0):
        await send({"type": "http.response.body", "body": CHUNK, "more_body": True})
    await send({"type": "http.response.body", "body": b"%d" % scope["server"][1]})
