#!/usr/bin/env python3
"""SQL on the streams of a cluster: a live query and one over a file of the same records give the same rows.

usage: sql.py --bin DIR [--main] [--only NAME]"""
import collections
import json
import os
import signal
import socket
import subprocess
import sys
import threading
import time
import urllib.request

from cluster import Cluster, arguments_of, expect, patient, run_all, wait_until
from harness.feeder import Feeder

READINGS = 6000
APPLICATION = """
CREATE INPUT s ("k" VARCHAR(8), "v" INTEGER) FROM STREAM 'readings' FORMAT JSON START AT TRIM_HORIZON;
CREATE STREAM seconds (k VARCHAR(8), total BIGINT, n BIGINT);
CREATE PUMP p1 AS INSERT INTO seconds SELECT STREAM "k", SUM("v"), COUNT(*) FROM s GROUP BY "k", STEP(s.ROWTIME BY INTERVAL '1' SECOND);
CREATE STREAM highest (k VARCHAR(8), top INTEGER);
CREATE PUMP p2 AS INSERT INTO highest SELECT STREAM "k", MAX("v") OVER (PARTITION BY "k" RANGE INTERVAL '2' SECOND PRECEDING) FROM s;
CREATE OUTPUT FROM seconds TO STREAM 'seconds' FORMAT JSON;
CREATE OUTPUT FROM highest TO STREAM 'highest' FORMAT JSON KEY (k);
"""


def rows(text):
    return sorted(json.dumps(row, sort_keys=True) for row in map(json.loads, text.splitlines()) if row.get("stream") != "error_stream")


