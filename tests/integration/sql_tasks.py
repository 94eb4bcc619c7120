#!/usr/bin/env python3
"""The tasks of SQL applications: they spread over any number of workers, are split and joined, and give the rows of one task.

usage: sql_tasks.py --bin DIR [--only NAME] [--main]"""
import collections
import contextlib
import datetime
import json
import os
import pathlib
import re
import socket
import sys
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

from cluster import Cluster, Failed, arguments_of, expect, patient, run_all, wait_until
from harness.feeder import Feeder

WORKERS, APPLICATIONS_MAX = 10, 1000
INPUT = """CREATE INPUT s ("k" VARCHAR(8), "n" BIGINT) FROM STREAM '{name}' FORMAT JSON START AT TRIM_HORIZON;\n"""
COPY = """CREATE STREAM c (k VARCHAR(8), n BIGINT); CREATE PUMP p AS INSERT INTO c SELECT STREAM "k", "n" FROM s;
    CREATE OUTPUT FROM c TO STREAM '{name}-copy' FORMAT JSON KEY (k);\n"""
COUNT = """CREATE STREAM w (k VARCHAR(8), n BIGINT, ended TIMESTAMP); CREATE PUMP q AS INSERT INTO w SELECT STREAM "k", COUNT(*), ROWTIME
    FROM s GROUP BY "k", STEP(s.ROWTIME BY INTERVAL '{seconds}' SECOND);
    CREATE OUTPUT FROM w TO STREAM '{name}-count' FORMAT JSON;\n"""
TWO_INPUTS = """
CREATE TABLE a (k STRING, n BIGINT, e BIGINT, {time}) WITH ('stream' = '{{name}}');
CREATE TABLE b (n BIGINT, e BIGINT, k STRING, {time}) WITH ('stream' = '{{name}}-second');
CREATE STREAM pairs AS SELECT a.k, a.n, b.n AS m FROM a LEFT JOIN b ON a.k = b.k AND b.t BETWEEN a.t AND a.t + INTERVAL '1' SECOND;
CREATE STREAM sums AS SELECT k, window_end, SUM(n) AS n FROM TABLE(TUMBLE(TABLE b, DESCRIPTOR(t), INTERVAL '2' SECOND))
    GROUP BY k, window_start, window_end;
CREATE STREAM changing AS SELECT k, COUNT(*) AS n FROM a GROUP BY k, TUMBLE(t, INTERVAL '{{seconds}}' SECOND);
CREATE OUTPUT FROM changing TO STREAM '{{name}}-changing' FORMAT JSON;
CREATE OUTPUT FROM pairs TO STREAM '{{name}}-pairs' FORMAT JSON KEY (k);
CREATE OUTPUT FROM sums TO STREAM '{{name}}-sums' FORMAT JSON;"""
COSTLY = """CREATE STREAM none (n BIGINT); CREATE PUMP r AS INSERT INTO none SELECT STREAM "n" FROM s WHERE MD5(REPEAT("k", 10000)) = '';"""


