#!/usr/bin/env python3
"""SQL state that is far larger than a worker's memory survives kills and stops, through encrypted snapshots.

usage: sql_state.py --bin DIR [--only NAME]"""
import contextlib
import datetime
import json
import os
import pathlib
import random
import re
import socket
import sys
import time
import urllib.request

from cluster import Cluster, arguments_of, expect, run_all, wait_until

WORKER, PREFIX, MARKER = "analyst-1", "_weir_sql_state_", "confidential"
ROUND, ROUNDS, KEYS = 5000, 6, 21000
TEXT = """
CREATE INPUT s (n BIGINT, k BIGINT, w VARCHAR(2000)) FROM STREAM 'in' FORMAT JSON START AT TRIM_HORIZON;
CREATE STREAM pairs (a BIGINT, b BIGINT, w VARCHAR(24));
CREATE PUMP p1 AS INSERT INTO pairs SELECT STREAM a.n, b.n, a.w
    FROM s OVER (RANGE INTERVAL '1' HOUR PRECEDING) AS a JOIN s AS b ON a.k = b.k AND a.n < b.n;
CREATE STREAM sliding (total BIGINT, w VARCHAR(24));
CREATE PUMP p2 AS INSERT INTO sliding SELECT STREAM SUM(n) OVER x, MIN(w) OVER x FROM s WINDOW x AS (PARTITION BY k ROWS 5 PRECEDING);
CREATE STREAM stagger (k BIGINT, n BIGINT, w VARCHAR(24));
CREATE PUMP p3 AS INSERT INTO stagger SELECT STREAM k, COUNT(*), MAX(w) FROM s WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND);
"""
OUTPUTS = ("pairs", "sliding", "stagger")


