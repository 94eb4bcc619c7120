"""SQL over an input that ends gives final rows: those that DuckDB gives for the same records."""
import datetime
import decimal
import json
import os
import subprocess

import duckdb
import pytest

from analytics import questions
from analytics.questions import Asker, Question, spelled

pytestmark = pytest.mark.cluster(controllers=1)
SEED = int(os.environ.get("WEIR_TEST_SEED", 1))
DECLARED = "".join(f"CREATE TABLE {name} ({spelled(columns, False)});\n" for name, columns in questions.TABLES.items())
WATERMARKED = DECLARED.replace("paid BOOLEAN,", "paid BOOLEAN, WATERMARK FOR ts AS ts - INTERVAL '5' SECOND,")
ORDINARY = [
    "SELECT COUNT(*) FROM orders LIMIT 10",
    "SELECT COUNT(*), SUM(total), MAX(ts) FROM orders WHERE total < 0",
    "SELECT customer, SUM(total) AS s FROM orders GROUP BY customer ORDER BY s DESC, customer LIMIT 10",
    "SELECT customer FROM orders GROUP BY customer HAVING COUNT(*) = 1",
    "SELECT id, total FROM orders ORDER BY total DESC, id LIMIT 5 OFFSET 5",
    "SELECT DISTINCT status FROM orders ORDER BY status",
    "SELECT COUNT(DISTINCT customer), AVG(total), MEDIAN(qty) FROM orders",
    "SELECT ship.city, COUNT(*) FROM orders GROUP BY 1 ORDER BY 2 DESC, 1",
    "SELECT DATE_TRUNC('day', ts) AS day, COUNT(*) FROM orders GROUP BY day ORDER BY day",
    "SELECT id FROM orders WHERE total > (SELECT AVG(total) FROM orders) ORDER BY id",
    "SELECT id FROM orders WHERE customer IN (SELECT name FROM customers WHERE tier = 1)",
    "SELECT name FROM customers WHERE name NOT IN (SELECT customer FROM orders WHERE customer IS NOT NULL)",
    "SELECT c.name FROM customers c LEFT JOIN orders o ON o.customer = c.name WHERE o.id IS NULL",
    "SELECT tier FROM (SELECT name, tier FROM customers) c WHERE NOT EXISTS (SELECT * FROM orders o WHERE o.customer = c.name)",
    "SELECT customer, SUM(total) AS total FROM orders GROUP BY customer HAVING total > 100",
    "SELECT d, n - LAG(n) OVER (ORDER BY d) FROM (SELECT CAST(ts AS DATE) AS d, COUNT(*) AS n FROM orders GROUP BY 1) t",
    "SELECT c.tier, SUM(o.total) FROM orders o JOIN customers c ON o.customer = c.name GROUP BY c.tier ORDER BY tier",
    "SELECT AVG(n) FROM (SELECT customer, COUNT(*) AS n FROM orders GROUP BY customer) t",
    "WITH s AS (SELECT customer, SUM(qty) AS n FROM orders GROUP BY customer) SELECT customer FROM s WHERE n = (SELECT MAX(n) FROM s)",
    "SELECT * FROM (SELECT customer, id, ROW_NUMBER() OVER (PARTITION BY customer ORDER BY ts DESC, id) AS r FROM orders) t WHERE r = 1",
    "SELECT status, 100.0 * COUNT(*) / SUM(COUNT(*)) OVER () FROM orders GROUP BY status",
    "SELECT (SELECT COUNT(*) FROM orders) AS a, (SELECT COUNT(*) FROM customers) AS b",
    "SELECT COUNT(*) FROM orders WHERE ts < NOW() - INTERVAL '1' DAY",
]


def plain(value):
    if isinstance(value, datetime.datetime):
        return value.isoformat(" ", "milliseconds")
    if isinstance(value, datetime.date):
        return value.isoformat()
    return float(f"{value:.9g}") + 0.0 if isinstance(value, (int, float, decimal.Decimal)) and not isinstance(value, bool) else value


def rows_of(done):
    assert done.returncode == 0, done.stderr
    return [tuple(map(plain, json.loads(line)["row"].values())) for line in done.stdout.splitlines()]


