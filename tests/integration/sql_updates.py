#!/usr/bin/env python3
"""An update of an SQL application that changes its times or windows loses no row.

usage: sql_updates.py --bin DIR [--only NAME]"""
import json
import os
import sys

from cluster import Cluster, arguments_of, expect, run_all, wait_until

TEXT = """CREATE INPUT e ("t" BIGINT) FROM STREAM '{name}' FORMAT JSON;
CREATE REFERENCE TABLE r (k BIGINT, skew BIGINT) FROM FILE 'skew.csv' FORMAT CSV;
CREATE STREAM o (t BIGINT); CREATE PUMP p AS INSERT INTO o SELECT STREAM "t" FROM e {order};
CREATE OUTPUT FROM o TO STREAM '{name}-out' FORMAT JSON;"""
WITHIN = """ORDER BY "t" WITHIN INTERVAL '%d' SECOND"""


class Application:
    """Passes on records that have nothing but a time, in seconds here. The first ones are older than it is."""

    def __init__(self, cluster, name, order, first):
        self.c, self.name = cluster, name
        for stream in (name, f"{name}-out"):
            cluster.create(stream, 1)
        self.put(first)
        self.define("create", order, "--from", "trim-horizon")

    def define(self, command, order, *more, skew=0):
        with open(os.path.join(self.c.dir, "skew.csv"), "w", encoding="utf-8") as file:
            file.write(f"0,{skew}\n")
        path = os.path.join(self.c.dir, f"{self.name}.sql")
        with open(path, "w", encoding="utf-8") as file:
            file.write(TEXT.format(name=self.name, order=order))
        return self.c.run("weirctl", "sql", command, self.name, path, *more).stderr

    def put(self, times):
        self.c.run("weir", "put", self.name, stdin="".join(f'{{"t": {t * 1000}}}\n' for t in times))

    def times(self):
        return sorted(json.loads(line)["T"] // 1000 for line in self.c.run("weir", "get", f"{self.name}-out").stdout.splitlines())

    def wait_for(self, times):
        wait_until(lambda: self.times() == list(times), 60, lambda: f"{self.times()}, not {times}", every=0.3)


def within_changes(cluster):
    app = Application(cluster, "within", WITHIN % 20, range(30))
    app.wait_for(range(10))
    app.define("update", WITHIN % 2)
    app.wait_for(range(28))
    app = Application(cluster, "longer", WITHIN % 2, range(30))
    app.wait_for(range(28))
    said = app.define("update", WITHIN % 5)
    expect("warning" not in said, said)
    app.put([24, *range(30, 40)])  # 24 is before the last row, and stays late
    app.wait_for(range(35))


def a_table_moves_event_time(cluster):
    order = """LEFT JOIN r ON "t" * 0 = k ORDER BY "t" + skew WITHIN INTERVAL '1' SECOND"""
    app = Application(cluster, "table", order, range(100, 110))
    app.wait_for(range(100, 109))
    expect("warning" not in app.define("update", order), "an unchanged table counts as a change")
    said = app.define("update", order, skew=-60000)
    expect("drains" in said, said)
    app.put(range(110, 120))
    app.wait_for(range(100, 119))


def arrival_time_becomes_event_time(cluster):
    app = Application(cluster, "behind", "", range(10))
    app.wait_for(range(10))
    app.define("update", WITHIN % 1)
    wait_until(lambda: "behind: the update keeps" in cluster.log("analyst-1"), 60, lambda: "no migration", every=0.3)
    app.put(range(10, 20))
    app.wait_for(range(19))


def main():
    options = arguments_of(__doc__, "--only")
    with Cluster(options.bin, controllers=1) as cluster:
        return run_all([("WITHIN gets shorter and longer", lambda: within_changes(cluster)),
                        ("a reference table moves event time", lambda: a_table_moves_event_time(cluster)),
                        ("arrival time becomes event time", lambda: arrival_time_becomes_event_time(cluster))], options.only)


if __name__ == "__main__":
    sys.exit(main())
