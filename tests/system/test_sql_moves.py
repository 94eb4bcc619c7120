"""An output that gets another stream writes each record of key 1 to one of the two."""
import pytest

from harness import wait_for
from harness.sql import END, Application, bad, describe, output, replace, row

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

TABLE = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3));"
WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
IN_ORDER = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3)); CREATE VIEW t AS SELECT ts AS ROWTIME, k, v, x FROM f;"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
STAGGERED = "SELECT k, SUM(%s) AS n FROM f WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '20' SECOND)"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
ROW_MINUTES = "SELECT k, SUM(%s) AS n FROM t GROUP BY k, TUMBLE(ROWTIME, INTERVAL '1' MINUTE)"
SHORTER = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '10' SECOND)"
HOURS = "SELECT k, SUM(v) AS n FROM f GROUP BY k, STEP(f.ROWTIME BY INTERVAL '1' HOUR)"
HALF = "SELECT k, SUM(v) AS n FROM f WHERE w = {0} GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE) UNION ALL SELECT k, CAST(v AS BIGINT) FROM f WHERE w <> {0}"
SHARED_SESSIONS = WATERMARKED + f"CREATE TABLE z (k INT, n BIGINT); INSERT INTO z {SESSIONS % 'v'};"
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")
SORTED = IN_ORDER.replace("FROM f", "FROM f ORDER BY ts WITHIN INTERVAL '5' SECOND")

ARRIVED, TIMED = "SELECT k, v FROM f", "SELECT ts AS ROWTIME, k, v FROM f"
ROWS = [row(1, v=4), row(61), row(100, v=2)]
SHARED = SHARED_SESSIONS + output("s", "SELECT k, n FROM z")


def moved(sql):
    return sql.replace("'s'", "'p'")


@pytest.mark.parametrize(("update", "tasks"), [(Application.update, "1"), (Application.update, "1+2"), (Application.update_after_crash, "1")],
                         ids=["running", "by key", "crashed"])
def test_shorter_windows_get_the_records_of_the_open_one(own_cluster, update, tasks):
    app = Application(own_cluster, WATERMARKED + output("s", MINUTES % "v"), *ROWS, tasks=tasks)
    update(app, WATERMARKED + moved(output("s", SHORTER % "v")), *END)
    assert (app.sums(), app.sums("p"), app.trouble()) == ([4], [1, 2], "")


@pytest.mark.parametrize("query", [ARRIVED, SESSIONS % "v", HALF.format(2)], ids=["no state", "sessions", "union"])
def test_another_query_counts_each_record_once(own_cluster, query):
    app = Application(own_cluster, WATERMARKED + output("s", MINUTES % "v"), *ROWS)
    app.update(WATERMARKED + moved(output("s", query)), row(101, v=8), *END)
    assert (sum(app.sums() + app.sums("p")), app.trouble()) == (15, "")


@pytest.mark.parametrize(("first", "then"), ["sp", "ps"], ids=["leaves", "joins"])
def test_an_output_that_shares_a_stream_keeps_its_records(own_cluster, first, then):
    sql = WATERMARKED + output("o", "{1}").replace("'o'", "'{0}'") + output("s", "SELECT k, v FROM f WHERE k > 1")
    app = Application(own_cluster, sql.format(first, MINUTES % "v"), row(1), row(40, v=2))
    app.update(sql.format(then, SHORTER % "v"), *END)
    assert (app.sums(first), app.sums(then)) == ([], [1, 2])


def test_sessions_that_change_their_keys_are_drained(own_cluster):
    app = Application(own_cluster, WATERMARKED + output("s", SESSIONS % "v"), row(45), row(55, v=0), row(66, k=2))
    sql = WATERMARKED + output("p", SESSIONS.replace("BY k", "BY k, v") % "v")
    assert "into the stream s:" in own_cluster.run("weirctl", "sql", "update", "a", "-", "--dry-run", stdin=sql).stderr
    app.update(sql, *END)
    assert (app.sums(), app.sums("p")) == ([1], [])


@pytest.mark.parametrize(("old", "new"), [("", ""), ("'5'", "'1'"), ("'12'", "'13'")], ids=["keys", "delay", "gap"])
def test_a_shared_window_is_drained_for_both_outputs(own_cluster, old, new):
    sql = SHARED + output("u", "SELECT k, n FROM z")
    app = Application(own_cluster, sql, row(10), row(12), row(20, k=2))
    app.update(moved(sql).replace("BY k,", "BY k, v,").replace(old, new), *END)
    assert (app.sums(), app.sums("u"), app.sums("p")) == ([2], [2], [])


