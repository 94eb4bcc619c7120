"""Samples what a cluster's processes hold, and decides whether it levels off.

A sample is {"minute": M, "PROCESS: MEASURE": VALUE, ...}. To judge a file of them: cd tests && python3 -m harness.levels FILE"""
import collections
import contextlib
import fnmatch
import json
import os
import pathlib
import re
import sqlite3
import statistics
import sys
import urllib.request
from typing import NamedTuple

from .base import patient

KIB, MIB = 1 << 10, 1 << 20
FILLED_MINUTES = 115  # in a run of this length, caches and retentions of an hour are full before the middle of the third quarter


class Allowance(NamedTuple):
    noise: int  # between two quarters of a run
    filling: int = 0  # for each minute, in runs shorter than FILLED_MINUTES


# For the four rounds a minute of test_soak.py. The first pattern that matches applies, so a new table must level off.
ALLOWANCES = {
    "*: rows of request_results": Allowance(50),
    "*: rows of events": Allowance(50),
    "*: rows of rights": Allowance(6),
    "*: rows of queues": Allowance(8),  # these four are kept for a time, so they follow the pace of the rounds
    "*: rows of topics": Allowance(5),
    "*: rows of subscriptions": Allowance(10),
    "*: rows of flow_counts": Allowance(8),
    "*: rows of archive_rows": Allowance(10),
    "*: rows of usage_[ar]*": Allowance(20, filling=100),  # until DB_USAGE_RESOURCES_MAX is reached
    "*: state bytes": Allowance(128 * KIB),
    "*: snapshot bytes": Allowance(256 * KIB),
    "*: log entries": Allowance(400),
    "*: log bytes": Allowance(512 * KIB),
    "*: metric series": Allowance(10, filling=10),
    "controller-*: disk bytes": Allowance(4 * MIB),  # SQLite's logs, and copies of the state
    "broker-*: disk bytes*": Allowance(2 * MIB, filling=3 * MIB),  # a ledger is trimmed in steps
    "broker-*: files": Allowance(30, filling=8),
    "archive: disk bytes": Allowance(3 * MIB, filling=MIB),  # between 10 and 20 copies of the state
    "archive: files": Allowance(40, filling=8),
    "archive: directories": Allowance(20),
    "*: memory*": Allowance(MIB, filling=MIB),
    "*: disk bytes": Allowance(64 * KIB),
    "*": Allowance(3),
}


# ---- the rule ----


