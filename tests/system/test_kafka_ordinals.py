"""Kafka's offsets through the switch, failovers, new replicas and forced recoveries."""
import os
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest
from kafka import KafkaConsumer

from harness import attempt, patient, wait_for

pytestmark = pytest.mark.cluster(controllers=1, kafka=True, settings=["segment-bytes=1MiB"])

BROKERS = "broker-1", "broker-2", "broker-3"
SKIP = 1 << 40


def put(cluster, values):
    cluster.run("weir", "put", "s", stdin="".join(f"{value}\n" for value in values))
    return values


def read(kafka, offset="beginning"):
    """[(offset, value)] up to the end."""
    kafka.wait_for_topic("s")
    lines = kafka.kcat("-C", "-t", "s", "-e", "-o", str(offset), "-X", "auto.offset.reset=error", "-f", r"%o %s\n").stdout.splitlines()
    return [(int(line.split()[0]), line.split()[1]) for line in lines]


def lose_disks(cluster, brokers):
    for broker in brokers:
        cluster.local("kill", broker)
    for broker in brokers:
        shutil.rmtree(cluster.groups(broker)[0])
        cluster.local("start", broker)


def recover(cluster, source):
    command = "weirctl", "shard", "force-recover", "s", "0", source, "--accept-loss"
    too_early = "may come back", "is not there", "needs no forced recovery", "need 3 brokers"
    wait_for("the recovery is accepted", 60, lambda: attempt(lambda: cluster.run(*command), *too_early))


def test_offsets_are_dense_from_a_switch_under_load_through_failures(own_cluster, own_kafka, own_admin):
    own_cluster.create("s", 1)
    own_admin.kinesis.start_stream_encryption(StreamName="s", EncryptionType="KMS", KeyId="alias/aws/kinesis")
    wait_for("it is active", 30, lambda: own_admin.kinesis.describe_stream_summary(StreamName="s")["StreamDescriptionSummary"]["StreamStatus"] == "ACTIVE")
    values = put(own_cluster, ["before"])
    with ThreadPoolExecutor() as threads:
        switch = threads.submit(own_cluster.run, "weirctl", "stream", "kafka", "s", "on")
        while not switch.done():
            values += put(own_cluster, [f"during-{len(values)}-{i}" for i in range(10)])
        switch.result()
    switched = len(values)

    values += put(own_cluster, [f"after-{i}-{os.urandom(500).hex()}" for i in range(3000)])
    leader = own_cluster.shards("s")[0]["leader"]
    own_cluster.local("kill", leader)
    values += put(own_cluster, ["failed-over"])
    shutil.rmtree(own_cluster.groups(leader)[0])
    own_cluster.local("start", leader)
    wait_for("the new replica leads", 60, lambda: own_cluster.shards("s")[0]["leader"] == leader
             or own_cluster.run("weirctl", "leader", "move", "s", "0", leader, check=False) is None)
    values += put(own_cluster, ["moved"])
    own_cluster.wait_in_sync("s")
    for step in "kill", "start":
        for broker in BROKERS:
            own_cluster.local(step, broker)
    values += put(own_cluster, ["restarted"])

    records = read(own_kafka)
    assert len(values) - switched <= len(records) < len(values)
    assert records == list(enumerate(values[-len(records):]))
    assert read(own_kafka, 2000) == records[2000:]
    own_cluster.wait_in_sync("s")
    for broker in BROKERS:
        own_cluster.local("term", broker)
    for broker in BROKERS:
        (shard,) = (row for row in own_cluster.inspect(broker).values() if "ordinals" in row)
        assert (shard["ordinals"]["first"], shard["ordinals"]["records"], shard["ordinals"]["end"]) == (0, len(records), len(records))
        assert shard["encrypted"]["batches"] > 0 and not shard["corrupt"]


def test_no_offset_is_given_again_after_forced_recoveries(own_cluster, own_kafka):
    own_kafka.create_topic(name="s")
    put(own_cluster, ["kept"])
    own_cluster.wait_in_sync("s")
    own_cluster.local("term", "broker-1")
    put(own_cluster, ["lost", "lost"])
    for broker in BROKERS[1:]:
        own_cluster.local("kill", broker)
    own_cluster.local("start", "broker-1")
    for broker in BROKERS[1:]:
        shutil.rmtree(own_cluster.groups(broker)[0])
        own_cluster.local("start", broker)
    recover(own_cluster, "--survivor=broker-1")
    put(own_cluster, ["new"])
    assert read(own_kafka) == [(0, "kept"), (SKIP + 1, "new")]
    assert read(own_kafka, 3) == [(SKIP + 1, "new")]
    with closing(KafkaConsumer("s", **own_kafka.kafka_python(auto_offset_reset="earliest", consumer_timeout_ms=patient(60_000)))) as consumer:
        assert [next(consumer).offset for _ in range(2)] == [0, SKIP + 1]

    lose_disks(own_cluster, BROKERS)
    recover(own_cluster, "--empty")
    put(own_cluster, ["newer"])
    assert read(own_kafka) == [(2 * SKIP, "newer")]
