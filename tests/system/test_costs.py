"""Costs that tests/bench/paths cannot see, because they lie between processes. They are counted in calls and bytes."""
import json
import re
import time
import urllib.request
from pathlib import Path

import pytest

from harness import unique, wait_for
from harness.sql import rows_of

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1)

VALUES = ['"a"', '"\\u00e4 b"', "7", "-7", "0", "-0", "1.0", "1.50", "1e3", "999999999999999", "100000000000000", "9007199254740993",
          "10000000000000000000000", "true", "false", "null", '""', "[]", "{}", '"%s"' % ("x" * 20000)]
RECORDS = ['{"u": {"id": %s}}' % value for value in VALUES] + ['{"u": %s}' % value for value in VALUES] + [
    "{}", "[]", '{"u": {"id": 1, "id": 2}}', '{"u": {"id": 1}, "u": null}', '{"\\u0075": {"id": 3}}', '{"g": [1, "guest"]}',
    '{"u": {"id": 4}, "n": NaN}', '{"u": {"id": 5}, "s": "\\x"}', "broken"]
KEY = '.u.id // .g[1] // "none"'


def deliver(cluster, folder, name, stream, key, count):
    """Returns the directory of each record, or None for one that was rejected."""
    def read():
        files = [path for path in (folder / name).rglob(name + "-*")]
        found = [(line, path.parent.name) for path in files for line in path.read_text().splitlines()]
        found += [(json.loads(line)["rawData"], None) for path in (folder / "errors").rglob(name + "-*") for line in path.read_text().splitlines()]
        return found if len(found) == count else None

    cluster.run("weirctl", "delivery", "target", "create", name, "--folder", str(folder))
    cluster.run("weirctl", "delivery", "create", name, "--stream", stream, "--target", name, "--interval", "1s", "--partition", f"k={key}",
                "--prefix", name + "/!{partitionKeyFromQuery:k}/", "--error-prefix", "errors/")
    wait_for(f"{count} records of {name}", 60, read)
    return sorted(read(), key=lambda pair: pair[0])


def jq_processes(cluster):
    """The figures of /proc/PID/io of each."""
    children = [pid for path in Path(f"/proc/{cluster.pid('delivery-1')}/task").glob("*/children") for pid in path.read_text().split()]
    return {pid: {name: int(n) for name, n in re.findall(r"(\w+): (\d+)", Path(f"/proc/{pid}/io").read_text())} for pid in children}


def test_a_default_gives_the_keys_of_jq(cluster, tmp_path):
    cluster.create("untidy", 1)
    cluster.run("weir", "put", "untidy", stdin="\n".join(RECORDS) + "\n")
    by_jq = deliver(cluster, tmp_path, "slow", "untidy", ". | " + KEY, len(RECORDS))
    assert deliver(cluster, tmp_path, "fast", "untidy", KEY, len(RECORDS)) == by_jq
    assert {"a", "7", "1.5", "1000", "true", "none", "2", "3", "guest", None} <= {key for _, key in by_jq}


def test_jq_does_not_start_for_a_default_and_gets_only_members_in_batches(cluster, tmp_path):
    count = 5000
    cluster.create("many", 1)
    cluster.run("weir", "put", "many", stdin="".join(json.dumps({"u": {"id": n % 3}, "text": "x" * 200}) + "\n" for n in range(count)))

    def added(name, key):
        before = jq_processes(cluster)
        deliver(cluster, tmp_path, name, "many", key, count)
        return [figures for pid, figures in jq_processes(cluster).items() if pid not in before]

    assert added("default", KEY) == []
    [program] = added("program", ".u.id + 1")
    assert program["syscw"] < count / 20 and program["syscr"] < count / 20 and program["rchar"] < count * 100


@pytest.mark.parametrize("key", [".u.id | tostring", 'if .u | type == "object" then "a\\(.u.id)" else .g[1] end', "{u} | tojson | length", ".n + 1"])
def test_jq_gives_the_same_keys_for_the_members_as_for_the_record(cluster, tmp_path, key):
    cluster.create(stream := unique("untidy"), 1)
    cluster.run("weir", "put", stream, stdin="\n".join(RECORDS) + "\n")
    whole = deliver(cluster, tmp_path, unique("whole"), stream, f". | {key}", len(RECORDS))
    assert deliver(cluster, tmp_path, unique("part"), stream, key, len(RECORDS)) == whole


def questions(cluster):
    """How often leaders were asked for the end of a shard."""
    total = 0
    for name in "broker-1", "broker-2", "broker-3":
        address = re.search(r"metrics-listen *= *(\S+)", Path(cluster.dir, name, "config").read_text())[1]
        with urllib.request.urlopen(f"http://{address}/metrics") as page:
            total += sum(map(int, re.findall(r'^weir_rpc_calls_total\{method="RESOLVE"\} (\d+)', page.read().decode(), re.M)))
    return total


@pytest.mark.parametrize("query", ["SELECT id FROM t", "SELECT SUM(id) AS id FROM t GROUP BY TUMBLE(ROWTIME, INTERVAL '1' SECOND)"])
def test_idle_sql_rests_until_the_next_record(own_cluster, query):
    cluster, shards = own_cluster, 20

    def rests():
        """Asked every 50 ms, each shard gets 20 questions a second."""
        began, before = time.monotonic(), questions(cluster)
        time.sleep(2)
        return 0 < questions(cluster) - before < 2 * shards * (time.monotonic() - began)

    cluster.create("quiet", shards)
    cluster.create("o", 1)
    cluster.run("weirctl", "sql", "create", "a", "-",
                stdin=f"CREATE TABLE t (id BIGINT) WITH ('stream' = 'quiet'); CREATE STREAM o WITH ('stream' = 'o') AS {query};")
    for n in 1, 2:
        wait_for("the rest", 60, rests)
        cluster.run("weir", "put", "quiet", stdin=f'{{"id": {n}}}\n')
        assert not rests()
        wait_for("the row", 30, lambda n=n: rows_of(cluster, "o") == [(1,), (2,)][:n])
