"""An HTTP/2 client that sends what it is told to, right or wrong."""

import contextlib
import dataclasses
import ssl

from h2 import events
from h2.config import H2Configuration
from h2.connection import ConnectionState, H2Connection
from h2.settings import SettingCodes


@dataclasses.dataclass
class Answer:
    """What came for one request so far."""

    fields: list[tuple[str, str]] = dataclasses.field(default_factory=list)
    body: bytes = b""
    has_ended: bool = False
    # The code of RFC 9113, 7 with which the server gave the request up.
    reset: int | None = None

    @property
    def status(self) -> int | None:
        return int(dict(self.fields).get(":status", 0)) or None


class Client:
    """A connection whose handshake is done, and its requests by their numbers."""

    def __init__(self, connection, window: int = 1 << 20):
        if isinstance(connection, ssl.SSLSocket):
            assert connection.selected_alpn_protocol() == "h2"
        self.socket = connection
        config = H2Configuration(
            header_encoding="latin-1",
            validate_outbound_headers=False,
            normalize_outbound_headers=False,
        )
        self.http = H2Connection(config)
        self.answers: dict[int, Answer] = {}
        # Whether the server wants no more requests, and with which code.
        self.farewell: int | None = None
        self.is_open = True
        self.received = b""
        self.http.initiate_connection()
        self.http.update_settings({SettingCodes.INITIAL_WINDOW_SIZE: window})
        self.http.increment_flow_control_window(1 << 24)
        self.flush()

    def flush(self) -> None:
        # A server that has refused everything may be gone, and what it said can still be read.
        with contextlib.suppress(ssl.SSLEOFError, ConnectionError):
            self.socket.sendall(self.http.data_to_send())

    def begin(self, path, *fields, method="GET", host="localhost", ends=True) -> int:
        """Sends the head of a request; gives its number. A host of None is left out."""
        head = [(":method", method), (":scheme", "https"), (":path", path)]
        head += [(":authority", host)] if host is not None else []
        return self.begin_exactly([*head, *fields], ends)

    def begin_exactly(self, head, ends=True) -> int:
        number = self.http.get_next_available_stream_id()
        self.answers[number] = Answer()
        self.http.send_headers(number, head, end_stream=ends)
        self.flush()
        return number

    def send(self, number: int, body: bytes) -> None:
        """Sends a whole body, as fast as the server lets it, unless that has answered already."""
        body = memoryview(body)
        while body and not self.answers[number].has_ended:
            # A window is negative after the server has shrunk it.
            most = max(0, self.http.local_flow_control_window(number))
            piece = body[: min(most, self.http.max_outbound_frame_size)]
            if not piece:
                self.hear()
                continue
            body = body[len(piece) :]
            self.http.send_data(number, bytes(piece), end_stream=not body)
            self.flush()

    def hear(self) -> None:
        """Reads what comes next."""
        try:
            received = self.socket.recv(1 << 16)
        except ConnectionResetError:
            received = b""
        if not received:
            self.is_open = False
            return
        self.received += received
        while frame := self.take_frame():
            self.take(self.http.receive_data(frame))
        self.flush()

    def take_frame(self) -> bytes:
        """The next frame, if it is here as a whole (RFC 9113, 4.1)."""
        length = 9 + int.from_bytes(self.received[:3], "big")
        if len(self.received) < length:
            return b""
        frame, self.received = self.received[:length], self.received[length:]
        return frame

    def take(self, happened) -> None:
        for event in happened:
            answer = self.answers.get(getattr(event, "stream_id", None) or 0)
            match event:
                case events.ResponseReceived():
                    answer.fields = event.headers
                case events.DataReceived():
                    answer.body += event.data
                    self.http.acknowledge_received_data(
                        event.flow_controlled_length, event.stream_id
                    )
                case events.StreamEnded():
                    answer.has_ended = True
                case events.StreamReset():
                    answer.reset = event.error_code
                    answer.has_ended = True
                case events.ConnectionTerminated():
                    self.farewell = event.error_code
                    # To h2 this is the end, but requests that have arrived are still answered.
                    self.http.state_machine.state = ConnectionState.CLIENT_OPEN

    def answer(self, number: int) -> Answer:
        """The whole answer to a request, or what there is if the server gives the connection up."""
        while not self.answers[number].has_ended and self.is_open:
            self.hear()
        return self.answers[number]

    def ask(self, path, *fields, body=b"", **words) -> Answer:
        """A request and its answer."""
        number = self.begin(path, *fields, ends=not body, **words)
        self.send(number, body)
        return self.answer(number)

    def close(self) -> None:
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
