"""HTTP APIs that call AWS's services by a subtype, or find private backends there. moto stands in
for AWS, and a backend that echoes where moto lacks the operation."""

import http.server
import json
import re
import threading
import urllib.parse
from collections.abc import Iterator

import boto3
import botocore.client
import pytest

from conftest import Echo, Node, nodes
from http_apis import HttpApi, is_error, url
from pools import served_by, started_targets
from targets import ok

ROLE = "arn:aws:iam::123456789012:role/gateway"
LISTENER = "arn:aws:elasticloadbalancing:us-east-1:123456789012:listener/app/shop/50dc/f2f7"


@pytest.fixture(scope="module")
def node(moto: str, backend: str, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    environment = {"AWS_ENDPOINT_URL": moto, "AWS_ACCESS_KEY_ID": "A", "AWS_SECRET_ACCESS_KEY": "S"}
    for service in ("SFN", "APPCONFIG", "EVENTBRIDGE"):
        environment[f"AWS_ENDPOINT_URL_{service}"] = f"http://{backend}"
    balancing = Balancing(backend)
    for service in ("ELASTIC_LOAD_BALANCING", "ELASTIC_LOAD_BALANCING_V2"):
        environment[f"AWS_ENDPOINT_URL_{service}"] = f"http://127.0.0.1:{balancing.server_port}"
    place = lambda _: {"environment": environment}
    with nodes(tmp_path_factory.mktemp("services"), 1, place) as started:
        yield started[0]
    balancing.shutdown()


class Balancing(http.server.ThreadingHTTPServer):
    """Elastic Load Balancing, whose one load balancer is the backend."""

    def __init__(self, backend: str) -> None:
        super().__init__(("127.0.0.1", 0), Describing)
        host, port = backend.split(":")
        self.answers = {
            ("DescribeListeners", LISTENER): "<DefaultActions><Port>1</Port></DefaultActions>"
            f"<Port>{port}</Port><LoadBalancerArn>shop</LoadBalancerArn>",
            ("DescribeLoadBalancers", "shop"): f"<DNSName>{host}</DNSName>",
        }
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Describing(Echo):
    server: Balancing

    def do_POST(self) -> None:
        form = self.rfile.read(int(self.headers["Content-Length"])).decode()
        action, _, arn = dict(urllib.parse.parse_qsl(form)).values()
        self.say(self.server.answers.get((action, arn), "").encode())


def aws(moto: str, service: str) -> botocore.client.BaseClient:
    keys = {"aws_access_key_id": "A", "aws_secret_access_key": "S"}
    return boto3.client(service, "us-east-1", endpoint_url=moto, **keys)


def operation(subtype: str, **parameters: str) -> dict:
    usual = {"IntegrationType": "AWS_PROXY", "PayloadFormatVersion": "1.0", "CredentialsArn": ROLE}
    return {**usual, "IntegrationSubtype": subtype, "RequestParameters": parameters}


def test_messages_go_through_a_queue(node: Node, moto: str) -> None:
    sqs, api = aws(moto, "sqs"), HttpApi([node])
    queue = {"QueueUrl": sqs.create_queue(QueueName=api.id)["QueueUrl"]}
    attributes = '{"to": {"DataType": "String", "StringValue": "${request.path.to}"}}'
    api.route(
        "POST /{to}",
        operation(
            "SQS-SendMessage", **queue, MessageBody="$request.body", MessageAttributes=attributes
        ),
    )
    api.route("GET /", operation("SQS-ReceiveMessage", **queue, MessageAttributeNames="All"))
    api.route("PUT /", operation("SQS-DeleteMessage", **queue, ReceiptHandle="$request.body"))
    api.route("DELETE /", operation("SQS-PurgeQueue", **queue))
    assert is_error(api.ask("POST /ann"), 400, "Bad Request")
    assert "<MessageId>" in api.ask("POST /ann", body="ä&Action=PurgeQueue".encode()).text
    received = api.ask("GET /").text
    assert "ä&amp;Action=PurgeQueue" in received and "<StringValue>ann<" in received
    assert (
        api.ask("PUT /", body=re.search("<ReceiptHandle>(.*?)<", received)[1].encode()).status
        == 200
    )
    assert [api.ask("POST /bob", body=b"x").status, api.ask("DELETE /").status] == [200, 200]
    assert not sqs.receive_message(**queue).get("Messages")


def test_a_record_has_the_bytes_of_the_body(node: Node, moto: str) -> None:
    kinesis, api = aws(moto, "kinesis"), HttpApi([node])
    kinesis.create_stream(StreamName=api.id, ShardCount=1)
    record = {"StreamName": api.id, "Data": "$request.body", "PartitionKey": "k"}
    api.route("POST /", operation("Kinesis-PutRecord", **record))
    shard = api.ask("POST /", body=b"\x00\xff").json()["ShardId"]
    start = kinesis.get_shard_iterator(
        StreamName=api.id, ShardId=shard, ShardIteratorType="TRIM_HORIZON"
    )
    assert (
        kinesis.get_records(ShardIterator=start["ShardIterator"])["Records"][0]["Data"]
        == b"\x00\xff"
    )


@pytest.mark.parametrize(
    ("subtype", "parameters", "target", "sent"),
    [
        (
            "EventBridge-PutEvents",
            {
                "Detail": "$request.body",
                "DetailType": "t",
                "Source": "s",
                "Resources": '["r"]',
                "Time": "1970-01-01T00:01:00Z",
            },
            "AWSEvents.PutEvents",
            {
                "Entries": [
                    {
                        "Detail": '{"a":"x/y"}',
                        "DetailType": "t",
                        "Source": "s",
                        "Resources": ["r"],
                        "Time": 60,
                    }
                ]
            },
        ),
        (
            "StepFunctions-StartExecution",
            {"StateMachineArn": "m", "Input": "$request.body", "Name": "$request.body.none"},
            "AWSStepFunctions.StartExecution",
            {"stateMachineArn": "m", "input": '{"a":"x/y"}'},
        ),
        (
            "StepFunctions-StartSyncExecution",
            {"StateMachineArn": "m"},
            "AWSStepFunctions.StartSyncExecution",
            {"stateMachineArn": "m"},
        ),
        (
            "StepFunctions-StopExecution",
            {"ExecutionArn": "$request.body.a"},
            "AWSStepFunctions.StopExecution",
            {"executionArn": "x/y"},
        ),
        (
            "AppConfig-GetConfiguration",
            {
                "Application": "a",
                "Environment": "e",
                "Configuration": "$request.body.a",
                "ClientId": "c",
            },
            "/applications/a/environments/e/configurations/x%2Fy?client_id=c",
            None,
        ),
    ],
)
def test_calls_are_in_their_services_protocols(
    node: Node, subtype: str, parameters: dict, target: str, sent: dict | None
) -> None:
    api = HttpApi([node])
    api.route("POST /", operation(subtype, **parameters, Region="eu-west-1"))
    seen = api.ask("POST /", body=b'{"a":"x/y"}').json()
    assert seen["headers"].get("X-Amz-Target", [seen["path"]]) == [target]
    assert json.loads(seen["body"] or "null") == sent
    assert "/eu-west-1/" in seen["headers"]["Authorization"][0]


def new_service(cloud_map: botocore.client.BaseClient, namespace: str) -> dict:
    made = cloud_map.create_http_namespace(Name=namespace)["OperationId"]
    created = cloud_map.get_operation(OperationId=made)["Operation"]["Targets"]["NAMESPACE"]
    return cloud_map.create_service(Name="pets", NamespaceId=created)["Service"]


def test_private_backends_are_looked_up(node: Node, moto: str, backend: str) -> None:
    cloud_map, api = aws(moto, "servicediscovery"), HttpApi([node], "dev")
    service = new_service(cloud_map, api.id)
    host, port = backend.split(":")
    attributes = {"AWS_INSTANCE_IPV4": host, "AWS_INSTANCE_PORT": port, "side": "blue"}
    cloud_map.register_instance(ServiceId=service["Id"], InstanceId="i", Attributes=attributes)
    link = api.client.create_vpc_link(Name="link", SubnetIds=["subnet-1"])["VpcLinkId"]
    targets = {side: f"{service['Arn']}?side={side}" for side in ("blue", "green")}
    for name, target in (targets | {"balanced": LISTENER, "unknown": LISTENER + "0"}).items():
        api.route(f"GET /{name}", url(target, ConnectionType="VPC_LINK", ConnectionId=link))
    for name in ("blue", "balanced"):
        seen = api.ask(f"GET /dev/{name}?a").json()
        assert (seen["path"], seen["headers"]["Host"]) == (f"/dev/{name}?a", [api.host])
    for name in ("green", "unknown"):
        assert is_error(api.ask(f"GET /dev/{name}"), 503, "Service Unavailable")


@pytest.mark.parametrize("method", ["GET", "POST"])
def test_a_dead_instance_of_cloud_map_fails_no_request(node: Node, moto: str, method: str) -> None:
    cloud_map, api = aws(moto, "servicediscovery"), HttpApi([node], "dev")
    service = new_service(cloud_map, api.id)
    link = api.client.create_vpc_link(Name="link", SubnetIds=["subnet-1"])["VpcLinkId"]
    with started_targets() as start:
        dead, *alive = start(ok, ok, ok)
        dead.stop()
        for it in dead, *alive:
            address = {"AWS_INSTANCE_IPV4": it.host, "AWS_INSTANCE_PORT": str(it.port)}
            cloud_map.register_instance(
                ServiceId=service["Id"], InstanceId=it.host, Attributes=address
            )
        api.route("ANY /a", url(service["Arn"], ConnectionType="VPC_LINK", ConnectionId=link))
        served = served_by(node.url(api.id, "dev", "/a"), 30, method)
    assert set(served) == {it.host for it in alive}
