"""Rejected records: a flow rejects a fifth of the usual number, which are all that it gets. The cost is that of all processes."""
import functools

from cluster import expect

from harness.clients import unique

from . import data
from .world import ALL, Row, World

world = functools.partial(World, deliveries=1, analysts=1, console=True)


def of_deliveries(w, records):
    count, name, target = records // 5, unique("delivery"), w.target()
    stream, right, wrong = w.scans(count), ("--columns", "id bigint, depot string"), ("--columns", "id bigint, depot bigint")
    floor = w.deliver(stream, target, "--interval", "1s", *right, kinds=ALL, delivered=count)
    storing = w.cost(lambda: w.stream(w.scans_file(count)), ALL)
    yield Row("a delivery rejects records", "command", w.deliver(stream, target, "--interval", "1s", *wrong, kinds=ALL, name=name, rejected=count),
              "delivering and putting them", floor + storing)
    where, found = "address.country = PL and id < 100", sum(row.get("address", {}).get("country") == "PL" for row in data.scans(count)[:100])
    search = w.command("get", stream, "--where", where, lines=found, kinds=ALL)
    yield Row("a search of rejected records", "command", w.command("rejected", "list", "--delivery", name, "--where", where, "--json", lines=found, kinds=ALL),
              "`weir get --where`", search)
    yield Row("a search of rejected records", "console",
              w.least(lambda: expect(len(w.browser("GET /rejected", delivery=name, where=where, count=100)["items"]) == found, "other records"), ALL),
              "`weir get --where`", search)
    yield Row("a list of all rejected records", "command", w.command("rejected", "list", "--delivery", name, "--json", lines=count, kinds=ALL),
              "`weir get --json`", w.command("get", stream, "--json", lines=count, kinds=ALL))
    yield Row("dismissing every other rejected record", "command",
              w.cost(lambda: w.run("rejected", "dismiss", "--delivery", name, "--where", "grams > 15000"), ALL), "`weir get --where`", search)
    w.run("delivery", "update", name, *right)
    yield Row("a retry of the other half", "command", w.cost(lambda: w.run("rejected", "retry", "--delivery", name), ALL), "delivering all", floor)
    w.run("delivery", "delete", name, "--yes")


def of_sql(w, records):
    def text(kind):
        return (f"CREATE TABLE t (id BIGINT, depot {kind}) WITH ('stream' = '{w.scans(count)}');"
                f"CREATE STREAM o WITH ('stream' = '{output}') AS SELECT id FROM t WHERE depot IS NOT NULL;")

    count, name, output = records // 5, unique("application"), w.stream()
    floor = w.analyse(text("STRING"), kinds=ALL, delivered=count)
    storing = w.cost(lambda: w.stream(w.scans_file(count)), ALL)
    yield Row("SQL rejects records", "command", w.analyse(text("BIGINT"), kinds=ALL, name=name, rejected=count), "passing and putting them", floor + storing)
    w.cluster.run("weir", "sql", "update", name, "-", "--accept-loss", stdin=text("STRING"))
    yield Row("a retry of SQL's rejected records", "command", w.cost(lambda: w.run("rejected", "retry", "--sql", name), ALL), "passing them", floor)
    w.run("sql", "delete", name, "--yes")


FUNCTIONS = of_deliveries, of_sql
