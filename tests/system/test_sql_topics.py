"""SQL reads Kafka's topics as Flink and ksqlDB declare them: with their keys, headers, create times and schemas."""
import json
import struct
import subprocess
import time

import confluent_kafka
import pytest
from old_programs import programs_of

from harness import error_of, policy, unique, wait_for
from harness.registry import Registry, avro, avro_record
from harness.sql import health

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1, kafka=True)
HOUR = 3_600_000
TEN = 1769940000000  # 2026-02-01 10:00:00
ORDER = avro_record("Order", id="long", note=["null", "string"],
                    total={"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2},
                    at={"type": "long", "logicalType": "timestamp-millis"}, tags={"type": "array", "items": "string"})


def order(number, cents=1050):
    return avro(number, 1, "n", cents.to_bytes(2, "big"), TEN, 1, "t", 0)


class Sql:
    def __init__(self, cluster, kafka):
        self.cluster, self.kafka, self.producer = cluster, kafka, confluent_kafka.Producer(kafka.librdkafka({}))

    def topic(self, *records):
        name = self.kafka.create_topic(2)
        self.produce(name, *records)
        return name

    def produce(self, topic, *records):
        """A record is a key, a value (None, bytes or JSON), and perhaps further arguments of produce()."""
        errors = []
        for key, value, *more in records:
            data = value if value is None or isinstance(value, bytes) else json.dumps(value)
            self.producer.produce(topic, data, key, **{"partition": 1, "timestamp": TEN, **(more[0] if more else {})},
                                  on_delivery=lambda error, _: errors.append(error))
        assert self.producer.flush(120) == 0 and not any(errors)

    def run(self, *command, stdin=None):
        return subprocess.run([f"{self.cluster.bin}/{command[0]}", *command[1:]], env=self.cluster.env, input=stdin, capture_output=True,
                              text=True, check=False, timeout=120)

    def query(self, sql):
        """The values of each row, and standard error."""
        done = self.run("weir", "sql", "--until-now", "-c", sql)
        assert done.returncode == 0, done.stderr
        lines = [json.loads(line) for line in done.stdout.splitlines()]
        return [tuple(line["row"].values()) for line in lines if "row" in line], done.stderr + done.stdout

    def rows(self, sql):
        rows, notes = self.query(sql)
        assert ", 0 errors" in notes, notes
        return rows

    def refusal(self, sql):
        done = self.run("weir", "sql", "--until-now", "-c", sql)
        assert done.returncode != 0
        return done.stderr

    def start(self, sql, *options):
        """Creates an application and its output, which the SQL calls OUT. Both have the name that is returned."""
        name = unique("app")
        self.cluster.create(name, 1)
        self.cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon", *options, stdin=sql.replace("'OUT'", f"'{name}'"))
        return name

    def written(self, name, count):
        def lines():
            found = self.cluster.run("weir", "get", name).stdout.splitlines()
            return len(found) >= count and [json.loads(line) for line in found]
        return wait_for(f"{count} rows", 60, lines)


@pytest.fixture
def sql(cluster, kafka):
    return Sql(cluster, kafka)


@pytest.fixture(scope="module")
def registry(cluster):
    with Registry() as server:
        server.define(cluster)
        yield server


def flink(topic, columns, options="'format' = 'json'", connector="kafka"):
    return f"""CREATE TABLE t ({columns}) WITH ('connector' = '{connector}', 'topic' = '{topic}',
                   'properties.bootstrap.servers' = 'broker:9092', {options});"""


def ksqldb(topic, columns, options="VALUE_FORMAT = 'JSON'", kind="STREAM"):
    return f"CREATE {kind} t {f'({columns})' if columns else ''} WITH (KAFKA_TOPIC = '{topic}', {options});"


# ---- metadata ----

def test_flinks_metadata(sql):
    headers = [("trace", b"first"), ("raw", b"\xff\0"), ("none", None), ("trace", b"last")]
    topic = sql.topic((b"\xfe", {"n": 1, "offset": "own"}, {"headers": headers}), (None, {"n": 2}))
    table = flink(topic, """ts TIMESTAMP_LTZ(3) METADATA FROM 'timestamp', n INT, `partition` INT METADATA VIRTUAL, twice AS n * 2,
                            `offset` BIGINT METADATA VIRTUAL, headers MAP<STRING, BYTES> METADATA, k BYTES METADATA FROM 'key',
                            topic STRING METADATA VIRTUAL""")
    assert sql.rows(table + "SELECT * FROM t") == [
        ("2026-02-01 10:00:00.000", 1, 1, 2, 0, {"none": None, "raw": "/wA=", "trace": "bGFzdA=="}, "X'FE'", topic),
        ("2026-02-01 10:00:00.000", 2, 1, 4, 1, {}, None, topic)]


def test_ksqldbs_pseudo_columns_and_headers(sql):
    topic = sql.topic(("k", {"n": 1}, {"headers": [("a", b"1"), ("a", b"2")]}))
    table = ksqldb(topic, "n INT, every ARRAY<STRUCT<key STRING, value BYTES>> HEADERS, a BYTES HEADER('a'), b BYTES HEADER('b')")
    assert sql.rows(table + "SELECT ROWTIME, ROWPARTITION, ROWOFFSET, * FROM t EMIT CHANGES") == [
        ("2026-02-01 10:00:00.000", 1, 0, 1, [{"key": "a", "value": "MQ=="}, {"key": "a", "value": "Mg=="}], "X'32'", None)]


def test_windows_go_by_the_create_time(sql):
    topic = sql.topic(*[("k", {"n": n}, {"timestamp": TEN + hour * HOUR + n}) for hour in range(3) for n in range(hour + 1)])
    tumble = "SELECT COUNT(*) FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR({}), INTERVAL '1' HOUR)) GROUP BY window_start, window_end"
    for text in (flink(topic, "n INT, ts TIMESTAMP(3) METADATA FROM 'timestamp', WATERMARK FOR ts AS ts") + tumble.format("ts"),
                 flink(topic, "n INT") + tumble.format("`$rowtime`"),
                 ksqldb(topic, "n INT") + "SELECT COUNT(*) FROM t WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 5 SECONDS) GROUP BY 1 = 1 EMIT FINAL"):
        assert sql.rows(text) == [(1,), (2,), (3,)], text


def test_a_quiet_topic_closes_ksqldbs_window(sql):
    now = int(time.time() * 1000) // 1000 * 1000
    topic = sql.topic(("k", {"n": 1}, {"timestamp": now + 1000}), ("k", {"n": 2}, {"timestamp": now}))
    name = sql.start(ksqldb(topic, "k STRING KEY, n INT") + """CREATE TABLE o WITH (KAFKA_TOPIC = 'OUT') AS
                     SELECT k, SUM(n) AS n FROM t WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 5 SECONDS) GROUP BY k;""")
    assert sql.written(name, 2) == [{"k": "k", "n": 2}, {"k": "k", "n": 1}]


def test_a_window_over_the_create_time_needs_a_watermark(sql):
    topic = sql.topic(("k", {"n": 1}))
    result = sql.cluster.run("weir", "sql", "--until-now", "-c", f"""
        CREATE TABLE t (n INT, ts TIMESTAMP(3) METADATA FROM 'timestamp') WITH ('topic' = '{topic}');
        SELECT COUNT(*) FROM TABLE(TUMBLE(TABLE t, DESCRIPTOR(ts), INTERVAL '1' HOUR)) GROUP BY window_start, window_end EMIT CHANGES""", check=False)
    assert result.returncode != 0 and "WATERMARK" in result.stderr


def test_an_application_of_1_2_gets_the_create_time(sql):
    topic, name = sql.topic(("k", {"n": 1})), unique("app")
    text = ksqldb(topic, "n INT") + f"CREATE STREAM o WITH (KAFKA_TOPIC = '{name}') AS SELECT n, ROWTIME = {TEN} AS is_created FROM t;"
    sql.cluster.create(name, 1)
    sql.cluster.run(f"{programs_of('4366f038')}/weirctl", "sql", "create", name, "-", "--from", "trim-horizon", stdin=text)
    sql.written(name, 1)
    wait_for("the new version runs", 60, lambda: f"{name}: resuming" in sql.cluster.log("analyst-1"))
    sql.produce(topic, ("k", {"n": 2}))
    assert sql.written(name, 2)[1:] == [{"n": 2, "is_created": True}]


def test_a_window_of_1_2_is_upgraded_to_the_create_time(sql):
    topic, name = sql.topic(("k", {"n": 1}, {"timestamp": 0})), unique("app")
    text = ksqldb(topic, "k STRING KEY, n INT") + f"""CREATE TABLE o WITH (KAFKA_TOPIC = '{name}') AS
        SELECT k, SUM(n) AS n FROM t WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY k;"""
    sql.cluster.create(name, 1)
    sql.cluster.run(f"{programs_of('4366f038')}/weirctl", "sql", "create", name, "-", "--from", "trim-horizon", stdin=text)
    sql.written(name, 1)
    sql.cluster.run("weirctl", "sql", "upgrade", name)
    wait_for("the new version runs", 60, lambda: f"{name}: resuming" in sql.cluster.log("analyst-1"))
    now = int(time.time() * 1000)
    sql.produce(topic, ("k", {"n": 2}, {"timestamp": now + 5000}), ("k", {"n": 4}, {"timestamp": now + 7000}))
    assert [row["n"] for row in sql.written(name, 3)] == [1, 2, 4]


# ---- keys ----

@pytest.mark.parametrize("kind, key, value", [
    ("INT", struct.pack(">i", -7), -7), ("INT", b"1234", 1234), ("BIGINT", struct.pack(">q", 7), 7), ("DOUBLE", struct.pack(">d", 1.5), 1.5),
    ("STRING", b"x" * 5000, "x" * 5000), ("BYTES", b"\0\xff", "X'00FF'"), ("STRING", None, None)], ids=lambda value: str(value)[:12])
def test_ksqldbs_key_column(sql, kind, key, value):
    assert sql.rows(ksqldb(sql.topic((key, {"k": 0, "n": 1})), f"k {kind} KEY, n INT") + "SELECT * FROM t") == [(value, 1)]


def test_flinks_key_fields(sql):
    topic = sql.topic((json.dumps({"a": 1, "b": "x"}), {"a": 9, "n": 2}))
    options = "'key.format' = 'json', 'value.format' = 'json', 'value.json.fail-on-missing-field' = 'false', "
    assert sql.rows(flink(topic, "a INT, b STRING NOT NULL, n INT", options + "'key.fields' = 'a;b'") + "SELECT * FROM t") == [(9, "x", 2)]
    assert sql.rows(flink(topic, "k_a INT, a INT, k_b STRING", options + """'key.fields' = 'k_a;k_b', 'key.fields-prefix' = 'k_',
                          'value.fields-include' = 'EXCEPT_KEY'""") + "SELECT * FROM t") == [(1, 9, "x")]
    topic = sql.topic((b"1234", b"x,2"), (b"12345", b"y,3"))
    rows, notes = sql.query(flink(topic, "s STRING, id INT, n INT", """'key.format' = 'raw', 'key.fields' = 'id', 'value.format' = 'csv',
                                  'value.fields-include' = 'EXCEPT_KEY'""") + "SELECT * FROM t")
    assert rows == [("x", 825373492, 2)] and "no binary number" in notes


@pytest.mark.parametrize("declare, key, value", [
    (lambda t: f"CREATE TABLE t (id STRING, PRIMARY KEY (id) NOT ENFORCED) WITH ('stream' = '{t}');", lambda n: f"{n}" * 5000, lambda n: {"id": f"{n}" * 5000}),
    (lambda t: f"CREATE TABLE t (id STRING, PRIMARY KEY (id) NOT ENFORCED) WITH ('stream' = '{t}');",
     lambda n: json.dumps({"pad": "x" * 5000, "id": f"{n}"}), lambda n: {"id": f"{n}"}),
    (lambda t: ksqldb(t, "id INT PRIMARY KEY, v INT", kind="TABLE"), lambda n: struct.pack(">i", n), lambda n: {"v": n}),
    (lambda t: ksqldb(t, "id STRING PRIMARY KEY, v INT", kind="TABLE"), lambda n: f"{n}" * 5000, lambda n: {"v": n}),
    (lambda t: ksqldb(t, "id STRING PRIMARY KEY, v INT", "FORMAT = 'JSON'", "TABLE"), lambda n: f'"{n}"', lambda n: {"v": n}),
    (lambda t: ksqldb(t, "id BIGINT PRIMARY KEY, v INT", "VALUE_FORMAT = 'DELIMITED'", "TABLE"), lambda n: struct.pack(">q", n), lambda n: b"5"),
    (lambda t: flink(t, "a INT, b STRING, v INT, PRIMARY KEY (a, b) NOT ENFORCED",
                     "'key.format' = 'json', 'value.format' = 'json', 'value.fields-include' = 'EXCEPT_KEY'", "upsert-kafka"),
     lambda n: json.dumps({"a": n, "b": "x"}), lambda n: {"v": n}),
], ids=["long", "long object", "binary", "ksqldb long", "ksqldb json", "delimited", "upsert"])
def test_a_tombstone_deletes_its_row(sql, declare, key, value):
    topic = sql.topic((key(1), value(1)), (key(2), value(2)), (key(1), value(1)), (key(1), None))
    counts = [n for n, in sql.rows(declare(topic) + "SELECT COUNT(*) FROM t EMIT CHANGES")]
    assert max(counts) == 2 and counts[-1] == 1


def test_a_tombstone_that_deletes_nothing_is_reported(sql):
    topic = sql.topic((None, None), (b"\xff\xfe", None))
    assert "the table has no PRIMARY KEY" in sql.query(flink(topic, "id INT") + "SELECT * FROM t")[1]
    notes = sql.query(flink(topic, "id INT, PRIMARY KEY (id) NOT ENFORCED", "'key.format' = 'json', 'value.format' = 'json'", "upsert-kafka")
                      + "SELECT * FROM t")[1]
    assert "it has no key" in notes and "its key is binary" in notes


def test_an_upsert_table_is_read_as_it_is_written(sql):
    topic = sql.topic(("k", {"a": "x", "n": 1}), ("k", {"a": "y", "n": 1}), ("k", {"a": "x", "n": 5}), ("k", {"a": "z" * 300, "n": 1}))
    table = flink("OUT", "a STRING, n BIGINT, PRIMARY KEY (a) NOT ENFORCED",
                  "'key.format' = 'json', 'value.format' = 'json', 'value.fields-include' = 'EXCEPT_KEY'", "upsert-kafka")
    name = sql.start(flink(topic, "a STRING, n INT").replace("TABLE t", "TABLE s") + table
                     + "INSERT INTO t SELECT a, SUM(n) FROM s GROUP BY a HAVING SUM(n) < 5;")
    wait_for("the tombstone", 60, lambda: sql.cluster.run("weir", "get", name).stdout.splitlines() == ['{"n":1}', '{"n":1}', ""])
    assert sql.rows(table.replace("OUT", name) + "SELECT COUNT(*), MIN(a) FROM t")[-1] == (1, "y")
    wait_for("the long key is an error", 30, lambda: "the row's key has 308 bytes" in sql.run("weirctl", "sql", "errors", name).stdout)


def consumed(sql, topic, count):
    """The keys and values that a Kafka consumer gets."""
    consumer, found = confluent_kafka.Consumer(sql.kafka.librdkafka({"group.id": unique("g")})), []
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, confluent_kafka.OFFSET_BEGINNING)])
    wait_for("the records", 60, lambda: found.extend(consumer.consume(10, 0.2)) or len(found) >= count)
    consumer.close()
    return [(record.key(), record.value()) for record in found]


