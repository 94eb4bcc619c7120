"""Files through `weir put --rows`, and the record formats that SQL and deliveries share."""
import base64
import gzip
import itertools
import json
import os
import pathlib
import pty
import subprocess

import pytest

from delivery_trouble import Rig
from harness import wait_for
from harness.base import CommandFailed

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1)
PYTHON = pathlib.Path(__file__).parents[2] / "build/venv/bin/python"
READ_PARQUET = "import json, sys, pyarrow.parquet as p; print(json.dumps(p.read_table(sys.argv[1:]).to_pylist(), default=str))"
NUMBERS = itertools.count()
SALES = "Sales in March\n\nOrder ID;Größe;total;at\n1;S;3;13.03.2026 10:00\n2;L;1.234,50;14.03.2026 11:30\n".encode()


@pytest.fixture(scope="module")
def rig(cluster):
    return Rig(cluster)


class Stream:
    def __init__(self, rig):
        self.rig, self.cluster, self.name = rig, rig.cluster, f"s{next(NUMBERS)}"
        self.cluster.create(self.name, shards=1)

    def put(self, data, *options):
        done = subprocess.run(["weir", "put", self.name, *options], input=data, capture_output=True, env=self.cluster.env, check=False)
        return done.returncode, done.stderr.decode()

    def put_records(self, *records):
        client = self.rig.client("kinesis")
        for record in records:
            client.put_record(StreamName=self.name, PartitionKey="k", Data=record)

    def get(self, *options):
        return self.cluster.run("weir", "get", self.name, *options).stdout.splitlines()

    def sql(self, text):
        """The values of each row, and everything that was printed."""
        done = self.cluster.run("weir", "sql", "--until-now", "--json", "-c", text.replace("$s", self.name), check=False)
        rows = [json.loads(line).get("row") for line in done.stdout.splitlines()]
        return [tuple(row.values()) for row in rows if row and "ERROR_NAME" not in row], done.stdout + done.stderr

    def deliver(self, *options, folder=""):
        return self.rig.ctl("create", self.name, "--stream", self.name, "--target", "lake", "--interval", "200ms", "--prefix", f"{self.name}/{folder}",
                            "--error-prefix", f"{self.name}-errors/", *options)

    def delivers(self, objects, errors=()):
        self.rig.wait(self.name, lambda: ([json.loads(line) for line in self.rig.lines(self.name)], self.rig.errors(self.name)), (objects, list(errors)))

    def parquet(self, count):
        def rows():
            files = list((self.rig.lake / self.name).rglob("*.parquet"))
            found = json.loads(subprocess.check_output([PYTHON, "-c", READ_PARQUET, *files])) if files else []
            return len(found) >= count and sorted((tuple(row.values()) for row in found), key=str)
        return wait_for("the rows are delivered", 40, rows)


@pytest.fixture
def stream(rig):
    return Stream(rig)


def event(op, before=None, after=None):
    return {"before": before, "after": after, "source": {"table": "t"}, "op": op}


def test_a_spreadsheet_gives_named_and_typed_columns(stream):
    assert stream.put(gzip.compress(SALES), "--rows", "--key-field", "Order ID")[0] == 0
    assert stream.get("--format", "%k\\n")[0] == "1"
    assert stream.sql('SELECT "Order ID" + 1, "Größe", total * 2, EXTRACT(DAY FROM "at") FROM $s')[0] == [(2, "S", 6, 13), (3, "L", 2469, 14)]
    assert '"Order ID" NUMBER' in stream.cluster.run("weir", "sql", "discover", stream.name).stdout
    assert "`Order ID` bigint, `Größe` string, total double, at timestamp" in stream.deliver("--columns", "auto").stderr
    *values, at = stream.parquet(2)[1]
    assert values == [2, "L", 1234.5] and at.startswith("2026-03-14 11:30:00")


