"""The cluster's endpoint forwards the calls of other services, for callers who may make them."""

import re
from urllib.parse import urlsplit

import boto3
import botocore
import botocore.credentials
import pytest
import requests

from conftest import TOOLS, Node, eventually, fetch, refused
from functions import NODE
from identities import ACCOUNT, role, statement, trust, user
from local_cloud import EVALUATE, Cloud, unique
from manual import run
from signatures import ROOT, signed
from stacks import Stack, ref, resource, stored, upload

KEY = {"id": {"S": "a"}}


@pytest.fixture(scope="module")
def cloud(tmp_path_factory, moto):
    with Cloud(tmp_path_factory.mktemp("cloud"), moto) as started:
        yield started


@pytest.fixture(scope="module")
def data(cloud):
    """A table, a queue, a topic and a bucket with each of the names `mine` and `other`."""
    for name in ("mine", "other"):
        cloud.client("dynamodb").create_table(
            TableName=name,
            KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}],
            AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}],
            BillingMode="PAY_PER_REQUEST",
        )
        cloud.client("sqs").create_queue(QueueName=name)
        cloud.client("sns").create_topic(Name=name)
        cloud.client("s3").create_bucket(Bucket=name)
        cloud.client("s3").put_object(Bucket=name, Key="a b/ü+", Body=name)


def test_env_names_only_the_cluster(cloud, moto):
    for flags in ("", "--shell terraform"):
        ports = re.findall(r"http://[\w.]+:(\d+)", run(f"turnpike env {flags}", cloud.directory))
        assert set(ports) == {str(urlsplit(cloud.endpoint).port)}
    assert f"AWS_ENDPOINT_URL='{moto}'" in run(
        f"turnpike env --aws-endpoint {moto}", cloud.directory
    )


def test_a_tool_finds_its_template_and_the_buckets_of_both_places(cloud, moto):
    buckets = {name: resource("S3::Bucket") for name in ("Files", "SamCliSourceBucket")}
    stack, s3 = Stack(cloud), cloud.client("s3")
    stack.call("create_stack", TemplateURL=upload(cloud, {"Resources": buckets}))
    ids = stack.wait("CREATE_COMPLETE").ids()
    for bucket in ids.values():
        s3.put_object(Bucket=bucket, Key="k", Body=b"x" * 3_000_000)
        assert s3.head_object(Bucket=bucket, Key="k")["ContentLength"] == 3_000_000
        assert len(s3.get_object(Bucket=bucket, Key="k")["Body"].read()) == 3_000_000
    names = lambda client: {it["Name"] for it in client.list_buckets()["Buckets"]} & {*ids.values()}
    assert names(s3) == {*ids.values()}
    assert names(boto3.Session("a", "b").client("s3", endpoint_url=moto)) == {ids["Files"]}


def test_strangers_are_not_forwarded(cloud, data):
    refused(cloud.client("sqs", secret="wrong").list_queues, "InvalidSignatureException", 403)
    refused(cloud.client("s3", secret="wrong").list_buckets, "SignatureDoesNotMatch", 403)
    for service, operation in [
        ("sqs", "list_queues"),
        ("s3", "list_buckets"),
        ("cognito-idp", "list_user_pools"),
    ]:
        client = cloud.client(
            service, signature_version=botocore.UNSIGNED, parameter_validation=False
        )
        with pytest.raises(client.exceptions.ClientError) as caught:
            getattr(client, operation)()
        assert caught.value.response["ResponseMetadata"]["HTTPStatusCode"] == 403
    headers = {"X-Amz-Target": "AWSCognitoIdentityProviderService.SignUp"}
    assert fetch(cloud.endpoint, "POST", headers, b'{"a": "&Action=ListUserPools&"}').status == 403
    assert "must be a JSON object" in fetch(cloud.endpoint, "POST", headers, b'{"a": NaN}').text
    chunks = b"".join(
        b"1\r\n%c\r\n" % it for it in b'{"MaxResults": 1, "a": "&Action=ListUserPools&"}'
    )
    headers["X-Amz-Content-Sha256"] = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"
    assert fetch(cloud.endpoint, "POST", headers, chunks + b"0\r\n\r\n").status == 400
    root = botocore.credentials.Credentials(
        cloud.left["access_key_id"], cloud.left["secret_access_key"]
    )
    assert (
        signed(f"{cloud.endpoint}/moto-api/reset", root, "POST", b"", service="sqs").status == 400
    )