class Application:
    def __init__(self, cluster):
        self.c, self.count, self.random, self.peak_kib = cluster, 0, random.Random(1), 0
        self.path, self.scratch = pathlib.Path(cluster.dir, "app.sql"), pathlib.Path(cluster.dir, "scratch")
        self.scratch.mkdir()
        self.path.write_text(TEXT + "".join(f"CREATE OUTPUT FROM {name} TO STREAM '{name}' FORMAT JSON;" for name in OUTPUTS))
        with socket.create_server(("127.0.0.1", 0)) as server:
            self.metrics = f"127.0.0.1:{server.getsockname()[1]}"
        cluster.configure(WORKER, f"memory = 4MiB\nsnapshot-interval = 1s\nscratch-directory = {self.scratch}\nmetrics-listen = {self.metrics}")
        for stream in ("in", *OUTPUTS):
            cluster.create(stream, 1)
        cluster.run("weirctl", "keyring", "create", "--alias", "alias/in")
        cluster.run("weirctl", "stream", "encrypt", "in", "--key", "alias/in")
        cluster.run("weirctl", "sql", "create", "app", str(self.path))

    def put(self, count):
        records = [{"n": n, "k": n * 7919 % KEYS, "w": self.random.randbytes(750).hex() + MARKER} for n in range(self.count, self.count + count)]
        self.c.run("weir", "put", "in", stdin="".join(json.dumps(record) + "\n" for record in records))
        self.count += count

    def stored(self, stream):
        return [json.loads(line) for line in self.c.run("weir", "get", stream).stdout.splitlines()]

    def catch_up(self):
        wait_until(lambda: len(self.stored("sliding")) >= self.count, 120, "the application does not catch up", every=1)
        status = pathlib.Path(f"/proc/{self.c.pid(WORKER)}/status").read_text()
        self.peak_kib = max(self.peak_kib, int(re.search(r"VmHWM:\s*(\d+)", status)[1]))

    def snapshot_streams(self):
        return re.findall(PREFIX + r"\w+", self.c.run("weirctl", "stream", "list", "--all").stdout)

    def restored_sizes(self):
        return [int(size) for size in re.findall(r"restoring a snapshot of (\d+) bytes", self.c.log(WORKER))]

    def records_read(self):
        return self.metric("weir_sql_records_total")

    def metric(self, name):
        """Of the present process of the worker."""
        with urllib.request.urlopen(f"http://{self.metrics}/metrics", timeout=30) as response:
            return int(re.search(rf"^{name} (\d+)", response.read().decode(), re.MULTILINE)[1])

    def stop(self):
        self.c.run("weirctl", "sql", "stop", "app")
        self.c.local("term", WORKER)

    def start(self):
        self.c.local("start", WORKER)
        self.c.run("weirctl", "sql", "start", "app")

    def expect_rows_of_a_replay(self, outputs):
        lines = ""
        for record in map(json.loads, self.c.run("weir", "get", "in", "--json").stdout.splitlines()):
            at = datetime.datetime(1970, 1, 1) + datetime.timedelta(milliseconds=record["arrival_ms"])
            lines += json.dumps({"at": at.isoformat(" ", "milliseconds"), "data": record["data"]}) + "\n"
        replayed = self.c.run("weir", "sql", "replay", str(self.path), "-", "--memory", "2048", stdin=lines).stdout
        for name in outputs:
            rows = [row["row"] for row in map(json.loads, replayed.splitlines()) if row["stream"] == name.upper()]
            wait_until(lambda name=name, rows=rows: len(self.stored(name)) >= len(rows), 90, f"rows of {name} are missing", every=1)
            expect(rows and self.stored(name) == rows, f"{name} differs from a replay in memory")

    def kills(self):
        for number in range(ROUNDS):
            self.put(ROUND)
            if number in (2, 4):
                time.sleep(random.random())
                self.c.local("kill", WORKER)
                self.c.local("start", WORKER)
            self.catch_up()
        self.expect_rows_of_a_replay(OUTPUTS)
        expect(self.restored_sizes() and self.records_read() < self.count, "no snapshot was restored")
        return f"after the last kill {self.records_read()} of {self.count} records were read"

    def nothing_in_clear(self):
        files = [path for path in pathlib.Path(f"/proc/{self.c.pid(WORKER)}/fd").iterdir() if os.path.realpath(path).startswith(str(self.scratch))]
        expect(files and files[0].stat().st_size > 50 << 20 and not list(self.scratch.iterdir()), "the state is not in an unnamed file")
        for path in files + [path for path in pathlib.Path(self.c.dir).glob("broker-*/**/*") if path.is_file()]:
            with contextlib.suppress(FileNotFoundError):
                content = path.read_bytes()
                expect(MARKER.encode() not in content and b"WSQL\1" not in content, f"{path} has input or a snapshot in clear")

    def a_start_reads_only_new_input(self):
        self.stop()
        self.start()
        self.put(100)
        self.catch_up()
        size = self.restored_sizes()[-1]
        wait_until(lambda: self.records_read() == 100, 30, lambda: f"{self.records_read()} records were read")
        expect(self.peak_kib * 1024 < size, f"the worker took {self.peak_kib} KiB for a state of {size} bytes")
        wait_until(lambda: len(self.snapshot_streams()) == 1, 60, lambda: f"old snapshots stay: {self.snapshot_streams()}", every=1)
        return f"a state of {size >> 20} MiB in a process of at most {self.peak_kib >> 10} MiB"

    def a_lost_snapshot(self):
        self.stop()
        for name in self.snapshot_streams():
            self.c.run("weirctl", "stream", "delete", name, check=False)
        self.start()
        self.put(100)
        self.expect_rows_of_a_replay(OUTPUTS[:2])
        expect("snapshot is lost" in self.c.log(WORKER), "the log does not say so")
        expect(self.metric("weir_sql_lost_snapshots_total") > 0, "the loss is not counted")

    def deletion(self):
        wait_until(self.snapshot_streams, 90, "there is no new snapshot", every=1)
        self.c.run("weirctl", "sql", "delete", "app")
        wait_until(lambda: not self.snapshot_streams(), 120, "its snapshots stay", every=1)


def main():
    options = arguments_of(__doc__, "--only")
    with Cluster(options.bin, controllers=1, deliveries=0) as cluster:
        app = Application(cluster)
        return run_all([("a join, a sliding and a stagger window spill and survive kills", app.kills),
                        ("no file has encrypted input in clear", app.nothing_in_clear),
                        ("a start restores the state and reads only new input", app.a_start_reads_only_new_input),
                        ("without its snapshot the state is rebuilt", app.a_lost_snapshot),
                        ("snapshots are deleted with the application", app.deletion)], options.only)


if __name__ == "__main__":
    sys.exit(main())
