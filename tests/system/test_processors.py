"""What runs users' code: pipes, consume-exec, the queue worker, and the programs of client/examples."""
import datetime
import json
import signal
import subprocess
import sys

import pytest
from harness import patient, policy, unique, wait_for
from harness.running import Running

# Passes the test's script each message as `m`.
PROCESSOR = """
import base64, json, os, subprocess, sys, time
def say(*words):
    os.write(2, (" ".join(map(str, words)) + "\\n").encode())
def checkpoint(number, sub=None):
    print(json.dumps({"action": "checkpoint", "sequenceNumber": number, "subSequenceNumber": sub}), flush=True)
    say("checkpoint", json.loads(input())["error"])
for line in sys.stdin:
    m = json.loads(line)
    records = m.get("records", [])
    if m["action"] == "initialize" or records:
        last = [(records or [m])[-1][name] for name in ("sequenceNumber", "subSequenceNumber")]
    for record in records:
        say("record", base64.b64decode(record["data"]).decode())
    exec(sys.argv[1])
    print(json.dumps({"action": "status", "responseFor": m["action"]}), flush=True)
"""
AGGREGATED = "--aggregate", "--gather", "10s"


@pytest.fixture
def stream(cluster):
    name = unique("stream")
    cluster.create(name, 1)
    return name


def put(cluster, stream, lines, *options):
    cluster.run("weir", "put", stream, "--key", "k", *options, stdin="\n".join(lines) + "\n")


def processor(cluster, stream, script):
    return Running(cluster.env, "weir", "consume-exec", stream, stream, "--", sys.executable, "-c", PROCESSOR, script)


@pytest.mark.parametrize("options", [(), AGGREGATED])
def test_a_sequence_number_alone_covers_one_record(cluster, stream, options):
    put(cluster, stream, "abc", *options)
    with processor(cluster, stream, "if records and records[0]['data'] == 'YQ==': checkpoint(records[0]['sequenceNumber'])") as first:
        assert first.await_lines("checkpoint ") == ["None"] and first.stop() == 0
    put(cluster, stream, "de")
    assert cluster.run("weir", "consume", stream, stream, "-n", "2").stdout.split() == ["b", "c"]


@pytest.mark.parametrize("options", [(), AGGREGATED])
def test_a_checkpoint_of_the_last_record_leaves_no_lag(cluster, stream, options):
    put(cluster, stream, "abc", *options)
    with processor(cluster, stream, "if records: checkpoint(*last); checkpoint(None); checkpoint(*last)") as worker:
        worker.await_lines("record ", 3)
        assert worker.stop() == 0 and set(worker.lines("checkpoint ")) == {"None"}
    assert [shard["lag_records"] for shard in cluster.json("weirctl", "app", "describe", stream)["leases"]] == [0]


@pytest.mark.parametrize("arguments", ["*last", "last[0]", "'SHARD_END'"])
def test_shards_end_by_their_last_record(cluster, stream, arguments):
    put(cluster, stream, "ab", *AGGREGATED)
    for shards in "2", "1":  # the two stay empty
        cluster.run("weirctl", "stream", "reshard", stream, shards)
    put(cluster, stream, "c")
    with processor(cluster, stream, f"if m['action'] == 'shardEnded': checkpoint({arguments})") as worker:
        assert worker.await_lines("record ", 3) == list("abc")


def test_a_death_behind_open_pipes_is_noticed(cluster, stream):
    put(cluster, stream, "a")
    with processor(cluster, stream, "if records: subprocess.Popen(['sleep', '600']); os._exit(7)") as worker:
        worker.await_lines("record a", 2)
        worker.stop()
        assert not worker.reader.is_alive(), "a subprocess has survived"
        assert any("exited with code 7" in line for line in worker.lines())


def test_one_signal_ends_a_hung_processor(cluster, stream):
    with processor(cluster, stream, "say('of', m['streamName'], os.environ['WEIR_LEASE_STREAM']); time.sleep(600)") as worker:
        assert worker.await_lines("of ") == [f"{stream} {stream}"]
        assert worker.stop() == 0 and any("in time for the shutdown" in line for line in worker.lines())


def test_consume_names_the_stream(cluster, stream):
    put(cluster, stream, "a")
    assert cluster.json("weir", "consume", stream, stream, "-n", "1")["stream"] == stream


# ---- the queue worker ----


def peek(cluster, queue, *options):
    return [json.loads(line) for line in cluster.run("weir", "queue", "peek", queue, "--json", *options).stdout.splitlines()]


def test_only_tried_messages_become_dead_letters(cluster):
    cluster.run("weir", "queue", "create", "dead.fifo")
    cluster.run("weir", "queue", "create", "mortal.fifo", "--dead-letter", "dead.fifo", "--receives", "2")
    cluster.run("weir", "queue", "send", "mortal.fifo", "--group", "g", stdin="bad\nok 1\nok 2\n")
    with Running(cluster.env, "weir", "queue", "work", "mortal.fifo", "--jobs", "4", "--retry-delay", "0", "--", "grep", "ok") as worker:
        assert worker.await_lines("ok ", 2) == ["1", "2"]
    assert cluster.run("weir", "queue", "peek", "dead.fifo").stdout == "bad\n"


