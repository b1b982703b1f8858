"""A queue with a backlog whose responses are delayed, and a node that consumes it."""

import contextlib
import itertools
import json
import threading
import time

from conftest import nodes
from event_sources import environment, json_server
from functions import make


class Queue:
    def __init__(self, messages, delay):
        self.waiting, self.delay, self.lock = iter(range(messages)), delay, threading.Lock()
        #: The time of each message's deletion.
        self.deleted = {}
        #: For each receive, the number that were in progress when it arrived.
        self.concurrent, self.receiving = [], 0

    def respond(self, headers, body):
        action = headers.get("X-Amz-Target", "").rpartition(".")[2]
        given, is_receive = json.loads(body) if action else {}, action == "ReceiveMessage"
        with self.lock:
            self.receiving += is_receive
            self.concurrent += [self.receiving] * is_receive
        time.sleep(self.delay)
        with self.lock:
            self.receiving -= is_receive
            self.deleted |= {
                it["ReceiptHandle"]: time.monotonic() for it in given.get("Entries", [])
            }
            ids = map(str, itertools.islice(self.waiting, given.get("MaxNumberOfMessages", 0)))
            return 200, {
                "Messages": [
                    {"MessageId": it, "ReceiptHandle": it, "Body": "x" * 200} for it in ids
                ]
            }


@contextlib.contextmanager
def distant_queue(directory, messages, delay, concurrency, **node_options):
    queue = Queue(messages, delay)
    with (
        json_server(queue.respond) as url,
        nodes(directory, 1, lambda _: {"environment": environment(url), **node_options}) as (node,),
    ):
        client = node.client("lambda")
        make(client, "worker", {"app.py": "handler = lambda event, context: None"}, Timeout=20)
        client.create_event_source_mapping(
            FunctionName="worker",
            EventSourceArn="arn:aws:sqs:us-east-1:000000000000:backlog",
            ScalingConfig={"MaximumConcurrency": concurrency},
        )
        yield queue