@pytest.mark.parametrize("is_application", [False, True])
@pytest.mark.parametrize(("key", "options", "written"), [
    ("id", "'connector' = 'upsert-kafka', 'topic' = 'OUT', 'key.format' = 'json', 'value.format' = 'json'", b'{"id":1}'),
    ("id", "KAFKA_TOPIC = 'OUT', VALUE_FORMAT = 'JSON'", b"1"),
    ("a", "'topic' = 'OUT', 'format' = 'csv'", b"x"),
    ("id, a", "'topic' = 'OUT'", b'{"id":1,"a":"x"}'),
    ("id, a", "'stream' = 'OUT', 'deletions' = 'tombstones'", b'{"id":1,"a":"x"}')])
def test_an_output_for_kafka_deletes_by_tombstones(sql, key, options, written, is_application):
    source = sql.topic(("1", {"id": 1, "a": "x"}), ("2", {"id": 2, "a": "y"}), ("1", None))
    topic = sql.kafka.create_topic(1)
    table = f"CREATE TABLE o (id INT, a STRING, PRIMARY KEY ({key}) NOT ENFORCED) WITH ({options.replace('OUT', topic)});"
    text = f"CREATE TABLE s (id INT PRIMARY KEY NOT ENFORCED, a STRING) WITH ('topic' = '{source}'); {table} INSERT INTO o SELECT * FROM s;"
    (sql.start if is_application else sql.query)(text)
    first, _, last = consumed(sql, topic, 3)
    assert first[0] == written and first[1] and last == (written, None)
    if "csv" not in options:
        assert sql.rows(table + "SELECT COUNT(*), MIN(a) FROM o")[-1] == (1, "y")