def test_a_group_waits_for_its_expired_handler(cluster, tmp_path):
    gate = tmp_path / "gate"
    gate.touch()
    cluster.run("weir", "queue", "create", "paused.fifo")
    cluster.run("weir", "queue", "send", "paused.fifo", "--group", "g", stdin="a\nb\n")
    script = f'echo "job $(cat)"; while [ -e {gate} ]; do sleep 0.1; done; echo job end'
    with Running(cluster.env, "weir", "queue", "work", "paused.fifo", "--jobs", "4", "--visibility", "3s", "--", "sh", "-c", script) as worker:
        try:
            worker.await_lines("job a")
            worker.send_signal(signal.SIGSTOP)
            wait_for("the second receive, or the timeout", 30,
                     lambda: all(message["receive_count"] > 1 for message in peek(cluster, "paused.fifo", "--state", "in-flight")))
            worker.send_signal(signal.SIGCONT)
            worker.await_lines("weir: message ")
            wait_for("it has the group again", 30, lambda: peek(cluster, "paused.fifo")[0]["receive_count"] > 1)
        finally:
            gate.unlink()
        assert worker.await_lines("job ", 6)[:6] == ["a", "end", "a", "end", "b", "end"]


def test_a_stop_releases_what_was_on_its_way(cluster):
    cluster.run("weir", "queue", "create", "stops")
    for _ in range(10):
        cluster.run("weir", "queue", "send", "stops", stdin="first\n")
        with Running(cluster.env, "weir", "queue", "work", "stops", "--jobs", "4", "--visibility", "1h", "--", "grep", "") as worker:
            worker.await_lines("first")
            worker.send_signal(signal.SIGSTOP)
            cluster.run("weir", "queue", "send", "stops", stdin="late\n")
            worker.terminate()
            worker.send_signal(signal.SIGCONT)
            assert worker.wait(patient(30)) == 0
        assert not peek(cluster, "stops", "--state", "in-flight")
        assert all(message["receive_count"] == 0 for message in peek(cluster, "stops"))


# ---- the examples ----


def test_logship_follows_a_renamed_file(cluster, stream, tmp_path):
    def shipped(*lines):
        wait_for(lines, 30, lambda: sorted(cluster.run("weir", "get", stream).stdout.splitlines()) == list(lines))

    log = tmp_path / "log"
    command = cluster.env, "weir-logship", stream, tmp_path / "checkpoints", log
    with log.open("w", buffering=1) as old:
        with Running(*command) as shipper:
            old.write("\0a\n")
            shipped("\0a")
            log.rename(tmp_path / "log.1")
            log.write_text("b\n")
            shipped("\0a", "b")
            old.write("c\n")
            shipped("\0a", "b", "c")
            assert shipper.stop() == 0
        old.write("d\n")
        with Running(*command) as shipper:
            shipped("\0a", "b", "c", "d")
            cluster.run("weirctl", "stream", "delete", stream)
            old.write("e\n")
            assert shipper.wait(patient(30)) == 1


def test_examples_fail_when_they_cannot_print(cluster, stream):
    cluster.run("weir-jobs", "add", stream, "job")
    put(cluster, stream, ["word"])
    cluster.run("weirctl", "stream", "reshard", stream, "2")
    for command in f"weir-jobs work {stream}", f"weir-wordcount {stream} {stream}":
        assert cluster.run("sh", "-c", f"exec {command} >/dev/full", check=False).returncode == 1
    assert len(peek(cluster, stream)) == 1 and cluster.run("weir", "consume", stream, stream, "-n", "1").stdout == "word\n"


@pytest.mark.parametrize("loss", ["key", "stream"])
def test_wordcount_fails_when_it_cannot_read(cluster, admin, stream, loss):
    user = admin.user(policy("*"))
    put(cluster, stream, ["word"])
    cluster.run("weirctl", "stream", "reshard", stream, "2")
    with Running(user.env, "weir-wordcount", stream, stream) as counter:
        counter.await_lines("word 1")
        cluster.run("weirctl", *(("key", "disable", user.key[0]) if loss == "key" else ("stream", "delete", stream)))
        assert counter.wait(patient(60)) == 1


def test_get_follows_a_quiet_stream_only_until_its_time(cluster, stream):
    put(cluster, stream, "ab")
    until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=3)
    assert cluster.run("weir", "get", stream, "--follow", "--until", f"{until:%Y-%m-%dT%H:%M:%SZ}", timeout=30).stdout == "a\nb\n"


def test_get_ends_although_the_stream_grows_as_fast_as_it_is_read(cluster, stream):
    def has_ended():
        put(cluster, stream, [line])
        printed.append(get.stdout.readline())
        return not printed[-1]

    line, printed = "x" * 300_000, []
    put(cluster, stream, [line] * 12)
    with subprocess.Popen(["weir", "get", stream], env=cluster.env, stdout=subprocess.PIPE, text=True) as get:
        wait_for("the output ends", 60, has_ended)
    assert get.returncode == 0 and printed[:12] == [line + "\n"] * 12


def test_a_worker_stops_when_nobody_reads_its_output(cluster):
    name = unique("jobs")
    cluster.run("weir", "queue", "create", name)
    cluster.run("weir", "queue", "send", name, stdin="a\nb\nc\n")
    with subprocess.Popen(["weir", "queue", "work", name, "--count", "3", "--", "yes"], env=cluster.env, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as worker:
        worker.stdout.close()
        errors = worker.stderr.read()
    assert worker.returncode == 1 and "standard output is closed" in errors and "0 succeeded, 1 failed" in errors
