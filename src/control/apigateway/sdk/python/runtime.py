"""Builds, signs and sends requests, and decodes responses."""

from __future__ import annotations

import datetime
import email.utils
import hashlib
import hmac
import json
import re
import urllib.error
import urllib.parse
import urllib.request
import uuid
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeVar, Union

T = TypeVar("T")

Scalar = Union[str, int, float, bool]
#: A parameter value. A sequence in a query parameter is sent once per item.
Value = Union[Scalar, Sequence[Scalar]]

_MESSAGES = ("message", "Message", "detail", "errorMessage", "error_description", "error", "title")
_REQUEST_IDS = ("apigw-requestid", "x-amzn-requestid", "x-request-id")
#: The maximum number of characters that an error's text takes from a response's message.
_MAX_MESSAGE = 500
_DELIMITERS = {"spaceDelimited": "%20", "pipeDelimited": "%7C"}


@dataclass(frozen=True)
class Credentials:
    """Credentials for signing requests."""

    access_key_id: str
    secret_access_key: str
    session_token: str | None = None

    def __repr__(self) -> str:
        return f"Credentials(access_key_id={self.access_key_id!r})"


@dataclass(frozen=True)
class Answer(Generic[T]):
    """A response from the API."""

    status: int
    headers: Mapping[str, str]
    data: T


class ApiError(Exception):
    """A response with an error status."""

    def __init__(self, answer: Answer[Any]) -> None:
        self.status = answer.status
        self.headers = answer.headers
        self.data = answer.data
        headers = {name.lower(): value for name, value in answer.headers.items()}
        #: The message in the response's body.
        self.message = _message(answer.data)
        #: The ID by which the API's operator can find the request.
        self.request_id = next((headers[name] for name in _REQUEST_IDS if headers.get(name)), None)
        #: The number of seconds to wait before the next attempt, from `Retry-After`.
        self.retry_after = _seconds(headers.get("retry-after", "").strip())
        summary = f"The API responded with status {answer.status}"
        if self.message is not None:
            summary += f": {self.message[:_MAX_MESSAGE]}"
        if self.request_id is not None:
            summary += f" (request ID {self.request_id})"
        if self.retry_after is not None:
            summary += f" (retry after {self.retry_after} s)"
        super().__init__(re.sub(r"[\x00-\x20\x7f-\x9f]+", " ", summary))


def _message(data: object) -> str | None:
    """Finds the message in an error's body. An HTML page is not a message."""
    if isinstance(data, Mapping):
        return next(filter(None, (_message(data.get(name)) for name in _MESSAGES)), None)
    if isinstance(data, str) and not data.lstrip().startswith("<"):
        return data.strip() or None
    return None


def _seconds(retry_after: str) -> int | None:
    """Reads `Retry-After`, which is a number of seconds or a date."""
    try:
        if retry_after.isdigit():
            return int(retry_after)
        date = email.utils.parsedate_to_datetime(retry_after).replace(tzinfo=datetime.timezone.utc)
    except (ValueError, OverflowError):
        return None
    return max(0, int((date - datetime.datetime.now(datetime.timezone.utc)).total_seconds() + 1))


@dataclass(frozen=True)
class _Styled:
    """A parameter value with OpenAPI's `style` and `explode`."""

    value: object
    style: str
    explode: bool


class _Stay(urllib.request.HTTPRedirectHandler):
    """Redirects are not followed, so keys and signatures never reach another host."""

    def redirect_request(self, *_: Any) -> None:
        return None


def text(value: object) -> str:
    """Formats a value for sending."""
    if isinstance(value, (bool, Mapping, list)):
        return json.dumps(value, separators=(",", ":"))
    return str(value)


def quote(value: object) -> str:
    return urllib.parse.quote(text(value), safe="-_.~")


