"""Kafka's clients with full disks, a restored backup, and brokers that come back. test_everything.py has them under all other faults."""
import os
import shutil
import signal

import pytest
from confluent_kafka import KafkaError as E
from harness import attempt, wait_for
from harness.clients import administrator
from harness.kafka_clients import Kafka, record_batch, records_in

PASSING = E.NOT_LEADER_FOR_PARTITION, E.NOT_ENOUGH_REPLICAS, E.REQUEST_TIMED_OUT, E.UNKNOWN_TOPIC_OR_PART


def clients_of(site):
    return Kafka.of(site, administrator(site))


def produce(kafka, topic, batch):
    data = [{"name": topic, "partition_data": [{"index": 0, "records": batch}]}]
    with kafka.leader(topic) as leader:
        return leader.call("Produce", transactional_id=None, acks=-1, timeout_ms=5000, topic_data=data).responses[0].partition_responses[0]


def store(kafka, topic, batch):
    """Returns the offset of an idempotent batch."""
    return wait_for("the batch is stored", 90, lambda: (result := produce(kafka, topic, batch)).error_code == 0 and result).base_offset


def values(kafka, topic):
    def read_on():
        wanted = {"partition": 0, "fetch_offset": len(found), "partition_max_bytes": 8 << 20, "current_leader_epoch": -1}
        with kafka.leader(topic) as leader:
            reply = leader.call("Fetch", replica_id=-1, max_wait_ms=0, min_bytes=0, max_bytes=8 << 20,
                                topics=[{"topic": topic, "partitions": [wanted]}]).responses[0].partitions[0]
        found.extend(record.value for record in records_in(reply.records))
        return reply.error_code == 0 and len(found) == reply.high_watermark
    found = []
    wait_for("the partition's end", 60, read_on)
    return found


def new_producer(connection):
    return wait_for("a producer ID", 60, lambda: (
        reply := connection.call("InitProducerId", transactional_id=None, transaction_timeout_ms=60_000)).error_code == 0 and reply.producer_id)


def send_commit(connection, group, topic, offset):
    partitions = [{"partition_index": 0, "committed_offset": offset, "committed_metadata": ""}]
    return connection.send("OffsetCommit", group_id=group, member_id="", generation_id_or_member_epoch=-1, topics=[{"name": topic, "partitions": partitions}])


def commit(connection, *arguments):
    wait_for("the commit", 60, lambda: send_commit(connection, *arguments)().topics[0].partitions[0].error_code == 0)


def committed(connection, group, topic):
    reply = wait_for("the offsets", 60, lambda: (
        reply := connection.call("OffsetFetch", group_id=group, topics=[{"name": topic, "partition_indexes": [0]}])).error_code == 0 and reply)
    return reply.topics[0].partitions[0].committed_offset


@pytest.mark.site(kafka=True, slow_disks=False)
def test_full_disks_refuse_batches_and_take_them_later(site):
    brokers = site.names_of("broker")
    site.kill(*brokers)
    for name in brokers:
        site.small_disk(name, 120 << 20)
    site.start(*brokers)
    with clients_of(site) as kafka:
        def is_refused():
            value = os.urandom(256 << 10)
            batch = record_batch([value], producer=(producer, 0, len(stored)))
            result = wait_for("an outcome", 60, lambda: (result := produce(kafka, topic, batch)).error_code not in PASSING and result)
            if result.error_code != 0:
                return value, batch, result
            assert result.base_offset == len(stored)
            stored.append(value)
            accepted[:] = [batch]
            return None
        topic, producer, stored, accepted = kafka.create_topic(), new_producer(kafka.connect()), [], []
        for name in brokers:
            site.run("fallocate", "-l", str(shutil.disk_usage(site.data(name)).free - (53 << 20)), f"{site.data(name)}/filler")
        value, batch, result = wait_for("the disks are full", 120, is_refused)
        assert (result.error_code, result.base_offset) == (E.KAFKA_STORAGE_ERROR, -1) and "reserve" in result.error_message
        assert produce(kafka, topic, record_batch([b"refused"])).error_code == E.KAFKA_STORAGE_ERROR
        assert produce(kafka, topic, accepted[0]).base_offset == len(stored) - 1, "a retry of what is stored must not be called refused"
        assert values(kafka, topic) == stored
        commit(kafka.connect(), "readers", topic, len(stored))

        for name in brokers:
            os.unlink(f"{site.data(name)}/filler")
        assert store(kafka, topic, batch) == len(stored)
        assert values(kafka, topic) == [*stored, value]


