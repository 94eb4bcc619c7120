"""Faults under the heavy load of one service: one in the middle of a put at full speed, or many in a row."""
import collections
import contextlib
import itertools
import os
import random
import signal
import socket
import time

from .base import expect, wait_for, wait_until
from .bridged import BROKERS, setting
from .feeder import AckedFeeder
from .network import HUB, address, ip, number

KEYS = 500
SHARDS = 6


def equal_replicas(cluster, brokers):
    """Stops the cluster. Returns the shards on these brokers, each of which must have three replicas with the same bytes."""
    cluster.local("down")
    shards = collections.defaultdict(dict)
    for broker in brokers:
        for shard, row in cluster.inspect(broker).items():
            shards[shard][broker] = (row["log_start"], row["end"], row["sha256"], row["bytes"])
    for shard, held in shards.items():
        expect(len(held) == 3, f"shard {shard} is on {sorted(held)}")
        expect(len(set(held.values())) == 1, f"the replicas of shard {shard} differ: {held}")
    return shards


class PutCampaign:
    """For each failure, so many lines are put into a new stream."""

    def __init__(self, cluster, lines):
        self.cluster, self.lines, self.streams = cluster, lines, []
        self.text = [f"key-{i % KEYS:04d} {i // KEYS} line {i} {'x' * (400 + i % 397)}" for i in range(lines)]

    def put_during(self, name, prepare, hold=0, mend=lambda: None):
        """Puts all lines; when a fifth is acknowledged, what `prepare(stream)` returned is called, and then what that returns in
        turn. The last fifth is put only after the failure, `hold` seconds after it. mend() is called when the put is
        over, before the lines are read. Returns a sentence."""
        self.cluster.create(name, SHARDS)
        self.streams.append(name)
        failure, begin = prepare(name), time.monotonic()
        feeder = AckedFeeder(self.cluster, name, None, self.text.__getitem__, limit=self.lines * 4 // 5)
        try:
            wait_until(lambda: feeder.acks.count >= self.lines // 5 or feeder.put.poll() is not None, 60, "a fifth is not acknowledged", every=0.001)
            after = failure()
            during = feeder.acks.count
            time.sleep(hold)
            feeder.limit = self.lines
            if after:
                after()
            wait_for("weir put takes all lines", 180, lambda: feeder.count == self.lines or feeder.put.poll() is not None)
            expect(feeder.end() == self.lines, f"weir put took {feeder.count} of {self.lines} lines")
        finally:
            feeder.kill()
            mend()
        took = time.monotonic() - begin
        feeder.check_stored()
        return (f"{self.lines} lines in {took:.1f} s, {during} acknowledged before it, longest gap in acknowledged writes "
                f"{feeder.longest_gap_ms():.0f} ms")

    def leader_and_follower(self, stream):
        shard = self.cluster.shards(stream)[0]
        leader = shard["leader"]
        follower = next(r["broker"] for r in shard["replicas"] if r["broker"] != leader)
        return leader, follower

    def replicas(self):
        for stream in self.streams:
            self.cluster.wait_in_sync(stream)
        shards = equal_replicas(self.cluster, self.cluster.workers("broker"))
        expect(len(shards) >= SHARDS * len(self.streams), f"only {len(shards)} shards on the disks")
        return f"{len(shards)} shards, three equal replicas each"


class FaultCampaign:
    """One fault after another on a bridged cluster, under the load of a subclass. Each is a generator that yields while the fault lasts.
    `seen` counts what must have happened for the campaign to mean anything."""

    def __init__(self, cluster, network):
        self.cluster, self.network, self.seen = cluster, network, collections.Counter()
        ip("rule", "add", "pref", "100", "lookup", "local")  # so that rules also hold on loopback
        ip("rule", "del", "pref", "0")
        self.kinds = [self.kill_before_responses, self.kill_broker, self.freeze_broker, self.cut_broker_from_cluster,
                      self.kill_controller, self.cut_broker_one_way, self.freeze_controller, self.kill_all_brokers,
                      self.cut_broker_from_clients_too, self.cut_controller, self.stop_broker, self.kill_broker_and_controller,
                      self.kill_two_brokers]

    def inflict(self, count, changes, change):
        """Yields the name of each fault when it is over. Right before some of them, `changes` at most, it calls change(0, 1 ...)."""
        changed = 0
        for index, kind in zip(range(count), itertools.cycle(self.kinds)):
            if index * changes >= changed * count:
                change(changed)
                changed += 1
            victim = random.choice(BROKERS)
            print(f"{time.strftime('%T')} {time.monotonic():.1f} fault {index + 1}: {kind.__name__} {victim}", flush=True)
            for _ in kind(victim):
                time.sleep(random.uniform(0, 1) if "kill" in kind.__name__ else random.uniform(0.5, 4))
            yield kind.__name__

    def verdict(self):
        for name in (*self.cluster.names(), *self.cluster.workers("delivery")):
            bad = [line for line in self.cluster.log(name).splitlines() if any(word in line for word in ("ALARM", "CHECK", "Sanitizer"))]
            expect(not bad, f"{name}: {bad[:3]}")
        self.cluster.no_reports()
        expect(all(self.seen.values()), f"something never happened: {self.seen}")
        return ", ".join(f"{count} {what}" for what, count in self.seen.items())

    def hit(self, how, undo, *names):
        for name in names:
            self.cluster.local(how, name)
        yield
        for name in names:
            if undo == "start" and name.startswith("broker"):
                self.start_broker(name)
            else:
                self.cluster.local(undo, name)

    def start_broker(self, name):
        """weir-local waits for the broker's port on this namespace's loopback, so the test listens there meanwhile."""
        port = int(setting(self.cluster, name, "kinesis-listen-port"))

        def listens():
            with contextlib.suppress(OSError), socket.create_connection((address(number(name)), port), 1):
                return True

        with socket.create_server(("127.0.0.1", port)):
            self.cluster.local("start", name)
        wait_for(f"{name} listens", 60, listens)

    def cut(self, pairs=(), rules=()):
        for pair in pairs:
            self.network.cut(*pair)
        for rule in rules:
            ip("rule", "add", "pref", "10", "ipproto", "tcp", *rule, "blackhole")
        yield
        self.network.heal()
        for _ in rules:
            ip("rule", "del", "pref", "10")

    def kill_broker(self, victim):
        return self.hit("kill", "start", f"broker-{victim}")

    def kill_before_responses(self, _):
        """A kill at a random moment seldom meets a request that is stored and has no response. Here all leaders append without
        being able to commit, and die with their fronts."""
        for _ in self.cut(itertools.permutations(BROKERS, 2)):
            time.sleep(0.5)
            for broker in BROKERS:
                os.kill(self.cluster.pid(f"broker-{broker}"), signal.SIGSTOP)
            for broker in BROKERS:
                self.cluster.local("kill", f"broker-{broker}")
            yield
        for broker in BROKERS:
            self.start_broker(f"broker-{broker}")

    def stop_broker(self, victim):
        return self.hit("term", "start", f"broker-{victim}")

    def kill_two_brokers(self, spared):
        return self.hit("kill", "start", *(f"broker-{b}" for b in BROKERS if b != spared))

    def kill_all_brokers(self, _):
        return self.kill_two_brokers(None)

    def freeze_broker(self, victim):
        return self.hit("stop", "cont", f"broker-{victim}")

    def kill_controller(self, _):
        return self.hit("kill", "start", self.cluster.active_controller())

    def kill_broker_and_controller(self, victim):
        return self.hit("kill", "start", f"broker-{victim}", self.cluster.active_controller())

    def freeze_controller(self, _):
        return self.hit("stop", "cont", self.cluster.active_controller())

    def cut_controller(self, _):
        """Nobody reaches its port."""
        port = setting(self.cluster, self.cluster.active_controller(), "listen-port")
        return self.cut(rules=[("dport", port), ("sport", port)])

    def cut_broker_from_cluster(self, victim):
        """Clients go on asking a leader that does not learn of its successor."""
        ports = [setting(self.cluster, f"controller-{c + 1}", "listen-port") for c in range(self.cluster.controllers)]
        return self.cut([pair for pair in itertools.permutations(BROKERS, 2) if victim in pair],
                        [("to", address(victim), "sport", port) for port in ports])

    def cut_broker_from_clients_too(self, victim):
        return self.cut(pair for pair in itertools.permutations((*BROKERS, HUB), 2) if victim in pair)

    def cut_broker_one_way(self, victim):
        side = random.randrange(2)
        return self.cut(pair for pair in itertools.permutations(BROKERS, 2) if pair[side] == victim)
