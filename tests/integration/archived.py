"""What the tests of the archive share: a cluster with a store of each kind, and numbered records that are compared with their
acknowledgements.

    with archived(bin_dir, "minio") as archive:
        records = archive.create("clicks", shards=2)
        records.put(1000)
        records.wait_dropped()
        records.check()
"""
import collections
import contextlib
import hashlib
import json
import os
import re

from cluster import Cluster, Failed, expect, wait_until
from delivery import KEY, SECRET, Folder, start_store
from harness.base import CommandFailed
from harness import archive_cipher
from harness.feeder import Feeder
from harness.retries import is_tolerated
from kinesis_api import Api
from way import Way

PREFIX = "cold"
LOCAL_S = 5  # the shortest --local
KEYS = 64
MARKER = "known-text"  # in every record
NO_LIMITS = tuple(f"limit-{what}=0" for what in ("read-bytes", "read-calls", "iterator-calls", "subscription-bytes"))

Row = collections.namedtuple("Row", "shard sequence_number data")  # a record as it was read


@contextlib.contextmanager
def archived(bin_dir, kind="", lag="1s", keep="2s", settings=(), direct=False, covers_all=False, **options):
    """An Archive in a store of this kind: folder (the default), minio or garage. `options` are those of Cluster. An S3 store has
    fixed ports, so the program calls with_boto3() first, and has one at a time. With `direct`, workers bypass the proxy.
    Without `covers_all` it has only the streams that are named, as has every archive of a release before 1.3."""
    options = {"controllers": 1, "deliveries": 0, "analysts": 0, **options}
    with contextlib.ExitStack() as stack:
        store = None if kind in ("", "folder") else stack.enter_context(contextlib.closing(start_store(kind)))
        way = stack.enter_context(Way(store.port)) if store else None
        cluster = stack.enter_context(Cluster(bin_dir, settings=(*NO_LIMITS, *settings), **options))
        if store:
            store.define(cluster, port=store.port if direct else way.port)
        archive = Archive(cluster, store or Folder(cluster), way)
        is_named = not covers_all and "--no-all" in cluster.run("weirctl", "archive", "set", "--help").stdout
        cluster.run("weirctl", "archive", "set", *["--no-all"] * is_named, "--target", "lake", *archive.store.bucket,
                    "--prefix", PREFIX, "--lag", lag, *(["--keep", keep] if keep else []))
        yield archive
        cluster.no_reports()


class Archive:
    """`store` has sizes(), read(), write() and delete(), which bypass `way`: the workers' proxy, or None for a folder."""

    def __init__(self, cluster, store, way):
        self.cluster, self.store, self.way = cluster, store, way

    def create(self, stream, shards=1, local=f"{LOCAL_S}s", key=None, size=200):
        """An archived stream, encrypted if a key is named. Returns its Records."""
        self.cluster.create(stream, shards)
        if key:
            self.cluster.run("weirctl", "stream", "encrypt", stream, "--key", key)
        self.cluster.run("weirctl", "stream", "archive", stream, "--local", local, *(() if key else ("--allow-clear",)))
        return Records(self, stream, size)

    def status(self):
        return self.cluster.json("weirctl", "archive", "status")

    def plaintext(self, name):
        """Of an object, by the cluster key. Empty if there is no such object."""
        return archive_cipher.plaintext(self.cluster, name, self.store.read(name))

    def findings(self):
        """Of weirctl health: {code: finding}."""
        health = json.loads(self.cluster.run("weirctl", "health", "--json", check=False).stdout)
        return {finding["code"]: finding for finding in health["findings"]}

    def wait(self, what, condition, seconds=60, through=()):
        """Goes on while an expect() of the condition fails, the cluster is unavailable, or a command fails with one of the texts
        `through`. In the end, the failure shows the archive's status."""
        problems = [""]

        def attempt():
            try:
                return condition()
            except Failed as problem:
                if isinstance(problem, CommandFailed) and not is_tolerated(problem, *through):
                    raise
                problems.append(f" ({problem})")
                return None
        return wait_until(attempt, seconds, lambda: f"not in time: {what}{problems[-1]}\n" +
                          self.cluster.run("weirctl", "archive", "status", check=False).stdout, every=0.25)

    def wait_healthy(self, lost=None):
        """Acknowledges the losses of the flows in `lost`, whose shards may report them one after another."""
        def is_healthy():
            findings = self.findings()
            if lost and "flow_dropping" in findings:
                for flow in lost.split():
                    self.cluster.run("weirctl", "acknowledge", flow, check=False)
            if "restored_empty" in findings:
                self.cluster.run("weirctl", "acknowledge", "restore", check=False)
            expect(not findings, f"weirctl health finds {findings}")
            return True
        self.wait("the cluster is healthy", is_healthy)

    def location(self):
        """For weir-archivist fetch-state: its options, and its environment."""
        if not self.way:
            return ("--folder", self.store.path, "--prefix", PREFIX), self.cluster.env
        return (("--s3", f"http://127.0.0.1:{self.way.port}", "--region", "us-east-1", "--path-style", *self.store.bucket, "--prefix", PREFIX),
                {**self.cluster.env, "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_SESSION_TOKEN": ""})

    @contextlib.contextmanager
    def away(self):
        """The store drops all connections; a folder is not where it was."""
        if self.way:
            self.way.gone = True
        else:
            os.rename(self.store.path, self.store.path + ".away")
        try:
            yield
        finally:
            if self.way:
                self.way.gone = False
            else:
                os.rename(self.store.path + ".away", self.store.path)


