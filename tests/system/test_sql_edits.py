"""Ordinary edits of applications that are older than the retention of their input.

Each kind of query gets a new WHERE, a further column and, if it has one, a longer window. Every row has a time t.
"""
import json
import re
import time

import pytest

from harness import wait_for
from harness.sql import Application, checkpointed, expire_input, lines, output, restart_later, rows_of, stamp

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

TABLE = "CREATE TABLE e (k STRING, v INT, w INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '1' SECOND);"
IDLE = TABLE.replace("SECOND", "SECOND IDLE INTERVAL '1' HOUR")
OUTPUT = "CREATE STREAM o WITH ('stream' = '{name}') AS "
COUNTS = """SELECT window_start, window_end, window_time, k, COUNT(*) AS n {total}
            FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '{length}' SECOND)) {where}
            GROUP BY window_start, window_end, window_time, k"""
KINDS = {
    "rows": TABLE + OUTPUT + "SELECT ts AS t, k {column} FROM e {where}",
    "total": TABLE + OUTPUT + "SELECT MAX(ts) AS t, k, COUNT(*) AS n {total} FROM e {where} GROUP BY k",
    "first": TABLE + OUTPUT + """SELECT ts AS t, k {column} FROM e {where}
                                 QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY PROCTIME()) = 1""",
    "latest": TABLE + OUTPUT + """SELECT ts AS t, k {column} FROM e {where}
                                  QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY PROCTIME() DESC) = 1""",
    "tumble": TABLE + OUTPUT + f"SELECT window_end AS t, * FROM ({COUNTS})",
    "idle": IDLE + OUTPUT + f"SELECT window_end AS t, * FROM ({COUNTS})",
    "hop": TABLE + OUTPUT + """SELECT window_end AS t, k, COUNT(*) AS n {total}
                               FROM TABLE(HOP(TABLE e, DESCRIPTOR(ts), INTERVAL '5' SECOND, INTERVAL '{length}' SECOND)) {where}
                               GROUP BY window_start, window_end, k""",
    "session": TABLE + OUTPUT + "SELECT MAX(ts) AS t, k, COUNT(*) AS n {total} FROM e {where} GROUP BY k, SESSION(ts, INTERVAL '{length}' SECOND)",
    "top": TABLE + OUTPUT + f"""SELECT window_end AS t, * FROM ({COUNTS})
                                QUALIFY ROW_NUMBER() OVER (PARTITION BY window_start, window_end ORDER BY n DESC, k) <= 3""",
    "chain": TABLE + OUTPUT + f"""SELECT MAX(window_end) AS t, k, SUM(n) AS n {{outer}} FROM ({COUNTS})
                                  GROUP BY k, TUMBLE(window_time, INTERVAL '1' MINUTE)""",
    "join": TABLE + OUTPUT + """SELECT b.ts AS t, a.ts AS earlier, a.k {column} FROM (SELECT k, v, w, ts FROM e {where}) a
                                JOIN (SELECT k, ts FROM e) b ON a.k = b.k AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '{length}' SECOND""",
}
BEFORE = {"where": "", "column": "", "total": "", "outer": "", "length": 10}
EDITS = {"where": {"where": "WHERE v <> 3"},
         "column": {"column": ", w", "total": ", SUM(w) AS s", "outer": ", SUM(s) AS s"},
         "length": {"length": 20}}

DAYS = 2 * 86400


def records(first, end):
    """In each minute, bursts of 36 seconds."""
    return [{"k": "ab"[s % 2], "v": s % 5, "w": 1, "ts": stamp(s)} for s in range(first, end) if s % 60 < 36]


EXPIRED, RETAINED = records(0, 60), records(DAYS, DAYS + 333)
LATER = records(DAYS + 333, DAYS + 420) + [{"k": "c", "v": 0, "w": 1, "ts": stamp(DAYS + 420)}]
CLOSING = [{"k": "z", "v": 0, "w": 1, "ts": stamp(DAYS + s)} for s in (600, 900)]


