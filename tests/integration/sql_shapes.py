#!/usr/bin/env python3
"""What people write in SQL gives the same rows everywhere: all cases and shapes of tests/analytics run on live streams, as
applications that keep running, half of them from before the first record on and half created afterwards, and as `weir sql
FILE`. Each must give what a replay of the stored records gives.

Their minutes are seconds here, so that windows end within the test.

usage: sql_shapes.py --bin DIR [--only NAME]"""
import collections
import concurrent.futures
import contextlib
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from datetime import UTC, datetime, timedelta

from cluster import TREE, Cluster, Failed, arguments_of, expect, run_all, wait_until

sys.path.insert(0, f"{TREE}/tests/analytics")
import cases

STEPS = 16  # in which the records are put, a quarter of a second apart


def quick(sql):
    sql = re.sub(r"((?:\bTO|'|\)) +)(?:MINUTE|HOUR)\b", r"\1SECOND", sql, flags=re.IGNORECASE)
    return sql.replace("SECOND / 10 TO", "SECOND / 1 TO").replace(", 60)", ", 1)")


def text_of(ms):
    return (datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=ms)).strftime("%Y-%m-%d %H:%M:%S.%f")[:-3]


def counted(rows):
    return collections.Counter(json.dumps(row, sort_keys=True) for row in rows)


def compare(name, wanted, got):
    lacks, has = wanted - got, got - wanted
    expect(not lacks and not has, f"{name}: {sum(lacks.values())} rows are missing, as {list(lacks)[:2]}, and {sum(has.values())} "
           f"are too much, as {list(has)[:2]}")


class Application:
    """A case, and the streams that it reads in this cluster."""

    def __init__(self, case, folder, is_shape):
        self.name = re.sub("[^a-z0-9]+", "-", case.name)
        self.inputs = {}
        self.sql = re.sub("CREATE (OR REPLACE )?OUTPUT.*?;", "", quick(case.sql), flags=re.DOTALL)
        for name, stream in re.findall(r"""CREATE (?:OR REPLACE )?INPUT "?(\w+)"?.*?FROM STREAM '([\w-]+)'""", self.sql, re.DOTALL):
            own = stream if is_shape else f"{self.name}-{stream}"
            self.inputs[name if f'"{name}"' in self.sql else name.upper()] = own
            self.sql = self.sql.replace(f"FROM STREAM '{stream}'", f"FROM STREAM '{own}'")
        lines = [json.loads(line) for line in case.records.splitlines()]
        self.records = [line for line in lines if "at" in line]
        self.tables = [line for line in lines if "table" in line]
        self.streams = sorted({row["stream"] for row in case.expected})
        self.folder = folder / self.name
        self.folder.mkdir()
        for name, path in re.findall(r"""REFERENCE TABLE "?(\w+)"?.*?FROM FILE '([\w.]+)'""", self.sql, re.DOTALL):
            rows = [line["data"] for line in self.tables if line["table"].upper() == name.upper()]
            text = "".join((row if isinstance(row, str) else json.dumps(row)).rstrip("\n") + "\n" for row in rows)
            (self.folder / path).write_text(text)

    def with_output(self, target):
        return self.sql + "".join(f"\nCREATE OUTPUT FROM \"{s}\" TO STREAM '{target}' FORMAT JSON;" for s in self.streams)

    def write(self, target):
        (path := self.folder / f"{target}.sql").write_text(self.with_output(target))
        return str(path)


