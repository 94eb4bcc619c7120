"""An SQL application keeps each record that it cannot use once and whole, and retries it once or refuses."""
import json
import time

import pytest
from harness import unique
from harness.flows import crash, expect_counts, finding, poll, put

pytestmark = pytest.mark.cluster(analysts=1, controllers=1, kafka=True)
SECRET = "DE89370400440532013000"


@pytest.fixture
def name(cluster):
    """Of a new stream, which has an output, and of its application."""
    name = unique("sales")
    cluster.create(name, 2)
    cluster.create(name + "-out", 1)
    yield name
    cluster.run("weirctl", "sql", "delete", name, check=False)


def lines(result):
    return [json.loads(line) for line in result.stdout.splitlines()]


def kept(cluster, name, count):
    def listed():
        found = lines(cluster.run("weirctl", "rejected", "list", "--sql", name, "--json"))
        return len(found) == count and [found]
    return poll(f"{count} rejected records", 90, listed)[0]


def written(cluster, name):
    return lines(cluster.run("weir", "get", name + "-out"))


def run_sql(cluster, verb, name, columns, select, *options, output=""):
    cluster.run("weirctl", "sql", verb, name, "-", *options, stdin=f"""CREATE TABLE t ({columns}) WITH ('stream' = '{name}');
        CREATE STREAM c {output} WITH ('stream' = '{name}-out') AS {select};""")


def create(cluster, name, columns, select, *options, **more):
    run_sql(cluster, "create", name, columns, select, "--from", "trim-horizon", *options, **more)


def retry(cluster, name):
    result = cluster.run("weirctl", "rejected", "retry", "--sql", name, check=False)
    return result.stdout.strip(), result.stderr


def expect_as_in_source(cluster, name, records):
    source = {record["sequence_number"]: record for record in lines(cluster.run("weir", "get", name, "--details"))}
    assert len({record["sequence_number"] for record in records}) == len(records)
    for record in records:
        assert record.items() >= source[record["sequence_number"]].items()


@pytest.mark.main
def test_unreadable_and_failing_records_are_kept_and_retried_once(cluster, name):
    put(cluster, name, [{"id": n, "n": SECRET if n % 10 == 3 else 0 if n % 10 == 7 else 2} for n in range(100)])
    create(cluster, name, "id INT, n INT", "SELECT id, 6 / n AS q FROM t")
    records = kept(cluster, name, 20)
    assert sorted((json.loads(record["data"])["id"], record["code"]) for record in records) == [
        (n, "COERCION" if n % 10 == 3 else "DIVIDE_BY_ZERO") for n in range(100) if n % 10 in (3, 7)]
    expect_as_in_source(cluster, name, records)
    poll("health counts them all", 60, lambda: "rejected 20 records" in (finding(cluster, "flow_rejecting", name) or {}).get("what", ""))
    shown = cluster.run("weirctl", "health", check=False).stdout + cluster.run("weirctl", "sql", "describe", name, "--json").stdout
    assert SECRET not in shown + cluster.run("weirctl", "events").stdout + cluster.log("analyst-1") + cluster.log("controller-1")

    run_sql(cluster, "update", name, "id INT, n INT", "SELECT id, 6 / (n + 1) AS q FROM t")
    assert retry(cluster, name)[0] == "10 accepted, 10 rejected again, 0 refused"
    run_sql(cluster, "update", name, "id INT, n STRING", "SELECT id, 0 AS q FROM t")
    assert retry(cluster, name)[0] == "10 accepted, 0 rejected again, 0 refused"
    assert sorted(row["id"] for row in written(cluster, name)) == list(range(100))
    poll("no finding", 60, lambda: not finding(cluster, "flow_rejecting", name))


