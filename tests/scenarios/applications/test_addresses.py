"""The links that applications build lead back to their APIs."""

import json
import re
import socket
import ssl
from urllib.parse import urlsplit

import pytest
from websockets.sync.client import connect

from conftest import fetch
from functions import NODE
from local_cloud import EVALUATE, Cloud
from manual import block, free_ports, quickstart, run
from stacks import Stack, inline_function, ref, resource

LINKS = """
import json, os
def handler(event, context):
    host, about = event["headers"].get("Host") or event["headers"]["host"], event["requestContext"]
    starts = [f"https://{host}", f"https://{about['domainName']}"]
    links = [f"{start}/{about['stage']}/next" for start in starts]
    return {"statusCode": 200, "body": json.dumps(links)}
"""
FRAMEWORK = """
import fastapi, mangum
app = fastapi.FastAPI()
@app.get("/start")
def start(request: fastapi.Request):
    return fastapi.responses.RedirectResponse(request.url_for("end"))
@app.get("/end")
def end():
    return "arrived"
handler = mangum.Mangum(app, lifespan="off")
"""
PUSH = """
import boto3
def handler(event, context):
    about = event["requestContext"]
    url = f"https://{about['domainName']}/{about['stage']}"
    api = boto3.client("apigatewaymanagementapi", endpoint_url=url)
    api.post_to_connection(ConnectionId=about["connectionId"], Data=url)
    return {"statusCode": 200}
"""
ANY_API = "arn:aws:execute-api:us-east-1:000000000000:*"


@pytest.fixture(scope="module")
def cloud(tmp_path_factory, moto):
    with Cloud(tmp_path_factory.mktemp("cloud"), moto) as started:
        yield started


@pytest.fixture(scope="module")
def outputs(cloud):
    function = resource(
        "Serverless::Function",
        Runtime="python3.12",
        Handler="index.handler",
        Timeout=25,
        InlineCode=LINKS,
        Events={"Any": {"Type": "Api", "Properties": {"Path": "/{word}", "Method": "get"}}},
    )
    url = "https://${ServerlessRestApi}.execute-api.${AWS::Region}.amazonaws.com/Prod"
    template = {
        "Transform": "AWS::Serverless-2016-10-31",
        "Resources": {"Function": function},
        "Outputs": {
            "Url": {"Value": {"Fn::Sub": url}},
            "Hint": {"Value": {"Fn::Sub": f"curl {url}/a"}},
        },
    }
    return Stack(cloud).create(template).outputs()


def test_links_from_the_host_and_the_domain_name_lead_back(cloud, outputs):
    url = outputs["Url"]
    # Plugins and frameworks look for these parts.
    api = re.fullmatch(
        r"https://(\w+)\.execute-api\.us-east-1\.amazonaws\.com\.localhost:\d+/Prod", url
    )[1]
    assert outputs["Hint"] == f"curl {url}/a"
    for start, option in [(url, "--http2"), (url, "--http1.1"), (url.replace("https", "http"), "")]:
        assert json.loads(cloud.curl(f"{start}/next", option)) == [f"{url}/next"] * 2
    assert fetch(f"{cloud.endpoint}/_aws/execute-api/{api}/Prod/a").status == 200
    assert url in run("turnpike apis", cloud.directory)


def test_a_frameworks_own_redirect_leads_back(cloud):
    function = cloud.function(FRAMEWORK)
    cloud.allow(function, "apigateway", ANY_API)
    api = cloud.client("apigatewayv2").create_api(Name="a", ProtocolType="HTTP", Target=function)
    assert cloud.curl(f"{api['ApiEndpoint']}/start", "--location") == '"arrived"'
    caller = cloud.function("exports.handler = async url => (await fetch(url)).json()", NODE)
    assert cloud.evaluate(f"{api['ApiEndpoint']}/start", caller) == "arrived"