def test_shared_state_that_cannot_start_empty_rewinds_into_an_empty_stream(own_cluster):
    own_cluster.create("q", 1)
    old = SHARED + output("u", "SELECT k, SUM(n) AS n FROM z GROUP BY k") + output("q", SESSIONS % "2 * v")
    new = old.replace("BY k,", "BY k, v,")
    app = Application(own_cluster, old, row(1, v=4), row(62), row(70, k=3))
    app.update(moved(new), row(71))
    assert "--accept-repeats" in own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=old, check=False).stderr
    app.update(new, *END)
    assert (app.sums(), app.sums("q"), app.sums("u")[-1], app.trouble()) == ([4, 2], [8, 2, 2], 6, "")


@pytest.mark.parametrize(("before", "after"), [
    (SESSIONS % "v", SESSIONS.replace("BY k", "BY k, x") % "v"), (STAGGERED % "v", STAGGERED % "v * w"), (HALF.format(1), HALF.format(2)),
    (MINUTES % "v", ARRIVED)], ids=["keys", "error", "union", "no state"])
def test_the_new_stream_gets_the_open_windows_of_a_deleted_one(own_cluster, before, after):
    errors = WATERMARKED + (output("u", "SELECT error_name FROM error_stream") if after != ARRIVED else "")
    app = Application(own_cluster, errors + output("s", before), {"k": "bad"}, row(1, k=2), bad(61), row(62), row(70, k=3))
    own_cluster.run("weirctl", "stream", "delete", "s")
    app.update(errors + moved(output("s", after)), row(71, v=2), *END)
    assert sum(app.sums("p")) == 3 and "may lack" not in app.trouble()


@pytest.mark.parametrize("consents", [False, True])
def test_a_drain_of_several_outputs_waits_for_the_deleted_stream(own_cluster, consents):
    c, sql = own_cluster, WATERMARKED + output("s", HALF) + output("u", HALF)
    app = Application(c, sql.format(1), row(10), row(12, v=2), row(20, k=2, w=2), row(30, k=2))
    c.run("weirctl", "stream", "delete", "s")
    replace(c, moved(sql.format(2)))
    wait_for("the wait", 60, lambda: describe(c)["state"] == "BLOCKED")
    if consents:
        c.run("weirctl", "sql", "update", "a", "-", "--accept-repeats", stdin=moved(sql.format(2)))
    else:
        c.create("s", 1)
    app.put(*END)
    assert app.sums("p" if consents else "s") == app.sums("u") == ([1, 2] if consents else [3])


@pytest.mark.parametrize(("query", "renames"), [(ARRIVED, 0), (TIMED + " WHERE v > 1", 0), (ARRIVED, 4)], ids=["arrival time", "event time", "forgotten"])
def test_an_output_that_returns_with_earlier_times_is_written(own_cluster, query, renames):
    app = Application(own_cluster, TABLE + output("s", TIMED), row(1, ts="2099-01-01 00:00:00"))
    app.update(TABLE + output("p", ARRIVED), row(2, v=2))
    for i in range(renames):
        app.update(TABLE + "".join(output("p", ARRIVED + " WHERE k = 1").replace("STREAM p", f"STREAM p{i}_{n}") for n in range(12)), row(2, k=2))
    app.update(TABLE + output("s", query), row(3, v=3))
    assert (app.sums(), app.sums("p")) == ([1, 3], [2])


@pytest.mark.parametrize(("first", "then"), [
    (WATERMARKED + output("s", MINUTES % "v"), WATERMARKED.replace("'5'", "'59'") + output("s", MINUTES % "v")),
    (IN_ORDER + output("s", ROW_MINUTES % "v"), IN_ORDER.replace("FROM f", "FROM f WHERE k = 1") + output("s", ROW_MINUTES % "v")),
    (TABLE + output("s", ARRIVED), SORTED + output("s", "SELECT k, v FROM t")),
    (WATERMARKED + output("s", SESSIONS % "v"), WATERMARKED + output("s", SESSIONS.replace("'12'", "'50'") % "v"))], ids=["delay", "filter", "sort", "gap"])
def test_an_output_that_would_return_behind_its_results_takes_two_updates(own_cluster, first, then):
    app = Application(own_cluster, first, *ROWS)
    app.update(TABLE + output("u", ARRIVED), row(101, k=5))
    for options, is_accepted in [([], False), (["--accept-repeats", "--dry-run"], True)]:
        result = own_cluster.run("weirctl", "sql", "update", "a", "-", *options, stdin=then, check=False)
        assert (result.returncode == 0, "is added again" in result.stderr) == (is_accepted, True)
    app.update(first, row(101, k=5))
    app.update(then, row(300, v=0), *END)
    assert sum(app.sums()) == 7


