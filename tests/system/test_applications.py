"""What an operator does to consumer applications, and what the reports say about them."""
import collections
import contextlib
import json
import os
import pty
import subprocess
import time

import pytest
from harness import policy, unique, wait_for
from harness.base import FAKETIME, expect_throughout
from harness.consumers import consume, leases, put, reading

pytestmark = pytest.mark.cluster(controllers=1)


def filled(cluster, count, shards=1):
    name = unique("stream")
    cluster.create(name, shards)
    put(cluster, name, range(count), *(["--key", "k"] if shards == 1 else []))
    return name


def take(cluster, app, count, stream=None):
    return [int(word) for word in cluster.run("weir", "consume", app, stream or app, "--count", str(count)).stdout.split()]


def app(cluster, *words):
    return cluster.json("weirctl", "app", *map(str, words))


def refusal(cluster, *words):
    result = cluster.run(*map(str, words), check=False)
    assert result.returncode != 0, result.stdout
    return result.stderr


def positions(cluster, name):
    return {(lease["stream"], lease["shard"]): (lease["offset"], lease["checkpoint"].isdigit() or lease["checkpoint"])
            for lease in app(cluster, "describe", name)["leases"]}


def numbers_of(cluster, stream, *options):
    return cluster.run("weir", "get", stream, "--format", r"%s\n", *options).stdout.split()


def findings(cluster, name):
    report = json.loads(cluster.run("weirctl", "health", "--json", check=False).stdout)
    return [finding for finding in report["findings"] if finding["subject"]["name"] == name]


def finding(cluster, name, code):
    return str(wait_for(code, 90, lambda: [one for one in findings(cluster, name) if one["code"] == code])[0])


@pytest.mark.main
def test_reset_skip_and_undo(cluster):
    name = filled(cluster, 20)
    take(cluster, name, 10)
    offset = app(cluster, "describe", name)["leases"][0]["offset"]
    assert "two readings" in refusal(cluster, "weirctl", "app", "reset", name, "--shard", 0, "--from", offset)
    plan = app(cluster, "reset", name, "--from", "offset", offset - 3, "--dry-run")
    assert [(move["old"], move["new"], move["repeated"]) for move in plan["leases"]] == [(f"offset {offset}", f"offset {offset - 3}", 3)]
    assert app(cluster, "skip", name)["sequence_number"] == numbers_of(cluster, name)[10]
    assert take(cluster, name, 1) == [11]
    app(cluster, "reset", name, "--from", "latest")
    events = cluster.json("weirctl", "events", "--stream", name)["events"]
    assert events[-1]["what"] == f"application {name} was reset; shard 0 was at offset {offset + 2}"
    app(cluster, "undo", name)
    assert take(cluster, name, 1) == [12]


def test_every_printed_position_is_taken(cluster):
    name = filled(cluster, 10)
    time.sleep(0.01)
    put(cluster, name, range(10, 20), "--key", "k")
    take(cluster, name, 10)
    lease = app(cluster, "describe", name)["leases"][0]
    numbers = numbers_of(cluster, name)
    times = cluster.run("weir", "get", name, "--from", numbers[10], "--count", "1", "--format", "%t %T").stdout.split()
    for place in [lease["checkpoint"]], ["offset", lease["offset"]], [f"offset {lease['offset']}"], [numbers[10]], \
            ["after-sequence", numbers[9]], times[:1], times[1:]:
        place = [str(word) for word in place]
        assert numbers_of(cluster, name, "--shard", "0", "--from", *place) == numbers[10:], place
        app(cluster, "reset", name, "--from", "trim-horizon")
        app(cluster, "reset", name, "--from", *place)
        assert take(cluster, name, 1) == [10], place
    assert numbers_of(cluster, name, "--shard", "0", "--until", "offset", str(lease["offset"])) == numbers[:11]