def test_automatic_columns_read_no_more_than_64_mib(stream):
    stream.put_records(*[gzip.compress(json.dumps({"pad": "x" * 2**20}).encode())] * 64, b'{"beyond": 1}')
    said = stream.deliver("--columns", "auto", "--input-format", "json").stderr
    stream.rig.ctl("delete", stream.name)
    assert "pad string" in said and "beyond" not in said


def test_a_large_document_names_its_rows(stream):
    document = json.dumps({"meta": {}, "result": {"records": [{"n": n, "pad": "x" * 10000} for n in range(1300)]}}).encode()
    code, said = stream.put(document, "--rows")
    assert code == 1 and "--row-path 'result.records'" in said
    assert stream.put(document, "--rows", "--row-path", "result.records")[0] == 0
    assert stream.sql("SELECT n + 1 FROM $s WHERE n = 1299")[0] == [(1300,)]


def test_a_bad_row_fails_alone(stream):
    code, said = stream.put(b"k,n\na,1\nb,2,3\nc,4\n", "--rows")
    assert code == 1 and "line 3: the row has 3 fields" in said
    assert stream.get() == ['{"k":"a","n":1}', '{"k":"c","n":4}']


def test_the_last_row_of_a_large_file_counts_for_the_types(stream, tmp_path):
    (tmp_path / "file").write_bytes(gzip.compress(b"Title\nn,code,text\n" + (b'1,12,"' + b"x" * 2000 + b'\n"\n') * 3000 + b"1.5,007,y\nbad\n"))
    with (tmp_path / "file").open() as file:
        done = subprocess.run(["weir", "put", stream.name, "--rows", "--json"], stdin=file, capture_output=True, env=stream.cluster.env, check=False)
    assert json.loads(done.stdout)["acknowledged"] == 3001 and b"line 6004: the row has 1 field" in done.stderr
    assert stream.get("-n", "1")[0].startswith('{"n":1.0,"code":"12",')


def test_an_open_pipe_is_put_with_progress(stream):
    terminal, its_end = pty.openpty()
    with subprocess.Popen(["weir", "put", stream.name, "--rows"], stdin=subprocess.PIPE, stderr=its_end, env=stream.cluster.env, bufsize=0) as put:
        put.stdin.write(b"k,n\na,1\nb,")
        wait_for("the progress shows the row", 30, lambda: b"1 acknowledged" in os.read(terminal, 65536))
        put.stdin.write(b"x\n")
    os.close(terminal)
    os.close(its_end)
    assert put.returncode == 0 and stream.get() == ['{"k":"a","n":1}', '{"k":"b","n":"x"}']


def test_without_the_option_lines_stay_lines(stream):
    code, said = stream.put(b"city,n\nLyon,1\n")
    assert code == 0 and "--rows" in said and stream.get() == ["city,n", "Lyon,1"]
    assert '"n" NUMBER' in stream.cluster.run("weir", "sql", "discover", stream.name).stdout
    assert stream.sql("SELECT COL_1 FROM $s")[0] == [("city",), ("Lyon",)]
    for columns, options in (("n STRING", ", 'csv.header' = 'true'"), ("n INT", "")):
        assert "weir put --rows" in stream.sql(f"CREATE TABLE $s (city STRING, {columns}) WITH ('format' = 'csv'{options}); SELECT * FROM $s")[1]


@pytest.mark.parametrize("record, options, input_format", [
    (b'[{"code": "1.50", "n": 1}, {"code": "2", "n": 2}]', "'json'", "json"),
    (b"1.50,1\n2,2\n", "'csv'", "csv"),
    (b"N;Code\n1;1.50\n2;2\n", "'csv', 'csv.header' = 'true', 'csv.field-delimiter' = ';'", "csv-with-header")])
