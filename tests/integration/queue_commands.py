#!/usr/bin/env python3
"""weir queue and weirctl queue, and through them the queue calls, sender and worker of libweir.

usage: queue_commands.py --bin DIR [--main] [--only NAME]"""
import contextlib
import json
import os
import subprocess
import sys

from cluster import Cluster, arguments_of, expect, patient, run_all, wait_for


class Queue:
    def __init__(self, cluster, name, *settings):
        self.cluster, self.name = cluster, name
        self("create", *settings)

    def __call__(self, verb, *options, **more):
        """The lines that a command prints."""
        return self.cluster.run("weir", "queue", verb, self.name, *options, **more).stdout.splitlines()

    def json(self, verb, *options, **more):
        return [json.loads(line) for line in self(verb, "--json", *options, **more)]

    def send(self, lines, *options):
        return self.json("send", *options, stdin="\n".join(lines))

    def describe(self):
        return self.json("describe")[0]

    def counts(self):
        facts = self.describe()
        return facts["visible"], facts["in_flight"], facts["delayed"]

    def fails(self, code, text, verb, *options, **more):
        result = self.cluster.run("weir", "queue", verb, self.name, *options, check=False, **{"stdin": "x", **more})
        expect(result.returncode == code and text in result.stderr, f"not {code} with '{text}': {result}")

    @contextlib.contextmanager
    def running(self, verb, *options, stdout=subprocess.PIPE):
        with subprocess.Popen(["weir", "queue", verb, self.name, *options], env=self.cluster.env, cwd=self.cluster.dir, text=True,
                              stdin=subprocess.PIPE, stdout=stdout, stderr=subprocess.PIPE) as process:
            try:
                yield process
            finally:
                process.kill()


def same(got, wanted):
    expect(got == wanted, f"{str(got)[:400]} instead of {str(wanted)[:400]}")


def numbers(count, groups=1):
    return [f"g{i % groups} {i}" for i in range(count)]


def by_group(lines):
    """A stable sort: the order within each group stays."""
    return sorted(lines, key=lambda line: line.split()[0])


def messages_are_sent_inspected_and_received(c):
    q, lines = Queue(c, "plain"), numbers(2500)
    sent = q.send(lines, "--attribute", "from=zoë", "--attribute", "sum=a=b")
    same(q("peek"), lines)
    same(q("peek", "--match", " 24.9$", "-n", "2"), ["g0 2409", "g0 2419"])
    same(q("show", sent[2400]["id"])[-1], lines[2400])
    same(q.counts(), (2500, 0, 0))
    first, = q.json("receive", "-n", "1")
    same((first["id"], first["receive_count"]), (sent[0]["id"], 1))
    same({name: value["value"] for name, value in first["attributes"].items()}, {"from": "zoë", "sum": "a=b"})
    same(q("receive", "--delete"), lines[1:])
    same(q.counts(), (0, 0, 0))
    q.fails(3, "has no message", "show", sent[0]["id"])
    q("delete")
    for command in (["send"], ["receive", "--delete"], ["describe"], ["work", "--", "true"], ["bench"]):
        q.fails(3, "plain", *command)


def settings_states_and_purge(c):
    q = Queue(c, "states", "--visibility", "1h", "--max-size", "2KiB")
    q.fails(5, "states", "create", "--visibility", "5s")
    q.fails(1, "delay-max", "send", "--delay", "2d")
    same(q.json("set", "--delay-max", "1w")[0]["delay_max_s"], 7 * 86400)
    q.send(["later"], "--delay", "2d")
    q.fails(1, "line 3: ", "send", stdin="now\n\n" + "x" * 3000)
    same(q("receive", "--no-delete"), ["now"])
    same([q("peek", "--state", state) for state in ("ready", "in-flight", "delayed")], [[], ["now"], ["later"]])
    same(q.describe()["none_ready"], "all messages are in flight or delayed")
    listed, = c.json("weir", "queue", "list", "--prefix", "stat", "--counts")["queues"]
    same((listed["name"], listed["visibility_s"], listed["delayed"]), ("states", 3600, 1))
    q("purge")
    same(q.counts(), (0, 0, 0))
    q.send(["soon"], "--delay", "300ms")
    same(q("receive", "-n", "1", "--wait", "1m"), ["soon"])