class Day:
    """An application for each edit, named like total-where. It has read EXPIRED a day ago, and RETAINED just now."""

    def __init__(self, cluster, monkeypatch, folder, kinds):
        self.cluster, self.folder, self.read = cluster, folder, 0
        self.texts = {f"{kind}-{edit}": [sql.format(name=f"{kind}-{edit}", **words) for words in (BEFORE, BEFORE | EDITS[edit])]
                      for kind, sql in kinds.items() for edit in EDITS if edit != "length" or "{length}" in sql}
        cluster.create("e", 1)
        for name, (before, _) in self.texts.items():
            cluster.run("weirctl", "stream", "create", name, "--shards", "1", "--retention", "7d")
            self.sql("create", name, "-", "--from", "trim-horizon", "--tasks", "1", stdin=before)
        self.put(EXPIRED, self.texts)
        restart_later(cluster, monkeypatch, "+26h")
        wait_for("the expiry", 60, lambda: not cluster.run("weir", "get", "e").stdout)
        *batches, last = (RETAINED[i:i + 24] for i in range(0, len(RETAINED), 24))
        for batch in batches:
            self.put(batch, list(self.texts)[-1:])
        self.put(last, self.texts)
        self.before = {name: self.rows(name) for name in self.texts}

    def sql(self, *words, **options):
        return self.cluster.run("weirctl", "sql", *words, **options)

    def put(self, batch, names):
        def has_read(name):
            counts = self.cluster.json("weirctl", "sql", "describe", name)["counts"]
            return counts["read"] - counts["pending"] >= self.read

        self.cluster.run("weir", "put", "e", stdin=lines(batch))
        self.read += len(batch)
        for name in names:
            wait_for(f"{name} has read {self.read} records", 120, lambda name=name: has_read(name))

    def rows(self, name):
        return [row for row in map(json.loads, self.cluster.run("weir", "get", name).stdout.splitlines()) if row["k"] != "z"]

    def edit(self, name):
        return self.sql("update", name, "-", stdin=self.texts[name][1], check=False)

    def finish(self):
        def runs(name):
            status = self.cluster.json("weirctl", "sql", "describe", name)
            assert "it waits because" not in status["trouble"], name
            return status["state"] == "RUNNING"

        for name in self.texts:
            wait_for(f"{name} runs", 120, lambda name=name: runs(name))
        self.put(LATER + CLOSING, self.texts)

    def added(self, name):
        return self.rows(name)[len(self.before[name]):]

    def expect_whole(self, name):
        """After its last old row, it has those of an application that has always had the new SQL."""
        (self.folder / "a.sql").write_text(self.texts[name][1])
        (self.folder / "e.jsonl").write_text(lines({"at": record["ts"], "data": record} for record in RETAINED + LATER))
        replayed = self.cluster.run("weir", "sql", "replay", str(self.folder / "a.sql"), str(self.folder / "e.jsonl")).stdout
        last = max(row["t"] for row in self.before[name])
        wanted = [line["row"] for line in map(json.loads, replayed.splitlines()) if line["stream"] == "o" and line["row"]["t"] > last]
        assert len(wanted) > 1 and self.added(name) == wanted, name

    def expect_totals(self, kind):
        def last(name):
            return {row["k"]: (row["n"], row.get("s")) for row in self.rows(name)}

        def count(k, batch):
            return sum(record["k"] == k for record in batch)

        passing = [record for record in LATER if record["v"] != 3]
        assert last(f"{kind}-where") == {k: (count(k, EXPIRED + RETAINED + passing), None) for k in "abc"}
        assert last(f"{kind}-column") == {k: (count(k, EXPIRED + RETAINED + LATER), count(k, RETAINED + LATER)) for k in "abc"}


