"""Compares the cluster's counts of flows with what the checkers have received (docs/reference/counts.md)."""
import collections
import time

from .base import Failed, wait_until
from .checkers import KEYS

# By the checker's name: what `weirctl ... describe` takes, and the protocol of a subscription.
EXACT = {"delivery": ("delivery", "lake", None), "stream-function": ("delivery", "stream-function", None), "sql": ("sql", "totals", None)}
# They have no positions: see Counts.bounds().
APPROXIMATE = {"queue-function": ("delivery", "queue-function", None), "subscriber": ("topic", "news", "http"), "from-news": ("topic", "news", "sqs"),
               "topic-function": ("topic", "news", "lambda"), "from-prices.fifo": ("topic", "prices.fifo", "sqs")}
COUNTED = EXACT | APPROXIMATE
OPTIONAL = {name: ("delivery", name, None) for name in ("postgres", "iceberg")}  # exact, where they run
STEADY_S = 6  # longer than the pause between two rounds of the controller

# Totals of a flow: counted as delivered, distinct items received, and all arrivals. `leases`: those of its topic, if it ends in a queue.
Sample = collections.namedtuple("Sample", "counted received arrivals leases")


class Counts:
    def __init__(self, system):
        self.system = system
        self.before = None  # {flow: Sample} at the last comparison
        self.exceptions = 0

    @property
    def counted(self):
        return COUNTED | {name: row for name, row in OPTIONAL.items() if name in self.system.flows}

    def leases(self, topic):
        """Each takeover gives a lease a new counter. After an outage of all servers, an owner also resumes at its checkpoint."""
        site = self.system.site
        resumed = sum(site.log(worker).count(f"{row['stream']}: the whole cluster was unreachable")
                      for worker in site.names_of("delivery") for row in topic["streams"])
        names = [f"{row['stream']}.{index}" for row in topic["streams"] for index in range(row["slices"])]
        return [resumed, *(lease["counter"] for name in names for lease in site.json("weirctl", "app", "describe", name)["leases"])]

    def sample(self):
        """{flow: Sample}, or None for one with pending items."""
        described = {words: self.system.site.json("weirctl", words[0], "describe", words[1]) for words in {row[:2] for row in self.counted.values()}}
        sample = {}
        for name, (kind, resource, protocol) in self.counted.items():
            row = described[kind, resource]
            counts = next(one for one in row["subscriptions"] if one["protocol"] == protocol)["counts"] if protocol else row["counts"]
            if counts["filtered"] or counts["rejected"] or (counts["given_up"] and not self.system.flows[name].may_lose):
                raise Failed(f"{name} counts outcomes that its checker does not allow: {counts}")
            arrived, leases = self.system.flows[name].arrived, self.leases(row) if protocol == "sqs" else None
            sample[name] = None if counts["pending"] else Sample(counts["delivered"], len(set(arrived)), len(arrived), leases)
        return sample

    def bounds(self, name, now):
        """The least and the most that the flow may have counted by now."""
        if self.before is None:
            return now.received, now.received
        before = self.before[name]
        received = now.received - before.received
        least = most = received
        if name in APPROXIMATE:
            # A queue drops the messages that a lease's next owner repeats, so no checker sees how many they are.
            most = now.arrivals - before.arrivals if now.leases == before.leases else 2 * received + KEYS
        return before.counted + least, before.counted + most

    def fits(self, name, now, is_steady):
        """Below the upper bound more counts may be on their way, which the next comparison would take for its own."""
        least, most = self.bounds(name, now)
        return now.counted == most or (is_steady and least <= now.counted <= most)

    def compare(self, seconds):
        """With the sources paused. After an entry that may lose or repeat items, such as a restore, it only takes a new baseline."""
        def is_settled():
            nonlocal now, changed
            began, last, now = time.monotonic(), now, self.sample()
            changed = changed if now == last else time.monotonic()
            if not all(now.values()) or any(s.flows[name].missing(s.flows[name].source.sent) for name in self.counted):
                return False
            is_steady = began >= changed + STEADY_S
            return is_steady if is_baseline else all(self.fits(name, now[name], is_steady) for name in self.counted)

        s, now, changed = self.system, None, 0
        if not COUNTED.keys() <= s.flows.keys():
            return  # only some of the workloads run
        if s.site.json("weirctl", "delivery", "describe", "lake").get("counts") is None:
            self.exceptions = None  # an earlier release runs
            return
        exceptions = sum(len(flow.may_lose) + len(flow.may_repeat) for flow in s.flows.values())
        is_baseline, sources = exceptions != self.exceptions, {f"to {s.flows[name].source.name}" for name in self.counted}
        s.paused |= sources
        s.watched_from, s.watched = dict.fromkeys(s.flows, 0), set(self.counted)
        wait_until(is_settled, seconds, lambda: f"the counts differ from the checkers': they are {now}, and were {self.before}", every=1)
        s.paused -= sources
        inexact = [f"{name} {now[name].counted} in {bounds}" for name in self.counted if len(set(bounds := self.bounds(name, now[name]))) > 1]
        s.watched, self.before, self.exceptions = set(), now, exceptions
        s.note("counts have a new baseline" if is_baseline else "; ".join(["counts agree", *inexact]))
