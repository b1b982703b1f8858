"""Event source mappings when streams misbehave and when nodes fail."""

import base64
import contextlib
import itertools
import json
import signal
import threading
import time

import pytest

from conftest import BINARY, eventually, nodes
from distant_queue import distant_queue
from event_sources import Sources, consumer, environment, json_server
from releases import PREVIOUS, needs_previous

OLDEST = {"FunctionName": "relay", "StartingPosition": "TRIM_HORIZON"}
KINESIS = "arn:aws:kinesis:us-east-1:000000000000:stream/"
TABLE = "arn:aws:dynamodb:us-east-1:000000000000:table/{}/stream/2026-01-01T00:00:00.000"


class Streams:
    """The behavior of AWS's streams that moto lacks: pages of shards, closed shards with records,
    empty pages, old records, and errors. It serves the stream that `load` has set."""

    def load(self, shards, faults=(), page=1, ages=()):
        """`shards` has the parents and the data of each shard. All but the last are closed."""
        self.shards, self.faults, self.page, self.ages = shards, iter(faults), page, dict(ages)

    def respond(self, headers, body):
        action = headers.get("X-Amz-Target", "").rpartition(".")[2]
        if action == "GetRecords" and (fault := next(self.faults, None)):
            return (500, {}) if fault == "500" else (400, {"__type": fault, "message": "scripted"})
        return (200, getattr(self, action)(**json.loads(body))) if action else (400, {})

    def listing(self, after):
        names = list(self.shards)
        name = names[names.index(after) + 1 if after else 0]
        members = ("ParentShardId", "AdjacentParentShardId")
        shard = dict(zip(members, self.shards[name][0], strict=False))
        is_last = name == names[-1]
        ending = {} if is_last else {"EndingSequenceNumber": "999"}
        return [{"ShardId": name, "SequenceNumberRange": ending, **shard}], not is_last and name

    def ListShards(self, NextToken=None, StreamName=None, **_):
        assert not (NextToken and StreamName)
        shards, token = self.listing(NextToken)
        return {"Shards": shards, "NextToken": token or None}

    def DescribeStream(self, ExclusiveStartShardId=None, **_):
        shards, token = self.listing(ExclusiveStartShardId)
        return {"StreamDescription": {"Shards": shards, "LastEvaluatedShardId": token or None}}

    def GetShardIterator(self, ShardId, ShardIteratorType, **more):
        after = int(more.get("StartingSequenceNumber") or more.get("SequenceNumber") or 0)
        return {"ShardIterator": f"{ShardId} {after - (ShardIteratorType == 'AT_SEQUENCE_NUMBER')}"}

    def GetRecords(self, ShardIterator, **_):
        shard, start = ShardIterator.split()
        every, end = self.shards[shard][1], int(start) + self.page
        # An empty string stands for a gap, which a read returns no records for.
        found = list(enumerate(every, 1))[int(start) : end]
        has_ended = end >= len(every) and shard != list(self.shards)[-1]
        return {
            "Records": [self.record(str(number), data) for number, data in found if data],
            "NextShardIterator": None if has_ended else f"{shard} {min(end, len(every))}",
            "MillisBehindLatest": int(end < len(every)),
        }

    def record(self, number, data):
        arrival = time.time() - self.ages.get(data, 0)
        return {
            "SequenceNumber": number,
            "Data": base64.b64encode(data.encode()).decode(),
            "PartitionKey": "key",
            "ApproximateArrivalTimestamp": arrival,
            "dynamodb": {"SequenceNumber": number, "Keys": {"id": {"S": data[:1]}}},
        }


def data(record):
    if "kinesis" in record:
        return base64.b64decode(record["kinesis"]["data"]).decode()
    return record["dynamodb"]["Keys"]["id"]["S"]


@pytest.fixture(scope="module")
def scripted(tmp_path_factory):
    streams = Streams()
    with json_server(streams.respond) as url:
        place = lambda _: {"environment": environment(url)}
        directory = tmp_path_factory.mktemp("scripted")
        with nodes(directory, 1, place) as (node,), consumer(node) as received:
            yield node, streams, received


@contextlib.contextmanager
def mapped(scripted, source, **settings):
    node = scripted[0]
    client = node.client("lambda")
    uuid = client.create_event_source_mapping(EventSourceArn=source, **OLDEST, **settings)["UUID"]
    try:
        yield
    finally:
        client.delete_event_source_mapping(UUID=uuid)
        eventually(lambda: node.figures()["turnpike_event_source_pollers"] == "0", pause=0.1)