def mistakes_are_explained(c):
    q = Queue(c, "mistakes.fifo")
    for text, *command in (("needs --group", "send"), ("in the past", "send", "--at", "5m"), ("at most 12h", "set", "--visibility", "1d"),
                           ("whole seconds", "set", "--delay", "1.5s"), ("together", "set", "--receives", "3"), ("no setting", "set"),
                           ("etention", "set", "--retention", "5s"), ("--state must", "peek", "--state", "gone"), ("--from", "replay"),
                           ("NAME=VALUE", "send", "--group", "g", "--attribute", "a"), ("not found", "work", "--", "no-such-program")):
        q.fails(2, text, *command)
    q.fails(1, "128", "send", "--group-field", "1", stdin="g" * 200)
    q.send(["precious"], "--group", "g")
    q.fails(1, "not from a benchmark", "bench", "--senders", "0")
    same(c.run("sh", "-c", "weir queue receive mistakes.fifo >/dev/full", check=False).returncode, 1)
    same(q("receive", "--delete"), ["precious"])


def input_as_people_save_and_type_it(c):
    q = Queue(c, "saved.fifo")
    lines = ["Ann,a1,1", '"Lee,Ann",a1', '"say ""a,b""","a1",3', 'Bob, "a1" ,4', '5" disk, a1 ', ",a1"]
    q.send([*lines, " \t"], "--group-field", "2", "--delimiter", ",")
    same([(message["group"], message["body"]) for message in q.json("receive", "--delete")], [("a1", line) for line in lines])
    q.fails(1, "field is missing", "send", "--group-field", "2", "--delimiter", ",", stdin='"a,b"')
    q = Queue(c, "typed", "--delay-max", "3d")
    for text, script in (("zcat", "seq 999 | gzip | weir queue send typed"), ("not a URL", "weir queue send http://h/0/typed </dev/null")):
        result = c.run("sh", "-c", script, check=False)
        expect(result.returncode == 2 and text in result.stderr, str(result))
    q.send(["later"], "--at", "tomorrow 09:00")
    same(q.counts(), (0, 0, 1))


def large_and_binary_bodies(c):
    q, lines = Queue(c, "large"), [letter * 2**20 for letter in "abcdefghijkl"]
    q.send(lines)
    q.fails(1, "1 MiB", "send", stdin="x" * (2**20 + 1))
    same(q("peek"), lines)
    same(q("receive", "--delete"), lines)
    c.run("sh", "-c", r"printf '\377\000\001' | weir queue send large")
    same(q.json("receive", "--delete")[0]["body_base64"], "/wAB")


def fifo_sends_are_deduplicated(c):
    q = Queue(c, "once.fifo")
    q.send("aa", "--group", "g")
    for duplicate in (False, True):
        same([line["duplicate"] for line in q.send("bc", "--group", "g", "--deduplication-id", "run")], [duplicate] * 2)
    q("set", "--content-deduplication", "on")
    q.send("dd", "--group", "g")
    same(q("receive", "--delete"), list("aabcd"))


def workers_keep_groups_in_order_over_failures(c):
    q, lines = Queue(c, "ordered.fifo"), numbers(60, groups=4)
    q.send(lines, "--group-field", "1")
    script = 'read -r g n; [ $((n % 7)) != 0 ] || [ "$WEIR_MESSAGE_RECEIVE_COUNT" -gt 1 ] && echo "$WEIR_MESSAGE_GROUP $n"'
    *done, totals = q("work", "--jobs", "8", "--retry-delay", "0", "--until-empty", "--json", "--", "sh", "-c", script, check=False)
    same(by_group(done), by_group(lines))
    expect(json.loads(totals)["failed"] > 0, totals)
    same(q.counts(), (0, 0, 0))


