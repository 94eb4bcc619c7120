"""Results over updating results where state expires or a row fails, through `weir sql replay`."""
import pathlib

import pytest
from analytics.flink import product
from analytics.flink.engines import Refused, Weir

pytestmark = pytest.mark.main
TABLE = "CREATE TABLE s (k STRING, n BIGINT, t TIMESTAMP(3), WATERMARK FOR t AS t) WITH ('connector' = 'kinesis');"
TTL = "SET 'table.exec.state.ttl' = '3 ms';" + TABLE  # a record arrives each millisecond
MAXIMA = "(SELECT k, MAX(n) AS m FROM s GROUP BY k)"
ACTIVE = "a9 b5 a1 b1 a1 b1 a1 b6 a10"
HUGE = f"a1 a{2**63 - 1} a2 a3"


def top(columns, limit):
    return f"SELECT {columns} FROM (SELECT *, ROW_NUMBER() OVER (ORDER BY m DESC) AS r FROM {MAXIMA}) WHERE r <= {limit}"


@pytest.fixture
def run(bin_dir):
    def replay(sql, records):
        rows, errors, warnings = Weir(pathlib.Path(bin_dir, "weir")).run(sql, [
            ("s", {"k": word[0], "n": int(word[1:]), "t": f"2026-03-01 10:00:{i:02}"}) for i, word in enumerate(records.split())])
        return [tuple(row.values()) for row in rows], errors, warnings
    return replay


@pytest.mark.parametrize("source", [MAXIMA, f"({top('k, m', 2)})"])
def test_a_total_of_active_keys_does_not_expire(run, source):
    assert run(f"{TTL} SELECT SUM(m), COUNT(*) FROM {source}", ACTIVE)[0] == [(9, 1), (14, 2), (15, 2), (16, 2)]


def test_a_top_of_active_keys_does_not_expire(run):
    assert set(run(TTL + top("k, m", 1), ACTIVE)[0]) == {("a", 9), ("a", 10)}
    assert run(f"{TTL} SELECT SUM(m) FROM ({top('k, m', 2)})", "a9 b8 c1 c2 c3 c4 c10")[0][-1] == (19,)


@pytest.mark.parametrize(("again", "ranks"), [("a50", {1: 50, 2: 4}), ("a2", {1: 4, 2: 2})])
def test_an_expired_key_returns_to_one_place(run, again, ranks):
    assert dict(run(TTL + top("r, m", 2), f"a90 b1 b2 b3 b4 {again}")[0]) == ranks


@pytest.mark.parametrize("rest", ["FROM s GROUP BY k", "OVER (PARTITION BY k ORDER BY t) FROM s"])
@pytest.mark.parametrize("argument", ["n", "DISTINCT n"])
def test_a_row_that_overflows_a_running_sum_is_one_error(run, argument, rest):
    assert run(f"{TABLE} SELECT SUM({argument}) {rest}", HUGE)[:2] == ([(1,), (3,), (6,)], ["OVERFLOW"])


@pytest.mark.parametrize(("query", "windows"), [
    ("SUM(n) OVER (ORDER BY t ROWS 1 PRECEDING) FROM s", "0 01 12 23 34 45"),
    ("SUM(n) OVER (ORDER BY t RANGE INTERVAL '2' SECOND PRECEDING) FROM s", "0 01 012 123 234 345"),
    ("SUM(n) FROM s GROUP BY TUMBLE(t, INTERVAL '3' SECOND)", "012 345"),
    ("SUM(n) FROM s GROUP BY SESSION(t, INTERVAL '10' SECOND)", "012345"),
    ("SUM(n) FROM s GROUP BY HOP(t, INTERVAL '2' SECOND, INTERVAL '4' SECOND)", "01 0123 2345 45"),
    ("SUM(DISTINCT n) FROM s GROUP BY HOP(t, INTERVAL '2' SECOND, INTERVAL '4' SECOND)", "01 0123 2345 45")])
