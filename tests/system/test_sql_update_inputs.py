"""Updates between versions that reject different records. Key 1 has good records, and must get their right sum."""
import pytest

from harness.sql import END, Application, bad, output, row

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

TABLE = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3));"
WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
IN_ORDER = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3)); CREATE VIEW t AS SELECT ts AS ROWTIME, k, v, x FROM f;"
TOTALS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
SESSIONS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, SESSION(ts, INTERVAL '12' SECOND)"
ROW_SESSIONS = "SELECT k, SUM(%s) AS n FROM t GROUP BY k, SESSION(ROWTIME, INTERVAL '12' SECOND)"
ROW_MINUTES = "SELECT k, SUM(%s) AS n FROM t GROUP BY k, TUMBLE(ROWTIME, INTERVAL '1' MINUTE)"
SORTED = IN_ORDER.replace("FROM f", "FROM f ORDER BY ts WITHIN INTERVAL '5' SECOND")


CHAIN = """CREATE VIEW t AS SELECT k, SUM(%s) AS n, TUMBLE_ROWTIME(ts, INTERVAL '5' SECOND) AS ts FROM f
    GROUP BY k, TUMBLE(ts, INTERVAL '5' SECOND);""" + output("s", MINUTES.replace("FROM f", "FROM t") % "n")
STRICT, LENIENT = output("u", "SELECT w FROM f"), output("u", "SELECT k FROM f")
both_ways = pytest.mark.parametrize(("before", "after"), [(STRICT, LENIENT), (LENIENT, STRICT)], ids=["accepts", "rejects"])


@both_ways
@pytest.mark.parametrize("total", ["v * v", "v + x"], ids=["kept", "rebuilt"])
def test_a_new_output_behind_the_watermark_counts_each_record_once(own_cluster, before, after, total):
    app = Application(own_cluster, WATERMARKED + output("s", MINUTES % "v") + before, row(1), row(10), row(11), bad(20))
    app.update(WATERMARKED + output("p", MINUTES % total) + after, *END)
    assert app.sums("p") == [3]


@both_ways
@pytest.mark.parametrize("query", [ROW_MINUTES, TOTALS.replace("FROM f", "FROM t")], ids=["window", "running"])
def test_state_behind_a_kept_sort_counts_each_record_once(own_cluster, before, after, query):
    app = Application(own_cluster, SORTED + output("s", query % "v") + before, row(1), row(10), row(11), bad(20))
    app.update(SORTED + output("s", query % "v * v") + after, *END)
    assert app.sums()[-1] == 3


@both_ways
def test_a_sort_that_gains_a_column_emits_each_record_once(own_cluster, before, after):
    rows = [row(1), row(10, v=2), row(11, v=3), bad(20)]
    app = Application(own_cluster, SORTED.replace("v, x", "v") + output("s", "SELECT k, v FROM t") + before, *rows)
    app.update(SORTED + output("s", "SELECT k, v + x AS v FROM t") + after, *END)
    assert app.sums() == [1, 2, 3]


@both_ways
@pytest.mark.parametrize(("sql", "later"), [(IN_ORDER + output("s", ROW_MINUTES), []), (SORTED + output("s", ROW_MINUTES), [row(140, k=9)]),
                                            (TABLE + output("s", TOTALS + ", MONOTONIC(x)"), [])], ids=["in order", "sorted", "monotonic"])
def test_a_window_that_such_a_record_closes_is_written_once(own_cluster, before, after, sql, later):
    app = Application(own_cluster, sql % "v" + before, row(1))
    for record in [row(70), row(80), bad(130), *later]:
        app.put(record)
    app.update(sql % "v * v" + after, *END)
    assert app.sums() == [1, 2]