def test_29_edits(own_cluster, monkeypatch, tmp_path):
    day = Day(own_cluster, monkeypatch, tmp_path, KINDS)
    results = {name: day.edit(name) for name in day.texts}
    assert len(results) == 29
    # The stored row of a key may lack the new column, or fail the new filter.
    assert {name for name, result in results.items() if result.returncode} == {"latest-where", "latest-column"}

    def warned(words):
        return {name for name, result in results.items() if words in result.stderr}

    drained = warned("drains this output")
    assert drained == {"top-length", "chain-length"}
    assert warned("count again") == {"tumble-length", "idle-length", "hop-length"}
    assert warned("only to later records") == {"total-where", "first-where"}
    assert warned("count only the retained") == {"total-column"}
    day.finish()

    for name in day.texts:
        if name in drained:
            assert sum(row["n"] for row in day.rows(name)) == len(EXPIRED + RETAINED + LATER), name
        elif name.startswith("first"):
            assert [row["k"] for row in day.rows(name)] == ["a", "b", "c"], name
        elif not name.startswith(("total", "latest")):
            day.expect_whole(name)
    day.expect_totals("total")
    created_ms = own_cluster.json("weirctl", "stream", "describe", "e")["created_ms"]
    [added] = own_cluster.json("weirctl", "sql", "describe", "total-column")["partial_totals"]
    assert added["version"] == 2 and added["since_ms"] > created_ms + 2 * 3600_000
    assert re.search(r"version 2 has added count the records since 20\d\d", day.sql("describe", "total-column").stdout)
    assert "partial_totals" not in own_cluster.json("weirctl", "sql", "describe", "total-where")


def test_a_total_drops_an_aggregate_without_consent(own_cluster, monkeypatch):
    text = "CREATE TABLE f (k INT, v INT);" + output("s", "SELECT k, {} FROM f GROUP BY k")
    app = Application(own_cluster, text.format("MAX(v) AS most, SUM(v) AS total"), {"k": 1, "v": 5})
    expire_input(own_cluster, monkeypatch)
    assert "--accept-loss" in try_update(own_cluster, text.format("MIN(v) AS most, SUM(v) AS total")).stderr
    app.update(text.format("SUM(v) AS total"), {"k": 1, "v": 2})
    assert rows_of(own_cluster, "s")[-1] == (1, 7)


def test_edits_of_stopped_applications_with_further_state(own_cluster, monkeypatch, tmp_path):
    own_cluster.run("weirctl", "stream", "create", "names", "--shards", "1", "--retention", "7d")
    own_cluster.create("others", 1)
    own_cluster.run("weir", "put", "names", stdin=lines({"k": k, "name": k.upper()} for k in "abcz"))
    day = Day(own_cluster, monkeypatch, tmp_path, {
        "total": KINDS["total"],
        "session": KINDS["session"],
        "beside": KINDS["tumble"] + "; CREATE STREAM p WITH ('stream' = 'others') AS SELECT k, COUNT(*) FROM e GROUP BY k",
        "named": TABLE + "CREATE TABLE names (k STRING PRIMARY KEY, name STRING);" + OUTPUT + """
            SELECT MAX(ts) AS t, e.k, MAX(name) AS name, COUNT(*) AS n {total}
            FROM e LEFT JOIN names FOR SYSTEM_TIME AS OF PROCTIME() ON e.k = names.k {where} GROUP BY e.k, TUMBLE(ts, INTERVAL '1' MINUTE)""",
        "range": TABLE + OUTPUT + """SELECT ts AS t, k, COUNT(*) OVER (PARTITION BY k ORDER BY ts RANGE INTERVAL '{length}' SECOND PRECEDING) AS n {column}
                                     FROM e {where}"""})
    for name in day.texts:
        day.sql("stop", name)
    restart_later(own_cluster, monkeypatch, "+1590m")  # half an hour later
    for name in day.texts:
        result = day.edit(name)
        assert result.returncode == 0, (name, result.stderr)
        day.sql("start", name)
    day.finish()
    day.expect_totals("total")
    for name in day.texts:
        if name.startswith(("session", "beside", "range")):
            day.expect_whole(name)
    assert [(row["name"], row["n"]) for row in day.added("named-where")] == [("A", 15), ("B", 14)] * 2 + [("C", 1)]
    assert [(row["name"], row["s"]) for row in day.added("named-column")] == [("A", 18), ("B", 18)] * 2 + [("C", 1)]


