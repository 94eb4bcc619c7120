"""The snapshots of earlier releases' SQL workers load, also across updates."""
import json
import pathlib

import pytest
from old_programs import programs_of
from test_sql_closed import SESSION, TABLES
from test_sql_update import KEYS, TOTAL, WINDOW, Apps, Readers, wait_until_corrected

from harness import Cluster, wait_for
from harness.sql import Application, expire_input, lines, output, restart_later, rows_of, stamp


def upgrade(c, bin_dir):
    c.upgrade(bin_dir)
    wait_until_corrected(c, "a")
    wait_for("the snapshot of 1.0", 60, lambda: "restoring a snapshot" in c.log("analyst-1"))


@pytest.mark.parametrize("columns", ["k, v", "v, k", "CAST(v AS BIGINT) AS v, k", "CAST(k AS DOUBLE) AS d, v"])
def test_a_sort_of_1_0_keeps_its_rows(bin_dir, columns):
    """That release has read the first term from the selected columns."""
    sql = f"CREATE TABLE e (k INT, v INT); CREATE STREAM o WITH ('stream' = 'o') AS SELECT {columns} FROM e ORDER BY MONOTONIC(e.k), e.v;"
    with Cluster(programs_of("2ec14c71"), controllers=1, analysts=1) as c:
        def feed(*values):
            c.run("weir", "put", "e", stdin=lines({"k": v // 10, "v": v} for v in values))

        for name in "eo":
            c.create(name, 1)
        c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql)
        feed(11, 12, 21, 22)
        wait_for("the first rows", 60, lambda: rows_of(c, "o"))
        upgrade(c, bin_dir)
        feed(23, 31)
        wait_for("the held rows", 60, lambda: 23 in map(max, rows_of(c, "o")))
        assert list(map(max, rows_of(c, "o"))) == [11, 12, 21, 22, 23]
        assert "snapshot is lost" not in c.log("analyst-1")


def test_an_open_session_of_1_0_loses_no_rows(bin_dir):
    """The new filter splits it."""
    sql = f"{TABLES}CREATE STREAM o WITH ('stream' = 'o') AS {SESSION}"
    with Cluster(programs_of("2ec14c71"), controllers=1, analysts=1) as c:
        def feed(*events):
            c.run("weir", "put", "e", stdin=lines({"k": k, "v": 1, "w": int(at != 120), "ts": stamp(at)} for k, at in events))

        for name in "efto":
            c.create(name, 1)
        c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql)
        feed((1, 0), (1, 100), (1, 101), (2, 115), (1, 120), (1, 140), (1, 141), (1, 142), (3, 155))
        wait_for("the closed sessions", 60, lambda: len(rows_of(c, "o")) == 2)
        upgrade(c, bin_dir)
        c.run("weirctl", "sql", "update", "a", "-", stdin=sql.replace("v > 0", "w > 0"))
        wait_for("the migration", 60, lambda: "the update keeps" in c.log("analyst-1"))
        feed((4, 900))
        wait_for("the open sessions", 60, lambda: (3, 1) in rows_of(c, "o"))
        assert rows_of(c, "o") == [(1, 1), (2, 1), (1, 2), (1, 3), (3, 1)]


def test_totals_of_1_1_survive_several_edits_and_a_crash(bin_dir, monkeypatch):
    keys = range(3000)

    def sql(added="", where=""):
        return ("CREATE TABLE f (k INT, v INT); CREATE TABLE names (k INT PRIMARY KEY, name STRING);" +
                output("s", f"SELECT k, {added} COUNT(*) AS n, COUNT(DISTINCT v) AS kinds FROM f {where} GROUP BY k") +
                output("p", f"""SELECT name, {added} COUNT(*) AS n
                                FROM f JOIN names FOR SYSTEM_TIME AS OF PROCTIME() ON f.k = names.k {where} GROUP BY name"""))

    def batch(*values):
        return [{"k": k, "v": v} for v in values for k in keys]

    def last(name):
        return {key: tuple(values) for key, *values in rows_of(c, name)}

    with Cluster(programs_of("4891400d"), controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        c.create("names", 1)
        app = Application(c, sql(), {"k": -1})
        c.run("weir", "put", "names", stdin=lines([{"k": 7, "name": "seven"}]))
        app.records += 1
        app.put(*batch(1, 2))
        expire_input(c, monkeypatch)
        app.put(*batch(3))
        c.bin = str(pathlib.Path(bin_dir).resolve())
        c.load_env()
        wider = sql("SUM(v) AS total,")
        restart_later(c, monkeypatch, "+95m")
        wait_for("the upgrade is finished", 60, lambda: c.run("weirctl", "upgrade", "finish", check=False).returncode == 0)
        wait_until_corrected(c, "a")
        wait_for("the new worker", 60, lambda: "lost" not in c.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=wider).stdout)
        app.update(wider, *batch(4))
        app.update_after_crash(sql("SUM(v) AS total,", "WHERE v <> 5"), *batch(5, 1))
        assert last("s") == dict.fromkeys(keys, (3 + 4 + 1, 5, 4)) | {-1: (None, 1, 0)}
        assert last("p") == {"seven": (3 + 4 + 1, 5)}
        app.update(sql("", "WHERE v <> 5"), *batch(6))
        assert last("s")[7] == (6, 5) and last("p") == {"seven": (6,)}


def test_applications_of_bc0af23f_get_the_new_rules_with_their_state(bin_dir, tmp_path, monkeypatch):
    old, new = programs_of("bc0af23f"), str(pathlib.Path(bin_dir).resolve())
    queries = {"total": TOTAL, "window": WINDOW}
    with Cluster(old, controllers=1, deliveries=0, analysts=1, archivists=0) as cluster:
        apps = Apps(cluster, tmp_path)
        for name, query in queries.items():
            apps.create(name, query)
        apps.put(100, 0)
        apps.put(20, 1)
        for name in queries:
            apps.wait_until_read(name, 2 * len(KEYS))
        apps.let_the_input_expire(monkeypatch)
        cluster.upgrade(new)
        for name in queries:
            wait_until_corrected(cluster, name)

        apps.put(3, 2)
        apps.put(0, 30, "z")
        apps.expect("total", 100, 120, 123)
        apps.expect("window", 123)


def test_the_tables_of_1_0_are_merged(bin_dir, tmp_path, monkeypatch):
    old = programs_of("2ec14c71")
    with Cluster(old, controllers=1, deliveries=0, analysts=1, archivists=0) as cluster:
        app = Readers(cluster, tmp_path)
        app.fill()
        app.store("create", "--from", "trim-horizon", timed=f"SELECT a.k, v AS s {app.BY_TIME}", total="SELECT SUM(w) AS s FROM e",
                  sums=f"SELECT a.k, SUM(v) AS s {app.JOIN} GROUP BY a.k")
        app.ask(timed=[1], sums=[1])
        cluster.bin = str(pathlib.Path(bin_dir).resolve())
        cluster.load_env()
        app.apps.let_the_input_expire(monkeypatch)
        app.ask(timed=[1, 1], sums=[1, 2])

        wait_for("the upgrade is finished", 60, lambda: cluster.run("weirctl", "upgrade", "finish", check=False).returncode == 0)
        wait_until_corrected(cluster, "app")
        fates = json.loads(app.store("update", "--json", added=f"SELECT a.k, v + w AS s {app.JOIN}").stdout)
        assert (fates["rebuilt"], fates["lost"], [state["operator"] for state in fates["kept"]].count("table")) == ([], [], 2)
        app.ask(timed=[1, 1, 1], sums=[1, 2, 3], added=[21])

        app.put("e", "a", w=21)
        app.wait_for_last("total", {"s": 121})
