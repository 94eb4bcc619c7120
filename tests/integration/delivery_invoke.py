#!/usr/bin/env python3
"""Deliveries that invoke a function with the records of a stream or the messages of a queue.

usage: delivery_invoke.py --bin DIR [--main] [--only NAME]"""
import base64
import hashlib
import http.server
import json
import pathlib
import sys
import threading

from cluster import Cluster, arguments_of, expect, patient, run_all, wait_for
from queue_commands import Queue, by_group, numbers, same


def text_of(record):
    return record["body"] if "body" in record else base64.b64decode(record["kinesis"]["data"]).decode()


def failures(records):
    return {"batchItemFailures": [{"itemIdentifier": r.get("messageId") or r["kinesis"]["sequenceNumber"]} for r in records]}


class Function:
    """A target and a delivery of this name. `handler` gets the records, and returns a response or an HTTP status, or raises."""

    def __init__(self, cluster, name, handler, *options):
        self.cluster, self.name, self.handler, self.batches = cluster, name, handler, []
        function = self

        class Request(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                records = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["Records"]
                function.batches.append(records)
                try:
                    result = function.handler(records)
                    self.send_response(result if isinstance(result, int) else 200)
                except ValueError as error:
                    result = str(error)
                    self.send_response(200)
                    self.send_header("X-Amz-Function-Error", "Unhandled")
                self.end_headers()
                self.wfile.write(json.dumps(result).encode())

            def log_message(self, *_):
                pass
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Request)
        server.handle_error = lambda *_: None  # workers are killed during calls
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cluster.run("weirctl", "delivery", "target", "create", name, "--function", f"http://127.0.0.1:{server.server_port}/")
        self.control("create", "--invoke", name, *options)

    def control(self, verb, *options, **more):
        return self.cluster.run("weirctl", "delivery", verb, self.name, *options, **more)

    def texts(self):
        return [text_of(record) for batch in self.batches for record in batch]

    def wait(self, count):
        wait_for(f"{count} records", 60, lambda: sum(map(len, self.batches)) >= count)
        return self.texts()


def fill(c, stream, lines):
    c.create(stream, 1)
    c.run("weir", "put", stream, "--key-field", "1", stdin="\n".join(lines))


def drained(q):
    wait_for("an empty queue", 90, lambda: q.counts() == (0, 0, 0))


def a_stream_resumes_at_the_first_failure(c):
    lines, bad = numbers(25, groups=3), ["g1 13", "g0 15"]
    fill(c, "resumed", lines)

    def handler(records):
        failed = [record for record in records if text_of(record) in bad]
        if failed:
            bad.clear()
        return failures(reversed(failed))
    f = Function(c, "resumed", handler, "--stream", "resumed", "--batch", "10", "--interval", "2s")
    same(f.wait(32), lines[:20] + lines[13:])
    stored, last = c.json("weir", "get", "resumed", "--tail", "1"), f.batches[-1][-1]
    same((last["eventID"], last["eventSourceARN"], last["awsRegion"], round(last["kinesis"]["approximateArrivalTimestamp"] * 1000)),
         (f"{stored['shard']}:{stored['sequence_number']}", "arn:aws:kinesis:us-east-1:000000000000:stream/resumed", "us-east-1",
          stored["arrival_ms"]))
    same([r["kinesis"]["partitionKey"] for batch in f.batches for r in batch], [line.split()[0] for line in f.texts()])


def a_bad_record_is_isolated_and_redriven(c):
    lines, done, backup = [*map(str, range(11)), "poison", *map(str, range(11, 19))], [], pathlib.Path(c.dir, "backup")
    fill(c, "poisoned", lines)
    backup.mkdir()
    c.run("weirctl", "delivery", "target", "create", "backup", "--folder", str(backup))
    f = Function(c, "poisoned", lambda records: done.extend([int(text_of(r)) for r in records]), "--stream", "poisoned", "--batch", "20",
                 "--interval", "1m")
    wait_for("the error is reported", 30, lambda: "sequence number" in f.control("describe").stdout)
    same(done, [])
    f.control("update", "--retry", "500ms", "--backup", "backup")
    kept, = wait_for("the backup", 60, lambda: list(backup.rglob("poisoned-*")))
    same((done, base64.b64decode(json.loads(kept.read_text())["rawData"])), (list(range(19)), b"poison"))
    expect("1 records have failed again" in f.control("redrive", check=False).stderr, "a redrive loses a record that still fails")
    original, f.handler, f.batches = f.batches[0][11], lambda records: None, []
    f.control("redrive")
    same(f.batches, [[original]])


