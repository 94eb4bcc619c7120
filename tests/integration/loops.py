#!/usr/bin/env python3
"""Brokers with several event loops: what crosses between loops, and what clients must not notice.

usage: loops.py --bin DIR [--main] [--only NAME]

Without --main it stops a thread by ptrace, which may need root."""
import collections
import concurrent.futures
import contextlib
import ctypes
import os
import re
import sys
import time
import urllib.request
import uuid
from pathlib import Path

from cluster import Cluster, arguments_of, expect, patient, run_all, wait_for
from kinesis_api import Api, with_boto3
from neighbours import client, refused, told
from observe import samples
from wire import CALL, READ, Wire, field, frame

LOOPS, GROUPS, SHARDS = 4, 2, 12
SUBSCRIBE, SUBSCRIBE_CREDIT = 160, 161
MAILS = "weir_mails_total"


def page(cluster, broker, path=""):
    with urllib.request.urlopen(cluster.env["WEIR_METRICS"].split(",")[cluster.controllers + broker] + path, timeout=patient(20)) as response:
        return samples(response.read().decode())


@contextlib.contextmanager
def counting(cluster):
    """Yields how much the counters of broker-1 have risen. "idle" bounds the mails of connections and reports: each second a group
    sends one of its load and up to five of its usage, and gets their answers."""
    risen, before, began = collections.Counter(), page(cluster, 0), time.monotonic()
    yield risen
    risen.update({name: value - before.get(name, 0) for name, value in page(cluster, 0).items()})
    risen["idle"] = 30 + 2 * 6 * GROUPS * (time.monotonic() - began)


def clients(cluster, service, key=None):
    """So many at broker-1 that their connections are on several loops."""
    return [client(cluster, service, key) for _ in range(2 * LOOPS)]


