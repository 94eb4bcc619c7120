#!/usr/bin/env python3
"""The archive under faults: no record is lost, doubled or renumbered, and no garbage stays in the store.

Brokers, controllers and workers are killed while shards are split and merged, the key is rotated, and a reader reads all that is there
again and again. A worker is frozen in an upload until another has taken over. An S3 store also refuses requests, and gets some twice, or
many times --keep after their sender gave them up.

--store is folder (the default), minio or garage. --kills is 100 by default.

usage: archive_faults.py --bin DIR [--store NAME] [--kills N] [--only NAME]"""
import collections
import contextlib
import itertools
import os
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from archived import LOCAL_S, PREFIX, Row, archived
from cluster import arguments_of, expect, run_all, wait_until
from kinesis_api import with_boto3
from tools import run_main

KEY = "alias/records"
RATE, SIZE = 300, 2000
SLOW_LISTING_S = 6
TIMED_OUT = 4  # the exit code of weir get


def expect_all_well(archive, records):
    """After the faults, only the store has the records: once, and nothing else. In the end the stream is deleted."""
    late = archive.way.let_late_ones_arrive() if archive.way else 0
    records.wait_dropped()
    records.check()

    def is_tidy():
        pieces = collections.defaultdict(list)
        for name in records.objects(".piece"):
            pieces[os.path.dirname(name)].append(records.offsets_in(name))
        overlap = any(a.stop != b.start for shard in pieces.values() for a, b in zip(shard, shard[1:]))
        return not overlap and len(records.objects(".head")) == len(pieces) and not records.objects(".part") and not any(
            "/packs/" in name for name in archive.store.sizes(PREFIX))
    archive.wait("orphans, old heads and packs are deleted", is_tidy, 120)
    ratio = sum(records.objects().values()) / records.status()["bytes"]
    expect(1 <= ratio <= 1.02, f"the store has {ratio:.3f} times the bytes of the log")
    records.compare(records.by_get(), "weir get, after the deletions")
    expect(not archive.status()["problems"], f"there are alarms: {archive.status()['problems']}")
    archive.cluster.run("weirctl", "stream", "delete", records.stream)
    archive.wait("the stream's objects are deleted", lambda: not records.objects() and archive.status()["shards_dropped"] == 0, 120)
    return f"{records.count} records once each, {late} requests late, store {ratio:.3f} times the log, 0 objects left"


# ---- kills ----

def read_again_and_again(records, over):
    """A read may run out of time. One that ends well has all that was acknowledged before it began. Returns how many did."""
    whole = 0
    while not over.wait(3):
        before = records.acknowledged()
        got = records.cluster.run("weir", "get", records.stream, "--quiet", "--format", r"%p %s %v\n", check=False, timeout=300)
        expect(got.returncode in (0, TIMED_OUT) and (got.returncode or not got.stderr), f"weir get exited {got.returncode}: {got.stderr}")
        records.compare([Row(*line.split(" ", 2)) for line in got.stdout.splitlines()], "weir get under faults", () if got.returncode else before)
        whole += got.returncode == 0
    return whole


def reshard(archive, stream):
    """Between two and three open shards."""
    def open_shards():
        shards = archive.cluster.json("weirctl", "stream", "describe", stream)
        found = [shard for shard in shards["shards"] if shard["takes_records"]]
        return shards["state"] == "ACTIVE" and [shard["id"] for shard in sorted(found, key=lambda shard: int(shard["hash_first"]))]

    before = archive.wait("the stream is ACTIVE", open_shards)
    at = random.randrange(2)
    words = ("split", stream, before[at]) if len(before) == 2 else ("merge", stream, *before[at:at + 2])
    archive.wait(f"shard {words[0]}", lambda: open_shards() not in (before, False) or archive.cluster.run("weirctl", "shard", *words, "--no-wait"),
                 through=("not ACTIVE", "is not open"))  # an attempt with an unknown outcome has succeeded