@pytest.mark.parametrize(("old", "new"), [("(v)", "(v * w)"), ("GROUP", "WHERE w > 0 GROUP")], ids=["column", "filter"])
def test_an_output_returns_at_once_with_a_further_column_or_a_filter(own_cluster, old, new):
    sql = WATERMARKED + output("s", MINUTES % "v")
    app = Application(own_cluster, sql, *ROWS)
    app.update(TABLE + output("u", ARRIVED), row(101, k=5))
    app.update(sql.replace(old, new), *END)
    assert app.sums() == [4, 3]


@pytest.mark.parametrize(("old", "new"), [("'5'", "'59'"), ("BY k", "BY k, v"), ("'12'", "'50'")], ids=["standstill", "drain", "gap"])
def test_an_output_that_left_just_after_an_update_needs_consent_to_return(own_cluster, old, new):
    sql = WATERMARKED + output("s", SESSIONS % "v")
    app = Application(own_cluster, sql, *ROWS)
    app.update(sql.replace(old, new), row(101, k=5))
    app.update(TABLE + output("u", ARRIVED), row(101, k=5))
    assert "is added again and could" in own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql.replace(old, new), check=False).stderr


@pytest.mark.parametrize(("old", "new", "tasks"), [("BY k", "BY k, v", "1"), ("'12'", "'50'", "1"), ("(v)", "(v * w)", "1+2")],
                         ids=["drain", "gap", "columns"])
def test_an_output_that_the_last_update_did_not_concern_returns_at_once(own_cluster, old, new, tasks):
    returning, other = output("s", MINUTES % "v"), output("u", (SESSIONS if tasks == "1" else MINUTES) % "v")
    app = Application(own_cluster, WATERMARKED + other + returning, *ROWS, tasks=tasks)
    wait_for("its tasks", 60, lambda: tasks == "1" or "of 3" in own_cluster.log("analyst-1"))
    for rest in (returning, "", returning):
        app.update(WATERMARKED + rest + other.replace(old, new), row(101, k=5))
    app.put(*END)
    assert app.sums() == [4, 3]


def test_an_output_whose_window_a_rejected_record_has_closed_needs_consent_to_return(own_cluster):
    sql = WATERMARKED + output("s", MINUTES % "v")
    app = Application(own_cluster, sql + LENIENT, row(70), bad(130))
    app.update(sql + STRICT, bad(130))
    app.update(WATERMARKED + STRICT, bad(130))
    assert "is added again and could" in own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql + STRICT, check=False).stderr


def test_the_worker_holds_an_output_whose_former_sql_has_not_run_again(own_cluster):
    c, sql = own_cluster, WATERMARKED + output("s", MINUTES % "v")
    app = Application(c, sql, row(1, v=4), row(70, k=2))
    app.update(TABLE + output("u", ARRIVED), row(2, k=5))
    c.local("term", "analyst-1")
    for text in (sql, sql.replace("'5'", "'59'")):
        c.run("weirctl", "sql", "update", "a", "-", stdin=text)
    c.local("start", "analyst-1")
    wait_for("the wait", 30, lambda: "added again" in app.trouble())
    app.update(sql, *END)
    assert app.sums() == [4]


@pytest.mark.parametrize(("delay", "rows"), [("'1'", ROWS), ("'59'", ROWS[:1])], ids=["shorter", "no results"])
def test_an_output_that_cannot_repeat_results_returns_at_once(own_cluster, delay, rows):
    app = Application(own_cluster, WATERMARKED + output("s", MINUTES % "v"), *rows)
    app.update(TABLE + output("u", ARRIVED), row(101, k=5))
    app.update(WATERMARKED.replace("'5'", delay) + output("s", MINUTES.replace("GROUP", "WHERE v < 9 GROUP") % "v + 0"), *END)
    assert app.sums() == ([4, 3] if rows == ROWS else [4])


def test_a_rewind_keeps_the_reference_table_of_the_old_version(own_cluster, tmp_path):
    c, path, other = own_cluster, tmp_path / "a.sql", output("u", ARRIVED)
    sql = WATERMARKED + "CREATE TABLE t (k INT) WITH ('path' = 't.csv', 'format' = 'csv');" + output("p", "SELECT f.k FROM f JOIN t ON f.k = t.k")
    (tmp_path / "t.csv").write_text("1\n" * 100_000)
    app = Application(c, WATERMARKED + output("s", MINUTES % "v") + other, *ROWS)
    path.write_text(sql + output("s", MINUTES % "v"))
    c.run("weirctl", "sql", "update", "a", str(path))
    app.put(row(101, k=5))
    app.put(row(102, k=5))
    app.update_after_crash(WATERMARKED + output("s", SHORTER % "v") + other, *END)
    assert (app.sums(), app.sums("u")) == ([4, 1, 2], [4, 1, 2])


