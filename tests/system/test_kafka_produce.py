"""Kafka's producers: order, retries, refusals and rates."""
import collections
import glob
import os
import time

import confluent_kafka
import pytest
from confluent_kafka import KafkaError as E
from harness import attempt, unique, wait_for
from harness.base import patient
from harness.kafka_clients import record_batch, records_in
from harness.load import Load

pytestmark = pytest.mark.cluster(kafka=True, controllers=1, settings=["loops=2", "groups-per-dir=2"])
KIB = 1024
PRODUCERS_MAX = 10_000  # that a shard remembers


def send(connection, topic, batches, acks=-1, version=None, timeout_ms=30_000, transactional_id=None):
    """`batches` is one for partition 0, or a dictionary of them. Returns a function that waits for the response."""
    rows = [{"index": index, "records": batch} for index, batch in (batches if isinstance(batches, dict) else {0: batches}).items()]
    return connection.send("Produce", version, transactional_id=transactional_id, acks=acks, timeout_ms=timeout_ms,
                           topic_data=[{"name": topic, "partition_data": rows}])


def result_of(response):
    return response.responses[0].partition_responses[0]


def outcomes(response):
    return [(result.error_code, result.base_offset) for result in response.responses[0].partition_responses]


def produce(connection, topic, batch, **options):
    return outcomes(send(connection, topic, batch, **options)())[0]


def produce_somewhere(kafka, topic, batch, asked):
    """Repeats an idempotent batch until it has found a leader. Returns the leader and the outcome."""
    def once():
        leader = kafka.leader_id(topic, asked=asked)
        try:
            with kafka.connect(leader) as connection:
                outcome = produce(connection, topic, batch)
        except ConnectionError:
            return None
        return outcome[0] not in (E.NOT_LEADER_FOR_PARTITION, E.REQUEST_TIMED_OUT, E.NOT_ENOUGH_REPLICAS) and (leader, outcome)
    return wait_for("a leader takes the batch", 60, once)


def init_producer(connection, **fields):
    return connection.call("InitProducerId", **{"transactional_id": None, "transaction_timeout_ms": 60_000} | fields)


def new_producer(kafka):
    with kafka.connect() as connection:
        return wait_for("a producer ID", 30, lambda: (reply := init_producer(connection)).error_code == 0 and reply.producer_id)


def stored(kafka, topic, partition=0):
    """All records, whose offsets must count from 0."""
    found = []

    def read_on():
        wanted = {"partition": partition, "fetch_offset": len(found), "partition_max_bytes": 8 << 20, "current_leader_epoch": -1}
        with kafka.leader(topic, partition) as connection:
            reply = connection.call("Fetch", replica_id=-1, max_wait_ms=0, min_bytes=0, max_bytes=8 << 20,
                                    topics=[{"topic": topic, "partitions": [wanted]}]).responses[0].partitions[0]
        found.extend(records_in(reply.records))
        return reply.error_code == 0 and len(found) == reply.high_watermark
    wait_for("the partition's end", 60, read_on)
    assert [record.offset for record in found] == list(range(len(found)))
    return found


def values(kafka, topic, partition=0):
    return [record.value for record in stored(kafka, topic, partition)]


def native_values(cluster, topic):
    return cluster.run("weir", "get", topic).stdout.encode().splitlines()


@pytest.mark.main
def test_pipelined_requests_keep_their_order_in_all_groups(kafka):
    topic, requests = kafka.create_topic(12), 60
    led = [p for p in range(12) if kafka.leader_id(topic, p) == 1]
    other = next(p for p in range(12) if p not in led)
    connection, producer = kafka.connect(1), new_producer(kafka)

    def batches(n):  # more of them than a producer may have uncommitted
        return {p: record_batch([b"%d.%d" % (p, n)], producer=(producer, 0, n) if p % 2 else (-1, -1, -1)) for p in led}
    answered = {n: response for n in range(requests) if (response := send(connection, topic, batches(n), acks=(0, 1, -1)[n % 3])) and n % 3}
    mixed = send(connection, topic, batches(requests) | {other: record_batch([b"x"]), 12: record_batch([b"x"])})
    for n, response in answered.items():
        assert outcomes(response()) == [(0, n)] * len(led)
    assert outcomes(mixed()) == [(0, requests)] * len(led) + [(E.NOT_LEADER_FOR_PARTITION, -1), (E.UNKNOWN_TOPIC_OR_PART, -1)]
    for p in led:
        assert values(kafka, topic, p) == [b"%d.%d" % (p, n) for n in range(requests + 1)]


