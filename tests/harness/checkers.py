"""Numbered items, what became of them, and whether a guarantee held. No I/O."""
import collections
import enum
import json
import re
import zlib

KEYS = 4  # item n has the partition key or message group n % KEYS


class Guarantee(enum.Flag):
    AT_LEAST_ONCE = 0
    ONCE = enum.auto()
    ORDERED = enum.auto()  # within a key, by first arrival


def key_of(n):
    return f"key{n % KEYS}"


class Source:
    """What a producer has sent. An item is sent once: without an acknowledgement it may arrive at any time, or never."""

    def __init__(self, name, send=None):
        self.name, self.send, self.sent, self.acknowledged = name, send, 0, set()

    def body(self, n):
        return json.dumps({"k": key_of(n), "n": n, "source": self.name, "crc": zlib.crc32(f"{self.name} {n}".encode())})


class Flow:
    """The way from a source to one destination. `health` has the beginnings of the IDs by which `weirctl health` may name it."""

    def __init__(self, name, source, guarantee, health=(), carries=lambda n: True):
        self.name, self.source, self.guarantee, self.health, self.carries = name, source, guarantee, tuple(health), carries
        self.arrived = []
        self.wrong = set()  # descriptions of what has arrived and was never sent like that
        self.may_lose, self.may_repeat, self.may_be_late = set(), set(), set()  # the exceptions that the manual states

    def numbers(self, bodies):
        for body in bodies:
            text = body.decode(errors="replace") if isinstance(body, bytes) else body
            found = re.search(r'"n": (\d+)', text)
            if found and text == self.source.body(int(found[1])) and int(found[1]) < self.source.sent:
                yield int(found[1])
            else:
                self.wrong.add(text)

    def add(self, bodies):
        numbers = list(self.numbers(bodies))
        self.arrived.extend(numbers)

    def replace(self, bodies):
        """For a destination that is read whole each time, so that what disappears from it is lost."""
        self.arrived = list(self.numbers(bodies))

    def has_passed(self, mark):
        """Whether an item of every key has arrived that was sent after the first `mark` items."""
        return len({n % KEYS for n in self.arrived if n >= mark}) == KEYS

    def missing(self, mark):
        return sorted(n for n in self.source.acknowledged.copy() - set(self.arrived) - self.may_lose if n < mark and self.carries(n))

    def overtaken(self):
        newest = {}
        for n in dict.fromkeys(self.arrived):
            if n in self.source.acknowledged and n not in self.may_be_late:
                if n < newest.get(n % KEYS, 0):
                    yield n
                newest[n % KEYS] = max(n, newest.get(n % KEYS, 0))

    def violations(self, mark):
        """{kind: items}, when the first `mark` items have had the time to arrive."""
        found = {"lost": self.missing(mark), "wrong": sorted(self.wrong)}
        if Guarantee.ONCE in self.guarantee:
            found["repeated"] = [n for n, count in collections.Counter(self.arrived).items() if count > 1 and n not in self.may_repeat]
        if Guarantee.ORDERED in self.guarantee:
            found["out of order"] = list(self.overtaken())
        return {kind: items for kind, items in found.items() if items}


def wrong_totals(inputs, rows):
    """The rows (n, total) whose total is not the sum of their key's `inputs` up to n."""
    sums, totals = collections.Counter(), {}
    for n in inputs:
        sums[n % KEYS] += n
        totals[n] = sums[n % KEYS]
    return [f"total {total} instead of {totals[n]} at {n}" for n, total in rows if totals.get(n, total) != total]
