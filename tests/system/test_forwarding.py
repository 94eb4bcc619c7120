"""Puts that brokers forward in shared requests, beside brokers of 1.0 and while a leader fails."""
import itertools
import os
import signal

import pytest
from test_retried_puts import read_all

from harness import Administrator, Cluster, attempt, wait_for
from harness.load import Load
from harness.queue_load import metric

SHARDS = 24
OPTIONS = {"controllers": 1, "deliveries": 0, "analysts": 0, "archivists": 0,
           "settings": ("limit-operations=off", "limit-read-calls=0", "limit-read-bytes=0", "limit-write-bytes=0")}


@pytest.fixture(autouse=True, params=[(1, 1), (4, 2)], ids=["one_loop", "four_loops"])
def loops(request, monkeypatch):
    monkeypatch.setenv("WEIR_LOOPS", str(request.param[0]))
    monkeypatch.setenv("WEIR_GROUPS_PER_DIR", str(request.param[1]))


class Writer:
    """Each call puts one record into every shard."""

    def __init__(self, cluster):
        admin = Administrator(cluster)
        self.clients = [admin.client("kinesis", broker=broker) for broker in range(3)]
        self.numbers, self.acknowledged, self.whole_calls = itertools.count(), {}, 0
        cluster.create("wide", SHARDS)
        cluster.wait_in_sync("wide")

    def put(self, broker, size=0):
        """Whether all records were acknowledged."""
        records = [{"PartitionKey": "k", "Data": (b"%d" % next(self.numbers)).ljust(size), "ExplicitHashKey": str((2 * i + 1) * 2 ** 127 // SHARDS)}
                   for i in range(SHARDS)]
        reply = attempt(self.clients[broker].put_records, StreamName="wide", Records=records)
        if reply is None:
            return False
        self.acknowledged |= {int(record["Data"]): result["SequenceNumber"]
                              for record, result in zip(records, reply["Records"], strict=True) if "ErrorCode" not in result}
        self.whole_calls += reply["FailedRecordCount"] == 0
        return reply["FailedRecordCount"] == 0

    def wait_for_calls(self):
        goal = self.whole_calls + 10
        wait_for("all shards take records", 60, lambda: self.whole_calls >= goal)

    def verify(self):
        stored = [(int(record["Data"]), record["SequenceNumber"]) for record in read_all(self.clients[0], "wide")]
        assert len(dict(stored)) == len(stored)
        assert self.acknowledged.items() <= set(stored)


def shared_requests(cluster):
    return sum(metric(cluster, 'weir_rpc_calls_total{method="PUT_MANY"}'))


def test_a_leader_hangs_and_another_dies(bin_dir):
    with Cluster(bin_dir, **OPTIONS | {"settings": (*OPTIONS["settings"], "kinesis-compression=none")}) as cluster:
        writer, load = Writer(cluster), Load()
        assert writer.put(0, size=200_000)  # more than one request holds
        for _ in range(3):
            load.repeat(0.05, lambda _: writer.put(0))
        writer.wait_for_calls()
        pid = int(cluster.local("pid", "broker-2"))
        os.kill(pid, signal.SIGSTOP)
        try:
            writer.wait_for_calls()
        finally:
            os.kill(pid, signal.SIGCONT)
        cluster.wait_in_sync("wide")
        assert shared_requests(cluster) > 0
        cluster.local("kill", "broker-3")
        writer.wait_for_calls()
        load.finish()
        writer.verify()
