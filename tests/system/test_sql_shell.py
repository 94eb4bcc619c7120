"""`weir sql` over existing records: what it reads, and how it prints and stops."""
import contextlib
import csv
import datetime
import io
import json
import os
import pty
import re
import signal
import subprocess
import time
import tty

import pytest
from harness import patient
from harness.feeder import Feeder
from test_printable import OUR_COLOURS, on_terminal

pytestmark = pytest.mark.cluster(settings=["limit-write-records=0", "limit-write-bytes=0"])


def put(cluster, stream, rows, *options):
    """Returns a moment between these records and the next."""
    cluster.run("weir", "put", stream, *options, stdin="".join((row if isinstance(row, str) else json.dumps(row)) + "\n" for row in rows))
    time.sleep(0.05)
    moment = datetime.datetime.now(datetime.UTC).isoformat(sep=" ", timespec="milliseconds").removesuffix("+00:00")
    time.sleep(0.05)
    return moment


def ask(cluster, sql, *options):
    """The rows, and how many records were read."""
    said = cluster.run("weir", "sql", "-c", sql, *(options or ["--until-now"]))
    return [json.loads(line)["row"] for line in said.stdout.splitlines()], int(re.search(r"(\d+) records read", said.stderr)[1])


@pytest.fixture(scope="module")
def moments(cluster):
    """Between three hundreds of records, of which the last follows a split."""
    cluster.create("history", 2)
    found = [put(cluster, "history", ({"n": n} for n in range(first, first + 100))) for first in (0, 100)]
    cluster.run("weirctl", "shard", "split", "history", "0")
    put(cluster, "history", ({"n": n} for n in range(200, 300)))
    return found


@pytest.mark.main
@pytest.mark.parametrize(("condition", "rows", "read"), [
    ("TRUE", range(300), 300),
    ("ROWTIME < {a}", range(100), 100),
    ("{b} <= ROWTIME AND n <> 299", range(200, 299), 100),
    ("APPROXIMATE_ARRIVAL_TIME BETWEEN {a} AND {b}", range(100, 200), 100),
    ("ROWTIME + INTERVAL '1' DAY > {b} + INTERVAL '24' HOUR", range(200, 300), 100),
    ("ROWTIME < {a} OR ROWTIME > {b}", [*range(100), *range(200, 300)], 300),
    ("ROWTIME > {b} OR n = 1", [1, *range(200, 300)], 300),
    ("NOT ROWTIME > {a}", range(100), 300),
    ("ROWTIME < {a} AND ROWTIME > {b}", [], 0),
    ("CAST(ROWTIME AS DATE) = DATE '2026-03-01'", [], 0),
    ("ROWTIME < NOW() - INTERVAL '1' DAY", [], 0),
    ("FLOOR(ROWTIME TO HOUR) <= {a}", None, None),
])
def test_a_condition_on_the_arrival_bounds_the_read(cluster, moments, condition, rows, read):
    condition = condition.format(a=f"TIMESTAMP '{moments[0]}'", b=f"TIMESTAMP '{moments[1]}'")
    found, count = ask(cluster, f"SELECT n FROM history WHERE {condition}")
    unbounded = [row["n"] for row in ask(cluster, f"SELECT n, {condition} AS chosen FROM history")[0] if row["chosen"]]
    assert sorted(row["n"] for row in found) == sorted(unbounded)
    assert rows is None or (sorted(unbounded), count) == (list(rows), read)


@pytest.mark.main
def test_a_bound_is_exact_to_the_millisecond(cluster, moments):
    times = sorted(row["t"] for row in ask(cluster, "SELECT CAST(ROWTIME AS STRING) AS t FROM history")[0])
    middle = times[150]
    for sign, count in ("<", times.index(middle)), ("=", times.count(middle)), (">=", 300 - times.index(middle)):
        rows, read = ask(cluster, f"SELECT n FROM history WHERE ROWTIME {sign} TIMESTAMP '{middle}'")
        assert len(rows) == read == count


@pytest.mark.main
def test_every_reader_of_an_input_gets_its_records(cluster, moments):
    early, late = (f"SELECT n FROM history WHERE ROWTIME {sign} TIMESTAMP '{moments[0]}'" for sign in "<>")
    assert len(ask(cluster, f"{early} UNION ALL {late}")[0]) == 300
    assert len(ask(cluster, f"{early} UNION ALL SELECT n FROM history")[0]) == 400
    early_max = f"SELECT MAX(n) FROM history WHERE ROWTIME < TIMESTAMP '{moments[0]}'"
    assert ask(cluster, f"SELECT COUNT(*) AS n FROM history WHERE n > ({early_max})")[0] == [{"n": 200}]
    assert ask(cluster, "SELECT COUNT(*) > 0 AS found FROM history WHERE ROWTIME >= (SELECT MAX(ROWTIME) FROM history)")[0] == [{"found": True}]
    assert ask(cluster, f"SELECT COUNT(*) AS n FROM ({early}) a RIGHT JOIN history b ON a.n = b.n")[0] == [{"n": 300}]
    declared = "CREATE TABLE h (n INT, arrived AS PROCTIME()) WITH ('stream' = 'history');"
    rows, read = ask(cluster, f"{declared} SELECT n FROM (SELECT n, arrived AS t FROM h) WHERE t < TIMESTAMP '{moments[0]}'")
    assert len(rows) == read == 100