def put_to_every_shard(kinesis, stream="s"):
    records = [{"PartitionKey": "k", "Data": b"payload", "ExplicitHashKey": str((2 * i + 1) * 2 ** 127 // SHARDS)} for i in range(SHARDS)]
    expect(kinesis.put_records(StreamName=stream, Records=records)["FailedRecordCount"] == 0, "a put failed")


def in_parallel(function, arguments, times):
    with concurrent.futures.ThreadPoolExecutor(len(arguments)) as pool:
        list(pool.map(lambda one: [function(one) for _ in range(times)], arguments))
    return times * len(arguments)


def test_native_puts_and_reads_stay_on_their_loop(cluster):
    puts = 0
    while puts < 300:
        with counting(cluster) as risen:
            cluster.run("weir", "bench", "s", "--rate", "1000", "--record-bytes", "32", "--duration", "2s", "--quiet")
        puts += risen['weir_rpc_calls_total{method="PUT"}']
        expect(puts and risen["weir_out_records_total"], "broker-1 served nothing")
        expect(risen[MAILS] <= risen["idle"], f"{risen[MAILS]} mails")
    return f"{risen[MAILS]:.0f} mails beside {puts:.0f} puts"


def test_a_batch_of_put_records_takes_two_mails_at_most(cluster):
    many = clients(cluster, "kinesis")
    in_parallel(put_to_every_shard, many, 1)
    with counting(cluster) as risen:
        requests = in_parallel(put_to_every_shard, many, 25)
    batches = requests * SHARDS
    expect(batches <= risen[MAILS] <= 2 * batches + risen["idle"], f"{risen[MAILS]} mails for {batches} batches")
    expect(risen["weir_mail_wakeups_total"] <= risen[MAILS] / 2, f"{risen['weir_mail_wakeups_total']} wake-ups for {risen[MAILS]} mails")
    expect(risen["weir_lock_waits_total"] <= 1, f"{risen['weir_lock_waits_total']} waits for a lock")
    return f"{risen[MAILS] / batches:.2f} mails per batch, {risen['weir_mail_wakeups_total'] / risen[MAILS]:.2f} wake-ups per mail"


def test_get_records_takes_two_mails_at_most(cluster):
    readers = [(one, one.get_shard_iterator(StreamName="s", ShardId=f"shardId-{i:012}", ShardIteratorType="TRIM_HORIZON")["ShardIterator"])
               for i, one in enumerate(clients(cluster, "kinesis"))]
    with counting(cluster) as risen:
        calls = in_parallel(lambda one: expect(one[0].get_records(ShardIterator=one[1], Limit=1)["Records"], "no record"), readers, 25)
    expect(0 < risen[MAILS] <= 2 * calls + risen["idle"], f"{risen[MAILS]} mails for {calls} calls")
    expect(risen["weir_lock_waits_total"] <= 1, f"{risen['weir_lock_waits_total']} waits for a lock")
    return f"{risen[MAILS] / calls:.2f} mails per call"


def test_the_largest_get_records_takes_two_mails_at_most(other):
    """A change of leader repeats the read, so this cluster's controller is patient: under ThreadSanitizer one response takes its loop
    a second, 25 times as long as without."""
    with Cluster(other.bin, controllers=1, settings=other.settings, controller_settings=["broker-timeout=60s"], deliveries=0, analysts=0) as cluster:
        Api(cluster)
        cluster.create("large", 1)
        expect(cluster.shards("large")[0]["leader"] == "broker-1", "broker-1 does not lead the first shard")
        many = clients(cluster, "kinesis")[:LOOPS]
        for _ in range(10):
            many[0].put_record(StreamName="large", PartitionKey="k", Data=bytes(1_000_000))
        iterator = many[0].get_shard_iterator(StreamName="large", ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
        mails = []
        for one in many:
            with counting(cluster) as risen:
                expect(len(one.get_records(ShardIterator=iterator)["Records"]) == 10, "records are missing")
            # A peer whose pings waited for the response connects again, and a mail hands that connection to its loop.
            mails.append(risen[MAILS] - risen["weir_control_mails_total"])
            expect(mails[-1] <= 2 + risen["weir_connections_accepted_total"], f"mails for each call: {mails}")
        expect(max(mails) >= 2, f"no call has crossed loops: {mails}")


def next_batch(wire, call):
    while not (reply := wire.read_frame())[5]:
        expect(reply[3] == 0, f"an error: {reply}")
    expect(reply[1] == call, f"a batch for call {reply[1]}, which has no credit")
    return reply[5]


def test_a_client_that_names_no_group_reads_every_shard(cluster):
    port = int(re.search(r"^listen-port = (\d+)", Path(cluster.dir, "broker-1", "config").read_text(), re.M)[1])
    stream = cluster.json("weirctl", "stream", "describe", "s")["id"]
    led = [stream << 32 | i for i, shard in enumerate(cluster.shards("s")) if shard["leader"] == "broker-1"]
    expect(led, "broker-1 leads nothing")
    wire = Wire(port, cluster.env, cluster=uuid.UUID(cluster.json("weirctl", "cluster", "status")["cluster"]).bytes)
    for number, shard in enumerate(led, 10):
        wire.send(frame(CALL, 2, READ, field(1, shard)))
        expect(b"payload" in next_batch(wire, 2), "READ returned no record")
        wire.send(frame(CALL, number, SUBSCRIBE, field(1, shard) + field(3, number) + field(4, 1) + field(5, 1)))
        first = next_batch(wire, number)  # it uses up the credit
        wire.send(frame(CALL, 3, SUBSCRIBE_CREDIT, field(1, number) + field(2, len(first))))
        expect(next_batch(wire, number) != first, "the same batch again")
    wire.close()
    wait_for("the subscriptions end with their connection", 20, lambda: page(cluster, 0)["weir_subscriptions"] == 0)


def test_what_one_loop_has_confirmed_holds_on_all(cluster):
    key = cluster.json("weirctl", "key", "create", "--name", "admin")
    many = clients(cluster, "kinesis", (key["access_key_id"], key["secret_access_key"]))
    for i, writer in enumerate(many):
        writer.add_tags_to_stream(StreamName="s", Tags={"round": str(i)})
        seen = [reader.list_tags_for_stream(StreamName="s")["Tags"] for reader in many]
        expect(seen == [[{"Key": "round", "Value": str(i)}]] * len(many), f"round {i}: {seen}")
    cluster.run("weirctl", "key", "disable", key["access_key_id"])
    wait_for("one loop rejects the key", 2, lambda: refused(many[0].list_shards, StreamName="s")[0])
    codes = {refused(one.list_shards, StreamName="s")[0] for one in many}
    expect(codes == {"UnrecognizedClientException"}, f"with a disabled key: {codes}")


def test_limits_and_client_metrics_are_the_brokers(cluster):
    many, began = clients(cluster, "kinesis"), time.monotonic()
    allowed = []
    for one in many:
        one.meta.events.register_first("needs-retry.kinesis", lambda **_: False)
        with contextlib.suppress(one.exceptions.LimitExceededException):
            allowed.append(one.describe_limits())
    expect(1 <= len(allowed) <= 1.1 + time.monotonic() - began, f"{len(allowed)} calls of DescribeLimits, which allows one per second")
    for one in clients(cluster, "cloudwatch"):
        one.put_metric_data(Namespace="app", MetricData=[{"MetricName": "m", "Value": 5}])
    found = page(cluster, 0, "/clients")
    expect(5 * 2 * LOOPS in found.values() and page(cluster, 0)["weir_client_metrics"] == 1, f"{found}")


def test_settings_out_of_range_are_named(cluster):
    for key, value in ("loops", "0"), ("loops", "65"), ("loops", "many"), ("groups-per-dir", "0"):
        result = cluster.run("weir-broker", "--config", os.path.join(cluster.dir, "broker-1", "config"), f"--{key}", value, check=False)
        expect(result.returncode == 1 and f"{key}: " in result.stderr, f"{key} = {value}: {result.stderr}")


def test_a_start_that_fails_ends_all_threads(cluster):
    second = ["weir-broker", "--config", os.path.join(cluster.dir, "broker-1", "config"), "--data-dir", os.path.join(cluster.dir, "second")]
    for more, cause in ([], "already in use"), (["--queue-memory", "much"], "queue-memory: "), (["--limit-operations", "x"], "limit-operations"):
        result = cluster.run(*second, *more, check=False)
        expect(result.returncode == 1 and cause in result.stderr, f"{more}: exit code {result.returncode}: {result.stderr}")


@contextlib.contextmanager
def stopped(thread):
    seize, interrupt, detach, any_thread = 0x4206, 0x4207, 17, 0x40000000
    libc = ctypes.CDLL(None, use_errno=True)
    expect(libc.ptrace(seize, thread, None, None) == 0, f"ptrace: {os.strerror(ctypes.get_errno())}")
    libc.ptrace(interrupt, thread, None, None)
    os.waitpid(thread, any_thread)
    try:
        yield
    finally:
        libc.ptrace(detach, thread, None, None)


def test_a_broker_with_a_hung_loop_loses_its_leaderships(cluster):
    tasks = Path(f"/proc/{cluster.pid('broker-1')}/task").iterdir()
    with stopped(next(int(task.name) for task in tasks if (task / "comm").read_text() == "loop-2\n")):
        wait_for("the others lead", 30, lambda: sum(page(cluster, i)["weir_open_leaderships"] for i in (1, 2)) == SHARDS)
        put_to_every_shard(client(cluster, "kinesis", endpoint=1))
    cluster.wait_in_sync("s")


def test_one_loop_runs_all_groups_without_mail(cluster):
    cluster.local("term", "broker-1")
    config = Path(cluster.dir, "broker-1", "config")
    config.write_text(re.sub(r"^loops *=.*", "loops = 1", config.read_text(), flags=re.M))
    cluster.local("start", "broker-1")
    cluster.wait_in_sync("s")
    in_parallel(put_to_every_shard, clients(cluster, "kinesis"), 2)
    found = page(cluster, 0)
    expect((found["weir_loops"], found[MAILS], found["weir_replicas"]) == (1, 0, SHARDS), f"{found[MAILS]} mails")
    cluster.no_reports()


def main():
    cases = [case for name, case in globals().items() if name.startswith("test_")]
    arguments = arguments_of(__doc__, "--only", main=[case for case in cases if case is not test_a_broker_with_a_hung_loop_loses_its_leaderships])
    with_boto3()
    os.environ.pop("WEIR_LOOPS", None)
    settings = [f"loops={LOOPS}", f"groups-per-dir={GROUPS}", "limit-read-calls=0", "limit-read-bytes=0", "limit-write-records=0", "limit-write-bytes=0",
                "limit-operations=AddTagsToStream=0,ListTagsForStream=0"]
    with Cluster(arguments.bin, controllers=1, settings=settings, deliveries=0, analysts=0) as cluster:
        Api(cluster)  # waits until every broker serves
        cluster.create("s", SHARDS)
        cluster.wait_in_sync("s")
        in_parallel(put_to_every_shard, [client(cluster, "kinesis")], 4)
        return run_all([(case.__name__, lambda case=case: told(case, cluster)) for case in cases], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
