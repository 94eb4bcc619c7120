"""One busy shard among idle ones, and a consumer that reads it."""
import os
import re
import subprocess
import time

RECORD_BYTES = 10_000


def fill_one_shard(cluster, admin, stream, shards, records):
    """In small batches, as Kinesis clients make them."""
    cluster.create(stream, shards)
    cluster.run("weirctl", "stream", "limits", stream, "--write-bytes", "none", "--write-records", "none")
    for _ in range(records // 5):
        batch = [{"PartitionKey": "busy", "Data": os.urandom(RECORD_BYTES // 2).hex()} for _ in range(5)]
        assert admin.kinesis.put_records(StreamName=stream, Records=batch)["FailedRecordCount"] == 0


def consume(cluster, stream, application, records, *options):
    """The times at which the records came."""
    command = ["timeout", "300", "weir", "consume", application, stream, "--quiet", "-n", str(records), *options]
    with subprocess.Popen(command, env=cluster.env, stdout=subprocess.PIPE) as consumer:
        times = [time.monotonic() for _ in consumer.stdout]
    assert consumer.returncode == 0 and len(times) == records, f"{len(times)} of {records} records came"
    return times


def native_calls(site, method):
    """How many the brokers have completed."""
    pages = "".join(map(site.page, site.names_of("broker")))
    return sum(map(int, re.findall(rf'^weir_rpc_seconds_count{{[^}}]*"{method}"[^}}]*}} (\d+)$', pages, re.M)))