class History:
    """The same records in streams and in DuckDB."""

    def __init__(self, cluster, folder):
        self.cluster, self.oracle = cluster, duckdb.connect(config={"autoinstall_known_extensions": False})
        self.oracle.execute(questions.DUCKDB_SETTINGS)
        for name, rows in questions.records(SEED, 400).items():
            (path := folder / name).write_text(questions.lines(rows), encoding="utf-8")
            cluster.create(name, shards=3)
            cluster.run("weir", "put", name, stdin=questions.lines(rows))
            self.oracle.execute(f"CREATE TABLE {name} ({spelled(questions.TABLES[name], True)})")
            types = {column: kind for column, kind, *_ in self.oracle.execute(f"DESCRIBE {name}").fetchall()}
            self.oracle.execute(f"INSERT INTO {name} FROM read_json('{path}', columns = {types})")

    def ask(self, text):
        return self.cluster.run("weir", "sql", "--until-now", "-c", text, check=False)

    def difference(self, question, declarations):
        text = spelled(question.text, False)
        done = self.ask(declarations + text)
        if done.returncode != 0 or " 0 errors" not in done.stderr:
            return f"{text}\n{done.stderr[:600]}"
        got, expected = rows_of(done), [tuple(map(plain, row)) for row in self.oracle.execute(spelled(question.text, True)).fetchall()]
        if not question.is_sorted:
            got, expected = sorted(got, key=repr), sorted(expected, key=repr)
        first = next((pair for pair in zip(got, expected) if pair[0] != pair[1]), None)
        return f"{text}\n{len(got)} rows, DuckDB has {len(expected)}; first to differ: {first}" if got != expected else None

    def check(self, asked, declarations):
        wrong = [found for question in asked if (found := self.difference(question, declarations))]
        assert not wrong, f"seed {SEED}: {len(wrong)} of {len(asked)} answers differ\n" + "\n\n".join(sorted(wrong, key=len)[:8])


@pytest.fixture(scope="module")
def history(cluster, tmp_path_factory):
    return History(cluster, tmp_path_factory.mktemp("history"))


@pytest.fixture
def replay(bin_dir, tmp_path):
    def run(sql, records, *options):
        (tmp_path / "sql").write_text(sql)
        given = "".join(json.dumps(record if "table" in record else {"at": "2026-03-01 10:00:00", "data": record}) + "\n" for record in records)
        return subprocess.run([f"{bin_dir}/weir", "sql", "replay", tmp_path / "sql", "-", *options], input=given, capture_output=True, text=True)
    return run


@pytest.mark.parametrize("declarations", [pytest.param("", marks=pytest.mark.main), DECLARED, WATERMARKED], ids=["discovered", "declared", "watermark"])
def test_ordinary_questions(history, declarations):
    history.check([Question(text, "ORDER BY" in text and "OVER" not in text) for text in ORDINARY], declarations)


@pytest.mark.parametrize(("part", "count", "declarations"), [pytest.param(0, 40, DECLARED, marks=pytest.mark.main), (1, 300, DECLARED), (2, 200, "")],
                         ids=["quick", "declared", "discovered"])
def test_generated_questions(history, part, count, declarations):
    asker = Asker(f"{SEED} {part}")
    history.check([asker.question() for _ in range(count)], declarations)


TIMES = [{"ts": f"2026-03-01 {time}"} for time in ("10:00:30", "10:05:00", "10:00:40")] + [{"ts": "2030-01-01 00:00:00"}]
MINUTES = """SELECT window_start, COUNT(*) AS n, RANK() OVER (ORDER BY COUNT(*) DESC, window_start) AS r
    FROM TABLE(TUMBLE(TABLE e, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end"""


@pytest.mark.main
@pytest.mark.parametrize("watermark", ["", ", WATERMARK FOR ts AS ts"])
def test_no_row_is_late_or_too_far_ahead(replay, watermark):
    assert rows_of(replay(f"CREATE TABLE e (ts TIMESTAMP{watermark}); {MINUTES}", TIMES)) == [
        ("2026-03-01 10:00:00.000", 2, 1), ("2026-03-01 10:05:00.000", 1, 2), ("2030-01-01 00:00:00.000", 1, 3)]


@pytest.mark.main
def test_a_window_by_any_time_leaves_rowtime_alone(replay):
    query = """CREATE TABLE e (ts TIMESTAMP); SELECT window_start, COUNT(*), MAX(ROWTIME)
        FROM TABLE(HOP(TABLE e, DESCRIPTOR(ts), INTERVAL '1' DAY, INTERVAL '1' DAY))
        WHERE ROWTIME < TIMESTAMP '2027-01-01 00:00:00' AND ts IS NOT NULL GROUP BY window_start, window_end"""
    assert rows_of(replay(query, [*TIMES, {}])) == [("2026-03-01 00:00:00.000", 3, "2026-03-01 10:00:00.000"),
                                                    ("2030-01-01 00:00:00.000", 1, "2026-03-01 10:00:00.000")]


