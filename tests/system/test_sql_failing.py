"""An update of an application that fails, or has crashed, repeats no result."""
import itertools
from collections import Counter

import pytest
from test_sql_closed import TABLES, describe, lines, minutes, rows_of, stamp, sums_of

from harness import wait_for

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

WINDOWS = f"{TABLES.splitlines()[0]} CREATE STREAM o WITH ('stream' = 'o') AS {minutes(1)};"
SESSIONS = WINDOWS.replace("TUMBLE", "SESSION")


def beside(name):
    return f"CREATE STREAM {name} WITH ('stream' = '{name}') AS {minutes(1)};"


def feed(cluster, seconds):
    cluster.run("weir", "put", "e", stdin=lines({"k": i, "ts": stamp(i)} for i in seconds))


def start(cluster, sql, tasks="1"):
    for name in "eopq":
        cluster.create(name, 1)
    cluster.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", "--tasks", tasks, stdin=sql)
    wait_for("its tasks", 60, lambda: len(describe(cluster)["tasks"]) == sum(map(int, tasks.split("+"))))
    feed(cluster, range(90))
    wait_for("a closed window", 60, lambda: len(rows_of(cluster, "o")) == 60)


def finish(cluster, count):
    """Returns the keys that were repeated."""
    wait_for("the migration", 90, lambda: "the update keeps" in cluster.log("analyst-1"))
    feed(cluster, [count, 9000])
    wait_for("the last rows", 60, lambda: sums_of(cluster, "o").keys() >= set(range(count + 1)))
    return sums_of(cluster, "o") - Counter(range(count + 1))


@pytest.mark.parametrize("tasks", ["1", "1+2"])
def test_an_update_removes_a_missing_output(own_cluster, tasks):
    c = own_cluster
    start(c, WINDOWS + beside("p"), tasks)
    c.run("weirctl", "stream", "delete", "p")
    feed(c, range(90, 200))
    wait_for("the failure", 90, lambda: describe(c)["state"] == "BLOCKED")
    c.run("weirctl", "sql", "update", "a", "-", stdin=SESSIONS)
    assert not finish(c, 200)
    assert "both versions" not in c.log("analyst-1")


def test_a_version_that_cannot_recover_is_drained_at_its_checkpoint(own_cluster):
    c = own_cluster
    start(c, WINDOWS + beside("p"))
    for command in ("term", "start"):  # stores a checkpoint
        c.local(command, "analyst-1")
    feed(c, range(90, 130))
    wait_for("the second window", 60, lambda: 119 in sums_of(c, "o"))
    c.local("kill", "analyst-1")
    c.run("weirctl", "stream", "delete", "p")
    c.run("weirctl", "sql", "update", "a", "-", stdin=SESSIONS + beside("q"))
    c.local("start", "analyst-1")
    assert finish(c, 130) <= Counter(range(60, 120))
    wait_for("the report", 60, lambda: "both versions" in describe(c)["trouble"])
    assert describe(c)["state"] == "RUNNING"


def test_a_version_that_cannot_start_drains_nothing(own_cluster):
    c = own_cluster
    start(c, WINDOWS)
    c.local("term", "analyst-1")
    c.run("weirctl", "sql", "update", "a", "-", stdin=SESSIONS + beside("p"))
    c.run("weirctl", "stream", "delete", "p")
    c.local("start", "analyst-1")
    wait_for("the failure", 60, lambda: describe(c)["state"] == "BLOCKED")
    assert sums_of(c, "o") == Counter(range(60))
    c.run("weirctl", "sql", "update", "a", "-", stdin=SESSIONS)
    assert not finish(c, 90)


@pytest.mark.parametrize("loses", [False, True])
def test_an_output_gains_or_loses_state_after_a_crash_by_shard(own_cluster, loses):
    c, keys = own_cluster, itertools.count()
    sql = """CREATE INPUT e (k INTEGER MAPPING '$.k') FROM STREAM 'e' FORMAT JSON;
        CREATE STREAM o (k INTEGER, n BIGINT); CREATE OUTPUT FROM o TO STREAM 'o' FORMAT JSON;
        CREATE PUMP p AS INSERT INTO o SELECT STREAM k, %s FROM e;"""

    def pass_row():
        key = next(keys)
        feed(c, [key])
        wait_for("the row", 60, lambda: key in sums_of(c, "o"))

    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin=sql % "1")
    over = "COUNT(*) OVER (PARTITION BY k RANGE INTERVAL '1' SECOND PRECEDING)"
    if loses:  # it keeps the order of its first version
        c.run("weirctl", "sql", "update", "a", "-", stdin=sql % over)
    pass_row()
    for command in ("term", "start"):  # stores a checkpoint
        c.local(command, "analyst-1")
    for _ in range(5):
        pass_row()
    c.local("kill", "analyst-1")
    c.run("weirctl", "sql", "update", "a", "-", stdin=sql % ("1" if loses else over))
    c.local("start", "analyst-1")
    wait_for("the new version", 60, lambda: describe(c)["state"] == "RUNNING")
    pass_row()
    assert sums_of(c, "o") == Counter(range(7))
