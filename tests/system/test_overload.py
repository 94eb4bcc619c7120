"""Producers that offer more than the journals take, and readers of the backlog that they leave."""
import base64
import contextlib
import http.client
import json
import os
import ssl
import subprocess
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

import bad_days
import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import Cluster, unique
from harness.clients import administrator, client, endpoint
from harness.queue_load import metric

# A ring this small fills even on a fast disk. Puts are rightly sent again after an election, so a busy machine must cause none.
pytestmark = pytest.mark.cluster(controllers=1, controller_settings=("broker-timeout=10s",),
                                 settings=("ring-bytes=4MiB", "limit-write-bytes=0", "limit-write-records=0"))
RECORD_BYTES = 32768  # all headers add less than 0.5 %


@pytest.fixture
def stream(cluster):
    name = unique("flood")
    cluster.create(name, 24)
    cluster.wait_in_sync(name)
    yield name
    cluster.run("weirctl", "stream", "delete", name)


def total(cluster, family):
    return sum(metric(cluster, family))


def bench(cluster, stream, producers, duration):
    """Returns the bytes sent, and the bytes stored."""
    put = cluster.json("weir", "bench", stream, "--producers", str(producers), "--consumers", "0", "--duration", duration,
                       "--record-bytes", str(RECORD_BYTES))["put"]
    assert put["failed"] == 0
    return put["bytes_sent"], put["records"] * RECORD_BYTES


def test_native_producers_send_each_byte_once(cluster, stream):
    sent, stored = bench(cluster, stream, 6, "3s")
    assert 1 <= sent / stored < 1.01


@pytest.mark.cluster(controllers=1, controller_settings=("broker-timeout=10s",))
def test_many_producers_flood_a_new_wide_stream(own_cluster):
    own_cluster.create("wide", 400)
    put = own_cluster.json("weir", "bench", "wide", "--producers", "16", "--consumers", "0", "--duration", "2s")["put"]
    assert 1 <= put["records_sent"] / put["records"] < 1.01


def flood(cluster, stream, broker):
    """Repeats one signed PutRecords, because boto3 is too slow to overload anything. Counts the records by error code; None: stored."""
    records = [{"PartitionKey": str(i), "Data": base64.b64encode(os.urandom(RECORD_BYTES)).decode()} for i in range(64)]
    body = json.dumps({"StreamName": stream, "Records": records}).encode()
    request = AWSRequest("POST", endpoint(cluster, broker), data=body,
                         headers={"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": "Kinesis_20131202.PutRecords"})
    SigV4Auth(Credentials(*administrator(cluster)), "kinesis", cluster.env["AWS_REGION"]).add_auth(request)
    context = ssl.create_default_context(cafile=cluster.env["AWS_CA_BUNDLE"])
    outcomes = Counter()
    with contextlib.closing(http.client.HTTPSConnection(request.url.removeprefix("https://"), context=context)) as connection:
        for _ in range(2):
            connection.request("POST", "/", body, dict(request.headers))
            outcomes.update(record.get("ErrorCode") for record in json.load(connection.getresponse())["Records"])
    return outcomes


def expect_forwarded_once(cluster, stream):
    received = total(cluster, "weir_put_received_bytes_total")
    with ThreadPoolExecutor(30) as pool:
        outcomes = sum(pool.map(lambda i: flood(cluster, stream, i % 3), range(30)), Counter())
    stored, timed_out = outcomes[None], outcomes["InternalFailure"]  # throttled records are never forwarded
    assert timed_out < stored / 10, outcomes
    assert stored <= (total(cluster, "weir_put_received_bytes_total") - received) / RECORD_BYTES < 1.01 * (stored + timed_out), outcomes


def test_brokers_forward_each_byte_once(cluster, stream):
    expect_forwarded_once(cluster, stream)


@pytest.mark.parametrize("slow", ["1", "123"], ids=["one", "all"])
def test_slow_disks_starve_neither_puts_nor_queues(bin_dir, tmp_path, monkeypatch, slow):
    monkeypatch.setattr(bad_days, "SLOW_MS", 100)
    bad_days.wrap_programs(tmp_path / "bin", bin_dir, tmp_path)
    with Cluster(str(tmp_path / "bin"), deliveries=0, analysts=0, archivists=0, **pytestmark.kwargs) as cluster, ThreadPoolExecutor() as pool:
        cluster.create("flood", 18)
        sqs = client(cluster, "sqs", attempts=1)
        url = sqs.create_queue(QueueName="beside")["QueueUrl"]
        sqs.send_message(QueueUrl=url, MessageBody="first")
        for broker in slow:
            (tmp_path / f"broker-{broker}/slow").touch()
        load = pool.submit(bench, cluster, "flood", 8, "12s")
        while wait([load], 0.5).not_done:
            sqs.send_message(QueueUrl=url, MessageBody="more")
        sent, stored = load.result()
        assert 1 <= sent / stored < 1.01
        expect_forwarded_once(cluster, "flood")


def test_fetchers_read_a_backlog_in_order_while_a_leader_dies(cluster):
    name, count = unique("backlog"), 12000
    cluster.create(name, 3)
    cluster.run("weir", "put", name, stdin="".join(f"{i} {'x' * 8000}\n" for i in range(count)))
    leader, shards = cluster.shards(name)[0]["leader"], {}
    with subprocess.Popen(["weir", "get", name, "--json"], env=cluster.env, stdout=subprocess.PIPE) as get:
        for seen, record in enumerate(map(json.loads, get.stdout)):
            shards.setdefault(record["shard"], []).append(int(record["data"].split()[0]))
            if seen == count // 3:
                threads = [path.read_text().strip() for path in Path(f"/proc/{get.pid}/task").glob("*/comm")]
                assert ("weir-fetch" in threads) == (len(os.sched_getaffinity(0)) > 1)
                cluster.local("kill", leader)
    cluster.local("start", leader)
    assert get.returncode == 0
    assert all(numbers == sorted(numbers) for numbers in shards.values())
    assert sorted(number for numbers in shards.values() for number in numbers) == list(range(count))
