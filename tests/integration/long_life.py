#!/usr/bin/env python3
"""usage: long_life.py --bin DIR

A year in the life of two clusters, one with ten times the records and segments of the other. The clock moves on by half a month at a
time. Each time records are put and expire, a stream comes and one goes, and leaders move or a broker is stopped or killed. What the
clusters cost after a year is compared with what they cost after five months, and the large one with the small one.

Nothing here is a time. Pauses of puts are counted in calls of the filesystem: tests/support/long_life.c."""
import contextlib
import mmap
import os
import sqlite3
import struct
import subprocess
import sys
import tempfile
import urllib.request

from cluster import TREE, Cluster, arguments_of, expect, run_all, wait_until

KIB = 1024
STEPS, STEP_HOURS = 24, 365
ROUND = 4  # steps; measurements are taken at the end of a round
YOUNG = 12  # by then the longest retention that ends within the year is full
RETENTION_STEPS = {"hour": 0, "season": 5, "quiet": 0, "idle": 0, "year": STEPS}  # for how many more steps a record is kept
RETENTION_HOURS = {"hour": 1, "season": 5 * STEP_HOURS + 100, "quiet": 24, "idle": 24, "year": 8760}
LINES, LINE_BYTES = 256, KIB  # of a busy stream in a step of the small cluster: two segments
JOURNAL_FILE_BYTES, JOURNAL_FILES = 1024 * KIB, 8
SETTINGS = ("segment-bytes=64KiB", f"journal-file-bytes={JOURNAL_FILE_BYTES}", f"journal-files={JOURNAL_FILES}", "ring-bytes=2MiB",
            "block-bytes=256KiB", "cache-bytes=1MiB", "scrub-period=0ms", "disk-reserve=1MiB")
BROKERS = ("broker-1", "broker-2", "broker-3")  # the last one runs for the whole year

# What is measured, and by how much it may differ by chance. Bulk files stay or go as a whole, and a start replays more or less of the journal.
NOISE = {"bytes on disk": 1024 * KIB, "files": 30, "memory": 1024 * KIB, "bytes of the shards' state": 256,
         "bytes of the controller's state": 128 * KIB, "bytes read by a start": 4096 * KIB, "reads of a start": 100, "longest pause": 16}


def files_below(*folders):
    """The status of each, while others come and go. Not of the tables of producers: they forget by the time of a log, which
    passes by a minute at most when the clock jumps."""
    found = []
    for folder in folders:
        for where, _, names in os.walk(folder):
            for name in (name for name in names if not name.endswith(".producers")):
                with contextlib.suppress(FileNotFoundError):
                    found.append(os.stat(os.path.join(where, name)))
    return found


def numbers_in(path):
    """Of a file of /proc with lines of "name: number"."""
    with open(path, encoding="ascii") as file:
        rows = [line.split() for line in file]
    return {row[0].rstrip(":"): int(row[1]) for row in rows if len(row) > 1 and row[1].isdigit()}


def database_bytes(path):
    """Also of what is still in its write-ahead log."""
    with contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True, timeout=60)) as db:
        return db.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size").fetchone()[0]