def windows_of_a_day(time_column, slide, size, where=""):
    windows = {"s": "TUMBLE(TABLE f, DESCRIPTOR(t), INTERVAL '1' DAY)",
               "p": "CUMULATE(TABLE f, DESCRIPTOR(t), INTERVAL '12' HOUR, INTERVAL '1' DAY)",
               "u": f"HOP(TABLE f, DESCRIPTOR(t), INTERVAL {slide}, INTERVAL {size})"}
    return f"CREATE TABLE f (v INT, {time_column});" + "".join(
        output(name, f"SELECT SUM(v) AS total FROM TABLE({window}) {where} GROUP BY window_start, window_end") for name, window in windows.items())


def try_update(cluster, sql, *options):
    return cluster.run("weirctl", "sql", "update", "a", "-", *options, stdin=sql, check=False)


def expect_silent_update(cluster, sql):
    wait_for("the age of the open windows", 30, lambda: "lost" not in try_update(cluster, sql, "--dry-run").stdout)
    result = try_update(cluster, sql)
    assert (result.returncode, result.stderr) == (0, "")
    wait_for("the update", 60, lambda: "the update keeps" in cluster.log("analyst-1"))


def test_windows_in_event_time_need_only_the_records_since_their_start(own_cluster, monkeypatch):
    old, new = (windows_of_a_day("t TIMESTAMP(3), WATERMARK FOR t AS t", "'12' HOUR", "'1' DAY", where) for where in ("", "WHERE v <> 4"))
    app = Application(own_cluster, old, {"v": 1, "t": stamp(40000)})
    expire_input(own_cluster, monkeypatch)
    for second in 1, 2, 3:
        app.put({"v": 2, "t": stamp(40000 + second)})
    assert try_update(own_cluster, new, "--dry-run").stdout.count("lost") >= 3
    assert "--accept-loss" in try_update(own_cluster, new).stderr
    for v in 4, 8:  # less than a day after the expired record
        app.put({"v": v, "t": stamp(86400 + v)})
    expect_silent_update(own_cluster, new)
    app.put({"v": 16, "t": stamp(86400 + 16)}, {"v": 0, "t": stamp(2 * DAYS)})
    assert [[total for total, in rows_of(own_cluster, name)] for name in "spu"] == [[7, 24], [7, 7, 24, 24], [7, 7, 24, 24]]


def test_windows_by_arrival_need_only_the_records_since_their_start(own_cluster, monkeypatch):
    old, new, newest = (windows_of_a_day("t AS PROCTIME()", "'40' MINUTE", "'80' MINUTE", where) for where in ("", "WHERE v <> 4", "WHERE v <> 8"))
    app = Application(own_cluster, old, {"v": 1})
    own_cluster.run("weirctl", "stream", "retention", "f", "1h")
    midnight = 2 * 1440 - int(time.time()) // 60 % 1440  # in so many minutes
    restart_later(own_cluster, monkeypatch, f"+{midnight + 5}m")
    app.put({"v": 4}, {"v": 8})
    expect_silent_update(own_cluster, new)
    app.put({"v": 16})
    restart_later(own_cluster, monkeypatch, f"+{midnight + 70}m")
    app.put({"v": 4})
    assert try_update(own_cluster, newest, "--dry-run").stdout.count("lost") == 3
    restart_later(own_cluster, monkeypatch, f"+{midnight + 1445}m")
    app.put({"v": 4})
    assert [[total for total, in rows_of(own_cluster, name) if total != 1] for name in "spu"] == [[24], [24, 24], [24, 24]]


