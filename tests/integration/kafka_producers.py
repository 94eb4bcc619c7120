"""One long-lived producer of each of eight libraries, idempotent where the library can be. All are used alike, through a
kafka_programs.Session: "send TOPIC PARTITION VALUE" is answered when the record is acknowledged, or has failed.

Run as a program, this is the producer of one of the three libraries for Python."""
import asyncio
import os
import sys

LIBRARIES = "java", "librdkafka", "franz-go", "sarama", "kafka-go", "kafkajs", "kafka-python", "aiokafka"


def command_of(library):
    import kafka_programs
    from cluster import need_program
    from tools import tool
    if library == "java":
        return kafka_programs.java(main="KafkaSender")
    if library == "kafkajs":
        return kafka_programs.kafkajs("kafka_sender.cjs")
    if library in ("franz-go", "sarama", "kafka-go"):
        tool("go")
        return [need_program("go-producers"), library]
    return [sys.executable, "-u", __file__, library]


def librdkafka(kafka):
    from confluent_kafka import KafkaException, Producer
    producer = Producer(kafka.librdkafka({"enable.idempotence": True}))

    def send(topic, partition, value):
        outcomes = []
        producer.produce(topic, value, partition=partition, on_delivery=lambda error, _: outcomes.append(error))
        producer.flush()
        if outcomes != [None]:
            raise KafkaException(outcomes)
    return send


def kafka_python(kafka):
    from kafka import KafkaProducer
    producer = KafkaProducer(**kafka.kafka_python(enable_idempotence=True))
    return lambda topic, partition, value: producer.send(topic, value, partition=partition).get()


def aiokafka(kafka):
    from aiokafka import AIOKafkaProducer
    from aiokafka.helpers import create_ssl_context
    loop, settings = asyncio.new_event_loop(), kafka.kafka_python(enable_idempotence=True)

    async def start():
        made = AIOKafkaProducer(ssl_context=create_ssl_context(cafile=settings.pop("ssl_cafile")), **settings)
        await made.start()
        return made
    producer = loop.run_until_complete(start())
    return lambda topic, partition, value: loop.run_until_complete(producer.send_and_wait(topic, value, partition=partition))


def main():
    sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
    from harness.kafka_clients import Kafka
    kafka = Kafka(os.environ["KAFKA_BOOTSTRAP"], os.environ["KAFKA_CA"], (os.environ["KAFKA_USER"], os.environ["KAFKA_PASSWORD"]))
    send = {"librdkafka": librdkafka, "kafka-python": kafka_python, "aiokafka": aiokafka}[sys.argv[1]](kafka)
    for line in sys.stdin:
        _, topic, partition, value = line.split()
        try:
            send(topic, int(partition), value.encode())
            print("ok sent")
        except Exception as problem:  # each library has its own
            print("refused", repr(problem))


if __name__ == "__main__":
    main()
