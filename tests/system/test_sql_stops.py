"""Applications are stopped at different stages of a change of their tasks. Their open window must outlive its records."""
import json
import re
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial

import pytest

from harness import wait_for
from harness.feeder import Feeder
from harness.sql import END, describe, expire_input, feed, lines, output, restart_later, row, rows_of, start, sums_of, update, wait_for_migration

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

EVENTS = "CREATE TABLE e (k INT, v INT, w INT, items ARRAY<ROW<a INT, b INT>>, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
OTHER_KEYS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, w, TUMBLE(ts, INTERVAL '1' MINUTE)"


def minutes(count, where="TRUE", more=""):
    return f"SELECT k, COUNT(*) AS n{more} FROM e WHERE {where} GROUP BY k, TUMBLE(ts, INTERVAL '{count}' MINUTE)"


def beside(name):
    return f"CREATE STREAM {name} WITH ('stream' = '{name}') AS {minutes(1)};"


WINDOWS = f"{EVENTS} CREATE STREAM o WITH ('stream' = 'o') AS {minutes(1)};"


def drain_by_key(cluster):
    """Returns the new text, whose two compute tasks have open drained windows."""
    sql = WINDOWS.replace(minutes(1), f"{minutes(1, 'k < 70')} UNION ALL {minutes(3, 'k >= 70')}") + beside("p")
    start(cluster, sql, "1+2")
    sql = sql.replace("'3'", "'2'")
    assert "drains" in update(cluster, sql)
    wait_for("the drained rows", 60, lambda: sums_of(cluster, "o").keys() >= set(range(70, 80)))
    assert len(describe(cluster)["tasks"]) == 3
    return sql


NAMES = [f"a{i}" for i in range(10)]


def run(cluster, command, name, *words, query=MINUTES):
    cluster.run("weirctl", "sql", command, name, *words, stdin=WATERMARKED + output(name, query % "v"))


def states(cluster):
    return [cluster.json("weirctl", "sql", "describe", name) for name in NAMES]


def sums(cluster, name):
    return [total for key, total in rows_of(cluster, name) if key == 1]


def stop_after(cluster, change, step_s, tasks, records=1):
    cluster.create("f", 1)
    for name in NAMES:
        cluster.create(name, 1)
        run(cluster, "create", name, "-", "--from", "trim-horizon", "--tasks", tasks)
    wait_for("the tasks", 60, lambda: all(len(s["tasks"]) == sum(map(int, tasks.split("+"))) for s in states(cluster)))
    cluster.run("weir", "put", "f", stdin=lines([row(1)]) * records)
    wait_for("the records", 60, lambda: all(s["counts"]["read"] == records for s in states(cluster)))

    def change_and_stop(name):
        change(name)
        time.sleep(step_s * NAMES.index(name))
        run(cluster, "stop", name)

    with Feeder(cluster, "f", 50, lambda _: json.dumps(row(1, k=2))), ThreadPoolExecutor(len(NAMES)) as pool:
        list(pool.map(change_and_stop, NAMES))
    wait_for("the end of all reports", 60, lambda: not any(s["trouble"] or s["behind_s"] for s in states(cluster)))


def expect_windows(cluster, monkeypatch, records=1, on_started=lambda name: None):
    expire_input(cluster, monkeypatch)
    for name in NAMES:
        run(cluster, "start", name)
    cluster.run("weir", "put", "f", stdin=lines([row(2), *END]))
    for name in NAMES:
        on_started(name)
    assert [wait_for("the window", 60, partial(sums, cluster, name)) for name in NAMES] == [[records + 1]] * len(NAMES)
    assert not any("may lack" in s["trouble"] for s in states(cluster))


@pytest.mark.cluster(controllers=1, analysts=2)
@pytest.mark.parametrize(("before", "after", "step_s"), [("1", "1+1", 0.3), ("1", "1+2", 0.3), ("1+2", "1+1", 0.3), ("1+2", "1", 0.6)])
def test_scaling(own_cluster, monkeypatch, before, after, step_s):
    stop_after(own_cluster, lambda name: run(own_cluster, "scale", name, after), step_s, before)
    expect_windows(own_cluster, monkeypatch)


def test_an_update_of_the_keys(own_cluster, monkeypatch):
    def update(name):
        def has_migrated():
            since = own_cluster.log("analyst-1").partition(f" {name}: the update keeps")[2]
            return len(re.findall(rf" {name}\b.*: resuming", since)) > 1
        run(own_cluster, "update", name, "-", query=OTHER_KEYS)
        wait_for("the migration", 60, has_migrated)

    stop_after(own_cluster, update, 0.3, "1+2")
    expect_windows(own_cluster, monkeypatch)


def test_an_update_that_has_yet_to_migrate(own_cluster, monkeypatch):
    """If the stop interrupts the migration, the update waits, and the old SQL still has the window."""
    def await_window(name):
        wait_for("the window or the wait", 60, lambda: sums(own_cluster, name) or
                 "could lose state" in own_cluster.json("weirctl", "sql", "describe", name)["trouble"])
        if not sums(own_cluster, name):
            run(own_cluster, "update", name, "-", "--accept-loss")

    stop_after(own_cluster, lambda name: run(own_cluster, "update", name, "-", query=OTHER_KEYS), 0.05, "1+2", records=250_000)
    expect_windows(own_cluster, monkeypatch, records=250_000, on_started=await_window)


def test_a_task_that_replays_a_drain(own_cluster, monkeypatch):
    c, records = own_cluster, 400_000
    sql = drain_by_key(c)
    wait_for_migration(c, 0, 2)
    feed(c, [90] * records)
    wait_for("the records", 60, lambda: describe(c)["counts"]["read"] == 90 + records)
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql.replace("BY k,", "BY k + 0,").replace("SELECT k,", "SELECT MIN(k) AS id,"))
    wait_for("the replay", 60, lambda: "replaying a drain" in c.log("analyst-1"))
    c.run("weirctl", "sql", "stop", "a")
    wait_for("the end of its reports", 60, lambda: not any(describe(c)[key] for key in ("trouble", "behind_s")))
    c.run("weirctl", "stream", "retention", "e", "1h")
    restart_later(c, monkeypatch, "+90m")
    wait_for("the expiry", 30, lambda: not c.run("weir", "get", "e").stdout)
    c.run("weirctl", "sql", "start", "a")
    feed(c, [9000])

    def total(name):
        return sum(n for key, n in rows_of(c, name) if key == 90)

    wait_for("the window or the wait", 60, lambda: total("p") or "could lose state" in describe(c)["trouble"])
    if not total("p"):  # the stop has come before the update took effect
        c.run("weirctl", "sql", "update", "a", "-", "--accept-loss", stdin=sql)
    assert [wait_for("the window", 30, partial(total, name)) for name in "op"] == [records, records]