@pytest.mark.parametrize("options", ["'topic' = 'OUT'", "'connector' = 'upsert-kafka', 'topic' = 'OUT', 'key.format' = 'json', 'value.format' = 'json'"])
def test_a_tombstone_deletes_the_group_of_nulls(sql, options):
    source = sql.topic(("1", {"id": 1, "g": None}), ("1", {"id": 1, "g": 2}))
    table = f"CREATE TABLE o (g INT PRIMARY KEY NOT ENFORCED, n BIGINT) WITH ({options.replace('OUT', sql.kafka.create_topic(1))});"
    sql.query(f"CREATE TABLE s (id INT PRIMARY KEY NOT ENFORCED, g INT) WITH ('topic' = '{source}'); {table}"
              "INSERT INTO o SELECT g, COUNT(*) FROM s GROUP BY g;")
    assert sql.rows(table + "SELECT COUNT(*) FROM o EMIT CHANGES") == [(1,), (0,), (1,)]


# ---- schemas ----

def test_avro_with_flinks_and_ksqldbs_options(sql, registry):
    first, key = registry.add(ORDER), registry.add(avro_record("Key", shop="string"))
    second = registry.add({**ORDER, "fields": [*ORDER["fields"], {"name": "more", "type": "int", "default": 0}]})
    topic = sql.topic((key + avro("a"), first + order(1)), (key + avro("b"), second + order(2) + avro(5)))
    columns = "id BIGINT, total DECIMAL(10, 2), `at` TIMESTAMP(3), tags ARRAY<STRING>, more INT"
    expected = [("a", 1, 10.5, "2026-02-01 10:00:00.000", ["t"], 0), ("b", 2, 10.5, "2026-02-01 10:00:00.000", ["t"], 5)]
    assert sql.rows(flink(topic, "shop STRING, " + columns, f"""'key.format' = 'avro-confluent', 'key.avro-confluent.url' = '{registry.url}/',
        'key.fields' = 'shop', 'value.format' = 'avro-confluent', 'value.avro-confluent.url' = '{registry.url}/'""") + "SELECT * FROM t") == expected
    assert sql.rows(ksqldb(topic, "shop STRING KEY, " + columns, "FORMAT = 'AVRO'") + "SELECT * FROM t") == expected
    assert sql.rows(ksqldb(topic, "shop STRING KEY", "FORMAT = 'AVRO'") + "SELECT shop, id, more FROM t") == [("a", 1, 0), ("b", 2, 5)]
    assert sql.rows(ksqldb(topic, "", "VALUE_FORMAT = 'AVRO'") + "SELECT ROWOFFSET, tags[1] FROM t") == [(0, "t"), (1, "t")]
    assert sql.rows(f'SELECT SUM(total) FROM "{topic}"')[-1] == (21,)

    proposed = sql.cluster.run("weir", "sql", "discover", topic).stdout
    assert proposed.startswith('-- {"id":1,"note":"n","total":10.5') and '"total" DECIMAL(10,2)' in proposed
    assert sql.rows(proposed + f'SELECT shop, id, total, `at`, tags, more FROM "{topic}"') == expected


