"""Drives the SQL application "a" on the worker analyst-1. It contains no query: each test file shows its own.

`Application` reads the stream f, with the records of `row`. `start` reads the stream e, with the records of `feed`.
"""
import datetime
import json
import re
import subprocess
from collections import Counter

import botocore.auth

from .base import FAKETIME, wait_for


def stamp(seconds):
    return str(datetime.datetime(2020, 1, 1) + datetime.timedelta(seconds=seconds))


def lines(records):
    return "".join(json.dumps(record) + "\n" for record in records)


def rows_of(cluster, name):
    return [tuple(json.loads(line).values()) for line in cluster.run("weir", "get", name).stdout.splitlines()]


def sums_of(cluster, name):
    return Counter(k for k, n in rows_of(cluster, name) for _ in range(n))


def health(cluster):
    return subprocess.run([f"{cluster.bin}/weirctl", "health"], env=cluster.env, capture_output=True, text=True, check=False).stdout


def describe(cluster):
    return cluster.json("weirctl", "sql", "describe", "a")


def lose_snapshots(cluster):
    """Leaves the worker stopped."""
    cluster.local("term", "analyst-1")
    delete_snapshots(cluster)


def delete_snapshots(cluster):
    for name in re.findall(r"_weir_sql_state_\w+", cluster.run("weirctl", "stream", "list", "--all").stdout):
        cluster.run("weirctl", "stream", "delete", name)


def checkpointed(cluster):
    counts = describe(cluster)["counts"]
    return counts["read"] - counts["pending"]


def replace(c, sql, *options):
    runs = c.log("analyst-1").count("resuming")
    c.run("weirctl", "sql", "update", "a", "-", *options, stdin=sql)
    wait_for("the end of the old version", 60, lambda: c.log("analyst-1").count("resuming") > runs)


def output(name, query):
    return f"CREATE STREAM {name} WITH ('stream' = '{name}') AS {query};"


def row(seconds, **values):
    return {"k": 1, "v": 1, "w": 1, "x": seconds // 60, "ts": stamp(seconds), **values}


def bad(seconds):
    return row(seconds, k=2, w="bad")


END = [row(500, k=9), row(900, k=9)]


class Application:
    def __init__(self, cluster, sql, *rows, tasks="1"):
        self.cluster, self.records = cluster, 0
        for name in "fpsu":
            cluster.create(name, 1)
        cluster.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql)
        self.put(*rows)

    def put(self, *rows):
        self.cluster.run("weir", "put", "f", stdin=lines(rows))
        self.records += len(rows)
        wait_for("a checkpoint", 90, lambda: checkpointed(self.cluster) == self.records)

    def update(self, sql, *rows):
        replace(self.cluster, sql)
        self.put(*rows)

    def update_after_crash(self, sql, *rows):
        self.cluster.local("kill", "analyst-1")
        self.cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql)
        self.cluster.local("start", "analyst-1")
        wait_for("the migration", 90, lambda: "the update keeps" in self.cluster.log("analyst-1"))
        self.put(*rows)

    def sums(self, name="s"):
        return [total for key, total in rows_of(self.cluster, name) if key == 1]

    def trouble(self):
        return describe(self.cluster)["trouble"]


def drains(app):
    return app.cluster.log("analyst-1").count("may not hold the same rows")


def expect_wait(app, sql, cause, *options):
    app.cluster.run("weirctl", "sql", "update", "a", "-", *options, stdin=sql)
    wait_for("the wait", 30, lambda: "it waits" in app.trouble() and cause in app.trouble())


def consent(app, sql):
    app.cluster.run("weirctl", "sql", "update", "a", "-", "--accept-repeats", stdin=sql)


def restart_later(c, monkeypatch, offset):
    c.local("term", "analyst-1")
    start_later(c, monkeypatch, offset)


def start_later(c, monkeypatch, offset):
    c.local("down")
    for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": offset, "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}.items():
        monkeypatch.setenv(key, value)
    c.local("up", "--bin", c.bin)
    c.load_env()


def expire_input(c, monkeypatch):
    c.run("weirctl", "stream", "retention", "f", "1h")
    restart_later(c, monkeypatch, "+90m")
    wait_for("the expiry", 30, lambda: not c.run("weir", "get", "f").stdout)


def lose_snapshot(app):
    lose_snapshots(app.cluster)
    app.cluster.local("start", "analyst-1")


def await_wait(app):
    wait_for("the wait", 30, lambda: "it waits" in app.trouble())


def control(app, command, *words, sql=None):
    app.cluster.run("weirctl", "sql", command, "a", *words, stdin=sql)


def has_tasks(app, tasks):
    return len(describe(app.cluster)["tasks"]) == sum(map(int, tasks.split("+")))


def stopped(cluster, sql, tasks="1"):
    app = Application(cluster, sql, row(1), tasks=tasks)
    wait_for("the tasks", 60, lambda: has_tasks(app, tasks))
    app.put(row(10, k=2))
    control(app, "stop")
    return app


def start_late(app, monkeypatch):
    expire_input(app.cluster, monkeypatch)
    control(app, "start")


def await_loss(app):
    wait_for("the wait", 30, lambda: "could lose state" in app.trouble())


def shift_signatures(monkeypatch, minutes):
    later = botocore.auth.get_current_datetime() + datetime.timedelta(minutes=minutes)
    monkeypatch.setattr(botocore.auth, "get_current_datetime", lambda: later)


def feed(cluster, seconds):
    cluster.run("weir", "put", "e", stdin=lines({"k": i, "ts": stamp(i)} for i in seconds))


def start(cluster, sql, tasks="1"):
    for name in "eopq":
        cluster.create(name, 1)
    cluster.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql)
    wait_for("its tasks", 60, lambda: len(describe(cluster)["tasks"]) == sum(map(int, tasks.split("+"))))
    feed(cluster, range(90))
    wait_for("a closed window", 60, lambda: len(rows_of(cluster, "o")) == 60)


def finish(cluster, count):
    """Returns the keys that were repeated."""
    wait_for("the migration", 90, lambda: "the update keeps" in cluster.log("analyst-1"))
    feed(cluster, [count, 9000])
    wait_for("the last rows", 60, lambda: sums_of(cluster, "o").keys() >= set(range(count + 1)))
    return sums_of(cluster, "o") - Counter(range(count + 1))


def wait_for_hold(cluster, cause):
    wait_for("the wait", 90, lambda: "--accept-repeats" in describe(cluster)["trouble"])
    status = describe(cluster)
    assert status["state"] == "BLOCKED" and cause in status["trouble"]


def accept_repeats(cluster, sql):
    cluster.run("weirctl", "sql", "update", "a", "-", "--accept-repeats", stdin=sql)
    wait_for("the report", 90, lambda: "both versions" in describe(cluster)["trouble"])
    assert describe(cluster)["state"] == "RUNNING"


def update(cluster, sql):
    """Returns its warnings, once the old version has stopped."""
    def starts():
        return cluster.log("analyst-1").count(": resuming")

    before = starts()
    warnings = cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql).stderr
    wait_for("the new version", 90, lambda: starts() > before and describe(cluster)["state"] == "RUNNING")
    return warnings


def wait_for_migration(cluster, offset, writers):
    """Each writer restores the old snapshot to drain and to migrate it, and then the new one."""
    wait_for("the new snapshots", 90, lambda: cluster.log("analyst-1")[offset:].partition("draining the old")[2].count("restoring a snapshot") >= 3 * writers)
