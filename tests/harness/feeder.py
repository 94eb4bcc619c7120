"""Lines that are put at a steady rate while a test does something else."""
import atexit
import contextlib
import json
import math
import os
import subprocess
import tempfile
import time

from .base import expect, patient
from .load import Load, Tail


class Feeder:
    """Puts line(0), line(1), ... with random keys, `rate` a second, those that are due after each pause; until end(), or `with` ends.
    Without a rate, as fast as the cluster takes them. After `limit` lines it waits for a higher limit."""

    def __init__(self, cluster, stream, rate, line, *options, pause=0.002, limit=math.inf, program=("weir",), env=None):
        self.cluster, self.stream, self.rate, self.line, self.pause, self.limit = cluster, stream, rate, line, pause, limit
        self.count, self.load, self.errors = 0, Load(), tempfile.TemporaryFile("w+")
        self.put = subprocess.Popen([*program, "put", stream, "--quiet", *options], stdin=subprocess.PIPE, stderr=self.errors,
                                    env=env or cluster.env, text=True)
        atexit.register(self.put.kill)  # a test that fails may not end it
        self.load.spawn(self.run)

    def run(self):
        begin = time.monotonic()
        with contextlib.suppress(BrokenPipeError), self.put.stdin:  # end() reports why
            while not self.load.over.wait(self.pause if self.rate or self.count == self.limit else 0):
                due = min(int((time.monotonic() - begin) * self.rate), self.count + self.rate) if self.rate else self.count + 1000
                self.feed(min(due, self.limit))

    def feed(self, due):
        self.put.stdin.write("".join(self.line(number) + "\n" for number in range(self.count, due)))
        self.put.stdin.flush()
        self.count = due

    def kill(self):
        self.put.kill()
        self.put.wait()
        self.load.finish()

    def end(self, seconds=150):
        self.load.over.set()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.put.wait(patient(seconds))
        code = self.put.returncode
        self.kill()
        self.errors.seek(0)
        expect(code == 0, f"weir put {self.stream} {'does not end' if code is None else f'exited {code}'}: {self.errors.read()[-500:]}")
        return self.count

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.end()


class AckedFeeder(Feeder):
    """Its lines begin with their keys, and it follows their acknowledgements. `gaps`: by shard, the most seconds between two."""

    def __init__(self, cluster, stream, rate, line, *options, log=None, **more):
        self.last, self.gaps = {}, {}
        self.acks = Tail(log or os.path.join(cluster.dir, f"{stream}.acks"), self.take)
        super().__init__(cluster, stream, rate, line, "--key-field", "1", "--ack-log", self.acks.path, *options, **more)

    def take(self, acks, now):
        for shard in {ack.split()[1] for ack in acks}:
            self.gaps[shard], self.last[shard] = max(self.gaps.get(shard, 0), now - self.last.get(shard, now)), now

    def longest_gap_ms(self):
        return 1000 * max(self.gaps.values(), default=0)

    def kill(self):
        super().kill()
        self.acks.finish()

    def acknowledged(self):
        """After end(): {a line's number: (shard, sequence number)}. Each must have been acknowledged once."""
        acks = {}
        with open(self.acks.path, encoding="ascii") as file:
            for number, shard, sequence in map(str.split, file):
                expect(int(number) - 1 not in acks, f"line {number} was acknowledged twice")
                acks[int(number) - 1] = (shard, sequence)
        expect(len(acks) == self.count, f"{len(acks)} of {self.count} lines were acknowledged")
        return acks

    def check_stored(self):
        """For lines whose second word counts those of their key: each is stored once, in order, and where it was acknowledged."""
        by_sequence = {where: number for number, where in self.acknowledged().items()}
        expect(len(by_sequence) == self.count, "two lines were acknowledged with the same sequence number")
        output = self.cluster.run("weir", "get", self.stream, "--from", "trim-horizon", "--json", timeout=120).stdout
        seen, next_of_key, last_of_shard = set(), {}, {}
        for row in map(json.loads, output.splitlines()):
            where = (row["shard"], row["sequence_number"])
            number = by_sequence.get(where)
            expect(number is not None, f"a record that nobody acknowledged, at {where}: {row['data'][:60]}")
            expect(row["data"] == self.line(number), f"{where} holds '{row['data'][:60]}', acknowledged was line {number}")
            expect(number not in seen, f"line {number} was read twice")
            seen.add(number)
            key, rank = row["data"].split()[:2]
            expect(key == row["partition_key"], f"line {number} has the partition key {row['partition_key']}")
            expect(int(rank) == next_of_key.get(key, 0), f"{key}: {rank} after {next_of_key.get(key, 0) - 1}")
            next_of_key[key] = int(rank) + 1
            expect(int(where[1]) > last_of_shard.get(where[0], 0), f"sequence numbers fall at {where}")
            last_of_shard[where[0]] = int(where[1])
        expect(len(seen) == self.count, f"{self.count - len(seen)} acknowledged lines are gone")
