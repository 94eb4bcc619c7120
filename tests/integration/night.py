#!/usr/bin/env python3
"""A bad night, as whoever is woken by it sees it: what changed, when and by whom, also while no controller is active.

usage: night.py --bin DIR"""
import json
import sys
import time

from cluster import Cluster, arguments_of, expect, run_all, wait_for


class Night:
    def __init__(self, cluster):
        self.cluster = cluster
        cluster.create("orders", 4)
        cluster.create("clicks", 1)
        cluster.wait_in_sync("orders")

    def events(self, *more):
        return self.cluster.json("weirctl", "events", *more)["events"]

    def kinesis(self, operation, body):
        env = self.cluster.env
        said = self.cluster.run(
            "curl", "-sS", "--max-time", "20", "--cacert", env["AWS_CA_BUNDLE"], "--aws-sigv4",
            f"aws:amz:{env['AWS_REGION']}:kinesis", "--user", f"{env['AWS_ACCESS_KEY_ID']}:{env['AWS_SECRET_ACCESS_KEY']}",
            "-H", f"X-Amz-Target: Kinesis_20131202.{operation}", "-H", "Content-Type: application/x-amz-json-1.1",
            "-d", json.dumps(body), "-w", " %{http_code}", env["WEIR_KINESIS_ENDPOINT"] + "/").stdout
        expect(said.endswith(" 200"), f"{operation}: {said}")

    def a_good_night(self):
        """Nothing is wrong with a cluster that is well, nor does anything say so."""
        wait_for("all is well", 30, lambda: self.cluster.run("weirctl", "health", check=False).returncode == 0)
        said = self.cluster.run("weirctl", "health").stdout
        expect("problem" not in said, said)

    def who_changed_what(self):
        self.cluster.run("weirctl", "stream", "retention", "orders", "48h")
        self.cluster.run("weirctl", "stream", "limits", "orders", "--write-bytes", "10MB")
        self.cluster.run("weirctl", "key", "create", "--name", "ann")
        self.kinesis("AddTagsToStream", {"StreamName": "orders", "Tags": {"team": "blue"}})
        told = [(event["by"], event["topic"], event["what"]) for event in self.events("--stream", "orders")]
        expect(told == [("admin", "stream", "was created with 4 shards"), ("admin", "stream", "retention is 2d"),
                        ("admin", "limits", "write-bytes is 10MB"), ("admin", "stream", "tags: 1 set, 0 removed")],
               f"of orders: {told}")
        every = self.events()
        expect(any(event["topic"] == "key" and " of ann was created" in event["what"] for event in every), f"no key: {every}")
        expect([event["time_ms"] for event in every] == sorted(event["time_ms"] for event in every), "not by time")
        expect(self.events("--since", "1ms") == [] and len(self.events("--count", "2")) == 2, "--since or --count")
        text = self.cluster.run("weirctl", "events", "--since", "1h", "--stream", "orders").stdout.splitlines()
        expect(len(text) == 4 and text[0].endswith("  admin          orders: was created with 4 shards"), f"for people: {text}")
        refused = self.cluster.run("weirctl", "events", "--since", "trim-horizon", check=False)
        expect(refused.returncode == 2 and "--from is a time" in refused.stderr, f"trim-horizon: {refused.stderr}")

    def between_two_times(self):
        """By time, key, pattern and format, over a shard that is split and merged again."""
        def put(word):
            self.cluster.run("weir", "put", "split", "--key-field", "1", stdin="".join(f"k{i % 5} {word} {i}\n" for i in range(10)))

        def moment():
            """After all that is stored, and before what comes: records of one batch have one time."""
            time.sleep(0.05)
            now = str(int(time.time() * 1000))
            time.sleep(0.05)
            return now

        def got(*options):
            return self.cluster.run("weir", "get", "split", *options).stdout.splitlines()
        self.cluster.create("split", 1)
        put("old")
        first = moment()
        self.cluster.run("weirctl", "shard", "split", "split", "0")
        put("mid")
        second = moment()
        self.cluster.run("weirctl", "shard", "merge", "split", "1", "2")
        put("new")
        for options, words in ((("--since", "1h"), "old mid new"), (("--from", first), "mid new"), (("--to", first), "old"),
                               (("--from", first, "--to", second), "mid"), (("--from", second), "new")):
            lines = got(*options)
            expect(sorted(line.split()[1] for line in lines) == sorted(10 * words.split()), f"{options}: {lines}")
        expect(got("--key", "k3") == [f"k3 {word} {i}" for word in ("old", "mid", "new") for i in (3, 8)], f"k3: {got('--key', 'k3')}")
        expect(sorted(got("--match", "mid [12]$", "--format", "%k=%n\\n")) == ["k1=8", "k2=8"], "--match with --format")

    def a_lost_broker(self):
        lost = self.cluster.shards("orders")[0]["leader"]
        self.cluster.local("kill", lost)
        wait_for("the loss and the new leader", 30, lambda: {"member", "leader"} <= {
            event["topic"] for event in self.events() if lost in event["what"] and event["by"].startswith("controller-") and
            (event["topic"] == "member" or 0 in event["shards"])})
        self.cluster.local("start", lost)
        self.cluster.wait_in_sync("orders")
        wait_for("it is back", 30, lambda: any(f"{lost} is back" in event["what"] or f"{lost} was restarted" in event["what"]
                                            for event in self.events()))

    def nothing_can_be_written(self):
        """Every first screen names who is away, and a put does not only say that it waited."""
        self.cluster.local("kill", "broker-2")
        self.cluster.local("kill", "broker-3")
        wanted = "none of 9 shards takes records: broker-2, broker-3 are down"
        wait_for("health sees it", 30, lambda: wanted in self.cluster.run("weirctl", "health", check=False).stdout)
        expect(self.cluster.run("weirctl", "health", check=False).returncode == 1, "health ends with 0")
        for command in (("weirctl", "cluster", "status"), ("weirctl", "top", "--once", "--interval", "200ms")):
            said = self.cluster.run(*command).stdout
            expect(wanted in said, f"{' '.join(command)}: {said}")
        said = self.cluster.run("weir", "put", "orders", "--give-up", "1s", stdin="x\n", check=False)
        expect(said.returncode == 1 and wanted in said.stderr, f"weir put: {said.stderr}")
        self.cluster.local("start", "broker-2")
        self.cluster.local("start", "broker-3")
        self.cluster.wait_in_sync("orders")

    def names_that_do_not_resolve(self):
        """Controllers hear from every broker, and still no record can be stored: nothing is green."""
        with Cluster(self.cluster.bin, settings=["advertised-host=no-such-host.invalid"], deliveries=0, analysts=0) as cluster:
            cluster.run("weirctl", "stream", "create", "s", "--shards", "2")
            for command, wanted in ((("cluster", "status"), "none of 2 shards takes records: the brokers cannot reach each other"),
                                    (("health",), "no-such-host.invalid")):
                wait_for(wanted, 30, lambda command=command, wanted=wanted: wanted in cluster.run("weirctl", *command, check=False).stdout)
            said = cluster.run("weir", "put", "s", "--give-up", "1s", stdin="x\n", check=False)
            expect(said.returncode == 1 and "cannot reach each other" in said.stderr, f"weir put: {said.stderr}")

    def no_active_controller(self):
        before = self.events()
        for name in ("controller-1", "controller-2"):
            self.cluster.local("kill", name)
        wait_for("the last one tells what it knows", 30, lambda: "no controller is active: this is what controller-3 knows" in
                  self.cluster.run("weirctl", "events", "--timeout", "2s", check=False).stderr)
        after = self.events()
        expect(after[:len(before)] == before, f"the last controller knows something else: {after}")
        for name in ("controller-1", "controller-2"):
            self.cluster.local("start", name)


def main():
    with Cluster(arguments_of(__doc__).bin, deliveries=0) as cluster:
        night = Night(cluster)
        return run_all([
            ("a good night", night.a_good_night),
            ("who changed what", night.who_changed_what),
            ("records between two times", night.between_two_times),
            ("a lost broker", night.a_lost_broker),
            ("nothing can be written", night.nothing_can_be_written),
            ("names that do not resolve", night.names_that_do_not_resolve),
            ("no active controller", night.no_active_controller),
        ])


if __name__ == "__main__":
    sys.exit(main())