def test_protobuf_and_json_behind_a_header(sql, registry):
    header = registry.add('syntax = "proto3"; message M { int32 id = 1; string name = 2; }', "PROTOBUF")
    topic = sql.topic(("k", header + b"\0\x08\x07\x12\x01a"), ("k", header + b"\0\x12\x7f"), ("k", b"{}"))
    rows, notes = sql.query(ksqldb(topic, "id INT, name STRING", "VALUE_FORMAT = 'PROTOBUF'") + "SELECT * FROM t")
    assert rows == [(7, "a")] and "schema ID" in notes and "lacks the header" in notes
    assert "with schema ID" in sql.query(ksqldb(topic, "id INT") + "SELECT * FROM t")[1]
    topic = sql.topic((b"\0\0\0\7\7" + b"8", b"\0\0\0\7\7" + b'{"id":7}'))
    assert sql.rows(ksqldb(topic, "k INT KEY, id INT", "FORMAT = 'JSON_SR'") + "SELECT * FROM t") == [(8, 7)]


def test_debeziums_events_in_avro(sql, registry):
    row = avro_record("Value", id="int", v="int")
    event = registry.add(avro_record("Envelope", before=["null", row], after=["null", "Value"], source=avro_record("Source", ts_ms="long"), op="string"))
    key = registry.add(avro_record("Key", id="int"))
    topic = sql.topic(*[(key + avro(n), event + avro(0, 1, n, 10 * n, TEN, "c")) for n in (1, 2)],
                      (key + avro(1), event + avro(1, 1, 10, 0, TEN, "d")), (key + avro(1), None))
    table = flink(topic, "id INT, v INT, PRIMARY KEY (id) NOT ENFORCED",
                  f"'format' = 'debezium-avro-confluent', 'debezium-avro-confluent.url' = '{registry.url}'")
    assert sql.rows(table + "SELECT SUM(v) FROM t EMIT CHANGES") == [(10,), (30,), (20,)]
    assert sql.rows(sql.cluster.run("weir", "sql", "discover", topic).stdout + f'SELECT SUM(v) FROM "{topic}"')[-1] == (20,)


