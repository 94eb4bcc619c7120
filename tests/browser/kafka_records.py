#!/usr/bin/env python3
"""Kafka's records are whole in the console, also after a topic has grown and with a registry's schema.

usage: kafka_records.py --bin DIR"""
import base64
import csv
import io
import json
import sys

from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for, with_modules
from harness.kafka_clients import Kafka
from harness.registry import Registry, avro, avro_record

with_modules(["confluent_kafka", "kafka"], ["confluent-kafka", "kafka-python"])

import confluent_kafka.admin  # noqa: E402

CREATED_MS = 1769940000250
HEADERS = [("trace", b"first"), ("raw", b"\xff\0"), ("none", None), ("trace", b"last")]
LONG_KEY = "long-" * 80
# A key, a value and headers.
ODD = [(b"\xff\x01", b"binary key", HEADERS), (LONG_KEY.encode(), b"long key", None), (b"gone", None, None), (None, b"no key", None),
       (b"", b"empty key", None), (b"blank", b"", None), (b"plain", b"text key", None)]


def same(found, wanted, what):
    expect(found == wanted, f"{what}: {found!r} instead of {wanted!r}")


def produce(page, topic, partition, records):
    producer, errors = confluent_kafka.Producer(page.kafka.librdkafka({"batch.num.messages": 50})), []
    for key, value, headers in records:
        producer.produce(topic, value, key, partition, headers=headers, timestamp=CREATED_MS, on_delivery=lambda error, _: errors.append(error))
    producer.flush(120)
    same(errors, [None] * len(records), "acknowledgements")


def consume(page, topic, partition, offset, count):
    """As produce() takes them, by Kafka's own client."""
    consumer = confluent_kafka.Consumer(page.kafka.librdkafka({"group.id": "check", "enable.auto.commit": False}))
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, offset)])
    messages = consumer.consume(count, 60)
    consumer.close()
    same([message.timestamp()[1] for message in messages], [CREATED_MS] * count, "create times")
    return [(message.key(), message.value(), message.headers()) for message in messages]


def go(page, path):
    page.resize(1280, 900)
    page.go(path)


def expect_it_fits(page):
    expect(page.js("[document.documentElement, ...document.querySelectorAll('div:has(> table)')].every(one => one.scrollWidth <= one.clientWidth)"),
           f"{page.driver.current_url} scrolls sideways")


def see_column(page, title, wanted):
    page.wait(lambda: [row.get(title) for row in page.rows("Records")] == wanted, f"the column {title} is not {wanted}")


def search(page, topic, fields):
    go(page, f"/streams/{topic}")
    page.fill(fields)
    page.click("button", "Search")
    page.see("Complete")


def put_again(page, topic, offset, fields=None):
    go(page, f"/streams/{topic}?partition=1&offset={offset}")
    page.wait(lambda: page.rows("Records") and page.rows("Records")[0]["Offset"] == str(offset), f"offset {offset} is not the first")
    page.open_row("Records")
    page.change("Put again", fields)
    page.see("Stored in partition 1.")
    page.click("button", "Dismiss")


def put_again_keeps_the_whole_record(page):
    topic = page.kafka.create_topic(2)
    produce(page, topic, 1, ODD)
    page.kafka.grow(topic, 4)
    for offset in range(len(ODD)):
        put_again(page, topic, offset)
    put_again(page, topic, 0, {"Data": "edited"})
    put_again(page, topic, 2, {"Data": "back"})
    wanted = [*ODD, (b"\xff\x01", b"edited", HEADERS), (b"gone", b"back", None)]
    same(consume(page, topic, 1, len(ODD), len(wanted)), wanted, "the copies")


