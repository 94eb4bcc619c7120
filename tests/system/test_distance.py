"""Links that are full or long: bulk holds up nothing else, and distance raises no false alarm.

No time is asserted. Small calls have to finish before a large transfer that began earlier."""
import base64
import json
import os
import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import Administrator, wait_for, wait_until
from harness.base import expect_throughout
from harness.feeder import Feeder
from harness.network import address, run
from harness.site import enter_namespaces, running_site

SETTINGS = ["limit-operations=off", "limit-write-bytes=0", "limit-read-bytes=0", "ring-bytes=16MiB", "journal-file-bytes=16MiB"]
MB = 1_000_000
SMALL_CALLS = 10

FORWARDING = [*SETTINGS, "kinesis-local-reads=false"]  # reads are to cross the links

pytestmark = pytest.mark.site(settings=FORWARDING)


def create_at(site, stream, leader):
    site.ctl("balance", "off", "leaders")
    site.create(stream, 1)
    site.wait_in_sync(stream)
    wait_for(f"{leader} leads {stream}", 30,
             lambda: site.shards(stream)[0]["leader"] == leader or site.ctl("leader", "move", stream, "0", leader, check=False) is None)


def load(site, stream, size):
    """Of records that do not compress."""
    site.run("weir", "put", stream, "--quiet", stdin="".join(base64.b64encode(os.urandom(7500)).decode() + "\n" for _ in range(size // 10_000)))


def create_queue(site, admin):
    """Its URL, and the number of its leader."""
    url = admin.sqs.create_queue(QueueName="jobs")["QueueUrl"]
    admin.sqs.send_message(QueueUrl=url, MessageBody="first")
    admin.sqs.delete_message(QueueUrl=url, ReceiptHandle=admin.sqs.receive_message(QueueUrl=url, WaitTimeSeconds=10)["Messages"][0]["ReceiptHandle"])
    leader = wait_for("jobs has a leader", 30, lambda: site.json("weir", "queue", "describe", "jobs")["parts"][0]["leader"])
    return url, int(leader.split("-")[1])


def health(site):
    return json.loads(site.ctl("health", "--json", check=False).stdout)["findings"]


def is_ready(site, name):
    return site.page(name, "readyz") == "OK\n"


def overtake(site, sender, receiver, transfer, small_call):
    """Returns the result of transfer(), which needs the link for about ten seconds."""
    site.links.shape([sender], [receiver], rtt_ms=2, mbit=6)
    before = site.links.carried(sender, receiver)
    with ThreadPoolExecutor(1) as pool:
        large = pool.submit(transfer)
        wait_for("the transfer begins", 30, lambda: site.links.carried(sender, receiver) > before + MB / 5)
        for _ in range(SMALL_CALLS):
            small_call()
        assert site.links.carried(sender, receiver) < before + 7 * MB and not large.done()
        site.links.shape([sender], [receiver])
        return large.result()


def check_reads_hold_up_nothing(site):
    admin = Administrator(site)
    url, leader = create_queue(site, admin)
    front = leader % 3 + 1
    for stream in "old", "live":
        create_at(site, stream, f"broker-{leader}")
    load(site, "old", 8 * MB)
    kinesis, sqs = admin.client("kinesis", broker=front - 1), admin.client("sqs", broker=front - 1)
    iterator = kinesis.get_shard_iterator(StreamName="old", ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")["ShardIterator"]

    def put_and_receive():
        kinesis.put_record(StreamName="live", Data=b"x", PartitionKey="k")
        sqs.send_message(QueueUrl=url, MessageBody="x")
        sqs.delete_message(QueueUrl=url, ReceiptHandle=sqs.receive_message(QueueUrl=url, WaitTimeSeconds=20)["Messages"][0]["ReceiptHandle"])

    assert len(overtake(site, leader, front, lambda: kinesis.get_records(ShardIterator=iterator), put_and_receive)["Records"]) == 800
    assert not any("resigns" in site.log(name) for name in site.names_of("broker"))


def check_copies_hold_up_nothing(site):
    """Broker 3 catches up, and puts need its acknowledgements meanwhile."""
    for stream in "behind", "current":
        create_at(site, stream, "broker-1")
    kinesis = Administrator(site).client("kinesis", broker=0)
    site.term("broker-3")
    load(site, "behind", 20 * MB)
    site.wait_leaders("behind")
    site.term("broker-2")

    def catch_up():
        site.start("broker-3")
        wait_for("broker-3 has caught up", 90,
                 lambda: any(r["in_sync"] and r["broker"] == "broker-3" for r in site.shards("behind")[0]["replicas"]))

    overtake(site, 1, 3, catch_up, lambda: kinesis.put_record(StreamName="current", Data=b"x", PartitionKey="k"))
    site.start("broker-2")
    site.wait_safe()


@pytest.mark.parametrize("site_options", [{}, {"disks": 2, "settings": [*FORWARDING, "loops=2"]}], ids=["one_loop", "two_loops"])
def test_a_forwarded_read_holds_up_nothing(bin_dir, site_options):
    if not enter_namespaces():
        pytest.skip("needs root to make network namespaces")
    with running_site(bin_dir, **{"settings": FORWARDING, **site_options}) as site:
        check_reads_hold_up_nothing(site)


def test_a_forwarded_receive_holds_up_nothing(site):
    admin = Administrator(site)
    url, leader = create_queue(site, admin)
    front = leader % 3 + 1
    sqs = admin.client("sqs", broker=front - 1)
    for _ in range(8):
        admin.client("sqs", broker=leader - 1).send_message(QueueUrl=url, MessageBody=base64.b64encode(os.urandom(750_000)).decode())
    received = overtake(site, leader, front, lambda: sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10),
                        lambda: sqs.send_message(QueueUrl=url, MessageBody="x"))
    assert len(received["Messages"]) == 8


def test_catching_up_holds_up_nothing(site):
    check_copies_hold_up_nothing(site)


def test_a_slow_disk_gets_its_backlog_once(site):
    site.ctl("balance", "off", "leaders")
    site.create("orders", 12)
    site.term("broker-3")
    load(site, "orders", 120 * MB)
    site.links.shape([3], [1, 2], rtt_ms=1)
    site.sync(0, "broker-3", mb_per_s=15)
    site.start("broker-3")
    site.wait_in_sync("orders", 120)
    assert 90 * MB < site.links.carried(1, 3) + site.links.carried(2, 3) < 150 * MB


def test_a_replaced_disk_gets_its_replica_once(site):
    site.create("orders", 1)
    load(site, "orders", 20 * MB)
    site.wait_safe()
    site.term("broker-3")
    site.wipe("broker-3")
    site.links.shape([3], [1, 2], rtt_ms=10, mbit=40)
    site.start("broker-3")
    site.wait_safe()
    assert 15 * MB < site.links.carried(1, 3) + site.links.carried(2, 3) < 28 * MB


def test_a_far_zone_is_ready_until_it_lags(site):
    brokers = site.names_of("broker")
    site.ctl("balance", "off", "leaders")
    site.create("orders", 30)
    site.links.shape([3], [1, 2], rtt_ms=70)
    with Feeder(site, "orders", 300, lambda i: f"record {i}\n"):
        wait_for("the round trip is measured", 30, lambda: 0.07 <= round_trip(site, "broker-1", "broker-3") < 0.15)
        site.wait_safe()
        for _ in range(10):
            expect_throughout(1, lambda: all(is_ready(site, name) for name in brokers), lambda: str([site.page(name, "readyz") for name in brokers]))
            site.ctl("upgrade", "check")
            assert health(site) == []
        site.hang("broker-3")
        wait_for("its leaders miss it", 8, lambda: "lack a replica: broker-3's" in site.page("broker-1", "readyz"))
        site.sync(0)


def round_trip(site, name, peer):
    found = re.search(rf'^weir_peer_round_trip_seconds{{peer="{peer}"}} (\S+)', site.page(name), re.M)
    return float(found[1]) if found else 0


def test_health_names_a_far_broker_and_allows_for_a_far_client(site):
    site.create("orders")
    site.wait_safe()
    for rtt_ms in 150, 400:
        site.far_clients(rtt_ms)
        site.ctl("--json", "health")  # in this order, the harness adds no --timeout
    site.far_clients(0)
    site.links.shape([3], [1, 2], rtt_ms=300)
    wait_until(lambda: [(f["code"], f["subject"]["name"]) for f in health(site)] == [("link_slow", "broker-3")], 30, lambda: str(health(site)), every=0.5)
    site.links.shape([3], [1, 2])
    wait_until(lambda: health(site) == [], 30, lambda: str(health(site)), every=0.5)


def test_small_replicas_are_rebuilt_many_at_a_time(site):
    site.create("tenants", 100)
    site.run("weir", "put", "tenants", "--quiet", stdin="x\n" * 1000)
    site.term("broker-3")
    site.wipe("broker-3")
    site.sync(300, "broker-3")
    site.start("broker-3")
    wait_for("more than ten replicas move", 60, lambda: len(site.json("weirctl", "moves", "list")["moves"]) > 10)
    site.sync(0)
    site.wait_safe()
    site.term("broker-1")
    assert site.run("weir", "get", "tenants").stdout == "x\n" * 1000


def test_catching_up_goes_on_when_only_its_connection_breaks(site):
    def busiest_port():
        sockets = run(*site.network.inside("broker-1"), "ss", "-HtniO", "dst", address(3)).stdout.splitlines()
        return max(sockets, key=lambda line: int((re.findall(r"bytes_sent:(\d+)", line) or [0])[0])).split()[3].rsplit(":", 1)[1]

    create_at(site, "behind", "broker-1")
    site.term("broker-3")
    load(site, "behind", 20 * MB)
    site.links.shape([1], [3], rtt_ms=2, mbit=6)
    site.start("broker-3")
    for _ in range(2):
        before = site.links.carried(1, 3)
        wait_for("copies are under way", 30, lambda before=before: site.links.carried(1, 3) > before + 2 * MB)
        site.network.rules("broker-1", "-A", "OUTPUT", "-p", "tcp", "--sport", busiest_port(), "-j", "REJECT", "--reject-with", "tcp-reset")
    site.links.shape([1], [3])
    site.wait_in_sync("behind", 60)
    site.term("broker-1")
    assert len(site.run("weir", "get", "behind").stdout.split()) == 2000
