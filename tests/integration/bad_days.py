#!/usr/bin/env python3
"""Brokers that are alive and should not lead: one whose disk has become slow, and one whose clock is wrong. Their leaderships
move away without a loss, and records are stamped with cluster time throughout.

usage: bad_days.py --bin DIR [--only NAME]"""
import email.utils
import json
import os
import re
import shutil
import stat
import subprocess
import sys
import tempfile
import time

from cluster import FAKETIME, TREE, Cluster, arguments_of, expect, fail_all, not_installed, run_all, wait_until
from harness.feeder import Feeder

SHARDS = 12
SLOW_MS = 3000  # a sync; far more than ten times what a busy machine's take


def wrap_programs(directory, bin_dir, work):
    """A broker's disk becomes slow when WORK/broker-N/slow exists; its clock is as WORK/broker-N/clock says."""
    os.mkdir(directory)
    library = os.path.join(work, "bad_disk.so")
    subprocess.run(["cc", "-O1", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library,
                    os.path.join(TREE, "tests", "support", "bad_disk.c"), "-ldl", "-lpthread"], check=True)
    for name in os.listdir(bin_dir):
        if name != "weir-broker":
            os.symlink(os.path.join(bin_dir, name), os.path.join(directory, name))
    for broker in (1, 2, 3):
        own = os.path.join(work, f"broker-{broker}")
        os.makedirs(os.path.join(own, "keep"))
        set_clock(work, f"broker-{broker}", "+0")
    path = os.path.join(directory, "weir-broker")
    with open(path, "w", encoding="utf-8") as file:
        file.write(f"""#!/usr/bin/env bash
set -eu
id=$(sed -n 's/^id = //p' "$2") # --config FILE
own={work}/broker-$id
data=$(sed -n 's/^data-dir = //p' "$2")
mkdir -p "$data"
export BAD_DISK_ROOT="$data" BAD_DISK_LOG="$own/log" BAD_DISK_KEEP="$own/keep" BAD_DISK_CONTROL="$own" BAD_DISK_SLOW_MS={SLOW_MS}
export FAKETIME_TIMESTAMP_FILE="$own/clock" FAKETIME_DONT_FAKE_MONOTONIC=1 DONT_FAKE_MONOTONIC=1 FAKETIME_CACHE_DURATION=1
preload="{library} {FAKETIME}"
LD_PRELOAD="$preload" exec "{bin_dir}/weir-broker" "$@" --io-backend threads
""")
    os.chmod(path, os.stat(path).st_mode | stat.S_IXUSR)


def set_clock(work, broker, text):
    path = os.path.join(work, broker, "clock")
    with open(path + ".new", "w", encoding="ascii") as file:
        file.write(text + "\n")
    os.rename(path + ".new", path)


def feed(cluster, stream):
    return Feeder(cluster, stream, 100, lambda n: f"key-{n} {n} {time.time():.3f}", "--key-field", "1", pause=0.1)


