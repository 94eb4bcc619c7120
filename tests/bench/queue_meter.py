"""What the benchmarks of queues share: Weir with the interface of a peer (queue_peers.py), and the meter."""
import re
import time
from pathlib import Path

import meter
from queue_clients import Aws


class Weir:
    def __init__(self, cluster):
        self.cluster = cluster
        configs = [Path(cluster.dir, f"broker-{i + 1}", "config").read_text() for i in range(3)]
        self.ports = [int(re.search(r"kinesis-listen-port *= *(\d+)", text)[1]) for text in configs]

    def pids(self):
        return [self.cluster.pid(name) for name in self.cluster.names()]

    def create(self, queue):
        self.cluster.run("weir", "queue", "create", queue)

    def client(self, node, queue, service="sqs"):
        return Aws().open(self.cluster.env, self.ports[node], service, queue)


class Meter:
    """with Meter(system, messages) as m: ...; then m.figures"""

    def __init__(self, system, messages):
        self.pids, self.messages, self.figures = system.pids(), messages, {}

    def read(self):
        written = sum(int(re.search(r"\nwrite_bytes: (\d+)", Path(f"/proc/{pid}/io").read_text())[1]) for pid in self.pids)
        return sum(map(meter.cpu_seconds, self.pids)), written, time.monotonic()

    def __enter__(self):
        self.before = self.read()
        return self

    def __exit__(self, *_):
        cpu, written, seconds = (after - before for after, before in zip(self.read(), self.before, strict=True))
        self.figures.update({"CPU µs": 1e6 * cpu / self.messages, "KB written": written / 1000 / self.messages, "messages/s": self.messages / seconds})