@pytest.mark.parametrize("target", "sp")
@pytest.mark.parametrize(("table", "query"), [(IN_ORDER, ROW_MINUTES), (TABLE, TOTALS + ", MONOTONIC(x)")], ids=["in order", "monotonic"])
def test_a_window_that_rows_close_takes_further_rows_after_the_update(own_cluster, table, query, target):
    app = Application(own_cluster, table + output("s", query % "v") + STRICT, row(70))
    app.put(bad(130))
    app.update(table + output(target, query % "v * v") + LENIENT, row(80, v=2), row(135, v=10), *END)
    assert app.sums(target) == [5, 100]


@pytest.mark.parametrize(("sql", "old", "new", "sums"),
                         [(TABLE + output("s", TOTALS + ", MONOTONIC(x)"), "BY k,", "BY k, v,", [3, 200]),
                          (IN_ORDER + output("s", ROW_MINUTES), "STREAM s", "STREAM z", [3, 200]),
                          (IN_ORDER + output("s", ROW_MINUTES + " HAVING MAX(v) > 5"), "> 5", "> 0", [200])], ids=["keys", "name", "having"])
def test_closed_windows_stay_closed_when_fewer_columns_are_read(own_cluster, sql, old, new, sums):
    app = Application(own_cluster, sql % "v" + STRICT, row(1), row(2, v=2))
    app.put(row(70, v=10))
    app.update(sql.replace(old, new) % "v * v" + LENIENT, row(71, v=10), *END)
    assert app.sums() == sums


@pytest.mark.parametrize("start", [9, 10])
def test_a_closed_session_within_an_open_one_stays_closed(own_cluster, start):
    sql = WATERMARKED + output("s", SESSIONS)
    app = Application(own_cluster, sql % "v", row(1, k=7, w=0), row(10), row(30, k=2), row(14), row(start))
    app.update(sql % "v / w", *END)
    assert app.sums() == [1, 2]


@pytest.mark.parametrize(("query", "is_added", "sums"),
                         [(ROW_SESSIONS, False, [201]), (TOTALS.replace("FROM f", "FROM t") + ", MONOTONIC(x)", False, [101, 100]),
                          (ROW_MINUTES, True, [201])], ids=["session", "monotonic", "added"])
def test_rows_that_fail_only_for_another_output_count(own_cluster, query, is_added, sums):
    other, own = IN_ORDER + output("p", query), output("s", query.replace("'1'", "'5'"))
    app = Application(own_cluster, other % "1 / (v - 10)" + ("" if is_added else own % "v * v"), row(115, v=10), row(116))
    app.put(row(121, v=10))
    app.update(other % "2 / (v - 10)" + own % "ABS(v) * v", *END)
    assert app.sums() == sums


@pytest.mark.parametrize("sql", [WATERMARKED + output("s", SESSIONS), IN_ORDER + output("s", ROW_SESSIONS)], ids=["watermark", "in order"])
def test_a_session_whose_outer_rows_fail_keeps_the_others(own_cluster, sql):
    app = Application(own_cluster, sql % "v", row(1, v=0), row(2), row(3), row(12, v=0), row(22, k=2))
    app.update(sql % "1 / v", *END)
    assert app.sums() == [2]


def test_sessions_that_change_places_in_a_union_stay_whole(own_cluster):
    a, b = (SESSIONS.replace("GROUP", f"WHERE w = {w} GROUP") for w in (1, 2))
    rows = sorted([*(row(t, w=2, v=10) for t in (1, 11, 21, 31, 41)), row(2), row(35), row(48, k=9)], key=lambda record: record["ts"])
    app = Application(own_cluster, WATERMARKED + output("s", f"{a} UNION ALL {b}" % ("v", "v")), *rows)
    app.update(WATERMARKED + output("s", f"{b} UNION ALL {a}" % ("v * v", "v * v")), *END)
    assert sorted(app.sums()) == [1, 1, 500]


@both_ways
def test_kept_windows_are_written_once_after_a_crash(own_cluster, before, after):
    sql = WATERMARKED + output("s", MINUTES % "v")
    app = Application(own_cluster, sql + before, row(1))
    app.put(row(2))
    app.put(row(3), bad(70))
    app.update_after_crash(sql + after, *END)
    assert app.sums() == [3]


