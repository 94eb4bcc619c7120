"""SQL outputs with deletions: applying their records gives the result of the query."""
import collections
import json
import random
import sqlite3
import subprocess

import pytest

from harness import wait_for

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

INPUT = "CREATE TABLE t (id INT, g INT, v INT, PRIMARY KEY (id) NOT ENFORCED);"
OUTPUT = "CREATE TABLE o (k INT, x INT, PRIMARY KEY (k) NOT ENFORCED) WITH ('stream' = 'o', 'deletions' = 'true');"
DEFAULT = OUTPUT.replace(", 'deletions' = 'true'", "")
NAMES = "CREATE TABLE names (g INT, n INT) WITH ('path' = 'names.csv', 'format' = 'csv');"
RANKED = "(SELECT id, v, ROW_NUMBER() OVER (ORDER BY v DESC, id) AS place FROM t) WHERE place <= 3"
QUERIES = {
    "copy": "SELECT id, v FROM t",
    "filter": "SELECT id + 100, v * 2 FROM t WHERE v > 4",
    "groups": "SELECT g, SUM(v) FROM t GROUP BY g",
    "having": "SELECT g, MAX(v) FROM t GROUP BY g HAVING COUNT(*) = 2",
    "groups of groups": "SELECT n, COUNT(*) FROM (SELECT g, COUNT(*) AS n FROM t GROUP BY g) GROUP BY n",
    "top by row": f"SELECT id, place FROM {RANKED}",
    "top by place": f"SELECT place, id FROM {RANKED}",
    "join": "SELECT id, n FROM t JOIN names ON t.g = names.g",
    "left join": "SELECT id, n FROM t LEFT JOIN names ON t.g = names.g",
    "union": "SELECT id, v FROM t WHERE v > 5 UNION ALL SELECT -id - 1, g FROM t WHERE v < 7",
    "shared keys": "SELECT g, g * 2 FROM t",
}


def changes(count, seed=1, keys=10):
    pick = random.Random(seed).randrange
    return [{"id": pick(keys), **({"g": pick(5), "v": pick(10)} if pick(3) else {"__deleted": True})} for _ in range(count)]


def applied(records, key):
    return {k: row for k, row in {row[key]: row for row in records}.items() if not row.get("__deleted")}


def table_of(records):
    return {k: row["x"] for k, row in applied(records, "k").items()}


def result_of(query, records):
    db = sqlite3.connect(":memory:")
    db.executescript("CREATE TABLE t (id, g, v); CREATE TABLE names (g, n); INSERT INTO names VALUES (1, 10), (2, 20)")
    db.executemany("INSERT INTO t VALUES (:id, :g, :v)", applied(records, "id").values())
    return dict(db.execute(query))


@pytest.fixture
def replay(bin_dir, tmp_path):
    def run(sql, records=()):
        """The rows that each record causes, and the errors and warnings."""
        (tmp_path / "sql").write_text(sql)
        times = [f"2026-03-01 10:{n // 60:02}:{n % 60:02}.000" for n in range(len(records))]
        lines = json.dumps({"table": "names", "data": "1,10\n2,20\n"}) + "\n" if "JOIN names" in sql else ""
        lines += "".join(json.dumps({"at": at, "input": "t", "key": "k", "data": data}) + "\n" for at, data in zip(times, records, strict=True))
        done = subprocess.run([f"{bin_dir}/weir", "sql", "replay", "--emit-changes", tmp_path / "sql", "-"], capture_output=True, text=True, input=lines)
        rows = [json.loads(line) for line in done.stdout.splitlines()]
        return [[row["row"] for row in rows if row["rowtime"] == at] for at in times], done.stderr

    return run


@pytest.mark.main
@pytest.mark.parametrize("name", QUERIES)
def test_each_change_writes_exactly_the_difference(replay, name):
    records, written, before = changes(200), [], {}
    caused, said = replay(f"{INPUT}{NAMES}{OUTPUT} INSERT INTO o {QUERIES[name]}", records)
    assert "warning" not in said
    for n, rows in enumerate(caused):
        written += rows
        after = result_of(QUERIES[name], records[:n + 1])
        assert table_of(written) == after, said
        assert sorted(row["k"] for row in rows) == sorted({k for k, _ in before.items() ^ after.items()})
        before = after


@pytest.mark.main
def test_a_row_with_its_time_moves_between_the_parts_of_a_union(replay):
    parts = " UNION ALL ".join(f"SELECT id, v, ROWTIME FROM t WHERE v {test} 5" for test in (">", "<="))
    records, written = changes(100), []
    for n, rows in enumerate(replay(f"{INPUT}{OUTPUT.replace('x INT', 'x INT, changed TIMESTAMP')} INSERT INTO o {parts}", records)[0]):
        written += rows
        assert table_of(written) == result_of(QUERIES["copy"], records[:n + 1])


