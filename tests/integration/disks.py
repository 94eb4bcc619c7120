#!/usr/bin/env python3
"""Brokers with several disks, under load: one of two directories is drained, emptied, restored from a copy, missing, full, failing
and hanging. A cluster of an earlier release is upgraded and spread over four groups. No acknowledged record is lost, and in the end
every shard has three equal replicas on three brokers.

It mounts a small filesystem in a namespace of its own, so it needs root, if only that of a user namespace.

usage: disks.py --bin DIR [--only TEXT | --main]"""
import collections
import contextlib
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from cluster import LOCAL, TREE, Cluster, arguments_of, expect, propagation, run_all, wait_for, wait_until
from harness.steady_load import Native

BROKERS = ("broker-1", "broker-2", "broker-3")
STREAM = "spread"
KEYS = 256  # so that every shard gets records
SMALL = ("segment-bytes=1MiB", "ring-bytes=4MiB", "journal-file-bytes=4MiB", "block-bytes=256KiB")


def disks_of(cluster, broker=None):
    return [disk for disk in cluster.json("weirctl", "disk", "list")["disks"] if broker in (None, disk["broker"])]


def wait_whole(cluster):
    """Until every shard has its three replicas, and no disk in service has any other."""
    def is_whole():
        moves, disks = cluster.json("weirctl", "moves", "list"), disks_of(cluster)
        return (not moves["moves"] and not moves["under_replicated"] and {disk["broker"] for disk in disks} == set(BROKERS) and
                all(disk["replicas"] == disk["assigned_replicas"] for disk in disks if disk["state"] != "out"))

    wait_until(is_whole, 90, lambda: cluster.run("weirctl", "moves", "list").stdout + str(disks_of(cluster)), every=0.3)
    cluster.wait_in_sync(STREAM)


def rebalance(cluster):
    wait_whole(cluster)
    cluster.run("weirctl", "rebalance", "--timeout", "300s", timeout=310)
    wait_whole(cluster)


def expect_equal_replicas(cluster):
    """Stops the cluster."""
    wait_whole(cluster)
    disks, shards = disks_of(cluster), len(cluster.shards(STREAM))
    cluster.local("down")
    cluster.no_reports()
    held = collections.defaultdict(list)
    for disk in disks:
        for row in json.loads(cluster.run("weir-inspect", disk["path"]).stdout)["shards"]:
            held[row["shard"]].append((disk["broker"], row["end"], row["sha256"]))
    expect(len(held) == shards, f"{len(held)} of {shards} shards are on the disks")
    for shard, replicas in held.items():
        expect(tuple(r[0] for r in replicas) == BROKERS and len({r[1:] for r in replicas}) == 1, f"shard {shard}: {replicas}")


def start(cluster, broker, **environment):
    subprocess.run([LOCAL, "start", broker, "--dir", cluster.dir], env=dict(os.environ, **environment), capture_output=True, check=True)