def test_sql_and_deliveries_read_the_same_records(stream, record, options, input_format):
    stream.put_records(record, gzip.compress(record))
    rows = [("1.50", 1), ("2", 2)] * 2
    query = "CREATE TABLE $s (code STRING, n INT) WITH ('format' = %s); SELECT * FROM $s"
    assert "add 'compression' = 'gzip'" in stream.sql(query % options)[1]
    assert stream.sql(query % f"{options}, 'compression' = 'gzip'")[0] == rows
    declaration = stream.cluster.run("weir", "sql", "discover", stream.name).stdout
    assert len(stream.sql(f'{declaration} SELECT * FROM "$s"')[0]) == len(stream.sql("SELECT * FROM $s")[0]) == 4
    stream.deliver("--input-format", input_format, "--columns", "code string, n int")
    assert stream.parquet(4) == sorted(rows)


def test_adding_gzip_keeps_an_applications_state(stream, rig, tmp_path):
    totals, file = Stream(rig), tmp_path / "app.sql"
    for verb, compression, record, total in (("create", "none", b'{"n":1}', 1), ("update", "gzip", gzip.compress(b'{"n":2}'), 3)):
        file.write_text(f"""CREATE TABLE {stream.name} (n INT) WITH ('compression' = '{compression}', 'scan.stream.initpos' = 'TRIM_HORIZON');
            CREATE TABLE {totals.name} (total BIGINT); INSERT INTO {totals.name} SELECT SUM(n) FROM {stream.name}""")
        command = ("weirctl", "sql", verb, stream.name, str(file))
        if verb == "update":
            forecast = stream.cluster.run(*command, "--dry-run").stdout
            assert "kept" in forecast and "rebuilt" not in forecast
        stream.cluster.run(*command)
        stream.put_records(record)
        wait_for("the total is written", 40, lambda total=total: {"total": total} in map(json.loads, totals.get()))


def test_raw_records(stream):
    stream.put_records(b"GET /a, 200", gzip.compress(b"{"), b"\xff", gzip.compress(b"x" * 100)[:-9])
    rows, said = stream.sql("CREATE TABLE $s (line STRING) WITH ('format' = 'raw', 'compression' = 'gzip'); SELECT * FROM $s")
    assert rows == [("GET /a, 200",), ("{",)] and "not UTF-8" in said and "cut off" in said
    assert "exactly one column" in stream.sql("CREATE TABLE $s (n INT) WITH ('format' = 'raw'); SELECT * FROM $s")[1]


def test_debezium_events_become_changes(stream):
    fields = [{"field": "id"}, {"field": "price", "name": "org.apache.kafka.connect.data.Decimal", "parameters": {"scale": "2"}},
              {"field": "day", "name": "io.debezium.time.Date"}, {"field": "at", "name": "io.debezium.time.MicroTimestamp"}]
    typed = {"id": 2, "price": base64.b64encode((-1999).to_bytes(2, signed=True)).decode(), "day": -1, "at": 1500}
    bad = [json.dumps(one) for one in (event("t"), event("u", after={"id": 3, "price": "__debezium_unavailable_value"}))]
    stream.put_records(*map(json.dumps, [event("c", after={"id": 1, "price": 5}), event("d", before={"id": 1}), None, {"ts_ms": 1},
                                         {"schema": {"fields": [{"field": "after", "fields": fields}]}, "payload": event("r", after=typed)}]), *bad)
    query = "CREATE TABLE $s (id INT %s, price DECIMAL(6,2)) WITH ('format' = 'debezium-json'); SELECT SUM(price) FROM $s"
    rows, said = stream.sql(query % "PRIMARY KEY NOT ENFORCED")
    assert rows[-1] == (-19.99,) and "truncated" in said and "REPLICA IDENTITY" in said
    assert "needs a key" in stream.sql(query % "")[1]
    stream.deliver("--input-format", "debezium-json")
    stream.delivers([{"id": 1, "__deleted": True}, {"id": 1, "price": 5},
                     {"id": 2, "price": -19.99, "day": "1969-12-31", "at": "1970-01-01T00:00:00.0015"}], bad)


def test_a_column_that_begins_empty_has_numbers(stream):
    assert stream.put(b"k,n,unused\n" + (b"x" * 200 + b",,\n") * 2000 + b"a,100,\nb,9,\n", "--rows")[0] == 0
    assert stream.sql("SELECT MAX(n) FROM $s")[0][-1] == (100,)
    assert '"n" NUMBER' in stream.cluster.run("weir", "sql", "discover", stream.name).stdout


