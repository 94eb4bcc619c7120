"""A stream that is retained by size keeps its newest records, and whoever misses older ones is told."""
import base64
import json
import os

import pytest
from harness import unique, wait_for
from harness.flows import crash, finding, poll

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

MIB = 1 << 20
RECORD = 16 << 10


def put(cluster, stream, first, mib):
    """Numbered records that do not compress, in batches that are small beside the size. Returns the next number."""
    end = first + int(mib * MIB) // RECORD
    for start in range(first, end, 8):
        lines = (json.dumps({"n": n, "pad": base64.b85encode(os.urandom(RECORD * 4 // 5)).decode()}) for n in range(start, min(start + 8, end)))
        cluster.run("weir", "put", stream, stdin="\n".join(lines) + "\n")
    return end


def numbers(cluster, stream):
    return [json.loads(line)["n"] for line in cluster.run("weir", "get", stream).stdout.splitlines()]


def set_size(cluster, stream, size):
    cluster.run("weirctl", "stream", "retention-size", stream, size)


def trimmed(cluster, stream):
    return poll("old records are gone", 40, lambda: len(kept := numbers(cluster, stream)) < 1.8 * MIB / RECORD and kept)


@pytest.fixture
def stream(cluster):
    name = unique("sized")
    cluster.create(name, 1)
    set_size(cluster, name, "1MiB")
    return name


@pytest.mark.main
def test_the_newest_records_stay(cluster, admin, stream):
    assert cluster.json("weirctl", "stream", "describe", stream)["retention_bytes"] == MIB
    assert "retention-size      1MiB" in cluster.run("weirctl", "stream", "describe", stream).stdout
    end = put(cluster, stream, 0, 2.5)
    kept = trimmed(cluster, stream)
    assert kept == list(range(kept[0], end)) and len(kept) >= 0.95 * MIB / RECORD
    oldest = admin.kinesis.get_shard_iterator(StreamName=stream, ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    assert json.loads(admin.kinesis.get_records(ShardIterator=oldest["ShardIterator"], Limit=1)["Records"][0]["Data"])["n"] >= kept[0]
    wait_for("all replicas have freed the space", 30, lambda: all(
        sum(os.path.getsize(path) for path in cluster.paths(f"broker-{n}", "shards/**/*.log")) < 2 * MIB for n in (1, 2, 3)))
    set_size(cluster, stream, "none")
    assert cluster.json("weirctl", "stream", "describe", stream)["retention_bytes"] is None


@pytest.mark.main
def test_it_excludes_the_archive(cluster, stream, tmp_path):
    cluster.run("weirctl", "delivery", "target", "create", "store", "--folder", tmp_path)
    cluster.run("weirctl", "archive", "set", "--target", "store", "--no-all")
    archive = "weirctl", "stream", "archive", stream, "--allow-clear"
    assert "is retained by size" in cluster.run(*archive, check=False).stderr
    set_size(cluster, stream, "none")
    cluster.run(*archive)
    assert "is archived" in cluster.run("weirctl", "stream", "retention-size", stream, "1GiB", check=False).stderr
    cluster.create("_weir_own", 1)
    assert "Weir's own" in cluster.run("weirctl", "stream", "retention-size", "_weir_own", "1GiB", check=False).stderr


def test_a_consumer_is_warned_and_then_told(cluster, stream):
    end = put(cluster, stream, 0, 0.02)
    cluster.run("weir", "consume", stream, stream, "-n", "1")
    end = put(cluster, stream, end, 0.95)
    warning = poll("health warns", 60, lambda: finding(cluster, "records_expiring", stream))
    assert "keeps by size" in warning["what"] and not finding(cluster, "flow_dropping", stream)
    put(cluster, stream, end, 1.5)
    kept = trimmed(cluster, stream)
    poll("health reports the loss", 60, lambda: finding(cluster, "flow_dropping", stream))
    resumed = cluster.run("weir", "consume", stream, stream, "-n", "1", check=False)
    assert json.loads(resumed.stdout)["n"] >= kept[0] and "were skipped" in resumed.stderr


def test_only_an_earlier_queue_has_a_gap(cluster, stream):
    early, late = f"{stream}/early", f"{stream}/late"
    cluster.run("weir", "queue", "create", early)
    put(cluster, stream, 0, 2.5)
    trimmed(cluster, stream)
    cluster.run("weir", "queue", "create", late, "--from", "trim-horizon")
    poll("health reports the loss", 60, lambda: finding(cluster, "flow_dropping", early))
    for queue in late, early:
        assert json.loads(cluster.run("weir", "queue", "receive", queue, "-n", "1").stdout)["n"] > 0, queue
    assert not finding(cluster, "flow_dropping", late)


def test_sql_reports_what_went_while_it_was_down(cluster, stream):
    out = unique("out")
    cluster.create(out, 1)
    cluster.run("weirctl", "sql", "create", stream, "-", "--from", "trim-horizon",
                stdin=f"CREATE TABLE t (n INT) WITH ('stream' = '{stream}'); CREATE STREAM c WITH ('stream' = '{out}') AS SELECT n FROM t;")
    end = put(cluster, stream, 0, 0.02)
    poll("it runs", 60, lambda: numbers(cluster, out))
    end = put(cluster, stream, end, 2.5)
    poll("it has all", 60, lambda: end - 1 in numbers(cluster, out))
    trimmed(cluster, stream)
    cluster.local("restart", "analyst-1")
    end = put(cluster, stream, end, 0.02)
    poll("it goes on", 60, lambda: end - 1 in numbers(cluster, out))
    assert not finding(cluster, "flow_dropping", stream)
    cluster.local("term", "analyst-1")
    put(cluster, stream, end, 2.5)
    trimmed(cluster, stream)
    cluster.local("start", "analyst-1")
    poll("health reports the loss", 90, lambda: finding(cluster, "flow_dropping", stream))


def test_a_sealed_shard_goes_and_the_size_outlives_restarts(cluster, stream):
    end = put(cluster, stream, 0, 0.5)
    cluster.run("weirctl", "shard", "split", stream, "0")
    cluster.run("weirctl", "shard", "merge", stream, "1", "2")
    crash(cluster, *cluster.names())
    cluster.wait_in_sync(stream)
    last = put(cluster, stream, end, 2.5)
    kept = poll("the ancestors are gone", 150, lambda: (found := numbers(cluster, stream))[0] > end and found)
    assert kept == list(range(kept[0], last))