@pytest.mark.parametrize("numbers", [(2**63 - 1, 1, -20, 2, 3, 4), (1, 6 * 10**18, 7 * 10**18, 8 * 10**18, 2, 3)])
def test_a_window_gives_the_sum_of_all_its_rows_or_one_error(run, query, windows, numbers):
    sums = [sum(numbers[int(i)] for i in window) for window in windows.split()]
    rows, errors, _ = run(f"{TABLE} SELECT {query}", " ".join(f"a{n}" for n in numbers))
    assert (rows, errors) == ([(n,) for n in sums if n < 2**63], ["OVERFLOW" for n in sums if n >= 2**63])


def test_a_repeated_value_overflows_no_distinct_sum(run):
    assert run(f"{TABLE} SELECT SUM(DISTINCT n) FROM s", f"a{2**62} a{2**62} a1")[:2] == ([(2**62,), (2**62 + 1,)], [])


def test_a_row_that_overflows_a_variance_is_one_error(run):
    assert run(f"{TABLE} SELECT VAR_POP(POWER(10, n)) FROM s", "a0 a200 a1")[:2] == ([(0,), (20.25,)], ["OVERFLOW"])


@pytest.mark.parametrize("argument", ["n", "DISTINCT n"])
def test_a_sum_is_right_again_when_the_large_value_is_replaced(run, argument):
    table = TABLE.replace("AS t)", "AS t, PRIMARY KEY (k) NOT ENFORCED)")
    assert run(f"{table} SELECT SUM({argument}) FROM s", f"a{2**63 - 1} b1 a2")[:2] == ([(2**63 - 1,), (3,)], ["OVERFLOW"])
    rows, errors, _ = run(f"{table} SELECT SUM({argument} * POWER(2, 1020)) / POWER(2, 1020) FROM s", "a8 b9 c1 b2")
    assert (rows, errors) == ([(8,), (9,), (11,)], ["OVERFLOW"])


def test_a_sum_of_the_kinesis_dialect_comes_back_from_an_overflow(run):
    sql = """CREATE INPUT "s" ("n" BIGINT) FROM STREAM 's' FORMAT JSON;
             SELECT STREAM SUM("n" - 5) FROM "s" GROUP BY STEP("s".ROWTIME BY INTERVAL '1' HOUR)"""
    assert run(sql, f"a{2**63 - 1} a11 a0")[:2] == ([(2**63 - 5,)], [])


@pytest.mark.parametrize("query", ["SUM(10 / n) FROM s", "SUM(x) FROM (SELECT 10 / n AS x FROM s)", "SUM(n + 3) FROM s WHERE 10 / n > 0",
                                   "SUM(x) FROM (SELECT 10 / MAX(n) AS x FROM s GROUP BY k)"])
def test_a_bad_row_is_no_error_when_it_is_replaced(run, query):
    rows, errors, _ = run(TABLE.replace("AS t)", "AS t, PRIMARY KEY (k) NOT ENFORCED)") + "SELECT " + query, "a5 a0 a2")
    assert (rows[-1], errors) == ((5,), ["DIVIDE_BY_ZERO"])


@pytest.mark.parametrize(("query", "warns"), [(top("k, m", 2), True), (top("k, r", 2), False), (f"SELECT m, COUNT(*) FROM {MAXIMA} GROUP BY m", True)])
def test_rows_that_flink_deletes_get_a_warning(run, query, warns):
    assert (product.differences()["NO_DELETE"].warning() in run(TABLE + query, "a1")[2]) == warns


def test_replay_writes_times_as_the_sink_does(run):
    sink = "CREATE TABLE o (t TIMESTAMP(3)) WITH ('connector' = 'kinesis', 'json.timestamp-format.standard' = 'ISO-8601');"
    assert run(f"{TABLE} {sink} INSERT INTO o SELECT t FROM s", "a1")[0] == [("2026-03-01T10:00:00",)]


def test_a_notebooks_first_line_is_named(run):
    with pytest.raises(Refused, match="remove this line"):
        run(f"%flink.pyflink\n{TABLE} SELECT * FROM s", "a1")
