"""A cluster for the rows of one subject, and the clocks of its processes."""
import contextlib
import functools
import itertools
import os
import subprocess
import time
from dataclasses import dataclass
from pathlib import Path

from cluster import Cluster, expect, patient, wait_until
from console_client import Browser
from meter import NO_LIMITS

from harness.clients import Administrator, administrator, unique
from harness.flows import counts_of
from harness.kafka_clients import Kafka
from harness.registry import Registry

from . import data

ALL = "controller", "broker", "delivery", "analyst", "archivist", "console"
SHARDS = 4
LEAST_COST = 1e-4  # a cost from which the idle cluster's is subtracted can come out below zero


@dataclass
class Row:
    """Seconds. A floor of None was not measured."""
    name: str
    interface: str
    cost: float
    floor_name: str
    floor: float | None

    @property
    def ratio(self):
        return self.floor and self.cost / self.floor


def cpu_with_children(pid):
    """Seconds, exact but for the children that have ended."""
    try:
        waited = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[13:15]
        running = " ".join(path.read_text() for path in Path(f"/proc/{pid}/task").glob("*/children")).split()
        own = time.clock_gettime(-8 * pid - 6)  # the ID that clock_getcpuclockid() gives
    except OSError:
        return 0
    return own + sum(map(int, waited)) / os.sysconf("SC_CLK_TCK") + sum(cpu_with_children(int(child)) for child in running)