def no_other_record_takes_the_place_of_a_deleted_one(page):
    topic = page.kafka.create_topic(1)
    produce(page, topic, 0, ODD[:3])
    go(page, f"/streams/{topic}")
    page.open_row("Records", "binary key")
    page.click("button", "Put again")
    page.find("dialog", "*")
    admin = confluent_kafka.admin.AdminClient(page.kafka.librdkafka())
    for deletion in admin.delete_records([confluent_kafka.TopicPartition(topic, 0, 1)]).values():
        deletion.result()
    page.tolerate("status of 404")
    page.click("button", "Put")
    page.see("may have expired", "dialog", "*")
    same(page.cluster.run("weir", "get", topic).stdout, "long key\n\n", "the topic's values")


def a_kinesis_record_is_put_again_by_its_key(page):
    """The hash of the key is in the upper half, which a split gives to the new partition."""
    topic = page.kafka.create_topic(1)
    page.cluster.run("weir", "put", topic, "--key", "b", stdin="from Kinesis\n")
    page.kafka.grow(topic, 2)
    go(page, f"/streams/{topic}")
    page.open_row("Records", "from Kinesis")
    page.change("Put again")
    page.see("Stored in partition 1.")


def bytes_in(holder, name):
    text = holder.get(name)
    return base64.b64decode(holder[f"{name}_base64"]) if f"{name}_base64" in holder else text if text is None else text.encode()


def an_export_has_the_whole_records(page):
    topic = page.kafka.create_topic(2)
    produce(page, topic, 1, ODD)
    go(page, f"/streams/{topic}")
    page.click("button", "Export")
    printed = page.cluster.run("bash", "-c", page.js("document.querySelector('dialog code').textContent")).stdout
    same(page.download().decode(), printed, "the export beside its command")
    lines = [json.loads(line) for line in printed.splitlines()]
    details = [line["details"] for line in lines]
    same([(bytes_in(one, "key"), None if one["tombstone"] else bytes_in(line, "data"),
           [(header["name"], bytes_in(header, "value")) for header in one["headers"]] or None) for line, one in zip(lines, details)], ODD, "records")
    same([(one["partition"], one["offset"], one["created_ms"]) for one in details], [(1, n, CREATED_MS) for n in range(len(ODD))], "positions")
    page.fill({"Format": "CSV"})
    same([json.loads(row["details"]) for row in csv.DictReader(io.StringIO(page.download().decode(), newline=""))], details, "CSV")


def keys_partitions_and_offsets(page):
    topic = page.kafka.create_topic(2)
    produce(page, topic, 0, [(b"other", b"elsewhere", None)] * 9)
    produce(page, topic, 1, ODD)
    page.kafka.grow(topic, 4)
    produce(page, topic, 1, [(b"\xff\x01", b"after the split", None)])
    go(page, f"/streams/{topic}")
    page.see("4 partitions")
    page.see_row("Records", {"Partition": "1", "Offset": "2", "Key": "gone", "Data": "tombstone"})
    page.see_row("Records", {"Offset": "5", "Data": "empty"})
    page.see_row("Records", {"Partition": "1", "Offset": "7", "Key": "0xff01"})
    expect_it_fits(page)
    for key, values in ("0xFF01", ["binary key", "after the split"]), (LONG_KEY, ["long key"]):
        search(page, topic, {"Key": key})
        see_column(page, "Data", values)
        same(page.cluster.run("weir", "get", topic, "--key", key).stdout.splitlines(), values, "weir get --key")
    for offset, found in ("5", ["5", "6", "7"]), ("7", ["7"]), ("99", []):
        search(page, topic, {"Partition": "1", "From offset": offset})
        see_column(page, "Offset", found)
    page.fill({"From offset": "12345678"})
    expect(page.js("arguments[0].scrollWidth <= arguments[0].clientWidth", page.find("field", "From offset")), "the offset is cut off")
    go(page, f"/streams/{topic}?partition=1")
    see_column(page, "Offset", list("76543210"))
    page.tolerate("status of 400")
    go(page, f"/streams/{topic}?offset=5")
    page.see("offset needs a partition")
    go(page, f"/streams/{topic}/shards")
    page.see_row("Shards", {"Shard": "1", "State": "Closed", "Partition": "1"})
    for partition, shard in enumerate(page.cluster.json("weirctl", "stream", "describe", topic)["kafka"]["partition_shards"]):
        page.see_row("Shards", {"Shard": str(shard), "Partition": str(partition)})
    expect_it_fits(page)
    page.cluster.create("plain", 2)
    go(page, "/streams/plain/shards")
    page.see_row("Shards", {"Shard": "1", "State": "Open"})
    expect("Partition" not in page.rows("Shards")[0], "a stream that is no topic has partitions")
    expect_it_fits(page)