@pytest.mark.main
@pytest.mark.parametrize("key", ["k", "k, g"])
def test_a_row_whose_computed_key_is_null_is_rejected(bin_dir, tmp_path, key):
    (tmp_path / "sql").write_text(f"""CREATE TABLE t (mail STRING, g INT, v INT, k AS LOWER(mail), PRIMARY KEY ({key}) NOT ENFORCED);
        SELECT SUM(v) AS total FROM t""")
    records = [{"mail": "A", "v": 1}, {"v": 10}, {"mail": "b", "v": 100}, {"mail": "a", "__deleted": True}]
    given = "".join(json.dumps({"at": f"2026-03-01 10:00:0{n}.000", "data": {"g": 1, **data}}) + "\n" for n, data in enumerate(records))
    done = subprocess.run([f"{bin_dir}/weir", "sql", "replay", "--emit-changes", tmp_path / "sql", "-"],
                          input=given, capture_output=True, text=True, check=True)
    rows = [json.loads(line)["row"] for line in done.stdout.splitlines()]
    assert [row.get("total") for row in rows] == [1, None, 101, 100] and "PRIMARY KEY has no value" in rows[1]["MESSAGE"]


@pytest.mark.main
def test_the_latest_row_of_a_key_counts(replay):
    records = [{"id": n, "g": 1, "v": n} for n in (5, 9, 2, 7)] + [{"id": n, "__deleted": True} for n in (9, 7, 2, 5)]
    caused, _ = replay(f"{INPUT}{OUTPUT} INSERT INTO o SELECT g, v FROM t", records)
    assert caused[4:] == [[], [{"k": 1, "x": 2}], [{"k": 1, "x": 5}], [{"k": 1, "x": 5, "__deleted": True}]]


@pytest.mark.main
@pytest.mark.parametrize(("sql", "last"), [
    (f"{INPUT} CREATE TABLE o WITH ('deletions' = 'true') AS SELECT SUM(v) AS x, g FROM t GROUP BY g", {"x": 3, "g": 2, "__deleted": True}),
    (f"{INPUT}{OUTPUT} INSERT INTO o SELECT id, EXTRACT(SECOND FROM ROWTIME) FROM t", {"k": 1, "x": 0, "__deleted": True}),
    (f"{INPUT}{OUTPUT.replace('x INT', '__deleted STRING')} INSERT INTO o SELECT id, 'false' FROM t", {"k": 1, "__deleted": "true"}),
    (f"{INPUT}{OUTPUT} INSERT INTO o SELECT e, v FROM t CROSS JOIN UNNEST(ARRAY[g, g]) AS u(e)", {"k": 2, "x": 3, "__deleted": True}),
    (f"CREATE TABLE t (id INT); {OUTPUT} INSERT INTO o (k) SELECT id FROM t", {"k": 1, "x": None}),
    (f"CREATE TABLE t (id INT); SET 'table.exec.state.ttl' = '1 h'; {OUTPUT} INSERT INTO o SELECT id, COUNT(*) FROM t GROUP BY id HAVING COUNT(*) = 1",
     {"k": 1, "x": 1, "__deleted": True}),
])
def test_other_forms(replay, sql, last):
    caused, said = replay(sql, [{"id": 1, "g": 2, "v": 3}, {"id": 1, "__deleted": True}])
    assert caused[1] == [last], said


@pytest.mark.main
@pytest.mark.parametrize("name", QUERIES)
def test_an_output_has_deletions_unless_it_says_false(replay, name):
    sql = f"{INPUT}{NAMES}{OUTPUT} INSERT INTO o {QUERIES[name]}"
    assert replay(sql.replace(OUTPUT, DEFAULT), changes(50)) == replay(sql, changes(50))
    assert "__deleted" not in str(replay(sql.replace("'true'", "'false'"), changes(50)))


@pytest.mark.main
@pytest.mark.parametrize(("sql", "last"), [
    (f"{INPUT} CREATE TABLE o WITH ('stream' = 'o') AS SELECT id, v FROM t", [{"id": 1, "v": 3, "__deleted": True}]),
    ("CREATE TABLE t (id INT); CREATE STREAM o WITH ('stream' = 'o') AS SELECT id FROM t GROUP BY id HAVING COUNT(*) = 1", [{"id": 1, "__deleted": True}]),
    (f"{INPUT} CREATE TABLE o WITH ('stream' = 'o') AS SELECT v FROM t", []),
])
def test_a_view_has_deletions_if_it_selects_its_key(replay, sql, last):
    assert replay(sql, [{"id": 1, "v": 3}, {"id": 1, "__deleted": True}])[0][1] == last


