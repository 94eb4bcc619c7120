"""A record's key, headers, create time, partition and offset reach tables, functions, commands, the console and Python."""
import base64
import contextlib
import json
import os
import pickle
import pty
import subprocess
from datetime import datetime, timezone

import confluent_kafka
import pytest
from console_client import Browser, Live
from delivery_trouble import Rig

from harness import wait_for
from harness.iceberg import PYTHON
from harness.kafka_clients import Kafka
from harness.postgres import Postgres
from harness.registry import Registry, avro, avro_record
from harness.subscriber import Subscriber
from harness.wheel import install_wheel

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, kafka=True, console=True)
CREATED, CREATED_MS = datetime(2026, 2, 1, 10, 0, 0, 250000, timezone.utc), 1769940000250
HEADERS = [("trace", b"first"), ("raw", b"\xff\0"), ("none", None), ("trace", b"last")]
HEADERS_SHOWN = [{"name": "trace", "value": "first"}, {"name": "raw", "value_base64": "/wA="}, {"name": "none", "value": None},
                 {"name": "trace", "value": "last"}]


class Topics(Rig):
    def __init__(self, cluster, kafka):
        super().__init__(cluster)
        self.kafka, self.producer = kafka, confluent_kafka.Producer(kafka.librdkafka({"compression.type": "lz4"}))
        (self.lake / "tables").mkdir()
        self.ctl("target", "create", "ice", "--iceberg", str(self.lake / "tables"))

    def topic(self, *records, partitions=1):
        name = self.kafka.create_topic(partitions)
        self.produce(name, *records, partition=partitions - 1)
        return name

    def produce(self, topic, *records, partition=0):
        """A record is a key, a value (None, bytes or JSON), and perhaps its headers."""
        errors = []
        for key, value, *headers in records:
            data = value if value is None or isinstance(value, bytes) else json.dumps(value)
            self.producer.produce(topic, data, key, partition=partition, timestamp=CREATED_MS, headers=headers[0] if headers else [],
                                  on_delivery=lambda error, _: errors.append(error))
        assert self.producer.flush(120) == 0 and not any(errors)

    def start(self, topic, *options):
        self.ctl("create", topic, "--stream", topic, "--interval", "300ms", "--error-prefix", f"{topic}-errors/", *options)

    def into_iceberg(self, topic, *options):
        self.start(topic, "--target", "ice", "--table", "n." + table_of(topic), "--backup", "lake", *options)

    def iceberg(self, topic):
        """The types and the rows, as pyiceberg reads them."""
        program = """import json, sys, pyiceberg.table
table = pyiceberg.table.StaticTable.from_metadata(sys.argv[1])
print(json.dumps([{f.name: str(f.field_type) for f in table.schema().fields}, table.scan().to_arrow().to_pylist()],
                 default=lambda value: value.hex() if isinstance(value, bytes) else str(value)))"""
        return json.loads(subprocess.check_output([PYTHON, "-c", program, self.lake / "tables/n" / table_of(topic)]))

    def counted(self, topic, total):
        """The numbers of delivered and of rejected records."""
        def counts():
            found = json.loads(self.ctl("describe", topic, "--json").stdout)["counts"]
            return found and found["delivered"] + found["rejected"] >= total and (found["delivered"], found["rejected"])
        return wait_for(f"{total} records are counted", 15, counts)

    def reasons(self, topic):
        return [line.get("errorMessage") or line["lastErrorMessage"] for line in map(json.loads, self.lines(f"{topic}-errors"))]


def table_of(topic):
    return topic.replace("-", "_")


@pytest.fixture(scope="module")
def rig(cluster):
    with Kafka.of(cluster) as kafka:
        yield Topics(cluster, kafka)


@pytest.fixture(scope="module")
def database(rig):
    with contextlib.closing(Postgres()) as server:
        rig.ctl("target", "create", "db", "--postgres", server.url)
        yield server


