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


def test_an_operator_who_repeats_a_limit_takes_it_over(cluster, admin):
    cluster.create("limited", 1)
    user = admin.user(policy("kinesis:*"))
    user.run("weirctl", "stream", "update", "limited", "--read-calls", "7")
    cluster.run("weirctl", "stream", "limits", "limited", "--read-calls", "7")
    assert user.run("weirctl", "stream", "update", "limited", "--read-calls", "8", check=False).returncode == 6


def delivery(cluster, *words, check=True):
    return cluster.run("weirctl", "delivery", *words, check=check)


def options_of(cluster, name):
    return cluster.json("weirctl", "delivery", "describe", name)["options"]


def test_options_of_a_delivery_are_shown_changed_and_unset(cluster, tmp_path):
    cluster.create("source", 1)
    delivery(cluster, "target", "create", "files", "--folder", str(tmp_path))
    fixed = {"stream": "source", "target": "files"}
    given = {"from": "latest", "filter": '{"a": [1]}', "interval": "90s", "size": "1MiB", "prefix": "u=!{partitionKeyFromQuery:u}/",
             "error-prefix": "bad/", "time-zone": "Europe/Berlin", "delimiter": "none", "split": "json", "unpack": "gzip",
             "partition": "u=.user", "columns": "a bigint", "columns-as": "orc", "compression": "none", "backup": "files",
             "backup-prefix": "all/", "retry": "5m"}
    delivery(cluster, "create", "shown", *options(fixed | given), "--backup-all")
    assert options_of(cluster, "shown") == fixed | given | {"backup-all": "true"}
    assert "  time-zone   Europe/Berlin\n" in delivery(cluster, "describe", "shown").stdout

    delivery(cluster, "update", "shown", "--interval", "120", "--unset", "backup-all")
    assert options_of(cluster, "shown") == fixed | given | {"interval": "2m"}
    assert "delivery shown was changed: interval, backup-all" in cluster.run("weirctl", "events").stdout
    for unset, cause in ("colour", "not an option"), ("from", "rewind"), ("stream", "needs a stream"):
        assert cause in delivery(cluster, "update", "shown", "--unset", unset, check=False).stderr
    delivery(cluster, "update", "shown", "--unset", ",".join(given.keys() - {"from"}))
    assert options_of(cluster, "shown") == fixed | {"from": "latest", "interval": "1m"}


def test_an_option_is_refused_where_its_row_does_not_allow_it(cluster, tmp_path):
    cluster.create("picky", 1)
    cluster.run("weir", "queue", "create", "jobs")
    for name, kind, place in (("dir", "folder", str(tmp_path)), ("web", "http", "http://127.0.0.1:9/"), ("call", "function", "http://127.0.0.1:9/"),
                              ("work", "queue", "jobs"), ("tables", "iceberg", str(tmp_path))):
        delivery(cluster, "target", "create", name, f"--{kind}", place)
    for to, option in (("--target=dir", "--rotate=daily"), ("--target=dir", "--batch=5"), ("--target=dir", "--unique-keys=id"),
                       ("--target=web", "--prefix=raw/"), ("--target=web", "--hec-events"), ("--target=work", "--metadata=k=key"),
                       ("--target=work", "--compression=none"), ("--invoke=call", "--size=1MiB"), ("--invoke=call", "--concurrency=2")):
        refused = delivery(cluster, "create", "refused", "--stream", "picky", to, option, check=False)
        assert refused.returncode == 2 and f"{option.split('=')[0]} does not apply" in refused.stderr, refused
    refused = delivery(cluster, "create", "refused", "--stream=picky", "--target=dir", "--backup-prefix=a/", check=False)
    assert "--backup-prefix needs --backup" in refused.stderr
    for option, cause in (("--partition=k=.k", "--partition-by"), ("--prefix=p/", "--prefix does not apply"), ("--interval=1s", "NAMESPACE.TABLE")):
        assert cause in delivery(cluster, "create", "refused", "--stream=picky", "--target=tables", option, check=False).stderr

    delivery(cluster, "create", "rows", "--stream=picky", "--target=tables", "--table=a.t")
    assert cluster.json("weirctl", "delivery", "describe", "rows")["definition"]["compression"] == "snappy"
    delivery(cluster, "create", "calls", "--queue", "jobs", "--invoke", "call")
    assert options_of(cluster, "calls") == {"queue": "jobs", "invoke": "call", "retry-delay": "30s"}
    stored = cluster.json("weirctl", "delivery", "describe", "calls")["definition"]
    assert (stored["batch"], stored["concurrency"], stored.get("interval_ms")) == (10, 5, None)
    delivery(cluster, "create", "sends", "--stream", "picky", "--target", "work")
    assert options_of(cluster, "sends") == {"stream": "picky", "target": "work", "interval": "1s"}