def deliver(scripted, source, count, **settings):
    """Returns the data of the batches, as soon as they have `count` records."""
    received = scripted[2]
    with mapped(scripted, source, **settings):
        received.records(source, count)
    return [list(map(data, batch)) for batch in received.batches[source]]


@pytest.mark.parametrize("source", [KINESIS + "resharded", TABLE.format("resharded")])
def test_parents_precede_children_despite_errors(scripted, source):
    shards = {"p": ("", ["a", "", "b"]), "l": ("p", "cd"), "r": ("p", "e"), "m": ("rl", "f")}
    throttled = "ProvisionedThroughputExceededException"
    scripted[1].load(shards, [None, "ExpiredIteratorException", None, throttled, None, "500"])
    seen = "".join(itertools.chain(*deliver(scripted, source, 6)))
    assert seen in ("abcdef", "abcedf", "abecdf")


def test_trimmed_data_restarts_at_the_oldest_record(scripted):
    scripted[1].load({"s": ("", "ab")}, [None, "TrimmedDataAccessException"])
    assert deliver(scripted, TABLE.format("trimmed"), 3) == [["a"], ["a"], ["b"]]
    assert "skipped stream records" in scripted[0].tail()


def test_a_shard_that_one_listing_omits_is_not_delivered_again(scripted, monkeypatch):
    _, streams, received = scripted
    streams.load({"p": ("", "o"), "c": ("p", ["n"])})
    source, listings = TABLE.format("omitted"), []

    def listing(_):
        listings.append(1)
        if len(listings) == 5:
            streams.shards["c"][1].append("z")
        shards = [{"ShardId": "p"}, {"ShardId": "c", "ParentShardId": "p"}]
        return shards[len(listings) == 3 :], None

    monkeypatch.setattr(streams, "listing", listing)
    with mapped(scripted, source):
        assert list(map(data, received.records(source, 3))) == ["o", "n", "z"]


def test_a_backlog_is_received_in_parallel_within_the_concurrency(tmp_path):
    with distant_queue(tmp_path, messages=300, delay=0.1, concurrency=4) as queue:
        eventually(lambda: len(queue.deleted) == 300, within=90)
        assert max(queue.concurrent) == 4
        eventually(lambda: queue.concurrent[-3:] == [1] * 3, what="one receiver for the idle queue")


def test_old_records_are_discarded(scripted):
    scripted[1].load({"s": ("", "abc")}, page=3, ages={"a": 4000, "b": 3000})
    assert deliver(scripted, KINESIS + "old", 2, MaximumRecordAgeInSeconds=3600) == [["b", "c"]]


def test_an_event_has_at_most_6_mb(scripted):
    scripted[1].load({"s": ("", [letter * 1_000_000 for letter in "abcde"])}, page=5)
    assert list(map(len, deliver(scripted, KINESIS + "large", 5))) == [4, 1]


def test_blocked_shards_leave_memory_to_the_others(scripted):
    """The responses of all shards together exceed a mapping's memory."""
    _, streams, received = scripted
    source, shards = KINESIS + "blocked", "stuvw"
    written = ["a", *(letter * 3_600_000 for letter in "bcd")]
    streams.load(dict.fromkeys(shards, ("", written)), page=4)
    attempted, processed = set(), {shard: [] for shard in shards}

    def fail_until_all_are_read(batch):
        shard = batch[0]["eventID"].partition(":")[0]
        if shard not in attempted or len(attempted) < len(shards):
            attempted.add(shard)
            return "raise"
        processed[shard].extend(map(data, batch))

    received.behavior[source] = fail_until_all_are_read
    is_done = lambda: sum(map(len, processed.values())) >= len(shards) * len(written)
    with mapped(scripted, source):
        eventually(is_done, within=240, what="all records", pause=0.2)
    assert [shard for shard in shards if processed[shard] != written] == []


