"""A new text for Flink or ksqlDB loses no row and no text that its engine would keep, or it is refused."""
import json
import subprocess

import pytest

from harness.sql import lines

pytestmark = pytest.mark.main
TIME = "ts TIMESTAMP(3), WATERMARK FOR ts AS ts"


def flink(columns, more=""):
    return f"CREATE TABLE t ({columns}) WITH ('connector' = 'kinesis', 'stream' = 't'{more});"


def ksqldb(columns):
    return f"CREATE STREAM t ({columns}) WITH (KAFKA_TOPIC = 't', VALUE_FORMAT = 'JSON');"


@pytest.fixture
def replay(bin_dir, tmp_path):
    def run(sql, *records):
        """The values of each row, or an error's name; of a text that is refused, the message."""
        (tmp_path / "sql").write_text(sql)
        done = subprocess.run([f"{bin_dir}/weir", "sql", "replay", "--emit-changes", tmp_path / "sql", "-"], capture_output=True, text=True,
                              input=lines({"at": "2026-03-01 10:00:00.000", "data": data} for data in records))
        rows = [json.loads(line)["row"] for line in done.stdout.splitlines()]
        return done.stderr if done.returncode else [row.get("ERROR_NAME", tuple(row.values())) for row in rows]

    return run


@pytest.mark.parametrize("table", [flink, ksqldb, "CREATE TABLE t ({});".format])
def test_a_columns_length_cuts_nothing(replay, table):
    long = "Saint-Étienne"
    sql = table("v VARCHAR(5), c CHAR(2), r ROW<v VARCHAR(2)>, l ARRAY<VARCHAR(1)>") + """CREATE TABLE o (a VARCHAR(1), b CHAR, c VARCHAR(3), d VARCHAR(3));
        INSERT INTO o SELECT v, c, r.v, l[1] FROM t"""
    assert replay(sql, {"v": long, "c": long, "r": {"v": long}, "l": [long]}) == [(long,) * 4]


def test_a_cast_cuts_only_where_its_engine_does(replay):
    for table, text in ((flink, "ab"), (ksqldb, "abc")):
        assert replay(table("v STRING") + "SELECT CAST(v AS VARCHAR(2)) FROM t", {"v": "abc"}) == [(text,)]


def test_ignore_parse_errors_keeps_the_rest_of_the_row(replay):
    sql = flink("n INT, s STRING, l ARRAY<INT>, r ROW<a INT, b STRING>", ", 'json.ignore-parse-errors' = 'true'") + "SELECT *, r.a AS x FROM t"
    assert replay(sql, {"n": "x", "s": "kept", "l": [1, {"a": []}, 3], "r": {"a": "x", "b": "kept"}}, {"n": 1, "l": 7}, "{") == [
        (None, "kept", [1, None, 3], {"a": None, "b": "kept"}, None), (1, None, None, None, None), "MALFORMED_RECORD"]
    assert replay(flink("n INT, s STRING", ", 'format' = 'csv', 'csv.ignore-parse-errors' = 'true'") + "SELECT * FROM t", "x,kept") == [(None, "kept")]


@pytest.mark.parametrize(("value", "in_flink", "in_ksqldb"), [
    ("LN(d)", None, None), ("SQRT(d - 1)", None, None), ("1 / d", None, None), ("TO_TIMESTAMP(s)", None, None), ("FROM_BASE64(s)", None, None),
    ("TO_TIMESTAMP(s, 'yyyy-MM-dd')", None, None), ("TO_DATE(s)", None, None), ("CAST(b AS DECIMAL(4,1))", None, None),
    ("CAST(s AS INT)", "INVALID_ARGUMENT", None), ("b / (b - b)", "DIVIDE_BY_ZERO", None), ("b * b", "OVERFLOW", "OVERFLOW"),
    ("GREATEST(CAST(NULL AS DOUBLE), d, d - 1)", None, 0), ("LEAST(s, CAST(NULL AS STRING))", None, "?")])
def test_a_call_without_a_result_keeps_its_row(replay, value, in_flink, in_ksqldb):
    for table, wanted in ((flink, in_flink), (ksqldb, in_ksqldb)):
        rows = replay(table("d DOUBLE, s STRING, b BIGINT") + f"SELECT {value} AS x FROM t", {"d": 0, "s": "?", "b": 2**62})
        assert rows == [wanted if str(wanted).isupper() else (wanted,)], table


@pytest.mark.parametrize(("sql", "cause"), [
    (ksqldb("n INT") + "SELECT COUNT(*) FROM t WINDOW SESSION (1 MINUTE)", "GRACE PERIOD"),
    (ksqldb("n INT") + "SELECT a.n FROM t a JOIN t b WITHIN 1 HOUR ON a.n = b.n", "GRACE PERIOD"),
    (ksqldb("n INT") + """CREATE TABLE a AS SELECT COUNT(*) AS c FROM t WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 MINUTE);
                          SELECT COUNT(*) FROM t WINDOW HOPPING (SIZE 2 HOURS, ADVANCE BY 1 HOUR)""", "GRACE PERIOD"),
    (flink("n INT") + "SELECT n FROM t /*+ OPTIONS('scan.stream.initpos' = 'TRIM_HORIZON') */", "this hint"),
    (flink("n INT") + "CREATE TABLE o (n INT); INSERT INTO o /*+ options ('format' = 'csv') */ /*+ a */ SELECT n FROM t", "this hint"),
    (flink("n INT") + "SELECT /*+ LOOKUP('table' = 't', 'retry-predicate' = 'lookup_miss') */ n FROM t", "this hint"),
    (flink("s STRING") + "SELECT REGEXP_REPLACE(s, 'USD', '$1') FROM t", "plain text"),
    (flink("s STRING") + "SELECT s FROM t WHERE s SIMILAR TO 'a.c'", "a dot"),
    (flink(TIME) + "SELECT COUNT(*) FROM t GROUP BY FLOOR(ts TO MINUTE)", "rounded event time"),
    (flink("n INT, " + TIME) + "SELECT n, ts FROM t GROUP BY n, ts", "GROUP BY the event time"),
    (flink(TIME) + "SELECT COUNT(*) FROM (SELECT CAST(ts AS DATE) AS d FROM t) GROUP BY d", "rounded event time"),
    (flink("n INT, " + TIME) + "SELECT n FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY FLOOR(ts TO HOUR) ORDER BY n) = 1", "rounded event time"),
    ("CREATE TABLE t (s STRING); SELECT LEFT(s, -1) FROM t", "negative length")])
def test_what_would_lose_something_is_refused(replay, sql, cause):
    assert cause in replay(sql)


@pytest.mark.parametrize("query", [
    "SELECT /*+ BROADCAST(t), LOOKUP('table' = 'options', 'async' = 'true') */ n FROM t /* OPTIONS() */",
    "SELECT COUNT(*) FROM t GROUP BY DATE_FORMAT(ts, 'yyyy-MM-dd')",
    "SELECT REGEX_REPLACE('a', 'a', '$1', 1, 0) FROM t",
    """SELECT SUM(n) FROM (SELECT * FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' HOUR))) GROUP BY window_start, window_end"""])
def test_what_loses_nothing_runs(replay, query):
    assert len(rows := replay(flink("n INT, " + TIME) + query, {"n": 1, "ts": "2026-03-01 10:00:00"})) == 1 and isinstance(rows[0], tuple), rows
