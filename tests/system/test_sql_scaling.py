"""Other compute tasks split the snapshots of the former ones, so they need none of the records that were read."""
import os
import signal

import pytest

from harness import wait_for
from harness.base import wait_until
from harness.sql import Application, control, delete_snapshots, describe, expire_input, has_tasks, health, lines, output, row, rows_of, start_late, stopped

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
MINUTES = WATERMARKED + output("s", "SELECT k, SUM(v) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)")
KEYS = range(12)


def each_key(seconds, value):
    return [row(seconds, k=k, v=value) for k in KEYS]


def scale(app, tasks):
    control(app, "scale", tasks)
    wait_for(f"{tasks} tasks", 60, lambda: has_tasks(app, tasks))


def expect_sums(app, *sums):
    """Closes all windows. Each key then has exactly these rows."""
    app.put(row(9000, k=99))
    rows = rows_of(app.cluster, "s")
    assert {k: [n for key, n in rows if key == k] for k in KEYS} == {k: list(sums) for k in KEYS}
    assert not app.trouble()


@pytest.mark.main
def test_a_window_outlives_its_records_and_its_task(own_cluster, monkeypatch):
    app = Application(own_cluster, MINUTES, *each_key(1, 1))
    expire_input(own_cluster, monkeypatch)
    scale(app, "1+3")
    app.put(*each_key(2, 10))
    expect_sums(app, 11)


@pytest.mark.parametrize(("query", "sums"), [
    ("SELECT k, SUM(DISTINCT v) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)", [1111]),
    ("SELECT k, SUM(v) AS n FROM f GROUP BY k, HOP(ts, INTERVAL '30' SECOND, INTERVAL '1' MINUTE)", [11, 1111, 1100]),
    ("SELECT k, SUM(v) OVER (PARTITION BY k ORDER BY ts RANGE INTERVAL '1' MINUTE PRECEDING) AS n FROM f", [1, 11, 111, 1111]),
    ("SELECT a.k, a.v + b.v AS n FROM f a JOIN f b ON a.k = b.k AND b.v = 1 AND b.ts BETWEEN a.ts - INTERVAL '1' MINUTE AND a.ts",
     [2, 11, 101, 1001])], ids=["tumbling", "hopping", "sliding", "join"])
def test_state_is_split_and_joined(own_cluster, monkeypatch, query, sums):
    app = Application(own_cluster, f"{WATERMARKED} CREATE TABLE s (k INT, n BIGINT) PARTITIONED BY (k); INSERT INTO s {query};", *each_key(1, 1))
    expire_input(own_cluster, monkeypatch)
    for tasks, seconds, value in ("1+3", 20, 10), ("1+2", 35, 100), ("1", 37, 1000):
        scale(app, tasks)
        app.put(*each_key(seconds, value))
    expect_sums(app, *sums)


@pytest.mark.parametrize(("before", "after"), [("1", "1+2"), ("1+2", "1+3"), ("1+2", "1")])
def test_a_stopped_application_is_scaled_when_it_starts(own_cluster, monkeypatch, before, after):
    app = stopped(own_cluster, MINUTES, before)
    control(app, "scale", after)
    start_late(app, monkeypatch)
    wait_for("the other tasks", 60, lambda: has_tasks(app, after))
    app.put(row(11, v=2), row(9000, k=99))
    assert (app.sums(), app.trouble()) == ([3], "")


def kill_within_the_split(app, tasks):
    """Leaves the worker dead."""
    control(app, "scale", tasks)
    wait_until(lambda: f"of {sum(map(int, tasks.split('+')))}: resuming" in app.cluster.log("analyst-1"), 60, "no new task runs", every=0.002)
    os.kill(app.cluster.pid("analyst-1"), signal.SIGSTOP)
    app.cluster.local("kill", "analyst-1")


@pytest.mark.parametrize("event", ["crash", "update", "lost snapshots"])
def test_a_split_is_interrupted(own_cluster, monkeypatch, event):
    app = Application(own_cluster, MINUTES, *each_key(1, 1))
    if event != "lost snapshots":
        expire_input(own_cluster, monkeypatch)
    kill_within_the_split(app, "1+3")
    if event == "update":
        control(app, "update", "-", sql=MINUTES.replace("SUM(v)", "-SUM(v)"))
    if event == "lost snapshots":
        delete_snapshots(own_cluster)
    own_cluster.local("start", "analyst-1")
    if event == "lost snapshots":
        wait_for("the finding", 60, lambda: "the last scaling has failed" in health(own_cluster))
    wait_for("the tasks", 60, lambda: has_tasks(app, "1+3") and describe(own_cluster)["state"] == "RUNNING" and not app.trouble())
    app.put(*each_key(2, 10))
    expect_sums(app, -11 if event == "update" else 11)


@pytest.mark.cluster(controllers=1, analysts=2)
def test_every_worker_reports_its_gaps(own_cluster, monkeypatch):
    c, names = own_cluster, "abcd"

    def states():
        return [c.json("weirctl", "sql", "describe", name) for name in names]

    c.create("f", 1)
    for name in names:
        c.create(name, 1)
        c.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", stdin=WATERMARKED + output(name, "SELECT k FROM f"))
    c.run("weir", "put", "f", stdin=lines([row(1)]))
    wait_for("the checkpoints", 60, lambda: all(s["counts"]["read"] - s["counts"]["pending"] == 1 for s in states()))
    for name in names:
        c.run("weirctl", "sql", "stop", name)
    wait_for("the end of all reports", 60, lambda: not any(s["records"] for s in states()))
    c.run("weir", "put", "f", stdin=lines([row(2)]))
    expire_input(c, monkeypatch)
    for name in names:
        c.run("weirctl", "sql", "start", name)
    wait_for("the gaps", 60, lambda: all(s["gaps"] == 1 and s["state"] == "RUNNING" for s in states()))
    assert len({s["tasks"][0]["worker"] for s in states()}) == 2
    wait_for("the findings", 60, lambda: all(f"SQL application {name} " in health(c) for name in names))
