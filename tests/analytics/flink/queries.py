"""Makes queries of the forms in queries.txt, and the rows that they read."""
import datetime
import functools
import json
import random
import re

from .expressions import Case, grow
from .values import COLUMNS, OPTIONS, ROWS, SEED, VALUES

NAMES = ["i", "j", "k", "m", "ok", "p", "num", "url", "ts", "t2", "arr", "words", "mp", "r"]
# The watermark is 5 s behind. For each table: by how many seconds a row may be delayed, and the unit of its times in milliseconds.
TABLES = {"calm": ([0, 0, 2, 4], 1), "wild": ([0, 0, 0, 2, 4, 8, 15, 40], 1), "tied": ([0, 2], 2000), "changing": ([0, 0, 2, 4], 1),
          "lenient": ([0], 1)}
AGGREGATES = ["SUM(@I)", "SUM(@M)", "MIN(@S)", "MAX(@T)", "MAX(@M)", "COUNT(@S)", "AVG(@I * 1e0)",
              "MIN(@I) FILTER (WHERE @B)", "COUNT(*) FILTER (WHERE @B)"]


def filled(form: Case) -> Case:
    choose = random.Random(f"{SEED} {form.flink}")
    step = choose.choice([4, 7, 10])
    size = step * choose.randint(2, 4)

    def fill(text: str) -> str:
        chosen = ["COUNT(*)", "COUNT(DISTINCT @S)", *choose.sample(AGGREGATES, 4)]
        if not re.search("HOP|CUMULATE|SESSION", text):  # Flink cannot merge all such sums
            chosen.append("SUM(DISTINCT @I)")
        for word, meaning in (("@AGGREGATES", ", ".join(f"{one} AS a{i}" for i, one in enumerate(chosen))),
                              ("@WHERE", "WHERE n % 2 = 0 OR @B"), ("@LENGTHS", "@SIZE" if "TUMBLE" in text else "@STEP, @SIZE"),
                              ("@STEP", f"INTERVAL '{step}' SECOND"), ("@SIZE", f"INTERVAL '{size}' SECOND")):
            text = text.replace(word, meaning)
        text = re.sub(r"@(.)\b", lambda found: grow(choose, found[1], choose.randint(0, 1)), text)
        return text.replace("@KEY", text.removeprefix("SELECT ").partition(" AS key1")[0])

    flink = fill(form.flink)
    return Case(flink if form.weir == form.flink else fill(form.weir), flink, form.differences)


def tables_of(query: str) -> list[str]:
    return [name for name in TABLES if re.search(rf"\b{name}\b", query)]


def declaration(table: str) -> str:
    columns = ", ".join(f"{name} {COLUMNS[name][0]}" for name in NAMES)
    key = ", PRIMARY KEY (j) NOT ENFORCED" if table == "changing" else ""
    options = OPTIONS
    if table == "lenient":
        columns, options = "m INT", OPTIONS.replace(")", ", 'json.ignore-parse-errors' = 'true')")
    return f"CREATE TABLE {table} (n INT, {columns}, t TIMESTAMP(3), WATERMARK FOR t AS t - INTERVAL '5' SECOND{key}) {options}"


@functools.cache
def record(table: str, n: int) -> dict:
    """About one a second."""
    choose = random.Random(f"{SEED} {table} {n}")
    delays, unit = TABLES[table]
    ms = ((n - choose.choice(delays)) * 1000 + n) // unit * unit
    time = datetime.datetime(2026, 3, 1, 10) + datetime.timedelta(milliseconds=ms)
    row = {"n": n, "t": time.isoformat(" ", "milliseconds"), **{name: choose.choice(VALUES[name]) for name in NAMES}}
    return row | {"j": row["j"] or 0} if table == "changing" else row


def records(query: str) -> list[tuple[str, dict]]:
    return [(table, record(table, n)) for n in range(ROWS) for table in tables_of(query)]


def applied(changes: list[list]) -> list[dict]:
    """What remains of Flink's insertions and retractions."""
    rows = []
    for kind, row in changes:
        (rows.append if kind[0] == "+" else rows.remove)(row)
    return rows


def current(rows: list[dict]) -> list[dict]:
    """The last row of each key."""
    keys = [name for row in rows[:1] for name in row if name.startswith("key")]
    return list({json.dumps([row[key] for key in keys]): row for row in rows}.values()) if keys else rows
