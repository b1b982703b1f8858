"""HTTP/2 and gRPC with the implementations of Go and nghttp2."""

import contextlib
import json
import os
import pathlib
import shutil
import subprocess

import pytest

import passthrough
from conftest import TOOLS, free_port
from functions import make, permit
from http_apis import HttpApi
from passthrough import Pool, front

GO = next(map(str, TOOLS.glob("golang-go/usr/lib/go-*/bin/go")), None) or shutil.which("go")
LIBRARIES = TOOLS / "golang-google-grpc-dev/usr/share/gocode"
VERSION_2 = {"PayloadFormatVersion": "2.0"}
RESPONSES = "31415 9 2653 58979 OK"
ECHOED = "314159 OK [test_initial_metadata_value] [ababab]"
CASES = {
    "empty_unary": "0 OK",
    "large_unary": "314159 OK",
    "client_streaming": "74922 OK",
    "server_streaming": RESPONSES,
    "ping_pong": RESPONSES,
    "empty_stream": "OK",
    "timeout_on_sleeping_server": "DeadlineExceeded",
    "cancel_after_begin": "Canceled",
    "cancel_after_first_response": "31415 Canceled",
    "status_code_and_message": 'Unknown "test status message"; Unknown "test status message"',
    "special_status_message": (
        r'Unknown "\t\ntest with whitespace\r\nand Unicode BMP \u263a and non-BMP \U0001f608\t\n"'
    ),
    "custom_metadata": f"{ECHOED}; {ECHOED}",
    "unimplemented_method": "Unimplemented",
    "unimplemented_service": "Unimplemented",
}
needs_nghttp2 = pytest.mark.skipif(
    not (shutil.which("nghttp") and shutil.which("nghttpd")),
    reason="run `tests/fetch-tools nghttp2-client nghttp2-server`",
)


def output(*command, **options):
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, **options)
    assert done.returncode == 0, done.stderr
    return done.stdout


@contextlib.contextmanager
def running(*command):
    with subprocess.Popen(command, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def build_and_vet(source, program):
    settings = {"GO111MODULE": "off", "GOCACHE": str(TOOLS / "go-cache"), "GOGC": "400"}
    settings["GOPATH"] = f"{LIBRARIES}:/usr/share/gocode"
    go = lambda *words: output(GO, *words, env=os.environ | settings)
    # The precompiled standard library is used only if it has the default flags.
    flags = ["-gcflags=all=-N -l -dwarf=false", "-gcflags=std="]
    go("build", *flags, "-ldflags=-s -w", "-o", program, source)
    # `go vet` would also analyze the source of each of about 190 dependencies.
    listed = go("list", *flags, "-deps", "-export", "-f", "{{.ImportPath}}={{.Export}}", source)
    files = dict(line.split("=", 1) for line in listed.splitlines())
    unit = {"Compiler": "gc", "ImportPath": "main", "GoFiles": [str(source)], "PackageFile": files}
    unit |= {"ImportMap": {name: name for name in files}, "VetxOutput": os.devnull}
    (config := program.with_suffix(".cfg")).write_text(json.dumps(unit))
    go("tool", "vet", config)


@pytest.mark.skipif(
    not (GO and LIBRARIES.parents[1].exists()),
    reason="run `tests/fetch-tools golang-go golang-google-grpc-dev`",
)
def test_the_interoperability_cases_pass_between_gos_client_and_server(node, tmp_path):
    source, program = pathlib.Path(passthrough.__file__).with_name("interop.go"), tmp_path / "it"
    assert output(pathlib.Path(GO).resolve().with_name("gofmt"), "-l", source) == ""
    build_and_vet(source, program)
    with running(program) as server:
        address = f"127.0.0.1:{int(server.stdout.readline())}"
        api = front([node], Pool(node, [address], "--protocol-version", "grpc").url)
        for place in (address, node.address("gateway")):
            lines = output(program, place, api.host).splitlines()
            assert dict(it.split(": ", 1) for it in lines) == CASES, place


@needs_nghttp2
def test_nghttp2s_client_reaches_its_server(node, tmp_path):
    (body := tmp_path / "body").write_text("a" * 3_000_000)
    port = free_port()
    server = ["--no-tls", "--address=127.0.0.1", "--echo-upload", f"--htdocs={tmp_path}"]
    with running("nghttpd", *server, str(port)):
        checks = ["--health-path", "/body", "--health-interval", "1"]
        pool = Pool(node, [f"127.0.0.1:{port}"], "--protocol-version", "http2", *checks)
        api = front([node], pool.url)
        ask = ["nghttp", f"http://{node.address('gateway')}/body", f"-H:authority: {api.host}"]
        assert output(*ask) == body.read_text()
        assert output(*ask, "--data", body, "--window-bits=14") == body.read_text()
        frames = output(*ask, "--data", body, "--expect-continue", "--verbose", "--null-out")
        assert frames.index(":status: 100") < frames.index(":status: 200")


@needs_nghttp2
def test_spaces_around_a_functions_header_do_not_fail_the_response(node):
    result = {"statusCode": 200, "headers": {"a": " b; "}, "cookies": ["c=1; "], "body": "done"}
    code = {"app.py": f"handler = lambda *_: {result}"}
    permit(node, arn := make(node.client("lambda"), "spaces", code, Timeout=60)["FunctionArn"], "*")
    api = HttpApi([node])
    api.route("$default", {"IntegrationType": "AWS_PROXY", "IntegrationUri": arn} | VERSION_2)
    frames = output(
        "nghttp", "-v", f"http://{node.address('gateway')}/", f"-H:authority: {api.host}"
    )
    assert " a: b;\n" in frames and " set-cookie: c=1;\n" in frames and "done" in frames
