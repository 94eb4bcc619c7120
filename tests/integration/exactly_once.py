#!/usr/bin/env python3
"""SQL applications write each row once: workers, brokers and controllers are killed at random moments, streams are
split and merged, the applications are updated and get other numbers of tasks, and then their rows are
those that a replay of the same records gives.

usage: exactly_once.py --bin DIR [--only NAME] [--kills N] [--seed N]

The default is some dozens of kills in a minute; `--kills 1000` takes a quarter of an hour."""
import collections
import json
import os
import random
import sys
import threading
import time

from cluster import Cluster, Failed, arguments_of, expect, run_all, wait_until
from harness.feeder import Feeder

KILLS = 36
INPUTS = ("events", "rates")
OUTPUTS = ("windows", "running", "large", "small", "by_event", "error_stream", "by_key", "recent", "last_rows", "hops", "priced", "quoted")
IN_ONE_ORDER = """
CREATE INPUT events ("k" VARCHAR(8), "n" BIGINT) FROM STREAM 'events' FORMAT JSON;
CREATE STREAM windows (k VARCHAR(8), rows_of_it BIGINT, total BIGINT, ended TIMESTAMP);
CREATE PUMP p1 AS INSERT INTO windows SELECT STREAM "k", COUNT(*), SUM("n"), ROWTIME
    FROM events GROUP BY "k", STEP(events.ROWTIME BY INTERVAL '1' SECOND);
CREATE STREAM running (n BIGINT, last_two BIGINT);
CREATE PUMP p2 AS INSERT INTO running SELECT STREAM "n", COUNT(*) OVER (PARTITION BY "k" RANGE INTERVAL '2' SECOND PRECEDING)
    FROM events;
CREATE STREAM large (n BIGINT);
CREATE PUMP p3 AS INSERT INTO large SELECT STREAM "n" FROM events WHERE MOD("n", 3) = 0;
CREATE STREAM last_rows (n BIGINT, total BIGINT);
CREATE PUMP p4 AS INSERT INTO last_rows SELECT STREAM "n", SUM("n") OVER (PARTITION BY "k" ROWS 50 PRECEDING)
    FROM events WHERE MOD("n", 10) = 0;
CREATE OUTPUT FROM last_rows TO STREAM 'last_rows' FORMAT JSON;
CREATE OUTPUT FROM windows TO STREAM 'windows' FORMAT JSON;
CREATE OUTPUT FROM running TO STREAM 'running' FORMAT JSON;
CREATE OUTPUT FROM large TO STREAM 'large' FORMAT JSON;
"""
BY_KEY = """
CREATE INPUT events ("k" VARCHAR(8), "n" BIGINT) FROM STREAM 'events' FORMAT JSON;
CREATE STREAM by_key (k VARCHAR(8), rows_of_it BIGINT, latest BIGINT, ended TIMESTAMP);
CREATE PUMP p1 AS INSERT INTO by_key SELECT STREAM "k", COUNT(*), LAST_VALUE("n"), ROWTIME
    FROM events GROUP BY "k", STEP(events.ROWTIME BY INTERVAL '2' SECOND);
CREATE STREAM recent (k VARCHAR(8), n BIGINT, total BIGINT);
CREATE PUMP p2 AS INSERT INTO recent SELECT STREAM "k", "n", SUM("n") OVER (PARTITION BY "k" RANGE INTERVAL '2' SECOND PRECEDING)
    FROM events WHERE MOD("n", 5) = 0;
CREATE OUTPUT FROM by_key TO STREAM 'by_key' FORMAT JSON;
CREATE OUTPUT FROM recent TO STREAM 'recent' FORMAT JSON KEY (k);
"""
BY_SHARD = """
CREATE INPUT events ("n" BIGINT) FROM STREAM 'events' FORMAT JSON;
CREATE STREAM small (n BIGINT);
CREATE PUMP p AS INSERT INTO small SELECT STREAM "n" FROM events WHERE MOD("n", 3) <> 0;
CREATE OUTPUT FROM small TO STREAM 'small' FORMAT JSON;
"""
BY_EVENT_TIME = """
CREATE INPUT events ("k" VARCHAR(8), "n" BIGINT, "t" BIGINT) FROM STREAM 'events' FORMAT JSON;
CREATE STREAM sorted (k VARCHAR(8), n BIGINT);
CREATE PUMP p1 AS INSERT INTO sorted SELECT STREAM TO_TIMESTAMP("t") AS ROWTIME, "k", "n" FROM events
    ORDER BY TO_TIMESTAMP("t") WITHIN INTERVAL '0.2' SECOND;
CREATE STREAM by_event (k VARCHAR(8), rows_of_it BIGINT, total BIGINT, ended TIMESTAMP);
CREATE PUMP p2 AS INSERT INTO by_event SELECT STREAM k, COUNT(*), SUM(n), ROWTIME
    FROM sorted GROUP BY k, STEP(sorted.ROWTIME BY INTERVAL '0.5' SECOND);
CREATE OUTPUT FROM by_event TO STREAM 'by_event' FORMAT JSON;
CREATE OUTPUT FROM error_stream TO STREAM 'error_stream' FORMAT JSON;
"""
BY_WATERMARK = """
CREATE TABLE events (k STRING, n BIGINT, t BIGINT, e AS TO_TIMESTAMP_LTZ(t * 5, 3), WATERMARK FOR e AS e - INTERVAL '1' SECOND)
    WITH ('stream' = 'events');
CREATE STREAM hops AS SELECT k, window_end, SUM(n) AS total
    FROM TABLE(HOP(TABLE events, DESCRIPTOR(e), INTERVAL '1' SECOND, INTERVAL '3' SECOND)) GROUP BY k, window_start, window_end;
CREATE OUTPUT FROM hops TO STREAM 'hops' FORMAT JSON;
"""
WITH_A_TABLE = """
CREATE TABLE events (k STRING, n BIGINT, t BIGINT, e AS TO_TIMESTAMP_LTZ(t * 10, 3), WATERMARK FOR e AS e - INTERVAL '1' SECOND);
CREATE TABLE rates (k STRING PRIMARY KEY, rate BIGINT, t BIGINT, e AS TO_TIMESTAMP_LTZ(t, 3), WATERMARK FOR e AS e IDLE INTERVAL '1' SECOND);
CREATE STREAM priced AS SELECT s.k, n, rate FROM events s LEFT JOIN rates FOR SYSTEM_TIME AS OF s.e AS r ON s.k = r.k WHERE MOD(n, 4) = 0;
CREATE STREAM quoted AS SELECT s.k, n, rate FROM events s JOIN rates FOR SYSTEM_TIME AS OF PROCTIME() AS r ON s.k = r.k WHERE MOD(n, 4) = 1;
CREATE OUTPUT FROM priced TO STREAM 'priced' FORMAT JSON KEY (k);
CREATE OUTPUT FROM quoted TO STREAM 'quoted' FORMAT JSON KEY (k);
"""
A_WINDOW = """CREATE STREAM counts (n BIGINT);
CREATE PUMP q AS INSERT INTO counts SELECT STREAM COUNT(*) FROM small GROUP BY STEP(small.ROWTIME BY INTERVAL '1' SECOND);
"""
APPLICATIONS = {"app": IN_ONE_ORDER, "by-shard": BY_SHARD, "by-event-time": BY_EVENT_TIME, "by-key": BY_KEY, "by-watermark": BY_WATERMARK,
                "with-a-table": WITH_A_TABLE}
