"""S3 and SSM, as far as deploy tools need them."""

import hashlib
import io
import json
import os
import random
import subprocess
import uuid
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from conftest import KEY, SECRET, Node, Turns, fetch, nodes, plain, refused
from functions import ECHO, PYTHON, ROLE, package
from identities import policy, statement, user

TRAILING = {"x-amz-trailer": "x-amz-checksum-crc32", "x-amz-decoded-content-length": "9"}
CHUNKS = b"4\r\n1234\r\n5\r\n56789\r\n0\r\nx-amz-checksum-crc32:y/Q5Jg==\r\n\r\n"
STREAMING = "STREAMING-UNSIGNED-PAYLOAD-TRAILER"


@pytest.fixture(scope="module")
def s3(three: list[Node]) -> Turns:
    return Turns(three, "s3")


@pytest.fixture(scope="module")
def ssm(three: list[Node]) -> Turns:
    return Turns(three, "ssm")


@pytest.fixture
def bucket(s3: Turns) -> str:
    name = f"b-{uuid.uuid4()}"
    s3.create_bucket(Bucket=name)
    return name


def signed(method: str, url: str, stated: str, headers: dict[str, str]) -> tuple[Any, AWSRequest]:
    """A request whose signature says `stated` of its body, and what has signed it."""
    signer = S3SigV4Auth(Credentials(KEY, SECRET), "s3", "us-east-1")
    signer.payload = lambda _: stated
    request = AWSRequest(method, url, headers)
    signer.add_auth(request)
    return signer, request


def outcome(request: AWSRequest, body: bytes) -> str:
    """The code of the error, or nothing."""
    answer = fetch(request.url, request.method, dict(request.headers), body)
    return "" if answer.status == 200 else answer.text.split("Code>")[1].removesuffix("</")


def test_an_object_is_read_as_it_was_written(s3: Turns, bucket: str) -> None:
    kept = {
        "ContentType": "text/plain",
        "Metadata": {"filesha256": "a="},
        "CacheControl": "no-store",
    }
    for key in ["a b+c;=&<ü>%2F", "/x//../y/", "k" * 1024]:
        place = {"Bucket": bucket, "Key": key}
        etag = s3.put_object(**place, Body=b"0123456789", **kept)["ETag"]
        assert etag == f'"{hashlib.md5(b"0123456789").hexdigest()}"'
        assert (
            s3.head_object(**place).items() >= {**kept, "ContentLength": 10, "ETag": etag}.items()
        )
        assert s3.list_objects_v2(Bucket=bucket, Prefix=key[:3])["Contents"][0]["Key"] == key
    for asked, expected in [("2-3", b"23"), ("8-", b"89"), ("-1", b"9"), ("9-99", b"9")]:
        assert (
            s3.get_object(**place, Range=f"bytes={asked}", IfMatch=etag)["Body"].read() == expected
        )
    refused(lambda: s3.get_object(**place, IfNoneMatch=etag), "304", 304)
    s3.copy_object(Bucket=bucket, Key="copy", CopySource=place)
    s3.delete_object(**place)
    copy = s3.get_object(Bucket=bucket, Key="copy")
    assert (copy["Body"].read(), copy["Metadata"]) == (b"0123456789", kept["Metadata"])
    assert copy["ChecksumCRC32"] == "poTHxg=="


def test_buckets_are_listed_by_region(s3, bucket):
    for region, expected in [("us-east-1", [bucket]), ("eu-west-1", [])]:
        listed = s3.list_buckets(Prefix=bucket, BucketRegion=region)["Buckets"]
        assert [it["Name"] for it in listed] == expected