def test_wrong_positions_change_nothing(cluster):
    name = filled(cluster, 50, 2)
    take(cluster, name, 50)
    time.sleep(1)  # a sequence number tells streams apart by the second of their creation
    foreign = numbers_of(cluster, filled(cluster, 1))[0]
    before = positions(cluster, name)
    for words, sentence in (((0, "--from", "offset", 5000), "beyond the end"), ((0, "--from", foreign), "not in shard 0"),
                            ((1, "--from", numbers_of(cluster, name, "--shard", "0")[0]), "not in shard 1"),
                            ((0, "--from", "offset", "-1"), "offset"), ((0, "--from", "offset"), "--from")):
        assert sentence in refusal(cluster, "weirctl", "app", "reset", name, "--shard", *words)
    assert "--shard" in refusal(cluster, "weirctl", "app", "reset", name, "--from", "offset", 1)
    assert "--shard" in refusal(cluster, "weir", "get", name, "--from", "offset", 1)
    assert "two readings" in refusal(cluster, "weir", "get", name, "--from", 7)
    assert "needs a time" in refusal(cluster, "weir", "consume", name, name, "--from", "offset", 1)
    assert "no record waits" in refusal(cluster, "weirctl", "app", "skip", name, "--shard", 0)
    assert "no event" in refusal(cluster, "weirctl", "app", "undo", name)
    assert positions(cluster, name) == before


def test_one_user_record_of_an_aggregate_is_skipped(cluster):
    name = unique("stream")
    cluster.create(name, 1)
    put(cluster, name, range(5), "--key", "k", "--aggregate", "--gather", "1s")
    put(cluster, name, range(5, 8), "--key", "k")
    assert take(cluster, name, 2) == [0, 1]
    assert app(cluster, "skip", name, "--dry-run") | {"dry_run": False} == app(cluster, "skip", name)
    assert take(cluster, name, 1) == [3]
    app(cluster, "skip", name)
    app(cluster, "skip", name)
    assert take(cluster, name, 1) == [6]


def test_a_skip_says_that_the_bad_record_may_be_a_later_one(cluster):
    name = filled(cluster, 4)
    take(cluster, name, 2)
    for options in ["--dry-run"], ["--json"]:
        warning = cluster.run("weirctl", "app", "skip", name, *options).stderr
        assert "may be good" in warning and f"weirctl app undo {name}" in warning
        command = warning[warning.index("weir get"):].splitlines()[0]
        assert cluster.run(*command.split()).stdout.split() == ["2", "3"]
    assert cluster.run("weirctl", "app", "skip", name).stderr == ""


def test_positions_of_user_records_are_taken(cluster):
    name = unique("s")
    cluster.create(name, 1)
    put(cluster, name, range(6), "--key", "k", "--aggregate", "--gather", "1s")
    take(cluster, name, 3)
    number = numbers_of(cluster, name)[0]
    printed = app(cluster, "reset", name, "--from", "latest", "--dry-run")["leases"][0]["old"]
    assert printed.endswith("(user record 3)")
    for place in [printed], [f"{number}:3"], ["after-sequence", f"{number}:2"]:
        got = cluster.run("weir", "get", name, "--deaggregate", "--shard", "0", "--from", *place, "--until", f"{number}:4")
        assert got.stdout.split() == ["3", "4"], place
        app(cluster, "reset", name, "--from", *place)
        assert take(cluster, name, 1) == [3], place
    assert "not a sequence number" in refusal(cluster, "weirctl", "app", "reset", name, "--from", f"{number}:x")
    assert "needs a time" in refusal(cluster, "weir", "consume", name, name, "--from", f"{number}:3")


