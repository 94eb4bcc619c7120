"""Clients that go on while a cluster is restarted or upgraded, and that tell how it was for them.

Native ones are the program `weir`. Those of the Kinesis API are boto3, over HTTPS, in processes of their own: each has one
endpoint, that of one broker, and the retries of the SDK as they are configured by default."""
import atexit
import collections
import multiprocessing
import os
import socket
import subprocess
import threading
import time

from .base import expect, wait_until
from .feeder import AckedFeeder
from .load import Load, Tail
from .retries import restrict_retries

MOST_REFUSED = 1.5  # seconds for which the port of a broker that restarts is closed; 0.5 to 0.7 on a quiet machine


class Native(AckedFeeder):
    """`weir put` of numbered lines, one after another, and `weir get --follow` beside it."""

    def __init__(self, cluster, stream, name, bin_dir=None, rate=100, keys=8):
        self.name, self.program = name, os.path.join(bin_dir or cluster.bin, "weir")
        self.got = Tail(os.path.join(cluster.dir, f"{name}.got"))
        with open(self.got.path, "ab") as output:
            self.reader = subprocess.Popen([self.program, "get", stream, "--follow"], env=cluster.env, stdout=output, stderr=subprocess.DEVNULL)
        atexit.register(self.reader.kill)  # a test that fails does not end it
        super().__init__(cluster, stream, rate, lambda n: f"{name}-{n % keys} {n}", "--give-up", "60s", pause=1 / rate, program=[self.program])

    def end(self, seconds=90):
        """All that was put is acknowledged, and read once, in the order of each key: by the reader that was there all the time,
        and by one that comes now."""
        super().end(seconds)
        self.acknowledged()
        wait_until(lambda: self.got.count >= self.count or self.reader.poll() is not None, 20,
                   lambda: f"{self.name}: the reader that was there has {self.got.count} of {self.count} lines")
        expect(self.reader.poll() is None, f"{self.name}: weir get --follow ended: {self.reader.poll()}")
        self.reader.kill()
        self.reader.wait()
        self.got.finish()
        with open(self.got.path, encoding="utf-8") as file:
            self.check(file.read().splitlines(), "the reader that was there")
        self.check(self.cluster.run(self.program, "get", self.stream, "--from", "trim-horizon").stdout.splitlines(), "a new reader")

    def check(self, lines, who):
        last = collections.Counter()
        got = collections.Counter()
        for line in lines:
            key, number = line.split()
            number = int(number)
            expect(number >= last[key], f"{self.name}: {who} got {number} of {key} after {last[key]}")
            last[key] = number
            got[number] += 1
        lost = [n for n in range(self.count) if got[n] == 0]
        doubled = [n for n, times in got.items() if times > 1]
        expect(not lost and not doubled, f"{self.name}: of {self.count} lines, {who} lacks {lost[:5]} and has {doubled[:5]} twice")

    def figures(self):
        return (f"{self.count} lines, 0 failed; longest gap between two acknowledgements {self.acks.gap:.2f} s, "
                f"between two records read {self.got.gap:.2f} s")


# ---- clients of the Kinesis API: one process for each endpoint ----

def sdk_client(env, endpoint, mode):
    import boto3
    from botocore.config import Config
    # No limits or times of our own, and the five attempts that boto3 makes when nothing is set. Its mode `standard` makes five
    # within 0.75 s, which may all fall into a broker's restart, so it gets the ten that docs/operating/upgrades.md asks for.
    made = boto3.client("kinesis", endpoint_url=endpoint, region_name=env["AWS_REGION"], verify=env["AWS_CA_BUNDLE"],
                        aws_access_key_id=env["AWS_ACCESS_KEY_ID"], aws_secret_access_key=env["AWS_SECRET_ACCESS_KEY"],
                        config=Config(retries={"mode": mode, "total_max_attempts": 10 if mode == "standard" else 5}))
    return restrict_retries(made)