class Application:
    """Reads the stream of its name, and writes NAME-copy, NAME-count or both."""

    def __init__(self, cluster, name, pumps, shards=4, seconds=1, inputs=INPUT):
        self.c, self.name, self.pumps = cluster, name, inputs + pumps
        self.path = os.path.join(cluster.dir, f"{name}.sql")
        cluster.create(name, shards)
        for output in re.findall(r"\{name\}(-\w+)", pumps):
            cluster.create(name + output, 1)
        self.store("create", seconds)

    def control(self, command, *more, **how):
        return self.c.run("weirctl", "sql", command, self.name, *more, **how)

    def store(self, command, seconds):
        with open(self.path, "w", encoding="utf-8") as file:
            file.write(self.pumps.format(name=self.name, seconds=seconds))
        self.control(command, self.path)

    def feed(self, rate=300):
        return Feeder(self.c, self.name, rate, lambda n: f'{{"k": "k{n % 50}", "n": {n} }}', "--key-field", "2", pause=0.05)

    def tasks(self):
        status = self.c.json("weirctl", "sql", "describe", self.name)
        return status["tasks"] if status["state"] == "RUNNING" else []

    def wait_for(self, **stages):
        """Until it has so many tasks of each stage, and all have had records."""
        wait_until(lambda: collections.Counter(t["stage"] if t["worker"] and t["records"] else "" for t in self.tasks()) == stages, 60,
                   lambda: f"not {stages}: {self.control('describe').stdout}", every=0.5)

    def rows(self, output):
        return [json.loads(line) for line in self.c.run("weir", "get", f"{self.name}-{output}").stdout.splitlines()]

    def replay(self, **inputs):
        """The rows that one task gives for the records of these inputs' streams."""
        records = [(r["arrival_ms"], place, r["shard"], int(r["sequence_number"]), name, r["data"])
                   for place, (name, stream) in enumerate(inputs.items())
                   for r in map(json.loads, self.c.run("weir", "get", stream, "--json").stdout.splitlines())]
        ranges = {name: self.c.hash_ranges(stream) for name, stream in inputs.items()}
        lines = [{"at": str(datetime.datetime(1970, 1, 1) + datetime.timedelta(milliseconds=at))[:23], "input": name, "data": data,
                  **ranges[name][shard]} for at, _, shard, _, name, data in sorted(records)]
        path = pathlib.Path(self.path + ".jsonl")
        path.write_text("".join(json.dumps(line) + "\n" for line in [*lines, {"until": "9999-01-01 00:00:00"}]), encoding="utf-8")
        return [json.loads(line) for line in self.c.run("weir", "sql", "replay", self.path, str(path)).stdout.splitlines()]

    def check_replayed(self, output, replayed):
        """The same rows, in the same order for each key."""
        def by_key(rows):
            return sorted((tuple(row.values()) for row in rows), key=lambda row: row[0])
        wanted = by_key(line["row"] for line in replayed if line["stream"].lower() == output)
        expect(len(wanted) > 100, f"{output} has only {len(wanted)} rows to compare")
        wait_until(lambda: by_key(self.rows(output)) == wanted, 60, lambda: (
            f"{output}: {len(self.rows(output))} rows for {len(wanted)}; {sorted(set(wanted) ^ set(by_key(self.rows(output))), key=str)[:6]}"), every=1)
        return len(wanted)

    def check(self, count):
        """Each record is copied once, in the order of its key, and counted in one row of its key and window."""
        if COPY in self.pumps:
            wait_until(lambda: len(self.rows("copy")) >= count, 60, lambda: self.control("describe").stdout, every=0.5)
            found = sorted((row["N"] for row in self.rows("copy")), key=lambda n: n % 50)
            expect(found == sorted(range(count), key=lambda n: n % 50), f"{len(found)} copies of {count} records, or out of order")
        if COUNT in self.pumps:
            wait_until(lambda: sum(row["N"] for row in self.rows("count")) >= count, 60, lambda: self.control("describe").stdout, every=0.5)
            rows = self.rows("count")
            expect(sum(row["N"] for row in rows) == count, f"{sum(row['N'] for row in rows)} of {count} records were counted")
            expect(len({(row["K"], row["ENDED"]) for row in rows}) == len(rows), "a window has a key twice")


def internal_streams(c, kind):
    return [s["name"] for s in c.json("weirctl", "stream", "list", "--all")["streams"] if s["name"].startswith(f"_weir_sql_{kind}_")]


def groups_of_shards(c):
    app = Application(c, "shards", COPY)
    for wrong in ("0", "33", "4+9", "4+", "many"):
        refused = app.control("scale", wrong, check=False)
        expect(refused.returncode != 0 and "TASKS must be auto" in refused.stderr, f"{refused}")
    with app.feed() as feeder:
        app.control("scale", "8")
        app.wait_for(whole=4)
        expect(len({task["worker"] for task in app.tasks()}) == 4, f"tasks share a worker: {app.tasks()}")
        expect("-- tasks: 4 (8 requested)" in app.control("describe").stdout, app.control("describe").stdout)
        for change, tasks in (("merge shards 1 2", 3), ("split shards 0", 4)):
            c.run("weirctl", "shard", *change.split())
            app.wait_for(whole=tasks)
    app.check(feeder.count)
    app.control("delete")


def two_stages(c):
    app = Application(c, "stages", COPY + COUNT)
    with app.feed() as feeder:
        app.control("scale", "3+2")
        app.wait_for(read=3, compute=2)
        worker = app.tasks()[-1]["worker"]
        expect("stages, task 5 of 5: " in c.log(worker), f"{worker} does not log its task: {c.log(worker)}")
        c.local("kill", worker)
        c.local("start", worker)
    app.check(feeder.count)
    app.control("delete")


def failures_and_updates_in_two_stages(c):
    """A frozen worker wakes after its keys have moved. The update goes back behind that move, for the open window."""
    app = Application(c, "keys", COPY + COUNT, seconds=4)
    with app.feed() as feeder:
        app.control("scale", "2+3")
        app.wait_for(read=2, compute=3)
        worker = app.tasks()[-1]["worker"]
        c.local("stop", worker)
        app.control("scale", "2+2")
        app.wait_for(read=2, compute=2)
        c.local("cont", worker)
        for exchange in internal_streams(c, "rows"):
            c.run("weirctl", "stream", "delete", exchange, check=False)
        c.run("weir", "get", "keys-copy", "--follow", "--count", str(feeder.count + 300))
        app.store("update", 1)
        app.wait_for(read=2, compute=2)
        app.control("stop")
        time.sleep(2)
        app.control("start")
    app.check(feeder.count)
    app.control("start", "--from", "trim-horizon")
    wait_until(lambda: len(app.rows("copy")) == 2 * feeder.count, 60, "it did not start over", every=1)
    app.control("delete")
    wait_until(lambda: not internal_streams(c, "rows"), 60, "an exchange stays", every=1)


