"""Test invocations, and their logs without what differs from one run to the next."""

import re

TIME = r"(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun) [A-Z][a-z]{2} \d\d \d\d:\d\d:\d\d UTC \d{4}"
INTERNAL = '{"message": "Internal server error"}'
CONFIGURATION = "Execution failed due to configuration error: "


def told(answer):
    """The log's lines without their times, with signs for what differs from one test to the
    next."""
    first, *lines, end = answer["log"].split("\n")
    assert end == "" and lines
    identifier = re.fullmatch(
        r"Execution log for request ([0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12})", first
    )[1]
    texts = []
    for line in lines:
        text = re.fullmatch(f"{TIME} : (.*)", line)[1].replace(identifier, "ID")
        text = re.sub(r"Root=1-[0-9a-f]{8}-[0-9a-f]{24}", "TRACE", text)
        texts.append(re.sub(r"latency: \d+ ms", "latency: MS", text))
    return texts


def invoke(client, api, resource, verb="GET", **words):
    answer = client.test_invoke_method(restApiId=api, resourceId=resource, httpMethod=verb, **words)
    assert answer["ResponseMetadata"]["HTTPStatusCode"] == 200 and answer["latency"] >= 0
    return answer