@pytest.mark.cluster(kafka=True, controllers=1, settings=["loops=1"])
def test_a_backup_has_its_offsets_and_gives_no_producer_id_twice(own_cluster, own_kafka):
    def write_as_new_producers():
        """A broker keeps its block of IDs until it restarts. A second producer with an ID would be taken for a retry."""
        for broker in 1, 2, 3:
            cluster.local("restart", f"broker-{broker}")
            producers.append(new_producer(kafka.connect(broker)))
            assert store(kafka, "kept", record_batch([b"%d" % producers[-1]], producer=(producers[-1], 0, 0))) == len(producers) - 1

    cluster, kafka, producers = own_cluster, own_kafka, []
    cluster.create("switched", 1)
    for topic in "kept", "replaced":
        commit(kafka.connect(), "old", kafka.create_topic(name=topic), 1)
    cluster.run("weirctl", "controller", "backup", "--out", f"{cluster.dir}/backup")
    for topic, state in ("switched", "on"), ("replaced", "off"), ("replaced", "on"):
        cluster.run("weirctl", "stream", "kafka", topic, state)
    write_as_new_producers()
    batch = record_batch([b"once"], producer=(producers[0], 0, 0))
    assert store(kafka, kafka.wait_for_topic("switched"), batch) == 0
    topic_id = kafka.connect().topic("switched").topic_id

    with open(f"{cluster.dir}/controller-1/config", "a", encoding="utf-8") as config:
        config.write(f"restore-file = {cluster.dir}/backup\n")
    for _ in range(2):
        for group, topic in ("old", "kept"), ("old", "switched"), ("old", "replaced"), ("new", "kept"):
            commit(kafka.connect(), group, topic, 2)
        cluster.local("kill", "controller-1")
        shutil.rmtree(f"{cluster.dir}/controller-1/data")
        os.utime(f"{cluster.dir}/backup")
        cluster.local("start", "controller-1")
        wait_for("the brokers' copy is taken", 90, lambda: attempt(lambda: cluster.json("weirctl", "stream", "describe", "switched")["kafka"]))
        connection = kafka.connect()
        assert [committed(connection, "old", topic) for topic in ("kept", "switched", "replaced")] == [1, -1, -1]
        assert committed(connection, "new", "kept") == -1
        assert store(kafka, kafka.wait_for_topic("switched"), batch) == 0 and values(kafka, "switched") == [b"once"]
        assert connection.topic("switched").topic_id == topic_id
        write_as_new_producers()
    assert len(set(producers)) == len(producers)


@pytest.mark.cluster(kafka=True, controllers=1, settings=["loops=2", "groups-per-dir=2"])
def test_a_replica_that_moves_back_and_is_killed_knows_an_expired_batch(own_cluster, own_kafka):
    def lead():
        own_cluster.wait_in_sync(topic)
        wait_for("broker-1 leads", 60, lambda: own_cluster.shards(topic)[0]["leader"] == "broker-1"
                 or own_cluster.run("weirctl", "leader", "move", topic, "0", "broker-1", check=False) is None)
    kafka, topic = own_kafka, own_kafka.create_topic(1, {"retention.bytes": 1 << 20})
    batch = record_batch([b"once"], producer=(new_producer(kafka.connect()), 0, 0))
    assert store(kafka, topic, batch) == 0
    wait_for("it expires", 90, lambda: produce(kafka, topic, record_batch([os.urandom(128 << 10)])) and own_cluster.shards(topic)[0]["log_start"] > 2)
    own_cluster.run("weirctl", "stream", "retention-size", topic, "none")
    groups = [str(disk["disk_gen"]) for disk in own_cluster.json("weirctl", "disk", "list")["disks"] if disk["broker"] == "broker-1"]
    for group in *groups, groups[0]:
        for verb in "drain", "undrain":
            own_cluster.run("weirctl", "disk", verb, "broker-1", group)
    wait_for("the copy has its table", 60, lambda: own_cluster.paths("broker-1", "**/*.producers"))
    lead()
    own_cluster.local("kill", "broker-1")
    own_cluster.local("start", "broker-1")
    lead()
    assert store(kafka, topic, batch) == 0


@pytest.mark.cluster(kafka=True, controllers=1)
def test_a_broker_that_wakes_up_does_not_undo_a_later_commit(own_cluster, own_kafka):
    topic, first, second = own_kafka.create_topic(), own_kafka.connect(1), own_kafka.connect(2)
    commit(first, "g", topic, 1)
    os.kill(own_cluster.pid("broker-1"), signal.SIGSTOP)
    try:
        abandoned = send_commit(first, "g", topic, 2)
        wait_for("another broker coordinates the group", 60, lambda: len(second.call("Metadata", topics=[]).brokers) == 2)
        commit(second, "g", topic, 3)
    finally:
        os.kill(own_cluster.pid("broker-1"), signal.SIGCONT)
    assert abandoned().topics[0].partitions[0].error_code == E.NOT_COORDINATOR and first.is_closed()
    assert committed(second, "g", topic) == 3
    wait_for("it serves new connections", 60, lambda: send_commit(own_kafka.connect(1), "g", topic, 4)().topics[0].partitions[0].error_code == 0)
