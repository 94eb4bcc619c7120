"""docs/using/from-aws.md with real KCL. Another cluster stands for AWS, and the page's configuration and script are used as they are."""
import contextlib
import sys

import maven
from harness import Cluster, wait_until
from harness.clients import client
from markdown import blocks

PAGE = {block.language: block.text for block in blocks("docs/using/from-aws.md")}
STREAM = "arn:aws:kinesis:eu-west-1:123456789012:stream/orders"
KCL = "3.5.1"
FIRST, SECOND = ([f"{producer}-{n}" for n in range(10)] for producer in ("first", "second"))  # the keys of two producers


def pause_before_retry(response, attempts, **_):
    """A stalled machine can fail a part of a call. The SDK's retry of the whole call stores nothing twice."""
    return 1 if response and response[1].get("FailedRecordCount") and attempts < 5 else None


def put(cluster, keys, numbers):
    kinesis = client(cluster, "kinesis")
    kinesis.meta.events.register("needs-retry.kinesis.PutRecords", pause_before_retry)
    for number in numbers:
        response = kinesis.put_records(StreamARN=STREAM, Records=[{"PartitionKey": key, "Data": str(number)} for key in keys])
        assert not response["FailedRecordCount"], response["Records"]


def why_not_drained(cluster):
    result = cluster.run(sys.executable, "-c", PAGE["python"], "orders", "billing", check=False)
    return result.returncode and result.stderr


@contextlib.contextmanager
def consumer(cluster, records):
    program = maven.Program(cluster, KCL, "Libraries", "orders", 0, "polling", settings=[f"-Dclient={KCL}", "-Dapplication=billing", "-Dfailover=10000"])
    try:
        yield program
    finally:
        program.end()
    records += program.of("polling", "record")


def test_the_cut_over_keeps_every_record_in_order(bin_dir):
    maven.prepare(KCL, "Libraries.java")
    options, records = {"controllers": 1, "deliveries": 0, "analysts": 0, "archivists": 0, "controller_settings": PAGE["ini"].replace(" ", "").splitlines()}, []
    with Cluster(bin_dir, **options) as old, Cluster(bin_dir, **options) as new:
        old.create("orders", 2)
        new.create("orders", 3)
        put(old, FIRST + SECOND, range(10))
        with consumer(old, records):
            put(new, FIRST, range(10, 20))
            put(old, SECOND, range(10, 20))
            put(new, FIRST + SECOND, range(20, 30))
            wait_until(lambda: not why_not_drained(old), maven.SECONDS, lambda: why_not_drained(old), every=5)
        with consumer(new, records) as program:
            put(new, FIRST + SECOND, range(30, 40))
            program.wait("each key's last record", lambda: [data for *_, data in program.of("polling", "record")].count("39") >= len(FIRST + SECOND))
        for key in FIRST + SECOND:
            assert [int(data) for _, of, data in records if of == key] == list(range(40))

        put(old, ["forgotten"], [0])
        assert "has records after its checkpoint" in why_not_drained(old)
