"""Real serializers write with a real registry, Apicurio, and deliveries and SQL read their records: Confluent's serializers for Python, and
Debezium with Apicurio's Avro converter. AWS Glue's serializer for Java writes with a stand-in for Glue."""
import base64
import contextlib
import datetime
import decimal
import json
import os
import pathlib
import subprocess
import sys
import urllib.request

import maven
import pytest
from confluent_kafka import Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, message_factory, timestamp_pb2

from delivery_trouble import Rig
from harness import wait_for, wait_until
from harness.iceberg import Lakehouse, in_order
from harness.kafka_tools import java_tool
from harness.postgres import Postgres, free_port
from harness.registry import Registry, avro_record
from markdown import blocks

pytestmark = pytest.mark.cluster(kafka=True, controllers=1, deliveries=1)
CONFLUENT_API = "/apis/ccompat/v6"


@pytest.fixture(scope="module")
def rig(cluster):
    made = Rig(cluster)
    (made.lake / "tables").mkdir()
    made.ctl("target", "create", "directory", "--iceberg", str(made.lake / "tables"))
    return made


@pytest.fixture(scope="module")
def readers():
    with Lakehouse(None) as made:
        yield made


@pytest.fixture(scope="module")
def apicurio(rig):
    """Its URL. The target `apicurio` has its API for Confluent's clients."""
    jar, = pathlib.Path(maven.APICURIO).glob("*-runner.jar")
    url, log = f"http://127.0.0.1:{(port := free_port())}", pathlib.Path(rig.cluster.dir, "apicurio.txt")
    with log.open("w") as output, subprocess.Popen(
            [maven.OLD_JAVA, *maven.THRIFTY, "-Xmx512m", "-Dquarkus.http.host=127.0.0.1", f"-Dquarkus.http.port={port}", "-jar", jar],
            cwd=rig.cluster.dir, stdout=output, stderr=output) as server:
        def is_up():
            assert server.poll() is None, log.read_text()[-3000:]
            with contextlib.suppress(OSError), urllib.request.urlopen(f"{url}{CONFLUENT_API}/subjects", timeout=60):
                return True
            return False
        try:
            wait_for("Apicurio is up", maven.SECONDS, is_up)
            rig.ctl("target", "create", "apicurio", "--registry", url + CONFLUENT_API)
            yield url
        finally:
            server.kill()


def deliver(rig, name, stream, registry, *options):
    """Returns the table."""
    rig.ctl("create", name, "--stream", stream, "--registry", registry, "--target", "directory", "--table", f"n.{name}", "--interval", "500ms", *options)
    return str(rig.lake / "tables" / "n" / name)


def wait_for_rows(rig, readers, table, wanted, seconds=60):
    def rows():
        return readers.rows(table, "duckdb")
    wait_until(lambda: rows() == in_order(wanted), seconds,
               lambda: f"{rows()[:3]} instead of {in_order(wanted)[:3]}: {rig.ctl('describe', os.path.basename(table)).stdout}", every=1)


def types_of(readers, table):
    metadata = readers.load(table)["metadata"]
    schema, = (one for one in metadata["schemas"] if one["schema-id"] == metadata["current-schema-id"])
    return {field["name"]: field["type"] if isinstance(field["type"], str) else field["type"]["type"] for field in schema["fields"]}


def last_row(rig, sql):
    """The values of a query's last row. No record may fail."""
    done = rig.cluster.run("weir", "sql", "--until-now", "-c", sql)
    assert ", 0 errors" in done.stderr, done.stderr
    return list(json.loads(done.stdout.splitlines()[-1])["row"].values())


class Topic:
    def __init__(self, kafka, apicurio):
        self.name, self.producer = kafka.create_topic(), Producer(kafka.librdkafka())
        self.client = SchemaRegistryClient({"url": apicurio + CONFLUENT_API})

    def put(self, key_serializer, key, value_serializer, value):
        self.producer.produce(self.name, value_serializer(value, SerializationContext(self.name, MessageField.VALUE)),
                              key_serializer(key, SerializationContext(self.name, MessageField.KEY)))
        assert self.producer.flush(60) == 0


