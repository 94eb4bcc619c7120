#!/usr/bin/env python3
"""Generated SQL gives the values that DuckDB gives: expressions, aggregates over windows, and joins with a reference table.

Needs no cluster. Each expression is made in both dialects; where they differ on purpose (docs/reference/sql.md), DuckDB's text
says what Weir's means. Whole numbers, decimals, text and times must be equal; doubles to eleven digits.

usage: sql_duckdb.py --bin DIR [--seed N] [--expressions N] [--only NAME]"""
import collections
import csv
import datetime
import decimal
import json
import math
import os
import random
import subprocess
import sys
import tempfile
from typing import NamedTuple

from cluster import arguments_of, expect, patient, run_all, with_modules

ROWS, PER_QUERY = 40, 100
BEGIN = datetime.datetime(2026, 3, 1, 10)
WORDS = ["", "a", "Ab", " padded ", "Köln", "a,b", 'say "so"', "100%", "a_b", "/products/garden/chairs", "日本語", "line\nbreak"]


class Term(NamedTuple):
    """An expression in both dialects. An exact number has at most `whole` digits before the point, and `scale` behind it."""
    weir: str
    duck: str
    whole: int = 0
    scale: int = 0


def both(form, *parts, duck=None, whole=0, scale=0):
    return Term("(" + form.format(*(p.weir for p in parts)) + ")", "(" + (duck or form).format(*(p.duck for p in parts)) + ")", whole, scale)


def same(text, whole=0, scale=0):
    return Term(text, text, whole, scale)


def decimal_of(rng, whole, scale):
    """Often with a 5 as last digit, where ways of rounding differ."""
    digits = rng.randrange(10 ** rng.randint(1, whole + scale))
    digits = digits // 10 * 10 + 5 if rng.random() < 0.4 else digits
    return decimal.Decimal(digits * rng.choice([1, 1, -1])).scaleb(-scale)


COLUMNS = {
    "i": ("INTEGER", lambda rng: rng.randint(-999, 999)),
    "j": ("INTEGER", lambda rng: rng.randint(0, 5)),
    "big": ("BIGINT", lambda rng: rng.choice([2**63 - 1, -2**63, 2**53 + 1, 0, rng.randrange(-2**62, 2**62)])),
    "money": ("DECIMAL(7,2)", lambda rng: decimal_of(rng, 5, 2)),
    "rate": ("DECIMAL(7,5)", lambda rng: decimal_of(rng, 2, 5)),
    "x": ("DOUBLE", lambda rng: rng.choice([19.99, 0.5, 2.5, -1.5, 0.0, 1.005, float(decimal_of(rng, 3, 2)), rng.uniform(-999, 999)])),
    "s": ("VARCHAR", lambda rng: rng.choice(WORDS)),
    "b": ("BOOLEAN", lambda rng: rng.random() < 0.5),
    "t": ("TIMESTAMP", lambda rng: datetime.datetime(rng.choice([1969, 2024, 2026]), 1, 1)
          + datetime.timedelta(milliseconds=rng.randrange(366 * 86400000))),
}