def two_inputs(c, name, time_column):
    """Event time counts whole seconds, so rows of one time lie on both sides of each change. Some are late."""
    def line(n):
        return json.dumps({"k": f"k{n % 41}", "n": n, "e": 1000 * (n // 100 + 9 - (n % 7 == 0) - 4 * (n % 31 == 0))})
    app = Application(c, name, TWO_INPUTS.format(time=time_column), shards=2, seconds=3, inputs="")
    with Feeder(c, name, 100, line, pause=0.05), Feeder(c, f"{name}-second", 100, line, pause=0.05):
        app.control("scale", "2+3")
        app.wait_for(read=2, compute=3)
        c.run("weirctl", "shard", "split", f"{name}-second", "0")
        for worker in {task["worker"] for task in app.tasks()[1:3]}:
            c.local("kill", worker)
            c.local("start", worker)
        app.control("scale", "4+2")
        app.wait_for(read=4, compute=2)
        c.run("weir", "get", f"{name}-sums", "--follow", "--count", str(len(app.rows("sums")) + 100))
        app.control("stop")
        app.store("update", 2)  # all outputs go back for the window that changes
        app.control("scale", "1")
        app.control("start")
        app.wait_for(whole=1)
    replayed = app.replay(A=name, B=f"{name}-second")
    rows = sum(app.check_replayed(output, replayed) for output in ("pairs", "sums"))
    app.control("delete")
    return f"{rows} rows"


def two_inputs_by_arrival_time(c):
    return two_inputs(c, "arrival", "t AS PROCTIME()")


def two_inputs_by_event_time(c):
    return two_inputs(c, "event", "t AS TO_TIMESTAMP_LTZ(e, 3), WATERMARK FOR t AS t - INTERVAL '1' SECOND")


def is_on_disk(c, text):
    for path in pathlib.Path(c.dir).glob("broker-1/**/*"):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and text.encode() in path.read_bytes():
                return True
    return False


def an_encrypted_input(c):
    """It is encrypted while the tasks run, then gets another key, then the tasks get another exchange."""
    app = Application(c, "secret", COUNT)
    c.run("weirctl", "stream", "encrypt", "secret-count")
    app.control("scale", "2+2")

    def put(word):
        counted = sum(row["N"] for row in app.rows("count"))
        c.run("weir", "put", "secret", stdin="".join(f'{{"k": "{word}{n % 50:02}"}}\n' for n in range(200)))
        app.check(counted + 200)

    wait_until(lambda: len(app.tasks()) == 4, 60, "it is not divided", every=0.5)
    put("PUBLIC")
    expect(is_on_disk(c, "\x09PUBLIC07"), "the search does not find the rows of an exchange")
    for alias in ("alias/first", "alias/second"):
        c.run("weirctl", "keyring", "create", "--alias", alias)
        c.run("weirctl", "stream", "encrypt", "secret", "--key", alias)
        put("HIDDEN")
        expect(not is_on_disk(c, "HIDDEN"), "the exchange has rows in clear")
    c.run("weirctl", "keyring", "disable", "alias/first")
    put("HIDDEN")
    c.run("weirctl", "keyring", "enable", "alias/first")
    app.control("scale", "2+1")
    wait_until(lambda: len(app.tasks()) == 3, 60, "it is not divided anew", every=0.5)
    put("HIDDEN")
    expect(not is_on_disk(c, "HIDDEN"), "the new exchange has rows in clear")
    app.control("delete")


def a_thousand_applications(c):
    app = Application(c, "many", COPY, shards=1)
    names = [f"copy-{i}" for i in range(1, APPLICATIONS_MAX)]
    workers = [f"analyst-{i + 1}" for i in range(WORKERS)]
    c.run("weir", "put", "many", stdin='{"k": "a", "n": 1}\n')
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: c.run("weirctl", "sql", "create", name, app.path), names))
    refused = c.run("weirctl", "sql", "create", "more", app.path, check=False)
    expect(refused.returncode != 0 and "there are 1000" in refused.stderr, f"one more: {refused}")
    c.run("weir", "get", "many-copy", "--follow", "--count", str(APPLICATIONS_MAX))
    listed = c.json("weirctl", "sql", "list")["applications"]
    shares = collections.Counter(task["worker"] for a in listed for task in a["tasks"])
    expect(all(shares[name] >= APPLICATIONS_MAX / WORKERS / 2 for name in workers), f"tasks of each worker: {shares}")
    before = {name: len(c.log(name)) for name in workers}
    for name in workers[1:]:
        c.local("term", name)
    c.run("weir", "put", "many", stdin='{"k": "a", "n": 2}\n')
    c.run("weir", "get", "many-copy", "--follow", "--count", str(2 * APPLICATIONS_MAX))
    anew = [line for name in workers for line in re.findall(r"\S+: starting", c.log(name)[before[name]:])]
    expect(not anew, f"positions were lost: {anew}")
    counts = collections.Counter(row["N"] for row in app.rows("copy"))
    expect(counts == {1: APPLICATIONS_MAX, 2: APPLICATIONS_MAX}, f"copies: {counts}")
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda name: c.run("weirctl", "sql", "delete", name), [*names, "many"]))
    for name in workers[1:]:
        c.local("start", name)