def serialize(name: str, given: object, default_style: str, encode: Callable[[object], str] = quote) -> str | None:
    """Serializes a parameter as OpenAPI specifies. Returns `None` if there is nothing to send."""
    styled = given if isinstance(given, _Styled) else _Styled(given, default_style, default_style == "form")
    value, style, explode = styled.value, styled.style, styled.explode
    if style == "json":
        style = default_style
        value = value if value is None or isinstance(value, str) else json.dumps(value, separators=(",", ":"))
    key = quote(name)
    if isinstance(value, Mapping):
        pairs = [(encode(field), encode(one)) for field, one in value.items() if one is not None]
        if style == "deepObject":
            return "&".join(f"{key}%5B{field}%5D={one}" for field, one in pairs) or None
        items = [("=" if explode else _DELIMITERS.get(style, ",")).join(pair) for pair in pairs]
    else:
        several = value if isinstance(value, Sequence) and not isinstance(value, str) else [value]
        items = [encode(one) for one in several if one is not None]
    if not items:
        return None
    if not explode or style == "simple":
        items = [_DELIMITERS.get(style, ",").join(items)]
    if style in ("simple", "label"):
        return ("." if style == "label" else "") + ".".join(items)
    if not (explode and isinstance(value, Mapping)):
        items = [f"{key}={item}" for item in items]
    return ";" + ";".join(items) if style == "matrix" else "&".join(items)


def segment(name: str, value: object, greedy: bool = False) -> str:
    """Encodes a path parameter. Rejects empty values, `.` and `..`, which would change the path."""
    path = serialize(name, value, "simple") or ""
    if greedy:
        path = path.replace("%2F", "/")
    if path == "" or any(part in (".", "..") for part in path.split("/")):
        raise ValueError(f"The path parameter {name} must not be {urllib.parse.unquote(path)!r}")
    return path


def canonical_query(query: str) -> str:
    """Sorts and encodes a query as signing requires."""
    pairs = sorted(pair.split("=") for pair in query.replace(",", "%2C").split("&"))
    return "&".join("=".join(pair) for pair in pairs)


def content(body: Any) -> bytes | None:
    """Encodes a body. Strings and bytes are sent unchanged; other values are sent as JSON."""
    if body is None or isinstance(body, bytes):
        return body
    if isinstance(body, str):
        return body.encode()
    return json.dumps(body, ensure_ascii=False, separators=(",", ":")).encode()


def _encoded(content_type: str, body: Any) -> tuple[str, Any]:
    """Encodes a mapping as a form or as multipart data. Other formats than JSON need a string or bytes."""
    if body is None or isinstance(body, (str, bytes)) or "json" in content_type:
        return content_type, body
    if isinstance(body, Mapping) and content_type.startswith("application/x-www-form-urlencoded"):
        return content_type, "&".join(filter(None, (serialize(name, body[name], "form") for name in body)))
    if not (isinstance(body, Mapping) and content_type.startswith("multipart/form-data")):
        raise TypeError(f"A body of type {content_type} must be a string or bytes")
    boundary, data = uuid.uuid4().hex, b""
    for name, value in body.items():
        name = re.sub(r'["\r\n]', lambda found: quote(found.group()), name)
        head = f'--{boundary}\r\nContent-Disposition: form-data; name="{name}"'
        for one in value if isinstance(value, (list, tuple)) else [value]:
            if isinstance(one, bytes):
                file = f'; filename="{name}"\r\nContent-Type: application/octet-stream'
                data += f"{head}{file}\r\n\r\n".encode() + one + b"\r\n"
            elif one is not None:
                data += f"{head}\r\n\r\n{text(one)}\r\n".encode()
    return f"multipart/form-data; boundary={boundary}", data + f"--{boundary}--\r\n".encode()