def test_resets_over_a_split_are_undone(cluster):
    name = filled(cluster, 10)
    take(cluster, name, 4)
    cluster.run("weirctl", "stream", "reshard", name, "2")
    put(cluster, name, range(10, 30))
    wait_for("the children's leases", 30, lambda: len(positions(cluster, name)) == 3)
    before = positions(cluster, name)
    assert app(cluster, "reset", name, "--from", "latest", "--dry-run")["skipped"] == 26
    app(cluster, "reset", name, "--from", "latest")
    assert len(positions(cluster, name)) == 2
    assert app(cluster, "reset", name, "--from", "trim-horizon", "--dry-run")["repeated"] == 30
    app(cluster, "reset", name, "--from", "trim-horizon")
    assert app(cluster, "undo", name, "--dry-run")["skipped"] == 30
    assert app(cluster, "undo", name, "--from", "1h", "--dry-run")["skipped"] == 4
    cluster.local("term", "controller-1")
    cluster.local("start", "controller-1")
    app(cluster, "undo", name, "--from", "1h")
    assert positions(cluster, name) == before
    records = take(cluster, name, 26)
    assert records[:6] == list(range(4, 10)) and sorted(records) == list(range(4, 30))


def test_a_stream_that_was_left_behind_is_removed(cluster):
    old, new = filled(cluster, 5), filled(cluster, 5)
    take(cluster, new, 10, f"{old},{new}")
    assert cluster.json("weirctl", "stream", "describe", old)["applications"] == [new]
    assert [row["streams"] for row in app(cluster, "list")["applications"] if row["application"] == new] == [[old, new]]
    before = positions(cluster, new)
    with consume(cluster, new, new):
        put(cluster, old, [5])
        advice = finding(cluster, new, "app_idle")
        assert f"weirctl app remove-stream {new} {old}" in advice and "app delete" not in advice
        assert "still reads" in refusal(cluster, "weirctl", "app", "remove-stream", new, new)
        assert app(cluster, "remove-stream", new, old, "--dry-run")["skipped"] == 1
        app(cluster, "remove-stream", new, old)
        wait_for("no finding", 30, lambda: not findings(cluster, new))
        assert positions(cluster, new) == {key: at for key, at in before.items() if key[0] == new}
        assert cluster.json("weirctl", "stream", "describe", old)["applications"] == []
        app(cluster, "undo", new)
        assert positions(cluster, new) == before


def on_terminal(cluster, answer, *words):
    """The exit code, and what the terminal has shown."""
    ours, theirs = pty.openpty()
    os.write(ours, answer.encode() + b"\n")
    code = subprocess.run(words, stdin=theirs, stdout=theirs, stderr=theirs, env=cluster.env, timeout=60, check=False).returncode
    os.close(theirs)
    shown = b""
    with contextlib.suppress(OSError), open(ours, "rb", buffering=0) as terminal:
        while part := terminal.read(4096):
            shown += part
    return code, shown.decode()


def test_destructive_commands_ask_on_a_terminal(cluster):
    name = filled(cluster, 10)
    take(cluster, name, 4)
    cluster.run("weir", "queue", "create", name)
    cluster.run("weirctl", "consumer", "register", name, "fan")
    for command, question in ((f"app skip {name}", "skip record"), (f"app undo {name}", "1 record would be read again"),
                              (f"app reset {name} --from latest", "and 6 skipped"), (f"app remove-stream {name} {name}", "Delete the checkpoints"),
                              (f"app delete {name}", f"application {name}"), (f"consumer deregister {name} fan", f"fan of stream {name}"),
                              (f"queue update {name} --retention 60", "to 1m"), (f"queue delete {name}", "its messages"),
                              (f"stream retention {name} 7", "from 24h to 7h"), (f"stream delete {name}", "its records")):
        words = ["weir" if command.startswith("queue") else "weirctl", *command.split()]
        code, shown = on_terminal(cluster, "n", *words)
        assert code == 1 and question in shown and "[y/N]" in shown and "nothing was changed" in shown, shown
        code, shown = on_terminal(cluster, "y", *words) if "delete" in command else on_terminal(cluster, "n", *words, "--yes")
        assert code == 0 and ("[y/N]" in shown) == ("delete" in command), shown
    assert on_terminal(cluster, "n", "weirctl", "stream", "retention", filled(cluster, 1), "7d")[0] == 0


# ---- reports ----

@contextlib.contextmanager
def slow_worker(cluster, stream, log, records, seconds):
    command = ["weir-consume-worker", stream, stream, log, "automatic", "threads", "1", "records-max", str(records),
               "sleep-us", str(int(seconds * 1e6))]
    with subprocess.Popen(command, env=cluster.env) as process:
        try:
            yield
        finally:
            process.kill()