def keep_one_worker(c, settings):
    for i in range(1, WORKERS):
        with contextlib.suppress(Failed):  # an earlier case has ended it
            c.local("term", f"analyst-{i + 1}")
    c.configure("analyst-1", f"cores = 2\nsplit-after = 1s\n{settings}")


def split_while_it_lags(c):
    """The backlog takes 6 s of CPU time on any machine."""
    keep_one_worker(c, "split-cpu = 15")
    app = Application(c, "behind", COPY + COSTLY)
    app.control("stop")

    def put(first, end):
        c.run("weir", "put", "behind", "--key-field", "2", stdin="".join(f'{{"k": "k{n % 50}", "n": {n} }}\n' for n in range(first, end)))

    put(0, 2000)
    before = os.times().children_user
    app.replay(S="behind")
    count = int(2000 * (1 + 6 / (os.times().children_user - before)))
    time.sleep(3)  # it has stopped
    for first in range(2000, count, 2000):
        put(first, min(first + 2000, count))
    time.sleep(10)  # a task that is so far behind lags
    app.control("start")
    wait_until(lambda: len(app.tasks()) == 2, 60, lambda: app.control("describe").stdout, every=0.2)
    copied = len(app.rows("copy"))
    expect(copied < count, "it was split only when it had caught up")
    wait_until(lambda: len(app.tasks()) == 1, 120, lambda: app.control("describe").stdout, every=1)
    app.check(count)
    app.control("delete")
    return f"after {copied} of {count} records"


def split_and_joined_by_load(c):
    """With a threshold that a feeder reaches on any machine. The log of tasks moves on meanwhile."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
    keep_one_worker(c, f"split-cpu = 2\ntask-log-size = 16KiB\nmetrics-listen = 127.0.0.1:{port}")
    app = Application(c, "busy", COUNT)
    padding = ",".join(["[1]"] * 4000)  # costs time to parse
    with Feeder(c, "busy", 1000, lambda n: f'{{"x": [{padding}], "k": "k{n % 50}", "n": {n}}}', pause=0.05) as feeder:
        wait_until(lambda: len(app.tasks()) > 1, 60, lambda: app.control("describe").stdout, every=0.5)

        def wants_cores():
            with urllib.request.urlopen(f"http://127.0.0.1:{port}/metrics", timeout=patient(10)) as page:
                return float(re.search(r"^weir_sql_cores_wanted (\S+)", page.read().decode(), re.MULTILINE)[1]) > 1
        wait_until(wants_cores, 30, "no cores are wanted", every=0.5)
        time.sleep(3)
        used = [task["millicores"] for task in app.tasks()]
    wait_until(lambda: len(app.tasks()) == 1, 120, lambda: app.control("describe").stdout, every=1)
    app.check(feeder.count)
    wait_until(lambda: "_weir_sql_tasks_1" not in internal_streams(c, "tasks"), 60, "the log's first stream stays", every=1)
    return f"tasks used {used} millicores"


def main():
    options = arguments_of(__doc__, "--only", main=["two stages"])
    tests = (two_stages, groups_of_shards, failures_and_updates_in_two_stages, two_inputs_by_arrival_time, two_inputs_by_event_time,
             an_encrypted_input, a_thousand_applications, split_while_it_lags, split_and_joined_by_load)
    with Cluster(options.bin, controllers=1, deliveries=0, analysts=WORKERS) as cluster:
        return run_all([(test.__name__.replace("_", " "), lambda test=test: test(cluster)) for test in (*tests, Cluster.no_reports)], options.only)


if __name__ == "__main__":
    sys.exit(main())