@pytest.mark.main
def test_a_text_can_ask_for_changes(replay):
    counts, records = "CREATE TABLE e (k INT); SELECT COUNT(*) FROM e", [{"k": 1}] * 3
    assert rows_of(replay(counts, records)) == [(3,)]
    assert rows_of(replay(counts, [])) == [(0,)]
    assert rows_of(replay(counts + " EMIT CHANGES", records)) == rows_of(replay(counts, records, "--emit-changes")) == [(1,), (2,), (3,)]
    assert "--until-now" in replay(counts + " OFFSET 1 EMIT CHANGES", records).stderr


@pytest.mark.main
def test_tables_have_their_last_rows(replay):
    tables = """CREATE TABLE t (k INT, v INT, __deleted BOOLEAN, PRIMARY KEY (k) NOT ENFORCED);
                CREATE TABLE f (k INT) WITH ('path' = 'f.csv', 'format' = 'csv');"""
    records = [*({"table": "f", "data": k} for k in "123"), {"k": 1, "v": 1}, {"k": 2, "v": 2}, {"k": 1, "v": 5}, {"k": 2, "__deleted": True}]
    assert rows_of(replay(tables + "SELECT f.k, v FROM f LEFT JOIN t ON f.k = t.k ORDER BY 1", records)) == [(1, 5), (2, None), (3, None)]
    assert rows_of(replay(tables + "SELECT SUM(v) FROM t WHERE k IN (SELECT k FROM f)", records)) == [(5,)]


@pytest.mark.main
@pytest.mark.parametrize(("query", "cause"), [
    ("SELECT (SELECT k FROM e) FROM e", "has several rows"),
    ("SELECT k FROM e WHERE k IN (SELECT k, k FROM e)", "must select one column"),
    ("SELECT k FROM e a WHERE EXISTS (SELECT 1 FROM e b WHERE b.k > a.k)", "cannot refer to the outer row"),
    ("SELECT k FROM e ORDER BY 2", "no column of this number")])
def test_a_question_without_an_answer_fails(replay, query, cause):
    done = replay("CREATE TABLE e (k INT);" + query, [{"k": 1}, {"k": 2}])
    assert done.returncode != 0 and cause in done.stderr and not done.stdout


def test_memory_is_bounded(replay):
    keys = [n * 7919 % 30011 for n in range(30011)]
    records, table = [{"k": k, "pad": "x" * 300} for k in keys], "CREATE TABLE e (k INT, pad STRING);"
    everything = table + "SELECT k, pad FROM e WHERE k IN (SELECT k FROM e) ORDER BY k DESC"
    assert [row[0] for row in rows_of(replay(everything, records, "--memory", "2"))] == sorted(keys, reverse=True)
    refused = replay(everything, records, "--memory", "2", "--disk", "1")
    assert refused.returncode != 0 and "does not fit" in refused.stderr
    top = replay(table + "SELECT k, pad FROM e ORDER BY k LIMIT 2 OFFSET 1", records, "--memory", "2", "--disk", "0")
    assert [row[0] for row in rows_of(top)] == [1, 2]


def test_a_query_writes_its_final_rows(history):
    history.cluster.create("best", shards=1)
    best = "SELECT customer, COUNT(*) AS n FROM orders GROUP BY customer ORDER BY n DESC, customer LIMIT 3"
    assert history.ask(f"CREATE TABLE best (customer STRING, n BIGINT) WITH ('stream' = 'best'); INSERT INTO best {best}").returncode == 0
    written = [tuple(json.loads(line).values()) for line in history.cluster.run("weir", "get", "best").stdout.splitlines()]
    assert sorted(written, key=repr) == sorted(history.oracle.execute(best).fetchall(), key=repr)


def test_the_declaration_that_discover_prints_allows_questions(history):
    declaration = history.cluster.run("weir", "sql", "discover", "orders").stdout
    assert rows_of(history.ask(f'{declaration} SELECT COUNT(*) FROM "orders"')) == [(400,)]


def test_a_quiet_query_still_counts_its_errors(history):
    done = history.cluster.run("weir", "sql", "--until-now", "--quiet", "-c", "SELECT COUNT(1 / id) FROM orders")
    assert rows_of(done) == [(399,)] and "with errors: 1" in done.stderr