class Tests:
    def __init__(self, cluster, folder, only):
        self.c, self.weir = cluster, pathlib.Path(cluster.bin) / "weir"
        self.pool = concurrent.futures.ThreadPoolExecutor(4)
        every = [(case, False) for case in cases.cases_of(cases.HERE / "cases")] + [(case, True) for case in cases.shapes()]
        self.all = [Application(case, folder, is_shape) for case, is_shape in every if only in case.name]
        self.records = {}

    def lines(self):
        """For each stream the lines to be put, by the step at which they are due."""
        due = {}
        for application in self.all:
            times = [datetime.fromisoformat(record["at"]) for record in application.records]
            length = (times[-1] - times[0]).total_seconds() + 0.001
            only = next(iter(application.inputs.values()))
            for stream in application.inputs.values():
                due.setdefault(stream, {"of": application, "steps": [[] for _ in range(STEPS)]})
            for record, at in zip(application.records, times):
                stream = due[application.inputs.get(record.get("input"), only)]
                if stream["of"] is application:
                    data = record["data"] if isinstance(record["data"], str) else json.dumps(record["data"])
                    stream["steps"][int((at - times[0]).total_seconds() / length * STEPS)].append(data.replace("\n", "") + "\n")
        return {name: stream["steps"] for name, stream in due.items()}

    def create(self, applications):
        list(self.pool.map(lambda a: self.c.run("weirctl", "sql", "create", a.name, a.write("rows"), "--from", "trim-horizon"),
                           applications))

    def put(self, lines):
        putting = {stream: subprocess.Popen(["weir", "put", stream, "--quiet"], stdin=subprocess.PIPE, text=True, env=self.c.env)
                   for stream in lines}
        for step in range(STEPS):
            for stream, steps in lines.items():
                putting[stream].stdin.write("".join(steps[step]))
                putting[stream].stdin.flush()
            time.sleep(0.25)
        for stream, process in putting.items():
            process.stdin.close()
            expect(process.wait(60) == 0, f"records could not be put into {stream}")

    def read(self, stream):
        return [json.loads(line) for line in self.c.run("weir", "get", stream, "--json").stdout.splitlines()]

    def replay(self, application, until):
        """The rows that the stored records give."""
        found = [(r["arrival_ms"], i, int(r["shard"][8:]), int(r["sequence_number"]), name, r)
                 for i, (name, stream) in enumerate(application.inputs.items()) for r in self.records[stream]]
        lines = application.tables + [
            {"at": text_of(r["arrival_ms"]), "input": name, "key": r["partition_key"], "shard": r["shard"],
             "sequence_number": r["sequence_number"], "data": r["data"]} for *_, name, r in sorted(found, key=lambda f: f[:4])]
        if until:
            lines.append({"until": text_of(until)})
        return cases.replay(self.weir, application.with_output("rows"), "".join(json.dumps(line) + "\n" for line in lines))

    def keep_running(self):
        lines = self.lines()
        self.c.create("files", 2)
        self.c.create("rows", 2)
        list(self.pool.map(lambda stream: self.c.create(stream, 2), lines))
        self.create(self.all[::2])
        self.put(lines)
        self.create(self.all[1::2])
        self.records = dict(zip(lines, self.pool.map(self.read, lines)))
        until = max(r["arrival_ms"] for records in self.records.values() for r in records) + 60000
        wanted = sum(self.pool.map(lambda a: counted(r["row"] for r in self.replay(a, until)), self.all), collections.Counter())

        def stored():
            return counted(json.loads(line) for line in self.c.run("weir", "get", "rows").stdout.splitlines())
        with contextlib.suppress(Failed):  # what follows says why
            wait_until(lambda: stored() == wanted, 90, "", every=0.2)
        listed = self.c.json("weirctl", "sql", "list")["applications"]
        blocked = [a for a in listed if a["state"] != "RUNNING"]
        expect(not blocked, f"{blocked}")
        compare("applications", wanted, stored())

    def run_from_files(self):
        def run(application):
            done = self.c.run("weir", "sql", application.write("files"), "--until-now", "--from", "trim-horizon", "--quiet")
            wanted = self.replay(application, 0)
            compare(application.name, counted(row for row in wanted if row["stream"] != "error_stream"),
                    counted(map(json.loads, done.stdout.splitlines())))
            return counted(row["row"] for row in wanted)
        wanted = sum(self.pool.map(run, self.all), collections.Counter())
        compare("what they stored", wanted, counted(json.loads(row) for row in self.c.run("weir", "get", "files").stdout.splitlines()))


def main():
    options = arguments_of(__doc__, "--only")
    with tempfile.TemporaryDirectory(prefix="weir-shapes-") as folder, Cluster(options.bin, controllers=1) as cluster:
        t = Tests(cluster, pathlib.Path(folder), options.only)
        return run_all([(f"{len(t.all)} applications keep running", t.keep_running), ("the same from files", t.run_from_files)])


if __name__ == "__main__":
    sys.exit(main())