def medians(samples, name):
    """Of each quarter of the samples."""
    values = [sample.get(name, 0) for sample in samples]
    return [statistics.median(values[len(values) * i // 4:len(values) * (i + 1) // 4]) for i in range(4)]


def measures(samples):
    return sorted(set().union(*samples) - {"minute"})


def grows(samples, name):
    """Whether it rises by more than its allowance from the second quarter to the third, and again to the fourth. So neither the
    warm-up, a peak nor a single step counts."""
    allowance = next(allowance for pattern, allowance in ALLOWANCES.items() if fnmatch.fnmatchcase(name, pattern))
    rate = allowance.filling if samples[-1]["minute"] < FILLED_MINUTES else 0
    levels, minutes = medians(samples, name), medians(samples, "minute")
    return all(levels[i] - levels[i - 1] > allowance.noise + rate * (minutes[i] - minutes[i - 1]) for i in (2, 3))


def growing(samples):
    return [name for name in measures(samples) if grows(samples, name)]


def report(samples):
    """The medians of the measures that have changed."""
    rows = {name: medians(samples, name) for name in ("minute", *measures(samples))}
    found = growing(samples)
    return "\n".join(f"{name:64}" + "".join(f"{level:14,.0f}" for level in levels) + ("  GROWS" if name in found else "")
                     for name, levels in rows.items() if len(set(levels)) > 1)


# ---- sampling ----


def of_process(pid):
    status = {name: int(value) for name, value in re.findall(r"^(\w+):\s+(\d+)", pathlib.Path(f"/proc/{pid}/status").read_text(), re.M)}
    return {"memory": (status["RssAnon"] + status.get("VmSwap", 0)) * KIB, "threads": status["Threads"], "descriptors": len(os.listdir(f"/proc/{pid}/fd"))}


def of_files(home):
    """Without the process's log, which is its standard output."""
    found = dict.fromkeys(("directories", "files", "disk bytes", "snapshot bytes"), 0)
    for folder, _, names in os.walk(home):
        found["directories"] += 1
        for name in set(names) - {"log"}:
            with contextlib.suppress(FileNotFoundError):
                size = os.stat(os.path.join(folder, name)).st_blocks * 512
                found["files"] += 1
                found["disk bytes"] += size
                found["snapshot bytes"] += size if name.startswith("snapshot-") else 0
    return found


def bytes_by_kind(data, streams):
    """Of a broker's files. A kind is a path without its numbers. Shards go by the names in `streams`, which is keyed by ID."""
    found = collections.Counter()
    for folder, _, names in os.walk(data):
        for path in (os.path.join(folder, name) for name in names):
            kind = re.sub(r"^group-\d+/", "", os.path.relpath(path, data))
            kind = re.sub(r"^shards/(\d+)-\d+", lambda shard: "shards/" + streams.get(int(shard[1]), "deleted"), kind)
            with contextlib.suppress(FileNotFoundError):
                found["disk bytes in " + re.sub(r"[0-9a-f]{8,}|\d+", "N", kind)] += os.stat(path).st_blocks * 512
    return dict(found)


def open_database(path):
    return contextlib.closing(sqlite3.connect(f"file:{path}?mode=ro", uri=True, timeout=patient(60)))


def read_database(path):
    """Its bytes, and the number of rows of each table."""
    with open_database(path) as db:
        tables = db.execute("SELECT name FROM sqlite_master WHERE type = 'table'").fetchall()
        size = db.execute("SELECT page_count * page_size FROM pragma_page_count, pragma_page_size").fetchall()[0][0]
        return size, {table: db.execute(f'SELECT count(*) FROM "{table}"').fetchall()[0][0] for table, in tables}


def of_state(data):
    (state_bytes, state), (log_bytes, raft) = read_database(data / "state.db"), read_database(data / "raft.db")
    return {"state bytes": state_bytes, "log bytes": log_bytes, "log entries": raft["log"], **{f"rows of {table}": rows for table, rows in state.items()}}


def of_metrics(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=patient(60)) as page:
        series = [line for line in page.read().splitlines() if not line.startswith(b"#")]
    history = sum(float(line.split()[-1]) for line in series if line.startswith(b"weir_history_bytes"))
    return {"metric series": len(series), "memory for past metrics": history}


def take_sample(cluster, store, minute):
    sample, urls = {"minute": round(minute, 3)}, dict(zip(cluster.names(), cluster.env["WEIR_METRICS"].split(",")))
    with open_database(pathlib.Path(cluster.dir, "controller-1", "data", "state.db")) as db:
        streams = dict(db.execute("SELECT id, name FROM streams").fetchall())
    for home in sorted(path.parent for path in pathlib.Path(cluster.dir).glob("*-*/pid")):
        found = of_process(cluster.pid(home.name)) | of_files(home)
        if home.name in urls:
            found |= of_metrics(urls[home.name])
        if home.name.startswith("controller-"):
            found |= of_state(home / "data")
        if home.name.startswith("broker-"):
            found |= bytes_by_kind(home / "data", streams)
        sample |= {f"{home.name}: {measure}": value for measure, value in found.items() if value}
    return sample | {f"archive: {measure}": value for measure, value in of_files(store).items()}


if __name__ == "__main__":
    stored = [json.loads(line) for line in pathlib.Path(sys.argv[1]).read_text().splitlines()]
    print(report(stored))
    sys.exit(1 if growing(stored) else 0)
