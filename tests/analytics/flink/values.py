"""The table that expressions read: for each column its type, and the values that its rows draw from."""
import os
import random
import re

SEED = int(os.environ.get("WEIR_TEST_SEED", "1"))
ROWS = 150
OPTIONS = "WITH ('connector' = 'kinesis', 'format' = 'json')"
TIMES = ["2026-03-01 10:00:05.678", "2026-03-01 00:00:00.000", "2024-02-29 23:59:59.999", "2026-01-31 12:30:00.500", "2027-01-01 00:00:01.000",
         "2026-02-28 08:00:00.050", "2026-03-29 02:30:00.000", "2026-10-25 02:30:00.000", "1999-12-31 13:00:00.000", "2026-04-30 18:00:00.000"]
COLUMNS = {
    "i": ("INT", [0, 1, -1, 2, 7, -7, 15, -25, 200, 1234, 70000]),
    "j": ("INT", [-20, -2, -1, 0, 1, 2, 3, 9]),
    "k": ("INT", [-1, 0, 1, 2, 30]),
    "b": ("BIGINT", [0, -5, 2**31, 1772359205, 1772359205678, 2**63 - 1]),
    "d": ("DOUBLE", [0.0, 1.0, -1.0, 0.5, 2.5, -3.5, 19.99, -19.99, 1.005, 0.29, 9.45, 0.00012, 100.0, 12345678.9, 1e15]),
    "f": ("FLOAT", [0.5, 0.1, 1234567.891]),
    "m": ("DECIMAL(10,2)", [0, 1, 0.5, 2.5, -2.5, 19.99, -19.95, 0.07, 1234.56, 8.325]),
    "ok": ("BOOLEAN", [True, False]),
    "s": ("STRING", ["", "a", "abc", "abab", "a,b,,c", ",a,", "  a b ", "\ta\nb\n", "hello wORLD-x_y 4u", "Straße école", "a😀b", "50%", "a.c",
                     "a=1,b=2=3,c,a=4", "2026-03-14 card 1234", 'a\\b"']),
    "p": ("STRING", ["", "a", "b", "ab", ",", " ", "é"]),
    "six": ("VARCHAR(6)", ["ab", "ABCDEFGH"]),
    "three": ("CHAR(3)", ["ab", "abc", "abcd"]),
    "whole": ("VARCHAR", ["a"] * 30 + ["x" * 70000]),
    "raw_bytes": ("BYTES", ["YWJj", "abcd", ""]),
    "num": ("STRING", ["0", "1", "-12", "+7", " 42 ", "19.99", "-2.5", ".5", "1e3", "007", "", "x", "true", "No", "on", "99999999999"]),
    "stamp": ("STRING", ["2026-03-01 10:00:05", "2026-03-01 10:00:05.5", "2026-03-01 10:00:05.678", "2026-03-01", "2026-03-01T10:00:05Z",
                         "2026-3-1 1:2:3", "2026-02-30 10:00:00", "soon"]),
    "url": ("STRING", ["https://example.com/a/b.html?q=1&r=2#top", "http://ann:pw@Example.com:8080", "http://example.com?aq=1&q=a%20b&q=3",
                       "HTTP://example.com/?q#", "ftp://[2001:db8::1]:21/x?", "file:///tmp/x", "/a?q=1", "example.com/x", "s3://bucket/key",
                       "http://example.com:x/", " https://example.com/a b#c?q= ", "mailto:ann@example.com", "http://example.com/a/../b?q=", ""]),
    "doc": ("STRING", ['{"a": 1}', '{"a": "x"}', '{"a": 1.50}', '{"a": true}', '{"a": null}', '{"a": {"b": "y"}}', '{"a": [1, 2]}', "{}", "[1]",
                       "7", '{"a": 1', "x", ""]),
    "ts": ("TIMESTAMP(3)", TIMES),
    "t2": ("TIMESTAMP(3)", TIMES),
    "ts0": ("TIMESTAMP(0)", TIMES),
    "ts6": ("TIMESTAMP", TIMES),
    "dt": ("DATE", [time[:10] for time in TIMES] + ["1969-07-20"]),
    "tm": ("TIME", [time[11:19] for time in TIMES]),
    "arr": ("ARRAY<INT>", [[], [1], [1, 2], [2, 1], [10, 9, None, 9], [3, 1, 2, 1]]),
    "words": ("ARRAY<STRING>", [[], ["a"], ["b", None, "a", "b"], ["", "é"]]),
    "mp": ("MAP<STRING, INT>", [{}, {"a": 1}, {"b": 2, "a": None}]),
    "r": ("ROW<name STRING, age INT>", [{"name": "ann", "age": 3}, {"age": 3, "name": "ann"}, {"name": "bob", "card": 1}, {}]),
}


def column(name: str) -> list:
    """Each value about equally often. A column has its own seed, so a new one does not change the others."""
    choices = [None, *COLUMNS[name][1]]
    return random.Random(f"{SEED} {name}").sample((choices * ROWS)[:ROWS], ROWS)


VALUES = {name: column(name) for name in COLUMNS}


def columns_of(expression: str) -> list[str]:
    words = re.findall(r"\w+", re.sub(r"'[^']*'", "", expression))
    return [name for name in COLUMNS if name in words]


def table(names: list[str]) -> str:
    return f"CREATE TABLE e (n INT{''.join(f', {name} {COLUMNS[name][0]}' for name in names)}) {OPTIONS}"


def records(expression: str) -> list[dict]:
    """The different combinations of the columns that the expression reads."""
    names = columns_of(expression)
    rows = ({name: VALUES[name][n] for name in names} for n in range(ROWS))
    return list({repr(row): row for row in rows}.values())
