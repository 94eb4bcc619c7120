"""An SQL application counts each record with its outcome, across crashes, updates and rescales."""
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from console_client import Browser
from harness import unique
from harness.flows import counts_of, crash, expect_counts, finding, poll, put

pytestmark = pytest.mark.cluster(analysts=1, controllers=1, console=True)


@pytest.fixture
def name(cluster):
    """Of a new stream."""
    name = unique("flow")
    cluster.create(name, 2)
    return name


@pytest.mark.parametrize("tasks", ["1", "2"])
@pytest.mark.parametrize("select", ["6 / n AS q", "6 / n AS q, SUM(n) OVER (PARTITION BY k ROWS UNBOUNDED PRECEDING) AS total"], ids=["stateless", "stateful"])
def test_sql_counts_once_what_it_reads_again(cluster, admin, name, select, tasks):
    rows = [{"k": k, "n": n} for k in range(10) for n in (1, 2, 3, 0, "text")]
    cluster.create(name + "-out", 1)
    put(cluster, name, rows)
    cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", "--tasks", tasks,
                stdin=f"CREATE TABLE t (k INT, n INT) WITH ('stream' = '{name}'); CREATE STREAM c WITH ('stream' = '{name}-out') AS SELECT {select} FROM t;")
    expect_counts(cluster, f"sql/{name}", delivered=30, rejected=20)
    put(cluster, name, rows)
    crash(cluster, "analyst-1")
    put(cluster, name, rows)
    expect_counts(cluster, f"sql/{name}", delivered=90, rejected=60)
    cluster.run("weirctl", "sql", "scale", name, "3")
    poll("several tasks", 60, lambda: len(cluster.json("weirctl", "sql", "describe", name)["tasks"]) >= 2)
    put(cluster, name, rows)
    expect_counts(cluster, f"sql/{name}", delivered=120, rejected=80)
    console = Browser(cluster.env["WEIR_CONSOLE_URL"], admin.key)
    shown, = (app for app in console("GET /sql/apps")["applications"] if app["name"] == name)
    assert (shown["errors"], shown["counts"]) == (80, counts_of(cluster, f"sql/{name}"))
    assert finding(cluster, "flow_rejecting", name)
    cluster.run("weirctl", "sql", "delete", name)


WINDOW = "SUM(n) OVER (PARTITION BY k RANGE INTERVAL '{}' SECOND PRECEDING)"


@pytest.mark.parametrize("kills", [False, True], ids=["calm", "killed"])
@pytest.mark.parametrize("column, steps", [("n + {}", ["2", "4", "3", "update", "2", "1"]),
                                           (WINDOW, ["2+1", "3+1", "update", "1", "update"]),
                                           (WINDOW, ["2+2", "3+2", "update", "2+3", "1", "2+2"])], ids=["by-shard", "readers", "by-key"])
def test_sql_counts_once_what_arrives_during_updates_and_rescales(cluster, admin, name, column, steps, kills):
    def text():
        return (f"CREATE INPUT t (k INT, n INT) FROM STREAM '{name}-in' FORMAT JSON; CREATE STREAM c (k INT, q INT, total BIGINT);"
                f"CREATE PUMP p AS INSERT INTO c SELECT STREAM k, 6 / n, {column.format(version)} FROM t;"
                f"CREATE OUTPUT FROM c TO STREAM '{name}-out' FORMAT JSON KEY (k);")

    def send():
        rounds = 0
        while not done.wait(0.02):  # within the shards' quota
            records = [{"Data": json.dumps({"k": rounds % 16, "n": n}), "PartitionKey": f"{rounds}{n}"} for n in (1, 2, 0, "text")]
            assert admin.kinesis.put_records(StreamName=name + "-in", Records=records)["FailedRecordCount"] == 0
            rounds += 1
        return rounds

    def wait_for_progress():
        wanted = sum(map(int, tasks.split("+")))
        poll(f"{tasks} tasks", 90, lambda: len(cluster.json("weirctl", "sql", "describe", name)["tasks"]) == wanted)
        enough = counts_of(cluster, f"sql/{name}")["delivered"] + 300
        poll("further counts", 90, lambda: counts_of(cluster, f"sql/{name}")["delivered"] >= enough)

    version, tasks, done = 1, steps[0], threading.Event()
    cluster.create(name + "-in", 4)
    cluster.create(name + "-out", 1)
    cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", "--tasks", tasks, stdin=text())
    with ThreadPoolExecutor(1) as pool:
        sent = pool.submit(send)
        try:
            wait_for_progress()
            for step in steps[1:]:
                if step == "update":
                    version += 1
                    cluster.run("weirctl", "sql", "update", name, "-", stdin=text())
                else:
                    tasks = step
                    cluster.run("weirctl", "sql", "scale", name, tasks)
                if kills:
                    crash(cluster, "analyst-1")
                wait_for_progress()
        finally:
            done.set()
    expect_counts(cluster, f"sql/{name}", delivered=2 * sent.result(), rejected=2 * sent.result())
    cluster.run("weirctl", "sql", "delete", name)