def test_refusals_of_s3(s3: Turns, bucket: str) -> None:
    s3.put_object(Bucket=bucket, Key="k", Body=b"kept")
    copy = {"Key": "other", "CopySource": f"{bucket}/k"}
    part = copy | {"UploadId": "1", "PartNumber": 1}
    sized = {"Objects": [{"Key": "k", "Size": 1}]}
    for operation, members, code, status in [
        ("create_bucket", {"ObjectLockEnabledForBucket": True}, "NotImplemented", 501),
        ("copy_object", copy | {"ExpectedSourceBucketOwner": "1" * 12}, "AccessDenied", 403),
        ("copy_object", copy | {"CopySourceSSECustomerAlgorithm": "AES256"}, "NotImplemented", 501),
        ("upload_part_copy", part | {"CopySourceRange": "bytes=0-4"}, "InvalidArgument", 400),
        ("upload_part_copy", part | {"CopySourceIfMatch": "other"}, "PreconditionFailed", 412),
        ("upload_part_copy", part, "NoSuchUpload", 404),
        ("delete_object", {"Key": "k", "IfMatchSize": 1}, "NotImplemented", 501),
        ("delete_objects", {"Delete": sized}, "NotImplemented", 501),
        (
            "create_bucket",
            {"CreateBucketConfiguration": {"Tags": []}},
            "BucketAlreadyOwnedByYou",
            409,
        ),
        ("create_bucket", {"Bucket": "Upper"}, "InvalidBucketName", 400),
        ("create_bucket", {"Bucket": "docs"}, "BucketAlreadyExists", 409),
        ("delete_bucket", {}, "BucketNotEmpty", 409),
        ("delete_bucket_website", {}, "NotImplemented", 501),
        ("get_bucket_location", {"ExpectedBucketOwner": "1" * 12}, "AccessDenied", 403),
        ("get_bucket_encryption", {}, "ServerSideEncryptionConfigurationNotFoundError", 404),
        ("put_bucket_policy", {"Policy": "no"}, "MalformedPolicy", 400),
        ("list_objects_v2", {"ContinuationToken": "?"}, "InvalidArgument", 400),
        ("put_object", {"Bucket": "none", "Key": "k"}, "NoSuchBucket", 404),
        ("put_object", {"Key": "k" * 1025}, "KeyTooLongError", 400),
        ("put_object", {"Key": "k", "IfNoneMatch": "*"}, "PreconditionFailed", 412),
        ("put_object", {"Key": "k", "Metadata": {"a": "b" * 5000}}, "MetadataTooLarge", 400),
        ("put_object", {"Key": "k", "ObjectLockMode": "COMPLIANCE"}, "NotImplemented", 501),
        ("put_object_acl", {"Key": "k", "ACL": "private"}, "NotImplemented", 501),
        ("get_object", {"Key": "other"}, "NoSuchKey", 404),
        ("get_object", {"Key": "k", "Range": "bytes=4-"}, "InvalidRange", 416),
        ("get_object", {"Key": "k", "IfMatch": "other"}, "PreconditionFailed", 412),
        ("delete_object", {"Key": "k", "VersionId": "1"}, "InvalidArgument", 400),
        ("abort_multipart_upload", {"Key": "k", "UploadId": "1"}, "NoSuchUpload", 404),
    ]:
        refused(partial(getattr(s3, operation), **{"Bucket": bucket} | members), code, status)
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"kept"


def test_lists_have_pages_and_a_bucket_is_emptied(s3: Turns, bucket: str) -> None:
    keys = ["a.b", "a/1", "a/2", "a0", "b c/d/e", "z"]
    for key in reversed(keys):
        s3.put_object(Bucket=bucket, Key=key)
    for operation in ["list_objects", "list_objects_v2", "list_object_versions"]:
        for delimiter, expected in [("", keys), ("/", ["a.b", "a/", "a0", "b c/", "z"])]:
            pages = s3.get_paginator(operation).paginate(
                Bucket=bucket, Delimiter=delimiter, MaxKeys=1
            )
            names = pages.search("Contents[].Key || Versions[].Key || CommonPrefixes[].Prefix")
            assert list(names) == expected, operation
    tags = {"TagSet": [{"Key": "a", "Value": ""}]}
    s3.put_bucket_tagging(Bucket=bucket, Tagging=tags)
    assert plain(s3.get_bucket_tagging(Bucket=bucket)) == tags
    objects = [{"Key": key} for key in [*keys, "z", "never"]]
    assert s3.delete_objects(Bucket=bucket, Delete={"Objects": objects})["Deleted"] == objects
    assert len(s3.list_buckets(Prefix=bucket)["Buckets"]) == 1
    s3.delete_bucket(Bucket=bucket)
    refused(lambda: s3.head_bucket(Bucket=bucket), "404", 404)


