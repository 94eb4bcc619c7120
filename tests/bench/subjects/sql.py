"""SQL over history and SQL applications. A query's cost is the command's, and DuckDB reads the same lines from a file on one thread."""
import functools
import time

from cluster import expect, wait_for
from console_client import Live

from harness.clients import unique

from . import data
from .world import ALL, Row, World, moment

world = functools.partial(World, analysts=1, deliveries=1, console=True)

QUERIES = {
    "a filter": "SELECT id, fee FROM scans WHERE address.country = 'PL' AND grams > 29000",
    "a filter with LIKE": "SELECT id FROM scans WHERE LOWER(remark) LIKE '%no lift, ring%'",
    "GROUP BY few keys": "SELECT depot, step, COUNT(*) AS n, AVG(fee) AS fee FROM scans GROUP BY depot, step",
    "GROUP BY many keys": "SELECT customer, COUNT(*) AS n, SUM(grams) AS grams, MAX(label) AS label FROM scans GROUP BY customer",
    "COUNT(DISTINCT)": "SELECT depot, COUNT(DISTINCT customer) AS n FROM scans GROUP BY depot",
    "ORDER BY": "SELECT id, customer, label FROM scans ORDER BY customer, label",
    "ORDER BY with LIMIT": "SELECT id, remark FROM scans ORDER BY grams DESC, id LIMIT 10",
    "an outer join": "SELECT a.id, b.label FROM scans a LEFT JOIN scans b ON a.grams = b.id",
    "a join with totals": "SELECT a.id, t.n FROM scans a JOIN (SELECT customer, COUNT(*) AS n FROM scans GROUP BY customer) t ON a.customer = t.customer",
    "IN with a subquery": "SELECT id FROM scans WHERE customer IN (SELECT customer FROM scans WHERE step = 'returned')",
    "a scalar subquery": "SELECT id FROM scans WHERE grams > (SELECT AVG(grams) FROM scans)",
    "EXCEPT": "SELECT customer FROM scans EXCEPT SELECT customer FROM scans WHERE step = 'delivered'",
    "RANK": "SELECT id, RANK() OVER (PARTITION BY depot ORDER BY grams DESC) AS place FROM scans",
    "LAG and a running sum": "SELECT id, LAG(step) OVER (PARTITION BY customer ORDER BY id) AS earlier, "
                             "SUM(grams) OVER (PARTITION BY customer ORDER BY id) AS so_far FROM scans",
    "a share of a partition": "SELECT id, fee / SUM(fee) OVER (PARTITION BY depot) AS part FROM scans",
    "all columns": "SELECT * FROM scans",
}


def query(w, text, *options, lines=None):
    return w.command("sql", "--quiet", *options or ["--until-now"], "-c", text, lines=lines)


def by_duckdb(w, path, text, form="json"):
    """Its cost for writing the result to a file, and the number of rows."""
    import duckdb

    def once():
        with duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False, "autoload_known_extensions": False}) as db:
            began = time.process_time()
            [(rows,)] = db.execute(f"COPY ({text.replace(' scans', f" read_json('{path}')")}) TO '{w.dir}/peer' (FORMAT {form})").fetchall()
            return time.process_time() - began, rows
    return min(once() for _ in range(w.rounds))


def final_rows(w, records):
    for name, text in QUERIES.items():
        peer, rows = by_duckdb(w, w.scans_file(records), text)
        yield Row(f"SQL: {name}", "command", query(w, text.replace(" scans", f" {w.scans(records)}"), lines=rows), "DuckDB", peer)
    text = "SELECT id, seen, depot, fee, label FROM scans"
    cost = query(w, text.replace("scans", w.scans(records)), "--until-now", "--csv", lines=records + 1)
    yield Row("SQL: `--csv`", "command", cost, "DuckDB", by_duckdb(w, w.scans_file(records), text, "csv")[0])


def in_the_console(w, records):
    def ask():
        rows, _ = live.finish("queries", sql=text, until_now=True, from_="trim-horizon")
        expect(len(rows) == 10, f"the console shows {len(rows)} rows")

    text = QUERIES["ORDER BY with LIMIT"]
    peer, _ = by_duckdb(w, w.scans_file(records), text)
    text = text.replace("scans", w.scans(records))
    with Live(w.browser) as live:
        yield Row("SQL: ORDER BY with LIMIT", "console", w.least(ask, ("console",)), "DuckDB", peer)


