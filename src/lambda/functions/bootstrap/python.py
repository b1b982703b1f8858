"""The runtime interface client for Python, used where AWS's own (awslambdaric) is not installed.

It fetches events from the Lambda Runtime API, passes each to the function's handler, and posts
what that returns.
"""

import decimal
import http.client
import importlib.util
import json
import logging
import os
import sys
import time
import traceback

# Loaded by its path, because the functions' user may not list this directory.
LAYOUT = importlib.util.spec_from_file_location("_layout", os.path.dirname(__file__) + "/preload/sitecustomize.py")
layout = importlib.util.module_from_spec(LAYOUT)
LAYOUT.loader.exec_module(layout)

PREFIX = "/2018-06-01/runtime"
TEXT_FORMAT = "[%(levelname)s]\t%(asctime)s.%(msecs)03dZ\t%(aws_request_id)s\t%(message)s"


class Identity:
    cognito_identity_id = None
    cognito_identity_pool_id = None


class Members:
    """An object whose attributes are members of a JSON object, None where it has none."""

    def __init__(self, values, names):
        for name in names:
            setattr(self, name, values.get(name))


def client_context(text):
    """What a caller says about itself."""
    if not text:
        return None
    told = Members(json.loads(text), ["custom", "env", "client"])
    if isinstance(told.client, dict):
        names = ["installation_id", "app_title", "app_version_name", "app_version_code", "app_package_name"]
        told.client = Members(told.client, names)
    return told


class Context:
    """The context object that a handler receives."""

    def __init__(self, headers):
        self.aws_request_id = headers.get("Lambda-Runtime-Aws-Request-Id")
        self.invoked_function_arn = headers.get("Lambda-Runtime-Invoked-Function-Arn")
        self.function_name = os.environ.get("AWS_LAMBDA_FUNCTION_NAME")
        self.function_version = os.environ.get("AWS_LAMBDA_FUNCTION_VERSION")
        self.memory_limit_in_mb = os.environ.get("AWS_LAMBDA_FUNCTION_MEMORY_SIZE")
        self.log_group_name = os.environ.get("AWS_LAMBDA_LOG_GROUP_NAME")
        self.log_stream_name = os.environ.get("AWS_LAMBDA_LOG_STREAM_NAME")
        self.tenant_id = headers.get("Lambda-Runtime-Aws-Tenant-Id")
        self.identity = Identity()
        self.client_context = client_context(headers.get("Lambda-Runtime-Client-Context"))
        self._deadline_ms = int(headers.get("Lambda-Runtime-Deadline-Ms") or 0)

    def get_remaining_time_in_millis(self):
        return max(self._deadline_ms - int(time.time() * 1000), 0)

    def log(self, message):
        sys.stdout.write(str(message))


class Api:
    """A client of the Runtime API, with one connection."""

    def __init__(self, address):
        self.connection = http.client.HTTPConnection(address)

    def call(self, method, path, body=None, headers=None):
        self.connection.request(method, PREFIX + path, body, headers or {})
        response = self.connection.getresponse()
        return response.status, response.headers, response.read()

    def report(self, path, error):
        sys.stdout.flush()
        sys.stderr.flush()
        headers = {"Content-Type": "application/json", "Lambda-Runtime-Function-Error-Type": error["errorType"]}
        self.call("POST", path, json.dumps(error).encode(), headers)


class Unloadable(Exception):
    """The handler can't be loaded: error type and message."""

    def __init__(self, kind, message, trace=()):
        super().__init__(message)
        self.kind, self.trace = kind, list(trace)


def load(handler):
    """Imports the function that a handler setting names."""
    module_name, dot, function_name = handler.rpartition(".")
    if not dot:
        raise Unloadable("Runtime.MalformedHandlerName", f"Bad handler '{handler}': not enough values to unpack (expected 2, got 1)")
    if module_name.startswith("/"):
        directory, module_name = os.path.split(module_name)
        sys.path.insert(1, directory)
    module_name = module_name.replace("/", ".")
    try:
        module = importlib.import_module(module_name)
    except ImportError as error:
        raise Unloadable("Runtime.ImportModuleError", f"Unable to import module '{module_name}': {error}") from None
    except SyntaxError as error:
        trace = [f'  File "{error.filename}" Line {error.lineno}\n    {error.text}']
        message = f"Syntax error in module '{module_name}': {error}"
        raise Unloadable("Runtime.UserCodeSyntaxError", message, trace) from None
    function = getattr(module, function_name, None)
    if function is None:
        message = f"Handler '{function_name}' missing on module '{module_name}'"
        raise Unloadable("Runtime.HandlerNotFound", message)
    return function


def described(kind, message, request="", trace=()):
    return {"errorMessage": layout.with_advice(message), "errorType": kind, "requestId": request, "stackTrace": list(trace)}


def failed(error, request):
    """Describes an exception of the function, without the stack frames of this module."""
    frames = traceback.extract_tb(error.__traceback__)
    own = [frame for frame in frames if frame.filename not in (__file__, layout.__file__)]
    return described(type(error).__name__, str(error), request, traceback.format_list(own))