def a_worker_renews_visibility_and_stops_cleanly(c):
    q, gate = Queue(c, "slow.fifo"), os.path.join(c.dir, "gate")
    q.send("ab", "--group", "g")
    os.mkdir(gate)
    with q.running("work", "--jobs", "3", "--visibility", "6s", "--", "sh", "-c", "cat; while [ -d gate ]; do sleep 0.1; done") as worker:
        try:
            wait_for("both are received", 30, lambda: q.counts() == (0, 2, 0))
            same(q("receive", "--delete", "--wait", "8s"), [])
            same([message["receive_count"] for message in q.json("peek")], [1, 1])
            worker.terminate()
            same(q.counts(), (0, 2, 0))
        finally:
            os.rmdir(gate)
        same((worker.communicate(timeout=patient(15))[0], worker.returncode), ("a", 0))
    same(q("receive", "--delete"), ["b"])


def dead_letters_are_found_and_redriven(c):
    dead, q = Queue(c, "dead"), Queue(c, "mortal", "--dead-letter", "dead", "--receives", "2")
    sent = q.send(["good", "bad"])
    same(q.json("work", "--retry-delay", "0", "--until-empty", "--", "grep", "-q", "good", check=False), [{"succeeded": 1, "failed": 2}])
    wait_for("the dead letter", 30, lambda: dead("peek") == ["bad"])
    same(dead.json("show", sent[1]["id"])[0]["source_queue"], "mortal")
    same(dead("redrive"), ["1 moved"])
    same((q("receive", "--delete"), dead.counts()), (["bad"], (0, 0, 0)))
    dead.send(numbers(500))
    dead("redrive", "--to", "mortal", "--rate", "1", "--no-wait")
    dead("redrive", "--cancel")
    wait_for("the end of the redrive", 30, lambda: dead.describe()["redrives"][0]["state"] == "CANCELLED")
    same(sorted(q("receive", "--delete") + dead("receive", "--delete")), sorted(numbers(500)))


def deleted_messages_are_replayed(c):
    q, copy, lines = Queue(c, "again.fifo"), Queue(c, "copy"), numbers(1500, groups=3)
    q.send(lines, "--group-field", "1", "--attribute", "a=b")
    q("receive", "--delete")
    same(by_group(q("replay", "--since", "10m", "--dry-run")), by_group(lines))
    same(q("replay", "--since", "10m", "--until", "9m", "--dry-run"), [])
    q.fails(0, "history starts at", "replay", "--since", "2d", "--match", " 7$", "--to", "copy")
    same([(m["body"], m["group"], list(m["attributes"])) for m in copy.json("receive", "--delete")], [("g1 7", "g1", ["a"])])
    same(q.json("replay", "--since", "10m")[0]["replayed"], 1500)
    same(by_group(q("receive", "--delete")), by_group(lines))


def a_queue_over_a_stream(c):
    c.create("orders", 2)
    c.run("weir", "put", "orders", stdin="old")
    new, q = Queue(c, "orders/new"), Queue(c, "orders/all", "--from", "trim-horizon", "--receives", "1")
    c.run("weir", "put", "orders", stdin="new")
    same(new("receive", "-n", "1", "--wait", "1m"), ["new"])
    q("work", "-n", "2", "--retry-delay", "0", "--", "false", check=False)
    wait_for("two dead letters", 30, lambda: q("receive", "--delete") == [] and sorted(q("peek", "--state", "dead")) == ["new", "old"])
    first = q("receive", "--dead", "-n", "1")
    same(q("redrive"), ["1 moved"])
    same(sorted(first + q("receive", "--delete")), ["new", "old"])


def parts_and_the_benchmark(c):
    q = Queue(c, "load")
    q("bench", "--receivers", "0", "-n", "1005", "--size", "100", "--delay", "1s", "--delayed", "10", "--groups", "7")
    c.run("weirctl", "queue", "parts", "load", "2")
    same([part["closed"] for part in q.describe()["parts"]], [True, False, False])
    same([ledger["queue"] for ledger in c.json("weirctl", "queue", "ledgers")["ledgers"]].count("load"), 2)
    same(q.json("bench", "--senders", "0", "--receivers", "3", "-n", "1005")[0]["received"]["messages"], 1005)
    both, = q.json("bench", "--senders", "2", "--receivers", "2", "--duration", "1s")
    same((both["received"]["messages"], q.counts()), (both["sent"]["messages"], (0, 0, 0)))
    same(c.json("weirctl", "queue", "adopt"), {"adopted": []})