@pytest.fixture
def topic(kafka, apicurio):
    return Topic(kafka, apicurio)


def test_confluents_avro(rig, readers, topic):
    topic.client.register_schema("address", Schema(json.dumps(avro_record("Address", city="string")), "AVRO"))
    fields = {"id": "long", "home": "Address", "born": {"type": "int", "logicalType": "date"},
              "balance": {"type": "bytes", "logicalType": "decimal", "precision": 12, "scale": 3}}
    first, second = (AvroSerializer(topic.client, Schema(json.dumps(avro_record("User", **fields, **more)), "AVRO", [SchemaReference("Address", "address", 1)]))
                     for more in ({}, {"score": ["null", "double"]}))
    keys = AvroSerializer(topic.client, '"long"')
    user = {"home": {"city": "Tromsø"}, "born": datetime.date(1969, 7, 20), "balance": decimal.Decimal("-12.500")}
    row = {"home": {"city": "Tromsø"}, "born": "1969-07-20", "balance": "-12.500"}
    for number in 1, 2:
        topic.put(keys, number, first, {"id": number, **user})
    table = deliver(rig, "avro", topic.name, "apicurio", "--unique-keys", "id")
    wait_for_rows(rig, readers, table, [{"id": 1, **row}, {"id": 2, **row}])

    topic.put(keys, 3, second, {"id": 3, **user, "score": 10.0})
    topic.put(keys, 1, second, None)
    wait_for_rows(rig, readers, table, [{"id": 2, **row, "score": None}, {"id": 3, **row, "score": 10.0}])
    assert types_of(readers, table) == {"id": "long", "home": "struct", "born": "date", "balance": "decimal(12,3)", "score": "double"}
    assert last_row(rig, f"""CREATE TABLE t (id BIGINT PRIMARY KEY) WITH (KAFKA_TOPIC = '{topic.name}', FORMAT = 'AVRO', REGISTRY = 'apicurio');
        SELECT MIN(id), MAX(home->city), MAX(born), SUM(balance), SUM(score) FROM t""") == [2, "Tromsø", "1969-07-20", -25, 10]


def protobuf_classes():
    """As protoc would generate them for: message Key { string id } and message Visit { string id; double share; Timestamp at }."""
    field = descriptor_pb2.FieldDescriptorProto
    id_field = field(name="id", number=1, type=field.TYPE_STRING, label=field.LABEL_OPTIONAL)
    file = descriptor_pool.Default().AddSerializedFile(descriptor_pb2.FileDescriptorProto(
        name="visit.proto", package="web", syntax="proto3", dependency=[timestamp_pb2.DESCRIPTOR.name], message_type=[
            {"name": "Key", "field": [id_field]},
            {"name": "Visit", "field": [id_field, field(name="share", number=2, type=field.TYPE_DOUBLE, label=field.LABEL_OPTIONAL),
                                        field(name="at", number=3, type=field.TYPE_MESSAGE, type_name=".google.protobuf.Timestamp",
                                              label=field.LABEL_OPTIONAL)]}]).SerializeToString())
    return [message_factory.GetMessageClass(file.message_types_by_name[name]) for name in ("Key", "Visit")]


def test_confluents_protobuf(rig, readers, topic):
    key, visit = protobuf_classes()
    keys, values = (ProtobufSerializer(kind, topic.client) for kind in (key, visit))
    for name in "ab":
        topic.put(keys, key(id=name), values, visit(id=name, share=1, at={"seconds": 86400, "nanos": 5000}))
    topic.put(keys, key(id="a"), values, None)
    table = deliver(rig, "protobuf", topic.name, "apicurio", "--unique-keys", "id")
    wait_for_rows(rig, readers, table, [{"id": "b", "share": 1.0, "at": "1970-01-02T00:00:00.000005"}])
    assert types_of(readers, table) == {"id": "string", "share": "double", "at": "timestamptz"}
    assert last_row(rig, f"""CREATE TABLE t (id STRING PRIMARY KEY, at TIMESTAMP)
        WITH (KAFKA_TOPIC = '{topic.name}', FORMAT = 'PROTOBUF', REGISTRY = 'apicurio');
        SELECT MIN(id), MAX(at) FROM t""") == ["b", "1970-01-02 00:00:00.000"]


