"""Stands between Terraform and AWS's provider, and saves work that has nothing to do with a node.

Each command would read and validate the schemas of all of AWS several times: nine tenths of its
time. So the list of schemas is shortened, and the validation of a provider block is remembered.
All other calls and their answers pass unchanged.
"""

import concurrent.futures
import functools
import sys
from collections.abc import Iterator

import grpc
from google.protobuf.empty_pb2 import Empty
from google.protobuf.unknown_fields import UnknownFieldSet

# The beginnings of the types that configurations can use, behind `aws_`.
KEPT = (
    "acm_",
    "api_gateway_",
    "apigatewayv2_",
    "cloudtrail",
    "cloudwatch_log_delivery",
    "cloudwatch_log_group",
    "cloudwatch_metric_alarm",
    "cloudwatch_composite_alarm",
    "iam_",
    "lambda_",
    "lb",
    "xray_",
)
# The fields of `GetProviderSchema.Response` that map types to schemas: resources, data sources.
MAPS = (2, 3)
PROVIDER = "/tfplugin5.Provider/"
VALIDATE = f"{PROVIDER}PrepareProviderConfig"
UNLIMITED = [("grpc.max_receive_message_length", -1), ("grpc.max_send_message_length", -1)]


def fields(message: bytes) -> Iterator[tuple[int, bytes]]:
    """The numbers and values of a message's fields, all of which have a length."""
    return ((it.field_number, it.data) for it in UnknownFieldSet(Empty.FromString(message)))


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def shortened(schemas: bytes, kept: tuple[str, ...]) -> bytes:
    return b"".join(
        varint(number << 3 | 2) + varint(len(value)) + value
        for number, value in fields(schemas)
        if number not in MAPS
        or dict(fields(value))[1].decode().removeprefix("aws_").startswith(kept)
    )


class Relay(grpc.GenericRpcHandler):
    """Serves at the Unix socket `address` for the provider at another."""

    def __init__(self, provider: str, *types: str) -> None:
        self.address, self.kept = f"{provider}-relay{''.join(types)}", KEPT + types
        self.channel = grpc.insecure_channel(f"unix:{provider}", UNLIMITED)
        self.validate = functools.cache(self.channel.unary_unary(VALIDATE))
        self.server = grpc.server(
            concurrent.futures.ThreadPoolExecutor(32), [self], options=UNLIMITED
        )
        self.server.add_insecure_port(f"unix:{self.address}")
        self.server.start()

    @functools.cached_property
    def schemas(self) -> bytes:
        return shortened(self.channel.unary_unary(f"{PROVIDER}GetSchema")(b""), self.kept)

    def service(self, details: grpc.HandlerCallDetails) -> grpc.RpcMethodHandler | None:
        method = details.method
        if method == f"{PROVIDER}GetSchema":
            return grpc.unary_unary_rpc_method_handler(lambda *_: self.schemas)
        if not method.startswith(PROVIDER):
            return None
        call = self.validate if method == VALIDATE else self.channel.unary_unary(method)
        return grpc.unary_unary_rpc_method_handler(lambda request, _: call(request))


if __name__ == "__main__":
    relay = Relay(*sys.argv[1:])
    print(relay.address, flush=True)
    relay.server.wait_for_termination()
