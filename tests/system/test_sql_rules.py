"""There is one set of SQL rules: stored applications get them when the cluster's upgrade is finished."""
import json

import pytest
from old_programs import programs_of

from harness import Cluster, wait_for, wait_until
from harness.clients import client
from harness.registry import Registry
from harness.sql import expire_input, lines, output, rows_of

STAYS = "CREATE TABLE f (k INT, arrive DATE, depart DATE, price INT, note STRING);"
INPUT = "CREATE INPUT f (k INT, note VARCHAR(9)) FROM STREAM 'f' FORMAT JSON;"
STAY = {"k": 1, "arrive": "2026-03-01", "depart": "2026-03-04", "price": 100, "note": "abc"}


def selecting(name, select):
    return f"""{INPUT} {select}; CREATE OUTPUT FROM "SELECT" TO STREAM '{name}' FORMAT JSON;"""


def create(c, texts):
    c.create("f", 1)
    for name, text in texts.items():
        c.create(name, 1)
        c.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", stdin=text)


def put_and_expect(c, **last_rows):
    before = {name: len(rows_of(c, name)) for name in last_rows}
    c.run("weir", "put", "f", stdin=lines([STAY]))
    for name, row in last_rows.items():
        wait_for(f"{name} gives {row}", 60, lambda n=name, r=row: rows_of(c, n)[before[n]:] == [r])


def describe(c, name):
    return c.json("weirctl", "sql", "describe", name)


def wait_until_corrected(c, *names):
    for name in names:
        wait_for(f"{name} has the newest rules", 60,
                 lambda n=name: not (found := describe(c, n)).get("old_rules") and found["state"] != "STARTING")


def problems(c):
    findings = json.loads(c.run("weirctl", "health", "--json", check=False).stdout)["findings"]
    return {finding["what_to_do"].split(";")[0].split()[-1]: finding["severity"] for finding in findings if finding["code"] == "sql_old_rules"}


def breaks(c):
    found = json.loads(c.run("weirctl", "upgrade", "check", "--json", check=False).stdout)["breaks"]
    return {each["name"]: each["text"] for each in found if each["code"] == "sql_rules"}


def streams(c):
    return [stream["name"] for stream in c.json("weirctl", "stream", "list", "--all")["streams"]]