def plain(value):
    """Converts types that JSON lacks, as AWS's runtime does."""
    if isinstance(value, decimal.Decimal):
        return int(value) if value == value.to_integral_value() else float(value)
    if isinstance(value, bytes):
        return value.decode()
    raise TypeError(f"Object of type {type(value).__name__} is not JSON serializable")


class JsonFormatter(logging.Formatter):
    """Formats a record as AWS's runtime does where a function logs JSON."""

    request = tenant = None
    converter = time.gmtime

    def format(self, record):
        line = {
            "timestamp": self.formatTime(record, "%Y-%m-%dT%H:%M:%SZ"),
            "level": record.levelname,
            "message": record.getMessage(),
            "logger": record.name,
        }
        if record.exc_info and record.exc_info[0]:
            kind, error, trace = record.exc_info
            line["stackTrace"] = traceback.format_list(traceback.extract_tb(trace))
            line["errorType"], line["errorMessage"] = kind.__name__, str(error)
        if JsonFormatter.request:
            line["requestId"] = JsonFormatter.request
        if JsonFormatter.tenant:
            line["tenantId"] = JsonFormatter.tenant
        return json.dumps(line, default=str, ensure_ascii=False)


def add_request(record: logging.LogRecord) -> bool:
    """Adds the attribute that AWS's text format and many functions' own formats name."""
    record.aws_request_id = JsonFormatter.request or ""
    return True


def keep_basic_level() -> None:
    """Makes `basicConfig` set its level, although the root logger has a handler. Functions that
    rely on it would otherwise lose their records."""
    configure = logging.basicConfig

    def with_level(**options: object) -> None:
        configure(**options)
        if options.get("level") is not None:
            logging.getLogger().setLevel(options["level"])

    logging.basicConfig = with_level


def set_up_logging():
    """Gives the root logger a handler. Functions rely on it, and only set a level."""
    is_json = os.environ.get("AWS_LAMBDA_LOG_FORMAT") == "JSON"
    text = logging.Formatter(TEXT_FORMAT, "%Y-%m-%dT%H:%M:%S")
    text.converter = time.gmtime
    handler = logging.StreamHandler(sys.stdout)
    handler.addFilter(add_request)
    handler.setFormatter(JsonFormatter() if is_json else text)
    logging.getLogger().addHandler(handler)
    if is_json:
        level = os.environ.get("AWS_LAMBDA_LOG_LEVEL", "INFO")
        logging.getLogger().setLevel({"TRACE": logging.DEBUG, "FATAL": logging.CRITICAL}.get(level, level))
    else:
        keep_basic_level()


def show(error):
    if os.environ.get("AWS_LAMBDA_LOG_FORMAT") == "JSON":
        stamp = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        return print(json.dumps({"timestamp": stamp, "log_level": "ERROR", **error}), flush=True)
    trace = "".join(error["stackTrace"])
    print(f"[ERROR] {error['errorType']}: {error['errorMessage']}", end="\n" if not trace else "\nTraceback (most recent call last):\n" + trace)
    sys.stdout.flush()


def carry_out(api, function, headers, event):
    request = headers.get("Lambda-Runtime-Aws-Request-Id")
    trace = headers.get("Lambda-Runtime-Trace-Id")
    if trace:
        os.environ["_X_AMZN_TRACE_ID"] = trace
    JsonFormatter.request, JsonFormatter.tenant = request, headers.get("Lambda-Runtime-Aws-Tenant-Id")
    place = f"/invocation/{request}"
    try:
        answer = function(json.loads(event), Context(headers))
    except Exception as error:  # Any exception is reported to the caller.
        told = failed(error, request)
        show(told)
        return api.report(place + "/error", told)
    try:
        body = answer if isinstance(answer, bytes) else json.dumps(answer, default=plain, ensure_ascii=False).encode()
    except Exception as error:
        told = described("Runtime.MarshalError", f"Unable to marshal response: {error}", request)
        show(told)
        return api.report(place + "/error", told)
    sys.stdout.flush()
    sys.stderr.flush()
    api.call("POST", place + "/response", body, {"Content-Type": "application/json"})


def main():
    handler, address, root = sys.argv[1], os.environ["AWS_LAMBDA_RUNTIME_API"], os.environ["LAMBDA_TASK_ROOT"]
    sys.path[0] = root
    layout.extend_module_path()
    try:
        from awslambdaric.__main__ import main as run
    except ImportError:
        run = None
    if run is not None:
        return run(["awslambdaric", handler])
    # Unbuffered, so that output is logged even before its line ends.
    sys.stdout.reconfigure(line_buffering=True)
    set_up_logging()
    api = Api(address)
    try:
        function = load(handler)
    except Unloadable as error:
        told = described(error.kind, str(error), "", error.trace)
        show(told)
        api.report("/init/error", told)
        sys.exit(1)
    except Exception as error:
        told = failed(error, "")
        show(told)
        api.report("/init/error", told)
        sys.exit(1)
    while True:
        status, headers, event = api.call("GET", "/invocation/next")
        if status != 200:
            sys.exit(1)
        carry_out(api, function, headers, event)


main()