def stuck(cluster, name):
    return [lease["stuck"] for lease in app(cluster, "describe", name)["leases"] if lease["stuck"]]


def test_a_busy_worker_is_not_stuck_but_a_failing_and_a_blocked_one_are(cluster, tmp_path):
    busy, failing, blocked = filled(cluster, 400, 16), filled(cluster, 5), filled(cluster, 5)
    with slow_worker(cluster, busy, tmp_path / "busy", 1, 4), slow_worker(cluster, blocked, tmp_path / "blocked", 1, 1000), \
            reading(cluster, "consume-exec", failing, failing, "--", "false"):
        wait_for("its leases", 30, lambda: len(leases(cluster, busy)) == 16)
        expect_throughout(60, lambda: not findings(cluster, busy) and not stuck(cluster, busy), lambda: str(findings(cluster, busy)))
        assert f"fails in shard 0 of {failing}" in finding(cluster, failing, "flow_failing")
        assert stuck(cluster, failing) == ["its worker's callback fails"]
        finding(cluster, blocked, "flow_stalled")
        assert "has checkpointed nothing" in stuck(cluster, blocked)[0]


def test_scaling_out_under_a_backlog_ends_in_even_shares(cluster, tmp_path):
    def shares():
        return sorted(collections.Counter(leases(cluster, name)).values())
    name = filled(cluster, 60000, 12)
    with contextlib.ExitStack() as workers:
        workers.enter_context(slow_worker(cluster, name, tmp_path / "0", 20, 0.2))
        wait_for("its throughput", 60, lambda: shares() == [12] and all(lease["bytes_per_s"] and lease["lag_ms"] > 8000
                                                                       for lease in app(cluster, "describe", name)["leases"]))
        for log in "12":
            workers.enter_context(slow_worker(cluster, name, tmp_path / log, 20, 0.2))
        wait_for("even shares", 50, lambda: shares() == [4, 4, 4])
        expect_throughout(20, lambda: shares() == [4, 4, 4], lambda: str(shares()))


# ---- leases in tables ----

def table(admin, name, *keys):
    admin.dynamodb.create_table(TableName=name, BillingMode="PAY_PER_REQUEST",
                                KeySchema=[{"AttributeName": key, "KeyType": kind} for key, kind in zip(keys, ("HASH", "RANGE"), strict=False)],
                                AttributeDefinitions=[{"AttributeName": key, "AttributeType": "S"} for key in keys])

    def write(**item):
        admin.dynamodb.put_item(TableName=name, Item={key: {"S" if isinstance(value, str) else "N": str(value)} for key, value in item.items()})
    return write


def listed(cluster, name):
    return [(row["kind"], row["streams"], row["workers"], row["finished"], row["records_behind"])
            for row in app(cluster, "list")["applications"] if row["application"] == name]


def test_a_kcl_application_is_skipped_and_undone(cluster, admin):
    def items():
        return [(item["checkpoint"]["S"], item["checkpointSubSequenceNumber"]["N"]) for item in admin.dynamodb.scan(TableName=name)["Items"]]
    time.sleep(1)  # its stream is known by the second of its creation
    name = filled(cluster, 50, 2)
    time.sleep(1)
    write = table(admin, name, "leaseKey")
    for shard in 0, 1:
        write(leaseKey=f"shardId-{shard:012}", leaseCounter=1, checkpoint=numbers_of(cluster, name, "--shard", str(shard))[2],
              checkpointSubSequenceNumber=shard * 7)
    before = positions(cluster, name)
    for place in "latest", "trim-horizon":
        app(cluster, "reset", name, "--from", place)
        assert positions(cluster, name) != before
        assert app(cluster, "undo", name)["shards_reset"] == 2
        assert positions(cluster, name) == before
        assert sorted(sub for _, sub in items()) == ["0", "7"]  # 0 may be the first user record of many
    assert app(cluster, "skip", name, "--shard", 0)["sequence_number"] == numbers_of(cluster, name, "--shard", "0")[3]
    assert app(cluster, "describe", name)["leases"][0]["offset"] == before[name, "shardId-000000000000"][0] + 1