class Caller:
    """Calls, counted: requests, the SDK's retries, failures; the longest time between two that went well."""

    def __init__(self, env, endpoint, mode, name, stream):
        self.client = sdk_client(env, endpoint, mode)
        self.name, self.stream, self.mode = name, stream, mode
        self.requests = self.retries = self.retried = 0
        self.failures, self.acked = [], {}
        self.gap, self.last = 0.0, None

    def call(self, operation, **arguments):
        self.requests += 1
        try:
            answer = getattr(self.client, operation)(StreamName=self.stream, **arguments) if operation.startswith("put") else \
                getattr(self.client, operation)(**arguments)
        except Exception as problem:  # noqa: BLE001 whatever the SDK gives up with is what the test is about
            self.failures.append(f"{time.strftime('%T')} {self.name}: {operation}: {type(problem).__name__}: {problem}"[:300])
            time.sleep(0.1)
            return None
        again = answer["ResponseMetadata"]["RetryAttempts"]
        self.retries += again
        self.retried += again > 0
        now = time.monotonic()
        self.gap = max(self.gap, 0.0 if self.last is None else now - self.last)
        self.last = now
        return answer

    def report(self):
        return {"name": self.name, "mode": self.mode, "requests": self.requests, "retries": self.retries, "retried": self.retried,
                "failures": self.failures, "gap": self.gap, "acked": self.acked}


def put_records(caller, stop, rate):
    number = 0
    while not stop.is_set():
        datas = [f"{caller.name} {number + i}" for i in range(5)]
        number += 5
        answer = caller.call("put_records", Records=[{"Data": d.encode(), "PartitionKey": d} for d in datas])
        for data, result in zip(datas, answer["Records"] if answer else []):
            if "ErrorCode" in result:
                caller.failures.append(f"{caller.name}: {data}: {result}")
            else:
                caller.acked[data] = (result["ShardId"], result["SequenceNumber"])
        time.sleep(1 / rate)


def put_record(caller, stop, rate):
    number, last = 0, {}
    while not stop.is_set():
        data = f"{caller.name} {number}"
        number += 1
        answer = caller.call("put_record", Data=data.encode(), PartitionKey=caller.name)
        if answer:
            caller.acked[data] = (answer["ShardId"], answer["SequenceNumber"])
            if int(answer["SequenceNumber"]) <= last.get(answer["ShardId"], 0):
                caller.failures.append(f"{caller.name}: sequence numbers go back at {data}")
            last[answer["ShardId"]] = int(answer["SequenceNumber"])
        time.sleep(1 / rate)


def get_records(caller, stop, shard):
    """Reads one shard from its beginning until the tip, and goes on until it is told to stop and has come to the tip."""
    got, iterator, at_tip = [], None, False
    while not (stop.is_set() and at_tip):
        if iterator is None:
            answer = caller.call("get_shard_iterator", StreamName=caller.stream, ShardId=shard, ShardIteratorType="TRIM_HORIZON")
            iterator = answer and answer["ShardIterator"]
            continue
        stopping = stop.is_set()
        answer = caller.call("get_records", ShardIterator=iterator)
        if answer:
            got += [(shard, r["SequenceNumber"], r["Data"].decode()) for r in answer["Records"]]
            iterator = answer["NextShardIterator"]
            at_tip = stopping and answer["MillisBehindLatest"] == 0 and not answer["Records"]
        time.sleep(0.25)
    caller.acked = got


def sdk_process(env, endpoint, number, stream, shards, rate, modes, stop_writing, written, stop_reading, out):
    """Two writers and two readers that know one broker."""
    jobs = []
    for mode in modes:
        name = f"sdk-{number}-{mode}"
        jobs += [(put_records, Caller(env, endpoint, mode, name + "-PutRecords", stream), stop_writing, rate),
                 (put_record, Caller(env, endpoint, mode, name + "-PutRecord", stream), stop_writing, rate)]
    for i, shard in enumerate(shards):
        mode = modes[i % len(modes)]
        jobs.append((get_records, Caller(env, endpoint, mode, f"sdk-{number}-{mode}-GetRecords-{i}", stream), stop_reading, shard))
    threads = [threading.Thread(target=f, args=(caller, stop, what)) for f, caller, stop, what in jobs]
    for thread in threads:
        thread.start()
    for thread in threads[:2 * len(modes)]:  # the writers
        thread.join()
    written.release()
    for thread in threads:
        thread.join()
    out.put([caller.report() for _, caller, _, _ in jobs])