@pytest.mark.parametrize("tasks", ["1", "2+1", "2+2"])
def test_late_and_unreadable_records_are_kept_whole_in_every_layout(cluster, kafka, name, tasks):
    def send(rows):
        kafka.kcat("-P", "-t", name, "-K", "|", "-H", "trace=7", stdin="".join(f"k{n % 8}|{json.dumps(row)}\n" for n, row in enumerate(rows)))

    def sales(minute, count, **more):
        return [{"k": n % 8, "n": 1, "ts": f"2026-03-01 10:{minute:02}:10", **more} for n in range(count)]

    cluster.run("weirctl", "stream", "kafka", name, "on")
    kafka.wait_for_topic(name, 2)
    create(cluster, name, "k INT, n INT, ts TIMESTAMP, WATERMARK FOR ts AS ts - INTERVAL '1' SECOND",
           "SELECT window_start, k, SUM(n) AS n FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end, k",
           "--tasks", tasks)
    poll(f"{tasks} tasks", 90, lambda: len(cluster.json("weirctl", "sql", "describe", name)["tasks"]) == sum(map(int, tasks.split("+"))))
    send(sales(0, 16) + sales(5, 16))
    poll("the first window", 90, lambda: len(written(cluster, name)) == 8)
    send(sales(0, 16, order="late") + sales(5, 8, n="x"))
    crash(cluster, "analyst-1")
    send(sales(0, 8, order="late"))
    expect_counts(cluster, f"sql/{name}", delivered=32, rejected=32)
    records = kept(cluster, name, 32)
    assert sorted((record["code"], json.loads(record["data"]).get("order")) for record in records) == [("COERCION", None)] * 8 + [("LATE_ROW", "late")] * 24
    assert all("trace" in json.dumps(record["details"]["headers"]) for record in records)
    expect_as_in_source(cluster, name, records)
    counts, why = retry(cluster, name)
    assert counts == "0 accepted, 0 rejected again, 32 refused" and "rewind" in why and "--from" in why


def test_a_row_without_a_record_is_kept_by_itself(cluster, name):
    put(cluster, name, [{"k": 1, "n": 0}])
    create(cluster, name, "k INT, n INT, at AS PROCTIME()",
           "SELECT k, 6 / SUM(n) AS q FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(at), INTERVAL '1' SECOND)) GROUP BY window_start, window_end, k")
    row, = kept(cluster, name, 1)
    assert row["code"] == "DIVIDE_BY_ZERO"


def test_a_retry_refuses_what_could_repeat_or_replace_a_row(cluster, name):
    put(cluster, name, [{"id": 1, "n": 0}, {"id": 2, "n": "x"}])

    def text(divisor):
        return f"""CREATE TABLE t (id INT, n INT) WITH ('stream' = '{name}');
            CREATE STREAM a WITH ('stream' = '{name}-out') AS SELECT id FROM t;
            CREATE STREAM b WITH ('stream' = '{name}-out') AS SELECT 6 / {divisor} AS q FROM t;"""
    cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", stdin=text("n"))
    kept(cluster, name, 2)
    cluster.run("weirctl", "sql", "update", name, "-", stdin=text("(n + 1)"))
    counts, why = retry(cluster, name)
    assert counts == "0 accepted, 1 rejected again, 1 refused" and "some of their rows" in why
    assert written(cluster, name) == [{"id": 1}]
    run_sql(cluster, "update", name, "id INT, n STRING", "SELECT id, n FROM t", output="(PRIMARY KEY (id) NOT ENFORCED)")
    counts, why = retry(cluster, name)
    assert counts == "0 accepted, 0 rejected again, 2 refused" and "newer change" in why


def test_kills_neither_lose_nor_double_a_record(cluster, name):
    count = 0
    create(cluster, name, "id INT, n INT", "SELECT id, n FROM t")
    for _ in range(3):
        put(cluster, name, [{"id": count + n, "n": "x"} for n in range(1500)])
        count += 1500
        kept(cluster, name, count)  # a heartbeat with the checkpoint follows up to a second later
        crash(cluster, "analyst-1")
    expect_counts(cluster, f"sql/{name}", rejected=count)
    assert sorted(json.loads(record["data"])["id"] for record in kept(cluster, name, count)) == list(range(count))
    run_sql(cluster, "update", name, "id INT, n STRING", "SELECT id, 0 AS n FROM t")
    cluster.run("weirctl", "rejected", "retry", "--sql", name, "--no-wait")
    while not written(cluster, name):
        time.sleep(0.01)
    crash(cluster, "analyst-1")
    kept(cluster, name, 0)
    assert sorted(row["id"] for row in written(cluster, name)) == list(range(count))