@pytest.mark.main
def test_refusals_store_nothing(kafka):
    topic = kafka.create_topic(1, {"max.message.bytes": 2000})
    connection, good, now_ms = kafka.leader(topic), record_batch([b"good"]), int(time.time() * 1000)
    for batch, options, code in (
            (record_batch([os.urandom(2000)]), {}, E.MSG_SIZE_TOO_LARGE),
            (good.replace(b"good", b"goof"), {}, E.INVALID_MSG),
            (good + good, {}, E.INVALID_RECORD),
            (None, {}, E.INVALID_RECORD),
            (record_batch([b"x"], created_ms=now_ms + 2 * 3600_000), {}, E.INVALID_TIMESTAMP),
            (record_batch([b"x" * 500], "zstd"), {"version": 6}, E.UNSUPPORTED_COMPRESSION_TYPE),
            (record_batch([b"x"], producer=(new_producer(kafka), 0, 1)), {}, E.UNKNOWN_PRODUCER_ID),
            (good, {"acks": 2}, E.INVALID_REQUIRED_ACKS),
            (good, {"transactional_id": "t"}, E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)):
        result = result_of(send(connection, topic, batch, **options)())
        assert (result.error_code, result.base_offset) == (code, -1) and (options.get("version") or result.error_message)
    assert produce(connection, unique("absent"), good) == (E.UNKNOWN_TOPIC_OR_PART, -1)
    assert produce(kafka.leader(compacted := kafka.create_topic(1, {"cleanup.policy": "compact"})), compacted, good) == (E.INVALID_RECORD, -1)
    assert init_producer(connection, transactional_id="t").error_code == E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
    assert init_producer(connection, producer_id=5, producer_epoch=-1).error_code == E.INVALID_REQUEST
    assert produce(connection, topic, good, timeout_ms=0) == (0, 0)
    send(connection, topic, record_batch([os.urandom(2000)]), acks=0)
    assert connection.is_closed()
    assert values(kafka, topic) == [b"good"]


def test_a_client_without_acknowledgements_may_leave_at_once(kafka):
    topic, wanted = kafka.create_topic(), [b"%d" % n for n in range(300)]
    with kafka.leader(topic) as connection:
        for value in wanted:
            send(connection, topic, record_batch([value]), acks=0)
    wait_for("all are stored", 30, lambda: values(kafka, topic) == wanted)


def test_log_append_time_replaces_create_times_also_in_retries(kafka):
    topic, began_ms = kafka.create_topic(1, {"message.timestamp.type": "LogAppendTime"}), int(time.time() * 1000)
    connection, batch = kafka.leader(topic), record_batch([b"a", b"b"], producer=(new_producer(kafka), 0, 0), created_ms=2 * began_ms)
    first, again = (result_of(send(connection, topic, batch)()) for _ in range(2))
    assert (first.error_code, again.error_code, again.base_offset) == (0, 0, 0)
    assert abs(first.log_append_time_ms - began_ms) < 3600_000 and again.log_append_time_ms == first.log_append_time_ms
    assert [(record.timestamp, record.timestamp_type) for record in stored(kafka, topic)] == [(first.log_append_time_ms, 1)] * 2


def test_a_forgotten_producer_goes_on_anywhere_and_sequences_wrap(kafka):
    topic, first = kafka.create_topic(), new_producer(kafka)
    connection, last = kafka.leader(topic), 2**31 - 1

    def put(producer, sequence, count=1):
        return produce(connection, topic, record_batch([b"x"] * count, producer=(producer, 0, sequence)))
    assert [put(first, 0), put(first, last - 1)] == [(0, 0), (E.OUT_OF_ORDER_SEQUENCE_NUMBER, -1)]
    for begin in range(0, PRODUCERS_MAX, 500):
        responses = [send(connection, topic, record_batch([b"x"], producer=(first + 10 + n, 0, 0))) for n in range(begin, begin + 500)]
        assert [outcomes(response()) for response in responses] == [[(0, 1 + n)] for n in range(begin, begin + 500)]
    end = 1 + PRODUCERS_MAX
    assert put(first + 1, 7) == (E.UNKNOWN_PRODUCER_ID, -1)
    assert [put(first, last - 1, 5), put(first, 0), put(first, 3), put(first, last - 1, 5)] == [
        (0, end), (E.OUT_OF_ORDER_SEQUENCE_NUMBER, -1), (0, end + 5), (0, end)]