TIERS = {"table": "CREATE TABLE t (k INT PRIMARY KEY, tier STRING) WITH ('stream' = 'tiers');",
         "view": """CREATE TABLE tiers (k INT, tier STRING);
                    CREATE VIEW t AS SELECT k, tier FROM tiers QUALIFY ROW_NUMBER() OVER (PARTITION BY k ORDER BY PROCTIME() DESC) = 1;"""}


def order(second, k=1, v=1):
    return {"k": k, "v": v, "ts": stamp(second)}


def by_tier(table, in_window="", in_total="", where_of_total="", length="'10' MINUTE"):
    joined = "FROM f JOIN t FOR SYSTEM_TIME AS OF PROCTIME() ON f.k = t.k"
    return ("CREATE TABLE f (k INT, v INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts);" + TIERS[table] +
            output("s", f"SELECT tier, COUNT(*) AS n {in_window} {joined} GROUP BY tier, TUMBLE(ts, INTERVAL {length})") +
            output("p", f"SELECT tier, COUNT(*) AS n {in_total} {joined} {where_of_total} GROUP BY tier"))


def replace_a_tier_in_an_open_window(c, monkeypatch, table, expiring):
    """The window has two rows of the tier basic, and one of gold. Only the stream `expiring` has lost records."""
    def set_tier(tier):
        c.run("weir", "put", "tiers", stdin=lines([{"k": 1, "tier": tier}]))
        app.records += 1
        wait_for("the tier", 60, lambda: checkpointed(c) == app.records)

    c.create("tiers", 1)
    app = Application(c, by_tier(table), order(0, k=0))
    set_tier("basic")
    c.run("weirctl", "stream", "retention", expiring, "1h")
    restart_later(c, monkeypatch, "+90m")
    wait_for("the expiry", 30, lambda: not c.run("weir", "get", expiring).stdout)
    for second in 600, 1200, 1800:
        app.put(order(second, k=0))
    app.put(order(2400), order(2401))
    set_tier("gold")
    app.put(order(2402), order(2403, k=0))
    return app


@pytest.mark.parametrize("table", TIERS)
def test_a_rebuild_behind_a_table_needs_consent_once_its_records_have_expired(own_cluster, monkeypatch, table):
    c, added = own_cluster, ", SUM(v) AS total"
    app = replace_a_tier_in_an_open_window(c, monkeypatch, table, "tiers")
    for state, sql in {"window": by_tier(table, in_window=added), "running aggregate": by_tier(table, in_total=added)}.items():
        refusal = try_update(c, sql)
        assert refusal.returncode != 0 and f"the state of the {state} of line" in refusal.stderr
    app.update(by_tier(table, where_of_total="WHERE v > 0"), order(2404, v=0), order(3000, k=0))
    assert sorted(rows_of(c, "s")) == [("basic", 2), ("gold", 2)]
    assert dict(rows_of(c, "p")) == {"basic": 2, "gold": 1}

    warnings = try_update(c, by_tier(table, added, added, "WHERE v > 0", "'2' HOUR"), "--accept-loss").stderr
    assert re.findall(r"so the rebuilt (.*) of line \d may lack rows whose partner", warnings) == ["window", "running aggregate"]
    # The stream f has all its records.
    assert "longer than this input is retained" not in warnings
    assert "partial_totals" not in c.json("weirctl", "sql", "describe", "a")
    wait_for("the new totals", 60, lambda: {("basic", 2, None), ("gold", 1, 1)} <= set(rows_of(c, "p")))


@pytest.mark.parametrize("table", TIERS)
def test_a_rebuild_behind_a_retained_table_finds_replaced_rows(own_cluster, monkeypatch, table):
    app = replace_a_tier_in_an_open_window(own_cluster, monkeypatch, table, "f")
    expect_silent_update(own_cluster, by_tier(table, in_window=", SUM(v) AS total"))
    app.put(order(3000, k=0))
    assert sorted(rows_of(own_cluster, "s")) == [("basic", 2, 2), ("gold", 1, 1)]