def permissions_are_granted_by_verbs(c):
    c.create("guarded", 1)
    q, other, over = Queue(c, "mine"), Queue(c, "theirs"), Queue(c, "guarded/mine")
    user = dict(c.env, WEIR_CERT=os.path.join(c.dir, "certs/user.crt"), WEIR_KEY=os.path.join(c.dir, "certs/user.key"))
    for verb, queue, *command in (("send", q, "send"), ("receive", q, "receive", "--delete"), ("manage-queue", q, "set", "--delay", "1"),
                                  ("receive", over, "receive", "--delete")):
        queue.fails(6, "", *command, env=user)
        c.run("weirctl", "iam", "allow", "certificates", verb, queue.name)
        queue(*command, env=user, stdin="x")
        other.fails(6, "", *command, env=user)
        same(c.run("weirctl", "iam", "explain", "certificates", verb, queue.name).stdout.split()[0], "allowed")
    c.run("weirctl", "iam", "revoke", "certificates", "receive", over.name)
    over.fails(6, "", "work", "--", "true", env=user)


def the_example_program(c):
    c.run("weir-jobs", "add", "example", "wash", "dry")
    same(sorted(c.run("weir-jobs", "work", "example").stdout.splitlines()), ["dry (attempt 1)", "wash (attempt 1)"])


def clients_outlast_killed_and_frozen_leaders(c):
    q, lines, path = Queue(c, "sturdy", "--visibility", "1h"), numbers(80000), os.path.join(c.dir, "received")
    ledger = f"_weir_ledger@{q.describe()['parts'][0]['ledger']}"
    with open(path, "w+", encoding="utf-8") as out, q.running("receive", "-f", "-n", "80000", stdout=out) as receiver, \
            q.running("send") as sender:
        for turn, (fault, cure) in enumerate([("kill", "start"), ("stop", "cont")] * 2):
            leader = q.describe()["parts"][0]["leader"]
            sender.stdin.write("".join(line + "\n" for line in lines[turn * 20000:][:20000]))
            sender.stdin.flush()
            c.local(fault, leader)
            try:
                wait_for("the queue is empty", 90, lambda: q.counts() == (0, 0, 0))
            finally:
                c.local(cure, leader)
            c.wait_in_sync(ledger)
        same(sender.communicate(timeout=patient(60))[1], "80000 sent, 0 failed\n")
        same(receiver.communicate(timeout=patient(60))[1], "")
        out.seek(0)
        same(out.read().splitlines(), lines)


def an_outage_is_reported(c):
    q = Queue(c, "stranded")
    q.send(["kept"])
    for broker in c.names()[-3:]:
        c.local("kill", broker)
    q.fails(4, "stranded", "send", "--timeout", "1s", stdin="\n".join(numbers(20000)))
    wait_for("health names the queues", 60, lambda: "cannot be used" in c.run("weirctl", "health", check=False).stdout)
    with q.running("work", "-n", "1", "--timeout", "1s", "--", "cat") as worker:
        expect("stranded" in worker.stderr.readline(), "the worker does not report the outage")
        for broker in c.names()[-3:]:
            c.local("start", broker)
        same(worker.communicate(timeout=patient(90))[0], "kept")


MAIN = [messages_are_sent_inspected_and_received, settings_states_and_purge, mistakes_are_explained, fifo_sends_are_deduplicated,
        workers_keep_groups_in_order_over_failures, deleted_messages_are_replayed, input_as_people_save_and_type_it]
OTHERS = [large_and_binary_bodies, a_worker_renews_visibility_and_stops_cleanly, dead_letters_are_found_and_redriven,
          a_queue_over_a_stream, parts_and_the_benchmark, permissions_are_granted_by_verbs, the_example_program,
          clients_outlast_killed_and_frozen_leaders, an_outage_is_reported]


def main():
    options = arguments_of(__doc__, "--only", main=MAIN)
    with Cluster(options.bin, controllers=1) as cluster:
        return run_all([(test.__name__, lambda test=test: test(cluster)) for test in MAIN + OTHERS], options.only)


if __name__ == "__main__":
    sys.exit(main())