def shown(**details):
    return {"headers": [], "created_ms": CREATED_MS, "partition": 0, "tombstone": False, **details}


# ---- deliveries ----


def test_an_iceberg_table_gets_typed_columns_and_its_key_from_the_record(rig):
    long = "k" * 300
    topic = rig.topic((b"a", {"v": 1}), (b'"b"', {"v": 2}), (b'{"id":"c"}', {"v": 3}), (long, {"v": 4}), (b"a", {"v": 5, "ID": "no"}, HEADERS),
                      (b"b", None), (b'"c"', None), (long, None), (b"\xff", {"v": 6}), (None, {"v": 7}), partitions=2)
    rig.into_iceberg(topic, "--unique-keys", "id", "--metadata", "id=key, k=key-bytes, trace=header.trace, raw=header-bytes.raw, "
                     "absent=header.absent, hs=headers, sent=create-time, came=arrival-time, p=partition, o=offset")
    assert rig.counted(topic, 10) == (8, 2)
    types, (row,) = rig.iceberg(topic)
    assert types.pop("hs").startswith("list<struct<")
    assert types == {"id": "string", "v": "double", "k": "binary", "trace": "string", "raw": "binary", "absent": "string",
                     "sent": "timestamptz", "came": "timestamptz", "p": "int", "o": "long"}
    assert row.pop("came") > str(CREATED)
    assert row == {"id": "a", "v": 5, "k": "61", "trace": "last", "raw": "ff00", "absent": None, "sent": str(CREATED), "p": 1, "o": 4,
                   "hs": [{"name": "trace", "value": "first"}, {"name": "raw", "value": "X'FF00'"}, {"name": "none", "value": None},
                          {"name": "trace", "value": "last"}]}
    assert any("its key is binary" in reason for reason in rig.reasons(topic))


def test_postgres_takes_a_binary_key_and_a_composite_one(rig, database):
    binary = rig.topic((b"\0\0\0\1", {"v": 1}), (b"\xff" * 400, {"v": 2}), (b"\0\0\0\2", {"v": 3}), (b"\xff" * 400, None), (b"\0\0\0\1", None))
    rig.start(binary, "--target", "db", "--table", "by_bytes", "--unique-keys", "id", "--metadata", "id=key-bytes", "--columns", "auto")
    pair = rig.topic((b'{"Shop":"x","n":1}', {"v": 1}), (b'{"Shop":"x","n":2}', {"v": 2}), (b'{"Shop":"x","n":1}', None))
    rig.start(pair, "--target", "db", "--table", "by_pair", "--unique-keys", "tenant,n", "--columns", "auto",
              "--metadata", "tenant=key.shop,n=key,sent=create-time")
    assert (rig.counted(binary, 5), rig.counted(pair, 3)) == ((5, 0), (3, 0))
    assert database.rows("TABLE by_bytes") == [{"id": "\\x00000002", "v": 3}]
    assert database.rows("SELECT tenant, n, v, extract(epoch FROM sent) * 1000 AS ms FROM by_pair") == [
        {"tenant": "x", "n": 2, "v": 2, "ms": CREATED_MS}]


VERBATIM = ['"a"', "\tb", "\1c", "d\x1fe", "k" * 300, "\2f", "Struct{id=g}"]  # the last two may also be another type's bytes


@pytest.mark.parametrize("target", ["ice", "db"])
def test_a_tombstone_deletes_the_row_that_holds_its_key_verbatim(rig, database, target):
    rows = [(key, {"id": key}) for key in [*VERBATIM, "stays"]] + [('"h"', {"id": "h"})]
    topic = rig.topic(*rows, *((key, None) for key, _ in rows if key != "stays"))
    table = "n." * (target == "ice") + table_of(topic)
    rig.start(topic, "--target", target, "--table", table, "--unique-keys", "id", "--columns", "auto", "--backup", "lake")
    assert rig.counted(topic, 19) == (17, 2)
    assert (rig.iceberg(topic)[1] if target == "ice" else database.rows(f"TABLE {table}")) == [{"id": "stays"}]