@pytest.mark.parametrize(("before", "after", "rows", "total"),
                         [(STRICT, LENIENT, [row(1), bad(50), row(10), row(20), row(30), row(40)], 5),
                          (LENIENT, STRICT, [row(1), row(2), row(10, w="bad"), row(21, k=2)], 2)], ids=["accepts", "rejects"])
def test_an_open_session_stays_whole(own_cluster, before, after, rows, total):
    sql = WATERMARKED + output("s", SESSIONS)
    app = Application(own_cluster, sql % "v" + before, *rows)
    app.update(sql % "v * v" + after, *END)
    assert app.sums() == [total]


@pytest.mark.parametrize("steps", [1, 2])
def test_rows_that_such_a_record_makes_late_are_reported(own_cluster, steps):
    sql = WATERMARKED + CHAIN
    app = Application(own_cluster, sql % "v" + STRICT, row(1), bad(50), row(10), row(20), row(30), row(40))
    if steps == 2:
        app.update(sql % "v" + LENIENT, row(40, k=9))
        assert not app.trouble()
    app.update(sql % "v * v" + LENIENT, row(40, k=9))
    assert "LATE_ROW" in app.trouble()
    app.update(sql % "v * w" + STRICT, *END)
    assert app.sums() == [5]


def test_rows_that_an_earlier_delay_had_accepted_are_reported(own_cluster):
    sql = WATERMARKED + CHAIN
    app = Application(own_cluster, sql.replace("'5'", "'55'", 1) % "v", row(1), row(50, k=2), row(10), row(35), row(50))
    app.update(sql % "v", row(50, k=9))
    app.update(sql % "v * v", *END)
    assert "LATE_ROW" in app.trouble()


@pytest.mark.parametrize("sql", [WATERMARKED + output("s", MINUTES), SORTED + output("s", ROW_MINUTES)], ids=["watermark", "sort"])
def test_a_correction_brings_back_the_rows_within_the_delay(own_cluster, sql):
    app = Application(own_cluster, sql % "v", row(1), row(10, w="bad"), row(11, w="bad"), row(12))
    for total in ["w", "COALESCE(w, 0)"]:
        app.update(sql.replace("v, x", "v, w, x") % f"v * {total}", row(12, k=9))
        assert "without 2 earlier rows" in app.trouble()
    app.update(sql % "v", *END)
    assert app.sums() == [4] and not app.trouble()


def test_kept_totals_that_fail_in_the_next_query_are_reported(own_cluster):
    sql = TABLE + f"CREATE VIEW t AS {TOTALS % 'v'};" + output("s", "SELECT SUM(%s) AS n FROM t")
    app = Application(own_cluster, sql % "n", row(1), row(2, k=2, v=0))
    app.update(sql % "1 / n", row(3))
    assert "without 1 earlier row" in app.trouble()


def test_rows_since_the_last_snapshot_are_reported_after_a_crash(own_cluster):
    sql = TABLE + output("s", TOTALS % "v")
    app = Application(own_cluster, sql, row(1))
    app.put(row(1))
    app.put(row(2, v=0), row(3, v=0))
    app.update_after_crash(sql + output("p", TOTALS % "1 / v"), row(4))
    assert "without 2 earlier rows" in app.trouble()


@pytest.mark.parametrize(("total", "table", "record"),
                         [("v", WATERMARKED, {"k": "bad"}), ("v * w", WATERMARKED.replace("x INT", "y INT, z INT"), {"k": "bad"}),
                          ("v * w", WATERMARKED, {"k": 1})], ids=["fewer columns", "unused columns", "no time"])
def test_a_record_that_both_versions_must_reject_is_not_reported(own_cluster, total, table, record):
    app = Application(own_cluster, WATERMARKED + output("s", MINUTES % "v + w"), row(1), record, row(20))
    app.update(table + output("s", MINUTES % total), row(21))
    assert not app.trouble()
