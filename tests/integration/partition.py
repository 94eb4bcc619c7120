#!/usr/bin/env python3
"""Links are cut while lines are put: nothing is lost, and writes go on through other leaders before anything is healed.

Every broker lives in a network namespace of its own, joined by a bridge; controllers and clients share the one with the
bridge. A cut drops frames without a word, one way or both: connections stay open and nothing answers. All namespaces
belong to processes of this test and go with them. Needs root and Linux; is skipped elsewhere.

usage: partition.py --bin DIR [--lines N] [--only NAME]"""
import subprocess
import sys
import time

from cluster import arguments_of, expect, own_hub, patient, run_all, wait_until
from harness.bridged import bridged_cluster
from harness.campaigns import SHARDS, PutCampaign
from harness.network import HUB, number


class Partitions(PutCampaign):
    def __init__(self, cluster, network, lines):
        super().__init__(cluster, lines)
        self.network = network

    def epochs(self, stream):
        return {shard["id"]: shard["epoch"] for shard in self.cluster.shards(stream)}

    def run(self, test, cuts, must_move=True):
        """`cuts` names (sender, receiver) pairs for a leader and the two others. The put ends before anything heals."""
        def prepare(stream):
            shards = self.cluster.shards(stream)
            self.leader = shards[0]["leader"]
            leader = number(self.leader)
            others = [b for b in range(1, self.cluster.brokers + 1) if b != leader]
            self.led = [shard["id"] for shard in shards if shard["leader"] == self.leader]

            def failure():
                for sender, receiver in cuts(leader, others):
                    self.network.cut(sender, receiver)
            return failure
        try:
            said = self.put_during(test, prepare)
            moved = [shard for shard in self.cluster.shards(test) if shard["id"] in self.led]
            if must_move:
                expect(all(shard["leader"] not in (None, "", self.leader) for shard in moved),
                       f"still led by {self.leader}, which is cut off: {moved}")
            high = max(shard["epoch"] for shard in self.cluster.shards(test))
            expect(high < 20, f"epochs ran away: {self.cluster.shards(test)}")
        finally:
            self.network.heal()
        self.cluster.wait_in_sync(test)
        return said

    def from_followers(self):
        return self.run("cut-from-followers", lambda leader, others: [
            pair for other in others for pair in ((leader, other), (other, leader))])

    def unheard(self):
        return self.run("cut-one-way-out", lambda leader, others: [(leader, other) for other in others])

    def deaf(self):
        return self.run("cut-one-way-in", lambda leader, others: [(other, leader) for other in others])

    def from_everything(self):
        return self.run("cut-from-everything", lambda leader, others: [
            pair for other in others + [HUB] for pair in ((leader, other), (other, leader))])

    def one_follower(self):
        """A majority is left: nobody has to be replaced for it, and nothing stands still."""
        return self.run("cut-from-one-follower", lambda leader, others: [(leader, others[0]), (others[0], leader)],
                        must_move=False)

    def from_controllers(self):
        """Other brokers reach it: it keeps what it leads, and is shown as isolated."""
        stream = "cut-from-controllers"
        self.cluster.create(stream, SHARDS)
        self.streams.append(stream)
        self.cluster.wait_in_sync(stream)
        leader = self.cluster.shards(stream)[0]["leader"]
        before = self.epochs(stream)
        try:
            self.network.cut(number(leader), HUB)
            self.network.cut(HUB, number(leader))
            time.sleep(6)  # far longer than it takes to replace a dead leader

            def isolated():
                return [row["name"] for row in self.cluster.json("weirctl", "broker", "list")["brokers"] if row["isolated"]]
            wait_until(lambda: isolated() == [leader], 30, lambda: f"isolated are said to be {isolated()}, not {leader}")
            expect(self.epochs(stream) == before, f"epochs {before} became {self.epochs(stream)}: it was failed over")
        finally:
            self.network.heal()
        self.cluster.wait_in_sync(stream)
        expect(self.epochs(stream) == before, f"epochs {before} became {self.epochs(stream)} when it was back")
        return f"{leader} led on for 6 s, and afterwards"

    def no_majority(self):
        """Nobody reaches anybody for 20 s: epochs must not run away, and afterwards all goes on."""
        stream = "cut-all"
        self.cluster.create(stream, SHARDS)
        self.streams.append(stream)
        self.cluster.wait_in_sync(stream)
        before = self.epochs(stream)
        brokers = range(1, self.cluster.brokers + 1)
        put = None
        try:
            for a in brokers:
                for b in brokers:
                    if a != b:
                        self.network.cut(a, b)
            put = subprocess.Popen(["weir", "put", stream, "--key-field", "1"], env=self.cluster.env, text=True,
                                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            put.stdin.write("".join(f"key-{i} line {i}\n" for i in range(300)))
            put.stdin.flush()
            time.sleep(20)
            during = self.epochs(stream)
            risen = max(during[shard] - before[shard] for shard in before)
            expect(risen <= 5, f"epochs ran away: {before}, 20 s later {during}")
            alone = sum("no other replica answers" in self.cluster.log(name) for name in self.cluster.names())
            expect(alone == self.cluster.brokers, f"{alone} of {self.cluster.brokers} leaders found out that they are alone")
            self.network.heal()
            said = put.communicate(timeout=patient(60))[0]
            expect(put.returncode == 0, f"weir put exited {put.returncode}: {said[-500:]}")
        finally:
            self.network.heal()
            if put is not None and put.poll() is None:
                put.kill()
                put.wait()
        self.cluster.wait_in_sync(stream)
        count = len(self.cluster.run("weir", "get", stream, "--from", "trim-horizon", "--json").stdout.splitlines())
        expect(count == 300, f"{count} of 300 lines are there")
        return f"epochs rose by {risen} in 20 s"


def main():
    arguments = arguments_of(__doc__, "--lines", "--only")
    own_hub("partitions")
    with bridged_cluster(arguments.bin) as (cluster, network):
        partitions = Partitions(cluster, network, int(arguments.lines or 60000))
        tests = [("leader cut from its followers, not from controllers and clients", partitions.from_followers),
                 ("leader whose followers do not hear it", partitions.unheard),
                 ("leader that does not hear its followers", partitions.deaf),
                 ("leader cut from everything", partitions.from_everything),
                 ("leader cut from one follower", partitions.one_follower),
                 ("leader cut from the controllers, not from its followers", partitions.from_controllers),
                 ("every broker cut from every other", partitions.no_majority)]
        if arguments.only:
            tests = [(name, test) for name, test in tests if arguments.only in test.__name__]
        result = run_all(tests + [("replicas are byte-equal", partitions.replicas),
                                  ("no process reports a fault of ours", cluster.no_reports)])
        if result:
            cluster.show_logs()
        return result


if __name__ == "__main__":
    sys.exit(main())
