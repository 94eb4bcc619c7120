"""Records of Kinesis clients are stored compressed, and a follower serves them from its own replica."""
import json
import os
import random

import pytest

from harness import attempt
from harness.base import wait_for
from harness.clients import error_of, policy, unique
from harness.queue_load import metric

SETTINGS = "limit-operations=off", "limit-read-calls=0", "limit-read-bytes=0", "limit-write-bytes=0", "limit-write-records=0", "limit-subscription-bytes=0"
pytestmark = pytest.mark.cluster(settings=SETTINGS)
SHARD = "shardId-000000000000"


def clicks(count, seed=1):
    """JSON of about 1 KB each."""
    rng = random.Random(seed)
    return [json.dumps({"id": f"{seed}-{i}", "items": [{"product": rng.randrange(1000), "page": "/catalog/garden/chairs", "clicked": True}
                                                       for _ in range(14)]}).encode() for i in range(count)]


def noise(count, size=1000):
    return [os.urandom(size) for _ in range(count)]


def compressed_bytes(cluster):
    """That have reached all leaders."""
    return sum(metric(cluster, "weir_put_received_bytes_total")) - sum(metric(cluster, "weir_put_saved_bytes_total"))


class Stream:
    """Of one shard. `leader` and `follower` count from 0."""

    def __init__(self, admin, encrypted=False):
        self.admin, self.cluster, self.name = admin, admin.cluster, unique("clicks")
        self.cluster.create(self.name, 1)
        if encrypted:
            admin.kinesis.start_stream_encryption(StreamName=self.name, EncryptionType="KMS", KeyId="alias/aws/kinesis")
        self.cluster.wait_in_sync(self.name)
        self.leader = int(self.cluster.shards(self.name)[0]["leader"].removeprefix("broker-")) - 1
        self.follower = (self.leader + 1) % 3
        self.kinesis = admin.client("kinesis", broker=self.follower)
        wait_for("the follower knows the stream", 30, lambda: (self.summary()["StreamStatus"], self.summary()["EncryptionType"]) ==
                 ("ACTIVE", "KMS" if encrypted else "NONE"))

    def summary(self):
        return self.kinesis.describe_stream_summary(StreamName=self.name)["StreamDescriptionSummary"]

    def put(self, records, each=500):
        """Returns the bytes that reached the leader for each byte of data."""
        before = compressed_bytes(self.cluster)
        for at in range(0, len(records), each):
            reply = self.kinesis.put_records(StreamName=self.name, Records=[{"PartitionKey": "k", "Data": d} for d in records[at:at + each]])
            assert reply["FailedRecordCount"] == 0
        return (compressed_bytes(self.cluster) - before) / sum(map(len, records))

    def iterator(self):
        return self.kinesis.get_shard_iterator(StreamName=self.name, ShardId=SHARD, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]

    def get(self, limit=10000):
        at, records = self.iterator(), []
        while at:
            page = self.kinesis.get_records(ShardIterator=at, Limit=limit)
            records += [record["Data"] for record in page["Records"]]
            at = page["MillisBehindLatest"] and page.get("NextShardIterator")
        return records

    def subscribe(self, count):
        arn = self.kinesis.register_stream_consumer(StreamARN=self.summary()["StreamARN"], ConsumerName=unique("c"))["Consumer"]["ConsumerARN"]
        events = wait_for("the consumer is active", 30, lambda: attempt(
            self.kinesis.subscribe_to_shard, "ResourceInUse", ConsumerARN=arn, ShardId=SHARD, StartingPosition={"Type": "TRIM_HORIZON"}))
        records = []
        for event in events["EventStream"]:
            records += [record["Data"] for record in event["SubscribeToShardEvent"]["Records"]]
            if len(records) >= count:
                break
        events["EventStream"].close()
        return records

    def referred(self):
        return metric(self.cluster, "weir_referred_reads_total")[self.follower]


@pytest.mark.parametrize("encrypted", [pytest.param(False, marks=pytest.mark.main), True])
def test_every_reader_gets_the_records_that_were_put(admin, encrypted):
    stream, text, rest = Stream(admin, encrypted), clicks(1500), noise(100) + [b"small"]
    received = sum(metric(admin.cluster, "weir_put_received_bytes_total"))
    assert stream.put(text) > 1 if encrypted else stream.put(text) < 0.25
    assert sum(metric(admin.cluster, "weir_put_received_bytes_total")) - received > sum(map(len, text))
    assert 1 < stream.put(rest[:-1]) < 1.05
    stream.put(rest[-1:])
    for read in (stream.get, lambda: stream.get(limit=333), lambda: stream.subscribe(len(text + rest))):
        def is_served_by_the_follower(read=read):  # which may have to fetch the key first
            before = stream.referred()
            assert read() == text + rest
            return stream.referred() > before
        wait_for("a read is referred", 30, is_served_by_the_follower)
    assert admin.run("weir", "get", stream.name, "--count", str(len(text))).stdout.encode().splitlines() == text


@pytest.mark.main
def test_limits_count_plain_bytes(admin):
    stream = Stream(admin)
    stream.put(clicks(1000))
    admin.run("weirctl", "stream", "limits", stream.name, "--read-bytes", "16KiB", "--write-bytes", "256KiB")
    records = [{"PartitionKey": "k", "Data": data} for data in clicks(500)]
    wait_for("a put is throttled in part", 30, lambda: 0 < stream.kinesis.put_records(StreamName=stream.name, Records=records)["FailedRecordCount"])
    before, impatient = stream.referred(), admin.client("kinesis", broker=stream.follower, attempts=1)
    assert len(impatient.get_records(ShardIterator=stream.iterator())["Records"]) > 1000
    assert stream.referred() > before
    assert error_of(impatient.get_records, ShardIterator=stream.iterator()) == "ProvisionedThroughputExceededException"


