"""A rebuild that may close other windows than the state it replaces writes its results again, and loses no record of key 1."""
import pytest

from harness import wait_for
from harness.sql import END, Application, await_wait, bad, consent, describe, expect_wait, lines, lose_snapshot, output, row, rows_of

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

TABLE = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3));"
WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
THROUGH_TABLE = "CREATE TABLE z (k INT, n BIGINT); INSERT INTO z %s; CREATE STREAM s WITH ('stream' = 's') AS SELECT k, n FROM z;"
TOTALS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k"
RISING = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, MONOTONIC(x)"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
SHARED_TOTALS = "SELECT k, SUM(n) AS n FROM z GROUP BY k"
STAGGERED = "SELECT k, SUM(%s) AS n FROM f WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND)"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
PLAIN = "CREATE STREAM p WITH ('stream' = 'p') AS SELECT k, v FROM f;"
OUTER_JOIN = """SELECT a.k, a.v FROM (SELECT * FROM f WHERE w = 1) AS a LEFT JOIN (SELECT * FROM f WHERE w = 2) AS b
    ON a.k = b.k AND b.v > %d AND b.ts BETWEEN a.ts AND a.ts + INTERVAL '1' MINUTE"""
SHARED_SESSIONS = WATERMARKED + f"CREATE TABLE z (k INT, n BIGINT); INSERT INTO z {SESSIONS % 'v'};"
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")
both_ways = pytest.mark.parametrize(("before", "after"), [(STRICT, LENIENT), (LENIENT, STRICT)], ids=["accepts", "rejects"])

BY_ARRIVAL = TABLE + THROUGH_TABLE % (TOTALS % "v" + ", STEP(f.ROWTIME BY INTERVAL '1' DAY)")


@pytest.mark.parametrize(("updated", "last", "sums"), [("v * v", "v * v", [4, 9]), ("v", "v", [2, 3]), ("v * v", "v * v * v", [4, 27])],
                         ids=["rebuilt", "kept", "further update"])
def test_a_window_that_was_taken_over_is_written(own_cluster, updated, last, sums):
    sql = TABLE + output("s", RISING) + PLAIN
    app = Application(own_cluster, sql % "v" + STRICT, row(1))
    app.put(row(70, v=2))
    app.put(bad(130))
    app.update(sql % updated + LENIENT, row(71, v=3))
    lose_snapshot(app)
    await_wait(app)
    consent(app, sql % last + LENIENT)
    app.put(*END)
    assert app.sums() == [1, 1, *sums] and app.sums("p") == [1, 2, 3] and "both versions" in app.trouble()


@pytest.mark.parametrize("query", [RISING, f"SELECT k, SUM(n) AS n FROM ({RISING}) GROUP BY k"], ids=["final", "running"])
def test_an_empty_output_waits_after_a_corrected_expression(own_cluster, query):
    sql = TABLE + output("s", query)
    app = Application(own_cluster, sql % "v / w", row(70, v=2))
    app.put(row(130, k=2, w=0))
    app.update(sql % "v * w", row(71, k=3))
    lose_snapshot(app)
    await_wait(app)
    consent(app, sql % "v * w")
    app.put(*END)
    assert app.sums() == [2]


def test_an_error_that_both_versions_have_needs_no_consent(own_cluster):
    sql = WATERMARKED + output("s", SESSIONS)
    app = Application(own_cluster, sql % "v", row(1), {"k": "bad"}, row(70, v=2), row(80, k=2), row(2, k=4))
    app.update(sql % "v * v", row(81, k=3))
    lose_snapshot(app)
    app.put(*END)
    assert app.sums() == [1, 4]