class Life:
    """One cluster, and what has been put into it."""

    def __init__(self, stack, bin_dir, library, scale):
        self.scale, self.step, self.measured = scale, 0, {}
        work = stack.enter_context(tempfile.TemporaryDirectory(prefix="weir-long-life-"))
        with open(os.path.join(work, "shared"), "w+b") as file:
            file.truncate(16)
            self.shared = mmap.mmap(file.fileno(), 16)
        os.mkdir(programs := os.path.join(work, "bin"))
        for name in os.listdir(bin_dir):
            if name in ("weir-broker", "weir-controller"):
                with open(os.path.join(programs, name), "w", encoding="utf-8", opener=lambda p, f: os.open(p, f, 0o755)) as file:
                    file.write(f'#!/bin/sh\nLONG_LIFE_FILE="{work}/shared" LD_PRELOAD="{library}" exec "{bin_dir}/{name}" "$@"\n')
            else:
                os.symlink(os.path.join(bin_dir, name), os.path.join(programs, name))
        self.cluster = stack.enter_context(Cluster(programs, controllers=1, settings=SETTINGS, deliveries=0, analysts=0))
        self.kept = {stream: {} for stream in RETENTION_HOURS}  # {step: lines}
        for stream, hours in RETENTION_HOURS.items():
            self.cluster.run("weirctl", "stream", "create", stream, "--shards", "1", "--retention", f"{hours}h")

    def data(self, broker, *more):
        return os.path.join(self.cluster.dir, broker, "data", *more)

    def metric(self, name, metric):
        url = self.cluster.env["WEIR_METRICS"].split(",")[self.cluster.names().index(name)]
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=60) as page:
            return next(float(line.split()[1]) for line in page.read().decode().splitlines() if line.startswith(metric + " "))

    def put(self, stream, count):
        lines = [f"<{stream} {self.step}> {i} ".ljust(LINE_BYTES - 1, "x") for i in range(count)]
        self.cluster.run("weir", "put", stream, "--key", "k", "--quiet", stdin="".join(line + "\n" for line in lines))
        if stream in self.kept:
            self.kept[stream][self.step] = lines

    def move_clock(self):
        self.step += 1
        struct.pack_into("q", self.shared, 0, self.step * STEP_HOURS * 3600)
        for stream, steps in RETENTION_STEPS.items():
            self.kept[stream].pop(self.step - steps - 1, None)

    def has_expired(self):
        """Whether every replica of the streams with a short retention is down to a few control batches."""
        folders = [folder for broker in BROKERS for folder in self.cluster.paths(broker, "shards/[13]-0")]
        return all(sum(file.st_size for file in files_below(folder)) < LINE_BYTES for folder in folders)

    def wait_for_expiry(self):
        wait_until(lambda: all(abs(self.metric(broker, "weir_clock_offset_seconds")) < 60 for broker in BROKERS), 60,
                   "cluster time has not followed the clocks", every=0.25)
        wait_until(self.has_expired, 120, f"step {self.step}, × {self.scale}: expired records are still in their segments", every=0.25)

    def work(self):
        c = self.cluster
        if self.step > 1:
            c.run("weirctl", "stream", "delete", f"passing-{self.step - 1}")
        c.create(f"passing-{self.step}", 1)
        for stream in ("hour", "season", f"passing-{self.step}"):
            self.put(stream, LINES * self.scale)
        if self.step % ROUND == 1:
            self.put("quiet", 1)
        if self.step == 1:
            self.put("year", 1)
        if self.step % 2 == 1:
            for stream in RETENTION_HOURS:  # refused where that broker leads already
                c.run("weirctl", "leader", "move", stream, "0", str(self.step // 2 % 3 + 1), check=False)
        elif self.step % ROUND == 2:
            c.local("kill", "broker-2")
            c.local("start", "broker-2")

    def stored(self, broker):
        files = files_below(*(path for folder in ("shards", "bulk", "trash", "quarantine") for path in self.cluster.paths(broker, folder)))
        return sum(file.st_blocks * 512 for file in files), len(files)

    def has_freed_space(self):
        """Whether the deleted stream and the expired records of `season` are gone."""
        most = len(self.kept["season"]) * (LINES * self.scale * (LINE_BYTES + 32))
        paths = self.cluster.paths
        return all(len(paths(broker, "shards/*")) <= len(RETENTION_HOURS) + 1 and not files_below(*paths(broker, "trash")) and
                   sum(f.st_size for f in files_below(*paths(broker, "shards/2-0"))) < most * 1.1 for broker in BROKERS)

    def measure(self):
        c = self.cluster
        wait_until(self.has_freed_space, 120, f"step {self.step}, × {self.scale}: the space of old records has not come back", every=0.25)
        longest = struct.unpack_from("q", self.shared, 8)[0]
        c.local("term", "broker-1")
        disk, files = self.stored("broker-1")
        journal = files_below(self.data("broker-1", "journal"))
        expect(len(journal) <= JOURNAL_FILES + 1, f"the journal has {len(journal)} files")
        c.local("start", "broker-1")
        state = self.metric("broker-3", "weir_journal_state_bytes")
        c.wait_in_sync("season")
        io = numbers_in(f"/proc/{c.pid('broker-1')}/io")
        struct.pack_into("q", self.shared, 8, 0)
        self.measured[self.step] = {
            "bytes on disk": disk, "files": files, "bytes of the shards' state": state, "longest pause": longest,
            "memory": sum(numbers_in(f"/proc/{c.pid(name)}/status")["RssAnon"] * KIB for name in ("broker-3", "controller-1")),
            "bytes of the controller's state": database_bytes(self.data("controller-1", "state.db")),
            "bytes read by a start": io["rchar"] - sum(file.st_size for file in journal), "reads of a start": io["syscr"]}

    def check_records(self):
        for stream, kept in self.kept.items():
            got = self.cluster.run("weir", "get", stream).stdout.splitlines()
            wanted = [line for lines in kept.values() for line in lines]
            expect(got == wanted, f"step {self.step}, × {self.scale}: {stream} has {len(got)} records, and should have {len(wanted)}")


def live_a_year(lives):
    for step in range(1, STEPS + 1):
        for life in lives:
            life.move_clock()
        for life in lives:
            life.wait_for_expiry()
            life.work()
            if step % ROUND == 0:
                life.measure()
            if step % YOUNG == 0:
                life.check_records()
    for life in lives:
        life.cluster.no_reports()


def nothing_grows(life):
    """The most of the rounds before stands for the young cluster, the less of the last two for the old one: growth is in both."""
    expect(STEPS in life.measured, "the year has not ended")
    said = []
    for what, noise in NOISE.items():
        young = max(life.measured[step][what] for step in (YOUNG - ROUND, YOUNG))
        old = min(life.measured[step][what] for step in (STEPS - ROUND, STEPS))
        expect(old <= young * 1.1 + noise, f"{what}: {[round(row[what]) for row in life.measured.values()]}")
        said.append(f"{what} {young:.0f} → {old:.0f}")
    return ", ".join(said)


def nothing_grows_faster(small, large):
    expect(STEPS in large.measured, "the year has not ended")
    for what, noise in NOISE.items():
        one, ten = (max(life.measured[step][what] for step in (STEPS - ROUND, STEPS)) for life in (small, large))
        if what == "bytes on disk":  # the small cluster may have some of its records only in the journal, which does not count
            one = max(one, (len(small.kept["season"]) + 2) * LINES * LINE_BYTES)
        factor = 1 if what.endswith("state") else large.scale
        expect(ten <= one * factor * 1.1 + noise, f"{what}: {one:.0f}, and {ten:.0f} with {large.scale} times the segments")


def main():
    bin_dir = os.path.abspath(arguments_of(__doc__).bin)
    with contextlib.ExitStack() as stack:
        library = os.path.join(stack.enter_context(tempfile.TemporaryDirectory(prefix="weir-long-life-")), "long_life.so")
        subprocess.run(["cc", "-O1", "-D_GNU_SOURCE", "-U_FORTIFY_SOURCE", "-shared", "-fPIC", "-o", library,
                        os.path.join(TREE, "tests", "support", "long_life.c")], check=True)
        small, large = lives = [Life(stack, bin_dir, library, scale) for scale in (1, 10)]
        return run_all([("a year of puts, expiry, deletions, restarts and leader changes", lambda: live_a_year(lives)),
                        ("no cost grows with the age", lambda: nothing_grows(small)),
                        ("nor with ten times the segments", lambda: nothing_grows(large)),
                        ("no cost grows faster than the segments", lambda: nothing_grows_faster(small, large))])


if __name__ == "__main__":
    sys.exit(main())
