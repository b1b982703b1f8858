"""The backend, for uvicorn. It responds with its port, and echoes WebSocket messages."""

from collections.abc import Awaitable, Callable
from typing import Any

Event = dict[str, Any]
CHUNK, CHUNKS = b"x" * 8192, 8


async def app(
    scope: Event, receive: Callable[[], Awaitable[Event]], send: Callable[[Event], Awaitable[None]]
) -> None:
    await receive()
    if scope["type"] == "websocket":
        await send({"type": "websocket.accept"})
        while text := (await receive()).get("text"):
            await send({"type": "websocket.send", "text": text})
        return
    await send({"type": "http.response.start", "status": 200})
    for _ in range(CHUNKS if scope["path"] == "/stream" else 0):
        await send({"type": "http.response.body", "body": CHUNK, "more_body": True})
    await send({"type": "http.response.body", "body": b"%d" % scope["server"][1]})