@pytest.mark.parametrize("kind, value", [("bigint", "7"), ("uuid", "b68a35a7-17ad-35b3-af2a-ae46edb4545b"), ("varchar(2)", "ab"), ("ice", "7")])
def test_a_quoted_key_is_no_error_for_a_column_that_cannot_hold_quotes(rig, database, kind, value):
    topic = rig.topic((f'"{value}"', {"id": int(value) if value == "7" else value}), (f'"{value}"', None))
    if kind == "ice":
        rig.into_iceberg(topic, "--unique-keys", "id")
    else:
        database.run(f"CREATE TABLE {table_of(topic)} (id {kind} PRIMARY KEY)")
        rig.start(topic, "--target", "db", "--table", table_of(topic), "--unique-keys", "id", "--columns", "id string", "--backup", "lake")
    assert rig.counted(topic, 2) == (2, 0)
    assert (rig.iceberg(topic) if kind == "ice" else database.rows(f"TABLE {table_of(topic)}")) in ([], [{"id": "long"}, []])


def test_files_get_the_columns_and_a_redrive_keeps_them(rig):
    topic = rig.topic((b"a", b'{"v":1}\n{ }'), (b"b", b"v\n2\n", HEADERS))
    rig.start(topic, "--target", "lake", "--prefix", f"{topic}/", "--metadata", "k=key,t=header.trace,o=offset")
    first = ['{"k":"a","t":null,"o":0}', '{"v":1,"k":"a","t":null,"o":0}']
    rig.wait(topic, lambda: (rig.lines(topic), rig.errors(topic)), (first, ["v\n2\n"]))
    assert rig.reasons(topic) == ["Metadata columns need a JSON object, but the record is not one"]
    rig.ctl("update", topic, "--input-format", "csv-with-header")
    rig.ctl("redrive", topic)
    rig.wait(topic, lambda: rig.lines(topic), sorted([*first, '{"v":"2","k":"b","t":"last","o":1}']))


def test_a_function_gets_details_only_if_asked(rig):
    topic = rig.topic((b"\xff", b"x", HEADERS), (None, None))
    wanted = [shown(key_base64="/w==", headers=HEADERS_SHOWN, offset=0), shown(key=None, offset=1, tombstone=True)]
    for name, options, details in ("plain", [], ["absent"] * 2), ("detailed", ["--details"], wanted):
        with Subscriber(lambda request: (200, b"")) as function:
            rig.ctl("target", "create", name, "--function", function.url)
            rig.ctl("create", name, "--stream", topic, "--invoke", name, *options)
            rig.wait(name, lambda: [record.get("details", "absent") for call in function.requests for record in call.json()["Records"]], details)
            rig.ctl("delete", name, "--yes")


def test_a_function_gets_the_same_details_in_a_redrive(rig):
    topic = rig.topic((b"a", b"x", HEADERS))
    with Subscriber(lambda request: 500) as function:
        rig.ctl("target", "create", topic, "--function", function.url)
        rig.start(topic, "--invoke", topic, "--details", "--retry", "1s", "--backup", "lake")
        rig.wait(topic, lambda: rig.errors(topic), ["x"])
        function.respond = lambda request: (200, b"")
        rig.ctl("redrive", topic)
        rig.wait(topic, lambda: [record["details"] for call in function.accepted() for record in call.json()["Records"]],
                 [shown(key="a", headers=HEADERS_SHOWN, offset=0)])


