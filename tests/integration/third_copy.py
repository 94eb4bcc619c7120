#!/usr/bin/env python3
"""Puts wait for their third copy, for a bounded time, and not for a replica that is frozen, dead or late.

usage: third_copy.py --bin DIR"""
import re
import sys

from cluster import Cluster, arguments_of, expect, run_all, wait_until

STREAM = "orders"
WAIT_MS = 50


class ThirdCopy:
    def __init__(self, cluster):
        self.cluster = cluster
        cluster.create(STREAM, shards=1)
        cluster.wait_in_sync(STREAM)

    def put(self, seconds=2):
        """One record at a time: {"records", "p50_us", "alone"}, the last of them records with two copies."""
        before = self.metric("weir_acked_with_two_copies_total")
        put = self.cluster.json("weir", "bench", STREAM, "--consumers", "0", "--rate", "50", "--duration", f"{seconds}s")["put"]
        expect(put["failed"] == 0 and put["records"] > 0, f"puts fail: {put}")
        put["alone"] = self.metric("weir_acked_with_two_copies_total") - before
        return put

    def metric(self, name):
        page = self.cluster.run("weirctl", "metrics", self.leader()).stdout
        return float(re.search(rf"^{name} (\S+)$", page, re.M).group(1))

    def shard(self):
        return self.cluster.shards(STREAM)[0]

    def leader(self):
        return self.shard()["leader"]

    def follower(self):
        return next(r["broker"] for r in self.shard()["replicas"] if r["broker"] != self.leader())

    def until(self, good, sentence):
        """Puts until they are as they should be: on a busy machine a replica may be late for a while."""
        return wait_until(lambda: good(put := self.put()) and put, 90, lambda: f"{sentence}: {self.put()}", every=0)

    def waits(self):
        self.until(lambda put: put["alone"] == 0, "records are acknowledged without their third copy")

    def does_not_wait(self):
        """All have two copies only, and yet most are answered in less time than they might wait."""
        return self.until(lambda put: put["alone"] >= put["records"] and put["p50_us"] < WAIT_MS * 1000,
                          "a replica that does not answer holds up puts")

    def setting(self):
        self.cluster.run("weirctl", "stream", "third-copy", STREAM, "0ms")
        shown = self.cluster.json("weirctl", "stream", "describe", STREAM)
        expect(shown["third_copy_ms"] == 0, f"stream describe says {shown['third_copy_ms']}")
        self.until(lambda put: put["alone"] > 0, "puts of a stream with 0ms wait for their third copy")
        refused = self.cluster.run("weirctl", "stream", "third-copy", STREAM, "51ms", check=False)
        expect(refused.returncode != 0 and "0ms to 50ms" in refused.stderr, f"51ms is not refused: {refused.stderr}")
        self.cluster.run("weirctl", "stream", "third-copy", STREAM, "cluster")
        self.waits()

    def frozen(self):
        who = self.follower()
        self.cluster.local("stop", who)
        try:
            self.does_not_wait()
            lag = self.metric("weir_third_copy_lag_seconds")
            expect(lag > 0, f"{who} stands still, and its lag is {lag}")
        finally:
            self.cluster.local("cont", who)
        self.cluster.wait_in_sync(STREAM)
        self.waits()

    def dead(self):
        who = self.follower()
        self.cluster.local("kill", who)
        self.does_not_wait()
        self.cluster.local("start", who)
        self.cluster.wait_in_sync(STREAM)
        self.waits()


def main():
    options = arguments_of(__doc__)
    with Cluster(options.bin, settings=[f"third-copy-wait={WAIT_MS}ms"]) as cluster:
        test = ThirdCopy(cluster)
        code = run_all([
            ("a put is acknowledged when three replicas have it", test.waits),
            ("a stream has a wait of its own", test.setting),
            ("a frozen replica is not waited for, and is again when it is back", test.frozen),
            ("neither is a dead one", test.dead),
        ])
        cluster.no_reports()
    return code


if __name__ == "__main__":
    sys.exit(main())
