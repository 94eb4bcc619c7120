#!/usr/bin/env python3
"""Reference tables of SQL applications: large ones lie in streams of their own, and those that cannot be read are refused.

usage: sql_tables.py --bin DIR [--rows N] [--only NAME]        33,000,000 rows are a table of 1 GB"""
import json
import os
import sys

from cluster import Cluster, arguments_of, expect, run_all, wait_until

APPLICATION = """
CREATE INPUT e (id INTEGER) FROM STREAM 'orders' FORMAT JSON;
CREATE REFERENCE TABLE t (id INTEGER, name VARCHAR) FROM FILE 'customers.csv' FORMAT CSV HEADER;
CREATE STREAM o (name VARCHAR);
CREATE PUMP p AS INSERT INTO o SELECT STREAM t.name FROM e LEFT JOIN t ON e.id = t.id;
CREATE OUTPUT FROM o TO STREAM 'names' FORMAT JSON;
"""


class Tests:
    def __init__(self, cluster, rows):
        self.c, self.rows = cluster, rows
        self.application, self.table = os.path.join(cluster.dir, "app.sql"), os.path.join(cluster.dir, "customers.csv")
        self.wanted = []
        with open(self.application, "w", encoding="utf-8") as file:
            file.write(APPLICATION)
        cluster.create("orders", 1)
        cluster.create("names", 1)

    def write(self, word, rows):
        with open(self.table, "w", encoding="utf-8") as file:
            file.write("id,name\n")
            file.writelines(f"{i},{word} no. {i}\n" for i in range(rows))

    def control(self, *words, check=True):
        return self.c.run("weirctl", "sql", *words, check=check, timeout=600)

    def streams(self):
        return [s["name"] for s in self.c.json("weirctl", "stream", "list", "--all")["streams"] if s["name"].startswith("_weir_sql_table_")]

    def wait_for_streams(self, count):
        wait_until(lambda: len(self.streams()) == count, 30, lambda: f"not {count} streams of tables: {self.streams()}")

    def look_up(self, word, rows):
        """The first, a middle and the last row are found, and one that is not there is not."""
        def names():
            return [json.loads(line)["NAME"] for line in self.c.run("weir", "get", "names").stdout.splitlines()]
        ids = [0, rows // 2, rows - 1, rows]
        self.c.run("weir", "put", "orders", "--key", "k", stdin="".join(f'{{"id":{i}}}\n' for i in ids))
        self.wanted += [f"{word} no. {i}" if i < rows else None for i in ids]
        wait_until(lambda: len(names()) >= len(self.wanted), 300, lambda: self.control("list").stdout, every=0.3)
        expect(names() == self.wanted, f"the names are {names()}")

    def large_table(self):
        self.write("Customer", self.rows)
        self.control("create", "names", self.application, "--from", "trim-horizon")
        self.look_up("Customer", self.rows)
        first = self.streams()
        expect(len(first) == 1, f"the streams of tables are {first}")
        expect("exists already" in self.control("create", "names", self.application, check=False).stderr, "it was created twice")
        expect(self.streams() == first, f"a refused create has left a stream: {self.streams()}")

        os.remove(self.table)  # a worker has only the cluster
        self.c.local("term", "analyst-1")
        self.c.local("start", "analyst-1")
        self.look_up("Customer", self.rows)

        self.write("Client", 50000)
        self.control("update", "names", self.application)
        self.look_up("Client", 50000)
        wait_until(lambda: len(self.streams()) == 1 and self.streams() != first, 30, lambda: f"after an update: {self.streams()}")

        self.control("stop", "names")
        self.c.run("weirctl", "stream", "delete", self.streams()[0])
        self.wait_for_streams(0)
        self.c.local("term", "analyst-1")
        self.c.local("start", "analyst-1")
        self.control("start", "names")
        wait_until(lambda: "update stores it again" in self.control("describe", "names").stdout, 60, lambda: self.control("list").stdout, every=0.3)
        self.control("update", "names", self.application)
        self.look_up("Client", 50000)
        self.control("delete", "names")
        self.wait_for_streams(0)

    def refused(self):
        commands = (["weir", "sql", "check"], ["weirctl", "sql", "create", "refused"], ["weir", "sql"])
        for content, words in ((b"id;name\n1;a\n", "COLUMN DELIMITER ';'"), ("id,name\n1,a\n".encode("utf-16le"), "--encoding"),
                               ("id,name\n1,Köln\n".encode("cp1252"), "line 2: the text is not UTF-8"), (None, "more than 1 GiB")):
            with open(self.table, "wb") as file:
                file.write(content or b"")
                file.truncate(len(content) if content else 2**30 + 1)
            for command in commands:
                done = self.c.run(*command, self.application, check=False)
                expect(done.returncode == 1 and words in done.stderr, f"{words}: {done}")
        os.remove(self.table)
        expect("warning" in self.c.run("weir", "sql", "check", self.application).stderr, "check says nothing of a file that is not there")
        expect(self.control("create", "refused", self.application, check=False).returncode == 3, "a file that is not there")

    def warned(self):
        with open(self.table, "w", encoding="utf-8") as file:
            file.write("id,name\n1,a\nTotal,1\n")
        said = self.control("create", "warned", self.application).stderr
        expect("warning: 1 of 2 rows of customers.csv" in said and "line 3" in said, f"create says: {said}")
        expect(not self.streams(), "a small table is not in its definition")


def main():
    options = arguments_of(__doc__, "--rows", "--only")
    with Cluster(options.bin, controllers=1) as cluster:
        t = Tests(cluster, int(options.rows or 200000))
        return run_all([("a large table is stored, replaced and deleted", t.large_table), ("a table that cannot be read is refused", t.refused),
                        ("rows that are left out are a warning", t.warned)], options.only)


if __name__ == "__main__":
    sys.exit(main())