@pytest.mark.main
def test_until_ends_a_query_that_begins_at_the_oldest_record(cluster, moments):
    first, second = (moment.replace(" ", "T") + "Z" for moment in moments)
    for options, wanted in (["--until", second], range(200)), (["--from", first, "--until", second], range(100, 200)), \
            (["--until", "now"], range(300)), (["--until", "2100-01-01"], range(300)), (["--until", "2020-01-01"], []):
        rows, read = ask(cluster, "SELECT n FROM history", *options)
        assert sorted(row["n"] for row in rows) == list(wanted) and read == len(wanted)
    for options, cause in (["--from", second, "--until", first], "not after"), (["--until", "oldest"], "a time"), (["--until", "soon"], "--until"):
        said = cluster.run("weir", "sql", "-c", "SELECT n FROM history", *options, check=False)
        assert said.returncode != 0 and cause in said.stderr and not said.stdout


@pytest.mark.main
def test_csv_and_a_table_keep_text_as_text(cluster):
    cluster.create("notes", 1)
    put(cluster, "notes", [{"note": 'a,"b"\nc', "n": -1.5}, {"note": "=cmd()", "n": 20}, {"note": "", "n": None}, {"note": None, "n": 3}])
    query = "sql", "--until-now", "-c", 'SELECT note AS ">note", n FROM notes'
    text = cluster.run("weir", *query, "--csv").stdout
    assert text == '">note","n"\n"a,""b""\nc",-1.5\n"\'=cmd()",20\n"",\n,3\n'
    assert next(csv.DictReader(io.StringIO(text))) == {">note": 'a,"b"\nc', "n": "-1.5"}
    assert OUR_COLOURS.sub("", on_terminal(cluster, *query, "--quiet")).splitlines() == [
        ">note            n",
        r'a,"b"\u000ac  -1.5',
        "=cmd()          20",
        "              NULL",
        "NULL             3"]
    assert cluster.run("weir", "sql", "--until-now", "--csv", "-c", "SELECT n FROM notes WHERE n > 99").stdout == '"n"\n'
    assert "exclude" in cluster.run("weir", *query, "--csv", "--json", check=False).stderr
    with open("/dev/full", "w") as full:
        said = subprocess.run(["weir", *query, "--csv"], env=cluster.env, stdout=full, stderr=subprocess.PIPE, text=True, check=False)
    assert said.returncode != 0 and "cannot be written" in said.stderr


@pytest.fixture(scope="module")
def untidy(cluster):
    def record(n):
        row = {"n": n, "at": 1772359200 + n if n < 30000 or n % 2 else (1772359200 + n) * 1000, "city": f'K\u00f6ln "{n % 7}"'}
        row |= {"d": n % 5000, "pad": os.urandom(60).hex()} | ({f"late{n}": 1} if 10000 <= n < 25000 and n % 500 == 0 else {})
        return "{broken" if n % 9001 == 9000 else [row, row] if n % 1000 == 999 else row
    cluster.create("untidy", 4)
    put(cluster, "untidy", map(record, range(30010)))


@pytest.mark.usefixtures("untidy")
@pytest.mark.parametrize("sql", [
    "SELECT * FROM untidy",
    "SELECT n, city FROM untidy WHERE city LIKE '%3\"' AND 5000 / d > 100",
    "CREATE TABLE u (n INT, `at` TIMESTAMP) WITH ('stream' = 'untidy'); SELECT n, `at` FROM u WHERE MOD(n, 3) = 0",
    "SELECT city, COUNT(*), SUM(n) FROM untidy WHERE NULLIF(d, 7) < 100 GROUP BY city",
])
def test_threads_change_no_result(cluster, sql):
    def run(*prefix):
        said = subprocess.run([*prefix, "weir", "sql", "--until-now", "-c", sql], env=cluster.env, capture_output=True, text=True, check=True)
        return said.stdout, sorted(said.stderr.splitlines())
    several = run()
    assert several == run("taskset", "-c", str(min(os.sched_getaffinity(0))))
    assert several[0] and "invalid JSON" in str(several[1]) and ("*" not in sql[:8] or "leaves out the field late" in str(several[1]))


@pytest.mark.usefixtures("untidy")
def test_limit_stops_the_read(cluster):
    rows, read = ask(cluster, "SELECT n FROM untidy WHERE d > 5 LIMIT 3")
    assert len(rows) == 3 and read < 3000