class World(contextlib.ExitStack):
    def __init__(self, bin_dir, rounds, **options):
        super().__init__()
        self.rounds, self.commands_cpu, self.made = rounds, 0, {}
        settings = [*NO_LIMITS, "limit-operations=off", "journal-file-bytes=64MiB"]
        self.cluster = self.enter_context(Cluster(bin_dir, settings=settings, **{"controllers": 1, "deliveries": 0, "analysts": 0, "archivists": 0} | options))
        self.pids = {path.parent.name: int(path.read_text()) for path in Path(self.cluster.dir).glob("*/pid")}
        self.dir = Path(self.cluster.dir, "bench")
        self.dir.mkdir()

    # ---- clocks ----

    def cpu(self, kinds):
        return sum(cpu_with_children(pid) for name, pid in self.pids.items() if name.startswith(kinds))

    def idle(self, kinds, seconds=0.2):
        """The cores that these processes use meanwhile."""
        before, began = self.cpu(kinds), time.monotonic()
        time.sleep(seconds)
        return (self.cpu(kinds) - before) / (time.monotonic() - began)

    def cost(self, work, kinds=()):
        """The CPU time of the commands that work() runs by run(), and what it adds to the idle processes of these kinds."""
        idle = self.idle(kinds) if kinds else 0
        before, began = self.cpu(kinds) + self.commands_cpu, time.monotonic()
        work()
        spent, elapsed = self.cpu(kinds) + self.commands_cpu - before, time.monotonic() - began
        return max(spent - (min(idle, self.idle(kinds)) * elapsed if kinds else 0), LEAST_COST)

    def least(self, work, kinds=()):
        return min(self.cost(work, kinds) for _ in range(self.rounds))

    # ---- interfaces ----

    def run(self, *words, stdin=os.devnull, lines=None):
        """Runs `weir WORDS`, which must print so many lines."""
        with open(stdin, "rb") as source, open(self.dir / "out", "wb") as out, open(self.dir / "errors", "wb") as errors, \
                subprocess.Popen(["weir", *map(str, words)], stdin=source, stdout=out, stderr=errors, env=self.cluster.env, cwd=self.dir) as child:
            _, child.returncode, used = os.wait4(child.pid, 0)
        self.commands_cpu += used.ru_utime + used.ru_stime
        expect(child.returncode == 0, f"weir {words}: {(self.dir / 'errors').read_text()[-2000:]}")
        if lines is not None:
            printed = (self.dir / "out").read_bytes().count(b"\n")
            expect(printed == lines, f"weir {words} printed {printed} lines instead of {lines}")

    def command(self, *words, kinds=(), **options):
        """The least cost of a command that can be repeated."""
        return self.least(lambda: self.run(*words, **options), kinds)

    @functools.cached_property
    def aws(self):
        return Administrator(self.cluster)

    @functools.cached_property
    def kafka(self):
        return self.enter_context(Kafka.of(self.cluster, self.aws.key))

    @functools.cached_property
    def browser(self):
        return Browser(self.cluster.env["WEIR_CONSOLE_URL"].rstrip("/"), administrator(self.cluster), checks_types=False)

    @functools.cached_property
    def registry(self):
        registry = self.enter_context(Registry())
        registry.define(self.cluster)
        return registry

    # ---- data ----

    def file(self, content):
        path = self.dir / unique("file")
        path.write_bytes(b"\n".join(content) + b"\n" if isinstance(content, list) else content)
        return path

    def once(self, key, make):
        if key not in self.made:
            self.made[key] = make()
        return self.made[key]

    def scans_file(self, count):
        return self.once(("file", count), lambda: self.file(data.scan_lines(count)))

    def stream(self, path=None, *options):
        """A new one with the lines of a file."""
        name = unique("stream")
        self.cluster.create(name, SHARDS)
        if path:
            self.run("put", name, *options, stdin=path)
        return name

    def scans(self, count):
        """A stream that rows share, and only read."""
        return self.once(("stream", count), lambda: self.stream(self.scans_file(count), "--key-field", "customer"))

    def binary_stream(self, records):
        name = self.stream()
        for batch in itertools.batched(records, 500, strict=False):
            reply = self.aws.kinesis.put_records(StreamName=name, Records=[{"Data": one, "PartitionKey": str(n)} for n, one in enumerate(batch)])
            expect(not reply["FailedRecordCount"], "PutRecords has refused records")
        return name

    def produce(self, topic, pairs):
        """Of keys and values, into the first partition."""
        import confluent_kafka
        errors = []
        producer = confluent_kafka.Producer(self.kafka.librdkafka({"enable.idempotence": True, "linger.ms": 20, "queue.buffering.max.messages": 0}))
        for key, value in pairs:
            producer.produce(topic, value, key, 0, headers={"source": "scanner"}, on_delivery=lambda error, _: error and errors.append(error))
        expect(producer.flush(patient(120)) == 0 and not errors, f"Produce has failed: {errors[:1]}")

    def target(self, kind="--folder"):
        name = unique("target")
        (self.dir / name).mkdir()
        self.cluster.run("weir", "delivery", "target", "create", name, kind, str(self.dir / name))
        return name

    # ---- flows ----

    def wait_counts(self, flow, **wanted):
        def has_them():
            self.cluster.no_reports()
            return (counts_of(self.cluster, flow) or {}).items() >= wanted.items()

        wait_until(has_them, 120, lambda: f"{flow} has {counts_of(self.cluster, flow)}, not {wanted}", every=0.4)

    def deliver(self, stream, target, *options, kinds=("delivery",), name=None, **counts):
        """The cost of a delivery until it has these counts. With a name, it stays."""
        def work():
            self.cluster.run("weir", "delivery", "create", flow, "--stream", stream, "--target", target, *options)
            self.wait_counts(f"delivery/{flow}", **counts)

        flow = name or unique("delivery")
        cost = self.cost(work, kinds)
        if not name:
            self.cluster.run("weir", "delivery", "delete", flow, "--yes")
        return cost

    def analyse(self, text, kinds=("analyst",), name=None, **counts):
        """The same for an SQL application."""
        def work():
            self.cluster.run("weir", "sql", "create", flow, "-", "--from", "trim-horizon", stdin=text)
            self.wait_counts(f"sql/{flow}", **counts)

        flow = name or unique("application")
        cost = self.cost(work, kinds)
        if not name:
            self.cluster.run("weir", "sql", "delete", flow, "--yes")
        return cost


def moment():
    """A time between the records that were put so far and the next, for options and for SQL."""
    time.sleep(0.05)
    now = time.time()
    time.sleep(0.05)
    return time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(now)) + f".{int(now % 1 * 1000):03}"