class BadDays:
    def __init__(self, cluster, work):
        self.cluster, self.work = cluster, work

    def broker(self, name):
        return next(b for b in self.cluster.json("weirctl", "broker", "list")["brokers"] if b["name"] == name)

    def led(self, stream, name):
        return [s["id"] for s in self.cluster.shards(stream) if s["leader"] == name]

    def victim(self, stream):
        """Who leads most of it."""
        leaders = [s["leader"] for s in self.cluster.shards(stream)]
        return max(set(leaders), key=leaders.count)

    def records(self, stream, count):
        rows = [json.loads(line) for line in
                self.cluster.run("weir", "get", stream, "--from", "trim-horizon", "--json").stdout.splitlines()]
        expect(len(rows) == count, f"{stream}: {len(rows)} of {count} records")
        return rows

    def others_lead(self, stream, name, why):
        """It says why; its leaderships go, one after another; and elections pass it over, as long as that lasts."""
        wait_until(lambda: self.broker(name)["unfit_to_lead"] == why, 90, f"{name} is not '{why}'")
        counts, begin = [], time.monotonic()

        def leads_nothing():
            counts.append(len(self.led(stream, name)))
            return counts[-1] == 0
        wait_until(leads_nothing, 60, f"{name} leads still", every=0.05)
        expect(counts[0] < 3 or len(set(counts)) > 2, f"{counts[0]} leaderships moved all at once")
        shown = self.cluster.run("weirctl", "broker", "list").stdout
        expect(why in shown, f"broker list does not show '{why}': {shown}")
        self.cluster.run("weirctl", "leader", "balance", check=False)
        expect(not self.led(stream, name), f"{name} leads again although it is '{why}'")
        return f"{counts[0]} leaderships moved in {time.monotonic() - begin:.1f} s"

    def slow_disk(self):
        stream = "slow-disk"
        self.cluster.create(stream, SHARDS)
        self.cluster.wait_in_sync(stream)
        name = self.victim(stream)
        with feed(self.cluster, stream) as load:
            self.cluster.run("weir", "get", stream, "--follow", "--count", "300")  # three seconds of syncs
            expect(self.broker(name)["unfit_to_lead"] == "", "a broker with a quick disk is called slow")
            open(os.path.join(self.work, name, "slow"), "w", encoding="ascii").close()
            said = self.others_lead(stream, name, "slow disk")
            os.unlink(os.path.join(self.work, name, "slow"))
        self.cluster.wait_in_sync(stream)
        self.records(stream, load.count)
        self.cluster.local("term", name)
        self.cluster.local("start", name)
        wait_until(lambda: self.broker(name)["session"] and self.broker(name)["unfit_to_lead"] == "", 30, f"{name} is slow still")
        return said

    def signatures_are_good(self, name):
        """A Kinesis client need not know that this broker's clock is wrong: it is served, and told the right time."""
        env, before = self.cluster.env, time.time()
        endpoint = env["WEIR_KINESIS_ENDPOINTS"].split(",")[int(name.split("-")[1]) - 1]
        said = self.cluster.run("curl", "-sSi", "--http1.1", "--max-time", "20", "--cacert", env["AWS_CA_BUNDLE"], "--aws-sigv4",
                                f"aws:amz:{env['AWS_REGION']}:kinesis", "--user", f"{env['AWS_ACCESS_KEY_ID']}:{env['AWS_SECRET_ACCESS_KEY']}",
                                "-H", "X-Amz-Target: Kinesis_20131202.ListStreams", "-H", "Content-Type: application/x-amz-json-1.1",
                                "-d", "{}", endpoint + "/").stdout
        expect(said.startswith("HTTP/1.1 200 "), f"{name} refuses what was signed a moment ago: {said}")
        date = email.utils.parsedate_to_datetime(re.search(r"(?im)^date: (.*)$", said)[1].strip()).timestamp()
        expect(before - 5 < date < time.time() + 5, f"{name} tells clients a time that is {date - time.time():.0f} s off")

    def clock(self, text, off_ms):
        stream = "clock" + text.replace("+", "-ahead-").replace("-", "-behind-", 1 if text[0] == "-" else 0)
        self.cluster.create(stream, SHARDS)
        self.cluster.wait_in_sync(stream)
        name = self.victim(stream)
        with feed(self.cluster, stream) as load:
            self.cluster.run("weir", "get", stream, "--follow", "--count", "100")
            set_clock(self.work, name, text)
            said = self.others_lead(stream, name, "clock off")
            offset = self.broker(name)["clock_offset_ms"]
            expect(abs(offset - off_ms) < 5000, f"its clock is said to be off by {offset} ms")
            self.signatures_are_good(name)
            set_clock(self.work, name, "+0")
        worst, over = 0, time.time()
        for row in self.records(stream, load.count):
            late = row["arrival_ms"] / 1000 - float(row["data"].split()[2])
            expect(-1 < late and row["arrival_ms"] / 1000 < over + 1, f"a record was stamped {late:.1f} s after it was sent: {row}")
            worst = max(worst, -late)
        self.cluster.local("term", name)
        self.cluster.local("start", name)
        self.cluster.wait_in_sync(stream)
        return f"{said}; no record is stamped more than {worst:.2f} s early"

    def clock_ahead(self):
        return self.clock("+1h", 3600000)

    def clock_behind(self):
        return self.clock("-1h", -3600000)


def main():
    arguments = arguments_of(__doc__, "--only")
    if not os.path.exists(FAKETIME):
        return fail_all("setup", not_installed("faketime", "--tests"))
    work = tempfile.mkdtemp(prefix="weir-bad-days-")
    try:
        programs = os.path.join(work, "bin")
        wrap_programs(programs, os.path.abspath(arguments.bin), work)
        with Cluster(programs) as cluster:
            days = BadDays(cluster, work)
            tests = [("a disk that has become slow", days.slow_disk), ("a clock that is an hour ahead", days.clock_ahead),
                     ("a clock that is an hour behind", days.clock_behind)]
            if arguments.only:
                tests = [(name, test) for name, test in tests if arguments.only in test.__name__]
            result = run_all(tests + [("no process reports a fault of ours", cluster.no_reports)])
            if result:
                cluster.show_logs()
        return result
    finally:
        shutil.rmtree(work, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main())