def test_a_transformation_sees_details_and_its_result_gets_the_columns(rig):
    def transform(request):
        return 200, {"records": [{"recordId": record["recordId"], "result": "Ok",
                                  "data": base64.b64encode(json.dumps({"saw": record["details"]["key"]}).encode()).decode()}
                                 for record in request.json()["records"]]}
    topic = rig.topic((b"a", b"\xff"), (b"b", b"\xfe"))
    with Subscriber(transform) as function:
        rig.ctl("target", "create", "transform", "--function", function.url)
        rig.start(topic, "--target", "lake", "--prefix", f"{topic}/", "--through", "transform", "--details", "--metadata", "o=offset")
        rig.wait(topic, lambda: rig.lines(topic), ['{"saw": "a","o":0}', '{"saw": "b","o":1}'])


@pytest.mark.parametrize("options, message", [
    (["--metadata", "id=kee"], "'id=kee' is not COLUMN=SOURCE"), (["--metadata", "a=key,A=offset"], "with different names"),
    (["--metadata", "o=offset", "--columns", "v int"], "o is not among the --columns"), (["--details"], "--invoke or --through")])
def test_wrong_options_are_refused(rig, options, message):
    done = rig.ctl("create", "wrong", "--stream", "any", "--target", "lake", *options, check=False)
    assert done.returncode != 0 and message in done.stderr


# ---- commands and the console ----


def printed(cluster, *words):
    return [json.loads(line) for line in cluster.run("weir", *words).stdout.splitlines()]


def test_get_and_consume_print_details_only_if_asked(cluster, rig):
    topic = rig.topic((b"\xff", b"x", HEADERS), (None, None), (b"", b""), partitions=2)
    wanted = [shown(key_base64="/w==", headers=HEADERS_SHOWN, partition=1, offset=0), shown(key=None, partition=1, offset=1, tombstone=True),
              shown(key="", partition=1, offset=2)]
    plain = printed(cluster, "get", topic, "--json")
    assert list(plain[0]) == ["shard", "sequence_number", "partition_key", "arrival_ms", "data"]
    detailed = [{**row, "details": details} for row, details in zip(plain, wanted, strict=True)]
    assert printed(cluster, "get", topic, "--details") == printed(cluster, "get", topic, "--details", "--tail", "5") == detailed
    for application, options in ("polls", []), ("pushed", ["--push"]):
        assert [row["details"] for row in printed(cluster, "consume", application, topic, "--details", "-n", "3", *options)] == wanted
    text = rig.topic((b"k" * 300, b"v", [("a", b"1"), ("b", None)]))
    assert cluster.run("weir", "get", text, "--format", "%K %h %C %P %o 100%%").stdout == f"{'k' * 300} a=1,b {CREATED_MS} 0 0 100%"


def test_the_largest_records_and_batches_keep_their_details(cluster, rig):
    mib, topic = 2**20, rig.kafka.create_topic(1, {"max.message.bytes": 10 * 2**20})
    producer = confluent_kafka.Producer(rig.kafka.librdkafka({"compression.type": "zstd", "message.max.bytes": 13 * mib, "linger.ms": 500,
                                                              "batch.size": 12 * mib, "batch.num.messages": 100000}))
    large = [(b"k" * 256, b"v" * (10 * mib - 256), b"h" * (2 * mib - 40)), (b"k" * 9 * mib, b"v" * mib, b"h" * (2 * mib - 40))]
    for batch in large[:1], large[1:], [(b"%d" % n, b"v", b"h%d" % n) for n in range(70000)]:
        for key, value, header in batch:
            producer.produce(topic, value, key, headers={"h": header})
        assert producer.flush(120) == 0
    lines = get_bytes(cluster, topic, "--format", "%K %v %h %o\n").stdout.splitlines()
    assert [[len(word) for word in line.split()] for line in lines[:2]] == [[len(k), len(v), len(h) + 2, 1] for k, v, h in large]
    assert lines[2:] == [b"%d v h=h%d %d" % (n, n, n + 2) for n in range(70000)]