class TwoDisks:
    """Every broker has the directories `data` and `second/weir`. The faults are those of broker-2."""

    def __init__(self, cluster):
        self.cluster, self.home = cluster, Path(cluster.dir, "broker-2")
        self.first, self.second = self.home / "data", self.home / "second" / "weir"
        for broker in BROKERS:
            home = Path(cluster.dir, broker)
            (home / "second").mkdir()
            cluster.configure(broker, f"data-dir = {home}/data, {home}/second/weir\nloops = 2")
        wait_for("six disks are registered", 30, lambda: len(disks_of(cluster)) == 6)
        cluster.create(STREAM, 6)
        self.load = Native(cluster, STREAM, "load", rate=200, keys=KEYS)

    def disk(self, path):
        return next((disk for disk in disks_of(self.cluster, "broker-2") if disk["path"] == str(path)), collections.defaultdict(str))

    def boot(self):
        return next(b["session"] and b["boot"] for b in self.cluster.json("weirctl", "broker", "list")["brokers"] if b["id"] == 2)

    @contextlib.contextmanager
    def stopped(self, **environment):
        boot = self.boot()
        self.cluster.local("kill", "broker-2")
        wait_for("broker-2 has ended", 30, lambda: not self.boot())
        yield
        start(self.cluster, "broker-2", **environment)
        wait_for("broker-2 is back", 60, lambda: self.boot() > boot and disks_of(self.cluster, "broker-2"))

    def lead_from(self, path):
        """Makes broker-2 lead all shards of this disk, and returns their ids."""
        wanted = ("broker-2", self.disk(path)["disk_gen"])
        shards = [s["id"] for s in self.cluster.shards(STREAM) if wanted in [(r["broker"], r["disk_gen"]) for r in s["replicas"]]]
        expect(len(shards) == 3, f"{path} has {shards}")
        for shard in shards:
            self.cluster.run("weirctl", "leader", "move", STREAM, shard, "broker-2")
        wait_for("its heartbeats count the leaders", 10, lambda: self.disk(path)["leaders"] == 3)
        return shards

    def expect_progress(self):
        sent = self.load.count + 200
        wait_for("records are acknowledged", 30, lambda: self.load.acks.count > sent)

    def expect_finding(self, text):
        said = self.cluster.run("weirctl", "health", check=False).stdout
        expect(text in " ".join(said.split()), f"weirctl health does not say '{text}': {said}")

    def expect_all_on(self, path):
        wait_whole(self.cluster)
        expect(self.disk(path)["replicas"] == 6, f"not all replicas are in {path}: {disks_of(self.cluster)}")
        self.expect_progress()

    @contextlib.contextmanager
    def bad_disk(self, path):
        """Yields the directory that controls tests/support/bad_disk.c."""
        work = self.home / "bad"
        for name in ("keep", "control"):
            (work / name).mkdir(parents=True)
        self.cluster.run("cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", f"{work}/bad.so", f"{TREE}/tests/support/bad_disk.c", "-ldl")
        with self.stopped(LD_PRELOAD=f"{work}/bad.so", BAD_DISK_ROOT=str(path), BAD_DISK_KEEP=f"{work}/keep",
                          BAD_DISK_CONTROL=f"{work}/control", BAD_DISK_LOG=f"{work}/log", WEIR_IO_BACKEND="threads"):
            pass
        try:
            rebalance(self.cluster)
            yield work / "control"
        finally:
            with self.stopped():
                shutil.rmtree(work)

    # -- the cases ----------------------------------------------------------------------------------------

    def new_shards_are_on_matching_disks(self):
        wait_whole(self.cluster)
        expect([disk["replicas"] for disk in disks_of(self.cluster)] == [3] * 6, str(disks_of(self.cluster)))
        for shard in self.cluster.shards(STREAM):
            expect(len({replica["disk_gen"] for replica in shard["replicas"]}) == 1, str(shard))

    def a_disk_is_drained(self):
        c = self.cluster
        c.run("weirctl", "disk", "drain", "broker-2", str(self.first), "--timeout", "100s")
        self.expect_all_on(self.second)
        for disk, reason in ((str(self.second), "drain the broker"), ("9", "no disk 9"), (str(self.home), "no disk")):
            result = c.run("weirctl", "disk", "drain", "broker-2", disk, check=False)
            expect(result.returncode != 0 and reason in result.stderr, f"draining {disk}: {result}")
        c.create("later", 2)
        expect(self.disk(self.first)["assigned_replicas"] == 0, "a drained disk got a new shard")
        c.run("weirctl", "stream", "delete", "later")
        c.run("weirctl", "disk", "undrain", "2", "1")
        rebalance(c)
        self.new_shards_are_on_matching_disks()

    def a_directory_is_emptied(self):
        rebalance(self.cluster)
        lost, kept = self.disk(self.first)["disk_gen"], self.disk(self.second)["disk_gen"]
        self.lead_from(self.first)
        with self.stopped():
            shutil.rmtree(self.first)
        wait_whole(self.cluster)
        expect(self.disk(self.first)["disk_gen"] > max(lost, kept), "the empty directory has an old disk generation")
        expect(self.disk(self.second)["disk_gen"] == kept, "the other directory became another disk")
        expect(f"{self.first} is empty, and a disk of the last start is missing" in (self.home / "log").read_text(), "the log has no warning")
        self.expect_progress()

    def a_directory_is_restored_from_a_copy(self):
        rebalance(self.cluster)
        with self.stopped():
            shutil.copytree(self.second, self.home / "copy")
        self.expect_progress()
        with self.stopped():
            shutil.rmtree(self.second)
            (self.home / "copy").rename(self.second)
        with self.stopped():
            pass  # a second start must not make it look current
        expect(self.disk(self.second)["state"] == "unusable", str(self.disk(self.second)))
        self.expect_finding("was restored from a copy")
        self.expect_all_on(self.first)
        with self.stopped():
            shutil.rmtree(self.second)

    def both_directories_are_restored_from_copies(self):
        """Only the controllers can tell."""
        rebalance(self.cluster)
        with self.stopped():
            for path in (self.first, self.second):
                shutil.copytree(path, f"{path}.copy")
        with self.stopped():
            for path in (self.first, self.second):
                path.rename(f"{path}.current")
                os.rename(f"{path}.copy", path)
            for reason in ("the controllers refuse this broker", "was restored from a copy: mount the newer disk"):
                expect_refused(self.cluster, "broker-2", reason)
            for path in (self.first, self.second):
                shutil.rmtree(path)
                os.rename(f"{path}.current", path)
        wait_whole(self.cluster)

    def a_missing_disk_returns(self):
        rebalance(self.cluster)
        disk_gen = self.disk(self.second)["disk_gen"]
        with self.stopped():
            self.second.parent.rename(self.home / "unmounted")
        self.expect_all_on(self.first)
        with self.stopped():
            (self.home / "unmounted").rename(self.second.parent)
        expect(self.disk(self.second)["disk_gen"] == disk_gen, "it became another disk")
        self.expect_all_on(self.first)  # its outdated replicas are deleted, and only those

    def a_late_mount_hides_rebuilt_replicas(self):
        rebalance(self.cluster)
        with self.stopped():
            self.second.rename(self.home / "unmounted")
        rebalance(self.cluster)
        with self.stopped():
            shutil.rmtree(self.second)
            (self.home / "unmounted").rename(self.second)
        expect((self.home / "log").read_text().count(f"{self.second} has returned, and a disk") == 1, "the log does not warn once")
        wait_whole(self.cluster)
        self.expect_progress()

    def a_disk_fails(self):
        with self.bad_disk(self.first) as control:
            self.lead_from(self.first)
            boot = self.boot()
            (control / "eio").touch()
            wait_for("its replicas are rebuilt", 60, lambda: self.disk(self.first)["assigned_replicas"] == 0)
            self.expect_all_on(self.second)
            self.expect_finding(f"runs without {self.first}")
            expect(self.boot() == boot, "the broker did not stay up")

    def a_directory_disappears(self):
        rebalance(self.cluster)
        self.lead_from(self.second)
        self.second.rename(self.home / "gone")
        wait_for("the disk is out", 5, lambda: self.disk(self.second)["state"] == "out")
        self.expect_all_on(self.first)
        expect(self.disk(self.second)["leaders"] == 0, "a disk that is out counts leaders")
        with self.stopped():
            shutil.rmtree(self.home / "gone")

    def a_disk_hangs(self):
        with self.bad_disk(self.first) as control:
            self.lead_from(self.first)
            others = self.lead_from(self.second)
            self.load.last.clear()
            self.load.gaps.clear()

            def observe():
                pause = max(self.load.gaps.pop(shard, 0) for shard in others)
                return [shard["epoch"] for shard in self.cluster.shards(STREAM) if shard["id"] in others], pause * 1000

            time.sleep(5)
            epochs, usual_ms = observe()
            (control / "hang").touch()
            wait_for("the hanging disk leads nothing", 90, lambda: self.disk(self.first)["leaders"] == 0)
            self.expect_progress()
            later, pause_ms = observe()
            expect(later == epochs, "shards of the other disk had elections")
            self.expect_finding(f"has a slow disk: {self.first}")
        return f"the longest pause of the other disk's shards is {pause_ms:.0f} ms, and was {usual_ms:.0f} ms before"

    def a_disk_is_full(self):
        mount = self.second.parent
        wait_whole(self.cluster)
        with self.stopped():
            shutil.rmtree(self.second)
            self.cluster.run("mount", "-t", "tmpfs", "-o", "size=112m", "tmpfs", str(mount))
        try:
            rebalance(self.cluster)
            self.lead_from(self.first)
            shards = self.lead_from(self.second)
            (mount / "ballast").write_bytes(bytes(48 << 20))
            wait_for("the full disk leads nothing", 60, lambda: self.disk(self.second)["leaders"] == 0)
            self.expect_finding(f"rejects records for {self.second}")
            self.expect_progress()
            expect(self.disk(self.first)["leaders"] == 3, "the other disk lost leaderships")
            self.drain_the_leaders_of(shards)
            self.cluster.run("weirctl", "disk", "drain", "broker-2", str(self.second), "--timeout", "100s")
            self.expect_all_on(self.first)
        finally:
            with self.stopped():
                self.cluster.run("umount", "--lazy", str(mount))

    def drain_the_leaders_of(self, shards):
        """Their preferred leader has the full disk, so the third broker has to take over."""
        shard = next(s for s in self.cluster.shards(STREAM) if s["id"] in shards and s["leader"])
        disk = next((r["broker"], str(r["disk_gen"])) for r in shard["replicas"] if r["broker"] == shard["leader"])
        self.cluster.run("weirctl", "disk", "drain", *disk, "--timeout", "40s")
        self.cluster.run("weirctl", "disk", "undrain", *disk)

    def nothing_is_lost(self):
        self.load.end()
        expect_equal_replicas(self.cluster)
        return f"{self.load.count} records"


