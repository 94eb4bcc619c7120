"""SQL does not start on a table that has lost rows without consent, nor with a misspelt column, and never feeds its own input."""
import pytest

from harness import unique, wait_for
from harness.sql import expire_input, health, lines, output, restart_later, rows_of

pytestmark = pytest.mark.cluster(controllers=1, analysts=1, deliveries=0, archivists=0)


def refusal(c, *words, sql=None):
    done = c.run(*words, stdin=sql, check=False)
    assert done.returncode != 0
    return done.stderr


def test_a_table_whose_rows_have_expired_needs_consent(own_cluster, monkeypatch, tmp_path):
    c, tables = own_cluster, "CREATE TABLE f (k INT PRIMARY KEY NOT ENFORCED, v INT); CREATE TABLE e (k INT);"
    joined = tables + output("o", "SELECT e.k, f.v FROM e LEFT JOIN f FOR SYSTEM_TIME AS OF PROCTIME() ON e.k = f.k")
    counted = tables + output("p", "SELECT COUNT(*) AS n FROM f")
    for name in "efop":
        c.create(name, 1)
    c.run("weir", "put", "f", stdin=lines([{"k": 1, "v": 7}]))
    c.run("weirctl", "sql", "create", "early", "-", stdin=joined)
    for name in "plain", "filed":
        c.run("weirctl", "sql", "create", name, "-", stdin=tables + output("p", "SELECT k FROM e"))
    c.run("weir", "put", "e", stdin=lines([{"k": 1}]))
    wait_for("the join", 60, lambda: rows_of(c, "o") == [(1, 7)])
    expire_input(c, monkeypatch)

    c.run("weirctl", "sql", "update", "early", "-", stdin=joined.replace("f.v", "f.v + 1 AS v"))
    c.run("weir", "put", "e", stdin=lines([{"k": 1}]))
    wait_for("it has kept its table", 60, lambda: rows_of(c, "o") == [(1, 7), (1, 8)])
    for words, sql in [(("weirctl", "sql", "create", "late", "-"), joined),
                       (("weirctl", "sql", "create", "count", "-", "--from", "trim-horizon"), counted),
                       (("weirctl", "sql", "update", "plain", "-"), joined),
                       (("weirctl", "sql", "update", "early", "-", "--from", "latest"), joined),
                       (("weirctl", "sql", "start", "early", "--from", "latest"), None),
                       (("weir", "sql", "--until-now", "-c", joined), None)]:
        assert "old records of f may have expired" in refusal(c, *words, sql=sql)
        c.run(*words, "--accept-loss", stdin=sql)

    (tmp_path / "joined.sql").write_text(joined)
    (file := tmp_path / "weir.yaml").write_text("sql: {filed: {file: joined.sql}}")
    assert "whose records have expired; needs --accept-loss" in c.run("weirctl", "apply", file, check=False).stdout
    assert "updated SQL application filed" in c.run("weirctl", "apply", file, "--accept-loss").stdout


def test_an_old_stream_that_has_lost_no_record_needs_no_consent(own_cluster, monkeypatch):
    c, sql = own_cluster, "CREATE TABLE f (k INT PRIMARY KEY NOT ENFORCED);" + output("o", "SELECT COUNT(*) AS n FROM f")
    c.create("f", 2)
    c.create("o", 1)
    expire_input(c, monkeypatch)
    wait_for("the first epoch's start expires", 30, lambda: all(shard["log_start"] for shard in c.shards("f")))
    c.run("weir", "sql", "--until-now", "-c", sql)
    c.run("weir", "put", "f", "--key", "k", stdin=lines([{"k": 1}, {"k": 2}]))
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql)
    wait_for("both rows", 60, lambda: (2,) in rows_of(c, "o"))

    restart_later(c, monkeypatch, "+180m")
    c.run("weir", "put", "f", "--key", "k", stdin=lines([{"k": 3}]))
    assert "may have expired" in refusal(c, "weirctl", "sql", "create", "b", "-", "--from", "trim-horizon", sql=sql)


