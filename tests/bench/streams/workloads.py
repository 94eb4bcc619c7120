"""The workloads. Each measures one system once on a new stream, and returns its figures. Records have 1 KiB unless noted."""
import argparse
import itertools
import json
import math
import os
import shutil
import subprocess
import time

from cluster import expect, wait_until

from . import machine, pairs

RECORD_BYTES, SMALL_RECORD_BYTES, SDK_RECORD_BYTES = 1024, 100, 200
SMALL_READ_RECORDS = 100
OVERHEAD_BYTES = 50  # no system stores more beside a record
numbers = itertools.count()


class Stream:
    def __init__(self, system, options, shards=12):
        self.system, self.options, self.shards, self.name = system, options, shards, f"s{next(numbers)}"

    def __enter__(self):
        began = time.monotonic()
        self.client = {"stream": self.name, "duration": f"{self.options.seconds}s", **self.system.open(self.name, self.shards)}
        self.create_seconds = time.monotonic() - began
        machine.settle(self.options.settle)
        return self

    def __exit__(self, *_):
        self.system.delete(self.name, self.shards)

    def load(self, meanwhile=lambda: None, until_synced=False, **load):
        """Runs the load generator. With consumers, latency is from end to end. until_synced: the clock stops when the disk has all records."""
        flags = [f"--{key.replace('_', '-')}={value if isinstance(value, str) else json.dumps(value)}" for key, value in {**self.client, **load}.items()]
        servers = self.system.pids()
        began, jit_before = time.monotonic(), machine.jit_seconds(servers)
        with subprocess.Popen([self.options.bin / self.system.generator, *flags], env=self.system.environment, stdout=subprocess.PIPE, text=True) as process:
            expect(process.stdout.readline() == "begin\n", f"the load on {self.system.name} did not start")
            before = machine.counters(servers, [process.pid])
            meanwhile()
            expect(process.stdout.readline() == "end\n", f"the load on {self.system.name} failed")
            used = machine.since(before, servers, [process.pid])
            result = json.loads(process.stdout.readline())
            if until_synced:
                os.sync()
                under_load, used = used, machine.since(before, servers, [process.pid])
        seen = result["received" if load.get("consume") else "acknowledged"]
        expect(result["drained"] and seen["total"] > 0, f"{self.system.name} did not finish its load: {result}")
        if until_synced:
            seen |= {"records": seen["total"], "taken_per_s": seen["records"] / result["seconds"],
                     "written_under_load": under_load["written_bytes"] / max(used["written_bytes"], 1)}
            result["seconds"] = used["seconds"]
        records = max(seen["records"], 1)
        payload = records * load.get("record_bytes", RECORD_BYTES)
        figures = {**seen, "records_per_s": seen["records"] / result["seconds"], "cpu_s_per_million": used["server_cpu"] / records * 1e6,
                   "seconds": result["seconds"], "disk_busy": used["disk_busy"] / used["seconds"],
                   "cores": used["server_cpu"] / used["seconds"], "client_cores": used["client_cpu"] / used["seconds"],
                   "other_cores": (used["all_cpu"] - used["server_cpu"] - used["client_cpu"]) / used["seconds"], "resident_mb": machine.resident_mb(servers),
                   "jit_cores": (machine.jit_seconds(servers) - jit_before) / (time.monotonic() - began),
                   "main_threads_waiting": used["run_queue"] / used["seconds"],
                   "written_per_byte": used["written_bytes"] / payload, "read_per_byte": used["read_bytes"] / payload,
                   "writes_per_gib": used["writes"] / payload * 2**30, "flushes_per_gib": used["flushes"] / payload * 2**30,
                   "stolen_cores": used["stolen_cpu"] / used["seconds"], "calibration_ms": machine.calibration_ms()}
        return {**figures, "limit": pairs.limit_of(figures)}

    def fill(self, records, **load):
        return self.load(**self.system.saturating, **load, records=records // self.options.shrink, warm_up="0s", duration="2m")["total"]

    def read(self, records, **load):
        figures = self.load(**load, produce=False, consume=True, records=records, duration="1m")
        expect(figures["total"] == records, f"{self.system.name} returned {figures['total']} of {records} acknowledged records")
        return figures


def single(system, options):
    """one producer that waits for the acknowledgement of each record"""
    with Stream(system, options, shards=1) as stream:
        return stream.load()


def saturation(system, options):
    """writing to 12 shards as fast as they take it"""
    with Stream(system, options) as stream:
        return stream.load(**system.saturating)


def sustained(system, options, record_bytes, shard_count=12, **load):
    """like saturation, but for longer, with records of 1 KiB and of 100 bytes, and until the disk has them all"""
    stored = machine.stored_bytes(system.dir)
    with Stream(system, options, shard_count) as stream, machine.writing_back():
        fitting = shutil.disk_usage(system.dir).free * 2 // 3 // (3 * (record_bytes + OVERHEAD_BYTES))
        figures = stream.load(**system.saturating_with(record_bytes), record_bytes=record_bytes, records=fitting, warm_up="0s",
                              duration=f"{options.sustain}s", until_synced=True, **load)
    wait_until(lambda: machine.stored_bytes(system.dir) < stored + 2**30, 120, f"{system.name} keeps the space of a deleted stream", every=0.2)
    return figures


def json_records(system, options):
    """like sustained, with 1 KiB of generated click events as JSON; all other records are random bytes"""
    return sustained(system, options, RECORD_BYTES, json=True)


def wide(system, options):
    """like sustained, with records of 1 KiB in 48 shards"""
    producers = {"shards": 12, "leaders": "012"} if system.protocol == "kinesis" else {}  # each call reaches all shards
    return sustained(system, options, RECORD_BYTES, 48, **producers)


def tail(system, options):
    """5,000 records per second through 12 shards to their consumers, each sent at once"""
    with Stream(system, options) as stream:
        return stream.load(**system.trickling, **system.subscribing(stream.name), rate=5000, consume=True)


def ramp(system, options, rate):
    """the same at rising rates, in batches up to those of saturation"""
    with Stream(system, options) as stream:
        return stream.load(**system.saturating, rate=rate, consume=True)


def backlog(system, options, record_bytes=RECORD_BYTES, reading=lambda stream: {}, **writing):
    """reading 400,000 records from the start, just after they were written; the median of five reads"""
    with Stream(system, options) as stream:
        records = stream.fill(system.backlog_records, record_bytes=record_bytes, **writing)
        machine.settle(options.settle)
        reads = [stream.read(records, record_bytes=record_bytes, **reading(stream.name)) for _ in range(5)]
        return {**sorted(reads, key=lambda read: read["records_per_s"])[2], "first_read_per_s": reads[0]["records_per_s"]}


def json_backlog(system, options):
    """like backlog, with the records of json"""
    return backlog(system, options, json=True)


def displace(system, options) -> None:
    """Pushes all records out of the memory of the servers themselves, but not out of the page cache."""
    with Stream(system, options) as other:
        other.fill(1_000_000)
    machine.settle(options.settle)


def cold(system, options):
    """reading a backlog once from disk, after a million other records and without the page cache"""
    with Stream(system, options) as stream:
        records = stream.fill(system.backlog_records)
        displace(system, options)
        machine.evict(system.dir)
        return stream.read(records)


def restarted(system, options) -> dict:
    """Weir: like cold, and then again after a restart of every broker; the figures are of the second read"""
    with Stream(system, options) as stream:
        records = stream.fill(system.backlog_records)
        displace(system, options)
        machine.evict(system.dir)
        before = stream.read(records)
        system.restart_all(stream.name)
        machine.settle(options.settle)
        machine.evict(system.dir)
        after = stream.read(records)
        return {**after, "rate_over_before": after["records_per_s"] / before["records_per_s"],
                "cpu_over_before": after["cpu_s_per_million"] / before["cpu_s_per_million"]}


def small_reads(system, options) -> dict:
    """Weir's Kinesis API: GetRecords of 100 records of 100 bytes from files in the page cache, against the brokers' cache and after a restart"""
    def median_read() -> dict:
        reads = [stream.read(records, record_bytes=SMALL_RECORD_BYTES, limit=SMALL_READ_RECORDS) for _ in range(3)]
        return sorted(reads, key=lambda read: read["cpu_s_per_million"])[1]

    with Stream(system, options) as stream:
        records = stream.fill(system.backlog_records, record_bytes=SMALL_RECORD_BYTES)
        machine.settle(options.settle)
        cached = median_read()
        displace(system, options)
        from_files = median_read()
        system.restart_all(stream.name)
        machine.settle(options.settle)
        after = median_read()
        return {**from_files, "cpu_over_cached": from_files["cpu_s_per_million"] / cached["cpu_s_per_million"],
                "cpu_after_restart": after["cpu_s_per_million"] / from_files["cpu_s_per_million"]}


def shards(system, options, count):
    """1,000 records per second, spread over a rising number of shards"""
    with Stream(system, options, shards=count) as stream:
        servers = system.pids()
        before = machine.counters(servers)
        time.sleep(options.seconds)
        idle = machine.since(before, servers)
        figures = stream.load(**system.trickling | {"window": 8}, rate=1000, warm_up="2s")
        return {**figures, "idle_cores": idle["server_cpu"] / idle["seconds"], "create_s": stream.create_seconds}


def failover(system, options):
    """1,000 records per second while a leader is killed; all acknowledged records must be there afterwards"""
    with Stream(system, options) as stream:
        leader = int(stream.client["leaders"][0])
        try:
            written = stream.load(lambda: system.kill(leader), rate=1000, window=8, batch=64, timeout="500ms")
        finally:
            system.restart(leader)
        return {"gap_ms": written["gap_ms"], "duplicates": stream.read(written["total"])["repeated"]}


def put_records(system, options, shard_count):
    """Kinesis API: 12 producers call PutRecords with 500 records of 200 bytes, into 12 and 200 shards"""
    with Stream(system, options, shards=shard_count) as stream:
        return stream.load(**system.saturating, shards=12, leaders="012", record_bytes=SDK_RECORD_BYTES)


def put_record(system, options):
    """Kinesis API: 256 producers call PutRecord with 200 bytes, each on its own connection"""
    with Stream(system, options) as stream:
        return stream.load(shards=256, leaders="012", connections=math.ceil(256 / len(system.ports())), record_bytes=SDK_RECORD_BYTES)


def get_records(system, options):
    """Kinesis API: like backlog, with records of 200 bytes"""
    return backlog(system, options, SDK_RECORD_BYTES)


def fan_out(system, options, record_bytes):
    """Kinesis API: like backlog, by SubscribeToShard over HTTP/2, with records of 1 KiB and of 200 bytes"""
    return backlog(system, options, record_bytes, system.subscribing)


def floor(system, options, record_bytes):
    """Kinesis API: the CPU time for a record that TLS, SHA-256 and base64 alone take, without any server"""
    nanoseconds = json.loads(subprocess.run([options.bin / "weir_bench_floor"], check=True, stdout=subprocess.PIPE).stdout)
    us = {step: cost / 1000 for step, cost in nanoseconds.items()}  # for a byte
    base64_bytes = 0 if system.is_cbor else math.ceil(record_bytes / 3) * 4
    data_bytes = base64_bytes or record_bytes
    # With a record's key, sequence number and member names.
    request, response, read = (data_bytes + 39, 104, data_bytes + 151) if system.is_cbor else (data_bytes + 46, 111, data_bytes + 167)
    put = {"tls_us": request * us["tls_receive"] + response * us["tls_send"], "sha256_us": request * us["sha256"],
           "base64_us": base64_bytes * us["base64_decode"]}
    hop_us = record_bytes * (us["tls_send"] + us["tls_receive"])  # between brokers: twice for a put, and for two reads in three
    return {**put, "hop_us": hop_us, "put_us": sum(put.values()) + 2 * hop_us,
            "get_us": read * us["tls_send"] + base64_bytes * us["base64_encode"] + 2 / 3 * hop_us}


def warm_up(system, options):
    """Lets a system touch its memory and files. A JVM gets rounds of every kind of load for the time of --warm-up."""
    deadline = time.monotonic() + options.warm_up
    options = argparse.Namespace(**vars(options) | {"settle": 0})
    with Stream(system, options) as stream:
        stream.load(**system.saturating, duration="1s")
    while system.has_jit and time.monotonic() < deadline:
        with Stream(system, options) as stream:
            written = stream.load(**system.saturating, duration="2s")
            read = stream.read(written["total"])
            if system.protocol == "kafka":
                stream.load(**system.saturating, json=True, lz4=True, warm_up="0s", duration="1s")
            stream.load(**system.saturating_with(SMALL_RECORD_BYTES), record_bytes=SMALL_RECORD_BYTES, warm_up="0s", duration="1s")
        with Stream(system, options, shards=3) as stream:
            stream.load(consume=True, duration="2s")
            p50_ms = stream.load(shards=1, duration="2s")["p50_ms"]
        print(f"warming up {system.name}: writes {written['records_per_s']:,.0f} records/s, reads {read['records_per_s']:,.0f}, p50 {p50_ms} ms", flush=True)


# In the order in which they run: the workload, the figures of its table, and the values of its parameter.
WORKLOADS = {
    "single": (single, ("p50_ms", "p99_ms", "cpu_s_per_million", "jit_cores"), ()),
    "tail": (tail, ("p50_ms", "p99_ms", "cpu_s_per_million", "main_threads_waiting"), ()),
    "saturation": (saturation, ("records_per_s", "cpu_s_per_million", "written_per_byte", "flushes_per_gib", "other_cores"), ()),
    "backlog": (backlog, ("records_per_s", "first_read_per_s", "cpu_s_per_million", "client_cores", "jit_cores"), ()),
    "floor": (floor, ("put_us", "get_us", "tls_us", "sha256_us", "base64_us", "hop_us"), (RECORD_BYTES, SDK_RECORD_BYTES)),
    "put-records": (put_records, ("records_per_s", "cpu_s_per_million", "p99_ms", "flushes_per_gib", "resident_mb"), (12, 200)),
    "put-record": (put_record, ("records_per_s", "cpu_s_per_million", "p50_ms", "p99_ms", "client_cores"), ()),
    "get-records": (get_records, ("records_per_s", "cpu_s_per_million", "client_cores", "resident_mb"), ()),
    "fan-out": (fan_out, ("records_per_s", "cpu_s_per_million", "client_cores", "resident_mb"), (RECORD_BYTES, SDK_RECORD_BYTES)),
    "sustained": (sustained, ("records_per_s", "taken_per_s", "cpu_s_per_million", "written_per_byte", "written_under_load", "seconds", "jit_cores"),
                  (RECORD_BYTES, SMALL_RECORD_BYTES)),
    "json": (json_records, ("records_per_s", "cpu_s_per_million", "written_per_byte", "client_cores"), ()),
    "json-backlog": (json_backlog, ("records_per_s", "cpu_s_per_million", "client_cores"), ()),
    "wide": (wide, ("records_per_s", "cpu_s_per_million", "written_per_byte"), ()),
    "cold": (cold, ("records_per_s", "cpu_s_per_million", "read_per_byte"), ()),
    "restarted": (restarted, ("records_per_s", "cpu_s_per_million", "read_per_byte", "rate_over_before", "cpu_over_before"), ()),
    "small-reads": (small_reads, ("records_per_s", "cpu_s_per_million", "cpu_over_cached", "cpu_after_restart"), ()),
    "ramp": (ramp, ("records_per_s", "p50_ms", "p99_ms"), (2_000, 10_000, 30_000, 60_000, 120_000, 240_000)),
    "shards": (shards, ("create_s", "idle_cores", "cores", "p99_ms"), (10, 100, 1000)),
    "failover": (failover, ("gap_ms", "duplicates"), ()),
}