def test_a_star_names_fields_that_the_sample_lacked(stream):
    early, late = b'{"a":1,"o":{"x":1}}\n', b'{"a":2,"ab":1,"o":{"y":1}}\n{"o":null}\n'
    assert stream.put(early * 300 + late * 2, "--key", "k")[0] == 0

    def follow(columns):
        return stream.cluster.run("weir", "sql", "--from", "trim-horizon", "--count", "304", "-c", f"SELECT {columns} FROM {stream.name}").stderr
    said = follow("*")
    assert said.count("leaves out") == 2 and "field ab," in said and "field y," in said
    assert "leaves out" not in follow("a") + stream.sql("SELECT * FROM $s")[1]


def test_a_column_that_is_empty_in_the_whole_sample_gets_a_warning(stream):
    assert stream.put((b'{"n":null,"pad":"%s"}\n' % (b"x" * 20000)) * 1800)[0] == 0
    assert "no value in the sample" in stream.cluster.run("weir", "sql", "discover", stream.name).stderr


def test_a_deletion_without_its_whole_key_is_reported(stream):
    stream.put(b'{"a":1,"b":2}\n{"a":1,"b":null}\n{"a":1,"b":null,"__deleted":true}\nnull\n', "--key", "1|2")
    rows, said = stream.sql("CREATE TABLE $s (a INT, b INT, PRIMARY KEY (a, b) NOT ENFORCED); SELECT COUNT(*) FROM $s EMIT CHANGES")
    assert rows == [(1,), (2,), (1,)] and said.count("lacks a column of the PRIMARY KEY") == 1


@pytest.mark.parametrize("kind", ["INT", "STRING"])
def test_a_reader_sees_the_deletion_of_a_null_key(stream, rig, kind):
    totals, columns = Stream(rig), f"(g {kind} PRIMARY KEY NOT ENFORCED, n BIGINT)"
    stream.put_records('{"id":1,"g":null}', '{"id":1,"g":2}')
    stream.sql(f"""CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, g {kind});
        CREATE TABLE o {columns} WITH ('stream' = '{totals.name}', 'deletions' = 'true'); INSERT INTO o SELECT g, COUNT(*) FROM $s GROUP BY g""")
    rows, said = totals.sql(f"CREATE TABLE $s {columns}; SELECT COUNT(*) FROM $s EMIT CHANGES")
    assert rows == [(1,), (0,), (1,)] and " 0 errors" in said
    assert " 0 errors" in totals.sql(f"""CREATE TABLE $s {columns}; CREATE TABLE {stream.name} (g {kind});
        SELECT t.n FROM {stream.name} a JOIN $s FOR SYSTEM_TIME AS OF PROCTIME() AS t ON a.g = t.g""")[1]


def test_a_row_without_its_key_is_rejected(stream):
    table = "CREATE TABLE $s (id INT, other INT, nothing INT, PRIMARY KEY (%s) NOT ENFORCED)%s; SELECT id FROM $s"
    stream.put_records(*(f'{{"id":{n},"nothing":null,"padding":"{"x" * 99}"}}' for n in range(50)))
    for options in "", f" WITH ('topic' = '{stream.name}')":
        for key, count in {"id": 50, "nothing": 0, "other": 0, "id, other": 0, "id, nothing": 50}.items():
            rows, said = stream.sql(table % (key, options))
            assert len(rows) == count and ("is in the PRIMARY KEY, but has no value" in said) == (count == 0), (key, options)


def test_a_join_by_event_time_warns_of_the_times_of_sqls_deletions(stream, rig):
    query = f"""CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, t TIMESTAMP %s, WATERMARK FOR t AS t) WITH ('deletions' = 'true');
        CREATE TABLE o (id INT, t TIMESTAMP, WATERMARK FOR t AS t) WITH ('stream' = '{Stream(rig).name}');
        SELECT o.id FROM o JOIN $s FOR SYSTEM_TIME AS OF o.t AS p ON o.id = p.id"""
    assert "time of the deleted row" in stream.sql(query % "")[1]
    said = stream.sql(query % "METADATA FROM 'timestamp'")[1]
    assert " 0 errors" in said and "time of the deleted row" not in said