def test_confluents_json(rig, readers, topic):
    keys, values = (JSONSerializer(json.dumps({"title": title, "type": "object", "properties": {"id": {"type": "integer"}, **more}}), topic.client)
                    for title, more in (("Key", {}), ("Price", {"price": {"type": "number"}})))
    for number in 1, 2:
        topic.put(keys, {"id": number}, values, {"id": number, "price": 10})
    topic.put(keys, {"id": 1}, values, None)
    table = deliver(rig, "json", topic.name, "apicurio", "--unique-keys", "id")
    wait_for_rows(rig, readers, table, [{"id": 2, "price": 10.0}])
    assert types_of(readers, table) == {"id": "long", "price": "double"}
    assert last_row(rig, f"""CREATE TABLE t (id INT PRIMARY KEY, price DOUBLE) WITH (KAFKA_TOPIC = '{topic.name}', FORMAT = 'JSON_SR');
        SELECT MIN(id), SUM(price) FROM t""") == [2, 10]


def test_apicurio_says_that_it_lacks_an_id(rig, topic):
    topic.producer.produce(topic.name, b"\0\0\1\2\3\2")
    assert topic.producer.flush(60) == 0
    deliver(rig, "unknown", topic.name, "apicurio")
    rig.waits("unknown", "schema 66051 of registry apicurio: the registry does not have it")


def test_glues_serializer(rig, readers, kafka):
    maven.prepare("glue-serde", "GlueSerializer.java")
    jars, name, producer = os.path.join(maven.FOLDER, "glue-serde"), kafka.create_topic(), Producer(kafka.librdkafka())
    schemas = {"AVRO": avro_record("Price", id="long", price="double"),
               "JSON": {"type": "object", "properties": {"id": {"type": "integer"}, "price": {"type": "number"}}}}
    cases = [(kind, compression) for kind in schemas for compression in ("NONE", "ZLIB")]
    with Registry() as glue:
        glue.define(rig.cluster, "glue", "--region", "us-east-1")
        serializer = readers.start("glue", "java", *maven.THRIFTY, "-cp", f"{jars}:{jars}/lib/*", "GlueSerializer", f"endpoint={glue.url}",
                                   "region=us-east-1", AWS_ACCESS_KEY_ID="glue", AWS_SECRET_ACCESS_KEY="glue-secret")
        for number, (kind, compression) in enumerate(cases):
            data = serializer.call(kind, schema=json.dumps(schemas[kind]), compression=compression, value={"id": number, "price": 10})
            producer.produce(name, base64.b64decode(data))
        assert producer.flush(60) == 0
        table = deliver(rig, "glue", name, "glue")
        wait_for_rows(rig, readers, table, [{"id": number, "price": 10.0} for number in range(len(cases))])
    assert types_of(readers, table) == {"id": "long", "price": "double"}


def avro_converter(apicurio, framing):
    """Apicurio's converter. By default it puts global IDs into headers."""
    settings = {"url": f"{apicurio}/apis/registry/v2", "auto-register": "true"}
    settings |= {"headers.enabled": "false", "as-confluent": "true", "use-id": "contentId"} if framing == "prefix" else {}
    return {name: value for part in ("key", "value") for name, value in (
        (f"{part}.converter", "io.apicurio.registry.utils.converter.AvroConverter"),
        *((f"{part}.converter.apicurio.registry.{setting}", value) for setting, value in settings.items()))}