@pytest.mark.main
def test_an_output_that_cannot_delete_must_say_so(replay):
    sql = f"{INPUT}{DEFAULT} INSERT INTO o SELECT id, v FROM t".replace("'o'", "'o', 'format' = 'csv'")
    assert "add 'deletions' = 'false'" in replay(sql)[1]
    assert replay(sql.replace("'csv'", "'csv', 'deletions' = 'false'"))[1] == ""


@pytest.mark.main
@pytest.mark.parametrize("query", ["SELECT g, v FROM t WHERE v > 1", "SELECT g, SUM(v) FROM t WHERE v > 1 GROUP BY g",
                                   "SELECT g, v FROM t QUALIFY ROW_NUMBER() OVER (PARTITION BY g ORDER BY v) = 1"])
def test_a_result_that_loses_no_key_needs_no_deletions(replay, query):
    assert replay(f"CREATE TABLE t (g INT, v INT); CREATE TABLE o (k INT PRIMARY KEY, x INT) WITH ('format' = 'csv'); INSERT INTO o {query}")[1] == ""


@pytest.mark.main
@pytest.mark.parametrize(("old", "new", "error"), [
    (", PRIMARY KEY (k) NOT ENFORCED", "", "needs a key"),
    ("'stream' = 'o'", "'format' = 'csv'", "only JSON"),
    (" WITH", " PARTITIONED BY (x) WITH", "lose their order"),
    (";", "; CREATE TABLE s (a INT); INSERT INTO o SELECT a, a FROM s;", "also rows that are final"),
    ("'true'", "'yes'", "is not supported"),
    (";", ";" + OUTPUT.replace("TABLE o", "TABLE p") + "INSERT INTO p SELECT id, g FROM t;", "to this stream, too"),
])
def test_refusals(replay, old, new, error):
    assert error in replay(f"{INPUT}{OUTPUT.replace(old, new)} INSERT INTO o SELECT id, v FROM t")[1]


def test_the_output_follows_updates_and_kills(own_cluster):
    """The first update adds a query that reads the output."""
    run, records = own_cluster.run, []
    reader = "CREATE TABLE p WITH ('deletions' = 'true') AS SELECT x AS k, COUNT(*) AS x FROM o GROUP BY o.x;"

    def put():
        records.extend(changes(40, seed=len(records), keys=40))
        run("weir", "put", "t", "--key", "k", stdin="".join(json.dumps(record) + "\n" for record in records[-40:]))

    def stored(stream):
        return table_of(map(json.loads, run("weir", "get", stream).stdout.splitlines()))

    def expect(query, has_reader=True):
        wanted = result_of(query, records)
        wait_for(query, 90, lambda: stored("o") == wanted and (not has_reader or stored("p") == collections.Counter(wanted.values())))

    own_cluster.create("t", 1)
    own_cluster.create("o", 3)
    own_cluster.create("p", 1)
    run("weirctl", "sql", "create", "app", "-", "--from", "trim-horizon", stdin=f"{INPUT}{OUTPUT} INSERT INTO o {QUERIES['copy']}")
    put()
    expect(QUERIES["copy"], has_reader=False)
    assert '"__deleted":true' in run("weirctl", "sql", "tail", "app", "o", "--until-now", "--from", "trim-horizon").stdout
    for name, is_killed in {"copy": False, "filter": False, "groups": True, "union": False, "top by row": True}.items():
        if is_killed:
            own_cluster.local("kill", "analyst-1")
        run("weirctl", "sql", "update", "app", "-", stdin=f"{INPUT}{OUTPUT}{reader} INSERT INTO o {QUERIES[name]}")
        if is_killed:
            own_cluster.local("start", "analyst-1")
        expect(QUERIES[name])
        put()
        expect(QUERIES[name])
    rekeyed = f"{INPUT}{OUTPUT.replace('KEY (k)', 'KEY (x)')} INSERT INTO o {QUERIES['copy']}"
    assert "deletes none of the keys" in run("weirctl", "sql", "update", "app", "-", "--dry-run", stdin=rekeyed).stderr
    run("weirctl", "sql", "update", "app", "-", stdin=f"{INPUT}{OUTPUT.replace('x INT', 'x DOUBLE')} INSERT INTO o {QUERIES['filter']}")
    expect(QUERIES["filter"], has_reader=False)


@pytest.mark.main
@pytest.mark.parametrize(("column", "deletion"), [
    ("__deleted BOOLEAN", {"__deleted": True}), ("`__deleted` STRING", {"__deleted": "true"}), ("__deleted STRING, w INT NOT NULL", {"__deleted": True}),
    ("__deleted STRING, w INT NOT NULL", {"__deleted": "1"}), ("op STRING, __deleted AS op = 'd'", {"__deleted": True}),
    ("op STRING, __deleted AS op = 'd'", {"op": "d"}), ("unread INT", {"__deleted": "true"})])