def expect_refused(cluster, broker, reason, program=None, **environment):
    """Runs a broker that must exit."""
    result = cluster.run(program or "weir-broker", "--config", f"{cluster.dir}/{broker}/config", check=False, timeout=60,
                         env={"PATH": cluster.env["PATH"], **environment})
    expect(result.returncode != 0 and reason in result.stdout + result.stderr, f"{broker} does not say '{reason}': {result}")


def main():
    arguments = arguments_of(__doc__, "--only", main=("new shards are on matching disks", "a directory is emptied", "nothing is lost"))
    if not os.environ.get("WEIR_TEST_OWN_MOUNTS") and not arguments.main:
        os.environ["WEIR_TEST_OWN_MOUNTS"] = "1"
        os.execvp("unshare", ["unshare", "--mount", "--propagation", propagation(), sys.executable, *sys.argv])
    for key in ("WEIR_LOOPS", "WEIR_GROUPS_PER_DIR"):
        os.environ.pop(key, None)
    with Cluster(arguments.bin, controllers=1, settings=SMALL, deliveries=0, analysts=0) as cluster:
        cluster.run("weirctl", "balance", "off", "all")
        two = TwoDisks(cluster)
        cases = [two.new_shards_are_on_matching_disks, two.a_disk_is_drained, two.a_directory_is_emptied,
                 two.a_directory_is_restored_from_a_copy, two.both_directories_are_restored_from_copies, two.a_missing_disk_returns,
                 two.a_late_mount_hides_rebuilt_replicas, two.a_disk_fails, two.a_directory_disappears, two.a_disk_hangs, two.a_disk_is_full,
                 two.nothing_is_lost]
        return run_all([(case.__name__.replace("_", " "), case) for case in cases], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