WORKERS = ("analyst-1", "analyst-2")


def record(n):
    """Its time runs at a tenth of the clock's pace, so a window is open far longer than it is long. Some are out of order, some late."""
    return f'{{"k":"k{n % 17}","n":{n},"t":{n // 4 - (n % 7 == 0) * 100 - (n % 97 == 0) * 900}}}'


def rate(n):
    """Some keys are set only once, some never, and some are deleted now and then."""
    return json.dumps({"k": f"k{n if n < 15 else n % 11}", "rate": n, "t": n * 100, "__deleted": n % 23 == 22})


def size_of(streams):
    return sum(sum(rows.values()) for rows in streams.values())


class Tests:
    def __init__(self, cluster, kills, seed):
        self.c, self.kills = cluster, kills
        self.random = random.Random(seed)
        self.folder = os.path.join(cluster.dir, "sql")
        os.mkdir(self.folder)
        self.version, self.changes, self.killed = 0, 0, 0
        self.layouts = {name: [] for name in APPLICATIONS}  # the stages of its tasks, each time that they were seen to change
        self.wanted = {stream: 2 for stream in (*INPUTS, *OUTPUTS)}

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def change_something(self):
        """A stream gets other shards, or an application another text that gives the same. Controllers may be away."""
        stream = self.random.choice(["events", "events", "rates", "priced", "windows", "running", "small", "by_event", "by_key", None])
        if stream is None:
            self.version += 1
            name = self.random.choice(list(APPLICATIONS))
            text = APPLICATIONS[name] + A_WINDOW * (name == "by-shard" and self.version % 2)
            path = self.write("app.sql", f"{text}-- version {self.version}\n")  # at the end: errors name their lines
            done = self.c.run("weirctl", "sql", "update", name, path, check=False)
        else:
            self.wanted[stream] = self.random.choice([n for n in (1, 2, 3, 4) if n != self.wanted[stream]])
            done = self.c.run("weirctl", "stream", "reshard", stream, str(self.wanted[stream]), check=False)
        self.changes += done.returncode == 0

    def watch_layouts(self):
        """Returns the applications that run their newest version."""
        listed = self.c.run("weirctl", "sql", "list", "--json", check=False)
        running = [a for a in json.loads(listed.stdout)["applications"] if a["state"] == "RUNNING"] if listed.returncode == 0 else []
        for application in running:
            stages, seen = [task["stage"] for task in application["tasks"]], self.layouts[application["name"]]
            if seen[-1:] != [stages]:
                seen.append(stages)
        return [a["name"] for a in running]

    def scale_something(self, names):
        if names:
            self.c.run("weirctl", "sql", "scale", self.random.choice(names), self.random.choice(["1", "2", "3", "1+2", "2+2", "2+3"]), check=False)

    def restart(self, name):
        """A machine may be so busy that a killed process needs a while to end: the others' kills go on."""
        for command in ("kill", "start"):
            try:
                self.c.local(command, name)
            except Failed as failed:
                print(f"{name}: {failed}", flush=True)
            time.sleep(self.random.uniform(0, 0.5))

    def kill(self, count):
        """Three processes at a time, whichever."""
        while self.killed < count:
            some = [threading.Thread(target=self.restart, args=(name,))
                    for name in self.random.sample([*WORKERS, *self.c.names()], 3)]
            for thread in some:
                thread.start()
            for thread in some:
                thread.join()
            self.killed += 3
            if self.killed % 12 == 6:
                self.change_something()
            if self.killed % 12 == 0:
                time.sleep(2)  # an exchange can be created only while all brokers are up
                self.scale_something(self.watch_layouts())
            if self.killed % 99 == 0:
                print(f"{self.killed} kills", flush=True)

    def stored(self):
        return {stream: collections.Counter(self.c.run("weir", "get", stream).stdout.splitlines()) for stream in OUTPUTS}

    def arrivals(self, stream):
        """Its records as lines of a replay."""
        records = [json.loads(line) for line in self.c.run("weir", "get", stream, "--json").stdout.splitlines()]
        records.sort(key=lambda r: (r["arrival_ms"], int(r["shard"][8:]), int(r["sequence_number"])))
        ranges = self.c.hash_ranges(stream)
        for r in records:
            at = time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(r["arrival_ms"] // 1000)) + f".{r['arrival_ms'] % 1000:03d}"
            yield {"at": at, "input": stream, "key": r["partition_key"], "data": r["data"], **ranges[r["shard"]]}

    def undisturbed(self):
        """The rows that a replay of the records gives, each at the time at which it arrived."""
        records, rates = (list(self.arrivals(stream)) for stream in INPUTS)
        end = {"until": "9999-01-01 00:00:00.000"}  # the last windows by event time stay open
        rows = {stream: collections.Counter() for stream in OUTPUTS}
        for text in APPLICATIONS.values():
            lines = sorted(records + rates * (text == WITH_A_TABLE), key=lambda line: line["at"])
            path = self.write("events.jsonl", "".join(json.dumps(line) + "\n" for line in [*lines, end]))
            for row in map(json.loads, self.c.run("weir", "sql", "replay", self.write("app.sql", text), path).stdout.splitlines()):
                if f"OUTPUT FROM {row['stream'].lower()} " in text:
                    rows[row["stream"].lower()][json.dumps(row["row"], separators=(",", ":"))] += 1
        return len(records), rows

    def each_row_is_stored_once(self):
        for stream in (*INPUTS, *OUTPUTS):
            self.c.create(stream, 2)
        for name, text in APPLICATIONS.items():
            self.c.run("weirctl", "sql", "create", name, self.write("app.sql", text))
            self.c.run("weirctl", "sql", "scale", name, "2+2")
        wait_until(lambda: len(self.watch_layouts()) == len(APPLICATIONS) and all(len(seen[-1]) > 1 for seen in self.layouts.values()),
                   60, lambda: f"not all are divided: {self.layouts}", every=0.5)
        expect(self.layouts["with-a-table"][-1].count("compute") == 2, f"one task joins: {self.layouts}")
        with Feeder(self.c, "events", 400, record, pause=0.05) as feeder, Feeder(self.c, "rates", 10, rate, pause=0.05):
            self.kill(self.kills)
        count, wanted = self.undisturbed()
        expect(count == feeder.count, f"{count} of {feeder.count} records are there")
        expect(all(wanted.values()), f"an output has no rows to compare: {self.differences(wanted, wanted)}")
        wait_until(lambda: size_of(self.stored()) >= size_of(wanted), 60, lambda: (
            f"rows are missing: {self.differences(wanted, self.stored())} {self.c.run('weirctl', 'sql', 'list').stdout}"), every=0.3)
        time.sleep(1)  # rows that are too many would come now
        found = self.stored()
        expect(found == wanted, self.differences(wanted, found))
        return f"{count} records, {size_of(found)} rows, {self.killed} kills, " \
               f"{self.changes} reshardings and updates, layouts seen: { {name: len(seen) for name, seen in self.layouts.items()} }"

    @staticmethod
    def differences(wanted, found):
        text = []
        for stream, rows in wanted.items():
            lacking, more = rows - found[stream], found[stream] - rows
            text.append(f"{stream}: {sum(rows.values())} rows, {sum(lacking.values())} missing {list(lacking)[:4]}, "
                        f"{sum(more.values())} too much {list(more)[:4]}")
        return "; ".join(text)


def main():
    options = arguments_of(__doc__, "--only", "--kills", "--seed")
    seed = int(options.seed or random.randrange(1 << 30))
    print(f"seed {seed}", flush=True)
    with Cluster(options.bin, analysts=len(WORKERS)) as cluster:
        for name in WORKERS:
            cluster.configure(name, "snapshot-interval = 2s\ntask-log-size = 64KiB")
        t = Tests(cluster, int(options.kills or KILLS), seed)
        tests = [("each row is stored once", t.each_row_is_stored_once)]
        return run_all([(name, function) for name, function in tests if options.only in name])


if __name__ == "__main__":
    sys.exit(main())
