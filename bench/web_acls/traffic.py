"""Generates seeded requests from shapes.toml and the base strings of one part."""

import base64
import json
import random
import string
import tomllib
import uuid
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote, quote_plus
from xml.sax.saxutils import escape

ORDINARY = "ordinary"
BOUNDARY = "----FormBoundary7MA4YWxkTrZu0gW"
# The encoders of Go and .NET escape HTML's special characters in JSON strings.
HTML_SAFE = {ord(it): f"\\u{ord(it):04x}" for it in "<>&'"}


@dataclass
class Request:
    kind: str
    method: str
    target: str
    headers: dict[str, str]
    body: str = ""
    carrier: str = ""

    def post(self, content_type: str, body: str) -> None:
        self.method, self.body = "POST", body
        self.headers |= {"Content-Type": content_type, "Content-Length": str(len(body.encode()))}


def load(name: str) -> dict[str, Any]:
    return tomllib.loads(Path(__file__).with_name(f"{name}.toml").read_text(encoding="utf-8"))


def place(request: Request, carrier: str, fields: dict[str, Any], strict: bool) -> Request:
    """Adds fields to a request. `strict` selects the encoding that escapes more characters."""
    request.carrier = carrier
    first = str(next(iter(fields.values())))
    safe = "" if strict else "!$'()*/:@"
    encode = quote_plus if strict else quote
    pairs = "&".join(f"{encode(key, safe)}={encode(str(it), safe)}" for key, it in fields.items())
    match carrier:
        case "query":
            request.target += f"?{pairs}"
        case "path":
            request.target += "/" + quote(first, safe.replace("/", ""))
        case "location":
            request.target = f"/{first}" if strict else f"/shop/{first}"
        case "cookie":
            request.headers["Cookie"] = f"lang=en; last={quote(first, safe)}"
        case "header" | "agent":
            request.headers["User-Agent" if carrier == "agent" else "X-Api-Version"] = first
        case "form":
            request.post("application/x-www-form-urlencoded", pairs)
        case "json":
            text = json.dumps(
                fields, ensure_ascii=strict, separators=(",", ":") if strict else None
            )
            request.post("application/json", text.translate(HTML_SAFE) if strict else text)
        case "xml":
            text = "".join(f"<{key}>{escape(it)}</{key}>" for key, it in fields.items())
            root = f'<order xmlns="https://example.com/orders">{text}</order>'
            request.post("application/xml", f'<?xml version="1.0" encoding="UTF-8"?>{root}')
        case "multipart":
            head = f"--{BOUNDARY}\r\nContent-Disposition: form-data; name="
            text = "".join(f'{head}"{key}"\r\n\r\n{it}\r\n' for key, it in fields.items())
            request.post(f"multipart/form-data; boundary={BOUNDARY}", f"{text}--{BOUNDARY}--\r\n")
        case _:
            raise ValueError(f"unknown carrier {carrier}; correct shapes.toml")
    return request


class Traffic:
    def __init__(self, part: str) -> None:
        self.strings, self.shapes = load(part), load("shapes")
        self.random = rng = random.Random(part)
        symbols = string.ascii_letters + string.digits + "!@#$%^&*-_"
        alphabets = [symbols] * 3 + [string.printable.strip()]
        languages = [self.strings[ORDINARY][it] for it in ("english", "english", "international")]
        self.generators: dict[str, Callable[[], object]] = {
            "number": lambda: rng.randint(1, 5000),
            "uuid": lambda: str(uuid.UUID(bytes=rng.randbytes(16), version=4)),
            "time": lambda: f"2026-{rng.randint(1, 12):02}-{rng.randint(1, 28):02}T09:30:00Z",
            "email": lambda: f"{rng.choice(['kim', 'a.b', 'jo+'])}{rng.randrange(999)}@example.com",
            "base64": lambda: base64.b64encode(rng.randbytes(rng.randint(12, 48))).decode(),
            "blob": lambda: base64.b64encode(rng.randbytes(rng.randint(200, 4000))).decode(),
            "password": lambda: "".join(rng.choices(rng.choice(alphabets), k=rng.randint(10, 20))),
            "text": lambda: rng.choice("  \n").join(
                rng.sample(rng.choice(languages), rng.randint(1, 3))
            ),
            "jwt": self.jwt,
        }

    def jwt(self) -> str:
        claims = json.dumps(self.fill({"sub": "uuid", "email": "email"})).encode()
        parts = b'{"alg":"HS256","typ":"JWT"}', claims, self.random.randbytes(32)
        return ".".join(base64.urlsafe_b64encode(it).decode().rstrip("=") for it in parts)

    def fill(self, shape: object) -> object:
        if isinstance(shape, dict):
            return {key: self.fill(it) for key, it in shape.items()}
        if isinstance(shape, list):
            return [self.fill(shape[0]) for _ in range(self.random.randint(1, 5))]
        if generator := self.generators.get(str(shape)):
            return generator()
        return self.random.choice(self.strings[ORDINARY][shape])

    def ordinary(self, count: int) -> Iterator[Request]:
        shapes, fill = self.shapes[ORDINARY], self.fill
        for _ in range(count):
            [shape] = self.random.choices(shapes, [it["weight"] for it in shapes])
            headers = {"User-Agent": str(fill("agent")), "Accept": "application/json, */*"}
            if headers["User-Agent"].startswith("Mozilla"):
                cookie = f"sid={fill('base64')}; _ga=GA1.2.{fill('number')}.1767225600"
                if self.random.random() < 0.2:
                    cookie += "; recent=" + quote(json.dumps(fill({"search": "product"})))
                headers |= {"Cookie": cookie, "Referer": str(fill("url")).partition("#")[0]}
            else:
                headers["Authorization"] = f"Bearer {self.jwt()}"
            request = Request(ORDINARY, "GET", f"/v1/{fill('resource')}", headers)
            fields = {key: fill(it) for key, it in shape["fields"].items()}
            yield place(request, shape["carrier"], fields, self.random.random() < 0.3)

    def attacks(self) -> Iterator[Request]:
        """Yields each attack string in each of its carriers, once per distinct encoding."""
        for kind, texts in self.strings["attacks"].items():
            for carrier in self.shapes["carriers"]["sql" if kind.startswith("sql-") else kind]:
                for text in texts:
                    plain, strict = (
                        place(neutral(kind), carrier, {"value": text, "lang": "en"}, it)
                        for it in (False, True)
                    )
                    yield from [plain] if plain == strict else [plain, strict]


def neutral(kind: str) -> Request:
    """Returns a request that no rule blocks, so that only an added string can cause a block."""
    return Request(kind, "GET", "/v1/shop/items", {"User-Agent": "Shop/1.0", "Accept": "*/*"})