CALLS = {
    "get": ("dynamodb", lambda it, name: it.get_item(TableName=name, Key=KEY)),
    "batch": ("dynamodb", lambda it, name: it.batch_get_item(RequestItems={name: {"Keys": [KEY]}})),
    "send": (
        "sqs",
        lambda it, name: it.send_message(QueueUrl=f"http://sqs/{ACCOUNT}/{name}", MessageBody="a"),
    ),
    "publish": (
        "sns",
        lambda it, name: it.publish(
            TopicArn=f"arn:aws:sns:us-east-1:{ACCOUNT}:{name}", Message="a" * 50_000
        ),
    ),
    "read": ("s3", lambda it, name: it.get_object(Bucket=name, Key="a b/ü+")),
    "copy": (
        "s3",
        lambda it, name: it.copy_object(
            Bucket="mine", Key="copy", CopySource={"Bucket": name, "Key": "a b/ü+"}
        ),
    ),
    "delete": (
        "s3",
        lambda it, name: it.delete_objects(Bucket=name, Delete={"Objects": [{"Key": "k"}]}),
    ),
}


def is_allowed(call):
    try:
        return bool(call())
    except botocore.exceptions.ClientError as error:
        assert "not authorized" in error.response["Error"]["Message"]
        return False


@pytest.mark.parametrize("account", [ACCOUNT, "123456789012"])
@pytest.mark.parametrize("effect", ["Allow", "Deny"])
def test_policies_name_resources_by_either_account(cloud, data, account, effect):
    name = "mine" if effect == "Allow" else "other"
    arns = [f"arn:aws:{it}:us-east-1:{account}:*{name}" for it in ("dynamodb", "sqs", "sns")]
    statements = [statement("*", [*arns, f"arn:aws:s3:::{name}/*"], effect)]
    with user(
        cloud.client("iam"), "ann", *statements, *[statement("*")] * (effect == "Deny")
    ) as keys:
        for label, (service, call) in CALLS.items():
            client = cloud.client(service, **keys)
            assert [is_allowed(lambda: call(client, it)) for it in ("mine", "other")] == [
                True,
                False,
            ], label
        # The node does not know the resources of this call.
        items = [{"Get": {"TableName": "other", "Key": KEY}}]
        assert not is_allowed(
            lambda: cloud.client("dynamodb", **keys).transact_get_items(TransactItems=items)
        )


def test_a_policy_that_the_node_cannot_evaluate_allows_nothing(cloud, data):
    iam, own_items = (
        cloud.client("iam"),
        {"ForAllValues:StringEquals": {"dynamodb:LeadingKeys": "b"}},
    )
    with user(
        iam, "ann", statement("route53:*"), statement("dynamodb:*", Condition=own_items)
    ) as keys:
        assert is_allowed(cloud.client("route53", **keys).list_hosted_zones)
        assert not is_allowed(
            lambda: cloud.client("dynamodb", **keys).get_item(TableName="mine", Key=KEY)
        )
    with user(iam, "ann", statement("*"), statement("route53:Delete*", effect="Deny")) as keys:
        assert not is_allowed(lambda: cloud.client("route53", **keys).delete_hosted_zone(Id="Z"))


def test_other_spellings_do_not_escape_a_denial(cloud, data):
    denials = statement("sqs:*", effect="Deny"), statement("s3:*", "arn:aws:s3:::other/k", "Deny")
    cloud.client("s3").put_object(Bucket="other", Key="k")
    with user(cloud.client("iam"), "ann", statement("*"), *denials) as keys:
        own = botocore.credentials.Credentials(*keys.values())
        for service, path in [("s3express", "other/k"), ("queue", "?Action=ListQueues")]:
            assert signed(f"{cloud.endpoint}/{path}", own, service=service).status in (
                400,
                403,
                404,
            )
        s3 = cloud.new_client("s3", **keys)
        s3.meta.events.register(
            "before-sign",
            lambda request, **_: request.headers.replace_header("x-amz-copy-source", "other/k;x"),
        )
        assert not is_allowed(lambda: s3.copy_object(Bucket="mine", Key="k", CopySource="other/k"))
    assert cloud.client("sqs", user_agent_extra="region/eu-west-1").get_queue_url(QueueName="mine")