def test_only_a_streams_own_limit_throttles(kafka, cluster):
    topic, batch = kafka.create_topic(), record_batch([b"x" * 100 * KIB] * 30, "lz4")
    connection = kafka.leader(topic)
    assert [send(connection, topic, batch)().throttle_time_ms for _ in range(2)] == [0, 0]
    cluster.run("weirctl", "stream", "limits", topic, "--write-bytes", "100KiB")
    response = wait_for("it is throttled", 30, lambda: (response := send(connection, topic, batch)()).throttle_time_ms and response)
    assert (outcomes(response)[0][0], response.throttle_time_ms) == (0, 10_000)
    end, other = outcomes(response)[0][1] + 30, kafka.leader(topic)
    late = [send(other, topic, record_batch([b"late"]), timeout_ms=timeout_ms) for timeout_ms in (1000, 30_000)]
    assert [outcomes(response()) for response in late] == [[(E.REQUEST_TIMED_OUT, -1)], [(E.NOT_LEADER_FOR_PARTITION, -1)]]
    cluster.run("weirctl", "stream", "limits", topic, "--write-bytes", "none")
    assert produce(other, topic, record_batch([b"again"])) == (0, end)


def test_a_teams_quotas_and_usage(kafka, cluster):
    team = unique("team")
    cluster.run("weirctl", "team", "set", team, "--prefix", team, "--write-bytes", "200KiB")
    topic, batch = kafka.create_topic(name=f"{team}-t"), record_batch([os.urandom(25 * KIB) * 2] * 2, "zstd")
    connection, responses = kafka.leader(topic), []
    wait_for("it is throttled", 30, lambda: responses.append(send(connection, topic, batch)()) or responses[-1].throttle_time_ms)
    assert [outcomes(response) for response in responses] == [[(0, 2 * n)] for n in range(len(responses))]

    def used():
        report = attempt(lambda: cluster.json("weirctl", "usage", "--from", "1d", "--team", team)) or {"rows": []}
        return [(row["put_bytes"], row["put_records"], row["payload_units"]) for row in report["rows"]]
    wait_for("plain bytes are counted", 30, lambda: used() == [(100 * KIB * len(responses), 2 * len(responses), 4 * len(responses))])
    cluster.run("weirctl", "team", "set", team, "--write-bytes", "none", "--stored-bytes", "10KiB")
    refused = wait_for("the team is full", 30, lambda: (result := result_of(send(connection, topic, batch)())).error_code and result)
    assert refused.error_code == E.KAFKA_STORAGE_ERROR and team in refused.error_message


def test_batches_are_encrypted_and_wait_for_their_key(kafka, cluster, admin):
    key, topic, secret = admin.kms.create_key()["KeyMetadata"]["KeyId"], kafka.create_topic(), unique("secret").encode()
    cluster.run("weirctl", "stream", "encrypt", topic, "--key", key)
    connection, batch = kafka.leader(topic), record_batch([secret], producer=(new_producer(kafka), 0, 0))
    assert [produce(connection, topic, batch) for _ in range(2)] == [(0, 0)] * 2
    assert values(kafka, topic) == native_values(cluster, topic) == [secret]
    data = os.path.join(glob.escape(cluster.dir), f"broker-{kafka.leader_id(topic)}", "data")
    assert cluster.run("grep", "-rqF", secret.decode(), data, check=False).returncode == 1
    admin.kms.disable_key(KeyId=key)
    wait_for("puts are refused", 30, lambda: produce(connection, topic, record_batch([b"x"])) == (E.KAFKA_STORAGE_ERROR, -1))