def processes_are_killed(bin_dir, kind, kills):
    with archived(bin_dir, kind, controllers=3, archivists=2, settings=("segment-bytes=1MiB",)) as archive, ThreadPoolExecutor() as pool:
        cluster, over, killed = archive.cluster, threading.Event(), collections.Counter()
        cluster.run("weirctl", "keyring", "create", "--alias", "records")
        records = archive.create("shaken", shards=2, key=KEY, size=SIZE)
        if archive.way:
            archive.way.late, archive.way.repeated, archive.way.refuses = 0.02, 0.1, lambda *_: random.random() < 0.02
        reader = pool.submit(read_again_and_again, records, over)
        try:
            with records.feed(RATE, "--give-up", "10m"):
                for turn in itertools.count(1):
                    if reader.done() or (turn > kills and records.count >= kills / 5 * LOCAL_S * RATE):
                        break
                    role = random.choice(("broker", "controller", "archivist"))
                    name = f"{role}-{random.randint(1, 2 if role == 'archivist' else 3)}"
                    cluster.local("kill", name)
                    time.sleep(random.choice((0, 0, 0.5, 2)) * random.random())
                    cluster.local("start", name)
                    time.sleep(random.uniform(0.2, 1.2))
                    killed[role] += 1
                    if turn % 12 == 0:
                        reshard(archive, "shaken")
                    if turn % 30 == 15:
                        archive.wait("the key is rotated", lambda: cluster.run("weirctl", "keyring", "rotate", KEY))
                    if turn % 40 == 0 and archive.way:
                        archive.way.let_late_ones_arrive()
                        archive.way.late, archive.way.repeated = 0.02, 0.1
                meanwhile = archive.wait("pieces are uploaded under faults", lambda: records.status()["pieces"])
        finally:
            over.set()
        whole = reader.result()
        expect(whole > 0, "no read under faults came to its end")
        if archive.way:
            archive.way.refuses = lambda *_: False
        shards = len(cluster.shards("shaken"))
        return (f"killed {dict(killed)}, {shards} shards, {meanwhile} pieces and {whole} whole reads meanwhile; " +
                expect_all_well(archive, records))


# ---- a frozen worker ----

def freeze_in_upload(archive, records, pid, suffix):
    """Behind the proxy the PUT of a piece is held back, and that of a head arrives. In a folder the worker is frozen as soon as it has
    begun the file."""
    if not archive.way:
        known = records.objects()
        wait_until(lambda: any(suffix in name and name not in known for name in records.objects()), 60, "nothing is uploaded", every=0.0005)
        os.kill(pid, signal.SIGSTOP)
        return
    frozen, deleted = threading.Event(), set()

    def holds(method, path):
        if method == "PUT" and path.endswith(suffix) and not frozen.is_set():
            os.kill(pid, signal.SIGSTOP)
            frozen.set()
            return suffix == ".piece"
        is_first = method == "DELETE" and path not in deleted and random.random() < 0.3
        deleted.update([path] if method == "DELETE" else [])
        return is_first
    archive.way.holds, archive.way.repeated = holds, 1
    wait_until(frozen.is_set, 60, "nothing is uploaded")


def a_frozen_worker_is_taken_over(bin_dir, kind):
    with archived(bin_dir, kind, archivists=2) as archive:
        cluster, records, pid = archive.cluster, archive.create("thawed", shards=2, size=SIZE), archive.cluster.pid("archivist-1")

        def workers_are(*names):
            archive.wait(f"the workers are {names}", lambda: sorted(row["name"] for row in archive.status()["workers"]) == list(names))

        with records.feed(RATE):
            archive.wait("records are acknowledged", records.acknowledged)
            for suffix in (".piece", ".head"):
                cluster.local("term", "archivist-2")
                workers_are("archivist-1")
                try:
                    freeze_in_upload(archive, records, pid, suffix)
                    heads = set(records.objects(".head"))
                    cluster.local("start", "archivist-2")
                    workers_are("archivist-2")
                    records.wait_dropped()
                    archive.wait("the frozen worker's heads are deleted", lambda heads=heads: not heads & set(records.objects(".head")))
                    before = records.acknowledged()
                    records.compare(records.by_get(), "weir get beside a frozen worker", before)
                finally:
                    with contextlib.suppress(ProcessLookupError):
                        os.kill(pid, signal.SIGCONT)
                workers_are("archivist-1", "archivist-2")
                records.wait_archived()
        if archive.way:
            archive.way.holds = lambda *_: False
            held = {request[0] for request in archive.way.held}
            expect(held == {"PUT", "DELETE"}, f"the late requests are {held}")
        return expect_all_well(archive, records)


# ---- slow sweeps ----

def packs_go_while_shards_are_marked(bin_dir, kind):
    """A listing of the packs takes so long that the other worker marks its shards meanwhile, as it would with thousands of them."""
    def delay_listings(_method, path, _port):
        if "packs%2F" in path:
            time.sleep(SLOW_LISTING_S)

    with archived(bin_dir, kind, archivists=2) as archive:
        def packs():
            return [name for name in archive.store.sizes(PREFIX) if "/packs/" in name]

        records = archive.create("marked", shards=8)
        archive.way.rejects = delay_listings
        with records.feed(RATE):
            archive.wait("both workers have written packs", lambda: len({name.split("-")[-2] for name in packs()}) == 2)
        records.wait_dropped()
        archive.wait("the packs are deleted", lambda: not packs(), 120)
        records.check()


def main():
    options = arguments_of(__doc__, "--only", "--store", "--kills")
    with_boto3()
    cases = [("a frozen worker is taken over", lambda: a_frozen_worker_is_taken_over(options.bin, options.store)),
             ("processes are killed", lambda: processes_are_killed(options.bin, options.store, int(options.kills or 100)))]
    if options.store in ("minio", "garage"):
        cases.append(("packs go while shards are marked", lambda: packs_go_while_shards_are_marked(options.bin, options.store)))
    return run_all(cases, options.only)


if __name__ == "__main__":
    run_main(main)
