"""The settings of streams and the options of deliveries, as their rows describe them."""
from harness import policy

CHANGED = {"retention": "7d", "retention-size": "1GiB", "mode": "on-demand", "distribution": "even", "record-size": "2MiB",
           "third-copy": "0ms", "encryption": "alias/aws/kinesis", "metrics": "IncomingBytes,OutgoingBytes",
           "write-bytes": "4MiB", "write-records": "none", "read-bytes": "10MB", "read-calls": "7", "iterator-calls": "8",
           "subscription-bytes": "1001"}


def options(values):
    return [f"--{name}={value}" for name, value in values.items()]


def settings(cluster, stream):
    return cluster.json("weirctl", "stream", "describe", stream)["settings"]


def events(cluster, stream):
    return [event["what"] for event in cluster.json("weirctl", "events", "--stream", stream)["events"] if event["topic"] in ("stream", "limits")]


def test_every_setting_of_a_stream_is_set_and_reset(cluster):
    cluster.create("plain", 1)
    defaults = settings(cluster, "plain")
    assert defaults.keys() - CHANGED.keys() == {"warm-throughput"}  # which needs a commitment of the account
    cluster.run("weirctl", "stream", "create", "tuned", *options(CHANGED))
    assert settings(cluster, "tuned") == defaults | CHANGED
    told = events(cluster, "tuned")
    assert {"retention-size is 1GiB", "distribution is even", "third-copy is 0ms"} <= set(told)
    assert sum("write-bytes is 4MiB, write-records is none" in what for what in told) == 1

    cluster.run("weirctl", "stream", "update", "tuned", *options(CHANGED | {"retention": "168"}))
    assert events(cluster, "tuned") == told
    cluster.run("weirctl", "stream", "update", "tuned", "--read-calls", "9", "--metrics", "OutgoingBytes,IncomingRecords")
    assert settings(cluster, "tuned") == defaults | CHANGED | {"read-calls": "9", "metrics": "IncomingRecords,OutgoingBytes"}
    cluster.run("weirctl", "stream", "update", "tuned", *options(defaults))
    assert settings(cluster, "tuned") == defaults


def test_a_bad_value_changes_nothing(cluster):
    refused = cluster.run("weirctl", "stream", "create", "wrong", "--record-size", "11MiB", check=False)
    assert refused.returncode == 2 and "--record-size must be from 1MiB to 10MiB" in refused.stderr
    cluster.create("wrong", 1)
    refused = cluster.run("weirctl", "stream", "update", "wrong", "--retention", "2d", "--read-calls", "many", check=False)
    assert refused.returncode == 2 and settings(cluster, "wrong")["retention"] == "24h"
    refused = cluster.run("weirctl", "stream", "create", "half", "--encryption", "alias/missing", check=False)
    assert refused.returncode != 0 and "was created without some of its settings" in refused.stderr


def test_each_setting_needs_the_permission_of_its_row(cluster, admin):
    cluster.create("owned", 1)
    user = admin.user(policy(["kinesis:ListShards", "kinesis:UpdateMaxRecordSize", "kinesis:DecreaseStreamRetentionPeriod"]))
    for option, value, code in (("record-size", "2MiB", 0), ("retention-size", "1GiB", 0), ("retention-size", "none", 6),
                                ("third-copy", "1ms", 6), ("metrics", "ALL", 6), ("retention", "2d", 6)):
        assert user.run("weirctl", "stream", "update", "owned", f"--{option}", value, check=False).returncode == code, option