@pytest.mark.parametrize("is_insert", [False, True])
def test_a_row_that_sql_deletes_is_joined_until_then(stream, rig, is_insert):
    cheap, orders, start = Stream(rig), Stream(rig), 1700000000000
    changes = [{"price": 5}, {"price": 50}, {"price": 6}, {"__deleted": True}]
    stream.put_records(*(json.dumps({"id": 1, "t": start + 2000 * i} | change) for i, change in enumerate(changes)))
    orders.put_records(*(json.dumps({"id": 1, "t": start + 2000 * i + 1000}) for i in range(4)))
    columns = "id INT PRIMARY KEY NOT ENFORCED, price INT, t TIMESTAMP"
    table = f"CREATE TABLE $s ({columns}, WATERMARK FOR t AS t);"
    options = f"WITH ('stream' = '{cheap.name}', 'deletions' = 'true')"
    output = f"({columns}) {options}; INSERT INTO o" if is_insert else f"{options} AS"
    said = stream.sql(f"{table} CREATE TABLE o {output} SELECT * FROM $s WHERE price < 10")[1]
    assert len(cheap.get()) == 4, said
    rows, said = cheap.sql(f"""{table} CREATE TABLE {orders.name} (id INT, t TIMESTAMP, WATERMARK FOR t AS t);
        SELECT p.price FROM {orders.name} o LEFT JOIN $s FOR SYSTEM_TIME AS OF o.t AS p ON o.id = p.id""")
    assert rows == [(5,), (None,), (6,), (None,)], said


def test_a_group_is_deleted_at_the_time_of_its_last_record(stream, rig):
    out = Stream(rig)
    stream.put_records(*(json.dumps({"id": 1, "t": f"{year}-01-01 00:00:00"}) for year in (2020, 2021)))
    said = stream.sql(f"""CREATE TABLE $s (id INT, t TIMESTAMP, WATERMARK FOR t AS t);
        CREATE TABLE o WITH ('stream' = '{out.name}', 'deletions' = 'true') AS SELECT id, MAX(t) AS seen FROM $s GROUP BY id HAVING COUNT(*) < 2""")[1]
    assert [(row["seen"][:4], "__deleted" in row) for row in map(json.loads, out.get())] == [("2020", False), ("2021", True)], said


def test_later_lines_keep_the_delimiter_of_the_sample(stream):
    assert stream.put(b"1,\n" * 200 + b"a;b;c,100\nb,9\n")[0] == 0
    assert stream.sql("SELECT MAX(COL_2) FROM $s")[0][-1] == (100,)


def test_debeziums_special_values_are_not_data(stream):
    word = "__debezium_unavailable_value"
    values = (list(word.encode()), ["b68a35a7-17ad-35b3-af2a-ae46edb4545a"], {word: word}, f'{{"{word}":"{word}"}}')
    schema = {"fields": [{"field": "after", "fields": [{"field": "x", "name": "io.debezium.time.MicroTimestamp"}]}]}
    stream.put_records(*(json.dumps(event("u", after={"id": 1, "x": x})) for x in (*values, [95], [])),
                       *(json.dumps({"schema": schema, "payload": event("c", after={"id": 2, "x": x})}) for x in (9223372036825200000, 10**18)))
    rows, said = stream.sql("CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, x STRING) WITH ('format' = 'debezium-json'); SELECT x FROM $s EMIT CHANGES")
    assert rows == [("[95]",), ("[]",), ("infinity",), ("out of range",)] and "REPLICA IDENTITY" in said