def test_sql_keeps_the_counts_that_its_worker_could_not_send(cluster, admin, name):
    def send():
        for n in 1, 2, 3, "text":
            admin.kinesis.put_record(StreamName=name, Data=json.dumps({"n": n}), PartitionKey=str(n))

    cluster.create(name + "-out", 1)
    send()
    cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon",
                stdin=f"CREATE TABLE t (n INT) WITH ('stream' = '{name}'); CREATE STREAM c WITH ('stream' = '{name}-out') AS SELECT n FROM t;")
    expect_counts(cluster, f"sql/{name}", delivered=3, rejected=1)
    cluster.local("kill", "controller-1")
    try:
        for _ in range(3):
            send()
            time.sleep(2)  # for a checkpoint, which nothing shows without a controller
        cluster.local("kill", "analyst-1")
    finally:
        cluster.local("start", "controller-1")
    cluster.run("weirctl", "sql", "update", name, "-",
                stdin=f"CREATE TABLE t (n INT) WITH ('stream' = '{name}'); CREATE STREAM c WITH ('stream' = '{name}-out') AS SELECT n + 1 AS n FROM t;")
    cluster.local("start", "analyst-1")
    send()
    expect_counts(cluster, f"sql/{name}", delivered=15, rejected=5)
    cluster.run("weirctl", "sql", "delete", name)


def test_a_forced_merge_counts_no_good_record_as_rejected(cluster, admin, name):
    def text(column, output):
        return (f"CREATE INPUT t (k INT, n INT) FROM STREAM '{name}' FORMAT JSON; CREATE STREAM c (k INT, q INT, total BIGINT);"
                f"CREATE PUMP p AS INSERT INTO c SELECT STREAM k, 6 / n, {column} FROM t;"
                f"CREATE OUTPUT FROM c TO STREAM '{name}-{output}' FORMAT JSON KEY (k);")

    flow = f"sql/{name}"
    for output in "old", "new":
        cluster.create(f"{name}-{output}", 1)
    cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", "--tasks", "2+2", stdin=text(WINDOW.format(1), "old"))
    poll("four tasks", 90, lambda: len(cluster.json("weirctl", "sql", "describe", name)["tasks"]) == 4)
    put(cluster, name, [{"k": k, "n": 1} for k in range(20)])
    expect_counts(cluster, flow, delivered=20)
    admin.kinesis.delete_stream(StreamName=name + "-old", EnforceConsumerDeletion=True)
    rows = [{"k": k, "n": 0} for k in range(16)] + [{"k": 0, "n": 1}]  # only one task has a row to write, and is stuck
    admin.kinesis.put_records(StreamName=name, Records=[{"PartitionKey": "k", "Data": json.dumps(row)} for row in rows])
    repeated = poll("the other task's errors", 60, lambda: counts_of(cluster, flow)["rejected"])
    cluster.run("weirctl", "sql", "update", name, "-", stdin=text("SUM(n) OVER (RANGE INTERVAL '1' SECOND PRECEDING)", "new"))
    poll("the new version", 120, lambda: counts_of(cluster, flow)["rejected"] > repeated)
    expect_counts(cluster, flow, delivered=21, rejected=16 + repeated)
    cluster.run("weirctl", "sql", "delete", name)