def test_an_application_that_would_feed_itself_is_refused(own_cluster):
    def copying(*pairs):
        return "".join(f"CREATE TABLE from_{a} (k INT) WITH ('stream' = '{a}'); CREATE STREAM to_{b} WITH ('stream' = '{b}') AS SELECT k FROM from_{a};"
                       for a, b in pairs)

    c = own_cluster
    for name in "abcd":
        c.create(name, 1)
    for pairs in ["aa"], ["ab", "ba"]:
        assert "would feed its own input" in refusal(c, "weirctl", "sql", "create", "loop", "-", sql=copying(*pairs))
    assert "would feed its own input" in refusal(c, "weir", "sql", "-c", copying("aa"))
    c.run("weirctl", "sql", "create", "chain", "-", stdin=copying("ab", "bc"))
    c.run("weirctl", "sql", "create", "last", "-", stdin=copying("cd"))
    assert "own input d through the application last" in refusal(c, "weirctl", "sql", "create", "loop", "-", sql=copying("da"))
    assert "own input c through the application chain" in refusal(c, "weirctl", "sql", "update", "last", "-", sql=copying("ca"))
    c.run("weirctl", "sql", "update", "last", "-", stdin=copying("dc"))


def selecting(stream, columns, what="*"):
    return f"CREATE TABLE t ({columns}) WITH ('stream' = '{stream}'); SELECT {what} FROM t"


def test_a_misspelt_column_is_refused_but_a_rare_one_is_not(cluster):
    c, name = cluster, unique("orders")
    c.create(name, 2)
    usual = {"amount": 5, "userId": 1, "ship": {"city": "Bonn"}, "line1": "a", "rate": 1, "errors": 0, "deleted": False, "items": [{"price": 1}]}
    c.run("weir", "put", name, stdin=lines([usual] * 4000 + [{"error": "rare"}] + [usual] * 4000))
    for columns, what, field in [("amout INT", "*", "amount"), ("amuont INT", "*", "amount"), ("user_id INT", "*", "userId"),
                                 ("town STRING MAPPING '$.ship.City'", "*", "city"), ("ship ROW<ctiy STRING>", "ship.ctiy", "city"),
                                 ("p INT MAPPING '$.items[*].prize'", "*", "price")]:
        assert f'is in no record, but the field "{field}" is' in refusal(c, "weir", "sql", "--until-now", "-c", selecting(name, columns, what))
    for columns, what in [("AMOUNT INT, note STRING, line2 STRING, `date` STRING, error STRING", "*"), ("amout INT, amount INT", "amout"),
                          ("amout INT, rate INT", "rate"), ("userId INT PRIMARY KEY NOT ENFORCED", "*")]:
        assert "no record" not in c.run("weir", "sql", "--until-now", "-c", selecting(name, columns, what) + " LIMIT 1").stderr


def test_a_misspelt_column_of_csv_is_read_by_its_position_or_is_an_error(cluster):
    c, name = cluster, unique("csv")
    c.create(name, 1)
    c.run("weir", "put", name, stdin="id,amount\r7,5\n")

    def ask(columns):
        return c.run("weir", "sql", "--until-now", "-c", selecting(name, columns).replace("')", "', 'format' = 'csv', 'csv.header' = 'true')"))

    assert '"amout":5' in ask("id INT, amout INT").stdout
    assert 'the header has no column "amout"' in ask("amout INT, id INT").stderr


def test_a_column_that_turns_out_to_be_misspelt_is_reported(own_cluster):
    c, sql = own_cluster, "CREATE TABLE f (amout INT, note STRING);" + output("o", "SELECT * FROM f")
    for name in "fo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", stdin=sql)
    c.run("weir", "put", "f", stdin=lines([{"amount": 5}]))
    wait_for("the report", 60, lambda: '"amout" of "f" is in no record, but the field "amount" is' in health(c))
    assert c.run("weirctl", "health", check=False).returncode != 0
    assert "is in no record" in refusal(c, "weirctl", "sql", "create", "b", "-", sql=sql)
    assert "is in no record" in refusal(c, "weirctl", "sql", "update", "a", "-", sql=sql.replace("*", "amout"))
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql)  # a text that stays is not refused
    c.run("weir", "put", "f", stdin=lines([{"amount": 6}]))
    wait_for("the report", 60, lambda: len(rows_of(c, "o")) == 2 and "is in no record" in health(c))
    c.run("weir", "put", "f", stdin=lines([{"amout": 7}]))
    wait_for("its end, since the field was only rare", 60, lambda: "is in no record" not in health(c))
