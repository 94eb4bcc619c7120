"""The budgets of planning and of a row's expressions, through `weir sql replay` under a limit on memory."""
import json
import re
import subprocess

import pytest

TABLE = "CREATE TABLE s (m STRING, n INT) WITH ('stream' = 's');"
WORDS = "the quick brown fox " * 20000


@pytest.fixture
def replay(bin_dir, tmp_path):
    def run(sql, *records, mib=400):
        """The first column of each row, or an error's message; of code that is rejected, what is printed."""
        (tmp_path / "sql").write_text(TABLE + sql)
        (tmp_path / "in").write_text("".join(json.dumps({"at": "2026-03-01 10:00:00", "key": "k", "data": one}) + "\n" for one in records))
        done = subprocess.run(["prlimit", "--cpu=60", f"--data={mib << 20}", f"{bin_dir}/weir", "sql", "replay", "--emit-changes", "sql", "in"], cwd=tmp_path,
                              capture_output=True, text=True)
        assert done.returncode >= 0, done.stderr
        rows = [json.loads(line)["row"] for line in done.stdout.splitlines()]
        return done.stderr if done.returncode else [row.get("MESSAGE", next(iter(row.values()))) for row in rows]

    return run


def nested(form, depth, text="m"):
    for level in range(depth):
        text = form.format(text, level)
    return text


def each(form, count, between=""):
    return between.join(form.format(i, i + 1) for i in range(count))


@pytest.mark.main
def test_nullif_computes_its_argument_once(replay):
    value = nested("NULLIF({}, 'none{}')", 60)
    assert replay(f"SELECT {value} FROM s", {"m": "a"}, {"m": "none30"}, {}) == ["a", None, None]


WIDE = f"CREATE TABLE w ({each('c{} INT', 890, ',')}) WITH ('stream' = 'w');"
DOUBLING = each("CREATE VIEW v{1} AS SELECT * FROM v{0} UNION ALL SELECT * FROM v{0};", 9)
TOO_MUCH = {
    "arguments": f"CREATE FUNCTION f(x INT) RETURNS INT CONTAINS SQL RETURN x + x; SELECT {nested('f({})', 60, 'n')} FROM s",
    "bodies": each("CREATE FUNCTION f{0}(x INT) RETURNS INT CONTAINS SQL RETURN f{1}(x) + f{1}(x);", 40) +
              "CREATE FUNCTION f40(x INT) RETURNS INT CONTAINS SQL RETURN x; SELECT f0(n) FROM s",
    "rewrites": f"SELECT {nested('SIGN({})', 40, 'n')} FROM s",
    "many rewrites": f"SELECT {each(nested('SIGN({})', 9, 'n'), 800, ',')} FROM s",
    "unused function": f"CREATE FUNCTION f(x INT) RETURNS INT CONTAINS SQL RETURN {nested('SIGN({})', 9, 'x')};"
                       f"CREATE VIEW v0 AS SELECT n FROM s; {DOUBLING} SELECT * FROM v9",
    "views": "CREATE VIEW v0 AS SELECT n FROM s;" + each("CREATE VIEW v{1} AS SELECT * FROM v{0} UNION ALL SELECT * FROM v{0};", 30) + "SELECT * FROM v30",
    "unread views": f"CREATE VIEW v0 AS SELECT n FROM s; {DOUBLING}" + each("CREATE VIEW u{} AS SELECT n FROM v9;", 2000),
    "names": f"{WIDE} CREATE VIEW v AS SELECT {nested('SIGN({})', 7, 'c889')} AS x FROM w;" + each("CREATE VIEW u{} AS SELECT x FROM v;", 2000),
    "with": each("CREATE VIEW u{} AS WITH a0 AS (SELECT n FROM s)," + each("a{1} AS (SELECT n FROM a{0} UNION ALL SELECT n FROM a{0})", 8, ",") +
                 " SELECT n FROM a8;", 200),
}


@pytest.mark.parametrize("name", TOO_MUCH)
def test_code_that_multiplies_is_rejected_with_its_limit(replay, name):
    assert re.search(r"(limit (of|is)|more than) \d+", replay(TOO_MUCH[name], mib=700))


def test_a_wide_pivot_is_planned(replay):
    sums = each("SUM(CASE WHEN m = 'a' AND n = {0} THEN c{0} END)", 250, ",")
    assert replay(f"CREATE VIEW w AS SELECT {each('n + 5 AS c{}', 800, ',')}, m, n FROM s; SELECT {sums} FROM w GROUP BY m", {"m": "a", "n": 0}) == [5]


def test_many_functions_and_views_are_planned(replay):
    code = each("CREATE FUNCTION f{0}(x INT) RETURNS INT CONTAINS SQL RETURN CASE WHEN x IN (1, 2, 3, 4, 5, 6, 7, 8) THEN x * {0} END;"
                "CREATE VIEW v{0} AS SELECT f{0}(n) AS n FROM s;", 100)
    assert replay(code + each("SELECT n FROM v{}", 50, " UNION ALL "), {"n": 1}) == list(range(50))