@pytest.mark.parametrize("framing", ["prefix", "headers"])
def test_debezium_in_avro_keeps_an_iceberg_table_equal_to_its_source(rig, readers, kafka, apicurio, framing):
    maven.prepare("debezium")
    columns = """id, customer, total::text, day::text, to_char(at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US') AS at, encode(photo, 'hex') AS photo"""
    with contextlib.closing(Postgres(settings=["wal_level=logical"])) as database:
        database.run("""CREATE TABLE orders (id int PRIMARY KEY, customer text, total numeric(9,2), day date, at timestamptz, photo bytea);
            INSERT INTO orders SELECT n, 'Zoë ' || n, n * 1.25, date '1969-12-01' + n, to_timestamp(n * 1000.5), int4send(n) FROM generate_series(1, 300) n""")
        client = kafka.java()
        worker = {**{prefix + name: value for name, value in client.items() for prefix in ("", "producer.", "admin.")}, **avro_converter(apicurio, framing),
                  "offset.storage.file.filename": f"{rig.cluster.dir}/{framing}-offsets", "listeners": f"http://127.0.0.1:{free_port()}",
                  "plugin.discovery": "service_load"}
        connector = pathlib.Path(rig.cluster.dir, "connector.properties")
        connector.write_text("".join(f"{name}={value}\n" for name, value in {
            "name": "shop", "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "topic.prefix": framing,
            "database.hostname": database.host, "database.port": database.port, "database.user": "weir", "database.dbname": "postgres",
            "schema.name.adjustment.mode": "avro"}.items()))
        stream = kafka.create_topic(partitions=3, name=f"{framing}.public.orders")
        table = deliver(rig, framing, stream, "apicurio", "--input-format", "debezium-json", "--unique-keys", "id")

        with java_tool(rig.cluster, "debezium", "org.apache.kafka.connect.cli.ConnectStandalone", worker, connector) as connect:
            connect.wait("the table exists", lambda: readers.load(table))
            wait_for_rows(rig, readers, table, database.rows(f"SELECT {columns} FROM orders"))
            database.run("""UPDATE orders SET total = total + 0.5, customer = NULL WHERE id % 3 = 0; DELETE FROM orders WHERE id % 10 = 1;
                UPDATE orders SET id = 1000 WHERE id = 2; ALTER TABLE orders ADD weight double precision; UPDATE orders SET weight = 2 WHERE id = 5""")
            wait_for_rows(rig, readers, table, database.rows(f"SELECT {columns}, weight FROM orders"))
        proposed = rig.cluster.run("weir", "sql", "discover", stream, "--registry", "apicurio").stdout
        [source] = database.rows("SELECT count(*) AS n, sum(total)::float AS total, min(day)::text AS day FROM orders")
        assert last_row(rig, proposed + f'SELECT COUNT(*), SUM(total), MIN(`day`) FROM "{stream}"') == list(source.values())

    assert types_of(readers, table) == {"id": "int", "customer": "string", "total": "decimal(9,2)", "day": "date", "at": "timestamptz",
                                        "photo": "binary", "weight": "double"}
    assert rig.cluster.json("weirctl", "delivery", "describe", framing)["counts"]["rejected"] == 0


def test_the_guide(rig, readers, kafka, apicurio):
    create, produce, infer, output = (block.text.replace("http://registry.example:8081", apicurio + CONFLUENT_API)
                                      for block in blocks("docs/using/schemas.md"))
    kafka.create_topic(name="users")
    rig.cluster.run("bash", "-ec", f"cd {rig.cluster.dir}\n{create}")
    rig.cluster.run(sys.executable, "-c", f"settings = {kafka.librdkafka()}\n{produce}")
    wait_for_rows(rig, readers, f"{rig.cluster.dir}/tables/shop/users", [{"id": 2, "score": None, "credit": "19.90"}])
    assert rig.cluster.run("bash", "-ec", infer).stdout == output