@pytest.mark.parametrize(("query", "sums"), [(MINUTES, [4, 3]), (SHORTER, [4, 1, 2])], ids=["same", "shorter"])
@pytest.mark.parametrize("mistake", [MINUTES, SHORTER], ids=["same", "shorter"])
def test_a_move_to_a_missing_stream_can_be_undone(own_cluster, mistake, query, sums):
    c = own_cluster
    app = Application(c, WATERMARKED + output("s", MINUTES % "v"), *ROWS)
    c.local("term", "analyst-1")
    c.run("weirctl", "sql", "update", "a", "-", stdin=WATERMARKED + moved(output("s", mistake % "v")))
    c.run("weirctl", "stream", "delete", "p")
    c.local("start", "analyst-1")
    wait_for("the failure", 60, app.trouble)
    app.update(WATERMARKED + output("s", query % "v"), *END)
    assert app.sums() == sums


@pytest.mark.parametrize(("first", "then"), [(SESSIONS % "v", SESSIONS.replace("'12'", "'13'") % "v"), (SHORTER % "v", MINUTES % "v"), (ARRIVED, HOURS)],
                         ids=["sessions", "windows", "no state"])
def test_an_output_that_returns_in_a_rewind_repeats_no_row(own_cluster, first, then):
    own_cluster.create("q", 1)
    sql = WATERMARKED + output("s", first) + output("u", ARRIVED)
    if first != ARRIVED:
        sql += output("p", MINUTES % "2 * v") + output("q", "SELECT 1 AS k, error_name FROM error_stream")
    app = Application(own_cluster, sql, {"k": "bad"}, *ROWS)
    app.update(WATERMARKED + output("s", then), row(101, k=5))
    app.update(sql, *END)
    assert app.sums("u") == [4, 1, 2]
    assert first == ARRIVED or (app.sums("p"), app.sums("q")) == ([8, 6], ["COERCION"])


@pytest.mark.parametrize("names", ["u-u", "ur", "u-r", "uru"])
def test_a_later_rewind_without_snapshots_repeats_no_row(own_cluster, names):
    """Each version has its name for the output. That gets no row under the last one."""
    window, other = TABLE + output("s", HOURS.replace("'1' HOUR", "'25' SECOND")), output("u", ARRIVED + " WHERE k = 1")
    first, *between, last = (window + ("" if name == "-" else other.replace("STREAM u", f"STREAM {name}")) for name in names)
    app = Application(own_cluster, first, *ROWS)
    for sql in between:
        app.update(sql, row(101, k=5 if sql == window else 1))
    written = app.sums("u")
    for sql in (last, last.replace("'25'", "'1'")):
        app.update(sql, row(101, k=5))
    assert written[:3] == [4, 1, 2] and app.sums("u") == written


@pytest.mark.parametrize(("first", "skipped", "last"), [
    (TABLE + output("s", TIMED), TABLE + output("s", HOURS), TABLE + output("s", TIMED + " WHERE k > 0")),
    (WATERMARKED + output("s", MINUTES % "v"), TABLE + output("u", ARRIVED), WATERMARKED + output("s", SHORTER % "v"))], ids=["needless", "needed"])
def test_a_version_that_never_ran_does_not_decide_the_rewind(own_cluster, first, skipped, last):
    app = Application(own_cluster, first, *ROWS)
    own_cluster.local("term", "analyst-1")
    for sql in (skipped, last):
        own_cluster.run("weirctl", "sql", "update", "a", "-", stdin=sql)
    own_cluster.local("start", "analyst-1")
    app.put(*END)
    assert app.sums() == [4, 1, 2]


def test_a_rewind_without_state_waits_for_an_output_with_new_marks(own_cluster):
    c, sql, other = own_cluster, WATERMARKED + output("s", MINUTES % "v"), output("u", ARRIVED + " WHERE k = 1")
    app = Application(c, sql + other, *ROWS)
    other = other.replace("STREAM u", "STREAM renamed")
    app.update(sql + other, row(101, k=5))
    c.run("weirctl", "stream", "delete", "s")
    replace(c, TABLE + moved(output("s", ARRIVED)) + other)
    wait_for("the wait", 60, lambda: describe(c)["state"] == "BLOCKED")
    c.create("s", 1)
    app.put(*END)
    assert (app.sums(), app.sums("u")) == ([3], [4, 1, 2])
