"""An update says so when it rebuilds state without earlier rows, because they fail in the new SQL."""
import pytest

from harness import wait_for
from harness.sql import checkpointed, describe, lines, replace, rows_of, stamp

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

EACH_ERROR = "CREATE STREAM w WITH ('stream' = 'w') AS SELECT ERROR_NAME, 1 AS n FROM error_stream;"
BESIDE = "CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, %s AS n FROM f GROUP BY k, TUMBLE(%s, INTERVAL '1' HOUR);"
SQL = """CREATE TABLE f (k INT, v INT, w INT, pt AS PROCTIME(), ts TIMESTAMP(3)%s);
    CREATE STREAM s WITH ('stream' = 's') AS SELECT k, SUM(v) AS n FROM f GROUP BY k%s;"""
EVENT_TIME = SQL % (", WATERMARK FOR ts AS ts", ", TUMBLE(ts, INTERVAL '1' MINUTE)")
QUERIES = {"kept": SQL % ("", ", HOP(pt, INTERVAL '1' HOUR, INTERVAL '2' HOUR)") + BESIDE % ("COUNT(*)", "pt"),
           "event": EVENT_TIME, "errors": EVENT_TIME + EACH_ERROR, "running": SQL % ("", ""),
           "arrival": SQL % ("", ", HOP(pt, INTERVAL '5' SECOND, INTERVAL '55' SECOND)")}
ROWS = [{"k": 1, "v": v, "w": w, "ts": stamp(ts)} for v, w, ts in [(0, 1, 1), (1, "bad", 2), (0, "bad", 3), (1, 1, 4)]]


def update_after(c, rows, before, after, tasks="1"):
    """Returns once the new version has counted a record, which fails in it too."""
    for name in "fpsw":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", tasks, stdin=before)
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) == sum(map(int, tasks.split("+"))))
    c.run("weir", "put", "f", stdin=lines(rows))
    wait_for("a checkpoint", 60, lambda: checkpointed(c) == len(rows))
    replace(c, after)
    c.run("weir", "put", "f", stdin=lines([{"k": 1, "v": 0, "w": "bad", "ts": stamp(5)}]))
    wait_for("the new version", 90, lambda: checkpointed(c) == len(rows) + 1)


def wait_for_report(c, text):
    wait_for("the report", 90, lambda: text in (status := describe(c))["trouble"] and status["state"] == "RUNNING")


@pytest.mark.parametrize(("query", "tasks"), [*((query, "1") for query in QUERIES), ("event", "1+1"), ("event", "1+2"), ("kept", "1+2")])
@pytest.mark.parametrize(("total", "cause"), [("SUM(1 / v)", "DIVIDE_BY_ZERO in line 2"), ("SUM(w)", "an input")], ids=["row", "record"])
def test_rows_that_fail_in_a_rebuild_are_reported(own_cluster, query, tasks, total, cause):
    update_after(own_cluster, ROWS, QUERIES[query], QUERIES[query].replace("SUM(v)", total), tasks)
    wait_for_report(own_cluster, cause if tasks == "1" else "rebuilt state without")
    assert "without 2 earlier rows" in own_cluster.log("analyst-1") and cause in own_cluster.log("analyst-1")
    wait_for("the warning", 60, lambda: "rebuilt state without" in own_cluster.run("weirctl", "health", check=False).stdout)


def test_the_report_survives_a_crash_and_ends_with_a_correction(own_cluster):
    c = own_cluster
    update_after(c, ROWS, EVENT_TIME, EVENT_TIME.replace("SUM(v)", "SUM(w)"))
    for command in ("kill", "start"):
        c.local(command, "analyst-1")
    wait_for_report(c, "log has the cause")
    replace(c, EVENT_TIME.replace("SUM(v)", "COUNT(*)"))
    c.run("weir", "put", "f", stdin=lines([{"k": 1, "ts": stamp(900)}]))
    wait_for("the window", 90, lambda: rows_of(c, "s") and checkpointed(c) == len(ROWS) + 2)
    assert rows_of(c, "s") == [(1, len(ROWS) + 1)] and not describe(c)["trouble"]


@pytest.mark.parametrize("tasks", ["1", "1+2"])
def test_errors_that_do_not_concern_the_rebuild_are_not_reported(own_cluster, tasks):
    sql = EVENT_TIME + BESIDE % ("SUM(1 / v)", "ts")
    rows = [*ROWS, {"k": "bad"}, {"k": 1, "v": 1, "ts": stamp(-100)}]
    update_after(own_cluster, rows, sql, sql.replace("SUM(v)", "MAX(v)"), tasks)
    assert "rebuilt state without" not in own_cluster.log("analyst-1")
