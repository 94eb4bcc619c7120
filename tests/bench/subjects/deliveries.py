"""Deliveries. The cost is the worker's, and that of the brokers too where they store the result."""
import functools
import itertools
import json

from cluster import expect

from harness.clients import ACCOUNT, administrator, unique

from . import data
from .world import Row, World

world = functools.partial(World, deliveries=1, kafka=True)
SOON = "--interval", "1s"
STORING = "delivery", "broker"


def partition_keys(w, records):
    def cost(key):
        return w.deliver(w.scans(records), w.target(), *SOON, "--partition", f"k={key}", "--prefix", "!{partitionKeyFromQuery:k}/",
                         "--error-prefix", "errors/", delivered=records)

    floor = cost(".step")
    yield Row("a partition key with a default", "command", cost('.address.country // "unknown"'), "a path", floor)
    yield Row("a partition key by a jq program", "command", cost('if .grams > 9000 then "heavy" else "light" end'), "a path", floor)


def filters_and_repeats(w, records):
    stream, target, name = w.scans(records), w.target(), unique("delivery")
    floor = w.deliver(stream, target, *SOON, name=name, delivered=records)
    cost = w.cost(lambda: w.run("delivery", "repeat", name, "--from", "1h", "--until", "now", "--prefix", "again/"), ("delivery",))
    yield Row("a delivery's repeat", "command", cost, "the delivery", floor)
    w.run("delivery", "delete", name, "--yes")
    policy = {"address": {"country": ["PL", "SE"]}, "grams": [{"numeric": [">", 5000]}]}
    passed = sum(row.get("address", {}).get("country") in ("PL", "SE") and row["grams"] > 5000 for row in data.scans(records))
    cost = w.deliver(stream, target, *SOON, "--filter", json.dumps(policy), delivered=passed, filtered=records - passed)
    yield Row("a delivery's filter", "command", cost, "no filter", floor)


def messages(w, records):
    """A fifth of the records."""
    count = records // 5
    stream, path = w.scans(count), w.scans_file(count)
    for what, kind, suffix, verb in ("queue", "queue", "", "send"), ("FIFO queue", "queue", ".fifo", "send"), ("topic", "topic", "", "publish"):
        name, target = unique(kind) + suffix, unique("target")
        w.run(kind, "create", name)
        w.run("delivery", "target", "create", target, f"--{kind}", name)
        floor = w.cost(functools.partial(w.run, kind, verb, name, *(("--group-field", "customer") if suffix else ()), stdin=path), STORING)
        yield Row(f"a delivery into a {what}", "command", w.deliver(stream, target, kinds=STORING, delivered=count), f"`weir {kind} {verb}`", floor)


def other_cluster(w, records):
    """Kafka's records with their keys and headers."""
    def connect():
        centre = w.enter_context(World(w.cluster.bin, w.rounds))
        key, secret = administrator(centre.cluster)
        w.cluster.run("weir", "delivery", "target", "create", "centre", "--weir", centre.cluster.env["WEIR_BOOTSTRAP"], "--ca-file",
                      centre.cluster.env["WEIR_CA"], "--user", key, env=w.cluster.env | {"WEIR_ENDPOINT_KEY": secret})
        return centre

    centre, topic = w.once("centre", connect), w.kafka.create_topic()
    w.produce(topic, data.keyed_scans(records))
    floor = w.deliver(w.scans(records), "centre", "--into", centre.stream(), delivered=records)
    yield Row("a delivery of whole records to another cluster", "Kafka", w.deliver(topic, "centre", "--into", centre.stream(), delivered=records),
              "plain records", floor)


def routes(w, records):
    def cost(tables, query):
        name, role = unique("firehose"), f"arn:aws:iam::{ACCOUNT}:role/firehose"
        processors = [{"Type": "MetadataExtraction", "Parameters": [{"ParameterName": "MetadataExtractionQuery", "ParameterValue": query}]}]
        w.aws.firehose.create_delivery_stream(DeliveryStreamName=name, IcebergDestinationConfiguration={
            "RoleARN": role, "CatalogConfiguration": {"CatalogARN": f"arn:aws:glue:us-east-1:{ACCOUNT}:catalog/s3tablescatalog/{w.target('--iceberg')}"},
            "DestinationTableConfigurationList": [{"DestinationDatabaseName": "parcels", "DestinationTableName": table} for table in tables],
            "BufferingHints": {"IntervalInSeconds": 1, "SizeInMBs": 64}, "TableCreationConfiguration": {"Enabled": True},
            "S3Configuration": {"RoleARN": role, "BucketARN": "arn:aws:s3:::errors"},
            **({"ProcessingConfiguration": {"Enabled": True, "Processors": processors}} if query else {})})
        w.run("delivery", "pause", name)
        for batch in itertools.batched(data.scan_lines(records), 500, strict=False):
            reply = w.aws.firehose.put_record_batch(DeliveryStreamName=name, Records=[{"Data": line} for line in batch])
            expect(not reply["FailedPutCount"], "PutRecordBatch has refused records")
        spent = w.cost(lambda: (w.cluster.run("weir", "delivery", "resume", name), w.wait_counts(f"delivery/{name}", delivered=records)), ("delivery",))
        w.aws.firehose.delete_delivery_stream(DeliveryStreamName=name)
        return spent

    w.once("errors", lambda: w.run("delivery", "target", "create", "errors", "--folder", w.dir, "--buckets", "errors"))
    yield Row("Firehose's routes to five tables", "AWS", cost(data.STEPS, '{destinationDatabaseName: "parcels", destinationTableName: .step}'),
              "one table", cost(["scans"], None))


def schemas_in_tables(w, records):
    for name, make in ("Avro", data.avro_records), ("Protobuf", data.protobuf_records):
        many, one = (w.deliver(w.binary_stream(make(w.registry, records, versions)), w.target("--iceberg"), *SOON, "--registry", "schemas",
                               "--table", "parcels.scans", delivered=records) for versions in (data.VERSIONS, 1))
        yield Row(f"Iceberg: {data.VERSIONS} versions in {name}", "command", many, "one version", one)


def inference(w, records):
    """A sample has at most 1,000 records."""
    wide, narrow = (w.stream(w.file(data.lines(data.readings(max(min(records // 500, 100), 1) * 300 // sensors, sensors, sensors)))) for sensors in (300, 30))
    yield Row("the inference of 300 columns", "command", w.command("delivery", "schema", "infer", "--stream", wide),
              "as many values in 30", w.command("delivery", "schema", "infer", "--stream", narrow))


FUNCTIONS = partition_keys, filters_and_repeats, messages, other_cluster, routes, schemas_in_tables, inference