class Records:
    """The records of one stream: line(0), line(1), ... of about `size` bytes. One put or feeder runs at a time."""

    def __init__(self, archive, stream, size=200):
        self.archive, self.cluster, self.stream, self.size = archive, archive.cluster, stream, size
        self.id = self.cluster.json("weirctl", "stream", "describe", stream)["id"]
        self.count = 0  # of the lines that were handed to weir put
        self.ack_logs = []  # (path, the number of its first line)

    # ---- writing ----

    def line(self, number):
        pad = hashlib.shake_128(f"{self.stream} {number}".encode()).hexdigest(max(self.size - 50, 2) // 2)
        return f'{{"k": {number % KEYS}, "n": {number}, "pad": "{MARKER}{pad}"}}'

    def next_line(self, _):
        self.count += 1
        return self.line(self.count - 1)

    def put_options(self):
        path = os.path.join(self.cluster.dir, f"acks-{self.stream}-{len(self.ack_logs)}")
        self.ack_logs.append((path, self.count))
        return "--key-field", "2", "--ack-log", path

    def put(self, count):
        options = self.put_options()
        self.cluster.run("weir", "put", self.stream, "--quiet", *options, stdin="".join(self.next_line(None) + "\n" for _ in range(count)))

    def feed(self, rate, *options, pause=0.02):
        """with records.feed(1000): ..."""
        return Feeder(self.cluster, self.stream, rate, self.next_line, *self.put_options(), *options, pause=pause)

    def acknowledged(self):
        """{n: (shard, sequence number)}, so far."""
        found = {}
        for path, first in self.ack_logs:
            with contextlib.suppress(FileNotFoundError), open(path, encoding="ascii") as file:
                for number, shard, sequence_number in (line.split() for line in file if line.endswith("\n")):
                    found[first + int(number) - 1] = shard, sequence_number
        return found

    # ---- reading ----

    def by_get(self, *options):
        text = self.cluster.run("weir", "get", self.stream, "--quiet", "--format", r"%p %s %v\n", *options, timeout=300).stdout
        return [Row(*line.split(" ", 2)) for line in text.splitlines()]

    def by_get_records(self):
        family = Api(self.cluster).read_family(self.stream)
        return [row for shard, records in family.items() for row in rows_of(shard, records)]

    def compare(self, rows, reader, wanted=None):
        """Each row is a line that was put, once, in order, under the number of its acknowledgement; and the lines `wanted` are among
        them. Without `wanted`, those are all that were acknowledged. Returns the lines' numbers."""
        acknowledged, read, newest = self.acknowledged(), {}, {}
        for row in rows:
            number = json.loads(row.data)["n"]
            place = row.shard, row.sequence_number
            expect(number < self.count and row.data == self.line(number), f"{reader}: nobody has put {row}")
            expect(number not in read, f"{reader}: line {number} is doubled, at {read.get(number)} and {place}")
            expect(acknowledged.get(number, place) == place, f"{reader}: line {number} is at {place}, not {acknowledged.get(number)}")
            expect(int(row.sequence_number) > newest.get(row.shard, 0), f"{reader}: sequence numbers go back at {place}")
            read[number], newest[row.shard] = place, int(row.sequence_number)
        last_of_key = {}
        for number in sorted(read, key=lambda number: int(read[number][1])):
            expect(number > last_of_key.get(number % KEYS, -1), f"{reader}: line {number} follows {last_of_key.get(number % KEYS)} of its key")
            last_of_key[number % KEYS] = number
        lost = sorted(set(acknowledged if wanted is None else wanted) - set(read))
        expect(not lost, f"{reader}: {len(lost)} lines are missing, from {lost[:1]} to {lost[-1:]}; {len(read)} were read")
        return set(read)

    def check(self):
        """After all puts have ended well: weir get and GetRecords have every record from TRIM_HORIZON."""
        expect(len(self.acknowledged()) == self.count > 0, f"{len(self.acknowledged())} of {self.count} lines are acknowledged")
        self.compare(self.by_get(), "weir get")
        self.compare(self.by_get_records(), "GetRecords")

    # ---- where they are ----

    def status(self):
        return next(row for row in self.archive.status()["streams"] if row["name"] == self.stream)

    def objects(self, suffix=""):
        """Its objects in the store, in order of their names: {name: bytes}."""
        sizes = self.archive.store.sizes(PREFIX)
        return {name: sizes[name] for name in sorted(sizes) if name.split("/")[3:4] == [str(self.id)] and name.endswith(suffix)}

    def segments(self, broker):
        """On a broker's disk: {(shard, first offset): bytes}."""
        found = {}
        for path in self.cluster.paths(broker, f"shards/{self.id}-*/*.log"):
            shard, base = re.search(r"-(\d+)/(\d+)\.log$", path).groups()
            with contextlib.suppress(FileNotFoundError):
                found[int(shard), int(base)] = os.path.getsize(path)
        return found

    def log_starts(self, broker):
        """{shard: the first offset on that broker's disk}"""
        return dict(sorted(self.segments(broker), reverse=True))

    @staticmethod
    def offsets_in(piece):
        return range(*(int(number, 16) for number in os.path.basename(piece).split("-")[:2]))

    def last_offsets(self):
        """{shard: the offset of its last acknowledged record}"""
        offsets = dict(sorted((shard_number(shard), offset_of(number)) for shard, number in self.acknowledged().values()))
        expect(offsets, f"nothing was put into {self.stream}")
        return offsets

    def wait_archived(self):
        """Until the records that were put so far are in pieces. The last of those may not be committed yet."""
        last = self.last_offsets()
        self.archive.wait(f"the records of {self.stream} are in pieces", lambda: set(last) <= {
            shard for name in self.objects(".piece") if last.get(shard := int(name.split("/")[4]), -1) in self.offsets_in(name)})

    def wait_dropped(self):
        """Until the records that were put so far are in the store, and on no broker's disk."""
        offsets = self.last_offsets()
        holders = {(replica["broker"], shard_number(shard["id"])) for shard in self.cluster.shards(self.stream) for replica in shard["replicas"]}
        self.archive.wait(f"brokers drop the records of {self.stream}", lambda: all(
            self.log_starts(broker).get(shard, 0) > offsets[shard] for broker, shard in holders if shard in offsets))


def rows_of(shard, records):
    """Of records as boto3 returns them."""
    return [Row(shard, record["SequenceNumber"], record["Data"].decode()) for record in records]


def shard_number(shard):
    return int(shard.removeprefix("shardId-"))


def offset_of(sequence_number):
    return int(sequence_number) >> 80 & (1 << 48) - 1  # proto/wire/seqnum.h