def test_an_input_may_declare_its_deletions(replay, column, deletion):
    table = INPUT.replace("g INT", column)
    records = [{"id": 1, "v": 3, "w": 0, "__deleted": "false", "op": "c", "unread": "text"}, {"id": 1, **deletion}]
    assert replay(f"{table} SELECT COUNT(*) AS n FROM t", records) == ([[{"n": 1}], [{"n": 0}]], "")
    assert replay(f"{table} SELECT id FROM t", records)[0] == [[{"id": 1}], []]
    assert not replay(f"{table} SELECT id FROM (SELECT * FROM t)", records)[0][1]
    assert len(replay(f"{table} SELECT id FROM t WHERE __deleted IS NOT NULL", records)[0][1]) == ("__deleted" in column)
    assert len(replay(f"{table} SELECT * FROM t", records)[0][1]) == ("__deleted" in column)


@pytest.mark.parametrize(("computed", "shown"), [("gone IS NOT NULL", True), ("gone", "true")])
def test_debezium_deletes_beside_a_computed_column(replay, computed, shown):
    table = "CREATE TABLE t (id INT, gone STRING, __deleted AS {}, PRIMARY KEY (id) NOT ENFORCED) WITH ('format' = 'debezium-json');".format
    events = [{"op": "c", "after": {"id": 1}}, {"op": "c", "after": {"id": 2}}, {"op": "d", "before": {"id": 2}},
              {"op": "u", "after": {"id": 1, "gone": "yes"}}]
    assert replay(f"{table(computed)} SELECT COUNT(*) AS n FROM t", events) == ([[{"n": n}] for n in (1, 2, 1, 0)], "")
    assert replay(f"{table(computed)} SELECT * FROM t", events)[0][2] == [{"id": 2, "gone": None, "__deleted": shown}]
    assert "cannot hold Debezium's deletions" in replay(f"{table('id + 1')} SELECT id FROM t")[1]


def test_another_key_needs_a_new_stream_or_consent(own_cluster):
    sql = f"{INPUT}{OUTPUT} INSERT INTO o {QUERIES['copy']}"
    for name in "to":
        own_cluster.create(name, 1)
    own_cluster.run("weirctl", "sql", "create", "app", "-", stdin=sql)
    rekeyed = sql.replace(OUTPUT, OUTPUT.replace("KEY (k)", "KEY (x)"))
    assert "would keep stale rows" in own_cluster.run("weirctl", "sql", "update", "app", "-", stdin=rekeyed, check=False).stderr
    assert own_cluster.json("weirctl", "sql", "describe", "app")["version"] == 1
    own_cluster.run("weirctl", "sql", "update", "app", "-", "--accept-loss", stdin=rekeyed)


@pytest.mark.parametrize("query", ["SELECT SUM(v) * 10 + g, g FROM t GROUP BY g", "SELECT v * 10 + id, id FROM t", f"SELECT v * 10 + id, place FROM {RANKED}",
                                   "SELECT n + id, id FROM t JOIN names ON t.g = names.g"])
def test_a_changed_key_is_deleted(replay, query):
    records = changes(60)
    assert table_of([row for rows in replay(f"{INPUT}{NAMES}{DEFAULT} INSERT INTO o {query}", records)[0] for row in rows]) == result_of(query, records)


def test_an_output_gains_deletions_with_consent_and_keeps_them(own_cluster):
    run, sql = own_cluster.run, f"CREATE TABLE t (g INT); {DEFAULT} INSERT INTO o SELECT g, COUNT(*) FROM t GROUP BY g"
    for name in "to":
        own_cluster.create(name, 1)
    run("weirctl", "sql", "create", "app", "-", "--from", "trim-horizon", stdin=sql)
    assert "would keep stale rows" in run("weirctl", "sql", "update", "app", "-", stdin=sql + " HAVING COUNT(*) < 2", check=False).stderr
    run("weirctl", "sql", "update", "app", "-", "--accept-loss", stdin=sql + " HAVING COUNT(*) < 2")
    run("weir", "put", "t", stdin='{"g":1}\n{"g":1}\n{"g":2}\n')

    def stored():
        return table_of(map(json.loads, run("weir", "get", "o").stdout.splitlines()))

    wait_for("the deletion", 60, lambda: stored() == {2: 1})
    run("weirctl", "sql", "update", "app", "-", stdin=sql)
    wait_for("the row is back", 60, lambda: stored() == {1: 2, 2: 1})