class Sdk:
    def __init__(self, cluster, stream, rate=10, modes=("legacy",)):
        self.cluster, self.stream = cluster, stream
        self.endpoints = cluster.env["WEIR_KINESIS_ENDPOINTS"].split(",")
        shards = [f"shardId-{s['number']:012d}" if "number" in s else s["id"] for s in cluster.shards(stream)]
        context = multiprocessing.get_context("spawn")
        self.stop_writing, self.stop_reading, self.out = context.Event(), context.Event(), context.Queue()
        self.written = context.Semaphore(0)
        count = len(self.endpoints)
        self.processes = [context.Process(target=sdk_process, daemon=True, args=(
            cluster.env, endpoint, i + 1, stream, shards[i::count], rate, modes, self.stop_writing, self.written, self.stop_reading,
            self.out))
            for i, endpoint in enumerate(self.endpoints)]
        for process in self.processes:
            process.start()
        self.closed_since, self.refused = {}, {}  # by port; the second: the most seconds for which it refused connections
        self.probes = Load(self.probe, [int(endpoint.rsplit(":", 1)[1]) for endpoint in self.endpoints], 0.02)

    def probe(self, port, _):
        try:
            socket.create_connection(("127.0.0.1", port), 5).close()
            if since := self.closed_since.pop(port, None):
                self.refused[port] = max(self.refused.get(port, 0), time.monotonic() - since)
        except OSError:
            self.closed_since.setdefault(port, time.monotonic())

    @staticmethod
    def wait_serving(cluster):
        """Until every broker knows the access key."""
        for endpoint in cluster.env["WEIR_KINESIS_ENDPOINTS"].split(","):
            sdk_client(cluster.env, endpoint, "standard").list_streams()

    def stop(self):
        """Every call went well, every record is there once and where its writer was told, every reader got all of its shard."""
        self.stop_writing.set()
        for _ in self.processes:  # a call may still be under way: readers at the tip would miss its record
            expect(self.written.acquire(timeout=90), "SDKs still write")
        self.stop_reading.set()
        self.probes.finish()
        reports = [report for _ in self.processes for report in self.out.get(timeout=90)]
        for process in self.processes:
            process.join(30)
        failures = [f for r in reports for f in r["failures"]]
        if os.getloadavg()[0] > 2 * os.cpu_count():  # it may start a broker so late that all attempts come before
            late = [port for port, seconds in self.refused.items() if seconds > MOST_REFUSED]
            failures = [f for f in failures if "EndpointConnectionError" not in f or not any(f":{port}/" in f for port in late)]
        expect(not failures, f"{len(failures)} of {sum(r['requests'] for r in reports)} requests of SDKs failed, for instance: "
                             + "; ".join(failures[:6]))
        self.acked = {}
        for r in reports:
            self.acked.update(r["acked"] if isinstance(r["acked"], dict) else {})
        expect(self.acked, "the SDKs wrote nothing")
        there = self.read_all()
        self.compare({(s, n, d) for s, n, d in there}, len(there), "a new reader")
        seen = [tuple(entry) for r in reports if isinstance(r["acked"], list) for entry in r["acked"]]
        self.compare(set(seen), len(seen), "the readers that were there")
        self.reports = reports
        return reports

    def compare(self, there, count, who):
        expected = {(shard, number, data) for data, (shard, number) in self.acked.items()}
        doubled = count - len({data for _, _, data in there})
        expect(not expected - there, f"{who} lack {len(expected - there)} of {len(expected)} records: {sorted(expected - there)[:3]}")
        expect(doubled == 0 and not there - expected, f"{who} got {doubled} records twice, and {sorted(there - expected)[:3]} that nobody was told of")

    def read_all(self):
        client = sdk_client(self.cluster.env, self.endpoints[0], "standard")
        got = []
        for shard in client.list_shards(StreamName=self.stream)["Shards"]:
            iterator = client.get_shard_iterator(StreamName=self.stream, ShardId=shard["ShardId"],
                                                 ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
            while True:
                page = client.get_records(ShardIterator=iterator)
                got += [(shard["ShardId"], r["SequenceNumber"], r["Data"].decode()) for r in page["Records"]]
                iterator = page["NextShardIterator"]
                if not page["Records"] and page["MillisBehindLatest"] == 0:
                    break
        return got

    def figures(self):
        writers = [r["gap"] for r in self.reports if isinstance(r["acked"], dict)]
        readers = [r["gap"] for r in self.reports if isinstance(r["acked"], list)]
        total = {key: sum(r[key] for r in self.reports) for key in ("requests", "retries", "retried")}
        return (f"SDK clients: {total['requests']} requests, {total['retried']} of them retried ({total['retries']} times), 0 failed, "
                f"{len(self.acked)} records; longest gap between two acknowledgements {max(writers):.2f} s, between two "
                f"answers to readers {max(readers):.2f} s; ports refused for {max(self.refused.values(), default=0) * 1000:.0f} ms at most")