def test_the_series_of_a_deleted_mapping_are_removed(tmp_path, clocks, moto):
    place = {"environment": environment(moto) | clocks.place(1)["environment"]}
    with nodes(tmp_path, 1, lambda _: place) as (node,), consumer(node):
        client, sources = node.client("lambda"), Sources(moto)
        create = lambda: client.create_event_source_mapping(
            EventSourceArn=sources.queue("a"), FunctionName="relay"
        )["UUID"]
        kept, deleted = create(), create()
        has = lambda uuid: any(uuid in series for series in node.figures())
        eventually(lambda: has(kept) and has(deleted), within=60, pause=0.1)
        client.delete_event_source_mapping(UUID=deleted)
        pollers = lambda: node.figures()["turnpike_event_source_pollers"]
        eventually(lambda: pollers() == "1", within=60, pause=0.1)
        assert has(deleted)
        clocks.set(1, 6 * 60)
        eventually(lambda: not has(deleted), what="the removal", pause=0.1)
        assert has(kept)


def polling(cluster):
    """Waits until exactly one of these nodes polls, and returns it."""

    def only():
        found = [it for it in cluster if it.figures().get("turnpike_event_source_pollers") == "1"]
        return len(found) == 1 and found[0]

    return eventually(only, within=90, what="one poller", pause=0.2)


@pytest.mark.parametrize("fault", ["kill", "pause", "stop"])
def test_another_node_takes_over_without_loss_or_disorder(tmp_path, moto, fault):
    sources, place = Sources(moto), lambda _: {"environment": environment(moto)}
    stream, key = sources.stream(shards=2), lambda item: str(int(item) % 4)
    items, stuck, resumed = list(map(str, range(60))), threading.Event(), threading.Event()
    with nodes(tmp_path, 3, place) as cluster, consumer(cluster[0]) as received:
        client = cluster[0].client("lambda")
        uuid = client.create_event_source_mapping(EventSourceArn=stream, BatchSize=5, **OLDEST)
        sources.put(stream, *items[:20], key=key)
        received.records(stream, 20)
        # The poller stores its checkpoints before its mapping is reported as disabled.
        client.update_event_source_mapping(UUID=uuid["UUID"], Enabled=False)
        state = lambda: client.get_event_source_mapping(UUID=uuid["UUID"])["State"]
        eventually(lambda: state() == "Disabled", pause=0.1)
        client.update_event_source_mapping(UUID=uuid["UUID"], Enabled=True)
        owner = polling(cluster)
        # The node fails while its function has a batch.
        received.behavior[stream] = lambda _: stuck.set() or resumed.wait(25)
        sources.put(stream, *items[20:40], key=key)
        assert stuck.wait(60)
        signals = {"kill": signal.SIGKILL, "pause": signal.SIGSTOP, "stop": signal.SIGTERM}
        owner.process.send_signal(signals[fault])
        resumed.set()
        sources.put(stream, *items[40:], key=key)
        seen = lambda: list(map(data, received.records(stream)))
        eventually(lambda: set(seen()) == set(items), within=120, what="all records")
        others = [node for node in cluster if node is not owner]
        successor = polling(others)
        assert sorted(dict.fromkeys(seen()), key=key) == sorted(items, key=key)
        assert all(seen().count(item) == 1 for item in items[:20])
        if fault == "stop":
            assert len(seen()) == len(items)
        if fault == "pause":
            # The node that returns must not move the checkpoints back to its batch.
            before = len(seen())
            owner.process.send_signal(signal.SIGCONT)
            assert polling(cluster) is successor
            successor.stop()
            sources.put(stream, "60", "61", "62", "63", key=key)
            eventually(lambda: {"60", "61", "62", "63"} <= set(seen()), within=60)
            assert not set(seen()[before:]) & set(items[40:])


@needs_previous
def test_a_cluster_with_nodes_of_the_previous_release_polls_a_stream(tmp_path, moto):
    sources = Sources(moto)
    place = lambda n: {"environment": environment(moto), "binary": BINARY if n == 3 else PREVIOUS}
    with nodes(tmp_path, 3, place) as cluster, consumer(cluster[2]) as received:
        stream = sources.stream("a", "b")
        cluster[2].client("lambda").create_event_source_mapping(EventSourceArn=stream, **OLDEST)
        assert list(map(data, received.records(stream, 2))) == ["a", "b"]
        for node in cluster:
            node.client().create_rest_api(name="still healthy")
        # That release logs this when two nodes join at the same moment. The second one retries.
        harmless = "already undergoing a configuration change"
        lines = (cluster[0].tail() + cluster[1].tail()).splitlines()
        assert not [line for line in lines if "ERROR" in line and harmless not in line]
