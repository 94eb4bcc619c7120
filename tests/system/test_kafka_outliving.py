"""Running producers go on when their topic is made again, as they do with Kafka."""
import contextlib

import confluent_kafka
import pytest
from confluent_kafka import KafkaError as E
from kafka_producers import LIBRARIES, command_of
from kafka_programs import Session

from harness import wait_for
from harness.kafka_clients import record_batch

pytestmark = pytest.mark.cluster(kafka=True, controllers=1)


def delete_and_create(cluster, kafka, topic, partitions):
    cluster.run("weirctl", "stream", "delete", topic, "--yes")
    kafka.create_topic(partitions, name=topic)


def switch_and_reshard(cluster, kafka, topic, partitions):
    cluster.run("weirctl", "stream", "kafka", topic, "off", "--yes")
    cluster.run("weirctl", "stream", "reshard", topic, str(partitions))
    cluster.run("weirctl", "stream", "kafka", topic, "on")
    kafka.wait_for_topic(topic)


def test_eight_libraries_outlive_their_topic(cluster, kafka):
    topic = kafka.create_topic(2)
    with contextlib.ExitStack() as stack:
        sessions = {library: stack.enter_context(Session(kafka, command_of(library))) for library in LIBRARIES}
        for turn, change in enumerate((None, delete_and_create, switch_and_reshard)):
            if change:
                change(cluster, kafka, topic, 2 + turn)
            sent = [(library, n % 2, f"{library}-{turn}-{n}") for library in LIBRARIES for n in range(10)]
            answers = {value: sessions[library].ask("send", topic, partition, value)[-1] for library, partition, value in sent}
            assert {value: answer for value, answer in answers.items() if answer != "ok sent"} == {}
            for partition in range(2):
                stored = kafka.kcat("-C", "-t", topic, "-p", str(partition), "-e").stdout.split()
                assert stored == [value for _, to, value in sent if to == partition]


class Producer:
    def __init__(self, kafka, topic):
        self.kafka, self.topic, connection = kafka, topic, kafka.connect()
        self.id = wait_for("an ID", 30, lambda: max(
            connection.call("InitProducerId", transactional_id=None, producer_id=-1, producer_epoch=-1).producer_id, 0))

    def send(self, sequence, partition=0):
        """Returns the error and the offset."""
        data = [{"name": self.topic, "partition_data": [{"index": partition, "records": record_batch([b"v"], producer=(self.id, 0, sequence))}]}]
        with self.kafka.leader(self.topic, partition) as connection:
            result = connection.call("Produce", acks=-1, timeout_ms=30_000, topic_data=data).responses[0].partition_responses[0]
        return result.error_code, result.base_offset


@pytest.mark.main
@pytest.mark.parametrize("change", [delete_and_create, switch_and_reshard])
def test_an_older_producer_goes_on_with_its_sequence(cluster, kafka, change):
    topic = kafka.create_topic()
    producer = Producer(kafka, topic)
    assert [producer.send(sequence) for sequence in (0, 1)] == [(0, 0), (0, 1)]
    change(cluster, kafka, topic, 3)
    assert [producer.send(sequence) for sequence in (2, 3, 3, 5)] == [(0, 0), (0, 1), (0, 1), (E.OUT_OF_ORDER_SEQUENCE_NUMBER, -1)]
    assert Producer(kafka, topic).send(1) == (E.UNKNOWN_PRODUCER_ID, -1)  # a younger one must not overtake its first batch


def test_a_shard_that_becomes_another_partition_takes_no_batch_for_a_retry(cluster, kafka):
    topic = kafka.create_topic(2)
    producer = Producer(kafka, topic)
    assert [producer.send(sequence, 1) for sequence in range(3)] == [(0, 0), (0, 1), (0, 2)]
    cluster.run("weirctl", "stream", "kafka", topic, "off", "--yes")
    cluster.run("weirctl", "shard", "split", topic, "0")
    cluster.run("weirctl", "stream", "kafka", topic, "on")  # shard 1 is partition 2 now
    kafka.wait_for_topic(topic)
    assert [producer.send(sequence, 2) for sequence in (0, 2, 1, 1)] == [(0, 3), (E.OUT_OF_ORDER_SEQUENCE_NUMBER, -1), (0, 4), (0, 4)]
    assert producer.send(3, 1) == (0, 0)


@pytest.mark.main
def test_a_producer_goes_on_after_a_first_batch_that_was_too_large(kafka):
    topic = kafka.create_topic(3, {"max.message.bytes": 1000})
    producer = Producer(kafka, topic)

    def answers(partition, *batches):
        with kafka.leader(topic, partition) as connection:
            return [connection.call("Produce", acks=-1, timeout_ms=30_000, topic_data=[{"name": topic, "partition_data": [
                {"index": partition, "records": record_batch(values, producer=(producer.id, 0, sequence))}]}]
            ).responses[0].partition_responses[0].error_code for sequence, values in batches]
    large, half, small = b"l" * 2000, b"h" * 600, b"s"
    assert answers(0, (0, [large]), (1, [large]), (2, [small]), (3, [small])) == [E.MSG_SIZE_TOO_LARGE] * 2 + [0, 0]
    assert answers(1, (0, [half] * 2), (2, [small]), (2, [small])) == [E.MSG_SIZE_TOO_LARGE, E.NOT_ENOUGH_REPLICAS, 0]
    # A client that splits the batch keeps its order.
    assert answers(2, (0, [half] * 2), (2, [small]), (0, [half]), (1, [half]), (2, [small])) == [E.MSG_SIZE_TOO_LARGE, E.NOT_ENOUGH_REPLICAS, 0, 0, 0]


def test_librdkafka_goes_on_after_a_first_record_that_was_too_large(kafka):
    topic, errors = kafka.create_topic(1, {"max.message.bytes": 1000}), []
    producer = confluent_kafka.Producer(kafka.librdkafka() | {"enable.idempotence": True, "batch.num.messages": 1})
    for value in b"l" * 2000, b"a", b"b":
        producer.produce(topic, value, on_delivery=lambda error, _: errors.append(error and error.code()))
    assert producer.flush(60) == 0 and errors == [E.MSG_SIZE_TOO_LARGE, None, None]
    assert kafka.kcat("-C", "-t", topic, "-e").stdout.split() == ["a", "b"]
