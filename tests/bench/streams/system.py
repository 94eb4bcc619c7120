"""What the workloads need of a system, and the two systems that need little."""
import json
import subprocess
import urllib.request

import peers
from cluster import need_program

KINESIS_WORKLOADS = ("floor", "put-records", "put-record", "get-records", "fan-out", "small-reads")
RESTARTING_WORKLOADS = ("restarted", "small-reads")  # only for Weir: a restarted JVM would measure its compilers
LIKE = {"json": "sustained", "wide": "sustained", "json-backlog": "backlog"}  # a system has both workloads, or neither


class System:
    """A cluster as in peers.Peer, with streams. `protocol` names a driver of tests/bench/load."""

    saturating = {"batch": 64, "window": 8}  # options of the load generator with which it writes fastest
    trickling = {"batch": 1, "window": 2000}  # and those for the workload "tail"
    backlog_records = 400_000
    unsupported = ()  # names of workloads
    has_jit = has_tls = can_restart_all = False
    guarantee: str  # where a record is when it is acknowledged
    generator, environment = "weir_bench_load", None  # the program that makes the load

    def saturating_with(self, record_bytes):
        """Requests have about as many bytes as with records of 1 KiB."""
        return {**self.saturating, "batch": self.saturating["batch"] * (1024 // record_bytes)}

    def supports(self, workload):
        if workload in RESTARTING_WORKLOADS and not self.can_restart_all:
            return False
        return {workload, LIKE.get(workload)}.isdisjoint(self.unsupported) and (workload not in KINESIS_WORKLOADS or self.protocol == "kinesis")

    def subscribing(self, stream):
        """Returns the options with which the load generator's consumers wait for new records."""
        return {}

    def open(self, stream, shards):
        """Creates a stream, and returns the options with which the load generator finds it."""
        return {"protocol": self.protocol, "ports": ",".join(map(str, self.ports())), "shards": shards, "leaders": "012", **self.create(stream, shards)}

    def create(self, stream, shards):
        """Returns more options for the load generator."""
        return {}

    def delete(self, stream, shards):
        pass


class Reference(System, peers.Peer):
    name, protocol, port = "reference log", "reference", 15000
    mode, guarantee = "overwrite", "synced on 2 of 3"
    unsupported = ("backlog", "cold", "shards", "failover")

    def __init__(self, program):
        self.program = program

    def start_node(self, node):
        self.spawn(node, [self.program, str(node), str(self.port), self.dir / str(node), self.mode])


class GrowingReference(Reference):
    """Shows what a disk takes when each block is written for the first time."""

    name, port, mode = "reference log, growing", 15010, "grow"
    unsupported = (*Reference.unsupported, "ramp")

    def delete(self, stream, shards):
        for node in self.nodes:
            self.kill(node)
            (self.dir / str(node)).unlink()
        self.start()


class KinesisApi(System):
    protocol = "kinesis"
    saturating = {"batch": 500, "window": 1, "connections": 12}
    trickling = {"batch": 1, "window": 16, "connections": 64}
    unsupported = ("ramp", "shards", "failover")
    is_cbor = False

    def saturating_with(self, record_bytes):
        return self.saturating  # PutRecords takes at most 500

    def open(self, stream, shards):
        return {**super().open(stream, shards), "spread": True, "cbor": self.is_cbor}


class Kinesalite(KinesisApi, peers.Peer):
    name, port, nodes = "kinesalite", 15400, range(1)
    backlog_records, guarantee = 30_000, "in memory on 1 of 1"
    unsupported = (*KinesisApi.unsupported, "cold", "sustained", "tail", "floor", "fan-out")
    folder = peers.TOOLS / "kinesalite-3.3.3"

    def install(self):
        if not (self.folder / "package-lock.json").exists():
            subprocess.run([need_program("npm"), "install", "--silent", "--prefix", self.folder, "kinesalite@3.3.3"], check=True)

    def start_node(self, node):
        self.spawn(node, [need_program("node"), self.folder / "node_modules/kinesalite/cli.js", "--port", str(self.port), "--path", self.dir / "db",
                          "--shardLimit", "1000"])

    def call(self, operation, **body):
        headers = {"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"Kinesis_20131202.{operation}", "X-Amz-Date": "20240101T000000Z",
                   "Authorization": "AWS4-HMAC-SHA256 Credential=test/20240101/us-east-1/kinesis/aws4_request, SignedHeaders=host, Signature=0"}
        with urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{self.port}/", json.dumps(body).encode(), headers), timeout=60) as response:
            return response.read()

    def create(self, stream, shards):
        self.call("CreateStream", StreamName=stream, ShardCount=shards)
        self.wait(lambda: b"ACTIVE" in self.call("DescribeStreamSummary", StreamName=stream))
        return {}

    def delete(self, stream, shards):
        self.call("DeleteStream", StreamName=stream)