def test_functions_get_the_address_and_can_call_it(cloud, outputs):
    url = f"{outputs['Url']}/next"
    assert cloud.evaluate(f"requests.get('{url}').json()") == [url] * 2
    code = "exports.handler = async () => [process.env.API, await (await fetch(process.env.API)).json()]"
    function = cloud.function(code, NODE, API=re.sub(r"\.localhost:\d+", "", url))
    assert cloud.evaluate(None, function) == [url, [url] * 2]
    assert url in cloud.evaluate(f"os.popen('curl -sS {url} 2>&1').read()")
    foreign = "https://abcdefghij.execute-api.eu-west-1.amazonaws.com/prod"
    assert cloud.evaluate("os.environ['API']", cloud.function(EVALUATE, API=foreign)) == foreign


def test_a_websocket_function_pushes_to_its_domain_name(cloud):
    function, v2 = cloud.function(PUSH), cloud.client("apigatewayv2")
    cloud.allow(function, "apigateway", ANY_API)
    api = v2.create_api(
        Name="w", ProtocolType="WEBSOCKET", RouteSelectionExpression="$request.body.a"
    )
    uri = f"arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/{function}/invocations"
    made = v2.create_integration(
        ApiId=api["ApiId"], IntegrationType="AWS_PROXY", IntegrationUri=uri
    )
    v2.create_route(
        ApiId=api["ApiId"], RouteKey="$default", Target=f"integrations/{made['IntegrationId']}"
    )
    v2.create_stage(ApiId=api["ApiId"], StageName="live", AutoDeploy=True)
    url = f"{api['ApiEndpoint']}/live"
    trusting = ssl.create_default_context(cafile=cloud.directory / ".turnpike/ca.pem")
    # This client reads and writes in two threads, and sometimes hangs on TLS 1.3's late tickets.
    trusting.maximum_version = ssl.TLSVersion.TLSv1_2
    opened = socket.create_connection(("127.0.0.1", urlsplit(url).port))
    with connect(url, sock=opened, ssl=trusting) as client:
        client.send("hi")
        assert client.recv(60) == url.replace("wss", "https")


def test_a_stack_has_a_function_url(cloud):
    code = (
        "handler = lambda event, context: event['requestContext']['domainName'] + event['rawPath']"
    )
    resources = inline_function("Function", code) | {
        "Url": resource("Lambda::Url", TargetFunctionArn=ref("Function.Arn"), AuthType="NONE"),
        "Public": resource(
            "Lambda::Permission",
            FunctionName=ref("Function"),
            Action="lambda:InvokeFunctionUrl",
            Principal="*",
            FunctionUrlAuthType="NONE",
        ),
    }
    template = {"Resources": resources, "Outputs": {"Url": {"Value": ref("Url.FunctionUrl")}}}
    stack = Stack(cloud).create(template)
    url = stack.outputs()["Url"] + "a/b"
    assert f"https://{cloud.curl(url)}" == url
    assert cloud.evaluate(f"'https://' + requests.get('{url}').text") == url
    resources["Url"]["Properties"]["AuthType"] = "AWS_IAM"
    assert stack.update(template).outputs()["Url"] + "a/b" == url
    assert "Forbidden" in cloud.curl(url)
    stack.delete()


def test_a_function_url_tells_its_function_about_tls(cloud):
    client, function = cloud.client("lambda"), cloud.function("handler = lambda event, _: event")
    grant = {"Action": "lambda:InvokeFunctionUrl", "FunctionUrlAuthType": "NONE"}
    client.add_permission(FunctionName=function, StatementId="a", Principal="*", **grant)
    url = client.create_function_url_config(FunctionName=function, AuthType="NONE")["FunctionUrl"]
    event = json.loads(cloud.curl(f"{url}/$default/a%2Fb", "--http2", "--tlsv1.3"))
    assert event["rawPath"] == "//$default/a%2Fb"
    assert event["headers"]["x-amzn-tls-version"] == "TLSv1.3"
    assert event["headers"]["x-amzn-tls-cipher-suite"].startswith("TLS_AES_")