def test_bodies_are_what_their_heads_say(three: list[Node], s3: Turns, bucket: str) -> None:
    url, data, unsigned = f"{three[0].admin}/{bucket}/k", b"123456789", "UNSIGNED-PAYLOAD"
    for stated, headers, body, code in [
        (unsigned, {"x-amz-checksum-crc32c": "4waSgw=="}, data, ""),
        (unsigned, {"x-amz-checksum-crc64nvme": "rosUhgp5mIg="}, data, ""),
        (unsigned, {"x-amz-checksum-sha1": "98O8HYCOBHMq32eZZczDTKeuNEE="}, data, ""),
        (unsigned, {"x-amz-checksum-crc32c": "4waSgw=="}, b"other", "BadDigest"),
        (unsigned, {"content-md5": "JfnnlDI7RTiF9RgfG2JNCw=="}, b"other", "BadDigest"),
        (hashlib.sha256(data).hexdigest(), {}, b"other", "XAmzContentSHA256Mismatch"),
        (STREAMING, TRAILING | {"content-encoding": "aws-chunked"}, CHUNKS, ""),
        (STREAMING, TRAILING, CHUNKS.replace(b"12", b"21"), "BadDigest"),
        (STREAMING, TRAILING, CHUNKS[:22], "MalformedTrailerError"),
        (STREAMING, TRAILING, CHUNKS[:15], "IncompleteBody"),
        (STREAMING, TRAILING, b"ffffffffffffffff\r\n", "IncompleteBody"),
    ]:
        assert outcome(signed("PUT", url, stated, headers)[1], body) == code, (headers, body)
        found = s3.get_object(Bucket=bucket, Key="k")
        assert (found["Body"].read(), found.get("ContentEncoding")) == (data, None)
    _, deletion = signed("POST", f"{three[0].admin}/{bucket}?delete", unsigned, {})
    for body in [b"<Delete>" * 100_000, b'<a b="/>">' * 100_000, b"<Delete/>", b"\xff"]:
        assert outcome(deletion, body) == "MalformedXML"


def test_signed_chunks(three: list[Node], s3: Turns, bucket: str) -> None:
    url, stated = f"{three[0].admin}/{bucket}/k", "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER"
    signer, request = signed("PUT", url, stated, TRAILING)
    chain = [request.headers["Authorization"][-64:]]

    def sign(kind: str, *texts: str) -> str:
        lines = [
            f"AWS4-HMAC-SHA256-{kind}",
            request.context["timestamp"],
            signer.credential_scope(request),
            chain[-1],
        ]
        lines += [hashlib.sha256(text.encode()).hexdigest() for text in texts]
        chain.append(signer.signature("\n".join(lines), request))
        return chain[-1]

    trailer = "x-amz-checksum-crc32:y/Q5Jg=="
    lines = ["9;chunk-signature=" + sign("PAYLOAD", "", "123456789"), "123456789"]
    lines += ["0;chunk-signature=" + sign("PAYLOAD", "", ""), trailer]
    lines += ["x-amz-trailer-signature:" + sign("TRAILER", trailer + "\n"), "", ""]
    body = "\r\n".join(lines).encode()
    for changed in [body.replace(b"123456789", b"987654321"), body.replace(b"y/Q5", b"AAAA")]:
        assert outcome(request, changed) == "SignatureDoesNotMatch"
    assert outcome(request, body) == ""
    assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"123456789"


def test_virtual_hosts_and_presigned_urls(three: list[Node], bucket: str) -> None:
    node = three[0]
    client = node.client("s3", signature_version="s3v4")
    for host in [f"{bucket}.localhost:1", f"{bucket}.s3.example.com"]:
        _, request = signed("PUT", f"{node.admin}/a/b", "UNSIGNED-PAYLOAD", {"Host": host})
        assert outcome(request, host.encode()) == ""
        url = client.generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a/b"})
        answer = fetch(url)
        assert (answer.text, answer.headers["content-security-policy"]) == (host, "sandbox")
    assert fetch(url.replace("/a/b", "/a/c")).status == 403
    own = client.generate_presigned_url("get_object", {"Bucket": "_turnpike", "Key": "backup"})
    assert "scoped to correct service" in fetch(own).text
    default = node.client("s3").generate_presigned_url("get_object", {"Bucket": bucket, "Key": "a"})
    answer = fetch(default)
    assert answer.status == 403 and "signature_version to s3v4" in answer.text
    refused(node.client("s3", secret="wrong").list_buckets, "SignatureDoesNotMatch", 403)


def test_the_cli_uploads_in_parts(
    three: list[Node], s3: Turns, bucket: str, tmp_path: Path
) -> None:
    def aws(*words: str) -> str:
        keys = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
        command = ["aws", "--endpoint-url", three[0].admin, "s3", *words]
        return subprocess.check_output(command, env=os.environ | keys, text=True, timeout=120)

    data, back = random.randbytes((8 << 20) + 1), io.BytesIO()
    (tmp_path / "large").write_bytes(data)
    aws("cp", str(tmp_path / "large"), f"s3://{bucket}/")
    aws("cp", f"s3://{bucket}/large", f"s3://{bucket}/copy")
    s3.download_fileobj(bucket, "copy", back)
    assert back.getvalue() == data
    assert s3.head_object(Bucket=bucket, Key="large")["ETag"].endswith('-2"')
    assert f"{len(data)} large" in aws("ls", bucket)
    aws("rm", "--recursive", f"s3://{bucket}")
    s3.delete_bucket(Bucket=bucket)