def test_a_retry_is_known_to_a_copy_that_never_had_the_batch(own_kafka, own_cluster):
    kafka, cluster, count = own_kafka, own_cluster, 70_000
    topic = kafka.create_topic()
    cluster.run("weirctl", "stream", "retention-size", topic, "1MiB")
    original = record_batch([b""] * count, "zstd", producer=(new_producer(kafka), 0, 0))
    leader = kafka.leader_id(topic)
    heir, other = sorted({1, 2, 3} - {leader})
    cluster.local("term", f"broker-{heir}")
    connection = kafka.connect(leader)
    assert [produce(connection, topic, batch) for batch in (record_batch([b"first"]), original)] == [(0, 0), (0, 1)]
    wait_for("the batch is trimmed", 90, lambda: produce(connection, topic, record_batch([os.urandom(128 * KIB)])) and
             cluster.shards(topic)[0]["log_start"] > count)
    cluster.local("start", f"broker-{heir}")
    cluster.wait_in_sync(topic)
    assert "installs a copy" in cluster.log(f"broker-{heir}")
    cluster.local("kill", f"broker-{other}")
    produce_somewhere(kafka, topic, record_batch([b"only two have this"], producer=(2**40, 0, 0)), heir)
    cluster.local("kill", f"broker-{leader}")
    cluster.local("start", f"broker-{other}")
    assert produce_somewhere(kafka, topic, original, heir) == (heir, (0, 1))


def test_without_a_majority_nothing_is_acknowledged(own_kafka, own_cluster):
    kafka, topic = own_kafka, own_kafka.create_topic()
    leader = kafka.leader_id(topic)
    connection, batch = kafka.connect(leader), record_batch([b"once"], producer=(new_producer(kafka), 0, 0))
    followers = [f"broker-{n}" for n in {1, 2, 3} - {leader}]
    for name in followers:
        own_cluster.local("stop", name)
    try:
        assert produce(connection, topic, batch, acks=1) in ((E.REQUEST_TIMED_OUT, -1), (E.NOT_ENOUGH_REPLICAS, -1))
        assert produce(connection, topic, batch) in ((E.NOT_ENOUGH_REPLICAS, -1), (E.NOT_LEADER_FOR_PARTITION, -1))
    finally:
        for name in followers:
            own_cluster.local("cont", name)
    assert produce_somewhere(kafka, topic, batch, leader)[1] == (0, 0)
    assert values(kafka, topic) == [b"once"]


def test_idempotent_records_are_stored_once_at_their_offsets_through_kills(own_kafka, own_cluster):
    kafka, partitions = own_kafka, 4
    topic = kafka.create_topic(partitions)
    client = confluent_kafka.Producer(kafka.librdkafka({"enable.idempotence": True, "linger.ms": 1, "batch.num.messages": 7,
                                                        "retry.backoff.ms": 20, "reconnect.backoff.max.ms": 200}))
    sent, acknowledged, failures = collections.Counter(), collections.defaultdict(dict), []

    def on_delivery(error, message):
        if error:
            failures.append(error)
        else:
            acknowledged[message.partition()][int(message.value())] = message.offset()

    def keep_busy(*_):
        for partition in list(range(partitions)) * (10 if len(client) < 500 else 0):
            client.produce(topic, b"%d" % sent[partition], partition=partition, on_delivery=on_delivery)
            sent[partition] += 1
        client.poll(0)

    def await_progress():
        before = sent.copy()
        wait_for("all partitions go on", 90, lambda: failures or all(len(acknowledged[p]) > before[p] for p in range(partitions)))

    with Load(keep_busy, [client], pause=0.003):
        for turn, action in enumerate(["kill"] * 4 + ["term"]):
            await_progress()
            name = f"broker-{kafka.leader_id(topic, turn % partitions)}"
            own_cluster.local(action, name)
            await_progress()
            own_cluster.local("start", name)
            wait_for(f"{name} serves again", 60, lambda: attempt(lambda: all(
                replica["connected"] for shard in own_cluster.shards(topic) for replica in shard["replicas"])))
    assert client.flush(patient(90)) == 0
    assert not failures
    for partition in range(partitions):
        assert values(kafka, topic, partition) == [b"%d" % n for n in range(sent[partition])]
        assert acknowledged[partition] == {n: n for n in range(sent[partition])}