def test_offsets_are_those_of_kafkas_consumers_through_a_split(cluster, rig):
    cluster.create("mixed", shards=1)
    rig.put("mixed", ["before"])
    (row,) = printed(cluster, "get", "mixed", "--details")
    assert row["details"] == shown(key="k", created_ms=row["arrival_ms"], offset=row["details"]["offset"])
    cluster.run("weirctl", "stream", "kafka", "mixed", "on")
    rig.kafka.wait_for_topic("mixed")
    rig.produce("mixed", (b"a", b"kafka"))
    cluster.run("weir", "put", "mixed", "--key", "k", "--aggregate", stdin="one\ntwo\n")
    rig.kafka.grow("mixed", 2)
    rig.produce("mixed", (b"a", b"lower"))
    cluster.run("weir", "put", "mixed", "--key", "k", stdin="native\n")
    rig.kafka.kcat("-P", "-t", "mixed", "-p", "1", stdin="upper\n")
    theirs = rig.kafka.kcat("-C", "-t", "mixed", "-e", "-f", "%s %p %o %T\n").stdout.splitlines()
    ours = cluster.run("weir", "get", "mixed", "--deaggregate", "--format", "%v %P %o %C\n").stdout.splitlines()
    assert ours[0].startswith("before   ") and len(theirs) == 6 and sorted(ours[1:]) == sorted(theirs)


@pytest.fixture(scope="module")
def framed(cluster, rig):
    """A topic with records in Avro, one that does not fit its schema, and one of plain JSON; and the registry."""
    with Registry() as registry:
        registry.define(cluster)
        key, value = registry.add(avro_record("Key", id="long")), registry.add(avro_record("Order", item="string", price="long"))
        records = [(key + avro(100), value + avro("tea", 3), HEADERS), (key + avro(2), value + avro("rye", 9)),
                   (b"cut", value + b"\x7e"), (b"plain", b'{"price":7}')]
        yield rig.topic(*records), [record[1] for record in records], registry


TEA, RYE = '{"item":"tea","price":3}', '{"item":"rye","price":9}'


def get_bytes(cluster, *words, stdout=subprocess.PIPE):
    return subprocess.run([os.path.join(cluster.bin, "weir"), "get", *words], env=cluster.env, stdout=stdout, stderr=subprocess.PIPE, check=True)


def on_terminal(cluster, *words):
    master, slave = pty.openpty()
    with open(master, "rb", 0) as screen, open(slave, "wb") as terminal:
        get_bytes(cluster, *words, stdout=terminal)
        return screen.read(4096)


def test_people_see_decoded_records_and_scripts_the_stored_bytes(cluster, framed):
    topic, values, _ = framed
    done = get_bytes(cluster, topic)
    assert (done.stdout, done.stderr) == (b"".join(value + b"\n" for value in values), b"")
    assert on_terminal(cluster, topic, "-n", "1") == TEA.encode() + b"\r\n"
    assert on_terminal(cluster, topic, "-n", "1", "--raw") == values[0] + b"\r\n"
    done = get_bytes(cluster, topic, "--decode", "--format", "%k %v\n")
    assert done.stdout == f'{{"id":100}} {TEA}\n{{"id":2}} {RYE}\n'.encode() + b"cut " + values[2] + b'\nplain {"price":7}\n'
    assert b"the value is not decoded" in done.stderr and b"schema ID 2" in done.stderr
    assert get_bytes(cluster, topic, "--where", ".price > 5").stdout == values[1] + b"\n" + values[3] + b"\n"
    assert get_bytes(cluster, topic, "--where", '.item = "rye"', "--tail", "1", "--registry", "schemas").stdout == RYE.encode() + b"\n"
    assert get_bytes(cluster, topic, "--key", '{"id":100}', "--decode").stdout == TEA.encode() + b"\n"
    assert printed(cluster, "consume", "reads", topic, "--decode", "-n", "2") == [json.loads(TEA), json.loads(RYE)]