def test_a_tombstone_with_a_key_in_avro(sql, registry):
    value, key = registry.add(avro_record("V", id="string")), registry.add("\"string\"")
    topic = sql.topic(*[(key + avro(name), value + avro(name)) for name in "ab"], (key + avro("a"), None))
    for options in ("'format' = 'avro-confluent'", "'key.format' = 'avro-confluent', 'value.format' = 'avro-confluent'"):
        assert sql.rows(flink(topic, "id STRING, PRIMARY KEY (id) NOT ENFORCED", options) + "SELECT COUNT(*) FROM t EMIT CHANGES") == [(1,), (2,), (1,)]


@pytest.mark.parametrize("tasks", ["1", "2"])
def test_an_outage_of_the_registry_means_waiting(sql, registry, tasks):
    header = registry.add(ORDER)
    topic = sql.topic(("a", header + order(1)), ("a", header + b"\xff"))
    name = sql.start(flink(topic, "k STRING, id BIGINT, o BIGINT METADATA FROM 'offset'",
                           "'key.format' = 'raw', 'key.fields' = 'k', 'value.format' = 'avro-confluent', 'registry' = 'schemas'")
                     + """CREATE STREAM o WITH ('stream' = 'OUT') AS
                          SELECT SUM(id) AS ids, MAX(o) AS o, MAX(k) AS k FROM t;""", "--tasks", tasks)
    sql.written(name, 1)
    registry.outage = 503
    try:
        sql.produce(topic, ("b", registry.add(ORDER) + order(2)), ("c", header + order(4)))
        wait_for("health names the schema", 60, lambda: any(name in line and "waiting for schema" in line for line in health(sql.cluster).splitlines()))
    finally:
        registry.outage = None
    assert sql.written(name, 3) == [{"ids": 1, "o": 0, "k": "a"}, {"ids": 3, "o": 2, "k": "b"}, {"ids": 7, "o": 3, "k": "c"}]
    wait_for("the trouble ends", 60, lambda: "waiting for schema" not in health(sql.cluster))
    wait_for("one error is counted", 60, lambda: sql.cluster.json("weirctl", "sql", "describe", name)["errors"] == 1)


