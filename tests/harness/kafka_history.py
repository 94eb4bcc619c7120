"""What Kafka's clients were told about one topic, and whether all of it can be true. No I/O.

A place is (partition, offset). A `moment` says when something was sent, by the number of the newest item of the workload's first source.
Entries of the test name the moments whose records or commits may be lost."""
import collections
import dataclasses
import itertools

LINEAGE = 1 << 40  # a forced recovery skips at least so many offsets


@dataclasses.dataclass
class Commit:
    offset: int
    moment: int
    is_acknowledged: bool = False


class History:
    def __init__(self):
        self.sent, self.refused = set(), set()  # values; a refusal says that the value is not stored
        self.acknowledged = []  # (place, value, moment)
        self.read = set()  # (place, value), of any reader
        self.consumed = set()  # places, of the group
        self.forgotten = []  # (the moment of its last acknowledgement, the error) of producers whose sequence a partition has rejected
        self.commits = collections.defaultdict(list)  # by partition, in the order of their sending
        self.positions = []  # (partition, the offset that OffsetFetch returned, the commits that were acknowledged before it)
        self.may_trim = {}  # by partition: the records below this offset may expire
        self.may_repeat = collections.Counter()  # by value: its further copies
        self.audit = {}, 0  # the last read of the whole topic as {place: value}, and the number of acknowledgements before it

    def forget_producers(self):
        """A restore forgets them, so a batch that is sent again after it is stored once more."""
        self.may_repeat.update(value for value in self.sent.copy() if value.startswith(b"repeated"))

    def begin_commit(self, partition, offset, moment):
        self.commits[partition].append(commit := Commit(offset, moment))
        return commit

    def acknowledged_commits(self, partition):
        return [index for index, commit in enumerate(self.commits[partition][:]) if commit.is_acknowledged]

    def set_log(self, records, firsts, acknowledgements):
        """`firsts`: each partition's earliest offset. What has rightly expired below it counts as it was read."""
        expired = {(partition, offset): value for (partition, offset), value in self.read.copy()
                   if offset < firsts[partition] <= self.may_trim.get(partition, 0)}
        self.read.update(records.items())
        self.audit = dict(sorted((expired | records).items())), acknowledgements

    def gaps(self, log, allows_loss):
        for partition, places in itertools.groupby(log, lambda place: place[0]):
            for before, offset in itertools.pairwise([-1, *(offset for _, offset in places)]):
                if offset != before + 1 and not (allows_loss and offset - before > LINEAGE // 2):
                    yield partition, before, offset

    def lost_commits(self, may_undo):
        """OffsetFetch must return the last acknowledged commit, or one that was sent after it."""
        for partition, offset, acknowledged in self.positions[:]:
            commits = self.commits[partition]
            last = next((index for index in reversed(acknowledged) if commits[index].moment not in may_undo), None)
            if offset not in [commit.offset for commit in commits[last:]] + [-1] * (last is None):
                yield partition, offset, None if last is None else commits[last].offset

    def skipped(self, log):
        ends = {partition: max((commit.offset for commit in commits[:]), default=0) for partition, commits in self.commits.copy().items()}
        return [place for place in log if place[1] < ends.get(place[0], 0) and place not in self.consumed]

    def violations(self, may_lose=frozenset(), may_undo=frozenset()):
        """{kind: cases}. The arguments are moments: of records that may be lost, and of commits. Nothing excuses two contents."""
        (log, count), contents = self.audit, collections.defaultdict(set)
        for place, value in self.read.copy() | {row[:2] for row in self.acknowledged[:]}:
            contents[place].add(value)
        values = set().union(*contents.values())
        found = {"two contents": [(place, sorted(both)) for place, both in contents.items() if len(both) > 1],
                 "not at its offset": [(place, value) for place, value, moment in self.acknowledged[:count]
                                       if log.get(place) != value and moment not in may_lose],
                 "repeated": [value for value, copies in collections.Counter(log.values()).items() if copies > 1 + self.may_repeat[value]],
                 "gap": list(self.gaps(log, bool(may_lose))),
                 "refused and stored": sorted(values & self.refused),
                 "never sent": sorted(values - self.sent),
                 "producer forgotten": [error for moment, error in self.forgotten[:] if moment not in may_lose],
                 "commit lost": list(self.lost_commits(may_undo)),
                 "skipped by the group": self.skipped(log)}
        return {kind: cases for kind, cases in found.items() if cases}