def periods(w, records):
    part = w.file(data.scan_lines(records)[:records // 20])
    stream, start = w.stream(w.scans_file(records)), moment()
    w.run("put", stream, stdin=part)
    text = f"SELECT id FROM {stream}"
    yield Row("SQL: a twentieth of the history by WHERE", "command", query(w, f"{text} WHERE ROWTIME >= TIMESTAMP '{start}'", lines=records // 20),
              "`--from`", query(w, text, "--until-now", "--from", start + "Z", lines=records // 20))


def start_at_a_time(w, records):
    """In the middle of a window, so that the earlier half is read too."""
    def cost(*options):
        return query(w, f"CREATE TABLE t (grams BIGINT) WITH ('stream' = '{stream}');"
                        "SELECT SUM(grams) AS grams FROM t GROUP BY TUMBLE(ROWTIME, INTERVAL '1' DAY) EMIT CHANGES", "--until-now", *options)

    half = w.file(data.scan_lines(records)[:records // 2])
    stream, start = w.stream(half), moment()
    w.run("put", stream, stdin=half)
    yield Row("SQL that starts at a time", "command", cost("--from", start + "Z"), "from the beginning", cost())


def optional_fields(w, records):
    paths = [w.file(data.lines(data.readings(records // 5, sensors, 40)) * 5) for sensors in (160, 40)]
    costs = [query(w, f"SELECT id FROM {w.stream(path)} WHERE id = 7", lines=5) for path in paths]
    yield Row("SQL: 40 of 160 optional fields", "command", costs[0], "40 fixed fields", costs[1])
    yield Row("SQL: 40 of 160 optional fields", "command", costs[0], "DuckDB", by_duckdb(w, paths[0], "SELECT id FROM scans WHERE id = 7")[0])


def schemas_in_sql(w, records):
    for name, form, make in ("Avro", "avro-confluent", data.avro_records), ("Protobuf", "protobuf", data.protobuf_records):
        streams = [w.binary_stream(make(w.registry, records, versions)) for versions in (data.VERSIONS, 1)]
        many, one = (query(w, f"CREATE TABLE t (weight BIGINT, option_3 INT) WITH ('stream' = '{stream}', 'format' = '{form}', 'registry' = 'schemas');"
                              f"SELECT SUM(weight) AS n, SUM(option_3) AS m FROM t HAVING COUNT(weight) = {records}", lines=1) for stream in streams)
        yield Row(f"SQL: {data.VERSIONS} versions in {name}", "command", many, "one version", one)


def applications(w, records):
    def text(select, key=""):
        return (f"CREATE TABLE t (id BIGINT, customer STRING, step STRING, grams BIGINT{key}) WITH ('stream' = '{w.scans(records)}');"
                f"CREATE TABLE o (customer STRING, grams BIGINT{key}) WITH ('stream' = '{w.stream()}'); INSERT INTO o {select};")

    select = "SELECT customer, grams FROM t WHERE step = 'accepted'"
    floor = w.analyse(text(select), read=records, pending=0)
    yield Row("an application whose keyed output deletes rows", "command",
              w.analyse(text(select, ", PRIMARY KEY (customer) NOT ENFORCED"), read=records, pending=0), "without keys", floor)
    repair = w.file(text(select).encode())
    yield Row("a repair that writes a period again", "command", w.command("sql", repair.rename(f"{repair}.sql"), "--from", "1h", "--until", "now", "--quiet"),
              "the application", floor)


def idle_application(w, records):
    """Two seconds, with a shard for each 500 records."""
    stream, name = unique("quiet"), unique("application")
    w.cluster.create(stream, max(records // 500, 1))
    text = f"CREATE TABLE t (id BIGINT) WITH ('stream' = '{stream}'); CREATE STREAM o WITH ('stream' = '{w.stream()}') AS SELECT id FROM t;"
    floor = min(w.idle(ALL, 2) for _ in range(2))
    w.cluster.run("weir", "sql", "create", name, "-", stdin=text)
    wait_for("the application runs", 60, lambda: "RUNNING" in w.cluster.run("weir", "sql", "describe", name).stdout)
    yield Row("an idle SQL filter", "command", 2 * min(w.idle(ALL, 2) for _ in range(4)), "the idle cluster", 2 * floor)
    w.cluster.run("weir", "sql", "delete", name, "--yes")


FUNCTIONS = final_rows, in_the_console, periods, start_at_a_time, optional_fields, schemas_in_sql, applications, idle_application
