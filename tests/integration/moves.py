#!/usr/bin/env python3
"""Replicas and leaderships move under load, and nothing is lost: a broker is added and evened out, leaderships move on
demand and with a clean shutdown, a broker is drained and removed, a dead one without its disk is replaced by itself.

Numbered lines are put all the while. At the end every line was acknowledged, is there exactly once and in order, and the
three replicas of every shard hold the same bytes.

usage: moves.py --bin DIR"""
import os
import shutil
import sys
import time

from cluster import Cluster, Failed, arguments_of, expect, run_all, wait_for
from harness.base import expect_throughout
from harness.campaigns import KEYS, equal_replicas
from harness.feeder import AckedFeeder

SHARDS = 8
STREAM = "moving"
RATE = 600
GRACE_S = 3
SMALL = ("segment-bytes=1MiB", "ring-bytes=4MiB", "journal-file-bytes=8MiB", "block-bytes=256KiB")


def line_of(i):
    return f"key-{i % KEYS:04d} {i // KEYS} line {i} {'x' * (800 + i % 797)}"


class Moves:
    def __init__(self, cluster):
        self.cluster = cluster
        cluster.create(STREAM, SHARDS)
        self.load = AckedFeeder(cluster, STREAM, RATE, line_of, pause=0.02)

    def plan(self, broker):
        plans = self.cluster.json("weirctl", "moves", "list")["brokers"]
        return next(plan for plan in plans if plan["broker"] == broker)

    def gap_during(self, do):
        """Does it, and tells the longest gap in acknowledged writes of a shard meanwhile."""
        self.load.gaps.clear()
        said = do()
        time.sleep(0.3)
        return said, self.load.longest_gap_ms()

    def whole(self):
        moves = self.cluster.json("weirctl", "moves", "list")
        return not moves["moves"] and moves["under_replicated"] == 0 and not moves["rebalancing"]

    # -- the tests ------------------------------------------------------------------------------------

    def leaderships(self):
        """Each shard is led by somebody else, then all go back."""
        pauses, gaps = [], []
        for number, shard in enumerate(self.cluster.shards(STREAM)):
            other = next(r["broker"] for r in shard["replicas"] if r["broker"] != shard["leader"])
            moved, gap = self.gap_during(
                lambda n=number, o=other: self.cluster.json("weirctl", "leader", "move", STREAM, str(n), o))
            expect(f"broker-{moved['broker']}" == other, f"{other} was to lead: {moved}")
            pauses.append(moved["pause_ms"])
            gaps.append(gap)
        expect(sorted(pauses)[len(pauses) // 2] < 500, f"moves of leaderships take long: {pauses} ms")
        self.cluster.run("weirctl", "leader", "balance")
        pauses.sort()
        return f"pauses of {pauses} ms; longest gap in a shard's acknowledged writes {max(gaps):.0f} ms"

    def bad_orders(self):
        """What would be unsafe, or makes no sense, is refused with the reason."""
        for words, reason in [(["broker", "drain", "broker-1"], "add a broker"), (["broker", "remove", "broker-1"], "drain it"),
                              (["broker", "replace", "broker-1"], "is alive"), (["broker", "drain", "broker-99"], "no broker-99"),
                              (["broker", "label", "broker-1", "zone=b"], "share a zone"),
                              (["broker", "drain", "one"], "broker-4"), (["leader", "move", STREAM, "0", "broker-99"], "no replica"),
                              (["leader", "move", STREAM, "99", "broker-1"], "no such shard")]:
            result = self.cluster.run("weirctl", *words, check=False)
            expect(result.returncode != 0 and reason in result.stderr,
                   f"{' '.join(words)} exited {result.returncode}: {result.stdout}{result.stderr}")

    def clean_stop(self):
        """A leader that is told to end hands over first: nobody waits for a failover."""
        name = next(iter({s["leader"] for s in self.cluster.shards(STREAM)}))
        _, gap = self.gap_during(lambda: self.cluster.local("term", name))
        log = self.cluster.log(name)
        expect("stops, leading 0 shards" in log, f"{name} ended as a leader")
        self.cluster.local("start", name)
        self.cluster.wait_in_sync(STREAM)
        self.cluster.run("weirctl", "leader", "balance")
        return f"longest gap in a shard's acknowledged writes {gap:.0f} ms"

    def add_and_rebalance(self):
        name = self.cluster.local("add").strip().splitlines()[-1]
        self.cluster.brokers += 1
        begin = time.monotonic()
        impatient = self.cluster.run("weirctl", "rebalance", "--timeout", "300ms", check=False)
        expect(impatient.returncode == 4, f"rebalance --timeout 300ms ended with {impatient.returncode}: {impatient.stderr}")
        _, gap = self.gap_during(lambda: self.cluster.run("weirctl", "rebalance", "--timeout", "100s"))
        took = time.monotonic() - begin
        wait_for("rebalancing ends", 30, self.whole)
        counts = [self.plan(i + 1)["replicas"] for i in range(self.cluster.brokers)]
        expect(sum(counts) == 3 * SHARDS and counts[3] == SHARDS // 2 and counts[0] == SHARDS // 2,
               f"{name} shares zone a with broker-1, so each should have half of its replicas: {counts}")
        return f"{counts} replicas, in {took:.1f} s, longest gap {gap:.0f} ms"

    def drain_and_remove(self):
        begin = time.monotonic()
        _, gap = self.gap_during(lambda: self.cluster.run("weirctl", "broker", "drain", "broker-1"))
        took = time.monotonic() - begin
        expect(self.plan(1)["replicas"] == 0, f"broker-1 is not empty: {self.plan(1)}")
        self.cluster.run("weirctl", "broker", "drain", "broker-1")
        wait_for("broker-1 has deleted its replicas", 20, lambda: self.plan(1)["drops"] == 0)
        self.cluster.run("weirctl", "broker", "remove", "broker-1")
        self.cluster.run("weirctl", "broker", "remove", "broker-1")

        def ended():
            try:
                self.cluster.local("pid", "broker-1")
                return False
            except Failed:
                return True
        wait_for("broker-1 ends", 20, ended)
        expect("was removed from the cluster" in self.cluster.log("broker-1"), "broker-1 does not say why it ended")
        expect(all(row["name"] != "broker-1" for row in self.cluster.json("weirctl", "broker", "list")["brokers"]),
               "broker-1 is removed, and still listed")
        self.cluster.run("weirctl", "log-level", "broker-2", "debug")
        said = len(self.cluster.log("broker-2"))
        expect_throughout(3, lambda: "broker-1: " not in self.cluster.log("broker-2")[said:], "broker-2 goes on dialling broker-1")
        self.cluster.run("weirctl", "log-level", "broker-2", "info")
        result = self.cluster.run("weirctl", "broker", "drain", "broker-4", check=False)
        expect(result.returncode != 0 and "add a broker" in result.stderr, f"draining the last of zone a: {result.stderr}")
        return f"in {took:.1f} s, longest gap {gap:.0f} ms"

    def replaced(self):
        """A broker is killed and its disk is gone: after the grace period its replicas are made anew elsewhere."""
        name = self.cluster.local("add").strip().splitlines()[-1]
        self.cluster.brokers += 1
        self.cluster.run("weirctl", "broker", "label", name, "zone=c")
        victim = "broker-3"
        begin = time.monotonic()

        def kill():
            self.cluster.local("kill", victim)
            shutil.rmtree(os.path.join(self.cluster.dir, victim, "data"))
        _, gap = self.gap_during(kill)
        wait_for("the replicas of broker-3 are elsewhere", 40,
                      lambda: self.plan(3)["replicas"] == 0 and self.whole())
        took = time.monotonic() - begin
        expect(took >= GRACE_S, f"replaced after {took:.1f} s, before the grace period was over")
        expect(self.plan(5)["replicas"] == SHARDS, f"{name} has not got them: {self.plan(5)}")
        # Asked to do it, weirctl sees that it is done: what a dead broker has to delete is nothing to wait for.
        self.cluster.run("weirctl", "broker", "replace", victim, timeout=30)
        return f"{took:.1f} s after it died, longest gap {gap:.0f} ms"

    def empty_disk(self):
        """A broker is back with an empty disk: it gets its replicas again at once."""
        victim = "broker-2"
        self.cluster.local("kill", victim)
        shutil.rmtree(os.path.join(self.cluster.dir, victim, "data"))
        begin = time.monotonic()
        self.cluster.local("start", victim)
        wait_for("broker-2 has its replicas again", 40, lambda: self.plan(2)["replicas"] == SHARDS and self.whole())
        self.cluster.wait_in_sync(STREAM)
        return f"after {time.monotonic() - begin:.1f} s"

    def nothing_lost(self):
        self.load.end()
        self.load.check_stored()
        return f"{self.load.count} lines"

    def replicas(self):
        """Three replicas of every shard hold the same bytes, and nobody else has any."""
        self.cluster.wait_in_sync(STREAM)
        wait_for("nothing is left to be deleted", 20,
                      lambda: not any(p["drops"] for p in self.cluster.json("weirctl", "moves", "list")["brokers"]
                                      if p["down_since_ms"] == 0 and p["mode"] != "removed"))
        brokers = [name for name in self.cluster.workers("broker") if os.path.exists(os.path.join(self.cluster.dir, name, "data", "identity"))]
        shards = equal_replicas(self.cluster, brokers)
        expect(len(shards) == SHARDS, f"{len(shards)} shards on the disks")
        return f"{len(shards)} shards, three equal replicas each"


def bandwidth(bin_dir):
    """A replica that begins empty is fed no faster than copy-bandwidth, but for what the leader still has in memory."""
    settings = SMALL + ("copy-bandwidth=2MiB",)
    megabytes, ring, rate = 16, 4, 2
    with Cluster(bin_dir, settings=settings) as cluster:
        cluster.create("paced", 1)
        cluster.run("weir", "put", "paced", stdin="".join(f"{i} {'x' * 1014}\n" for i in range(megabytes * 1024)))
        cluster.wait_in_sync("paced")
        shard = cluster.shards("paced")[0]
        victim = next(f"broker-{n}" for n in (1, 2, 3) if f"broker-{n}" != shard["leader"])
        cluster.local("kill", victim)
        shutil.rmtree(os.path.join(cluster.dir, victim, "data"))
        wait_for(f"the replica of the dead {victim} is out of sync", 20, lambda: not all(r["in_sync"] for r in cluster.shards("paced")[0]["replicas"]))
        begin = time.monotonic()
        cluster.local("start", victim)
        cluster.wait_in_sync("paced")
        took, least = time.monotonic() - begin, (megabytes - ring) / rate - 1
        expect(took > least, f"{megabytes} MiB were copied in {took:.1f} s, with {rate} MiB/s: at least {least:.1f} s")
    return f"{megabytes} MiB with {rate} MiB/s in {took:.1f} s"


def main():
    arguments = arguments_of(__doc__)
    with Cluster(arguments.bin, settings=SMALL, controller_settings=(f"replace-after={GRACE_S}s",)) as cluster:
        moves = Moves(cluster)
        result = run_all([("unsafe orders are refused", moves.bad_orders),
                          ("leaderships move on demand", moves.leaderships),
                          ("a leader ends cleanly", moves.clean_stop),
                          ("a fourth broker is added and evened out", moves.add_and_rebalance),
                          ("a broker is drained and removed", moves.drain_and_remove),
                          ("a dead broker without its disk is replaced", moves.replaced),
                          ("a broker is back with an empty disk", moves.empty_disk),
                          ("nothing is lost", moves.nothing_lost),
                          ("replicas are byte-equal", moves.replicas),
                          ("no process reports a fault of ours", cluster.no_reports),
                          ("copies keep to their bandwidth", lambda: bandwidth(arguments.bin))])
        moves.load.kill()
        if result:
            cluster.show_logs()
    return result


if __name__ == "__main__":
    sys.exit(main())