def test_a_debezium_row_is_joined_until_its_deletion(stream, rig):
    orders, start = Stream(rig), 1700000000000
    row = {"id": 1, "price": 5, "t": start}
    stream.put_records(json.dumps(event("c", after=row) | {"source": {"ts_ms": start}}),
                       json.dumps(event("d", before=row) | {"source": {"ts_ms": start + 2000}}))
    orders.put_records(*(json.dumps({"id": 1, "t": start + ms}) for ms in (1000, 3000)))
    query = f"""CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, price INT, t TIMESTAMP %s, WATERMARK FOR t AS t) WITH ('format' = 'debezium-json');
        CREATE TABLE {orders.name} (id INT, t TIMESTAMP, WATERMARK FOR t AS t);
        SELECT o.id, p.price FROM {orders.name} o LEFT JOIN $s FOR SYSTEM_TIME AS OF o.t AS p ON o.id = p.id"""
    rows, said = stream.sql(query % "METADATA FROM 'value.source.timestamp' VIRTUAL")
    assert rows == [(1, 5), (1, None)] and "time of the deleted row" not in said
    assert "time of the deleted row" in stream.sql(query % "")[1]
    through_view = query.replace("SELECT o.id", "CREATE VIEW v AS SELECT id, price, t FROM $s; SELECT o.id").replace("JOIN $s", "JOIN v")
    assert "time of the deleted row" in stream.sql(through_view % "")[1]
    assert "only Debezium" in stream.sql("CREATE TABLE $s (t TIMESTAMP METADATA FROM 'source.timestamp'); SELECT * FROM $s")[1]


def test_a_debezium_time_in_a_doubtful_unit_is_an_error(stream):
    times = (1700000000000, 1700000000000000, 0, 253402214400000, 365 * 86400000, -365 * 86400000000)
    stream.put_records(*(json.dumps(event("c", after={"id": i, "t": t})) for i, t in enumerate(times)))
    rows, said = stream.sql("""CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, t TIMESTAMP) WITH ('format' = 'debezium-json');
        SELECT id, EXTRACT(YEAR FROM t) FROM $s""")
    assert rows == [(0, 2023), (2, 1970), (3, 9999)] and "unit is unknown" in said and "are in milliseconds" in said


@pytest.mark.parametrize("value", ["r.t", "r", "a[1]", "r.a", "m['k']"])
def test_a_doubtful_unit_in_a_nested_value_is_an_error(stream, value):
    for t in (365 * 86400000000, 1700000000000000):
        stream.put_records(json.dumps(event("c", after={"id": 1, "r": {"t": t, "a": [t]}, "a": [t], "m": {"k": t}})))
    rows, said = stream.sql(f"""CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, r ROW<t TIMESTAMP, a ARRAY<TIMESTAMP>>, a ARRAY<TIMESTAMP>,
        m MAP<STRING, TIMESTAMP>) WITH ('format' = 'debezium-json'); SELECT {value} FROM $s""")
    assert len(rows) == 1 and "2023-11-14" in str(rows) and "unit is unknown" in said


def test_a_file_of_changes_stays_in_order(stream):
    events = json.dumps([event("c", after={"id": 7}), event("d", before={"id": 7})]).encode()
    assert stream.put(events, "--rows")[0] == stream.put(events, "--rows", "--key-field", "id")[0] == 0
    assert [key for key in stream.get("--format", "%k\\n") if key] == ["debezium", "debezium", "7", "7"]
    assert "no order" not in stream.put(b"k,n\na,1\n", "--rows")[1]
    stream.name += "-wide"
    stream.cluster.create(stream.name, shards=2)
    assert "no order" in stream.put(b"k,n\na,1\n", "--rows")[1]


def test_an_undeclared_column_may_be_unavailable(stream):
    stream.put_records(json.dumps(event("u", after={"ID": 1, "body": "__debezium_unavailable_value", "n": 2})))
    assert stream.sql("CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, n INT) WITH ('format' = 'debezium-json'); SELECT * FROM $s")[0] == [(1, 2)]