def filters_pause_and_rewind(c):
    lines, policy = ["not JSON"] + [json.dumps({"n": n}) for n in range(30)], '{"n": [{"numeric": [">=", 28]}]}'
    fill(c, "filtered", lines)
    f = Function(c, "filtered", lambda records: 204, "--stream", "filtered", "--batch", "5", "--filter", policy)
    same(f.wait(2), lines[-2:])
    f.control("rewind", "--from", "trim-horizon")
    same(f.wait(4), lines[-2:] * 2)
    q = Queue(c, "sieve")
    q.send(lines)
    f = Function(c, "sieve", lambda records: None, "--queue", "sieve", "--filter", policy)
    drained(q)
    same(sorted(f.texts()), lines[-2:])
    wait_for("its worker's report", 60, lambda: json.loads(f.control("describe", "--json").stdout)["workers"] == 1)
    f.control("pause")
    wait_for("the pause", 60, lambda: json.loads(f.control("describe", "--json").stdout)["workers"] == 0)
    q.send(["plain"])
    f.control("update", "--filter", "{}")
    same(q.counts(), (1, 0, 0))
    f.control("resume")
    same(f.wait(3)[-1], "plain")


def failed_messages_become_dead_letters(c):
    dead, q = Queue(c, "dead"), Queue(c, "outbox", "--visibility", "0", "--dead-letter", "dead", "--receives", "2")
    sent = q.send(["zoë", "bad"], "--attribute", "a=b")
    c.run("sh", "-c", r"printf '\377' | weir queue send outbox")
    f = Function(c, "outbox", lambda records: failures(r for r in records if r["body"] == "bad"), "--queue", "outbox")
    wait_for("the dead letter", 60, lambda: dead("peek") == ["bad"])
    drained(q)
    same(f.texts(), ["zoë", "bad", "/w==", "bad"])
    first = f.batches[0][0]
    same((first["messageId"], first["md5OfBody"], first["messageAttributes"]["a"]["stringValue"], first["eventSourceARN"]),
         (sent[0]["id"], hashlib.md5("zoë".encode()).hexdigest(), "b", "arn:aws:sqs:us-east-1:000000000000:outbox"))
    same(f.batches[1][0]["attributes"]["ApproximateReceiveCount"], "2")
    for text, *command in (("queue replay", "rewind", "--from", "1h"), ("queue redrive", "redrive"), ("--filter", "update", "--filter", "{"),
                           ("does not apply", "update", "--interval", "1s"), ("1000", "update", "--batch", "1001")):
        said = f.control(*command, check=False)
        expect(said.returncode == 2 and text in said.stderr, said)


def nothing_after_a_failure_in_its_group_is_deleted(c):
    q, lines, done, failed = Queue(c, "ordered.fifo"), numbers(120, groups=4), [], set()
    q.send(lines, "--group-field", "1")

    def handler(records):
        """It reports only the first failure of each group, and skips the rest of that group."""
        first = {}
        for record in records:
            group, number = record["body"].split()
            if group not in first and int(number) % 7 == 0 and number not in failed:
                failed.add(number)
                first[group] = record
            elif group not in first:
                done.append(record["body"])
        return failures(first.values())
    Function(c, "ordered", handler, "--queue", "ordered.fifo", "--retry-delay", "0")
    drained(q)
    same(by_group(done), by_group(lines))


def large_batches_are_split(c):
    q, lines = Queue(c, "large"), [letter * 10**6 for letter in "abcdefghi"]
    q.send(lines)
    f = Function(c, "large", lambda records: None, "--queue", "large", "--concurrency", "1")
    same(f.wait(9), lines)
    same(max(map(len, f.batches)), 6)


def slow_calls_keep_their_messages_and_a_crash_loses_none(c):
    q, lines, gate = Queue(c, "slow"), numbers(12), threading.Event()
    q.send(lines)
    fill(c, "held", lines)

    def handler(_records):
        gate.wait(patient(300))
    f = Function(c, "slow", handler, "--queue", "slow", "--batch", "2", "--concurrency", "3")
    of_stream = Function(c, "held", handler, "--stream", "held", "--batch", "4", "--interval", "1m")
    f.wait(6)
    of_stream.wait(4)
    until = max(message["state_ms"] for message in q.json("peek", "--state", "in-flight"))
    wait_for("a renewal", 60, lambda: min(message["state_ms"] for message in q.json("peek", "--state", "in-flight")) > until)
    same((len(f.batches), q.counts()), (3, (6, 6, 0)))
    for worker in ("delivery-1", "delivery-2"):
        c.local("kill", worker)
    gate.set()
    c.local("start", "delivery-2")
    drained(q)
    same(sorted(f.texts()[6:]), sorted(lines))
    same(of_stream.wait(16)[4:], lines)
    c.local("term", "delivery-2")


MAIN = [a_stream_resumes_at_the_first_failure, failed_messages_become_dead_letters, nothing_after_a_failure_in_its_group_is_deleted]
OTHERS = [a_bad_record_is_isolated_and_redriven, filters_pause_and_rewind, large_batches_are_split,
          slow_calls_keep_their_messages_and_a_crash_loses_none]


def main():
    options = arguments_of(__doc__, "--only", main=MAIN)
    with Cluster(options.bin, controllers=1, deliveries=2) as cluster:
        return run_all([(test.__name__, lambda test=test: test(cluster)) for test in MAIN + OTHERS], options.only)


if __name__ == "__main__":
    sys.exit(main())