def test_further_parameters_need_no_further_actions(cloud, data):
    place = {"Bucket": "mine", "Key": "a b/ü+"}
    upload = cloud.client("s3").create_multipart_upload(**place)["UploadId"]

    def add_remarks(request, **_):
        request.url += "&A-user=ann&x-trace=1"

    with user(
        cloud.client("iam"), "ann", statement(["s3:GetObject", "s3:ListMultipartUploadParts"])
    ) as keys:
        s3 = cloud.new_client("s3", **keys)
        s3.meta.events.register("before-sign", add_remarks)
        assert s3.get_object(PartNumber=1, **place)["Body"].read() == b"mine"
        assert s3.list_parts(UploadId=upload, **place)["UploadId"] == upload


def test_a_role_does_not_restrict_a_function_at_the_emulator(cloud):
    function = cloud.function(EVALUATE)
    with role(cloud.client("iam"), "idle", trust({"Service": "lambda.amazonaws.com"})) as arn:
        cloud.client("lambda").update_function_configuration(FunctionName=function, Role=arn)
        calls = (
            "aws('events').list_rules()['Rules'], aws('sns').list_subscriptions()['Subscriptions']"
        )
        assert cloud.evaluate(calls, function) == [[], []]


def test_changes_are_audited_without_their_input(cloud):
    cloud.client("secretsmanager").create_secret(Name=unique(), SecretString="hidden text")
    named = [{"AttributeKey": "EventName", "AttributeValue": "CreateSecret"}]
    (event,) = eventually(
        lambda: cloud.client("cloudtrail").lookup_events(LookupAttributes=named)["Events"]
    )
    assert event["AccessKeyId"] == cloud.left["access_key_id"] and "hidden" not in str(event)


def test_presigned_urls_survive_a_restart(cloud, data):
    urls, where = (
        [],
        {"Bucket": "mine", "Key": "a b/ü+", "ResponseContentDisposition": "inline; a=b"},
    )
    for version in (None, "s3v4"):
        s3 = f"boto3.client('s3', config=botocore.config.Config(signature_version={version!r}))"
        urls.append(cloud.evaluate(f"{s3}.generate_presigned_url('get_object', {where})"))
        place = {"Bucket": "mine", "Key": unique(), "ContentType": "a/b", "Metadata": {"by": "ann"}}
        put = cloud.evaluate(f"{s3}.generate_presigned_url('put_object', {place})")
        assert (
            fetch(put, "PUT", {"Content-Type": "c/d", "x-amz-meta-by": "ann"}, b"up").status == 403
        )
        assert (
            fetch(put, "PUT", {"Content-Type": "a/b", "x-amz-meta-by": "ann"}, b"up").status == 200
        )
        assert cloud.evaluate(f"{s3}.head_object(Bucket='mine', Key='{place['Key']}')")[
            "Metadata"
        ] == {"by": "ann"}
    cloud.start()
    for url in urls:
        assert url.startswith(cloud.endpoint) and fetch(url).text == "mine"
        assert {fetch(it).status for it in (url.replace("/mine/", "/other/"), url + "&acl")} == {
            403
        }
    assert fetch(cloud.client("s3").generate_presigned_url("get_object", where, -60)).status == 403


@pytest.mark.skipif(
    not (TOOLS / "deploy/installed").exists(), reason="tests/fetch-tools has not installed the tool"
)
def test_the_old_javascript_sdk_presigns_for_the_cluster(cloud, data):
    code = """const s3 = new (require('aws-sdk/clients/s3'))()
        exports.handler = async it => [s3.getSignedUrl('getObject', it), `${(await s3.getObject(it).promise()).Body}`]"""
    function = cloud.function(code, NODE, NODE_PATH=f"{TOOLS}/deploy/node_modules")
    url, read = cloud.evaluate({"Bucket": "mine", "Key": "a b/ü+"}, function)
    assert url.startswith(cloud.endpoint) and fetch(url).text == read == "mine"


