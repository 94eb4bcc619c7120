#!/usr/bin/env python3
"""Several workers of the Kinesis Client Library share a stream, by polling and with enhanced fan-out, in a network that has only
loopback. They come and go, one is killed, shards are split and merged, brokers and controllers are killed. No record is missed, and
none comes again once it was checkpointed. And a new application is timed beside one whose tables are in DynamoDB Local.

This takes many minutes, most of them the library's own waiting.

usage: aws_workers.py --bin DIR [--only WORDS]"""
import collections
import itertools
import time

from cluster import Cluster, alone, arguments_of, expect, run_all, with_modules
from harness.feeder import Feeder
from maven import Program, prepare
from tables import Local
from tools import run_main

VERSIONS = "3.5.1", "2.7.2"
MODES = "polling", "fan-out"
FAILOVER_S = 10  # the library's default


def checkpointed(worker, mode):
    """The lines that a worker has processed, and that a checkpoint of its own has covered."""
    since = collections.defaultdict(list)
    for _, event, shard, *more in (line for line in list(worker.said) if line[0] == mode):
        if event == "record":
            since[shard].append(int(more[-1]))
        elif event == "checkpoint":
            yield from since.pop(shard, ())
        elif event == "begin":
            since.pop(shard, None)


class Fleet:
    def __init__(self, cluster, version):
        self.cluster, self.version, self.workers = cluster, version, []
        cluster.create("words", 4)
        self.feeder = Feeder(cluster, "words", 40, str, pause=0.5)

    def join(self):
        worker = Program(self.cluster, self.version, "Libraries", "words", 0, *MODES,
                         settings=[f"-Dclient={self.version}", f"-Dfailover={FAILOVER_S * 1000}"])
        self.workers.append(worker)
        worker.wait("a new worker has its share", lambda: all(worker.of(mode, "checkpoint") for mode in MODES))
        return worker

    def came(self, mode):
        return [int(line[-1]) for worker in self.workers for line in worker.of(mode, "record")]

    def wait_read(self, worker):
        wanted = set(range(self.feeder.count))
        try:
            worker.wait("every line has come", lambda: all(wanted <= set(self.came(mode)) for mode in MODES))
        except Exception:
            for mode in MODES:
                events = [" ".join(line[1:3]) for line in worker.said if line[0] == mode and line[1] not in ("record", "checkpoint")]
                print(f"{mode}: {len(wanted - set(self.came(mode)))} of {len(wanted)} lines are missing; the worker said {events}")
            raise

    def restart(self, name):
        self.cluster.local("kill", name)
        time.sleep(FAILOVER_S / 2)
        self.cluster.local("start", name)


def workers_come_and_go(fleet):
    cluster = fleet.cluster
    first = fleet.join()
    for _ in range(4):
        fleet.restart(cluster.active_controller())
        fleet.wait_read(first)
    troubles = [line for line in first.said if line[0] == "failed" or line[1] == "lost"]
    expect(not troubles, f"failovers of the controllers cost leases: {troubles}")
    second = fleet.join()
    cluster.run("weirctl", "shard", "split", "words", "0")
    cluster.run("weirctl", "shard", "merge", "words", "2", "3")
    fleet.restart("broker-2")
    fleet.wait_read(second)
    first.kill()
    fleet.restart("broker-1")  # the one that they all talk to
    fleet.wait_read(second)
    third = fleet.join()
    second.end()
    fleet.restart(cluster.active_controller())
    fleet.feeder.end()
    fleet.wait_read(third)
    third.end()
    for mode in MODES:
        times = collections.Counter(itertools.chain.from_iterable(checkpointed(worker, mode) for worker in fleet.workers))
        again = sorted(line for line, count in times.items() if count > 1)
        expect(times and not again, f"{mode}: {len(again)} lines came again behind their checkpoint: {again[:10]}")
    return f"{fleet.feeder.count} lines; came again for want of a checkpoint: " + ", ".join(
        f"{len(fleet.came(mode)) - fleet.feeder.count} by {mode}" for mode in MODES)


def with_fleet(bin_dir, version):
    with Cluster(bin_dir) as cluster:
        fleet = Fleet(cluster, version)
        try:
            return workers_come_and_go(fleet)
        finally:
            fleet.feeder.kill()
            for worker in fleet.workers:
                worker.kill()


def seconds_to_begin(cluster, application, env):
    """Without the library's wait for other workers, which is random: up to ten rounds of 3 s, each of which it logs."""
    def rounds():
        with open(worker.errors, encoding="utf-8") as log:
            return log.read().count("Lease table is still empty")

    begin = time.monotonic()
    worker = Program(cluster, VERSIONS[0], "Libraries", "words", 0, "polling", env=env, settings=[
        f"-Dclient={VERSIONS[0]}", f"-Dapplication={application}", "-Dorg.slf4j.simpleLogger.log.software.amazon.kinesis.coordinator.Scheduler=info"])
    before = rounds()
    try:
        worker.wait("the first record", lambda: worker.of("polling", "record"))
        expect(rounds() > before, "the library does not log its waiting")
        return round(time.monotonic() - begin - 3 * (rounds() - before), 1)
    finally:
        worker.kill()


def new_applications_begin(bin_dir):
    took = {"Weir": [], "DynamoDB Local": []}
    with Cluster(bin_dir) as cluster, Local() as local:
        local.client(cluster)
        cluster.create("words", 2)
        cluster.run("weir", "put", "words", stdin="0\n")
        for number, tables in enumerate([*took] * 3):
            env = {} if tables == "Weir" else {"AWS_ENDPOINT_URL_DYNAMODB": f"http://127.0.0.1:{local.port}"}
            took[tables].append(seconds_to_begin(cluster, f"new-{number}", env))
    return f"seconds to the first record: {took}"


def main():
    options = arguments_of(__doc__, "--only")
    with_modules(["boto3"], ["boto3"])
    alone()
    prepare("local")
    for version in VERSIONS:
        prepare(version, "Libraries.java")
    tests = [(f"workers of {version} come and go", lambda version=version: with_fleet(options.bin, version)) for version in VERSIONS]
    tests += [("new applications begin", lambda: new_applications_begin(options.bin))]
    return run_all([test for test in tests if options.only in test[0]])


if __name__ == "__main__":
    run_main(main)
