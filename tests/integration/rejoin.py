#!/usr/bin/env python3
"""All brokers of a zone start at once: four come back, the others wait their turn, and whoever is missed comes at once.

usage: rejoin.py --bin DIR"""
import concurrent.futures
import sys
import time

from cluster import Cluster, Failed, arguments_of, expect, run_all, wait_for, wait_until

STREAM = "orders"
ZONE = [1, 4, 5, 6, 7, 8]  # of eight brokers; 2 is alone in b, and 3 in c
AT_ONCE = 4


class Rejoin:
    def __init__(self, cluster):
        self.cluster = cluster

    def brokers(self):
        return {row["name"]: row for row in self.cluster.json("weirctl", "broker", "list")["brokers"]}

    def until(self, good, sentence):
        wait_until(lambda: good(self.brokers()), 90, lambda: f"{sentence}: {self.brokers()}")

    def storm(self):
        """They end one by one, so that 2 and 3 lead, and start together."""
        for number in ZONE[2:]:
            self.cluster.run("weirctl", "broker", "label", f"broker-{number}", "zone=a")
        self.cluster.create(STREAM, shards=12)
        self.cluster.wait_in_sync(STREAM)
        names = [f"broker-{number}" for number in ZONE]
        for name in names:
            self.cluster.local("term", name)
        self.until(lambda rows: not any(rows[name]["session"] for name in names), "stopped brokers are said to be there")
        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
            list(pool.map(lambda name: self.cluster.local("start", name), names))
        self.until(lambda rows: sum(rows[name]["session"] for name in names) >= AT_ONCE, "four do not come back at once")
        waiting = [name for name in names if self.brokers()[name]["waits_ms"] > 0]
        expect(len(waiting) in (1, 2), f"{waiting} wait")
        for name in waiting:
            expect("its turn is in" in self.cluster.log(name), f"{name} does not say that it waits")
        self.fed(waiting)
        return f"{' and '.join(waiting)} wait"

    def fed(self, waiting):
        """Leaders feed them meanwhile: they lack nothing when their turn comes."""
        while any(self.brokers()[name]["waits_ms"] > 0 for name in waiting):
            replicas = [r for shard in self.cluster.shards(STREAM) for r in shard["replicas"] if r["broker"] in waiting]
            if all(r.get("lag") == 0 for r in replicas):
                return
            time.sleep(0.1)
        raise Failed(f"{waiting} got nothing while they waited")

    def missed(self):
        """With broker-2 gone, some shards have one replica left but for those that wait."""
        self.cluster.local("kill", "broker-2")
        self.until(lambda rows: all(rows[f"broker-{number}"]["session"] for number in ZONE), "who is missed does not come")
        wait_for("every shard has a leader", 90, lambda: all(shard["leader"] for shard in self.cluster.shards(STREAM)))
        called = [name for name in self.cluster.names() if "is needed for a quorum: rejoining now" in self.cluster.log(name)]
        expect(called, "nobody was called")


def main():
    options = arguments_of(__doc__)
    with Cluster(options.bin, controllers=1, brokers=8) as cluster:
        test = Rejoin(cluster)
        code = run_all([
            ("four of a zone come back at once, the others get a turn", test.storm),
            ("a shard without a majority waits for nobody's turn", test.missed),
        ])
        cluster.no_reports()
    return code


if __name__ == "__main__":
    sys.exit(main())