class Generator:
    """Expressions that have a value for every row: divisors are not 0, and exact numbers stay within 18 digits."""

    def __init__(self, rng):
        self.rng = rng

    def any(self, depth):
        return self.rng.choice([self.exact, self.exact, self.double, self.integer, self.text, self.time, self.boolean])(depth)

    def choice(self, kind, depth):
        a, b = kind(depth), kind(depth)
        size = {"whole": max(a.whole, b.whole), "scale": max(a.scale, b.scale)}
        return self.rng.choice([both("COALESCE({}, {})", a, b, **size),
                                both("CASE WHEN {} THEN {} ELSE {} END", self.boolean(depth), a, b, **size)])

    def pick(self, forms):
        while True:
            term = self.rng.choice(forms)()
            if term.whole + term.scale <= 17 and term.scale <= 9:
                return term

    def integer(self, depth):
        rng, d = self.rng, depth - 1
        if depth == 0:
            term = rng.choice([same("i", 3), same("j", 1), same(str(rng.randrange(100)), 2)])
            return term._replace(duck=term.duck + "::BIGINT")

        def arithmetic():
            a, b = self.integer(d), self.integer(d)
            return rng.choice([both("{} " + rng.choice("+-") + " {}", a, b, whole=max(a.whole, b.whole) + 1),
                               both("{} * {}", a, b, whole=a.whole + b.whole),
                               both("{} / NULLIF({}, 0)", a, b, duck="{} // NULLIF({}, 0)", whole=a.whole),
                               both("MOD({}, NULLIF({}, 0))", a, b, whole=a.whole), both("ABS({})", a, whole=a.whole)])

        def rounded():
            a = self.exact(d)
            return both("CAST({} AS BIGINT)", a, whole=a.whole + 1)
        return self.pick([arithmetic, arithmetic, rounded, lambda: self.choice(self.integer, d),
                          lambda: both("CAST(x * " + rng.choice(["1", "10", "100"]) + " AS BIGINT)", whole=6),
                          lambda: both("CHAR_LENGTH({})", self.text(d), duck="LENGTH({})", whole=3),
                          lambda: both("POSITION('a' IN {})", self.text(d), whole=3),
                          lambda: both("UNIX_TIMESTAMP({})", self.time(d), duck="EPOCH_MS({})", whole=13),
                          lambda: both("EXTRACT(" + rng.choice(["YEAR", "MONTH", "DAY", "HOUR", "MINUTE"]) + " FROM {})", self.time(d), whole=4)])

    def exact(self, depth):
        """With a width at which DuckDB's products neither overflow nor lose digits."""
        term = self.decimal(depth)
        return term._replace(duck=f"{term.duck}::DECIMAL(19,{term.scale})")

    def decimal(self, depth):
        rng, d = self.rng, depth - 1
        if depth == 0:
            scale = rng.randint(1, 3)
            return rng.choice([same("money", 5, 2), same("rate", 2, 5), same(f"({decimal_of(rng, 2, scale):f})", 2, scale)])

        def arithmetic():
            a, b = self.exact(d), rng.choice([self.exact, self.integer])(d)
            size = {"whole": max(a.whole, b.whole) + 1, "scale": max(a.scale, b.scale)}
            return rng.choice([both("{} " + rng.choice("+-") + " {}", a, b, **size),
                               both("{} * {}", a, b, whole=a.whole + b.whole, scale=a.scale + b.scale),
                               both("MOD({}, 0.3)", a, whole=a.whole, scale=max(a.scale, 1))])

        def rounded():
            a, digits = self.exact(d), rng.randint(0, 4)
            return rng.choice([both(f"CAST({{}} AS DECIMAL(18,{digits}))", a, whole=a.whole + 1, scale=digits),
                               both(f"ROUND({{}}, {digits - 1})", a, whole=a.whole + 2, scale=min(a.scale, max(digits - 1, 0))),
                               both(rng.choice(["FLOOR", "CEIL", "ROUND"]) + "({})", a, whole=a.whole + 1),
                               both(rng.choice(["ABS", "-"]) + "({})", a, whole=a.whole, scale=a.scale),
                               both(f"CAST(CAST({{}} AS VARCHAR) AS DECIMAL(18,{digits}))", a, whole=a.whole + 1, scale=digits),
                               both(f"CAST(x AS DECIMAL(10,{digits}))", whole=4, scale=digits)])
        return self.pick([arithmetic, rounded, rounded, lambda: self.choice(self.exact, d)])

    def double(self, depth):
        """What IEEE 754 defines to the last bit, so that rounding and comparing it gives the same."""
        rng, d = self.rng, depth - 1
        if depth == 0:
            return rng.choice([same("x"), same(f"{rng.randrange(1, 400) / 8}e0"), both("CAST(money AS DOUBLE)")])
        a, digits = self.double(d), rng.randint(1, 3)
        return self.pick([lambda: both("{} " + rng.choice("+-*") + " {}", a, rng.choice([self.double, self.integer])(d)),
                          lambda: both("{} / NULLIF({}, 0)", a, self.double(d)),
                          lambda: both(rng.choice(["FLOOR", "CEIL", "ROUND", "ABS", "-"]) + "({})", a),
                          lambda: both(f"ROUND({{}}, {digits})", a, duck=f"ROUND({{}} * {10**digits}) / {10**digits}"),
                          lambda: both("SQRT(ABS({}))", a),
                          lambda: both("EXTRACT(SECOND FROM {})", self.time(d), duck="EXTRACT(MILLISECOND FROM {}) / 1000"),
                          lambda: self.choice(self.double, d)])

    def inexact(self, depth):
        """Only at the top of an expression, since the last digits may differ."""
        a, b = self.exact(depth), self.exact(depth)
        return self.rng.choice([both("{} / NULLIF({}, 0)", a, b), both("LN(ABS({}) + 1)", a), both("LOG10(ABS({}) + 1)", a),
                                both("POWER({}, 2)", a), both("EXP(x / 100)"),
                                both("{} * {}", a, b, duck="CAST({} AS DOUBLE) * CAST({} AS DOUBLE)") if a.whole + b.whole <= 9 else a])

    def text(self, depth):
        rng, d = self.rng, depth - 1
        if depth == 0:
            return rng.choice([same("s"), same("s"), same("'" + rng.choice(WORDS) + "'")])
        a, start, length = self.text(d), rng.randint(1, 4), rng.randint(1, 5)
        return self.pick([lambda: both("{} || {}", a, self.text(d)), lambda: both(rng.choice(["UPPER", "LOWER", "TRIM"]) + "({})", a),
                          lambda: both(f"SUBSTRING({{}} FROM {start} FOR {length})", a),
                          lambda: both(f"CAST({{}} AS VARCHAR({length}))", a, duck=f"LEFT({{}}, {length})"),
                          lambda: both("CAST({} AS VARCHAR)", self.integer(d)), lambda: self.choice(self.text, d),
                          lambda: both("TIMESTAMP_TO_CHAR('EEE dd MMM yyyy hh:mm:ss.SSS a', {})", self.time(d),
                                       duck="STRFTIME({}, '%a %d %b %Y %I:%M:%S.%g %p')")])

    def time(self, depth):
        rng, d = self.rng, depth - 1
        if depth == 0:
            return rng.choice([same("t"), same("t"), same("TIMESTAMP '2024-02-29 23:59:59.999'")])
        a, unit = self.time(d), rng.choice(["SECOND", "MINUTE", "HOUR", "DAY"])
        step = f"INTERVAL '{rng.randint(1, 50)}' {unit}"
        floor = rng.choice([unit, "MONTH", "YEAR"])
        factor = rng.choice(["2", "1.5", "0.25", "0.125e0", "j"])
        return self.pick([lambda: both("{} " + rng.choice("+-") + " " + step, a), lambda: both(f"{{}} + {step} * {factor}", a),
                          lambda: both(f"FLOOR({{}} TO {floor})", a, duck=f"DATE_TRUNC('{floor}', {{}})::TIMESTAMP"),
                          lambda: both(f"STEP({{}} BY {step})", a, duck=f"TIME_BUCKET({step}, {{}}, TIMESTAMP '1970-01-01')"),
                          lambda: both("CAST(CAST({} AS DATE) AS TIMESTAMP)", a), lambda: self.choice(self.time, d),
                          lambda: both("CHAR_TO_TIMESTAMP('dd.MM.yyyy HH:mm:ss.SSS', TIMESTAMP_TO_CHAR('dd.MM.yyyy HH:mm:ss.SSS', {}))", a, duck="{}")])

    def boolean(self, depth):
        rng, d = self.rng, depth - 1
        if depth == 0:
            return rng.choice([same("b"), same("(i > 0)")])
        sign = rng.choice(["=", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM"])
        kind = rng.choice([self.integer, self.exact, self.double, self.text, self.time])
        return self.pick([lambda: both("{} " + sign + " {}", kind(d), kind(d)), lambda: both("{} " + sign + " {}", self.integer(d), self.exact(d)),
                          lambda: both("big " + sign + " {}", self.exact(d), duck="big::DECIMAL(38,9) " + sign + " {}"),
                          lambda: both("{} BETWEEN {} AND {}", kind(d), kind(d), kind(d)), lambda: both("{} IN ({}, {})", kind(d), kind(d), kind(d)),
                          lambda: both("{} " + rng.choice(["AND", "OR"]) + " {}", self.boolean(d), self.boolean(d)),
                          lambda: both("NOT {}", self.boolean(d)), lambda: both("{} IS NULL", kind(d)),
                          lambda: both("{} LIKE '" + rng.choice(["%a%", "_b", "K_ln", "%"]) + "'", self.text(d))])


def text_of(value):
    return value.isoformat(" ", "milliseconds") if isinstance(value, datetime.datetime) else value


def is_equal(got, want):
    if isinstance(want, float) and isinstance(got, (int, decimal.Decimal)) and not isinstance(got, bool):
        return math.isclose(got, want, rel_tol=1e-11, abs_tol=1e-13)
    return got == text_of(want) and isinstance(got, bool) == isinstance(want, bool)


class Comparison:
    def __init__(self, options, folder):
        import duckdb
        self.weir, self.folder = os.path.join(options.bin, "weir"), folder
        self.seed, self.count = int(options.seed or 1), int(options.expressions or 4000)
        rng = random.Random(self.seed)
        self.rows = [{"n": n, **{name: None if rng.random() < 0.1 else make(rng) for name, (_, make) in COLUMNS.items()}} for n in range(ROWS)]
        self.columns = "n INTEGER, " + ", ".join(f"{name} {kind}" for name, (kind, _) in COLUMNS.items())
        self.duck = duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False, "autoload_known_extensions": False})
        self.duck.execute(f"CREATE TABLE e ({self.columns})")
        self.duck.executemany("INSERT INTO e VALUES (" + ", ".join("?" * len(self.rows[0])) + ")", [list(row.values()) for row in self.rows])

    def replay(self, sql, table=None):
        """A record every 7 seconds. The rows of each stream."""
        def member(value):
            return f"{value:f}" if isinstance(value, decimal.Decimal) else json.dumps(text_of(value))
        lines = [json.dumps({"table": "R", "data": table})] if table else []
        lines += [json.dumps({"at": text_of(BEGIN + datetime.timedelta(seconds=7 * row["n"])),
                              "data": "{" + ",".join(f'"{name}":{member(value)}' for name, value in row.items()) + "}"}) for row in self.rows]
        with open(path := os.path.join(self.folder, "app.sql"), "w", encoding="utf-8") as file:
            file.write(f"CREATE INPUT e ({self.columns}) FROM STREAM 'e' FORMAT JSON;\n{sql}")
        done = subprocess.run([self.weir, "sql", "replay", "--emit-changes", path, "-"], input="\n".join(lines), capture_output=True, encoding="utf-8",
                              timeout=patient(120), check=False)
        expect(done.returncode == 0, f"seed {self.seed}: {done.stderr[:2000]}")
        streams = collections.defaultdict(list)
        for line in done.stdout.split("\n")[:-1]:
            row = json.loads(line, parse_float=decimal.Decimal)
            streams[row["stream"]].append(list(row["row"].values()))
        expect(not streams["error_stream"], f"seed {self.seed}: {[row[3] for row in streams['error_stream'][:3]]} in\n{sql[:2000]}")
        return streams["SELECT"]

    def compare(self, terms, weir_from, duck_from, table=None):
        """The number of values; `terms` are the columns of one query."""
        got = self.replay("SELECT STREAM " + ",\n".join(f"{term.weir} AS c{k}" for k, term in enumerate(terms)) + "\n" + weir_from, table)
        want = self.duck.execute("SELECT " + ", ".join(term.duck for term in terms) + " " + duck_from).fetchall()
        expect(len(got) == len(want), f"seed {self.seed}: {len(got)} rows, not {len(want)}, {weir_from}")
        for number, (got_row, want_row) in enumerate(zip(got, want)):
            for term, a, b in zip(terms, got_row, want_row):
                expect(is_equal(a, b), f"seed {self.seed}: {term.weir} {weir_from} is {a!r} in row {number}, and DuckDB's {term.duck} is {b!r}")
        return len(terms) * len(want)

    def expressions(self):
        generator, values = Generator(random.Random(self.seed)), 0
        for _ in range(0, self.count, PER_QUERY):
            terms = [generator.inexact(1) if k % 10 == 0 else generator.any(k % 3 + 1) for k in range(PER_QUERY)]
            values += self.compare(terms, "FROM e", "FROM e ORDER BY n")
        return f"{values} values"

    def aggregates(self, generator, over):
        terms = []
        for _ in range(6):
            number, anything = generator.rng.choice([generator.integer, generator.exact])(1), generator.any(1)
            small = same(generator.rng.choice(["i", "money", "x"]))
            terms += [both(f"{name}({{}}) {over}", argument, duck=f"{duck or name}({{}}) {over}") for name, duck, argument in (
                ("COUNT", None, anything), ("MIN", None, anything), ("MAX", None, anything), ("SUM", None, number), ("AVG", None, number),
                ("VAR_POP", None, small), ("STDDEV_SAMP", None, small),
                ("EVERY", "BOOL_AND", generator.boolean(1)), ("ANY", "BOOL_OR", generator.boolean(1)))]
        return terms

    def windows(self):
        generator, values = Generator(random.Random(self.seed)), 0
        for _ in range(0, self.count, 4 * PER_QUERY):
            seconds, rows = generator.rng.choice([20, 60, 120]), generator.rng.randint(0, 6)
            terms = [same("b"), same("COUNT(DISTINCT s)"), *self.aggregates(generator, "")]
            values += self.compare(terms, f"FROM e GROUP BY b, STEP(e.ROWTIME BY INTERVAL '{seconds}' SECOND)",
                                   f"FROM e GROUP BY b, n * 7 // {seconds} ORDER BY MIN(n)")
            for weir, duck in ((f"ROWS {rows}", f"n ROWS {rows}"), (f"RANGE INTERVAL '{seconds}' SECOND", f"n * 7 RANGE {seconds}")):
                values += self.compare(self.aggregates(generator, "OVER w"), f"FROM e WINDOW w AS (PARTITION BY b {weir} PRECEDING)",
                                       f"FROM e WINDOW w AS (PARTITION BY b ORDER BY {duck} PRECEDING) ORDER BY n")
        return f"{values} values"

    def tables(self):
        """The stream is joined with its own rows, as Python's csv module writes them. CSV has no NULL for text."""
        rng, values = random.Random(self.seed), 0
        self.duck.execute("CREATE OR REPLACE TABLE r AS SELECT * REPLACE (COALESCE(s, '') AS s) FROM e")
        for on in ("e.j = r.j", "e.s = r.s AND e.b = r.b", "e.big = r.big", "e.j = r.j + 1 AND e.money < r.money", "e.x = r.x", "e.j = FLOOR(r.rate)"):
            names, delimiter = rng.sample(list(self.rows[0]), len(self.rows[0])), rng.choice(",;\t|")
            with open(os.path.join(self.folder, "table.csv"), "w+", encoding="utf-8", newline="") as file:
                writer = csv.writer(file, delimiter=delimiter, lineterminator=rng.choice(["\n", "\r\n"]),
                                    quoting=rng.choice([csv.QUOTE_MINIMAL, csv.QUOTE_ALL]))
                writer.writerows([names] + [[text_of(row[name]) for name in names] for row in self.rows])
                file.seek(0)
                table = file.read()
            create = f"; CREATE REFERENCE TABLE r ({self.columns}) FROM FILE 'table.csv' FORMAT CSV COLUMN DELIMITER '{delimiter}' HEADER"
            for join in (f"FROM e JOIN r ON {on}", f"FROM e LEFT JOIN r ON {on}"):
                values += self.compare([same("e.n"), *(same("r." + name) for name in names)], join + create, join + " ORDER BY e.n, r.n", table)
        return f"{values} values"


def main():
    options = arguments_of(__doc__, "--seed", "--expressions", "--only")
    with_modules(["duckdb"], ["duckdb"])
    with tempfile.TemporaryDirectory(prefix="weir-duckdb-") as folder:
        t = Comparison(options, folder)
        return run_all([("expressions", t.expressions), ("aggregates over windows", t.windows), ("reference tables", t.tables)], options.only)


if __name__ == "__main__":
    sys.exit(main())