@pytest.mark.parametrize("query", [
    pytest.param("SELECT CHAR_LENGTH(t) / 1000 FROM (SELECT REPEAT(m, n) AS t FROM s)", marks=pytest.mark.main),
    "SELECT n FROM s WHERE LEFT(REPEAT(m, n), 1) = '-'",
    "SELECT MAX(n) FROM s GROUP BY TUMBLE(ROWTIME, INTERVAL '1' MINUTE), n, LEFT(REPEAT(m, n), 1) HAVING COUNT(*) = 1",
    "SELECT a.n FROM s a JOIN s b ON a.n = b.n AND LEFT(REPEAT(a.m, b.n), 1) = '-'",
])
def test_large_texts_are_computed_for_a_few_rows_at_a_time(replay, query):
    sizes = list(range(1000, 1256))
    assert replay(query, *({"m": "-" * 1000, "n": n} for n in sizes), mib=128) == sizes


@pytest.mark.parametrize(("value", "large", "limit"), [
    pytest.param(each("CHAR_LENGTH(LEFT(REPEAT(m, 10000), 1))", 14, "*"), "-" * 1000, "128 MiB", marks=pytest.mark.main, id="text"),
    pytest.param("SIGN(CHAR_LENGTH(REPEAT(m, 10000) || REPEAT(m, 10000)))", "-" * 1000, "16 MiB", id="value"),
    pytest.param("IF(m ~ '[a-z]+@', 0, 1)", "a" * 400000 + " @", "million steps", id="regex"),
    pytest.param("IF(m ~ '^(a+)+$', 0, 1)", "a" * 60 + "!", "backtracking", id="backtracking"),
    pytest.param("IF(m LIKE '%' || LEFT(m, 100000) || 'b', 0, 1)", "a" * 400000, "million steps", id="like"),
    pytest.param("IF(TRIM(REPEAT('b', 400000) || 'a' FROM m) = '', 0, 1)", "a" * 400000, "million steps", id="trim"),
])
def test_only_the_row_that_exceeds_its_budget_fails(replay, value, large, limit):
    results = replay(f"SELECT n * {value} FROM s", *({"m": large if n == 3 else "-", "n": n} for n in range(6)))
    assert [one for one in results if isinstance(one, int)] == [0, 1, 2, 4, 5]
    assert [limit in one for one in results if isinstance(one, str)] == [True]


@pytest.mark.parametrize(("value", "joins", "elements"), [pytest.param("m", 1, 50000, marks=pytest.mark.main), ("x0", 6, 100)])
def test_a_row_that_unnest_multiplies_is_one_error(replay, value, joins, elements):
    query = f"SELECT {value} FROM s" + each(" CROSS JOIN UNNEST(SPLIT(m, ',')) AS t{0}(x{0})", joins)
    *rows, error = sorted(replay(query, {"m": "a"}, {"m": "x," * elements}, {"m": "b"}))
    assert rows == ["a", "b"]
    assert "UNNEST makes of this row exceed the limit of 33 million steps" in error


@pytest.mark.main
def test_a_large_array_gives_each_row_and_error_once(replay):
    query = "SELECT COUNT(*) FROM s CROSS JOIN UNNEST(SPLIT(m, ',')) AS t(x) WHERE 1 / CAST(x AS INT) = 1"
    *counts, error = sorted(replay(query, {"m": "1," * 3000 + "0"}), key=lambda one: isinstance(one, str))
    assert counts == list(range(1, 3001))
    assert "division by zero" in error


@pytest.mark.main
def test_ordinary_patterns_match_long_text(replay):
    def value(expression, text):
        return replay(f"SELECT {expression} FROM s", {"m": text})[0]

    assert value(r"""REGEXP_EXTRACT(m, 'msg="((?:[^"\\]|\\.)*)"', 1)""", f'msg="{WORDS[:100000]}"') == WORDS[:100000]
    assert value("m ~ '.*ERROR.*'", "ERROR " + WORDS) is True
    assert value(r"REGEXP_REPLACE(m, '\s+', '_')", WORDS) == WORDS.replace(" ", "_")
    assert value(f"REGEXP_EXTRACT(m, '{each('w{}x', 2500, '|')}')", WORDS[:1000] + "w2499x") == "w2499x"


@pytest.mark.main
@pytest.mark.parametrize(("pattern", "matching", "other"), [
    ("'[^0-9]+'", "abc", "123"), ("'[a-z_]+'", "a_b", "a.b"), ("'[%]_'", "%a", "*a"), ("'[]_]%'", "_ab", ".ab"), ("'[^]_]'", ".", "_"),
    ("'[[:DIGIT:]_]+_'", "1_x", "1.x"), ("'a.^$'", "a.^$", "ab^$"), ("'a'", "a", "a\n"), ("'#[_#%' ESCAPE '#'", "[a%", "[ab"), (r"'a\_\d'", "a_1", "a.1"),
])
def test_similar_to(replay, pattern, matching, other):
    assert replay(f"SELECT m SIMILAR TO {pattern} FROM s", {"m": matching}, {"m": other}) == [True, False]


def test_the_copies_of_an_array_share_a_budget_behind_state(replay):
    sql = """CREATE VIEW d AS SELECT m, x, COUNT(*) OVER (PARTITION BY x ORDER BY ROWTIME) AS c FROM s, UNNEST(CAST(m AS ARRAY<INT>)) t(x);
             SELECT y FROM d, UNNEST(d.m) u(y) WHERE x + c < 0"""
    rows = replay(sql, {"m": str(list(range(4000)))}, {"m": str([-7] + [1] * 300)})
    assert any("UNNEST" in row and "limit" in row for row in rows)
    assert rows.count("1") == 300