class Tests:
    def __init__(self, cluster):
        self.c = cluster
        self.port = 0
        self.folder = os.path.join(cluster.dir, "sql")
        os.mkdir(self.folder)
        for stream, shards in (("readings", 4), ("seconds", 2), ("highest", 2), ("ticks", 3), ("empty", 1)):
            cluster.create(stream, shards)
        lines = "".join(json.dumps({"k": f"k{i % 37}", "v": i}) + "\n" for i in range(READINGS))
        half = len(lines) // 2 + lines[len(lines) // 2:].index("\n") + 1
        cluster.run("weir", "put", "readings", "--key-random", stdin=lines[:half])
        cluster.run("weirctl", "shard", "split", "readings", "0")
        cluster.run("weirctl", "shard", "merge", "readings", "2", "3")
        cluster.run("weir", "put", "readings", "--key-random", stdin=lines[half:] + "no record\n")

    def write(self, name, text):
        path = os.path.join(self.folder, name)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text)
        return path

    def live_and_replayed(self):
        """Shards that were split and merged are read in the order of time, and what comes out is what a replay gives."""
        application = self.write("app.sql", APPLICATION)
        live = self.c.run("weir", "sql", application, "--until-now", "--quiet").stdout
        records = [json.loads(line) for line in self.c.run("weir", "get", "readings", "--json").stdout.splitlines()]
        expect(len(records) == READINGS + 1, f"{len(records)} records were read")
        records.sort(key=lambda r: (r["arrival_ms"], int(r["shard"][8:]), int(r["sequence_number"])))
        as_text = [time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(r["arrival_ms"] // 1000)) + ".%03d" % (r["arrival_ms"] % 1000) for r in records]
        path = self.write("records.jsonl", "".join(
            json.dumps({"at": at, "key": r["partition_key"], "data": r["data"]}) + "\n" for at, r in zip(as_text, records)))
        replayed = self.c.run("weir", "sql", "replay", application, path).stdout
        expect(rows(live) == rows(replayed), f"{len(rows(live))} rows live, {len(rows(replayed))} in the replay")
        total = sum(json.loads(r)["row"]["TOTAL"] for r in rows(live) if '"SECONDS"' in r)
        expect(total == READINGS * (READINGS - 1) // 2, f"the windows have {total} in all")
        for stream in ("seconds", "highest"):
            stored = sorted(self.c.run("weir", "get", stream).stdout.splitlines())
            wanted = sorted(json.dumps(json.loads(r)["row"], separators=(",", ":")) for r in live.splitlines()
                            if json.loads(r)["stream"] == stream.upper())
            expect(stored == wanted, f"{stream} has {len(stored)} records, and {len(wanted)} rows came out")

    def windows_close_without_records(self):
        """Shards are idle, and time goes on all the same."""
        query = "SELECT STREAM k, COUNT(*) AS n FROM ticks GROUP BY k, STEP(ticks.ROWTIME BY INTERVAL '1' SECOND)"
        self.c.run("weir", "put", "ticks", "--key", "a", stdin='{"k":"first"}\n')
        with subprocess.Popen(["weir", "sql", "-c", query, "--json", "--from", "trim-horizon"], stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, text=True, env=self.c.env) as running:
            limit = threading.Timer(patient(60), running.kill)
            limit.start()
            first = json.loads(running.stdout.readline() or "{}")
            self.c.run("weir", "put", "ticks", "--key", "b", stdin='{"k":"second"}\n')
            second = json.loads(running.stdout.readline() or "{}")
            running.send_signal(signal.SIGINT)
            limit.cancel()
            expect(running.wait(patient(30)) == 0, "a query that was interrupted failed")
        expect([first.get("row"), second.get("row")] == [{"K": "first", "N": 1}, {"K": "second", "N": 1}], f"{first}, {second}")

    def stored_counts(self):
        """Of the application `counts`: the newest row of each window and key; a row that came again must be the same."""
        found = {}
        for line in self.c.run("weir", "get", "counts").stdout.splitlines():
            row = json.loads(line)
            before = found.setdefault((row["K"], row["ENDED"]), row["N"])
            expect(before == row["N"], f"a window that was put again has another result: {row}, before {before}")
        return sum(found.values())

    def wait_for_count(self, wanted):
        def sentence():
            return f"{self.stored_counts()} of {wanted} records were counted: {self.c.run('weirctl', 'sql', 'list').stdout}"
        wait_until(lambda: self.stored_counts() >= wanted, 60, sentence, every=0.3)
        expect(self.stored_counts() == wanted, sentence())

    def is_seen(self):
        """top and metrics name the application; the stream of its positions is nobody's."""
        def shown():
            return self.c.json("weirctl", "top", "--once")["applications"]

        def missing():
            with urllib.request.urlopen(f"http://127.0.0.1:{self.port}/metrics", timeout=patient(10)) as page:
                metrics = page.read().decode()
            return [name for name in ("lag_seconds", "records_total", "rows_total", "errors_total")
                    if f'weir_sql_application_{name}{{application="counts"}}' not in metrics]
        wait_until(lambda: [(a["name"], bool(a["records"])) for a in shown()] == [("counts", True)], 30, lambda: f"top shows {shown()}")
        wait_until(lambda: not missing(), 30, lambda: f"metrics lack {missing()}")
        listed = [s["name"] for s in self.c.json("weirctl", "stream", "list")["streams"]]
        every = [s["name"] for s in self.c.json("weirctl", "stream", "list", "--all")["streams"]]
        expect("counts" in listed and not any(name.startswith("_weir_sql") for name in listed), f"listed: {listed}")
        expect(any(name.startswith("_weir_sql_tasks_") for name in every), f"with --all: {every}")

    def applications_keep_running(self):
        """Its worker is killed again and again; stopped and started it goes on where it was."""
        for stream in ("events", "counts"):
            self.c.create(stream, 3)
        application = self.write("counts.sql", """
            CREATE INPUT events ("k" VARCHAR(8)) FROM STREAM 'events' FORMAT JSON START AT TRIM_HORIZON;
            CREATE STREAM counts (k VARCHAR(8), n BIGINT, ended TIMESTAMP);
            CREATE PUMP p AS INSERT INTO counts SELECT STREAM "k", COUNT(*), ROWTIME FROM events
                GROUP BY "k", STEP(events.ROWTIME BY INTERVAL '1' SECOND);
            CREATE OUTPUT FROM counts TO STREAM 'counts' FORMAT JSON;""")
        # As the weirctl of 1.3 leaves it.
        self.c.run("weirctl", "stream", "create", "_weir_sql", "--shards", "8")
        self.c.run("weirctl", "sql", "create", "counts", application)
        with socket.create_server(("127.0.0.1", 0)) as server:
            self.port = server.getsockname()[1]
        with open(os.path.join(self.c.dir, "analyst-1", "config"), "a", encoding="utf-8") as file:  # for when it starts again
            file.write(f"metrics-listen = 127.0.0.1:{self.port}\n")
        for round_number in range(1, 5):
            for _ in range(5):
                self.c.run("weir", "put", "events", "--key-random", stdin="".join(f'{{"k":"k{i % 5}"}}\n' for i in range(40)))
                time.sleep(0.3)
            if round_number < 4:
                self.c.local("kill", "analyst-1")
                self.c.local("start", "analyst-1")
        self.wait_for_count(800)
        self.c.run("weirctl", "sql", "stop", "counts")
        self.c.run("weir", "put", "events", "--key-random", stdin='{"k":"late"}\n' * 10)
        self.c.run("weirctl", "sql", "start", "counts")
        self.wait_for_count(810)
        self.is_seen()
        wrong = self.c.run("weirctl", "sql", "create", "other", self.write("select.sql", "SELECT STREAM * FROM x"), check=False)
        expect(wrong.returncode == 1 and 'no stream "X"' in wrong.stderr, f"a wrong application was created: {wrong}")
        self.c.run("weirctl", "sql", "delete", "counts")
        expect(self.c.json("weirctl", "sql", "list")["applications"] == [], "it is still there")

    def updates_hold_at_once(self):
        """Records that are put after an update are read by the new text only, those before it by the old one."""
        for stream in ("prices", "dear"):
            self.c.create(stream, 1)
        text = """CREATE INPUT s ("n" INTEGER) FROM STREAM 'prices' FORMAT JSON START AT TRIM_HORIZON;
            CREATE STREAM o (n INTEGER); CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM s WHERE "n" >= %d;
            CREATE OUTPUT FROM o TO STREAM 'dear' FORMAT JSON;"""

        def got():
            return sorted(json.loads(line)["N"] for line in self.c.run("weir", "get", "dear").stdout.splitlines())
        self.c.run("weirctl", "sql", "create", "dear", self.write("dear.sql", text % 0))
        for least in (0, 100, 200):
            if least > 0:
                said = self.c.run("weirctl", "sql", "update", "dear", self.write("dear.sql", text % (least + 5)))
                expect(said.stderr == "", said.stderr)
            self.c.run("weir", "put", "prices", stdin="".join(f'{{"n": {n}}}\n' for n in range(least, least + 10)))
            wanted = sorted(list(range(10)) + [base + n for base in (100, 200) if base <= least for n in range(5, 10)])
            wait_until(lambda wanted=wanted: got() == wanted, 30, lambda wanted=wanted: f"{got()}, not {wanted}")
        self.c.run("weirctl", "sql", "delete", "dear")

    def by_shard(self):
        """Workers die, both streams are split and merged, the text changes and gets a window: each row comes once, those of a key
        in order."""
        self.c.create("clicks", 3)
        self.c.create("kept", 2)
        text = """CREATE INPUT s ("k" VARCHAR(8), "n" INTEGER) FROM STREAM 'clicks' FORMAT JSON START AT TRIM_HORIZON %s;
            CREATE STREAM o (k VARCHAR(8), n INTEGER); CREATE PUMP p AS INSERT INTO o SELECT STREAM "k", "n" FROM s WHERE MOD("n", 3) <> %d;
            CREATE OUTPUT FROM o TO STREAM 'kept' FORMAT JSON KEY (k);"""
        self.c.run("weirctl", "sql", "create", "kept", self.write("kept.sql", text % ("", 2)))
        window = "CREATE STREAM c (n BIGINT); CREATE PUMP q AS INSERT INTO c SELECT STREAM COUNT(*) OVER (RANGE INTERVAL '1' SECOND PRECEDING) FROM o"
        with Feeder(self.c, "clicks", 3000, lambda n: f'{{"k": "k{n % 50}", "n": {n} }}', "--key-field", "2") as feeder:
            for number, change in enumerate(("split clicks 0", "split kept 1", "merge clicks 1 2", "merge kept 2 3")):
                time.sleep(0.6)
                self.c.run("weirctl", "shard", *change.split())
                if number % 2 == 0:
                    self.c.local("kill", "analyst-1")
                    self.c.local("start", "analyst-1")
                self.c.run("weir", "get", "kept", "--follow", "--count", str(feeder.count * 2 // 3), timeout=60)
                self.c.run("weirctl", "sql", "update", "kept", self.write("kept.sql", text % ("", 3 - number % 2) + window * (number in (1, 2))))

        def stored():
            return [json.loads(line) for line in self.c.run("weir", "get", "kept").stdout.splitlines()]

        def wrong():
            found = collections.Counter(row["N"] for row in stored())
            return {n: found[n] for n in range(feeder.count) if found[n] > 1 or (found[n] == 0 and n % 3 != 2)}
        wait_until(lambda: not wrong(), 20, lambda: f"of {feeder.count} rows these came so often: {str(wrong())[:600]}")
        newest = {}
        for row in (row for row in stored() if row["N"] % 3 != 2):  # which both texts give
            expect(row["N"] > newest.get(row["K"], -1), f"{row} came behind {newest.get(row['K'])}")
            newest[row["K"]] = row["N"]
        refused = self.c.run("weirctl", "sql", "update", "kept", self.write("kept.sql", text % ("IN ORDER", 2)), check=False)
        expect(refused.returncode != 0 and "reads by shard and cannot continue IN ORDER" in refused.stderr, f"{refused}")
        self.c.run("weirctl", "sql", "update", "kept", os.path.join(self.folder, "kept.sql"), "--from", "latest")
        self.c.run("weirctl", "sql", "delete", "kept")

    def many_shards_are_read_in_one_order(self):
        """By shard up to 4,096 pairs of a shard that is read and one that is written; a refused update says which way it is."""
        text = """CREATE INPUT s ("n" INTEGER) FROM STREAM 'wide' FORMAT JSON START AT TRIM_HORIZON %s; CREATE STREAM o (n INTEGER);
            CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM s; CREATE OUTPUT FROM o TO STREAM '%s' FORMAT JSON;"""
        self.c.create("wide", 64)
        self.c.run("weir", "put", "wide", stdin="".join(f'{{"n": {n}}}\n' for n in range(1000)))
        for name, shards, other, way in (("out64", 64, "IN ORDER", "by shard"), ("out65", 65, "BY SHARD", "in one order")):
            self.c.create(name, shards)
            self.c.run("weirctl", "sql", "create", name, self.write("wide.sql", text % ("", name)))
            rows = self.c.run("weir", "get", name, "--follow", "--count", "1000", timeout=60).stdout.splitlines()
            expect(sorted(json.loads(row)["N"] for row in rows) == list(range(1000)), f"{len(rows)} rows")
            refused = self.c.run("weirctl", "sql", "update", name, self.write("wide.sql", text % (other, name)), check=False)
            expect(refused.returncode != 0 and f"reads {way}" in refused.stderr, f"{refused}")
            self.c.run("weirctl", "sql", "delete", name)
            self.c.run("weirctl", "stream", "delete", name)
        self.c.run("weirctl", "stream", "delete", "wide")

    def an_application_starts_at_a_time(self):
        text = """CREATE INPUT s ("n" INTEGER) FROM STREAM 'timed' FORMAT JSON; CREATE STREAM o (n INTEGER);
            CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM s; CREATE OUTPUT FROM o TO STREAM 'since' FORMAT JSON;"""
        for stream in ("timed", "since"):
            self.c.create(stream, 1)
        for n in (1, 2):
            self.c.run("weir", "put", "timed", stdin=json.dumps({"n": n}))
        second = self.c.json("weir", "get", "timed", "--tail", "1")["arrival_ms"]
        self.c.run("weirctl", "sql", "create", "since", self.write("since.sql", text), "--from", str(second))
        first = self.c.run("weir", "get", "since", "--follow", "--count", "1", timeout=60).stdout
        expect(json.loads(first)["N"] == 2, f"the first row is {first}")
        self.c.run("weirctl", "sql", "delete", "since")

    def a_busy_stream_has_positions(self):
        """It is never idle, and the next worker does not read all of it again."""
        for stream in ("busy", "passed"):
            self.c.create(stream, 1)
        with Feeder(self.c, "busy", 500, lambda n: f'{{"n": {n}}}') as feeder:
            self.c.run("weirctl", "sql", "create", "busy", self.write("busy.sql", """
                CREATE INPUT s ("n" INTEGER) FROM STREAM 'busy' FORMAT JSON START AT TRIM_HORIZON;
                CREATE STREAM o (n INTEGER); CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM s;
                CREATE OUTPUT FROM o TO STREAM 'passed' FORMAT JSON;"""))
            for _ in range(4):
                self.c.run("weir", "get", "passed", "--follow", "--count", str(feeder.count + 600))
            self.c.local("kill", "analyst-1")
        self.c.local("start", "analyst-1")
        self.c.run("weir", "put", "busy", stdin='{"n": -1}\n')
        self.c.run("weir", "get", "passed", "--follow", "--count", str(feeder.count + 1))
        wait_until(lambda: 0 < self.c.json("weirctl", "sql", "describe", "busy")["records"] < feeder.count - 1000, 30,
                   lambda: f"of {feeder.count} records: {self.c.json('weirctl', 'sql', 'describe', 'busy')}")
        self.c.run("weirctl", "sql", "delete", "busy")

    def mistakes(self):
        """Each is named, and nothing runs."""
        for query, code, words in (
                ("SELECT STREAM nothing FROM readings", 1, 'there is no column "NOTHING"'),
                ("SELECT STREAM * FROM reading", 1, 'there is no stream "READING"'),
                ("SELECT STREAM COUNT(*) FROM readings", 1, "COUNT needs a window")):
            done = self.c.run("weir", "sql", "-c", query, check=False)
            expect(done.returncode == code and words in done.stderr, f"{query}: {done}")
        application = self.write("wrong.sql", APPLICATION.replace("STREAM 'highest'", "STREAM 'lowest'"))
        done = self.c.run("weir", "sql", application, check=False)
        expect(done.returncode == 3 and "no stream 'lowest'" in done.stderr, f"an output that is not there: {done}")

    def discovery(self):
        found = self.c.run("weir", "sql", "discover", "readings").stdout
        expect('"k" VARCHAR MAPPING' in found and '"v" NUMBER' in found and "FORMAT JSON" in found, f"discovered: {found}")
        query = self.write("found.sql", found + "SELECT STREAM \"v\" FROM \"readings\" WHERE \"v\" = 5")
        done = self.c.run("weir", "sql", query, "--until-now", "--count", "1", "--json")
        expect(json.loads(done.stdout)["row"] == {"v": 5}, f"what was discovered does not run: {done}")


def the_worker_reads_its_configuration_again(cluster):
    """It logs what it does, and SIGHUP does not end it."""
    folder = os.path.join(cluster.dir, "analyst-1")
    with open(os.path.join(folder, "pid"), encoding="utf-8") as file:
        pid = int(file.read().split()[0])
    for said in ("working as", "log-level and log-format are read again"):
        wait_until(lambda said=said: said in cluster.log("analyst-1"), 30, f"its log does not say: {said}")
        os.kill(pid, signal.SIGHUP)
    os.kill(pid, 0)


def main():
    options = arguments_of(__doc__, "--only", main=["a live query and a replay give the same rows", "windows close without records",
                                                    "applications keep running", "mistakes are named", "columns are discovered"])
    with Cluster(options.bin, controllers=1) as cluster:
        t = Tests(cluster)
        tests = [("a live query and a replay give the same rows", t.live_and_replayed),
                 ("windows close without records", t.windows_close_without_records),
                 ("applications keep running", t.applications_keep_running),
                 ("updates hold at once", t.updates_hold_at_once),
                 ("each shard by itself", t.by_shard),
                 ("many shards are read in one order", t.many_shards_are_read_in_one_order),
                 ("an application starts at a time", t.an_application_starts_at_a_time),
                 ("a busy stream has positions", t.a_busy_stream_has_positions),
                 ("the worker reads its configuration again", lambda: the_worker_reads_its_configuration_again(cluster)),
                 ("mistakes are named", t.mistakes),
                 ("columns are discovered", t.discovery)]
        return run_all(tests, options.only)


if __name__ == "__main__":
    sys.exit(main())
