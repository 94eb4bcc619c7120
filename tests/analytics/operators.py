#!/usr/bin/env python3
"""The stateful operators of standard SQL give the rows that their definitions, computed naively here, give.

usage: operators.py --bin DIR [--only NAME]"""
import collections
import datetime
import json
import math
import pathlib
import random
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).parent.parent / "integration"))
from cluster import arguments_of, expect, run_all

TABLE = "CREATE TABLE {} (k INT, g INT, v INT, t TIMESTAMP, WATERMARK FOR t AS t - INTERVAL '3' SECOND {});\n"
SIMPLE = "COUNT(*), SUM(v), MIN(v), MAX(v), AVG(v)"
ORDERED = "COUNT(DISTINCT v), MEDIAN(v), PERCENTILE_DISC(0.9) WITHIN GROUP (ORDER BY v)"
TOTALS = "(SELECT k, SUM(v) AS v, MOD(COUNT(*), 4) AS g FROM a GROUP BY k)"
Event = collections.namedtuple("Event", "at t k g v input", defaults=(0, 0, 0, "a"))  # times are seconds


def stamp(seconds):
    return (datetime.datetime(2026, 3, 1) + datetime.timedelta(seconds=seconds)).isoformat(" ", "milliseconds")


def simple(events):
    values = [e.v for e in events]
    return len(values), sum(values), min(values), max(values), sum(values) / len(values)


def ordered(events):
    values = sorted(e.v for e in events)
    return len(set(values)), statistics.median(values), values[math.ceil(len(values) * 9 / 10) - 1]


def grouped(events, keys):
    groups = collections.defaultdict(list)
    for event in events:
        for key in keys(event):
            groups[key].append(event)
    return groups.items()


def same(got, want):
    expect(got == want, f"{len(got)} rows for {len(want)}: {next((pair for pair in zip(got, want) if pair[0] != pair[1]), (got[-3:], want[-3:]))}")


def last_rows(rows, key_width):
    return sorted({row[:key_width]: row for row in rows}.values())


