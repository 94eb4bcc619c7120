"""Producers that offer more than the journals take, and readers of the backlog that they leave."""
import base64
import contextlib
import http.client
import json
import os
import ssl
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import unique
from harness.clients import administrator, endpoint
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


@pytest.mark.main
def test_native_producers_send_each_byte_once(cluster, stream):
    sent = stored = 0
    while stored < 32 << 20:
        put = cluster.json("weir", "bench", stream, "--producers", "6", "--consumers", "0", "--duration", "500ms",
                           "--record-bytes", str(RECORD_BYTES))["put"]
        sent, stored = sent + put["bytes_sent"], stored + put["records"] * RECORD_BYTES
    assert 1 <= sent / stored < 1.01


def flood(cluster, stream, broker):
    """Repeats one signed PutRecords, because boto3 is too slow to overload anything. Returns how many records were stored."""
    data = base64.b64encode(bytes(RECORD_BYTES)).decode()
    body = json.dumps({"StreamName": stream, "Records": [{"PartitionKey": str(i), "Data": data} for i in range(64)]}).encode()
    request = AWSRequest("POST", endpoint(cluster, broker), data=body,
                         headers={"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": "Kinesis_20131202.PutRecords"})
    SigV4Auth(Credentials(*administrator(cluster)), "kinesis", cluster.env["AWS_REGION"]).add_auth(request)
    context = ssl.create_default_context(cafile=cluster.env["AWS_CA_BUNDLE"])
    stored = 0
    with contextlib.closing(http.client.HTTPSConnection(request.url.removeprefix("https://"), context=context)) as connection:
        for _ in range(2):
            connection.request("POST", "/", body, dict(request.headers))
            stored += sum("SequenceNumber" in record for record in json.load(connection.getresponse())["Records"])
    return stored


def test_brokers_forward_each_byte_once(cluster, stream):
    received = total(cluster, "weir_put_received_bytes_total")
    with ThreadPoolExecutor(30) as pool:
        stored = sum(pool.map(lambda i: flood(cluster, stream, i % 3), range(30)))
    assert 1 <= (total(cluster, "weir_put_received_bytes_total") - received) / (stored * RECORD_BYTES) < 1.01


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