def test_a_flattened_placeholder_replaces_no_row_of_a_table(stream):
    word = "__debezium_unavailable_value"
    changes = [{"body": "long"}, {"body": word}, {"data": base64.b64encode(word.encode()).decode()}, {"tags": [word]},
               {"counts": list(word.encode())}, {"body": f"about {word}", "other": word}]
    stream.put_records(*(json.dumps({"id": 1} | one) for one in changes))
    rows, said = stream.sql("CREATE TABLE $s (id INT PRIMARY KEY NOT ENFORCED, body STRING, data BYTES, tags ARRAY<STRING>, counts ARRAY<INT>);"
                            "SELECT * FROM $s EMIT CHANGES")
    assert {row[1] for row in rows} == {"long", f"about {word}"} and "REPLICA IDENTITY FULL" in said


def test_a_delivery_assumes_nothing(stream):
    bad = ["Title\nk,n\na,1\n", "a,1\nb,2\n", "x,y"]
    stream.put_records("a;b;c\n1,5;13/02/2026;7\n", *bad)
    stream.deliver("--input-format", "csv-with-header")
    stream.delivers([{"a": "1,5", "b": "13/02/2026", "c": "7"}], bad)


@pytest.mark.parametrize("record, options", [
    ("a;b,7", ["csv"]), ("a;b\t7", ["csv", "--input-delimiter", "\\t"]), ("User Agent,Change %,Change\na;b,1,7", ["csv-with-header"])])
def test_fields_reach_their_own_columns(stream, record, options):
    stream.put_records(record)
    stream.deliver("--columns", "user_agent string, change int", "--input-format", *options)
    assert stream.parquet(1) == [("a;b", 7)]


def test_deletions_do_not_become_ordinary_rows(stream):
    stream.put_records(json.dumps(event("c", after={"id": 1})), json.dumps(event("d", before={"id": 1})))
    with pytest.raises(CommandFailed, match="give --unique-keys"):
        stream.deliver("--input-format", "debezium-json", "--columns", "id int")
    stream.deliver("--input-format", "debezium-json", "--columns", "auto")
    assert stream.parquet(2) == [(1, None), (1, True)]


def test_a_redrive_does_not_convert_rows_twice(stream, rig):
    stream.put_records(b"k,n\na,1\nb,2\nc,3,4\n")
    stream.deliver("--input-format", "csv-with-header", "--partition", "p=.missing", folder="!{partitionKeyFromQuery:p}/")
    stream.delivers([], ["k,n\nc,3,4\n", '{"k":"a","n":"1"}', '{"k":"b","n":"2"}'])
    rig.ctl("update", stream.name, "--partition", "p=.k")
    assert rig.ctl("redrive", stream.name, check=False).returncode == 1
    stream.delivers([{"k": "a", "n": "1"}, {"k": "b", "n": "2"}], ["k,n\nc,3,4\n"])


def test_the_hint_for_a_date_in_days_works(stream):
    stream.put(b'{"d": 20454}\n')
    assert "TIMESTAMPADD(DAY" in stream.sql("CREATE TABLE $s (d DATE); SELECT * FROM $s")[1]
    assert stream.sql("CREATE TABLE $s (d INTEGER); SELECT TIMESTAMPADD(DAY, d, DATE '1970-01-01') FROM $s")[0] == [("2026-01-01",)]


def test_milliseconds_near_1970_are_read_by_a_stated_unit(stream):
    stream.put_records(b'{"born": 63072000000}', b'{"born": -63158400000}')
    query = "CREATE TABLE $s (born BIGINT, t AS TO_TIMESTAMP(born)); SELECT EXTRACT(YEAR FROM t) FROM $s"
    assert stream.sql(query)[0] == [(1972,), (1968,)]
    with pytest.raises(CommandFailed, match="needs --columns"):
        stream.deliver("--time-format", "millis")
    with pytest.raises(CommandFailed, match="needs a year"):
        stream.deliver("--columns", "born timestamp", "--time-format", "HH:mm")
    stream.deliver("--columns", "born timestamp", "--time-format", "millis")
    assert [born[:10] for born, in stream.parquet(2)] == ["1968-01-01", "1972-01-01"]