class Operators:
    def __init__(self, weir, folder):
        self.weir, self.path, self.errors, pick = weir, pathlib.Path(folder, "app.sql"), [], random.Random(1).randrange
        self.events = [Event(100 + i // 8, 100 + i // 8 - pick(4), pick(40), pick(3), pick(-20, 30)) for i in range(1500)]
        self.by_time = sorted(self.events, key=lambda e: e.t)

    def run(self, select, events=None, clause="", until=None):
        self.path.write_text(TABLE.format("a", clause) + TABLE.format("b", clause) + select)
        lines = [{"at": stamp(e.at), "input": e.input, "data": {**e._asdict(), "t": stamp(e.t)}} for e in events or self.events]
        lines += [{"until": stamp(until)}] if until else []
        done = subprocess.run([self.weir, "sql", "replay", "--emit-changes", self.path, "-"], input="".join(json.dumps(line) + "\n" for line in lines),
                              capture_output=True, text=True, check=False)
        expect(done.returncode == 0, done.stderr)
        rows = [json.loads(line) for line in done.stdout.splitlines()]
        self.errors = [row["row"]["MESSAGE"].split(": ")[1] for row in rows if row["stream"] == "error_stream"]
        return [tuple(row["row"].values()) for row in rows if row["stream"] != "error_stream"]

    def hopping_windows(self):
        for name, slide, size in (("HOP", 2, 10), ("HOP", 4, 10), ("CUMULATE", 5, 20)):
            windows = [(n, n + size) if name == "HOP" else (n - n % size, n + slide) for n in range(0, 400, slide)]
            groups = grouped(self.events, lambda e, windows=windows: [(stamp(b), stamp(a), e.g) for a, b in windows if a <= e.t < b])
            for columns, compute in ((SIMPLE, simple), (ORDERED, ordered)):
                same(self.run(f"""SELECT window_end, window_start, g, {columns} FROM TABLE({name}(TABLE a, DESCRIPTOR(t),
                                  INTERVAL '{slide}' SECOND, INTERVAL '{size}' SECOND)) GROUP BY g, window_start, window_end"""),
                     sorted(key + compute(events) for key, events in groups))

    def sessions(self):
        sessions = []
        for _, events in grouped(self.by_time, lambda e: [e.k]):
            for before, event in zip([None, *events], events):
                if not before or event.t > before.t + 5:
                    sessions.append([])
                sessions[-1].append(event)
        rows = self.run(f"""SELECT SESSION_END(t, INTERVAL '5' SECOND), k, LISTAGG(CAST(v AS VARCHAR), '; '), {ORDERED}
                            FROM a GROUP BY k, SESSION(t, INTERVAL '5' SECOND)""")
        same([row[0] for row in rows], sorted(row[0] for row in rows))
        same(sorted(rows), sorted((stamp(s[-1].t + 5), s[0].k, "; ".join(str(e.v) for e in s), *ordered(s)) for s in sessions))

    def running_totals(self):
        def so_far(events):
            return [[e for e in events[:i + 1] if e.k == event.k] for i, event in enumerate(events)]
        same(self.run(f"SELECT {SIMPLE}, {ORDERED} FROM a GROUP BY k"), [simple(s) + ordered(s) for s in so_far(self.events)])
        same(self.run("SELECT MAX(v) FROM a GROUP BY k"), [(s[-1].v,) for s in so_far(self.events) if all(e.v < s[-1].v for e in s[:-1])])
        same(self.run("SELECT SUM(v) OVER (PARTITION BY k ORDER BY t ROWS UNBOUNDED PRECEDING) FROM a"),
             [simple(s)[1:2] for s in so_far(self.by_time)])

    def totals_of_totals(self):
        for count in range(100, 1500, 150):
            events = self.events[:count]
            totals = [Event(0, 0, k, len(s) % 4, simple(s)[1]) for k, s in grouped(events, lambda e: [e.k])]
            rows = last_rows(self.run(f"SELECT g, {SIMPLE}, {ORDERED} FROM {TOTALS} WHERE v > -10 GROUP BY g", events), 1)
            same([row for row in rows if row[1]], sorted((g, *simple(s), *ordered(s)) for g, s in grouped(totals, lambda e: [e.g] * (e.v > -10))))
            rows = self.run(f"SELECT n, k FROM (SELECT *, ROW_NUMBER() OVER (ORDER BY v DESC, k) AS n FROM {TOTALS}) WHERE n <= 5", events)
            same(last_rows(rows, 1), [(n, e.k) for n, e in enumerate(sorted(totals, key=lambda e: (-e.v, e.k))[:5], 1)])
        same(self.run(f"SELECT COUNT(*) FROM {TOTALS}"), [(n,) for n in range(1, 41)])  # no count between a retraction and its replacement

    def top_rows(self):
        for limit in (1, 4):
            top = f"FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY k ORDER BY v DESC) AS n FROM a) WHERE n <= {limit}"
            best = [(k, n, e) for k, s in grouped(self.events, lambda e: [e.k]) for n, e in enumerate(sorted(s, key=lambda e: -e.v)[:limit], 1)]
            same(last_rows(self.run(f"SELECT k, n, t {top}"), 2), sorted((k, n, stamp(e.t)) for k, n, e in best))
            same(self.run(f"SELECT {SIMPLE} FROM (SELECT v {top})")[-1], simple([e for _, _, e in best]))
            same(self.run(f"SELECT SUM(x) FROM (SELECT v * n AS x {top})")[-1], (sum(e.v * n for _, n, e in best),))

    def ranks_in_windows(self):
        for name, rank in (("ROW_NUMBER", lambda _, i: i + 1), ("RANK", lambda values, i: values.index(values[i]) + 1),
                           ("DENSE_RANK", lambda values, i: len(set(values[:i + 1])))):
            windows = [(key, sorted(e.v for e in s)) for key, s in grouped(self.events, lambda e: [(stamp(e.t - e.t % 20), e.g)])]
            same(self.run(f"""SELECT window_start, g, v, n FROM (SELECT *, {name}() OVER (PARTITION BY window_start, window_end, g ORDER BY v) AS n
                              FROM TABLE(TUMBLE(TABLE a, DESCRIPTOR(t), INTERVAL '20' SECOND))) WHERE n <= 3"""),
                 sorted((*key, v, rank(values, i)) for key, values in windows for i, v in enumerate(values) if rank(values, i) <= 3))

    def watermarks(self):
        count, idle = "SELECT COUNT(*) FROM a WHERE v = 0 GROUP BY TUMBLE(t, INTERVAL '10' SECOND)", "IDLE INTERVAL '5' SECOND"
        events = [Event(100, 5), Event(101, 2), Event(102, -1), Event(103, 200), Event(104, 6)]
        same(self.run(count, events, "FUTURE INTERVAL '1' MINUTE"), [(3,)])
        same(self.errors, ["the row is 3.000 s later than WATERMARK allows",
                           "the row's time is 97.000 s in the future; correct its producer's clock or zone, or allow it with FUTURE in a WATERMARK"])
        for t, rows in ((12.999, []), (13, [(1,)])):  # a row that is filtered out moves the time, too
            same(self.run(count, [Event(100, 5), Event(101, t, v=1)], until=102), rows)
        for until, rows in ((107.999, []), (108, [(1,)])):  # the watermark was 2 at 100
            same(self.run(count, [Event(100, 5)], idle, until), rows)
        busy = [Event(100, 0, input="b"), *(Event(100 + i, 10 * i) for i in range(5))]
        join = "SELECT a.t FROM a LEFT JOIN b ON a.k = b.k AND b.t BETWEEN a.t AND a.t + INTERVAL '1' SECOND"
        for until, times in ((104.999, []), (105, [0, 10, 20, 30])):  # until the other input is idle
            same(self.run(join, busy, idle, until), [(stamp(t),) for t in times])
        behind = [Event(100, 5), *(Event(120 + i, 6 + i) for i in range(24))]  # the watermark has gone on to 22, and waits there
        same(self.run(count, behind, idle), [(1,), (10,)])


def main():
    options = arguments_of(__doc__, "--only")
    with tempfile.TemporaryDirectory(prefix="weir-operators-") as folder:
        o = Operators(pathlib.Path(options.bin, "weir"), folder)
        tests = (o.hopping_windows, o.sessions, o.running_totals, o.totals_of_totals, o.top_rows, o.ranks_in_windows, o.watermarks)
        return run_all([(test.__name__.replace("_", " "), test) for test in tests], options.only)


if __name__ == "__main__":
    sys.exit(main())