def test_an_upload_needs_its_parts(s3: Turns, bucket: str) -> None:
    place = {"Bucket": bucket, "Key": "k"}
    place["UploadId"] = s3.create_multipart_upload(**place)["UploadId"]
    for number in [1, 2, 2]:
        etag = s3.upload_part(**place, PartNumber=number, Body=b"part")["ETag"]
    for numbers, code in [
        ([1, 2], "EntityTooSmall"),
        ([2, 1], "InvalidPartOrder"),
        ([3], "InvalidPart"),
    ]:
        parts = {"Parts": [{"PartNumber": number, "ETag": etag} for number in numbers]}
        refused(partial(s3.complete_multipart_upload, **place, MultipartUpload=parts), code, 400)
    parts = {"MultipartUpload": {"Parts": [{"PartNumber": 1, "ETag": etag}]}, "MpuObjectSize": 5}
    refused(partial(s3.complete_multipart_upload, **place, **parts), "InvalidRequest", 400)
    assert len(s3.list_multipart_uploads(Bucket=bucket)["Uploads"]) == 1
    s3.abort_multipart_upload(**place)
    assert "Uploads" not in s3.list_multipart_uploads(Bucket=bucket)


def test_policies_decide(three: list[Node], s3: Turns, bucket: str) -> None:
    arn, node = f"arn:aws:s3:::{bucket}", three[0]
    allowed = [
        statement("s3:*Object", f"{arn}/own/*"),
        statement("ssm:*", "arn:aws:ssm:*:*:parameter/own/*"),
    ]
    without_tls = {"Bool": {"aws:SecureTransport": "false"}}
    denials = policy(
        statement("s3:*", f"{arn}/*", "Deny", Principal="*", Condition=without_tls),
        statement("s3:*", f"{arn}/own/locked", "Deny", Principal="*"),
    )
    s3.put_bucket_policy(Bucket=bucket, Policy=denials)
    s3.put_object(Bucket=bucket, Key="other")
    with user(node.client("iam"), "uploader", *allowed) as keys:
        client, store = node.client("s3", **keys), node.client("ssm", **keys)
        client.put_object(Bucket=bucket, Key="own/a")
        for denied in [
            partial(client.put_object, Key="own/locked"),
            partial(client.get_object, Key="other"),
            partial(client.get_object, Key="own/absent"),
            partial(client.copy_object, Key="own/b", CopySource=f"{bucket}/other"),
            client.list_objects_v2,
            client.delete_bucket_policy,
        ]:
            refused(partial(denied, Bucket=bucket), "AccessDenied", 403)
        done = client.delete_objects(
            Bucket=bucket, Delete={"Objects": [{"Key": "own/a"}, {"Key": "other"}]}
        )
        assert (done["Deleted"], done["Errors"][0]["Code"]) == ([{"Key": "own/a"}], "AccessDenied")
        store.put_parameter(Name="/own/a", Value="1", Type="String")
        refused(lambda: store.get_parameters(Names=["/own/a", "/b"]), "AccessDeniedException", 400)
        refused(lambda: store.get_parameters_by_path(Path="/"), "AccessDeniedException", 400)


def test_functions_and_objects_share_blobs_that_backups_have(tmp_path: Path) -> None:
    def backup(node: Node, name: str) -> int:
        return json.loads(
            node.command("cluster", "backup", tmp_path / name, "--output", "json").stdout
        )["packages"]

    place, code = {"Bucket": "code", "Key": "k"}, {"S3Bucket": "code", "S3Key": "k"}
    function = {"FunctionName": "f", "Runtime": PYTHON, "Handler": "app.handler", "Role": ROLE}
    settings = {"environment": {"TURNPIKE_FUNCTIONS": "on"}}
    with nodes(tmp_path, 1, lambda _: settings) as (node,):
        s3, functions = node.client("s3"), node.client("lambda")
        s3.create_bucket(Bucket="code")
        s3.put_object(**place, Body=b"replaced")
        s3.put_object(**place, Body=package(ECHO))
        functions.create_function(**function, Code=code)
        with user(node.client("iam"), "developer", statement("lambda:*")) as keys:
            update = node.client("lambda", **keys).update_function_code
            refused(partial(update, FunctionName="f", **code), "AccessDeniedException", 403)
        functions.delete_function(FunctionName="f")
        node.client("ssm").put_parameter(Name="p", Value="kept", Type="String")
        assert backup(node, "object") == 1
    (tmp_path / "new").mkdir()
    with nodes(tmp_path / "new", 1, lambda _: settings) as (node,):
        assert node.command("cluster", "restore", tmp_path / "object").returncode == 0
        assert node.client("ssm").get_parameter(Name="p")["Parameter"]["Value"] == "kept"
        s3, functions = node.client("s3"), node.client("lambda")
        functions.create_function(**function, Code=code)
        s3.delete_object(**place)
        upload = s3.create_multipart_upload(**place)["UploadId"]
        s3.upload_part(**place, UploadId=upload, PartNumber=1, Body=b"left behind")
        s3.delete_bucket(Bucket="code")
        assert backup(node, "function") == 1
        assert functions.invoke(FunctionName="f", Payload=b"7")["Payload"].read() == b"7"
        functions.delete_function(FunctionName="f")
        assert backup(node, "nothing") == 0


