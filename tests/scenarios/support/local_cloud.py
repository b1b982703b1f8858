"""A quickstart with functions and an emulator, as docs/applications.md starts it."""

import contextlib
import functools
import json
import sysconfig
import uuid

import boto3
import botocore.config

from aws_environment import WITHOUT
from functions import PYTHON, call, make
from identities import policy, statement, trust
from manual import free_ports, quickstart, run

#: A function that evaluates its event, with boto3.
EVALUATE = """
import functools, json, os, urllib.request, boto3, botocore.config, requests
aws = functools.cache(boto3.client)
def handler(event, context):
    return json.loads(json.dumps(eval(event, globals()), default=str))
"""


def unique():
    return "n" + uuid.uuid4().hex[:12]


class Cloud(contextlib.ExitStack):
    """Its clients know only the one endpoint. The role of its functions may do everything."""

    def __init__(self, directory, moto):
        super().__init__()
        self.directory, self.ports = directory, free_ports()
        self.flags = ["--functions", "on", "--aws-endpoint", moto]
        self.client = functools.cache(self.new_client)
        self.start()
        iam, trusted = self.client("iam"), trust({"Service": "lambda.amazonaws.com"})
        iam.create_role(RoleName="lambda", Path="/service-role/", AssumeRolePolicyDocument=trusted)
        iam.put_role_policy(
            RoleName="lambda", PolicyName="all", PolicyDocument=policy(statement("*"))
        )
        self.evaluator = self.function(EVALUATE)

    def start(self):
        """Starts the quickstart, after stopping it if it runs."""
        self.close()
        # Nothing reads its log, so the pipe must not fill.
        quiet = {"RUST_LOG": "warn"}
        self.printed = self.enter_context(quickstart(self.directory, self.ports, quiet, self.flags))
        self.left = json.loads((self.directory / ".turnpike/quickstart.json").read_text())
        self.endpoint = self.left["endpoint"]

    def new_client(self, service, region="us-east-1", key=None, secret=None, token=None, **options):
        return boto3.client(
            service,
            region,
            endpoint_url=self.endpoint,
            aws_access_key_id=key or self.left["access_key_id"],
            aws_secret_access_key=secret or self.left["secret_access_key"],
            aws_session_token=token,
            config=botocore.config.Config(retries={"max_attempts": 0}, read_timeout=150, **options),
        )

    def function(self, code, runtime=PYTHON, **variables):
        """Creates a function, and returns its ARN."""
        variables |= {"PYTHONPATH": sysconfig.get_path("purelib"), **WITHOUT}
        more = {"Timeout": 120, "MemorySize": 1024, "Environment": {"Variables": variables}}
        files = {"app.py" if runtime == PYTHON else "app.js": code}
        return make(self.client("lambda"), unique(), files, runtime, **more)["FunctionArn"]

    def allow(self, function, service, source):
        self.client("lambda").add_permission(
            FunctionName=function,
            StatementId=unique(),
            Action="lambda:InvokeFunction",
            Principal=f"{service}.amazonaws.com",
            SourceArn=source,
        )

    def evaluate(self, event, function=None):
        called = call(self.client("lambda"), function or self.evaluator, event)
        assert not called.error, called.payload
        return called.json()

    def bucket(self):
        name = unique()
        self.client("s3").create_bucket(Bucket=name)
        return name

    def curl(self, url, *options):
        """Calls a URL with the trust that `turnpike env` gives."""
        command = f"turnpike env -- curl -sS --noproxy '*' {' '.join(options)} '{url}'"
        return run(command, self.directory)