@pytest.mark.parametrize("version", [None, "s3v4"])
def test_a_presigned_form_uploads_only_what_its_policy_allows(cloud, version):
    bucket, s3 = cloud.bucket(), cloud.client("s3", signature_version=version)
    form = s3.generate_presigned_post(
        bucket, "in/${filename}", Conditions=[["content-length-range", 1, 300_000]]
    )
    post = lambda file, **more: (
        requests.post(
            form["url"], form["fields"] | more, files={"file": ("a.txt", file)}
        ).status_code
    )
    assert [post("a", key="out/a"), post("a", acl="public-read"), post("a", policy="e30=")] == [
        403
    ] * 3
    assert [post(b"\r\n-" * size) for size in (100_001, 1, 100_000)] == [400, 204, 204]
    assert s3.get_object(Bucket=bucket, Key="in/a.txt")["Body"].read() == b"\r\n-" * 100_000


def test_browsers_pass_their_preflight_requests(cloud):
    bucket, origin = cloud.bucket(), "https://app.example"
    rules = {"CORSRules": [{"AllowedOrigins": [origin], "AllowedMethods": ["PUT"]}]}
    cloud.client("s3").put_bucket_cors(Bucket=bucket, CORSConfiguration=rules)
    headers = {"Origin": origin, "Access-Control-Request-Method": "PUT"}
    assert (
        fetch(f"{cloud.endpoint}/{bucket}/k", "OPTIONS", headers).headers[
            "Access-Control-Allow-Origin"
        ]
        == origin
    )
    allowed = fetch(
        cloud.endpoint, "OPTIONS", headers | {"Access-Control-Request-Headers": "x-amz-target"}
    )
    assert allowed.headers["Access-Control-Allow-Headers"] == "x-amz-target"


def test_a_gateway_listener_serves_presigned_urls_and_nothing_else(tmp_path, moto, data):
    node = Node(tmp_path, 1).start("--aws-endpoint", moto, "--s3-url", "http://s3.example.test")
    try:
        gateway = f"http://{node.wait_ready().address('gateway')}"
        session = boto3.Session(ROOT.access_key, ROOT.secret_key, region_name="us-east-1")
        for style in ("path", "virtual"):
            config = botocore.config.Config(
                signature_version="s3v4", s3={"addressing_style": style}
            )
            s3 = session.client("s3", endpoint_url="http://s3.example.test", config=config)
            url = urlsplit(
                s3.generate_presigned_url("get_object", {"Bucket": "mine", "Key": "a b/ü+"})
            )
            assert (
                fetch(f"{gateway}{url.path}?{url.query}", headers={"Host": url.netloc}).text
                == "mine"
            )
        for path, service in [
            ("/restapis", "apigateway"),
            ("/_turnpike/status", "s3"),
            ("/", "sqs"),
        ]:
            response = signed(gateway + path, headers={"Host": "s3.example.test"}, service=service)
            assert response.json() == {"message": "Forbidden"}
    finally:
        node.stop()


def test_each_region_has_its_own_bootstrap(cloud):
    name, regions = "/cdk-bootstrap/q/version", ["us-east-1", "eu-west-1"]
    template = {
        "Resources": {"Version": stored(ref("AWS::Region"), Name=name)},
        "Outputs": {"Key": {"Value": "k", "Export": {"Name": "CdkBootstrap-q-FileAssetKeyArn"}}},
    }
    stacks = [Stack(cloud, cloud.client("cloudformation", region)) for region in regions]
    for stack in stacks:
        stack.name = stack.id = "CDKToolkit"
        refused(stack.describe, "ValidationError", 400)
        stack.create(template)
    for region, stack in zip(regions, stacks, strict=True):
        assert cloud.client("ssm", region).get_parameter(Name=name)["Parameter"]["Value"] == region
        assert (
            stack.client.describe_stacks(StackName="CDKToolkit")["Stacks"][0]["StackId"] == stack.id
        )
        stack.delete()
        refused(
            lambda: cloud.client("ssm", region).get_parameter(Name=name), "ParameterNotFound", 400
        )
    assert stacks[0].client.list_exports()["Exports"] == []