def test_parameters_have_versions_paths_and_tags(ssm: Turns) -> None:
    names, tags = ["/app/a", "/app/b", "/app/b/c", "/apple"], [{"Key": "k", "Value": "v"}]
    for name in names:
        ssm.put_parameter(Name=name, Value="1", Type="String", Tags=tags)
    assert ssm.put_parameter(Name="/app/a", Value="2", Overwrite=True)["Version"] == 2
    arn = ssm.get_parameter(Name="/app/a")["Parameter"]["ARN"]
    found = ssm.get_parameters(Names=["/app/a:1", "/app/a:3", arn, "none"])
    assert [each["Value"] for each in found["Parameters"]] == ["1", "2"]
    assert found["InvalidParameters"] == ["/app/a:3", "none"]
    tagged = {"ResourceType": "Parameter", "ResourceId": "/app/a"}
    assert ssm.list_tags_for_resource(**tagged)["TagList"] == tags
    ssm.remove_tags_from_resource(**tagged, TagKeys=["k"])
    for operation, members, expected in [
        ("get_parameters_by_path", {"Path": "/app"}, names[:2]),
        ("get_parameters_by_path", {"Path": "/app/", "Recursive": True}, names[:3]),
        ("describe_parameters", {"ParameterFilters": [{"Key": "tag:k"}]}, names[1:]),
        ("describe_parameters", {"Filters": [{"Key": "Name", "Values": ["/app/b"]}]}, names[1:3]),
    ]:
        pages = ssm.get_paginator(operation).paginate(**members, MaxResults=2)
        assert list(pages.search("Parameters[].Name")) == expected
    for members, code in [
        ({"Name": "/app/a"}, "ParameterAlreadyExists"),
        ({"Name": "a/b"}, "ValidationException"),
        ({"Name": "/aws/a"}, "ValidationException"),
        ({"Name": "/a" * 16}, "HierarchyLevelLimitExceededException"),
        ({"Value": "v" * 4097}, "ValidationException"),
        ({"Type": "Number"}, "ValidationException"),
        ({"AllowedPattern": r"\d+"}, "ParameterPatternMismatchException"),
    ]:
        refused(
            partial(ssm.put_parameter, **{"Name": "n", "Value": "v1", "Type": "String"} | members),
            code,
            400,
        )
    assert ssm.delete_parameters(Names=names)["DeletedParameters"] == names
    refused(lambda: ssm.delete_parameter(Name="/app/a"), "ParameterNotFound", 400)
    ssm.put_parameter(Name="/app/a", Value="new", Type="String")
    refused(lambda: ssm.get_parameter(Name="/app/a:2"), "ParameterVersionNotFound", 400)


def test_values_are_not_in_the_audit_trail(
    three: list[Node], s3: Turns, ssm: Turns, bucket: str
) -> None:
    secret = "correct horse"
    ssm.put_parameter(Name="word", Value=secret, Type="SecureString")
    s3.put_object(Bucket=bucket, Key="word", Body=json.dumps({"a": secret}))
    assert secret not in ssm.get_parameter(Name="word")["Parameter"]["Value"]
    assert ssm.get_parameter(Name="word", WithDecryption=True)["Parameter"]["Value"] == secret
    trail = three[0].client("cloudtrail")
    for name in ["PutParameter", "PutObject"]:
        wanted = [{"AttributeKey": "EventName", "AttributeValue": name}]
        record = trail.lookup_events(LookupAttributes=wanted)["Events"][0]["CloudTrailEvent"]
        assert '"word"' in record and secret not in record