def test_a_period_has_its_own_fields(cluster):
    cluster.create("grown", 1)
    change = put(cluster, "grown", ({"n": n, "old": 1} for n in range(300)))
    put(cluster, "grown", [{"n": 300, "added": 2}])
    assert ask(cluster, "SELECT * FROM grown", "--from", change + "Z", "--until-now") == ([{"n": 300, "old": None, "added": 2}], 1)


@pytest.mark.main
def test_columns_come_from_the_whole_period(cluster):
    cluster.create("drifted", 2)
    usual = {"zip": 50667, "total": 9, "at": "2026-03-01 10:00:00", "items": [{"sku": "a", "qty": 9}], "pad": ""}
    odd = [{"zip": "SW1", "coupon": "VIP"}, {"total": "10.5", "at": ""}, {"total": "", "items": [{"sku": "b", "qty": 10}]}]
    put(cluster, "drifted", (usual | {"pad": os.urandom(100).hex()} | row for row in [{}] * 1500 + odd + [{}] * 1500))
    for sql, wanted in [("COUNT(zip), COUNT(coupon), MAX(total), COUNT(total), MAX(HOUR(`at`)) FROM drifted", [3003, 1, 10.5, 3002, 10]),
                        ("MAX(i.qty), SUM(i.qty * 2) FROM drifted, UNNEST(items) AS t(i)", [10, 54056]),
                        ("items[1].sku, MAX(items[1].qty) FROM drifted GROUP BY items[1].sku ORDER BY 2 DESC LIMIT 1", ["b", 10])]:
        said = cluster.run("weir", "sql", "--until-now", "-c", "SELECT " + sql)
        assert list(json.loads(said.stdout)["row"].values()) == wanted
        assert " 0 errors" in said.stderr and said.stderr.count("has numbers and text") == ("zip" in sql)
    assert list(ask(cluster, "SELECT * FROM drifted LIMIT 1")[0][0]) == [*usual, "coupon"]


def test_a_long_period_has_the_columns_of_its_newest_records(cluster):
    cluster.create("long", 1)
    put(cluster, "long", ({"n": n, "pad": os.urandom(20).hex()} | ({"added": 1} if n >= 24990 else {}) for n in range(25000)))
    assert ask(cluster, "SELECT COUNT(added) AS n FROM `long`") == ([{"n": 10}], 25000)


def test_an_empty_stream_has_no_rows(cluster):
    cluster.create("empty", 2)
    assert ask(cluster, "SELECT * FROM empty") == ([], 0)
    assert ask(cluster, "SELECT COUNT(*) AS n FROM empty") == ([{"n": 0}], 0)


def test_a_query_ends_although_producers_go_on(cluster):
    cluster.create("busy", 2)
    put(cluster, "busy", ({"n": -n} for n in range(1, 1001)))
    with Feeder(cluster, "busy", 5000, lambda n: f'{{"n": {n}}}'):
        assert len(ask(cluster, "SELECT n FROM busy WHERE n < 0")[0]) == 1000


@pytest.mark.usefixtures("untidy")
@pytest.mark.parametrize("source", ["untidy", "(SELECT pad FROM untidy ORDER BY n LIMIT 30000)"], ids=["while it reads", "behind the end"])
def test_ctrl_c_prints_no_partial_result(cluster, source):
    slow = f"SELECT COUNT(*) AS counted FROM {source} WHERE REGEXP_REPLACE(REPEAT(pad, 20), '[a-f]+', '') <> ''"
    ours, theirs = pty.openpty()
    tty.setraw(theirs)
    with subprocess.Popen(["weir", "sql", "--until-now", "-c", slow], env=cluster.env, stdout=theirs, stderr=theirs) as query:
        os.close(theirs)
        shown = b""
        with contextlib.suppress(OSError), open(ours, "rb", buffering=0) as terminal:
            while not re.search(rb"[1-9]\d* records read in [1-9] s, up to 2", shown):
                shown += terminal.read(65536)
            query.send_signal(signal.SIGINT)
            while part := terminal.read(65536):
                shown += part
        assert query.wait(patient(60)) != 0
    assert b"\r\x1b[Kweir: stopped" in shown and b"counted" not in shown


def test_a_shard_that_cannot_be_read_fails_the_query(own_cluster):
    own_cluster.create("gone", 1)
    put(own_cluster, "gone", ({"n": n, "pad": os.urandom(2000).hex()} for n in range(5000)))
    with subprocess.Popen(["weir", "sql", "--until-now", "--timeout", "8s", "-c", "SELECT * FROM gone"], env=own_cluster.env,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as query:
        query.stdout.readline()
        for number in 1, 2, 3:
            own_cluster.local("kill", f"broker-{number}")
        _, errors = query.communicate(timeout=patient(60))
    assert query.returncode == 4 and "cannot be read: no broker answers" in errors
