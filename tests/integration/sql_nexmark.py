#!/usr/bin/env python3
"""The queries of Nexmark, as they are written for Flink, give the rows that DuckDB computes from the same events.

Needs no cluster. Events are up to three seconds out of order. Of a query that updates its results, each key's last row counts.

usage: sql_nexmark.py --bin DIR [--seed N] [--events N] [--only NAME]"""
import collections
import datetime
import decimal
import json
import os
import pathlib
import re
import subprocess
import sys
import tempfile

from cluster import arguments_of, expect, run_all, with_modules

sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / "analytics"))
from nexmark_events import INPUTS, LABELS, compact, events, queries

SETUP = """
CREATE TABLE events AS SELECT "at"::TIMESTAMP AS arrival, data.kind, data.dateTime::TIMESTAMP AS dateTime, data.person, data.auction, data.bid
    FROM read_json('{0}/records');
CREATE VIEW person AS SELECT person.*, dateTime FROM events WHERE kind = 0;
CREATE VIEW auction AS SELECT * REPLACE (expires::TIMESTAMP AS expires) FROM (SELECT auction.*, dateTime FROM events WHERE kind = 1);
CREATE VIEW bid AS SELECT bid.*, dateTime, arrival FROM events WHERE kind = 2;
CREATE VIEW received AS FROM bid;
CREATE VIEW labels AS SELECT range AS key, 'label ' || range AS value FROM range(10000);
CREATE MACRO date_format(t, format) AS CASE format WHEN 'HH:mm' THEN strftime(t, '%H:%M') ELSE strftime(t, '%Y-%m-%d') END;
CREATE MACRO split_index(text, delimiter, i) AS string_split(text, delimiter)[i + 1];
CREATE MACRO count_char(text, letter) AS len(string_split(text, letter)) - 1;
CREATE MACRO group_or_null(text, pattern, i) AS CASE WHEN regexp_matches(text, pattern) THEN regexp_extract(text, pattern, i) END;
"""
# Flink's text becomes DuckDB's. Equal ranks are decided by arrival, as in Flink.
TRANSLATION = [
    (r"TABLE\(TUMBLE\(TABLE (\w+), DESCRIPTOR\((.*?)\), (.*?)\)\)",
     r"(SELECT *, time_bucket(\3, \2) AS window_start, window_start + \3 AS window_end FROM \1)"),
    (r"TABLE\(HOP\(TABLE (\w+), DESCRIPTOR\((.*?)\), (.*?), (.*?)\)\)",
     r"(SELECT *, time_bucket(\3, \2) - range * \3 AS window_start, window_start + \4 AS window_end FROM \1, range(5))"),
    (r", PROCTIME\(\) AS arrival|FOR SYSTEM_TIME AS OF b.arrival", ""),
    (r"ORDER BY price DESC", r"\g<0>, arrival"),
    (r"ORDER BY `dateTime` DESC", r"\g<0>, arrival DESC"),
    (r"^SELECT \*", "SELECT * EXCLUDE (arrival)"),
    ("REGEXP_EXTRACT", "group_or_null"),
    ("`", '"'),
]
SESSIONS = """
WITH marked AS (SELECT *, COALESCE(dateTime > LAG(dateTime) OVER (PARTITION BY bidder ORDER BY dateTime) + INTERVAL 10 SECOND, TRUE) AS begins FROM bid),
     numbered AS (SELECT *, SUM(begins::INT) OVER (PARTITION BY bidder ORDER BY dateTime) AS number FROM marked)
SELECT bidder, COUNT(*) AS bids, MIN(dateTime) AS opens, MAX(dateTime) + INTERVAL 10 SECOND AS closes FROM numbered GROUP BY bidder, number"""


def plain(value):
    if isinstance(value, datetime.datetime):
        return value.isoformat(" ", "milliseconds")
    return float(value) if isinstance(value, decimal.Decimal) else value


def counted(rows):
    return collections.Counter(frozenset((name, plain(value)) for name, value in row.items()) for row in rows)


class Nexmark:
    def __init__(self, options, folder):
        import duckdb
        self.weir, self.folder, self.duck = os.path.join(options.bin, "weir"), pathlib.Path(folder), duckdb.connect()
        made = events(int(options.events or 20000), per_second=100, disorder_ms=3000, seed=int(options.seed or 1))
        self.records = "".join(compact({"at": at, "data": event}) for at, event in made)
        (self.folder / "records").write_text(self.records)
        self.duck.execute(SETUP.format(folder))

    def expected(self, query):
        text = SESSIONS if query.name == "q11" else query.select
        for pattern, replacement in TRANSLATION:
            text = re.sub(pattern, replacement, text)
        result = self.duck.execute(text)
        names = [column[0] for column in result.description]
        return [dict(zip(names, row)) for row in result.fetchall()]

    def compare(self, query):
        (self.folder / "app.sql").write_text(INPUTS + query.declarations + query.select)
        table = compact({"table": "labels", "data": LABELS}) * ("labels" in query.declarations)
        done = subprocess.run([self.weir, "sql", "replay", "--emit-changes", self.folder / "app.sql", "-"], input=table + self.records,
                              capture_output=True, text=True, check=False)
        if query.name == "q6":
            expect("OVER cannot read rows that are updated later" in done.stderr, done.stderr)
            return "rejected"
        expect(done.returncode == 0, done.stderr)
        rows = [json.loads(line)["row"] for line in done.stdout.splitlines()]
        got = counted({tuple(row.get(name) for name in query.key): row for row in rows}.values() if query.key else rows)
        want = counted(self.expected(query))
        expect(want and got == want, f"{got.total()} rows for {want.total()}; only Weir has {list(got - want)[:1]}, only DuckDB {list(want - got)[:1]}")
        return f"{want.total()} rows"


def main():
    options = arguments_of(__doc__, "--seed", "--events", "--only")
    with_modules(["duckdb"], ["duckdb"])
    with tempfile.TemporaryDirectory(prefix="weir-nexmark-") as folder:
        nexmark = Nexmark(options, folder)
        expect(len(queries()) == 23, "a query is missing")
        return run_all([(query.name, lambda query=query: nexmark.compare(query)) for query in queries()], options.only)


if __name__ == "__main__":
    sys.exit(main())