def test_applications_of_1_3_are_corrected_when_the_upgrade_is_finished(bin_dir, monkeypatch):
    """Release 1.3 counts seconds in a text that has a multiple of 3600."""
    cheap = "FROM f WHERE price < 18000"
    texts = {"total": STAYS + output("total", "SELECT k, SUM(price) AS n FROM f GROUP BY k"),
             "nights": STAYS + output("nights", f"SELECT (depart - arrive)::INT AS n {cheap}"),
             "stopped": STAYS + output("stopped", f"SELECT (depart - arrive)::INT AS n {cheap}"),
             "summed": STAYS + output("summed", f"SELECT k, SUM((depart - arrive)::INT) AS n {cheap} GROUP BY k"),
             "divided": STAYS + output("divided", "SELECT (depart - arrive)::INT / 86400 AS n FROM f"),
             "kinesis": selecting("kinesis", "SELECT SUBSTRING(note, -1) AS s FROM f"),
             "standard": selecting("standard", "SELECT SUBSTRING(note, -1) AS s, COUNT(*) AS n FROM f GROUP BY note")}
    with Cluster(programs_of("38eb943d6"), controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        create(c, texts)
        put_and_expect(c, total=(1, 100), nights=(259200,), stopped=(259200,), summed=(1, 259200), kinesis=("abc",), standard=("c", 1))
        c.run("weirctl", "sql", "stop", "stopped")
        expire_input(c, monkeypatch)
        c.upgrade(bin_dir, finishes=False)

        expected = {"nights": "kept or rebuilt", "stopped": "kept or rebuilt", "summed": "would be lost", "divided": "for seconds"}
        wait_until(lambda: (found := breaks(c)).keys() == expected.keys() and all(words in found[name] for name, words in expected.items()),
                   60, lambda: f"the check names {breaks(c)}")
        assert "upgrade finish" in c.run("weirctl", "sql", "update", "total", "-", stdin=texts["total"], check=False).stderr
        put_and_expect(c, total=(1, 200), nights=(259200,), summed=(1, 2 * 259200))
        assert {describe(c, name)["version"] for name in texts} == {1} and not problems(c) and "_weir_sql" in streams(c)

        wait_for("the upgrade is finished", 60, lambda: c.run("weirctl", "upgrade", "finish", check=False).returncode == 0)
        wait_until_corrected(c, "total", "nights", "stopped", "kinesis", "standard")
        put_and_expect(c, total=(1, 300), nights=(3,), summed=(1, 3 * 259200), divided=(3,), kinesis=("abc",), standard=("c", 3))
        c.run("weirctl", "sql", "start", "stopped")
        wait_for("its backlog", 60, lambda: rows_of(c, "stopped") == [(259200,), (3,), (3,)])
        wait_for("health names the others", 60, lambda: problems(c) == {"summed": "problem", "divided": "problem"})
        wait_for("the slots are deleted", 60, lambda: "_weir_sql" not in streams(c))

        assert "dialect" in c.run(f"{programs_of('38eb943d6')}/weirctl", "sql", "scale", "standard", "2", check=False).stderr
        assert "--accept-loss" in c.run("weirctl", "sql", "upgrade", "summed", check=False).stderr
        c.run("weirctl", "sql", "upgrade", "summed", "--accept-loss")
        c.run("weirctl", "sql", "update", "divided", "-", stdin=texts["divided"].replace(" / 86400", ""))
        c.run("weirctl", "sql", "update", "standard", "-", stdin=texts["standard"] + " -- it keeps its dialect")
        wait_for("no problem is left", 60, lambda: not problems(c))
        put_and_expect(c, divided=(3,), standard=("c", 4))


def test_a_stored_output_keeps_its_form_until_its_owner_chooses(bin_dir):
    def text(name, options):
        return f"""CREATE TABLE f (k INT PRIMARY KEY NOT ENFORCED, v INT);
            CREATE TABLE o (k INT PRIMARY KEY NOT ENFORCED, v INT) WITH ({options % name}); INSERT INTO o SELECT * FROM f WHERE v > 0;"""

    def enter_and_leave(k, **deletions):
        c.run("weir", "put", "f", "--key", "k", stdin=lines([{"k": k, "v": 1}, {"k": k, "v": 0}, {"k": 0, "v": k}]))
        forms = {"none": [], "row": [f'{{"k":{k},"v":1,"__deleted":true}}'], "tombstone": [""]}
        for name, form in deletions.items():
            last = [f'{{"k":{k},"v":1}}', *forms[form], f'{{"k":0,"v":{k}}}']
            wait_for(f"{name} ends with {last}", 60, lambda n=name, w=last: c.run("weir", "get", n).stdout.splitlines()[-len(w):] == w)

    def stale():
        findings = json.loads(c.run("weirctl", "health", "--json", check=False).stdout)["findings"]
        return {name for name in texts for f in findings if (f["code"], f["severity"]) == ("sql_stale_rows", "problem") and f"stay in {name}:" in str(f)}

    def announced():
        text = c.run("weirctl", "upgrade", "check", check=False).stdout
        return {name for name in texts if f"stay in {name}, which will be a problem" in text}

    def update(name, option=""):
        c.run("weirctl", "sql", "update", name, "-", stdin=texts[name].replace("); INSERT", f"{option}); -- edited\nINSERT"))

    upsert = "'connector' = 'upsert-kafka', 'topic' = '%s', 'key.format' = 'json', 'value.format' = 'json'"
    texts = {name: text(name, options) for name, options in
             {"plain": "'stream' = '%s'", "feed": "'stream' = '%s'", "upsert": upsert, "chosen": upsert + ", 'deletions' = 'true'"}.items()}
    with Cluster(programs_of("38eb943d6"), controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        create(c, texts)
        enter_and_leave(1, plain="none", upsert="row", chosen="row")
        c.upgrade(bin_dir, finishes=False)
        wait_for("the check names those that must choose", 60, lambda: announced() == {"plain", "feed", "upsert"})
        c.finish_upgrade()
        wait_until_corrected(c, *texts)
        enter_and_leave(2, plain="none", upsert="row", chosen="row")
        assert "form of its outputs" in c.run(f"{programs_of('38eb943d6')}/weirctl", "sql", "scale", "plain", "2", check=False).stderr
        for name in texts:
            update(name)
        enter_and_leave(3, plain="none", upsert="row", chosen="row")
        wait_for("health names those that must choose", 90, lambda: stale() == {"plain", "feed", "upsert"})
        for name, choice in {"plain": "true", "feed": "false", "upsert": "tombstones"}.items():
            update(name, f", 'deletions' = '{choice}'")
        enter_and_leave(4, plain="row", feed="none", upsert="tombstone", chosen="row")
        wait_for("no problem is left", 90, lambda: not stale())


@pytest.mark.parametrize("release", ["557dabd", "bc0af23f", "2ec14c71"])
def test_applications_of_earlier_releases_are_corrected_with_their_state(bin_dir, release):
    """Workers of the first keep their positions in slots."""
    pump = f"""{INPUT} CREATE STREAM o (n BIGINT); CREATE OUTPUT FROM o TO STREAM 'counted' FORMAT JSON;
        CREATE PUMP p AS INSERT INTO o SELECT STREAM COUNT(*) OVER (RANGE INTERVAL '1' HOUR PRECEDING) FROM f;"""
    with Cluster(programs_of(release), controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        create(c, {"counted": pump})
        put_and_expect(c, counted=(1,))
        c.upgrade(bin_dir)
        wait_until_corrected(c, "counted")
        put_and_expect(c, counted=(2,))
        wait_for("the slots are deleted", 60, lambda: "_weir_sql" not in streams(c))
        assert rows_of(c, "counted") == [(1,), (2,)]


def test_what_an_old_weirctl_stores_is_corrected_or_named(bin_dir):
    tables = STAYS + "CREATE TABLE t (k INT PRIMARY KEY NOT ENFORCED, v INT, l ARRAY<ROW<x INT>>);"
    queries = {"truth": "k FROM f WHERE note IS TRUE", "keyed": "v FROM t", "anti": "v FROM f ANTI JOIN t USING (k)",
               "whole": "JSON_VALUE(r, '$.x') AS x FROM t, UNNEST(l) AS i(r)"}
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=1, archivists=0) as c:
        for name in "fto":
            c.create(name, 1)
        for name, query in queries.items():
            c.run(f"{programs_of('2ec14c71')}/weirctl", "sql", "create", name, "-", stdin=tables + output("o", f"SELECT {query}"))
        wait_until_corrected(c, "truth", "keyed")
        wait_for("health names the others", 60, lambda: problems(c).keys() == {"anti", "whole"})
        assert "this kind of join" in c.run("weirctl", "sql", "upgrade", "anti", check=False).stderr
        assert {describe(c, name)["state"] for name in queries} == {"RUNNING"}


def test_an_application_of_1_3_goes_on_and_then_follows_renames(bin_dir):
    """It also reads a column that no schema has, for which a new text is refused."""
    with Cluster(programs_of("38eb943d6"), controllers=1, deliveries=1, analysts=1, archivists=0) as c, Registry() as registry:
        registry.define(c)
        old, new = (registry.add(f'syntax = "proto3"; message Order {{ int64 {name} = 1; }}', "PROTOBUF") for name in ("amount", "cents"))

        def put(header, amount, total):
            client(c, "kinesis").put_record(StreamName="orders", PartitionKey="k", Data=header + bytes([0, 8, amount]))
            wait_for(f"the sum {total}", 30, lambda: c.run("weir", "get", "sums").stdout.endswith(f'{{"total":{total},"lacking":0}}\n'))

        for name in ("orders", "sums"):
            c.create(name, 1)
        c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin="""
            CREATE TABLE t (amount BIGINT, misspelt INT) WITH ('topic' = 'orders', 'format' = 'protobuf');
            CREATE STREAM o WITH ('stream' = 'sums') AS SELECT SUM(amount) AS total, COUNT(misspelt) AS lacking FROM t;""")
        put(old, 1, 1)
        c.upgrade(bin_dir, finishes=False)
        put(old, 2, 3)
        c.finish_upgrade()
        wait_for("its correction", 30, lambda: not (found := c.json("weirctl", "sql", "describe", "a")).get("old_rules") and found["state"] == "RUNNING")
        put(new, 4, 7)
        wait_for("the report", 30, lambda: '"misspelt" of "t" has no field' in c.json("weirctl", "sql", "describe", "a").get("trouble", ""))