def test_compute_tasks_write_a_pair_that_only_the_rebuild_finds(own_cluster):
    join = "SELECT f.k FROM f LEFT JOIN u ON f.k = u.k AND u.ROWTIME BETWEEN f.ROWTIME AND f.ROWTIME + INTERVAL '9' MINUTE"
    counts = f"SELECT k, COUNT(*) AS n FROM ({join}) AS t GROUP BY k, STEP(t.ROWTIME BY INTERVAL '1' SECOND)"
    other = output("p", TOTALS.replace("FROM f", "FROM u") + ", STEP(u.ROWTIME BY INTERVAL '1' SECOND)")
    c, sql = own_cluster, TABLE + TABLE.replace("f (", "u (") + output("s", counts) + other
    app = Application(c, sql % "w", row(1), tasks="1+2")
    wait_for("its tasks", 60, lambda: len(describe(c)["tasks"]) >= 3)
    c.run("weir", "put", "u", stdin=lines([row(2, w="bad"), row(2, k=20)]))
    app.records += 2
    app.put(*(row(3, k=k) for k in range(2, 9)))
    wait_for("the other output", 30, lambda: rows_of(c, "p"))
    app.update(sql % "v", row(4, k=9))
    lose_snapshot(app)
    await_wait(app)
    consent(app, sql % "v")
    app.put(*END)
    assert (app.sums(), len(rows_of(c, "p"))) == ([1], 1)


def test_the_marks_of_the_lost_state_hide_no_later_row(own_cluster):
    """The rebuild ends the first session before the one that was written, and closes it only after a crash."""
    c, sql = own_cluster, WATERMARKED + output("s", SESSIONS % "v")
    app = Application(c, sql + LENIENT, row(1, v=4), row(3, k=3), row(12, w="bad"), row(21, w="bad"))
    app.update(sql + STRICT, row(17, k=5))
    lose_snapshot(app)
    await_wait(app)
    consent(app, sql + STRICT)
    app.put(row(17, k=5))
    for command in ("kill", "start"):
        c.local(command, "analyst-1")
    app.put(*END)
    assert app.sums() == [4]


@both_ways
def test_running_results_that_share_a_window_count_each_record_once(own_cluster, before, after):
    own_cluster.create("q", 1)
    sql = TABLE + THROUGH_TABLE % (RISING % "v") + output("q", SHARED_TOTALS) + output("p", TOTALS.replace("FROM f", "FROM z"))
    app = Application(own_cluster, sql % "2 * n" + before, row(70, v=3), bad(130))
    app.put(row(71, k=3) if before == STRICT else bad(131))
    new = sql % "n * n" + after
    expect_wait(app, new, "running results")
    consent(app, new)
    app.put(row(200, v=2), *END)
    assert (set(app.sums()), app.sums("q")[-1], app.sums("p")[-1], "may lack or" in app.trouble()) == ({3, 2}, 5, 13, False)


@pytest.mark.parametrize("window", [SESSIONS, MINUTES], ids=["sessions", "minutes"])
@pytest.mark.parametrize("is_shared", [False, True], ids=["copy", "shared"])
def test_running_results_that_are_added_after_a_drain_count_its_records(own_cluster, window, is_shared):
    sql, query = WATERMARKED + THROUGH_TABLE, window % "v"
    app = Application(own_cluster, sql % (STAGGERED % "v"), row(1), row(60, v=2), row(68, k=3))
    app.update(sql % query, row(69, v=4), row(76, k=3))
    new = sql % query + output("p", SHARED_TOTALS if is_shared else SHARED_TOTALS.replace("FROM z", f"FROM ({query})"))
    waits = is_shared and window == MINUTES  # a shared session ends where its predecessor did
    if waits:
        expect_wait(app, new, "running results")
        consent(app, new)
        app.put(*END)
    else:
        app.update(new, *END)
    assert (sum(app.sums()), app.sums("p")[-1]) == (10 if waits else 7, 7)


@pytest.mark.parametrize(("first", "query", "added"), [
    (BY_ARRIVAL, MINUTES % "v", SHARED_TOTALS),
    (BY_ARRIVAL, MINUTES % "v", MINUTES.replace("'1'", "'2'") % "v"),
    (WATERMARKED + THROUGH_TABLE % (STAGGERED % "v"), OUTER_JOIN % 0, SHARED_TOTALS),
], ids=["watermark", "new window", "outer join"])
def test_an_added_output_counts_the_records_that_shared_state_has_drained(own_cluster, first, query, added):
    sql = WATERMARKED + THROUGH_TABLE % query
    app = Application(own_cluster, first, row(1), row(60, v=2), row(68, v=8))
    app.update(sql, row(69, v=4))
    expect_wait(app, sql + output("p", added), "shared window")
    consent(app, sql + output("p", added))
    app.put(*END)
    assert app.sums("p")[-1] == 15