def test_clients_trust_the_authority_and_keep_their_own(cloud, tmp_path):
    assert "dog" in run(re.search(r"curl https:.*", cloud.printed)[0], cloud.directory)
    url = cloud.endpoint.replace("http", "https") + "/health/live"
    (tmp_path / "own.pem").write_text("# the company's authority\n")
    script = f"""
        export REQUESTS_CA_BUNDLE={tmp_path}/own.pem
        {block("applications_trust") * 2}
        python -c 'import requests, urllib.request as it; requests.get("{url}"); it.urlopen("{url}")'
        node -e 'fetch("{url}")'
        cat $REQUESTS_CA_BUNDLE"""
    bundle = run(script, cloud.directory)
    assert "company" in bundle and bundle.count("BEGIN CERTIFICATE") == 1


def test_the_proxy_serves_aws_hosts_and_no_others(cloud, outputs):
    url, bucket = f"{outputs['Url']}/next", cloud.bucket()
    at_aws = re.sub(r"us-east-1.*:\d+", "eu-west-2.amazonaws.com", url)
    cloud.client("s3").put_object(Bucket=bucket, Key="a", Body="[1]")
    s3 = "boto3.client('s3', endpoint_url='https://s3.amazonaws.com', config=botocore.config.Config(s3={'addressing_style': 'virtual'}))"
    presigned = cloud.evaluate(
        f"{s3}.generate_presigned_url('get_object', dict(Bucket='{bucket}', Key='a'))"
    )
    assert presigned.startswith(f"https://{bucket}.s3.amazonaws.com/")
    python = "no_proxy= NO_PROXY= turnpike env --proxy -- python -c 'import requests, sys; print(requests.get(sys.argv[1]).text)'"
    for asked, expected in [(url, url), (at_aws, at_aws), (presigned, 1)]:
        assert json.loads(run(f"{python} '{asked}'", cloud.directory))[0] == expected
    for labels in ["000000000000.ddb", "streams.dynamodb", "api.ecr", f"{bucket}.s3.dualstack"]:
        host = f"{labels}.us-east-1.amazonaws.com"
        query = presigned.partition("?")[2] * ("s3" in labels)
        answer = run(f"{python} 'https://{host}/a?{query}'", cloud.directory)
        assert (answer.strip() == "[1]") == ("s3" in labels), answer
    assert "add this host to NO_PROXY" in run(
        f"! {python} https://other.invalid 2>&1", cloud.directory
    )
    # Without the flag, nothing trusts the authority for AWS's names.
    untrusting = f"! turnpike env -- curl -sS --noproxy '' --proxy {cloud.endpoint} {at_aws} 2>&1"
    assert "certificate" in run(untrusting, cloud.directory)


def test_an_api_serves_the_files_of_its_stacks_bucket(cloud):
    target = {"Fn::Sub": "https://${Files}.s3.${AWS::Region}.amazonaws.com/"}
    api = resource("ApiGatewayV2::Api", Name="files", ProtocolType="HTTP", Target=target)
    shown = {"Url": {"Value": ref("Api.ApiEndpoint")}, "Bucket": {"Value": ref("Files")}}
    made = (
        Stack(cloud)
        .create({"Resources": {"Files": resource("S3::Bucket"), "Api": api}, "Outputs": shown})
        .outputs()
    )
    cloud.client("s3").put_object(Bucket=made["Bucket"], Key="a.css", Body="b", ACL="public-read")
    assert cloud.curl(f"{made['Url']}/a.css") == "b"


def test_an_existing_quickstart_keeps_its_urls_until_it_is_told(tmp_path):
    ports, state = free_ports(), tmp_path / ".turnpike/quickstart.json"

    def has_hosts(*flags):
        with quickstart(tmp_path, ports, arguments=flags):
            return "https://" in run("turnpike apis", tmp_path)

    assert not has_hosts("--urls", "path")
    # Earlier releases wrote the file without this member.
    state.write_text(
        json.dumps({k: v for k, v in json.loads(state.read_text()).items() if k != "urls"})
    )
    assert [has_hosts(), has_hosts("--urls", "host"), has_hosts()] == [False, True, True]