def no_split_by_load_and_no_key_of_garbage(page):
    topic = page.kafka.create_topic(1)
    go(page, f"/streams/{topic}/shards?shard=0")
    page.see("Sampling.")
    produce(page, topic, 0, [(None, b"x" * 100, None)] * 400)
    page.see("The records have no keys.")
    page.see("No key dominates partition 0")
    produce(page, topic, 0, [(f"key-{n}".encode(), b"x" * 100, None) for n in range(400)])
    page.see("key-", "list", "Hottest keys")
    expect("will not help" not in page.text(), "the records without a key count as one")
    page.click("button", "Split")
    page.see("a topic cannot merge again")
    page.submit("Split")
    wait_for("two halves", 60, lambda: [int(shard["hash_first"]) for shard in page.cluster.shards(topic)] == [0, 0, 2**127])


def first_unread_after_a_topic_has_grown(page):
    topic = page.kafka.create_topic(1)
    produce(page, topic, 0, [(None, f"record {n}".encode(), None) for n in range(500)])
    consumer = confluent_kafka.Consumer(page.kafka.librdkafka({"group.id": "billing"}))
    consumer.commit(offsets=[confluent_kafka.TopicPartition(topic, 0, 100)], asynchronous=False)
    consumer.close()
    page.kafka.grow(topic, 2)
    go(page, "/consumers/billing?kind=kafka")
    page.see_row("Partitions", {"Offset": "100", "Records behind": "400"})
    page.click("link", "First unread")
    page.see("record 100", "region", "Record")
    page.see("Partition 0, offset 100", "region", "Record")


def records_with_a_schema(page):
    with Registry() as registry:
        registry.define(page.cluster)
        key, value = registry.add(avro_record("Key", id="long")), registry.add(avro_record("Order", item="string", price="long"))
        records = [(key + avro(100), value + avro("tea", 3), HEADERS), (key + avro(2), value + avro("rye", 9), None), (b"cut", value + b"\x7e", None)]
        topic = page.kafka.create_topic(2)
        produce(page, topic, 1, records)
        go(page, f"/streams/{topic}")
        page.see_row("Records", {"Key": '{"id":100}', "Data": 'decoded{"item":"tea","price":3}'})
        page.open_row("Records", "cut")
        page.see("schema ID 2", "region", "Record")
        for fields in {"JSON": "price > 5"}, {"Key": '{"id":2}'}, {"Data": '"rye"'}:
            search(page, topic, fields | {"Columns": "item"})
            see_column(page, "item", ["rye"])
        page.open_row("Records")
        page.see('"price": 9', "region", "Record")
        same(page.download(), records[1][1], "the download")
        for offset in 0, 1:
            put_again(page, topic, offset)
        same(consume(page, topic, 1, 3, 2), records[:2], "the copies")


def main():
    arguments = arguments_of(__doc__)
    alone()
    with Cluster(arguments.bin, controllers=1, console=True, kafka=True, deliveries=1, analysts=0, archivists=0) as cluster, \
            Kafka.of(cluster) as kafka, Browser(cluster) as page:
        page.kafka = kafka
        return run_all(page.cases(put_again_keeps_the_whole_record, no_other_record_takes_the_place_of_a_deleted_one,
                                  a_kinesis_record_is_put_again_by_its_key, an_export_has_the_whole_records,
                                  keys_partitions_and_offsets, no_split_by_load_and_no_key_of_garbage, first_unread_after_a_topic_has_grown,
                                  records_with_a_schema))


if __name__ == "__main__":
    sys.exit(main())