@pytest.mark.parametrize("window", [SESSIONS, MINUTES], ids=["sessions", "minutes"])
def test_running_results_need_no_consent_once_the_drained_window_has_closed(own_cluster, window):
    sql = WATERMARKED + THROUGH_TABLE + output("u", SESSIONS.replace("SECOND", "HOUR") % "v")
    app = Application(own_cluster, sql % (STAGGERED % "v"), row(1), row(60, v=2), row(68, k=3))
    app.update(sql % (window % "v"), row(69, v=4), row(200, v=8), row(208, k=3))
    app.update(sql % (window % "v") + output("p", SHARED_TOTALS), *END)
    assert (sum(app.sums()), app.sums("p")[-1], app.trouble()) == (15, 15, "")


def test_running_results_count_a_stagger_window_whose_filter_has_changed(own_cluster):
    query = STAGGERED.replace("'20'", "'40'").replace("FROM f", "FROM f WHERE w > 0") % "v"
    app = Application(own_cluster, TABLE + output("s", query.replace("w > 0", "w > 1")), row(1))
    app.put(row(2, v=2, w=2))
    app.update(TABLE + output("s", query), row(3, k=3))
    app.update(TABLE + output("s", query) + output("p", SHARED_TOTALS.replace("FROM z", f"FROM ({query})")), row(4, v=0))
    assert wait_for("the total", 60, lambda: app.sums("p"))[-1] == 3


def test_a_crash_in_a_rewrite_repeats_none_of_its_rows(own_cluster):
    c, keys = own_cluster, range(10, 200_010)
    c.create("q", 3)
    sql = TABLE + output("q", RISING % "v") + output("u", "SELECT k FROM f WHERE %s < 0")
    app = Application(c, sql % "w", *(row(70, k=k) for k in keys), bad(130))
    app.update(sql % "k", row(71, k=3))
    lose_snapshot(app)
    await_wait(app)
    consent(app, sql % "k")
    c.run("weir", "get", "q", "--follow", "--count", "1")
    for command in ("kill", "start"):
        c.local(command, "analyst-1")
    app.put(*END)
    assert sorted(key for key, _ in rows_of(c, "q") if key in keys) == list(keys)


@both_ways
def test_an_added_window_counts_a_stagger_window_that_such_a_record_opens(own_cluster, before, after):
    sql = WATERMARKED + THROUGH_TABLE % (STAGGERED % "v")
    app = Application(own_cluster, sql + before, row(1, v=0, w="bad"), row(20), row(31, k=2))
    app.update(sql + output("p", SHARED_TOTALS + ", STEP(z.ROWTIME BY INTERVAL '5' MINUTE)") + after, *END)
    assert (app.sums(), app.sums("p")) == ([1], [1])


def test_a_window_that_a_failed_drain_leaves_is_checked(own_cluster):
    """The drain needs the deleted stream of an output that moves."""
    c, minutes = own_cluster, SHARED_TOTALS + ", STEP(z.ROWTIME BY INTERVAL '%d' MINUTE)"
    old = SHARED_SESSIONS + output("s", "SELECT k, n FROM z") + output("q", SESSIONS % "2 * v") + LENIENT
    new = SHARED_SESSIONS + output("s", minutes % 1) + output("r", SESSIONS.replace("BY k", "BY k, v") % "2 * v") + STRICT + output("p", minutes % 5)
    for name in "qr":
        c.create(name, 1)
    app = Application(c, old, row(1), row(10, v=0, w="bad"), row(20, v=0, w="bad"), row(27, k=2))
    c.run("weirctl", "stream", "delete", "q")
    expect_wait(app, new, "shared window")
    consent(app, new)
    app.put(*END)
    assert (app.sums(), app.sums("p")) == ([1], [1])