def sign(
    verb: str, url: str, headers: dict[str, str], body: bytes, credentials: Credentials, region: str, time: str
) -> None:
    """Adds AWS Signature Version 4 headers to a request."""
    parts = urllib.parse.urlsplit(url)
    headers["x-amz-date"] = time
    if credentials.session_token:
        headers["x-amz-security-token"] = credentials.session_token
    signed = {name.lower(): re.sub(r"\s+", " ", value.strip()) for name, value in headers.items()}
    signed["host"] = parts.netloc.rpartition("@")[2]
    names = ";".join(sorted(signed))
    canonical = "\n".join(
        [
            verb,
            # For signing, the path is encoded a second time and repeated slashes are collapsed.
            urllib.parse.quote(re.sub("/+", "/", parts.path) or "/", safe="/-_.~"),
            canonical_query(parts.query),
            *(f"{name}:{signed[name]}" for name in sorted(signed)),
            "",
            names,
            hashlib.sha256(body).hexdigest(),
        ]
    )
    scope = [time[:8], region, "execute-api", "aws4_request"]
    to_sign = "\n".join(
        ["AWS4-HMAC-SHA256", time, "/".join(scope), hashlib.sha256(canonical.encode()).hexdigest()]
    )
    key = b"AWS4" + credentials.secret_access_key.encode()
    for part in [*scope, to_sign]:
        key = hmac.new(key, part.encode(), hashlib.sha256).digest()
    headers["Authorization"] = (
        f"AWS4-HMAC-SHA256 Credential={credentials.access_key_id}/{'/'.join(scope)}, "
        f"SignedHeaders={names}, Signature={key.hex()}"
    )


@dataclass
class Sender:
    """Sends a client's requests."""

    invoke_url: str
    api_key: str | None
    credentials: Credentials | Callable[[], Credentials] | None
    region: str
    headers: Mapping[str, str]
    timeout: float

    def __post_init__(self) -> None:
        if not self.invoke_url.lower().startswith(("http://", "https://")):
            raise ValueError(f"The invoke URL must start with http:// or https://, not {self.invoke_url!r}")
        self.invoke_url = self.invoke_url.rstrip("/")
        self._opener = urllib.request.build_opener(_Stay())

    def send(
        self,
        verb: str,
        path: str,
        query: Mapping[str, object],
        headers: Mapping[str, object],
        content_type: str = "application/json",
        body: Any = None,
    ) -> Answer[Any]:
        asked = "&".join(filter(None, (serialize(name, query[name], "form") for name in sorted(query))))
        url = self.invoke_url + path + (f"?{asked}" if asked else "")
        data = content(body)
        whole = {"accept": "application/json"}
        if data is not None:
            whole["content-type"] = content_type
        for given in (self.headers, headers):
            for name, value in given.items():
                serialized = serialize(name, value, "simple", text)
                if serialized is not None:
                    whole[name.lower()] = serialized
        if self.api_key:
            whole["x-api-key"] = self.api_key
        if self.credentials is not None:
            keys = self.credentials() if callable(self.credentials) else self.credentials
            time = datetime.datetime.now(datetime.timezone.utc).strftime("%Y%m%dT%H%M%SZ")
            sign(verb, url, whole, data or b"", keys, self.region, time)
        request = urllib.request.Request(url, data=data, headers=whole, method=verb)
        try:
            with self._opener.open(request, timeout=self.timeout) as response:
                return self._answer(response.status, response.headers, response.read())
        except urllib.error.HTTPError as error:
            with error:
                raise ApiError(self._answer(error.code, error.headers, error.read())) from None

    @staticmethod
    def _answer(status: int, headers: Any, body: bytes) -> Answer[Any]:
        data: Any = body or None
        kind = headers.get_content_type()
        if body and (kind.endswith(("/json", "+json")) or kind.startswith("text/")):
            decoded = body.decode(headers.get_content_charset() or "utf-8", "replace")
            try:
                data = json.loads(decoded) if kind.endswith("json") else decoded
            except ValueError:
                # The body is not valid JSON despite its content type, so return it as a string.
                data = decoded
        return Answer(status, headers, data)