def test_nifi_has_a_lag(cluster, admin):
    stream, name = filled(cluster, 10), unique("nifi")
    for write in table(admin, f"{name}_migration", "streamName", "shardId"), table(admin, name, "streamName", "shardId"):
        write(streamName=stream, shardId="shardId-000000000000", sequenceNumber=numbers_of(cluster, stream)[2], leaseOwner="node")
    write(streamName=stream, shardId="__node__#node", nodeHeartbeat=1)
    write(streamName="deleted", shardId="shardId-000000000000", sequenceNumber=numbers_of(cluster, stream)[2])
    wait_for("its lag", 30, lambda: listed(cluster, name) == [("nifi", [stream], 1, 0, 7)])
    assert cluster.json("weirctl", "stream", "describe", stream)["applications"] == [name]
    assert "cannot be moved" in refusal(cluster, "weirctl", "app", "reset", name, "--from", "trim-horizon")
    write(streamName=stream, shardId="shardId-000000000000", sequenceNumber=numbers_of(cluster, stream)[2])
    assert "7 records wait" in finding(cluster, name, "app_idle")
    app(cluster, "remove-stream", name, stream)
    assert not listed(cluster, name)
    assert "lost checkpoints" in cluster.json("weirctl", "events", "--stream", stream)["events"][-1]["what"]


def test_springs_groups_have_a_lag(cluster, admin):
    stream, store, group, other = filled(cluster, 10), unique("store"), unique("group"), unique("group")
    numbers = numbers_of(cluster, stream)
    cluster.run("weirctl", "stream", "reshard", stream, "2")
    end = admin.kinesis.list_shards(StreamName=stream)["Shards"][0]["SequenceNumberRange"]["EndingSequenceNumber"]
    write, lock = table(admin, store, "metadataKey"), table(admin, unique("locks"), "lockKey")
    for name, checkpoint in (group, numbers[5]), (other, end), ("anonymous.1", numbers[0]):
        write(metadataKey=f"{name}:{stream}:shardId-000000000000", metadataValue=checkpoint)
    write(metadataKey="a message's ID", metadataValue="seen")
    lock(lockKey=f"{group}:{stream}:shardId-000000000000", lockOwner="pod")
    wait_for("their lags", 30, lambda: listed(cluster, group) + listed(cluster, other) == [("spring", [stream], 1, 0, 4), ("spring", [stream], 0, 1, 0)])
    assert sorted(cluster.json("weirctl", "stream", "describe", stream)["applications"]) == sorted([group, other])
    assert "renewed" in refusal(cluster, "weirctl", "app", "delete", group)
    assert "dynamodb:DeleteItem" in admin.user(policy("weir:*")).run("weirctl", "app", "delete", other, check=False).stderr
    app(cluster, "delete", other)
    assert not listed(cluster, other) and listed(cluster, group) and admin.dynamodb.scan(TableName=store)["Count"] == 3


def test_nifi_and_spring_are_warned_before_their_records_expire(own_cluster, own_admin, monkeypatch):
    own_cluster.run("weirctl", "stream", "create", "short", "--retention", "1h")
    put(own_cluster, "short", range(3))
    first = numbers_of(own_cluster, "short")[0]
    table(own_admin, "nifi", "streamName", "shardId")(streamName="short", shardId="shardId-000000000000", sequenceNumber=first)
    table(own_admin, "store", "metadataKey")(metadataKey="spring:short:shardId-000000000000", metadataValue=first)
    own_cluster.local("down")
    with monkeypatch.context() as later:
        for name, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+50m", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}.items():
            later.setenv(name, value)
        own_cluster.local("up")
    for name in "nifi", "spring":
        assert "records of short that expire" in finding(own_cluster, name, "records_expiring")