def test_a_batch_that_fills_several_events_is_counted_once(admin):
    stream, records = Stream(admin), [b"a" * 10_000] * 400
    stream.put(records)
    before = sum(metric(admin.cluster, "weir_out_bytes_total"))
    assert stream.subscribe(len(records)) == records
    counted = wait_for("the reads are counted", 30, lambda: (n := sum(metric(admin.cluster, "weir_out_bytes_total")) - before) >= 4_000_000 and n)
    assert counted < 4_100_000


def test_a_waiting_subscription_that_loses_its_right_ends_without_an_error(admin):
    stream, user = Stream(admin), admin.user(policy("kinesis:*"))
    arn = stream.kinesis.register_stream_consumer(StreamARN=stream.summary()["StreamARN"], ConsumerName="c")["Consumer"]["ConsumerARN"]
    subscribe = user.client("kinesis", broker=stream.follower).subscribe_to_shard
    request = {"ConsumerARN": arn, "ShardId": SHARD, "StartingPosition": {"Type": "LATEST"}}
    events = iter(wait_for("the consumer is active", 30, lambda: attempt(subscribe, "ResourceInUse", "AccessDenied", **request))["EventStream"])
    next(events)
    admin.iam.delete_user_policy(UserName=user.name, PolicyName="p0")
    assert not any(event["SubscribeToShardEvent"]["Records"] for event in events)
    assert error_of(subscribe, **request) == "AccessDeniedException"


def test_firehose_records_are_compressed(admin, tmp_path):
    name, records = unique("logs"), clicks(400)
    admin.run("weirctl", "delivery", "target", "create", name, "--folder", str(tmp_path))
    admin.firehose.create_delivery_stream(DeliveryStreamName=name, ExtendedS3DestinationConfiguration={
        "RoleARN": f"arn:aws:iam::000000000000:role/{name}", "BucketARN": "arn:aws:s3:::logs"})
    before = compressed_bytes(admin.cluster)
    wait_for("the put is taken", 30, lambda: attempt(admin.firehose.put_record_batch, "ResourceNotFound", DeliveryStreamName=name,
                                                     Records=[{"Data": data} for data in records]))
    assert 0 < compressed_bytes(admin.cluster) - before < sum(map(len, records)) / 4


def test_a_closed_shard_ends_at_the_follower(admin):
    stream, records = Stream(admin), noise(200)
    stream.put(records)
    admin.kinesis.split_shard(StreamName=stream.name, ShardToSplit=SHARD, NewStartingHashKey=str(2 ** 127))
    wait_for("the split is done", 60, lambda: stream.summary()["StreamStatus"] == "ACTIVE" and stream.summary()["OpenShardCount"] == 2)
    before, page = stream.referred(), stream.kinesis.get_records(ShardIterator=stream.iterator())
    assert [record["Data"] for record in page["Records"]] == records and stream.referred() > before
    assert len(page["ChildShards"]) == 2 and "NextShardIterator" not in page


def test_the_settings_choose_compression_and_turn_local_reads_off(own_admin):
    plain, secret = Stream(own_admin), Stream(own_admin, encrypted=True)
    for scope, compresses in (("all", True), ("unencrypted", True), ("none", False)):
        for broker in {plain.follower, secret.follower}:
            own_admin.cluster.configure(f"broker-{broker + 1}", f"kinesis-compression = {scope}\nkinesis-local-reads = false")
        for stream in (plain, secret):
            own_admin.cluster.wait_in_sync(stream.name)
        assert (plain.put(clicks(500)) < 0.25) == compresses
        assert (secret.put(clicks(500)) > 1) == (scope != "all")
    assert plain.get() == clicks(500) * 3 and plain.referred() == 0


def test_a_follower_with_damaged_records_does_not_serve_them(own_admin):
    stream, records, cluster = Stream(own_admin), noise(3000), own_admin.cluster
    name = f"broker-{stream.follower + 1}"
    stream.put(records, each=3)  # so small that segments hold them
    cluster.local("term", name)
    segment = max(cluster.paths(name, "shards/*/*.log"), key=os.path.getsize)
    with open(segment, "r+b") as file:
        file.seek(os.path.getsize(segment) // 2)
        file.write(bytes(64))
    cluster.local("start", name)
    cluster.wait_in_sync(stream.name)
    assert stream.get() == records


def test_a_reader_goes_on_through_a_failover(own_admin):
    stream, records = Stream(own_admin), noise(2000)
    stream.put(records)
    at, got = stream.iterator(), []
    while len(got) < len(records):
        page = wait_for("a read", 60, lambda at=at: attempt(stream.kinesis.get_records, ShardIterator=at, Limit=200))
        at, got = page["NextShardIterator"], got + [record["Data"] for record in page["Records"]]
        if len(got) == 600:
            own_admin.cluster.local("kill", f"broker-{stream.leader + 1}")
    assert got == records


def test_a_retry_is_stored_once_however_it_is_compressed(admin):
    stream, records, sent = Stream(admin), clicks(50), []
    stream.kinesis.meta.events.register("before-send", lambda request, **_: sent.append(request))
    assert stream.put(records) < 0.25
    first, filler = sent[-1], noise(10)
    stream.put(filler)  # the broker now passes over the stream's next batch
    before = compressed_bytes(admin.cluster)
    assert stream.kinesis._endpoint.http_session.send(first).status_code == 200
    assert compressed_bytes(admin.cluster) - before > sum(map(len, records))
    assert stream.get() == records + filler