def test_decoding_stops_at_a_schema_that_cannot_be_had(cluster, rig, framed):
    _, values, registry = framed
    topic = rig.topic((b"a", values[0]), (b"b", registry.add(avro_record("Late", n="long")) + avro(1)))
    registry.outage = 503
    try:
        for words in ("get", topic), ("consume", "waits", topic):
            done = cluster.run("weir", *words, "--decode", check=False)
            assert done.returncode != 0 and done.stdout == TEA + "\n" and "schema 3 of registry schemas" in done.stderr
        done = cluster.run("weir", "get", topic, "--where", "n = 1", check=False)
        assert done.returncode != 0 and "schema 3 of registry schemas" in done.stderr
        with Live(Browser(cluster.env["WEIR_CONSOLE_URL"], rig.kafka.key)) as live:
            assert "schema 3 of registry schemas" in str(live.finish("searches", stream=topic, where=".n = 1")[1]["error"])
    finally:
        registry.outage = None
    wait_for("the consumer goes on at the record that it could not decode", 30,
             lambda: cluster.run("weir", "consume", "waits", topic, "--decode", "-n", "1", check=False).stdout == '{"n":1}\n')


def test_the_console_shows_details_and_decoded_records(cluster, rig, framed):
    topic, values, _ = framed
    console = Browser(cluster.env["WEIR_CONSOLE_URL"], rig.kafka.key)
    rows = console("GET /streams/:stream/records", stream=topic, fields=".price")["records"][::-1]
    assert [(row.get("decoded_key"), row.get("decoded_preview")) for row in rows] == [('{"id":100}', TEA), ('{"id":2}', RYE), *[(None, None)] * 2]
    assert [row["fields"][0].get("value") for row in rows] == ["3", "9", None, "7"]
    assert [base64.b64decode(row["preview_base64"]) for row in rows] == values
    first, cut = (console("GET /streams/:stream/records/:shard/:sequence", stream=topic, shard=0, sequence=rows[i]["sequence_number"])
                  for i in (0, 2))
    assert first["details"] == shown(key_base64="AAAAAAHIAQ==", headers=HEADERS_SHOWN, offset=0)
    assert (base64.b64decode(first["decoded"]["data_base64"]).decode(), base64.b64decode(first["data_base64"])) == (TEA, values[0])
    assert "decoded" not in cut and "schema ID 2" in cut["decoding_problem"]
    with Live(console) as live:
        for search in {"key": '{"id":2}'}, {"where": '.item = "rye"'}:
            assert [row["decoded_preview"] for row in live.finish("searches", stream=topic, **search)[0]] == [RYE]


def test_python_gets_details_only_if_asked(cluster, rig, tmp_path, monkeypatch):
    for name, value in {**cluster.env, "PYTHONPATH": ""}.items():
        monkeypatch.setenv(name, value)
    install_wheel(cluster.bin, tmp_path)
    import weir
    many = [(b"%d" % n, b"v") for n in range(300)]
    topic = rig.topic((b"\xff", b"x", HEADERS), (None, None), (b"", b""), *many, partitions=2)
    wanted = [weir.Details(b"\xff", tuple(HEADERS), CREATED_MS, 1, 0), weir.Details(None, (), CREATED_MS, 1, 1, is_tombstone=True),
              *(weir.Details(key, (), CREATED_MS, 1, offset) for offset, (key, _) in enumerate([(b"", b""), *many], 2))]
    with weir.Client() as client:
        plain, records, consumed = list(client.reader(topic, follow=False)), list(client.reader(topic, follow=False, details=True)), []
        client.consumer(topic, application="python", follow=False, details=True, max_records=7).run(consumed.extend)
    assert plain == records and {record.details for record in plain} == {None}
    for read in pickle.loads(pickle.dumps(records)), records, consumed:
        assert [record.details for record in read] == wanted
    assert (records[0].details.header("trace"), records[0].details.header("absent")) == (b"last", None)
