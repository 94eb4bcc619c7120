"""Running producers go on when their topic is made again, as they do with Kafka."""
import contextlib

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


@pytest.mark.main
@pytest.mark.parametrize("change", [delete_and_create, switch_and_reshard])
def test_an_older_producer_goes_on_with_its_sequence(cluster, kafka, change):
    topic = kafka.create_topic()
    producer = wait_for("an ID", 30, lambda: max(kafka.connect().call("InitProducerId", transactional_id=None, producer_id=-1, producer_epoch=-1).producer_id, 0))

    def produce(sequence, producer=producer):
        data = [{"name": topic, "partition_data": [{"index": 0, "records": record_batch([b"v"], producer=(producer, 0, sequence))}]}]
        with kafka.leader(topic) as connection:
            result = connection.call("Produce", acks=-1, timeout_ms=30_000, topic_data=data).responses[0].partition_responses[0]
        return result.error_code, result.base_offset
    assert [produce(sequence) for sequence in (0, 1)] == [(0, 0), (0, 1)]
    change(cluster, kafka, topic, 3)
    assert [produce(sequence) for sequence in (2, 3, 3, 5)] == [(0, 0), (0, 1), (0, 1), (E.OUT_OF_ORDER_SEQUENCE_NUMBER, -1)]
    assert produce(1, producer + (1 << 40)) == (E.UNKNOWN_PRODUCER_ID, -1)  # a younger one must not overtake its first batch