def test_a_url_only_selects_a_target_which_needs_a_permission(sql, registry, admin):
    topic = sql.topic(("a", registry.add(ORDER) + order(1)))
    assert "no target that you may see has the URL" in sql.refusal(
        flink(topic, "id INT", "'format' = 'avro-confluent', 'avro-confluent.url' = 'http://127.0.0.1:1'") + "SELECT * FROM t")
    assert "no schema registry named other" in sql.refusal(flink(topic, "id INT", "'format' = 'protobuf', 'registry' = 'other'") + "SELECT * FROM t")
    name = unique("app")
    sql.cluster.create(name, 1)
    text = (flink(topic, "id INT", "'format' = 'avro-confluent', 'registry' = 'schemas'")
            + f"CREATE STREAM o WITH ('stream' = '{name}') AS SELECT * FROM t;")
    for actions, is_allowed in (((), False), (("weir:UseTarget",), True)):
        user = admin.user(policy(["kinesis:*", "kinesisanalytics:*", *actions]))
        done = subprocess.run([f"{sql.cluster.bin}/weirctl", "sql", "create", name, "-", "--from", "trim-horizon"], env=user.env, input=text,
                              capture_output=True, text=True, check=False)
        assert (done.returncode == 0) == is_allowed and (is_allowed or "weir:UseTarget" in done.stderr), done.stderr
    assert sql.written(name, 1) == [{"id": 1}]


def test_the_api_of_aws_needs_that_permission_too(sql, registry, admin):
    topic, name = sql.topic(), unique("app")
    sql.cluster.create(name, 1)
    text = flink(topic, "id INT", "'format' = 'avro-confluent'") + f"CREATE STREAM o WITH ('stream' = '{name}') AS SELECT * FROM t;"
    denied, allowed = (admin.user(policy(["kinesis:*", "kinesisanalytics:*", *more])) for more in ((), ("weir:UseTarget",)))
    denied.kinesisanalytics.create_application(ApplicationName=name, ApplicationCode=text)  # without Inputs, it is compiled at its start
    assert error_of(denied.kinesisanalytics.start_application, ApplicationName=name, InputConfigurations=[]) == "AccessDeniedException"
    allowed.kinesisanalytics.start_application(ApplicationName=name, InputConfigurations=[])
