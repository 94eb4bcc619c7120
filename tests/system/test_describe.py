"""weirctl stream describe and health --watch."""
import json

from harness import policy, wait_for
from harness.running import Running


def test_every_setting_is_shown(cluster):
    cluster.create("shown", 1)
    changes = [("reshard 2", "shards     2", "open_shard_count", 2),
               ("retention 77h", "77h", "retention_hours", 77),
               ("record-size 2MiB", "2MiB", "max_record_kib", 2048),
               ("third-copy 7ms", "7ms", "third_copy_ms", 7),
               ("encrypt", "alias/aws/kinesis", "encryption_key", "alias/aws/kinesis"),
               ("monitor OutgoingBytes", "OutgoingBytes", "shard_metrics", ["OutgoingBytes"]),
               ("tag team=blue", "team=blue", "tags", {"team": "blue"}),
               ("mode on-demand", "on-demand", "mode", "on-demand")]
    describe = "weirctl", "stream", "describe", "shown"
    for change, text, field, value in changes:
        command, *arguments = change.split()
        assert text not in cluster.run(*describe).stdout
        cluster.run("weirctl", "stream", command, "shown", *arguments)
        assert text in cluster.run(*describe).stdout and cluster.json(*describe)[field] == value
    limits = cluster.json("weirctl", "stream", "limits", "shown", "--write-records", "77", "--read-calls", "none")
    cluster.run("weirctl", "consumer", "register", "shown", "audit")
    described = cluster.json(*describe)
    assert described["limits"] | {"stream": "shown"} == limits and described["consumers"] == ["audit"]
    assert "write-records 77 read-bytes cluster read-calls none" in " ".join(cluster.run(*describe).stdout.split())


def test_tags_and_consumers_need_their_permissions(cluster, admin):
    cluster.create("guarded", 1)
    cluster.run("weirctl", "stream", "tag", "guarded", "team=blue")
    user = admin.user(policy("kinesis:*"), policy(["kinesis:ListTagsForStream", "kinesis:ListStreamConsumers"], effect="Deny"))
    describe = "weirctl", "stream", "describe", "guarded"
    assert [user.json(*describe)[field] for field in ("tags", "consumers")] == [None, None]
    assert "blue" not in user.run(*describe).stdout and "blue" in admin.run(*describe).stdout


def test_the_list_counts_open_shards(cluster):
    cluster.create("listed", 1)
    cluster.run("weirctl", "stream", "reshard", "listed", "2")
    assert ["listed", "ACTIVE", "2"] in [line.split()[:3] for line in cluster.run("weirctl", "stream", "list").stdout.splitlines()]
    row, = (row for row in cluster.json("weirctl", "stream", "list")["streams"] if row["name"] == "listed")
    assert (row["open_shard_count"], row["shard_count"]) == (2, 3)


def test_health_is_watched(cluster):
    with Running(cluster.env, "weirctl", "health", "--watch", "--interval", "200ms", "--json") as watch:
        def codes():
            return [finding["code"] for finding in json.loads(watch.await_lines("")[-1])["findings"]]

        assert "broker_down" not in codes()
        cluster.local("kill", "broker-3")
        wait_for("the finding comes", 60, lambda: "broker_down" in codes())
        cluster.local("start", "broker-3")
        wait_for("the finding goes", 60, lambda: "broker_down" not in codes())
        assert watch.stop() == (1 if codes() else 0)
        reports = [json.loads(line) | {"time_ms": 0} for line in watch.lines()]
        assert all(one != other for one, other in zip(reports, reports[1:]))
    assert cluster.run("sh", "-c", "weirctl health --watch | head -n 1").stdout.endswith("Z\n")
    assert cluster.run("weirctl", "health", "--interval", "1s", check=False).returncode == 2


def test_a_table_shows_the_longest_name_in_full(cluster):
    name = "n" * 128
    cluster.create(name, 1)
    assert name in cluster.run("weirctl", "stream", "list").stdout.split()
